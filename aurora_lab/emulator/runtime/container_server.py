"""Controls a server in a container, through the engine or, if its process is visible, directly."""

import contextlib
import signal
from typing import Any

import psutil

from aurora_lab.emulator.runtime import container_engine, processes, resource_usage
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.server_log import HOST

_STOP_SIGNALS = {"smart": "SIGTERM", "fast": "SIGINT", "immediate": "SIGQUIT"}
_REMOVAL_TIMEOUT_SECONDS = 10.0
_PAUSE_ATTEMPTS = 5
CPU_PERIOD_MICROSECONDS = 100_000
"""The engine's default."""
NANOSECONDS_PER_SECOND = 1e9
"""The engine reports CPU time in nanoseconds."""


class ContainerServer:
    """A `Server` that runs in a container."""

    def __init__(self, client: Any, spec: ServerSpec, identifier: str, *, processes_visible: bool) -> None:
        self.spec = spec
        self.identifier = identifier
        self._client = client
        self._processes_visible = processes_visible
        self._process: psutil.Process | None = None

    @property
    def address(self) -> tuple[str, int]:
        """Loopback, because the container's port is published only there."""
        return HOST, self.spec.port

    @property
    def peer_address(self) -> tuple[str, int]:
        """The container's name on the home's network, and the same port."""
        return self.spec.name, self.spec.port

    def is_running(self) -> bool:
        main = self._main_process()
        if main is not None:
            return processes.is_alive(main)
        state = self._inspect_state()
        if not state.get("Running"):
            return False
        return not self._processes_visible or _is_pid_alive(int(state.get("Pid", 0)))

    def wait(self, seconds: float) -> bool:
        """Wait for the process directly if it is visible, or else through the engine."""
        main = self._main_process()
        if main is not None:
            return processes.wait_for_exit(main, seconds)
        return self._wait_for_condition("not-running", seconds)

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        if mode not in _STOP_SIGNALS:
            raise ValueError(f"unknown stop mode {mode!r}: use smart, fast or immediate")
        if not self._inspect_state().get("Paused"):
            self._send_signal(_STOP_SIGNALS[mode])
            if self.wait(seconds):
                return
        self.kill()

    def kill(self) -> None:
        """Kill the server. The engine may remove the container a moment after this returns."""
        main = self._main_process()
        if (
            main is not None
            and not self._inspect_state().get("Paused")
            and processes.send_signal([main], signal.SIGKILL)
        ):
            killed = True  # the engine would take 0.2 s, which would delay a failover
        else:
            killed = self._kill_through_engine()
        # A container's main process is the last to exit.
        if not killed or main is None or not processes.wait_for_exit(main, _REMOVAL_TIMEOUT_SECONDS):
            self.wait_removed()

    def wait_removed(self) -> None:
        """Wait until the engine has removed the container, and its name and port are free."""
        self._wait_for_condition("removed", _REMOVAL_TIMEOUT_SECONDS)

    def freeze(self) -> None:
        with container_engine.translate_errors():
            for attempt in range(_PAUSE_ATTEMPTS):
                try:
                    self._client.api.pause(self.identifier)
                    return
                except container_engine.APIError:
                    state = self._inspect_state()
                    if state.get("Paused") or not state.get("Running"):
                        return
                    # On a busy machine, the kernel may not freeze all processes within the engine's timeout.
                    if attempt == _PAUSE_ATTEMPTS - 1:
                        raise

    def thaw(self) -> None:
        # The engine reports an error if the container isn't paused, or was removed.
        with container_engine.ignore_rejection():
            self._client.api.unpause(self.identifier)

    def reload(self) -> None:
        self._send_signal("SIGHUP")

    def memory_bytes(self) -> int:
        """Return the processes' PSS if they are visible, or else the engine's figure minus the file cache."""
        main = self._main_process()
        if main is not None:
            return resource_usage.memory_bytes(processes.server_pids(main))
        stats = self._read_stats().get("memory_stats", {})
        details = stats.get("stats", {})
        cache = details.get("total_inactive_file", details.get("inactive_file", 0))
        return max(0, int(stats.get("usage", 0)) - int(cache))

    def cpu_seconds(self) -> float:
        main = self._main_process()
        if main is not None:
            return resource_usage.cpu_seconds(processes.server_pids(main))
        nanoseconds = self._read_stats().get("cpu_stats", {}).get("cpu_usage", {}).get("total_usage", 0)
        return int(nanoseconds) / NANOSECONDS_PER_SECOND

    def activity_marker(self) -> object:
        """Return None, because a call to the engine would cost more than a query."""
        return None

    def set_resource_limits(self, cpus: float, memory: int) -> bool:
        with container_engine.translate_errors():
            try:
                self._client.api.update_container(
                    self.identifier,
                    cpu_period=CPU_PERIOD_MICROSECONDS,
                    cpu_quota=round(cpus * CPU_PERIOD_MICROSECONDS),
                    mem_limit=memory,
                    memswap_limit=memory,
                )
            except container_engine.APIError:
                # The container has exited, or this engine can't update a running one.
                return False
        return True

    def _main_process(self) -> psutil.Process | None:
        """Return the server's main process if it is visible from here."""
        if self._process is None:
            with contextlib.suppress(psutil.Error, ValueError):
                process = psutil.Process(int(self._inspect_state().get("Pid", 0)) or -1)
                if processes.parse_data_directory(processes.read_command_line(process)) == str(
                    self.spec.data
                ):
                    self._process = process
        return self._process

    def _read_stats(self) -> dict[str, Any]:
        """Return the engine's statistics for the container, or an empty dictionary if it was removed."""
        with container_engine.translate_errors():
            try:
                return dict(self._client.api.stats(self.identifier, stream=False, one_shot=True))
            except container_engine.NotFoundError:
                return {}

    def _inspect_state(self) -> dict[str, Any]:
        with container_engine.translate_errors():
            try:
                return dict(self._client.api.inspect_container(self.identifier)["State"])
            except container_engine.NotFoundError:
                return {}

    def _send_signal(self, name: str) -> None:
        # The engine reports an error if the container has exited.
        with container_engine.ignore_rejection():
            self._client.api.kill(self.identifier, name)

    def _kill_through_engine(self) -> bool:
        """Send SIGKILL, and return whether that succeeded. Remove the container if it never started."""
        with container_engine.translate_errors():
            try:
                self._client.api.kill(self.identifier, "SIGKILL")
                return True
            except container_engine.APIError:
                with contextlib.suppress(container_engine.APIError):
                    self._client.api.remove_container(self.identifier, force=True)
                return False

    def _wait_for_condition(self, condition: str, seconds: float) -> bool:
        """Wait for `condition` through the engine.

        The container is inspected first, because a hung engine would otherwise look like a long wait.
        """
        if not self._inspect_state():
            return True
        try:
            self._client.api.wait(self.identifier, timeout=max(0.01, seconds), condition=condition)
        except container_engine.NotFoundError:
            return True
        except container_engine.TIMEOUT_ERRORS:
            with container_engine.translate_errors():  # raises if the engine itself hangs
                self._client.ping()
            return False
        return True


def _is_pid_alive(pid: int) -> bool:
    try:
        return processes.is_alive(psutil.Process(pid))
    except psutil.Error, ValueError:
        return False
