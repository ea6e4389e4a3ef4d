"""The data plane's interface to a runtime, which runs tools, starts servers and finds orphaned ones.

Two runtimes implement it with the same behavior. `embedded` runs local processes, and `containers` starts a container
for each server. In both, a server sees its files under the same absolute paths as the region.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

from aurora_lab.common.type_aliases import Environment


class RuntimeUnavailableError(Exception):
    """The runtime can't run servers on this machine. The message says what is missing and what to do."""

    advice = ""
    """For a failed download, its cause and the remedy, if they are known."""


class ToolError(Exception):
    """A PostgreSQL tool (initdb, pg_basebackup, pg_rewind …) failed. The message includes the end of its output."""


class ServerStartError(Exception):
    """A server exited, or didn't accept connections in time. The message has the tail of its log."""

    logged_error = ""
    """The line of the log that gives the cause, if one is known."""


@dataclass(frozen=True, slots=True)
class ServerSpec:
    """The name, folders, port and settings with which a server is started."""

    name: str
    """Unique on this machine, in lower-case letters, digits and hyphens. Also the container's name."""
    root: Path
    """The cluster's folder. The server and its tools may read and write below it, and nowhere else."""
    data: Path
    """The data directory, below `root`."""
    port: int
    """The server's port on this machine's loopback interface."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """Additional settings for the server's command line (`-c name=value`)."""

    @property
    def log_file(self) -> Path:
        return self.data.with_name(self.data.name + ".log")

    def postgres_arguments(self, host: str, **defaults: str) -> list[str]:
        """Return the arguments for a `postgres` that listens on `host`. `settings` override `defaults`."""
        base_settings = {"listen_addresses": host, "unix_socket_directories": "", "cluster_name": self.name}
        arguments = ["-D", str(self.data), "-p", str(self.port)]
        for name, value in {**base_settings, **defaults, **self.settings}.items():
            arguments += ["-c", f"{name}={value}"]
        return arguments


class Server(Protocol):
    """A handle to a server process.

    In the container runtime, any method may raise RuntimeUnavailableError if the container engine has stopped.
    """

    @property
    def spec(self) -> ServerSpec: ...

    @property
    def address(self) -> tuple[str, int]:
        """The host and port that local processes connect to."""

    @property
    def peer_address(self) -> tuple[str, int]:
        """The host and port that the region's other servers and tools connect to, as for replication."""

    def is_running(self) -> bool:
        """Whether the server's main process is alive. A frozen server counts as running."""

    def wait(self, seconds: float) -> bool:
        """Wait for the server to exit, and return whether it did within `seconds`."""

    def stop(self, mode: str = "fast", seconds: float = 30.0) -> None:
        """Shut down in `smart`, `fast` or `immediate` mode, and kill the server after `seconds`.

        A frozen server is killed at once. Raises ValueError for an unknown mode.
        """

    def kill(self) -> None:
        """Kill all of the server's processes, frozen or not, and wait until they have exited."""

    def freeze(self) -> None:
        """Suspend all of the server's processes to simulate a hung machine. Connections stay open."""

    def thaw(self) -> None:
        """Resume a frozen server."""

    def reload(self) -> None:
        """Make the server reload its configuration files."""

    def memory_bytes(self) -> int:
        """Return the proportional set size (PSS) of the server's processes."""

    def cpu_seconds(self) -> float:
        """Return the CPU time that the server's processes have used since it started, including exited ones."""

    def activity_marker(self) -> object:
        """Return a value that changes after a write or while a client is connected, without running a query.

        Returns None if the runtime can't provide one.
        """

    def set_resource_limits(self, cpus: float, memory: int) -> bool:
        """Limit the server to `cpus` CPUs and `memory` bytes. Return False if the runtime can't do that."""


@dataclass(frozen=True, slots=True)
class BackgroundToolSpec:
    """A PostgreSQL tool that runs until it is killed, such as `pg_receivewal`."""

    zone: str
    """The simulated location, in lower-case letters, digits and hyphens. Tools of one zone share a container."""
    root: Path
    """The cluster's folder. The tool may read and write below it, and nowhere else."""
    folder: Path
    """The tool's folder below `root`. It is passed with `-D`, and identifies the process."""
    command: tuple[str, ...]
    """The tool's bare name and its arguments, without `-D`."""

    @property
    def log_file(self) -> Path:
        return self.folder.with_name(self.folder.name + ".log")


class BackgroundTool(Protocol):
    """A handle to the process of a background tool.

    In the container runtime, any method may raise RuntimeUnavailableError if the container engine has stopped.
    """

    @property
    def folder(self) -> Path: ...

    def is_running(self) -> bool:
        """Whether the process is alive. A frozen process counts as running."""

    def kill(self) -> None:
        """Kill the process, frozen or not, and wait until it has exited."""

    def freeze(self) -> None:
        """Suspend the process to simulate a hung machine. Connections stay open."""

    def thaw(self) -> None:
        """Resume a frozen process."""

    def memory_bytes(self) -> int:
        """Return the proportional set size (PSS) of the process, or 0 if it can't be measured."""


class Runtime(Protocol):
    """Runs PostgreSQL servers and tools on this machine, and manages their files."""

    @property
    def name(self) -> str:
        """`embedded` or `containers`."""

    def version(self) -> str:
        """Return PostgreSQL's version, such as `17.10`. Raises RuntimeUnavailableError."""

    def for_version(self, version: str) -> Runtime:
        """Return a runtime of the same kind for PostgreSQL `version`, or for a later minor version.

        Raises RuntimeUnavailableError.
        """

    def old_bindir(self, old: Runtime) -> str:
        """Return the `bin` folder of an earlier version, for `pg_upgrade`. Raises RuntimeUnavailableError."""

    def build_id(self) -> str:
        """Return an identifier of the build. Builds of one version may differ in libraries and extensions."""

    def make_folder(self, folder: Path) -> None:
        """Create `folder` and its missing parents, owned by the server user, with mode 0700.

        A missing parent inside another user's folder is owned by this process's user instead, with mode 0755.
        """

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        """Replace a file atomically with one that the server user owns. With `flush`, also fsync it."""

    def flush(self, folder: Path, *, recursive: bool = True) -> None:
        """Fsync a folder and everything in it. Without `recursive`, fsync only the directory entries."""

    def copy_tree(self, source: Path, target: Path) -> None:
        """Copy a folder of server files with owners and modes, using reflinks if the file system has them.

        `target` must not exist, and is removed if the copy fails. Raises ToolError.
        """

    def remove_tree(self, folder: Path) -> None:
        """Remove a folder of server files, if it exists."""

    def release_removed_folders(self) -> None:
        """End what this process keeps running for folders that were removed without `remove_tree`."""

    def run_tool(
        self,
        root: Path,
        *command: str,
        env: Environment | None = None,
        seconds: float = 120.0,
        stdin: str = "",
    ) -> str:
        """Run a PostgreSQL tool that may access files below `root`, and return its standard output.

        `command[0]` is the tool's bare name. The tool runs as the server user, without the learner's `PG*` variables,
        in the network of `peer_address`. Raises ToolError if it fails, or is killed after `seconds`.
        """

    def start(self, spec: ServerSpec, seconds: float = 60.0) -> Server:
        """Start a server, and wait until it accepts connections. For a standby, wait until it is consistent.

        If a server already runs on the data directory, return it. If that server belongs to the other runtime, shut
        it down cleanly first. Raises ServerStartError.
        """

    def find(self, spec: ServerSpec) -> Server | None:
        """Return the server that runs on the spec's data directory, even if an earlier region started it.

        The spec of the result has the port that the server actually listens on.
        """

    def kill_server(self, spec: ServerSpec) -> None:
        """Kill all processes on the spec's data directory, and wait until they have exited."""

    def find_orphans(self, below: Path, known_names: Collection[str]) -> list[Server]:
        """Return the running servers under the folder `below` whose names aren't in `known_names`.

        Also kill the tools that a dead region left running there.
        """

    def start_background_tool(self, spec: BackgroundToolSpec) -> BackgroundTool:
        """Start a tool that outlives this process, without waiting for it. Its errors appear in its log.

        No other tool may be running on its folder. Raises ToolError.
        """

    def find_background_tools(self, below: Path) -> dict[Path, BackgroundTool]:
        """Return the running background tools under `below` by folder, including a dead region's."""

    def kill_background_tools(self, below: Path) -> None:
        """Kill all background tools under the folder `below`, and remove their containers."""

    def region_host(self) -> str:
        """Return the address on which this process must listen, so that servers and tools can reach it."""

    def close(self) -> None:
        """Release the runtime's resources. Servers and background tools keep running."""


def kill_servers_below(runtime: Runtime, folder: Path) -> None:
    """Kill every server whose data is under `folder`, whoever started it."""
    for server in runtime.find_orphans(folder, ()):
        server.kill()
