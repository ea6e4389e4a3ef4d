"""Builds the stored document of a new RDS instance, and formats instances for API responses."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.clusters.documents import format_security_groups
from aurora_lab.emulator.controlplane.clusters.instance_documents import (
    common_instance_fields,
    format_instance,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import (
    set_enhanced_monitoring,
    set_performance_insights,
)
from aurora_lab.emulator.controlplane.managed_passwords import new_master_user_secret
from aurora_lab.emulator.controlplane.rds_instances.controller import instance_restore_window
from aurora_lab.emulator.controlplane.rds_instances.storage import (
    OPTIMIZATION_DURATION,
    storage_changed_within,
)
from aurora_lab.emulator.controlplane.rds_instances.validation import resolve_parameter_group
from aurora_lab.emulator.controlplane.rds_instances.windows import resolve_windows
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    INSTANCE_SNAPSHOT,
    RDS_POSTGRES,
    Cluster,
    Instance,
    ServerRef,
    find_read_replicas,
    find_replica_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import OptionGroupMembership
from aurora_lab.emulator.controlplane.simple_resources.option_groups import default_option_group_name
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SUBNET_GROUP,
    get_subnet_group,
    usable_zones,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import public_fields
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.kms_keys import default_kms_key_arn
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Store, pick_fields

SOURCE_FIELDS = (
    "MasterUsername",
    "DBName",
    "EngineVersion",
    "StorageEncrypted",
    "StorageEncryptionType",
    "KmsKeyId",
)
"""Fields that a read replica always shares with its source."""
STORED_ONLY_PARAMS = ("MaxAllocatedStorage", "PromotionTier")
"""Parameters that are stored and returned but have no effect: a local disk does not autoscale."""


def build_rds_instance(
    region: RegionState,
    identifier: str,
    params: Document,
    storage_fields: Any,
    source: Instance | None,
) -> Instance:
    """Return the document of a new instance in status `creating`. With `source`, it is a read replica."""
    if source is not None:
        params = {**_inherited_params(source), **params}
    multi_az = bool(params.get("MultiAZ"))
    subnet_group = (params.get("DBSubnetGroupName") or DEFAULT_SUBNET_GROUP).lower()
    zone = params.get("AvailabilityZone") or _default_zone(region, subnet_group, source)
    is_public = params.get("PubliclyAccessible")
    encrypted = bool(params.get("KmsKeyId") or params.get("StorageEncrypted"))
    port = params.get("Port") or (source["Endpoint"]["Port"] if source else region.default_port)
    version = params.get("EngineVersion") or region.engines.default.version
    common = common_instance_fields(region, identifier, params, port)
    resource_id = common["DbiResourceId"]
    document: Instance = {
        **common,
        "Engine": RDS_POSTGRES,
        "EngineVersion": version,
        "MasterUsername": params.get("MasterUsername", ""),
        # A replica has no backups by default. They can be enabled at promotion (API `PromoteReadReplica`).
        "BackupRetentionPeriod": 0 if source else 1,
        "VpcSecurityGroups": format_security_groups(params.get("VpcSecurityGroupIds")),
        "DBParameterGroups": [
            {
                "DBParameterGroupName": resolve_parameter_group(
                    region, version, params.get("DBParameterGroupName")
                ),
                "ParameterApplyStatus": "in-sync",
            }
        ],
        "OptionGroupMemberships": [
            option_group_membership(params.get("OptionGroupName") or default_option_group_name(version))
        ],
        # Store only the name. The group's subnets are looked up whenever a response is built.
        "DBSubnetGroup": {"DBSubnetGroupName": subnet_group},
        "AvailabilityZone": zone,
        "MultiAZ": multi_az,
        "AutoMinorVersionUpgrade": params.get("AutoMinorVersionUpgrade", True),
        "LicenseModel": "postgresql-license",
        # Unless the request says otherwise, only an instance in the default subnet group is public (API).
        "PubliclyAccessible": subnet_group == DEFAULT_SUBNET_GROUP if is_public is None else is_public,
        "StorageEncrypted": encrypted,
        "StorageEncryptionType": "sse-kms" if encrypted else "none",
        "IAMDatabaseAuthenticationEnabled": bool(params.get("EnableIAMDatabaseAuthentication")),
        "DatabaseInsightsMode": "standard",
        "DeletionProtection": bool(params.get("DeletionProtection")),
        "EngineLifecycleSupport": params.get("EngineLifecycleSupport") or "open-source-rds-extended-support",
        "_lab": {
            "plane": source["_lab"]["plane"] if source else resource_id,
            "server": resource_id,
            "port": region.allocate_port(),
            "standby": allocate_server_id_and_port(region) if multi_az else None,
            "synchronous": False,
            "failover": None,
            "master_password": params.get("MasterUserPassword"),
            "restart": False,
        },
    }
    if params.get("EnableCloudwatchLogsExports"):
        document["EnabledCloudwatchLogsExports"] = params["EnableCloudwatchLogsExports"]
    set_enhanced_monitoring(document, params)
    set_performance_insights(region, document, params)
    document.update(
        storage_fields
        | resolve_windows(params, source)
        | pick_fields(params, ("BackupRetentionPeriod", "DBName", *STORED_ONLY_PARAMS))
    )
    if encrypted:
        document["KmsKeyId"] = params.get("KmsKeyId") or default_kms_key_arn(region)
    if params.get("ManageMasterUserPassword"):
        document["MasterUserSecret"] = new_master_user_secret(
            region, params.get("MasterUserSecretKmsKeyId"), "db"
        )
        document["_lab"]["rotated_at"] = iso_timestamp()
    if multi_az:
        document["SecondaryAvailabilityZone"] = next_availability_zone(region, subnet_group, zone)
    if source is not None:
        document.update(pick_fields(source, SOURCE_FIELDS))
        if params.get("KmsKeyId"):
            document["KmsKeyId"] = params["KmsKeyId"]
        document["ReadReplicaSourceDBInstanceIdentifier"] = source["DBInstanceIdentifier"]
        document["_lab"]["master_password"] = source["_lab"]["master_password"]
    return document


def format_rds_instance(region: RegionState, instance: Instance) -> Document:
    return add_derived_instance_fields(region, format_instance(region, instance))


def add_derived_instance_fields(region: RegionState, response: Any) -> Document:
    """Add the derived status, the restorable time and the subnet group to an instance's API response."""
    if response["DBInstanceStatus"] == "available" and is_backing_up(region, response):
        response["DBInstanceStatus"] = "backing-up"
    elif response["DBInstanceStatus"] == "available" and is_optimizing_storage(region, response):
        response["DBInstanceStatus"] = "storage-optimization"
    window = instance_restore_window(region, response) if response["DBInstanceStatus"] != "creating" else None
    if window is not None:
        response["LatestRestorableTime"] = iso_timestamp(datetime.fromtimestamp(window[1], UTC))
    return {
        "CustomerOwnedIpEnabled": False,
        "DedicatedLogVolume": False,
        "IsStorageConfigUpgradeAvailable": False,
        **response,
        "DBSubnetGroup": public_fields(
            get_subnet_group(region, response["DBSubnetGroup"]["DBSubnetGroupName"])
        ),
    }


def is_backing_up(region: RegionState, instance: Mapping[str, Any]) -> bool:
    """Return whether a manual snapshot is in progress. Automated snapshots don't use the instance's server."""
    return any(
        item["Status"] == "creating"
        and item["SnapshotType"] == "manual"
        and item["DbiResourceId"] == instance["DbiResourceId"]
        for item in region.store.all(INSTANCE_SNAPSHOT)
    )


def find_replicas(store: Store, source: Instance) -> list[Cluster | Instance]:
    """Return an instance's read replicas, and its Aurora read replica if it has one."""
    cluster = find_replica_cluster(store, source)
    return [*find_read_replicas(store, source["DBInstanceIdentifier"]), *([cluster] if cluster else [])]


def is_optimizing_storage(region: RegionState, instance: Mapping[str, Any]) -> bool:
    """Return whether the instance reports `storage-optimization` after a recent storage change."""
    stored = region.store.view(INSTANCE).get(instance["DBInstanceIdentifier"])
    return stored is not None and storage_changed_within(region, stored, OPTIMIZATION_DURATION)


def option_group_membership(option_group: str) -> OptionGroupMembership:
    return {"OptionGroupName": option_group, "Status": "in-sync"}


def next_availability_zone(region: RegionState, subnet_group: str, zone: str) -> str:
    """Return the subnet group's Availability Zone after `zone`, in which a standby or a read replica is placed."""
    zones = usable_zones(region, subnet_group)
    return next((item for item in zones if item > zone), zones[0])


def _inherited_params(source: Instance) -> Document:
    """Return the defaults that a read replica takes from its source (API `CreateDBInstanceReadReplica`)."""
    params = {
        "AutoMinorVersionUpgrade": source["AutoMinorVersionUpgrade"],
        "DBParameterGroupName": source["DBParameterGroups"][0]["DBParameterGroupName"],
        "EngineVersion": source["EngineVersion"],
    }
    if "OptionGroupMemberships" in source:
        params["OptionGroupName"] = source["OptionGroupMemberships"][0]["OptionGroupName"]
    return params


def _default_zone(region: RegionState, subnet_group: str, source: Instance | None) -> str:
    return (
        next_availability_zone(region, subnet_group, source["AvailabilityZone"])
        if source
        else usable_zones(region, subnet_group)[0]
    )


def allocate_server_id_and_port(region: RegionState) -> ServerRef:
    """Return a resource id and a free port for a new server. Raises NoFreePortError."""
    return {"resource": f"db-{random_id(26)}", "port": region.allocate_port()}
