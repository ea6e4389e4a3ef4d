"""Tests reading and writing CSV files at the edges of what spreadsheets produce."""

import pytest

from aurora_lab.grader.submissions.csv_tables import CsvDialect, TableError, escape_formula, read_csv_table


@pytest.fixture
def read(tmp_path):
    def run(content: bytes):
        (tmp_path / "table.csv").write_bytes(content)
        return read_csv_table(
            tmp_path / "table.csv", lambda rows: [cell.strip() for cell in rows[0]].count("Name")
        )

    return run


@pytest.mark.parametrize(
    ("prefix", "encoding", "separator"),
    [
        *(
            ("\ufeff", encoding, "\t")
            for encoding in ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
        ),
        ("", "utf-16-le", ","),
        ("", "utf-8", "|"),
        ("", "cp1252", ";"),
        ("sep=:\r\n", "cp1252", ":"),
    ],
)
def test_table_is_written_back_byte_for_byte(read, prefix, encoding, separator):
    content = f"{prefix}Term 1\r\n\r\n Name ,Fee\r\nJörg,5 €\r\n".replace(",", separator).encode(encoding)
    table = read(content)
    assert (table.header, table.rows) == (["Name", "Fee"], [(4 + prefix.count("\n"), ["Jörg", "5 €"])])
    assert table.dialect.encode([*table.head, table.rows[0][1]]) == content


@pytest.mark.parametrize("content", [b"Name\nAnn\n", b"Name\nJ\xf6rg\n", b"Name\nJ\xf6rg\nZo\xc3\xab\n"])
def test_name_that_the_files_encoding_lacks_makes_it_utf8_with_a_bom(read, content):
    assert read(content).dialect.encode([["Łukasz"]]) == "Łukasz\r\n".encode("utf-8-sig")


def test_separator_line_survives_the_change_to_utf8():
    dialect = CsvDialect(";", "ascii", has_bom=False, has_separator_line=True)
    assert dialect.encode([["é", "b"]]) == "sep=;\r\né;b\r\n".encode("utf-8-sig")


@pytest.mark.parametrize(
    "content",
    [
        b'Name, Id\n  "Lee, Bo", "7"\n',
        b'"Name,Id"\n"""Lee, Bo"",7"\n',
        b"Name;Id\nLee, Bo;7\n;\n",
        b'Name,Id\n"Lee,\0 Bo",7\n',
    ],
)
def test_name_with_a_comma_stays_in_one_cell(read, content):
    assert read(content).rows == [(2, ["Lee, Bo", "7"])]


@pytest.mark.parametrize(("titles", "is_found"), [(49, True), (50, False)])
def test_header_must_be_among_the_first_fifty_rows(read, titles, is_found):
    assert (read(b"a title\n\n" * titles + b"Name\nAnn\n") is not None) == is_found


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (lambda: b"PK\x03\x04", "is a spreadsheet workbook"),
        (lambda: b"\xd0\xcf\x11\xe0", "is a spreadsheet workbook"),
        (lambda: b"x" * 10_000_001, "is larger than 10 MB"),
        (lambda: b'Name\n"' + b"x" * 200_000, "is not a CSV file: field larger"),
    ],
)
def test_file_that_is_no_table_is_named_with_the_reason(read, content, message):
    with pytest.raises(TableError, match=f"table.csv {message}"):
        read(content())


def test_only_text_that_a_spreadsheet_would_evaluate_is_escaped():
    formulas = [f"{sign}SUM(A1)" for sign in "=+-@\t\r\n\uff1d\uff0b\uff0d\uff20"]
    assert list(map(escape_formula, formulas)) == [f"'{formula}" for formula in formulas]
    harmless = ["", "a=b", "-1,5", "+49 (30) 12-34", "-"]
    assert list(map(escape_formula, harmless)) == harmless
