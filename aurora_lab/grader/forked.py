"""Ask the fork server (`forkserver.py`) for children; start one, and make what many gradings share."""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

import psutil

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import DEFAULT_REGION
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.certificates import create_shared_ca
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.environment import PYTHON_COMMAND, UTF8_LOCALE, isolated_environment
from aurora_lab.emulator.runtime.select import select_runtime
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_until

PASSED_ON = ("TZ",)
"""Variables that Python reads when it starts, so children can't get them later."""
REGION_BYTES = 2 << 30
"""The limit for a graded region's data in memory. Lesson 09, which loads a table several times, needs half of it while
the base of its volume is renewed."""
ROOM_BYTES = 4 * REGION_BYTES
"""Memory that must be free for that."""
TEMPLATES = "templates"
START_SECONDS = 60.0
LOOK_SECONDS = 1.0
"""How often to look how busy the machine is."""
END_SECONDS = 10.0
Request = dict[str, Any]
"""A request for a child; see forkserver.py."""


class NoServerError(Exception):
    """The fork server is not there, or did not do what it was asked for."""


class Child:
    """A child of the fork server. Only one thread at a time may use it."""

    def __init__(self, server: Path, request: Mapping[str, Any], files: Sequence[int]) -> None:
        """Raises NoServerError."""
        self._connection = socket.socket(socket.AF_UNIX)
        self._connection.settimeout(LOOK_SECONDS)
        self._said = b""
        self._code: int | None = None
        try:
            self._connection.connect(str(server))
            socket.send_fds(self._connection, [b"1"], list(files))
            self._connection.sendall(json.dumps(request).encode() + b"\n")
            self.pid = self._first_line()
        except (OSError, ValueError) as error:
            self._connection.close()
            raise NoServerError(str(error)) from error

    def poll(self) -> int | None:
        """Its exit code, once it has ended."""
        return self.wait(0.0)

    def wait(self, seconds: float | None = None) -> int | None:
        """Its exit code, once it has ended, or None after `seconds`."""
        if self._code is None:
            self._connection.settimeout(seconds)
            try:
                self._code = self._line()
            except (BlockingIOError, TimeoutError):
                return None
            except (OSError, ValueError):  # it could not say
                self._code = -signal.SIGKILL
            self._connection.close()
        return self._code

    def hang_up(self) -> None:
        """Show it that we are gone, which ends a kernel."""
        with contextlib.suppress(OSError):
            self._connection.shutdown(socket.SHUT_WR)

    def let_go(self) -> None:
        """Close the connection. A region goes on without it."""
        self._connection.close()

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)

    def _first_line(self) -> int:
        """Wait for it while the server still loads its modules."""
        patience = StallTimeout(START_SECONDS)
        while True:
            try:
                return self._line()
            except TimeoutError:
                if patience.expired():
                    raise

    def _line(self) -> int:
        while b"\n" not in self._said:
            piece = self._connection.recv(32)
            if not piece:
                raise ValueError("the fork server's child has gone")
            self._said += piece
        line, _, self._said = self._said.partition(b"\n")
        return int(line)


class ForkedRegion:
    """A region's process that has just been forked."""

    def __init__(self, child: Child, stdout: IO[bytes]) -> None:
        self.stdout = stdout
        self.wait, self.kill, self.detach = child.wait, child.kill, child.let_go


@dataclass(frozen=True, slots=True)
class Shared:
    """What many gradings share. Where a part is missing, each makes its own."""

    templates: Path | None = None
    """The folder with the cluster template."""
    server: Path | None = None
    """The fork server's socket."""

    def launcher(self) -> client.Launcher | None:
        """How to start a region's process; None: as usual."""
        return _launcher(self.server, _graded) if self.server else None

    def keep(self, spec: Path, errors: IO[bytes]) -> Child | None:
        """Start a confined kernel; None if it has to be started as usual."""
        with contextlib.suppress(NoServerError):
            return Child(self.server, {"keep": str(spec)}, (errors.fileno(),)) if self.server else None
        return None


ALONE = Shared()


def as_program(server: Path) -> client.Launcher:
    """How to have the fork server start a region's process that outlives it, and keeps its data on disk.

    It copies the cluster template from the folder TEMPLATES beside the server's own folder.
    """

    templates = str(server.parent.with_name(TEMPLATES))

    def request(arguments: Sequence[str], folder: Path, environment: Mapping[str, str]) -> Request:
        command = ["aurora_lab.emulator.controlplane.daemon", *arguments, "--template-from", templates]
        return _program(command, folder, environment)

    return _launcher(server, request)


def _launcher(
    server: Path, request: Callable[[Sequence[str], Path, Mapping[str, str]], Request]
) -> client.Launcher:
    """A launcher that forks regions by the requests that `request` makes, or starts them as programs if that fails."""

    def launch(
        arguments: Sequence[str], folder: Path, environment: Mapping[str, str], errors: IO[bytes]
    ) -> client.RegionProcess:
        reading, writing = os.pipe()
        try:
            child = Child(server, request(arguments, folder, environment), (writing, errors.fileno()))
        except NoServerError:
            os.close(reading)
            return client.launch_subprocess(arguments, folder, environment, errors)
        finally:
            os.close(writing)
        return ForkedRegion(child, os.fdopen(reading, "rb"))

    return launch


def _graded(arguments: Sequence[str], folder: Path, environment: Mapping[str, str]) -> Request:
    # A container engine does not see what a process has mounted for itself.
    in_memory = "embedded" in arguments and psutil.virtual_memory().available > ROOM_BYTES
    return {
        "region": [*arguments, "--short-lived"],
        "environment": dict(environment),
        "folder": str(folder),
        "memory": REGION_BYTES if in_memory else 0,
    }


def program(
    server: Path,
    command: Sequence[str],
    folder: Path,
    environment: Mapping[str, str],
    files: tuple[int, int],
    *,
    ends_with_server: bool = False,
) -> Child:
    """Run a module's `main` in a forked process, with its output and errors in `files`. Raises NoServerError."""
    return Child(
        server, _program(command, folder, environment) | {"ends_with_server": ends_with_server}, files
    )


def _program(command: Sequence[str], folder: Path, environment: Mapping[str, str]) -> Request:
    return {"program": list(command), "environment": dict(environment), "folder": str(folder)}


@contextmanager
def sharing(runtime: str, *modules: str) -> Iterator[Shared]:
    """Make what gradings share, as far as that's possible, and remove it afterwards.

    The fork server also loads `modules`.
    """
    compile_packages()
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("class"), ignore_cleanup_errors=True
    ) as name:
        folder = Path(name)
        # The servers' user walks through it to the template when we are root.
        folder.chmod(0o755)
        with fork_server(folder / "own", *modules, environment=ownership.owner_environment()) as server:
            templates = make_template(folder / TEMPLATES, runtime)
            if templates is not None:
                create_shared_ca(templates, DEFAULT_REGION)
            yield Shared(templates, server)


def make_template(folder: Path, runtime: str) -> Path | None:
    """Make the cluster template in `folder`; None if that isn't possible."""
    try:
        found, _ = select_runtime(runtime, folder)
        try:
            with isolated_environment():
                PostgreSqlTemplate(found, folder).ensure_data_dir()
        finally:
            found.close()
    except (RuntimeUnavailableError, ToolError, ServerStartError, ClusterError, OSError):
        return None  # each region finds out for itself, and says why
    return folder


@contextmanager
def fork_server(
    folder: Path, *modules: str, environment: Mapping[str, str] | None = None
) -> Iterator[Path | None]:
    """Run the fork server in a new `folder`; yields its socket, or None if this system can't fork safely.

    It loads its modules, and `modules`, in the background. `environment` is added to its own.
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
            # What would hold from Python's start on, or glibc's; nothing that a submission must not find.
            env={
                "MALLOC_ARENA_MAX": "2",
                "HOME": str(folder),
                "LANG": UTF8_LOCALE,
                **{name: os.environ[name] for name in PASSED_ON if name in os.environ},
                **(environment or {}),
            },
            start_new_session=True,
        )
    with process:
        try:
            wait_until(lambda: path.exists() or process.poll() is not None, START_SECONDS, poll_seconds=0.01)
            yield path if path.exists() else None
        finally:
            assert process.stdin is not None
            process.stdin.close()
            try:
                process.wait(END_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()


# Compiles what kernels import. Without bytecode, each `aws` call in a kernel that may not write any would compile its
# program anew, which takes longer than the call itself.

PACKAGES = ("awscli", "botocore", "boto3", "s3transfer", "psycopg", "ipykernel", "IPython", "jupyter_client")
PLOTS = "matplotlib"
"""Too large to compile as a whole. Importing it once compiles what a plot needs, and takes two seconds."""
IMPORT_SECONDS = 60.0


def compile_packages() -> None:
    """Write missing bytecode, if that's allowed."""
    # Not by `compileall` in this process: the pool that it makes would outlive it if it's killed.
    compiling = [
        ownership.popen(
            [*PYTHON_COMMAND, "-m", "compileall", "-qq", str(folder)],
            stdin=subprocess.DEVNULL,
        )
        for name in PACKAGES
        if (folder := _without_bytecode(name)) is not None
    ]
    try:
        for process in compiling:
            process.wait()
    finally:
        for process in compiling:
            process.kill()
    if _without_bytecode(PLOTS) is not None:
        environment = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
        # A slower machine compiles it in each kernel, as before.
        with contextlib.suppress(subprocess.TimeoutExpired):
            subprocess.run(
                [*PYTHON_COMMAND, "-c", f"import {PLOTS}.pyplot"],
                env=environment,
                capture_output=True,
                timeout=IMPORT_SECONDS,
                check=False,
            )


def _without_bytecode(name: str) -> Path | None:
    """The folder of a package, or None if it has bytecode."""
    spec = importlib.util.find_spec(name)
    if spec is None or spec.origin is None:
        return None
    folder = Path(spec.origin).parent
    return None if any((folder / "__pycache__").glob("*.pyc")) else folder
