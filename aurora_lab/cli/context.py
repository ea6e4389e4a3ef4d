"""What most commands need: the home, its region, and error messages if one is missing."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import click

from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.typed import say
from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.course.places import CourseError
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.client.client import RegionError, ReleaseAge
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.home import Home, RegionInfo, default_home
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.controlplane.store import StateFileError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.disk import DISK_FULL_ERRNOS
from aurora_lab.emulator.runtime.environment import Audience, replace_environment

if TYPE_CHECKING:
    from rich.console import Console

FAILURES = (RegionError, StateFileError, RuntimeUnavailableError, CourseError)
"""Exceptions of lower layers whose messages are written for learners."""

ROOM = 200 * 1024 * 1024
"""Bytes that a home needs at least: the template, a cluster of two instances and their logs."""

NOT_RUNNING = "The region is not running. Start it with `aurora-lab start`."


def home(region: str | None = None) -> Home:
    """The command's home, for one of the lab's AWS Regions. Raises CommandError if this user has no home folder."""
    try:
        found = Home(default_home())
        found.region = region or ""
        return found
    except RuntimeError as error:
        raise CommandError(
            "This user has no home folder. Name a folder for the region with --home."
        ) from error


def console(error: bool = False) -> Console:
    from aurora_lab.cli.harmless import HarmlessConsole  # noqa: PLC0415 - `env` and `psql` do without rich

    # Lines for a file or a pipe aren't cut to a screen's width.
    terminal = (sys.stderr if error else sys.stdout).isatty()
    return HarmlessConsole(stderr=error, highlight=False, soft_wrap=True, width=None if terminal else 200)


def start(
    home: Home, runtime: str, scale: float | None, launcher: client.Launcher | None = None
) -> RegionInfo:
    """Start the region unless it runs, and show the progress. Raises RegionError, CommandError.

    A running region keeps its runtime, but gets the new `scale`. If an earlier release started it, its process is
    replaced. `launcher` starts a new process.
    """
    clean_up_orphans()
    if not home.folder.is_dir():
        require_home(home.folder)
    if (region := client.inspect_running_region(home)) is None:
        require_home(home.folder)
        # With clusters, it starts even on a full disk: how else could they be deleted?
        if not home.state.exists():
            require_room(home.data)
        pace = DEFAULT_SCALE if scale is None else scale
        return _showing(
            lambda progress: client.start_region(home, runtime, pace, progress, launcher=launcher)
        )
    found = region.info
    if region.age is ReleaseAge.EARLIER:
        click.echo(region.upgrade_message, err=True)
        found = _showing(lambda progress: client.upgrade_region(home, progress))
    else:
        click.echo(f"This region runs already: {home.folder}", err=True)
    if region.age is ReleaseAge.LATER:
        click.echo(client.LATER_RELEASE_MESSAGE, err=True)
    if runtime not in ("auto", found.runtime):
        say(
            f"It runs with the {found.runtime} runtime. To change that, run `aurora-lab stop` first.",
            error=True,
        )
    if scale is not None:
        client.call_lab_api(home, "scale", {"scale": scale})
    return found


def _showing(start: Callable[[client.ProgressCallback], RegionInfo]) -> RegionInfo:
    """Start a region, and show the progress on a terminal."""
    if not sys.stderr.isatty():
        return start(lambda _step: None)
    with console(error=True).status("Starting the region …") as shown:
        return start(lambda step: shown.update(f"Starting the region: {step} …"))


def info(home: Home) -> RegionInfo:
    """The running region's addresses. Raises CommandError if none runs."""
    if not home.folder.is_dir() or (found := client.find_running_region(home)) is None:
        raise CommandError(NOT_RUNNING)
    return found


def agree(question: str, change: str, yes: bool, details: Iterable[str] = ()) -> None:
    """Ask a question, unless `yes`. Raises click.Abort after a no.

    Without a terminal, it raises CommandError with `change`, a sentence about what the command would do.
    """
    if yes:
        return
    if not sys.stdin.isatty():
        raise CommandError(f"{change} Run it with --yes if you mean it.")
    for line in details:
        click.echo(line, err=True)
    click.confirm(question, abort=True, err=True)


def lead_here(home: Home, found: RegionInfo, audience: Audience = Audience.NOTEBOOK) -> None:
    """Set this process's environment for the region. Raises OSError.

    A Jupyter server takes `Audience.SHELL`, for its terminals: its kernels change the rest themselves.
    """
    configure_shell_clients(home, found, os.environ)
    replace_environment(
        os.environ,
        activation_change(
            home, found, find_psql_folder(), os.environ, save_secrets=False, audience=audience
        ).apply(os.environ),
    )


def require_home(folder: Path) -> None:
    """Create the home's folder. Raises CommandError if it can't be written."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder) as probe:
            probe.write(b"aurora-lab" * 100)
            probe.flush()
    except OSError as error:
        why = (error.strerror or "").lower()
        if error.errno in DISK_FULL_ERRNOS:
            raise CommandError(
                f"The disk that holds {folder} is full. Free some space, "
                "or choose another folder with --home."
            ) from error
        raise CommandError(
            f"The region's folder {folder} cannot be written ({why}). Choose another with --home."
        ) from error


def require_room(folder: Path, free: Callable[[Path], int] | None = None) -> None:
    """Raises CommandError if the disk has no room for a small cluster."""
    at = existing(folder)
    left = free(at) if free else shutil.disk_usage(at).free
    if left < ROOM:
        raise CommandError(
            f"The disk that holds {folder} is full: {left // 2**20} MB are left, and a small cluster needs "
            f"{ROOM // 2**20} MB. Free some space, or choose another folder with --home."
        )


def existing(folder: Path) -> Path:
    """The folder itself, or the nearest one above it that exists."""
    return next(path for path in (folder, *folder.parents) if path.is_dir())
