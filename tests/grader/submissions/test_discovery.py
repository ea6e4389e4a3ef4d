"""Tests of finding and reading submissions as browsers, editors and learning platforms leave them."""

import copy
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from zipfile import ZipFile, ZipInfo

import pytest

from aurora_lab.common.user_text import decode_text
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import merge_answers
from aurora_lab.course.formats.cell_matching import detect_lesson
from aurora_lab.course.formats.plaintext import notebook_to_text, text_to_notebook
from aurora_lab.course.places import find_places
from aurora_lab.grader.submissions.attribution import identify_submitters
from aurora_lab.grader.submissions.discovery import SubmittedFile, collect_submissions
from aurora_lab.grader.submissions.roster import Submitter
from aurora_lab.grader.submissions.run import _read_notebook

PLACES = find_places()
LESSON_NUMBERS = PLACES.lesson_numbers()
Notebook = Any

SUBMITTERS_BY_PATH = {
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


def solved_notebook(lesson: str) -> Notebook:
    """Return a solved lesson as a learner would submit it."""
    notebook = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    for cell in notebook.cells:
        cell.source = "\n".join(line for line in cell.source.splitlines() if " SOLUTION" not in line)
    return notebook


def _remove_marks(notebook: Notebook) -> None:
    for cell in notebook.cells:
        cell.metadata = {}


def _paste_into_new_notebook(notebook: Notebook) -> None:
    """Remove all metadata, and give every cell a new id."""
    _remove_marks(notebook)
    notebook.metadata = {}
    for number, cell in enumerate(notebook.cells):
        cell.id = f"new-{number}"


def _set_answer_cell_type(kind: str) -> Callable[[Notebook], None]:
    def change(notebook: Notebook) -> None:
        for cell in notebook.cells:
            if notebooks.cell_mark(cell).get("role") == "answer":
                cell.cell_type = kind

    return change


def _paste_and_change_quotes(notebook: Notebook) -> None:
    """Change the quotes in check cells, as a formatter does."""
    _paste_into_new_notebook(notebook)
    for cell in notebook.cells:
        if cell.source.startswith("lab.check("):
            cell.source = cell.source.replace('"', "'") + "\n"


def _round_trip_through_text(notebook: Notebook) -> None:
    converted = text_to_notebook(notebook_to_text(notebook, "00"))
    notebook.cells, notebook.metadata = converted.cells, {}


ALTERATIONS = {
    "without cell metadata": _remove_marks,
    "pasted": _paste_into_new_notebook,
    "answers in raw cells": _set_answer_cell_type("raw"),
    "answers in markdown cells": _set_answer_cell_type("markdown"),
    "other quotes": _paste_and_change_quotes,
    "as text": _round_trip_through_text,
}


@pytest.mark.extended
@pytest.mark.parametrize("number", LESSON_NUMBERS)
@pytest.mark.parametrize("alteration", ALTERATIONS)
def test_lesson_and_answers_are_recovered_from_altered_notebook(number: str, alteration: str) -> None:
    handed_out, original = notebooks.read(PLACES.notebook_path(number)), solved_notebook(number)
    changed = copy.deepcopy(original)
    ALTERATIONS[alteration](changed)
    assert detect_lesson(changed) == number
    expected = {block.exercise: _sources(block.answer) for block in merge_answers(original, handed_out)}
    assert {
        block.exercise: _sources(block.answer) for block in merge_answers(changed, handed_out)
    } == expected


def _sources(cells: list[Any]) -> list[str]:
    return [cell.source.strip() for cell in cells]


def file_content(name: str) -> bytes:
    text = (
        notebook_to_text(solved_notebook("00"), "00")
        if name.endswith(".py")
        else notebooks.dumps(solved_notebook("00"))
    )
    return text.encode()


@pytest.mark.parametrize("zipped", [False, True])
def test_platform_file_names_are_collected_and_attributed_to_learners(tmp_path: Path, zipped: bool) -> None:
    class_folder = tmp_path / "class"
    if zipped:
        class_folder.mkdir()
        with ZipFile(class_folder / "submissions.zip", "w") as archive:
            for name in SUBMITTERS_BY_PATH:
                archive.writestr(ZipInfo(name, (2025, 12, 24, 18, 0, 0)), file_content(name))
    else:
        for name in SUBMITTERS_BY_PATH:
            (class_folder / name).parent.mkdir(parents=True, exist_ok=True)
            (class_folder / name).write_bytes(file_content(name))
    collected = collect_submissions([class_folder / "submissions.zip" if zipped else class_folder], tmp_path)
    assert not collected.skipped_files
    if zipped:
        assert {time.localtime(file.path.stat().st_mtime).tm_year for file in collected.files} == {2025}
    people = {
        file.relative_path: person.name
        for file, person in zip(collected.files, identify_submitters(collected.files), strict=True)
    }
    assert people == SUBMITTERS_BY_PATH
    assert all(decode_text(file.path.read_bytes()) for file in collected.files)


def test_workshop_folders_yield_learner_notebooks_and_ignore_region_data(tmp_path: Path) -> None:
    learners = tmp_path / "learners"
    for name in ("ann", "bo"):
        (learners / name / "aurora-lab").mkdir(parents=True)
        (learners / name / "aurora-lab" / "05_hands_on_psql.ipynb").write_text("{}")
        (learners / name / "region").mkdir()
        (learners / name / "region" / "base.backup").touch()
    path_lists = ([tmp_path], [learners], sorted(learners.glob("*/aurora-lab/05_*.ipynb")))
    for paths in path_lists:
        collected = collect_submissions(paths, tmp_path)
        assert identify_submitters(collected.files) == [Submitter("ann", "ann"), Submitter("bo", "bo")]
        assert not collected.skipped_files


def test_unsupported_files_and_symlinks_are_skipped_with_reason(tmp_path: Path) -> None:
    class_folder = tmp_path / "class"
    (class_folder / ".ipynb_checkpoints").mkdir(parents=True)
    for name in (
        *(".ipynb_checkpoints/00_a.ipynb", "README.md", "data.csv", ".DS_Store", "helper.py"),
        *("essay.pdf", "all.rar", "broken.zip", "00_done.html"),
    ):
        (class_folder / name).write_bytes(b"print(1)")
    (class_folder / "00_link.ipynb").symlink_to("/etc/passwd")
    (class_folder / "elsewhere").symlink_to("/etc")
    collected = collect_submissions([class_folder], tmp_path)
    assert collected.files == []
    assert {Path(file.name).name: file.skip_reason.split(" ")[0] for file in collected.skipped_files} == {
        "essay.pdf": "it",
        "all.rar": "only",
        "broken.zip": "the",
        "00_done.html": "it",
        "00_link.ipynb": "it",
        "elsewhere": "it",
    }


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
def test_notebook_is_read_in_utf8_bom_utf16_and_utf32(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "00_a.ipynb"
    path.write_bytes(notebooks.dumps(solved_notebook("00")).replace("\n", "\r\n").encode(encoding))
    assert len(notebooks.read(path).cells) == len(solved_notebook("00").cells)


@pytest.mark.parametrize("suffix", [".ipynb", ".py"])
def test_crlf_in_cell_sources_is_normalized(tmp_path: Path, suffix: str) -> None:
    """Some editors write CRLF line endings into the cells, and bash then looks for a host named `library\\r`."""
    original = solved_notebook("05")
    sources = [cell.source for cell in original.cells]
    for cell in original.cells:
        cell.source = cell.source.replace("\n", "\r\n")
    path = tmp_path / f"05_a{suffix}"
    path.write_bytes(
        (notebooks.dumps(original) if suffix == ".ipynb" else notebook_to_text(original, "05")).encode()
    )
    notebook = _read_notebook(path)
    assert not any("\r" in cell.source for cell in notebook.cells)
    assert suffix == ".py" or [cell.source for cell in notebook.cells] == sources


def test_file_without_learner_name_gets_empty_submitter() -> None:
    assert identify_submitters(
        [SubmittedFile("05_a.ipynb", Path("05_a.ipynb"), "05_hands_on_psql.ipynb")]
    ) == [Submitter("")]


@pytest.mark.parametrize("empty", [[], None, ""])
def test_cell_with_wrongly_typed_empty_fields_is_read(tmp_path: Path, empty: Any) -> None:
    """Neovim's plugins write `"metadata": []`."""
    original = solved_notebook("00")
    document = json.loads(notebooks.dumps(original))
    document["cells"].append(
        {"cell_type": "code", "id": "new", "metadata": empty, "outputs": empty, "source": empty}
    )
    (tmp_path / "00_a.ipynb").write_text(json.dumps({**document, "metadata": empty}))
    notebook = notebooks.read(tmp_path / "00_a.ipynb")
    assert [cell.source for cell in notebook.cells] == [*(cell.source for cell in original.cells), ""]
