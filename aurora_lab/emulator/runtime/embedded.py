"""The embedded runtime, which runs servers as local processes from downloaded or installed binaries."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from aurora_lab.common.cancellation import Cancelled, cancellation_check, raise_if_cancelled
from aurora_lab.common.ports import is_port_free
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime import (
    background_tools,
    files,
    locales,
    ownership,
    package_cache,
    postgis,
    probe,
    processes,
    resource_usage,
    sysv_ipc,
)
from aurora_lab.emulator.runtime.base import (
    BackgroundTool,
    BackgroundToolSpec,
    Runtime,
    RuntimeUnavailableError,
    Server,
    ServerSpec,
    ServerStartError,
    ToolError,
)
from aurora_lab.emulator.runtime.binaries import Binaries, find_binaries
from aurora_lab.emulator.runtime.cancellation import cancel_when
from aurora_lab.emulator.runtime.errors import PermanentStartError
from aurora_lab.emulator.runtime.server_log import (
    HOST,
    open_server_log,
    output_tail,
    read_log_end,
    startup_error,
    startup_timeout_message,
)
from aurora_lab.emulator.runtime.shims import with_resolver
from aurora_lab.emulator.runtime.versions import ensure_binaries
lazy from aurora_lab.emulator.runtime import nss_wrapper, sysv_limits
lazy from aurora_lab.emulator.runtime.peer_check import with_peer_check

POLL_SECONDS = 0.004
"""The polling interval while a server starts, which takes about 30 ms."""
_KILL_WAIT_SECONDS = 5.0
_STOP_SIGNALS = {"smart": signal.SIGTERM, "fast": signal.SIGINT, "immediate": signal.SIGQUIT}
_RECOVERY_TITLE = re.compile(r"\b(startup|checkpointer) \S")
"""Matches process titles that show the WAL segment being replayed, or the end-of-recovery checkpoint."""

type Popen = Callable[..., subprocess.Popen[Any]]
popen: Popen | None = None
"""Starts servers and tools in place of `subprocess.Popen`. The grader sets it, to confine them."""
admits_everybody: Callable[[], bool] = lambda: False  # noqa: E731
"""Return whether the owner has allowed every user of the machine. Set when the region starts."""


class EmbeddedServer:
    """A `Server` that runs as a local process."""

    def __init__(self, spec: ServerSpec, main: psutil.Process) -> None:
        self.spec = spec
        self._main = main
        self._pss_cache: resource_usage.PssCache = {}
        self._cpu_counter = resource_usage.CpuCounter()

    @property
    def address(self) -> tuple[str, int]:
        return HOST, self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        """The same as `address`, because all servers and tools are local processes."""
        return self.address

    @property
    def pid(self) -> int:
        return self._main.pid

    def is_running(self) -> bool:
        return processes.is_alive(self._main)

    def recovery_progress(self) -> str:
        """Return the process titles in which PostgreSQL reports the progress of recovery."""
        titles = (
            " ".join(processes.read_command_line(process)) for process in processes.process_tree(self._main)
        )
        return "\n".join(title for title in titles if _RECOVERY_TITLE.search(title))

    def wait(self, seconds: float) -> bool:
        return processes.wait_for_exit(self._main, seconds)

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        """Shut down the server.

        A frozen server is killed instead. If it were resumed, it might serve clients that have already failed over.
        """
        signum = _STOP_SIGNALS.get(mode)
        if signum is None:
            raise ValueError(f"unknown stop mode {mode!r}: use smart, fast or immediate")
        if not processes.is_frozen(self._main):
            processes.send_signal([self._main], signum)
            if self.wait(seconds):
                sysv_ipc.free_exited_servers()
                return
        self.kill()

    def kill(self) -> None:
        processes.kill_server(self._main, self.spec.data)

    def freeze(self) -> None:
        processes.freeze(self._main)

    def thaw(self) -> None:
        processes.thaw(self._main)

    def reload(self) -> None:
        processes.send_signal([self._main], signal.SIGHUP)

    def memory_bytes(self) -> int:
        return resource_usage.memory_bytes(processes.server_pids(self._main), self._pss_cache)

    def cpu_seconds(self) -> float:
        pids = processes.server_pids(self._main)
        return resource_usage.cpu_seconds(pids) if sys.platform == "linux" else self._cpu_counter.read(pids)

    def activity_marker(self) -> object:
        """Return the server's process ids, whether it is frozen, and when it last wrote WAL."""
        with contextlib.suppress(OSError), os.scandir(self.spec.data / "pg_wal") as files:
            last_write = max((file.stat().st_mtime_ns for file in files), default=0)
            return processes.server_pids(self._main), processes.is_frozen(self._main), last_write
        return None

    def set_resource_limits(self, cpus: float, memory: int) -> bool:  # noqa: ARG002
        """Return False, because local processes can't be limited."""
        return False


class EmbeddedRuntime(files.ServerFiles):
    """Runs servers and tools as local processes. If this process is root, they run as `nobody`."""

    name = "embedded"

    def __init__(self, binaries: Binaries | None = None) -> None:
        """Use `binaries`, or find the default ones. Raises RuntimeUnavailableError."""
        super().__init__(files.ServerUser.current())
        self.binaries = binaries or find_binaries()

    def version(self) -> str:
        return self.binaries.version

    def for_version(self, version: str) -> EmbeddedRuntime:
        return EmbeddedRuntime(ensure_binaries(version))

    def old_bindir(self, old: Runtime) -> str:
        return old.build_id()

    def build_id(self) -> str:
        """Return the folder of the binaries. The lab keeps a separate copy for each build."""
        return str(self.binaries.folder)

    def run_tool(
        self,
        root: Path,
        *command: str,
        env: Environment | None = None,
        seconds: float = 120.0,
        stdin: str = "",
    ) -> str:
        name, *arguments = command
        raise_if_cancelled()
        is_cancelled = cancellation_check()
        try:
            program = self.binaries.path(name)
        except RuntimeUnavailableError as error:
            raise ToolError(str(error)) from error
        try:
            process = (popen or subprocess.Popen)(
                self.user.wrap_command([str(program), *arguments]),
                cwd=root,
                env={**self._server_environment(root), **ownership.owner_environment(), **(env or {})},
                stdin=subprocess.PIPE if stdin else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                encoding="utf-8",
                errors="replace",
                start_new_session=True,
                **self.user.popen_options,
            )
        except OSError as error:
            raise ToolError(f"{name} could not be run: {files.add_disk_full_advice(str(error))}") from error
        # A tool's child can outlive it and keep the pipes open: pg_basebackup's would stream WAL forever.
        with (
            process,
            cancel_when(
                lambda: process.poll() is not None or is_cancelled(), lambda: _kill_process_group(process.pid)
            ),
        ):
            try:
                output, errors = process.communicate(stdin or None, timeout=seconds)
            except subprocess.TimeoutExpired:
                _kill_process_group(process.pid)
                process.communicate()
                raise ToolError(f"{name} did not finish within {seconds:g} s and was stopped") from None
            except BaseException:
                _kill_process_group(process.pid)
                raise
            finally:
                if process.wait():
                    _free_ipc_objects_of_tool(command)
        if process.returncode:
            raise_if_cancelled()
            sysv_limits.raise_if_limit_reported(errors)
            raise ToolError(f"{name} failed: {files.add_disk_full_advice(output_tail(errors or output))}")
        return output

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> EmbeddedServer:
        spec = processes.resolve_spec_paths(spec)
        timeout = StallTimeout(seconds)
        server = self.find(spec)
        if server is None:
            if processes.stop_servers_on(spec.data):
                # The container engine takes a moment to release the port of a stopped container.
                wait_until(lambda: is_port_free(HOST, spec.port), seconds, 0.02)
            _remove_stale_pid_file(spec.data)
            server = self._spawn_server(spec)
            postgis.REQUEST_HANDLER.watch(spec.data, server.is_running)
        while not probe.is_server_ready(server.spec, server.pid):
            if not server.is_running():
                raise_if_cancelled()
                # A server that a dead region started may have locked the data directory first.
                if (other := self.find(spec)) is not None and other.pid != server.pid:
                    server = other
                    continue
                sysv_limits.raise_if_limit_reported(read_log_end(spec.log_file))
                raise startup_error(spec)
            try:
                if timeout.expired(server.recovery_progress):
                    raise ServerStartError(startup_timeout_message(spec, seconds))
            except ServerStartError, Cancelled:
                server.kill()  # Without a pid file yet, nobody else would find it.
                raise
            time.sleep(POLL_SECONDS)
        return server

    def find(self, spec: ServerSpec) -> EmbeddedServer | None:
        spec = processes.resolve_spec_paths(spec)
        main = processes.find_postmaster(spec.data)
        if main is None:
            return None
        pid_file = processes.read_pid_file(spec.data)
        server = EmbeddedServer(replace(spec, port=pid_file.port) if pid_file else spec, main)
        postgis.REQUEST_HANDLER.watch(spec.data, server.is_running)
        return server

    def kill_server(self, spec: ServerSpec) -> None:
        spec = processes.resolve_spec_paths(spec)
        server = self.find(spec)
        if server is not None:
            server.kill()
        processes.stop_servers_on(spec.data, seconds=0.0)

    def find_orphans(self, below: Path, known_names: Collection[str]) -> list[Server]:
        """Return the servers under `below` whose names aren't in `known_names`.

        Also kill a dead region's tools, because they would write to files that the new region uses. And free
        the System V objects of servers that died unobserved.
        """
        below = below.resolve()
        servers: list[Server] = []
        for main, data in processes.find_postmasters(below):
            command = processes.read_command_line(main)
            name = processes.parse_setting(command, "cluster_name") or data.name
            port = command[command.index("-p") + 1] if "-p" in command else "0"
            if name not in known_names:
                servers.append(EmbeddedServer(ServerSpec(name, below, data, int(port)), main))
        for tool in processes.find_orphaned_tools(below, self.binaries.folder, ownership.OWNER_VARIABLE):
            command = processes.read_command_line(tool)
            _kill_process_group(tool.pid)
            processes.wait_for_exit(tool, _KILL_WAIT_SECONDS)
            _free_ipc_objects_of_tool(command)
        sysv_ipc.free_exited_servers()
        return servers

    def start_background_tool(self, spec: BackgroundToolSpec) -> background_tools.LocalBackgroundTool:
        name = spec.command[0]
        try:
            command = [str(self.binaries.path(name)), *background_tools.tool_arguments(spec)]
            process = self._spawn_detached(
                command, self._server_environment(spec.root), spec.root, spec.log_file
            )
        except (OSError, RuntimeUnavailableError) as error:
            raise ToolError(f"{name} could not be run: {files.add_disk_full_advice(str(error))}") from error
        return background_tools.LocalBackgroundTool(spec.folder, process)

    def find_background_tools(self, below: Path) -> dict[Path, BackgroundTool]:
        return background_tools.find_local_tools(below.resolve())

    def kill_background_tools(self, below: Path) -> None:
        for tool in self.find_background_tools(below).values():
            tool.kill()

    def region_host(self) -> str:
        return HOST

    def close(self) -> None:
        sysv_ipc.free_exited_servers()

    def _spawn_server(self, spec: ServerSpec) -> EmbeddedServer:
        """Start the server's process without waiting for it."""
        # With mmap, shared memory is in the data directory and is removed with it, even if the server was killed. It
        # also keeps parallel queries from failing if /dev/shm is small, as in a container (64 MB).
        arguments = spec.postgres_arguments(HOST, dynamic_shared_memory_type="mmap")
        command = [str(self.binaries.path("postgres")), *arguments]
        try:
            main = self._spawn_listening(command, spec)
        except OSError as error:
            raise ServerStartError(
                f"PostgreSQL {spec.name} could not be started: {files.add_disk_full_advice(str(error))}."
            ) from error
        sysv_ipc.record_server(main.pid, spec.data)
        return EmbeddedServer(spec, main)

    def _spawn_listening(self, command: list[str], spec: ServerSpec) -> psutil.Process:
        """Start a server that refuses other users of the machine. Raises OSError, PermanentStartError."""
        environment = with_resolver(
            self._server_environment(spec.root), self.binaries.folder.with_name("lib")
        )
        print_version = self.user.wrap_command([command[0], "--version"])
        start = partial(popen or subprocess.Popen, print_version, cwd=spec.root, **self.user.popen_options)
        checked = with_peer_check(command[0], self.user.uid, environment, start)
        # macOS's sandbox removes the library. A region that the grader confines has only a submission's data.
        if checked is None and popen is None and not admits_everybody():
            raise PermanentStartError(
                f"{spec.name} wasn't started, because {command[0]} can't keep other users out of its port on this "
                "system. If you trust all users of this machine, add the line `user *` to the file `guests` in the "
                "region's folder."
            )
        return self._spawn_detached(command, checked or environment, spec.data, spec.log_file)

    def _spawn_detached(
        self, command: list[str], environment: Environment, cwd: Path, log_file: Path
    ) -> psutil.Process:
        """Start a process that runs as the server user and outlives this process. Raises OSError."""
        with open_server_log(log_file, self.user) as server_log:
            process = (popen or subprocess.Popen)(
                self.user.wrap_command(command),
                cwd=cwd,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=server_log,
                stderr=server_log,
                start_new_session=True,
                **self.user.popen_options,
            )
        main = psutil.Process(process.pid)
        # Reap the process when it exits, even if its handle was discarded.
        start_daemon(_reap, process, name=f"reap-{log_file.stem}")
        return main

    def _server_environment(self, root: Path) -> dict[str, str]:
        """Return the environment for servers and tools, without the learner's PG* variables and ~/.pgpass."""
        locale_variables = locales.locale_environment()
        path = [str(self.binaries.folder), locale_variables.get("PATH"), "/usr/local/bin:/usr/bin:/bin"]
        return {
            **locale_variables,
            "PATH": ":".join(filter(None, path)),
            "HOME": str(root),
            "LC_ALL": "C",
            **self.binaries.environment,
            **postgis.server_environment(),
            **nss_wrapper.user_name_environment(
                self.binaries.folder.with_name("lib"), package_cache.cache_folder(), self.user.uid
            ),
        }


def _reap(process: subprocess.Popen[bytes]) -> None:
    if process.wait():  # it may have been killed from outside
        sysv_ipc.free_exited_servers()


def _free_ipc_objects_of_tool(command: Sequence[str]) -> None:
    """Clean up after a tool that may have run a server in its data directory, as initdb does."""
    if "-D" in command[:-1]:
        processes.free_ipc_objects(Path(command[command.index("-D") + 1]))


def _remove_stale_pid_file(data: Path) -> None:
    """Remove `postmaster.pid` if its server has exited.

    PostgreSQL only checks whether some process has that id. That check can give a false positive, because ids are
    reused, and because a zombie keeps its id in a container without an init process.
    """
    pid_file = data / "postmaster.pid"
    stale_file = data / "postmaster.pid.stale"
    with contextlib.suppress(FileNotFoundError):
        content = pid_file.read_bytes()
        if processes.find_postmaster(data) is None:
            pid_file.rename(stale_file)
            if stale_file.read_bytes() == content:
                stale_file.unlink()
            else:  # a server that a dead region was starting has just written its own pid file, so put it back
                stale_file.rename(pid_file)


def _kill_process_group(group: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS refuses to signal zombies
        os.killpg(group, signal.SIGKILL)
