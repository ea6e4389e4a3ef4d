"""What Python answers for host names in a process that is led to the region."""

from __future__ import annotations

import socket
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.testing.resolver import EndpointResolver, install_resolver
from support import marks
from support.fakes.lab_api import DOMAIN, StubLabApi

pytestmark = marks.isolated_cli

GLOBAL = "world.global-gabc.global.rds.amazonaws.com"


@pytest.fixture
def names(region: StubLabApi, home: Home) -> EndpointResolver:
    """Answers that show who is asked for what."""
    region.names = {
        f"shop.cluster-{DOMAIN}": "127.9.8.7",
        f"pooled.proxy-{DOMAIN}": "127.1.2.3",
        GLOBAL: "127.0.0.1",
    }
    return EndpointResolver(home, lambda host, *_: host)


@pytest.mark.parametrize(
    ("host", "answer"),
    [
        (f"shop.cluster-{DOMAIN}", "127.9.8.7"),
        (f"POOLED.proxy-{DOMAIN}.", "127.1.2.3"),
        (GLOBAL, "127.0.0.1"),
        # That of a real database, of AWS's API, and what is no name at all.
        *((other, other) for other in (f"gone.{DOMAIN}", "rds.us-west-2.amazonaws.com", "", None, b"x")),
    ],
)
def test_the_regions_names_lead_to_it_and_no_others(names: EndpointResolver, host: Any, answer: Any) -> None:
    assert names(host, 5432) == answer


def test_without_a_region_everybody_else_is_asked(home: Home) -> None:
    assert EndpointResolver(home, lambda host, *_: host)(f"shop.{DOMAIN}", 5432) == f"shop.{DOMAIN}"


def test_it_takes_its_place_once(
    names: EndpointResolver, home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(socket, "getaddrinfo", names)
    install_resolver(home)
    assert socket.getaddrinfo is names
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: "another's")
    install_resolver(home)
    assert socket.getaddrinfo(f"gone.{DOMAIN}", 5432) == "another's"  # type: ignore[comparison-overlap]
