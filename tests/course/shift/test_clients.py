"""Tests how a shift's sellers serve their customers and record their disconnects."""

from random import Random

import psycopg
import pytest

from aurora_lab.course.shift.clients import (
    Seller,
    SeparateConnectionQuery,
    build_menu_query,
    build_order_lookup,
)
from support.fakes.clock import MONOTONIC_START
from support.fakes.script import in_turn

READ_ONLY = psycopg.errors.ReadOnlySqlTransaction("read-only")


def build_seller(fakes, seconds):
    fakes.db.expect("stock", "orders", "menu")
    seller = Seller("host", "till", build_menu_query(5), Random(1))
    seller.stop_event = fakes.clock.event(set_at=seconds)
    return seller


def sale_times(seller):
    return [round(at - MONOTONIC_START, 3) for at in seller.sale_times]


def test_customers_who_waited_over_a_second_have_left(fakes):
    durations = in_turn(0, 2, 0)
    fakes.db.answers["from menu"] = lambda _guests: fakes.clock.sleep(durations())
    seller = build_seller(fakes, 2.5)
    seller.run()
    assert sale_times(seller) == [0, 2.3, 2.3, 2.3, 2.3, 2.4]
    assert [seller.customers_arrived(MONOTONIC_START + at) for at in (-1, 0, 0.29, 0.31, 2.5)] == [
        0,
        1,
        1,
        2,
        9,
    ]


@pytest.mark.parametrize(("keeps_connection", "disconnects"), [(None, ["read-only"]), (True, [])])
def test_refused_write_disconnects_unless_the_seller_keeps_its_connection(
    fakes, keeps_connection, disconnects
):
    fakes.db.answers["update stock"] = in_turn(READ_ONLY, None)
    seller = build_seller(fakes, 0.5)
    if keeps_connection:
        seller.keeps_read_only_connection = True
    seller.run()
    assert (seller.error, seller.disconnects, sale_times(seller)) == ("read-only", disconnects, [0.3])
    assert fakes.db.find("complaints") == []


def test_disconnect_after_the_stop_is_not_recorded(fakes):
    seller = build_seller(fakes, 99)
    fakes.db.answers["from menu"] = lambda _: seller.stop_event.set() or psycopg.errors.AdminShutdown()
    seller.run()
    assert seller.disconnects == []


def test_lookup_on_a_separate_connection_reconnects_after_an_error(fakes):
    fakes.db.answers["where phone"] = in_turn(psycopg.OperationalError(), [])
    lookup = SeparateConnectionQuery(psycopg.connect, build_order_lookup("phone", 3, Random(1)))
    with pytest.raises(psycopg.OperationalError):
        lookup("the seller's session")
    lookup("the seller's session")
    assert [session.closed for session in fakes.db.sessions] == [True, False]
