"""Tests `testing.resolver`, which makes Python resolve the region's endpoints."""

import socket
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.testing.resolver import EndpointResolver, install_resolver
from support import marks
from support.fakes.lab_api import DOMAIN, StubLabApi

pytestmark = marks.isolated_cli

GLOBAL = "world.global-gabc.global.rds.amazonaws.com"


@pytest.fixture
def resolver(region: StubLabApi, home: Home) -> EndpointResolver:
    """A resolver whose fallback returns the host or address that it was called with."""
    region.answers["names"]["names"] = {
        f"shop.cluster-{DOMAIN}": "127.9.8.7",
        f"pooled.proxy-{DOMAIN}": "127.1.2.3",
        GLOBAL: "127.0.0.1",
    }
    return EndpointResolver(home, lambda host, *_: host)


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        (f"shop.cluster-{DOMAIN}", "127.9.8.7"),
        (f"POOLED.proxy-{DOMAIN}.", "127.1.2.3"),
        (GLOBAL, "127.0.0.1"),
        # A real database, AWS's API, and values that aren't host names.
        *((other, other) for other in (f"gone.{DOMAIN}", "rds.us-west-2.amazonaws.com", "", None, b"x")),
    ],
)
def test_resolver_maps_only_region_endpoints_to_local_addresses(
    resolver: EndpointResolver, host: Any, expected: Any
) -> None:
    assert resolver(host, 5432) == expected


def test_resolver_falls_back_if_no_region_is_running(home: Home) -> None:
    assert EndpointResolver(home, lambda host, *_: host)(f"shop.{DOMAIN}", 5432) == f"shop.{DOMAIN}"


@pytest.mark.usefixtures("resolver")
def test_installed_lookups_agree_on_endpoints_and_pass_other_names_on(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    lookups = ("getaddrinfo", "gethostbyname", "gethostbyname_ex", "gethostbyaddr")
    real = socket.getaddrinfo  # The resolver needs it to reach the region.
    for name in lookups:
        monkeypatch.setattr(
            socket, name, lambda host, *args: real(host, *args) if host == "127.0.0.1" else host
        )
    install_resolver(home)
    installed = [getattr(socket, name) for name in lookups]
    install_resolver(home)
    assert [getattr(socket, name) for name in lookups] == installed
    host, address, other = f"shop.cluster-{DOMAIN}", "127.9.8.7", f"gone.{DOMAIN}"
    assert installed[0](host.encode(), 5432) == socket.gethostbyname(host) == address
    assert socket.gethostbyname_ex(host) == socket.gethostbyaddr(host) == (host, [], [address])
    assert {installed[0](other, 5432), *(lookup(other) for lookup in installed[1:])} == {other}
