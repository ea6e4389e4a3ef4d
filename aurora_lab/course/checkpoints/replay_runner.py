"""Runs a replay in a learner's region and folder, which may have been used before."""

import ast
import re
import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.checkpoints.replay import DEFINITIONS, INTRODUCTION, Replay, ReplayCell, to_python
from aurora_lab.course.formats.lesson_source import GIVEN
from aurora_lab.course.learner_files import list_files_set_aside
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.course.records.run_journal import read_journal, start_journal_after_replay, write_journal
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

WRITTEN_FILE = re.compile(
    r"""^(?:%%writefile |Path\(["'](?=[^"']*["']\)\.write_))(\w[\w./-]*)""", re.MULTILINE
)
ASSERT_DISCONNECTED = (
    "assert not __import__('importlib').import_module('aurora_lab.course.kernel.rerun.kernel_state')"
    ".is_connected(globals(), int(__import__('os').environ.get('PGPORT', 0)))"
)
"""Runs in the replay's kernel, and leaves no variable there."""
JOURNAL = "__import__('importlib').import_module('aurora_lab.course.checkpoints.replay_journal')"
BACKUP_FOLDER = "backups"
ERRORS_NOTICE = (
    "These errors occurred, so the setup may be incomplete. If one says that a name is taken, the lesson now uses "
    "what has that name. That's harmless if an earlier run of the lesson made it."
)

Executor = Callable[[str], str]
"""Runs code without showing its output, which would give answers away. Returns its error, or ""."""


def run_replay(
    replay: Replay,
    home: Home,
    folder: Path,
    execute: Executor,
    report: LineWriter,
    *,
    notebook: Path | None = None,
) -> list[str]:
    """Run the cells, and return their errors. `folder` is the kernel's. Raises OSError.

    With the learner's `notebook`, each cell can be undone later. That takes a kernel that runs nothing else.

    Each statement runs even if the one before it has failed: a snapshot or a group may exist from an earlier run.
    But raise CourseError if the lesson's first cell fails, because it checks that the others are safe to run.
    """
    _back_up_files(replay, folder, report)
    already_aside = list_files_set_aside(folder)
    connected_since = ""
    is_journaled = False
    journal_errors = []

    def begin_cell(cell: ReplayCell) -> None:
        if notebook:
            journal_errors.append(execute(f"{JOURNAL}.begin_cell{str(notebook), cell.id, cell.source}"))

    try:
        errors = _run_cells(replay, execute, report, begin_cell)
        if notebook and not any(journal_errors):
            is_journaled = not execute(f"{JOURNAL}.finish({str(notebook)!r})")
        # If the probe fails for another reason, the only cost is an offer to set the exercise up again.
        connected_since = iso_timestamp() if execute(ASSERT_DISCONNECTED) else ""
        return errors
    finally:
        if is_journaled:
            _mark_journal_as_replayed(home, replay)
        elif replay.answers:
            start_journal_after_replay(home, list(replay.answers)[-1], connected_since)
        if replay.solved:
            with suppress(RegionError):  # The cells' own errors say what is wrong with the region.
                ReplayRecord(home).record(replay.exercise.partition(".")[0], replay.solved)
        # The cell that renames a file says so, but its output is hidden.
        for path in sorted(list_files_set_aside(folder) - already_aside):
            report(f"The lesson needs the name of one of your files, so that file is now {path.name}.")


def report_errors(errors: Sequence[str], report: LineWriter) -> None:
    if errors:
        report("\n  ".join([ERRORS_NOTICE, *errors]))


def _mark_journal_as_replayed(home: Home, replay: Replay) -> None:
    """Also drop the solutions' results, which the learner's kernel would otherwise restore."""
    runs = read_journal(home, replay.exercise[:2])
    for run in runs:
        run.is_replayed = True
        run.values = {
            name: value for name, value in run.values.items() if name not in replay.hidden_variables
        }
        if run.role == "answer" and run.exercise not in replay.solved:
            run.source = ""
    write_journal(home, replay.exercise[:2], runs)


def _run_cells(
    replay: Replay, execute: Executor, report: LineWriter, begin_cell: Callable[[ReplayCell], None]
) -> list[str]:
    errors = []
    sections = list(dict.fromkeys(cell.section for cell in replay.cells if cell.role != DEFINITIONS))
    labels = {INTRODUCTION: "Starting the lesson", replay.exercise: f"Preparing {replay.exercise}"}
    reported = None
    for cell in replay.cells:
        if cell.role != DEFINITIONS and cell.section != reported:
            reported = cell.section
            label = labels.get(cell.section, f"Doing {cell.section}")
            report(f"({sections.index(cell.section) + 1}/{len(sections)}) {label} ...")
        begin_cell(cell)
        for statement in _split_into_statements(cell.source):
            error = execute(statement)
            if error and cell is replay.cells[0] and cell.role == GIVEN:
                raise CourseError(f"{replay.exercise} wasn't set up, because the first cell failed. {error}")
            # A definition may use a value that only its section's experiment creates.
            if error and cell.role != DEFINITIONS:
                errors.append(error)
    return errors


def _split_into_statements(source: str) -> list[str]:
    try:
        return [ast.unparse(statement) for statement in ast.parse(to_python(source)).body]
    except SyntaxError, ValueError:  # a learner's answer: the kernel reports the error
        return [source]


def _back_up_files(replay: Replay, folder: Path, report: LineWriter) -> None:
    """Back up the files that the replay would overwrite, unless they still match what one of its cells writes."""
    backups = folder / BACKUP_FOLDER / f"{datetime.now().astimezone():%Y-%m-%d-%H%M%S}"
    sources = "\n".join(cell.source for cell in replay.cells)
    for name in sorted(set(WRITTEN_FILE.findall(sources))):
        path = folder / name
        if not path.is_file():
            continue
        content = path.read_text(encoding="utf-8", errors="replace").strip()
        if not any(cell.source.partition("\n")[2].strip() == content for cell in replay.cells):
            (backups / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path, backups / name)
            report(f"The lesson's cells write {name}, so your version was copied to {backups}.")
