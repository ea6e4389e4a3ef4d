"""Loads `peer_check.c` into a database server, so that other users of the machine can't connect to its own port.

Libraries for Linux and macOS are checked in next to it, and `runtime/rebuild.py` rebuilds them. A loader may ignore a
library without an error, so each is tested inside the server's program before it is relied on.
"""

import os
import platform
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime import package_cache

FOLDER = Path(__file__).parent
SELF_TEST_VARIABLE = "PEER_CHECK_SELF_TEST"
SELF_TEST_PASSED = 77
"""The exit status of a program in which the library works."""

_library_by_program: dict[str, Path] = {}


def with_peer_check(
    program: str, uid: int, environment: Environment, popen: Callable[..., subprocess.Popen[Any]]
) -> dict[str, str] | None:
    """Return an environment in which `program` refuses other users, or None if there is none. Raise OSError.

    `popen` starts the program with `--version` as the user `uid`, and takes the options of `subprocess.Popen`.
    """
    if program not in _library_by_program:
        # The program may be of another architecture than Python, as with Rosetta.
        for library in sorted(FOLDER.glob("*.so"), key=_mismatch):
            if _passes_self_test(popen, _preloading(library, environment) | {SELF_TEST_VARIABLE: str(uid)}):
                _library_by_program[program] = library
                break
        else:
            return None
    return _preloading(_library_by_program[program], environment)


def _mismatch(library: Path) -> tuple[bool, bool]:
    return sys.platform not in library.name, platform.machine() not in library.name


def _preloading(library: Path, environment: Environment) -> dict[str, str]:
    if os.geteuid() == 0:  # The server user may be unable to reach this package.
        copy = package_cache.packages_folder() / library.name
        package_cache.create_parent_folders(copy)
        write_atomically(copy, library.read_bytes(), mode=0o644)
        library = copy
    # LD_PRELOAD can't hold a path with a space.
    variables = {"LD_PRELOAD": library.name, "LD_LIBRARY_PATH": str(library.parent)}
    if "darwin" in library.name:
        variables = {"DYLD_INSERT_LIBRARIES": str(library)}
    joined = {name: f"{environment.get(name, '')}:{value}".lstrip(":") for name, value in variables.items()}
    return {**environment, **joined}


def _passes_self_test(popen: Callable[..., subprocess.Popen[Any]], environment: Environment) -> bool:
    """Return whether the program admits this process, and refuses a client that no process holds."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as own,
    ):
        own.sendall(b"?")
        with socket.create_connection(listener.getsockname()) as closed:
            closed.sendall(b"?")
        process = popen(env=environment, stdin=listener, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return process.wait() == SELF_TEST_PASSED
