"""Scenarios that assert the effects of the parameters that no Describe call shows."""

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, patch

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.server import start_http_server
from aurora_lab.emulator.controlplane.blue_green import provisioning
from aurora_lab.emulator.controlplane.blue_green.controller import BlueGreenController
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster
from aurora_lab.emulator.controlplane.data_api import connect
from aurora_lab.emulator.controlplane.data_api.provider import DataApiProvider
from aurora_lab.emulator.controlplane.data_api.session import StatementResult
from aurora_lab.emulator.controlplane.data_api.statements import Statement
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DELETED_DSQL_CLUSTER, DSQL_CLUSTER
from aurora_lab.emulator.controlplane.interfaces import HttpApplications
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from support.api.operations import ValidatingClient
from support.api.stub_server import boto_client
from support.fakes.labeled_parameters.read_backs import (
    plane,
    server_password,
)
from support.fakes.labeled_parameters.resources import (
    ARN,
    MIN_PAGE_SIZE,
    NEW_CLUSTER,
    NEXT_MAJOR,
    NOW,
    OLD_MINOR,
    PG,
    SHOP,
    create_cluster_group,
    create_endpoint,
    create_groups_of_next_major,
    create_pg,
    create_source_instance,
)
from support.fakes.parameter_cases import (
    Scenario,
)
from support.fakes.read_back import (
    AURORA,
    TAGS,
    Params,
    ReadBackRegion,
)
from support.fakes.region import MASTER_LOGIN, create_mysql_with_writer
from support.waiting import eventually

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


@covers("RDS for PostgreSQL", ModifyDBInstance="RotateMasterUserPassword")
def rds_password_rotation(lab: ReadBackRegion) -> None:
    create_pg(lab)
    pg, passwords = {"DBInstanceIdentifier": "pg"}, {MASTER_LOGIN["MasterUserPassword"]}
    for param in ("ManageMasterUserPassword", "RotateMasterUserPassword"):
        lab.rds("ModifyDBInstance", **pg, **NOW, **{param: True})
        passwords.add(server_password(lab, dict(lab.wait_available("DBInstance", pg))))
    assert len(passwords) == 3
    replica = {"DBInstanceIdentifier": "copy", "SourceDBInstanceIdentifier": "pg"}
    assert "ManageMasterUserPassword" in lab.rds.expect_error("CreateDBInstanceReadReplica", **replica)[1]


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
    lab.rds.expect_error("DeleteDBInstance", **PG, SkipFinalSnapshot=True, DeleteAutomatedBackups=False)
    lab.rds("DeleteDBInstance", **PG, FinalDBSnapshotIdentifier="final", DeleteAutomatedBackups=True)
    lab.rds("DeleteDBInstance", DBInstanceIdentifier="other", SkipFinalSnapshot=True)
    for name in ("pg", "other"):
        wait_until_deleted(lab, "DBInstance", name, "DBInstanceNotFound")
    snapshots = lab.rds("DescribeDBSnapshots", SnapshotType="manual")["DBSnapshots"]
    assert {item["DBSnapshotIdentifier"] for item in snapshots} == {"stopped", "final"}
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
        session.execute.return_value = StatementResult(columns=[SimpleNamespace(name="n")])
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
        assert sessions[0].format_records.call_args.args[1].items() >= options.items()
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
