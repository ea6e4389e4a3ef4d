"""MySQL's servers as processes of this machine, whichever runtime PostgreSQL's have.

A server is recognized by its data directory, as PostgreSQL's are (`processes.py`): `--datadir` is on its command line,
and its process id in `mysqld.pid`. It is one process, without children.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import socket
import time
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime import files, processes
from aurora_lab.emulator.runtime.base import Server, ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime, EmbeddedServer
from aurora_lab.emulator.runtime.errors import PermanentStartError
from aurora_lab.emulator.runtime.logs import HOST, last_words
from aurora_lab.emulator.runtime.mysql.binaries import CRASHED, binaries_of, plugins
from aurora_lab.emulator.runtime.patience import Patience
from aurora_lab.emulator.runtime.ports import is_free

POLL_SECONDS = 0.01
PID_FILE = "mysqld.pid"
PRELOADED = "neighbours.so"
_OWN = {
    "pid-file": PID_FILE,
    # Relative to the data directory, because a long path would not be accepted.
    "socket": "mysqld.sock",
    "mysqlx": "OFF",
    # A master user has the right that UNINSTALL PLUGIN asks for.
    **{
        f"loose-{name}": "FORCE_PLUS_PERMANENT"
        for name in ("aurora", "AWSAuthenticationPlugin", "clone", "replica-host-status", "server-audit")
    },
}
_TRANSIENT = re.compile(
    r"already in use|unable to lock|bind on|memory|too many|no space|disk is full|quota|temporarily|io_setup",
    re.IGNORECASE,
)
"""Errors at a start that may be gone by the next one."""
_GREETING = 10
"""The first byte that a MySQL server says: the version of its protocol."""


class MySqlServer(EmbeddedServer):
    """A running `mysqld`."""

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:  # noqa: ARG002 - MySQL has one way to stop
        """Stop cleanly; after `seconds`, kill. A frozen server is killed."""
        if not processes.frozen(self._main):
            processes.send([self._main], signal.SIGTERM)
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
        """MySQL's programs, which are fetched if this machine lacks them. Raises RuntimeUnavailableError."""
        return binaries_of(self.aurora_version)

    @cached_property
    def plugins(self) -> Path:
        """The folder with the plugins that its servers load. Raises RuntimeUnavailableError."""
        return plugins(self.binaries)

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> MySqlServer:
        """Start a server unless it runs; returns once it accepts connections. Raises ServerStartError.

        A recovery may take minutes: `seconds` is how long the server may do nothing.
        """
        spec = processes.resolved(spec)
        patience = Patience(seconds)
        if (server := self.find(spec)) is not None:
            server.thaw()  # whoever has frozen it may be dead
        else:
            server = self._launch(spec)
        while not _greets(server):
            if not server.running():
                raise _why_it_ended(spec)
            if patience.ends(server.cpu_seconds):
                server.kill()
                raise ServerStartError(
                    f"MySQL {spec.name} accepted no connections, did nothing for {seconds:g} s and was stopped. "
                    f"Its log {spec.log} ends: {_last_error(spec.log)}"
                )
            time.sleep(POLL_SECONDS)
        return server

    def find(self, spec: ServerSpec) -> MySqlServer | None:
        """The running server on the spec's data directory."""
        data = spec.data.resolve()
        for main, command in _mains(data):
            port = _option(command, "port")
            return MySqlServer(replace(spec, data=data, port=int(port) if port else spec.port), main)
        return None

    def end(self, spec: ServerSpec) -> None:
        """End the server on the spec's data directory at once."""
        if (server := self.find(spec)) is not None:
            server.kill()

    def strays(self, below: Path, known: Collection[str]) -> list[Server]:
        """Running servers with files below `below` whose names are not in `known`."""
        return [server for server in running_below(below) if server.spec.name not in known]

    def run_once(self, data: Path, **options: str) -> None:
        """Run a server that ends by itself, as for `--initialize-insecure`. Raises ToolError, PermanentStartError."""
        log = data.with_suffix(".err")
        try:
            self.tool(
                data.parent, "mysqld", *_arguments(data, {**options, "log-error": str(log)}), seconds=300.0
            )
        except ToolError as error:
            if _has_refused(log):
                raise PermanentStartError(
                    f"MySQL refuses to make a data directory: {_last_error(log)}"
                ) from error
            raise ToolError(f"{error} {_last_error(log)}") from error
        finally:
            log.unlink(missing_ok=True)

    def _launch(self, spec: ServerSpec) -> MySqlServer:
        (spec.data / CRASHED).unlink(missing_ok=True)
        loaded = ";".join(sorted(file.name for file in self.plugins.glob("*.so") if file.name != PRELOADED))
        where = {"port": str(spec.port), "bind-address": HOST}
        options = {
            **where,
            "plugin-dir": str(self.plugins),
            "plugin-load-add": loaded,
            **_OWN,
            **spec.settings,
        }
        command = [str(self.binaries.path("mysqld")), *_arguments(spec.data, options)]
        try:
            main = self._open(command, spec.root, spec.data, spec.log)
        except OSError as error:
            raise ServerStartError(
                f"MySQL {spec.name} could not be started: {files.plain(str(error))}."
            ) from error
        return MySqlServer(spec, main)

    def _environment(self, root: Path) -> dict[str, str]:
        environment = super()._environment(root)
        environment["AURORA_TOPOLOGY"] = str(root / "replica_host_status.sql")
        if (self.plugins / PRELOADED).is_file():
            environment["LD_PRELOAD"] = str(self.plugins / PRELOADED)
        return environment


def running_below(folder: Path) -> Iterator[MySqlServer]:
    """Every running MySQL server with its data below a folder."""
    folder = folder.resolve()
    for pid, command in processes.command_lines("mysqld"):
        data, port = _option(command, "datadir"), _option(command, "port")
        if data and port and Path(data).is_relative_to(folder):
            with contextlib.suppress(psutil.Error):
                yield MySqlServer(
                    ServerSpec(Path(data).name, folder, Path(data), int(port)), psutil.Process(pid)
                )


def _mains(data: Path) -> Iterator[tuple[psutil.Process, list[str]]]:
    """The process of the server on `data`, if there is one. One that has just begun has no file yet."""
    with contextlib.suppress(OSError, ValueError, psutil.Error):
        process = psutil.Process(int((data / PID_FILE).read_text(encoding="ascii")))
        command = processes.command_line(process)
        if _option(command, "datadir") == str(data) and processes.alive(process):
            yield process, command
            return
    if (data / "ibdata1").exists():
        for pid, command in processes.command_lines(str(data)):
            if _option(command, "datadir") == str(data):
                with contextlib.suppress(psutil.Error):
                    process = psutil.Process(pid)
                    if processes.alive(process):
                        yield process, command


def _option(command: list[str], name: str) -> str | None:
    """The value of an option on the command line of a `mysqld`."""
    if not command or Path(command[0]).name != "mysqld":
        return None
    prefix = f"--{name}="
    return next((word.removeprefix(prefix) for word in command if word.startswith(prefix)), None)


def _arguments(data: Path, options: Mapping[str, str]) -> list[str]:
    return ["--no-defaults", f"--datadir={data}", *(f"--{name}={value}" for name, value in options.items())]


def _greets(server: MySqlServer) -> bool:
    """Whether the server accepts connections: it speaks first. Another program may have its port."""
    if not (server.spec.data / PID_FILE).is_file():
        return False
    with contextlib.suppress(OSError), socket.create_connection(server.address, timeout=2.0) as probe:
        said = probe.recv(5)
        return len(said) == 5 and said[4] == _GREETING
    return False


def _why_it_ended(spec: ServerSpec) -> ServerStartError:
    if not is_free(HOST, spec.port):
        return ServerStartError(
            f"MySQL {spec.name} could not start: port {spec.port} of {HOST} is taken by another program."
        )
    kind = PermanentStartError if _has_refused(spec.log) else ServerStartError
    return kind(f"MySQL {spec.name} ended as it started. Its log {spec.log} says: {_last_error(spec.log)}")


def _has_refused(log: Path) -> bool:
    """Whether a server has given up by itself, for a reason that will still be there at its next start."""
    errors = [line for line in _since_last_start(log).splitlines() if "[ERROR]" in line]
    return bool(errors) and errors[-1].endswith("Aborting") and not any(map(_TRANSIENT.search, errors))


def _last_error(log: Path) -> str:
    """The first error since the server's last start: those after it are consequences."""
    text = _since_last_start(log)
    for line in text.splitlines():
        if "[ERROR]" in line:
            return files.plain(line.partition("] ")[2].rpartition("] ")[2])
    return files.plain(last_words(text)) if text else "(no log)"


def _since_last_start(log: Path) -> str:
    with contextlib.suppress(OSError), log.open("rb") as file:
        file.seek(max(0, os.fstat(file.fileno()).st_size - 65536))
        text = file.read().decode("utf-8", "replace")
        first_line = (
            "Server - start." if "Server - start." in text else "starting as process"
        )  # 8.4's, or 8.0's
        return text.rpartition(first_line)[2]
    return ""
