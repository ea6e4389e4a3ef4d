"""Tests how the drill classifies its observations as mistakes."""

from __future__ import annotations

import pytest

from aurora_lab.testing.drill.findings import MISTAKES, Limits, Outcome, last_new_error, record_mistakes
from aurora_lab.testing.drill.lost_writes import find_tables_in_other_schema


def evaluated_outcome(**observations: object) -> Outcome:
    outcome = Outcome("failover", "the writer failed over", downtime=1.0, gap=1.2, **observations)
    record_mistakes(outcome, Limits())
    return outcome


@pytest.mark.parametrize(
    ("observations", "mistakes"),
    [
        ({}, []),
        ({"refused_writes": 3}, []),  # it reconnected in time
        ({"refused_writes": 3, "wrote_again": False}, ["writes to a reader"]),
        ({"refused_logins": 3, "wrote_again": False}, ["old password"]),
        ({"wrote_again": False}, ["hangs"]),
        ({"exit_code": 0, "wrote_again": False}, ["ended"]),
        ({"silent": ["orders"]}, ["stopped in part"]),
        ({"unread": ["orders"]}, ["stopped reading"]),
        ({"work_left": 0.5}, ["lost workers"]),
        ({"has_indistinct_transactions": True}, []),
        ({"waiting": 1}, []),
        ({"reported_closed_connections": True}, []),
        ({"waiting": 1, "reported_closed_connections": True}, ["waits in part"]),
        ({"lost": ["orders 7"]}, ["confirms too early"]),
        ({"partial": ["orders"]}, ["stores a part"]),
        ({"twice": 1, "lost": ["orders 7"]}, ["confirms too early", "stores twice"]),
    ],
)
def test_observations_are_classified_as_expected_mistakes(
    observations: dict[str, object], mistakes: list[str]
) -> None:
    outcome = evaluated_outcome(**observations)
    assert outcome.mistakes == mistakes
    assert len(outcome.summary) > 20


@pytest.mark.parametrize(
    "line", ["Error: read ECONNRESET", "Error: write EPIPE", "Error: read ETIMEDOUT", "error: unexpected EOF"]
)
def test_last_new_error_prefers_line_with_connection_error_code(line: str) -> None:
    assert last_new_error([line, "error: no such user"], []) == line


@pytest.mark.parametrize(
    ("downtime", "delay", "allows_backoff", "mistakes"),
    [(30, 25, True, []), (30, 25, False, ["hangs"]), (30, 31, True, ["hangs"]), (2, 6, True, ["hangs"])],
)
def test_default_gap_allows_a_backoff_as_long_as_the_outage(
    downtime: float, delay: float, allows_backoff: bool, mistakes: list[str]
) -> None:
    outcome = Outcome("failover", "…", downtime=downtime, gap=downtime + delay)
    record_mistakes(outcome, Limits(allows_backoff=allows_backoff))
    assert outcome.mistakes == mistakes


def test_every_mistake_has_description_and_advice() -> None:
    worst = evaluated_outcome(
        exit_code=1, lost=["orders 7"], twice=2, refused_writes=1, refused_logins=1, last_line="Oh!"
    )
    for mistake in MISTAKES.values():
        description, advice = mistake.describe(worst).split("\n")
        assert min(len(description), len(advice)) > 20
        assert "exercise" not in advice  # the drill is also used outside the course


@pytest.mark.parametrize(
    ("after", "silent", "mistakes", "not_checked"),
    [
        (["orders"], ["tenant.orders"], ["stopped in part"], []),
        (["orders", "tenant.orders"], [], [], ["lost rows"]),
        (["tenant.orders", "tenant.refunds"], [], [], []),
    ],
    ids=["all connections", "some connections", "another table"],
)
def test_writes_that_move_to_another_schema_get_no_clean_pass(after, silent, mistakes, not_checked) -> None:
    moved = find_tables_in_other_schema(["tenant.orders"], after)
    outcome = evaluated_outcome(confirmed=5, silent=silent, other_schema=moved)
    assert (outcome.mistakes, list(outcome.not_checked)) == (mistakes, not_checked)
    assert ("search_path" in outcome.summary) == ("orders" in after)
