"""Tests the rules for choosing a database against the fact table and the RDS API model."""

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
    ("requirements", "chosen", "decisive"),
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
def test_choose_database_picks_simplest_candidate_that_meets_requirements(
    requirements: list[str], chosen: str | None, decisive: list[str]
) -> None:
    table = exclusions_by_requirement()
    assert choose_database(requirements, table) == chosen
    assert decisive_requirements(requirements, table) == decisive


def test_every_rule_excludes_known_candidates_and_cites_existing_facts() -> None:
    for rule in RULES.values():
        assert rule.rules_out < CANDIDATES.keys()
        cited = re.findall(r"\[(\d+\.\d+)\]", rule.why)
        assert cited
        assert set(cited) <= load_facts().rows.keys()


def test_backtrack_is_mysql_only_in_both_rules_and_api_documentation() -> None:
    model = botocore.session.Session().get_service_model("rds")
    members = model.shape_for("CreateDBClusterMessage").members
    assert "Aurora MySQL DB clusters only" in members["BacktrackWindow"].documentation
    assert RULES["rewind in place"].rules_out == CANDIDATES.keys() - {"mysql"}
