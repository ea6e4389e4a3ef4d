"""Finds, configures, starts and stops a cluster's PostgreSQL servers, and checks their data directories."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers, EventMessages
from aurora_lab.emulator.dataplane.configuration import (
    PostgresqlConf,
    format_conninfo,
    max_limits,
    password_auth_method,
    render_parameters_conf,
    render_pg_hba_conf,
    requires_tls,
)
from aurora_lab.emulator.dataplane.connections import ADMIN_DATABASE, ADMIN_USER, Address, PostgreSqlSessions
from aurora_lab.emulator.dataplane.layout import ClusterLayout, read_pg_version
from aurora_lab.emulator.dataplane.parameters import effective_limits, filter_parameters
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate, parse_major_version
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
    VersionMismatchError,
)
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.binaries import BIN_VARIABLE

BASE_BACKUP_TIMEOUT_SECONDS = 900.0
"""Generous, because a base backup of a few GB takes minutes on a busy disk."""
REPLICATION_USER = "rdsrepladmin"
NO_TIMEOUT_OPTIONS = "-c idle_session_timeout=0 -c statement_timeout=0 -c lock_timeout=0"
"""Keeps a parameter group's timeouts from interrupting replication.

They are passed as connection options, because role settings don't apply to replication connections.
"""
START_TIMEOUT_SECONDS = 30.0
"""How long a running server may take to accept connections."""
STARTUP_ERRORS = ("starting up", "not yet accepting connections", "not accepting connections", "refused")
"""Connection errors that mean that a server is still starting. A frozen server doesn't respond at all."""
_LIMITS_TOO_LOW_ERROR = re.compile("insufficient parameter settings|maximum number of prepared transactions")

MIN_MAJOR_FOR_MESSAGE_FLUSH = 17
"""The first major version that can flush a logical message without a commit, which might block on the quorum."""


class PostgreSqlServers(ClusterServers):
    """The PostgreSQL servers of one cluster, by instance name."""

    sessions: PostgreSqlSessions

    def __init__(
        self,
        runtime: Runtime,
        layout: ClusterLayout,
        template: PostgreSqlTemplate,
        tls: tuple[Path, Path],
        password: str,
    ) -> None:
        super().__init__(runtime, layout, tls, password)
        self.template = template
        self.sessions = PostgreSqlSessions(self.address, password)
        self.synchronous_standby_names = ""
        """The storage nodes that a quorum commit waits for."""
        self.primary_slots: dict[str, str] = {}
        """The replication slot of each standby that streams through one."""
        self.fsync = False
        """Whether the servers flush their files. RDS instances must, because they have no storage nodes."""

    # Finding.

    def find(self, name: str) -> Server | None:
        with self._cache_lock:
            server = self._server_cache.get(name)
            if server is not None and server.is_running():
                return server
            record = self.layout.instance_record(name)
            discovered = self.runtime.find(self._server_spec(record.spec)) if record is not None else None
            if discovered is not None:
                self._server_cache[name] = discovered
            return discovered

    def wait_until_ready(self, name: str) -> None:
        """Wait until a server that may just have been started accepts connections.

        Thaw it first, in case a killed region has left it frozen. Raise NotReachableError if it hangs, has exited, or
        takes too long.
        """
        self.require_running(name).thaw()

        if not wait_until(lambda: self.can_connect(name, STARTUP_ERRORS), START_TIMEOUT_SECONDS):
            raise NotReachableError(
                f"The server for {name} did not start within {START_TIMEOUT_SECONDS:g} s."
            )

    def can_connect(self, name: str, expected_errors: Iterable[str]) -> bool:
        """Return whether the administrator can connect. Raise NotReachableError for an unexpected error."""
        try:
            self.is_in_recovery(name)
        except NotReachableError as error:
            if not any(message in str(error) for message in expected_errors):
                raise
            return False
        return True

    def replay_lsn(self, name: str) -> int:
        """Return the LSN up to which a standby has replayed. Raise NotReachableError."""
        return int(self.sessions.query_value(name, "SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint") or 0)

    def is_in_recovery(self, name: str) -> bool:
        """Return whether a running server is a standby. Raise NotReachableError."""
        return bool(self.sessions.query_value(name, "SELECT pg_is_in_recovery()", seconds=2.0))

    def install_data_dir(self, source: Path, target: Path, *, flushed: bool = False) -> None:
        """Rename a complete data directory to its final name, and flush it if the servers use fsync.

        Pass `flushed` if its content is already on disk.
        """
        if self.fsync and not flushed:
            self.runtime.flush(source)
        source.rename(target)
        if self.fsync:
            self.runtime.flush(target.parent, recursive=False)

    def remove_slots(self, data: Path, names: Iterable[str] = ("*",)) -> None:
        """Remove a stopped server's replication slots. On a standby they would keep WAL, and hold back vacuum."""
        for slot in [slot for name in names for slot in data.glob(f"pg_replslot/{name}")]:
            # PostgreSQL doesn't start with a partly removed slot, unless its name has this suffix.
            self.runtime.remove_tree(slot.rename(slot.with_name(f"{slot.name}.tmp")))

    # Configuring.

    def write_postgresql_conf(
        self,
        name: str = "",
        *,
        data: Path | None = None,
        primary: str = "",
        restore_command: str = "",
        with_replica_lag: bool = False,
    ) -> bool:
        """Write the `postgresql.conf` of an instance, or of the directory `data`. Return whether it has changed.

        A standby gets its WAL from the connection string `primary`, or from the given restore command.
        """
        metadata = self.template.metadata()
        configuration = PostgresqlConf(
            parameters_file=self.layout.parameters_file(name) if name else None,
            preload=metadata.preload,
            extensions=metadata.rds_extensions,
            tls=(self.layout.certificate, self.layout.key),
            primary_conninfo=primary,
            primary_slot_name=self.primary_slots.get(name, ""),
            restore_command=restore_command,
            synchronous_standby_names=self.synchronous_standby_names,
            replica_lag_ms=self.replica_lag_ms if with_replica_lag else 0,
            fsync=self.fsync,
            major=metadata.major,
        )
        file = (data or self.layout.data_dir(name)) / "postgresql.conf"
        text = configuration.render()
        if file.exists() and file.read_text(encoding="utf-8", errors="replace") == text:
            return False
        self.runtime.write(file, text)
        return True

    def end_of_wal_query(self) -> str:
        """Return SQL for the end of a writer's WAL, as an LSN that readers can reach."""
        return build_end_of_wal_query(parse_major_version(self.runtime.version()))

    def is_compatible_data_dir(self, data: Path) -> bool:
        """Return whether a data directory has this PostgreSQL's major version, or doesn't exist."""
        return data_dir_major_version(data) in (None, parse_major_version(self.runtime.version()))

    def write_parameters(self, name: str, parameters: Mapping[str, str], limits: Mapping[str, int]) -> None:
        """Write the instance's parameters, and `pg_hba.conf`, which depends on them."""
        if requested := parameters.get("max_replication_slots"):
            # A server doesn't start with more slots than that. AWS's minimum of 5 leaves room for the lab's own.
            slots = len(list(self.layout.data_dir(name).glob("pg_replslot/*")))
            limits = {**limits, "max_replication_slots": max(int(requested), slots, 5)}
        self.runtime.write(self.layout.parameters_file(name), render_parameters_conf(parameters, limits))
        pg_hba = render_pg_hba_conf(
            force_tls=requires_tls(parameters), method=password_auth_method(parameters)
        )
        self.runtime.write(self.layout.data_dir(name) / "pg_hba.conf", pg_hba)

    def startup_limits(self, parameters: Mapping[str, str], *, reader: bool) -> dict[str, int]:
        """Return the limits for an instance with these parameters. A reader gets at least the writer's."""
        limits = effective_limits(parameters)
        return max_limits(limits, self.layout.writer_limits().current) if reader else limits

    def run_base_backup(
        self, client: str, source: str | Address, target: Path, wal_method: str = "stream"
    ) -> None:
        """Copy a running server to `target`, by default with the WAL that is written meanwhile. Raise ToolError.

        `client` is the name under which the server lists the connection.
        """
        options = ["--checkpoint=fast", f"--wal-method={wal_method}", "--no-sync", "--no-manifest"]
        command = ["pg_basebackup", "-D", str(target), "-d", self.primary_conninfo(client, source), *options]
        self.runtime.run_tool(self.layout.folder, *command, seconds=BASE_BACKUP_TIMEOUT_SECONDS)

    def primary_conninfo(self, reader: str, writer: str | Address) -> str:
        """Return a reader's connection string to its writer. It names a password file instead of the password, so that
        learners can't read the password from the setting.
        """
        address = self.require_running(writer).peer_address if isinstance(writer, str) else writer
        return format_conninfo(
            host=address[0],
            port=address[1],
            user=REPLICATION_USER,
            passfile=self.layout.passfile,
            application_name=reader,
            sslmode="disable",
            gssencmode="disable",
            connect_timeout=3,
            options=NO_TIMEOUT_OPTIONS,
        )

    def admin_conninfo(self, name: str) -> str:
        """Return a tool's connection string to a server, as the administrator."""
        host, port = self.require_running(name).peer_address
        return format_conninfo(
            host=host,
            port=port,
            user=ADMIN_USER,
            dbname=ADMIN_DATABASE,
            passfile=self.layout.passfile,
            sslmode="disable",
            gssencmode="disable",
        )

    def reload(self, name: str) -> None:
        """Reload a running server's configuration: by SQL, which is faster, or else by a signal."""
        try:
            self.sessions.query(name, "SELECT pg_reload_conf()", seconds=2.0)
        except ClusterError:
            self.require_running(name).reload()

    # Starting and stopping.

    def start(
        self, spec: InstanceSpec, *, reader: bool, primary: str = "", restore_command: str = ""
    ) -> EventMessages:
        """Start an instance's server, and wait until it accepts connections. Raise ServerStartError.

        If it doesn't start with its parameters, retry with the last ones that worked, and then without any.
        """
        require_matching_version(self.runtime, self.layout.data_dir(spec.name))
        self.install_secrets()
        self.runtime.write(self.layout.folder / "router", self.router_address())
        parameters, errors = filter_parameters(self.template.metadata(), spec.parameters)
        start_server = partial(
            self._start_with_parameters, spec, reader=reader, primary=primary, restore_command=restore_command
        )
        return (*errors.values(), *self.start_with_fallback(spec, parameters, start_server))

    def promote_standby(self, spec: InstanceSpec, seconds: float) -> bool:
        """Promote a standby once it has replayed all its WAL. Return False on timeout. Idempotent."""
        name = spec.name
        if self.find(name) is None:
            self.start(spec, reader=self.layout.is_standby(name))
        self.wait_until_ready(name)
        self.write_postgresql_conf(name)
        self.reload(name)
        # PostgreSQL refuses if an earlier attempt has already promoted it.
        with suppress(ClusterError):
            self.sessions.query(name, "SELECT pg_promote(false)")
        return wait_until(lambda: not self.is_in_recovery(name), seconds)

    def kill(self, name: str) -> None:
        """Kill every process of an instance's server, even if the postmaster is already dead.

        A busy backend outlives the postmaster, and could still acknowledge a commit.
        """
        record = self.layout.instance_record(name)
        if record is not None:
            self.runtime.kill_server(self._server_spec(record.spec))
        self.sessions.disconnect(name)

    def _start_with_parameters(
        self,
        spec: InstanceSpec,
        parameters: Mapping[str, str],
        *,
        reader: bool,
        primary: str,
        restore_command: str,
    ) -> dict[str, int]:
        """Start a server with one set of parameters, and return its limits.

        A reader's limits are raised to the writer's. If the WAL comes from an earlier writer with higher limits, they
        are raised to the highest that any writer has had.

        A reader without a source of WAL gets those highest limits right away, because it replays old WAL. Otherwise it
        would start successfully, and then pause at the first record from a writer with higher limits.

        A writer can't start with room for fewer prepared transactions than its data has, which happens when a copy gets
        another parameter group. It then keeps the highest `max_prepared_transactions`, so that users can resolve them.
        """
        name = spec.name
        candidates = [self.startup_limits(parameters, reader=reader)]
        highest = max_limits(candidates[0], self.layout.writer_limits().highest)
        if reader:
            candidates = [*candidates, highest] if primary or restore_command else [highest]
        else:
            candidates.append(
                candidates[0] | {"max_prepared_transactions": highest["max_prepared_transactions"]}
            )
        restrict_to_owner(self.layout.data_dir(name), self.layout.key, self.layout.passfile)
        self.write_postgresql_conf(name, primary=primary, restore_command=restore_command)
        for attempt, limits in enumerate(candidates, 1):
            self.write_parameters(name, parameters, limits)
            try:
                server = self.runtime.start(self._server_spec(spec))
            except ServerStartError as error:
                if not _LIMITS_TOO_LOW_ERROR.search(str(error)) or attempt == len(candidates):
                    raise
                continue
            with self._cache_lock:
                self._server_cache[name] = server
            return limits
        raise AssertionError("not reached")

    def _server_spec(self, spec: InstanceSpec) -> ServerSpec:
        layout = self.layout
        return ServerSpec(name=spec.name, root=layout.folder, data=layout.data_dir(spec.name), port=spec.port)


def restrict_to_owner(*paths: Path) -> None:
    """Remove group and other permissions. A copied home may have them, and PostgreSQL rejects such files."""
    for path in filter(Path.exists, paths):
        if (mode := path.stat().st_mode) & 0o077:
            path.chmod(mode & 0o700)


def data_dir_major_version(data: Path) -> int | None:
    """Return the PostgreSQL major version that wrote a data directory, or None if there is none."""
    return int(read_pg_version(data) or 0) or None


def require_matching_version(runtime: Runtime, data: Path) -> None:
    """Raise VersionMismatchError if the runtime's PostgreSQL can't read a data directory."""
    data_major = data_dir_major_version(data)
    runtime_version = runtime.version()
    if data_major not in (None, parse_major_version(runtime_version)):
        raise VersionMismatchError(
            f"The data directory is from PostgreSQL {data_major}, and the installed PostgreSQL {runtime_version} "
            "cannot read it. Connect this machine to the network, so that the lab can install "
            f"PostgreSQL {data_major}, or install it yourself and set {BIN_VARIABLE} to the folder of its "
            "`postgres`. Then run `aurora-lab stop` and `aurora-lab start`. No data is lost."
        )


def build_end_of_wal_query(major: int) -> str:
    """Return SQL that flushes a writer's WAL, and selects its end, as an LSN that readers can reach.

    `pg_current_wal_lsn()` may lie within a record that only the next commit completes, and a reader of an idle writer
    never replays up to there. So the query writes a logical message, and returns the end of that record.
    """
    if major < MIN_MAJOR_FOR_MESSAGE_FLUSH:
        # The commit flushes the message. A local one doesn't wait for the quorum or for a standby.
        return (
            "SELECT pg_logical_emit_message(true, 'aurora-lab', '')::text "
            "FROM set_config('synchronous_commit', 'local', true)"
        )
    return "SELECT pg_logical_emit_message(false, 'aurora-lab', '', true)::text"
