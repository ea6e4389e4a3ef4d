"""Tests that the relay never leaves a client waiting on a listener that nothing serves."""

import errno
import os
import socket
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from aurora_lab.testing.cut_relay import RELAY_HOST, CutRelay
from support.other_user import READ_GREETING, run_as_user
from support.waiting import eventually

ACCEPT = socket.socket.accept


@pytest.fixture
def backend() -> Iterator[socket.socket]:
    with socket.create_server((RELAY_HOST, 0)) as listener:
        listener.settimeout(20)
        yield listener


def fail_next_accept(monkeypatch: pytest.MonkeyPatch, number: int) -> None:
    errors = [OSError(number, os.strerror(number))]

    def accept(listener: socket.socket) -> Any:
        if errors:
            raise errors.pop()
        return ACCEPT(listener)

    monkeypatch.setattr(socket.socket, "accept", accept)


def is_refused(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex((RELAY_HOST, port)) == errno.ECONNREFUSED


@pytest.mark.parametrize("number", [errno.ECONNABORTED, errno.EMFILE])
def test_relay_keeps_forwarding_after_a_failed_accept(
    backend: socket.socket, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    fail_next_accept(monkeypatch, number)
    with (
        closing(CutRelay(backend.getsockname())) as relay,
        socket.create_connection((RELAY_HOST, relay.port), timeout=20) as client,
        ACCEPT(backend)[0] as server,
    ):
        client.sendall(b"query")
        server.sendall(server.recv(5).upper())
        assert client.recv(5) == b"QUERY"
    eventually(lambda: is_refused(relay.port), "the closed relay refuses clients")


def test_relay_that_cannot_accept_refuses_clients(
    backend: socket.socket, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_next_accept(monkeypatch, errno.EINVAL)
    with closing(CutRelay(backend.getsockname())) as relay:
        assert eventually(lambda: is_refused(relay.port), "the relay refuses clients")


@pytest.mark.root
def test_relay_closes_another_users_connection(backend: socket.socket) -> None:
    with closing(CutRelay(backend.getsockname())) as relay:
        assert run_as_user(4711, READ_GREETING, str(relay.port), "") == "b''\n"
