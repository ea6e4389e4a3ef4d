"""A temporary region for one run."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.course.places import WORKSPACE_ENV_VAR
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import destroy_temporary_region
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.runtime import ownership, postgis
from aurora_lab.emulator.runtime.environment import Audience, internal_environment, jupyter_environment
from aurora_lab.grader.forked import ALONE, Shared

GRADING_SCALE = 100.0
"""The scale of the lab clock for grading. Nobody watches, so durations that AWS documents may pass quickly."""


@dataclass(frozen=True, slots=True)
class FreshRegion:
    """A running region, and an empty folder to work in."""

    home: Home
    info: RegionInfo
    workspace: Path
    folder: Path
    """Has these folders, and everything else of this run. It's removed with the region."""

    def environment(self) -> dict[str, str]:
        """This process's environment, changed for a kernel that works in this region."""
        outside = jupyter_environment(internal_environment(os.environ))
        # The learner's own home page must not show what was solved here.
        outside.pop(WORKSPACE_ENV_VAR, None)
        configure_shell_clients(self.home, self.info, outside)
        change = activation_change(
            self.home, self.info, find_psql_folder(), outside, save_secrets=False, audience=Audience.NOTEBOOK
        )
        # A learner's own start-up files must not decide what a lesson does.
        return {
            **change.apply(outside),
            "IPYTHONDIR": str(self.workspace / ".ipython"),
            MAP_MODE_ENV_VAR: "still",
        }


@contextmanager
def fresh_region(
    scale: float = DEFAULT_SCALE, runtime: str = "auto", shared: Shared = ALONE
) -> Iterator[FreshRegion]:
    """Start a region with an empty home; end it and remove all that it made. Raises client.RegionError."""
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("run"), ignore_cleanup_errors=True
    ) as folder:
        # The servers' user walks through it to its files when we are root.
        Path(folder).chmod(0o755)
        home, workspace = Home(Path(folder) / "home"), Path(folder) / "work"
        workspace.mkdir()
        usual = shared.launcher() or client.launch_subprocess

        def launch(
            arguments: Sequence[str], place: Path, environment: Mapping[str, str], errors: IO[bytes]
        ) -> client.RegionProcess:
            return usual(arguments, place, {**environment, postgis.DISABLE_VARIABLE: "1"}, errors)

        try:
            info = client.start_region(home, runtime, scale, templates=shared.templates, launcher=launch)
            yield FreshRegion(home, info, workspace, Path(folder))
        finally:
            destroy_temporary_region(home)
