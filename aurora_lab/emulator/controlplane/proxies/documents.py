"""What is stored of proxies and their endpoints, and how the API shows it.

A proxy has one target group, `default`, as AWS makes it, with one cluster or DB instance behind it. Its own document
has both.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.resources.documents import (
    ENDPOINT,
    PROXY,
    Cluster,
    Instance,
    Proxy,
    find_cluster,
    find_instance,
    members_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBProxyEndpoint
from aurora_lab.emulator.controlplane.state.common import (
    invalid_parameter_combination,
    invalid_parameter_value,
    public,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked

GROUP = "default"
POOL = {
    "MaxConnectionsPercent": 100,
    "MaxIdleConnectionsPercent": 50,
    "ConnectionBorrowTimeout": 120,
    "SessionPinningFilters": [],
    "InitQuery": "",
}
"""The settings of a new target group (API `ConnectionPoolConfiguration`)."""


def find_proxy(region: RegionState, name: str) -> Proxy:
    for item in region.store.all(PROXY):
        if item["DBProxyName"] == name.lower():
            return item
    raise aws_error("DBProxyNotFoundFault", f"DBProxy {name} not found.")


def find_endpoint(region: RegionState, name: str) -> DBProxyEndpoint:
    """A further endpoint by its name. Raises DBProxyEndpointNotFoundFault."""
    for item in region.store.all(ENDPOINT):
        if item["DBProxyEndpointName"] == name.lower():
            return item
    raise aws_error("DBProxyEndpointNotFoundFault", f"DBProxyEndpoint {name} not found.")


def key_of(proxy: Proxy) -> str:
    """The id of a proxy's document, which outlives the proxy's name."""
    return proxy["DBProxyArn"].rpartition(":")[2]


def put_proxy(region: RegionState, proxy: Proxy) -> None:
    region.store.put(PROXY, key_of(proxy), proxy)


def unite_copies(region: RegionState) -> None:
    """Merge each proxy with the copy that a blue/green switchover of release e6aeac2 stored under its name.

    Only the copy has the target that the switchover gave it.
    """
    store = region.store
    with store.transaction():
        for name in {proxy["DBProxyName"] for proxy in store.all(PROXY)}:
            if (copy := store.get(PROXY, name)) is None:
                continue
            store.delete(PROXY, name)
            if (proxy := store.get(PROXY, key_of(copy))) is not None:
                proxy["_lab"]["target"] = copy["_lab"]["target"]
                put_proxy(region, proxy)


def put_endpoint(region: RegionState, endpoint: DBProxyEndpoint) -> None:
    region.store.put(ENDPOINT, endpoint["DBProxyEndpointArn"].rpartition(":")[2], endpoint)


def endpoints_of(region: RegionState, proxy: Proxy) -> list[DBProxyEndpoint]:
    return [item for item in region.store.all(ENDPOINT) if item["DBProxyName"] == proxy["DBProxyName"]]


def require_available(proxy: Proxy) -> None:
    if proxy["Status"] != "available":
        raise aws_error(
            "InvalidDBProxyStateFault",
            f"DBProxy {proxy['DBProxyName']} is {proxy['Status']}: it must be available.",
        )


def check_group(name: str | None) -> None:
    if name not in (None, "", GROUP):
        raise aws_error("DBProxyTargetGroupNotFoundFault", f"DBProxyTargetGroup {name} not found.")


def show_group(region: RegionState, proxy: Proxy) -> dict[str, Any]:
    arn = region.arn("target-group", f"prx-tg-{proxy['DBProxyArn'].rpartition('prx-')[2]}")
    return {
        "DBProxyName": proxy["DBProxyName"],
        "TargetGroupName": GROUP,
        "TargetGroupArn": arn,
        "IsDefault": True,
        "Status": "available",
        "ConnectionPoolConfig": proxy["_lab"]["pool"],
        "CreatedDate": proxy["CreatedDate"],
        "UpdatedDate": proxy["UpdatedDate"],
    }


def show_endpoints(region: RegionState, proxy: Proxy) -> list[dict[str, Any]]:
    """The endpoints of a proxy, its default one first."""
    own = {
        "DBProxyEndpointName": GROUP,
        "DBProxyEndpointArn": proxy["DBProxyArn"],
        "TargetRole": "READ_WRITE",
        "IsDefault": True,
    }
    same = (
        "DBProxyName",
        "Status",
        "VpcId",
        "VpcSecurityGroupIds",
        "VpcSubnetIds",
        "Endpoint",
        "CreatedDate",
    )
    first = {**own, **picked(proxy, same)}
    return [first, *(public(item) for item in endpoints_of(region, proxy))]


def behind(region: RegionState, proxy: Proxy) -> tuple[Cluster | None, list[Instance]]:
    """The cluster behind a proxy, or None, and the DB instances."""
    resource = proxy["_lab"]["target"]
    if (cluster := find_cluster(region.store, resource)) is not None:
        return cluster, members_of(region.store, cluster["DBClusterIdentifier"])
    found = find_instance(region.store, resource or "")
    return None, [found] if found is not None else []


def checked_pool(before: dict[str, Any], asked: dict[str, Any]) -> dict[str, Any]:
    if "MaxIdleConnectionsPercent" in asked and "MaxConnectionsPercent" not in asked:
        raise invalid_parameter_combination(
            "MaxIdleConnectionsPercent also needs a value for MaxConnectionsPercent."
        )
    found = {**before, **asked}
    if "MaxConnectionsPercent" in asked and "MaxIdleConnectionsPercent" not in asked:
        found["MaxIdleConnectionsPercent"] = asked["MaxConnectionsPercent"] // 2
    limits: Sequence[tuple[str, int, int]] = (
        ("MaxConnectionsPercent", 1, 100),
        ("MaxIdleConnectionsPercent", 0, found["MaxConnectionsPercent"]),
        ("ConnectionBorrowTimeout", 0, 300),
    )
    for name, least, most in limits:
        if not least <= found[name] <= most:
            raise invalid_parameter_value(f"{name} must be between {least} and {most}, not {found[name]}.")
    if found["SessionPinningFilters"]:
        raise invalid_parameter_combination(
            "SessionPinningFilters are not supported for the engine family POSTGRESQL."
        )
    return found


# The events of RDS about proxies (UG `rds-proxy.events`).

CREATED = "creation", "RDS-EVENT-0203", "RDS created DB proxy {name}."
MODIFIED = "configuration change", "RDS-EVENT-0204", "RDS modified DB proxy {name}."
DELETED = "deletion", "RDS-EVENT-0205", "RDS deleted DB proxy {name}."
ENDPOINT_CREATED = "creation", "RDS-EVENT-0206", "RDS created endpoint {other} for DB proxy {name}."
ENDPOINT_MODIFIED = (
    "configuration change",
    "RDS-EVENT-0207",
    "RDS modified endpoint {other} of DB Proxy {name}.",
)
ENDPOINT_DELETED = "deletion", "RDS-EVENT-0208", "RDS deleted endpoint {other} for DB proxy {name}."
INSTANCE_ADDED = (
    "configuration change",
    "RDS-EVENT-0213",
    "RDS detected the addition of the DB instance and automatically added it to the target group of the DB proxy "
    "{name}.",
)
INSTANCE_GONE = (
    "configuration change",
    "RDS-EVENT-0214",
    "RDS detected deletion of DB instance {other} and automatically removed it from target group default of DB proxy "
    "{name}.",
)
CLUSTER_GONE = (
    "configuration change",
    "RDS-EVENT-0215",
    "RDS detected deletion of DB cluster {other} and automatically removed it from target group default of DB proxy "
    "{name}.",
)
OF_ENDPOINTS = ENDPOINT_CREATED, ENDPOINT_MODIFIED, ENDPOINT_DELETED


def tell(region: RegionState, proxy: Proxy, event: tuple[str, str, str], other: str = "") -> None:
    """Record a proxy's event; `other` is the endpoint or the database in its message."""
    category, number, message = event
    name = proxy["DBProxyName"]
    document = {
        "SourceIdentifier": other if event in OF_ENDPOINTS else name,
        "SourceType": "db-proxy",
        "Message": message.format(name=name, other=other),
        "EventCategories": [category],
        "SourceArn": region.arn("db-proxy", name),
        "_lab": {"event_id": number},
    }
    region.store.add_event(region.now(), document)
