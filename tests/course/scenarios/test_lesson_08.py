"""Tests what lesson 08's client records during an incident, and the faults that the lesson injects."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import psycopg
import pytest

from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import attempts_plot, lesson_08
from aurora_lab.course.scenarios.lesson_08 import FailoverScenario
from support.fakes.scenarios import WRITER_HOST
from support.fakes.script import in_turn, patch_imports
from support.fakes.threads import DeferredExecutor, InlineThread

pytestmark = pytest.mark.extended


@pytest.mark.parametrize("setting", [{"target_session_attrs": "read_write"}, {"conect_timeout": 2}])
def test_watch_raises_invalid_setting_and_cancels_incident(
    setting: dict[str, object], monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_imports(monkeypatch, lesson_08, Timer=(timer := MagicMock()))
    connect = MagicMock(side_effect=lambda: psycopg.connect(host="127.0.0.1", port=1, **setting))
    with pytest.raises(psycopg.Error, match=next(iter(setting))):
        FailoverScenario(MagicMock()).watch(connect, MagicMock(), "select 1")
    assert connect.call_count == 1
    timer.return_value.cancel.assert_called_once()


def test_watch_delays_the_incident_until_the_client_has_succeeded(monkeypatch: pytest.MonkeyPatch) -> None:
    patch_imports(monkeypatch, lesson_08, INCIDENT_DELAY_SECONDS=0.0)
    session = MagicMock()
    queries_before_incident = []
    FailoverScenario(MagicMock()).watch(
        MagicMock(side_effect=[GONE, GONE, GONE, session]),
        lambda: queries_before_incident.append(session.execute.call_count),
        "select 1",
    )
    assert len(queries_before_incident) == 1
    assert queries_before_incident[0] > 0


@pytest.mark.parametrize(
    ("setting", "error"),
    [
        ({"target_session_attrs": "read_write"}, psycopg.Error),
        ({"conect_timeout": 2}, psycopg.Error),
        ({"host": ["a", "b"]}, ValueError),
        ({"dns_cache_seconds": "0"}, ValueError),
    ],
)
def test_measure_raises_invalid_setting_before_its_block_runs(
    setting: dict[str, object], error: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGHOSTADDR", "127.0.0.1")
    cluster = MagicMock(**{"describe.return_value": {"Endpoint": "toll"}})
    with pytest.raises(error, match=next(iter(setting))), FailoverScenario(cluster).measure("after", setting):
        pytest.fail("the incident must not start")


def test_lose_commit_ack_stops_waiting_if_call_commits_nothing(fakes) -> None:
    fakes.patch_imports(lesson_08, Thread=InlineThread)
    FailoverScenario(fakes.cluster).lose_commit_ack(lambda: None)
    (line,) = fakes.printed()
    assert "no reply to lose" in line
    assert fakes.changes[-1][3] == "undo"


def test_vanish_writer_outside_a_measurement_says_where_it_belongs() -> None:
    with pytest.raises(CourseError, match="inside a `with bridge"):
        FailoverScenario(MagicMock()).vanish_writer()


GONE = psycopg.OperationalError("connection failed: gone")


@pytest.fixture
def bridge(fakes):
    fakes.db.expect("select 1", "payment", "measurement")

    def start_timer(seconds, incident):
        ends_at = fakes.clock.now + seconds
        return SimpleNamespace(
            start=lambda: fakes.clock.at(ends_at, incident), is_alive=lambda: fakes.clock.now < ends_at
        )

    fakes.patch_imports(lesson_08, Timer=start_timer)
    fakes.patch_imports(lesson_08, Thread=InlineThread)
    fakes.patch_imports(lesson_08, ThreadPoolExecutor=DeferredExecutor)
    fakes.patch_imports(lesson_08, injected_faults=["az earlier"])
    return FailoverScenario(fakes.cluster)


def test_watch_records_attempts_until_forty_have_succeeded_again(fakes, bridge):
    fakes.db.answers["select"] = lambda _: GONE if 1 <= fakes.clock.now < 8 else None
    attempts = bridge.watch(
        psycopg.connect, lambda: lesson_08.injected_faults.append("instance shop-1"), "select %s", 7
    )
    assert [error for _, error in attempts] == [""] * 50 + ["gone"] * 350 + [""] * 40
    assert attempts.downtime_span == pytest.approx((0.48, 7.5))
    assert attempts.faults == ("instance shop-1",)
    assert fakes.printed() == ["Waiting: the client's attempts are failing (gone)."]
    assert fakes.db.open_sessions() == []


@pytest.mark.parametrize(("available_at", "seconds"), [(1, 5.5), (6, 6.5)])
def test_watch_without_errors_ends_once_the_cluster_is_available(fakes, bridge, available_at, seconds):
    cluster = fakes.clusters["shop"]
    fakes.clock.at(available_at, lambda: cluster.update(Status="available"))
    assert (
        str(bridge.watch(psycopg.connect, lambda: cluster.update(Status="modifying"), "select 1"))
        == "no errors"
    )
    assert fakes.clock.now == pytest.approx(seconds, abs=0.05)


def test_watch_refuses_an_incident_that_has_already_been_called(fakes, bridge):
    assert bridge.watch(psycopg.connect, {"DBCluster": {}}, "select 1") == []
    assert fakes.printed() == ["The incident must be a function: write lambda: before the call."]


def test_measurement_is_printed_stored_and_plotted(fakes, bridge):
    fakes.db.answers["insert into payment"] = in_turn(None, None, *[GONE] * 9, None)
    with bridge.measure("north") as attempts:
        lesson_08.injected_faults.append("instance shop-1")
    assert fakes.printed() == [
        "north: the client is inserting payments ...",
        "north: 0.2 s without a payment.",
        "   9 × gone",
    ]
    assert fakes.db.values("insert into measurement") == [("north", "fault: instance shop-1\n   9 × gone")]
    plots = []
    fakes.patch_everywhere(attempts_plot, plot_attempts=plots.append)
    bridge.plot("north", "south")
    assert plots == [{"north": attempts, "south": []}]


def test_client_that_never_recovers_gives_up_and_stores_no_measurement(fakes, bridge):
    fakes.db.answers["insert into payment"] = in_turn(None, None, GONE)
    with bridge.measure("north"):
        pass
    assert fakes.printed()[-2].startswith("north: the client gave up after 20.")
    assert fakes.db.find("insert into measurement") == []


def test_client_gives_up_after_three_seconds_if_waiting_cannot_help(fakes, bridge):
    fakes.patch_imports(lesson_08, find_lasting_cause=lambda _host: "Its AZ is down.")
    with bridge.measure("north"):
        pass
    assert fakes.printed()[1:3] == ["Its AZ is down.", "north: the client gave up after 0.0 s."]
    assert fakes.clock.now == 3.5


def test_client_that_cannot_pay_before_the_incident_raises_after_five_seconds(fakes, bridge):
    fakes.db.answers["insert into payment"] = GONE
    with pytest.raises(psycopg.OperationalError, match="gone"), bridge.measure("north"):
        pytest.fail("the incident must not start")
    assert round(fakes.clock.now) == 5


@pytest.mark.parametrize(
    ("settings", "seconds", "line"),
    [
        (
            None,
            10,
            "north: after 10 s, the client was still waiting, without any error. The lab closed its connection.",
        ),
        ({"tcp_user_timeout": 2000}, 3, "north: 0.0 s without a payment."),
        ({"tcp_user_timeout": 10_000}, 11, "north: 0.0 s without a payment."),
    ],
)
def test_vanished_writer_comes_back_a_second_after_the_clients_timeout(
    fakes, bridge, settings, seconds, line
):
    fakes.lab.answers["fault"] = {}
    with bridge.measure("north", settings) as attempts:
        bridge.vanish_writer()
        assert fakes.clock.now == pytest.approx(0.5 + seconds)
    assert fakes.changes == [
        ("fault", {"kind": "instance", "name": "shop-1", "action": action}) for action in ("vanish", "undo")
    ]
    assert (attempts.faults, fakes.printed()[1]) == (("vanish shop-1",), line)


def test_dns_cache_keeps_the_old_writers_address_until_it_expires(fakes, bridge):
    fakes.db.answers["insert into payment"] = in_turn(None, *[GONE] * 100, None)
    with bridge.measure(
        "north", {"host": f"{WRITER_HOST}, spare", "dns_cache_seconds": 1, "connect_timeout": 2}
    ):
        fakes.writers["shop"] = "shop-2"
    logins = fakes.db.logins("insert into payment")
    assert logins[0]["hostaddr"] == "127.0.0.1,127.0.0.1"
    assert [login["host"] for login in logins[26:28]] == ["shop-1.rds.test,spare", "shop-2.rds.test,spare"]
