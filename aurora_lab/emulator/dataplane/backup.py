"""The continuous backup of one cluster's volume, made from its storage nodes' copies of the log.

An instance is only asked which storage node is furthest, and for a checkpoint. Newer bases are made by
replaying the log on a separate server. A storage node removes log only after the backup has it (`Archive.has`).

    each second         finished segments are linked; the newest one is copied as far as it is written
    after enough log    a newer base is made, so that no restore has to replay for long
    after a pause       the same, with a checkpoint first, so that a restore has next to nothing to replay
    then                bases and log are removed if only moments before the retention period need them

A large volume has only one base: each further one would take its size again, for every 128 MB of log. When the
backup has its most log, the oldest log is replayed on that base itself. So its backup takes the volume's size and
1 GB, and a load costs one more replay, however large it is. Where copies share blocks, no volume counts as large.

A base must have no log that the next writer may not know, as it may be with log that only a few storage nodes
have: no log would lead from such a base to the new writer's timeline. So a base ends where four storage nodes
have finished the log. An earlier release's base may have more; a later timeline shows it, and it is dropped.

In two cases an instance's disk is read. What a volume's first writer wrote before the storage nodes followed
is copied from its folder, once. And if log is missing, because all storage nodes were lost or one statement
has outrun them (`rdsutils.c` holds it back), the next base is a base backup of an instance, a reader if there is one;
then nothing earlier can be restored.
"""

from __future__ import annotations

import logging
import threading
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from time import monotonic, time

from aurora_lab.emulator.dataplane import archive as replay
from aurora_lab.emulator.dataplane import log_copies
from aurora_lab.emulator.dataplane.archive import (
    LARGE_BYTES,
    MOST_LOG_BYTES,
    Archive,
    BackupError,
    Base,
    number,
)
from aurora_lab.emulator.dataplane.connections import first_line
from aurora_lab.emulator.dataplane.log_copies import HISTORY, PARTIAL, SEGMENT, SEGMENT_BYTES
from aurora_lab.emulator.dataplane.quorum import NAMES, READ_QUORUM, WRITE_QUORUM, NoReadQuorumError
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.storage_nodes import NodeRecords, StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.files import shares_blocks
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.patience import wait_until

BASE_BYTES = 128 << 20
"""About how much log there is between two bases at most; replaying it takes a few seconds."""
STEP_BYTES = 512 << 20
"""The most log that is replayed on a base at once: until that is done, the disk has both, and snapshots wait."""
QUIET_SECONDS = 2.0
"""How long a pause in the log is, at least."""
QUIET_BYTES, SHARING_QUIET_BYTES = 32 << 20, 4 << 20
"""How much log to replay is worth a base after a pause: where that is a copy, and where it shares its blocks."""
RETRY_SECONDS = 30.0
"""How long after a failure a base is tried again."""
CHECKPOINT_SECONDS, SWITCH_SECONDS = 60.0, 5.0
_SWITCH = "SELECT pg_walfile_name(l - 1), (l - '0/0')::bigint FROM pg_switch_wal() AS l"
_TICK_SECONDS = 0.02
_TOO_FEW = "A newer base of the backup has to wait: too few storage nodes have its log."

log = logging.getLogger(__name__)


class Backup:
    """Takes the backup of one cluster. Safe to share between threads."""

    def __init__(self, servers: Servers, nodes: StorageNodes, archive: Archive) -> None:
        self.archive = archive
        self._servers = servers
        self._nodes = nodes
        self._taking = threading.RLock()
        """Held while new log is copied, because the backup may have a gap until all of it is there."""
        self._not_before = 0.0
        self._judged_by = ""
        """The timeline history that the newest base was last compared with."""
        self._shares: bool | None = None

    @property
    def _records(self) -> NodeRecords:
        return self._nodes.records

    def begin(self) -> None:
        """Begin the backup of a new volume: its template is the first base."""
        birth = self._servers.layout.birth()
        if birth is not None and birth.first_log:
            self.archive.begin(Base(str(birth.template), birth.first_log, birth.first_log, time()))

    def take(self, writer: str | None) -> None:
        """Copy new log: afterwards the backup has every commit that was acknowledged before the call.

        `writer`: the running writer, if any. Raises NoReadQuorumError, NotReachableError, OSError.
        """
        with self._taking:
            at = time()
            if not self._records.epoch():
                self.archive.note(at, self._limits())
                return  # No writer has ever opened the volume: it has no log of its own.
            furthest = self._furthest(writer)
            self._servers.runtime.make_folder(self.archive.log)
            # The newest segment first: when it has begun, all earlier ones are finished.
            end = log_copies.last(furthest)
            if end is not None and not end.complete:
                with suppress(FileNotFoundError):  # just finished
                    self.archive.add_partial(end.name, log_copies.written(end.file), end.file.stat())
            for node in self._records.answering():
                self._copy_finished(self._nodes.copy(node))
            self._drop_strayed()
            if self.archive.gap():
                self._fill_gap(writer)
                if self.archive.gap():
                    return  # No later moment can be restored until there is a new base.
            self.archive.note(at, self._limits())

    def export(self, target: Path, writer: str | None, until: float | None = None) -> None:
        """Make `target` an image of the volume as it is now, or was at `until` (seconds since the epoch).

        Does nothing if `target` exists. Raises BackupError, and the same as `take`.
        """
        if target.exists():
            return
        if until is None or until > self.archive.contents().latest:
            self.take(writer)
        with self.archive.steady:
            # A moment before a gap is restored from the old base, which closing the gap would drop.
            if (until is None or until > self.archive.contents().latest) and self._gap():
                self._close_gap()
                self.take(writer)  # A base backup is useless without the WAL that was written during it.
            with self._taking:
                self.archive.export(target, until)

    def tend(self, earliest: float) -> bool:
        """Make a newer base if one is due, and remove bases and log that no restore from `earliest` on needs.

        False if a base waits for a pause. Raises ClusterError, ToolError, ServerStartError.
        """
        if not self._servers.layout.folder.exists():
            return True
        with self._taking:
            self.archive.drop_bases_before_gap()
        due = self._due()
        if due in (self._start_over, self._advance) and self.archive.is_needed():
            return False
        if due and monotonic() > self._not_before and self._records.epoch():
            self._not_before = monotonic() + RETRY_SECONDS
            due()
            self._not_before = 0.0
        self.archive.prune(earliest)
        return not self._waits_for_pause() and not (due == self._start_over and self._gap())

    def make_base(self) -> None:
        """Make a newer base from the last one and the log since or, if log is missing, from an instance.

        Raises BackupError, ClusterError, ToolError, ServerStartError.
        """
        if self._gap():
            self._close_gap()
        else:
            self._sweep()
            self._base_of_log()

    # Helpers.

    def _due(self) -> Callable[[], None] | None:
        """The way in which a newer base has to be made now, if any."""
        bases = self.archive.contents().bases
        if not bases or self._gap():
            return self._start_over
        if self._waits_for_pause() and self._is_quiet():
            return self._base_after_pause
        behind = self.archive.log_bytes(bases[-1].end_log)
        if behind <= BASE_BYTES:
            return None
        if self._may_copy(bases[-1]):
            return self.make_base
        # With that much log, `prune` removes all earlier bases.
        return self._advance if behind > MOST_LOG_BYTES and len(bases) == 1 else None

    def _may_copy(self, base: Base) -> bool:
        """Other clusters need the template as it is, so that is never moved forward."""
        own = Path(base.data).is_relative_to(self.archive.folder)
        return not own or self._shares_blocks() or self.archive.base_bytes() < LARGE_BYTES

    def _waits_for_pause(self) -> bool:
        """Whether a restore would replay enough for a base after the next pause, and one can be had then."""
        bases = self.archive.contents().bases
        if not bases or not self._may_copy(bases[-1]):
            return False
        replayed = self.archive.log_bytes(bases[-1].first_log)
        if self._shares_blocks():
            worth = replayed > SHARING_QUIET_BYTES
        else:
            worth = replayed > QUIET_BYTES and replayed > self.archive.base_bytes() // 4
        writes = self._servers.open_writer() is not None
        return worth and writes and len(self._records.witnesses()) >= WRITE_QUORUM

    def _base_after_pause(self) -> None:
        """Replay on a base begins at its last checkpoint, and rewrites each page that was changed since."""
        writer = self._servers.open_writer()
        if writer is None:
            return
        try:
            # Not in the kept session, which measures the writer each second.
            with self._servers.sessions.open(writer, seconds=CHECKPOINT_SECONDS) as connection:
                connection.execute("CHECKPOINT")
                ((segment, position),) = connection.execute(_SWITCH)
        except psycopg.Error as error:
            raise NotReachableError(f"{writer} made no checkpoint ({first_line(error)}).") from error
        copies = [self._nodes.copy(node) / segment for node in NAMES]
        wait_until(lambda: sum(map(Path.exists, copies)) >= WRITE_QUORUM, SWITCH_SECONDS)
        self.take(writer)
        if not self._gap():
            self._sweep()
            self._base_of_log(position)

    def _start_over(self) -> None:
        self._close_gap(unless=self.archive.is_needed)

    def _close_gap(self, unless: Callable[[], bool] = lambda: False) -> None:
        """Take a base from an instance if log is missing, unless another thread has just done so.

        If `unless` holds when the copy is complete, the old bases stay in its place.
        """
        with self.archive.steady:
            if self._gap():
                self._sweep()
                self._base_of_instance(unless)

    def _sweep(self) -> None:
        layout = self._servers.layout
        self._servers.sweep(*layout.rubbish(layout.volume / "base"))

    def _shares_blocks(self) -> bool:
        if self._shares is None:
            self._shares = shares_blocks(self.archive.folder)
        return self._shares

    def _is_quiet(self) -> bool:
        """Whether no log has come for a while; any that does changes the names in its folder."""
        return time() - self.archive.log.stat().st_mtime > QUIET_SECONDS

    def _advance(self) -> None:
        """Move the only base forward, so that a quarter less than the most log is left."""
        archive, layout = self.archive, self._servers.layout
        (base,) = archive.contents().bases
        last = number(self._end_that_stays(archive.log)) - (MOST_LOG_BYTES * 3 // 4 >> 20)
        last = min(last, number(base.end_log) + (STEP_BYTES >> 20))
        if last <= number(base.end_log):
            raise BackupError(_TOO_FEW)
        segments = {name for name in archive.segments() if number(name) <= last}
        # A segment's file is newer than its commits, give or take a tick.
        at = max(base.at, *((archive.log / name).stat().st_mtime + _TICK_SECONDS for name in segments))
        birth = layout.birth()
        if birth is not None and birth.first_log:
            layout.set_birth(
                replace(birth, first_log="")
            )  # After an upgrade, readers are made from the base.
        for server in self._servers.runtime.strays(archive.folder, ()):
            server.kill()
        replay.advance(self._servers, archive, Path(base.data), segments, at)
        log.info("the base of the backup was moved forward to %s", max(segments))

    def _gap(self) -> bool:
        with self._taking:
            return self.archive.gap()

    def _limits(self) -> Mapping[str, int]:
        return self._servers.layout.limits().ever

    def _furthest(self, writer: str | None) -> Path:
        """The copy of the log that has every acknowledged record."""
        if writer is not None:
            attached = {node: flushed for node, (_, flushed) in self._nodes.attached(writer).items()}
            if len(attached) < READ_QUORUM:
                raise NoReadQuorumError(len(attached))
            return self._nodes.copy(max(attached, key=lambda node: attached[node]))
        witnesses = self._records.witnesses()
        if len(witnesses) < READ_QUORUM:
            raise NoReadQuorumError(len(witnesses))
        copies = {node: self._nodes.copy(node) for node in witnesses}
        runtime, root = self._servers.runtime, self._servers.layout.folder
        longest = log_copies.longest(runtime, root, copies)
        return copies[longest or witnesses[0]]

    def _drop_strayed(self) -> None:
        """Drop the newest bases if they have log beyond the point where a later timeline left theirs."""
        newest = max((file.name for file in self.archive.log.glob("*.history")), default="")
        if newest == self._judged_by:
            return
        left_at = log_copies.forks(self.archive.log / newest)
        while bases := self.archive.contents().bases:
            timeline, position = replay.reached(self._servers, Path(bases[-1].data))
            if position <= left_at.get(timeline, position):
                break
            log.warning("a base of the backup has log that was never acknowledged: it is dropped")
            self.archive.drop_newest_base()
        self._judged_by = newest

    def _end_that_stays(self, copies: Path) -> str:
        """The newest finished segment in `copies` that a write quorum has finished. Raises BackupError."""
        count = Counter(file.name for node in NAMES for file in log_copies.finished(self._nodes.copy(node)))
        have = [file.name for file in log_copies.finished(copies) if count[file.name] >= WRITE_QUORUM]
        if not have:
            raise BackupError(_TOO_FEW)
        return have[-1]

    def _copy_finished(self, copy: Path) -> None:
        """Add a storage node's finished segments and timeline histories to the backup."""
        with suppress(FileNotFoundError):  # The node is just being rebuilt or trimmed.
            for file in sorted(copy.iterdir()):
                if SEGMENT.fullmatch(file.name):
                    # A copy would fall behind a bulk load, and six nodes keep the log that the backup lacks.
                    self.archive.link_segment(file)
                elif HISTORY.fullmatch(file.name):
                    self.archive.add_segment(file)

    def _fill_gap(self, writer: str | None) -> None:
        """Copy log from before the storage nodes followed the writer, from the writer's own folder."""
        layout, bases = self._servers.layout, self.archive.contents().bases
        if not bases:
            return
        wanted = set(self.archive.missing(bases[-1].first_log))
        folder = (layout.data(writer) if writer is not None else layout.seed) / "pg_wal"
        for file in log_copies.finished(folder):
            if file.name in wanted:
                self.archive.add_segment(file)
                if not file.exists():  # The writer has reused the file, perhaps during the copy.
                    (self.archive.log / file.name).unlink()

    def _base_of_log(self, position: int = 0) -> None:
        """`position`: the end of a record that has to be in it, if a write quorum has finished its segment."""
        archive, servers = self.archive, self._servers
        layout, runtime = servers.layout, servers.runtime
        at, base = time(), archive.contents().bases[-1]
        work = layout.new(layout.volume / "base")
        runtime.make_folder(work)
        try:
            image = work / "image"
            with archive.steady, self._taking:
                archive.export(image, None)
            end = self._end_that_stays(image / "log")
            for file in log_copies.files(image / "log"):
                if SEGMENT.match(file.name) and (file.suffix == PARTIAL or file.name[8:] > end[8:]):
                    file.unlink()
            data = work / "data"
            start = log_copies.start_of(end, SEGMENT_BYTES)
            reach = position if start < position <= start + SEGMENT_BYTES else start
            first_log = replay.forward(servers, image, data, reach)
            runtime.flush(data)
            self._add(data, Base("", first_log, end, at))
            log.info("a base of the backup was made of %s and the log until %s", base.first_log, end)
        finally:
            runtime.remove_tree(work)

    def _base_of_instance(self, unless: Callable[[], bool]) -> None:
        servers = self._servers
        layout = servers.layout
        running = [name for name in layout.names() if servers.find(name) is not None]
        if not running:
            raise BackupError("Log is missing from the backup, and there is no instance to take a base from.")
        source = next((name for name in running if layout.is_standby(name)), running[0])
        if self.archive.contents().bases and self.archive.base_bytes() >= LARGE_BYTES:
            # No restore uses it any more, and the disk needn't have room for both.
            self.archive.drop_bases(BASE_BYTES)
        work = layout.new(layout.volume / "base")
        try:
            first_log = replay.base_backup(servers, source, work)
            servers.runtime.flush(work)
            if unless():
                return
            self._add(work, Base("", first_log, first_log, time()), anew=True)
            log.info("a base of the backup was taken from %s, because log before it is missing", source)
        finally:
            servers.runtime.remove_tree(work)

    def _add(self, data: Path, base: Base, *, anew: bool = False) -> None:
        archive, layout = self.archive, self._servers.layout
        with archive.lock:
            if not layout.folder.exists():
                raise ClusterError("The cluster was deleted while a base of its backup was being made.")
            self._judged_by = ""
            archive.move_in(data, base, anew=anew)
