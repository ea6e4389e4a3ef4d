"""Tests the waits of lessons, which print their status and time out only when there is no progress."""

import psycopg
import pytest

from aurora_lab.course.scenarios import waiting
from aurora_lab.course.scenarios.waiting import (
    LastingCauseError,
    StillWaitingError,
    cluster_progress_probe,
    poll_while_pending,
    query_with_retry,
    wait_while,
)
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    patch_imports(monkeypatch, waiting, download_heartbeat=lambda: 0.0)  # another test may be downloading
    return FakeClock(monkeypatch, waiting)


def test_poll_continues_past_timeout_while_status_changes(
    clock: FakeClock, capsys: pytest.CaptureFixture[str]
) -> None:
    assert (
        poll_while_pending(lambda: f"{300 - clock.now // 4:g} are left." if clock.now < 1200 else "", 10)
        == ""
    )
    assert clock.now == 1200
    assert capsys.readouterr().out.startswith("Waiting: 299 are left.\nWaiting: 298 are left.\n")


def test_stalled_wait_raises_with_status_and_advice(
    clock: FakeClock, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(StillWaitingError, match=r"^The reader is late\. Run this cell again\.$"):
        wait_while(lambda: "The reader is late.", 30, then="Run this cell again.")
    assert clock.now == 30
    assert capsys.readouterr().out == "Waiting: The reader is late.\n"


def test_lasting_cause_ends_wait_at_once(clock: FakeClock) -> None:
    def pending_reason() -> str:
        raise LastingCauseError("The cluster is stopped.")

    assert poll_while_pending(pending_reason, 30) == "The cluster is stopped."
    assert clock.now == 0


def test_progress_probe_extends_wait_with_unchanged_status(clock: FakeClock) -> None:
    assert poll_while_pending(lambda: "Not yet.", 10, lambda: min(clock.now, 100) // 5) == "Not yet."
    assert 100 <= clock.now <= 115


def test_download_extends_wait_and_shows_its_bar(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    patch_imports(monkeypatch, waiting, download_heartbeat=lambda: clock.now if clock.now < 900 else 0.0)
    patch_imports(monkeypatch, waiting, download_progress=lambda: "1 of 9 MB")
    assert poll_while_pending(lambda: "It is creating." if clock.now < 905 else "", 10) == ""
    assert capsys.readouterr().err == f"\r1 of 9 MB\r{' ' * 9}\r"


def test_query_with_retry_returns_rows_or_raises_last_error(fakes) -> None:
    fakes.db.connect_answer = lambda **_: (
        fakes.clock.now < 7 and psycopg.OperationalError(f"at {fakes.clock.now:.0f}")
    )
    fakes.db.answers["now()"] = [("noon",)]
    with pytest.raises(psycopg.OperationalError, match="at 3"):
        query_with_retry(lambda: {"host": "shop"}, "select now()", (), 3)
    assert query_with_retry(lambda: {"host": "shop"}, "select now()", (), 10) == [("noon",)]


@pytest.mark.parametrize("login_may_change", [False, True])
def test_query_retries_wrong_password_only_if_login_may_change(fakes, login_may_change: bool) -> None:
    fakes.db.connect_answer = psycopg.OperationalError('FATAL:  password authentication failed for user "me"')
    with pytest.raises(psycopg.OperationalError, match="password"):
        query_with_retry(lambda: {"host": "shop"}, "select 1", (), 30, login_may_change=login_may_change)
    assert (fakes.clock.now > 0) == login_may_change


def test_cluster_progress_changes_with_status_and_new_events_only(fakes) -> None:
    events = fakes.aws.answers["describe_events"]["Events"]
    probe = cluster_progress_probe(fakes.rds, "shop")
    values = {probe()}
    fakes.clusters["shop"]["Status"] = "failing-over"
    values.add(probe())
    for _ in range(2):
        events.append({"Message": "Completed failover"})
        values.add(probe())
    assert len(values) == 3
