"""Tests which of a learner's changes count as harm."""

import pytest

from aurora_lab.course.shift.clients import ShopClient
from aurora_lab.course.shift.collateral_damage import capture_baseline, find_collateral_damage
from aurora_lab.course.shift.shop import Shop
from support.fakes.shift_cluster import FakeShiftCluster


@pytest.fixture
def shop(fakes):
    fakes.db.expect("pg_index")
    shop = Shop(FakeShiftCluster(fakes), 1)
    shop.bystanders = [ShopClient("host", name, print) for name in ("till", "refunds", "loyalty", "vouchers")]
    shop.bystanders[0].disconnects.append("before the incident")
    return shop


@pytest.mark.parametrize(
    ("errors", "damage"),
    [
        ({}, []),
        ({"vouchers": "terminated", "till": "terminating connection due to conflict with recovery"}, []),
        ({"till": "terminated", "loyalty": "terminated"}, ["cut off: loyalty, till"]),
        (dict.fromkeys(["till", "loyalty", "refunds"], "terminated"), ["cut off: everybody"]),
    ],
)
def test_only_new_disconnects_of_other_programs_are_harm(shop, errors, damage):
    baseline = capture_baseline(shop)
    for client in shop.clients():
        client.disconnects += [errors[client.program]] if client.program in errors else []
    assert find_collateral_damage(baseline, shop, "vouchers", shop.instance_classes()) == damage


def test_changed_instances_and_a_new_blocking_index_are_harm(fakes, shop):
    indexes = {"voucher": [("old", True, False)]}
    fakes.db.answers["pg_index"] = lambda column: indexes.get(column, [])
    baseline = capture_baseline(shop)
    indexes["voucher"] += [("careful", True, True), ("careless", True, False)]
    assert find_collateral_damage(
        baseline, shop, "vouchers", {"pizzeria-1": "db.r6g.xlarge", "big": "db.r6g.large"}
    ) == [
        "big is new, and costs money",
        "pizzeria-1 was db.r6g.large, and is now db.r6g.xlarge",
        "pizzeria-2 was deleted",
        "nobody could sell while careless was built",
    ]
