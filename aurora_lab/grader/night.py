"""Grades a night on call: plays it again, and lets the learner's cells answer the phone.

The pizzeria and its programs are in this process. The learner's cells are confined as a lesson's are, and reach the
region only as its clients, so that nothing but a database that works makes the programs sell.
"""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass

from aurora_lab.emulator.runtime.environment import use_environment
from aurora_lab.grader.notebook import GradedNotebook

# isort: split

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.answers import CodeCell, ExerciseBlock, merge_answers
from aurora_lab.course.cell_matching import read_shift_seed
from aurora_lab.course.exercises import Evidence, Exercise, Lesson, Passed
from aurora_lab.course.shift import collateral_damage
from aurora_lab.course.shift.planning import PlannedIncident, plan_shift
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.course.shift.shop import DATABASE, SALES_WINDOW_SECONDS, Shop, recreate_cluster
from aurora_lab.course.shift.submission import (
    build_submission_notebook,
    find_diagnosis_comment,
    format_login_kwargs,
)
from aurora_lab.course.verdicts import Verdict
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.grader.items import NO_ANSWER, NOT_ANSWERED, ExerciseItem

FELT_SECONDS = 20.0
MEND_SECONDS = 60.0
"""How long after the learner's cell everybody has to sell again: some programs first have to connect."""
CELL_SECONDS = 60.0
LOOK_SECONDS = 0.2

log = logging.getLogger(__name__)


@dataclass(slots=True)
class Call:
    """An incident that has begun."""

    planned: PlannedIncident
    before: collateral_damage.Baseline
    rang: float


class GradedNight(GradedNotebook):
    """A night that was handed in. Each incident is an exercise."""

    def _items(self) -> Iterator[pytest.Item]:
        self.nb = notebooks.read(self.path)
        self.seed = seed = read_shift_seed(self.nb) or 0
        self.planned = {
            f"{SHIFT_LESSON_NUMBER}.{place}": each for place, each in enumerate(plan_shift(seed), 1)
        }
        self.lesson = Lesson(
            SHIFT_LESSON_NUMBER,
            {name: _exercise(name, each) for name, each in self.planned.items()},
            "",
            CELL_SECONDS,
        )
        self.blocks = merge_answers(self.nb, build_submission_notebook(seed))
        for block in self.blocks:
            # Each new pizzeria has another login, and each call is answered once.
            block.before_answer, block.answer, block.below_check, block.retry_cells = (
                [],
                block.learner_cells,
                [],
                [],
            )
            exercise = self.lesson[block.exercise]
            yield ExerciseItem.from_parent(
                self,
                name=f"{exercise.id} {exercise.title}",
                block=block,
                exercise=exercise,
                filled_in=False,
                answered=_is_answered(block),
                follows=False,  # each incident begins in a healthy shop
            )
            if exercise.id == self.config.option.grade_until:
                return

    def _number(self) -> str:
        return SHIFT_LESSON_NUMBER

    def _enter(self) -> None:
        """Start a new region. The pizzeria opens when there's something to judge."""
        super()._enter()
        self._is_open = False
        self._call: Call | None = None
        self._incident = ExitStack()

    def _open_shop(self) -> None:
        self._place.enter_context(use_environment(self.region.environment()))
        cluster = recreate_cluster(self.region.home)
        os.environ.update(PGPASSWORD=cluster.login.password, PGDATABASE=DATABASE)
        self.shop = Shop(cluster, self.seed)
        self._place.callback(self.shop.close)
        self.shop.open()
        self._place.callback(self._hang_up)
        tools = build_submission_notebook(self.seed, format_login_kwargs(cluster)).cells[1]
        self._given = [CodeCell(tools.source, "given", "")]
        self._is_open = True

    def begin(self, block: ExerciseBlock) -> list[str]:
        """Let the phone ring, if there's an answer."""
        self._hang_up()
        if not _is_answered(block):
            return []
        try:
            self._settle()
        except Exception:  # an earlier cell has left something that no colleague can mend
            log.info("a new pizzeria is opened", exc_info=True)
            self._place.close()
            self._enter()
            self._settle()
        failures = super().begin(block)
        planned = self.planned[block.exercise]
        self._incident.enter_context(planned.incident.inject(self.shop, planned.program))
        before = collateral_damage.capture_baseline(self.shop)
        self._wait(sells=False, seconds=FELT_SECONDS)
        self._call = Call(planned, before, time.monotonic())
        return failures

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run cells, unless nobody has called: then there's no kernel, and nothing in them."""
        return super().run_cells(cells) if self.kernel or self._call else []

    def _settle(self) -> None:
        """Begin with a shop in which all is well. Raises TimeoutError, RegionError, and botocore's errors."""
        if not self._is_open:
            self._open_shop()
        if closed := self.shop.outage_reason():
            raise RegionError(closed)
        self.shop.restore_cluster()
        if not self._wait(sells=True, seconds=MEND_SECONDS):
            raise TimeoutError("not everybody sells")

    def verdict(self, exercise: Exercise, *, wait: bool = False) -> Verdict:  # noqa: ARG002
        """Whether everybody sells again, nobody was harmed, and the cause was named. It always waits."""
        call = self._call
        if call is None:
            return Verdict(exercise.id, False, NO_ANSWER, NOT_ANSWERED)
        if closed := self.shop.outage_reason():
            return Verdict(
                exercise.id, False, "closed", f"Nobody can sell: {closed}.", "Everybody sells again."
            )
        fixed = self._wait(sells=True, seconds=MEND_SECONDS)
        seconds = max(0.0, time.monotonic() - call.rang - 2 * SALES_WINDOW_SECONDS)
        left = self.shop.instance_classes()
        self.shop.restore_cluster()
        harmed = collateral_damage.find_collateral_damage(call.before, self.shop, call.planned.program, left)
        self._hang_up()
        block = next(each for each in self.blocks if each.exercise == exercise.id)
        said = next(filter(None, (find_diagnosis_comment(cell.source) for cell in block.answer)), None)
        incident, program = call.planned.incident, call.planned.program
        truth = f"Here, {incident.root_cause.format(program)} (lesson {incident.lesson})."
        if not fixed:
            seen = f"After {MEND_SECONDS:g} seconds, not everybody sells."
            return Verdict(exercise.id, False, "not-fixed", seen, "Everybody sells again.", truth)
        if harmed:
            return Verdict(
                exercise.id, False, "harmed", "; ".join(harmed), "Nobody else notices the cure.", truth
            )
        if said is None or (said.program, said.cause) != (program, incident.cause):
            seen = f"Named: {said.program}, {said.cause}." if said else "No cause is named."
            expected = "The program and the word in the cell's first line, as `# refunds lock`."
            return Verdict(exercise.id, False, "other-cause", seen, expected, truth)
        return Verdict(
            exercise.id, True, "", f"Everybody sells again after {seconds:.0f} s, and nobody was harmed."
        )

    def _wait(self, *, sells: bool, seconds: float) -> bool:
        """Wait until somebody doesn't sell, or everybody does, and not just for a moment. Returns whether that came."""
        patience = StallTimeout(seconds)
        since: float | None = None
        while not patience.expired():
            now = time.monotonic()
            since = since or now if self.shop.is_selling() == sells else None
            if since and (not sells or now > since + SALES_WINDOW_SECONDS):
                return True
            time.sleep(LOOK_SECONDS)
        return False

    def _hang_up(self) -> None:
        """End the incident, if there's one."""
        self._call = None
        incident, self._incident = self._incident, ExitStack()
        with suppress(Exception):  # there may be no database left: the next incident looks for that
            incident.close()


def _exercise(id: str, planned: PlannedIncident) -> Exercise:
    return Exercise(id, planned.incident.phone_call, 1, _unused, (), {})


def _unused(_region: object, _evidence: Evidence) -> Passed:
    """The verdict on an incident needs the programs."""
    raise NotImplementedError


def _is_answered(block: ExerciseBlock) -> bool:
    """Whether there's a cause or a cure."""
    sources = [cell.source for cell in block.answer]
    code = any(
        line.strip() and not line.strip().startswith("#") for text in sources for line in text.split("\n")
    )
    return code or any(map(find_diagnosis_comment, sources))
