"""A proxy's client session, which holds a database connection for one transaction at a time.

A pinned session keeps its connection until the client disconnects.

Client messages are forwarded to the server at once, and responses come back unchanged. Only the names of prepared
statements differ: a statement is prepared on whichever connection the client holds, under an alias that all clients
share. If the client manages prepared statements in SQL, they keep their names and the session is pinned.

`_pending` lists the requests that the server has yet to answer, in order. After an error, the server skips all
messages until the next Sync, and the session does the same.
"""

import logging
import re
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from time import monotonic

from aurora_lab.emulator.controlplane.pgwire.messages import Channel, ClosedError, RefusedError
from aurora_lab.emulator.controlplane.proxies.buffered_socket import MESSAGE_HEADER, BufferedSocket
from aurora_lab.emulator.controlplane.proxies.connection import FAILED, PooledConnection, PoolKey
from aurora_lab.emulator.controlplane.proxies.messages import (
    BIND,
    CLOSE,
    COPY_IN,
    DESCRIBE,
    ERROR,
    EXECUTE,
    FINAL_RESPONSES,
    FUNCTION_CALL,
    PARSE,
    PLAIN_REQUESTS,
    QUERY,
    READY,
    READY_IDLE_MESSAGE,
    STATE_CHANGING_RESPONSES,
    STATEMENT_MARKER,
    SYNC,
    SYNC_MESSAGE,
    TERMINATE,
    PendingRequest,
    PreparedStatement,
    pack_error_response,
    pack_message,
    statement_alias,
)
from aurora_lab.emulator.controlplane.proxies.pinning import PREPARED_STATEMENTS_REASON, find_pin_reason
from aurora_lab.emulator.controlplane.proxies.pool import BorrowRequest, ConnectionPool

log = logging.getLogger(__name__)

CONNECTION_LOST_MESSAGE = (
    "The connection to the database was lost. Changes since the last commit may have been rolled back."
)
TRANSACTION_END_PATTERN = re.compile(r"\b(rollback|commit|abort|end)\b", re.IGNORECASE)
DEALLOCATE_ALL_PATTERN = re.compile(r"\s*(deallocate|discard)\s+all[\s;]*", re.IGNORECASE)


class ProxySession:
    """Relays one client's messages over pooled connections. Call its methods on the event loop."""

    def __init__(
        self,
        channel: Channel,
        pool: ConnectionPool,
        pool_key: PoolKey,
        on_pinned: Callable[[str, str], None],
        on_closed: Callable[[bytes], None],
    ) -> None:
        """`on_pinned(reason, sql)` is called when the session is pinned.

        `on_closed(data)` is called when the session ends, with the data that hasn't been sent to the client yet.
        """
        self._pool = pool
        self._pool_key = pool_key
        self._on_pinned = on_pinned
        self._on_closed = on_closed
        self._server: PooledConnection | None = None
        self._borrow_request: BorrowRequest | None = None
        self._pending: deque[PendingRequest] = deque()
        self._prepared: dict[bytes, PreparedStatement] = {}
        self._to_server = bytearray()
        self._pin_reason = ""
        self._uses_client_names = False
        """Whether statements have the client's names on the server, rather than aliases."""
        self._skip_until_sync = False
        self._is_closed = False
        self._last_active = monotonic()
        self._client = BufferedSocket(
            pool.loop, channel.connection, self._on_client_readable, channel.take_buffered()
        )

    def start(self) -> None:
        """Process the messages that arrived together with the login."""
        self._process_or_close(self._client.take_buffered())

    def close_if_idle(self, timeout_seconds: float) -> None:
        if (
            not self._pending
            and self._borrow_request is None
            and monotonic() - self._last_active > timeout_seconds
        ):
            self.close(RefusedError("57P05", "The session was idle for too long."))

    def close(self, error: RefusedError | None = None) -> None:
        """Close the session. A connection that it holds is discarded, because its state is unknown."""
        if self._is_closed:
            return
        self._is_closed = True
        if error is not None:
            with suppress(OSError):
                self._client.send(pack_error_response(error, "FATAL"))
        if self._borrow_request is not None:
            self._pool.cancel_borrow(self._borrow_request)
        if self._pin_reason:
            self._pool.pinned_count -= 1
        server, self._server = self._server, None
        if server is not None:
            server.borrower = None
            self._pool.discard(server)
        self._on_closed(self._client.detach())

    # Messages from the client.

    def _on_client_readable(self) -> None:
        if self._borrow_request is not None:
            self._client.pause_reading()
            return
        try:
            data = self._client.receive()
        except ClosedError, OSError:
            self.close()
            return
        if data:
            self._process_or_close(data)

    def _process_or_close(self, data: bytes) -> None:
        """Process the client's data, and close the session if that fails."""
        try:
            self._process_messages(data)
        except ClosedError, ValueError:  # malformed message
            self.close()
        except Exception:
            log.exception("a proxy session was closed after an internal error")
            self.close()

    def _process_messages(self, data: bytes) -> None:
        """Process the complete messages in `data`. Stop early if the session has to wait for a connection."""
        offset = 0
        size = len(data)
        self._last_active = monotonic()
        # Don't borrow a connection for messages after a Terminate, because it would never be released.
        while size - offset >= MESSAGE_HEADER.size and not self._is_closed:
            kind, length = MESSAGE_HEADER.unpack_from(data, offset)
            end = offset + 1 + length
            if length < 4:
                raise ClosedError
            if end > size:
                break
            if self._server is None and self._needs_server(kind):
                self._borrow_request = self._pool.borrow(
                    self._pool_key, self._on_borrowed, self._on_borrow_failed
                )
                if self._borrow_request is not None:
                    break
            if self._server is not None:
                self._handle_message(kind, data[offset:end])
            offset = end
        if offset < size and not self._is_closed:
            self._client.push_back(data[offset:])
        if self._to_server and self._server is not None:
            outgoing, self._to_server = self._to_server, bytearray()
            try:
                self._server.socket.send(outgoing)
            except OSError:
                self.on_server_closed()

    def _needs_server(self, kind: int) -> bool:
        """Return whether a message needs a connection. If it is Terminate or Sync, handle it without one."""
        if kind == TERMINATE:
            self.close()
        elif kind == SYNC:
            self._skip_until_sync = False
            self._send_to_client(READY_IDLE_MESSAGE)
        return kind in FINAL_RESPONSES and kind != SYNC and not self._skip_until_sync

    def _on_borrowed(self, server: PooledConnection) -> None:
        self._server = server
        server.borrower = self
        server.socket.sender = self._client
        self._client.sender = server.socket
        if self._borrow_request is not None:
            self._borrow_request = None
            self._client.resume_reading()
            self._process_or_close(self._client.take_buffered())

    def _on_borrow_failed(self, error: RefusedError) -> None:
        """Report to the client that no connection is available for its request."""
        self._borrow_request = None
        self._client.resume_reading()
        data = self._client.take_buffered()
        kind, length = MESSAGE_HEADER.unpack_from(data)
        if kind in (QUERY, FUNCTION_CALL):
            self._send_to_client(pack_error_response(error) + READY_IDLE_MESSAGE)
            self._process_or_close(data[1 + length :])
        else:
            self._send_to_client(pack_error_response(error))
            self._skip_until_sync = True
            self._process_or_close(data)

    def _handle_message(self, kind: int, message: bytes) -> None:
        if kind == TERMINATE:
            self.close()
            return
        if self._skip_until_sync and kind != SYNC:
            return
        self._skip_until_sync = False
        if kind == QUERY:
            self._handle_query(message)
        elif kind == EXECUTE:
            self._pool.metrics.queries += 1
        elif kind == PARSE:
            self._handle_parse(message)
            return
        elif kind in (BIND, DESCRIBE, CLOSE) and not self._uses_client_names:
            message = self._alias_statement_name(kind, message)
        self._to_server += message
        if kind in PLAIN_REQUESTS:
            self._pending.append(PLAIN_REQUESTS[kind])

    def _handle_query(self, message: bytes) -> None:
        self._pool.metrics.queries += 1
        sql = message[5:-1].decode("utf-8", "replace")
        if reason := find_pin_reason(sql):
            self._pin_session(reason, sql, SYNC_MESSAGE)
        # A simple query removes the server's unnamed statement.
        self._held_server.unnamed_statement = None
        self._prepared.pop(b"", None)

    def _handle_parse(self, message: bytes) -> None:
        end = message.index(0, MESSAGE_HEADER.size)
        name = message[MESSAGE_HEADER.size : end]
        definition = message[end + 1 :]
        sql = definition[: definition.index(0)].decode("utf-8", "replace")
        if (reason := find_pin_reason(sql)) == PREPARED_STATEMENTS_REASON:
            self._pin_session(reason, sql)
        if self._uses_client_names:
            self._queue_request(PARSE, message)
            return
        if name and name in self._prepared:
            # The client has already prepared a statement with this name. The server knows that statement only by its
            # alias, so send the message twice: the second one makes the server report the duplicate itself. That
            # leaves the client's name prepared on the connection, so no other client may use it afterwards.
            self._queue_request(PARSE, message, PendingRequest(PARSE, is_internal=True))
            self._queue_request(PARSE, message)
            self._held_server.init_query = None
            return
        prepared = self._prepared[name] = PreparedStatement(
            definition, reason, statement_alias(definition) if name else b""
        )
        self._prepare_on_server(prepared, PendingRequest(PARSE, name=name, alias=prepared.alias))

    def _alias_statement_name(self, kind: int, message: bytes) -> bytes:
        """Return the message with its statement's alias. Prepare the statement first if this connection lacks it."""
        start = MESSAGE_HEADER.size + 1
        if kind == BIND:
            start = message.index(0, MESSAGE_HEADER.size) + 1
        elif message[MESSAGE_HEADER.size] != STATEMENT_MARKER:
            return message
        end = message.index(0, start)
        name = message[start:end]
        if kind == CLOSE:
            self._prepared.pop(name, None)
            return message
        prepared = self._prepared.get(name)
        if prepared is None:
            return message  # the server reports the error
        if kind == BIND and prepared.pin_reason:
            self._pin_session(
                prepared.pin_reason,
                prepared.definition[: prepared.definition.index(0)].decode("utf-8", "replace"),
            )
        server = self._held_server
        if server.unnamed_statement is not prepared if not name else prepared.alias not in server.statements:
            self._prepare_on_server(prepared, PendingRequest(PARSE, is_internal=True, alias=prepared.alias))
        if not name:
            return message
        server.statements.move_to_end(prepared.alias)
        return pack_message(kind, message[MESSAGE_HEADER.size : start] + prepared.alias + message[end:])

    def _prepare_on_server(self, prepared: PreparedStatement, request: PendingRequest) -> None:
        """Prepare a statement on the server.

        If the server already has the statement, prepare it again, because the tables that it uses may have changed.
        """
        server = self._held_server
        alias = prepared.alias
        if alias:
            for name in server.register_statement(alias):
                self._queue_request(
                    CLOSE, pack_message(CLOSE, b"S" + name + b"\0"), PendingRequest(CLOSE, is_internal=True)
                )
        else:
            server.unnamed_statement = prepared
        self._queue_request(PARSE, pack_message(PARSE, alias + b"\0" + prepared.definition), request)

    def _pin_session(self, reason: str, sql: str, sync_message: bytes = b"") -> None:
        """Pin the session to its connection, unless the statement has no effect because the transaction has failed."""
        if self._held_server.status == FAILED and not TRANSACTION_END_PATTERN.search(sql):
            return
        if reason == PREPARED_STATEMENTS_REASON and not self._uses_client_names:
            self._uses_client_names = True
            for name, prepared in self._prepared.items():
                if name and not DEALLOCATE_ALL_PATTERN.fullmatch(sql):
                    self._queue_request(
                        PARSE,
                        pack_message(PARSE, name + b"\0" + prepared.definition),
                        PendingRequest(PARSE, is_internal=True),
                    )
                    if sync_message:
                        # One error, such as a missing table, must not make the server skip the other statements.
                        self._queue_request(SYNC, sync_message, PendingRequest(SYNC, is_internal=True))
            self._prepared.clear()
        if not self._pin_reason:
            self._pin_reason = reason
            self._pool.pinned_count += 1
            self._on_pinned(reason, sql)

    def _queue_request(self, kind: int, message: bytes, request: PendingRequest | None = None) -> None:
        self._to_server += message
        self._pending.append(request or PLAIN_REQUESTS[kind])

    @property
    def _held_server(self) -> PooledConnection:
        assert self._server is not None
        return self._server

    # Messages from the server.

    def on_server_closed(self) -> None:
        """Close the session, because its state was lost with the database connection."""
        self.close(RefusedError("08006", CONNECTION_LOST_MESSAGE))

    def on_server_data(self, data: bytes) -> None:
        """Forward the server's data to the client, and release the connection once it is idle. Raises ClosedError."""
        server = self._held_server
        pending = self._pending
        offset = forwarded_until = 0
        size = len(data)
        outgoing = b""
        final_kinds = FINAL_RESPONSES[pending[0].kind] if pending else b""
        while size - offset >= MESSAGE_HEADER.size:
            kind, length = MESSAGE_HEADER.unpack_from(data, offset)
            end = offset + 1 + length
            if end > size:
                break
            if kind in final_kinds or kind in STATE_CHANGING_RESPONSES:
                if not self._match_response(server, kind, data[offset + MESSAGE_HEADER.size : end]):
                    outgoing += data[forwarded_until:offset]
                    forwarded_until = end
                final_kinds = FINAL_RESPONSES[pending[0].kind] if pending else b""
            offset = end
        if offset < size:
            server.socket.push_back(data[offset:])
        self._send_to_client(outgoing + data[forwarded_until:offset])
        if not (pending or self._pin_reason or self._is_closed) and data.endswith(
            READY_IDLE_MESSAGE, 0, offset
        ):
            self._release_server(server)

    def _match_response(self, server: PooledConnection, kind: int, body: bytes) -> bool:
        """Match a response to its pending request. Return whether to forward it to the client."""
        pending = self._pending
        if kind == ERROR:
            return self._handle_server_error(server)
        if kind == COPY_IN:
            # During COPY FROM STDIN, the server ignores any Sync that the client sent before the data, so don't wait
            # for a response to it.
            while len(pending) > 1 and pending[-1].kind == SYNC:
                pending.pop()
            return True
        if kind == READY:
            server.status = body[0]
            self._last_active = monotonic()
        return not pending or not pending.popleft().is_internal

    def _handle_server_error(self, server: PooledConnection) -> bool:
        """Drop the requests that the server skips after an error. Return whether to forward the error."""
        pending = self._pending
        if not pending or pending[0].kind in (QUERY, FUNCTION_CALL):
            return True
        server.unnamed_statement = None
        while pending and pending[0].kind != SYNC:
            request = pending.popleft()
            server.statements.pop(request.alias, None)
            if request.name is not None:
                self._prepared.pop(request.name, None)
        self._skip_until_sync = not pending
        return self._skip_until_sync or not pending[0].is_internal

    def _release_server(self, server: PooledConnection) -> None:
        """Release the connection between two transactions, so that other clients can use it."""
        self._server = server.borrower = None
        server.socket.sender = self._client.sender = None
        server.socket.resume_reading()
        self._pool.release(server)

    def _send_to_client(self, data: bytes) -> None:
        if data:
            try:
                self._client.send(data)
            except OSError:
                self.close()
