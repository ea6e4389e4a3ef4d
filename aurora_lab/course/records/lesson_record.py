"""Stores a learner's predictions, evidence, hints, tries and passes, in one file for each lesson."""

import inspect
import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from decimal import Decimal
from numbers import Integral, Real
from pathlib import Path
from typing import Any

from filelock import FileLock

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.changes import Change
from aurora_lab.common.home import Home
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.records.migration import migrate_entry
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

MAX_EVIDENCE_BYTES = 64_000
"""The size limit for a piece of evidence, as JSON."""
LOCK_TIMEOUT_SECONDS = 10.0


class InvalidEvidenceError(Exception):
    """Evidence can't be stored as JSON. The message says what is accepted."""


def to_json_evidence(value: Any, name: str) -> Any:
    """Convert the variable `name` to JSON values: text, numbers, lists and dicts. Raises InvalidEvidenceError."""
    converted = _to_json_value(value, name)
    if len(json.dumps(converted)) > MAX_EVIDENCE_BYTES:
        raise InvalidEvidenceError(f"`{name}` is longer than {MAX_EVIDENCE_BYTES // 1000} kB.")
    return converted


def _to_json_value(value: Any, name: str, depth: int = 0) -> Any:
    if depth > 8:
        raise InvalidEvidenceError(f"`{name}` is nested too deeply.")
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, Integral):  # includes numpy's integers
        return int(value)
    if isinstance(value, Real | Decimal):  # includes fractions
        return float(value)
    if isinstance(value, datetime) and depth:  # as in boto3's responses
        return value.isoformat()
    if isinstance(value, Mapping):
        return {str(key): _to_json_value(item, name, depth + 1) for key, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [_to_json_value(item, name, depth + 1) for item in value]
    if inspect.iscoroutine(value):
        raise InvalidEvidenceError(
            f"`{name}` holds a call that hasn't run yet. Write `await` in front of it."
        )
    raise InvalidEvidenceError(
        f"`{name}` holds a {type(value).__name__}. Use text (in quotes), numbers, or lists or dictionaries of these."
    )


class LessonRecord:
    """A learner's work on one lesson. It is stored in the region's home, next to the state that it refers to."""

    def __init__(self, home: Home, lesson: str) -> None:
        self.lesson = lesson
        self.path = home.folder / "course" / f"lesson-{lesson}.json"

    def entry(self, exercise: str) -> Document:
        """Return an exercise's recorded prediction, evidence, tries, hints and pass."""
        return self.entries().get(exercise, {})

    def entries(self) -> dict[str, Document]:
        return {name: migrate_entry(entry) for name, entry in self._read().items() if isinstance(entry, dict)}

    def has_activity(self) -> bool:
        """Return whether the learner has worked on the lesson.

        What a checkpoint records doesn't count, because the learner hasn't done anything.
        """
        return any(entry.keys() - {"evidence"} for entry in self.entries().values())

    def record_prediction(self, exercise: str, letter: str) -> str:
        """Record a prediction unless there already is one. Return the one that counts."""
        with self._edit(exercise) as entry:
            return str(entry.setdefault("prediction", letter))

    def record_reveal(self, exercise: str) -> None:
        """Record that the answer to the prediction has been shown."""
        with self._edit(exercise) as entry:
            entry["revealed"] = True

    def record_surprise(self, exercise: str, text: str) -> None:
        with self._edit(exercise) as entry:
            entry["surprise"] = text

    def record_evidence(self, exercise: str, evidence: Mapping[str, Any]) -> None:
        with self._edit(exercise) as entry:
            entry.setdefault("evidence", {}).update(evidence)

    def record_failure(self, exercise: str, mistake: str, seen: str = "") -> None:
        with self._edit(exercise) as entry:
            entry["tries"] = entry.get("tries", 0) + 1
            entry["mistakes"] = Counter(entry.get("mistakes", {})) + Counter([mistake])
            entry["last"] = {"mistake": mistake, "at": iso_timestamp(), "seen": seen}

    def record_pass(self, exercise: str, seen: str = "") -> None:
        """Record the time of the first pass, and the time of the latest one with what its check saw."""
        with self._edit(exercise) as entry:
            entry["last_passed"] = iso_timestamp()
            entry.setdefault("passed", entry["last_passed"])
            entry["seen"] = seen

    def record_outside_work(self, exercise: str, changes: Sequence[Change]) -> None:
        """Record what had been done outside the notebook at a pass, so that the next exercise isn't blamed for it."""
        with self._edit(exercise) as entry:
            entry["outside"] = list(changes)

    def discard_unsolved_evidence(self) -> None:
        """After a checkpoint, these values may be a solution's, and `lab.resume()` would restore them."""
        for exercise in self.entries():
            with self._edit(exercise) as entry:
                if "passed" not in entry:
                    entry.pop("evidence", None)

    def advance_hint(self, exercise: str, hint_count: int) -> int:
        """Count a request for a hint, and return the index of the hint to show."""

        with self._edit(exercise) as entry:
            entry["hints"] = min(int(entry.get("hints", 0)) + 1, hint_count)
            return int(entry["hints"]) - 1

    def failure_count(self, exercise: str) -> int:
        count = self.entry(exercise).get("tries", 0)
        return count if isinstance(count, int) else 0

    def reset_exercise(self, exercise: str) -> None:
        """Clear an exercise's record, except for its prediction."""

        with self._edit(exercise) as entry:
            for name in set(entry) - {"prediction"}:
                del entry[name]

    def archive(self, timestamp: str) -> Path | None:
        """Rename the record, so that the lesson starts over. Return the new path, or None if there is no record."""
        archived = self.path.with_suffix(f".{timestamp}.json")
        try:
            self.path.rename(archived)
        except FileNotFoundError:
            return None
        return archived

    @contextmanager
    def _edit(self, exercise: str) -> Iterator[Document]:
        """Yield an exercise's entry, and then save it."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        # A notebook and `aurora-lab watch` may both write.
        with FileLock(self.path.with_suffix(".lock"), timeout=LOCK_TIMEOUT_SECONDS):
            entries = self._read()
            entry = entries.get(exercise)
            if not isinstance(entry, dict):
                entry = entries[exercise] = {}
            yield entry
            write_atomically(self.path, json.dumps(entries, indent=1), fsync=True)

    def _read(self) -> Document:
        try:
            # Start over if the record is damaged. Its exercises can be checked again against the region.
            return parse_json_object(self.path.read_bytes())
        except FileNotFoundError:
            return {}


def list_records(home: Home) -> list[LessonRecord]:
    paths = (home.folder / "course").glob("lesson-[0-9][0-9].json")
    return [LessonRecord(home, path.stem.removeprefix("lesson-")) for path in paths]


def latest_lesson(homes: Iterable[Home]) -> str:
    """Return the lesson that was worked on last in any of these homes, or ""."""
    changes = [
        (record.path.stat().st_mtime, record.lesson) for home in homes for record in list_records(home)
    ]
    return max(changes)[1] if changes else ""
