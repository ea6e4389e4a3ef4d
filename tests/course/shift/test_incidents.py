"""Tests what each incident of a shift changes, and that it undoes that. The live tests show their effect on sales."""

from __future__ import annotations

from random import Random

import pytest

from aurora_lab.course.shift.clients import Seller, ShopClient
from aurora_lab.course.shift.incidents import INCIDENTS, INCIDENTS_BY_NAME
from aurora_lab.course.shift.remedies import remedy_commands
from aurora_lab.course.shift.shop import SELLERS, Shop
from support.fakes.scenario_aws import in_turn
from support.fakes.shift_cluster import WRITER_HOST, FakeShiftCluster

CONNECTIONS = "select count(*) from pg_stat_activity where application_name"
READER_HOST = "pizzeria-2.rds.test"


@pytest.fixture
def shop(fakes):
    """Its sellers sell ten times a second, and notice when their sessions are terminated."""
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


def take_changes(fakes):
    """Return the statements since the last call that change something, and the programs that were disconnected."""
    statements = [item.sql for item in fakes.db.statements if not item.sql.startswith("select")]
    terminated = [
        item.values[0]
        for item in fakes.db.find("pg_terminate")
        if item.session.params["instance"] == "pizzeria-1"
    ]
    fakes.db.statements.clear()
    return statements, terminated


def running(shop):
    return [
        (item.program, item.host, item.user, item.reconnects)
        for item in shop.cluster.started
        if not item.stop_event.is_set()
    ]


def first_statement(fakes, program):
    stop = fakes.clock.event()
    stop.set()
    fakes.db.statements.clear()
    program.work(fakes.db.connect(), stop)
    statement = next(sql for sql in fakes.db.sql() if sql != "BEGIN")
    fakes.db.statements.clear()
    return statement


@pytest.mark.parametrize(
    ("name", "start", "end"),
    [
        (
            "old password",
            (["alter role delivery valid until 'yesterday'"], ["delivery"]),
            (["alter role delivery valid until 'infinity'"], []),
        ),
        (
            "read only",
            (["alter role delivery set default_transaction_read_only = on"], ["delivery"]),
            (["alter role delivery reset default_transaction_read_only"], ["delivery"]),
        ),
    ],
)
def test_role_is_changed_back(fakes, shop, name, start, end):
    with inject(shop, name, "delivery"):
        assert take_changes(fakes) == start
    assert take_changes(fakes) == end


def test_only_the_culprits_statistics_are_distorted_and_then_renewed(fakes, shop):
    with inject(shop, "plan flip", "delivery"):
        assert len(fakes.db.find("alter phone set (n_distinct = 1)")) == 1
    assert fakes.db.sql()[-1].endswith("analyze orders")


@pytest.mark.parametrize(
    ("learners_index", "is_rebuilt"),
    [([], True), ([("new", False, True)], True), ([("new", True, True)], False)],
)
def test_dropped_index_is_rebuilt_unless_the_learner_has_a_valid_one(fakes, shop, learners_index, is_rebuilt):
    fakes.db.answers["pg_index"] = in_turn([("old", True, False)], learners_index)
    with inject(shop, "no index", "delivery"):
        assert fakes.db.sql()[-1] == "drop index old"
    assert fakes.db.values("pg_index") == [("phone",)] * 2
    assert fakes.db.sql("create") == ["create index on orders (phone)"] * is_rebuilt


def test_stale_connection_stays_on_the_old_writer_but_would_reconnect_to_the_new_one(fakes, shop):
    (seller,) = shop.sellers_named("loyalty")
    hosts = []
    fakes.db.answers[CONNECTIONS] = lambda _: hosts.append(seller.host) or [(1,)]
    with inject(shop, "old connection", "loyalty"):
        assert (shop.writer_id(), hosts[-1]) == ("pizzeria-2", "pizzeria-1.rds.test")
        last = fakes.db.statements[-1]
        assert (last.values, last.session.params) == (("loyalty",), {"instance": "pizzeria-1"})
        assert (seller.host, seller.keeps_read_only_connection) == (WRITER_HOST, True)
    assert (seller.host, seller.keeps_read_only_connection) == (WRITER_HOST, False)
    assert take_changes(fakes) == ([], ["loyalty"])


@pytest.mark.parametrize("is_left", [True, False])
def test_stale_endpoint_names_the_old_writer_and_is_deleted_if_it_is_left(fakes, shop, is_left):
    (seller,) = shop.sellers_named("loyalty")
    states = [[{"Status": "creating"}], [{"Status": "available"}], [{}] * is_left]
    fakes.rds.answers |= {
        "create_db_cluster_endpoint": {"Endpoint": "custom"},
        "describe_db_cluster_endpoints": in_turn(*({"DBClusterEndpoints": state} for state in states)),
    }
    with inject(shop, "old endpoint", "loyalty"):
        assert (seller.host, shop.writer_id(), take_changes(fakes)) == (
            "custom",
            "pizzeria-2",
            ([], ["loyalty"]),
        )
    assert (seller.host, take_changes(fakes)) == (WRITER_HOST, ([], ["loyalty"]))
    name = {"DBClusterEndpointIdentifier": "loyalty-orders"}
    assert fakes.changes[0][1] == name | {
        "DBClusterIdentifier": "pizzeria",
        "EndpointType": "ANY",
        "StaticMembers": ["pizzeria-1"],
    }
    assert fakes.changes[2:] == [("delete_db_cluster_endpoint", name)] * is_left


def test_connection_limit_leaves_no_room_for_the_sellers(fakes, shop):
    fakes.db.answers["client backend"] = lambda database: [(40 * (database == "pizza"),)]
    fakes.patch(
        ShopClient, "start", lambda client: client.work(fakes.db.connect(), fakes.clock.event(set_at=0.2))
    )
    with inject(shop, "no connections", "refunds"):
        leak = {"host": WRITER_HOST, "user": "refunds", "application_name": "refunds"}
        assert fakes.db.logins("select 1") == [leak] * 25 + [{}]
        statements, terminated = take_changes(fakes)
        assert (statements, set(terminated)) == (["alter database pizza connection limit 34"], set(SELLERS))
        assert all(seller.disconnects for seller in shop.sellers)
    assert take_changes(fakes) == (["alter database pizza connection limit -1"], ["refunds"])
    assert [(item.host, item.reconnects) for item in shop.cluster.joined] == [(WRITER_HOST, False)]


@pytest.mark.parametrize(
    ("name", "programs", "statements", "bystanders"),
    [
        ("forgotten transaction", [("refunds", WRITER_HOST, "refunds", False)], ["update stock"], []),
        (
            "dead rows",
            [("refunds", READER_HOST, "refunds", False)],
            ["set transaction isolation level repeatable read"],
            [],
        ),
        (
            "migration",
            [("accountant", WRITER_HOST, "accountant", True), ("refunds", WRITER_HOST, "owner", False)],
            ["select * from orders", "alter table orders add"],
            ["accountant"],
        ),
        ("old transaction IDs", [("refunds", WRITER_HOST, "owner", False)], ["alter table orders add"], []),
        (
            "report",
            [("refunds", READER_HOST, "refunds", True), ("kitchen", WRITER_HOST, "owner", True)],
            ["select sum(price) from menu", "alter table menu"],
            ["kitchen"],
        ),
    ],
)
def test_incidents_programs_run_only_until_it_ends(fakes, shop, *, name, programs, statements, bystanders):
    fakes.db.answers = {"pg_cancel": None, "autovacuum:": [(77,)]} | fakes.db.answers
    with inject(shop, name, "refunds"):
        assert running(shop) == programs
        assert [client.program for client in shop.bystanders] == bystanders
        for program, statement in zip(shop.cluster.started, statements, strict=True):
            assert first_statement(fakes, program).startswith(statement)
    assert (running(shop), shop.bystanders) == ([], [])
    assert sorted(take_changes(fakes)[1]) == sorted(program for program, *_ in programs)


def test_report_incident_undoes_the_learners_limits_on_its_role(fakes, shop):
    with inject(shop, "report", "refunds"):
        assert shop.bystanders[0].pause == 2
    assert take_changes(fakes)[0] == [
        "alter role refunds reset all",
        "alter role refunds login connection limit -1",
    ]


def test_wraparound_incident_uses_more_transactions_than_the_tables_limit(fakes, shop):
    fakes.db.answers = {"pg_cancel": None, "autovacuum:": in_turn([], [(77,)])} | fakes.db.answers
    with inject(shop, "old transaction IDs", "refunds"):
        assert len(fakes.db.find("freeze_max_age = 100000,")) == len(fakes.db.find("1..100001 loop")) == 1
        assert fakes.clock.now == 0.1
    assert "alter table orders reset (autovacuum_freeze_max_age" in fakes.db.sql()[-1]


def test_abandoned_slot_keeps_dead_rows_after_the_tablets_are_back_on_a_reader(fakes, shop):
    fakes.db.answers[CONNECTIONS] = in_turn([(0,)], [(1,)])
    with inject(shop, "abandoned slot", "refunds"):
        assert fakes.db.logins(CONNECTIONS) == [{"instance": "pizzeria-2"}] * 2
        assert (fakes.db.values(CONNECTIONS), fakes.clock.now) == ([("tablets",)] * 2, 0.2)
        assert fakes.db.values("pg_create_logical") == [("refunds",)]
        assert take_changes(fakes) == (
            [
                "alter table menu set (user_catalog_table = true)",
                "insert into menu select -n, 0 from generate_series(1, 50000) n",
                "delete from menu where dish < 0",
            ],
            ["tablets"],
        )
    assert fakes.db.values("pg_drop_replication_slot") == [("refunds",)]
    assert take_changes(fakes) == (["alter table menu reset (user_catalog_table)"], [])


@pytest.mark.parametrize("incident", INCIDENTS, ids=lambda incident: incident.name)
def test_report_can_name_the_culprit_and_a_remedy(incident):
    program = incident.suspects[0]
    assert program in incident.root_cause.format(program)
    assert incident.phone_call.endswith("?")
    assert len(commands := remedy_commands(incident.name, program)) == 2
    assert "None" not in "".join(commands)
