"""Tests of other RDS features with an Aurora MySQL cluster. Features that need PostgreSQL reject the cluster."""

from datetime import UTC, datetime
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.engines.mysql import max_volume_bytes
from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.controlplane.lab_api.status import DirectMetrics, summarize_clusters
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.region import FakeRegion, create_mysql_cluster, create_mysql_with_writer
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

UNSUPPORTED_MESSAGE = "not offered by this local region for aurora-mysql"


def test_global_database_rejects_mysql_cluster(fake_region: FakeRegion) -> None:
    arn = create_mysql_with_writer(fake_region)["DBClusterArn"]
    identifier = {"GlobalClusterIdentifier": "world"}
    for params in ({"SourceDBClusterIdentifier": arn}, {"Engine": "aurora-mysql"}):
        code, message = fake_region.rds.expect_error("CreateGlobalCluster", **identifier, **params)
        assert code == "InvalidParameterCombination"
        assert UNSUPPORTED_MESSAGE in message
    fake_region.rds("CreateGlobalCluster", **identifier, Engine="aurora-postgresql")
    code, message = fake_region.rds.expect_error(
        "CreateDBCluster", DBClusterIdentifier="b", Engine="aurora-mysql", **identifier
    )
    assert message == "The engine of global cluster world is aurora-postgresql, not aurora-mysql."


def test_blue_green_deployment_and_branch_reject_mysql_cluster(fake_region: FakeRegion) -> None:
    arn = create_mysql_with_writer(fake_region)["DBClusterArn"]
    params: dict[str, Any] = {"BlueGreenDeploymentName": "next", "Source": arn}
    for extra in ({}, {"TargetEngineVersion": "8.4.8"}):
        code, message = fake_region.rds.expect_error("CreateBlueGreenDeployment", **params, **extra)
        assert code == "SourceClusterNotSupportedFault"
        assert "of Aurora MySQL clusters" in message
    params = {"SourceDBClusterIdentifier": "shop", "BranchName": "try"}
    assert fake_region.rds.expect_error("CreateBranch", **params)[0] == "InvalidBranchSource"


def test_proxy_rejects_mysql_engine_family_and_mysql_target(fake_region: FakeRegion) -> None:
    create_mysql_with_writer(fake_region)
    proxy = {"DBProxyName": "front", "RoleArn": f"arn:aws:iam::{fake_region.account}:role/front"}
    subnets = fake_region.rds("DescribeDBSubnetGroups")["DBSubnetGroups"][0]["Subnets"]
    params = {**proxy, "VpcSubnetIds": [item["SubnetIdentifier"] for item in subnets]}
    auth = [{"SecretArn": f"arn:aws:secretsmanager:{fake_region.name}:{fake_region.account}:secret:a-abcdef"}]
    assert (
        fake_region.rds.expect_error("CreateDBProxy", **params, Auth=auth, EngineFamily="MYSQL")[0]
        == "InvalidParameterValue"
    )
    fake_region.rds("CreateDBProxy", **params, Auth=auth, EngineFamily="POSTGRESQL")
    target = {"DBProxyName": "front", "DBClusterIdentifiers": ["shop"]}
    assert UNSUPPORTED_MESSAGE in fake_region.rds.expect_error("RegisterDBProxyTargets", **target)[1]


def test_managed_password_is_rotated_and_keeps_its_secret(fake_region: FakeRegion) -> None:
    params = {"MasterUserPassword": None, "ManageMasterUserPassword": True}
    secret = create_mysql_with_writer(fake_region, **params)["MasterUserSecret"]
    plane = fake_region.cluster_plane("shop")
    first = plane.passwords["teacher"]
    fake_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", RotateMasterUserPassword=True, ApplyImmediately=True
    )
    eventually(lambda: plane.passwords["teacher"] != first, "the password was replaced")
    fake_region.wait_for_status("shop")
    assert fake_region.describe_cluster("shop")["MasterUserSecret"]["SecretArn"] == secret["SecretArn"]


def write_logs(region: FakeRegion) -> None:
    """Write the log files that the server of `shop-1` would have written."""
    [instance] = region.rds("DescribeDBInstances")["DBInstances"]
    resource = region.describe_cluster("shop")["DbClusterResourceId"].lower()
    folder = region.home.data / "clusters" / resource / "instances"
    data = folder / instance["DbiResourceId"].lower()
    data.mkdir(parents=True)
    begin = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.000000Z")
    (folder / f"{data.name}.log").write_text(f"{begin} 0 [System] Server - start.\n")
    slow = f"# Time: {begin}\n# Query_time: 2.0\nSELECT SLEEP(2);\n"
    (data / "machine-slow.log").write_text(f"/bin/mysqld, Version: 8.4.2\n{slow}{slow}")
    (data / "machine.log").write_text(f"{begin}\t9 Query\tSELECT 1\n")


def test_server_log_files_can_be_listed_and_downloaded(fake_region: FakeRegion) -> None:
    create_mysql_with_writer(fake_region)
    assert fake_region.rds("DescribeDBLogFiles", DBInstanceIdentifier="shop-1")["DescribeDBLogFiles"] == []
    write_logs(fake_region)
    files = fake_region.rds("DescribeDBLogFiles", DBInstanceIdentifier="shop-1")["DescribeDBLogFiles"]
    assert {item["LogFileName"] for item in files} == {
        "error/mysql-error-running.log",
        "slowquery/mysql-slowquery.log",
        "general/mysql-general.log",
    }
    slow = {"DBInstanceIdentifier": "shop-1", "LogFileName": "slowquery/mysql-slowquery.log"}
    assert "SLEEP(2)" in fake_region.rds("DownloadDBLogFilePortion", **slow)["LogFileData"]


def test_enabled_server_logs_are_exported_to_cloudwatch_once(served_region: ServedRegion) -> None:
    log_types = ["audit", "error", "slowquery"]
    create_mysql_with_writer(served_region.region, EnableCloudwatchLogsExports=log_types)
    write_logs(served_region.region)
    logs = served_region.boto_client("logs")
    for _ in range(2):  # a second request must not export the entries again
        group = "/aws/rds/cluster/shop/slowquery"
        events = logs.filter_log_events(logGroupName=group, logStreamNames=["shop-1"])["events"]
        assert len(events) == 2
        assert events[0]["message"].endswith("SELECT SLEEP(2);")
    groups = logs.describe_log_groups(logGroupNamePrefix="/aws/rds/cluster/shop")["logGroups"]
    assert {item["logGroupName"].rpartition("/")[2] for item in groups} == {"error", "slowquery"}


def test_audit_iam_and_instance_logs_are_exported_to_cloudwatch(served_region: ServedRegion) -> None:
    region = served_region.region
    create_mysql_with_writer(
        region, EnableCloudwatchLogsExports=["audit", "error", "iam-db-auth-error", "instance"]
    )
    write_logs(region)
    (log,) = region.home.data.glob("clusters/*/instances/*.log")
    now = datetime.now(UTC)
    denied = (
        f"{now:%Y-%m-%dT%H:%M:%S.%fZ} 0 [Warning] IAM authentication failed for app: The token has expired."
    )
    audited = f"{int(now.timestamp() * 1e6)},shop-1,app,127.0.0.1,9,3,QUERY,shop,'SELECT 1',0"
    log.write_text(f"{log.read_text()}{denied}\n")
    (log.with_suffix("") / "audit.log.0").write_text(f"{audited}\n")
    emit_rds_event(region, "RDS-EVENT-0372", "shop-1")

    def exported(kind: str) -> list[str]:
        events = served_region.boto_client("logs").filter_log_events(
            logGroupName=f"/aws/rds/cluster/shop/{kind}"
        )["events"]
        return [event["message"] for event in events]

    assert (exported("audit"), exported("iam-db-auth-error"), len(exported("error"))) == (
        [audited],
        [denied],
        2,
    )
    assert [line.partition(" ")[2] for line in exported("instance")] == [
        "Successfully paused the DB instance."
    ]
    file = {"DBInstanceIdentifier": "shop-1", "LogFileName": "audit/audit.log.0"}
    assert region.rds("DownloadDBLogFilePortion", **file)["LogFileData"] == f"{audited}\n"


def test_status_lists_cluster_that_has_no_initial_database(fake_region: FakeRegion) -> None:
    create_mysql_with_writer(fake_region)
    [summary] = summarize_clusters(fake_region, DirectMetrics())
    assert (summary["engine_version"], summary["database"]) == (DEFAULT_VERSION, "")


def test_storage_node_fault_is_rejected_for_mysql(fake_region: FakeRegion) -> None:
    create_mysql_cluster(fake_region)
    with pytest.raises(LabError, match="has no storage nodes in the lab"):
        apply_fault(fake_region, {"kind": "storage-node", "name": "a1", "action": "kill"})


@pytest.mark.parametrize(
    ("version", "tebibytes"),
    [("8.0.mysql_aurora.3.05.2", 128), ("8.0.mysql_aurora.3.10.0", 256), ("8.4.mysql_aurora.8.4.7", 256)],
)
def test_volume_limit_depends_on_the_version(version: str, tebibytes: int) -> None:
    assert max_volume_bytes(version) == tebibytes << 40
