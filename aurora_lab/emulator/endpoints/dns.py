"""Simulated DNS for endpoints: an authoritative zone, and a resolver that caches its answers for one TTL."""

import random
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
lazy import difflib

from aurora_lab.emulator.endpoints.names import normalize_host

MAX_SUGGESTIONS = 6
"""The maximum number of existing names that are listed for an unknown one."""


@dataclass(frozen=True, slots=True)
class Target:
    """An instance that a name can resolve to, with the address of its server."""

    instance: str
    host: str
    """An IP address."""
    port: int
    drops_packets: bool = False
    """Whether packets to it are lost, so that clients get no response."""
    probe_port: int | None = None
    """Set while the instance isn't serving: its server's port on this machine, which shows whether it is down."""


@dataclass(frozen=True, slots=True)
class Record:
    """One name in the zone. If it has several targets, each lookup picks one at random (FACTS 3.10)."""

    name: str
    targets: tuple[Target, ...]
    no_target_reason: str = ""
    """The reason why `targets` is empty, as a clause for users, such as `cluster shop is stopped`."""
    port: int | None = None
    """The port on which the endpoint accepts connections. None means every port of the router."""
    server_speaks_first: bool = False
    """True for MySQL, whose clients therefore can't name their endpoint in the handshake."""


class Zone:
    """The current records of all the lab's Regions, as on an authoritative name server. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._partitions: dict[str, Mapping[str, Record]] = {}
        self._records: Mapping[str, Record] = {}
        self._on_change: Callable[[], None] = lambda: None

    def replace_records(self, records: Mapping[str, Record], partition: str = "") -> None:
        """Replace all records of one partition of the zone, such as a Region's. `records` is keyed by name.

        Readers see either the old zone or the new one, never a mixture.
        """
        with self._lock:
            self._partitions[partition] = {normalize_host(name): record for name, record in records.items()}
            self._records = {
                name: record for group in self._partitions.values() for name, record in group.items()
            }
        self._on_change()

    def set_change_callback(self, callback: Callable[[], None]) -> None:
        """Call `callback` after each change, in the thread that made the change."""
        self._on_change = callback

    def records(self) -> Mapping[str, Record]:
        return self._records

    def find_record(self, name: str) -> Record | None:
        """Return the record for a name, ignoring case, or None."""
        return self._records.get(normalize_host(name))

    def targets(self, name: str) -> tuple[Target, ...]:
        """Return a name's current targets, or none if the name is unknown."""
        record = self.find_record(name)
        return record.targets if record else ()

    def instances(self, name: str) -> list[str]:
        """Return the instances that a name currently resolves to."""
        return [target.instance for target in self.targets(name)]

    def names(self) -> tuple[str, ...]:
        return tuple(sorted(self._records))


class ResolutionError(Exception):
    """A name can't be resolved."""


class UnknownNameError(ResolutionError):
    """The zone has no such name. `existing` lists names that it has, the most similar first."""

    def __init__(self, name: str, existing: tuple[str, ...]) -> None:
        super().__init__(f"The region has no endpoint named {name}.")
        self.name = name
        self.existing = existing


class NoTargetError(ResolutionError):
    """The name exists, but resolves to no instance. The message says why."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(reason or "no instance is a member of the endpoint")
        self.name = name


class Resolver:
    """Resolves names from a zone and caches the answers, as real resolvers do. Thread-safe.

    An answer is cached for one TTL. Until it expires, all clients get the same answer, even if the zone has changed
    (FACTS 3.16). So, as on Aurora, the writer endpoint may resolve to the old writer for one TTL after a failover,
    and all connections to the reader endpoint within one TTL reach the same reader (FACTS 3.9, 3.10). Unknown names
    and names without an instance aren't cached.

    `ttl` returns the TTL in real seconds. It is called at each lookup, so a new setting also applies to answers that
    are already cached. `now` is a clock in seconds.
    """

    def __init__(
        self,
        zone: Zone,
        ttl: Callable[[], float],
        rng: random.Random | None = None,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self.zone = zone
        self._ttl = ttl
        self._rng = rng or random.Random()
        self._now = now
        self._lock = threading.Lock()
        self._cache: dict[str, tuple[float, Target]] = {}
        self._pinned: frozenset[str] = frozenset()

    def resolve(self, name: str) -> Target:
        """Return the instance that `name` resolves to, ignoring case.

        Raise UnknownNameError or NoTargetError.
        """
        name = normalize_host(name)
        with self._lock:
            if cached := self._cached_target(name):
                return cached
            now = self._now()
            ttl = self._ttl()
            record = self.zone.find_record(name)
            if record is not None and record.targets:
                target = self._rng.choice(record.targets)
                # Expired answers are removed here, so that the names of deleted clusters don't accumulate.
                self._cache = {
                    cached_name: entry
                    for cached_name, entry in self._cache.items()
                    if now - entry[0] < ttl or cached_name in self._pinned
                }
                self._cache[name] = (now, target)
                return target
        if record is not None:
            raise NoTargetError(name, record.no_target_reason)
        similar = difflib.get_close_matches(name, self.zone.names(), n=MAX_SUGGESTIONS, cutoff=0.0)
        raise UnknownNameError(name, tuple(similar))

    def possible_targets(self, name: str) -> tuple[Target, ...]:
        """Return the targets that `resolve` could return now, without caching an answer."""
        name = normalize_host(name)
        with self._lock:
            if target := self._cached_target(name):
                return (target,)
        return self.zone.targets(name)

    def _cached_target(self, name: str) -> Target | None:
        if cached := self._cache.get(name):
            cached_at, target = cached
            if self._now() - cached_at < self._ttl() or name in self._pinned:
                return self._refresh_target(name, target)
        return None

    def endpoint_port(self, name: str) -> int | None:
        """Return the endpoint's current port, or None if it has none. It isn't cached, because DNS has no ports."""
        record = self.zone.find_record(name)
        return record.port if record is not None else None

    def drops_packets(self, name: str, target: Target) -> bool:
        """Return whether packets to a target are currently lost. This isn't cached."""
        return self._refresh_target(name, target).drops_packets

    def _refresh_target(self, name: str, target: Target) -> Target:
        """Return the zone's current target for the same instance, if it has one.

        Only the choice of instance is cached. Its address may change, when a listener is put in front of its server.
        """
        matches = (current for current in self.zone.targets(name) if current.instance == target.instance)
        return next(matches, target)

    def pin_answers(self, names: Iterable[str]) -> None:
        """Keep the current answers for these names until `unpin_answers`, like a cache that ignores the TTL."""
        hosts = [normalize_host(name) for name in names]
        for name in hosts:
            with suppress(ResolutionError):
                self.resolve(name)
        with self._lock:
            self._pinned |= set(hosts)

    def unpin_answers(self, names: Iterable[str]) -> None:
        """Unpin these names and drop their cached answers."""
        with self._lock:
            hosts = {normalize_host(name) for name in names}
            self._pinned -= hosts
            self._cache = {name: entry for name, entry in self._cache.items() if name not in hosts}

    def flush_cache(self) -> None:
        with self._lock:
            self._cache.clear()
