"""The RDS API actions on proxies and their endpoints."""

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.proxies.documents import (
    DEFAULT_POOL_CONFIG,
    additional_endpoints,
    describe_proxy_endpoints,
    get_proxy,
    get_proxy_endpoint,
    proxy_resource_id,
    put_proxy,
    put_proxy_endpoint,
    require_available,
)
from aurora_lab.emulator.controlplane.proxies.events import (
    ENDPOINT_CREATED,
    ENDPOINT_DELETED,
    ENDPOINT_MODIFIED,
    PROXY_DELETED,
    PROXY_MODIFIED,
    emit_proxy_event,
)
from aurora_lab.emulator.controlplane.proxies.request_rules import (
    CREATE_ENDPOINT_RULES,
    CREATE_PROXY_RULES,
    DEFAULT_PARAMS,
    MODIFY_PROXY_RULES,
)
from aurora_lab.emulator.controlplane.schema.documents import PROXY, PROXY_ENDPOINT, TAGS, Proxy
from aurora_lab.emulator.controlplane.schema.shapes import DBProxyEndpoint, UserAuthConfigInfo
from aurora_lab.emulator.controlplane.simple_resources.placement import (
    resolve_security_groups,
    validate_proxy_subnets,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import common_vpc_id
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.common import (
    invalid_parameter_combination,
    invalid_parameter_value,
    public_fields,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.endpoints.names import proxy_endpoint

MAX_PROXIES = 20
MAX_ENDPOINTS_PER_PROXY = 20
IDLE_TIMEOUT_RANGE = range(1, 8 * 3600 + 1)
DEFAULT_IDLE_TIMEOUT_SECONDS = 1800
ENGINE_FAMILY = "POSTGRESQL"
SCRAM_AUTH_TYPE = "POSTGRES_SCRAM_SHA_256"


class ProxyActions(Actions):
    def create_db_proxy(
        self, *, DBProxyName: str, EngineFamily: str, RoleArn: str, VpcSubnetIds: Sequence[str], **params: Any
    ) -> Document:
        """Create a proxy, without a target."""
        region = self.region
        name = normalize_identifier(DBProxyName, "DBProxyName")
        if EngineFamily != ENGINE_FAMILY:
            raise invalid_parameter_value(
                f"This local region supports only the engine family {ENGINE_FAMILY}."
            )
        CREATE_PROXY_RULES.reject_unsupported(params, DEFAULT_PARAMS)
        validate_proxy_subnets(VpcSubnetIds)
        resource_id = f"prx-{random_id(17, LOWERCASE_ALNUM)}"
        now = region.now()
        proxy: Proxy = {
            "DBProxyName": name,
            "DBProxyArn": region.arn("db-proxy", resource_id),
            "Status": "creating",
            "EngineFamily": ENGINE_FAMILY,
            "VpcId": common_vpc_id(region, VpcSubnetIds, for_proxy=True),
            "VpcSecurityGroupIds": resolve_security_groups(
                region, VpcSubnetIds, params.get("VpcSecurityGroupIds")
            ),
            "VpcSubnetIds": list(VpcSubnetIds),
            "DefaultAuthScheme": "NONE",
            "Auth": _validate_auth(params.get("Auth")),
            "RoleArn": RoleArn,
            "Endpoint": proxy_endpoint(name, region.dns_id, region.name),
            "RequireTLS": bool(params.get("RequireTLS")),
            "IdleClientTimeout": _validate_idle_timeout(params.get("IdleClientTimeout")),
            "DebugLogging": bool(params.get("DebugLogging")),
            "CreatedDate": now,
            "UpdatedDate": now,
            "EndpointNetworkType": "IPV4",
            "TargetConnectionNetworkType": "IPV4",
            "_lab": {"pool": dict(DEFAULT_POOL_CONFIG), "target": None},
        }
        with region.store.transaction():
            _require_unused_proxy_name(region, name)
            if len(region.store.all(PROXY)) >= MAX_PROXIES:
                raise aws_error(
                    "DBProxyQuotaExceededFault", f"You have reached the quota of {MAX_PROXIES} proxies."
                )
            put_proxy(region, proxy)
            store_initial_tags(region, proxy["DBProxyArn"], params.get("Tags"))
        region.component(ProxyController).notify_changed()
        return {"DBProxy": public_fields(proxy)}

    def describe_db_proxies(self, *, DBProxyName: str | None = None, Filters: Any = None) -> Document:
        reject_filters(Filters)
        proxies = [get_proxy(self.region, DBProxyName)] if DBProxyName else self.region.store.all(PROXY)
        return {"DBProxies": [public_fields(proxy) for proxy in proxies]}

    def modify_db_proxy(self, *, DBProxyName: str, **params: Any) -> Document:
        """Change a proxy. A new name changes its endpoint."""
        region = self.region
        MODIFY_PROXY_RULES.reject_unsupported(params, DEFAULT_PARAMS)
        with region.component(ProxyController).edit_proxy(DBProxyName) as proxy:
            require_available(proxy)
            if params.get("Auth") is not None:
                proxy["Auth"] = _validate_auth(params["Auth"])
            if params.get("IdleClientTimeout") is not None:
                proxy["IdleClientTimeout"] = _validate_idle_timeout(params["IdleClientTimeout"])
            if params.get("SecurityGroups") is not None:
                proxy["VpcSecurityGroupIds"] = resolve_security_groups(
                    region, proxy["VpcSubnetIds"], params["SecurityGroups"], proxy["VpcSecurityGroupIds"]
                )
            for name in ("RequireTLS", "DebugLogging", "RoleArn"):
                if params.get(name) is not None:
                    proxy[name] = params[name]
            # Terraform always sends a name, usually the current one.
            new_name = normalize_identifier(
                params.get("NewDBProxyName") or proxy["DBProxyName"], "NewDBProxyName"
            )
            if new_name != proxy["DBProxyName"]:
                self._rename_proxy(proxy, new_name)
            proxy["UpdatedDate"] = region.now()
            emit_proxy_event(region, proxy, PROXY_MODIFIED)
        return {"DBProxy": public_fields(proxy)}

    def delete_db_proxy(self, *, DBProxyName: str) -> Document:
        """Delete a proxy and its endpoints, and disconnect its clients."""
        region = self.region
        with region.store.transaction():
            proxy = get_proxy(region, DBProxyName)
            endpoints = additional_endpoints(region, proxy)
            for endpoint in endpoints:
                _delete_with_tags(region, PROXY_ENDPOINT, endpoint["DBProxyEndpointArn"])
            _delete_with_tags(region, PROXY, proxy["DBProxyArn"])
            emit_proxy_event(region, proxy, PROXY_DELETED)
        region.component(ProxyController).close_deleted_endpoints(
            proxy_resource_id(proxy), [item["Endpoint"] for item in (proxy, *endpoints)]
        )
        return {"DBProxy": {**public_fields(proxy), "Status": "deleting"}}

    def create_db_proxy_endpoint(
        self, *, DBProxyName: str, DBProxyEndpointName: str, VpcSubnetIds: Sequence[str], **params: Any
    ) -> Document:
        """Create an additional endpoint for a proxy, such as a read-only one."""
        region = self.region
        name = normalize_identifier(DBProxyEndpointName, "DBProxyEndpointName")
        CREATE_ENDPOINT_RULES.reject_unsupported(params, DEFAULT_PARAMS)
        validate_proxy_subnets(VpcSubnetIds)
        resource_id = f"prx-endpoint-{random_id(17, LOWERCASE_ALNUM)}"
        with region.store.transaction():
            proxy = get_proxy(region, DBProxyName)
            require_available(proxy)
            _require_unused_endpoint_name(region, name)
            if len(additional_endpoints(region, proxy)) >= MAX_ENDPOINTS_PER_PROXY:
                raise aws_error(
                    "DBProxyEndpointQuotaExceededFault",
                    f"A proxy can have at most {MAX_ENDPOINTS_PER_PROXY} additional endpoints.",
                )
            endpoint: DBProxyEndpoint = {
                "DBProxyEndpointName": name,
                "DBProxyEndpointArn": region.arn("db-proxy-endpoint", resource_id),
                "DBProxyName": proxy["DBProxyName"],
                "Status": "available",
                "VpcId": common_vpc_id(region, VpcSubnetIds, for_proxy=True),
                "VpcSecurityGroupIds": resolve_security_groups(
                    region, VpcSubnetIds, params.get("VpcSecurityGroupIds")
                ),
                "VpcSubnetIds": list(VpcSubnetIds),
                "Endpoint": proxy_endpoint(name, region.dns_id, region.name, additional=True),
                "CreatedDate": region.now(),
                "TargetRole": params.get("TargetRole") or "READ_WRITE",
                "IsDefault": False,
                "EndpointNetworkType": "IPV4",
            }
            put_proxy_endpoint(region, endpoint)
            store_initial_tags(region, endpoint["DBProxyEndpointArn"], params.get("Tags"))
            emit_proxy_event(region, proxy, ENDPOINT_CREATED, name)
        region.component(ProxyController).notify_changed()
        return {"DBProxyEndpoint": endpoint}

    def describe_db_proxy_endpoints(
        self, *, DBProxyName: str | None = None, DBProxyEndpointName: str | None = None, Filters: Any = None
    ) -> Document:
        reject_filters(Filters)
        region = self.region
        proxies = [get_proxy(region, DBProxyName)] if DBProxyName else region.store.all(PROXY)
        endpoints = [endpoint for proxy in proxies for endpoint in describe_proxy_endpoints(region, proxy)]
        if DBProxyEndpointName:
            endpoints = [
                item for item in endpoints if item["DBProxyEndpointName"] == DBProxyEndpointName.lower()
            ]
            if not endpoints:
                get_proxy_endpoint(region, DBProxyEndpointName)
        return {"DBProxyEndpoints": endpoints}

    def modify_db_proxy_endpoint(
        self,
        *,
        DBProxyEndpointName: str,
        NewDBProxyEndpointName: str | None = None,
        VpcSecurityGroupIds: Sequence[str] | None = None,
    ) -> Document:
        """Change an endpoint. A new name changes its host name."""
        region = self.region
        with region.store.transaction():
            endpoint = get_proxy_endpoint(region, DBProxyEndpointName)
            if VpcSecurityGroupIds is not None:
                endpoint["VpcSecurityGroupIds"] = resolve_security_groups(
                    region, endpoint["VpcSubnetIds"], VpcSecurityGroupIds, endpoint["VpcSecurityGroupIds"]
                )
            old_name = endpoint["DBProxyEndpointName"]
            name = normalize_identifier(NewDBProxyEndpointName or old_name, "NewDBProxyEndpointName")
            if name != old_name:
                _require_unused_endpoint_name(region, name)
                endpoint["DBProxyEndpointName"] = name
                endpoint["Endpoint"] = proxy_endpoint(name, region.dns_id, region.name, additional=True)
            put_proxy_endpoint(region, endpoint)
            emit_proxy_event(region, get_proxy(region, endpoint["DBProxyName"]), ENDPOINT_MODIFIED, name)
        region.component(ProxyController).notify_changed()
        return {"DBProxyEndpoint": endpoint}

    def delete_db_proxy_endpoint(self, *, DBProxyEndpointName: str) -> Document:
        """Delete an endpoint and disconnect its clients."""
        region = self.region
        with region.store.transaction():
            endpoint = get_proxy_endpoint(region, DBProxyEndpointName)
            _delete_with_tags(region, PROXY_ENDPOINT, endpoint["DBProxyEndpointArn"])
            proxy = get_proxy(region, endpoint["DBProxyName"])
            emit_proxy_event(region, proxy, ENDPOINT_DELETED, endpoint["DBProxyEndpointName"])
        region.component(ProxyController).close_deleted_endpoints("", [endpoint["Endpoint"]])
        return {"DBProxyEndpoint": {**endpoint, "Status": "deleting"}}

    def _rename_proxy(self, proxy: Proxy, name: str) -> None:
        region = self.region
        _require_unused_proxy_name(region, name)
        for endpoint in additional_endpoints(region, proxy):
            endpoint["DBProxyName"] = name
            put_proxy_endpoint(region, endpoint)
        proxy["DBProxyName"] = name
        proxy["Endpoint"] = proxy_endpoint(name, region.dns_id, region.name)


def _require_unused_proxy_name(region: RegionState, name: str) -> None:
    if any(proxy["DBProxyName"] == name for proxy in region.store.all(PROXY)):
        raise aws_error("DBProxyAlreadyExistsFault", f"DBProxy '{name}' already exists")


def _require_unused_endpoint_name(region: RegionState, name: str) -> None:
    if any(endpoint["DBProxyEndpointName"] == name for endpoint in region.store.all(PROXY_ENDPOINT)):
        raise aws_error("DBProxyEndpointAlreadyExistsFault", f"DBProxyEndpoint {name} already exists.")


def _delete_with_tags(region: RegionState, kind: str, arn: str) -> None:
    region.store.delete(kind, arn.rpartition(":")[2])
    region.store.delete(TAGS, arn)


def _validate_idle_timeout(seconds: int | None) -> int:
    if seconds is not None and seconds not in IDLE_TIMEOUT_RANGE:
        raise invalid_parameter_value(
            f"IdleClientTimeout must be from 1 to {IDLE_TIMEOUT_RANGE[-1]} seconds."
        )
    return DEFAULT_IDLE_TIMEOUT_SECONDS if seconds is None else seconds


def _validate_auth(entries: Sequence[Document] | None) -> list[UserAuthConfigInfo]:
    if not entries:
        raise invalid_parameter_combination("Specify Auth, with a secret for each database user.")
    validated: list[UserAuthConfigInfo] = []
    for entry in entries:
        if entry.get("IAMAuth") not in (None, "DISABLED", "REQUIRED"):
            raise invalid_parameter_value("IAMAuth must be DISABLED or REQUIRED. ENABLED is for SQL Server.")
        if entry.get("ClientPasswordAuthType") not in (None, SCRAM_AUTH_TYPE):
            raise invalid_parameter_value(
                f"ClientPasswordAuthType must be {SCRAM_AUTH_TYPE} in this local region."
            )
        if not entry.get("SecretArn"):
            raise invalid_parameter_combination("Each entry in Auth needs the SecretArn of its user.")
        defaults: Any = {
            "AuthScheme": "SECRETS",
            "IAMAuth": "DISABLED",
            "ClientPasswordAuthType": SCRAM_AUTH_TYPE,
        }
        validated.append(defaults | entry)
    return validated
