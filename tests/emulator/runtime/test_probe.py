"""Tests the readiness probe, which needs only a server's first response and no password."""

import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.runtime import probe


@contextmanager
def fake_server(respond: Callable[[socket.socket], None]) -> Iterator[int]:
    """Run a server that reads one startup packet and calls `respond`. Yield its port."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()

        def serve() -> None:
            connection, _ = listener.accept()
            with connection:
                size, protocol = struct.unpack("!ii", connection.recv(8, socket.MSG_WAITALL))
                assert protocol == 3 << 16
                fields = connection.recv(size - 8, socket.MSG_WAITALL).split(b"\0")
                assert fields[0] == b"user"
                respond(connection)

        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1]
        thread.join(10)


def error_response(sqlstate: str) -> bytes:
    body = b"SFATAL\0VFATAL\0C" + sqlstate.encode() + b"\0Mwhat it says\0\0"
    return b"E" + struct.pack("!i", len(body) + 4) + body


@pytest.mark.parametrize(
    ("response", "accepts"),
    [
        (b"R" + struct.pack("!ii", 8, 0), True),
        (b"R" + struct.pack("!ii", 23, 10) + b"SCRAM-SHA-256\0\0", True),
        (error_response("28000"), True),
        (error_response("53300"), True),
        (error_response("3D000"), True),
        (error_response("57P03"), False),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", False),
        (b"R\0\0", False),
        (b"", False),
    ],
    ids=[
        "trusted",
        "password",
        "not-allowed",
        "too-many-connections",
        "no-database",
        "starting",
        "http",
        "cut-short",
        "closed",
    ],
)
def test_probe_succeeds_on_auth_request_or_any_error_except_starting_up(
    response: bytes, accepts: bool
) -> None:
    with fake_server(lambda connection: connection.sendall(response)) as port:
        assert probe.accepts_connections("127.0.0.1", port, 5.0) is accepts


def test_probe_reassembles_response_sent_byte_by_byte() -> None:
    def send_byte_by_byte(connection: socket.socket) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in error_response("28000"):
            connection.sendall(bytes([byte]))

    with fake_server(send_byte_by_byte) as port:
        assert probe.accepts_connections("127.0.0.1", port, 5.0)


def test_probe_of_silent_server_fails_at_timeout() -> None:
    done = threading.Event()
    with fake_server(lambda _: done.wait(10) and None) as port:
        started = time.monotonic()
        assert not probe.accepts_connections("127.0.0.1", port, 0.2)
        assert time.monotonic() - started < 5
        done.set()


def test_probe_of_closed_port_fails() -> None:
    assert not probe.accepts_connections("127.0.0.1", find_free_port(), 1.0)
