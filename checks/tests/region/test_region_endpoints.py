"""Endpoints: which instance a name leads to."""

from __future__ import annotations

import sys

import psutil
import pytest

from aurora_lab.emulator.client import client
from support.commands import run_command
from support.live.region import LocalRegion, eventually, on_each_runtime, unique_name

WHERE = "SELECT aurora_db_instance_identifier()"


def places(region: LocalRegion, host: str, lookups: int = 12) -> set[str]:
    found = set()
    for _ in range(lookups):
        with region.connect(host) as connection:
            found.add(connection.execute(WHERE).fetchone()[0])
            # A new answer is had only after one TTL (0.5 s at the tests' scale): wait inside the database.
            connection.execute("SELECT pg_sleep(0.26)")
    return found


@on_each_runtime
def test_writer_and_reader_endpoint(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    shown = region.describe_cluster(name)
    assert places(region, shown["Endpoint"], 3) == {f"{name}-1"}
    seen: set[str] = set()

    def both() -> bool:
        seen.update(places(region, shown["ReaderEndpoint"], 2))
        return seen >= {f"{name}-2", f"{name}-3"}

    eventually(both, "the reader endpoint leads to both readers")
    assert f"{name}-1" not in seen


def test_without_a_reader_the_reader_endpoint_leads_to_the_writer(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["ReaderEndpoint"]
    assert region.query(endpoint, "CREATE TABLE written_through_ro AS SELECT 1 AS n") == []
    assert region.query(endpoint, WHERE) == [(f"{name}-1",)]


def test_custom_endpoints(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    rds, static, excluding = region.rds, unique_name("static"), unique_name("rest")
    made = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=name,
        DBClusterEndpointIdentifier=static,
        EndpointType="ANY",
        StaticMembers=[f"{name}-3"],
    )
    assert made["Endpoint"].startswith(f"{static}.cluster-custom-")
    assert region.query(made["Endpoint"], WHERE) == [(f"{name}-3",)]
    rest = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=name,
        DBClusterEndpointIdentifier=excluding,
        EndpointType="READER",
        ExcludedMembers=[f"{name}-3"],
    )
    assert region.query(rest["Endpoint"], WHERE) == [(f"{name}-2",)]
    kinds = [item["EndpointType"] for item in described(region, name)]
    assert sorted(kinds) == ["CUSTOM", "CUSTOM", "READER", "WRITER"]
    assert sorted(region.describe_cluster(name)["CustomEndpoints"]) == sorted(
        [made["Endpoint"], rest["Endpoint"]]
    )
    # A READER endpoint drops a member that becomes the writer (FACTS 3.15).
    rds.failover_db_cluster(DBClusterIdentifier=name, TargetDBInstanceIdentifier=f"{name}-2")
    region.wait_available(name)
    eventually(
        lambda: region.query(rest["Endpoint"], WHERE) == [(f"{name}-1",)], "only the old writer is left", 10
    )
    rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier=static, StaticMembers=[f"{name}-1"])
    eventually(
        lambda: region.query(made["Endpoint"], WHERE) == [(f"{name}-1",)], "the new member answers", 10
    )
    rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=static)
    eventually(lambda: static in region.connection_error(made["Endpoint"]), "the deleted name is unknown")


def described(region: LocalRegion, cluster: str) -> list[dict[str, str]]:
    found = region.rds.describe_db_cluster_endpoints(DBClusterIdentifier=cluster)["DBClusterEndpoints"]
    return list(found)


@pytest.mark.parametrize("mode", ["verify-full", "require"])
def test_psql_connects_by_name(region: LocalRegion, mode: str) -> None:
    name = region.create_cluster()
    environment = {**region.environment(), "PGSSLMODE": mode, "PGUSER": "teacher", "PGDATABASE": "postgres"}
    host = region.describe_cluster(name)["Endpoint"]
    command = ["psql", "-h", host, "-XAtc", "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"]
    result = run_command(command, env=environment, timeout=30)
    assert (result.stdout.strip(), result.stderr) == ("t", "")


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere the region itself moves the bytes")
def test_a_region_whose_pump_died_says_how_it_is_and_takes_connections(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    mine = psutil.Process(region.info.pid).children()
    (pump,) = [process for process in mine if "endpoints.pump" in " ".join(process.cmdline())]
    pump.kill()
    eventually(lambda: pump.status() == psutil.STATUS_ZOMBIE, "it has ended, and nobody has asked for it yet")
    assert client.region_status(region.home)["memory_bytes"] > 0
    assert region.query(region.describe_cluster(name)["Endpoint"], WHERE) == [(f"{name}-1",)]
