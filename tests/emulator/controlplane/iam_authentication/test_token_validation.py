"""Which IAM auth tokens let a user in, for RDS and for DSQL (FACTS 10.30). boto3 makes the tokens."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any

import botocore.session
import pytest
import time_machine

from aurora_lab.emulator.controlplane.dsql.auth_tokens import generate_admin_token, validate_auth_token
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    TokenAudience,
    token_rejection_reason,
)
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)
HOST, REGION, KEY = "shop.example", "us-west-2", "AKIARZPUZDIKEXAMPLE1"
SECRETS = {KEY: "secret"}
AUDIENCE = TokenAudience(REGION, HOST.__eq__, float, secrets=lambda: SECRETS)


@pytest.fixture(autouse=True)
def clock() -> Iterator[time_machine.Traveller]:
    with time_machine.travel(NOON, tick=False) as clock:
        yield clock


@cache
def client(service: str) -> Any:
    """It only signs, and sends nothing."""
    return botocore.session.Session().create_client(
        service, REGION, aws_access_key_id=KEY, aws_secret_access_key=SECRETS[KEY]
    )


def rds_token(host: str = HOST, user: str = "app", region: str = REGION) -> str:
    return client("rds").generate_db_auth_token(host, 5432, user, region)


@pytest.mark.parametrize(("scale", "seconds"), [(1, 900), (10, 90), (1000, 10)])
def test_rds_token_lasts_15_lab_minutes_but_at_least_10_seconds(scale: int, seconds: int) -> None:
    audience = replace(AUDIENCE, to_real_seconds=lambda lab_seconds: lab_seconds / scale)
    token, end = rds_token(), NOON + timedelta(seconds=seconds)
    assert token_rejection_reason(token, "app", audience, end) == ""
    assert "valid for 15 minutes" in token_rejection_reason(
        token, "app", audience, end + timedelta(seconds=0.1)
    )


def test_rds_token_is_refused_with_its_reason() -> None:
    token = rds_token()
    for password, changes, reason in [
        ("correct-horse-9", {}, "not with a password"),
        ("[?Action=connect", {}, "not with a password"),
        (rds_token(user="other"), {}, "for the user other"),
        (rds_token(host="other.example"), {}, "for the host other.example"),
        (rds_token(region="eu-west-1"), {}, "not for a DB instance in us-west-2"),
        (token.replace("X-Amz-Expires=900", "X-Amz-Expires=soon"), {}, "no valid expiration time"),
        (token.replace("X-Amz-Expires=900", "X-Amz-Expires=899"), {}, "signature does not match"),
        (token, {"secrets": lambda: {KEY: "rotated"}}, "signature does not match"),
        (token, {"secrets": dict}, f"{KEY} is deleted or inactive"),
        (token, {"valid_from": NOON + timedelta(seconds=1)}, "has expired"),
    ]:
        assert reason in token_rejection_reason(password, "app", replace(AUDIENCE, **changes)), reason
    assert token_rejection_reason(token, "app", replace(AUDIENCE, valid_from=NOON)) == ""


def dsql_refusal(token: str, user: str = "admin", secrets: dict[str, str] = SECRETS) -> str:
    try:
        validate_auth_token(token, HOST, REGION, user, secrets)
    except RefusedError as error:
        assert (error.sqlstate, error.message) == ("08006", "unable to accept connection, access denied")
        return error.hint
    return ""


def test_dsql_token_is_for_one_cluster_and_one_kind_of_user() -> None:
    admin_token = client("dsql").generate_db_connect_admin_auth_token
    user_token = client("dsql").generate_db_connect_auth_token
    assert dsql_refusal(admin_token(HOST, REGION)) == dsql_refusal(user_token(HOST, REGION), "app") == ""
    assert "needs DbConnectAdmin." in dsql_refusal(user_token(HOST, REGION))
    assert "needs DbConnect." in dsql_refusal(admin_token(HOST, REGION), "app")
    assert "is for other.example" in dsql_refusal(admin_token("other.example", REGION))
    assert "valid region" in dsql_refusal(admin_token(HOST, "eu-west-1"))
    assert "not an authentication token" in dsql_refusal("correct-horse-9")
    assert "signature" in dsql_refusal(admin_token(HOST, REGION), secrets={KEY: "rotated"})


def test_dsql_token_lasts_up_to_a_week(clock: time_machine.Traveller) -> None:
    week, longer = (
        client("dsql").generate_db_connect_admin_auth_token(HOST, REGION, seconds)
        for seconds in (604_800, 604_801)
    )
    assert "604800 seconds at most" in dsql_refusal(longer)
    clock.shift(604_800)
    assert dsql_refusal(week) == ""
    clock.shift(1)
    assert "has expired" in dsql_refusal(week)


def test_dsql_token_that_the_lab_generates_lasts_15_minutes(clock: time_machine.Traveller) -> None:
    token = generate_admin_token(HOST, REGION)
    assert "no valid expiration time" in dsql_refusal(token.replace("Expires=900", "Expires=soon"))
    clock.shift(900)
    assert dsql_refusal(token) == ""
    clock.shift(1)
    assert "has expired: it was valid for 900 s" in dsql_refusal(token)
