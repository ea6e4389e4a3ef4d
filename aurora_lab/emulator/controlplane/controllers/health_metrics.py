"""Computes an instance's metrics of memory, storage and vacuum. The manual's page on monitoring defines them."""

from collections.abc import Iterator
from time import time

from aurora_lab.emulator.controlplane.parameters.effects import instance_host_spec
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.dataplane.types import Measurement

GIB = 1 << 30
LOCAL_STORAGE_PER_MEMORY = 2
"""An Aurora PostgreSQL instance has about twice its memory as local storage (FACTS 21.6)."""
NOT_IN_USE = -1
"""What AWS reports while there is no replication slot, or no WAL is kept."""


def compute_health_metrics(
    cluster: Cluster | None, instance: Instance, before: Measurement, now: Measurement
) -> Iterator[tuple[str, float, str]]:
    """Yield the name, value and unit of each metric. `before` is the measurement of the previous sample."""
    if (health := now.health) is None:
        return
    memory = instance_host_spec(cluster, instance).memory_bytes
    yield "FreeableMemory", max(0, memory - now.memory), "Bytes"
    if health.transaction_id_age is not None:
        yield "MaximumUsedTransactionIDs", health.transaction_id_age, "Count"
        yield "OldestReplicationSlotLag", _or_not_in_use(health.slot_lag_bytes), "Bytes"
        if cluster is None or not now.in_recovery:  # Aurora's readers have no WAL of their own.
            yield "TransactionLogsDiskUsage", _or_not_in_use(health.wal_bytes), "Bytes"
    if cluster is None:
        used = sum(filter(None, (health.data_bytes, health.wal_bytes, health.temp_file_bytes)))
        yield "FreeStorageSpace", max(0, instance["AllocatedStorage"] * GIB - used), "Bytes"
        if now.lag_ms is not None:
            yield "ReplicaLag", now.lag_ms // 1000, "Seconds"
        return
    yield "EngineUptime", max(0, int(time() - health.started_at)), "Seconds"
    yield "BufferCacheHitRatio", _cache_hit_percent(before, now), "Percent"
    if health.temp_file_bytes is not None:
        yield "FreeLocalStorage", max(0, LOCAL_STORAGE_PER_MEMORY * memory - health.temp_file_bytes), "Bytes"
    if health.history_length is not None:
        yield "RollbackSegmentHistoryListLength", health.history_length, "Count"
    if health.blocked_transactions is not None:
        yield "BlockedTransactions", health.blocked_transactions, "Count/Second"


def _or_not_in_use(value: int | None) -> int:
    return NOT_IN_USE if value is None else value


def _cache_hit_percent(before: Measurement, now: Measurement) -> float:
    """Return 100 if no page was read, or if a restart has reset the counters."""
    reads = now.pages_read - before.pages_read
    hits = now.health.cache_hits - before.health.cache_hits if now.health and before.health else -1
    return 100 * hits / (hits + reads) if reads > 0 and hits >= 0 else 100.0
