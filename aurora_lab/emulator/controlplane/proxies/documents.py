"""Finds, stores, validates and describes the documents of proxies and their endpoints.

As on AWS, a proxy has one target group, `default`, whose target is one cluster or DB instance. Both are stored in the
proxy's document.
"""

from collections.abc import Sequence

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.schema.documents import (
    PROXY,
    PROXY_ENDPOINT,
    Cluster,
    Instance,
    Proxy,
    cluster_members,
    find_cluster,
    find_instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBProxyEndpoint
from aurora_lab.emulator.controlplane.state.common import (
    invalid_parameter_combination,
    invalid_parameter_value,
    public_fields,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, pick_fields

DEFAULT_GROUP_NAME = "default"
DEFAULT_POOL_CONFIG = {
    "MaxConnectionsPercent": 100,
    "MaxIdleConnectionsPercent": 50,
    "ConnectionBorrowTimeout": 120,
    "SessionPinningFilters": [],
    "InitQuery": "",
}
"""The settings of a new target group (API `ConnectionPoolConfiguration`)."""


def get_proxy(region: RegionState, name: str) -> Proxy:
    """Return the proxy with this name. Raises DBProxyNotFoundFault."""
    for proxy in region.store.all(PROXY):
        if proxy["DBProxyName"] == name.lower():
            return proxy
    raise aws_error("DBProxyNotFoundFault", f"DBProxy '{name}' not found.")


def get_proxy_endpoint(region: RegionState, name: str) -> DBProxyEndpoint:
    """Return the additional endpoint with this name. Raises DBProxyEndpointNotFoundFault."""
    for endpoint in region.store.all(PROXY_ENDPOINT):
        if endpoint["DBProxyEndpointName"] == name.lower():
            return endpoint
    raise aws_error("DBProxyEndpointNotFoundFault", f"DBProxyEndpoint '{name}' not found.")


def proxy_resource_id(proxy: Proxy) -> str:
    """Return the key of a proxy's document, which stays the same when the proxy is renamed."""
    return proxy["DBProxyArn"].rpartition(":")[2]


def put_proxy(region: RegionState, proxy: Proxy) -> None:
    region.store.put(PROXY, proxy_resource_id(proxy), proxy)


def put_proxy_endpoint(region: RegionState, endpoint: DBProxyEndpoint) -> None:
    region.store.put(PROXY_ENDPOINT, endpoint["DBProxyEndpointArn"].rpartition(":")[2], endpoint)


def additional_endpoints(region: RegionState, proxy: Proxy) -> list[DBProxyEndpoint]:
    return [
        endpoint
        for endpoint in region.store.all(PROXY_ENDPOINT)
        if endpoint["DBProxyName"] == proxy["DBProxyName"]
    ]


def require_available(proxy: Proxy) -> None:
    if proxy["Status"] != "available":
        raise aws_error(
            "InvalidDBProxyStateFault",
            f"DB Proxy {proxy['DBProxyName']} is in an unsupported state - {proxy['Status'].upper()}, "
            "needs to be in [ACTIVE]",
        )


def validate_target_group_name(name: str | None) -> None:
    if name not in (None, "", DEFAULT_GROUP_NAME):
        raise aws_error(
            "DBProxyTargetGroupNotFoundFault", f"Requested resource not found - TargetGroup: {name}"
        )


def describe_target_group(region: RegionState, proxy: Proxy) -> Document:
    arn = region.arn("target-group", f"prx-tg-{proxy['DBProxyArn'].rpartition('prx-')[2]}")
    return {
        "DBProxyName": proxy["DBProxyName"],
        "TargetGroupName": DEFAULT_GROUP_NAME,
        "TargetGroupArn": arn,
        "IsDefault": True,
        "Status": "available",
        "ConnectionPoolConfig": proxy["_lab"]["pool"],
        "CreatedDate": proxy["CreatedDate"],
        "UpdatedDate": proxy["UpdatedDate"],
    }


def describe_proxy_endpoints(region: RegionState, proxy: Proxy) -> list[Document]:
    """Return a proxy's endpoints in the API's format, the default endpoint first."""
    default_fields = {
        "DBProxyEndpointName": DEFAULT_GROUP_NAME,
        "DBProxyEndpointArn": proxy["DBProxyArn"],
        "TargetRole": "READ_WRITE",
        "IsDefault": True,
    }
    inherited_keys = (
        "DBProxyName",
        "Status",
        "VpcId",
        "VpcSecurityGroupIds",
        "VpcSubnetIds",
        "Endpoint",
        "CreatedDate",
    )
    default_endpoint = {**default_fields, **pick_fields(proxy, inherited_keys)}
    return [default_endpoint, *map(public_fields, additional_endpoints(region, proxy))]


def find_proxy_targets(region: RegionState, proxy: Proxy) -> tuple[Cluster | None, list[Instance]]:
    """Return a proxy's target cluster, or None if it has none, and its target DB instances."""
    target_id = proxy["_lab"]["target"]
    if (cluster := find_cluster(region.store, target_id)) is not None:
        return cluster, cluster_members(region.store, cluster["DBClusterIdentifier"])
    instance = find_instance(region.store, target_id or "")
    return None, [instance] if instance is not None else []


def merge_pool_config(current: Document, changes: Document) -> Document:
    """Return the pool settings with `changes` applied. Raise AwsError if the result is invalid."""
    if "MaxIdleConnectionsPercent" in changes and "MaxConnectionsPercent" not in changes:
        raise invalid_parameter_combination(
            "MaxIdleConnectionsPercent must be specified together with MaxConnectionsPercent."
        )
    merged = {**current, **changes}
    if "MaxConnectionsPercent" in changes and "MaxIdleConnectionsPercent" not in changes:
        merged["MaxIdleConnectionsPercent"] = changes["MaxConnectionsPercent"] // 2
    limits: Sequence[tuple[str, int, int]] = (
        ("MaxConnectionsPercent", 1, 100),
        ("MaxIdleConnectionsPercent", 0, 100),
        ("ConnectionBorrowTimeout", 0, 300),
    )
    for name, minimum, maximum in limits:
        if not minimum <= merged[name] <= maximum:
            raise invalid_parameter_value(
                f"{name} must be between {minimum} and {maximum}, not {merged[name]}."
            )
    if merged["MaxIdleConnectionsPercent"] > merged["MaxConnectionsPercent"]:
        raise invalid_parameter_combination(
            f"MaxConnectionsPercent {merged['MaxConnectionsPercent']} must be greater than "
            f"MaxIdleConnectionsPercent {merged['MaxIdleConnectionsPercent']}"
        )
    if merged["SessionPinningFilters"]:
        raise invalid_parameter_combination(
            "SessionPinningFilters are not supported for the engine family POSTGRESQL."
        )
    return merged
