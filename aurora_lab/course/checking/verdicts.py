"""Runs one check and returns its verdict as plain data, for the notebook's checker and for the grader."""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import asdict, dataclass
from time import sleep
from typing import Any

from aurora_lab.common.timeouts import StallTimeout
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

    def as_dict(self) -> dict[str, Any]:
        return asdict(self)


def run_check(exercise: Exercise, region: Any, evidence: Evidence) -> Verdict:
    """Run an exercise's check and return the verdict. Any exception becomes a failing verdict."""
    try:
        passed = _check_with_retries(lambda: exercise.check(region, evidence), region)
    except Mistake as mistake:
        explanation = exercise.explain_mistake(mistake)
        if mistake.name == NOT_AVAILABLE:
            explanation = _read_diagnostics(region, "problems") or explanation
        explanation = " ".join(
            filter(None, (explanation, _read_diagnostics(region, "security_group_problems")))
        )
        return Verdict(exercise.id, False, mistake.name, mistake.seen, mistake.expected, explanation)
    except RegionGoneError as error:
        return Verdict(exercise.id, False, REGION_GONE, str(error), "A running region.")
    except SqlError as error:
        return Verdict(
            exercise.id,
            False,
            "database-refused",
            f"The database refused the check's query: {error}",
            "Instances that are available and respond to queries.",
            _read_diagnostics(region, "problems")
            or _read_diagnostics(region, "security_group_problems")
            or "Look at `lab.map()`. An instance may be starting or failing over: try again in a moment.",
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
    return Verdict(exercise.id, True, "", passed.seen)


def _read_diagnostics(region: Any, method_name: str) -> str:
    """Call a diagnostic method of the region view, such as `problems`, and join its messages. Return "" on errors."""
    try:
        return " ".join(getattr(region, method_name)())
    except (AttributeError, RegionGoneError, SqlError):  # a fake in tests, or a region of an older release
        return ""


def _check_with_retries(check: Callable[[], Passed], region: Any) -> Passed:
    """Run a check, retrying while a server starts or a resource is in transition. Checks only read, so this is safe."""
    startup_timeout, transition_timeout = (
        StallTimeout(STARTUP_TIMEOUT_SECONDS),
        StallTimeout(TRANSITION_TIMEOUT_SECONDS),
    )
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
            changes = _read_diagnostics(region, "resources_in_transition")
            if (
                not changes
                or _read_diagnostics(region, "problems")
                or transition_timeout.expired((mistake.seen, changes))
            ):
                raise
        sleep(0.1)
