"""What `lab.cluster(NAME)` does for lesson 16: a pizzeria whose programs go on while its database is in trouble."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_16, pizzeria_programs
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.pizzeria_incidents import INCIDENTS, choose_culprit
from aurora_lab.course.scenarios.pizzeria_schema import LOOKUP_COLUMNS
from support import marks
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion, eventually

SEED = 7
END = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = %s"
WAITING = "select count(*) from pg_stat_activity where application_name = 'till' and wait_event_type = 'Lock'"
BLOCKED_BY = """select distinct other.application_name from pg_stat_activity till, pg_stat_activity other
  where till.application_name = 'till' and other.application_name <> 'till'
    and other.pid = any(pg_blocking_pids(till.pid))"""
"""A till that waits may hold up another one: that's the line, not its reason."""


@pytest.fixture
def pizza(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster with a writer, whose callers are quick to call."""
    monkeypatch.setattr(lesson_16, "CALL_DELAY_SECONDS", 0.5)
    made = make_experiment_cluster(region, monkeypatch, region.scale)
    made.create()
    made.add()
    yield made
    made.close_pizzeria()


def one(pizza: LabCluster, query: str, *values: Any) -> Any:
    rows = pizza.ask(query, *values)
    assert rows is not None
    return rows[0][0]


def sold(pizza: LabCluster) -> Callable[[], bool]:
    """Whether the tills have sold something since this call."""
    before = one(pizza, "select max(id) from orders")
    return lambda: one(pizza, "select max(id) from orders") > before + 10


def test_the_seed_says_who_is_behind_an_incident() -> None:
    for number, incident in INCIDENTS.items():
        found = {choose_culprit(number, seed) for seed in range(50)}
        assert found == set(incident.programs)
        assert choose_culprit(number, SEED) == choose_culprit(number, SEED)


@marks.experiments
def test_a_forgotten_transaction_stops_the_tills_until_its_session_is_ended(
    pizza: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    pizza.open_pizzeria()
    eventually(sold(pizza), "the tills sell")

    pizza.incident(2, SEED)
    assert "The tills are frozen" in capsys.readouterr().out
    eventually(lambda: one(pizza, WAITING) == 6, "all tills wait")
    assert pizza.ask(BLOCKED_BY) == [(choose_culprit(2, SEED),)]
    pizza.ask(END, choose_culprit(2, SEED))
    eventually(sold(pizza), "the tills sell again")
    assert pizza.ask("select program from complaints") == []

    pizza.ask(END, "recipes")
    eventually(
        lambda: (
            pizza.ask("select program, error from complaints")
            == [("recipes", "terminating connection due to administrator command")]
        ),
        "who was cut off for nothing complains",
    )

    pizza.ask(f"alter role {choose_culprit(2, SEED)} set idle_in_transaction_session_timeout = '1s'")
    pizza.night(SEED)
    assert "they're selling again" in capsys.readouterr().out
    assert pizza.ask("select program from complaints") == []


@marks.experiments
def test_an_index_is_built_while_the_tills_sell(
    pizza: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    pizza.incident(1, SEED)
    column = LOOKUP_COLUMNS[choose_culprit(1, SEED)]
    lookup = f"explain select * from orders where {column} = 7"
    assert "Seq Scan" in str(pizza.ask(lookup))
    sells = sold(pizza)
    pizza.ask(f"create index concurrently on orders ({column})")
    assert "Seq Scan" not in str(pizza.ask(lookup))
    eventually(sells, "the tills sell")
    assert pizza.ask("select program from complaints") == []

    capsys.readouterr()
    pizza.table("select 7 as number, null as nothing, repeat('x', 100) as text")
    assert capsys.readouterr().out.splitlines() == [
        "number  nothing  text",
        f"------  -------  {'-' * 73}",
        f"7                {'x' * 73}",
    ]


@marks.experiments
def test_new_software_takes_over_while_the_program_runs(
    pizza: LabCluster, capsys: pytest.CaptureFixture[str]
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

    pizza.incident(3, SEED)
    assert "till=..." in capsys.readouterr().out
    pizza.incident(3, SEED, till=slow)
    eventually(lambda: one(pizza, WAITING) >= 4, "the tills wait for each other")
    for broken, error in ((typo, 'UndefinedTable: relation "taking"'), (free, "without paying")):
        pizza.deploy(till=broken)
        said = capsys.readouterr().out
        assert "the old version stays" in said
        assert error in said
    pizza.deploy(till=quick)
    assert "till: the new version is in use." in capsys.readouterr().out
    eventually(sold(pizza), "the tills sell")
    assert one(pizza, WAITING) == 0
    assert pizza.ask("select program from complaints") == []

    def late(session: Any, price: int, pay: Callable[[], object]) -> None:
        with session.transaction():
            session.execute("insert into orders (price) values (%s)", [price])
        pay()

    pizza.deploy(till=late)
    told = "select count(*) from complaints where program = 'till' and error ~ 'stored before'"
    eventually(lambda: one(pizza, told) > 0, "somebody notices that orders are stored before they're paid")


@marks.experiments
def test_a_report_lets_in_who_gives_up_and_keeps_waiting_who_does_not(pizza: LabCluster) -> None:
    pizza.incident(5, SEED)
    eventually(lambda: one(pizza, WAITING) == 6, "all tills wait")
    assert pizza.ask(BLOCKED_BY) == [("migration",)]
    pizza.ask("select pg_cancel_backend(pid) from pg_stat_activity where application_name = 'migration'")
    eventually(sold(pizza), "the tills sell again")

    def tried() -> bool:
        try:
            pizza.ask("set lock_timeout = '300ms'; alter table orders add column gift boolean")
        except psycopg.errors.LockNotAvailable:
            return False
        return True

    eventually(tried, "it gets through")
    assert one(pizza, "select max(seconds) from queues") < 2.5
    eventually(lambda: one(pizza, lesson_16.IDLE_IN_TRANSACTION_SQL, "accountant"), "the report goes on")
    pizza.ask("alter table orders add column note text")
    assert one(pizza, "select max(seconds) from queues") > 2.5


def test_programs_end_with_the_pizzeria(pizza: LabCluster) -> None:
    pizza.open_pizzeria()
    assert pizzeria_programs.running_programs(pizza.name)
    pizza.delete()
    pizza.close_pizzeria()
    assert pizzeria_programs.running_programs(pizza.name) == []
