"""Tests the rounds, checks and report of `aurora-lab torture`, on an in-memory cluster with planted bugs."""

import re
from collections import Counter
from contextlib import contextmanager, nullcontext
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.contributing import torture as torture_cli
from aurora_lab.common.home import default_home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.harness.torture import run as command
from aurora_lab.harness.torture.history import Duration, History, VisibleRows
from aurora_lab.harness.torture.run import TortureReport, TortureRun
from aurora_lab.harness.torture.single_primary import SinglePrimaryTarget
from aurora_lab.harness.torture.target import CLUSTER_NAME, TortureTarget
from support.fakes.script import patch_everywhere, patch_imports
from support.fakes.scripted_region import REGION_DOWN

pytestmark = pytest.mark.extended

INSTANCES = ("one", "two")
REPLICAS = {"read replica": "replica.test"}


class MemoryTarget(TortureTarget):
    recovery_factor = 0.1
    fault_kinds = ("writer",)

    def __init__(self, clock):
        super().__init__(Path("nowhere"))
        self.clock = clock
        self.bugs = set()
        self.events = []
        self.tables = {}
        """The time at which each row was written."""
        self.workloads = []
        self.backtracked_to = float("inf")
        self.refusals = 0

    @property
    def rds(self):
        return self

    def status(self):
        return {
            "endpoint": "one.test",
            "instances": [{"id": name, "endpoint": f"{name}.test"} for name in INSTANCES],
        }

    def wait_for(self, condition, what, seconds=5):
        wait_or_raise(condition, what, seconds, 0.25)

    def wait_until_healthy(self):
        self.events.append("healthy")

    def is_healthy(self):
        return "stays down" not in self.bugs

    def writer_and_readers(self):
        return "one", ["two"]

    def server_processes(self, *_names):
        return []

    def apply_fault(self, *_fault):
        if "interrupted" in self.bugs and len(self.tables) == 2:
            raise KeyboardInterrupt
        return True

    def create_table(self, table):
        self.tables[table] = {}
        self.backtracked_to = float("inf")

    def read_rows(self, endpoint, table):
        assert endpoint in ("one.test", "two.test", "replica.test")
        self.refusals += 1
        if self.refusals % 2 or f"{endpoint} is unreachable" in self.bugs:
            raise ConnectionRefusedError
        lost = [2] if f"{endpoint} loses a write of {table}" in self.bugs else []
        return [
            n for n, at in self.tables[table].items() if at <= self.backtracked_to + 1e-5 and n not in lost
        ]

    def backtrack_db_cluster(self, DBClusterIdentifier, BacktrackTo, Force):
        assert (DBClusterIdentifier, Force) == (CLUSTER_NAME, True)
        self.events.append("backtrack")
        if "ignores backtracks" not in self.bugs:
            self.backtracked_to = BacktrackTo.timestamp()

    def stop_source(self):
        if "does not stop" in self.bugs:
            raise REGION_DOWN.with_traceback(None)
        self._record_under_load("stop")

    def request_deletion(self, final_snapshot=None):
        self._record_under_load(f"delete into {final_snapshot}")

    def find_leftovers(self):
        return ["pg_basebackup"] * ("leaves a tool" in self.bugs)

    def _record_under_load(self, event):
        workload = self.workloads[-1]
        assert workload.is_running and len(workload.history.acknowledged) > 100
        self.events.append(event)

    def start_source(self):
        self.events.append("start")

    def kill_region(self):
        self.events.append("kill region")

    def start_region(self):
        pass

    def is_deleted(self):
        return "is not deleted" not in self.bugs

    def delete(self):
        self.events.append("delete")

    def provision(self):
        self.events.append("provision")

    def replicas(self):
        return nullcontext(REPLICAS)

    def bulk_load(self):
        return nullcontext()

    @contextmanager
    def check_restore_window(self, violations):
        yield
        violations += ["the window has shrunk"] * ("shrinks its window" in self.bugs)


class MemorySinglePrimary(MemoryTarget, SinglePrimaryTarget):
    backup_folder = server_ports = None


class MemoryWorkload:
    """Writes a row 50 times a second, and reads it from each instance."""

    def __init__(self, target, table):
        self.history = History()
        self.is_running = True
        self._target = target
        self._rows = target.tables[table]
        target.workloads.append(self)
        target.clock.call_later(0.02, self._step)

    def _step(self):
        if not self.is_running:
            return
        bugs = self._target.bugs
        number, newest = self.history.begin_write()
        if "takes no writes" not in bugs:
            self._rows[number] = self._target.clock.time()
            self.history.acknowledge(number, "one", "1", newest)
        for name in INSTANCES:
            visible = VisibleRows(0 if f"{name} lags" in bugs else number)
            self.history.record_read(name, 0, visible, VisibleRows())
        if "two is stale" in bugs:
            self.history.record_stale_reader("two", 12, 3)
        self._target.clock.call_later(0.02, self._step)

    def stop(self):
        self.is_running = False
        self.history.mark_end()
        return self.history


class MemoryCheck:
    supports_snapshots = True

    def __init__(self, target, history, _table, _seed, kind):
        assert history is target.workloads[-1].history
        self.title = kind
        self._violations = [f"restored {kind}: wrong"] * (f"wrong {kind}" in target.bugs)

    def maybe_start(self):
        pass

    def finish(self):
        return self._violations


class Upgrades:
    """One upgrade finishes in each round, and the second reaches the newest version."""

    def __init__(self, target, seed):
        self._target = target
        target.events.append(f"upgrades with seed {seed}")

    def maybe_start_upgrade(self):
        self._target.events.append("may upgrade")

    def is_at_newest_version(self):
        return len(self._target.tables) == 2

    def count_finished_upgrades(self):
        return Counter(upgrade=sum(name.startswith("told") for name in self._target.tables))


@pytest.fixture
def target(simulated_clock, monkeypatch):
    for engine in command.TARGET_CLASSES:
        monkeypatch.setitem(command.WORKLOAD_CLASSES, engine, MemoryWorkload)
    patch_imports(monkeypatch, command, RestoreCheck=MemoryCheck, READY_TIMEOUT_SECONDS=1)
    return MemoryTarget(simulated_clock)


def run(target, faults, **options):
    options = {"faults_per_round": 2, "check_restores": True, **options}
    report = TortureRun(target, 7, lambda report: report.faults.total() >= faults, **options).run()
    assert report.interrupted or not any(workload.is_running for workload in target.workloads)
    return report


def test_rounds_alternate_their_restores_and_the_last_is_followed_by_offline_recovery(target):
    report = run(target, 9)
    writes = sum(len(rows) for name, rows in target.tables.items() if name.startswith("told"))
    offline = ["stopped source", "final snapshot", "by promoting the read replica"]
    assert report == TortureReport(
        faults=Counter(writer=9),
        sent=writes,
        acknowledged=writes,
        timelines=5,
        longest_downtime=pytest.approx((0.02, 0.02)),
        reads=Counter(one=writes, two=writes),
        restores=["moment", "snapshot", *offline, "moment", *offline],
    )


@pytest.mark.parametrize(
    ("bug", "violations"),
    [
        ("none", []),
        ("leaves a tool", ["the deletion left pg_basebackup"]),
        ("is not deleted", ["no progress for 5 s: tortured is deleted in the middle of a recovery"]),
    ],
)
def test_deletion_during_a_recovery_must_end_and_leave_nothing(target, bug, violations):
    target.bugs = {bug}
    torture = TortureRun(target, 7, lambda _report: True)
    torture.check_deletion_during_recovery()
    assert (target.events, torture.report.violations) == (["delete into None"], violations)


def test_run_has_at_least_one_round_and_by_default_no_restores(target):
    report = TortureRun(target, 7, lambda _report: True).run()
    assert (report.faults, report.restores, list(target.tables)) == ({"writer": 1}, [], ["told_1"])


def test_single_primary_is_also_restored_to_before_a_new_base_backup(target, simulated_clock, monkeypatch):
    check_class = type("CheckWithoutSnapshots", (MemoryCheck,), {"supports_snapshots": False})
    monkeypatch.setitem(command.RESTORE_CHECK_CLASSES, target.engine, check_class)
    report = run(MemorySinglePrimary(simulated_clock), 4)
    assert report.restores == [*["moment", "moment before a new base"] * 2, "stopped source"]


@pytest.mark.parametrize(
    ("bug", "violations"),
    [
        ("one.test loses a write of told_1", ["1 acknowledged writes are missing, such as 2"]),
        ("one.test is unreachable", ["the cluster does not answer"]),
        ("stays down", ["no progress for 5 s: everything is available again after the faults are undone"]),
        (
            "takes no writes",
            ["no progress for 5 s: the cluster takes writes again", "nothing was acknowledged"],
        ),
        ("two lags", [r"two still lacks \d+ writes that were acknowledged before the cluster recovered"]),
        (
            "two lags, two is stale",
            ["two was stale: its reads lacked 3 writes, acknowledged up to 12 s earlier"],
        ),
        ("wrong moment, shrinks its window", ["restored moment: wrong", "the window has shrunk"]),
    ],
)
def test_violation_in_a_round_is_reported_and_ends_the_run(target, bug, violations):
    target.bugs = set(bug.split(", "))
    target.backtrack_window = 60
    report = run(target, 2)
    assert re.fullmatch("\n".join(violations), "\n".join(report.violations))
    assert list(target.tables) == ["told_1"]
    assert report.vanished_rows == (report.sent if bug == "takes no writes" else 0)


@pytest.mark.parametrize(
    ("bug", "violation", "last_table"),
    [
        ("does not stop", "The region is not running.", "stopped_1"),
        ("wrong stopped source", "restored stopped source: wrong", "stopped_1"),
        ("is not deleted", "no progress for 5 s: tortured is deleted", "deleted_1"),
        ("replica.test is unreachable", "no progress for 60 s: the read replica answers", "deleted_1"),
        (
            "replica.test loses a write of deleted_1",
            "promoted read replica: 1 writes acknowledged before the recovery target are missing, such as 2",
            "deleted_1",
        ),
    ],
)
def test_violation_in_offline_recovery_is_reported(target, bug, violation, last_table):
    target.bugs = {bug}
    assert run(target, 1).violations == [violation]
    assert list(target.tables)[-1] == last_table


@pytest.mark.parametrize(
    ("bug", "violations"),
    [
        ("", []),
        (
            "ignores backtracks",
            [
                rf"restored TITLE, on {name}: 1\d\d writes sent after the recovery target .*"
                for name in INSTANCES
            ],
        ),
        (
            "two.test loses a write of backtracked_1",
            ["restored TITLE, on two: 1 writes acknowledged before the recovery target .* such as 2"] * 2,
        ),
        ("two.test is unreachable", ["no progress for 60 s: two answers"]),
    ],
)
def test_backtrack_goes_to_the_middle_and_the_end_and_checks_each_instance(target, bug, violations):
    target.bugs = {bug}
    target.backtrack_window = 60
    report = run(target, 1)
    title = r"by a backtrack to 12:10:\d\d\.\d{3}"
    assert re.fullmatch("\n".join(violations).replace("TITLE", title), "\n".join(report.violations))
    assert re.fullmatch(title, report.restores[1])
    assert target.events[:4] == ["backtrack", "healthy"] * (1 if "unreachable" in bug else 2)


def test_upgrades_count_as_faults_and_the_newest_version_gets_a_new_cluster(target):
    totals = []
    report = run(
        target,
        8,
        progress=lambda report: totals.append(report.faults.total()),
        upgrades=Upgrades(target, 7),
        check_restores=False,
    )
    assert (totals, report.faults) == ([1, 2, 4, 5, 7, 8], {"writer": 6, "upgrade": 3})
    assert target.events[1:] == [*["may upgrade"] * 4, "delete", "provision", *["may upgrade"] * 2]


def test_interrupted_run_reports_the_rounds_so_far(target):
    target.bugs = {"interrupted"}
    report = run(target, 100)
    assert (report.interrupted, report.faults, report.timelines) == (True, {"writer": 2}, 1)


def test_summary_names_vanished_rows_an_interruption_and_each_violation():
    report = TortureReport(
        faults=Counter(writer=2, az=1),
        writer_kills=2,
        sent=30,
        acknowledged=20,
        timelines=3,
        longest_downtime=Duration(3, 12.4),
        reads=Counter(two=5, one=4),
        restores=["from a snapshot", "to 12:00"],
        vanished_rows=2,
        violations=["first", "second"],
        interrupted=True,
    )
    assert report.format_summary(7).splitlines() == [
        "seed 7: 3 faults, 2 of them took down the writer (2 writer, 1 az)",
        "20 of 30 writes were acknowledged, on 3 timelines",
        "longest write downtime: 12 s",
        "read: one 4 times, two 5 times",
        "restored: from a snapshot, to 12:00",
        "2 unacknowledged rows were seen on a reader, and later disappeared",
        "interrupted: the faults since the last check do not count",
        "VIOLATION: first",
        "VIOLATION: second",
    ]
    assert TortureReport().format_summary(7).splitlines()[3:] == [
        "read: nothing",
        "restored: nothing",
        "no violation",
    ]


@pytest.fixture
def torture(target, monkeypatch):
    """Runs the command on `target`, which stands in for every engine."""

    def running_target(target_class, memory):
        target.events.append(f"{target_class.engine} in {'memory' if memory else 'files'}")
        return nullcontext(target)

    patch_imports(monkeypatch, torture_cli, running_target=running_target, UpgradeInjector=Upgrades)
    patch_everywhere(monkeypatch, client, find_running_region=lambda _home: None)
    monkeypatch.setenv("COLUMNS", "200")
    for name in ("FORCE_COLOR", "TTY_COMPATIBLE"):
        monkeypatch.delenv(name, raising=False)
    return lambda *options: CliRunner().invoke(torture_cli.torture_command, options, catch_exceptions=False)


def test_command_injects_100_faults_by_default_and_prints_a_line_for_each_ten(torture, target):
    result = torture("--seed=7", "--engine=dsql")
    assert result.exit_code == 0
    assert result.stdout.startswith("seed 7: 100 faults, ")
    progress = re.findall(
        r"^seed 7: (\d+) faults, 0 took down the writer, \d+ writes checked$", result.stderr, re.M
    )
    assert progress == [str(number) for number in range(10, 101, 10)]
    assert target.events[:2] == ["dsql in memory", "stop"]


def test_only_aurora_postgresql_is_upgraded_and_a_random_seed_is_printed(torture, target):
    result = torture("--faults=1", "--disk")
    seed = re.match(r"seed (\d+): 2 faults", result.stdout)[1]
    assert target.events[:3] == ["aurora-postgresql in files", f"upgrades with seed {seed}", "may upgrade"]


@pytest.mark.parametrize(
    ("options", "seconds"), [(["--minutes=0.5"], 30), (["--minutes=0.5", "--faults=1"], 0)]
)
def test_run_ends_at_the_first_of_its_limits(torture, target, simulated_clock, options, seconds):
    started = simulated_clock.now
    target.stop_source = lambda: target.events.append(simulated_clock.now - started)
    target.recovery_factor = 0.05
    torture("--seed=7", "--engine=postgres", *options)
    assert seconds < max(event for event in target.events if isinstance(event, float)) < seconds + 8


@pytest.mark.parametrize("keep", [False, True])
@pytest.mark.parametrize("bug", ["", "stays down"])
def test_files_are_kept_only_on_request_and_after_a_violation(torture, target, keep, bug):
    target.bugs = {bug}
    result = torture("--seed=7", "--faults=1", *["--keep"] * keep)
    assert (result.exit_code, target.keep_files) == (bool(bug), keep and bool(bug))
    assert ("VIOLATION: " if bug else "no violation") in result.stdout
    assert result.stderr.strip() == "The region's files are kept in nowhere." * target.keep_files


def test_user_is_told_that_their_own_region_shares_the_machine(torture, monkeypatch):
    patch_everywhere(
        monkeypatch, client, find_running_region=lambda home: {default_home(): "up"}[home.folder]
    )
    assert torture("--seed=7", "--faults=1").stderr.startswith("Your own region is also running.")
