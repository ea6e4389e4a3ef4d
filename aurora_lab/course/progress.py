"""Records what a learner has solved, in a plain text file in the home, with one line for each thing that happened.

    05.1 passed 2026-03-04T05:06:07.000Z
    05.1 known 2026-03-07T08:00:00.000Z       its question came back, and the answer was right
    05.1 slipped 2026-03-18T08:00:00.000Z     or it wasn't
    05 begun anew 2026-03-20T05:06:07.000Z

Lines are only ever added, so that two programs can write at once and nothing is lost. A lesson that was begun
anew counts from there. Lines that cannot be understood are left alone; so do earlier releases with those of questions.
A power cut may leave half a line, or zeros: what was written behind them counts.
"""

from __future__ import annotations

import inspect
import json
import os
import re
import secrets
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from numbers import Integral, Real
from pathlib import Path
from typing import Any

from filelock import FileLock

from aurora_lab.course.cards import Card, Mood
from aurora_lab.course.places import Entry
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

PROGRESS = "progress.txt"
HEAD = "# What you have solved in aurora-lab. Lines are added; delete one to have it open again.\n"
PASSED, ANEW = "passed", "begun anew"
KNOWN, SLIPPED = "known", "slipped"
CUT = r"[\s\0\ufeff]*(?:\d[\d.]*\s?[a-z ]*[\d:T.-]*?)?"
"""What may stand before a line's own text: blanks, or a line that a crash has cut."""


class Progress:
    """The file of one home."""

    def __init__(self, home: Home) -> None:
        self.path = home.folder / PROGRESS

    def done(self) -> dict[str, str]:
        """When each solved exercise was solved first, by its id."""
        return {name: events[0][1] for name, events in self.history().items()}

    def history(self) -> dict[str, list[tuple[str, str]]]:
        """What happened to each solved exercise, and when: first `passed`, then `known` and `slipped`."""
        found: dict[str, list[tuple[str, str]]] = {}
        try:
            lines = self.path.read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError:
            # Others report an unreadable home better.
            return found
        for line in lines:
            if match := re.fullmatch(rf"{CUT}(\d\d\.\d+)\s+{PASSED}\b\s*(\S*)\s*", line):
                found.setdefault(match[1], [(PASSED, match[2])])
            elif match := re.fullmatch(rf"{CUT}(\d\d\.\d+)\s+({KNOWN}|{SLIPPED})\b\s*(\S*)\s*", line):
                if match[1] in found:
                    found[match[1]].append((match[2], match[3]))
            elif match := re.fullmatch(rf"{CUT}(\d\d)\s+{ANEW}\b.*", line):
                found = {
                    name: events for name, events in found.items() if not name.startswith(f"{match[1]}.")
                }
        return found

    def passed(self, exercise: str) -> None:
        """Note that an exercise is solved, once. Raises OSError."""
        if exercise not in self.done():
            self._add(f"{exercise} {PASSED} {iso_timestamp()}")

    def asked(self, exercise: str, known: bool, now: datetime | None = None) -> None:
        """Note how the answer to an exercise's question was. Raises OSError."""
        self._add(f"{exercise} {KNOWN if known else SLIPPED} {iso_timestamp(now)}")

    def begin_anew(self, lesson: str) -> None:
        """Nothing of a lesson counts as solved from now on. Raises OSError."""
        if any(name.startswith(f"{lesson}.") for name in self.done()):
            self._add(f"{lesson} {ANEW} {iso_timestamp()}")

    def _add(self, line: str) -> None:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        with self.path.open("ab+") as file:
            before = HEAD if file.seek(0, os.SEEK_END) == 0 else ""
            if not before:
                file.seek(-1, os.SEEK_END)
                before = "" if file.read() == b"\n" else "\n"
            # One write: a line of another program does not get into the middle of it.
            file.write(f"{before}{line}\n".encode())


def progress_card(entries: Sequence[Entry], progress: Progress) -> Card:
    """Each lesson, and how much of it is done."""
    done = progress.done()
    rows = []
    solved = total = 0
    for entry in entries:
        here = len(entry.exercises) - len(entry.left(done))
        solved, total = solved + here, total + len(entry.exercises)
        marks = "".join("●" if name in done else "○" for name in entry.exercises)
        rows.append((f"{entry.number} {entry.title}", f"{marks} {here} of {len(entry.exercises)}"))
    after = following(entries, done)
    rows.append(("", f"Next is {after}." if after else "You've solved everything."))
    mood = Mood.NOTE if after else Mood.PASS
    return Card(mood, f"{solved} of {total} exercises solved", tuple(rows))


def how_far(entry: Entry, done: Mapping[str, str]) -> str:
    """How much of a lesson is done, and what is next."""
    left, due = entry.left(done), entry.due(done)
    solved = f"{len(entry.exercises) - len(left)} of {len(entry.exercises)} exercises solved."
    if due:
        return f"{solved} Next is {due[0]}."
    listed = " and ".join(filter(None, (", ".join(left[:-1]), *left[-1:])))
    rest = f"; {listed} can wait" if left else ""
    return f"{solved} The lesson is done{rest}."


def following(entries: Sequence[Entry], done: Mapping[str, str]) -> str | None:
    """The next exercise to do: in the lesson worked on last, then in those after it, then in any other."""
    last = max(reversed(list(done)), key=lambda name: done[name], default="").partition(".")[0]
    at = next((place for place, entry in enumerate(entries) if entry.number == last), 0)
    in_turn = (*entries[at:], *entries[:at])
    # Exercises for those who have time come after everything else.
    due = (name for entry in in_turn for name in entry.due(done))
    return next(due, None) or next((name for entry in in_turn for name in entry.left(done)), None)


# What a learner has done in one lesson: predictions, evidence, hints seen, tries, passes. One file a lesson.

MAX_BYTES = 64_000
"""The longest evidence of one exercise, as JSON."""
LOCK_SECONDS = 10.0


class NotPlainError(Exception):
    """Evidence that is not plain data; the message says what would be."""


def plain(value: Any, name: str) -> Any:
    """`value` as JSON values: text, numbers, lists, dictionaries. Raises NotPlainError."""
    found = _plain(value, name)
    if len(json.dumps(found)) > MAX_BYTES:
        raise NotPlainError(f"`{name}` is longer than {MAX_BYTES // 1000} kB.")
    return found


def _plain(value: Any, name: str, depth: int = 0) -> Any:
    if depth > 8:
        raise NotPlainError(f"`{name}` is nested too deeply.")
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, Integral):  # numpy's
        return int(value)
    if isinstance(value, Real | Decimal):  # and fractions
        return float(value)
    if isinstance(value, Mapping):
        return {str(key): _plain(item, name, depth + 1) for key, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [_plain(item, name, depth + 1) for item in value]
    if inspect.iscoroutine(value):
        raise NotPlainError(f"`{name}` holds a call that hasn't run yet. Write `await` in front of it.")
    raise NotPlainError(
        f"`{name}` holds a {type(value).__name__}. Give text (in quotes), numbers, lists or dictionaries of these."
    )


class LessonRecord:
    """The record of one lesson, kept in the region's home beside the state that it belongs to."""

    def __init__(self, home: Home, lesson: str) -> None:
        self.path = home.folder / "course" / f"lesson-{lesson}.json"

    def entry(self, exercise: str) -> dict[str, Any]:
        """What is recorded of an exercise: prediction, evidence, tries, hints, passed."""
        found = self._read().get(exercise)
        return found if isinstance(found, dict) else {}

    def all(self) -> dict[str, dict[str, Any]]:
        return {name: item for name, item in self._read().items() if isinstance(item, dict)}

    def is_worked_in(self) -> bool:
        """Whether the learner did something in the lesson. A checkpoint leaves only values behind."""
        return any(entry.keys() - {"evidence"} for entry in self.all().values())

    def predict(self, exercise: str, letter: str) -> str:
        """Commit to a prediction; the first one stays. Returns the one that stands."""
        return str(self._change(exercise, lambda item: item.setdefault("prediction", letter)))

    def answer(self, exercise: str, evidence: Mapping[str, Any]) -> None:
        self._change(exercise, lambda item: item.setdefault("evidence", {}).update(evidence))

    def failed(self, exercise: str, mistake: str) -> None:
        def count(item: dict[str, Any]) -> None:
            item["tries"] = item.get("tries", 0) + 1
            item["mistakes"] = Counter(item.get("mistakes", {})) + Counter([mistake])
            item["last"] = {"mistake": mistake, "at": iso_timestamp()}

        self._change(exercise, count)

    def passed(self, exercise: str) -> None:
        """Note the first pass."""
        self._change(exercise, lambda item: item.setdefault("passed", iso_timestamp()))

    def hint(self, exercise: str, count: int) -> int:
        """The number (from 0) of the hint to show now."""

        def step(item: dict[str, Any]) -> int:
            item["hints"] = min(int(item.get("hints", 0)) + 1, count)
            return int(item["hints"]) - 1

        return int(self._change(exercise, step))

    def tries(self, exercise: str) -> int:
        found = self.entry(exercise).get("tries", 0)
        return found if isinstance(found, int) else 0

    def forget(self, exercise: str) -> None:
        """Let an exercise begin anew, but with its prediction."""

        def clear(item: dict[str, Any]) -> None:
            for name in set(item) - {"prediction"}:
                del item[name]

        self._change(exercise, clear)

    def set_aside(self, stamp: str) -> Path | None:
        """Rename the record, so that the lesson begins anew; returns the new path, or None if there is no record."""
        kept = self.path.with_suffix(f".{stamp}.json")
        try:
            self.path.rename(kept)
        except FileNotFoundError:
            return None
        return kept

    def _change(self, exercise: str, change: Any) -> Any:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        # A notebook and `aurora-lab watch` may both write.
        with FileLock(self.path.with_suffix(".lock"), timeout=LOCK_SECONDS):
            everything = self._read()
            entry = everything.get(exercise)
            if not isinstance(entry, dict):
                entry = everything[exercise] = {}
            result = change(entry)
            temporary = self.path.with_suffix(f".{secrets.token_hex(4)}")
            with temporary.open("w") as file:
                file.write(json.dumps(everything, indent=1))
                file.flush()
                # After a power cut there is the old record or the new one, and not an empty file.
                os.fsync(file.fileno())
            temporary.replace(self.path)
        return result

    def _read(self) -> dict[str, Any]:
        try:
            found = json.loads(self.path.read_bytes())
        except (FileNotFoundError, ValueError):
            # A record that cannot be read is begun anew: it holds nothing that the region does not show.
            return {}
        return found if isinstance(found, dict) else {}
