"""Tests that a shift's incidents clean up after themselves. The live tests show their effect on sales."""

from random import Random

import pytest

from aurora_lab.course.shift.clients import Seller
from aurora_lab.course.shift.incidents import INCIDENTS, INCIDENTS_BY_NAME
from aurora_lab.course.shift.remedies import remedy_commands
from aurora_lab.course.shift.shop import SELLERS, Shop
from support.fakes.script import in_turn
from support.fakes.shift_cluster import WRITER_HOST, FakeShiftCluster

CONNECTIONS = "select count(*) from pg_stat_activity where application_name"


@pytest.fixture
def shop(fakes):
    """Its sellers sell ten times a second, and notice when their sessions are terminated."""
    fakes.db.expect("index", "role", "orders", "menu", "pg_current_xact_id", "replication_slot")
    shop = Shop(FakeShiftCluster(fakes), 1)
    shop.sellers = [Seller(WRITER_HOST, name, print, Random(0)) for name in SELLERS]

    def sell():
        for seller in shop.sellers:
            seller.sale_times.append(fakes.clock.monotonic())
        fakes.clock.at(fakes.clock.now + 0.1, sell)

    def terminate(program):
        for seller in shop.sellers_named(program):
            fakes.clock.at(
                fakes.clock.now + 0.1, lambda seller=seller: seller.disconnects.append("terminated")
            )

    sell()
    fakes.db.answers = {"select exists": [(True,)], CONNECTIONS: [(1,)], "pg_terminate": terminate}
    return shop


def inject(shop, name, program):
    incident = INCIDENTS_BY_NAME[name]
    assert program in incident.suspects
    return incident.inject(shop, program)


@pytest.mark.parametrize(
    ("learners_index", "is_rebuilt"),
    [([], True), ([("new", False, True)], True), ([("new", True, True)], False)],
)
def test_dropped_index_is_rebuilt_unless_the_learner_has_a_valid_one(fakes, shop, learners_index, is_rebuilt):
    fakes.db.answers["pg_index"] = in_turn([("old", True, False)], learners_index)
    with inject(shop, "no index", "delivery"):
        assert fakes.db.find("create index") == []
    assert len(fakes.db.find("create index")) == is_rebuilt


def test_stale_connection_stays_on_the_old_writer_but_would_reconnect_to_the_new_one(fakes, shop):
    (seller,) = shop.sellers_named("loyalty")
    hosts = []
    fakes.db.answers[CONNECTIONS] = lambda _: hosts.append(seller.host) or [(1,)]
    with inject(shop, "old connection", "loyalty"):
        assert (shop.writer_id(), hosts[-1]) == ("pizzeria-2", "pizzeria-1.rds.test")
        assert (seller.host, seller.keeps_read_only_connection) == (WRITER_HOST, True)
    assert (seller.host, seller.keeps_read_only_connection) == (WRITER_HOST, False)
    assert ("loyalty", "pizzeria-1") in shop.cluster.terminations()


@pytest.mark.parametrize("is_left", [True, False])
def test_stale_endpoint_names_the_old_writer_and_is_deleted_if_it_is_left(fakes, shop, is_left):
    fakes.aws.expect("delete_db_cluster_endpoint")
    (seller,) = shop.sellers_named("loyalty")
    states = [[{"Status": "creating"}], [{"Status": "available"}], [{}] * is_left]
    fakes.aws.answers |= {
        "create_db_cluster_endpoint": {"Endpoint": "custom"},
        "describe_db_cluster_endpoints": in_turn(*({"DBClusterEndpoints": state} for state in states)),
    }
    with inject(shop, "old endpoint", "loyalty"):
        assert (seller.host, shop.writer_id()) == ("custom", "pizzeria-2")
    assert seller.host == WRITER_HOST
    name = {"DBClusterEndpointIdentifier": "loyalty-orders"}
    assert fakes.changes[2:] == [("delete_db_cluster_endpoint", name)] * is_left


@pytest.mark.parametrize("incident", INCIDENTS, ids=lambda incident: incident.name)
def test_report_can_name_the_culprit_and_a_remedy(incident):
    program = incident.suspects[0]
    assert program in incident.root_cause.format(program)
    assert incident.phone_call.endswith("?")
    assert len(commands := remedy_commands(incident.name, program)) == 2
    assert "None" not in "".join(commands)


@pytest.mark.parametrize(
    ("name", "repair"),
    [
        ("old password", "infinity"),
        ("read only", "default_transaction_read_only"),
        ("plan flip", "analyze"),
        ("forgotten transaction", "pg_terminate_backend"),
        ("dead rows", "pg_terminate_backend"),
        ("migration", "pg_terminate_backend"),
        ("report", "reset all"),
        ("old transaction IDs", "autovacuum_freeze_max_age"),
        ("abandoned slot", "pg_drop_replication_slot"),
    ],
)
def test_unfixed_incident_is_repaired_and_its_programs_are_stopped(fakes, shop, name, repair):
    fakes.db.answers["autovacuum:"] = [(77,)]
    with inject(shop, name, INCIDENTS_BY_NAME[name].suspects[0]):
        fakes.db.statements.clear()
    assert fakes.db.find(repair)
    assert all(program.stop_event.is_set() for program in shop.cluster.started)
    assert shop.bystanders == []
