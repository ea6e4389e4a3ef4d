"""Lesson 13 judges what somebody decides, not how it is written: unusual answers that are right, and wrong ones."""

from __future__ import annotations

from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from aurora_lab.cli.authoring.build import build_solved_notebook
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.verdicts import run_check
from support.course.lesson_sources import load_source

LESSON = load_lesson(find_places().checks_path("13"))

TABLE = {
    "speaks MySQL": "rds-mysql aurora-mysql global-mysql",
    "PostgreSQL extensions": "rds aurora global",
    "10,000 rows a transaction": "rds rds-mysql aurora aurora-mysql global global-mysql",
    "standby answers reads": "aurora aurora-mysql global global-mysql dsql",
    "writers in 2 Regions": "dsql",
    "foreign keys": "rds rds-mysql aurora aurora-mysql global global-mysql dsql",
    "sleeps by itself": "aurora aurora-mysql dsql",
    "rewind in place": "aurora-mysql",
    "outlives a Region": "global global-mysql dsql",
}
DECIDES = {
    "choir": "sleeps by itself",
    "shop": "speaks MySQL",
    "school": "rewind in place",
    "radio": "outlives a Region",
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
MIXED = f'{WEEK}instances = [ {{ class = "db.r6g.large" }} ]\nserverless = [ {{ {RUSH} }} ]'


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
def test_a_line_of_the_table_may_be_written_in_any_order(line: Any) -> None:
    assert "match the facts" in LESSON["13.1"].check(None, {"can": TABLE | {"outlives a Region": line}}).seen


@pytest.mark.parametrize(
    ("requirement", "line", "mistake"),
    [
        ("outlives a Region", "global dsql", "one-region"),
        ("outlives a Region", "global global-mysql aurora-mysql dsql", "one-region"),
        ("sleeps by itself", "aurora aurora-mysql global global-mysql dsql", "never-sleeps"),
        ("rewind in place", "", "backtrack-for-all"),
        ("speaks MySQL", "aurora-mysql", "spoiled"),
        ("foreign keys", "rds, aurora", "as-it-was"),
        ("foreign keys", None, "no-line"),
        ("rewind in place", "Aurora MySQL", "no-candidate"),
    ],
)
def test_a_wrong_line_of_the_table_is_named(requirement: str, line: Any, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.1"].check(None, {"can": TABLE | {requirement: line}})
    assert raised.value.name == mistake


@pytest.mark.parametrize(
    ("requirement", "line", "says"),
    [
        ("sleeps by itself", "aurora aurora-mysql", "DSQL"),
        ("sleeps by itself", "rds aurora aurora-mysql dsql", "RDS"),
        ("outlives a Region", "global global-mysql", "DSQL"),
        ("outlives a Region", "rds-mysql global global-mysql dsql", "read replica"),
    ],
)
def test_the_card_speaks_of_the_candidate_that_is_wrong(requirement: str, line: str, says: str) -> None:
    assert says in run_check(LESSON["13.1"], None, {"can": TABLE | {requirement: line}}).explanation


def test_a_requirement_may_be_typed_with_other_capitals() -> None:
    told = DECIDES | {"shop": "speaks mysql", "choir": "Sleeps by itself "}
    assert "because of 'speaks MySQL'" in LESSON["13.2"].check(None, {"decides": told}).seen


def test_the_wish_that_decides_may_stand_in_a_list() -> None:
    for told in (DECIDES, {customer: [requirement] for customer, requirement in DECIDES.items()}):
        assert (
            "shop: rds-mysql, because of 'speaks MySQL'" in LESSON["13.2"].check(None, {"decides": told}).seen
        )


@pytest.mark.parametrize(
    ("told", "mistake"),
    [
        ({}, "no-customer"),
        (list(DECIDES.values()), "not-a-dictionary"),
        ({**DECIDES, "shop": "mysql"}, "no-requirement"),
        ({**DECIDES, "shop": "rds-mysql"}, "a-candidate"),
        ({**DECIDES, "radio": "PostgreSQL extensions"}, "rules-out-most"),
        ({**DECIDES, "auction": "outlives a Region"}, "already-out"),
        ({**DECIDES, "choir": ["foreign keys", "sleeps by itself"]}, "no-requirement"),
    ],
)
def test_a_wish_that_does_not_decide_is_named(told: Any, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.2"].check(None, {"decides": told})
    assert raised.value.name == mistake


def test_a_loop_over_a_wrong_table_is_not_blamed() -> None:
    table = TABLE | {"sleeps by itself": "dsql"}
    with pytest.raises(Mistake, match=r"^wrong-table: .*'sleeps by itself'"):
        LESSON["13.2"].check(None, {"decides": DECIDES | {"choir": "foreign keys"}, "can": table})
    assert LESSON["13.2"].check(None, {"decides": DECIDES, "can": table}).seen


def region(sizes: str, most_acus: float = 0, **fields: Any) -> Any:
    """A region with such a cluster, its instances in one AZ after the other."""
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
    return SimpleNamespace(cluster=lambda _: cluster, instances=lambda _: instances)


@pytest.mark.parametrize(
    ("plan", "built"),
    [
        (FOLLOWS, region("db.serverless db.serverless", most_acus=4)),
        (AVERAGE, region("db.serverless db.serverless", most_acus=4)),
        (AVERAGE.replace("1.625", "1.6"), region("db.serverless db.serverless", most_acus=16)),
        (MIXED, region("db.r6g.large db.serverless", most_acus=8)),
        (
            FOLLOWS.replace("days = 7", "days = 35"),
            region("db.serverless db.serverless", most_acus=4, BackupRetentionPeriod=35),
        ),
    ],
    ids=["curve", "average", "rounded", "mixed", "longer"],
)
def test_designs_that_keep_the_brief_pass(plan: str, built: Any) -> None:
    assert "under the budget" in LESSON["13.3"].check(None, {"plan": plan}).seen
    assert "As planned" in LESSON["13.4"].check(built, {"plan": plan}).seen


@pytest.mark.parametrize(
    ("plan", "mistake"),
    [
        (f'{WEEK}instances = [ {{ class = "db.t4g.large", count = 2 }} ]', "test-class"),
        (f'{FOLLOWS}\ninstances = [ {{ class = "db.t3.medium" }} ]', "test-class"),
        (f'{WEEK}instances = [ {{ class = "db.r6g.large", count = 2 }} ]', "over-budget"),
        (FOLLOWS + '\nstorage_type = "aurora-iopt1"', "io-optimized"),
        (FOLLOWS.replace("count = 2", "count = 1"), "nobody-takes-over"),
        (FOLLOWS.replace("repeat_hours = 24, ", ""), "first-day-only"),
        (AVERAGE.replace("1.625", "1"), "too-small"),
        (FOLLOWS.replace("[16, 4]", "[16, 2]"), "too-small"),
        (FOLLOWS.replace("log_writes = 105_000_000\n", ""), "left-out"),
        (FOLLOWS.replace("backup_retention_days = 7\n", ""), "one-day"),
    ],
)
def test_designs_that_break_the_brief_are_refused(plan: str, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.3"].check(None, {"plan": plan})
    assert raised.value.name == mistake


@pytest.mark.parametrize(
    ("plan", "says"),
    [
        (FOLLOWS.replace(", [16, 4], [19, 1]", ""), "At 16:00, an instance has 2 GiB"),
        (FOLLOWS.replace("[19, 1]", "[18.5, 1]"), "At 18:30, an instance has 2 GiB"),
        (AVERAGE.replace("1.625", "0.5"), "At 0:00, an instance has 1 GiB"),
    ],
)
def test_the_card_says_when_the_memory_is_short(plan: str, says: str) -> None:
    with pytest.raises(Mistake, match=f"^too-small: .*{says}"):
        LESSON["13.3"].check(None, {"plan": plan})


def test_a_minimum_may_be_as_high_as_the_plan_has_it_and_no_higher() -> None:
    scaling = {"MinCapacity": 1.5, "MaxCapacity": 4}
    built = region("db.serverless db.serverless", ServerlessV2ScalingConfiguration=scaling)
    assert "As planned" in LESSON["13.4"].check(built, {"plan": FOLLOWS.replace(", 1]", ", 1.5]")}).seen
    with pytest.raises(Mistake, match=r"^high-minimum: `MinCapacity` is 1.5"):
        LESSON["13.4"].check(built, {"plan": FOLLOWS})


def test_a_serverless_pair_must_reach_the_memory_of_the_rush() -> None:
    with pytest.raises(Mistake, match=r"^small: bikes-0, bikes-1 can't reach 8 GiB"):
        LESSON["13.4"].check(region("db.serverless db.serverless", most_acus=2), {"plan": FOLLOWS})


@pytest.mark.parametrize(
    ("plan", "built", "card"),
    [
        (
            FOLLOWS,
            region("db.serverless db.serverless", 4, DatabaseName=None),
            "other-setting: `DatabaseName` is not",
        ),
        (
            FOLLOWS,
            region("db.serverless db.serverless", 4, StorageType="aurora-iopt1"),
            "not-the-plan: The storage",
        ),
        (
            f'{WEEK}instances = [ {{ class = "db.t4g.medium", count = 2 }} ]',
            region("db.t4g.medium " * 2),
            "small-class",
        ),
        (
            {"cluster": {"storage_gb": 1000}},
            region("db.serverless db.serverless", 4),
            "no-plan: .* has to be text",
        ),
    ],
)
def test_a_card_names_what_is_different_in_what_was_built(plan: Any, built: Any, card: str) -> None:
    with pytest.raises(Mistake, match=f"^{card}"):
        LESSON["13.4"].check(built, {"plan": plan})


BEGAN = datetime(2026, 12, 1, 12, 0, 0, 500_000, tzinfo=UTC)
STORM = ("AZ us-west-2a is out.",)
RATIO = 2.6
COST = 425.64
"""Dollars a month of FOLLOWS."""
MEASURED = COST + 105 * 0.2 * (RATIO - 1)


def sent(*numbers: int, pause: float = 0, by: str = "bikes-b") -> list[tuple[int, int, float, str]]:
    """Rows of these reports, 20 a second; from number 50 on after a pause, and recorded by another instance."""
    began = BEGAN.timestamp()
    return [
        (number, number % 8, began + number / 20 + pause * (number >= 50), by if number >= 50 else "bikes-a")
        for number in numbers
    ]


def ridden(
    messages: tuple[str, ...] = (), values: int = 2, reports: Any = None, more: dict[str, Any] | None = None
) -> Any:
    """A region in which the bikes sent 100 reports within 5 seconds, and CloudWatch has got so many values since."""
    cluster = {
        "DBClusterIdentifier": "bikes",
        "Status": "available",
        "DBClusterMembers": [{"DBInstanceIdentifier": "bikes-a", "IsClusterWriter": True}],
    }
    reports = sent(*range(1, 101)) if reports is None else reports
    tables = {
        "to_regclass": [(None,)],
        "checksum": [],
        "from ride": [(1, BEGAN.timestamp())],
        "from past": [],
        "from report": reports,
        "from diary": [],
    } | (more or {})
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
    [sent(*range(1, 101)), sent(*range(1, 101), pause=58), sent(*range(1, 101), by="bikes-c")],
    ids=["quick", "patient", "a third instance"],
)
def test_a_storm_that_no_report_was_lost_in_passes(reports: Any) -> None:
    assert "None is missing" in LESSON["13.5"].check(ridden(STORM, reports=reports), {}).seen


@pytest.mark.parametrize(
    ("messages", "reports", "mistake"),
    [
        ((), sent(*range(1, 101)), "no-storm"),
        (STORM, [], "no-reports"),
        (STORM, sent(1), "one-machine"),
        (STORM, sent(1, 2, 3), "stuck"),
        (STORM, sent(*range(1, 50), *range(53, 101)), "not-sent-again"),
        (STORM, sent(*range(1, 101), by="bikes-a"), "one-machine"),
        (STORM, sent(*range(1, 101), pause=61), "too-long"),
    ],
)
def test_a_storm_that_lost_or_held_up_reports_is_named(
    messages: tuple[str, ...], reports: Any, mistake: str
) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.5"].check(ridden(messages, reports=reports), {})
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
    ids=["exact", "another portion", "rounded", "a whole number", "only shown as a whole number"],
)
def test_measured_log_writes_pass(each: Any, month: float) -> None:
    evidence = {"each": each, "month": month, "plan": FOLLOWS}
    assert "within the budget" in LESSON["13.7"].check(ridden(), evidence).seen


def test_a_plan_is_quoted_with_its_own_guess() -> None:
    plan = FOLLOWS.replace("105_000_000", "315_000_000")
    evidence = {"each": RATIO, "month": MEASURED, "plan": plan}
    assert "where the plan said 3." in LESSON["13.7"].check(ridden(), evidence).seen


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
def test_log_writes_that_nobody_measured_are_refused(each: float, month: float, mistake: str) -> None:
    with pytest.raises(Mistake) as raised:
        LESSON["13.7"].check(ridden(), {"each": each, "month": month, "plan": FOLLOWS})
    assert raised.value.name == mistake


def test_a_plan_that_was_changed_wrongly_is_not_taken_for_the_old_guess() -> None:
    evidence = {"each": RATIO, "month": COST - 105 * 0.2, "plan": FOLLOWS.replace("105_000_000", "3")}
    verdict = run_check(LESSON["13.7"], ridden(), evidence)
    assert "for the whole month" in verdict.explanation


@pytest.mark.parametrize("seen", [ridden(STORM), ridden(values=1), ridden(values=0)])
def test_without_a_calm_ride_even_a_good_guess_is_refused(seen: Any) -> None:
    with pytest.raises(Mistake, match=r"^not-measured"):
        LESSON["13.7"].check(seen, {"each": RATIO, "month": MEASURED, "plan": FOLLOWS})


LATER = BEGAN.timestamp() + 60


@pytest.mark.parametrize(
    ("exercise", "evidence", "messages", "typos", "seen"),
    [
        ("13.5", {}, STORM, [], "None is missing"),
        ("13.6", {}, (), [(BEGAN.timestamp() + 4.01, 80)], "20 have come in since"),
        ("13.7", {"each": RATIO, "month": MEASURED, "plan": FOLLOWS}, (), [], "within the budget"),
    ],
)
def test_what_was_solved_stays_solved_when_the_bikes_ride_again(
    exercise: str, evidence: Any, messages: tuple[str, ...], typos: Any, seen: str
) -> None:
    later = [(100_001, 1, LATER, "bikes-b"), (100_003, 3, LATER + 0.1, "bikes-b")]
    again = {
        "from ride": [(1, BEGAN.timestamp()), (100_001, LATER)],
        "from past": sent(*range(1, 101)),
        "from diary": typos,
    }
    region = ridden(messages, reports=later, more=again)
    assert seen in LESSON[exercise].check(region, evidence).seen


@pytest.mark.parametrize("pause", [0.1, 2, 5, 9])
def test_the_storm_spares_the_new_writer_until_a_report_that_pauses_has_reached_it(pause: float) -> None:
    slept: list[float] = []
    strikes: list[float] = []
    bikes = MagicMock()
    bikes.ask = lambda _query: [(sum(slept) >= strikes[0] + pause,)]
    names: dict[str, Any] = {
        "bikes": bikes,
        "lab": MagicMock(),
        "show": MagicMock(),
        "riding": nullcontext,
        "time": SimpleNamespace(sleep=slept.append),
        "strike": lambda *_: strikes.append(sum(slept)),
        "errors": {},
        "COUNT": "",
    }
    cells = build_solved_notebook(load_source("13"), LESSON).cells
    exec(next(cell.source for cell in cells if "def storm" in cell.source), names)
    names["storm"](None)
    assert pause <= strikes[1] - strikes[0] < pause + 1


def test_a_storm_without_any_report_is_not_judged_by_the_one_before() -> None:
    rides = {"from ride": [(1, BEGAN.timestamp() - 60), (100_001, BEGAN.timestamp())]}
    with pytest.raises(Mistake, match=r"^no-reports"):
        LESSON["13.5"].check(ridden(STORM, more=rides), {})
