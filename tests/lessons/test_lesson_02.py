"""Tests lesson 02's checks with answers other than its solutions and known wrong answers."""

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from support.course.replay import replay_edited

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("02"))
NIGHT = range(301, 401)


def fake_region(*, replica: bool = True, copied: Any = ()) -> Any:
    machine = {
        "DBInstanceIdentifier": "rds-shop",
        "DBInstanceStatus": "available",
        "Endpoint": {"Address": "host"},
    }
    stored = {"rds-shop": NIGHT, "rds-copy": copied}
    return SimpleNamespace(
        cluster=lambda _name: {"Status": "available", "ReaderEndpoint": "readers"},
        instance=lambda name: machine if replica or name == "rds-shop" else None,
        sql=lambda name, _query, first, last, **_: [(n, 0.0) for n in stored[name] if first <= n <= last],
    )


@pytest.mark.parametrize(
    ("exercise", "view", "expected", "unexpected"),
    [
        ("02.2", fake_region(replica=False), "create the read replica", "is right"),
        ("02.5", fake_region(copied=[*range(301, 400), *range(401, 411)]), "order 400", "Replication ended"),
        (
            "02.5",
            fake_region(copied=NIGHT),
            "The cell above the prediction takes them",
            "Read the orders from rds-shop",
        ),
    ],
)
def test_failure_card_names_actual_cause_and_omits_misleading_advice(
    exercise: str, view: Any, expected: str, unexpected: str
) -> None:
    verdict = run_check(LESSON[exercise], view, {"rds_machines": 2, "aurora_machines": 2})
    card = f"{verdict.seen} {verdict.explanation}"
    assert (verdict.passed, expected in card, unexpected in card) == (False, True, False), card


def test_aurora_promotes_the_reader_that_was_down() -> None:
    assert replay_edited("02.4", {}).seen.endswith("Its writer is now aurora-3.")


def test_replica_that_is_being_promoted_is_waited_for() -> None:
    edits = {'instance("rds-copy")': lambda replica: replica | {"DBInstanceStatus": "modifying"}}
    assert replay_edited("02.4", edits, "not-promoted").name == "not-available"
