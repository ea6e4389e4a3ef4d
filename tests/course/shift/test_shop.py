"""Tests how a shift's pizzeria opens, recovers and closes, on a fake cluster."""

from random import Random

import pytest

from aurora_lab.course.shift import shop as shop_module
from aurora_lab.course.shift.clients import Seller, ShopClient
from aurora_lab.course.shift.shop import Shop, recreate_cluster
from aurora_lab.emulator.client.client import RegionError
from support.fakes.aws import aws_error
from support.fakes.clock import MONOTONIC_START
from support.fakes.script import in_turn, resolve_answer
from support.fakes.shift_cluster import FakeShiftCluster

BOTH = ("pizzeria-1", "pizzeria-2")
CONNECTIONS = "select count(*) from pg_stat_activity"
SHIFT_TAG = {"Key": "made-by", "Value": "aurora-lab shift"}


@pytest.fixture
def shop(fakes):
    fakes.db.expect(
        "lab.password", "role", "orders", "tablets", "vacuum", "menu", "stock", "pg_terminate_backend"
    )
    fakes.db.answers = {
        "query <> ''": [(True,)],
        "price = 7": lambda: fakes.clock.sleep(0.01),
        CONNECTIONS: [(1,)],
    }
    return Shop(FakeShiftCluster(fakes), 1)


@pytest.mark.parametrize(("status", "terminations"), [("available", 16), ("deleting", 0)])
def test_close_stops_all_programs_and_ends_their_sessions_if_there_is_a_cluster(
    fakes, shop, status, terminations
):
    shop.open()
    shop.sellers[-1].work(own_session := fakes.db.connect(), fakes.clock.event())
    fakes.clusters["pizzeria"]["Status"] = status
    shop.close()
    assert (
        [client for client in shop.clients() if client.stop_event.is_set()]
        == shop.cluster.joined
        == list(shop.clients())
    )
    assert len(set(shop.cluster.terminations())) == terminations
    assert fakes.db.open_sessions() == [own_session]


@pytest.mark.parametrize(("counts", "reader"), [([0, 1], "pizzeria-3"), ([0, 0], "pizzeria-2")])
def test_reader_is_the_one_that_the_tablets_use(fakes, shop, counts, reader):
    fakes.add_instance("pizzeria-3", "pizzeria")
    fakes.db.answers[CONNECTIONS] = in_turn(*([(count,)] for count in counts))
    assert shop.reader_id() == reader


@pytest.mark.parametrize(
    ("error", "seconds"),
    [("no answer", 30), ("08006 lost", 30), ("57P01 shutdown", 30), ("42P01 no table", 0)],
)
def test_admin_query_retries_only_errors_that_a_restart_explains(fakes, shop, error, seconds):
    fakes.db.answers["vacuum"] = RegionError(error)
    with pytest.raises(RegionError, match=error):
        shop.admin_query("vacuum")
    assert round(fakes.clock.now) == seconds


def test_program_that_never_sends_a_query_to_its_instance_is_stopped(fakes, shop):
    fakes.db.answers["query <> ''"] = in_turn(RegionError("42P01 tolerated"), [(False,)])
    program = ShopClient("pizzeria-2.rds.test", "refunds", print)
    with pytest.raises(TimeoutError, match="30 s: refunds has sent a query"):
        shop.start_program(program)
    assert {(item.values, item.session.params["instance"]) for item in fakes.db.find("query <>")} == {
        (("refunds",), "pizzeria-2")
    }
    assert (program.stop_event.is_set(), shop.cluster.joined) == (True, [program])
    assert shop.cluster.terminations() == [("refunds", name) for name in BOTH]


@pytest.mark.parametrize("open_transactions", [[], [(True,)]])
def test_restore_starts_the_cluster_and_replaces_an_instance_once_it_is_deleted(
    fakes, shop, open_transactions
):
    fakes.aws.expect("start_db_cluster")
    cluster = fakes.clusters["pizzeria"]
    cluster["Status"], fakes.instances["pizzeria-1"]["DBInstanceStatus"] = "stopping", "deleting"
    fakes.clock.at(1, lambda: cluster.update(Status="stopped"))
    fakes.clock.at(2, lambda: cluster.update(Status="available"))
    fakes.clock.at(3, lambda: fakes.instances.pop("pizzeria-1"))
    fakes.db.answers["pg_terminate"] = open_transactions
    assert shop.restore_cluster() is bool(open_transactions)
    assert [name for name, _ in fakes.changes] == ["start_db_cluster", "create_db_instance"]
    assert "pizzeria-1" in fakes.instances
    ((spared,),) = fakes.db.values("pg_terminate")
    assert {"till", "tablets", "refunds", "accountant", "kitchen"} < set(spared)


def test_restore_leaves_a_healthy_cluster_with_an_extra_reader(fakes, shop):
    fakes.add_instance("pizzeria-3", "pizzeria")
    assert (shop.restore_cluster(), fakes.changes, fakes.clock.now) == (False, [], 0)


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        ({"status": "stopped"}, ""),
        ({"status": "deleting"}, "the cluster pizzeria was deleted"),
        (LookupError(), "the cluster pizzeria was deleted"),
        (RegionError("down"), "the region was stopped"),
        (ConnectionRefusedError(), "the region was stopped"),
    ],
)
def test_sales_stop_for_good_only_without_a_cluster_or_a_region(shop, status, reason):
    shop.cluster.status = lambda: resolve_answer(status)
    assert shop.outage_reason() == reason


def test_failover_waits_for_the_other_sellers_and_moves_bystanders_off_the_reader(fakes, shop):
    shop.sellers = [Seller("host", name, print, Random(0)) for name in ("till", "loyalty")]
    shop.sellers[0].sale_times.append(MONOTONIC_START)
    shop.bystanders = [ShopClient("host", "refunds", print)]
    fakes.clock.at(2, lambda: shop.sellers[0].sale_times.append(fakes.clock.monotonic()))
    fakes.db.answers[CONNECTIONS] = in_turn([(1,)], [(0,)], [(1,)])
    shop.fail_over("loyalty")
    assert shop.writer_id() == "pizzeria-2"
    assert (shop.cluster.terminations(), fakes.clock.now) == ([("refunds", "pizzeria-1")], 2.1)


@pytest.mark.parametrize(("recent_sales", "is_selling"), [(12, True), (11, False)])
def test_every_seller_must_serve_60_percent_of_its_last_20_customers(fakes, shop, recent_sales, is_selling):
    shop.sellers = [Seller("host", "till", print, Random(0)) for _ in range(2)]
    fakes.clock.sleep(10)
    for seller, sales in zip(shop.sellers, (20, recent_sales), strict=True):
        seller.sale_times = [MONOTONIC_START + 4] * 9 + [MONOTONIC_START + 4.5] * sales
    assert shop.is_selling() is is_selling


def test_wait_is_extended_while_instances_or_sellers_recover(fakes, shop):
    shop.sellers = [Seller("host", "till", print, Random(0))]
    fakes.clock.at(20, lambda: fakes.instances["pizzeria-2"].update(DBInstanceStatus="rebooting"))
    fakes.clock.at(40, lambda: shop.sellers[0].sale_times.append(fakes.clock.monotonic()))
    fakes.clock.at(60, fakes.clusters.clear)
    with pytest.raises(TimeoutError, match="it is well"):
        shop.wait_until(bool, "it is well")
    assert round(fakes.clock.now) == 90


@pytest.mark.parametrize(("status", "first_calls"), [("available", []), ("stopped", ["start_db_cluster"])])
def test_last_shifts_cluster_is_replaced_by_a_monitored_one(fakes, shop, status, first_calls):
    fakes.aws.expect("modify_db_instance", "start_db_cluster")
    fakes.clusters["pizzeria"].update(TagList=[SHIFT_TAG], Status=status)
    fakes.lab.clusters = [{"id": "pizzeria", "status": "available"}]
    fakes.aws.answers["delete_db_cluster_parameter_group"] = aws_error("DBParameterGroupNotFound")
    fakes.patch_imports(shop_module, create_cluster=lambda *_, **__: FakeShiftCluster(fakes))
    assert recreate_cluster(shop.cluster.home).name == "pizzeria"
    assert [name for name, _ in fakes.changes if "cluster" in name] == [*first_calls, "delete_db_cluster"]
    monitored = [
        item for item in fakes.aws.requests("modify_db_instance") if item["EnablePerformanceInsights"]
    ]
    assert {item["DBInstanceIdentifier"] for item in monitored} == set(BOTH)
    assert fakes.aws.requests("delete_db_cluster_parameter_group") == [
        {"DBClusterParameterGroupName": "pizzeria"}
    ]


@pytest.mark.parametrize(("best_scan", "guests"), [(0.1, 200), (0.003, 334), (0.0001, 1000)])
def test_each_sale_has_enough_guests_that_table_scans_would_take_a_second(fakes, shop, best_scan, guests):
    scans = iter([1, 1, 1, 1, best_scan])
    fakes.db.answers["price = 7"] = lambda: fakes.clock.sleep(next(scans))
    shop.open()
    shop.sellers[0].work(fakes.db.connect(), fakes.clock.event())
    assert fakes.db.values("from menu where") == [(guests,)]
