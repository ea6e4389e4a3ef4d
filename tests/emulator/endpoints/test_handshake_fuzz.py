"""Fuzzes the handshake parser: any input must end in a final event, with no exception and a bounded buffer."""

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
    buffered_bytes,
    corrupted_handshake,
    split_into_records,
    tls_record,
)
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended

HANDSHAKE_COUNT = 100_000
FINAL_EVENTS = (TlsHello, PlainStartup, CancelRequest, ProtocolViolation, ClientDisconnected)


def parse_and_check_invariants(received: list[bytes]) -> list[HandshakeEvent]:
    """Feed these chunks and then EOF to a parser, check its invariants, and return its events."""
    parser, events = HandshakeParser(), []
    for data in (*received, None):
        if data is None:
            parser.receive_eof()
        else:
            parser.receive(data)
        while (event := parser.next_event()) is not None:
            events.append(event)
            assert len(events) <= 3, (
                "there are at most two replies (N to GSSENC, S to SSL) and one final event"
            )
        assert buffered_bytes(parser) <= MAX_BUFFERED_BYTES + len(data or b"")
    assert all(isinstance(event, SendReply) and event.data in (b"S", b"N") for event in events[:-1])
    last = events[-1]
    assert isinstance(last, FINAL_EVENTS)
    if isinstance(last, ProtocolViolation):
        assert last.message
        assert last.sqlstate in ("08P01", "0A000")
    if isinstance(last, TlsHello) and last.server_name is not None:
        assert last.server_name.isprintable()
    assert buffered_bytes(parser) == 0
    return events


@pytest.mark.slow
def test_100_000_corrupted_handshakes_never_crash_and_reach_every_final_event() -> None:
    rng = seeded_random()
    counts: dict[str, int] = {}
    for number in range(HANDSHAKE_COUNT):
        received = corrupted_handshake(rng)
        try:
            event = parse_and_check_invariants(received)[-1]
        except Exception as error:
            raise AssertionError(f"handshake {number}: {received!r}") from error
        counts[type(event).__name__] = counts.get(type(event).__name__, 0) + 1
    print(counts)
    # The inputs are diverse enough to reach every final event often.
    assert all(counts.get(kind.__name__, 0) > HANDSHAKE_COUNT / 200 for kind in FINAL_EVENTS), counts


@settings(deadline=None)
@given(st.lists(st.binary(max_size=200), max_size=6))
def test_arbitrary_bytes_end_in_final_event_without_exception(received: list[bytes]) -> None:
    parse_and_check_invariants(received)


@settings(deadline=None)
@given(
    st.sampled_from(VALID_HANDSHAKES),
    st.lists(st.tuples(st.integers(0, 1 << 16), st.integers(0, 255)), max_size=4),
    st.integers(0, 1 << 16),
)
def test_mutated_valid_handshake_ends_in_final_event_without_exception(
    seed: list[bytes], changes: list[tuple[int, int]], cut: int
) -> None:
    parts = [bytearray(part) for part in seed]
    for index, value in changes:
        parts[-1][index % len(parts[-1])] = value
    last = parts[-1]
    index = cut % (len(last) + 1)
    parse_and_check_invariants([*map(bytes, parts[:-1]), bytes(last[:index]), bytes(last[index:])])


@settings(deadline=None)
@given(st.binary(max_size=300), st.integers(1, 40))
def test_arbitrary_client_hello_body_ends_in_final_event_without_exception(body: bytes, size: int) -> None:
    message = b"\1" + len(body).to_bytes(3, "big") + body
    parse_and_check_invariants([SSL_REQUEST, split_into_records(tls_record(message), size)])
