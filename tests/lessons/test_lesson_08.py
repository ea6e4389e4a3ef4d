"""Tests that lesson 08's checks accept correct answers despite extra failovers and client-side delays."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("08"))
TIERS, DOUBT, RETRY = (LESSON[name] for name in ("08.1", "08.6", "08.7"))
START = datetime(2026, 1, 1, tzinfo=UTC)

CROSSED = [f"customer-{10 * (number // 10) if number in (11, 21) else number}" for number in range(1, 29)]


def region_after_failovers(*promoted: str, changed: float = 1.5, **tiers: int) -> Any:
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


def test_tier_check_passes_after_extra_failover() -> None:
    assert "toll-3 comes last" in TIERS.check(region_after_failovers("toll-3", "toll-2", "toll-1"), {}).seen


def test_tier_check_rejects_failover_before_tier_change() -> None:
    assert "now toll-2 is the writer" in TIERS.check(region_after_failovers("toll-3", "toll-2"), {}).seen
    with pytest.raises(Mistake) as raised:
        TIERS.check(region_after_failovers("toll-3", "toll-2", changed=4), {})
    assert raised.value.name == "earlier-failover"


@pytest.mark.parametrize(
    "region",
    [
        region_after_failovers("toll-3", "toll-1"),
        region_after_failovers("toll-3", "toll-2", "toll-1", toll_1=0),
    ],
    ids=["a target was named", "another tier"],
)
def test_tier_check_rejects_wrong_new_writer(region: Any) -> None:
    with pytest.raises(Mistake) as raised:
        TIERS.check(region, {})
    assert raised.value.name == "other-writer"


@pytest.mark.parametrize(("present", "absent"), [(True, False), (1, 0)], ids=["a boolean", "a count"])
def test_stored_payments_are_accepted_as_booleans_counts_or_list(present: Any, absent: Any) -> None:
    region = region_after_failovers("toll-2")
    region.sql = lambda *_args, **_kwargs: [
        (601, "at the gate"),
        *((car, "later") for car in (602, 603, 604)),
    ]
    stored = {"601": present, "602": absent, "603": absent, "604": absent}
    assert "601 had been committed" in DOUBT.check(region, {"stored": stored}).seen
    # A list of only the payments that were stored.
    assert "601 had been committed" in DOUBT.check(region, {"stored": [601]}).seen


def region_with_ledger(ledger: list[str], trials: list[tuple[int, bool, int]]) -> Any:
    """Return a fake region after exercise 08.7, with these customers in the ledger and these trial results."""
    region = region_after_failovers("toll-2", "toll-1")
    answers = {
        "from opened": [(START.timestamp() - 1,)],
        "select customer": [(customer,) for customer in ledger],
        "pg_index": [("ledger_pkey", "key")],
        "to_regclass": [("trials",) if trials else (None,)],
        "from trials": trials,
    }
    region.sql = lambda _name, query, *_values, **_kwargs: next(
        rows for words, rows in answers.items() if words in query
    )
    return region


def test_idempotency_key_made_of_purchase_gets_specific_mistake() -> None:
    with pytest.raises(Mistake) as raised:
        RETRY.check(region_with_ledger(list(dict.fromkeys(CROSSED)), []), {})
    assert raised.value.name == "unique-on-the-purchase"


@pytest.mark.parametrize(
    ("trials", "seen"),
    [
        (
            [(0, True, 1), (1, True, 1), (2, True, 0)],
            r"1 of 2 trials passed. Trial 2 left 0 rows: see `lab.replay\(2\)`",
        ),
        ([(0, True, 1), (1, False, 1)], "Trial 1 raised an error, or never ended"),
    ],
    ids=["a trial lost its row", "a trial hung"],
)
def test_retry_check_fails_if_trial_lost_row_or_hung(trials: list[tuple[int, bool, int]], seen: str) -> None:
    with pytest.raises(Mistake, match=seen) as raised:
        RETRY.check(region_with_ledger(CROSSED, trials), {})
    assert raised.value.name == "not-each-time"


def test_retry_check_passes_without_trials_or_with_successful_ones() -> None:
    assert "28 rows for 28 payments" in RETRY.check(region_with_ledger(CROSSED, []), {}).seen
    assert (
        "passed 1 of 1 trials"
        in RETRY.check(region_with_ledger(CROSSED, [(0, True, 1), (1, True, 1)]), {}).seen
    )
