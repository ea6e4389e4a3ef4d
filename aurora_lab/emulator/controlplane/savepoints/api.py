"""The lab API's route for savepoints."""

import re
import sqlite3
import threading
from contextlib import suppress

from aurora_lab.common.changes import read_changes
from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.controlplane.history import HistoryRecorder
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.controlplane.savepoints.holdings import LessonOwnership
from aurora_lab.emulator.controlplane.savepoints.lesson import LessonSavepoints, UndoRequest
from aurora_lab.emulator.controlplane.savepoints.resources import list_resources, read_authors
from aurora_lab.emulator.controlplane.savepoints.rollback import MountFinder
from aurora_lab.emulator.controlplane.savepoints.storage import SAVEPOINT_ID, Storage
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

WATCH_SECONDS = 600.0
"""If a cell leaves a database without a writer, how long the region keeps polling for its write position."""
WATCH_POLL_SECONDS = 0.25


class SavepointApi:
    """Handles `{"action": …, "lesson": "05", "savepoints": […]}`, one request at a time.

    action     `savepoints`        result
    begin      those to keep       the `id` of a new one, and the `problem` that left it without a copy, if any.
                                   The connections of `kernel_pid` and its children are then the lesson's
    finish     that of the run     the `changes` since it
    preview    those to undo       a `Preview`
    roll-back  those to undo       the `Preview` that was carried out. It takes `kernel_pid`, too
    supersede                      nothing. Forgets the connections of the run from `since` to `until`
    progress                       the `bytes` copied so far. It doesn't wait for other requests
    history                        the time `since` which connections and metrics are on record
    creators                       the owner of each database, by resource id. It needs no lesson

    These take the `names` that the lesson needs, and no savepoints. See `holdings.py`.

    claim              the lesson's `holdings`, and others' with conflicting names. First adopts the `adopted` names
    hand-over          the `holdings` that were the user's `resources`, and are now the lesson's
    preview-removal    a `Preview` of removing all that is the lesson's
    remove             nothing. Carries out the changes of that preview, which are given as `accepted`
    """

    def __init__(self, first_region: RegionState, find_mount: MountFinder) -> None:
        self._first_region = first_region
        self._find_mount = find_mount
        self._storage = Storage(first_region.home.data)
        self._lock = threading.Lock()
        self._lessons: dict[str, LessonSavepoints] = {}
        self._watch_ends: dict[str, threading.Event] = {}

    def __call__(self, body: Document) -> Document:
        action = body.get("action")
        number = str(body.get("lesson"))
        if action == "creators":
            databases = [item for item in list_resources(self._first_region) if item.plane_id]
            authors = read_authors(self._first_region, databases)
            # Key by resource id, because an RDS instance and its replicas share one data plane id.
            return {
                item.rules.unique_id(item.key, item.document): authors[item.id]["creator"]
                for item in databases
            }
        if action == "history":
            return {"since": self._first_region.component(HistoryRecorder).file.created}
        if action == "progress":
            return {"bytes": self._lessons[number].bytes_done if number in self._lessons else 0}
        savepoints = _read_strings(body, "savepoints")
        if not re.fullmatch(r"[0-9]{2}", number) or not all(map(SAVEPOINT_ID.fullmatch, savepoints)):
            raise LabError("A lesson has two digits, and a savepoint's id has 19.")
        if action in ("claim", "hand-over", "preview-removal", "remove"):
            return self._run_ownership_action(number, body)
        needs_savepoint = action in ("finish", "preview", "roll-back")
        if not (savepoints if needs_savepoint else action in ("begin", "supersede")):
            raise LabError(
                "The action must be begin or supersede, or else finish, preview or roll-back with a savepoint."
            )
        with self._lock:
            if number not in self._lessons:
                self._lessons[number] = LessonSavepoints(
                    self._first_region, self._find_mount, self._storage, number
                )
            result = self._run_action(number, savepoints, body)
        # After a crash, what a finished cell did must be on record, and what was undone must not.
        for region in self._first_region.regions.all():
            region.component(HistoryRecorder).wake()
        return result

    def _run_ownership_action(self, number: str, body: Document) -> Document:
        action = body["action"]
        ownership = LessonOwnership(self._first_region, number, _read_strings(body, "names"))
        if action == "claim":
            adopted = ownership.adopt(_read_strings(body, "adopted"))
            return {"adopted": adopted, "holdings": ownership.list_holdings()}
        if action == "hand-over":
            return {"holdings": ownership.hand_over(_read_strings(body, "resources"))}
        with self._lock:
            if action == "preview-removal":
                return ownership.preview_removal()._asdict()
            self._watch_ends.pop(number, threading.Event()).set()
            accepted = read_changes(body.get("accepted", ()))
            if not ownership.remove(accepted, self._find_mount, self._storage.open(number).chunks):
                raise LabError("Something else has just changed them. Try again.")
        return {}

    def _run_action(self, number: str, savepoints: list[str], body: Document) -> Document:
        action = body["action"]
        lesson = self._lessons[number]
        request = UndoRequest(savepoints, _read_strings(body, "workload_tables"))
        if action == "preview":
            return lesson.preview(request)._asdict()
        if action == "supersede":
            lesson.discard_connections(str(body.get("since")), str(body.get("until")))
            return {}
        self._watch_ends.pop(number, threading.Event()).set()
        if action != "finish":
            self._first_region.frontend.outside_clients.kernel_pid = int(body.get("kernel_pid", 0))
        if action == "begin":
            identifier, problem = lesson.begin(savepoints)
            return {"id": identifier, "problem": problem}
        if action == "finish":
            changes = lesson.finish(savepoints[0])
            self._watch(number, savepoints[0])
            return {"changes": changes}
        accepted = read_changes(body.get("accepted", ()))
        return lesson.roll_back(request, accepted, restart=bool(body.get("restart")))._asdict()

    def _watch(self, number: str, savepoint: str) -> None:
        """Poll in the background for the savepoint's missing end positions, to detect later writes from a terminal."""
        lesson = self._lessons[number]
        if lesson.complete_mark(savepoint):
            return
        ended = self._watch_ends[number] = threading.Event()

        def watch() -> None:
            for _ in range(int(WATCH_SECONDS / WATCH_POLL_SECONDS)):
                if ended.wait(WATCH_POLL_SECONDS):
                    return
                with self._lock, suppress(OSError, sqlite3.Error):  # The region may have stopped.
                    if not ended.is_set() and not lesson.complete_mark(savepoint):
                        continue
                return

        start_daemon(watch, name="aurora-lab-savepoint")


def _read_strings(body: Document, name: str) -> list[str]:
    value = body.get(name, [])
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        raise LabError(f"`{name}` must be a list of strings.")
    return value
