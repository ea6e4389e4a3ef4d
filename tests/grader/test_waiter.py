"""Tests that the grader waits for the operations that an answer has started."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import Verdict
from aurora_lab.course.exercises import Exercise, Mistake, Passed, Pending
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.places import find_places
from aurora_lab.grader import waiter as waiter_module
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.waiter import GRACE_SECONDS, STALL_TIMEOUT_SECONDS, OperationWaiter
from support.fakes.clock import FakeClock
from support.fakes.lab_api import cluster_status, instance_status
from support.grader.graded_class import write_answered_notebook

CREATE_CLUSTER = """rds.create_db_cluster(DBClusterIdentifier="first", Engine="aurora-postgresql",
    MasterUsername="me", MasterUserPassword="first-steps-1")"""
CREATE_INSTANCE = """rds.create_db_instance(DBInstanceIdentifier="first-1", DBClusterIdentifier="first",
    Engine="aurora-postgresql", DBInstanceClass="db.t4g.medium")"""


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, waiter_module, exact=True)


def run_check(
    clock: FakeClock, state: str, until: float, mistake: type[Mistake]
) -> tuple[OperationWaiter, Verdict]:
    """Run a check that fails while a cluster of a second AWS Region is in `state`, which ends at `until`."""

    def view_of(region: str) -> Any:
        clusters = [cluster_status("shop", status=state)] * (region == "b" and clock.now < until)
        status = {"region": region, "regions": ["a", "b"], "clusters": clusters, "databases": [], "dsql": []}
        return SimpleNamespace(status=lambda: status, in_region=view_of)

    def check(_region: object, _evidence: object) -> Passed:
        if clock.now < until:
            raise mistake("still-there", "It is there.", "It is gone.")
        return Passed("It is gone.")

    waiter = OperationWaiter(view_of("a"))
    return waiter, waiter.check_with_retries(Exercise("05.1", "Delete it", 1, check, (), {}), {})


@pytest.mark.parametrize(
    ("state", "mistake", "seconds"),
    [
        ("deleting", Mistake, 10),
        ("failing-over", Mistake, 10),
        ("available", Pending, 10),
        ("available", Mistake, 1),
    ],
)
def test_check_is_retried_until_operation_ends(
    clock: FakeClock, state: str, mistake: type[Mistake], seconds: float
) -> None:
    assert run_check(clock, state, seconds, mistake)[1].passed
    assert clock.now == pytest.approx(seconds, abs=0.5)


def test_wrong_answer_fails_after_the_grace_period(clock: FakeClock) -> None:
    waiter, verdict = run_check(clock, "available", 1000, Mistake)
    assert (verdict.name, waiter.timed_out) == ("still-there", False)
    assert clock.now == pytest.approx(GRACE_SECONDS, abs=0.5)


def test_stalled_operation_times_out_and_is_not_awaited_again(clock: FakeClock) -> None:
    waiter, verdict = run_check(clock, "creating", 1000, Mistake)
    waiter.wait_until_idle()
    assert (verdict.passed, waiter.timed_out) == (False, True)
    assert clock.now == pytest.approx(STALL_TIMEOUT_SECONDS, abs=1)


@pytest.mark.parametrize(
    ("state", "waits_for_az", "is_awaited"),
    [("rebooting", True, False), ("rebooting", False, True), ("deleting", True, True)],
)
def test_instance_in_a_failed_az_is_awaited_only_if_it_is_deleted(clock, state, waits_for_az, is_awaited):
    cluster = cluster_status(
        "shop", instance_status("old", "reader", status=state, waits_for_az=waits_for_az)
    )
    status = {"region": "a", "regions": ["a"], "clusters": [cluster], "databases": [], "dsql": []}
    OperationWaiter(SimpleNamespace(status=lambda: status)).wait_until_idle()
    assert (clock.now > 0) is is_awaited


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_pending_deletion_is_awaited_and_skipped_extra_is_not_blamed(tmp_path: Path) -> None:
    cells = notebooks.read(find_places().source_path("05").with_suffix(".ipynb")).cells
    marked = [(notebooks.cell_mark(cell), strip_solution_markers(cell.source)) for cell in cells]
    answers = {mark["exercise"]: source for mark, source in marked if mark.get("role") == "answer"}
    del answers["05.7"]
    answers["05.8"] = answers["05.8"].replace("insert into", "-- insert into")
    answers["05.10"] = """for number in (3, 2, 1):
    rds.delete_db_instance(DBInstanceIdentifier=f"library-{number}")
rds.delete_db_cluster(DBClusterIdentifier="library", SkipFinalSnapshot=True)"""
    path = write_answered_notebook(tmp_path / "ann", "05", answers)
    (graded,) = grade_notebooks([path], GradeOptions(runtime="embedded", use_solutions=False), 1)
    failed = {item.exercise: item.explanation for item in graded.results if not item.passed}
    assert list(failed) == ["05.7", "05.8"], graded
    assert "consequence of" not in failed["05.8"]


@pytest.mark.slow
def test_answers_without_boto3_waiters_pass_and_others_say_not_answered(tmp_path: Path) -> None:
    """The grader doesn't fall back to solutions here, as in `aurora-lab points`.

    The cluster can be deleted only after its instance is gone, so the grader must wait between the two cells.
    """
    answers = {
        "00.2": CREATE_CLUSTER,
        "00.3": CREATE_INSTANCE,
        "00.6": 'rds.delete_db_instance(DBInstanceIdentifier="first-1")',
    }
    path = write_answered_notebook(tmp_path / "ann", "00", answers)
    notebook = notebooks.read(path)
    index = next(number for number, cell in enumerate(notebook.cells) if cell.id == "answer-00-6")
    last = 'rds.delete_db_cluster(DBClusterIdentifier="first", SkipFinalSnapshot=True)'
    notebook.cells.insert(index + 1, notebooks.new_code_cell(last, "own"))
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    (graded,) = grade_notebooks([path], GradeOptions(runtime="embedded", use_solutions=False), 1)
    assert [item.exercise for item in graded.results if item.passed] == list(answers), graded
    untouched = {
        (item.seen, item.explanation, item.printed, item.cells) for item in graded.results if not item.passed
    }
    assert untouched == {("Not answered.", "", "", ())}
