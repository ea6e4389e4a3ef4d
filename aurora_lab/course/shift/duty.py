"""A night on call: five times the phone rings, and somebody fixes the database, or doesn't."""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from random import Random

from aurora_lab.course.scenarios.lesson_16 import BUILT, LOOKUPS
from aurora_lab.course.shift import record
from aurora_lab.course.shift.incidents import CAUSES, INCIDENTS, KNOWN, LESSONS, Incident
from aurora_lab.course.shift.page import clock
from aurora_lab.course.shift.record import Answer, Night, Outcome, heard
from aurora_lab.course.shift.shop import LATELY_SECONDS, Shop
from aurora_lab.course.shift.staff import PRICE, Clerk
from aurora_lab.emulator.runtime.timeouts import StallTimeout

LOOK_SECONDS = 0.2
CLOSED_SECONDS = 3.0
"""How often to ask whether the cluster is still there, while somebody can't sell."""
CALM, AT_WORK = 0.06, 0.85
"""Parts of an incident's share of the night: before the phone rings, and until it ends by itself."""
CALL_OUT = 20_000
"""Dollars for the colleague who gets out of bed for an incident that nobody has fixed in time."""
FELT_SECONDS = 20.0
"""Within this time, or somewhat later on a busy machine, somebody notices an incident, and calls."""
ASKS_SECONDS = 60.0
"""How long somebody waits for the cause once the database is fixed."""
BAR = 20
log = logging.getLogger(__name__)


class Duty:
    """`say` shows a line; `typed` returns the lines that were typed since the last time."""

    def __init__(
        self,
        shop: Shop,
        seed: int,
        minutes: float,
        say: Callable[[str], object],
        typed: Callable[[], Iterable[str]],
    ) -> None:
        self.shop = shop
        self.seed = seed
        self.minutes = minutes
        self._say = say
        self._typed = typed
        self._outcomes: list[Outcome] = []
        self._answer: Answer | None = None
        self._rang = math.inf
        """When the phone rang; not yet in this incident if it's infinite."""
        self._begun = self._minute = time.monotonic()
        self._step = min(60.0, minutes * 60 / 25)
        self._income: list[list[int]] = []
        self._closed = ""
        self._planned = 0
        self._again: list[str] = []

    def run(self, planned: list[Planned], *, again: bool = False) -> Night:
        """Let the incidents happen, one after the other. Whatever ends the night, its record is kept.

        `again` says that they are those that were missed before.
        """
        self._planned = len(planned)
        self._again = [each.incident.name for each in planned] if again else []
        share = self.minutes * 60 / len(planned)
        record.keep(self.shop.cluster.home, self._night())
        try:
            for each in planned:
                self._pass(time.monotonic() + share * CALM)
                self._outcomes += self._incident(each, share * AT_WORK)
                if self._closed:
                    break
        finally:
            night = self._night()
            record.keep(self.shop.cluster.home, night)
        return night

    def _incident(self, planned: Planned, limit: float) -> list[Outcome]:
        """What becomes of an incident, even if it's that there's no pizzeria any more. One may never come about."""
        self._rang = math.inf
        try:
            return [self._lived(planned, limit)]
        except KeyboardInterrupt:
            if self._rang < math.inf:
                self._outcomes.append(self._left(planned, ["it was left as it was"], time.monotonic(), 0))
            raise
        except Exception as error:
            self._closed = self.shop.closed()
            if isinstance(error, TimeoutError) and not self._closed:
                log.info("%s did not come about", planned.incident.name, exc_info=True)
                self._planned -= 1
                self._say(
                    "(The pizzeria wasn't ready for the next incident, which is left out. The night goes on.)"
                )
                return []
            if not self._closed:
                raise
            log.info("the night is over", exc_info=True)
        self._say(f"Nobody can sell any more: {self._closed}. The night is over.")
        # Until the night would have ended, nothing comes in.
        return [self._left(planned, [self._closed], self._begun + self.minutes * 60, CALL_OUT)]

    def _left(self, planned: Planned, harmed: list[str], until: float, extra: int) -> Outcome:
        """An incident that was left as it was. It costs what could have come in until then."""
        now = time.monotonic()
        rang = min(self._rang, now)
        return Outcome(
            planned.incident.name,
            planned.program,
            rang - self._begun,
            now - rang,
            False,
            self._named(),
            harmed,
            self._served(rang, now),
            self._expected(rang, max(now, until)),
            extra,
        )

    def _lived(self, planned: Planned, limit: float) -> Outcome:
        shop, program = self.shop, planned.program
        if shop.settle():
            self._say("(A transaction of yours was still open. It was ended, to get on with the night.)")
        self._answer = None
        with planned.incident.begins(shop, program):
            before = look(shop)
            self._until_felt()
            began = self._rang = time.monotonic()
            self._say(f'\n{clock(began - self._begun)}  The phone rings: "{planned.incident.call}"\n')
            fixed = self._until_fixed(began + limit)
            ended = time.monotonic()
            left = shop.instances()
            with suppress(TimeoutError):  # whoever was harmed has noticed it all the same
                shop.settle()
            harmed = since(before, shop, program, left)
        outcome = Outcome(
            planned.incident.name,
            program,
            began - self._begun,
            max(0.0, (fixed or ended) - began),
            fixed is not None,
            self._named(),
            harmed,
            self._served(began, ended),
            self._expected(began, ended),
            0 if fixed else CALL_OUT,
        )
        end = f"after {clock(outcome.lasted)}" if fixed else "because a colleague got out of bed"
        self._say(f"Everybody sells again, {end}. That cost ${outcome.cost:,}.")
        return outcome

    def _until_felt(self) -> None:
        """Wait until somebody has reason to call."""
        patience = StallTimeout(FELT_SECONDS)
        while self.shop.sells() and not patience.expired():
            self._pass(time.monotonic() + LOOK_SECONDS)

    def _until_fixed(self, until: float) -> float | None:
        """Wait until everybody sells again, and the cause is named. Returns the moment when they did, if they do.

        Raises LookupError if the cluster is gone.
        """
        fixed = asked = None
        looked = time.monotonic()
        while (now := time.monotonic()) < until or fixed is not None:
            self._pass(now + LOOK_SECONDS)
            if not self.shop.sells():
                fixed = None
                if now > looked + CLOSED_SECONDS:
                    looked = now
                    self._look_for_the_cluster()
                continue
            fixed = fixed or now
            if now < fixed + LATELY_SECONDS:  # half a cure helps for a moment
                continue
            if self._answer is None and asked != fixed:
                asked = fixed
                self._say("Everybody sells again. What was it? Type the program, and what was wrong.")
            if self._answer or now > fixed + ASKS_SECONDS:
                break
        return fixed and fixed - LATELY_SECONDS

    def _look_for_the_cluster(self) -> None:
        """Raises LookupError if it was deleted. A region that was stopped may come back."""
        if "deleted" in (why := self.shop.closed()):
            raise LookupError(why)

    def _pass(self, until: float) -> None:
        """Let time pass, while the till roll is printed and somebody may type."""
        while True:
            for line in self._typed():
                if found := heard(line):
                    self._answer = found
                    self._say(f"Noted: {found.program}, {found.cause}. That means: {CAUSES[found.cause]}.")
                elif line.strip():
                    self._say(
                        f"Type one program and one word, such as `till lock`. The words are {', '.join(CAUSES)}."
                    )
            now = time.monotonic()
            if now > self._minute + self._step:
                self._roll(now)
            if now >= until:
                return
            time.sleep(min(LOOK_SECONDS, until - now))

    def _roll(self, now: float) -> None:
        """A line for the last minute."""
        came, expected = self._served(self._minute, now), self._expected(self._minute, now)
        part = min(1.0, came / expected) if expected else 0.0
        bar = "█" * round(part * BAR)
        self._say(f"{clock(now - self._begun):>5}  {bar:·<{BAR}}  ${came:,} of ${expected:,}")
        self._minute = now
        self._income.append([came, expected])
        record.keep(self.shop.cluster.home, self._night())

    def _named(self) -> list[str]:
        return [self._answer.program, self._answer.cause] if self._answer else []

    def _served(self, since: float, until: float) -> int:
        """What came in: a seller counts a customer when the database has confirmed the sale."""
        return sum(since < at <= until for each in self.shop.sellers for at in each.served) * PRICE

    def _expected(self, since: float, until: float) -> int:
        return sum(each.came(until) - each.came(since) for each in self.shop.sellers) * PRICE

    def _night(self) -> Night:
        now = time.monotonic()
        return Night(
            self.seed,
            self.minutes,
            f"{datetime.now(UTC):%Y-%m-%d}",
            self._planned,
            [*self._outcomes],
            self._served(self._begun, now),
            self._expected(self._begun, max(now, self._begun + self.minutes * 60) if self._closed else now),
            [*self._income],
            self._step,
            self._closed,
            self._again,
        )


# Finds whom a cure has harmed: programs that were cut off, and instances that were changed.

NOT_THE_CURE = "conflict with recovery"
"""Aurora ends some sessions on a reader by itself."""


@dataclass(frozen=True, slots=True)
class Before:
    cuts: dict[Clerk, int]
    instances: dict[str, str]
    indexes: set[str]


def look(shop: Shop) -> Before:
    """How things are when the phone rings."""
    indexes = {name for column in LOOKUPS.values() for name, _, _ in shop.ask(BUILT, column)}
    return Before({each: len(each.cuts) for each in shop.staff()}, shop.instances(), indexes)


def since(before: Before, shop: Shop, program: str, now: Mapping[str, str]) -> list[str]:
    """A line for each harm since then. Whatever happened to `program`, which was behind the incident, is none.

    `now` has the instances as the learner has left them. By this time, there has to be a writer again.
    """
    cut = {
        each.program
        for each, many in before.cuts.items()
        if each.program != program and any(NOT_THE_CURE not in error for error in each.cuts[many:])
    }
    everybody = cut == {each.program for each in before.cuts} - {program}
    found = [f"cut off: {'everybody' if everybody else ', '.join(sorted(cut))}"] if cut else []
    for name in sorted(now.keys() | before.instances.keys()):
        if name not in before.instances:
            found.append(f"{name} is new, and costs money")
        elif name not in now:
            found.append(f"{name} was deleted")
        elif now[name] != before.instances[name]:
            found.append(f"{name} was {before.instances[name]}, and is {now[name]}")
    if column := LOOKUPS.get(program):
        found += [
            f"nobody could sell while {index} was built"
            for index, _, concurrently in shop.ask(BUILT, column)
            if not concurrently and index not in before.indexes
        ]
    return found


# Makes a night from a seed: one incident from each lesson, two of them hard, and a program behind each.

HARD = 2
"""As many in each night, so that one is about as difficult as another."""


@dataclass(frozen=True, slots=True)
class Planned:
    incident: Incident
    program: str
    """The one behind it."""


def plan(seed: int) -> list[Planned]:
    """The incidents of a night, in their order."""
    chance = Random(seed)
    lessons = [*LESSONS]
    chance.shuffle(lessons)
    hard = chance.sample(lessons, HARD)
    found: list[Planned] = []
    for lesson in lessons:
        (incident,) = (each for each in INCIDENTS if (each.lesson, each.hard) == (lesson, lesson in hard))
        found.append(_cast(incident, chance, {each.program for each in found}))
    return found


def plan_again(night: Night, seed: int) -> list[Planned]:
    """What a night has missed. Other programs are behind it, so that its page doesn't give them away."""
    chance = Random(seed)
    names = night.missed()
    chance.shuffle(names)
    return [
        _cast(KNOWN[name], chance, {each.program for each in night.outcomes if each.name == name})
        for name in names
    ]


def _cast(incident: Incident, chance: Random, known: set[str]) -> Planned:
    """The incident with a program that isn't one of these, if there is another."""
    fresh = [each for each in incident.programs if each not in known]
    return Planned(incident, chance.choice(fresh or incident.programs))
