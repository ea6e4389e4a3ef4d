"""Validation and defaults of the request parameters of RDS instances, on a fake data plane."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.state.validation import windows_overlap
from support.fakes.documents import store_security_groups
from support.fakes.region import FakeRegion
from support.waiting import eventually

ROLE_ARN = "arn:aws:iam::123456789012:role/monitoring"
INVALID_VALUE, INVALID_COMBINATION = "InvalidParameterValue", "InvalidParameterCombination"


@pytest.fixture
def region(fake_region: FakeRegion) -> FakeRegion:
    return fake_region


@pytest.mark.parametrize(
    "instance_class", ["db.t3.micro", "db.t4g.micro", "db.m6g.large", "db.t3.small", "db.m7g.xlarge"]
)
def test_common_instance_classes_are_accepted(region: FakeRegion, instance_class: str) -> None:
    assert (
        region.create_rds_instance(DBInstanceClass=instance_class, wait=False)["DBInstanceClass"]
        == instance_class
    )


@pytest.mark.extended
@pytest.mark.parametrize(
    ("params", "code", "message"),
    [
        ({"MasterUserPassword": "short"}, INVALID_VALUE, "shorter than 8 characters"),
        ({"MasterUserPassword": "correct@horse"}, INVALID_VALUE, "besides"),
        ({"StorageType": "io1", "AllocatedStorage": 100, "Iops": 100_000}, INVALID_COMBINATION, "ratio"),
        ({"StorageType": "io1", "AllocatedStorage": 100}, INVALID_COMBINATION, "requires iops"),
        ({"StorageType": "gp3", "Iops": 5000}, INVALID_COMBINATION, "storage size less than 400"),
        ({"StorageType": "gp2", "Iops": 5000}, INVALID_COMBINATION, "Invalid iops value"),
        ({"StorageType": "gp3", "AllocatedStorage": 19}, INVALID_COMBINATION, "Invalid storage size"),
        ({"MaxAllocatedStorage": 10}, INVALID_COMBINATION, "greater than storage size"),
        ({"MaxAllocatedStorage": 21}, INVALID_COMBINATION, "at least 10 percent"),
        ({"MonitoringInterval": 7}, INVALID_VALUE, "MonitoringInterval"),
        ({"MonitoringInterval": 60}, INVALID_COMBINATION, "A MonitoringRoleARN value is required"),
        ({"MonitoringRoleArn": ROLE_ARN}, INVALID_COMBINATION, "other than 0"),
        ({"PerformanceInsightsRetentionPeriod": 94}, INVALID_VALUE, "retention period"),
        ({"DatabaseInsightsMode": "advanced"}, INVALID_COMBINATION, "465"),
        ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported", "DUAL"),
        ({"DBParameterGroupName": "nope"}, "DBParameterGroupNotFound", "nope"),
        ({"OptionGroupName": "nope"}, "OptionGroupNotFoundFault", "nope"),
        ({"KmsKeyId": "nope", "StorageEncrypted": True}, "KMSKeyNotAccessibleFault", "nope"),
        ({"Domain": "d-1234"}, INVALID_COMBINATION, "Domain is not offered"),
        ({"ManageMasterUserPassword": True}, INVALID_COMBINATION, "can't specify MasterUserPassword"),
        ({"StorageType": "aurora"}, "StorageTypeNotSupported", ""),
        ({"DBClusterIdentifier": "some"}, INVALID_COMBINATION, ""),
        ({"EngineVersion": "9.6"}, INVALID_COMBINATION, ""),
        (
            {"PreferredMaintenanceWindow": "wed:18:00-wed:22:00", "PreferredBackupWindow": "20:00-20:30"},
            INVALID_VALUE,
            "must not overlap",
        ),
    ],
    ids=str,
)
def test_create_instance_rejects_invalid_parameters(
    idle_region: FakeRegion, params: dict[str, Any], code: str, message: str
) -> None:
    defaults = {"Engine": "postgres", "DBInstanceClass": "db.t4g.micro", "AllocatedStorage": 20}
    login = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
    error = idle_region.rds.expect_error(
        "CreateDBInstance", DBInstanceIdentifier="pg", **{**defaults, **login, **params}
    )
    assert error[0] == code
    assert message in error[1]


def test_gp3_from_400_gib_has_higher_baseline_and_accepts_custom_iops(region: FakeRegion) -> None:
    instance = region.create_rds_instance(AllocatedStorage=400, wait=False)
    assert (instance["Iops"], instance["StorageThroughput"]) == (12_000, 500)
    instance = region.create_rds_instance(
        "more", StorageType="gp3", AllocatedStorage=400, Iops=20_000, StorageThroughput=600, wait=False
    )
    assert (instance["Iops"], instance["StorageThroughput"]) == (20_000, 600)


def test_second_storage_change_within_six_hours_is_rejected(region: FakeRegion) -> None:
    region.create_rds_instance()
    grow = {"DBInstanceIdentifier": "pg", "ApplyImmediately": True}
    region.clock.scale = 10.0  # Slow enough that a busy machine doesn't miss the status.
    region.rds("ModifyDBInstance", **grow, AllocatedStorage=30)
    eventually(
        lambda: region.describe_instance()["DBInstanceStatus"] == "storage-optimization",
        "storage optimization has started",
    )
    region.clock.scale = 300.0
    # Other modifications are allowed during storage optimization.
    region.rds("ModifyDBInstance", **grow, DBInstanceClass="db.t4g.small")
    assert region.wait_for_instance()["AllocatedStorage"] == 30
    code, message = region.rds.expect_error("ModifyDBInstance", **grow, AllocatedStorage=40)
    assert (code, "previous storage change" in message) == (INVALID_COMBINATION, True)
    region.rds("ModifyDBInstance", **grow, AllocatedStorage=30, MonitoringInterval=0)


def test_online_modifications_take_effect_without_apply_immediately(region: FakeRegion) -> None:
    region.create_rds_instance()
    store_security_groups(region, "sg-11111111")
    groups = [{"VpcSecurityGroupId": "sg-11111111", "Status": "active"}]
    for params, expected in (
        ({"VpcSecurityGroupIds": ["sg-11111111"]}, {"VpcSecurityGroups": groups}),
        ({"MaxAllocatedStorage": 100}, {"MaxAllocatedStorage": 100}),
        ({"BackupRetentionPeriod": 9}, {"BackupRetentionPeriod": 9}),
        (
            {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE_ARN},
            {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE_ARN},
        ),
        ({"MonitoringInterval": 0}, {"MonitoringInterval": 0}),
        ({"EnablePerformanceInsights": True}, {"PerformanceInsightsEnabled": True}),
        (
            {"CloudwatchLogsExportConfiguration": {"EnableLogTypes": ["upgrade", "postgresql"]}},
            {"EnabledCloudwatchLogsExports": ["postgresql", "upgrade"]},
        ),
        (
            {"CloudwatchLogsExportConfiguration": {"DisableLogTypes": ["upgrade"]}},
            {"EnabledCloudwatchLogsExports": ["postgresql"]},
        ),
        ({"PreferredBackupWindow": "01:00-01:30"}, {"PreferredBackupWindow": "01:00-01:30"}),
    ):
        instance = region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", **params)["DBInstance"]
        assert {name: instance[name] for name in expected} == expected
        assert instance["PendingModifiedValues"] == {}
    assert "MonitoringRoleArn" not in region.describe_instance()
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", MaxAllocatedStorage=20)
    assert "MaxAllocatedStorage" not in region.describe_instance(), (
        "a maximum equal to the storage turns autoscaling off"
    )


def test_disruptive_modifications_stay_pending_until_apply_immediately(region: FakeRegion) -> None:
    region.create_rds_instance()
    for params, name, value in (
        ({"BackupRetentionPeriod": 0}, "BackupRetentionPeriod", 0),
        ({"DBInstanceClass": "db.t4g.small"}, "DBInstanceClass", "db.t4g.small"),
        ({"NewDBInstanceIdentifier": "other"}, "DBInstanceIdentifier", "other"),
        # Rounded up to an increase of 10% (API reference).
        (
            {"AllocatedStorage": 22},
            "AllocatedStorage",
            22,
        ),
    ):
        instance = region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", **params)["DBInstance"]
        assert instance["PendingModifiedValues"][name] == value
        assert instance[name] != value
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True)
    instance = region.wait_for_instance("other")
    assert instance["PendingModifiedValues"] == {}
    assert instance["BackupRetentionPeriod"] == 0
    assert instance["DBInstanceClass"] == "db.t4g.small"


def test_renamed_instance_keeps_tags_and_replicas(region: FakeRegion) -> None:
    region.create_rds_instance(Tags=[{"Key": "course", "Value": "aurora"}])
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg")
    region.wait_for_instance("rr")
    region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="pg", NewDBInstanceIdentifier="new", ApplyImmediately=True
    )
    instance = region.wait_for_instance("new")
    resource = [{"Name": "dbi-resource-id", "Values": [instance["DbiResourceId"]]}]
    assert region.rds("DescribeDBInstances", Filters=resource)["DBInstances"] == [instance]
    assert instance["Endpoint"]["Address"].startswith("new.")
    assert instance["TagList"] == [{"Key": "course", "Value": "aurora"}]
    assert instance["ReadReplicaDBInstanceIdentifiers"] == ["rr"]
    assert region.wait_for_instance("rr")["ReadReplicaSourceDBInstanceIdentifier"] == "new"
    assert (
        region.rds.expect_error("DescribeDBInstances", DBInstanceIdentifier="pg")[0] == "DBInstanceNotFound"
    )


def test_modify_instance_rejects_invalid_parameters(region: FakeRegion) -> None:
    region.create_rds_instance(StorageType="io1", AllocatedStorage=100, Iops=1000)
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="other", DBSubnetGroupDescription="x", SubnetIds=subnets
    )
    for params, code in (
        ({"AllocatedStorage": 200}, INVALID_COMBINATION),
        ({"MonitoringInterval": 60}, INVALID_COMBINATION),
        ({"DBSubnetGroupName": "other"}, "InvalidVPCNetworkStateFault"),
        ({"EngineVersion": "9.6"}, INVALID_COMBINATION),
        ({"TagSpecifications": [{"ResourceType": "auto-backup"}]}, INVALID_COMBINATION),
        ({"PreferredMaintenanceWindow": "wed:09:00-wed:10:00"}, INVALID_VALUE),
    ):
        assert region.rds.expect_error("ModifyDBInstance", DBInstanceIdentifier="pg", **params)[0] == code, (
            params
        )


def test_actions_invalid_for_instance_state_or_kind_are_rejected(region: FakeRegion) -> None:
    region.create_rds_instance(DeletionProtection=True, BackupRetentionPeriod=0)
    region.create_cluster("shop")
    rds_instance, member = {"DBInstanceIdentifier": "pg"}, {"DBInstanceIdentifier": "shop-1"}
    replica = {"DBInstanceIdentifier": "rr"}
    with pytest.raises(AwsError, match="DBInstanceAlreadyExists"):
        region.create_rds_instance()
    for operation, params, code in (
        ("DeleteDBInstance", {**rds_instance, "SkipFinalSnapshot": True}, INVALID_COMBINATION),
        ("DeleteDBInstance", rds_instance, INVALID_COMBINATION),
        ("PromoteReadReplica", rds_instance, "InvalidDBInstanceState"),
        ("StartDBInstance", rds_instance, "InvalidDBInstanceState"),
        ("ModifyDBInstance", {**rds_instance, "AllocatedStorage": 10}, INVALID_COMBINATION),
        # A replica's source must have backups (API `CreateDBInstanceReadReplica`).
        (
            "CreateDBInstanceReadReplica",
            {**replica, "SourceDBInstanceIdentifier": "pg"},
            "InvalidDBInstanceState",
        ),
        # Actions for RDS instances are rejected for members of an Aurora cluster.
        ("StopDBInstance", member, INVALID_COMBINATION),
        ("StartDBInstance", member, INVALID_COMBINATION),
        (
            "CreateDBInstanceReadReplica",
            {**replica, "SourceDBInstanceIdentifier": "shop-1"},
            INVALID_COMBINATION,
        ),
        ("PromoteReadReplica", member, "InvalidDBInstanceState"),
    ):
        assert region.rds.expect_error(operation, **params)[0] == code, (operation, params)
    for name, value, expected_id in (("db-cluster-id", "shop", "shop-1"), ("engine", "postgres", "pg")):
        instances = region.rds("DescribeDBInstances", Filters=[{"Name": name, "Values": [value]}])[
            "DBInstances"
        ]
        assert [item["DBInstanceIdentifier"] for item in instances] == [expected_id]


def test_deleting_source_triggers_replica_promotion(region: FakeRegion) -> None:
    region.create_rds_instance()
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg")
    region.wait_for_instance("rr")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    assert "ReadReplicaSourceDBInstanceIdentifier" not in region.wait_for_instance("rr")


def test_subnet_group_cannot_be_deleted_while_instance_uses_it(region: FakeRegion) -> None:
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="net", DBSubnetGroupDescription="x", SubnetIds=subnets
    )
    instance = region.create_rds_instance("pg-3", DBSubnetGroupName="NET")
    assert [item["SubnetIdentifier"] for item in instance["DBSubnetGroup"]["Subnets"]] == subnets
    assert instance["PubliclyAccessible"] is False
    code, message = region.rds.expect_error("DeleteDBSubnetGroup", DBSubnetGroupName="net")
    assert code == "InvalidDBSubnetGroupStateFault"
    assert "database instance: pg-3" in message
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg-3", SkipFinalSnapshot=True)
    region.wait_until_deleted("pg-3")
    region.rds("DeleteDBSubnetGroup", DBSubnetGroupName="net")


def test_option_group_can_be_created_and_attached_but_not_deleted_in_use(region: FakeRegion) -> None:
    params = {"EngineName": "postgres", "MajorEngineVersion": "17", "OptionGroupDescription": "of a test"}
    group = region.rds("CreateOptionGroup", OptionGroupName="Mine", **params)["OptionGroup"]
    assert (group["OptionGroupName"], group["Options"]) == ("mine", [])
    listed = region.rds("DescribeOptionGroups", EngineName="postgres")["OptionGroupsList"]
    assert [item["OptionGroupName"] for item in listed] == ["default:postgres-17", "mine"]
    assert (
        region.rds.expect_error("CreateOptionGroup", OptionGroupName="mine", **params)[0]
        == "OptionGroupAlreadyExistsFault"
    )
    instance = region.create_rds_instance(OptionGroupName="mine")
    assert instance["OptionGroupMemberships"] == [{"OptionGroupName": "mine", "Status": "in-sync"}]
    for name in ("mine", "default:postgres-17"):
        assert (
            region.rds.expect_error("DeleteOptionGroup", OptionGroupName=name)[0]
            == "InvalidOptionGroupStateFault"
        )
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", OptionGroupName="default:postgres-17")
    region.rds("AddTagsToResource", ResourceName=group["OptionGroupArn"], Tags=[{"Key": "a", "Value": "b"}])
    region.rds("DeleteOptionGroup", OptionGroupName="mine")
    assert (
        region.rds.expect_error("DescribeOptionGroups", OptionGroupName="mine")[0]
        == "OptionGroupNotFoundFault"
    )


@pytest.mark.parametrize(
    ("backup", "maintenance", "overlaps"),
    [
        ("09:00-09:30", "sun:10:00-sun:10:30", False),
        ("09:00-10:00", "sun:10:00-sun:10:30", False),
        ("09:00-10:01", "sun:10:00-sun:10:30", True),
        ("23:30-00:30", "mon:00:00-mon:00:30", True),
        ("23:30-00:30", "sun:23:00-mon:00:00", True),
        ("00:00-00:30", "sun:23:00-mon:00:00", False),
        ("12:00-12:30", "wed:00:00-thu:00:00", True),
    ],
)
def test_overlap_of_backup_and_maintenance_windows_is_detected(
    backup: str, maintenance: str, *, overlaps: bool
) -> None:
    assert windows_overlap(backup, maintenance) is overlaps
