"""The services that all Regions of a lab share: the clock, the DNS zone, the router and its connection log.

A client has only one `PGHOSTADDR` and one `PGPORT`, so there is one router, and the host name selects the Region.
"""

import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable
from datetime import datetime
from functools import cached_property
from itertools import islice
from operator import itemgetter

from aurora_lab.emulator.controlplane.state.auto_pause import PausedInstances
from aurora_lab.emulator.controlplane.state.clock import LabClock, iso_timestamp
from aurora_lab.emulator.endpoints.addresses import (
    ALL_INTERFACES,
    LOOPBACK,
    MAX_ROUTER_ADDRESSES,
    PublishedPorts,
    choose_router_address,
)
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Resolver, Zone
from aurora_lab.emulator.endpoints.names import normalize_host
from aurora_lab.emulator.endpoints.router import PortTakenError, Router
lazy from aurora_lab.emulator.endpoints.outside_clients import OutsideClients

MAX_LOGGED_CONNECTIONS = 10_000


DNS_TTL_LAB_SECONDS = 5.0
"""How long a client caches a DNS answer, in lab seconds (FACTS 3.16)."""
BackendLookup = Callable[[], list[tuple[str, int]]]
"""Returns the addresses of a Region's servers."""


class ConnectionLog:
    """Records which instance each recent connection was routed to, to explain surprising routing. Thread-safe."""

    def __init__(self, max_entries: int = MAX_LOGGED_CONNECTIONS) -> None:
        self._lock = threading.Lock()
        self._entries: deque[tuple[str, str, str]] = deque(maxlen=max_entries)
        self._watches: dict[str, dict[str, str]] = {}

    def record(self, host: str, instance: str, requested_at: datetime | None = None) -> None:
        """Record that a connection to `host` was routed to `instance`. `requested_at` defaults to now."""
        with self._lock:
            self._entries.append((iso_timestamp(requested_at), normalize_host(host), instance))
            if (first_connections := self._watches.get(normalize_host(host))) is not None:
                first_connections.setdefault(instance, iso_timestamp())

    def entries(self) -> list[tuple[str, str, str]]:
        """Return each connection's time, host name and instance, in the order of their arrival."""
        with self._lock:
            return list(self._entries)

    def extend(self, entries: Iterable[tuple[str, str, str]]) -> None:
        with self._lock:
            self._entries.extend(entries)

    def watch(self, host: str) -> dict[str, str]:
        """Return a dict that gets the time of the next connection to each instance through `host`.

        It replaces the host's previous watch. Unlike the log's entries, these times outlast any number of connections.
        """
        with self._lock:
            self._watches[normalize_host(host)] = first_connections = dict[str, str]()
        return first_connections

    def discard(self, since: str, instances: Collection[str], until: str = "") -> None:
        """Forget the connections to these instances after `since`, and up to `until` if given. Both are ISO 8601."""

        def is_discarded(at: str, instance: str) -> bool:
            return since < at <= (until or at) and instance in instances

        with self._lock:
            kept = [entry for entry in self._entries if not is_discarded(entry[0], entry[2])]
            self._entries = deque(kept, maxlen=self._entries.maxlen)

    def connections(self, host: str | None = None) -> list[dict[str, str]]:
        """Return the time, host name and instance of each connection to `host` (default: all), oldest first."""
        # A connection that waited for a paused instance is appended after later ones, so sort by time.
        entries = sorted(self.entries(), key=itemgetter(0))
        host_filter = normalize_host(host) if host else None
        return [
            {"at": at, "host": name, "instance": instance}
            for at, name, instance in entries
            if host_filter in (None, name)
        ]

    def recent_connections(
        self, count: int, include_host: Callable[[str], bool] = lambda _: True
    ) -> list[dict[str, str]]:
        """Return the last `count` connections whose host passes `include_host`, formatted as in `connections`."""
        with self._lock:
            entries = list(islice((item for item in reversed(self._entries) if include_host(item[1])), count))
        return [{"at": at, "host": name, "instance": instance} for at, name, instance in entries[::-1]]


class Frontend:
    """The clock, DNS zone and router that all Regions share. Thread-safe."""

    def __init__(
        self, clock: LabClock, authority: CertificateAuthority, published: PublishedPorts | None = None
    ) -> None:
        self.published = published
        self.clock = clock
        self.zone = Zone()
        self.connection_log = ConnectionLog()
        self.address = (LOOPBACK, 0)
        self._regions: tuple[tuple[BackendLookup, PausedInstances], ...] = ()
        self.resolver = Resolver(self.zone, lambda: clock.to_real_seconds(DNS_TTL_LAB_SECONDS))
        self.router = Router(
            self.resolver,
            self._backend_addresses,
            authority.certificate,
            authority.key,
            tls_context=authority.tls_context,
            is_ready=self._request_connection,
            on_connect=self.connection_log.record,
            endpoints_by_port=published.endpoints if published else None,
        )

    @cached_property
    def outside_clients(self) -> OutsideClients:
        """Only lessons need this, so the record starts with its first use."""
        clients = OutsideClients()
        self.router.on_client = clients.record_connection
        return clients

    def add_region(self, backends: BackendLookup, paused_instances: PausedInstances) -> None:
        self._regions = (*self._regions, (backends, paused_instances))

    def start_router(self, preferred: tuple[str, int] | None) -> None:
        """Start the router, and try the next address if another lab grabs the chosen one first.

        Published ports have no fallback, because clients depend on them. Raises PortTakenError.
        """
        if self.published is not None:
            first_port, *other_ports = self.published.endpoints
            self.address = (LOOPBACK, self.router.start(ALL_INTERFACES, first_port))
            for port in other_ports:
                self.router.listen(port)
            return
        for attempts_left in reversed(range(MAX_ROUTER_ADDRESSES)):
            self.address = choose_router_address(preferred)
            try:
                self.router.start(*self.address)
                return
            except PortTakenError:
                if attempts_left == 0:
                    raise

    def _backend_addresses(self) -> list[tuple[str, int]]:
        return [address for backends, _ in self._regions for address in backends()]

    def _request_connection(self, instance: str) -> bool:
        # Don't short-circuit: every Region has to record the connection attempt.
        results = [paused_instances.request_connection(instance) for _, paused_instances in self._regions]
        return all(results)
