"""Tests lesson 17's bids, idle transactions, report and cleanup, on a fake cluster."""

from __future__ import annotations

from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_17
from aurora_lab.course.scenarios.lesson_17 import BUSY_MACHINE_MESSAGE, AuctionScenario, plot_visits
from support.fakes.scenario_aws import in_turn
from support.fakes.scenario_clock import InlineExecutor

DELAY = {"ParameterName": "max_standby_streaming_delay", "ParameterValue": "3000", "ApplyMethod": "immediate"}


@pytest.fixture
def auction(fakes):
    fakes.add_instance("shop-3")
    for instance in fakes.instances.values():
        instance["DBParameterGroups"] = [{"DBParameterGroupName": "default"}]
    fakes.db.answers["durable_lsn"] = [(4711,)]
    fakes.patch(lesson_17, "_screen_sessions", {})
    fakes.patch(lesson_17, "_screen_process_ids", {})
    return AuctionScenario(fakes.cluster)


def lagging_readers(fakes):
    return {item.session.info.host for item in fakes.db.find("from archive") if not item.session.closed}


def test_last_instance_gets_its_own_group_once_and_tear_down_deletes_only_that(fakes, auction):
    fakes.db.answers["to_regclass"] = in_turn([(None,)], [("visits",)])
    auction.set_up()
    group, instance = {"DBParameterGroupName": "shop-3"}, {"DBInstanceIdentifier": "shop-3"}
    fakes.instances["shop-3"]["DBParameterGroups"] = [group]
    auction.set_up()
    family = {
        "DBParameterGroupFamily": "aurora-postgresql17",
        "Description": "for the reader with the reports",
    }
    assert fakes.changes == [
        ("create_db_parameter_group", group | family),
        ("modify_db_parameter_group", group | {"Parameters": [DELAY]}),
        ("modify_db_instance", instance | group | {"ApplyImmediately": True}),
        ("reboot_db_instance", instance),
    ]
    assert fakes.db.values("insert into lots") == [(5000,)]
    auction.tear_down()
    assert (fakes.clusters, fakes.rds.requests["delete_db_parameter_group"]) == ({}, [group])


@pytest.mark.parametrize(
    ("fresh", "repeat"), [(20, []), (21, [BUSY_MACHINE_MESSAGE, "0 of 100 customers saw their own bid."])]
)
def test_visits_are_repeated_with_lagging_readers_if_over_a_fifth_were_fresh(fakes, auction, fresh, repeat):
    is_fresh = in_turn(*[True] * fresh, False)
    auction.count_fresh_visits(is_fresh)
    assert fakes.printed() == [f"{fresh} of 100 customers saw their own bid.", *repeat]
    assert sorted((login["host"], login["autocommit"]) for login in fakes.db.logins("archive")) == [
        ("shop-1.rds.test", True),
        ("shop-2.rds.test", False),
        ("shop-3.rds.test", False),
    ] * bool(repeat)
    assert fakes.db.open_sessions() == []


def build_page(fakes):
    """Return a page that is stale while the readers lag, and that takes a millisecond longer for each bidder."""

    def page(bidder, position):
        number = int(bidder.rpartition("-")[2])
        fakes.clock.sleep(number / 1000)
        return [(position, 90 if lagging_readers(fakes) else 100 + number, f"shop-{2 + number % 2}")]

    return page


def test_last_five_bidders_raise_a_bid_while_the_readers_lag(fakes, auction):
    auction.take_bids(build_page(fakes))
    assert fakes.printed() == [
        "25 of 30 bidders saw their own bid. Served by: shop-2 (13), shop-3 (12).",
        "The page took 0.015 s for most of them, and 0.029 s for the slowest.",
    ]
    assert fakes.db.values("update bids") == [(100 + n, f"evening 0-{n}") for n in range(25, 30)]
    bids = fakes.db.values("insert into bids")
    assert bids[4:7] == [(90, "evening 0-29"), (100, "evening 0-0"), (90, "another customer")]
    assert fakes.db.values("delete from pages") == [("evening",)]
    assert fakes.db.values("into pages") == [
        ("evening", f"evening 0-{n}", n < 25, f"shop-{2 + n % 2}", pytest.approx(n / 1000)) for n in range(30)
    ]


def test_run_that_should_show_the_bug_is_repeated_with_lag_from_the_start(fakes, auction):
    auction.take_bids(build_page(fakes), "before")
    assert fakes.printed()[2:4] == [
        BUSY_MACHINE_MESSAGE,
        "0 of 30 bidders saw their own bid. Served by: none.",
    ]
    assert (90, "another customer") not in fakes.db.values("insert into bids")


def test_page_gets_the_durable_lsn_and_is_not_repeated_if_it_is_always_fresh(fakes, auction):
    auction.take_bids(lambda bidder, lsn: (100 + int(bidder.rpartition("-")[2]), lsn), "before")
    assert fakes.printed()[:-1] == ["30 of 30 bidders saw their own bid. Served by: 4711 (30)."]


def test_low_bids_that_were_accepted_under_lag_are_counted(fakes, auction):
    stored = []

    def bid(lot, bidder, price):
        if lagging_readers(fakes) or all(price > earlier for other, _, earlier in stored if other == lot):
            stored.append((lot, bidder, price))

    fakes.db.answers = {
        "select 1 from rounds": [(1,)],
        "greatest": [(100,)],
        "select lot, price": lambda first: [(lot, price) for lot, _, price in stored if lot >= first],
    }
    auction.run_rival_bids(bid, in_turn([(1, "shop-3")], [(1, "shop-2")]))
    assert fakes.printed() == [
        "Accepted: 20 of 20 valid bids, and 2 of 10 bids that were too low. The catalog came from shop-2, shop-3."
    ]
    assert stored[-6:-3] == [(109, "Ann", 370), (109, "Bo", 360), (109, "Bo", 380)]
    assert fakes.db.values("into rounds") == [(lot,) for lot in range(101, 111)]
    assert fakes.db.values("into pages") == [("shop-3",), *[("shop-2",)] * 9]


@pytest.mark.parametrize("has_feedback", [True, False])
def test_idle_transactions_replace_earlier_ones(fakes, auction, has_feedback):
    fakes.db.answers["feedback_xmin"] = lambda name: [(int(has_feedback and name == "shop-3"),)]
    auction.start_idle_transactions()
    assert round(fakes.clock.now) == (0 if has_feedback else 15)
    assert (
        any("shop-3 hasn't told the writer" in line and "VACUUM" in line for line in fakes.printed())
        is not has_feedback
    )
    fakes.db.answers["feedback_xmin"] = [(1,)]
    old = fakes.db.open_sessions()
    auction.start_idle_transactions()
    new = fakes.db.open_sessions()
    assert [session.params for session in new] == [
        {"host": "shop-3.rds.test", "autocommit": False, "application_name": name}
        for name in ("guide", "screen")
    ]
    assert auction._new_process_ids() == {
        a.info.backend_pid: b.info.backend_pid for a, b in zip(old, new, strict=True)
    }
    auction.tear_down()
    assert fakes.db.open_sessions() == []


@pytest.mark.parametrize(
    ("idle_sessions", "old_feedback", "notices", "seconds", "line"),
    [
        ([], 0, ["public.lots:\npages: 1\ntuples: 0 are dead\nmore dead"], 0, "tuples: 0 are dead"),
        ([(1,)], 1, ["pg_toast: 9 are dead", "public.lots: 5 are dead"], 1, "public.lots: 5 are dead"),
        ([], 1, [None], 15, "VACUUM reported nothing about dead rows."),
    ],
)
def test_vacuum_waits_for_feedback_that_can_still_advance(
    fakes, auction, *, idle_sessions, old_feedback, notices, seconds, line
):
    def vacuum():
        for text in notices:
            fakes.db.sessions[-1].notice_handlers[0](SimpleNamespace(message_primary=text))

    fakes.db.answers = {
        "xmax": [(800,)],
        "pg_stat_activity": idle_sessions,
        "feedback_xmin": [(old_feedback,)],
        "vacuum": vacuum,
    }
    auction.update_and_vacuum()
    assert (fakes.printed(), round(fakes.clock.now)) == ([line], seconds)
    assert set(fakes.db.values("feedback_xmin")) == {(799,)}


@pytest.mark.parametrize(
    ("error", "ended", "line"),
    [
        (None, "finished", "The report finished."),
        (psycopg.OperationalError("conflict"), "conflict", "The report was canceled: conflict."),
    ],
)
def test_report_and_its_visits_are_stored_and_plotted(fakes, auction, error, ended, line):
    events = iter(
        [
            SimpleNamespace(set=list, wait=list),
            SimpleNamespace(set=list, wait=fakes.clock.event(set_at=1.1).wait),
        ]
    )
    plots = []
    fakes.patch(lesson_17, "Event", lambda: next(events))
    fakes.patch(lesson_17, "ThreadPoolExecutor", InlineExecutor)
    fakes.patch(lesson_17, "plot_visits", lambda *args: plots.append(args))
    fakes.rds.answers["describe_db_parameters"] = {"Parameters": [DELAY]}
    changed_at = []
    fakes.db.answers = {
        "pg_settings": in_turn([], [(1,)]),
        "pg_sleep": error,
        "add column": lambda: changed_at.append(fakes.clock.now),
        "where id = 7": in_turn(psycopg.OperationalError("gone"), [("shop-2", 10)]),
        "into reports": [(9,)],
    }
    auction.run_report_during_ddl("readers")
    assert (fakes.printed(), changed_at) == ([line], [0.85])
    assert fakes.rds.requests["describe_db_parameters"] == [
        {"DBParameterGroupName": "default", "Source": "user"}
    ]
    assert fakes.db.values("pg_settings") == [("max_standby_streaming_delay", "3000")] * 2
    assert {login["host"] for login in fakes.db.logins("pg_s")} == {"shop-3.rds.test"}
    assert fakes.db.logins("where id = 7")[0] == {"host": "readers", "autocommit": True}
    assert fakes.db.values("into reports") == [(ended, pytest.approx(1.05))]
    visits = [(pytest.approx(0.15 * n), 0, "gone" if n == 1 else "shop-2") for n in range(1, 7)]
    assert fakes.db.values("into visits") == [(9, "readers", *visit) for visit in visits]
    assert plots == [(visits, ["shop-3", "shop-2", "shop-1"], pytest.approx(0.7), pytest.approx(1.05))]


def test_report_refuses_an_api_response_in_place_of_a_host(fakes, auction):
    auction.run_report_during_ddl({"Endpoint": "readers"})
    assert fakes.printed()[0].startswith("That's not a host name.")
    assert fakes.db.sessions == []


@pytest.mark.parametrize(
    ("plot", "visits"),
    [
        ("visits", [(0.5, 0.01, "shop-2"), (1, 2.5, "shop-3"), (2, 1.5, "shop-3"), (3, 0.2, "gone")]),
        ("visits_none", []),
    ],
)
def test_visits_are_plotted_by_instance_with_errors_as_crosses(assert_plot, plot, visits):
    plot_visits(visits, ["shop-3", "shop-2", "shop-1"], 0.7, 4)
    assert_plot(plot)
