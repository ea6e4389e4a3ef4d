"""Tests of cluster snapshots, their copies and restores, with fake servers."""

import threading
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.clusters import snapshot_controller
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.state.kms_keys import default_kms_key_arn
from aurora_lab.emulator.dataplane import images
from support.fakes.region import (
    OTHER_REGION,
    FakeRegion,
    open_other_region,
    start_fake_region,
    start_two_fake_regions,
)
from support.fakes.script import patch_imports
from support.waiting import eventually


def describe_snapshots(region: FakeRegion, **params: Any) -> list[dict[str, Any]]:
    snapshots: list[dict[str, Any]] = region.rds("DescribeDBClusterSnapshots", **params)["DBClusterSnapshots"]
    return snapshots


def create_snapshot(region: FakeRegion, cluster: str = "shop", name: str = "monday") -> dict[str, Any]:
    """Create a manual snapshot, wait until it is available, and put a file into its image folder."""
    region.rds("CreateDBClusterSnapshot", DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=name)
    eventually(
        lambda: describe_snapshots(region, DBClusterSnapshotIdentifier=name)[0]["Status"] == "available", name
    )
    (image_folder(region, name) / "image.json").write_text("{}")
    return describe_snapshots(region, DBClusterSnapshotIdentifier=name)[0]


def image_folder(region: FakeRegion, name: str) -> Path:
    document = region.store.get("DBClusterSnapshot", name)
    assert document is not None
    return region.component(ClusterSnapshotController).image_folder(document)


@pytest.mark.extended
def test_describing_automated_snapshot_by_name_requires_snapshot_type(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    (automated,) = eventually(
        lambda: describe_snapshots(fake_region, SnapshotType="automated"), "an automated snapshot exists"
    )
    name = {"DBClusterSnapshotIdentifier": automated["DBClusterSnapshotIdentifier"]}
    assert (
        fake_region.rds.expect_error("DescribeDBClusterSnapshots", **name)[0]
        == "DBClusterSnapshotNotFoundFault"
    )
    (same,) = describe_snapshots(fake_region, **name, SnapshotType="automated")
    assert same["DBClusterSnapshotArn"] == automated["DBClusterSnapshotArn"]


def test_snapshot_shared_with_all_is_listed_as_public_until_unshared(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    create_snapshot(fake_region)
    assert describe_snapshots(fake_region, SnapshotType="public") == []
    fake_region.rds(
        "ModifyDBClusterSnapshotAttribute",
        DBClusterSnapshotIdentifier="monday",
        AttributeName="restore",
        ValuesToAdd=["all"],
    )
    (public,) = describe_snapshots(fake_region, SnapshotType="public")
    assert (public["DBClusterSnapshotIdentifier"], public["SnapshotType"]) == ("monday", "manual")
    shared = {"DBClusterSnapshotIdentifier": "monday", "AttributeName": "restore"}
    fake_region.rds(
        "ModifyDBClusterSnapshotAttribute", **shared, ValuesToAdd=["111122223333"], ValuesToRemove=["all"]
    )
    response = fake_region.rds("DescribeDBClusterSnapshotAttributes", DBClusterSnapshotIdentifier="monday")
    (attribute,) = response["DBClusterSnapshotAttributesResult"]["DBClusterSnapshotAttributes"]
    assert attribute == {"AttributeName": "restore", "AttributeValues": ["111122223333"]}


def test_deleting_snapshot_during_its_copy_cancels_copy_and_removes_image(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop")
    create_snapshot(fake_region)
    started, resume = threading.Event(), threading.Event()

    def blocking_copy(_runtime: object, _source: Path, target: Path) -> None:
        started.set()
        assert resume.wait(10)
        target.mkdir(parents=True)

    patch_imports(monkeypatch, snapshot_controller, images, copy_image=blocking_copy)
    params = {"SourceDBClusterSnapshotIdentifier": "monday", "TargetDBClusterSnapshotIdentifier": "copy"}
    fake_region.rds("CopyDBClusterSnapshot", **params)
    assert started.wait(10)
    first_image = image_folder(fake_region, "copy")
    error = fake_region.rds.expect_error("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="monday")
    assert error[0] == "InvalidDBClusterSnapshotStateFault"
    fake_region.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="copy")
    assert [
        item["DBClusterSnapshotIdentifier"] for item in describe_snapshots(fake_region, SnapshotType="manual")
    ] == ["monday"]
    # The next copy reuses the name, but gets a new image folder.
    fake_region.rds("CopyDBClusterSnapshot", **params)
    resume.set()
    eventually(
        lambda: (
            describe_snapshots(fake_region, DBClusterSnapshotIdentifier="copy")[0]["Status"] == "available"
        ),
        "the copy is available",
    )
    assert image_folder(fake_region, "copy").exists()
    assert not first_image.exists()


def test_cross_region_snapshot_copy_keeps_tags_and_can_be_restored(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop")
        source = create_snapshot(first_region)["DBClusterSnapshotArn"]
        first_region.rds("AddTagsToResource", ResourceName=source, Tags=[{"Key": "for", "Value": "Ireland"}])
        params = {"SourceDBClusterSnapshotIdentifier": source, "TargetDBClusterSnapshotIdentifier": "moved"}
        response = other_region.rds(
            "CopyDBClusterSnapshot", **params, CopyTags=True, SourceRegion=first_region.name
        )
        assert response["DBClusterSnapshot"]["Status"] == "copying"
        eventually(
            lambda: describe_snapshots(other_region)[0]["Status"] == "available",
            "the copy is available in the other Region",
        )
        (copy,) = describe_snapshots(other_region, DBClusterSnapshotIdentifier="moved")
        assert copy["SourceDBClusterSnapshotArn"] == source
        assert copy["DBClusterSnapshotArn"] == other_region.arn("cluster-snapshot", "moved")
        assert copy["AvailabilityZones"] == [f"{OTHER_REGION}{letter}" for letter in "abc"]
        assert copy["TagList"] == [{"Key": "for", "Value": "Ireland"}]
        assert (image_folder(other_region, "moved") / "image.json").exists()
        first_region.rds("DeleteDBClusterSnapshot", DBClusterSnapshotIdentifier="monday")
        other_region.rds(
            "RestoreDBClusterFromSnapshot",
            DBClusterIdentifier="shop",
            SnapshotIdentifier="moved",
            Engine="aurora-postgresql",
        )
        other_region.wait_for_status("shop")


@pytest.mark.extended
def test_interrupted_cross_region_copy_resumes_when_source_region_opens(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(*_: object) -> None:
        raise OSError("the region is killed")

    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop")
        create_snapshot(first_region)
        arn = other_region.arn("cluster-snapshot", "monday")
        other_region.store.put(
            "DBClusterSnapshot",
            "monday",
            {**(first_region.store.get("DBClusterSnapshot", "monday") or {}), "DBClusterSnapshotArn": arn},
        )
        image_folder(other_region, "monday").mkdir(parents=True)
        params = {"SourceDBClusterSnapshotIdentifier": arn, "TargetDBClusterSnapshotIdentifier": "back"}
        first_region.store.put("Region", "down", {"regions": [OTHER_REGION]})
        assert first_region.rds.expect_error("CopyDBClusterSnapshot", **params)[0] == "ServiceUnavailable"
        first_region.store.delete("Region", "down")
        with monkeypatch.context() as patch:
            patch_imports(patch, snapshot_controller, images, copy_image=interrupted)
            first_region.rds("CopyDBClusterSnapshot", **params)
            first_region.component(ClusterSnapshotController).shut_down()
    with start_fake_region(tmp_path, first_region.planes) as restarted:

        def status() -> str:
            return str(describe_snapshots(restarted, DBClusterSnapshotIdentifier="back")[0]["Status"])

        restarted.component(ClusterSnapshotController).reconcile()
        assert status() == "copying"
        open_other_region(restarted)
        eventually(lambda: status() == "available", "the copy resumes")


def test_cross_region_copy_of_encrypted_snapshot_requires_kms_key(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop", StorageEncrypted=True)
        source = create_snapshot(first_region)["DBClusterSnapshotArn"]
        params = {"SourceDBClusterSnapshotIdentifier": source, "TargetDBClusterSnapshotIdentifier": "moved"}
        assert other_region.rds.expect_error("CopyDBClusterSnapshot", **params) == (
            "InvalidParameterValue",
            "Must specify new KMS key for cross region encrypted snapshot copy.",
        )
        copy = other_region.rds("CopyDBClusterSnapshot", **params, KmsKeyId="alias/aws/rds")[
            "DBClusterSnapshot"
        ]
        assert copy["KmsKeyId"] == default_kms_key_arn(other_region)


def test_copies_of_a_cluster_with_the_aws_owned_key_accept_another_key(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    create_snapshot(fake_region)
    rds, key = fake_region.rds, {"KmsKeyId": "alias/aws/rds"}
    latest = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True}
    snapshot = {"SnapshotIdentifier": "monday", "Engine": "aurora-postgresql"}
    names = {"SourceDBClusterSnapshotIdentifier": "monday", "TargetDBClusterSnapshotIdentifier": "copy"}
    copies = [
        rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="a", **latest, **key)["DBCluster"],
        rds("RestoreDBClusterFromSnapshot", DBClusterIdentifier="b", **snapshot, **key)["DBCluster"],
        rds("CopyDBClusterSnapshot", **names, **key)["DBClusterSnapshot"],
    ]
    encryption = {
        (item["StorageEncrypted"], item["StorageEncryptionType"], item["KmsKeyId"]) for item in copies
    }
    assert encryption == {(True, "sse-kms", default_kms_key_arn(fake_region))}
