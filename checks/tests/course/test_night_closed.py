"""A night on call in which the database disappears: it ends with a page, too."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from aurora_lab.course.shift import duty
from aurora_lab.course.shift.duty import Duty, Planned
from aurora_lab.course.shift.incidents import KNOWN
from aurora_lab.course.shift.page import page
from aurora_lab.course.shift.record import last_night
from aurora_lab.course.shift.shop import CLUSTER, Shop
from support import further
from support.night_shop import open_shop


@pytest.fixture
def shop() -> Iterator[Shop]:
    with open_shop() as found:
        yield found


@further.night
def test_whoever_removes_the_database_gets_a_page_too(shop: Shop) -> None:
    said: list[str] = []
    rds = shop.cluster.rds

    def remove_things() -> list[str]:
        calls = sum("The phone rings" in line for line in said)
        if calls > len(removed):
            removed.append(calls)
            for name in shop.instances():
                rds.delete_db_instance(DBInstanceIdentifier=name)
            if calls == 2:
                rds.delete_db_cluster(DBClusterIdentifier=CLUSTER, SkipFinalSnapshot=True)
        return []

    removed: list[int] = []
    planned = [Planned(KNOWN["no index"], "vouchers"), *[Planned(KNOWN["old password"], "delivery")] * 2]
    night = Duty(shop, 3, 0.9, said.append, remove_things).run(planned)
    mended, gone = night.outcomes
    assert "pizzeria-1 was deleted" in mended.harmed
    assert mended.extra == duty.CALL_OUT
    assert night.closed == "the cluster pizzeria was deleted"
    assert gone.cost > duty.CALL_OUT
    assert last_night(shop.cluster.home) == night
    assert night.closed in page(night)
