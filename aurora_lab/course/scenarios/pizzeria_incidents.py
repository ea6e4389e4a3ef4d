"""The pizzeria's incidents, and the programs that run during each.

A seed determines the customers' orders and, if an incident has several candidates, the culprit.
"""

import os
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from random import Random
from typing import Any

from aurora_lab.course.scenarios.pizzeria_programs import Program, Work
from aurora_lab.course.scenarios.pizzeria_schema import (
    IDLE_TRANSACTION_PROGRAMS,
    LIVE_SLOT,
    LOOKUP_COLUMNS,
    MIGRATION_PROGRAM,
    TILLS,
)
from aurora_lab.course.scenarios.pizzeria_workloads import (
    CheckoutWork,
    ScooterTrackingWork,
    add_gift_column,
    build_batch_lookup_work,
    build_idle_transaction_work,
    build_lookup_work,
    build_report_work,
    build_sale_work,
    consume_changes,
    sum_order_prices,
)

LearnerFunctions = Mapping[str, Callable[..., Any]]
"""The notebook's functions, by the name of the program that uses each."""
DISTRICTS = 4
"""Each district has one connection for its scooters."""
SALE_PAUSE_SECONDS = 0.06
LOOKUP_PAUSE_SECONDS = 0.1
SUM_PAUSE_SECONDS = 0.005
HOT_PAUSE_SECONDS = 0.001
LOCK_STOCK_SQL = "update stock set remaining = remaining - 1"
READ_STOCK_SQL = "select sum(remaining) from stock"
# Numbered like their exercises. 16.6 repeats incident 2.
PLAN_FLIP = 7
SLOT_LEAK = 8


@dataclass(frozen=True, slots=True)
class Incident:
    """An incident's phone call, and its correct diagnosis."""

    call: str
    """The caller's words: the symptom, and a suggestion that won't help."""
    waits: tuple[str, ...]
    """The dominant wait events, as Performance Insights names them. Any of them is a correct answer."""
    programs: tuple[str, ...]
    """The possible culprits."""
    updated_program: str = ""
    """The program that runs a function from the notebook, if any."""


INCIDENTS = {
    1: Incident(
        "Everything has been sluggish since this morning. Do we need a bigger instance?",
        ("CPU",),
        (*LOOKUP_COLUMNS,),
    ),
    2: Incident(
        "The tills are frozen, all of them! Can't you just restart it?",
        ("transactionid",),
        IDLE_TRANSACTION_PROGRAMS,
    ),
    3: Incident(
        "Since the software update, there's a line at every till. Do we need more tills?",
        ("transactionid",),
        ("till",),
        updated_program="till",
    ),
    4: Incident(
        "The scooters on the map are minutes behind. Is the storage too slow?",
        ("XactSync", "SyncRep"),
        ("scooters",),
        updated_program="scooters",
    ),
    5: Incident(
        "Nobody can order! The accountant's report has been running for an hour. Is that it?",
        ("relation",),
        (MIGRATION_PROGRAM,),
    ),
    PLAN_FLIP: Incident(
        "It's suddenly slow, and nobody has deployed anything. Is another index missing?",
        ("CPU",),
        (*LOOKUP_COLUMNS,),
    ),
    SLOT_LEAK: Incident(
        "I don't know what this alarm means, but the tills are fine. Can it wait?", (), ("",)
    ),
}


def find_incident_error(number: int, functions: Collection[str]) -> str:
    """Return why an incident can't start with these notebook functions, or "" if it can."""
    if number not in INCIDENTS:
        return f"There is no incident {number}. The incidents are {', '.join(map(str, INCIDENTS))}."
    updated_program = INCIDENTS[number].updated_program
    if set(functions) == ({updated_program} if updated_program else set()):
        return ""
    if updated_program:
        return (
            f"Incident {number} needs a function from your notebook: "
            f"pizzeria.start_incident({number}, seed=16, {updated_program}=...)"
        )
    return f"Incident {number} doesn't take a function from your notebook."


def choose_culprit(number: int, seed: int) -> str:
    """Return the name of the program that causes an incident with this seed."""
    return Random(f"{number} {seed}").choice(INCIDENTS[number].programs)


@dataclass(frozen=True)
class ProgramFactory:
    """Builds the programs for an incident, or for normal operation (number 0). They depend only on the seed."""

    host: str
    number: int
    seed: int
    functions: LearnerFunctions

    @property
    def culprit(self) -> str:
        return choose_culprit(self.number, self.seed) if self.number else ""

    def build_programs(self) -> list[Program]:
        """Return all programs, not yet started, in the order in which to start them."""
        tills = [
            self._build_program("till", self._till_work(index), self._till_pause_seconds)
            for index in range(TILLS)
        ]
        return [*self._incident_programs(), *tills, *self._lookup_programs()]

    def _idle_transaction_programs(self) -> list[Program]:
        """Return the programs that leave a transaction open. The last one locks rows that the tills need."""
        harmless = [name for name in IDLE_TRANSACTION_PROGRAMS if name != self.culprit]
        return [
            *(self._build_program(name, build_idle_transaction_work(READ_STOCK_SQL)) for name in harmless),
            self._build_program(self.culprit, build_idle_transaction_work(LOCK_STOCK_SQL), reconnects=False),
        ]

    def _incident_programs(self) -> list[Program]:
        if self.number == 0:
            return [self._build_program("accountant", sum_order_prices, SUM_PAUSE_SECONDS)]
        if self.number == 2:
            return self._idle_transaction_programs()
        if self.number == SLOT_LEAK:
            return [self._build_program(LIVE_SLOT, consume_changes, 0.5, user=os.environ["PGUSER"])]
        if self.number == 4:
            return [
                self._build_program("scooters", self._tracking_work(district), HOT_PAUSE_SECONDS)
                for district in range(DISTRICTS)
            ]
        if self.number == 5:
            migration = self._build_program(
                MIGRATION_PROGRAM, add_gift_column, user=os.environ["PGUSER"], reconnects=False
            )
            return [self._build_program("accountant", build_report_work(migration.is_alive)), migration]
        return []

    def _lookup_programs(self) -> list[Program]:
        programs = []
        for name, column in LOOKUP_COLUMNS.items():
            # In incidents 1 and 7, the culprit creates the load: it runs on two connections, and repeats its lookup
            # almost without a pause.
            is_hot = self.number in (1, PLAN_FLIP) and name == self.culprit
            build_work = build_batch_lookup_work if self.number == PLAN_FLIP else build_lookup_work
            for index in range(2 if is_hot else 1):
                rng = self._seeded_rng(f"{name} {index}")
                programs.append(
                    self._build_program(
                        name,
                        build_work(column, rng),
                        HOT_PAUSE_SECONDS if is_hot else LOOKUP_PAUSE_SECONDS,
                    )
                )
        return programs

    def _till_work(self, number: int) -> Work:
        rng = self._seeded_rng(f"till {number}")
        return CheckoutWork(self.functions["till"], rng) if self.number == 3 else build_sale_work(rng)

    def _tracking_work(self, district: int) -> Work:
        return ScooterTrackingWork(
            self.functions["scooters"], self._seeded_rng(f"scooters {district}"), district
        )

    @property
    def _till_pause_seconds(self) -> float:
        return HOT_PAUSE_SECONDS if self.number == 3 else SALE_PAUSE_SECONDS

    def _seeded_rng(self, label: str) -> Random:
        return Random(f"{label} {self.seed}")

    def _build_program(self, name: str, work: Work, pause: float = 0.1, **options: Any) -> Program:
        return Program(self.host, name, work, pause, **options)
