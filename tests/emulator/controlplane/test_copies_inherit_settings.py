"""The settings that read replicas, restores and clones inherit from their source, on a fake data plane."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.fakes.read_back import response_to_params
from support.fakes.region import FakeRegion, start_fake_region
from support.live.ports import reserve_port
from support.waiting import eventually

COURSE_TAGS = [{"Key": "course", "Value": "aurora"}]
OTHER_TAGS = [{"Key": "other", "Value": "one"}]
SETTINGS = {
    "AutoMinorVersionUpgrade": False,
    "BackupRetentionPeriod": 9,
    "CopyTagsToSnapshot": True,
    "DeletionProtection": True,
    "EnableIAMDatabaseAuthentication": True,
    "PreferredBackupWindow": "02:07-03:07",
    "StorageEncrypted": True,
}
"""These differ from the defaults, so a copy that has one of them has inherited it."""
CLUSTER_SETTINGS = {**SETTINGS, "DatabaseName": "orders", "StorageType": "aurora-iopt1"}
INSTANCE_SETTINGS = {
    **SETTINGS,
    "AllocatedStorage": 120,
    "DBInstanceClass": "db.t4g.small",
    "DBName": "orders",
    "Iops": 1500,
    "StorageType": "io1",
}
NEVER_INHERITED = {"CopyTagsToSnapshot", "DeletionProtection", "EnableIAMDatabaseAuthentication"}


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path) as region:
        # Let version 18 share the default version's template, so that both have the same parameters in these tests.
        latest = region.engines.latest_minor_version("18")
        assert latest is not None
        region.engines.get_or_install(latest).template = region.engines.default.template
        yield region


def create_replica(region: FakeRegion, **params: Any) -> dict[str, Any]:
    response: dict[str, Any] = region.rds(
        "CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg", **params
    )
    return response["DBInstance"]


def find_reset(copy, settings):
    """Return the names of the settings that a copy hasn't inherited."""
    values = response_to_params(copy)
    return {name for name, value in settings.items() if values.get(name) != value}


def test_every_copy_of_a_cluster_inherits_all_but_the_listed_settings(region):
    settings = {**CLUSTER_SETTINGS, "Port": reserve_port()}
    region.create_cluster("shop", **settings)
    region.rds("CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="one", DBClusterIdentifier="shop")
    eventually(lambda: region.store.get("DBClusterSnapshot", "one")["Status"] == "available", "it is taken")
    region.wait_for_status("shop")
    from_snapshot = {"SnapshotIdentifier": "one", "Engine": "aurora-postgresql"}
    latest = {"SourceDBClusterIdentifier": "shop", "UseLatestRestorableTime": True}
    reset = {
        name: find_reset(region.rds(operation, DBClusterIdentifier=name, **params)["DBCluster"], settings)
        for name, operation, params in (
            ("snapshot", "RestoreDBClusterFromSnapshot", from_snapshot),
            ("latest", "RestoreDBClusterToPointInTime", latest),
            ("clone", "RestoreDBClusterToPointInTime", {**latest, "RestoreType": "copy-on-write"}),
        )
    }
    never = {*NEVER_INHERITED, "AutoMinorVersionUpgrade", "StorageType"}
    assert reset == {"snapshot": never, "latest": {*never, "Port"}, "clone": {*never, "Port"}}


def test_every_copy_of_an_rds_instance_inherits_all_but_the_listed_settings(region):
    settings = {**INSTANCE_SETTINGS, "Port": reserve_port()}
    region.create_rds_instance(**settings)
    region.rds("CreateDBSnapshot", DBSnapshotIdentifier="one", DBInstanceIdentifier="pg")
    region.wait_for_snapshot("one")
    region.wait_for_instance()
    region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="snapshot", DBSnapshotIdentifier="one")
    region.rds(
        "RestoreDBInstanceToPointInTime",
        SourceDBInstanceIdentifier="pg",
        TargetDBInstanceIdentifier="latest",
        UseLatestRestorableTime=True,
    )
    create_replica(region)
    reset = {
        name: find_reset(region.wait_for_instance(name), settings) for name in ("snapshot", "latest", "rr")
    }
    restored = {*NEVER_INHERITED, "AutoMinorVersionUpgrade", "PreferredBackupWindow"}
    assert reset == {
        "snapshot": restored,
        "latest": restored,
        "rr": {*NEVER_INHERITED, "BackupRetentionPeriod"},
    }


@pytest.mark.slow
@pytest.mark.parametrize("version", ["17", "18"])
@pytest.mark.parametrize("custom_group", [False, True], ids=["default group", "custom group"])
def test_read_replica_inherits_version_groups_and_storage_type(
    region: FakeRegion, version: str, *, custom_group: bool
) -> None:
    params = {}
    if custom_group:
        params = {"DBParameterGroupName": "mine"}
        region.rds(
            "CreateDBParameterGroup",
            **params,
            DBParameterGroupFamily=f"postgres{version}",
            Description="of a test",
        )
    source = region.create_rds_instance(EngineVersion=version, StorageType="gp2", **params)
    assert source["EngineVersion"].startswith(f"{version}.")
    replica = create_replica(region)
    for name in ("EngineVersion", "DBParameterGroups", "OptionGroupMemberships", "StorageType"):
        assert replica[name] == source[name], name


@pytest.mark.slow
def test_encrypted_replica_of_unencrypted_instance_is_rejected(region: FakeRegion) -> None:
    region.create_rds_instance()
    error = region.rds.expect_error(
        "CreateDBInstanceReadReplica",
        DBInstanceIdentifier="rr",
        SourceDBInstanceIdentifier="pg",
        KmsKeyId="alias/aws/rds",
    )
    assert error == (
        "InvalidParameterCombination",
        "You cannot create an encrypted Read Replica from an unencrypted DB instance.",
    )


@pytest.mark.slow
def test_restored_instance_inherits_retention_and_tags_unless_overridden(region: FakeRegion) -> None:
    arn = region.create_rds_instance(BackupRetentionPeriod=9, Tags=COURSE_TAGS)["DBInstanceArn"]
    region.rds("CreateDBSnapshot", DBSnapshotIdentifier="one", DBInstanceIdentifier="pg")
    region.wait_for_snapshot("one")
    region.rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["course"])
    region.rds("AddTagsToResource", ResourceName=arn, Tags=OTHER_TAGS)
    restore = {"DBSnapshotIdentifier": "one"}
    restored = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="a", **restore)[
        "DBInstance"
    ]
    assert (restored["BackupRetentionPeriod"], restored["TagList"]) == (9, COURSE_TAGS)
    # A point-in-time restore gets the source's current tags.
    restored = region.rds(
        "RestoreDBInstanceToPointInTime",
        SourceDBInstanceIdentifier="pg",
        TargetDBInstanceIdentifier="b",
        UseLatestRestorableTime=True,
    )["DBInstance"]
    assert (restored["BackupRetentionPeriod"], restored["TagList"]) == (9, OTHER_TAGS)
    params = {"BackupRetentionPeriod": 0, "Tags": OTHER_TAGS, **restore}
    restored = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="c", **params)["DBInstance"]
    assert (restored["BackupRetentionPeriod"], restored["TagList"]) == (0, OTHER_TAGS)
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    restored = region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="d", **restore)[
        "DBInstance"
    ]
    assert restored["TagList"] == COURSE_TAGS


@pytest.mark.slow
@pytest.mark.parametrize("restore_type", ["full-copy", "copy-on-write"])
def test_point_in_time_cluster_restore_inherits_tags_unless_overridden(
    region: FakeRegion, restore_type: str
) -> None:
    region.create_cluster("shop", Tags=COURSE_TAGS)
    params = {
        "SourceDBClusterIdentifier": "shop",
        "UseLatestRestorableTime": True,
        "RestoreType": restore_type,
    }
    restored = region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="a", **params)["DBCluster"]
    assert restored["TagList"] == COURSE_TAGS
    restored = region.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="b", Tags=OTHER_TAGS, **params)
    assert restored["DBCluster"]["TagList"] == OTHER_TAGS


@pytest.mark.slow
def test_cluster_restore_accepts_later_minor_version_but_not_next_major(region: FakeRegion) -> None:
    region.create_cluster("shop", EngineVersion="17")
    region.rds("CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="one", DBClusterIdentifier="shop")

    def is_available() -> bool:
        response = region.rds("DescribeDBClusterSnapshots", DBClusterSnapshotIdentifier="one")
        return bool(response["DBClusterSnapshots"][0]["Status"] == "available")

    eventually(is_available, "the snapshot is available")
    source_version = region.describe_cluster("shop")["EngineVersion"]
    versions = region.rds("DescribeDBEngineVersions", Engine="aurora-postgresql")["DBEngineVersions"]
    later_versions = [item["EngineVersion"] for item in versions if item["EngineVersion"] > source_version]
    params = {"SnapshotIdentifier": "one", "Engine": "aurora-postgresql"}
    for number, version in enumerate(
        (source_version, "17", *(candidate for candidate in later_versions if candidate.startswith("17.")))
    ):
        restored = region.rds(
            "RestoreDBClusterFromSnapshot", DBClusterIdentifier=f"c{number}", EngineVersion=version, **params
        )["DBCluster"]
        assert restored["EngineVersion"] == (source_version if version == "17" else version)
    code, message = region.rds.expect_error(
        "RestoreDBClusterFromSnapshot", DBClusterIdentifier="next", EngineVersion="18", **params
    )
    assert (code, "upgrade it after the restore" in message) == ("InvalidParameterCombination", True)
