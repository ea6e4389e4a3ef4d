"""Stores the savepoints of all lessons, within limits of size.

    data/savepoints/LESSON/ID.json     a `Savepoint`
    data/savepoints/LESSON/ID.files    its `Copy`, if it has one. Savepoints without a change in between share the file
    data/savepoints/LESSON/chunks/     the content of the copied files

Savepoints are a cache. If one is missing or unreadable, a cell runs without a rollback.
"""

import json
import re
import shutil
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore, Entry, Manifest
from aurora_lab.emulator.controlplane.savepoints.resources import Resource
from aurora_lab.emulator.controlplane.savepoints.summary import Digest, Summary
from aurora_lab.emulator.controlplane.state.authors import Author
from aurora_lab.emulator.controlplane.store import Document

MAX_BYTES = 4 << 30
"""For all lessons together."""
MAX_INACTIVE_BYTES = 1 << 30
"""For the lessons that have no database left."""
MIN_FREE_BYTES = 1 << 30
INACTIVE_MARKER = "inactive"
SAVEPOINT_ID = re.compile(r"[0-9]{19}")


@dataclass(slots=True)
class Mark:
    """The databases' write positions and the lab's settings at one moment."""

    positions: dict[str, str]
    settings: Document
    deletions: dict[str, dict[str, int]] = field(default_factory=dict)
    """Each database's tables and other objects, with their counts of deleted rows."""
    outside_use_at: float = 0
    """When a program outside the lesson last used one of the databases."""
    at: float = field(default_factory=time.time)


@dataclass(slots=True)
class Savepoint:
    """The state before a cell's run. Changes between `end` and the next savepoint's `start` came from outside."""

    at: str
    summary: Summary
    start: Mark
    end: Mark | None = None
    """None while the cell runs, and if its kernel died."""
    statistics: dict[str, str] = field(default_factory=dict)
    """The servers' statistics files by data directory, compressed and in base64."""
    resources: list[Resource] = field(default_factory=list)
    """Set only if the savepoint made no copy, because it shares an earlier one."""
    authors: dict[str, Author] = field(default_factory=dict)
    log_sizes: dict[str, int] = field(default_factory=dict)
    """The sizes of the server logs, which may have grown since the copy was made."""


@dataclass(slots=True)
class Copy:
    resources: list[Resource]
    authors: dict[str, Author]
    needed: list[Resource]
    """The resources' dependencies that don't belong to the lesson."""
    serving: dict[str, list[str]]
    """The servers that accepted connections, by data plane."""
    files: Manifest


class LessonStorage:
    def __init__(self, data: Path, lesson: str) -> None:
        self.folder = data / "savepoints" / lesson
        self.folder.parent.mkdir(mode=0o700, exist_ok=True)
        self.folder.mkdir(exist_ok=True)
        self.chunks = ChunkStore(self.folder / "chunks", data)

    def list_ids(self) -> list[str]:
        """Return the ids, the oldest first."""
        return sorted(path.stem for path in self.folder.glob("*.json") if SAVEPOINT_ID.fullmatch(path.stem))

    def read(self, identifier: str) -> Savepoint | None:
        with suppress(OSError, ValueError, TypeError, KeyError):
            stored = json.loads((self.folder / f"{identifier}.json").read_bytes())
            summary = {key: Digest(*digest) for key, digest in stored["summary"].items()}
            end = stored["end"] and Mark(**stored["end"])
            resources = [Resource(*item) for item in stored.get("resources", ())]
            parsed = {
                "summary": summary,
                "start": Mark(**stored["start"]),
                "end": end,
                "resources": resources,
            }
            return Savepoint(**stored | parsed)
        return None

    def write(self, identifier: str, savepoint: Savepoint) -> None:
        write_atomically(self.folder / f"{identifier}.json", json.dumps(savepoint, default=_to_json))

    def has_copy(self, identifier: str) -> bool:
        return self._copy_path(identifier).exists()

    def read_copy(self, identifier: str) -> Copy | None:
        with suppress(OSError, ValueError, TypeError, KeyError):
            stored = json.loads(self._copy_path(identifier).read_bytes())
            return Copy(
                [Resource(*item) for item in stored.get("resources", ())],
                stored["authors"],
                [Resource(*item) for item in stored["needed"]],
                stored["serving"],
                {path: Entry(*entry) for path, entry in stored["files"].items()},
            )
        return None

    def write_copy(self, identifier: str, copy: Copy) -> None:
        write_atomically(self._copy_path(identifier), json.dumps(copy, default=_to_json))

    def share_copy(self, source: str, target: str) -> None:
        try:
            self._copy_path(target).hardlink_to(self._copy_path(source))
        except OSError:  # The file system has no hard links.
            shutil.copyfile(self._copy_path(source), self._copy_path(target))

    def keep_only(self, identifiers: Collection[str]) -> None:
        has_lost_content = False
        for path in self.folder.iterdir():
            if SAVEPOINT_ID.fullmatch(path.stem) and path.stem not in identifiers:
                has_lost_content |= path.suffix == ".files" and path.stat().st_nlink == 1
                path.unlink()
        if has_lost_content:
            self.remove_unused_chunks()

    def drop_copies(self) -> None:
        for path in self.folder.glob("[0-9]*.files"):
            path.unlink()
        self.remove_unused_chunks()

    def remove_unused_chunks(self) -> None:
        distinct = {path.stat().st_ino: path.stem for path in self.folder.glob("[0-9]*.files")}
        copies = map(self.read_copy, distinct.values())
        self.chunks.remove_unused(copy.files for copy in copies if copy)

    def set_active(self, is_active: bool) -> None:
        if is_active:
            (self.folder / INACTIVE_MARKER).unlink(missing_ok=True)
        else:
            (self.folder / INACTIVE_MARKER).touch()

    def _copy_path(self, identifier: str) -> Path:
        return self.folder / f"{identifier}.files"


class Storage:
    def __init__(self, data: Path) -> None:
        self._data = data
        self._lessons: dict[str, LessonStorage] = {}

    def open(self, lesson: str) -> LessonStorage:
        if lesson not in self._lessons or not self._lessons[lesson].folder.is_dir():
            self._lessons[lesson] = LessonStorage(self._data, lesson)
        return self._lessons[lesson]

    def find_room(self) -> int:
        """Return how many more bytes savepoints may take."""
        used = sum(lesson.chunks.size for lesson in self._list_by_age())
        return min(MAX_BYTES - used, shutil.disk_usage(self._data).free - MIN_FREE_BYTES)

    def make_room(self, current: LessonStorage, size: int) -> int:
        """Drop other lessons' copies, the oldest first, until there is room for `size` bytes. Return the room."""
        for lesson in self._list_by_age():
            if lesson is not current and self.find_room() < size:
                lesson.drop_copies()
        return self.find_room()

    def trim_inactive(self) -> None:
        inactive = [lesson for lesson in self._list_by_age() if (lesson.folder / INACTIVE_MARKER).exists()]
        total = 0
        for lesson in reversed(inactive):
            if total + lesson.chunks.size > MAX_INACTIVE_BYTES:
                lesson.drop_copies()
            total += lesson.chunks.size

    def _list_by_age(self) -> list[LessonStorage]:
        folders = [path.parent for path in self._data.glob("savepoints/[0-9][0-9]/chunks")]
        return [self.open(path.name) for path in sorted(folders, key=lambda path: path.stat().st_mtime_ns)]


def _to_json(value: Any) -> Document:
    return {name: getattr(value, name) for name in value.__slots__}
