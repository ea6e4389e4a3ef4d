"""How a client opens a PostgreSQL connection, up to the point where the router knows its request. No I/O.

Theory
======

A client speaks first. Its first packet has no type byte, only a length of four bytes (which counts itself)
and a code of four bytes; or its first byte is 0x16, and TLS begins at once:

- SSLRequest: the client wants TLS. The answer is the one byte `S`, then TLS begins.
- GSSENCRequest: the client wants GSSAPI encryption. The answer is the one byte `N` (there is none), then the
  client continues with SSLRequest or StartupMessage, on the same connection.
- StartupMessage: the client wants no TLS. Its code is the protocol's version, 3.x.
- CancelRequest: the client wants to cancel a running statement. The only answer is the connection's end.
- 0x16: direct TLS, `sslnegotiation=direct` of libpq 17 and later.

TLS begins with the ClientHello, in clear text. It has the server name (SNI), by which the router finds the
instance. The router doesn't interpret the later bytes.

Rules
-----

1. Everything that is not in the table below is a violation, and ends the opening.
2. After an SSLRequest or GSSENCRequest, a client waits for the answer. Bytes that come with the request
   were inserted by an attacker on the way (CVE-2021-23222): a violation.
3. Everything is bounded: a packet by PostgreSQL's own limit, a ClientHello by `client_hello.MAX_BYTES`.
4. A packet is refused at its first wrong byte, without waiting for the rest.
5. After the opening, `receive` changes nothing, and `next_event` returns None.

Usage: pass the client's bytes to `receive(data)`, and call `end()` at the end of the stream. After each, call
`next_event()` until it returns None, which means that more bytes are needed.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum, auto

PROTOCOL_VIOLATION = "08P01"
FEATURE_NOT_SUPPORTED = "0A000"
MAX_PACKET = 10_000
"""PostgreSQL's limit for a startup packet (MAX_STARTUP_PACKET_LENGTH), in bytes after the length."""
MAX_CANCEL = 4 + 4 + 4 + 256
"""A CancelRequest's longest form: length, code, process id, a key of protocol 3.2."""
CANCEL_CODE = (1234 << 16) | 5678
SSL_CODE = (1234 << 16) | 5679
GSSENC_CODE = (1234 << 16) | 5680
SSL_REQUEST = (8).to_bytes(4, "big") + SSL_CODE.to_bytes(4, "big")


class State(Enum):
    """The client's progress in the opening."""

    START = auto()
    ASKED = auto()
    """GSSENCRequest was answered; it may not come again."""
    NEGOTIATED = auto()
    """SSLRequest was answered; a ClientHello must come."""
    DIRECT = auto()
    """The first byte was TLS's; the ClientHello is coming."""
    DONE = auto()


class Seen(Enum):
    """The kinds of message that a client can send."""

    SSL = auto()
    GSSENC = auto()
    STARTUP = auto()
    CANCEL = auto()
    TLS_BYTE = auto()
    HELLO = auto()


TRANSITIONS = {
    (State.START, Seen.SSL): State.NEGOTIATED,  #  answer S
    (State.START, Seen.GSSENC): State.ASKED,  #    answer N
    (State.START, Seen.TLS_BYTE): State.DIRECT,  # as the very first byte only
    (State.START, Seen.STARTUP): State.DONE,
    (State.START, Seen.CANCEL): State.DONE,
    (State.ASKED, Seen.SSL): State.NEGOTIATED,  #  answer S
    (State.ASKED, Seen.STARTUP): State.DONE,
    (State.ASKED, Seen.CANCEL): State.DONE,
    (State.NEGOTIATED, Seen.HELLO): State.DONE,
    (State.DIRECT, Seen.HELLO): State.DONE,
}
ANSWERS = {Seen.SSL: b"S", Seen.GSSENC: b"N"}


@dataclass(frozen=True, slots=True)
class Answer:
    """Send these bytes to the client; the opening continues."""

    data: bytes


@dataclass(frozen=True, slots=True)
class TlsHello:
    """The client has begun TLS."""

    server_name: str | None
    """The host name that the client asks for (SNI), as it wrote it; None without one."""
    protocols: tuple[str, ...]
    """The application protocols that the client offers (ALPN)."""
    direct: bool
    """TLS began without an SSLRequest."""
    data: bytes
    """All bytes of TLS so far, to be passed on as they are."""


@dataclass(frozen=True, slots=True)
class PlainStartup:
    """The client continues without TLS."""

    parameters: dict[str, str]
    packet: bytes = field(default=b"", compare=False)
    """The original packet, to be passed on unchanged."""


@dataclass(frozen=True, slots=True)
class CancelRequest:
    """The client wants to cancel a statement; `packet` is to be passed on unchanged."""

    packet: bytes


@dataclass(frozen=True, slots=True)
class Violation:
    """The client broke the protocol. `tls`: it was in the middle of TLS, where it can read no message."""

    message: str
    sqlstate: str = PROTOCOL_VIOLATION
    tls: bool = False


@dataclass(frozen=True, slots=True)
class Gone:
    """The client closed the connection before its request was complete (a port check, for example)."""


Event = Answer | TlsHello | PlainStartup | CancelRequest | Violation | Gone


class _ViolationError(Exception):
    def __init__(self, message: str, sqlstate: str = PROTOCOL_VIOLATION, *, tls: bool = False) -> None:
        super().__init__(message)
        self.event = Violation(message, sqlstate, tls)


class Opening:
    """One connection's opening. Never raises, whatever the client sends."""

    def __init__(self) -> None:
        self.state = State.START
        self._packet = bytearray()
        self._hello = HelloReader()
        self._ended = False

    @property
    def buffered(self) -> int:
        """The number of kept bytes: at most `client_hello.MAX_BYTES`, plus the size of one `receive`."""
        return len(self._packet) + len(self._hello.data)

    def receive(self, data: bytes) -> None:
        if self.state is not State.DONE:
            self._packet += data

    def end(self) -> None:
        """Record that the client has closed its end."""
        self._ended = True

    def next_event(self) -> Event | None:
        """The next event; None if more bytes are needed, and always after the last event."""
        if self.state is State.DONE:
            return None
        try:
            event = self._step()
        except _ViolationError as violation:
            event = violation.event
            self.state = State.DONE
        if event is None and self._ended:
            event = Gone()
            self.state = State.DONE
        if self.state is State.DONE:
            self._packet.clear()
            self._hello = HelloReader()
        return event

    def _step(self) -> Event | None:
        if self.state is State.START and self._packet[:1] == bytes([HANDSHAKE_RECORD]):
            self._advance(Seen.TLS_BYTE)
        if self.state in (State.NEGOTIATED, State.DIRECT):
            return self._read_hello()
        return self._read_packet()

    def _advance(self, seen: Seen) -> None:
        state = TRANSITIONS.get((self.state, seen))
        if state is None:
            raise _ViolationError(f"unexpected {seen.name} packet at the connection's start")
        self.state = state

    def _read_hello(self) -> Event | None:
        data, direct = bytes(self._packet), self.state is State.DIRECT
        self._packet.clear()
        try:
            hello = self._hello.receive(data)
        except MalformedHelloError as error:
            raise _ViolationError(str(error), tls=error.tls) from None
        if hello is None:
            return None
        self._advance(Seen.HELLO)
        return TlsHello(hello.server_name, hello.protocols, direct, bytes(self._hello.data))

    def _read_packet(self) -> Event | None:
        if (length := _packet_length(self._packet)) is None:
            return None
        code = int.from_bytes(self._packet[4:8], "big")
        if code in (SSL_CODE, GSSENC_CODE):
            return self._read_request(Seen.SSL if code == SSL_CODE else Seen.GSSENC, length)
        if code == CANCEL_CODE:
            if not 12 < length <= MAX_CANCEL:
                raise _ViolationError("invalid length of a cancel request")
        elif code >> 16 != 3:
            raise _ViolationError(
                f"unsupported frontend protocol {code >> 16}.{code & 0xFFFF}: the servers speak 3.0",
                FEATURE_NOT_SUPPORTED,
            )
        if len(self._packet) < length:
            return None
        packet = bytes(self._packet[:length])
        if code == CANCEL_CODE:
            self._advance(Seen.CANCEL)
            return CancelRequest(packet)
        parameters = _read_parameters(packet)
        self._advance(Seen.STARTUP)
        return PlainStartup(parameters, packet)

    def _read_request(self, seen: Seen, length: int) -> Event:
        if length != len(SSL_REQUEST):
            raise _ViolationError("invalid length of startup packet")
        self._advance(seen)
        if len(self._packet) > length:
            raise _ViolationError(f"received unencrypted data after {seen.name} request")
        self._packet.clear()
        return Answer(ANSWERS[seen])


def _packet_length(data: bytes | bytearray) -> int | None:
    """The length of the packet that `data` begins; None until length and code are complete.

    Raises _ViolationError, which `Opening` turns into an event, at the first impossible byte.
    """
    so_far = int.from_bytes(bytes(data[:4]).ljust(4, b"\0"), "big")
    if so_far > MAX_PACKET + 4 or (len(data) >= 4 and so_far < 8):
        raise _ViolationError("invalid length of startup packet")
    return so_far if len(data) >= 8 else None


def _read_parameters(packet: bytes) -> dict[str, str]:
    """The parameters of a StartupMessage (`user`, `database` …). Raises _ViolationError as above."""
    words = packet[8:].split(b"\0")
    # name \0 value \0 … \0: after the split, pairs and two empty words.
    if len(words) % 2 or words[-2:] != [b"", b""]:
        raise _ViolationError("invalid startup packet layout: expected terminator as last byte")
    texts = [word.decode("utf-8", "replace") for word in words[:-2]]
    return dict(zip(texts[::2], texts[1::2], strict=True))


# Reads a TLS ClientHello: the server name (SNI) and the application protocols (ALPN). No I/O.
#
# A ClientHello is one handshake message, which may be split into several records at any byte (RFC 8446, 5.1). Only
# the parts that the router needs are read. Bytes outside TLS's grammar are refused, and everything is bounded: a
# record by the protocol, a message by `MAX_HELLO`, and the bytes kept by `MAX_BYTES`.

MAX_HELLO = 32 * 1024
"""The longest accepted ClientHello, in bytes. Real ones have 0.3 to 3 KB."""
MAX_BYTES = 64 * 1024
"""The most bytes kept before the message is complete; in one-byte records it takes six times its size."""
HANDSHAKE_RECORD = 22
CLIENT_HELLO = 1
SERVER_NAME = 0
ALPN = 16
_RECORD_HEADER = 5
_MAX_RECORD = 16 * 1024
_MESSAGE_HEADER = 4


class MalformedHelloError(Exception):
    """The bytes are no ClientHello. `tls`: whether they are at least TLS records."""

    def __init__(self, message: str, *, tls: bool = True) -> None:
        super().__init__(message)
        self.tls = tls


@dataclass(frozen=True, slots=True)
class ClientHello:
    """The parts of a ClientHello that the router needs."""

    server_name: str | None
    protocols: tuple[str, ...]


class HelloReader:
    """Collects bytes until they contain a complete ClientHello. Reads each byte only once."""

    def __init__(self) -> None:
        self.data = bytearray()
        self._next_record = 0
        self._message = bytearray()

    def receive(self, data: bytes) -> ClientHello | None:
        """Add bytes. Returns the ClientHello when it is complete. Raises MalformedHelloError."""
        self.data += data
        while (end := self._record_end()) is not None:
            self._message += self.data[self._next_record + _RECORD_HEADER : end]
            self._next_record = end
            if (length := self._message_length()) is not None and len(self._message) >= length:
                return read_hello(bytes(self._message[_MESSAGE_HEADER:length]))
        if len(self.data) > MAX_BYTES:
            raise MalformedHelloError("the TLS ClientHello is too long")
        return None

    def _record_end(self) -> int | None:
        """The end of the next record; None until it is complete."""
        header = self.data[self._next_record : self._next_record + _RECORD_HEADER]
        if (header[:1] and header[0] != HANDSHAKE_RECORD) or (header[1:2] and header[1] != 3):
            raise MalformedHelloError("expected a TLS handshake record", tls=self._next_record > 0)
        if len(header) < _RECORD_HEADER:
            return None
        length = int.from_bytes(header[3:], "big")
        if not 0 < length <= _MAX_RECORD:
            raise MalformedHelloError(f"a TLS handshake record of {length} bytes")
        end = self._next_record + _RECORD_HEADER + length
        return end if end <= len(self.data) else None

    def _message_length(self) -> int | None:
        """The message's size with its header; None until the header is complete."""
        if self._message[0] != CLIENT_HELLO:
            raise MalformedHelloError("the TLS handshake does not begin with a ClientHello")
        if len(self._message) < _MESSAGE_HEADER:
            return None
        length = _MESSAGE_HEADER + int.from_bytes(self._message[1:_MESSAGE_HEADER], "big")
        if length > MAX_HELLO:
            raise MalformedHelloError(f"a TLS ClientHello of {length} bytes")
        return length


def read_hello(body: bytes) -> ClientHello:
    """Read a ClientHello's body, without the message's header. Raises MalformedHelloError."""
    hello = _Cursor(body)
    hello.take(2 + 32)  # legacy version, random
    hello.vector(1)  # session id
    hello.vector(2)  # cipher suites
    hello.vector(1)  # compression methods
    server_name: str | None = None
    protocols: tuple[str, ...] = ()
    if hello.more():  # before TLS 1.3 the extensions may be missing
        extensions = _Cursor(hello.vector(2))
        while extensions.more():
            kind, content = extensions.number(2), _Cursor(extensions.vector(2))
            if kind == SERVER_NAME:
                server_name = _server_name(content)
            elif kind == ALPN:
                protocols = _protocols(content)
    return ClientHello(server_name, protocols)


def _server_name(content: _Cursor) -> str | None:
    names = _Cursor(content.vector(2))
    while names.more():
        kind, name = names.number(1), names.vector(2)
        if kind == 0:  # host_name, the only kind there is
            # The name is quoted in messages, so it may only have visible ASCII characters.
            if not 0 < len(name) <= 255 or not all(0x21 <= byte <= 0x7E for byte in name):
                raise MalformedHelloError("the TLS server name is no host name")
            return name.decode("ascii")
    return None


def _protocols(content: _Cursor) -> tuple[str, ...]:
    names = _Cursor(content.vector(2))
    protocols = []
    while names.more():
        protocols.append(names.vector(1).decode("latin-1"))
    return tuple(protocols)


class _Cursor:
    """Reads numbers and length-prefixed vectors from bytes, never past their end."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0

    def more(self) -> bool:
        return self._at < len(self._data)

    def take(self, count: int) -> bytes:
        end = self._at + count
        if end > len(self._data):
            raise MalformedHelloError("a TLS ClientHello that ends too early")
        taken = self._data[self._at : end]
        self._at = end
        return taken

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big")

    def vector(self, size: int) -> bytes:
        return self.take(self.number(size))
