"""Makes one lesson's savepoints, compares the lab with them, and rolls back to them."""

import base64
import logging
import shutil
import time
import zlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import pairwise

lazy import psycopg

from aurora_lab.common.changes import Change, Preview, Verb
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.controlplane.savepoints import settings
from aurora_lab.emulator.controlplane.savepoints.capture import (
    StillChangingError,
    copy_resources,
    find_controllers,
)
from aurora_lab.emulator.controlplane.savepoints.chunk_store import DamagedChunkError, NoRoomError, measure
from aurora_lab.emulator.controlplane.savepoints.plan import Plan, State, plan_rollback
from aurora_lab.emulator.controlplane.savepoints.resources import (
    Resource,
    find_folders,
    find_plane,
    find_uses,
    list_resources,
    read_authors,
    select_for_lesson,
)
from aurora_lab.emulator.controlplane.savepoints.rollback import MountFinder, Rollback
from aurora_lab.emulator.controlplane.savepoints.storage import Copy, LessonStorage, Mark, Savepoint, Storage
from aurora_lab.emulator.controlplane.savepoints.summary import (
    Summary,
    find_primaries,
    find_writable,
    list_changes,
    list_phases,
    read_positions,
    summarize,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.write_history import UNREADABLE_DATA, find_deletions

log = logging.getLogger(__name__)

RESERVATION_BYTES = 32 << 20
"""How many bytes are written between two checks of the free disk space."""
MIN_FREE_FOR_SERVERS = 64 << 20
RETRY_FACTOR = 1.1
"""Retry a copy that didn't fit once the available space has grown, or the files have shrunk, by this factor."""


@dataclass(frozen=True, slots=True)
class UndoRequest:
    savepoints: Sequence[str]
    """The savepoints of the runs to undo, in order. The first is the target."""
    workload_tables: Collection[str]
    """The tables to which the lesson's own clients write between its cells."""


class LessonSavepoints:
    """Not thread-safe."""

    def __init__(
        self, first_region: RegionState, find_mount: MountFinder, storage: Storage, lesson: str
    ) -> None:
        self._first_region = first_region
        self._find_mount = find_mount
        self._storage = storage
        self._lesson = lesson
        self._reserved = 0
        self._misfit: tuple[int, int] | None = None
        """The size of the last copy that didn't fit, and the space that was available then."""

    @property
    def bytes_done(self) -> int:
        return self._open_storage().chunks.bytes_done

    def begin(self, keep: Sequence[str]) -> tuple[str, str]:
        """Make a savepoint, and delete all others except `keep`. Return its id, and why the copy failed or ""."""
        stored = self._open_storage()
        resources = self._select()
        summary = summarize(self._first_region, resources)
        latest = max(stored.list_ids(), default="")
        previous = stored.read(latest)
        savepoint = Savepoint("", summary, self._mark(resources, previous.end if previous else None))
        identifier = str(time.time_ns())
        if previous and stored.has_copy(latest):
            is_same_phase = list_phases(previous.summary) == list_phases(summary)
            if is_same_phase and not any(list_changes(self._first_region, previous.summary, summary)):
                stored.share_copy(latest, identifier)
        stored.keep_only([*keep, identifier])
        problem = ""
        if stored.has_copy(identifier):
            savepoint.resources = resources
            savepoint.authors = read_authors(self._first_region, resources)
        else:
            problem = self._copy(identifier, resources)
        # A failover may have finished during the copy. Its events and its new writer then belong to the savepoint.
        savepoint.statistics = dict(self._export_statistics(self._select()))
        savepoint.log_sizes = dict(self._measure_logs(resources))
        savepoint.at = iso_timestamp()
        stored.write(identifier, savepoint)
        return identifier, problem

    def finish(self, identifier: str) -> list[Change]:
        """Record that the savepoint's cell has ended. Return what has changed while it ran."""
        stored = self._open_storage()
        if (savepoint := stored.read(identifier)) is None:
            raise LabError("Its savepoint is gone.")
        resources = self._select()
        savepoint.end = self._mark(resources)
        stored.write(identifier, savepoint)
        stored.set_active(any(item.plane_id for item in resources))
        self._storage.trim_inactive()
        changed_settings = settings.find_changed(savepoint.start.settings, savepoint.end.settings)
        return [*self._list_changes(savepoint.summary, resources), *_describe(changed_settings)]

    def complete_mark(self, identifier: str) -> bool:
        """Add the end positions of databases that had no writer when the cell ended. Return whether all are known."""
        stored = self._open_storage()
        if (savepoint := stored.read(identifier)) is None or savepoint.end is None:
            return True
        positions = savepoint.end.positions
        if all(positions.values()):
            return True
        resources = [item for item in self._select() if positions.get(item.id) == ""]
        current = read_positions(self._first_region, resources)
        known = {key: value for key, value in current.items() if value}
        if known:
            positions.update(known)
            stored.write(identifier, savepoint)
        return len(known) == len(resources)

    def preview(self, request: UndoRequest) -> Preview:
        return self._inspect(request)[0]

    def roll_back(self, request: UndoRequest, accepted: Collection[Change], *, restart: bool) -> Preview:
        """Roll back, unless there is an obstacle or a loss that isn't `accepted`. Raises LabError and OSError.

        With `restart`, the servers restart even if nothing has changed.
        """
        stored = self._open_storage()
        target = request.savepoints[0]
        preview, plan, changed_settings = self._inspect(request)
        savepoint = stored.read(target)
        copy = self._read_copy(target, savepoint)
        if plan is None or savepoint is None or copy is None:
            raise LabError("Its savepoint is gone.")
        if preview.obstacles or not set(preview.losses) <= set(accepted):
            raise LabError("Something else has just changed the lesson's resources.")
        is_ready = True
        if preview.changes or restart:
            try:
                stored.chunks.verify(copy.files)
            except DamagedChunkError as error:
                stored.drop_copies()
                raise LabError("Its savepoint is damaged.") from error
            rollback = Rollback(self._first_region, self._find_mount, stored.chunks, savepoint, copy)
            self._first_region.undone_lesson = self._lesson
            try:
                is_ready = rollback.run(plan.replaced, changed_settings, self._lesson)
            finally:
                self._first_region.undone_lesson = ""
        # The restart has changed boot times and transaction ids, which isn't a change by the learner.
        saved_ids = {item.id for item in copy.resources}
        restored = [item for item in self._select() if item.id in saved_ids]
        savepoint.start.at = self._mark(restored).at  # What other programs did before is undone.
        stored.write(target, replace(savepoint, summary=summarize(self._first_region, restored), end=None))
        stored.keep_only([name for name in stored.list_ids() if name <= target])
        if not is_ready:
            raise LabError("Its databases haven't started again. `aurora-lab status` shows why.")
        return preview

    def discard_connections(self, since: str, until: str) -> None:
        """Drop a run's connections from the log. Otherwise a check would add them to those of the next try."""
        self._first_region.connection_log.discard(since, {item.key for item in self._select()}, until)

    def _open_storage(self) -> LessonStorage:
        return self._storage.open(self._lesson)

    def _inspect(self, request: UndoRequest) -> tuple[Preview, Plan | None, set[str]]:
        stored = self._open_storage()
        has_databases = any(item.plane_id for item in self._select())
        target = stored.read(request.savepoints[0])
        copy = self._read_copy(request.savepoints[0], target)
        has_copy = copy is not None
        if target is None or not (has_copy or target.resources):
            return Preview(has_copy=False, has_databases=has_databases), None, set()
        # The documents are enough to tell what has been done outside the lesson's cells.
        copy = copy or Copy(target.resources, target.authors, [], {}, {})
        runs = [target, *filter(None, map(stored.read, request.savepoints[1:]))]
        resources = list_resources(self._first_region, with_referring=True)
        authors = read_authors(self._first_region, [*copy.resources, *resources])
        plan = plan_rollback(
            self._lesson, State(resources, authors), State(copy.resources, copy.authors), copy.needed
        )
        now = self._mark(plan.replaced, runs[-1].end)
        # Somebody else's outage stays.
        changed_settings = settings.find_changed(target.start.settings, now.settings) & {
            key
            for run in runs
            for key in settings.find_changed(run.start.settings, (run.end or now).settings)
        }
        changes = (
            *self._list_changes(target.summary, plan.replaced),
            *_describe(changed_settings),
        )
        losses = (*plan.losses, *self._find_outside_writes(plan.replaced, runs, now, request.workload_tables))
        obstacles = list(plan.obstacles)
        room = max(0, shutil.disk_usage(stored.folder).free - MIN_FREE_FOR_SERVERS)
        # Usually the whole copy fits, and then the present files needn't be looked at.
        if changes and all(
            stored.chunks.measure_growth(folders, copy.files) > room
            for folders in ([], find_folders(self._first_region, plan.replaced))
        ):
            obstacles.append(Change(Verb.NO_DISK_SPACE))
        preview = Preview(has_copy, has_databases, changes, losses, tuple(plan.kept), tuple(obstacles))
        return preview, plan, changed_settings

    def _find_outside_writes(
        self,
        resources: Sequence[Resource],
        runs: Sequence[Savepoint],
        now: Mark,
        ignored_tables: Collection[str],
    ) -> Iterator[Change]:
        gaps = [(run.end or run.start, following.start) for run, following in pairwise(runs)]
        gaps.append((runs[-1].end or runs[-1].start, now))
        for item in find_writable(resources):
            write_to = partial(Change, Verb.WRITTEN, item.rules.noun, item.name, item.region)
            if any(_has_appeared(item, run, following) for run, following in pairwise(runs)):
                yield write_to(*UNREADABLE_DATA)
                continue
            periods = [(start.positions.get(item.id), end.positions.get(item.id)) for start, end in gaps]
            known = [(start, end) for start, end in periods if start and end and start != end]
            if (plane := find_plane(self._first_region, item)) is None:
                continue
            last_start, last_end = periods[-1]
            if last_start and not last_end and plane.nodes.faults():
                # An outage since the last cell keeps the writer down, and hides what was written before it.
                yield write_to(*UNREADABLE_DATA)
                continue
            try:
                written = plane.find_writes(known, ignored_tables) if known else []
            except ClusterError, psycopg.Error:
                written = [UNREADABLE_DATA]
            for start, end in gaps:
                if _has_writes(item, start, end) and item.id in start.deletions.keys() & end.deletions:
                    written += find_deletions(
                        start.deletions[item.id], end.deletions[item.id], ignored_tables
                    )
            # During a cell, and in the tables of background clients, nothing tells whose a transaction was.
            unclear = [(run.start, run.end) for run in runs if run.end]
            unclear += gaps if ignored_tables else []
            if any(end.outside_use_at > start.at and _has_writes(item, start, end) for start, end in unclear):
                written.append(UNREADABLE_DATA)
            for what, name in dict.fromkeys(written):
                yield write_to(what, name)

    def _select(self) -> list[Resource]:
        resources = list_resources(self._first_region)
        return select_for_lesson(resources, read_authors(self._first_region, resources), self._lesson)

    def _list_changes(self, before: Summary, resources: Sequence[Resource]) -> Iterator[Change]:
        return list_changes(self._first_region, before, summarize(self._first_region, resources))

    def _read_copy(self, identifier: str, savepoint: Savepoint | None) -> Copy | None:
        """Return the savepoint's copy. If the copy is shared, use this savepoint's own monitoring documents."""
        copy = self._open_storage().read_copy(identifier)
        if copy and savepoint and savepoint.resources:
            copy.resources = [
                *(item for item in copy.resources if not item.rules.is_monitoring),
                *(item for item in savepoint.resources if item.rules.is_monitoring),
            ]
        return copy

    def _mark(self, resources: Sequence[Resource], earlier: Mark | None = None) -> Mark:
        """Counting deletions takes a connection to each database, so reuse `earlier` counts if nothing was written."""
        region = self._first_region
        positions = read_positions(region, resources)
        deletions = {}
        for item in find_writable(resources):
            if earlier and item.id in earlier.deletions and earlier.positions[item.id] == positions[item.id]:
                deletions[item.id] = earlier.deletions[item.id]
                continue
            with suppress(ClusterError, psycopg.Error):
                if (plane := find_plane(region, item)) and (counts := plane.count_deletions()) is not None:
                    deletions[item.id] = counts
        return Mark(
            positions,
            settings.read_settings(region),
            deletions,
            region.frontend.outside_clients.find_last_use(item.key for item in resources),
        )

    def _export_statistics(self, resources: Sequence[Resource]) -> Iterator[tuple[str, str]]:
        for item in find_primaries(resources):
            # The old writer's files must look crashed, to be rewound.
            if item.document["_lab"].get("failover"):
                continue
            with suppress(ClusterError, psycopg.Error, OSError):
                plane = find_plane(self._first_region, item)
                for directory, content in (plane.export_statistics() if plane else {}).items():
                    name = str(directory.relative_to(self._first_region.home.data))
                    yield name, base64.b64encode(zlib.compress(content, 1)).decode()

    def _measure_logs(self, resources: Sequence[Resource]) -> Iterator[tuple[str, int]]:
        for folder in find_folders(self._first_region, resources):
            with suppress(OSError):  # An instance is being deleted.
                for path in folder.glob("instances/*.log"):
                    yield str(path.relative_to(self._first_region.home.data)), path.stat().st_size

    def _copy(self, identifier: str, resources: Sequence[Resource]) -> str:
        """Store the savepoint's copy. Return "", or why that wasn't possible."""
        stored = self._open_storage()
        folders = find_folders(self._first_region, resources)
        if (
            self._misfit
            and measure(folders) * RETRY_FACTOR > self._misfit[0]
            and self._storage.find_room() < max(self._misfit[1], 1) * RETRY_FACTOR
        ):
            return "no-room"
        self._reserved = 0
        stored.chunks.reserve = self._reserve
        try:
            copied, files = copy_resources(self._first_region, self._select, stored.chunks)
        except (NoRoomError, OSError) as error:
            log.warning("no savepoint: %r", error)
            stored.remove_unused_chunks()
            self._misfit = measure(folders), self._storage.find_room()
            return "no-room"
        except StillChangingError as error:
            log.warning("no savepoint, because files kept changing: %s", error)
            stored.remove_unused_chunks()
            return "still-changing"
        self._misfit = None
        copied_ids = {item.id for item in copied}
        others = [item for item in list_resources(self._first_region) if item.id not in copied_ids]
        needed = {item.id: item for _, item in find_uses(copied, others)}
        serving = {
            item.resource_id: sorted(item.serving_servers())
            for item in find_controllers(self._first_region, copied)
        }
        authors = read_authors(self._first_region, copied)
        stored.write_copy(identifier, Copy(copied, authors, list(needed.values()), serving, files))
        return ""

    def _reserve(self, size: int) -> None:
        if self._reserved < size:
            room = self._storage.make_room(self._open_storage(), RESERVATION_BYTES)
            self._reserved = min(room, RESERVATION_BYTES)
        if self._reserved < size:
            raise NoRoomError
        self._reserved -= size


def _has_writes(item: Resource, start: Mark, end: Mark) -> bool:
    return start.positions.get(item.id) != end.positions.get(item.id)


def _has_appeared(item: Resource, run: Savepoint, following: Savepoint) -> bool:
    """Return whether the database appeared between two recorded runs, so that anybody may have written to it."""
    was_missing = run.end is not None and item.id not in run.summary and item.id not in run.end.positions
    return was_missing and item.id in following.start.positions


def _describe(changed_settings: Collection[str]) -> list[Change]:
    parts = (key.split(" ") for key in sorted(changed_settings))
    return [Change(Verb.SETTING, kind, name, region) for kind, region, name in parts]
