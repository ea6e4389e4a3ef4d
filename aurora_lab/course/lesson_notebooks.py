"""Finds a learner's notebook of a lesson by its content, because learners rename, copy and move their files."""

import json
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from aurora_lab.common.json_text import parse_json_object
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, is_single_exercise
from aurora_lab.course.formats.last_save import read_last_save
from aurora_lab.course.places import Catalog, CatalogEntry, read_catalog, read_catalog_entry
from aurora_lab.course.workspace import Workspace, list_notebooks, unused_path

Answers = frozenset[tuple[str, int]]
"""The exercise and the hash of each answer cell that isn't filled in."""


class _Summary(NamedTuple):
    lesson: str
    """Its number. A file that is damaged, or lacks the lesson's metadata, has its name here."""
    answers: Answers
    has_own_work: bool
    saved_at: int
    filled_in: frozenset[str] = frozenset()


def find_notebooks(folder: Path, lessons: Catalog) -> dict[str, Path]:
    """Return each lesson's notebook by its number: the one with the most answers, and of those the last saved.

    Without any work, it is the copy under the lesson's own name, which may not exist.
    """
    summaries = _summarize_all(folder)
    return {lesson.number: _choose(folder, lesson, summaries) for lesson in lessons}


def find_filled_in(folder: Path, lessons: Catalog) -> set[str]:
    """Return the exercises that have a checkpoint's answer in their lessons' notebooks."""
    with suppress(
        OSError
    ):  # A hub asks after each save of each learner, and searching is quicker than parsing.
        stats = ((path, path.stat()) for path in list_notebooks(folder))
        if not any(_has_checkpoint_trace(path, stat.st_mtime_ns, stat.st_size) for path, stat in stats):
            return set()
    summaries = _summarize_all(folder)
    paths = {_choose(folder, lesson, summaries) for lesson in lessons}
    return {exercise for path in paths & summaries.keys() for exercise in summaries[path].filled_in}


@lru_cache(16_384)
def _has_checkpoint_trace(path: Path, _saved_at: int, size: int) -> bool:
    is_small = size <= notebooks.MAX_NOTEBOOK_BYTES
    return is_small and any(map(read_last_save(path).content.__contains__, notebooks.CHECKPOINT_TRACES))


def _summarize_all(folder: Path) -> dict[Path, _Summary]:
    summaries = {}
    for path in list_notebooks(folder):
        with suppress(OSError):
            stat = path.stat()
            summaries[path] = _summarize(path, folder, stat.st_mtime_ns, stat.st_size)
    return summaries


def find_notebook(folder: Path, lesson: CatalogEntry) -> Path:
    return find_notebooks(folder, [lesson])[lesson.number]


def read_learner_catalog(lessons: Path, folder: Path | None) -> list[CatalogEntry]:
    """Like `read_catalog`, for a learner whose notebooks in `folder` may be renamed, or of an earlier edition.

    An exercise that is optional in their copy stays so, and the order and the titles are those of their copy.
    """
    catalog = read_catalog(lessons)
    if folder is None:
        return catalog
    paths = find_notebooks(folder, catalog)
    return [_adapt(entry, paths[entry.number], folder) for entry in catalog]


def count_answers(content: bytes, lesson: CatalogEntry) -> int:
    """Return how many answers the learner has written in a saved notebook."""
    with suppress(ValueError, RecursionError):
        return len(
            _read_answers(notebooks.from_cells(parse_json_object(content))) - _read_blank_answers(lesson)
        )
    return 0


def copy_filled_in(current: bytes, earlier: bytes) -> bytes:
    """Return an earlier save with the current one's version of each cell that is filled in in either."""
    with suppress(ValueError, RecursionError):
        content = parse_json_object(earlier)
        cells = {cell.id: cell for cell in notebooks.from_cells(parse_json_object(current)).cells}
        for saved, old in zip(content.get("cells", ()), notebooks.from_cells(content).cells, strict=False):
            new = cells.get(old.id) or notebooks.new_code_cell("", old.id)
            if notebooks.find_filled_in_exercise(old) or notebooks.find_filled_in_exercise(new):
                saved.update(source=new.source, metadata=new.metadata)
                earlier = json.dumps(content).encode()
    return earlier


def _read_answers(notebook: notebooks.Notebook) -> Answers:
    return frozenset(
        (mark.get("exercise", ""), hash(cell.source))
        for cell in notebook.cells
        if (mark := notebooks.cell_mark(cell)).get("role") == "answer"
        and not notebooks.find_filled_in_exercise(cell)
    )


def _read_blank_answers(lesson: CatalogEntry) -> Answers:
    return _summarize(lesson.path, lesson.path.parent, lesson.path.stat().st_mtime_ns, 0).answers


def _adapt(entry: CatalogEntry, path: Path, folder: Path) -> CatalogEntry:
    if not path.is_file():
        return entry
    entry = replace(entry, own_notebook=path.relative_to(folder).as_posix())
    own = read_catalog_entry(path, path.stat().st_mtime_ns)
    # A later edition may have added optional exercises.
    expected = [
        name for name in entry.exercises if name in own.exercises or name not in entry.optional_exercises
    ]
    if sorted(own.exercises) != sorted(expected):
        return entry
    optional = entry.optional_exercises.intersection(expected) | own.optional_exercises
    return replace(entry, exercises=own.exercises, optional_exercises=optional, titles=own.titles)


def _choose(folder: Path, lesson: CatalogEntry, summaries: dict[Path, _Summary]) -> Path:
    default = folder / lesson.path.name
    names = (lesson.number, default.name)
    copies = {path: summary for path, summary in summaries.items() if summary.lesson in names}
    if not copies and default in summaries:  # It has another lesson.
        return unused_path(folder, default.stem, default.suffix)
    if len(copies) < 2:
        return next(iter(copies), default)
    blank = _read_blank_answers(lesson)

    def rank(path: Path) -> tuple[int, ...]:
        copy = copies[path]
        return (len(copy.answers - blank), copy.saved_at) if copy.has_own_work else (-1, path == default)

    return max(copies, key=rank)


@lru_cache(16_384)
def _summarize(path: Path, folder: Path, saved_at: int, size: int) -> _Summary:
    """The time and the size are the cache's key. Raises OSError."""
    content = parse_json_object(read_last_save(path).content) if size <= notebooks.MAX_NOTEBOOK_BYTES else {}
    try:
        notebook = notebooks.from_cells(content)
        is_lesson = "lesson" in notebooks.lesson_metadata(notebook) and not is_single_exercise(notebook)
        lesson = detect_lesson(notebook) if is_lesson else path.name
        return _Summary(
            lesson,
            _read_answers(notebook),
            Workspace(folder).has_own_work(path),
            saved_at,
            notebooks.list_filled_in(notebook),
        )
    except ValueError, TypeError, KeyError, AttributeError, RecursionError:
        return _Summary(path.name, frozenset(), True, 0)
