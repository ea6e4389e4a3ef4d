"""Tests of the packages that the release workflow's commands build from the source archive."""

import os
import re
import shutil
import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest
import yaml

from support import ROOT
from support.commands import run_command

WORKFLOW: dict[Any, Any] = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text("utf-8"))
TIMEOUT_SECONDS = 300

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The folder of the workflow's distributions, and a wheel built from the working tree."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which builds the packages, was not found")
    folder = tmp_path_factory.mktemp("release")
    result = run_command(
        [uv, "build", "--sdist", "--wheel", "--out-dir", folder, ROOT], timeout=TIMEOUT_SECONDS
    )
    assert result.returncode == 0, result.stderr
    (archive,) = folder.glob("*.tar.gz")
    run_command(["tar", "--extract", "--file", archive, "--directory", folder], check=True)
    source = folder / archive.name.removesuffix(".tar.gz")
    environment = {**os.environ, "PATH": os.pathsep.join([str(Path(uv).parent), os.environ["PATH"]])}
    for step in WORKFLOW["jobs"]["build"]["steps"]:
        if command := step.get("run"):
            result = run_command(["sh", "-c", command], env=environment, cwd=source, timeout=TIMEOUT_SECONDS)
            assert result.returncode == 0, result.stdout + result.stderr
    (wheel,) = folder.glob("*.whl")
    return source / "dist", wheel


def test_wheel_from_sdist_is_identical_to_wheel_from_working_tree(built: tuple[Path, Path]) -> None:
    dist, wheel = built
    assert (dist / "aurora-lab" / wheel.name).read_bytes() == wheel.read_bytes()


def test_each_project_has_wheel_sdist_and_no_relative_links_in_description(built: tuple[Path, Path]) -> None:
    for project in WORKFLOW["jobs"]["publish"]["strategy"]["matrix"]["project"]:
        (wheel,) = (built[0] / project).glob("*.whl")
        assert len(list((built[0] / project).glob("*.tar.gz"))) == 1
        with zipfile.ZipFile(wheel) as file:
            (name,) = (each for each in file.namelist() if each.endswith(".dist-info/METADATA"))
            metadata = file.read(name).decode()
        assert f"\nName: {project}\n" in metadata
        # Relative links would be broken on PyPI, which resolves them against its own site.
        assert not re.search(r"\]\((?!https://)", metadata)


@pytest.mark.parametrize("kind", ["*.whl", "*.tar.gz"], ids=["wheel", "source"])
@pytest.mark.parametrize(
    ("project", "module"),
    [("aurora-lab", "aurora_lab"), ("aurora-lab-region", "aurora_lab"), ("pytest-aurora", "pytest_aurora")],
)
def test_each_wheel_and_sdist_installs_into_empty_environment(
    built: tuple[Path, Path], tmp_path: Path, project: str, module: str, kind: str
) -> None:
    """Dependencies are left out here, because other tests cover installing them."""
    uv, python = os.environ.get("UV") or "uv", tmp_path / "bin" / "python"
    run_command([uv, "venv", "--python", sys.executable, tmp_path], check=True)
    (file,) = (built[0] / project).glob(kind)
    requirement = f"{project} @ {file.as_uri()}"
    result = run_command(
        [uv, "pip", "install", "--python", python, "--no-deps", requirement],
        cwd=tmp_path,
        timeout=TIMEOUT_SECONDS,
    )
    assert result.returncode == 0, result.stderr
    script = f"import importlib.util; print(importlib.util.find_spec({module!r}).origin)"
    assert Path(run_command([python, "-c", script], cwd=tmp_path, check=True).stdout.strip()).is_relative_to(
        tmp_path
    )


def test_release_workflow_has_only_manual_trigger() -> None:
    assert WORKFLOW[True] == "workflow_dispatch"  # YAML parses the key `on` as a boolean
