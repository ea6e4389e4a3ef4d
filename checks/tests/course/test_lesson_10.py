"""Lesson 10: a card names what is the case, and not what is usual."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionGoneError
from aurora_lab.course.scenarios.lesson_10 import (
    MAX_COLUMNS,
    ScenarioError,
    format_sales_timeline,
    sell_during_switchover,
)

LESSON = load_lesson(find_places().checks_path("10"))
NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)
OUT, BACK = ("oregon", "AZ us-west-2a is out (killed)."), ("oregon", "AZ us-west-2a is back.")
FAILOVER = ("ireland", "Global failover to DB cluster ireland in Region eu-west-1 completed.")
THERE, HOME = (
    (name, f"New primary DB cluster {name} in Region somewhere was successfully promoted.")
    for name in ("ireland", "oregon")
)
SOLD = {"to_regclass": [(None,)], "group by fan": [("bend", 9), ("cork", 9)], "count(*)": [(4,)]}

OLD = [(1, "fan 1", "code-1"), (2, "fan 2", "code-2")]


def world(
    *told: tuple[str, str],
    writer: str = "oregon",
    status: str = "available",
    dark: bool = False,
    answers: dict[str, list[Any]] | None = None,
) -> Any:
    """Two Regions. `told`: their events, a minute apart. `answers`: the rows of a query, by a word that's in it."""

    def cluster(name: str) -> dict[str, Any]:
        if dark and name == "oregon":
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
            for number, (source, message) in enumerate(told)
            if source == name
        ],
        sql=lambda instance, query, *_values, **_how: next(
            rows for word, rows in (answers or {}).items() if word in f"{instance} {query}"
        ),
    )
    region.in_region = lambda _home: region
    return region


def mistake(exercise: str, region: Any, **evidence: Any) -> Mistake:
    with pytest.raises(Mistake) as caught:
        LESSON[exercise].check(region, evidence)
    return caught.value


def evening(shown: Any) -> dict[str, Any]:
    return {"began": NOON.timestamp(), "pages": 5 * [{"bought": 9, "shown": shown, "seconds": 0.1}]}


@pytest.mark.parametrize("shown", [[9], ["9"], [[3], [9]], "Your seats: 3, 9", 9])
def test_a_page_may_show_the_seat_in_any_form(shown: Any) -> None:
    assert LESSON["10.2"].check(world(answers={"sales": [(9,)]}), {"visits": evening(shown)}).seen


@pytest.mark.parametrize(
    ("visits", "named"),
    [
        (evening("19"), "no-ticket"),
        (evening(None), "no-page"),
        ("5", "not-a-dictionary"),
        ({"pages": []}, "no-evening"),
    ],
)
def test_a_page_without_the_seat_is_named(visits: Any, named: str) -> None:
    assert mistake("10.2", world(answers={"sales": [(9,)]}), visits=visits).name == named


def slow_evening(*crossings: float) -> tuple[Any, dict[str, Any]]:
    """Each fan asks the copy twice, and takes 2 s; the last sale is after 1 s. `crossings`: when Oregon is asked."""
    region = world(answers={"max(at)": [(NOON.timestamp() + 1,)], "sales": [(9,)]})
    asked = {"ireland-ro": 10 * [0.0], "world": crossings}
    region.connections = lambda host: [
        SimpleNamespace(at=NOON + timedelta(seconds=second), instance=host) for second in asked.get(host, ())
    ]
    return region, {"began": NOON.timestamp(), "pages": 5 * [{"bought": 9, "shown": [9], "seconds": 2}]}


def test_a_page_that_asks_the_copy_and_then_the_writer_passes_on_a_busy_machine() -> None:
    region, visits = slow_evening(0.9, 1.5)
    assert LESSON["10.2"].check(region, {"visits": visits}).seen


@pytest.mark.parametrize("crossings", [(0.9,), (0.9, 60.0)])
def test_neither_a_sale_nor_a_later_cell_is_a_page_from_the_writer(crossings: tuple[float, ...]) -> None:
    region, visits = slow_evening(*crossings)
    assert mistake("10.2", region, visits=visits).name == "everybody-waits"


def test_a_slow_evening_is_asked_about_both_functions_since_either_may_have_waited() -> None:
    region, visits = slow_evening(0.9)
    why = LESSON["10.2"].explain_mistake(mistake("10.2", region, visits=visits))
    assert "`buy`" in why
    assert "`my_seats`" in why


@pytest.mark.parametrize("far", ["world", "oregon", "oregon-ro"])
def test_every_endpoint_in_oregon_is_far_away(far: str) -> None:
    region = world(answers={"sales": [(9,)]})
    region.connections = lambda host: (
        5 * [SimpleNamespace(at=NOON, instance=host)] if host in ("ireland-ro", far) else []
    )
    visits = evening([9]) | {"looked": NOON.timestamp() + 1}
    assert mistake("10.2", region, visits=visits).name == "both-asked"


def test_who_tried_a_switchover_in_the_dark_is_told_which_call_has_a_third_argument() -> None:
    assert "`failover_global_cluster`" in LESSON["10.4"].explain_mistake(
        mistake("10.4", world(OUT, dark=True))
    )


@pytest.mark.parametrize(
    ("status", "named"), [("switching-over", "on-the-way"), ("available", "never-moved")]
)
def test_a_move_that_is_under_way_is_no_move_that_was_never_asked_for(status: str, named: str) -> None:
    assert mistake("10.3", world(status=status)).name == named


@pytest.mark.parametrize("exercise", ["10.1", "10.2", "10.3", "10.6"])
def test_who_comes_back_while_oregon_is_dark_is_told_how_to_go_on(exercise: str) -> None:
    assert '"undo"' in mistake(exercise, world(OUT, dark=True)).explanation


@pytest.mark.parametrize(
    "told",
    [
        (OUT, BACK, THERE, HOME),
        (OUT, FAILOVER, BACK, HOME, THERE, HOME),
        (THERE, HOME, OUT, FAILOVER, BACK),
        (THERE, HOME, OUT, FAILOVER, BACK, HOME),
    ],
)
def test_the_trip_counts_before_saturday_and_after_it(told: tuple[tuple[str, str], ...]) -> None:
    assert LESSON["10.3"].check(world(*told, answers=SOLD), {}).seen


def test_the_rescue_and_the_way_home_are_no_trip() -> None:
    assert mistake("10.3", world(OUT, FAILOVER, BACK, HOME, answers=SOLD)).name == "never-moved"


@pytest.mark.parametrize("told", [(THERE,), (FAILOVER,)])
def test_a_writer_that_was_in_ireland_anyway_has_not_reopened_the_shop(told: tuple[tuple[str, str]]) -> None:
    assert mistake("10.4", world(*told, writer="ireland", answers={"sales": [(7,)]})).name == "no-outage"


@pytest.mark.parametrize("fan", ["Niamh", "niamh", "Naimh"])
def test_the_shop_is_open_however_niamh_is_spelled(fan: str) -> None:
    region = world(OUT, FAILOVER, writer="ireland", dark=True, answers={"sales": [(7, fan)]})
    assert f"{fan} has seat 7" in LESSON["10.4"].check(region, {}).seen


@pytest.mark.parametrize(
    ("minute", "instance", "told"),
    [(2, "ireland-of-my-own", False), (0, "ireland-of-my-own", True), (2, "oregon-of-my-own", True)],
)
def test_a_sale_past_the_global_endpoint_is_pointed_out(minute: int, instance: str, told: bool) -> None:
    region = world(OUT, FAILOVER, writer="ireland", dark=True, answers={"sales": [(7, "Niamh")]})
    made = SimpleNamespace(at=NOON + timedelta(minutes=minute), instance=instance)
    region.connections = lambda host: [made] if host == "world" else []
    assert ("`WORLD`" in LESSON["10.4"].check(region, {}).seen) == told


def test_the_lessons_own_sales_are_not_niamhs() -> None:
    sales = [(6, "fan 16"), (7, "Oisin")]
    region = world(OUT, FAILOVER, writer="ireland", dark=True, answers={"sales": sales})
    assert mistake("10.4", region).name == "nothing-sold"


@pytest.mark.parametrize("sales", [[], [(1, "Niamh")]])
def test_the_right_seats_with_other_fans_are_not_told_of_missing_seats(sales: list[Any]) -> None:
    region = world(OUT, FAILOVER, writer="ireland", dark=True, answers={"sales": sales})
    assert mistake("10.5", region, receipts={"1": "fan 1"}, lost={"1": "someone"}).name == "other-fans"


@pytest.mark.parametrize("lost", [{"2": "fan 2", "3": "fan 3"}, [[2, "fan 2"], [3, "fan 3"]]])
def test_lost_sales_are_found_whoever_bought_first_afterward(lost: Any) -> None:
    sales = [(1, "fan 1"), (2, "a test"), (3, "Niamh")]
    region = world(OUT, FAILOVER, writer="ireland", dark=True, answers={"sales": sales})
    receipts = {str(seat): f"fan {seat}" for seat in (1, 2, 3)}
    assert "2 of 3" in LESSON["10.5"].check(region, {"receipts": receipts, "lost": lost}).seen


def merged(sales: list[Any], letters: list[Any], sunday: list[Any] | None) -> Any:
    """After a try at 10.6. `sunday`: the shop before it, or None for a notebook of an earlier release."""
    noted = {"to_regclass": [(sunday and "sunday",)], "sunday": sunday or []}
    answers = {"saturday": OLD, "sorry": letters, "sales": sales, **noted}
    return world(OUT, FAILOVER, BACK, writer="ireland", answers=answers)


@pytest.mark.parametrize(
    ("letters", "said"),
    [
        ([(1, "Niamh")], "belonged to fan 1, and now Niamh has it"),
        ([(1, "code-1")], "a letter to 'code-1'"),
        ([(1, "fan 1"), (2, "fan 2")], "seat 2. That seat wasn't sold twice"),
    ],
)
def test_a_wrong_letter_is_quoted(letters: list[Any], said: str) -> None:
    assert said in mistake("10.6", merged([(1, "Niamh", "new"), OLD[1]], letters, [(1, "Niamh")])).seen


@pytest.mark.parametrize("sunday", [[(1, "Naimh")], None])
def test_nobody_misses_a_fan_who_never_had_a_seat(sunday: list[Any] | None) -> None:
    assert LESSON["10.6"].check(merged([(1, "Naimh", "new"), OLD[1]], [(1, "fan 1")], sunday), {}).seen


def test_each_new_owner_keeps_their_seat() -> None:
    region = merged([(1, "Niamh", "new"), OLD[1]], [(1, "fan 1")], [(1, "Niamh"), (2, "Oisin")])
    assert mistake("10.6", region).seen.startswith("Oisin bought seat 2")


@pytest.mark.parametrize("sunday", [[(1, "Niamh")], None])
@pytest.mark.parametrize(
    ("sales", "named"),
    [
        (OLD, "taken-away"),
        ([(1, "Niamh", "new"), (2, "fan 2", "new")], "new-codes"),
        ([(1, "Niamh", "new"), (2, "fan 1", "new")], "other-seats"),
        ([(1, "Niamh", "new"), (2, None, "code-2")], "other-columns"),
    ],
)
def test_only_a_notebook_that_has_start_over_is_told_to_use_it(
    sales: list[Any], named: str, sunday: list[Any] | None
) -> None:
    found = mistake("10.6", merged(sales, [], sunday))
    assert found.name.startswith(named)
    assert ("start_over" in LESSON["10.6"].explain_mistake(found)) == (sunday is not None)


@pytest.mark.parametrize(
    ("full", "headless", "named"),
    [
        (12 * 259.8, 12 * 70, "a-year"),
        (70, 259.8, "swapped"),
        (259.8, 10, "other-headless"),
        (189.8, 70, "other-price"),
        (60_000_199.8, 60_000_010, "other-headless"),
    ],
)
def test_a_price_is_blamed_only_for_what_is_wrong_with_it(full: float, headless: float, named: str) -> None:
    assert mistake("10.7", None, full=full, headless=headless).name == named


def test_a_writer_that_never_left_has_not_come_home() -> None:
    assert mistake("10.7", world(), full=259.8, headless=70).name == "not-open"


def test_the_lines_of_a_slow_move_fit_the_page() -> None:
    bend, cork = format_sales_timeline({"bend": [0.1], "cork": [0.1, 300.0]}).splitlines()
    assert len(bend) == len(cork) <= len("bend  ") + MAX_COLUMNS
    assert (bend.count("#"), cork.count("#")) == (1, 2)


@pytest.mark.parametrize(("change", "host", "said"), [(None, "world", "lambda"), (print, 5, "host name")])
def test_offices_say_what_they_need(change: Any, host: Any, said: str) -> None:
    with pytest.raises(ScenarioError, match=said):
        sell_during_switchover([], None, change, bend=host)  # type: ignore[arg-type]
