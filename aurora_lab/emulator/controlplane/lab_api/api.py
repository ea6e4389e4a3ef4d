"""The lab API: JSON routes under `/_lab/` for the CLI and the lessons, served next to AWS's APIs."""

import hmac
import json
import logging
import os
import threading
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, replace
from functools import cached_property
from typing import Any
from urllib.parse import parse_qsl, unquote

import psutil
lazy import psycopg

from aurora_lab.common.disk import disk_full_message, is_disk_full_error
from aurora_lab.common.home import TOKEN_HEADER, derive_fault_key, derive_undo_key
from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    HttpResponse,
    read_request_body,
    read_request_head,
    send_response,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.autoscaling.activities import scale_out_cooldowns
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.replica_lag import (
    ReplicaLagError,
    get_replica_lag_ms,
    set_replica_lag,
)
from aurora_lab.emulator.controlplane.controllers.failures import all_failure_causes
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry, instance_controller
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.global_databases.links import (
    GlobalLagError,
    get_global_lag_ms,
    set_global_lag,
)
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import expire_tokens
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError, require_instance, unknown_region_error
from aurora_lab.emulator.controlplane.lab_api.status import (
    DirectMetrics,
    explain_blocked_instances,
    list_roles,
    summarize_clusters,
    summarize_rds_instances,
)
from aurora_lab.emulator.controlplane.release import recorded_releases
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    PROXY,
    PROXY_ENDPOINT,
    Cluster,
    Instance,
    active_server_id,
)
from aurora_lab.emulator.controlplane.security_groups.rules import (
    find_blocked_instances,
    proxy_blocked_reason,
)
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.outages import list_spared_instances, zone_outages
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
lazy from aurora_lab.emulator.controlplane.lab_api import active_faults
lazy from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
lazy from aurora_lab.emulator.controlplane.lab_api.live_view import LiveView

log = logging.getLogger(__name__)

MAX_BODY_BYTES = 1 << 20
MAX_LAST_EVENTS = 201
"""One more than the console shows, which tells it that there are older ones."""
JSON_TYPES = (str, int, float, type(None), list, dict)


class LabApi:
    """The WSGI application of the lab API. GET requests need no token; all others need the region's token."""

    def __init__(
        self,
        region: RegionState,
        runtime_reason: str,
        version: Callable[[], str],
        stop: Callable[[], None],
        find_region_api: Callable[[str], LabApi | None] = lambda _region: None,
        *,
        lab_routes: Mapping[str, Callable[[Document], Any]] | None = None,
    ) -> None:
        """`find_region_api` returns the LabApi of another AWS Region, for `?region=NAME`.

        `lab_routes` are further POST routes, which concern all Regions.
        """
        self._lab_routes = lab_routes or {}
        self._region = region
        self._find_region_api = find_region_api
        self._runtime_reason = runtime_reason
        self._get_version = version
        self._request_stop = stop

    @cached_property
    def _get_live_state(self) -> Callable[[], Document]:
        return LiveView(self._region).snapshot

    def __call__(self, environ: Document, start_response: Callable[..., Any]) -> Iterable[bytes]:
        request = read_request_head(environ)
        try:
            status, payload = self._answer(replace(request, body=read_request_body(environ, MAX_BODY_BYTES)))
        except (LabError, ReplicaLagError, GlobalLagError) as error:
            status = 400
            payload = {"error": str(error)}
        except (RuntimeUnavailableError, ServerStartError, ToolError) as error:
            # For example, the container engine has stopped. The message says what to do.
            log.warning("a lab API request failed: %s", error)
            status = 500
            payload = {"error": str(error)}
        except AwsError as error:
            status = error.status
            payload = {"error": error.message}
        except Exception as error:
            log.exception("a lab API request failed")
            disk_full_reason = (
                disk_full_message(self._region.home.folder) if is_disk_full_error(error) else ""
            )
            status = 500
            payload = {"error": disk_full_reason or "The region had an internal error. See its log."}
        if isinstance(payload, bytes):
            response = HttpResponse(status, payload, {"Content-Type": "application/x-pem-file"})
        else:
            response = HttpResponse(
                status, json.dumps(payload).encode(), {"Content-Type": "application/json"}
            )
        return send_response(response, start_response, is_head=request.method == "HEAD")

    def _answer(self, request: HttpRequest) -> tuple[int, Any]:
        """Route a request to its handler, and return the HTTP status and the payload."""
        path = unquote(request.path)
        query = dict(parse_qsl(request.query, keep_blank_values=True))
        region_name = query.get("region", self._region.name)
        if region_name != self._region.name:
            api = self._find_region_api(region_name)
            if api is None:
                raise unknown_region_error(self._region, region_name)
            return api._answer(request)
        region = self._region
        route = path.removeprefix("/_lab/")
        if request.method == "GET":
            get_routes: dict[str, Callable[[], Any]] = {
                "status": self.status,
                "roles": lambda: list_roles(region),
                "clock": lambda: {"scale": region.clock.scale, "pid": os.getpid()},
                # Served here because guests can't read files in the home.
                region.home.ca_file.name: region.home.ca_file.read_bytes,
                "names": lambda: {
                    "names": region.router.ip_addresses(),
                    "doors": region.router.socket_addresses(),
                    "redirects": region.router.port_redirects(),
                },
                "live": lambda: self._get_live_state(),  # noqa: PLW0108 - deferred until the map polls
                "events": region.store.events,
                "last-events": lambda: region.store.last_events(
                    MAX_LAST_EVENTS, start=query.get("start"), text=query.get("text")
                ),
                "problems": lambda: {
                    "problems": all_failure_causes(region),
                    "besides_quorum": all_failure_causes(region, ignore_lost_quorum=True),
                },
                "outages": lambda: {
                    "zones": sorted(zone_outages(region)),
                    "faults": self._list_active_faults(),
                    "spared": list_spared_instances(region),
                },
                "closed": lambda: {
                    "closed": _blocked_connection_reasons(region),
                    "instances": explain_blocked_instances(region),
                },
                "ledger": region.ledger.export,
                "connections": lambda: {"connections": region.connection_log.connections(query.get("host"))},
                "cloudwatch-requests": lambda: {"times": list(region.metrics.request_times)},
                "capacity": lambda: self.capacity_history(query.get("cluster", "")),
                "cooldowns": lambda: scale_out_cooldowns(
                    region, f"cluster:{query.get('cluster', '').lower()}"
                ),
                "dsql": lambda: {
                    "transactions": region.component(DsqlComponent).transaction_outcomes(
                        query.get("cluster", "")
                    )
                },
            }
            if route in get_routes:
                return 200, get_routes[route]()
            return 404, {"error": f"There is no route {path}."}
        token = region.identity.token
        presented_token = request.header(TOKEN_HEADER.lower())
        valid_tokens = [token, derive_fault_key(token)] if route in ("fault", "global-lag") else [token]
        if route in ("fault", "global-lag", "savepoints"):
            valid_tokens.append(derive_undo_key(token))
        if not any(
            hmac.compare_digest(presented_token.encode(), valid_token.encode())
            for valid_token in valid_tokens
        ):
            return 403, {"error": f"This request needs the region's token in the header {TOKEN_HEADER}."}
        post_routes: dict[str, Callable[[Document], Any]] = {
            "stop": self._stop_region,
            "scale": self._set_clock_scale,
            "replica-lag": self._set_replica_lag,
            "global-lag": self._set_global_lag,
            "fault": self._inject_fault,
            "sql": self._run_postgresql_sql,
            "mysql-sql": self._run_mysql_sql,
            "master-password": self._compare_master_password,
            "expire-tokens": self._expire_tokens,
            "mysql": self._install_mysql,
            **self._lab_routes,
        }
        if request.method != "POST" or route not in post_routes:
            return 404, {"error": f"There is no {request.method} route {path}."}
        try:
            body = json.loads(request.body)
        except ValueError, RecursionError:
            body = None
        if not isinstance(body, dict):
            raise LabError("The body must be a JSON object.")
        try:
            return 200, post_routes[route](body)
        finally:
            for other_region in region.regions.all():
                other_region.component(ControllerRegistry).mark_all_active()

    # GET requests.

    def status(self) -> Document:
        """Return the region's settings, and the status of its clusters, RDS instances and DSQL clusters."""
        region = self._region
        host, port = region.router_address
        return {
            "region": region.name,
            "regions": [other_region.name for other_region in region.regions.all()],
            "version": self._get_version(),
            "releases": recorded_releases(region.regions.first.store),
            "pid": os.getpid(),
            "runtime": region.runtime.name,
            "runtime_reason": self._runtime_reason,
            "postgresql": region.catalogue.engine_version,
            "scale": region.clock.scale,
            "replica_lag_ms": get_replica_lag_ms(region),
            "global_lag_ms": get_global_lag_ms(region.regions.first),
            "clock": region.now(),
            "address": host,
            "port": port,
            "memory_bytes": _process_memory_bytes(None)
            + (_process_memory_bytes(forwarder_pid) if (forwarder_pid := region.router.forwarder_pid) else 0),
            "clusters": summarize_clusters(region, DirectMetrics()),
            "databases": summarize_rds_instances(region, DirectMetrics()),
            "dsql": region.component(DsqlComponent).cluster_summaries(),
        }

    def capacity_history(self, cluster_id: str) -> Document:
        """Return the capacity over time of each current or former serverless instance of a cluster.

        Times are in seconds since the epoch. A point's ACUs and clock scale apply until the next point. The last point
        applies until the time in the "until" field.
        """
        cluster = self._require_cluster(cluster_id)
        curves = get_cluster_controller(self._region, cluster).scaling.capacity_log.curves()
        return {"instances": [asdict(curve) | {"acu_seconds": curve.acu_seconds()} for curve in curves]}

    def _require_cluster(self, name: object) -> Cluster:
        cluster = self._region.store.get(CLUSTER, str(name or "").lower())
        if cluster is None:
            raise LabError(f"There is no cluster {name!r}.")
        return cluster

    # POST requests.

    def _stop_region(self, _body: Document) -> Document:
        # Delay the stop, so that the response is sent before the process exits.
        threading.Timer(0.05, self._request_stop).start()
        return {"stopping": True}

    def _set_clock_scale(self, body: Document) -> Document:
        try:
            self._region.clock.scale = float(body.get("scale", ""))
        except (TypeError, ValueError) as error:
            raise LabError("The scale of the lab clock must be a number from 0.1 to 1000.") from error
        for region in self._region.regions.all():
            region.ledger.record_clock_scale(region.clock.scale)
        return {"scale": self._region.clock.scale}

    def _set_replica_lag(self, body: Document) -> Document:
        return {"milliseconds": set_replica_lag(self._region, body.get("milliseconds"))}

    def _set_global_lag(self, body: Document) -> Document:
        return {"milliseconds": set_global_lag(self._region.regions.first, body.get("milliseconds"))}

    def _expire_tokens(self, _body: Document) -> Document:
        """Invalidate all auth tokens that have been issued so far."""
        expire_tokens(self._region)
        return {"expired": True}

    def _compare_master_password(self, body: Document) -> Document:
        """Return whether a cluster's latest master password is the given one. Without instances, no login can tell."""
        cluster = self._require_cluster(body.get("cluster"))
        password = cluster["_lab"].get("new_password") or cluster["_lab"].get("master_password")
        return {"matches": password == body.get("password")}

    def _install_mysql(self, _body: Document) -> Document:
        """Install MySQL on this machine, unless it is already installed. Raises RuntimeUnavailableError."""
        return {"version": ensure_mysql_binaries(default_version()).version}

    def _list_active_faults(self) -> list[Document]:
        return active_faults.list_active_faults(self._region)

    def _inject_fault(self, body: Document) -> Document:
        """Inject a fault into a server, a storage node, an AZ or a network.

        A body with "kind" goes to `apply_fault`. Any other body kills, freezes or thaws the server of one instance, or
        the standby of a Multi-AZ instance if "standby" is true.
        """
        if "kind" in body:
            try:
                return apply_fault(self._region, body)
            except ClusterError as error:
                raise LabError(str(error)) from error
        instance = require_instance(self._region, body.get("instance"))
        controller = instance_controller(self._region, instance)
        server = controller.plane.find_server(self._target_server_id(instance, body))
        if server is None:
            raise LabError(f"The server of {instance['DBInstanceIdentifier']} is not running.")
        actions = {"kill": server.kill, "freeze": server.freeze, "thaw": server.thaw}
        if body.get("action") not in actions:
            raise LabError(f"The action must be one of {', '.join(actions)}.")
        actions[body["action"]]()
        controller.wake()
        return {"instance": instance["DBInstanceIdentifier"], "action": body["action"]}

    def _target_server_id(self, instance: Instance, body: Document) -> str:
        """Return the resource id of the instance's server, or of its standby if the request asks for that."""
        if not body.get("standby"):
            return active_server_id(instance)
        standby = instance["_lab"].get("standby")
        if not standby:
            raise LabError(
                f"{instance['DBInstanceIdentifier']} has no standby: it is not a Multi-AZ instance."
            )
        return str(standby["resource"])

    def _run_postgresql_sql(self, body: Document) -> Document:
        """Run one statement on one instance as the administrator. Checks use this to inspect databases."""
        instance = require_instance(self._region, body.get("instance"))
        plane = instance_controller(self._region, instance).plane
        database = str(body.get("database") or instance.get("DBName") or "postgres")
        try:
            with plane.connect(self._target_server_id(instance, body), dbname=database) as connection:
                connection.execute("SET statement_timeout = '10s'")
                cursor = connection.execute(str(body.get("sql", "")), body.get("parameters"))
                rows = [] if cursor.description is None else cursor.fetchall()
                columns = [column.name for column in cursor.description or ()]
        except ClusterError as error:  # The server is unreachable, or isn't PostgreSQL.
            if isinstance(error, NotReachableError) and (state := pause_state(instance)):
                raise LabError(
                    f"{instance['DBInstanceIdentifier']} is {state}: connect to its endpoint to resume it."
                ) from error
            raise LabError(str(error)) from error
        except psycopg.Error as error:
            raise LabError(f"{error.sqlstate or ''} {error}".strip()) from error
        return {"columns": columns, "rows": _to_json_rows(rows)}

    def _run_mysql_sql(self, body: Document) -> Document:
        """Run one statement on a MySQL instance. No database is selected, so table names must be qualified."""
        instance = require_instance(self._region, body.get("instance"))
        plane = instance_controller(self._region, instance).plane
        statement = str(body.get("sql", ""))
        try:
            rows = plane.query_mysql(active_server_id(instance), statement, body.get("parameters") or ())
        except ClusterError as error:
            raise LabError(str(error)) from error
        return {"rows": _to_json_rows(rows)}


def _to_json_rows(rows: Iterable[Iterable[object]]) -> list[list[object]]:
    return [[value if isinstance(value, JSON_TYPES) else str(value) for value in row] for row in rows]


def _process_memory_bytes(pid: int | None) -> int:
    """Return the memory use of a process, or of this one if `pid` is None. Return 0 if it has exited."""
    try:
        memory_info = psutil.Process(pid).memory_full_info()
    except psutil.Error:
        return 0
    return int(getattr(memory_info, "pss", None) or memory_info.uss)


def _blocked_connection_reasons(region: RegionState) -> list[str]:
    """Return each distinct reason why security groups keep users' programs from an instance or a proxy."""
    endpoints = (*region.store.all(PROXY), *region.store.all(PROXY_ENDPOINT))
    reasons = [
        *find_blocked_instances(region).values(),
        *(proxy_blocked_reason(region, item) for item in endpoints),
    ]
    return list(dict.fromkeys(filter(None, reasons)))
