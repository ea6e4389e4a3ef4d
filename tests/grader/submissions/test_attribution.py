"""Tests of attributing submissions to learners by their paths."""

import os
from collections.abc import Sequence
from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

import pytest

from aurora_lab.grader.submissions.attribution import identify_submitters, read_canvas_upload
from aurora_lab.grader.submissions.discovery import SubmittedFile, collect_submissions
from aurora_lab.grader.submissions.roster import Roster

MOODLE, ILIAS = "Ann Smith_4711_assignsubmission_file", "Smith_Ann_asmith_4711"
LEARNERS = ("ann", "bo")
LAYOUTS = {
    "folders": ([f"{name}/05.ipynb" for name in LEARNERS], ".", ["ann", "bo"]),
    "folders as arguments": ([f"{name}/05.ipynb" for name in LEARNERS], "*", ["ann", "bo"]),
    "files as arguments": ([f"{name}/05.ipynb" for name in LEARNERS], "*/*.ipynb", ["ann", "bo"]),
    "a zipped class": ([f"all.zip/class/{name}/05.ipynb" for name in LEARNERS], "*", ["ann", "bo"]),
    "a zip for each learner": ([f"{name}.zip/05.ipynb" for name in LEARNERS], ".", ["ann", "bo"]),
    "a folder for each week": (
        ["week 1/ann/05.ipynb", "week 2/ann/06.ipynb", "week 2/bo/05.ipynb"],
        ".",
        ["ann", "ann", "bo"],
    ),
    "a folder for each lesson": (
        [f"05_hands_on_psql/{name}/a.ipynb" for name in LEARNERS],
        ".",
        ["ann", "bo"],
    ),
    "one learner": (["ann/05.ipynb"], ".", ["ann"]),
    "one learner's lessons": (["ann/00_start_here.ipynb", "ann/05_hands_on_psql.ipynb"], ".", ["ann", "ann"]),
    "a class in one folder": (["Aurora homework/ann.ipynb", "Aurora homework/bo.ipynb"], ".", ["", ""]),
    "a class in one zip": (["x.zip/Lesson 05/ann.ipynb", "x.zip/Lesson 05/bo.ipynb"], "*", ["", ""]),
    "one file in a lesson's folder": (["Lesson 05/ann.ipynb"], ".", [""]),
    "files without folders": (["05_a.ipynb", "05_b.ipynb"], ".", ["", ""]),
    "ILIAS": ([f"Sheet.zip/Sheet 3/Abgaben/{ILIAS}/05.ipynb"], ".", ["Ann Smith"]),
    "ILIAS, with underscores in names": (["Abgaben/Smith_Ann_a_smith_4711/05.ipynb"], ".", ["Ann Smith"]),
    "ILIAS, in teams": (
        [
            f"S.zip/x/Abgaben/Team {n}/{name}_4711/05.ipynb"
            for n, name in enumerate(("Lee_Bo_blee", "Smith_Ann_as"))
        ],
        *(".", ["Bo Lee", "Ann Smith"]),
    ),
    "Canvas's zip of zips": (["submissions.zip/smithann_4711_815_work.zip/05.ipynb"], ".", ["smithann"]),
    "Canvas's zip of zips, unpacked": (
        ["submissions/smithann_LATE_4711_815_work.zip/x/05.ipynb"],
        ".",
        ["smithann"],
    ),
    "a folder with numbers": (
        [f"aurora_12_2026_handed_in/{name}/05.ipynb" for name in LEARNERS],
        ".",
        ["ann", "bo"],
    ),
    "a folder with numbers, as an argument": (
        [f"aurora_12_2026_handed_in/{name}/05.ipynb" for name in LEARNERS],
        "*",
        ["ann", "bo"],
    ),
    "a folder with numbers, no learner folders": (
        [f"aurora_12_2026_x/{name}.ipynb" for name in LEARNERS],
        "*/*",
        ["", ""],
    ),
    "numbers in the file name": (["ann/psql_05_12_final.ipynb"], ".", ["ann"]),
    "Blackboard": (["Lesson 05_asmith_attempt_2026-12-01-18-00-00_05.ipynb"], ".", ["asmith"]),
    "Blackboard, with underscores in names": (
        [f"Lesson 05_{name}_smith_attempt_2026-12-01-18-00-00_05.ipynb" for name in "ab"],
        *(".", ["a_smith", "b_smith"]),
    ),
    "Brightspace": (["4711-815 - Ann Smith - Dec 1, 2026 600 PM/05.ipynb"], ".", ["Ann Smith"]),
    "Sakai": (["Lab/Smith, Ann(asmith)/Submission attachment(s)/05.ipynb"], ".", ["Smith, Ann"]),
    "late submissions in a folder": (
        ["ann/0.ipynb", "late/kim/0.ipynb", "late/lee/0.ipynb"],
        ".",
        ["ann", "kim", "lee"],
    ),
    "late submissions, folders as arguments": (
        ["ann/0.ipynb", "late/kim/0.ipynb", "late/lee/0.ipynb"],
        "*",
        ["ann", "kim", "lee"],
    ),
    "two collections as arguments": (["first/ann/00.ipynb", "late/kim/00.ipynb"], "*", ["ann", "kim"]),
    "two collections": (["round 1/ann/00.ipynb", "round 2/ann/00.ipynb"], ".", ["ann", "ann"]),
    "a learner's project next to late work": (["ann/pizza/0.ipynb", "late/kim/0.ipynb"], "*", ["ann", "kim"]),
    "ids with subfolders": (["12/pizza/0.ipynb", "13/psql/0.ipynb"], ".", ["12", "13"]),
    "GitHub Classroom": (
        [f"lesson-05-submissions/lesson-05-{name}/lessons/05.ipynb" for name in ("ann-s", "bo")],
        ".",
        ["ann-s", "bo"],
    ),
    "Blackboard, with numbers as in Canvas's names": (
        ["gradebook_10683_202610_Lab.zip/Lab_05_2026_attempt_2026-12-01-18-00-00_05.ipynb"],
        "*",
        ["05_2026"],
    ),
    "only late submissions": (["late/kim/0.ipynb", "late/lee/0.ipynb"], ".", ["kim", "lee"]),
    "one late submission": (["ann.ipynb", "Late submissions/kim/0.ipynb"], ".", ["", "kim"]),
    "late files": (["ann/0.ipynb", "late/kim.ipynb", "late/lee.ipynb"], ".", ["ann", "", ""]),
    "sections": (["Monday/ann/0.ipynb", "Section B/late/bo/0.ipynb"], ".", ["ann", "bo"]),
    "a tutor's folder": (
        ["ann/0.ipynb", "meyer/kim/0.ipynb", "meyer/lee/0.ipynb"],
        ".",
        ["ann", "kim", "lee"],
    ),
    "versions": (["ann/final/0.ipynb", "ann/v1/0.ipynb", "bo/late/0.ipynb"], ".", ["ann", "ann", "bo"]),
    "the same subfolders": (
        [f"{name}/{sub}/0.ipynb" for name in LEARNERS for sub in "ab"],
        ".",
        sorted(LEARNERS * 2),
    ),
    "teams": (["Group 1/0.ipynb", "Group 2/solution/0.ipynb"], ".", ["Group 1", "Group 2"]),
    "names that begin with 'day' or 'late'": (["Dayo/0.ipynb", "Latessa/0.ipynb"], ".", ["Dayo", "Latessa"]),
    "nested Moodle folders": ([f"{MOODLE}/Bo Lee_4712_assignsubmission_file/05.ipynb"], ".", ["Ann Smith"]),
}


def collect_files(
    folder: Path, names: Sequence[str], pattern: str = "*", cwd: str = "."
) -> list[SubmittedFile]:
    """Create notebooks, some in zips, and collect those that match `pattern` from the folder `cwd`."""
    class_folder = folder / "class"
    for name in names:
        outer, dot_zip, inner = name.partition(".zip/")
        path = class_folder / f"{outer}{dot_zip.rstrip('/')}"
        path.parent.mkdir(parents=True, exist_ok=True)
        if dot_zip:
            with ZipFile(path, "a") as archive:
                archive.writestr(inner, "{}")
        else:
            path.write_text("{}")
    (folder / "scratch").mkdir()
    original_cwd = Path.cwd()
    os.chdir(class_folder / cwd)
    try:
        paths = [Path()] if pattern == "." else sorted(Path().glob(pattern))
        return collect_submissions(paths, folder / "scratch").files
    finally:
        os.chdir(original_cwd)


@pytest.mark.extended
@pytest.mark.parametrize("layout", LAYOUTS)
def test_submitter_is_identified_from_path_in_each_folder_layout(tmp_path: Path, layout: str) -> None:
    names, pattern, people = LAYOUTS[layout]
    assert [person.name for person in identify_submitters(collect_files(tmp_path, names, pattern))] == people


@pytest.mark.parametrize("folder", [MOODLE, ILIAS, "smithann_4711_98765_work"])
def test_submitter_is_identified_from_working_directory_name(tmp_path: Path, folder: str) -> None:
    (person,) = identify_submitters(collect_files(tmp_path, [f"{folder}/05.ipynb"], "05.ipynb", cwd=folder))
    assert person.name in ("Ann Smith", "smithann")


def test_roster_name_or_login_is_matched_anywhere_in_path(tmp_path: Path) -> None:
    roster = Roster(["Name", "Login"], [["Ann Smith", "asmith"], ["Bo Lee", "blee"]])
    names = [
        "Thursday/Smith Ann/x/05.ipynb",
        "05_hands_on_psql_bo_lee (1).ipynb",
        "asmith.ipynb",
        "Thursday/x/5.ipynb",
    ]
    submitters = identify_submitters(collect_files(tmp_path, names, "."), roster)
    assert [roster.find_row(person) for person in submitters] == [1, 0, 0, None]


def test_roster_name_is_matched_in_dotted_and_copy_of_file_names(tmp_path: Path) -> None:
    roster = Roster(["Name", "Email"], [["Ann Smith", "ann@x.org"], ["Ann Lee", "al@x.org"]])
    names = ["Copy of 05_hands_on_psql - Ann Smith.ipynb", "ann.lee.ipynb"]
    assert [
        roster.find_row(person) for person in identify_submitters(collect_files(tmp_path, names, "."), roster)
    ] == [0, 1]


@pytest.mark.parametrize("is_zipped", [False, True])
def test_notebooks_are_recognized_by_content_regardless_of_extension(tmp_path: Path, is_zipped: bool) -> None:
    notebook, inner = '{"cells": [], "nbformat": 4}', BytesIO()
    with ZipFile(inner, "w") as archive:
        archive.writestr("work", notebook)
    contents = {
        **dict.fromkeys(("ann.ipynb.bin", "emil", "bo.txt", "cy.smith"), notebook.encode()),
        "di": notebook.encode("utf-16"),
        "fay.py.txt": b'# %%\nlab.check("00.1")',
        **dict.fromkeys(("gus.bin", "essay.docx"), inner.getvalue()),
        **dict.fromkeys(("notes.txt", "settings.json", "Makefile"), b'{"a": 1}'),
    }
    source = tmp_path / ("class.zip" if is_zipped else "class")
    if is_zipped:
        with ZipFile(source, "w") as archive:
            for name, content in contents.items():
                archive.writestr(name, content)
    else:
        source.mkdir()
        for name, content in contents.items():
            (source / name).write_bytes(content)
    collected = collect_submissions([source], tmp_path)
    is_text = {file.relative_path: file.path.suffix == ".py" for file in collected.files}
    notebooks = ("ann.ipynb.bin", "emil", "bo.txt", "cy.smith", "di", "gus.bin/work")
    assert is_text == {**dict.fromkeys(notebooks, False), "fay.py.txt": True}
    assert {Path(file.name).name for file in collected.skipped_files} == {"essay.docx", "Makefile"}


def test_roster_separates_blackboard_assignment_name_from_username(tmp_path: Path) -> None:
    roster = Roster(["Name", "Username"], [["Al Smith", "smith"], ["Bo Smith", "b_smith"]])
    names = [f"05_psql_{name}_attempt_2026-12-01-18-00-00_05.ipynb" for name in ("b_smith", "smith")]
    assert [
        roster.find_row(person) for person in identify_submitters(collect_files(tmp_path, names, "."), roster)
    ] == [1, 0]


def test_moodle_group_prefix_is_stripped_from_learner_name(tmp_path: Path) -> None:
    roster = Roster(["Name"], [["Ann Smith"], ["Bo Lee-Roe"], ["Cy Fox"]])
    groups = {"Default group-Ann Smith": 0, "A-1-Bo Lee-Roe": 1, "A-1-Di Day": None}
    names = [f"{name}_{number}_assignsubmission_file/05.ipynb" for number, name in enumerate(groups)]
    submitters = identify_submitters(collect_files(tmp_path, names, "."), roster)
    assert {person.name: roster.find_row(person) for person in submitters} == {
        "Ann Smith": 0,
        "Bo Lee-Roe": 1,
        "A-1-Di Day": None,
    }
    (alone,) = identify_submitters(
        [SubmittedFile("", Path(), "Mary-Cy Fox_7_assignsubmission_file/05.ipynb")], roster
    )
    assert roster.find_row(alone) is None


def test_canvas_late_marker_in_file_name_is_detected(tmp_path: Path) -> None:
    names = ["leebo_4712_816_05.ipynb", "smithann_LATE_4711_815_05.ipynb"]
    assert [read_canvas_upload(file) for file in collect_files(tmp_path, names)] == [
        (False, 816),
        (True, 815),
    ]
