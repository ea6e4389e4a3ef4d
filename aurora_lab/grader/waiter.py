"""Waits for the operations that an answer has started, as a learner does by pausing between cells.

The grader runs the next cell within milliseconds. Without this wait, an answer that uses no boto3 waiter would pass
in the notebook but fail in grading.
"""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from time import sleep
from typing import Any

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.course.checking.verdicts import Verdict, run_check
from aurora_lab.course.exercises import Evidence, Exercise, Mistake, Passed, Pending
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError

STALL_TIMEOUT_SECONDS = 20.0
"""How long an operation may show no progress on an idle machine."""
TOTAL_TIMEOUT_SECONDS = 120.0
"""The limit for one wait. It is needed because auto scaling can keep a cluster changing forever."""
GRACE_SECONDS = 1.5
"""The minimum time for which a failed check is retried.

Replicas, statistics and metrics can lag without any status that shows it.
"""
POLL_SECONDS = 0.2
Operation = tuple[str, str, str]
"""A Region, the identifier of a resource in it, and its transitional status."""


class OperationWaiter:
    """Waits for the operations in one region. If the region has died, it leaves reporting that to the check."""

    def __init__(self, view: RegionView, timeout_factor: float = 1.0) -> None:
        self._view = view
        self._timeout_factor = timeout_factor
        self._stalled: frozenset[Operation] = frozenset()
        """Operations that have timed out. Later waits skip them."""
        self.timed_out = False
        """Whether an operation was still in progress at the last verdict."""

    def wait_until_idle(self) -> None:
        stall, total = self._start_timeouts()
        while operations := self._pending_operations():
            if stall.expired(operations) or total.expired():
                self._stalled |= operations
                return
            sleep(POLL_SECONDS)

    def check_with_retries(self, exercise: Exercise, evidence: Evidence) -> Verdict:
        """Retry the check until it passes or no operation is in progress, and return the last verdict."""
        verdict, _ = self._run_check(exercise, evidence)
        (stall, total) = self._start_timeouts()
        grace = StallTimeout(GRACE_SECONDS * self._timeout_factor)
        self.timed_out = False
        while not verdict.passed:
            sleep(POLL_SECONDS)
            # List the operations before running the check. Otherwise, an operation could finish unnoticed between the
            # two steps.
            operations = self._pending_operations()
            verdict, is_pending = self._run_check(exercise, evidence)
            grace_expired = grace.expired((operations, is_pending))
            if grace_expired and not (operations or is_pending):
                break
            if stall.expired((operations, verdict.name)) or total.expired():
                self._stalled |= operations
                self.timed_out = bool(operations) and not verdict.passed
                break
        return verdict

    def _run_check(self, exercise: Exercise, evidence: Evidence) -> tuple[Verdict, bool]:
        """Return the verdict, and whether the check failed only because something is pending."""
        is_pending = False

        def check(region: Any, check_evidence: Evidence) -> Passed:
            nonlocal is_pending
            try:
                return exercise.check(region, check_evidence)
            except Mistake as mistake:
                is_pending = isinstance(mistake, Pending)
                raise

        return run_check(replace(exercise, check=check), self._view, evidence), is_pending

    def _start_timeouts(self) -> tuple[StallTimeout, StallTimeout]:
        factor = self._timeout_factor
        return StallTimeout(STALL_TIMEOUT_SECONDS * factor), StallTimeout(TOTAL_TIMEOUT_SECONDS * factor)

    def _pending_operations(self) -> frozenset[Operation]:
        operations: set[Operation] = set()
        with suppress(RegionGoneError, SqlError):
            status = self._view.status()
            operations.update(_operations_in_status(status))
            for name in set(status["regions"]) - {status["region"]}:
                operations.update(_operations_in_status(self._view.in_region(name).status()))
        return frozenset(operations) - self._stalled


def _operations_in_status(status: dict[str, Any]) -> Iterable[Operation]:
    instances = [instance for cluster in status["clusters"] for instance in cluster["instances"]]
    for resource in (*status["clusters"], *instances, *status["databases"], *status["dsql"]):
        state = resource["status"].lower()
        # Transitional statuses end in -ing, as in `creating`, `failing-over` or `backing-up`. Skip a resource with a
        # known problem, because it won't finish by itself. In a failed AZ, only a deletion does.
        is_stuck = resource.get("problem") or (resource.get("waits_for_az") and state != "deleting")
        if state.partition("-")[0].endswith("ing") and not is_stuck:
            yield status["region"], resource["id"], state
