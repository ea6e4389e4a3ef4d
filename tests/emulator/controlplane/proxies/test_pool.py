"""How a proxy's pool opens, shares and closes connections, with a fake server."""

import socket

import pytest

from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.proxies import pool
from aurora_lab.emulator.controlplane.proxies.connection import PoolKey
from support.fakes.proxied_database import SYNC, execute, parse, query
from support.waiting import eventually


@pytest.mark.parametrize("messages", [query("select 1"), parse("", "select 1") + execute("") + SYNC])
def test_request_times_out_in_a_full_pool_and_the_session_goes_on(fake_proxy, messages):
    holder, client = fake_proxy.connect(), fake_proxy.connect()
    holder.call(query("begin"))
    fake_proxy.configure(borrow_timeout_seconds=0)
    assert client.call(messages) == ["53300", "ZI"]
    assert client.last_error == {
        "S": "ERROR",
        "V": "ERROR",
        "C": "53300",
        "M": "Timed-out waiting to acquire database connection",
        "H": "Last cause: all connections are in use.",
    }
    holder.call(query("commit"))
    assert client.call(query("select 2")) == ["1:select 2", "C", "ZI"]


def test_request_does_not_time_out_while_its_connection_is_being_opened(fake_proxy):
    client, other = fake_proxy.connect(), fake_proxy.connect("other")
    fake_proxy.configure(borrow_timeout_seconds=0)
    with fake_proxy.login_lock:
        client.send(query("select 1"))
        eventually(lambda: fake_proxy.counts()[0], "the pool is full")
        assert other.call(query("select 2")) == ["53300", "ZI"]
    assert client.read() == ["1:select 1", "C", "ZI"]


def test_timeout_says_that_no_database_is_available(fake_proxy):
    fake_proxy.addresses = []
    fake_proxy.configure(borrow_timeout_seconds=0)
    client = fake_proxy.connect()
    assert client.call(query("select 1")) == ["53300", "ZI"]
    assert client.last_error["H"] == "Last cause: no database is available."


def test_refused_login_is_passed_on_with_its_hint_and_detail(fake_proxy):
    fake_proxy.login_errors = [RefusedError("28P01", "wrong password", "a hint", "a detail")]
    client = fake_proxy.connect()
    assert client.call(query("select 1")) == ["28P01", "ZI"]
    assert [client.last_error[field] for field in "MHD"] == [
        "Request returned an error: wrong password",
        "a hint",
        "a detail",
    ]
    assert fake_proxy.counts() == (0, 0, 0)


@pytest.mark.parametrize("sqlstate", ["57P03", "57P01"])
def test_client_waits_for_a_server_that_is_starting_or_stopping(fake_proxy, sqlstate):
    fake_proxy.login_errors = [RefusedError(sqlstate, "not now")]
    assert fake_proxy.connect().call(query("select 1")) == ["1:select 1", "C", "ZI"]


def test_idle_connection_of_another_user_makes_room(fake_proxy):
    fake_proxy.connect("ann").call(query("select 1"))
    assert fake_proxy.connect("bob").call(query("select 2")) == ["2:select 2", "C", "ZI"]
    assert fake_proxy.counts() == (1, 0, 0)


@pytest.mark.parametrize(("bypass_seconds", "order"), [(3600, ["ann", "bob"]), (0, ["bob", "ann"])])
def test_waiting_client_of_the_same_user_goes_first_only_for_a_while(
    fake_proxy, monkeypatch, bypass_seconds, order
):
    monkeypatch.setattr(pool, "MAX_BYPASS_SECONDS", bypass_seconds)
    holder, bob, ann = map(fake_proxy.connect, ("ann", "bob", "ann"))
    holder.call(query("begin"))
    # The answer to the Sync shows that the query behind it is in the queue.
    assert bob.call(SYNC, query("bob")) == ann.call(SYNC, query("ann")) == ["ZI"]
    holder.call(query("commit"))
    assert bob.read()[-1] == ann.read()[-1] == "ZI"
    assert [sql for session in fake_proxy.server_sessions for sql in session.executed][2:] == order


@pytest.mark.parametrize(
    ("settings", "remaining"),
    [
        ({}, 3),
        ({"max_idle_connections": 2}, 2),
        ({"max_idle_connections": 0}, 1),
        ({"max_connections": 2}, 2),
    ],
)
def test_released_connections_are_closed_down_to_the_limits(fake_proxy, settings, remaining):
    fake_proxy.configure(max_connections=3, max_idle_connections=3)
    clients = [fake_proxy.connect() for _ in range(3)]
    for client in clients:
        client.call(query("begin"))
    assert fake_proxy.counts() == (3, 3, 0)
    fake_proxy.configure(**settings)
    for client in clients:
        client.call(query("commit"))
    assert fake_proxy.counts() == (remaining, 0, 0)


def test_new_initialization_query_replaces_the_idle_connections(fake_proxy):
    client = fake_proxy.connect()
    client.call(query("select 1"))
    fake_proxy.configure(init_query="set a = 1")
    assert client.call(query("select 2")) == ["2:select 2", "C", "ZI"]
    assert fake_proxy.server_sessions[1].executed == ["set a = 1", "select 2"]
    fake_proxy.configure(init_query="select missing")
    assert client.call(query("select 3")) == ["42P01", "ZI"]


@pytest.mark.parametrize(
    ("idle_seconds", "is_target", "remaining"), [(3600, True, 1), (-1, True, 0), (3600, False, 0)]
)
def test_connection_is_stale_if_unused_or_if_its_server_is_no_target(
    fake_proxy, idle_seconds, is_target, remaining
):
    fake_proxy.connect().call(query("select 1"))
    if not is_target:
        fake_proxy.on_loop(fake_proxy.addresses.clear)
    fake_proxy.on_loop(lambda: fake_proxy.pool.close_stale_connections(idle_seconds))
    assert fake_proxy.counts() == (remaining, 0, 0)


@pytest.mark.parametrize(
    "action", [lambda end: end.shutdown(socket.SHUT_RDWR), lambda end: end.sendall(b"N\0\0\0\5\0")]
)
def test_idle_connection_is_dropped_if_its_server_closes_it_or_speaks_unasked(fake_proxy, action):
    fake_proxy.connect().call(query("select 1"))
    assert fake_proxy.counts() == (1, 0, 0)
    action(fake_proxy.server_sessions[0].channel.connection)
    eventually(lambda: fake_proxy.counts() == (0, 0, 0), "the connection is dropped")


def test_server_parameters_come_from_a_connection_that_stays_in_the_pool(fake_proxy):
    key = PoolKey(False, "shop", "secret", "orders", ())
    for _ in range(2):
        assert fake_proxy.pool.fetch_server_parameters(key) == [b"server_version\x0017.10\0"]
        assert fake_proxy.counts() == (1, 0, 0)
    opened, reused = fake_proxy.pool.metrics.borrow_latencies
    assert 0 == reused <= opened < 60


def test_refused_login_fails_only_the_waiting_clients_of_that_user(fake_proxy):
    holder, bob, ann = map(fake_proxy.connect, ("eve", "bob", "ann"))
    holder.call(query("begin"))
    assert bob.call(SYNC, query("select 1")) == ann.call(SYNC, query("select 2")) == ["ZI"]
    fake_proxy.login_errors = [RefusedError("28P01", "wrong password")]
    holder.call(query("commit"))
    assert bob.read() == ["28P01", "ZI"]
    assert ann.read() == ["2:select 2", "C", "ZI"]
