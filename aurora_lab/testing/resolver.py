"""Resolves the host names of the region's endpoints in the current Python process.

libpq, psql and psycopg get the router's address from `PGHOSTADDR`. Other drivers (asyncpg, pg8000) call
`socket.getaddrinfo`, which fails because these names aren't in DNS.
"""

import socket
from contextlib import suppress
from functools import partial
from typing import Any

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client.client import RegionError, endpoint_ip_addresses
from aurora_lab.emulator.endpoints.addresses import LOOPBACK
from aurora_lab.emulator.endpoints.names import DSQL_DOMAIN, RDS_DOMAIN, normalize_host
from aurora_lab.testing.port_redirects import fetch_port_redirects

ENDPOINT_SUFFIXES = (f".{RDS_DOMAIN}", f".{DSQL_DOMAIN}")
REQUEST_TIMEOUT_SECONDS = 5.0


class EndpointResolver:
    """A replacement for `socket.getaddrinfo` that resolves the region's endpoints and delegates other names.

    A name with an AWS suffix may belong to a real database, so the region is asked about every uncached name.
    """

    def __init__(self, home: Home, fallback: Any) -> None:
        self.home = home
        self._fallback = fallback
        self._cached_region: RegionInfo | None = None
        self._cached_addresses: dict[str, str] = {}

    def __call__(self, host: Any, port: Any, *args: Any, **kwargs: Any) -> Any:
        # anyio passes the name as bytes.
        name = host.decode("latin-1") if isinstance(host, bytes) else host
        address = self.find_address(name)
        if address == LOOPBACK:
            port = self._redirect_port(normalize_host(name), port)
        return self._fallback(address or host, port, *args, **kwargs)

    def host_entry(self, fallback: Any, host: Any) -> Any:
        """Answer for `gethostbyname_ex` or `gethostbyaddr`."""
        address = self.find_address(host)
        return (host, [], [address]) if address else fallback(host)

    def _redirect_port(self, name: str, port: Any) -> Any:
        """Return `port`, or the endpoint's dedicated port where all endpoints share one IP address, as on macOS.

        The result isn't cached, because a recreated cluster gets different ports.
        """
        with suppress(RegionError):
            ports = fetch_port_redirects(self.home, REQUEST_TIMEOUT_SECONDS).get(name)
            if ports and str(port) == str(ports[0]):
                return ports[1]
        return port

    def find_address(self, host: Any) -> str | None:
        """Return the address of one of the region's endpoints, or None for any other name."""
        if not isinstance(host, str) or not (name := normalize_host(host)).endswith(ENDPOINT_SUFFIXES):
            return None
        info = self.home.info()
        if info is not None and (name not in self._cached_addresses or info != self._cached_region):
            self._cached_addresses = self._fetch_addresses()
            self._cached_region = info
        return self._cached_addresses.get(name) if info is not None else None

    def _fetch_addresses(self) -> dict[str, str]:
        try:
            return endpoint_ip_addresses(self.home, REQUEST_TIMEOUT_SECONDS)
        except Exception:
            # If the region fails, names are resolved as usual.
            return {}


def install_resolver(home: Home) -> None:
    """Patch the lookup functions of `socket` to resolve the endpoints of the region in `home`."""
    current: Any = socket.getaddrinfo
    if isinstance(current, EndpointResolver):
        current.home = home
    else:
        socket.getaddrinfo = resolver = EndpointResolver(home, current)
        original = socket.gethostbyname
        socket.gethostbyname = lambda host: resolver.find_address(host) or original(host)
        socket.gethostbyname_ex = partial(resolver.host_entry, socket.gethostbyname_ex)
        socket.gethostbyaddr = partial(resolver.host_entry, socket.gethostbyaddr)
