"""Tests that the metadata of the three distributions is consistent, and that each wheel has what its users run."""

import ast
import io
import os
import re
import shutil
import sys
import tomllib
import zipfile
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement

from aurora_lab.authoring.handout import HUB_PATHS, INCLUDED_PATHS
from aurora_lab.cli.commands import COMMANDS
from aurora_lab.cli.small_install import COURSE_COMMANDS
from aurora_lab.emulator.controlplane.release import CLONE_ONLY_PATHS, REGION_PACKAGES
from support import ROOT
from support.commands import run_command

pytestmark = pytest.mark.extended

Wheel = dict[str, bytes]
"""The files of a wheel's package `aurora_lab`, by their path in a clone."""

GUARDED_IMPORTS = {
    # `lab` comes from `lab_without_course.py` instead.
    ("aurora_lab/__init__.py", "aurora_lab/course/lab.py"),
    # For `reset LESSON`, which is refused: see `_format_error` in `cli/main.py`.
    ("aurora_lab/cli/learning/reset.py", "aurora_lab/course/lesson_notebooks.py"),
    ("aurora_lab/cli/learning/reset.py", "aurora_lab/course/overview/__init__.py"),
    ("aurora_lab/cli/learning/reset.py", "aurora_lab/course/overview/home_page.py"),
}
"""The imports of the course that `aurora-lab-region` doesn't execute, or reports as a missing course."""


def read_project(folder: str) -> dict[str, Any]:
    pyproject: dict[str, Any] = tomllib.loads((ROOT / folder / "pyproject.toml").read_text(encoding="utf-8"))
    return pyproject["project"]


LAB, REGION, PLUGIN = read_project("."), read_project("docker/region"), read_project("docker/pytest-aurora")


def pytest_plugins_of(project: dict[str, Any]) -> dict[str, str]:
    entry_points: dict[str, str] = project.get("entry-points", {}).get("pytest11", {})
    return entry_points


def test_region_and_lab_share_version_license_python_and_scripts() -> None:
    for name in ("version", "license", "requires-python", "scripts"):
        assert REGION[name] == LAB[name], name


def test_region_dependencies_are_subset_of_lab_dependencies() -> None:
    lab_requirements = {(each.name, each.marker): each for each in map(Requirement, LAB["dependencies"])}
    for line in REGION["dependencies"]:
        in_region = Requirement(line)
        in_lab = lab_requirements[in_region.name, in_region.marker]
        assert in_region.specifier == in_lab.specifier, line
        assert in_region.extras <= in_lab.extras, line


def test_region_registers_only_pytest_plugins_that_need_no_course() -> None:
    expected_names = {name for name in pytest_plugins_of(LAB) if not name.startswith("aurora_lab.course.")}
    assert pytest_plugins_of(REGION) == {name: pytest_plugins_of(LAB)[name] for name in expected_names}


def test_pytest_aurora_depends_only_on_pytest_and_shares_entry_point_name() -> None:
    assert (PLUGIN["version"], PLUGIN["license"]) == (LAB["version"], LAB["license"])
    assert [Requirement(line).name for line in PLUGIN["dependencies"]] == ["pytest"]
    assert pytest_plugins_of(PLUGIN).keys() == pytest_plugins_of(REGION).keys()
    for file in (ROOT / "aurora_lab/testing/fixtures").glob("*.py"):
        imported = re.findall(r"^ *(?:from|import) (\w+)", file.read_text(encoding="utf-8"), re.MULTILINE)
        assert set(imported) <= {*sys.stdlib_module_names, "pytest"}, file.name


def build_wheel(project: str, folder: Path) -> zipfile.ZipFile:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which builds the packages, was not found")
    result = run_command([uv, "build", "--wheel", "--out-dir", folder, ROOT / project], timeout=300)
    assert result.returncode == 0, result.stderr
    (wheel,) = folder.glob("*.whl")
    return zipfile.ZipFile(wheel)


def read_package(wheel: zipfile.ZipFile, prefix: str = "") -> Wheel:
    names = [name for name in wheel.namelist() if name.startswith(f"{prefix}aurora_lab/")]
    return {name.removeprefix(prefix): wheel.read(name) for name in names}


@pytest.fixture(scope="module")
def lab_wheel(tmp_path_factory: pytest.TempPathFactory) -> Wheel:
    with build_wheel(".", tmp_path_factory.mktemp("lab")) as wheel:
        return read_package(wheel)


@pytest.fixture(scope="module")
def region_wheel(tmp_path_factory: pytest.TempPathFactory) -> Wheel:
    """The wheel of `aurora-lab-region`, taken from that of `pytest-aurora`, so that one build covers both."""
    with build_wheel("docker/pytest-aurora", tmp_path_factory.mktemp("plugin")) as plugin:
        (name,) = (name for name in plugin.namelist() if name.endswith(".whl"))
        with zipfile.ZipFile(io.BytesIO(plugin.read(name))) as wheel:
            return read_package(wheel, "aurora_lab_region/")


@cache
def files_of_module(module: str) -> set[str]:
    """Return the files of a clone that importing `module` executes, including those of its packages."""
    package = module.rpartition(".")[0]
    path = module.replace(".", "/")
    files = {file for file in (f"{path}.py", f"{path}/__init__.py") if (ROOT / file).is_file()}
    return files | files_of_module(package) if package else files


def named_modules(source: bytes, in_strings: bool) -> Iterator[str]:
    """Yield the modules that `source` imports, and optionally those in strings such as "module:name"."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import():
                yield from (alias.name for alias in node.names)
            case ast.ImportFrom(level=0):
                yield from (f"{node.module}.{alias.name}" for alias in node.names)
            case ast.Constant(value=str(text)) if in_strings and re.fullmatch(r"aurora_lab\.[\w.:]+", text):
                yield text.partition(":")[0]


def find_missing_imports(wheel: Wheel) -> set[tuple[str, str]]:
    """Return each file of the wheel that imports one that is left out, with that file."""
    missing = set()
    for name, source in wheel.items():
        if not name.endswith(".py"):
            continue
        # This table names every command, and imports only those that are used.
        is_table = name == "aurora_lab/cli/commands.py"
        for module in set(named_modules(source, in_strings=not is_table)):
            missing |= {(name, file) for file in files_of_module(module) if file not in wheel}
    return missing


def find_shipped_commands(wheel: Wheel) -> set[str]:
    return {name for name, command in COMMANDS.items() if files_of_module(command.module) <= set(wheel)}


def test_lab_wheel_has_every_command_and_import_but_no_site_generator(lab_wheel: Wheel) -> None:
    assert find_missing_imports(lab_wheel) == set()
    assert find_shipped_commands(lab_wheel) == set(COMMANDS)
    package = ROOT / "aurora_lab"
    for file in package.rglob("*.py"):
        is_clone_only = any(file.is_relative_to(package / path) for path in CLONE_ONLY_PATHS)
        assert (file.relative_to(ROOT).as_posix() in lab_wheel) != is_clone_only, file


def test_only_the_solutions_wheel_has_solutions_and_together_they_have_what_a_handout_needs(
    lab_wheel: Wheel, tmp_path: Path
) -> None:
    with build_wheel("docker/solutions", tmp_path) as wheel:
        solutions = read_package(wheel)
    assert read_project("docker/solutions")["version"] == LAB["version"]
    assert [name for name in lab_wheel if "/solutions/" in name or name in solutions] == []
    for path in (*INCLUDED_PATHS, *HUB_PATHS, "lessons/course.toml", "solutions/.editions/05.tar.xz"):
        assert any(name.startswith(f"aurora_lab/_course/{path}") for name in (*lab_wheel, *solutions)), path


def test_region_wheel_has_only_the_commands_that_it_offers_and_their_imports(region_wheel: Wheel) -> None:
    assert find_missing_imports(region_wheel) == GUARDED_IMPORTS
    assert find_shipped_commands(region_wheel) == set(COMMANDS) - COURSE_COMMANDS
    assert not [name for name in region_wheel if re.search(r"/(grader|scenarios|authoring)/|\.pyc$", name)]


def test_both_wheels_have_the_same_region_code(lab_wheel: Wheel, region_wheel: Wheel) -> None:
    """Otherwise, each would take the other's running region for an earlier release, and restart it."""
    folders = tuple(f"aurora_lab/{package}/" for package in REGION_PACKAGES)
    in_lab = {name for name in lab_wheel if name.startswith(folders)}
    assert in_lab
    assert {name for name in region_wheel if name.startswith(folders)} == in_lab
