"""Stores which exercises each lesson's latest replay has solved, because their checks then pass without the learner."""

import json
from collections.abc import Collection, Iterable

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client


class ReplayRecord:
    """The exercises that replays solved, valid while one of their databases exists. Raises RegionError and OSError."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._path = home.folder / "course" / "replay.json"

    def record(self, lesson: str, exercises: Collection[str]) -> None:
        """Replace the lesson's entries, and keep those of other lessons."""
        solved, earlier = self._read()
        solved = {name for name in solved if name.partition(".")[0] != lesson}
        databases = [
            name for name, owner in self._fetch_owners().items() if owner == lesson or name in earlier
        ]
        self._write([*solved, *exercises], databases)

    def discard(self, exercises: Iterable[str]) -> None:
        """Record that these exercises' solutions have been undone."""
        solved, databases = self._read()
        if (remaining := solved.difference(exercises)) != solved:
            self._write(remaining, databases)

    def _write(self, exercises: Iterable[str], databases: Iterable[str]) -> None:
        self._path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(self._path, json.dumps({"exercises": [*exercises], "databases": [*databases]}))

    def has_solved(self, exercise: str) -> bool:
        exercises, databases = self._read()
        if exercise not in exercises:
            return False
        owners = self._fetch_owners()
        return any(owners.get(name) == exercise.partition(".")[0] for name in databases)

    def _fetch_owners(self) -> dict[str, str]:
        return dict(client.call_lab_api(self._home, "savepoints", {"action": "creators"}))

    def _read(self) -> tuple[set[str], set[str]]:
        try:
            content = json.loads(self._path.read_bytes())
            return set(content["exercises"]), set(content["databases"])
        except FileNotFoundError, ValueError, TypeError, KeyError:
            return set(), set()
