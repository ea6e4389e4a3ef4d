"""Grades an on-call shift by replaying its incidents and running the learner's cell for each.

The shop (a pizzeria) and its programs run in this process. The learner's cells run in the sandbox, as in a lesson, and
reach the region only as clients. So the programs can sell again only if the database really works.
"""

import logging
import os
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass

from aurora_lab.common.environment import use_environment
from aurora_lab.grader.notebook import SubmissionCollector

# isort: split

import pytest

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.course.checking.verdicts import Verdict
from aurora_lab.course.exercises import Evidence, Exercise, Lesson, Passed
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.course.formats.cell_matching import read_shift_seed
from aurora_lab.course.shift import collateral_damage
from aurora_lab.course.shift.planning import EDITION, PlannedIncident, plan_shift
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.course.shift.shop import DATABASE, SALES_WINDOW_SECONDS, Shop, recreate_cluster
from aurora_lab.course.shift.submission import (
    SETUP_CELL_ID,
    build_submission_notebook,
    find_diagnosis_comment,
    format_login_kwargs,
)
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.grader.items import NO_ANSWER, NO_ANSWER_MESSAGE, ExerciseItem

IMPACT_TIMEOUT_SECONDS = 20.0
"""How long to wait for an incident to stop a program from selling."""
RECOVERY_TIMEOUT_SECONDS = 60.0
"""How soon after the learner's cell all programs must sell again. Some have to reconnect first."""
CELL_TIMEOUT_SECONDS = 60.0
POLL_SECONDS = 0.2

log = logging.getLogger(__name__)


@dataclass(slots=True)
class ActiveIncident:
    planned: PlannedIncident
    baseline: collateral_damage.Baseline
    started_at: float


class ShiftCollector(SubmissionCollector):
    """Collects a submitted shift, with one exercise per incident."""

    def _create_items(self) -> Iterator[pytest.Item]:
        self.nb = notebooks.read(self.path)
        self.seed = seed = read_shift_seed(self.nb) or 0
        # Notebooks of the first edition don't name it.
        edition = EDITION if self.nb.metadata.get("aurora_lab", {}).get("night_edition") == EDITION else 1
        self.planned = {
            f"{SHIFT_LESSON_NUMBER}.{number}": incident
            for number, incident in enumerate(plan_shift(seed, edition), 1)
        }
        self.lesson = Lesson(
            SHIFT_LESSON_NUMBER,
            {name: _incident_exercise(name, incident) for name, incident in self.planned.items()},
            "",
            CELL_TIMEOUT_SECONDS,
        )
        self._read_programs(build_submission_notebook(seed))
        yield from self._exercise_items()

    def _prepare_program(self, blocks: Sequence[ExerciseBlock]) -> None:
        """Keep only the learner's own cells, and no retry cells, because each incident gets only one answer.

        The setup cell is built when the shop opens, because each new shop has a different login.
        """
        for block in blocks:
            block.answer = [cell for cell in block.learner_cells if cell.id != SETUP_CELL_ID]
            if not _is_answered(block):
                block.answer = []
            block.before_answer = []
            block.below_check = []
            block.retry_cells = []

    def _create_exercise_item(self, block: ExerciseBlock, *, filled_in: bool) -> ExerciseItem:
        item = super()._create_exercise_item(block, filled_in=filled_in)
        item.depends_on_earlier = False  # each incident begins in a healthy shop
        return item

    def _lesson_number(self) -> str:
        return SHIFT_LESSON_NUMBER

    def _start_region(self) -> None:
        """Start a new region. The shop opens only when there is an answer to grade."""
        super()._start_region()
        self._is_shop_open = False
        self._active_incident: ActiveIncident | None = None
        self._incident_stack = ExitStack()

    def _open_shop(self) -> None:
        self._region_stack.enter_context(use_environment(self.region.environment()))
        cluster = recreate_cluster(self.region.home)
        os.environ.update(PGPASSWORD=cluster.login.password, PGDATABASE=DATABASE)
        self.shop = Shop(cluster, self.seed)
        self._region_stack.callback(self.shop.close)
        self.shop.open()
        self._region_stack.callback(self._end_incident)
        setup_cell = build_submission_notebook(self.seed, format_login_kwargs(cluster)).cells[1]
        self._given_cells = [CodeCell(setup_cell.source, "given", "")]
        self._is_shop_open = True

    def prepare_block(self, block: ExerciseBlock) -> list[str]:
        """Start the block's incident, unless the learner left it unanswered."""
        self._end_incident()
        if not _is_answered(block):
            return []
        try:
            self._ensure_healthy_shop()
        except Exception:  # an earlier cell has done damage that can't be repaired
            log.info("the shop is beyond repair; opening a new one", exc_info=True)
            self._region_stack.close()
            self._start_region()
            self._ensure_healthy_shop()
        failures = super().prepare_block(block)
        planned = self.planned[block.exercise]
        self._incident_stack.enter_context(planned.incident.inject(self.shop, planned.program))
        baseline = collateral_damage.capture_baseline(self.shop)
        self._wait_for_sales(sells=False, seconds=IMPACT_TIMEOUT_SECONDS)
        self._active_incident = ActiveIncident(planned, baseline, time.monotonic())
        return failures

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run the cells. If there is neither a kernel nor an incident, the answer is empty, so run nothing."""
        return super().run_cells(cells) if self.kernel or self._active_incident else []

    def _ensure_healthy_shop(self) -> None:
        """Open the shop if needed and wait until it is healthy. Raise TimeoutError, RegionError or a botocore error."""
        if not self._is_shop_open:
            self._open_shop()
        if outage_reason := self.shop.outage_reason():
            raise RegionError(outage_reason)
        self.shop.restore_cluster()
        if not self._wait_for_sales(sells=True, seconds=RECOVERY_TIMEOUT_SECONDS):
            raise TimeoutError("some programs still can't sell")

    def check_exercise(self, exercise: Exercise, *, wait: bool = False) -> Verdict:  # noqa: ARG002
        """Check that all programs sell again, none was harmed, and the cause was named. This always waits."""
        active = self._active_incident
        if active is None:
            return Verdict(exercise.id, False, NO_ANSWER, NO_ANSWER_MESSAGE)
        if outage_reason := self.shop.outage_reason():
            return Verdict(
                exercise.id,
                False,
                "closed",
                f"No program can sell: {outage_reason}.",
                "All programs sell again.",
            )
        is_fixed = self._wait_for_sales(sells=True, seconds=RECOVERY_TIMEOUT_SECONDS)
        seconds = max(0.0, time.monotonic() - active.started_at - 2 * SALES_WINDOW_SECONDS)
        remaining_instances = self.shop.instance_classes()
        self.shop.restore_cluster()
        damage = collateral_damage.find_collateral_damage(
            active.baseline, self.shop, active.planned.program, remaining_instances
        )
        self._end_incident()
        block = next(candidate for candidate in self.blocks if candidate.exercise == exercise.id)
        diagnosis = next(filter(None, (find_diagnosis_comment(cell.source) for cell in block.answer)), None)
        incident = active.planned.incident
        program = active.planned.program
        explanation = f"Here, {incident.root_cause.format(program)} (lesson {incident.lesson})."
        if not is_fixed:
            seen = f"After {RECOVERY_TIMEOUT_SECONDS:g} seconds, some programs still can't sell."
            return Verdict(exercise.id, False, "not-fixed", seen, "All programs sell again.", explanation)
        if damage:
            return Verdict(
                exercise.id,
                False,
                "harmed",
                "; ".join(damage),
                "The fix harms no other program.",
                explanation,
            )
        if diagnosis is None or (diagnosis.program, diagnosis.cause) != (program, incident.cause):
            seen = (
                f"Your diagnosis: {diagnosis.program}, {diagnosis.cause}."
                if diagnosis
                else "No cause is named."
            )
            expected = "The program and the cause in the cell's first line, such as `# refunds lock`."
            return Verdict(exercise.id, False, "other-cause", seen, expected, explanation)
        return Verdict(
            exercise.id, True, "", f"All programs sell again after {seconds:.0f} s, and none was harmed."
        )

    def _wait_for_sales(self, *, sells: bool, seconds: float) -> bool:
        """Wait until all programs sell steadily or, if `sells` is false, until any program stops selling.

        Return False on timeout.
        """
        timeout = StallTimeout(seconds)
        matching_since: float | None = None
        while not timeout.expired():
            now = time.monotonic()
            matching_since = matching_since or now if self.shop.is_selling() == sells else None
            if matching_since and (not sells or now > matching_since + SALES_WINDOW_SECONDS):
                return True
            time.sleep(POLL_SECONDS)
        return False

    def _end_incident(self) -> None:
        self._active_incident = None
        stack, self._incident_stack = self._incident_stack, ExitStack()
        with suppress(Exception):  # the database may be gone, which the next incident detects
            stack.close()


def _incident_exercise(id: str, planned: PlannedIncident) -> Exercise:
    return Exercise(id, planned.incident.phone_call, 1, _placeholder_check, (), {})


def _placeholder_check(_region: object, _evidence: Evidence) -> Passed:
    """Never called: `ShiftCollector` judges an incident itself, because that needs the shop's programs."""
    raise NotImplementedError


def _is_answered(block: ExerciseBlock) -> bool:
    """Return whether the answer names a cause or contains code."""
    sources = [cell.source for cell in block.answer]
    has_code = any(
        line.strip() and not line.strip().startswith("#") for text in sources for line in text.split("\n")
    )
    return has_code or any(map(find_diagnosis_comment, sources))
