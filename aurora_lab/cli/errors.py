"""Turns errors into short messages that say what to do, and keeps tracebacks in a log."""

import errno
import tempfile
import traceback
from datetime import UTC, datetime
from pathlib import Path

import click

from aurora_lab.common.disk import DISK_FULL_ERRNOS
from aurora_lab.common.home import default_home

PERMISSION_ERRNOS = frozenset({errno.EACCES, errno.EPERM, errno.EROFS})


class CommandError(click.ClickException):
    """An error that the user can fix. The message says how."""


def explain_os_error(error: OSError) -> str | None:
    """Return a user-facing message for a common OS error, or None for any other."""
    path = error.filename
    if error.errno in DISK_FULL_ERRNOS:
        disk = f"The disk that holds {path}" if path else "The disk"
        return f"{disk} is full. Free some space, or choose another folder with --home or --workspace."
    if error.errno in PERMISSION_ERRNOS and path:
        return (
            f"You don't have permission to access {path}. Choose another folder with --home (the region's files) "
            "or --workspace (your notebooks), or change its owner."
        )
    if error.errno in {errno.ENOTDIR, errno.EEXIST} and path:
        return (
            f"{path} is in the way, because a folder is needed at that path. Move the file, or choose another "
            "folder."
        )
    return None


def log_traceback(error: BaseException) -> Path:
    """Append the traceback to `cli.log` in the home, or else to a temporary file. Return the path."""
    text = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}\n{''.join(traceback.format_exception(error))}\n"
    try:
        log = default_home() / "cli.log"
        log.touch(mode=0o600)
        with log.open("a", encoding="utf-8") as file:
            file.write(text)
    except OSError, RuntimeError:
        with tempfile.NamedTemporaryFile(prefix="aurora-lab-", suffix=".log", delete=False) as fallback:
            fallback.write(text.encode())
        return Path(fallback.name)
    return log
