"""Nobody needs a compiler: what an installer takes for each system of the README has wheels for it."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import package_cache
from support.commands import run_command

PROJECT = Path(__file__).resolve().parents[3] / "pyproject.toml"
"""The small install needs nothing more."""
SYSTEMS = ("x86_64-apple-darwin", "aarch64-apple-darwin", "x86_64-manylinux_2_28", "aarch64-manylinux_2_28")

pytestmark = pytest.mark.ci("wheels for other systems", unless="pyproject.toml")


@pytest.mark.parametrize("system", SYSTEMS)
def test_every_package_has_a_wheel(system: str) -> None:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which knows what would be installed, was not found")
    # Without the pins of pyproject.toml, which neither pip nor `uv tool install` reads.
    asked = [uv, "pip", "compile", "--quiet", "--no-config", "--no-header", "--no-annotate"]
    asked += ["--python-platform", system]
    mac = {**os.environ, "MACOSX_DEPLOYMENT_TARGET": "15.0"}
    chosen = run_command([*asked, PROJECT], env=mac, timeout=200)
    assert chosen.returncode == 0, chosen.stderr
    packages = f"{chosen.stdout}\n{package_cache.RATTLER_PACKAGE}\n"
    wheels = run_command(
        [*asked, "--no-deps", "--only-binary", ":all:", "-"], env=mac, input=packages, timeout=200
    )
    assert wheels.returncode == 0, wheels.stderr
