"""Tests lesson 10's checks on a fake global database, and the lesson's scenario helpers."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionGoneError
from aurora_lab.course.scenarios.lesson_10 import (
    SalesClient,
)

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("10"))
NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)
OUT, BACK = ("oregon", "AZ us-west-2a is out (killed)."), ("oregon", "AZ us-west-2a is back.")
FAILOVER = ("ireland", "Global failover to DB cluster ireland in Region eu-west-1 completed.")
TO_IRELAND, TO_OREGON = (
    (name, f"New primary DB cluster {name} in Region somewhere was successfully promoted.")
    for name in ("ireland", "oregon")
)
SOLD = {"to_regclass": [(None,)], "group by fan": [("bend", 9), ("cork", 9)], "count(*)": [(4,)]}

OLD = [(1, "fan 1", "code-1"), (2, "fan 2", "code-2")]


def fake_regions(
    *messages: tuple[str, str],
    writer: str = "oregon",
    status: str = "available",
    oregon_is_down: bool = False,
    answers: dict[str, list[Any]] | None = None,
) -> Any:
    """Return two fake Regions.

    `messages` are their events, a minute apart. `answers` maps a fragment of a query to the rows that the query
    returns.
    """

    def cluster(name: str) -> dict[str, Any]:
        if oregon_is_down and name == "oregon":
            raise RegionGoneError("The region does not answer.")
        return {"Endpoint": name, "ReaderEndpoint": f"{name}-ro", "DBClusterMembers": []}

    members = [{"DBClusterArn": f"arn:{name}", "IsWriter": name == writer} for name in ("oregon", "ireland")]
    region = SimpleNamespace(
        global_cluster=lambda _name: {"Status": status, "Endpoint": "world", "GlobalClusterMembers": members},
        cluster=cluster,
        instances=lambda name: {f"{name}-of-my-own": {"DBInstanceStatus": "available"}},
        connections=lambda host: (
            5 * [SimpleNamespace(at=NOON, instance=host)] if host == "ireland-ro" else []
        ),
        events=lambda name: [
            {"Date": NOON + timedelta(minutes=number), "Message": message}
            for number, (source, message) in enumerate(messages)
            if source == name
        ],
        sql=lambda instance, query, *_values, **_kwargs: next(
            rows for word, rows in (answers or {}).items() if word in f"{instance} {query}"
        ),
    )
    region.in_region = lambda _home: region
    return region


def raised_mistake(exercise: str, region: Any, **evidence: Any) -> Mistake:
    with pytest.raises(Mistake) as raised:
        LESSON[exercise].check(region, evidence)
    return raised.value


def page_visits(page: Any) -> dict[str, Any]:
    return {"began": NOON.timestamp(), "pages": 5 * [{"bought": 9, "shown": page, "seconds": 0.1}]}


@pytest.mark.parametrize("page", [[9], ["9"], [[3], [9]], "Your seats: 3, 9", 9])
def test_page_check_accepts_seat_in_any_format(page: Any) -> None:
    assert LESSON["10.2"].check(fake_regions(answers={"sales": [(9,)]}), {"visits": page_visits(page)}).seen


@pytest.mark.parametrize(
    ("visits", "expected"),
    [
        (page_visits("19"), "no-ticket"),
        (page_visits(None), "no-page"),
        ("5", "not-a-dictionary"),
        ({"pages": []}, "no-evening"),
    ],
)
def test_page_check_identifies_missing_seat_page_or_visits(visits: Any, expected: str) -> None:
    assert raised_mistake("10.2", fake_regions(answers={"sales": [(9,)]}), visits=visits).name == expected


def slow_page_visits(*crossings: float) -> tuple[Any, dict[str, Any]]:
    """Return a fake region and five page visits, each of which reads the secondary twice and takes 2 s.

    The last sale is at 1 s. `crossings` are the times, in seconds, of connections to the writer in Oregon.
    """
    region = fake_regions(answers={"max(at)": [(NOON.timestamp() + 1,)], "sales": [(9,)]})
    seconds_by_host = {"ireland-ro": 10 * [0.0], "world": crossings}
    region.connections = lambda host: [
        SimpleNamespace(at=NOON + timedelta(seconds=second), instance=host)
        for second in seconds_by_host.get(host, ())
    ]
    return region, {"began": NOON.timestamp(), "pages": 5 * [{"bought": 9, "shown": [9], "seconds": 2}]}


def test_slow_page_that_falls_back_to_writer_passes() -> None:
    region, visits = slow_page_visits(0.9, 1.5)
    assert LESSON["10.2"].check(region, {"visits": visits}).seen


@pytest.mark.parametrize("crossings", [(0.9,), (0.9, 60.0)])
def test_slow_page_without_writer_fallback_fails_as_everybody_waits(crossings: tuple[float, ...]) -> None:
    region, visits = slow_page_visits(*crossings)
    assert raised_mistake("10.2", region, visits=visits).name == "everybody-waits"


def test_slow_page_card_mentions_both_functions() -> None:
    region, visits = slow_page_visits(0.9)
    explanation = LESSON["10.2"].explain_mistake(raised_mistake("10.2", region, visits=visits))
    assert "`buy`" in explanation
    assert "`my_seats`" in explanation


@pytest.mark.parametrize("far", ["world", "oregon", "oregon-ro"])
def test_page_that_always_queries_any_oregon_endpoint_fails(far: str) -> None:
    region = fake_regions(answers={"sales": [(9,)]})
    region.connections = lambda host: (
        5 * [SimpleNamespace(at=NOON, instance=host)] if host in ("ireland-ro", far) else []
    )
    visits = page_visits([9]) | {"looked": NOON.timestamp() + 1}
    assert raised_mistake("10.2", region, visits=visits).name == "both-asked"


def test_card_during_outage_suggests_failover_global_cluster() -> None:
    assert "`failover_global_cluster`" in LESSON["10.4"].explain_mistake(
        raised_mistake("10.4", fake_regions(OUT, oregon_is_down=True))
    )


@pytest.mark.parametrize(
    ("status", "expected"), [("switching-over", "on-the-way"), ("available", "never-moved")]
)
def test_switchover_check_tells_in_progress_from_never_started(status: str, expected: str) -> None:
    assert raised_mistake("10.3", fake_regions(status=status)).name == expected


@pytest.mark.parametrize("exercise", ["10.1", "10.2", "10.3", "10.6"])
def test_cards_during_oregon_outage_suggest_undo(exercise: str) -> None:
    assert '"undo"' in raised_mistake(exercise, fake_regions(OUT, oregon_is_down=True)).explanation


@pytest.mark.parametrize(
    "messages",
    [
        (OUT, BACK, TO_IRELAND, TO_OREGON),
        (OUT, FAILOVER, BACK, TO_OREGON, TO_IRELAND, TO_OREGON),
        (TO_IRELAND, TO_OREGON, OUT, FAILOVER, BACK),
        (TO_IRELAND, TO_OREGON, OUT, FAILOVER, BACK, TO_OREGON),
    ],
)
def test_switchover_round_trip_passes_before_or_after_outage(messages: tuple[tuple[str, str], ...]) -> None:
    assert LESSON["10.3"].check(fake_regions(*messages, answers=SOLD), {}).seen


def test_failover_and_return_do_not_count_as_switchover_round_trip() -> None:
    assert (
        raised_mistake("10.3", fake_regions(OUT, FAILOVER, BACK, TO_OREGON, answers=SOLD)).name
        == "never-moved"
    )


@pytest.mark.parametrize("messages", [(TO_IRELAND,), (FAILOVER,)])
def test_failover_check_without_outage_fails_as_no_outage(messages: tuple[tuple[str, str]]) -> None:
    assert (
        raised_mistake("10.4", fake_regions(*messages, writer="ireland", answers={"sales": [(7,)]})).name
        == "no-outage"
    )


@pytest.mark.parametrize("fan", ["Niamh", "niamh", "Naimh"])
def test_failover_check_accepts_any_spelling_of_buyer(fan: str) -> None:
    region = fake_regions(OUT, FAILOVER, writer="ireland", oregon_is_down=True, answers={"sales": [(7, fan)]})
    assert f"{fan} has seat 7" in LESSON["10.4"].check(region, {}).seen


@pytest.mark.parametrize(
    ("minute", "instance", "has_hint"),
    [(2, "ireland-of-my-own", False), (0, "ireland-of-my-own", True), (2, "oregon-of-my-own", True)],
)
def test_card_hints_at_global_endpoint_if_sale_bypassed_it(
    minute: int, instance: str, has_hint: bool
) -> None:
    region = fake_regions(
        OUT, FAILOVER, writer="ireland", oregon_is_down=True, answers={"sales": [(7, "Niamh")]}
    )
    connection = SimpleNamespace(at=NOON + timedelta(minutes=minute), instance=instance)
    region.connections = lambda host: [connection] if host == "world" else []
    assert ("`GLOBAL`" in LESSON["10.4"].check(region, {}).seen) == has_hint


def test_failover_check_ignores_sales_to_other_buyers() -> None:
    sales = [(6, "fan 16"), (7, "Oisin"), (8, "Aoife"), (9, "Niall")]
    region = fake_regions(OUT, FAILOVER, writer="ireland", oregon_is_down=True, answers={"sales": sales})
    assert raised_mistake("10.4", region).name == "nothing-sold"


@pytest.mark.parametrize("sales", [[], [(1, "Niamh")]])
def test_lost_seats_with_wrong_buyers_fail_as_other_fans(sales: list[Any]) -> None:
    region = fake_regions(OUT, FAILOVER, writer="ireland", oregon_is_down=True, answers={"sales": sales})
    assert raised_mistake("10.5", region, receipts={"1": "fan 1"}, lost={"1": "someone"}).name == "other-fans"


@pytest.mark.parametrize("lost", [{"2": "fan 2", "3": "fan 3"}, [[2, "fan 2"], [3, "fan 3"]]])
def test_lost_sales_check_passes_even_if_seats_were_resold(lost: Any) -> None:
    sales = [(1, "fan 1"), (2, "a test"), (3, "Niamh")]
    region = fake_regions(OUT, FAILOVER, writer="ireland", oregon_is_down=True, answers={"sales": sales})
    receipts = {str(seat): f"fan {seat}" for seat in (1, 2, 3)}
    assert "2 of 3" in LESSON["10.5"].check(region, {"receipts": receipts, "lost": lost}).seen


def region_after_merge(sales: list[Any], letters: list[Any], sunday: list[Any]) -> Any:
    """Return a region after exercise 10.6. `sunday` has the sales from before the merge."""
    answers = {"saturday": OLD, "sorry": letters, "sales": sales, "sunday": sunday}
    return fake_regions(OUT, FAILOVER, BACK, writer="ireland", answers=answers)


@pytest.mark.parametrize(
    ("letters", "expected"),
    [
        ([(1, "Niamh")], "belonged to fan 1, and now Niamh has it"),
        ([(1, "code-1")], "an apology to 'code-1'"),
        ([(1, "fan 1"), (2, "fan 2")], "seat 2. That seat wasn't sold twice"),
    ],
)
def test_merge_card_quotes_wrong_apology_letter(letters: list[Any], expected: str) -> None:
    assert (
        expected
        in raised_mistake(
            "10.6", region_after_merge([(1, "Niamh", "new"), OLD[1]], letters, [(1, "Niamh")])
        ).seen
    )


def test_merge_check_accepts_misspelled_new_buyer() -> None:
    assert (
        LESSON["10.6"]
        .check(region_after_merge([(1, "Naimh", "new"), OLD[1]], [(1, "fan 1")], [(1, "Naimh")]), {})
        .seen
    )


def test_merge_check_fails_if_new_buyer_loses_seat() -> None:
    region = region_after_merge([(1, "Niamh", "new"), OLD[1]], [(1, "fan 1")], [(1, "Niamh"), (2, "Oisin")])
    assert raised_mistake("10.6", region).seen.startswith("Oisin bought seat 2")


@pytest.mark.parametrize(
    ("sales", "expected"),
    [
        (OLD, "taken-away"),
        ([(1, "Niamh", "new"), (2, "fan 2", "new")], "new-codes"),
        ([(1, "Niamh", "new"), (2, "fan 1", "new")], "other-seats"),
        ([(1, "Niamh", "new"), (2, None, "code-2")], "other-columns"),
    ],
)
def test_merge_card_names_the_mistake(sales: list[Any], expected: str) -> None:
    error = raised_mistake("10.6", region_after_merge(sales, [], [(1, "Niamh")]))
    assert error.name.startswith(expected)


@pytest.mark.parametrize(
    ("full", "headless", "expected"),
    [
        (12 * 319.8, 12 * 130, "a-year"),
        (130, 319.8, "swapped"),
        (319.8, 10, "other-headless"),
        (189.8, 130, "other-price"),
        (60_000_199.8, 60_000_010, "other-headless"),
    ],
)
def test_price_check_identifies_which_price_is_wrong(full: float, headless: float, expected: str) -> None:
    assert raised_mistake("10.7", None, full=full, headless=headless).name == expected


def test_failback_check_fails_if_writer_never_left_oregon() -> None:
    assert raised_mistake("10.7", fake_regions(), full=319.8, headless=130).name == "not-open"


def test_client_periods_merge_consecutive_attempts_with_same_result() -> None:
    client = SalesClient("bend", "host", [(0, True), (1, True), (2, False), (3, False), (4, True)])
    assert client.periods(5) == [(0, 2, True), (2, 4, False), (4, 5, True)]
