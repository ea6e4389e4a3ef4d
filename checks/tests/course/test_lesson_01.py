"""Lesson 01: what counts is the last run of a script, and a crash during it, whatever was tried before."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

LESSON = load_lesson(find_places().checks_path("01"))
CRASH, SCRIPT = LESSON["01.1"], LESSON["01.6"]
START = datetime(2026, 1, 1, tzinfo=UTC)
WRITER, READER = "bakery.cluster-x", "bakery.cluster-ro-x"


def ran(*runs: tuple[str, str]) -> Any:
    """A region in which the script ran several times, each with a name to write to and one to read from."""
    names = ("bakery-2", "bakery-3", "bakery-4")
    visits = [
        (host, START + timedelta(minutes=number, seconds=second))
        for number, run in enumerate(runs)
        for place, host in enumerate(run)
        for second in range(place * 30, place * 30 + 30)
    ]
    behind = {WRITER: "bakery-2", READER: "bakery-4"}
    cluster = {
        **{
            "DBClusterIdentifier": "bakery",
            "Status": "available",
            "Endpoint": WRITER,
            "ReaderEndpoint": READER,
        },
        "DBClusterMembers": [
            {"DBInstanceIdentifier": name, "IsClusterWriter": name == "bakery-2"} for name in names
        ],
    }
    instances = {
        name: {"DBInstanceStatus": "available", "Endpoint": {"Address": f"{name}.x"}} for name in names
    }
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: instances,
        instance=instances.get,
        endpoints=lambda _name: [{"Endpoint": READER, "EndpointType": "READER"}],
        sql=lambda *_asked, **_more: [
            (number, START.timestamp() + number - 301, "bakery-2") for number in range(301, 331)
        ],
        connections=lambda host: [
            SimpleNamespace(at=at, instance=behind.get(host, host.partition(".")[0]))
            for to, at in visits
            if to == host
        ],
    )


def evidence(to_write: str, to_read: str) -> dict[str, Any]:
    return {"to_write": [to_write], "to_read": to_read}


def test_only_the_customers_of_the_last_run_are_counted() -> None:
    right = (WRITER, READER)
    assert "30 × bakery-4" in SCRIPT.check(ran(right, right, right), evidence(*right)).seen


@pytest.mark.parametrize(
    ("runs", "mistake", "seen"),
    [
        ([(WRITER, "bakery-3.x"), (WRITER, WRITER)], "read-from-the-writer", "through the writer endpoint"),
        ([(WRITER, READER), (WRITER, "bakery-3.x")], "one-reader-by-name", "go to bakery-3"),
        ([(WRITER, READER), ("bakery-2.x", READER)], "one-writer-by-name", "to bakery-2.x"),
    ],
)
def test_a_mistake_is_that_of_the_last_run(runs: list[tuple[str, str]], mistake: str, seen: str) -> None:
    with pytest.raises(Mistake) as caught:
        SCRIPT.check(ran(*runs), evidence(*runs[-1]))
    assert (caught.value.name, seen in caught.value.seen) == (mistake, True)


def crashed(started: float, told: float) -> Any:
    """A region that took an order a second. Its server was started at a second, and the log told of it at another."""
    cluster = {
        "Status": "available",
        "DBClusterMembers": [{"DBInstanceIdentifier": "bakery-1", "IsClusterWriter": True}],
    }

    def sql(_instance: str, query: str, *_more: Any, **_database: str) -> list[tuple[Any, ...]]:
        if "pg_postmaster_start_time" in query:
            return [(START.timestamp() + started,)]
        return [(number, START.timestamp() + number, "bakery-1") for number in range(1, 201)]

    event = {"Date": START + timedelta(seconds=told), "Message": "DB instance restarted."}
    return SimpleNamespace(cluster=lambda _name: cluster, events=lambda *_asked: [event], sql=sql)


def test_a_crash_while_orders_come_in_counts() -> None:
    assert "none of the 200 is missing" in CRASH.check(crashed(100, 101), {"wait": 1.5, "missing": 0}).seen


def test_an_earlier_crash_does_not_count_even_if_the_log_tells_of_it_late() -> None:
    with pytest.raises(Mistake) as caught:
        CRASH.check(crashed(10, 30), {"wait": 0.1, "missing": 0})
    assert caught.value.name == "no-crash"
