"""Aurora cluster documents: builds new ones, looks them up, and formats them for API responses."""

import hashlib
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.clusters import backtrack_window
from aurora_lab.emulator.controlplane.clusters.backups import format_restore_window, restorable_time_range
from aurora_lab.emulator.controlplane.controllers.failures import displayed_status, failure_cause
from aurora_lab.emulator.controlplane.controllers.scheduling import has_stable_status, hold_waiter
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.managed_passwords import secret_status
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    IAM_DB_AUTH,
    INSTANCE,
    TAGS,
    Cluster,
    Instance,
    cluster_members,
    find_custom_endpoints,
    find_instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import (
    ServerlessV2ScalingConfigurationInfo,
    VpcSecurityGroupMembership,
)
from aurora_lab.emulator.controlplane.simple_resources.engines import DEFAULT_PLATFORM_VERSION
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SECURITY_GROUP
from aurora_lab.emulator.controlplane.state.common import (
    IDENTIFIER_FILTERS,
    FilterGetters,
    Filters,
    add_filter_value,
    apply_filters,
    public_fields,
    require_resource,
)
from aurora_lab.emulator.controlplane.state.databases import resource_name
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.kms_keys import default_kms_key_arn
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import cluster_state_error
from aurora_lab.emulator.controlplane.store import Document, Kind, mutable_copy
from aurora_lab.emulator.endpoints import names

IO_OPTIMIZED_COOLDOWN = timedelta(days=30)
"""Minimum lab time between two switches to I/O-Optimized (FACTS 8.39)."""
DEFAULT_AUTO_PAUSE_SECONDS = 300
"""The default of SecondsUntilAutoPause (FACTS 5.14)."""
TEMPORARY_STATUSES = ("creating", "modifying", "rebooting", "failing-over", "starting", "backing-up")
CANNOT_REBOOT = (
    "Can only reboot db instances with state in: available, storage-optimization, storage-initialization, "
    "incompatible-credentials, incompatible-parameters.  Instance {name} has state: {status}."
)


def build_cluster_document(region: RegionState, identifier: str, params: Document) -> Cluster:
    """Build the document of a new cluster, with the status `creating`, from validated parameters."""
    resource_id = f"cluster-{random_id(26)}"
    storage_type = params.get("StorageType") or "aurora"
    has_kms_key = bool(params.get("KmsKeyId") or params.get("StorageEncrypted"))
    document: Cluster = {
        "AllocatedStorage": 1,
        "AvailabilityZones": params["AvailabilityZones"],
        "BackupRetentionPeriod": params.get("BackupRetentionPeriod") or 1,
        "DBClusterParameterGroup": params["DBClusterParameterGroupName"],
        "DBSubnetGroup": params.get("DBSubnetGroupName") or "default",
        "Status": "creating",
        "Engine": get_engine(params["EngineVersion"]).name,
        "EngineVersion": params["EngineVersion"],
        "EngineMode": "provisioned",
        "Port": params["Port"],
        "MasterUsername": params["MasterUsername"],
        "PreferredBackupWindow": params["PreferredBackupWindow"],
        "PreferredMaintenanceWindow": params["PreferredMaintenanceWindow"],
        "ReadReplicaIdentifiers": [],
        "VpcSecurityGroups": format_security_groups(params.get("VpcSecurityGroupIds")),
        # Storage is always encrypted at rest, but since February 2026, `sse-rds` is reported as
        # StorageEncrypted=false (FACTS 11.11, 11.12).
        "StorageEncrypted": has_kms_key,
        "StorageEncryptionType": "sse-kms" if has_kms_key else "sse-rds",
        "DbClusterResourceId": resource_id,
        "AssociatedRoles": [role | {"Status": "ACTIVE"} for role in params.get("AssociatedRoles") or ()],
        "IAMDatabaseAuthenticationEnabled": bool(params.get("EnableIAMDatabaseAuthentication")),
        "ClusterCreateTime": region.now(),
        "EnabledCloudwatchLogsExports": params.get("EnableCloudwatchLogsExports") or [],
        "AutoMinorVersionUpgrade": params.get("AutoMinorVersionUpgrade", True),
        "DeletionProtection": bool(params.get("DeletionProtection")),
        "HttpEndpointEnabled": bool(params.get("EnableHttpEndpoint")),
        "ActivityStreamStatus": "stopped",
        "CopyTagsToSnapshot": bool(params.get("CopyTagsToSnapshot")),
        "CrossAccountClone": False,
        "DomainMemberships": [],
        "NetworkType": "IPV4",
        "EngineLifecycleSupport": params.get("EngineLifecycleSupport") or "open-source-rds-extended-support",
        "PendingModifiedValues": {},
        "_lab": {
            "master_password": params["MasterUserPassword"],
            "writer": None,
            "epoch": 1,
            "failover": None,
            "next_order": 0,
        },
    }
    document.update(cluster_name_fields(region, identifier))
    if params.get("MasterUserAuthenticationType") == IAM_DB_AUTH:
        document["_lab"]["master_iam"] = True
    if params.get("EnableInternetAccessGateway"):
        set_gateway_access(document)
    elif params.get("EnableVPCNetworking"):
        set_vpc_access(document, document["DBSubnetGroup"], params.get("VpcSecurityGroupIds"))
    if params.get("DatabaseName"):
        document["DatabaseName"] = params["DatabaseName"]
    if params.get("BacktrackWindow"):
        document["BacktrackWindow"] = params["BacktrackWindow"]
    if has_kms_key:
        document["KmsKeyId"] = params.get("KmsKeyId") or default_kms_key_arn(region)
    set_storage_type(region, document, storage_type)
    if scaling := params.get("ServerlessV2ScalingConfiguration"):
        set_serverless_scaling(document, scaling)
    return document


def cluster_name_fields(region: RegionState, identifier: str) -> Any:
    """Return the fields that change when a cluster is renamed."""
    return {
        "DBClusterIdentifier": identifier,
        "DBClusterArn": region.arn("cluster", identifier),
        "Endpoint": names.cluster_endpoint(identifier, region.dns_id, region.name),
        "ReaderEndpoint": names.reader_endpoint(identifier, region.dns_id, region.name),
    }


def set_gateway_access(document: Cluster) -> None:
    """Give a cluster an internet access gateway, in place of its subnet group and security groups."""
    document.update({"VPCNetworkingEnabled": False, "InternetAccessGatewayEnabled": True})
    document["VpcSecurityGroups"] = []
    document.pop("DBSubnetGroup", None)


def set_vpc_access(document: Cluster, subnet_group: str, security_group_ids: list[str] | None) -> None:
    document.update({"VPCNetworkingEnabled": True, "InternetAccessGatewayEnabled": False})
    document["VpcSecurityGroups"] = format_security_groups(security_group_ids)
    document["DBSubnetGroup"] = subnet_group


def set_storage_type(region: RegionState, document: Cluster, storage_type: str) -> None:
    """Set the storage type. The default, `aurora`, isn't stored, because responses omit it (FACTS 8.40).

    Raise StorageTypeNotAvailableFault for a second switch to `aurora-iopt1` within 30 days (FACTS 8.39).
    """
    if storage_type == "aurora":
        document.pop("StorageType", None)
        return
    if document.get("StorageType") == storage_type:
        return
    allowed_from = document.get("IOOptimizedNextAllowedModificationTime")
    if allowed_from is not None and region.now() < allowed_from:
        raise aws_error(
            "StorageTypeNotAvailableFault",
            f"You can't modify the storage type of this DB cluster yet. Try again after {allowed_from}.",
        )
    document["IOOptimizedNextAllowedModificationTime"] = region.clock.timestamp_after(IO_OPTIMIZED_COOLDOWN)
    document["StorageType"] = storage_type


def set_serverless_scaling(document: Cluster, scaling: Document) -> None:
    """Set the Serverless v2 capacity range. SecondsUntilAutoPause exists only with a minimum of 0 (FACTS 5.14)."""
    configuration: ServerlessV2ScalingConfigurationInfo = {
        "MinCapacity": scaling["MinCapacity"],
        "MaxCapacity": scaling["MaxCapacity"],
    }
    if scaling["MinCapacity"] == 0:
        configuration["SecondsUntilAutoPause"] = (
            scaling.get("SecondsUntilAutoPause") or DEFAULT_AUTO_PAUSE_SECONDS
        )
    document["ServerlessV2ScalingConfiguration"] = configuration
    # Every cluster of this region is treated as newly created, so it gets the newest platform version (FACTS 5.4).
    document["ServerlessV2PlatformVersion"] = DEFAULT_PLATFORM_VERSION


def format_cluster(region: RegionState, cluster: Cluster) -> Document:
    """Return a cluster as the API's DBCluster structure."""
    response = public_fields(cluster) | {"Status": displayed_status(region, cluster)}
    instances = cluster_members(region.store, cluster["DBClusterIdentifier"])
    writer = cluster["_lab"]["writer"]
    response["DBClusterMembers"] = [
        {
            "DBInstanceIdentifier": item["DBInstanceIdentifier"],
            "IsClusterWriter": item["DBInstanceIdentifier"] == writer,
            "DBClusterParameterGroupStatus": item["_lab"]["cluster_group_status"],
            "PromotionTier": item["PromotionTier"],
        }
        for item in instances
    ]
    response["MultiAZ"] = len({item["AvailabilityZone"] for item in instances}) > 1
    custom_endpoints = find_custom_endpoints(region.store, cluster["DBClusterIdentifier"])
    response["CustomEndpoints"] = [item["Endpoint"] for item in custom_endpoints]
    if time_range := restorable_time_range(region, cluster):
        window = format_restore_window(time_range)
        response["EarliestRestorableTime"] = window["EarliestTime"]
        response["LatestRestorableTime"] = window["LatestTime"]
    response |= backtrack_window.format_backtrack_fields(region, cluster)
    if secret := cluster.get("MasterUserSecret"):
        response["MasterUserSecret"] = {**secret, "SecretStatus": secret_status(cluster)}
    response.setdefault("DatabaseInsightsMode", "standard")
    response |= {"HostedZoneId": hosted_zone_id(region), "ClusterScalabilityType": "standard"}
    if (global_database := find_global_database(region, cluster)) is not None:
        response["GlobalClusterIdentifier"] = global_database["GlobalClusterIdentifier"]
    if source := find_instance(region.store, cluster["_lab"].get("replica", {}).get("source", "")):
        response["ReplicationSourceIdentifier"] = source["DBInstanceArn"]
    tags = region.store.view(TAGS).get(cluster["DBClusterArn"])
    response["TagList"] = mutable_copy(tags["TagList"]) if tags else []
    return response


def hosted_zone_id(region: RegionState) -> str:
    """Return the id of the endpoints' DNS zone in Route 53's format. It is stable across restarts."""
    return f"Z{hashlib.sha256(region.name.encode()).hexdigest()[:13].upper()}"


def load_cluster_instances(region: RegionState, cluster: Cluster) -> list[Instance]:
    """Return mutable copies of a cluster's instance documents, oldest first."""
    return [mutable_copy(item) for item in cluster_members(region.store, cluster["DBClusterIdentifier"])]


def format_security_groups(identifiers: list[str] | None) -> list[VpcSecurityGroupMembership]:
    """Return the API's memberships for these security groups, or for the default group if there are none."""
    return [
        {"VpcSecurityGroupId": identifier, "Status": "active"}
        for identifier in identifiers or [DEFAULT_SECURITY_GROUP]
    ]


def get_cluster(region: RegionState, identifier: str) -> Cluster:
    """Return a cluster by identifier or ARN. Raise DBClusterNotFoundFault if there is none."""
    return require_resource(region, CLUSTER, "cluster", identifier)


def put_cluster(region: RegionState, cluster: Cluster) -> None:
    region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)


@contextmanager
def edit_cluster(region: RegionState, identifier: str) -> Iterator[Cluster]:
    """Let an action change a cluster in a transaction. Then store it, and wake its controller."""
    with region.store.transaction():
        cluster = get_cluster(region, identifier)
        yield cluster
        put_cluster(region, cluster)
    region.publish_changes()
    region.wake_cluster(cluster["DBClusterIdentifier"])


def require_cluster_available(cluster: Cluster, message: str = "") -> None:
    """`message` is AWS's wording for the action, if it is known, with `{name}` and `{status}`."""
    if cluster["Status"] != "available":
        if message:
            text = message.format(name=cluster["DBClusterIdentifier"], status=cluster["Status"])
            error = aws_error("InvalidDBClusterStateFault", text)
            raise _advise_waiting(error, cluster["DBClusterIdentifier"], cluster["Status"])
        raise cluster_state_error(cluster)


def get_instance(region: RegionState, identifier: str) -> Instance:
    """Return an instance by identifier or ARN. Raise DBInstanceNotFoundFault if there is none."""
    return require_resource(region, INSTANCE, "db", identifier)


def describe_databases[D: (Cluster, Instance)](
    region: RegionState,
    kind: Kind[D],
    identifier: str | None,
    filters: Filters | None,
    getters: FilterGetters[D],
) -> list[D]:
    """Return the clusters or instances that a Describe request selects, by identifier or ARN and by filters."""
    id_filter = "db-cluster-id" if kind == CLUSTER else "db-instance-id"

    def find_matches() -> list[D]:
        if identifier is None:
            return apply_filters(region.store.all(kind), filters, getters)
        named = require_resource(region, kind, IDENTIFIER_FILTERS[id_filter], identifier)
        if not filters:
            return [named]
        with_name = add_filter_value(filters, id_filter, resource_name(named))
        if matching := apply_filters(region.store.all(kind), with_name, getters):
            return matching
        raise aws_error(f"{kind}NotFoundFault", f"{kind} {identifier} not found.")

    return hold_waiter(
        region, find_matches, lambda item: has_stable_status(item) and not failure_cause(region, item)
    )


def put_instance(region: RegionState, instance: Instance) -> None:
    region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)


def instance_state_error(
    instance: Instance, expected: str = "available", status: str = "", message: str = ""
) -> AwsError:
    """Build the error for an instance in the wrong status. `status` defaults to the stored one.

    `message` is as for `require_cluster_available`.
    """
    text = (message or "Instance {name} is in {status} state: it must be {expected}.").format(
        name=instance["DBInstanceIdentifier"],
        status=status or instance["DBInstanceStatus"],
        expected=expected,
    )
    error = aws_error("InvalidDBInstanceStateFault", text)
    return _advise_waiting(error, instance["DBInstanceIdentifier"], status or instance["DBInstanceStatus"])


def _advise_waiting(error: AwsError, name: str, status: str) -> AwsError:
    if status not in TEMPORARY_STATUSES:
        return error
    return error.with_advice(
        f"`{name}` still had the status {status}. Wait until it is available before this call."
    )


def cannot_modify_message(instance: Instance) -> str:
    return {
        "stopped": "You can't modify a stopped DB instance. Start the DB instance, and then modify it.",
        "deleting": "The specified database instance is currently in deleting state, which is a terminal state.",
    }.get(instance["DBInstanceStatus"], "Database instance is not in available state.")


def require_instance_available(instance: Instance, message: str = "") -> None:
    if instance["DBInstanceStatus"] != "available":
        raise instance_state_error(instance, message=message)
