"""Creating and promoting an Aurora read replica: validation, responses and refusals, on a fake data plane."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from support.fakes.region import FakeRegion, start_fake_region

INVALID_VALUE, INVALID_COMBINATION = "InvalidParameterValue", "InvalidParameterCombination"
ARN_PREFIX = "arn:aws:rds:us-west-2:123456789012"
SOURCE_ARN = f"{ARN_PREFIX}:db:pg"
REPLICA = {
    "DBClusterIdentifier": "new",
    "Engine": "aurora-postgresql",
    "ReplicationSourceIdentifier": SOURCE_ARN,
}


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    """A region with the RDS instance `pg`. Fake servers don't replicate, so the replica's steps don't run."""
    monkeypatch.setattr("aurora_lab.emulator.controlplane.region.reconcile_replica_cluster", lambda *_: False)
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance(DBName="shop")
        yield region


def create_available_replica(region: FakeRegion, **params: Any) -> dict[str, Any]:
    region.rds("CreateDBCluster", **{**REPLICA, **params})
    region.update_document(CLUSTER, "new", complete_transition)
    return region.describe_cluster("new")


def test_replica_inherits_from_its_source_and_both_name_each_other(region: FakeRegion) -> None:
    cluster, source = create_available_replica(region), region.describe_instance()
    assert cluster["ReplicationSourceIdentifier"] == source["DBInstanceArn"]
    assert source["ReadReplicaDBClusterIdentifiers"] == ["new"]
    inherited = cluster["MasterUsername"], cluster["DatabaseName"], cluster["EngineVersion"]
    assert inherited == ("teacher", "shop", source["EngineVersion"])
    region.add_instance("new", "new-1")
    assert [item["IsClusterWriter"] for item in region.describe_cluster("new")["DBClusterMembers"]] == [False]


def test_link_survives_renaming_the_source(region: FakeRegion) -> None:
    create_available_replica(region)
    region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="pg", NewDBInstanceIdentifier="old", ApplyImmediately=True
    )
    assert region.describe_cluster("new")["ReplicationSourceIdentifier"] == f"{ARN_PREFIX}:db:old"
    assert region.describe_instance("old")["ReadReplicaDBClusterIdentifiers"] == ["new"]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("params", "code", "text"),
    [
        ({"ReplicationSourceIdentifier": "pg"}, INVALID_VALUE, "must be the ARN"),
        ({"ReplicationSourceIdentifier": f"{ARN_PREFIX}:db:nope"}, "DBInstanceNotFound", "not found"),
        (
            {"ReplicationSourceIdentifier": f"{ARN_PREFIX}:cluster:c"},
            INVALID_COMBINATION,
            "GlobalClusterIdentifier",
        ),
        (
            {"ReplicationSourceIdentifier": SOURCE_ARN.replace("us-", "eu-")},
            INVALID_COMBINATION,
            "Region and account",
        ),
        ({"Engine": "aurora-mysql"}, INVALID_COMBINATION, "must have the engine aurora-postgresql"),
        ({"EngineVersion": "16"}, INVALID_COMBINATION, "higher minor version"),
        ({"MasterUsername": "me"}, INVALID_COMBINATION, "Cannot specify MasterUsername"),
        ({"DatabaseName": "other"}, INVALID_COMBINATION, "Cannot specify DatabaseName"),
        ({"GlobalClusterIdentifier": "world"}, INVALID_COMBINATION, "can't be combined"),
        ({"BackupRetentionPeriod": 99}, INVALID_VALUE, "retention period: 99"),
    ],
)
def test_invalid_request_creates_nothing(
    region: FakeRegion, params: dict[str, Any], code: str, text: str
) -> None:
    actual_code, message = region.rds.expect_error("CreateDBCluster", **{**REPLICA, **params})
    assert actual_code == code
    assert text in message
    assert region.rds("DescribeDBClusters")["DBClusters"] == []


def test_source_must_be_a_standalone_instance_with_backups_and_no_other_aurora_replica(
    region: FakeRegion,
) -> None:
    region.create_rds_instance("unsaved", BackupRetentionPeriod=0)
    region.create_cluster("aurora")
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="copy", SourceDBInstanceIdentifier="pg")
    create_available_replica(region)
    for source, text in {
        "unsaved": "Automated backups are not enabled",
        "aurora-1": "member of an Aurora cluster",
        "copy": "of a read replica",
        "pg": "already has the Aurora read replica new",
    }.items():
        params = {"DBClusterIdentifier": "second", "ReplicationSourceIdentifier": f"{ARN_PREFIX}:db:{source}"}
        assert text in region.rds.expect_error("CreateDBCluster", **{**REPLICA, **params})[1]


def test_replica_of_encrypted_source_must_be_encrypted_and_gets_its_key(region: FakeRegion) -> None:
    source = region.create_rds_instance("safe", StorageEncrypted=True)
    params = {"ReplicationSourceIdentifier": source["DBInstanceArn"]}
    assert (
        "specify StorageEncrypted" in region.rds.expect_error("CreateDBCluster", **{**REPLICA, **params})[1]
    )
    assert create_available_replica(region, **params, StorageEncrypted=True)["KmsKeyId"] == source["KmsKeyId"]


def test_features_that_need_a_writer_or_volume_say_to_promote_first(region: FakeRegion) -> None:
    arn, name = create_available_replica(region)["DBClusterArn"], {"DBClusterIdentifier": "new"}
    requests: dict[str, dict[str, Any]] = {
        "CreateDBClusterSnapshot": {**name, "DBClusterSnapshotIdentifier": "snap"},
        "RestoreDBClusterToPointInTime": {
            "DBClusterIdentifier": "clone",
            "SourceDBClusterIdentifier": "new",
            "UseLatestRestorableTime": True,
        },
        "StopDBCluster": name,
        "FailoverDBCluster": name,
        "ModifyDBCluster": {**name, "MasterUserPassword": "another-password-1"},
        "DeleteDBCluster": {**name, "FinalDBSnapshotIdentifier": "final"},
        "CreateGlobalCluster": {"GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": arn},
        "CreateBlueGreenDeployment": {"BlueGreenDeploymentName": "next", "Source": arn},
    }
    for operation, params in requests.items():
        code, message = region.rds.expect_error(operation, **params)
        assert (code, "Promote it first" in message) == ("InvalidDBClusterStateFault", True), operation


def test_source_cannot_be_stopped_or_lose_its_backups(region: FakeRegion) -> None:
    create_available_replica(region)
    assert "has read replicas" in region.rds.expect_error("StopDBInstance", DBInstanceIdentifier="pg")[1]
    _, message = region.rds.expect_error(
        "ModifyDBInstance", DBInstanceIdentifier="pg", BackupRetentionPeriod=0
    )
    assert "has read replicas" in message


def test_only_an_available_replica_can_be_promoted(region: FakeRegion) -> None:
    def error(name: str) -> tuple[str, str]:
        return region.rds.expect_error("PromoteReadReplicaDBCluster", DBClusterIdentifier=name)

    assert error("new")[0] == "DBClusterNotFoundFault"
    assert error(region.create_cluster("plain", 0)) == (
        "InvalidDBClusterStateFault",
        "You cannot promote a DB cluster that is not a read replica.",
    )
    create_available_replica(region)
    response = region.rds("PromoteReadReplicaDBCluster", DBClusterIdentifier="new")
    assert response["DBCluster"]["Status"] == "promoting"
    assert "is in promoting state" in error("new")[1]


def test_major_version_alone_means_the_version_of_the_source(region: FakeRegion) -> None:
    version = region.describe_instance()["EngineVersion"]
    assert create_available_replica(region, EngineVersion=version.split(".")[0])["EngineVersion"] == version
