"""Validates and generates auth tokens, which replace passwords in DSQL (FACTS 10.30)."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

lazy import botocore.session

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sigv4 import parse_auth_token

ADMIN_USER = "admin"
ADMIN_ACTION = "DbConnectAdmin"
USER_ACTION = "DbConnect"
MAX_TOKEN_LIFETIME = timedelta(days=7)
SERVICE = "dsql"
NEW_TOKEN_HINT = (
    "Generate a new token with boto3's generate_db_connect_admin_auth_token, or connect with `aurora-lab "
    "psql`."
)


def validate_auth_token(token: str, host: str, region: str, user: str, secrets: Mapping[str, str]) -> None:
    """Raise RefusedError unless `token` lets `user` connect to `host` now. `secrets` are IAM's access keys."""
    parsed = parse_auth_token(token)
    if not parsed.is_auth_token:
        raise _access_denied_error(f"The password is not an authentication token. {NEW_TOKEN_HINT}")
    action = ADMIN_ACTION if user == ADMIN_USER else USER_ACTION
    if parsed.params["Action"] != action:
        raise _access_denied_error(
            f"The token is for the action {parsed.params['Action']}; user {user} needs {action}."
        )
    if parsed.host != host:
        raise _access_denied_error(
            f"The token is for {parsed.host or None}, not for this cluster. {NEW_TOKEN_HINT}"
        )
    if not parsed.is_scoped_to(region, SERVICE):
        raise _access_denied_error(f"Credential should be scoped to a valid region: {region}.")
    try:
        issued_at, lifetime = parsed.validity_period()
    except ValueError:
        raise _access_denied_error("The token has no valid expiration time.") from None
    if lifetime > MAX_TOKEN_LIFETIME:
        raise _access_denied_error("A token can be valid for 604800 seconds at most.")
    if issued_at + lifetime < datetime.now(UTC):
        raise _access_denied_error(
            f"The token has expired: it was valid for {lifetime.total_seconds():g} s. {NEW_TOKEN_HINT}"
        )
    if reason := parsed.signature_rejection_reason(region, SERVICE, secrets):
        raise _access_denied_error(reason)


def generate_admin_token(host: str, region: str) -> str:
    """Return an auth token for user `admin`, valid for 15 minutes and signed with the lab's key."""
    client: Any = botocore.session.Session().create_client(
        "dsql", region_name=region, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET
    )
    return str(client.generate_db_connect_admin_auth_token(host, region))


def _access_denied_error(hint: str) -> RefusedError:
    return RefusedError("08006", "unable to accept connection, access denied", hint)
