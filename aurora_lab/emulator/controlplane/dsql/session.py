"""Serves one authenticated DSQL client, and inspects each statement before the server gets it.

The server responds to each client message before the next one is read. So the relay can run its own queries at any
point, and can match responses to requests. The client's unnamed statement gets a name on the server, because any
query from the relay would otherwise replace it.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic

from aurora_lab.emulator.controlplane.dsql.backend import FAILED, IDLE, BackendConnection
from aurora_lab.emulator.controlplane.dsql.restrictions import validate_statement
from aurora_lab.emulator.controlplane.dsql.statements import Statement, StatementKind, split_statements
from aurora_lab.emulator.controlplane.dsql.transaction import Transaction
from aurora_lab.emulator.controlplane.pgwire import messages as wire
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError, encode_cstring

UNNAMED_STATEMENT_ALIAS = "lab"
CONNECTION_EXPIRED_MESSAGE = "terminating connection: it has reached the limit of 60 minutes"
ABORTED_MESSAGE = "current transaction is aborted, commands ignored until end of transaction block"
CLOSE_TIMEOUT_SECONDS = 5.0
PREEMPT_WAIT_SECONDS = 0.1
MAX_PREEMPT_ATTEMPTS = 20
"""DDL waits `PREEMPT_WAIT_SECONDS` for a running statement and then cancels it, up to this many times.

After that, the DDL waits for its lock on the server instead, because two schema changes may block each other.
"""
INTERNAL_FUNCTION_CONTEXT = "function sys.lab_"
EMPTY_STATEMENT = Statement("", ())
_COMPLETION_MESSAGES = {b"P": b"1", b"B": b"2", b"C": b"3", b"D": b"T", b"E": b"C", b"Q": b"Z", b"S": b"Z"}
"""For each type of client message, the type of server message that completes the response."""


@dataclass(frozen=True, slots=True)
class PreparedStatement:
    """A statement that the client has prepared."""

    statement: Statement
    parameter_types: bytes
    """The parameter types, encoded as in the client's Parse message."""
    server_sql: str
    """The text that was sent to the server."""
    namespace_version: tuple[int, int]
    """The value of `Transaction.namespace_version` when the statement was prepared."""


class DsqlSession:
    """Relays one client's messages to its backend connection, and applies DSQL's rules to them."""

    def __init__(self, client: Channel, backend: BackendConnection, transaction: Transaction) -> None:
        self._client = client
        self._backend = backend
        self._transaction = transaction
        self._prepared: dict[str, PreparedStatement] = {}
        self._portals: dict[str, Statement] = {}
        self._skip_until_sync = False
        """After an error, messages are skipped until the client's Sync."""
        self._busy_lock = threading.Lock()
        self._pending_tag = b""
        """A write's command tag, withheld from the client until the transaction that the relay opened for it commits.
        """

    def serve(self, deadline: Callable[[], float]) -> None:
        """Serve the client until it disconnects, or the monotonic clock reaches `deadline()`."""
        connection = self._client.connection
        while True:
            connection.settimeout(max(0.001, deadline() - monotonic()))
            try:
                kind, body = self._client.read_message()
            except TimeoutError:
                connection.settimeout(CLOSE_TIMEOUT_SECONDS)
                self._client.send_fatal_error(RefusedError("57P01", CONNECTION_EXPIRED_MESSAGE))
                return
            connection.settimeout(None)
            if kind == b"X":
                return
            with self._busy_lock:
                self._handle_message(kind, body)

    def _handle_message(self, kind: bytes, body: bytes) -> None:
        if kind == b"Q":
            self._handle_query(wire.read_cstring(body)[0])
        elif kind == b"S":
            self._handle_sync()
        elif kind == b"H":
            self._send_pending_tag()
            self._client.flush()
        elif not self._skip_until_sync:
            self._handle_extended(kind, body)

    def preempt(self) -> None:
        """Abort this session's statement and transaction, so that another session's DDL can proceed."""
        for _ in range(MAX_PREEMPT_ATTEMPTS):
            if self._busy_lock.acquire(timeout=PREEMPT_WAIT_SECONDS):
                try:
                    # After an error the server holds no locks, and accepts only a Sync.
                    if not self._skip_until_sync:
                        self._transaction.abort_for_ddl()
                finally:
                    self._busy_lock.release()
                return
            self._transaction.canceled_by_ddl = True
            self._backend.cancel()

    # The simple query protocol. One message may have several statements, which form one transaction.

    def _handle_query(self, sql: str) -> None:
        if self._skip_until_sync:
            # The client sent no Sync after an error. Without one, the server would ignore the query.
            self._skip_until_sync = False
            self._send_internal(b"S")
        statements = split_statements(sql)
        if not statements:
            self._client.queue_message(b"I")
        has_transaction_control = any(
            statement.kind in (StatementKind.BEGIN, StatementKind.COMMIT, StatementKind.ROLLBACK)
            for statement in statements
        )
        needs_implicit_block = (
            len(statements) > 1 and not has_transaction_control and self._backend.status == IDLE
        )
        try:
            if needs_implicit_block:
                self._transaction.begin_implicit()
            for statement in statements:
                self._run_statement(statement, autocommit=not needs_implicit_block)
            self._transaction.end_implicit(commit=True)
        except RefusedError as error:
            self._report_error(error)
        self._send_ready_for_query()

    def _run_statement(self, statement: Statement, *, autocommit: bool) -> None:
        """Run one statement and forward the server's responses. Raises RefusedError."""
        self._validate(statement)
        self._transaction.raise_if_preempted(statement)
        self._transaction.before_statement(statement)
        if statement.kind is StatementKind.COMMIT:
            self._transaction.apply_changes()
        tag = self._forward(b"Q", encode_cstring(self._rewrite_sql(statement)), statement)
        self._transaction.after_statement(statement, tag, self._rewrite_sql(statement))
        if autocommit:
            self._transaction.end_implicit(commit=True)
        self._client.queue_message(b"C", encode_cstring(tag))

    # The extended query protocol.

    def _handle_extended(self, kind: bytes, body: bytes) -> None:
        self._send_pending_tag()
        try:
            if kind == b"P":
                self._handle_parse(body)
            elif kind == b"B":
                self._handle_bind(body)
            elif kind == b"E":
                self._handle_execute(body)
            elif kind in (b"D", b"C"):
                self._forward(kind, _alias_unnamed_statement(body))
            # Any other message is left over from a COPY that has already ended, and is ignored.
        except RefusedError as error:
            self._report_error(error)
            self._skip_until_sync = True

    def _handle_parse(self, body: bytes) -> None:
        name, start = wire.read_cstring(body)
        sql, start = wire.read_cstring(body, start)
        statements = split_statements(sql)
        if len(statements) > 1:
            raise RefusedError("42601", "cannot insert multiple commands into a prepared statement")
        statement = statements[0] if statements else EMPTY_STATEMENT
        self._validate(statement)
        self._transaction.raise_if_preempted(statement)
        self._prepare_on_server(name, statement, body[start:])
        self._client.queue_message(b"1")

    def _prepare_on_server(self, name: str, statement: Statement, parameter_types: bytes) -> None:
        """Prepare a statement on the server, rewritten to use the transaction's private copies of tables."""
        if not name or name in self._prepared:
            self._send_internal(b"C", b"S" + encode_cstring(name or UNNAMED_STATEMENT_ALIAS))
        server_sql = self._rewrite_sql(statement)
        self._send_internal(
            b"P",
            encode_cstring(name or UNNAMED_STATEMENT_ALIAS) + encode_cstring(server_sql) + parameter_types,
        )
        self._prepared[name] = PreparedStatement(
            statement, parameter_types, server_sql, self._transaction.namespace_version
        )

    def _handle_bind(self, body: bytes) -> None:
        portal, start = wire.read_cstring(body)
        name, rest = wire.read_cstring(body, start)
        prepared = self._prepared.get(name)
        statement = prepared.statement if prepared else EMPTY_STATEMENT
        if prepared is not None:
            self._transaction.raise_if_preempted(statement)
            self._transaction.before_statement(statement)
            if statement.kind is StatementKind.COMMIT:
                # This can't wait for Execute, because the relay's query would destroy the bound portal.
                self._transaction.apply_changes()
            if (self._rewrite_sql(statement), self._transaction.namespace_version) != (
                prepared.server_sql,
                prepared.namespace_version,
            ):
                self._prepare_on_server(name, statement, prepared.parameter_types)
        self._portals[portal] = statement
        self._forward(
            b"B", encode_cstring(portal) + encode_cstring(name or UNNAMED_STATEMENT_ALIAS) + body[rest:]
        )

    def _handle_execute(self, body: bytes) -> None:
        statement = self._portals.get(wire.read_cstring(body)[0], EMPTY_STATEMENT)
        self._transaction.raise_if_preempted(statement)
        tag = self._forward(b"E", body, statement)
        if statement.kind in (StatementKind.BEGIN, StatementKind.COMMIT, StatementKind.ROLLBACK):
            # Only ReadyForQuery reports whether the client is now in a block.
            self._send_internal(b"S")
        self._transaction.after_statement(statement, tag, self._rewrite_sql(statement))
        if tag:
            self._pending_tag = encode_cstring(tag)
        if not self._transaction.is_implicit:
            self._send_pending_tag()

    def _handle_sync(self) -> None:
        if not self._skip_until_sync:
            try:
                self._transaction.end_implicit(commit=True)
            except RefusedError as error:
                self._pending_tag = b""
                self._report_error(error)
        self._send_pending_tag()
        self._skip_until_sync = False
        self._send_internal(b"S")
        self._send_ready_for_query()

    def _send_pending_tag(self) -> None:
        if self._pending_tag:
            self._client.queue_message(b"C", self._pending_tag)
            self._pending_tag = b""

    # Shared by both protocols.

    def _validate(self, statement: Statement) -> None:
        try:
            validate_statement(statement)
        except RefusedError as error:
            if self._backend.status == FAILED:
                raise RefusedError("25P02", ABORTED_MESSAGE) from error
            raise

    def _rewrite_sql(self, statement: Statement) -> str:
        if statement.job_tag:
            return _rewrite_as_job(statement)
        copied = self._transaction.copied_relations()
        return statement.redirect_to_temp_schema(copied) if copied else statement.text

    def _forward(self, kind: bytes, body: bytes, statement: Statement = EMPTY_STATEMENT) -> str:
        """Send a message to the server, and forward its responses up to the one that completes it.

        Return the command tag instead of forwarding it. Raise RefusedError if the server reports an error.
        """
        self._backend.send_and_flush(kind, body)
        final_kind = _COMPLETION_MESSAGES[kind]
        tag = ""
        error: RefusedError | None = None
        while True:
            response_kind, response_body = self._backend.read_message()
            if response_kind == b"E":
                error = _ServerError(response_body)
                if final_kind != b"Z":
                    raise error
            elif response_kind == b"C":
                tag = wire.read_cstring(response_body)[0]
            elif response_kind == b"G":
                self._client.queue_message(response_kind, response_body)
                self._forward_copy_data()
            elif response_kind != b"Z":
                self._client.queue_message(response_kind, response_body)
            if (
                response_kind == final_kind
                or (final_kind == b"C" and response_kind in (b"I", b"s"))
                or (final_kind == b"T" and response_kind == b"n")
            ):
                break
        if error is not None:
            raise error
        return tag and (statement.job_tag or tag)

    def _forward_copy_data(self) -> None:
        self._client.flush()
        while True:
            kind, body = self._client.read_message()
            if kind in (b"d", b"c", b"f"):
                self._backend.channel.queue_message(kind, body)
            if kind in (b"c", b"f"):
                self._backend.channel.queue_message(b"H")
                self._backend.channel.flush()
                return

    def _send_internal(self, kind: bytes, body: bytes = b"") -> None:
        """Send a message to the server and discard its responses. Raises RefusedError."""

        self._backend.send_and_flush(kind, body)
        while True:
            response_kind, response_body = self._backend.read_message()
            if response_kind == b"E":
                raise _ServerError(response_body)
            if response_kind == _COMPLETION_MESSAGES[kind]:
                return

    def _report_error(self, error: RefusedError) -> None:
        """Send an error to the client, and abort the open transaction, whether the client or the relay began it."""
        translated = self._transaction.translate_error(error)
        self._client.queue_message(
            b"E", translated.content if isinstance(translated, _ServerError) else translated.encode()
        )
        if not isinstance(error, _ServerError):
            self._transaction.mark_failed()
            self._transaction.end_implicit(commit=False)
        elif self._transaction.is_implicit and self._backend.status != IDLE:
            self._sync_and_roll_back()

    def _sync_and_roll_back(self) -> None:
        """Roll back the implicit block. After an error in the extended protocol, the server needs a Sync first."""
        self._send_internal(b"S")
        self._transaction.end_implicit(commit=False)

    def _send_ready_for_query(self) -> None:
        self._client.queue_message(b"Z", self._backend.status)
        self._client.flush()


class _ServerError(RefusedError):
    """An ErrorResponse from the server, to be forwarded to the client."""

    def __init__(self, content: bytes) -> None:
        fields = wire.parse_error_fields(content)
        if INTERNAL_FUNCTION_CONTEXT in fields.get("W", ""):
            # A location inside the relay's SQL functions means nothing to the client.
            content = wire.encode_error_fields(
                {kind: value for kind, value in fields.items() if kind not in "WFLRqp"}
            )
        super().__init__(fields.get("C", ""), fields.get("M", ""), fields.get("H", ""))
        self.content = content


def _alias_unnamed_statement(body: bytes) -> bytes:
    """Return the body of a Describe or Close message, with the unnamed statement replaced by its alias."""
    return b"S" + encode_cstring(UNNAMED_STATEMENT_ALIAS) if body == b"S\0" else body


def _rewrite_as_job(statement: Statement) -> str:
    """Return a query that runs an ASYNC statement and returns its job id, which sys.jobs lists (FACTS 10.22)."""
    command = statement.text_without_token(statement.words.index("async")).replace("'", "''")
    function = "lab_create_index" if statement.words[0] == "create" else "lab_validate"
    return f"SELECT sys.{function}('{command}', '{statement.job_id}') AS job_id"
