"""What RDS for PostgreSQL takes and refuses, member by member, and what it shows back. No server is needed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.rds_instances.windows import windows_overlap
from support.fakes.rds_instances import FakeRdsRegion, start_fake_rds_region
from support.waiting import eventually

ROLE = "arn:aws:iam::123456789012:role/monitoring"
VALUE, COMBINATION = "InvalidParameterValue", "InvalidParameterCombination"


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path) as region:
        yield region


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRdsRegion]:
    """For tests that leave nothing behind."""
    with start_fake_rds_region(tmp_path_factory.mktemp("shared")) as region:
        yield region


def test_what_aws_shows_of_a_new_instance(region: FakeRdsRegion) -> None:
    found = region.create_rds_instance("pg-1")
    assert (found["StorageType"], found["Iops"], found["StorageThroughput"]) == ("gp3", 3000, 125)
    assert found["PubliclyAccessible"] is True
    assert found["BackupRetentionPeriod"] == 1
    assert found["OptionGroupMemberships"] == [
        {"OptionGroupName": "default:postgres-17", "Status": "in-sync"}
    ]
    assert found["DBSubnetGroup"]["DBSubnetGroupName"] == "default"
    assert len(found["DBSubnetGroup"]["Subnets"]) == 3
    assert found["DBSubnetGroup"]["VpcId"].startswith("vpc-")
    assert found["DBParameterGroups"] == [
        {"DBParameterGroupName": "default.postgres17", "ParameterApplyStatus": "in-sync"}
    ]


@pytest.mark.parametrize(
    "size", ["db.t3.micro", "db.t4g.micro", "db.m6g.large", "db.t3.small", "db.m7g.xlarge"]
)
def test_the_usual_classes(region: FakeRdsRegion, size: str) -> None:
    assert region.create_rds_instance(DBInstanceClass=size, wait=False)["DBInstanceClass"] == size


def test_a_document_of_an_older_release_is_shown_with_what_it_lacks(region: FakeRdsRegion) -> None:
    region.create_rds_instance()

    def older(item: dict[str, Any]) -> None:
        for name in ("OptionGroupMemberships", "DBSubnetGroup", "DatabaseInsightsMode", "StorageThroughput"):
            del item[name]

    region.update_document("DBInstance", "pg", older)
    found = region.describe_instance()
    assert found["OptionGroupMemberships"][0]["OptionGroupName"] == "default:postgres-17"
    assert found["DBSubnetGroup"]["DBSubnetGroupName"] == "default"
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", AllocatedStorage=30, ApplyImmediately=True)
    assert region.wait_for_instance()["AllocatedStorage"] == 30


@pytest.mark.parametrize(
    ("asked", "code", "words"),
    [
        ({"MasterUserPassword": "short"}, VALUE, "from 8 to 128 characters"),
        ({"MasterUserPassword": "a" * 129}, VALUE, "from 8 to 128 characters"),
        ({"MasterUserPassword": "correct@horse"}, VALUE, "besides"),
        ({"StorageType": "io1", "AllocatedStorage": 100, "Iops": 100_000}, COMBINATION, "ratio"),
        ({"StorageType": "io1", "AllocatedStorage": 100}, COMBINATION, "requires iops"),
        ({"StorageType": "gp3", "Iops": 5000}, COMBINATION, "storage size less than 400"),
        ({"StorageType": "gp2", "Iops": 5000}, COMBINATION, "Invalid iops value"),
        ({"AllocatedStorage": 19}, COMBINATION, "Invalid storage size"),
        ({"MaxAllocatedStorage": 10}, COMBINATION, "greater than storage size"),
        ({"MaxAllocatedStorage": 21}, COMBINATION, "at least 10 percent"),
        ({"MonitoringInterval": 7}, VALUE, "MonitoringInterval"),
        ({"MonitoringInterval": 60}, COMBINATION, "A MonitoringRoleARN value is required"),
        ({"MonitoringRoleArn": ROLE}, COMBINATION, "other than 0"),
        ({"EngineLifecycleSupport": "nonsense"}, VALUE, "EngineLifecycleSupport"),
        ({"PerformanceInsightsRetentionPeriod": 94}, VALUE, "retention period"),
        ({"DatabaseInsightsMode": "advanced"}, COMBINATION, "465"),
        ({"EnableCloudwatchLogsExports": ["audit"]}, COMBINATION, "log types 'audit'"),
        ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported", "DUAL"),
        ({"DBSubnetGroupName": "nope"}, "DBSubnetGroupNotFoundFault", "nope"),
        ({"DBParameterGroupName": "nope"}, "DBParameterGroupNotFound", "nope"),
        ({"DBParameterGroupName": "default.aurora-postgresql17"}, COMBINATION, "postgres17"),
        ({"OptionGroupName": "nope"}, "OptionGroupNotFoundFault", "nope"),
        ({"CACertificateIdentifier": "nope"}, "CertificateNotFound", "nope"),
        ({"KmsKeyId": "nope"}, "KMSKeyNotAccessibleFault", "nope"),
        ({"DBInstanceClass": "db.serverless"}, VALUE, "db.serverless"),
        ({"Domain": "d-1234"}, COMBINATION, "Domain is not offered"),
        ({"ManageMasterUserPassword": True}, COMBINATION, "Secrets Manager"),
        ({"StorageType": "aurora"}, VALUE, ""),
        ({"AvailabilityZone": "us-west-2x"}, VALUE, ""),
        ({"BackupRetentionPeriod": 36}, VALUE, ""),
        ({"MultiAZ": True, "AvailabilityZone": "us-west-2a"}, COMBINATION, ""),
        ({"DBClusterIdentifier": "some"}, COMBINATION, ""),
        ({"EngineVersion": "9.6"}, COMBINATION, ""),
        ({"LicenseModel": "bring-your-own-license"}, COMBINATION, ""),
        (
            {"PreferredMaintenanceWindow": "wed:18:00-wed:22:00", "PreferredBackupWindow": "20:00-20:30"},
            VALUE,
            "must not overlap",
        ),
    ],
    ids=str,
)
def test_refused_at_creation(shared: FakeRdsRegion, asked: dict[str, Any], code: str, words: str) -> None:
    usual = {"Engine": "postgres", "DBInstanceClass": "db.t4g.micro", "AllocatedStorage": 20}
    login = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
    found = shared.rds.expect_error(
        "CreateDBInstance", DBInstanceIdentifier="pg", **{**usual, **login, **asked}
    )
    assert found[0] == code
    assert words in found[1]


def test_long_passwords_and_single_quotes_are_taken(region: FakeRdsRegion) -> None:
    region.create_rds_instance(MasterUserPassword="it's-" + "a" * 123, wait=False)


def test_storage_from_400_gib_on_can_have_more(region: FakeRdsRegion) -> None:
    found = region.create_rds_instance(AllocatedStorage=400, wait=False)
    assert (found["Iops"], found["StorageThroughput"]) == (12_000, 500)
    found = region.create_rds_instance(
        "more", StorageType="gp3", AllocatedStorage=400, Iops=20_000, StorageThroughput=600, wait=False
    )
    assert (found["Iops"], found["StorageThroughput"]) == (20_000, 600)


def test_storage_changes_once_in_six_hours(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    grow = {"DBInstanceIdentifier": "pg", "ApplyImmediately": True}
    region.clock.scale = 10.0  # on a busy machine, it would be over before anybody looks
    region.rds("ModifyDBInstance", **grow, AllocatedStorage=30)
    eventually(
        lambda: region.describe_instance()["DBInstanceStatus"] == "storage-optimization", "it is optimized"
    )
    region.clock.scale = 300.0
    # The instance is available meanwhile, but for its storage.
    region.rds("ModifyDBInstance", **grow, DBInstanceClass="db.t4g.small")
    assert region.wait_for_instance()["AllocatedStorage"] == 30
    code, message = region.rds.expect_error("ModifyDBInstance", **grow, AllocatedStorage=40)
    assert (code, "previous storage change" in message) == (COMBINATION, True)
    region.rds("ModifyDBInstance", **grow, AllocatedStorage=30, MonitoringInterval=0)


def test_what_changes_at_once(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    groups = [{"VpcSecurityGroupId": "sg-11111111", "Status": "active"}]
    for asked, shown in (
        ({"VpcSecurityGroupIds": ["sg-11111111"]}, {"VpcSecurityGroups": groups}),
        ({"MaxAllocatedStorage": 100}, {"MaxAllocatedStorage": 100}),
        ({"BackupRetentionPeriod": 9}, {"BackupRetentionPeriod": 9}),
        (
            {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE},
            {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE},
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
        found = region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", **asked)["DBInstance"]
        assert {name: found[name] for name in shown} == shown
        assert found["PendingModifiedValues"] == {}
    assert "MonitoringRoleArn" not in region.describe_instance()
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", MaxAllocatedStorage=20)
    assert "MaxAllocatedStorage" not in region.describe_instance(), "as large as the storage: turned off"


def test_what_waits_unless_it_is_asked_for_at_once(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    for asked, name, value in (
        ({"BackupRetentionPeriod": 0}, "BackupRetentionPeriod", 0),
        ({"DBInstanceClass": "db.t4g.small"}, "DBInstanceClass", "db.t4g.small"),
        ({"NewDBInstanceIdentifier": "other"}, "DBInstanceIdentifier", "other"),
        ({"AllocatedStorage": 21}, "AllocatedStorage", 22),  # At least a tenth more (API).
    ):
        found = region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", **asked)["DBInstance"]
        assert found["PendingModifiedValues"][name] == value
        assert found[name] != value
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True)
    found = region.wait_for_instance("other")
    assert found["PendingModifiedValues"] == {}
    assert found["BackupRetentionPeriod"] == 0
    assert found["DBInstanceClass"] == "db.t4g.small"


def test_a_renamed_instance_keeps_its_tags_and_its_replicas(region: FakeRdsRegion) -> None:
    region.create_rds_instance(Tags=[{"Key": "course", "Value": "aurora"}])
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg")
    region.wait_for_instance("rr")
    region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="pg", NewDBInstanceIdentifier="new", ApplyImmediately=True
    )
    found = region.wait_for_instance("new")
    resource = [{"Name": "dbi-resource-id", "Values": [found["DbiResourceId"]]}]
    assert region.rds("DescribeDBInstances", Filters=resource)["DBInstances"] == [found]
    assert found["Endpoint"]["Address"].startswith("new.")
    assert found["TagList"] == [{"Key": "course", "Value": "aurora"}]
    assert found["ReadReplicaDBInstanceIdentifiers"] == ["rr"]
    assert region.wait_for_instance("rr")["ReadReplicaSourceDBInstanceIdentifier"] == "new"
    assert (
        region.rds.expect_error("DescribeDBInstances", DBInstanceIdentifier="pg")[0] == "DBInstanceNotFound"
    )


def test_refused_at_a_change(region: FakeRdsRegion) -> None:
    region.create_rds_instance(StorageType="io1", AllocatedStorage=100, Iops=1000)
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="other", DBSubnetGroupDescription="x", SubnetIds=subnets
    )
    for asked, code in (
        ({"AllocatedStorage": 200}, COMBINATION),
        ({"MonitoringInterval": 60}, COMBINATION),
        ({"DBSubnetGroupName": "other"}, "InvalidVPCNetworkStateFault"),
        ({"EngineVersion": "9.6"}, COMBINATION),
        ({"TagSpecifications": [{"ResourceType": "auto-backup"}]}, COMBINATION),
        ({"PreferredMaintenanceWindow": "wed:09:00-wed:10:00"}, VALUE),
    ):
        assert region.rds.expect_error("ModifyDBInstance", DBInstanceIdentifier="pg", **asked)[0] == code, (
            asked
        )


def test_what_an_instance_is_not_for_is_refused(region: FakeRdsRegion) -> None:
    region.create_rds_instance(DeletionProtection=True, BackupRetentionPeriod=0)
    region.create_cluster("shop")
    mine, member = {"DBInstanceIdentifier": "pg"}, {"DBInstanceIdentifier": "shop-1"}
    replica = {"DBInstanceIdentifier": "rr"}
    with pytest.raises(AwsError, match="DBInstanceAlreadyExists"):
        region.create_rds_instance()
    for operation, asked, code in (
        ("DeleteDBInstance", {**mine, "SkipFinalSnapshot": True}, COMBINATION),
        ("DeleteDBInstance", mine, COMBINATION),
        ("PromoteReadReplica", mine, "InvalidDBInstanceState"),
        ("StartDBInstance", mine, "InvalidDBInstanceState"),
        ("ModifyDBInstance", {**mine, "AllocatedStorage": 10}, COMBINATION),
        # A source of replicas has backups (API `CreateDBInstanceReadReplica`).
        (
            "CreateDBInstanceReadReplica",
            {**replica, "SourceDBInstanceIdentifier": "pg"},
            "InvalidDBInstanceState",
        ),
        # What is for one kind is refused for the other.
        ("StopDBInstance", member, COMBINATION),
        ("StartDBInstance", member, COMBINATION),
        ("CreateDBInstanceReadReplica", {**replica, "SourceDBInstanceIdentifier": "shop-1"}, COMBINATION),
        ("PromoteReadReplica", member, "InvalidDBInstanceState"),
    ):
        assert region.rds.expect_error(operation, **asked)[0] == code, (operation, asked)
    for name, value, found in (("db-cluster-id", "shop", "shop-1"), ("engine", "postgres", "pg")):
        shown = region.rds("DescribeDBInstances", Filters=[{"Name": name, "Values": [value]}])["DBInstances"]
        assert [item["DBInstanceIdentifier"] for item in shown] == [found]


def test_a_replica_has_its_sources_settings(region: FakeRdsRegion) -> None:
    region.create_rds_instance(
        AutoMinorVersionUpgrade=False, AllocatedStorage=30, PreferredBackupWindow="01:00-01:30"
    )
    made = region.rds(
        "CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg"
    )
    found = made["DBInstance"]
    assert found["AutoMinorVersionUpgrade"] is False
    assert found["PreferredBackupWindow"] == "01:00-01:30"
    assert (found["AllocatedStorage"], found["DBInstanceClass"]) == (30, "db.t4g.micro")
    assert found["BackupRetentionPeriod"] == 0
    refused = region.rds.expect_error(
        "CreateDBInstanceReadReplica",
        DBInstanceIdentifier="rr2",
        SourceDBInstanceIdentifier="pg",
        DBParameterGroupName="mine",
    )
    assert refused[0] == COMBINATION


def test_deleting_a_source_leaves_its_replica_behind(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="rr", SourceDBInstanceIdentifier="pg")
    region.wait_for_instance("rr")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    assert "ReadReplicaSourceDBInstanceIdentifier" not in region.wait_for_instance("rr")


def test_a_subnet_group_in_use_is_not_deleted(region: FakeRdsRegion) -> None:
    subnets = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="net", DBSubnetGroupDescription="x", SubnetIds=subnets
    )
    found = region.create_rds_instance("pg-3", DBSubnetGroupName="NET")
    assert [item["SubnetIdentifier"] for item in found["DBSubnetGroup"]["Subnets"]] == subnets
    assert found["PubliclyAccessible"] is False
    code, message = region.rds.expect_error("DeleteDBSubnetGroup", DBSubnetGroupName="net")
    assert code == "InvalidDBSubnetGroupStateFault"
    assert "database instance: pg-3" in message
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg-3", SkipFinalSnapshot=True)
    region.wait_until_deleted("pg-3")
    region.rds("DeleteDBSubnetGroup", DBSubnetGroupName="net")


def test_option_groups_are_records(region: FakeRdsRegion) -> None:
    asked = {"EngineName": "postgres", "MajorEngineVersion": "17", "OptionGroupDescription": "of a test"}
    made = region.rds("CreateOptionGroup", OptionGroupName="Mine", **asked)["OptionGroup"]
    assert (made["OptionGroupName"], made["Options"]) == ("mine", [])
    listed = region.rds("DescribeOptionGroups", EngineName="postgres")["OptionGroupsList"]
    assert [item["OptionGroupName"] for item in listed] == ["default:postgres-17", "mine"]
    assert (
        region.rds.expect_error("CreateOptionGroup", OptionGroupName="mine", **asked)[0]
        == "OptionGroupAlreadyExistsFault"
    )
    found = region.create_rds_instance(OptionGroupName="mine")
    assert found["OptionGroupMemberships"] == [{"OptionGroupName": "mine", "Status": "in-sync"}]
    for name in ("mine", "default:postgres-17"):
        assert (
            region.rds.expect_error("DeleteOptionGroup", OptionGroupName=name)[0]
            == "InvalidOptionGroupStateFault"
        )
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", OptionGroupName="default:postgres-17")
    region.rds("AddTagsToResource", ResourceName=made["OptionGroupArn"], Tags=[{"Key": "a", "Value": "b"}])
    region.rds("DeleteOptionGroup", OptionGroupName="mine")
    assert (
        region.rds.expect_error("DescribeOptionGroups", OptionGroupName="mine")[0]
        == "OptionGroupNotFoundFault"
    )


@pytest.mark.parametrize(
    ("backup", "maintenance", "meet"),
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
def test_whether_two_windows_meet(backup: str, maintenance: str, *, meet: bool) -> None:
    assert windows_overlap(backup, maintenance) is meet
