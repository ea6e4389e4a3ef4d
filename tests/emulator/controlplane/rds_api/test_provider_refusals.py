"""Requests that RDS refuses because of a parameter's value or a resource's state, each with its code and cause."""

from datetime import UTC, datetime

import pytest

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    INSTANCE,
    INSTANCE_SNAPSHOT,
)
from support.fakes.documents import ARN, change_document
from support.fakes.region import MASTER_LOGIN

VALUE, COMBINATION = "InvalidParameterValue", "InvalidParameterCombination"
CLUSTER_STATE, INSTANCE_STATE = "InvalidDBClusterStateFault", "InvalidDBInstanceState"
SHOP, PG, RO = {"DBClusterIdentifier": "shop"}, {"DBInstanceIdentifier": "pg"}, {"DBInstanceIdentifier": "ro"}
NEW_CLUSTER = {"DBClusterIdentifier": "new", "Engine": "aurora-postgresql"}
NEW_INSTANCE = {"DBInstanceIdentifier": "new", "DBInstanceClass": "db.r6g.large"}
PASSWORD = {"MasterUserPassword": "another-horse-9"}
VALID_REQUESTS = {
    "CreateDBInstance": {**NEW_INSTANCE, **MASTER_LOGIN, "Engine": "postgres", "AllocatedStorage": 20},
    "CreateDBInstanceReadReplica": {**NEW_INSTANCE, "SourceDBInstanceIdentifier": "pg"},
    "CreateDBCluster": {**NEW_CLUSTER, **MASTER_LOGIN},
    "CreateDBClusterEndpoint": {**SHOP, "DBClusterEndpointIdentifier": "reports", "EndpointType": "ANY"},
    "CreateOptionGroup": {
        "OptionGroupName": "new",
        "EngineName": "postgres",
        "MajorEngineVersion": "17",
        "OptionGroupDescription": "of a test",
    },
    "RestoreDBInstanceFromDBSnapshot": {**NEW_INSTANCE, "DBSnapshotIdentifier": "daily"},
    "RestoreDBInstanceToPointInTime": {"TargetDBInstanceIdentifier": "new", "UseLatestRestorableTime": True},
    "RestoreDBClusterFromSnapshot": {**NEW_CLUSTER, "SnapshotIdentifier": f"{ARN}snapshot:daily"},
    "RestoreDBClusterToPointInTime": {"DBClusterIdentifier": "new", "UseLatestRestorableTime": True},
    "ModifyDBCluster": SHOP,
    "FailoverDBCluster": SHOP,
    "BacktrackDBCluster": SHOP,
}
"""What a case leaves unsaid about its request."""


def assert_refused(region, operation, params, code, cause):
    """Also assert that the request has changed no database."""
    before = [region.store.all(kind) for kind in (CLUSTER, INSTANCE)]
    actual_code, message = region.rds.expect_error(operation, **VALID_REQUESTS.get(operation, {}) | params)
    assert (actual_code, cause) == (code, cause if cause in message else message)
    assert [region.store.all(kind) for kind in (CLUSTER, INSTANCE)] == before


@pytest.mark.parametrize(
    ("params", "code", "cause"),
    [
        ({"BackupTarget": "outposts"}, COMBINATION, "BackupTarget outposts is not offered"),
        ({"DBInstanceClass": "db.x9.huge"}, VALUE, "Invalid DB Instance class: db.x9.huge"),
        (
            {"DBInstanceClass": "db.serverless"},
            COMBINATION,
            "db.serverless, Engine=postgres, EngineVersion=17.10",
        ),
        ({"LicenseModel": "license-included"}, COMBINATION, "only one license model"),
        ({"AvailabilityZone": "us-west-2a", "MultiAZ": True}, COMBINATION, "not valid for Multi-AZ"),
        ({"AvailabilityZone": "eu-west-1a"}, VALUE, "eu-west-1a"),
        ({"DBSubnetGroupName": "other"}, "DBSubnetGroupNotFoundFault", "other"),
        ({"NetworkType": "IPV9"}, VALUE, "IPV9"),
        ({"EngineLifecycleSupport": "forever"}, VALUE, "forever"),
        ({"CACertificateIdentifier": "rds-ca-1999"}, "CertificateNotFound", "rds-ca-1999"),
        ({"EnableCloudwatchLogsExports": ["slowquery"]}, COMBINATION, "slowquery"),
        ({"KmsKeyId": "alias/aws/rds"}, COMBINATION, "also specify StorageEncrypted"),
        ({"PromotionTier": 16}, VALUE, "PromotionTier"),
        ({"Port": 1149}, VALUE, "Port"),
        ({"DBInstanceIdentifier": "a--b"}, VALUE, "DBInstanceIdentifier"),
        ({"StorageType": "gp2", "StorageThroughput": 125}, COMBINATION, "throughput for storage type gp2"),
        (
            {"OptionGroupName": "default:aurora-postgresql-17"},
            COMBINATION,
            "for the engine aurora-postgresql",
        ),
        (
            {"DBParameterGroupName": "default.aurora-postgresql17"},
            COMBINATION,
            "Family aurora-postgresql17 can't",
        ),
        (
            {"VpcSecurityGroupIds": ["web"]},
            VALUE,
            "groupId= web, groupName=.",
        ),
    ],
)
def test_rds_instance_with_an_invalid_setting_is_not_created(frozen, params, code, cause):
    assert_refused(frozen, "CreateDBInstance", params, code, cause)


@pytest.mark.parametrize(
    "params",
    [
        {"BackupTarget": "region", "LicenseModel": "postgresql-license", "MasterUserPassword": "x" * 8},
        {"BackupRetentionPeriod": 35, "PromotionTier": 15, "MasterUserPassword": "x" * 128},
    ],
)
def test_rds_instance_with_settings_at_their_limits_is_created(frozen, params):
    instance = frozen.rds("CreateDBInstance", **VALID_REQUESTS["CreateDBInstance"] | params)["DBInstance"]
    assert params.keys() - instance.keys() == {"MasterUserPassword"}
    assert all(instance.get(name, value) == value for name, value in params.items())


@pytest.mark.parametrize(
    ("operation", "params", "code", "cause"),
    [
        ("CreateDBInstanceReadReplica", {"SourceDBInstanceIdentifier": None}, VALUE, "must be provided"),
        (
            "CreateDBInstanceReadReplica",
            {"SourceDBInstanceIdentifier": "ro"},
            COMBINATION,
            "of a read replica",
        ),
        ("CreateDBInstanceReadReplica", {"KmsKeyId": "alias/aws/rds"}, COMBINATION, "from an unencrypted"),
        (
            "CreateDBInstanceReadReplica",
            {"DBParameterGroupName": "mine"},
            COMBINATION,
            "parameter group",
        ),
        ("CreateDBInstanceReadReplica", {"DBInstanceIdentifier": "1"}, VALUE, "DBInstanceIdentifier"),
        ("DeleteDBInstance", {**RO, "FinalDBSnapshotIdentifier": "last"}, COMBINATION, "a replica instance"),
        ("DeleteDBInstance", {**PG, "FinalDBSnapshotIdentifier": "1"}, VALUE, "FinalDBSnapshotIdentifier"),
        (
            "StopDBInstance",
            {"DBInstanceIdentifier": "solo", "DBSnapshotIdentifier": "1"},
            VALUE,
            " DBSnapshotId",
        ),
        ("StopDBInstance", {"DBInstanceIdentifier": "shop-1"}, COMBINATION, "stopping: use stop-db-cluster."),
        (
            "StartDBInstance",
            {"DBInstanceIdentifier": "shop-1"},
            COMBINATION,
            "starting: use start-db-cluster.",
        ),
        ("PromoteReadReplica", {**RO, "BackupRetentionPeriod": 36}, VALUE, "retention period: 36"),
        ("ModifyDBInstance", {**RO, **PASSWORD}, COMBINATION, "uses its source's password"),
        ("ModifyDBInstance", {**RO, "MultiAZ": True}, COMBINATION, "A Multi-AZ read replica"),
        ("ModifyDBInstance", {**PG, "DBPortNumber": 1149}, VALUE, "DBPortNumber"),
        (
            "ModifyDBInstance",
            {**PG, "NewDBInstanceIdentifier": "RO"},
            "DBInstanceAlreadyExists",
            "already exists",
        ),
        ("ModifyDBInstance", {**PG, "NewDBInstanceIdentifier": "1"}, VALUE, "NewDBInstanceIdentifier"),
        (
            "RestoreDBInstanceFromDBSnapshot",
            {"DBSnapshotIdentifier": None},
            COMBINATION,
            "Either DBSnapshotId",
        ),
        ("RestoreDBInstanceFromDBSnapshot", {"DBInstanceIdentifier": "1"}, VALUE, "DBInstanceIdentifier"),
        (
            "RestoreDBInstanceToPointInTime",
            {"SourceDBInstanceIdentifier": "shop-1"},
            VALUE,
            "shop-1 is a member",
        ),
        ("RestoreDBInstanceToPointInTime", {"TargetDBInstanceIdentifier": "1"}, VALUE, "TargetDBInstanceId"),
        ("RestoreDBClusterFromSnapshot", {"Engine": "aurora-mysql"}, COMBINATION, "restored as aurora-mysql"),
        ("RestoreDBClusterFromSnapshot", {"DBClusterIdentifier": "1"}, VALUE, "DBClusterIdentifier"),
        ("RestoreDBClusterToPointInTime", {}, COMBINATION, "Either SourceDBClusterIdentifier"),
        (
            "CreateDBClusterEndpoint",
            {"EndpointType": "ALL"},
            VALUE,
            "ALL: it must be one of READER, WRITER, ANY.",
        ),
        (
            "CreateDBClusterEndpoint",
            {"StaticMembers": ["pg"]},
            "DBInstanceNotFound",
            "pg not found in cluster shop",
        ),
        ("CreateDBClusterEndpoint", {"ExcludedMembers": ["pg"]}, "DBInstanceNotFound", "pg not found"),
        (
            "CreateDBClusterEndpoint",
            {"DBClusterEndpointIdentifier": "1"},
            VALUE,
            "DBClusterEndpointIdentifier",
        ),
        (
            "FailoverDBCluster",
            {"TargetDBInstanceIdentifier": "PG"},
            "DBInstanceNotFound",
            "pg not found in cluster shop",
        ),
        (
            "BacktrackDBCluster",
            {"BacktrackTo": datetime(2020, 1, 1, tzinfo=UTC)},
            CLUSTER_STATE,
            "not currently available",
        ),
        (
            "DescribeDBClusterBacktracks",
            {**SHOP, "BacktrackIdentifier": "b1"},
            "DBClusterBacktrackNotFoundFault",
            "Backtrack b1 not found",
        ),
        ("DescribeBranches", {"BranchName": "dev"}, COMBINATION, "needs DBClusterIdentifier"),
        ("ModifyDBCluster", {**PASSWORD, "ManageMasterUserPassword": True}, COMBINATION, "RDS manages"),
        ("ModifyDBCluster", {"MasterUserSecretKmsKeyId": "alias/a"}, COMBINATION, "when you turn on"),
        (
            "ModifyDBCluster",
            {"RotateMasterUserPassword": True, "ApplyImmediately": True},
            COMBINATION,
            "RDS manages",
        ),
        ("CreateOptionGroup", {"EngineName": "mysql"}, VALUE, "mysql has no option groups"),
        ("CreateOptionGroup", {"MajorEngineVersion": "9"}, COMBINATION, "major version 9 for postgres"),
        ("CreateOptionGroup", {"OptionGroupDescription": " "}, VALUE, "must not be blank"),
        ("CreateOptionGroup", {"OptionGroupName": "a" * 256}, VALUE, "OptionGroupName"),
        ("DescribeOptionGroups", {"OptionGroupName": "a", "EngineName": "postgres"}, COMBINATION, "together"),
        (
            "DescribeOptionGroups",
            {"OptionGroupName": "a", "MajorEngineVersion": "17"},
            COMBINATION,
            "together",
        ),
        ("DescribeOptionGroups", {"MajorEngineVersion": "17"}, COMBINATION, "EngineName must be specified"),
    ],
)
def test_invalid_request_is_refused(frozen, operation, params, code, cause):
    assert_refused(frozen, operation, params, code, cause)


NEW_READER = {**SHOP, "Engine": "aurora-postgresql"}
CLONE = {"SourceDBClusterIdentifier": "shop", "RestoreType": "copy-on-write"}


@pytest.mark.parametrize(
    ("status", "operation", "params", "cause"),
    [
        (
            "stopped",
            "StopDBCluster",
            SHOP,
            "shop is in stopped state but expected it to be one of available.",
        ),
        ("available", "StartDBCluster", SHOP, "is in available state but expected it to be one of stopped,"),
        (
            "stopped",
            "DeleteDBInstance",
            {"DBInstanceIdentifier": "shop-2"},
            "shop is stopped: start it first",
        ),
        ("stopping", "DeleteDBInstance", {"DBInstanceIdentifier": "shop-2"}, "is stopping: start it first"),
        ("starting", "DeleteDBInstance", {"DBInstanceIdentifier": "shop-2"}, "is starting: start it first"),
        (
            "stopping",
            "DeleteDBCluster",
            {**SHOP, "SkipFinalSnapshot": True, "DeleteDBInstances": True},
            "stopping",
        ),
        ("deleting", "RestoreDBClusterToPointInTime", CLONE, "shop is in deleting state"),
        ("inaccessible-encryption-credentials", "RestoreDBClusterToPointInTime", CLONE, "in inaccessible-"),
    ],
)
def test_cluster_in_the_wrong_status_is_refused(frozen, status, operation, params, cause):
    change_document(frozen, CLUSTER, "shop", Status=status)
    assert_refused(frozen, operation, params, CLUSTER_STATE, cause)


@pytest.mark.parametrize(
    ("name", "status", "operation", "params", "cause"),
    [
        ("shop-2", "rebooting", "StopDBCluster", SHOP, "shop-2 is in rebooting state: it must be available"),
        ("shop-2", "starting", "DeleteDBInstance", {"DBInstanceIdentifier": "shop-2"}, "in starting state"),
        (
            "shop-2",
            "creating",
            "FailoverDBCluster",
            {"TargetDBInstanceIdentifier": "shop-2"},
            "in creating state",
        ),
        (
            "pg",
            "creating",
            "DeleteDBInstance",
            {**PG, "FinalDBSnapshotIdentifier": "last"},
            "must be available",
        ),
        ("ro", "stopped", "PromoteReadReplica", RO, "ro is in stopped state: it must be available"),
    ],
)
def test_instance_in_the_wrong_status_is_refused(frozen, *, name, status, operation, params, cause):
    change_document(frozen, INSTANCE, name, DBInstanceStatus=status)
    assert_refused(frozen, operation, params, INSTANCE_STATE, cause)


@pytest.mark.parametrize(
    ("status", "restore", "cause"),
    [
        ("stopped", None, "shop is in stopped state: an instance cannot be added now."),
        ("creating", {"snapshot": "s"}, ""),
        *((status, None, "") for status in ("creating", "modifying", "failing-over")),
    ],
)
def test_instance_is_added_only_to_a_cluster_that_is_or_will_be_running(frozen, status, restore, cause):
    change_document(frozen, CLUSTER, "shop", Status=status, _lab={"restore": restore})
    request = {**NEW_INSTANCE, **NEW_READER}
    if cause:
        code, message = frozen.rds.expect_error("CreateDBInstance", **request)
        assert (code, cause in message) == (CLUSTER_STATE, True)
    else:
        assert frozen.rds("CreateDBInstance", **request)["DBInstance"]["DBInstanceStatus"] == "creating"


def test_replica_without_its_key_starts_only_beside_its_source_and_blocks_its_deletion(frozen):
    lost = {"DBInstanceStatus": "inaccessible-encryption-credentials-recoverable"}
    change_document(frozen, INSTANCE, "ro", **lost, _lab={"recoverable_until": "2100-01-01T00:00:00.000Z"})
    deletion = {**PG, "SkipFinalSnapshot": True}
    assert_refused(
        frozen, "DeleteDBInstance", deletion, INSTANCE_STATE, "A replica of pg has lost its KMS key"
    )
    change_document(frozen, INSTANCE, "pg", DBInstanceStatus="stopped")
    assert_refused(
        frozen, "StartDBInstance", RO, INSTANCE_STATE, "pg is in stopped state: it must be available"
    )
    frozen.rds("DeleteDBInstance", **RO, SkipFinalSnapshot=True)
    assert frozen.rds("DeleteDBInstance", **deletion)["DBInstance"]["DBInstanceStatus"] == "deleting"


def test_custom_endpoint_name_is_unique_across_clusters(frozen):
    frozen.rds("CreateDBClusterEndpoint", **VALID_REQUESTS["CreateDBClusterEndpoint"])
    params = {"DBClusterIdentifier": "empty", "DBClusterEndpointIdentifier": "Reports"}
    assert_refused(
        frozen, "CreateDBClusterEndpoint", params, "DBClusterEndpointAlreadyExistsFault", "reports"
    )


def test_parameter_groups_must_be_of_the_engines_family(frozen):
    group = {"DBParameterGroupFamily": "aurora-mysql8.4", "Description": "of a test"}
    frozen.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="other", **group)
    frozen.rds("CreateDBParameterGroup", DBParameterGroupName="other", **group)
    cause = "other with DBParameterGroupFamily aurora-mysql8.4 can't be used"
    assert_refused(frozen, "CreateDBCluster", {"DBClusterParameterGroupName": "other"}, COMBINATION, cause)
    params = {"DBInstanceIdentifier": "shop-1", "DBParameterGroupName": "other"}
    assert_refused(frozen, "ModifyDBInstance", params, COMBINATION, "Family aurora-postgresql17")


def test_snapshot_is_not_deleted_while_it_is_used_or_if_it_is_automated(frozen):
    daily, code = {"DBSnapshotIdentifier": "daily"}, "InvalidDBSnapshotState"
    frozen.rds("CopyDBSnapshot", SourceDBSnapshotIdentifier="daily", TargetDBSnapshotIdentifier="copy")
    assert_refused(frozen, "DeleteDBSnapshot", daily, code, "daily is being restored or copied")
    assert frozen.rds("DeleteDBSnapshot", DBSnapshotIdentifier="copy")["DBSnapshot"]["Status"] == "deleted"
    started, canceled, deleted = frozen.event_messages("copy", "db-snapshot")
    assert ["daily" in text and "us-west-2" in text for text in (started, canceled, deleted)] == [
        True,
        True,
        False,
    ]
    frozen.rds("RestoreDBInstanceFromDBSnapshot", **NEW_INSTANCE, **daily)
    assert_refused(frozen, "DeleteDBSnapshot", daily, code, "daily is being restored or copied")
    change_document(frozen, INSTANCE_SNAPSHOT, "daily", SnapshotType="automated")
    assert_refused(frozen, "DeleteDBSnapshot", daily, code, "automated snapshots cannot be deleted")

    weekly = {"DBClusterSnapshotIdentifier": "weekly"}
    frozen.rds("CreateDBClusterSnapshot", **SHOP, **weekly)
    change_document(frozen, CLUSTER_SNAPSHOT, "weekly", SnapshotType="automated", Status="available")
    assert_refused(
        frozen, "DeleteDBClusterSnapshot", weekly, "InvalidDBClusterSnapshotStateFault", "Only manual"
    )


WORLD = {"GlobalClusterIdentifier": "world"}


@pytest.mark.parametrize(
    ("operation", "params", "code", "cause"),
    [
        ("DeleteDBCluster", {**SHOP, "SkipFinalSnapshot": True}, CLUSTER_STATE, "part of a global cluster"),
        ("ModifyGlobalCluster", {**WORLD, "EngineVersion": "18.6"}, COMBINATION, "An upgrade of a global"),
        (
            "ModifyGlobalCluster",
            {**WORLD, "NewGlobalClusterIdentifier": "1"},
            VALUE,
            "NewGlobalClusterIdentifier",
        ),
        (
            "FailoverGlobalCluster",
            {**WORLD, "TargetDbClusterIdentifier": "a", "AllowDataLoss": False, "Switchover": True},
            COMBINATION,
            "cannot be specified together",
        ),
        (
            "CreateBranch",
            {"SourceDBClusterIdentifier": "shop", "BranchName": "dev"},
            "InvalidBranchSource",
            "clusters in a global database",
        ),
        ("PromoteReadReplicaDBCluster", SHOP, CLUSTER_STATE, "not a read replica"),
    ],
)
def test_member_of_a_global_database_is_refused(frozen, operation, params, code, cause):
    frozen.rds("CreateGlobalCluster", **WORLD, SourceDBClusterIdentifier=f"{ARN}cluster:shop")
    assert_refused(frozen, operation, params, code, cause)


@pytest.mark.parametrize(
    ("operation", "params", "is_the_labs"),
    [
        ("CreateDBCluster", {"EnableLocalWriteForwarding": True}, True),
        ("CreateDBCluster", {"PubliclyAccessible": True}, False),
        ("CreateDBInstance", {"Engine": "mariadb"}, True),
        ("CreateDBInstance", {"Engine": "aurora-postgres"}, False),
        ("CreateDBInstance", {"DedicatedLogVolume": True}, True),
        ("CreateDBInstance", {"MultiTenant": True}, False),
    ],
)
def test_only_a_limit_of_the_lab_is_blamed_on_the_lab(frozen, operation, params, is_the_labs):
    _, message = frozen.rds.expect_error(operation, **VALID_REQUESTS[operation] | params)
    assert ("this local region" in message) == is_the_labs


@pytest.mark.parametrize("name", ["shop-2", "pg"])
@pytest.mark.parametrize("status", ["rebooting", "modifying"])
def test_instance_can_be_deleted_during_a_change(frozen, name, status):
    change_document(frozen, INSTANCE, name, DBInstanceStatus=status)
    response = frozen.rds("DeleteDBInstance", DBInstanceIdentifier=name, SkipFinalSnapshot=True)
    assert response["DBInstance"]["DBInstanceStatus"] == "deleting"


def test_db_snapshot_is_found_by_its_name_and_its_instance_together(frozen):
    for owner, count in ((PG, 1), (RO, 0)):
        assert (
            len(frozen.rds("DescribeDBSnapshots", DBSnapshotIdentifier="daily", **owner)["DBSnapshots"])
            == count
        )
