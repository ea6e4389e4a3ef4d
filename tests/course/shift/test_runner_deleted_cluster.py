"""Tests a shift in which the learner deletes the instances and then the cluster."""

from collections.abc import Iterator

import pytest

from aurora_lab.course.shift import runner
from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.planning import PlannedIncident
from aurora_lab.course.shift.record import require_last_shift
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import CLUSTER, Shop
from support.course.shift_shop import open_shop


@pytest.fixture
def shop() -> Iterator[Shop]:
    with open_shop() as pizzeria:
        yield pizzeria


@pytest.mark.slow
def test_deleting_cluster_ends_shift_with_penalty_and_report(shop: Shop) -> None:
    output: list[str] = []
    rds = shop.cluster.rds

    def delete_resources() -> list[str]:
        calls = sum("The phone rings" in line for line in output)
        if calls > len(removed):
            removed.append(calls)
            for name in shop.instance_classes():
                rds.delete_db_instance(DBInstanceIdentifier=name)
            if calls == 2:
                rds.delete_db_cluster(DBClusterIdentifier=CLUSTER, SkipFinalSnapshot=True)
        return []

    removed: list[int] = []
    planned = [
        PlannedIncident(INCIDENTS_BY_NAME["no index"], "vouchers"),
        *[PlannedIncident(INCIDENTS_BY_NAME["old password"], "delivery")] * 2,
    ]
    record = ShiftRunner(shop, 3, 0.9, output.append, delete_resources).run(planned)
    restored, gone = record.outcomes
    assert "pizzeria-1 was deleted" in restored.harmed
    assert restored.extra == runner.ESCALATION_DOLLARS
    assert record.closed == "the cluster pizzeria was deleted"
    assert gone.cost > runner.ESCALATION_DOLLARS
    assert require_last_shift(shop.cluster.home) == record
    assert record.closed in render_shift_report(record)
