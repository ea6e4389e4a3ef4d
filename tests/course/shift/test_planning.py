"""Tests how a shift is planned from a seed, and the report that it ends with."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.shift.clients import SeparateConnectionQuery
from aurora_lab.course.shift.incidents import CAUSES, INCIDENTS
from aurora_lab.course.shift.planning import HARD_INCIDENTS_PER_SHIFT, plan_replay, plan_shift
from aurora_lab.course.shift.record import (
    REQUIRED_LESSONS,
    Diagnosis,
    Outcome,
    ShiftRecord,
    load_recent_shift,
    parse_diagnosis,
    save_shift,
)
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import PROGRAMS

SEEDS = range(10)

FIXED = Outcome("no index", "vouchers", 61.0, 75.0, True, ["vouchers", "index"], [], 900, 1000)

MISSED = [Outcome("report", "recipes", 1.0, 1.0, False), Outcome("read only", "loyalty", 1.0, 1.0, False)]


def test_seeds_give_distinct_shifts_of_equal_difficulty() -> None:
    plans = [plan_shift(seed) for seed in range(30)]  # enough for every incident to occur
    for plan in plans:
        assert sorted(each.incident.lesson for each in plan) == ["08", "14", "15", "16", "17"]
        assert sum(each.incident.is_hard for each in plan) == HARD_INCIDENTS_PER_SHIFT
        assert all(each.program in each.incident.suspects for each in plan)
    kinds = {tuple(each.incident.name for each in plan) for plan in plans}
    culprits = {tuple(each.program for each in plan) for plan in plans}
    assert len(kinds) == len(culprits) == len(plans)
    assert {each.incident for plan in plans for each in plan} == set(INCIDENTS)


def test_same_seed_gives_same_shift() -> None:
    assert plan_shift(7) == plan_shift(7)


def test_every_incident_has_known_cause_and_suspects() -> None:
    for incident in INCIDENTS:
        assert incident.cause in CAUSES
        assert set(incident.suspects) <= set(PROGRAMS)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("refunds lock", Diagnosis("refunds", "lock")),
        ("Lock: refunds", Diagnosis("refunds", "lock")),
        ("voucher has no index.", Diagnosis("vouchers", "index")),
        ("It's delivery, which is connected to a reader", Diagnosis("delivery", "reader")),
        ("refunds", None),
        ("lock", None),
        ("refunds recipes lock", None),
        ("refunds lock index vacuum", None),
        ("", None),
    ],
)
def test_parse_diagnosis_needs_exactly_one_program_and_one_cause(
    line: str, expected: Diagnosis | None
) -> None:
    assert parse_diagnosis(line) == expected


class NeverReadyShop:
    """A shop that times out, as on an overloaded machine."""

    sellers: tuple[Any, ...] = ()

    def __init__(self, folder: Path) -> None:
        self.cluster = SimpleNamespace(home=Home(folder))

    def restore_cluster(self) -> bool:
        raise TimeoutError("no progress for 30 s: pizzeria is well")

    def outage_reason(self) -> str:
        return ""


def test_incident_whose_setup_times_out_is_skipped(tmp_path: Path) -> None:
    output: list[str] = []
    shop: Any = NeverReadyShop(tmp_path)
    record = ShiftRunner(shop, 7, 0.001, output.append, list).run(plan_shift(7))
    assert sum("The night continues." in line for line in output) == len(plan_shift(7))
    assert (record.outcomes, record.planned) == ([], 0)
    assert "cut short" not in render_shift_report(record)


def report_of(*outcomes: Outcome) -> str:
    return render_shift_report(ShiftRecord(7, 45, "2027-01-02", 3, [*outcomes], 4000, 5000))


def test_report_counts_diagnosed_fixed_and_harmless_incidents() -> None:
    lost = replace(FIXED, fixed=False, answer=["till", "lock"], harmed=["cut off: till"], extra=5000)
    careless = replace(FIXED, harmed=["cut off: till"])
    text = report_of(FIXED, lost, careless)
    assert "Causes named: **2 of 3**" in text
    assert "Fixed in time: **2 of 3**" in text
    assert "Fixed without harming anybody: **1 of 3**" in text
    assert "Cost of the incidents: **$5,300** ($300 in lost sales, and $5,000 for waking a colleague)" in text
    assert "before the phone rang: **$700**" in text
    assert "| 1:01 | vouchers read all orders" in text
    assert "after 1:15" in text


def test_report_of_aborted_shift_counts_all_planned_incidents() -> None:
    text = report_of(FIXED)
    assert "cut short after 1 of 3 incidents" in text
    assert "Causes named: **1 of 3**" in text
    assert "cut short" not in report_of(FIXED, FIXED, FIXED)


def test_report_shows_reason_for_early_end_and_income_chart() -> None:
    closed = ShiftRecord(
        7, 45, "2027-01-02", 3, [FIXED], 4000, 5000, [[9, 9], [4, 9], [0, 9]], 60.0, "the cluster was deleted"
    )
    text = render_shift_report(closed)
    assert "**It ended early, because sales stopped for good: the cluster was deleted.**" in text
    assert "`█▄·`" in text


def test_report_escapes_markup_in_learner_supplied_names() -> None:
    text = report_of(replace(FIXED, harmed=["<b>`x`|\x1b[2J](http://a.example)"]))
    assert r"`<b>'x'\| [2J](http://a.example)`" in text
    rows = [line for line in text.splitlines() if line.startswith("|")]
    assert len({line.replace(r"\|", "").count("|") for line in rows}) == 1


@pytest.mark.parametrize(
    "changes", [{"fixed": False}, {"answer": []}, {"harmed": ["cut off: till"]}], ids=str
)
def test_report_shows_remedy_for_missed_incident(changes: dict[str, Any]) -> None:
    text = report_of(replace(FIXED, **changes))
    assert "without an index (`vouchers index`):" in text
    assert '\n    psql -c "create index concurrently on orders (voucher)"\n' in text
    assert "`aurora-lab shift --missed`" in text


def test_report_omits_remedies_if_fixed_or_graded() -> None:
    assert "psql" not in report_of(FIXED)
    assert "--missed" not in report_of(FIXED)
    assert "psql" not in render_shift_report(
        ShiftRecord(7, 45, "2027-01-02", 3, [replace(FIXED, fixed=False)]), is_graded=True
    )


@pytest.mark.parametrize("seed", SEEDS)
def test_replay_plans_missed_incidents_with_other_programs(seed: int) -> None:
    planned = plan_replay(ShiftRecord(7, 45, "2027-01-02", 5, [FIXED, *MISSED]), seed)
    assert sorted(each.incident.name for each in planned) == ["read only", "report"]
    assert all(each.program in set(each.incident.suspects) - {"recipes", "loyalty"} for each in planned)


def test_incidents_skipped_in_replay_stay_missed(tmp_path: Path) -> None:
    shop: Any = NeverReadyShop(tmp_path)
    planned = plan_replay(ShiftRecord(7, 45, "2027-01-02", 5, [replace(FIXED, fixed=False), *MISSED]), 1)
    ShiftRunner(shop, 1, 0.001, print, list).run(planned, is_replay=True)
    record = load_recent_shift(Home(tmp_path))
    assert record is not None
    assert sorted(replace(record, outcomes=[FIXED]).missed_incidents()) == ["read only", "report"]
    assert "a replay of missed incidents" in render_shift_report(record)


def test_record_with_unknown_incident_is_ignored(tmp_path: Path) -> None:
    save_shift(Home(tmp_path), ShiftRecord(7, 45, "2027-01-02", 5, [replace(FIXED, name="flood")]))
    assert load_recent_shift(Home(tmp_path)) is None


def test_separate_connection_is_replaced_when_main_connection_changes() -> None:
    used: list[Mock] = []
    tablets, first = SeparateConnectionQuery(Mock, used.append), object()
    for selling in (first, first, object()):
        tablets(selling)
    assert used[0] is used[1] is not used[2]
    used[0].close.assert_called_once()


def test_first_edition_keeps_the_plan_that_handed_in_notebooks_were_written_for() -> None:
    assert [(each.incident.name, each.program) for each in plan_shift(7, edition=1)] == [
        ("report", "refunds"),
        ("old connection", "vouchers"),
        ("forgotten transaction", "stocktake"),
        ("old password", "loyalty"),
        ("read only", "delivery"),
    ]


def test_required_lessons_are_those_that_teach_the_incidents():
    assert list(REQUIRED_LESSONS) == sorted({incident.lesson for incident in INCIDENTS})
