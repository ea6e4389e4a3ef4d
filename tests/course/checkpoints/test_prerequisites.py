"""Tests which statements of earlier cells must run before a section of a lesson."""

from __future__ import annotations

import ast

import pytest

from aurora_lab.course.checkpoints.prerequisites import ParsedCell, PrerequisiteFinder, Section


def required_statements(
    *cells: str,
    section: str = "",
    answers: tuple[int, ...] = (),
    variables: tuple[str, ...] = (),
    end_state: str | None = None,
) -> list[str]:
    """Return the statements of `cells` that `section` requires. `answers` are the indexes of solution cells."""
    earlier = Section(
        [
            ParsedCell(ast.parse(cell).body, is_given=number not in answers)
            for number, cell in enumerate(cells)
        ],
        None if end_state is None else ast.parse(end_state).body,
    )
    statements = PrerequisiteFinder(
        [earlier], Section([ParsedCell(ast.parse(section).body, is_given=True)])
    ).required_statements(variables)
    return [ast.unparse(each) for each in statements]


@pytest.mark.parametrize(
    "statement",
    [
        "add('shop-2')",
        "rds.create_db_cluster(DBClusterIdentifier='shop')",
        "ask('create table orders (id integer)')",
        "for name in names:\n    add(name)",
        "get_ipython().system('aws rds delete-db-cluster --db-cluster-identifier shop')",
        "settle()",
        "shop.log_in_as('shop_app', 'secret')",
    ],
)
def test_statements_that_change_region_are_required(statement: str) -> None:
    assert required_statements(statement) == [statement]


@pytest.mark.parametrize(
    "statement",
    [
        "take_orders(1, 200)",
        "session.autocommit = False",
        "gap = watch(plain, lambda: rds.failover_db_cluster())",
        "print(ask('select count(*) from orders'))",
        "for _ in range(20):\n    time.sleep(1)",
        "get_ipython().system('psql -c \"select 1\"')",
    ],
)
def test_experiments_and_read_only_statements_are_not_required(statement: str) -> None:
    assert required_statements(statement) == []


def test_global_used_by_function_is_required_as_of_the_call() -> None:
    cells = ["found = slow()", "def page():\n    return found", "found = measure()"]
    assert required_statements(*cells, section="page()") == [cells[1], cells[2]]


def test_assignment_is_required_only_if_its_value_is_used() -> None:
    assert required_statements("gap = measure()", section="gap = 1\nprint(gap)") == []
    assert required_statements("gap = measure()", section="print(gap)") == ["gap = measure()"]
    assert required_statements("gap = measure()", variables=("gap",)) == ["gap = measure()"]


def test_variable_assigned_in_loop_before_use_is_not_required() -> None:
    assert (
        required_statements("host = measure()", section="for name in 'ab':\n    host = name\n    print(host)")
        == []
    )
    assert required_statements("host = measure()", section="for name in host:\n    print(name)") == [
        "host = measure()"
    ]


def test_mutation_of_required_value_is_required() -> None:
    cells = ["seats = []", "for _ in range(3):\n    seats.append(measure())"]
    assert required_statements(*cells, section="print(seats)") == cells
    assert required_statements(*cells) == cells[:1]


def test_call_that_mutates_required_value_is_required() -> None:
    cells = ["seats = []", "def board(count):\n    seats.append(count)", "board(8)"]
    assert required_statements(*cells, section="print(seats)") == cells
    assert required_statements(*cells) == cells[:2]


def test_writing_sql_is_recognized_through_constants_and_environment() -> None:
    cells = ["TABLE = 'create table orders (id integer)'", "READ = 'select 1'", "ask(TABLE)", "ask(READ)"]
    assert required_statements(*cells) == cells[:3]
    shell = [
        "os.environ['TABLE'] = 'create table orders (id integer)'",
        "get_ipython().system('psql -c \"$TABLE\"')",
    ]
    assert required_statements(*shell) == shell


def test_call_of_function_that_changes_region_is_required() -> None:
    sell = "def sell(number):\n    ask('insert into orders values (%s)', number)"
    assert required_statements(sell, "sell(1)") == [sell, "sell(1)"]


def test_given_definitions_are_kept_but_unused_solutions_are_not() -> None:
    assert required_statements("def helper():\n    pass", "MONTH = 730", "price = 5", answers=(2,)) == [
        "def helper():\n    pass",
        "MONTH = 730",
    ]


def test_sleep_is_required_only_between_two_changes() -> None:
    cell = "sell_insert = ask('insert into a values (1)')\ntime.sleep(2)\nask('delete from a')\ntime.sleep(5)"
    assert required_statements(cell)[1:] == ["time.sleep(2)", "ask('delete from a')"]


def test_declared_end_state_replaces_changes_of_section() -> None:
    cells = ["def helper():\n    pass", "add('shop-2')\nfail_over('shop-2')", "host = shop.about()"]
    assert required_statements(*cells, end_state="add('shop-3')") == [cells[0], "add('shop-3')", cells[2]]
    assert required_statements(*cells, end_state="") == [cells[0], cells[2]]
    assert required_statements("take_orders(1, 200)", end_state="add('shop-3')") == ["add('shop-3')"]
    assert required_statements("lost = rush()", section="lost", end_state="lost = 3") == ["lost = 3"]
