"""Replica promotion: no acknowledged commit is lost, the old writer is fenced, and readers keep their sessions."""

import os
import signal
from time import monotonic
from typing import Any

import psutil
import psycopg
import pytest

from aurora_lab.emulator.dataplane import replica_promotion
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotTheWriterError
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import commit_rows, cut_off_reader, discard_old_wal, interrupt_promotion

pytestmark = pytest.mark.extended


def freeze_receiver(cluster: DataPlaneCluster, reader: InstanceSpec) -> None:
    """Freeze a reader's WAL receiver. In a container, where it can't be signaled, disconnect the reader instead."""
    if cluster.runtime.name != "embedded":
        cut_off_reader(cluster, reader)
        return
    with cluster.plane.connect(reader.resource_id) as admin:
        ((pid,),) = admin.execute("SELECT pid FROM pg_stat_wal_receiver").fetchall()
    os.kill(pid, signal.SIGSTOP)


def waits_for_quorum(cluster: DataPlaneCluster, writer: InstanceSpec) -> bool:
    with cluster.plane.connect(writer.resource_id) as admin:
        waiting_sql = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        return bool(admin.execute(waiting_sql).fetchall())


@on_each_runtime
def test_replica_promotion_of_lagging_reader_loses_no_commit(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 1)
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regclass('acknowledged') IS NOT NULL"),
        "the reader has the table",
    )
    for reader in (cluster.two, cluster.three):
        freeze_receiver(cluster, reader)
    commit_rows(cluster, cluster.one, 50)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") < 51
    with cluster.connect(cluster.two) as reader_session:
        cluster.plane.kill(cluster.one.resource_id)
        cluster.plane.promote(cluster.two, cluster.one)
        assert reader_session.execute("SELECT count(*) FROM acknowledged").fetchone() == (51,)
        reader_session.execute("INSERT INTO acknowledged VALUES (-1)")
    cluster.plane.repoint_reader(cluster.three, cluster.two)
    count_sql = "SELECT count(*) FROM acknowledged"
    wait_until(lambda: cluster.query_value(cluster.three, count_sql) == 52, "the other reader has all rows")


@on_each_runtime
def test_planned_failover_and_failback_rewind_old_writer_and_keep_reader_session(
    cluster: DataPlaneCluster,
) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 5)
    with cluster.connect(cluster.three) as reader_session, cluster.connect(cluster.one) as writer_session:
        cluster.plane.promote(cluster.two, cluster.one, planned=True)
        with pytest.raises(psycopg.OperationalError):
            writer_session.execute("SELECT 1")
        cluster.plane.repoint_reader(cluster.three, cluster.two)
        assert reader_session.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)
        data_dir = cluster.plane.layout.data_dir(cluster.one.name)
        inode = (data_dir / "PG_VERSION").stat().st_ino
        cluster.plane.start_reader(cluster.one, cluster.two)
        assert (data_dir / "PG_VERSION").stat().st_ino == inode, (
            "the old writer's data directory is rewound, not replaced by a copy"
        )
        cluster.plane.promote(cluster.one, cluster.two, planned=True)
        cluster.plane.repoint_reader(cluster.three, cluster.one)
        cluster.plane.start_reader(cluster.two, cluster.one)
        commit_rows(cluster, cluster.one, 5)
        count_sql = "SELECT count(*) FROM acknowledged"
        wait_until(
            lambda: reader_session.execute(count_sql).fetchone() == (10,),
            "the reader's session sees all rows",
        )
    wait_until(
        lambda: cluster.query_value(cluster.two, count_sql) == 10, "the first promoted instance has all rows"
    )


def test_readers_stop_streaming_during_promotion_until_repointed(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    with cluster.plane.connect(cluster.three.resource_id) as reader:
        interrupt_promotion(cluster, monkeypatch, "_fence")
        wait_until(
            lambda: reader.execute("SHOW primary_conninfo").fetchone() == ("",), "the reader has no primary"
        )
        cluster.plane.promote(cluster.two, cluster.one)
        repointed = cluster.plane.repoint_readers(cluster.two, [cluster.one, cluster.three])
        assert cluster.one.name not in repointed, "the old writer is not repointed, because it isn't running"
        sender_port_sql, port = (
            "SELECT sender_port FROM pg_stat_wal_receiver",
            cluster.plane.servers.require_running(cluster.two.name).peer_address[1],
        )
        wait_until(
            lambda: reader.execute(sender_port_sql).fetchone() == (port,),
            "the reader streams from the new writer",
        )
        wait_until(
            lambda: cluster.plane.repoint_readers(cluster.two, [cluster.three]) == {cluster.three.name},
            "the reader is reported as repointed",
        )


def test_target_stops_streaming_before_its_wal_is_compared(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    interrupt_promotion(cluster, monkeypatch, "_has_diverged")
    with cluster.plane.connect(cluster.two.resource_id) as target:
        assert target.execute("SHOW primary_conninfo").fetchone() == ("",)


def test_readers_stream_from_old_writer_again_after_failed_promotion(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    interrupt_promotion(cluster, monkeypatch, "_fence")
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, "CREATE TABLE later ()")
    wait_until(
        lambda: cluster.query_value(cluster.three, "SELECT to_regclass('later') IS NOT NULL"),
        "the reader has the table",
    )


@on_each_runtime
def test_replica_promotion_fences_frozen_writer(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 3)
    frozen = cluster.plane.find_server(cluster.one.resource_id)
    assert frozen is not None
    cluster.plane.freeze(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    assert not frozen.is_running()
    assert not cluster.plane.is_running(cluster.one.resource_id)
    commit_rows(cluster, cluster.two, 3)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 6


@pytest.mark.slow
def test_replica_promotion_completes_when_target_freezes_during_catch_up(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 3)
    cluster.plane.kill(cluster.one.resource_id)
    build_command = replica_promotion.build_restore_command

    def freeze_then_build(*arguments: Any) -> str:
        cluster.plane.freeze(cluster.two.resource_id)
        return build_command(*arguments)

    monkeypatch.setattr(replica_promotion, "build_restore_command", freeze_then_build)
    started_at = monotonic()
    cluster.plane.promote(cluster.two, cluster.one)
    assert monotonic() - started_at < 20
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 3


def test_replica_promotion_fences_backend_that_outlives_postmaster(cluster: DataPlaneCluster) -> None:
    # Only the postmaster is killed. A busy backend doesn't notice, and could still acknowledge a commit.
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 1)
    postmaster_pid = int(
        (cluster.plane.layout.data_dir(cluster.one.name) / "postmaster.pid").read_text().split()[0]
    )
    busy = cluster.connect(cluster.one)
    try:
        (backend,) = busy.execute("SELECT pg_backend_pid()").fetchone() or (0,)
        loop = "DO $$ BEGIN LOOP INSERT INTO acknowledged VALUES (1); COMMIT; END LOOP; END $$"
        busy.pgconn.send_query(loop.encode())
        wait_until(
            lambda: cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") > 10,
            "the backend commits",
        )
        os.kill(postmaster_pid, signal.SIGKILL)
        cluster.plane.close()
        cluster.plane = cluster.new_plane()
        wait_until(lambda: not cluster.plane.is_running(cluster.one.resource_id), "the postmaster has exited")
        assert not has_exited(backend), "the backend outlives the postmaster"
        cluster.plane.promote(cluster.two, cluster.one)
        assert has_exited(backend)
    finally:
        busy.close()


def has_exited(pid: int) -> bool:
    """Return whether a process is gone or is a zombie."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


@pytest.mark.slow
def test_planned_failover_does_not_wait_for_frozen_writer(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.freeze(cluster.one.resource_id)
    started_at = monotonic()
    cluster.plane.promote(cluster.two, cluster.one, planned=True)
    assert monotonic() - started_at < replica_promotion.PLANNED_STOP_SECONDS
    commit_rows(cluster, cluster.two, 1)


@on_each_runtime
def test_old_writer_is_rewound_and_rejoins_as_read_only_reader(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    commit_rows(cluster, cluster.two, 10)
    # The rewind discards any WAL that only the old writer had, as after a network partition.
    data_dir = cluster.plane.layout.data_dir(cluster.one.name)
    inode = (data_dir / "PG_VERSION").stat().st_ino
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(
        lambda: cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 20,
        "the old writer has all rows",
    )
    assert (data_dir / "PG_VERSION").stat().st_ino == inode, (
        "the old writer's data directory is rewound, not replaced by a copy"
    )
    assert cluster.expect_error(cluster.one, "INSERT INTO acknowledged VALUES (0)").sqlstate == "25006"


@pytest.mark.slow
def test_old_writer_is_copied_from_new_writer_when_rewind_fails(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    damaged = cluster.plane.layout.data_dir(cluster.one.name) / "global" / "pg_control"
    damaged.write_bytes(b"\0" * damaged.stat().st_size)
    cluster.plane.start_reader(cluster.one, cluster.two)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 10


def test_replica_promotion_of_reader_that_missed_a_timeline_loses_no_commit(
    cluster: DataPlaneCluster,
) -> None:
    # The reader has never seen the second writer's timeline, and has to find it in that writer's WAL.
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 5)
    cut_off_reader(cluster, cluster.three)
    commit_rows(cluster, cluster.one, 5)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    commit_rows(cluster, cluster.two, 5)
    cluster.plane.kill(cluster.two.resource_id)
    cluster.plane.promote(cluster.three, cluster.two)
    commit_rows(cluster, cluster.three, 5)
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM acknowledged") == 20


@pytest.mark.slow
def test_replica_promotion_is_rejected_when_reader_is_too_far_behind(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cut_off_reader(cluster, cluster.two)
    commit_rows(cluster, cluster.one, 5)
    discard_old_wal(cluster, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    with pytest.raises(ClusterError, match="too far behind"):
        cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    for instance in (cluster.one, cluster.two):
        assert cluster.query_value(instance, "SELECT count(*) FROM acknowledged") == 5


@pytest.mark.slow
def test_replica_promotion_is_idempotent(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_reader(cluster.one, cluster.two)
    with cluster.connect(cluster.two) as writer_session, cluster.connect(cluster.one) as reader_session:
        cluster.plane.promote(cluster.two, cluster.one)
        assert writer_session.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)
        assert reader_session.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)


def test_replica_promotion_of_killed_reader_loses_no_commit(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.kill(cluster.two.resource_id)
    commit_rows(cluster, cluster.one, 20)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 20


def test_second_target_is_promoted_after_first_was_interrupted_before_catch_up(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "catch_up_from_folders")
    cluster.plane.promote(cluster.three, cluster.one)
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM acknowledged") == 10
    for reader in (cluster.one, cluster.two):
        cluster.plane.start_reader(reader, cluster.three)
        assert cluster.query_value(reader, "SELECT count(*) FROM acknowledged") == 10


@pytest.mark.slow
def test_second_target_is_promoted_after_first_left_recovery_without_quorum(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "_finish_promotion")
    wait_until(
        lambda: not cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()"),
        "the first target has left recovery",
    )
    writer_session = cluster.connect(cluster.two)
    try:
        writer_session.pgconn.send_query(b"INSERT INTO acknowledged VALUES (-1)")
        wait_until(
            lambda: waits_for_quorum(cluster, cluster.two),
            "the commit on the first target waits, because no storage node streams from it",
        )
        with pytest.raises(NotTheWriterError):
            cluster.plane.start_writer(cluster.one)
        cluster.plane.promote(cluster.three, cluster.one)
        count_sql = "SELECT count(*) FROM acknowledged WHERE i >= 0"
        assert cluster.query_value(cluster.three, count_sql) == 10
        cluster.plane.start_reader(cluster.two, cluster.three)
        commit_rows(cluster, cluster.three, 1)
        wait_until(
            lambda: cluster.query_value(cluster.two, count_sql) == 11,
            "the first target replicates from the new writer",
        )
    finally:
        writer_session.close()


@pytest.mark.slow
def test_old_writer_can_restart_after_interrupted_promotion(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "catch_up_from_folders")
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 10
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")


def test_start_writer_on_target_completes_interrupted_promotion(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "catch_up_from_folders")
    cluster.plane.start_writer(cluster.two)
    commit_rows(cluster, cluster.two, 1)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 11
