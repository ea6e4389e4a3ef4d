"""Tests which automated snapshots, retained backups and folders expire, on documents without servers."""

from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest
import time_machine

from aurora_lab.emulator.controlplane.clusters import snapshot_controller
from aurora_lab.emulator.controlplane.dsql.documents import DELETED_DSQL_CLUSTER, DSQL_CLUSTER
from aurora_lab.emulator.controlplane.dsql.recovery import DsqlBackups
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, CLUSTER_SNAPSHOT, RETAINED_BACKUP, TAGS
from support.fakes.documents import change_document, store_cluster
from support.fakes.region import MASTER_LOGIN

NOW = datetime(2026, 11, 23, 12, tzinfo=UTC)
DAY = 86_400 // 10
"""A lab day in real seconds."""
SHOP, OTHER, STALE = (f"cluster-{letter * 26}" for letter in "ABC")


def ago(seconds):
    return NOW - timedelta(seconds=seconds)


@pytest.fixture
def region(idle_region):
    idle_region.clock.scale = 10
    with time_machine.travel(NOW, tick=False):
        yield idle_region


@pytest.fixture
def controller(region):
    return snapshot_controller.ClusterSnapshotController(region)


def add_snapshot(region, name, age, owner=SHOP, **fields):
    snapshot = {
        "DBClusterSnapshotIdentifier": name,
        "DBClusterSnapshotArn": f"arn:{name}",
        "DbClusterResourceId": owner,
        "SnapshotType": "automated",
        "Status": "available",
        "_lab": {"at": ago(age).timestamp()},
    }
    region.store.put(CLUSTER_SNAPSHOT, name, {**snapshot, **fields})
    region.store.put(TAGS, f"arn:{name}", {})


def snapshots(region):
    assert set(region.store.view(TAGS)) == {f"arn:{name}" for name in region.store.view(CLUSTER_SNAPSHOT)}
    return set(region.store.view(CLUSTER_SNAPSHOT))


def add_folder(region, *parts):
    (folder := region.home.bucket.joinpath(*parts)).mkdir(parents=True)
    return folder


@pytest.mark.parametrize(
    ("days", "window_age", "kept"),
    [(2, None, {1, 2}), (1, 9, {1}), (7, 9, {1, 2, 3}), (7, 2, {1, 2})],
)
def test_automated_snapshot_expires_with_the_retention_period_or_the_restore_window(
    region, controller, days, window_age, kept
):
    request = {"Engine": "aurora-postgresql", "BackupRetentionPeriod": days, **MASTER_LOGIN}
    with time_machine.travel(ago(9 * DAY)):
        region.rds("CreateDBCluster", DBClusterIdentifier="shop", **request)
    change_document(region, CLUSTER, "shop", Status="available", _lab={"writer": "shop-1"})
    cluster = region.store.get(CLUSTER, "shop")
    shop = cluster["DbClusterResourceId"]
    for age in (1, 2, 3):
        add_snapshot(region, str(age), age * DAY, shop)
    add_snapshot(region, "manual", 9 * DAY, shop, SnapshotType="manual")
    add_snapshot(region, "other", 9 * DAY, OTHER)
    archive = region.cluster_data_plane(cluster).backup.archive
    archive.restore_window = lambda: window_age and (ago(window_age * DAY).timestamp(), 0)
    controller.reconcile()
    names = set(region.store.view(CLUSTER_SNAPSHOT))
    (todays,) = (name for name in names if name.startswith("rds:shop-"))
    assert names == {*map(str, kept), todays, "manual", "other"}


def test_unfinished_automated_snapshot_goes_only_with_its_cluster(region, controller):
    add_snapshot(region, "new", DAY, Status="creating")
    controller.delete_automated(OTHER)
    controller.delete_automated(SHOP, NOW.timestamp())
    assert snapshots(region) == {"new"}
    controller.delete_automated(SHOP)
    assert snapshots(region) == set()


@pytest.mark.parametrize(
    ("age", "restored_from", "is_kept"),
    [(2 * DAY, OTHER, True), (2 * DAY + 1, OTHER, False), (9 * DAY, SHOP, True)],
)
def test_retained_backup_expires_unless_a_restore_needs_it(region, controller, age, restored_from, is_kept):
    retained = {
        "DbClusterResourceId": SHOP,
        "Engine": "aurora-postgresql",
        "BackupRetentionPeriod": 2,
        "RestoreWindow": {"LatestTime": ago(age).isoformat()},
    }
    region.store.put(RETAINED_BACKUP, SHOP, retained)
    store_cluster(region, "copy", Status="creating", _lab={"restore": {"resource": restored_from}})
    store_cluster(region, "new", Status="creating", _lab={})
    add_snapshot(region, "automated", age)
    add_snapshot(region, "manual", age, SnapshotType="manual")
    own, other = (add_folder(region, "backups", name.lower()) for name in (SHOP, OTHER))
    controller.reconcile()
    assert (SHOP in region.store.view(RETAINED_BACKUP), own.exists(), other.exists()) == (
        is_kept,
        is_kept,
        True,
    )
    assert snapshots(region) == ({"manual", "automated"} if is_kept else {"manual"})


def test_start_removes_only_the_labs_folders_that_no_resource_owns(region, controller):
    store_cluster(region, "shop", DbClusterResourceId=SHOP)
    region.store.put(RETAINED_BACKUP, OTHER, {"DbClusterResourceId": OTHER})
    add_snapshot(region, "manual", 0, _lab={"folder": STALE.lower()})
    for kind in ("backups", "restores", "snapshots"):
        for name in (SHOP, OTHER, STALE, "mine"):
            add_folder(region, kind, name.lower())
    controller.shut_down()
    controller.run()
    left = {kind.name: {path.name for path in kind.iterdir()} for kind in region.home.bucket.iterdir()}
    assert left == {
        "backups": {SHOP.lower(), OTHER.lower(), "mine"},
        "restores": {SHOP.lower(), "mine"},
        "snapshots": {STALE.lower(), "mine"},
    }


@pytest.mark.parametrize(
    ("days", "age", "restore", "is_kept"),
    [
        (2, 2 * DAY, ("CREATING", "other"), True),
        (2, 2 * DAY + 1, ("CREATING", "other"), False),
        (0, 0, ("CREATING", "other"), False),
        (2, 9 * DAY, ("CREATING", "gone"), True),
        (2, 9 * DAY, ("ACTIVE", "gone"), False),
    ],
)
def test_backup_of_a_deleted_dsql_cluster_expires_unless_a_restore_needs_it(
    region, days, age, restore, is_kept
):
    status, source = restore
    gone = {
        "identifier": "gone",
        "deletionTime": ago(age).isoformat(),
        "recoveryDetails": {"recoveryPeriodInDays": days},
    }
    region.store.put(DELETED_DSQL_CLUSTER, "gone", gone)
    region.store.put(DSQL_CLUSTER, "copy", {"status": status, "_lab": {"restore": {"source": source}}})
    region.store.put(DSQL_CLUSTER, "new", {"status": "CREATING", "_lab": {}})
    folder = add_folder(region, "dsql-backups", "dsql-gone")
    DsqlBackups(region, Mock()).delete_expired()
    assert ("gone" in region.store.view(DELETED_DSQL_CLUSTER), folder.exists()) == (is_kept, is_kept)
