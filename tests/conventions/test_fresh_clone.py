"""Tests of `uv run pytest` in a fresh clone, where the dev group isn't installed."""

from __future__ import annotations

import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support import ROOT

PROJECT = """
[dependency-groups]
more = ["not-installed-anywhere>=2"]
dev = ["pytest", "not-for-this-system; sys_platform == 'plan9'", { include-group = "more" }]
[tool.pytest.ini_options]
addopts = "--strict-config"
testpaths = ["checks"]
"""


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """A project with our conftest.py, whose dev group has a package that isn't installed."""
    (tmp_path / "checks").mkdir()
    shutil.copy(ROOT / "checks/conftest.py", tmp_path / "checks")
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    uv = tmp_path / "uv"
    uv.write_text('#!/bin/sh\nprintf "%s\\n" "$@" "$AURORA_LAB_DEV_GROUP_TRIED"\necho to the terminal >&2\n')
    uv.chmod(0o755)
    return tmp_path


def run_pytest(clone: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    # The clone must not inherit this test run's options and settings.
    excluded = ("PYTEST", "UV", "AURORA_LAB")
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(excluded)}
    return subprocess.run(
        [sys.executable, "-m", "pytest", *arguments],
        cwd=clone,
        env={**inherited, "PATH": "/usr/bin:/bin", **environment},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


def test_pytest_reexecutes_through_uv_when_dev_packages_are_missing(clone: Path) -> None:
    result = run_pytest(clone, "-k", "two words", "-n", "3", UV=str(clone / "uv"), UV_PYTHON=sys.executable)
    python = f"{sys.version_info.major}.{sys.version_info.minor}"
    uv_arguments = ["run", "--project", str(clone), "--group", "dev", "--python", python, "pytest"]
    assert result.stdout.splitlines() == [*uv_arguments, "-k", "two words", "-n", "3", "1"]
    assert result.stderr == "Installing what the tests need (uv run --group dev pytest) …\nto the terminal\n"


@pytest.mark.parametrize(
    ("environment", "reason"),
    [
        ({}, "and uv was not found"),
        ({"UV": "/bin/false", "AURORA_LAB_DEV_GROUP_TRIED": "1"}, "and uv did not install them here"),
    ],
    ids=["no uv", "uv was already tried"],
)
def test_uninstallable_dev_packages_print_one_line_error(
    clone: Path, environment: dict[str, str], reason: str
) -> None:
    result = run_pytest(clone, **environment)
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    output = (result.stdout + result.stderr).strip()
    assert f"(not-installed-anywhere), {reason}. Install them with `uv sync --group dev`" in output
    assert len(output.splitlines()) == 1


def test_system_python_is_preferred_to_unoptimized_python(
    clone: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    optimized_python = runpy.run_path(str(clone / "checks/conftest.py"))["optimized_python"]
    system = clone / "python3"
    monkeypatch.delenv("UV_PYTHON", raising=False)
    monkeypatch.setattr("sysconfig.get_config_var", lambda _name: "'--enable-shared'")
    assert optimized_python(system) is None, "the system has no Python of this version"
    system.touch()
    assert optimized_python(system) == system
    assert optimized_python(Path(sys.executable)) is None
    with monkeypatch.context() as patch:
        patch.setenv("UV_PYTHON", "3.11.7")
        assert optimized_python(system) is None
    monkeypatch.setattr("sysconfig.get_config_var", lambda _name: "'--enable-optimizations'")
    assert optimized_python(system) is None
