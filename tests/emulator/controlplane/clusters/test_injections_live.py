"""Aurora's fault injection queries on a real cluster: their effects, and how they end."""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from time import monotonic

import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.clusters import injections
from aurora_lab.emulator.controlplane.clusters.injections import InjectedFault
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.select import select_runtime
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended

LONG_SECONDS = 3600
"""Longer than any test. A test ends such a fault by injecting a short one."""
THREE_NODES = "FROM generate_series(0, 2) AS i"
"""With three of six nodes affected, a quorum commit has to wait for one of them."""


@dataclass(frozen=True)
class TargetCluster:
    """A cluster with a writer and a reader."""

    region: LocalRegion
    name: str

    def host(self, *, writer: bool) -> str:
        writer_id = self.region.writer_id(self.name)
        (instance,) = [
            item
            for name, item in self.region.describe_instances(self.name).items()
            if (name == writer_id) == writer
        ]
        return str(instance["Endpoint"]["Address"])

    def query(self, sql: str, *, writer: bool = True) -> list[tuple[object, ...]]:
        return self.region.query(self.host(writer=writer), sql)

    def write(self) -> int:
        ((number,),) = self.query("INSERT INTO marks DEFAULT VALUES RETURNING n")
        return int(str(number))

    def reader_has(self, number: int) -> bool:
        return bool(self.query(f"SELECT 1 FROM marks WHERE n = {number}", writer=False))

    def unsynced_nodes(self) -> dict[str, str]:
        """Return the states of the storage nodes that aren't in sync."""
        (cluster,) = [
            item for item in client.region_status(self.region.home)["clusters"] if item["id"] == self.name
        ]
        return {
            node["id"]: node["state"] for node in cluster["volume"]["nodes"] if node["state"] != "in-sync"
        }

    def time_commits(self, count: int) -> list[float]:
        """Run `count` commits, and return the seconds that each took."""
        durations = []
        with self.region.connect(self.host(writer=True)) as connection:
            for _ in range(count):
                began = monotonic()
                connection.execute("INSERT INTO marks DEFAULT VALUES")
                durations.append(monotonic() - began)
        return durations


@pytest.fixture(scope="module", params=["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def target(request: pytest.FixtureRequest) -> Iterator[TargetCluster]:
    """A cluster in a private region, which a test may kill."""
    try:
        select_runtime(request.param, Path("/nowhere"))[0].close()
    except RuntimeUnavailableError as error:
        pytest.skip(f"{request.param} cannot run here: {error}")
    with start_local_region(request.param) as region:
        cluster = TargetCluster(region, region.create_cluster(instances=2))
        cluster.query("CREATE TABLE marks (n serial)")
        table_sql = "SELECT 1 FROM pg_tables WHERE tablename = 'marks'"
        eventually(lambda: cluster.query(table_sql, writer=False), "the reader has the table")
        yield cluster


@pytest.fixture(autouse=True)
def _wait_until_healthy(request: pytest.FixtureRequest) -> None:
    if "target" in request.fixturenames:
        target: TargetCluster = request.getfixturevalue("target")
        number = target.write()
        eventually(lambda: target.reader_has(number), "the reader has caught up")
        eventually(lambda: not target.unsynced_nodes(), "all storage nodes are in sync")


def test_replica_failure_serves_stale_data_until_it_ends(target: TargetCluster) -> None:
    ((reader,),) = target.query("SELECT upper(aurora_db_instance_identifier())", writer=False)
    target.query(f"SELECT aurora_inject_replica_failure(100, {LONG_SECONDS}, '{reader}')")
    number = target.write()
    lag = "SELECT 1 FROM aurora_replica_status() WHERE replica_lag_in_msec > 1000"
    eventually(lambda: target.query(lag), "the reader's lag exceeds one second")
    assert not target.reader_has(number)
    began = monotonic()
    target.query("SELECT aurora_inject_replica_failure(100, 1, '')", writer=False)
    eventually(lambda: target.reader_has(number), "the reader has caught up")
    assert monotonic() - began > 1


def test_disk_failure_of_three_nodes_blocks_quorum_commit_until_it_ends(target: TargetCluster) -> None:
    fault = {"kind": "storage-node", "name": "a1", "cluster": target.name}
    client.call_lab_api(target.region.home, "fault", {**fault, "action": "kill"})
    target.query(f"SELECT aurora_inject_disk_failure(100, i, false, {LONG_SECONDS}) {THREE_NODES}")
    eventually(
        lambda: target.unsynced_nodes() == {"a1": "killed", "a2": "paused", "b1": "paused"},
        "three nodes are down",
    )
    with closing(target.region.connect(target.host(writer=True))) as connection:
        connection.pgconn.send_query(b"INSERT INTO marks DEFAULT VALUES")
        waits = "SELECT 1 FROM aurora_stat_activity() WHERE wait_event = 'SyncRep'"
        eventually(lambda: target.query(waits), "the commit waits")
        target.query(f"SELECT aurora_inject_disk_failure(100, i, true, 1) {THREE_NODES}")
        eventually(lambda: not target.query(waits), "the commit is confirmed")
    eventually(lambda: target.unsynced_nodes() == {"a1": "killed"}, "only the injected faults have ended")
    client.call_lab_api(target.region.home, "fault", {**fault, "action": "undo"})


@pytest.mark.slow
def test_disk_congestion_delays_commits_until_it_ends(target: TargetCluster) -> None:
    target.query(f"SELECT aurora_inject_disk_congestion(100, i, true, {LONG_SECONDS}, 90, 100) {THREE_NODES}")
    assert min(target.time_commits(5)) >= 0.09
    target.query(f"SELECT aurora_inject_disk_congestion(100, i, true, 1, 90, 100) {THREE_NODES}")
    eventually(lambda: min(target.time_commits(5)) < 0.09, "commits are quick again")


@pytest.mark.slow
def test_failover_completes_during_injected_faults_without_data_loss(target: TargetCluster) -> None:
    region, old = target.region, target.region.writer_id(target.name)
    target.query(f"SELECT aurora_inject_disk_congestion(100, i, true, {LONG_SECONDS}, 90, 100) {THREE_NODES}")
    target.query(f"SELECT aurora_inject_replica_failure(100, {LONG_SECONDS}, '')")
    number = target.write()
    region.rds.failover_db_cluster(DBClusterIdentifier=target.name)
    eventually(lambda: region.writer_id(target.name) != old, "the reader is the writer")
    region.wait_available(target.name)
    assert region.query_with_retry(target.host(writer=True), "SELECT max(n) FROM marks") == [(number,)]
    eventually(lambda: min(target.time_commits(3)) >= 0.09, "the nodes are congested for the new writer, too")
    target.query(f"SELECT aurora_inject_disk_congestion(0, i, true, 0, 90, 100) {THREE_NODES}")


@pytest.mark.slow
def test_injected_faults_survive_region_kill_and_still_expire(target: TargetCluster) -> None:
    region = target.region
    target.query(f"SELECT aurora_inject_disk_failure(100, 5, false, {LONG_SECONDS})")
    target.query(f"SELECT aurora_inject_disk_failure(50, 3, false, {LONG_SECONDS})")
    target.query(
        "SELECT aurora_inject_disk_failure(100, 4, false, 2), aurora_inject_replica_failure(100, 2, '')"
    )
    number = target.write()
    region.kill()
    region.start()
    region.wait_available(target.name)
    sql = f"SELECT 1 FROM marks WHERE n = {number}"
    assert region.query_with_retry(target.host(writer=False), sql)
    eventually(
        lambda: target.unsynced_nodes() == {"c2": "paused"},
        "only the node with the long, total failure is still paused",
    )
    region.query_with_retry(
        target.host(writer=True),
        "SELECT aurora_inject_disk_failure(0, i, false, 0) FROM unnest('{3,5}'::int[]) i",
    )
    eventually(lambda: not target.unsynced_nodes(), "all storage nodes are in sync")


def test_fault_percentage_sets_share_of_each_second_or_of_wal_writes_delayed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    failure = InjectedFault(25, 101.125, None)
    for now, delay in ((100.0, 0.25), (100.125, 0.125), (100.5, 0.0), (101.0, 0.125), (102.0, 0.0)):
        monkeypatch.setattr(injections, "time", lambda now=now: now)
        assert failure.wal_delay_seconds() == delay
    delays = list(
        filter(None, (InjectedFault(25, 200.0, [30, 40]).wal_delay_seconds() for _ in range(10_000)))
    )
    assert 2000 < len(delays) < 3000
    assert 0.03 <= min(delays) < max(delays) <= 0.04
