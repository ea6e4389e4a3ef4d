"""The MySQL servers of one cluster: where their data are, and how they are found, started and stopped.

The volume is one data directory, `volume/seed`, and whichever instance is the writer runs its server on it: as on
Aurora, a failover moves no data. Each reader has a copy, which follows the writer by GTID.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from time import sleep
from types import MappingProxyType

import pymysql

from aurora_lab.emulator.dataplane.cluster_servers import STOP_SECONDS, ClusterServers, Notes
from aurora_lab.emulator.dataplane.connections import ADMINISTRATOR
from aurora_lab.emulator.dataplane.layout import Layout
from aurora_lab.emulator.dataplane.mysql.sessions import MySqlSessions, said
from aurora_lab.emulator.dataplane.mysql.template import (
    LOWER_CASE,
    MySqlTemplate,
    fits_case,
    lower_case,
    options,
)
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from aurora_lab.emulator.runtime.base import Server, ServerSpec
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.patience import Patience

CLONE_SECONDS = 3600.0
"""How long a copy may take. If the writer hangs, the region ends it, and the copy with it."""
TURN_SECONDS = 600.0
"""How long a copy waits for one that a region has begun before it died."""
_BUSY_CLONING = 3634
"""ER_CLONE_TOO_MANY_CONCURRENT_CLONES"""
NOTHING: Mapping[str, str] = MappingProxyType({})
REPLICATION_USER = "rdsrepladmin"
OWN_USERS = (ADMINISTRATOR, REPLICATION_USER)
_FOLLOWERS = "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"


class MySqlServers(ClusterServers):
    """The MySQL servers of one cluster, by the names of their instances. Safe to share between threads."""

    runtime: MySqlRuntime
    sessions: MySqlSessions

    def __init__(
        self,
        runtime: MySqlRuntime,
        layout: Layout,
        template: MySqlTemplate,
        tls: tuple[Path, Path],
        password: str,
    ) -> None:
        super().__init__(runtime, layout, tls, password)
        self.template = template
        self.sessions = MySqlSessions(self.address, password, layout.certificate)
        self._cloning = threading.Lock()

    @property
    def reset_log(self) -> str:
        """The statement that makes a server forget its binary log, and which transactions it has executed."""
        return "RESET MASTER" if self.template.version.startswith("8.0") else "RESET BINARY LOGS AND GTIDS"

    def data(self, name: str) -> Path:
        """An instance's data directory: the writer's is the volume."""
        return self.layout.seed if self.layout.writership().writer == name else self.layout.data(name)

    def find(self, name: str) -> Server | None:
        """The running server of an instance, even if a dead region started it."""
        with self._guard:
            data, server = self.data(name), self._found.get(name)
            if server is not None and server.spec.data == data and server.running():
                return server
            record = self.layout.record(name)
            found = self.runtime.find(self._spec(record.spec, {})) if record is not None else None
            # Another instance may have been the writer when the volume's server was started.
            if found is None or record is None or found.spec.port != record.spec.port:
                self._found.pop(name, None)
                return None
            self._found[name] = found
            return found

    @contextmanager
    def taking_over(self, data: Path) -> Iterator[Mapping[str, str]]:
        """Options with which a server takes this cluster's password for its administrators.

        Data from a template or an image have another one. A server carries this file out before it lets anybody in.
        """
        file = data.with_name(f"{data.name}.sql")
        users = (f"ALTER USER {user}@'127.0.0.1' IDENTIFIED BY '{self.password}';" for user in OWN_USERS)
        self.runtime.write(file, "\n".join(("SET sql_log_bin = 0;", *users, "")))
        try:
            yield {"init-file": str(file)}
        finally:
            file.unlink()

    def start(self, spec: InstanceSpec, *, reader: bool, more: Mapping[str, str] = NOTHING) -> Notes:
        """Start an instance's server on its data; returns when it accepts connections. Raises ServerStartError.

        `more`: further options.

        If it doesn't start with its parameters, it gets those that it last started with, or none.
        """
        self.install_secrets()

        def begin(parameters: Mapping[str, str]) -> Mapping[str, int]:
            settings = options(
                parameters,
                identifier=spec.identifier,
                version=self.template.version,
                reader=reader,
                name=spec.name,
                tls=(self.layout.certificate, self.layout.key),
                data=self.data(spec.name),
            )
            server = self.runtime.start(self._spec(spec, {**settings, **more}))
            with self._guard:
                self._found[spec.name] = server
            return {}

        notes = self.start_with_fallback(spec, dict(spec.parameters), begin)
        if not fits_case(spec.parameters, self.layout.seed):
            has = lower_case(self.layout.seed)
            notes += (
                f"{spec.identifier} keeps {LOWER_CASE} = {has}: only a new, empty cluster takes another value.",
            )
        return notes

    def clone(self, writer: str, target: Path) -> None:
        """Make `target`, which must not exist, a copy of the running writer's data. Raises ClusterError.

        MySQL makes one copy at a time and refuses any other: that of a region that has died may still be running.
        """
        with (
            self._cloning,
            self.sessions.open(writer, CLONE_SECONDS) as connection,
            connection.cursor() as cursor,
        ):
            patience = Patience(TURN_SECONDS)
            while True:
                try:
                    cursor.execute("CLONE LOCAL DATA DIRECTORY = %s", (str(target),))
                    break
                except pymysql.MySQLError as error:
                    if error.args[0] != _BUSY_CLONING or patience.ends():
                        raise ClusterError(f"{writer} could not be copied: {said(error)}") from error
                sleep(0.1)
        if (case := lower_case(self.layout.seed)) != "0":  # MySQL copies only its own files
            self.runtime.write(target / LOWER_CASE, case, flush=True)

    def stop(self, name: str, mode: str = "fast", seconds: float = STOP_SECONDS) -> None:
        with suppress(ClusterError):
            self._end_followers(name)
        super().stop(name, mode, seconds)

    def _end_followers(self, name: str) -> None:
        """End the connections of readers, for which a writer would wait some eight seconds."""
        for (number,) in self.sessions.rows(name, _FOLLOWERS, seconds=1.0):
            self.sessions.rows(name, f"KILL {number}")

    def kill(self, name: str) -> None:
        """End an instance's server at once."""
        if (server := self.find(name)) is not None:
            server.kill()
        self.sessions.drop(name)

    def free_volume(self) -> None:
        """End whichever server runs on the volume."""
        if self.layout.seed.exists():
            self.runtime.end(ServerSpec("volume", self.layout.folder, self.layout.seed, 0))

    def _spec(self, spec: InstanceSpec, settings: Mapping[str, str]) -> ServerSpec:
        return ServerSpec(spec.name, self.layout.folder, self.data(spec.name), spec.port, settings)
