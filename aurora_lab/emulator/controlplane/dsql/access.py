"""Checks the tokens with which users sign in: DSQL has no passwords (FACTS 10.30)."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sigv4 import parse_auth_token

ADMIN = "admin"
ADMIN_ACTION, OTHER_ACTION = "DbConnectAdmin", "DbConnect"
LONGEST = timedelta(days=7)
SERVICE = "dsql"
HOW = "Make a new one: generate_db_connect_admin_auth_token of boto3's client, or `aurora-lab psql`."


def check_token(token: str, host: str, region: str, user: str, now: datetime | None = None) -> None:
    """Raise RefusedError unless `token` lets `user` connect to `host` now."""
    found = parse_auth_token(token)
    if not found.is_auth_token:
        raise _denied(f"This is no authentication token. {HOW}")
    action = ADMIN_ACTION if user == ADMIN else OTHER_ACTION
    if found.params["Action"] != action:
        raise _denied(f"The token is for the action {found.params['Action']}; user {user} needs {action}.")
    if found.host != host:
        raise _denied(f"The token is for {found.host or None}, not for this cluster. {HOW}")
    if not found.is_scoped_to(region, SERVICE):
        raise _denied(f"Credential should be scoped to a valid region: {region}.")
    try:
        made, life = found.validity()
    except ValueError:
        raise _denied("The token does not say until when it is good.") from None
    if life > LONGEST:
        raise _denied("A token can be good for 604800 seconds at most.")
    if made + life < (now or datetime.now(UTC)):
        raise _denied(f"The token has expired: it was good for {life.total_seconds():g} s. {HOW}")
    if not found.has_valid_signature(region, SERVICE):
        raise _denied("The token's signature does not match: it was changed, or signed with another secret.")


def new_token(host: str, region: str) -> str:
    """A token for user `admin`, good for 15 minutes, signed with the lab's own key."""
    import botocore.session  # noqa: PLC0415

    client: Any = botocore.session.Session().create_client(
        "dsql", region_name=region, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET
    )
    return str(client.generate_db_connect_admin_auth_token(host, region))


def _denied(hint: str) -> RefusedError:
    return RefusedError("08006", "unable to accept connection, access denied", hint)
