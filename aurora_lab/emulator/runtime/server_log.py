"""Opens a server's log, and builds error messages from it when the server fails to start."""

import contextlib
import os
import shutil
from pathlib import Path
from typing import BinaryIO

from aurora_lab.common.ports import is_port_free
from aurora_lab.emulator.runtime import files
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.errors import ResourceUnavailableError

HOST = "127.0.0.1"
"""Servers listen only on loopback."""
_MIN_FREE_BYTES = 256 * 1024
"""With less free space on the disk, a server can't start."""
_MAX_LOG_BYTES = 16 * 1024 * 1024
"""A larger log is rotated when its server starts. One old log is kept."""


def open_server_log(path: Path, user: files.ServerUser) -> BinaryIO:
    """Open a log for appending, and give it to the server user. Raises OSError."""
    with contextlib.suppress(FileNotFoundError):
        if path.stat().st_size > _MAX_LOG_BYTES:
            path.replace(path.with_name(path.name + ".1"))
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW, 0o600)
    user.chown(descriptor)
    return os.fdopen(descriptor, "ab")


def read_last_bytes(log: Path, count: int) -> str:
    """Return the end of a log as text. Raises OSError."""
    with log.open("rb") as file:
        file.seek(max(0, file.seek(0, os.SEEK_END) - count))
        return file.read().decode("utf-8", "replace")


def read_log_from(log: Path, offset: int) -> str:
    """Return a log from a byte offset on, or "" if it can't be read."""
    with contextlib.suppress(OSError), log.open("rb") as file:
        file.seek(offset)
        return file.read().decode("utf-8", "replace")
    return ""


def read_log_end(log: Path) -> str:
    """Return the last 4 kB of a log."""
    try:
        return read_last_bytes(log, 4096)
    except OSError:
        return "(no log)"


def read_log_tail(log: Path) -> str:
    """Return the last lines of a log, joined into one line."""
    tail = read_log_end(log).splitlines()[-6:]
    return " / ".join(line.strip() for line in tail if line.strip()) or "(empty)"


def startup_error(spec: ServerSpec) -> ServerStartError:
    """Return the error that explains why a server exited during startup."""
    if not is_port_free(HOST, spec.port):
        return ResourceUnavailableError(
            f"PostgreSQL {spec.name} could not start: port {spec.port} of {HOST} is taken by another "
            "program. Stop that program, or let the region choose another port."
        )
    if _is_disk_full(spec.data):  # the log may not have had room to record it
        return ResourceUnavailableError(
            f"PostgreSQL {spec.name} could not start: the disk is full. Free some space in {spec.root}."
        )
    log_tail = files.add_disk_full_advice(read_log_tail(spec.log_file))
    return ServerStartError(
        f"PostgreSQL {spec.name} exited during startup. Its log {spec.log_file} ends with: {log_tail}"
    )


def startup_timeout_message(spec: ServerSpec, seconds: float) -> str:
    return (
        f"PostgreSQL {spec.name} did not accept connections within {seconds:g} s "
        f"and was stopped. Its log {spec.log_file} ends with: {read_log_tail(spec.log_file)}"
    )


def _is_disk_full(folder: Path) -> bool:
    try:
        return shutil.disk_usage(folder).free < _MIN_FREE_BYTES
    except OSError:
        return False


def output_tail(text: str) -> str:
    """Return the last lines of a tool's output, joined into one line."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    return " / ".join(lines[-4:]) or "no output"
