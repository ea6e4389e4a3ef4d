"""Tests the background client of lesson 20's shop."""

import psycopg
import pytest

from aurora_lab.course.scenarios import checkout
from aurora_lab.course.scenarios.checkout import Checkout
from support.fakes.clock import MONOTONIC_START
from support.fakes.script import in_turn
from support.fakes.threads import InlineThread


@pytest.mark.parametrize(("is_measuring", "pause"), [(False, 0.2), (True, 0.04)])
def test_order_is_sent_until_it_is_confirmed(fakes, is_measuring, pause):
    fakes.patch_imports(checkout, Thread=InlineThread)
    fakes.patch_imports(checkout, Event=lambda: fakes.clock.event(set_at=3.5 * pause))
    gone = psycopg.OperationalError("gone")
    fakes.db.answers["insert"] = in_turn(None, gone, None, gone)
    shop = Checkout()
    shop.next_order, shop.login = 7, {"user": "app"}
    shop.confirmed_at = [] if is_measuring else None
    shop.start("old")
    assert fakes.db.values("insert") == [{"id": number} for number in (7, 8, 8, 9)]
    assert (shop.next_order, shop.last_error, shop.is_running) == (9, "gone", True)
    assert shop.confirmed_at == ([MONOTONIC_START, MONOTONIC_START + 0.08] if is_measuring else None)
    assert fakes.db.sessions[0].params["user"] == "app"
    shop.stop()
    assert (shop.is_running, fakes.db.open_sessions()) == (False, [])
