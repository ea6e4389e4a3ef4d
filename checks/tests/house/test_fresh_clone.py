"""`uv run pytest` in a fresh clone, where only what a learner needs is installed."""

from __future__ import annotations

import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
PROJECT = """
[dependency-groups]
more = ["not-installed-anywhere>=2"]
dev = ["pytest", "not-for-this-system; sys_platform == 'plan9'", { include-group = "more" }]
[tool.pytest.ini_options]
addopts = "--strict-config"
testpaths = ["checks"]
"""

pytestmark = pytest.mark.house


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """A project with this one's conftest.py, whose tests need a package that is not there."""
    (tmp_path / "checks").mkdir()
    shutil.copy(ROOT / "checks/conftest.py", tmp_path / "checks")
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    uv = tmp_path / "uv"
    uv.write_text('#!/bin/sh\nprintf "%s\\n" "$@" "$AURORA_LAB_DEV_GROUP_TRIED"\necho to the terminal >&2\n')
    uv.chmod(0o755)
    return tmp_path


def typed(clone: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    # This run's own options and settings are not the clone's.
    ours = ("PYTEST", "UV", "AURORA_LAB")
    plain = {name: value for name, value in os.environ.items() if not name.startswith(ours)}
    return subprocess.run(
        [sys.executable, "-m", "pytest", *arguments],
        cwd=clone,
        env={**plain, "PATH": "/usr/bin:/bin", **environment},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


def test_pytest_begins_again_with_the_packages_of_the_tests(clone: Path) -> None:
    done = typed(clone, "-k", "two words", "-n", "3", UV=str(clone / "uv"), UV_PYTHON=sys.executable)
    python = f"{sys.version_info.major}.{sys.version_info.minor}"
    asked = ["run", "--project", str(clone), "--group", "dev", "--python", python, "pytest"]
    assert done.stdout.splitlines() == [*asked, "-k", "two words", "-n", "3", "1"]
    assert done.stderr == "Installing what the tests need (uv run --group dev pytest) …\nto the terminal\n"


@pytest.mark.parametrize(
    ("environment", "why"),
    [
        ({}, "and uv was not found"),
        ({"UV": "/bin/false", "AURORA_LAB_DEV_GROUP_TRIED": "1"}, "and uv did not install them here"),
    ],
    ids=["no uv", "no second time"],
)
def test_where_they_cannot_be_had_one_sentence_says_so(
    clone: Path, environment: dict[str, str], why: str
) -> None:
    done = typed(clone, **environment)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    said = (done.stdout + done.stderr).strip()
    assert f"(not-installed-anywhere), {why}. Install them with `uv sync --group dev`" in said
    assert len(said.splitlines()) == 1


def test_unoptimized_python_gives_way_to_the_systems(clone: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    optimized_python = runpy.run_path(str(clone / "checks/conftest.py"))["optimized_python"]
    system = clone / "python3"
    monkeypatch.delenv("UV_PYTHON", raising=False)
    monkeypatch.setattr("sysconfig.get_config_var", lambda _name: "'--enable-shared'")
    assert optimized_python(system) is None, "the system has none of this version"
    system.touch()
    assert optimized_python(system) == system
    assert optimized_python(Path(sys.executable)) is None
    with monkeypatch.context() as patch:
        patch.setenv("UV_PYTHON", "3.11.7")
        assert optimized_python(system) is None
    monkeypatch.setattr("sysconfig.get_config_var", lambda _name: "'--enable-optimizations'")
    assert optimized_python(system) is None
