"""Analyzes a statement for the relay before PostgreSQL gets it: what it writes, locks and defines."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property

from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql
from aurora_lab.emulator.controlplane.state.region_state import LOWER, random_id

Name = tuple[str, ...]
"""A table's name, after its schema if that is given."""

DEFINES = frozenset({"create", "alter", "drop", "grant", "revoke", "comment"})
_WRITES = {"insert": "into", "merge": "into", "delete": "from"}
_NOT_A_WRITE = frozenset({"for", "key", "do", "on", "then", "before", "after", "of"})
"""Before an UPDATE that begins no statement: FOR NO KEY UPDATE, DO UPDATE, ON UPDATE CASCADE, THEN UPDATE."""
LOCKS = frozenset({"update", "no", "share", "key"})
"""After a FOR that locks rows."""


class Kind(StrEnum):
    """The kinds of statements that transactions distinguish."""

    BEGIN = "begin"
    COMMIT = "commit"
    ROLLBACK = "rollback"
    DEFINITION = "definition"
    """DDL."""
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
        """The values of plain words and signs; empty for quoted identifiers and strings."""
        return tuple(token.value if token.kind in ("word", "other") else "" for token in self.tokens)

    @cached_property
    def kind(self) -> Kind:
        first = self.words[0] if self.words else ""
        second = self.words[1] if len(self.words) > 1 else ""
        if first == "begin" or (first, second) == ("start", "transaction"):
            return Kind.BEGIN
        if first in ("commit", "end"):
            return Kind.COMMIT
        if first in ("rollback", "abort"):
            return Kind.ROLLBACK
        if first in DEFINES:
            return Kind.DEFINITION
        if self.targets:
            return Kind.WRITE
        return Kind.LOCK if self._locks() else Kind.OTHER

    @cached_property
    def job(self) -> str:
        """The id for the statement's job, if it begins one."""
        return random_id(26, LOWER)

    @cached_property
    def alters(self) -> bool:
        """Whether the statement changes something that others may be using."""
        return (
            self.words[:1] in (("alter",), ("drop",))
            or self.has("index", "async")
            or "references" in self.words
        )

    @cached_property
    def targets(self) -> tuple[Name, ...]:
        found = []
        for position, word in enumerate(self.words):
            after = position + 1
            if word in _WRITES and self._word(after) == _WRITES[word]:
                after += 1
            elif word == "copy" and position == 0:
                if "from" not in self.words:
                    continue
            elif word != "update" or self._word(position - 1) in _NOT_A_WRITE:
                continue
            after += self._word(after) == "only"
            if after < len(self.tokens) and self.tokens[after].is_identifier:
                found.append(self._name_at(after))
        return tuple(found)

    def names(self) -> tuple[Name, ...]:
        """Every name that may be a table's."""
        starts = (
            position
            for position, token in enumerate(self.tokens)
            if token.is_identifier and self._word(position - 1) != "."
        )
        return tuple(dict.fromkeys(self._name_at(position) for position in starts))

    def rewritten(self, private: Iterable[Name]) -> str:
        """The text with `pg_temp`, where the private copies are, in place of these tables' schemas."""
        wanted = set(private)
        text, done = [], 0
        for position, token in enumerate(self.tokens[:-2]):
            if self.words[position + 1] != "." or not token.is_identifier or self._word(position - 1) == ".":
                continue
            if (token.value, self.tokens[position + 2].value) in wanted:
                text += [self.text[done : token.start], "pg_temp"]
                done = token.end
        return "".join([*text, self.text[done:]])

    def without(self, position: int) -> str:
        token = self.tokens[position]
        return self.text[: token.start] + self.text[token.end :]

    def has(self, *words: str) -> bool:
        """Whether these words follow each other in the statement."""
        return any(self.words[start : start + len(words)] == words for start in range(len(self.words)))

    def _locks(self) -> bool:
        return any(word == "for" and self._word(at + 1) in LOCKS for at, word in enumerate(self.words))

    def _word(self, position: int) -> str:
        return self.words[position] if 0 <= position < len(self.words) else ""

    def _name_at(self, position: int) -> Name:
        name = [self.tokens[position].value]
        while self._word(position + 1) == "." and position + 2 < len(self.tokens):
            position += 2
            name.append(self.tokens[position].value)
        return tuple(name)


def split(sql: str) -> list[Statement]:
    """The statements of a text, without the empty ones."""
    return [_statement(sql, tokens) for tokens in _groups(tokenize_sql(sql)) if tokens]


def _groups(tokens: Iterable[Token]) -> Iterator[list[Token]]:
    """Cut at semicolons, but not inside a function's body (BEGIN ATOMIC … END)."""
    group: list[Token] = []
    depth = 0
    for token in tokens:
        if token.kind == "word":
            atomic = token.value == "atomic" and group and group[-1].value == "begin"
            if atomic or (depth and token.value == "case"):
                depth += 1
            elif depth and token.value == "end":
                depth -= 1
        if token.kind == "other" and token.value == ";" and not depth:
            yield group
            group = []
        else:
            group.append(token)
    yield group


def _statement(sql: str, tokens: Sequence[Token]) -> Statement:
    start, end = tokens[0].start, tokens[-1].end
    moved = (Token(token.kind, token.value, token.start - start, token.end - start) for token in tokens)
    return Statement(sql[start:end], tuple(moved))


# Statements that DSQL refuses, with its own texts if they are known (FACTS 10.7, 10.12, 10.20 to 10.22).

NOT_SUPPORTED = "0A000"
NOT_HERE = "is not implemented by this local Aurora region."
LEAST_CACHE = 65536
RESTRICTED = frozenset({"sys", "pg_catalog", "information_schema"})

_RULES: tuple[tuple[str, ...], ...] = (
    (r"truncate\b", "unsupported statement: Truncate", "Use DELETE FROM, at most 3,000 rows at a time."),
    (
        r"(savepoint|release|rollback( work| transaction)? to)\b",
        "unsupported transaction statement: SAVEPOINT",
        "Commit more often, or repeat the whole transaction.",
    ),
    (r"prepare transaction|(commit|rollback) prepared", "unsupported transaction statement: PREPARE"),
    (r"(commit|rollback|end|abort)\b.*\band chain", "unsupported transaction statement: AND CHAIN"),
    (r"create( global| local)? (temp|temporary) ", "TEMPORARY or TEMP table not supported for CREATE TABLE"),
    (r"create unlogged ", "UNLOGGED table not supported for CREATE TABLE"),
    (r"(create|alter) extension", "unsupported statement: CreateExtension"),
    (r"create( or replace)?( constraint| event)? trigger", "CREATE TRIGGER not supported"),
    (r"create( or replace)? procedure", f"CREATE PROCEDURE {NOT_HERE}"),
    (r"create( or replace)? rule", "CREATE RULE not supported"),
    (r"do\b", f"DO with language plpgsql {NOT_HERE}"),
    (r"(create|alter) type", "CREATE TYPE not supported", "Use text with a CHECK constraint."),
    (
        r"create materialized|create table [^(]* as\b|select\b.* into\b",
        "unsupported statement: CreateTableAs",
        "CREATE TABLE first, then INSERT … SELECT.",
    ),
    (r"create (database|tablespace)", "CREATE DATABASE not supported", "A cluster has one: postgres."),
    (r"drop database", "DROP DATABASE not supported", "A cluster has one: postgres."),
    (r"(create|alter) policy|alter table .* row level security", "unsupported statement: CreatePolicy"),
    (r"create table .* partition (by|of)\b", "PARTITION BY clause not supported"),
    (
        r"(create|alter) table .*(\[ (\d+ )?\]| array\b)",
        "array column types not supported",
        "Use jsonb, or a table.",
    ),
    (r"create table .* inherits \(", "INHERITS clause not supported"),
    (r"create( unique)? index async .* using (?!btree)", "USING not supported for CREATE INDEX"),
    (
        r"create( unique)? index (?!async)",
        "unsupported mode. please use CREATE INDEX ASYNC.",
        "CREATE INDEX ASYNC returns a job_id; sys.jobs shows how far it is.",
    ),
    (r"(set|reset)( local| session)? (role|session authorization)\b", "unsupported statement: SetRole"),
    (r"(listen|unlisten|notify)\b", "unsupported statement: Listen"),
    (r"(vacuum|cluster|reindex|checkpoint)\b", "unsupported VACUUM statement", "DSQL needs none of them."),
    (r"lock\b", "unsupported statement: Lock", "DSQL has no locks: conflicts show at COMMIT."),
    (r"alter system\b", f"ALTER SYSTEM {NOT_HERE}"),
    (r"(create|alter|drop) statistics\b", f"CREATE STATISTICS {NOT_HERE}"),
    (r"(load|security|import|refresh|reassign)\b", "unsupported statement"),
)
"""A pattern for the beginning of a statement, the error's message, and maybe a hint."""
_BODY = re.compile(r"^[eE]?'|^\$\w*\$|'$|\$\w*\$$")
_LEVEL = re.compile(r"isolation level (read committed|read uncommitted|serializable)")
_DEFAULT_LEVEL = re.compile(r"set .*default_transaction_isolation")
_SERIAL = frozenset({"serial", "bigserial", "smallserial", "serial4", "serial8", "serial2"})
_MADE = "table index view recursive schema sequence function role domain"
"""The objects that CREATE can make here."""
_CACHE = re.compile(r"cache (?:= )?(\d+)")


def check(statement: Statement) -> None:
    """Raise RefusedError for a statement that DSQL, or this relay, does not take."""
    text = " ".join(statement.words)
    for pattern, message, *hint in _RULES:
        if re.match(pattern, text):
            raise RefusedError(NOT_SUPPORTED, message, *hint)
    if level := _LEVEL.search(text):
        raise _level(level[1])
    if _DEFAULT_LEVEL.match(text) and statement.tokens[-1].value.strip("'").lower() != "repeatable read":
        raise _level(statement.tokens[-1].value.strip("'"))
    if statement.kind is Kind.DEFINITION:
        _check_definition(statement)
    if statement.words[:1] == ("prepare",) and statement.kind in (Kind.WRITE, Kind.LOCK):
        raise _not_here(
            "PREPARE of a statement that writes", "Have the driver prepare it, or run it as it is."
        )
    for schema, *_ in (target for target in statement.targets if len(target) > 1):
        if schema in RESTRICTED:
            raise RefusedError("42501", f"permission denied for schema {schema}")


def _check_definition(statement: Statement) -> None:
    words = statement.words
    if words[0] == "create":
        made = next((word for word in words[1:] if word not in ("or", "replace", "unique")), "")
        if made and made not in _MADE.split():
            raise RefusedError(NOT_SUPPORTED, f"CREATE {made.upper()} not supported")
    if (words[0] == "create" and "sequence" in words[:2]) or statement.has("as", "identity"):
        _check_cache(statement)
    if words[0] == "create" and "table" in words[:3] and (found := _SERIAL.intersection(words)):
        hint = "Use GENERATED BY DEFAULT AS IDENTITY (CACHE 1), or a UUID: gen_random_uuid()."
        raise RefusedError("42704", f'type "{min(found)}" does not exist', hint)
    if "function" in words[:4] and words[0] == "create":
        _check_function(statement)


def _check_cache(statement: Statement) -> None:
    """Check the cache size of a sequence (FACTS 10.20). Raises RefusedError."""
    sizes = [int(size) for size in _CACHE.findall(" ".join(statement.words))]
    if not sizes:
        what = "IDENTITY" if statement.has("as", "identity") else "CREATE SEQUENCE"
        raise RefusedError(
            NOT_SUPPORTED,
            f"{what} is not supported without an explicit cache size. "
            "please define CACHE greater than or equal to 65536 or equal to 1",
            "CACHE 1 numbers without large gaps; CACHE 65536 is faster.",
        )
    for size in sizes:
        if size != 1 and size < LEAST_CACHE:
            raise RefusedError(
                "22023", f"CACHE ({size}) must be greater than or equal to {LEAST_CACHE} or equal to 1"
            )


def _check_function(statement: Statement) -> None:
    if language := next((at for at, word in enumerate(statement.words) if word == "language"), None):
        name = (
            statement.tokens[language + 1].value.strip("'").lower()
            if language + 1 < len(statement.tokens)
            else ""
        )
        if name == "plpgsql":
            raise _not_here("CREATE FUNCTION with language plpgsql", "Write it in SQL, or in your program.")
        if name != "sql":
            raise RefusedError(NOT_SUPPORTED, f"CREATE FUNCTION with language {name} not supported")
    bodies = [_BODY.sub("", token.value) for token in statement.tokens if token.kind == "string"]
    inner = [each for body in bodies for each in split(body)]
    if statement.has("begin", "atomic"):
        raise _not_here("BEGIN ATOMIC", "Write the body as a string: AS $$ SELECT … $$.")
    if any(each.kind in (Kind.WRITE, Kind.LOCK) for each in [*inner, statement]):
        raise _not_here("A function that writes", "Send its statements by themselves.")


def _level(name: str) -> RefusedError:
    return RefusedError(
        NOT_SUPPORTED,
        f"Unsupported isolation level: {name.upper()}",
        "DSQL has one, snapshot isolation, which PostgreSQL calls REPEATABLE READ.",
    )


def _not_here(what: str, hint: str) -> RefusedError:
    """The error for a feature that AWS has and this lab lacks."""
    return RefusedError(NOT_SUPPORTED, f"{what} {NOT_HERE}", hint)
