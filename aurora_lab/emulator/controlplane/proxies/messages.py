"""The PostgreSQL protocol messages that a proxy session tracks, and the responses that complete them."""

import hashlib
from dataclasses import dataclass

from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.proxies.buffered_socket import MESSAGE_HEADER

QUERY, PARSE, BIND, DESCRIBE, EXECUTE, CLOSE, SYNC, FUNCTION_CALL, TERMINATE = b"QPBDECSFX"
FINAL_RESPONSES = {
    PARSE: b"1",
    BIND: b"2",
    DESCRIBE: b"Tn",
    EXECUTE: b"CIs",
    CLOSE: b"3",
    SYNC: b"Z",
    QUERY: b"Z",
    FUNCTION_CALL: b"Z",
}
"""For each type of client message, the types of server message that complete the response."""
ERROR, READY, COPY_IN = STATE_CHANGING_RESPONSES = b"EZG"
READY_IDLE_MESSAGE = b"Z\0\0\0\5I"
SYNC_MESSAGE = b"S\0\0\0\4"
STATEMENT_MARKER = ord("S")
"""A Describe or Close message with this byte refers to a statement, and otherwise to a portal."""


@dataclass(frozen=True, slots=True)
class PreparedStatement:
    """A statement that the client has prepared."""

    definition: bytes
    """The statement's text and parameter types, encoded as in a Parse message."""
    pin_reason: str
    """Why running the statement pins the session, or "" if it doesn't."""
    alias: bytes
    """The statement's name on the server."""


@dataclass(frozen=True, slots=True)
class PendingRequest:
    """A message that the server has yet to answer."""

    kind: int
    is_internal: bool = False
    """Whether the proxy sent the message for itself, in which case the client doesn't get the response."""
    name: bytes | None = None
    """For a Parse message, the client's name for the statement."""
    alias: bytes = b""
    """The server's name for the statement."""


PLAIN_REQUESTS = {kind: PendingRequest(kind) for kind in FINAL_RESPONSES}


def statement_alias(definition: bytes) -> bytes:
    """Return a statement's name on the server, which is the same for all clients."""
    return f"proxy_{hashlib.sha256(definition).hexdigest()[:24]}".encode()


def pack_message(kind: int, body: bytes) -> bytes:
    return MESSAGE_HEADER.pack(kind, len(body) + 4) + body


def pack_error_response(error: RefusedError, severity: str = "ERROR") -> bytes:
    return pack_message(ERROR, error.encode(severity))
