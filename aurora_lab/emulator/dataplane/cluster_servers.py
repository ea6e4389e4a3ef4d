"""The engine-independent base class for managing a cluster's servers."""

import re
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import Any

from aurora_lab.emulator.dataplane.connections import Address, SessionCache
from aurora_lab.emulator.dataplane.layout import ClusterLayout, InstanceRecord
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerStartError
from aurora_lab.emulator.runtime.errors import IpcLimitError, ResourceUnavailableError

EventMessages = tuple[str, ...]
"""Messages for the event log, for example that a parameter was not applied. Empty if all went well."""
STOP_TIMEOUT_SECONDS = 10.0
"""The timeout for a clean stop. A stopping writer waits for every reader to receive its WAL, even a hung one."""
MAX_PARAMETER_FAILURE_SECONDS = 30.0
"""A start that takes longer than this to fail isn't blamed on parameters, so no fallback is tried."""
UNAVAILABLE_RESOURCE = re.compile(
    r"No space left on device|Disk quota exceeded|"
    r"(already|still) in use|already allocated|lock file .* exists"
)
"""How the system, a server or the container engine reports a busy port, a full disk, a lock file or shared memory."""


class ClusterServers(ABC):
    """Finds, starts and stops the servers of one cluster by instance name, and manages their files."""

    sessions: SessionCache[Any]

    def __init__(
        self, runtime: Runtime, layout: ClusterLayout, tls: tuple[Path, Path], password: str
    ) -> None:
        """`tls` is the region's certificate and key. `password` is the administrator's."""
        self.runtime = runtime
        self.layout = layout
        self.tls = tls
        self.password = password
        self.replica_lag_ms = 0
        """The minimum time between a writer's commit and its visibility on a reader. Ignored for MySQL."""
        self.router_address: Callable[[], str] = lambda: "127.0.0.1"
        """Returns the address at which a server reaches the region's endpoints. Ignored for MySQL."""
        self._cache_lock = threading.Lock()
        self._server_cache: dict[str, Server] = {}

    @abstractmethod
    def find(self, name: str) -> Server | None:
        """Return an instance's running server, even if an earlier region process started it."""

    def stop(self, name: str, seconds: float = STOP_TIMEOUT_SECONDS) -> None:
        """Stop an instance's server, if it runs."""
        self.sessions.disconnect(name)
        if (server := self.find(name)) is not None:
            server.stop(seconds=seconds)

    @abstractmethod
    def kill(self, name: str) -> None:
        """Kill an instance's server immediately."""

    def active_writer(self) -> str | None:
        """Return the writer's name if it is running and no promotion is in progress."""
        state = self.layout.writer_state()
        if state.writer is None or state.successor is not None or self.find(state.writer) is None:
            return None
        return state.writer

    def require_running(self, name: str) -> Server:
        """Return an instance's running server, or raise NotReachableError."""
        server = self.find(name)
        if server is None:
            raise NotReachableError(f"The server for {name} is not running.")
        return server

    def address(self, name: str) -> Address | None:
        server = self.find(name)
        return server.address if server is not None else None

    def save_spec(self, spec: InstanceSpec) -> InstanceRecord:
        """Record an instance's new specification, and keep the rest of its record."""
        previous = self.layout.instance_record(spec.name)
        record = InstanceRecord(spec) if previous is None else replace(previous, spec=spec)
        self.layout.set_instance_record(record)
        return record

    def start_with_fallback(
        self,
        spec: InstanceSpec,
        requested: Mapping[str, str],
        start_server: Callable[[Mapping[str, str]], Mapping[str, int]],
    ) -> EventMessages:
        """Start a server with `start_server`, which takes parameters and returns the server's limits.

        If the requested parameters fail, fall back to the last working ones, and then to none. Return a message for
        the event log if a fallback was used. Raises ServerStartError if the server doesn't start.
        """
        tried: list[Mapping[str, str]] = []
        failure: ServerStartError | None = None
        for parameters in (requested, dict(self.save_spec(spec).last_good_parameters), {}):
            if parameters in tried:
                continue
            tried.append(parameters)
            started_at = monotonic()
            try:
                limits = start_server(parameters)
            except IpcLimitError, ResourceUnavailableError:
                raise  # It may start later, with all its parameters.
            except ServerStartError as error:
                if UNAVAILABLE_RESOURCE.search(str(error)):
                    raise
                failure = failure or error
                if monotonic() - started_at > MAX_PARAMETER_FAILURE_SECONDS:
                    break
                continue
            self.layout.set_instance_record(InstanceRecord(spec, limits, parameters))
            if failure is None:
                return ()
            names = sorted(
                name for name in {*requested, *parameters} if requested.get(name) != parameters.get(name)
            )
            reason = re.search(r"FATAL:\s*([^/]+)", str(failure))
            return (
                f"{spec.identifier} did not start with its parameters and was started without the changes to "
                f"{', '.join(names)}. Server error: {(reason[1] if reason else str(failure)).strip()}",
            )
        assert failure is not None, "the loop runs at least once"
        raise failure

    def install_secrets(self) -> None:
        """Copy certificate and key into the cluster's folder, where only the servers' user can read them."""
        layout = self.layout
        for source, target in zip(self.tls, (layout.certificate, layout.key), strict=True):
            text = source.read_text(encoding="ascii")
            if not target.exists() or target.read_text(encoding="ascii") != text:
                self.runtime.write(target, text)

    def remove_data_dir(self, folder: Path) -> None:
        """Remove a data directory. It is renamed first, so that a half-deleted one is never mistaken for valid data."""
        if folder.exists():
            trash = self.layout.temp_path(folder)
            folder.rename(trash)
            self.runtime.remove_tree(trash)

    def kill_and_remove_data(self, name: str) -> None:
        """Kill an instance's server, then remove its data directory."""
        self.kill(name)
        self.remove_data_dir(self.layout.data_dir(name))

    def begin_attempt(self, final: Path) -> Path:
        """Remove the leftovers of earlier attempts to create `final`, and return a temporary path for the next."""
        self.remove_stale_files(*self.layout.stale_files(final))
        return self.layout.temp_path(final)

    def remove_stale_files(self, *paths: Path) -> None:
        """Remove the data directories and server logs that interrupted attempts have left."""
        for path in paths:
            # An orphaned tool may still be writing there. A later call removes the rest.
            with suppress(OSError):
                if path.is_dir():
                    self.runtime.remove_tree(path)
                else:
                    path.unlink()
