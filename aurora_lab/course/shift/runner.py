"""Runs a shift: starts each incident, pages the learner, and measures whether and when it is fixed."""

import logging
import math
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import UTC, datetime

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.course.shift import record
from aurora_lab.course.shift.clients import PRICE_DOLLARS
from aurora_lab.course.shift.collateral_damage import capture_baseline, find_collateral_damage
from aurora_lab.course.shift.incidents import CAUSES
from aurora_lab.course.shift.planning import PlannedIncident
from aurora_lab.course.shift.record import Diagnosis, Outcome, ShiftRecord, parse_diagnosis
from aurora_lab.course.shift.report import format_elapsed
from aurora_lab.course.shift.shop import SALES_WINDOW_SECONDS, Shop
from aurora_lab.emulator.client.client import RegionError

log = logging.getLogger(__name__)

POLL_SECONDS = 0.2
CLUSTER_CHECK_SECONDS = 3.0
"""How often to check that the cluster still exists while sales are failing."""
# Fractions of an incident's time slot: the calm before the call, and the time allowed for the fix.
CALM_FRACTION = 0.06
INCIDENT_FRACTION = 0.85

ESCALATION_DOLLARS = 20_000
"""The cost of waking a colleague for an incident that wasn't fixed in time."""
IMPACT_TIMEOUT_SECONDS = 20.0
"""The longest wait for an incident to affect sales before the phone rings. A busy machine extends it."""
DIAGNOSIS_TIMEOUT_SECONDS = 60.0
"""How long the learner has to name the cause after the fix."""
BAR_WIDTH = 20


class ShiftRunner:
    """Runs one shift. `read_lines` returns the lines that the learner has entered since its last call."""

    def __init__(
        self,
        shop: Shop,
        seed: int,
        minutes: float,
        print_line: Callable[[str], object],
        read_lines: Callable[[], Iterable[str]],
    ) -> None:
        self.shop = shop
        self.seed = seed
        self.minutes = minutes
        self._print_line = print_line
        self._read_lines = read_lines
        self._outcomes: list[Outcome] = []
        self._diagnosis: Diagnosis | None = None
        self._paged_at = math.inf
        """When the phone rang for the current incident; infinite if it hasn't yet."""
        self._started_at = self._interval_start = time.monotonic()
        self._interval_seconds = min(60.0, minutes * 60 / 25)
        self._income: list[list[int]] = []
        self._outage_reason = ""
        self._planned_count = 0
        self._replayed_incidents: list[str] = []

    def run(self, planned: list[PlannedIncident], *, is_replay: bool = False) -> ShiftRecord:
        """Run the incidents in order. The record is saved however the shift ends.

        `is_replay` marks a replay of incidents that were missed before.
        """
        self._planned_count = len(planned)
        self._replayed_incidents = [item.incident.name for item in planned] if is_replay else []
        slot_seconds = self.minutes * 60 / len(planned)
        self._save_record()
        try:
            for item in planned:
                self._wait_until(time.monotonic() + slot_seconds * CALM_FRACTION)
                self._outcomes += self._try_incident(item, slot_seconds * INCIDENT_FRACTION)
                if self._outage_reason:
                    break
        finally:
            result = self._save_record()
        return result

    def _try_incident(self, planned: PlannedIncident, limit_seconds: float) -> list[Outcome]:
        """Run an incident and return its outcome, even if the cluster is gone. Return [] if it couldn't be started."""
        self._paged_at = math.inf
        try:
            return [self._run_incident(planned, limit_seconds)]
        except KeyboardInterrupt:
            if self._paged_at < math.inf:
                self._outcomes.append(
                    self._abandoned_outcome(
                        planned, ["the incident was left unresolved"], time.monotonic(), 0
                    )
                )
            raise
        except Exception as error:
            self._outage_reason = self.shop.outage_reason()
            if isinstance(error, TimeoutError) and not self._outage_reason:
                log.info("incident %s could not be started", planned.incident.name, exc_info=True)
                self._planned_count -= 1
                self._print_line(
                    "(The pizzeria wasn't ready for the next incident, so it is skipped. The night continues.)"
                )
                return []
            if not self._outage_reason:
                raise
            log.info("the shift ended early", exc_info=True)
        self._print_line(f"Nobody can sell any more: {self._outage_reason}. The night is over.")
        # The lost income counts until the planned end of the shift.
        return [
            self._abandoned_outcome(
                planned, [self._outage_reason], self._started_at + self.minutes * 60, ESCALATION_DOLLARS
            )
        ]

    def _abandoned_outcome(
        self, planned: PlannedIncident, harmed: list[str], until: float, escalation_cost: int
    ) -> Outcome:
        """Return the outcome of an abandoned incident. Its cost is the income expected up to `until`."""
        now = time.monotonic()
        paged_at = min(self._paged_at, now)
        return Outcome(
            planned.incident.name,
            planned.program,
            paged_at - self._started_at,
            now - paged_at,
            False,
            self._diagnosis_words(),
            harmed,
            self._earned_income(paged_at, now),
            self._expected_income(paged_at, max(now, until)),
            escalation_cost,
        )

    def _run_incident(self, planned: PlannedIncident, limit_seconds: float) -> Outcome:
        shop = self.shop
        program = planned.program
        if shop.restore_cluster():
            self._print_line(
                "(A transaction of yours was still open. It was terminated, so that the night can continue.)"
            )
        self._diagnosis = None
        with planned.incident.inject(shop, program):
            baseline = capture_baseline(shop)
            self._wait_for_impact()
            paged_at = self._paged_at = time.monotonic()
            self._print_line(
                f'\n{format_elapsed(paged_at - self._started_at)}  The phone rings: "{planned.incident.phone_call}"\n'
            )
            fixed_at = self._wait_for_fix(paged_at + limit_seconds)
            ended_at = time.monotonic()
            final_instances = shop.instance_classes()
            with suppress(TimeoutError):  # the programs that were harmed have already recorded their errors
                shop.restore_cluster()
            harmed = find_collateral_damage(baseline, shop, program, final_instances)
        outcome = Outcome(
            planned.incident.name,
            program,
            paged_at - self._started_at,
            max(0.0, (fixed_at or ended_at) - paged_at),
            fixed_at is not None,
            self._diagnosis_words(),
            harmed,
            self._earned_income(paged_at, ended_at),
            self._expected_income(paged_at, ended_at),
            0 if fixed_at else ESCALATION_DOLLARS,
        )
        end = f"after {format_elapsed(outcome.lasted)}" if fixed_at else "because a colleague got out of bed"
        self._print_line(f"Everybody is selling again, {end}. That cost ${outcome.cost:,}.")
        return outcome

    def _wait_for_impact(self) -> None:
        """Wait until the incident affects sales."""
        timeout = StallTimeout(IMPACT_TIMEOUT_SECONDS)
        while self.shop.is_selling() and not timeout.expired():
            self._wait_until(time.monotonic() + POLL_SECONDS)

    def _wait_for_fix(self, deadline: float) -> float | None:
        """Wait until sales recover and the cause is named. Return the time of recovery, or None at the deadline.

        Raise LookupError if the cluster is gone.
        """
        fixed_at = prompted_for = None
        checked_at = time.monotonic()
        while (now := time.monotonic()) < deadline or fixed_at is not None:
            self._wait_until(now + POLL_SECONDS)
            if not self.shop.is_selling():
                fixed_at = None
                if now > checked_at + CLUSTER_CHECK_SECONDS:
                    checked_at = now
                    self._require_cluster()
                continue
            fixed_at = fixed_at or now
            # Sales must stay healthy, since a partial fix is short-lived.
            if now < fixed_at + SALES_WINDOW_SECONDS:
                continue
            if self._diagnosis is None and prompted_for != fixed_at:
                prompted_for = fixed_at
                self._print_line(
                    "Everybody is selling again. What was the cause? Type the program, and what was wrong."
                )
            if self._diagnosis or now > fixed_at + DIAGNOSIS_TIMEOUT_SECONDS:
                break
        return fixed_at and fixed_at - SALES_WINDOW_SECONDS

    def _require_cluster(self) -> None:
        """Raise LookupError if the cluster was deleted. A stopped region isn't an error, because it may restart."""
        with suppress(RegionError, OSError):
            if self.shop.is_deleted():
                raise LookupError(self.shop.cluster.name)

    def _wait_until(self, deadline: float) -> None:
        """Wait, while printing the income of each interval and reading the learner's input."""
        while True:
            for line in self._read_lines():
                if diagnosis := parse_diagnosis(line):
                    self._diagnosis = diagnosis
                    self._print_line(
                        f"Noted: {diagnosis.program}, {diagnosis.cause}. That means: {CAUSES[diagnosis.cause]}."
                    )
                elif line.strip():
                    self._print_line(
                        f"Type one program and one word, such as `till lock`. The words are {', '.join(CAUSES)}."
                    )
            now = time.monotonic()
            if now > self._interval_start + self._interval_seconds:
                self._report_interval(now)
            if now >= deadline:
                return
            time.sleep(min(POLL_SECONDS, deadline - now))

    def _report_interval(self, now: float) -> None:
        """Print and save the income of the interval that just ended."""
        earned = self._earned_income(self._interval_start, now)
        expected = self._expected_income(self._interval_start, now)
        fraction = min(1.0, earned / expected) if expected else 0.0
        bar = "█" * round(fraction * BAR_WIDTH)
        self._print_line(
            f"{format_elapsed(now - self._started_at):>5}  {bar:·<{BAR_WIDTH}}  ${earned:,} of ${expected:,}"
        )
        self._interval_start = now
        self._income.append([earned, expected])
        self._save_record()

    def _diagnosis_words(self) -> list[str]:
        return [self._diagnosis.program, self._diagnosis.cause] if self._diagnosis else []

    def _earned_income(self, since: float, until: float) -> int:
        """Return the income from sales that the database committed in the period."""
        return (
            sum(since < sold_at <= until for seller in self.shop.sellers for sold_at in seller.sale_times)
            * PRICE_DOLLARS
        )

    def _expected_income(self, since: float, until: float) -> int:
        return (
            sum(
                seller.customers_arrived(until) - seller.customers_arrived(since)
                for seller in self.shop.sellers
            )
            * PRICE_DOLLARS
        )

    def _save_record(self) -> ShiftRecord:
        """Save the shift as it stands, and return that record."""
        now = time.monotonic()
        shift = ShiftRecord(
            self.seed,
            self.minutes,
            f"{datetime.now(UTC):%Y-%m-%d}",
            self._planned_count,
            [*self._outcomes],
            self._earned_income(self._started_at, now),
            self._expected_income(
                self._started_at,
                max(now, self._started_at + self.minutes * 60) if self._outage_reason else now,
            ),
            [*self._income],
            self._interval_seconds,
            self._outage_reason,
            self._replayed_incidents,
        )
        record.save_shift(self.shop.cluster.home, shift)
        return shift
