"""A process that has loaded what regions and kernels need, and forks them: each starts in a tenth of the time.

`python -m aurora_lab.grader.forkserver SOCKET [MODULE …]`, with next to nothing in its environment; it loads
the modules, too: a class's hub has each learner's JupyterLab forked that way. It runs no learner's code and never
learns what it is asked: each connection is read by a child, so that no child finds in its memory what an earlier one
was told. A child is asked for by one JSON object a line, with files sent along:

    {"keep": SPEC}                                        a confined kernel; file: for errors
    {"region": […], "environment": {…}, "folder": HOME,   a region; files: for its output, for errors
     "memory": BYTES}
    {"program": [MODULE, …], "environment": {…},          MODULE's main(…); files: for its output, for errors
     "folder": FOLDER, "ends_with_server": false}

It answers with its process id, and at its end with its exit code, each on a line. A kernel ends when its connection
does, a region with the server, the server with its standard input: whoever grades may be killed, and nothing stays.
A program goes on until it is told to end, unless it is asked to end with the server.
"""

from __future__ import annotations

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

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.orphans import kill_orphans
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.grader import confine

BACKLOG = 64
LONGEST_REQUEST = 1 << 20
READ_SECONDS = 10.0
CALM = 20_000
"""New objects until a child looks for garbage. Python's own 700 are for heaps that begin small."""
NEEDED = (
    *(
        "aurora_lab.emulator.controlplane.daemon",
        "aurora_lab.emulator.controlplane.api.application",
        "aurora_lab.emulator.controlplane.api.server",
        "aurora_lab.emulator.client.client",
    ),
    *(
        "aurora_lab.emulator.controlplane.lab_api.api",
        "aurora_lab.emulator.controlplane.rds.provider",
        "aurora_lab.emulator.runtime.embedded",
    ),
    *(
        "aurora_lab.emulator.controlplane.interfaces",
        "aurora_lab.emulator.controlplane.moto.mount",
        "aurora_lab.emulator.endpoints.signing",
    ),
    *(
        "aurora_lab.course.lab",
        "aurora_lab.grader.kernel_process",
        "aurora_lab.grader.paced_output",
    ),
    *("ipykernel.kernelapp", "ipykernel.debugger", "IPython.core.completerlib", "tornado.platform.asyncio"),
    *("IPython.core.debugger", "IPython.extensions.storemagic", "IPython.core.magics.script"),
    *("IPython.core.oinspect", "pexpect", "boto3", "psycopg"),
)
Request = dict[str, Any]

# Puts this process's memory into huge pages, so that its children fork and end in a third of the time.
#
# A fork copies the table of all the parent's pages, and the child releases each page when it ends: 150 MB in pages of
# 4 KB are 40,000. A child that writes to a huge page still copies only 4 KB of it.

HUGE = 2 << 20
COLLAPSE = 25
"""MADV_COLLAPSE, which Linux has since 6.1. Python's mmap can advise on memory of its own only."""


class NotSingleError(Exception):
    """A loaded module has started a thread, whose copy in a child would hang forever."""


def load(more: Sequence[str] = ()) -> None:
    """Import what children need, and call `load_more` in modules that have it. Raises NotSingleError."""
    gc.disable()  # nearly all that is made from here on stays
    modules = [importlib.import_module(name) for name in (*NEEDED, *more)]
    from aurora_lab.emulator.controlplane import release  # noqa: PLC0415
    from aurora_lab.emulator.controlplane.api.codec.select import select_codec  # noqa: PLC0415
    from aurora_lab.emulator.controlplane.api.models import paginator_configs  # noqa: PLC0415
    from aurora_lab.emulator.runtime.binaries import find_binaries  # noqa: PLC0415

    select_codec("rds")
    paginator_configs("rds")
    release.release_version()  # of the code loaded now, even if the files change later
    release.region_code_digest()
    with contextlib.suppress(RuntimeUnavailableError):
        find_binaries()
    for module in modules:
        if (load_more := getattr(module, "load_more", None)) is not None:
            load_more()
    if len(list(Path("/proc/self/task").iterdir())) != 1:
        raise NotSingleError("what the fork server loads has started a thread")
    gc.freeze()  # a collection in a child must not copy all this memory
    gc.set_threshold(CALM)
    gc.enable()
    use_huge_pages()


def serve(listener: socket.socket) -> None:
    """Fork a child for each connection, until standard input ends. In a child: does not return."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody waits for them
    server = os.getpid()
    while True:
        ready, _, _ = select.select([listener, sys.stdin.fileno()], [], [])
        if listener not in ready:
            return
        connection, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            _leave(connection, server)
        connection.close()


def _leave(connection: socket.socket, server: int) -> None:
    """Do a child's work and exit, without Python's cleanup of all loaded modules.

    That would write to every page of their memory, and often take longer than the work itself.
    """
    code = 1
    try:
        code = _exit_code(lambda: sys.exit(_child(connection, server)))
    except BaseException:
        traceback.print_exc()
    finally:
        # What Python does before it takes things apart, as in children of multiprocessing: threads are waited for, and
        # those of a pool are told to end.
        threading._shutdown()  # type: ignore[attr-defined]
        with contextlib.suppress(Exception):
            atexit._run_exitfuncs()
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        os._exit(code)


def _child(connection: socket.socket, server: int) -> int:
    """Handle the request on a connection; returns the exit code."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.setsid()
    connection.settimeout(READ_SECONDS)
    _, files, _, _ = socket.recv_fds(connection, 1, 2)
    request = _read(connection)
    connection.settimeout(None)
    with Path(os.devnull).open("rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    for number, file in zip((1, 2) if len(files) == 2 else (2,), files, strict=True):
        os.dup2(file, number)
        os.close(file)
    tempfile.tempdir = None
    connection.sendall(b"%d\n" % os.getpid())
    code = 1
    try:
        if "keep" in request:
            code = _keep(request, connection)
        elif "program" in request:
            code = _program(request, server)
        else:
            code = _region(request, server)
    except Exception:
        traceback.print_exc()  # before the exit code: whoever reads that looks for the reason at once
        sys.stderr.flush()
    finally:
        with contextlib.suppress(OSError):
            connection.sendall(b"%d\n" % code)
    return code


def _read(connection: socket.socket) -> Request:
    text = b""
    while not text.endswith(b"\n"):
        piece = connection.recv(1 << 16)
        if not piece or len(text) > LONGEST_REQUEST:
            raise ValueError("the request is not complete")
        text += piece
    return dict(json.loads(text))


def _keep(request: Request, connection: socket.socket) -> int:
    _name("aurora-keeper")
    spec: confine.Spec = json.loads(Path(request["keep"]).read_text())
    return confine.keep(spec, connection.fileno(), _as_module(spec["command"]))


def _region(request: Request, server: int) -> int:
    from aurora_lab.emulator.controlplane import daemon  # noqa: PLC0415

    _name("aurora-region")
    _enter(request["environment"])
    os.chdir(request["folder"])
    if request["memory"] and os.geteuid() == 0:
        hold_in_memory(Home(Path(request["folder"])).data, request["memory"])
    _end_with(server)
    try:
        return daemon.main(request["region"])
    finally:
        # A region stops only the servers of its instances, and whoever would clean up after it may have been killed.
        kill_orphans(Home(Path(request["folder"])).data)


def _program(request: Request, server: int) -> int:
    module, *arguments = request["program"]
    _name(module.rpartition(".")[2])
    _enter(request["environment"])
    os.chdir(request["folder"])
    if request.get("ends_with_server"):
        _end_with(server)
    sys.argv = [module, *arguments]
    try:
        return _exit_code(lambda: sys.exit(importlib.import_module(module).main(arguments)))
    finally:
        sys.stdout.flush()  # whoever reads its output does so when the exit code has come


def _end_with(server: int) -> None:
    """Have this process told to stop, cleanly, when `server` has been killed and nobody else would."""
    confine.prctl(confine.PDEATHSIG, signal.SIGTERM)
    if os.getppid() != server:
        sys.exit(1)


def hold_in_memory(folder: Path, size: int) -> None:
    """Keep a folder in memory, for this process and its children only. It's gone with the last of them.

    At most `size` bytes fit, so that no submission fills the machine. If mounts aren't allowed, it stays on disk.
    """
    folder.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(OSError):
        confine.own_mounts()
        confine.mount_memory(str(folder), size)


def _as_module(command: list[str]) -> confine.Run | None:
    """How to run `python -P -m MODULE …` without another Python; None for any other command."""
    if command[:3] != [sys.executable, "-P", "-m"]:
        return None
    name, arguments = command[3], command[4:]

    def run(spec: confine.Spec) -> int:
        _name("aurora-kernel")
        _enter(spec["environment"])
        sys.argv = [name, *arguments]
        return _exit_code(lambda: importlib.import_module(name).main(arguments))

    return run


def _name(name: str) -> None:
    """Set the name that `ps` and `top` show for this process. Its command line is still the fork server's."""
    with contextlib.suppress(OSError):
        Path("/proc/self/comm").write_text(name)


def _enter(environment: dict[str, str]) -> None:
    """Replace the environment, as if this process had started with it."""
    os.environ.clear()
    os.environ.update(environment)
    sys.dont_write_bytecode = "PYTHONDONTWRITEBYTECODE" in environment
    time.tzset()


def _exit_code(work: Callable[[], object]) -> int:
    try:
        work()
    except SystemExit as error:
        return error.code if isinstance(error.code, int) else int(error.code is not None)
    return 0


def main() -> int:
    path = Path(sys.argv[1])
    with socket.socket(socket.AF_UNIX) as listener:
        # Whoever is early waits until all is loaded.
        listener.bind(f"{path}.new")
        listener.listen(BACKLOG)
        Path(f"{path}.new").rename(path)
        load(sys.argv[2:])
        serve(listener)
    return 0


def use_huge_pages() -> None:
    """Convert the memory that this process has written so far, if the system can."""
    advise = ctypes.CDLL(None).madvise
    advise.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
    for line in Path("/proc/self/maps").read_text().splitlines():
        addresses, rights, _, _, _, *of = line.split()
        if rights != "rw-p" or of not in ([], ["[heap]"]):
            continue
        begin, end = (int(each, 16) for each in addresses.split("-"))
        begin, end = -(-begin // HUGE) * HUGE, end // HUGE * HUGE
        if begin < end:
            advise(begin, end - begin, COLLAPSE)


if __name__ == "__main__":
    main()
    # All that is loaded goes at once. Python would take it apart first, and whoever started this waits for its end.
    os._exit(0)
