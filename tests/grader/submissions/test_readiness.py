"""Tests the table of who is ready. Lesson 00 has 6 points, and lesson 01's core is its exercises 1, 4 and 5."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.course.places import COURSE_ENV_VAR
from aurora_lab.course.shift.planning import plan_shift
from aurora_lab.grader.lesson_info import SHIFT_POINTS, max_points_by_exercise
from support.grader import graded_class
from support.grader.graded_class import GradedClass, make_results

ROSTER = "name,id\nAnn,1\nBo,2\nCy,3\nDi,4\n"
COURSE = """
builtin_lessons = ["00", "01", "02"]
title = "Acme"

[paths.tour]
title = "No rule"

[paths.duty]
title = "Duty <b> [1](x)"
"""


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    (tmp_path / "course").mkdir()
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
    graded = GradedClass(tmp_path)
    write_path(graded, 'lessons = ["00", "01"]\npass_rule = { percent = 80 }')
    yield graded
    max_points_by_exercise.cache_clear()


def write_path(graded: GradedClass, settings: str) -> None:
    (graded.folder / "course" / "course.toml").write_text(COURSE + settings, encoding="utf-8")


def read_missing(graded: GradedClass) -> dict[str, str]:
    header, *rows = graded.read_csv("grades-ready.csv")
    assert header == ["path", "learner", "ready", "missing"]
    assert [(path, ready) for path, _, ready, _ in rows] == [
        ("duty", "no" if row[3] else "yes") for row in rows
    ]
    return {learner: missing for _, learner, _, missing in rows}


def test_everybody_on_the_roster_is_judged_in_each_lesson_by_itself(graded: GradedClass) -> None:
    for name, first, second in (("Ann", 5, 5), ("Bo", 6, 4), ("Stranger", 6, 5)):
        graded.submit(f"{name}/a.ipynb", first)
        graded.submit(f"{name}/b.ipynb", second, "01")
    graded.submit("Cy/a.ipynb", 6)
    _, output = graded.grade_with_roster(
        ROSTER.replace("id", "id,Both"), "--lesson", "00,01", "--column", "Both"
    )
    assert read_missing(graded) == {
        "Ann": "",
        "Bo": "lesson 01: 2 of 3 points",  # although 8 of 9 in all
        "Cy": "lesson 01: no submission",
        "Di": "lesson 00: no submission; lesson 01: no submission",
    }
    assert "1 of 4 on the roster are ready." in output
    report = graded.read_report("grades.md")
    assert report.startswith("# Grades\n\n## Who is ready: Duty &#60;b&#62; &#91;1&#93;(x)\n\n1 of 4 on the")
    assert "| Bo | no | lesson 01: 2 of 3 points |" in report


def test_stored_grades_of_other_runs_count_after_adjustments(graded: GradedClass) -> None:
    for name in ("Ann", "Bo", "Cy"):
        graded.submit(f"{name}/a.ipynb", 6)
        graded.submit(f"{name}/b.ipynb", 5 if name == "Ann" else 4, "01")
    graded.grade_with_roster(ROSTER, "--lesson", "00,01")
    rows = "Ann,00,50% of earned\nBo,01.5,1\nCy,01,2.4\nDi,00,80 of 100\n"
    (graded.folder / "grades" / "adjustments.csv").write_text(f"learner,exercise,points\n{rows}")
    assert graded.grade("--roster", "roster.csv", "--lesson", "00", paths=[]).exit_code == 0
    assert read_missing(graded) == {
        "Ann": "lesson 00: 3 of 6 points",
        "Bo": "",
        "Cy": "",  # exactly 80%
        "Di": "lesson 01: no submission",
    }


def test_on_call_goes_by_the_best_single_night(graded: GradedClass, monkeypatch) -> None:
    write_path(graded, 'lessons = ["00"]\npass_rule = { percent = 100, on_call = 4 }')
    for name in ("Ann", "Bo", "Cy"):
        graded.submit(f"{name}/a.ipynb", 6)

    def make_night(_lesson: str, solved: int):
        results = enumerate(make_results("00", solved)[:5], 1)
        return [replace(result, lesson="99", exercise=f"99.{number}") for number, result in results]

    monkeypatch.setattr(graded_class, "make_results", make_night)
    for name, solved in (("Ann/first", 1), ("Ann/second", 4), ("Bo/first", 3), ("Bo/second", 2)):
        graded.submit(f"{name}.ipynb", solved, "99")
    graded.grade_with_roster(ROSTER, "--lesson", "00,99")
    assert read_missing(graded) == {
        "Ann": "",
        "Bo": "on call: 3 of 5 points",
        "Cy": "on call: no submission",
        "Di": "lesson 00: no submission; on call: no submission",
    }


def test_night_can_be_marked_by_hand(graded: GradedClass) -> None:
    write_path(graded, 'lessons = ["00"]\npass_rule = { percent = 100, on_call = 4 }')
    for name in ("Ann", "Bo"):
        graded.submit(f"{name}/a.ipynb", 6)
    (graded.folder / "grades" / "adjustments.csv").write_text(
        "learner,exercise,points\nAnn,99,4\nBo,99,3 of 5\n"
    )
    assert graded.grade().exit_code == 0
    assert read_missing(graded) == {"Ann": "", "Bo": "on call: 3 of 5 points"}
    assert len(plan_shift(1)) == SHIFT_POINTS


def test_mistake_in_the_rule_is_reported_before_grading(graded: GradedClass) -> None:
    path = graded.submit("Ann/a.ipynb", 6)
    write_path(graded, "pass_rule = { percent = 800 }")
    result = graded.grade()
    assert (result.exit_code, "percent" in result.output, path.name in result.output) == (1, True, False)


def test_either_alternative_will_do(graded: GradedClass) -> None:
    write_path(graded, 'lessons = ["00"]\nalternatives = { 00 = "01" }\npass_rule = { percent = 80 }')
    graded.submit("Ann/b.ipynb", 5, "01")
    graded.submit("=Bo/a.ipynb", 1)
    assert "1 of 2 who handed something in are ready." in graded.grade().output
    assert read_missing(graded) == {
        "Ann": "",
        "'=Bo": "lesson 00: 1 of 6 points, or lesson 01: no submission",
    }


def test_path_without_a_list_needs_every_lesson_and_an_unreadable_file_is_not_graded(
    graded: GradedClass,
) -> None:
    write_path(graded, "pass_rule = { percent = 50 }")
    graded.submit("Ann/a.ipynb", 6)
    (graded.folder / "class" / "Bo").mkdir()
    (graded.folder / "class" / "Bo" / "a.ipynb").write_text("{")
    graded.grade_with_roster(ROSTER, "--lesson", "00")
    rest = "lesson 01: no grade; lesson 02: no grade"
    missing = read_missing(graded)
    assert (missing["Ann"], missing["Bo"]) == (rest, f"lesson 00: not graded; {rest}")


def test_grades_without_predictions_count_and_the_table_goes_with_its_rule(graded: GradedClass) -> None:
    graded.submit("Bo/a.ipynb", 6)
    graded.submit("Ann/a.ipynb", 6)
    graded.submit("Ann/b.ipynb", 5, "01")
    file = graded.folder / "grades" / "grades.json"
    stored = json.loads(file.read_text())
    for item in stored:
        del item["predictions"]
    file.write_text(json.dumps(stored))
    graded.grade()
    assert read_missing(graded) == {"Ann": "", "Bo": "lesson 01: no submission"}
    write_path(graded, "")
    graded.grade()
    assert not file.with_name("grades-ready.csv").exists()
    assert "ready" not in graded.read_report("grades.md")


@pytest.mark.parametrize("lessons", ["00,01", "00"])
def test_class_in_the_middle_of_its_path_gets_the_table(graded: GradedClass, lessons: str) -> None:
    for name in ("Ann", "Bo"):
        graded.submit(f"{name}/a.ipynb", 6)
    graded.grade_with_roster(ROSTER, "--lesson", lessons)
    assert read_missing(graded)["Ann"] == "lesson 01: no grade"
