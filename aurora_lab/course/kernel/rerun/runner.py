"""Before a lesson's cell runs again, takes the lesson back to where that cell started.

This module follows IPython's events. `decision.py` says what to do, `history.py` does it, and `messages.py` tells the
learner. The region's part is in `controlplane/savepoints/`.
"""

import ast
import os
import time
from collections.abc import Collection, Iterable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

import psutil
from botocore.exceptions import BotoCoreError, ClientError
from IPython.core.error import InputRejected

from aurora_lab.common.changes import Holding, Preview
from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.display.cards import Card, Status, build_undone_card, notice
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.console_calls import forget_calls_since
from aurora_lab.course.kernel.kernel_connection import connect_to_region
from aurora_lab.course.kernel.lesson_names import LessonNames, adopted_card, leftovers_card, taken_card
from aurora_lab.course.kernel.notebook_name import follow_rename
from aurora_lab.course.kernel.request_author import attributed_to, install_request_hook
from aurora_lab.course.kernel.rerun import kernel_state, messages
from aurora_lab.course.kernel.rerun.correction import plan_correction
from aurora_lab.course.kernel.rerun.decision import (
    Action,
    Rerun,
    can_roll_back,
    decide,
    is_sent_by_editor,
    may_need_rollback,
)
from aurora_lab.course.kernel.rerun.history import History
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell, LessonCells
from aurora_lab.course.kernel.rerun.position import (
    Standing,
    find_standing,
    list_adoptable,
    list_exercises_ahead,
    quote_line,
)
from aurora_lab.course.kernel.rerun.process_ids import replace_process_ids
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.course.records.run_journal import REPLAY_ROLE, CellRun
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

DATABASE_NOUNS = ("cluster", "instance", "DSQL cluster")
NO_SAVEPOINT = Preview(has_copy=False)


class CellNotRunError(InputRejected):
    def _render_traceback_(self) -> list[str]:
        return ["This cell wasn't run."]


@dataclass(frozen=True, slots=True)
class Question:
    """A rollback prompt. Rerunning the cell confirms it, unless another lesson cell has run or more would be lost."""

    cell_id: str
    preview: Preview
    is_run_all: bool

    def covers(self, cell: LessonCell, preview: Preview) -> bool:
        is_unchanged = can_roll_back(self.preview) == can_roll_back(preview)
        has_new_losses = not set(preview.losses) <= set(self.preview.losses)
        return cell.id == self.cell_id and is_unchanged and not has_new_losses


@dataclass(frozen=True, slots=True)
class Refusal:
    card: Card
    is_error: bool = True


class RunAllDetector:
    """Tells whether the editor has been sending the notebook's cells by itself, from the first one on."""

    def __init__(self) -> None:
        self._next_index: int | None = None
        self._sent = self._started = self._ended = 0.0

    def start_cell(self, sent: datetime, index: int | None) -> bool:
        """`index` counts the given cells and answers, and is None for other cells."""
        now = time.monotonic()
        if not is_sent_by_editor(sent.timestamp() - self._sent, now - self._started, now - self._ended):
            self._next_index = None
        self._sent = sent.timestamp()
        self._started = now
        # Empty cells and folded sections leave gaps.
        is_run_all = index is not None and self._next_index is not None and index >= self._next_index
        if index is not None:
            self._next_index = index + 1 if is_run_all or index == 0 else None
        return is_run_all

    def end_cell(self) -> None:
        self._ended = time.monotonic()


class CellRunner:
    """Follows the cells that an IPython shell runs for one lesson. Its creator registers `before_cell`."""

    def __init__(self, shell: Any, home: Home, cells: LessonCells, lesson: Lesson) -> None:
        self._shell = shell
        self._home = home
        self.cells = cells
        self.current_cell: LessonCell | None = None
        """The cell that is running or has just run, unless the lab can't undo it."""
        self._history = History(shell, home, cells, self._show_progress)
        self._names = LessonNames(home, lesson)
        self._lesson = lesson
        self._attribution = ExitStack()
        self._run_all = RunAllDetector()
        self._question: Question | None = None
        self._refusal: Refusal | None = None
        self._completed_cell = ""
        """The id of the lesson's last cell that this kernel ran, if it ran to its end."""
        self._correction: list[ast.stmt] | None = None
        self._status_display = ""
        """The id of the current cell's output that shows progress, and then the outcome."""
        self._shown_warnings: set[str] = set()
        self._has_resumed = False
        self._has_gone_on = False
        self._region = home.info()
        self._depth = 0
        install_request_hook()
        shell.ast_transformers.append(self)
        shell.events.register("post_run_cell", self._after_cell)

    def visit(self, node: ast.AST) -> ast.AST:
        """Stop or change the cell. IPython offers that only to AST transformers."""
        if self._refusal is not None:
            if self._refusal.is_error:
                raise CellNotRunError
            return ast.Module([], [])
        if self._correction is not None:
            return ast.Module(self._correction, [])
        if self._history.active is not None and self._history.active.run.role == "answer":
            for scenario in kernel_state.find_scenarios(self._shell.user_ns):
                new_ids = scenario._new_process_ids()
                if new_ids and (replaced := replace_process_ids(node, new_ids)):
                    self._show(messages.process_ids_card(replaced))
        return node

    def before_cell(self, info: Any) -> None:
        self._depth += 1
        if self._depth > 1:  # A cell magic runs its body.
            return
        self._status_display = ""
        request = self._shell.get_parent()
        metadata = request.get("metadata") or {}
        self.cells.path = follow_rename(self._shell) or self.cells.path
        cell = self.cells.identify(info.raw_cell, metadata)
        if cell is not None and cell.is_added and self._is_experiment(cell):
            cell = None
        self.current_cell = cell
        is_run_all = False
        if metadata.get("cellId"):  # An editor also sends requests of its own.
            is_run_all = self._run_all.start_cell(request["header"]["date"], cell.index if cell else None)
        # The region guards the cell's requests even if the rest fails.
        if cell is not None and not cell.is_added:
            self._attribution.enter_context(attributed_to(self.cells.lesson))
        try:
            self._follow_region()
            if cell is not None:
                self._prepare(cell, info.raw_cell, is_run_all=is_run_all)
            elif not self._has_resumed and (runs := self._history.read()):
                # A check or a prediction comes first.
                connect_to_region(self._home, os.environ)
                self._history.resume(runs)
                self._has_resumed = True
            if cell is None:
                # The learner may have solved the exercise in a terminal, and is now checking it.
                with suppress(RegionError):
                    self._claim(self._history.read())
            if self._names.adopted and metadata.get("cellId"):
                self._show(adopted_card(self.cells.lesson, self._names.adopted))
                self._names.adopted = []
        except KeyboardInterrupt:
            self._refusal = Refusal(notice("You interrupted the lab before this cell began. Run it again."))
        except (RegionError, OSError) as error:
            self._warn(str(error))

    def find_standing(self, exercise: str, variables: Collection[str]) -> Standing:
        standing = find_standing(self._home, self.cells, self._history.read(), exercise, variables)
        if standing.cells_to_run and not standing.is_overtaken:
            # The check's card offers to repeat the answer, so a cell above it needn't ask before it undoes that.
            self._question = Question(standing.cells_to_run[0], Preview(), is_run_all=False)
        return replace(standing, is_overtaken=False) if self._only_computes(exercise) else standing

    def _only_computes(self, exercise: str) -> bool:
        return exercise in self._lesson.exercises and self._lesson[exercise].only_computes

    def ask_to_go_back(self, exercise: str, title: str) -> Card:
        """Return the card of a check that later cells have overtaken. Running the answer confirms an undo."""
        answers = [
            cell for cell in self.cells.cells.values() if (cell.role, cell.exercise) == ("answer", exercise)
        ]
        cell = next((cell for cell in answers if not cell.is_added), answers[0])
        runs = self._history.read()
        first = self._history.find_first_undone(runs, cell) or 0
        preview, _ = self._history.preview(runs, first)
        self._question = Question(cell.id, preview, is_run_all=False) if can_roll_back(preview) else None
        later = _list_later_exercises(cell, runs[first:])
        return messages.overtaken_card(title, messages.question_card(cell, later, preview, is_skipped=False))

    def mark_undone(self, cells: Sequence[LessonCell]) -> None:
        """Send these cells, and new cards for their checks, to lesson_flow.js. Other editors ignore the update."""
        cards = {
            item.id: build_undone_card(item.id, item.title).mime_bundle()
            for item in self._lesson.exercises.values()
            if any((cell.role, cell.exercise) == ("answer", item.id) for cell in cells)
        }
        undone = {"cells": [cell.id for cell in cells], "cards": cards}
        transient = {"display_id": "aurora-lab-undone", "aurora_lab_undone": undone}
        self._shell.display_pub.publish({"text/plain": ""}, transient=transient, update=True)

    def list_unrun(self, exercises: Iterable[str]) -> list[str]:
        """Return the exercises whose answers have never run, or have been undone."""
        answered = {run.exercise for run in self._history.read() if run.role == "answer"}
        return [exercise for exercise in exercises if exercise not in answered]

    def has_runs(self) -> bool:
        return bool(self._history.read())

    def has_lost_sessions(self) -> bool:
        """Return whether cells have left connections open that have ended since."""
        runs = self._history.read()
        was_connected = bool(runs) and runs[-1].leaves_connections
        is_lost = self._history.find_lost_connections(runs) is not None
        return is_lost or (was_connected and not self._history.is_connected())

    def has_missing_records(self) -> bool:
        return self._history.has_missing_records(self._history.read())

    def go_on(self, exercise: str, report: LineWriter) -> Card | None:
        """After a restart, bring back what the runs so far had left in the kernel. Return a card if something lacks."""
        if self._only_computes(exercise):
            return None
        self._has_gone_on = True
        runs = self._history.read()
        if self._history.find_lost_connections(runs) is None:
            return messages.missing_records_card(exercise) if self.has_missing_records() else None
        return self._reconnect(exercise, runs, report)

    def _reconnect(self, exercise: str, runs: list[CellRun], report: LineWriter) -> Card | None:
        preview, target = self._history.preview(runs, len(runs))
        if target == len(runs):
            return messages.lost_connections_card(exercise, "")
        if preview.losses:
            return messages.outside_work_card(quote_line(runs[target].source), preview)
        report(messages.RECONNECTING)
        try:
            repeated, _ = self._history.roll_back(runs, len(runs), target, preview)
        except (RegionError, BotoCoreError, ClientError) as error:
            return messages.lost_connections_card(exercise, str(error))
        self._history.supersede(runs[target:])
        if sum(run.has_failed for run in repeated) > sum(run.has_failed for run in runs):
            return messages.lost_connections_card(exercise, messages.REPEAT_FAILED)
        report(messages.RECONNECTED)
        return None

    def _is_experiment(self, cell: LessonCell) -> bool:
        """Return whether an added cell is new above work that is done."""
        runs = self._history.read()
        first = self._history.find_first_undone(runs, cell)
        is_new = all(run.cell_id != cell.id for run in runs)
        return is_new and first is not None and any(run.changes_region for run in runs[first:])

    def _follow_region(self) -> None:
        """Reconnect after a crash or a restart, because another home's region may have taken the old address."""
        if (info := self._home.info()) is None:
            return
        if self._region is not None and (info != self._region or not psutil.pid_exists(info.pid)):
            info = connect_to_region(self._home, os.environ)
            self._history.restarted_at = iso_timestamp()
            self._has_gone_on = False
        self._region = info

    def _claim(self, runs: Sequence[CellRun]) -> list[Holding]:
        # A learner may look at their progress at any time, although that is the lesson's last cell.
        work = [run for run in runs if run.source.strip() != "lab.progress()"]
        ahead = list_exercises_ahead(self._home, self.cells, work)
        return self._names.claim(list_adoptable(self._lesson.asked_names, self.cells, ahead))

    def _starts_next_try(self, cell: LessonCell, runs: Sequence[CellRun]) -> bool:
        """Return whether this is the first cell of a lesson that has reached its last exercise, and has cleaned up."""
        if cell.index or any(item.noun in DATABASE_NOUNS for item in self._names.own):
            return False
        return len(list_exercises_ahead(self._home, self.cells, runs)) <= 1 < len(self.cells.texts)

    def _prepare(self, cell: LessonCell, source: str, *, is_run_all: bool) -> None:
        question, self._question = self._question, None
        if question is not None and question.cell_id == cell.id:
            # Only Run All rolls back to a cell that changed nothing, so treat the confirmation as part of Run All.
            is_run_all = is_run_all or question.is_run_all
        runs = self._history.read()
        if "lab" not in self._shell.user_ns:
            if not runs and "aurora_lab" not in source and not self._names.taken:
                return  # The learner has skipped the first cell, and the error will say so.
            connect_to_region(self._home, os.environ)
        if taken := self._claim(runs):
            self._refusal = Refusal(taken_card(self.cells.lesson, taken))
            return
        starts_lesson = cell.index == 0 and not runs and not self.cells.is_single_exercise
        if starts_lesson and self._names.own:
            self._show(leftovers_card(cell.exercise, self._names.own))
        if runs and cell.role == "answer" and not is_run_all and self._is_solved_by_setup(cell, runs):
            self._set_up_and_begin(cell, source, runs, question)
        else:
            self._go_back_and_begin(cell, source, runs, question, is_run_all=is_run_all)

    def _is_solved_by_setup(self, cell: LessonCell, runs: Sequence[CellRun]) -> bool:
        is_of_checkpoint = any(run.is_replayed for run in runs)
        return not (is_of_checkpoint or self._only_computes(cell.exercise)) and (
            ReplayRecord(self._home).has_solved(cell.exercise)
        )

    def _set_up_and_begin(
        self, cell: LessonCell, source: str, runs: list[CellRun], question: Question | None
    ) -> None:
        """A setup makes no savepoints, so only another one leads back to an exercise that it has solved."""
        self._history.resume(runs)
        self._has_resumed = True
        is_confirmed = bool(question and question.covers(cell, NO_SAVEPOINT))
        card = self._shell.user_ns["lab"].set_up(cell.exercise, delete_clusters=is_confirmed)
        if card.status is Status.PASS:
            self._begin(cell, source, self._history.read())
        else:
            self._question = Question(cell.id, NO_SAVEPOINT, is_run_all=False)
            self._refusal = Refusal(messages.setup_question_card(card))

    def _go_back_and_begin(
        self,
        cell: LessonCell,
        source: str,
        runs: list[CellRun],
        question: Question | None,
        *,
        is_run_all: bool,
    ) -> None:
        first = self._history.find_first_undone(runs, cell)
        self._history.take_over_clock(runs)
        if not self._has_resumed:
            self._history.resume(runs[:first])
            self._has_resumed = True
        if first is None:
            self._begin_next(cell, source, runs)
            return
        if not is_run_all and self._begin_correction(cell, source, runs):
            return
        undone = runs[first:]
        later = _list_later_exercises(cell, undone)
        starts_over = self._starts_next_try(cell, runs)
        has_to_reconnect = self._history.find_lost_connections(runs[:first]) is not None
        rerun = Rerun(
            # An added cell above other runs is more likely a look at their results.
            is_answer=cell.role == "answer" and not (cell.is_added and undone[-1].cell_id != cell.id),
            had_effects=starts_over or _may_have_effects(cell, undone),
            undone_had_effects=starts_over or has_to_reconnect or any(run.changes_region for run in undone),
            has_later_work=bool(later),
            is_first_cell=cell.index == 0,
            is_run_all=is_run_all,
        )
        if later and cell.role == "answer" and self._only_computes(cell.exercise):
            rerun = replace(rerun, is_answer=False, had_effects=False)
            ReplayRecord(self._home).discard([cell.exercise])
        preview, target = (
            self._history.preview(runs, first) if may_need_rollback(rerun) else (Preview(), first)
        )
        action = decide(
            replace(rerun, is_confirmed=bool(question and question.covers(cell, preview))), preview
        )
        if action is Action.ROLL_BACK:
            self._roll_back(cell, source, runs, first, target, preview)
        elif action in (Action.UNDO_VARIABLES, Action.RUN_WITHOUT_UNDO):
            if action is Action.RUN_WITHOUT_UNDO and preview.has_databases:
                self._show_status(messages.not_undone_card(cell, messages.explain_refusal(preview)))
            elif action is Action.UNDO_VARIABLES and later:
                self._show_status(
                    messages.undone_card(Preview(), later, has_later_runs=True, repeats_above=False)
                )
            self._history.undo_variables(undone)
            self._history.supersede(undone)
            if action is Action.UNDO_VARIABLES:
                self._mark_runs_undone(undone)
            self._begin(cell, source, runs[:first])
        elif action is Action.RUN_IN_PLACE:
            self._history.resume([run for run in runs if run.cell_id != cell.id])
            self._begin(cell, source, runs, is_in_place=True)
        else:
            self._history.resume(runs)
            self._question = Question(cell.id, preview, is_run_all)
            card = messages.question_card(cell, later, preview, is_skipped=action is Action.SKIP)
            self._refusal = Refusal(card, is_error=action is Action.ASK)

    def _begin_next(self, cell: LessonCell, source: str, runs: list[CellRun]) -> None:
        """In other editors, the next cell does what the button "Go on from here" does."""
        if runs and cell.exercise and not self._has_gone_on:
            if card := self.go_on(cell.exercise, lambda text: self._show_status(notice(text))):
                self._show_status(card)
            runs = self._history.read()
        self._begin(cell, source, runs)

    def _begin_correction(self, cell: LessonCell, source: str, runs: list[CellRun]) -> bool:
        """If the edit leaves the last run's experiment as it is, keep that run, and return True."""
        *earlier, last = runs
        is_current = self._completed_cell == cell.id == last.cell_id and last.period
        if cell.role == "answer" and is_current and last.changes_region:
            self._correction = plan_correction(
                self._shell.transform_cell(last.source),
                self._shell.transform_cell(source),
                [run.source for run in earlier],
                self._history.list_unchanged_variables(cell.id),
            )
        if self._correction is not None:
            self._show_status(notice(messages.CORRECTED))
        return self._correction is not None

    def _mark_runs_undone(self, undone: Sequence[CellRun]) -> None:
        ReplayRecord(self._home).discard(
            run.exercise for run in undone if run.role == "answer" and run.is_replayed
        )
        self.mark_undone([self.cells.cells[run.cell_id] for run in undone if run.role != REPLAY_ROLE])

    def _roll_back(  # noqa: PLR0917
        self, cell: LessonCell, source: str, runs: list[CellRun], first: int, target: int, preview: Preview
    ) -> None:
        self._completed_cell = ""
        had_load = self._history.has_added_load(runs[first:])
        if preview.changes or had_load:
            self._show_progress("Undoing this cell's last run ...")
        try:
            kept, start = self._history.roll_back(runs, first, target, preview)
        except (RegionError, BotoCoreError, ClientError) as error:  # A scenario's hooks call the AWS API.
            # The journal stays as it is, so the next run tries again.
            self._refusal = Refusal(messages.not_undone_card(cell, f"{error} Run this cell again."))
            return
        if preview.losses:
            forget_calls_since(self._home, int(runs[target].start) / 1e9)
        self._history.supersede(runs[target:])
        self._mark_runs_undone(runs[first:])
        later = _list_later_exercises(cell, runs[first:])
        if preview.changes or preview.kept or preview.losses or had_load or later:
            has_later_runs = any(run.cell_id != cell.id for run in runs[first:])
            self._show_status(
                messages.undone_card(
                    preview, later, has_later_runs=has_later_runs, repeats_above=target < first
                )
            )
        self._begin(cell, source, kept, start=start)

    def _begin(self, cell: LessonCell, source: str, runs: list[CellRun], **options: Any) -> None:
        had_status = bool(self._status_display)
        if problem := self._history.begin(cell, source, runs, **options):
            self._warn(messages.COPY_PROBLEMS[problem])
        elif self._status_display and not had_status:
            self._show_status(notice(messages.COPIED))

    def _after_cell(self, result: Any) -> None:
        if result is None or self._depth == 0:  # an empty cell has no pre_run_cell
            return
        self._depth -= 1
        if self._depth:
            return
        if self._refusal is not None:
            if self._refusal.is_error:  # Code with a syntax error never gets to `visit`.
                result.error_before_exec = CellNotRunError()
            self._show_status(self._refusal.card)
            self._refusal = None
        elif self._correction is not None:
            self._completed_cell = self._completed_cell if result.success else ""
            with suppress(OSError, KeyboardInterrupt):
                self._history.record_correction(result.info.raw_cell)
        elif self._history.active is not None:
            self._completed_cell = self._history.active.cell.id if result.success else ""
            if self._history.active.cell.is_added:  # What the exercise has asked for belongs to this run.
                with suppress(RegionError, OSError, KeyboardInterrupt):
                    self._claim(self._history.read())
            with suppress(RegionError, OSError, KeyboardInterrupt):
                was_interrupted = isinstance(result.error_in_exec, KeyboardInterrupt)
                self._history.finish(has_failed=not result.success, was_interrupted=was_interrupted)
        self._correction = None
        self._attribution.close()
        self._run_all.end_cell()

    def _warn(self, reason: str) -> None:
        if reason not in self._shown_warnings or self._status_display:
            self._shown_warnings.add(reason)
            self._show_status(notice(f"The lab won't be able to undo this cell. {reason}"))

    def _show_progress(self, text: str) -> None:
        self._show_status(notice(text, Status.PENDING))

    def _show_status(self, card: Card) -> None:
        is_update = bool(self._status_display)
        self._status_display = self._status_display or os.urandom(8).hex()
        transient = {"display_id": self._status_display}
        self._shell.display_pub.publish(card.mime_bundle(), transient=transient, update=is_update)

    def _show(self, card: Card) -> None:
        self._shell.display_pub.publish(card.mime_bundle())


def _may_have_effects(cell: LessonCell, undone: Sequence[CellRun]) -> bool:
    """Go by the cell's last run. If it has none, or that stopped early, there is no telling."""
    last = undone[0]
    if last.cell_id == cell.id:
        return last.changes_region or (last.has_failed and not cell.is_added)
    return not (cell.only_looks or last.role == REPLAY_ROLE)


def _list_later_exercises(cell: LessonCell, undone: Sequence[CellRun]) -> list[str]:
    """Return the exercises whose answers a rollback would undo, except those that the learner is working on."""
    later = (
        run.exercise
        for run in undone
        if run.role == "answer"
        and (run.exercise != cell.exercise or (cell.role == "given" and run.changes_region))
    )
    return list(dict.fromkeys(later))
