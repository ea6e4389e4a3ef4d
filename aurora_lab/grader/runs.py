"""Runs a submission as often as needed, each time in a new region. An exercise earns its points if any run passes it.

    run   program                              is needed for an exercise that has failed so far, if
    1     as written, with retries             always
    2     as written, without retries          a retry had replaced the learner's region before its check
    3     rebuilt (`answers.py`), with retries that program differs
    4…    rebuilt, from its proper start       it hasn't run without the learner's earlier code yet

A *retry* starts from the solved lesson, after an earlier failure. Run 1 or 2 awards what nbval passes, within the
sandbox's limits. Both are more lenient than nbval: they go on after an error, wait for operations, translate copied
values, supply missing definitions and skip placeholders.

If an answer passes only from its proper start, further runs bisect the learner's earlier cells (`proper_start.py`).
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Protocol

from aurora_lab.course.checking.verdicts import Verdict
from aurora_lab.course.formats.answer_transcript import AnswerTranscript
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.grader.items import ExerciseItem, NotebookRunner, Outcome, try_trailing_cells
from aurora_lab.grader.proper_start import Suspect, keep_suspects, list_suspects
from aurora_lab.grader.written_order import RECHECK

MAX_PROPER_START_RUNS = 10
"""For one notebook, including the runs that only look for a cause."""
CAUSE_NOTE = "This answer failed after {}, and passed without it. No points were lost."
NO_CAUSE_NOTE = (
    "This answer failed at first, and passed from the exercise's proper start. No points were lost."
)
NOT_TRIED_NOTE = (
    "An earlier cell may have made this answer fail. The grader didn't try it without that cell, because the notebook "
    f"had used its {MAX_PROPER_START_RUNS} extra runs."
)


class Runner(NotebookRunner, Protocol):
    retried_exercise: str
    recheck_passes: dict[str, Verdict]
    transcripts: defaultdict[str, AnswerTranscript]

    def start_over(self, blocks: Sequence[ExerciseBlock], start: int = 0) -> bool:
        """Start a new region, and run the solutions of the blocks before `start`. Return whether that succeeded."""

    def read_solutions(self, exercise: str) -> Mapping[str, str] | None:
        """Return the solutions of the earlier exercises, or None if the grader can't use them."""


class Runs:
    """Keeps the best outcome of each exercise, and its answer's transcript."""

    def __init__(
        self,
        runner: Runner,
        items: Sequence[ExerciseItem],
        programs: tuple[Sequence[ExerciseBlock], Sequence[ExerciseBlock]],
        blank_answers: Mapping[str, Sequence[CodeCell]],
    ) -> None:
        """`items` are those to report. `programs` are the submission as written and as rebuilt."""
        self._runner = runner
        self._items = {item.exercise.id: item for item in items}
        self._written, self._rebuilt = programs
        self._blank_answers = blank_answers
        self._outcomes: dict[str, Outcome] = {}
        self._after_retry: set[str] = set()
        self._suspects: dict[str, list[Suspect]] = {}
        """For each answer that has failed in the first run, the learner's code that may have caused that."""
        self._retried: set[str] = set()
        self._proper_start_runs = 0
        self.trailing_failures: list[str] | None = None
        """The failures of the cells after the last check. None until the first run has been finished ahead of time."""
        self.transcripts: dict[str, AnswerTranscript] = {}

    def judge(self, exercise: str) -> Outcome:
        if exercise not in self._outcomes:
            self._try_first(exercise)
        is_finished = self.trailing_failures is not None
        if not is_finished and (
            exercise in self._suspects
            or self._needs_written_run(exercise)
            or self._needs_rebuilt_run(exercise)
        ):
            self._finish()
        return self._outcomes[exercise]

    def _try_first(self, exercise: str) -> None:
        item = self._items[exercise]
        if region_start := self._runner.retried_exercise:
            self._after_retry.add(exercise)
        follows_failure = bool(self._runner.first_unsolved)
        self._record(exercise, item.try_block(item.block, answered=item.answered))
        outcome = self._outcomes[exercise]
        is_retried = self._runner.retried_exercise == exercise
        if is_retried:
            self._retried.add(exercise)
        if not item.depends_on_earlier or item.filled_in or outcome.error or not outcome.answered:
            return
        # An earlier failure explains a first try that failed, and has its own feedback.
        if not follows_failure and (is_retried or not outcome.verdict.passed):
            self._find_suspects(exercise, region_start)
        elif is_retried and not outcome.verdict.passed:
            self._find_suspects(exercise, exercise)

    def _find_suspects(self, exercise: str, first: str) -> None:
        """`first` is the exercise at which the learner's code began to run in the region, or "" for the top."""
        program = _cut_after(self._rebuilt, {exercise})
        start = next((index for index, block in enumerate(program) if block.exercise == first), 0)
        solutions = self._runner.read_solutions(exercise)
        if solutions is not None and (suspects := list_suspects(program, start, solutions)):
            self._suspects[exercise] = suspects

    def _finish(self) -> None:
        """Do the rest of the first run, and then the other runs."""
        self.trailing_failures = []
        for block in self._written:
            if block.exercise in self._items and block.exercise not in self._outcomes:
                self._try_first(block.exercise)
            elif not block.exercise and self._written[-2].exercise in self._items:
                self.trailing_failures = try_trailing_cells(self._runner, block)
        self._record_rechecks()
        if self._runner.retried_exercise and (wanted := set(filter(self._needs_written_run, self._items))):
            self._run_again(self._written, wanted, may_retry=False)
        if wanted := set(filter(self._needs_rebuilt_run, self._items)):
            self._run_again(self._rebuilt, wanted, may_retry=True)
        # The points come first, since the number of runs is limited.
        passes = {exercise: self._try_proper_start(exercise) for exercise in self._suspects}
        for exercise, dropped in passes.items():
            if dropped:
                self._name_cause(exercise, dropped)

    def _try_proper_start(self, exercise: str) -> int:
        """Return the number of suspects without which the answer has passed, or 0."""
        suspects = self._suspects[exercise]
        # The exercise's own scratch cells come last, and its answer may need them.
        earlier = sum(suspect.cell.exercise != exercise for suspect in suspects)
        if self._outcomes[exercise].verdict.passed:
            return earlier if exercise in self._retried else 0
        for dropped in sorted({earlier, len(suspects)} - {0, earlier if exercise in self._retried else 0}):
            if (outcome := self._run_without(exercise, dropped)) and outcome.verdict.passed:
                self._record(exercise, outcome)
                return dropped
            if self._proper_start_runs > MAX_PROPER_START_RUNS:
                self._outcomes[exercise] = replace(self._outcomes[exercise], note=NOT_TRIED_NOTE)
        return 0

    def _name_cause(self, exercise: str, dropped: int) -> None:
        """Name a suspect only if the answer was seen to fail with it, and to pass without it."""
        outcomes: dict[int, Outcome | None] = {}

        def passes(count: int) -> bool:
            outcome = outcomes[count] = self._run_without(exercise, count)
            return outcome is not None and outcome.verdict.passed

        cause = bisect_left(range(dropped), True, key=passes) - 1
        note = (
            CAUSE_NOTE.format(self._suspects[exercise][cause].describe())
            if outcomes.get(cause)
            else NO_CAUSE_NOTE
        )
        self._outcomes[exercise] = replace(self._outcomes[exercise], note=note)

    def _run_without(self, exercise: str, count: int) -> Outcome | None:
        """Run an answer without its first `count` suspects. Return None if that isn't possible."""
        program, start = keep_suspects(
            _cut_after(self._rebuilt, {exercise}), self._suspects[exercise][count:]
        )
        self._proper_start_runs += 1
        if self._proper_start_runs > MAX_PROPER_START_RUNS or not self._runner.start_over(program, start):
            return None
        outcomes = [
            item.try_block(block, answered=self._is_answered(block), may_retry=False)
            for block in program[start:]
            if (item := self._items.get(block.exercise))
        ]
        return outcomes[-1]

    def _needs_written_run(self, exercise: str) -> bool:
        is_rechecked = any(exercise in _list_rechecks(block) for block in self._written)
        is_unproven = exercise in self._after_retry and self._items[exercise].answered
        return self._can_improve(exercise) and (is_rechecked or is_unproven)

    def _needs_rebuilt_run(self, exercise: str) -> bool:
        rebuilt = _cut_after(self._rebuilt, {exercise})
        written = _cut_after(self._written, {exercise})
        # The untouched answer cell of an earlier exercise, which the programs may place differently, is worth no run.
        ignored = {
            cell.source for name, cells in self._blank_answers.items() if name != exercise for cell in cells
        }
        differs = _list_sources(rebuilt, ignored) != _list_sources(written, ignored)
        return self._can_improve(exercise) and differs and self._is_answered(rebuilt[-1])

    def _can_improve(self, exercise: str) -> bool:
        return not (self._outcomes[exercise].verdict.passed or self._items[exercise].filled_in)

    def _is_answered(self, block: ExerciseBlock) -> bool:
        return block.is_answered(self._blank_answers[block.exercise])

    def _run_again(self, program: Sequence[ExerciseBlock], wanted: set[str], *, may_retry: bool) -> None:
        self._runner.start_over(program)
        for block in _cut_after(program, wanted, with_rechecks=True):
            if not block.exercise:
                try_trailing_cells(self._runner, block)
            elif item := self._items.get(block.exercise):
                outcome = item.try_block(block, answered=self._is_answered(block), may_retry=may_retry)
                # Without retries, a failure may only be the result of an earlier one.
                if block.exercise in wanted and (may_retry or outcome.verdict.passed):
                    self._record(block.exercise, outcome)
        self._record_rechecks()

    def _record_rechecks(self) -> None:
        for exercise, verdict in self._runner.recheck_passes.items():
            if exercise in self._outcomes and not self._outcomes[exercise].verdict.passed:
                self._outcomes[exercise] = Outcome(verdict, [])

    def _record(self, exercise: str, outcome: Outcome) -> None:
        """Keep a pass, or else the first verdict on an answer. Either run may be the one that lacked time."""
        best = self._outcomes.get(exercise)
        if best is None or outcome.verdict.passed or best.error or not best.answered:
            self._outcomes[exercise] = outcome
            self.transcripts[exercise] = self._runner.transcripts[exercise]
        else:
            self._outcomes[exercise] = replace(best, in_doubt=best.in_doubt or outcome.in_doubt)


def _list_sources(program: Sequence[ExerciseBlock], ignored: set[str]) -> list[list[str]]:
    return [[source for source in block.list_sources() if source not in ignored] for block in program]


def _list_rechecks(block: ExerciseBlock) -> Iterator[str]:
    cells = (*block.before_answer, *block.answer, *block.below_check)
    return (cell.exercise for cell in cells if cell.role == RECHECK)


def _cut_after(
    program: Sequence[ExerciseBlock], exercises: set[str], *, with_rechecks: bool = False
) -> Sequence[ExerciseBlock]:
    """Return the blocks up to the last one that checks one of these exercises."""
    ends = (
        index + 1
        for index, block in enumerate(program)
        if block.exercise in exercises or (with_rechecks and exercises.intersection(_list_rechecks(block)))
    )
    return program[: max(ends)]
