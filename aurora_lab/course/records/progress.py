"""Records which exercises a learner has solved, in a text file in the home with one line for each event.

    05.1 passed 2026-03-04T05:06:07.000Z
    05.1 known 2026-03-07T08:00:00.000Z       a review question was answered correctly
    05.1 slipped 2026-03-18T08:00:00.000Z     a review question was answered incorrectly
    05 begun anew 2026-03-20T05:06:07.000Z    the lesson was reset, so its earlier lines no longer count
    path half-day chosen 2026-03-21T05:06:07.000Z

The file is append-only, so two programs can write at once without losing anything. Unrecognized lines are ignored.
A power cut may leave half a line or NUL bytes. Text appended
after them is still read.
"""

import os
import re
from collections.abc import Collection, Mapping
from datetime import datetime

from aurora_lab.common.home import Home
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.places import Catalog, CatalogEntry, find_places
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

SolvedAt = Mapping[str, str]
"""The time of each solved exercise's first pass, by exercise id."""

PROGRESS = "progress.txt"
FILE_HEADER = (
    "# What you have solved in aurora-lab. Lines are only appended. Delete a line to mark its exercise as "
    "unsolved.\n"
)
PASSED = "passed"
RESET = "begun anew"
REMEMBERED = "known"
FORGOTTEN = "slipped"
TORN_PREFIX = r"[\s\0\ufeff]*(?:\d[\d.]*\s?[a-z ]*[\d:T.-]*?)?"
"""Matches what may precede a line's text: whitespace, NUL bytes, or a line that a crash cut short."""


class ProgressLog:
    """The progress file of one home."""

    def __init__(self, home: Home) -> None:
        self.path = home.folder / PROGRESS

    def solved_exercises(self) -> SolvedAt:
        """Return the time of each solved exercise's first pass, by exercise id."""
        return {name: events[0][1] for name, events in self.history().items()}

    def history(self) -> dict[str, list[tuple[str, str]]]:
        """Return each solved exercise's (event, time) pairs: first "passed", then any "known" and "slipped"."""
        by_exercise: dict[str, list[tuple[str, str]]] = {}
        for line in self._read_lines():
            if match := re.fullmatch(rf"{TORN_PREFIX}(\d\d\.\d+)\s+{PASSED}\b\s*(\S*)\s*", line):
                by_exercise.setdefault(match[1], [(PASSED, match[2])])
            elif match := re.fullmatch(
                rf"{TORN_PREFIX}(\d\d\.\d+)\s+({REMEMBERED}|{FORGOTTEN})\b\s*(\S*)\s*", line
            ):
                if match[1] in by_exercise:
                    by_exercise[match[1]].append((match[2], match[3]))
            elif match := re.fullmatch(rf"{TORN_PREFIX}(\d\d)\s+{RESET}\b.*", line):
                by_exercise = {
                    name: events
                    for name, events in by_exercise.items()
                    if not name.startswith(f"{match[1]}.")
                }
        return by_exercise

    def chosen_path(self) -> LearningPath | None:
        """Return the path that the learner chose last, if any."""
        chosen = (
            re.fullmatch(rf"{TORN_PREFIX}path (\S+) chosen\b.*", line) for line in self._read_lines()[::-1]
        )
        paths = find_places().course.paths
        return next((paths[match[1]] for match in chosen if match and match[1] in paths), None)

    def followed_path(self, catalog: Catalog) -> LearningPath | None:
        """Return the chosen path or, without a choice, the first one that has all that the learner has solved."""
        begun = {name.partition(".")[0] for name in self.solved_exercises()}
        available = {entry.number for entry in catalog}
        fitting = (
            path
            for path in find_places().course.paths.values()
            if set() < begun.difference(path.alternatives.values()) <= set(path.lessons) <= available
        )
        return self.chosen_path() or next(fitting, None)

    def record_path(self, path: LearningPath) -> None:
        """Record the learner's choice of a path. Raises OSError."""
        if path != self.chosen_path():
            self._append_line(f"path {path.id} chosen {iso_timestamp()}")

    def record_pass(self, exercise: str) -> None:
        """Record that an exercise is solved, unless it is recorded already. Raises OSError."""
        if exercise not in self.solved_exercises():
            self._append_line(f"{exercise} {PASSED} {iso_timestamp()}")

    def record_review(self, exercise: str, is_correct: bool, now: datetime | None = None) -> None:
        """Record whether the learner knew the answer to a review question. Raises OSError."""
        self._append_line(f"{exercise} {REMEMBERED if is_correct else FORGOTTEN} {iso_timestamp(now)}")

    def reset_lesson(self, lesson: str) -> None:
        """Mark all exercises of a lesson as unsolved. Raises OSError."""
        if any(name.startswith(f"{lesson}.") for name in self.solved_exercises()):
            self._append_line(f"{lesson} {RESET} {iso_timestamp()}")

    def _read_lines(self) -> list[str]:
        try:
            return self.path.read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError:
            # Other code reports an unreadable home with a better message.
            return []

    def _append_line(self, line: str) -> None:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        with self.path.open("ab+") as file:
            prefix = FILE_HEADER if file.seek(0, os.SEEK_END) == 0 else ""
            if not prefix:
                file.seek(-1, os.SEEK_END)
                prefix = "" if file.read() == b"\n" else "\n"
            # Use a single write, so that another program's line can't be interleaved.
            file.write(f"{prefix}{line}\n".encode())


def count_required(entries: Catalog, solved_at: SolvedAt) -> tuple[int, int]:
    """Return how many required exercises are solved, and how many there are."""
    required = [name for entry in entries for name in entry.unsolved_required(())]
    return sum(name in solved_at for name in required), len(required)


def format_marks(entry: CatalogEntry, solved_at: SolvedAt) -> str:
    """Return a circle for each required exercise, and the count. Optional ones appear only once they are solved."""
    marks = "".join("●" if name in solved_at else "○" for name in entry.unsolved_required(()))
    extras = len(entry.optional_exercises & solved_at.keys())
    return f"{marks} {marks.count('●')} of {len(marks)}{f', and {extras} optional' if extras else ''}"


def list_skipped(entries: Catalog, solved: Collection[str]) -> list[str]:
    return [
        name
        for entry in entries
        for name in entry.unsolved_required(solved)
        if name not in entry.upcoming(solved)
    ]


def alternative_lesson(lesson: CatalogEntry, path: LearningPath | None) -> str:
    """Return the number of the lesson that can replace `lesson` on the path, or ""."""
    return path.alternatives.get(lesson.number, "") if path else ""


def next_exercise(entries: Catalog, solved_at: SolvedAt, path: LearningPath | None = None) -> str | None:
    """Return the next exercise to do. Search the most recent lesson, then later ones, then earlier ones.

    A skipped exercise is never next. On a short `path`, neither is an optional one, so the result is None at its end.
    """
    is_short_path = path is not None and not path.has_all_lessons
    if path:
        entries = path.select(entries, solved_at)
    last = max(reversed(list(solved_at)), key=lambda name: solved_at[name], default="").partition(".")[0]
    start = next((index for index, entry in enumerate(entries) if entry.number == last), 0)
    rotated = (*entries[start:], *entries[:start])
    # Optional exercises come after all others.
    candidates = [name for entry in rotated for name in entry.upcoming(solved_at)]
    if not is_short_path:
        candidates += [
            name
            for entry in rotated
            for name in entry.unsolved(solved_at)
            if name in entry.optional_exercises
        ]
    return next(iter(candidates), None)
