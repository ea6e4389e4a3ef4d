"""How injected faults begin, take effect and end, with fake servers and storage nodes."""

import json
import random
import time
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.clusters import injections
from aurora_lab.emulator.controlplane.clusters.injections import FaultInjector, InjectedFault
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from support.fakes.script import patch_imports
from support.waiting import eventually


class InjectedPlane(PostgreSqlPlane):
    """Keeps what an injector has done to its reader and its storage nodes."""

    layout = servers = nodes = None

    def __init__(self, folder):
        self.paused = set()
        self.wal_sources = {}
        self.layout = SimpleNamespace(injections=folder)
        self.nodes = SimpleNamespace(
            set_sql_injected_pause=self._set_paused,
            override_wal_source=lambda node, writer, address: self.wal_sources.update(
                {(node, writer): address}
            ),
        )
        self.servers = SimpleNamespace(
            active_writer=lambda: "db-w",
            find={"db-r": object()}.get,
            sessions=SimpleNamespace(query=lambda name, sql, **_: self._set_paused(name, "pause" in sql)),
            runtime=SimpleNamespace(region_host=lambda: "127.0.0.1", write=self._write),
        )

    def _write(self, file, text, **_options):
        file.write_text(text)

    def _set_paused(self, name, is_paused):
        was_paused = name in self.paused
        (self.paused.add if is_paused else self.paused.discard)(name)
        return was_paused != is_paused


class InjectedCluster:
    """The part of a cluster's controller that an injector uses, and a clock that only the test advances."""

    resource_id = "cluster-1"
    background = SimpleNamespace(is_running=lambda _name: False)

    def __init__(self, folder):
        self.now = 1000.99  # An injector sleeps until the next full second.
        self.folder = folder
        self.plane = InjectedPlane(folder)
        self.events = []
        self.emit_event = self.events.append
        self.volume_passes = 0
        self.injector = FaultInjector(self)

    def current_target(self):
        return {"Status": "available"}

    def serving_servers(self):
        return {"db-W", "db-R"}

    def instance_names(self):
        return {"db-W": "shop-1", "db-R": "shop-2"}

    def maintain_volume(self):
        self.volume_passes += 1

    def inject(self, targets, percentage=100, delay_ms=None):
        request = self.folder / "1.asked"
        params = {"targets": targets, "percentage": percentage, "seconds": 30, "delay_ms": delay_ms}
        request.write_text(json.dumps(params))
        self.injector.start_if_needed()
        eventually(lambda: not request.exists(), "the request is accepted")

    def expire(self):
        self.now += 31
        eventually(lambda: not list(self.folder.iterdir()), "the injection is over")


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    cluster = InjectedCluster(tmp_path)
    patch_imports(monkeypatch, injections, time, time=lambda: cluster.now)
    yield cluster
    cluster.injector.stop()


@pytest.mark.parametrize(
    ("now", "percentage", "is_active", "delay"),
    [
        (8.25, 75, True, 0.5),
        (8.8, 75, True, 0),
        (10.25, 100, True, 0.25),
        (10.5, 100, False, 0),
        (8, 0, False, 0),
    ],
)
def test_failure_blocks_the_first_part_of_each_second_until_it_ends(
    cluster, now, percentage, is_active, delay
):
    cluster.now = now
    fault = InjectedFault(percentage, 10.5, None)
    assert (fault.is_active(), fault.wal_delay_seconds()) == (is_active, delay)


def test_congestion_delays_its_share_of_the_wal(cluster, monkeypatch):
    seeded = random.Random(1)
    patch_imports(monkeypatch, injections, random, random=seeded.random, uniform=seeded.uniform)
    fault = InjectedFault(25, cluster.now + 30, [100, 200])
    delays = [delay for _ in range(1000) if (delay := fault.wal_delay_seconds())]
    assert 200 < len(delays) < 300
    assert 0.1 <= min(delays) < 0.11
    assert 0.19 < max(delays) <= 0.2


def test_total_failure_pauses_its_targets_until_it_expires(cluster):
    cluster.inject(["db-r", "a1"])
    assert cluster.events == ["A query has injected a failure into shop-2, storage node a1: 100 % for 30 s."]
    assert (cluster.plane.paused, cluster.plane.wal_sources) == ({"db-r", "a1"}, {})
    cluster.expire()
    assert (cluster.plane.paused, cluster.volume_passes) == (set(), 2)


@pytest.mark.parametrize(
    ("percentage", "delay_ms", "name"), [(50, None, "a failure"), (100, [10, 20], "congestion")]
)
def test_slow_storage_node_gets_its_wal_through_a_link_until_it_expires(cluster, percentage, delay_ms, name):
    cluster.inject(["b2"], percentage, delay_ms)
    assert cluster.events == [f"A query has injected {name} into storage node b2: {percentage} % for 30 s."]
    assert cluster.plane.paused == set()
    assert cluster.plane.wal_sources["b2", "db-w"] is not None
    cluster.expire()
    assert cluster.plane.wal_sources == {("b2", "db-w"): None}


def test_injection_is_lifted_when_the_region_stops_and_resumes_at_its_start(cluster):
    cluster.inject(["db-r"])
    cluster.injector.stop()
    assert cluster.plane.paused == set()
    cluster.injector = FaultInjector(cluster)
    cluster.injector.start_if_needed()
    eventually(lambda: cluster.plane.paused == {"db-r"}, "the reader is paused again")
    assert len(cluster.events) == 1


def test_truncated_request_is_dropped(cluster):
    (cluster.folder / "1.asked").write_text('{"targets"')
    cluster.injector.start_if_needed()
    eventually(lambda: not list(cluster.folder.iterdir()), "the request is gone")
    assert cluster.events == []
