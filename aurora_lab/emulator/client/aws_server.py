"""A server that loads the AWS CLI once and forks it for each call, so that a call takes 0.1 s instead of 0.5 s.

Each call runs the AWS CLI's own code in a new process, with the caller's arguments, environment, working directory,
standard streams and signals. `aws_client.py` replaces the `aws` command. That client runs the CLI directly if this
server is unreachable or can't handle a call. The server is for one user: the permissions of the socket's folder control
access.
"""

import atexit
import contextlib
import functools
import locale
import os
import select
import signal
import socket
import sys
import tempfile
import time
import traceback
from dataclasses import dataclass, field
from importlib import resources
from pathlib import Path
from types import ModuleType
from typing import Any

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.launchers import DEFAULT_PROFILE_SECTION, PLUGINS_SECTION

LAB_CONFIG = f"{PLUGINS_SECTION}\n{DEFAULT_PROFILE_SECTION}"
"""The AWS config file that a learner has. Without its plugin, some calls would go to AWS."""
BACKLOG = 64
MAX_REQUEST_BYTES = 4 << 20
READ_TIMEOUT_SECONDS = 5.0
IDLE_SECONDS = 600.0
MAX_SHEBANG_LENGTH = 200
"""Some systems truncate a longer shebang line."""
LENGTH_PREFIX_BYTES = 12
CONFIG_FILE_VARIABLES = ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE")
PROFILE_VARIABLES = ("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
PASSED_FD_COUNT = 4
"""The caller's stdin, stdout, stderr and working directory."""


@dataclass(frozen=True, slots=True)
class CliRequest:
    """One invocation of `aws`, as sent by the client."""

    umask: int
    arguments: list[str]
    environment: dict[str, str]

    @classmethod
    def read(cls, connection: socket.socket) -> CliRequest:
        """Read a length prefix followed by NUL-separated fields. Raise OSError or ValueError."""
        size = int(_recv_exactly(connection, LENGTH_PREFIX_BYTES))
        if not 0 < size <= MAX_REQUEST_BYTES:
            raise ValueError("the request length is out of range")
        umask, count, *fields = _recv_exactly(connection, size).split(b"\0")
        variables = (item.partition(b"=") for item in fields[int(count) :])
        return cls(
            int(umask),
            [os.fsdecode(item) for item in fields[: int(count)]],
            {os.fsdecode(name): os.fsdecode(value) for name, _, value in variables},
        )


@dataclass(frozen=True, slots=True)
class LoadedCli:
    """The AWS CLI's modules, kept out of `sys.modules` because its bundled botocore conflicts with boto3's."""

    modules: dict[str, ModuleType]
    finders: list[Any]
    driver: Any
    """A prebuilt driver with the RDS service model loaded, for calls with the lab's config file."""

    def run(self, environment: Environment) -> int:
        """Activate the AWS CLI's modules in this process, run it, and return the exit code."""
        _pop_aws_modules()
        sys.modules.update(self.modules)
        sys.meta_path[:] = self.finders
        # The CLI sets this variable when it is imported.
        os.environ["AWS_DATA_PATH"] = str(Path(str(sys.modules["awscli"].__file__)).parent / "data")
        driver_module: Any = sys.modules["awscli.clidriver"]
        if _has_lab_config(environment):
            driver_module.create_clidriver = lambda: self.driver
        return int(driver_module.main())


@functools.cache
def load_cli() -> LoadedCli:
    """Import the AWS CLI and preload what RDS calls need, leaving this process's modules and environment unchanged."""
    saved_modules = _pop_aws_modules()
    finders = list(sys.meta_path)
    environment = dict(os.environ)
    try:
        from awscli import clidriver  # type: ignore[import-untyped]  # noqa: PLC0415 - with its own botocore

        with tempfile.NamedTemporaryFile("w", buffering=1) as config:
            config.write(LAB_CONFIG)
            os.environ.update(dict.fromkeys(CONFIG_FILE_VARIABLES, config.name))
            driver = clidriver.create_clidriver()
        driver._get_command_table()["rds"]._get_command_table()
        loader = driver.session.get_component("data_loader")
        loader.load_data_with_path("endpoints")
        for kind in ("service-2", "waiters-2", "paginators-1", "endpoint-rule-set-1"):
            loader.load_service_model("rds", kind)
        warm_up_session(driver.session)
        return LoadedCli(_pop_aws_modules(), list(sys.meta_path), driver)
    finally:
        _pop_aws_modules()
        sys.modules.update(saved_modules)
        sys.meta_path[:] = finders
        os.environ.clear()
        os.environ.update(environment)


def _has_lab_config(environment: Environment) -> bool:
    """Return whether the AWS CLI's settings are the ones with which the prebuilt driver was made."""
    if any(name in environment for name in PROFILE_VARIABLES):
        return False
    try:
        return all(Path(environment[name]).read_text() == LAB_CONFIG for name in CONFIG_FILE_VARIABLES)
    except KeyError, OSError, ValueError:
        return False


def _pop_aws_modules() -> dict[str, ModuleType]:
    """Remove the AWS CLI's own modules from `sys.modules`, and return them."""
    names = [
        name
        for name in sys.modules
        if name.partition(".")[0] in ("awscli", "botocore", "s3transfer", "boto3")
    ]
    return {name: sys.modules.pop(name) for name in names}


def install_client(folder: Path, socket_file: Path, aws: Path) -> None:
    """Write an `aws` script into `folder` that calls the server and falls back to the AWS CLI at `aws`."""
    shebang = f"#!{sys.executable} -IS"
    # On macOS, system libraries may crash in a forked process.
    if (
        sys.platform != "linux"
        or len(shebang) > MAX_SHEBANG_LENGTH
        or " " in sys.executable
        or not aws.exists()
    ):
        return
    source = (
        resources.files("aurora_lab.emulator.client").joinpath("aws_client.py").read_text(encoding="utf-8")
    )
    program = folder / "aws"
    main_call = f"main({str(socket_file)!r}, {str(aws)!r})"
    program.write_text(f"{shebang}\n{source}\n\n{main_call}\n", encoding="utf-8")
    program.chmod(0o755)


def listen(path: Path) -> socket.socket:
    """Return a socket for `serve`, on which calls can already wait. Raise OSError."""
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(path))
    listener.listen(BACKLOG)
    return listener


def serve(listener: socket.socket) -> None:
    """Fork a process for each call, forward the caller's signals to it, and send back its exit code.

    Return once the parent has exited, or to free the memory if no call has come for a while.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    parent, used_at = os.getppid(), time.monotonic()
    connections: dict[socket.socket, int] = {}
    exit_pipes: dict[int, socket.socket] = {}
    while connections or (os.getppid() == parent and time.monotonic() < used_at + IDLE_SECONDS):
        watched: list[socket.socket | int] = [listener, *connections, *exit_pipes]
        ready, _, _ = select.select(watched, [], [], 1)
        for item in ready:
            used_at = time.monotonic()
            if item is listener:
                load_cli()
                connection, _ = listener.accept()
                with contextlib.suppress(OSError, ValueError):
                    pid, exit_pipe = _fork_call(connection, [listener, *connections], list(exit_pipes))
                    connections[connection] = pid
                    exit_pipes[exit_pipe] = connection
                    continue
                connection.close()
            elif isinstance(item, int):
                connection = exit_pipes.pop(item)
                os.close(item)
                _send_exit_code(connection, connections.pop(connection))
            elif item in connections:
                _forward_signals(item, connections[item])


def _fork_call(
    connection: socket.socket, inherited_sockets: list[socket.socket], inherited_fds: list[int]
) -> tuple[int, int]:
    """Read a request, and fork a process for it. Raise OSError or ValueError.

    Return the pid, and a pipe that closes when the process exits. conda-forge's Python lacks `os.pidfd_open`.
    """
    connection.settimeout(READ_TIMEOUT_SECONDS)
    _, caller_fds, _, _ = socket.recv_fds(connection, 1, PASSED_FD_COUNT)
    try:
        if len(caller_fds) != PASSED_FD_COUNT:
            raise ValueError("the request lacks file descriptors")
        request = CliRequest.read(connection)
        # After this acknowledgement the client no longer falls back, so the call never runs twice.
        connection.sendall(b"+")
        connection.settimeout(None)
        exit_pipe, child_end = os.pipe()
        pid = os.fork()
        if pid == 0:
            for other in (*inherited_sockets, connection):
                other.close()
            for fd in inherited_fds:
                os.close(fd)
            _run_cli_and_exit(request, caller_fds)
        os.close(child_end)
    finally:
        for fd in caller_fds:
            os.close(fd)
    return pid, exit_pipe


def _recv_exactly(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        chunk = connection.recv(size - len(data))
        if not chunk:
            raise ValueError("the client closed the connection")
        data += chunk
    return data


def _run_cli_and_exit(request: CliRequest, caller_fds: list[int]) -> None:
    code = 255
    atexit._clear()  # They are the server's.
    try:
        code = _run_cli_as_caller(request, caller_fds)
    except SystemExit as error:
        code = error.code if isinstance(error.code, int) else int(error.code is not None)
    except BaseException:
        traceback.print_exc()
    finally:
        atexit._run_exitfuncs()
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        os._exit(code)


def _run_cli_as_caller(request: CliRequest, caller_fds: list[int]) -> int:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number, fd in enumerate(caller_fds[:3]):
        os.dup2(fd, number)
    os.fchdir(caller_fds[3])
    os.umask(request.umask)
    os.environ.clear()
    os.environ.update(request.environment)
    time.tzset()
    tempfile.tempdir = None
    with contextlib.suppress(OSError):
        Path("/proc/self/comm").write_text("aws")
    sys.argv = ["aws", *request.arguments]
    _reopen_standard_streams()
    return load_cli().run(request.environment)


def _reopen_standard_streams() -> None:
    """Recreate sys.stdin, sys.stdout and sys.stderr for the new descriptors, as Python does at startup."""
    with contextlib.suppress(locale.Error):
        locale.setlocale(locale.LC_CTYPE, "")
    sys.stdin = os.fdopen(0, "r", encoding="utf-8", errors="surrogateescape", closefd=False)
    buffering = 1 if os.environ.get("PYTHONUNBUFFERED") else -1
    sys.stdout = os.fdopen(1, "w", buffering, encoding="utf-8", errors="surrogateescape", closefd=False)
    sys.stderr = os.fdopen(2, "w", 1, encoding="utf-8", errors="backslashreplace", closefd=False)


def _forward_signals(connection: socket.socket, pid: int) -> None:
    """Forward the caller's signals to the process. Kill the process if the caller has disconnected."""
    try:
        signums = connection.recv(16)
    except OSError:
        signums = b""
    for signum in signums or bytes([signal.SIGKILL]):
        with contextlib.suppress(OSError, ValueError):
            os.kill(pid, signum)


def _send_exit_code(connection: socket.socket, pid: int) -> None:
    _, status = os.waitpid(pid, 0)
    with contextlib.suppress(OSError):
        connection.sendall(b"%d\n" % os.waitstatus_to_exitcode(status))
    connection.close()


@dataclass(frozen=True, slots=True)
class _StubResponse:
    """The attributes of an HTTP response that botocore reads."""

    status_code: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    content: bytes = b"<DescribeDBClustersResponse><DescribeDBClustersResult/></DescribeDBClustersResponse>"


def warm_up_session(session: Any) -> None:
    """Fill the caches of a botocore session with a stubbed RDS call, so that forked processes inherit them.

    The session may also come from the AWS CLI's bundled botocore.
    """
    client = session.create_client(
        "rds", region_name="us-east-1", aws_access_key_id="nobody", aws_secret_access_key="nothing"
    )
    client.meta.events.register_first("before-send", lambda **_: _StubResponse())
    client.describe_db_clusters()


if __name__ == "__main__":
    serve(socket.socket(fileno=0))
