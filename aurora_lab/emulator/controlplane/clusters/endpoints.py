"""The DBClusterEndpoint actions: manage custom endpoints, and list all endpoints (FACTS 3.14, 3.15)."""

from collections.abc import Sequence
from operator import itemgetter

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_cluster,
    load_cluster_instances,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    TAGS,
    Cluster,
    find_custom_endpoints,
    is_replica_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBClusterEndpoint, Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    FilterGetters,
    Filters,
    apply_filters,
    public_fields,
    require_resource,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.endpoints import names

CUSTOM_ENDPOINT_TYPES = ("READER", "WRITER", "ANY")


ENDPOINT_FILTERS: FilterGetters[DBClusterEndpoint] = {
    "db-cluster-endpoint-type": lambda item: item["EndpointType"].lower(),
    "db-cluster-endpoint-custom-type": lambda item: item.get("CustomEndpointType", "").lower(),
    "db-cluster-endpoint-id": lambda item: item.get("DBClusterEndpointIdentifier", ""),
    "db-cluster-endpoint-status": itemgetter("Status"),
}


class ClusterEndpointActions(Actions):
    """The API actions for cluster endpoints."""

    def create_db_cluster_endpoint(
        self,
        *,
        DBClusterIdentifier: str,
        DBClusterEndpointIdentifier: str,
        EndpointType: str,
        StaticMembers: list[str] | None = None,
        ExcludedMembers: list[str] | None = None,
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        """Create a custom endpoint with either a static member list or an exclusion list."""
        region = self.region
        identifier = normalize_identifier(DBClusterEndpointIdentifier, "DBClusterEndpointIdentifier")
        endpoint_type = _parse_endpoint_type(EndpointType)
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_cluster_available(cluster)
            if existing := region.store.get(CUSTOM_ENDPOINT, identifier):
                raise aws_error(
                    "DBClusterEndpointAlreadyExistsFault",
                    f"An endpoint with the identifier {identifier} already exists: {existing['Endpoint']}",
                )
            if (
                len(find_custom_endpoints(region.store, cluster["DBClusterIdentifier"]))
                >= QUOTAS["CustomEndpointsPerDBCluster"]
            ):
                raise aws_error(
                    "DBClusterEndpointQuotaExceededFault",
                    f"A cluster can have at most {QUOTAS['CustomEndpointsPerDBCluster']} custom endpoints.",
                )
            static, excluded = _validate_member_lists(region, cluster, StaticMembers, ExcludedMembers)
            endpoint: DBClusterEndpoint = {
                "DBClusterEndpointIdentifier": identifier,
                "DBClusterIdentifier": cluster["DBClusterIdentifier"],
                "DBClusterEndpointResourceIdentifier": f"cluster-endpoint-{random_id(26)}",
                "Endpoint": names.custom_endpoint(identifier, region.dns_id, region.name),
                "Status": "available",
                "EndpointType": "CUSTOM",
                "CustomEndpointType": endpoint_type,
                "StaticMembers": static,
                "ExcludedMembers": excluded,
                "DBClusterEndpointArn": region.arn("cluster-endpoint", identifier),
            }
            region.store.put(CUSTOM_ENDPOINT, identifier, endpoint)
            store_initial_tags(region, endpoint["DBClusterEndpointArn"], Tags)
        region.publish_changes()
        return {**public_fields(endpoint), "Status": "creating"}

    def describe_db_cluster_endpoints(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        DBClusterEndpointIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> Document:
        region = self.region
        clusters = (
            [get_cluster(region, DBClusterIdentifier)] if DBClusterIdentifier else region.store.all(CLUSTER)
        )
        endpoints = [
            endpoint
            for cluster in clusters
            for endpoint in (
                *_built_in_endpoints(region, cluster),
                *find_custom_endpoints(region.store, cluster["DBClusterIdentifier"]),
            )
        ]
        if DBClusterEndpointIdentifier is not None:
            identifier = resolve_resource_name(region, "cluster-endpoint", DBClusterEndpointIdentifier)
            endpoints = [item for item in endpoints if item.get("DBClusterEndpointIdentifier") == identifier]
        endpoints = apply_filters(endpoints, Filters, ENDPOINT_FILTERS)
        return {"DBClusterEndpoints": [public_fields(item) for item in endpoints]}

    def modify_db_cluster_endpoint(
        self,
        *,
        DBClusterEndpointIdentifier: str,
        EndpointType: str | None = None,
        StaticMembers: list[str] | None = None,
        ExcludedMembers: list[str] | None = None,
    ) -> Document:
        """Change an endpoint's type or members. Open connections aren't affected (FACTS 3.15)."""
        region = self.region
        with region.store.transaction():
            endpoint = _get_custom_endpoint(region, DBClusterEndpointIdentifier)
            cluster = get_cluster(region, endpoint["DBClusterIdentifier"])
            if EndpointType is not None:
                endpoint["CustomEndpointType"] = _parse_endpoint_type(EndpointType)
            if StaticMembers is not None or ExcludedMembers is not None:
                static, excluded = _validate_member_lists(region, cluster, StaticMembers, ExcludedMembers)
                endpoint.update({"StaticMembers": static, "ExcludedMembers": excluded})
            region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
        region.publish_changes()
        return {**public_fields(endpoint), "Status": "modifying"}

    def delete_db_cluster_endpoint(self, *, DBClusterEndpointIdentifier: str) -> Document:
        region = self.region
        with region.store.transaction():
            endpoint = _get_custom_endpoint(region, DBClusterEndpointIdentifier)
            region.store.delete(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"])
            region.store.delete(TAGS, endpoint["DBClusterEndpointArn"])
        region.publish_changes()
        return {**public_fields(endpoint), "Status": "deleting"}


def _built_in_status(region: RegionState, cluster: Cluster, endpoint_type: str) -> str:
    """Return the status of the writer or reader endpoint.

    AWS creates both with the cluster's first instance. A secondary cluster has no writer.
    """
    if cluster["Status"] == "deleting":
        return "deleting"
    if (
        endpoint_type == "WRITER"
        and secondary_storage_server(cluster) is not None
        and not is_replica_cluster(cluster)
    ):
        return "inactive"
    has_created_instance = any(
        item["DBInstanceStatus"] != "creating" for item in load_cluster_instances(region, cluster)
    )
    return "available" if has_created_instance and cluster["Status"] != "creating" else "creating"


def _built_in_endpoints(region: RegionState, cluster: Cluster) -> list[DBClusterEndpoint]:
    return [
        {
            "DBClusterIdentifier": cluster["DBClusterIdentifier"],
            "Endpoint": host,
            "Status": _built_in_status(region, cluster, endpoint_type),
            "EndpointType": endpoint_type,
        }
        for host, endpoint_type in ((cluster["Endpoint"], "WRITER"), (cluster["ReaderEndpoint"], "READER"))
    ]


def _get_custom_endpoint(region: RegionState, identifier: str) -> DBClusterEndpoint:
    return require_resource(region, CUSTOM_ENDPOINT, "cluster-endpoint", identifier)


def _parse_endpoint_type(value: str) -> str:
    if value.upper() not in CUSTOM_ENDPOINT_TYPES:
        raise invalid_parameter_value(
            f"Invalid endpoint type {value}: it must be one of {', '.join(CUSTOM_ENDPOINT_TYPES)}."
        )
    return value.upper()


def _validate_member_lists(
    region: RegionState, cluster: Cluster, static: list[str] | None, excluded: list[str] | None
) -> tuple[list[str], list[str]]:
    if static and excluded:
        raise invalid_parameter_value("You can't specify both static and excluded members")
    instance_names = {item["DBInstanceIdentifier"] for item in load_cluster_instances(region, cluster)}
    for name in (*(static or ()), *(excluded or ())):
        if name.lower() not in instance_names:
            raise aws_error(
                "DBInstanceNotFoundFault",
                f"DBInstance {name} not found in cluster {cluster['DBClusterIdentifier']}.",
            )
    return [name.lower() for name in static or ()], [name.lower() for name in excluded or ()]
