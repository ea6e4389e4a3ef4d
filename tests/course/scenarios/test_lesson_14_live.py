"""Tests lesson 14's flower shop scenario: pools after a failover, RDS Proxy, and repeated logins."""

import json
import os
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
from aurora_lab.course.scenarios.lesson_14 import FlowerShopScenario
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion

pytestmark = pytest.mark.extended

Sell = Callable[[int], None]
INSERT_ORDER = "insert into orders (number) values (%s)"


@pytest.fixture
def shop(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster with a writer and a reader, and the shop's tables."""
    monkeypatch.setattr(lesson_14, "CUSTOMERS", 14)
    cluster = make_experiment_cluster(region, monkeypatch, region.scale)
    cluster.create()
    cluster.add_instance()
    cluster.add_instance(f"{cluster.name}-2", "us-west-2b")
    FlowerShopScenario(cluster).set_up()
    yield cluster
    FlowerShopScenario(cluster).tear_down()


@pytest.fixture
def scenario(shop: LabCluster) -> FlowerShopScenario:
    return FlowerShopScenario(shop)


def open_pool(shop: LabCluster, **options: Any) -> ConnectionPool[Any]:
    login = {"host": shop.describe()["Endpoint"], "autocommit": True, **options}
    return ConnectionPool(kwargs=login, min_size=4, max_size=7, timeout=5, open=True)


def make_seller(pool: ConnectionPool[Any]) -> Sell:
    def sell(number: int) -> None:
        with pool.connection() as session:
            time.sleep(0.05)
            session.execute(INSERT_ORDER, [number])

    return sell


@pytest.mark.slow
def test_pool_loses_orders_after_failover_without_target_session_attrs(
    shop: LabCluster, scenario: FlowerShopScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    with closing(open_pool(shop)) as pool:
        scenario.run_rush(make_seller(pool), "Monday")
        assert capsys.readouterr().out == "Monday: all 14 orders were stored.\n"
        scenario.fail_over_with_stale_dns(make_seller(pool), "Tuesday")
        output = capsys.readouterr().out
        assert "of 14 orders were lost." in output
        assert "in a read-only transaction" in output
        read_only_states = {
            read_only for (read_only,) in scenario.query_each_connection(pool, "show transaction_read_only")
        }
        assert read_only_states == {"on", "off"}
    with closing(open_pool(shop, target_session_attrs="read-write")) as pool:
        scenario.fail_over_with_stale_dns(make_seller(pool), "mended")
        assert "mended: all 14 orders were stored.\n" in capsys.readouterr().out

    with closing(open_pool(shop, check=True)) as pool:
        scenario.run_rush(make_seller(pool), "misspelled")
        output = capsys.readouterr().out
        assert 'The pool couldn\'t connect: invalid connection option "check"' in output
        assert "7 × not sent" in output

    url = f"postgresql+psycopg://{shop.describe()['Endpoint']}"
    for name, connect_args, loses_orders in (
        ("pinged", {}, True),
        ("told", {"target_session_attrs": "read-write"}, False),
    ):
        engine = create_engine(
            url, pool_pre_ping=True, pool_size=4, max_overflow=3, connect_args=connect_args
        )

        def sell(number: int, engine: Any = engine) -> None:
            with engine.begin() as session:
                time.sleep(0.05)
                session.execute(text("insert into orders (number) values (:n)"), {"n": number})

        scenario.fail_over_with_stale_dns(sell, name)
        engine.dispose()
        assert (f"{name}: all 14 orders were stored.\n" not in capsys.readouterr().out) == loses_orders


@pytest.mark.slow
def test_proxy_shares_unpinned_connections_and_keeps_them_across_failover(
    shop: LabCluster, scenario: FlowerShopScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    login = json.dumps({"username": os.environ["PGUSER"], "password": os.environ["PGPASSWORD"]})
    secret = shop.client("secretsmanager").create_secret(Name=f"{shop.name}-login-1", SecretString=login)
    groups = shop.rds.describe_db_subnet_groups(DBSubnetGroupName=shop.describe()["DBSubnetGroup"])
    shop.rds.create_db_proxy(
        DBProxyName=shop.name,
        EngineFamily="POSTGRESQL",
        Auth=[{"SecretArn": secret["ARN"], "IAMAuth": "DISABLED"}],
        RoleArn="arn:aws:iam::123456789012:role/reads-the-secret",
        VpcSubnetIds=[item["SubnetIdentifier"] for item in groups["DBSubnetGroups"][0]["Subnets"]],
    )
    shop.rds.register_db_proxy_targets(DBProxyName=shop.name, DBClusterIdentifiers=[shop.name])
    proxy = scenario.wait_for_proxy()
    scenario.run_clients(proxy, "set timezone to 'Europe/Dublin'", "pinned")
    assert capsys.readouterr().out == "pinned: 20 clients used 20 database connections.\n"
    scenario.run_clients(proxy, "", "shared")
    shared = shop.query(
        "select count(distinct backend), count(distinct client) from visits where name = 'shared'"
    )
    assert shared is not None
    assert shared[0][0] <= 10
    assert shared[0][1] == 20
    scenario.run_clients(proxy, "set nonsense", "broken")
    assert "syntax error" in capsys.readouterr().out

    hosts = (shop.describe()["Endpoint"], proxy)
    sessions = [psycopg.connect(host=host, autocommit=True) for host in hosts]
    shop.fail_over(next(name for name in shop.instances() if name != shop.writer()))
    assert [scenario.count_live_connections([session]) for session in sessions] == [0, 1]
    assert shop.query("select direct, proxied, alive from connection_counts order by at") == [
        (1, 0, 0),
        (0, 1, 1),
    ]
    for session in sessions:
        session.close()


def test_log_in_twice_reports_first_success_and_second_refusal(
    shop: LabCluster, scenario: FlowerShopScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    host = shop.describe()["Endpoint"]
    passwords = iter(["", "wrong-one-1"])

    def login() -> dict[str, object]:
        settings: dict[str, object] = {"host": host, "autocommit": True}  # as a pool's settings have it
        return settings | ({"password": password} if (password := next(passwords)) else {})

    callback_times: list[float] = []
    scenario.log_in_twice(login, "till", lambda: callback_times.append(time.monotonic()))
    output = capsys.readouterr().out
    assert "The first connection works." in output
    assert "The second connection was refused. " in output
    assert len(callback_times) == 1
    assert shop.query("select part, by, opened <= at from logins") == [(1, "keeper", True)]
