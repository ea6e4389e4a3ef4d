"""The parser of a connection's opening, without any I/O."""

from __future__ import annotations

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
    build_client_hello,
    openssl_client_hello,
    random_chunks,
    sni_extension,
    split_into_records,
    startup_packet,
    tls_extension,
    tls_record,
)


def events(*received: bytes, end: bool = False) -> list[HandshakeEvent]:
    """What an opening says to these bytes, each received once all before it was answered."""
    opening, found = HandshakeParser(), []
    for data in received:
        opening.receive(data)
        while (event := opening.next_event()) is not None:
            found.append(event)
    if end:
        opening.receive_eof()
        while (event := opening.next_event()) is not None:
            found.append(event)
    return found


def violation(*received: bytes) -> ProtocolViolation:
    """The violation that these bytes end in."""
    last = events(*received)[-1]
    assert isinstance(last, ProtocolViolation), last
    return last


def test_tls_after_an_ssl_request() -> None:
    hello = openssl_client_hello()
    assert events(SSL_REQUEST, hello) == [SendReply(b"S"), TlsHello(HOST, ("postgresql",), False, hello)]


def test_gssapi_is_declined_and_the_opening_goes_on() -> None:
    hello = openssl_client_hello(protocols=())
    assert events(GSSENC_REQUEST, SSL_REQUEST, hello) == [
        SendReply(b"N"),
        SendReply(b"S"),
        TlsHello(HOST, (), False, hello),
    ]
    assert isinstance(events(GSSENC_REQUEST, STARTUP)[-1], PlainStartup)
    assert isinstance(events(GSSENC_REQUEST, CANCEL_REQUEST)[-1], CancelRequest)


def test_direct_tls() -> None:
    hello = openssl_client_hello()
    assert events(hello) == [TlsHello(HOST, ("postgresql",), True, hello)]


def test_a_hello_without_a_server_name() -> None:
    assert events(SSL_REQUEST, openssl_client_hello(name=None)) == [
        SendReply(b"S"),
        TlsHello(None, ("postgresql",), False, openssl_client_hello(name=None)),
    ]
    # Before TLS 1.3 a hello may have no extensions at all; and a list of names may have no host name in it.
    for message in (
        build_client_hello(None),
        build_client_hello(b""),
        build_client_hello(sni_extension(b"x", kind=7)),
    ):
        last = events(SSL_REQUEST, tls_record(message))[-1]
        assert isinstance(last, TlsHello)
        assert last.server_name is None


def test_a_startup_without_tls() -> None:
    expected = PlainStartup({"user": "teacher", "database": "postgres", "options": ""})
    assert events(STARTUP) == [expected]
    assert events(startup_packet(3 << 16 | 2, b"\0")) == [PlainStartup({})]
    strange = events(startup_packet(3 << 16, b"user\0\xff\0\0"))
    assert strange == [PlainStartup({"user": "\ufffd"})]


def test_a_cancel_request() -> None:
    assert events(CANCEL_REQUEST) == [CancelRequest(CANCEL_REQUEST)]
    # Keys of protocol 3.2 have up to 256 bytes.
    long = startup_packet(module.CANCEL_REQUEST_CODE, bytes(260))
    assert events(long) == [CancelRequest(long)]


@pytest.mark.parametrize("size", [1, 2, 100])
def test_a_hello_in_several_records(size: int) -> None:
    hello = split_into_records(openssl_client_hello(), size)
    assert events(SSL_REQUEST, hello)[-1] == TlsHello(HOST, ("postgresql",), False, hello)


@pytest.mark.parametrize("direct", [True, False])
def test_bytes_come_in_any_pieces(direct: bool) -> None:
    rng = random.Random(11)
    hello = split_into_records(openssl_client_hello(), 50)
    begin = [] if direct else list(SSL_REQUEST)
    single = [bytes([byte]) for byte in (*begin, *hello)]
    assert events(*single)[-1] == TlsHello(HOST, ("postgresql",), direct, hello)
    cut = [*(bytes([byte]) for byte in begin), *random_chunks(hello, rng)]
    assert events(*cut)[-1] == TlsHello(HOST, ("postgresql",), direct, hello)


def test_what_follows_the_hello_is_passed_on_with_it() -> None:
    data = openssl_client_hello() + b"\x17\3\3\0\1x"
    assert events(data) == [TlsHello(HOST, ("postgresql",), True, data)]


def test_large_hellos_are_taken_up_to_a_limit() -> None:
    name = sni_extension(HOST.encode())
    most = MAX_HELLO_BYTES - len(build_client_hello(name, 1)) + 1
    for padding in (10_000, most):
        last = events(SSL_REQUEST, split_into_records(tls_record(build_client_hello(name, padding)), 16_000))[
            -1
        ]
        assert isinstance(last, TlsHello)
    too_long = violation(
        SSL_REQUEST, split_into_records(tls_record(build_client_hello(name, most + 1)), 16_000)
    )
    assert "ClientHello" in too_long.message


def test_memory_is_bounded() -> None:
    opening = HandshakeParser()
    opening.receive(SSL_REQUEST)
    opening.next_event()
    start = tls_record(b"\1" + (MAX_HELLO_BYTES - 4).to_bytes(3, "big"))
    most, event = 0, None
    opening.receive(start)
    for _ in range(MAX_BUFFERED_BYTES):
        opening.receive(tls_record(b"x"))
        event = opening.next_event()
        most = max(most, opening.buffered_bytes)
        if event:
            break
    assert isinstance(event, ProtocolViolation)
    assert "too long" in event.message
    assert MAX_BUFFERED_BYTES - 10 < most <= MAX_BUFFERED_BYTES + 6
    assert opening.buffered_bytes == 0
    opening.receive(bytes(1000))
    assert opening.buffered_bytes == 0, "once it is done, nothing is kept"
    assert opening.next_event() is None


@pytest.mark.parametrize(
    ("received", "words"),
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
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"")))], "no host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a\0b")))], "no host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a b")))], "no host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"\xff\xfe")))], "no host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(sni_extension(b"a" * 256)))], "no host name"),
        ([SSL_REQUEST, tls_record(build_client_hello(tls_extension(16, b"\0\3\5ab")))], "ends too early"),
    ],
)
def test_violations(received: list[bytes], words: str) -> None:
    found = violation(*received)
    assert words in found.message
    assert found.sqlstate == "08P01"


def test_an_old_protocol_is_named() -> None:
    found = violation(startup_packet(2 << 16, b"user\0"))
    assert (found.message, found.sqlstate) == (
        "unsupported frontend protocol 2.0: the servers speak 3.0",
        "0A000",
    )


def test_a_violation_says_whether_the_client_was_in_tls() -> None:
    assert not violation(SSL_REQUEST, STARTUP).in_tls
    assert violation(SSL_REQUEST, tls_record(b"\1\0\0\0")).in_tls


@pytest.mark.parametrize(
    "wrong", [b"G", b"\1", b"\0\1", b"\0\0\x28", b"\0\0\x27\x15", b"\0\0\0\0", b"\0\0\0\7"]
)
def test_garbage_is_refused_at_the_byte_that_shows_it(wrong: bytes) -> None:
    assert events(*(bytes([byte]) for byte in wrong[:-1])) == []
    assert isinstance(events(wrong)[-1], ProtocolViolation)


@pytest.mark.parametrize("length", [8, 10_004])
def test_lengths_that_may_still_be_right_are_waited_for(length: int) -> None:
    assert events(length.to_bytes(4, "big")) == []


@pytest.mark.parametrize("received", [[], [b"\0"], [SSL_REQUEST], [SSL_REQUEST, openssl_client_hello()[:40]]])
def test_a_client_that_leaves(received: list[bytes]) -> None:
    assert events(*received, end=True)[-1] == ClientDisconnected()


def test_the_table_has_every_state_and_packet() -> None:
    """A client in each state sends each packet: what the table lacks is a violation."""
    reach = {
        HandshakeState.START: [],
        HandshakeState.GSSENC_DECLINED: [GSSENC_REQUEST],
        HandshakeState.SSL_ACCEPTED: [SSL_REQUEST],
        HandshakeState.DIRECT_TLS: [b"\x16"],
    }
    send = {
        MessageKind.SSL: SSL_REQUEST,
        MessageKind.GSSENC: GSSENC_REQUEST,
        MessageKind.STARTUP: STARTUP,
        MessageKind.CANCEL: CANCEL_REQUEST,
        MessageKind.TLS_BYTE: b"\x16",
        MessageKind.HELLO: openssl_client_hello(),
    }
    for state, before in reach.items():
        for seen, data in send.items():
            opening = HandshakeParser()
            for part in before:
                opening.receive(part)
                opening.next_event()
            assert opening.state is state
            opening.receive(
                data[1:] if (state, seen) == (HandshakeState.DIRECT_TLS, MessageKind.HELLO) else data
            )
            event = opening.next_event()
            if (state, seen) in TRANSITIONS:
                assert opening.state is TRANSITIONS[state, seen]
                assert not isinstance(event, ProtocolViolation)
            elif seen is MessageKind.HELLO and state is HandshakeState.START:
                assert isinstance(event, TlsHello), "a hello begins with the TLS byte"
            elif seen is MessageKind.TLS_BYTE and state in (
                HandshakeState.SSL_ACCEPTED,
                HandshakeState.DIRECT_TLS,
            ):
                assert (event is None) is (state is HandshakeState.SSL_ACCEPTED), (
                    "a hello begins with it, and has it once"
                )
            else:
                assert isinstance(event, ProtocolViolation), (state, seen)
