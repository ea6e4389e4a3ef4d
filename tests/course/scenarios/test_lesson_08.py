"""Tests that lesson 08's watch ends at once if the client's settings can never work."""

from __future__ import annotations

from unittest.mock import MagicMock

import psycopg
import pytest

from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import lesson_08
from aurora_lab.course.scenarios.attempts import HUNG_LINE, Attempts
from aurora_lab.course.scenarios.lesson_08 import FailoverScenario


@pytest.mark.parametrize("setting", [{"target_session_attrs": "read_write"}, {"conect_timeout": 2}])
def test_watch_raises_invalid_setting_and_cancels_incident(
    setting: dict[str, object], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lesson_08, "Timer", timer := MagicMock())
    connect = MagicMock(side_effect=lambda: psycopg.connect(host="127.0.0.1", port=1, **setting))
    with pytest.raises(psycopg.Error, match=next(iter(setting))):
        FailoverScenario(MagicMock()).watch(connect, MagicMock(), "select 1")
    assert connect.call_count == 1
    timer.return_value.cancel.assert_called_once()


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


def test_lose_commit_ack_stops_waiting_if_call_commits_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    cluster = MagicMock(**{"query.return_value": [(False,)]})
    FailoverScenario(cluster).lose_commit_ack(lambda: None)
    output = capsys.readouterr().out
    assert "no reply to lose" in output
    assert "Run this cell again" not in output
    assert cluster.inject_fault.call_args.args[2] == "undo"


@pytest.mark.parametrize(("user_timeout", "has_hung"), [(0, True), (5, False), (60_000, True)])
def test_vanish_writer_closes_connection_at_user_timeout_or_reports_hang(
    user_timeout: int, has_hung: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lesson_08, "call_lab_api", api := MagicMock())
    monkeypatch.setattr(lesson_08, "injected_faults", [])
    monkeypatch.setattr(lesson_08, "MAX_SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(lesson_08, "USER_TIMEOUT_SLACK_SECONDS", 0)
    bridge = FailoverScenario(MagicMock())
    bridge._running = (attempts := Attempts(), {"tcp_user_timeout": user_timeout})
    bridge.vanish_writer()
    assert [each.args[2]["action"] for each in api.call_args_list] == ["vanish", "undo"]
    assert (HUNG_LINE in attempts.story) == has_hung


def test_vanish_writer_outside_a_measurement_says_where_it_belongs() -> None:
    with pytest.raises(CourseError, match="inside a `with bridge"):
        FailoverScenario(MagicMock()).vanish_writer()
