"""PostgreSQL's messages on a socket: a byte for the kind, the length, the body."""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable, Mapping

PIECE = 64 * 1024
LONGEST = 1 << 30
"""The maximum bytes of a message, as in PostgreSQL."""
_HEAD = struct.Struct("!cI")


class ClosedError(Exception):
    """The other side has closed the connection."""


class RefusedError(Exception):
    """A statement or a connection is refused: the fields of PostgreSQL's ErrorResponse."""

    def __init__(self, sqlstate: str, message: str, hint: str = "", detail: str = "") -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        self.message = message
        self.hint = hint
        self.detail = detail

    def packed(self, severity: str = "ERROR") -> bytes:
        """The body of an ErrorResponse."""
        said = {"S": severity, "V": severity, "C": self.sqlstate, "M": self.message}
        return pack_fields({**said, "D": self.detail, "H": self.hint})


class Channel:
    """A connection to a client or a server. Messages to send are kept until `flush`."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.opening = b""
        """A client's first packet, with its user, database and settings."""
        self.is_direct = False
        """Whether the client began with TLS, without asking first."""
        self._in = bytearray()
        self._out = bytearray()

    def read(self) -> tuple[bytes, bytes]:
        """The next message: its kind and its body. Raises ClosedError, TimeoutError, OSError."""
        kind, length = _HEAD.unpack(self.exactly(_HEAD.size))
        if not 4 <= length <= LONGEST:
            raise ClosedError
        return kind, self.exactly(length - 4)

    def exactly(self, count: int) -> bytes:
        """The next `count` bytes."""
        while len(self._in) < count:
            piece = self.connection.recv(max(PIECE, min(count - len(self._in), 1 << 20)))
            if not piece:
                raise ClosedError
            self._in += piece
        found = bytes(self._in[:count])
        del self._in[:count]
        return found

    def put_back(self, data: bytes) -> None:
        """Let the next call read `data` again."""
        self._in[:0] = data

    def rest(self) -> bytes:
        """The bytes that were received and not read yet."""
        found = bytes(self._in)
        self._in.clear()
        return found

    def send(self, kind: bytes, body: bytes = b"") -> None:
        """Add a message to those that `flush` sends."""
        self._out += _HEAD.pack(kind, len(body) + 4) + body
        if len(self._out) > PIECE * 4:
            self.flush()

    def flush(self) -> None:
        if self._out:
            self.connection.sendall(self._out)
            self._out.clear()

    def refuse(self, why: RefusedError) -> None:
        """Send the last message of a connection: the error that ends it."""
        self.send(b"E", why.packed("FATAL"))
        self.flush()


def text(value: str) -> bytes:
    return value.encode() + b"\0"


def take_text(body: bytes, start: int = 0) -> tuple[str, int]:
    """The string that begins at `start`, and the position after it."""
    end = body.index(b"\0", start)
    return body[start:end].decode("utf-8", "replace"), end + 1


def pack_fields(fields: Mapping[str, str]) -> bytes:
    """The fields that are not empty, in a message's format."""
    return b"".join(kind.encode() + text(value) for kind, value in fields.items() if value) + b"\0"


def fields(body: bytes) -> dict[str, str]:
    """The fields of an ErrorResponse or a NoticeResponse."""
    found = {}
    position = 0
    while position < len(body) and body[position]:
        kind = chr(body[position])
        found[kind], position = take_text(body, position + 1)
    return found


def refusal(body: bytes) -> RefusedError:
    """The error in an ErrorResponse."""
    found = fields(body)
    return RefusedError(*(found.get(field, "") for field in "CMHD"))


def rows(read: Callable[[], tuple[bytes, bytes]]) -> list[bytes]:
    """Read the answer to a query to its end, and return the bodies of its rows. Raises RefusedError."""
    found: list[bytes] = []
    refused = None
    while True:
        kind, body = read()
        if kind == b"D":
            found.append(body)
        elif kind == b"E":
            refused = refusal(body)
        elif kind == b"Z":
            break
    if refused is not None:
        raise refused
    return found
