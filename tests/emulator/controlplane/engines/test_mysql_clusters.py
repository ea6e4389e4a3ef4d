"""Tests of creating, modifying and restoring Aurora MySQL clusters, with fake servers."""

import socket
from typing import Any

import pytest

from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.region import MYSQL, FakeRegion, create_mysql_cluster, create_mysql_with_writer
from support.waiting import eventually

COMBINATION, VALUE = "InvalidParameterCombination", "InvalidParameterValue"
VERSION_8_0 = "8.0.mysql_aurora.3.05.2"


def test_new_cluster_and_instance_have_mysql_defaults(fake_region: FakeRegion) -> None:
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


def test_version_8_0_selects_full_version_and_its_default_parameter_group(fake_region: FakeRegion) -> None:
    cluster = create_mysql_cluster(fake_region, EngineVersion="8.0")
    assert cluster["EngineVersion"] == VERSION_8_0
    assert cluster["DBClusterParameterGroup"] == "default.aurora-mysql8.0"


def test_default_port_is_3306_or_shared_free_port_if_taken(fake_region: FakeRegion) -> None:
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


@pytest.mark.extended
@pytest.mark.parametrize(
    ("params", "code", "message"),
    [
        (
            {"EngineVersion": "5.7"},
            COMBINATION,
            "Cannot find version 5.7 for aurora-mysql. This local region has",
        ),
        ({"EngineVersion": "17"}, COMBINATION, "Cannot find version 17 for aurora-mysql"),
        ({"MasterUsername": "rdsadmin"}, VALUE, "MasterUsername rdsadmin cannot be used"),
        ({"MasterUsername": "select"}, VALUE, "MasterUsername select cannot be used"),
        ({"DatabaseName": "mysql"}, VALUE, "DatabaseName mysql cannot be used"),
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
def test_invalid_create_cluster_returns_aws_error_and_creates_nothing(
    fake_region: FakeRegion, params: dict[str, Any], code: str, message: str
) -> None:
    login = {"MasterUsername": "admin", "MasterUserPassword": "correct-horse-9"}
    error = fake_region.rds.expect_error(
        "CreateDBCluster", DBClusterIdentifier="shop", **{**MYSQL, **login, **params}
    )
    assert error[0].startswith(code)
    assert error[1].startswith(message)
    assert fake_region.rds("DescribeDBClusters")["DBClusters"] == []


def test_names_reserved_only_by_postgresql_are_accepted(fake_region: FakeRegion) -> None:
    cluster = create_mysql_cluster(fake_region, MasterUsername="admin", DatabaseName="template1")
    assert (cluster["MasterUsername"], cluster["DatabaseName"]) == ("admin", "template1")


def test_instance_engine_must_match_cluster_engine(fake_region: FakeRegion) -> None:
    create_mysql_cluster(fake_region)
    fake_region.create_cluster("old", instances=0)
    for cluster, engine, other in (
        ("shop", "aurora-postgresql", "aurora-mysql"),
        ("old", "aurora-mysql", "aurora-postgresql"),
    ):
        params = {"DBClusterIdentifier": cluster, "Engine": engine, "DBInstanceClass": "db.r6g.large"}
        code, message = fake_region.rds.expect_error("CreateDBInstance", DBInstanceIdentifier="one", **params)
        assert code == COMBINATION
        assert message == (
            f"The engine name requested for your DB instance ({engine}) doesn't match the engine name of your DB "
            f"cluster ({other})."
        )


@pytest.mark.parametrize(
    ("params", "message"),
    [
        ({"EngineVersion": "8.0"}, f"Cannot upgrade aurora-mysql from {DEFAULT_VERSION} to 8.0"),
        (
            {"CloudwatchLogsExportConfiguration": {"EnableLogTypes": ["postgresql"]}},
            "You cannot use the log types 'postgresql'",
        ),
        ({"BacktrackWindow": 60}, "Backtrack is not enabled for the DB cluster shop."),
    ],
)
def test_modify_rejects_downgrade_postgresql_logs_and_enabling_backtrack(
    fake_region: FakeRegion, params: dict[str, Any], message: str
) -> None:
    create_mysql_with_writer(fake_region)
    code, text = fake_region.rds.expect_error("ModifyDBCluster", DBClusterIdentifier="shop", **params)
    assert (code, text[: len(message)]) == (COMBINATION, message)


def test_backtrack_can_be_disabled_but_not_enabled_again(fake_region: FakeRegion) -> None:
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


def test_snapshot_restores_only_with_its_engine_and_version(fake_region: FakeRegion) -> None:
    port = create_mysql_with_writer(fake_region)["Port"]
    response = fake_region.rds(
        "CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="kept", DBClusterIdentifier="shop"
    )
    assert response["DBClusterSnapshot"]["Engine"] == "aurora-mysql"
    assert response["DBClusterSnapshot"]["LicenseModel"] == "general-public-license"

    def is_available() -> bool:
        [snapshot] = fake_region.rds("DescribeDBClusterSnapshots", DBClusterSnapshotIdentifier="kept")[
            "DBClusterSnapshots"
        ]
        return bool(snapshot["Status"] == "available")

    eventually(is_available, "the snapshot is there")
    params = {"SnapshotIdentifier": "kept", "DBClusterIdentifier": "again"}
    for engine in ("aurora-postgresql", "mysql"):
        assert fake_region.rds.expect_error("RestoreDBClusterFromSnapshot", **params, Engine=engine)[0] in (
            COMBINATION,
            VALUE,
        )
    other = {**params, **MYSQL, "EngineVersion": VERSION_8_0}
    assert "after the restore" in fake_region.rds.expect_error("RestoreDBClusterFromSnapshot", **other)[1]
    restored = fake_region.rds("RestoreDBClusterFromSnapshot", **params, **MYSQL, BacktrackWindow=60)[
        "DBCluster"
    ]
    assert (restored["Engine"], restored["EngineVersion"], restored["Port"]) == (
        "aurora-mysql",
        DEFAULT_VERSION,
        port,
    )
    assert restored["BacktrackWindow"] == 60


def test_lower_case_table_names_cannot_change_once_instance_exists(fake_region: FakeRegion) -> None:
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
    for action, params in (
        ("ModifyDBClusterParameterGroup", setting("0")),
        ("ResetDBClusterParameterGroup", {**group, "ResetAllParameters": True}),
        ("ModifyDBCluster", another),
    ):
        code, message = fake_region.rds.expect_error(action, **params)
        assert code == COMBINATION
        assert "lower_case_table_names can't be changed for the DB cluster shop" in message
