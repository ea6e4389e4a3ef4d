"""Tests that each long module's tests can be found from its path, and that the paths and names that select tests
exist.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

from support import ROOT, TESTS_FOLDER
from support.plugins.shares import NOTEBOOK_RUN_FIXTURES

PACKAGE = ROOT / "aurora_lab"
MAX_LINES_WITHOUT_TESTS = 100


def read_text(file: Path) -> str:
    return file.read_text(encoding="utf-8") if file.is_file() else ""


def has_mirrored_or_listed_tests(module: Path) -> bool:
    folder = TESTS_FOLDER / module.parent.relative_to(PACKAGE)
    name = module.parent.name if module.name == "__init__.py" else module.stem
    if (folder / f"test_{name}.py").is_file() or (folder / f"test_{name}_live.py").is_file():
        return True
    if module.parent == PACKAGE:  # tests/ itself has no __init__.py
        return any(f"aurora_lab.{name} " in read_text(file) for file in folder.glob("test_*.py"))
    return f"\n{module.name} " in read_text(folder / "__init__.py")


def test_every_long_module_has_mirrored_tests_or_is_listed_in_its_test_package() -> None:
    modules = [
        file for file in PACKAGE.rglob("*.py") if read_text(file).count("\n") > MAX_LINES_WITHOUT_TESTS
    ]
    assert [str(module) for module in modules if not has_mirrored_or_listed_tests(module)] == []


def test_test_files_listed_in_test_packages_exist() -> None:
    listed = [
        (TESTS_FOLDER if "/" in name else index.parent) / name
        for index in TESTS_FOLDER.rglob("__init__.py")
        for name in re.findall(r"(?<= )(?:[\w./]+/)?test_\w+\.py", read_text(index))
    ]
    assert listed
    assert [str(file) for file in listed if not file.is_file()] == []


def test_paths_in_marks_and_ci_scripts_exist() -> None:
    """A mark with a stale path silently stops running its tests when their code changes."""
    prefixes = {
        node.value
        for file in TESTS_FOLDER.rglob("*.py")
        for call in ast.walk(ast.parse(read_text(file)))
        if isinstance(call, ast.Call) and re.search(r"(slow|mark\.ci|_changed)$", ast.unparse(call.func))
        for node in ast.walk(call)
        if isinstance(node, ast.Constant) and str(node.value).startswith(("aurora_lab/", "checks/"))
    }
    for script in (ROOT / ".ci/run", *ROOT.glob(".github/workflows/*.yml")):
        prefixes.update(re.findall(r"tests/[\w./]+", read_text(script)))
    assert len(prefixes) > 30
    assert [prefix for prefix in prefixes if not any(ROOT.glob(f"{prefix}*"))] == []


def test_fixtures_that_keep_a_notebook_run_in_one_share_exist() -> None:
    source = "".join(map(read_text, (TESTS_FOLDER / "lessons").glob("test_*.py")))
    assert [name for name in NOTEBOOK_RUN_FIXTURES if f"def {name}(" not in source] == []
