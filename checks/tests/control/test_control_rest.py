"""A Region in which nothing changes rests, however many clusters it has. What is counted are looks, not seconds."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.emulator.controlplane.clusters import steps, volume_maintenance
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.clusters.maintenance import is_maintenance_window_open
from aurora_lab.emulator.controlplane.controllers import controller as workers
from aurora_lab.emulator.controlplane.controllers.background import BackgroundSteps
from aurora_lab.emulator.controlplane.controllers.scheduling import seconds_until_window
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime.timeouts import wait_until
from support.fakes.region import FakePlane, FakeRegion
from support.waiting import eventually

BEATS = 5
"""Looks at a cluster that has a server, in which nobody looks at the others."""

SUNDAY = datetime(2026, 3, 1, 9, 58, 30, tzinfo=UTC)


class Looks:
    """How often each cluster was looked at; that of `last_wal_sample`, which has a server, is looked at all the
    time.
    """

    def __init__(self, region: FakeRegion) -> None:
        self.region = region
        self.count: Counter[str] = Counter()

    def at(self, name: str) -> int:
        return self.count[self.region.describe_cluster(name)["DbClusterResourceId"]]

    def besides(self) -> dict[str, int]:
        """Those at other clusters, until `pulse` was looked at a few times."""
        before, until = Counter(self.count), self.at("pulse") + BEATS
        eventually(lambda: self.at("pulse") >= until, "the pulse goes on", 30.0)
        pulse = self.region.describe_cluster("pulse")["DbClusterResourceId"]
        return {name: more for name, more in (self.count - before).items() if name != pulse}

    def end(self) -> None:
        eventually(lambda: not self.besides(), "only the pulse is looked at", 60.0)


@pytest.fixture
def looks(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> Looks:
    found, measure = Looks(fake_region), ClusterController.measure_if_due

    def counted(worker: ClusterController) -> None:
        found.count[worker.resource_id] += 1
        measure(worker)

    monkeypatch.setattr(workers, "MEASURE_INTERVAL_SECONDS", 0.02)
    monkeypatch.setattr(ClusterController, "measure_if_due", counted)
    fake_region.create_cluster("pulse")
    return found


def stopped(region: FakeRegion, name: str) -> None:
    region.create_cluster(name, instances=2)
    region.rds("StopDBCluster", DBClusterIdentifier=name)
    region.wait_for_status(name, "stopped")


def empty(region: FakeRegion, name: str) -> None:
    region.create_cluster(name, instances=0)


@pytest.mark.parametrize(("make", "number"), [(empty, 39), (stopped, 5)])
def test_nobody_looks_at_clusters_without_a_running_server(
    fake_region: FakeRegion, looks: Looks, make: Callable[[FakeRegion, str], None], number: int
) -> None:
    for each in range(number):
        make(fake_region, f"idle-{each}")
    looks.end()
    assert looks.besides() == {}


def test_a_step_that_outlasts_its_look_does_not_bring_the_next(
    fake_region: FakeRegion, looks: Looks, monkeypatch: pytest.MonkeyPatch
) -> None:
    pauses, pause, start = Counter[BackgroundSteps](), ClusterController._prepare_sleep, BackgroundSteps.start

    def counted(each: ClusterController) -> float | None:
        seconds = pause(each)
        pauses[each.background] += 1
        return seconds

    def outlasting(steps: BackgroundSteps, key: str, _step: object) -> bool:
        before = pauses[steps]
        return start(steps, key, lambda: wait_until(lambda: pauses[steps] > before, 1.0, 0.001))

    monkeypatch.setattr(ClusterController, "_prepare_sleep", counted)
    monkeypatch.setattr(BackgroundSteps, "start", outlasting)
    empty(fake_region, "idle")
    looks.end()
    assert looks.besides() == {}


def test_a_change_wakes_the_worker_of_its_cluster_alone(fake_region: FakeRegion, looks: Looks) -> None:
    for name in ("shop", "bakery"):
        empty(fake_region, name)
    looks.end()
    before = Counter(looks.count)
    # Without a word to the worker: the document is enough.
    fake_region.update_document("DBCluster", "shop", lambda cluster: cluster.update(CopyTagsToSnapshot=True))
    shop, bakery = (fake_region.describe_cluster(name)["DbClusterResourceId"] for name in ("shop", "bakery"))
    eventually(lambda: looks.count[shop] > before[shop], "its worker looks")
    looks.end()
    assert looks.count[bakery] == before[bakery]


def test_a_stopped_cluster_starts_by_itself_though_nobody_looks_at_it(
    fake_region: FakeRegion, looks: Looks
) -> None:
    stopped(fake_region, "shop")
    looks.end()
    # Its seven days are over in a moment.
    fake_region.clock.scale = 1000.0
    soon = fake_region.now()
    fake_region.update_document(
        "DBCluster", "shop", lambda cluster: cluster.update(AutomaticRestartTime=soon)
    )
    fake_region.wait_for_status("shop")


def test_a_volume_is_left_alone_until_its_writer_says_something_new(
    fake_region: FakeRegion, looks: Looks, monkeypatch: pytest.MonkeyPatch
) -> None:
    written, tended = [1000], Counter[str]()
    followers = ", ".join(f"{node} streaming 0/3E8" for node in NODE_NAMES)
    monkeypatch.setattr(volume_maintenance, "SIZE_INTERVAL_SECONDS", 0.0)
    monkeypatch.setattr(volume_maintenance, "FULL_CHECK_SECONDS", 3600.0)
    monkeypatch.setattr(FakePlane, "last_wal_sample", lambda _plane: WalSample(written[0], followers, 0.0))

    def tend(_seconds: float) -> tuple[str, ...]:
        tended["pulse"] += 1
        return ()

    fake_region.cluster_plane("pulse").volume_monitor.reconcile = tend

    def more() -> int:
        before = tended["pulse"]
        looks.besides()
        return tended["pulse"] - before

    eventually(lambda: not more(), "it is left alone", 60.0)
    before, written[0] = tended["pulse"], 2000
    eventually(lambda: tended["pulse"] > before, "what is new is looked after")
    eventually(lambda: not more(), "and then it is left alone again", 60.0)


@pytest.mark.parametrize(
    ("window", "seconds"),
    [
        ("sun:10:00-sun:10:30", 90),
        ("sat:10:00-sat:10:30", 6 * 86_400 + 90),
        ("sun:23:50-mon:00:20", 13 * 3600 + 51 * 60 + 30),
    ],
)
def test_what_waits_for_a_window_is_looked_at_when_that_opens(window: str, seconds: float) -> None:
    assert seconds_until_window(window, SUNDAY) == seconds
    assert is_maintenance_window_open(window, SUNDAY + timedelta(seconds=seconds))
    assert not is_maintenance_window_open(window, SUNDAY + timedelta(seconds=seconds - 1))


def test_an_open_window_is_not_waited_for() -> None:
    assert seconds_until_window("sun:09:30-sun:10:00", SUNDAY) <= 1


def test_a_worker_that_is_woken_in_a_transaction_finds_what_that_writes(fake_region: FakeRegion) -> None:
    empty(fake_region, "shop")
    found = fake_region.store.get("DBCluster", "shop")
    assert found is not None
    new = {
        **found,
        "DBClusterIdentifier": "bakery",
        "DbClusterResourceId": "cluster-NEW",
        "Status": "creating",
    }
    with fake_region.store.transaction():
        fake_region.store.put("DBCluster", "bakery", new)
        fake_region.wake_cluster("bakery")
        assert fake_region.controllers.find("cluster-NEW") is None
    fake_region.wait_for_status("bakery")


def test_a_group_that_comes_in_the_middle_of_a_look_is_not_slept_through(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop")
    group = {"DBClusterParameterGroupName": "own"}
    fake_region.rds(
        "CreateDBClusterParameterGroup",
        **group,
        DBParameterGroupFamily="aurora-postgresql17",
        Description="own",
    )
    value = {"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}
    fake_region.rds("ModifyDBClusterParameterGroup", **group, Parameters=[value])
    write, statuses = steps._sync_parameters, []

    def meanwhile(*look: object) -> bool:
        if statuses:
            return write(*look)
        fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", ApplyImmediately=True, **group)
        done = write(*look)
        statuses.append(
            fake_region.describe_cluster("shop")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
        )
        return done

    monkeypatch.setattr(steps, "_sync_parameters", meanwhile)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=True)
    eventually(lambda: statuses, "the cluster was looked at", 30.0)
    assert statuses == ["pending-reboot"]
