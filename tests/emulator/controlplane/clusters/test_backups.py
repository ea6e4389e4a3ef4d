"""Tests of describing, deleting and tagging the automated backups of clusters, with fake servers."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.clusters.backups import build_retained_backup
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support.fakes.region import FakeRegion


def backed_up_clusters(region: FakeRegion, **params: Any) -> list[str]:
    backups = region.rds("DescribeDBClusterAutomatedBackups", **params)["DBClusterAutomatedBackups"]
    return [item["DBClusterIdentifier"] for item in backups]


def test_automated_backups_can_be_filtered_by_cluster_id_resource_id_or_arn(fake_region: FakeRegion) -> None:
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
            assert backed_up_clusters(fake_region, Filters=[{"Name": name, "Values": [value]}]) == ["shop"], (
                name,
                value,
            )
    assert sorted(backed_up_clusters(fake_region)) == ["other", "shop"]
    for params in ({"DBClusterIdentifier": "none"}, {"DbClusterResourceId": "cluster-NONE"}):
        code, _ = fake_region.rds.expect_error("DescribeDBClusterAutomatedBackups", **params)
        assert code == "DBClusterAutomatedBackupNotFoundFault"


@pytest.mark.parametrize("name", ["DbClusterResourceId", "DBClusterAutomatedBackupsArn"])
def test_retained_backup_can_be_deleted_but_active_backup_cannot(fake_region: FakeRegion, name: str) -> None:
    fake_region.create_cluster("shop")
    cluster = fake_region.store.get("DBCluster", "shop")
    assert cluster is not None
    gone = {**cluster, "DBClusterIdentifier": "gone", "DbClusterResourceId": "cluster-GONE"}
    retained = build_retained_backup(fake_region, gone)
    # Otherwise the backup has expired, and the region deletes it.
    retained["RestoreWindow"]["LatestTime"] = iso_timestamp()
    fake_region.store.put("DBClusterAutomatedBackup", "cluster-GONE", retained)
    descriptions = fake_region.rds("DescribeDBClusterAutomatedBackups")["DBClusterAutomatedBackups"]
    identifiers = {item["DBClusterIdentifier"]: item[name] for item in descriptions}
    code, _ = fake_region.rds.expect_error(
        "DeleteDBClusterAutomatedBackup", DbClusterResourceId=identifiers["shop"]
    )
    assert code == "InvalidDBClusterAutomatedBackupStateFault"
    deleted = fake_region.rds("DeleteDBClusterAutomatedBackup", DbClusterResourceId=identifiers["gone"])
    assert deleted["DBClusterAutomatedBackup"]["DBClusterIdentifier"] == "gone"
    assert backed_up_clusters(fake_region) == ["shop"]
    code, _ = fake_region.rds.expect_error(
        "DeleteDBClusterAutomatedBackup", DbClusterResourceId=identifiers["gone"]
    )
    assert code == "DBClusterAutomatedBackupNotFoundFault"


def test_automated_backup_tags_are_separate_from_cluster_tags(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", Tags=[{"Key": "of", "Value": "the cluster"}])
    tags = [{"Key": "of", "Value": "the backup"}]
    fake_region.rds(
        "RestoreDBClusterToPointInTime",
        DBClusterIdentifier="again",
        SourceDBClusterIdentifier="shop",
        UseLatestRestorableTime=True,
        TagSpecifications=[{"ResourceType": "cluster-auto-backup", "Tags": tags}],
    )
    descriptions = fake_region.rds("DescribeDBClusterAutomatedBackups")["DBClusterAutomatedBackups"]
    assert {item["DBClusterIdentifier"]: item["TagList"] for item in descriptions} == {
        "again": tags,
        "shop": [],
    }
    arn = descriptions[0]["DBClusterAutomatedBackupsArn"]
    assert fake_region.rds("ListTagsForResource", ResourceName=arn)["TagList"] == tags
    gone = {"ResourceName": fake_region.arn("cluster-auto-backup", "ab-none")}
    assert (
        fake_region.rds.expect_error("ListTagsForResource", **gone)[0]
        == "DBClusterAutomatedBackupNotFoundFault"
    )
