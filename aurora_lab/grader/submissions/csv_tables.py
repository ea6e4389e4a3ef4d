"""Reads and writes CSV files in the dialects that platforms, spreadsheets and people produce.

It handles:

- UTF-8, UTF-16 and Windows-1252;
- commas, semicolons, tabs or bars as separators, and Excel's `sep=;` line;
- titles, dates and empty lines above the header;
- whole lines in quotes, from a spreadsheet that held each line in one cell.
"""

import codecs
import csv
import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from io import StringIO
from itertools import islice, pairwise, product
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically

MAX_TABLE_BYTES = 10_000_000
HEADER_SEARCH_ROWS = 50
SEPARATORS = ",;\t|"
SEPARATOR_LINE_PATTERN = re.compile(r'"?sep=([^"\r\n])"?[,;\t| ]*(?:\r\n?|\n)', re.IGNORECASE)
"""A first line that tells Excel which character separates the cells."""
QUOTED_PATTERN = re.compile(r'"[^"]*"')
FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\r", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")
"""Characters that start a spreadsheet formula. The last four are the full-width forms of Asian keyboards."""
WORKBOOK_SIGNATURES = (b"PK", b"\xd0\xcf\x11\xe0")
BOM = "\ufeff"
CP1252 = "".join(bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(256))
"""Windows-1252 as Windows has it. Python's codec refuses five bytes, which must survive if the code page is another."""

EXTRA_CELLS_MESSAGE = (
    "the row has more cells than the header. Put quotes around a name, number or text that contains “{}”, or remove "
    "the extra cells."
)

Row = tuple[int, list[str]]
"""A row's line number in the file, and its cells."""


class TableError(Exception):
    """A file can't be read as a table. The message says why."""


@dataclass(frozen=True, slots=True)
class CsvDialect:
    """The format of a CSV file. The default has a BOM, which Excel needs for umlauts and every platform accepts."""

    separator: str = ","
    encoding: str = "utf-8"
    has_bom: bool = True
    has_separator_line: bool = False
    """Whether the file begins with Excel's `sep=;` line."""

    def describe_encoding(self, file: str) -> str:
        """Return a sentence to append to a message about an unknown name, or "" if the encoding is certain."""
        return (
            f" The encoding of {file} isn't UTF-8, so it was read as Windows-1252. That garbles accents in Mac Roman "
            "and other encodings: save it as CSV UTF-8."
            if self.encoding == "cp1252"
            else ""
        )

    def encode(self, rows: Iterable[Sequence[str]]) -> bytes:
        """Return the rows as CSV. Fall back to UTF-8 if the dialect's encoding lacks one of their characters."""
        text = StringIO(newline="")
        text.write(f"sep={self.separator}\r\n" if self.has_separator_line else "")
        csv.writer(text, delimiter=self.separator).writerows(rows)
        try:
            if self.encoding == "cp1252":
                return codecs.charmap_encode(text.getvalue(), "strict", codecs.charmap_build(CP1252))[0]
            return f"{BOM if self.has_bom else ''}{text.getvalue()}".encode(self.encoding)
        except UnicodeEncodeError:
            return text.getvalue().encode("utf-8-sig")


DEFAULT_DIALECT = CsvDialect()


@dataclass(frozen=True, slots=True)
class CsvTable:
    header: list[str]
    rows: list[Row]
    """The non-empty rows below the header."""
    dialect: CsvDialect
    head: Sequence[list[str]]
    """The header as it is written, and the rows above it."""


def read_csv_table(path: Path, count_known_columns: Callable[[Sequence[list[str]]], int]) -> CsvTable | None:
    """Read a CSV file, detecting its dialect and header. Return None if it has no header. Raise TableError.

    `count_known_columns` is called with a candidate header row followed by the rows below it. It returns how many of
    the header's cells it recognizes.
    """
    (text, dialect) = _read_and_decode(path)
    separators = SEPARATORS
    if separator_line := SEPARATOR_LINE_PATTERN.match(text):
        separators = separator_line[1]
        text = "\n" + text[separator_line.end() :]  # keeps the line numbers
    best_score = (0, 0, 0)
    best_reading = None
    try:
        for candidate, separator in product(_candidate_texts(text, separators), separators):
            sample = [
                cells
                for _, cells in islice(
                    filter(_has_text, _parse_rows(candidate, separator)), HEADER_SEARCH_ROWS
                )
            ]
            for header_index, cells in enumerate(sample):
                # A wrong separator splits names, which makes rows wider than the header.
                wider_row_count = sum(len(row) > len(cells) for row in sample)
                score = (count_known_columns(sample[header_index:]), sum(map(bool, cells)), -wider_row_count)
                if score[0] and score > best_score:
                    best_score = score
                    best_reading = (candidate, separator, header_index)
        if best_reading is None:
            return None
        candidate, separator, header_index = best_reading
        all_rows = list(_parse_rows(candidate, separator))
        _validate_quotes(candidate, separator, all_rows)
    except csv.Error as error:
        raise TableError(f"{path} is not a CSV file: {error}.") from error
    dialect = replace(dialect, separator=separator, has_separator_line=bool(separator_line))
    header, *rows = list(filter(_has_text, all_rows))[header_index:]
    head = [cells for _, cells in all_rows[dialect.has_separator_line : all_rows.index(header) + 1]]
    return CsvTable([name.strip() for name in header[1]], rows, dialect, head)


def write_csv(path: Path, rows: Iterable[Sequence[str]], dialect: CsvDialect = DEFAULT_DIALECT) -> None:
    write_atomically(path, dialect.encode(rows))


def escape_formula(value: str) -> str:
    """Prefix a quote if a spreadsheet would evaluate `value` as a formula."""
    is_harmless = re.fullmatch(r"[-+][\d\s.,()/%-]*", value)
    return f"'{value}" if value[:1] in FORMULA_PREFIXES and not is_harmless else value


def _candidate_texts(text: str, separators: str) -> list[str]:
    """Return the text and, if each line is one quoted cell, also the unquoted text. The likelier reading is first."""
    if '"' not in text:
        return [text]
    for separator in separators:
        try:
            rows = list(csv.reader(StringIO(text, newline=""), delimiter=separator, strict=True))
        except csv.Error:
            continue
        if not any(any(row[1:]) for row in rows):
            unquoted = "\n".join("".join(row[:1]) for row in rows)
            # With semicolons as separators, Excel quotes only the lines that contain a semicolon, and not the header.
            return [unquoted, text] if '""' in text else [text, unquoted]
    return [text]


def _parse_rows(text: str, separator: str) -> Iterator[Row]:
    # Hand-typed and indented lines often have a space before an opening quote. Exports never do, and their leading
    # spaces must be kept.
    spaced_quote = re.compile(rf'(?:^|{re.escape(separator)}) +"', re.MULTILINE)
    has_space_before_quote = bool(
        spaced_quote.search(text) and spaced_quote.search(QUOTED_PATTERN.sub('"', text))
    )
    reader = csv.reader(
        StringIO(text, newline=""), delimiter=separator, skipinitialspace=has_space_before_quote
    )
    return ((reader.line_num, row) for row in reader)


def _validate_quotes(text: str, separator: str, rows: Sequence[Row]) -> None:
    """Raise csv.Error if an unclosed quote has merged several lines into one cell."""
    lines = list(StringIO(text, newline=""))
    for (start, _), (end, _) in pairwise(rows):
        try:
            if end > start + 1:
                next(csv.reader(lines[start:end], delimiter=separator, skipinitialspace=True, strict=True))
        except csv.Error as error:
            raise csv.Error(f"a quote in line {start + 1} isn't closed. Close or remove it") from error


def _has_text(row: Row) -> bool:
    return any(map(str.strip, row[1]))


def _read_and_decode(path: Path) -> tuple[str, CsvDialect]:
    try:
        content = path.read_bytes()
    except OSError as error:
        raise TableError(f"{path} cannot be read ({error.strerror}).") from error
    if len(content) > MAX_TABLE_BYTES:
        raise TableError(f"{path} is larger than {MAX_TABLE_BYTES // 1_000_000} MB.")
    if content.startswith(WORKBOOK_SIGNATURES):
        raise TableError(f"{path} is a spreadsheet workbook. Save it as CSV.")
    encoding: str = json.detect_encoding(content)
    try:
        text = content.decode(encoding)
    except UnicodeDecodeError:
        # Excel has saved the file as Windows-1252, or somebody has appended such a line to UTF-8.
        escaped = content.decode("utf-8", "surrogateescape")
        text = escaped.translate(dict(enumerate(CP1252, start=0xDC00)))
        encoding = "cp1252" if content.decode("utf-8", "ignore").isascii() else "utf-8-sig"
    return text.removeprefix(BOM).replace("\0", ""), _choose_dialect(content, encoding)


def _choose_dialect(content: bytes, encoding: str) -> CsvDialect:
    """Return the dialect that writes a file back in its encoding and byte order."""
    if encoding in ("utf-16", "utf-32"):
        return CsvDialect(encoding=f"{encoding}-{'le' if content.startswith(codecs.BOM_UTF16_LE) else 'be'}")
    if encoding == "utf-8-sig":
        return DEFAULT_DIALECT
    return CsvDialect(
        encoding="ascii" if encoding == "utf-8" and content.isascii() else encoding, has_bom=False
    )
