"""Phrases that messages share."""

import re
from collections.abc import Sequence


def pluralize(count: int, noun: str) -> str:
    """Return "1 row" or "2 rows", for a noun whose plural takes an s."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def one_line(text: object) -> str:
    """Return a text, or an error's message, with single spaces in place of any white space."""
    return " ".join(str(text).split())


def join_names(names: Sequence[str], last: str = " and ") -> str:
    """Return "a", "a and b" or "a, b and c"."""
    return last.join(filter(None, [", ".join(names[:-1]), *names[-1:]]))


def escape_markdown(text: str) -> str:
    """Keep a line of text from being read as Markdown, HTML or a formula, also in a table or a link."""
    return re.sub(r"[\\*_\[\]<>&$|`~#\n]", lambda match: f"&#{ord(match[0])};", text)
