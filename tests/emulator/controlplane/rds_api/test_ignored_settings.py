"""A setting that the lab doesn't apply gets an event. One whose loss would cost data is refused."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.read_back import PROXY

ROLE = "arn:aws:iam::123456789012:role/shop"


def ignored(region):
    """Return the source and the first word of each such event."""
    return [
        (event["SourceType"], event["SourceIdentifier"], event["Message"].partition(" has no effect")[0])
        for event in region.store.events()
        if " has no effect in the lab" in event["Message"]
    ]


def test_each_ignored_setting_gets_an_event_on_its_resource(fake_region):
    fake_region.create_cluster("shop", AutoMinorVersionUpgrade=False, DatabaseInsightsMode="standard")
    fake_region.create_rds_instance("old", MonitoringInterval=0)
    assert ignored(fake_region) == []

    fake_region.rds("AddRoleToDBCluster", DBClusterIdentifier="Shop", RoleArn=ROLE, FeatureName="s3Import")
    monitoring = {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE}
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **monitoring)
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="old", MaxAllocatedStorage=500)
    fake_region.rds("CreateDBProxy", DBProxyName="pool", **{**PROXY, "DebugLogging": True})
    with pytest.raises(AwsError):
        fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="gone", **monitoring)
    assert ignored(fake_region) == [
        ("db-cluster", "shop", "The IAM role"),
        ("db-instance", "shop-1", "MonitoringInterval"),
        ("db-instance", "old", "MaxAllocatedStorage"),
        ("db-proxy", "pool", "DebugLogging"),
        ("db-proxy", "pool", "RoleArn"),
    ]


def test_ignored_parameter_value_gets_an_event_when_it_changes(fake_region):
    group = {"DBClusterParameterGroupName": "mine"}
    family = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "mine"}
    fake_region.rds("CreateDBClusterParameterGroup", **group, **family)
    fake_region.create_cluster("shop", **group)
    values = {"lc_monetary": "de_DE.UTF-8", "lc_time": "C", "rds.log_retention_period": "1440"}
    parameters = [
        {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "immediate"}
        for name, value in values.items()
    ]
    fake_region.rds("ModifyDBClusterParameterGroup", **group, Parameters=parameters)
    fake_region.wait_for_event(
        "shop-1", "no effect in the lab: lc_monetary = de_DE.UTF-8, rds.log_retention_period = 1440."
    )


def test_request_to_keep_the_backup_of_an_rds_instance_is_refused(fake_region):
    delete = {"SkipFinalSnapshot": True, "DeleteAutomatedBackups": False}
    fake_region.create_rds_instance("old", BackupRetentionPeriod=7)
    with pytest.raises(AwsError, match=r"not offered by this local region.*FinalDBSnapshotIdentifier"):
        fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="old", **delete)
    assert fake_region.describe_instance("old")["DBInstanceStatus"] != "deleting"

    fake_region.create_rds_instance("scratch", BackupRetentionPeriod=0)
    response = fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="scratch", **delete)
    assert response["DBInstance"]["DBInstanceStatus"] == "deleting"


def test_minor_upgrade_refuses_an_instance_parameter_group(fake_region):
    fake_region.create_cluster("shop", EngineVersion="17.9")
    with pytest.raises(AwsError, match="can only be specified for a major engine version upgrade"):
        fake_region.rds(
            "ModifyDBCluster",
            DBClusterIdentifier="shop",
            EngineVersion="17.11",
            DBInstanceParameterGroupName="default.aurora-postgresql17",
        )
