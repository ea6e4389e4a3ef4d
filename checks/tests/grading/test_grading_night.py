"""A night on call that was handed in: it's played again, and what the database did earns the points."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.cell_matching import detect_lesson, read_shift_seed
from aurora_lab.course.shift.incidents import CAUSES
from aurora_lab.course.shift.planning import plan_shift
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, Diagnosis, Outcome
from aurora_lab.course.shift.shop import PROGRAMS
from aurora_lab.course.shift.submission import (
    INCIDENT_COUNT,
    build_submission_notebook,
    find_diagnosis_comment,
)
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.grade import GradeOptions
from support import marks

QUICK = {
    "old password": "sql(\"alter role {program} valid until 'infinity'\")",
    "read only": 'sql("alter role {program} reset all")',
    "forgotten transaction": 'sql("select pg_terminate_backend(pid) from pg_stat_activity'
    " where usename = '{program}' and backend_xid is not null\")",
}
"""Cures of incidents that begin and end within seconds."""
RESTART = """
for item in rds.describe_db_instances()["DBInstances"]:
    rds.reboot_db_instance(DBInstanceIdentifier=item["DBInstanceIdentifier"])"""

REMOVE = """
for item in rds.describe_db_instances()["DBInstances"]:
    rds.delete_db_instance(DBInstanceIdentifier=item["DBInstanceIdentifier"])
rds.delete_db_cluster(DBClusterIdentifier="pizzeria", SkipFinalSnapshot=True)"""


def seed_with_quick_ones(count: int) -> int:
    """The seed of a night that begins with so many of them."""
    return next(
        seed
        for seed in range(10_000)
        if all(each.incident.name in QUICK for each in plan_shift(seed)[:count])
    )


@marks.shift
@pytest.mark.timeout(900)
def test_each_call_is_judged_by_what_the_database_did(tmp_path: Path) -> None:
    """Whoever removes the cluster loses that point, and no other."""
    seed = seed_with_quick_ones(3)
    calls = plan_shift(seed)
    made = build_submission_notebook(seed)
    cells = {cell.id: cell for cell in made.cells}
    for number, (call, more) in enumerate(zip(calls, (REMOVE, "", RESTART), strict=False), 1):
        cure = QUICK[call.incident.name].format(program=call.program)
        cells[
            f"answer-{SHIFT_LESSON_NUMBER}-{number}"
        ].source = f"# {call.program} {call.incident.cause}\n{cure}{more}"
    cells["tools"].source = "raise SystemExit  # the grader has its own"
    path = tmp_path / "shift.ipynb"
    path.write_text(notebooks.dumps(made), encoding="utf-8")
    (graded,) = grade_notebooks([path], GradeOptions(until=f"{SHIFT_LESSON_NUMBER}.4", runtime="embedded"), 1)
    assert not graded.trouble
    assert [item.name for item in graded.results] == ["closed", "", "harmed", "no-answer"]
    assert [item.points for item in graded.results] == [0, 1, 0, 0]
    assert graded.results[2].item == f"{SHIFT_LESSON_NUMBER}.3 {calls[2].incident.phone_call}"
    assert calls[3].program not in graded.results[3].explanation


@marks.shift
def test_an_empty_notebook_earns_nothing_and_says_so(tmp_path: Path) -> None:
    path = tmp_path / "shift.ipynb"
    path.write_text(notebooks.dumps(build_submission_notebook(7)), encoding="utf-8")
    (graded,) = grade_notebooks([path], GradeOptions(runtime="embedded"), 1)
    assert [item.name for item in graded.results] == ["no-answer"] * INCIDENT_COUNT


def test_the_notebook_has_what_was_typed_in_the_shift() -> None:
    done = Outcome("old password", "loyalty", 61.0, 10.0, True, ["loyalty", "password"])
    made = notebooks.loads(notebooks.dumps(build_submission_notebook(7, "", [done])))
    assert (read_shift_seed(made), detect_lesson(made)) == (7, SHIFT_LESSON_NUMBER)
    cells = {cell.id: cell.source for cell in made.cells}
    assert cells[f"answer-{SHIFT_LESSON_NUMBER}-1"] == "# loyalty password\n"
    assert "at 1:01" in cells["call-1"]
    assert find_diagnosis_comment(cells[f"answer-{SHIFT_LESSON_NUMBER}-2"]) is None


def test_the_notebook_lists_the_words_that_count() -> None:
    about = build_submission_notebook(7).cells[0].source
    assert all(f"| `{word}` | {meaning} |" in about for word, meaning in CAUSES.items())
    assert all(f"`{program}`" in about for program in PROGRAMS)


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("# till lock\n", Diagnosis("till", "lock")),
        ("# what now?\n  # It was the refunds' lock.\nsql('')", Diagnosis("refunds", "lock")),
        ("sql('till lock')", None),
        ("", None),
    ],
)
def test_the_cause_is_in_a_comment(source: str, found: Diagnosis | None) -> None:
    assert find_diagnosis_comment(source) == found
