"""Parses a PostgreSQL client's handshake until the router knows where to forward it. No I/O.

Protocol
--------

The client speaks first. Its first packet has no type byte, only a four-byte length (which includes itself) and a
four-byte code. Alternatively, its first byte is 0x16, and TLS begins immediately:

- SSLRequest: the client wants TLS. The answer is the one byte `S`, then TLS begins.
- GSSENCRequest: the client wants GSSAPI encryption. The answer is the one byte `N` (not supported), then the
  client continues with SSLRequest or StartupMessage, on the same connection.
- StartupMessage: the client wants no TLS. Its code is the protocol's version, 3.x.
- CancelRequest: the client wants to cancel a running statement. The server just closes the connection.
- 0x16: direct TLS, `sslnegotiation=direct` of libpq 17 and later.

TLS begins with the ClientHello, in clear text. It contains the server name (SNI) that the router uses to find the
instance. The router doesn't interpret the later bytes.

Rules
-----

1. Any message that `TRANSITIONS` doesn't list is a protocol violation, and ends the handshake.
2. After an SSLRequest or GSSENCRequest, a client waits for the answer. Bytes that come with the request
   may have been injected by a man in the middle (CVE-2021-23222), so they are a violation.
3. Everything is bounded: a packet by PostgreSQL's own limit, a ClientHello by `client_hello.MAX_BUFFERED_BYTES`.
4. A packet is refused at its first wrong byte, without waiting for the rest.
5. After the handshake, `receive` changes nothing, and `next_event` returns None.

Usage: pass the client's bytes to `receive(data)`, and call `receive_eof()` at the end of the stream. After each, call
`next_event()` until it returns None, which means that more bytes are needed.
"""

from dataclasses import dataclass, field
from enum import Enum, auto

from aurora_lab.emulator.endpoints.client_hello import (
    HANDSHAKE_RECORD,
    ClientHelloReader,
    MalformedHelloError,
)

PROTOCOL_VIOLATION = "08P01"
FEATURE_NOT_SUPPORTED = "0A000"
MAX_STARTUP_PACKET_BYTES = 10_000
"""PostgreSQL's limit for a startup packet (MAX_STARTUP_PACKET_LENGTH), in bytes after the length."""
MAX_CANCEL_REQUEST_BYTES = 4 + 4 + 4 + 256
"""The maximum size of a CancelRequest: length, code, process id, and the longest key in protocol 3.2."""
CANCEL_REQUEST_CODE = (1234 << 16) | 5678
SSL_REQUEST_CODE = (1234 << 16) | 5679
GSSENC_REQUEST_CODE = (1234 << 16) | 5680
SSL_REQUEST = (8).to_bytes(4, "big") + SSL_REQUEST_CODE.to_bytes(4, "big")


class HandshakeState(Enum):
    START = auto()
    GSSENC_DECLINED = auto()
    """GSSENCRequest was answered; a second one is a violation."""
    SSL_ACCEPTED = auto()
    """SSLRequest was answered; a ClientHello must follow."""
    DIRECT_TLS = auto()
    """The first byte began a TLS record; the rest of the ClientHello must follow."""
    DONE = auto()


class MessageKind(Enum):
    """The kinds of message that a client can send."""

    SSL = auto()
    GSSENC = auto()
    STARTUP = auto()
    CANCEL = auto()
    TLS_BYTE = auto()
    HELLO = auto()


TRANSITIONS = {
    (HandshakeState.START, MessageKind.SSL): HandshakeState.SSL_ACCEPTED,  # reply S
    (HandshakeState.START, MessageKind.GSSENC): HandshakeState.GSSENC_DECLINED,  # reply N
    (HandshakeState.START, MessageKind.TLS_BYTE): HandshakeState.DIRECT_TLS,  # as the very first byte only
    (HandshakeState.START, MessageKind.STARTUP): HandshakeState.DONE,
    (HandshakeState.START, MessageKind.CANCEL): HandshakeState.DONE,
    (HandshakeState.GSSENC_DECLINED, MessageKind.SSL): HandshakeState.SSL_ACCEPTED,  # reply S
    (HandshakeState.GSSENC_DECLINED, MessageKind.STARTUP): HandshakeState.DONE,
    (HandshakeState.GSSENC_DECLINED, MessageKind.CANCEL): HandshakeState.DONE,
    (HandshakeState.SSL_ACCEPTED, MessageKind.HELLO): HandshakeState.DONE,
    (HandshakeState.DIRECT_TLS, MessageKind.HELLO): HandshakeState.DONE,
}
REPLIES = {MessageKind.SSL: b"S", MessageKind.GSSENC: b"N"}


@dataclass(frozen=True, slots=True)
class SendReply:
    """Event: send these bytes to the client. The handshake continues."""

    data: bytes


@dataclass(frozen=True, slots=True)
class TlsHello:
    """Event: the client has sent its TLS ClientHello."""

    server_name: str | None
    """The requested host name (SNI), not normalized, or None if the client sent none."""
    alpn_protocols: tuple[str, ...]
    """The application protocols that the client offers (ALPN)."""
    is_direct: bool
    """TLS began without an SSLRequest."""
    data: bytes
    """All TLS bytes received so far, to be forwarded unchanged."""


@dataclass(frozen=True, slots=True)
class PlainStartup:
    """Event: the client has sent a StartupMessage without TLS."""

    parameters: dict[str, str]
    packet: bytes = field(default=b"", compare=False)
    """The original packet, to be forwarded unchanged."""


@dataclass(frozen=True, slots=True)
class CancelRequest:
    """Event: the client wants to cancel a statement. `packet` is to be forwarded unchanged."""

    packet: bytes


@dataclass(frozen=True, slots=True)
class ProtocolViolation:
    """Event: the client violated the protocol. If `in_tls`, the client can't read a PostgreSQL error message."""

    message: str
    sqlstate: str = PROTOCOL_VIOLATION
    in_tls: bool = False


@dataclass(frozen=True, slots=True)
class ClientDisconnected:
    """Event: the client disconnected before the handshake was complete, as a port check does."""


HandshakeEvent = SendReply | TlsHello | PlainStartup | CancelRequest | ProtocolViolation | ClientDisconnected


class _ViolationError(Exception):
    def __init__(self, message: str, sqlstate: str = PROTOCOL_VIOLATION, *, in_tls: bool = False) -> None:
        super().__init__(message)
        self.event = ProtocolViolation(message, sqlstate, in_tls)


class HandshakeParser:
    """The state machine for one connection's handshake. It never raises, whatever the client sends."""

    def __init__(self) -> None:
        self.state = HandshakeState.START
        self._packet = bytearray()
        self._hello_reader = ClientHelloReader()
        self._at_eof = False

    def receive(self, data: bytes) -> None:
        if self.state is not HandshakeState.DONE:
            self._packet += data

    def receive_eof(self) -> None:
        """Record that the client has closed its end."""
        self._at_eof = True

    def next_event(self) -> HandshakeEvent | None:
        """Return the next event, or None if more bytes are needed or the handshake is over."""
        if self.state is HandshakeState.DONE:
            return None
        try:
            event = self._parse_next()
        except _ViolationError as violation:
            event = violation.event
            self.state = HandshakeState.DONE
        if event is None and self._at_eof:
            event = ClientDisconnected()
            self.state = HandshakeState.DONE
        if self.state is HandshakeState.DONE:
            self._packet.clear()
            self._hello_reader = ClientHelloReader()
        return event

    def _parse_next(self) -> HandshakeEvent | None:
        if self.state is HandshakeState.START and self._packet[:1] == bytes([HANDSHAKE_RECORD]):
            self._transition(MessageKind.TLS_BYTE)
        if self.state in (HandshakeState.SSL_ACCEPTED, HandshakeState.DIRECT_TLS):
            return self._read_hello()
        return self._read_packet()

    def _transition(self, kind: MessageKind) -> None:
        state = TRANSITIONS.get((self.state, kind))
        if state is None:
            raise _ViolationError(f"unexpected {kind.name} packet during connection startup")
        self.state = state

    def _read_hello(self) -> HandshakeEvent | None:
        data = bytes(self._packet)
        direct = self.state is HandshakeState.DIRECT_TLS
        self._packet.clear()
        try:
            hello = self._hello_reader.receive(data)
        except MalformedHelloError as error:
            raise _ViolationError(str(error), in_tls=error.in_tls) from None
        if hello is None:
            return None
        self._transition(MessageKind.HELLO)
        return TlsHello(hello.server_name, hello.alpn_protocols, direct, bytes(self._hello_reader.data))

    def _read_packet(self) -> HandshakeEvent | None:
        if (length := _packet_length(self._packet)) is None:
            return None
        code = int.from_bytes(self._packet[4:8], "big")
        if code in (SSL_REQUEST_CODE, GSSENC_REQUEST_CODE):
            return self._read_encryption_request(
                MessageKind.SSL if code == SSL_REQUEST_CODE else MessageKind.GSSENC, length
            )
        if code == CANCEL_REQUEST_CODE:
            if not 12 < length <= MAX_CANCEL_REQUEST_BYTES:
                raise _ViolationError("invalid length of a cancel request")
        elif code >> 16 != 3:
            raise _ViolationError(
                f"unsupported frontend protocol {code >> 16}.{code & 0xFFFF}: the servers speak 3.0",
                FEATURE_NOT_SUPPORTED,
            )
        if len(self._packet) < length:
            return None
        packet = bytes(self._packet[:length])
        if code == CANCEL_REQUEST_CODE:
            self._transition(MessageKind.CANCEL)
            return CancelRequest(packet)
        parameters = _parse_startup_parameters(packet)
        self._transition(MessageKind.STARTUP)
        return PlainStartup(parameters, packet)

    def _read_encryption_request(self, kind: MessageKind, length: int) -> HandshakeEvent:
        if length != len(SSL_REQUEST):
            raise _ViolationError("invalid length of startup packet")
        self._transition(kind)
        if len(self._packet) > length:
            raise _ViolationError(f"received unencrypted data after {kind.name} request")
        self._packet.clear()
        return SendReply(REPLIES[kind])


def _packet_length(data: bytes | bytearray) -> int | None:
    """Return the length of the packet at the start of `data`, or None until length and code have arrived.

    Raise _ViolationError at the first invalid byte. `HandshakeParser` turns it into an event.
    """
    length = int.from_bytes(bytes(data[:4]).ljust(4, b"\0"), "big")
    if length > MAX_STARTUP_PACKET_BYTES + 4 or (len(data) >= 4 and length < 8):
        raise _ViolationError("invalid length of startup packet")
    return length if len(data) >= 8 else None


def _parse_startup_parameters(packet: bytes) -> dict[str, str]:
    """Return the parameters of a StartupMessage (`user`, `database` …). Raise _ViolationError if malformed."""
    fields = packet[8:].split(b"\0")
    # The layout is name \0 value \0 … \0, so the split yields pairs and then two empty fields.
    if len(fields) % 2 or fields[-2:] != [b"", b""]:
        raise _ViolationError("invalid startup packet layout: expected terminator as last byte")
    strings = [raw_field.decode("utf-8", "replace") for raw_field in fields[:-2]]
    return dict(zip(strings[::2], strings[1::2], strict=True))
