"""CSV files as platforms, spreadsheets and people save them.

UTF-8, UTF-16 or Windows' letters; commas, semicolons, tabs or bars; Excel's line `sep=;`; titles, dates and empty lines
above the columns' names; whole lines in quotes, from a spreadsheet that had each in one cell.
"""

from __future__ import annotations

import codecs
import csv
import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from io import StringIO
from itertools import islice, product
from pathlib import Path

from aurora_lab.course.notebooks import decode_text

LARGEST_TABLE = 10_000_000
HEADER_WITHIN = 50
"""Lines, from the file's first."""
BETWEEN = ",;\t|"
SEPARATOR = re.compile(r'"?sep=([^"\r\n])"?[,;\t| ]*(?:\r\n?|\n)', re.IGNORECASE)
"""A first line that tells Excel which character separates the cells."""
WORKBOOKS = (b"PK", b"\xd0\xcf\x11\xe0")
BOM = "\ufeff"
WINDOWS = "aurora-lab-windows"
"""The name of our handler for the errors of codecs."""

Row = tuple[int, list[str]]
"""A line's number in the file, and its cells."""


class TableError(Exception):
    """A file cannot be used as a table; the message says why."""


@dataclass(frozen=True, slots=True)
class Dialect:
    """How a CSV file is saved. With a byte order mark Excel reads umlauts, and every platform takes it."""

    separator: str = ","
    encoding: str = "utf-8"
    has_bom: bool = True
    names_separator: bool = False
    """Whether it begins with Excel's line `sep=;`."""

    def encode(self, lines: Iterable[Sequence[str]]) -> bytes:
        """A file of these lines; in UTF-8 if the dialect's encoding lacks one of their characters."""
        text = StringIO(newline="")
        text.write(f"sep={self.separator}\r\n" if self.names_separator else "")
        csv.writer(text, delimiter=self.separator).writerows(lines)
        try:
            errors = WINDOWS if self.encoding == "cp1252" else "strict"
            return f"{BOM if self.has_bom else ''}{text.getvalue()}".encode(self.encoding, errors)
        except UnicodeEncodeError:
            return text.getvalue().encode("utf-8-sig")


STANDARD = Dialect()


@dataclass(frozen=True, slots=True)
class Table:
    header: list[str]
    rows: list[Row]
    """Below the header; without empty ones."""
    dialect: Dialect = STANDARD


def read_table(path: Path, known: Callable[[Sequence[list[str]]], int]) -> Table | None:
    """The table in a file; None if no line names columns. Raises TableError.

    `known` gets the lines from a possible header on, and returns how many of its cells name a column.
    """
    (text, dialect), marks, above = _text(path), BETWEEN, 0
    if named := SEPARATOR.match(text):
        marks, text, above = named[1], text[named.end() :], 1
    best, found = (0, 0, 0), None
    try:
        for lines, mark in product(_readings(text, marks), marks):
            sample = [cells for _, cells in islice(_rows(lines, mark, above), HEADER_WITHIN)]
            for place, cells in enumerate(sample):
                # A separator that splits names makes lines wider than the header.
                wider = sum(len(row) > len(cells) for row in sample[place:])
                score = (known(sample[place:]), sum(map(bool, cells)), -wider)
                if score[0] and score > best:
                    best, found = score, (lines, mark, place)
        if found is None:
            return None
        lines, mark, place = found
        rows = list(_rows(lines, mark, above))
    except csv.Error as error:
        raise TableError(f"{path} is not a CSV file: {error}.") from error
    dialect = replace(dialect, separator=mark, names_separator=bool(named))
    return Table([name.strip() for name in rows[place][1]], rows[place + 1 :], dialect)


def _readings(text: str, marks: str) -> list[str]:
    """A text as it is and, if each line is one quoted cell, the text in these cells; the more likely one first."""
    if '"' not in text:
        return [text]
    for mark in marks:
        try:
            rows = list(csv.reader(StringIO(text, newline=""), delimiter=mark, strict=True))
        except csv.Error:
            continue
        if not any(any(row[1:]) for row in rows):
            inner = "\n".join("".join(row[:1]) for row in rows)
            # Where semicolons part cells, Excel puts quotes only around lines that have some, and not the header.
            return [inner, text] if '""' in text else [text, inner]
    return [text]


def _rows(text: str, between: str, above: int) -> Iterator[Row]:
    after_blank = f'{between} "' in text  # as people type it
    lines = csv.reader(StringIO(text, newline=""), delimiter=between, skipinitialspace=after_blank)
    return ((lines.line_num + above, row) for row in lines if any(map(str.strip, row)))


def _text(path: Path) -> tuple[str, Dialect]:
    try:
        content = path.read_bytes()
    except OSError as error:
        raise TableError(f"{path} cannot be read ({error.strerror}).") from error
    if len(content) > LARGEST_TABLE:
        raise TableError(f"{path} is larger than {LARGEST_TABLE // 1_000_000} MB.")
    if content.startswith(WORKBOOKS):
        raise TableError(f"{path} is a workbook. Save it as CSV.")
    try:
        text, dialect = decode_text(content), _encoding_of(content)
    except UnicodeDecodeError:
        text = content.decode("utf-8", WINDOWS)
        is_mixed = not content.decode("utf-8", "ignore").isascii()
        dialect = STANDARD if is_mixed else Dialect(encoding="cp1252", has_bom=False)
    return text.removeprefix(BOM).replace("\0", ""), dialect


def _encoding_of(content: bytes) -> Dialect:
    """The encoding of a file in UTF-8, UTF-16 or UTF-32."""
    encoding = json.detect_encoding(content)
    if encoding in ("utf-16", "utf-32"):
        return Dialect(encoding=f"{encoding}-{'le' if content.startswith(codecs.BOM_UTF16_LE) else 'be'}")
    if encoding == "utf-8-sig":
        return STANDARD
    return Dialect(encoding="ascii" if encoding == "utf-8" and content.isascii() else encoding, has_bom=False)


def _as_windows(error: UnicodeError) -> tuple[str | bytes, int]:
    """Decode bytes that aren't UTF-8 as Excel's western encoding: the whole file, or a line that was pasted into it.

    The five bytes that this encoding lacks are encoded again as they came: the file may be in another code page.
    """
    if isinstance(error, UnicodeEncodeError):
        return error.object[error.start : error.end].encode("latin-1"), error.end
    assert isinstance(error, UnicodeDecodeError)
    letter = error.object[error.start : error.start + 1]
    return letter.decode("cp1252", "ignore") or letter.decode("latin-1"), error.start + 1


codecs.register_error(WINDOWS, _as_windows)
