"""How the administrator's MySQL sessions classify errors and reuse connections."""

from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.dataplane.mysql.sessions import MySqlSessions
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from support.fakes.script import patch_everywhere


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """A server at `port`, with its `sessions`. Connecting raises `refusal`, and a statement raises `error`."""
    state = SimpleNamespace(port=6001, connections=[], refusal=None, error=None)

    def execute(*_: object) -> None:
        if state.error:
            raise state.error

    def connect(**options: Any) -> SimpleNamespace:
        if state.refusal:
            raise state.refusal
        cursor = SimpleNamespace(execute=execute, fetchall=lambda: [(options["port"],)])
        connection = SimpleNamespace(open=True, cursor=lambda: nullcontext(cursor))
        connection.close = lambda: setattr(connection, "open", False)
        state.connections.append(connection)
        return connection

    patch_everywhere(monkeypatch, pymysql, connect=connect)
    no_certificate: Path = None
    state.sessions = MySqlSessions(
        lambda name: {"one": ("127.0.0.1", state.port)}[name], "password", no_certificate
    )
    return state


@pytest.mark.parametrize(
    ("error", "message", "is_lost"),
    [
        (pymysql.OperationalError(1205, "Lock wait timeout\ntry again"), "one: Lock wait timeout", False),
        (pymysql.ProgrammingError(1064, "syntax error"), "one: syntax error", False),
        (pymysql.OperationalError(2000, "unknown"), "The server for one is not responding (unknown).", True),
        (pymysql.InterfaceError(0, "closed"), "The server for one is not responding (closed).", True),
        (TimeoutError("timed out"), "The server for one is not responding (timed out).", True),
        (OSError(), "The server for one is not responding ().", True),
    ],
)
def test_only_a_lost_connection_means_that_a_server_is_not_reachable(
    server: SimpleNamespace, error: Exception, message: str, is_lost: bool
) -> None:
    server.error = error
    with pytest.raises(ClusterError) as raised:
        server.sessions.query("one", "SELECT 1")
    assert (str(raised.value), isinstance(raised.value, NotReachableError)) == (message, is_lost)
    server.error = None
    server.sessions.query("one", "SELECT 1")
    assert [connection.open for connection in server.connections] == [False] * is_lost + [True]


def test_connection_is_replaced_when_the_server_moves(server: SimpleNamespace) -> None:
    assert server.sessions.query_value("one", "SELECT @@port") == 6001
    server.port = 6002
    assert server.sessions.query_value("one", "SELECT @@port") == 6002
    assert [connection.open for connection in server.connections] == [False, True]


@pytest.mark.parametrize("refusal", [pymysql.OperationalError(2003, "refused"), OSError(111, "refused")])
def test_refused_connection_is_reported(server: SimpleNamespace, refusal: Exception) -> None:
    server.refusal = refusal
    with pytest.raises(NotReachableError, match=r"one is not responding \(refused\)"):
        server.sessions.open("one")
