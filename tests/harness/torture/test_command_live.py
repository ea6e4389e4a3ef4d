"""`aurora-lab torture` on a real region: random faults lose no acknowledged write, and planted bugs are detected."""

import os
import random
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.runtime.processes import freeze, is_alive
from aurora_lab.harness.torture import upgrades
from aurora_lab.harness.torture.clients import Workload
from aurora_lab.harness.torture.history import MAX_DOWNTIME_SECONDS
from aurora_lab.harness.torture.run import TARGET_CLASSES, TortureRun, read_rows_with_retries
from aurora_lab.harness.torture.target import TortureTarget, is_dead_or_frozen, running_target
from support.scripts.mutants import MUTANTS, mutant_target_factory

pytestmark = pytest.mark.extended

FAULTS = int(os.environ.get("AURORA_LAB_FAULTS", "8"))
"""The number of faults. For a long run, set AURORA_LAB_FAULTS=1000. To repeat a run, set AURORA_LAB_SEED."""
ROUNDS = int(os.environ.get("AURORA_LAB_ROUNDS", "2"))
"""How many times all processes are killed at once. For a long run, set AURORA_LAB_ROUNDS=10."""
MAX_MUTANT_FAULTS = 100
"""A mutant must be detected within this many faults."""

MUTANT_SEEDS = {"quorum-of-one": 3, "no-catch-up": 18}
"""A seed for each mutant (a region with a planted bug) that exposes its bug early. Other seeds take a little longer."""


@pytest.fixture(scope="module")
def target() -> Iterator[TortureTarget]:
    """A region without planted bugs, which the tests share."""
    with running_target() as shared_target:
        yield shared_target


@pytest.mark.timeout(300 + 15 * FAULTS)
def test_random_faults_lose_no_acknowledged_write(target: TortureTarget) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    report = TortureRun(
        target, seed, lambda report: report.faults.total() >= FAULTS, faults_per_round=4, check_restores=True
    ).run()
    print(report.format_summary(seed))
    assert not report.violations, report.format_summary(seed)
    assert report.restores[1:2] == ["from a snapshot"]


@pytest.mark.slow
def test_apply_fault_returns_false_for_already_killed_node_or_instance(target: TortureTarget) -> None:
    for kind, name in ("storage-node", "a1"), ("instance", target.writer_and_readers()[0]):
        assert target.apply_fault(kind, name, "kill")
        assert not target.apply_fault(kind, name, "kill")
    target.inject_fault("storage-node", "a1", "undo")
    target.wait_until_healthy()


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql", "postgres"])
def test_deletion_during_recovery_leaves_nothing(engine: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    with running_target(TARGET_CLASSES[engine]) as target:
        running = target.find_leftovers()
        assert any(Path(item).is_dir() for item in running if " " not in item)
        assert any(" " in item for item in running), "a server's command line"
        run = TortureRun(target, seed, lambda _report: True)
        run.check_deletion_during_recovery()
        assert (run.report.violations, target.is_deleted()) == ([], True), f"seed {seed}"


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_mysql_writer_that_hangs_while_it_starts_is_given_up_within_the_downtime_limit() -> None:
    with running_target(TARGET_CLASSES["aurora-mysql"]) as target:
        writer, _ = target.writer_and_readers()
        old = target.server_processes(writer)
        target.rds.reboot_db_instance(DBInstanceIdentifier=writer)
        target.wait_for(lambda: all(map(is_dead_or_frozen, old)), "the writer stops")
        target.wait_for(lambda: target.server_processes(writer), "the writer starts again")
        (starting,) = target.server_processes(writer)
        freeze(starting)
        assert wait_until(lambda: not is_alive(starting), MAX_DOWNTIME_SECONDS * 0.75, 0.1)
        target.wait_until_healthy()


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_mysql_readers_miss_no_write_if_the_writer_is_killed_while_it_opens_its_binlog() -> None:
    with running_target(TARGET_CLASSES["aurora-mysql"]) as target:
        (index,) = target.home.data.glob("clusters/*/volume/seed/binlog.index")
        run = TortureRun(target, 0, lambda _report: True)
        with run._running_workload("told") as history:
            for _ in range(2):
                files = index.read_text()
                target.inject_fault("instance", target.writer_and_readers()[0], "kill")
                assert wait_until(lambda files=files: index.read_text() != files, 60, 0.001)
                for process in psutil.process_iter(["cmdline"]):
                    if f"--datadir={index.parent.resolve()}" in (process.info["cmdline"] or ()):
                        process.kill()
                run._wait_for_recovery(history)
        assert (run.report.violations, history.stale_readers) == ([], {})


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("kind", "failure_probability"), [("failed upgrade", 1.0), ("upgrade", 0.0)])
def test_upgrade_during_random_faults_loses_no_write(
    monkeypatch: pytest.MonkeyPatch, kind: str, failure_probability: float
) -> None:
    monkeypatch.setattr(upgrades, "UPGRADE_PROBABILITY", 1.0)
    monkeypatch.setattr(upgrades, "FAILURE_PROBABILITY", failure_probability)
    seed = int(os.environ.get("AURORA_LAB_SEED", random.randrange(1 << 30)))
    with running_target() as target:
        injector = upgrades.UpgradeInjector(target, seed)
        # A fault may prevent an upgrade. The next round then tries another.
        report = TortureRun(
            target, seed, lambda report: bool(report.faults[kind]), faults_per_round=5, upgrades=injector
        ).run()
    assert not report.violations, report.format_summary(seed)
    assert report.faults[kind], report.format_summary(seed)


@pytest.mark.slow
@pytest.mark.timeout(300 + 60 * ROUNDS)
def test_killing_all_processes_under_load_loses_no_acknowledged_write(target: TortureTarget) -> None:
    for number in range(ROUNDS):
        endpoint = target.status()["endpoint"]
        target.create_table(f"everything_{number}")
        clients = Workload(target, f"everything_{number}")
        target.wait_for(lambda clients=clients: len(clients.history.acknowledged) > 100, "there is load")
        killed = target.kill_all_processes()
        assert killed > 30, (
            "the region, three servers and their children, six storage nodes and the forwarders are killed"
        )
        before = len(clients.history.acknowledged)
        target.start_region()
        target.wait_for(
            lambda clients=clients, before=before: len(clients.history.acknowledged) > before + 20,
            "clients are served again",
        )
        target.wait_until_healthy()
        history = clients.stop()
        rows = read_rows_with_retries(target, endpoint, f"everything_{number}", "the cluster")
        print(f"round {number + 1}: {killed} processes killed, {len(history.acknowledged)} acknowledged")
        assert not history.find_violations(rows)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("mutant", MUTANTS)
def test_torture_detects_lost_writes_of_mutant(mutant: str) -> None:
    seed = int(os.environ.get("AURORA_LAB_SEED", MUTANT_SEEDS[mutant]))
    with running_target(mutant_target_factory(mutant)) as target:
        report = TortureRun(
            target, seed, lambda report: report.faults.total() >= MAX_MUTANT_FAULTS, faults_per_round=2
        ).run()
    print(report.format_summary(seed))
    assert any("acknowledged writes are missing" in each for each in report.violations), (
        report.format_summary(seed)
    )
