"""Names, archives and finds the *editions* of a lesson: its versions that differ in code or in what is optional.

A grader needs the lesson as the learner got it, for the exercises that count and for the cells that it puts back. So
`build` stamps each notebook with its edition, and archives the one that it replaces (`edition_archive.py`).
All editions share today's checks, except retired ones, whose notebooks aren't graded (`notebook_migration.py`).
"""

import hashlib
import json
import re
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import code_and_headings, detect_lesson, normalize_source
from aurora_lab.course.formats.edition_archive import (
    add_to_archive,
    archive_path,
    locate_editions,
    read_archived,
)
from aurora_lab.course.formats.lesson_source import ANSWER_PROMPT, strip_solution_markers
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.plaintext import notebook_to_text, read_lesson_file
from aurora_lab.course.left_out_lessons import adapt_cells
from aurora_lab.course.places import CourseError, CoursePaths, find_places

Answers = dict[str, str]
"""The source of each answer cell, by exercise id."""
RETIRED_EDITION_MESSAGE = (
    "This notebook is of a retired edition of the lesson, which the checks can't judge. With it in your folder of "
    "notebooks, run `aurora-lab`: that moves your answers into the current lesson."
)
ARCHIVE_HEADER = "# An earlier edition of lesson {lesson}, written by `aurora-lab build`.\n"


def name_edition(lesson: str, notebook: Notebook) -> str:
    """Return the name for a notebook as learners get it. Its prose doesn't count."""
    cells = [(mark, cell.source) for mark, cell in code_and_headings(notebook) if cell.cell_type == "code"]
    # Some notebooks have the comment above a prediction, too, which makes them no other edition.
    prompt = f"{ANSWER_PROMPT}\n"
    code = [
        (mark["id"], prompt + source.removeprefix(prompt) if mark["role"] == "prediction" else source)
        for mark, source in cells
    ]
    extras = notebooks.lesson_metadata(notebook).get("extras", [])
    return f"{lesson}-{hashlib.sha256(json.dumps([code, extras]).encode()).hexdigest()[:8]}"


def read_stamp(notebook: Notebook) -> str:
    """Return the edition that a notebook names, or ""."""
    return str(notebooks.lesson_metadata(notebook).get("edition") or "")


def read_edition(edition: CoursePaths, lesson: str) -> Notebook:
    """Return the lesson as learners got it. Raise CourseError or NotebookError."""
    notebook = read_archived(_locate(edition, lesson), edition.edition)
    if lesson in edition.course.builtin_lessons:
        adapt_cells(notebook.cells, edition)
    return notebook


def read_solved_edition(edition: CoursePaths, lesson: str) -> Notebook:
    """An archived one has only the answers. Raise CourseError or NotebookError, as in a course without `solutions/`."""
    return read_archived(_locate(edition, lesson, solved=True), edition.edition)


def _locate(edition: CoursePaths, lesson: str, *, solved: bool = False) -> Path:
    if not edition.edition:
        return edition.solved_notebook_path(lesson) if solved else edition.notebook_path(lesson)
    owner = edition.owner(lesson)
    folder = owner.solutions if solved else owner.lessons
    if path := locate_editions(folder, lesson).get(edition.edition):
        return path
    raise CourseError(f"In {folder}: edition {edition.edition} of lesson {lesson} isn't archived.")


def _read_shared(edition: CoursePaths, lesson: str) -> Notebook:
    """Like `read_edition`, but cached, so the result must not be changed."""
    path = _locate(edition, lesson)
    return _read_cached(path, edition.edition, path.stat().st_mtime_ns)


@lru_cache(32)
def _read_cached(path: Path, edition: str, _mtime_ns: int) -> Notebook:
    return read_archived(path, edition)


def list_editions(paths: CoursePaths, lesson: str) -> list[CoursePaths]:
    """Return the current edition, and then the archived ones, whose names imply no order. Raise CourseError."""
    archived = locate_editions(paths.owner(lesson).lessons, lesson)
    return [paths, *(replace(paths, edition=name) for name in sorted(archived))]


def select_edition(paths: CoursePaths, lesson: str, notebook: Notebook) -> CoursePaths:
    """Return the edition that a notebook names or, if the course has no such one, that resembles it most.

    Raise CourseError or NotebookError if the course's notebooks can't be read.
    """
    editions = list_editions(paths, lesson)
    if len(editions) == 1:
        return paths
    ids = {mark.get("id") for mark in map(notebooks.cell_mark, notebook.cells)} - {None}

    def has_all_cells(edition: CoursePaths) -> bool:
        return ids <= set(map(notebooks.lesson_cell_id, _read_shared(edition, lesson).cells))

    by_stamp = {
        edition.edition or read_stamp(_read_shared(paths, lesson)): edition for edition in reversed(editions)
    }
    stamped = by_stamp.get(stamp) if (stamp := read_stamp(notebook)) else None
    # If all cells are another edition's, somebody has pasted them in, or has picked a stamp with fewer exercises.
    if stamped and (has_all_cells(stamped) or not any(map(has_all_cells, editions))):
        return stamped

    def rank(edition: CoursePaths) -> tuple[int, ...]:
        original = _read_shared(edition, lesson)
        resemblance = _measure_resemblance(notebook, original)
        # A retired edition means no grade, so a tie or a few common cells must not select it.
        given = {cell.source for mark, cell in code_and_headings(original) if mark["role"] == "given"}
        is_in_use = not edition.is_retired
        return is_in_use or 2 * resemblance[0] > len(given), *resemblance, is_in_use

    return max(editions, key=rank)


def _measure_resemblance(notebook: Notebook, original: Notebook) -> tuple[int, ...]:
    """Compare the given cells, the exercises, what is optional, the code's words, its text, and last all lines.

    Editions may differ only by added cells, so having all of an edition's counts, too.
    """
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    submitted = {notebooks.lesson_cell_id(cell) for cell in cells}
    submitted |= {normalize_source(cell.source) for cell in cells}
    given: dict[str, bool] = {}
    exercises: dict[str, bool] = {}
    for mark, cell in code_and_headings(original):
        source = normalize_source(cell.source)
        is_submitted = mark["id"] in submitted or (mark["role"] != "answer" and source in submitted)
        if mark["role"] == "given":
            given[source] = is_submitted
        elif exercise := mark.get("exercise"):
            exercises[exercise] = exercises.get(exercise, False) or is_submitted
    lines, original_lines = (
        {line for cell in each.cells for line in cell.source.splitlines()} for each in (notebook, original)
    )
    extras = notebooks.lesson_metadata(notebook).get("extras")
    return (
        sum(given.values()),
        all(given.values()),
        sum(exercises.values()),
        all(exercises.values()),
        bool(extras) and extras == notebooks.lesson_metadata(original).get("extras"),
        -len(_list_words(original) - _list_words(notebook)) if all(exercises.values()) else 0,
        sum(source in submitted for source in given),
        len(lines & original_lines) if all(exercises.values()) else 0,
    )


def _list_words(notebook: Notebook) -> set[str]:
    """Return the words of the code without its comments. They include the variables that an answer has to set."""
    code = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "code")
    return set(re.findall(r"\w+", re.sub("#.*", "", code)))


def select_edition_of_file(paths: CoursePaths, lesson: str, path: Path) -> CoursePaths:
    """Like `select_edition`. If the file isn't a readable notebook, return the current edition."""
    with suppress(NotebookError, OSError):
        return select_edition(paths, lesson, read_lesson_file(path, is_open=True))
    return paths


def find_original(notebook: Notebook) -> Notebook:
    """Return the lesson as the learner got it, for reading only. Without a course's copy, the marks have to do."""
    marked = {notebooks.lesson_cell_id(cell): cell for cell in notebook.cells if notebooks.cell_mark(cell)}
    with suppress(CourseError, NotebookError, OSError):
        lesson = detect_lesson(notebook)
        original = _read_shared(select_edition(find_places(), lesson, notebook), lesson)
        if not marked or marked.keys() & set(map(notebooks.lesson_cell_id, original.cells)):
            return original
    return notebooks.from_cells({"cells": list(marked.values())})


def read_answers(notebook: Notebook) -> Answers:
    """Return the answers of a solved notebook. For a learner's, see `cell_roles.py`."""
    answers: Answers = {}
    for cell in notebook.cells:
        mark = notebooks.cell_mark(cell)
        if cell.cell_type == "code" and mark.get("role") == "answer":
            answers[mark.get("exercise", "")] = strip_solution_markers(cell.source)
    return answers


def read_solutions(edition: CoursePaths, lesson: str) -> Answers:
    """Raise CourseError or NotebookError, as in a course without `solutions/`."""
    return read_answers(read_solved_edition(edition, lesson))


def read_solution(edition: CoursePaths, exercise: str) -> str:
    """Return the solved answer cell of an exercise, or "" if there is none. Raise CourseError or NotebookError."""
    return read_solutions(edition, exercise.partition(".")[0]).get(exercise, "")


def archive_edition(paths: CoursePaths, lesson: str) -> Path:
    """Archive a lesson's built notebook and its solutions, unless the archive has them. Return the archive.

    Raise CourseError, NotebookError or OSError.
    """
    notebook = notebooks.read(paths.notebook_path(lesson))
    archived = {paths.lessons: notebook}
    with suppress(CourseError, NotebookError):
        solved = notebooks.read(paths.solved_notebook_path(lesson))
        # After a failed build, the solved notebook is still that of the edition before.
        if read_stamp(solved) == read_stamp(notebook):
            solved.cells = [
                cell for cell in solved.cells if notebooks.cell_mark(cell).get("role") == "answer"
            ]
            solved.metadata = {}
            archived[paths.solutions] = solved
    name = read_stamp(notebook) or name_edition(lesson, notebook)
    for folder, content in archived.items():
        if name not in locate_editions(folder, lesson):
            text = notebook_to_text(content, lesson, ARCHIVE_HEADER)
            add_to_archive(archive_path(folder, lesson), name, text)
    return archive_path(paths.lessons, lesson)
