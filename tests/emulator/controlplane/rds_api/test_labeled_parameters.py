"""Tests that no parameter that a `RequestRules` table labels `applied` or `recorded` is ignored.

Each one needs a case. `READ_BACKS` send values other than the defaults, and read them back with a Describe call.
The functions with `@covers` assert the effects of the other parameters.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, patch

import pytest

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.server import start_http_server
from aurora_lab.emulator.controlplane.api_coverage import _find_request_rules
from aurora_lab.emulator.controlplane.blue_green import provisioning
from aurora_lab.emulator.controlplane.blue_green.controller import BlueGreenController
from aurora_lab.emulator.controlplane.clusters import upgrade_steps
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.data_api import connect
from aurora_lab.emulator.controlplane.data_api.provider import DataApiProvider
from aurora_lab.emulator.controlplane.data_api.session import StatementResult
from aurora_lab.emulator.controlplane.data_api.statements import Statement
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DELETED_DSQL_CLUSTER, DSQL_CLUSTER
from aurora_lab.emulator.controlplane.interfaces import HttpApplications
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.kms_keys import KMS_KEY
from aurora_lab.emulator.dataplane.types import RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from support.api.operations import ValidatingClient
from support.api.stub_server import boto_client
from support.fakes.mysql_clusters import MYSQL, create_mysql_with_writer
from support.fakes.parameter_cases import (
    TABLES,
    NoEffect,
    Only,
    ReadBack,
    Resource,
    Scenario,
    Shown,
    labeled_params,
)
from support.fakes.read_back import (
    AURORA,
    AUTH,
    NO_EXTENDED_SUPPORT,
    PROXY,
    ROLE_ARN,
    SECRET_ARN,
    SUBNETS,
    TAGS,
    Params,
    ReadBackRegion,
)
from support.fakes.region import MASTER_LOGIN, FakePlane
from support.waiting import eventually

ARN = "arn:aws:rds:us-west-2:123456789012"
KEY = "arn:aws:kms:us-west-2:123456789012:key/own"
GROUPS = ["sg-0fedcba9876543210"]
THREE_SUBNETS = [*SUBNETS, "subnet-0c0000000000000c0"]
PASSWORD = "another-horse-7"
OLD_MINOR, NEXT_MAJOR = "17.9", "18.6"
SHOP, PG, NOW = {"DBClusterIdentifier": "shop"}, {"DBInstanceIdentifier": "pg"}, {"ApplyImmediately": True}
NEW_CLUSTER = {"Engine": AURORA, **MASTER_LOGIN}
MIN_PAGE_SIZE = 20

CLUSTER = Resource("DBCluster", "DBClusterIdentifier", "shop")
SOURCE_CLUSTER = Resource("DBCluster", "DBClusterIdentifier", "source")
MEMBER = Resource("DBInstance", "DBInstanceIdentifier", "shop-1")
RDS_INSTANCE = Resource("DBInstance", "DBInstanceIdentifier", "pg")
ENDPOINT = Resource("DBClusterEndpoint", "DBClusterEndpointIdentifier", "custom")
DB_PROXY = Resource("DBProxy", "DBProxyName", "px")
PROXY_ENDPOINT = Resource("DBProxyEndpoint", "DBProxyEndpointName", "extra")


@pytest.fixture
def lab(read_back_region: ReadBackRegion, monkeypatch: pytest.MonkeyPatch) -> ReadBackRegion:
    """The region with a KMS key, the subnet group `wide`, and fakes for the steps that need real servers."""
    region, restore_volume = read_back_region.region, FakePlane.restore_volume
    key = {"Arn": KEY, "Aliases": [], "KeyState": "Enabled", "KeySpec": "SYMMETRIC_DEFAULT"}
    region.store.put(KMS_KEY, "own", key)
    region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="wide", DBSubnetGroupDescription="-", SubnetIds=THREE_SUBNETS
    )

    def record_restore(plane: Any, source: RestoreSource, *args: Any) -> None:
        plane.restore_source = source
        restore_volume(plane, source, *args)

    def change_version(controller: Any, cluster: Any, record: Any, _writer: Any) -> bool:
        upgrade_steps._record_new_version(controller, cluster, record)
        return True

    for version in (OLD_MINOR, NEXT_MAJOR):
        region.engines.get_or_install(version).template = region.engines.default.template
    layout = SimpleNamespace(upgraded=region.home.data / "upgraded")
    monkeypatch.setattr(FakePlane, "layout", layout, raising=False)
    monkeypatch.setattr(FakePlane, "restore_source", None, raising=False)
    monkeypatch.setattr(FakePlane, "restore_volume", record_restore)
    monkeypatch.setattr(upgrade_steps, "_change_version", change_version)
    # A fake cluster's restore window ends in 1970, so its retained backup would expire at once.
    monkeypatch.setattr(ClusterSnapshotController, "_expire_retained_backup", lambda *_: None)
    monkeypatch.setattr(
        "aurora_lab.emulator.controlplane.replica_clusters.steps.reconcile_replica_cluster", lambda *_: False
    )
    return read_back_region


# Probes


def plane(lab: ReadBackRegion, resource: Params) -> Any:
    return lab.region.planes[resource.get("DbClusterResourceId") or resource["DbiResourceId"]]


def server_password(lab: ReadBackRegion, resource: Params) -> Any:
    return plane(lab, resource).passwords.get(resource["MasterUsername"])


def master_uses_iam(lab: ReadBackRegion, cluster: Params) -> bool:
    return cluster["MasterUsername"] in plane(lab, cluster).iam_users


def listed_tags(lab: ReadBackRegion, resource: Params, arn_field: str) -> Any:
    return lab.rds("ListTagsForResource", ResourceName=resource[arn_field])["TagList"]


def backup_tags(lab: ReadBackRegion, cluster: Params) -> Any:
    backup = lab.describe("DBClusterAutomatedBackup", {"DBClusterIdentifier": cluster["DBClusterIdentifier"]})
    return listed_tags(lab, dict(backup or {}), "DBClusterAutomatedBackupsArn")


def tags_of(kind: str) -> Shown:
    return Shown(TAGS, partial(listed_tags, arn_field=f"{kind}Arn"))


def free_port(_lab: ReadBackRegion) -> int:
    return find_free_port()


# Prerequisites


def create_source_cluster(lab: ReadBackRegion, mysql: bool = False) -> None:
    """Create the cluster `source` and its snapshot `saved`. Copies of them have the database `origin`."""
    common: Params = {"DatabaseName": "origin", "StorageEncrypted": True}
    if mysql:
        create_mysql_with_writer(lab.region, "source", BacktrackWindow=60, **common)
    else:
        lab.region.create_cluster("source", EngineVersion=OLD_MINOR, **common)
    lab.rds("CreateDBClusterSnapshot", DBClusterIdentifier="source", DBClusterSnapshotIdentifier="saved")
    lab.wait_available("DBClusterSnapshot", {"DBClusterSnapshotIdentifier": "saved"})


create_mysql_source = partial(create_source_cluster, mysql=True)


def create_pg(lab: ReadBackRegion) -> None:
    # In the subnet group `wide`, an instance isn't public by default either.
    lab.region.create_rds_instance("pg", PubliclyAccessible=False)


def create_source_instance(lab: ReadBackRegion) -> None:
    """Create `pg`, and the instance `source` with its snapshot `saved`. Copies of them have the database `origin`."""
    create_pg(lab)
    lab.region.create_rds_instance("source", DBName="origin", StorageEncrypted=True)
    lab.rds("CreateDBSnapshot", DBInstanceIdentifier="source", DBSnapshotIdentifier="saved")
    lab.region.wait_for_snapshot("saved")


def create_replica(lab: ReadBackRegion) -> None:
    lab.region.create_rds_instance("source")
    lab.rds("CreateDBInstanceReadReplica", **PG, SourceDBInstanceIdentifier="source")


def create_endpoint(lab: ReadBackRegion) -> None:
    lab.rds("CreateDBClusterEndpoint", **SHOP, DBClusterEndpointIdentifier="custom", EndpointType="ANY")
    lab.region.create_cluster("other")


def create_proxy_endpoint(lab: ReadBackRegion) -> None:
    lab.rds("CreateDBProxyEndpoint", DBProxyName="px", DBProxyEndpointName="extra", VpcSubnetIds=SUBNETS)
    lab.rds("CreateDBProxy", DBProxyName="other", **PROXY)
    lab.wait_available("DBProxy", {"DBProxyName": "other"})


def create_cluster_group(lab: ReadBackRegion, family: str, name: str, value: str) -> Params:
    """Create a cluster parameter group with one setting, and return the request parameter that names it."""
    group = {"DBClusterParameterGroupName": "changed"}
    setting = {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
    lab.rds("CreateDBClusterParameterGroup", **group, DBParameterGroupFamily=family, Description="-")
    lab.rds("ModifyDBClusterParameterGroup", **group, Parameters=[setting])
    return group


def create_groups_of_next_major(lab: ReadBackRegion) -> None:
    family = {"DBParameterGroupFamily": "aurora-postgresql18", "Description": "-"}
    lab.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="next", **family)
    lab.rds("CreateDBParameterGroup", DBParameterGroupName="next", **family)


# Values

COMMON_VALUES = {
    "AutoMinorVersionUpgrade": False,
    "CopyTagsToSnapshot": True,
    "EnablePerformanceInsights": True,
    "MonitoringInterval": 5,
    "MonitoringRoleArn": ROLE_ARN,
    "NetworkType": Only("IPV4", "DUAL"),
    "PerformanceInsightsKMSKeyId": KEY,
    "PerformanceInsightsRetentionPeriod": 731,
    "PreferredMaintenanceWindow": "tue:00:07-tue:01:07",
    "Tags": TAGS,
}
DATABASE_VALUES = {
    **COMMON_VALUES,
    "BackupRetentionPeriod": 9,
    "CloudwatchLogsExportConfiguration": Shown(
        {"EnableLogTypes": ["postgresql"]}, "EnableCloudwatchLogsExports", ["postgresql"]
    ),
    "DatabaseInsightsMode": "advanced",
    "DBSubnetGroupName": "wide",
    "DeletionProtection": True,
    "EnableCloudwatchLogsExports": ["postgresql"],
    "EnableIAMDatabaseAuthentication": True,
    "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
    "KmsKeyId": KEY,
    "MasterUsername": "boss",
    "MasterUserPassword": Shown(PASSWORD, server_password),
    "Port": free_port,
    "PreferredBackupWindow": "02:07-03:07",
    "VpcSecurityGroupIds": GROUPS,
}
"""The values of Aurora clusters and of RDS instances."""
AURORA_OPTION_GROUP = Only("default:aurora-postgresql-17", "own")
PRE_SIGNED_URL = NoEffect("https://rds.eu-west-1.amazonaws.com/", "AWS also ignores it, except in GovCloud")
CLUSTER_VALUES = {
    **DATABASE_VALUES,
    "AssociatedRoles": Shown(
        [{"RoleArn": ROLE_ARN}], "AssociatedRoles", [{"RoleArn": ROLE_ARN, "Status": "ACTIVE"}]
    ),
    # A cluster has all three zones, the requested ones first.
    "AvailabilityZones": Shown(["us-west-2c"], lambda _, item: item["AvailabilityZones"][:1]),
    "DatabaseName": "orders",
    "DBClusterParameterGroupName": "own",
    "EnableHttpEndpoint": True,
    "EngineMode": Only("provisioned", "serverless"),
    "NewDBClusterIdentifier": Shown("renamed", "DBClusterIdentifier"),
    "OptionGroupName": AURORA_OPTION_GROUP,
    "PreSignedUrl": PRE_SIGNED_URL,
    "ServerlessV2ScalingConfiguration": {"MinCapacity": 1.0, "MaxCapacity": 8.0},
    "SourceRegion": NoEffect("eu-west-1", "SDKs only use it to make PreSignedUrl"),
    "StorageType": "aurora-iopt1",
    "TagSpecifications": Shown([{"ResourceType": "cluster-auto-backup", "Tags": TAGS}], backup_tags, TAGS),
}
GATEWAY_VALUES = {
    "EnableIAMDatabaseAuthentication": True,
    "EnableInternetAccessGateway": True,
    "EnableVPCNetworking": False,
    "MasterUserAuthenticationType": Shown("iam-db-auth", master_uses_iam, True),
}
SECRET_VALUES = {
    "ManageMasterUserPassword": Shown(True, lambda _, item: "MasterUserSecret" in item),
    "MasterUserSecretKmsKeyId": KEY,
}
INSTANCE_VALUES = {
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "DBInstanceClass": "db.r6g.xlarge",
    "LicenseModel": Only("postgresql-license", "license-included"),
    "NewDBInstanceIdentifier": Shown("renamed", "DBInstanceIdentifier"),
    "PromotionTier": 3,
    "PubliclyAccessible": True,
}
MEMBER_VALUES = {
    **COMMON_VALUES,
    **INSTANCE_VALUES,
    "AvailabilityZone": "us-west-2b",
    "DBParameterGroupName": "own",
    "OptionGroupName": AURORA_OPTION_GROUP,
    # These must match the cluster's.
    "DBSubnetGroupName": Only("default", "own"),
    "Engine": Only(AURORA, MYSQL["Engine"]),
    "EngineVersion": Only("17.10", NEXT_MAJOR),
    "StorageEncrypted": Only(False, True),
    "StorageType": Only("aurora", "aurora-iopt1"),
}
RDS_VALUES = {
    **DATABASE_VALUES,
    **INSTANCE_VALUES,
    "AllocatedStorage": 500,
    "AllowMajorVersionUpgrade": NoEffect(True, "it only permits a new EngineVersion, which is rejected"),
    "AvailabilityZone": "us-west-2c",
    "BackupTarget": Only("region", "outposts"),
    "DBClusterIdentifier": Only(None, "shop"),
    "DBParameterGroupName": "of-rds",
    "DBPortNumber": Shown(free_port, "Port"),
    "Engine": Only("postgres", "mysql"),
    "Iops": 13_000,
    "MaxAllocatedStorage": 900,
    "OptionGroupName": "own",
    "StorageThroughput": 600,
    "UpgradeStorageConfig": NoEffect(True, "every volume has the current configuration"),
    "UseDefaultProcessorFeatures": NoEffect(True, "ProcessorFeatures is refused, so they are the defaults"),
}
RDS_RESTORE_VALUES = {**RDS_VALUES, "DBName": Only(None, "orders")}
RDS_ALTERNATIVES = {"MultiAZ": True, "StorageType": "gp2"}
"""Values that contradict an Availability Zone and provisioned IOPS."""
NEW_RDS_INSTANCE = {
    "AllocatedStorage": 20,
    "DBInstanceClass": "db.t4g.micro",
    "Engine": "postgres",
    **MASTER_LOGIN,
}
PROXY_VALUES = {
    "Auth": [{**AUTH, "SecretArn": SECRET_ARN, "IAMAuth": "REQUIRED"}],
    "DebugLogging": True,
    "EngineFamily": Only("POSTGRESQL", "MYSQL"),
    "IdleClientTimeout": 900,
    "NewDBProxyEndpointName": Shown("renamed", "DBProxyEndpointName"),
    "NewDBProxyName": Shown("renamed", "DBProxyName"),
    "RoleArn": f"{ROLE_ARN}-too",
    "SecurityGroups": Shown(GROUPS, "VpcSecurityGroupIds"),
    "TargetRole": "READ_ONLY",
    "VpcSecurityGroupIds": GROUPS,
    "VpcSubnetIds": THREE_SUBNETS,
}
FROM_SNAPSHOT = {"SnapshotIdentifier": "saved", "Engine": AURORA}
FROM_CLUSTER = {"SourceDBClusterIdentifier": "source", "UseLatestRestorableTime": True}

create_cluster = partial(ReadBack, "Aurora: CreateDBCluster", CLUSTER)
modify_cluster = partial(ReadBack, "Aurora: ModifyDBCluster", CLUSTER, required=NOW)
restore_snapshot = partial(
    ReadBack, "Aurora: RestoreDBClusterFromSnapshot", CLUSTER, setup=create_source_cluster
)
restore_cluster = partial(
    ReadBack, "Aurora: RestoreDBClusterToPointInTime", CLUSTER, setup=create_source_cluster
)
create_rds = partial(ReadBack, "RDS for PostgreSQL: CreateDBInstance", RDS_INSTANCE, setup=create_pg)
modify_rds = partial(ReadBack, "RDS for PostgreSQL: ModifyDBInstance", RDS_INSTANCE, setup=create_pg)
replicate_rds = partial(
    ReadBack, "RDS for PostgreSQL: CreateDBInstanceReadReplica", RDS_INSTANCE, setup=create_source_instance
)
restore_rds_snapshot = partial(
    ReadBack,
    "RDS for PostgreSQL: RestoreDBInstanceFromDBSnapshot",
    RDS_INSTANCE,
    setup=create_source_instance,
)
restore_rds = partial(
    ReadBack,
    "RDS for PostgreSQL: RestoreDBInstanceToPointInTime",
    RDS_INSTANCE,
    setup=create_source_instance,
    name_param="TargetDBInstanceIdentifier",
)

READ_BACKS = [
    create_cluster(CLUSTER_VALUES | {"EngineVersion": OLD_MINOR}, NEW_CLUSTER),
    create_cluster(GATEWAY_VALUES, {"Engine": AURORA, "MasterUsername": "boss"}),
    create_cluster(
        {**SECRET_VALUES, **MYSQL, "BacktrackWindow": 3600, "StorageEncrypted": True},
        {"MasterUsername": "boss"},
    ),
    create_cluster(
        {"WithExpressConfiguration": Shown(True, lambda _, item: len(item["DBClusterMembers"]), 1)},
        {"Engine": AURORA},
    ),
    create_cluster(
        {"GlobalClusterIdentifier": "world"},
        NEW_CLUSTER,
        lambda lab: lab.rds("CreateGlobalCluster", GlobalClusterIdentifier="world", Engine=AURORA),
    ),
    modify_cluster(CLUSTER_VALUES),
    modify_cluster(SECRET_VALUES),
    ReadBack("Aurora: ModifyDBCluster", SOURCE_CLUSTER, GATEWAY_VALUES, NOW, create_source_cluster),
    ReadBack("Aurora: ModifyDBCluster", SOURCE_CLUSTER, {"BacktrackWindow": 3600}, NOW, create_mysql_source),
    restore_snapshot(
        {
            **CLUSTER_VALUES,
            "DatabaseName": Only("origin", "orders"),
            "Engine": Only(AURORA, MYSQL["Engine"]),
            "SnapshotIdentifier": Shown("saved", "DatabaseName", "origin"),
        }
    ),
    ReadBack(
        "Aurora: RestoreDBClusterFromSnapshot",
        SOURCE_CLUSTER,
        GATEWAY_VALUES | {"EngineVersion": "17.10"},
        FROM_SNAPSHOT,
        create_source_cluster,
    ),
    restore_snapshot({"BacktrackWindow": 3600}, FROM_SNAPSHOT | MYSQL, setup=create_mysql_source),
    restore_cluster(
        {
            **CLUSTER_VALUES,
            "SourceDBClusterIdentifier": Shown("source", "DatabaseName", "origin"),
            "UseLatestRestorableTime": Only(True, False),
        }
    ),
    restore_cluster(
        {
            **GATEWAY_VALUES,
            "RestoreType": Shown("copy-on-write", lambda _, item: "CloneGroupId" in item, True),
            "SourceDbClusterResourceId": Shown(
                lambda lab: lab.region.describe_cluster("source")["DbClusterResourceId"],
                "DatabaseName",
                "origin",
            ),
        }
    ),
    restore_cluster({"BacktrackWindow": 3600}, FROM_CLUSTER, setup=create_mysql_source),
    ReadBack("Aurora: CreateDBInstance", MEMBER, MEMBER_VALUES, SHOP),
    ReadBack(
        "Aurora: CreateDBInstance",
        MEMBER,
        {"DBClusterIdentifier": "other"},
        {"Engine": AURORA, "DBInstanceClass": "db.r6g.large"},
        lambda lab: lab.region.create_cluster("other", instances=0),
    ),
    ReadBack("Aurora: ModifyDBInstance", MEMBER, MEMBER_VALUES, NOW),
    *(
        ReadBack(f"Aurora: {verb}DBClusterEndpoint", ENDPOINT, values, required, create_endpoint)
        for verb, values, required in [
            (
                "Create",
                {"DBClusterIdentifier": "other", "EndpointType": "READER", "StaticMembers": ["other-1"]},
                {},
            ),
            (
                "Create",
                {"ExcludedMembers": ["shop-1"], "Tags": tags_of("DBClusterEndpoint")},
                {**SHOP, "EndpointType": "ANY"},
            ),
            ("Modify", {"EndpointType": "READER", "StaticMembers": ["shop-2"]}, {}),
            ("Modify", {"ExcludedMembers": ["shop-1"]}, {}),
        ]
    ),
    create_rds(RDS_VALUES | {"DBName": "orders"}, {"StorageType": "gp3", "StorageEncrypted": True}),
    create_rds(RDS_ALTERNATIVES | {"EngineVersion": OLD_MINOR, "StorageEncrypted": True}, NEW_RDS_INSTANCE),
    modify_rds(
        RDS_VALUES
        | {"DBSubnetGroupName": Only("default", "wide"), "EngineVersion": Only("17.10", NEXT_MAJOR)},
        NOW,
    ),
    modify_rds(RDS_ALTERNATIVES, NOW),
    replicate_rds(
        {
            **RDS_VALUES,
            "DBParameterGroupName": Only("default.postgres17", "of-rds"),
            "SourceDBInstanceIdentifier": "source",
        }
    ),
    replicate_rds(RDS_ALTERNATIVES, {"SourceDBInstanceIdentifier": "source"}),
    ReadBack("RDS for PostgreSQL: PromoteReadReplica", RDS_INSTANCE, RDS_VALUES, setup=create_replica),
    restore_rds_snapshot(RDS_RESTORE_VALUES | {"DBSnapshotIdentifier": Shown("saved", "DBName", "origin")}),
    restore_rds_snapshot(RDS_ALTERNATIVES, {"DBSnapshotIdentifier": "saved"}),
    restore_rds(
        {
            **RDS_RESTORE_VALUES,
            "SourceDBInstanceIdentifier": Shown("source", "DBName", "origin"),
            "UseLatestRestorableTime": Only(True, False),
        }
    ),
    restore_rds(
        {
            **RDS_ALTERNATIVES,
            "SourceDbiResourceId": Shown(
                lambda lab: lab.region.describe_instance("source")["DbiResourceId"], "DBName", "origin"
            ),
        },
        {"UseLatestRestorableTime": True},
    ),
    ReadBack(
        "RDS for PostgreSQL: CopyDBSnapshot",
        Resource("DBSnapshot", "DBSnapshotIdentifier", "saved"),
        {
            "KmsKeyId": KEY,
            "OptionGroupName": "own",
            "PreSignedUrl": PRE_SIGNED_URL,
            "SourceDBSnapshotIdentifier": f"{ARN}:snapshot:saved",
            "Tags": TAGS,
        },
        setup=create_source_instance,
        name_param="TargetDBSnapshotIdentifier",
    ),
    ReadBack(
        "RDS Proxy: CreateDBProxy",
        DB_PROXY,
        PROXY_VALUES | {"RequireTLS": True, "Tags": tags_of("DBProxy")},
        setup=lambda lab: lab.rds("ModifyDBProxy", DBProxyName="px", RequireTLS=False),
    ),
    ReadBack(
        "RDS Proxy: ModifyDBProxy",
        DB_PROXY,
        PROXY_VALUES | {"Auth": [{**AUTH, "SecretArn": f"{SECRET_ARN}-too"}], "RequireTLS": False},
    ),
    ReadBack(
        "RDS Proxy: CreateDBProxyEndpoint",
        PROXY_ENDPOINT,
        PROXY_VALUES | {"DBProxyName": "other", "Tags": tags_of("DBProxyEndpoint")},
        setup=create_proxy_endpoint,
    ),
    ReadBack("RDS Proxy: ModifyDBProxyEndpoint", PROXY_ENDPOINT, PROXY_VALUES, setup=create_proxy_endpoint),
    ReadBack(
        "RDS Proxy: ModifyDBProxyTargetGroup",
        Resource("DBProxyTargetGroup", "DBProxyName", "px"),
        {
            "ConnectionPoolConfig": Shown(
                {"MaxConnectionsPercent": 70},
                lambda _, item: item["ConnectionPoolConfig"]["MaxConnectionsPercent"],
                70,
            ),
            "TargetGroupName": Only("default", "other"),
        },
    ),
]
SCENARIOS: list[Scenario] = []


def covers(product: str, **params: str) -> Callable[[Callable[[ReadBackRegion], None]], None]:
    """Register a scenario. `params` maps operations to the space-separated parameters whose effect it asserts."""
    covered = {f"{product}: {operation}": set(names.split()) for operation, names in params.items()}
    return lambda function: SCENARIOS.append(Scenario(function, covered))


@contextmanager
def http_client(lab: ReadBackRegion, service: str) -> Iterator[Any]:
    """Yield a boto3 client. Pagination happens between HTTP and the actions."""
    application = HttpApplications(lab.region, "fake", lambda: "", lambda: None).app
    with closing(start_http_server(application)) as server:
        yield boto_client(server, service)


def running_server(lab: ReadBackRegion, name: str) -> Any:
    """Return an instance's fake server once it is available. A restart replaces that object."""
    resource_id = lab.region.wait_for_instance(name)["DbiResourceId"]
    return next(filter(None, (item.find_server(resource_id) for item in list(lab.region.planes.values()))))


def wait_awake(lab: ReadBackRegion, condition: Callable[[], bool], description: str) -> None:
    """Wait for a condition, and wake the controllers meanwhile. They look for a final snapshot once a second."""

    def probe() -> bool:
        for resource_id in list(lab.region.planes):
            lab.region.wake_controller(resource_id)
        return condition()

    eventually(probe, description)


def wait_until_deleted(lab: ReadBackRegion, kind: str, name: str, code: str) -> None:
    wait_awake(lab, lambda: lab.is_deleted(kind, {f"{kind}Identifier": name}, code), f"{name} is deleted")


def assert_applied_only_immediately(lab: ReadBackRegion, kind: str, name: str) -> None:
    rename = {f"{kind}Identifier": name, f"New{kind}Identifier": "renamed"}
    assert lab.rds(f"Modify{kind}", **rename)[kind]["PendingModifiedValues"] == {
        f"{kind}Identifier": "renamed"
    }
    lab.rds(f"Modify{kind}", **rename, **NOW)
    assert lab.describe(kind, {f"{kind}Identifier": "renamed"})


def assert_certificate_rotation_restarts_on_request(lab: ReadBackRegion, name: str) -> None:
    server = running_server(lab, name)
    for authority, restart in [("rds-ca-rsa4096-g1", False), ("rds-ca-rsa2048-g1", True)]:
        rotation = {"CACertificateIdentifier": authority, "CertificateRotationRestart": restart}
        lab.rds("ModifyDBInstance", DBInstanceIdentifier=name, **rotation, **NOW)
        assert (running_server(lab, name) is not server) == restart


def assert_paginated(describe: Callable[..., Params], key: str, **params: Any) -> None:
    """Assert that one item more than fits on the smallest page is returned on a second page."""
    first = describe(**params, MaxRecords=MIN_PAGE_SIZE)
    second = describe(**params, Marker=first["Marker"])
    assert (len(first[key]), len(second[key])) == (MIN_PAGE_SIZE, 1)


def only(name: str, value: str) -> list[Params]:
    return [{"Name": name, "Values": [value]}]


@covers(
    "Aurora",
    ModifyDBCluster="ApplyImmediately",
    ModifyDBInstance="ApplyImmediately CertificateRotationRestart",
)
def timing_of_aurora_changes(lab: ReadBackRegion) -> None:
    assert_certificate_rotation_restarts_on_request(lab, "shop-1")
    assert_applied_only_immediately(lab, "DBCluster", "shop")
    assert_applied_only_immediately(lab, "DBInstance", "shop-2")


@covers("RDS for PostgreSQL", ModifyDBInstance="ApplyImmediately CertificateRotationRestart")
def timing_of_rds_changes(lab: ReadBackRegion) -> None:
    create_pg(lab)
    assert_certificate_rotation_restarts_on_request(lab, "pg")
    assert_applied_only_immediately(lab, "DBInstance", "pg")


@covers(
    "Aurora",
    AddRoleToDBCluster="DBClusterIdentifier FeatureName RoleArn",
    RemoveRoleFromDBCluster="DBClusterIdentifier FeatureName RoleArn",
)
def associated_roles(lab: ReadBackRegion) -> None:
    role = {"RoleArn": "arn:aws:iam::123456789012:role/import", "FeatureName": "s3Import"}
    lab.rds("AddRoleToDBCluster", **SHOP, **role)
    assert lab.region.describe_cluster("shop")["AssociatedRoles"] == [role | {"Status": "ACTIVE"}]
    lab.rds("RemoveRoleFromDBCluster", **SHOP, **role)
    assert lab.region.describe_cluster("shop")["AssociatedRoles"] == []


@covers("Aurora", ModifyDBCluster="RotateMasterUserPassword")
def password_rotation(lab: ReadBackRegion) -> None:
    passwords = {MASTER_LOGIN["MasterUserPassword"]}
    for param in ("ManageMasterUserPassword", "RotateMasterUserPassword"):
        lab.rds("ModifyDBCluster", **SHOP, **NOW, **{param: True})
        passwords.add(server_password(lab, dict(lab.wait_available("DBCluster", SHOP))))
    assert len(passwords) == 3


@covers("Aurora", ModifyDBCluster="AllowMajorVersionUpgrade DBInstanceParameterGroupName EngineVersion")
def major_upgrade(lab: ReadBackRegion) -> None:
    create_groups_of_next_major(lab)
    upgrade = {**SHOP, **NOW, "EngineVersion": NEXT_MAJOR, "DBInstanceParameterGroupName": "next"}
    assert "AllowMajorVersionUpgrade" in lab.rds.expect_error("ModifyDBCluster", **upgrade)[1]
    lab.rds("ModifyDBCluster", **upgrade, AllowMajorVersionUpgrade=True)
    assert lab.wait_available("DBCluster", SHOP)["EngineVersion"] == NEXT_MAJOR
    assert lab.region.describe_instance("shop-1")["DBParameterGroups"][0]["DBParameterGroupName"] == "next"


@covers("Aurora", CreateDBCluster="ReplicationSourceIdentifier")
def aurora_read_replica(lab: ReadBackRegion) -> None:
    create_pg(lab)
    source = {"ReplicationSourceIdentifier": f"{ARN}:db:pg"}
    lab.rds("CreateDBCluster", DBClusterIdentifier="new", Engine=AURORA, **source)
    assert source.items() <= lab.region.describe_cluster("new").items()


@covers("Aurora", RestoreDBClusterToPointInTime="RestoreToTime")
def cluster_restore_time(lab: ReadBackRegion) -> None:
    target = datetime.now(UTC)
    params = {"SourceDBClusterIdentifier": "shop", "RestoreToTime": target}
    lab.rds("RestoreDBClusterToPointInTime", DBClusterIdentifier="new", **params)
    cluster = dict(lab.wait_available("DBCluster", {"DBClusterIdentifier": "new"}))
    assert plane(lab, cluster).restore_source.until == target.timestamp()


@covers("RDS for PostgreSQL", RestoreDBInstanceToPointInTime="RestoreTime", CopyDBSnapshot="CopyTags")
def instance_restore_time_and_copied_tags(lab: ReadBackRegion) -> None:
    create_source_instance(lab)
    target = datetime.now(UTC)
    params = {"SourceDBInstanceIdentifier": "source", "RestoreTime": target}
    lab.rds("RestoreDBInstanceToPointInTime", TargetDBInstanceIdentifier="new", **params)
    assert plane(lab, lab.region.wait_for_instance("new")).restore_source.until == target.timestamp()

    lab.rds("AddTagsToResource", ResourceName=f"{ARN}:snapshot:saved", Tags=TAGS)
    for name, copy_tags in [("bare", False), ("tagged", True)]:
        names = {"SourceDBSnapshotIdentifier": "saved", "TargetDBSnapshotIdentifier": name}
        lab.rds("CopyDBSnapshot", **names, CopyTags=copy_tags)
        assert lab.region.wait_for_snapshot(name)["TagList"] == (TAGS if copy_tags else [])


@covers(
    "Aurora",
    FailoverDBCluster="DBClusterIdentifier TargetDBInstanceIdentifier",
    RebootDBInstance="DBInstanceIdentifier ForceFailover",
    StopDBCluster="DBClusterIdentifier",
    StartDBCluster="DBClusterIdentifier",
)
def cluster_failover_reboot_stop_and_start(lab: ReadBackRegion) -> None:
    lab.region.add_instance("shop", "last-choice", PromotionTier=15)
    lab.region.wait_for_status("shop")
    lab.rds("FailoverDBCluster", **SHOP, TargetDBInstanceIdentifier="last-choice")
    lab.region.wait_for_status("shop")
    assert lab.region.writer_id("shop") == "last-choice"

    server, reader = running_server(lab, "shop-2"), {"DBInstanceIdentifier": "shop-2"}
    assert (
        "Cannot force failover" in lab.rds.expect_error("RebootDBInstance", **reader, ForceFailover=True)[1]
    )
    lab.rds("RebootDBInstance", **reader)
    assert running_server(lab, "shop-2") is not server

    lab.region.wait_for_status("shop")
    for verb, status in [("Stop", "stopped"), ("Start", "available")]:
        lab.rds(f"{verb}DBCluster", **SHOP)
        lab.region.wait_for_status("shop", status)


@covers(
    "Aurora",
    DeleteDBClusterEndpoint="DBClusterEndpointIdentifier",
    DeleteDBInstance="DBInstanceIdentifier DeleteAutomatedBackups FinalDBSnapshotIdentifier SkipFinalSnapshot",
    DeleteDBCluster="""DBClusterIdentifier DeleteAutomatedBackups DeleteDBInstances FinalDBSnapshotIdentifier
        SkipFinalSnapshot""",
)
def aurora_deletions(lab: ReadBackRegion) -> None:
    plane(lab, lab.region.describe_cluster("shop")).backup.archive_commits = lambda _: None
    create_endpoint(lab)
    lab.rds("DeleteDBClusterEndpoint", DBClusterEndpointIdentifier="custom")
    wait_until_deleted(lab, "DBClusterEndpoint", "custom", "")

    # As on AWS, an Aurora instance has no snapshot to skip, and the backup stays with its cluster.
    reader = {"DBInstanceIdentifier": "shop-2"}
    lab.rds.expect_error("DeleteDBInstance", **reader, FinalDBSnapshotIdentifier="final")
    lab.rds("DeleteDBInstance", **reader, SkipFinalSnapshot=True, DeleteAutomatedBackups=True)
    wait_until_deleted(lab, "DBInstance", "shop-2", "DBInstanceNotFound")

    assert (
        "contains DB instances" in lab.rds.expect_error("DeleteDBCluster", **SHOP, SkipFinalSnapshot=True)[1]
    )
    keep = {"FinalDBSnapshotIdentifier": "final", "DeleteAutomatedBackups": False}
    for name, params in [("shop", keep), ("other", {"SkipFinalSnapshot": True})]:
        lab.rds("DeleteDBCluster", DBClusterIdentifier=name, DeleteDBInstances=True, **params)
        wait_until_deleted(lab, "DBCluster", name, "DBClusterNotFoundFault")
    (snapshot,) = lab.rds("DescribeDBClusterSnapshots", SnapshotType="manual")["DBClusterSnapshots"]
    (backup,) = lab.rds("DescribeDBClusterAutomatedBackups")["DBClusterAutomatedBackups"]
    assert (snapshot["DBClusterSnapshotIdentifier"], backup["DBClusterIdentifier"]) == ("final", "shop")


@covers(
    "RDS for PostgreSQL",
    StopDBInstance="DBInstanceIdentifier DBSnapshotIdentifier",
    StartDBInstance="DBInstanceIdentifier",
    DeleteDBInstance="DBInstanceIdentifier DeleteAutomatedBackups FinalDBSnapshotIdentifier SkipFinalSnapshot",
)
def rds_stop_start_and_deletion(lab: ReadBackRegion) -> None:
    create_pg(lab)
    lab.region.create_rds_instance("other")
    lab.rds("StopDBInstance", **PG, DBSnapshotIdentifier="stopped")
    wait_awake(lab, lambda: lab.region.describe_instance()["DBInstanceStatus"] == "stopped", "pg is stopped")
    lab.rds("StartDBInstance", **PG)
    lab.region.wait_for_instance("pg")
    lab.rds("DeleteDBInstance", **PG, FinalDBSnapshotIdentifier="final", DeleteAutomatedBackups=False)
    lab.rds("DeleteDBInstance", DBInstanceIdentifier="other", SkipFinalSnapshot=True)
    for name in ("pg", "other"):
        wait_until_deleted(lab, "DBInstance", name, "DBInstanceNotFound")
    snapshots = lab.rds("DescribeDBSnapshots", SnapshotType="manual")["DBSnapshots"]
    assert {item["DBSnapshotIdentifier"] for item in snapshots} == {"stopped", "final"}
    # Unlike on AWS, the backup is never retained (docs/reference/differences/rds-postgresql.md).
    assert lab.rds("DescribeDBInstanceAutomatedBackups")["DBInstanceAutomatedBackups"] == []


@covers(
    "Aurora",
    DescribeDBClusters="DBClusterIdentifier Filters IncludeShared Marker MaxRecords",
    DescribeDBInstances="DBInstanceIdentifier Filters Marker MaxRecords",
)
def selection_of_clusters_and_instances(lab: ReadBackRegion) -> None:
    lab.region.stop_controllers()
    for number in range(MIN_PAGE_SIZE):
        lab.rds("CreateDBCluster", DBClusterIdentifier=f"c{number}", **NEW_CLUSTER)
    for number in range(MIN_PAGE_SIZE - 1):  # `shop` has two more.
        lab.region.add_instance(f"c{number}", f"i{number}")
    for kind, filter_name, name in [
        ("DBCluster", "db-cluster-id", "c3"),
        ("DBInstance", "db-instance-id", "i3"),
    ]:
        for params in ({f"{kind}Identifier": name}, {"Filters": only(filter_name, name)}):
            selected = lab.rds(f"Describe{kind}s", **params)[f"{kind}s"]
            assert [item[f"{kind}Identifier"] for item in selected] == [name]
    with http_client(lab, "rds") as rds:
        # No other account shares a cluster, so IncludeShared adds none.
        assert_paginated(rds.describe_db_clusters, "DBClusters", IncludeShared=True)
        assert_paginated(rds.describe_db_instances, "DBInstances")


@covers(
    "Aurora",
    BacktrackDBCluster="BacktrackTo DBClusterIdentifier Force UseEarliestTimeOnPointInTimeUnavailable",
    DescribeDBClusterBacktracks="BacktrackIdentifier DBClusterIdentifier Filters Marker MaxRecords",
)
def backtracks(lab: ReadBackRegion) -> None:
    group = create_cluster_group(lab, "aurora-mysql8.4", "binlog_format", "ROW")
    cluster = {"DBClusterIdentifier": "my"}
    created = create_mysql_with_writer(lab.region, "my", BacktrackWindow=86_400, **group)
    plane(lab, created).backtrack = rewind = MagicMock()

    def backtrack(target: datetime, **params: Any) -> Any:
        response = lab.rds("BacktrackDBCluster", **cluster, BacktrackTo=target, **params)
        lab.region.wait_for_status("my")
        return response["BacktrackIdentifier"]

    now = datetime.now(UTC)
    with pytest.raises(AwsError, match="Binary logging is enabled"):
        backtrack(now)
    with pytest.raises(AwsError, match="earliest backtrack time"):
        backtrack(now - timedelta(days=1), Force=True)
    first = backtrack(now - timedelta(days=1), Force=True, UseEarliestTimeOnPointInTimeUnavailable=True)
    for _ in range(MIN_PAGE_SIZE):
        backtrack(now, Force=True)
    assert rewind.call_args.args[0] == now.timestamp()

    for params in ({"BacktrackIdentifier": first}, {"Filters": only("db-cluster-backtrack-id", first)}):
        selected = lab.rds("DescribeDBClusterBacktracks", **cluster, **params)["DBClusterBacktracks"]
        assert [item["BacktrackIdentifier"] for item in selected] == [first]
    assert lab.describe("DBClusterBacktrack", SHOP) is None
    with http_client(lab, "rds") as rds:
        assert_paginated(rds.describe_db_cluster_backtracks, "DBClusterBacktracks", **cluster)


@covers(
    "Aurora",
    CreateBranch="BranchName ScalingConfiguration SourceBranchName SourceDBClusterIdentifier Tags TtlSeconds",
    DescribeBranches="BranchName DBClusterIdentifier Filters Marker MaxRecords",
    DeleteBranch="BranchName DBClusterIdentifier",
)
def branches(lab: ReadBackRegion) -> None:
    def describe(**params: Any) -> Any:
        return lab.rds("DescribeBranches", **params)["Branches"]

    create = partial(lab.rds, "CreateBranch", SourceDBClusterIdentifier="shop")
    values = {
        "TtlSeconds": 900_000,
        "ScalingConfiguration": {"MaxCapacity": 2.0, "SecondsUntilAutoPause": 900},
    }
    lab.region.create_cluster("other", instances=0)
    create(BranchName="parent", Tags=TAGS, **values)
    eventually(lambda: describe()[0]["Status"] == "available", "the branch is available")
    lab.region.stop_controllers()
    create(BranchName="child", SourceBranchName="parent")
    (parent,) = describe(**SHOP, BranchName="parent")
    assert {**values, "TagList": TAGS, "RootArn": f"{ARN}:cluster:shop"}.items() <= parent.items()
    (child,) = describe(Filters=only("source-branch", "parent"))
    assert (child["BranchName"], child["SourceArn"]) == ("child", parent["BranchArn"])
    assert describe(DBClusterIdentifier="other") == []

    lab.rds.expect_error("DeleteBranch", DBClusterIdentifier="other", BranchName="child")
    lab.rds("DeleteBranch", **SHOP, BranchName="child")
    assert describe(**SHOP, BranchName="child")[0]["Status"] == "deleting"
    for number in range(MIN_PAGE_SIZE - 1):
        create(BranchName=f"b{number}")
    with http_client(lab, "rds") as rds:
        assert_paginated(rds.describe_branches, "Branches")


@covers(
    "Aurora",
    CreateBlueGreenDeployment="""BlueGreenDeploymentName Source Tags TargetDBClusterParameterGroupName
        TargetDBParameterGroupName TargetEngineVersion""",
)
def blue_green_deployments(lab: ReadBackRegion) -> None:
    create_groups_of_next_major(lab)
    blue = prepare_for_deployments(lab)
    for name, version, group in [
        ("same", OLD_MINOR, "own"),
        ("minor", "17.10", "own"),
        ("major", NEXT_MAJOR, "next"),
    ]:
        lab.region.create_cluster(name, instances=2, **blue)
        values = {"BlueGreenDeploymentName": name, "Source": f"{ARN}:cluster:{name}"}
        targets = {"TargetDBClusterParameterGroupName": group, "TargetDBParameterGroupName": group}
        lab.rds("CreateBlueGreenDeployment", **values, **targets, Tags=TAGS, TargetEngineVersion=version)
        deployment = provision_without_replication(lab, name)
        assert {**values, "TagList": TAGS}.items() <= deployment.items()
        green = lab.region.describe_cluster(deployment["Target"])
        assert (green["EngineVersion"], green["DBClusterParameterGroup"]) == (version, group)
        assert instance_groups(lab, green) == [group, group]


def prepare_for_deployments(lab: ReadBackRegion) -> Params:
    """Stop the controller, which would connect to the servers. Return the parameters of a blue cluster."""
    lab.region.component(BlueGreenController).shut_down()
    group = create_cluster_group(lab, "aurora-postgresql17", "rds.logical_replication", "1")
    return {**group, "EngineVersion": OLD_MINOR}


def provision_without_replication(lab: ReadBackRegion, name: str) -> Any:
    """Run the tasks of the deployment that has the name of its blue cluster, and return its description."""
    region, replication = lab.region, MagicMock()
    replication.configure_mock(
        **{
            "list_other_slots_and_subscriptions.return_value": [],
            "publish.return_value": 1,
            "unreplicated_fingerprints.return_value": {},
            "clone_lsn.return_value": "0/0",
        }
    )
    (deployment,) = (item for item in region.store.all(BLUE_GREEN) if item["BlueGreenDeploymentName"] == name)
    with patch.multiple(
        provisioning,
        build_logical_replication=lambda *_: replication,
        logical_copy=MagicMock(),
        writer_server=lambda *_: (),
    ):
        for task in deployment["Tasks"]:
            step = provisioning.TASK_FUNCTIONS[task["Name"]]
            eventually(partial(step, region, deployment, get_cluster(region, name)), task["Name"])
    return lab.describe("BlueGreenDeployment", {"Filters": only("blue-green-deployment-name", name)})


def instance_groups(lab: ReadBackRegion, cluster: Params) -> list[str]:
    members = (
        lab.region.describe_instance(item["DBInstanceIdentifier"]) for item in cluster["DBClusterMembers"]
    )
    return [item["DBParameterGroups"][0]["DBParameterGroupName"] for item in members]


@covers(
    "Aurora DSQL",
    CreateCluster="clientToken deletionProtectionEnabled multiRegionProperties recoveryPeriodInDays source tags",
    UpdateCluster="clientToken deletionProtectionEnabled identifier multiRegionProperties recoveryPeriodInDays",
    DeleteCluster="clientToken identifier",
    GetCluster="identifier includeDeleted",
    GetVpcEndpointServiceName="identifier",
    ListClusters="includeDeleted maxResults nextToken",
    ListStreams="clusterIdentifier maxResults nextToken",
    ListTagsForResource="resourceArn",
    TagResource="resourceArn tags",
    UntagResource="resourceArn tagKeys",
)
def dsql_clusters(lab: ReadBackRegion) -> None:
    store = lab.region.store
    with (
        http_client(lab, "dsql") as dsql,
        patch.object(DsqlComponent, "wake"),  # The controller would start real servers.
        patch.object(BackupArchive, "restore_window", lambda _: (0.0, time.time())),
    ):
        values = {"deletionProtectionEnabled": False, "tags": {"a": "1"}}
        created = dsql.create_cluster(**values, recoveryPeriodInDays=3, clientToken="create")
        name, arn = {"identifier": created["identifier"]}, {"resourceArn": created["arn"]}
        assert dsql.create_cluster(clientToken="create")["arn"] == created["arn"]
        assert values.items() <= dsql.get_cluster(**name).items()
        assert dsql.get_cluster(**name)["recoveryDetails"]["recoveryPeriodInDays"] == 3
        assert dsql.get_vpc_endpoint_service_name(**name)["clusterVpcEndpoint"] == created["endpoint"]
        dsql.tag_resource(**arn, tags={"b": "2"})
        dsql.untag_resource(**arn, tagKeys=["a"])
        assert dsql.list_tags_for_resource(**arn)["tags"] == {"b": "2"}

        target = {"sourceClusterIdentifier": name["identifier"], "target": {"timestamp": datetime.now(UTC)}}
        copy = {"identifier": dsql.create_cluster(source={"pointInTime": target})["identifier"]}
        assert dsql.get_cluster(**copy)["source"]["pointInTime"]["sourceClusterArn"] == created["arn"]

        linked = {
            "identifier": dsql.create_cluster(multiRegionProperties={"witnessRegion": "us-east-1"})[
                "identifier"
            ]
        }
        assert dsql.get_cluster(**linked)["multiRegionProperties"]["witnessRegion"] == "us-east-1"
        dsql.update_cluster(**linked, multiRegionProperties={"witnessRegion": "us-east-2"})
        assert dsql.get_cluster(**linked)["multiRegionProperties"]["witnessRegion"] == "us-east-2"

        lab.region.update_document(
            DSQL_CLUSTER, copy["identifier"], lambda item: item.update({"status": "ACTIVE"})
        )
        for days in (5, 6):  # The second request counts as a retry of the first.
            dsql.update_cluster(
                **copy, deletionProtectionEnabled=False, recoveryPeriodInDays=days, clientToken="u"
            )
        updated = dsql.get_cluster(**copy)
        assert (updated["deletionProtectionEnabled"], updated["recoveryDetails"]["recoveryPeriodInDays"]) == (
            False,
            5,
        )
        for _ in range(2):
            dsql.delete_cluster(**copy, clientToken="delete")
        assert dsql.get_cluster(**copy)["status"] == "DELETING"

        deleted: Any = store.get(DSQL_CLUSTER, copy["identifier"])
        store.put(DELETED_DSQL_CLUSTER, copy["identifier"], deleted | {"status": "DELETED"})
        store.delete(DSQL_CLUSTER, copy["identifier"])
        assert dsql.get_cluster(**copy, includeDeleted=True)["status"] == "DELETED"
        page = dsql.list_clusters(includeDeleted=True, maxResults=2)
        rest = dsql.list_clusters(includeDeleted=True, nextToken=page["nextToken"])
        assert [len(item["clusters"]) for item in (dsql.list_clusters(), page, rest)] == [2, 2, 1]

        # A cluster has no streams, so there is never a second page.
        assert dsql.list_streams(clusterIdentifier=name["identifier"], maxResults=1)["streams"] == []
        with pytest.raises(dsql.exceptions.ResourceNotFoundException):
            dsql.list_streams(clusterIdentifier=copy["identifier"])
        with pytest.raises(dsql.exceptions.ValidationException):
            dsql.list_streams(clusterIdentifier=name["identifier"], nextToken="unknown")


@covers(
    "the Data API",
    BeginTransaction="database resourceArn secretArn",
    BatchExecuteStatement="database parameterSets resourceArn secretArn sql transactionId",
    ExecuteStatement="""continueAfterTimeout database formatRecordsAs includeResultMetadata parameters resourceArn
        resultSetOptions secretArn sql transactionId""",
)
def data_api_statements(lab: ReadBackRegion) -> None:
    lab.rds("EnableHttpEndpoint", ResourceArn=f"{ARN}:cluster:shop")
    lab.rds("ModifyDBCluster", **SHOP, **NOW, ManageMasterUserPassword=True)
    cluster, sessions = dict(lab.wait_available("DBCluster", SHOP)), []

    def open_session(connection_params: Any, timeout_seconds: float) -> Any:
        session = MagicMock(
            connection_params=connection_params, timeout_seconds=timeout_seconds, closed=False
        )
        session.execute.return_value = StatementResult(is_query=True, columns=[SimpleNamespace(name="n")])
        session.format_records.return_value = [[{"longValue": 7}]]
        session.column_metadata.return_value = [{"name": "n"}]
        type(session).statement_class = Statement
        sessions.append(session)
        return session

    client = ValidatingClient(DataApiProvider(lab.region))
    client.model = service_model("rds-data")
    arns = {"resourceArn": cluster["DBClusterArn"], "secretArn": cluster["MasterUserSecret"]["SecretArn"]}
    call = partial(client, **arns, database="orders")
    parameters, options = [{"name": "n", "value": {"longValue": 7}}], {"longReturnType": "STRING"}
    query = {"sql": "select :n", "parameters": parameters}
    batch = {"sql": "insert into t values (:n)", "parameterSets": [parameters]}
    with patch.object(connect, "load_session_class", lambda _: open_session):
        response = call("ExecuteStatement", **query, includeResultMetadata=True, resultSetOptions=options)
        assert response["columnMetadata"] == [{"name": "n"}]
        assert sessions[0].format_records.call_args.args[1] == options
        response = call("ExecuteStatement", **query, formatRecordsAs="JSON", continueAfterTimeout=True)
        assert response["formattedRecords"] == '[{"n":7}]'
        assert [bool(item.timeout_seconds) for item in sessions] == [True, False]
        call("BatchExecuteStatement", **batch)
        transaction = {"transactionId": call("BeginTransaction")["transactionId"]}
        call("ExecuteStatement", **query, **transaction)
        call("BatchExecuteStatement", **batch, **transaction)
    select, insert = (Statement(item["sql"]).bind_parameters(parameters) for item in (query, batch))
    executed = [[item.args for item in session.execute.call_args_list] for session in sessions]
    assert executed == [[select], [select], [insert], [select, insert]]
    connections = [item.connection_params for item in sessions]
    assert {(item.endpoint, item.password, item.database) for item in connections} == {
        (cluster["Endpoint"], server_password(lab, cluster), "orders")
    }


ALARM_VALUES = {
    "AlarmName": "busy",
    "AlarmDescription": "Too many orders",
    "ActionsEnabled": False,
    **{
        f"{state}Actions": [f"arn:aws:sns:us-west-2:123456789012:{state}"]
        for state in ("Alarm", "OK", "InsufficientData")
    },
    "Namespace": "Shop",
    "MetricName": "Orders",
    "Dimensions": [{"Name": "Till", "Value": "1"}],
    "Unit": "Count",
    "Statistic": "Sum",
    "Period": 300,
    "EvaluationPeriods": 3,
    "DatapointsToAlarm": 2,
    "ComparisonOperator": "GreaterThanThreshold",
    "Threshold": 7.5,
    "TreatMissingData": "ignore",
    "EvaluateLowSampleCountPercentile": "ignore",
}


@covers("CloudWatch", PutMetricAlarm=" ".join([*ALARM_VALUES, "Tags"]))
def alarm_configuration(lab: ReadBackRegion) -> None:
    """The tests of `cloudwatch/` assert the effects."""
    tags = [{"Key": "team", "Value": "shop"}]
    with http_client(lab, "cloudwatch") as cloudwatch:
        cloudwatch.put_metric_alarm(**ALARM_VALUES, Tags=tags)
        (alarm,) = cloudwatch.describe_alarms()["MetricAlarms"]
        assert alarm.items() >= ALARM_VALUES.items()
        assert cloudwatch.list_tags_for_resource(ResourceARN=alarm["AlarmArn"])["Tags"] == tags


CASES: list[ReadBack | Scenario] = [*READ_BACKS, *SCENARIOS]


def find_uncovered(table: str) -> list[str]:
    covered = {name for case in CASES for name in case.covered.get(table, ())}
    return sorted(labeled_params(TABLES[table]) - covered)


def test_every_table_is_found() -> None:
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("aurora_lab.")]
    defined = {rules for module in modules for rules in _find_request_rules(vars(module))}
    missing = sorted(rules.operation for rules in defined - set(TABLES.values()))
    assert not missing, f"Give the module with the rules of {missing} a PRODUCT."


def test_every_labeled_parameter_has_a_case() -> None:
    uncovered = [f"{table}: {', '.join(names)}" for table in TABLES if (names := find_uncovered(table))]
    assert not uncovered, (
        f"These parameters are labeled `applied` or `recorded`, but no case sends them: {'; '.join(uncovered)}. "
        "Add a value other than the default to the operation's entry in READ_BACKS. If no Describe call shows the "
        "parameter, assert its effect in a function with @covers. If it has no effect, label it `refused`."
    )


@pytest.mark.parametrize(
    "case", CASES, ids=lambda case: case.table if isinstance(case, ReadBack) else case.function.__name__
)
def test_parameters_are_read_back_or_take_effect(lab: ReadBackRegion, case: ReadBack | Scenario) -> None:
    case.run(lab)


def test_refused_parameter_that_is_mislabeled_as_recorded_is_detected(
    lab: ReadBackRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    rules = TABLES["Aurora: CreateDBCluster"]
    monkeypatch.delitem(rules.refused, "CharacterSetName")
    monkeypatch.setattr(rules, "recorded", rules.recorded | {"CharacterSetName"})
    with pytest.raises(AssertionError, match="no case sends them: Aurora: CreateDBCluster: CharacterSetName"):
        test_every_labeled_parameter_has_a_case()
    with pytest.raises(AssertionError, match="AWS returns CharacterSetName"):
        create_cluster({"CharacterSetName": NoEffect("LATIN1", "")}, NEW_CLUSTER).run(lab)
    with pytest.raises(
        AssertionError, match="ignores them: CharacterSetName: expected 'LATIN1', but got None"
    ):
        create_cluster({"CharacterSetName": "LATIN1"}, NEW_CLUSTER).run(lab)


def test_green_readers_keep_their_parameter_group_in_a_minor_upgrade(lab: ReadBackRegion) -> None:
    lab.region.create_cluster("blue", **prepare_for_deployments(lab))
    lab.region.add_instance("blue", "reader", DBParameterGroupName="own")
    lab.region.wait_for_status("blue")
    source = {"BlueGreenDeploymentName": "blue", "Source": f"{ARN}:cluster:blue"}
    lab.rds("CreateBlueGreenDeployment", **source, TargetEngineVersion="17.10")
    green = lab.region.describe_cluster(provision_without_replication(lab, "blue")["Target"])
    assert instance_groups(lab, green) == ["default.aurora-postgresql17", "own"]
