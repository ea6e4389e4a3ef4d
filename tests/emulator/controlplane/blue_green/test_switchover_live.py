"""Blue/green deployments on real servers: switchovers, and the changes that prevent them."""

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
from support.course.live_states import wait_for_map_text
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

pytestmark = [pytest.mark.extended, pytest.mark.user]

KILL_COUNT = 4


def create_blue_cluster(region: LocalRegion, instances: int = 1) -> str:
    group = region.create_parameter_group(17, rds__logical_replication="1")
    return region.create_cluster(instances, "shop", EngineVersion="17", DBClusterParameterGroupName=group)


def create_deployment(region: LocalRegion, cluster: str, **params: Any) -> str:
    deployment = region.rds.create_blue_green_deployment(
        BlueGreenDeploymentName=unique_name("bg"),
        Source=region.describe_cluster(cluster)["DBClusterArn"],
        **params,
    )["BlueGreenDeployment"]
    assert deployment["Status"] == "PROVISIONING"
    return str(deployment["BlueGreenDeploymentIdentifier"])


def describe_deployment(region: LocalRegion, identifier: str) -> dict[str, Any]:
    params = {"BlueGreenDeploymentIdentifier": identifier}
    (deployment,) = region.rds.describe_blue_green_deployments(**params)["BlueGreenDeployments"]
    return dict(deployment)


def wait_while_status(region: LocalRegion, identifier: str, *statuses: str) -> dict[str, Any]:
    """Wait until the deployment has none of these statuses, and return it."""
    eventually(
        lambda: describe_deployment(region, identifier)["Status"] not in statuses,
        f"the deployment leaves {statuses}",
        UPGRADE_SECONDS,
    )
    return describe_deployment(region, identifier)


def delete_deployment(region: LocalRegion, identifier: str, **params: Any) -> None:
    region.rds.delete_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier, **params)
    eventually(
        lambda: not region.rds.describe_blue_green_deployments()["BlueGreenDeployments"],
        "the deployment is gone",
    )


@pytest.mark.slow
def test_deployment_survives_a_failover_of_the_blue_cluster(region: LocalRegion) -> None:
    name = create_blue_cluster(region, 2)
    checker = WriteChecker(region, region.describe_cluster(name)["Endpoint"])
    with checker.writing():
        identifier = create_deployment(region, name)
        assert wait_while_status(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
        writer = region.writer_id(name)
        region.inject_fault(writer, "kill")
        eventually(lambda: region.writer_id(name) != writer, "the reader is promoted")
        region.wait_available(name)
        checker.wait_for_commits()
        active_sql = "SELECT 1 FROM pg_replication_slots HAVING bool_and(active)"
        region.query_with_retry(region.describe_cluster(name)["Endpoint"], active_sql)
        region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
        deployment = wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")
        assert deployment["Status"] == "SWITCHOVER_COMPLETED", deployment
        checker.wait_for_commits()
    assert checker.find_violations() == []
    delete_deployment(region, identifier)


@on_each_runtime
def test_switchover_to_next_major_version_under_load_keeps_writes_and_names(region: LocalRegion) -> None:
    name = create_blue_cluster(region, 2)
    host = region.describe_cluster(name)["Endpoint"]
    with region.connect(host) as connection:
        connection.execute("CREATE TABLE item (id serial PRIMARY KEY, name text)")
        connection.execute("INSERT INTO item (name) SELECT 'old' FROM generate_series(1, 1000)")
    before = {
        instance_id: instance["DbiResourceId"]
        for instance_id, instance in region.describe_instances(name).items()
    }
    checker = WriteChecker(region, host)
    with checker.writing():
        target_group = region.create_parameter_group(18, rds__logical_replication="1")
        identifier = create_deployment(
            region, name, TargetEngineVersion="18", TargetDBClusterParameterGroupName=target_group
        )
        deployment = wait_while_status(region, identifier, "PROVISIONING")
        assert deployment["Status"] == "AVAILABLE", deployment
        assert {task["Status"] for task in deployment["Tasks"]} == {"COMPLETED"}
        green = deployment["Target"].split(":")[-1]
        green_cluster = region.describe_cluster(green)
        assert (green_cluster["EngineVersion"], region.describe_cluster(name)["EngineVersion"][:2]) == (
            NEWEST_VERSION,
            "17",
        )
        region.query(host, "INSERT INTO item (name) SELECT 'new' FROM generate_series(1, 100)")
        eventually(
            lambda: region.query(green_cluster["Endpoint"], "SELECT count(*) FROM item") == [(1100,)],
            "the green cluster has the new rows",
        )
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            region.query(green_cluster["Endpoint"], "INSERT INTO item DEFAULT VALUES")
        region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
        deployment = wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")
        assert deployment["Status"] == "SWITCHOVER_COMPLETED", deployment
        checker.wait_for_commits()
    assert checker.find_violations() == []
    assert region.describe_cluster(name)["EngineVersion"] == NEWEST_VERSION
    assert region.query(host, "SELECT current_setting('server_version'), count(*) FROM item") == [
        (NEWEST_VERSION, 1100)
    ]
    assert region.query(host, "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1101,)]
    after = region.describe_instances(name)
    assert after.keys() == before.keys()
    assert all(instance["DbiResourceId"] != before[instance_id] for instance_id, instance in after.items())
    for instance_id, instance in after.items():
        sql = "SELECT aurora_db_instance_identifier()"
        assert region.query(instance["Endpoint"]["Address"], sql) == [(instance_id,)]
    old = region.describe_cluster(f"{name}-old1")
    assert deployment["Source"] == old["DBClusterArn"]
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        region.query(old["Endpoint"], "INSERT INTO item DEFAULT VALUES")
    delete_deployment(region, identifier)
    assert region.query(old["Endpoint"], "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1101,)]


@pytest.mark.slow
def test_proxy_routes_to_green_cluster_after_switchover(region: LocalRegion) -> None:
    name = create_blue_cluster(region)
    with temporary_proxy(region, DBClusterIdentifiers=[name]) as proxy_endpoint:
        identifier = create_deployment(region, name)
        assert wait_while_status(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
        wait_for_map_text(region.home, f"\nreplication from {name} to {name}-green-")
        before = region.describe_cluster(name)["DbClusterResourceId"]
        region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
        assert (
            wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")["Status"]
            == "SWITCHOVER_COMPLETED"
        )
        assert region.describe_cluster(name)["DbClusterResourceId"] != before
        assert [item["Endpoint"] for item in region.rds.describe_db_proxies()["DBProxies"]] == [
            proxy_endpoint
        ]
        eventually(
            lambda: not region.connection_error(proxy_endpoint), "the proxy routes to the green cluster"
        )
        region.query(proxy_endpoint, "CREATE TABLE written (n int)")  # The blue cluster is read-only.
        wait_for_map_text(region.home, f"{name}-old1: available\n  blue (former production)")
        wait_for_map_text(region.home, "in sync, writes are refused")
    delete_deployment(region, identifier)


def test_ddl_on_blue_cluster_invalidates_deployment_and_blocks_switchover(region: LocalRegion) -> None:
    name = create_blue_cluster(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE item (id int PRIMARY KEY)")
    identifier = create_deployment(region, name)
    assert wait_while_status(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
    region.query(host, "ALTER TABLE item ADD COLUMN colleague text")
    invalid = wait_while_status(region, identifier, "AVAILABLE")
    assert invalid["Status"] == "INVALID_CONFIGURATION"
    assert "Replication degraded" in invalid["StatusDetails"]
    expect_aws_error(
        region.rds.switchover_blue_green_deployment,
        "InvalidBlueGreenDeploymentStateFault",
        BlueGreenDeploymentIdentifier=identifier,
    )
    green = invalid["Target"].split(":")[-1]
    delete_deployment(region, identifier, DeleteTarget=True)
    eventually(
        lambda: (
            green not in {c["DBClusterIdentifier"] for c in region.rds.describe_db_clusters()["DBClusters"]}
        ),
        "the green cluster is gone",
    )
    slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'"
    assert region.query(host, slots) == [(0,)]
    region.query(host, "INSERT INTO item VALUES (1, 'goes on')")


def test_schema_fingerprint_changes_on_ddl_but_not_on_dml_or_temp_objects(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1, "shop"))["Endpoint"]
    with region.connect(host) as connection, region.connect(host) as other:

        def fingerprint() -> object:
            return connection.execute(SCHEMA_FINGERPRINT_SQL.encode()).fetchall()

        connection.execute("CREATE TABLE item (id int PRIMARY KEY, price int DEFAULT 1)")
        connection.execute("CREATE TYPE size AS ENUM ('S')")
        connection.execute("CREATE FUNCTION tax() RETURNS int LANGUAGE sql AS 'SELECT 19'")
        connection.execute("CREATE VIEW cheap AS SELECT * FROM item WHERE price < 5")
        before = fingerprint()
        for statement in (
            "INSERT INTO item VALUES (1)",
            "CREATE TEMP TABLE basket (id int PRIMARY KEY DEFAULT 1)",
            "CREATE TEMP VIEW seen AS SELECT * FROM basket",
            "TRUNCATE item",
            "VACUUM ANALYZE item",
            "GRANT EXECUTE ON FUNCTION tax() TO PUBLIC",
        ):
            other.execute(statement.encode())
            assert fingerprint() == before, statement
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


@pytest.mark.slow
def test_view_refresh_and_grants_change_separate_fingerprints(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1, "shop"))["Endpoint"]
    with region.connect(host) as connection, region.connect(host) as other:

        def fingerprints() -> tuple[object, ...]:
            return tuple(
                connection.execute(query.encode()).fetchone()
                for query in (VIEWS_FINGERPRINT_SQL, GRANTS_FINGERPRINT_SQL)
            )

        connection.execute("CREATE TABLE item (id int PRIMARY KEY)")
        connection.execute("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM item")
        connection.execute("CREATE ROLE clerk")
        views, grants = fingerprints()
        other.execute("INSERT INTO item VALUES (1)")
        other.execute("VACUUM ANALYZE total")
        assert fingerprints() == (views, grants)
        other.execute("REFRESH MATERIALIZED VIEW total")
        assert fingerprints()[0] != views
        assert fingerprints()[1] == grants
        for change in (
            "GRANT SELECT ON item TO clerk",
            "GRANT UPDATE (id) ON item TO clerk",
            "REVOKE SELECT ON item FROM clerk",
            "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO clerk",
            "CREATE ROLE boss",
            "GRANT clerk TO boss",
        ):
            before = fingerprints()[1]
            other.execute(change.encode())
            assert fingerprints()[1] != before, change


@pytest.mark.parametrize("count", [5, 20])
@pytest.mark.slow
def test_switchover_keeps_rows_of_all_databases_and_tags_of_blue_cluster(
    region: LocalRegion, count: int
) -> None:
    name, databases = create_blue_cluster(region), [f"branch{number}" for number in range(count)]
    host, arn = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["DBClusterArn"]
    region.rds.add_tags_to_resource(ResourceName=arn, Tags=[{"Key": "env", "Value": "prod"}])
    region.rds.modify_db_cluster(DBClusterIdentifier=name, BackupRetentionPeriod=9, ApplyImmediately=True)
    for database in databases:
        region.query(host, f"CREATE DATABASE {database}")
        region.query(host, "CREATE TABLE item (id int PRIMARY KEY)", dbname=database)
    target_group = region.create_parameter_group(18, rds__logical_replication="1")
    identifier = create_deployment(
        region, name, TargetEngineVersion="18", TargetDBClusterParameterGroupName=target_group
    )
    deployment = wait_while_status(region, identifier, "PROVISIONING")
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
    eventually(
        lambda: "privileges" in describe_deployment(region, identifier).get("StatusDetails", ""),
        "the deployment warns about privileges",
    )
    region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
    deployment = wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")
    assert deployment["Status"] == "SWITCHOVER_COMPLETED", deployment
    assert region.describe_cluster(name)["TagList"] == [{"Key": "env", "Value": "prod"}]
    counts = [region.query(host, "SELECT count(*) FROM item", dbname=database) for database in databases]
    assert counts == [[(10,)]] * len(databases)
    delete_deployment(region, identifier)


@pytest.mark.slow
def test_blue_cluster_may_not_have_slots_stop_upgrade_or_refresh_views(region: LocalRegion) -> None:
    name = create_blue_cluster(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "SELECT pg_create_logical_replication_slot('warehouse', 'pgoutput')")
    identifier = create_deployment(region, name)
    failed = wait_while_status(region, identifier, "PROVISIONING")
    assert (failed["Status"], "warehouse" in failed["StatusDetails"]) == ("INVALID_CONFIGURATION", True)
    delete_deployment(region, identifier)
    region.query(host, "SELECT pg_drop_replication_slot('warehouse')")
    region.query(host, "CREATE MATERIALIZED VIEW total AS SELECT 1 AS n")
    identifier = create_deployment(region, name)
    assert wait_while_status(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
    for call in (region.rds.stop_db_cluster, region.rds.start_db_cluster):
        expect_aws_error(partial(call, DBClusterIdentifier=name), "InvalidDBClusterStateFault")
    upgrade = {
        "EngineVersion": "18",
        "AllowMajorVersionUpgrade": True,
        "DBClusterParameterGroupName": "default.aurora-postgresql18",
    }
    for immediately in (True, False):
        params = {"DBClusterIdentifier": name, "ApplyImmediately": immediately, **upgrade}
        message = expect_aws_error(
            partial(region.rds.modify_db_cluster, **params), "InvalidDBClusterStateFault"
        )
        assert "higher engine version" in message
    green = region.describe_cluster(describe_deployment(region, identifier)["Target"].split(":")[-1])[
        "Endpoint"
    ]
    warnings: list[str] = []
    for endpoint in (host, green):
        with region.connect(endpoint, options="-c default_transaction_read_only=off") as connection:
            connection.add_notice_handler(lambda notice: warnings.append(str(notice.message_primary)))
            connection.execute("GRANT SELECT ON total TO PUBLIC")
    assert warnings == ["This GRANT is not replicated to the green environment."]
    region.query(host, "REFRESH MATERIALIZED VIEW total")
    invalid = wait_while_status(region, identifier, "AVAILABLE")
    assert invalid["Status"] == "INVALID_CONFIGURATION"
    assert "materialized view" in invalid["StatusDetails"]
    delete_deployment(region, identifier, DeleteTarget=True)
    assert region.query(host, "SELECT count(*) FROM pg_event_trigger") == [(0,)]


@pytest.mark.slow
def test_switchover_is_canceled_on_timeout_and_can_be_retried(region: LocalRegion) -> None:
    name = create_blue_cluster(region)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE item (id int PRIMARY KEY)")
    identifier = create_deployment(region, name)
    deployment = wait_while_status(region, identifier, "PROVISIONING")
    green = region.describe_cluster(deployment["Target"].split(":")[-1])
    # A duplicate key on the green cluster stops its replication.
    region.query(
        green["Endpoint"], "INSERT INTO item VALUES (1)", options="-c default_transaction_read_only=off"
    )
    region.query(host, "INSERT INTO item VALUES (1)")
    region.rds.switchover_blue_green_deployment(
        BlueGreenDeploymentIdentifier=identifier, SwitchoverTimeout=30
    )
    failed = wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")
    assert failed["Status"] == "SWITCHOVER_FAILED"
    assert "canceled" in failed["StatusDetails"]
    region.query(host, "INSERT INTO item VALUES (2)")
    region.query(green["Endpoint"], "DELETE FROM item", options="-c default_transaction_read_only=off")
    eventually(
        lambda: region.query(green["Endpoint"], "SELECT count(*) FROM item") == [(2,)],
        "replication has resumed",
    )
    region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
    assert wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")["Status"] == "SWITCHOVER_COMPLETED"

    def can_write() -> bool:
        try:
            region.query(host, "INSERT INTO item VALUES (3)")
        except psycopg.errors.ReadOnlySqlTransaction:
            return False  # For one TTL, the endpoint may still resolve to the old cluster.
        return True

    eventually(can_write, "the endpoint resolves to the new cluster")
    delete_deployment(region, identifier)


@pytest.mark.slow
def test_region_killed_during_blue_green_switchover_loses_no_acknowledged_write() -> None:
    rng = seeded_random()
    with start_local_region() as region:
        for _ in range(KILL_COUNT):
            name = create_blue_cluster(region)
            host = region.describe_cluster(name)["Endpoint"]
            region.query(host, "CREATE TABLE item (id serial PRIMARY KEY)")
            checker = WriteChecker(region, host)
            with checker.writing():
                identifier = create_deployment(region, name)
                assert wait_while_status(region, identifier, "PROVISIONING")["Status"] == "AVAILABLE"
                region.rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=identifier)
                time.sleep(rng.uniform(0.0, 1.0))  # Picks a random moment for the kill.
                region.kill()
                region.start()
                deployment = wait_while_status(region, identifier, "SWITCHOVER_IN_PROGRESS")
                assert deployment["Status"] in ("SWITCHOVER_COMPLETED", "SWITCHOVER_FAILED"), deployment
                checker.wait_for_commits()
            assert checker.find_violations() == []
            assert region.query(host, "INSERT INTO item DEFAULT VALUES RETURNING id") == [(1,)]
            delete_deployment(region, identifier)
            delete_clusters(region)


@pytest.mark.slow
def test_restored_snapshots_of_blue_and_green_have_nothing_of_the_deployment(region: LocalRegion) -> None:
    blue = create_blue_cluster(region)
    region.query(region.describe_cluster(blue)["Endpoint"], "CREATE PUBLICATION mine")
    identifier = create_deployment(region, blue)
    green = wait_while_status(region, identifier, "PROVISIONING")["Target"].rpartition(":")[2]
    for source in (blue, green):
        name = unique_name("copy")
        region.rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=name,
            SnapshotIdentifier=region.create_snapshot(source),
            Engine="aurora-postgresql",
        )
        region.finish_restore(name)
        with region.connect(region.describe_cluster(name)["Endpoint"]) as session:
            session.execute("CREATE TABLE keyless AS SELECT 1 AS n")
            session.execute("UPDATE keyless SET n = 2")
            leftovers = """SELECT pubname FROM pg_publication UNION ALL SELECT subname FROM pg_subscription
                UNION ALL SELECT evtname FROM pg_event_trigger"""
            assert session.execute(leftovers).fetchall() == [("mine",)]
    delete_deployment(region, identifier)
