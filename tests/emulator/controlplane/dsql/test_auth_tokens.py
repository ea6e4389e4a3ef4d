"""Which auth tokens let a user connect to a DSQL cluster."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest
import time_machine

from aurora_lab.emulator.controlplane.dsql.auth_tokens import generate_admin_token, validate_auth_token
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

HOST = "tickets.dsql.eu-west-1.on.aws"
LOGIN = {"host": HOST, "region": "eu-west-1", "user": "admin", "secrets": {}}


@pytest.fixture(scope="module")
def token():
    with time_machine.travel(datetime(2030, 1, 31, 12, tzinfo=UTC), tick=False):
        return generate_admin_token(HOST, "eu-west-1")


def test_generated_token_is_valid_for_fifteen_minutes(token):
    with time_machine.travel(datetime(2030, 1, 31, 12, 15, tzinfo=UTC), tick=False) as traveller:
        validate_auth_token(token, **LOGIN)
        traveller.shift(1)
        with pytest.raises(RefusedError) as caught:
            validate_auth_token(token, **LOGIN)
    assert caught.value.hint.startswith("The token has expired: it was valid for 900 s.")


@pytest.mark.parametrize(
    ("lifetime", "login", "hint"),
    [
        ("900", {"user": "ann"}, "The token is for the action DbConnectAdmin; user ann needs DbConnect."),
        ("900", {"host": "other"}, f"The token is for {HOST}, not for this cluster."),
        ("900", {"region": "us-west-2"}, "Credential should be scoped to a valid region: us-west-2."),
        ("soon", {}, "The token has no valid expiration time."),
        ("604801", {}, "A token can be valid for 604800 seconds at most."),
    ],
)
def test_hint_says_why_access_is_denied(token, lifetime, login, hint):
    with pytest.raises(RefusedError, match="access denied") as caught:
        validate_auth_token(token.replace("Expires=900", f"Expires={lifetime}"), **LOGIN | login)
    assert (caught.value.sqlstate, caught.value.hint[: len(hint)]) == ("08006", hint)
