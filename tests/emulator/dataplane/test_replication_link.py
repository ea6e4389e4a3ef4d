"""The TCP relay that carries WAL between Regions."""

from __future__ import annotations

import socket
from time import monotonic

from aurora_lab.emulator.dataplane.replication_link import ReplicationLink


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
