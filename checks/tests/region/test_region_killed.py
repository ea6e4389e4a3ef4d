"""`kill -9` of the region's process at random moments: started again, it keeps every promise it made."""

from __future__ import annotations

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

MOMENTS = int(os.environ.get("AURORA_LAB_KILLS", "12"))
"""How many moments a usual run tries; the issue's fifty are run with AURORA_LAB_KILLS=50."""


class Script:
    """Create, fail over and delete, noting what the region has promised."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.name = unique_name("k")
        self.promised: set[str] = set()
        self.may_be_gone: set[str] = set()

    def run(self) -> None:
        """Until the end, or until the region is gone."""
        rds, name = self.region.rds, self.name
        try:
            rds.create_db_cluster(
                DBClusterIdentifier=name,
                Engine="aurora-postgresql",
                MasterUsername=MASTER_USERNAME,
                MasterUserPassword=PASSWORD,
            )
            self.promised.add(name)
            for number in (1, 2, 3):
                self.region.add_instance(name, f"{name}-{number}", wait=False)
                self.promised.add(f"{name}-{number}")
            self.region.wait_available(name)
            rds.failover_db_cluster(DBClusterIdentifier=name)
            self.region.wait_available(name)
            self.may_be_gone.add(f"{name}-3")
            rds.delete_db_instance(DBInstanceIdentifier=f"{name}-3")
            self.promised.discard(f"{name}-3")
            eventually(lambda: f"{name}-3" not in self.region.describe_instances(name), "deleted")
        except (ClientError, BotoCoreError, ResponseParserError, OSError, AssertionError):
            pass  # Killed in the middle: what was promised until then counts.


@pytest.mark.ci("servers and regions killed at random moments")
def test_killed_at_random_moments_it_keeps_its_promises() -> None:
    moments = seeded_random()
    with start_local_region() as region:
        for moment in range(MOMENTS):
            script = Script(region)
            working = threading.Thread(target=script.run)
            working.start()
            time.sleep(moments.uniform(0.0, 2.5))  # The moment is the experiment, not a wait for something.
            region.kill()
            working.join(60)
            region.start()
            check(region, script, f"moment {moment}")
            clean_up(region, script.name)
        assert region.rds.describe_db_clusters()["DBClusters"] == []
        eventually(region.has_no_servers, "every server of a deleted cluster has ended")


def check(region: LocalRegion, script: Script, what: str) -> None:
    """All that was promised is there, consistent, and serves."""
    if script.name not in script.promised:
        return  # The create call never got its answer: both outcomes are right.
    region.wait_available(script.name)
    have = set(region.describe_instances(script.name))
    wanted = {name for name in script.promised if name != script.name} - script.may_be_gone
    assert wanted <= have, what
    members = region.describe_cluster(script.name)["DBClusterMembers"]
    assert sum(item["IsClusterWriter"] for item in members) == (1 if have else 0), what
    shown = region.describe_cluster(script.name)
    if not have:
        return
    assert region.query_with_retry(shown["Endpoint"], "SELECT pg_is_in_recovery()") == [(False,)], what
    writer = region.writer_id(script.name)
    for identifier, item in region.describe_instances(script.name).items():
        asked = region.query_with_retry(item["Endpoint"]["Address"], "SELECT pg_is_in_recovery()")
        assert asked == [(identifier != writer,)], what


def clean_up(region: LocalRegion, name: str) -> None:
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


def test_a_region_started_again_takes_over_its_running_servers() -> None:
    with start_local_region() as region:
        name = region.create_cluster(instances=2)
        host = region.describe_cluster(name)["Endpoint"]
        with region.connect(
            host, hostaddr="127.0.0.1", port=server_port(region, name), sslmode="require"
        ) as direct:
            region.kill()
            region.start()
            region.wait_available(name)
            # The same server process as before: the connection past the router is still open.
            assert direct.execute("SELECT 1").fetchone() == (1,)
        assert region.query_with_retry(host, "SELECT 1") == [(1,)]


def server_port(region: LocalRegion, cluster: str) -> int:
    """The port of the writer's server itself, behind the router."""
    below = str(region.home.data)
    writer = region.describe_instances(cluster)[region.writer_id(cluster)]["DbiResourceId"].lower()
    for process in psutil.process_iter(["cmdline"]):
        line = " ".join(process.info["cmdline"] or ())
        if below in line and writer in line:
            for connection in process.net_connections("tcp4"):
                if connection.status == psutil.CONN_LISTEN:
                    return int(connection.laddr.port)
    pytest.fail("the writer's server was not found")


@pytest.mark.ci("long scenes")
def test_stopped_cleanly_it_comes_back_with_everything() -> None:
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
        # Where it was, unless somebody else (another run of the tests) listens there by now.
        for host_then, port_then, now in (
            (before.address, before.port, (after.address, after.port)),
            ("127.0.0.1", before.http_port, ("127.0.0.1", after.http_port)),
        ):
            assert now == (host_then, port_then) or listens(host_then, port_then)
        region.wait_available(name)
        assert region.query_with_retry(host, "SELECT n FROM kept") == [(5,)]


def listens(host: str, port: int) -> bool:
    with socket.socket() as trial:
        trial.settimeout(5.0)
        return trial.connect_ex((host, port)) == 0


@pytest.mark.ci("long scenes")
def test_two_starts_at_once_give_one_region() -> None:
    with start_local_region() as region:
        region.kill()
        found: list[object] = []
        starters = [threading.Thread(target=lambda: found.append(region.start().pid)) for _ in range(4)]
        for each in starters:
            each.start()
        for each in starters:
            each.join(60)
        assert len(found) == 4
        assert len(set(found)) == 1


@pytest.mark.ci("long scenes")
def test_two_homes_live_side_by_side() -> None:
    with start_local_region() as one, start_local_region() as two:
        assert one.info.http_port != two.info.http_port
        assert (one.info.address, one.info.port) != (two.info.address, two.info.port)
        name = one.create_cluster(instances=1)
        assert two.rds.describe_db_clusters()["DBClusters"] == []
        assert one.query(one.describe_cluster(name)["Endpoint"], "SELECT 1") == [(1,)]
