"""Refusals in MySQL's protocol, as its client library reads them."""

import os
from dataclasses import replace

import pymysql
import pytest

from aurora_lab.emulator.endpoints import peers, refusal
from aurora_lab.emulator.endpoints.connector import mysql_error_packet


@pytest.mark.parametrize(
    ("message", "hint", "text"),
    [
        ("refused", "Try later.", "refused. Try later."),
        ("refused", "", "refused."),
        ("x" * 2000, "", "x" * 1000),
    ],
    ids=["hint", "no hint", "long"],
)
def test_refusal_replaces_the_greeting_with_an_error(message: str, hint: str, text: str) -> None:
    packet = mysql_error_packet(replace(refusal.too_many_connections_error(), message=message, hint=hint))
    assert (int.from_bytes(packet[:3], "little"), packet[3:5]) == (len(packet) - 4, b"\0\xff")
    with pytest.raises(pymysql.OperationalError) as raised:
        pymysql.err.raise_mysql_exception(packet[4:])
    assert raised.value.args == (1130, text)


def test_instance_that_is_not_accepting_connections_just_closes() -> None:
    assert (
        mysql_error_packet(
            replace(refusal.too_many_connections_error(), reason=refusal.RefusalReason.NOT_ACCEPTING)
        )
        == b""
    )


def test_other_user_is_told_whom_to_ask_for_what() -> None:
    refused = refusal.unauthorized_user_error(3_999_999)
    assert b"C28000\0" in refused.encode()
    assert f"ask {peers.user_name(os.geteuid())} to add the line `user 3999999`" in refused.hint
