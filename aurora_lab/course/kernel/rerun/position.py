"""Finds the learner's position in a lesson, and the resource names that the lesson may still adopt."""

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from aurora_lab.common.home import Home
from aurora_lab.course.formats.answer_insertion import BLOCK
from aurora_lab.course.formats.cell_roles import code_lines
from aurora_lab.course.formats.lesson_source import is_optional_heading
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import REPLAY_ROLE, CellRun, journal_path


@dataclass(frozen=True, slots=True)
class Standing:
    """How the journal differs from a run from the top to an exercise's check."""

    answered_at: str = ""
    """When the answer's last run ended, if it has one."""
    is_edited: bool = False
    """Whether the saved answer is no longer the one that ran."""
    missing_lines: tuple[str, ...] = ()
    """The first line of each of the exercise's cells that has yet to run, if its answer has."""
    cells_to_run: tuple[str, ...] = ()
    """The ids of the exercise's cells from the first missing one on."""
    is_overtaken: bool = False
    """Whether a later cell has changed the region, or one of the check's variables."""
    has_gap: bool = False
    """Whether a cell above the answer hasn't run, or an earlier answer has failed its check."""


def find_standing(
    home: Home, cells: LessonCells, runs: Sequence[CellRun], exercise: str, variables: Collection[str]
) -> Standing:
    own = [cell for cell in cells.cells.values() if cell.exercise == exercise]
    answers = [cell for cell in own if cell.role == "answer"]
    real = [run for run in runs if run.role != REPLAY_ROLE]
    if not answers or not all(run.period for run in real[-1:]):  # The check is in a cell that is running.
        return Standing()
    ran = {run.cell_id: cells.cells[run.cell_id] for run in real}
    answered = [
        run
        for run in real
        if ran[run.cell_id] in answers and run.role == "answer" and run.period and not run.is_replayed
    ]
    entries = LessonRecord(home, cells.lesson).entries()
    # An empty answer stands for work that is missing, unless the learner has done it in a terminal.
    unsolved = {name for name in cells.texts if name != exercise and "passed" not in entries.get(name, {})}
    with_work = (
        cell
        for cell in cells.cells.values()
        if (code_lines(cell.source) and not cell.only_looks)
        or (cell.role == "answer" and cell.exercise in unsolved)
    )
    missing = [cell for cell in with_work if cell.id not in ran and not cell.is_added]
    # A replay has run the cells above the first one that the learner ran.
    start = 0 if real == runs else min((cell.index for cell in ran.values()), default=answers[0].index)
    begun = {cell.section for cell in (*ran.values(), *answers)}
    skipped = [
        cell
        for cell in missing
        if start <= cell.index < answers[0].index
        and (cell.section in begun or not is_optional_heading(cell.section))
    ]
    # A setup may have run any cell above the journal's first.
    first = min((cell.index for cell in ran.values()), default=answers[0].index)
    own_skipped = [
        cell for cell in skipped if cell in own and cell.section == answers[0].section and cell.index > first
    ]
    earlier = [
        entries.get(run.exercise, {})
        for run in real
        if run.role == "answer" and run.exercise != exercise and not run.is_replayed
    ]
    # The console's calls get into a cell after they have been made.
    edited = [
        ran[run.cell_id]
        for run in answered
        if cells.is_edited_since(run) and not BLOCK.search(ran[run.cell_id].source)
    ]
    unrun = own_skipped if answered else []
    if answered and not any(run.has_failed for run in real if ran[run.cell_id].index >= answers[0].index):
        unrun += [cell for cell in missing if cell in own and cell.index > ran[answered[-1].cell_id].index]
    unrun = [cell for cell in own if unrun and cell in (*unrun, *edited)]
    return Standing(
        answered_at=answered[-1].period[1] if answered else "",
        is_edited=bool(edited),
        missing_lines=tuple(quote_line(cell.source) for cell in unrun),
        cells_to_run=tuple(cell.id for cell in own if unrun and cell.index >= unrun[0].index),
        is_overtaken=any(
            ran[run.cell_id].index > own[-1].index and (run.changes_region or run.values.keys() & variables)
            for run in real
        ),
        has_gap=any(entry.get("last", {}).get("at", "") > entry.get("last_passed", "") for entry in earlier)
        or bool(skipped),
    )


def quote_line(source: str) -> str:
    return re.sub(r"^%%bash.*\n", "", source.strip()).partition("\n")[0]


def list_exercises_ahead(home: Home, cells: LessonCells, runs: Sequence[CellRun]) -> list[str]:
    """Return the current exercise and all later ones, or [] after a reset or the lesson's last cell."""
    has_ended = any(not cell.exercise for cell in map(cells.locate, runs) if cell)
    if has_ended or not journal_path(home, cells.lesson).exists():
        return []
    exercises = list(cells.texts)
    if not runs:
        return exercises
    latest = next((run for run in reversed(runs) if run.role != "given"), runs[0])
    cell = cells.locate(latest)
    position = exercises.index(cell.exercise) if cell else 0
    # Work in a terminal leaves no run, only a passed check. Older passes may be those of an earlier try.
    entries = LessonRecord(home, cells.lesson).entries()
    for index, name in enumerate(exercises):
        if latest.period and entries.get(name, {}).get("last_passed", "") > latest.period[0]:
            position = max(position, index + 1)
    return exercises[position:]


def list_adoptable(asked_names: Iterable[str], cells: LessonCells, ahead: Sequence[str]) -> list[str]:
    """Return the names that the exercises in `ahead` mention. A name that RDS generates matches any exercise."""

    def is_ahead(pattern: str) -> bool:
        name = pattern.partition(" in ")[0].rpartition(" ")[2].rstrip("*")
        mention = re.compile(rf"(?<![\w-]){re.escape(name)}(?![\w-])")
        exercises = [exercise for exercise, text in cells.texts.items() if mention.search(text)]
        return any(exercise in ahead for exercise in exercises or cells.texts)

    return list(filter(is_ahead, asked_names))
