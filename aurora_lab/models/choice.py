"""Chooses a database for a customer's requirements.

1. Each requirement rules out some candidates, for a factual reason.
2. The simplest remaining candidate is chosen: the first in `CANDIDATES` (the course's order, not AWS's).
3. A requirement is decisive if the choice would be different without it.

Lesson 13 of the first release imports this module. The current lesson keeps its rules with its checks.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

CANDIDATES: Final[Mapping[str, str]] = {
    "rds": "RDS for PostgreSQL, with a standby (Multi-AZ)",
    "aurora": "Aurora PostgreSQL, provisioned instances",
    "serverless": "Aurora PostgreSQL, Serverless v2",
    "mysql": "Aurora MySQL",
    "global": "Aurora PostgreSQL as a Global Database, in two Regions",
    "dsql": "Aurora DSQL, in two Regions",
}
"""Simplest first. All but the last two run in a single Region."""

Exclusions = Mapping[str, Collection[str]]
"""The candidates that each requirement rules out."""


@dataclass(frozen=True, slots=True)
class Rule:
    """The candidates that a requirement rules out, and why."""

    rules_out: frozenset[str]
    why: str
    """One sentence that cites rows of the fact table."""


def _build_rule(candidates: str, why: str) -> Rule:
    return Rule(frozenset(candidates.split()), why)


RULES: Final[Mapping[str, Rule]] = {
    "speaks MySQL": _build_rule(
        "rds aurora serverless global dsql", "Of these, only Aurora MySQL speaks MySQL [1.20] [10.1]."
    ),
    "has PL/pgSQL": _build_rule(
        "mysql dsql", "PL/pgSQL is a PostgreSQL language, and DSQL lacked it until late 2026 [10.20]."
    ),
    "foreign keys": _build_rule("", "All have them, DSQL since August 2026 [10.20]."),
    "10,000 rows a transaction": _build_rule(
        "dsql", "A DSQL transaction changes at most 3,000 rows [10.11]."
    ),
    "2nd machine answers reads": _build_rule("rds", "The standby of RDS serves no reads [4.1]."),
    "rewind in place": _build_rule(
        "rds aurora serverless global dsql", "Only Aurora MySQL has Backtrack [11.10]."
    ),
    "sleeps by itself": _build_rule(
        "rds aurora global",
        "Serverless v2 pauses at a minimum of 0 [5.14], for MySQL too [5.2], but not in a global database [5.18]. "
        "DSQL costs only its storage while it is idle [10.34].",
    ),
    "outlives a Region": _build_rule(
        "rds aurora serverless mysql", "A cluster's copies are in three AZs of one Region [1.2]."
    ),
    "writers in 2 Regions": _build_rule(
        "rds aurora serverless mysql global",
        "A global database writes in its primary Region only [9.1]. DSQL writes in both [10.32].",
    ),
}
"""Keyed by the requirement, in a customer's words."""


def exclusions_by_requirement() -> dict[str, frozenset[str]]:
    """Return the candidates that each requirement rules out, without the reasons."""
    return {requirement: rule.rules_out for requirement, rule in RULES.items()}


def choose_database(requirements: Iterable[str], table: Exclusions) -> str | None:
    """Return the simplest candidate that meets all requirements, or None. Raise KeyError for an unknown one."""
    excluded = {candidate for requirement in requirements for candidate in table[requirement]}
    return next((candidate for candidate in CANDIDATES if candidate not in excluded), None)


def decisive_requirements(requirements: Collection[str], table: Exclusions) -> list[str]:
    """Return the requirements without which the choice would be different. Raise KeyError for an unknown one."""
    chosen = choose_database(requirements, table)
    return [
        requirement
        for requirement in requirements
        if choose_database([other for other in requirements if other != requirement], table) != chosen
    ]
