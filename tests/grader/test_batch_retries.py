"""Tests that a notebook that times out on a busy machine is retried, and never gets 0 for that."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from aurora_lab.course.checking.verdicts import TOO_SLOW
from aurora_lab.grader import batch
from aurora_lab.grader.batch import RETRY_TIMEOUT_FACTOR, TOO_BUSY_MESSAGE, grade_notebooks
from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.grade import BatchResult, GradeOptions, GradeTimeoutError, Result
from aurora_lab.grader.report import Submission, submission_from_dict
from aurora_lab.grader.submissions.grade_store import GradeStore, grading_digest
from aurora_lab.grader.submissions.migration import migrate_submission
from aurora_lab.grader.submissions.roster import Submitter
from support.fakes.script import patch_imports
from support.grader.graded_class import make_results

SOLVED = make_results("00", 6)
TIMED_OUT = [
    *SOLVED[:5],
    replace(make_results("00", 5)[5], name=TOO_SLOW, seen="The given cell was not done."),
]
TIMED_OUT_WHILE_BUSY = [*TIMED_OUT[:5], replace(TIMED_OUT[5], in_doubt=True)]
BATCH_TIMEOUT = GradeTimeoutError("Grading was not done after 15 minutes.")


@dataclass
class StubGrader:
    """Replaces `grade_batch`. `outcomes` has the results or the exception of each attempt."""

    outcomes: list[list[Result] | Exception]
    attempts: list[GradeOptions] = field(default_factory=list)

    def __call__(self, _notebooks: Sequence[Path], options: GradeOptions) -> BatchResult:
        self.attempts.append(options)
        outcome = self.outcomes.pop(0)
        if isinstance(outcome, Exception):
            raise outcome
        return BatchResult((outcome,), "(user) isolated", "")

    def grade(self, monkeypatch: pytest.MonkeyPatch) -> tuple[Submission, list[Submission], list[Path]]:
        """Grade one notebook. Return its result, and what was reported as finished and as retried."""
        patch_imports(monkeypatch, batch, grade_batch=self)
        finished: list[Submission] = []
        retried: list[Path] = []
        shared = SharedResources(fork_server_socket=Path("unused"))
        (graded,) = grade_notebooks(
            [Path("a.ipynb")],
            GradeOptions(runtime="embedded", shared=shared),
            2,
            finished.append,
            retried.extend,
        )
        return graded, finished, retried


@pytest.mark.parametrize("first", [TIMED_OUT_WHILE_BUSY, BATCH_TIMEOUT])
def test_timed_out_notebook_is_retried_with_longer_timeout(
    first: list[Result] | Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    grader = StubGrader([first, SOLVED])
    graded, finished, retried = grader.grade(monkeypatch)
    assert (graded.points, graded.trouble) == (6, "")
    assert finished == [graded]
    assert retried == [Path("a.ipynb")]
    assert [options.timeout_factor for options in grader.attempts] == [1, RETRY_TIMEOUT_FACTOR]


@pytest.mark.parametrize(("outcome", "was_busy"), [(TIMED_OUT_WHILE_BUSY, True), (BATCH_TIMEOUT, False)])
def test_notebook_that_times_out_twice_is_reported_as_not_graded(
    outcome: list[Result] | Exception, was_busy: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    graded, finished, _ = StubGrader([outcome, outcome]).grade(monkeypatch)
    assert not graded.results
    assert graded.trouble.endswith(TOO_BUSY_MESSAGE) == was_busy
    assert "not done" in graded.trouble
    assert finished == [graded]


def test_endless_loop_fails_as_too_slow_without_retry(monkeypatch: pytest.MonkeyPatch) -> None:
    graded, _, retried = StubGrader([TIMED_OUT]).grade(monkeypatch)
    assert (graded.points, graded.results[5].name, retried) == (5, TOO_SLOW, [])


def test_migrated_timeout_is_regraded(tmp_path: Path) -> None:
    """Without `in_doubt`, it was stored as 0 points with no retry."""
    for name, exercises in (("solved", SOLVED), ("stopped", TIMED_OUT)):
        stored = Submission(name, results=exercises, digest=grading_digest(b"", "00")).as_dict()
        for exercise in stored["exercises"]:
            del exercise["in_doubt"]
        grades = GradeStore(tmp_path)
        grades.add(submission_from_dict(migrate_submission(stored)))
        grades.save()
    assert GradeStore(tmp_path).find_unchanged("solved", b"", Submitter("")) is not None
    assert GradeStore(tmp_path).find_unchanged("stopped", b"", Submitter("")) is None
