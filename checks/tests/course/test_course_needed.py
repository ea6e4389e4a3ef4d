"""What has to run before a part of a lesson."""

from __future__ import annotations

import ast

import pytest

from aurora_lab.course.prerequisites import ParsedCell, PrerequisiteFinder, Section


def needed(
    *cells: str,
    part: str = "",
    answers: tuple[int, ...] = (),
    wanted: tuple[str, ...] = (),
    leaves: str | None = None,
) -> list[str]:
    """The statements that are kept of these cells; those with a number in `answers` are a solution's."""
    earlier = Section(
        [
            ParsedCell(ast.parse(cell).body, is_given=number not in answers)
            for number, cell in enumerate(cells)
        ],
        None if leaves is None else ast.parse(leaves).body,
    )
    found = PrerequisiteFinder(
        [earlier], Section([ParsedCell(ast.parse(part).body, is_given=True)])
    ).required_statements(wanted)
    return [ast.unparse(each) for each in found]


@pytest.mark.parametrize(
    "statement",
    [
        "add('shop-2')",
        "rds.create_db_cluster(DBClusterIdentifier='shop')",
        "ask('create table orders (id integer)')",
        "for name in names:\n    add(name)",
        "get_ipython().system('aws rds delete-db-cluster --db-cluster-identifier shop')",
        "settle()",
    ],
)
def test_changes_of_the_region_are_kept(statement: str) -> None:
    assert needed(statement) == [statement]


@pytest.mark.parametrize(
    "statement",
    [
        "take_orders(1, 200)",
        "gap = watch(plain, lambda: rds.failover_db_cluster())",
        "print(ask('select count(*) from orders'))",
        "for _ in range(20):\n    time.sleep(1)",
        "get_ipython().system('psql -c \"select 1\"')",
    ],
)
def test_experiments_and_looks_are_not(statement: str) -> None:
    assert needed(statement) == []


def test_a_functions_own_names_are_needed_where_it_is_called() -> None:
    cells = ["found = slow()", "def page():\n    return found", "found = measure()"]
    assert needed(*cells, part="page()") == [cells[1], cells[2]]


def test_a_value_that_is_replaced_is_not_needed() -> None:
    assert needed("gap = measure()", part="gap = 1\nprint(gap)") == []
    assert needed("gap = measure()", part="print(gap)") == ["gap = measure()"]
    assert needed("gap = measure()", wanted=("gap",)) == ["gap = measure()"]


def test_what_a_loop_sets_itself_is_not_needed() -> None:
    assert needed("host = measure()", part="for name in 'ab':\n    host = name\n    print(host)") == []
    assert needed("host = measure()", part="for name in host:\n    print(name)") == ["host = measure()"]


def test_what_changes_a_needed_value_is_needed() -> None:
    cells = ["seats = []", "for _ in range(3):\n    seats.append(measure())"]
    assert needed(*cells, part="print(seats)") == cells
    assert needed(*cells) == cells[:1]


def test_so_is_what_changes_it_in_a_function() -> None:
    cells = ["seats = []", "def board(count):\n    seats.append(count)", "board(8)"]
    assert needed(*cells, part="print(seats)") == cells
    assert needed(*cells) == cells[:2]


def test_a_statement_is_known_by_its_text_wherever_that_is() -> None:
    cells = ["TABLE = 'create table orders (id integer)'", "READ = 'select 1'", "ask(TABLE)", "ask(READ)"]
    assert needed(*cells) == cells[:3]
    shell = [
        "os.environ['TABLE'] = 'create table orders (id integer)'",
        "get_ipython().system('psql -c \"$TABLE\"')",
    ]
    assert needed(*shell) == shell


def test_a_function_that_changes_the_region_does_so_where_it_is_called() -> None:
    sell = "def sell(number):\n    ask('insert into orders values (%s)', number)"
    assert needed(sell, "sell(1)") == [sell, "sell(1)"]


def test_learners_have_what_the_lesson_defined_but_no_solutions() -> None:
    assert needed("def helper():\n    pass", "MONTH = 730", "price = 5", answers=(2,)) == [
        "def helper():\n    pass",
        "MONTH = 730",
    ]


def test_a_pause_counts_between_two_changes() -> None:
    cell = "sell_insert = ask('insert into a values (1)')\ntime.sleep(2)\nask('delete from a')\ntime.sleep(5)"
    assert needed(cell)[1:] == ["time.sleep(2)", "ask('delete from a')"]


def test_what_a_part_leaves_takes_the_place_of_its_changes() -> None:
    cells = ["def helper():\n    pass", "add('shop-2')\nfail_over('shop-2')", "host = shop.about()"]
    assert needed(*cells, leaves="add('shop-3')") == [cells[0], "add('shop-3')", cells[2]]
    assert needed(*cells, leaves="") == [cells[0], cells[2]]
    assert needed("take_orders(1, 200)", leaves="add('shop-3')") == ["add('shop-3')"]
    assert needed("lost = rush()", part="lost", leaves="lost = 3") == ["lost = 3"]
