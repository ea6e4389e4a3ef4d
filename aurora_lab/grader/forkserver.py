"""The fork server: preloads the modules of regions and kernels, and forks these processes ten times faster than they
would start.

Run it as `python -m aurora_lab.grader.forkserver SOCKET [MODULE …]` with a minimal environment. It also preloads the
named modules, which is how a class's hub forks each learner's JupyterLab. The server runs no learner code and never
reads a request. The forked child reads it, so that no child finds an earlier request in its memory.

A request is one line of JSON, sent with file descriptors:

    {"keep": SPEC}                                        a sandboxed kernel; descriptor: stderr
    {"region": [MODULE, …], "environment": {…},           a region; descriptors: stdout, stderr
     "folder": HOME, "memory": BYTES}
    {"program": [MODULE, …], "environment": {…},          MODULE's main(…); descriptors: stdout, stderr
     "folder": FOLDER, "ends_with_server": false}

The child replies with a line that has its pid, and later with a line that has its exit code.

A kernel exits when its connection closes, a region when the server exits, and the server when its standard input
closes. So nothing is left behind if the grader is killed. A program runs until it is stopped, unless
`ends_with_server` is set.
"""

import atexit
import contextlib
import ctypes
import gc
import importlib
import json
import os
import select
import signal
import socket
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.orphans import kill_orphans
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.grader.sandbox import supervisor
lazy from aurora_lab.emulator.controlplane import release
lazy from aurora_lab.emulator.controlplane.api.codec.select import select_codec
lazy from aurora_lab.emulator.controlplane.api.models import paginator_configs
lazy from aurora_lab.emulator.runtime.binaries import find_binaries

BACKLOG = 64
MAX_REQUEST_BYTES = 1 << 20
READ_TIMEOUT_SECONDS = 10.0
GC_THRESHOLD = 20_000
"""Allocations between garbage collections in a child. Python's default of 700 suits heaps that start small."""
PRELOADED_MODULES = (
    "aurora_lab.emulator.controlplane.daemon",
    "aurora_lab.emulator.controlplane.api.application",
    "aurora_lab.emulator.controlplane.api.server",
    "aurora_lab.emulator.client.client",
    "aurora_lab.emulator.controlplane.lab_api.api",
    "aurora_lab.emulator.controlplane.rds_api.provider",
    "aurora_lab.emulator.runtime.embedded",
    "aurora_lab.emulator.controlplane.interfaces",
    "aurora_lab.emulator.controlplane.moto.mount",
    "aurora_lab.emulator.endpoints.signing",
    "aurora_lab.course.lab",
    "aurora_lab.grader.kernel_process",
    "aurora_lab.grader.paced_output",
    "ipykernel.kernelapp",
    "ipykernel.debugger",
    "IPython.core.completerlib",
    "tornado.platform.asyncio",
    "IPython.core.debugger",
    "IPython.extensions.storemagic",
    "IPython.core.magics.script",
    "IPython.core.oinspect",
    "pexpect",
    "boto3",
    "psycopg",
)
Request = dict[str, Any]

HUGE_PAGE_BYTES = 2 << 20
MADV_COLLAPSE = 25
"""Available since Linux 6.1. We call madvise through ctypes, because Python's `mmap.madvise` works only on `mmap`
objects.
"""


class NotSingleThreadedError(Exception):
    """A preloaded module has started a thread, which could deadlock a forked child."""


def preload_modules(extra_modules: Sequence[str] = ()) -> None:
    """Import what children need, and call `preload` in each module that defines it.

    Raise NotSingleThreadedError if that starts a thread.
    """
    gc.disable()  # nearly all objects created from here on are permanent
    modules = [importlib.import_module(name) for name in (*PRELOADED_MODULES, *extra_modules)]
    select_codec("rds")
    paginator_configs("rds")
    release.release_version()  # cache the version of the loaded code, in case the files change later
    release.region_code_digest()
    with contextlib.suppress(RuntimeUnavailableError):
        find_binaries()
    for module in modules:
        if (hook := getattr(module, "preload", None)) is not None:
            hook()
    if len(list(Path("/proc/self/task").iterdir())) != 1:
        raise NotSingleThreadedError("a module that the fork server preloads has started a thread")
    gc.freeze()  # otherwise, garbage collection in a child would trigger copy-on-write of all this memory
    gc.set_threshold(GC_THRESHOLD)
    gc.enable()
    use_huge_pages()


def serve(listener: socket.socket) -> None:
    """Fork a child for each connection until standard input closes. Only the parent returns."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # reap children automatically
    server_pid = os.getpid()
    while True:
        ready, _, _ = select.select([listener, sys.stdin.fileno()], [], [])
        if listener not in ready:
            return
        connection, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            _run_child_and_exit(connection, server_pid)
        connection.close()


def _run_child_and_exit(connection: socket.socket, server_pid: int) -> None:
    """Handle the request and exit without finalizing the interpreter.

    Finalization writes to every page of the loaded modules, which often takes longer than the request itself.
    """
    code = 1
    try:
        code = _capture_exit_code(lambda: sys.exit(_handle_request(connection, server_pid)))
    except BaseException:
        traceback.print_exc()
    finally:
        # Run only the first steps of shutdown, as multiprocessing's children do: stop thread pools and join threads.
        threading._shutdown()  # type: ignore[attr-defined]
        with contextlib.suppress(Exception):
            atexit._run_exitfuncs()
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        os._exit(code)


def _handle_request(connection: socket.socket, server_pid: int) -> int:
    """Run the request on `connection` and return the exit code."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.setsid()
    connection.settimeout(READ_TIMEOUT_SECONDS)
    _, fds, _, _ = socket.recv_fds(connection, 1, 2)
    request = _read_request(connection)
    connection.settimeout(None)
    with Path(os.devnull).open("rb") as devnull:
        os.dup2(devnull.fileno(), 0)
    for number, fd in zip((1, 2) if len(fds) == 2 else (2,), fds, strict=True):
        os.dup2(fd, number)
        os.close(fd)
    tempfile.tempdir = None
    connection.sendall(b"%d\n" % os.getpid())
    code = 1
    try:
        if "keep" in request:
            code = _run_kernel(request, connection)
        elif "program" in request:
            code = _run_program(request, server_pid)
        else:
            code = _run_region(request, server_pid)
    except Exception:
        traceback.print_exc()  # print first: the client reads stderr as soon as it has the exit code
        sys.stderr.flush()
    finally:
        with contextlib.suppress(OSError):
            connection.sendall(b"%d\n" % code)
    return code


def _read_request(connection: socket.socket) -> Request:
    data = b""
    while not data.endswith(b"\n"):
        chunk = connection.recv(1 << 16)
        if not chunk or len(data) > MAX_REQUEST_BYTES:
            raise ValueError("the request is truncated or too large")
        data += chunk
    return dict(json.loads(data))


def _run_kernel(request: Request, connection: socket.socket) -> int:
    _set_process_name("aurora-keeper")
    spec: supervisor.Spec = json.loads(Path(request["keep"]).read_text())
    return supervisor.supervise(spec, connection.fileno(), _in_process_entry_point(spec["command"]))


def _run_region(request: Request, server_pid: int) -> int:
    module, *arguments = request["region"]
    _set_process_name("aurora-region")
    _replace_environment(request["environment"])
    os.chdir(request["folder"])
    if request["memory"] and os.geteuid() == 0:
        mount_private_tmpfs(Home(Path(request["folder"])).data, request["memory"])
    _exit_with_server(server_pid)
    try:
        return int(importlib.import_module(module).main(arguments))
    finally:
        # A region stops only its instances' servers. The grader normally kills the other servers, but it may have
        # died.
        kill_orphans(Home(Path(request["folder"])).data)


def _run_program(request: Request, server_pid: int) -> int:
    module, *arguments = request["program"]
    _set_process_name(module.rpartition(".")[2])
    _replace_environment(request["environment"])
    os.chdir(request["folder"])
    if request.get("ends_with_server"):
        _exit_with_server(server_pid)
    sys.argv = [module, *arguments]
    try:
        return _capture_exit_code(lambda: sys.exit(importlib.import_module(module).main(arguments)))
    finally:
        sys.stdout.flush()  # the client reads the output as soon as it has the exit code


def _exit_with_server(server_pid: int) -> None:
    """Request SIGTERM when the fork server dies, so that this process stops even if the server is killed."""
    supervisor.prctl(supervisor.PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() != server_pid:
        sys.exit(1)


def mount_private_tmpfs(folder: Path, size: int) -> None:
    """Mount a tmpfs on `folder` that only this process and its children see. It is freed when they exit.

    It holds at most `size` bytes, so that no submission can exhaust memory. If mounting is denied, the folder stays
    on disk.
    """
    folder.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(OSError):
        supervisor.unshare_mounts()
        supervisor.mount_tmpfs(str(folder), size)


def _in_process_entry_point(command: list[str]) -> supervisor.EntryPoint | None:
    """Return a function that runs `python -P -m MODULE …` in this process, or None for any other command."""
    if command[:3] != [sys.executable, "-P", "-m"]:
        return None
    name = command[3]
    arguments = command[4:]

    def run(spec: supervisor.Spec) -> int:
        _set_process_name("aurora-kernel")
        _replace_environment(spec["environment"])
        sys.argv = [name, *arguments]
        return _capture_exit_code(lambda: importlib.import_module(name).main(arguments))

    return run


def _set_process_name(name: str) -> None:
    """Set the name that `ps` and `top` show for this process. Its command line is still the fork server's."""
    with contextlib.suppress(OSError):
        Path("/proc/self/comm").write_text(name)


def _replace_environment(environment: dict[str, str]) -> None:
    """Replace the environment, as if this process had started with it."""
    os.environ.clear()
    os.environ.update(environment)
    sys.dont_write_bytecode = "PYTHONDONTWRITEBYTECODE" in environment
    time.tzset()


def _capture_exit_code(function: Callable[[], object]) -> int:
    try:
        function()
    except SystemExit as error:
        return error.code if isinstance(error.code, int) else int(error.code is not None)
    return 0


def main() -> int:
    path = Path(sys.argv[1])
    with socket.socket(socket.AF_UNIX) as listener:
        # Listen first, so that early clients wait in the backlog until loading is done.
        listener.bind(f"{path}.new")
        listener.listen(BACKLOG)
        Path(f"{path}.new").rename(path)
        preload_modules(sys.argv[2:])
        serve(listener)
    return 0


def use_huge_pages() -> None:
    """Collapse this process's anonymous memory into huge pages, if the system supports that.

    Children then fork and exit in a third of the time. A fork copies the parent's page table, and an exiting child
    releases each page: 150 MB is 40,000 pages of 4 KB. A child that writes to a huge page still copies only 4 KB.
    """
    madvise = ctypes.CDLL(None).madvise
    madvise.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
    for line in Path("/proc/self/maps").read_text().splitlines():
        addresses, permissions, _, _, _, *pathname = line.split()
        if permissions != "rw-p" or pathname not in ([], ["[heap]"]):
            continue
        begin, end = (int(address, 16) for address in addresses.split("-"))
        begin = -(-begin // HUGE_PAGE_BYTES) * HUGE_PAGE_BYTES
        end = end // HUGE_PAGE_BYTES * HUGE_PAGE_BYTES
        if begin < end:
            madvise(begin, end - begin, MADV_COLLAPSE)


if __name__ == "__main__":
    main()
    # Skip the slow interpreter shutdown, because the parent waits for this process to exit.
    os._exit(0)
