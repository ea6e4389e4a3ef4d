"""Parses a TLS ClientHello for the server name (SNI) and the application protocols (ALPN). No I/O.

A ClientHello is one handshake message, which may be split into several records at any byte (RFC 8446, 5.1). Only
the fields that the router needs are parsed. Bytes outside TLS's grammar are rejected. Record size is limited by the
protocol, message size by `MAX_HELLO_BYTES`, and buffer size by `MAX_BUFFERED_BYTES`.
"""

from dataclasses import dataclass

MAX_HELLO_BYTES = 32 * 1024
"""Real ClientHellos are 0.3 to 3 KB."""
MAX_BUFFERED_BYTES = 64 * 1024
"""The buffer limit for an incomplete message. Sent in one-byte records, a message takes six times its size."""
HANDSHAKE_RECORD = 22
CLIENT_HELLO = 1
SERVER_NAME_EXTENSION = 0
ALPN_EXTENSION = 16
_RECORD_HEADER_BYTES = 5
_MAX_RECORD_BYTES = 16 * 1024
_MESSAGE_HEADER_BYTES = 4


class MalformedHelloError(Exception):
    """The bytes are not a valid ClientHello. `in_tls` says whether they are at least TLS records."""

    def __init__(self, message: str, *, in_tls: bool = True) -> None:
        super().__init__(message)
        self.in_tls = in_tls


@dataclass(frozen=True, slots=True)
class ClientHello:
    """The parts of a ClientHello that the router needs."""

    server_name: str | None
    alpn_protocols: tuple[str, ...]


class ClientHelloReader:
    """Collects bytes until they contain a complete ClientHello. Reads each byte only once."""

    def __init__(self) -> None:
        self.data = bytearray()
        self._next_record = 0
        self._message = bytearray()

    def receive(self, data: bytes) -> ClientHello | None:
        """Add bytes, and return the ClientHello once it is complete. Raise MalformedHelloError."""
        self.data += data
        while (end := self._record_end()) is not None:
            self._message += self.data[self._next_record + _RECORD_HEADER_BYTES : end]
            self._next_record = end
            if (length := self._message_length()) is not None and len(self._message) >= length:
                return parse_client_hello(bytes(self._message[_MESSAGE_HEADER_BYTES:length]))
        if len(self.data) > MAX_BUFFERED_BYTES:
            raise MalformedHelloError("the TLS ClientHello is too long")
        return None

    def _record_end(self) -> int | None:
        """Return the offset at which the next record ends, or None while the record is incomplete."""
        header = self.data[self._next_record : self._next_record + _RECORD_HEADER_BYTES]
        if (header[:1] and header[0] != HANDSHAKE_RECORD) or (header[1:2] and header[1] != 3):
            raise MalformedHelloError("expected a TLS handshake record", in_tls=self._next_record > 0)
        if len(header) < _RECORD_HEADER_BYTES:
            return None
        length = int.from_bytes(header[3:], "big")
        if not 0 < length <= _MAX_RECORD_BYTES:
            raise MalformedHelloError(f"invalid TLS handshake record of {length} bytes")
        end = self._next_record + _RECORD_HEADER_BYTES + length
        return end if end <= len(self.data) else None

    def _message_length(self) -> int | None:
        """Return the message's size including its header, or None while the header is incomplete."""
        if self._message[0] != CLIENT_HELLO:
            raise MalformedHelloError("the TLS handshake does not begin with a ClientHello")
        if len(self._message) < _MESSAGE_HEADER_BYTES:
            return None
        length = _MESSAGE_HEADER_BYTES + int.from_bytes(self._message[1:_MESSAGE_HEADER_BYTES], "big")
        if length > MAX_HELLO_BYTES:
            raise MalformedHelloError(f"the TLS ClientHello of {length} bytes is too long")
        return length


def parse_client_hello(body: bytes) -> ClientHello:
    """Parse a ClientHello's body, which excludes the message header. Raise MalformedHelloError."""
    hello = _Cursor(body)
    hello.read_bytes(2 + 32)  # legacy version, random
    hello.read_vector(1)  # session id
    hello.read_vector(2)  # cipher suites
    hello.read_vector(1)  # compression methods
    server_name: str | None = None
    protocols: tuple[str, ...] = ()
    if hello.has_more():  # before TLS 1.3 the extensions may be missing
        extensions = _Cursor(hello.read_vector(2))
        while extensions.has_more():
            kind = extensions.read_int(2)
            content = _Cursor(extensions.read_vector(2))
            if kind == SERVER_NAME_EXTENSION:
                server_name = _parse_server_name(content)
            elif kind == ALPN_EXTENSION:
                protocols = _parse_alpn_protocols(content)
    return ClientHello(server_name, protocols)


def _parse_server_name(content: _Cursor) -> str | None:
    names = _Cursor(content.read_vector(2))
    while names.has_more():
        kind = names.read_int(1)
        name = names.read_vector(2)
        if kind == 0:  # host_name, the only kind there is
            # The name is quoted in messages, so it may only have visible ASCII characters.
            if not 0 < len(name) <= 255 or not all(0x21 <= byte <= 0x7E for byte in name):
                raise MalformedHelloError("the TLS server name is not a valid host name")
            return name.decode("ascii")
    return None


def _parse_alpn_protocols(content: _Cursor) -> tuple[str, ...]:
    names = _Cursor(content.read_vector(2))
    protocols = []
    while names.has_more():
        protocols.append(names.read_vector(1).decode("latin-1"))
    return tuple(protocols)


class _Cursor:
    """Reads numbers and length-prefixed vectors from bytes, never past their end."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._offset = 0

    def has_more(self) -> bool:
        return self._offset < len(self._data)

    def read_bytes(self, count: int) -> bytes:
        end = self._offset + count
        if end > len(self._data):
            raise MalformedHelloError("the TLS ClientHello ends too early")
        chunk = self._data[self._offset : end]
        self._offset = end
        return chunk

    def read_int(self, size: int) -> int:
        return int.from_bytes(self.read_bytes(size), "big")

    def read_vector(self, size: int) -> bytes:
        return self.read_bytes(self.read_int(size))
