"""Tests that the reconcile loop sleeps while nothing changes, and wakes up when something does.

They count reconcile passes instead of measuring time.
"""

from collections import Counter
from collections.abc import Callable

import pytest

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.clusters import steps, volume_maintenance
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.controllers import controller as controller_module
from aurora_lab.emulator.controlplane.controllers.background import BackgroundSteps
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended

REFERENCE_PASSES = 5
"""The number of passes of the reference cluster in one observation period."""


class ReconcileCounter:
    """Counts the reconcile passes of each cluster.

    The cluster `reference` has a running server, so it is reconciled continuously and serves as a clock.
    """

    def __init__(self, region: FakeRegion) -> None:
        self.region = region
        self.count: Counter[str] = Counter()

    def passes_of(self, name: str) -> int:
        return self.count[self.region.describe_cluster(name)["DbClusterResourceId"]]

    def other_passes(self) -> dict[str, int]:
        """Return the passes of all other clusters during one observation period."""
        before, until = Counter(self.count), self.passes_of("reference") + REFERENCE_PASSES
        eventually(lambda: self.passes_of("reference") >= until, "the reference is reconciled", 30.0)
        reference_id = self.region.describe_cluster("reference")["DbClusterResourceId"]
        return {name: passes for name, passes in (self.count - before).items() if name != reference_id}

    def wait_until_others_sleep(self) -> None:
        eventually(lambda: not self.other_passes(), "only the reference is reconciled", 60.0)


@pytest.fixture
def reconciles(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> ReconcileCounter:
    counter, measure = ReconcileCounter(fake_region), ClusterController.measure_if_due

    def counting_measure(controller: ClusterController) -> None:
        counter.count[controller.resource_id] += 1
        measure(controller)

    monkeypatch.setattr(controller_module, "MEASURE_INTERVAL_SECONDS", 0.02)
    monkeypatch.setattr(ClusterController, "measure_if_due", counting_measure)
    fake_region.create_cluster("reference")
    return counter


def create_stopped_cluster(region: FakeRegion, name: str) -> None:
    region.create_cluster(name, instances=2)
    region.rds("StopDBCluster", DBClusterIdentifier=name)
    region.wait_for_status(name, "stopped")


def create_empty_cluster(region: FakeRegion, name: str) -> None:
    region.create_cluster(name, instances=0)


@pytest.mark.parametrize(("create", "number"), [(create_empty_cluster, 39), (create_stopped_cluster, 5)])
def test_reconcile_loop_sleeps_for_clusters_without_running_server(
    fake_region: FakeRegion,
    reconciles: ReconcileCounter,
    create: Callable[[FakeRegion, str], None],
    number: int,
) -> None:
    for index in range(number):
        create(fake_region, f"idle-{index}")
    reconciles.wait_until_others_sleep()
    assert reconciles.other_passes() == {}


def test_background_step_outlasting_its_pass_does_not_keep_reconcile_loop_awake(
    fake_region: FakeRegion, reconciles: ReconcileCounter, monkeypatch: pytest.MonkeyPatch
) -> None:
    sleeps, prepare_sleep, start = (
        Counter[BackgroundSteps](),
        ClusterController._prepare_sleep,
        BackgroundSteps.start,
    )

    def counting_prepare_sleep(controller: ClusterController) -> float | None:
        seconds = prepare_sleep(controller)
        sleeps[controller.background] += 1
        return seconds

    def start_slow_step(steps: BackgroundSteps, key: str, _step: object) -> bool:
        before = sleeps[steps]
        return start(steps, key, lambda: wait_until(lambda: sleeps[steps] > before, 1.0, 0.001))

    monkeypatch.setattr(ClusterController, "_prepare_sleep", counting_prepare_sleep)
    monkeypatch.setattr(BackgroundSteps, "start", start_slow_step)
    create_empty_cluster(fake_region, "idle")
    reconciles.wait_until_others_sleep()
    assert reconciles.other_passes() == {}


def test_document_change_wakes_only_its_clusters_reconcile_loop(
    fake_region: FakeRegion, reconciles: ReconcileCounter
) -> None:
    for name in ("shop", "bakery"):
        create_empty_cluster(fake_region, name)
    reconciles.wait_until_others_sleep()
    before = Counter(reconciles.count)
    # Changing the document wakes the controller without an explicit call.
    fake_region.update_document("DBCluster", "shop", lambda cluster: cluster.update(CopyTagsToSnapshot=True))
    shop, bakery = (fake_region.describe_cluster(name)["DbClusterResourceId"] for name in ("shop", "bakery"))
    eventually(lambda: reconciles.count[shop] > before[shop], "the changed cluster is reconciled")
    reconciles.wait_until_others_sleep()
    assert reconciles.count[bakery] == before[bakery]


def test_sleeping_reconcile_loop_starts_stopped_cluster_at_restart_time(
    fake_region: FakeRegion, reconciles: ReconcileCounter
) -> None:
    create_stopped_cluster(fake_region, "shop")
    reconciles.wait_until_others_sleep()
    # Skip the seven days after which a stopped cluster starts.
    fake_region.clock.scale = 1000.0
    soon = fake_region.now()
    fake_region.update_document(
        "DBCluster", "shop", lambda cluster: cluster.update(AutomaticRestartTime=soon)
    )
    fake_region.wait_for_status("shop")


def test_volume_is_reconciled_only_when_wal_sample_changes(
    fake_region: FakeRegion, reconciles: ReconcileCounter, monkeypatch: pytest.MonkeyPatch
) -> None:
    lsn, calls = [1000], Counter[str]()
    standbys = ", ".join(f"{node} streaming 0/3E8" for node in NODE_NAMES)
    monkeypatch.setattr(volume_maintenance, "SIZE_INTERVAL_SECONDS", 0.0)
    monkeypatch.setattr(volume_maintenance, "FULL_CHECK_SECONDS", 3600.0)
    monkeypatch.setattr(FakePlane, "last_wal_sample", lambda _plane: WalSample(lsn[0], standbys, 0.0))

    def counting_reconcile(_seconds: float) -> tuple[str, ...]:
        calls["volume"] += 1
        return ()

    fake_region.cluster_plane("reference").volume_monitor.reconcile = counting_reconcile

    def new_calls() -> int:
        before = calls["volume"]
        reconciles.other_passes()
        return calls["volume"] - before

    eventually(lambda: not new_calls(), "reconciling stops", 60.0)
    before, lsn[0] = calls["volume"], 2000
    eventually(lambda: calls["volume"] > before, "new WAL causes a reconcile")
    eventually(lambda: not new_calls(), "reconciling stops again", 60.0)


def test_controller_woken_inside_transaction_starts_after_commit(fake_region: FakeRegion) -> None:
    create_empty_cluster(fake_region, "shop")
    cluster = fake_region.store.get("DBCluster", "shop")
    assert cluster is not None
    new_cluster = {
        **cluster,
        "DBClusterIdentifier": "bakery",
        "DbClusterResourceId": "cluster-NEW",
        "Status": "creating",
    }
    with fake_region.store.transaction():
        fake_region.store.put("DBCluster", "bakery", new_cluster)
        fake_region.wake_cluster("bakery")
        assert fake_region.controllers.find("cluster-NEW") is None
    fake_region.wait_for_status("bakery")


def test_parameter_group_attached_during_reconcile_pass_is_pending_reboot(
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
    sync_parameters, statuses = steps._sync_parameters, []

    def attach_group_then_sync(*args: object) -> bool:
        if statuses:
            return sync_parameters(*args)
        fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", ApplyImmediately=True, **group)
        result = sync_parameters(*args)
        statuses.append(
            fake_region.describe_cluster("shop")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
        )
        return result

    monkeypatch.setattr(steps, "_sync_parameters", attach_group_then_sync)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=True)
    eventually(lambda: statuses, "the cluster was reconciled", 30.0)
    assert statuses == ["pending-reboot"]
