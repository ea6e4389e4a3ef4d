"""Tests the router with misbehaving clients and backends, using raw sockets instead of PostgreSQL."""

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

pytestmark = pytest.mark.extended

FUZZED_HANDSHAKES = 500


@contextlib.contextmanager
def fake_backend(serve: Callable[[socket.socket], None]) -> Iterator[Target]:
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
def raw_client(harness: RouterHarness, *send: bytes) -> Iterator[socket.socket]:
    with socket.create_connection(("127.0.0.1", harness.port), timeout=10) as connection:
        for data in send:
            connection.sendall(data)
        yield connection


def read_all(connection: socket.socket) -> bytes:
    chunks = []
    while chunk := connection.recv(65536):
        chunks.append(chunk)
    return b"".join(chunks)


def parse_error_response(data: bytes) -> dict[str, str]:
    assert data[:1] == b"E", data
    assert int.from_bytes(data[1:5], "big") == len(data) - 1
    fields = data[5:].rstrip(b"\0").decode().split("\0")
    return {field[0]: field[1:] for field in fields}


def test_unresponsive_backend_gives_client_no_answer_error(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        message = empty_router.expect_connection_error(ONE_HOST)
    assert 'instance "one" is not accepting connections: no answer' in message


def test_client_disconnect_during_handshake_closes_backend_connection(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(10)
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        with raw_client(empty_router, openssl_client_hello(ONE_HOST)):
            connection, _ = silent.accept()
        with connection:
            # Direct TLS is forwarded unchanged, unless the client disconnects first.
            connection.settimeout(10)
            assert read_all(connection) in (b"", openssl_client_hello(ONE_HOST))
    eventually(lambda: not empty_router.router.statistics().handshaking, "no handshake is pending")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(10)
        empty_router.set_record(ONE_HOST, Target("one", "127.0.0.1", silent.getsockname()[1]))
        with raw_client(empty_router, SSL_REQUEST) as leaving:
            assert leaving.recv(1) == b"S"
            leaving.sendall(openssl_client_hello(ONE_HOST))
            connection, _ = silent.accept()
            connection.settimeout(10)
            assert connection.recv(8) == TO_SERVER
        with connection:
            assert read_all(connection) == b""
    assert empty_router.refusal_counts() == {}


@pytest.mark.parametrize(
    ("reply", "fragment", "reason"),
    [
        (b"N", 'instance "one" does not support TLS', "instance without TLS"),
        (b"", 'instance "one" is not accepting connections: connection reset', "not accepting"),
        (b"E", 'instance "one" is not accepting connections: connection reset', "not accepting"),
    ],
)
def test_backend_that_declines_ssl_request_gives_client_explanatory_error(
    empty_router: RouterHarness, reply: bytes, fragment: str, reason: str
) -> None:
    def serve(connection: socket.socket) -> None:
        assert connection.recv(8) == TO_SERVER
        connection.sendall(reply)

    with fake_backend(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        message = empty_router.expect_connection_error(ONE_HOST)
    assert fragment in message
    assert reason in next(iter(empty_router.refusal_counts()))


def test_bytes_sent_before_backend_replies_are_forwarded_in_order(empty_router: RouterHarness) -> None:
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

    with fake_backend(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        with raw_client(empty_router, SSL_REQUEST) as connection:
            assert connection.recv(1) == b"S"
            connection.sendall(hello)
            time.sleep(0.02)
            connection.sendall(early)
            assert read_all(connection) == b""
    assert received == [TO_SERVER, hello + early]


def test_cancel_request_is_sent_to_all_backends_before_client_is_closed(empty_router: RouterHarness) -> None:
    received: list[bytes] = []

    def serve(connection: socket.socket) -> None:
        received.append(connection.recv(100))
        time.sleep(0.05)
        received.append(b"done")

    with fake_backend(serve) as one, fake_backend(serve) as two:
        empty_router.set_record(ONE_HOST, one, two, Target("down", "127.0.0.1", free_port()))
        with raw_client(empty_router, CANCEL_REQUEST) as connection:
            assert read_all(connection) == b""
            assert sorted(received) == [CANCEL_REQUEST, CANCEL_REQUEST, b"done", b"done"]


def test_http_request_gets_protocol_violation_with_hint(empty_router: RouterHarness) -> None:
    with raw_client(empty_router, b"GET / HTTP/1.1\r\n\r\n") as connection:
        error = parse_error_response(read_all(connection))
    assert error["S"] == error["V"] == "FATAL"
    assert error["C"] == "08P01"
    assert error["M"] == "invalid length of startup packet"
    assert "speaks PostgreSQL's protocol" in error["H"]


def test_malformed_client_hello_gets_tls_alert(empty_router: RouterHarness) -> None:
    with raw_client(empty_router, SSL_REQUEST) as connection:
        assert connection.recv(1) == b"S"
        connection.sendall(tls_record(b"\1\0\0\0"))
        assert read_all(connection) == bytes([21, 3, 1, 0, 2, 2, 50])


@pytest.mark.parametrize(
    "sent",
    [b"", b"\0\0", SSL_REQUEST, STARTUP[:20], openssl_client_hello(ONE_HOST)[:50]],
    ids=["nothing", "two-bytes", "ssl-request", "startup", "hello"],
)
def test_incomplete_handshake_times_out_with_error(empty_router: RouterHarness, sent: bytes) -> None:
    with raw_client(empty_router, sent) as connection:
        error = parse_error_response(read_all(connection).removeprefix(b"S"))
        assert error["C"] == "08006"
        assert "was not opened within 0.4 seconds" in error["M"]
    assert empty_router.refusal_counts() == {"opening too slow": 1}


def test_handshake_sent_byte_by_byte_still_times_out(empty_router: RouterHarness) -> None:
    started = time.monotonic()
    with raw_client(empty_router) as connection, contextlib.suppress(ConnectionError):
        for byte in openssl_client_hello(ONE_HOST):
            connection.sendall(bytes([byte]))
            time.sleep(0.01)
            assert time.monotonic() - started < 5
    eventually(
        lambda: empty_router.refusal_counts() == {"opening too slow": 1},
        "the client is refused because its handshake is too slow",
    )


def test_refused_client_that_stalls_in_tls_handshake_is_closed(empty_router: RouterHarness) -> None:
    with raw_client(empty_router, SSL_REQUEST) as connection:
        assert connection.recv(1) == b"S"
        connection.sendall(openssl_client_hello(EMPTY_HOST))
        assert read_all(connection)[0] == 22, "a TLS handshake record, then EOF"
    eventually(lambda: not empty_router.router.statistics().handshaking, "no handshake is pending")


def test_idle_clients_over_handshake_limit_do_not_block_new_client(empty_router: RouterHarness) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(MAX_CONCURRENT_HANDSHAKES + 50):
            stack.enter_context(raw_client(empty_router))
        assert "no instance is behind" in empty_router.expect_connection_error(EMPTY_HOST)
        assert empty_router.router.statistics().handshaking <= MAX_CONCURRENT_HANDSHAKES


def test_listen_on_used_port_raises_port_taken_error(empty_router: RouterHarness) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        with pytest.raises(PortTakenError, match=f"cannot listen on port {port} of 127.0.0.1 .*another port"):
            empty_router.router.listen(port)
    assert empty_router.router.ports() == (empty_router.port,)


def test_close_disconnects_pending_clients_and_stops_listening(authority: CertificateAuthority) -> None:
    with start_router(authority, ()) as harness, raw_client(harness, b"\0") as waiting:
        eventually(lambda: harness.router.statistics().handshaking, "the handshake has started")
        harness.router.close()
        with contextlib.suppress(ConnectionError):
            assert waiting.recv(1) == b""
    harness.router.close()
    assert harness.router.ports() == ()
    with pytest.raises(RuntimeError):
        harness.router.listen(0)
    with pytest.raises(OSError):
        socket.create_connection(("127.0.0.1", harness.port), timeout=10).close()


def test_start_fails_if_certificate_is_missing(empty_router: RouterHarness, tmp_path: Path) -> None:
    router = Router(empty_router.resolver, list, tmp_path / "server.crt", tmp_path / "server.key")
    with pytest.raises(OSError, match="No such file"):
        router.start()
    router.close()


def test_router_recovers_after_running_out_of_file_descriptors(empty_router: RouterHarness) -> None:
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


def test_fuzzed_handshakes_leak_no_connections_and_log_no_errors(
    empty_router: RouterHarness, caplog: pytest.LogCaptureFixture
) -> None:
    rng = seeded_random()

    def serve(connection: socket.socket) -> None:
        if connection.recv(8) == TO_SERVER:
            connection.sendall(b"S")

    with fake_backend(serve) as target:
        empty_router.set_record(ONE_HOST, target)
        for _ in range(FUZZED_HANDSHAKES):
            with raw_client(empty_router) as connection, contextlib.suppress(ConnectionError):
                for chunk in corrupted_handshake(rng):
                    connection.sendall(chunk)
                if rng.random() < 0.2:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    continue
                with contextlib.suppress(OSError):  # the router may have closed already
                    connection.shutdown(socket.SHUT_WR)
                reply = read_all(connection)
                assert reply[:1] in (b"", b"S", b"N", b"E", b"\x15", b"\x16"), reply
    eventually(lambda: not empty_router.router.statistics().handshaking, "no handshake is pending")
    eventually(lambda: not empty_router.router.statistics().open, "no connection is left")
    assert "no instance is behind" in empty_router.expect_connection_error(EMPTY_HOST)
    assert not caplog.records, "the router logged no error"
