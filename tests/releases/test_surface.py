"""Tests that the public surface of the newest release is still offered, and of the comparison itself."""

import ast
import inspect
import json
import sys
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios.cluster import LabCluster
from support import ROOT
from support.commands import run_command
from support.releases.breaking_changes import find_breaking_changes
from support.releases.commits import NEWEST_RELEASE, RELEASES_WITH_EDITIONS
from support.releases.notebooks import find_released_text, list_released_lessons, read_released

HERE = Path(__file__).parent
Change = Callable[[dict[str, Any]], object]

SURFACE: dict[str, Any] = {
    "aws": {"rds": ["CreateDBCluster", "DeleteDBCluster"]},
    "cli": {
        "arguments": [],
        "options": {},
        "commands": {
            "fault": {
                "arguments": [
                    {"name": "kind", "required": True, "type": "choice", "choices": ["az", "region"]},
                    {"name": "name", "required": False, "type": "text"},
                ],
                "options": {
                    "--undo -u": {"type": "boolean", "required": False, "flag": True, "default": False},
                    "--runtime": {"type": "choice", "required": False, "choices": ["auto", "embedded"]},
                },
            }
        },
    },
    "environment": {"named": ["AURORA_LAB_HOME"]},
    "files": {"region.json": ["pid", "token"], "home_format": 1, "progress": "progress.txt"},
    "lab": {
        "methods": {
            "map": "(cluster: 'str | None' = None, region: 'str' = '') -> 'LiveMap | Card'",
            "check": "(exercise: 'str') -> 'Card'",
            "answer": "(exercise: 'str', **evidence: 'Any') -> 'dict[str, Any]'",
        },
        "properties": {"aws": "RealAws"},
        "cell_magics": ["real_aws"],
    },
    "lessons": {"05": {"file": "05_hands_on_psql.ipynb", "exercises": ["05.1", "05.2"]}},
    "package": {
        "entry_points": {"console_scripts": {"aurora-lab": "a:main"}},
        "version": "1",
        "requires": ["x"],
    },
    "pytest": {"--grade-runtime": {"action": "store", "choices": None, "default": "auto", "type": None}},
}


def fault_command(surface: dict[str, Any]) -> dict[str, Any]:
    command: dict[str, Any] = surface["cli"]["commands"]["fault"]
    return command


def test_additions_and_new_defaults_are_not_breaking_changes() -> None:
    after = deepcopy(SURFACE)
    after["package"] |= {"version": "2", "requires": []}
    after["files"]["home_format"] = 2
    after["files"]["region.json"].insert(0, "new")
    after["aws"]["dsql"] = ["CreateCluster"]
    after["lessons"]["05"]["exercises"].append("05.3")
    after["lab"]["methods"] |= {
        "map": "(cluster: 'str' = 'x', region: 'str' = '', live: 'bool' = True) -> 'Card'",
        "new": "(needed: 'str') -> 'Card'",
    }
    fault_command(after)["options"]["--new"] = {"type": "text", "required": False}
    fault_command(after)["options"]["--undo --back -u"] = fault_command(after)["options"].pop("--undo -u") | {
        "default": True
    }
    fault_command(after)["arguments"][0]["choices"].insert(0, "network")
    fault_command(after)["arguments"].append({"name": "more", "required": False, "type": "text"})
    assert find_breaking_changes(SURFACE, after) == []


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda now: now["aws"]["rds"].pop(), "aws: rds: DeleteDBCluster is gone"),
        (lambda now: now["cli"]["commands"].clear(), "aurora-lab fault is gone"),
        (lambda now: fault_command(now)["options"].pop("--runtime"), "aurora-lab fault: --runtime is gone"),
        (
            lambda now: fault_command(now)["options"].update(
                {"--undo": fault_command(now)["options"].pop("--undo -u")}
            ),
            "aurora-lab fault: -u is gone",
        ),
        (
            lambda now: fault_command(now)["options"]["--runtime"]["choices"].pop(),
            "aurora-lab fault --runtime: no longer accepts embedded",
        ),
        (
            lambda now: fault_command(now)["options"].update({"--why": {"type": "text", "required": True}}),
            "aurora-lab fault: now requires --why",
        ),
        (lambda now: fault_command(now)["arguments"].pop(), "aurora-lab fault: no longer accepts NAME"),
        (
            lambda now: fault_command(now)["arguments"][1].update(required=True),
            "aurora-lab fault NAME: is now required",
        ),
        (
            lambda now: fault_command(now)["arguments"][1].update(choices=["a1"]),
            "aurora-lab fault NAME: no longer accepts any",
        ),
        (lambda now: now["environment"]["named"].clear(), "environment: named: AURORA_LAB_HOME is gone"),
        (lambda now: now["files"]["region.json"].pop(), "files: region.json: token is gone"),
        (
            lambda now: now["files"].update(progress="done.txt"),
            "files: progress: was progress.txt, is now done.txt",
        ),
        (lambda now: now["lab"]["methods"].pop("check"), "lab.check is gone"),
        (
            lambda now: now["lab"]["methods"].update(check="(exercise: 'str', why: 'str') -> 'Card'"),
            "lab.check: now requires why",
        ),
        (
            lambda now: now["lab"]["methods"].update(map="(region: 'str' = '') -> 'Card'"),
            "lab.map: no longer accepts cluster",
        ),
        (lambda now: now["lab"]["properties"].clear(), "lab properties: aws is gone"),
        (lambda now: now["lessons"]["05"]["exercises"].pop(0), "lessons: 05: exercises: 05.1 is gone"),
        (lambda now: now["pytest"].clear(), "pytest: --grade-runtime is gone"),
    ],
)
def test_removal_or_new_requirement_is_reported_as_breaking_change(change: Change, message: str) -> None:
    after = deepcopy(SURFACE)
    change(after)
    assert message in find_breaking_changes(SURFACE, after)


@pytest.fixture(scope="module")
def surface() -> dict[str, Any]:
    return dict(
        json.loads(run_command([sys.executable, HERE / "surface.py"], check=True, timeout=120).stdout)
    )


def test_current_surface_has_no_breaking_changes_since_the_newest_release(surface: dict[str, Any]) -> None:
    before = json.loads((HERE / "surfaces" / f"{NEWEST_RELEASE}.json").read_text(encoding="utf-8"))
    in_changelog = ["aurora-lab bill --config: multiple was None, is now True"]
    assert find_breaking_changes(before, surface) == in_changelog


@pytest.mark.parametrize("page", ["docs/reference/lab.md", "docs/reference/fixtures.md"])
def test_reference_has_every_name_that_the_newest_release_documents(page: str) -> None:
    headings = find_released_text(NEWEST_RELEASE, "^#+ `.*", page)
    assert headings - set((ROOT / page).read_text(encoding="utf-8").splitlines()) == set()


def test_modules_that_the_newest_manual_runs_still_exist() -> None:
    commands = find_released_text(NEWEST_RELEASE, r"[-]m aurora_lab[a-z_.]+", "docs", ":!docs/contributing")
    # This one stands only in the HTML comment of generated pages, which is for contributors.
    commands = [command for command in commands if not command.endswith("authoring.reference")]
    assert [command for command in commands if not find_spec(command.split()[1])] == []


def find_unknown_uses(sources: list[str]) -> list[str]:
    """Return what a notebook imports from the lab, or calls on `lab`, a cluster or a scenario, that doesn't exist."""
    nodes: list[ast.AST] = []
    for source in sources:
        with suppress(SyntaxError):  # a cell magic
            nodes += ast.walk(ast.parse(source))
    imported = {
        alias.name: getattr(import_module(node.module), alias.name, None)
        for node in nodes
        if isinstance(node, ast.ImportFrom) and node.module and node.module.startswith("aurora_lab.")
        for alias in node.names
    }
    factories = {name: value for name, value in imported.items() if inspect.isclass(value)}
    factories["lab.cluster"] = LabCluster
    owners = {name: value for name, value in imported.items() if inspect.ismodule(value)} | {"lab": Lab}
    for node in nodes:
        match node:
            case ast.Assign([ast.Name(name)], ast.Call(function)) if ast.unparse(function) in factories:
                owners[name] = factories[ast.unparse(function)]
    unknown = [name for name, value in imported.items() if value is None]
    for node in nodes:
        match node:
            case ast.Call(ast.Attribute(ast.Name(name), method)) if name in owners:
                unknown += [] if hasattr(owners[name], method) else [f"{name}.{method}"]
            case ast.Call(ast.Attribute(ast.Call(function), method)) if ast.unparse(function) in factories:
                unknown += [] if hasattr(factories[ast.unparse(function)], method) else [method]
    return unknown


def test_unknown_import_and_call_are_found() -> None:
    sources = [
        "from aurora_lab.models.money import shown",
        "shop = lab.cluster('a')",
        "shop.ask(); lab.mend()",
    ]
    assert find_unknown_uses(sources) == ["shown", "shop.ask", "lab.mend"]


@pytest.mark.extended
@pytest.mark.parametrize("release", RELEASES_WITH_EDITIONS)
def test_solved_notebooks_find_all_that_they_import_and_call(release: str) -> None:
    for lesson in list_released_lessons(release):
        cells = read_released(release, lesson, "solutions").cells
        assert find_unknown_uses([cell.source for cell in cells if cell.cell_type == "code"]) == [], lesson
