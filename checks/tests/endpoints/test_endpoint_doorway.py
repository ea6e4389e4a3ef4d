"""How the router treats servers that misbehave and clients that do: with small servers of the tests' own."""

from __future__ import annotations

import contextlib
import os
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from threading import Thread

import pytest

from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Target
from aurora_lab.emulator.endpoints.handshake import SSL_REQUEST as TO_SERVER
from aurora_lab.emulator.endpoints.router import MAX_CONCURRENT_HANDSHAKES, PortTakenError, Router
from support import SCRIPTS_FOLDER
from support.commands import run_command
from support.handshakes import (
    CANCEL_REQUEST,
    SSL_REQUEST,
    STARTUP,
    corrupted_handshake,
    openssl_client_hello,
    split_into_records,
    tls_record,
)
from support.live.router import EMPTY_HOST, ONE_HOST, RouterHarness, free_port, start_router
from support.random_seed import seeded_random
from support.waiting import eventually

LIVE_OPENINGS = 500


@contextlib.contextmanager
def server(serve: Callable[[socket.socket], None]) -> Iterator[Target]:
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def run() -> None:
            with contextlib.suppress(OSError):
                while True:
                    client, _ = listener.accept()
                    with client, contextlib.suppress(OSError):
                        client.settimeout(10)
                        serve(client)

        thread = Thread(target=run)
        thread.start()
        yield Target("one", "127.0.0.1", listener.getsockname()[1])
        listener.shutdown(socket.SHUT_RDWR)
        thread.join(10)


@contextlib.contextmanager
def client(doors: RouterHarness, *send: bytes) -> Iterator[socket.socket]:
    with socket.create_connection(("127.0.0.1", doors.port), timeout=10) as connection:
        for data in send:
            connection.sendall(data)
        yield connection


def read_all(connection: socket.socket) -> bytes:
    parts = []
    while part := connection.recv(65536):
        parts.append(part)
    return b"".join(parts)


def read_error(data: bytes) -> dict[str, str]:
    assert data[:1] == b"E", data
    assert int.from_bytes(data[1:5], "big") == len(data) - 1
    fields = data[5:].rstrip(b"\0").decode().split("\0")
    return {field[0]: field[1:] for field in fields}


def test_a_server_that_does_not_answer(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        message = empty_router.expect_connection_error(ONE_HOST)
    assert 'instance "one" is not accepting connections: no answer' in message


def test_a_client_that_gives_up_first_is_noticed(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(10)
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        with client(empty_router, openssl_client_hello(ONE_HOST)):
            connection, _ = silent.accept()
        with connection:
            # Direct TLS is passed on as it is, and the client is gone before an answer: perhaps before that.
            connection.settimeout(10)
            assert read_all(connection) in (b"", openssl_client_hello(ONE_HOST))
    eventually(lambda: not empty_router.router.statistics().handshaking, "nothing is left")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(10)
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        with client(empty_router, SSL_REQUEST) as leaving:
            assert leaving.recv(1) == b"S"
            leaving.sendall(openssl_client_hello(ONE_HOST))
            connection, _ = silent.accept()
            connection.settimeout(10)
            assert connection.recv(8) == TO_SERVER
        with connection:
            assert read_all(connection) == b""
    assert empty_router.refusal_counts() == {}


@pytest.mark.parametrize(
    ("answer", "words", "reason"),
    [
        (b"N", 'instance "one" does not support TLS', "instance without TLS"),
        (b"", 'instance "one" is not accepting connections: connection reset', "not accepting"),
        (b"E", 'instance "one" is not accepting connections: connection reset', "not accepting"),
    ],
)
def test_a_server_that_declines_tls(
    empty_router: RouterHarness, answer: bytes, words: str, reason: str
) -> None:
    def serve(connection: socket.socket) -> None:
        assert connection.recv(8) == TO_SERVER
        connection.sendall(answer)

    with server(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        message = empty_router.expect_connection_error(ONE_HOST)
    assert words in message
    assert reason in next(iter(empty_router.refusal_counts()))


def test_bytes_after_the_hello_are_not_lost(empty_router: RouterHarness) -> None:
    """All bytes of the client arrive, in order, also those that it sends before the server has answered."""
    hello, early = split_into_records(openssl_client_hello(ONE_HOST), 100), b"early"
    received: list[bytes] = []

    def serve(connection: socket.socket) -> None:
        received.append(connection.recv(8))
        time.sleep(0.05)
        connection.sendall(b"S")
        data = b""
        while len(data) < len(hello + early):
            data += connection.recv(65536)
        received.append(data)

    with server(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        with client(empty_router, SSL_REQUEST) as connection:
            assert connection.recv(1) == b"S"
            connection.sendall(hello)
            time.sleep(0.02)
            connection.sendall(early)
            assert read_all(connection) == b""
    assert received == [TO_SERVER, hello + early]


def test_a_cancel_request_goes_to_every_server_and_waits_for_them(empty_router: RouterHarness) -> None:
    received: list[bytes] = []

    def serve(connection: socket.socket) -> None:
        received.append(connection.recv(100))
        time.sleep(0.05)
        received.append(b"done")

    with server(serve) as one, server(serve) as two:
        empty_router.set_record(ONE_HOST, one, two, Target("down", "127.0.0.1", free_port()))
        with client(empty_router, CANCEL_REQUEST) as connection:
            assert read_all(connection) == b""
            assert sorted(received) == [CANCEL_REQUEST, CANCEL_REQUEST, b"done", b"done"]


def test_an_http_client_reads_why(empty_router: RouterHarness) -> None:
    with client(empty_router, b"GET / HTTP/1.1\r\n\r\n") as connection:
        error = read_error(read_all(connection))
    assert error["S"] == error["V"] == "FATAL"
    assert error["C"] == "08P01"
    assert error["M"] == "invalid length of startup packet"
    assert "speaks PostgreSQL's protocol" in error["H"]


def test_a_broken_hello_gets_a_tls_alert(empty_router: RouterHarness) -> None:
    with client(empty_router, SSL_REQUEST) as connection:
        assert connection.recv(1) == b"S"
        connection.sendall(tls_record(b"\1\0\0\0"))
        assert read_all(connection) == bytes([21, 3, 1, 0, 2, 2, 50])


@pytest.mark.parametrize(
    "sent",
    [b"", b"\0\0", SSL_REQUEST, STARTUP[:20], openssl_client_hello(ONE_HOST)[:50]],
    ids=["nothing", "two-bytes", "ssl-request", "startup", "hello"],
)
def test_a_client_that_does_not_finish_is_closed(empty_router: RouterHarness, sent: bytes) -> None:
    with client(empty_router, sent) as connection:
        error = read_error(read_all(connection).removeprefix(b"S"))
        assert error["C"] == "08006"
        assert "was not opened within 0.4 seconds" in error["M"]
    assert empty_router.refusal_counts() == {"opening too slow": 1}


def test_a_client_that_sends_byte_by_byte_is_closed_in_time(empty_router: RouterHarness) -> None:
    began = time.monotonic()
    with client(empty_router) as connection, contextlib.suppress(ConnectionError):
        for byte in openssl_client_hello(ONE_HOST):
            connection.sendall(bytes([byte]))
            time.sleep(0.01)
            assert time.monotonic() - began < 5
    eventually(lambda: empty_router.refusal_counts() == {"opening too slow": 1}, "it is refused")


def test_a_refused_client_that_does_not_go_on_is_closed(empty_router: RouterHarness) -> None:
    with client(empty_router, SSL_REQUEST) as connection:
        assert connection.recv(1) == b"S"
        connection.sendall(openssl_client_hello(EMPTY_HOST))
        assert read_all(connection)[0] == 22, "the handshake, and then the end"
    eventually(lambda: not empty_router.router.statistics().handshaking, "nothing is left")


def test_many_slow_clients_do_not_keep_others_out(empty_router: RouterHarness) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(MAX_CONCURRENT_HANDSHAKES + 50):
            stack.enter_context(client(empty_router))
        assert "no instance is behind" in empty_router.expect_connection_error(EMPTY_HOST)
        assert empty_router.router.statistics().handshaking <= MAX_CONCURRENT_HANDSHAKES


def test_a_port_that_is_taken(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        with pytest.raises(PortTakenError, match=f"cannot listen on port {port} of 127.0.0.1 .*another port"):
            empty_router.router.listen(port)
    assert empty_router.router.ports() == (empty_router.port,)


def test_a_router_that_was_closed(authority: CertificateAuthority) -> None:
    with start_router(authority, ()) as doors, client(doors, b"\0") as waiting:
        eventually(lambda: doors.router.statistics().handshaking, "it is being opened")
        doors.router.close()
        with contextlib.suppress(ConnectionError):
            assert waiting.recv(1) == b""
    doors.router.close()
    assert doors.router.ports() == ()
    with pytest.raises(RuntimeError):
        doors.router.listen(0)
    with pytest.raises(OSError):
        socket.create_connection(("127.0.0.1", doors.port), timeout=10).close()


def test_missing_certificates_are_seen_at_the_start(empty_router: RouterHarness, tmp_path: Path) -> None:
    router = Router(empty_router.resolver, list, tmp_path / "server.crt", tmp_path / "server.key")
    with pytest.raises(OSError, match="No such file"):
        router.start()
    router.close()


def test_out_of_file_descriptors(empty_router: RouterHarness) -> None:
    """In a process of its own: a router that is out of files lets clients wait, and goes on when it may."""
    script = SCRIPTS_FOLDER / "router_out_of_fds.py"
    result = run_command(
        [
            sys.executable,
            str(script),
            str(empty_router.authority.certificate),
            str(empty_router.authority.key),
        ],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    )
    assert (result.returncode, result.stdout) == (0, "went on\n"), result.stderr


def test_damaged_openings_over_sockets(empty_router: RouterHarness, caplog: pytest.LogCaptureFixture) -> None:
    """Every one is closed by the router or answered, and the router is as before."""
    rng = seeded_random()

    def serve(connection: socket.socket) -> None:
        if connection.recv(8) == TO_SERVER:
            connection.sendall(b"S")

    with server(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        for _ in range(LIVE_OPENINGS):
            with client(empty_router) as connection, contextlib.suppress(ConnectionError):
                for part in corrupted_handshake(rng):
                    connection.sendall(part)
                if rng.random() < 0.2:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    continue
                with contextlib.suppress(OSError):  # the router may have closed already
                    connection.shutdown(socket.SHUT_WR)
                answer = read_all(connection)
                assert answer[:1] in (b"", b"S", b"N", b"E", b"\x15", b"\x16"), answer
    eventually(lambda: not empty_router.router.statistics().handshaking, "nothing is left")
    eventually(lambda: not empty_router.router.statistics().open, "no connection is left")
    assert "no instance is behind" in empty_router.expect_connection_error(EMPTY_HOST)
    assert not caplog.records, "no error of the router itself"
