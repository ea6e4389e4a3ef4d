"""The zone: the instances to which each endpoint's name leads now, as on the authoritative name server."""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass

from aurora_lab.emulator.endpoints.names import normal
from aurora_lab.emulator.runtime.lazy_imports import difflib


@dataclass(frozen=True, slots=True)
class Target:
    """One instance that a name may lead to, and where its server listens."""

    instance: str
    host: str
    """An IP address."""
    port: int
    drops: bool = False
    """Packets to it are lost, so clients get no answer."""


@dataclass(frozen=True, slots=True)
class Record:
    """One name of the zone. With several targets, each answer is one of them at random (FACTS 3.10)."""

    name: str
    targets: tuple[Target, ...]
    fallback: str = ""
    """The reason why `targets` is empty, as a clause for users, such as `cluster shop is stopped`."""
    port: int | None = None
    """The port on which the endpoint accepts connections; None: every port of the router."""
    greets: bool = False
    """Whether the server speaks first, as MySQL's do. Then a client can't say which endpoint it means."""


class Zone:
    """The names of the lab's Regions. Safe to share between threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._parts: dict[str, Mapping[str, Record]] = {}
        self._records: Mapping[str, Record] = {}
        self._changed: Callable[[], None] = lambda: None

    def replace(self, records: Mapping[str, Record], part: str = "") -> None:
        """Make `records`, by name, the whole zone or a part of it, such as one Region's.

        A reader sees the old zone or the new, never a mixture.
        """
        with self._lock:
            self._parts[part] = {normal(name): record for name, record in records.items()}
            self._records = {name: record for each in self._parts.values() for name, record in each.items()}
        self._changed()

    def watch(self, changed: Callable[[], None]) -> None:
        """Call `changed` after each change, in the thread that made it."""
        self._changed = changed

    def records(self) -> Mapping[str, Record]:
        return self._records

    def find(self, name: str) -> Record | None:
        """The record of a name in upper or lower case, or None."""
        return self._records.get(normal(name))

    def names(self) -> tuple[str, ...]:
        return tuple(sorted(self._records))


# The resolver: answers clients' name lookups, and caches the answers as real ones do.
#
# An answer is kept for one TTL, as in the DNS caches between a client and Aurora: until it expires, all clients get
# the same answer, even if the zone has changed (FACTS 3.16). So, as on Aurora, the writer's name may lead to the old
# writer for one TTL after a failover. And all connections opened through the reader endpoint within one TTL reach the
# same reader, because the name is resolved once (FACTS 3.9, 3.10). A missing name isn't cached, and neither is a name
# without an instance.

SUGGESTIONS = 6
"""The maximum number of existing names that are listed for an unknown one."""


class ResolutionError(Exception):
    """A name leads nowhere."""


class UnknownNameError(ResolutionError):
    """The region has no such name. `existing`: names that it has, the most similar first."""

    def __init__(self, name: str, existing: tuple[str, ...]) -> None:
        super().__init__(f"The region has no endpoint named {name}.")
        self.name = name
        self.existing = existing


class NoTargetError(ResolutionError):
    """The name exists, but no instance is behind it. The message says why."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(reason or "no instance is a member of the endpoint")
        self.name = name


class Resolver:
    """Answers names from a zone. Safe to share between threads.

    `ttl` returns the seconds of real time for which an answer is valid. It is called at each lookup, so a new
    setting takes effect at once, even for earlier answers. `now` is a clock in seconds.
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
        self._answers: dict[str, tuple[float, Target]] = {}
        self._kept: frozenset[str] = frozenset()

    def resolve(self, name: str) -> Target:
        """The instance that `name` leads to, in upper or lower case.

        Raises UnknownNameError or NoTargetError.
        """
        name = normal(name)
        with self._lock:
            now, ttl = self._now(), self._ttl()
            if answer := self._answers.get(name):
                since, target = answer
                if now - since < ttl or name in self._kept:
                    return self._today(name, target)
            record = self.zone.find(name)
            if record is not None and record.targets:
                target = self._rng.choice(record.targets)
                # Expired answers are removed here, so that the names of deleted clusters don't accumulate.
                self._answers = {
                    old: given
                    for old, given in self._answers.items()
                    if now - given[0] < ttl or old in self._kept
                }
                self._answers[name] = (now, target)
                return target
        if record is not None:
            raise NoTargetError(name, record.fallback)
        alike = difflib.get_close_matches(name, self.zone.names(), n=SUGGESTIONS, cutoff=0.0)
        raise UnknownNameError(name, tuple(alike))

    def port(self, name: str) -> int | None:
        """The endpoint's present port, if it has its own. It isn't cached, because DNS has no ports."""
        record = self.zone.find(name)
        return record.port if record is not None else None

    def drops(self, name: str, target: Target) -> bool:
        """Whether packets to a target are lost now. That isn't cached."""
        return self._today(name, target).drops

    def _today(self, name: str, target: Target) -> Target:
        """The same instance as it's reached now. DNS keeps an instance's address, not what is before its server."""
        record = self.zone.find(name)
        same = (each for each in (record.targets if record else ()) if each.instance == target.instance)
        return next(same, target)

    def keep(self, names: Iterable[str]) -> None:
        """Keep the present answers for these names until `release`, like a cache that ignores the TTL."""
        asked = [normal(name) for name in names]
        for name in asked:
            with suppress(ResolutionError):
                self.resolve(name)
        with self._lock:
            self._kept |= set(asked)

    def release(self, names: Iterable[str]) -> None:
        """Forget the addresses kept for these names."""
        with self._lock:
            asked = {normal(name) for name in names}
            self._kept -= asked
            self._answers = {name: given for name, given in self._answers.items() if name not in asked}

    def flush(self) -> None:
        """Forget every answer, like a client with a new cache."""
        with self._lock:
            self._answers.clear()
