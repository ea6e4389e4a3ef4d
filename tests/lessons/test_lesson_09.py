"""Tests that lesson 09's checks accept rounding, ignore earlier attempts, and identify specific mistakes."""

import re
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import Verdict, run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios.lesson_09 import compare_storage_types
from aurora_lab.models.plan import read_plan
from support.course.lesson_sources import load_source

pytestmark = pytest.mark.extended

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
"""The usage after two real hours in the lesson. The short test of 09.1 is less than a hundredth of the bill."""
COMPUTE = 40 * 0.26 + 0.519 / 6


def run_exercise_check(
    exercise: str, answers: dict[str, Any], evidence: dict[str, Any], **methods: Any
) -> Verdict:
    """The verdict in a region that answers a query by the first key of `answers` that it contains."""
    region = SimpleNamespace(
        cluster=lambda _: PARCELS,
        sql=lambda _, query, *__, **___: next(rows for part, rows in answers.items() if part in query),
        **methods,
    )
    return run_check(LESSON[exercise], region, evidence)


def test_check_cells_are_in_exercise_order() -> None:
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
        (EACH, ONE, {"month": {"single": 155.52, "batch": 2.592}}, ""),  # 30 days
        (EACH, ONE, {"month": {"single": 160.704, "batch": 2.6784}}, ""),  # 31 days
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
def test_batching_check_judges_newest_scans_and_rounded_costs(
    single: list[int], batch: list[int], changed: dict[str, Any], mistake: str
) -> None:
    """`single` and `batch` list the number of rows in each transaction, newest first."""
    scans = {"'single'": list(enumerate(single)), "'batch'": list(enumerate(batch))}
    assert run_exercise_check("09.2", scans, WRITES | changed).name == mistake


def test_unbatched_scans_card_advises_begin_in_same_call() -> None:
    scans = {"'single'": list(enumerate(EACH)), "'batch'": list(enumerate(EACH))}
    assert "in the same call" in run_exercise_check("09.2", scans, WRITES | {"batch": 300}).explanation


@pytest.mark.parametrize(
    ("size", "with_index", "without_index", "mistake"),
    [
        (LARGE, [478, 96], [2, 46], ""),
        (SMALL, [478, 96], [2, 46], ""),
        (LARGE, [0, 0], [0, 0], "not-the-arrivals"),
        (LARGE, [478, 96], [0, 1], "not-the-arrivals"),
        (LARGE, [2, 46], [478, 96], "swapped"),
        (LARGE, [4, 46], [2, 46], "dropped-first"),
        (LARGE, [104, 60], [0, 46], "dropped-first"),
        (LARGE, [478, 96], [470, 96], "measured-too-early"),
        (SMALL, [4, 46], [2, 46], "too-small"),
        (LARGE, 478, 2, "not-numbers"),
    ],
)
def test_index_cost_check_identifies_each_measurement_mistake(
    size: int, with_index: Any, without_index: Any, mistake: str
) -> None:
    table = {"pg_indexes": INDEXES, "pg_relation_size": [(size,)]}
    assert (
        run_exercise_check("09.4", table, {"with_index": with_index, "without_index": without_index}).name
        == mistake
    )


def test_query_check_on_shrunk_table_advises_reloading() -> None:
    verdict = run_exercise_check(
        "09.3", {"pg_relation_size": [(SMALL,)]}, {"before": 0, "after": 0, "saved": 0}
    )
    assert (verdict.name, "create_parcel_table" in verdict.explanation) == ("too-small", True)


def test_partial_second_run_fails_as_stopped_halfway() -> None:
    table = {
        "analyze": [("Buffers: shared hit=3",)],
        "explain": [("Index Scan",)],
        "block_size": [(2778,)],
        "pg_relation_size": [(LARGE,)],
        "pg_indexes": INDEXES,
    }
    assert run_exercise_check("09.3", table, {"before": 0}).name == "stopped-halfway"


def test_table_copy_with_missing_columns_fails_as_lost_columns() -> None:
    table = {"to_regclass": [("parcel",)], "pg_attribute": [("id",), ("address",)]}
    assert run_exercise_check("09.5", table, {}).name == "lost-columns"


@pytest.mark.parametrize(
    ("size", "rewritten", "vacuums", "mistake"),
    [
        (LARGE, False, 1, "only-deleted"),
        (LARGE, False, 2, "only-vacuumed"),
        (LARGE, True, 2, "rewritten-too-early"),
        (SMALL, True, 2, ""),
    ],
)
def test_shrink_card_mentions_vacuum_full_only_after_early_rewrite(
    size: int, rewritten: bool, vacuums: int, mistake: str
) -> None:
    verdict = run_shrink_check(5000, size, rewritten, vacuums)
    assert verdict.name == mistake
    assert ("VACUUM FULL" in verdict.explanation) == (mistake == "rewritten-too-early")


def test_duplicated_rows_fail_as_copied_twice() -> None:
    assert run_shrink_check(10_000, SMALL, False, 2).name == "copied-twice"


@pytest.mark.parametrize(
    ("intact", "lost", "mistake"),
    [(5000, 0, ""), (4999, 0, "changed-parcels"), (5000, 600, "lost-new-parcels")],
)
def test_small_table_must_keep_every_undelivered_parcel(intact: int, lost: int, mistake: str) -> None:
    assert run_shrink_check(5000, SMALL, False, 2, contents=(intact, lost)).name == mistake


def run_shrink_check(
    row_count: int, size: int, rewritten: bool, vacuums: int, contents: tuple[int, int] = (5000, 0)
) -> Verdict:
    """`contents` counts the original parcels that are unchanged, and the newer ones that are lost."""
    table = {
        "count(distinct id)": [(contents[0],)],
        "from manifest": [(contents[1],)],
        "to_regclass": [("parcel",)],
        "relname <> 'parcel'": [],
        "pg_attribute": [("id",), ("address",), ("delivered",), ("note",)],
        "count(*)": [(0, row_count, size, rewritten, vacuums)],
        "order by": [("parcel", size)],
    }
    return run_exercise_check("09.5", table, {})


def bill_mistake(used: dict[str, float], compute: float, storage: float, ios: float) -> str:
    larger = '{ class = "db.r6g.xlarge" }' if used["db.r6g.xlarge"] else ""
    usage = read_plan(
        "hours = 20\n[cluster]\nstorage_gb = 1\npage_reads = 9000\nlog_writes = 7000\n"
        f'instances = [ {{ class = "db.r6g.large", count = 2 }}, {larger} ]'
    ).cluster
    evidence = {"used": used, "costs": {"compute": compute, "storage": storage, "I/O": ios}}
    return run_exercise_check(
        "09.6", {}, evidence, metered_usage=lambda _: SimpleNamespace(usage=usage, end=20)
    ).name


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
def test_bill_check_accepts_rounding_and_identifies_miscalculations(
    compute: float, storage: float, ios: float, mistake: str
) -> None:
    assert bill_mistake(USED, compute, storage, ios) == mistake


def test_bill_check_passes_without_larger_instance_usage() -> None:
    assert bill_mistake(USED | {"db.r6g.xlarge": 0}, 10.4, 0.00006, 0.0032) == ""


@pytest.mark.parametrize(
    ("crossings", "mistake"),
    [
        ([2_439_050_000, 11_534_700_000, 1_168_000_000], "whole-storage"),
        ([96_860_000, 6_250_390_000, 1_600_000], "one-hour"),
        ([2_270_300_000, 284_700_000, 1_168_000_000], "instances-only"),
        ([1e9, 2e9, 3e9], "other-crossing"),
    ],
)
def test_break_even_check_identifies_each_miscalculation(crossings: list[float], mistake: str) -> None:
    assert (
        run_exercise_check("09.7", {}, {"break_even_points": crossings, "shares": [0.24, 0.52, 0.25]}).name
        == mistake
    )


def test_break_even_check_accepts_rounded_shares() -> None:
    evidence = {"break_even_points": [2.364e9, 6.535e9, 1.168e9], "shares": [0.24, 0.52, 0.25]}
    assert run_exercise_check("09.7", {}, evidence).passed


@pytest.mark.parametrize(
    ("changed", "mistake"),
    [
        ({}, ""),
        ({"A": "$11,497.50"}, ""),
        ({"A": 11}, "incremental"),
        ({"B": 1152}, ""),
        ({"B": 1100}, "other-amount"),
        ({"D": "100 euros"}, "not-a-number"),
    ],
)
def test_savings_check_accepts_whole_dollars_and_rejects_wrong_amounts(
    changed: dict[str, Any], mistake: str
) -> None:
    save = {"A": 11498, "B": 1168, "C": 964, "D": 100}
    assert run_exercise_check("09.9", {}, {"savings": save | changed}).name == mistake


@pytest.mark.parametrize(("team", "hourly"), [("A", False), ("B", True), ("C", True), ("D", False)])
def test_savings_card_mentions_730_hours_only_for_hourly_prices(team: str, hourly: bool) -> None:
    save = {"A": 11498, "B": 1168, "C": 964, "D": 100}
    verdict = run_exercise_check("09.9", {}, {"savings": save | {team: 200}})
    assert (verdict.name, "730" in verdict.explanation) == ("other-amount", hourly)


@pytest.mark.parametrize(("storage_type", "mistake"), [("aurora-iopt1", ""), ("aurora", "standard-storage")])
def test_cheapest_plan_may_name_only_the_two_choices(storage_type, mistake):
    plan = f'instances = [ {{ class = "db.r6g.large", count = 2 }} ]\nstorage_type = "{storage_type}"\n'
    evidence = {"plan": plan, "storage_saving": 248.62, "instance_saving": 416.6}
    assert run_exercise_check("09.10", {}, evidence).name == mistake


@pytest.mark.parametrize(
    ("parcels", "reads", "writes", "ios", "mistake"),
    [
        (500, 4.452, 1.0, 5.452 * 120 * 730 * 3600, ""),
        (480, 4.5, 1, 1.72e9, ""),
        (500, 5.7, 1.1, 6.8 * 120 * 30 * 86400, ""),
        (1, 4.5, 1, 1.72e9, "same-parcels"),
        (500, 0.02, 1, 1.02 * 120 * 730 * 3600, "same-parcels"),
        (500, 1, 4.5, 1.72e9, "other-ios"),
        (500, 4.5, 1, 1720, "other-amount"),
    ],
)
def test_request_check_accepts_any_plausible_measurement(parcels, reads, writes, ios, mistake):
    evidence = {"reads": reads, "writes": writes, "ios": ios}
    assert run_exercise_check("09.11", {"from visit": [(parcels,)]}, evidence).name == mistake


@pytest.mark.parametrize(("reads", "writes"), [(2.5, 0.9), (11, 2)])
def test_backups_are_largest_and_io_optimized_is_cheaper_for_every_accepted_measurement(reads, writes):
    io_cost = (reads + writes) * 120 * 730 * 3600 * 0.2e-6
    standard = {"compute": 380, "storage": 80, "I/O": io_cost, "backup": 1033}
    optimized = {"compute": 493, "storage": 180, "I/O": 0, "backup": 1033}
    evidence = {"reads": reads, "writes": writes, "standard": standard, "optimized": optimized}
    assert run_exercise_check("09.12", {}, evidence).passed
    with_free_copy = evidence | {"standard": standard | {"backup": 1050}}
    assert "this one copy is free" in run_exercise_check("09.12", {}, with_free_copy).explanation
    assert max(standard, key=standard.get) == "backup"
    assert sum(optimized.values()) < sum(standard.values())


PORTAL = """[cluster]
serverless = [ { count = 2, acu = 2.67 } ]
storage_gb = 200
requests = [ { per_second = 200, hours_per_day = 8, page_reads = 2 }, { per_second = 20, log_writes = 3 } ]
backup_retention_days = 14
changed_gb_per_day = 10
snapshots = [ { gb = 200, count = 12 } ]
"""


@pytest.mark.parametrize(
    ("old", "new", "mistake"),
    [
        ("2.67", "2.7", ""),
        ("acu = 2.67", "capacity = [[0, 1], [9, 6], [17, 1]], repeat_hours = 24", ""),
        ("200, hours_per_day = 8", "66.7", ""),
        ("[cluster]", '[cluster]\nstorage_type = "aurora-iopt1"', ""),
        ("2.67", "3.5", "other-amount"),
        ("log_writes = 3", "log_writes = 2.5", "other-amount"),
        ("gb = 200, count", "gb = 800, count", "other-amount"),
        ("2.67", "64 / 24", "no-plan"),
    ],
)
def test_portal_check_judges_the_bill_and_not_the_wording(old, new, mistake):
    assert run_exercise_check("09.13", {}, {"portal": PORTAL.replace(old, new)}).name == mistake


@pytest.mark.parametrize(
    ("rows", "total", "passes"),
    [
        ("{ acu = 6, hours_per_day = 8, min_acu = 1 }, { acu = 1 }", "$642.16", True),
        ("{ count = 2, acu = 2 }, { count = 2, acu = 0.67 }", "$875.76", False),
    ],
)
def test_portal_card_judges_the_bill_that_the_cell_prints(rows, total, passes):
    portal = PORTAL.replace("{ count = 2, acu = 2.67 }", rows)
    printed = repr(compare_storage_types(portal))
    verdict = run_exercise_check("09.13", {}, {"portal": portal})
    assert total in printed
    assert verdict.passed == passes
    assert re.search(r"\$[\d,]+\.\d\d", verdict.seen)[0] in printed


def test_index_exercise_shows_its_statistics_without_a_run_of_the_blank_answer():
    code = [cell for cell in load_source("09").cells if cell.kind == "code"]
    (index,) = (index for index, cell in enumerate(code) if cell.id == "answer-09-4")
    assert (code[index - 1].role, "idx_scan" in code[index - 1].source) == ("given", True)
    assert "print" not in code[index].source
