"""Instance documents: builds those of new Aurora instances, and formats any instance for API responses."""

import uuid
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import hosted_zone_id
from aurora_lab.emulator.controlplane.clusters.monitoring import INHERITED_MONITORING_FIELDS
from aurora_lab.emulator.controlplane.clusters.validation import aurora_option_group_name
from aurora_lab.emulator.controlplane.controllers.failures import displayed_status
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.managed_passwords import secret_status
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    TAGS,
    Cluster,
    Instance,
    is_rds_instance,
    move_tags,
    replication_fields,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBInstance
from aurora_lab.emulator.controlplane.simple_resources.certificates import certificate_expiry
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SUBNET_GROUP,
    get_subnet_group,
    subnet_group_name,
    usable_zones,
)
from aurora_lab.emulator.controlplane.state.common import public_fields
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.outages import zone_outages
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, pick_fields
from aurora_lab.emulator.endpoints import names

DEFAULT_CA = "rds-ca-rsa2048-g1"
"""The default certificate authority (FACTS 3.23)."""
SHARED_CLUSTER_FIELDS = (
    "BackupRetentionPeriod",
    "DatabaseInsightsMode",
    "EngineLifecycleSupport",
    "EngineVersion",
    "IAMDatabaseAuthenticationEnabled",
    "PreferredBackupWindow",
    "VPCNetworkingEnabled",
    "VpcSecurityGroups",
)
"""Fields that an instance always takes from its cluster. They can't be changed per instance."""
COPIED_CLUSTER_FIELDS = (
    *INHERITED_MONITORING_FIELDS,
    "BackupRetentionPeriod",
    "DBClusterIdentifier",
    "Engine",
    "EngineLifecycleSupport",
    "EngineVersion",
    "IAMDatabaseAuthenticationEnabled",
    "KmsKeyId",
    "MasterUsername",
    "PreferredBackupWindow",
    "StorageEncrypted",
    "StorageEncryptionType",
    "VpcSecurityGroups",
)
"""Fields that a new instance copies from its cluster."""


def build_instance_document(
    region: RegionState, cluster: Cluster, identifier: str, params: Document, siblings: list[Instance]
) -> Instance:
    """Build the document of a new Aurora instance, with the status `creating`, from validated parameters."""
    cluster_zones = usable_zones(region, subnet_group_name(cluster))
    # Avoid AZs that are down, since the instance couldn't start there.
    healthy_zones = [name for name in cluster_zones if name not in zone_outages(region)]
    # By default, spread the instances evenly (FACTS 4.16).
    used_zones = [item["AvailabilityZone"] for item in siblings]
    zone = params.get("AvailabilityZone") or min(sorted(healthy_zones or cluster_zones), key=used_zones.count)
    # API `CreateDBInstance.PubliclyAccessible`: an Aurora instance is private, unless the request names this group.
    names_default_group = params.get("DBSubnetGroupName", "").lower() == DEFAULT_SUBNET_GROUP
    instance: Instance = {
        **common_instance_fields(region, identifier, params, cluster["Port"]),
        "AllocatedStorage": 1,
        "DBParameterGroups": [
            {"DBParameterGroupName": params["DBParameterGroupName"], "ParameterApplyStatus": "in-sync"}
        ],
        "AvailabilityZone": zone,
        "PreferredMaintenanceWindow": params["PreferredMaintenanceWindow"],
        "MultiAZ": False,
        "AutoMinorVersionUpgrade": params.get("AutoMinorVersionUpgrade", cluster["AutoMinorVersionUpgrade"]),
        "ReadReplicaDBInstanceIdentifiers": [],
        "LicenseModel": get_engine(cluster).license,
        "PubliclyAccessible": params.get("PubliclyAccessible", names_default_group),
        "StorageType": cluster.get("StorageType", "aurora"),
        "PromotionTier": 1 if params.get("PromotionTier") is None else params["PromotionTier"],
        "DeletionProtection": False,
        "CustomerOwnedIpEnabled": False,
        "DedicatedLogVolume": False,
        "StorageThroughput": 0,
        "_lab": {
            "port": region.allocate_port(),
            "order": cluster["_lab"]["next_order"],
            # `aurora_replica_status()` reports a UUID as a reader's session id (FACTS 7.31).
            "session_id": str(uuid.uuid4()),
            "cluster_group_status": "in-sync",
            "parameters": {},
            "restart": False,
        },
    }
    instance.update(pick_fields(cluster, COPIED_CLUSTER_FIELDS))
    if cluster.get("DatabaseName"):
        instance["DBName"] = cluster["DatabaseName"]
    return instance


def common_instance_fields(
    region: RegionState, identifier: str, params: Mapping[str, Any], port: int
) -> DBInstance:
    """Return the fields that new Aurora and RDS instances get in the same way."""
    authority = params.get("CACertificateIdentifier") or DEFAULT_CA
    return {
        "DBInstanceIdentifier": identifier,
        "DBInstanceClass": params["DBInstanceClass"],
        "DbiResourceId": f"db-{random_id(26)}",
        "Endpoint": {
            "Address": names.instance_endpoint(identifier, region.dns_id, region.name),
            "Port": port,
        },
        "CACertificateIdentifier": authority,
        "CertificateDetails": {"CAIdentifier": authority},
        "DBInstanceStatus": "creating",
        "InstanceCreateTime": region.now(),
        "DBSecurityGroups": [],
        "PendingModifiedValues": {},
        "DbInstancePort": 0,
        "DomainMemberships": [],
        "CopyTagsToSnapshot": bool(params.get("CopyTagsToSnapshot")),
        "MonitoringInterval": 0,
        "DBInstanceArn": region.arn("db", identifier),
        "PerformanceInsightsEnabled": False,
        "AssociatedRoles": [],
        "NetworkType": "IPV4",
        "ActivityStreamStatus": "stopped",
        "BackupTarget": "region",
    }


def set_instance_identifier(region: RegionState, instance: Instance, identifier: str) -> None:
    """Change an instance's identifier, ARN and endpoint, and move its tags. The caller moves the document."""
    arn = region.arn("db", identifier)
    move_tags(region.store, instance["DBInstanceArn"], arn)
    instance["DBInstanceIdentifier"] = identifier
    instance["DBInstanceArn"] = arn
    instance["Endpoint"]["Address"] = names.instance_endpoint(identifier, region.dns_id, region.name)


def require_unused_instance_identifier(region: RegionState, identifier: str, current: str) -> None:
    """Raise DBInstanceAlreadyExistsFault unless the identifier is free, or is the instance's `current` one."""
    if identifier != current and region.store.get(INSTANCE, identifier) is not None:
        raise aws_error("DBInstanceAlreadyExistsFault", "DB instance already exists")


def format_instance(region: RegionState, instance: Instance) -> Document:
    """Return an Aurora or RDS instance as the API's DBInstance structure."""
    response: Document = public_fields(instance) | {"DBInstanceStatus": displayed_status(region, instance)}
    if instance["DBInstanceStatus"] == "creating":
        # AWS omits the endpoint until it exists.
        response.pop("Endpoint", None)
    elif "Endpoint" in response:
        response["Endpoint"] = {**response["Endpoint"], "HostedZoneId": hosted_zone_id(region)}
    if "Endpoint" in response and (authority := instance.get("CACertificateIdentifier")):
        # ValidTill is read from the region's certificate each time, because the region renews that certificate. It is
        # omitted if the certificate can't be read.
        with suppress(OSError):
            response["CertificateDetails"] = {
                "CAIdentifier": authority,
                "ValidTill": certificate_expiry(region.certificate),
            }
    if secret := instance.get("MasterUserSecret"):
        response["MasterUserSecret"] = {**secret, "SecretStatus": secret_status(instance)}
    if is_rds_instance(instance):
        response |= replication_fields(region.store, instance)
    elif (cluster := region.store.get(CLUSTER, instance["DBClusterIdentifier"])) is not None:
        response |= pick_fields(cluster, SHARED_CLUSTER_FIELDS)
        response.setdefault("DatabaseInsightsMode", "standard")
        response["StorageType"] = cluster.get("StorageType", "aurora")
        if subnet_group := cluster.get("DBSubnetGroup"):
            response["DBSubnetGroup"] = public_fields(get_subnet_group(region, subnet_group))
        response["OptionGroupMemberships"] = [
            {"OptionGroupName": aurora_option_group_name(cluster["EngineVersion"]), "Status": "in-sync"}
        ]
    tags = region.store.get(TAGS, instance["DBInstanceArn"])
    response["TagList"] = tags["TagList"] if tags else []
    return response
