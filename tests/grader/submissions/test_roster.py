"""Tests of reading rosters in many CSV dialects and languages, and of finding learners in them."""

import csv
import unicodedata
from io import StringIO
from pathlib import Path

import pytest

from aurora_lab.grader.submissions.roster import Roster, RosterError, Submitter, read_roster

ROWS = [["Student", "ID", "Email"], ["Smith, Ann", "0042", "ann@x.org"], ["Müller, Jörg", "4711", "jm@x.org"]]

ENCODINGS = ("utf-8", "utf-8-sig", "utf-16", "cp1252")


def format_csv(rows: list[list[str]], separator: str = ",") -> str:
    return (
        "\r\n".join(separator.join(f'"{cell}"' if "," in cell else cell for cell in row) for row in rows)
        + "\r\n"
    )


def in_one_column(text: str, separator: str, *extra_cells: str) -> str:
    """Return a CSV file as a spreadsheet saves it after reading each line into one cell."""
    saved = StringIO()
    csv.writer(saved, delimiter=separator).writerows([line, *extra_cells] for line in text.splitlines())
    return saved.getvalue()


def parse_roster(tmp_path: Path, text: str, encoding: str = "utf-8") -> Roster:
    path = tmp_path / "roster.csv"
    path.write_bytes(text.encode(encoding))
    return read_roster(path)


PLAIN = format_csv(ROWS)
DIALECTS = {
    "as exported": PLAIN,
    "Excel's separator line": f"sep=,\r\n{PLAIN}",
    "Excel's separator line for semicolons": f"sep=;\r\n{format_csv(ROWS, ';')}",
    "quoted separator line with empty cells": f'"sep=,",,\r\n{PLAIN}',
    "tabs": format_csv(ROWS, "\t"),
    "bars": format_csv(ROWS, "|"),
    "a title with commas": f"Databases, winter term, group A\r\n{PLAIN}",
    "a title, a date and an empty line": f"Course list;;\r\nAs of: 12.12.2026;;\r\n;;\r\n{format_csv(ROWS, ';')}",
    "a second line above the header": f"Person,,Contact\r\n{PLAIN}",
    "teacher above the header": f"Name;Databases;\r\nEmail;prof@x.org;\r\n\r\n{format_csv(ROWS, ';')}",
    "blanks after commas": "\n".join(", ".join(f'"{cell}"' for cell in row) for row in ROWS),
    "decomposed accents (NFD)": unicodedata.normalize("NFD", PLAIN),
    "ids as numbers": PLAIN.replace("0042", "42.0"),
    "whole lines in quotes": in_one_column(PLAIN, ","),
    "whole lines in quotes, with empty columns": in_one_column(PLAIN, ",", "", ""),
    "only lines that contain quotes are quoted": in_one_column(PLAIN, ";"),
    "quoted lines with CR line endings": in_one_column(PLAIN, ";").replace("\r\n", "\r"),
    "semicolons in quoted lines": in_one_column(format_csv(ROWS, ";"), ";"),
    "a title, all lines in quotes": in_one_column(f"Databases, group A\r\n\r\n{PLAIN}", ","),
}
DIALECTS_AND_ENCODINGS = [
    (dialect, encoding)
    for dialect in DIALECTS
    for encoding in ENCODINGS
    if (dialect, encoding) != ("decomposed accents (NFD)", "cp1252")
]


@pytest.mark.extended
@pytest.mark.parametrize(("dialect", "encoding"), DIALECTS_AND_ENCODINGS)
def test_learners_are_found_in_every_csv_dialect_and_encoding(
    tmp_path: Path, dialect: str, encoding: str
) -> None:
    roster = parse_roster(tmp_path, DIALECTS[dialect], encoding)
    assert roster.header == ROWS[0]
    people = [
        Submitter("smithann"),
        Submitter("Ann Smith", "42"),
        Submitter("", "0042"),
        Submitter("ann"),
        Submitter("muellerjoerg"),
    ]
    assert [roster.find_row(person) for person in people] == [0, 0, 0, 0, 1]


@pytest.mark.parametrize(
    "header",
    [
        "Vorname;Nachname;E-Mail-Adresse",
        "Vorname;Name;Matrikelnummer",
        "First name;Name (official);Email (work)",
        "Prénom;Nom;Adresse de courriel",
        "Prénom;Nom de famille;Identifiant",
        "Nombre;Apellido(s);Dirección de correo",
        "Nome;Cognome;Matricola",
        "Voornaam;Achternaam;E-mailadres",
        "Förnamn;Efternamn;E-post",
        "Imię;Nazwisko;Adres e-mail",
        "Όνομα;Επώνυμο;Διεύθυνση",
    ],
)
def test_first_and_last_name_headers_are_recognized_in_other_languages(tmp_path: Path, header: str) -> None:
    roster = parse_roster(tmp_path, f"{header};Lesson 05\nAnn;Smith;a@x.org;\nJörg;Müller;j@x.org;\n")
    assert [roster.display_name(number) for number in (0, 1)] == ["Ann Smith", "Jörg Müller"]
    assert [roster.find_row(Submitter(name)) for name in ("Ann Smith", "muellerjoerg", "j", "Müller")] == [
        0,
        1,
        1,
        None,
    ]
    assert roster.roles[3] is None


@pytest.mark.parametrize("header", ["氏名;クラス;メール", "Ονοματεπώνυμο;Τμήμα;Διεύθυνση"])
def test_full_name_column_under_unknown_header_is_detected_by_content(tmp_path: Path, header: str) -> None:
    people = "Ann Smith;A;a@x.org;\nMüller, Jörg;B;j@x.org;\nPelé;B;p@x.org;\n"
    roster = parse_roster(tmp_path, f"{header};Hands-on with psql\n{people}")
    assert [roster.find_row(Submitter(name)) for name in ("smithann", "Jörg Müller", "Pelé")] == [0, 1, 2]
    assert roster.roles[3] is None


def test_single_column_roster_accepts_unquoted_name_with_comma(tmp_path: Path) -> None:
    for people in ("Smith, Ann\nMüller, Jörg\n", '"Smith, Ann"\n"Müller, Jörg ""Jo"""\n'):
        roster = parse_roster(tmp_path, f"Name\n{people}")
        assert roster.find_row(Submitter("smithann")) == 0
        assert roster.display_name(0) == "Smith, Ann"


@pytest.mark.parametrize(
    "name", ["Anna van der Berg", "van der Berg, Anna", "vanderberganna", "VAN DER BERG Anna"]
)
def test_multi_word_name_is_found_with_surname_first_or_last(name: str) -> None:
    for rows in ([["Anna", "van der Berg"]], [["van der Berg, Anna", ""]]):
        header = ["First name", "Last name"] if rows[0][1] else ["Student", "Section"]
        assert Roster(header, rows).find_row(Submitter(name)) == 0


@pytest.mark.parametrize("text", ["Ann Smith,4711\nBo Lee,4712\n", "Ann,a@x.org\nBo,b@x.org\n", ""])
def test_roster_without_header_is_rejected(tmp_path: Path, text: str) -> None:
    with pytest.raises(RosterError, match="has no header line"):
        parse_roster(tmp_path, text)


def test_roster_with_mixed_utf8_and_cp1252_lines_is_decoded(tmp_path: Path) -> None:
    path = tmp_path / "roster.csv"
    path.write_bytes("Name,ID\nJörg Müller,1\n".encode() + "Zoë Weiß,2\n".encode("cp1252"))
    roster = read_roster(path)
    assert [roster.display_name(number) for number in (0, 1)] == ["Jörg Müller", "Zoë Weiß"]


def test_name_match_takes_precedence_over_conflicting_id(tmp_path: Path) -> None:
    """Moodle's number for a participant may be somebody else's student number."""
    roster = parse_roster(tmp_path, "Name,Student ID\nAnn Smith,4711\nBo Lee,4712\nBo Lee,4713\n")
    assert roster.find_row(Submitter("Ann Smith", "4712")) == 0
    assert roster.find_row(Submitter("Bo Lee", "4713")) == 2
    assert roster.find_row(Submitter("Bo Lee")) is None
    assert roster.find_row(Submitter("Participant", "4711")) == 0


def test_rows_with_same_name_and_id_are_one_person(tmp_path: Path) -> None:
    people = "Ann Smith,42,a@x.org,A\nBo Lee,7,b@x.org,A\nAnn Smith,42,,B\nAnn Smith,43,a@x.org,B\n"
    roster = parse_roster(tmp_path, f"Name,ID,Email,Group\n{people}")
    assert roster.person_rows() == [0, 1, 3]
    assert [roster.rows_of_same_person(number) for number in roster.person_rows()] == [[0, 2], [1], [3]]
    assert [roster.find_row(Submitter("Ann Smith", number)) for number in ("42", "43", "")] == [0, 3, None]


@pytest.mark.parametrize(
    "people",
    [
        "Ann Smith,42\nAnn Smith,\nBo Lee,42\n",
        "Ann Smith,-\nAnn Smith,-\nBo Lee,42\n",
        "Ann Smith,ann.smith@x.org\nAnn Smith,annsmith@x.org\nBo Lee,a_b\n",
    ],
)
def test_rows_without_matching_name_and_id_stay_separate_people(tmp_path: Path, people: str) -> None:
    roster = parse_roster(tmp_path, f"Name,ID\n{people}")
    assert [roster.rows_of_same_person(number) for number in range(3)] == [[0], [1], [2]]
    assert roster.find_row(Submitter("Ann Smith")) is None


def test_learner_variant_keys_are_stable_across_releases() -> None:
    """Courses that have been handed out depend on these keys."""
    people = [("Ann Smith", "4711"), ("Müller, Jörg", "")]
    roster = Roster(["Name", "ID"], [list(person) for person in people])
    assert [roster.variant_key(number, "autumn")[:8] for number in (0, 1)] == ["f05cbf94", "e4c73a56"]


def test_empty_cell_after_one_row_is_accepted(tmp_path: Path) -> None:
    assert parse_roster(tmp_path, "Name,ID,Homework\nAnn Smith,7,9\nBo Lee,8,5,\n").cell(1, 2) == "5"


@pytest.mark.parametrize("row", ["Lee, Bo,8,", "Bo Lee,8,7,5"])
def test_row_that_a_comma_has_shifted_is_refused(tmp_path: Path, row: str) -> None:
    with pytest.raises(RosterError, match="line 3: the row has more cells"):
        parse_roster(tmp_path, f"Name,ID,Homework\nAnn Smith,7,\n{row}\n")
