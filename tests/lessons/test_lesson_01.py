"""Tests that lesson 01's checks judge only the last run of a script, and only a crash during the orders."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("01"))
CRASH, SCRIPT = LESSON["01.1"], LESSON["01.6"]
START = datetime(2026, 1, 1, tzinfo=UTC)
WRITER, READER = "bakery.cluster-x", "bakery.cluster-ro-x"


def region_after_runs(*runs: tuple[str, str]) -> Any:
    """Return a fake region in which the script ran once for each pair of write host and read host."""
    names = ("bakery-2", "bakery-3", "bakery-4")
    visits = [
        (host, START + timedelta(minutes=number, seconds=second))
        for number, run in enumerate(runs)
        for place, host in enumerate(run)
        for second in range(place * 30, place * 30 + 30)
    ]
    instance_by_endpoint = {WRITER: "bakery-2", READER: "bakery-4"}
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
        sql=lambda *_args, **_rest: [
            (number, START.timestamp() + number - 301, "bakery-2") for number in range(301, 331)
        ],
        connections=lambda host: [
            SimpleNamespace(at=at, instance=instance_by_endpoint.get(host, host.partition(".")[0]))
            for to, at in visits
            if to == host
        ],
    )


def evidence(to_write: str, to_read: str) -> dict[str, Any]:
    return {"to_write": [to_write], "to_read": to_read}


def test_script_check_counts_only_last_runs_connections() -> None:
    right = (WRITER, READER)
    assert "30 × bakery-4" in SCRIPT.check(region_after_runs(right, right, right), evidence(*right)).seen


@pytest.mark.parametrize(
    ("runs", "mistake", "seen"),
    [
        ([(WRITER, "bakery-3.x"), (WRITER, WRITER)], "read-from-the-writer", "through the cluster endpoint"),
        ([(WRITER, READER), (WRITER, "bakery-3.x")], "one-reader-by-name", "endpoint of bakery-3"),
        ([(WRITER, READER), ("bakery-2.x", READER)], "one-writer-by-name", "to bakery-2.x"),
    ],
)
def test_script_check_reports_mistake_of_last_run(
    runs: list[tuple[str, str]], mistake: str, seen: str
) -> None:
    with pytest.raises(Mistake) as raised:
        SCRIPT.check(region_after_runs(*runs), evidence(*runs[-1]))
    assert (raised.value.name, seen in raised.value.seen) == (mistake, True)


def region_after_crash(started: float, logged: float) -> Any:
    """Return a fake region with one order per second.

    The server restarted at second `started`, and the event for that restart was logged at second `logged`.
    """
    cluster = {
        "Status": "available",
        "Endpoint": WRITER,
        "ReaderEndpoint": READER,
        "DBClusterMembers": [{"DBInstanceIdentifier": "bakery-1", "IsClusterWriter": True}],
    }

    def sql(_instance: str, query: str, *_rest: Any, **_database: str) -> list[tuple[Any, ...]]:
        if "pg_postmaster_start_time" in query:
            return [(START.timestamp() + started,)]
        return [(number, START.timestamp() + number, "bakery-1") for number in range(1, 201)]

    event = {"Date": START + timedelta(seconds=logged), "Message": "DB instance restarted."}
    count = SimpleNamespace(at=START + timedelta(seconds=201), instance="bakery-1")
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: {},
        events=lambda *_args: [event],
        connections=lambda _host: [count],
        sql=sql,
    )


def test_crash_during_orders_passes() -> None:
    assert (
        "none of the 200 is missing"
        in CRASH.check(region_after_crash(100, 101), {"wait": 1.5, "missing": 0, "missing_in_copy": 3}).seen
    )


def test_earlier_crash_with_late_event_fails_as_no_crash() -> None:
    with pytest.raises(Mistake) as raised:
        CRASH.check(region_after_crash(0, 30), {"wait": 0.1, "missing": 0})
    assert raised.value.name == "no-crash"
