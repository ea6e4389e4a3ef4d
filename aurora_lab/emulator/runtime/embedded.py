"""Servers as plain processes of this machine, with binaries from packages, the user or the system."""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import signal
import subprocess
import threading
import time
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime import building, files, locales, owned, postgis, probe, processes
from aurora_lab.emulator.runtime.base import (
    Program,
    ProgramSpec,
    RuntimeUnavailableError,
    Server,
    ServerSpec,
    ServerStartError,
    ToolError,
)
from aurora_lab.emulator.runtime.binaries import Binaries, find_binaries
from aurora_lab.emulator.runtime.logs import HOST, ServerLog, last_words, why_it_ended, why_stopped
from aurora_lab.emulator.runtime.patience import Patience, wait_until
from aurora_lab.emulator.runtime.ports import is_free
from aurora_lab.emulator.runtime.versions import binaries_of

POLL_SECONDS = 0.004
"""The interval at which a starting server is polled; it needs about 30 ms."""
_SETTLE_SECONDS = 5.0
_STOP_SIGNALS = {"smart": signal.SIGTERM, "fast": signal.SIGINT, "immediate": signal.SIGQUIT}
_RECOVERS = re.compile(r"\b(startup|checkpointer) \S")
"""With the log file that is replayed, or the checkpoint at the end."""


class EmbeddedServer:
    """A server that runs as a process of this machine. `base.Server` describes its methods."""

    def __init__(self, spec: ServerSpec, main: psutil.Process) -> None:
        self.spec = spec
        self._main = main
        self._shares: processes.Shares = {}

    @property
    def address(self) -> tuple[str, int]:
        return HOST, self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        """Loopback, because all servers and tools are processes of this machine."""
        return self.address

    @property
    def pid(self) -> int:
        return self._main.pid

    def running(self) -> bool:
        return processes.alive(self._main)

    def recovery(self) -> str:
        """What the server does before it accepts connections: PostgreSQL gives that as names to its processes."""
        names = (" ".join(processes.command_line(each)) for each in processes.family(self._main))
        return "\n".join(name for name in names if _RECOVERS.search(name))

    def wait(self, seconds: float) -> bool:
        return processes.wait_gone(self._main, seconds)

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        """Kills a frozen server: it can't stop and, if woken, might answer clients that have moved on."""
        number = _STOP_SIGNALS.get(mode)
        if number is None:
            raise ValueError(f"unknown stop mode {mode!r}: use smart, fast or immediate")
        if not processes.frozen(self._main):
            processes.send([self._main], number)
            if self.wait(seconds):
                return
        self.kill()

    def kill(self) -> None:
        processes.kill(self._main, self.spec.data)

    def freeze(self) -> None:
        processes.freeze(self._main)

    def thaw(self) -> None:
        processes.thaw(self._main)

    def reload(self) -> None:
        processes.send([self._main], signal.SIGHUP)

    def memory(self) -> int:
        return processes.memory(processes.worker_ids(self._main), self._shares)

    def cpu_seconds(self) -> float:
        return processes.cpu_seconds(processes.worker_ids(self._main))

    def trace(self) -> object:
        """Its processes, whether it hangs, and when it has last written log."""
        with contextlib.suppress(OSError), os.scandir(self.spec.data / "pg_wal") as files:
            written = max((file.stat().st_mtime_ns for file in files), default=0)
            return processes.worker_ids(self._main), processes.frozen(self._main), written
        return None

    def limit(self, cpus: float, memory: int) -> bool:  # noqa: ARG002
        """Impossible: a process of this machine has no limits."""
        return False


class EmbeddedRuntime(files.ServerFiles):
    """Runs servers and tools as processes of this machine, never as root: root drops to `nobody`."""

    name = "embedded"

    def __init__(self, binaries: Binaries | None = None) -> None:
        """Find the binaries, unless given. Raises RuntimeUnavailableError."""
        super().__init__(files.ServerUser.current())
        self.binaries = binaries or find_binaries()

    def version(self) -> str:
        return self.binaries.version

    def of_version(self, version: str) -> EmbeddedRuntime:
        return EmbeddedRuntime(binaries_of(version))

    def earlier_programs(self, version: str) -> str:
        return str(binaries_of(version).folder)

    def build(self) -> str:
        """The folder of the binaries: the lab's own copy has one for each build."""
        return str(self.binaries.folder)

    def tool(
        self,
        root: Path,
        *command: str,
        env: Mapping[str, str] | None = None,
        seconds: float = 120.0,
        text: str = "",
    ) -> str:
        name, *arguments = command
        try:
            program = self.binaries.path(name)
        except RuntimeUnavailableError as error:
            raise ToolError(str(error)) from error
        try:
            process = subprocess.Popen(
                self.user.command([str(program), *arguments]),
                cwd=root,
                env={**self._environment(root), **owned.environment(), **(env or {})},
                stdin=subprocess.PIPE if text else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                encoding="utf-8",
                errors="replace",
                start_new_session=True,
                **self.user.identity,
            )
        except OSError as error:
            raise ToolError(f"{name} could not be run: {files.plain(str(error))}") from error
        with process:
            try:
                output, errors = process.communicate(text or None, timeout=seconds)
            except subprocess.TimeoutExpired:
                _kill_group(process.pid)
                process.communicate()
                raise ToolError(f"{name} did not end within {seconds:g} s and was stopped") from None
            except BaseException:
                _kill_group(process.pid)
                raise
        if process.returncode:
            raise ToolError(f"{name} failed: {files.plain(last_words(errors or output))}")
        return output

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> EmbeddedServer:
        spec = processes.resolved(spec)
        patience = Patience(seconds)
        running = self.find(spec)
        if running is None:
            if processes.end_servers_on(spec.data):
                # The port of a container that has ended: the engine takes a moment.
                wait_until(lambda: is_free(HOST, spec.port), seconds, 0.02)
            _remove_stale_lock(spec.data)
            running = self._spawn(spec)
            postgis.REQUESTS.watch(spec.data, running.running)
        while not probe.ready(running.spec, running.pid):
            if not running.running():
                # A dead region's start may have been faster, and have locked the data directory.
                if (other := self.find(spec)) is not None and other.pid != running.pid:
                    running = other
                    continue
                raise ServerStartError(why_it_ended(spec))
            if patience.ends(running.recovery):
                running.kill()
                raise ServerStartError(why_stopped(spec, seconds))
            time.sleep(POLL_SECONDS)
        return running

    def find(self, spec: ServerSpec) -> EmbeddedServer | None:
        spec = processes.resolved(spec)
        main = processes.main_process(spec.data)
        if main is None:
            return None
        found = processes.read_pid_file(spec.data)
        server = EmbeddedServer(replace(spec, port=found.port) if found else spec, main)
        postgis.REQUESTS.watch(spec.data, server.running)
        return server

    def end(self, spec: ServerSpec) -> None:
        spec = processes.resolved(spec)
        server = self.find(spec)
        if server is not None:
            server.kill()
        processes.end_servers_on(spec.data, seconds=0.0)

    def strays(self, below: Path, known: Collection[str]) -> list[Server]:
        """Ends tools of a dead region, because they would write into files that the new region uses."""
        below = below.resolve()
        servers: list[Server] = []
        for main, data in processes.main_processes(below):
            command = processes.command_line(main)
            name = processes.setting_argument(command, "cluster_name") or data.name
            port = command[command.index("-p") + 1] if "-p" in command else "0"
            if name not in known:
                servers.append(EmbeddedServer(ServerSpec(name, below, data, int(port)), main))
        for tool in processes.left_tools(below, self.binaries.folder, owned.OWNER):
            _kill_group(tool.pid)
            processes.wait_gone(tool, _SETTLE_SECONDS)
        return servers

    def launch(self, spec: ProgramSpec) -> processes.LocalProgram:
        name = spec.command[0]
        try:
            command = [str(self.binaries.path(name)), *processes.arguments(spec)]
            process = self._open(command, spec.root, spec.root, spec.log)
        except (OSError, RuntimeUnavailableError) as error:
            raise ToolError(f"{name} could not be run: {files.plain(str(error))}") from error
        return processes.LocalProgram(spec.folder, process)

    def programs(self, below: Path) -> dict[Path, Program]:
        return processes.local_programs(below.resolve())

    def end_programs(self, below: Path) -> None:
        for program in self.programs(below).values():
            program.kill()

    def own_address(self) -> str:
        return HOST

    def close(self) -> None:
        """Nothing to release."""

    def _spawn(self, spec: ServerSpec) -> EmbeddedServer:
        """Start the server's process without waiting for it."""
        # Shared memory in the data directory disappears with it, even if the server was killed. And a
        # parallel query doesn't fail if /dev/shm is small, as in a container (64 MB).
        arguments = spec.arguments(HOST, dynamic_shared_memory_type="mmap")
        command = [str(self.binaries.path("postgres")), *arguments]
        try:
            main = self._open(command, spec.root, spec.data, spec.log)
        except OSError as error:
            raise ServerStartError(
                f"PostgreSQL {spec.name} could not be started: {files.plain(str(error))}."
            ) from error
        return EmbeddedServer(spec, main)

    def _open(self, command: list[str], root: Path, folder: Path, log: Path) -> psutil.Process:
        """Start a process as the servers' user that outlives this one. Raises OSError."""
        with contextlib.closing(ServerLog(log, self.user)) as opened:
            process = subprocess.Popen(
                self.user.command(command),
                cwd=folder,
                env=self._environment(root),
                stdin=subprocess.DEVNULL,
                stdout=opened.descriptor,
                stderr=opened.descriptor,
                start_new_session=True,
                **self.user.identity,
            )
        main = psutil.Process(process.pid)
        # Reaps the process whenever it ends, whatever happens to its object.
        threading.Thread(target=process.wait, name=f"reap-{log.stem}", daemon=True).start()
        return main

    def _environment(self, root: Path) -> dict[str, str]:
        """The environment of servers and tools, without the learner's PG* variables and ~/.pgpass."""
        with_locale = locales.environment()
        path = [str(self.binaries.folder), with_locale.get("PATH"), "/usr/local/bin:/usr/bin:/bin"]
        return {
            **with_locale,
            "PATH": ":".join(filter(None, path)),
            "HOME": str(root),
            "LC_ALL": "C",
            **self.binaries.environment,
            **postgis.environment(),
            **environment(self.binaries.folder.with_name("lib"), building.own_folder(), self.user.uid),
        }


def _remove_stale_lock(data: Path) -> None:
    """Remove the lock file of a server that has ended, if `data` has one.

    PostgreSQL itself only checks whether a process has that id. There may be one, because ids are reused, and
    a process that is never reaped keeps its own (in a container without an init).
    """
    lock, aside = data / "postmaster.pid", data / "postmaster.pid.stale"
    with contextlib.suppress(FileNotFoundError):
        seen = lock.read_bytes()
        if processes.main_process(data) is None:
            lock.rename(aside)
            if aside.read_bytes() == seen:
                aside.unlink()
            else:  # a dead region's server started in between
                aside.rename(lock)


def _kill_group(group: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)


# Gives the servers' user a name where the machine has none, as in a container that runs as any user.
#
# `initdb` and the single-user server end without one. The library nss_wrapper answers for the C library then.

LIBRARY = "libnss_wrapper.so"
NAME = "postgres"


def environment(lib: Path, folder: Path, user: int | None = None) -> Mapping[str, str]:
    """What PostgreSQL's programs need to find a name for `user`, or for this process's.

    `lib` may have the library, and `folder` takes the file with the name.
    """
    user = os.geteuid() if user is None else user
    if _named(user) or not (lib / LIBRARY).exists():
        return {}
    users, groups = folder / f"passwd-{user}", folder / f"group-{user}"
    users.write_text(f"{NAME}:x:{user}:{user}::/:/bin/sh\n", encoding="utf-8")
    groups.write_text(f"{NAME}:x:{user}:\n", encoding="utf-8")
    return {
        "LD_PRELOAD": str(lib / LIBRARY),
        "NSS_WRAPPER_PASSWD": str(users),
        "NSS_WRAPPER_GROUP": str(groups),
    }


def _named(user: int) -> bool:
    try:
        pwd.getpwuid(user)
    except KeyError:
        return False
    return True
