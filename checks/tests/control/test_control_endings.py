"""What cannot be done ends, says why, and leaves something that can be used or deleted."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane import snapshot_controller
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import steps, upgrade_steps, volume_steps
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.runtime.base import ToolError
from support.fakes.rds_instances import start_fake_rds_region
from support.fakes.region import FakePlane, FakeRegion, start_fake_region
from support.waiting import eventually

REFUSED = "initdb failed: it may not be run"


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    """One that is soon out of patience."""
    monkeypatch.setattr(volume_steps, "VOLUME_RETRY_LIMIT_SECONDS", 0.5)
    monkeypatch.setattr(steps, "INSTANCE_RETRY_LIMIT_SECONDS", 0.5)
    monkeypatch.setattr(steps, "PASSWORD_RETRY_LIMIT_SECONDS", 5.0)
    monkeypatch.setattr(snapshot_controller, "RETRY_LIMIT_SECONDS", 0.5)
    with start_fake_region(tmp_path) as found:
        yield found


def fail(monkeypatch: pytest.MonkeyPatch, *names: str) -> None:
    def refuse(*_asked: Any, **_more: Any) -> None:
        raise ToolError(REFUSED)

    for name in names:
        monkeypatch.setattr(FakePlane, name, refuse)


def told(region: FakeRegion, name: str, kind: str = "db-cluster") -> str:
    events = region.rds("DescribeEvents", SourceType=kind, SourceIdentifier=name)["Events"]
    return " ".join(event["Message"] for event in events)


def status(region: FakeRegion, name: str) -> str:
    try:
        return str(region.describe_cluster(name)["Status"])
    except AwsError:
        return ""


def delete(region: FakeRegion, name: str) -> None:
    """Delete a cluster with its instances, as it is, and see that it goes."""
    for member in region.describe_cluster(name)["DBClusterMembers"]:
        region.rds("DeleteDBInstance", DBInstanceIdentifier=member["DBInstanceIdentifier"])
    region.rds("DeleteDBCluster", DBClusterIdentifier=name, SkipFinalSnapshot=True)
    eventually(lambda: not status(region, name), f"{name} is gone")


def test_a_cluster_that_cannot_be_made_has_failed(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail(monkeypatch, "create_volume")
    region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="shop",
        Engine="aurora-postgresql",
        MasterUsername="teacher",
        MasterUserPassword="correct-horse-9",
    )
    region.add_instance("shop", "shop-1")
    eventually(lambda: region.statuses("shop") == {"failed"}, "it is given up")
    assert REFUSED in told(region, "shop")
    delete(region, "shop")


def test_a_restore_that_cannot_be_made_is_incompatible(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    fail(monkeypatch, "restore_volume")
    region.rds(
        "RestoreDBClusterToPointInTime",
        DBClusterIdentifier="again",
        SourceDBClusterIdentifier="shop",
        UseLatestRestorableTime=True,
    )
    eventually(lambda: status(region, "again") == "incompatible-restore", "it is given up")
    assert REFUSED in told(region, "again")
    delete(region, "again")
    delete(region, "shop")


@pytest.mark.parametrize("number", [1, 2], ids=["writer", "reader"])
def test_an_instance_that_cannot_be_made_has_failed(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    region.create_cluster("shop", instances=number - 1)
    fail(monkeypatch, "start_writer" if number == 1 else "start_reader")
    name = f"shop-{number}"
    region.add_instance("shop", name)
    eventually(lambda: "failed" in region.statuses("shop"), "it is given up")
    assert REFUSED in told(region, name, "db-instance")
    assert status(region, "shop") == "available"
    region.rds("DeleteDBInstance", DBInstanceIdentifier=name)
    eventually(lambda: len(region.describe_cluster("shop")["DBClusterMembers"]) == number - 1, "it goes")


def test_a_cluster_whose_final_snapshot_fails_is_kept(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop", instances=0)
    monkeypatch.setattr(region.component(ClusterSnapshotController), "_retry_limit", RetryLimit(0.5))
    fail(monkeypatch, "export_image")
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", FinalDBSnapshotIdentifier="last")
    eventually(lambda: status(region, "shop") == "available", "it stays")
    assert "was not deleted, because its final snapshot last" in told(region, "shop")
    assert REFUSED in told(region, "last", "db-cluster-snapshot")
    region.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="last")
    delete(region, "shop")


@pytest.mark.parametrize("operation", ["set_password", "start_writer"])
def test_what_fails_again_and_again_can_be_deleted(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch, operation: str
) -> None:
    region.create_cluster("shop", instances=2)
    fail(monkeypatch, operation)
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
    eventually(lambda: REFUSED in told(region, "shop"), "the cause is named")
    delete(region, "shop")


def test_a_password_that_cannot_be_changed_stays(region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(steps, "PASSWORD_RETRY_LIMIT_SECONDS", 0.5)
    region.create_cluster("shop")
    fail(monkeypatch, "set_password")
    asked = {"DBClusterIdentifier": "shop", "ApplyImmediately": True}
    region.rds("ModifyDBCluster", MasterUserPassword="battery-staple-9", **asked)
    region.wait_for_status("shop")
    assert "The master password stays as it was" in told(region, "shop")
    assert not region.describe_cluster("shop").get("PendingModifiedValues")


def test_a_password_waits_for_a_writer_that_is_down(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    plane = region.cluster_plane("shop")
    start = FakePlane.start_writer
    fail(monkeypatch, "start_writer")
    plane.started_servers[str(plane.writer)].kill()
    asked = {"DBClusterIdentifier": "shop", "ApplyImmediately": True}
    region.rds("ModifyDBCluster", MasterUserPassword="battery-staple-9", **asked)
    eventually(lambda: REFUSED in told(region, "shop"), "the writer does not start")
    monkeypatch.setattr(FakePlane, "start_writer", start)
    eventually(lambda: plane.passwords["teacher"] == "battery-staple-9", "it is set")
    eventually(lambda: not region.describe_cluster("shop").get("PendingModifiedValues"), "nothing is pending")


def test_a_full_disk_is_waited_for(region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> None:
    region.create_cluster("shop")
    start = FakePlane.start_reader

    def full(*_asked: Any, **_more: Any) -> None:
        raise ToolError("pg_basebackup failed: No space left on device")

    monkeypatch.setattr(FakePlane, "start_reader", full)
    region.add_instance("shop", "shop-2")
    eventually(lambda: "The disk is full" in told(region, "shop"), "the cause is named")
    assert "failed" not in region.statuses("shop")
    monkeypatch.setattr(FakePlane, "start_reader", start)
    region.wait_for_status("shop")


def test_what_an_upgrade_has_prepared_is_not_made_again(tmp_path: Path) -> None:
    """The worker may have read its cluster before that was noted, and a second one would sweep the first away."""
    worker: Any = SimpleNamespace(current_target=lambda: {"_lab": {"upgrade": {"prepared": str(tmp_path)}}})
    upgrade_steps._prepare_directory(worker, "18.6")  # anything but a look at its cluster would fail


class EndlessRestore:
    """A restore that goes on until it is abandoned."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.begun, abandoned = threading.Event(), threading.Event()

        def restore(*_asked: Any) -> None:
            self.begun.set()
            abandoned.wait()
            raise ToolError("cp was killed")

        monkeypatch.setattr(FakePlane, "restore_volume", restore)
        monkeypatch.setattr(FakePlane, "abort_operation", lambda *_: abandoned.set())


def test_a_cluster_is_deleted_without_waiting_for_its_restore(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.create_cluster("shop")
    restore = EndlessRestore(monkeypatch)
    source = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True}
    region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="again", **source)
    eventually(restore.begun.is_set, "it is being restored")
    delete(region, "again")
    assert "could not" not in told(region, "again")


def test_so_is_an_rds_instance(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with start_fake_rds_region(tmp_path) as region:
        region.create_rds_instance("pg")
        region.rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="kept")
        region.wait_for_snapshot("kept")
        restore = EndlessRestore(monkeypatch)
        region.rds(
            "RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="again", DBSnapshotIdentifier="kept"
        )
        eventually(restore.begun.is_set, "it is being restored")
        region.rds("DeleteDBInstance", DBInstanceIdentifier="again", SkipFinalSnapshot=True)
        region.wait_until_deleted("again")
        assert not [message for message in region.event_messages("again") if "could not" in message]
