"""The servers of an RDS DB instance outside Aurora: each has the data on its own disk.

Servers are made, started and rewound as in an Aurora cluster, but replicate in another way:

    standby         receives each commit synchronously, serves no clients, and is promoted at a failover
                    (FACTS 4.1); the failed server's disk isn't read, because it may be gone with its AZ
    read replica    streams asynchronously and serves reads (FACTS 4.5); promoted, it is independent

`set_synchronous` makes commits wait for the standby once it streams, and stops that when the standby is lost.
The standby may be promoted only while commits wait for it. The setting is in `postgresql.auto.conf`, which
PostgreSQL reads last.

There are no storage nodes, so each server flushes its files (`fsync=on`), and a commit survives a power cut.
"""

from __future__ import annotations

import threading
from pathlib import Path
from time import time

from aurora_lab.cluster import archive, log_copies
from aurora_lab.cluster.archive import LARGE_BYTES, MOST_LOG_BYTES, Archive, Base, number
from aurora_lab.cluster.configuration import quote
from aurora_lab.cluster.layout import Writership
from aurora_lab.cluster.log_copies import HISTORY
from aurora_lab.cluster.postgresql_plane import PostgreSqlPlane
from aurora_lab.cluster.quorum import NodeStatus
from aurora_lab.cluster.storage_nodes import StorageNodes
from aurora_lab.cluster.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.runtime.base import Runtime
from aurora_lab.runtime.patience import wait_until

# Replaces the storage nodes of an RDS instance, which has none: its data are on its own disk.


class NoStorageNodes(StorageNodes):
    synchronous = ""

    def require_read_quorum(self) -> None:
        """There is no quorum."""

    def fence(self) -> None:
        """There is no node to fence."""

    def truth(self) -> Path | None:
        """There is no log except the servers' own."""

    def follow(self, writer: str) -> None:
        """There is no node to follow."""

    def await_quorum(self, writer: str, seconds: float = 0.0) -> bool:  # noqa: ARG002
        return True

    def tend(self, *_: object) -> list[str]:
        return []

    def status(self, writer: str | None, memory: bool = True) -> tuple[NodeStatus, ...]:  # noqa: ARG002
        return ()

    def stop(self) -> None:
        """There is no process to end."""


# The servers.

STOP_SECONDS = 5.0
"""How long the primary may take to stop cleanly at a planned failover; then it is killed."""
PROMOTE_SECONDS = 120.0
"""How long a standby may take to replay what it has received, and to open."""
SYNCHRONOUS_SECONDS = 10.0
"""How long a standby that streams may take to count as synchronous; it takes milliseconds."""
_IS_SYNCHRONOUS = """
    SELECT pid FROM pg_stat_replication
    WHERE application_name = %s AND sync_state = 'sync' AND flush_lsn >= %s::pg_lsn
"""
_AURORAS_OWN = (
    "SELECT oid::regprocedure FROM pg_proc "
    r"WHERE pronamespace = 'pg_catalog'::regnamespace AND proname LIKE 'aurora\_%'"
)


class DatabasePlane(PostgreSqlPlane):
    """A primary, any standby, and its read replicas. Idempotent and restartable, as ClusterPlane is."""

    nodes_kind = NoStorageNodes
    backs_up = False
    flushes = True

    def set_synchronous(self, primary: str, standby: str | None) -> None:
        """Have each commit on `primary` wait for `standby` (resource ids), or for no server if that is None.

        With None, `primary` need not have been started. With a standby, it must run, and confirm that the
        standby has every earlier commit: from then on the standby may be promoted.

        Raises NotReachableError if the standby doesn't stream; then commits don't wait.
        """
        name = primary.lower()
        self._write_own(name, standby)
        if self.servers.find(name) is not None:
            self.servers.reload(name)
        if standby is not None and not self._is_synchronous(name, standby.lower()):
            self.set_synchronous(primary, None)
            raise NotReachableError(f"The standby of {primary} does not stream.")

    def strip(self, primary: str) -> None:
        """Remove Aurora's functions, which RDS doesn't have, from every database of a new primary."""
        with self.connect(primary) as administrator:
            names = [name for (name,) in administrator.execute("SELECT datname FROM pg_database ORDER BY 1")]
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS true")
            for name in names:
                with self.connect(primary, dbname=name) as connection, connection.transaction():
                    connection.execute("SET LOCAL allow_system_table_mods = on")
                    for (function,) in connection.execute(_AURORAS_OWN.encode()).fetchall():
                        connection.execute(f"DROP FUNCTION {function} CASCADE".encode())
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS false")

    def fail_over(self, standby: InstanceSpec, primary: InstanceSpec, planned: bool) -> None:
        """Promote the synchronous standby; returns when it accepts writes.

        The primary is ended first: cleanly if `planned`, so that it sends all its log, otherwise at once. Its
        disk isn't read, because the standby has every acknowledged commit. Raises ClusterError,
        NotReachableError, ServerStartError.
        """
        name, layout, servers = standby.name, self.layout, self.servers
        if not planned and layout.writership() != Writership(name):
            # Before the lock, which may be held by a replica that is being made from this primary.
            servers.kill(primary.name)
        with self._lock:
            if layout.writership() == Writership(name):
                return
            if not layout.data(name).exists():
                raise ClusterError(f"{name} has no data and cannot be promoted.")
            layout.set_writership(Writership(layout.writership().writer, name))
            if planned:
                servers.stop(primary.name, "fast", STOP_SECONDS)
            servers.kill(primary.name)
            self._become_primary(standby)
            record = layout.record(name)
            if record is not None and record.limits:
                layout.set_limits(record.limits)
            layout.set_writership(Writership(name))

    def split_off(self, replica: InstanceSpec, target: DatabasePlane) -> None:
        """Promote a read replica and move its data to `target`, its own independent database.

        Its server is stopped, and `target` starts it again. The data stay here until the last step, a rename.
        Raises ClusterError, NotReachableError, ServerStartError.
        """
        name = replica.name
        with self._lock:
            if not target.has_volume():
                self._become_primary(replica)
                self.servers.stop(name)
                self.servers.kill(name)
                runtime, own, other = self.servers.runtime, self.layout, target.layout
                other.make()
                # Its replicas log in with the password that came along in the data.
                runtime.write(other.passfile, own.passfile.read_text(encoding="utf-8"))
                other.set_limits(own.limits().ever)
                target.servers.put(own.data(name), other.seed)
        self.remove(replica.resource_id, keep_volume=False)

    def _write_own(self, name: str, standby: str | None) -> None:
        own = {
            "synchronous_standby_names": f'"{standby.lower()}"' if standby else "",
            # Drivers recognize RDS by `rds_tools`.
            "rds.extensions": ", ".join(sorted({*self.servers.template.facts().extensions, "rds_tools"})),
        }
        data = self.layout.data(name)
        file = (data if data.exists() else self.layout.seed) / "postgresql.auto.conf"
        text = "".join(f"{key} = {quote(value)}\n" for key, value in own.items())
        self.servers.runtime.write(file, text, flush=True)

    def _is_synchronous(self, primary: str, standby: str) -> bool:
        """Wait until the standby has every commit so far, and commits wait for it; False after a timeout."""
        sessions = self.servers.sessions

        def has(position: str) -> bool:
            return bool(sessions.rows(primary, _IS_SYNCHRONOUS, standby, position))

        if not wait_until(lambda: has("0/0"), SYNCHRONOUS_SECONDS):
            return False
        ((position,),) = sessions.rows(primary, self.servers.end_of_log())
        return wait_until(lambda: has(position), SYNCHRONOUS_SECONDS)

    def _become_primary(self, spec: InstanceSpec) -> None:
        """Promote a standby with all the log that it has received."""
        # Its settings were copied from its source, whose commits may wait for a standby.
        self.set_synchronous(spec.name, None)
        if not self.servers.open_standby(spec, PROMOTE_SECONDS):
            raise ClusterError(f"{spec.identifier} was not promoted within {PROMOTE_SECONDS:g} s.")


# The continuous backup of an RDS DB instance or a DSQL cluster, for restores to any moment of the retention period.
#
# Log is copied from the primary's own folder each second, finished segments once. The backup starts with the template
# that a new instance is a copy of, or else with a base backup; after enough log a newer base is made, so that no
# restore has a long replay. `archive.py` describes the files.
#
# A large instance gets no base during a bulk load: the server would have reused log before the copy ended, so one copy
# would follow the other. If the load outruns the backup, or fills it, the backup starts over when the load has ended.

SEGMENT_BYTES = 1 << 20
"""The length of a segment of the lab's log."""
BASE_BYTES = 128 << 20
"""The least log between two bases."""
BULK_BYTES, KEPT_BYTES = 16 << 20, 64 << 20
"""The log that a bulk load writes between two looks, at least, and the log that a server keeps (`wal_keep_size`)."""
_POSITION = "SELECT pg_walfile_name(l), (l - '0/0')::bigint FROM pg_current_wal_lsn() AS l"


class DatabaseBackup:
    """The backup of one instance. Safe to share between threads."""

    def __init__(self, runtime: Runtime, plane: DatabasePlane, folder: Path) -> None:
        self.archive = Archive(runtime, folder)
        self._plane = plane
        self._taking = threading.RLock()
        self._reached = ("", 0)
        """The server and the position up to which its log has been copied."""
        self._seen = 0
        """The position at the last look for a bulk load."""

    def begin(self) -> None:
        """Record the template of a new instance: with all log since, it is a backup already."""
        birth = self._plane.layout.birth()
        if birth is not None and birth.first_log:
            self.archive.begin(Base(str(birth.template), birth.first_log, birth.first_log, time()))

    def take(self, server: str) -> None:
        """Copy new log; afterwards, the backup has everything that was committed before the call.

        `server` runs as the primary. Raises NotReachableError, ClusterError, ToolError, OSError.
        """
        with self._taking:
            if self.archive.contents().bases:
                self._copy_log(server.lower())
            if self.archive.gap():
                if self._is_large():  # No restore uses it any more, and the disk needn't have room for both.
                    self.archive.drop_bases(KEPT_BYTES)
                self._add_base(server.lower(), anew=True)

    def tend(self, server: str, earliest: float) -> bool:
        """Copy new log, make a newer base if one is due, and remove what is only needed before `earliest`.

        False if that waits for the end of a bulk load.
        """
        with self._taking:
            loads = self._is_large() and self._is_loading(server.lower())
            if not loads:
                self.take(server)
                if self.archive.is_worth_a_base(self._behind(), BASE_BYTES):
                    self._add_base(server.lower(), anew=False)
            elif self._seen - self._reached[1] <= KEPT_BYTES and self._behind() <= MOST_LOG_BYTES:
                self._copy_log(server.lower())
        self.archive.prune(earliest)
        return not loads

    def export(self, target: Path, server: str | None, until: float | None) -> None:
        """Make `target` an image of the instance at `until`, or now. Raises as `take`, and BackupError."""
        if target.exists():
            return
        if server is not None and (
            until is None or until > self.archive.contents().latest or self.archive.gap()
        ):
            self.take(server)
        with self._taking:
            self.archive.export(target, until)

    def _is_large(self) -> bool:
        return self.archive.base_bytes() >= LARGE_BYTES

    def _is_loading(self, server: str) -> bool:
        before = self._seen
        ((_, self._seen),) = self._plane.servers.sessions.rows(server, _POSITION)
        return self._seen - before > BULK_BYTES

    def _behind(self) -> int:
        """The bytes of log since the newest base."""
        return self.archive.log_bytes(self.archive.contents().bases[-1].end_log)

    def _copy_log(self, server: str) -> None:
        layout, at = self._plane.layout, time()
        ((named, position),) = self._plane.servers.sessions.rows(server, _POSITION)
        if self._reached == (server, position):
            self.archive.note_nothing_new(at)
            return
        # Between two segments, PostgreSQL's versions name different ones.
        current = f"{named[:8]}{position >> 32:08X}{(position & 0xFFFFFFFF) // SEGMENT_BYTES:08X}"
        folder, first = layout.data(server) / "pg_wal", number(self.archive.contents().bases[-1].first_log)
        for file in log_copies.files(folder):
            if HISTORY.fullmatch(file.name):
                self.archive.add_segment(file)
        for file in log_copies.finished(folder):
            # Later segments are old files, to be reused for new log.
            if first <= number(file.name) < number(current) and not self.archive.has(file):
                self.archive.add_segment(file)
                if not file.exists():  # The server has reused it for new log, maybe during the copy.
                    (self.archive.log / file.name).unlink()
        if written := position % SEGMENT_BYTES:
            file = folder / current
            self.archive.add_partial(current, file.read_bytes()[:written], file.stat())
        self.archive.note(at, layout.limits().ever)
        self._reached = (server, position)

    def _add_base(self, server: str, *, anew: bool) -> None:
        servers, layout = self._plane.servers, self._plane.layout
        work = layout.new(layout.volume / "base")
        try:
            self._reached = ("", 0)
            first = archive.base_backup(servers, server, work)
            self.archive.move_in(work, Base("", first, first, time()), anew=anew)
        finally:
            servers.runtime.remove_tree(work)
        self._copy_log(server)
