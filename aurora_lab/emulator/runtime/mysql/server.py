"""Runs MySQL servers as local processes, whichever runtime is used for PostgreSQL.

Like a PostgreSQL server (`processes.py`), a MySQL server is identified by its data directory. It has `--datadir` on
its command line, and its process id in `mysqld.pid`. It is a single process without children.
"""

import contextlib
import re
import signal
import socket
import time
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from pathlib import Path

import psutil

from aurora_lab.common.ports import is_port_free
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.emulator.runtime import files, processes
from aurora_lab.emulator.runtime.base import Server, ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime, EmbeddedServer
from aurora_lab.emulator.runtime.errors import PermanentStartError, ResourceUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import (
    CRASH_MARKER,
    ensure_mysql_binaries,
    ensure_plugin_folder,
)
from aurora_lab.emulator.runtime.server_log import HOST, output_tail, read_last_bytes

POLL_SECONDS = 0.01
PID_FILE = "mysqld.pid"
_FIXED_OPTIONS = {
    "pid-file": PID_FILE,
    # Relative to the data directory, because socket paths have a length limit.
    "socket": "mysqld.sock",
    "mysqlx": "OFF",
    # Make the plugins permanent, because a master user has the privilege to run UNINSTALL PLUGIN.
    **{
        f"loose-{name}": "FORCE_PLUS_PERMANENT"
        for name in ("aurora", "AWSAuthenticationPlugin", "clone", "replica-host-status", "server-audit")
    },
}
_TRANSIENT_ERROR = re.compile(
    r"already in use|socket file|unable to lock|bind on|memory|too many|no space|"
    r"disk is full|quota|temporarily|io_setup",
    re.IGNORECASE,
)
"""Startup errors that a retry may fix."""
_PROTOCOL_VERSION = 10
"""The first payload byte of a MySQL server's handshake."""


class MySqlServer(EmbeddedServer):
    """A running `mysqld`."""

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:  # noqa: ARG002 - `mode` is unused: MySQL has one shutdown mode
        """Shut down cleanly, and kill the server after `seconds`. A frozen server is killed at once."""
        if not processes.is_frozen(self._main):
            processes.send_signal([self._main], signal.SIGTERM)
            if self.wait(seconds):
                return
        self.kill()


class MySqlRuntime(EmbeddedRuntime):
    """Runs the servers of one version of Aurora MySQL."""

    def __init__(self, version: str) -> None:
        files.ServerFiles.__init__(self, files.ServerUser.current())
        self.aurora_version = version

    @cached_property
    def binaries(self) -> Binaries:  # type: ignore[override]
        """The MySQL binaries, downloaded on first use. Raises RuntimeUnavailableError."""
        return ensure_mysql_binaries(self.aurora_version)

    @cached_property
    def plugin_folder(self) -> Path:
        """The folder with the plugins that the servers load. Raises RuntimeUnavailableError."""
        return ensure_plugin_folder(self.binaries)

    def start(self, spec: ServerSpec, seconds: float = 30.0) -> MySqlServer:
        """Start a server unless it is running, and wait until it accepts connections. Raises ServerStartError.

        Recovery may take minutes, so `seconds` is a stall timeout, and CPU use counts as progress.
        """
        spec = processes.resolve_spec_paths(spec)
        timeout = StallTimeout(seconds)
        if (server := self.find(spec)) is not None:
            server.thaw()  # the process that froze it may have died
        else:
            server = self._spawn_mysqld(spec)
        while not _accepts_connections(server):
            if not server.is_running():
                raise _startup_error(spec)
            if timeout.expired(server.cpu_seconds):
                server.kill()
                raise ServerStartError(
                    f"MySQL {spec.name} was stopped because its startup made no progress for {seconds:g} s. "
                    f"Its log {spec.log_file} ends with: {_first_logged_error(spec.log_file)}"
                )
            time.sleep(POLL_SECONDS)
        return server

    def find(self, spec: ServerSpec) -> MySqlServer | None:
        """Return the server that runs on the spec's data directory."""
        data = spec.data.resolve()
        for main, command in _find_server_processes(data):
            port = _parse_option(command, "port")
            return MySqlServer(replace(spec, data=data, port=int(port) if port else spec.port), main)
        return None

    def kill_server(self, spec: ServerSpec) -> None:
        if (server := self.find(spec)) is not None:
            server.kill()

    def find_orphans(self, below: Path, known_names: Collection[str]) -> list[Server]:
        return [server for server in find_mysql_servers(below) if server.spec.name not in known_names]

    def run_to_completion(self, data: Path, **options: str) -> None:
        """Run a `mysqld` that exits by itself, as with `--initialize-insecure`.

        Raises ToolError, PermanentStartError.
        """
        log = data.with_suffix(".err")
        try:
            self.run_tool(
                data.parent,
                "mysqld",
                *_mysqld_arguments(data, {**options, "log-error": str(log)}),
                seconds=300.0,
            )
        except ToolError as error:
            if _is_permanent_failure(log):
                raise PermanentStartError(
                    f"MySQL refuses to create a data directory: {_first_logged_error(log)}"
                ) from error
            raise ToolError(f"{error} {_first_logged_error(log)}") from error
        finally:
            log.unlink(missing_ok=True)

    def _spawn_mysqld(self, spec: ServerSpec) -> MySqlServer:
        (spec.data / CRASH_MARKER).unlink(missing_ok=True)
        plugin_names = ";".join(sorted(file.name for file in self.plugin_folder.glob("*.so")))
        address_options = {"port": str(spec.port), "bind-address": HOST}
        options = {
            **address_options,
            "plugin-dir": str(self.plugin_folder),
            "plugin-load-add": plugin_names,
            **_FIXED_OPTIONS,
            **spec.settings,
        }
        command = [str(self.binaries.path("mysqld")), *_mysqld_arguments(spec.data, options)]
        try:
            main = self._spawn_listening(command, spec)
        except OSError as error:
            raise ServerStartError(
                f"MySQL {spec.name} could not be started: {files.add_disk_full_advice(str(error))}."
            ) from error
        return MySqlServer(spec, main)

    def _server_environment(self, root: Path) -> dict[str, str]:
        environment = super()._server_environment(root)
        environment["AURORA_TOPOLOGY"] = str(root / "replica_host_status.sql")
        return environment


def find_mysql_servers(folder: Path) -> Iterator[MySqlServer]:
    """Yield every running MySQL server whose data directory is below `folder`."""
    folder = folder.resolve()
    for pid, command in processes.scan_command_lines("mysqld"):
        data = _parse_option(command, "datadir")
        port = _parse_option(command, "port")
        if data and port and Path(data).is_relative_to(folder):
            with contextlib.suppress(psutil.Error):
                yield MySqlServer(
                    ServerSpec(Path(data).name, folder, Path(data), int(port)), psutil.Process(pid)
                )


def _find_server_processes(data: Path) -> Iterator[tuple[psutil.Process, list[str]]]:
    """Yield the process and command line of the server on `data`. A new server may have no pid file yet."""
    with contextlib.suppress(OSError, ValueError, psutil.Error):
        process = psutil.Process(int((data / PID_FILE).read_text(encoding="ascii")))
        command = processes.read_command_line(process)
        if _parse_option(command, "datadir") == str(data) and processes.is_alive(process):
            yield process, command
            return
    if (data / "ibdata1").exists():
        for pid, command in processes.scan_command_lines(str(data)):
            if _parse_option(command, "datadir") == str(data):
                with contextlib.suppress(psutil.Error):
                    process = psutil.Process(pid)
                    if processes.is_alive(process):
                        yield process, command


def _parse_option(command: list[str], name: str) -> str | None:
    """Return the value of an option on a `mysqld` command line."""
    if not command or Path(command[0]).name != "mysqld":
        return None
    prefix = f"--{name}="
    return next((argument.removeprefix(prefix) for argument in command if argument.startswith(prefix)), None)


def _mysqld_arguments(data: Path, options: Mapping[str, str]) -> list[str]:
    return ["--no-defaults", f"--datadir={data}", *(f"--{name}={value}" for name, value in options.items())]


def _accepts_connections(server: MySqlServer) -> bool:
    """Whether the server sends its handshake. An open port isn't enough, as another program may be using it."""
    if not (server.spec.data / PID_FILE).is_file():
        return False
    with contextlib.suppress(OSError), socket.create_connection(server.address, timeout=2.0) as probe:
        header = probe.recv(5)
        return len(header) == 5 and header[4] == _PROTOCOL_VERSION
    return False


def _startup_error(spec: ServerSpec) -> ServerStartError:
    if not is_port_free(HOST, spec.port):
        return ResourceUnavailableError(
            f"MySQL {spec.name} could not start: port {spec.port} of {HOST} is taken by another program."
        )
    error_class = PermanentStartError if _is_permanent_failure(spec.log_file) else ServerStartError
    logged = _first_logged_error(spec.log_file)
    error = error_class(f"MySQL {spec.name} exited during startup. Its log {spec.log_file} says: {logged}")
    error.logged_error = logged
    return error


def _is_permanent_failure(log: Path) -> bool:
    """Whether the server aborted for a reason that a retry won't fix."""
    errors = [line for line in _read_log_since_start(log).splitlines() if "[ERROR]" in line]
    return bool(errors) and errors[-1].endswith("Aborting") and not any(map(_TRANSIENT_ERROR.search, errors))


def _first_logged_error(log: Path) -> str:
    """Return the first error since the server's last start. Later errors are usually consequences of it."""
    text = _read_log_since_start(log)
    for line in text.splitlines():
        if "[ERROR]" in line:
            return files.add_disk_full_advice(line.partition("] ")[2].rpartition("] ")[2])
    return files.add_disk_full_advice(output_tail(text)) if text else "(no log)"


def _read_log_since_start(log: Path) -> str:
    with contextlib.suppress(OSError):
        text = read_last_bytes(log, 65536)
        # MySQL 8.4 logs the first wording, and 8.0 the second.
        start_marker = "Server - start." if "Server - start." in text else "starting as process"
        return text.rpartition(start_marker)[2]
    return ""
