"""Tests what each kind of fault does to the target, and that Aurora could survive every sequence of them."""

import re
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.harness.torture import nemesis as module
from aurora_lab.harness.torture.nemesis import DEFAULT_FAULT_KINDS, Nemesis
from aurora_lab.harness.torture.target import CLUSTER_NAME, TortureTarget
from support.fakes.script import patch_imports
from support.fakes.scripted_region import REGION_DOWN

pytestmark = pytest.mark.extended


@dataclass
class Process:
    name: str
    events: list
    is_running: bool = True

    def resume(self):
        self.events.append(f"resume {self.name}")
        if self.name == "receiver":
            raise psutil.NoSuchProcess(0)
        self.is_running = True


class RecordingTarget(TortureTarget):
    """A cluster that records its faults, and whose writer is back before the next one."""

    recovery_factor = 0.0
    has_receivers = True
    files = None

    def __init__(self, clock, *kinds):
        super().__init__(Path("nowhere"))
        self.clock = clock
        self.fault_kinds = kinds
        self.events = []
        self.writer = None
        self.faults = set()
        self.is_region_running = True
        self.most_nodes_down = 0

    @property
    def rds(self):
        return self

    def start_region(self):
        if not self.is_region_running:
            self.events.append("start region")
        self.is_region_running = True
        self.writer = Process("writer", self.events)

    def kill_region(self):
        self.events.append("kill region")
        self.is_region_running = False
        return True

    def kill_all_processes(self):
        self.events.append("kill all")
        self.is_region_running = self.writer.is_running = False
        return 1

    def reboot_db_instance(self, DBInstanceIdentifier, ForceFailover=None):
        self.events.append(f"reboot {DBInstanceIdentifier} {ForceFailover}")
        self.clock.call_later(1, lambda: setattr(self.writer, "is_running", False))
        if ForceFailover is None:
            self.clock.call_later(1, lambda: setattr(self, "writer", Process("new writer", self.events)))

    def wait_for(self, condition, what, seconds=10):
        wait_or_raise(condition, what, seconds, 0.5)

    def wait_until_healthy(self):
        self.events.append("healthy")

    def writer_and_readers(self):
        return CLUSTER_NAME, ["two", "three"]

    def server_processes(self, name):
        assert name == CLUSTER_NAME
        return [self.writer]

    def availability_zones(self):
        return ["zone-a", "zone-b", "zone-c"]

    def unflushed_files(self):
        return self.files

    def stall_wal_receivers(self):
        self.events.append("stall")
        return [Process("receiver", self.events)] * self.has_receivers

    def out_of_sync_nodes(self):
        nodes = {name for name in self.faults if not name.startswith("zone")}
        return nodes | {f"{name[-1]}{number}" for name in self.faults - nodes for number in (1, 2)}

    def apply_fault(self, kind, name, action):
        self.events.append(f"{action} {kind} {name}")
        if kind == "instance":
            self.writer.is_running &= name != CLUSTER_NAME
        else:
            (self.faults.discard if action in ("undo", "destroy") else self.faults.add)(name)
        if self.writer.is_running:
            self.most_nodes_down = max(self.most_nodes_down, len(self.out_of_sync_nodes()))
        return True


@pytest.fixture
def recording_target(simulated_clock, monkeypatch):
    def freeze(process):
        process.events.append(f"freeze {process.name}")
        return [process, Process("backend", process.events)]

    patch_imports(monkeypatch, module, is_dead_or_frozen=lambda process: not process.is_running)
    patch_imports(monkeypatch, module, freeze=freeze)
    return lambda *kinds: RecordingTarget(simulated_clock, *kinds)


@pytest.mark.parametrize(
    ("kind", "events", "writer_kills"),
    [
        ("writer", "kill instance tortured", 1),
        ("frozen writer", "pause instance tortured", 1),
        ("reader", "kill instance (two|three)", 0),
        ("standby", "kill instance (two|three)", 0),
        ("stuck", "stall, kill instance tortured, resume receiver", 1),
        ("node", r"kill (storage-node [abc][12]), undo \1", 0),
        ("pause", r"pause (storage-node [abc][12]), undo \1", 0),
        ("destroy", r"destroy (storage-node [abc][12]), undo \1", 0),
        ("az", r"kill (az zone-[abc]), undo \1", 0),
        ("region", "kill region, start region", 0),
        ("machine", "kill all, start region", 1),
        ("reboot", "healthy, reboot tortured False", 1),
        ("failover", "healthy, reboot tortured True", 1),
        (
            "slow reboot",
            "healthy, reboot tortured None, freeze new writer, resume backend, resume new writer",
            1,
        ),
    ],
)
def test_fault_hits_its_victim_and_is_undone_once(recording_target, kind, events, writer_kills):
    target = recording_target(kind)
    nemesis = Nemesis(target, 1)
    assert nemesis.inject_random_fault() == kind
    nemesis.undo_faults()
    nemesis.undo_faults()
    assert re.fullmatch(events, ", ".join(target.events))
    assert (nemesis.fault_counts, nemesis.writer_kills) == ({kind: 1}, writer_kills)


@pytest.mark.parametrize(("kind", "first_count"), [("one of four", 2), ("left behind", 3)])
def test_swap_brings_back_an_az_only_while_the_writer_is_paused(recording_target, kind, first_count):
    zones = set()
    stalls = 0
    for seed in range(40):
        target = recording_target(kind)
        Nemesis(target, seed).inject_random_fault()
        stalls += "stall" in target.events
        events = [event.split() for event in target.events if "stall" not in event and "resume" not in event]
        first = [name for _, _, name in events[:first_count]]
        assert [action for action, _, _ in events[:first_count]] == ["kill"] * first_count
        assert first[0][0] == first[1][0]
        assert (events[first_count], events[-1]) == (
            ["pause", "instance", "tortured"],
            ["kill", "instance", "tortured"],
        )
        assert sorted(name for action, _, name in events if action == "undo") == sorted(first)
        assert {what for _, what, name in events if name != "tortured"} == {"storage-node"}
        assert len(target.faults - set(first)) == len(target.faults) == 3
        assert target.events.count("resume receiver") == target.events.count("stall")
        zones.add(first[0][0])
    assert zones == set("abc")
    assert 0 < stalls < 40


def test_at_most_an_az_and_one_more_node_are_down_under_a_running_writer(recording_target):
    target = recording_target()
    target.files = []
    upgrades = []
    nemesis = Nemesis(target, 5, SimpleNamespace(maybe_start_upgrade=lambda: upgrades.append(True)))
    for _ in range(600):
        nemesis.inject_random_fault()
    nemesis.undo_faults()
    assert (target.most_nodes_down, target.faults, len(upgrades)) == (3, set(), 600)
    assert set(nemesis.fault_counts) == set(DEFAULT_FAULT_KINDS)
    assert nemesis.fault_counts.most_common(1)[0][0] == "writer"
    assert all(kind in module.__doc__ for kind in nemesis.fault_counts)


@pytest.mark.parametrize(
    ("kinds", "earlier_faults", "kind", "is_undone"),
    [
        ((), ["node"], "writer", False),
        ((), ["node", "node"], "writer", True),
        ((), ["node"], "az", False),
        ((), ["az"], "node", False),
        ((), ["az"], "az", True),
        ((), ["node"], "destroy", True),
        ((), ["node"], "reboot", True),
        (("standby",), ["node"], "az", True),
        ((), ["az"], "standby", True),
    ],
)
def test_earlier_faults_are_undone_only_if_the_next_needs_it(
    recording_target, kinds, earlier_faults, kind, is_undone
):
    target = recording_target()
    nemesis = Nemesis(target, 1)
    for each in earlier_faults:
        target.fault_kinds = (each,)
        nemesis.inject_random_fault()
    target.fault_kinds = (*[kind] * 1000, *kinds)
    assert nemesis.inject_random_fault() == kind
    assert any(event.startswith("undo") for event in target.events) == is_undone


@pytest.mark.parametrize(
    ("kind", "nodes_down", "message"),
    [
        ("node", "a1 a2 b1", r"injected again \(node\)"),
        ("pause", "a1 a2 b1", r"injected again \(pause\)"),
        ("az", "a1 b1", r"injected again \(az\)"),
        ("destroy", "a1", "for 120 s: every storage node is in sync"),
        ("left behind", "a1", "for 120 s: every storage node is in sync"),
        ("stuck", "", r"injected again \(stuck\)"),
    ],
)
def test_fault_without_its_preconditions_times_out_uncounted(recording_target, kind, nodes_down, message):
    target = recording_target(kind)
    target.faults = set(nodes_down.split())
    target.has_receivers = False
    nemesis = Nemesis(target, 1)
    with pytest.raises(TimeoutError, match=message):
        nemesis.inject_random_fault()
    assert (set(target.events) - {"stall"}, nemesis.fault_counts) == (set(), {})


@pytest.mark.parametrize("method", ["out_of_sync_nodes", "writer_and_readers"])
def test_fault_is_retried_until_the_region_answers(recording_target, simulated_clock, method):
    def fail_at_first():
        if simulated_clock.now < back_at:
            raise REGION_DOWN.with_traceback(None)
        return answer()

    back_at = simulated_clock.now + 7
    target = recording_target("node")
    answer = getattr(target, method)
    setattr(target, method, fail_at_first)
    Nemesis(target, 1).inject_random_fault()
    assert len(target.events) == 1
    assert simulated_clock.now == pytest.approx(back_at, abs=0.6)


@pytest.mark.parametrize("names_its_files", [True, False])
def test_power_failure_damages_unflushed_files_before_the_restart(
    recording_target, tmp_path, names_its_files
):
    folder = tmp_path / ("elsewhere" if names_its_files else "backup/log")
    folder.mkdir(parents=True)
    files = [folder / f"{number}.partial" for number in range(20)]
    for file in files:
        file.write_text("WAL")
    target = recording_target("power")
    target.home = Home(tmp_path, tmp_path)
    target.files = files if names_its_files else None
    Nemesis(target, 1).inject_random_fault()
    assert target.events == ["kill all", "start region"]
    assert 0 < sum(file.exists() for file in files) < 20
