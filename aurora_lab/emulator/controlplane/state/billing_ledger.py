"""Records billable usage as it happens, so that deleted resources are billed too.

    resource         what is recorded
    instance         a time span for each class it has had, from `available` on; none while stopped or deleted
    cluster          each change of storage type, Database Insights and proxies; retention, creation and deletion
    manual snapshot  creation and deletion
    lab clock        each change of the scale, which is 0 while the region is stopped

Each entry is written in the transaction that causes it, so it survives a kill of the region. Times are real, and are
converted to lab time when the bill is computed. After a kill, the time until the next start counts as running.
"""

from typing import Final

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    INSTANCE,
    PROXY,
    Cluster,
    ClusterSnapshot,
    Instance,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

LEDGER_ENTRY: Final = Kind[Document]("Ledger")
CLOCK_ENTRY = "clock"
UNBILLED_STATUSES = KEY_INACCESSIBLE_STATUSES | {"creating", "stopped", "deleting", "failed"}
"""Instances aren't billed in these statuses, because they can't be used. FACTS doesn't say what AWS charges for
`creating`.
"""


class BillingLedger:
    """Records billable usage whenever a region's documents change. Thread-safe."""

    def __init__(self, store: Store) -> None:
        self._store = store
        store.set_write_hook(CLUSTER, self._record_cluster)
        store.set_write_hook(INSTANCE, self._record_instance)
        store.set_write_hook(CLUSTER_SNAPSHOT, self._record_snapshot)
        store.set_write_hook(PROXY, self._record_proxies)

    def record_clock_scale(self, scale: float) -> None:
        """Record that `scale` lab seconds pass per real second from now on. 0 stops the clock."""
        with self._store.transaction():
            entry = self._store.get(LEDGER_ENTRY, CLOCK_ENTRY) or {"kind": CLOCK_ENTRY, "scales": []}
            if not entry["scales"] or entry["scales"][-1][1] != scale:
                entry["scales"].append([iso_timestamp(), scale])
                self._store.put(LEDGER_ENTRY, CLOCK_ENTRY, entry)

    def export(self) -> Document:
        """Return all entries by kind, with the clock's scales and the current time."""
        entries: dict[str, list[Document]] = {"instance": [], "cluster": [], "snapshot": [], CLOCK_ENTRY: []}
        for entry in self._store.all(LEDGER_ENTRY):
            entries[entry["kind"]].append(entry)
        scales = entries[CLOCK_ENTRY][0]["scales"] if entries[CLOCK_ENTRY] else []
        return {
            "now": iso_timestamp(),
            "scales": scales,
            "instances": entries["instance"],
            "clusters": entries["cluster"],
            "snapshots": entries["snapshot"],
        }

    def _record_instance(self, identifier: str, instance: Instance | None) -> None:
        """Open or close an Aurora instance's span. RDS instances belong to no cluster and aren't recorded."""
        if instance is None:
            for entry in self._store.all(LEDGER_ENTRY):
                if entry["kind"] == "instance" and entry["instance"] == identifier:
                    self._close_span(entry)
            return
        cluster = self._store.get(CLUSTER, instance.get("DBClusterIdentifier") or "")
        if cluster is None:
            return
        resource = instance["DbiResourceId"]
        entry = self._store.get(LEDGER_ENTRY, resource) or {
            "kind": "instance",
            "id": resource,
            "cluster": cluster["DbClusterResourceId"],
            "spans": [],
        }
        before = dict(entry, spans=[dict(span) for span in entry["spans"]])
        entry["instance"] = identifier
        billed_class = (
            None if instance["DBInstanceStatus"] in UNBILLED_STATUSES else instance["DBInstanceClass"]
        )
        spans = entry["spans"]
        is_open = bool(spans) and spans[-1]["end"] is None
        if not is_open or spans[-1]["class"] != billed_class:
            if is_open:
                spans[-1]["end"] = iso_timestamp()
            if billed_class is not None:
                spans.append({"start": iso_timestamp(), "end": None, "class": billed_class})
        if entry != before:
            self._store.put(LEDGER_ENTRY, resource, entry)

    def _close_span(self, entry: Document) -> None:
        if entry["spans"] and entry["spans"][-1]["end"] is None:
            entry["spans"][-1]["end"] = iso_timestamp()
            self._store.put(LEDGER_ENTRY, entry["id"], entry)

    def _record_cluster(self, identifier: str, cluster: Cluster | None) -> None:
        if cluster is None:
            for entry in self._store.all(LEDGER_ENTRY):
                if entry["kind"] == "cluster" and entry["cluster"] == identifier and entry["end"] is None:
                    self._store.put(LEDGER_ENTRY, entry["id"], {**entry, "end": iso_timestamp()})
            return
        resource = cluster["DbClusterResourceId"]
        entry = self._store.get(LEDGER_ENTRY, resource) or {
            "kind": "cluster",
            "id": resource,
            "start": iso_timestamp(),
            "end": None,
        }
        before = dict(entry)
        entry.update(
            cluster=identifier,
            retention_days=cluster["BackupRetentionPeriod"],
            engine_version=cluster["EngineVersion"],
            support=cluster["EngineLifecycleSupport"],
        )
        for name, value in {
            "storage": cluster.get("StorageType", "aurora"),
            "insights": cluster.get("DatabaseInsightsMode") == "advanced",
            "proxies": sum(proxy["_lab"]["target"] == resource for proxy in self._store.all(PROXY)),
        }.items():
            # A setting has no history until it is first on.
            history = entry.get(name, [])
            if value != (history[-1][1] if history else 0):
                entry[name] = [*history, [iso_timestamp(), value]]
        if entry != before:
            self._store.put(LEDGER_ENTRY, resource, entry)

    def _record_proxies(self, *_: object) -> None:
        for cluster in self._store.all(CLUSTER):
            self._record_cluster(cluster["DBClusterIdentifier"], cluster)

    def _record_snapshot(self, identifier: str, snapshot: ClusterSnapshot | None) -> None:
        key = f"snapshot {identifier}"
        entry = self._store.get(LEDGER_ENTRY, key)
        if snapshot is None:
            if entry is not None:
                # Free the key, because the name may be used again.
                closed = {**entry, "id": f"{key} {entry['start']}", "end": iso_timestamp()}
                self._store.delete(LEDGER_ENTRY, key)
                self._store.put(LEDGER_ENTRY, closed["id"], closed)
            return
        if entry is None and snapshot["SnapshotType"] == "manual" and snapshot["Status"] == "available":
            self._store.put(
                LEDGER_ENTRY,
                key,
                {
                    "kind": "snapshot",
                    "id": key,
                    "snapshot": identifier,
                    "cluster": snapshot["DbClusterResourceId"],
                    "start": iso_timestamp(),
                    "end": None,
                },
            )
