"""Tests lesson 16's checks of incident causes and fixes."""

import time
from collections.abc import Iterator
from itertools import chain, count, repeat
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.common import timeouts
from aurora_lab.course.checking.verdicts import Verdict, run_check
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("16"))
SIZE = "db.t4g.medium"
LOG = """05:06:07 UTC:[local]:stocktake@pizza:[4711]:FATAL:  terminating connection due to administrator command
05:06:08 UTC:[local]:chef@pizza:[4712]:ERROR:  canceling statement due to user request"""
RUNNING_PROGRAMS = {4713: "refunds"}


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "sleep", lambda _seconds: None)
    monkeypatch.setattr(timeouts, "sleep", lambda _seconds: None)
    monkeypatch.setattr(timeouts, "monotonic", count().__next__)


def run_exercise_check(
    exercise: str, cause: object, *, ended_by: str | None = None, instances_before: int = 1, **rows: Any
) -> Verdict:
    """Return the verdict after the incident has ended. `rows` maps a fragment of a query to the query's result."""
    number = 2 if exercise == "16.6" else int(exercise[-1])
    sizes = {f"pizza-{each + 1}": SIZE for each in range(instances_before)}
    answers = {
        "select max(number)": ([(number,)] for number in count()),
        "select max(id)": ([(number,)] for number in count()),
        **rows,
        "seed": [(number, 16, sizes, 2.0, ended_by)],
        "ended_by is not null": [] if ended_by is None else [(1,)],
        "postmaster": [(1.0,)],
        "complaints": [],
        "wait_event_type": [(0,)],
        "gift": [(1,)],
        "queues": [(0.3,)],
        "relpersistence": [("p",)],
    }

    def sql(_instance: str, query: str, *values: Any, **_kwargs: Any) -> Any:
        if "where pid" in query:
            return [(RUNNING_PROGRAMS[values[0]],)] if values[0] in RUNNING_PROGRAMS else []
        if "application_name = %s" in query:
            return [(int(values[0] in ("till", "accountant")),)]
        result = next(answer for word, answer in answers.items() if word in query)
        return next(result) if isinstance(result, Iterator) else result

    writer = {"DBInstanceIdentifier": "pizza-1", "IsClusterWriter": True}
    instance = {"DBInstanceStatus": "available", "DBInstanceClass": SIZE}
    region = SimpleNamespace(
        cluster=lambda _name: {"Status": "available", "DBClusterMembers": [writer]},
        instance=lambda _name: instance,
        instances=lambda _name: {"pizza-1": instance},
        sql=sql,
        logs=lambda _instance, _count: [LOG],
    )
    return run_check(LESSON[exercise], region, {f"cause_{number}": cause})


@pytest.mark.parametrize(
    ("exercise", "cause", "mistake"),
    [
        ("16.2", ["transactionid", 4711], ""),
        ("16.2", ["4711", "Lock: transactionid"], ""),
        ("16.2", "Lock: transactionid, Stocktake", ""),
        ("16.2", [["transactionid"], {"pid": 4711}], ""),
        ("16.5", ["relation", 4712], ""),
        ("16.2", ["transactionid", 4713], "other-program"),
        ("16.2", ["transactionid", "the tills"], "other-program"),
        ("16.2", ["transactionid", 471], "no-such-program"),
        ("16.2", ["transactionid", "stocktaek"], "no-such-program"),
        ("16.2", ["Lock", "stocktake"], "other-wait"),
        ("16.2", "stocktake", "not-named"),
    ],
)
def test_cause_is_accepted_by_program_name_or_pid(exercise: str, cause: object, mistake: str) -> None:
    assert run_exercise_check(exercise, cause).name == mistake


def test_deleted_instance_does_not_count_as_class_change() -> None:
    assert run_exercise_check("16.2", ["transactionid", "stocktake"], instances_before=2).passed


@pytest.mark.parametrize(("valid", "expected"), [(False, "unfinished index"), (True, "a `where`")])
def test_card_explains_why_existing_index_is_unusable(valid: bool, expected: str) -> None:
    result = run_exercise_check(
        "16.1", ["CPU", "vouchers"], explain=[("Seq Scan",)], pg_index=[("mine", valid, True)]
    )
    assert expected in result.explanation


def test_intermittently_wrong_totals_fail() -> None:
    cause = ["transactionid", "tills"]
    assert run_exercise_check("16.3", cause, takings=[(7, 7)]).passed
    assert run_exercise_check("16.3", cause, takings=chain([[(7, 7)]] * 5, repeat([(7, 9)]))).name == "books"


def test_sell_that_stores_nothing_fails() -> None:
    rows: dict[str, Any] = {"takings": [(7, 7)], "select max(id)": [(60_000,)]}
    assert run_exercise_check("16.3", ["transactionid", "till"], **rows).name == "skipped-orders"


@pytest.mark.parametrize(
    ("counts", "seen"),
    [
        ((200, 100, 2, 100), "only 100 different"),
        ((200, 200, 4, 350), "150 are missing"),
    ],
)
def test_card_reports_duplicate_or_missing_positions(counts: tuple[int, ...], seen: str) -> None:
    assert seen in run_exercise_check("16.4", ["XactSync", "scooter"], district=[counts]).seen


@pytest.mark.parametrize("counts", [(200, 200, 200, 200), (200, 200, 2, 200), (0, 0, 0, 0)])
@pytest.mark.parametrize(("left_open", "mistake"), [([(1,)], "no-commit"), ([], "nothing-stored")])
def test_save_that_stores_nothing_fails_despite_earlier_rows(
    counts: tuple[int, ...], left_open: list[tuple[int]], mistake: str
) -> None:
    rows = {"select max(number)": [(counts[0] or None,)], "xact_start": left_open, "district": [counts]}
    assert run_exercise_check("16.4", ["XactSync", "scooters"], **rows).name == mistake


@pytest.mark.parametrize(
    ("ended_by", "mistake"),
    [
        (None, "no-night"),
        ("", "woken"),
        ("terminating connection due to administrator command", "by-hand"),
        ("terminating connection due to idle-in-transaction timeout", ""),
        ("terminating connection due to transaction timeout", ""),
    ],
)
def test_unattended_incident_passes_only_if_timeout_ended_it(ended_by: str | None, mistake: str) -> None:
    assert run_exercise_check("16.6", None, ended_by=ended_by).name == mistake


def test_first_task_leaves_the_fix_to_the_learner() -> None:
    cells = load_source("16").cells
    answer = next(index for index, cell in enumerate(cells) if cell.id == "answer-16-1")
    assert "16.1" in cells[answer - 1].source
    assert "index" not in (cells[answer - 1].source + LESSON["16.1"].title).lower()
