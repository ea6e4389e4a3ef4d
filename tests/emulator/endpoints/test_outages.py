"""Tests how new connections fail while an instance is down, held, vanished or blocked."""

import errno
import socket
import sys
import time
from collections.abc import Iterator
from dataclasses import replace

import pytest

from aurora_lab.emulator.endpoints import connector
from aurora_lab.emulator.endpoints.dns import Target
from aurora_lab.emulator.endpoints.packet_loss import can_drop_packets
from support.handshakes import openssl_client_hello
from support.live.router import ONE_HOST, READER_HOST, TWO_HOST, WRITER_HOST, RouterHarness, free_port
from support.waiting import eventually


@pytest.fixture
def running() -> Iterator[Target]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield Target("two", *server.getsockname())


@pytest.fixture
def down() -> Target:
    port = free_port()
    return Target("one", "127.0.0.1", port, probe_port=port)


def is_refused(address: tuple[str, int]) -> bool:
    with socket.socket() as client:
        return client.connect_ex(address) == errno.ECONNREFUSED


def address_of(harness: RouterHarness, name: str) -> tuple[str, int]:
    return harness.router.socket_addresses()[name]


def test_dedicated_address_refuses_until_server_listens_again(
    empty_router: RouterHarness, down: Target
) -> None:
    empty_router.set_record(ONE_HOST, down)
    address = address_of(empty_router, ONE_HOST)
    assert is_refused(address)
    assert "is not accepting connections" in empty_router.expect_connection_error(ONE_HOST), (
        "the main address"
    )
    with socket.create_server((down.host, down.port)):
        eventually(lambda: not is_refused(address), "the address accepts connections")
        assert address_of(empty_router, ONE_HOST) == address


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reserves the address")
def test_nobody_else_can_listen_on_a_refusing_address(empty_router: RouterHarness, down: Target) -> None:
    empty_router.set_record(ONE_HOST, down)
    with pytest.raises(OSError, match="in use"):
        socket.create_server(address_of(empty_router, ONE_HOST))


def test_address_accepts_if_server_is_starting_or_paused_or_another_reader_runs(
    empty_router: RouterHarness, down: Target, running: Target
) -> None:
    empty_router.set_record(ONE_HOST, replace(down, port=free_port(), probe_port=None))
    empty_router.set_record(TWO_HOST, replace(running, probe_port=running.port))
    empty_router.set_record(READER_HOST, down, running)
    assert not any(is_refused(address_of(empty_router, name)) for name in (ONE_HOST, TWO_HOST, READER_HOST))


def test_cached_answer_keeps_address_refusing_until_it_expires(
    empty_router: RouterHarness, down: Target, running: Target
) -> None:
    empty_router.ttl = 3600
    empty_router.set_record(ONE_HOST, down)
    empty_router.set_record(WRITER_HOST, down)
    empty_router.resolver.resolve(WRITER_HOST)
    empty_router.set_record(WRITER_HOST, running)
    address = address_of(empty_router, WRITER_HOST)
    assert is_refused(address)
    empty_router.ttl = 0
    eventually(lambda: not is_refused(address), "the address accepts connections")


def test_hold_begins_when_writer_goes_down_and_covers_new_writer_under_any_name(
    empty_router: RouterHarness, down: Target, running: Target
) -> None:
    empty_router.set_record(TWO_HOST, running)
    empty_router.set_record(WRITER_HOST, running)
    empty_router.router.hold_outage(WRITER_HOST, 600)
    assert not is_refused(address_of(empty_router, WRITER_HOST))
    empty_router.set_record(WRITER_HOST, down)
    assert not is_refused(address_of(empty_router, TWO_HOST)), "a reader stays available"
    empty_router.set_record(WRITER_HOST, running)
    for name in (WRITER_HOST, TWO_HOST):
        assert is_refused(address_of(empty_router, name))
        assert "is not accepting connections" in empty_router.expect_connection_error(name)
    empty_router.router.hold_outage(WRITER_HOST, 0)
    assert not is_refused(address_of(empty_router, WRITER_HOST))


def test_hold_ends_by_itself(empty_router: RouterHarness, down: Target, running: Target) -> None:
    empty_router.router.hold_outage(WRITER_HOST, 0.2)
    began = time.monotonic()
    empty_router.set_record(WRITER_HOST, down)
    empty_router.set_record(WRITER_HOST, running)
    address = address_of(empty_router, WRITER_HOST)
    eventually(lambda: not is_refused(address), "the address accepts connections")
    assert time.monotonic() - began >= 0.2


def test_new_connection_to_vanished_instance_hangs_until_it_is_reset(
    empty_router: RouterHarness, down: Target
) -> None:
    empty_router.router.blackhole("one")
    empty_router.set_record(ONE_HOST, down)
    with socket.create_connection(address_of(empty_router, ONE_HOST), timeout=0.3) as client:
        client.sendall(openssl_client_hello(ONE_HOST))
        with pytest.raises(TimeoutError):
            client.recv(1)
        eventually(lambda: not empty_router.router.statistics().handshaking, "no handshake is pending")
        empty_router.router.end_blackhole("one")
        client.settimeout(10)
        with pytest.raises(ConnectionResetError):
            client.recv(1)


def test_blocked_client_of_main_address_is_told_of_timeout_and_security_group(
    empty_router: RouterHarness, running: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connector, "SYN_TIMEOUT_SECONDS", 0)
    empty_router.set_record(ONE_HOST, replace(running, drops_packets=True))
    assert (
        "connection timed out: no inbound rule of a security group"
        in empty_router.expect_connection_error(ONE_HOST)
    )


@pytest.mark.skipif(not can_drop_packets(), reason="this system can't drop packets")
def test_blocked_client_of_dedicated_address_times_out_in_connect(
    empty_router: RouterHarness, running: Target
) -> None:
    empty_router.set_record(ONE_HOST, replace(running, drops_packets=True))
    with pytest.raises(TimeoutError):
        socket.create_connection(address_of(empty_router, ONE_HOST), timeout=0.1)
    empty_router.set_record(ONE_HOST, running)
    socket.create_connection(address_of(empty_router, ONE_HOST), timeout=10).close()
