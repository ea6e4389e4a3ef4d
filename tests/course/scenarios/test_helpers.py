"""Tests the helper methods of `lab` on a fake cluster."""

import psycopg
import pytest

from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.scenarios import helpers
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.scenarios import DNS_TTL, WRITER_HOST
from support.fakes.script import in_turn

DOWN = psycopg.OperationalError("no answer")


@pytest.fixture
def lab(fakes):
    def inject_fault(*args):
        fakes.changes.append(("fault", *args))
        return Card(Status.INFO, "The fault is injected.")

    fakes.patch_imports(helpers, find_lasting_cause=lambda _host: "")
    fakes.patch_imports(helpers, outage_rows=lambda _home: [("AZ", "us-west-2a is down.")])
    lab = helpers.LabHelpers()
    lab._inject_fault, lab.dns_ttl = inject_fault, lambda: DNS_TTL
    return lab


@pytest.mark.parametrize(("options", "seconds"), [({}, 30), ({"retry": False}, 0)])
def test_query_retries_for_half_a_minute(fakes, lab, options, seconds):
    fakes.db.connect_answer = DOWN
    with pytest.raises(psycopg.OperationalError):
        lab.query(WRITER_HOST, "select 1", **options)
    assert round(fakes.clock.now) == seconds


def test_failed_order_is_sent_again_and_its_wait_is_reported(fakes, lab):
    fakes.db.answers["insert"] = in_turn(None, *[DOWN] * 7, None)
    assert lab.take_orders(WRITER_HOST, 4, 6) == 0.7
    assert fakes.db.values("insert") == [(4,), *[(5,)] * 8, (6,)]
    assert fakes.clock.now == pytest.approx(0.7)  # It pauses only before a retry.
    assert fakes.printed() == ["shop: orders 4 to 6 are confirmed. The longest wait was 0.7 s."]
    assert fakes.db.open_sessions() == []


@pytest.mark.parametrize(
    ("error", "cause", "options", "message"),
    [
        (DOWN, "is stopped.", {}, f"Order 1 wasn't confirmed. {WRITER_HOST} is stopped."),
        (DOWN, "", {"patience": 1.95}, "Order 1 still wasn't confirmed after 2.0 s. no answer"),
        (
            psycopg.errors.UndefinedTable("no table"),
            "",
            {},
            "Order 1 still wasn't confirmed after 0.0 s. no table",
        ),
    ],
)
def test_order_that_cannot_succeed_ends_with_its_cause_and_the_outages(
    fakes, lab, *, error, cause, options, message
):
    fakes.patch_imports(helpers, find_lasting_cause=lambda host: cause and f"{host} {cause}")
    fakes.db.answers["insert"] = error
    assert lab.take_orders(WRITER_HOST, 1, 9, **options) is None
    assert fakes.printed() == [message, "us-west-2a is down."]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"half_way": {"DBCluster": {}}}, "half_way must be a function"),
        ({"fault": "instance"}, "No order was taken. A fault needs both a kind and a name"),
        (
            {"fault": "instance shop-9"},
            "No order was taken. There is no instance shop-9. The instances are: shop-1, shop-2.",
        ),
    ],
)
def test_invalid_incident_is_refused_before_the_first_order(fakes, lab, options, message):
    assert lab.take_orders(WRITER_HOST, 1, 4, **options) is None
    assert fakes.printed()[0].startswith(message)
    assert fakes.db.statements == []


@pytest.mark.parametrize(("error", "state"), [(None, "confirmed after 1.500 s"), (DOWN, "failed: no answer")])
def test_background_statement_shows_its_first_line_with_values_and_its_state(fakes, lab, error, state):
    fakes.db.answers["insert"] = lambda *_: error or fakes.clock.sleep(1.5)
    statement = lab.run_in_background(WRITER_HOST, "\ninsert into t values (%s, %s)\nreturning 1\n", 7, "x")
    statement.print_state(60)
    assert fakes.printed() == [f"insert into t values (7, x): {state}"]


@pytest.mark.parametrize("host", ["", WRITER_HOST])
def test_restore_storage_ends_all_az_outages_and_waits_while_nodes_make_progress(fakes, lab, host):
    fakes.db.answers["storage_nodes"] = lambda: [(2 * (fakes.clock.now < 55), str(fakes.clock.now))]
    lab.restore_storage(host)
    assert fakes.changes == [("fault", "az", f"us-west-2{zone}", "undo") for zone in "abc"]
    waited = [
        "Waiting: 2 of the six storage nodes are still catching up.",
        "All six storage nodes are in sync.",
    ]
    assert fakes.printed() == (waited if host else [])


@pytest.mark.parametrize(
    ("fields", "down", "suspect"),
    [
        ({}, [], ""),
        ({}, ["us-west-2c"], ""),
        ({"SecondaryAvailabilityZone": "us-west-2c"}, ["us-west-2b", "us-west-2c"], "us-west-2c"),
        ({"DBClusterIdentifier": "shop"}, ["us-west-2c"], "us-west-2c"),
    ],
)
def test_stalled_instance_names_only_an_az_that_it_depends_on(fakes, lab, fields, down, suspect):
    fakes.add_instance("db", None, DBInstanceStatus="modifying", **fields)
    fakes.patch_imports(helpers, failed_zones=lambda *args: down if args == ("us-west-2", "db") else [])
    with pytest.raises(StillWaitingError) as raised:
        lab.wait_until_available("db")
    hint = f' Is it waiting for {suspect}, which is down? `lab.fault("az", "{suspect}", "undo")` brings that AZ back.'
    assert str(raised.value).startswith(
        f"db is still modifying.{hint * bool(suspect)} To wait longer, call `lab."
    )
    assert round(fakes.clock.now) == 50


def test_new_instance_gets_more_time_and_a_late_hint(fakes, lab):
    instance = fakes.add_instance("db", None, DBInstanceStatus="creating")
    fakes.patch_imports(helpers, failed_zones=lambda *_: ["us-west-2c"])
    early = []
    fakes.clock.at(20, lambda: early.extend(fakes.printed()))
    fakes.clock.at(75, lambda: instance.update(DBInstanceStatus="available"))
    lab.wait_until_available("db")
    assert early == ["Waiting: db is still creating."]
    assert "Is it waiting for us-west-2c" in fakes.printed()[0]
