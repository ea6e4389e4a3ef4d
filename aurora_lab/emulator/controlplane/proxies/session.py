"""One client of a proxy: it has a database connection for as long as a transaction lasts, unless it is pinned.

The client's messages go to the server at once, and its answers come back unchanged, except for the names of
prepared statements. They are prepared on whichever connection the client has, under names of ours, which all
clients share. If the client manages them in SQL, they get its own names, and the session is pinned.

`_expected` has the answers that the server still owes, in order. After an error the server skips all messages
before the next Sync, and so do we.
"""

from __future__ import annotations

import hashlib
import logging
import re
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from time import monotonic

from aurora_lab.emulator.controlplane.pgwire.messages import Channel, ClosedError, RefusedError
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql
from aurora_lab.emulator.controlplane.proxies.pool import FAILED, HEAD, Link, Login, Pool, Server, Waiter

LOST = "The connection to the database was lost. What was sent since the last commit may be undone."
ENDS_TRANSACTION = re.compile(r"\b(rollback|commit|abort|end)\b", re.IGNORECASE)
FORGETS_ALL = re.compile(r"\s*(deallocate|discard)\s+all[\s;]*", re.IGNORECASE)
log = logging.getLogger(__name__)


class Session:
    """Its methods are for the loop's thread."""

    def __init__(
        self,
        channel: Channel,
        pool: Pool,
        login: Login,
        pinned: Callable[[str, str], None],
        ended: Callable[[bytes], None],
    ) -> None:
        """`pinned(reason, statement)` is called when the session is pinned, `ended(data)` when it is over,
        with data that the client hasn't received yet.
        """
        self._pool, self._login, self._tell_pinned, self._ended = pool, login, pinned, ended
        self._server: Server | None = None
        self._waiter: Waiter | None = None
        self._expected: deque[Asked] = deque()
        self._prepared: dict[bytes, Prepared] = {}
        self._out = bytearray()
        self._reason = ""
        self._has_own_names = False
        """The server knows the client's statements by the client's names."""
        self._skipping = False
        self._over = False
        self._used = monotonic()
        self._client = Link(pool.loop, channel.connection, self._heard, channel.take_buffered())

    def begin(self) -> None:
        """Serve the messages that arrived with the login."""
        self._go_on(self._client.early())

    def end_if_idle(self, seconds: float) -> None:
        """End the session if the client has been silent for so long."""
        if not self._expected and self._waiter is None and monotonic() - self._used > seconds:
            self.end(RefusedError("57P05", "The session was idle for too long."))

    def end(self, why: RefusedError | None = None) -> None:
        """End the session. Its database connection is closed, because its state is unknown."""
        if self._over:
            return
        self._over = True
        if why is not None:
            with suppress(OSError):
                self._client.send(error_message(why, "FATAL"))
        if self._waiter is not None:
            self._pool.give_up(self._waiter)
        if self._reason:
            self._pool.pinned -= 1
        server, self._server = self._server, None
        if server is not None:
            server.user = None
            self._pool.drop(server)
        self._ended(self._client.leave())

    # Messages from the client.

    def _heard(self) -> None:
        if self._waiter is not None:
            self._client.pause()
            return
        try:
            data = self._client.receive()
        except (ClosedError, OSError):
            self.end()
            return
        if data:
            self._go_on(data)

    def _go_on(self, data: bytes) -> None:
        """Serve the complete messages, as far as there is a connection."""
        try:
            self._serve_all(data)
        except (ClosedError, ValueError):  # not a message of the protocol
            self.end()
        except Exception:
            log.exception("A client's session ended by an error of the proxy's own")
            self.end()

    def _serve_all(self, data: bytes) -> None:
        at, size = 0, len(data)
        self._used = monotonic()
        # Messages after a Terminate get no connection: it would never be returned.
        while size - at >= HEAD.size and not self._over:
            kind, length = HEAD.unpack_from(data, at)
            end = at + 1 + length
            if length < 4:
                raise ClosedError
            if end > size:
                break
            if self._server is None and self._needs_server(kind):
                self._waiter = self._pool.borrow(self._login, self._take, self._refused)
                if self._waiter is not None:
                    break
            if self._server is not None:
                self._serve(kind, data[at:end])
            at = end
        if at < size and not self._over:
            self._client.keep(data[at:])
        if self._out and self._server is not None:
            out, self._out = self._out, bytearray()
            try:
                self._server.link.send(out)
            except OSError:
                self.lost()

    def _needs_server(self, kind: int) -> bool:
        """Whether a message needs a server. Without one, a Sync is answered at once."""
        if kind == TERMINATE:
            self.end()
        elif kind == SYNC:
            self._skipping = False
            self._tell(IDLE_AGAIN)
        return kind in ENDS and kind != SYNC and not self._skipping

    def _take(self, server: Server) -> None:
        self._server, server.user = server, self
        server.link.sender, self._client.sender = self._client, server.link
        if self._waiter is not None:
            self._waiter = None
            self._client.listen()
            self._go_on(self._client.early())

    def _refused(self, error: RefusedError) -> None:
        """Tell the client that there is no connection for its request."""
        self._waiter = None
        self._client.listen()
        data = self._client.early()
        kind, length = HEAD.unpack_from(data)
        if kind in (QUERY, CALL):
            self._tell(error_message(error) + IDLE_AGAIN)
            self._go_on(data[1 + length :])
        else:
            self._tell(error_message(error))
            self._skipping = True
            self._go_on(data)

    def _serve(self, kind: int, message: bytes) -> None:
        if kind == TERMINATE:
            self.end()
            return
        if self._skipping and kind != SYNC:
            return
        self._skipping = False
        if kind == QUERY:
            self._query(message)
        elif kind == EXECUTE:
            self._pool.counters.queries += 1
        elif kind == PARSE:
            self._parse(message)
            return
        elif kind in (BIND, DESCRIBE, CLOSE) and not self._has_own_names:
            message = self._renamed(kind, message)
        self._out += message
        if kind in ASKED:
            self._expected.append(ASKED[kind])

    def _query(self, message: bytes) -> None:
        self._pool.counters.queries += 1
        sql = message[5:-1].decode("utf-8", "replace")
        if reason := pins(sql):
            self._pin(reason, sql, SYNC_MESSAGE)
        # A simple query removes the server's unnamed statement.
        self._having.unnamed = None
        self._prepared.pop(b"", None)

    def _parse(self, message: bytes) -> None:
        end = message.index(0, HEAD.size)
        name, parse = message[HEAD.size : end], message[end + 1 :]
        sql = parse[: parse.index(0)].decode("utf-8", "replace")
        if (reason := pins(sql)) == MANAGES_STATEMENTS:
            self._pin(reason, sql)
        if self._has_own_names:
            self._ask(PARSE, message)
            return
        if name and name in self._prepared:
            # A taken name is sent twice, for the server's own error. No other client may have the connection.
            self._ask(PARSE, message, Asked(PARSE, ours=True))
            self._ask(PARSE, message)
            self._having.first_query = None
            return
        prepared = self._prepared[name] = Prepared(parse, reason, alias_of(parse) if name else b"")
        self._prepare(prepared, Asked(PARSE, name=name, alias=prepared.alias))

    def _renamed(self, kind: int, message: bytes) -> bytes:
        """A message with the server's name for its statement, which is prepared first if it is missing."""
        start = HEAD.size + 1
        if kind == BIND:
            start = message.index(0, HEAD.size) + 1
        elif message[HEAD.size] != OF_STATEMENT:
            return message
        end = message.index(0, start)
        name = message[start:end]
        if kind == CLOSE:
            self._prepared.pop(name, None)
            return message
        prepared = self._prepared.get(name)
        if prepared is None:
            return message  # the server reports the error
        if kind == BIND and prepared.reason:
            self._pin(prepared.reason, prepared.parse[: prepared.parse.index(0)].decode("utf-8", "replace"))
        server = self._having
        if server.unnamed is not prepared if not name else prepared.alias not in server.statements:
            self._prepare(prepared, Asked(PARSE, ours=True, alias=prepared.alias))
        if not name:
            return message
        server.statements.move_to_end(prepared.alias)
        return message_of(kind, message[HEAD.size : start] + prepared.alias + message[end:])

    def _prepare(self, prepared: Prepared, asked: Asked) -> None:
        """Have the server prepare a statement, always anew, because tables may have changed."""
        server, alias = self._having, prepared.alias
        if alias:
            for name in server.make_room(alias):
                self._ask(CLOSE, message_of(CLOSE, b"S" + name + b"\0"), Asked(CLOSE, ours=True))
        else:
            server.unnamed = prepared
        self._ask(PARSE, message_of(PARSE, alias + b"\0" + prepared.parse), asked)

    def _pin(self, reason: str, sql: str, after_each: bytes = b"") -> None:
        """Pin the session to its connection. In a failed transaction, a statement changes nothing."""
        if self._having.status == FAILED and not ENDS_TRANSACTION.search(sql):
            return
        if reason == MANAGES_STATEMENTS and not self._has_own_names:
            self._has_own_names = True
            for name, prepared in self._prepared.items():
                if name and not FORGETS_ALL.fullmatch(sql):
                    self._ask(
                        PARSE, message_of(PARSE, name + b"\0" + prepared.parse), Asked(PARSE, ours=True)
                    )
                    if after_each:
                        # An error, such as a missing table, must not keep the others away.
                        self._ask(SYNC, after_each, Asked(SYNC, ours=True))
            self._prepared.clear()
        if not self._reason:
            self._reason = reason
            self._pool.pinned += 1
            self._tell_pinned(reason, sql)

    def _ask(self, kind: int, message: bytes, asked: Asked | None = None) -> None:
        self._out += message
        self._expected.append(asked or ASKED[kind])

    @property
    def _having(self) -> Server:
        assert self._server is not None
        return self._server

    # Messages from the server.

    def lost(self) -> None:
        """The connection to the database has ended, with the client's state there."""
        self.end(RefusedError("08006", LOST))

    def answered(self, data: bytes) -> None:
        """Pass the server's data on to the client. Raises ClosedError."""
        server, expected = self._having, self._expected
        at = passed = 0
        size = len(data)
        out = b""
        ends = ENDS[expected[0].kind] if expected else b""
        while size - at >= HEAD.size:
            kind, length = HEAD.unpack_from(data, at)
            end = at + 1 + length
            if end > size:
                break
            if kind in ends or kind in TELLING:
                if not self._hears(server, kind, data[at + HEAD.size : end]):
                    out += data[passed:at]
                    passed = end
                ends = ENDS[expected[0].kind] if expected else b""
            at = end
        if at < size:
            server.link.keep(data[at:])
        self._tell(out + data[passed:at])
        if not (expected or self._reason or self._over) and data.endswith(IDLE_AGAIN, 0, at):
            self._let_go(server)

    def _hears(self, server: Server, kind: int, body: bytes) -> bool:
        """Match an answer with its message. Returns whether the client gets the answer."""
        expected = self._expected
        if kind == ERROR:
            return self._failed(server)
        if kind == COPY_IN:
            # The server ignores a Sync that came before the data.
            while len(expected) > 1 and expected[-1].kind == SYNC:
                expected.pop()
            return True
        if kind == READY:
            server.status = body[0]
            self._used = monotonic()
        return not expected or not expected.popleft().ours

    def _failed(self, server: Server) -> bool:
        expected = self._expected
        if not expected or expected[0].kind in (QUERY, CALL):
            return True
        server.unnamed = None
        while expected and expected[0].kind != SYNC:
            asked = expected.popleft()
            server.statements.pop(asked.alias, None)
            if asked.name is not None:
                self._prepared.pop(asked.name, None)
        self._skipping = not expected
        return self._skipping or not expected[0].ours

    def _let_go(self, server: Server) -> None:
        """Return the connection, so that others can have it between two transactions."""
        self._server = server.user = None
        server.link.sender = self._client.sender = None
        server.link.listen()
        self._pool.give_back(server)

    def _tell(self, data: bytes) -> None:
        if data:
            try:
                self._client.send(data)
            except OSError:
                self.end()


# Messages of clients in PostgreSQL's protocol, and the answers that a server owes them.

QUERY, PARSE, BIND, DESCRIBE, EXECUTE, CLOSE, SYNC, CALL, TERMINATE = b"QPBDECSFX"
ENDS = {
    PARSE: b"1",
    BIND: b"2",
    DESCRIBE: b"Tn",
    EXECUTE: b"CIs",
    CLOSE: b"3",
    SYNC: b"Z",
    QUERY: b"Z",
    CALL: b"Z",
}
"""The messages that end the answers to a message."""
ERROR, READY, COPY_IN = TELLING = b"EZG"
IDLE_AGAIN, SYNC_MESSAGE = b"Z\0\0\0\5I", b"S\0\0\0\4"
OF_STATEMENT = ord("S")
"""Describe and Close with this byte are about a statement, otherwise about a portal."""


@dataclass(frozen=True, slots=True)
class Prepared:
    """A statement that the client has prepared."""

    parse: bytes
    """The statement's text and parameter types, as in Parse."""
    reason: str
    """The reason why it pins the session."""
    alias: bytes
    """The statement's name on the server."""


@dataclass(frozen=True, slots=True)
class Asked:
    """A message that the server has to answer."""

    kind: int
    ours: bool = False
    """Whether the message is the proxy's own: the client doesn't get the answer."""
    name: bytes | None = None
    """The client's name for the statement that it prepares."""
    alias: bytes = b""
    """The server's name for the statement."""


ASKED = {kind: Asked(kind) for kind in ENDS}


def alias_of(parse: bytes) -> bytes:
    """The server's name for a statement, the same for all clients."""
    return f"proxy_{hashlib.sha256(parse).hexdigest()[:24]}".encode()


def message_of(kind: int, body: bytes) -> bytes:
    return HEAD.pack(kind, len(body) + 4) + body


def error_message(error: RefusedError, severity: str = "ERROR") -> bytes:
    """The message that a client gets instead of an answer."""
    return message_of(ERROR, error.encode(severity))


# The statements that pin a client to its database connection (UG `rds-proxy-pinning`, PostgreSQL).

LONGEST = 16 * 1024
"""The length of a statement in bytes beyond which the proxy doesn't analyze it."""
PREPARED = frozenset({"prepare", "execute", "deallocate", "discard"})
BEFORE_A_KIND = frozenset({"or", "replace", "global", "local"})
"""Words that may stand between CREATE and TEMPORARY."""
SEQUENCES = frozenset({"nextval", "setval", "currval", "lastval"})
LOCKS = frozenset(
    {"pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock", "pg_try_advisory_lock_shared"}
)
SUSPECT = re.compile(
    "set|prepare|execute|deallocate|discard|temp|declare|listen|load|val|lock", re.IGNORECASE
)
"""A statement without any of these words pins no session, and need not be parsed."""


def pins(sql: str) -> str:
    """The reason why a statement pins its session; empty if it doesn't."""
    if len(sql.encode()) > LONGEST:
        return "The statement is longer than 16 KB."
    tokens = list(tokenize_sql(sql)) if SUSPECT.search(sql) else []
    begins = [tokens[0], *(later for sign, later in pairwise(tokens) if sign.value == ";")] if tokens else []
    for place, token in enumerate(tokens):
        if token in begins and (reason := _of_statement(tokens[place : place + 4])):
            return reason
        if token.kind == "word" and place + 1 < len(tokens) and tokens[place + 1].value == "(":
            if token.value in SEQUENCES:
                return f"The statement used a sequence: {token.value}."
            if token.value in LOCKS:
                return f"The session holds a lock: {token.value}."
            if token.value == "set_config":
                return SETTINGS
    return ""


MANAGES_STATEMENTS = "The session manages prepared statements in SQL."
SETTINGS = "SQL changed session settings that the proxy doesn't track."


def _of_statement(tokens: list[Token]) -> str:
    words = [token.value if token.kind == "word" else "" for token in tokens] + [""] * 4
    first, second = words[:2]
    if first in ("set", "reset") and second not in ("local", "transaction", "constraints"):
        return SETTINGS
    if first in PREPARED and second != "transaction":
        return MANAGES_STATEMENTS
    kind = next((word for word in words[1:] if word not in BEFORE_A_KIND), "")
    if first == "create" and kind in ("temp", "temporary"):
        return "The statement created a temporary object."
    if first == "declare":
        return "The statement declared a cursor."
    if first == "listen":
        return "The session listens on a notification channel."
    return "The session loaded a library." if first == "load" else ""
