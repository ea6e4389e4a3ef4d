"""Tests how the drill classifies its observations as mistakes."""

import pytest

from aurora_lab.testing.drill.findings import (
    MISTAKES,
    describe_findings,
    explain_unchecked,
    record_mistakes,
    summarize,
)
from aurora_lab.testing.drill.lost_writes import find_tables_in_other_schema
from aurora_lab.testing.drill.outcome import Limits, Outcome
from aurora_lab.testing.drill.output import has_recurring_errors, last_new_error


def evaluated_outcome(**observations: object) -> Outcome:
    outcome = Outcome("failover", "the writer failed over", **{"downtime": 1.0, "gap": 1.2, **observations})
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
        ({"gap": 6.0}, []),
        ({"gap": 6.5}, ["hangs"]),
        ({"gap": 6.5, "pace": 0.5}, []),
        ({"gap": 6.5, "refused_writes": 1}, ["writes to a reader"]),
        ({"gap": 6.5, "refused_logins": 1}, ["old password"]),
        ({"gap": 6.5, "last_line": "in a read-only transaction"}, ["hangs"]),
        ({"gap": 6.5, "waiting": 1, "reported_closed_connections": True}, ["hangs"]),
        ({"exit_code": 0, "wrote_again": False}, ["ended"]),
        ({"silent": ["orders"]}, ["stopped in part"]),
        ({"unread": ["orders"]}, ["stopped reading"]),
        ({"work_left": 0.5}, ["lost workers"]),
        ({"undecided": ["why"]}, []),
        ({"waiting": 1}, []),
        ({"reported_closed_connections": True}, []),
        ({"waiting": 1, "reported_closed_connections": True}, ["waits in part"]),
        ({"lost": ["orders 7"]}, ["confirms too early"]),
        ({"partial": ["orders"]}, ["stores a part"]),
        ({"duplicate_count": 1, "lost": ["orders 7"]}, ["confirms too early", "stores twice"]),
    ],
)
def test_observations_are_classified_as_expected_mistakes(
    observations: dict[str, object], mistakes: list[str]
) -> None:
    outcome = evaluated_outcome(**observations)
    assert outcome.mistakes == mistakes
    assert len(summarize(outcome)) > 20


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


@pytest.mark.parametrize(
    ("fields", "allowed", "mistakes"),
    [
        ({"invariant_count": 2, "invariants_held": 2}, 0, ["stores twice"]),
        ({"invariant_count": 0}, 0, ["stores twice"]),
        ({"invariant_count": 1, "violations": ["No."]}, 0, ["stores twice", "violates an invariant"]),
        ({"invariant_count": 1, "invariants_held": 1}, 1, []),
    ],
)
def test_duplicate_fails_whatever_the_invariants_say(fields, allowed, mistakes) -> None:
    outcome = Outcome("cut", "…", duplicate_count=1, **fields)
    record_mistakes(outcome, Limits(duplicates=allowed))
    assert (outcome.mistakes, "stored 1 transaction twice" in summarize(outcome)) == (mistakes, True)


@pytest.mark.parametrize(("held", "is_warning"), [(1, True), (0, False)])
def test_tables_out_of_step_stay_a_warning_if_the_invariants_held(held, is_warning) -> None:
    outcome = Outcome("cut", "…", out_of_step=["orders", "sales"], invariant_count=1, invariants_held=held)
    assert ("Warning: The writes to orders and sales" in summarize(outcome)) == is_warning


def test_every_mistake_has_description_and_advice() -> None:
    worst = evaluated_outcome(
        exit_code=1, lost=["orders 7"], duplicate_count=2, refused_writes=1, refused_logins=1, last_line="Oh!"
    )
    worst.violations = ["The --check failed after fault 1 of cut."]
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
    assert (outcome.mistakes, list(explain_unchecked(outcome))) == (mistakes, not_checked)
    assert ("search_path" in summarize(outcome)) == ("orders" in after)


@pytest.mark.parametrize(
    ("observations", "subject", "evidence"),
    [
        ({"has_other_writer": True}, "recovery", "Another client"),
        ({"confirmed": 0}, "lost rows", "confirmed TABLE KEY"),
        ({"unchecked": ["a", "b"]}, "lost rows", "a, b"),
        ({"invariant_count": 2, "invariants_held": 1}, "invariants", "earlier incident"),
        ({"undecided": ["It never confirmed a.", "b"]}, "duplicates", "never confirmed a"),
        ({"is_retry_untested": True}, "duplicates", "nothing to repeat"),
        ({"stuck": ["jobs 1", "jobs 2"]}, "unfinished work", "jobs 1"),
        ({"untested_steps": ["UPDATE a", "UPDATE b"]}, "unfinished work", "UPDATE a"),
        ({"has_cached_address": True}, "DNS caching", "without resolving"),
    ],
)
def test_each_doubt_leaves_one_subject_unchecked(observations, subject, evidence) -> None:
    outcome = evaluated_outcome(**{"confirmed": 1, **observations})
    assert (outcome.passed, list(explain_unchecked(outcome))) == (True, [subject])
    assert evidence in summarize(outcome).splitlines()[1]


def test_subject_with_a_mistake_counts_as_checked() -> None:
    assert (
        explain_unchecked(
            evaluated_outcome(lost=["a 1"], unchecked=["b"], duplicate_count=1, is_retry_untested=True)
        )
        == {}
    )


@pytest.mark.parametrize(
    ("times", "now", "expected"),
    [
        ([1], 1, False),
        ([1, 2], 9, False),
        ([1, 1.5, 2.5], 9, True),
        ([1, 1, 1.25], 1.5, True),
        ([1, 1], 1.5, False),
    ],
)
def test_errors_recur_if_they_span_over_a_second_or_are_still_coming(times, now, expected) -> None:
    lines = [(0, "connected"), (0, "pool error 17"), *((at, "Error: read ECONNRESET") for at in times)]
    assert has_recurring_errors(lines, ["pool error 4"], now) == expected


def test_notebook_gets_no_advice_about_options() -> None:
    outcome = evaluated_outcome(exit_code=1)
    assert describe_findings(outcome).endswith("run the drill with --restart.")
    assert describe_findings(outcome, suggests_options=False).endswith("for a minute or more.")
