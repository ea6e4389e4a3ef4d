"""Lesson 02: a card says what is so, also of answers that aren't among the known wrong ones."""

from __future__ import annotations

from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.verdicts import run_check

LESSON = load_lesson(find_places().checks_path("02"))
NOW = datetime.now(UTC)
NIGHT = range(301, 401)


def region(*, asked: int = 20, members: int = 2, replica: bool = True, copied: Any = ()) -> Any:
    machine = {
        "DBInstanceIdentifier": "rds-shop",
        "DBInstanceStatus": "available",
        "Endpoint": {"Address": "host"},
        "AvailabilityZone": "us-west-2c",
        "InstanceCreateTime": NOW,
        "ReadReplicaSourceDBInstanceIdentifier": "rds-shop",
    }
    stored = {"rds-shop": NIGHT, "rds-copy": copied}
    return SimpleNamespace(
        cluster=lambda _name: {"Status": "available", "ReaderEndpoint": "readers"},
        instance=lambda name: machine if replica or name == "rds-shop" else None,
        instances=lambda _name: {f"aurora-{number + 1}": machine for number in range(members)},
        connections=lambda _host: [SimpleNamespace(instance="one", at=NOW)] * asked,
        sql=lambda name, _query, first, last, **_: [(n, 0.0) for n in stored[name] if first <= n <= last],
    )


@pytest.mark.parametrize(
    ("there", "counted", "passes"),
    [
        (region(asked=5), 2, True),
        (region(asked=0), 2, False),
        (region(members=3), 2, True),
        (region(members=3), 3, True),
        (region(members=3), 1, False),
        (region(), 3, False),
    ],
    ids=["few connections", "none", "before aurora-3", "with aurora-3", "the writer alone", "one too many"],
)
def test_machines_that_were_asked_are_counted(there: Any, counted: int, passes: bool) -> None:
    assert run_check(LESSON["02.2"], there, {"rds_machines": 2, "aurora_machines": counted}).passed is passes


@pytest.mark.parametrize(
    ("exercise", "there", "says", "never"),
    [
        ("02.2", region(replica=False), "create the read replica", "is right"),
        ("02.5", region(copied=[*range(301, 400), *range(401, 411)]), "order 400", "Nothing flows"),
        ("02.5", region(copied=NIGHT), "take_orders(COPY, 401, 410)", "Read the orders from rds-shop"),
    ],
)
def test_a_card_names_the_true_cause(exercise: str, there: Any, says: str, never: str) -> None:
    verdict = run_check(LESSON[exercise], there, {"rds_machines": 2, "aurora_machines": 2})
    card = f"{verdict.seen} {verdict.explanation}"
    assert (verdict.passed, says in card, never in card) == (False, True, False), card
