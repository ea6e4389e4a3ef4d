"""A learner's record: predictions stand, hints come one by one, evidence is plain data."""

from __future__ import annotations

from collections import Counter
from decimal import Decimal
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from aurora_lab.course.lesson_record import InvalidEvidenceError, LessonRecord, to_json_evidence
from aurora_lab.emulator.controlplane.home import Home


@pytest.fixture
def record(tmp_path: Path) -> LessonRecord:
    return LessonRecord(Home(tmp_path), "99")


def test_the_first_prediction_stands(record: LessonRecord) -> None:
    assert record.record_prediction("99.1", "b") == "b"
    assert record.record_prediction("99.1", "a") == "b"
    assert LessonRecord(Home(record.path.parents[1]), "99").entry("99.1") == {"prediction": "b"}


def test_hints_come_one_by_one_and_the_last_stays(record: LessonRecord) -> None:
    assert [record.advance_hint("99.1", 3) for _ in range(5)] == [0, 1, 2, 2, 2]


def test_evidence_is_kept_beside_what_there_is(record: LessonRecord) -> None:
    record.record_evidence("99.1", {"a": 1, "b": 2})
    record.record_evidence("99.1", {"b": None})
    assert record.entry("99.1")["evidence"] == {"a": 1, "b": None}


def test_a_pass_is_noted_once_and_survives_later_failures(record: LessonRecord) -> None:
    record.record_pass("99.1")
    first = record.entry("99.1")["passed"]
    record.record_failure("99.1", "later")
    record.record_pass("99.1")
    assert record.entry("99.1")["passed"] == first
    assert record.entry("99.1")["mistakes"] == {"later": 1}


@pytest.mark.parametrize("text", ["", "{", "[]", '{"99.1": 3}', "\0\0"])
def test_a_damaged_record_is_begun_anew(record: LessonRecord, text: str) -> None:
    record.path.parent.mkdir(parents=True)
    record.path.write_text(text)
    assert record.entry("99.1") == {}
    record.record_failure("99.1", "x")
    assert record.failure_count("99.1") == 1


def test_plain_data_passes() -> None:
    value = {"n": Counter("aab"), "t": (1, 2.5, None, True), "s": {"x"}}
    assert to_json_evidence(value, "v") == {"n": {"a": 2, "b": 1}, "t": [1, 2.5, None, True], "s": ["x"]}


def test_any_kind_of_number_is_one() -> None:
    found = to_json_evidence([Fraction(27_378, 780), Decimal("0.5"), np.int64(7), np.float32(0.5), True], "x")
    assert found == [35.1, 0.5, 7, 0.5, True]
    assert [type(item) for item in found] == [float, float, int, float, bool]


def test_a_forgotten_await_is_named() -> None:
    async def measure() -> int:
        return 1

    forgotten = measure()
    with pytest.raises(InvalidEvidenceError, match="`await`"):
        to_json_evidence(forgotten, "v")
    forgotten.close()


def test_what_is_not_plain_is_named() -> None:
    deep: list[object] = []
    deep.append(deep)
    for value, why in (
        (object(), "holds a object"),
        (deep, "nested too deeply"),
        ("x" * 70_000, "longer than"),
    ):
        with pytest.raises(InvalidEvidenceError, match=why):
            to_json_evidence(value, "v")
