"""Tests the check of exercise 08.9, which judges a drill, and the usage errors of `%%drill`."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import SqlError
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.drill import build_drill_magic

pytestmark = pytest.mark.extended

EXERCISE = load_lesson(find_places().checks_path("08"))["08.9"]
START = datetime(2026, 1, 1, tzinfo=UTC)
FAILOVER_SECONDS = 2.0
"""Seconds from the first write until the failover is over."""

Write = tuple[float, str, str | None]


def inserts(*numbers: int, interval: float = 0.1) -> list[Write]:
    return [(index * interval, "INSERT", str(number)) for index, number in enumerate(numbers)]


def stub_region(
    writes: list[Write] | SqlError,
    *,
    failed_over: bool = True,
    stopped_by: int | None = None,
    server_log: str = "",
) -> Any:
    """Return a region in which a drill has recorded these writes: seconds since its start, operation, number.

    `stopped_by` is the seed of a connection cut that stopped the program.
    """
    member = {"DBInstanceIdentifier": "toll-1", "IsClusterWriter": True}

    def sql(_instance: str, query: str, *_values: Any, database: str) -> list[Any]:
        assert database == "drill"
        if isinstance(writes, SqlError):
            raise writes
        if "distinct" in query:
            return list({(number,) for _, _, number in writes})[:2]
        if "from ending" in query:
            return [("", True, False, "", "")]
        if "trials" in query:
            return [(stopped_by,)]
        return [(START.timestamp() + at, operation, number) for at, operation, number in writes]

    events = [
        {
            "Date": START + timedelta(seconds=FAILOVER_SECONDS),
            "Message": f"{step} failover to DB instance: toll-1.",
        }
        for step in ("Started cross AZ", "Completed")
    ]
    return SimpleNamespace(
        cluster=lambda _name: {
            "DBClusterIdentifier": "toll",
            "Status": "available",
            "DBClusterMembers": [member],
        },
        instance=lambda _name: {"DBInstanceStatus": "available"},
        events=lambda _name: events if failed_over else [],
        sql=sql,
        logs=lambda *_args: [server_log],
    )


@pytest.mark.parametrize(
    "writes",
    [
        inserts(*range(1, 60)),
        inserts(*range(1, 50), 51, 53, 52),  # several workers, which the drill interrupted
        # A duplicate that was deleted.
        sorted([*inserts(*range(1, 60)), (2.5, "INSERT", "7"), (2.6, "DELETE", "7")]),
        sorted([*inserts(*range(1, 60)), (2.5, "UPDATE", "7")]),  # an upsert
    ],
    ids=["sequential", "concurrent workers", "duplicate deleted", "upserted"],
)
def test_check_passes_any_program_that_stores_each_number_once(writes: list[Write]) -> None:
    assert "Each number was stored exactly once" in EXERCISE.check(stub_region(writes), {}).seen


@pytest.mark.parametrize(
    ("writes", "mistake"),
    [
        (inserts(*range(1, 15)), "stopped"),
        (inserts(*range(1, 20), 19, *range(20, 60)), "twice"),
        (inserts(*range(1, 20), *range(21, 60)), "missing"),
        (inserts(1), "one-number"),
        (inserts(*[1] * 60), "one-number"),
        ([], "never-wrote"),
        ([(0.1, "INSERT", None)], "no-numbers"),
        (SqlError("42P01", "no such table"), "no-drill"),
        (SqlError("3D000", "no such database"), "no-drill"),
    ],
    ids=[
        "program stopped",
        "duplicate number",
        "missing number",
        "endless loop with a key",
        "endless loop without a key",
        "no writes",
        "write without a number",
        "missing table",
        "missing database",
    ],
)
def test_check_names_mistake_for_duplicate_missing_or_no_writes(
    writes: list[Write] | SqlError, mistake: str
) -> None:
    with pytest.raises(Mistake) as caught:
        EXERCISE.check(stub_region(writes), {})
    assert caught.value.name == mistake


@pytest.mark.parametrize(("logged_at", "mistake"), [("00:00:03", "refused"), ("00:00:01", "stopped")])
def test_check_blames_duplicate_key_only_if_logged_after_failover(logged_at: str, mistake: str) -> None:
    server_log = f"2026-01-01 {logged_at} UTC::keeper@drill:[7]:ERROR:  duplicate key value violates unique"
    with pytest.raises(Mistake) as caught:
        EXERCISE.check(stub_region(inserts(*range(1, 15)), server_log=server_log), {})
    assert caught.value.name == mistake


def test_check_names_replay_seed_if_connection_cut_stopped_program() -> None:
    with pytest.raises(Mistake, match=r"^not-each-time.*lab\.replay\(7\)"):
        EXERCISE.check(stub_region(inserts(*range(1, 60)), stopped_by=7), {})


def test_check_fails_if_program_ends_before_failover() -> None:
    with pytest.raises(Mistake, match="but not after the first incident"):
        EXERCISE.check(stub_region(inserts(*range(1, 60)), failed_over=False), {})


@pytest.mark.parametrize(
    ("line", "message"),
    [("", "as in: %%drill toll crash"), ("toll", "one or more of"), ("toll quake", "crash")],
)
def test_drill_magic_without_valid_incident_prints_usage(
    line: str, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    magic = build_drill_magic(lambda name: LabCluster(name, None, lambda: 0.5))
    magic(line, "print('hello')")
    assert message in capsys.readouterr().out
