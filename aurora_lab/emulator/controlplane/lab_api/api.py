"""The lab's own interface beside AWS's: JSON under `/_lab/`, for the command line and the lessons."""

from __future__ import annotations

import hmac
import json
import logging
import os
import threading
from collections.abc import Callable, Iterable
from dataclasses import asdict, replace
from typing import Any
from urllib.parse import parse_qsl, unquote

import psutil

from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    HttpResponse,
    read_request_body,
    read_request_head,
    send_response,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.autoscaling.keeper import cooldowns
from aurora_lab.emulator.controlplane.clusters.replica_lag import (
    ReplicaLagError,
    replica_lag,
    set_replica_lag,
)
from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.controllers.troubles import problems
from aurora_lab.emulator.controlplane.controllers.worker import Workers, worker_of_instance
from aurora_lab.emulator.controlplane.dsql.clusters import DsqlClusters
from aurora_lab.emulator.controlplane.global_databases.links import GlobalLagError, global_lag, set_global_lag
from aurora_lab.emulator.controlplane.home import TOKEN_HEADER, fault_key
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import expire_tokens
from aurora_lab.emulator.controlplane.lab_api.faults import FaultError, do_fault
from aurora_lab.emulator.controlplane.lab_api.status import (
    LiveView,
    Measuring,
    clusters_status,
    databases_status,
)
from aurora_lab.emulator.controlplane.release import releases
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Instance, server_of
from aurora_lab.emulator.controlplane.security_groups.rules import closed_instances
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState, outages
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.disk import disk_full_message, is_disk_full_error
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries

log = logging.getLogger(__name__)

LARGEST_BODY = 1 << 20


class LabError(Exception):
    """A request that cannot be carried out; the message is for the person who made it."""


class LabApi:
    """A WSGI application. Reading needs no token; changes need the region's."""

    def __init__(
        self,
        region: RegionState,
        runtime_reason: str,
        version: Callable[[], str],
        stop: Callable[[], None],
        elsewhere: Callable[[str], LabApi | None] = lambda _region: None,
    ) -> None:
        """`elsewhere` finds the LabApi of another AWS Region, for `?region=NAME`."""
        self._region = region
        self._elsewhere = elsewhere
        self._reason = runtime_reason
        self._version = version
        self._stop = stop
        self._live = LiveView(region)

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        request = read_request_head(environ)
        try:
            status, answer = self._answer(replace(request, body=read_request_body(environ, LARGEST_BODY)))
        except LabError as error:
            status, answer = 400, {"error": str(error)}
        except (RuntimeUnavailableError, ServerStartError, ToolError) as error:
            # The container engine is gone, for instance: the sentence says what to do.
            log.warning("the lab interface failed: %s", error)
            status, answer = 500, {"error": str(error)}
        except AwsError as error:
            status, answer = error.status, {"error": error.message}
        except Exception as error:
            log.exception("the lab interface failed")
            why = disk_full_message(self._region.home.folder) if is_disk_full_error(error) else ""
            status, answer = 500, {"error": why or "The region failed while it answered. Its log says why."}
        if isinstance(answer, bytes):
            response = HttpResponse(status, answer, {"Content-Type": "application/x-pem-file"})
        else:
            response = HttpResponse(status, json.dumps(answer).encode(), {"Content-Type": "application/json"})
        return send_response(response, start_response, is_head=request.method == "HEAD")

    def _answer(self, request: HttpRequest) -> tuple[int, Any]:
        path, query = unquote(request.path), dict(parse_qsl(request.query, keep_blank_values=True))
        asked = query.get("region", self._region.name)
        if asked != self._region.name:
            return self._of(asked)._answer(request)
        region, name = self._region, path.removeprefix("/_lab/")
        if request.method == "GET":
            looks: dict[str, Callable[[], Any]] = {
                "status": self.status,
                "clock": lambda: {"scale": region.clock.scale, "pid": os.getpid()},
                # Guests may not look into the home.
                region.home.ca_file.name: region.home.ca_file.read_bytes,
                "names": lambda: {
                    "names": region.router.ip_addresses(),
                    "doors": region.router.socket_addresses(),
                    "redirects": region.router.port_redirects(),
                },
                "live": self._live.look,
                "events": self._region.store.events,
                "problems": lambda: {"problems": problems(region)},
                "outages": lambda: {"zones": sorted(outages(region))},
                "closed": lambda: {"closed": list(dict.fromkeys(closed_instances(region).values()))},
                "ledger": self._region.ledger.show,
                "connections": lambda: self.connections(query.get("host")),
                "capacity": lambda: self.capacity(query.get("cluster", "")),
                "cooldowns": lambda: cooldowns(region, f"cluster:{query.get('cluster', '').lower()}"),
                "dsql": lambda: {
                    "transactions": region.part(DsqlClusters).outcomes(query.get("cluster", ""))
                },
            }
            if name in looks:
                return 200, looks[name]()
            return 404, {"error": f"There is nothing at {path}."}
        token, given = self._region.identity.token, request.header(TOKEN_HEADER.lower())
        allowed = [token, fault_key(token)] if name in ("fault", "global-lag") else [token]
        if not any(hmac.compare_digest(given.encode(), item.encode()) for item in allowed):
            return 403, {"error": f"This needs the region's token in the header {TOKEN_HEADER}."}
        actions: dict[str, Callable[[dict[str, Any]], Any]] = {
            "stop": self._stop_region,
            "scale": self._scale,
            "replica-lag": self._replica_lag,
            "global-lag": self._global_lag,
            "fault": self._fault,
            "sql": self._sql,
            "mysql-sql": self._mysql_sql,
            "expire-tokens": self._expire_tokens,
            "mysql": self._mysql,
        }
        if request.method != "POST" or name not in actions:
            return 404, {"error": f"There is nothing at {path} for {request.method}."}
        try:
            body = json.loads(request.body)
        except (ValueError, RecursionError):
            body = None
        if not isinstance(body, dict):
            raise LabError("The body must be a JSON object.")
        try:
            return 200, actions[name](body)
        finally:
            for each in region.regions.all():
                each.part(Workers).stir()

    def _of(self, region: str) -> LabApi:
        found = self._elsewhere(region)
        if found is None:
            names = ", ".join(each.name for each in self._region.regions.all())
            raise LabError(f"The lab has no Region {region!r}. It has: {names}.")
        return found

    # GET requests.

    def status(self) -> dict[str, Any]:
        region = self._region
        host, port = region.router_address
        return {
            "region": region.name,
            "regions": [each.name for each in region.regions.all()],
            "version": self._version(),
            "releases": releases(region.regions.first.store),
            "pid": os.getpid(),
            "runtime": region.runtime.name,
            "runtime_reason": self._reason,
            "postgresql": region.catalogue.engine_version,
            "scale": region.clock.scale,
            "replica_lag_ms": replica_lag(region),
            "global_lag_ms": global_lag(region.regions.first),
            "clock": region.now(),
            "address": host,
            "port": port,
            "memory_bytes": _memory(None) + (_memory(pump) if (pump := region.router.forwarder_pid) else 0),
            "clusters": clusters_status(region, Measuring()),
            "databases": databases_status(region, Measuring()),
            "dsql": region.part(DsqlClusters).status(),
        }

    def connections(self, host: str | None) -> dict[str, Any]:
        """The newest connections that the router made, to one host name or to all, oldest first."""
        return {"connections": self._region.journal.connections(host)}

    def capacity(self, cluster: str) -> dict[str, Any]:
        """The capacity over time of every serverless instance that a cluster has or had. A point's time is in
        seconds since the epoch; its ACUs and clock scale hold until the next one, the last until `until`.
        """
        found = self._region.store.get(CLUSTER, cluster.lower())
        if found is None:
            raise LabError(f"There is no cluster {cluster!r}.")
        curves = worker_of(self._region, found).scaling.log.curves()
        return {"instances": [asdict(curve) | {"acu_seconds": curve.acu_seconds()} for curve in curves]}

    # POST requests.

    def _stop_region(self, _body: dict[str, Any]) -> dict[str, Any]:
        # Answer first, because the process is about to end.
        threading.Timer(0.05, self._stop).start()
        return {"stopping": True}

    def _scale(self, body: dict[str, Any]) -> dict[str, Any]:
        try:
            self._region.clock.scale = float(body.get("scale", ""))
        except (TypeError, ValueError) as error:
            raise LabError("The scale of the lab clock must be a number from 0.1 to 1000.") from error
        for region in self._region.regions.all():
            region.ledger.clock(region.clock.scale)
        return {"scale": self._region.clock.scale}

    def _replica_lag(self, body: dict[str, Any]) -> dict[str, Any]:
        try:
            return {"milliseconds": set_replica_lag(self._region, body.get("milliseconds"))}
        except ReplicaLagError as error:
            raise LabError(str(error)) from error

    def _global_lag(self, body: dict[str, Any]) -> dict[str, Any]:
        try:
            return {"milliseconds": set_global_lag(self._region.regions.first, body.get("milliseconds"))}
        except GlobalLagError as error:
            raise LabError(str(error)) from error

    def _expire_tokens(self, _body: dict[str, Any]) -> dict[str, Any]:
        """Let all authentication tokens expire that were made until now."""
        expire_tokens(self._region)
        return {"expired": True}

    def _mysql(self, _body: dict[str, Any]) -> dict[str, Any]:
        """Get a MySQL server onto this machine, unless one is there. Raises RuntimeUnavailableError."""
        return {"version": ensure_mysql_binaries(default_version()).version}

    def _find(self, body: dict[str, Any]) -> Instance:
        store = self._region.store
        instance = store.get(INSTANCE, str(body.get("instance", "")).lower())
        if instance is None:
            names = ", ".join(item["DBInstanceIdentifier"] for item in store.all(INSTANCE))
            raise LabError(f"There is no instance {body.get('instance')!r}. There are: {names or 'none'}.")
        return instance

    def _fault(self, body: dict[str, Any]) -> dict[str, Any]:
        """Cause a failure of a server, a storage node, an AZ or a network.

        With `standby`, the failure hits the standby of a Multi-AZ instance.
        """
        if "kind" in body:
            try:
                return do_fault(self._region, body)
            except (FaultError, ClusterError) as error:
                raise LabError(str(error)) from error
        instance = self._find(body)
        worker = worker_of_instance(self._region, instance)
        server = worker.plane.find_server(self._server(instance, body))
        if server is None:
            raise LabError(f"The server of {instance['DBInstanceIdentifier']} does not run.")
        actions = {"kill": server.kill, "freeze": server.freeze, "thaw": server.thaw}
        if body.get("action") not in actions:
            raise LabError(f"An action is one of {', '.join(actions)}.")
        actions[body["action"]]()
        worker.wake()
        return {"instance": instance["DBInstanceIdentifier"], "action": body["action"]}

    def _server(self, instance: Instance, body: dict[str, Any]) -> str:
        """The resource id of the server that the request means."""
        if not body.get("standby"):
            return server_of(instance)
        standby = instance["_lab"].get("standby")
        if not standby:
            raise LabError(
                f"{instance['DBInstanceIdentifier']} has no standby: it is not a Multi-AZ instance."
            )
        return str(standby["resource"])

    def _sql(self, body: dict[str, Any]) -> dict[str, Any]:
        """Run one statement as the administrator on one instance: checks look at databases this way."""
        instance = self._find(body)
        plane = worker_of_instance(self._region, instance).plane
        database = str(body.get("database") or instance.get("DBName") or "postgres")
        try:
            with plane.connect(self._server(instance, body), dbname=database) as connection:
                connection.execute("SET statement_timeout = '10s'")
                cursor = connection.execute(str(body.get("sql", "")), body.get("parameters"))
                rows = cursor.fetchall() if cursor.description else []
                columns = [column.name for column in cursor.description or ()]
        except NotReachableError as error:
            if pause_state(instance) is not None:
                raise LabError(
                    f"{instance['DBInstanceIdentifier']} is {pause_state(instance)}: "
                    "connect to its endpoint, and it resumes."
                ) from error
            raise LabError(str(error)) from error
        except ClusterError as error:  # of a server that isn't PostgreSQL's
            raise LabError(str(error)) from error
        except Exception as error:
            if not type(error).__module__.startswith("psycopg"):
                raise
            raise LabError(f"{getattr(error, 'sqlstate', None) or ''} {error}".strip()) from error
        return {"columns": columns, "rows": [[_plain(value) for value in row] for row in rows]}

    def _mysql_sql(self, body: dict[str, Any]) -> dict[str, Any]:
        """The same for MySQL, whose statements name their databases."""
        instance = self._find(body)
        plane, statement = worker_of_instance(self._region, instance).plane, str(body.get("sql", ""))
        try:
            rows = plane.query_mysql(server_of(instance), statement, body.get("parameters") or ())
        except ClusterError as error:
            raise LabError(str(error)) from error
        return {"rows": [[_plain(value) for value in row] for row in rows]}


def _plain(value: object) -> object:
    return value if isinstance(value, (str, int, float, bool, type(None), list, dict)) else str(value)


def _memory(pid: int | None) -> int:
    """The memory of a process, or of this one, in bytes; 0 if it has ended."""
    try:
        full = psutil.Process(pid).memory_full_info()
    except psutil.Error:
        return 0
    return int(getattr(full, "pss", None) or full.uss)
