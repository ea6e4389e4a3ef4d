"""The data plane's interface to a runtime: run a tool, start a server, find one that a dead region left.

Two runtimes implement it with the same meaning, so the code above doesn't depend on which one is used:
`embedded` starts the binaries of a wheel, `containers` starts a container for each server. In both, a server
sees its files under the same absolute paths as the region.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol


class RuntimeUnavailableError(Exception):
    """This machine cannot run servers this way. The message says what is missing and what to do."""


class ToolError(Exception):
    """A PostgreSQL tool (initdb, pg_basebackup, pg_rewind …) failed; the message has its last output."""


class ServerStartError(Exception):
    """A server ended, or didn't accept connections in time; the message has the end of its log."""


@dataclass(frozen=True, slots=True)
class ServerSpec:
    name: str
    """Unique on this machine; lower-case letters, digits and hyphens; the container's name too."""
    root: Path
    """The cluster's folder. The server and its tools may read and write below it, and nowhere else."""
    data: Path
    """The data directory, below `root`."""
    port: int
    """The loopback port of this machine on which the server is reached."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """More settings for the server's command line (`-c name=value`)."""

    @property
    def log(self) -> Path:
        return self.data.with_name(self.data.name + ".log")

    def arguments(self, host: str, **more: str) -> list[str]:
        """The arguments of `postgres`, which listens on `host`; `settings` win over `more`."""
        own = {"listen_addresses": host, "unix_socket_directories": "", "cluster_name": self.name}
        arguments = ["-D", str(self.data), "-p", str(self.port)]
        for name, value in {**own, **more, **self.settings}.items():
            arguments += ["-c", f"{name}={value}"]
        return arguments


class Server(Protocol):
    """A server that was started, or found running.

    Any method may raise RuntimeUnavailableError if servers run in containers and the engine has stopped.
    """

    @property
    def spec(self) -> ServerSpec: ...

    @property
    def address(self) -> tuple[str, int]:
        """Host and port for processes of this machine."""

    @property
    def peer_address(self) -> tuple[str, int]:
        """Host and port for the region's other servers and tools, as in replication."""

    def running(self) -> bool:
        """Whether the server's main process is alive; a frozen one is."""

    def wait(self, seconds: float) -> bool:
        """Wait until the server has ended. Returns whether it did within `seconds`."""

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        """Stop cleanly (`smart`, `fast` or `immediate`); after `seconds`, kill. A frozen server is killed.

        Raises ValueError for an unknown mode.
        """

    def kill(self) -> None:
        """End every process of the server at once, frozen or not; returns when all are gone."""

    def freeze(self) -> None:
        """Halt every process, like a machine that hangs; connections stay open."""

    def thaw(self) -> None:
        """Let a frozen server continue."""

    def reload(self) -> None:
        """Have the server read its configuration files again."""

    def memory(self) -> int:
        """Bytes of memory that the server's processes take (their proportional share)."""

    def cpu_seconds(self) -> float:
        """Seconds of CPU that the server's processes have used since it started, including ended ones."""

    def trace(self) -> object:
        """A value that differs after a write or while a client is connected, without a query. None if there is none."""

    def limit(self, cpus: float, memory: int) -> bool:
        """Limit the server to so many CPUs and bytes of memory from now on; False if that is impossible."""


@dataclass(frozen=True, slots=True)
class ProgramSpec:
    """A PostgreSQL tool that runs until it is ended, such as a receiver of log."""

    place: str
    """The machine that it stands for; lower-case letters, digits and hyphens. Programs of one place share a
    container."""
    root: Path
    """The cluster's folder. The program may read and write below it, and nowhere else."""
    folder: Path
    """Its own folder, below `root`, which it gets with `-D`, and by which it is recognized."""
    command: tuple[str, ...]
    """The tool's bare name and its arguments, without `-D`."""

    @property
    def log(self) -> Path:
        return self.folder.with_name(self.folder.name + ".log")


class Program(Protocol):
    """A program that was launched, or found running.

    Any method may raise RuntimeUnavailableError if programs run in containers and the engine has stopped.
    """

    @property
    def folder(self) -> Path: ...

    def running(self) -> bool:
        """Whether the program is alive; a frozen one is."""

    def kill(self) -> None:
        """End the program at once, frozen or not; returns when it is gone."""

    def freeze(self) -> None:
        """Halt the program, like a machine that hangs; connections stay open."""

    def thaw(self) -> None:
        """Let a frozen program continue."""

    def memory(self) -> int:
        """Bytes of memory that the program takes (its proportional share); 0 if that can't be measured."""


class Runtime(Protocol):
    """A way of running PostgreSQL servers on this machine."""

    @property
    def name(self) -> str:
        """`embedded` or `containers`."""

    def version(self) -> str:
        """PostgreSQL's version as `17.10`. Raises RuntimeUnavailableError."""

    def of_version(self, version: str) -> Runtime:
        """The same kind of runtime for another version of PostgreSQL: that one, or a later minor version.

        Raises RuntimeUnavailableError.
        """

    def earlier_programs(self, version: str) -> str:
        """The folder in which a tool finds an earlier version's programs, which `pg_upgrade` needs.

        Raises RuntimeUnavailableError.
        """

    def build(self) -> str:
        """Identifies the build of that version: another one may have other libraries and extensions."""

    def make_folder(self, folder: Path) -> None:
        """Make `folder` and its missing parents, owned by the servers' user, mode 0700.

        A missing parent below a folder of another user stays this process's own, mode 0755.
        """

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        """Replace a file by rename, owned by the servers' user: readers see the old text or the new one.

        `flush`: whether it is on the disk on return.
        """

    def flush(self, folder: Path, *, below: bool = True) -> None:
        """Return when all of a folder is on the disk; without `below`, only the names of its entries."""

    def copy_tree(self, source: Path, target: Path) -> None:
        """Copy a folder of server files with owners and modes; with reflinks if the file system has them.

        `target` must not exist; it is removed if the copy fails. Raises ToolError.
        """

    def remove_tree(self, folder: Path) -> None:
        """Remove a folder of server files, if it exists."""

    def tool(
        self,
        root: Path,
        *command: str,
        env: Mapping[str, str] | None = None,
        seconds: float = 120.0,
        text: str = "",
    ) -> str:
        """Run a PostgreSQL tool (`command[0]` is its bare name) that may touch files below `root`.

        `text` is its standard input. It runs as the servers' user, without the learner's `PG*` variables, in the
        network of `peer_address`.
        Returns its standard output. Raises ToolError, also when it is ended after `seconds`.
        """

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> Server:
        """Start a server and return once it accepts connections (a standby: once it is consistent).

        If a server runs on this data directory already, it is returned; one of the other runtime is stopped
        cleanly first. Raises ServerStartError.
        """

    def find(self, spec: ServerSpec) -> Server | None:
        """The running server of this spec, even if an earlier region started it, or None.

        It is recognized by its data directory; its spec has the port on which it really listens.
        """

    def end(self, spec: ServerSpec) -> None:
        """End all processes on the spec's data directory at once; returns when they are gone.

        This includes backends that outlive a killed main process, and could still acknowledge a commit.
        """

    def strays(self, below: Path, known: Collection[str]) -> list[Server]:
        """Running servers with files below `below` whose names are not in `known`.

        Ends tools that a dead region left running below `below`.
        """

    def launch(self, spec: ProgramSpec) -> Program:
        """Start a program and return at once, whether it works or not: its log tells.

        It outlives this process. No program may be running on its folder. Raises ToolError.
        """

    def programs(self, below: Path) -> dict[Path, Program]:
        """The running programs with folders below `below`, by folder, including those of a dead region."""

    def end_programs(self, below: Path) -> None:
        """End every program with a folder below `below`, and remove their containers."""

    def own_address(self) -> str:
        """The host under which servers and tools reach this process, if it listens there."""

    def close(self) -> None:
        """Release the runtime's own resources; servers and programs keep running."""
