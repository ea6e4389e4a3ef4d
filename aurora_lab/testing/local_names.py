"""Lets Python resolve the endpoints' names in a process that uses the region.

libpq, psql and psycopg get the router's address from `PGHOSTADDR`. Other drivers (asyncpg, pg8000) let Python look up
the name, which no DNS knows.
"""

from __future__ import annotations

import socket
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.client.client import RegionError, endpoint_ip_addresses
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.endpoints.addresses import LOOPBACK
from aurora_lab.emulator.endpoints.names import DSQL_DOMAIN, RDS_DOMAIN, normalize_host
from aurora_lab.testing.redirects import endpoint_redirects

ENDINGS = (f".{RDS_DOMAIN}", f".{DSQL_DOMAIN}")
ASK_SECONDS = 5.0


class LocalNames:
    """Replaces `socket.getaddrinfo`: resolves the names of the region's endpoints, and passes on all others.

    A name may also be that of a real database on AWS, so the region is asked once for each name that it has.
    """

    def __init__(self, home: Home, others: Any) -> None:
        self.home = home
        self._others = others
        self._asked: RegionInfo | None = None
        self._known: dict[str, str] = {}

    def __call__(self, host: Any, port: Any, *how: Any, **more: Any) -> Any:
        address = self._address(host)
        if address == LOOPBACK:
            port = self._own_port(normalize_host(host), port)
        return self._others(address or host, port, *how, **more)

    def _own_port(self, name: str, port: Any) -> Any:
        """The port that stands for an endpoint on a shared address. Not cached: a new cluster gets other ones."""
        with suppress(RegionError):
            if (ports := endpoint_redirects(self.home, ASK_SECONDS).get(name)) and str(port) == str(ports[0]):
                return ports[1]
        return port

    def _address(self, host: Any) -> str | None:
        """The address of one of the region's endpoints; None for any other name."""
        if not isinstance(host, str) or not (name := normalize_host(host)).endswith(ENDINGS):
            return None
        info = self.home.info()
        if info is not None and (name not in self._known or info != self._asked):
            self._asked, self._known = info, self._ask()
        return self._known.get(name) if info is not None else None

    def _ask(self) -> dict[str, str]:
        try:
            return endpoint_ip_addresses(self.home, ASK_SECONDS)
        except Exception:
            # If the region fails, names are resolved as usual.
            return {}


def answer_names(home: Home) -> None:
    """Let this process resolve the endpoints of the region on `home`."""
    found: Any = socket.getaddrinfo
    if isinstance(found, LocalNames):
        found.home = home
    else:
        socket.getaddrinfo = LocalNames(home, found)
