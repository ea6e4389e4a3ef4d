"""Installs the packages that only the project's own tests need, so that `uv run pytest` works in a fresh clone.

`uv run` installs what a learner needs. That includes pytest, which the grader uses. The rest is in the dependency
group `dev` of pyproject.toml. pytest reads this file before it rejects unknown options, such as those of
pytest-xdist.
"""

from __future__ import annotations

import os
import shutil
import sys
import sysconfig
import tomllib
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[1]
DEV_GROUP = "dev"
RESTARTED_VARIABLE = "AURORA_LAB_DEV_GROUP_TRIED"
"""Set in the restarted pytest, so that it doesn't restart again."""


def _group_requirements(groups: dict[str, list[str | dict[str, str]]], group: str) -> list[Requirement]:
    """Return a dependency group's requirements for this machine, with those of the groups that it includes."""
    requirements = []
    for item in groups[group]:
        if isinstance(item, dict):
            requirements += _group_requirements(groups, item["include-group"])
        elif (requirement := Requirement(item)).marker is None or requirement.marker.evaluate():
            requirements.append(requirement)
    return requirements


def _missing_packages() -> list[str]:
    """Return the names of the `dev` packages that are not installed."""
    with (ROOT / "pyproject.toml").open("rb") as file:
        groups = tomllib.load(file)["dependency-groups"]
    missing = []
    for requirement in _group_requirements(groups, DEV_GROUP):
        try:
            distribution(requirement.name)
        except PackageNotFoundError:
            missing.append(requirement.name)
    return missing


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Restart pytest if packages are missing. This hook runs before unknown options and settings are rejected."""
    if missing := _missing_packages():
        # pytest is capturing output, and the restarted pytest needs the terminal.
        if capture := pluginmanager.getplugin("capturemanager"):
            capture.suspend_global_capture(in_=True)
        _restart_with_dev_group(missing)


def optimized_python(system: Path) -> Path | None:
    """Return the system's Python of the same version, if it is much faster and the user hasn't pinned this one.

        Linux distributions build Python with profile-guided optimization, but pyenv doesn't. Without it, the tests take
    50 % longer.
    """
    optimized = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
    pinned = os.environ.get("UV_PYTHON") or (ROOT / ".python-version").exists()
    if optimized or pinned or not system.is_file() or system.samefile(sys.executable):
        return None
    return system


def _restart_with_dev_group(missing: list[str]) -> None:
    """Replace this process with a pytest that has the `dev` group. Raise UsageError if that isn't possible."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None or RESTARTED_VARIABLE in os.environ:
        reason = "uv was not found" if uv is None else "uv did not install them here"
        raise pytest.UsageError(
            f"The tests need packages that are not installed ({', '.join(missing)}), and {reason}. "
            f"Install them with `uv sync --group {DEV_GROUP}`, or `pip install --group {DEV_GROUP}`."
        )
    sys.stderr.write(f"Installing what the tests need (uv run --group {DEV_GROUP} pytest) …\n")
    sys.stderr.flush()
    python = f"{sys.version_info.major}.{sys.version_info.minor}"
    if faster := optimized_python(Path(f"/usr/bin/python{python}")):
        python = str(faster)
        sys.stderr.write(f"This Python was built without optimization, so .venv now gets {faster}.\n")
        sys.stderr.flush()
    command = [
        uv,
        "run",
        "--project",
        str(ROOT),
        "--group",
        DEV_GROUP,
        "--python",
        python,
        "pytest",
        *sys.argv[1:],
    ]
    os.execve(uv, command, {**os.environ, RESTARTED_VARIABLE: "1"})
