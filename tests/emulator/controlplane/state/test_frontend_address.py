"""Tests how the frontend chooses the router's address."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from aurora_lab.emulator.controlplane.state import frontend
from aurora_lab.emulator.endpoints.router import PortTakenError

pytestmark = pytest.mark.extended


def test_start_router_tries_next_address_if_port_was_just_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    addresses = iter([("127.0.0.1", 5432), ("127.0.0.2", 5432)])
    monkeypatch.setattr(
        "aurora_lab.emulator.controlplane.state.frontend.choose_router_address",
        lambda _preferred: next(addresses),
    )
    shared = frontend.Frontend.__new__(frontend.Frontend)
    shared.published = None
    shared.router = Mock(start=Mock(side_effect=[PortTakenError("somebody was faster"), 5432]))
    shared.start_router(None)
    assert shared.address == ("127.0.0.2", 5432)
