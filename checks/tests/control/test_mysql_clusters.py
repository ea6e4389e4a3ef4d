"""Clusters of Aurora MySQL, as the API makes them: no server runs."""

from __future__ import annotations

import socket
from typing import Any

import pytest

from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.mysql_clusters import MYSQL, create_mysql_cluster, create_mysql_with_writer
from support.fakes.region import FakeRegion
from support.waiting import eventually

COMBINATION, VALUE = "InvalidParameterCombination", "InvalidParameterValue"
OLDER = "8.0.mysql_aurora.3.05.2"


def test_a_cluster_and_its_instance(fake_region: FakeRegion) -> None:
    cluster = create_mysql_with_writer(fake_region, DatabaseName="orders")
    assert (cluster["Engine"], cluster["EngineVersion"]) == ("aurora-mysql", DEFAULT_VERSION)
    assert cluster["DBClusterParameterGroup"] == "default.aurora-mysql8.4"
    assert cluster["DatabaseName"] == "orders"
    assert "BacktrackWindow" not in cluster
    [instance] = fake_region.rds("DescribeDBInstances")["DBInstances"]
    assert (instance["Engine"], instance["EngineVersion"]) == ("aurora-mysql", DEFAULT_VERSION)
    assert instance["LicenseModel"] == "general-public-license"
    assert instance["DBParameterGroups"][0]["DBParameterGroupName"] == "default.aurora-mysql8.4"
    assert instance["OptionGroupMemberships"][0]["OptionGroupName"] == "default:aurora-mysql-8-4"
    assert instance["Endpoint"]["Port"] == cluster["Port"]
    groups = fake_region.rds("DescribeDBClusterParameterGroups")["DBClusterParameterGroups"]
    assert "default.aurora-mysql8.4" in {item["DBClusterParameterGroupName"] for item in groups}


def test_the_older_version(fake_region: FakeRegion) -> None:
    cluster = create_mysql_cluster(fake_region, EngineVersion="8.0")
    assert cluster["EngineVersion"] == OLDER
    assert cluster["DBClusterParameterGroup"] == "default.aurora-mysql8.0"


def test_its_usual_port_is_3306_or_a_free_one_that_all_share(fake_region: FakeRegion) -> None:
    host = fake_region.router_address[0]
    with socket.socket() as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            other.bind((host, 3306))
            other.listen(1)
        except OSError:
            pytest.skip("another program has port 3306")
        first, second = create_mysql_cluster(fake_region, "one"), create_mysql_cluster(fake_region, "two")
    assert first["Port"] == second["Port"] != 3306
    assert first["Port"] in fake_region.router.ports()
    assert create_mysql_cluster(fake_region, "three")["Port"] == 3306
    assert create_mysql_cluster(fake_region, "four", Port=first["Port"])["Port"] == first["Port"]
    assert (
        fake_region.describe_cluster(fake_region.create_cluster("old", instances=0))["Port"]
        == fake_region.default_port
    )


@pytest.mark.parametrize(
    ("asked", "code", "message"),
    [
        (
            {"EngineVersion": "5.7"},
            COMBINATION,
            "Cannot find version 5.7 for aurora-mysql. This local region has",
        ),
        ({"EngineVersion": "17"}, COMBINATION, "Cannot find version 17 for aurora-mysql"),
        ({"MasterUsername": "rdsadmin"}, VALUE, "MasterUsername rdsadmin cannot be used"),
        ({"MasterUsername": "select"}, VALUE, "MasterUsername select cannot be used"),
        ({"DatabaseName": "mysql"}, VALUE, "Database name mysql cannot be used"),
        ({"DatabaseName": "my-shop"}, VALUE, "DatabaseName must begin with a letter"),
        ({"DatabaseName": "a" * 65}, VALUE, "DatabaseName must begin with a letter"),
        (
            {"EnableCloudwatchLogsExports": ["postgresql"]},
            COMBINATION,
            f"You cannot use the log types 'postgresql' with engine version aurora-mysql {DEFAULT_VERSION}",
        ),
        (
            {"DBClusterParameterGroupName": "default.aurora-postgresql17"},
            "DBClusterParameterGroupNotFound",
            "",
        ),
        (
            {"BacktrackWindow": 259_201},
            VALUE,
            "The specified value (259201) is not a valid Backtrack Window.",
        ),
        (
            {"ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 300}},
            VALUE,
            f"Serverless v2 MaxCapacity 300 is not valid for engine version {DEFAULT_VERSION}",
        ),
        (
            {
                "EngineVersion": "8.0",
                "ServerlessV2ScalingConfiguration": {"MinCapacity": 0, "MaxCapacity": 4},
            },
            VALUE,
            "Serverless v2 MinCapacity 0 is not valid",
        ),
    ],
)
def test_what_a_cluster_cannot_have(
    fake_region: FakeRegion, asked: dict[str, Any], code: str, message: str
) -> None:
    login = {"MasterUsername": "admin", "MasterUserPassword": "correct-horse-9"}
    found = fake_region.rds.expect_error(
        "CreateDBCluster", DBClusterIdentifier="shop", **{**MYSQL, **login, **asked}
    )
    assert found[0].startswith(code)
    assert found[1].startswith(message)
    assert fake_region.rds("DescribeDBClusters")["DBClusters"] == []


def test_names_that_postgresql_refuses(fake_region: FakeRegion) -> None:
    cluster = create_mysql_cluster(fake_region, MasterUsername="admin", DatabaseName="template1")
    assert (cluster["MasterUsername"], cluster["DatabaseName"]) == ("admin", "template1")


def test_engines_are_not_mixed(fake_region: FakeRegion) -> None:
    create_mysql_cluster(fake_region)
    fake_region.create_cluster("old", instances=0)
    for cluster, engine, other in (
        ("shop", "aurora-postgresql", "aurora-mysql"),
        ("old", "aurora-mysql", "aurora-postgresql"),
    ):
        asked = {"DBClusterIdentifier": cluster, "Engine": engine, "DBInstanceClass": "db.r6g.large"}
        code, message = fake_region.rds.expect_error("CreateDBInstance", DBInstanceIdentifier="one", **asked)
        assert code == COMBINATION
        assert message == (
            f"The engine name requested for your DB instance ({engine}) doesn't match the engine name of your DB "
            f"cluster ({other})."
        )


@pytest.mark.parametrize(
    ("asked", "message"),
    [
        ({"EngineVersion": "8.0"}, f"Cannot upgrade aurora-mysql from {DEFAULT_VERSION} to 8.0"),
        (
            {"CloudwatchLogsExportConfiguration": {"EnableLogTypes": ["postgresql"]}},
            "You cannot use the log types 'postgresql'",
        ),
        ({"BacktrackWindow": 60}, "Backtrack is not enabled for the DB cluster shop."),
    ],
)
def test_what_a_cluster_cannot_get_later(
    fake_region: FakeRegion, asked: dict[str, Any], message: str
) -> None:
    create_mysql_with_writer(fake_region)
    code, text = fake_region.rds.expect_error("ModifyDBCluster", DBClusterIdentifier="shop", **asked)
    assert (code, text[: len(message)]) == (COMBINATION, message)


def test_a_backtrack_window(fake_region: FakeRegion) -> None:
    """FACTS 11.10."""
    cluster = create_mysql_with_writer(fake_region, BacktrackWindow=86_400)
    assert (cluster["BacktrackWindow"], cluster["BacktrackConsumedChangeRecords"]) == (86_400, 0)
    assert cluster["EarliestBacktrackTime"] == cluster["ClusterCreateTime"]
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", BacktrackWindow=0)
    cluster = fake_region.describe_cluster("shop")
    assert cluster["BacktrackWindow"] == 0
    assert "EarliestBacktrackTime" not in cluster
    code, message = fake_region.rds.expect_error(
        "ModifyDBCluster", DBClusterIdentifier="shop", BacktrackWindow=3600
    )
    assert (code, "can't be enabled again" in message) == ("InvalidParameterCombination", True)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", BacktrackWindow=0)
    assert fake_region.describe_cluster("shop")["BacktrackWindow"] == 0


def test_a_snapshot_is_restored_with_its_own_engine(fake_region: FakeRegion) -> None:
    port = create_mysql_with_writer(fake_region)["Port"]
    made = fake_region.rds(
        "CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="kept", DBClusterIdentifier="shop"
    )
    assert made["DBClusterSnapshot"]["Engine"] == "aurora-mysql"
    assert made["DBClusterSnapshot"]["LicenseModel"] == "general-public-license"

    def done() -> bool:
        [snapshot] = fake_region.rds("DescribeDBClusterSnapshots", DBClusterSnapshotIdentifier="kept")[
            "DBClusterSnapshots"
        ]
        return bool(snapshot["Status"] == "available")

    eventually(done, "the snapshot is there")
    asked = {"SnapshotIdentifier": "kept", "DBClusterIdentifier": "again"}
    for engine in ("aurora-postgresql", "mysql"):
        assert fake_region.rds.expect_error("RestoreDBClusterFromSnapshot", **asked, Engine=engine)[0] in (
            COMBINATION,
            VALUE,
        )
    other = {**asked, **MYSQL, "EngineVersion": OLDER}
    assert "after the restore" in fake_region.rds.expect_error("RestoreDBClusterFromSnapshot", **other)[1]
    found = fake_region.rds("RestoreDBClusterFromSnapshot", **asked, **MYSQL, BacktrackWindow=60)["DBCluster"]
    assert (found["Engine"], found["EngineVersion"], found["Port"]) == ("aurora-mysql", DEFAULT_VERSION, port)
    assert found["BacktrackWindow"] == 60


def test_lower_case_table_names_stays_once_there_is_an_instance(fake_region: FakeRegion) -> None:
    group = {"DBClusterParameterGroupName": "mine"}
    fake_region.rds(
        "CreateDBClusterParameterGroup", **group, DBParameterGroupFamily="aurora-mysql8.4", Description="x"
    )

    def setting(value: str) -> dict[str, Any]:
        change = {"ParameterName": "lower_case_table_names", "ParameterValue": value}
        return {**group, "Parameters": [{**change, "ApplyMethod": "pending-reboot"}]}

    create_mysql_cluster(fake_region, "empty", **group)
    fake_region.rds("ModifyDBClusterParameterGroup", **setting("1"))
    create_mysql_with_writer(fake_region, **group)
    fake_region.rds("ModifyDBClusterParameterGroup", **setting("1"))
    another = {"DBClusterIdentifier": "shop", "DBClusterParameterGroupName": "default.aurora-mysql8.4"}
    for action, asked in (
        ("ModifyDBClusterParameterGroup", setting("0")),
        ("ResetDBClusterParameterGroup", {**group, "ResetAllParameters": True}),
        ("ModifyDBCluster", another),
    ):
        code, message = fake_region.rds.expect_error(action, **asked)
        assert code == COMBINATION
        assert "lower_case_table_names can't be changed for the DB cluster shop" in message
