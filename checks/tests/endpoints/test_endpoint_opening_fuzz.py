"""Whatever a client sends, the opening ends in one of its events, raises nothing and keeps little."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.emulator.endpoints.client_hello import MAX_BUFFERED_BYTES
from aurora_lab.emulator.endpoints.handshake import (
    CancelRequest,
    ClientDisconnected,
    HandshakeEvent,
    HandshakeParser,
    PlainStartup,
    ProtocolViolation,
    SendReply,
    TlsHello,
)
from support.handshakes import (
    SSL_REQUEST,
    VALID_HANDSHAKES,
    corrupted_handshake,
    split_into_records,
    tls_record,
)
from support.random_seed import seeded_random

OPENINGS = 100_000
LAST = (TlsHello, PlainStartup, CancelRequest, ProtocolViolation, ClientDisconnected)


def open_with(received: list[bytes]) -> list[HandshakeEvent]:
    """Let an opening receive these pieces and then the end; check what always holds."""
    opening, found = HandshakeParser(), []
    for data in (*received, None):
        if data is None:
            opening.receive_eof()
        else:
            opening.receive(data)
        while (event := opening.next_event()) is not None:
            found.append(event)
            assert len(found) <= 3, "at most N, S and a last event"
        assert opening.buffered_bytes <= MAX_BUFFERED_BYTES + len(data or b"")
    assert all(isinstance(event, SendReply) and event.data in (b"S", b"N") for event in found[:-1])
    last = found[-1]
    assert isinstance(last, LAST)
    if isinstance(last, ProtocolViolation):
        assert last.message
        assert last.sqlstate in ("08P01", "0A000")
    if isinstance(last, TlsHello) and last.server_name is not None:
        assert last.server_name.isprintable()
    assert opening.buffered_bytes == 0
    return found


@pytest.mark.ci("random requests and transactions")
def test_a_hundred_thousand_openings() -> None:
    rng = seeded_random()
    last: dict[str, int] = {}
    for number in range(OPENINGS):
        received = corrupted_handshake(rng)
        try:
            event = open_with(received)[-1]
        except Exception as error:
            raise AssertionError(f"opening {number}: {received!r}") from error
        last[type(event).__name__] = last.get(type(event).__name__, 0) + 1
    print(last)
    # Each way to end was really reached, and often.
    assert all(last.get(kind.__name__, 0) > OPENINGS / 200 for kind in LAST), last


@settings(deadline=None)
@given(st.lists(st.binary(max_size=200), max_size=6))
def test_any_bytes(received: list[bytes]) -> None:
    open_with(received)


@settings(deadline=None)
@given(
    st.sampled_from(VALID_HANDSHAKES),
    st.lists(st.tuples(st.integers(0, 1 << 16), st.integers(0, 255)), max_size=4),
    st.integers(0, 1 << 16),
)
def test_damaged_openings(seed: list[bytes], changes: list[tuple[int, int]], cut: int) -> None:
    parts = [bytearray(part) for part in seed]
    for at, value in changes:
        parts[-1][at % len(parts[-1])] = value
    last = parts[-1]
    at = cut % (len(last) + 1)
    open_with([*map(bytes, parts[:-1]), bytes(last[:at]), bytes(last[at:])])


@settings(deadline=None)
@given(st.binary(max_size=300), st.integers(1, 40))
def test_any_handshake_message(body: bytes, size: int) -> None:
    message = b"\1" + len(body).to_bytes(3, "big") + body
    open_with([SSL_REQUEST, split_into_records(tls_record(message), size)])
