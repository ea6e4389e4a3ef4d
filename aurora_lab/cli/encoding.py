"""Output on a terminal whose encoding lacks some of the lab's symbols, such as ISO 8859-1."""

from __future__ import annotations

import codecs
import io
import sys
import unicodedata

HANDLER = "aurora-lab-transliterate"
SIMILAR = {
    "+": "✓✔",
    "x": "✗✘×",
    "o": "○◌",
    "*": "●•★",
    ".": "·▁░",
    ":": "▂▃▄▒",
    "#": "▅▆▇█▓■",
    "-": "–—\N{MINUS SIGN}─━",
    "|": "│┃",
    "'": "\N{LEFT SINGLE QUOTATION MARK}’",
    '"': "“”",
    ">": "→▶▸",
    "<": "←◀",
    "^": "↑▲",
    "v": "↓▼",
    "~": "≈",
    "<=": "≤",
    ">=": "≥",
    "!": "⚠",
}
"""ASCII for each symbol; one character where possible, so that tables stay aligned."""
_ASCII = {symbol: plain for plain, symbols in SIMILAR.items() for symbol in symbols}


def never_fail_to_print() -> None:
    """Make standard output and standard error replace what they can't encode."""
    codecs.register_error(HANDLER, _transliterate)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and codecs.lookup(stream.encoding).name != "utf-8":
            stream.reconfigure(errors=HANDLER)


def json_needs_ascii() -> bool:
    """Whether JSON for standard output has to escape characters: a replacement would change the data."""
    return codecs.lookup(getattr(sys.stdout, "encoding", None) or "utf-8").name != "utf-8"


def _transliterate(error: UnicodeError) -> tuple[str | bytes, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    character = error.object[error.start]
    if "\udc80" <= character <= "\udcff":  # a byte of a file's name
        return bytes([ord(character) - 0xDC00]), error.start + 1
    plain = (
        _ASCII.get(character) or unicodedata.normalize("NFKD", character).encode("ascii", "ignore").decode()
    )
    return plain or "?", error.start + 1
