"""Tests how query results are displayed."""

from IPython.lib.pretty import pretty

from aurora_lab.course.display.rows import MAX_DISPLAYED_ROWS, Rows

BOOKS = Rows([(7, "Dune"), (12, None)], ["id", "title"])


def test_rows_are_displayed_as_a_table_and_compare_as_a_list() -> None:
    assert BOOKS == [(7, "Dune"), (12, None)]
    assert str(BOOKS) == pretty(BOOKS) == " id | title\n----+-------\n  7 | Dune\n 12 |\n(2 rows)"


def test_rows_inside_a_container_are_displayed_as_tuples() -> None:
    assert pretty({"books": BOOKS}) == "{'books': [(7, 'Dune'), (12, None)]}"


def test_statement_without_rows_displays_its_command_tag() -> None:
    assert pretty(Rows(status="INSERT 0 3")) == "INSERT 0 3"


def test_long_result_says_how_many_rows_are_displayed() -> None:
    lines = str(Rows([(number,) for number in range(1000)], ["n"])).splitlines()
    assert len(lines) == MAX_DISPLAYED_ROWS + 3
    assert lines[-1] == f"(the first {MAX_DISPLAYED_ROWS} of 1000 rows)"
