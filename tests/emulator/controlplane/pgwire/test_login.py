"""The lab's SCRAM client against its SCRAM server."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from aurora_lab.emulator.controlplane.pgwire import login
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, ClosedError, RefusedError


@pytest.fixture
def channels():
    near, far = socket.socketpair()
    with near, far:
        near.settimeout(60)
        far.settimeout(60)
        yield Channel(near), Channel(far)


def accept_login(channel: Channel) -> bytes:
    startup = channel.read_exactly(int.from_bytes(channel.read_exactly(4), "big") - 4)
    try:
        login.verify_scram_password(channel, "ann", "right")
    except RefusedError as error:
        channel.send_fatal_error(error)
    else:
        login.send_login_success(channel, [b"a\x001\0", b"b\x002\0"], b"12345678")
    return startup


def test_right_password_gets_the_parameters_and_the_cancel_key(channels):
    with ThreadPoolExecutor() as threads:
        startup = threads.submit(accept_login, channels[1])
        messages = login.log_in_to_server(channels[0], {"user": "ann", "database": "shop"}, "right")
    assert startup.result() == b"\0\3\0\0user\0ann\0database\0shop\0\0"
    assert [int.from_bytes(body[:4], "big") for body in messages.pop(b"R")] == [10, 11, 12, 0]
    assert messages == {b"S": [b"a\x001\0", b"b\x002\0"], b"K": [b"12345678"], b"Z": [b"I"]}


def test_wrong_password_is_refused_with_the_messages_of_aws_and_postgresql(channels):
    with ThreadPoolExecutor() as threads:
        threads.submit(accept_login, channels[1])
        with pytest.raises(RefusedError) as caught:
            login.log_in_to_server(channels[0], {"user": "ann"}, "wrong")
    assert vars(caught.value) == {
        "sqlstate": "28P01",
        "message": "The password that was provided for the role ann is wrong.",
        "hint": "",
        "detail": 'password authentication failed for user "ann"',
    }


def test_server_whose_challenge_is_rejected_gives_a_hint(channels):
    near, far = channels
    far.queue_message(b"R", login.AUTH_SASL + b"SCRAM-SHA-256\0\0")
    far.queue_message(b"R", login.AUTH_SASL_CONTINUE + b"r=other,s=c2FsdA==,i=1")
    far.flush()
    with pytest.raises(RefusedError, match='login failed for user "ann": ') as caught:
        login.log_in_to_server(near, {"user": "ann"}, "right")
    assert (caught.value.sqlstate, caught.value.hint) == ("28000", login.REHASH_HINT)


def test_auth_token_must_come_in_a_password_message(channels):
    near, far = channels
    near.queue_message(b"p", b"token\0")
    near.queue_message(b"Q", b"select 1\0")
    near.flush()
    assert login.request_auth_token(far) == "token"
    assert near.read_message() == (b"R", b"\0\0\0\3")
    with pytest.raises(ClosedError):
        login.request_auth_token(far)
