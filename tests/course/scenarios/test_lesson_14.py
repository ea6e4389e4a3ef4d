"""Tests lesson 14's rushes, its proxy and its logins, on a fake cluster."""

from __future__ import annotations

import json
import logging
from threading import Barrier
from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_14
from aurora_lab.course.scenarios.lesson_14 import FlowerShopScenario
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.scenario_aws import aws_error, in_turn
from support.fakes.scenario_clock import InlineExecutor

POOL_LOG = logging.getLogger("psycopg.pool")
PROXY = {"DBProxyName": "shop", "Status": "available", "Endpoint": "shop.proxy-1.rds.test"}


@pytest.fixture
def shop(fakes):
    fakes.patch(POOL_LOG, "propagate", True)
    fakes.patch(POOL_LOG, "handlers", [])
    fakes.patch(lesson_14, "ThreadPoolExecutor", InlineExecutor)
    fakes.patch(lesson_14, "Barrier", lambda _parties: Barrier(1))
    fakes.db.answers["into rushes"] = in_turn([(101,)], [(105,)])
    return FlowerShopScenario(fakes.cluster)


def test_rush_counts_lost_orders_by_error(fakes, shop):
    def sell(number):
        if number in (101, 110, 142):
            raise psycopg.OperationalError("gone" if number == 101 else "read-only")

    shop.run_rush(sell, "noon")
    assert fakes.printed() == ["noon: 3 of 42 orders were lost.", "  2 × read-only", "  1 × gone"]
    assert fakes.db.values("into rushes") == [("noon", 42, None)]
    assert fakes.clock.now == 0.6


@pytest.mark.parametrize(
    ("cause", "counts"),
    [
        (
            "password authentication failed",
            [
                "  35 × not sent, because retrying can't fix the pool's error",
                "  7 × couldn't get a connection",
            ],
        ),
        (
            "invalid connection option",
            [
                "  35 × not sent, because retrying can't fix the pool's error",
                "  7 × couldn't get a connection",
            ],
        ),
        ("connection refused", ["  42 × couldn't get a connection"]),
    ],
)
def test_rush_names_the_pools_own_error_and_stops_if_it_is_permanent(fakes, shop, cause, counts):
    def sell(_number):
        POOL_LOG.warning("error connecting in %r: %s", "pool-1", psycopg.OperationalError(cause))
        raise TimeoutError("couldn't get a connection")

    shop.run_rush(sell, "noon")
    assert fakes.printed() == [
        "noon: 42 of 42 orders were lost.",
        *counts,
        f"  The pool couldn't connect: {cause}",
    ]
    assert POOL_LOG.propagate is False


def test_four_customers_arrive_while_dns_is_stale_and_a_rush_after_it(fakes, shop):
    shop.fail_over_with_stale_dns(fakes.changes.append, "late")
    assert fakes.changes == [
        ("fault", "dns", "shop"),
        ("failover_db_cluster", {"DBClusterIdentifier": "shop", "TargetDBInstanceIdentifier": "shop-2"}),
        *range(101, 105),
        ("fault", "dns", "shop", "undo"),
        *range(105, 147),
    ]
    assert fakes.printed() == [
        "shop-2 is now the writer, but the client's DNS cache still points to shop-1.",
        "late, right after the failover: all 4 orders were stored.",
        "DNS is correct again. The next customers arrive in a few seconds.",
        "late: all 42 orders were stored.",
    ]
    assert fakes.db.values("into rushes") == [
        ("late, right after the failover", 4, None),
        ("late", 42, "shop-2"),
    ]
    assert fakes.db.logins("into rushes") == [{"host": "shop-2.rds.test", "autocommit": True}] * 2
    assert fakes.clock.now == 5.7


def test_every_connection_of_a_pool_is_queried_and_returned(fakes, shop):
    fakes.db.answers["select"] = in_turn([(1,)], [(2,)])
    returned = []
    pool = SimpleNamespace(
        getconn=psycopg.connect, putconn=returned.append, get_stats=lambda: {"pool_size": 2}
    )
    assert shop.query_each_connection(pool, "select pg_backend_pid()") == [(1,), (2,)]
    assert returned == fakes.db.sessions


def test_proxy_is_created_once_in_the_clusters_subnets(fakes, shop):
    fakes.clusters["shop"]["DBSubnetGroup"] = "ours"
    fakes.aws("secretsmanager").answers["create_secret"] = {"ARN": "arn:aws:secretsmanager:login"}
    proxies = ([{"DBProxyName": "other"}], [PROXY | {"Status": "creating"}], [PROXY])
    fakes.rds.answers |= {
        "describe_db_proxies": in_turn(*({"DBProxies": items} for items in proxies)),
        "describe_db_subnet_groups": lambda DBSubnetGroupName: {
            "DBSubnetGroups": [
                {"Subnets": [{"SubnetIdentifier": f"{DBSubnetGroupName}-{zone}"} for zone in "ab"]}
            ]
        },
    }
    assert [shop.create_proxy(), shop.create_proxy()] == [PROXY["Endpoint"]] * 2
    (_, secret), *calls = fakes.changes
    assert json.loads(secret["SecretString"]) == {"username": "ann", "password": "secret"}
    assert calls == [
        (
            "create_db_proxy",
            {
                "DBProxyName": "shop",
                "EngineFamily": "POSTGRESQL",
                "Auth": [{"SecretArn": "arn:aws:secretsmanager:login", "IAMAuth": "DISABLED"}],
                "RoleArn": "arn:aws:iam::123456789012:role/reads-the-secret",
                "VpcSubnetIds": ["ours-a", "ours-b"],
            },
        ),
        ("register_db_proxy_targets", {"DBProxyName": "shop", "DBClusterIdentifiers": ["shop"]}),
    ]


def test_stalled_proxy_says_how_to_wait_longer(fakes, shop):
    fakes.rds.answers["describe_db_proxies"] = {"DBProxies": [PROXY | {"Status": "creating"}]}
    with pytest.raises(StillWaitingError, match=r"still creating\. To wait longer: PROXY = "):
        shop.wait_for_proxy()
    assert round(fakes.clock.now) == 30


@pytest.mark.parametrize("has_proxy", [True, False])
def test_tear_down_deletes_what_exists(fakes, shop, has_proxy):
    fakes.rds.answers["describe_db_proxies"] = {"DBProxies": [PROXY] * has_proxy}
    fakes.aws("secretsmanager").answers["delete_secret"] = (
        {} if has_proxy else aws_error("ResourceNotFoundException")
    )
    shop.tear_down()
    deletions = [
        ("delete_db_proxy", {"DBProxyName": "shop"}),
        ("delete_secret", {"SecretId": "shop-proxy", "ForceDeleteWithoutRecovery": True}),
    ]
    assert (fakes.changes[:-3], fakes.clusters) == (deletions * has_proxy, {})


@pytest.mark.parametrize(("start", "runs"), [("set timezone = 'UTC'", 20), (" ", 0), (None, 0)])
def test_twenty_clients_write_ten_rows_each(fakes, shop, start, runs):
    fakes.db.answers["count(distinct"] = [(4,)]
    shop.run_clients("proxy", start, "shared")
    assert fakes.db.values("into visits") == [
        ("shared", client, "proxy") for client in range(20) for _ in range(10)
    ]
    assert fakes.db.values("where name") == [("shared",)] * 2
    assert fakes.db.logins("into visits")[0] == {"host": "proxy", "autocommit": True}
    assert len(fakes.db.statements) == 202 + runs
    assert fakes.printed() == ["shared: 20 clients used 4 database connections."]


def test_only_the_failed_clients_error_is_printed(fakes, shop):
    fakes.db.answers["sett"] = in_turn(psycopg.errors.SyntaxError("syntax error"), None)
    shop.run_clients("proxy", "sett", "shared")
    assert fakes.printed() == ["shared: ", "  1 × syntax error"]


@pytest.mark.parametrize("is_closed_by_learner", [False, True])
def test_live_connections_are_counted_once_and_by_route(fakes, shop, is_closed_by_learner):
    proxied, direct, last = (psycopg.connect(host=host) for host in (PROXY["Endpoint"], "direct", "direct"))
    last.closed, last.broken = True, not is_closed_by_learner
    fakes.db.answers["select 1"] = in_turn(None, None, psycopg.OperationalError("closed"))
    assert shop.count_live_connections([proxied, proxied, direct, last]) == 2
    *notice, errors = fakes.printed()
    assert (len(notice), errors) == (is_closed_by_learner, "1 × closed")
    assert fakes.db.values("into connection_counts") == [(1 if is_closed_by_learner else 2, 1, 2)]


@pytest.mark.parametrize(
    ("second", "logins", "last_line"),
    [
        ({"user": "new", "autocommit": False}, 2, "The second connection works."),
        ({"user": "old"}, 1, "The second connection was refused. FATAL: expired"),
        ("token", 1, "The function must return a dictionary, but it returned a str."),
        (KeyError("password"), 1, "`login()` raised an error. KeyError: 'password'"),
    ],
)
def test_second_login_comes_after_the_change_and_its_failure_is_explained(
    fakes, shop, second, logins, last_line
):
    changes = []
    fakes.db.connect_answer = lambda user, **_: (
        user == "old" and psycopg.OperationalError("x failed: y failed: FATAL: expired\n")
    )

    def login():
        if changes and isinstance(second, Exception):
            raise second
        return second if changes else {"user": "first"}

    assert shop.log_in_twice(login, "token", lambda: changes.append(1)) == logins
    assert (fakes.printed(), changes) == (["The first connection works.", last_line], [1])
    assert fakes.db.values("into logins") == [("token", 1), ("token", 2)][:logins]
    assert fakes.db.logins("into logins")[-1]["autocommit"] is True
