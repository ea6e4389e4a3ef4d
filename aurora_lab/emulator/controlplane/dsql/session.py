"""One client's connection after its login: message by message, with a look at each statement first.

The server answers each message of the client before the next one is read. So the relay can send the server
queries of its own at any point, and knows which answer belongs to which. The client's unnamed statement has a
name on the server, because any query of the relay's would replace it.
"""

from __future__ import annotations

import secrets
import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic

from aurora_lab.emulator.controlplane.dsql.access import ADMIN, check_token
from aurora_lab.emulator.controlplane.dsql.statements import Kind, Statement, check, split
from aurora_lab.emulator.controlplane.dsql.transaction import AGE_SECONDS, IDLE, Backend, Outcome, Transaction
from aurora_lab.emulator.controlplane.pgwire import messages as wire
from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import request_auth_token, send_login_success
from aurora_lab.emulator.controlplane.pgwire.messages import (
    Channel,
    ClosedError,
    RefusedError,
    encode_cstring,
)
from aurora_lab.emulator.dataplane.connections import Address

UNNAMED = "lab"
TOO_OLD = "terminating connection: it has lasted for 60 minutes"
GOODBYE_SECONDS = 5.0
OVERTAKE_SECONDS = 0.1
OVERTAKE_TRIES = 20
"""How long a schema change waits for a statement before it cancels it, and how often. After that the server
waits, because two schema changes may block each other."""
OURS = "function sys.lab_"
EMPTY = Statement("", ())
_ANSWERS = {b"P": b"1", b"B": b"2", b"C": b"3"}


@dataclass(frozen=True, slots=True)
class Prepared:
    """A statement that the client has prepared."""

    statement: Statement
    types: bytes
    """The types of its parameters, as in the client's message."""
    sent: str
    """The statement's text on the server."""
    meaning: tuple[int, int]
    """The tables that its names referred to; see `Transaction.meaning`."""


class Session:
    """Serves one client until it leaves."""

    def __init__(self, client: Channel, backend: Backend, transaction: Transaction) -> None:
        self._client = client
        self._backend = backend
        self._transaction = transaction
        self._prepared: dict[str, Prepared] = {}
        self._portals: dict[str, Statement] = {}
        self._skipping = False
        """After an error, messages are skipped until the client's Sync."""
        self._busy = threading.Lock()
        self._held = b""
        """The command tag of a write, which the client gets once the relay's block around it is committed."""

    def serve(self, until: Callable[[], float]) -> None:
        """Serve the client until it disconnects, or until the time `until()` on the monotonic clock."""
        connection = self._client.connection
        while True:
            connection.settimeout(max(0.001, until() - monotonic()))
            try:
                kind, body = self._client.read_message()
            except TimeoutError:
                connection.settimeout(GOODBYE_SECONDS)
                self._client.send_fatal_error(RefusedError("57P01", TOO_OLD))
                return
            connection.settimeout(None)
            if kind == b"X":
                return
            with self._busy:
                self._serve(kind, body)

    def _serve(self, kind: bytes, body: bytes) -> None:
        if kind == b"Q":
            self._query(wire.read_cstring(body)[0])
        elif kind == b"S":
            self._sync()
        elif kind == b"H":
            self._release()
            self._client.flush()
        elif not self._skipping:
            self._extended(kind, body)

    def overtake(self) -> None:
        """End this session's transaction and statement, because another session changes the schema."""
        for _ in range(OVERTAKE_TRIES):
            if self._busy.acquire(timeout=OVERTAKE_SECONDS):
                try:
                    # After an error the server holds no locks, and accepts only a Sync.
                    if not self._skipping:
                        self._transaction.overtaken()
                finally:
                    self._busy.release()
                return
            self._transaction.in_the_way = True
            self._backend.cancel()

    # The simple protocol: a text with any number of statements, which are one transaction.

    def _query(self, sql: str) -> None:
        if self._skipping:
            # The client has sent no Sync after an error: the server would ignore the query.
            self._skipping = False
            self._quietly(b"S", b"", b"Z")
        statements = split(sql)
        if not statements:
            self._client.queue_message(b"I")
        control = any(each.kind in (Kind.BEGIN, Kind.COMMIT, Kind.ROLLBACK) for each in statements)
        together = len(statements) > 1 and not control and self._backend.status == IDLE
        try:
            if together:
                self._transaction.begin_own()
            for statement in statements:
                self._run(statement, alone=not together)
            self._transaction.end_own(commit=True)
        except RefusedError as error:
            self._refuse(error)
        self._ready()

    def _run(self, statement: Statement, *, alone: bool) -> None:
        """Run one statement and pass on the server's answers. Raises RefusedError."""
        check(statement)
        self._transaction.look_back(statement)
        self._transaction.before(statement)
        if statement.kind is Kind.COMMIT:
            self._transaction.adjudicate()
        tag = self._answers(b"Q", encode_cstring(self._wording(statement)), b"Z", statement)
        self._transaction.after(statement, tag, self._wording(statement))
        if alone:
            self._transaction.end_own(commit=True)
        self._client.queue_message(b"C", encode_cstring(tag))

    # The extended protocol.

    def _extended(self, kind: bytes, body: bytes) -> None:
        self._release()
        try:
            if kind == b"P":
                self._parse(body)
            elif kind == b"B":
                self._bind(body)
            elif kind == b"E":
                self._execute(body)
            elif kind in (b"D", b"C"):
                self._answers(kind, _renamed(body), _ANSWERS.get(kind, b"T"), EMPTY)
            # Other messages belong to a COPY that has ended already.
        except RefusedError as error:
            self._refuse(error)
            self._skipping = True

    def _parse(self, body: bytes) -> None:
        name, start = wire.read_cstring(body)
        sql, start = wire.read_cstring(body, start)
        statements = split(sql)
        if len(statements) > 1:
            raise RefusedError("42601", "cannot insert multiple commands into a prepared statement")
        statement = statements[0] if statements else EMPTY
        check(statement)
        self._transaction.look_back(statement)
        self._prepare(name, statement, body[start:])
        self._client.queue_message(b"1")

    def _prepare(self, name: str, statement: Statement, types: bytes) -> None:
        """Prepare a statement on the server, with its present wording."""
        if not name or name in self._prepared:
            self._quietly(b"C", b"S" + encode_cstring(name or UNNAMED))
        wording = self._wording(statement)
        self._quietly(b"P", encode_cstring(name or UNNAMED) + encode_cstring(wording) + types)
        self._prepared[name] = Prepared(statement, types, wording, self._transaction.meaning)

    def _bind(self, body: bytes) -> None:
        portal, start = wire.read_cstring(body)
        name, rest = wire.read_cstring(body, start)
        prepared = self._prepared.get(name)
        statement = prepared.statement if prepared else EMPTY
        if prepared is not None:
            self._transaction.look_back(statement)
            self._transaction.before(statement)
            if statement.kind is Kind.COMMIT:
                # Not when it is executed: the relay's own query would remove the bound portal.
                self._transaction.adjudicate()
            if (self._wording(statement), self._transaction.meaning) != (prepared.sent, prepared.meaning):
                self._prepare(name, statement, prepared.types)
        self._portals[portal] = statement
        self._answers(
            b"B", encode_cstring(portal) + encode_cstring(name or UNNAMED) + body[rest:], b"2", EMPTY
        )

    def _execute(self, body: bytes) -> None:
        statement = self._portals.get(wire.read_cstring(body)[0], EMPTY)
        self._transaction.look_back(statement)
        tag = self._answers(b"E", body, b"C", statement)
        if statement.kind in (Kind.BEGIN, Kind.COMMIT, Kind.ROLLBACK):
            # Only this answer tells whether the client is in a block now.
            self._quietly(b"S", b"", b"Z")
        self._transaction.after(statement, tag, self._wording(statement))
        if tag:
            self._held = encode_cstring(tag)
        if not self._transaction.own:
            self._release()

    def _sync(self) -> None:
        if not self._skipping:
            try:
                self._transaction.end_own(commit=True)
            except RefusedError as error:
                self._held = b""
                self._refuse(error)
        self._release()
        self._skipping = False
        self._quietly(b"S", b"", b"Z")
        self._ready()

    def _release(self) -> None:
        if self._held:
            self._client.queue_message(b"C", self._held)
            self._held = b""

    # For both protocols.

    def _wording(self, statement: Statement) -> str:
        if is_index_job(statement):
            return as_index_job(statement)
        private = self._transaction.private()
        return statement.rewritten(private) if private else statement.text

    def _answers(self, kind: bytes, body: bytes, last: bytes, statement: Statement) -> str:
        """Send a message to the server and pass on its answers, up to the last one.

        Returns a command's tag, which is not passed on. Raises RefusedError with the server's error.
        """
        self._backend.ask(kind, body)
        tag = ""
        refused: RefusedError | None = None
        while True:
            answer, content = self._backend.read()
            if answer == b"E":
                refused = _ServerError(content)
                if last != b"Z":
                    raise refused
            elif answer == b"C":
                tag = wire.read_cstring(content)[0]
            elif answer == b"G":
                self._client.queue_message(answer, content)
                self._copy_in()
            elif answer != b"Z":
                self._client.queue_message(answer, content)
            if (
                answer == last
                or (last == b"C" and answer in (b"I", b"s"))
                or (last == b"T" and answer == b"n")
            ):
                break
        if refused is not None:
            raise refused
        return "CREATE INDEX" if tag and is_index_job(statement) else tag

    def _copy_in(self) -> None:
        self._client.flush()
        while True:
            kind, body = self._client.read_message()
            if kind in (b"d", b"c", b"f"):
                self._backend.channel.queue_message(kind, body)
            if kind in (b"c", b"f"):
                self._backend.channel.queue_message(b"H")
                self._backend.channel.flush()
                return

    def _quietly(self, kind: bytes, body: bytes, last: bytes = b"") -> None:
        """Send a message to the server, whose answer the client doesn't get. Raises RefusedError."""
        last = last or _ANSWERS[kind]
        self._backend.ask(kind, body)
        while True:
            answer, content = self._backend.read()
            if answer == b"E":
                raise _ServerError(content)
            if answer == last:
                return

    def _refuse(self, error: RefusedError) -> None:
        """Send an error to the client. Its block, or the relay's own, cannot go on."""
        said = self._transaction.judged(error)
        self._client.queue_message(b"E", said.content if isinstance(said, _ServerError) else said.encode())
        if not isinstance(error, _ServerError):
            self._transaction.fail()
            self._transaction.end_own(commit=False)
        elif self._transaction.own and self._backend.status != IDLE:
            self._recover()

    def _recover(self) -> None:
        """After an error in the extended protocol the server answers only a Sync."""
        self._quietly(b"S", b"", b"Z")
        self._transaction.end_own(commit=False)

    def _ready(self) -> None:
        self._client.queue_message(b"Z", self._backend.status)
        self._client.flush()


class _ServerError(RefusedError):
    """An error of the server, for the client."""

    def __init__(self, content: bytes) -> None:
        said = wire.parse_error_fields(content)
        if OURS in said.get("W", ""):
            # The position in the relay's own functions means nothing to the client.
            content = wire.encode_error_fields(
                {kind: value for kind, value in said.items() if kind not in "WFLRqp"}
            )
        super().__init__(said.get("C", ""), said.get("M", ""), said.get("H", ""))
        self.content = content


def _renamed(body: bytes) -> bytes:
    """Describe or Close, with the unnamed statement's name on the server."""
    return b"S" + encode_cstring(UNNAMED) if body == b"S\0" else body


# CREATE INDEX ASYNC: it returns a job, which sys.jobs shows (FACTS 10.22).


def is_index_job(statement: Statement) -> bool:
    words = statement.words
    return words[:1] == ("create",) and "index" in words[:3] and "async" in words[:4]


def as_index_job(statement: Statement) -> str:
    """The query that makes the server create the index, and returns the job."""
    command = statement.without(statement.words.index("async")).replace("'", "''")
    return f"SELECT sys.lab_create_index('{command}', '{statement.job}') AS job_id"


# DSQL's front door: checks the token, and puts a session between the client and the cluster's server.

LIFE_SECONDS = 3600.0
"""Lab seconds that a connection may last (FACTS 10.13)."""
FAILED = "The local Aurora region failed while it answered. Its log says why."
OUTCOMES = 1000
"""The number of a cluster's transactions that are remembered."""


@dataclass(frozen=True, slots=True)
class Behind:
    """The cluster behind a host name."""

    address: Address
    password: str
    """The password of user `admin` on the server; no client ever sees it."""


class Relay(PostgresListener):
    """`find` returns a host's cluster or raises RefusedError; `real` converts lab seconds to real ones; `relays`
    returns all relays of the lab.
    """

    def __init__(
        self,
        certificate: Path,
        key: Path,
        region: str,
        find: Callable[[str], Behind],
        real: Callable[[float], float],
        *,
        relays: Callable[[], Iterable[Relay]],
    ) -> None:
        self._region = region
        self._find = find
        self._real = real
        self._relays = relays
        self._lock = threading.Lock()
        self._running: dict[bytes, tuple[Backend, Session]] = {}
        self._outcomes: dict[str, deque[Outcome]] = {}
        super().__init__("dsql relay", certificate, key)

    def outcomes(self, host: str) -> list[Outcome]:
        """How the newest transactions of a cluster ended, oldest first."""
        with self._lock:
            return list(self._outcomes.get(host, ()))

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Log a client in, and pass on its statements."""
        user = options.pop("user", "")
        try:
            backend = self._login(channel, host, user, options)
        except RefusedError as error:
            channel.send_fatal_error(error)
            return
        with closing(backend):
            self._converse(channel, backend, host)

    def _login(self, channel: Channel, host: str, user: str, options: dict[str, str]) -> Backend:
        behind = self._find(host)
        check_token(request_auth_token(channel), host, self._region, user)
        if user != ADMIN:
            raise RefusedError("28000", f'role "{user}" does not exist', "Connect as admin.")
        if (database := options.pop("database", "postgres")) != "postgres":
            raise RefusedError(
                "3D000", f'database "{database}" does not exist', "A cluster has one: postgres."
            )
        return Backend(behind.address, user, behind.password, options)

    def _converse(self, channel: Channel, backend: Backend, host: str) -> None:
        key = secrets.token_bytes(8)
        send_login_success(channel, backend.parameters, key)
        began = monotonic()
        overtake = partial(self._overtake, backend.address)
        transaction = Transaction(backend, self._age_seconds, overtake, partial(self._note, host))
        session = Session(channel, backend, transaction)
        with self._lock:
            self._running[key] = backend, session
        try:
            session.serve(lambda: began + self._real(LIFE_SECONDS))
        except (ClosedError, OSError):
            raise
        except Exception:
            channel.send_fatal_error(RefusedError("XX000", FAILED))
            raise
        finally:
            with self._lock:
                self._running.pop(key, None)

    def _age_seconds(self) -> float:
        """How long a transaction may last, in real seconds."""
        return self._real(AGE_SECONDS)

    def _overtake(self, address: Address, servers: Collection[int]) -> None:
        for relay in self._relays():
            with relay._lock:
                running = list(relay._running.values())
            for backend, session in running:
                if backend.address == address and backend.pid in servers:
                    session.overtake()

    def _note(self, host: str, outcome: Outcome) -> None:
        """Remember a transaction's outcome."""
        with self._lock:
            self._outcomes.setdefault(host, deque(maxlen=OUTCOMES)).append(outcome)

    def cancel_statement(self, key: bytes) -> None:
        with self._lock:
            running = self._running.get(key)
        if running is not None:
            running[0].cancel()
