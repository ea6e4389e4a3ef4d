"""The rules of a choice, against the fact table and the API's own model."""

from __future__ import annotations

import re

import botocore.session
import pytest

from aurora_lab.course.facts import load_facts
from aurora_lab.models.choice import (
    CANDIDATES,
    RULES,
    choose_database,
    decisive_requirements,
    exclusions_by_requirement,
)


@pytest.mark.parametrize(
    ("wishes", "chosen", "decides"),
    [
        ([], "rds", []),
        (["foreign keys", "2nd machine answers reads"], "aurora", ["2nd machine answers reads"]),
        (["sleeps by itself", "2nd machine answers reads"], "serverless", ["sleeps by itself"]),
        (["rewind in place", "speaks MySQL"], "mysql", []),
        (["outlives a Region", "10,000 rows a transaction"], "global", ["outlives a Region"]),
        (["outlives a Region", "sleeps by itself"], "dsql", ["outlives a Region", "sleeps by itself"]),
        (["outlives a Region", "rewind in place"], None, ["outlives a Region", "rewind in place"]),
    ],
)
def test_the_plainest_that_is_left_is_chosen(
    wishes: list[str], chosen: str | None, decides: list[str]
) -> None:
    table = exclusions_by_requirement()
    assert choose_database(wishes, table) == chosen
    assert decisive_requirements(wishes, table) == decides


def test_each_rule_is_about_candidates_and_cites_a_row_of_the_fact_table() -> None:
    for rule in RULES.values():
        assert rule.rules_out < CANDIDATES.keys()
        cited = re.findall(r"\[(\d+\.\d+)\]", rule.why)
        assert cited
        assert set(cited) <= load_facts().rows.keys()


def test_backtrack_is_aurora_mysqls_in_the_api_too() -> None:
    model = botocore.session.Session().get_service_model("rds")
    members = model.shape_for("CreateDBClusterMessage").members
    assert "Aurora MySQL DB clusters only" in members["BacktrackWindow"].documentation
    assert RULES["rewind in place"].rules_out == CANDIDATES.keys() - {"mysql"}
