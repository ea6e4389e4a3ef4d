"""A night on call in which the database disappears: it ends with a page, too."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from aurora_lab.course.shift import runner
from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.planning import PlannedIncident
from aurora_lab.course.shift.record import require_last_shift
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import CLUSTER, Shop
from support import marks
from support.course.shift_shop import open_shop


@pytest.fixture
def shop() -> Iterator[Shop]:
    with open_shop() as found:
        yield found


@marks.shift
def test_whoever_removes_the_database_gets_a_page_too(shop: Shop) -> None:
    said: list[str] = []
    rds = shop.cluster.rds

    def remove_things() -> list[str]:
        calls = sum("The phone rings" in line for line in said)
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
    night = ShiftRunner(shop, 3, 0.9, said.append, remove_things).run(planned)
    mended, gone = night.outcomes
    assert "pizzeria-1 was deleted" in mended.harmed
    assert mended.extra == runner.ESCALATION_DOLLARS
    assert night.closed == "the cluster pizzeria was deleted"
    assert gone.cost > runner.ESCALATION_DOLLARS
    assert require_last_shift(shop.cluster.home) == night
    assert night.closed in render_shift_report(night)
