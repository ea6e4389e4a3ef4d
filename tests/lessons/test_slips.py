"""Tests how checks treat slips, which are small errors in a correct answer.

A check must accept the answer or name the slip. It must refuse constants.
`support/plugins/slips.py` tries each slip on every exercise.
"""

from __future__ import annotations

import importlib
import json
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import CHECK_CRASHED
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from support.course.lesson_runs import grade_lesson
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS
from support.live.region import start_local_region
from support.plugins import slips

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
COMMON = importlib.import_module(f"{LESSONS['00']['00.2'].check.__module__.partition('.')[0]}.common")


FORMAT_MISTAKES = {"not-a-number", "not-numbers", "not-text", "not-names", "not-a-dictionary"}
"""Mistakes that the shared `read_*` functions raise. Their cards show the value and the expected format."""
EXERCISE_FORMAT_MISTAKES = {
    "00.1": {"a-list"},
    "00.5": {"something-else"},
    "01.6": {"not-a-list"},
    "03.3": {"a-string"},
    "14.5": {"other-shape"},
}
"""Mistakes that are specific to one exercise, and are also about a value's format."""
SECOND_RUN_MISTAKES = {
    "08.6": {"twice"},
    "09.3": {"measured-too-late"},
}
"""Known wrong answers whose explanation is also accurate when the correct answer has been run twice."""
OPTIONAL_VARIABLES = {"01.8", "02.3", "05.10", "06.9", "11.3", "12.6", "14.6", "14.7", "19.7", "20.1"}
"""Exercises that are decided by the region's state. Their variables only refine the card, or tell editions apart."""


@pytest.mark.parametrize(
    ("reader", "value", "expected"),
    [
        *(
            ("read_number", value, 12)
            for value in (12, "12", " 12.0\n", [" 12"], [[12]], [{"count": 12}], '"12"')
        ),
        *(("read_number", value, 1234.5) for value in ("$1,234.50", "1234.5 $", "1_234.5", "1.2345e3")),
        *(
            ("read_string", value, "a-1")
            for value in ("a-1", "a-1\n", ['"a-1"'], [["a-1"]], ["[", '  "a-1"', "]"])
        ),
        *(
            ("read_names", value, ["a", "b"])
            for value in ("a, b", ["a\tb"], [["a"], ["b"]], [{"n": "a"}, {"n": "b"}])
        ),
        *(
            ("read_numbers", value, [1, 2.5])
            for value in ("1, 2.5", "1,2.5", ["1", "2.5"], [[1], [2.5]], "[1, 2.5]")
        ),
        *(("read_dict", value, {"a": 1}) for value in ({"a": 1}, [["a", 1]], '{"a": 1}', ["{'a':", "1}"])),
    ],
)
def test_readers_parse_values_in_common_formats(reader: str, value: object, expected: object) -> None:
    assert getattr(COMMON, reader)({"answer": value}, "answer") == expected


@pytest.mark.parametrize("value", [10, "10", "10 min", "10min", "10.0 Minutes", [["10 minutes"]]])
def test_read_number_accepts_expected_unit(value: object) -> None:
    assert COMMON.read_number({"answer": value}, "answer", COMMON.MINUTES_UNIT) == 10


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("10 min", "without a unit"),
        ("about 3 %", "without a unit"),
        ("12,5", "decimal point"),
        ("0,125", "decimal point"),
        ("...", "`...`"),
        ("many", "That's a string"),
        ("nan", "That's a string"),
        ('ERROR:  relation "order1" does not exist', "Is it an error message?"),
        ([3, 4], "Which one"),
    ],
)
def test_read_number_explains_why_value_is_not_number(value: object, expected: str) -> None:
    with pytest.raises(Mistake) as raised:
        COMMON.read_number({"answer": value}, "answer")
    assert raised.value.name == "not-a-number"
    assert expected in raised.value.explanation
    assert repr(value) in raised.value.seen


@pytest.mark.extended
def test_require_cluster_detects_rename_and_suggests_working_fix() -> None:
    with start_local_region() as region:
        view, name = RegionView.from_home(region.home), region.create_cluster(0, prefix="tickets")
        region.rds.modify_db_cluster(
            DBClusterIdentifier=name, NewDBClusterIdentifier="office", ApplyImmediately=True
        )
        with pytest.raises(Mistake, match=f"`{name}` is called `office` now") as raised:
            COMMON.require_cluster(view, name)
        with pytest.raises(Mistake, match="no-cluster"):
            COMMON.require_cluster(view, "never-made")
        region.wait_available("office")
        exec(raised.value.explanation.split("`")[1], {"rds": region.rds})
        assert COMMON.require_cluster(view, name)["DBClusterIdentifier"] == name


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
@pytest.mark.parametrize("lesson", LESSONS)
def test_slips_pass_or_get_accurate_mistake(
    lesson: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An answer's second run may break the region, so this also shows that an earlier failure costs no points."""
    monkeypatch.setenv(slips.OUTPUT_VARIABLE, str(tmp_path / "verdicts"))
    results = grade_lesson(lesson, plugin=slips.__name__)
    assert [(result.exercise, result.seen) for result in results if not result.passed] == []
    verdicts = [json.loads(line) for line in (tmp_path / "verdicts").read_text().splitlines()]
    for slip in (slips.CLUSTER_RENAMED, slips.RUN_TWICE):
        tried = [verdict["exercise"] for verdict in verdicts if verdict["slip"] == slip]
        assert sorted(tried) == sorted(LESSONS[lesson].exercises)
    assert [verdict for verdict in verdicts if not is_accurate(verdict)] == []


def is_accurate(verdict: dict[str, Any]) -> bool:
    exercise, name = verdict["exercise"], verdict["name"]
    if verdict["slip"] in slips.CONSTANT_SLIPS:
        return exercise in OPTIONAL_VARIABLES if verdict["passed"] else name != CHECK_CRASHED
    if verdict["passed"]:
        return True
    if verdict["slip"] == slips.CLUSTER_RENAMED:
        return bool(name == "renamed")
    if verdict["slip"] == slips.RUN_TWICE:
        blamed = {CHECK_CRASHED, *LESSONS[exercise[:2]][exercise].wrong}
        return name not in blamed - SECOND_RUN_MISTAKES.get(exercise, set())
    return (
        name in FORMAT_MISTAKES | EXERCISE_FORMAT_MISTAKES.get(exercise, set())
        and verdict["variable"] in verdict["seen"]
    )
