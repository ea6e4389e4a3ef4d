"""The data plane of a global database, which can block commits until a secondary Region catches up."""

import psycopg
import pytest

from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
from support.live.cluster import DataPlaneCluster, wait_until


@pytest.mark.extended
def test_blocked_commit_waits_and_completes_when_unblocked(cluster: DataPlaneCluster) -> None:
    cluster.start()
    plane = GlobalPlane(cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password)
    cluster.query(cluster.one, "CREATE TABLE paid (id int)")
    assert plane.set_commits_blocked(True)
    assert not plane.set_commits_blocked(True)
    with cluster.connect(cluster.one) as session:
        pid = session.info.backend_pid
        session.pgconn.send_query(b"INSERT INTO paid VALUES (1)")
        is_waiting_sql = "SELECT wait_event = 'SyncRep' FROM pg_stat_activity WHERE pid = %s"
        with plane.connect(cluster.one.resource_id) as admin:
            wait_until(lambda: admin.execute(is_waiting_sql, [pid]).fetchone() == (True,), "the commit waits")
        assert plane.set_commits_blocked(False)
        result = session.pgconn.get_result()
        assert result is not None
        assert result.status == psycopg.pq.ExecStatus.COMMAND_OK
        assert session.pgconn.get_result() is None
    plane.close()
