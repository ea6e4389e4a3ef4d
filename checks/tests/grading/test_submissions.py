"""What a class hands in, as browsers, editors and learning platforms leave it; nothing here needs a region."""

from __future__ import annotations

import copy
import csv
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from zipfile import ZipFile, ZipInfo

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.answers import merge_answers
from aurora_lab.course.cell_matching import detect_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.plaintext import notebook_to_text, text_to_notebook
from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.attribution import identify_submitters
from aurora_lab.grader.submissions.autograder import write_autograder_results
from aurora_lab.grader.submissions.discovery import SubmittedFile, collect_submissions
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.grade_store import GradeStore, GradeStoreError, grading_digest
from aurora_lab.grader.submissions.gradebook import write_gradebook, write_grades_csv
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import RosterError, Submitter, read_roster
from aurora_lab.grader.submissions.run import _read_notebook
from aurora_lab.grader.submissions.scoring import BEST_ATTEMPT, LAST_ATTEMPT, compute_final_grades

PLACES = find_places()
NUMBERS = PLACES.lesson_numbers()
Notebook = Any


def solved(lesson: str) -> Notebook:
    """A lesson as a learner hands it in."""
    notebook = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    for cell in notebook.cells:
        cell.source = "\n".join(line for line in cell.source.splitlines() if " SOLUTION" not in line)
    return notebook


def _without_marks(notebook: Notebook) -> None:
    for cell in notebook.cells:
        cell.metadata = {}


def _pasted(notebook: Notebook) -> None:
    """Into a new notebook: every cell has a new id."""
    _without_marks(notebook)
    notebook.metadata = {}
    for number, cell in enumerate(notebook.cells):
        cell.id = f"new-{number}"


def _of_type(kind: str) -> Callable[[Notebook], None]:
    def change(notebook: Notebook) -> None:
        for cell in notebook.cells:
            if notebooks.cell_mark(cell).get("role") == "answer":
                cell.cell_type = kind

    return change


def _other_quotes(notebook: Notebook) -> None:
    """As a formatter writes them, in a notebook that was pasted."""
    _pasted(notebook)
    for cell in notebook.cells:
        if cell.source.startswith("lab.check("):
            cell.source = cell.source.replace('"', "'") + "\n"


def _as_text(notebook: Notebook) -> None:
    made = text_to_notebook(notebook_to_text(notebook, "00"))
    notebook.cells, notebook.metadata = made.cells, {}


MESS = {
    "without marks": _without_marks,
    "pasted": _pasted,
    "raw": _of_type("raw"),
    "markdown": _of_type("markdown"),
    "other quotes": _other_quotes,
    "as text": _as_text,
}


@pytest.mark.parametrize("number", NUMBERS)
@pytest.mark.parametrize("mess", MESS)
def test_a_notebook_counts_whole_that_has_lost_its_marks(number: str, mess: str) -> None:
    handed_out, whole = notebooks.read(PLACES.notebook_path(number)), solved(number)
    changed = copy.deepcopy(whole)
    MESS[mess](changed)
    assert detect_lesson(changed) == number
    wanted = {block.exercise: _sources(block.answer) for block in merge_answers(whole, handed_out)}
    assert {block.exercise: _sources(block.answer) for block in merge_answers(changed, handed_out)} == wanted


def _sources(cells: list[Any]) -> list[str]:
    return [cell.source.strip() for cell in cells]


NAMES = {
    "a/00_start_here (1).ipynb": "a",
    "b/Copy of 00_start_here.ipynb": "b",
    "c/00_START_HERE.IPYNB": "c",
    "d/Aufgabe 1 – Jörg.ipynb": "d",
    "e/00_start_here.ipynb.txt": "e",
    "f/00_start_here.json": "f",
    "smithann_4711_815_00_start_here.ipynb": "smithann",
    "leebo_LATE_4712_816_00_start_here-1.ipynb": "leebo",
    "Ann Smith_4713_assignsubmission_file/00_start_here.ipynb": "Ann Smith",
    "Bo_Lee_4714_assignsubmission_file_00_start_here.ipynb": "Bo_Lee",
    "g/00_start_here.py": "g",
}


def content(name: str) -> bytes:
    text = notebook_to_text(solved("00"), "00") if name.endswith(".py") else notebooks.dumps(solved("00"))
    return text.encode()


@pytest.mark.parametrize("zipped", [False, True])
def test_each_name_that_platforms_give_is_found_and_says_who(tmp_path: Path, zipped: bool) -> None:
    top = tmp_path / "class"
    if zipped:
        top.mkdir()
        with ZipFile(top / "submissions.zip", "w") as archive:
            for name in NAMES:
                archive.writestr(ZipInfo(name, (2025, 12, 24, 18, 0, 0)), content(name))
    else:
        for name in NAMES:
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_bytes(content(name))
    found = collect_submissions([top / "submissions.zip" if zipped else top], tmp_path)
    assert found.skipped == {}
    if zipped:
        assert {time.localtime(file.path.stat().st_mtime).tm_year for file in found.files} == {2025}
    people = {
        file.relative_path: person.name
        for file, person in zip(found.files, identify_submitters(found.files), strict=True)
    }
    assert people == NAMES
    assert all(notebooks.decode_text(file.path.read_bytes()) for file in found.files)


def test_a_workshops_folders_say_who_and_hold_only_notebooks(tmp_path: Path) -> None:
    learners = tmp_path / "learners"
    for name in ("ann", "bo"):
        (learners / name / "aurora-lab").mkdir(parents=True)
        (learners / name / "aurora-lab" / "05_hands_on_psql.ipynb").write_text("{}")
        (learners / name / "region").mkdir()
        (learners / name / "region" / "base.backup").touch()
    given = ([tmp_path], [learners], sorted(learners.glob("*/aurora-lab/05_*.ipynb")))
    for paths in given:
        found = collect_submissions(paths, tmp_path)
        assert identify_submitters(found.files) == [Submitter("ann"), Submitter("bo")]
        assert not found.skipped


def test_what_is_left_out_is_named(tmp_path: Path) -> None:
    top = tmp_path / "class"
    (top / ".ipynb_checkpoints").mkdir(parents=True)
    for name in (
        *(".ipynb_checkpoints/00_a.ipynb", "README.md", "data.csv", ".DS_Store", "helper.py"),
        *("essay.pdf", "all.rar", "broken.zip", "00_done.html"),
    ):
        (top / name).write_bytes(b"print(1)")
    (top / "00_link.ipynb").symlink_to("/etc/passwd")
    (top / "elsewhere").symlink_to("/etc")
    found = collect_submissions([top], tmp_path)
    assert found.files == []
    assert {Path(name).name: why.split(" ")[0] for name, why in found.skipped.items()} == {
        "essay.pdf": "it",
        "all.rar": "only",
        "broken.zip": "the",
        "00_done.html": "it",
        "00_link.ipynb": "it",
        "elsewhere": "it",
    }


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
def test_a_notebook_is_read_however_it_was_encoded(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "00_a.ipynb"
    path.write_bytes(notebooks.dumps(solved("00")).replace("\n", "\r\n").encode(encoding))
    assert len(notebooks.read(path).cells) == len(solved("00").cells)


@pytest.mark.parametrize("suffix", [".ipynb", ".py"])
def test_cells_with_windows_line_ends_are_read_as_without(tmp_path: Path, suffix: str) -> None:
    """Some editors write them into the cells, and bash then looks for a host named `library\\r`."""
    whole = solved("05")
    plain = [cell.source for cell in whole.cells]
    for cell in whole.cells:
        cell.source = cell.source.replace("\n", "\r\n")
    path = tmp_path / f"05_a{suffix}"
    path.write_bytes(
        (notebooks.dumps(whole) if suffix == ".ipynb" else notebook_to_text(whole, "05")).encode()
    )
    found = _read_notebook(path)
    assert not any("\r" in cell.source for cell in found.cells)
    assert suffix == ".py" or [cell.source for cell in found.cells] == plain


CANVAS = """\
Student,ID,SIS User ID,SIS Login ID,Section,Lesson 05 (98765),Current Score
    Points Possible,,,,,10,(read only)
"Smith, Ann",4711,s1,asmith,A,,
"Müller, Jörg",4712,s2,jmueller,A,3,
"=2+5, Bo",4713,s3,bo,A,,
"""
MOODLE = "First name;Last name;ID number;Email address\nAnn;Smith;77;ann@example.org\nJörg;Müller;78;jm@example.org\n"


def graded(name: str, student: str, points: int, at: str = "2026-01-01", identifier: str = "") -> Submission:
    results = [
        Result(
            "x",
            f"05.{n} T",
            "05",
            "exercise",
            f"05.{n}",
            n <= points,
            "",
            "",
            "",
            "",
            int(n <= points),
            1,
            (),
        )
        for n in (1, 2, 3)
    ]
    return Submission(name, "", results, "", student, identifier, at, f"digest-{name}-{points}")


def test_a_platforms_gradebook_comes_back_with_the_points(tmp_path: Path) -> None:
    (tmp_path / "canvas.csv").write_text(CANVAS, encoding="utf-8-sig")
    roster = read_roster(tmp_path / "canvas.csv")
    handed_in = [
        graded("1", "smithann", 2, identifier="4711"),
        graded("2", "muellerjoerg", 1),
        graded("3", "muellerjoerg", 3, "2025-12-31"),
        graded("4", "nobody", 3),
    ]
    points = compute_final_grades(LearnerIndex(handed_in, roster), BEST_ATTEMPT)
    write_gradebook(tmp_path / "back.csv", roster, points, {"05": "Hands on with psql"})
    lines = list(csv.reader((tmp_path / "back.csv").read_text(encoding="utf-8-sig").splitlines()))
    assert lines[0] == CANVAS.splitlines()[0].split(",")
    assert [line[5] for line in lines[1:]] == ["10", "2", "3", ""]
    assert lines[4][0] == "'=2+5, Bo"
    assert [item.student for item in points if item.row is None] == ["nobody"]
    last = compute_final_grades(LearnerIndex(handed_in, roster), LAST_ATTEMPT)
    assert {item.student: (item.attempt.points, item.attempt_count) for item in last}["Müller, Jörg"] == (
        1,
        2,
    )


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "utf-16"])
def test_a_roster_of_another_shape_gets_a_column_for_each_lesson(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "moodle.csv").write_text(MOODLE, encoding=encoding)
    roster = read_roster(tmp_path / "moodle.csv")
    assert [roster.find_row(Submitter(name)) for name in ("Jörg Müller", "ann", "smith ann", "ann lee")] == [
        1,
        0,
        0,
        None,
    ]
    write_gradebook(
        tmp_path / "back.csv",
        roster,
        compute_final_grades(LearnerIndex([graded("1", "ann", 2)], roster), BEST_ATTEMPT),
        {"05": "Psql"},
    )
    lines = (tmp_path / "back.csv").read_text(encoding=encoding).splitlines()
    assert [line.rpartition(";")[2] for line in lines] == ["05 Psql", "2", ""]


def test_a_roster_that_names_nobody_is_one_sentence(tmp_path: Path) -> None:
    (tmp_path / "empty.csv").write_text("Name\n")
    (tmp_path / "class.xlsx").write_bytes(b"PK\x03\x04")
    for name, why in {
        "empty.csv": "names nobody",
        "none.csv": "cannot be read",
        "class.xlsx": "as CSV",
    }.items():
        with pytest.raises(RosterError, match=why):
            read_roster(tmp_path / name)


def test_a_run_adds_to_the_grades_that_are_there(tmp_path: Path) -> None:
    first = GradeStore(tmp_path)
    for name in ("ann", "bo"):
        first.add(
            Submission(name, "", graded(name, name, 1).results, digest=grading_digest(name.encode(), "05"))
        )
    first.save()
    second = GradeStore(tmp_path)
    same = second.find_unchanged("ann", b"ann")
    assert same is not None
    assert same.points == 1
    assert second.find_unchanged("ann", b"changed") is None
    assert GradeStore(tmp_path, regrade=True).find_unchanged("ann", b"ann") is None
    second.add(graded("ann", "ann", 3))
    second.save()
    found = {item.name: item for item in GradeStore(tmp_path).all_submissions()}
    assert {name: item.points for name, item in found.items()} == {"ann": 3, "bo": 1}
    assert [attempt.points for attempt in found["ann"].earlier] == [1]
    assert [
        item.attempt_count for item in compute_final_grades(LearnerIndex([found["ann"]]), BEST_ATTEMPT)
    ] == [2]
    (tmp_path / "grades.json").write_text("{")
    with pytest.raises(GradeStoreError, match="remove that file"):
        GradeStore(tmp_path)


def test_the_grades_of_the_first_release_are_taken_up(tmp_path: Path) -> None:
    item = graded("ann", "", 2).as_dict()
    for name in ("student", "student_id", "handed_in", "digest", "earlier"):
        del item[name]
    (tmp_path / "grades.json").write_text(json.dumps([item]))
    assert [found.points for found in GradeStore(tmp_path).all_submissions()] == [2]


def test_a_learners_text_stays_text_on_the_page_and_in_the_table(tmp_path: Path) -> None:
    hostile = '=HYPERLINK("x")<script>'
    item = graded("05.ipynb", hostile, 1)
    learners = LearnerIndex([item, graded("b", "Ann", 2)])
    assert write_feedback_pages(tmp_path, learners, compute_final_grades(learners, BEST_ATTEMPT)) == 2
    page = next(path for path in tmp_path.glob("*.html") if path.stem != "Ann").read_text(encoding="utf-8")
    assert "<script" not in page
    assert "1 of 3 points" in page
    write_grades_csv(tmp_path / "grades.csv", compute_final_grades(LearnerIndex([item]), BEST_ATTEMPT))
    lines = list(csv.reader((tmp_path / "grades.csv").read_text(encoding="utf-8-sig").splitlines()))
    assert lines[1] == [f"'{hostile}", "05", "05.1", "1", "1"]


def test_platforms_get_the_results_in_their_form(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, value in {"CLASSROOM": "c", "OWNER": "ann", "SUBMISSION_TAG": "submit/1"}.items():
        monkeypatch.setenv(name, value)
    result = json.loads(write_autograder_results("classroom50", [graded("a", "ann", 2)]).read_text())
    assert (result["schema"], result["owner"], result["score"], result["max-score"]) == (
        *("classroom50/result/v1", "ann"),
        *(2, 3),
    )
    assert [test["passed"] for test in result["tests"]] == [True, True, False]
    results = json.loads(write_autograder_results("gradescope", [graded("a", "ann", 2)]).read_text())
    assert (results["score"], [test["max_score"] for test in results["tests"]]) == (2, [1, 1, 1])


def test_a_file_that_says_nothing_of_a_learner_has_none() -> None:
    assert identify_submitters(
        [SubmittedFile("05_a.ipynb", Path("05_a.ipynb"), "05_hands_on_psql.ipynb")]
    ) == [Submitter("")]


@pytest.mark.parametrize("empty", [[], None, ""])
def test_a_cell_counts_whose_empty_parts_have_another_type(tmp_path: Path, empty: Any) -> None:
    """Neovim's plugins write `"metadata": []`."""
    whole = solved("00")
    found = json.loads(notebooks.dumps(whole))
    found["cells"].append(
        {"cell_type": "code", "id": "new", "metadata": empty, "outputs": empty, "source": empty}
    )
    (tmp_path / "00_a.ipynb").write_text(json.dumps({**found, "metadata": empty}))
    read = notebooks.read(tmp_path / "00_a.ipynb")
    assert [cell.source for cell in read.cells] == [*(cell.source for cell in whole.cells), ""]
