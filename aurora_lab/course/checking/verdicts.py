"""Runs one check and returns its verdict as plain data, for the notebook's checker and for the grader."""

import logging
from collections.abc import Callable
from dataclasses import dataclass, field, fields
from time import sleep
from typing import Any

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.diagnosis import TrackingView
from aurora_lab.course.exercises import Evidence, Exercise, Mistake, Passed
from aurora_lab.course.region_view import RegionGoneError, SqlError

log = logging.getLogger(__name__)
REGION_GONE = "region-gone"
CHECK_CRASHED = "check-broke"
CHECK_CRASHED_PREFIX = "This check itself failed"
"""The start of the message for a check that raised an unexpected exception."""
TOO_SLOW = "too-slow"
"""The mistake name for a graded cell that ran out of time."""
NOT_AVAILABLE = "not-available"
"""The mistake name that checks use if a resource isn't available yet."""

RESTARTING_SQLSTATES = ("", "57P01", "57P03")
"""No server answered, or the server is shutting down or starting up."""
STARTUP_TIMEOUT_SECONDS = 3.0
"""How long to wait for a server that is starting, which takes a few tenths of a second."""
TRANSITION_TIMEOUT_SECONDS = 20.0
"""The stall timeout for a resource in transition. It is long, so that a busy machine doesn't fail an answer."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of a check, in a form that can be sent between processes."""

    exercise: str
    passed: bool
    name: str
    """The mistake's name; empty after a pass."""
    seen: str
    expected: str = ""
    explanation: str = ""
    diagnosis: str = field(default="", compare=False)
    """The part of the explanation that comes from the region, and doesn't depend on the answer."""
    databases: tuple[str, ...] = field(default=(), compare=False)
    """The clusters and instances that a failed check has read."""
    reads_history: bool = field(default=False, compare=False)
    """Whether a failed check has read the region's record of connections or metrics."""

    def as_dict(self) -> Document:
        """Return the fields that go into a grader's report."""
        return {item.name: getattr(self, item.name) for item in fields(self) if item.compare}


def run_check(exercise: Exercise, region: Any, evidence: Evidence) -> Verdict:
    """Run an exercise's check and return the verdict. Any exception becomes a failing verdict."""
    view = TrackingView(region)

    def fail(name: str, seen: str, expected: str, explanation: str, diagnosis: str) -> Verdict:
        return Verdict(
            exercise.id,
            False,
            name,
            seen,
            expected,
            explanation,
            diagnosis,
            tuple(view.databases),
            view.reads_history,
        )

    try:
        seen = _check_with_retries(lambda: exercise.check(view, evidence), view).seen
    except Mistake as mistake:
        problems = view.diagnose("problems") if mistake.name == NOT_AVAILABLE else ""
        diagnosis = f"{problems} {view.diagnose('security_group_problems')}".strip()
        explanation = diagnosis if problems else f"{exercise.explain_mistake(mistake)} {diagnosis}".strip()
        return fail(mistake.name, mistake.seen, mistake.expected, explanation, diagnosis)
    except RegionGoneError as error:
        return Verdict(exercise.id, False, REGION_GONE, str(error), "A running region.")
    except SqlError as error:
        diagnosis = view.diagnose("problems") or view.diagnose("security_group_problems")
        return fail(
            "database-refused",
            f"The database refused the check's query: {error}",
            "Instances that are available and respond to queries.",
            diagnosis
            or "Look at `lab.map()`. An instance may be starting or failing over: try again in a moment.",
            diagnosis,
        )
    except Exception as error:
        log.exception("the check of %s crashed", exercise.id)
        return Verdict(
            exercise.id,
            False,
            CHECK_CRASHED,
            f"{CHECK_CRASHED_PREFIX} ({type(error).__name__}: {error}).",
            "A check that runs without crashing.",
            "This is not your mistake. Run the check again; if it fails again, report this message.",
        )
    return Verdict(exercise.id, True, "", seen)


def _check_with_retries(check: Callable[[], Passed], view: TrackingView) -> Passed:
    """Run a check, retrying while a server starts or a resource is in transition. Checks only read, so this is safe."""
    startup_timeout = StallTimeout(STARTUP_TIMEOUT_SECONDS)
    transition_timeout = StallTimeout(TRANSITION_TIMEOUT_SECONDS)
    while True:
        try:
            return check()
        except SqlError as error:
            if error.sqlstate not in RESTARTING_SQLSTATES or startup_timeout.expired(str(error)):
                raise
        except Mistake as mistake:
            if mistake.name != NOT_AVAILABLE:
                raise
            # A transition finishes by itself, unless a problem keeps servers from running.
            changes = view.resources_in_transition()
            if (
                not changes
                or view.diagnose("problems")
                or transition_timeout.expired((mistake.seen, changes))
            ):
                raise
        sleep(0.1)
