"""Reads and writes PostgreSQL protocol messages. Each has a type byte (its kind), a length and a body."""

import socket
import struct
from collections.abc import Callable, Mapping

RECV_BYTES = 64 * 1024
MAX_MESSAGE_BYTES = 1 << 30
"""The same limit as in PostgreSQL."""
_HEADER = struct.Struct("!cI")


class ClosedError(Exception):
    """The other side has closed the connection."""


class RefusedError(Exception):
    """A statement or a connection is refused. The attributes are the fields of PostgreSQL's ErrorResponse."""

    def __init__(self, sqlstate: str, message: str, hint: str = "", detail: str = "") -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        self.message = message
        self.hint = hint
        self.detail = detail

    def encode(self, severity: str = "ERROR") -> bytes:
        """Return the body of an ErrorResponse."""
        required = {"S": severity, "V": severity, "C": self.sqlstate, "M": self.message}
        return encode_error_fields({**required, "D": self.detail, "H": self.hint})


class Channel:
    """A buffered connection to a client or a server. Outgoing messages are queued until `flush`."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.startup_packet = b""
        """A client's first packet, with its user, database and settings."""
        self.is_direct_tls = False
        """Whether the client began TLS without an SSLRequest."""
        self._input = bytearray()
        self._output = bytearray()

    def read_message(self) -> tuple[bytes, bytes]:
        """Return the next message's kind and body. Raise ClosedError, TimeoutError or OSError."""
        kind, length = _HEADER.unpack(self.read_exactly(_HEADER.size))
        if not 4 <= length <= MAX_MESSAGE_BYTES:
            raise ClosedError
        return kind, self.read_exactly(length - 4)

    def read_exactly(self, count: int) -> bytes:
        while len(self._input) < count:
            chunk = self.connection.recv(max(RECV_BYTES, min(count - len(self._input), 1 << 20)))
            if not chunk:
                raise ClosedError
            self._input += chunk
        data = bytes(self._input[:count])
        del self._input[:count]
        return data

    def unread(self, data: bytes) -> None:
        """Put `data` back, so that the next read returns it again."""
        self._input[:0] = data

    def take_buffered(self) -> bytes:
        """Remove and return the bytes that were received but not yet read."""
        data = bytes(self._input)
        self._input.clear()
        return data

    def queue_message(self, kind: bytes, body: bytes = b"") -> None:
        """Queue a message for `flush`. A long queue is flushed at once."""
        self._output += _HEADER.pack(kind, len(body) + 4) + body
        if len(self._output) > RECV_BYTES * 4:
            self.flush()

    def flush(self) -> None:
        if self._output:
            self.connection.sendall(self._output)
            self._output.clear()

    def send_fatal_error(self, error: RefusedError) -> None:
        """Send the FATAL error that ends the connection."""
        self.queue_message(b"E", error.encode("FATAL"))
        self.flush()


def encode_cstring(value: str) -> bytes:
    return value.encode() + b"\0"


def read_cstring(body: bytes, start: int = 0) -> tuple[str, int]:
    """Return the NUL-terminated string at `start`, and the offset after it."""
    end = body.index(b"\0", start)
    return body[start:end].decode("utf-8", "replace"), end + 1


def encode_error_fields(fields: Mapping[str, str]) -> bytes:
    """Encode the non-empty fields as the body of an ErrorResponse or a NoticeResponse."""
    return b"".join(kind.encode() + encode_cstring(value) for kind, value in fields.items() if value) + b"\0"


def parse_error_fields(body: bytes) -> dict[str, str]:
    """Return the fields of an ErrorResponse or a NoticeResponse, by their one-letter codes."""
    values = {}
    position = 0
    while position < len(body) and body[position]:
        kind = chr(body[position])
        values[kind], position = read_cstring(body, position + 1)
    return values


def parse_error_response(body: bytes) -> RefusedError:
    values = parse_error_fields(body)
    return RefusedError(*(values.get(field, "") for field in "CMHD"))


def read_data_rows(read: Callable[[], tuple[bytes, bytes]]) -> list[bytes]:
    """Read a query's response up to ReadyForQuery, and return the DataRow bodies. Raise RefusedError."""
    bodies: list[bytes] = []
    error = None
    while True:
        kind, body = read()
        if kind == b"D":
            bodies.append(body)
        elif kind == b"E":
            error = parse_error_response(body)
        elif kind == b"Z":
            break
    if error is not None:
        raise error
    return bodies
