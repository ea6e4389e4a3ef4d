"""Decides whether an IAM auth token lets a database user log in."""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

lazy import botocore.session

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.controlplane.pgwire.sigv4 import AuthToken, parse_auth_token
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.endpoints.addresses import LOOPBACK, POSTGRESQL_PORT

EXPIRED_TOKENS_KEY = "expired-tokens"
TOKEN_SERVICE = "rds-db"
TOKEN_ACTION = "connect"
EARLIEST_TIME = datetime.min.replace(tzinfo=UTC)
MAX_TOKEN_LIFETIME = timedelta(minutes=15)
"""Measured on the lab clock. AWS rejects older tokens, even if they specify a longer lifetime."""
MIN_TOKEN_LIFETIME = timedelta(seconds=10)
"""The shortest lifetime of a token in real time, however fast the lab clock runs.

Programs need time to connect, and a token's timestamp has only whole seconds.
"""
NEW_TOKEN_HINT = (
    "Generate a new token with boto3's generate_db_auth_token or `aws rds generate-db-auth-token`."
)


@dataclass(frozen=True, slots=True)
class TokenAudience:
    """The server that a token must be valid for."""

    region: str
    accepts_host: Callable[[str], bool]
    """Return whether a host name is one of the server's endpoints."""
    to_real_seconds: Callable[[float], float]
    """Converts a duration on the lab clock to real seconds."""
    valid_from: datetime = EARLIEST_TIME
    """Tokens signed before this time count as expired."""
    secrets: Callable[[], Mapping[str, str]] = dict
    """Returns the secrets of IAM's active access keys."""
    accepts_port: Callable[[str, int], bool] = lambda _host, _port: True
    """Returns whether an endpoint has this port (FACTS 21.19)."""


def build_token_audience(region: RegionState, accepts_host: Callable[[str], bool]) -> TokenAudience:
    expired_before = (region.store.get(REGION, EXPIRED_TOKENS_KEY) or {}).get("before", 0)
    valid_from = datetime.fromtimestamp(expired_before, UTC)
    secrets = partial(active_access_keys, region)
    return TokenAudience(
        region.name,
        accepts_host,
        region.clock.to_real_seconds,
        valid_from,
        secrets,
        partial(_is_endpoint_port, region),
    )


def _is_endpoint_port(region: RegionState, host: str, port: int) -> bool:
    """Accept the port that the API shows, and those that the lab gives clients in its place."""
    if region.frontend.published is not None:
        return True  # A container can't know which ports its host maps to it.
    api_port = region.frontend.resolver.endpoint_port(host)
    # If the router doesn't listen on the endpoint's port, any of the router's ports reaches the endpoint.
    router_ports = region.router.ports()
    ports = [api_port] if api_port in router_ports else [api_port, *router_ports]
    # The default port stands in for 5432 if another program has taken that.
    if port in ports or (port == POSTGRESQL_PORT and region.default_port in ports):
        return True
    # Where endpoints share one IP address, as on macOS, each also has a dedicated port.
    return region.router.socket_addresses().get(host) == (LOOPBACK, port)


def active_access_keys(region: RegionState) -> dict[str, str]:
    """Return the secret of each active access key, from the records that `moto/persistence/iam.py` stores."""
    return {
        key["AccessKeyId"]: key["SecretAccessKey"]
        for user in region.regions.first.store.view(Kind[Document]("iam:User")).values()
        for key in user["AccessKeys"]
        if key["Status"] == "Active"
    }


def expire_tokens(region: RegionState) -> None:
    """Expire all tokens signed so far. This takes up to a second, because token times are whole seconds."""
    end = int(time.time()) + 1
    region.store.put(REGION, EXPIRED_TOKENS_KEY, {"before": end})
    time.sleep(max(0.0, end - time.time()))


def generate_auth_token(host: str, port: int, user: str, region: str) -> str:
    """Return an auth token that is signed with the lab's key."""
    client: Any = botocore.session.Session().create_client(
        "rds", region_name=region, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET
    )
    return str(client.generate_db_auth_token(host, port, user))


def token_rejection_reason(
    token: str, user: str, audience: TokenAudience, now: datetime | None = None
) -> str:
    """Return why `token` does not let `user` log in now, or "" if it does."""
    parsed = parse_auth_token(token)
    if not parsed.is_auth_token:
        return (
            f"{user} must sign in with an authentication token, not with a password. If you have a token, check "
            "that the client got its value. If not, run `aws rds generate-db-auth-token`."
        )
    return _scope_rejection_reason(parsed, user, audience) or _validity_rejection_reason(
        parsed, audience, now or datetime.now(UTC)
    )


def _scope_rejection_reason(parsed: AuthToken, user: str, audience: TokenAudience) -> str:
    if parsed.params["Action"] != TOKEN_ACTION or not parsed.is_scoped_to(audience.region, TOKEN_SERVICE):
        return f"The token is not for a DB instance in {audience.region}. {NEW_TOKEN_HINT}"
    if (token_user := parsed.params.get("DBUser")) != user:
        return f"The token is for the user {token_user}, not for {user}. {NEW_TOKEN_HINT}"
    if not audience.accepts_host(parsed.host):
        return f"The token is for the host {parsed.host}, not for the endpoint that you connected to. {NEW_TOKEN_HINT}"
    if parsed.port is None or not audience.accepts_port(parsed.host, parsed.port):
        return f"The token is for the port {parsed.port or '(none)'}, not for the endpoint's port. {NEW_TOKEN_HINT}"
    return ""


def _validity_rejection_reason(parsed: AuthToken, audience: TokenAudience, now: datetime) -> str:
    try:
        signed_at, lifetime = parsed.validity_period()
    except ValueError:
        return f"The token has no valid expiration time. {NEW_TOKEN_HINT}"
    lifetime = min(lifetime, MAX_TOKEN_LIFETIME)
    is_expired = (
        signed_at
        + max(timedelta(seconds=audience.to_real_seconds(lifetime.total_seconds())), MIN_TOKEN_LIFETIME)
        < now
    )
    if is_expired or signed_at < audience.valid_from:
        return f"The token has expired: it was valid for {lifetime.total_seconds() / 60:g} minutes. {NEW_TOKEN_HINT}"
    return parsed.signature_rejection_reason(audience.region, TOKEN_SERVICE, audience.secrets())
