"""Tests how the frontend chooses the router's address."""

import socket

import pytest

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.controlplane.state import frontend
from aurora_lab.emulator.endpoints import addresses
from support.fakes.script import in_turn, patch_imports

pytestmark = pytest.mark.extended


def test_start_router_tries_next_address_if_port_was_just_taken(idle_region, monkeypatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other_lab:
        free = ("127.0.0.1", find_free_port())
        patch_imports(
            monkeypatch, frontend, addresses, choose_router_address=in_turn(other_lab.getsockname(), free)
        )
        idle_region.frontend.start_router(None)
    assert idle_region.router_address == free
