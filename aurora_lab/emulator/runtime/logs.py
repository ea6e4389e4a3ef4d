"""A server's log, and the reasons in it for a failed start."""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path

from aurora_lab.emulator.runtime import files
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.ports import is_free

HOST = "127.0.0.1"
"""Servers are only reachable over loopback."""
_LEAST_SPACE = 256 * 1024
"""With less free space on the disk, a server can't start."""
_LIMIT = 16 * 1024 * 1024
"""A longer log is renamed when its server starts; one old log is kept."""


class ServerLog:
    """A server's log, open for appending and owned by the servers' user."""

    def __init__(self, path: Path, user: files.ServerUser) -> None:
        with contextlib.suppress(FileNotFoundError):
            if path.stat().st_size > _LIMIT:
                path.replace(path.with_name(path.name + ".1"))
        self.descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW, 0o600)
        user.own(self.descriptor)

    def close(self) -> None:
        """Close this process's end; the server has its own."""
        os.close(self.descriptor)


def tail(log: Path, lines: int = 6) -> str:
    """The last lines of a log, as one line."""
    try:
        with log.open("rb") as file:
            file.seek(0, os.SEEK_END)
            file.seek(max(0, file.tell() - 4096))
            text = file.read().decode("utf-8", "replace")
    except OSError:
        return "(no log)"
    return " / ".join(line.strip() for line in text.splitlines()[-lines:] if line.strip()) or "(empty)"


def why_it_ended(spec: ServerSpec) -> str:
    """A sentence about a server that ended while it started."""
    if not is_free(HOST, spec.port):
        return (
            f"PostgreSQL {spec.name} could not start: port {spec.port} of {HOST} is taken by another "
            "program. Stop that program, or let the region choose another port."
        )
    if _disk_full(spec.data):  # then the log may not say so
        return f"PostgreSQL {spec.name} could not start: the disk is full. Free some space below {spec.root}."
    end = files.plain(tail(spec.log))
    return f"PostgreSQL {spec.name} ended as it started. Its log {spec.log} ends: {end}"


def why_stopped(spec: ServerSpec, seconds: float) -> str:
    """A sentence about a server that took too long to start."""
    return (
        f"PostgreSQL {spec.name} did not accept connections within {seconds:g} s "
        f"and was stopped. Its log {spec.log} ends: {tail(spec.log)}"
    )


def _disk_full(folder: Path) -> bool:
    try:
        return shutil.disk_usage(folder).free < _LEAST_SPACE
    except OSError:
        return False


def last_words(text: str) -> str:
    """The last lines of a tool's output, as one line."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    return " / ".join(lines[-4:]) or "it said nothing"
