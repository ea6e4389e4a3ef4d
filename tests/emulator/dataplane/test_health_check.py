"""The health check of readers and writers: role, replica lag, metrics, and the connections that it uses."""

from time import monotonic

import psutil
import pytest

from aurora_lab.emulator.dataplane.types import NotReachableError
from aurora_lab.emulator.runtime.processes import read_command_line
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until

pytestmark = pytest.mark.extended


@on_each_runtime
def test_health_check_reports_role_lag_connections_and_memory(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    writer = cluster.plane.measure(cluster.one.resource_id)
    assert (writer.in_recovery, writer.lag_ms, writer.connections) == (False, None, 0)
    assert 1_000_000 < writer.memory < 500_000_000
    with cluster.connect(cluster.two):
        reader = cluster.plane.measure(cluster.two.resource_id)
        assert (reader.in_recovery, reader.connections) == (True, 1)
        assert reader.lag_ms is not None
        assert reader.lag_ms >= 0
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 1000) AS i")
    later = cluster.plane.measure(cluster.one.resource_id)
    assert later.lsn > writer.lsn
    wait_until(
        lambda: cluster.plane.measure(cluster.two.resource_id).lsn >= later.lsn, "the reader catches up"
    )
    wait_until(lambda: cluster.plane.measure(cluster.two.resource_id).lag_ms == 0, "the reader has no lag")


def test_health_check_reuses_connection_and_reconnects_after_restart(cluster: DataPlaneCluster) -> None:
    cluster.start()
    backends_sql = "SELECT array_agg(pid) FROM pg_stat_activity WHERE application_name = 'aurora-lab'"
    cluster.plane.measure(cluster.one.resource_id)
    before = cluster.query_value(cluster.one, backends_sql)
    for _ in range(5):
        cluster.plane.measure(cluster.one.resource_id)
    assert cluster.query_value(cluster.one, backends_sql) == before
    assert len(before) == 1
    cluster.restart(cluster.one)
    assert cluster.plane.measure(cluster.one.resource_id).in_recovery is False


def test_reader_health_check_reports_lag_and_error_until_reader_is_repointed(
    cluster: DataPlaneCluster,
) -> None:
    cluster.start(readers=1)
    cluster.plane.measure(cluster.one.resource_id)
    cluster.plane.servers.write_postgresql_conf(cluster.two.name, primary="host=127.0.0.1 port=1")
    cluster.plane.servers.reload(cluster.two.name)
    receivers_sql = "SELECT count(*) FROM pg_stat_get_wal_receiver_builtin() WHERE pid IS NOT NULL"
    wait_until(lambda: cluster.query_value(cluster.two, receivers_sql) == 0, "the reader is cut off")
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 1000) AS i")
    cluster.plane.measure(cluster.one.resource_id)
    wait_until(lambda: (cluster.plane.measure(cluster.two.resource_id).lag_ms or 0) > 50, "the reader lags")
    assert cluster.plane.measure(cluster.two.resource_id).stuck == "it receives no WAL"
    cluster.plane.repoint_reader(cluster.two, cluster.one)
    assert not cluster.plane.measure(cluster.two.resource_id).stuck
    wait_until(lambda: cluster.plane.measure(cluster.two.resource_id).lag_ms == 0, "the reader has caught up")


@on_each_runtime
def test_health_check_of_killed_stopped_or_frozen_instance_fails_quickly(cluster: DataPlaneCluster) -> None:
    cluster.start()
    for fault in ("kill", "stop", "freeze"):
        cluster.plane.measure(cluster.one.resource_id)
        getattr(cluster.plane, fault)(cluster.one.resource_id)
        started_at = monotonic()
        with pytest.raises(NotReachableError):
            cluster.plane.measure(cluster.one.resource_id)
        assert monotonic() - started_at < 6
        if fault == "freeze":
            cluster.plane.thaw(cluster.one.resource_id)
        else:
            cluster.plane.start_writer(cluster.one)
    assert cluster.plane.measure(cluster.one.resource_id).in_recovery is False


def test_idle_health_check_connects_only_after_server_activity(cluster: DataPlaneCluster) -> None:
    cluster.start()
    plane, writer = cluster.plane, cluster.one.resource_id

    def measures_without_session() -> bool:
        plane.close()
        plane.measure_idle(writer)
        return not plane.servers.sessions._connections

    def become_idle() -> None:
        """Wait until the region's last session has ended. An autovacuum worker may still cause activity."""
        plane.close()
        wait_until(lambda: len(admin_backends()) == 0, "the region's sessions have ended")
        plane.measure_idle(writer)
        plane.close()
        wait_until(lambda: len(admin_backends()) == 0, "the region's sessions have ended")

    def admin_backends() -> list[psutil.Process]:
        children = psutil.Process(plane.find_server(writer).pid).children()
        return [each for each in children if "rdsadmin rdsadmin" in " ".join(read_command_line(each))]

    wait_until(
        lambda: become_idle() or measures_without_session(), "the writer is measured without a session"
    )
    before = plane.last_wal_sample()
    wait_until(
        lambda: (
            become_idle()
            or (measures_without_session() and plane.last_wal_sample().measured_at > before.measured_at)
        ),
        "the WAL sample's time advances",
    )
    with cluster.connect(cluster.one):
        assert plane.measure_idle(writer).connections == 1
    wait_until(
        lambda: become_idle() or measures_without_session(), "the writer is measured without a session again"
    )
    lsn = plane.measure_idle(writer).lsn
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1")
    assert plane.measure_idle(writer).lsn > lsn
