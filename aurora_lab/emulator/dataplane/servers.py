"""The servers of one cluster, whatever their roles: how they are found, configured, started and stopped."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers, Notes
from aurora_lab.emulator.dataplane.configuration import (
    Configuration,
    conninfo,
    forces_tls,
    host_based_authentication,
    parameters_text,
    password_method,
)
from aurora_lab.emulator.dataplane.connections import ADMIN_DATABASE, ADMINISTRATOR, Address, Sessions
from aurora_lab.emulator.dataplane.layout import Layout, version_of
from aurora_lab.emulator.dataplane.parameters import accepted, limits_of
from aurora_lab.emulator.dataplane.template import Template, major
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
    OtherVersionError,
)
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.binaries import VARIABLE
from aurora_lab.emulator.runtime.patience import wait_until

REPLICATION_USER = "rdsrepladmin"
UNHURRIED = "-c idle_session_timeout=0 -c statement_timeout=0 -c lock_timeout=0"
"""Keeps a parameter group from ending replication; a role's settings don't apply to such connections."""
START_SECONDS = 30.0
"""How long a server that runs already may take to accept connections."""
STARTING = ("starting up", "not yet accepting connections", "not accepting connections", "refused")
"""Error messages of a server that will soon answer; one that hangs sends none."""
_TOO_LOW = "insufficient parameter settings"


class Servers(ClusterServers):
    """The PostgreSQL servers of one cluster, by the names of their instances."""

    sessions: Sessions

    def __init__(
        self, runtime: Runtime, layout: Layout, template: Template, tls: tuple[Path, Path], password: str
    ) -> None:
        super().__init__(runtime, layout, tls, password)
        self.template = template
        self.sessions = Sessions(self.address, password)
        self.synchronous = ""
        """`synchronous_standby_names`: the storage nodes that a commit waits for."""
        self.flush = False
        """Whether the servers flush their own files, because no storage nodes have their log."""

    # Finding.

    def find(self, name: str) -> Server | None:
        """The running server of an instance, even if a dead region started it."""
        with self._guard:
            server = self._found.get(name)
            if server is not None and server.running():
                return server
            record = self.layout.record(name)
            found = self.runtime.find(self._server_spec(record.spec)) if record is not None else None
            if found is not None:
                self._found[name] = found
            return found

    def await_ready(self, name: str) -> None:
        """Wait until a server that may just have been started accepts connections.

        Thaws a server that a killed region has left frozen. Raises NotReachableError if it hangs, has ended,
        or takes too long.
        """
        self.need(name).thaw()

        def answers() -> bool:
            try:
                self.in_recovery(name)
            except NotReachableError as error:
                if not any(sign in str(error) for sign in STARTING):
                    raise
                return False
            return True

        if not wait_until(answers, START_SECONDS):
            raise NotReachableError(f"The server of {name} has not started within {START_SECONDS:g} s.")

    def in_recovery(self, name: str, seconds: float = 2.0) -> bool:
        """Whether a running server is a reader now. Raises NotReachableError."""
        ((answer,),) = self.sessions.rows(name, "SELECT pg_is_in_recovery()", seconds=seconds)
        return bool(answer)

    def put(self, made: Path, target: Path, *, flushed: bool = False) -> None:
        """Give a complete data directory its final name, and flush it if the servers flush.

        `flushed`: its content is flushed already.
        """
        if self.flush and not flushed:
            self.runtime.flush(made)
        made.rename(target)
        if self.flush:
            self.runtime.flush(target.parent, below=False)

    # Configuring.

    def write_configuration(
        self,
        data: Path,
        name: str = "",
        *,
        primary: str = "",
        restore_command: str = "",
        lagging: bool = False,
    ) -> bool:
        """Write `postgresql.conf`; for a standby, with `primary` or a command that gets its log.

        `lagging`: whether the readers' lag applies. Returns whether the file has changed.
        """
        facts = self.template.facts()
        configuration = Configuration(
            parameters_file=self.layout.parameters(name) if name else None,
            preload=facts.preload,
            extensions=facts.offered,
            tls=(self.layout.certificate, self.layout.key),
            primary_conninfo=primary,
            restore_command=restore_command,
            synchronous=self.synchronous,
            replica_lag_ms=self.replica_lag_ms if lagging else 0,
            flushes=self.flush,
            major=facts.major,
        )
        file, text = data / "postgresql.conf", configuration.text()
        if file.exists() and file.read_text(encoding="utf-8", errors="replace") == text:
            return False
        self.runtime.write(file, text)
        return True

    def end_of_log(self) -> str:
        """SQL for the end of a writer's log, as a position that readers can reach."""
        return end(major(self.runtime.version()))

    def can_read(self, data: Path) -> bool:
        """Whether a data directory is of this PostgreSQL's major version, or doesn't exist."""
        return made_by(data) in (None, major(self.runtime.version()))

    def write_parameters(self, name: str, parameters: Mapping[str, str], limits: Mapping[str, int]) -> None:
        """Write the instance's parameters, and `pg_hba.conf`, which depends on them."""
        self.runtime.write(self.layout.parameters(name), parameters_text(parameters, limits))
        access = host_based_authentication(
            force_tls=forces_tls(parameters), method=password_method(parameters)
        )
        self.runtime.write(self.layout.data(name) / "pg_hba.conf", access)

    def limits(self, parameters: Mapping[str, str], *, reader: bool) -> dict[str, int]:
        """LIMITS for an instance with these parameters; for a reader, at least the writer's."""
        own = limits_of(parameters)
        return _highest(own, self.layout.limits().now) if reader else own

    def primary_conninfo(self, reader: str, writer: str | Address) -> str:
        """A reader's connection string to its writer. The password is in a file, hidden from learners."""
        address = self.need(writer).peer_address if isinstance(writer, str) else writer
        return conninfo(
            host=address[0],
            port=address[1],
            user=REPLICATION_USER,
            passfile=self.layout.passfile,
            application_name=reader,
            sslmode="disable",
            gssencmode="disable",
            connect_timeout=3,
            options=UNHURRIED,
        )

    def admin_conninfo(self, name: str) -> str:
        """A tool's connection string to a server, as the administrator."""
        host, port = self.need(name).peer_address
        return conninfo(
            host=host,
            port=port,
            user=ADMINISTRATOR,
            dbname=ADMIN_DATABASE,
            passfile=self.layout.passfile,
            sslmode="disable",
            gssencmode="disable",
        )

    def reload(self, name: str) -> None:
        """Have a running server read its configuration: by SQL, which is faster, or else by a signal."""
        try:
            self.sessions.rows(name, "SELECT pg_reload_conf()", seconds=2.0)
        except ClusterError:
            self.need(name).reload()

    # Starting and stopping.

    def start(
        self, spec: InstanceSpec, *, reader: bool, primary: str = "", restore_command: str = ""
    ) -> Notes:
        """Start an instance's server; returns when it accepts connections. Raises ServerStartError.

        If it doesn't start with its parameters, it gets those that it last started with, or none.
        """
        require_version(self.runtime, self.layout.data(spec.name))
        self.install_secrets()
        wanted, problems = accepted(self.template.facts(), spec.parameters)
        begin = partial(
            self._start_with, spec, reader=reader, primary=primary, restore_command=restore_command
        )
        return (*problems.values(), *self.start_with_fallback(spec, wanted, begin))

    def open_standby(self, spec: InstanceSpec, seconds: float) -> bool:
        """Promote a standby with all its log. Returns whether it opened within `seconds`. Repeatable."""
        name = spec.name
        if self.find(name) is None:
            self.start(spec, reader=self.layout.is_standby(name))
        self.await_ready(name)
        self.write_configuration(self.layout.data(name), name)
        self.reload(name)
        # PostgreSQL refuses if an earlier try has already promoted it.
        with suppress(ClusterError):
            self.sessions.rows(name, "SELECT pg_promote(false)")
        return wait_until(lambda: not self.in_recovery(name), seconds)

    def kill(self, name: str) -> None:
        """End every process of an instance's server at once, even if its main process is already dead.

        A busy backend outlives the main process, and could still acknowledge a commit.
        """
        record = self.layout.record(name)
        if record is not None:
            self.runtime.end(self._server_spec(record.spec))
        self.sessions.drop(name)

    def _start_with(
        self,
        spec: InstanceSpec,
        parameters: Mapping[str, str],
        *,
        reader: bool,
        primary: str,
        restore_command: str,
    ) -> dict[str, int]:
        """Try to start a server once. A reader's limits are raised to the writer's or, if its own log needs
        more because the writer once had more, to the highest ever.

        A reader without a primary gets the highest ones at once: it replays old log, and PostgreSQL would
        accept connections first, and stop replaying when the log comes to a writer with higher limits.
        """
        name = spec.name
        tries = [self.limits(parameters, reader=reader)]
        if reader:
            highest = _highest(tries[0], self.layout.limits().ever)
            tries = [*tries, highest] if primary else [highest]
        data = self.layout.data(name)
        keep_private(data, self.layout.key, self.layout.passfile)
        self.write_configuration(data, name, primary=primary, restore_command=restore_command)
        for number, limits in enumerate(tries, 1):
            self.write_parameters(name, parameters, limits)
            try:
                server = self.runtime.start(self._server_spec(spec))
            except ServerStartError as error:
                if _TOO_LOW not in str(error) or number == len(tries):
                    raise
                continue
            with self._guard:
                self._found[name] = server
            return limits
        raise AssertionError("not reached")

    def _server_spec(self, spec: InstanceSpec) -> ServerSpec:
        layout = self.layout
        return ServerSpec(name=spec.name, root=layout.folder, data=layout.data(spec.name), port=spec.port)


def _highest(one: Mapping[str, int], other: Mapping[str, int]) -> dict[str, int]:
    return {name: max(value, other[name]) for name, value in one.items()}


# Prepares and checks a data directory before PostgreSQL starts on it.


def keep_private(*paths: Path) -> None:
    """Remove the rights of group and others, which a copied home may have: PostgreSQL refuses them."""
    for path in filter(Path.exists, paths):
        if (mode := path.stat().st_mode) & 0o077:
            path.chmod(mode & 0o700)


def made_by(data: Path) -> int | None:
    """The major version of PostgreSQL that wrote a data directory; None if there is none."""
    return int(version_of(data) or 0) or None


def require_version(runtime: Runtime, data: Path) -> None:
    """Raise OtherVersionError if the runtime's PostgreSQL can't read a data directory."""
    made, here = made_by(data), runtime.version()
    if made not in (None, major(here)):
        raise OtherVersionError(
            f"The data are of PostgreSQL {made}, and PostgreSQL {here} runs here, which cannot read them. Connect this "
            f"machine to the network, so that the lab can install PostgreSQL {made}, or install it yourself and let "
            f"{VARIABLE} name the folder of its `postgres`. Then run `aurora-lab stop` and `aurora-lab start`: "
            "nothing is lost."
        )


# A position in a writer's log that others can reach.

FLUSHES_FROM = 17
"""The first major version that can flush a message without a commit, which might wait for a quorum."""


def end(major: int) -> str:
    """SQL for the end of a writer's log, as an LSN that readers can reach.

    `pg_current_wal_lsn()` may lie within a record that is only completed with the next commit, and a reader
    of an idle writer never replays up to there. So a message is written after it.
    """
    if major < FLUSHES_FROM:
        return "SELECT pg_current_wal_lsn()::text"
    return "SELECT pg_logical_emit_message(false, 'aurora-lab', '', true)::text"


"""The interval at which a server is polled for changes that take milliseconds."""
