"""The data plane of an Aurora MySQL cluster."""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from time import time
from typing import Any, NoReturn
from uuid import NAMESPACE_OID, uuid5

import pymysql

from aurora_lab.emulator.dataplane.archive import BackupError
from aurora_lab.emulator.dataplane.cluster_servers import Notes
from aurora_lab.emulator.dataplane.layout import Birth, Layout, StartedInstance, Writership
from aurora_lab.emulator.dataplane.mysql import readers, system
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive, MySqlBackup
from aurora_lab.emulator.dataplane.mysql.readers import why_behind
from aurora_lab.emulator.dataplane.mysql.replay import restore
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import quoted, said
from aurora_lab.emulator.dataplane.mysql.template import LOWER_CASE, MySqlTemplate, defaults, fits_case
from aurora_lab.emulator.dataplane.plane import MEASURE_SECONDS, ClusterPlane, Lag, Nodes, Watch
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    Master,
    Measurement,
    NotReachableError,
    ParameterError,
    Source,
    TopologyRow,
)
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import LENIENT, made_lenient


class MySqlPlane(ClusterPlane):
    """One Aurora MySQL cluster.

    `servers.py` says where its data are. A failover starts another instance's server on the volume: MySQL recovers
    there every transaction that was acknowledged, because a commit is flushed first.
    """

    stale_ms = readers.STALE_MS
    servers: MySqlServers
    backup: MySqlBackup

    def __init__(  # noqa: PLR0917  (the region names them all)
        self,
        runtime: MySqlRuntime,
        folder: Path,
        template: MySqlTemplate,
        certificate: Path,
        key: Path,
        superuser_password: str,
        backup: Path | None = None,
    ) -> None:
        layout = Layout(runtime, folder)
        servers = MySqlServers(runtime, layout, template, (certificate, key), superuser_password)
        archive = MySqlArchive(runtime, backup or folder.with_name(f"{folder.name}.backup"))
        super().__init__(layout, servers, Nodes(), MySqlBackup(servers, archive), MySqlWatch(servers))

    # The volume.

    def create_volume(self, master: Master, database: str | None = None) -> None:
        with self._lock:
            if self._begin_volume():
                self._copy_template(self.servers.template, master, database)

    def _copy_template(self, template: MySqlTemplate, master: Master, database: str | None) -> None:
        made_from, making = template.ensure(), self.layout.new(self.layout.seed)
        template.copy(making)
        self.layout.set_birth(Birth(made_from, "", master, database))
        self._mark_lenient(making)
        making.rename(self.layout.seed)
        self.backup.begin()

    def restore_volume(self, source: Source, master: Master, database: str | None = None) -> None:
        with self._lock:
            if self._begin_volume():
                making = restore(self.servers, source.image, source.until)
                self.layout.set_birth(Birth(source.image, "", master, database))
                self._mark_lenient(making)
                self.backup.begin_with(making)
                making.rename(self.layout.seed)

    def _mark_lenient(self, data: Path) -> None:
        if made_lenient(data):
            self.servers.runtime.write(self.layout.volume / LENIENT, "")

    def _begin_volume(self) -> bool:
        """Prepare the folder, unless the volume exists."""
        if self.has_volume():
            return False
        self.layout.make()
        self.servers.sweep(*self.layout.all_rubbish())
        return True

    def has_volume(self) -> bool:
        return self.layout.seed.exists()

    def backtrack(self, until: float, master: Master, database: str | None = None) -> None:
        """The backup keeps what was there, so a later backtrack can go forward again. Does nothing if the volume was
        set back to that moment by an earlier call that was interrupted.

        Raises BackupError, before any server is stopped, if the backup doesn't reach back to `until`.
        """
        with self._lock:
            servers, layout = self.servers, self.layout
            servers.sweep(*layout.rubbish(layout.seed))
            image = layout.volume / f"backtrack-{until:.6f}"
            self.backup.export(image, servers.open_writer(), until)
            for name in layout.names():
                servers.kill(name)
            servers.free_volume()
            self.backup.take(None)  # the writer may have begun another file meanwhile
            self._lag.forget()  # the positions that it has reached are undone
            try:
                making = restore(servers, image, until)
            except BackupError:
                servers.sweep(image, *layout.rubbish(layout.seed))
                raise
            self.backup.continue_with(making)
            servers.discard(layout.seed)
            layout.set_birth(Birth(image, "", master, database))
            making.rename(layout.seed)
            for name in layout.names():
                servers.discard(layout.data(name))
            servers.runtime.remove_tree(image)

    # Instances.

    def start_writer(self, spec: InstanceSpec) -> Notes:
        self._give_way()
        with self._lock:
            return self._open_volume(spec)

    def _start_reader(self, spec: InstanceSpec, writer: str) -> Notes:
        return readers.start_reader(self.servers, spec, writer)

    def _keep_volume(self, name: str) -> None:
        """It stays, whoever was its writer."""
        if self.layout.writership().writer == name:
            self.layout.set_writership(Writership())

    # Roles.

    def _promote(self, target: InstanceSpec, old: str | None, *, planned: bool, afresh: bool) -> None:
        """The volume is always the newest, whoever was the writer."""
        del old, planned, afresh
        before = self.layout.writership().writer
        if before != target.name:
            for name in (before, target.name):
                if name is not None:
                    self.servers.kill(name)
            self.servers.free_volume()
            self.layout.set_writership(Writership(target.name))
            # The previous writer returns as a reader with the copy that the new one had.
            if before is not None and self.layout.data(target.name).exists():
                self.servers.discard(self.layout.data(before))
                with suppress(OSError):
                    self.layout.data(target.name).rename(self.layout.data(before))
        self._open_volume(target)

    def _topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """The query that answers `information_schema.replica_host_status`."""
        return self.layout.folder / "replica_host_status.sql", query_of(topology)

    # Parameters.

    def apply(self, spec: InstanceSpec) -> frozenset[str]:
        with self._lock:
            return apply(self.servers, spec)

    def set_replica_lag(self, milliseconds: int) -> None:
        """Does nothing: MySQL can only delay its readers by whole seconds."""

    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        with (
            self.servers.sessions.use(writer_resource_id.lower()) as connection,
            connection.cursor() as cursor,
        ):
            _set_password(cursor, self.servers, Master(username, password))

    # Looking.

    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        return measure(self.servers, self._lag, resource_id.lower(), brief)

    def connect(self, *_: object, **__: object) -> NoReturn:
        """Raises ClusterError: these connections are PostgreSQL's."""
        raise ClusterError("This cluster's servers are MySQL's.")

    def mysql_rows(self, resource_id: str, sql: str, values: Sequence[Any]) -> Sequence[Sequence[Any]]:
        return self.servers.sessions.rows(resource_id.lower(), sql, *values)

    def _open_volume(self, spec: InstanceSpec) -> Notes:
        """Run the writer on the volume."""
        servers, name = self.servers, spec.name
        if self.layout.writership().writer != name:
            servers.kill(name)
            servers.free_volume()
            self.layout.set_writership(Writership(name))
        running = servers.find(name)
        if running is not None and running.spec.port == spec.port:
            running.thaw()
            notes: Notes = ()
        else:
            servers.free_volume()
            if is_new(servers):
                self._settle_case(spec)
                with servers.taking_over(self.layout.seed) as options:
                    notes = servers.start(spec, reader=False, more=options)
            else:
                notes = servers.start(spec, reader=False)
                if move_to_innodb(servers, name):
                    self._copy_again(name)
        update_system(servers, name)
        finish_volume(servers, name)
        return notes

    def _settle_case(self, first: InstanceSpec) -> None:
        """Make a volume that no server has used again, if its first writer's names are to be in lower case."""
        usual, birth, seed = self.servers.template, self.layout.birth(), self.layout.seed
        if first.parameters.get(LOWER_CASE) != "1" or birth is None or birth.master is None:
            return
        if birth.template.parent.parent == usual.folder:  # otherwise it was restored
            template = MySqlTemplate(usual.runtime, usual.folder, usual.version, lower_case=True)
            template.ensure()
            with self.backup.starting_over():
                self.servers.discard(seed)
                self._copy_template(template, birth.master, birth.database)

    def _copy_again(self, writer: str) -> None:
        """Let go of all copies of the volume; readers and the backup get new ones."""
        for name in self.layout.names():
            if name != writer:
                self.servers.kill(name)
                self.servers.discard(self.layout.data(name))
        self.backup.make_base(writer)


# What a volume's first writer still has to create: the master user and the first database.

log = logging.getLogger(__name__)
_USER = "SELECT 1 FROM mysql.user WHERE user = %s"


def is_new(servers: MySqlServers) -> bool:
    """Whether they don't exist yet."""
    birth = servers.layout.birth()
    return birth is not None and birth.master is not None


def finish_volume(servers: MySqlServers, writer: str) -> None:
    """Create them on the running writer. Repeatable. Raises NotReachableError, ClusterError."""
    birth = servers.layout.birth()
    if birth is None or birth.master is None:
        return
    with servers.sessions.use(writer) as connection, connection.cursor() as cursor:
        # If the data of a backtrack have the master user but not the database, somebody had dropped it by then.
        backtracked = birth.template.parent == servers.layout.volume
        dropped = backtracked and cursor.execute(_USER, (birth.master.username,))
        if birth.database and not dropped:
            cursor.execute(f"CREATE DATABASE IF NOT EXISTS {quoted(birth.database)}")
        _make_master(cursor, servers, birth.master)
    servers.layout.set_birth(replace(birth, master=None, database=None))


def _make_master(cursor: pymysql.cursors.Cursor, servers: MySqlServers, master: Master) -> None:
    cursor.execute("CREATE USER IF NOT EXISTS %s@'%%' IDENTIFIED BY %s", (master.username, master.password))
    _set_password(cursor, servers, master)
    cursor.execute("GRANT rds_superuser_role TO %s@'%%' WITH ADMIN OPTION", (master.username,))
    cursor.execute("SET DEFAULT ROLE ALL TO %s@'%%'", (master.username,))


def _set_password(cursor: pymysql.cursors.Cursor, servers: MySqlServers, master: Master) -> None:
    """Each time, the master user gets the way to sign in that its version or its cluster has (FACTS 12.19)."""
    plugin = "mysql_native_password"
    if not servers.template.version.startswith("8.0"):
        cursor.execute("SELECT @@global.authentication_policy")
        ((policy,),) = cursor.fetchall()
        plugin = policy.partition(":")[2] or "caching_sha2_password"
    cursor.execute("ALTER USER %s@'%%' IDENTIFIED WITH %s BY %s", (master.username, plugin, master.password))


def update_system(servers: MySqlServers, writer: str) -> None:
    """Give a volume of an earlier release today's rights and procedures. Readers and backups get them by the log."""
    server = servers.runtime.version()
    try:
        with servers.sessions.use(writer) as connection, connection.cursor() as cursor:
            if not system.is_current(cursor, server):
                system.install(cursor, server)
    except NotReachableError:
        raise
    except ClusterError as error:  # earlier releases let users make their own tables of these names
        log.warning("The database mysql stays as it is: %s", error)


MOVE_SECONDS = 600.0
"""How long a table may take."""
_OTHER_ENGINES = """
    SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_type = 'BASE TABLE' AND engine <> 'InnoDB'
      AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
"""


def move_to_innodb(servers: MySqlServers, writer: str) -> bool:
    """Give tables of other engines Aurora's own: earlier releases of the lab let them be made.

    Returns whether there were any. Readers and backups don't have their rows.
    """
    moved = False
    # With the usual deadline: whoever starts a writer must notice if that hangs.
    if not (others := servers.sessions.rows(writer, _OTHER_ENGINES)):
        return False
    with servers.sessions.open(writer, MOVE_SECONDS) as connection, connection.cursor() as cursor:
        for schema, table in others:
            try:
                cursor.execute(f"ALTER TABLE {quoted(schema)}.{quoted(table)} ENGINE = InnoDB")
                moved = True
            except pymysql.MySQLError as error:
                log.warning("%s.%s keeps its engine: %s", schema, table, said(error))
    return moved


# The query that stands for `information_schema.replica_host_status` (see `aurora.c`).

MASTER_SESSION = "MASTER_SESSION_ID"


def query_of(topology: Sequence[TopologyRow]) -> str:
    """A SELECT with one row for each instance, and AWS's columns. Each row was updated just now."""
    rows = [
        f"SELECT '{row.server_id}' AS SERVER_ID, '{_session(row)}' AS SESSION_ID, NOW(6) AS LAST_UPDATE_TIMESTAMP, "
        f"{row.lag_ms or 0:.3f} AS REPLICA_LAG_IN_MILLISECONDS, 0.0 AS CPU, 1 AS IS_CURRENT"
        for row in topology
    ]
    return " UNION ALL ".join(rows)


def _session(row: TopologyRow) -> str:
    if row.role == "writer":
        return MASTER_SESSION
    return row.session_id or str(uuid5(NAMESPACE_OID, row.resource_id))


# The size of an Aurora MySQL cluster's volume.


class MySqlWatch(Watch):
    def __init__(self, servers: MySqlServers) -> None:
        super().__init__()
        self._servers = servers

    def measure_bytes(self) -> None:
        used = 0
        for file in self._servers.layout.seed.rglob("*.ibd"):
            with suppress(OSError):  # a table that is just being dropped
                used += file.stat().st_blocks * 512
        self._used = used

    def status(self, memory: bool = True) -> None:
        """None: there are no storage nodes to show."""


# Applies an instance's parameters to its running server.

_NUMBER = re.compile(r"-?\d+(\.\d+)?")
_VARIABLES = {"default_time_zone": "time_zone"}
"""Options whose variable has another name."""
_TEXTS = ("server_audit_incl_users", "server_audit_excl_users")
"""Variables whose text may look like a number."""
_READ_ONLY = 1238
"""ER_INCORRECT_GLOBAL_LOCAL_VAR: the variable can only be set at the start."""


def apply(servers: MySqlServers, spec: InstanceSpec) -> frozenset[str]:
    """Set what has changed, and return the names that need a restart. Raises ParameterError.

    Then the parameters that come before that one in the alphabet are set.
    """
    record = servers.layout.record(spec.name) or StartedInstance(spec)
    states = [dict(record.good), dict(record.spec.parameters), dict(spec.parameters)]
    waiting, usual = set(), defaults(servers.template.version)
    with servers.sessions.use(spec.name) as connection, connection.cursor() as cursor:
        for name in sorted(set().union(*states) - {LOWER_CASE}):
            started, told, wanted = (state.get(name, usual.get(name)) for state in states)
            if started == told == wanted:
                continue
            variable = _VARIABLES.get(name, name)
            try:
                if wanted is None:
                    cursor.execute(f"SET GLOBAL {variable} = DEFAULT")
                else:
                    value = wanted if name in _TEXTS else _literal(wanted)
                    cursor.execute(f"SET GLOBAL {variable} = %s", (value,))
            except pymysql.MySQLError as error:
                if error.args[0] != _READ_ONLY:
                    raise ParameterError(name, said(error)) from error
                if started != wanted:
                    waiting.add(name)
    servers.layout.set_record(replace(record, spec=spec))
    if not fits_case(spec.parameters, servers.layout.seed):
        raise ParameterError(LOWER_CASE, "only a new, empty cluster takes another value")
    return frozenset(waiting)


def _literal(value: str) -> str | float:
    """MySQL takes no text for a number."""
    if not _NUMBER.fullmatch(value):
        return value
    return float(value) if "." in value else int(value)


# Measures MySQL servers. Their position in the log is the number of transactions that they have executed.

_OWN = ("rdsadmin", "rdsrepladmin", "event_scheduler", "system user")
_COUNTERS = ("Innodb_buffer_pool_reads", "Innodb_log_writes", "Innodb_os_log_written")


def measure(servers: MySqlServers, lag: Lag, name: str, brief: bool) -> Measurement:
    """Measure an instance. Raises NotReachableError."""
    server, rows = servers.need(name), servers.sessions.rows
    asked = time()
    ((reader, executed),) = rows(
        name, "SELECT @@global.super_read_only, @@global.gtid_executed", seconds=MEASURE_SECONDS
    )
    position = transactions(executed)
    if not reader:
        if lag.pulse is not None and position < lag.pulse.lsn:
            lag.forget()  # its binary log was reset, so no reader will reach the earlier positions
        lag.note(position, executed, asked)
    behind = lag.of(position) if reader else None
    stuck = why_behind(servers, name, behind or 0.0) if reader else ""
    if brief:
        return Measurement(bool(reader), position, behind, 0, 0, stuck=stuck)
    memory, cpu = server.memory(), server.cpu_seconds()
    ((connections,),) = rows(
        name,
        "SELECT COUNT(*) FROM information_schema.processlist WHERE user NOT IN (%s, %s, %s, %s)",
        *_OWN,
        seconds=MEASURE_SECONDS,
    )
    found: dict[str, str] = dict(
        rows(
            name,
            "SHOW GLOBAL STATUS WHERE Variable_name IN (%s, %s, %s)",
            *_COUNTERS,
            seconds=MEASURE_SECONDS,
        )
    )
    pages, writes, written = (int(found.get(counter, 0)) for counter in _COUNTERS)
    return Measurement(
        bool(reader), position, behind, connections, memory, cpu, pages, writes, written, stuck
    )


def transactions(executed: str) -> int:
    """How far a set of GTIDs reaches, as `uuid:1-9,uuid:1-2`. On a reader that was reset, it doesn't begin with 1."""
    count = 0
    for part in executed.replace("\n", "").split(","):
        newest = 0
        for interval in part.split(":")[1:]:
            if interval[0].isdecimal():
                newest = int(interval.rpartition("-")[2])
            else:  # a tag, whose transactions have numbers of their own
                count, newest = count + newest, 0
        count += newest
    return count
