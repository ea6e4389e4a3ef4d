"""Lesson 09's cards: rounded amounts are right, earlier tries don't count, and a slip is named only if it's one."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.verdicts import Verdict, run_check
from aurora_lab.models.plan import read_plan
from support.course.lesson_sources import load_source

LESSON = load_lesson(find_places().checks_path("09"))
PARCELS = {
    "DBClusterIdentifier": "parcels",
    "Status": "available",
    "DBClusterMembers": [{"DBInstanceIdentifier": "parcels-1", "IsClusterWriter": True}],
}

EACH, ONE = [1] * 300, [300]
WRITES = {"single": 300, "batch": 5, "month": {"single": 157.68, "batch": 2.628}}

LARGE, SMALL = 23_000_000, 2_600_000
INDEXES = [("parcel_pkey", "… USING btree (id)"), ("parcel_address", "… USING btree (address)")]

USED = {"db.r6g.large": 40, "db.r6g.xlarge": 1 / 6, "volume": 0.0006, "page reads": 9000, "log writes": 7000}
"""Two hours at the lesson: the short test of 09.1 is less than a hundredth of the bill."""
COMPUTE = 40 * 0.26 + 0.519 / 6


def card(exercise: str, answers: dict[str, Any], evidence: dict[str, Any], **more: Any) -> Verdict:
    """The verdict in a region that answers a query by the first key of `answers` that it contains."""
    region = SimpleNamespace(
        cluster=lambda _: PARCELS,
        sql=lambda _, query, *__, **___: next(rows for part, rows in answers.items() if part in query),
        **more,
    )
    return run_check(LESSON[exercise], region, evidence)


def test_the_exercises_come_in_the_order_of_their_numbers() -> None:
    assert [cell.exercise for cell in load_source("09").cells if cell.role == "check"] == list(
        LESSON.exercises
    )


@pytest.mark.parametrize(
    ("single", "batch", "changed", "mistake"),
    [
        (EACH, ONE, {}, ""),
        (EACH + ONE, ONE + EACH, {}, ""),
        (EACH, ONE, {"month": {"single": 158, "batch": 3}}, ""),
        (EACH, ONE, {"month": {"single": 157, "batch": 2}}, ""),
        (EACH, ONE, {"month": {"single": "$157.68", "batch": "$2.63"}}, ""),
        (EACH, ONE, {"month": {"single": 158, "batch": 4}}, "other-amount"),
        (EACH, ONE, {"month": {"single": 0, "batch": 0}}, "other-amount"),
        (EACH, ONE, {"month": {"single": "158 euros", "batch": 3}}, "not-a-number"),
        (EACH, ONE, {"month": {"single": 47304, "batch": 788.4}}, "each-parcel"),
        (ONE + EACH, ONE, {}, "one-transaction"),
        (EACH, EACH + ONE, {}, "committed-each"),
        (EACH, [100, 100, 100], {}, "several-transactions"),
        (ONE + EACH, [], {}, "no-scans"),
        ([], ONE, {}, "no-scans"),
        (EACH, ONE, {"batch": 0, "month": {"single": 157.68, "batch": 0}}, "not-the-writes"),
        (EACH, ONE, {"batch": 1, "month": {"single": 157.68, "batch": 0.5256}}, "not-the-writes"),
        (EACH, ONE, {"batch": 147, "month": {"single": 157.68, "batch": 77.26}}, ""),
        (EACH, ONE, {"batch": 300, "month": {"single": 157.68, "batch": 157.68}}, "not-the-writes"),
        (EACH, ONE, {"batch": [0, 5]}, "not-a-number"),
    ],
)
def test_only_the_newest_scans_count(
    single: list[int], batch: list[int], changed: dict[str, Any], mistake: str
) -> None:
    """The lists have the sizes of the transactions, the newest first."""
    scans = {"'single'": list(enumerate(single)), "'batch'": list(enumerate(batch))}
    assert card("09.2", scans, WRITES | changed).name == mistake


def test_a_begin_in_a_call_of_its_own_is_explained() -> None:
    scans = {"'single'": list(enumerate(EACH)), "'batch'": list(enumerate(EACH))}
    assert "in the same call" in card("09.2", scans, WRITES | {"batch": 300}).explanation


@pytest.mark.parametrize(
    ("size", "with_it", "without", "mistake"),
    [
        (LARGE, [478, 96], [2, 46], ""),
        (SMALL, [478, 96], [2, 46], ""),
        (LARGE, [0, 0], [0, 0], "not-the-arrivals"),
        (LARGE, [478, 96], [0, 1], "not-the-arrivals"),
        (LARGE, [2, 46], [478, 96], "swapped"),
        (LARGE, [4, 46], [2, 46], "dropped-first"),
        (LARGE, [478, 96], [470, 96], "measured-too-early"),
        (SMALL, [4, 46], [2, 46], "too-small"),
        (LARGE, 478, 2, "not-numbers"),
    ],
)
def test_a_card_says_what_was_measured(size: int, with_it: Any, without: Any, mistake: str) -> None:
    table = {"pg_indexes": INDEXES, "pg_relation_size": [(size,)]}
    assert card("09.4", table, {"with_it": with_it, "without": without}).name == mistake


def test_a_query_cannot_be_measured_again_on_the_small_table() -> None:
    found = card("09.3", {"pg_relation_size": [(SMALL,)]}, {"before": 0, "after": 0, "saved": 0})
    assert (found.name, "LOAD" in found.explanation) == ("too-small", True)


def test_a_second_run_that_stops_at_the_index_is_named() -> None:
    table = {
        "analyze": [("Buffers: shared hit=3",)],
        "explain": [("Index Scan",)],
        "block_size": [(2778,)],
        "pg_relation_size": [(LARGE,)],
        "pg_indexes": INDEXES,
    }
    assert card("09.3", table, {"before": 0}).name == "stopped-halfway"


def test_a_copy_without_all_columns_is_named() -> None:
    table = {"to_regclass": [("parcel",)], "pg_attribute": [("id",), ("address",)]}
    assert card("09.5", table, {}).name == "lost-columns"


@pytest.mark.parametrize(
    ("size", "rewritten", "vacuums", "mistake"),
    [
        (LARGE, False, 1, "only-deleted"),
        (LARGE, False, 2, "only-vacuumed"),
        (LARGE, True, 2, "rewritten-too-early"),
        (SMALL, True, 2, ""),
    ],
)
def test_only_a_rewritten_table_gets_the_card_about_vacuum_full(
    size: int, rewritten: bool, vacuums: int, mistake: str
) -> None:
    found = shrink_card(5000, size, rewritten, vacuums)
    assert found.name == mistake
    assert ("VACUUM FULL" in found.explanation) == (mistake == "rewritten-too-early")


def test_parcels_that_were_copied_twice_do_not_pass() -> None:
    assert shrink_card(10_000, SMALL, False, 2).name == "copied-twice"


def shrink_card(kept: int, size: int, rewritten: bool, vacuums: int) -> Verdict:
    table = {
        "to_regclass": [("parcel",)],
        "relname <> 'parcel'": [],
        "pg_attribute": [("id",), ("address",), ("delivered",), ("note",)],
        "count(*)": [(0, kept, size, rewritten, vacuums)],
        "order by": [("parcel", size)],
    }
    return card("09.5", table, {})


def bill_card(used: dict[str, float], compute: float, storage: float, ios: float) -> str:
    larger = '{ class = "db.r6g.xlarge" }' if used["db.r6g.xlarge"] else ""
    usage = read_plan(
        "hours = 20\n[cluster]\nstorage_gb = 1\npage_reads = 9000\nlog_writes = 7000\n"
        f'instances = [ {{ class = "db.r6g.large", count = 2 }}, {larger} ]'
    ).cluster
    evidence = {"used": used, "mine": {"compute": compute, "storage": storage, "I/O": ios}}
    return card("09.6", {}, evidence, metered_usage=lambda _: SimpleNamespace(usage=usage, end=20)).name


@pytest.mark.parametrize(
    ("compute", "storage", "ios", "mistake"),
    [
        (COMPUTE, 0.00006, 0.0032, ""),
        (10.49, 0.0, 0.0, ""),
        (10, 0, 0, ""),
        (10.4865, 0.0001, 0.003, ""),
        (0, 0, 0, "all-zero"),
        (12, 0, 0, "other-amount"),
        (COMPUTE + 40 * 0.26, 0, 0, "counted-twice"),
        (10.4865, 0.00036, 0.0032, "six-copies"),
        (10.49, 0.04, 0, "a-month-each"),
        (10.49, 0, 0.0018, "reads-only"),
        ((40 + 1 / 6) * 0.26, 0, 0, "one-price"),
    ],
)
def test_a_bill_may_be_rounded(compute: float, storage: float, ios: float, mistake: str) -> None:
    assert bill_card(USED, compute, storage, ios) == mistake


def test_a_bill_without_the_short_test_can_be_added_up() -> None:
    assert bill_card(USED | {"db.r6g.xlarge": 0}, 10.4, 0.00006, 0.0032) == ""


@pytest.mark.parametrize(
    ("crossings", "mistake"),
    [
        ([2_439_050_000, 11_534_700_000, 1_168_000_000], "whole-storage"),
        ([96_860_000, 6_250_390_000, 1_600_000], "one-hour"),
        ([2_270_300_000, 284_700_000, 1_168_000_000], "instances-only"),
        ([1e9, 2e9, 3e9], "other-crossing"),
    ],
)
def test_a_slip_in_the_break_even_point_is_named(crossings: list[float], mistake: str) -> None:
    assert card("09.7", {}, {"crossings": crossings, "shares": [0.24, 0.52, 0.25]}).name == mistake


def test_shares_may_be_rounded() -> None:
    evidence = {"crossings": [2.364e9, 6.535e9, 1.168e9], "shares": [0.24, 0.52, 0.25]}
    assert card("09.7", {}, evidence).passed


@pytest.mark.parametrize(
    ("changed", "mistake"),
    [
        ({}, ""),
        ({"A": "$11,497.50"}, ""),
        ({"A": 11}, "incremental"),
        ({"B": 1152}, "other-amount"),
        ({"D": "100 euros"}, "not-a-number"),
    ],
)
def test_savings_may_be_whole_dollars(changed: dict[str, Any], mistake: str) -> None:
    save = {"A": 11498, "B": 1168, "C": 964, "D": 100}
    assert card("09.9", {}, {"save": save | changed}).name == mistake


@pytest.mark.parametrize(("team", "hourly"), [("A", False), ("B", True), ("C", True), ("D", False)])
def test_only_a_price_by_the_hour_gets_advice_about_hours(team: str, hourly: bool) -> None:
    save = {"A": 11498, "B": 1168, "C": 964, "D": 100}
    found = card("09.9", {}, {"save": save | {team: 200}})
    assert (found.name, "730" in found.explanation) == ("other-amount", hourly)
