"""The component that provides IAM database authentication in a Region.

Connections to a PostgreSQL instance that uses it pass through an `IamAuthListener`. MySQL servers call a
`TokenValidationServer` instead. Neither module is imported until an instance needs it.
"""

import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from typing import Any

lazy import psycopg

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.iam_authentication.password_leases import PasswordLeases
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    build_token_audience,
    token_rejection_reason,
)
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Instance,
    active_server_id,
    find_cluster,
    find_instance,
    is_rds_instance,
    replica_source,
)
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database, member_clusters
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane import servers
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record, Target
lazy from aurora_lab.emulator.controlplane.iam_authentication.listener import (
    IamAuthListener,
    InstanceCallbacks,
)
lazy from aurora_lab.emulator.controlplane.iam_authentication.mysql_token_server import TokenValidationServer

REPLAY_TIMEOUT_SECONDS = 10.0
"""How long a reader may take to catch up with the writer."""
# The creator of a role gets only the ADMIN option on it, which doesn't count as membership here.
IS_IAM_MEMBER_SQL = """
WITH RECURSIVE above (role) AS (
    SELECT m.roleid FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_authid u ON u.oid = m.member
    WHERE u.rolname = %s AND (m.inherit_option OR m.set_option)
  UNION
    SELECT m.roleid FROM above JOIN pg_catalog.pg_authid r ON r.oid = above.role
    JOIN pg_catalog.pg_auth_members m ON m.member = r.oid
    -- Skip rds_superuser: it has rds_iam only in order to grant it, and its members still use passwords.
    WHERE r.rolname <> 'rds_superuser' AND (m.inherit_option OR m.set_option)
)
SELECT EXISTS (
    SELECT FROM above JOIN pg_catalog.pg_authid r ON r.oid = above.role WHERE r.rolname = 'rds_iam'
)
"""


class IamAuthentication(Component):
    """Manages a Region's IAM listeners and token servers. Thread-safe."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._lock = threading.Lock()
        self._listeners: dict[str, IamAuthListener] = {}
        self._token_servers: dict[str, TokenValidationServer] = {}
        self.password_leases = PasswordLeases(region.store)
        self._closed = False

    def redirect_dns_records(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """Return the records, with the instances that use IAM authentication repointed to their listeners."""
        instances = self.region.store.all(INSTANCE)
        self._close_stale_listeners({instance["DbiResourceId"] for instance in instances})
        self._sync_token_servers()
        listeners = {
            (instance["DBInstanceIdentifier"], instance["_lab"]["port"]): self._ensure_listener(instance)
            for instance in instances
            if self._is_enabled(instance) and not get_engine(instance).server_speaks_first
        }
        if not listeners:
            return records

        def via_listener(target: Target) -> Target:
            listener = listeners.get((target.instance, target.port))
            if listener is None:
                return target
            host, port = listener.address
            return replace(target, host=host, port=port)

        return {
            name: replace(record, targets=tuple(map(via_listener, record.targets)))
            for name, record in records.items()
        }

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - this component has no database servers
        """Close the listeners, their connections and the token servers."""
        with self._lock:
            self._closed = True
            listeners = list(self._listeners.values())
            token_servers = list(self._token_servers.values())
            self._token_servers = {}
        for listener in listeners:
            listener.close()
        for token_server in token_servers:
            token_server.close()

    def _sync_token_servers(self) -> None:
        """Start a token server for each MySQL cluster that accepts tokens. Close those of deleted clusters."""
        clusters = {
            cluster["DbClusterResourceId"]: cluster for cluster in self.region.store.view(CLUSTER).values()
        }
        with self._lock:
            for resource_id in set(self._token_servers) - set(clusters):
                self._token_servers.pop(resource_id).close()
            for resource_id, cluster in clusters.items():
                is_needed = (
                    cluster["IAMDatabaseAuthenticationEnabled"] and get_engine(cluster).server_speaks_first
                )
                if is_needed and resource_id not in self._token_servers and not self._closed:
                    folder = self.region.home.data / "clusters" / resource_id.lower()
                    with suppress(OSError):  # the volume may be missing; the next change retries
                        self._token_servers[resource_id] = TokenValidationServer(
                            folder, partial(self._mysql_rejection_reason, resource_id)
                        )

    def _mysql_rejection_reason(self, resource_id: str, token: str, user: str) -> str:
        cluster = find_cluster(self.region.store, resource_id)
        if cluster is None or not cluster["IAMDatabaseAuthenticationEnabled"]:
            return "IAM database authentication is not enabled."
        return self._token_rejection_reason(resource_id, cluster["DBClusterIdentifier"], token, user)

    def _close_stale_listeners(self, existing_ids: set[str]) -> None:
        """Close the listeners of deleted instances."""
        with self._lock:
            stale = [self._listeners.pop(resource_id) for resource_id in set(self._listeners) - existing_ids]
        for listener in stale:
            listener.close()

    def _is_enabled(self, instance: Instance) -> bool:
        database = (
            instance
            if is_rds_instance(instance)
            else self.region.store.view(CLUSTER).get(instance["DBClusterIdentifier"])
        )
        return database is not None and database["IAMDatabaseAuthenticationEnabled"]

    def _ensure_listener(self, instance: Instance) -> IamAuthListener:
        """Return the instance's listener, and start it if necessary.

        The listener keeps running when IAM authentication is disabled, so that its open connections survive.
        """
        resource_id = instance["DbiResourceId"]
        with self._lock:
            if resource_id not in self._listeners:
                callbacks = InstanceCallbacks(
                    partial(self._server_address, resource_id),
                    partial(self._needs_token, resource_id),
                    partial(self._instance_rejection_reason, resource_id),
                    partial(self._lease_password, resource_id),
                    partial(self._log_refusal, resource_id),
                )
                name = instance["DBInstanceIdentifier"]
                listener = IamAuthListener(name, self.region.certificate, self.region.key, callbacks)
                if self._closed:
                    listener.close()
                self._listeners[resource_id] = listener
            return self._listeners[resource_id]

    def _require_instance(self, resource_id: str) -> Instance:
        """Return the instance. Raise RefusedError if it was deleted."""
        if (instance := find_instance(self.region.store, resource_id)) is None:
            raise _unavailable_error("the DB instance was deleted")
        return instance

    def _server_address(self, resource_id: str) -> Address:
        return "127.0.0.1", self._require_instance(resource_id)["_lab"]["port"]

    def _instance_rejection_reason(self, resource_id: str, token: str, user: str) -> str:
        instance = self._require_instance(resource_id)
        reason = self._token_rejection_reason(resource_id, instance.get("DBClusterIdentifier"), token, user)
        if not self._has_gateway(instance):
            return reason
        with _translate_errors():
            if reason or self._is_iam_member(instance, user):
                return reason
        return (
            f"The internet access gateway admits only members of rds_iam, and {user} isn't one. GRANT rds_iam to the "
            "user. For the master user, call ModifyDBCluster with MasterUserAuthenticationType iam-db-auth."
        )

    def _has_gateway(self, instance: Instance) -> bool:
        cluster = self.region.store.view(CLUSTER).get(instance.get("DBClusterIdentifier", ""))
        return cluster is not None and bool(cluster.get("InternetAccessGatewayEnabled"))

    def _token_rejection_reason(self, resource_id: str, cluster_id: str | None, token: str, user: str) -> str:
        instance_names = {
            item["DBInstanceIdentifier"]
            for item in self.region.store.all(INSTANCE)
            if item["DbiResourceId"] == resource_id
            or (cluster_id and item.get("DBClusterIdentifier") == cluster_id)
        }

        def accepts_host(host: str) -> bool:
            record = self.region.dns_zone.find_record(host)
            return record is not None and any(target.instance in instance_names for target in record.targets)

        return token_rejection_reason(token, user, build_token_audience(self.region, accepts_host))

    def _log_refusal(self, resource_id: str, user: str, database: str, message: str) -> None:
        """Write the line that PostgreSQL would have logged if it had checked the token itself."""
        instance = self._require_instance(resource_id)
        layout = instance_controller(self.region, instance).plane.layout
        timestamp = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
        line = f"{timestamp}:127.0.0.1:{user}@{database}:[{os.getpid()}]:FATAL:  {message}\n"
        with (
            suppress(OSError),
            layout.server_log(active_server_id(instance).lower()).open("a", encoding="utf-8") as file,
        ):
            file.write(" ".join(line.splitlines()) + "\n")

    def _needs_token(self, resource_id: str, user: str) -> bool:
        instance = self._require_instance(resource_id)
        if self._has_gateway(instance):
            return True
        with _translate_errors():
            # Endpoints still resolve to the listener for a moment after IAM authentication is disabled.
            if self._is_enabled(instance) and self._is_iam_member(instance, user):
                return True
            if (source := self._find_role_source(instance)) is not None:
                source.leases.restore_after_crash(source.group_id, user, source.connect)
        return False

    def _is_iam_member(self, instance: Instance, user: str) -> bool:
        with _connect_as_admin(self.region, instance) as connection:
            row = connection.execute(IS_IAM_MEMBER_SQL, (user,)).fetchone()
        return row is not None and bool(row[0])

    @contextmanager
    def _lease_password(self, resource_id: str, user: str) -> Iterator[str]:
        source = self._require_role_source(resource_id)
        with (
            _translate_errors(),
            source.leases.lease_password(
                source.group_id, user, lambda: self._require_role_source(resource_id).connect()
            ) as password,
        ):
            if (source := self._require_role_source(resource_id)).writer["DbiResourceId"] != resource_id:
                self._wait_for_replay(resource_id, source)
            yield password

    def _wait_for_replay(self, resource_id: str, source: _RoleSource) -> None:
        """Wait until a reader has replayed the writer's current WAL. Raise RefusedError."""
        with source.connect() as connection:
            (lsn,) = connection.execute(
                servers.build_end_of_wal_query(connection.info.server_version // 10_000)
            ).fetchone() or ("0/0",)
        replayed_sql = "SELECT pg_last_wal_replay_lsn() >= %s::pg_lsn"
        with _connect_as_admin(self.region, self._require_instance(resource_id)) as connection:
            if not wait_until(
                lambda: connection.execute(replayed_sql, (lsn,)).fetchone() == (True,),
                REPLAY_TIMEOUT_SECONDS,
                0.01,
            ):
                raise _unavailable_error("the reader is too far behind its writer")

    def _find_role_source(self, instance: Instance) -> _RoleSource | None:
        """Follow replication upstream: from a replica cluster to its source, or from a secondary to its primary."""
        region = self.region
        cluster = region.store.get(CLUSTER, instance.get("DBClusterIdentifier", ""))
        if cluster is None:
            return _rds_role_source(region, instance)
        if (replica := cluster["_lab"].get("replica")) and not cluster["_lab"]["writer"]:
            upstream = find_instance(region.store, replica["source"])
            return _rds_role_source(region, upstream) if upstream is not None else None
        if (global_database := find_global_database(region, cluster)) is not None:
            region, cluster = member_clusters(region, global_database)[0]
        writer = find_writer(region.store, cluster)
        return _RoleSource(region, writer, cluster["DbClusterResourceId"]) if writer is not None else None

    def _require_role_source(self, resource_id: str) -> _RoleSource:
        source = self._find_role_source(self._require_instance(resource_id))
        if source is None:
            raise _unavailable_error(
                "the lab can check a token only while there is a writer to replicate from"
            )
        return source


@dataclass(frozen=True, slots=True)
class _RoleSource:
    """The writer on which an instance's roles can be changed."""

    region: RegionState
    writer: Instance
    group_id: str
    """The id of its cluster or replication group."""

    @property
    def leases(self) -> PasswordLeases:
        return self.region.component(IamAuthentication).password_leases

    def connect(self) -> psycopg.Connection[Any]:
        return _connect_as_admin(self.region, self.writer)


def _rds_role_source(region: RegionState, instance: Instance) -> _RoleSource:
    while (upstream := region.store.get(INSTANCE, replica_source(instance) or "")) is not None:
        instance = upstream
    return _RoleSource(region, instance, instance["_lab"]["plane"])


def _connect_as_admin(region: RegionState, instance: Instance) -> psycopg.Connection[Any]:
    return instance_controller(region, instance).plane.connect(active_server_id(instance))


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Turn errors on the admin connection into a RefusedError for the client."""
    try:
        yield
    except (ClusterError, psycopg.Error) as error:
        raise _unavailable_error(str(error).strip().splitlines()[0]) from error


def _unavailable_error(reason: str) -> RefusedError:
    return RefusedError("57P03", "the DB instance is not accepting connections", reason)
