"""Recognizes the roster columns that identify a person, and normalizes names for comparison.

words.toml lists the column names that Canvas, Moodle, Blackboard, Brightspace, ILIAS and teachers use, as
`normalize_text` returns them. It covers English, German, French, Spanish, Italian, Portuguese, Dutch, the Nordic
languages, Polish, Czech and Turkish. For other languages, `export_layouts.py` infers the roles from the cells.
"""

import re
import tomllib
import unicodedata
from collections.abc import Sequence
from enum import StrEnum
from pathlib import Path

KEYWORDS = tomllib.loads(Path(__file__).with_name("words.toml").read_text(encoding="utf-8"))
LETTER_REPLACEMENTS = str.maketrans(
    {"ł": "l", "đ": "d", "\N{LATIN SMALL LETTER DOTLESS I}": "i", "ß": "ss", "ø": "o", "æ": "ae", "œ": "oe"}
)
"""Letters that Unicode doesn't decompose into a base letter and an accent."""


class ColumnRole(StrEnum):
    """Which attribute of a person a column holds."""

    FIRST = "first name"
    LAST = "last name"
    WHOLE = "whole name"
    ID = "id"


def normalize_text(text: str) -> str:
    """Return only the letters and digits, in lower case and without accents."""
    letters = unicodedata.normalize("NFKC", text).casefold().translate(LETTER_REPLACEMENTS)
    decomposed = unicodedata.normalize("NFKD", letters)
    return "".join(letter for letter in decomposed if letter.isalnum())


EXPORT_KEYWORDS = {
    kind: frozenset(map(normalize_text, words.split())) for kind, words in KEYWORDS["export"].items()
}
ROLE_BY_HEADER = {word: role for role in ColumnRole for word in KEYWORDS["person"][role].split()}


def is_keyword(text: str, kind: str) -> bool:
    """Return whether a whole cell or header is listed under `kind` in the table `export` of words.toml."""
    return normalize_text(text) in EXPORT_KEYWORDS[kind]


def detect_column_roles(header: Sequence[str]) -> list[ColumnRole | None]:
    """Return the role of each column in a header, or None for a column that doesn't identify a person."""
    columns = [normalize_text(re.sub(r"\([^)]{2,}\)", "", name)) for name in header]  # `Name (last, first)`
    roles = [ROLE_BY_HEADER.get(name) for name in columns]
    name_role = ColumnRole.WHOLE
    if ColumnRole.FIRST in roles and ColumnRole.LAST not in roles:
        name_role = ColumnRole.LAST
    elif ColumnRole.LAST in roles and ColumnRole.FIRST not in roles:
        name_role = ColumnRole.FIRST
    return [
        role or (name_role if name in KEYWORDS["person"]["name"].split() else None)
        for role, name in zip(roles, columns, strict=True)
    ]
