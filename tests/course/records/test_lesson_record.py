"""Tests a learner's record of a lesson, and the conversion of evidence to JSON."""

from collections import Counter
from decimal import Decimal
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.records.lesson_record import InvalidEvidenceError, LessonRecord, to_json_evidence


@pytest.fixture
def record(tmp_path: Path) -> LessonRecord:
    return LessonRecord(Home(tmp_path), "99")


def test_second_prediction_does_not_replace_first(record: LessonRecord) -> None:
    assert record.record_prediction("99.1", "b") == "b"
    assert record.record_prediction("99.1", "a") == "b"
    assert LessonRecord(Home(record.path.parents[1]), "99").entry("99.1") == {"prediction": "b"}


def test_advance_hint_counts_up_and_stops_at_last_hint(record: LessonRecord) -> None:
    assert [record.advance_hint("99.1", 3) for _ in range(5)] == [0, 1, 2, 2, 2]


def test_record_evidence_merges_with_existing_evidence(record: LessonRecord) -> None:
    record.record_evidence("99.1", {"a": 1, "b": 2})
    record.record_evidence("99.1", {"b": None})
    assert record.entry("99.1")["evidence"] == {"a": 1, "b": None}


def test_first_pass_time_survives_later_failures_and_passes(record: LessonRecord) -> None:
    record.record_pass("99.1")
    first = record.entry("99.1")["passed"]
    record.record_failure("99.1", "later")
    record.record_pass("99.1")
    assert record.entry("99.1")["passed"] == first
    assert record.entry("99.1")["mistakes"] == {"later": 1}


@pytest.mark.parametrize("text", ["", "{", "[]", '{"99.1": 3}', "\0\0"])
def test_corrupt_record_is_treated_as_empty(record: LessonRecord, text: str) -> None:
    record.path.parent.mkdir(parents=True)
    record.path.write_text(text)
    assert record.entry("99.1") == {}
    record.record_failure("99.1", "x")
    assert record.failure_count("99.1") == 1


def test_to_json_evidence_converts_counters_tuples_and_sets() -> None:
    value = {"n": Counter("aab"), "t": (1, 2.5, None, True), "s": {"x"}}
    assert to_json_evidence(value, "v") == {"n": {"a": 2, "b": 1}, "t": [1, 2.5, None, True], "s": ["x"]}


def test_to_json_evidence_converts_fraction_decimal_and_numpy_numbers() -> None:
    converted = to_json_evidence(
        [Fraction(27_378, 780), Decimal("0.5"), np.int64(7), np.float32(0.5), True], "x"
    )
    assert converted == [35.1, 0.5, 7, 0.5, True]
    assert [type(item) for item in converted] == [float, float, int, float, bool]


def test_to_json_evidence_of_coroutine_suggests_await() -> None:
    async def measure() -> int:
        return 1

    coroutine = measure()
    with pytest.raises(InvalidEvidenceError, match="`await`"):
        to_json_evidence(coroutine, "v")
    coroutine.close()


def test_to_json_evidence_rejects_objects_cycles_and_long_strings() -> None:
    cycle: list[object] = []
    cycle.append(cycle)
    for value, message in (
        (object(), "holds a object"),
        (cycle, "nested too deeply"),
        ("x" * 70_000, "longer than"),
    ):
        with pytest.raises(InvalidEvidenceError, match=message):
            to_json_evidence(value, "v")
