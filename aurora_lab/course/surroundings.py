"""Connects a kernel that `aurora-lab` didn't start to the region: its environment, and the programs it calls."""

from __future__ import annotations

import os
import sys
from collections.abc import MutableMapping
from pathlib import Path

from aurora_lab.course.kernel_environment import apply, disconnect_from_account
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import ReleaseAge
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.emulator.runtime.environment import Audience
from aurora_lab.testing.local_names import answer_names

IN_USE = (
    "The region still runs with an earlier aurora-lab, since clients are connected to it: new lessons may fail. "
    "When nothing is at work, run `aurora-lab start` in a terminal."
)


def enter_region(home: Home, environ: MutableMapping[str, str]) -> RegionInfo:
    """Start the region unless it runs, and make `environ` lead to it. Raises client.RegionError.

    A region that an earlier release started gets a new process, unless somebody is connected: a cell of another
    notebook may be at work.

    If `environ` is this process's own, Python can resolve the region's endpoints from then on.
    """
    # Before anything can fail or be interrupted: the cells that follow must not find the user's own account.
    disconnect_from_account(environ)
    found = client.inspect_running_region(home)
    if found is None:
        info = client.start_region(home, progress=lambda step: say(f"{step} ..."))
    elif found.age is ReleaseAge.EARLIER and not found.connections:
        say(found.upgrade_message)
        info = client.upgrade_region(home)
    else:
        info = found.info
        if found.age is ReleaseAge.EARLIER:
            say(IN_USE)
    if any(environ.get(name) != value for name, value in home.environment(info).items()):
        # A kernel never changes back, so the learner's own keys aren't kept in it.
        configure_shell_clients(home, info, environ)
        apply(
            activation_change(
                home, info, tools_folder(), environ, save_secrets=False, audience=Audience.NOTEBOOK
            ),
            environ,
        )
    if environ is os.environ:
        answer_names(home)
    return info


def tools_folder() -> Path | None:
    """The folder with psql, or None if there is no PostgreSQL."""
    try:
        return client_bin_folder()
    except RuntimeUnavailableError:
        return None


def say(sentence: object) -> None:
    """Print a message that isn't part of the answer."""
    sys.stderr.write(f"{sentence}\n")
