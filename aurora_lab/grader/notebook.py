"""Grades one submission under pytest: restores it, runs it in a kernel that is replaced if it's lost, and judges it."""

from __future__ import annotations

import importlib
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from typing import Any

from aurora_lab.course import light_schema  # noqa: F401 - before what imports jsonschema

# isort: split

import pytest
from nbval.plugin import IPyNbCell, IPyNbFile, NbCellError  # type: ignore[import-untyped]

from aurora_lab.course import notebooks
from aurora_lab.course.answer_transcript import AnswerTranscript, format_outputs
from aurora_lab.course.answers import CodeCell, ExerciseBlock, merge_answers
from aurora_lab.course.cell_matching import detect_lesson
from aurora_lab.course.exercises import CheckLoadError, Exercise, Lesson, Wrong, load_lesson
from aurora_lab.course.lesson_source import LEARNER_ROLES
from aurora_lab.course.notebooks import NotebookError
from aurora_lab.course.own_words import build_word_substitution, parse_submission_key, write_lesson_variant
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.course.solution_fallback import SOLUTION_ROLE, build_handover_cell, load_solution_blocks
from aurora_lab.course.verdicts import NOT_AVAILABLE, REGION_GONE, TOO_SLOW, Verdict, run_check
from aurora_lab.emulator.runtime.environment import isolated_environment
from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.grader.borrowed import borrow
from aurora_lab.grader.confinement import MEBIBYTE, Limits
from aurora_lab.grader.copied import CopiedValues
from aurora_lab.grader.forked import Shared
from aurora_lab.grader.fresh_region import GRADING_SCALE, FreshRegion, fresh_region
from aurora_lab.grader.guest import Guest
from aurora_lab.grader.items import UNTOUCHED, ExerciseItem, RestItem, StoppedError, UnreadableItem, WrongItem
from aurora_lab.grader.kernel import GradingKernel, KernelDiedError, TooLoudError, one_line
from aurora_lab.grader.keys import HAS_RESULT, ITEM_PLACES, REPORT
from aurora_lab.grader.pending import Waiter
from aurora_lab.grader.sandbox import choose

IDLE_SECONDS = 5
"""How long a cell that was interrupted may take to end its child processes."""
SOLVED_STARTS_SECONDS = 400.0
"""How long after its start a grading may still repeat an exercise that failed after another one."""
SOLVED_CELL_SECONDS = 120.0
"""The limit for a cell of the solution. It's long, so that a slow machine costs the learner nothing."""
TIMEOUT = re.compile(r"time(d |-)?out|max attempts exceeded", re.IGNORECASE)
"""What errors say that a slow machine may cause: of Python, boto3's waiters and PostgreSQL's clients."""
PREDICTION = re.compile(r"(?:\s*+(?:#.*+|lab\.predict\([^()]*+\)))*+\s*+")
"""A prediction cell with no other code in it."""
KERNEL_DIED, TOO_LOUD, NOT_BEGUN = "kernel-died", "too-loud", "not-begun"


def load_more() -> None:
    """Read what the first notebook would read. The fork server calls this, for children that each grade some."""
    notebooks.loads(notebooks.dumps(notebooks.new_notebook()))
    importlib.import_module("aurora_lab.grader.container_sandbox")
    # Plugins that pytest always has.
    for name in ("unittest", "skipping", "junitxml", "threadexception", "warnings"):
        importlib.import_module(f"_pytest.{name}")


class GradedNotebook(IPyNbFile):  # type: ignore[misc]
    kernel: GradingKernel | None = None
    region: FreshRegion
    guest: Guest
    lesson: Lesson
    trouble = ""
    """Why it cannot be run."""
    change: Callable[[str], str] = staticmethod(str)
    """Puts a learner's own words into the lesson's texts."""
    solved: Callable[[], list[ExerciseBlock]]
    """The solved lesson. Raises CourseError if there is none."""
    _usual_seconds = 0.0
    """The limit for a cell, unless its exercise asks for more."""
    unsolved = ""
    """The first exercise that failed since the region was as the solved lesson leaves it."""
    in_doubt = False
    """Whether the machine, and not the learner, may be why an exercise isn't solved."""
    given_failed = False
    """Whether one of the lesson's own cells has failed before the current answer."""

    def collect(self) -> Iterable[pytest.Item]:
        """The exercises in the lesson's order; with `--prove`, before each its wrong answers."""
        for place, item in enumerate(self._items()):
            item.stash[ITEM_PLACES] = place
            item.stash[HAS_RESULT] = not isinstance(item, RestItem)
            yield item

    def _items(self) -> Iterator[pytest.Item]:
        try:
            self.nb = notebooks.read(self.path)
        except NotebookError as error:
            self.trouble, self.nb = str(error), notebooks.new_notebook()
        number = self._number()
        try:
            places = self._places(number)
            self.lesson = load_lesson(places.checks_path(number))
            handed_out = notebooks.read(places.notebook_path(number))
        except CourseError as error:
            unknown = (
                f"{self.path.name} does not say of which lesson it is. Name it as it was handed out, or name "
                "the lesson with --lesson (in pytest: --grade-lesson)."
            )
            self.trouble = self.trouble or (str(error) if isinstance(error, CheckLoadError) else unknown)
            yield UnreadableItem.from_parent(self, name=self.path.stem, exercise=None)
            return
        self.solved = lambda: load_solution_blocks(find_places(), number, handed_out, self.change)
        self.bare = {block.exercise: block.answer for block in merge_answers(handed_out, handed_out)}
        try:
            self.blocks = merge_answers(self.nb, handed_out)
            borrow(self.blocks, [cell.source for cell in self.nb.cells if cell.cell_type == "code"])
        except (AttributeError, KeyError, TypeError, ValueError) as error:
            self.trouble = (
                f"{self.path.name} has cells that no notebook has ({type(error).__name__}: {error})."
            )
        if self.trouble:
            for exercise in self.lesson.exercises.values():
                name = f"{exercise.id} {exercise.title}"
                yield UnreadableItem.from_parent(self, name=name, exercise=exercise)
            return
        yield from self._exercises()

    def _places(self, lesson: str) -> CoursePaths:
        """The course; if the file's name has the key of a learner's own words, the lesson with these words."""
        places = find_places()
        if (key := parse_submission_key(self.path)) is None:
            return places
        self.change = build_word_substitution(places.checks, lesson, key)
        own = CoursePaths(self.path.parent / "own")
        write_lesson_variant(places, lesson, key, own)
        return own

    def _number(self) -> str:
        """The lesson's number, from the grader, the notebook's cells or its name."""
        return str(self.config.option.grade_lesson or detect_lesson(self.nb, self.path.name) or "unknown")

    def _exercises(self) -> Iterator[pytest.Item]:
        last = self.config.option.grade_until
        filled_in = {
            notebooks.cell_mark(cell).get("exercise")
            for cell in self.nb.cells
            if notebooks.cell_mark(cell).get("role") == "answer" and notebooks.has_checkpoint_answer(cell)
        }
        for block in self.blocks:
            if not block.exercise:
                yield RestItem.from_parent(self, name="the cells after the last exercise", block=block)
                continue
            exercise = self.lesson[block.exercise]
            if self.config.option.prove:
                yield from self._proofs(block, exercise)
            yield ExerciseItem.from_parent(
                self,
                name=f"{exercise.id} {exercise.title}",
                block=block,
                exercise=exercise,
                filled_in=exercise.id in filled_in,
                answered=block.is_answered(self.bare[exercise.id]),
            )
            if exercise.id == last:
                return

    def _proofs(self, block: ExerciseBlock, exercise: Exercise) -> Iterator[pytest.Item]:
        """The answers that must fail, before the solution is run: the one handed out, and each wrong answer."""
        bare = Wrong("\n".join(cell.source for cell in self.bare[exercise.id]), "Nothing is answered yet.")
        tries = {UNTOUCHED: bare, **({} if self.config.option.no_wrong_answers else exercise.wrong)}
        for name, wrong in tries.items():
            title = f"{exercise.id} wrong: {name}" if name != UNTOUCHED else f"{exercise.id} {UNTOUCHED}"
            yield WrongItem.from_parent(
                self, name=title, block=block, exercise=exercise, mistake=name, wrong=wrong
            )

    def setup(self) -> None:
        self.told: defaultdict[str, AnswerTranscript] = defaultdict(AnswerTranscript)
        self._open, self._place = ExitStack(), ExitStack()
        if self.trouble:
            return
        options = self.config.option
        # With `pytest --grade`, the checks run in the user's own pytest.
        self._open.enter_context(isolated_environment())
        # nbval reads it when it runs a cell.
        self._open.callback(setattr, options, "nbval_cell_timeout", options.nbval_cell_timeout)
        longest = max(options.nbval_cell_timeout, self.lesson.cell_seconds)
        options.nbval_cell_timeout = longest * options.grade_patience
        self._solved_starts = StallTimeout(SOLVED_STARTS_SECONDS * options.grade_patience)
        self._enter()

    def _enter(self) -> None:
        """Start a region, and make a place in it for the submission."""
        options = self.config.option
        with ExitStack() as stack:
            shared = Shared(options.grade_templates, options.grade_forkserver)
            sandbox = choose(options.grade_sandbox, shared)
            stack.callback(sandbox.close)
            self.config.stash[REPORT]["sandbox"] = f"({sandbox.level}) {sandbox.says}"
            scale = options.grade_scale or GRADING_SCALE
            self.region = stack.enter_context(fresh_region(scale, options.grade_runtime, shared))
            limits = Limits(memory=options.grade_memory * MEBIBYTE)
            self.guest = Guest(self.region, sandbox, self.lesson, limits)
            stack.callback(self.guest.close)
            stack.callback(self._end_kernel)
            self._place = stack.pop_all()
        self.view = RegionView.from_home(self.region.home)
        self.begun: set[str] = set()
        self._copied = CopiedValues()
        self._given: list[CodeCell] = []
        self._waiter = Waiter(self.view, options.grade_patience)
        self._pristine = True
        """No code of the learner's has run in this region, so no failure can be theirs."""
        self._setup_error = ""
        self._follows_answer = False

    def teardown(self) -> None:
        self._place.close()
        self._open.close()

    def begin(self, block: ExerciseBlock) -> list[str]:
        """Start a kernel if there is none, and run the cells before a block's answer, once. Raises StoppedError."""
        self.given_failed = False
        if self.kernel is None or not self.kernel.is_alive():
            self._take_over()
        options = self.config.option
        self._usual_seconds = self._usual_seconds or options.nbval_cell_timeout
        asked = self.lesson[block.exercise].cell_seconds if block.exercise else 0.0
        options.nbval_cell_timeout = max(self._usual_seconds, asked * options.grade_patience)
        if block.exercise in self.begun:
            return []
        self.begun.add(block.exercise)
        failures = self.run_cells(block.before_answer)
        self._given += _given(block)
        self.given_failed = any(failure.startswith("the given cell") for failure in failures)
        return failures

    def start_solved(self, block: ExerciseBlock) -> bool:
        """Go on in a new region, in the state before this block of the solved lesson. Returns whether that worked."""
        if self.config.option.grade_without_solutions or self._solved_starts.expired():
            return False
        try:
            solved = self.solved()
        except CourseError:  # an installed course has no solutions
            return False
        count = [each.exercise for each in solved].index(block.exercise)
        if not count:
            return False
        self._place.close()
        self._enter()
        options = self.config.option
        allowed = options.nbval_cell_timeout
        options.nbval_cell_timeout = max(allowed, SOLVED_CELL_SECONDS)
        try:
            self._take_over()
            for each in solved[:count]:
                self.run_cells([*each.before_answer, *each.answer, *each.after_answer])
            last = self.verdict(self.lesson[solved[count - 1].exercise], wait=True)
            if not (good := last.passed):
                self.in_doubt |= self._is_first_try
                self._setup_failed(f"The course's own solution of {last.exercise} has failed: {last.seen}")
            # The learner's definitions may hang, but they replace no name that a given cell needs.
            self._pristine = False
            self.run_cells([build_handover_cell(self.lesson, solved, count, self.blocks)])
            self._pristine = True
        except StoppedError:
            good = False
        finally:
            options.nbval_cell_timeout = allowed
        self.begun = {each.exercise for each in solved[:count]}
        self._given = [cell for each in self.blocks[:count] for cell in _given(each)]
        if good:
            self.unsolved = ""
            self.told.pop(block.exercise, None)
        return good

    def _take_over(self) -> None:
        """Start a new kernel, and run the lesson's own cells up to this point."""
        self._end_kernel()
        try:
            self.kernel = self.guest.kernel()
        except KernelDiedError as error:
            self.in_doubt = True
            sentence = f"No kernel could be started. {error}"
            self._setup_failed(sentence)
            raise StoppedError(KERNEL_DIED, sentence) from error
        if self.lesson.setup_cell and not self.begun:
            failures = self.run_cells([CodeCell(self.lesson.setup_cell, "given", "")])
            if failures:
                self.in_doubt = True
                raise StoppedError(NOT_BEGUN, f"What the lesson starts from could not be made: {failures[0]}")
        # Some may fail, for example after an unsolved exercise: the checks see what is missing.
        self.run_cells(self._given)

    def _end_kernel(self) -> None:
        kernel, self.kernel = self.kernel, None
        if kernel is not None:
            kernel.close()

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run cells one after the other; returns a line for each that failed.

        Raises StoppedError if a cell ended its kernel, or had to be stopped.
        """
        failures = []
        for cell in cells:
            if self._follows_answer and cell.role != "check":
                self._waiter.wait_until_idle()
                self._follows_answer = False
            self._follows_answer |= cell.role == "answer"
            is_choice = cell.role == "prediction" and bool(PREDICTION.fullmatch(cell.source))
            self._pristine &= is_choice or cell.role in ("given", "check", "real-aws", SOLUTION_ROLE)
            try:
                failure = self._run_to_end(cell)
            except StoppedError as error:
                self._setup_failed(str(error))
                raise
            if failure:
                failures.append(f"the {cell.role} cell: {failure}")
                self.in_doubt |= self._is_first_try and bool(TIMEOUT.search(failure))
                if cell.role == "given":
                    self._setup_failed(f"A cell of the lesson itself has failed: {failure}")
        return failures

    def _run_to_end(self, cell: CodeCell) -> str:
        """A cell's error, or an empty string. Raises StoppedError."""
        try:
            failure = self._run(cell)
        except KernelDiedError as error:
            self._end_kernel()
            sentence = f"The kernel died in the {cell.role} cell. {error}".strip()
            raise StoppedError(KERNEL_DIED, sentence) from error
        except TooLoudError as error:
            self._end_kernel()
            raise StoppedError(TOO_LOUD, f"The {cell.role} cell was too loud. {error}") from error
        if self.timed_out:
            self.in_doubt |= self._is_in_doubt()
            seconds = self.config.option.nbval_cell_timeout
            sentence = f"The {cell.role} cell was not done after {seconds:g} seconds and was stopped."
            raise StoppedError(TOO_SLOW, sentence)
        return failure

    def _setup_failed(self, sentence: str) -> None:
        if self._pristine:
            self._setup_error = self._setup_error or sentence

    def grader_error(self) -> str:
        """What has gone wrong in this region through no fault of the learner's; empty if nothing has."""
        if self._setup_error:
            return self._setup_error
        try:
            problems = self.view.problems()
        except (RegionGoneError, SqlError):
            self.in_doubt |= self._is_first_try
            return "The grader's region has stopped answering."
        # Learners destroy storage nodes on purpose. Otherwise, a server that doesn't start is this machine's problem.
        return next((each for each in problems if "quorum" not in each), "")

    @property
    def _is_first_try(self) -> bool:
        return bool(self.config.option.grade_patience == 1)

    def _is_in_doubt(self) -> bool:
        """Whether the cell that ran out of time might be done in more; after a second try, on a quieter machine."""
        assert self.kernel is not None
        return not self.kernel.computed and (self._is_first_try or self.kernel.held_up)

    def _run(self, cell: CodeCell) -> str:
        """Run a cell with nbval; returns its error, or an empty string. Raises KernelDiedError, TooLoudError."""
        kernel = self.kernel
        if kernel is None or not kernel.is_alive():
            raise KernelDiedError(kernel.confined.ended_by() if kernel else "")
        source = cell.source
        if cell.role in LEARNER_ROLES:
            source = self._copied.translate(source, self.view, self.lesson[cell.exercise].copied)
        made = notebooks.new_code_cell(source, "cell")
        runner = IPyNbCell.from_parent(self, name=cell.role, cell_num=0, cell=made, options=defaultdict(bool))
        runner.output_timeout = IDLE_SECONDS
        self.timed_out = False
        self._solved_starts.expired()  # a busy machine is noticed only while somebody looks
        try:
            runner.runtest()
            return kernel.failure()
        except NbCellError as error:
            return kernel.failure() or one_line(str(error))
        except (KernelDiedError, TooLoudError):
            raise
        except Exception as error:
            # No kernel sends such messages: something else has.
            what = one_line(f"{type(error).__name__}: {error}")
            raise KernelDiedError(f"It sent messages that cannot be understood ({what}).") from error
        finally:
            if cell.role in LEARNER_ROLES:
                self.told[cell.exercise].add(cell.source, runner.test_outputs or ())
            else:
                self._copied.add(cell.stored_output, format_outputs(runner.test_outputs or ()))

    def verdict(self, exercise: Exercise, *, wait: bool = False) -> Verdict:
        """What the check says of the region, and of the evidence that the notebook left.

        With `wait`, it may pass until the operations in progress have ended.
        """
        evidence = self.guest.evidence(exercise.id)
        found = self._waiter.judge(exercise, evidence) if wait else run_check(exercise, self.view, evidence)
        unfinished = found.name == NOT_AVAILABLE or (wait and self._waiter.timed_out)
        self.in_doubt |= found.name == REGION_GONE or (self._is_first_try and unfinished)
        return found

    def keep(self, line: dict[str, Any]) -> None:
        report = self.config.stash[REPORT]
        told = (
            self.told[line["exercise"]].as_dict() if line["kind"] == "exercise" and line["answered"] else {}
        )
        report["results"].append({"notebook": str(self.path), "lesson": self._number(), **line, **told})


def _given(block: ExerciseBlock) -> list[CodeCell]:
    return [cell for cell in (*block.before_answer, *block.after_answer) if cell.role == "given"]
