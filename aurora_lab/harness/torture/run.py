"""A torture run: injects faults into a cluster and checks that nothing is lost.

It works like Jepsen. Clients record their results (`clients.py`) while a nemesis injects faults (`nemesis.py`). After
each round, the faults are undone and the history is checked (`history.py`). Some rounds also restore the cluster and
check the copy (`restores.py`). Between rounds, the cluster is restored while it is stopped, backtracked, and
deleted. A cluster that doesn't recover is a violation, too.
"""

import random
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial

from aurora_lab.common.timeouts import wait_until
from aurora_lab.harness.torture.clients import Workload
from aurora_lab.harness.torture.dsql import DsqlRestoreCheck, DsqlTarget, DsqlWorkload
from aurora_lab.harness.torture.history import Duration, History
from aurora_lab.harness.torture.mysql import MySqlTarget, MySqlWorkload
from aurora_lab.harness.torture.nemesis import SLOW_REBOOT, Nemesis
from aurora_lab.harness.torture.rds_instance import (
    RdsInstanceRestoreCheck,
    RdsInstanceTarget,
    RdsInstanceWorkload,
)
from aurora_lab.harness.torture.restores import (
    BEFORE_NEW_BASE_BACKUP,
    FINAL_SNAPSHOT,
    ROUNDS_PER_RESTORE,
    STOPPED_SOURCE,
    RestoreCheck,
    copy_name,
    restore_kind_for_round,
)
from aurora_lab.harness.torture.single_primary import SinglePrimaryTarget
from aurora_lab.harness.torture.target import (
    CLUSTER_NAME,
    POLL_SECONDS,
    TRANSIENT_ERRORS,
    TortureTarget,
)
from aurora_lab.harness.torture.upgrades import UpgradeInjector
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS

TARGET_CLASSES: dict[str, type[TortureTarget]] = {
    kind.engine: kind for kind in (TortureTarget, MySqlTarget, RdsInstanceTarget, DsqlTarget)
}
WORKLOAD_CLASSES = {
    TortureTarget.engine: Workload,
    MySqlTarget.engine: MySqlWorkload,
    RdsInstanceTarget.engine: RdsInstanceWorkload,
    DsqlTarget.engine: DsqlWorkload,
}
RESTORE_CHECK_CLASSES: dict[str, type[RestoreCheck]] = {
    RdsInstanceTarget.engine: RdsInstanceRestoreCheck,
    DsqlTarget.engine: DsqlRestoreCheck,
}
MIN_WRITES = 100
"""How many writes must be acknowledged before the cluster is stopped for a restore check. A backtrack check needs this
many both before and after its target time.
"""
MAX_KILL_DELAY_SECONDS = 2.0
"""About the duration of a deletion, so that the region is killed at any of its steps."""
MAX_RECOVERY_DELAY_SECONDS = 1.0
"""About the duration of a failover and the old writer's restart, so that the deletion meets any of their steps."""
FAULTS_PER_ROUND = 10
RETRY_TIMEOUT_SECONDS = 60.0


@dataclass
class TortureReport:
    faults: Counter[str] = field(default_factory=Counter)
    writer_kills: int = 0
    sent: int = 0
    acknowledged: int = 0
    timelines: int = 0
    longest_downtime: Duration = field(default_factory=Duration)
    reads: Counter[str] = field(default_factory=Counter)
    """The number of reads from each instance."""
    restores: list[str] = field(default_factory=list)
    vanished_rows: int = 0
    """The number of unacknowledged rows that a reader returned and that are gone. These aren't violations."""
    violations: list[str] = field(default_factory=list)
    interrupted: bool = False
    """Whether the user interrupted the run, in which case the last round wasn't checked."""

    def add_round(self, history: History) -> None:
        """Add a round's counts to the totals."""
        self.sent += history.sent
        self.acknowledged += len(history.acknowledged)
        self.timelines += len(history.writers)
        self.longest_downtime = self.longest_downtime.fieldwise_max(history.longest_downtime)
        self.reads += history.read_counts

    def add_restore(self, check: RestoreCheck) -> None:
        """Wait for a check, and add its findings."""
        self.violations += check.finish()
        self.restores.append(check.title)

    def format_summary(self, seed: int) -> str:
        kinds = ", ".join(f"{count} {kind}" for kind, count in self.faults.most_common())
        reads = ", ".join(f"{name} {count} times" for name, count in sorted(self.reads.items()))
        lines = [
            f"seed {seed}: {self.faults.total()} faults, {self.writer_kills} of them took down the writer ({kinds})",
            f"{self.acknowledged} of {self.sent} writes were acknowledged, on {self.timelines} timelines",
            f"longest write downtime: {self.longest_downtime.real:.0f} s",
            f"read: {reads or 'nothing'}",
            f"restored: {', '.join(self.restores) or 'nothing'}",
        ]
        if self.vanished_rows:
            lines.append(
                f"{self.vanished_rows} unacknowledged rows were seen on a reader, and later disappeared"
            )
        if self.interrupted:
            lines.append("interrupted: the faults since the last check do not count")
        lines += [f"VIOLATION: {violation}" for violation in self.violations] or ["no violation"]
        return "\n".join(lines)


class TortureRun:
    """Injects faults in rounds. After each round, it undoes them and checks the history."""

    def __init__(
        self,
        target: TortureTarget,
        seed: int,
        should_stop: Callable[[TortureReport], bool],
        progress: Callable[[TortureReport], None] = lambda _report: None,
        *,
        faults_per_round: int = FAULTS_PER_ROUND,
        upgrades: UpgradeInjector | None = None,
        check_restores: bool = False,
    ) -> None:
        """The run ends at the first violation, or when `should_stop` returns true."""
        self.report = TortureReport()
        self._target = target
        self._seed = seed
        self._should_stop = should_stop
        self._progress = progress
        self._faults_per_round = faults_per_round
        self._check_restores = check_restores
        self._upgrades = upgrades
        self._check_class = RESTORE_CHECK_CLASSES.get(target.engine, RestoreCheck)
        self._nemesis = Nemesis(target, seed, upgrades)
        self._upgrade_counts: Counter[str] = Counter()

    def run(self) -> TortureReport:
        report = self.report
        round_number = 0
        try:
            while not report.violations and not (round_number and self._should_stop(report)):
                if self._upgrades is not None and self._upgrades.is_at_newest_version():
                    self._target.delete()
                    self._target.provision()
                round_number += 1
                with self._target.check_restore_window(report.violations):
                    self._run_round(round_number)
                # Also check after the last round, so that even a short run covers offline recovery.
                if self._check_restores and (
                    round_number % ROUNDS_PER_RESTORE == ROUNDS_PER_RESTORE - 1 or self._should_stop(report)
                ):
                    self._check_offline_recovery(round_number)
        except KeyboardInterrupt:
            report.interrupted = True
        return report

    def _run_round(self, round_number: int) -> None:
        target = self._target
        report = self.report
        table = f"told_{round_number}"
        endpoint = target.status()["endpoint"]
        workload = self._start_workload(table)
        start_check = partial(
            self._check_class, target, workload.history, table, f"restore {self._seed} {round_number}"
        )
        concurrent_check = new_base_check = None
        if self._check_restores:
            if kind := restore_kind_for_round(round_number, self._check_class.supports_snapshots):
                concurrent_check = start_check(kind)
            if isinstance(target, SinglePrimaryTarget):
                new_base_check = start_check(BEFORE_NEW_BASE_BACKUP)
        try:
            with target.bulk_load():
                self._inject_faults(concurrent_check)
            self._wait_for_recovery(workload.history)
        except TRANSIENT_ERRORS as error:  # This includes TimeoutError.
            report.violations.append(str(error))
        history = workload.stop()
        report.add_round(history)
        for check in filter(None, (concurrent_check, new_base_check)):
            report.add_restore(check)
        try:
            rows = read_rows_with_retries(target, endpoint, table, "the cluster")
        except TimeoutError:
            report.violations.append("the cluster does not answer")
            return
        report.vanished_rows += history.count_vanished_rows(rows)
        report.violations += history.find_violations(rows)
        if not history.acknowledged:
            report.violations.append("nothing was acknowledged")

    def _check_offline_recovery(self, round_number: int) -> None:
        """Check the kinds of recovery that interrupt the clients: a backtrack, a stop and a deletion."""
        try:
            if self._target.backtrack_window and not self.report.violations:
                self._check_backtrack(f"backtracked_{round_number}")
            if not self.report.violations:
                self._check_stopped_restore(f"stopped_{round_number}")
            if not self.report.violations:
                self._check_deletion(f"deleted_{round_number}")
        except TRANSIENT_ERRORS as error:
            self.report.violations.append(str(error))

    def check_deletion_during_recovery(self) -> None:
        """Kill the writer under load, and delete the source while it recovers. Nothing of it may be left."""
        target = self._target
        if self.report.violations or self.report.interrupted or not self._check_class.supports_snapshots:
            return
        delay = random.Random(self._seed).uniform(0.0, MAX_RECOVERY_DELAY_SECONDS * target.recovery_factor)
        try:
            with self._running_workload("deleted_last"):
                target.apply_fault("instance", target.writer_and_readers()[0], "kill")
                time.sleep(delay)
                target.request_deletion()
                target.wait_for(target.is_deleted, f"{CLUSTER_NAME} is deleted in the middle of a recovery")
            self.report.violations += [f"the deletion left {item}" for item in target.find_leftovers()]
        except TRANSIENT_ERRORS as error:
            self.report.violations.append(str(error))

    def _start_workload(self, table: str) -> Workload:
        """Start a workload on a new table. May raise TimeoutError."""
        target = self._target
        retry_on_client_errors(target, partial(target.create_table, table), "a table can be created")
        return WORKLOAD_CLASSES[target.engine](target, table)

    @contextmanager
    def _running_workload(self, table: str) -> Iterator[History]:
        """Run a workload on a new table and yield its history. May raise TimeoutError."""
        workload = self._start_workload(table)
        try:
            self._target.wait_for(
                lambda: len(workload.history.acknowledged) > MIN_WRITES, "the cluster takes writes"
            )
            yield workload.history
        finally:
            workload.stop()

    def _check_stopped_restore(self, table: str) -> None:
        """Stop the source under load and check that its restored copy has the very last commits."""
        target = self._target
        with self._running_workload(table) as history:
            target.stop_source()
        self.report.add_restore(
            self._check_class(target, history, table, f"{self._seed} {table}", STOPPED_SOURCE)
        )
        target.start_source()

    def _check_deletion(self, table: str) -> None:
        """Delete the source under load, and kill the region meanwhile.

        The final snapshot and the replicas that the deletion promotes must have the very last commits.
        """
        target = self._target
        report = self.report
        if not self._check_class.supports_snapshots:
            return
        with target.replicas() as replicas:
            with self._running_workload(table) as history:
                target.request_deletion(copy_name(table))
                time.sleep(random.Random(f"{self._seed} {table}").uniform(0.0, MAX_KILL_DELAY_SECONDS))
                target.kill_region()
                target.start_region()
                target.wait_for(target.is_deleted, f"{CLUSTER_NAME} is deleted")
            report.add_restore(
                self._check_class(target, history, table, f"{self._seed} {table}", FINAL_SNAPSHOT)
            )
            for kind, endpoint in replicas.items():
                rows = read_rows_with_retries(target, endpoint, table, f"the {kind}")
                end = history.current_point()
                report.violations += [
                    f"promoted {kind}: {violation}"
                    for violation in history.find_restore_violations(rows, end, end)
                ]
                report.restores.append(f"by promoting the {kind}")
        target.provision()

    def _check_backtrack(self, table: str) -> None:
        """Backtrack to the middle of a workload and forward again, checking every instance's rows each time."""
        target = self._target
        with self._running_workload(table) as history:
            middle = history.current_point()
            target.wait_for(
                lambda: len(history.acknowledged) > middle.acknowledged + MIN_WRITES,
                "more writes are acknowledged",
            )
        for point in (middle, history.current_point()):
            title = f"by a backtrack to {point.at:%H:%M:%S.%f}"[:-3]
            self.report.restores.append(title)
            target.rds.backtrack_db_cluster(
                DBClusterIdentifier=CLUSTER_NAME, BacktrackTo=point.at, Force=True
            )
            target.wait_until_healthy()
            # The API drops the microseconds.
            since = history.point_at(point.at - timedelta(milliseconds=1))
            for instance in target.status()["instances"]:
                rows = read_rows_with_retries(target, instance["endpoint"], table, instance["id"])
                violations = history.find_restore_violations(rows, since, point)
                self.report.violations += [
                    f"restored {title}, on {instance['id']}: {violation}" for violation in violations
                ]

    def _inject_faults(self, restore: RestoreCheck | None) -> None:
        """Inject one round's faults and undo them. May raise TimeoutError."""
        nemesis = self._nemesis
        report = self.report
        try:
            for _ in range(self._faults_per_round):
                kind = nemesis.inject_random_fault()
                report.faults = nemesis.fault_counts + self._upgrade_counts
                report.writer_kills = nemesis.writer_kills
                self._progress(report)
                if restore is not None:
                    restore.maybe_start()
                # End the round after a slow reboot. Another fault could repair, and so hide, a reader that has
                # stopped replicating.
                if kind == SLOW_REBOOT or self._should_stop(report):
                    break
        finally:
            nemesis.undo_faults()

    def _wait_for_recovery(self, history: History) -> None:
        """Wait until the cluster is healthy and every instance has the acknowledged writes. May raise TimeoutError."""
        target = self._target
        target.wait_for(target.is_healthy, "everything is available again after the faults are undone")
        point = history.current_point()
        target.wait_for(
            lambda: len(history.acknowledged) > point.acknowledged, "the cluster takes writes again"
        )
        servers = [item["id"] for item in target.status()["instances"]]

        def describe_lagging() -> str:
            missing = history.count_missing_writes(servers, point)
            return ", ".join(f"{name} still lacks {count} writes" for name, count in missing.items())

        if not wait_until(
            lambda: history.stale_readers or not describe_lagging(),
            READY_TIMEOUT_SECONDS,
            POLL_SECONDS,
            describe_lagging,
        ):
            self.report.violations.append(
                f"{describe_lagging()} that were acknowledged before the cluster recovered"
            )
        if self._upgrades is not None:
            self._upgrade_counts = self._upgrades.count_finished_upgrades()
            self.report.faults = self._nemesis.fault_counts + self._upgrade_counts


def retry_on_client_errors[T](target: TortureTarget, action: Callable[[], T], description: str) -> T:
    """Retry `action` on client errors and return its result. May raise TimeoutError."""
    results: list[T] = []

    def attempt() -> bool:
        with suppress(*target.client_errors):
            results.append(action())
        return bool(results)

    target.wait_for(attempt, description, RETRY_TIMEOUT_SECONDS)
    return results[0]


def read_rows_with_retries(target: TortureTarget, endpoint: str, table: str, server: str) -> list[int]:
    """Return the table's rows. May raise TimeoutError, whose message names `server`."""
    return retry_on_client_errors(target, partial(target.read_rows, endpoint, table), f"{server} answers")
