"""Tests lesson 16's pizzeria scenario, whose programs keep running during database incidents."""

from collections.abc import Callable, Iterator
from typing import Any

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_16, pizzeria_programs
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.lesson_16 import PizzeriaScenario
from aurora_lab.course.scenarios.pizzeria_incidents import INCIDENTS, choose_culprit
from aurora_lab.course.scenarios.pizzeria_schema import LOOKUP_COLUMNS
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion, eventually

pytestmark = pytest.mark.extended

SEED = 7
TERMINATE_SQL = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = %s"
WAITING_TILLS_SQL = (
    "select count(*) from pg_stat_activity where application_name = 'till' and wait_event_type = 'Lock'"
)
BLOCKERS_SQL = """select distinct other.application_name from pg_stat_activity till, pg_stat_activity other
  where till.application_name = 'till' and other.application_name <> 'till'
    and other.pid = any(pg_blocking_pids(till.pid))"""
"""Finds the programs that block a till. A waiting till can block another, but is never the root cause."""


@pytest.fixture
def pizza(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster with a writer, and a short delay before an incident is announced."""
    monkeypatch.setattr(lesson_16, "CALL_DELAY_SECONDS", 0.5)
    cluster = make_experiment_cluster(region, monkeypatch, region.scale)
    cluster.create()
    cluster.add_instance()
    yield cluster
    PizzeriaScenario(cluster).tear_down()


@pytest.fixture
def scenario(pizza: LabCluster) -> PizzeriaScenario:
    return PizzeriaScenario(pizza)


def query_value(pizza: LabCluster, query: str, *values: Any) -> Any:
    rows = pizza.query(query, *values)
    assert rows is not None
    return rows[0][0]


def watch_sales(pizza: LabCluster) -> Callable[[], bool]:
    """Return a predicate that tells whether the tills have sold anything since this call."""
    before = query_value(pizza, "select max(id) from orders")
    return lambda: query_value(pizza, "select max(id) from orders") > before + 10


def test_culprit_is_determined_by_seed_and_covers_all_programs() -> None:
    for number, incident in INCIDENTS.items():
        culprits = {choose_culprit(number, seed) for seed in range(50)}
        assert culprits == set(incident.programs)
        assert choose_culprit(number, SEED) == choose_culprit(number, SEED)


@pytest.mark.slow
def test_idle_transaction_blocks_tills_until_terminated_or_timed_out(
    pizza: LabCluster, scenario: PizzeriaScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    scenario.set_up()
    eventually(watch_sales(pizza), "the tills sell")

    scenario.start_incident(2, SEED)
    assert "The tills are frozen" in capsys.readouterr().out
    eventually(lambda: query_value(pizza, WAITING_TILLS_SQL) == 6, "all tills wait")
    assert pizza.query(BLOCKERS_SQL) == [(choose_culprit(2, SEED),)]
    pizza.query(TERMINATE_SQL, choose_culprit(2, SEED))
    eventually(watch_sales(pizza), "the tills sell again")
    assert pizza.query("select program from complaints") == []

    pizza.query(TERMINATE_SQL, "recipes")
    eventually(
        lambda: (
            pizza.query("select program, error from complaints")
            == [("recipes", "terminating connection due to administrator command")]
        ),
        "terminating a program that blocked nobody is recorded as a complaint",
    )

    scenario.start_unattended_incident(SEED)
    assert "No short timeout is set" in capsys.readouterr().out

    pizza.query(f"alter role {choose_culprit(2, SEED)} set idle_in_transaction_session_timeout = '1s'")
    scenario.start_unattended_incident(SEED)
    assert "the tills are selling again" in capsys.readouterr().out
    assert pizza.query("select program from complaints") == []


@pytest.mark.slow
def test_concurrent_index_fixes_seq_scan_without_stopping_tills(
    pizza: LabCluster, scenario: PizzeriaScenario
) -> None:
    scenario.start_incident(1, SEED)
    column = LOOKUP_COLUMNS[choose_culprit(1, SEED)]
    lookup = f"explain select * from orders where {column} = 7"
    assert "Seq Scan" in str(pizza.query(lookup))
    has_sold = watch_sales(pizza)
    pizza.query(f"create index concurrently on orders ({column})")
    assert "Seq Scan" not in str(pizza.query(lookup))
    eventually(has_sold, "the tills sell")
    assert pizza.query("select program from complaints") == []


@pytest.mark.slow
def test_deploy_replaces_running_till_and_rejects_broken_versions(
    pizza: LabCluster, scenario: PizzeriaScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    def slow(session: Any, price: int, pay: Callable[[], object]) -> None:
        with session.transaction():
            session.execute("update takings set total = total + %s", [price])
            pay()

    def typo(session: Any, price: int, _pay: object) -> None:
        session.execute("update taking set total = total + %s", [price])

    def free(session: Any, price: int, _pay: object) -> None:
        session.execute("insert into orders (price) values (%s)", [price])

    def quick(session: Any, price: int, pay: Callable[[], object]) -> None:
        pay()
        session.execute("insert into orders (price) values (%s)", [price])

    scenario.start_incident(3, SEED)
    assert "till=..." in capsys.readouterr().out
    scenario.start_incident(3, SEED, till=slow)
    eventually(lambda: query_value(pizza, WAITING_TILLS_SQL) >= 4, "the tills wait for each other")
    for broken, error in ((typo, 'UndefinedTable: relation "taking"'), (free, "without paying")):
        scenario.deploy(till=broken)
        output = capsys.readouterr().out
        assert "the old version keeps running" in output
        assert error in output
    scenario.deploy(till=quick)
    assert "till: the new version is in use." in capsys.readouterr().out
    eventually(watch_sales(pizza), "the tills sell")
    assert query_value(pizza, WAITING_TILLS_SQL) == 0
    assert pizza.query("select program from complaints") == []

    def late(session: Any, price: int, pay: Callable[[], object]) -> None:
        with session.transaction():
            session.execute("insert into orders (price) values (%s)", [price])
        pay()

    scenario.deploy(till=late)
    complaints_sql = "select count(*) from complaints where program = 'till' and error ~ 'stored before'"
    eventually(
        lambda: query_value(pizza, complaints_sql) > 0, "a complaint reports orders stored before payment"
    )


@pytest.mark.slow
def test_ddl_behind_report_stalls_tills_unless_it_has_lock_timeout(
    pizza: LabCluster, scenario: PizzeriaScenario
) -> None:
    scenario.start_incident(5, SEED)
    # A corrected answer runs right after this, and has to find the migration in the queue.
    scenario._after_rollback(scenario._describe_clients())
    assert (
        query_value(pizza, "select wait_event from pg_stat_activity where application_name = 'migration'")
        == "relation"
    )
    eventually(lambda: query_value(pizza, WAITING_TILLS_SQL) == 6, "all tills wait")
    assert pizza.query(BLOCKERS_SQL) == [("migration",)]
    pizza.query("select pg_cancel_backend(pid) from pg_stat_activity where application_name = 'migration'")
    eventually(watch_sales(pizza), "the tills sell again")

    def try_alter_table() -> bool:
        try:
            pizza.query("set lock_timeout = '300ms'; alter table orders add column gift boolean")
        except psycopg.errors.LockNotAvailable:
            return False
        return True

    eventually(try_alter_table, "ALTER TABLE succeeds")
    assert query_value(pizza, "select max(seconds) from queues") < 2.5
    eventually(
        lambda: query_value(pizza, lesson_16.IDLE_IN_TRANSACTION_SQL, "accountant"),
        "the accountant's report has an open transaction",
    )
    pizza.query("alter table orders add column note text")
    assert query_value(pizza, "select max(seconds) from queues") > 2.5


def test_tear_down_stops_programs_even_after_cluster_was_deleted(
    pizza: LabCluster, scenario: PizzeriaScenario
) -> None:
    scenario.set_up()
    assert pizzeria_programs.running_programs(pizza.name)
    pizza.delete()
    scenario.tear_down()
    assert pizzeria_programs.running_programs(pizza.name) == []
