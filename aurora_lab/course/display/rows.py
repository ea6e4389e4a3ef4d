"""The result of `lab.query`: a list of rows that a notebook displays as a table."""

from collections.abc import Iterable, Sequence
from numbers import Number
from typing import Any

from aurora_lab.common.wording import pluralize

Row = tuple[Any, ...]

MAX_DISPLAYED_ROWS = 50


class Rows(list[Row]):
    """A list of tuples. `print` and notebooks show it as psql would, with the names of its columns."""

    def __init__(self, rows: Iterable[Row] = (), columns: Sequence[str] = (), status: str = "") -> None:
        super().__init__(rows)
        self.columns = tuple(columns)
        """Empty if the statement returns no rows, as INSERT doesn't."""
        self.status = status
        """The command tag, such as `INSERT 0 3`."""

    def __str__(self) -> str:
        if not self.columns:
            return self.status
        shown = self[:MAX_DISPLAYED_ROWS]
        widths = [
            max([len(name), *(len(_format_value(row[index])) for row in shown)])
            for index, name in enumerate(self.columns)
        ]
        count = pluralize(len(self), "row")
        return "\n".join(
            [
                _format_line(self.columns, widths),
                "+".join("-" * (width + 2) for width in widths),
                *(_format_line(row, widths) for row in shown),
                f"({count})" if len(shown) == len(self) else f"(the first {len(shown)} of {count})",
            ]
        )

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        """Make IPython display the table. Inside a list or a dict, where it would be garbled, display the tuples."""
        printer.text(repr(self) if len(printer.stack) > 1 else str(self))


def fetch_last_result(cursor: Any) -> Rows:
    """Return the result of the last statement that a psycopg cursor has run."""
    while cursor.nextset():
        pass
    if cursor.description is None:
        return Rows(status=cursor.statusmessage or "")
    return Rows(cursor.fetchall(), [column.name for column in cursor.description], cursor.statusmessage or "")


def _format_line(values: Sequence[Any], widths: Sequence[int]) -> str:
    cells = (
        _format_value(value).rjust(width) if _is_number(value) else _format_value(value).ljust(width)
        for value, width in zip(values, widths, strict=True)
    )
    return f" {' | '.join(cells)}".rstrip()


def _is_number(value: Any) -> bool:
    return isinstance(value, Number) and not isinstance(value, bool)


def _format_value(value: Any) -> str:
    return "" if value is None else " ".join(str(value).splitlines())
