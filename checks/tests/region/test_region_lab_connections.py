"""What `lab.cluster(NAME)` does for lesson 14: a shop's pool after a failover, clients behind a proxy, new logins."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import psycopg
import pytest
from psycopg_pool import ConnectionPool
from sqlalchemy import create_engine, text

from aurora_lab.course.scenarios import lesson_14
from aurora_lab.course.scenarios.cluster import LabCluster
from support import marks
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion

Sell = Callable[[int], None]
ORDER = "insert into orders (number) values (%s)"


@pytest.fixture
def shop(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster with a writer and a reader, and the shop's tables."""
    monkeypatch.setattr(lesson_14, "CUSTOMERS", 14)
    made = make_experiment_cluster(region, monkeypatch, region.scale)
    made.create()
    made.add()
    made.add(f"{made.name}-2", "us-west-2b")
    made.open_shop()
    yield made
    made.close_shop()


def pooled(shop: LabCluster, **more: Any) -> ConnectionPool[Any]:
    login = {"host": shop.about()["Endpoint"], "autocommit": True, **more}
    return ConnectionPool(kwargs=login, min_size=4, max_size=7, timeout=5, open=True)


def seller(pool: ConnectionPool[Any]) -> Sell:
    def sell(number: int) -> None:
        with pool.connection() as session:
            time.sleep(0.05)
            session.execute(ORDER, [number])

    return sell


@marks.experiments
def test_a_pool_keeps_connections_that_cannot_write_until_it_is_told_not_to(
    shop: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    with closing(pooled(shop)) as pool:
        shop.rush(seller(pool), "Monday")
        assert capsys.readouterr().out == "Monday: all 14 orders are in.\n"
        shop.bad_day(seller(pool), "Tuesday")
        said = capsys.readouterr().out
        assert "of 14 orders were lost." in said
        assert "in a read-only transaction" in said
        kinds = {read_only for (read_only,) in shop.each(pool, "show transaction_read_only")}
        assert kinds == {"on", "off"}
    with closing(pooled(shop, target_session_attrs="read-write")) as pool:
        shop.bad_day(seller(pool), "mended")
        assert "mended: all 14 orders are in.\n" in capsys.readouterr().out

    with closing(pooled(shop, check=True)) as pool:
        shop.rush(seller(pool), "misspelled")
        said = capsys.readouterr().out
        assert 'The pool couldn\'t connect: invalid connection option "check"' in said

    url = f"postgresql+psycopg://{shop.about()['Endpoint']}"
    for name, more, lost in (("pinged", {}, True), ("told", {"target_session_attrs": "read-write"}, False)):
        engine = create_engine(url, pool_pre_ping=True, pool_size=4, max_overflow=3, connect_args=more)

        def bill(number: int, engine: Any = engine) -> None:
            with engine.begin() as session:
                time.sleep(0.05)
                session.execute(text("insert into orders (number) values (:n)"), {"n": number})

        shop.bad_day(bill, name)
        engine.dispose()
        assert (f"{name}: all 14 orders are in.\n" not in capsys.readouterr().out) == lost


@marks.experiments
def test_clients_share_what_a_proxy_has(shop: LabCluster, capsys: pytest.CaptureFixture[str]) -> None:
    proxy = shop.proxy()
    assert shop.proxy() == proxy, "it is there"
    shop.visit(proxy, "set timezone to 'Europe/Dublin'", "pinned")
    assert capsys.readouterr().out == "pinned: 20 clients used 20 database connections.\n"
    shop.visit(proxy, "", "shared")
    shared = shop.ask(
        "select count(distinct backend), count(distinct client) from visits where name = 'shared'"
    )
    assert shared is not None
    assert shared[0][0] <= 10
    assert shared[0][1] == 20
    shop.visit(proxy, "set nonsense", "broken")
    assert "syntax error" in capsys.readouterr().out

    hosts = (shop.about()["Endpoint"], proxy)
    sessions = [psycopg.connect(host=host, autocommit=True) for host in hosts]
    shop.fail_over(next(name for name in shop.instances() if name != shop.writer()))
    assert [shop.alive([session]) for session in sessions] == [0, 1]
    for session in sessions:
        session.close()


def test_a_program_connects_again(shop: LabCluster, capsys: pytest.CaptureFixture[str]) -> None:
    host = shop.about()["Endpoint"]
    passwords = iter(["", "wrong-one-1"])

    def login() -> dict[str, str]:
        return {"host": host} | ({"password": found} if (found := next(passwords)) else {})

    begun: list[float] = []
    shop.again(login, "till", lambda: begun.append(time.monotonic()))
    said = capsys.readouterr().out
    assert "The first connection works." in said
    assert "The second connection was refused. " in said
    assert len(begun) == 1
    assert shop.ask("select part, by, opened <= at from logins") == [(1, "keeper", True)]
