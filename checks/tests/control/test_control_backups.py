"""Snapshots, restores and automated backups as the API has them, with servers on paper."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.clusters.backups import build_retained_backup
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.runtime.ports import find_free_port
from support.fakes.multi_region import OTHER_REGION, open_other_region, start_two_fake_regions
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


def snapshots(region: FakeRegion, **asked: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = region.rds("DescribeDBClusterSnapshots", **asked)["DBClusterSnapshots"]
    return found


def snapshot(region: FakeRegion, cluster: str = "shop", name: str = "monday") -> dict[str, Any]:
    """A manual snapshot that is available, and whose image has a file."""
    region.rds("CreateDBClusterSnapshot", DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=name)
    eventually(lambda: snapshots(region, DBClusterSnapshotIdentifier=name)[0]["Status"] == "available", name)
    image(region, name).mkdir(parents=True)
    (image(region, name) / "image.json").write_text("{}")
    return snapshots(region, DBClusterSnapshotIdentifier=name)[0]


def image(region: FakeRegion, name: str) -> Path:
    document = region.store.get("DBClusterSnapshot", name)
    assert document is not None
    return region.component(ClusterSnapshotController).image_folder(document)


def test_an_automated_snapshot_is_found_by_its_name_and_type(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    (found,) = eventually(lambda: snapshots(fake_region, SnapshotType="automated"), "the first is begun")
    name = {"DBClusterSnapshotIdentifier": found["DBClusterSnapshotIdentifier"]}
    assert (
        fake_region.rds.expect_error("DescribeDBClusterSnapshots", **name)[0]
        == "DBClusterSnapshotNotFoundFault"
    )
    (same,) = snapshots(fake_region, **name, SnapshotType="automated")
    assert same["DBClusterSnapshotArn"] == found["DBClusterSnapshotArn"]


def test_a_public_snapshot_is_listed_as_one(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    snapshot(fake_region)
    assert snapshots(fake_region, SnapshotType="public") == []
    fake_region.rds(
        "ModifyDBClusterSnapshotAttribute",
        DBClusterSnapshotIdentifier="monday",
        AttributeName="restore",
        ValuesToAdd=["all"],
    )
    (found,) = snapshots(fake_region, SnapshotType="public")
    assert (found["DBClusterSnapshotIdentifier"], found["SnapshotType"]) == ("monday", "manual")
    shared = {"DBClusterSnapshotIdentifier": "monday", "AttributeName": "restore"}
    fake_region.rds(
        "ModifyDBClusterSnapshotAttribute", **shared, ValuesToAdd=["111122223333"], ValuesToRemove=["all"]
    )
    found = fake_region.rds("DescribeDBClusterSnapshotAttributes", DBClusterSnapshotIdentifier="monday")
    (attribute,) = found["DBClusterSnapshotAttributesResult"]["DBClusterSnapshotAttributes"]
    assert attribute == {"AttributeName": "restore", "AttributeValues": ["111122223333"]}


def test_a_copy_that_is_deleted_is_given_up(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_region.create_cluster("shop")
    snapshot(fake_region)
    begun, go_on = threading.Event(), threading.Event()

    def slowly(_runtime: object, _source: Path, target: Path) -> None:
        begun.set()
        assert go_on.wait(10)
        target.mkdir(parents=True)

    monkeypatch.setattr("aurora_lab.emulator.controlplane.clusters.snapshots.copy_image", slowly)
    asked = {"SourceDBClusterSnapshotIdentifier": "monday", "TargetDBClusterSnapshotIdentifier": "copy"}
    fake_region.rds("CopyDBClusterSnapshot", **asked)
    assert begun.wait(10)
    first = image(fake_region, "copy")
    source = fake_region.rds.expect_error("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="monday")
    assert source[0] == "InvalidDBClusterSnapshotStateFault"
    fake_region.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="copy")
    assert [
        item["DBClusterSnapshotIdentifier"] for item in snapshots(fake_region, SnapshotType="manual")
    ] == ["monday"]
    # The next one has its name, and not its image.
    fake_region.rds("CopyDBClusterSnapshot", **asked)
    go_on.set()
    eventually(
        lambda: snapshots(fake_region, DBClusterSnapshotIdentifier="copy")[0]["Status"] == "available",
        "it is made",
    )
    assert image(fake_region, "copy").exists()
    assert not first.exists()


def test_a_snapshot_is_copied_from_another_region(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop")
        source = snapshot(home)["DBClusterSnapshotArn"]
        home.rds("AddTagsToResource", ResourceName=source, Tags=[{"Key": "for", "Value": "Ireland"}])
        asked = {"SourceDBClusterSnapshotIdentifier": source, "TargetDBClusterSnapshotIdentifier": "moved"}
        made = away.rds("CopyDBClusterSnapshot", **asked, CopyTags=True, SourceRegion=home.name)
        assert made["DBClusterSnapshot"]["Status"] == "copying"
        eventually(lambda: snapshots(away)[0]["Status"] == "available", "it is copied")
        (found,) = snapshots(away, DBClusterSnapshotIdentifier="moved")
        assert found["SourceDBClusterSnapshotArn"] == source
        assert found["DBClusterSnapshotArn"] == away.arn("cluster-snapshot", "moved")
        assert found["AvailabilityZones"] == [f"{OTHER_REGION}{letter}" for letter in "abc"]
        assert found["TagList"] == [{"Key": "for", "Value": "Ireland"}]
        assert (image(away, "moved") / "image.json").exists()
        home.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="monday")
        away.rds(
            "RestoreDBClusterFromSnapshot",
            DBClusterIdentifier="shop",
            SnapshotIdentifier="moved",
            Engine="aurora-postgresql",
        )
        away.wait_for_status("shop")


def test_a_copy_waits_for_the_region_that_it_comes_from(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(*_: object) -> None:
        raise OSError("the region is killed")

    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop")
        snapshot(home)
        arn = away.arn("cluster-snapshot", "monday")
        away.store.put(
            "DBClusterSnapshot",
            "monday",
            {**(home.store.get("DBClusterSnapshot", "monday") or {}), "DBClusterSnapshotArn": arn},
        )
        image(away, "monday").mkdir(parents=True)
        asked = {"SourceDBClusterSnapshotIdentifier": arn, "TargetDBClusterSnapshotIdentifier": "back"}
        home.store.put("Region", "down", {"regions": [OTHER_REGION]})
        assert home.rds.expect_error("CopyDBClusterSnapshot", **asked)[0] == "ServiceUnavailable"
        home.store.delete("Region", "down")
        with monkeypatch.context() as patch:
            patch.setattr("aurora_lab.emulator.controlplane.clusters.snapshots.copy_image", interrupted)
            home.rds("CopyDBClusterSnapshot", **asked)
            home.component(ClusterSnapshotController).shut_down()
    with start_fake_region(tmp_path, home.planes) as again:

        def status() -> str:
            return str(snapshots(again, DBClusterSnapshotIdentifier="back")[0]["Status"])

        again.component(ClusterSnapshotController).reconcile()
        assert status() == "copying"
        open_other_region(again)
        eventually(lambda: status() == "available", "it goes on")
        again.regions.close()


def test_an_encrypted_snapshot_needs_a_key_of_the_region_that_it_is_copied_to(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop", StorageEncrypted=True)
        source = snapshot(home)["DBClusterSnapshotArn"]
        asked = {"SourceDBClusterSnapshotIdentifier": source, "TargetDBClusterSnapshotIdentifier": "moved"}
        assert away.rds.expect_error("CopyDBClusterSnapshot", **asked) == (
            "InvalidParameterValue",
            "Must specify new KMS key for cross region encrypted snapshot copy.",
        )
        made = away.rds("CopyDBClusterSnapshot", **asked, KmsKeyId="alias/aws/rds")["DBClusterSnapshot"]
        assert made["KmsKeyId"] == f"arn:aws:kms:{OTHER_REGION}:{away.account}:alias/aws/rds"


def test_a_restored_cluster_has_the_port_that_aws_gives_it(fake_region: FakeRegion) -> None:
    port = find_free_port()
    fake_region.create_cluster("shop", Port=port)
    snapshot(fake_region)
    asked = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True}
    made = fake_region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="then", **asked)["DBCluster"]
    assert made["Port"] == fake_region.default_port != port
    made = fake_region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="same", **asked, Port=port)[
        "DBCluster"
    ]
    assert made["Port"] == port
    of_snapshot = {"SnapshotIdentifier": "monday", "Engine": "aurora-postgresql"}
    made = fake_region.rds("RestoreDBClusterFromSnapshot", DBClusterIdentifier="monday", **of_snapshot)[
        "DBCluster"
    ]
    assert made["Port"] == port


def test_a_key_needs_an_encrypted_source_where_a_moment_is_restored(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    fake_region.create_cluster("safe", StorageEncrypted=True)
    asked = {"UseLatestRestorableTime": True, "KmsKeyId": "alias/aws/rds"}
    plain = {**asked, "DBClusterIdentifier": "a", "SourceDBClusterIdentifier": "shop"}
    assert (
        fake_region.rds.expect_error("RestoreDBClusterToPointInTime", **plain)[0]
        == "InvalidParameterCombination"
    )
    safe = {**asked, "DBClusterIdentifier": "b", "SourceDBClusterIdentifier": "safe"}
    assert fake_region.rds("RestoreDBClusterToPointInTime", **safe)["DBCluster"]["StorageEncrypted"]
    # A snapshot of the same cluster may get one (FACTS 11.13).
    snapshot(fake_region)
    restore = {"SnapshotIdentifier": "monday", "Engine": "aurora-postgresql", "KmsKeyId": "alias/aws/rds"}
    made = fake_region.rds("RestoreDBClusterFromSnapshot", DBClusterIdentifier="c", **restore)["DBCluster"]
    assert made["StorageEncrypted"]


def test_a_restored_cluster_shows_what_it_was_given(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    snapshot(fake_region)
    role = "arn:aws:iam::123456789012:role/backup"
    made = fake_region.rds(
        "RestoreDBClusterFromSnapshot",
        DBClusterIdentifier="again",
        SnapshotIdentifier="monday",
        Engine="aurora-postgresql",
        MonitoringInterval=60,
        MonitoringRoleArn=role,
        EnablePerformanceInsights=True,
        PerformanceInsightsKMSKeyId="alias/aws/rds",
        AssociatedRoles=[{"RoleArn": role, "FeatureName": "s3Import"}],
    )["DBCluster"]
    assert (made["MonitoringInterval"], made["MonitoringRoleArn"]) == (60, role)
    assert made["PerformanceInsightsKMSKeyId"].startswith("arn:aws:kms:us-west-2:")
    assert made["AssociatedRoles"] == [{"RoleArn": role, "FeatureName": "s3Import", "Status": "ACTIVE"}]


def backups(region: FakeRegion, **asked: Any) -> list[str]:
    found = region.rds("DescribeDBClusterAutomatedBackups", **asked)["DBClusterAutomatedBackups"]
    return [item["DBClusterIdentifier"] for item in found]


def test_automated_backups_are_found_by_each_of_their_names(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    fake_region.create_cluster("other")
    shop = fake_region.describe_cluster("shop")
    (backup,) = fake_region.rds("DescribeDBClusterAutomatedBackups", DBClusterIdentifier="shop")[
        "DBClusterAutomatedBackups"
    ]
    for name, values in (
        ("db-cluster-id", ("shop", shop["DBClusterArn"])),
        (
            "db-cluster-resource-id",
            (shop["DbClusterResourceId"], shop["DBClusterArn"], backup["DBClusterAutomatedBackupsArn"]),
        ),
    ):
        for value in values:
            assert backups(fake_region, Filters=[{"Name": name, "Values": [value]}]) == ["shop"], (
                name,
                value,
            )
    assert sorted(backups(fake_region)) == ["other", "shop"]
    for asked in ({"DBClusterIdentifier": "none"}, {"DbClusterResourceId": "cluster-NONE"}):
        code, _ = fake_region.rds.expect_error("DescribeDBClusterAutomatedBackups", **asked)
        assert code == "DBClusterAutomatedBackupNotFoundFault"


@pytest.mark.parametrize("name", ["DbClusterResourceId", "DBClusterAutomatedBackupsArn"])
def test_the_backup_of_a_deleted_cluster_is_deleted(fake_region: FakeRegion, name: str) -> None:
    fake_region.create_cluster("shop")
    cluster = fake_region.store.get("DBCluster", "shop")
    assert cluster is not None
    gone = {**cluster, "DBClusterIdentifier": "gone", "DbClusterResourceId": "cluster-GONE"}
    retained = build_retained_backup(fake_region, gone)
    # Else it is so old that the region removes it by itself.
    retained["RestoreWindow"]["LatestTime"] = iso_timestamp()
    fake_region.store.put("DBClusterAutomatedBackup", "cluster-GONE", retained)
    found = fake_region.rds("DescribeDBClusterAutomatedBackups")["DBClusterAutomatedBackups"]
    named = {item["DBClusterIdentifier"]: item[name] for item in found}
    code, _ = fake_region.rds.expect_error(
        "DeleteDBClusterAutomatedBackup", DbClusterResourceId=named["shop"]
    )
    assert code == "InvalidDBClusterAutomatedBackupStateFault"
    deleted = fake_region.rds("DeleteDBClusterAutomatedBackup", DbClusterResourceId=named["gone"])
    assert deleted["DBClusterAutomatedBackup"]["DBClusterIdentifier"] == "gone"
    assert backups(fake_region) == ["shop"]
    code, _ = fake_region.rds.expect_error(
        "DeleteDBClusterAutomatedBackup", DbClusterResourceId=named["gone"]
    )
    assert code == "DBClusterAutomatedBackupNotFoundFault"


def test_an_automated_backup_has_tags_of_its_own(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", Tags=[{"Key": "of", "Value": "the cluster"}])
    tags = [{"Key": "of", "Value": "the backup"}]
    fake_region.rds(
        "RestoreDBClusterToPointInTime",
        DBClusterIdentifier="again",
        SourceDBClusterIdentifier="shop",
        UseLatestRestorableTime=True,
        TagSpecifications=[{"ResourceType": "cluster-auto-backup", "Tags": tags}],
    )
    found = fake_region.rds("DescribeDBClusterAutomatedBackups")["DBClusterAutomatedBackups"]
    assert {item["DBClusterIdentifier"]: item["TagList"] for item in found} == {"again": tags, "shop": []}
    arn = found[0]["DBClusterAutomatedBackupsArn"]
    assert fake_region.rds("ListTagsForResource", ResourceName=arn)["TagList"] == tags
    gone = {"ResourceName": fake_region.arn("cluster-auto-backup", "ab-none")}
    assert (
        fake_region.rds.expect_error("ListTagsForResource", **gone)[0]
        == "DBClusterAutomatedBackupNotFoundFault"
    )
