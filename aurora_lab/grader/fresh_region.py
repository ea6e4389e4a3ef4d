"""Starts a temporary region for one run of a notebook."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from aurora_lab.common.environment import Audience, internal_environment, jupyter_environment
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.common.ports import port_block_variables
from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.course.places import WORKSPACE_ENV_VAR
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import destroy_temporary_region
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.runtime import postgis
from aurora_lab.grader.forked import NOTHING_SHARED, SharedResources, temporary_folder

CONFINED_REGION_MODULE = "aurora_lab.grader.sandbox.servers"
GRADING_SCALE = 100.0
"""The lab clock's scale for grading. Nobody is watching, so AWS's documented durations may pass quickly."""


@dataclass(frozen=True, slots=True)
class FreshRegion:
    """A running temporary region with an empty workspace folder."""

    home: Home
    info: RegionInfo
    workspace: Path
    folder: Path
    """The parent of the home, the workspace and all other files of this run. It is removed with the region."""

    def environment(self) -> dict[str, str]:
        """Return this process's environment variables, adjusted for a kernel that uses this region."""
        variables = jupyter_environment(internal_environment(os.environ))
        # Unset the learner's workspace, so that exercises that are solved during grading don't appear on the
        # learner's home page.
        variables.pop(WORKSPACE_ENV_VAR, None)
        configure_shell_clients(self.home, self.info, variables)
        change = activation_change(
            self.home,
            self.info,
            find_psql_folder(),
            variables,
            save_secrets=False,
            audience=Audience.NOTEBOOK,
        )
        # A learner's IPython startup files must not affect a lesson.
        return {
            **change.apply(variables),
            "IPYTHONDIR": str(self.workspace / ".ipython"),
            MAP_MODE_ENV_VAR: "still",
        }


@contextmanager
def fresh_region(
    scale: float = DEFAULT_SCALE,
    runtime: str = "auto",
    shared: SharedResources = NOTHING_SHARED,
    *,
    is_confined: bool = False,
    ports: Sequence[int] = (),
) -> Iterator[FreshRegion]:
    """Start a region with an empty home, and remove it with all its files on exit. Raise client.RegionError.

    A confined region's servers reach nothing else. With `ports`, it opens no others.
    """
    with temporary_folder("run") as folder:
        home = Home(folder / "home")
        workspace = folder / "work"
        workspace.mkdir()
        default_launcher = shared.region_launcher(
            CONFINED_REGION_MODULE if is_confined else client.DAEMON_MODULE
        )
        variables = {postgis.DISABLE_VARIABLE: "1", **port_block_variables(ports)}

        def launch(
            arguments: Sequence[str], cwd: Path, environment: Environment, errors: IO[bytes]
        ) -> client.RegionProcess:
            return default_launcher(arguments, cwd, {**environment, **variables}, errors)

        try:
            info = client.start_region(home, runtime, scale, templates=shared.templates, launcher=launch)
            yield FreshRegion(home, info, workspace, folder)
        finally:
            destroy_temporary_region(home)
