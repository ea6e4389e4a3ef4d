"""Tests lesson 11's checks of write conflicts and of the learner's retrying `sell` function."""

import random
import time
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios.lesson_11 import ConflictTrials

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("11"))
RUSH = LESSON["11.3"]
SALE = "            sale(session, customer)\n            return session.commit()\n"
TRY = f"def sell(session, sale, customer):\n    while True:\n        try:\n{SALE}"
PAUSE = "            session.rollback()\n            time.sleep(random.random() / 50)\n"
DOUBLING = f"""
def sell(session, sale, customer):
    for tries in range(1, 60):
        try:
{SALE}
        except psycopg.errors.SerializationFailure:
            session.rollback()
            time.sleep(min(0.02, 0.0005 * 2**tries) * random.uniform(0.5, 1))
    raise RuntimeError("sold out")
"""
DECORATED = """
def retrying(error, pauses):
    def wrap(function):
        def again(*args):
            while True:
                try:
                    return function(*args)
                except error:
                    args[0].rollback()
                    time.sleep(pauses())
        return again
    return wrap


@retrying(OC000, pauses=lambda: random.uniform(0.001, 0.01))
def sell(session, sale, customer):
    sale(session, customer)
    session.commit()
"""
ONLY_IF = "        except psycopg.Error as error:\n            if {}:\n                raise\n"
FIRST_PAUSE = TRY.replace("        try:\n", "        time.sleep(random.random() / 100)\n        try:\n")


class FakeSession:
    """A connection on which every query fails, because it misspells a table's name as `seet`."""

    def __enter__(self) -> FakeSession:
        return self

    def __exit__(self, *_: object) -> None: ...

    def execute(self, query: str) -> None:
        """Every query here has the typo."""
        assert "seet" in query
        raise psycopg.errors.UndefinedTable('relation "seet" does not exist')

    def commit(self) -> None: ...

    def rollback(self) -> None: ...


def define_sell(answer: str) -> Any:
    """The function that an answer defines."""
    notebook: dict[str, Any] = {
        "OC000": psycopg.errors.SerializationFailure,
        "psycopg": psycopg,
        "random": random,
        "time": time,
    }
    exec(answer, notebook)
    return notebook["sell"]


def trial_evidence(answer: str) -> dict[str, Any]:
    """Return the evidence that the conflict trials record for an answer."""
    hidden = ConflictTrials(define_sell(answer), lambda *_: None, FakeSession).retries_permanent_errors()
    return {"sales": 1, "hidden": hidden}


def sold_out_region() -> Any:
    """A region in which two ticket offices, working concurrently, have sold a ticket to each of 24 customers."""
    began = datetime(2026, 12, 1, 20, tzinfo=UTC)
    sales = [
        {
            "began": (began + timedelta(seconds=number // 2)).isoformat(),
            "ended": (began + timedelta(seconds=number // 2 + 1)).isoformat(),
            "outcome": "committed",
            "rows": 2,
            "locked": False,
            "block": True,
        }
        for number in range(24)
    ]
    shop = {"identifier": "x", "tags": {"Name": "tickets"}, "status": "ACTIVE", "creationTime": began}

    def query_dsql(_: str, query: str) -> list[tuple[Any, ...]]:
        if "from trial" in query:
            return [("trial 1", 1, "trial 1")]
        if "min(at)" in query:
            return [(began.timestamp(), began.timestamp() + 12)]
        return [(f"customer {number}", number) for number in range(24)]

    return SimpleNamespace(
        dsql_clusters=lambda: {"x": shop}, query_dsql=query_dsql, dsql_transactions=lambda _: sales
    )


@pytest.mark.parametrize(
    "sell",
    [
        f"{TRY}        except OC000:\n{PAUSE}",
        f"{TRY}        except psycopg.errors.SerializationFailure:\n{PAUSE}",
        TRY + ONLY_IF.format('error.sqlstate != "40001"') + PAUSE,
        TRY + ONLY_IF.format('error.diag.sqlstate != "40001"') + PAUSE,
        TRY + ONLY_IF.format('"OC000" not in str(error)') + PAUSE,
        f"{FIRST_PAUSE}        except OC000:\n            session.rollback()\n",
        DOUBLING,
        DECORATED,
        f"{TRY}        except OC000:\n            session.rollback()\n",
        f"{TRY}        except OC000:\n            session.rollback()\n            time.sleep(0.01)\n",
    ],
    ids=[
        "as taught",
        "by class",
        "sqlstate",
        "diag",
        "message text",
        "pause first",
        "doubling",
        "decorator",
        "no pause",
        "same pause",
    ],
)
def test_rush_check_accepts_many_retry_styles(sell: str) -> None:
    assert "24 customers have paid" in RUSH.check(sold_out_region(), {"trial": trial_evidence(sell)}).seen


@pytest.mark.parametrize(
    "sell",
    [
        f"{TRY}        except Exception:\n{PAUSE}",
        f"{TRY}        except psycopg.Error:\n{PAUSE}",
        f"{TRY}        except:\n            pass\n",
    ],
)
def test_retry_that_catches_all_errors_fails(sell: str) -> None:
    with pytest.raises(Mistake) as raised:
        RUSH.check(sold_out_region(), {"trial": trial_evidence(sell)})
    assert raised.value.name == "catches-everything"


def test_rush_check_fails_if_one_trial_sale_is_missing() -> None:
    region = sold_out_region()
    original_query = region.query_dsql
    trials = [(f"trial {number}", number, f"trial {number}") for number in range(1, 21) if number != 7]
    region.query_dsql = lambda shop, query: trials if "from trial" in query else original_query(shop, query)
    with pytest.raises(Mistake, match="`trial 7` paid 0 times") as raised:
        RUSH.check(region, {"trial": {"sales": 20, "hidden": False}})
    assert raised.value.name == "not-each-time"
    trials.append(("trial 7", 7, "trial 7"))
    assert "each of 20" in RUSH.check(region, {"trial": {"sales": 20, "hidden": False}}).seen


def test_rush_check_needs_the_trials() -> None:
    with pytest.raises(Mistake, match="no-answer"):
        RUSH.check(sold_out_region(), {})


@pytest.mark.parametrize(("winner", "right"), [("Ben", True), ("Ann", False)])
def test_conflict_check_finds_winner_in_transaction_history(winner: str, right: bool) -> None:
    at = datetime(2026, 12, 1, 19, tzinfo=UTC)
    duel = [
        {
            "began": (at + timedelta(seconds=began)).isoformat(),
            "ended": (at + timedelta(seconds=3 if name == winner else 4)).isoformat(),
            "outcome": "committed" if name == winner else "OC000",
            "rows": 1,
            "locked": False,
            "block": True,
        }
        for name, began in (("Ann", 0), ("Ben", 1))
    ]
    region = sold_out_region()
    region.dsql_transactions = lambda _: duel
    region.query_dsql = lambda *_: [("customer 3",)]
    if right:
        assert "Ann got `OC000`" in LESSON["11.2"].check(region, {}).seen
    else:
        with pytest.raises(Mistake, match=r"^no-duel"):
            LESSON["11.2"].check(region, {})
