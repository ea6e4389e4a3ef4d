"""What the servers of a cluster have in common, PostgreSQL's and MySQL's alike."""

from __future__ import annotations

import re
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import Any

from aurora_lab.emulator.dataplane.connections import Address, KeptSessions
from aurora_lab.emulator.dataplane.layout import Layout, StartedInstance
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerStartError

Notes = tuple[str, ...]
"""Sentences for the event log, for instance that a parameter was not applied; empty if all is well."""
STOP_SECONDS = 10.0
"""How long a clean stop may take. A writer waits until its readers have its log, even if one hangs."""
HOPELESS_START_SECONDS = 30.0
"""A start that takes longer than this doesn't fail because of a parameter."""


class ClusterServers(ABC):
    """The servers of one cluster, by the names of their instances, and their files."""

    sessions: KeptSessions[Any]

    def __init__(self, runtime: Runtime, layout: Layout, tls: tuple[Path, Path], password: str) -> None:
        """`tls`: the region's certificate and key. `password`: the administrator's."""
        self.runtime = runtime
        self.layout = layout
        self.tls = tls
        self.password = password
        self.replica_lag_ms = 0
        """The minimum time between a writer's commit and its visibility on a reader. MySQL has none."""
        self._guard = threading.Lock()
        self._found: dict[str, Server] = {}

    @abstractmethod
    def find(self, name: str) -> Server | None:
        """The running server of an instance, even if a dead region started it."""

    def stop(self, name: str, mode: str = "fast", seconds: float = STOP_SECONDS) -> None:
        """Stop an instance's server, if it runs."""
        self.sessions.drop(name)
        if (server := self.find(name)) is not None:
            server.stop(mode, seconds)

    @abstractmethod
    def kill(self, name: str) -> None:
        """End an instance's server at once."""

    def open_writer(self) -> str | None:
        """The writer, if it runs and has no successor."""
        state = self.layout.writership()
        if state.writer is None or state.successor is not None or self.find(state.writer) is None:
            return None
        return state.writer

    def need(self, name: str) -> Server:
        """Like `find`, but raises NotReachableError."""
        server = self.find(name)
        if server is None:
            raise NotReachableError(f"The server of {name} does not run.")
        return server

    def address(self, name: str) -> Address | None:
        server = self.find(name)
        return server.address if server is not None else None

    def adopt_spec(self, spec: InstanceSpec) -> StartedInstance:
        """Record an instance's new specification, and keep the rest of its record."""
        known = self.layout.record(spec.name)
        record = StartedInstance(spec) if known is None else replace(known, spec=spec)
        self.layout.set_record(record)
        return record

    def start_with_fallback(
        self,
        spec: InstanceSpec,
        wanted: Mapping[str, str],
        begin: Callable[[Mapping[str, str]], Mapping[str, int]],
    ) -> Notes:
        """Start a server with `begin`, which gets its parameters and returns its LIMITS. Raises ServerStartError.

        If it doesn't start with the wanted parameters, it gets those that it last started with, or none.
        """
        tried: list[Mapping[str, str]] = []
        failure: ServerStartError | None = None
        for parameters in (wanted, dict(self.adopt_spec(spec).good), {}):
            if parameters in tried:
                continue
            tried.append(parameters)
            began = monotonic()
            try:
                limits = begin(parameters)
            except ServerStartError as error:
                failure = failure or error
                if monotonic() - began > HOPELESS_START_SECONDS:
                    break
                continue
            self.layout.set_record(StartedInstance(spec, limits, parameters))
            if failure is None:
                return ()
            names = sorted(
                name for name in {*wanted, *parameters} if wanted.get(name) != parameters.get(name)
            )
            reason = re.search(r"FATAL:\s*([^/]+)", str(failure))
            return (
                f"{spec.identifier} did not start with its parameters and was started without the changes to "
                f"{', '.join(names)}. The server said: {(reason[1] if reason else str(failure)).strip()}",
            )
        assert failure is not None, "there is always a try"
        raise failure

    def install_secrets(self) -> None:
        """Copy certificate and key into the cluster's folder, where only the servers' user can read them."""
        layout = self.layout
        for source, target in zip(self.tls, (layout.certificate, layout.key), strict=True):
            text = source.read_text(encoding="ascii")
            if not target.exists() or target.read_text(encoding="ascii") != text:
                self.runtime.write(target, text)

    def discard(self, folder: Path) -> None:
        """Remove a data directory. It is renamed first, so that half of it never has its final name."""
        if folder.exists():
            doomed = self.layout.new(folder)
            folder.rename(doomed)
            self.runtime.remove_tree(doomed)

    def sweep(self, *rubbish: Path) -> None:
        """Remove leftovers of interrupted attempts: data directories, and logs of servers on them."""
        for path in rubbish:
            # A tool that outlived its region may still be writing there; a later sweep removes the rest.
            with suppress(OSError):
                if path.is_dir():
                    self.runtime.remove_tree(path)
                else:
                    path.unlink()
