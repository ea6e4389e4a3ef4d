"""Lesson 08: what else may happen doesn't undo a right answer.

08.1 judges who comes last, so one may fail over once more than asked. 08.2 allows for what a client sees differently.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

LESSON = load_lesson(find_places().checks_path("08"))
TIERS, GAP, DOUBT, RETRY = (LESSON[name] for name in ("08.1", "08.2", "08.6", "08.7"))
START = datetime(2026, 1, 1, tzinfo=UTC)


def after(*promoted: str, changed: float = 1.5, **tiers: int) -> Any:
    """A region in which these instances were promoted, one after the other, each within two seconds.

    toll-3 got its tier `changed` seconds after the start.
    """
    messages = [
        f"{word} failover to DB instance: {name}."
        for name in promoted
        for word in ("Started cross AZ", "Completed")
    ]
    members = [
        {"DBInstanceIdentifier": name, "IsClusterWriter": name == promoted[-1]}
        for name in ("toll-1", "toll-2", "toll-3")
    ]
    cluster = {"DBClusterIdentifier": "toll", "Status": "available", "DBClusterMembers": members}
    numbers = {"toll-1": 1, "toll-2": 1, "toll-3": 15} | {
        name.replace("_", "-"): tier for name, tier in tiers.items()
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        status=lambda: {
            "clusters": [
                {
                    "id": "toll",
                    "instances": [
                        {
                            "id": "toll-3",
                            "tier_changed_at": (START + timedelta(seconds=changed)).isoformat(),
                        }
                    ],
                }
            ]
        },
        instances=lambda _name: {name: {"PromotionTier": tier} for name, tier in numbers.items()},
        events=lambda _name: [
            {"Date": START + timedelta(seconds=second), "Message": message}
            for second, message in enumerate(messages)
        ],
    )


def test_the_large_one_may_have_handed_over_to_the_other() -> None:
    assert "toll-3 comes last" in TIERS.check(after("toll-3", "toll-2", "toll-1"), {}).seen


def test_a_failover_before_the_tier_was_changed_does_not_count() -> None:
    assert "now toll-2 is the writer" in TIERS.check(after("toll-3", "toll-2"), {}).seen
    with pytest.raises(Mistake) as caught:
        TIERS.check(after("toll-3", "toll-2", changed=4), {})
    assert caught.value.name == "earlier-failover"


@pytest.mark.parametrize(
    "region",
    [after("toll-3", "toll-1"), after("toll-3", "toll-2", "toll-1", toll_1=0)],
    ids=["a target was named", "another tier"],
)
def test_the_other_one_may_not_come_first(region: Any) -> None:
    with pytest.raises(Mistake) as caught:
        TIERS.check(region, {})
    assert caught.value.name == "other-writer"


def paid(*seconds: float) -> Any:
    """A region in which cars paid at both gates, the last three times at another instance."""
    region = after("toll-2")
    taken_by = ["toll-1"] * (len(seconds) - 3) + ["toll-2"] * 3
    payments = [(START.timestamp() + at, by) for at, by in zip(seconds, taken_by, strict=True)]
    region.sql = lambda *_asked, **_more: payments
    return region


@pytest.mark.parametrize("told", [3.0, 4.1, 5.2], ids=["as stored", "told late", "an answer was lost"])
def test_a_gap_may_be_longer_for_the_client(told: float) -> None:
    region = paid(0.0, 0.1, 1.2, 4.2, 5.3, 5.4)
    assert GAP.check(region, {"longest": {"planned": told, "killed": told}}).seen
    with pytest.raises(Mistake) as caught:
        GAP.check(region, {"longest": {"planned": told, "killed": 6.0}})
    assert caught.value.name == "other-number"


@pytest.mark.parametrize(
    "stories",
    [
        {"planned": "fault: instance toll-1\n  1 × unexpected eof"},
        {"killed": "1 × terminating connection due to administrator command"},
    ],
    ids=["killed twice", "told to stop twice"],
)
def test_one_incident_is_not_measured_twice(stories: dict[str, str]) -> None:
    longest = {"planned": 3.0, "killed": 3.0}
    with pytest.raises(Mistake) as caught:
        GAP.check(paid(0.0, 0.1, 1.2, 4.2, 5.3, 5.4), {"longest": longest, "stories": stories})
    assert caught.value.name == "same-incident"


@pytest.mark.parametrize(("there", "lacking"), [(True, False), (1, 0)], ids=["a yes or no", "a count"])
def test_what_was_stored_may_be_counted(there: Any, lacking: Any) -> None:
    region = after("toll-2")
    region.sql = lambda *_asked, **_more: [(601, "at the gate"), *((car, "later") for car in (602, 603, 604))]
    stored = {"601": there, "602": lacking, "603": lacking, "604": lacking}
    assert "601 had been committed" in DOUBT.check(region, {"stored": stored}).seen
    assert (
        "601 had been committed" in DOUBT.check(region, {"stored": [601]}).seen
    )  # only those that were there


def day_with(ledger: list[str], trials: list[tuple[int, bool, int]]) -> Any:
    """A region after a day of 08.7: who is in the ledger, and what came of the trials, if there were any."""
    region = after("toll-2", "toll-1")
    answers = {
        "from opened": [(START.timestamp() - 1,)],
        "select customer": [(customer,) for customer in ledger],
        "pg_index": [("ledger_pkey", "key")],
        "to_regclass": [("trials",) if trials else (None,)],
        "from trials": trials,
    }
    region.sql = lambda _name, query, *_values, **_more: next(
        rows for words, rows in answers.items() if words in query
    )
    return region


CROSSED = [f"customer-{10 * (number // 10) if number in (11, 21) else number}" for number in range(1, 29)]


def test_a_key_made_of_the_purchase_is_named_as_such() -> None:
    with pytest.raises(Mistake) as caught:
        RETRY.check(day_with(list(dict.fromkeys(CROSSED)), []), {})
    assert caught.value.name == "unique-on-the-purchase"


@pytest.mark.parametrize(
    ("trials", "seen"),
    [
        (
            [(0, True, 1), (1, True, 1), (2, True, 0)],
            r"1 of 2 trials held. Seed 2 left 0 rows: see `lab.replay\(2\)`",
        ),
        ([(0, True, 1), (1, False, 1)], "Seed 1 never ended"),
    ],
    ids=["one is missing", "one was stuck"],
)
def test_the_rows_of_the_trials_decide(trials: list[tuple[int, bool, int]], seen: str) -> None:
    with pytest.raises(Mistake, match=seen) as caught:
        RETRY.check(day_with(CROSSED, trials), {})
    assert caught.value.name == "not-each-time"


def test_a_day_of_an_earlier_notebook_had_no_trials() -> None:
    assert "28 rows for 28 payments" in RETRY.check(day_with(CROSSED, []), {}).seen
    assert "held 1 of 1 times" in RETRY.check(day_with(CROSSED, [(0, True, 1), (1, True, 1)]), {}).seen
