"""Keeps the journal of a lesson's runs in step with the region's savepoints and the kernel's variables."""

import os
from collections.abc import Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field, replace
from typing import Any

from IPython.utils.capture import capture_output

from aurora_lab.common.changes import Preview, Verb
from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.kernel.definitions import (
    Namespace,
    cell_definitions,
    execute_definitions,
    without_pools,
)
from aurora_lab.course.kernel.quiet_run import execute_quietly
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.kernel.rerun import kernel_state, lesson_files
from aurora_lab.course.kernel.rerun.decision import can_roll_back
from aurora_lab.course.kernel.rerun.kernel_state import KernelState
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell, LessonCells
from aurora_lab.course.kernel.rerun.lesson_files import Contents
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.course.records.run_journal import (
    REPLAY_ROLE,
    CellRun,
    list_changes_of_added_cells,
    read_journal,
    read_latest_journal,
    write_journal,
)
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp


@dataclass(slots=True)
class ActiveRun:
    cell: LessonCell
    run: CellRun
    state: KernelState
    files: Contents
    sessions: set[int]
    connections: list[Any]
    is_in_place: bool
    """Whether the cell runs without a rollback, although it or a later cell has already run."""
    began: str = field(default_factory=iso_timestamp)


class History:
    """Its methods raise RegionError and OSError."""

    def __init__(self, shell: Any, home: Home, cells: LessonCells, show_progress: LineWriter) -> None:
        self._shell = shell
        self._home = home
        self._cells = cells
        self._savepoints = SavepointClient(home, cells.lesson, show_progress)
        self._undo_logs: dict[str, KernelState] = {}
        """By cell id, for the runs whose variables this kernel has."""
        self.active: ActiveRun | None = None
        self.restarted_at = iso_timestamp()
        """When the kernel or the region last started, which ended all connections."""

    def read(self) -> list[CellRun]:
        """Return the journal for the notebook's present cells. After a split, the parts share their run's savepoint."""
        journal = read_journal(self._home, self._cells.lesson)
        runs = []
        for run in journal:
            if (cell := self._cells.locate(run)) is None:
                continue
            if run.cell_id != cell.id and run.cell_id in self._undo_logs:
                self._undo_logs.setdefault(cell.id, self._undo_logs.pop(run.cell_id))
            parts = self._cells.list_parts(cell, run, journal)
            runs += [
                replace(run, cell_id=part.id, source=part.source if len(parts) > 1 else run.source)
                for part in parts
            ]
        return runs

    def find_first_undone(self, runs: Sequence[CellRun], cell: LessonCell) -> int | None:
        """Return the index of the first run of this cell or of a later one."""
        cells = (self._cells.cells[run.cell_id] for run in runs)
        return next((index for index, other in enumerate(cells) if other.index >= cell.index), None)

    def find_lost_connections(self, runs: Sequence[CellRun]) -> int | None:
        """If a restart has ended connections that these runs left open, return the index of the first run to repeat."""
        if not runs or not self._has_lost_connections(runs[-1]):
            return None
        # If a replay opened them, no run began then, and the whole journal is repeated.
        return next((index for index, run in enumerate(runs) if run.began_at(runs[-1].connected_since)), 0)

    def _has_lost_connections(self, run: CellRun) -> bool:
        """Return whether the connections that a run left are from before the last restart."""
        return run.leaves_connections and run.connected_since <= self.restarted_at

    def has_missing_records(self, runs: Sequence[CellRun]) -> bool:
        """Return whether some runs are older than the region's record of connections and metrics."""
        since = self._savepoints.fetch_history_start()
        return any(run.period[0] < since for run in runs if run.period)

    def preview(self, runs: Sequence[CellRun], first: int) -> tuple[Preview, int]:
        """Preview a rollback to `runs[first]`. Return the preview and the index of the actual target run.

        The target is earlier than `first` if cells have to reopen connections that the rollback or a restart has ended,
        or if the cell was split off below another.
        """
        self._savepoints.set_workload_tables(runs)
        preview = self._savepoints.preview([run.start for run in runs[first:]]) if runs[first:] else Preview()
        target = first
        if preview.changes or any(run.closes_sessions for run in runs[first:]):
            for index in reversed(range(first)):
                if runs[index].role == "answer":
                    break
                target = index if runs[index].opens_sessions else target
        lost = self.find_lost_connections(runs[:target])
        if lost is not None and can_roll_back(self._savepoints.preview([run.start for run in runs[lost:]])):
            target = lost
        # No savepoint lies between the parts of a split cell.
        while (
            0 < target < len(runs)
            and runs[target - 1].start == runs[target].start
            and runs[target - 1].changes_region
        ):
            target -= 1
        if target != first:
            earlier = self._savepoints.preview([run.start for run in runs[target:]])
            preview = earlier if target == lost else earlier._replace(changes=preview.changes)
        edits = lesson_files.find_outside_edits(self._cells.folder, (run.files for run in runs[target:]))
        by_cells = list_changes_of_added_cells(runs[target:])
        losses = (change for change in preview.losses if change not in by_cells)
        return preview._replace(losses=(*losses, *edits)), target

    def has_added_load(self, runs: Sequence[CellRun]) -> bool:
        """A pool's load makes auto scaling add readers, which a preview doesn't list as the cell's changes."""
        undo_logs = filter(None, (self._undo_logs.get(run.cell_id) for run in runs))
        return any(log.drops_connections() for log in undo_logs)

    def roll_back(
        self, runs: list[CellRun], first: int, target: int, preview: Preview
    ) -> tuple[list[CellRun], str]:
        """Go back to where `runs[first]` started. Return the remaining runs, and the savepoint of that point if any."""
        namespace = self._shell.user_ns
        adds_load = self.has_added_load(runs[first:])
        restart = bool(preview.changes) or adds_load or any(run.closes_sessions for run in runs[first:])
        if restart:
            for scenario in kernel_state.find_scenarios(namespace):
                scenario._before_rollback()
        accepted = {*preview.losses, *list_changes_of_added_cells(runs[target:])}
        self._savepoints.roll_back([run.start for run in runs[target:]], accepted, restart=restart)
        undo_log = self._undo_logs.get(runs[target].cell_id) or KernelState({}, {}, {})
        for run in reversed(runs[target:]):
            lesson_files.restore_files(self._cells.folder, run.files)
        self.undo_variables(runs[target:])
        if restart:
            with capture_output():
                undo_log.reconnect(namespace)
        kept = runs[:target]
        start = runs[target].start
        write_journal(self._home, self._cells.lesson, kept)
        for run in runs[target:first]:
            if not run.period or run.was_interrupted:  # It might never end.
                continue
            cell = self._cells.cells[run.cell_id]
            self.begin(cell, run.source, kept, start=start, is_replayed=run.is_replayed)
            with nullcontext() if cell.is_added else attributed_to(self._cells.lesson):
                error = execute_quietly(self._shell.transform_cell(run.source), namespace)
            kept = self.finish(has_failed=bool(error))
            start = ""
        return kept, start

    def supersede(self, runs: Sequence[CellRun]) -> None:
        """Drop these runs from the connection log. A cell that only connects gets no rollback to do this."""
        for run in runs:
            if run.period:
                self._savepoints.supersede(*run.period)

    def undo_variables(self, runs: Sequence[CellRun]) -> None:
        for run in reversed(runs):
            if (undo_log := self._undo_logs.pop(run.cell_id, None)) is not None:
                undo_log.restore(self._shell.user_ns)

    def list_unchanged_variables(self, cell_id: str) -> Namespace:
        """Return the variables that the cell's last run didn't set."""
        changed = self._undo_logs[cell_id].variables
        return {name: value for name, value in self._shell.user_ns.items() if name not in changed}

    def take_over_clock(self, runs: Sequence[CellRun]) -> None:
        """Set the clock back if another lesson has run since this one, and has left it at its own speed."""
        other = read_latest_journal(self._home)
        if other and other[0].exercise[:2] != self._cells.lesson:
            scale = runs[-1].clock_scale if runs else other[0].first_clock_scale
            if scale and scale != other[-1].clock_scale == client.fetch_clock_scale(self._home):
                client.call_lab_api(self._home, "scale", {"scale": scale})

    def resume(self, runs: Sequence[CellRun]) -> None:
        """Restore the definitions and values of the runs that an earlier kernel made."""
        namespace = self._shell.user_ns
        read_only_functions: set[str] = set()
        for cell in () if "lab" in namespace else self._list_replayed_cells():
            definitions = cell_definitions(cell.source, self._shell.transform_cell, read_only_functions)
            execute_definitions(definitions, namespace)
        missing = [run for run in runs if run.cell_id not in self._undo_logs]
        clients: dict[Scenario, Any] = {}
        knows_connections = any(run.leaves_connections for run in runs)
        pool_openers: set[str] = set()
        for run in missing:
            before = KernelState.capture(namespace)
            before.clients |= clients
            os.environ.update(run.environment)
            # Definitions may need the values, and would overwrite those that a later statement has changed.
            kernel_state.load_values(run.values, namespace)
            definitions = cell_definitions(run.source, self._shell.transform_cell, read_only_functions)
            if knows_connections:
                # A pool may have been closed since. One that was open comes back when its cells are repeated.
                definitions = without_pools(definitions, pool_openers)
            _, failed = execute_definitions(definitions, namespace)
            if "lab" in failed:  # Its import connects to the region. The next cell tries again.
                raise client.RegionError("The region didn't answer. Run this cell again.")
            kernel_state.load_values(run.values, namespace)
            self._undo_logs[run.cell_id] = before.undo_log(KernelState.capture(namespace))
            clients = kernel_state.load_clients(run.clients, namespace)
        for scenario, described in clients.items():
            # If the clients can't start, the lesson's next cell says why.
            with suppress(Exception), capture_output():
                scenario._after_rollback(described)
        if missing and (scale := runs[-1].clock_scale):  # A region starts with the default clock.
            client.call_lab_api(self._home, "scale", {"scale": scale})

    def _list_replayed_cells(self) -> list[LessonCell]:
        """Return the given cells above the learner's first run. A setup runs them without the journal."""
        if not (runs := self.read()):
            return []
        cells = self._cells.cells
        start = cells[runs[0].cell_id].index
        if runs[0].role == REPLAY_ROLE:
            later = [cell.index for cell in cells.values() if cell.role == "answer" and cell.index > start]
            start = min([*later, *(cells[run.cell_id].index for run in runs[1:])], default=start)
        return [cell for cell in cells.values() if cell.role == "given" and cell.index < start]

    def begin(
        self,
        cell: LessonCell,
        source: str,
        runs: list[CellRun],
        *,
        start: str = "",
        is_in_place: bool = False,
        is_replayed: bool = False,
    ) -> str:
        """Start a run after `runs`. Return the problem that keeps it from being undone later, if any."""
        namespace = self._shell.user_ns
        run = CellRun(cell.id, cell.role, cell.exercise, source, start, is_replayed=is_replayed)
        if runs:
            run.connected_since = runs[-1].connected_since
            run.clients = runs[-1].clients
        else:
            run.first_clock_scale = client.fetch_clock_scale(self._home)
        self._savepoints.set_workload_tables([*runs, run])
        problem = ""
        if not start:
            run.start, problem = self._savepoints.begin([earlier.start for earlier in runs])
        if not is_in_place:
            write_journal(self._home, self._cells.lesson, [*runs, run])
        self.active = ActiveRun(
            cell,
            run,
            KernelState.capture(namespace),
            lesson_files.read_files(self._cells.folder, self._cells.written_folders()),
            self.open_sessions(),
            kernel_state.find_open_connections(namespace),
            is_in_place,
        )
        return problem

    def finish(self, *, has_failed: bool = False, was_interrupted: bool = False) -> list[CellRun]:
        """Record what the active run has changed, and return the journal."""
        active, self.active = self.active, None
        assert active is not None, "a run has begun"
        run = active.run
        run.period = [active.began, iso_timestamp()]
        run.has_failed = has_failed
        run.was_interrupted = was_interrupted
        namespace = self._shell.user_ns
        state = KernelState.capture(namespace)
        undo_log = active.state.undo_log(state)
        if active.is_in_place and (earlier := self._undo_logs.get(run.cell_id)):
            undo_log.variables |= earlier.variables
        self._undo_logs[run.cell_id] = undo_log
        run.values = undo_log.assigned_values(namespace)
        run.environment = {name: os.environ[name] for name in undo_log.environment if name in os.environ}
        files = lesson_files.read_files(self._cells.folder, self._cells.written_folders())
        run.files = lesson_files.compare_files(active.files, files)
        # Background clients open and close sessions by themselves.
        sessions = active.sessions if state.clients else self.open_sessions()
        run.opens_sessions = len(sessions) > len(active.sessions)
        # A driver doesn't know that the server has ended a session until it uses the connection.
        has_lost_session = not active.sessions <= sessions
        run.closes_sessions = has_lost_session or not all(map(kernel_state.is_open, active.connections))
        run.clients = state.encode_clients()
        run.connected_since = self._find_connected_since(active, state, sessions)
        run.clock_scale = client.fetch_clock_scale(self._home)
        scenarios = kernel_state.find_scenarios(namespace)
        run.workload_tables = sorted({table for scenario in scenarios for table in scenario._workload_tables})
        changes = self._savepoints.finish(run.start)
        has_same_clients = (
            active.sessions and not run.opens_sessions and state.clients == active.state.clients
        )
        if run.role == "given" and run.workload_tables and has_same_clients:
            changes = tuple(change for change in changes if change.verb is not Verb.WRITTEN)
        run.changes_region = bool(changes or run.files or run.opens_sessions or run.closes_sessions)
        if active.cell.is_added and run.changes_region:
            run.user_changes = self._savepoints.preview([run.start]).losses
        runs = self.read()
        first = self.find_first_undone(runs, active.cell)
        before, after = (runs, []) if first is None else (runs[:first], runs[first:])
        later = [other for other in after if other.cell_id != run.cell_id]
        if active.is_in_place and after:
            # Its last run changed nothing. So for an undo, this run's changes come after those of the later cells.
            if run.changes_region:
                later.append(replace(run, cell_id=after[-1].cell_id, role="given", source="", values={}))
            run = replace(run, start=after[0].start, first_clock_scale=after[0].first_clock_scale)
            run.connected_since = after[0].connected_since
            run.clients = after[0].clients
        write_journal(self._home, self._cells.lesson, runs := [*before, run, *later])
        return runs

    def _find_connected_since(self, active: ActiveRun, state: KernelState, sessions: set[int]) -> str:
        """Return when the cell began that has to run again to reopen the kernel's connections, or "" if none has."""
        run = active.run  # It still has the previous run's value.
        if kernel_state.can_restart_clients(self._shell.user_ns):
            return ""
        if not (self.is_connected() if state.clients else sessions):
            return run.connected_since if self._has_lost_connections(run) else ""
        was_connected = active.sessions or any(active.state.clients.values())
        has_new_clients = any(
            scenario._has_independent_clients and clients != active.state.clients.get(scenario)
            for scenario, clients in state.clients.items()
        )
        keeps_earlier_connections = run.leaves_connections and was_connected and not has_new_clients
        return run.connected_since if keeps_earlier_connections else active.began

    def record_correction(self, source: str) -> None:
        """Count the assignments that have just run as a part of the last run."""
        *runs, last = self.read()
        values = self._undo_logs[last.cell_id].assigned_values(self._shell.user_ns)
        last = replace(last, source=source, values=values, period=[last.period[0], iso_timestamp()])
        write_journal(self._home, self._cells.lesson, [*runs, last])

    def is_connected(self) -> bool:
        info = self._home.info()
        return info is not None and kernel_state.is_connected(self._shell.user_ns, info.port)

    def open_sessions(self) -> set[int]:
        info = self._home.info()
        return kernel_state.open_sessions(info.port) if info else set()
