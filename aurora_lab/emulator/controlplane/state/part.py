"""The interface of a kind of resource that has servers, names or a thread of its own."""

from __future__ import annotations

import logging
import re
import threading
from collections.abc import Mapping, Sequence
from typing import ClassVar

from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.endpoints.dns import Record

# A thread of the region that checks the documents again and again, and does what is needed.

log = logging.getLogger(__name__)

END_SECONDS = 60.0


class Watcher(threading.Thread):
    """Looks when it is woken and when its time has come, until it is told to finish."""

    def __init__(self, name: str, retry_seconds: float) -> None:
        super().__init__(name=name, daemon=True)
        self._retry_seconds = retry_seconds
        self._wake = threading.Event()
        self._finishing = False

    def wake(self) -> None:
        self._wake.set()

    def finish(self) -> None:
        self._finishing = True
        self.wake()
        if self.is_alive():
            self.join(timeout=END_SECONDS)

    def run(self) -> None:
        """Look, and do what there is to do, until the region closes."""
        failed = ""
        while not self._finishing:
            self._wake.clear()
            pause: float | None = self._retry_seconds
            try:
                pause = self.look()
                failed = ""
            except Exception as error:
                # Logged once, though it is retried for as long as it fails. Ports and process ids differ.
                before, failed = failed, re.sub(r"\d+", "", repr(error))
                if failed != before:
                    log.exception("%s: a look failed and is tried again", self.name)
            self._wake.wait(pause)

    def look(self) -> float | None:
        """One pass. Returns the seconds until the next one; None: only when woken."""
        raise NotImplementedError


# The interface of a part.


class Actions:
    """Operations of the RDS API: a method for each, by the name that AWS's command line has for it."""

    def __init__(self, region: RegionState) -> None:
        self.region = region


class Part:
    """One for each Region; `controlplane/parts.py` lists the classes. Any thread may call the methods."""

    actions: ClassVar[Sequence[str]] = ()
    """The classes with the part's operations of the RDS API, as `module:class`.

    They are named, not imported, because the API is imported while the first servers are starting.
    """
    before_moto: ClassVar[Mapping[str, str]] = {}
    """By moto's service, a function as `module:function`: it is called with the region and moto's backend
    before each answer."""
    after_moto: ClassVar[Mapping[str, str]] = {}
    """The same for functions that are called after each answer."""

    def __init__(self, region: RegionState) -> None:
        self.region = region

    def open(self) -> None:
        """Resume the part's resources from the state file."""

    def close(self, stop_servers: bool) -> None:
        """Release everything and, with `stop_servers`, stop the part's servers."""

    def servers(self) -> Mapping[str, int]:
        """The servers that are no DB instance's, port by resource id, so that they count as known."""
        return {}

    def records(self) -> Mapping[str, Record]:
        """The part's host names, and where they lead at this moment."""
        return {}

    def detour(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """All host names, after the part has redirected those whose connections have to pass through it."""
        return records

    def backends(self) -> Sequence[tuple[str, int]]:
        """Where the router may send connections, besides DB instances."""
        return ()


class WatchingPart(Watcher, Part):
    """A part with a thread."""

    def __init__(self, region: RegionState, name: str, retry_seconds: float) -> None:
        Watcher.__init__(self, name, retry_seconds)
        Part.__init__(self, region)

    def open(self) -> None:
        self.start()

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - it has none
        self.finish()
