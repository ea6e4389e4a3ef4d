"""Before a lesson's cell runs again, takes the lesson back to where that cell started.

The region makes a savepoint of the lesson's resources around each given cell and answer cell
(`controlplane/savepoints/`). `run_journal.py` lists the runs, and `kernel_state.py` undoes their variables.

    the cell                                            what happens first
    comes after all that have run                       nothing
    is given, and didn't change the region              nothing
    is an answer that only computes                     its own variables are undone
    any other, if no later exercise changed the region  a rollback
    any other                                           it doesn't run. A card asks, and running it again confirms
"""

from __future__ import annotations

import ast
import builtins
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from IPython.core.error import InputRejected
from IPython.utils.capture import capture_output

from aurora_lab.common.home import LESSON_APP_ID_PREFIX, Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.formats.answer_insertion import BLOCK
from aurora_lab.course.kernel.definitions import cell_definitions, execute_definitions
from aurora_lab.course.kernel.kernel_connection import connect_to_region
from aurora_lab.course.kernel.rerun import kernel_state
from aurora_lab.course.kernel.rerun.kernel_state import KernelState
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell, LessonCells
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import CellRun, read_journal, write_journal
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError

REQUEST_TIMEOUT_SECONDS = 600.0
"""The region has its own stall timeout for a rollback."""
NUMBER = re.compile(r"\b[0-9]{1,10}\b")


class CellNotRunError(InputRejected):
    def _render_traceback_(self) -> list[str]:
        return ["This cell wasn't run."]


@dataclass(slots=True)
class ActiveRun:
    run: CellRun
    state: KernelState
    files: dict[str, str]
    sessions: set[int]
    connections: list[Any]
    has_background_writes: bool = False
    is_out_of_order: bool = False
    """Whether it runs without a rollback, although later cells have run."""


class CellRunner:
    """Follows the cells that an IPython shell runs for one lesson. Its creator registers `before_cell`."""

    def __init__(self, shell: Any, home: Home, cells: LessonCells) -> None:
        self._shell, self._home, self._cells = shell, home, cells
        self._undo_logs: dict[str, KernelState] = {}
        """By cell id, for the runs of this kernel."""
        self._active: ActiveRun | None = None
        self._question: Card | None = None
        self._asked_cell = ""
        self._has_resumed = self._has_warned = False
        self._depth = 0
        self._source = ""
        os.environ["AWS_SDK_UA_APP_ID"] = LESSON_APP_ID_PREFIX + cells.lesson
        shell.ast_transformers.append(self)
        shell.events.register("post_run_cell", self._after_cell)

    def has_run(self, source: str) -> bool:
        """Return whether the cell that is about to run, or a later one, has run before."""
        cell = self._identify(source)
        return cell is not None and self._first_undone(self._journal(), cell) is not None

    def visit(self, node: ast.AST) -> ast.AST:
        """Stop the cell if there is a question. IPython offers that only to AST transformers."""
        if self._question is not None:
            raise CellNotRunError
        if self._active is not None and self._active.run.role == "answer":
            for scenario in kernel_state.find_scenarios(self._shell.user_ns):
                _replace_numbers(node, scenario._new_process_ids())
        return node

    def before_cell(self, info: Any) -> None:
        self._depth += 1
        if self._depth > 1:  # A cell magic runs its body.
            return
        asked_cell, self._asked_cell = self._asked_cell, ""
        cell, self._source = self._identify(info.raw_cell), info.raw_cell
        try:
            if cell is not None:
                self._prepare(cell, is_confirmed=asked_cell == cell.id)
            elif not self._has_resumed and (runs := self._journal()):  # A check or a prediction comes first.
                self._has_resumed = True
                connect_to_region(self._home, os.environ)
                self._resume(runs, until=None)
        except KeyboardInterrupt:
            self._question = Card(
                Status.INFO, "You interrupted the lab before this cell began. Run it again."
            )
        except (RegionError, OSError) as error:
            if not self._has_warned:
                self._has_warned = True
                self._show(
                    Card(Status.INFO, "", (("", f"The lab won't be able to undo this cell. {error}"),))
                )

    def _identify(self, source: str) -> LessonCell | None:
        metadata = self._shell.get_parent().get("metadata") or {}
        return self._cells.identify(source, str(metadata.get("cellId") or ""))

    def _prepare(self, cell: LessonCell, *, is_confirmed: bool) -> None:
        runs = self._journal()
        if "lab" not in self._shell.user_ns:
            if not runs and "aurora_lab" not in self._source:
                return  # The learner has skipped the first cell, and the error will say so.
            connect_to_region(self._home, os.environ)
        first = self._first_undone(runs, cell)
        if not self._has_resumed:
            self._has_resumed = True
            self._resume(runs, until=first)
        if first is None:
            self._begin(cell, runs)
        elif not self._needs_rollback(cell, runs[first]):
            if cell.role == "answer" and (undo_log := self._undo_logs.get(cell.id)):
                undo_log.restore(self._shell.user_ns)
            self._resume(runs, until=None)
            self._begin(cell, runs, is_out_of_order=True)
        else:
            self._go_back(cell, runs, first, is_confirmed=is_confirmed)

    def _first_undone(self, runs: Sequence[CellRun], cell: LessonCell) -> int | None:
        """Return the index of the first run of this cell or of a later one."""
        positions = (self._cells.cells[run.cell_id].position for run in runs)
        return next((index for index, position in enumerate(positions) if position >= cell.position), None)

    def _needs_rollback(self, cell: LessonCell, first: CellRun) -> bool:
        has_changed_region = first.cell_id == cell.id and first.changes_region
        if cell.role == "given":
            return has_changed_region
        return has_changed_region or not _only_computes(self._shell.transform_cell(self._source))

    def _go_back(self, cell: LessonCell, runs: list[CellRun], first: int, *, is_confirmed: bool) -> None:
        try:
            changes = self._request("compare", runs[first].start)["changes"]
            if not changes and any(run.closes_sessions for run in runs[first:]):
                changes = ["closed a connection"]
            if changes and not is_confirmed and (later := self._later_work(cell, runs, first)):
                self._resume(runs, until=None)
                self._asked_cell, self._question = cell.id, _question_card(cell, later, changes)
            elif changes or any(run.changes_region for run in runs[first:]):
                self._roll_back(cell, runs, first, changes)
            else:
                self._undo_in_kernel([run for run in runs if run.cell_id == cell.id])
                self._resume(runs, until=None)
                self._begin(cell, runs, is_out_of_order=True)
        except RegionError as error:
            advice = (
                f' `lab.set_up("{cell.exercise}")` builds its starting point anew.' if cell.exercise else ""
            )
            self._show(
                Card(Status.INFO, "", (("", f"The lab can't undo this cell's last run. {error}{advice}"),))
            )
            self._begin(cell, runs[:first])

    def _later_work(self, cell: LessonCell, runs: Sequence[CellRun], first: int) -> list[str]:
        """Return the other exercises whose work a rollback would discard."""
        later = [run for run in runs[first:] if run.role == "answer" and run.cell_id != cell.id]
        worked_on = [run.exercise for run in later if run.changes_region]
        # Work in the console or in a terminal leaves no run behind, but may have passed its check.
        entries = LessonRecord(self._home, self._cells.lesson).entries()
        passed = [
            other.exercise
            for other in self._cells.cells.values()
            if other.role == "answer"
            and other.position > cell.position
            and "passed" in entries.get(other.exercise, {})
        ]
        is_changed_outside = any(
            run.start != previous.end for previous, run in zip(runs[first:], runs[first + 1 :], strict=False)
        )
        if passed and not worked_on and (is_changed_outside or self._has_changed_since(runs[-1].end)):
            return passed[:1]
        return worked_on

    def _has_changed_since(self, savepoint: str) -> bool:
        return not savepoint or bool(self._request("compare", savepoint)["changes"])

    def _roll_back(self, cell: LessonCell, runs: list[CellRun], first: int, changes: Sequence[str]) -> None:
        namespace, target = self._shell.user_ns, first
        for index in reversed(range(first) if changes else ()):
            if runs[index].role == "answer":
                break
            target = index if runs[index].opens_sessions else target
        display = (
            self._show(Card(Status.PENDING, "", (("", "Undoing this cell's last run ..."),)))
            if changes
            else ""
        )
        for scenario in kernel_state.find_scenarios(namespace) if changes else ():
            scenario._before_rollback()
        self._request("roll-back", runs[target].start, end_sessions=bool(changes))
        undo_log = self._undo_logs.get(runs[target].cell_id) or KernelState({}, {}, {})
        self._undo_in_kernel(runs[target:])
        if changes:
            with capture_output():
                undo_log.reconnect(namespace)
        kept, start, source = runs[:target], runs[target].start, self._source
        write_journal(self._home, self._cells.lesson, kept)
        for run in runs[target:first]:
            self._source = run.source
            self._begin(self._cells.cells[run.cell_id], kept, start=start)
            with suppress(Exception), capture_output():  # Some given cells fail on purpose.
                exec(compile(self._shell.transform_cell(run.source), "<given cell>", "exec"), namespace)
            kept, start = self._finish(), ""
        self._source = source
        self._begin(cell, kept, start=start)
        if changes:
            self._show(_undone_card(changes, has_later_runs=len(runs) > first + 1), display)

    def _undo_in_kernel(self, runs: Sequence[CellRun]) -> None:
        for run in reversed(runs):
            kernel_state.restore_files(run.files_before)
            if (undo_log := self._undo_logs.pop(run.cell_id, None)) is not None:
                undo_log.restore(self._shell.user_ns)

    def _resume(self, runs: Sequence[CellRun], until: int | None) -> None:
        """Restore the definitions and values of the runs that an earlier kernel made."""
        namespace, read_only_functions = self._shell.user_ns, set[str]()
        missing = [run for run in runs[:until] if run.cell_id not in self._undo_logs]
        for run in missing:
            before = KernelState.capture(namespace)
            os.environ.update(run.environment)
            # Definitions may need the values, and would overwrite those that a later statement has changed.
            kernel_state.load_values(run.values, namespace)
            execute_definitions(
                cell_definitions(run.source, self._shell.transform_cell, read_only_functions), namespace
            )
            kernel_state.load_values(run.values, namespace)
            self._undo_logs[run.cell_id] = before.undo_log(KernelState.capture(namespace))
        if missing and (scale := runs[:until][-1].clock_scale):  # A region starts with the default clock.
            client.call_lab_api(self._home, "scale", {"scale": scale})

    def _begin(
        self, cell: LessonCell, runs: list[CellRun], *, start: str = "", is_out_of_order: bool = False
    ) -> None:
        last = runs[-1].end if runs else ""
        start = start or self._request("create", last, runs)["id"]
        run = CellRun(cell.id, cell.role, cell.exercise, self._source, start)
        if last and cell.role == "answer" and not is_out_of_order and BLOCK.search(self._source):
            run.start = last  # Its calls were already made in the console.
        self._active = ActiveRun(
            run,
            KernelState.capture(self._shell.user_ns),
            kernel_state.read_files(self._cells.folders()),
            self._open_sessions(),
            kernel_state.find_open_connections(self._shell.user_ns),
            has_background_writes=bool(last) and start != last and bool(self._open_sessions()),
            is_out_of_order=is_out_of_order,
        )
        if not is_out_of_order:
            write_journal(self._home, self._cells.lesson, [*runs, run])

    def _after_cell(self, result: Any) -> None:
        if result is None or self._depth == 0:  # an empty cell has no pre_run_cell
            return
        self._depth -= 1
        if self._depth:
            return
        if (question := self._question) is not None:
            self._question = None
            self._show(question)
        elif self._active is not None:
            with suppress(RegionError, OSError, KeyboardInterrupt):
                self._finish()

    def _finish(self) -> list[CellRun]:
        """Record what the active run has changed, and return the journal."""
        active, self._active = self._active, None
        assert active is not None, "a run has begun"
        run, namespace, runs = active.run, self._shell.user_ns, self._journal()
        state = KernelState.capture(namespace)
        undo_log = self._undo_logs[run.cell_id] = active.state.undo_log(state)
        run.values = undo_log.assigned_values(namespace)
        run.environment = {name: os.environ[name] for name in undo_log.environment if name in os.environ}
        files = kernel_state.read_files(self._cells.folders())
        run.files_before = {name: active.files.get(name) for name, _ in active.files.items() ^ files.items()}
        run.opens_sessions = not state.clients and len(self._open_sessions()) > len(active.sessions)
        run.closes_sessions = not all(map(kernel_state.is_open, active.connections))
        run.clock_scale = client.fetch_clock_scale(self._home)
        changes = self._request("compare", run.start)["changes"]
        if run.role == "given" and active.has_background_writes and not run.opens_sessions:
            changes = [change for change in changes if not change.startswith("wrote to")]
        run.changes_region = bool(changes or run.files_before or run.opens_sessions or run.closes_sessions)
        first = self._first_undone(runs, self._cells.cells[run.cell_id])
        before, after = (runs, []) if first is None else (runs[:first], runs[first:])
        after = [other for other in after if other.cell_id != run.cell_id]
        if active.is_out_of_order and not run.changes_region:
            run.start = run.end = after[0].start if after else run.start
        else:
            after = []  # Their savepoints lack this run's changes.
            with suppress(RegionError):
                run.end = self._request("create", run.start, [*before, run])["id"]
        write_journal(self._home, self._cells.lesson, runs := [*before, run, *after])
        return runs

    def _open_sessions(self) -> set[int]:
        info = self._home.info()
        return kernel_state.open_sessions({info.port, 3306} if info else ())

    def _journal(self) -> list[CellRun]:
        return [
            run for run in read_journal(self._home, self._cells.lesson) if run.cell_id in self._cells.cells
        ]

    def _request(self, action: str, savepoint: str, keep: Sequence[CellRun] = (), **options: bool) -> Any:
        sources = [self._source, *(run.source for run in self._journal())]
        body = {
            "action": action,
            "lesson": self._cells.lesson,
            "names": self._cells.database_names(
                *(block["code"] for source in sources for block in BLOCK.finditer(source))
            ),
            "id": savepoint,
            "keep": [name for run in keep for name in (run.start, run.end)],
            **options,
        }
        return client.call_lab_api(self._home, "savepoints", body, REQUEST_TIMEOUT_SECONDS)

    def _show(self, card: Card, replacing: str = "") -> str:
        display_id = replacing or os.urandom(8).hex()
        self._shell.display_pub.publish(
            card.mime_bundle(), transient={"display_id": display_id}, update=bool(replacing)
        )
        return display_id


def _only_computes(python: str) -> bool:
    """Return whether a cell calls nothing but built-in functions, and so can't depend on the region."""
    try:
        calls = [node.func for node in ast.walk(ast.parse(python)) if isinstance(node, ast.Call)]
    except (SyntaxError, ValueError):
        return True  # It won't run.
    return all(isinstance(call, ast.Name) and hasattr(builtins, call.id) for call in calls)


def _replace_numbers(tree: ast.AST, replacements: Mapping[int, int]) -> None:
    """Update the process IDs that a learner has copied from an output before a rollback, as the grader does."""
    for node in ast.walk(tree) if replacements else ():
        if isinstance(node, ast.Constant) and type(node.value) is int:
            node.value = replacements.get(node.value, node.value)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.value = NUMBER.sub(lambda match: str(replacements.get(int(match[0]), match[0])), node.value)


def _undone_card(changes: Sequence[str], *, has_later_runs: bool) -> Card:
    later = " Run the cells below again, too." if has_later_runs else ""
    return Card(Status.INFO, "", (("Undone first", f"{', '.join(changes)}.{later}"),))


def _question_card(cell: LessonCell, later: Sequence[str], changes: Sequence[str]) -> Card:
    place = cell.exercise if cell.role == "answer" else "this cell"
    exercises = later[0] if len(later) == 1 else f"{later[0]} to {later[-1]}"
    rows = (
        (
            "That undoes",
            f"what you did in {exercises}: {', '.join(changes)}. Your answers and your progress stay.",
        ),
        ("To go back", "Run this cell again."),
        ("To go on", f"Skip it, and continue after {later[-1]}. Its variables are still defined."),
    )
    return Card(Status.INFO, f"Go back to {place}?", rows, rerun_button="Go back and run this cell")
