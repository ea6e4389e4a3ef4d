"""Stands in for the kernels, JupyterLab and cluster removal that a learner's commands start."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.cli import context
from aurora_lab.common.home import APP_ID_VARIABLE, Home
from aurora_lab.course.checkpoints import (
    cluster_removal,
)
from aurora_lab.course.kernel import kernel_runner
from aurora_lab.jupyter import server
from support.fakes.script import patch_everywhere, patch_imports


class LearnerProcesses:
    def __init__(self, patch: pytest.MonkeyPatch, home: Home) -> None:
        self.steps: list[str] = []
        """The removals and the kernels' cells, in order."""
        self.kernels: list[tuple[Path, str, str]] = []
        """The folder, the lesson and the requests' author of each kernel."""
        self.open_kernels = 0
        self.clusters: list[str] = []
        """The clusters that the lesson has made."""
        self.server: Any = None
        """How JupyterLab was started."""
        self.while_serving: Callable[[], object] = lambda: None
        self._home = home
        patch.chdir(Path.cwd())  # commands change the folder
        patch_imports(patch, context, clean_up_orphans=lambda: None)
        patch_everywhere(patch, kernel_runner, KernelRunner=self._start_kernel)
        patch_everywhere(patch, cluster_removal, plan_lesson_removal=self._plan_removal)
        patch_everywhere(patch, cluster_removal, remove_clusters=self._remove_clusters)
        patch_everywhere(patch, server, import_lab_app=lambda: "JupyterLab", run_server=self._run_server)

    def _start_kernel(
        self, folder: Path, environment: Mapping[str, str], lesson: str, write: Callable[[str], None]
    ) -> SimpleNamespace:
        def run(source: str) -> bool:
            self.steps.append(source)
            write(f"output of {source}\n")
            return True

        def close() -> None:
            self.open_kernels -= 1

        assert environment["AWS_ENDPOINT_URL"] == self._home.info().url
        self.kernels.append((folder, lesson, environment[APP_ID_VARIABLE]))
        self.open_kernels += 1
        return SimpleNamespace(run=run, close=close)

    def _plan_removal(self, home: Home, lesson: Any) -> SimpleNamespace:
        assert home.folder == self._home.folder
        return SimpleNamespace(
            lesson=lesson, names=lambda: self.clusters, describe=lambda: [("Deletes", "all data.")]
        )

    def _remove_clusters(self, home: Home, removal: Any, report: Callable[[str], None]) -> None:
        assert home.folder == self._home.folder
        self.steps.append(f"<remove lesson {removal.lesson.id}>")
        if self.clusters:
            report("Removing ...")
        self.clusters = []

    def _run_server(
        self, application: Any, arguments: list[str], log: Path, on_ready: Callable[[], None]
    ) -> None:
        self.server = SimpleNamespace(
            application=application,
            settings={name: value for name, _, value in (argument.partition("=") for argument in arguments)},
            log=log,
            folder=Path.cwd(),
            environment=dict(os.environ),
        )
        on_ready()
        self.while_serving()
