"""Splits SQL into statements and finds what each one writes, locks and defines."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property

from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id

TableName = tuple[str, ...]
"""A table name as a tuple, preceded by its schema if it is qualified."""

DDL_KEYWORDS = frozenset({"create", "alter", "drop", "grant", "revoke", "comment"})
_DML_KEYWORDS = {"insert": "into", "merge": "into", "delete": "from"}
_NON_DML_UPDATE_PREFIXES = frozenset({"for", "key", "do", "on", "then", "before", "after", "of"})
"""Words after which UPDATE doesn't start a statement.

Examples: FOR NO KEY UPDATE, DO UPDATE, ON UPDATE CASCADE, THEN UPDATE.
"""
ROW_LOCK_KEYWORDS = frozenset({"update", "no", "share", "key"})
"""The words that follow FOR in a locking clause."""


class StatementKind(StrEnum):
    """The kinds of statement that a transaction treats differently."""

    BEGIN = "begin"
    COMMIT = "commit"
    ROLLBACK = "rollback"
    DDL = "definition"
    WRITE = "write"
    """DML: it changes rows."""
    LOCK = "lock"
    """A query with FOR UPDATE or the like."""
    OTHER = "other"


@dataclass(frozen=True)
class Statement:
    """One statement. Its text has no semicolon at the end."""

    text: str
    tokens: tuple[Token, ...]

    @cached_property
    def words(self) -> tuple[str, ...]:
        """The value of each keyword, unquoted identifier and operator, and "" for any other token."""
        return tuple(token.value if token.kind in ("word", "other") else "" for token in self.tokens)

    @cached_property
    def kind(self) -> StatementKind:
        first = self.words[0] if self.words else ""
        second = self.words[1] if len(self.words) > 1 else ""
        if first == "begin" or (first, second) == ("start", "transaction"):
            return StatementKind.BEGIN
        if first in ("commit", "end"):
            return StatementKind.COMMIT
        if first in ("rollback", "abort"):
            return StatementKind.ROLLBACK
        if first in DDL_KEYWORDS:
            return StatementKind.DDL
        if self.written_tables:
            return StatementKind.WRITE
        return StatementKind.LOCK if self._has_locking_clause() else StatementKind.OTHER

    @cached_property
    def job_id(self) -> str:
        """The id to use if the statement starts an asynchronous job."""
        return random_id(26, LOWERCASE_ALNUM)

    @cached_property
    def job_tag(self) -> str:
        """The command tag if the statement starts an asynchronous job, and otherwise empty."""
        if self.words[:3] == ("alter", "table", "async") and self.has_phrase("validate", "constraint"):
            return "ALTER TABLE"
        creates_index = self.words[:1] == ("create",) and "index" in self.words[:3]
        return "CREATE INDEX" if creates_index and "async" in self.words[:4] else ""

    @cached_property
    def alters_existing_objects(self) -> bool:
        """Whether the statement changes an object that other transactions may be using."""
        return (
            self.words[:1] in (("alter",), ("drop",))
            or self.has_phrase("index", "async")
            or "references" in self.words
        )

    @cached_property
    def written_tables(self) -> tuple[TableName, ...]:
        tables = []
        for position, word in enumerate(self.words):
            name_position = position + 1
            if word in _DML_KEYWORDS and self._word_at(name_position) == _DML_KEYWORDS[word]:
                name_position += 1
            elif word == "copy" and position == 0:
                if "from" not in self.words:
                    continue
            elif word != "update" or self._word_at(position - 1) in _NON_DML_UPDATE_PREFIXES:
                continue
            name_position += self._word_at(name_position) == "only"
            if name_position < len(self.tokens) and self.tokens[name_position].is_identifier:
                tables.append(self._name_at(name_position))
        return tuple(tables)

    def possible_table_names(self) -> tuple[TableName, ...]:
        """Return every name in the statement that could refer to a table."""
        starts = (
            position
            for position, token in enumerate(self.tokens)
            if token.is_identifier and self._word_at(position - 1) != "."
        )
        return tuple(dict.fromkeys(self._name_at(position) for position in starts))

    def redirect_to_temp_schema(self, tables: Iterable[TableName]) -> str:
        """Return the text with these tables' schemas replaced by `pg_temp`, which has their private copies."""
        redirected = set(tables)
        pieces = []
        copied_until = 0
        for position, token in enumerate(self.tokens[:-2]):
            if (
                self.words[position + 1] != "."
                or not token.is_identifier
                or self._word_at(position - 1) == "."
            ):
                continue
            if (token.value, self.tokens[position + 2].value) in redirected:
                pieces += [self.text[copied_until : token.start], "pg_temp"]
                copied_until = token.end
        return "".join([*pieces, self.text[copied_until:]])

    def text_without_token(self, position: int) -> str:
        token = self.tokens[position]
        return self.text[: token.start] + self.text[token.end :]

    def outline(self, depth: int = 0) -> str:
        """Return the words, with `()` for parentheses that are nested deeper than `depth`.

        Any other token appears as `#` and its position.
        """
        parts = []
        level = 0
        for position, word in enumerate(self.words):
            level += word == "("
            if level <= depth:
                parts.append(word or f"#{position}")
            elif word == "(" and level == depth + 1:
                parts.append("()")
            level -= word == ")"
        return " ".join(parts)

    def has_phrase(self, *words: str) -> bool:
        """Return whether these words appear consecutively in the statement."""
        return any(self.words[start : start + len(words)] == words for start in range(len(self.words)))

    def _has_locking_clause(self) -> bool:
        return any(
            word == "for" and self._word_at(position + 1) in ROW_LOCK_KEYWORDS
            for position, word in enumerate(self.words)
        )

    def _word_at(self, position: int) -> str:
        return self.words[position] if 0 <= position < len(self.words) else ""

    def _name_at(self, position: int) -> TableName:
        name = [self.tokens[position].value]
        while self._word_at(position + 1) == "." and position + 2 < len(self.tokens):
            position += 2
            name.append(self.tokens[position].value)
        return tuple(name)


def split_statements(sql: str) -> list[Statement]:
    """Return the non-empty statements in `sql`."""
    return [_build_statement(sql, tokens) for tokens in _split_at_semicolons(tokenize_sql(sql)) if tokens]


def _split_at_semicolons(tokens: Iterable[Token]) -> Iterator[list[Token]]:
    """Yield each statement's tokens. Semicolons in a function body (BEGIN ATOMIC … END) don't count."""
    group: list[Token] = []
    depth = 0
    for token in tokens:
        if token.kind == "word":
            starts_body = token.value == "atomic" and group and group[-1].value == "begin"
            if starts_body or (depth and token.value == "case"):
                depth += 1
            elif depth and token.value == "end":
                depth -= 1
        if token.kind == "other" and token.value == ";" and not depth:
            yield group
            group = []
        else:
            group.append(token)
    yield group


def _build_statement(sql: str, tokens: Sequence[Token]) -> Statement:
    start = tokens[0].start
    end = tokens[-1].end
    shifted = (Token(token.kind, token.value, token.start - start, token.end - start) for token in tokens)
    return Statement(sql[start:end], tuple(shifted))
