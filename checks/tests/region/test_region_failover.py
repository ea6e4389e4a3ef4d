"""Failover: planned, unplanned, of a hung writer; and what the endpoints do meanwhile."""

from __future__ import annotations

import psycopg
import pytest

from support.live.region import LocalRegion, eventually, on_each_runtime


@on_each_runtime
def test_failover_to_a_named_target(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE kept AS SELECT 1 AS n")
    shown = region.rds.failover_db_cluster(DBClusterIdentifier=name, TargetDBInstanceIdentifier=f"{name}-3")[
        "DBCluster"
    ]
    assert shown["Status"] == "failing-over"
    eventually(lambda: region.writer_id(name) == f"{name}-3", "the target is the writer")
    region.wait_available(name)
    rows = region.query_with_retry(
        endpoint, "INSERT INTO kept SELECT 2 RETURNING aurora_db_instance_identifier()"
    )
    assert rows == [(f"{name}-3",)]
    # The old writer is back as a reader, with what was written since.
    old = region.describe_instances(name)[f"{name}-1"]["Endpoint"]["Address"]
    eventually(
        lambda: region.query(old, "SELECT pg_is_in_recovery(), count(*) FROM kept") == [(True, 2)],
        "the old writer reads the new writer's rows",
    )
    said = region.event_messages(name)
    assert f"Started cross AZ failover to DB instance: {name}-3." in said
    assert f"Completed failover to DB instance: {name}-3." in said
    assert "Cluster topology is updated." in region.event_messages(f"{name}-3", "db-instance")


@on_each_runtime
def test_a_killed_reader_leaves_the_reader_endpoint_and_comes_back(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["ReaderEndpoint"]
    region.inject_fault(f"{name}-2", "kill")

    def answers() -> bool:
        try:
            return region.query(endpoint, "SELECT aurora_db_instance_identifier()") == [(f"{name}-2",)]
        except psycopg.OperationalError:
            return False

    eventually(answers, "the reader answers again")
    assert region.writer_id(name) == f"{name}-1"


def test_an_open_connection_never_moves_and_is_cut_with_its_writer(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    shown = region.describe_cluster(name)
    with region.connect(shown["ReaderEndpoint"]) as reading, region.connect(shown["Endpoint"]) as writing:
        region.rds.failover_db_cluster(DBClusterIdentifier=name)
        eventually(lambda: region.writer_id(name) == f"{name}-2", "failed over")
        # Its reader became the writer: the connection is still there, on the same instance (FACTS 3.19, 7.23).
        assert reading.execute("SELECT aurora_db_instance_identifier()").fetchone() == (f"{name}-2",)
        with pytest.raises(psycopg.OperationalError):
            writing.execute("SELECT 1")
    region.wait_available(name)
