"""Tests that the metadata of the three distributions is consistent."""

from __future__ import annotations

import re
import sys
import tomllib
from typing import Any

from packaging.requirements import Requirement

from support import ROOT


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
