"""The lessons in Google Colab, whose IPython is older than its Python."""

from __future__ import annotations

import ast
import re
import sys
import tokenize
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from IPython.core import inputtransformer2 as rules

from aurora_lab.cli.authoring.build import (
    COLAB_INSTALL_ID,
    add_colab_cells,
    build_learner_notebook,
    build_lesson_files,
    read_repository_url,
    reuse_outputs,
)
from aurora_lab.course import notebooks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.ipython_setup import enable_system_assign
from aurora_lab.course.lesson_source import read_source
from aurora_lab.course.places import find_places
from aurora_lab.course.views.cluster_map import ClusterMap
from aurora_lab.course.views.live_map import LiveMap
from support.course.lesson_sources import copy_course

PLACES = find_places()
ADDRESS = "https://github.com/example/learn-aurora"
VIEW = "application/vnd.jupyter.widget-view+json"


@dataclass
class Shell:
    """As much of a notebook's IPython as reads cells."""

    input_transformer_manager: rules.TransformerManager = field(default_factory=rules.TransformerManager)

    def transform_cell(self, cell: str) -> str:
        return str(self.input_transformer_manager.transform_cell(cell))


@pytest.fixture
def older(monkeypatch: pytest.MonkeyPatch) -> Shell:
    """An IPython from before Python 3.12, on a newer Python: its own rule, and `!` as an operator."""
    given = rules.make_tokens_by_line

    def newer(lines: list[str]) -> list[list[tokenize.TokenInfo]]:
        return [
            [token._replace(type=tokenize.OP) if token.string == "!" else token for token in line]
            for line in given(lines)
        ]

    monkeypatch.setattr(rules, "make_tokens_by_line", newer)
    monkeypatch.setattr(rules.SystemAssign, "find", rules.SystemAssign.find_pre_312)
    return Shell()


def parse(text: str) -> ast.AST:
    """Python's own judgement of a cell; `await` is allowed outside of functions."""
    return compile(text, "cell", "exec", ast.PyCF_ONLY_AST | ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)


def test_every_cell_of_the_course_can_be_read_there(older: Shell) -> None:
    with pytest.raises(SyntaxError):
        parse(older.transform_cell("who = !whoami"))
    enable_system_assign(older)
    captures = 0
    for path in (*PLACES.lessons.glob("*.ipynb"), *PLACES.solutions.glob("*.ipynb")):
        for cell in notebooks.read(path).cells:
            if cell.cell_type == "code":
                parse(older.transform_cell(cell.source))
                captures += len(re.findall(r"^\w+ = !", cell.source, re.MULTILINE))
    assert captures, "the lessons keep what commands print"


def test_an_ipython_that_reads_captures_is_left_alone() -> None:
    shell = Shell()
    before = list(shell.input_transformer_manager.token_transformers)
    enable_system_assign(shell)
    assert shell.input_transformer_manager.token_transformers == before


def test_the_first_cell_installs_there_and_does_nothing_elsewhere(monkeypatch: pytest.MonkeyPatch) -> None:
    source = add_colab_cells(read_source(PLACES.source_path("05")), ADDRESS)
    cells = build_learner_notebook(source, load_lesson(PLACES.checks_path("05"))).cells
    first = next(cell for cell in cells if cell.cell_type == "code")
    assert first.id == COLAB_INSTALL_ID
    ran: list[tuple[str, str]] = []

    class Magics:
        def run_line_magic(self, name: str, line: str) -> None:
            ran.append((name, line))

    program = Shell().transform_cell(first.source)
    monkeypatch.delitem(sys.modules, "google.colab", raising=False)
    exec(program, {"get_ipython": Magics})
    assert ran == []
    monkeypatch.setitem(sys.modules, "google.colab", ModuleType("google.colab"))
    exec(program, {"get_ipython": Magics})
    ((magic, line),) = ran
    assert (magic, line.split()[-1]) == ("pip", f"git+{ADDRESS}")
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
        (f'Repository = "{ADDRESS}.git"', ADDRESS),
    ],
)
def test_the_address_stands_in_one_place(tmp_path: Path, urls: str, expected: str) -> None:
    assert read_repository_url(tmp_path) == ""
    (tmp_path / "pyproject.toml").write_text(f'[project]\nname = "x"\n[project.urls]\n{urls}\n')
    assert read_repository_url(tmp_path) == expected


def test_a_new_address_needs_no_new_execution(tmp_path: Path) -> None:
    places = copy_course(PLACES, tmp_path)
    (tmp_path / "pyproject.toml").write_text(f'[project]\n[project.urls]\nRepository = "{ADDRESS}"\n')
    solved = places.source_path("05").with_suffix(".ipynb")

    def outputs() -> list[Any]:
        return [cell.get("outputs") for cell in notebooks.read(solved).cells if cell.id != COLAB_INSTALL_ID]

    before = [found for found in outputs() if found]
    assert build_lesson_files(places, "05", check=False, keep_outputs=True) == []
    assert [found for found in outputs() if found] == before
    assert build_lesson_files(places, "05", check=True) == []
    changed = notebooks.read(solved)
    next(cell for cell in changed.cells if cell.id == "answer-05-1").source += "\n1"
    assert not reuse_outputs(changed, solved), "code that has changed is executed"


def test_the_live_map_says_there_how_it_is_shown() -> None:
    class Widget:
        def _repr_mimebundle_(self) -> tuple[dict[str, Any], dict[str, Any]]:
            return {VIEW: {"model_id": "m"}, "text/plain": "MapWidget()"}, {VIEW: {"colab": {}}}

    shown = LiveMap(ClusterMap("<svg/>", "in words"), True, Widget)._repr_mimebundle_()
    assert isinstance(shown, tuple)
    data, metadata = shown
    assert data[VIEW] == {"model_id": "m"}
    assert data["text/plain"] == "in words"
    assert metadata == {VIEW: {"colab": {}}}
