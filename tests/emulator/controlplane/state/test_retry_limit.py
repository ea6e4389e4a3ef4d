"""Tests of the retry limit of failing steps.

The controller gives up on a step that keeps failing, and emits an event with the cause. Afterwards the resource can
still be used or deleted.
"""

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane import snapshot_controller
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import steps, volume_steps
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.runtime.base import ToolError
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

pytestmark = pytest.mark.extended

ERROR_MESSAGE = "initdb failed: it may not be run"


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    """A fake region with short retry limits."""
    monkeypatch.setattr(volume_steps, "VOLUME_RETRY_LIMIT_SECONDS", 0.5)
    monkeypatch.setattr(steps, "INSTANCE_RETRY_LIMIT_SECONDS", 0.5)
    monkeypatch.setattr(steps, "PASSWORD_RETRY_LIMIT_SECONDS", 5.0)
    monkeypatch.setattr(snapshot_controller, "RETRY_LIMIT_SECONDS", 0.5)
    with start_fake_region(tmp_path) as fake:
        yield fake


def break_plane_methods(monkeypatch: pytest.MonkeyPatch, *names: str) -> None:
    def raise_error(*_args: Any, **_kwargs: Any) -> None:
        raise ToolError(ERROR_MESSAGE)

    for name in names:
        monkeypatch.setattr(FakePlane, name, raise_error)


def event_text(region: FakeRegion, name: str, kind: str = "db-cluster") -> str:
    events = region.rds("DescribeEvents", SourceType=kind, SourceIdentifier=name)["Events"]
    return " ".join(event["Message"] for event in events)


def cluster_status(region: FakeRegion, name: str) -> str:
    try:
        return str(region.describe_cluster(name)["Status"])
    except AwsError:
        return ""


def delete_cluster(region: FakeRegion, name: str) -> None:
    """Delete a cluster and its instances, whatever their status, and wait until it is gone."""
    for member in region.describe_cluster(name)["DBClusterMembers"]:
        region.rds("DeleteDBInstance", DBInstanceIdentifier=member["DBInstanceIdentifier"])
    region.rds("DeleteDBCluster", DBClusterIdentifier=name, SkipFinalSnapshot=True)
    eventually(lambda: not cluster_status(region, name), f"{name} is gone")


def test_volume_creation_past_retry_limit_marks_cluster_failed(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    break_plane_methods(monkeypatch, "create_volume")
    region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="shop",
        Engine="aurora-postgresql",
        MasterUsername="teacher",
        MasterUserPassword="correct-horse-9",
    )
    region.add_instance("shop", "shop-1")
    eventually(lambda: region.statuses("shop") == {"failed"}, "the retry limit is reached")
    assert ERROR_MESSAGE in event_text(region, "shop")
    delete_cluster(region, "shop")


def test_restore_past_retry_limit_marks_cluster_incompatible_restore(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    break_plane_methods(monkeypatch, "restore_volume")
    region.rds(
        "RestoreDBClusterToPointInTime",
        DBClusterIdentifier="again",
        SourceDBClusterIdentifier="shop",
        UseLatestRestorableTime=True,
    )
    eventually(
        lambda: cluster_status(region, "again") == "incompatible-restore", "the retry limit is reached"
    )
    assert ERROR_MESSAGE in event_text(region, "again")
    delete_cluster(region, "again")
    delete_cluster(region, "shop")


@pytest.mark.parametrize("number", [1, 2], ids=["writer", "reader"])
def test_instance_start_past_retry_limit_marks_instance_failed(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    region.create_cluster("shop", instances=number - 1)
    break_plane_methods(monkeypatch, "start_writer" if number == 1 else "start_reader")
    name = f"shop-{number}"
    region.add_instance("shop", name)
    eventually(lambda: "failed" in region.statuses("shop"), "the retry limit is reached")
    assert ERROR_MESSAGE in event_text(region, name, "db-instance")
    assert cluster_status(region, "shop") == "available"
    region.rds("DeleteDBInstance", DBInstanceIdentifier=name)
    eventually(
        lambda: len(region.describe_cluster("shop")["DBClusterMembers"]) == number - 1,
        "the instance is deleted",
    )


def test_final_snapshot_past_retry_limit_cancels_cluster_deletion(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop", instances=0)
    monkeypatch.setattr(region.component(ClusterSnapshotController), "_retry_limit", RetryLimit(0.5))
    break_plane_methods(monkeypatch, "export_image")
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", FinalDBSnapshotIdentifier="last")
    eventually(lambda: cluster_status(region, "shop") == "available", "the cluster is available again")
    assert "was not deleted, because its final snapshot last" in event_text(region, "shop")
    assert ERROR_MESSAGE in event_text(region, "last", "db-cluster-snapshot")
    region.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="last")
    delete_cluster(region, "shop")


@pytest.mark.parametrize("operation", ["set_password", "start_writer"])
def test_cluster_can_be_deleted_while_step_is_being_retried(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch, operation: str
) -> None:
    region.create_cluster("shop", instances=2)
    break_plane_methods(monkeypatch, operation)
    if operation == "set_password":
        region.rds(
            "ModifyDBCluster",
            DBClusterIdentifier="shop",
            MasterUserPassword="battery-staple-9",
            ApplyImmediately=True,
        )
    else:
        region.rds("StopDBCluster", DBClusterIdentifier="shop")
        region.wait_for_status("shop", "stopped")
        region.rds("StartDBCluster", DBClusterIdentifier="shop")
    eventually(lambda: ERROR_MESSAGE in event_text(region, "shop"), "an event reports the step's error")
    delete_cluster(region, "shop")


def test_password_change_past_retry_limit_keeps_old_password(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "PASSWORD_RETRY_LIMIT_SECONDS", 0.5)
    region.create_cluster("shop")
    break_plane_methods(monkeypatch, "set_password")
    params = {"DBClusterIdentifier": "shop", "ApplyImmediately": True}
    region.rds("ModifyDBCluster", MasterUserPassword="battery-staple-9", **params)
    region.wait_for_status("shop")
    assert "The master password was not changed" in event_text(region, "shop")
    assert not region.describe_cluster("shop").get("PendingModifiedValues")


def test_password_change_is_applied_after_writer_recovers(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    plane = region.cluster_plane("shop")
    start = FakePlane.start_writer
    break_plane_methods(monkeypatch, "start_writer")
    plane.started_servers[str(plane.writer)].kill()
    params = {"DBClusterIdentifier": "shop", "ApplyImmediately": True}
    region.rds("ModifyDBCluster", MasterUserPassword="battery-staple-9", **params)
    eventually(lambda: ERROR_MESSAGE in event_text(region, "shop"), "the writer does not start")
    monkeypatch.setattr(FakePlane, "start_writer", start)
    eventually(lambda: plane.passwords["teacher"] == "battery-staple-9", "the new password is set")
    eventually(lambda: not region.describe_cluster("shop").get("PendingModifiedValues"), "nothing is pending")


def test_full_disk_is_retried_without_marking_instance_failed(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    start = FakePlane.start_reader

    def raise_disk_full(*_args: Any, **_kwargs: Any) -> None:
        raise ToolError("pg_basebackup failed: No space left on device")

    monkeypatch.setattr(FakePlane, "start_reader", raise_disk_full)
    region.add_instance("shop", "shop-2")
    eventually(lambda: "The disk is full" in event_text(region, "shop"), "an event reports the full disk")
    assert "failed" not in region.statuses("shop")
    monkeypatch.setattr(FakePlane, "start_reader", start)
    region.wait_for_status("shop")


class EndlessRestore:
    """Patches `FakePlane`, so that a restore blocks until it is aborted."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.started, aborted = threading.Event(), threading.Event()

        def restore(*_args: Any) -> None:
            self.started.set()
            aborted.wait()
            raise ToolError("cp was killed")

        monkeypatch.setattr(FakePlane, "restore_volume", restore)
        monkeypatch.setattr(FakePlane, "abort_operation", lambda *_: aborted.set())


def test_deleting_cluster_aborts_its_running_restore(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    restore = EndlessRestore(monkeypatch)
    source = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True}
    region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="again", **source)
    eventually(restore.started.is_set, "the restore has started")
    delete_cluster(region, "again")
    assert "could not" not in event_text(region, "again")


def test_deleting_rds_instance_aborts_its_running_restore(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance("pg")
        region.rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="kept")
        region.wait_for_snapshot("kept")
        restore = EndlessRestore(monkeypatch)
        region.rds(
            "RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="again", DBSnapshotIdentifier="kept"
        )
        eventually(restore.started.is_set, "the restore has started")
        region.rds("DeleteDBInstance", DBInstanceIdentifier="again", SkipFinalSnapshot=True)
        region.wait_until_deleted("again")
        assert not [message for message in region.event_messages("again") if "could not" in message]


def test_read_replica_that_never_starts_fails_and_can_be_deleted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "aurora_lab.emulator.controlplane.rds_instances.steps.VOLUME_RETRY_LIMIT_SECONDS", 0.5
    )
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance()
        break_plane_methods(monkeypatch, "start_reader")
        region.rds(
            "CreateDBInstanceReadReplica", DBInstanceIdentifier="copy", SourceDBInstanceIdentifier="pg"
        )
        region.wait_for_instance("copy", "failed")
        assert ERROR_MESSAGE in event_text(region, "copy", "db-instance")
        region.rds("DeleteDBInstance", DBInstanceIdentifier="copy", SkipFinalSnapshot=True)
        region.wait_until_deleted("copy")
