"""Failover and reader failure in a real cluster, as seen through endpoints and open connections."""

import psycopg
import pytest

from support.live.region import LocalRegion, eventually, on_each_runtime

pytestmark = pytest.mark.extended


@pytest.mark.essential
@on_each_runtime
def test_failover_promotes_named_target_and_old_writer_becomes_reader(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    cluster = region.rds.failover_db_cluster(
        DBClusterIdentifier=name, TargetDBInstanceIdentifier=f"{name}-3"
    )["DBCluster"]
    assert cluster["Status"] == "failing-over"
    eventually(lambda: region.writer_id(name) == f"{name}-3", "the target is the writer")
    region.wait_available(name)
    rows = region.query_with_retry(
        endpoint, "INSERT INTO kept SELECT 2 RETURNING aurora_db_instance_identifier()"
    )
    assert rows == [(f"{name}-3",)]
    # The old writer is back as a reader, with what was written since.
    old_writer_host = region.describe_instances(name)[f"{name}-1"]["Endpoint"]["Address"]
    eventually(
        lambda: (
            region.query(old_writer_host, "SELECT pg_is_in_recovery(), count(*) FROM kept") == [(True, 2)]
        ),
        "the old writer reads the new writer's rows",
    )
    messages = region.event_messages(name)
    assert f"Started cross AZ failover to DB instance: {name}-3" in messages
    assert f"Completed failover to DB instance: {name}-3" in messages
    assert "Cluster topology is updated." in region.event_messages(f"{name}-3", "db-instance")


@on_each_runtime
def test_killed_reader_returns_to_reader_endpoint_without_failover(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["ReaderEndpoint"]
    region.inject_fault(f"{name}-2", "kill")

    def reaches_reader() -> bool:
        try:
            return region.query(endpoint, "SELECT aurora_db_instance_identifier()") == [(f"{name}-2",)]
        except psycopg.OperationalError:
            return False

    eventually(reaches_reader, "the reader answers again")
    assert region.writer_id(name) == f"{name}-1"


def test_failover_closes_writer_connections_and_keeps_promoted_readers_open(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    cluster = region.describe_cluster(name)
    with region.connect(cluster["ReaderEndpoint"]) as reading, region.connect(cluster["Endpoint"]) as writing:
        region.rds.failover_db_cluster(DBClusterIdentifier=name)
        eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over")
        # The connection to the promoted reader stays open, on the same instance (FACTS 3.19, 7.23).
        assert reading.execute("SELECT aurora_db_instance_identifier()").fetchone() == (f"{name}-2",)
        with pytest.raises(psycopg.OperationalError):
            writing.execute("SELECT 1")
    region.wait_available(name)
