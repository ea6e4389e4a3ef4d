"""What a lesson waits for: it says so, and gives up only when nothing moves any more."""

from __future__ import annotations

from unittest.mock import MagicMock

import psycopg
import pytest

from aurora_lab.course import waiting
from aurora_lab.course.waiting import (
    StillWaitingError,
    cluster_progress_probe,
    poll_while_pending,
    query_with_retry,
    wait_while,
)
from support.fakes.clock import FakeClock


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, waiting)


def test_a_wait_that_gets_on_takes_as_long_as_it_takes(
    clock: FakeClock, capsys: pytest.CaptureFixture[str]
) -> None:
    assert (
        poll_while_pending(lambda: f"{300 - clock.now // 4:g} are left." if clock.now < 1200 else "", 10)
        == ""
    )
    assert clock.now == 1200
    assert capsys.readouterr().out.startswith("Waiting: 299 are left.\nWaiting: 298 are left.\n")


def test_a_standstill_is_named_and_how_to_go_on(clock: FakeClock, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(StillWaitingError, match=r"^The reader is late\. Run this cell again\.$"):
        wait_while(lambda: "The reader is late.", 30, then="Run this cell again.")
    assert clock.now == 30
    assert capsys.readouterr().out == "Waiting: The reader is late.\n"


def test_a_sign_shows_what_the_sentence_does_not(clock: FakeClock) -> None:
    assert poll_while_pending(lambda: "Not yet.", 10, lambda: min(clock.now, 100) // 5) == "Not yet."
    assert 100 <= clock.now <= 115


def test_who_insists_gets_an_answer_or_the_last_error(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    def connect(**login: object) -> object:
        assert login == {"autocommit": True, "host": "shop"}
        if clock.now < 7:
            raise psycopg.OperationalError(f"refused at {clock.now:g}")
        session = MagicMock()
        session.__enter__().execute().fetchall.return_value = [(clock.now,)]
        return session

    monkeypatch.setattr(psycopg, "connect", connect)
    assert query_with_retry(lambda: {"host": "shop"}, "select now()", (), 10) == [(7,)]
    clock.now = 0
    with pytest.raises(psycopg.OperationalError, match="refused at 3"):
        query_with_retry(lambda: {"host": "shop"}, "select now()", (), 3)


class Rds:
    """Shows one cluster that fails over."""

    status, told = "available", ("Started failover",)

    def describe_db_clusters(self, **_: object) -> dict[str, object]:
        return {"DBClusters": [{"Status": self.status, "DBClusterMembers": []}]}

    def describe_db_instances(self, **_: object) -> dict[str, object]:
        return {"DBInstances": []}

    def describe_events(self, **_: object) -> dict[str, object]:
        return {"Events": [{"Message": each} for each in self.told]}


def test_a_cluster_moves_with_its_status_and_with_new_events() -> None:
    rds = Rds()
    look = cluster_progress_probe(rds, "shop")
    seen = {look()}
    rds.status = "failing-over"
    seen.add(look())
    rds.told = (*rds.told, "Completed failover")
    seen.add(look())
    assert len(seen) == 3
    rds.told *= 2
    assert look() in seen, "what happens again and again is no progress"
