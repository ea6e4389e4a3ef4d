"""A busy machine costs nobody points: a cell's time is counted by what the machine had for it, and more is given."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from queue import Empty
from typing import Any

import pytest

from aurora_lab.course.verdicts import TOO_SLOW
from aurora_lab.emulator.runtime import timeouts
from aurora_lab.grader import batch as grading
from aurora_lab.grader import kernel as kernels
from aurora_lab.grader.batch import RETRY_TIMEOUT_FACTOR, TOO_BUSY_MESSAGE, grade_notebooks
from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.grade import BatchResult, GradeOptions, GradeTimeoutError, Result
from aurora_lab.grader.kernel import GradingKernel
from aurora_lab.grader.report import Submission, submission_from_dict
from aurora_lab.grader.submissions.grade_store import GradeStore, grading_digest
from support.grader.graded_class import make_results

SOLVED = make_results("00", 6)
STOPPED = [*SOLVED[:5], replace(make_results("00", 5)[5], name=TOO_SLOW, seen="The given cell was not done.")]
DOUBTED = [*STOPPED[:5], replace(STOPPED[5], in_doubt=True)]
TOO_LONG = GradeTimeoutError("Grading was not done after 15 minutes.")

# A cell's own time.


@dataclass
class Machine:
    """A silent kernel on a machine where several programs want each processor. Time passes while it's waited for."""

    crowd: float
    share: float = 0.0
    """Of a processor, for the cell."""
    now: float = 0.0

    def get_shell_msg(self, timeout: float) -> Any:
        self.now += timeout
        raise Empty

    get_iopub_msg = get_shell_msg

    def cpu_seconds(self) -> float:
        return self.now * self.share

    def is_alive(self) -> bool:
        return True

    def runs_out(self, monkeypatch: pytest.MonkeyPatch, seconds: float) -> GradingKernel:
        """The kernel after a cell that was never done."""
        for module in (timeouts, kernels):
            monkeypatch.setattr(module, "monotonic", lambda: self.now)
        monkeypatch.setattr(timeouts, "load_factor", lambda: self.crowd)
        kernel = GradingKernel.__new__(GradingKernel)
        vars(kernel).update(
            kc=self, process=self, _outputs=[], _output_bytes=0, was_cpu_bound=False, was_machine_busy=False
        )
        with pytest.raises(Empty):
            kernel.await_reply("cell", seconds)
        return kernel


def test_a_cell_has_its_time_however_busy_the_machine_is(monkeypatch: pytest.MonkeyPatch) -> None:
    quiet, busy = Machine(crowd=1), Machine(crowd=4)
    assert not quiet.runs_out(monkeypatch, 30).was_machine_busy
    assert quiet.now == pytest.approx(30, abs=2)
    assert busy.runs_out(monkeypatch, 30).was_machine_busy
    assert busy.now == pytest.approx(120, abs=10)


def test_an_endless_loop_ends_by_what_it_computes(monkeypatch: pytest.MonkeyPatch) -> None:
    quiet, busy = Machine(crowd=1, share=1), Machine(crowd=20, share=0.5)
    assert quiet.runs_out(monkeypatch, 30).was_cpu_bound
    assert quiet.now == pytest.approx(30, abs=2)
    assert busy.runs_out(monkeypatch, 30).was_cpu_bound
    assert busy.now < 90


# A second try.


@dataclass
class Grader:
    """Stands in for the processes that grade. `outcomes` has what comes of each try."""

    outcomes: list[list[Result] | Exception]
    tries: list[GradeOptions] = field(default_factory=list)

    def __call__(self, _notebooks: Sequence[Path], options: GradeOptions) -> BatchResult:
        self.tries.append(options)
        outcome = self.outcomes.pop(0)
        if isinstance(outcome, Exception):
            raise outcome
        return BatchResult((outcome,), "kept apart", "")

    def grade(self, monkeypatch: pytest.MonkeyPatch) -> tuple[Submission, list[Submission], list[Path]]:
        """What comes of one notebook, what was told as done, and what was told as late."""
        monkeypatch.setattr(grading, "grade_batch", self)
        done: list[Submission] = []
        late: list[Path] = []
        shared = SharedResources(fork_server_socket=Path("unused"))
        (graded,) = grade_notebooks(
            [Path("a.ipynb")], GradeOptions(runtime="embedded", shared=shared), 2, done.append, late.extend
        )
        return graded, done, late


@pytest.mark.parametrize("first", [DOUBTED, TOO_LONG])
def test_what_ran_out_of_time_has_more_of_it_alone(
    first: list[Result] | Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    grader = Grader([first, SOLVED])
    graded, done, late = grader.grade(monkeypatch)
    assert (graded.points, graded.trouble) == (6, "")
    assert done == [graded]
    assert late == [Path("a.ipynb")]
    assert [options.timeout_factor for options in grader.tries] == [1, RETRY_TIMEOUT_FACTOR]


@pytest.mark.parametrize("outcome", [DOUBTED, TOO_LONG])
def test_what_runs_out_of_time_again_is_not_graded(
    outcome: list[Result] | Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    graded, done, _ = Grader([outcome, outcome]).grade(monkeypatch)
    assert not graded.results
    assert graded.trouble.endswith(TOO_BUSY_MESSAGE)
    assert "not done" in graded.trouble
    assert done == [graded]


def test_an_endless_loop_is_told_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    graded, _, late = Grader([STOPPED]).grade(monkeypatch)
    assert (graded.points, graded.results[5].name, late) == (5, TOO_SLOW, [])


def test_what_an_earlier_release_stopped_is_graded_again(tmp_path: Path) -> None:
    """It gave up at a second, and kept the 0."""
    for name, exercises in (("solved", SOLVED), ("stopped", STOPPED)):
        stored = Submission(name, results=exercises, digest=grading_digest(b"", "00")).as_dict()
        for exercise in stored["exercises"]:
            del exercise["in_doubt"]
        grades = GradeStore(tmp_path)
        grades.add(submission_from_dict(stored))
        grades.save()
    assert GradeStore(tmp_path).find_unchanged("solved", b"") is not None
    assert GradeStore(tmp_path).find_unchanged("stopped", b"") is None
