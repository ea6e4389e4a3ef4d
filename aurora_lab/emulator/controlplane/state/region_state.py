"""The state of a Region: its documents, names and clock, and how to announce changes to them.

Most of the Region's code needs no more than this. `region.py` assembles the workers that make the servers
match the documents; it imports every part, and no part imports it.
"""

from __future__ import annotations

import secrets
import string
import threading
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from itertools import islice
from pathlib import Path
from typing import Any, Final, TypeVar

from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.engines.versions import Catalogue, Engines
from aurora_lab.emulator.controlplane.home import ACCOUNT, DEFAULT_REGION, Home
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    INSTANCE,
    REGION,
    Cluster,
    ClusterSnapshot,
    Instance,
)
from aurora_lab.emulator.controlplane.state.clock import LabClock, timestamp
from aurora_lab.emulator.controlplane.state.metrics import Metrics
from aurora_lab.emulator.controlplane.state.pauses import Sleepers
from aurora_lab.emulator.controlplane.store import Document, Kind, Store, Watcher
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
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
from aurora_lab.emulator.runtime.base import Runtime

T = TypeVar("T")
EVENT_ARN_KINDS = {
    "db-cluster": "cluster",
    "db-instance": "db",
    "db-parameter-group": "pg",
    "db-cluster-snapshot": "cluster-snapshot",
    "db-snapshot": "snapshot",
    "blue-green-deployment": "deployment",
}
"""The kind in a resource's ARN by the source type of its events."""


class Siblings(ABC):
    """The Regions of one lab."""

    first: RegionState
    """The lab's first Region, which stores what the Regions share."""

    @abstractmethod
    def all(self) -> Sequence[RegionState]:
        """The open Regions, the first one first."""

    @abstractmethod
    def get(self, name: str) -> RegionState | None:
        """An open Region by its name."""


class RegionState(ABC):
    """The state of one Region. Each method may be called from any thread."""

    regions: Siblings
    front: Front
    sleepers: Sleepers
    certificate: Path
    """The certificate that every server of the Region presents, and its key."""
    key: Path

    def __init__(self, home: Home, engines: Engines, store: Store, identity: Identity) -> None:
        self.home = home
        self.engines = engines
        self.store = store
        self.identity = identity
        self.ledger = Ledger(store)
        self.metrics = Metrics()
        self.changed = threading.Condition()
        """Notified after each change to a document."""
        self._parts: dict[type, object] = {}

    def add(self, part: T) -> T:
        """Add an object that functions on this state need, one of each class."""
        self._parts[type(part)] = part
        return part

    def part(self, kind: type[T]) -> T:
        """The object of that class that was added."""
        found = self._parts[kind]
        assert isinstance(found, kind)
        return found

    @property
    def name(self) -> str:
        return self.identity.region

    @property
    def account(self) -> str:
        return self.identity.account

    @property
    def dns_id(self) -> str:
        """The label that all endpoints share (FACTS 3.5)."""
        return self.identity.dns_id

    @property
    def global_id(self) -> str:
        """The label that the endpoints of global databases share (FACTS 3.6)."""
        return self.regions.first.dns_id

    @property
    def clock(self) -> LabClock:
        return self.front.clock

    @property
    def zone(self) -> Zone:
        """The names of all endpoints, and where they lead."""
        return self.front.zone

    @property
    def journal(self) -> Journal:
        """The log of who connected to what."""
        return self.front.journal

    @property
    def router(self) -> Router:
        """The router for the connections to every Region of the lab."""
        return self.front.router

    @property
    def router_address(self) -> tuple[str, int]:
        """The address of every endpoint."""
        return self.front.address

    @property
    def default_port(self) -> int:
        """The port of every endpoint."""
        return self.router_address[1]

    @property
    def runtime(self) -> Runtime:
        """The runtime for servers of the default version, and for files of any version."""
        return self.engines.default.runtime

    @property
    def catalogue(self) -> Catalogue:
        return self.engines.default.catalogue

    def catalogue_of(self, item: Cluster | Instance) -> Catalogue:
        """The engine version of a cluster or an instance, and its parameters."""
        return engine_of(item).catalogue(self.engines, item["EngineVersion"])

    def arn(self, kind: str, identifier: str) -> str:
        """The ARN of an RDS resource; `kind` as in ARNs: cluster, db, cluster-pg, pg, subgrp …"""
        return f"arn:aws:rds:{self.name}:{self.account}:{kind}:{identifier}"

    def now(self) -> str:
        """The time as the API writes it."""
        return timestamp()

    def add_event(
        self,
        source_type: str,
        identifier: str,
        categories: list[str],
        message: str,
        event_id: str | None = None,
    ) -> None:
        """Append to the event log that DescribeEvents shows."""
        kind = EVENT_ARN_KINDS.get(source_type, source_type)
        document = {
            "SourceIdentifier": identifier,
            "SourceType": source_type,
            "Message": message,
            "EventCategories": categories,
            "SourceArn": self.arn(kind, identifier),
            "_lab": {"event_id": event_id},
        }
        self.store.add_event(self.now(), document)

    def update(self, kind: Kind[T], identifier: str, change: Callable[[T], None]) -> T | None:
        """Change one document in a transaction, then let endpoints and waiters see it. None if it is gone."""
        with self.store.transaction():
            document = self.store.get(kind, identifier)
            if document is not None:
                change(document)
                self.store.put(kind, identifier, document)
        self.publish_changes()
        return document

    # What has to be done after a change to documents; the subclass knows how.

    @abstractmethod
    def publish_changes(self, soon: bool = False) -> None:
        """Update where the endpoints lead, and let waiting threads look again; if `soon`, in another thread."""

    @abstractmethod
    def wake(self, cluster_identifier: str) -> None:
        """Wake the cluster's worker, which is made if there is none."""

    @abstractmethod
    def wake_database(self, plane: str) -> None:
        """Wake the worker of an RDS DB instance's family, which is made if there is none."""

    @abstractmethod
    def parameters_changed(self, _kind: str, _group: str) -> None:
        """Called after a change of a parameter group: workers compare it with the values applied before."""

    @abstractmethod
    def free_port(self) -> int:
        """A port for a new server. Raises NoPortError."""

    @abstractmethod
    def plane(self, resource_id: str) -> ClusterPlane:
        """The servers of one cluster or, by an instance's resource id, of one RDS DB instance or DSQL cluster.

        Only their worker should use them.
        """

    @abstractmethod
    def plane_of(self, cluster: Cluster) -> ClusterPlane:
        """The servers of a cluster, which its worker looks after."""

    @abstractmethod
    def forget(self, resource_id: str) -> None:
        """Drop the worker of a deleted cluster."""

    @abstractmethod
    def troubles(self, resource_id: str) -> Callable[[str], str] | None:
        """Why a server of a cluster or an RDS family (by resource id) doesn't run; None: nothing is wrong."""


# The log of connections and where they were routed, for when a host name led to a surprising instance.

KEPT = 10_000
"""The number of connections that are remembered; older ones are forgotten."""


class Journal:
    """The newest connections, oldest first. Safe to share between threads."""

    def __init__(self, kept: int = KEPT) -> None:
        self._lock = threading.Lock()
        self._entries: deque[tuple[str, str, str]] = deque(maxlen=kept)

    def note(self, host: str, instance: str, asked: datetime | None = None) -> None:
        """Record that a connection to `host`, made now or at `asked`, was routed to `instance`."""
        with self._lock:
            self._entries.append((timestamp(asked), normalize_host(host), instance))

    def connections(self, host: str | None = None) -> list[dict[str, str]]:
        """The connections to one host name, or to all: when, to which name, and where they were routed."""
        with self._lock:
            # A connection that had to wait, for a paused instance, is added after those that did not.
            entries = sorted(self._entries, key=lambda entry: entry[0])
        wanted = normalize_host(host) if host else None
        return [
            {"at": at, "host": name, "instance": instance}
            for at, name, instance in entries
            if wanted in (None, name)
        ]

    def newest(self, count: int, known: Callable[[str], bool] = lambda _: True) -> list[dict[str, str]]:
        """The last `count` connections to names that are `known`, oldest first; see `connections`."""
        with self._lock:
            entries = list(islice((item for item in reversed(self._entries) if known(item[1])), count))
        return [{"at": at, "host": name, "instance": instance} for at, name, instance in entries[::-1]]


# What the Regions of one lab share: the clock, one router at one address, and the zone of all names.
#
# A client has only one `PGHOSTADDR` and one `PGPORT`, so the host name says which Region it means.

DNS_TTL_SECONDS = 5.0
"""The lab seconds for which a client keeps a DNS answer (FACTS 3.16)."""
Backends = Callable[[], list[tuple[str, int]]]
"""The addresses of a Region's servers."""


class Front:
    """The shared parts of the lab. Safe to share between threads."""

    def __init__(
        self, clock: LabClock, authority: CertificateAuthority, published: PublishedPorts | None = None
    ) -> None:
        self.published = published
        self.clock = clock
        self.zone = Zone()
        self.journal = Journal()
        self.address = (LOOPBACK, 0)
        self._regions: tuple[tuple[Backends, Sleepers], ...] = ()
        self.resolver = Resolver(self.zone, lambda: clock.real(DNS_TTL_SECONDS))
        self.router = Router(
            self.resolver,
            self._backends,
            authority.certificate,
            authority.key,
            context_for=authority.tls_context,
            is_ready=self._ready,
            on_connect=self.journal.note,
            endpoints_by_port=published.endpoints if published else None,
        )

    def join(self, backends: Backends, sleepers: Sleepers) -> None:
        self._regions = (*self._regions, (backends, sleepers))

    def listen(self, preferred: tuple[str, int] | None) -> None:
        """Start the router. If another lab takes an address at the same moment, the next one is tried.

        Published ports are those that clients know, so no others will do. Raises PortTakenError.
        """
        if self.published is not None:
            first, *others = self.published.endpoints
            self.address = (LOOPBACK, self.router.start(ALL_INTERFACES, first))
            for port in others:
                self.router.listen(port)
            return
        for left in reversed(range(MAX_ROUTER_ADDRESSES)):
            self.address = choose_router_address(preferred)
            try:
                self.router.start(*self.address)
                return
            except PortTakenError:
                if left == 0:
                    raise

    def _backends(self) -> list[tuple[str, int]]:
        return [address for backends, _ in self._regions for address in backends()]

    def _ready(self, instance: str) -> bool:
        # Calls every Region's function: each notes who wants to connect.
        answers = [sleepers.ready(instance) for _, sleepers in self._regions]
        return all(answers)


# A region's permanent names and secrets.

LOWER = string.ascii_lowercase + string.digits
UPPER = string.ascii_uppercase + string.digits


@dataclass(frozen=True, slots=True)
class Identity:
    """Names and secrets of one region, generated once."""

    region: str
    account: str
    dns_id: str
    """The label that all endpoints of an account in a Region share (FACTS 3.5)."""
    superuser_password: str
    """The password of `rdsadmin`, the only superuser of every server."""
    token: str
    """The token for the lab interface."""


def load_identity(store: Store, region: str = DEFAULT_REGION, first: Identity | None = None) -> Identity:
    """The identity in the state file; made if there is none yet.

    Each further Region has the secrets of `first`: a global database's data is in several Regions.
    """
    with store.transaction():
        found = store.get(REGION, "self")
        if found is None:
            found = asdict(
                Identity(
                    region=region,
                    account=ACCOUNT,
                    dns_id="c" + random_id(11, LOWER),
                    superuser_password=first.superuser_password if first else secrets.token_urlsafe(24),
                    token=first.token if first else secrets.token_urlsafe(24),
                )
            )
            store.put(REGION, "self", found)
    return Identity(**found)


def random_id(length: int, alphabet: str = UPPER) -> str:
    """A random identifier, as in resource ids (`db-…`, `cluster-…`)."""
    return "".join(secrets.choice(alphabet) for _ in range(length))


# The statuses of a cluster whose KMS key cannot be used.

RECOVERABLE = "inaccessible-encryption-credentials-recoverable"
"""The status of a cluster whose key cannot be used; with the key, it can be started again (FACTS 11.17)."""
INACCESSIBLE = "inaccessible-encryption-credentials"
"""The status of a cluster whose key came back too late: only its backups are left."""
LOST = frozenset({RECOVERABLE, INACCESSIBLE})
# Everything that clusters are billed for, recorded as it happens, so that deleted resources are billed, too.
#
#     recorded                 when
#     an instance's spans      from `available` on, as long as class and cluster stay; none while stopped or deleted
#     a cluster's storage type at each change; its retention period; when it was made and deleted
#     a manual snapshot        from when it was made until it is deleted
#     the lab clock            its scale at each change; 0 while the region is stopped
#
# Each note is written in the transaction that it is about, so even a killed region has noted what it did. Times are
# real; `metered` converts them. After a kill, the time until the next start counts as running.

KIND: Final = Kind[Document]("Ledger")
CLOCK = "clock"
NOT_BILLED = LOST | {"creating", "stopped", "deleting", "failed"}
"""The statuses in which an instance can't be used. (No fact says what AWS charges for `creating`.)"""


class Ledger:
    """Watches a region's documents, and records what is billed. Safe to share between threads."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._watchers: dict[Kind[Any], Watcher] = {
            CLUSTER: self._cluster,
            INSTANCE: self._instance,
            CLUSTER_SNAPSHOT: self._snapshot,
        }
        for kind, watcher in self._watchers.items():
            store.watch(kind, watcher)

    def begin(self, scale: float) -> None:
        """Start recording, with the lab clock's scale. Resources older than the ledger are noted now."""
        self.clock(scale)
        for kind, watcher in self._watchers.items():
            for document in self._store.all(kind):
                with self._store.transaction():
                    watcher(document[f"{kind}Identifier"], document)

    def clock(self, scale: float) -> None:
        """From now on, `scale` lab seconds pass in a real one; 0: none."""
        with self._store.transaction():
            note = self._store.get(KIND, CLOCK) or {"kind": CLOCK, "scales": []}
            if not note["scales"] or note["scales"][-1][1] != scale:
                note["scales"].append([timestamp(), scale])
                self._store.put(KIND, CLOCK, note)

    def show(self) -> dict[str, Any]:
        notes: dict[str, list[Document]] = {"instance": [], "cluster": [], "snapshot": [], CLOCK: []}
        for note in self._store.all(KIND):
            notes[note["kind"]].append(note)
        scales = notes[CLOCK][0]["scales"] if notes[CLOCK] else []
        return {
            "now": timestamp(),
            "scales": scales,
            "instances": notes["instance"],
            "clusters": notes["cluster"],
            "snapshots": notes["snapshot"],
        }

    def _instance(self, identifier: str, instance: Instance | None) -> None:
        """RDS instances are not noted: they belong to no cluster."""
        if instance is None:
            for note in self._store.all(KIND):
                if note["kind"] == "instance" and note["instance"] == identifier:
                    self._end(note)
            return
        cluster = self._store.get(CLUSTER, instance.get("DBClusterIdentifier") or "")
        if cluster is None:
            return
        resource = instance["DbiResourceId"]
        note = self._store.get(KIND, resource) or {
            "kind": "instance",
            "id": resource,
            "cluster": cluster["DbClusterResourceId"],
            "spans": [],
        }
        before = dict(note, spans=[dict(span) for span in note["spans"]])
        note["instance"] = identifier
        size = None if instance["DBInstanceStatus"] in NOT_BILLED else instance["DBInstanceClass"]
        spans = note["spans"]
        is_open = bool(spans) and spans[-1]["end"] is None
        if not is_open or spans[-1]["class"] != size:
            if is_open:
                spans[-1]["end"] = timestamp()
            if size is not None:
                spans.append({"start": timestamp(), "end": None, "class": size})
        if note != before:
            self._store.put(KIND, resource, note)

    def _end(self, note: Document) -> None:
        if note["spans"] and note["spans"][-1]["end"] is None:
            note["spans"][-1]["end"] = timestamp()
            self._store.put(KIND, note["id"], note)

    def _cluster(self, identifier: str, cluster: Cluster | None) -> None:
        if cluster is None:
            for note in self._store.all(KIND):
                if note["kind"] == "cluster" and note["cluster"] == identifier and note["end"] is None:
                    self._store.put(KIND, note["id"], {**note, "end": timestamp()})
            return
        resource, storage = cluster["DbClusterResourceId"], cluster.get("StorageType", "aurora")
        note = self._store.get(KIND, resource) or {
            "kind": "cluster",
            "id": resource,
            "start": timestamp(),
            "end": None,
            "storage": [],
        }
        before = dict(note, storage=list(note["storage"]))
        note.update(_of_cluster(identifier, cluster))
        if not note["storage"] or note["storage"][-1][1] != storage:
            note["storage"].append([timestamp(), storage])
        if note != before:
            self._store.put(KIND, resource, note)

    def _snapshot(self, identifier: str, snapshot: ClusterSnapshot | None) -> None:
        key = f"snapshot {identifier}"
        note = self._store.get(KIND, key)
        if snapshot is None:
            if note is not None:
                # Another cluster may have the same name later.
                kept = {**note, "id": f"{key} {note['start']}", "end": timestamp()}
                self._store.delete(KIND, key)
                self._store.put(KIND, kept["id"], kept)
            return
        if note is None and snapshot["SnapshotType"] == "manual" and snapshot["Status"] == "available":
            self._store.put(
                KIND,
                key,
                {
                    "kind": "snapshot",
                    "id": key,
                    "snapshot": identifier,
                    "cluster": snapshot["DbClusterResourceId"],
                    "start": timestamp(),
                    "end": None,
                },
            )


def _of_cluster(identifier: str, cluster: Mapping[str, Any]) -> dict[str, Any]:
    """The present data of a cluster that the ledger records."""
    return {
        "cluster": identifier,
        "retention_days": cluster["BackupRetentionPeriod"],
        "engine_version": cluster["EngineVersion"],
        "support": cluster["EngineLifecycleSupport"],
    }


# The AZs, Regions and links that are down. `lab_api/faults.py` takes them down and brings them back.


def outages(region: RegionState) -> dict[str, str]:
    """The AZs that are down, and how they failed."""
    return dict(region.store.view(REGION).get("outages", {}).get("zones", {}))


def is_out(region: RegionState, instance: Instance) -> bool:
    return instance["AvailabilityZone"] in outages(region)


def is_down(region: RegionState) -> bool:
    return region.name in down(region.regions.first)


def nodes_of(zone: str) -> list[str]:
    """The storage nodes in an AZ, as `us-west-2a`."""
    return [node for node in NODE_NAMES if node[0] == zone[-1:]]


def zone_of(region: RegionState, node: str) -> str:
    """The AZ of a storage node."""
    return f"{region.name}{node[0]}"


def down(first: RegionState) -> list[str]:
    return list(first.store.view(REGION).get("down", {}).get("regions", []))


def cuts(first: RegionState) -> list[str]:
    """The Regions that no other Region can reach."""
    return list(first.store.view(REGION).get("cut-off", {}).get("regions", []))
