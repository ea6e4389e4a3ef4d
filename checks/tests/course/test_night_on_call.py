"""A night on call: each incident stops somebody, and ends with the right cure and without harming anybody else."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

from aurora_lab.cli.learning.shift import NonBlockingLineReader
from aurora_lab.course.shift import collateral_damage, runner
from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.planning import PlannedIncident
from aurora_lab.course.shift.record import Outcome, ShiftRecord, require_last_shift
from aurora_lab.course.shift.remedies import shell_exports
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import CLUSTER, Shop, recreate_cluster
from aurora_lab.emulator.client.client import RegionError
from support import marks
from support.course.shift_shop import SHORT_SALES_WINDOW_SECONDS, open_shop
from support.live.region import eventually

SECONDS = 40.0
END = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = %s and "


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    """The pizzeria, open for all tests of this file."""
    with open_shop() as found:
        yield found


def learner(shop: Shop, sql: str, *values: Any) -> None:
    """Do what somebody on call can do: as the master user."""
    with shop.cluster.connect() as session:
        session.execute(sql.encode(), values or None)


def in_shell(shop: Shop, line: str) -> str:
    """What a line prints in a lab shell that was led to the pizzeria, as the shift says."""
    script = "\n".join([*shell_exports(shop.cluster), line])
    done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def lines_on_the_page(name: str, program: str) -> list[str]:
    missed = ShiftRecord(7, 45, "2027-01-02", 1, [Outcome(name, program, 1.0, 1.0, False)])
    return [line for line in render_shift_report(missed).splitlines() if line.startswith("    ")]


@marks.shift
@pytest.mark.parametrize("name", INCIDENTS_BY_NAME)
def test_an_incident_stops_somebody_until_the_pages_two_lines_cure_it(shop: Shop, name: str) -> None:
    incident = INCIDENTS_BY_NAME[name]
    program = incident.suspects[-1]
    first, second = lines_on_the_page(name, program)
    eventually(shop.is_selling, "everybody sells", SECONDS)
    with incident.inject(shop, program):
        eventually(lambda: not shop.is_selling(), "somebody doesn't sell", SECONDS)
        before = collateral_damage.capture_baseline(
            shop
        )  # by now, everybody has noticed how the last incident ended
        # The first line looks for the program, unless it names it.
        eventually(lambda: program in first + in_shell(shop, first), f"{program} is shown", SECONDS)
        in_shell(shop, second)
        eventually(shop.is_selling, "everybody sells again", SECONDS)
        assert collateral_damage.find_collateral_damage(before, shop, program, shop.instance_classes()) == []


@marks.shift
def test_a_report_is_in_the_tablets_way_after_a_failover_too(shop: Shop) -> None:
    def stopped() -> set[str]:
        since = time.monotonic() - SHORT_SALES_WINDOW_SECONDS
        return {each.program for each in shop.sellers if not each.sale_times[-1:] > [since]}

    shop.fail_over("")
    with INCIDENTS_BY_NAME["report"].inject(shop, "recipes"):
        eventually(lambda: stopped() == {"tablets"}, "only the tablets wait", SECONDS)


@marks.shift
def test_an_incident_that_nobody_cures_ends_without_a_trace(shop: Shop) -> None:
    for name in ("no index", "read only", "no connections"):
        with INCIDENTS_BY_NAME[name].inject(shop, INCIDENTS_BY_NAME[name].suspects[0]):
            eventually(lambda: not shop.is_selling(), "somebody doesn't sell", SECONDS)
        eventually(shop.is_selling, "everybody sells again", SECONDS)


def test_a_restart_and_a_locked_table_are_harm(shop: Shop) -> None:
    now = [time.monotonic()]
    noticed = "everybody has noticed how the last incident ended"
    eventually(lambda: all(each.sale_times[-1:] > now for each in shop.sellers), noticed, SECONDS)
    before = collateral_damage.capture_baseline(shop)
    learner(shop, "create index on orders (voucher)")
    learner(shop, END + "true", "till")
    cut = "cut off: till"
    eventually(
        lambda: (
            cut in collateral_damage.find_collateral_damage(before, shop, "vouchers", shop.instance_classes())
        ),
        "the tills notice it",
        SECONDS,
    )
    assert collateral_damage.find_collateral_damage(before, shop, "vouchers", shop.instance_classes())[
        1:
    ] == ["nobody could sell while orders_voucher_idx1 was built"]
    assert collateral_damage.find_collateral_damage(before, shop, "till", shop.instance_classes()) == []


@marks.slow("aurora_lab/course/shift/")
def test_a_night_is_kept_beside_the_cluster(shop: Shop) -> None:
    said: list[str] = []

    def cure_and_tell() -> list[str]:
        if not any("The phone rings" in line for line in said) or any(
            "Noted: recipes, lock." in line for line in said
        ):
            return []
        learner(shop, END + "backend_xid is not null", "recipes")
        return ["what?", "recipes lock"]

    eventually(shop.is_selling, "everybody sells", SECONDS)
    planned = [
        PlannedIncident(INCIDENTS_BY_NAME["forgotten transaction"], "recipes"),
        PlannedIncident(INCIDENTS_BY_NAME["old password"], "delivery"),
    ]
    night = ShiftRunner(shop, 3, 0.6, said.append, cure_and_tell).run(planned)
    cured, left = night.outcomes
    assert (cured.fixed, cured.answer, cured.harmed, cured.extra) == (True, ["recipes", "lock"], [], 0)
    assert (left.fixed, left.answer, left.extra) == (False, [], runner.ESCALATION_DOLLARS)
    assert 0 < left.earned < left.expected
    assert sum(came for came, _ in night.income) <= night.earned
    assert "Causes named: **1 of 2**" in render_shift_report(night)
    assert require_last_shift(shop.cluster.home) == night


def test_a_night_of_an_earlier_release_is_still_there(shop: Shop) -> None:
    old = {
        "seed": 7,
        "minutes": 45,
        "day": "2026-12-22",
        "planned": 5,
        "outcomes": [],
        "earned": 4,
        "expected": 5,
    }
    shop.admin_query(
        "create schema on_call; create table on_call.records (at timestamptz default now(), record jsonb)"
    )
    shop.admin_query("insert into on_call.records (record) values (%s::jsonb)", json.dumps(old))
    (shop.cluster.home.folder / "course" / "night.json").unlink(missing_ok=True)
    assert "Income: **$4 of $5**" in render_shift_report(require_last_shift(shop.cluster.home))


def test_somebody_elses_cluster_is_left_alone(shop: Shop) -> None:
    rds = shop.cluster.rds
    arn = rds.describe_db_clusters(DBClusterIdentifier=CLUSTER)["DBClusters"][0]["DBClusterArn"]
    rds.remove_tags_from_resource(ResourceName=arn, TagKeys=["made-by"])
    with pytest.raises(RegionError, match="isn't from a shift"):
        recreate_cluster(shop.cluster.home)
    assert shop.writer_id()


def test_lines_are_read_as_they_are_typed() -> None:
    mine, theirs = os.pipe()
    typed = NonBlockingLineReader(mine)
    assert typed() == []
    os.write(theirs, b"till lock\nrefunds")
    assert typed() == ["till lock"]
    os.write(theirs, b" lock\n")
    os.close(theirs)
    assert typed() == ["refunds lock"]
    assert typed() == []
    os.close(mine)
