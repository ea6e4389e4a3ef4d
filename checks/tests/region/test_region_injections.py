"""Faults that are asked for in SQL: each is really done, to its own cluster, and ends by itself."""

from __future__ import annotations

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
from support import marks
from support.live.region import LocalRegion, eventually, start_local_region

LONG = 3600
"""Seconds that no test outlasts: it ends such an injection with another one."""
THREE = "FROM generate_series(0, 2) AS i"
"""Three of six nodes: a commit then waits for one of them."""


@dataclass(frozen=True)
class Target:
    """A cluster with a writer and a reader."""

    region: LocalRegion
    name: str

    def host(self, *, writer: bool) -> str:
        writers = self.region.writer_id(self.name)
        (found,) = [
            item
            for name, item in self.region.describe_instances(self.name).items()
            if (name == writers) == writer
        ]
        return str(found["Endpoint"]["Address"])

    def ask(self, sql: str, *, writer: bool = True) -> list[tuple[object, ...]]:
        return self.region.query(self.host(writer=writer), sql)

    def write(self) -> int:
        ((number,),) = self.ask("INSERT INTO marks DEFAULT VALUES RETURNING n")
        return int(str(number))

    def reader_has(self, number: int) -> bool:
        return bool(self.ask(f"SELECT 1 FROM marks WHERE n = {number}", writer=False))

    def away(self) -> dict[str, str]:
        """The storage nodes that aren't in sync, and their states."""
        (found,) = [
            item for item in client.region_status(self.region.home)["clusters"] if item["id"] == self.name
        ]
        return {node["id"]: node["state"] for node in found["volume"]["nodes"] if node["state"] != "in-sync"}

    def commits(self, count: int) -> list[float]:
        """How many seconds each of so many commits takes."""
        took = []
        with self.region.connect(self.host(writer=True)) as connection:
            for _ in range(count):
                began = monotonic()
                connection.execute("INSERT INTO marks DEFAULT VALUES")
                took.append(monotonic() - began)
        return took


@pytest.fixture(scope="module", params=["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def target(request: pytest.FixtureRequest) -> Iterator[Target]:
    """In a region of its own, which a test may kill."""
    try:
        select_runtime(request.param, Path("/nowhere"))[0].close()
    except RuntimeUnavailableError as error:
        pytest.skip(f"{request.param} cannot run here: {error}")
    with start_local_region(request.param) as region:
        made = Target(region, region.create_cluster(instances=2))
        made.ask("CREATE TABLE marks (n serial)")
        there = "SELECT 1 FROM pg_tables WHERE tablename = 'marks'"
        eventually(lambda: made.ask(there, writer=False), "the reader has the table")
        yield made


@pytest.fixture(autouse=True)
def _whole(request: pytest.FixtureRequest) -> None:
    if "target" in request.fixturenames:
        target: Target = request.getfixturevalue("target")
        number = target.write()
        eventually(lambda: target.reader_has(number), "the reader follows")
        eventually(lambda: not target.away(), "all storage nodes are in sync")


def test_a_failed_replica_answers_with_old_data_and_catches_up(target: Target) -> None:
    ((reader,),) = target.ask("SELECT upper(aurora_db_instance_identifier())", writer=False)
    target.ask(f"SELECT aurora_inject_replica_failure(100, {LONG}, '{reader}')")
    number = target.write()
    lag = "SELECT 1 FROM aurora_replica_status() WHERE replica_lag_in_msec > 1000"
    eventually(lambda: target.ask(lag), "its lag grows")
    assert not target.reader_has(number)
    began = monotonic()
    target.ask("SELECT aurora_inject_replica_failure(100, 1, '')", writer=False)
    eventually(lambda: target.reader_has(number), "it has caught up")
    assert monotonic() - began > 1


def test_three_failed_nodes_hold_up_commits_and_other_faults_stay(target: Target) -> None:
    fault = {"kind": "storage-node", "name": "a1", "cluster": target.name}
    client.call_lab_api(target.region.home, "fault", {**fault, "action": "kill"})
    target.ask(f"SELECT aurora_inject_disk_failure(100, i, false, {LONG}) {THREE}")
    eventually(lambda: target.away() == {"a1": "killed", "a2": "paused", "b1": "paused"}, "three are away")
    with closing(target.region.connect(target.host(writer=True))) as connection:
        connection.pgconn.send_query(b"INSERT INTO marks DEFAULT VALUES")
        waits = "SELECT 1 FROM aurora_stat_activity() WHERE wait_event = 'SyncRep'"
        eventually(lambda: target.ask(waits), "the commit waits")
        target.ask(f"SELECT aurora_inject_disk_failure(100, i, true, 1) {THREE}")
        eventually(lambda: not target.ask(waits), "the commit is confirmed")
    eventually(lambda: target.away() == {"a1": "killed"}, "only the injected faults have ended")
    client.call_lab_api(target.region.home, "fault", {**fault, "action": "undo"})


@marks.clusters
def test_congestion_delays_commits_until_it_ends(target: Target) -> None:
    target.ask(f"SELECT aurora_inject_disk_congestion(100, i, true, {LONG}, 90, 100) {THREE}")
    assert min(target.commits(5)) >= 0.09
    target.ask(f"SELECT aurora_inject_disk_congestion(100, i, true, 1, 90, 100) {THREE}")
    eventually(lambda: min(target.commits(5)) < 0.09, "commits are quick again")


@marks.clusters
def test_a_failover_does_not_wait_for_injections(target: Target) -> None:
    region, old = target.region, target.region.writer_id(target.name)
    target.ask(f"SELECT aurora_inject_disk_congestion(100, i, true, {LONG}, 90, 100) {THREE}")
    target.ask(f"SELECT aurora_inject_replica_failure(100, {LONG}, '')")
    number = target.write()
    region.rds.failover_db_cluster(DBClusterIdentifier=target.name)
    eventually(lambda: region.writer_id(target.name) != old, "the reader is the writer")
    region.wait_available(target.name)
    assert region.query_with_retry(target.host(writer=True), "SELECT max(n) FROM marks") == [(number,)]
    eventually(lambda: min(target.commits(3)) >= 0.09, "the nodes are congested for the new writer, too")
    target.ask(f"SELECT aurora_inject_disk_congestion(0, i, true, 0, 90, 100) {THREE}")


@marks.clusters
def test_injections_outlast_a_killed_region_and_still_end(target: Target) -> None:
    region = target.region
    target.ask(f"SELECT aurora_inject_disk_failure(100, 5, false, {LONG})")
    target.ask(f"SELECT aurora_inject_disk_failure(50, 3, false, {LONG})")
    target.ask(
        "SELECT aurora_inject_disk_failure(100, 4, false, 2), aurora_inject_replica_failure(100, 2, '')"
    )
    number = target.write()
    region.kill()
    region.start()
    region.wait_available(target.name)
    asked = f"SELECT 1 FROM marks WHERE n = {number}"
    assert region.query_with_retry(target.host(writer=False), asked)
    eventually(lambda: target.away() == {"c2": "paused"}, "only the long failure goes on")
    region.query_with_retry(
        target.host(writer=True),
        "SELECT aurora_inject_disk_failure(0, i, false, 0) FROM unnest('{3,5}'::int[]) i",
    )
    eventually(lambda: not target.away(), "all storage nodes are in sync")


def test_a_percentage_is_a_part_of_each_second_or_of_the_log(monkeypatch: pytest.MonkeyPatch) -> None:
    failure = InjectedFault(25, 101.125, None)
    for now, hold in ((100.0, 0.25), (100.125, 0.125), (100.5, 0.0), (101.0, 0.125), (102.0, 0.0)):
        monkeypatch.setattr(injections, "time", lambda now=now: now)
        assert failure.wal_delay_seconds() == hold
    held = list(filter(None, (InjectedFault(25, 200.0, [30, 40]).wal_delay_seconds() for _ in range(10_000))))
    assert 2000 < len(held) < 3000
    assert 0.03 <= min(held) < max(held) <= 0.04
