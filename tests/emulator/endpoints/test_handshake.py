"""Tests the parser of a client's handshake, without I/O."""

import random

import pytest

from aurora_lab.emulator.endpoints import handshake as module
from aurora_lab.emulator.endpoints.client_hello import MAX_BUFFERED_BYTES, MAX_HELLO_BYTES
from aurora_lab.emulator.endpoints.handshake import (
    TRANSITIONS,
    CancelRequest,
    ClientDisconnected,
    HandshakeEvent,
    HandshakeParser,
    HandshakeState,
    MessageKind,
    PlainStartup,
    ProtocolViolation,
    SendReply,
    TlsHello,
)
from support.handshakes import (
    CANCEL_REQUEST,
    GSSENC_REQUEST,
    HOST,
    SSL_REQUEST,
    STARTUP,
    buffered_bytes,
    build_client_hello,
    openssl_client_hello,
    random_chunks,
    sni_extension,
    split_into_records,
    startup_packet,
    tls_extension,
    tls_record,
)


def parse_events(*received: bytes, eof: bool = False) -> list[HandshakeEvent]:
    """Feed chunks to a parser, draining its events after each, and return all events."""
    parser, events = HandshakeParser(), []
    for data in received:
        parser.receive(data)
        while (event := parser.next_event()) is not None:
            events.append(event)
    if eof:
        parser.receive_eof()
        while (event := parser.next_event()) is not None:
            events.append(event)
    return events


def parse_violation(*received: bytes) -> ProtocolViolation:
    """Return the ProtocolViolation that these chunks must end in."""
    last = parse_events(*received)[-1]
    assert isinstance(last, ProtocolViolation), last
    return last


def test_ssl_request_is_accepted_and_client_hello_yields_sni() -> None:
    hello = openssl_client_hello()
    assert parse_events(SSL_REQUEST, hello) == [
        SendReply(b"S"),
        TlsHello(HOST, ("postgresql",), False, hello),
    ]


def test_gssenc_request_is_declined_and_handshake_continues() -> None:
    hello = openssl_client_hello(protocols=())
    assert parse_events(GSSENC_REQUEST, SSL_REQUEST, hello) == [
        SendReply(b"N"),
        SendReply(b"S"),
        TlsHello(HOST, (), False, hello),
    ]
    assert isinstance(parse_events(GSSENC_REQUEST, STARTUP)[-1], PlainStartup)
    assert isinstance(parse_events(GSSENC_REQUEST, CANCEL_REQUEST)[-1], CancelRequest)


def test_client_hello_without_ssl_request_is_parsed_as_direct_tls() -> None:
    hello = openssl_client_hello()
    assert parse_events(hello) == [TlsHello(HOST, ("postgresql",), True, hello)]


def test_client_hello_without_sni_has_no_server_name() -> None:
    assert parse_events(SSL_REQUEST, openssl_client_hello(name=None)) == [
        SendReply(b"S"),
        TlsHello(None, ("postgresql",), False, openssl_client_hello(name=None)),
    ]
    # Before TLS 1.3, a ClientHello may have no extensions. An SNI list may also lack a host name.
    for message in (
        build_client_hello(None),
        build_client_hello(b""),
        build_client_hello(sni_extension(b"x", kind=7)),
    ):
        last = parse_events(SSL_REQUEST, tls_record(message))[-1]
        assert isinstance(last, TlsHello)
        assert last.server_name is None


def test_plaintext_startup_packet_yields_its_parameters() -> None:
    expected = PlainStartup({"user": "teacher", "database": "postgres", "options": ""})
    assert parse_events(STARTUP) == [expected]
    assert parse_events(startup_packet(3 << 16 | 2, b"\0")) == [PlainStartup({})]
    invalid_utf8 = parse_events(startup_packet(3 << 16, b"user\0\xff\0\0"))
    assert invalid_utf8 == [PlainStartup({"user": "\ufffd"})]


def test_cancel_request_is_parsed_with_short_or_long_key() -> None:
    assert parse_events(CANCEL_REQUEST) == [CancelRequest(CANCEL_REQUEST)]
    # Keys of protocol 3.2 have up to 256 bytes.
    long = startup_packet(module.CANCEL_REQUEST_CODE, bytes(260))
    assert parse_events(long) == [CancelRequest(long)]


@pytest.mark.parametrize("size", [1, 2, 100])
def test_client_hello_split_over_tls_records_is_reassembled(size: int) -> None:
    hello = split_into_records(openssl_client_hello(), size)
    assert parse_events(SSL_REQUEST, hello)[-1] == TlsHello(HOST, ("postgresql",), False, hello)


@pytest.mark.parametrize("direct", [True, False])
def test_client_hello_is_parsed_regardless_of_chunk_boundaries(direct: bool) -> None:
    rng = random.Random(11)
    hello = split_into_records(openssl_client_hello(), 50)
    prefix = [] if direct else list(SSL_REQUEST)
    single_bytes = [bytes([byte]) for byte in (*prefix, *hello)]
    assert parse_events(*single_bytes)[-1] == TlsHello(HOST, ("postgresql",), direct, hello)
    chunks = [*(bytes([byte]) for byte in prefix), *random_chunks(hello, rng)]
    assert parse_events(*chunks)[-1] == TlsHello(HOST, ("postgresql",), direct, hello)


def test_bytes_after_client_hello_are_included_in_event() -> None:
    data = openssl_client_hello() + b"\x17\3\3\0\1x"
    assert parse_events(data) == [TlsHello(HOST, ("postgresql",), True, data)]


def test_client_hello_is_accepted_up_to_size_limit() -> None:
    name = sni_extension(HOST.encode())
    max_padding = MAX_HELLO_BYTES - len(build_client_hello(name, 1)) + 1
    for padding in (10_000, max_padding):
        last = parse_events(
            SSL_REQUEST, split_into_records(tls_record(build_client_hello(name, padding)), 16_000)
        )[-1]
        assert isinstance(last, TlsHello)
    too_long = parse_violation(
        SSL_REQUEST, split_into_records(tls_record(build_client_hello(name, max_padding + 1)), 16_000)
    )
    assert "ClientHello" in too_long.message


def test_buffer_overflow_is_protocol_violation_and_frees_buffer() -> None:
    parser = HandshakeParser()
    parser.receive(SSL_REQUEST)
    parser.next_event()
    start = tls_record(b"\1" + (MAX_HELLO_BYTES - 4).to_bytes(3, "big"))
    peak_bytes, event = 0, None
    parser.receive(start)
    for _ in range(MAX_BUFFERED_BYTES):
        parser.receive(tls_record(b"x"))
        event = parser.next_event()
        peak_bytes = max(peak_bytes, buffered_bytes(parser))
        if event:
            break
    assert isinstance(event, ProtocolViolation)
    assert "too long" in event.message
    assert MAX_BUFFERED_BYTES - 10 < peak_bytes <= MAX_BUFFERED_BYTES + 6
    assert buffered_bytes(parser) == 0
    parser.receive(bytes(1000))
    assert buffered_bytes(parser) == 0, "a finished parser buffers nothing"
    assert parser.next_event() is None


@pytest.mark.parametrize(
    ("received", "fragment"),
    [
        ([b"GET / HTTP/1.1\r\n"], "invalid length"),
        ([b"\0\0\x30"], "invalid length"),
        ([b"\0\0\0\7"], "invalid length"),
        ([b"\x15"], "invalid length"),
        ([SSL_REQUEST + openssl_client_hello()], "unencrypted data after SSL"),
        ([GSSENC_REQUEST + SSL_REQUEST], "unencrypted data after GSSENC"),
        ([GSSENC_REQUEST, GSSENC_REQUEST], "unexpected GSSENC"),
        ([GSSENC_REQUEST, openssl_client_hello()], "invalid length"),
        ([startup_packet(module.SSL_REQUEST_CODE, b"x")], "invalid length"),
        ([startup_packet(module.CANCEL_REQUEST_CODE, b"1234")], "cancel request"),
        ([startup_packet(module.CANCEL_REQUEST_CODE, bytes(261))], "cancel request"),
        ([startup_packet(3 << 16, b"user\0teacher\0")], "terminator"),
        ([startup_packet(3 << 16, b"user\0\0")], "terminator"),
        ([startup_packet(3 << 16)], "terminator"),
        ([SSL_REQUEST, SSL_REQUEST], "handshake record"),
        ([SSL_REQUEST, STARTUP], "handshake record"),
        ([SSL_REQUEST, b"\x16\2"], "handshake record"),
        ([SSL_REQUEST, tls_record(b"")], "record of 0 bytes"),
        ([SSL_REQUEST, b"\x16\3\1\x40\1"], "record of 16385 bytes"),
        ([SSL_REQUEST, tls_record(b"\2\0\0\1x")], "does not begin with"),
        ([SSL_REQUEST, tls_record(b"\1\1\0\0")], "ClientHello of 65540 bytes"),
        ([SSL_REQUEST, tls_record(b"\1\0\0\0")], "ends too early"),
        ([SSL_REQUEST, tls_record(b"\1\0\0\4") + tls_record(b"abcd", 23)], "handshake record"),
        ([SSL_REQUEST, tls_record(build_client_hello(tls_extension(0, b"\0\5\0\0")))], "ends too early"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"")))], "not a valid host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a\0b")))], "not a valid host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a b")))], "not a valid host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"\xff\xfe")))], "not a valid host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a" * 256)))], "not a valid host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(tls_extension(16, b"\0\3\5ab")))], "ends too early"),
    ],
)
def test_malformed_handshake_is_protocol_violation_08p01(received: list[bytes], fragment: str) -> None:
    violation = parse_violation(*received)
    assert fragment in violation.message
    assert violation.sqlstate == "08P01"


def test_protocol_2_is_rejected_as_unsupported() -> None:
    violation = parse_violation(startup_packet(2 << 16, b"user\0"))
    assert (violation.message, violation.sqlstate) == (
        "unsupported frontend protocol 2.0: the servers speak 3.0",
        "0A000",
    )


def test_violation_records_whether_client_had_started_tls() -> None:
    assert not parse_violation(SSL_REQUEST, STARTUP).in_tls
    assert parse_violation(SSL_REQUEST, tls_record(b"\1\0\0\0")).in_tls


@pytest.mark.parametrize(
    "prefix", [b"G", b"\1", b"\0\1", b"\0\0\x28", b"\0\0\x27\x15", b"\0\0\0\0", b"\0\0\0\7"]
)
def test_invalid_length_is_rejected_at_first_conclusive_byte(prefix: bytes) -> None:
    assert parse_events(*(bytes([byte]) for byte in prefix[:-1])) == []
    assert isinstance(parse_events(prefix)[-1], ProtocolViolation)


@pytest.mark.parametrize("length", [8, 10_004])
def test_valid_length_prefix_waits_for_more_data(length: int) -> None:
    assert parse_events(length.to_bytes(4, "big")) == []


@pytest.mark.parametrize("received", [[], [b"\0"], [SSL_REQUEST], [SSL_REQUEST, openssl_client_hello()[:40]]])
def test_eof_during_handshake_yields_client_disconnected(received: list[bytes]) -> None:
    assert parse_events(*received, eof=True)[-1] == ClientDisconnected()


def test_each_message_in_each_state_follows_transition_table_or_is_violation() -> None:
    inputs_by_state = {
        HandshakeState.START: [],
        HandshakeState.GSSENC_DECLINED: [GSSENC_REQUEST],
        HandshakeState.SSL_ACCEPTED: [SSL_REQUEST],
        HandshakeState.DIRECT_TLS: [b"\x16"],
    }
    messages = {
        MessageKind.SSL: SSL_REQUEST,
        MessageKind.GSSENC: GSSENC_REQUEST,
        MessageKind.STARTUP: STARTUP,
        MessageKind.CANCEL: CANCEL_REQUEST,
        MessageKind.TLS_BYTE: b"\x16",
        MessageKind.HELLO: openssl_client_hello(),
    }
    for state, before in inputs_by_state.items():
        for kind, data in messages.items():
            parser = HandshakeParser()
            for chunk in before:
                parser.receive(chunk)
                parser.next_event()
            assert parser.state is state
            parser.receive(
                data[1:] if (state, kind) == (HandshakeState.DIRECT_TLS, MessageKind.HELLO) else data
            )
            event = parser.next_event()
            if (state, kind) in TRANSITIONS:
                assert parser.state is TRANSITIONS[state, kind]
                assert not isinstance(event, ProtocolViolation)
            elif kind is MessageKind.HELLO and state is HandshakeState.START:
                assert isinstance(event, TlsHello), (
                    "a ClientHello as the first message is accepted as direct TLS"
                )
            elif kind is MessageKind.TLS_BYTE and state in (
                HandshakeState.SSL_ACCEPTED,
                HandshakeState.DIRECT_TLS,
            ):
                assert (event is None) is (state is HandshakeState.SSL_ACCEPTED), (
                    "the byte 0x16 starts a ClientHello after an SSLRequest, but a second 0x16 in direct TLS "
                    "is a violation"
                )
            else:
                assert isinstance(event, ProtocolViolation), (state, kind)
