"""Every operation of the plane can be repeated after its caller was killed at any point."""

import random
from collections.abc import Iterator
from time import monotonic
from typing import Any

import pytest

from aurora_lab.emulator.dataplane.types import InstanceSpec
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, on_each_runtime, wait_until
from support.scripts.killable_calls import KillableCaller


class InterruptedLifecycle:
    """A cluster's lifecycle in which each operation is killed once and then retried."""

    def __init__(self, cluster: DataPlaneCluster, caller: KillableCaller, seed: int) -> None:
        self.cluster = cluster
        self.caller = caller
        self.random = random.Random(seed)
        self.rows = 0
        self.interrupted_calls = 0

    def interrupt_and_retry(
        self, method: str, *specs: InstanceSpec, expected_seconds: float, **options: Any
    ) -> None:
        """Call `method`, kill the caller within `expected_seconds`, and call it again on a new plane."""
        delay = self.random.uniform(0, expected_seconds)
        self.interrupted_calls += not self.caller.call(method, *specs, kill_after=delay, **options)
        self.cluster.plane.close()
        self.cluster.plane = self.cluster.new_plane()
        if method == "create_volume":
            self.cluster.plane.create_volume(MASTER, DATABASE)
        elif method in ("remove", "stop"):
            getattr(self.cluster.plane, method)(specs[0].resource_id, **options)
        else:
            getattr(self.cluster.plane, method)(*specs, **options)

    def commit(self, instance: InstanceSpec, count: int = 5) -> None:
        with self.cluster.connect(instance) as connection:
            connection.execute("CREATE TABLE IF NOT EXISTS acknowledged (i int)")
            for _ in range(count):
                connection.execute("INSERT INTO acknowledged VALUES (1)")
                self.rows += 1

    def assert_consistent(self, writer: InstanceSpec, *readers: InstanceSpec) -> None:
        """Assert that the writer has all rows and can commit, and that each reader gets the rows and rejects writes."""
        count_sql = "SELECT count(*) FROM acknowledged"
        assert self.cluster.query_value(writer, count_sql) == self.rows
        self.commit(writer, 1)
        for reader in readers:
            wait_until(
                lambda reader=reader: self.cluster.query_value(reader, count_sql) == self.rows,
                "the reader has all rows",
            )
            assert self.cluster.expect_error(reader, "DELETE FROM acknowledged").sqlstate == "25006"
        orphans = self.cluster.runtime.find_orphans(
            self.cluster.folder, self.cluster.plane.layout.instance_names()
        )
        assert orphans == []

    def run(self) -> None:
        cluster = self.cluster
        one, two, three = cluster.one, cluster.two, cluster.three
        self.interrupt_and_retry("create_volume", database=DATABASE, expected_seconds=0.3)
        self.interrupt_and_retry("start_writer", one, expected_seconds=0.1)
        self.commit(one)
        self.interrupt_and_retry("start_reader", two, one, expected_seconds=0.3)
        self.assert_consistent(one, two)
        self.interrupt_and_retry("start_reader", three, one, expected_seconds=0.3)
        self.interrupt_and_retry("promote", two, one, planned=True, expected_seconds=0.2)
        self.interrupt_and_retry("repoint_reader", three, two, expected_seconds=0.06)
        self.assert_consistent(two, three)
        self.interrupt_and_retry("start_reader", one, two, expected_seconds=0.2)
        self.assert_consistent(two, one, three)
        cluster.plane.kill(two.resource_id)
        self.interrupt_and_retry("promote", three, two, expected_seconds=0.1)
        self.commit(three)
        self.interrupt_and_retry("repoint_reader", one, three, expected_seconds=0.06)
        self.interrupt_and_retry("start_reader", two, three, expected_seconds=0.3)
        self.assert_consistent(three, one, two)
        raised = cluster.with_parameters(three, {"max_connections": "150"})
        self.interrupt_and_retry("apply_parameters", raised, expected_seconds=0.05)
        self.interrupt_and_retry("stop", three, expected_seconds=0.1)
        self.interrupt_and_retry("start_writer", raised, expected_seconds=0.3)
        assert cluster.query_value(three, "SHOW max_connections") == "150"
        self.assert_consistent(three, one, two)
        self.interrupt_and_retry("remove", one, keep_volume=False, expected_seconds=0.1)
        self.interrupt_and_retry("remove", two, keep_volume=False, expected_seconds=0.1)
        self.assert_consistent(three)
        self.interrupt_and_retry("remove", three, keep_volume=True, expected_seconds=0.1)
        assert cluster.plane.has_volume()
        self.interrupt_and_retry("start_writer", one, expected_seconds=0.1)
        self.assert_consistent(one)
        self.interrupt_and_retry("delete", expected_seconds=0.1)
        assert not cluster.folder.exists()
        assert cluster.runtime.find_orphans(cluster.folder, ()) == []


@pytest.fixture
def caller(cluster: DataPlaneCluster) -> Iterator[KillableCaller]:
    cluster.template.ensure_data_dir()
    with KillableCaller(cluster) as killable_caller:
        yield killable_caller


@pytest.mark.extended
@on_each_runtime
def test_every_operation_can_be_retried_after_caller_is_killed(
    cluster: DataPlaneCluster, caller: KillableCaller
) -> None:
    seed = random.randrange(1_000_000)
    print(f"seed {seed}")
    lifecycle = InterruptedLifecycle(cluster, caller, seed)
    started_at = monotonic()
    lifecycle.run()
    print(f"{lifecycle.interrupted_calls} calls interrupted in {monotonic() - started_at:.1f} s")


@pytest.mark.extended
@on_each_runtime
def test_new_plane_recovers_servers_left_frozen_by_killed_caller(cluster: DataPlaneCluster) -> None:
    # To kill a server, the caller first freezes its processes. The caller may die before it sends the next signal.
    cluster.plane.create_volume(MASTER, DATABASE)
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    for instance in (cluster.one, cluster.two):
        cluster.plane.freeze(instance.resource_id)
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.one, "SELECT pg_is_in_recovery()") is False
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()") is True
