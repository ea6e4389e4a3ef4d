"""Tracks which instances can't be reached, and how a new connection to them fails.

    the instance                        a new connection
    is down                             is refused
    is a writer in a held outage        is refused, even if the instance has already recovered
    has vanished, and is down or held   gets no response
    is blocked by a security group      gets no response

On an endpoint's dedicated address, the client's own system reports these as socket errors. The router's main address
serves all endpoints, so it has to accept a connection to learn which one is meant. It then refuses with SQLSTATE 57P03.
A reset would be closer to a socket error, but would keep libpq from trying the next host in its list.
"""

import socket
import threading
import time
from collections import deque
from dataclasses import dataclass

from aurora_lab.emulator.endpoints.addresses import LOOPBACK, ListenerState
from aurora_lab.emulator.endpoints.dns import Resolver, Target
from aurora_lab.emulator.endpoints.names import normalize_host
from aurora_lab.emulator.endpoints.packet_loss import drop_incoming_packets, reset_connection

MAX_HOLD_SECONDS = 600
"""The longest outage that can be held. A hold whose outage doesn't begin within this time is dropped."""
MAX_UNANSWERED_CLIENTS = 1024
"""How many new connections to a vanished instance are kept open. Above this, the oldest is reset."""
PROBE_TIMEOUT_SECONDS = 0.02


@dataclass(slots=True)
class _Hold:
    seconds: float
    expires_at: float
    failed_instance: str = ""
    """The writer that went down, or "" while the outage hasn't begun."""


class Outages:
    """The outages of the instances behind a resolver's names. Thread-safe."""

    def __init__(self, resolver: Resolver) -> None:
        self._resolver = resolver
        self._lock = threading.Lock()
        self._holds: dict[str, _Hold] = {}
        self._vanished: dict[str, deque[socket.socket]] = {}
        """The new connections that each vanished instance has left unanswered."""
        self._down: dict[tuple[str, int], int] = {}
        """The `probe_port` of each target that is down, by the target's address."""

    def hold(self, writer_endpoint: str, seconds: float) -> None:
        """Make the endpoint's next outage last at least `seconds`. With 0, end or cancel a hold."""
        with self._lock:
            self._holds[writer_endpoint] = _Hold(
                seconds, time.monotonic() + (MAX_HOLD_SECONDS if seconds else 0)
            )

    def begin_holds(self) -> None:
        """Start the clock of each hold whose writer has just stopped serving."""
        with self._lock:
            now = time.monotonic()
            self._holds = {name: hold for name, hold in self._holds.items() if now < hold.expires_at}
            for name, hold in self._holds.items():
                for target in self._resolver.zone.targets(name):
                    if target.probe_port and not hold.failed_instance:
                        hold.failed_instance = target.instance
                        hold.expires_at = now + hold.seconds

    def is_held(self, name: str, target: Target) -> bool:
        return self._find_hold(name, target) is not None

    def begin_vanish(self, instance: str) -> None:
        with self._lock:
            self._vanished.setdefault(instance, deque())

    def end_vanish(self, *instances: str) -> None:
        """Reset the connections that these instances, or all, have left unanswered."""
        with self._lock:
            for instance in instances or list(self._vanished):
                for client in self._vanished.pop(instance, ()):
                    reset_connection(client)

    def blackhole_if_vanished(self, client: socket.socket, name: str, target: Target) -> bool:
        """Take over the client of an unreachable target if its host has vanished, and return whether it has."""
        instance = self._failed_instance(name, target)
        with self._lock:
            if (clients := self._vanished.get(instance)) is None:
                return False
            drop_incoming_packets(client)
            clients.append(client)
            if len(clients) > MAX_UNANSWERED_CLIENTS:
                reset_connection(clients.popleft())
        return True

    def probe_all(self) -> None:
        """Find out which of the instances that aren't serving are down. Others may be starting, or hang."""
        ports = {
            (target.host, target.port): target.probe_port
            for record in self._resolver.zone.records().values()
            for target in record.targets
            if target.probe_port
        }
        self._down = {address: port for address, port in ports.items() if _is_refused(port)}

    def probe_down(self) -> None:
        """Find out which of the instances that were down are still down."""
        self._down = {address: port for address, port in self._down.items() if _is_refused(port)}

    def listener_state(self, name: str) -> ListenerState:
        """Return how an endpoint's dedicated address should treat new connections now."""
        targets = self._resolver.possible_targets(name)
        if targets and all(target.drops_packets for target in targets):
            return ListenerState.DROPPING
        if targets and all(self._refuses(name, target) for target in targets):
            return ListenerState.REFUSING
        return ListenerState.ACCEPTING

    def _refuses(self, name: str, target: Target) -> bool:
        # A vanished host must accept and then stay silent. A dropped SYN would be sent again, and reach the new writer
        # at the same address. On AWS, the new writer has a different address.
        is_unreachable = (target.host, target.port) in self._down or self.is_held(name, target)
        return is_unreachable and self._failed_instance(name, target) not in self._vanished

    def _failed_instance(self, name: str, target: Target) -> str:
        """Return the instance whose failure keeps a client from its target."""
        hold = self._find_hold(name, target)
        return hold.failed_instance if hold else target.instance

    def _find_hold(self, name: str, target: Target) -> _Hold | None:
        """Return the running hold for a writer endpoint, or for any other name that resolves to the writer."""
        with self._lock:
            for endpoint, hold in self._holds.items():
                is_running = hold.failed_instance and time.monotonic() < hold.expires_at
                writers = [(writer.host, writer.port) for writer in self._resolver.zone.targets(endpoint)]
                if is_running and (normalize_host(name) == endpoint or (target.host, target.port) in writers):
                    return hold
        return None


def _is_refused(port: int) -> bool:
    try:
        socket.create_connection((LOOPBACK, port), PROBE_TIMEOUT_SECONDS).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return False
