"""Records what a check reads from a region, and replays it, so that a check can be tested in a millisecond.

A lesson's recording is compressed JSON. `cases` has an entry for each answer: its evidence, and the responses to each
call of the check, in order. They are indexes into `values`, because most answers see the same ones.
"""

import dataclasses
import hashlib
import json
import lzma
import pkgutil
import time
from datetime import datetime
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import cache, partial
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from support import TESTS_FOLDER

SOLUTION = "solution"
"""The name of the right answer's case. The others have the names of their mistakes."""
DIAGNOSTICS = ("problems", "security_group_problems", "resources_in_transition")
"""`run_check` calls these after a mistake, outside the recorded check."""
TYPES = {
    "RegionGoneError": RegionGoneError,
    "tuple": tuple,
    "set": set,
    "Fraction": Fraction,
    "Decimal": Decimal,
    "datetime": datetime.fromisoformat,
}


def path_of(lesson: str) -> Path:
    return TESTS_FOLDER / "lessons" / "recordings" / f"{lesson}.json.xz"


def digest(source: str) -> str:
    return hashlib.sha256(source.encode()).hexdigest()[:8]


def encode(value: Any) -> Any:
    """Return a value as JSON data. What JSON lacks becomes `{"$": type, "value": …}`."""
    kind = type(value).__name__
    if isinstance(value, dict):
        return {key: encode(item) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(encode, value))
    if isinstance(value, SqlError):
        value = [value.sqlstate, str(value)]
    elif isinstance(value, Enum):
        kind, value = f"{type(value).__module__}:{kind}", {"value": value.value}
    elif dataclasses.is_dataclass(value):
        kind = f"{type(value).__module__}:{kind}"
        value = {field.name: encode(getattr(value, field.name)) for field in dataclasses.fields(value)}
    elif kind in TYPES:
        value = list(map(encode, value)) if isinstance(value, tuple | set) else str(value)
    else:
        return value
    return {"$": kind, "value": value}


def decode(data: Any) -> Any:
    if isinstance(data, list):
        return list(map(decode, data))
    if not isinstance(data, dict):
        return data
    if "$" not in data:
        return {key: decode(item) for key, item in data.items()}
    kind, value = data["$"], decode(data["value"])
    if kind == SqlError.__name__:
        return SqlError(*value)
    return TYPES[kind](value) if kind in TYPES else pkgutil.resolve_name(kind)(**value)


class _ViewProxy:
    """Has the methods of a RegionView, and passes each call to `_call` with a key that identifies it."""

    def __init__(self, calls: dict[str, list[Any]], region: str = "") -> None:
        self.calls = calls
        self._region = region

    def in_region(self, region: str) -> _ViewProxy:
        proxy = object.__new__(type(self))
        vars(proxy).update(vars(self), _region=region)
        return proxy

    def __getattr__(self, name: str) -> Any:
        return partial(self._dispatch, getattr(RegionView, name).__name__)

    def _dispatch(self, method: str, *args: Any, **kwargs: Any) -> Any:
        arguments = json.dumps(encode([*args, *([kwargs] if kwargs else [])]))[1:-1]
        key = " ".join(f"{self._region} {method}({arguments})".replace("\\n", " ").split())
        response = self._call(key, method, args, kwargs)
        if isinstance(response, Exception):
            raise response
        return response


class RecordingView(_ViewProxy):
    def __init__(self, view: RegionView) -> None:
        super().__init__({})
        self._view = view

    def _call(self, key: str, method: str, args: Any, kwargs: Any) -> Any:
        view = self._view.in_region(self._region) if self._region else self._view
        try:
            response = getattr(view, method)(*args, **kwargs)
        except (SqlError, RegionGoneError) as error:
            response = error
        self.calls.setdefault(key, []).append(encode(response))
        return response


class ReplayView(_ViewProxy):
    """Returns the recorded responses to a call in order, and then repeats the last one."""

    def __init__(self, lesson: str, calls: dict[str, list[Any]]) -> None:
        super().__init__(calls)
        self._lesson = lesson

    def _call(self, key: str, method: str, _args: Any, _kwargs: Any) -> Any:
        if key not in self.calls:
            if method in DIAGNOSTICS:
                return []
            if method == "status" and any(f"{name}()" in self.calls for name in DIAGNOSTICS):
                return {"clusters": []}  # `run_check` looks up which clusters have the problems.
            fail_as_outdated(self._lesson, f"The recording has no response to {key}.")
        responses = self.calls[key]
        return decode(responses.pop(0) if len(responses) > 1 else responses[0])


@dataclasses.dataclass
class Case:
    evidence: Any
    calls: dict[str, list[Any]]
    source: str = ""
    """The digest of a wrong answer's cell."""
    at: float = dataclasses.field(default_factory=lambda: round(time.time(), 3))


def dumps(cases: dict[str, Case]) -> str:
    """Return a recording's text, with one line for each case and each value."""
    values: dict[str, int] = {}

    def index(value: Any) -> int:
        return values.setdefault(json.dumps(value, separators=(",", ":")), len(values))

    lines = []
    for name, case in cases.items():
        calls = [[index(key), *map(index, responses)] for key, responses in case.calls.items()]
        entry = {"at": case.at, "source": case.source, "evidence": index(case.evidence), "calls": calls}
        lines.append(f"{json.dumps(name)}: {json.dumps(entry, separators=(',', ':'))}")
    return '{"cases": {\n' + ",\n".join(lines) + '\n}, "values": [\n' + ",\n".join(values) + "\n]}\n"


@cache
def _read(lesson: str) -> Any:
    if not path_of(lesson).exists():
        fail_as_outdated(lesson, f"Lesson {lesson} has no recording.")
    return json.loads(lzma.decompress(path_of(lesson).read_bytes()))


def load_case(exercise: str, answer: str) -> Case:
    lesson = exercise.partition(".")[0]
    entry, values = _read(lesson)["cases"].get(f"{exercise} {answer}"), _read(lesson)["values"]
    if entry is None:
        fail_as_outdated(lesson, f"The recording lacks the answer `{answer}` of {exercise}.")
    calls = {values[key]: [values[index] for index in responses] for key, *responses in entry["calls"]}
    return Case(decode(values[entry["evidence"]]), calls, entry["source"], entry["at"])


def fail_as_outdated(lesson: str, reason: str) -> None:
    test = f"tests/lessons/test_lessons.py::test_wrong_answers_fail_with_their_own_mistakes[{lesson}]"
    pytest.fail(
        f"{reason}\nIf you meant to change that, record again:\n  uv run pytest --record '{test}'", False
    )
