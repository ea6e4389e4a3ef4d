"""Counts a learner's exercises in each lesson, for the dashboard, attendance and the download of the notebooks."""

from dataclasses import dataclass

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import WORKSPACE_FOLDER_NAME
from aurora_lab.course.lesson_notebooks import find_filled_in
from aurora_lab.course.places import Catalog, CatalogEntry
from aurora_lab.course.records.lesson_record import LessonRecord, list_records
from aurora_lab.course.records.progress import ProgressLog


@dataclass(frozen=True, slots=True)
class LessonCounts:
    solved: tuple[str, ...] = ()
    """The learner's own passes, including optional exercises."""
    core_solved: int = 0
    filled_in: tuple[str, ...] = ()
    """The exercises whose cells have a move's solution. These aren't solved, even if an earlier answer passed."""
    is_done: bool = False
    """Whether each core exercise is solved or filled in."""


def count_core(entry: CatalogEntry) -> int:
    return len(entry.unsolved_required(()))


def count_lessons(home: Home, catalog: Catalog) -> dict[CatalogEntry, LessonCounts]:
    """Return the counts of the lessons that the learner has begun."""
    logged = ProgressLog(home).solved_exercises()
    recorded = {record.lesson for record in list_records(home)}
    by_moves = find_filled_in(home.folder.with_name(WORKSPACE_FOLDER_NAME), catalog)
    counts = {}
    for lesson in catalog:
        entries = LessonRecord(home, lesson.number).entries() if lesson.number in recorded else {}
        filled_in = [name for name in lesson.exercises if name in by_moves]
        solved = [
            name for name in lesson.unsolved(filled_in) if name in logged or "passed" in entries.get(name, ())
        ]
        if solved or filled_in or any(entry.keys() - {"evidence"} for entry in entries.values()):
            core_solved = len(set(solved) - lesson.optional_exercises)
            is_done = bool(lesson.exercises) and not lesson.unsolved_required([*solved, *filled_in])
            counts[lesson] = LessonCounts(tuple(solved), core_solved, tuple(filled_in), is_done)
    return counts
