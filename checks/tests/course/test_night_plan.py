"""A night on call is made from a seed, and its page says how it went."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from aurora_lab.course.shift.clients import SeparateConnectionQuery
from aurora_lab.course.shift.incidents import CAUSES, INCIDENTS
from aurora_lab.course.shift.planning import HARD_INCIDENTS_PER_SHIFT, plan_replay, plan_shift
from aurora_lab.course.shift.record import (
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
from aurora_lab.emulator.controlplane.home import Home

SEEDS = range(10)

DONE = Outcome("no index", "vouchers", 61.0, 75.0, True, ["vouchers", "index"], [], 900, 1000)

LOST = [Outcome("report", "recipes", 1.0, 1.0, False), Outcome("read only", "loyalty", 1.0, 1.0, False)]


def test_ten_seeds_are_ten_nights_of_one_difficulty() -> None:
    nights = [plan_shift(seed) for seed in SEEDS]
    for night in nights:
        assert sorted(each.incident.lesson for each in night) == ["08", "14", "15", "16", "17"]
        assert sum(each.incident.is_hard for each in night) == HARD_INCIDENTS_PER_SHIFT
        assert all(each.program in each.incident.suspects for each in night)
    kinds = {tuple(each.incident.name for each in night) for night in nights}
    culprits = {tuple(each.program for each in night) for night in nights}
    assert len(kinds) == len(culprits) == len(nights)
    assert {each.incident for night in nights for each in night} == set(INCIDENTS)


def test_a_seed_is_the_same_night_each_time() -> None:
    assert plan_shift(7) == plan_shift(7)


def test_each_incident_can_be_named() -> None:
    for incident in INCIDENTS:
        assert incident.cause in CAUSES
        assert set(incident.suspects) <= set(PROGRAMS)


@pytest.mark.parametrize(
    ("line", "found"),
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
def test_a_line_names_one_program_and_one_cause(line: str, found: Diagnosis | None) -> None:
    assert parse_diagnosis(line) == found


class NeverReady:
    """A pizzeria on a machine that has no time for it."""

    sellers: tuple[Any, ...] = ()

    def __init__(self, folder: Path) -> None:
        self.cluster = SimpleNamespace(home=Home(folder))

    def restore_cluster(self) -> bool:
        raise TimeoutError("nothing has moved for 30 s: pizzeria is well")

    def outage_reason(self) -> str:
        return ""


def test_an_incident_that_never_comes_about_is_left_out(tmp_path: Path) -> None:
    said: list[str] = []
    shop: Any = NeverReady(tmp_path)
    night = ShiftRunner(shop, 7, 0.001, said.append, list).run(plan_shift(7))
    assert sum("The night goes on." in line for line in said) == len(plan_shift(7))
    assert (night.outcomes, night.planned) == ([], 0)
    assert "cut short" not in render_shift_report(night)


def night(*outcomes: Outcome) -> str:
    return render_shift_report(ShiftRecord(7, 45, "2027-01-02", 3, [*outcomes], 4000, 5000))


def test_the_page_tells_who_knew_from_who_did_not() -> None:
    lost = replace(DONE, fixed=False, answer=["till", "lock"], harmed=["cut off: till"], extra=5000)
    careless = replace(DONE, harmed=["cut off: till"])
    text = night(DONE, lost, careless)
    assert "Causes named: **2 of 3**" in text
    assert "Fixed in time: **2 of 3**" in text
    assert "Fixed without harming anybody: **1 of 3**" in text
    assert "Cost of the incidents: **$5,300**" in text
    assert "| 1:01 | vouchers read all orders" in text
    assert "after 1:15" in text


def test_incidents_that_somebody_ran_away_from_count() -> None:
    text = night(DONE)
    assert "cut short after 1 of 3 incidents" in text
    assert "Causes named: **1 of 3**" in text
    assert "cut short" not in night(DONE, DONE, DONE)


def test_the_page_says_why_a_night_ended_early_and_shows_its_income() -> None:
    closed = ShiftRecord(
        7, 45, "2027-01-02", 3, [DONE], 4000, 5000, [[9, 9], [4, 9], [0, 9]], 60.0, "the cluster was deleted"
    )
    text = render_shift_report(closed)
    assert "**It ended early, and nobody could sell any more: the cluster was deleted.**" in text
    assert "`█▄·`" in text


def test_what_a_learner_has_named_stays_text_on_the_page() -> None:
    text = night(replace(DONE, harmed=["<b>`x`|\x1b[2J](http://a.example)"]))
    assert r"`<b>'x'\| [2J](http://a.example)`" in text
    rows = [line for line in text.splitlines() if line.startswith("|")]
    assert len({line.replace(r"\|", "").count("|") for line in rows}) == 1


@pytest.mark.parametrize("how", [{"fixed": False}, {"answer": []}, {"harmed": ["cut off: till"]}], ids=str)
def test_what_was_missed_in_any_way_gets_its_cure(how: dict[str, Any]) -> None:
    text = night(replace(DONE, **how))
    assert "without an index (`vouchers index`):" in text
    assert '\n    psql -c "create index concurrently on orders (voucher)"\n' in text
    assert "`aurora-lab shift --missed`" in text


def test_no_cure_is_given_for_what_went_well_nor_for_a_night_that_is_graded() -> None:
    assert "psql" not in night(DONE)
    assert "--missed" not in night(DONE)
    assert "psql" not in render_shift_report(
        ShiftRecord(7, 45, "2027-01-02", 3, [replace(DONE, fixed=False)]), is_graded=True
    )


@pytest.mark.parametrize("seed", SEEDS)
def test_what_was_missed_comes_again_with_other_programs(seed: int) -> None:
    planned = plan_replay(ShiftRecord(7, 45, "2027-01-02", 5, [DONE, *LOST]), seed)
    assert sorted(each.incident.name for each in planned) == ["read only", "report"]
    assert all(each.program in set(each.incident.suspects) - {"recipes", "loyalty"} for each in planned)


def test_what_a_second_night_never_got_to_is_still_missed(tmp_path: Path) -> None:
    shop: Any = NeverReady(tmp_path)
    planned = plan_replay(ShiftRecord(7, 45, "2027-01-02", 5, [replace(DONE, fixed=False), *LOST]), 1)
    ShiftRunner(shop, 1, 0.001, print, list).run(planned, is_replay=True)
    kept = load_recent_shift(Home(tmp_path))
    assert kept is not None
    assert sorted(replace(kept, outcomes=[DONE]).missed_incidents()) == ["read only", "report"]
    assert "what was missed before" in render_shift_report(kept)


def test_a_record_with_an_unknown_incident_is_no_night(tmp_path: Path) -> None:
    save_shift(Home(tmp_path), ShiftRecord(7, 45, "2027-01-02", 5, [replace(DONE, name="flood")]))
    assert load_recent_shift(Home(tmp_path)) is None


def test_tablets_that_were_cut_off_do_not_keep_their_other_connection() -> None:
    used: list[Mock] = []
    tablets, first = SeparateConnectionQuery(Mock, used.append), object()
    for selling in (first, first, object()):
        tablets(selling)
    assert used[0] is used[1] is not used[2]
    used[0].close.assert_called_once()
