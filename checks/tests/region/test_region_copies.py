"""What a copy takes over from its source: replicas, restores and clones. There is no server."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support import marks
from support.fakes.rds_instances import FakeRdsRegion, start_fake_rds_region
from support.waiting import eventually

COURSE = [{"Key": "course", "Value": "aurora"}]
OTHER = [{"Key": "other", "Value": "one"}]


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path) as found:
        # Every version has the same parameters here.
        latest = found.engines.latest_minor_version("18")
        assert latest is not None
        found.engines.get_or_install(latest).template = found.engines.default.template
        yield found


def replica(region: FakeRdsRegion, **asked: Any) -> dict[str, Any]:
    made: dict[str, Any] = region.rds(
        "CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg", **asked
    )
    return made["DBInstance"]


@marks.clusters
@pytest.mark.parametrize("version", ["17", "18"])
@pytest.mark.parametrize("own", [False, True], ids=["default group", "own group"])
def test_a_replica_has_its_sources_version_and_groups(
    region: FakeRdsRegion, version: str, *, own: bool
) -> None:
    asked = {}
    if own:
        asked = {"DBParameterGroupName": "mine"}
        region.rds(
            "CreateDBParameterGroup",
            **asked,
            DBParameterGroupFamily=f"postgres{version}",
            Description="of a test",
        )
    source = region.create_rds_instance(EngineVersion=version, StorageType="gp2", **asked)
    assert source["EngineVersion"].startswith(f"{version}.")
    made = replica(region)
    for name in ("EngineVersion", "DBParameterGroups", "OptionGroupMemberships", "StorageType"):
        assert made[name] == source[name], name


@marks.clusters
def test_a_replica_may_have_a_key_of_its_own_where_its_source_has_one(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    refused = region.rds.expect_error(
        "CreateDBInstanceReadReplica",
        DBInstanceIdentifier="rr",
        SourceDBInstanceIdentifier="pg",
        KmsKeyId="alias/aws/rds",
    )
    assert refused == (
        "InvalidParameterCombination",
        "You cannot create an encrypted Read Replica from an unencrypted DB instance.",
    )


@marks.clusters
def test_a_restore_has_the_retention_and_the_tags_of_then(region: FakeRdsRegion) -> None:
    arn = region.create_rds_instance(BackupRetentionPeriod=9, Tags=COURSE)["DBInstanceArn"]
    region.rds("CreateDBSnapshot", DBSnapshotIdentifier="one", DBInstanceIdentifier="pg")
    region.wait_for_snapshot("one")
    region.rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["course"])
    region.rds("AddTagsToResource", ResourceName=arn, Tags=OTHER)
    restore = {"DBSnapshotIdentifier": "one"}
    made = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="a", **restore)["DBInstance"]
    assert (made["BackupRetentionPeriod"], made["TagList"]) == (9, COURSE)
    # Of a moment, they are today's.
    made = region.rds(
        "RestoreDBInstanceToPointInTime",
        SourceDBInstanceIdentifier="pg",
        TargetDBInstanceIdentifier="b",
        UseLatestRestorableTime=True,
    )["DBInstance"]
    assert (made["BackupRetentionPeriod"], made["TagList"]) == (9, OTHER)
    asked = {"BackupRetentionPeriod": 0, "Tags": OTHER, **restore}
    made = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="c", **asked)["DBInstance"]
    assert (made["BackupRetentionPeriod"], made["TagList"]) == (0, OTHER)
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    made = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="d", **restore)["DBInstance"]
    assert made["TagList"] == COURSE


@marks.clusters
@pytest.mark.parametrize("kind", ["full-copy", "copy-on-write"])
def test_a_cluster_of_a_moment_has_its_sources_tags(region: FakeRdsRegion, kind: str) -> None:
    region.create_cluster("shop", Tags=COURSE)
    asked = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True, "RestoreType": kind}
    made = region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="a", **asked)["DBCluster"]
    assert made["TagList"] == COURSE
    made = region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="b", Tags=OTHER, **asked)
    assert made["DBCluster"]["TagList"] == OTHER


@marks.clusters
def test_a_cluster_may_be_restored_with_a_later_minor_version(region: FakeRdsRegion) -> None:
    region.create_cluster("shop", EngineVersion="17")
    region.rds("CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="one", DBClusterIdentifier="shop")

    def is_available() -> bool:
        found = region.rds("DescribeDBClusterSnapshots", DBClusterSnapshotIdentifier="one")
        return bool(found["DBClusterSnapshots"][0]["Status"] == "available")

    eventually(is_available, "the snapshot is there")
    has = region.describe_cluster("shop")["EngineVersion"]
    versions = region.rds("DescribeDBEngineVersions", Engine="aurora-postgresql")["DBEngineVersions"]
    later = [item["EngineVersion"] for item in versions if item["EngineVersion"] > has]
    asked = {"SnapshotIdentifier": "one", "Engine": "aurora-postgresql"}
    for number, version in enumerate((has, "17", *(each for each in later if each.startswith("17.")))):
        made = region.rds(
            "RestoreDBClusterFromSnapshot", DBClusterIdentifier=f"c{number}", EngineVersion=version, **asked
        )["DBCluster"]
        assert made["EngineVersion"] == (has if version == "17" else version)
    code, message = region.rds.expect_error(
        "RestoreDBClusterFromSnapshot", DBClusterIdentifier="next", EngineVersion="18", **asked
    )
    assert (code, "upgrade it after the restore" in message) == ("InvalidParameterCombination", True)
