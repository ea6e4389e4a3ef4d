"""Tests that every output agrees on what counts, and that the report folder remembers it."""

import json
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.progress import count_required
from aurora_lab.grader import counting
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import compute_final_grades
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results, scored_notebook, stub_grading

ROSTER = "Name,Lesson 01 /20\nann,\n"
DOWNLOAD = {"ann/work.ipynb": scored_notebook(4, "01")}
"""Two exercises of the core, 01.1 and 01.4, and two extras."""


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    return GradedClass(tmp_path)


def test_default_counts_what_the_lessons_card_requires() -> None:
    for entry in read_catalog(find_places().lessons):
        counted = Assignments().get(entry.number).counted
        assert count_required([entry], dict.fromkeys(counted, "")) == (len(counted), len(counted))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "points", "of", "beside", "mark"),
    [
        ([], 2, 3, "optional: 2 of 6", "13.33"),
        (["--count", "all"], 4, 9, "core: 2 of 3, optional: 2 of 6", "8.89"),
        (["--count", "core,1.2"], 3, 4, "not counted: 1 of 5", "15"),
        (["--count", "01.3", "--count", "01.9"], 1, 2, "not counted: 3 of 7", "10"),
    ],
)
def test_every_output_has_the_same_number(
    graded: GradedClass, *, options: list[str], points: int, of: int, beside: str, mark: str
) -> None:
    score = f"{points} of {of} points ({beside})"
    assert score in graded.grade_download(DOWNLOAD, ROSTER, *options).output

    def grade(*more: str) -> int:
        return graded.grade_download(DOWNLOAD, ROSTER, *more).exit_code

    percentage = 100 * points // of
    needs = (points, points + 1, f"{percentage}%", f"{percentage + 1}%")
    assert [grade("--need", str(need)) for need in needs] == [0, 1, 0, 1]

    grade("--results-for", "gradescope")
    grade("--results-for", "classroom50")
    gradescope = json.loads((graded.folder / "results.json").read_text())
    classroom = json.loads((graded.folder / "result.json").read_text())
    assert (gradescope["score"], sum(test["max_score"] for test in gradescope["tests"])) == (points, of)
    assert (classroom["score"], classroom["max-score"]) == (points, of)

    assert graded.read_marks("Lesson 01 /20") == [mark]
    page = graded.read_report("feedback/ann.html")
    assert score in page
    assert f"Your mark in the gradebook: {mark} of 20." in page
    assert f"| ann | 01 | {points} of {of} | {mark} of 20 |" in graded.read_report("grades.md")
    (stored,) = json.loads(graded.read_report("grades.json"))
    assert (stored["counted"], stored["points"], stored["of"]) == ({"points": points, "of": of}, 4, 9)
    assert sum(int(row[3]) for row in graded.read_csv("grades.csv")[1:] if row[-1] != "no") == points
    assert ElementTree.fromstring(graded.read_report("grades.xml"))[0].get("failures") == str(of - points)


def test_best_attempt_is_the_best_in_what_counts() -> None:
    def attempt(name: str, *solved: int) -> Submission:
        results = [
            replace(item, points=int(int(item.exercise[3:]) in solved)) for item in make_results("01", 0)
        ]
        return Submission(name, student="ann", content=name, results=results)

    learners = LearnerIndex([attempt("extras", 2, 3, 6, 7, 8), attempt("core", 1, 4, 5)])
    (grade,) = compute_final_grades(learners, Assignments(), Adjustments())
    assert (grade.attempt.content, grade.points, grade.attempt.of) == ("core", 3, 3)


def test_exercise_that_an_edition_lacks_is_not_in_its_maximum() -> None:
    assignments = Assignments()
    assignments.add("16").set_count("all")
    learners = LearnerIndex([Submission("old", student="ann", results=make_results("16", 6)[:6])])
    (grade,) = compute_final_grades(learners, assignments, Adjustments())
    assert (grade.points, grade.attempt.of) == (6, 6)


def test_update_of_the_course_does_not_change_what_counts(
    graded: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    graded.grade_download(DOWNLOAD, ROSTER)
    patch_imports(monkeypatch, counting, extra_exercise_ids=lambda _lesson: frozenset({"01.5"}))
    assert "These exercises count: 01.1, 01.4, 01.5." in graded.grade_download(DOWNLOAD, ROSTER).output
    assert graded.read_marks("Lesson 01 /20") == ["13.33"]


def test_column_of_the_same_name_in_another_list_is_not_taken_for_an_earlier_mark(
    graded: GradedClass,
) -> None:
    graded.grade_download(DOWNLOAD, "Name,Homework\nann,\n", "--column", "Homework")
    result = graded.grade_download(
        {"ann/next.ipynb": scored_notebook(6)}, "Name,Homework\nann,5\n", "--column", "Homework"
    )
    assert "That is also the column of lesson 01." in result.output
    assert "| ann | 00 | 6 of 6 | 5 (kept) |\n| ann | 01 | 2 of 3 | 2 |" in graded.read_report("grades.md")


def test_adjustment_of_an_exercise_that_does_not_count_is_reported(graded: GradedClass) -> None:
    (graded.folder / "mine.csv").write_text("learner,exercise,points\nann,01.9,1\n")
    output = graded.grade_download(DOWNLOAD, ROSTER, "--adjustments", "mine.csv").output
    assert "line 2 changes no mark, because 01.9 doesn't count." in output
    assert graded.read_marks("Lesson 01 /20") == ["13.33"]


@pytest.mark.parametrize(("options", "exit_code"), [([], 0), (["--count", "core"], 1)])
def test_pass_mark_above_the_core_includes_the_extras_unless_the_count_was_chosen(
    graded: GradedClass, options: list[str], exit_code: int
) -> None:
    assert graded.grade_download(DOWNLOAD, ROSTER, "--need", "4", *options).exit_code == exit_code


def test_autograder_gives_no_points_for_another_lesson(graded: GradedClass) -> None:
    name = graded.download({"a.ipynb": scored_notebook(2), "b.ipynb": scored_notebook(9, "01")})
    result = graded.grade("--lesson", "00", "--results-for", "gradescope", "--need", "2", paths=[name])
    assert (result.exit_code, json.loads((graded.folder / "results.json").read_text())["score"]) == (0, 2)


@pytest.mark.parametrize(
    ("count", "message"),
    [
        ("extras", "“extras” is not core, all or an exercise such as 05.4."),
        ("", "“” is not core"),
        ("01.10", "there is no exercise 01.10. Lesson 01 has 01.1, 01.2"),
        ("05.1", "--count names an exercise of lesson 05, which isn't being graded."),
    ],
)
def test_invalid_count_is_refused(graded: GradedClass, count: str, message: str) -> None:
    result = graded.grade_download(DOWNLOAD, ROSTER, "--lesson", "01", "--count", count)
    assert result.exit_code == 1
    assert message in result.output


@pytest.mark.parametrize(
    ("content", "message"),
    [("{", "cannot be read"), ("[]", "cannot be read"), ('{"version": 3}', "written by a newer release")],
)
def test_unreadable_assignments_stop_the_run(graded: GradedClass, content: str, message: str) -> None:
    graded.grade_download(DOWNLOAD, ROSTER)
    (graded.folder / "grades" / "assignments.json").write_text(content)
    result = graded.grade_download(DOWNLOAD, ROSTER)
    assert result.exit_code == 1
    assert message in result.output
    assert graded.read_report("assignments.json") == content


def worksheet(name: str = "ann", mark: str = "", editable: str = "Yes", number: int = 7) -> str:
    header = "Identifier,Full name,Email address,Grade,Maximum grade,Grade can be changed"
    return f"{header}\nParticipant {number},{name},a@example.org,{mark},6.00,{editable}\n"


def moodle_download(solved: int, lesson: str = "00", number: int = 7) -> dict[str, str]:
    return {f"ann_{number}_assignsubmission_file/a.ipynb": scored_notebook(solved, lesson)}


def test_mark_that_replaces_another_is_listed(graded: GradedClass) -> None:
    assert "These marks change" not in graded.grade_download(moodle_download(2), worksheet()).output
    output = graded.grade_download(moodle_download(5), worksheet(mark="2.00")).output
    assert "These marks change: ann from 2.00 to 5." in output


def test_mark_that_moodle_would_not_import_is_neither_written_nor_shown(graded: GradedClass) -> None:
    graded.grade_download(moodle_download(2), worksheet())
    output = graded.grade_download(moodle_download(5), worksheet(mark="2.00", editable="No")).output
    assert "locked or overridden there: ann earned 5." in output
    assert graded.read_marks("Grade") == ["2.00"]
    assert "Your mark" not in graded.read_report("feedback/ann.html")


def test_learner_with_a_new_name_keeps_earlier_marks(graded: GradedClass) -> None:
    graded.grade_download(moodle_download(2), worksheet())
    output = graded.grade_download(moodle_download(1, "01", 8), worksheet("anna", number=8)).output
    assert "out of date" not in output
    assert "| anna | 00 | 2 of 6 | 2 of 6 |" in graded.read_report("grades.md")


def test_run_without_the_roster_says_that_the_gradebook_is_old(graded: GradedClass) -> None:
    graded.grade_download(DOWNLOAD, ROSTER)
    assert "gradebook.csv is still that of an earlier run" in graded.grade(paths=["download.zip"]).output


def test_other_number_than_the_marks_is_explained(graded: GradedClass) -> None:
    (graded.folder / "mine.csv").write_text("learner,exercise,points\nann,01.5,1\n")
    output = graded.grade_download(DOWNLOAD, ROSTER, "--adjustments", "mine.csv", "--need", "5").output
    assert "has 4 of 9 points with the optional exercises, and needs 5." in output
    assert "use the points before adjustments" in output
