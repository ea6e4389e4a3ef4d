"""Tests where the relay breaks connections, and what it reports about them."""

import socket
import time
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest

from aurora_lab.testing import cut_relay
from aurora_lab.testing.cut_relay import (
    ANSWERED,
    CONNECTION_REFUSED,
    RELAY_HOST,
    REQUEST_LOST,
    RESPONSE_LOST,
    ConnectionCut,
    CutRelay,
    plan_cuts,
)
from support.fakes.script import patch_imports


@pytest.fixture
def network(monkeypatch):
    """A relay on a stopped clock. `connect` returns both ends of a connection that has signed in."""
    with ExitStack() as stack:
        backend = stack.enter_context(socket.create_server((RELAY_HOST, 0)))
        backend.settimeout(60)
        relay = stack.enter_context(closing(CutRelay(backend.getsockname())))
        relay.handshake_round_trips = 1

        def dial():
            return stack.enter_context(socket.create_connection((RELAY_HOST, relay.port), timeout=60))

        def connect():
            ends = dial(), stack.enter_context(backend.accept()[0])
            ends[1].settimeout(60)
            assert round_trip(*ends) == (b"?", b"!")
            return ends

        network = SimpleNamespace(relay=relay, dial=dial, connect=connect, now=0.0)
        patch_imports(monkeypatch, cut_relay, time, monotonic=lambda: network.now)
        yield network


def round_trip(client, server):
    """Return what the server and the client have received."""
    client.sendall(b"?")
    if request := server.recv(1):
        server.sendall(b"!")
    return request, client.recv(1)


@pytest.mark.parametrize("first_seed", [0, 5])
def test_eight_seeds_cover_every_order_of_lost_requests_and_responses(first_seed):
    plans = [plan_cuts(seed, 3) for seed in range(first_seed, first_seed + 8)]
    orders = {"".join("response " if cut.after_execution else "request " for cut in plan) for plan in plans}
    kinds = ("request ", "response ")
    assert orders == {*kinds, *(first + second for first in kinds for second in kinds)}


def test_plans_are_repeatable_and_reach_every_statement():
    cuts = [cut for seed in range(50) for cut in plan_cuts(seed, 3)]
    assert cuts == [cut for seed in range(50) for cut in plan_cuts(seed, 3)]
    assert {cut.statements_before for cut in cuts} == {0, 1, 2}
    assert {cut.refused_connections for cut in cuts} == {0, 1, 3, 6}


def test_cuts_come_in_order_after_their_statements_and_refuse_connections(network):
    relay = network.relay
    relay.schedule_cuts([ConnectionCut(1, False, 0), ConnectionCut(2, True, 2)])
    ends = network.connect()
    assert [round_trip(*ends) for _ in range(2)] == [(b"?", b"!"), (b"", b"")]
    ends = network.connect()
    assert [round_trip(*ends) for _ in range(3)] == [(b"?", b"!"), (b"?", b"!"), (b"?", b"")]
    for _ in range(2):
        assert not relay.is_finished
        assert network.dial().recv(1) == b""
    assert relay.is_finished
    assert round_trip(*network.connect()) == (b"?", b"!")
    assert relay.events == [
        *(ANSWERED, REQUEST_LOST),
        *(ANSWERED, ANSWERED, RESPONSE_LOST),
        *(CONNECTION_REFUSED, CONNECTION_REFUSED, ANSWERED),
    ]
    assert relay.answered_count == 4


@pytest.mark.parametrize("ends_by", ["time", "a new schedule"])
def test_refusals_end_early(network, ends_by):
    network.relay.schedule_cuts([ConnectionCut(0, False, 6)])
    assert not network.relay.is_finished
    round_trip(*network.connect())
    if ends_by == "time":
        network.now = 0.3
    else:
        network.relay.schedule_cuts([])
    assert network.relay.is_finished
    assert round_trip(*network.connect()) == (b"?", b"!")
    assert network.relay.events == ([REQUEST_LOST, ANSWERED] if ends_by == "time" else [ANSWERED])


def test_terminate_message_is_no_statement_and_close_ends_connections(network):
    client, server = network.connect()
    network.relay.schedule_cuts([ConnectionCut(0, False, 0)])
    terminate = b"\x17\x03\x03\x00\x16" + bytes(22)
    client.sendall(terminate)
    assert server.recv(100) == terminate
    network.relay.close()
    assert (client.recv(1), server.recv(1), network.relay.events) == (b"", b"", [])
