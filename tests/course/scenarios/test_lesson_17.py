"""Tests lesson 17's bids, idle transactions, report and cleanup, on a fake cluster."""

from types import SimpleNamespace

import pytest

from aurora_lab.course.scenarios import lesson_17
from aurora_lab.course.scenarios.lesson_17 import BUSY_MACHINE_MESSAGE, AuctionScenario, plot_visits
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended


@pytest.fixture
def auction(fakes):
    fakes.db.expect("create table", "lots", "bids", "archive", "pages", "isolation level")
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
    fakes.aws.expect(
        "create_db_parameter_group",
        "modify_db_parameter_group",
        "modify_db_instance",
        "reboot_db_instance",
        "delete_db_parameter_group",
    )
    fakes.db.answers["to_regclass"] = in_turn([(None,)], [("visits",)])
    auction.set_up()
    group = {"DBParameterGroupName": "shop-3"}
    fakes.instances["shop-3"]["DBParameterGroups"] = [group]
    auction.set_up()
    assert len(fakes.aws.requests("create_db_parameter_group")) == 1
    auction.tear_down()
    assert (fakes.clusters, fakes.aws.requests("delete_db_parameter_group")) == ({}, [group])


@pytest.mark.parametrize(
    ("fresh", "repeat"), [(20, []), (21, [BUSY_MACHINE_MESSAGE, "0 of 100 customers saw their own bid."])]
)
def test_visits_are_repeated_with_lagging_readers_if_over_a_fifth_were_fresh(fakes, auction, fresh, repeat):
    is_fresh = in_turn(*[True] * fresh, False)
    auction.count_fresh_visits(is_fresh)
    assert fakes.printed() == [f"{fresh} of 100 customers saw their own bid.", *repeat]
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


def test_run_that_should_show_the_bug_is_repeated_with_lag_from_the_start(fakes, auction):
    auction.take_bids(build_page(fakes), "before")
    assert fakes.printed()[2:4] == [
        BUSY_MACHINE_MESSAGE,
        "0 of 30 bidders saw their own bid. Served by: none.",
    ]


def test_page_gets_the_durable_lsn_and_is_not_repeated_if_it_is_always_fresh(fakes, auction):
    auction.take_bids(lambda bidder, lsn: (100 + int(bidder.rpartition("-")[2]), lsn), "before")
    assert fakes.printed()[:-1] == ["30 of 30 bidders saw their own bid. Served by: 4711 (30)."]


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
