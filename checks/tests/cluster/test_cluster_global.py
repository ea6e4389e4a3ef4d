"""What a global database adds to a cluster: a late link between Regions, and commits that wait for one."""

from __future__ import annotations

import socket
from time import monotonic

import psycopg

from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
from aurora_lab.emulator.dataplane.replication_link import ReplicationLink
from support.live.cluster import DataPlaneCluster, wait_until


def test_what_a_stream_says_arrives_late_and_never_once_the_link_is_cut() -> None:
    lag = 0.25
    with socket.create_server(("127.0.0.1", 0)) as listening:
        link = ReplicationLink("127.0.0.1", listening.getsockname, lag)
        try:
            with socket.create_connection(link.address, 5.0) as standby:
                writer, _ = listening.accept()
                with writer:
                    standby.sendall(b"who are you?")
                    assert writer.recv(100) == b"who are you?"
                    began = monotonic()
                    writer.sendall(b"the writer")
                    assert standby.recv(100) == b"the writer"
                    assert monotonic() - began < lag, "only the stream is late"
                    standby.sendall(b"START_REPLICATION")
                    assert writer.recv(100) == b"START_REPLICATION"
                    began = monotonic()
                    writer.sendall(b"one")
                    assert standby.recv(100) == b"one"
                    assert monotonic() - began >= lag
                    link.lag = 60.0
                    writer.sendall(b"two")
                    link.lag = None
                    assert standby.recv(100) == b""
        finally:
            link.close()


def test_commits_wait_while_they_are_held(cluster: DataPlaneCluster) -> None:
    cluster.start()
    plane = GlobalPlane(cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password)
    cluster.query(cluster.one, "CREATE TABLE paid (id int)")
    assert plane.set_commits_blocked(True)
    assert not plane.set_commits_blocked(True)
    with cluster.connect(cluster.one) as learner:
        pid = learner.info.backend_pid
        learner.pgconn.send_query(b"INSERT INTO paid VALUES (1)")
        waits = "SELECT wait_event = 'SyncRep' FROM pg_stat_activity WHERE pid = %s"
        with plane.connect(cluster.one.resource_id) as administrator:
            wait_until(lambda: administrator.execute(waits, [pid]).fetchone() == (True,), "the commit waits")
        assert plane.set_commits_blocked(False)
        result = learner.pgconn.get_result()
        assert result is not None
        assert result.status == psycopg.pq.ExecStatus.COMMAND_OK
        assert learner.pgconn.get_result() is None
    plane.close()
