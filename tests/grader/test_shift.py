"""Tests of grading a submitted shift, which is replayed and scored by the database's behavior."""

from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, read_shift_seed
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

QUICK_REMEDIES = {
    "old password": "sql(\"alter role {program} valid until 'infinity'\")",
    "read only": 'sql("alter role {program} reset all")',
    "forgotten transaction": 'sql("select pg_terminate_backend(pid) from pg_stat_activity'
    " where usename = '{program}' and backend_xid is not null\")",
}
"""Remedies for the incidents that begin and end within seconds."""
REBOOT_INSTANCES = """
for item in rds.describe_db_instances()["DBInstances"]:
    rds.reboot_db_instance(DBInstanceIdentifier=item["DBInstanceIdentifier"])"""

DELETE_CLUSTER = """
for item in rds.describe_db_instances()["DBInstances"]:
    rds.delete_db_instance(DBInstanceIdentifier=item["DBInstanceIdentifier"])
rds.delete_db_cluster(DBClusterIdentifier="pizzeria", SkipFinalSnapshot=True)"""


def find_seed_with_quick_incidents(count: int) -> int:
    """Return the seed of a shift whose first `count` incidents have quick remedies."""
    return next(
        seed
        for seed in range(10_000)
        if all(each.incident.name in QUICK_REMEDIES for each in plan_shift(seed)[:count])
    )


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_incident_earns_point_only_if_fixed_without_collateral_damage(tmp_path: Path) -> None:
    """Deleting the cluster costs only the point of that incident."""
    seed = find_seed_with_quick_incidents(3)
    calls = plan_shift(seed)
    notebook = build_submission_notebook(seed)
    cells = {cell.id: cell for cell in notebook.cells}
    for number, (call, damage) in enumerate(
        zip(calls, (DELETE_CLUSTER, "", REBOOT_INSTANCES), strict=False), 1
    ):
        remedy = QUICK_REMEDIES[call.incident.name].format(program=call.program)
        cells[
            f"answer-{SHIFT_LESSON_NUMBER}-{number}"
        ].source = f"# {call.program} {call.incident.cause}\n{remedy}{damage}"
    cells["tools"].source = "raise SystemExit  # the grader has its own"
    path = tmp_path / "shift.ipynb"
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    (graded,) = grade_notebooks([path], GradeOptions(until=f"{SHIFT_LESSON_NUMBER}.4", runtime="embedded"), 1)
    assert not graded.trouble
    assert [item.name for item in graded.results] == ["closed", "", "harmed", "no-answer"]
    assert [item.points for item in graded.results] == [0, 1, 0, 0]
    assert graded.results[2].item == f"{SHIFT_LESSON_NUMBER}.3 {calls[2].incident.phone_call}"
    assert calls[3].program not in graded.results[3].explanation


@pytest.mark.slow
def test_empty_shift_notebook_gets_no_answer_for_every_incident(tmp_path: Path) -> None:
    path = tmp_path / "shift.ipynb"
    path.write_text(notebooks.dumps(build_submission_notebook(7)), encoding="utf-8")
    (graded,) = grade_notebooks([path], GradeOptions(runtime="embedded"), 1)
    assert [item.name for item in graded.results] == ["no-answer"] * INCIDENT_COUNT


def test_submission_notebook_contains_seed_and_typed_diagnosis() -> None:
    outcome = Outcome("old password", "loyalty", 61.0, 10.0, True, ["loyalty", "password"])
    notebook = notebooks.loads(notebooks.dumps(build_submission_notebook(7, "", [outcome])))
    assert (read_shift_seed(notebook), detect_lesson(notebook)) == (7, SHIFT_LESSON_NUMBER)
    cells = {cell.id: cell.source for cell in notebook.cells}
    assert cells[f"answer-{SHIFT_LESSON_NUMBER}-1"] == "# loyalty password\n"
    assert "at 1:01" in cells["call-1"]
    assert find_diagnosis_comment(cells[f"answer-{SHIFT_LESSON_NUMBER}-2"]) is None


def test_submission_notebook_lists_all_causes_and_programs() -> None:
    introduction = build_submission_notebook(7).cells[0].source
    assert all(f"| `{word}` | {meaning} |" in introduction for word, meaning in CAUSES.items())
    assert all(f"`{program}`" in introduction for program in PROGRAMS)


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("# till lock\n", Diagnosis("till", "lock")),
        ("# what now?\n  # It was the refunds' lock.\nsql('')", Diagnosis("refunds", "lock")),
        ("sql('till lock')", None),
        ("", None),
    ],
)
def test_diagnosis_is_parsed_only_from_comments(source: str, expected: Diagnosis | None) -> None:
    assert find_diagnosis_comment(source) == expected
