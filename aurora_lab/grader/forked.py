"""The fork server's client, and the resources that grading runs share: the server and a cluster template."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO, Any

import psutil

from aurora_lab.common.environment import PYTHON_COMMAND, UTF8_LOCALE, isolated_environment
from aurora_lab.common.home import DEFAULT_REGION
from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.certificates import create_shared_ca
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.select import select_runtime
from aurora_lab.grader.bytecode import compile_packages

PYTEST_PLUGINS = ("aurora_lab.course.formats.light_schema", "nbval.plugin", "aurora_lab.grader.plugin")
GRADER_MODULES = (
    "pytest",
    *PYTEST_PLUGINS,
    "aurora_lab.grader.notebook",
    "aurora_lab.grader.sandbox.servers",
)
"""The modules that the fork server preloads for pytest."""
INHERITED_VARIABLES = ("TZ",)
"""The variables that the fork server inherits. Python reads them at startup, so a forked child can't set them."""
REGION_TMPFS_BYTES = 2 << 30
"""The limit for a graded region's data in memory.

Lesson 09 loads a table several times, and needs half of this while its volume's base backup is renewed.
"""
MIN_FREE_MEMORY_BYTES = 4 * REGION_TMPFS_BYTES
"""With less free memory, a region's data stays on disk."""
TEMPLATES_FOLDER = "templates"
START_TIMEOUT_SECONDS = 60.0
LOAD_POLL_SECONDS = 1.0
"""How often to sample the machine's load while waiting."""
Request = dict[str, Any]
"""A request to the fork server. `forkserver.py` describes the format."""


class ForkServerError(Exception):
    """The fork server is unreachable or didn't start the requested child."""


class ForkedProcess:
    """A child of the fork server. Not thread-safe."""

    def __init__(self, server: Path, request: Mapping[str, Any], fds: Sequence[int]) -> None:
        """Ask the server at the socket `server` to fork a child. Raise ForkServerError if that fails."""
        self._connection = socket.socket(socket.AF_UNIX)
        self._connection.settimeout(LOAD_POLL_SECONDS)
        self._buffer = b""
        self._exit_code: int | None = None
        try:
            self._connection.connect(str(server))
            socket.send_fds(self._connection, [b"1"], list(fds))
            self._connection.sendall(json.dumps(request).encode() + b"\n")
            self.pid = self._read_pid()
        except (OSError, ValueError) as error:
            self._connection.close()
            raise ForkServerError(str(error)) from error

    def poll(self) -> int | None:
        """Return the exit code, or None if it is still running."""
        return self.wait(0.0)

    def wait(self, seconds: float | None = None) -> int | None:
        """Return the exit code, or None if it is still running after `seconds`."""
        if self._exit_code is None:
            self._connection.settimeout(seconds)
            try:
                self._exit_code = self._read_number()
            except BlockingIOError, TimeoutError:
                return None
            except OSError, ValueError:  # it died without sending an exit code
                self._exit_code = -signal.SIGKILL
            self._connection.close()
        return self._exit_code

    def disconnect(self) -> None:
        """Shut down the sending side of the connection, which makes a supervisor kill its kernel."""
        with contextlib.suppress(OSError):
            self._connection.shutdown(socket.SHUT_WR)

    def detach(self) -> None:
        """Close the connection. A region keeps running without it."""
        self._connection.close()

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)

    def _read_pid(self) -> int:
        """Read the child's pid, waiting while the server still loads its modules."""
        timeout = StallTimeout(START_TIMEOUT_SECONDS)
        while True:
            try:
                return self._read_number()
            except TimeoutError:
                if timeout.expired():
                    raise

    def _read_number(self) -> int:
        while b"\n" not in self._buffer:
            chunk = self._connection.recv(32)
            if not chunk:
                raise ValueError("the fork server's child closed the connection")
            self._buffer += chunk
        line, _, self._buffer = self._buffer.partition(b"\n")
        return int(line)


class ForkedRegion:
    """A region process that was just forked."""

    def __init__(self, child: ForkedProcess, stdout: IO[bytes]) -> None:
        self.stdout = stdout
        self.wait = child.wait
        self.kill = child.kill
        self.detach = child.detach


@dataclass(frozen=True, slots=True)
class SharedResources:
    """The resources that grading runs share. If a resource is None, each run does without it or creates its own."""

    templates: Path | None = None
    """The folder with the cluster template."""
    fork_server_socket: Path | None = None

    def region_launcher(self, module: str = client.DAEMON_MODULE) -> client.Launcher:
        """Return a launcher that runs a region with `module`, and forks it if there is a fork server."""
        if self.fork_server_socket is None:
            return partial(client.launch_subprocess, module=module)
        return _forking_launcher(self.fork_server_socket, partial(_graded_region_request, module), module)

    def fork_supervisor(self, spec_file: Path, errors: IO[bytes]) -> ForkedProcess | None:
        """Fork a supervisor that runs a sandboxed kernel. Return None if there is no working fork server."""
        if self.fork_server_socket:
            with contextlib.suppress(ForkServerError):
                return ForkedProcess(self.fork_server_socket, {"keep": str(spec_file)}, (errors.fileno(),))
        return None


NOTHING_SHARED = SharedResources()


def persistent_region_launcher(server: Path) -> client.Launcher:
    """Return a launcher that forks regions which outlive the fork server and keep their data on disk.

    They copy the cluster template from TEMPLATES_FOLDER, a sibling of the server's folder.
    """

    templates = str(server.parent.with_name(TEMPLATES_FOLDER))

    def request(arguments: Sequence[str], folder: Path, environment: Environment) -> Request:
        command = [client.DAEMON_MODULE, *arguments, "--template-from", templates]
        return _program_request(command, folder, environment)

    return _forking_launcher(server, request, client.DAEMON_MODULE)


def _forking_launcher(
    server: Path, build_request: Callable[[Sequence[str], Path, Mapping[str, str]], Request], module: str
) -> client.Launcher:
    """Return a launcher that forks regions, and falls back to a subprocess if the fork server fails."""

    def launch(
        arguments: Sequence[str], folder: Path, environment: Environment, errors: IO[bytes]
    ) -> client.RegionProcess:
        read_fd, write_fd = os.pipe()
        try:
            child = ForkedProcess(
                server, build_request(arguments, folder, environment), (write_fd, errors.fileno())
            )
        except ForkServerError:
            os.close(read_fd)
            return client.launch_subprocess(arguments, folder, environment, errors, module)
        finally:
            os.close(write_fd)
        return ForkedRegion(child, os.fdopen(read_fd, "rb"))

    return launch


def _graded_region_request(
    module: str, arguments: Sequence[str], folder: Path, environment: Environment
) -> Request:
    # Only embedded servers can keep their data in memory, because a container engine can't see a private mount.
    in_memory = "embedded" in arguments and psutil.virtual_memory().available > MIN_FREE_MEMORY_BYTES
    return {
        "region": [module, *arguments, "--short-lived"],
        "environment": dict(environment),
        "folder": str(folder),
        "memory": REGION_TMPFS_BYTES if in_memory else 0,
    }


def fork_program(
    server: Path,
    command: Sequence[str],
    folder: Path,
    environment: Environment,
    output_fds: tuple[int, int],
    *,
    ends_with_server: bool = False,
) -> ForkedProcess:
    """Run a module's `main` in a forked process, with `output_fds` as stdout and stderr. Raise ForkServerError."""
    return ForkedProcess(
        server,
        _program_request(command, folder, environment) | {"ends_with_server": ends_with_server},
        output_fds,
    )


def _program_request(command: Sequence[str], folder: Path, environment: Environment) -> Request:
    return {"program": list(command), "environment": dict(environment), "folder": str(folder)}


@contextmanager
def sharing(runtime: str, *modules: str) -> Iterator[SharedResources]:
    """Create the fork server and the cluster template where possible, and remove them on exit.

    The fork server also preloads `modules`.
    """
    compile_packages()
    with temporary_folder("class") as folder, run_private_fork_server(folder, *modules) as server:
        yield SharedResources(create_shared_templates(folder, runtime), server)


@contextmanager
def temporary_folder(kind: str, parent: str = "") -> Iterator[Path]:
    """Yield a folder for regions and their files. If this process is killed, `clean_up_orphans` removes it."""
    prefix = ownership.temp_prefix(kind, parent)
    with tempfile.TemporaryDirectory(prefix=prefix, dir=parent or None, ignore_cleanup_errors=True) as name:
        # When we run as root, the database servers' user must be able to traverse this folder.
        Path(name).chmod(0o755)
        yield Path(name)


def run_private_fork_server(parent: Path, *modules: str) -> AbstractContextManager[Path | None]:
    """Like `run_fork_server`, for a server in a `temporary_folder` whose children all belong to this process."""
    return run_fork_server(parent / "own", *modules, environment=ownership.owner_environment())


def create_shared_templates(parent: Path, runtime: str, copy_from: Path | None = None) -> Path | None:
    """Create a folder in `parent` with the cluster template and a CA, and return it. Return None on failure."""
    if templates := create_cluster_template(parent / TEMPLATES_FOLDER, runtime, copy_from):
        create_shared_ca(templates, DEFAULT_REGION)
    return templates


def create_cluster_template(folder: Path, runtime: str, copy_from: Path | None = None) -> Path | None:
    """Create the cluster template in `folder`. Return `folder`, or None on failure.

    If the folder `copy_from` has the same template, copy it, which is faster.
    """
    try:
        selected_runtime, _ = select_runtime(runtime, folder)
        with contextlib.closing(selected_runtime), isolated_environment():
            template = PostgreSqlTemplate(selected_runtime, folder)
            if copy_from:
                template.import_from(copy_from)
            template.ensure_data_dir()
    except RuntimeUnavailableError, ToolError, ServerStartError, ClusterError, OSError:
        return None  # each region will hit the same error and report it
    return folder


@contextmanager
def run_fork_server(
    folder: Path, *modules: str, environment: Environment | None = None
) -> Iterator[Path | None]:
    """Run the fork server in a new `folder`. Yield its socket, or None if this system can't fork safely.

    The server preloads its own modules and `modules` in the background. `environment` is added to its variables.
    """
    if sys.platform != "linux":
        yield None
        return
    folder.mkdir(mode=0o700)
    path = folder / "socket"
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen(
            [*PYTHON_COMMAND, "-m", "aurora_lab.grader.forkserver", str(path), *modules],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=log,
            cwd="/",
            # Pass only the variables that Python or glibc reads at startup, and none that must be hidden from a
            # submission.
            env={
                "MALLOC_ARENA_MAX": "2",
                "HOME": str(folder),
                "LANG": UTF8_LOCALE,
                **{name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ},
                **(environment or {}),
            },
            start_new_session=True,
        )
    with process:
        try:
            wait_until(
                lambda: path.exists() or process.poll() is not None, START_TIMEOUT_SECONDS, poll_seconds=0.01
            )
            yield path if path.exists() else None
        finally:
            process.kill()  # it has nothing to clean up, and may still be loading its modules
