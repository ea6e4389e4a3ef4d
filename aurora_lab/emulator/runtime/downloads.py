"""Runs the lab's downloads under a stall timeout, and publishes their progress.

A download runs in a child process, and keeps what has arrived in a folder next to its target. That folder outlives a
failure, so the next attempt resumes. It also holds the progress bar, because the process that waits for a download,
such as a kernel, is often not the one that runs it.
"""

import json
import os
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.environment import download_environment
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.company_network import ca_variables, diagnose

STALL_SECONDS = 150.0
"""When a child that writes nothing is killed. It exceeds the time for which `transfer.py` retries."""
POLL_SECONDS = 0.5
BAR_WIDTH = 30
MEGABYTE = 1_000_000
ARCHIVES_FOLDER = "archives"
MANIFEST_FILE = "manifest.json"
"""Maps the name of each archive that the child fetches to its size, which is 0 if unknown."""
BAR_FILE = "progress.txt"


class DownloadInterruptedError(RuntimeUnavailableError):
    """The connection was lost in the middle of an archive. Resuming is better than trying another source."""

    exit_code = os.EX_TEMPFAIL


class NoBuildError(RuntimeUnavailableError):
    """conda-forge responded, but has no such package for this system."""

    exit_code = os.EX_UNAVAILABLE


def download_folder(target: Path) -> Path:
    """Return the folder for the unfinished download of `target`. Only the holder of its lock may write there."""
    return target.with_name(f".{target.name}.download")


def reset_progress(folder: Path) -> None:
    """Take the previous step's archives out of a download folder's progress bar."""
    (folder / MANIFEST_FILE).unlink(missing_ok=True)


def run_download(
    command: Sequence[str],
    title: str,
    staging: Path,
    folder: Path,
    environment: Environment | None = None,
) -> str:
    """Run a command for as long as it writes to `staging` or to the download `folder`, and return its output.

    Raises RuntimeUnavailableError.
    """
    temporary = staging / "tmp"  # pip and uv download into TMPDIR, where it has to count as progress
    timeout = StallTimeout(STALL_SECONDS)
    try:
        for path in (folder, temporary):
            path.mkdir(exist_ok=True)
        with ownership.popen_owned(
            command,
            cwd=staging,  # avoids picking up a project's installer settings
            env={
                **download_environment(os.environ),
                **ca_variables(staging),
                **(environment or {}),
                **ownership.owner_environment(),
                "TMPDIR": str(temporary),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            umask=0o022,
        ) as process:
            try:
                while True:
                    with suppress(subprocess.TimeoutExpired):
                        stdout, stderr = process.communicate(timeout=POLL_SECONDS)
                        break
                    (folder / BAR_FILE).write_text(_format_bar(title, folder, temporary), encoding="utf-8")
                    if timeout.expired((stored_bytes(folder), stored_bytes(staging))):
                        raise TimeoutError(f"nothing arrived for {STALL_SECONDS:g} seconds")
            finally:
                process.kill()
                (folder / BAR_FILE).unlink(missing_ok=True)
    except OSError as error:
        raise RuntimeUnavailableError(f"{title} could not be fetched: {error}") from error
    if process.returncode:
        lines = [line.strip()[:400] for line in (stderr or stdout).splitlines() if line.strip()]
        # The first lines name the URL, and the last line names the cause.
        summary = ", ".join([*lines[:2], *lines[2:][-1:]])
        error_types = {kind.exit_code: kind for kind in (DownloadInterruptedError, NoBuildError)}
        failure = error_types.get(process.returncode, RuntimeUnavailableError)(
            f"{title} could not be fetched: {summary or 'no reason given'}"
        )
        failure.advice = diagnose(stderr or stdout)
        raise failure
    return str(stdout)


def stored_bytes(folder: Path) -> int:
    """Return the size of the files below a folder that another process is writing to."""
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(OSError):  # the file has just been moved
                total += os.lstat(f"{parent}/{name}").st_size
    return total


def _format_bar(title: str, folder: Path, temporary: Path) -> str:
    try:
        sizes = json.loads((folder / MANIFEST_FILE).read_text(encoding="utf-8"))
    except OSError, ValueError:  # the child is reading an index, or is pip or uv
        received = stored_bytes(temporary)
        total = 0
    else:
        archives = [folder / ARCHIVES_FOLDER / name for name in sizes]
        received = sum(file.stat().st_size for file in archives if file.exists())
        total = sum(sizes.values())
    if not total:
        return f"Downloading {title}" + (f": {received / MEGABYTE:.0f} MB" if received >= MEGABYTE else "")
    filled = "#" * (BAR_WIDTH * min(received, total) // total)
    return f"[{filled:<{BAR_WIDTH}}] {received / MEGABYTE:3.0f} of {total / MEGABYTE:.0f} MB, {title}"
