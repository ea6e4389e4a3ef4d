"""The operations on proxies, their endpoints, and what is behind them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.documents import SECURITY_GROUP, get_cluster
from aurora_lab.emulator.controlplane.clusters.instance_actions import get_instance
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.managed_passwords import BadSecretError, NoSecretError, login_in
from aurora_lab.emulator.controlplane.metadata.subnets import vpc_of_subnets
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.pgwire.login import open_session
from aurora_lab.emulator.controlplane.pgwire.messages import ClosedError, RefusedError
from aurora_lab.emulator.controlplane.proxies.documents import (
    DELETED,
    ENDPOINT_CREATED,
    ENDPOINT_DELETED,
    ENDPOINT_MODIFIED,
    MODIFIED,
    POOL,
    behind,
    check_group,
    checked_pool,
    endpoints_of,
    find_endpoint,
    find_proxy,
    key_of,
    put_endpoint,
    put_proxy,
    require_available,
    show_endpoints,
    show_group,
    tell,
)
from aurora_lab.emulator.controlplane.proxies.keeper import Proxies
from aurora_lab.emulator.controlplane.resources.documents import (
    ENDPOINT,
    PROXY,
    TAGS,
    Cluster,
    Instance,
    Proxy,
    is_database,
    resource_id,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBProxyEndpoint, UserAuthConfigInfo
from aurora_lab.emulator.controlplane.security_groups.rules import from_proxy, why_not_reached
from aurora_lab.emulator.controlplane.state.common import (
    identifier,
    invalid_parameter_combination,
    invalid_parameter_value,
    no_filters,
    public,
)
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import LOWER, RegionState, random_id
from aurora_lab.emulator.endpoints.names import proxy_endpoint

MOST_PROXIES, MOST_ENDPOINTS = 20, 20
IDLE_SECONDS = range(1, 8 * 3600 + 1)
DEFAULT_IDLE_SECONDS = 1800
FAMILY = "POSTGRESQL"
SCRAM = "POSTGRES_SCRAM_SHA_256"


class ProxyActions(Actions):
    def create_db_proxy(
        self, *, DBProxyName: str, EngineFamily: str, RoleArn: str, VpcSubnetIds: Sequence[str], **asked: Any
    ) -> dict[str, Any]:
        """Create a proxy, without a target."""
        region, name = self.region, identifier(DBProxyName, "DBProxyName")
        if EngineFamily != FAMILY:
            raise invalid_parameter_value(f"The engine family of this local region is {FAMILY} alone.")
        CREATE.reject_unsupported(unusual(asked))
        resource, now = f"prx-{random_id(17, LOWER)}", region.now()
        proxy: Proxy = {
            "DBProxyName": name,
            "DBProxyArn": region.arn("db-proxy", resource),
            "Status": "creating",
            "EngineFamily": FAMILY,
            "VpcId": vpc_of_subnets(region, VpcSubnetIds),
            "VpcSecurityGroupIds": list(asked.get("VpcSecurityGroupIds") or [SECURITY_GROUP]),
            "VpcSubnetIds": list(VpcSubnetIds),
            "DefaultAuthScheme": "NONE",
            "Auth": _checked_auth(asked.get("Auth")),
            "RoleArn": RoleArn,
            "Endpoint": proxy_endpoint(name, region.dns_id, region.name),
            "RequireTLS": bool(asked.get("RequireTLS")),
            "IdleClientTimeout": _checked_idle(asked.get("IdleClientTimeout")),
            "DebugLogging": bool(asked.get("DebugLogging")),
            "CreatedDate": now,
            "UpdatedDate": now,
            "EndpointNetworkType": "IPV4",
            "TargetConnectionNetworkType": "IPV4",
            "_lab": {"pool": dict(POOL), "target": None},
        }
        with region.store.transaction():
            _check_new_name(region, name)
            if len(region.store.all(PROXY)) >= MOST_PROXIES:
                raise aws_error(
                    "DBProxyQuotaExceededFault", f"You have {MOST_PROXIES} proxies, as many as you can."
                )
            put_proxy(region, proxy)
            tags_at_creation(region, proxy["DBProxyArn"], asked.get("Tags"))
        region.part(Proxies).changed()
        return {"DBProxy": public(proxy)}

    def describe_db_proxies(self, *, DBProxyName: str | None = None, Filters: Any = None) -> dict[str, Any]:
        no_filters(Filters)
        found = [find_proxy(self.region, DBProxyName)] if DBProxyName else self.region.store.all(PROXY)
        return {"DBProxies": [public(item) for item in found]}

    def modify_db_proxy(self, *, DBProxyName: str, **asked: Any) -> dict[str, Any]:
        """Change a proxy. A new name changes its endpoint."""
        region = self.region
        MODIFY.reject_unsupported(unusual(asked))
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            require_available(proxy)
            if asked.get("Auth") is not None:
                proxy["Auth"] = _checked_auth(asked["Auth"])
            if asked.get("IdleClientTimeout") is not None:
                proxy["IdleClientTimeout"] = _checked_idle(asked["IdleClientTimeout"])
            if asked.get("SecurityGroups") is not None:
                proxy["VpcSecurityGroupIds"] = list(asked["SecurityGroups"])
            for name in ("RequireTLS", "DebugLogging", "RoleArn"):
                if asked.get(name) is not None:
                    proxy[name] = asked[name]
            # Terraform always sends a name, usually the present one.
            new = identifier(asked.get("NewDBProxyName") or proxy["DBProxyName"], "NewDBProxyName")
            if new != proxy["DBProxyName"]:
                self._rename(proxy, new)
            proxy["UpdatedDate"] = region.now()
            put_proxy(region, proxy)
            tell(region, proxy, MODIFIED)
        region.part(Proxies).changed()
        return {"DBProxy": public(proxy)}

    def delete_db_proxy(self, *, DBProxyName: str) -> dict[str, Any]:
        """Remove a proxy with its endpoints, and end the connections of its clients."""
        region = self.region
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            endpoints = endpoints_of(region, proxy)
            for endpoint in endpoints:
                _forget(region, ENDPOINT, endpoint["DBProxyEndpointArn"])
            _forget(region, PROXY, proxy["DBProxyArn"])
            tell(region, proxy, DELETED)
        region.part(Proxies).forget(key_of(proxy), [item["Endpoint"] for item in (proxy, *endpoints)])
        return {"DBProxy": {**public(proxy), "Status": "deleting"}}

    def create_db_proxy_endpoint(
        self, *, DBProxyName: str, DBProxyEndpointName: str, VpcSubnetIds: Sequence[str], **asked: Any
    ) -> dict[str, Any]:
        """Create a further endpoint for a proxy, such as a read-only one."""
        region, name = self.region, identifier(DBProxyEndpointName, "DBProxyEndpointName")
        CREATE_ENDPOINT.reject_unsupported(unusual(asked))
        resource = f"prx-endpoint-{random_id(17, LOWER)}"
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            require_available(proxy)
            _check_new_endpoint_name(region, name)
            if len(endpoints_of(region, proxy)) >= MOST_ENDPOINTS:
                raise aws_error(
                    "DBProxyEndpointQuotaExceededFault",
                    f"A proxy can have {MOST_ENDPOINTS} endpoints of its own.",
                )
            endpoint: DBProxyEndpoint = {
                "DBProxyEndpointName": name,
                "DBProxyEndpointArn": region.arn("db-proxy-endpoint", resource),
                "DBProxyName": proxy["DBProxyName"],
                "Status": "available",
                "VpcId": vpc_of_subnets(region, VpcSubnetIds),
                "VpcSecurityGroupIds": list(asked.get("VpcSecurityGroupIds") or [SECURITY_GROUP]),
                "VpcSubnetIds": list(VpcSubnetIds),
                "Endpoint": proxy_endpoint(name, region.dns_id, region.name, additional=True),
                "CreatedDate": region.now(),
                "TargetRole": asked.get("TargetRole") or "READ_WRITE",
                "IsDefault": False,
                "EndpointNetworkType": "IPV4",
            }
            put_endpoint(region, endpoint)
            tags_at_creation(region, endpoint["DBProxyEndpointArn"], asked.get("Tags"))
            tell(region, proxy, ENDPOINT_CREATED, name)
        region.part(Proxies).changed()
        return {"DBProxyEndpoint": endpoint}

    def describe_db_proxy_endpoints(
        self, *, DBProxyName: str | None = None, DBProxyEndpointName: str | None = None, Filters: Any = None
    ) -> dict[str, Any]:
        no_filters(Filters)
        region = self.region
        proxies = [find_proxy(region, DBProxyName)] if DBProxyName else region.store.all(PROXY)
        found = [endpoint for proxy in proxies for endpoint in show_endpoints(region, proxy)]
        if DBProxyEndpointName:
            found = [item for item in found if item["DBProxyEndpointName"] == DBProxyEndpointName.lower()]
            if not found:
                find_endpoint(region, DBProxyEndpointName)
        return {"DBProxyEndpoints": found}

    def modify_db_proxy_endpoint(
        self,
        *,
        DBProxyEndpointName: str,
        NewDBProxyEndpointName: str | None = None,
        VpcSecurityGroupIds: Sequence[str] | None = None,
    ) -> dict[str, Any]:
        """Change an endpoint. A new name changes its host name."""
        region = self.region
        with region.store.transaction():
            endpoint = find_endpoint(region, DBProxyEndpointName)
            if VpcSecurityGroupIds is not None:
                endpoint["VpcSecurityGroupIds"] = list(VpcSecurityGroupIds)
            old = endpoint["DBProxyEndpointName"]
            name = identifier(NewDBProxyEndpointName or old, "NewDBProxyEndpointName")
            if name != old:
                _check_new_endpoint_name(region, name)
                endpoint["DBProxyEndpointName"] = name
                endpoint["Endpoint"] = proxy_endpoint(name, region.dns_id, region.name, additional=True)
            put_endpoint(region, endpoint)
            tell(region, find_proxy(region, endpoint["DBProxyName"]), ENDPOINT_MODIFIED, name)
        region.part(Proxies).changed()
        return {"DBProxyEndpoint": endpoint}

    def delete_db_proxy_endpoint(self, *, DBProxyEndpointName: str) -> dict[str, Any]:
        """Remove an endpoint, and end the connections through it."""
        region = self.region
        with region.store.transaction():
            endpoint = find_endpoint(region, DBProxyEndpointName)
            _forget(region, ENDPOINT, endpoint["DBProxyEndpointArn"])
            proxy = find_proxy(region, endpoint["DBProxyName"])
            tell(region, proxy, ENDPOINT_DELETED, endpoint["DBProxyEndpointName"])
        region.part(Proxies).forget("", [endpoint["Endpoint"]])
        return {"DBProxyEndpoint": {**endpoint, "Status": "deleting"}}

    def _rename(self, proxy: Proxy, name: str) -> None:
        region = self.region
        _check_new_name(region, name)
        for endpoint in endpoints_of(region, proxy):
            endpoint["DBProxyName"] = name
            put_endpoint(region, endpoint)
        proxy["DBProxyName"] = name
        proxy["Endpoint"] = proxy_endpoint(name, region.dns_id, region.name)


def _check_new_name(region: RegionState, name: str) -> None:
    if any(item["DBProxyName"] == name for item in region.store.all(PROXY)):
        raise aws_error("DBProxyAlreadyExistsFault", f"DBProxy {name} already exists.")


def _check_new_endpoint_name(region: RegionState, name: str) -> None:
    if any(item["DBProxyEndpointName"] == name for item in region.store.all(ENDPOINT)):
        raise aws_error("DBProxyEndpointAlreadyExistsFault", f"DBProxyEndpoint {name} already exists.")


def _forget(region: RegionState, kind: str, arn: str) -> None:
    region.store.delete(kind, arn.rpartition(":")[2])
    region.store.delete(TAGS, arn)


def _checked_idle(seconds: int | None) -> int:
    if seconds is not None and seconds not in IDLE_SECONDS:
        raise invalid_parameter_value(f"IdleClientTimeout must be from 1 to {IDLE_SECONDS[-1]} seconds.")
    return DEFAULT_IDLE_SECONDS if seconds is None else seconds


def _checked_auth(asked: Sequence[dict[str, Any]] | None) -> list[UserAuthConfigInfo]:
    if not asked:
        raise invalid_parameter_combination("Specify Auth, with a secret for each database user.")
    found: list[UserAuthConfigInfo] = []
    for each in asked:
        if each.get("IAMAuth") not in (None, "DISABLED", "REQUIRED"):
            raise invalid_parameter_value("IAMAuth is DISABLED or REQUIRED: ENABLED is for SQL Server.")
        if each.get("ClientPasswordAuthType") not in (None, SCRAM):
            raise invalid_parameter_value(f"ClientPasswordAuthType is {SCRAM} in this local region.")
        if not each.get("SecretArn"):
            raise invalid_parameter_combination("Each Auth needs the SecretArn of its user.")
        own: Any = {"AuthScheme": "SECRETS", "IAMAuth": "DISABLED", "ClientPasswordAuthType": SCRAM}
        found.append(own | each)
    return found


# How each request parameter for RDS Proxy is treated (see `RequestRules`).

PRODUCT = "RDS Proxy"
TOKENS = (
    "the proxy itself signs in with a secret here: give Auth, with IAMAuth REQUIRED for clients with tokens"
)
_NETWORK = "every endpoint leads to this machine alone, by IPv4"
USUAL = {"DefaultAuthScheme": "NONE", "EndpointNetworkType": "IPV4", "TargetConnectionNetworkType": "IPV4"}
"""Values that change nothing: Terraform sends back the values that it has read."""
CREATE = RequestRules(
    "CreateDBProxy",
    applied="Auth DBProxyName EngineFamily IdleClientTimeout RequireTLS VpcSecurityGroupIds",
    # Every pinned session is logged, even without debug logging.
    recorded="DebugLogging RoleArn Tags VpcSubnetIds",
    refused={
        "DefaultAuthScheme": TOKENS,
        "EndpointNetworkType": _NETWORK,
        "TargetConnectionNetworkType": _NETWORK,
    },
)
MODIFY = RequestRules(
    "ModifyDBProxy",
    applied="Auth DBProxyName IdleClientTimeout NewDBProxyName RequireTLS SecurityGroups",
    recorded="DebugLogging RoleArn",
    refused={"DefaultAuthScheme": TOKENS},
)
CREATE_ENDPOINT = RequestRules(
    "CreateDBProxyEndpoint",
    applied="DBProxyEndpointName DBProxyName TargetRole VpcSecurityGroupIds",
    recorded="Tags VpcSubnetIds",
    refused={"EndpointNetworkType": _NETWORK},
)
MODIFY_ENDPOINT = RequestRules(
    "ModifyDBProxyEndpoint", applied="DBProxyEndpointName NewDBProxyEndpointName VpcSecurityGroupIds"
)
MODIFY_GROUP = RequestRules(
    "ModifyDBProxyTargetGroup",
    applied="ConnectionPoolConfig DBProxyName TargetGroupName",
    refused={"NewName": "a proxy's one target group is called default"},
)


def unusual(asked: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters that request something unusual; for `RequestRules.reject_unsupported`."""
    return {name: value for name, value in asked.items() if name not in USUAL or value != USUAL[name]}


# The targets of a proxy, and whether the proxy can use them; checked on request.

TRACKED = "TRACKED_CLUSTER"
AUTH_FAILURE = "28"
"""The first characters of the error code of each refused login."""
NO_CREDENTIALS = "Proxy does not have any registered credentials"


def show_targets(region: RegionState, proxy: Proxy) -> list[dict[str, Any]]:
    """The DB instances behind a proxy with their health, then their cluster, if they have one."""
    cluster, instances = behind(region, proxy)
    trouble, shown = _login_trouble(region, proxy), []
    for item in instances:
        is_writer = cluster is None or cluster["_lab"]["writer"] == item["DBInstanceIdentifier"]
        found = {
            "Endpoint": item["Endpoint"]["Address"],
            "RdsResourceId": item["DBInstanceIdentifier"],
            "Port": item["Endpoint"]["Port"],
            "Type": "RDS_INSTANCE",
            "Role": "READ_WRITE" if is_writer else "READ_ONLY",
            "TargetHealth": _health(region, proxy, item, trouble),
        }
        shown.append(
            found if cluster is None else {**found, "TrackedClusterId": cluster["DBClusterIdentifier"]}
        )
    return shown if cluster is None else [*shown, show_tracked(cluster)]


def show_tracked(cluster: Cluster) -> dict[str, Any]:
    """A cluster behind a proxy; only its instances have a TargetHealth."""
    return {"RdsResourceId": cluster["DBClusterIdentifier"], "Port": cluster["Port"], "Type": TRACKED}


def _health(region: RegionState, proxy: Proxy, instance: Instance, trouble: dict[str, str]) -> dict[str, str]:
    if proxy["Status"] == "creating":
        return {"State": "REGISTERING", "Reason": "PENDING_PROXY_CAPACITY"}
    closed = why_not_reached(region, instance, from_proxy(proxy))
    if instance["DBInstanceStatus"] == "available" and not closed:
        return {"State": "UNAVAILABLE", **trouble} if trouble else {"State": "AVAILABLE"}
    words = closed or f"DB instance {instance['DBInstanceIdentifier']} is {instance['DBInstanceStatus']}."
    return {"State": "UNAVAILABLE", "Reason": "UNREACHABLE", "Description": words}


def _login_trouble(region: RegionState, proxy: Proxy) -> dict[str, str]:
    """Why the proxy can't log in (API `TargetHealth`); empty if it can with one of its secrets.

    Roles and passwords are the same on each instance, so only the writer is tried.
    """
    logins = list(_logins(region, proxy))
    if not logins:
        return {"Reason": "AUTH_FAILURE", "Description": NO_CREDENTIALS}
    cluster, instances = behind(region, proxy)
    writer = cluster["_lab"]["writer"] if cluster is not None else None
    item = next((item for item in instances if writer in (None, item["DBInstanceIdentifier"])), None)
    trouble: dict[str, str] = {}
    if item is None or item["DBInstanceStatus"] != "available" or pause_state(item) is not None:
        return trouble
    for user, password in logins:
        trouble = _refusal(("127.0.0.1", item["_lab"]["port"]), user, password)
        if not trouble:
            break
    return trouble


def _logins(region: RegionState, proxy: Proxy) -> Iterator[tuple[str, str]]:
    for each in proxy["Auth"]:
        with suppress(NoSecretError, BadSecretError):
            yield login_in(region, each["SecretArn"])


def _refusal(address: tuple[str, int], user: str, password: str) -> dict[str, str]:
    try:
        channel, _ = open_session(address, {"user": user, "database": "postgres"}, password)
    except RefusedError as refused:
        reason = "AUTH_FAILURE" if refused.sqlstate.startswith(AUTH_FAILURE) else "CONNECTION_FAILED"
        return {"Reason": reason, "Description": refused.message}
    except (ClosedError, OSError) as error:
        return {"Reason": "CONNECTION_FAILED", "Description": str(error) or "The database hung up."}
    channel.connection.close()
    return {}


# The actions on a proxy's target group, and on the cluster or DB instance in it.


class TargetActions(Actions):
    def register_db_proxy_targets(
        self,
        *,
        DBProxyName: str,
        TargetGroupName: str | None = None,
        DBInstanceIdentifiers: Sequence[str] | None = None,
        DBClusterIdentifiers: Sequence[str] | None = None,
    ) -> dict[str, Any]:
        """Put one cluster or DB instance behind a proxy."""
        region = self.region
        check_group(TargetGroupName)
        named = [*(DBInstanceIdentifiers or ()), *(DBClusterIdentifiers or ())]
        if len(named) != 1:
            raise invalid_parameter_combination("Specify one DB cluster, or one DB instance.")
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            target = get_cluster(region, named[0]) if DBClusterIdentifiers else _database(region, named[0])
            engine_of(target).require("RDS Proxy")
            if proxy["_lab"]["target"] is not None:
                raise aws_error(
                    "DBProxyTargetAlreadyRegisteredFault",
                    f"DBProxy {proxy['DBProxyName']} has a target already: deregister it first.",
                )
            proxy["_lab"]["target"] = resource_id(target)
            put_proxy(region, proxy)
        region.part(Proxies).changed()
        shown = show_targets(region, proxy)
        if DBClusterIdentifiers:
            # The registered cluster comes first: Terraform recognizes it by that.
            tracked = {
                **show_tracked(get_cluster(region, named[0])),
                "TargetHealth": {"State": "REGISTERING"},
            }
            shown = [tracked, *(item for item in shown if item["Type"] != TRACKED)]
        return {"DBProxyTargets": shown}

    def deregister_db_proxy_targets(
        self,
        *,
        DBProxyName: str,
        TargetGroupName: str | None = None,
        DBInstanceIdentifiers: Sequence[str] | None = None,
        DBClusterIdentifiers: Sequence[str] | None = None,
    ) -> dict[str, Any]:
        """Remove a proxy's target."""
        region = self.region
        check_group(TargetGroupName)
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            for name in (*(DBInstanceIdentifiers or ()), *(DBClusterIdentifiers or ())):
                target = get_cluster(region, name) if DBClusterIdentifiers else _database(region, name)
                resource = resource_id(target)
                if proxy["_lab"]["target"] != resource:
                    raise aws_error("DBProxyTargetNotFoundFault", f"DBProxyTarget {name} not found.")
            proxy["_lab"]["target"] = None
            put_proxy(region, proxy)
        region.part(Proxies).changed()
        return {}

    def describe_db_proxy_targets(
        self, *, DBProxyName: str, TargetGroupName: str | None = None, Filters: Any = None
    ) -> dict[str, Any]:
        """The DB instances behind a proxy, each with its role and its health, and their cluster."""
        no_filters(Filters)
        check_group(TargetGroupName)
        return {"Targets": show_targets(self.region, find_proxy(self.region, DBProxyName))}

    def describe_db_proxy_target_groups(
        self, *, DBProxyName: str, TargetGroupName: str | None = None, Filters: Any = None
    ) -> dict[str, Any]:
        no_filters(Filters)
        check_group(TargetGroupName)
        return {"TargetGroups": [show_group(self.region, find_proxy(self.region, DBProxyName))]}

    def modify_db_proxy_target_group(
        self, *, DBProxyName: str, TargetGroupName: str, ConnectionPoolConfig: dict[str, Any] | None = None
    ) -> dict[str, Any]:
        """Change how many connections a proxy has, and how long clients wait for one."""
        region = self.region
        check_group(TargetGroupName)
        with region.store.transaction():
            proxy = find_proxy(region, DBProxyName)
            private = proxy["_lab"]
            private["pool"] = checked_pool(private["pool"], ConnectionPoolConfig or {})
            put_proxy(region, proxy)
        region.part(Proxies).changed()
        return {"DBProxyTargetGroup": show_group(region, proxy)}


def _database(region: RegionState, name: str) -> Instance:
    found = get_instance(region, name)
    if not is_database(found):
        raise aws_error(
            "InvalidDBInstanceStateFault", f"DBInstance {name} belongs to a DB cluster: register the cluster."
        )
    return found
