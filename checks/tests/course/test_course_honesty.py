"""Each row of each lesson's honesty table names the tests that hold what is real here, and what is simulated.

Of what happens on AWS only, nothing can be tested here: each is marked as that, or cites its fact.
"""

from __future__ import annotations

import ast
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.course.lesson_source import HELD_BY
from aurora_lab.course.places import find_places

PLACES = find_places()
HEAD = "# | real here | simulated here | only on AWS |\n# |---|---|---|\n"


@cache
def _names() -> list[str]:
    trees = [
        ast.parse(file.read_text(encoding="utf-8")) for file in Path(__file__).parents[1].rglob("test_*.py")
    ]
    return [node.name for tree in trees for node in tree.body if isinstance(node, ast.FunctionDef)]


@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_each_claim_of_a_table_names_the_tests_that_hold_it(lesson: str) -> None:
    _, table = PLACES.source_path(lesson).read_text(encoding="utf-8").split(HEAD)
    lines = table.partition("\n\n")[0].replace("\n# ", "\n").removeprefix("# ").splitlines()
    assert lines
    for row, proof in zip(lines[::2], lines[1::2], strict=True):
        held = HELD_BY.fullmatch(f"\n{proof}")
        assert held, f"nothing holds {row}"
        claims = [part.strip() for part in row.strip("|").split("|")][:2]
        for claim, names in zip(claims, held[1].split("|"), strict=True):
            found = [name.strip() for name in names.split(",") if name.strip()]
            assert bool(found) == bool(claim), row
            assert [name for name in found if _names().count(name) != 1] == [], row
