"""Splits SQL into tokens, as PostgreSQL's own scanner does (with standard-conforming strings)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

_TOKEN = re.compile(
    r"""
      (?P<space>\s+|--[^\n]*)
    | (?P<comment>/\*)
    | (?P<string>[eE]'(?:[^'\\]|\\.|'')*'|(?:[bBxXnN]|[uU]&)?'(?:[^']|'')*')
    | \$(?P<tag>(?:[^\W\d]\w*)?)\$.*?\$(?P=tag)\$
    | (?P<quoted>(?:[uU]&)?"(?:[^"]|"")*")
    | (?P<word>[^\W\d][\w$]*)
    | (?P<other>\$\d+|\d[\w.]*|.)
    """,
    re.VERBOSE | re.DOTALL,
)
_COMMENT_EDGE = re.compile(r"/\*|\*/")


@dataclass(frozen=True, slots=True)
class Token:
    """A token that is neither white space nor a comment."""

    kind: str
    """`word` (a keyword or a plain identifier), `quoted` (an identifier), `string` or `other`."""
    value: str
    """A word in lower case, an identifier without its quotes; other tokens unchanged."""
    start: int
    end: int

    @property
    def is_name(self) -> bool:
        return self.kind in ("word", "quoted")


def scan(sql: str) -> Iterator[Token]:
    position = 0
    while position < len(sql):
        found = _TOKEN.match(sql, position)
        assert found is not None, "the last alternative takes any character"
        kind, start, position = found.lastgroup or "other", position, found.end()
        if kind == "comment":
            position = _end_of_comment(sql, position)
        elif kind == "word":
            yield Token(kind, found[0].lower(), start, position)
        elif kind == "quoted":
            yield Token(kind, found[0][found[0].index('"') + 1 : -1].replace('""', '"'), start, position)
        elif kind != "space":
            yield Token("string" if kind == "tag" else kind, found[0], start, position)


def _end_of_comment(sql: str, position: int) -> int:
    """The position after a comment, which may contain other comments."""
    depth = 1
    while depth:
        edge = _COMMENT_EDGE.search(sql, position)
        if edge is None:
            return len(sql)
        depth += 1 if edge[0] == "/*" else -1
        position = edge.end()
    return position
