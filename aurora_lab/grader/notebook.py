"""The pytest collector that grades one submission: it runs the answers in a sandboxed kernel and checks them."""

import importlib
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from typing import Any

from aurora_lab.course.formats import light_schema  # noqa: F401 - must precede any import of jsonschema

# isort: split

import pytest
from nbval.plugin import IPyNbCell, IPyNbFile, NbCellError  # type: ignore[import-untyped]

from aurora_lab.common.environment import isolated_environment
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.verdicts import NOT_AVAILABLE, REGION_GONE, TOO_SLOW, Verdict, run_check
from aurora_lab.course.checkpoints.replay import Replay, Stop, plan_replay
from aurora_lab.course.checkpoints.solution_fallback import SOLUTION_ROLE, build_namespace_restore_cell
from aurora_lab.course.exercises import CheckLoadError, Exercise, Lesson, Wrong, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answer_transcript import AnswerTranscript, format_outputs
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock, merge_answers
from aurora_lab.course.formats.cell_matching import ONLY_LAB_CALLS, detect_lesson
from aurora_lab.course.formats.editions import (
    RETIRED_EDITION_MESSAGE,
    read_edition,
    read_stamp,
    select_edition,
)
from aurora_lab.course.formats.lesson_source import LEARNER_ROLES
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import (
    build_word_substitution,
    parse_submission_key,
    write_lesson_variant,
)
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.grader.copied_values import CopiedValueTranslator
from aurora_lab.grader.differences import describe_differences
from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.fresh_region import GRADING_SCALE, FreshRegion, fresh_region
from aurora_lab.grader.items import (
    UNTOUCHED,
    CellAbortedError,
    ExerciseItem,
    Outcome,
    TrailingCellsItem,
    UnreadableNotebookItem,
    WrongAnswerItem,
    save_report,
    try_trailing_cells,
)
from aurora_lab.grader.kernel import (
    MAX_QUOTED_CHARACTERS,
    GradingKernel,
    KernelDiedError,
    OutputLimitError,
    quote_first_line,
    sanitize_line,
)
from aurora_lab.grader.lesson_info import read_core
from aurora_lab.grader.missing_definitions import add_missing_definitions
from aurora_lab.grader.placeholders import Placeholders
from aurora_lab.grader.runs import Runs
from aurora_lab.grader.sandbox.base import LIMITS_ONLY, MEBIBYTE, ResourceLimits
from aurora_lab.grader.sandbox.factory import create_sandbox, select_level, select_runtime_for
from aurora_lab.grader.stash_keys import HAS_RESULT_KEY, POSITION_KEY, REPORT_KEY
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from aurora_lab.grader.waiter import OperationWaiter
from aurora_lab.grader.written_order import RECHECK, read_as_written

INTERRUPT_TIMEOUT_SECONDS = 5
"""How long an interrupted cell may take to stop its child processes."""
RETRY_WINDOW_SECONDS = 400.0
"""For how long after grading starts a failed exercise may be retried from the solved lesson."""
TERRAFORM_TIME_FACTOR = 4
"""Multiplies that window and the notebook's timeout, since the AWS provider sleeps for 30 seconds after a change."""
SOLUTION_CELL_TIMEOUT_SECONDS = 120.0
"""Generous, so that a slow machine costs the learner no points."""
TIMEOUT_ERROR_PATTERN = re.compile(r"time(d |-)?out|max attempts exceeded", re.IGNORECASE)
"""Matches errors of Python, boto3's waiters and PostgreSQL's clients that a slow machine may cause."""
PREDICTION_CELL_PATTERN = re.compile(r"(?:\s*+(?:#.*+|lab\.predict\([^()]*+\)))*+\s*+")
"""Matches a prediction cell that has no other code."""
KERNEL_DIED = "kernel-died"
TOO_MUCH_OUTPUT = "too-loud"
SETUP_FAILED = "not-begun"
NO_SOLUTIONS = "this grader's course lacks the lesson's solutions, in the folder solutions/"
TOO_LATE = "the grading had already taken too long"
NO_RETRY_NOTE = (
    "An earlier failure ({}) may be the cause. The grader usually retries such an answer in a region in which the "
    "earlier exercises are solved, but {}. So this may deserve its points."
)
UNKNOWN_EDITION_NOTE = (
    "This grader's course doesn't have the notebook's edition of the lesson ({}), so it used the most similar one. "
    "If the notebook is newer, update the course and grade it again."
)


def preload() -> None:
    """Load what grading the first notebook would load. The fork server calls this."""
    notebooks.loads(notebooks.dumps(notebooks.new_notebook()))
    importlib.import_module("aurora_lab.grader.sandbox.container")
    # pytest always loads these plugins.
    for name in ("unittest", "skipping", "junitxml", "threadexception", "warnings"):
        importlib.import_module(f"_pytest.{name}")


class SubmissionCollector(IPyNbFile):  # type: ignore[misc]
    """Collects a submission's exercises as test items, and runs their cells. A kernel that dies is replaced."""

    kernel: GradingKernel | None = None
    region: FreshRegion
    environment: SubmissionEnvironment
    lesson: Lesson
    load_error = ""
    """Why the notebook can't be run. Empty if it can."""
    personalize: Callable[[str], str] = staticmethod(str)
    """Replaces the names in the lesson's text with those of the learner's personalized copy."""
    plan_fallback: Callable[[str], Replay]
    """Returns the solved cells that lead to an exercise. Raises CourseError or NotebookError if there are none."""
    _default_cell_timeout = 0.0
    """The timeout for a cell, unless its exercise sets a longer one."""
    core: tuple[str, ...] = ()
    """See `Result.core`."""
    first_unsolved = ""
    """The first exercise that failed since the region last matched the solved lesson."""
    in_doubt = False
    """Whether the current failure may be due to the machine rather than the learner."""
    _given_failure_count = 0
    given_cell_failed = False
    """Whether one of the lesson's own cells has failed before the current answer."""
    retried_exercise = ""
    """The exercise for which this run's region was last replaced by one with the solutions."""
    _missing_retry_reason = ""
    _is_check_cell_running = False
    _edition_note = ""
    _runs: Runs | None = None

    def collect(self) -> Iterable[pytest.Item]:
        """Yield the exercises in the lesson's order. With `--prove`, each one's wrong answers precede it."""
        for position, item in enumerate(self._create_items()):
            item.stash[POSITION_KEY] = position
            item.stash[HAS_RESULT_KEY] = not isinstance(item, TrailingCellsItem)
            yield item

    def _create_items(self) -> Iterator[pytest.Item]:
        try:
            self.nb = notebooks.read(self.path)
        except NotebookError as error:
            self.load_error = str(error)
            self.nb = notebooks.new_notebook()
        lesson_number = self._lesson_number()
        try:
            edition = select_edition(find_places(), lesson_number, self.nb)
            if edition.is_retired:
                self.load_error = f"{RETIRED_EDITION_MESSAGE} Then run that notebook, and hand it in."
                yield UnreadableNotebookItem.from_parent(self, name=self.path.stem, exercise=None)
                return
            course = self._find_course(edition, lesson_number)
            self.lesson = load_lesson(course.checks_path(lesson_number))
            original_notebook = read_edition(course, lesson_number)
            self.core = read_core(original_notebook) if edition.edition else ()
        except CourseError as error:
            unknown_lesson_message = (
                f"The lesson of {self.path.name} can't be detected. Restore the file's original name, or specify "
                "the lesson with --lesson (in pytest: --grade-lesson)."
            )
            self.load_error = self.load_error or (
                str(error) if isinstance(error, CheckLoadError) else unknown_lesson_message
            )
            yield UnreadableNotebookItem.from_parent(self, name=self.path.stem, exercise=None)
            return
        if (stamp := read_stamp(self.nb)) not in ("", edition.edition, read_stamp(original_notebook)):
            self._edition_note = UNKNOWN_EDITION_NOTE.format(sanitize_line(stamp[:MAX_QUOTED_CHARACTERS]))
        self.plan_fallback = lambda exercise: plan_replay(
            edition, self.lesson, exercise, Stop.PREVIOUS_CHECK, personalize=self.personalize
        )
        try:
            self._read_programs(original_notebook)
        except (AttributeError, KeyError, TypeError, ValueError) as error:
            self.load_error = f"{self.path.name} has malformed cells ({type(error).__name__}: {error})."
        if self.load_error:
            for exercise in self.lesson.exercises.values():
                name = f"{exercise.id} {exercise.title}"
                yield UnreadableNotebookItem.from_parent(self, name=name, exercise=exercise)
            return
        yield from self._exercise_items()

    def _read_programs(self, lesson: Notebook) -> None:
        self._lesson_blocks = merge_answers(lesson, lesson)
        self.unanswered_cells = {block.exercise: block.answer for block in self._lesson_blocks}
        self.blocks: Sequence[ExerciseBlock] = read_as_written(self.nb, lesson)
        self._programs = self.blocks, merge_answers(self.nb, lesson)
        optional = notebooks.lesson_metadata(lesson).get("extras", ())
        self._skipped = set(optional) - {block.exercise for block in self._programs[1] if block.is_tried}
        for program in self._programs:
            self._prepare_program(program)

    def _prepare_program(self, blocks: Sequence[ExerciseBlock]) -> None:
        # A learner who has rewritten an example still has its variables.
        given = (cell for block in self._lesson_blocks for cell in _given_cells_in(block))
        submitted = (cell for cell in self.nb.cells if cell.cell_type == "code")
        add_missing_definitions(blocks, [cell.source for cell in (*submitted, *given)])
        for block in blocks:
            if not self.config.option.prove and any(
                map(_is_drill, self.unanswered_cells.get(block.exercise, ()))
            ):
                # A given drill is a slow demonstration, whose database the exercise's own drill replaces.
                block.before_answer = [
                    cell for cell in block.before_answer if cell.role != "given" or not _is_drill(cell)
                ]

    def _find_course(self, course: CoursePaths, lesson: str) -> CoursePaths:
        """Return the course's folders, or those of a personalized copy if the file's name has a learner's key."""
        if (key := parse_submission_key(self.path)) is None:
            return course
        self.personalize = build_word_substitution(course.checks, lesson, key)
        personalized = CoursePaths(self.path.parent / "own")
        write_lesson_variant(course, lesson, key, personalized)
        return personalized

    def _lesson_number(self) -> str:
        """Return the lesson's number from the command line, the notebook's cells or the file's name."""
        return str(self.config.option.grade_lesson or detect_lesson(self.nb, self.path.name) or "unknown")

    def _exercise_items(self) -> Iterator[pytest.Item]:
        last_exercise = self.config.option.grade_until
        filled_in = set(map(notebooks.find_filled_in_exercise, self.nb.cells))
        exercise_items = []
        for block in self.blocks:
            if not block.exercise:
                yield TrailingCellsItem.from_parent(
                    self, name="the cells after the last exercise", block=block
                )
                continue
            exercise = self.lesson[block.exercise]
            if self.config.option.prove:
                yield from self._wrong_answer_items(block, exercise)
            exercise_items.append(self._create_exercise_item(block, filled_in=exercise.id in filled_in))
            yield exercise_items[-1]
            if exercise.id == last_exercise:
                break
        if not self.config.option.prove:
            self._runs = Runs(self, exercise_items, self._programs, self.unanswered_cells)

    def _create_exercise_item(self, block: ExerciseBlock, *, filled_in: bool) -> ExerciseItem:
        exercise = self.lesson[block.exercise]
        return ExerciseItem.from_parent(
            self,
            name=f"{exercise.id} {exercise.title}",
            block=block,
            exercise=exercise,
            filled_in=filled_in,
            answered=block.is_answered(self.unanswered_cells[exercise.id]),
            is_skipped=exercise.id in self._skipped,
        )

    def _wrong_answer_items(self, block: ExerciseBlock, exercise: Exercise) -> Iterator[pytest.Item]:
        """Yield items for the answers that must fail: the unanswered cell and each known wrong answer."""
        unanswered = Wrong(
            "\n".join(cell.source for cell in self.unanswered_cells[exercise.id]), "Nothing is answered yet."
        )
        wrong_answers = {
            UNTOUCHED: unanswered,
            **({} if self.config.option.no_wrong_answers else exercise.wrong),
        }
        for name, wrong in wrong_answers.items():
            title = f"{exercise.id} wrong: {name}" if name != UNTOUCHED else f"{exercise.id} {UNTOUCHED}"
            yield WrongAnswerItem.from_parent(
                self, name=title, block=block, exercise=exercise, mistake=name, wrong=wrong
            )

    def setup(self) -> None:
        self._settings_stack = ExitStack()
        self._region_stack = ExitStack()
        if self.load_error:
            return
        options = self.config.option
        # Isolate the environment, because with `pytest --grade` the checks run in the user's own pytest process,
        # which has the user's client settings.
        self._settings_stack.enter_context(isolated_environment())
        # nbval reads this option whenever it runs a cell.
        self._settings_stack.callback(setattr, options, "nbval_cell_timeout", options.nbval_cell_timeout)
        cell_timeout = max(options.nbval_cell_timeout, self.lesson.cell_seconds)
        options.nbval_cell_timeout = cell_timeout * options.grade_patience
        self._run_count = 0
        self.start_over(self.blocks)

    def start_over(self, blocks: Sequence[ExerciseBlock], start: int = 0) -> bool:
        self.blocks = blocks
        self.first_unsolved = ""
        self.retried_exercise = ""
        self.recheck_passes: dict[str, Verdict] = {}
        self._passed: set[str] = set()
        self.transcripts: defaultdict[str, AnswerTranscript] = defaultdict(AnswerTranscript)
        factor = TERRAFORM_TIME_FACTOR if self.lesson.needs_terraform else 1
        self._retry_window = StallTimeout(RETRY_WINDOW_SECONDS * self.config.option.grade_patience * factor)
        self._run_count += 1
        self.config.stash[REPORT_KEY]["time_factor"] = factor * self._run_count
        save_report(self.config)
        if start:
            return self.reset_to_solved_state(blocks[start])
        self._region_stack.close()
        self._start_region()
        return True

    def read_solutions(self, exercise: str) -> Mapping[str, str] | None:
        if not self.config.option.grade_without_solutions:
            with suppress(CourseError, NotebookError):  # such as an installed course
                return self.plan_fallback(exercise).answers
        return None

    def judge(self, item: ExerciseItem) -> Outcome:
        if self._runs is None:
            return item.try_block(item.block, answered=item.answered)
        outcome = self._runs.judge(item.exercise.id)
        if outcome.verdict.passed or not outcome.answered:
            return outcome
        verdict = outcome.verdict
        transcript = self._runs.transcripts[item.exercise.id].as_dict()
        differences = describe_differences(
            verdict.name, verdict.seen, *outcome.failures, *transcript.values()
        )
        return replace(outcome, note=" ".join(filter(None, [outcome.note, differences, self._edition_note])))

    def run_trailing_cells(self, block: ExerciseBlock) -> list[str]:
        if self._runs is not None and self._runs.trailing_failures is not None:
            return self._runs.trailing_failures
        return try_trailing_cells(self, block)

    def _start_region(self) -> None:
        """Start a fresh region, and create the submission's sandbox and environment."""
        options = self.config.option
        with ExitStack() as stack:
            shared = SharedResources(options.grade_templates, options.grade_forkserver)
            if not options.grade_probed:
                options.grade_sandbox = select_level(options.grade_sandbox)
                options.grade_probed = True
            sandbox = create_sandbox(options.grade_sandbox, shared)
            stack.callback(sandbox.close)
            self.config.stash[REPORT_KEY]["sandbox"] = f"({sandbox.level}) {sandbox.description}"
            scale = min(options.grade_scale or GRADING_SCALE, self.lesson.max_scale)
            runtime = select_runtime_for(sandbox.level, options.grade_runtime)
            self.region = stack.enter_context(
                fresh_region(
                    scale, runtime, shared, is_confined=sandbox.level != LIMITS_ONLY, ports=sandbox.ports
                )
            )
            limits = ResourceLimits(memory_bytes=options.grade_memory * MEBIBYTE)
            self.environment = SubmissionEnvironment(self.region, sandbox, self.lesson, limits)
            stack.callback(self.environment.close)
            stack.callback(self._stop_kernel)
            self._region_stack = stack.pop_all()
        self.view = RegionView.from_home(self.region.home)
        self.started_exercises: set[str] = set()
        self._translator = CopiedValueTranslator()
        self._given_cells: list[CodeCell] = []
        self._waiter = OperationWaiter(self.view, options.grade_patience)
        self._is_pristine = True
        """True until learner code runs in this region. Until then, no failure can be the learner's."""
        self._setup_error = ""
        self._follows_answer = False
        self._follows_scratch = False

    def teardown(self) -> None:
        self._region_stack.close()
        self._settings_stack.close()

    def prepare_block(self, block: ExerciseBlock) -> list[str]:
        """Start a kernel if needed, and run the cells before the block's answer once. Return their failures.

        Raise CellAbortedError if a cell had to be stopped.
        """
        self.given_cell_failed = False
        if self.kernel is None or not self.kernel.is_alive():
            self._restart_kernel()
        options = self.config.option
        self._default_cell_timeout = self._default_cell_timeout or options.nbval_cell_timeout
        exercise_timeout = self.lesson[block.exercise].cell_seconds if block.exercise else 0.0
        options.nbval_cell_timeout = max(
            self._default_cell_timeout, exercise_timeout * options.grade_patience
        )
        if block.exercise in self.started_exercises:
            return []
        self.started_exercises.add(block.exercise)
        earlier_count = self._given_failure_count
        failures = self.run_cells(block.before_answer)
        self._given_cells += _given_cells_in(block)
        self.given_cell_failed = self._given_failure_count > earlier_count
        return failures

    def reset_to_solved_state(self, block: ExerciseBlock) -> bool:
        """Start a new region and run the solved lesson up to `block`. Return whether that succeeded."""
        self._missing_retry_reason = ""
        order = [other.exercise for other in self._lesson_blocks]
        earlier_blocks = self.blocks[: [other.exercise for other in self.blocks].index(block.exercise)]
        if self.config.option.grade_without_solutions or block.exercise == order[0]:
            return False
        try:
            replay = self.plan_fallback(block.exercise)
        except CourseError, NotebookError:  # such as an installed course
            self._missing_retry_reason = NO_SOLUTIONS
            return False
        if self._retry_window.expired():
            self._missing_retry_reason = TOO_LATE
            return False
        previous = self._lesson_blocks[order.index(block.exercise) - 1]
        self.retried_exercise = block.exercise
        self._region_stack.close()
        self._start_region()
        options = self.config.option
        saved_timeout = options.nbval_cell_timeout
        options.nbval_cell_timeout = max(saved_timeout, SOLUTION_CELL_TIMEOUT_SECONDS)
        try:
            self._restart_kernel()
            self.run_cells(CodeCell(cell.source, SOLUTION_ROLE, cell.exercise) for cell in replay.cells)
            # The check's cell records the evidence.
            self.run_cells(cell for cell in previous.after_answer if cell.role == "check")
            last_verdict = self.check_exercise(self.lesson[previous.exercise], wait=True)
            if not (succeeded := last_verdict.passed):
                self.in_doubt |= self._is_first_try
                self._record_setup_error(
                    f"The course's own solution of {last_verdict.exercise} failed: {last_verdict.seen}"
                )
            # The next cell restores the learner's own definitions, so a hang in it isn't a grader error. Afterwards
            # the region counts as pristine again, because those definitions never overwrite a name that the lesson's
            # own cells need.
            self._is_pristine = False
            self.run_cells(
                [build_namespace_restore_cell(self.lesson.id, replay.hidden_variables, earlier_blocks)]
            )
            self._is_pristine = True
        except CellAbortedError:
            succeeded = False
        finally:
            options.nbval_cell_timeout = saved_timeout
        self.started_exercises = {earlier.exercise for earlier in earlier_blocks}
        self._given_cells = [cell for earlier in earlier_blocks for cell in _given_cells_in(earlier)]
        if succeeded:
            self.first_unsolved = ""
            self._passed |= self.started_exercises
            self.transcripts.pop(block.exercise, None)
        return succeeded

    def explain_missing_retry(self) -> str:
        cause = self.first_unsolved or "one of the lesson's own cells"
        return NO_RETRY_NOTE.format(cause, self._missing_retry_reason) if self._missing_retry_reason else ""

    def _restart_kernel(self) -> None:
        """Start a new kernel, and rerun the lesson's given cells up to this point."""
        self._stop_kernel()
        self._placeholders = Placeholders(self.unanswered_cells)
        try:
            self.kernel = self.environment.start_kernel(self._passes_for_notebook)
        except KernelDiedError as error:
            self.in_doubt = True
            message = f"No kernel could be started. {error}"
            self._record_setup_error(message)
            raise CellAbortedError(KERNEL_DIED, message) from error
        if self.lesson.setup_cell and not self.started_exercises:
            failures = self.run_cells([CodeCell(self.lesson.setup_cell, "given", "")])
            if failures:
                self.in_doubt = True
                raise CellAbortedError(SETUP_FAILED, f"The lesson's setup cell failed: {failures[0]}")
        # Some of these cells may fail, for example after an unsolved exercise. The checks will notice what is missing.
        self.run_cells(self._given_cells)

    def _stop_kernel(self) -> None:
        kernel, self.kernel = self.kernel, None
        if kernel is not None:
            kernel.close()

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run cells in order, and return an error line for each one that failed.

        Raise CellAbortedError if a cell killed its kernel or had to be stopped.
        """
        failures = []
        for cell in cells:
            if cell.role == RECHECK:
                self._recheck(cell.exercise)
                continue
            if self._follows_answer and cell.role != "check":
                self._waiter.wait_until_idle()
                self._follows_answer = False
            self._follows_answer |= cell.role == "answer"
            is_prediction_only = cell.role == "prediction" and bool(
                PREDICTION_CELL_PATTERN.fullmatch(cell.source)
            )
            self._is_pristine &= is_prediction_only or cell.role in (
                "given",
                "check",
                "real-aws",
                SOLUTION_ROLE,
            )
            self._follows_scratch = cell.is_scratch or (self._follows_scratch and cell.role != "check")
            try:
                failure = self._run_cell(cell)
            except CellAbortedError as error:
                self._record_setup_error(str(error))
                raise
            # If the answer is in a cell above, an error in the untouched answer cell isn't the learner's.
            is_excused = self._follows_scratch and not self.first_unsolved
            if failure and not (is_excused and self._placeholders.is_untouched(cell)):
                failures.append(f"the {_describe_cell(cell)}: {failure}")
                self.in_doubt |= self._is_first_try and bool(TIMEOUT_ERROR_PATTERN.search(failure))
                if cell.role == "given":
                    self._given_failure_count += 1
                    self._record_setup_error(f"One of the lesson's own cells failed: {failure}")
        return failures

    def _recheck(self, exercise: str) -> None:
        """Check an exercise where the learner calls its check once more. After a retry, a solution might pass it."""
        if not (self.retried_exercise or exercise in self._passed):
            self.run_cells(next(block for block in self.blocks if block.exercise == exercise).after_answer)
            if (verdict := self.check_exercise(self.lesson[exercise], wait=True)).passed:
                self.recheck_passes[exercise] = verdict

    def _run_cell(self, cell: CodeCell) -> str:
        """Run a cell and return its error, or "" on success. Raise CellAbortedError if it didn't finish."""
        try:
            failure = self._run_with_nbval(cell)
        except KernelDiedError as error:
            self._stop_kernel()
            message = f"The kernel died in the {_describe_cell(cell)}. {error}".strip()
            raise CellAbortedError(KERNEL_DIED, message) from error
        except OutputLimitError as error:
            self._stop_kernel()
            raise CellAbortedError(
                TOO_MUCH_OUTPUT, f"The {_describe_cell(cell)} produced too much output. {error}"
            ) from error
        if self.timed_out:
            self.in_doubt |= self._may_need_more_time()
            seconds = self.config.option.nbval_cell_timeout
            message = (
                f"The {_describe_cell(cell, quote=True)} was not done after "
                f"{seconds:g} seconds and was stopped."
            )
            if last_lines := self._last_output.strip().splitlines():
                message += f" Its last output was: {sanitize_line(last_lines[-1])}"
            raise CellAbortedError(TOO_SLOW, message)
        return failure

    def _record_setup_error(self, message: str) -> None:
        if self._is_pristine:
            self._setup_error = self._setup_error or message

    def grader_error(self) -> str:
        """Return an error in this region that isn't the learner's fault, or "" if there is none."""
        if self._setup_error:
            return self._setup_error
        try:
            # Learners destroy storage nodes on purpose. Any other server that doesn't start is this machine's fault.
            problems = self.view.problems(ignore_lost_quorum=True)
        except RegionGoneError, SqlError:
            self.in_doubt |= self._is_first_try
            return "The grader's region has stopped responding."
        return next(iter(problems), "")

    @property
    def _is_first_try(self) -> bool:
        return bool(self.config.option.grade_patience == 1)

    def _may_need_more_time(self) -> bool:
        """Return whether the cell that timed out might finish with more time, or on a retry with less load."""
        assert self.kernel is not None
        return not self.kernel.was_cpu_bound and (self._is_first_try or self.kernel.was_machine_busy)

    def _run_with_nbval(self, cell: CodeCell) -> str:
        """Run a cell and return its error, or "" on success. Raise KernelDiedError or OutputLimitError."""
        kernel = self.kernel
        if kernel is None or not kernel.is_alive():
            raise KernelDiedError(kernel.process.exit_reason() if kernel else "")
        source = self._placeholders.skip_answered(cell)
        if cell.role in LEARNER_ROLES:
            copied = self.lesson[cell.exercise].copied if cell.exercise else None
            source = self._translator.translate(self.environment.redirect_tmp(source), self.view, copied)
        notebook_cell = notebooks.new_code_cell(source, "cell")
        runner = IPyNbCell.from_parent(
            self, name=cell.role, cell_num=0, cell=notebook_cell, options=defaultdict(bool)
        )
        runner.output_timeout = INTERRUPT_TIMEOUT_SECONDS
        self.timed_out = False
        self._is_check_cell_running = cell.role == "check"
        self._retry_window.expired()  # the timeout samples the load factor only when it is polled
        try:
            runner.runtest()
            return kernel.last_error()
        except NbCellError as error:
            return kernel.last_error() or sanitize_line(str(error))
        except KernelDiedError, OutputLimitError:
            raise
        except Exception as error:
            # A real kernel never sends such messages, so the learner's code must have forged them.
            detail = sanitize_line(f"{type(error).__name__}: {error}")
            raise KernelDiedError(f"The kernel sent malformed messages ({detail}).") from error
        finally:
            self._last_output = format_outputs(runner.test_outputs or ())
            self._translator.record_outputs(cell.stored_output, self._last_output)
            self._add_to_transcript(cell, runner.test_outputs or ())

    def _add_to_transcript(self, cell: CodeCell, outputs: Iterable[Document]) -> None:
        """Record what the learner wrote for an exercise up to its pass, without a map or card at the cell's end."""
        if cell.role != "answer" or cell.exercise in self._passed or self._placeholders.is_untouched(cell):
            return
        if ONLY_LAB_CALLS.fullmatch(cell.source.rstrip().rpartition("\n")[2].partition("#")[0]):
            outputs = [output for output in outputs if output["output_type"] != "execute_result"]
        self.transcripts[cell.exercise].add(cell.source, outputs)

    def check_exercise(self, exercise: Exercise, *, wait: bool = False) -> Verdict:
        """Run the exercise's check against the region and the notebook's evidence.

        With `wait`, retry a failed check until the operations in progress have finished.
        """
        evidence = self.environment.read_evidence(exercise.id)
        verdict = (
            self._waiter.check_with_retries(exercise, evidence)
            if wait
            else run_check(exercise, self.view, evidence)
        )
        if verdict.passed:
            self._passed.add(exercise.id)
        unfinished = verdict.name == NOT_AVAILABLE or (wait and self._waiter.timed_out)
        self.in_doubt |= verdict.name == REGION_GONE or (self._is_first_try and unfinished)
        return verdict

    def _passes_for_notebook(self, name: str) -> bool:
        """Answer a `lab.check` in the learner's code, from another thread.

        Variables are judged only at the exercise's own check. Otherwise a loop could try values until one passes.
        """
        exercise = self.lesson.exercises.get(name)
        if exercise is None or self._is_check_cell_running:
            return False
        if exercise.variables:
            return name in self._passed
        return run_check(exercise, self.view, {}).passed

    def record_result(self, result: dict[str, Any]) -> None:
        report = self.config.stash[REPORT_KEY]
        transcript = {}
        if result["kind"] == "exercise" and result["answered"] and not self.load_error:
            transcript = (self._runs or self).transcripts[result["exercise"]].as_dict()
        report["results"].append(
            {
                "notebook": str(self.path),
                "lesson": self._lesson_number(),
                "core": self.core,
                **result,
                **transcript,
            }
        )


def _describe_cell(cell: CodeCell, *, quote: bool = False) -> str:
    name = "cell" if cell.is_scratch else f"{cell.role} cell"
    return f"{name} that begins with `{quote_first_line(cell.source)}`" if quote or cell.is_scratch else name


def _is_drill(cell: CodeCell) -> bool:
    return cell.source.startswith("%%drill")


def _given_cells_in(block: ExerciseBlock) -> list[CodeCell]:
    return [cell for cell in (*block.before_answer, *block.after_answer) if cell.role == "given"]
