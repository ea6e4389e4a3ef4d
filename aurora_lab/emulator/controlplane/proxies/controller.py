"""The controller for a Region's proxies: their pools, shared listener, targets, metrics and logs.

The listener and its threads are started, and their code is imported, only when there is a proxy.
"""

import threading
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from time import monotonic
from typing import Any, NamedTuple

from aurora_lab.common.type_aliases import Document
from aurora_lab.common.wording import one_line
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    build_token_audience,
    token_rejection_reason,
)
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.proxies.documents import (
    additional_endpoints,
    describe_proxy_endpoints,
    find_proxy_targets,
    get_proxy,
    proxy_resource_id,
    put_proxy,
)
from aurora_lab.emulator.controlplane.proxies.events import (
    CLUSTER_REMOVED,
    INSTANCE_ADDED,
    INSTANCE_REMOVED,
    PROXY_CREATED,
    emit_proxy_event,
)
from aurora_lab.emulator.controlplane.schema.documents import PROXY, Cluster, Instance, Proxy
from aurora_lab.emulator.controlplane.secrets_manager import (
    InvalidSecretError,
    SecretNotFoundError,
    read_secret_credentials,
)
from aurora_lab.emulator.controlplane.security_groups.rules import (
    instance_blocked_reason,
    proxy_blocked_reason,
    proxy_traffic_source,
)
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.metrics import StatisticSet
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.dns import Record, Target
lazy from aurora_lab.emulator.controlplane.proxies.listener import Credentials, EndpointConfig, ProxyListener
lazy from aurora_lab.emulator.controlplane.proxies.pool import ConnectionPool, PoolConfig, PoolMetrics

POLL_SECONDS = 0.5
METRICS_INTERVAL_SECONDS = 60.0
MAX_IDLE_SECONDS = 300.0
"""Lab seconds after which an unused database connection is closed."""
DEFAULT_MAX_CONNECTIONS = 100
"""PostgreSQL's default of `max_connections`, for instances whose parameters have none."""
MAX_LOG_LINES = 1000
TARGET_CACHE_SECONDS = 0.01
"""The time for which a proxy's target is cached.

Thousands of transactions a second look up the target. Without the cache, each lookup would read the store and wait for
the region's other threads. A stale entry is harmless, because an instance that loses its role closes its connections
anyway.
"""
PINNED_LOG_MESSAGE = (
    "The client session was pinned to the database connection for the remainder of the session. The proxy can't reuse "
    "this connection until the session ends. Reason: {reason} Statement: {sql}"
)


# A dataclass resolves the lazy imports in its annotations, but not those in an alias.
type _PoolConfig = PoolConfig


@dataclass(slots=True)
class CachedTarget:
    """A proxy and its target, as they were when the store's change counter was `store_version`."""

    store_version: int
    proxy: Proxy
    cluster: Cluster | None
    instances: list[Instance]
    expires_at: float
    """The monotonic time at which to check the store for changes again."""
    pool_config: _PoolConfig | None = None
    addresses: dict[bool, Sequence[Address]] = field(default_factory=dict)
    """The addresses of the readers (key True) and of the writers (key False)."""


class ProxyController(ReconcilingComponent):
    """The component for a Region's proxies. Each proxy has a connection pool, and all share one listener."""

    def __init__(self, region: RegionState) -> None:
        self._target_cache: dict[str, CachedTarget] = {}
        self._target_tracker = ProxyTargetTracker(region)
        super().__init__(region, "rds proxies", POLL_SECONDS)
        self._lock = threading.Lock()
        self._listener: ProxyListener | None = None
        self._pools: dict[str, ConnectionPool] = {}
        self._last_sampled = 0.0
        self._log_lines: deque[tuple[str, int, str]] = deque(maxlen=MAX_LOG_LINES)

    def reconcile(self) -> float | None:
        """Start the listener if needed, make new proxies available, close idle connections, and record metrics."""
        region = self.region
        proxies = region.store.all(PROXY)
        if not proxies:
            return None
        if self._ensure_listener():
            region.publish_changes()
        self._target_tracker.reconcile()
        for proxy in proxies:
            if proxy["Status"] == "creating":
                region.update_document(
                    PROXY, proxy_resource_id(proxy), lambda document: document.update({"Status": "available"})
                )
                emit_proxy_event(region, proxy, PROXY_CREATED)
            pool = self._get_pool(proxy)
            pool.loop.call_soon_threadsafe(
                pool.close_stale_connections, region.clock.to_real_seconds(MAX_IDLE_SECONDS)
            )
        if self._listener is not None:
            self._listener.close_idle_sessions()
        if monotonic() - self._last_sampled >= region.clock.to_real_seconds(METRICS_INTERVAL_SECONDS):
            self._last_sampled = monotonic()
            for proxy in proxies:
                self._record_metrics(proxy)
        return POLL_SECONDS

    @contextmanager
    def edit_proxy(self, name: str) -> Iterator[Proxy]:
        """Let an action change a proxy in a transaction. Then store it, and reconcile."""
        with self.region.store.transaction():
            proxy = get_proxy(self.region, name)
            yield proxy
            put_proxy(self.region, proxy)
        self.notify_changed()

    def notify_changed(self) -> None:
        """Clear the cache and reconcile, after the documents of proxies or their targets have changed."""
        self._target_cache.clear()
        self.region.publish_changes()
        self.wake()

    def close_deleted_endpoints(self, proxy_id: str, hosts: Sequence[str]) -> None:
        """Disconnect the clients of deleted endpoints, and close the pool of a deleted proxy.

        `proxy_id` is the proxy's resource id, or "" if only endpoints were deleted.
        """
        self.region.publish_changes()
        with self._lock:
            pool = self._pools.pop(proxy_id, None)
            listener = self._listener
        if listener is not None:
            for host in hosts:
                listener.disconnect_clients(host)
        if pool is not None:
            pool.loop.call_soon_threadsafe(pool.close)

    def close(self, stop_servers: bool) -> None:
        super().close(stop_servers)
        with self._lock:
            listener = self._listener
            pools = list(self._pools.values())
        if listener is not None:
            for pool in pools:
                pool.loop.call_soon_threadsafe(pool.close)
            listener.close()

    def backend_addresses(self) -> Sequence[Address]:
        return [self._listener.address] if self._listener is not None else []

    def dns_records(self) -> Mapping[str, Record]:
        """Return a DNS record for each proxy endpoint. All of them resolve to the listener."""
        records = {}
        for proxy in self.region.store.all(PROXY):
            name = proxy["DBProxyName"]
            is_available = proxy["Status"] == "available"
            for endpoint in (proxy, *additional_endpoints(self.region, proxy)):
                host = endpoint["Endpoint"]
                is_blocked = bool(proxy_blocked_reason(self.region, endpoint))
                targets = tuple(
                    Target(name, *address, is_blocked)
                    for address in (self.backend_addresses() if is_available else ())
                )
                records[host] = Record(host, targets, f"proxy {name} is {proxy['Status']}")
        return records

    def drain_log_lines(self) -> list[tuple[str, int, str]]:
        """Remove and return the new log lines, as (proxy name, milliseconds since the epoch, text)."""
        lines = []
        while self._log_lines:
            lines.append(self._log_lines.popleft())
        return lines

    # Client and database connections.

    def _ensure_listener(self) -> bool:
        """Start the listener unless it is running. Return whether this call started it."""
        with self._lock:
            if self._listener is not None:
                return False
            self._listener = ProxyListener(self.region.certificate, self.region.key, self._resolve_host)
            return True

    def _get_pool(self, proxy: Proxy) -> ConnectionPool:
        proxy_id = proxy_resource_id(proxy)
        with self._lock:
            if proxy_id not in self._pools:
                assert self._listener is not None
                self._pools[proxy_id] = ConnectionPool(
                    self._listener.loop,
                    lambda read_only: self._usable_addresses(proxy_id, read_only=read_only),
                    lambda: self._get_pool_config(proxy_id),
                )
            return self._pools[proxy_id]

    def _resolve_host(self, host: str) -> EndpointConfig:
        for proxy in self.region.store.all(PROXY):
            roles = {
                endpoint["Endpoint"]: endpoint["TargetRole"]
                for endpoint in describe_proxy_endpoints(self.region, proxy)
            }
            if host in roles:
                if proxy["_lab"]["target"] is None:
                    name = proxy["DBProxyName"]
                    hint = "Register a target with register-db-proxy-targets."
                    raise RefusedError("08006", f"RDS proxy {name} has no target", hint)
                read_only = roles[host] == "READ_ONLY"
                cluster, instances = find_proxy_targets(self.region, proxy)
                if read_only and (cluster is None or len(instances) < 2):
                    raise RefusedError("08006", f"RDS proxy {proxy['DBProxyName']} has no reader behind it")
                return self._build_endpoint_config(proxy, host, read_only=read_only)
        raise RefusedError("08006", f"no RDS proxy has the endpoint {host}")

    def _build_endpoint_config(self, proxy: Proxy, host: str, *, read_only: bool) -> EndpointConfig:
        proxy_id = proxy_resource_id(proxy)
        name = proxy["DBProxyName"]

        def idle_timeout_seconds() -> float:
            cached = self._get_target(proxy_id)
            return self.region.clock.to_real_seconds((cached.proxy if cached else proxy)["IdleClientTimeout"])

        def log_pinned(reason: str, sql: str) -> None:
            self._append_log_line(name, PINNED_LOG_MESSAGE.format(reason=reason, sql=one_line(sql)[:200]))

        audience = build_token_audience(self.region, lambda token_host: token_host == host)
        return EndpointConfig(
            self._get_pool(proxy),
            read_only,
            lambda user: self._find_credentials(proxy_id, user),
            lambda token, user: token_rejection_reason(token, user, audience),
            proxy["RequireTLS"],
            idle_timeout_seconds,
            log_pinned,
        )

    def _find_credentials(self, proxy_id: str, user: str) -> Credentials | None:
        proxy = self.region.store.get(PROXY, proxy_id)
        if proxy is not None:
            for auth in proxy["Auth"]:
                try:
                    name, password = read_secret_credentials(self.region, auth["SecretArn"])
                except (SecretNotFoundError, InvalidSecretError) as error:
                    self._append_log_line(proxy["DBProxyName"], f"Credentials couldn't be retrieved. {error}")
                    continue
                if name == user:
                    return Credentials(password, auth["IAMAuth"] == "REQUIRED")
        return None

    def _usable_addresses(self, proxy_id: str, *, read_only: bool) -> Sequence[Address]:
        """Return the addresses of the servers that can be used now, and resume paused ones."""
        cached = self._get_target(proxy_id)
        if cached is None:
            return []
        if (cached_addresses := cached.addresses.get(read_only)) is not None:
            return cached_addresses
        writer = cached.cluster["_lab"]["writer"] if cached.cluster is not None else None
        candidates = [
            instance
            for instance in cached.instances
            if instance["DBInstanceStatus"] == "available"
            and not instance_blocked_reason(
                self.region, instance, proxy_traffic_source(self.region, cached.proxy)
            )
            and (writer is None or (instance["DBInstanceIdentifier"] == writer) != read_only)
        ]
        addresses = [
            ("127.0.0.1", instance["_lab"]["port"])
            for instance in candidates
            if pause_state(instance) is None
            or self.region.paused_instances.request_connection(instance["DBInstanceIdentifier"])
        ]
        if not any(pause_state(instance) for instance in candidates):
            cached.addresses[read_only] = addresses
        return addresses

    def _get_target(self, proxy_id: str) -> CachedTarget | None:
        """Return a proxy and its target from the cache. Documents are read again only if the store has changed."""
        cached = self._target_cache.get(proxy_id)
        if cached is not None and monotonic() < cached.expires_at:
            return cached
        store_version = self.region.store.change_count
        expires_at = monotonic() + TARGET_CACHE_SECONDS
        if cached is None or cached.store_version != store_version:
            proxy = self.region.store.get(PROXY, proxy_id)
            if proxy is None:
                self._target_cache.pop(proxy_id, None)
                return None
            cached = self._target_cache[proxy_id] = CachedTarget(
                store_version, proxy, *find_proxy_targets(self.region, proxy), expires_at
            )
        cached.expires_at = expires_at
        cached.pool_config = None
        return cached

    def _get_pool_config(self, proxy_id: str) -> PoolConfig:
        cached = self._get_target(proxy_id)
        if cached is None:
            return PoolConfig(0, 0, 0.0, "")
        if cached.pool_config is None:
            settings = cached.proxy["_lab"]["pool"]
            instance_limits = (
                instance["_lab"].get("parameters", {}).get("max_connections", 0)
                for instance in cached.instances
            )
            max_connections = max(map(int, instance_limits), default=0) or DEFAULT_MAX_CONNECTIONS
            cached.pool_config = PoolConfig(
                max(1, max_connections * settings["MaxConnectionsPercent"] // 100),
                max_connections * settings["MaxIdleConnectionsPercent"] // 100,
                self.region.clock.to_real_seconds(settings["ConnectionBorrowTimeout"]),
                settings["InitQuery"],
            )
        return cached.pool_config

    # Metrics and logs.

    def count_clients(self, proxy: Proxy) -> int:
        listener = self._listener
        endpoints = (proxy, *additional_endpoints(self.region, proxy))
        return sum(listener.count_clients(item["Endpoint"]) for item in endpoints) if listener else 0

    def find_pool(self, proxy: Proxy) -> ConnectionPool | None:
        """Return a proxy's pool, or None if it hasn't been needed yet."""
        return self._pools.get(proxy_resource_id(proxy))

    def _append_log_line(self, proxy_name: str, line: str) -> None:
        self._log_lines.append((proxy_name, int(datetime.now(UTC).timestamp() * 1000), line))

    def _record_metrics(self, proxy: Proxy) -> None:
        pool = self._get_pool(proxy)
        pool_metrics, pool.metrics = pool.metrics, PoolMetrics()
        values: Document = {
            "ClientConnections": self.count_clients(proxy),
            "DatabaseConnections": pool.open_count,
            "DatabaseConnectionsCurrentlyBorrowed": pool.borrowed_count,
            "DatabaseConnectionsCurrentlySessionPinned": pool.pinned_count,
            "MaxDatabaseConnectionsAllowed": self._get_pool_config(proxy_resource_id(proxy)).max_connections,
            "QueryRequests": pool_metrics.queries,
        }
        dimensions = {"ProxyName": proxy["DBProxyName"]}
        for name, value in values.items():
            self.region.metrics.record(name, value, "Count", dimensions)
        latencies = [1e6 * seconds for seconds in pool_metrics.borrow_latencies]
        if latencies:
            summary = StatisticSet(sum(latencies), min(latencies), max(latencies), len(latencies))
            self.region.metrics.record(
                "DatabaseConnectionsBorrowLatency",
                summary.average,
                "Microseconds",
                dimensions,
                statistics=summary,
            )


class _TargetSnapshot(NamedTuple):
    target: str
    cluster: str | None
    instances: dict[str, str]
    """Instance names by resource id, so that a renamed instance doesn't count as a new one."""


class ProxyTargetTracker:
    """Emits events when a proxy's target instances change, and deregisters a deleted target."""

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._store_version = -1
        self._snapshots: dict[str, _TargetSnapshot] = {}

    def reconcile(self) -> None:
        store = self._region.store
        store_version = store.change_count
        if store_version == self._store_version:
            return
        self._store_version = store_version
        with store.transaction():
            for proxy in store.all(PROXY):
                self._reconcile_proxy(proxy)

    def _reconcile_proxy(self, proxy: Proxy) -> None:
        region = self._region
        proxy_id = proxy_resource_id(proxy)
        target = proxy["_lab"]["target"]
        if target is None:
            return
        cluster, instances = find_proxy_targets(region, proxy)
        current = _TargetSnapshot(
            target,
            cluster["DBClusterIdentifier"] if cluster is not None else None,
            {member["DbiResourceId"]: member["DBInstanceIdentifier"] for member in instances},
        )
        previous = self._snapshots.get(proxy_id, current)
        if previous.target != target:
            previous = current
        self._snapshots[proxy_id] = current
        for instance in previous.instances.keys() - current.instances.keys():
            emit_proxy_event(region, proxy, INSTANCE_REMOVED, previous.instances[instance])
        for _ in current.instances.keys() - previous.instances.keys():
            emit_proxy_event(region, proxy, INSTANCE_ADDED)
        if cluster is None and not instances:
            if previous.cluster is not None:
                emit_proxy_event(region, proxy, CLUSTER_REMOVED, previous.cluster)
            proxy["_lab"]["target"] = None
            put_proxy(region, proxy)


def export_proxy_logs(region: RegionState, backend: Any) -> None:
    """Send the proxies' new log lines to moto's CloudWatch Logs, in the group /aws/rds/proxy/NAME."""
    for proxy_name, timestamp_ms, line in region.component(ProxyController).drain_log_lines():
        group = f"/aws/rds/proxy/{proxy_name}"
        backend.ensure_log_group(group)
        backend.ensure_log_stream(group, "proxy")
        backend.put_log_events(group, "proxy", [{"timestamp": timestamp_ms, "message": line}])
