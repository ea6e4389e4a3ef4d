"""Tests that each lesson's honesty table names a test for every claim about what is real or simulated.

An honesty table has the columns "real here", "simulated here" and "only on AWS". The third can't be tested here.
"""

import re
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.course.formats.lesson_source import HELD_BY
from aurora_lab.course.places import find_places

PLACES = find_places()
TABLE_HEADER = "# | real here | simulated here | only on AWS |\n# |---|---|---|\n"


@cache
def _all_test_names() -> list[str]:
    sources = (file.read_text(encoding="utf-8") for file in Path(__file__).parents[1].rglob("test_*.py"))
    return [name for source in sources for name in re.findall(r"^def (test_\w+)\(", source, re.MULTILINE)]


@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_each_claim_in_honesty_table_names_existing_tests(lesson: str) -> None:
    _, table = PLACES.source_path(lesson).read_text(encoding="utf-8").split(TABLE_HEADER)
    lines = table.partition("\n\n")[0].replace("\n# ", "\n").removeprefix("# ").splitlines()
    assert lines
    for row, annotation in zip(lines[::2], lines[1::2], strict=True):
        match = HELD_BY.fullmatch(f"\n{annotation}")
        assert match, f"no tests are named for {row}"
        claims = [part.strip() for part in row.strip("|").split("|")][:2]
        for claim, names in zip(claims, match[1].split("|"), strict=True):
            test_names = [name.strip() for name in names.split(",") if name.strip()]
            assert bool(test_names) == bool(claim), row
            assert [name for name in test_names if _all_test_names().count(name) != 1] == [], row
