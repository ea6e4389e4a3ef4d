"""What the three distributions of the package say about it is the same."""

from __future__ import annotations

import re
import sys
import tomllib
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[3]

pytestmark = pytest.mark.house


def project(folder: str) -> dict[str, Any]:
    found: dict[str, Any] = tomllib.loads((ROOT / folder / "pyproject.toml").read_text(encoding="utf-8"))
    return found["project"]


LAB, REGION, PLUGIN = project("."), project("docker/region"), project("docker/pytest-aurora")


def plugins(of: dict[str, Any]) -> dict[str, str]:
    found: dict[str, str] = of.get("entry-points", {}).get("pytest11", {})
    return found


def test_they_are_one_release() -> None:
    for name in ("version", "license", "requires-python", "scripts"):
        assert REGION[name] == LAB[name], name


def test_the_region_needs_nothing_that_the_lab_does_not() -> None:
    of_lab = {(each.name, each.marker): each for each in map(Requirement, LAB["dependencies"])}
    for line in REGION["dependencies"]:
        mine = Requirement(line)
        theirs = of_lab[mine.name, mine.marker]
        assert mine.specifier == theirs.specifier, line
        assert mine.extras <= theirs.extras, line


def test_the_region_has_the_plugins_that_need_no_course() -> None:
    of_region = {name for name in plugins(LAB) if not name.startswith("aurora_lab.course.")}
    assert plugins(REGION) == {name: plugins(LAB)[name] for name in of_region}


def test_the_plugin_brings_nothing_but_pytest_and_is_loaded_once() -> None:
    assert (PLUGIN["version"], PLUGIN["license"]) == (LAB["version"], LAB["license"])
    assert [Requirement(line).name for line in PLUGIN["dependencies"]] == ["pytest"]
    assert plugins(PLUGIN).keys() == plugins(REGION).keys()
    for file in (ROOT / "aurora_lab/testing/fixtures").glob("*.py"):
        imported = re.findall(r"^ *(?:from|import) (\w+)", file.read_text(encoding="utf-8"), re.MULTILINE)
        assert set(imported) <= {*sys.stdlib_module_names, "pytest"}, file.name
