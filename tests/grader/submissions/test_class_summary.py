"""Tests the summary of a graded class."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.grader.items import BY_CHECKPOINT
from support.grader.graded_class import GradedClass, make_results, scored_notebook, stub_grading


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    return GradedClass(tmp_path)


def read_rows(graded_class: GradedClass, heading: str) -> list[list[str]]:
    text = (graded_class.folder / "grades" / "grades.md").read_text(encoding="utf-8")
    table = text.partition(f"## {heading}\n\n")[2].partition("\n\n")[0]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines()[2:]]


def test_summary_lists_people_and_ranks_exercises_by_counted_attempts(graded_class: GradedClass) -> None:
    for name, solved in (
        ("ann/first.ipynb", 0),
        ("ann/second.ipynb", 6),
        ("bo/work.ipynb", 4),
        ("cy/work.ipynb", 5),
    ):
        graded_class.submit(name, solved)
    output = graded_class.grade().output
    assert [row[:2] for row in read_rows(graded_class, "What most learners missed")] == [
        ["00.6 A title", "2 of 3"],
        ["00.5 A title", "1 of 3"],
    ]
    assert read_rows(graded_class, "Learners") == [
        ["ann", "00", "6 of 6"],
        ["bo", "00", "4 of 6"],
        ["cy", "00", "5 of 6"],
    ]
    assert "Most missed: 00.6 A title (2 of 3); 00.5 A title (1 of 3)." in output
    feedback = (graded_class.folder / "grades" / "feedback" / "bo.html").read_text(encoding="utf-8")
    assert "<td>4 / 6</td><td>00.5, 00.6</td>" in feedback.partition("<h2>")[0]


def test_class_without_mistakes_has_no_list_of_missed_exercises(graded_class: GradedClass) -> None:
    for name in ("ann", "bo"):
        graded_class.submit(f"{name}/work.ipynb", 6)
    assert "Most missed" not in graded_class.grade().output
    assert not read_rows(graded_class, "What most learners missed")


def test_file_in_two_downloads_counts_once(graded_class: GradedClass) -> None:
    for download in ("monday", "friday"):
        graded_class.submit(f"{download}/ann_11_901_work.ipynb", 5, content="the same")
    graded_class.submit("friday/bo_12_902_work.ipynb", 6)
    assert "Most missed: 00.6 A title (1 of 2)." in graded_class.grade().output


def test_filled_in_answer_is_not_missed(graded_class: GradedClass, monkeypatch) -> None:
    def make_filled_in(*arguments, **options):
        *others, last = make_results(*arguments, **options)
        return [*others, replace(last, name=BY_CHECKPOINT)]

    monkeypatch.setattr("support.grader.graded_class.make_results", make_filled_in)
    for name in ("ann", "bo"):
        graded_class.submit(f"{name}/work.ipynb", 4)
    assert "Most missed: 00.5 A title (2 of 2). " in graded_class.grade().output


def submit_predictions(graded_class: GradedClass, name: str, *sources: str) -> None:
    path = graded_class.folder / "class" / name / "work.ipynb"
    path.parent.mkdir(parents=True)
    notebook = json.loads(scored_notebook(6))
    cell = notebook["cells"][0] | {"metadata": {}}
    notebook["cells"] += [cell | {"id": f"own-{index}", "source": text} for index, text in enumerate(sources)]
    path.write_text(json.dumps(notebook), encoding="utf-8")


def predict(exercise: str, letter: str) -> str:
    return f'choice = "{letter}"\nlab.predict("{exercise}", choice)'


def test_report_has_the_predictions_that_most_got_wrong(graded_class: GradedClass, monkeypatch) -> None:
    stub_grading(monkeypatch)
    # The right letters are b and c.
    submit_predictions(graded_class, "ann", predict("00.1", "A"), predict("00.2", "a"))
    submit_predictions(graded_class, "bo", "lab.predict('00.1', 'a')", predict("00.2", "c"))
    submit_predictions(graded_class, "cy", predict("00.1", "b"), predict("00.2", "?"))
    submit_predictions(graded_class, "di", predict("00.1", "?"), predict("00.2", "z"), predict("07.1", "a"))
    for paths in (["class"], ["class"], []):  # graded, reused, and only stored
        assert graded_class.grade("--lesson", "00", paths=paths).exit_code == 0
        ((title, chosen, right),) = read_rows(graded_class, "Predictions that most learners got wrong")
        assert (title[:4], chosen, right[:2]) == ("00.1", "2× a, 1× b, 0× c", "b:")


def test_many_absent_learners_are_named_only_in_the_report(graded_class: GradedClass) -> None:
    graded_class.submit("ann/work.ipynb", 6)
    roster = "\n".join(["name", "ann", *(f"Absent Person{number}" for number in range(40))])
    _, output = graded_class.grade_with_roster(roster)
    assert "No submission for lesson 00: 40 learners, whom grades.md lists." in output
    assert [row[2] for row in read_rows(graded_class, "Learners")].count("no submission") == 40
    assert "Absent Person39" in graded_class.grade_with_roster(roster, "--dry-run")[1]
