"""Brings the packages that only the project's own tests need, so that `uv run pytest` is all that one types.

`uv run` installs what a learner needs. pytest is in that, for it grades; the rest is the group `dev` of pyproject.toml.
pytest reads this file before it looks at options that it does not know yet, such as those of pytest-xdist.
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
GROUP = "dev"
TRIED = "AURORA_LAB_DEV_GROUP_TRIED"
"""Set for the run that was to have the packages: it does not begin another one."""


def _needed(groups: dict[str, list[str | dict[str, str]]], group: str) -> list[Requirement]:
    """The requirements of a dependency group for this machine, with those of the groups that it includes."""
    found = []
    for item in groups[group]:
        if isinstance(item, dict):
            found += _needed(groups, item["include-group"])
        elif (one := Requirement(item)).marker is None or one.marker.evaluate():
            found.append(one)
    return found


def _missing() -> list[str]:
    """The names of the group's packages that are not installed."""
    with (ROOT / "pyproject.toml").open("rb") as file:
        groups = tomllib.load(file)["dependency-groups"]
    missing = []
    for one in _needed(groups, GROUP):
        try:
            distribution(one.name)
        except PackageNotFoundError:
            missing.append(one.name)
    return missing


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Called as soon as this file is read, before an unknown option or setting is an error."""
    if missing := _missing():
        # What would be printed until now went to pytest, and the next pytest has to have the terminal.
        if capture := pluginmanager.getplugin("capturemanager"):
            capture.suspend_global_capture(in_=True)
        _begin_again(missing)


def optimized_python(system: Path) -> Path | None:
    """The system's Python of the same version, if the tests would run much faster with it and nobody chose this one.

    pyenv builds Python without profile-guided optimization, unlike distributions: the tests take 50 % longer.
    """
    optimized = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
    chosen = os.environ.get("UV_PYTHON") or (ROOT / ".python-version").exists()
    if optimized or chosen or not system.is_file() or system.samefile(sys.executable):
        return None
    return system


def _begin_again(missing: list[str]) -> None:
    """Replace this process by the same pytest with the group installed. Raises UsageError where that cannot be."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None or TRIED in os.environ:
        why = "uv was not found" if uv is None else "uv did not install them here"
        raise pytest.UsageError(
            f"The tests need packages that are not installed ({', '.join(missing)}), and {why}. "
            f"Install them with `uv sync --group {GROUP}`, or `pip install --group {GROUP}`."
        )
    sys.stderr.write(f"Installing what the tests need (uv run --group {GROUP} pytest) …\n")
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
        GROUP,
        "--python",
        python,
        "pytest",
        *sys.argv[1:],
    ]
    os.execve(uv, command, {**os.environ, TRIED: "1"})
