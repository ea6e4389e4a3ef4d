"""The lab API's route for savepoints, and their files.

    data/savepoints/LESSON/chunks/        the content of the copied files
    data/savepoints/LESSON/ID.json        a `Savepoint`
    data/savepoints/LESSON/planes.json    `Owner.plane_ids`

Savepoints are a cache. If one is missing or unreadable, a cell runs without a rollback.
"""

from __future__ import annotations

import json
import logging
import re
import shutil
import threading
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import fields, replace
from pathlib import Path
from typing import Any

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import LESSON_APP_ID_PREFIX
from aurora_lab.emulator.controlplane.lab_api.api import LabError
from aurora_lab.emulator.controlplane.savepoints.capture import (
    Savepoint,
    StillChangingError,
    capture_savepoint,
    summarize_lab,
)
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore, DamagedChunkError, Entry
from aurora_lab.emulator.controlplane.savepoints.ownership import Owner
from aurora_lab.emulator.controlplane.savepoints.rollback import MountFinder, RollbackError, roll_back
from aurora_lab.emulator.controlplane.savepoints.summary import describe_changes
from aurora_lab.emulator.controlplane.state.region_state import RegionState

log = logging.getLogger(__name__)

MAX_LESSONS = 3
"""Only the most recently used lessons keep their savepoints."""
MIN_FREE_BYTES = 1 << 30
MISSING_MESSAGE = f"Its savepoint is gone. The lab keeps those of the last {MAX_LESSONS} lessons."


class SavepointApi:
    """Handles `{"action": …, "lesson": "05", "names": […], "id": …}`, one request at a time.

    action     result
    create     `id` of a new savepoint, or the given one if nothing has changed. Deletes those that aren't in `keep`
    compare    `changes` since the savepoint, in words
    roll-back  `changes` that were undone. With `end_sessions`, the servers restart even if there are none
    """

    def __init__(self, first: RegionState, find_mount: MountFinder) -> None:
        self._first, self._find_mount = first, find_mount
        self._root = first.home.data / "savepoints"
        self._lock = threading.Lock()
        self._chunks: dict[str, ChunkStore] = {}

    def __call__(self, body: dict[str, Any]) -> dict[str, Any]:
        lesson, identifier, action = str(body.get("lesson")), str(body.get("id") or ""), body.get("action")
        names, keep = body.get("names", []), body.get("keep", [])
        if not re.fullmatch(r"[0-9]{2}", lesson) or not re.fullmatch(r"[0-9]{0,24}", identifier):
            raise LabError("A lesson has two digits, and a savepoint's id is a number.")
        if (
            action not in ("create", "compare", "roll-back")
            or not isinstance(names, list)
            or not isinstance(keep, list)
        ):
            raise LabError(
                "The action must be create, compare or roll-back, and `names` and `keep` must be lists."
            )
        with self._lock:
            folder = self._open_lesson(lesson)
            owner = Owner(LESSON_APP_ID_PREFIX + lesson, names, set(_read_json(folder / "planes.json") or ()))
            summary = summarize_lab(self._first, owner)
            write_atomically(folder / "planes.json", json.dumps(sorted(owner.plane_ids)))
            savepoint = _read_savepoint(folder / f"{identifier}.json", with_files=False)
            changes = describe_changes(savepoint.summary, summary) if savepoint else None
            if action == "create":
                return {"id": identifier if changes == [] else self._create(folder, owner, summary, keep)}
            if changes is None:
                raise LabError(MISSING_MESSAGE)
            if action == "roll-back" and (changes or body.get("end_sessions")):
                self._roll_back(folder / f"{identifier}.json", owner)
            return {"changes": changes}

    def _open_lesson(self, lesson: str) -> Path:
        folder = self._root / lesson
        self._root.mkdir(mode=0o700, exist_ok=True)
        folder.mkdir(exist_ok=True)
        others = sorted(set(self._root.iterdir()) - {folder}, key=lambda path: -path.stat().st_mtime)
        for other in others[MAX_LESSONS - 1 :]:
            shutil.rmtree(other, ignore_errors=True)
            self._chunks.pop(other.name, None)
        if lesson not in self._chunks:
            self._chunks[lesson] = ChunkStore(folder / "chunks")
        return folder

    def _create(self, folder: Path, owner: Owner, summary: Any, keep: Collection[str]) -> str:
        paths = list(folder.glob("[0-9]*.json"))
        if unused := [path for path in paths if path.stem not in keep]:
            for path in unused:
                path.unlink()
                path.with_suffix(".files").unlink(missing_ok=True)
            kept = (_read_savepoint(path) for path in paths if path.stem in keep)
            self._chunks[folder.name].remove_unused(item.files for item in kept if item)
        if shutil.disk_usage(folder).free < MIN_FREE_BYTES:
            raise LabError(f"The disk of {self._root} has less than {MIN_FREE_BYTES >> 30} GB free.")
        try:
            savepoint = capture_savepoint(self._first, owner, self._chunks[folder.name], summary)
        except StillChangingError as error:
            log.warning("no savepoint, because files kept changing: %s", error)
            raise LabError("The lesson's databases were still changing.") from error
        path = folder / f"{time.time_ns()}.json"
        write_atomically(path.with_suffix(".files"), json.dumps(savepoint.files))
        _write_savepoint(path, savepoint)
        return path.stem

    def _roll_back(self, path: Path, owner: Owner) -> None:
        if (savepoint := _read_savepoint(path)) is None:
            raise LabError(MISSING_MESSAGE)
        try:
            roll_back(self._first, owner, self._chunks[path.parent.name], savepoint, self._find_mount)
        except RollbackError as error:
            raise LabError(str(error)) from error
        except DamagedChunkError as error:
            raise LabError("Its savepoint is damaged.") from error
        # The restart has changed boot times and transaction ids, which isn't a change by the learner.
        _write_savepoint(path, replace(savepoint, summary=summarize_lab(self._first, owner)))


def _write_savepoint(path: Path, savepoint: Savepoint) -> None:
    stored = {
        field.name: getattr(savepoint, field.name) for field in fields(savepoint) if field.name != "files"
    }
    write_atomically(path, json.dumps(stored))


def _read_savepoint(path: Path, *, with_files: bool = True) -> Savepoint | None:
    with suppress(TypeError, AttributeError):
        files = _read_json(path.with_suffix(".files")) if with_files else {}
        return Savepoint(**_read_json(path), files={name: Entry(*entry) for name, entry in files.items()})
    return None


def _read_json(path: Path) -> Any:
    try:
        return json.loads(path.read_bytes())
    except (FileNotFoundError, ValueError):
        return None
