"""Tests how a shift times, prices and records its incidents, on a simulated shop."""

from contextlib import nullcontext
from dataclasses import replace
from random import Random

import pytest

from aurora_lab.course.shift.clients import Seller
from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.planning import PlannedIncident
from aurora_lab.course.shift.record import Outcome, load_recent_shift
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import Shop
from aurora_lab.emulator.client.client import RegionError
from support.fakes.clock import MONOTONIC_START
from support.fakes.script import in_turn, resolve_answer
from support.fakes.shift_cluster import FakeShiftCluster

INCIDENT = replace(
    INCIDENTS_BY_NAME["old password"],
    inject=lambda shop, program: nullcontext((shop.cluster, program.upper())),
)
PROMPT = "Everybody is selling again. What was the cause? Type the program, and what was wrong."


class Night:
    """One incident in 100 seconds. Its seller has a customer every 0.3 s, and serves none during `outages`."""

    def __init__(self, fakes, *outages):
        fakes.db.expect("pg_terminate_backend", "pg_index")
        self.lines, self.typed = [], []
        self.shop = Shop(FakeShiftCluster(fakes), 1)
        seller = Seller("host", "till", print, Random(0))
        self.shop.sellers = [seller]

        def is_selling(at):
            return not any(start <= at < end for start, end in outages)

        seller.sale_times = [MONOTONIC_START + 0.3 * n + 0.01 for n in range(600) if is_selling(0.3 * n)]
        self.shop.is_selling = lambda: is_selling(fakes.clock.now)
        self._clock = fakes.clock

    def type_at(self, seconds, *lines):
        self._clock.at(seconds, lambda: self.typed.extend(lines))

    def run(self, incidents=1):
        def read_lines():
            lines, self.typed = self.typed, []
            return map(resolve_answer, lines)

        runner = ShiftRunner(self.shop, 7, incidents * 100 / 60, self.lines.append, read_lines)
        return runner.run([PlannedIncident(INCIDENT, "delivery")] * incidents)

    def messages(self):
        return [line.strip() for line in self.lines if " of $" not in line]


def outcome(began, lasted, **fields):
    """Times may differ by two polls, and dollars by two customers."""
    money = {name: pytest.approx(fields.pop(name), abs=30) for name in ("earned", "expected")}
    return Outcome(
        "old password",
        "delivery",
        pytest.approx(began, abs=0.4),
        pytest.approx(lasted, abs=0.4),
        **money,
        **fields,
    )


def test_fixed_incident_lasts_until_sales_recover_and_has_the_last_diagnosis(fakes):
    night = Night(fakes, (9, 30.5))
    night.type_at(12, "", "no idea", "till lock")
    night.type_at(20, "delivery password")
    shift = night.run()
    assert shift.outcomes == [
        outcome(9, 15.5, fixed=True, answer=["delivery", "password"], earned=300, expected=1380)
    ]
    rings, hint, _, noted, end = night.messages()
    assert rings == f'0:09  The phone rings: "{INCIDENT.phone_call}"'
    assert hint.endswith("The words are lock, index, plan, vacuum, password, connections, reader, setting.")
    assert noted == "Noted: delivery, password. That means: its password isn't accepted any more."
    assert end == f"Everybody is selling again, after 0:15. That cost ${shift.outcomes[0].cost:,}."
    assert night.lines[0] == f" 0:04  {'█' * 20}  $210 of $210"
    assert next(line for line in night.lines if line.startswith(" 0:16")) == f" 0:16  {'·' * 20}  $0 of $210"
    assert (shift.seed, shift.day, shift.planned, shift.step, shift.closed, shift.again) == (
        7,
        "2026-01-02",
        1,
        4,
        "",
        [],
    )
    assert (shift.earned, shift.expected) == pytest.approx((765, 1830), abs=30)
    assert (len(shift.income), shift.income[0], shift.income[3]) == (9, [210, 210], [0, 210])
    assert load_recent_shift(night.shop.cluster.home) == shift


def test_short_recovery_does_not_count_and_the_diagnosis_is_awaited_for_a_minute(fakes):
    night = Night(fakes, (6, 20), (24, 40))
    assert night.run().outcomes == [outcome(6, 28, fixed=True, earned=3200, expected=4700)]
    assert night.messages()[1:-1] == [PROMPT]
    assert round(fakes.clock.now) == 100


def test_unfixed_incident_wakes_a_colleague_after_85_percent_of_its_slot(fakes):
    night = Night(fakes, (0, 999))
    fakes.db.answers["idle in transaction"] = in_turn([(True,)], [])
    fakes.clock.at(50, lambda: night.shop.sellers[0].disconnects.append("terminated"))
    shift = night.run()
    assert shift.outcomes == [
        outcome(6, 85, fixed=False, harmed=["cut off: everybody"], earned=0, expected=4250, extra=20_000)
    ]
    notice, _, end = night.messages()
    assert notice.startswith("(A transaction of yours was still open.")
    assert (
        end
        == f"Everybody is selling again, because a colleague got out of bed. That cost ${shift.outcomes[0].cost:,}."
    )


def test_incident_without_impact_rings_after_twenty_seconds_and_lasts_no_time(fakes):
    night = Night(fakes)
    night.type_at(1, "till lock")
    night.type_at(40, "delivery password")
    assert night.run().outcomes == [
        outcome(26, 0, fixed=True, answer=["delivery", "password"], earned=700, expected=700)
    ]
    assert PROMPT in night.messages()


def test_deleted_cluster_costs_the_income_of_the_whole_night(fakes):
    night = Night(fakes, (20, 999))
    night.type_at(21, "till lock")
    fakes.clock.at(21, fakes.clusters.clear)
    shift = night.run(incidents=2)
    reason = "the cluster pizzeria was deleted"
    assert shift.outcomes == [
        outcome(
            20,
            3.4,
            fixed=False,
            answer=["till", "lock"],
            harmed=[reason],
            earned=0,
            expected=9000,
            extra=20_000,
        )
    ]
    assert (shift.closed, shift.planned, shift.expected) == (reason, 2, 9990)
    assert night.messages()[-1] == f"Nobody can sell any more: {reason}. The night is over."


@pytest.mark.parametrize("error", [RegionError("down"), ConnectionRefusedError()])
def test_region_that_restarts_during_an_incident_does_not_end_the_shift(fakes, error):
    night = Night(fakes, (6, 20))
    night.shop.is_deleted = lambda: resolve_answer(error)
    night.type_at(7, "till lock")
    assert [item.fixed for item in night.run().outcomes] == [True]


@pytest.mark.parametrize(
    ("seconds", "error", "outcomes"),
    [
        (7, KeyboardInterrupt(), []),
        (
            15,
            KeyboardInterrupt(),
            [outcome(9, 6, fixed=False, harmed=["the incident was left unresolved"], earned=0, expected=300)],
        ),
        (15, ZeroDivisionError(), []),
    ],
)
def test_interrupted_shift_is_saved_with_the_incident_whose_call_came_in(fakes, seconds, error, outcomes):
    night = Night(fakes, (9, 999))
    night.type_at(seconds, error)
    with pytest.raises(type(error)):
        night.run()
    assert load_recent_shift(night.shop.cluster.home).outcomes == outcomes
