"""Tests lesson 10's clients, their plot and timeline, and its Region outage, on a fake global database."""

from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_10
from aurora_lab.course.scenarios.lesson_10 import (
    GlobalShopScenario,
    SalesClient,
    ScenarioError,
)
from support.fakes.aws import aws_error
from support.fakes.clock import START
from support.fakes.scenarios import cluster_arn
from support.fakes.threads import InlineExecutor

pytestmark = pytest.mark.extended

GLOBAL_HOST = "tickets.global.rds.test"
HIGH_LAG, EARLIER_LAG = (("global-lag", {"milliseconds": lag}) for lag in (1000, 70))


def set_primary(fakes, primary):
    members = [
        {"DBClusterArn": cluster_arn(name), "IsWriter": name == primary, "SynchronizationStatus": "connected"}
        for name in ("oregon", "ireland")
    ]
    tickets = {"Status": "available", "Endpoint": GLOBAL_HOST, "GlobalClusterMembers": members}
    fakes.aws.answers["describe_global_clusters"] = lambda GlobalClusterIdentifier="tickets": {
        "GlobalClusters": [tickets] * (GlobalClusterIdentifier == "tickets")
    }


@pytest.fixture
def clusters(fakes):
    """Oregon, which is the primary, and Ireland, which has no instance."""
    fakes.db.expect("shifts")
    set_primary(fakes, "oregon")
    fakes.lab.status["global_lag_ms"] = 70
    fakes.add_instance("oregon-1", "oregon")
    fakes.patch_imports(lesson_10, ThreadPoolExecutor=InlineExecutor)
    fakes.patch_imports(lesson_10, inject_fault=lambda _home, *args: fakes.changes.append(args))
    return [fakes.add_cluster("oregon"), fakes.add_cluster("ireland")]


@pytest.fixture
def stepped_clients(fakes):
    """Replace the clients' threads: each makes one attempt every quarter of a second on the simulated clock."""
    run_client = SalesClient.sell_until_closed

    def step(client, sell, closed):
        if not closed.is_set():
            is_closed = iter([False, True])
            run_client(client, sell, SimpleNamespace(wait=lambda _: next(is_closed)))
            fakes.clock.at(fakes.clock.now + 0.25, lambda: step(client, sell, closed))

    fakes.patch(SalesClient, "sell_until_closed", step)


@pytest.mark.parametrize(("primary", "name"), [("ireland", "ireland"), (None, "nobody")])
def test_primary_is_the_member_that_writes(fakes, clusters, primary, name):
    set_primary(fakes, primary)
    assert GlobalShopScenario(*clusters, str).primary() == name


def test_all_fans_look_before_any_buys_and_the_lag_is_restored(fakes, clusters):
    fakes.lab.answers["global-lag"] = {}
    seats = {}

    def buy(fan):
        fakes.clock.sleep(0.126)
        return seats.setdefault(fan, len(seats) + 1)

    def my_seats(fan):
        fakes.clock.sleep(0 if seats else 1)
        return [seats.get(fan)]

    assert GlobalShopScenario(*clusters, str).simulate_visits(buy, my_seats) == {
        "began": START.timestamp(),
        "looked": START.timestamp() + 5,
        "pages": [{"bought": seat, "shown": [seat], "seconds": 0.13} for seat in range(1, 6)],
    }
    assert fakes.printed()[3] == "Eoin     bought seat 4. After 0.13 s, the page shows [4]"
    assert fakes.changes == [HIGH_LAG, EARLIER_LAG]


@pytest.mark.usefixtures("stepped_clients")
def test_plot_shows_which_client_recovers_from_the_switchover(fakes, clusters, assert_plot):
    def sell(host, fan):
        now = fakes.clock.now
        if 1.5 < now < 2 or (now > 3 and (now < 4 or (host, fan) == ("old", "bend"))):
            raise psycopg.OperationalError

    with GlobalShopScenario(*clusters, sell).keep_selling(bend="old", cork=GLOBAL_HOST):
        set_primary(fakes, "ireland")
    assert fakes.printed()[-1] == "The primary is now ireland."
    assert_plot("switchover")


@pytest.mark.usefixtures("stepped_clients")
def test_refused_switchover_is_printed(fakes, clusters):
    with GlobalShopScenario(*clusters, lambda *_: 1).keep_selling(bend=GLOBAL_HOST):
        raise aws_error("InvalidGlobalClusterStateFault", "It is the primary.")
    _, failure, *_, primary = fakes.printed()
    assert (failure, primary) == ("The call failed: It is the primary.", "The primary is still oregon.")


@pytest.mark.parametrize("hosts", [{}, {"bend": ...}])
def test_selling_needs_host_names(clusters, hosts):
    with pytest.raises(ScenarioError, match="needs a host name"):
        GlobalShopScenario(*clusters, str).keep_selling(**hosts).__enter__()


def test_outage_needs_oregon_as_the_primary(fakes, clusters):
    set_primary(fakes, "ireland")
    with pytest.raises(ScenarioError, match="the primary is `ireland`"):
        GlobalShopScenario(*clusters, str).sell_until_outage()
    assert fakes.changes == []


@pytest.mark.parametrize(
    ("take_offline", "line"),
    [
        (True, "Shop offline: 0 of 30 confirmed sales are lost."),
        (False, "Shop open: 4 of 30 confirmed sales are lost."),
    ],
)
def test_rehearsal_loses_sales_unless_the_secondary_can_catch_up(fakes, clusters, take_offline, line):
    fakes.lab.answers["global-lag"] = {}
    hosts = []
    fakes.patch_imports(lesson_10, Event=lambda: fakes.clock.event(set_at=fakes.clock.now + 2.45))
    fakes.clock.at(3.5, lambda: hosts.append("caught up"))
    replicated = []
    fakes.aws.answers["failover_global_cluster"] = lambda **_: replicated.append(hosts[-1] == "caught up")
    fakes.db.answers["count(*)"] = lambda _fan, seats: [
        (len(seats) - 4 * (not (replicated or [hosts[-1] == "caught up"])[0]),)
    ]

    def sell(host, _fan):
        hosts.append(host)
        return len(hosts)

    GlobalShopScenario(*clusters, sell).rehearse_failover(take_offline=take_offline)
    assert fakes.printed() == [line]
