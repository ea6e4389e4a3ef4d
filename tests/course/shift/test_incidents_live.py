"""Tests a shift's incidents, remedies and records on a real region."""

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
from support.course.shift_shop import SHORT_SALES_WINDOW_SECONDS, open_shop
from support.live.region import eventually

pytestmark = pytest.mark.extended

TIMEOUT_SECONDS = 40.0
TERMINATE_SQL = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = %s and "


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    """The pizzeria, open for all tests of this file."""
    with open_shop() as pizzeria:
        yield pizzeria


def execute_as_learner(shop: Shop, sql: str, *values: Any) -> None:
    """Run SQL as the master user, which is all that the learner has."""
    with shop.cluster.connect() as session:
        session.execute(sql.encode(), values or None)


def run_in_shell(shop: Shop, line: str) -> str:
    """Run a command in a shell with the variables that the shift prints, and return its output."""
    script = "\n".join([*shell_exports(shop.cluster), line])
    result = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


def remedy_commands(name: str, program: str) -> list[str]:
    missed = ShiftRecord(7, 45, "2027-01-02", 1, [Outcome(name, program, 1.0, 1.0, False)])
    return [line for line in render_shift_report(missed).splitlines() if line.startswith("    ")]


@pytest.mark.slow
@pytest.mark.parametrize("name", INCIDENTS_BY_NAME)
def test_incident_stops_sales_until_reports_remedy_fixes_it(shop: Shop, name: str) -> None:
    incident = INCIDENTS_BY_NAME[name]
    program = incident.suspects[-1]
    first, second = remedy_commands(name, program)
    eventually(shop.is_selling, "all sellers are making sales", TIMEOUT_SECONDS)
    with incident.inject(shop, program):
        eventually(lambda: not shop.is_selling(), "a seller has stopped making sales", TIMEOUT_SECONDS)
        # By now, the sellers have seen any errors from the end of the previous incident.
        before = collateral_damage.capture_baseline(shop)
        # The remedy's first command either contains the culprit's name or prints it.
        eventually(
            lambda: program in first + run_in_shell(shop, first),
            f"the first command identifies {program}",
            TIMEOUT_SECONDS,
        )
        run_in_shell(shop, second)
        eventually(shop.is_selling, "all sellers are making sales again", TIMEOUT_SECONDS)
        assert collateral_damage.find_collateral_damage(before, shop, program, shop.instance_classes()) == []


@pytest.mark.slow
def test_remedy_for_the_old_endpoint_survives_the_next_failover(shop: Shop) -> None:
    incident = INCIDENTS_BY_NAME["old endpoint"]
    program = incident.suspects[-1]
    (seller,) = shop.sellers_named(program)
    with incident.inject(shop, program):
        run_in_shell(shop, remedy_commands(incident.name, program)[1])
        shop.fail_over("")
        now = [time.monotonic()]
        eventually(lambda: seller.sale_times[-1:] > now, f"{program} sells again", TIMEOUT_SECONDS)


@pytest.mark.slow
def test_report_incident_blocks_only_tablets_after_failover(shop: Shop) -> None:
    def stopped() -> set[str]:
        since = time.monotonic() - SHORT_SALES_WINDOW_SECONDS
        return {each.program for each in shop.sellers if not each.sale_times[-1:] > [since]}

    shop.fail_over("")
    with INCIDENTS_BY_NAME["report"].inject(shop, "recipes"):
        eventually(lambda: stopped() == {"tablets"}, "only the tablets wait", TIMEOUT_SECONDS)


@pytest.mark.slow
def test_sales_resume_after_unfixed_incident_ends(shop: Shop) -> None:
    for name in ("no index", "read only", "no connections"):
        with INCIDENTS_BY_NAME[name].inject(shop, INCIDENTS_BY_NAME[name].suspects[0]):
            eventually(lambda: not shop.is_selling(), "a seller has stopped making sales", TIMEOUT_SECONDS)
        eventually(shop.is_selling, "all sellers are making sales again", TIMEOUT_SECONDS)


def test_killed_session_and_blocking_index_build_are_collateral_damage(shop: Shop) -> None:
    now = [time.monotonic()]
    noticed = "every seller has made a sale since the previous incident ended"
    eventually(lambda: all(each.sale_times[-1:] > now for each in shop.sellers), noticed, TIMEOUT_SECONDS)
    before = collateral_damage.capture_baseline(shop)
    execute_as_learner(shop, "create index on orders (voucher)")
    execute_as_learner(shop, TERMINATE_SQL + "true", "till")
    cut = "cut off: till"
    eventually(
        lambda: (
            cut in collateral_damage.find_collateral_damage(before, shop, "vouchers", shop.instance_classes())
        ),
        "the terminated till sessions are reported as collateral damage",
        TIMEOUT_SECONDS,
    )
    assert collateral_damage.find_collateral_damage(before, shop, "vouchers", shop.instance_classes())[
        1:
    ] == ["nobody could sell while orders_voucher_idx1 was built"]
    assert collateral_damage.find_collateral_damage(before, shop, "till", shop.instance_classes()) == []


def test_shift_scores_fixed_and_ignored_incidents_and_saves_record(shop: Shop) -> None:
    output: list[str] = []

    def fix_and_diagnose() -> list[str]:
        if not any("The phone rings" in line for line in output) or any(
            "Noted: recipes, lock." in line for line in output
        ):
            return []
        execute_as_learner(shop, TERMINATE_SQL + "backend_xid is not null", "recipes")
        return ["what?", "recipes lock"]

    eventually(shop.is_selling, "all sellers are making sales", TIMEOUT_SECONDS)
    planned = [
        PlannedIncident(INCIDENTS_BY_NAME["forgotten transaction"], "recipes"),
        PlannedIncident(INCIDENTS_BY_NAME["old password"], "delivery"),
    ]
    record = ShiftRunner(shop, 3, 0.6, output.append, fix_and_diagnose).run(planned)
    cured, ignored = record.outcomes
    assert (cured.fixed, cured.answer, cured.harmed, cured.extra) == (True, ["recipes", "lock"], [], 0)
    assert (ignored.fixed, ignored.answer, ignored.extra) == (False, [], runner.ESCALATION_DOLLARS)
    assert 0 < ignored.earned < ignored.expected
    assert sum(amount for amount, _ in record.income) <= record.earned
    assert "Causes named: **1 of 2**" in render_shift_report(record)
    assert require_last_shift(shop.cluster.home) == record


def test_recreate_cluster_refuses_cluster_without_shift_tag(shop: Shop) -> None:
    rds = shop.cluster.rds
    arn = rds.describe_db_clusters(DBClusterIdentifier=CLUSTER)["DBClusters"][0]["DBClusterArn"]
    rds.remove_tags_from_resource(ResourceName=arn, TagKeys=["made-by"])
    with pytest.raises(RegionError, match="isn't from a shift"):
        recreate_cluster(shop.cluster.home)
    assert shop.writer_id()


def test_line_reader_returns_only_complete_lines_without_blocking() -> None:
    read_end, write_end = os.pipe()
    read_lines = NonBlockingLineReader(read_end)
    assert read_lines() == []
    os.write(write_end, b"till lock\nrefunds")
    assert read_lines() == ["till lock"]
    os.write(write_end, b" lock\n")
    os.close(write_end)
    assert read_lines() == ["refunds lock"]
    assert read_lines() == []
    os.close(read_end)
