"""What surrounds an Aurora MySQL cluster: refused where it would speak PostgreSQL to its servers, or done right."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.lab_api.faults import FaultError, apply_fault
from aurora_lab.emulator.controlplane.lab_api.status import DirectMetrics, summarize_clusters
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.mysql_clusters import create_mysql_cluster, create_mysql_with_writer
from support.fakes.region import FakeRegion
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

NOT_HERE = "not offered by this local region for aurora-mysql"


def test_no_global_database(fake_region: FakeRegion) -> None:
    arn = create_mysql_with_writer(fake_region)["DBClusterArn"]
    named = {"GlobalClusterIdentifier": "world"}
    for asked in ({"SourceDBClusterIdentifier": arn}, {"Engine": "aurora-mysql"}):
        code, message = fake_region.rds.expect_error("CreateGlobalCluster", **named, **asked)
        assert code == "InvalidParameterCombination"
        assert NOT_HERE in message
    fake_region.rds("CreateGlobalCluster", **named, Engine="aurora-postgresql")
    code, message = fake_region.rds.expect_error(
        "CreateDBCluster", DBClusterIdentifier="b", Engine="aurora-mysql", **named
    )
    assert message == "The engine of global cluster world is aurora-postgresql, not aurora-mysql."


def test_no_deployment_no_branch(fake_region: FakeRegion) -> None:
    arn = create_mysql_with_writer(fake_region)["DBClusterArn"]
    asked: dict[str, Any] = {"BlueGreenDeploymentName": "next", "Source": arn}
    for more in ({}, {"TargetEngineVersion": "8.4.8"}):
        code, message = fake_region.rds.expect_error("CreateBlueGreenDeployment", **asked, **more)
        assert code == "SourceClusterNotSupportedFault"
        assert "none of Aurora MySQL" in message
    asked = {"SourceDBClusterIdentifier": "shop", "BranchName": "try"}
    assert fake_region.rds.expect_error("CreateBranch", **asked)[0] == "InvalidBranchSource"


def test_no_proxy(fake_region: FakeRegion) -> None:
    create_mysql_with_writer(fake_region)
    proxy = {"DBProxyName": "front", "RoleArn": f"arn:aws:iam::{fake_region.account}:role/front"}
    subnets = fake_region.rds("DescribeDBSubnetGroups")["DBSubnetGroups"][0]["Subnets"]
    asked = {**proxy, "VpcSubnetIds": [item["SubnetIdentifier"] for item in subnets]}
    auth = [{"SecretArn": f"arn:aws:secretsmanager:{fake_region.name}:{fake_region.account}:secret:a-abcdef"}]
    assert (
        fake_region.rds.expect_error("CreateDBProxy", **asked, Auth=auth, EngineFamily="MYSQL")[0]
        == "InvalidParameterValue"
    )
    fake_region.rds("CreateDBProxy", **asked, Auth=auth, EngineFamily="POSTGRESQL")
    target = {"DBProxyName": "front", "DBClusterIdentifiers": ["shop"]}
    assert NOT_HERE in fake_region.rds.expect_error("RegisterDBProxyTargets", **target)[1]


def test_a_managed_password(fake_region: FakeRegion) -> None:
    asked = {"MasterUserPassword": None, "ManageMasterUserPassword": True}
    secret = create_mysql_with_writer(fake_region, **asked)["MasterUserSecret"]
    plane = fake_region.cluster_plane("shop")
    first = plane.passwords["teacher"]
    fake_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", RotateMasterUserPassword=True, ApplyImmediately=True
    )
    eventually(lambda: plane.passwords["teacher"] != first, "the password was replaced")
    fake_region.wait_for_status("shop")
    assert fake_region.describe_cluster("shop")["MasterUserSecret"]["SecretArn"] == secret["SecretArn"]


def write_logs(region: FakeRegion) -> None:
    """What the server of `shop-1` would have written."""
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


def test_the_logs_of_a_server(fake_region: FakeRegion) -> None:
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


def test_its_logs_get_to_cloudwatch(served_region: ServedRegion) -> None:
    wanted = ["audit", "error", "slowquery"]
    create_mysql_with_writer(served_region.region, EnableCloudwatchLogsExports=wanted)
    write_logs(served_region.region)
    logs = served_region.boto_client("logs")
    for _ in range(2):  # each entry once, however often it is asked for
        group = "/aws/rds/cluster/shop/slowquery"
        found = logs.filter_log_events(logGroupName=group, logStreamNames=["shop-1"])["events"]
        assert len(found) == 2
        assert found[0]["message"].endswith("SELECT SLEEP(2);")
    groups = logs.describe_log_groups(logGroupNamePrefix="/aws/rds/cluster/shop")["logGroups"]
    assert {item["logGroupName"].rpartition("/")[2] for item in groups} == {"error", "slowquery"}


def test_audit_iam_and_instance_logs_get_to_cloudwatch(served_region: ServedRegion) -> None:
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


def test_it_is_in_the_status_without_a_first_database(fake_region: FakeRegion) -> None:
    create_mysql_with_writer(fake_region)
    [shown] = summarize_clusters(fake_region, DirectMetrics())
    assert (shown["engine_version"], shown["database"]) == (DEFAULT_VERSION, "")


def test_there_is_no_storage_node_to_hit(fake_region: FakeRegion) -> None:
    create_mysql_cluster(fake_region)
    with pytest.raises(FaultError, match="has no storage nodes in the lab"):
        apply_fault(fake_region, {"kind": "storage-node", "name": "a1", "action": "kill"})
