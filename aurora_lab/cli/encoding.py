"""Transliterates output for terminals whose encoding, such as ISO 8859-1, lacks some symbols."""

import codecs
import io
import sys
import unicodedata

ERROR_HANDLER_NAME = "aurora-lab-transliterate"
SYMBOLS_BY_ASCII = {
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
"""ASCII replacements and the symbols they stand for. Most are one character, so tables stay aligned."""
_ASCII_BY_SYMBOL = {symbol: plain for plain, symbols in SYMBOLS_BY_ASCII.items() for symbol in symbols}


def enable_transliteration() -> None:
    """Make standard output and standard error replace characters that they can't encode."""
    codecs.register_error(ERROR_HANDLER_NAME, _transliterate)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and codecs.lookup(stream.encoding).name != "utf-8":
            stream.reconfigure(errors=ERROR_HANDLER_NAME)


def json_needs_ascii() -> bool:
    """Return whether JSON output must escape non-ASCII characters. Transliteration would change the data."""
    return codecs.lookup(getattr(sys.stdout, "encoding", None) or "utf-8").name != "utf-8"


def _transliterate(error: UnicodeError) -> tuple[str | bytes, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    character = error.object[error.start]
    if "\udc80" <= character <= "\udcff":  # an undecodable byte of a file name (surrogateescape)
        return bytes([ord(character) - 0xDC00]), error.start + 1
    plain = (
        _ASCII_BY_SYMBOL.get(character)
        or unicodedata.normalize("NFKD", character).encode("ascii", "ignore").decode()
    )
    return plain or "?", error.start + 1
