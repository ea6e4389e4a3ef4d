"""Looks up and formats global databases, and validates and adds their member clusters."""

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.documents import put_cluster
from aurora_lab.emulator.controlplane.global_databases.links import get_replication_links
from aurora_lab.emulator.controlplane.managed_passwords import global_database_error
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, IAM_DB_AUTH, Cluster
from aurora_lab.emulator.controlplane.state.arns import parse_arn, resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import major_version, public_fields, require_document
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.global_databases import (
    GLOBAL_DATABASE,
    GlobalDatabase,
    allocate_storage_server,
    find_global_database,
    member_clusters,
    update_global_database,
)
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

MAX_SECONDARIES = 10
"""The limit on secondary clusters in one global database (FACTS 9.1)."""
PRIMARY_ONLY_PARAMS = {
    "MasterUsername": "user name",
    "MasterUserPassword": "password",
    "ManageMasterUserPassword": "managed password",
    "DatabaseName": "database name",
}
"""Parameters that a secondary cluster inherits and must not set, with their names in AWS's error messages."""


def get_global_database(region: RegionState, identifier: str) -> GlobalDatabase:
    """Return a global database by identifier or ARN. Raise GlobalClusterNotFoundFault if there is none."""
    store = region.regions.first.store
    name = resolve_resource_name(region, "global-cluster", identifier)
    message = f"Global cluster '{identifier}' not found"
    return require_document(store, GLOBAL_DATABASE, name, "GlobalClusterNotFoundFault", message)


def require_global_available(global_database: GlobalDatabase) -> None:
    """Raise InvalidGlobalClusterStateFault while a switchover or failover is in progress."""
    if global_database["Status"] != "available":
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"Global cluster {global_database['GlobalClusterIdentifier']} is in {global_database['Status']} "
            "state: it must be available.",
        )


def prepare_global_join(region: RegionState, name: str, engine: str, params: Document) -> GlobalDatabase:
    """Return the global database that a new cluster joins. Validate the join, and add inherited settings to `params`.

    Don't call this in a transaction. Raise GlobalClusterNotFoundFault, InvalidGlobalClusterStateFault,
    InvalidDBClusterStateFault or InvalidParameterCombination.
    """
    _reject_gateway(params)
    global_database = get_global_database(region, name)
    require_global_available(global_database)
    if engine != global_database["Engine"]:
        raise invalid_parameter_combination(
            f"The engine of global cluster {name} is {global_database['Engine']}, not {engine}."
        )
    clusters = member_clusters(region, global_database)
    if global_database["StorageEncrypted"]:
        params["StorageEncrypted"] = True
    if global_database["_lab"]["primary"] is None:
        if params.get("ManageMasterUserPassword"):
            raise global_database_error()
        if global_database.get("DatabaseName") and not params.get("DatabaseName"):
            params["DatabaseName"] = global_database["DatabaseName"]
        return global_database
    _reject_primary_only_params(params)
    if any(member_region is region for member_region, _ in clusters):
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"Global cluster {name} already has a cluster in {region.name}, and can have only one in each Region.",
        )
    if len(clusters) > MAX_SECONDARIES:
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"A global cluster can have at most {MAX_SECONDARIES} secondary clusters.",
        )
    if global_database["StorageEncrypted"] and not params.get("KmsKeyId"):
        raise invalid_parameter_combination(
            "For encrypted cross-region replica, kmsKeyId should be explicitly specified"
        )
    member_region, primary = clusters[0]
    if "MasterUserSecret" in primary:
        raise global_database_error()
    writer = find_writer(member_region.store, primary)
    if is_region_down(member_region) or primary["Status"] != "available" or writer is None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"Source cluster: {primary['DBClusterArn']} is in a state which is not valid for physical replication",
        )
    params["MasterUsername"] = primary["MasterUsername"]
    params["MasterUserPassword"] = primary["_lab"]["master_password"]
    if primary.get("DatabaseName"):
        params["DatabaseName"] = primary["DatabaseName"]
    version = primary["EngineVersion"]
    if params.get("EngineVersion") not in (None, version, major_version(version)):
        raise invalid_parameter_combination(
            f"The clusters of global cluster {name} have engine version {version}, not {params['EngineVersion']}."
        )
    params["EngineVersion"] = version
    return global_database


def _reject_primary_only_params(params: Document) -> None:
    for parameter, setting in PRIMARY_ONLY_PARAMS.items():
        if params.get(parameter):
            raise invalid_parameter_combination(
                f"Cannot specify {setting} for cross region replication cluster"
            )
    if params.get("MasterUserAuthenticationType") == IAM_DB_AUTH:
        raise invalid_parameter_combination(
            "Cannot specify the master user authentication type for cross region replication cluster"
        )


def _reject_gateway(params: Document) -> None:
    for parameter in ("WithExpressConfiguration", "EnableInternetAccessGateway"):
        if params.get(parameter):
            raise invalid_parameter_combination(
                f"{parameter} can't be combined with GlobalClusterIdentifier: a global cluster requires VPC networking."
            )


def add_global_member(region: RegionState, global_database: GlobalDatabase, cluster: Cluster) -> None:
    """Add a cluster as a secondary, or as the primary if there is none. Call this in the transaction that stores it."""
    resource_id = cluster["DbClusterResourceId"]
    is_primary = global_database["_lab"]["primary"] is None
    storage = None if is_primary else allocate_storage_server(region)
    cluster["_lab"]["global"] = {"id": global_database["GlobalClusterResourceId"], "storage": storage}
    put_cluster(region, cluster)

    def add_member(item: GlobalDatabase) -> None:
        item["_lab"]["members"].append({"region": region.name, "resource": resource_id})
        if is_primary:
            item["_lab"]["primary"] = resource_id

    update_global_database(region, global_database, add_member)


def get_member_by_arn(
    region: RegionState, global_database: GlobalDatabase, identifier: str
) -> tuple[RegionState, Cluster]:
    """Return a member cluster and its Region. Raise DBClusterNotFoundFault if there is none."""
    for member_region, cluster in member_clusters(region, global_database):
        if identifier.lower() == cluster["DBClusterArn"].lower():
            return member_region, cluster
    raise aws_error(
        "DBClusterNotFoundFault",
        f"DBCluster {identifier} is not a member of global cluster {global_database['GlobalClusterIdentifier']}.",
    ).with_advice("Specify the ARN of one of the global database's clusters.")


def get_member_to_remove(
    region: RegionState, global_database: GlobalDatabase, identifier: str
) -> tuple[RegionState, Cluster]:
    """Like `get_member_by_arn`, but raise InvalidParameterValue for a non-member, as RemoveFromGlobalCluster does."""
    arn = parse_arn(identifier)
    if arn is None:
        raise invalid_parameter_value(f"Malformed db cluster arn {identifier}")
    member_region = region.regions.get(arn.region)
    cluster = (
        member_region.store.get(CLUSTER, resolve_resource_name(member_region, "cluster", identifier))
        if member_region is not None
        else None
    )
    if cluster is not None and find_global_database(region, cluster) != global_database:
        raise invalid_parameter_value(
            f"{identifier} is not found in global cluster {global_database['GlobalClusterIdentifier']}"
        )
    return get_member_by_arn(region, global_database, identifier)


def format_global_database(region: RegionState, global_database: GlobalDatabase) -> Document:
    """Return a global database as the API's GlobalCluster structure."""
    response = public_fields(global_database)
    clusters = member_clusters(region, global_database)
    primary = global_database["_lab"]["primary"]
    secondary_arns = [
        cluster["DBClusterArn"] for _, cluster in clusters if cluster["DbClusterResourceId"] != primary
    ]
    response["GlobalClusterMembers"] = []
    for member_region, cluster in clusters:
        is_primary = cluster["DbClusterResourceId"] == primary
        connected = is_primary or get_replication_links(member_region).is_streaming(member_region, cluster)
        response["GlobalClusterMembers"].append(
            {
                "DBClusterArn": cluster["DBClusterArn"],
                "Readers": secondary_arns if is_primary else [],
                "IsWriter": is_primary,
                "GlobalWriteForwardingStatus": "disabled",
                "SynchronizationStatus": "connected" if connected else "pending-resync",
            }
        )
    if (change := global_database["_lab"]["change"]) is not None:
        arns_by_resource_id = {
            cluster["DbClusterResourceId"]: cluster["DBClusterArn"] for _, cluster in clusters
        }
        response["FailoverState"] = {
            "Status": "pending" if change["phase"] == "waiting" else global_database["Status"],
            "FromDbClusterArn": arns_by_resource_id.get(change["old"]),
            "ToDbClusterArn": arns_by_resource_id.get(change["target"]),
            "IsDataLossAllowed": change["loss"],
        }
    return response


def global_cluster_response(region: RegionState, identifier: str) -> Document:
    """Return an action's response, with the global database as it is stored now."""
    return {"GlobalCluster": format_global_database(region, get_global_database(region, identifier))}
