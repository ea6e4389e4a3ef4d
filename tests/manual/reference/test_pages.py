"""Tests that the committed reference is up to date and complete.

The tests of completeness read the committed pages, and find the public names without the generator's help.
"""

import re
import tomllib
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import click
import pytest

from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.course.lab import Lab
from aurora_lab.course.real_aws.api import RealAws
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.manual.reference.pages import COMMAND, FOLDER, PAGES, render_page, write_pages
from aurora_lab.testing.fixtures import Aurora, Measured

pytestmark = pytest.mark.extended

ROOT = FOLDER.parents[1]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
PLUGINS = [import_module(name) for name in PROJECT["entry-points"]["pytest11"].values()]


def read_page(name: str) -> str:
    return (FOLDER / name).read_text(encoding="utf-8")


def read_sections(name: str) -> list[tuple[str, str]]:
    """Return each heading of a page, without backticks, with the text below it."""
    _, *parts = re.split(r"^#+ (.+)$", read_page(name), flags=re.MULTILINE)
    return [(heading.strip("`"), text) for heading, text in zip(parts[::2], parts[1::2], strict=True)]


def walk_commands(command: click.Command, path: str) -> Iterator[tuple[str, click.Command]]:
    yield path, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            child = command.get_command(context, name)
            assert child is not None
            yield from walk_commands(child, f"{path} {name}")


def find_missing_names(page: str, receiver: str, value: object) -> list[str]:
    text = read_page(page)
    return [name for name in dir(value) if not name.startswith("_") and f"`{receiver}.{name}`" not in text]


@pytest.mark.parametrize("name", PAGES)
def test_page_is_up_to_date(name: str) -> None:
    if read_page(name) != render_page(name):
        pytest.fail(f"docs/reference/{name} is stale. Run `{COMMAND}`, and commit the result.", pytrace=False)


def test_only_missing_and_stale_pages_are_written(tmp_path: Path) -> None:
    assert write_pages(tmp_path) == list(PAGES)
    (tmp_path / "lab.md").write_text("stale")
    assert write_pages(tmp_path) == ["lab.md"]


@pytest.mark.parametrize("name", PAGES)
def test_page_has_nothing_specific_to_a_machine(name: str) -> None:
    text = read_page(name)
    assert str(ROOT) not in text
    assert not re.search(r" at 0x|PosixPath|Sentinel|[\b]", text)


def test_every_command_and_option_is_documented() -> None:
    sections = dict(read_sections("commands.md"))
    for script in PROJECT["scripts"]:
        for path, command in walk_commands(main, script):
            assert path in sections
            assert command.help, f"`{path}` has no help"
            for option in command.params:
                if isinstance(option, click.Option):
                    assert option.help, f"`{path} {option.opts[0]}` has no help"
                    for name in (*option.opts, *option.secondary_opts):
                        assert re.search(rf"^- (`[^`]+`, )*`{name}[ `]", sections[path], re.MULTILINE), (
                            path,
                            name,
                        )


def test_every_pytest_option_is_documented() -> None:
    for plugin in PLUGINS:
        parser = Mock()
        plugin.pytest_addoption(parser)
        names = [name for call in parser.mock_calls if call[0].endswith("addoption") for name in call.args]
        assert names
        assert [name for name in names if not re.search(rf"\n- `{name}[ `]", read_page("commands.md"))] == []


def test_every_name_of_lab_and_its_clusters_is_documented(tmp_path: Path) -> None:
    lab = Lab(Home(tmp_path), dict, Mock())
    assert find_missing_names("lab.md", "lab", lab) == []
    assert find_missing_names("lab.md", "cluster", LabCluster("shop", None, float)) == []
    assert find_missing_names("lab.md", "lab.aws", RealAws) == []


def test_every_cell_magic_is_documented() -> None:
    source = "".join(file.read_text(encoding="utf-8") for file in (ROOT / "aurora_lab/course").rglob("*.py"))
    magics = [f"%%{name}" for name in re.findall(r'magic_name="(\w+)"', source)]
    assert magics
    assert set(magics) <= dict(read_sections("lab.md")).keys()


def test_every_fixture_and_its_result_is_documented() -> None:
    fixture_type: Any = type(pytest.fixture(lambda: None))
    names = {
        name
        for plugin in PLUGINS
        for name, value in vars(plugin).items()
        if isinstance(value, fixture_type) and not name.startswith("_")
    }
    assert names
    assert names <= dict(read_sections("fixtures.md")).keys()
    assert find_missing_names("fixtures.md", "aurora", Aurora) == []
    assert find_missing_names("fixtures.md", "measured", Measured()) == []


def test_plugins_add_no_markers_as_the_page_says() -> None:
    for plugin in PLUGINS:
        assert "addinivalue_line" not in Path(str(plugin.__file__)).read_text(encoding="utf-8")


@pytest.mark.parametrize("name", ["lab.md", "fixtures.md"])
def test_every_documented_name_has_a_docstring(name: str) -> None:
    undocumented = [
        heading
        for heading, text in read_sections(name)
        if "." in heading and not re.sub(r"(?s)```.*?```", "", text).strip()
    ]
    assert undocumented == []


def test_region_page_has_every_method_for_checks() -> None:
    assert find_missing_names("region.md", "region", RegionView) == []
