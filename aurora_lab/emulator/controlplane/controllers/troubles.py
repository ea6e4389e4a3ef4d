"""Tells users why a server doesn't run: by an event, by a status, and by a sentence with the cause.

A failed step is retried each second, for as long as necessary. Mostly the next try succeeds (a port was
taken, a writer had just died), and nobody needs to know. A lasting problem is reported once, and shown until
it is over.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from time import monotonic
from typing import Protocol

from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_database,
    is_instance,
    server_of,
    status_of,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import VersionMismatchError
from aurora_lab.emulator.runtime.base import ServerStartError
from aurora_lab.emulator.runtime.disk import is_disk_full_error
from aurora_lab.emulator.runtime.errors import PermanentStartError

LASTS_SECONDS = 2.0
"""Real seconds after which a step that still fails is reported."""
PLAIN = (NoReadQuorumError, VersionMismatchError)
"""Errors that a retry won't fix: they are reported at once."""
LONGEST = 600
BESIDE = ("storage nodes", "backup")
"""Steps that belong to no server; their errors are only in the region's log."""
_SAID = re.compile(r"\b(LOG|ERROR|FATAL|PANIC|DETAIL|HINT):\s+(.*)")
_VARYING = re.compile(r"\b[0-9a-f]{8,}\b|\d+")
"""What differs between tries: ports, process ids, times, and the random names of unfinished folders."""

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Trouble:
    since: float
    cause: str = ""
    told: set[str] = field(default_factory=set)


class Afflicted(Protocol):
    """What `Troubles` needs of the worker whose steps fail."""

    region: RegionState

    def tell(self, message: str, category: str = ...) -> None:
        """Add an event about the worker's cluster."""

    def serving(self) -> frozenset[str]:
        """Resource ids of the servers that accept connections."""

    def names(self) -> Mapping[str, str]:
        """The identifiers of the worker's instances by the resource ids of their servers."""


class Troubles:
    """One worker's failing steps by their server's resource id; empty for a step that concerns them all."""

    def __init__(self, worker: Afflicted) -> None:
        self._worker = worker
        self._known: dict[str, _Trouble] = {}

    def failed(self, server: str, error: Exception) -> bool:
        """Note that a step has failed, and report it if it keeps failing. Returns whether the cause is new.

        Raises nothing: on a full disk the event can't be added either, but the step has to be retried.
        """
        try:
            return self._note(server, error)
        except Exception:
            log.exception("a failure could not be told")
            return True

    def over(self, server: str = "") -> None:
        trouble = self._known.pop(server, None)
        if trouble is not None and trouble.told:
            self._worker.tell("What kept it from running is over.")
            self._worker.region.publish_changes()

    def lasting(self, server: str = "") -> float:
        """The seconds for which a step has done nothing but fail."""
        trouble = self._known.get(server)
        return 0.0 if trouble is None else monotonic() - trouble.since

    def cause(self, server: str = "") -> str:
        """Why a step fails; empty if it does not."""
        trouble = self._known.get(server)
        return "" if trouble is None else trouble.cause

    def is_hopeless(self, error: Exception, seconds: float, server: str = "") -> bool:
        """Whether a step has failed for so long that it is given up.

        Steps that only wait, for space on the disk or for storage nodes, are never given up.
        """
        waits = isinstance(error, NoReadQuorumError) or is_disk_full_error(error)
        return not waits and (isinstance(error, PermanentStartError) or self.lasting(server) >= seconds)

    def _note(self, server: str, error: Exception) -> bool:
        trouble = self._known.setdefault(server, _Trouble(monotonic()))
        before, trouble.cause = trouble.cause, self._cause(error)
        kind = _VARYING.sub("", trouble.cause)
        lasts = isinstance(error, PLAIN) or monotonic() - trouble.since > LASTS_SECONDS
        if lasts and kind not in trouble.told and server not in BESIDE:
            trouble.told.add(kind)
            self._worker.tell(trouble.cause, "failure")
            self._worker.region.publish_changes()
        return kind != _VARYING.sub("", before)

    def __bool__(self) -> bool:
        return bool(self._known)

    def of(self, server: str = "") -> str:
        """The reported cause that keeps a server from running; empty if it serves, or no cause is known."""
        if not self._known or server in self._worker.serving():
            return ""
        # A server that waits for another one has no failing step of its own.
        others = (each for name, each in self._known.items() if each.told and name not in BESIDE)
        found = self._known.get(server) or self._known.get("") or next(others, None)
        return found.cause if found is not None and found.told else ""

    def _cause(self, error: Exception) -> str:
        for server, name in self._worker.names().items():
            if server.lower() in str(error):
                return explain(error, f"The server of {name}", f" `aurora-lab logs {name}` says more.")
        return explain(error, "A server")


def explain(error: Exception, server: str, more: str = "") -> str:
    """The sentence for a failed step. `server` is the one that did not start; `more`: where its log is."""
    if is_disk_full_error(error):
        return "The disk is full. Free some space: then everything goes on by itself."
    text = " ".join(str(error).split())
    if not isinstance(error, ServerStartError):
        # Errors of the lower layers are sentences already.
        ours = type(error).__module__.startswith("aurora_lab.")
        return text[:LONGEST] if ours else f"{type(error).__name__}: {text[:LONGEST]} (`aurora-lab logs`)"
    said = _last_words(text)[:LONGEST].rstrip(".")
    return f"{server} does not start: {said}.{more}" if said else text[:LONGEST]


def _last_words(text: str) -> str:
    """The reason that PostgreSQL gave, from the end of its log in an error's text."""
    said = [found.groups() for line in text.split(" / ") if (found := _SAID.search(line))]
    last = max((number for number, (kind, _) in enumerate(said) if kind in ("FATAL", "PANIC")), default=None)
    if last is None:
        return ""
    # An error in a configuration file is logged before this line, and details after it.
    first = last - 1 if "contains errors" in said[last][1] and last else last
    more = [words for kind, words in said[last + 1 :] if kind in ("DETAIL", "HINT")]
    return "; ".join([words for _, words in said[first : last + 1]] + more)


def problem(region: RegionState, document: Cluster | Instance) -> str:
    """Why a cluster (its writer) or an instance does not run; empty if no problem is known."""
    if not is_instance(document):
        troubles = region.troubles(document["DbClusterResourceId"])
        writer = region.store.get(INSTANCE, document["_lab"]["writer"] or "") if troubles else None
        return troubles(server_of(writer) if writer else "") if troubles else ""
    if is_database(document):
        troubles = region.troubles(document["_lab"]["plane"])
    else:
        cluster = region.store.get(CLUSTER, document["DBClusterIdentifier"])
        troubles = region.troubles(cluster["DbClusterResourceId"]) if cluster else None
    return "" if troubles is None else troubles(server_of(document))


def shown_status(region: RegionState, document: Cluster | Instance) -> str:
    """The status of a cluster or an instance that people and clients see.

    If a server that should be available can't be started, that is `starting`: the region keeps trying.
    """
    status = status_of(document)
    return "starting" if status == "available" and problem(region, document) else status


def problems(region: RegionState) -> list[str]:
    """Why clusters and instances do not run, each cause once."""
    documents: list[Cluster | Instance] = [*region.store.all(CLUSTER), *region.store.all(INSTANCE)]
    return list(dict.fromkeys(filter(None, (problem(region, document) for document in documents))))
