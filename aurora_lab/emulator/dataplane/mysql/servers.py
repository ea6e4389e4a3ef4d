"""Finds, starts, stops and clones the MySQL servers of one cluster.

The volume is the data directory `volume/seed`, and the current writer's server runs on it. So a failover moves no
data, as on Aurora. Each reader has a copy, which replicates from the writer by GTID.
"""

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from time import sleep

import pymysql

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.emulator.dataplane.cluster_servers import STOP_TIMEOUT_SECONDS, ClusterServers, EventMessages
from aurora_lab.emulator.dataplane.connections import ADMIN_USER
from aurora_lab.emulator.dataplane.layout import ClusterLayout
from aurora_lab.emulator.dataplane.mysql.server_options import (
    LOWER_CASE_TABLE_NAMES,
    build_server_options,
    matches_lower_case_setting,
    read_lower_case_setting,
)
from aurora_lab.emulator.dataplane.mysql.sessions import MySqlSessions, error_message
from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from aurora_lab.emulator.runtime.base import Server, ServerSpec
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime

CLONE_TIMEOUT_SECONDS = 3600.0
"""Generous, because the region kills a hung writer anyway, which also aborts the clone."""
CLONE_WAIT_SECONDS = 600.0
"""How long to wait for a running clone operation that a dead region process left behind."""
_ER_CLONE_TOO_MANY_CONCURRENT_CLONES = 3634
NO_OPTIONS: Mapping[str, str] = frozendict()
REPLICATION_USER = "rdsrepladmin"
INTERNAL_USERS = (ADMIN_USER, REPLICATION_USER)
_REPLICA_CONNECTIONS_QUERY = "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"


class MySqlServers(ClusterServers):
    """The MySQL servers of one cluster, by instance name. Thread-safe."""

    runtime: MySqlRuntime
    sessions: MySqlSessions

    def __init__(
        self,
        runtime: MySqlRuntime,
        layout: ClusterLayout,
        template: MySqlTemplate,
        tls: tuple[Path, Path],
        password: str,
    ) -> None:
        super().__init__(runtime, layout, tls, password)
        self.template = template
        self.sessions = MySqlSessions(self.address, password, layout.certificate)
        self._clone_lock = threading.Lock()

    @property
    def reset_binlog_sql(self) -> str:
        """The statement that deletes a server's binlog and clears its executed GTIDs."""
        return "RESET MASTER" if self.template.version.startswith("8.0") else "RESET BINARY LOGS AND GTIDS"

    def data_directory(self, name: str) -> Path:
        """Return an instance's data directory. The writer's is the volume."""
        return self.layout.seed if self.layout.writer_state().writer == name else self.layout.data_dir(name)

    def find(self, name: str) -> Server | None:
        """Return an instance's running server, even if a dead region started it."""
        with self._cache_lock:
            data = self.data_directory(name)
            server = self._server_cache.get(name)
            if server is not None and server.spec.data == data and server.is_running():
                return server
            record = self.layout.instance_record(name)
            running = self.runtime.find(self._server_spec(record.spec, {})) if record is not None else None
            # The server on the volume may belong to an earlier writer, so check that it has this instance's port.
            if running is None or record is None or running.spec.port != record.spec.port:
                self._server_cache.pop(name, None)
                return None
            self._server_cache[name] = running
            return running

    @contextmanager
    def password_reset_options(self, data: Path) -> Iterator[Mapping[str, str]]:
        """Yield server options that set the passwords of the internal users to this cluster's password.

        Data from a template or an image has another password. The server runs the init file before it accepts
        connections.
        """
        file = data.with_name(f"{data.name}.sql")
        statements = (
            f"ALTER USER {user}@'127.0.0.1' IDENTIFIED BY '{self.password}';" for user in INTERNAL_USERS
        )
        self.runtime.write(file, "\n".join(("SET sql_log_bin = 0;", *statements, "")))
        try:
            yield {"init-file": str(file)}
        finally:
            file.unlink()

    def start(
        self, spec: InstanceSpec, *, reader: bool, extra_options: Mapping[str, str] = NO_OPTIONS
    ) -> EventMessages:
        """Start an instance's server, and wait until it accepts connections. Raise ServerStartError.

        If its parameters fail, fall back to the last working ones, and then to none.
        """
        self.install_secrets()

        def start_with(parameters: Mapping[str, str]) -> Mapping[str, int]:
            settings = build_server_options(
                parameters,
                identifier=spec.identifier,
                version=self.template.version,
                reader=reader,
                name=spec.name,
                tls=(self.layout.certificate, self.layout.key),
                data=self.data_directory(spec.name),
            )
            server = self.runtime.start(self._server_spec(spec, {**settings, **extra_options}))
            with self._cache_lock:
                self._server_cache[spec.name] = server
            return {}

        messages = self.start_with_fallback(spec, dict(spec.parameters), start_with)
        if not matches_lower_case_setting(spec.parameters, self.layout.seed):
            current_value = read_lower_case_setting(self.layout.seed)
            messages += (
                (
                    f"{spec.identifier} keeps {LOWER_CASE_TABLE_NAMES} = {current_value}, because only a new, "
                    "empty cluster can change this value."
                ),
            )
        return messages

    def clone_writer(self, writer: str, target: Path) -> None:
        """Clone the running writer's data to `target`, which must not exist. Raise ClusterError.

        MySQL runs only one clone at a time, so this waits if a dead region's clone is still running.
        """
        with (
            self._clone_lock,
            self.sessions.open(writer, CLONE_TIMEOUT_SECONDS) as connection,
            connection.cursor() as cursor,
        ):
            timeout = StallTimeout(CLONE_WAIT_SECONDS)
            while True:
                try:
                    cursor.execute("CLONE LOCAL DATA DIRECTORY = %s", (str(target),))
                    break
                except pymysql.MySQLError as error:
                    if error.args[0] != _ER_CLONE_TOO_MANY_CONCURRENT_CLONES or timeout.expired():
                        raise ClusterError(f"{writer} could not be cloned: {error_message(error)}") from error
                sleep(0.1)
        if (case := read_lower_case_setting(self.layout.seed)) != "0":  # CLONE copies only MySQL's own files
            self.runtime.write(target / LOWER_CASE_TABLE_NAMES, case, flush=True)

    def stop(self, name: str, seconds: float = STOP_TIMEOUT_SECONDS) -> None:
        with suppress(ClusterError):
            self._disconnect_replicas(name)
        super().stop(name, seconds)

    def _disconnect_replicas(self, name: str) -> None:
        """Kill the readers' replication connections, which would delay the writer's shutdown by about 8 seconds."""
        for (connection_id,) in self.sessions.query(name, _REPLICA_CONNECTIONS_QUERY, seconds=1.0):
            self.sessions.query(name, f"KILL {connection_id}")

    def kill(self, name: str) -> None:
        if (server := self.find(name)) is not None:
            server.kill()
        self.sessions.disconnect(name)

    def kill_volume_server(self) -> None:
        """Kill whichever server runs on the volume."""
        if self.layout.seed.exists():
            self.runtime.kill_server(ServerSpec("volume", self.layout.folder, self.layout.seed, 0))

    def _server_spec(self, spec: InstanceSpec, settings: Mapping[str, str]) -> ServerSpec:
        return ServerSpec(spec.name, self.layout.folder, self.data_directory(spec.name), spec.port, settings)
