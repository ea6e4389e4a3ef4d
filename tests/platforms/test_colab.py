"""Tests the lessons in Google Colab."""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from IPython.core import inputtransformer2 as rules

from aurora_lab.cli.authoring.build import (
    add_colab_cells,
    build_lesson_files,
    build_notebook,
)
from aurora_lab.cli.authoring.outputs import COLAB_INSTALL_ID, reuse_outputs
from aurora_lab.cli.authoring.publishing import read_repository_url
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.places import find_places
from aurora_lab.course.views.cluster_map import ClusterMap
from aurora_lab.course.views.live_map import LiveMap
from support.course.lesson_sources import copy_course

pytestmark = pytest.mark.extended

PLACES = find_places()
REPOSITORY_URL = "https://github.com/example/learn-aurora"
WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"


@dataclass
class FakeShell:
    """The part of IPython's shell that transforms cells."""

    input_transformer_manager: rules.TransformerManager = field(default_factory=rules.TransformerManager)

    def transform_cell(self, cell: str) -> str:
        return str(self.input_transformer_manager.transform_cell(cell))


def test_first_cell_installs_package_only_in_colab(monkeypatch: pytest.MonkeyPatch) -> None:
    source = add_colab_cells(read_source(PLACES.source_path("05")), REPOSITORY_URL)
    cells = build_notebook(source, load_lesson(PLACES.checks_path("05")), solved=False).cells
    first = next(cell for cell in cells if cell.cell_type == "code")
    assert first.id == COLAB_INSTALL_ID
    magic_calls: list[tuple[str, str]] = []

    class Magics:
        def run_line_magic(self, name: str, line: str) -> None:
            magic_calls.append((name, line))

    program = FakeShell().transform_cell(first.source)
    monkeypatch.delitem(sys.modules, "google.colab", raising=False)
    exec(program, {"get_ipython": Magics})
    assert magic_calls == []
    monkeypatch.setitem(sys.modules, "google.colab", ModuleType("google.colab"))
    exec(program, {"get_ipython": Magics})
    ((magic, line),) = magic_calls
    assert (magic, line.split()[-1]) == ("pip", f"git+{REPOSITORY_URL}")
    name = PLACES.notebook_path("05").name
    assert (
        f"(https://colab.research.google.com/github/example/learn-aurora/blob/main/lessons/{name})"
        in "".join(cell.source for cell in cells)
    )


@pytest.mark.parametrize(
    ("urls", "expected"),
    [
        ("", ""),
        ('Repository = "https://elsewhere.example/learn"', ""),
        (f'Repository = "{REPOSITORY_URL}.git"', REPOSITORY_URL),
    ],
)
def test_read_repository_url_returns_only_github_url_from_pyproject(
    tmp_path: Path, urls: str, expected: str
) -> None:
    assert read_repository_url(tmp_path) == ""
    (tmp_path / "pyproject.toml").write_text(f'[project]\nname = "x"\n[project.urls]\n{urls}\n')
    assert read_repository_url(tmp_path) == expected


def test_rebuild_for_new_repository_url_keeps_outputs(tmp_path: Path) -> None:
    places = copy_course(PLACES, tmp_path)
    (tmp_path / "pyproject.toml").write_text(f'[project]\n[project.urls]\nRepository = "{REPOSITORY_URL}"\n')
    solved = places.source_path("05").with_suffix(".ipynb")

    def outputs() -> list[Any]:
        return [cell.get("outputs") for cell in notebooks.read(solved).cells if cell.id != COLAB_INSTALL_ID]

    before = [cell_outputs for cell_outputs in outputs() if cell_outputs]
    assert build_lesson_files(places, "05", check=False, keep_outputs=True) == []
    assert [cell_outputs for cell_outputs in outputs() if cell_outputs] == before
    assert build_lesson_files(places, "05", check=True) == []
    changed = notebooks.read(solved)
    next(cell for cell in changed.cells if cell.id == "answer-05-1").source += "\n1"
    assert not reuse_outputs(changed, solved), "outputs are not reused once a cell's code has changed"


def test_live_map_passes_on_widget_metadata_for_colab() -> None:
    class Widget:
        def _repr_mimebundle_(self) -> tuple[dict[str, Any], dict[str, Any]]:
            return {WIDGET_VIEW: {"model_id": "m"}, "text/plain": "MapWidget()"}, {WIDGET_VIEW: {"colab": {}}}

    bundle = LiveMap(ClusterMap("<svg/>", "in words"), True, Widget)._repr_mimebundle_()
    assert isinstance(bundle, tuple)
    data, metadata = bundle
    assert data[WIDGET_VIEW] == {"model_id": "m"}
    assert data["text/plain"] == "in words"
    assert metadata == {WIDGET_VIEW: {"colab": {}}}
