"""Stores which of a lesson's cells have run, so that they can be undone or resumed after a kernel restart."""

import json
import time
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.changes import Change, read_changes
from aurora_lab.common.home import Home

REPLAY_ROLE = "replay"


@dataclass(slots=True)
class CellRun:
    """The latest run of a given cell or an answer cell."""

    cell_id: str
    role: str
    exercise: str
    source: str
    start: str
    """The id of the region's savepoint from before the run."""
    changes_region: bool = True
    """Whether it changed the region, the lesson's files or its connections."""
    opens_sessions: bool = False
    """Whether it left database connections open. A rollback ends them, so the cell has to run again."""
    closes_sessions: bool = False
    """Whether it closed a connection of an earlier cell, which then has to run again."""
    connected_since: str = ""
    """If it left connections that only cells can open again: when the first of those cells began."""
    clients: dict[str, str] = field(default_factory=dict)
    """The background clients that a scenario can start again by itself, by its variable, encoded like `values`."""
    clock_scale: float = 0.0
    values: dict[str, str] = field(default_factory=dict)
    """The plain values that it assigned, pickled and in base64."""
    environment: dict[str, str] = field(default_factory=dict)
    """The environment variables that it set."""
    files: dict[str, list[str | None]] = field(default_factory=dict)
    """The content of the files that it changed, before and after."""
    workload_tables: list[str] = field(default_factory=list)
    """The tables to which the lesson's background clients write."""
    period: list[str] = field(default_factory=list)
    """When it began and ended, in ISO 8601. It is empty until it has ended."""
    has_failed: bool = False
    was_interrupted: bool = False
    first_clock_scale: float = 0.0
    """The clock's scale before the lesson began. Only its first run has it."""
    user_changes: Sequence[Sequence[str]] = ()
    """The changes of a cell that the learner added. The region takes them for work outside the lesson."""
    is_replayed: bool = False
    """Whether a checkpoint ran it, so that it says nothing about the learner's answer."""

    @property
    def leaves_connections(self) -> bool:
        """Whether it left connections that only cells can open again."""
        return bool(self.connected_since)

    def began_at(self, time: str) -> bool:
        return self.period[:1] == [time]


def list_changes_of_added_cells(runs: Iterable[CellRun]) -> set[Change]:
    return {change for run in runs for change in read_changes(run.user_changes)}


def journal_path(home: Home, lesson: str) -> Path:
    """The file exists from the start of a try until the lesson is reset."""
    return home.folder / "course" / f"runs-{lesson}.json"


def read_journal(home: Home, lesson: str) -> list[CellRun]:
    """Return the runs in order. The journal is a cache, so an unreadable one is empty."""
    try:
        runs = json.loads(journal_path(home, lesson).read_bytes())
        return [CellRun(**{name: run[name] for name in run.keys() & CellRun.__slots__}) for run in runs]
    except OSError, ValueError, TypeError, AttributeError:
        return []


def read_latest_journal(home: Home) -> list[CellRun]:
    """Return the runs of the lesson in which a cell has run last."""
    paths = journal_path(home, "").parent.glob("runs-[0-9][0-9].json")
    latest = max(paths, key=lambda path: path.stat().st_mtime_ns, default=None)
    return read_journal(home, latest.stem[-2:]) if latest else []


def write_journal(home: Home, lesson: str, runs: list[CellRun]) -> None:
    path = journal_path(home, lesson)
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, json.dumps([asdict(run) for run in runs]), mode=0o600)


def start_journal_after_replay(home: Home, last_exercise: str, connected_since: str = "") -> None:
    """Start the journal with a placeholder for the replayed cells. Its savepoint deliberately doesn't exist.

    Without it, going back to one of those cells would restore the state after the replay.
    """
    cell_id = f"answer-{last_exercise.replace('.', '-')}"
    run = CellRun(
        cell_id, REPLAY_ROLE, last_exercise, "", str(time.time_ns()), connected_since=connected_since
    )
    write_journal(home, last_exercise.partition(".")[0], [run])
