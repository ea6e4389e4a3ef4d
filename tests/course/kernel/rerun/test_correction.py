"""Tests which edits of an answer leave its experiment as it is."""

import ast

import pytest

from aurora_lab.course.kernel.rerun.correction import plan_correction

PRICES = """\
headless = GB * 0.10
full = headless + 730 * 0.26
oregon.add_instance(size=size)
"""
NOTES = """\
sql = "insert into notes values ('one')"
lab.query(host, sql)
sql = "select * from notes"
lab.query(host, sql)
"""


def plan(old, edit):
    unchanged = {"GB": 5, "n": 1, "receipts": [], "sql": "select 1"}
    return plan_correction(old, old.replace(*edit), ["def run(): return workers"], unchanged)


@pytest.mark.parametrize(
    ("old", "edit", "repeated"),
    [
        (PRICES, ("0.10", "0.10 + 120"), ["headless = GB * 0.1 + 120", "full = headless + 730 * 0.26"]),
        ("cause = 'CPU'\npizza.query('analyze')", ("CPU", "relation"), ["cause = 'relation'"]),
    ],
)
def test_corrected_value_that_nothing_uses_keeps_the_experiment(old, edit, repeated):
    assert list(map(ast.unparse, plan(old, edit))) == repeated


OTHER_EDITS = {
    "same-code": (PRICES, ("full", "# a comment\nfull")),
    "other-experiment": (PRICES, ("size=size", "size=None")),
    "variable-no-longer-set": (PRICES, ("full", "other")),
    "value-that-the-experiment-uses": ("size = 'a'\n" + PRICES, ("'a'", "'b'")),
    "value-that-a-shell-command-uses": ("k = 1\nget_ipython().system('echo $k')", ("1", "2")),
    "value-that-an-earlier-cell-uses": ("workers = 2\nload.run()", ("2", "3")),
    "value-that-is-printed": ("load.run()\nk = 1\nprint(k)", ("1", "2")),
    "sql-in-a-reused-variable": (NOTES, ("one", "three")),
    "final-read": (NOTES, ("select *", "select note")),
    "added-read": ("create()\n", ("\n", "\nlab.query(host, 'select 1')")),
    "deleted-wait": ("go()\nstorage.wait_for_commit(commit)", ("storage.wait_for_commit(commit)", "")),
    "call-above-the-experiment": ("before = len(receipts) + 1\nsell()", ("1", "2")),
    "object-that-the-experiment-changes": ("before = receipts + [1]\nsell()", ("1", "2")),
    "cursor": ("cursor = run()\nprint(cursor.fetchall(), 1)", ("1", "2")),
    "uses-its-old-value": ("load.run()\nn = n + 1", ("1", "2")),
    "item-of-an-object": ("load.run()\nprices[0] = 1", ("1", "2")),
    "call-replaced-by-a-value": ("k = load.run()\nsell()", ("load.run()", "1")),
    "syntax-error": (PRICES, ("0.10", "(")),
}


@pytest.mark.parametrize(("old", "edit"), OTHER_EDITS.values(), ids=OTHER_EDITS)
def test_any_other_edit_repeats_the_cell(old, edit):
    assert plan(old, edit) is None
