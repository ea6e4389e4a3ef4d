"""Points at the line of a TOML file that an error is about. `tomllib` keeps no positions, and names no causes."""

import re
import tomllib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from difflib import get_close_matches
from itertools import islice, zip_longest

KeyPath = Sequence[str | int]
"""The keys and list indexes that lead to a value."""

MAX_LINE_CHARS = 120
MAX_OCCURRENCES = 100
_MARKER = "marked-key"
_STRINGS_AND_COMMENTS = re.compile(r""""[^"]*"|'[^']*'|#.*""")
_CAUSES = (
    (r"[“”„‘’]", 'Replace the curly quotes with straight ones: "'),  # noqa: RUF001
    (r"\xa0", "Replace the non-breaking space with an ordinary one"),
    (r"=\s*[1-9]\d*(,\d{3})+\b", "Write numbers without commas: 1200, or 1_200"),
    (r"=\s*\d+,\d", "Write decimals with a point: 0.5"),
    (r"=\s*[$€]", "Write the number without a currency sign"),
    (r"=\s*\d+\.\d+\.", 'Put text in quotes: "17.5"'),
    (r"=\s*[\d._]+(\s*[*/+×]|\s+[x-]\s)", "TOML can't calculate: write the result"),
    (r"=\s*[\d._]+\s*(?![eE][+-]?\d)[A-Za-z%]", "Write the number without a unit, in the unit of its key"),
    (r"=\s*\.\d", "Write a digit before the point: 0.5"),
    (r"=\s*(True|False|TRUE|FALSE|yes|no)\b", "Write true or false, in lowercase"),
    (r"=\s*(?!true|false)[A-Za-z]", 'Put text in quotes: "db.r6g.large"'),
    (r"^\s*\w+\s*:", "Write = after the key, not a colon"),
)


def describe_syntax_error(text: str, source: str, error: tomllib.TOMLDecodeError) -> str:
    """Return one line with the faulty line of `text`, and its cause."""
    lines = text.rstrip().split("\n")
    number = min(error.lineno, len(lines))
    code = _STRINGS_AND_COMMENTS.sub('""', lines[number - 1])
    cause = next((cause for pattern, cause in _CAUSES if re.search(pattern, code)), str(error))
    return f"{source} is not valid TOML, in {_quote_line(text, number)}. {cause}."


def locate_key(text: str, path: KeyPath) -> str:
    """Return the number and text of the line that has the last key of `path`, or "" if there is none."""
    while path and isinstance(path[-1], int):
        path = path[:-1]
    if not path:
        return ""
    # Rename one occurrence after the other, until the parser finds the new name in the right place.
    for match in islice(
        re.finditer(rf"(?<![\w-]){re.escape(str(path[-1]))}(?![\w-])", text), MAX_OCCURRENCES
    ):
        with suppress(tomllib.TOMLDecodeError, LookupError, TypeError):
            table = tomllib.loads(text[: match.start()] + _MARKER + text[match.end() :])
            for key in path[:-1]:
                table = table[key]  # type: ignore[index]
            if _MARKER in table:
                return _quote_line(text, text.count("\n", 0, match.start()) + 1)
    return ""


def format_value(value: object) -> str:
    """Return a parsed value much as it was written."""
    if isinstance(value, list):
        return f"[{', '.join(map(format_value, value))}]"
    if isinstance(value, dict):
        return "a table"
    return repr(value) if isinstance(value, str) else str(value)


def _quote_line(text: str, number: int) -> str:
    line = " ".join(text.split("\n")[number - 1].split())
    if len(line) > MAX_LINE_CHARS:
        line = f"{line[:MAX_LINE_CHARS]}…"
    return f"line {number}: `{line}`"


def spelling_hint(name: str, known_names: Iterable[str]) -> str:
    """Return "Did you mean …?" if `name` is a misspelling, or else "".

    Each word has to match: names that merely look alike, such as storage_tb and storage_gb, mean different things.
    """
    words = re.split(r"[\W_]", name.lower())
    for known in known_names:
        pairs = zip_longest(words, re.split(r"[\W_]", known), fillvalue="")
        if all(get_close_matches(word, [other], cutoff=0.8) for word, other in pairs):
            return f"Did you mean {known}?"
    return ""
