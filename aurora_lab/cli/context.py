"""Helpers that most commands share: the home, its region, the console and confirmation prompts."""

import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

import click
lazy from rich.console import Console
lazy from rich.markup import escape

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.common.disk import DISK_FULL_ERRNOS
from aurora_lab.common.environment import Audience, replace_environment
from aurora_lab.common.home import Home, RegionInfo, default_home
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.course.places import CourseError
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.client.client import RegionError, ReleaseAge
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.controlplane.store import StateFileError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.package_cache import packages_folder
from aurora_lab.emulator.runtime.progress_bar import watch_progress
lazy from aurora_lab.cli.sanitize import SanitizingConsole

USER_FACING_ERRORS = (RegionError, StateFileError, RuntimeUnavailableError, CourseError)
"""Exceptions from lower layers whose messages can be shown to users unchanged."""

MIN_FREE_BYTES = 200 * 1024 * 1024
"""Disk space for the template, a cluster of two instances, and their logs."""

NOT_RUNNING_MESSAGE = "The region is not running. Start it with `aurora-lab start`."
RESTART_ADVICE = "Run `aurora-lab start`, which restarts it with this release and keeps its clusters."


def get_home(region: str | None = None) -> Home:
    """Return the home, set to the given AWS Region. Raise CommandError if the user has no home folder."""
    try:
        home = Home(default_home())
        home.region = region or ""
        return home
    except RuntimeError as error:
        raise CommandError(
            "This user has no home folder. Specify a folder for the region with --home."
        ) from error


def make_console(stderr: bool = False) -> Console:
    # Don't limit output for a file or a pipe to the screen's width.
    is_terminal = (sys.stderr if stderr else sys.stdout).isatty()
    return SanitizingConsole(
        stderr=stderr, highlight=False, soft_wrap=True, width=None if is_terminal else 200
    )


def start_region(
    home: Home, runtime: str, scale: float | None, launcher: client.Launcher | None = None
) -> RegionInfo:
    """Start the region unless it is running, and show progress. Raise RegionError or CommandError.

    A running region keeps its runtime, but gets the new `scale`. If an earlier release started it, its process is
    replaced. `launcher` starts the new process.
    """
    clean_up_orphans()
    if not home.folder.is_dir():
        require_writable_home(home.folder)
    if (region := client.inspect_running_region(home)) is None:
        require_writable_home(home.folder)
        # A home with clusters must start even on a full disk, so that they can be deleted.
        if not home.state.exists():
            require_free_space(home.data)
        initial_scale = DEFAULT_SCALE if scale is None else scale
        return _start_with_spinner(
            lambda progress: client.start_region(home, runtime, initial_scale, progress, launcher=launcher)
        )
    info = region.info
    if region.age is ReleaseAge.EARLIER:
        click.echo(region.upgrade_message, err=True)
        info = _start_with_spinner(lambda progress: client.upgrade_region(home, progress))
    else:
        click.echo(f"This region is already running: {home.folder}", err=True)
    if region.age is ReleaseAge.LATER:
        click.echo(client.LATER_RELEASE_MESSAGE, err=True)
    if runtime not in ("auto", info.runtime):
        print_message(
            f"It uses the {info.runtime} runtime. To change that, run `aurora-lab stop` first.",
            error=True,
        )
    if scale is not None:
        client.call_lab_api(home, "scale", {"scale": scale})
    return info


def is_region_outdated(home: Home) -> bool:
    """Whether the region runs an earlier release. It may fail any request, because an update removes its packages."""
    region = client.inspect_running_region(home)
    return region is not None and region.age is ReleaseAge.EARLIER


def warn_if_region_outdated(home: Home) -> None:
    if is_region_outdated(home):
        print_message(f"The region runs an earlier release. {RESTART_ADVICE}", error=True)


def _start_with_spinner(start: Callable[[client.ProgressCallback], RegionInfo]) -> RegionInfo:
    """Start a region, and show its progress if standard error is a terminal."""
    if not sys.stderr.isatty():
        return start(lambda _step: None)
    with (
        make_console(stderr=True).status("Starting the region …") as spinner,
        watch_progress(packages_folder(), "postgresql-", lambda bar: spinner.update(escape(bar))),
    ):
        return start(lambda step: spinner.update(f"Starting the region: {step} …"))


def require_running_region(home: Home) -> RegionInfo:
    """Return the running region's addresses. Raise CommandError if it isn't running."""
    if not home.folder.is_dir() or (info := client.find_running_region(home)) is None:
        raise CommandError(NOT_RUNNING_MESSAGE)
    return info


def confirm(question: str, consequence: str, yes: bool, details: Iterable[str] = ()) -> None:
    """Ask for confirmation unless `yes` is set. Raise click.Abort if the user declines.

    Without a terminal, raise CommandError with `consequence`, which says what the command would do.
    """
    if yes:
        return
    if not sys.stdin.isatty():
        raise CommandError(f"{consequence} Run it with --yes to confirm.")
    for line in details:
        click.echo(line, err=True)
    click.confirm(question, abort=True, err=True)


def activate_region_environment(home: Home, info: RegionInfo, audience: Audience = Audience.NOTEBOOK) -> None:
    """Point this process's environment at the region. Raise OSError on failure.

    Pass `Audience.SHELL` before starting a Jupyter server, because its terminals inherit this environment. Its kernels
    apply the notebook-only settings themselves.
    """
    configure_shell_clients(home, info, os.environ)
    replace_environment(
        os.environ,
        activation_change(
            home, info, find_psql_folder(), os.environ, save_secrets=False, audience=audience
        ).apply(os.environ),
    )


def require_writable_home(folder: Path) -> None:
    """Create the home's folder. Raise CommandError if it isn't writable."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder) as probe:
            probe.write(b"aurora-lab" * 100)
            probe.flush()
    except OSError as error:
        reason = (error.strerror or "").lower()
        if error.errno in DISK_FULL_ERRNOS:
            raise CommandError(
                f"The disk that holds {folder} is full. Free some space, "
                "or choose another folder with --home."
            ) from error
        raise CommandError(
            f"The region's folder {folder} cannot be written ({reason}). Choose another with --home."
        ) from error


def require_free_space(folder: Path) -> None:
    """Raise CommandError if the disk has too little space for a small cluster."""
    free_bytes = shutil.disk_usage(nearest_existing_dir(folder)).free
    if free_bytes < MIN_FREE_BYTES:
        raise CommandError(
            f"The disk that holds {folder} is full: {free_bytes // 2**20} MB are free, and a small cluster needs "
            f"{MIN_FREE_BYTES // 2**20} MB. Free some space, or choose another folder with --home."
        )


def nearest_existing_dir(folder: Path) -> Path:
    """Return `folder` if it exists, or else its nearest existing parent."""
    return next(path for path in (folder, *folder.parents) if path.is_dir())
