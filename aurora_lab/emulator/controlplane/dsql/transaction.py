"""One client's transactions: optimistic, on a PostgreSQL server that would take locks.

a statement outside of a block    runs on the real tables; a write, in a block of the relay's own, so that it
                                  can be rolled back if it is too large
a write or a lock in a block      runs on a private copy of its tables (see `sys.sql`), and never waits
COMMIT                            writes the differences to the real tables, or fails with 40001 (FACTS 10.10)
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import TypeAlias, Union

from aurora_lab.emulator.controlplane.dsql.statements import LOCKS, NOT_SUPPORTED, Kind, Name, Statement
from aurora_lab.emulator.controlplane.pgwire.login import open_session, send_cancel_request
from aurora_lab.emulator.controlplane.pgwire.messages import (
    ClosedError,
    RefusedError,
    encode_cstring,
    read_data_rows,
)
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.dataplane.connections import Address

CONFLICT, SCHEMA_CHANGE = "OC000", "OC001"
MESSAGES = {
    CONFLICT: "change conflicts with another transaction, please retry: (OC000)",
    SCHEMA_CHANGE: "schema has been updated by another transaction, please retry: (OC001)",
}
"""The errors of FACTS 10.10, with the texts that public logs of DSQL's clients quote."""
MOST_ROWS = 3000
AGE_SECONDS = 300.0
"""In lab seconds (both limits: FACTS 10.11)."""
CONFLICTS = frozenset({"40001", "40P01"})
CANCELLED = "57014"
_COUNTED = re.compile(r"(?:INSERT 0|UPDATE|DELETE|MERGE|COPY) (\d+)")


@dataclass(frozen=True, slots=True)
class Outcome:
    """The end of a transaction that wrote or locked rows, or was a block."""

    began: str
    ended: str
    """ISO 8601 in UTC, like `began`."""
    outcome: str
    """`committed`, `rolled back`, `OC000` or `OC001`."""
    rows: int
    """How many rows it had changed."""
    locked: bool
    """Whether it had read rows with FOR UPDATE or the like."""
    block: bool
    """Whether the client began it with BEGIN."""


class Transaction:
    """The transaction that a connection is in, if any. Each method may raise RefusedError."""

    def __init__(
        self,
        backend: Backend,
        age_seconds: Callable[[], float],
        overtake: Callable[[Collection[int]], None],
        note: Callable[[Outcome], None],
    ) -> None:
        """`age_seconds()` returns how long a transaction may last, in real seconds. `overtake(servers)` ends other
        connections' transactions, given by their server processes, for a schema change.
        """
        self._backend = backend
        self._age_seconds, self._overtake, self._record = age_seconds, overtake, note
        self._overtaken = False
        self._number = 0
        self._prepares = False
        """Whether the client has prepared statements by SQL."""
        self._forget()

    def _forget(self) -> None:
        self._number += 1
        self.own = False
        """Whether the block is the relay's own, around a client's statement outside of a block."""
        self._began, self._began_at = monotonic(), timestamp()
        self._rows = 0
        self._wrote = self._defined = self._locked = self._noted = False
        self._copies: dict[int, tuple[Name, str]] = {}
        self._views: list[Name] = []
        self._trying = False
        """Whether a schema change is only tried: COMMIT makes it, because its locks would block others."""
        self._later: tuple[Statement, str] | None = None
        """That change, and its text for the server."""
        self._altered = set[str]()
        """The names of the tables in that change."""
        self.in_the_way = False
        """Whether another transaction's schema change has canceled the running statement."""

    @property
    def open(self) -> bool:
        """Whether the client is in a block that can go on."""
        return self._backend.status == IN_TRANSACTION and not self.own

    @property
    def _over(self) -> bool:
        """Whether no transaction is open, so that there are no private copies."""
        return self._backend.status == IDLE and not self.own

    def private(self) -> list[Name]:
        """Schema and name of each table and view that has a private copy now."""
        return [] if self._over else [name for name, _ in self._copies.values()] + self._views

    @property
    def meaning(self) -> tuple[int, int]:
        """Changes whenever a name may mean another table: then statements have to be prepared again."""
        return (self._number, len(self._copies)) if self._copies and not self._over else (0, 0)

    def overtaken(self) -> None:
        """Roll back for another transaction's schema change. The next statement will be refused."""
        if self.open:
            self._backend.run("ROLLBACK")
            self._overtaken = True
            # The client is still in a block, where only ROLLBACK works now.
            self._backend.run("BEGIN")
            self.fail()

    def look_back(self, statement: Statement) -> None:
        """Refuse a statement in a transaction that was overtaken by a change of the schema."""
        if self._overtaken:
            self._overtaken = False
            if statement.kind is Kind.ROLLBACK:
                return
            if statement.kind is Kind.COMMIT:
                self._backend.run("ROLLBACK")
            self._note(SCHEMA_CHANGE)
            raise RefusedError("40001", MESSAGES[SCHEMA_CHANGE])

    def before(self, statement: Statement) -> None:
        """Prepare the transaction and the server for the next statement."""
        if self._over:
            self._forget()
        if self._backend.status == FAILED or statement.kind in (Kind.BEGIN, Kind.ROLLBACK):
            return
        if self._backend.status == IN_TRANSACTION and monotonic() - self._began > self._age_seconds():
            raise RefusedError("54000", f"transaction age limit of {AGE_SECONDS:g}s exceeded")
        if self._later and self._altered.intersection(name[-1] for name in statement.names()):
            raise RefusedError(
                NOT_SUPPORTED,
                "To use what the transaction has altered is not implemented by this local Aurora region.",
                "COMMIT first.",
            )
        if statement.kind is Kind.DEFINITION:
            self._define(statement)
        elif statement.kind is Kind.WRITE:
            self._write()
        elif statement.kind is Kind.LOCK:
            self._hold(statement)
        self._prepares = self._prepares or statement.words[:1] == ("prepare",)
        self._locked = self._locked or statement.kind is Kind.LOCK
        if self.open and statement.kind in (Kind.WRITE, Kind.LOCK):
            written = statement.kind is Kind.WRITE
            self._take(statement.targets if written else statement.names(), written)

    def after(self, statement: Statement, tag: str, wording: str) -> None:
        """Update the transaction after a statement, by its command tag. `wording`: its text on the server."""
        if statement.kind is Kind.BEGIN:
            self._forget()
            # DSQL's snapshot is that of BEGIN; PostgreSQL would take it at the next statement.
            self._backend.run("SELECT")
        elif statement.kind in (Kind.COMMIT, Kind.ROLLBACK):
            self._note("committed" if tag == "COMMIT" else "rolled back")
        elif self._trying:
            # The change works. Before COMMIT nobody else may notice it.
            self._altered |= self._relations(statement)
            self._backend.run("ROLLBACK TO SAVEPOINT lab")
            self._trying, self._later = False, (statement, wording)
        elif statement.kind is Kind.DEFINITION:
            self._defer_keys(statement)
        elif statement.kind is Kind.WRITE and (counted := _COUNTED.match(tag)):
            self._rows += int(counted[1])
            if self._rows > MOST_ROWS:
                raise RefusedError("54000", "transaction row limit exceeded")

    def adjudicate(self) -> None:
        """Write to the real tables, just before COMMIT. If that fails, the block is over."""
        if self._backend.status != IN_TRANSACTION or not (self._copies or self._later):
            return
        relations = ",".join(str(relation) for relation in self._copies)
        mades = ",".join(f'"{made}"' for _, made in self._copies.values())
        try:
            if self._later:
                statement, wording = self._later
                self._make_way(statement.names())
                self._backend.run(wording)
                self._defer_keys(statement)
            else:
                self._backend.run(f"SELECT sys.lab_adjudicate('{{{relations}}}', '{{{mades}}}')")
        except RefusedError as error:
            self._backend.run("ROLLBACK")
            said = self.judged(error)
            self._note("rolled back")
            raise said from error

    def judged(self, error: RefusedError) -> RefusedError:
        """An error as DSQL reports it: conflicts have texts of their own."""
        if error.message in MESSAGES.values():
            return error
        if error.sqlstate in CONFLICTS:
            code = CONFLICT
        elif error.sqlstate == CANCELLED and self.in_the_way:
            code = SCHEMA_CHANGE
        else:
            return error
        self._note(code)
        return RefusedError("40001", MESSAGES[code])

    def begin_own(self) -> None:
        """Begin a block of the relay's own."""
        if self._backend.status == IDLE:
            self._forget()
            self._backend.run("BEGIN")
            self.own = True

    def end_own(self, *, commit: bool) -> None:
        """End the relay's own block, if there is one."""
        if self.own:
            self.own = False
            if self._backend.status != IDLE:
                self._backend.run("COMMIT" if commit else "ROLLBACK")
            self._note("committed" if commit else "rolled back", block=False)

    def fail(self) -> None:
        """Make the client's block fail, as after any error, because the relay has refused a statement."""
        if self.open:
            with suppress(RefusedError):
                self._backend.run("SELECT 1/0")

    def _note(self, outcome: str, *, block: bool = True) -> None:
        if not self._noted:
            self._noted = True
            block = block and not self.own
            ended = timestamp()
            self._record(Outcome(self._began_at, ended, outcome, self._rows, self._locked, block))

    def _define(self, statement: Statement) -> None:
        if self._wrote:
            raise RefusedError(NOT_SUPPORTED, "ddl and dml are not supported in the same transaction")
        if self._defined:
            raise RefusedError(NOT_SUPPORTED, "multiple ddl statements not supported in a transaction")
        self._defined = True
        self._make_way(statement.names())
        if self.open and statement.alters:
            self._altered = self._relations(statement)
            self._backend.run("SAVEPOINT lab")
            self._trying = True

    def _relations(self, statement: Statement) -> set[str]:
        """The names in a statement that belong to existing tables and other relations."""
        names = statement.names()
        found = self._backend.run(
            f"SELECT n FROM unnest({_array(names)}) WITH ORDINALITY AS t (name, n) WHERE to_regclass(name) IS NOT NULL"
        )
        return {names[int(number or 0) - 1][-1] for (number,) in found}

    def _defer_keys(self, statement: Statement) -> None:
        if "references" in statement.words:
            self._backend.run("SELECT sys.lab_defer_keys()")

    def _make_way(self, names: Iterable[Name]) -> None:
        """End other transactions on these tables: PostgreSQL would wait for them, DSQL does not."""
        users = self._backend.run(f"SELECT sys.lab_users({_array(names)})")
        if users:
            self._overtake({int(pid or 0) for (pid,) in users})

    def _write(self) -> None:
        if self._defined:
            raise RefusedError(NOT_SUPPORTED, "ddl and dml are not supported in the same transaction")
        if self._backend.status == IDLE:
            self.begin_own()
        self._wrote = True

    def _hold(self, statement: Statement) -> None:
        asked = held(statement)
        rows = self._backend.run(
            "SELECT attname FROM pg_catalog.pg_index JOIN pg_catalog.pg_attribute ON attrelid = indrelid"
            f" WHERE indisprimary AND attnum = ANY (indkey) AND indrelid = to_regclass(({_array([asked.table])})[1])"
        )
        asked.check({str(column) for (column,) in rows})

    def _take(self, names: tuple[Name, ...], written: bool) -> None:
        taken = ",".join(str(relation) for relation in self._copies)
        rows = self._backend.run(
            f"SELECT * FROM sys.lab_take({_array(names)}, '{{{taken}}}', {str(written).lower()})"
        )
        for relation, space, own, made in rows:
            name = (space or "", own or "")
            if made is None:
                self._views.append(name)
            else:
                self._copies[int(relation or 0)] = (name, made)
        if rows and self._prepares:
            self._backend.run("DISCARD PLANS")


def _array(names: Iterable[Name]) -> str:
    """Names as an SQL array, each in the form that to_regclass reads."""
    quoted = (".".join('"' + part.replace('"', '""') + '"' for part in name) for name in names)
    literals = ("'" + name.replace("'", "''") + "'" for name in quoted)
    return f"ARRAY[{','.join(literals)}]::text[]"


# SELECT … FOR UPDATE of one table, with its whole primary key in the condition.
#
# DSQL allowed no more until August 2026, and since then any condition (FACTS 10.9).

Part: TypeAlias = Union[Token, "Parts"]
Parts: TypeAlias = list[Part]
"""Tokens; a group in parentheses is one part."""
_CLAUSES = frozenset({"where", "group", "having", "window", "order", "limit", "offset", "fetch", "for"})
_SETS = frozenset({"any", "some", "all"})
_HINT = "Read one row: WHERE key = value. DSQL on AWS takes any condition since August 2026."


@dataclass(frozen=True, slots=True)
class Held:
    """The table and columns of a query with FOR UPDATE."""

    table: Name
    given: frozenset[str]
    """The columns that the condition compares with `=`."""

    def check(self, key: Collection[str]) -> None:
        """Raise RefusedError unless all columns of the table's primary key are given."""
        if not self.given.issuperset(key):
            message = "can be applied only on tables with equality predicates on the key"
            raise RefusedError(NOT_SUPPORTED, f"locking clause such as FOR UPDATE {message}", _HINT)


def held(statement: Statement) -> Held:
    """Analyze a statement of the kind LOCK. Raises RefusedError if it names more than one table."""
    query = _locking_query(statement)
    source = _clause(query, "from")
    if source and _word(source[0]) == "only":
        source = source[1:]
    if not source or not _value(source[0]) or any(_word(part) in (",", "join", "(") for part in source):
        message = "locking clause such as FOR UPDATE can be applied on a single table"
        raise RefusedError(NOT_SUPPORTED, message, _HINT)
    table = [_value(source[0])]
    if len(source) > 2 and _word(source[1]) == ".":
        table.append(_value(source[2]))
    return Held(tuple(table), frozenset(_equal(_clause(query, "where"))))


def _locking_query(statement: Statement) -> Parts:
    """The query that the last FOR UPDATE belongs to, up to that clause."""
    levels: list[Parts] = [[]]
    found: Parts = []
    for token, word, after in zip(statement.tokens, statement.words, (*statement.words[1:], ""), strict=True):
        if word == "(":
            levels.append([])
        elif word == ")" and len(levels) > 1:
            inner = levels.pop()
            levels[-1].append(inner)
        else:
            if word == "for" and after in LOCKS:
                found = levels[-1].copy()
            levels[-1].append(token)
    return found


def _clause(query: Parts, name: str) -> Parts:
    """The parts after a keyword, up to the next clause."""
    words = [_word(part) for part in query]
    if name not in words:
        return []
    start = words.index(name) + 1
    return query[start : next((at for at in range(start, len(words)) if words[at] in _CLAUSES), None)]


def _equal(condition: Parts) -> Iterator[str]:
    """The columns that a condition compares with `=`, besides its other requirements."""
    for part in _split(condition, "and"):
        if len(part) == 1 and isinstance(part[0], list):
            yield from _equal(part[0])
        sides = _split(part, "=")
        if len(sides) == 2 and not any(_word(word) in _SETS | {"or"} for word in part):
            yield from (column for side in sides if (column := _column(side)))


def _column(side: Parts) -> str:
    """The name of a column, if one side of an equation is only that; its table may precede it."""
    if len(side) == 3 and _word(side[1]) == ".":
        return _value(side[2])
    return _value(side[0]) if len(side) == 1 else ""


def _split(parts: Parts, word: str) -> list[Parts]:
    """The parts between the occurrences of a word."""
    found: list[Parts] = [[]]
    for part in parts:
        if _word(part) == word:
            found.append([])
        else:
            found[-1].append(part)
    return found


def _word(part: Part) -> str:
    """A plain word or sign; `(` for a group in parentheses."""
    if isinstance(part, list):
        return "("
    return part.value if part.kind in ("word", "other") else ""


def _value(part: Part) -> str:
    """A name; empty for any other part."""
    return part.value if isinstance(part, Token) and part.is_identifier else ""


# The relay's connection to the PostgreSQL server behind a cluster, on which it speaks the protocol itself.

ISOLATION = "-c default_transaction_isolation=repeatable\\ read"
"""DSQL's only isolation level (FACTS 10.7). Of several settings, the last one counts."""
IDLE, IN_TRANSACTION, FAILED = b"I", b"T", b"E"


class Backend:
    def __init__(self, address: Address, user: str, password: str, asked: dict[str, str]) -> None:
        """`asked`: the client's other startup parameters. Raises RefusedError."""
        startup = {
            "client_encoding": "utf8",
            **asked,
            "user": user,
            "database": "postgres",
            "options": f"{asked.get('options', '')} {ISOLATION}".strip(),
        }
        try:
            self.channel, said = open_session(address, startup, password, encrypted=False)
        except (ClosedError, OSError) as error:
            raise RefusedError("57P03", "the cluster is not accepting connections", str(error)) from error
        self.address, self._key = address, said[b"K"][0]
        self.parameters = said.get(b"S", [])
        """The bodies of the ParameterStatus messages for a client."""
        self.pid = int.from_bytes(self._key[:4], "big")
        self.status = IDLE

    def ask(self, kind: bytes, body: bytes = b"") -> None:
        """Send a message, and request the answer at once."""
        self.channel.queue_message(kind, body)
        if kind not in (b"Q", b"S"):
            self.channel.queue_message(b"H")
        self.channel.flush()

    def read(self) -> tuple[bytes, bytes]:
        """The next message from the server. Raises ClosedError where it has ended."""
        try:
            kind, body = self.channel.read_message()
        except OSError as error:
            raise ClosedError from error
        if kind == b"Z":
            self.status = body
        return kind, body

    def run(self, sql: str) -> list[list[str | None]]:
        """Run a statement of the relay's own, and return its rows. Raises RefusedError."""
        self.ask(b"Q", encode_cstring(sql))
        return [_row(body) for body in read_data_rows(self.read)]

    def cancel(self) -> None:
        send_cancel_request(self.address, self._key)

    def close(self) -> None:
        with suppress(OSError):
            self.channel.queue_message(b"X")
            self.channel.flush()
        self.channel.connection.close()


def _row(body: bytes) -> list[str | None]:
    row: list[str | None] = []
    position = 2
    for _ in range(int.from_bytes(body[:2], "big")):
        length = int.from_bytes(body[position : position + 4], "big", signed=True)
        position += 4
        row.append(None if length < 0 else body[position : position + length].decode())
        position += max(length, 0)
    return row
