"""Blue/green deployments by boto3: nothing is lost on the way, and what cannot be switched over is not."""

from __future__ import annotations

import time
from functools import partial
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.logical_replication import (
    GRANTS_FINGERPRINT_SQL,
    SCHEMA_FINGERPRINT_SQL,
    VIEWS_FINGERPRINT_SQL,
)
from support import marks
from support.live.proxies import temporary_proxy
from support.live.region import (
    LocalRegion,
    delete_clusters,
    eventually,
    expect_aws_error,
    on_each_runtime,
    start_local_region,
    unique_name,
)
from support.live.upgrades import NEWEST_VERSION, UPGRADE_SECONDS
from support.live.write_checker import WriteChecker
from support.random_seed import seeded_random

pytestmark = pytest.mark.user

KILLS = 4
"""Moments that a run tries."""


def blue(region: LocalRegion, instances: int = 1) -> str:
    group = region.create_parameter_group(17, rds__logical_replication="1")
    return region.create_cluster(instances, "shop", EngineVersion="17", DBClusterParameterGroupName=group)


def deploy(region: LocalRegion, cluster: str, **asked: Any) -> str:
    made = region.rds.create_blue_green_deployment(
        BlueGreenDeploymentName=unique_name("bg"),
        Source=region.describe_cluster(cluster)["DBClusterArn"],
        **asked,
    )["BlueGreenDeployment"]
    assert made["Status"] == "PROVISIONING"
    return str(made["BlueGreenDeploymentIdentifier"])


def seen(region: LocalRegion, identifier: str) -> dict[str, Any]:
    asked = {"BlueGreenDeploymentIdentifier": identifier}
    (found,) = region.rds.describe_blue_green_deployments(**asked)["BlueGreenDeployments"]
    return dict(found)


def settled(region: LocalRegion, identifier: str, *passing: str) -> dict[str, Any]:
    """A deployment, once it is in none of these states."""
    eventually(
        lambda: seen(region, identifier)["Status"] not in passing,
        f"the deployment leaves {passing}",
        UPGRADE_SECONDS,
    )
    return seen(region, identifier)


def delete(region: LocalRegion, identifier: str, **asked: Any) -> None:
    region.rds.delete_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier, **asked)
    eventually(
        lambda: not region.rds.describe_blue_green_deployments()["BlueGreenDeployments"],
        "the deployment is gone",
    )


@on_each_runtime
def test_the_next_major_version_takes_the_place_of_a_shop_that_goes_on(region: LocalRegion) -> None:
    name = blue(region, 2)
    host = region.describe_cluster(name)["Endpoint"]
    with region.connect(host) as connection:
        connection.execute("CREATE TABLE item (id serial PRIMARY KEY, name text)")
        connection.execute("INSERT INTO item (name) SELECT 'old' FROM generate_series(1, 1000)")
    before = {item: about["DbiResourceId"] for item, about in region.describe_instances(name).items()}
    referee = WriteChecker(region, host)
    with referee.writing():
        new = region.create_parameter_group(18, rds__logical_replication="1")
        identifier = deploy(region, name, TargetEngineVersion="18", TargetDBClusterParameterGroupName=new)
        deployment = settled(region, identifier, "PROVISIONING")
        assert deployment["Status"] == "AVAILABLE", deployment
        assert {task["Status"] for task in deployment["Tasks"]} == {"COMPLETED"}
        green = deployment["Target"].split(":")[-1]
        there = region.describe_cluster(green)
        assert (there["EngineVersion"], region.describe_cluster(name)["EngineVersion"][:2]) == (
            NEWEST_VERSION,
            "17",
        )
        region.query(host, "INSERT INTO item (name) SELECT 'new' FROM generate_series(1, 100)")
        eventually(
            lambda: region.query(there["Endpoint"], "SELECT count(*) FROM item") == [(1100,)],
            "the green cluster has what was written since",
        )
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            region.query(there["Endpoint"], "INSERT INTO item DEFAULT VALUES")
        region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
        deployment = settled(region, identifier, "SWITCHOVER_IN_PROGRESS")
        assert deployment["Status"] == "SWITCHOVER_COMPLETED", deployment
        referee.wait_for_commits()
    assert referee.find_violations() == []
    assert region.describe_cluster(name)["EngineVersion"] == NEWEST_VERSION
    assert region.query(host, "SELECT current_setting('server_version'), count(*) FROM item") == [
        (NEWEST_VERSION, 1100)
    ]
    assert region.query(host, "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1101,)]
    after = region.describe_instances(name)
    assert after.keys() == before.keys()
    assert all(about["DbiResourceId"] != before[item] for item, about in after.items())
    for item, about in after.items():
        asked = "SELECT aurora_db_instance_identifier()"
        assert region.query(about["Endpoint"]["Address"], asked) == [(item,)]
    old = region.describe_cluster(f"{name}-old1")
    assert deployment["Source"] == old["DBClusterArn"]
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        region.query(old["Endpoint"], "INSERT INTO item DEFAULT VALUES")
    delete(region, identifier)
    assert region.query(old["Endpoint"], "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1101,)]


@marks.blue_green
def test_a_proxy_goes_on_with_the_green_cluster(region: LocalRegion) -> None:
    name = blue(region)
    with temporary_proxy(region, DBClusterIdentifiers=[name]) as door:
        identifier = deploy(region, name)
        assert settled(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
        before = region.describe_cluster(name)["DbClusterResourceId"]
        region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
        assert settled(region, identifier, "SWITCHOVER_IN_PROGRESS")["Status"] == "SWITCHOVER_COMPLETED"
        assert region.describe_cluster(name)["DbClusterResourceId"] != before
        assert [item["Endpoint"] for item in region.rds.describe_db_proxies()["DBProxies"]] == [door]
        eventually(lambda: not region.connection_error(door), "the proxy leads to the green cluster")
        region.query(door, "CREATE TABLE written (n int)")  # the blue cluster only reads
    delete(region, identifier)


def test_ddl_in_the_blue_cluster_spoils_a_deployment(region: LocalRegion) -> None:
    name = blue(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE item (id int PRIMARY KEY)")
    identifier = deploy(region, name)
    assert settled(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
    region.query(host, "ALTER TABLE item ADD COLUMN colleague text")
    spoilt = settled(region, identifier, "AVAILABLE")
    assert spoilt["Status"] == "INVALID_CONFIGURATION"
    assert "Replication degraded" in spoilt["StatusDetails"]
    expect_aws_error(
        region.rds.switchover_blue_green_deployment,
        "InvalidBlueGreenDeploymentStateFault",
        BlueGreenDeploymentIdentifier=identifier,
    )
    green = spoilt["Target"].split(":")[-1]
    delete(region, identifier, DeleteTarget=True)
    eventually(
        lambda: (
            green not in {c["DBClusterIdentifier"] for c in region.rds.describe_db_clusters()["DBClusters"]}
        ),
        "the green cluster is gone",
    )
    slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'"
    assert region.query(host, slots) == [(0,)]
    region.query(host, "INSERT INTO item VALUES (1, 'goes on')")


def test_all_ddl_is_noticed_and_nothing_else(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1, "shop"))["Endpoint"]
    with region.connect(host) as connection, region.connect(host) as other:

        def fingerprint() -> object:
            return connection.execute(SCHEMA_FINGERPRINT_SQL.encode()).fetchall()

        connection.execute("CREATE TABLE item (id int PRIMARY KEY, price int DEFAULT 1)")
        connection.execute("CREATE TYPE size AS ENUM ('S')")
        connection.execute("CREATE FUNCTION tax() RETURNS int LANGUAGE sql AS 'SELECT 19'")
        connection.execute("CREATE VIEW cheap AS SELECT * FROM item WHERE price < 5")
        before = fingerprint()
        for work in (
            "INSERT INTO item VALUES (1)",
            "CREATE TEMP TABLE basket (id int PRIMARY KEY DEFAULT 1)",
            "CREATE TEMP VIEW seen AS SELECT * FROM basket",
            "TRUNCATE item",
            "VACUUM ANALYZE item",
            "GRANT EXECUTE ON FUNCTION tax() TO PUBLIC",
        ):
            other.execute(work.encode())
            assert fingerprint() == before, work
        for change in (
            "CREATE OR REPLACE FUNCTION tax() RETURNS int LANGUAGE sql AS 'SELECT 7'",
            "CREATE OR REPLACE VIEW cheap AS SELECT * FROM item WHERE price < 9",
            "ALTER TYPE size ADD VALUE 'M'",
            "ALTER TABLE item ALTER price SET DEFAULT 2",
            "ALTER TABLE item ADD CHECK (price > 0)",
            "CREATE INDEX ON item (price)",
            "CREATE POLICY mine ON item USING (true)",
        ):
            other.execute(change.encode())
            assert fingerprint() != before, change
            before = fingerprint()


@marks.blue_green
def test_views_and_grants_have_fingerprints_of_their_own(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1, "shop"))["Endpoint"]
    with region.connect(host) as connection, region.connect(host) as other:

        def prints() -> tuple[object, ...]:
            return tuple(
                connection.execute(query.encode()).fetchone()
                for query in (VIEWS_FINGERPRINT_SQL, GRANTS_FINGERPRINT_SQL)
            )

        connection.execute("CREATE TABLE item (id int PRIMARY KEY)")
        connection.execute("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM item")
        connection.execute("CREATE ROLE clerk")
        views, grants = prints()
        other.execute("INSERT INTO item VALUES (1)")
        other.execute("VACUUM ANALYZE total")
        assert prints() == (views, grants)
        other.execute("REFRESH MATERIALIZED VIEW total")
        assert prints()[0] != views
        assert prints()[1] == grants
        for change in (
            "GRANT SELECT ON item TO clerk",
            "GRANT UPDATE (id) ON item TO clerk",
            "REVOKE SELECT ON item FROM clerk",
            "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO clerk",
            "CREATE ROLE boss",
            "GRANT clerk TO boss",
        ):
            before = prints()[1]
            other.execute(change.encode())
            assert prints()[1] != before, change


@pytest.mark.parametrize("count", [5, pytest.param(20, marks=pytest.mark.ci("many databases are upgraded"))])
@marks.slow("aurora_lab/emulator/controlplane/blue_green/")
def test_a_shop_of_many_databases_is_switched_over_with_all_that_it_has(
    region: LocalRegion, count: int
) -> None:
    name, databases = blue(region), [f"branch{number}" for number in range(count)]
    host, arn = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["DBClusterArn"]
    region.rds.add_tags_to_resource(ResourceName=arn, Tags=[{"Key": "env", "Value": "prod"}])
    region.rds.modify_db_cluster(DBClusterIdentifier=name, BackupRetentionPeriod=9, ApplyImmediately=True)
    for database in databases:
        region.query(host, f"CREATE DATABASE {database}")
        region.query(host, "CREATE TABLE item (id int PRIMARY KEY)", dbname=database)
    new = region.create_parameter_group(18, rds__logical_replication="1")
    identifier = deploy(region, name, TargetEngineVersion="18", TargetDBClusterParameterGroupName=new)
    deployment = settled(region, identifier, "PROVISIONING")
    assert deployment["Status"] == "AVAILABLE", deployment
    green = region.describe_cluster(deployment["Target"].split(":")[-1])
    assert (green["TagList"], green["BackupRetentionPeriod"]) == ([{"Key": "env", "Value": "prod"}], 9)
    for database in databases:
        region.query(host, "INSERT INTO item SELECT generate_series(1, 10)", dbname=database)
    region.rds.add_tags_to_resource(
        ResourceName=green["DBClusterArn"],
        Tags=[{"Key": "env", "Value": "test"}, {"Key": "by", "Value": "me"}],
    )
    region.query(host, "CREATE ROLE clerk")
    eventually(lambda: "privileges" in seen(region, identifier).get("StatusDetails", ""), "it warns")
    region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
    deployment = settled(region, identifier, "SWITCHOVER_IN_PROGRESS")
    assert deployment["Status"] == "SWITCHOVER_COMPLETED", deployment
    assert region.describe_cluster(name)["TagList"] == [{"Key": "env", "Value": "prod"}]
    counts = [region.query(host, "SELECT count(*) FROM item", dbname=database) for database in databases]
    assert counts == [[(10,)]] * len(databases)
    delete(region, identifier)


@marks.blue_green
def test_what_a_blue_cluster_cannot_do(region: LocalRegion) -> None:
    name = blue(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "SELECT pg_create_logical_replication_slot('warehouse', 'pgoutput')")
    identifier = deploy(region, name)
    failed = settled(region, identifier, "PROVISIONING")
    assert (failed["Status"], "warehouse" in failed["StatusDetails"]) == ("INVALID_CONFIGURATION", True)
    delete(region, identifier)
    region.query(host, "SELECT pg_drop_replication_slot('warehouse')")
    region.query(host, "CREATE MATERIALIZED VIEW total AS SELECT 1 AS n")
    identifier = deploy(region, name)
    assert settled(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
    for call in (region.rds.stop_db_cluster, region.rds.start_db_cluster):
        expect_aws_error(partial(call, DBClusterIdentifier=name), "InvalidDBClusterStateFault")
    higher = {
        "EngineVersion": "18",
        "AllowMajorVersionUpgrade": True,
        "DBClusterParameterGroupName": "default.aurora-postgresql18",
    }
    for at_once in (True, False):
        asked = {"DBClusterIdentifier": name, "ApplyImmediately": at_once, **higher}
        said = expect_aws_error(partial(region.rds.modify_db_cluster, **asked), "InvalidDBClusterStateFault")
        assert "higher engine version" in said
    green = region.describe_cluster(seen(region, identifier)["Target"].split(":")[-1])["Endpoint"]
    warned: list[str] = []
    for there in (host, green):
        with region.connect(there, options="-c default_transaction_read_only=off") as connection:
            connection.add_notice_handler(lambda notice: warned.append(str(notice.message_primary)))
            connection.execute("GRANT SELECT ON total TO PUBLIC")
    assert warned == ["This GRANT is not replicated to the green environment."]
    region.query(host, "REFRESH MATERIALIZED VIEW total")
    spoilt = settled(region, identifier, "AVAILABLE")
    assert spoilt["Status"] == "INVALID_CONFIGURATION"
    assert "materialized view" in spoilt["StatusDetails"]
    delete(region, identifier, DeleteTarget=True)
    assert region.query(host, "SELECT count(*) FROM pg_event_trigger") == [(0,)]


@marks.blue_green
def test_a_switchover_that_takes_too_long_is_called_off(region: LocalRegion) -> None:
    name = blue(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE item (id int PRIMARY KEY)")
    identifier = deploy(region, name)
    deployment = settled(region, identifier, "PROVISIONING")
    green = region.describe_cluster(deployment["Target"].split(":")[-1])
    # A row that the green cluster has already stops its replication.
    region.query(
        green["Endpoint"], "INSERT INTO item VALUES (1)", options="-c default_transaction_read_only=off"
    )
    region.query(host, "INSERT INTO item VALUES (1)")
    region.rds.switchover_blue_green_deployment(
        BlueGreenDeploymentIdentifier=identifier, SwitchoverTimeout=30
    )
    failed = settled(region, identifier, "SWITCHOVER_IN_PROGRESS")
    assert failed["Status"] == "SWITCHOVER_FAILED"
    assert "canceled" in failed["StatusDetails"]
    region.query(host, "INSERT INTO item VALUES (2)")
    region.query(green["Endpoint"], "DELETE FROM item", options="-c default_transaction_read_only=off")
    eventually(
        lambda: region.query(green["Endpoint"], "SELECT count(*) FROM item") == [(2,)], "it follows again"
    )
    region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
    assert settled(region, identifier, "SWITCHOVER_IN_PROGRESS")["Status"] == "SWITCHOVER_COMPLETED"

    def accepted() -> bool:
        try:
            region.query(host, "INSERT INTO item VALUES (3)")
        except psycopg.errors.ReadOnlySqlTransaction:
            return False  # For one TTL, an answer of DNS may still lead to the old cluster.
        return True

    eventually(accepted, "the name leads to the new cluster")
    delete(region, identifier)


@pytest.mark.ci("servers and regions killed at random moments")
def test_a_region_that_is_killed_during_a_switchover_loses_nothing() -> None:
    moments = seeded_random()
    with start_local_region() as region:
        for _ in range(KILLS):
            name = blue(region)
            host = region.describe_cluster(name)["Endpoint"]
            region.query(host, "CREATE TABLE item (id serial PRIMARY KEY)")
            referee = WriteChecker(region, host)
            with referee.writing():
                identifier = deploy(region, name)
                assert settled(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
                region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
                time.sleep(
                    moments.uniform(0.0, 1.0)
                )  # The moment is the experiment, not a wait for something.
                region.kill()
                region.start()
                ended = settled(region, identifier, "SWITCHOVER_IN_PROGRESS")
                assert ended["Status"] in ("SWITCHOVER_COMPLETED", "SWITCHOVER_FAILED"), ended
                referee.wait_for_commits()
            assert referee.find_violations() == []
            assert region.query(host, "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1,)]
            delete(region, identifier)
            delete_clusters(region)
