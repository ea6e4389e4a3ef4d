"""Tests which kinds of transaction the drill learns, and which positions it chooses and reports."""

import itertools

import pytest

from aurora_lab.testing.drill.coverage import MAX_MISSES, Coverage
from aurora_lab.testing.drill.findings import explain_unchecked
from aurora_lab.testing.drill.outcome import Outcome
from aurora_lab.testing.drill.positions import Point
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.stepping import digest_statement

IDS = itertools.count()


def rows(*transactions):
    """Each letter of a transaction is an insert into that table."""
    return [
        RowChange(str(key), 1, 1.0, table, "INSERT", {}, {"id": 1}, number, table)
        for tables, key in zip(transactions, IDS, strict=False)
        for number, table in enumerate(tables, 1)
    ]


def learned(*transactions):
    coverage = Coverage()
    coverage.learn(rows(*transactions), 0, 2, is_start_up=False)
    return coverage


def strike_all(coverage, reach=lambda position: position.point):
    """Return the number of faults. `reach` returns the point that a fault reaches, or None."""
    for number in itertools.count():
        if not coverage.left:
            return number
        target = coverage.choose([], 0, loses_ack=number % 2 == 1, covers_all=True)
        point = reach(target.position)
        if point == Point.AFTER_COMMIT:
            coverage.record(target, None, rows(target.kind))
        else:
            coverage.record(target, point, [])
    return None


def test_each_position_is_struck_once_and_kinds_share_their_first_writes():
    coverage = learned("ab", "ab", "ab", "ac", "ac")
    assert strike_all(coverage) == 10
    assert coverage.describe(coverage.struck) == [
        "`INSERT a; INSERT b`: in write 1, after write 1, in write 2, after write 2, before COMMIT, after COMMIT",
        "`INSERT a; INSERT c`: in write 2, after write 2, before COMMIT, after COMMIT",
    ]


def test_autocommit_has_only_the_two_sides_of_its_commit():
    coverage = learned("a", "a")
    assert strike_all(coverage, lambda position: max(position.point, Point.BEFORE_COMMIT)) == 2
    assert coverage.describe(coverage.struck) == ["`INSERT a`: before COMMIT, after COMMIT"]


def test_loop_has_the_positions_of_three_rounds():
    assert strike_all(learned("ab" * 50, "ab" * 70)) == 14


def test_kind_that_never_comes_is_given_up_and_not_blamed_on_strikes():
    coverage = learned("a", "a", "b", "b")
    count = strike_all(coverage, lambda position: position.point if position.writes == ("a",) else None)
    missed = coverage.describe(coverage.missed)
    assert (count, missed) == (
        4 + MAX_MISSES,
        ["`INSERT b`: in write 1, after write 1, before COMMIT, after COMMIT"],
    )
    assert "--strikes" not in explain_unchecked(Outcome("cut", "…", positions_missed=missed))["positions"]


@pytest.mark.parametrize(("comes_again", "faults"), [(True, 8), (False, 5)])
def test_kind_that_ran_once_is_waited_for_once(comes_again, faults):
    coverage = learned("a", "a", "b")
    count = strike_all(coverage, lambda it: it.point if comes_again or it.writes == ("a",) else None)
    assert (count, coverage.missed) == (faults, set())


def test_setup_and_transactions_without_their_first_rows_are_no_kinds():
    coverage = Coverage()
    coverage.learn(rows("s", "s"), 0, 2, is_start_up=True)
    coverage.learn([*rows("a", "a"), *rows("xy")[1:], *rows("xy")[1:]], 0, 2, is_start_up=False)
    assert {position.writes for position in coverage.left} == {("a",)}


def test_commit_is_struck_again_while_one_of_its_steps_is_untested():
    coverage = learned("a", "a")
    updates = [row._replace(operation="UPDATE", before={"id": 0}) for row in rows("b", "b")]
    coverage.learn(updates, 0, 2, is_start_up=False)
    strike_all(coverage)
    targets = [
        coverage.choose(["UPDATE b SET id = 1"], 0, loses_ack=False, covers_all=True) for _ in range(3)
    ]
    assert {(target.position, target.skip) for target in targets} == {
        ((("b",), Point.AFTER_COMMIT), skip) for skip in range(3)
    }


@pytest.mark.parametrize(
    ("one", "other", "is_same"),
    [
        ("INSERT t VALUES (1, 'it\\'s')", 'insert t values (-2.5, NULL), (0x1f, "b") /* id f00 */', True),
        ("UPDATE t SET n = n + 1", "UPDATE t SET n = n - 1", False),
        ("INSERT t1 VALUES (1)", "INSERT t2 VALUES (1)", False),
        ("UPDATE t SET `state` = 'running'", "UPDATE t SET `state` = 'done'", False),
        ("UPDATE t SET name = 'tea'", "UPDATE t SET name = 'coffee'", True),
    ],
)
def test_mysql_digest_depends_on_the_statement_and_a_state_but_not_on_values(one, other, is_same):
    assert (digest_statement(one) == digest_statement(other)) == is_same
