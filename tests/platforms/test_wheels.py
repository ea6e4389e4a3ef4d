"""Tests that every dependency has a wheel for each supported system, so no compiler is needed."""

import os
import re
import shutil
import subprocess

import pytest

from aurora_lab.emulator.runtime import package_cache
from support import ROOT
from support.commands import run_command

PROJECT = ROOT / "pyproject.toml"
"""The full package's dependencies include those of `aurora-lab-region`, so this one file covers both."""
SYSTEMS = ("x86_64-apple-darwin", "aarch64-apple-darwin", "x86_64-manylinux_2_28", "aarch64-manylinux_2_28")
WINDOWS = ("x86_64-pc-windows-msvc", "aarch64-pc-windows-msvc")
"""There, the installation has to succeed so that the command can point to WSL."""
NEWEST_PYTHON = "3.15"
"""What uv downloads on a fresh machine."""

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("system", SYSTEMS + WINDOWS)
def test_every_dependency_has_wheel_for_each_supported_system(system: str) -> None:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which resolves the dependencies, was not found")
    # `--no-config` ignores uv's pins in pyproject.toml, because neither pip nor `uv tool install` reads them.
    command = [uv, "pip", "compile", "--quiet", "--no-config", "--no-header", "--no-annotate"]
    command += ["--python-platform", system, "--python-version", NEWEST_PYTHON]
    environment = {**os.environ, "MACOSX_DEPLOYMENT_TARGET": "15.0"}
    resolved = run_command([*command, PROJECT], env=environment, timeout=200)
    assert resolved.returncode == 0, resolved.stderr
    packages = resolved.stdout + ("" if system in WINDOWS else package_cache.RATTLER_PACKAGE)
    wheels = run_command(
        [*command, "--no-deps", "--only-binary", ":all:", "-"], env=environment, input=packages, timeout=200
    )
    assert wheels.returncode == 0, wheels.stderr


@pytest.mark.parametrize(
    "path", ["pyproject.toml", "docker/region/README.md", "docker/pytest-aurora/README.md"]
)
def test_description_does_not_install_our_name_from_pypi(path):
    text = (ROOT / path).read_text(encoding="utf-8")
    assert re.findall(r"(?:install|uvx|uv add) `?(?:aurora-lab|pytest-aurora)", text) == []


@pytest.mark.slow
@pytest.mark.parametrize("version", ["0.8.22", "0.11.12"])
def test_old_uv_is_told_to_update(version):
    old_uv = ["uv", "tool", "run", "--no-config", "--from", f"uv=={version}", "uv"]
    result = subprocess.run(
        [*old_uv, "python", "list", "--offline"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert "Required uv version `>=0.13`" in result.stderr
