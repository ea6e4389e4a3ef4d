"""The proxies of a Region: each has a pool of connections, and all share one front door.

Without a proxy there is no thread and no door, and none of their code is loaded.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from time import monotonic
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    build_token_audience,
    token_rejection_reason,
)
from aurora_lab.emulator.controlplane.managed_passwords import BadSecretError, NoSecretError, login_in
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.proxies.documents import (
    CLUSTER_GONE,
    CREATED,
    INSTANCE_ADDED,
    INSTANCE_GONE,
    behind,
    endpoints_of,
    key_of,
    put_proxy,
    tell,
    unite_copies,
)
from aurora_lab.emulator.controlplane.resources.documents import PROXY, Cluster, Instance, Proxy
from aurora_lab.emulator.controlplane.security_groups.rules import (
    PROGRAMS,
    from_proxy,
    known_groups,
    why_closed,
    why_not_reached,
)
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.dns import Record, Target

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.proxies.door import Credentials, Entrance, ProxyDoor
    from aurora_lab.emulator.controlplane.proxies.pool import Limits, Pool


PORT = 5432
"""The port for the clients of proxies."""
LOOK_SECONDS = 0.5
SAMPLE_SECONDS = 60.0
IDLE_SECONDS = 300.0
"""How long a connection may stay unused, on the lab clock."""
MAX_CONNECTIONS = 100
"""PostgreSQL's default of `max_connections`, for instances whose parameters have none."""
LINES_KEPT = 1000
KNOWN_SECONDS = 0.01
"""How long a proxy's target is remembered: thousands of transactions a second need it, and would wait for the
region's other threads. An instance that loses its role ends its connections in any case."""
PINNED = (
    "The client session was pinned to the database connection for the remainder of the session. The proxy can't reuse "
    "this connection until the session ends. Reason: {reason} Statement: {sql}"
)


@dataclass(slots=True)
class Behind:
    """A proxy and its target, as of the document changes counted here."""

    changes: int
    proxy: Proxy
    cluster: Cluster | None
    instances: list[Instance]
    until: float
    """When to check for changes again."""
    limits: Limits | None = None
    addresses: dict[bool, Sequence[Address]] = field(default_factory=dict)
    """The addresses of the read-only servers (True) and of the writers."""


class Proxies(WatchingPart):
    actions: ClassVar[Sequence[str]] = (
        "aurora_lab.emulator.controlplane.proxies.actions:ProxyActions",
        "aurora_lab.emulator.controlplane.proxies.actions:TargetActions",
    )
    before_moto: ClassVar[Mapping[str, str]] = {
        "logs": "aurora_lab.emulator.controlplane.proxies.keeper:write_lines"
    }

    def __init__(self, region: RegionState) -> None:
        unite_copies(region)
        self._known: dict[str, Behind] = {}
        self._tracked = Tracked(region)
        super().__init__(region, "rds proxies", LOOK_SECONDS)
        self._lock = threading.Lock()
        self._door: ProxyDoor | None = None
        self._pools: dict[str, Pool] = {}
        self._sampled = 0.0
        self._lines: deque[tuple[str, int, str]] = deque(maxlen=LINES_KEPT)

    def look(self) -> float | None:
        """Open the door for a first proxy, close unused connections, and record the metrics."""
        region = self.region
        proxies = region.store.all(PROXY)
        if not proxies:
            return None
        if self._open_door():
            region.publish_changes()
        self._tracked.look()
        for proxy in proxies:
            if proxy["Status"] == "creating":
                region.update(PROXY, key_of(proxy), lambda item: item.update({"Status": "available"}))
                tell(region, proxy, CREATED)
            pool = self._pool(proxy)
            pool.loop.call_soon_threadsafe(pool.tidy, region.clock.real(IDLE_SECONDS))
        if self._door is not None:
            self._door.end_idle()
        if monotonic() - self._sampled >= region.clock.real(SAMPLE_SECONDS):
            self._sampled = monotonic()
            for proxy in proxies:
                self._sample(proxy)
        return LOOK_SECONDS

    def changed(self) -> None:
        """Called when documents of proxies or their targets have changed."""
        self._known.clear()
        self.region.publish_changes()
        self.wake()

    def forget(self, proxy: str, hosts: Sequence[str]) -> None:
        """Called when a proxy (by its resource id) or some of its endpoints are gone."""
        self.region.publish_changes()
        with self._lock:
            pool, door = self._pools.pop(proxy, None), self._door
        if door is not None:
            for host in hosts:
                door.disconnect_clients(host)
        if pool is not None:
            pool.loop.call_soon_threadsafe(pool.close)

    def close(self, stop_servers: bool) -> None:
        super().close(stop_servers)
        with self._lock:
            door, pools = self._door, list(self._pools.values())
        if door is not None:
            for pool in pools:
                pool.loop.call_soon_threadsafe(pool.close)
            door.close()

    def backends(self) -> Sequence[Address]:
        return [self._door.address] if self._door is not None else []

    def records(self) -> Mapping[str, Record]:
        """The endpoints of all proxies: each leads to the door."""
        found, groups = {}, known_groups(self.region)
        for proxy in self.region.store.all(PROXY):
            name, up = proxy["DBProxyName"], proxy["Status"] == "available"
            for endpoint in (proxy, *endpoints_of(self.region, proxy)):
                host = endpoint["Endpoint"]
                drops = bool(why_closed(groups, endpoint["VpcSecurityGroupIds"], PORT, PROGRAMS))
                targets = tuple(Target(name, *address, drops) for address in (self.backends() if up else ()))
                found[host] = Record(host, targets, f"proxy {name} is {proxy['Status']}")
        return found

    def log_lines(self) -> list[tuple[str, int, str]]:
        """The new lines for CloudWatch Logs: the proxy's name, milliseconds since the epoch, the text."""
        found = []
        while self._lines:
            found.append(self._lines.popleft())
        return found

    # For connections.

    def _open_door(self) -> bool:
        """Open the door. Returns whether it was closed before."""
        with self._lock:
            if self._door is not None:
                return False
            # Imported here, because a region without a proxy doesn't need it.
            from aurora_lab.emulator.controlplane.proxies.door import ProxyDoor  # noqa: PLC0415

            self._door = ProxyDoor(self.region.certificate, self.region.key, self._entrance)
            return True

    def _pool(self, proxy: Proxy) -> Pool:
        from aurora_lab.emulator.controlplane.proxies.pool import Pool  # noqa: PLC0415 - see above

        key = key_of(proxy)
        with self._lock:
            if key not in self._pools:
                assert self._door is not None
                self._pools[key] = Pool(
                    self._door.loop,
                    lambda read_only: self._addresses(key, read_only=read_only),
                    lambda: self._limits(key),
                )
            return self._pools[key]

    def _entrance(self, host: str) -> Entrance:
        for proxy in self.region.store.all(PROXY):
            roles = {proxy["Endpoint"]: "READ_WRITE"}
            roles |= {item["Endpoint"]: item["TargetRole"] for item in endpoints_of(self.region, proxy)}
            if host in roles:
                if proxy["_lab"]["target"] is None:
                    name, hint = proxy["DBProxyName"], "Register one: register-db-proxy-targets."
                    raise RefusedError("08006", f"RDS proxy {name} has no target", hint)
                read_only = roles[host] == "READ_ONLY"
                cluster, instances = behind(self.region, proxy)
                if read_only and (cluster is None or len(instances) < 2):
                    raise RefusedError("08006", f"RDS proxy {proxy['DBProxyName']} has no reader behind it")
                return self._entrance_of(proxy, host, read_only=read_only)
        raise RefusedError("08006", f"no RDS proxy has the endpoint {host}")

    def _entrance_of(self, proxy: Proxy, host: str, *, read_only: bool) -> Entrance:
        from aurora_lab.emulator.controlplane.proxies.door import Entrance  # noqa: PLC0415 - see above

        key, name = key_of(proxy), proxy["DBProxyName"]

        def idle_seconds() -> float:
            now = self._behind(key)
            return self.region.clock.real((now.proxy if now else proxy)["IdleClientTimeout"])

        def pinned(reason: str, sql: str) -> None:
            self._log(name, PINNED.format(reason=reason, sql=" ".join(sql.split())[:200]))

        place = build_token_audience(self.region, lambda named: named == host)
        return Entrance(
            self._pool(proxy),
            read_only,
            lambda user: self._credentials(key, user),
            lambda token, user: token_rejection_reason(token, user, place),
            proxy["RequireTLS"],
            idle_seconds,
            pinned,
        )

    def _credentials(self, key: str, user: str) -> Credentials | None:
        from aurora_lab.emulator.controlplane.proxies.door import Credentials  # noqa: PLC0415 - see above

        proxy = self.region.store.get(PROXY, key)
        for each in proxy["Auth"] if proxy is not None else ():
            try:
                name, password = login_in(self.region, each["SecretArn"])
            except (NoSecretError, BadSecretError) as error:
                self._log(
                    proxy["DBProxyName"] if proxy else "", f"Credentials couldn't be retrieved. {error}"
                )
                continue
            if name == user:
                return Credentials(password, each["IAMAuth"] == "REQUIRED")
        return None

    def _addresses(self, key: str, *, read_only: bool) -> Sequence[Address]:
        """The addresses of servers that can be used now. A paused one is woken."""
        now = self._behind(key)
        if now is None:
            return []
        if (known := now.addresses.get(read_only)) is not None:
            return known
        writer = now.cluster["_lab"]["writer"] if now.cluster is not None else None
        there = [
            item
            for item in now.instances
            if item["DBInstanceStatus"] == "available"
            and not why_not_reached(self.region, item, from_proxy(now.proxy))
            and (writer is None or (item["DBInstanceIdentifier"] == writer) != read_only)
        ]
        found = [
            ("127.0.0.1", item["_lab"]["port"])
            for item in there
            if pause_state(item) is None or self.region.sleepers.ready(item["DBInstanceIdentifier"])
        ]
        if not any(pause_state(item) for item in there):
            now.addresses[read_only] = found
        return found

    def _behind(self, key: str) -> Behind | None:
        """A proxy and its target. Documents are read again only after changes."""
        found = self._known.get(key)
        if found is not None and monotonic() < found.until:
            return found
        changes, until = self.region.store.changes, monotonic() + KNOWN_SECONDS
        if found is None or found.changes != changes:
            proxy = self.region.store.get(PROXY, key)
            if proxy is None:
                self._known.pop(key, None)
                return None
            found = self._known[key] = Behind(changes, proxy, *behind(self.region, proxy), until)
        found.until, found.limits = until, None
        return found

    def _limits(self, key: str) -> Limits:
        from aurora_lab.emulator.controlplane.proxies.pool import Limits  # noqa: PLC0415 - see above

        now = self._behind(key)
        if now is None:
            return Limits(0, 0, 0.0, "")
        if now.limits is None:
            pool = now.proxy["_lab"]["pool"]
            connections = (
                item["_lab"].get("parameters", {}).get("max_connections", 0) for item in now.instances
            )
            most = max([*(int(each) for each in connections), 0]) or MAX_CONNECTIONS
            now.limits = Limits(
                max(1, most * pool["MaxConnectionsPercent"] // 100),
                most * pool["MaxIdleConnectionsPercent"] // 100,
                self.region.clock.real(pool["ConnectionBorrowTimeout"]),
                pool["InitQuery"],
            )
        return now.limits

    # Metrics and logs.

    def _log(self, proxy: str, line: str) -> None:
        self._lines.append((proxy, int(datetime.now(UTC).timestamp() * 1000), line))

    def _sample(self, proxy: Proxy) -> None:
        from aurora_lab.emulator.controlplane.proxies.pool import Counters  # noqa: PLC0415 - see above

        pool, door = self._pool(proxy), self._door
        counted, pool.counters = pool.counters, Counters()
        hosts = [proxy["Endpoint"], *(item["Endpoint"] for item in endpoints_of(self.region, proxy))]
        clients = sum(door.count_clients(host) for host in hosts) if door is not None else 0
        values: dict[str, Any] = {
            "ClientConnections": clients,
            "DatabaseConnections": pool.open,
            "DatabaseConnectionsCurrentlyBorrowed": pool.lent,
            "DatabaseConnectionsCurrentlySessionPinned": pool.pinned,
            "MaxDatabaseConnectionsAllowed": self._limits(key_of(proxy)).most,
            "QueryRequests": counted.queries,
        }
        about = {"ProxyName": proxy["DBProxyName"]}
        for name, value in values.items():
            self.region.metrics.note(name, value, "Count", about)
        if counted.borrowed:
            waited = 1e6 * sum(counted.borrowed) / len(counted.borrowed)
            self.region.metrics.note("DatabaseConnectionsBorrowLatency", waited, "Microseconds", about)


# Watches the proxies' targets: adds RDS's events, and removes a deleted database from its proxy.


class _Seen(NamedTuple):
    target: str
    cluster: str | None
    instances: dict[str, str]
    """Names by resource id: a renamed instance is not a new one."""


class Tracked:
    """The databases behind each proxy, as of the last check."""

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._changes = -1
        self._seen: dict[str, _Seen] = {}

    def look(self) -> None:
        store = self._region.store
        changes = store.changes
        if changes == self._changes:
            return
        self._changes = changes
        with store.transaction():
            for proxy in store.all(PROXY):
                self._look_at(proxy)

    def _look_at(self, proxy: Proxy) -> None:
        region, key, target = self._region, key_of(proxy), proxy["_lab"]["target"]
        if target is None:
            return
        cluster, instances = behind(region, proxy)
        now = _Seen(
            target,
            cluster["DBClusterIdentifier"] if cluster is not None else None,
            {item["DbiResourceId"]: item["DBInstanceIdentifier"] for item in instances},
        )
        before = self._seen.get(key, now)
        if before.target != target:
            before = now
        self._seen[key] = now
        for instance in before.instances.keys() - now.instances.keys():
            tell(region, proxy, INSTANCE_GONE, before.instances[instance])
        for _ in now.instances.keys() - before.instances.keys():
            tell(region, proxy, INSTANCE_ADDED)
        if cluster is None and not instances:
            if before.cluster is not None:
                tell(region, proxy, CLUSTER_GONE, before.cluster)
            proxy["_lab"]["target"] = None
            put_proxy(region, proxy)


# The proxies' log lines in CloudWatch Logs, in the group /aws/rds/proxy/NAME.


def write_lines(region: RegionState, backend: Any) -> None:
    """Add the proxies' new log lines to moto's CloudWatch Logs."""
    for proxy, at, line in region.part(Proxies).log_lines():
        group = f"/aws/rds/proxy/{proxy}"
        backend.ensure_log_group(group)
        backend.ensure_log_stream(group, "proxy")
        backend.put_log_events(group, "proxy", [{"timestamp": at, "message": line}])
