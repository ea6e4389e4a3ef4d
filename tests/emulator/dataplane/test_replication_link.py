"""The TCP relay that carries WAL between Regions."""

import random
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from time import monotonic

import pytest

from aurora_lab.emulator.dataplane import replication_link
from aurora_lab.emulator.dataplane.replication_link import ReplicationLink
from support.other_user import READ_GREETING, run_as_user


def test_link_delays_only_wal_stream_and_drops_pending_data_when_cut() -> None:
    lag = 0.25
    with socket.create_server(("127.0.0.1", 0)) as listener:
        link = ReplicationLink("127.0.0.1", listener.getsockname, lag)
        try:
            with socket.create_connection(link.address, 5.0) as standby:
                writer, _ = listener.accept()
                with writer:
                    standby.sendall(b"who are you?")
                    assert writer.recv(100) == b"who are you?"
                    started_at = monotonic()
                    writer.sendall(b"the writer")
                    assert standby.recv(100) == b"the writer"
                    assert monotonic() - started_at < lag, "only the WAL stream is delayed"
                    standby.sendall(b"START_REPLICATION")
                    assert writer.recv(100) == b"START_REPLICATION"
                    started_at = monotonic()
                    writer.sendall(b"one")
                    assert standby.recv(100) == b"one"
                    assert monotonic() - started_at >= lag
                    link.lag = 60.0
                    writer.sendall(b"two")
                    link.lag = None
                    assert standby.recv(100) == b""
        finally:
            link.close()


def test_link_delivers_everything_in_order_before_it_passes_on_the_writers_close(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(replication_link, "MAX_IN_FLIGHT_BYTES", 100_000)
    wal = random.Random(1).randbytes(8 << 20)
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        ThreadPoolExecutor(1) as threads,
        closing(ReplicationLink("127.0.0.1", listener.getsockname, 0.0)) as link,
        socket.create_connection(link.address, 30.0) as standby,
        standby.makefile("rb") as stream,
    ):
        listener.settimeout(30.0)
        writer, _ = listener.accept()

        def send() -> None:
            with writer:
                writer.sendall(wal)

        threads.submit(send)
        is_complete = stream.read() == wal
    assert is_complete


@pytest.mark.parametrize("has_address", [False, True])
def test_standby_is_disconnected_if_there_is_no_writer(has_address: bool) -> None:
    with socket.socket() as stopped_writer:
        stopped_writer.bind(("127.0.0.1", 0))
        address = stopped_writer.getsockname() if has_address else None
        with (
            closing(ReplicationLink("127.0.0.1", lambda: address, 0.0)) as link,
            socket.create_connection(link.address, 30.0) as standby,
        ):
            assert standby.recv(1) == b""


@pytest.mark.root
def test_link_closes_another_users_connection() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        closing(ReplicationLink("127.0.0.1", listener.getsockname, 0.0)) as link,
    ):
        assert run_as_user(4711, READ_GREETING, str(link.address[1]), "") == "b''\n"
