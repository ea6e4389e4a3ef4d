"""Tests that lesson 13's checks judge design decisions, however the answer is written."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.scenarios.lesson_09 import price_plan

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("13"))

TABLE = {
    "MySQL compatibility": "rds-mysql aurora-mysql global-mysql",
    "PostgreSQL extensions": "rds aurora global",
    "10,000-row transactions": "rds rds-mysql aurora aurora-mysql global global-mysql",
    "readable standby": "aurora aurora-mysql global global-mysql dsql",
    "writers in 2 Regions": "dsql",
    "foreign keys": "rds rds-mysql aurora aurora-mysql global global-mysql dsql",
    "scale to zero": "aurora aurora-mysql dsql",
    "in-place rewind": "aurora-mysql",
    "survives a Region outage": "global global-mysql dsql",
}
CHEAPEST = {"payroll": "rds", "canteen": "serverless", "harbor": "io-optimized"}
DECIDES = {
    "choir": "scale to zero",
    "shop": "MySQL compatibility",
    "school": "in-place rewind",
    "radio": "survives a Region outage",
    "auction": "writers in 2 Regions",
}

LOAD = (
    "[cluster]\nstorage_gb = 1000\npage_reads = 100_000_000\nlog_writes = 105_000_000\n"
    "backup_retention_days = {}\n"
)
WEEK = LOAD.format(7)
RUSH = "repeat_hours = 24, capacity = [[0, 1], [7, 4], [9, 1], [16, 4], [19, 1]]"
FOLLOWS = f"{WEEK}serverless = [ {{ count = 2, {RUSH} }} ]"
AVERAGE = f"{WEEK}serverless = [ {{ count = 2, acu = 1.625 }} ]"
MIXED = (
    f'{WEEK}instances = [ {{ class = "db.r6g.large" }} ]\nserverless = [ {{ {RUSH}, promotion_tier = 2 }} ]'
)

BEGAN = datetime(2026, 12, 1, 12, 0, 0, 500_000, tzinfo=UTC)
STORM = ("AZ us-west-2a is out.",)
RATIO = 2.6
COST = 425.64
"""The monthly cost of the plan `FOLLOWS`, in dollars."""
MEASURED = COST + 105 * 0.2 * (RATIO - 1)

LATER = BEGAN.timestamp() + 60


@pytest.mark.parametrize(
    "line",
    [
        "dsql global-mysql global",
        "  global  global-mysql\ndsql ",
        "global global dsql global-mysql",
        ["global", "global-mysql", "dsql"],
    ],
    ids=["order", "spaces", "twice", "a list"],
)
def test_feature_table_accepts_any_order_spacing_or_list(line: Any) -> None:
    assert (
        "match the facts"
        in LESSON["13.1"].check(None, {"can": TABLE | {"survives a Region outage": line}}).seen
    )


@pytest.mark.parametrize(
    ("requirement", "line", "mistake"),
    [
        ("survives a Region outage", "global dsql", "one-region"),
        ("survives a Region outage", "global global-mysql aurora-mysql dsql", "one-region"),
        ("scale to zero", "aurora aurora-mysql global global-mysql dsql", "never-sleeps"),
        ("in-place rewind", "", "backtrack-for-all"),
        ("MySQL compatibility", "aurora-mysql", "spoiled"),
        ("foreign keys", "rds, aurora", "as-it-was"),
        ("foreign keys", None, "no-line"),
        ("in-place rewind", "Aurora MySQL", "no-candidate"),
    ],
)
def test_feature_table_check_identifies_each_wrong_row(requirement: str, line: Any, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.1"].check(None, {"can": TABLE | {requirement: line}})
    assert raised.value.name == mistake


@pytest.mark.parametrize(
    ("requirement", "line", "expected"),
    [
        ("scale to zero", "aurora aurora-mysql", "DSQL"),
        ("scale to zero", "rds aurora aurora-mysql dsql", "RDS"),
        ("survives a Region outage", "global global-mysql", "DSQL"),
        ("survives a Region outage", "rds-mysql global global-mysql dsql", "read replica"),
    ],
)
def test_feature_table_card_names_misplaced_candidate(requirement: str, line: str, expected: str) -> None:
    assert expected in run_check(LESSON["13.1"], None, {"can": TABLE | {requirement: line}}).explanation


def test_deciding_requirement_ignores_case_and_spaces() -> None:
    answer = DECIDES | {"shop": "mysql compatibility", "choir": "Scale to zero "}
    assert run_check(LESSON["13.2"], None, {"decides": answer, "cheapest": CHEAPEST}).passed


def test_setup_may_be_named_as_in_the_table() -> None:
    cheapest = {"payroll": "RDS", "canteen": "serverless Aurora", "harbor": "Aurora I/O-Optimized"}
    assert run_check(LESSON["13.2"], None, {"decides": DECIDES, "cheapest": cheapest}).passed


def test_deciding_requirement_may_be_one_element_list() -> None:
    for answer in (DECIDES, {customer: [requirement] for customer, requirement in DECIDES.items()}):
        assert run_check(LESSON["13.2"], None, {"decides": answer, "cheapest": CHEAPEST}).passed


@pytest.mark.parametrize(
    ("answer", "mistake"),
    [
        ({}, "no-customer"),
        (list(DECIDES.values()), "not-a-dictionary"),
        ({**DECIDES, "shop": "mysql"}, "no-requirement"),
        ({**DECIDES, "shop": "rds-mysql"}, "a-candidate"),
        ({**DECIDES, "radio": "PostgreSQL extensions"}, "rules-out-most"),
        ({**DECIDES, "auction": "survives a Region outage"}, "already-out"),
        ({**DECIDES, "choir": ["foreign keys", "scale to zero"]}, "no-requirement"),
    ],
)
def test_wrong_deciding_requirement_gets_specific_mistake(answer: Any, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.2"].check(None, {"decides": answer})
    assert raised.value.name == mistake


def test_wrong_decision_caused_by_wrong_table_blames_table() -> None:
    table = TABLE | {"scale to zero": "dsql"}
    with pytest.raises(Mistake, match=r"^wrong-table: .*'scale to zero'"):
        LESSON["13.2"].check(None, {"decides": DECIDES | {"choir": "foreign keys"}, "can": table})
    assert LESSON["13.2"].check(None, {"decides": DECIDES, "can": table, "cheapest": CHEAPEST}).seen


def region_with_cluster(
    sizes: str, most_acus: float = 0, password: str = "two-wheels-13", **fields: Any
) -> Any:
    """A region whose cluster has one instance for each instance class in `sizes`, each in a different AZ."""
    names = sizes.split()
    instances = {
        f"bikes-{number}": {
            "DBInstanceClass": size,
            "AvailabilityZone": f"us-west-2{'abc'[number]}",
            "DBInstanceStatus": "available",
        }
        for number, size in enumerate(names)
    }
    cluster = {
        "Engine": "aurora-postgresql",
        "DatabaseName": "bikes",
        "MasterUsername": "mechanic",
        "BackupRetentionPeriod": 7,
        "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": most_acus},
        **fields,
    }
    return SimpleNamespace(
        cluster=lambda _: cluster,
        instances=lambda _: instances,
        has_master_password=lambda _, candidate: candidate == password,
    )


@pytest.mark.parametrize(
    ("plan", "view"),
    [
        (FOLLOWS, region_with_cluster("db.serverless db.serverless", most_acus=4)),
        (AVERAGE, region_with_cluster("db.serverless db.serverless", most_acus=4)),
        (AVERAGE.replace("1.625", "1.6"), region_with_cluster("db.serverless db.serverless", most_acus=16)),
        (MIXED, region_with_cluster("db.r6g.large db.serverless", most_acus=8)),
        (
            FOLLOWS.replace("days = 7", "days = 35"),
            region_with_cluster("db.serverless db.serverless", most_acus=4, BackupRetentionPeriod=35),
        ),
    ],
    ids=["curve", "average", "rounded", "mixed", "longer retention"],
)
def test_designs_that_meet_requirements_pass(plan: str, view: Any) -> None:
    assert "under the budget" in LESSON["13.3"].check(None, {"plan": plan}).seen
    assert "as planned" in LESSON["13.4"].check(view, {"plan": plan}).seen


@pytest.mark.parametrize(
    ("plan", "mistake"),
    [
        (f'{WEEK}instances = [ {{ class = "db.t4g.large", count = 2 }} ]', "test-class"),
        (f'{FOLLOWS}\ninstances = [ {{ class = "db.t3.medium" }} ]', "test-class"),
        (f'{WEEK}instances = [ {{ class = "db.r6g.large", count = 2 }} ]', "over-budget"),
        (FOLLOWS + '\nstorage_type = "aurora-iopt1"', "io-optimized"),
        (MIXED.replace(", promotion_tier = 2", ""), "too-many-acus"),
        (FOLLOWS + '\n[prices]\n"storage.standard" = 0.01', "no-plan"),
        (f"hours = 100\n{FOLLOWS}", "no-plan"),
        (FOLLOWS.replace("count = 2", "count = 1"), "nobody-takes-over"),
        (FOLLOWS.replace("repeat_hours = 24", "repeat_hours = 0"), "first-day-only"),
        (AVERAGE.replace("1.625", "1"), "too-small"),
        (FOLLOWS.replace("[16, 4]", "[16, 2]"), "too-small"),
        (FOLLOWS.replace("log_writes = 105_000_000\n", ""), "left-out"),
        (FOLLOWS.replace("backup_retention_days = 7\n", ""), "one-day"),
    ],
)
def test_designs_that_violate_requirements_get_specific_mistake(plan: str, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.3"].check(None, {"plan": plan})
    assert raised.value.name == mistake


@pytest.mark.parametrize(
    ("plan", "expected"),
    [
        (FOLLOWS.replace(", [16, 4], [19, 1]", ""), "At 16:00, an instance has 2 GiB"),
        (FOLLOWS.replace("[19, 1]", "[18.5, 1]"), "At 18:30, an instance has 2 GiB"),
        (AVERAGE.replace("1.625", "0.5"), "At 0:00, an instance has 1 GiB"),
    ],
)
def test_undersized_plan_card_names_time_of_memory_shortage(plan: str, expected: str) -> None:
    with pytest.raises(Mistake, match=f"^too-small: .*{expected}"):
        LESSON["13.3"].check(None, {"plan": plan})


@pytest.mark.parametrize(
    "plan",
    [MIXED, MIXED.replace(", promotion_tier = 2", ""), f"hours = 720\n{FOLLOWS}"],
    ids=["tier 2", "tier 1", "30 days"],
)
def test_design_card_has_the_total_that_the_cell_prints(plan: str) -> None:
    assert f"costs ${price_plan(plan):,.2f} a month" in run_check(LESSON["13.3"], None, {"plan": plan}).seen


def test_min_capacity_must_not_exceed_plans_minimum() -> None:
    scaling = {"MinCapacity": 1.5, "MaxCapacity": 4}
    view = region_with_cluster("db.serverless db.serverless", ServerlessV2ScalingConfiguration=scaling)
    assert "as planned" in LESSON["13.4"].check(view, {"plan": FOLLOWS.replace(", 1]", ", 1.5]")}).seen
    with pytest.raises(Mistake, match=r"^high-minimum: `MinCapacity` is 1.5"):
        LESSON["13.4"].check(view, {"plan": FOLLOWS})


def test_max_capacity_below_peak_memory_fails() -> None:
    with pytest.raises(Mistake, match=r"^small: `bikes-0` can't reach 8 GiB"):
        LESSON["13.4"].check(
            region_with_cluster("db.serverless db.serverless", most_acus=2), {"plan": FOLLOWS}
        )


@pytest.mark.parametrize(
    ("plan", "view", "card"),
    [
        (
            FOLLOWS,
            region_with_cluster("db.serverless db.serverless", 4, DatabaseName=None),
            "other-setting: `DatabaseName` is not",
        ),
        (
            FOLLOWS,
            region_with_cluster("db.serverless db.serverless", 4, StorageType="aurora-iopt1"),
            "not-the-plan: The storage",
        ),
        (FOLLOWS, region_with_cluster("db.serverless db.serverless", 4, "another-one"), "other-password"),
        (
            FOLLOWS,
            region_with_cluster("db.serverless db.serverless", 4, MasterUserSecret={}),
            "managed-password",
        ),
        (
            f'{WEEK}instances = [ {{ class = "db.t4g.medium", count = 2 }} ]',
            region_with_cluster("db.t4g.medium " * 2),
            "small-class",
        ),
        (
            {"cluster": {"storage_gb": 1000}},
            region_with_cluster("db.serverless db.serverless", 4),
            "no-plan: .* has to be text",
        ),
    ],
)
def test_card_names_difference_between_plan_and_cluster(plan: Any, view: Any, card: str) -> None:
    with pytest.raises(Mistake, match=f"^{card}"):
        LESSON["13.4"].check(view, {"plan": plan})


def report_rows(*numbers: int, pause: float = 0, by: str = "bikes-b") -> list[tuple[int, int, float, str]]:
    """Return the rows of the reports with these numbers, which arrive at 20 per second.

    Reports from number 50 on arrive `pause` seconds later, and are recorded by the instance `by`.
    """
    began = BEGAN.timestamp()
    return [
        (number, number % 8, began + number / 20 + pause * (number >= 50), by if number >= 50 else "bikes-a")
        for number in numbers
    ]


def region_after_ride(
    messages: tuple[str, ...] = (),
    values: int = 2,
    reports: Any = None,
    extra_tables: dict[str, Any] | None = None,
) -> Any:
    """A region in which the bikes sent 100 reports within 5 seconds, and CloudWatch has `values` data points."""
    cluster = {
        "DBClusterIdentifier": "bikes",
        "Status": "available",
        "DBClusterMembers": [{"DBInstanceIdentifier": "bikes-a", "IsClusterWriter": True}],
    }
    reports = report_rows(*range(1, 101)) if reports is None else reports
    tables = {
        "to_regclass": [(None,)],
        "from trials": [],
        "checksum": [],
        "from ride": [(1, BEGAN.timestamp())],
        "from past": [],
        "from report": reports,
        "from diary": [],
    } | (extra_tables or {})
    samples = [(BEGAN + timedelta(seconds=3.5), 160.0), (BEGAN + timedelta(seconds=6.5), 100.0)]
    return SimpleNamespace(
        cluster=lambda _: cluster,
        events=lambda _: [{"Date": BEGAN, "Message": message} for message in messages],
        metric=lambda *_: samples[:values],
        sql=lambda _, query, *__, **___: next(
            rows for table, rows in tables.items() if query.find(table) > 0
        ),
    )


@pytest.mark.parametrize(
    "reports",
    [
        report_rows(*range(1, 101)),
        report_rows(*range(1, 101), pause=58),
        report_rows(*range(1, 101), by="bikes-c"),
    ],
    ids=["no pause", "58 s pause", "a third instance"],
)
def test_outage_check_passes_if_no_report_is_lost(reports: Any) -> None:
    assert "None is missing" in LESSON["13.5"].check(region_after_ride(STORM, reports=reports), {}).seen


@pytest.mark.parametrize(
    ("messages", "reports", "mistake"),
    [
        ((), report_rows(*range(1, 101)), "no-storm"),
        (STORM, [], "no-reports"),
        (STORM, report_rows(1), "one-machine"),
        (STORM, report_rows(1, 2, 3), "stuck"),
        (STORM, report_rows(*range(1, 50), *range(53, 101)), "not-sent-again"),
        (STORM, report_rows(*range(1, 101), by="bikes-a"), "one-machine"),
        (STORM, report_rows(*range(1, 101), pause=61), "too-long"),
    ],
)
def test_outage_check_identifies_lost_or_delayed_reports(
    messages: tuple[str, ...], reports: Any, mistake: str
) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.5"].check(region_after_ride(messages, reports=reports), {})
    assert raised.value.name == mistake


@pytest.mark.parametrize(
    ("each", "month"),
    [
        (RATIO, MEASURED),
        (2.57, MEASURED),
        ("2.6", round(MEASURED)),
        (3, COST + 105 * 0.2 * (3 - 1)),
        (3, MEASURED),
    ],
    ids=["exact", "slightly different ratio", "rounded", "a whole number", "only shown as a whole number"],
)
def test_measured_log_writes_pass_within_rounding(each: Any, month: float) -> None:
    evidence = {"each": each, "month": month, "plan": FOLLOWS}
    assert "within the budget" in LESSON["13.7"].check(region_after_ride(), evidence).seen


def test_log_writes_card_quotes_plans_own_estimate() -> None:
    plan = FOLLOWS.replace("105_000_000", "315_000_000")
    evidence = {"each": RATIO, "month": MEASURED, "plan": plan}
    assert "where the plan assumed 3." in LESSON["13.7"].check(region_after_ride(), evidence).seen


@pytest.mark.parametrize(
    ("each", "month", "mistake"),
    [
        (1 / RATIO, MEASURED, "upside-down"),
        (1, COST, "still-a-guess"),
        (0.7, MEASURED, "other-writes"),
        (1.4, MEASURED, "other-writes"),
        (4, MEASURED, "other-writes"),
        (260, MEASURED, "not-divided"),
        (RATIO * 105_000_000, MEASURED, "other-writes"),
        (RATIO, COST, "same-plan"),
        (RATIO, MEASURED - COST, "other-price"),
    ],
)
def test_miscalculated_log_writes_get_specific_mistake(each: float, month: float, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.7"].check(region_after_ride(), {"each": each, "month": month, "plan": FOLLOWS})
    assert raised.value.name == mistake


def test_per_report_value_in_plan_gets_hint_about_monthly_total() -> None:
    evidence = {"each": RATIO, "month": COST - 105 * 0.2, "plan": FOLLOWS.replace("105_000_000", "3")}
    verdict = run_check(LESSON["13.7"], region_after_ride(), evidence)
    assert "for the whole month" in verdict.explanation


@pytest.mark.parametrize(
    "view", [region_after_ride(STORM), region_after_ride(values=1), region_after_ride(values=0)]
)
def test_log_writes_check_requires_undisturbed_measurement(view: Any) -> None:
    with pytest.raises(Mistake, match=r"^not-measured"):
        LESSON["13.7"].check(view, {"each": RATIO, "month": MEASURED, "plan": FOLLOWS})


@pytest.mark.parametrize(
    ("exercise", "evidence", "messages", "typos", "seen"),
    [
        ("13.5", {}, STORM, [], "None is missing"),
        ("13.6", {}, (), [(BEGAN.timestamp() + 4.01, 80)], "20 newer reports"),
        ("13.7", {"each": RATIO, "month": MEASURED, "plan": FOLLOWS}, (), [], "within the budget"),
    ],
)
def test_solved_exercises_still_pass_after_another_ride(
    exercise: str, evidence: Any, messages: tuple[str, ...], typos: Any, seen: str
) -> None:
    later = [(100_001, 1, LATER, "bikes-b"), (100_003, 3, LATER + 0.1, "bikes-b")]
    again = {
        "from ride": [(1, BEGAN.timestamp()), (100_001, LATER)],
        "from past": report_rows(*range(1, 101)),
        "from diary": typos,
    }
    region = region_after_ride(messages, reports=later, extra_tables=again)
    assert seen in LESSON[exercise].check(region, evidence).seen


def test_outage_check_ignores_reports_of_earlier_ride() -> None:
    rides = {"from ride": [(1, BEGAN.timestamp() - 60), (100_001, BEGAN.timestamp())]}
    with pytest.raises(Mistake, match=r"^no-reports"):
        LESSON["13.5"].check(region_after_ride(STORM, extra_tables=rides), {})
