"""The instances that a real cluster's writer, reader and custom endpoints resolve to."""

import sys
from contextlib import closing

import psutil
import pytest

from aurora_lab.emulator.client import client
from support.commands import run_command
from support.live.region import LocalRegion, eventually, on_each_runtime, unique_name

pytestmark = pytest.mark.extended

INSTANCE_ID_SQL = "SELECT aurora_db_instance_identifier()"


def reached_instances(region: LocalRegion, host: str, lookups: int = 12) -> set[str]:
    instance_ids = set()
    for _ in range(lookups):
        with region.connect(host) as connection:
            instance_ids.add(connection.execute(INSTANCE_ID_SQL).fetchone()[0])
            # The answer changes only after one TTL, which is 0.5 s at the tests' scale.
            connection.execute("SELECT pg_sleep(0.26)")
    return instance_ids


@on_each_runtime
def test_writer_endpoint_reaches_writer_and_reader_endpoint_all_readers(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    cluster = region.describe_cluster(name)
    assert reached_instances(region, cluster["Endpoint"], 3) == {f"{name}-1"}
    seen: set[str] = set()

    def has_reached_both_readers() -> bool:
        seen.update(reached_instances(region, cluster["ReaderEndpoint"], 2))
        return seen >= {f"{name}-2", f"{name}-3"}

    eventually(has_reached_both_readers, "the reader endpoint resolves to both readers")
    assert f"{name}-1" not in seen


def test_reader_endpoint_resolves_to_writer_without_readers(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["ReaderEndpoint"]
    assert region.query(endpoint, "CREATE TABLE written_through_ro AS SELECT 1 AS n") == []
    assert region.query(endpoint, INSTANCE_ID_SQL) == [(f"{name}-1",)]


def test_custom_endpoints_follow_member_lists_failover_and_deletion(region: LocalRegion) -> None:
    name = region.create_cluster(instances=3)
    rds, static, excluding = region.rds, unique_name("static"), unique_name("rest")
    static_endpoint = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=name,
        DBClusterEndpointIdentifier=static,
        EndpointType="ANY",
        StaticMembers=[f"{name}-3"],
    )
    assert static_endpoint["Endpoint"].startswith(f"{static}.cluster-custom-")
    assert region.query(static_endpoint["Endpoint"], INSTANCE_ID_SQL) == [(f"{name}-3",)]
    excluding_endpoint = rds.create_db_cluster_endpoint(
        DBClusterIdentifier=name,
        DBClusterEndpointIdentifier=excluding,
        EndpointType="READER",
        ExcludedMembers=[f"{name}-3"],
    )
    assert region.query(excluding_endpoint["Endpoint"], INSTANCE_ID_SQL) == [(f"{name}-2",)]
    kinds = [item["EndpointType"] for item in describe_endpoints(region, name)]
    assert sorted(kinds) == ["CUSTOM", "CUSTOM", "READER", "WRITER"]
    assert sorted(region.describe_cluster(name)["CustomEndpoints"]) == sorted(
        [static_endpoint["Endpoint"], excluding_endpoint["Endpoint"]]
    )
    # A READER endpoint drops a member that becomes the writer (FACTS 3.15).
    rds.failover_db_cluster(DBClusterIdentifier=name, TargetDBInstanceIdentifier=f"{name}-2")
    region.wait_available(name)
    eventually(
        lambda: region.query(excluding_endpoint["Endpoint"], INSTANCE_ID_SQL) == [(f"{name}-1",)],
        "the READER endpoint resolves to the old writer, which is now a reader",
        10,
    )
    rds.modify_db_cluster_endpoint(DBClusterEndpointIdentifier=static, StaticMembers=[f"{name}-1"])
    eventually(
        lambda: region.query(static_endpoint["Endpoint"], INSTANCE_ID_SQL) == [(f"{name}-1",)],
        "the new member answers",
        10,
    )
    rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=static)
    eventually(
        lambda: static in region.connection_error(static_endpoint["Endpoint"]), "the deleted name is unknown"
    )


def describe_endpoints(region: LocalRegion, cluster: str) -> list[dict[str, str]]:
    endpoints = region.rds.describe_db_cluster_endpoints(DBClusterIdentifier=cluster)["DBClusterEndpoints"]
    return list(endpoints)


@pytest.mark.parametrize("mode", ["verify-full", "require"])
def test_psql_connects_by_endpoint_name_with_tls(region: LocalRegion, mode: str) -> None:
    name = region.create_cluster()
    environment = {**region.environment(), "PGSSLMODE": mode, "PGUSER": "teacher", "PGDATABASE": "postgres"}
    host = region.describe_cluster(name)["Endpoint"]
    command = ["psql", "-h", host, "-XAtc", "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"]
    result = run_command(command, env=environment, timeout=30)
    assert (result.stdout.strip(), result.stderr) == ("t", "")


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has a forwarder process")
def test_region_reports_status_and_accepts_connections_after_forwarder_dies(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    # The forwarder runs only while there are connections to forward.
    with closing(region.connect(region.describe_cluster(name)["Endpoint"])):
        children = psutil.Process(region.info.pid).children()
        (forwarder,) = [
            process for process in children if "endpoints.forwarder_process" in " ".join(process.cmdline())
        ]
        forwarder.kill()
    eventually(
        lambda: forwarder.status() == psutil.STATUS_ZOMBIE, "the forwarder has exited and is not reaped yet"
    )
    assert client.region_status(region.home)["memory_bytes"] > 0
    assert region.query(region.describe_cluster(name)["Endpoint"], INSTANCE_ID_SQL) == [(f"{name}-1",)]
