"""A cluster's network access type: VPC networking, or the internet access gateway (FACTS 13.29).

A cluster behind the gateway has no subnet group and no security groups, and accepts only IAM auth tokens.
"""

from collections.abc import Mapping
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.documents import (
    load_cluster_instances,
    set_gateway_access,
    set_vpc_access,
)
from aurora_lab.emulator.controlplane.clusters.validation import validate_network
from aurora_lab.emulator.controlplane.schema.documents import (
    IAM_DB_AUTH,
    PROXY,
    Cluster,
    is_replica_cluster,
    master_uses_iam,
    uses_or_awaits_gateway,
)
from aurora_lab.emulator.controlplane.simple_resources.placement import (
    resolve_placement,
    validate_instances_fit,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SUBNET_GROUP, get_subnet_group
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.deployments import find_deployment
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import MOVE_INTO_VPC_ADVICE, cluster_state_error

POSTGRESQL_PORT = 5432
VPC_PARAMS = ("DBSubnetGroupName", "VpcSecurityGroupIds", "NetworkType")
GATEWAY = "A DB cluster with an internet access gateway"


def is_default_port(region: RegionState, port: int | None) -> bool:
    """Return whether a port is unset or the default. The region has another one if 5432 is taken on this machine."""
    return port in (None, POSTGRESQL_PORT, region.default_port)


def requests_gateway(engine: str, params: Mapping[str, Any]) -> bool:
    """Return whether a request turns the gateway on. Raise InvalidParameterCombination for both or neither type."""
    gateway = bool(params.get("EnableInternetAccessGateway"))
    if gateway == params.get("EnableVPCNetworking", True):
        raise invalid_parameter_combination(
            "A DB cluster uses either VPC networking or an internet access gateway. Specify both EnableVPCNetworking "
            "and EnableInternetAccessGateway, one as true and the other as false."
        )
    if gateway and engine != AURORA_POSTGRESQL:
        raise invalid_parameter_combination(
            f"An internet access gateway is only available for {AURORA_POSTGRESQL}, not for {engine}."
        )
    return gateway


def validate_new_network_access(
    region: RegionState, engine: str, params: Document, *, is_restore: bool
) -> None:
    """Validate a new cluster's network access type, and give one with a gateway the default port. Raise AwsError."""
    if not requests_gateway(engine, params):
        return
    _validate_gateway_params(region, params)
    params["Port"] = None
    if not params.get("EnableIAMDatabaseAuthentication"):
        raise invalid_parameter_combination(f"{GATEWAY} requires EnableIAMDatabaseAuthentication to be true.")
    # A restore has no such parameter. Its master user is changed afterwards, with ModifyDBCluster.
    if not is_restore and params.get("MasterUserAuthenticationType") != IAM_DB_AUTH:
        raise invalid_parameter_combination(f"{GATEWAY} requires MasterUserAuthenticationType {IAM_DB_AUTH}.")


def extract_network_change(region: RegionState, cluster: Cluster, params: Document) -> None:
    """Record ModifyDBCluster's move into or out of a VPC as pending, and remove its parameters from `params`.

    Raise AwsError if the move is invalid, or if the request has settings that the gateway doesn't allow.
    """
    has_gateway = bool(cluster.get("InternetAccessGatewayEnabled"))
    wants_gateway = has_gateway
    current = {"EnableVPCNetworking": not has_gateway, "EnableInternetAccessGateway": has_gateway}
    # A request may repeat one of the current values. A move needs both parameters.
    if any(params.get(name) not in (None, value) for name, value in current.items()):
        wants_gateway = requests_gateway(cluster["Engine"], current | params)
    elif "network_later" in cluster["_lab"] and params.keys() & current.keys():
        raise cluster_state_error(
            cluster,
            "has a pending change of its network access type. Apply it first, with ApplyImmediately.",
        )
    if wants_gateway != has_gateway:
        if wants_gateway:
            _validate_move_out_of_vpc(region, cluster, params)
            cluster["_lab"]["network_later"] = {}
        else:
            cluster["_lab"]["network_later"] = _extract_vpc_settings(region, cluster, params)
        cluster["PendingModifiedValues"]["VPCNetworkingEnabled"] = not wants_gateway
        cluster["PendingModifiedValues"]["InternetAccessGatewayEnabled"] = wants_gateway
    leaves_gateway = cluster["PendingModifiedValues"].get("InternetAccessGatewayEnabled") is False
    if leaves_gateway and params.get("ApplyImmediately"):
        return  # The gateway's restrictions end with this request.
    if uses_or_awaits_gateway(cluster):
        _validate_gateway_params(region, params)
        params.pop("Port", None)


def apply_network_change(region: RegionState, cluster: Cluster) -> None:
    """Apply the pending move into or out of a VPC, if there is one. Raise DBSubnetGroupNotFoundFault."""
    to_gateway = cluster["PendingModifiedValues"].pop("InternetAccessGatewayEnabled", None)
    cluster["PendingModifiedValues"].pop("VPCNetworkingEnabled", None)
    settings = cluster["_lab"].pop("network_later", None)
    if settings is None:
        return
    if to_gateway:
        set_gateway_access(cluster)
    else:
        group = get_subnet_group(region, settings["DBSubnetGroupName"])
        set_vpc_access(cluster, group["DBSubnetGroupName"], settings["VpcSecurityGroupIds"])
    cluster["Status"] = "modifying"


def _extract_vpc_settings(region: RegionState, cluster: Cluster, params: Document) -> Document:
    subnet_group = params.pop("DBSubnetGroupName", None) or DEFAULT_SUBNET_GROUP
    validate_network(region, subnet_group, params.pop("NetworkType", None))
    validate_instances_fit(region, subnet_group, load_cluster_instances(region, cluster))
    settings = {
        "DBSubnetGroupName": subnet_group,
        "VpcSecurityGroupIds": params.pop("VpcSecurityGroupIds", None),
    }
    return settings | {"VpcSecurityGroupIds": resolve_placement(region, settings)}


def _validate_gateway_params(region: RegionState, params: Mapping[str, Any]) -> None:
    for name in VPC_PARAMS:
        if params.get(name):
            raise invalid_parameter_combination(
                f"{GATEWAY} is in no VPC, so you can't specify {name}. {MOVE_INTO_VPC_ADVICE}"
            )
    if not is_default_port(region, params.get("Port")):
        raise invalid_parameter_combination(f"{GATEWAY} supports only the default port.")
    uses_passwords = (
        params.get("EnableIAMDatabaseAuthentication") is False
        or params.get("MasterUserAuthenticationType") == "password"
        or params.get("ManageMasterUserPassword")
        or params.get("MasterUserPassword")
    )
    if uses_passwords:
        raise invalid_parameter_combination(
            f"{GATEWAY} supports only IAM database authentication: you can't turn that off, or give the master user "
            f"a password. {MOVE_INTO_VPC_ADVICE}"
        )


def _validate_move_out_of_vpc(region: RegionState, cluster: Cluster, params: Mapping[str, Any]) -> None:
    enables_iam = params.get("EnableIAMDatabaseAuthentication")
    obstacles = {
        "set EnableIAMDatabaseAuthentication to true": not (
            enables_iam or cluster["IAMDatabaseAuthenticationEnabled"]
        ),
        "specify ApplyImmediately with EnableIAMDatabaseAuthentication": enables_iam
        and not params.get("ApplyImmediately"),
        f"set MasterUserAuthenticationType to {IAM_DB_AUTH}": not (
            master_uses_iam(cluster) or params.get("MasterUserAuthenticationType") == IAM_DB_AUTH
        ),
        "first change its port to the default": not is_default_port(region, cluster["Port"]),
        "first turn off public access for its instances": any(
            item["PubliclyAccessible"] for item in load_cluster_instances(region, cluster)
        ),
        "first remove it from its global cluster": find_global_database(region, cluster) is not None,
        "first promote it": is_replica_cluster(cluster),
        "first delete its blue/green deployment": find_deployment(region, cluster) is not None,
        "first deregister it from its proxy": any(
            proxy["_lab"]["target"] == cluster["DbClusterResourceId"] for proxy in region.store.all(PROXY)
        ),
    }
    if remedies := [remedy for remedy, applies in obstacles.items() if applies]:
        raise invalid_parameter_combination(
            f"To move DB cluster {cluster['DBClusterIdentifier']} out of its VPC, {', and '.join(remedies)}."
        )
