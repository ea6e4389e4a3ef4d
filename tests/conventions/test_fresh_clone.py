"""Tests of a fresh clone: its pins, its line endings, and `uv run pytest` before the dev group is installed."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet

from support import ROOT

pytestmark = pytest.mark.extended

SETTINGS = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
PROJECT = """
[dependency-groups]
more = ["not-installed-anywhere>=2"]
dev = ["pytest", "not-for-this-system; sys_platform == 'plan9'", { include-group = "more" }]
[tool.pytest.ini_options]
addopts = "--strict-config"
"""
CONFTEST = """
from pathlib import Path
from dev_group import install_dev_group

def pytest_addoption(pluginmanager):
    install_dev_group(Path(__file__).parent, pluginmanager)
"""
UV = """#!/bin/sh
echo "$@" > uv-arguments
mkdir not_installed_anywhere-2.dist-info
printf 'Name: not-installed-anywhere\\nVersion: 2\\n' > not_installed_anywhere-2.dist-info/METADATA
printf '[pytest11]\\nnew = new_plugin\\n' > not_installed_anywhere-2.dist-info/entry_points.txt
echo 'def pytest_addoption(parser): parser.addoption("--new")' > new_plugin.py
"""
"""Installs the missing package, a pytest plugin with an option, into the working folder."""


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """A project whose dev group has a package that isn't installed."""
    shutil.copy(ROOT / "tests/support/dev_group.py", tmp_path)
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    (tmp_path / "test_new.py").write_text("def test_new(pytestconfig): assert pytestconfig.option.new == '3'")
    (tmp_path / "uv").write_text(UV)
    (tmp_path / "uv").chmod(0o755)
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


def test_missing_dev_packages_are_installed_for_this_python_and_their_plugins_loaded(clone: Path) -> None:
    result = run_pytest(clone, "--new=3", UV=str(clone / "uv"))
    assert "1 passed" in result.stdout, result.stdout + result.stderr
    assert result.stderr == "Installing what the tests need (uv sync --group dev) …\n"
    assert (clone / "uv-arguments").read_text().endswith(f"--inexact --group dev --python {sys.executable}\n")


@pytest.mark.parametrize("environment", [{}, {"UV": shutil.which("false")}], ids=["no uv", "uv fails"])
def test_uninstallable_dev_packages_print_one_line_error(clone: Path, environment: dict[str, str]) -> None:
    result = run_pytest(clone, **environment)
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    assert result.stdout == ""
    last_line = result.stderr.strip().splitlines()[-1]
    assert "(not-installed-anywhere). Install them with `uv sync --group dev`" in last_line


def test_every_direct_dependency_is_pinned() -> None:
    lines = SETTINGS["project"]["dependencies"] + SETTINGS["dependency-groups"]["dev"]
    direct = [Requirement(line) for line in lines if isinstance(line, str)]
    pinned = {Requirement(line).name for line in SETTINGS["tool"]["uv"]["constraint-dependencies"]}
    assert {each.name for each in direct if not each.marker} - pinned == set()


def test_clone_accepts_exactly_the_pythons_that_the_workflow_tests() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/tests.yml").read_text(encoding="utf-8"))
    accepted = SpecifierSet(SETTINGS["project"]["requires-python"]).filter(
        f"3.{minor}" for minor in range(99)
    )
    assert list(accepted) == workflow["jobs"]["tests"]["strategy"]["matrix"]["python"]


@pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")
def test_git_for_windows_checks_out_scripts_with_lf(tmp_path: Path) -> None:
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    (tmp_path / "run").write_bytes(b"#!/bin/sh\n")
    for command in ("init", "add run", "checkout-index --prefix=copy/ run"):
        subprocess.run(["git", "-c", "core.autocrlf=true", *command.split()], cwd=tmp_path, check=True)
    assert (tmp_path / "copy/run").read_bytes() == b"#!/bin/sh\n"
