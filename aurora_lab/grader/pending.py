"""Waits for the operations that an answer has started, as its learner did by pausing between cells.

A grader runs the next cell within milliseconds. Without this, an answer that has no waiter would pass in the notebook
and fail here.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from time import sleep
from typing import Any

from aurora_lab.course.exercises import Evidence, Exercise, Mistake, Passed, Pending
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.course.verdicts import Verdict, run_check
from aurora_lab.emulator.runtime.timeouts import StallTimeout

STALL_SECONDS = 20.0
"""How long an operation may show no progress, on a quiet machine."""
TOTAL_SECONDS = 120.0
"""The limit for one wait: auto scaling can keep a cluster changing forever."""
GRACE_SECONDS = 1.5
"""How long a failed check is repeated in any case. Replicas, statistics and metrics lag without a status for it."""
POLL_SECONDS = 0.2
Operation = tuple[str, str, str]
"""A Region, the identifier of a resource in it, and its transitional status."""


class Waiter:
    """Waits in one region. Its methods raise nothing if the region is gone: the check reports that."""

    def __init__(self, view: RegionView, factor: float = 1.0) -> None:
        """`factor` stretches the timeouts."""
        self._view = view
        self._factor = factor
        self._stalled: frozenset[Operation] = frozenset()
        """Those that a wait has timed out on, such as in an AZ that is down. Later waits skip them."""
        self.timed_out = False
        """Whether an operation was still in progress at the last verdict."""

    def wait_until_idle(self) -> None:
        stall, total = self._timeouts()
        while operations := self._operations():
            if stall.expired(operations) or total.expired():
                self._stalled |= operations
                return
            sleep(POLL_SECONDS)

    def judge(self, exercise: Exercise, evidence: Evidence) -> Verdict:
        """The first pass, or the verdict once nothing is in progress any more."""
        verdict, _ = self._check(exercise, evidence)
        (stall, total), grace = self._timeouts(), StallTimeout(GRACE_SECONDS * self._factor)
        self.timed_out = False
        while not verdict.passed:
            sleep(POLL_SECONDS)
            # Before the check, or an operation could end between the two unnoticed.
            operations = self._operations()
            verdict, is_pending = self._check(exercise, evidence)
            is_over = grace.expired((operations, is_pending))
            if is_over and not (operations or is_pending):
                break
            if stall.expired((operations, verdict.name)) or total.expired():
                self._stalled |= operations
                self.timed_out = bool(operations) and not verdict.passed
                break
        return verdict

    def _check(self, exercise: Exercise, evidence: Evidence) -> tuple[Verdict, bool]:
        is_pending = False

        def check(region: Any, given: Evidence) -> Passed:
            nonlocal is_pending
            try:
                return exercise.check(region, given)
            except Mistake as mistake:
                is_pending = isinstance(mistake, Pending)
                raise

        return run_check(replace(exercise, check=check), self._view, evidence), is_pending

    def _timeouts(self) -> tuple[StallTimeout, StallTimeout]:
        return StallTimeout(STALL_SECONDS * self._factor), StallTimeout(TOTAL_SECONDS * self._factor)

    def _operations(self) -> frozenset[Operation]:
        found: set[Operation] = set()
        with suppress(RegionGoneError, SqlError):
            home = self._view.status()
            found.update(_in_progress(home))
            for name in set(home["regions"]) - {home["region"]}:
                found.update(_in_progress(self._view.in_region(name).status()))
        return frozenset(found) - self._stalled


def _in_progress(status: dict[str, Any]) -> Iterable[Operation]:
    instances = [instance for cluster in status["clusters"] for instance in cluster["instances"]]
    for resource in (*status["clusters"], *instances, *status["databases"], *status["dsql"]):
        state = resource["status"].lower()
        # `creating`, `failing-over`, `backing-up`. What has a known problem won't end by itself.
        if state.partition("-")[0].endswith("ing") and not resource.get("problem"):
            yield status["region"], resource["id"], state
