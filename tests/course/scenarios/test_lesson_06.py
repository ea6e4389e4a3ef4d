"""Tests lesson 06's load, its waits for a Serverless v2 cluster, and its plots."""

import psycopg
import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios import lesson_06
from aurora_lab.course.scenarios.lesson_06 import LEAD_MINUTES, ServerlessScenario
from aurora_lab.course.views import plot_style
from support.fakes.clock import START, after
from support.fakes.script import in_turn
from support.fakes.threads import InlineExecutor

pytestmark = pytest.mark.extended

SCALING = "ServerlessV2ScalingConfiguration"
FALL = [(5, 4.0), (6, 2.0), (7, 0.5)]


@pytest.fixture
def serverless(fakes):
    scaling = {"MinCapacity": 0, "MaxCapacity": 8, "SecondsUntilAutoPause": 300}
    fakes.clusters["shop"][SCALING] = scaling
    for instance in fakes.instances.values():
        instance.update(DBInstanceClass="db.serverless", PromotionTier=2)
    set_pause_states(fakes)
    fakes.patch_imports(lesson_06, ThreadPoolExecutor=InlineExecutor)
    return ServerlessScenario(fakes.cluster)


def set_pause_states(fakes, *, connected="", **state):
    state = {"pause": None, "idle_lab_seconds": 0, "not_paused_because": []} | state
    instances = [
        {"id": name, "connections": int(name == connected), "serverless": state} for name in fakes.instances
    ]
    fakes.lab.clusters = [{"instances": instances}]


def curve(name, until, *steps):
    points = [{"at": START.timestamp() + at, "acus": acus} for at, acus in steps]
    return {"instance": name, "until": until, "points": points}


@pytest.mark.parametrize(
    ("recorded", "plotted"),
    [
        ([(-60, 0.5), (1, 8.0)], [(-LEAD_MINUTES, 0.5), (1, 8.0)]),
        ([(1, 8.0)], [(1, 8.0)]),
        ([(-60, 0.5), (-0.5, 4.0), (-0.25, 8.0)], [(-LEAD_MINUTES, 0.5), (0, 4.0), (0, 8.0)]),
    ],
    ids=["idle before", "new instance", "rise dated early"],
)
def test_capacity_plot_rises_with_the_load_and_has_every_step_down(fakes, recorded, plotted):
    fakes.cluster.dns_ttl = lambda: 5 / 60  # A lab minute takes a second.
    fakes.lab.answers["capacity?cluster=shop"] = {"instances": [curve("shop-1", 0, *recorded, *FALL)]}
    figures = []
    fakes.patch_everywhere(plot_style, show=figures.append)
    ServerlessScenario(fakes.cluster).plot_capacity(START)
    pyplot.close(figures[0])
    assert list(zip(*figures[0].axes[0].lines[0].get_data(), strict=True))[:-1] == plotted + FALL


@pytest.mark.parametrize("wait", ["wait_for_min_capacity", "wait_until_paused", "print_pause_events"])
@pytest.mark.parametrize(
    ("name", "changes", "cause"),
    [
        ("shop1", {}, "has no instance shop1"),
        ("shop-1", {"DBInstanceClass": "db.r6g.large"}, "is provisioned"),
        ("shop-1", {"DBInstanceStatus": "stopped"}, "is stopped"),
    ],
)
def test_wait_for_unsuitable_instance_says_why_at_once(fakes, serverless, *, wait, name, changes, cause):
    fakes.instances["shop-1"].update(changes)
    getattr(serverless, wait)(name)
    assert (cause in "".join(fakes.printed()), fakes.clock.now) == (True, 0)


@pytest.mark.parametrize(
    ("scaling", "cause"),
    [
        ({"MinCapacity": 0.5}, "the minimum is 0.5"),
        ({"SecondsUntilAutoPause": 86400}, "another 8640 real seconds"),
    ],
)
def test_wait_for_pause_names_the_setting_that_prevents_it(fakes, serverless, scaling, cause):
    fakes.clusters["shop"][SCALING].update(scaling)
    serverless.wait_until_paused()
    assert (cause in "".join(fakes.printed()), fakes.clock.now) == (True, 0)


def test_wait_for_min_capacity_uses_the_minimum_of_the_cluster(fakes, serverless):
    fakes.clusters["shop"][SCALING]["MinCapacity"] = 6
    fakes.aws.answers["get_metric_statistics"] = {"Datapoints": [{"Timestamp": START, "Maximum": 6.0}]}
    serverless.wait_for_min_capacity()
    assert ("Not back" in "".join(fakes.printed()), fakes.clock.now) == (False, 0)


@pytest.mark.parametrize(
    ("error", "minimum", "cause"),
    [
        (psycopg.OperationalError("no such host"), 0, "no such host"),
        (None, 8, "the minimum equals the maximum"),
    ],
)
def test_load_that_cannot_scale_an_instance_says_why_at_once(fakes, serverless, *, error, minimum, cause):
    fakes.db.expect("sqrt", "rush")
    fakes.db.connect_answer = error
    fakes.clusters["shop"][SCALING]["MinCapacity"] = minimum
    serverless.generate_load()
    assert (cause in "".join(fakes.printed()), fakes.clock.now) == (True, 0)


def test_load_is_repeated_until_an_instance_scales_and_is_marked_in_the_plot(fakes, serverless, assert_plot):
    fakes.db.expect("rush")
    idle = [curve("shop-1", 9, (-60, 0.5))]
    scaled = [
        curve("shop-1", 9, (-60, 1), (-1.5, 0.5), (6, 4), (30, 2)),
        curve("shop-2", 9, (-6, 0.5), (12, 1)),
        curve("shop-2", 1, (-99, 64)),
    ]
    fakes.add_instance("shop-3")
    fakes.lab.answers["capacity?cluster=shop"] = in_turn({"instances": idle}, {"instances": scaled})
    fakes.db.answers["sqrt"] = lambda: fakes.clock.sleep(4.475)
    began = serverless.run_load()
    assert fakes.printed() == [
        "Running queries from two clients ...",
        "Waiting: No instance has scaled up yet.",
    ]
    fakes.clock.sleep(18)
    serverless.plot_capacity(began)
    assert_plot("capacity")


def test_load_on_a_provisioned_cluster_says_that_it_has_no_range(fakes):
    fakes.db.expect("sqrt")
    ServerlessScenario(fakes.cluster).generate_load("shop-2.rds.test")
    assert fakes.printed() == ["shop has no capacity range."]


def test_range_plot_bills_at_least_the_minimum_and_at_most_the_maximum(fakes, serverless, assert_plot):
    fakes.clusters["shop"][SCALING]["MinCapacity"] = 2
    serverless.plot_range([0, 3, 10, 1])
    assert_plot("capacity_range")


def test_days_are_plotted_with_their_acu_hours(serverless, assert_plot):
    days = {
        "steady": [(0, 2)],
        "office": [(0, 0), (9, 4), (17, 0.5)],
        "idle": [(0, 0)],
        "late": [(0, 0), (23, 8)],
    }
    assert serverless.plot_days(days) == {"steady": 48, "office": 35.5, "idle": 0, "late": 8}
    assert_plot("capacity_days")


def test_wait_for_min_capacity_names_the_instances_that_stay_above_it(fakes, serverless):
    fakes.add_instance("shop-3", DBInstanceClass="db.serverless")
    values = {"shop-1": [0.5, 2], "shop-2": [2, 0.5], "shop-3": []}
    fakes.aws.answers["get_metric_statistics"] = lambda Dimensions, **_: {
        "Datapoints": [
            {"Timestamp": after(at), "Maximum": acus}
            for at, acus in enumerate(values[Dimensions[0]["Value"]])
        ]
    }
    serverless.wait_for_min_capacity()
    assert fakes.printed() == [
        "Waiting for the minimum capacity. ACUs: shop-1  2.0, shop-2  0.5",
        "Not back to 0.5 ACUs yet: shop-1, shop-3.",
    ]
    assert fakes.clock.now == 61.5


def test_only_pause_and_resume_events_are_printed_in_order_of_time(fakes, serverless):
    events = {"shop-1": [(1, "Restarted"), (3, "Resumed it")], "shop-2": [(2, "Paused it")]}
    fakes.aws.answers["describe_events"] = lambda SourceIdentifier, **_: {
        "Events": [{"Date": after(at), "Message": text} for at, text in events[SourceIdentifier]]
    }
    set_pause_states(fakes, pause="resuming")
    fakes.clock.at(2, lambda: set_pause_states(fakes, pause="paused"))
    serverless.print_pause_events()
    assert fakes.printed() == [
        "12:10:02 shop-2 Paused it",
        "12:10:03 shop-1 Resumed it",
        "Now: shop-1 is paused, shop-2 is paused",
    ]


@pytest.mark.parametrize(
    ("state", "last_line", "seconds"),
    [
        ({"pause": "paused"}, "Paused: shop-1, shop-2", 0),
        ({}, "Still running: shop-1, shop-2 (each connection restarts the idle time).", 60),
        (
            {"not_paused_because": ["a proxy", "a backup"]},
            "Still running: shop-1, shop-2 (a backup; a proxy).",
            60,
        ),
    ],
)
def test_wait_for_pause_says_how_it_ended(fakes, serverless, state, last_line, seconds):
    set_pause_states(fakes, **state)
    serverless.wait_until_paused()
    assert (fakes.printed()[-1], fakes.clock.now) == (last_line, seconds)


@pytest.mark.parametrize(
    ("idle", "last_line"), [(280, "Still running"), (270, "It can't pause for another 3 real")]
)
def test_wait_for_pause_counts_the_idle_time_so_far(fakes, serverless, idle, last_line):
    set_pause_states(fakes, idle_lab_seconds=idle)
    serverless.wait_until_paused(seconds=2)
    assert fakes.printed()[-1].startswith(last_line)


@pytest.mark.parametrize(
    ("name", "tier", "connected", "answer", "clients"),
    [
        ("shop-1", 2, "shop-2", [("app",), ("psql",)], "app, psql"),
        ("shop-2", 1, "shop-1", psycopg.OperationalError(), "an unknown client"),
        ("shop-2", 2, "shop-1", [("app",)], ""),
        ("shop-1", 2, "shop-1", [], ""),
    ],
)
def test_wait_for_pause_names_a_connection_that_prevents_it(
    fakes, serverless, *, name, tier, connected, answer, clients
):
    fakes.instances["shop-2"]["PromotionTier"] = tier
    set_pause_states(fakes, connected=connected, idle_lab_seconds=300)
    fakes.db.answers["pg_stat_activity"] = answer
    serverless.wait_until_paused(name, seconds=2)
    cause = f"It can't pause, because {connected} has an open connection from {clients}."
    assert fakes.printed()[1].startswith(cause if clients else f"Still running: {name} (")
    assert {session.info.host for session in fakes.db.sessions} <= {f"{connected}.rds.test"}
