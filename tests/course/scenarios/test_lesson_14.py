"""Tests lesson 14's rushes, its proxy and its logins, on a fake cluster."""

import logging
from threading import Barrier

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_14
from aurora_lab.course.scenarios.lesson_14 import FlowerShopScenario
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.aws import aws_error
from support.fakes.script import in_turn
from support.fakes.threads import InlineExecutor

pytestmark = pytest.mark.extended

POOL_LOG = logging.getLogger("psycopg.pool")
PROXY = {"DBProxyName": "shop", "Status": "available", "Endpoint": "shop.proxy-1.rds.test"}


@pytest.fixture
def shop(fakes):
    fakes.db.expect("visits", "connection_counts", "logins")
    fakes.patch(POOL_LOG, "propagate", True)
    fakes.patch(POOL_LOG, "handlers", [])
    fakes.patch_imports(lesson_14, ThreadPoolExecutor=InlineExecutor)
    fakes.patch_imports(lesson_14, Barrier=lambda _parties: Barrier(1))
    fakes.db.answers["into rushes"] = in_turn([(101,)], [(105,)])
    return FlowerShopScenario(fakes.cluster)


def test_rush_counts_lost_orders_by_error(fakes, shop):
    def sell(number):
        if number in (101, 110, 142):
            raise psycopg.OperationalError("gone" if number == 101 else "read-only")

    shop.run_rush(sell, "noon")
    assert fakes.printed() == ["noon: 3 of 42 orders were lost.", "  2 × read-only", "  1 × gone"]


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


def test_stalled_proxy_says_how_to_wait_longer(fakes, shop):
    fakes.aws.answers["describe_db_proxies"] = {"DBProxies": [PROXY | {"Status": "creating"}]}
    with pytest.raises(StillWaitingError, match=r"still creating\. To wait longer: PROXY = "):
        shop.wait_for_proxy()
    assert round(fakes.clock.now) == 30


@pytest.mark.parametrize("has_proxy", [True, False])
def test_tear_down_deletes_what_exists(fakes, shop, has_proxy):
    fakes.aws.expect("delete_db_proxy")
    fakes.aws.answers["describe_db_proxies"] = {"DBProxies": [PROXY] * has_proxy}
    fakes.aws.answers["delete_secret"] = {} if has_proxy else aws_error("ResourceNotFoundException")
    shop.tear_down()
    deletions = [
        ("delete_db_proxy", {"DBProxyName": "shop"}),
        ("delete_secret", {"SecretId": "shop-proxy", "ForceDeleteWithoutRecovery": True}),
    ]
    assert (fakes.changes[:-3], fakes.clusters) == (deletions * has_proxy, {})


def test_only_the_failed_clients_error_is_printed(fakes, shop):
    fakes.db.answers["set typo"] = in_turn(psycopg.errors.UndefinedObject("no typo"), None)
    shop.run_clients("proxy", "set typo = 1", "shared")
    assert fakes.printed()[1:] == ["  1 × no typo"]


@pytest.mark.parametrize("is_closed_by_learner", [False, True])
def test_live_connections_are_counted_once_and_by_route(fakes, shop, is_closed_by_learner):
    proxied, direct, last = (psycopg.connect(host=host) for host in (PROXY["Endpoint"], "direct", "direct"))
    last.closed, last.broken = True, not is_closed_by_learner
    fakes.db.answers["select 1"] = None
    assert shop.count_live_connections([proxied, proxied, direct, last]) == 2
    *notice, _, errors = fakes.printed()
    assert (len(notice), errors) == (is_closed_by_learner, "  1 × the connection is closed")
    assert fakes.db.values("into connection_counts") == [(1 if is_closed_by_learner else 2, 1, 2)]


@pytest.mark.parametrize(
    ("second", "logins", "last_line"),
    [
        ({"user": "new", "autocommit": False}, 2, "The second connection works."),
        ({"user": "old"}, 1, "The second connection was refused. FATAL: expired"),
        ("token", 1, "The function must return a connection or a dictionary, but it returned a str."),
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
