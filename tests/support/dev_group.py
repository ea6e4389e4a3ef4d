"""Installs the packages that only the project's own tests need, so that `uv run pytest` works in a fresh clone.

`uv run` installs what a learner needs. That includes pytest, which the grader uses. The rest is in the dependency
group `dev` of pyproject.toml, which is too large to be a default group.
"""

import importlib
import os
import subprocess
import sys
import tomllib
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path

import pytest
from packaging.requirements import Requirement

DEV_GROUP = "dev"


def _group_requirements(groups: dict[str, list[str | dict[str, str]]], group: str) -> list[Requirement]:
    """Return a dependency group's requirements for this machine, with those of the groups that it includes."""
    requirements = []
    for item in groups[group]:
        if isinstance(item, dict):
            requirements += _group_requirements(groups, item["include-group"])
        elif (requirement := Requirement(item)).marker is None or requirement.marker.evaluate():
            requirements.append(requirement)
    return requirements


def _missing_packages(project: Path) -> list[str]:
    with (project / "pyproject.toml").open("rb") as file:
        groups = tomllib.load(file)["dependency-groups"]
    missing = []
    for requirement in _group_requirements(groups, DEV_GROUP):
        try:
            distribution(requirement.name)
        except PackageNotFoundError:
            missing.append(requirement.name)
    return missing


def install_dev_group(project: Path, pluginmanager: pytest.PytestPluginManager) -> None:
    """Add missing packages to this Python's environment, and load their plugins. Raise UsageError on failure."""
    missing = _missing_packages(project)
    if not missing:
        return
    uv = os.environ.get("UV")  # `uv run` sets it. Any other environment is the user's to change.
    if uv:
        with pluginmanager.getplugin("capturemanager").global_and_fixture_disabled():
            print(f"Installing what the tests need (uv sync --group {DEV_GROUP}) …", file=sys.stderr)
            subprocess.run(
                [uv, "sync", "--quiet", "--inexact", "--group", DEV_GROUP, "--python", sys.executable],
                cwd=project,
                check=False,
            )
        importlib.invalidate_caches()
        missing = _missing_packages(project)
    if missing:
        raise pytest.UsageError(
            f"The tests need packages that are not installed ({', '.join(missing)}). "
            f"Install them with `uv sync --group {DEV_GROUP}`, or `pip install --group {DEV_GROUP}`."
        )
    pluginmanager.load_setuptools_entrypoints("pytest11")
