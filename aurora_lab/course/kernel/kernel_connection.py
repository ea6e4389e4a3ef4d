"""Connects a kernel that `aurora-lab` didn't start, and the programs that it runs, to the region."""

import os
import sys
from collections.abc import MutableMapping
from pathlib import Path

from aurora_lab.common.environment import Audience
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.course.kernel.kernel_environment import apply_environment_change, disconnect_from_account
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import ReleaseAge
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.emulator.runtime.package_cache import packages_folder
from aurora_lab.emulator.runtime.progress_bar import show_progress
from aurora_lab.testing.host_lists import install_host_list_support
from aurora_lab.testing.resolver import install_resolver

OUTDATED_REGION_WARNING = (
    "The region runs an older aurora-lab and wasn't restarted, because clients are connected. New lessons may "
    "fail. Once nothing is using the region, run `aurora-lab start` in a terminal."
)


def connect_to_region(home: Home, environ: MutableMapping[str, str]) -> RegionInfo:
    """Start the region if necessary, and point `environ` to it. Raises client.RegionError.

    A region from an earlier release is restarted, unless it has connections: a cell of another notebook may be
    running. If `environ` is `os.environ`, Python can resolve the region's endpoints from then on.
    """
    # Do this before anything can fail or be interrupted, so that later cells can't reach the user's account.
    disconnect_from_account(environ)
    running = client.inspect_running_region(home)
    if running is None:
        with show_progress(packages_folder(), "postgresql-", sys.stderr):
            info = client.start_region(home, progress=lambda step: print_to_stderr(f"{step} ..."))
    elif running.age is ReleaseAge.EARLIER and not running.connections:
        print_to_stderr(running.upgrade_message)
        info = client.upgrade_region(home)
    else:
        info = running.info
        if running.age is ReleaseAge.EARLIER:
            print_to_stderr(OUTDATED_REGION_WARNING)
    if any(environ.get(name) != value for name, value in home.environment(info).items()):
        # A kernel is never switched back to the learner's own environment, so there is no need to save their real
        # keys.
        configure_shell_clients(home, info, environ)
        apply_environment_change(
            activation_change(
                home, info, find_psql_folder(), environ, save_secrets=False, audience=Audience.NOTEBOOK
            ),
            environ,
        )
    if environ is os.environ:
        install_resolver(home)
        install_host_list_support()
    return info


def find_psql_folder() -> Path | None:
    """Return the folder with psql, or None if PostgreSQL isn't installed."""
    try:
        return client_bin_folder()
    except RuntimeUnavailableError:
        return None


def print_to_stderr(message: object) -> None:
    sys.stderr.write(f"{message}\n")
