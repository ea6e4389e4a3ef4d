"""Splits SQL into tokens, as PostgreSQL's own scanner does (with standard-conforming strings)."""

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
_COMMENT_DELIMITER = re.compile(r"/\*|\*/")


@dataclass(frozen=True, slots=True)
class Token:
    """A token that is neither white space nor a closed comment."""

    kind: str
    """`word` (a keyword or a plain identifier), `quoted` (an identifier), `string` or `other`."""
    value: str
    """A word in lower case, an identifier without its quotes; other tokens unchanged."""
    start: int
    end: int

    @property
    def is_identifier(self) -> bool:
        return self.kind in ("word", "quoted")


def tokenize_sql(sql: str) -> Iterator[Token]:
    position = 0
    while position < len(sql):
        match = _TOKEN.match(sql, position)
        assert match is not None, "the last alternative takes any character"
        kind, start, position = match.lastgroup or "other", position, match.end()
        if kind == "comment":
            if (end := _skip_comment(sql, position)) is None:
                # The server refuses it, so it must not vanish along with the statements after it.
                yield Token("other", match[0], start, len(sql))
                return
            position = end
        elif kind == "word":
            yield Token(kind, match[0].lower(), start, position)
        elif kind == "quoted":
            yield Token(kind, match[0][match[0].index('"') + 1 : -1].replace('""', '"'), start, position)
        elif kind != "space":
            yield Token("string" if kind == "tag" else kind, match[0], start, position)


def _skip_comment(sql: str, position: int) -> int | None:
    """Return the position after a block comment, which may contain nested comments, or None if it isn't closed."""
    depth = 1
    while depth:
        delimiter = _COMMENT_DELIMITER.search(sql, position)
        if delimiter is None:
            return None
        depth += 1 if delimiter[0] == "/*" else -1
        position = delimiter.end()
    return position
