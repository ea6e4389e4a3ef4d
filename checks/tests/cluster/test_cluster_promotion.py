"""Promotion: no acknowledged commit is lost, nobody writes beside the writer, readers stay open."""

from __future__ import annotations

import os
import signal
from time import monotonic
from typing import Any

import psutil
import psycopg
import pytest

from aurora_lab.emulator.dataplane import replica_promotion
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotTheWriterError
from support import marks
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import commit_rows, cut_off_reader, discard_old_wal, interrupt_promotion


def freeze_receiver(cluster: DataPlaneCluster, reader: InstanceSpec) -> None:
    """Stop the process with which a reader receives the log; where we cannot reach it, cut it off."""
    if cluster.runtime.name != "embedded":
        cut_off_reader(cluster, reader)
        return
    with cluster.plane.connect(reader.resource_id) as administrator:
        ((process,),) = administrator.execute("SELECT pid FROM pg_stat_wal_receiver").fetchall()
    os.kill(process, signal.SIGSTOP)


def waits_for_quorum(cluster: DataPlaneCluster, writer: InstanceSpec) -> bool:
    with cluster.plane.connect(writer.resource_id) as administrator:
        waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        return bool(administrator.execute(waiting).fetchall())


@on_each_runtime
def test_a_reader_that_lags_is_promoted_without_losing_a_commit(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 1)
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regclass('acknowledged') IS NOT NULL"),
        "has the table",
    )
    for reader in (cluster.two, cluster.three):
        freeze_receiver(cluster, reader)
    commit_rows(cluster, cluster.one, 50)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") < 51
    with cluster.connect(cluster.two) as reading:
        cluster.plane.kill(cluster.one.resource_id)
        cluster.plane.promote(cluster.two, cluster.one)
        assert reading.execute("SELECT count(*) FROM acknowledged").fetchone() == (51,)
        reading.execute("INSERT INTO acknowledged VALUES (-1)")
    cluster.plane.repoint_reader(cluster.three, cluster.two)
    count = "SELECT count(*) FROM acknowledged"
    wait_until(lambda: cluster.query_value(cluster.three, count) == 52, "the other reader has all rows")


@on_each_runtime
def test_a_planned_failover_and_back(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 5)
    with cluster.connect(cluster.three) as reading, cluster.connect(cluster.one) as writing:
        cluster.plane.promote(cluster.two, cluster.one, planned=True)
        with pytest.raises(psycopg.OperationalError):
            writing.execute("SELECT 1")
        cluster.plane.repoint_reader(cluster.three, cluster.two)
        assert reading.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)
        made = cluster.plane.layout.data_dir(cluster.one.name)
        before = (made / "PG_VERSION").stat().st_ino
        cluster.plane.start_reader(cluster.one, cluster.two)
        assert (made / "PG_VERSION").stat().st_ino == before, "the old writer was copied, not rewound"
        cluster.plane.promote(cluster.one, cluster.two, planned=True)
        cluster.plane.repoint_reader(cluster.three, cluster.one)
        cluster.plane.start_reader(cluster.two, cluster.one)
        commit_rows(cluster, cluster.one, 5)
        count = "SELECT count(*) FROM acknowledged"
        wait_until(
            lambda: reading.execute(count).fetchone() == (10,),
            "the reader that was open all the time has all",
        )
    wait_until(lambda: cluster.query_value(cluster.two, count) == 10, "the first target reads")


def test_readers_ask_for_no_writer_until_they_are_told_of_the_next(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    with cluster.plane.connect(cluster.three.resource_id) as reader:
        interrupt_promotion(cluster, monkeypatch, "_fence")
        wait_until(lambda: reader.execute("SHOW primary_conninfo").fetchone() == ("",), "it has let go")
        cluster.plane.promote(cluster.two, cluster.one)
        following = cluster.plane.repoint_readers(cluster.two, [cluster.one, cluster.three])
        assert cluster.one.name not in following, "it is dead"
        sender, port = (
            "SELECT sender_port FROM pg_stat_wal_receiver",
            cluster.plane.servers.require_running(cluster.two.name).peer_address[1],
        )
        wait_until(lambda: reader.execute(sender).fetchone() == (port,), "it streams")
        wait_until(
            lambda: cluster.plane.repoint_readers(cluster.two, [cluster.three]) == {cluster.three.name},
            "it follows",
        )


def test_readers_return_to_their_writer_if_nobody_could_be_promoted(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    interrupt_promotion(cluster, monkeypatch, "_fence")
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, "CREATE TABLE later ()")
    wait_until(
        lambda: cluster.query_value(cluster.three, "SELECT to_regclass('later') IS NOT NULL"),
        "it has the table",
    )


@on_each_runtime
def test_a_frozen_writer_is_fenced_first(cluster: DataPlaneCluster) -> None:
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


@marks.servers
def test_a_target_that_hangs_as_it_takes_over_the_log_goes_on(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 3)
    cluster.plane.kill(cluster.one.resource_id)
    command = replica_promotion.build_restore_command

    def hangs(*given: Any) -> str:
        cluster.plane.freeze(cluster.two.resource_id)
        return command(*given)

    monkeypatch.setattr(replica_promotion, "build_restore_command", hangs)
    began = monotonic()
    cluster.plane.promote(cluster.two, cluster.one)
    assert monotonic() - began < 20
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 3


def test_a_backend_that_outlives_its_server_is_fenced_too(cluster: DataPlaneCluster) -> None:
    # Only the main process is killed. A busy backend does not notice, and could still acknowledge a commit.
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 1)
    main = int((cluster.plane.layout.data_dir(cluster.one.name) / "postmaster.pid").read_text().split()[0])
    busy = cluster.connect(cluster.one)
    try:
        (backend,) = busy.execute("SELECT pg_backend_pid()").fetchone() or (0,)
        loop = "DO $$ BEGIN LOOP INSERT INTO acknowledged VALUES (1); COMMIT; END LOOP; END $$"
        busy.pgconn.send_query(loop.encode())
        wait_until(
            lambda: cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") > 10, "it is busy"
        )
        os.kill(main, signal.SIGKILL)
        cluster.plane.close()
        cluster.plane = cluster.new_plane()
        wait_until(lambda: not cluster.plane.is_running(cluster.one.resource_id), "the main process has gone")
        assert not ended(backend), "the backend outlives it"
        cluster.plane.promote(cluster.two, cluster.one)
        assert ended(backend)
    finally:
        busy.close()


def ended(process: int) -> bool:
    """Whether a process is gone or only waits to be reaped."""
    try:
        return psutil.Process(process).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


@marks.servers
def test_a_frozen_writer_does_not_hold_up_a_planned_failover(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.freeze(cluster.one.resource_id)
    began = monotonic()
    cluster.plane.promote(cluster.two, cluster.one, planned=True)
    assert monotonic() - began < replica_promotion.PLANNED_STOP_SECONDS
    commit_rows(cluster, cluster.two, 1)


@on_each_runtime
def test_the_old_writer_is_rewound_and_reads(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    commit_rows(cluster, cluster.two, 10)
    # What the old writer had in its log and nobody else ever saw, as after a partition: it must go.
    log = cluster.plane.layout.data_dir(cluster.one.name)
    kept = (log / "PG_VERSION").stat().st_ino
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(
        lambda: cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 20, "has all rows"
    )
    assert (log / "PG_VERSION").stat().st_ino == kept, "it was copied, not rewound"
    assert cluster.expect_error(cluster.one, "INSERT INTO acknowledged VALUES (0)").sqlstate == "25006"


@marks.servers
def test_a_rewind_that_cannot_be_done_becomes_a_copy(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    damaged = cluster.plane.layout.data_dir(cluster.one.name) / "global" / "pg_control"
    damaged.write_bytes(b"\0" * damaged.stat().st_size)
    cluster.plane.start_reader(cluster.one, cluster.two)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 10


def test_a_reader_of_two_writers_ago_takes_over_everything(cluster: DataPlaneCluster) -> None:
    # It never heard of the second writer's timeline, and has to find it in that writer's log.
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


@pytest.mark.ci("long scenes")
def test_a_reader_that_would_lose_commits_is_not_promoted(cluster: DataPlaneCluster) -> None:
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


@marks.servers
def test_promoting_again_changes_nothing(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_reader(cluster.one, cluster.two)
    with cluster.connect(cluster.two) as writing, cluster.connect(cluster.one) as reading:
        cluster.plane.promote(cluster.two, cluster.one)
        assert writing.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)
        assert reading.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)


def test_a_target_that_does_not_run_is_promoted_all_the_same(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.kill(cluster.two.resource_id)
    commit_rows(cluster, cluster.one, 20)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 20


def test_another_target_takes_over_from_one_that_was_not_promoted(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "_catch_up_and_promote")
    cluster.plane.promote(cluster.three, cluster.one)
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM acknowledged") == 10
    for reader in (cluster.one, cluster.two):
        cluster.plane.start_reader(reader, cluster.three)
        assert cluster.query_value(reader, "SELECT count(*) FROM acknowledged") == 10


@marks.servers
def test_another_target_takes_over_from_one_that_was_promoted_and_never_opened(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "_finish_promotion")
    wait_until(lambda: not cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()"), "is promoted")
    writing = cluster.connect(cluster.two)
    try:
        writing.pgconn.send_query(b"INSERT INTO acknowledged VALUES (-1)")
        wait_until(
            lambda: waits_for_quorum(cluster, cluster.two), "no storage node follows it: its commit waits"
        )
        with pytest.raises(NotTheWriterError):
            cluster.plane.start_writer(cluster.one)
        cluster.plane.promote(cluster.three, cluster.one)
        acknowledged = "SELECT count(*) FROM acknowledged WHERE i >= 0"
        assert cluster.query_value(cluster.three, acknowledged) == 10
        cluster.plane.start_reader(cluster.two, cluster.three)
        commit_rows(cluster, cluster.three, 1)
        wait_until(
            lambda: cluster.query_value(cluster.two, acknowledged) == 11, "it follows the one that opened"
        )
    finally:
        writing.close()


@marks.servers
def test_a_promotion_that_never_happened_can_be_given_up(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "_catch_up_and_promote")
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM acknowledged") == 10
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")


def test_the_writer_starts_where_its_promotion_was_cut_short(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 10)
    interrupt_promotion(cluster, monkeypatch, "_catch_up_and_promote")
    cluster.plane.start_writer(cluster.two)
    commit_rows(cluster, cluster.two, 1)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM acknowledged") == 11
