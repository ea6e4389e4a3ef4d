"""Tests of how the query editor splits a script."""

from __future__ import annotations

import pytest

from aurora_lab.console.pages.query import split_statements


@pytest.mark.parametrize(
    ("engine", "statements"),
    [
        (
            "aurora-postgresql",
            ["SELECT ';'", 'SELECT 1 AS "a;b"', "DO $$ BEGIN PERFORM 1; END $$", "SELECT /* ; */ '\\'"],
        ),
        ("aurora-mysql", ["SELECT 'it\\'s;'", "SELECT 1 AS `a;b`", "# ;\nSELECT 2"]),
    ],
)
def test_semicolons_in_strings_and_comments_do_not_split(engine: str, statements: list[str]) -> None:
    assert split_statements(";\n".join(statements) + ";; -- the end", engine) == statements


@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_script_of_comments_has_no_statement(engine: str) -> None:
    assert split_statements("/* a */ ; -- b", engine) == []
