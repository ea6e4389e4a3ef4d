"""Killing, stopping and restarting the region's process, and running several regions at once."""

import os
import socket
import threading
import time

import psutil
import pytest
from botocore.exceptions import BotoCoreError, ClientError
from botocore.parsers import ResponseParserError

from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    start_local_region,
    unique_name,
)
from support.random_seed import seeded_random

KILL_COUNT = int(os.environ.get("AURORA_LAB_KILLS", "12"))
"""Set AURORA_LAB_KILLS=50 for a thorough run."""


class Workload:
    """Creates a cluster, fails it over and deletes an instance, and records what the API acknowledged."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.name = unique_name("k")
        self.acknowledged: set[str] = set()
        self.maybe_deleted: set[str] = set()

    def run(self) -> None:
        """Run all steps, or as many as possible before the region is killed."""
        rds, name = self.region.rds, self.name
        try:
            rds.create_db_cluster(
                DBClusterIdentifier=name,
                Engine="aurora-postgresql",
                MasterUsername=MASTER_USERNAME,
                MasterUserPassword=PASSWORD,
            )
            self.acknowledged.add(name)
            for number in (1, 2, 3):
                self.region.add_instance(name, f"{name}-{number}", wait=False)
                self.acknowledged.add(f"{name}-{number}")
            self.region.wait_available(name)
            rds.failover_db_cluster(DBClusterIdentifier=name)
            self.region.wait_available(name)
            self.maybe_deleted.add(f"{name}-3")
            rds.delete_db_instance(DBInstanceIdentifier=f"{name}-3")
            self.acknowledged.discard(f"{name}-3")
            eventually(
                lambda: f"{name}-3" not in self.region.describe_instances(name), "the instance is deleted"
            )
        except ClientError, BotoCoreError, ResponseParserError, OSError, AssertionError:
            pass  # The region was killed. Only the steps acknowledged so far are checked.


@pytest.mark.extended
def test_region_killed_at_random_moments_keeps_acknowledged_resources() -> None:
    rng = seeded_random()
    with start_local_region() as region:
        for attempt in range(KILL_COUNT):
            workload = Workload(region)
            thread = threading.Thread(target=workload.run)
            thread.start()
            time.sleep(rng.uniform(0.0, 2.5))  # Picks a random moment for the kill.
            region.kill()
            thread.join(60)
            region.start()
            assert_recovered(region, workload, f"moment {attempt}")
            delete_cluster_if_exists(region, workload.name)
        assert region.rds.describe_db_clusters()["DBClusters"] == []
        eventually(region.has_no_servers, "every server of a deleted cluster has ended")


def assert_recovered(region: LocalRegion, workload: Workload, label: str) -> None:
    """Assert that all acknowledged resources exist, and that each instance serves in its role."""
    if workload.name not in workload.acknowledged:
        return  # The creation was not acknowledged, so either outcome is valid.
    region.wait_available(workload.name)
    existing = set(region.describe_instances(workload.name))
    expected = {name for name in workload.acknowledged if name != workload.name} - workload.maybe_deleted
    assert expected <= existing, label
    members = region.describe_cluster(workload.name)["DBClusterMembers"]
    assert sum(item["IsClusterWriter"] for item in members) == (1 if existing else 0), label
    cluster = region.describe_cluster(workload.name)
    if not existing:
        return
    assert region.query_with_retry(cluster["Endpoint"], "SELECT pg_is_in_recovery()") == [(False,)], label
    writer = region.writer_id(workload.name)
    for identifier, item in region.describe_instances(workload.name).items():
        in_recovery = region.query_with_retry(item["Endpoint"]["Address"], "SELECT pg_is_in_recovery()")
        assert in_recovery == [(identifier != writer,)], label


def delete_cluster_if_exists(region: LocalRegion, name: str) -> None:
    if name not in {item["DBClusterIdentifier"] for item in region.rds.describe_db_clusters()["DBClusters"]}:
        return
    region.wait_available(name)
    for identifier in region.describe_instances(name):
        region.rds.delete_db_instance(DBInstanceIdentifier=identifier)
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    eventually(
        lambda: (
            name
            not in {item["DBClusterIdentifier"] for item in region.rds.describe_db_clusters()["DBClusters"]}
        ),
        f"{name} is deleted",
    )


@pytest.mark.extended
def test_restarted_region_adopts_running_servers() -> None:
    with start_local_region() as region:
        name = region.create_cluster(instances=2)
        host = region.describe_cluster(name)["Endpoint"]
        with region.connect(
            host, hostaddr="127.0.0.1", port=writer_server_port(region, name), sslmode="require"
        ) as direct:
            region.kill()
            region.start()
            region.wait_available(name)
            # The direct connection is still open, so the server was not restarted.
            assert direct.execute("SELECT 1").fetchone() == (1,)
        assert region.query_with_retry(host, "SELECT 1") == [(1,)]


def writer_server_port(region: LocalRegion, cluster: str) -> int:
    """Return the port of the writer's server, which bypasses the router."""
    data_folder = str(region.home.data)
    writer = region.describe_instances(cluster)[region.writer_id(cluster)]["DbiResourceId"].lower()
    for process in psutil.process_iter(["cmdline"]):
        line = " ".join(process.info["cmdline"] or ())
        if data_folder in line and writer in line:
            for connection in process.net_connections("tcp4"):
                if connection.status == psutil.CONN_LISTEN:
                    return int(connection.laddr.port)
    pytest.fail("the writer's server was not found")


@pytest.mark.slow
def test_clean_stop_ends_servers_and_restart_keeps_addresses_and_data() -> None:
    with start_local_region() as region:
        name = region.create_cluster(instances=2)
        host = region.describe_cluster(name)["Endpoint"]
        region.query(host, "CREATE TABLE kept AS SELECT 5 AS n")
        before = region.info
        from aurora_lab.emulator.client import client

        assert client.stop_region(region.home) is True
        assert client.stop_region(region.home) is False
        assert region.has_no_servers()
        after = region.start()
        # The addresses are reused, unless another test run has taken them meanwhile.
        for old_host, old_port, new_address in (
            (before.address, before.port, (after.address, after.port)),
            ("127.0.0.1", before.http_port, ("127.0.0.1", after.http_port)),
        ):
            assert new_address == (old_host, old_port) or is_listening(old_host, old_port)
        region.wait_available(name)
        assert region.query_with_retry(host, "SELECT n FROM kept") == [(5,)]


def is_listening(host: str, port: int) -> bool:
    with socket.socket() as probe:
        probe.settimeout(5.0)
        return probe.connect_ex((host, port)) == 0


@pytest.mark.slow
def test_concurrent_starts_create_one_region_process() -> None:
    with start_local_region() as region:
        region.kill()
        pids: list[object] = []
        starters = [threading.Thread(target=lambda: pids.append(region.start().pid)) for _ in range(4)]
        for thread in starters:
            thread.start()
        for thread in starters:
            thread.join(60)
        assert len(pids) == 4
        assert len(set(pids)) == 1


@pytest.mark.slow
def test_regions_of_two_homes_have_separate_ports_and_clusters() -> None:
    with start_local_region() as one, start_local_region() as two:
        assert one.info.http_port != two.info.http_port
        assert (one.info.address, one.info.port) != (two.info.address, two.info.port)
        name = one.create_cluster(instances=1)
        assert two.rds.describe_db_clusters()["DBClusters"] == []
        assert one.query(one.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]
