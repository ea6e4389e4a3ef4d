"""What the release workflow publishes: its own commands, in an unpacked source archive."""

from __future__ import annotations

import os
import re
import shutil
import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest
import yaml

from support.commands import run_command

ROOT = Path(__file__).resolve().parents[3]
WORKFLOW: dict[Any, Any] = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text("utf-8"))
SECONDS = 300

pytestmark = pytest.mark.ci(
    "the packages for PyPI", unless=("docker/region/", "docker/pytest-aurora/", ".github/workflows/release")
)


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The folder of what the workflow builds from the source archive, and the wheel of the working tree."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which builds the packages, was not found")
    folder = tmp_path_factory.mktemp("release")
    done = run_command([uv, "build", "--sdist", "--wheel", "--out-dir", folder, ROOT], timeout=SECONDS)
    assert done.returncode == 0, done.stderr
    (archive,) = folder.glob("*.tar.gz")
    run_command(["tar", "--extract", "--file", archive, "--directory", folder], check=True)
    source = folder / archive.name.removesuffix(".tar.gz")
    environment = {**os.environ, "PATH": os.pathsep.join([str(Path(uv).parent), os.environ["PATH"]])}
    for step in WORKFLOW["jobs"]["build"]["steps"]:
        if command := step.get("run"):
            done = run_command(["sh", "-c", command], env=environment, cwd=source, timeout=SECONDS)
            assert done.returncode == 0, done.stdout + done.stderr
    (wheel,) = folder.glob("*.whl")
    return source / "dist", wheel


def test_the_source_archive_makes_the_same_wheel_as_the_tree(built: tuple[Path, Path]) -> None:
    dist, wheel = built
    assert (dist / "aurora-lab" / wheel.name).read_bytes() == wheel.read_bytes()


def test_each_project_has_what_is_published_and_a_page_without_dead_links(built: tuple[Path, Path]) -> None:
    for project in WORKFLOW["jobs"]["publish"]["strategy"]["matrix"]["project"]:
        (wheel,) = (built[0] / project).glob("*.whl")
        assert len(list((built[0] / project).glob("*.tar.gz"))) == 1
        with zipfile.ZipFile(wheel) as file:
            (name,) = (each for each in file.namelist() if each.endswith(".dist-info/METADATA"))
            metadata = file.read(name).decode()
        assert f"\nName: {project}\n" in metadata
        # PyPI would look for the repository's files on its own server.
        assert not re.search(r"\]\((?!https://)", metadata)


@pytest.mark.parametrize("kind", ["*.whl", "*.tar.gz"], ids=["wheel", "source"])
@pytest.mark.parametrize(
    ("project", "module"),
    [("aurora-lab", "aurora_lab"), ("aurora-lab-region", "aurora_lab"), ("pytest-aurora", "pytest_aurora")],
)
def test_each_is_installed_in_an_empty_environment(
    built: tuple[Path, Path], tmp_path: Path, project: str, module: str, kind: str
) -> None:
    """What they depend on is installed in other tests."""
    uv, python = os.environ.get("UV") or "uv", tmp_path / "bin" / "python"
    run_command([uv, "venv", "--python", sys.executable, tmp_path], check=True)
    (file,) = (built[0] / project).glob(kind)
    wanted = f"{project} @ {file.as_uri()}"
    done = run_command(
        [uv, "pip", "install", "--python", python, "--no-deps", wanted], cwd=tmp_path, timeout=SECONDS
    )
    assert done.returncode == 0, done.stderr
    look = f"import importlib.util; print(importlib.util.find_spec({module!r}).origin)"
    assert Path(run_command([python, "-c", look], cwd=tmp_path, check=True).stdout.strip()).is_relative_to(
        tmp_path
    )


def test_only_a_person_can_start_it() -> None:
    assert WORKFLOW[True] == "workflow_dispatch"  # YAML takes the key `on` for a truth value
