"""DB clusters as documents: the one stored for a new cluster, and what the API shows of it."""

from __future__ import annotations

import hashlib
import uuid
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.clusters import backtrack_window
from aurora_lab.emulator.controlplane.clusters.requests import default_option_group
from aurora_lab.emulator.controlplane.controllers.troubles import shown_status
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.managed_passwords import status_of
from aurora_lab.emulator.controlplane.metadata.certificates import valid_till
from aurora_lab.emulator.controlplane.metadata.engines import DEFAULT_PLATFORM_VERSION
from aurora_lab.emulator.controlplane.metadata.subnets import subnet_group, vpc_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSnapshot,
    ClusterSource,
    Instance,
    RetainedBackup,
    endpoints_of,
    is_database,
    members_of,
    replication,
)
from aurora_lab.emulator.controlplane.resources.shapes import (
    ServerlessV2ScalingConfigurationInfo,
    VpcSecurityGroupMembership,
)
from aurora_lab.emulator.controlplane.snapshots import FIRST_SECONDS
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import (
    MINUTES_A_DAY,
    check_backup_window,
    invalid_parameter_combination,
    invalid_parameter_value,
    own_name,
    public,
)
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.keys import name_key
from aurora_lab.emulator.controlplane.state.region_state import RegionState, outages, random_id
from aurora_lab.emulator.controlplane.store import Document, picked, thawed
from aurora_lab.emulator.endpoints import names

SECURITY_GROUP = "sg-0a0b0c0d0e0f0a0b0"
DEFAULT_BACKUP_WINDOW = "09:00-09:30"
DEFAULT_MAINTENANCE_WINDOW = "sun:10:00-sun:10:30"
BETWEEN_SWITCHES = timedelta(days=30)
"""Lab time between two switches to I/O-Optimized (FACTS 8.39)."""
AUTO_PAUSE_SECONDS = 300
"""The default of SecondsUntilAutoPause (FACTS 5.14)."""


def new_cluster(region: RegionState, identifier: str, asked: dict[str, Any]) -> Cluster:
    """The document of a new cluster, from checked parameters; its status is `creating`."""
    resource = f"cluster-{random_id(26)}"
    label = (region.dns_id, region.name)
    storage = asked.get("StorageType") or "aurora"
    with_key = bool(asked.get("KmsKeyId") or asked.get("StorageEncrypted"))
    document: Cluster = {
        "AllocatedStorage": 1,
        "AvailabilityZones": asked["AvailabilityZones"],
        "BackupRetentionPeriod": asked.get("BackupRetentionPeriod") or 1,
        "DBClusterIdentifier": identifier,
        "DBClusterParameterGroup": asked["DBClusterParameterGroupName"],
        "DBSubnetGroup": asked.get("DBSubnetGroupName") or "default",
        "Status": "creating",
        "Endpoint": names.cluster_endpoint(identifier, *label),
        "ReaderEndpoint": names.reader_endpoint(identifier, *label),
        "Engine": engine_of(asked["EngineVersion"]).name,
        "EngineVersion": asked["EngineVersion"],
        "EngineMode": "provisioned",
        "Port": asked["Port"],
        "MasterUsername": asked["MasterUsername"],
        "PreferredBackupWindow": asked["PreferredBackupWindow"],
        "PreferredMaintenanceWindow": asked["PreferredMaintenanceWindow"],
        "ReadReplicaIdentifiers": [],
        "VpcSecurityGroups": security_groups(asked.get("VpcSecurityGroupIds")),
        # Encrypted at rest nevertheless: since February 2026, `sse-rds` is shown as StorageEncrypted=false
        # (FACTS 11.11, 11.12).
        "StorageEncrypted": with_key,
        "StorageEncryptionType": "sse-kms" if with_key else "sse-rds",
        "DbClusterResourceId": resource,
        "DBClusterArn": region.arn("cluster", identifier),
        "AssociatedRoles": [role | {"Status": "ACTIVE"} for role in asked.get("AssociatedRoles") or ()],
        "IAMDatabaseAuthenticationEnabled": bool(asked.get("EnableIAMDatabaseAuthentication")),
        "ClusterCreateTime": region.now(),
        "EnabledCloudwatchLogsExports": asked.get("EnableCloudwatchLogsExports") or [],
        "AutoMinorVersionUpgrade": asked.get("AutoMinorVersionUpgrade", True),
        "DeletionProtection": bool(asked.get("DeletionProtection")),
        "HttpEndpointEnabled": bool(asked.get("EnableHttpEndpoint")),
        "ActivityStreamStatus": "stopped",
        "CopyTagsToSnapshot": bool(asked.get("CopyTagsToSnapshot")),
        "CrossAccountClone": False,
        "DomainMemberships": [],
        "NetworkType": "IPV4",
        "EngineLifecycleSupport": asked.get("EngineLifecycleSupport") or "open-source-rds-extended-support",
        "PendingModifiedValues": {},
        "_lab": {
            "master_password": asked["MasterUserPassword"],
            "writer": None,
            "epoch": 1,
            "failover": None,
            "next_order": 0,
        },
    }
    if asked.get("DatabaseName"):
        document["DatabaseName"] = asked["DatabaseName"]
    if asked.get("BacktrackWindow"):
        document["BacktrackWindow"] = asked["BacktrackWindow"]
    if with_key:
        document["KmsKeyId"] = asked.get("KmsKeyId") or default_key(region)
    set_storage_type(region, document, storage)
    if scaling := asked.get("ServerlessV2ScalingConfiguration"):
        set_serverless(document, scaling)
    return document


def set_storage_type(region: RegionState, document: Cluster, storage: str) -> None:
    """Store `aurora`, which is not echoed back (FACTS 8.40), or `aurora-iopt1`: once in 30 days (FACTS 8.39).

    Raises StorageTypeNotAvailableFault.
    """
    if storage == "aurora":
        document.pop("StorageType", None)
        return
    if document.get("StorageType") == storage:
        return
    allowed = document.get("IOOptimizedNextAllowedModificationTime")
    if allowed is not None and region.now() < allowed:
        raise aws_error(
            "StorageTypeNotAvailableFault",
            f"You can't modify the storage type of this DB cluster yet. Try again after {allowed}.",
        )
    pause = timedelta(seconds=region.clock.real(BETWEEN_SWITCHES.total_seconds()))
    document["IOOptimizedNextAllowedModificationTime"] = timestamp(datetime.now(UTC) + pause)
    document["StorageType"] = storage


def set_serverless(document: Cluster, scaling: dict[str, Any]) -> None:
    """Store a Serverless v2 range; SecondsUntilAutoPause exists only with a minimum of 0 (FACTS 5.14)."""
    stored: ServerlessV2ScalingConfigurationInfo = {
        "MinCapacity": scaling["MinCapacity"],
        "MaxCapacity": scaling["MaxCapacity"],
    }
    if scaling["MinCapacity"] == 0:
        stored["SecondsUntilAutoPause"] = scaling.get("SecondsUntilAutoPause") or AUTO_PAUSE_SECONDS
    document["ServerlessV2ScalingConfiguration"] = stored
    # Every cluster of this region counts as new, so it gets the newest platform version (FACTS 5.4).
    document["ServerlessV2PlatformVersion"] = DEFAULT_PLATFORM_VERSION


def show_cluster(region: RegionState, cluster: Cluster) -> dict[str, Any]:
    shown = public(cluster) | {"Status": shown_status(region, cluster)}
    instances = members_of(region.store, cluster["DBClusterIdentifier"])
    writer = cluster["_lab"]["writer"]
    shown["DBClusterMembers"] = [
        {
            "DBInstanceIdentifier": item["DBInstanceIdentifier"],
            "IsClusterWriter": item["DBInstanceIdentifier"] == writer,
            "DBClusterParameterGroupStatus": item["_lab"]["cluster_group_status"],
            "PromotionTier": item["PromotionTier"],
        }
        for item in instances
    ]
    shown["MultiAZ"] = len({item["AvailabilityZone"] for item in instances}) > 1
    custom = endpoints_of(region.store, cluster["DBClusterIdentifier"])
    shown["CustomEndpoints"] = [item["Endpoint"] for item in custom]
    if window := restore_window(region, cluster):
        shown["EarliestRestorableTime"], shown["LatestRestorableTime"] = window
    shown |= backtrack_window.shown(region, cluster)
    if secret := cluster.get("MasterUserSecret"):
        shown["MasterUserSecret"] = {**secret, "SecretStatus": status_of(cluster)}
    shown |= {"HostedZoneId": hosted_zone(region), "ClusterScalabilityType": "standard"}
    if (world := global_of(region, cluster)) is not None:
        shown["GlobalClusterIdentifier"] = world["GlobalClusterIdentifier"]
    tags = region.store.view(TAGS).get(cluster["DBClusterArn"])
    shown["TagList"] = thawed(tags["TagList"]) if tags else []
    return shown


def hosted_zone(region: RegionState) -> str:
    """The id of the endpoints' DNS zone, in Route 53's format; the same at each start."""
    return f"Z{hashlib.sha256(region.name.encode()).hexdigest()[:13].upper()}"


def members(region: RegionState, cluster: Cluster) -> list[Instance]:
    """The instances of a cluster, oldest first, as copies that may be changed and stored."""
    return [thawed(item) for item in members_of(region.store, cluster["DBClusterIdentifier"])]


def security_groups(identifiers: list[str] | None) -> list[VpcSecurityGroupMembership]:
    """Security groups as the API shows them."""
    return [
        {"VpcSecurityGroupId": identifier, "Status": "active"}
        for identifier in identifiers or [SECURITY_GROUP]
    ]


# The moments to which a cluster can be restored (FACTS 11.1, 11.2).
#
# Times are on the real clock, as everywhere in the API, so a client's clock and the database's `now()` can be used.
# The days of the retention period are durations, which pass as fast as the lab clock.

DAY_SECONDS = 86_400.0
"""Lab seconds in a day of the retention period, and the longest time between two automated snapshots."""
_SHOWN_SECONDS = 0.001
"""The API's times have milliseconds."""


def earliest_moment(region: RegionState, source: ClusterSource | Instance) -> float:
    """The beginning of the retention period, in seconds since the epoch."""
    days = float(source["BackupRetentionPeriod"])
    return datetime.now(UTC).timestamp() - region.clock.real(days * DAY_SECONDS)


def snapshot_is_due(region: RegionState, created: str, window: str, taken: Iterable[float]) -> bool:
    """Whether a cluster or instance, created at `created`, is due for an automated snapshot after those `taken`.

    The first one is due soon; then one when the backup window opens, which is a time of the real day, and one
    after each day of the lab clock, like the days of the retention period. A time that is still to come was noted
    while the clock was ahead, and puts nothing off.
    """
    now = datetime.now(UTC)
    newest = max((at for at in taken if at <= now.timestamp()), default=None)
    if newest is None:
        age = now.timestamp() - datetime.fromisoformat(created).timestamp()
        return age < 0 or age >= region.clock.real(FIRST_SECONDS)
    begin, minutes = check_backup_window(window)
    open_for = (now.hour * 60 + now.minute - begin) % MINUTES_A_DAY
    opened = now.replace(second=0, microsecond=0).timestamp() - open_for * 60
    due = newest + region.clock.real(DAY_SECONDS)
    return now.timestamp() >= due or (open_for < minutes and newest < opened)


def window(region: RegionState, cluster: Cluster) -> tuple[float, float] | None:
    """The earliest and the latest moment, in seconds since the epoch; None before there is a backup."""
    found = region.plane_of(cluster).backup.archive.restore_window()
    if found is None:
        return None
    earliest = max(found[0], earliest_moment(region, cluster))
    return earliest, max(found[1], earliest)


def restore_window(region: RegionState, cluster: Cluster) -> tuple[str, str] | None:
    """EarliestRestorableTime and LatestRestorableTime; None before there is a backup."""
    found = window(region, cluster)
    if found is None:
        return None
    first = datetime.fromtimestamp(found[0] + _SHOWN_SECONDS, UTC)
    return timestamp(first), timestamp(max(first, datetime.fromtimestamp(found[1], UTC)))


def backups_arn(region: RegionState, resource_id: str) -> str:
    """The ARN of a cluster's automated backups, which have tags of their own."""
    return region.arn("cluster-auto-backup", f"ab-{resource_id.lower().removeprefix('cluster-')}")


def forget_backup(region: RegionState, resource_id: str) -> None:
    """Remove the records of a cluster's continuous backup, with its automated snapshots."""
    store = region.store
    store.delete(RETAINED_BACKUP, resource_id)
    store.delete(TAGS, backups_arn(region, resource_id))
    for item in store.all(CLUSTER_SNAPSHOT):
        if item["DbClusterResourceId"] == resource_id and item["SnapshotType"] == "automated":
            store.delete(CLUSTER_SNAPSHOT, item["DBClusterSnapshotIdentifier"])
            store.delete(TAGS, item["DBClusterSnapshotArn"])


def new_folder() -> str:
    """The name of a folder for a snapshot's image."""
    return f"snapshot-{random_id(26)}".lower()


# Enhanced Monitoring, Performance Insights and log exports as settings, with the combinations that AWS refuses.
#
# The documents are those of clusters or instances. A new instance gets its cluster's settings.

INTERVALS = (0, 1, 5, 10, 15, 30, 60)
RETENTION_DAYS = frozenset({7, 731, *(31 * months for months in range(1, 24))})
DEFAULT_DAYS, ADVANCED_DAYS = 7, 465
INHERITED = (
    "MonitoringInterval",
    "MonitoringRoleArn",
    "PerformanceInsightsEnabled",
    "PerformanceInsightsKMSKeyId",
    "PerformanceInsightsRetentionPeriod",
)
"""Settings that a new instance copies from its cluster, unless the request has others."""


def default_key(region: RegionState) -> str:
    """The ARN of the key that RDS uses by default."""
    return f"arn:aws:kms:{region.name}:{region.account}:alias/aws/rds"


def name_insights_key(region: RegionState, asked: dict[str, Any]) -> None:
    """Replace the name of the key for Performance Insights by its ARN. Raises KMSKeyNotAccessibleFault."""
    named = {"KmsKeyId": asked.get("PerformanceInsightsKMSKeyId")}
    name_key(region, named)
    if named["KmsKeyId"]:
        asked["PerformanceInsightsKMSKeyId"] = named["KmsKeyId"]


def set_monitoring(document: Cluster | Instance, asked: Mapping[str, Any]) -> None:
    """Store the interval and the role of Enhanced Monitoring.

    Raises InvalidParameterValue, InvalidParameterCombination.
    """
    interval, role = asked.get("MonitoringInterval"), asked.get("MonitoringRoleArn")
    if interval is None and not role:
        return
    if interval not in (None, *INTERVALS):
        raise invalid_parameter_value(
            f"Invalid MonitoringInterval {interval}: it must be one of {', '.join(map(str, INTERVALS))}."
        )
    seconds = document.get("MonitoringInterval", 0) if interval is None else interval
    if role and not seconds:
        raise invalid_parameter_combination(
            "You must specify a MonitoringInterval value other than 0 when you specify a MonitoringRoleARN value."
        )
    if role and not (role.startswith("arn:") and ":role/" in role):
        raise invalid_parameter_value(
            "IAM role ARN value is invalid or does not include the required permissions for: ENHANCED_MONITORING"
        )
    document["MonitoringInterval"] = seconds
    if not seconds:
        document.pop("MonitoringRoleArn", None)
    elif role:
        document["MonitoringRoleArn"] = role
    elif not document.get("MonitoringRoleArn"):
        raise invalid_parameter_combination(
            "A MonitoringRoleARN value is required if you specify a MonitoringInterval value other than 0."
        )


def set_insights(region: RegionState, document: Cluster | Instance, asked: Mapping[str, Any]) -> None:
    """Store the settings of Performance Insights and Database Insights; the key is an ARN already.

    Raises InvalidParameterValue, InvalidParameterCombination.
    """
    enabled, mode = asked.get("EnablePerformanceInsights"), asked.get("DatabaseInsightsMode")
    days, key = asked.get("PerformanceInsightsRetentionPeriod"), asked.get("PerformanceInsightsKMSKeyId")
    if (enabled, mode, days, key) == (None, None, None, None):
        return
    if days is not None and days not in RETENTION_DAYS:
        raise invalid_parameter_value(
            f"Invalid Performance Insights retention period {days}: it must be 7, 731, or a multiple of 31 up to 713."
        )
    given = {"PerformanceInsightsEnabled": enabled, "PerformanceInsightsRetentionPeriod": days}
    given |= {"PerformanceInsightsKMSKeyId": key, "DatabaseInsightsMode": mode}
    document.update(picked(given, given))
    if document.get("PerformanceInsightsEnabled"):
        document.setdefault("PerformanceInsightsRetentionPeriod", DEFAULT_DAYS)
        document.setdefault("PerformanceInsightsKMSKeyId", default_key(region))
    kept = (
        document.get("PerformanceInsightsRetentionPeriod", 0)
        if document.get("PerformanceInsightsEnabled")
        else 0
    )
    if document.get("DatabaseInsightsMode") == "advanced" and kept < ADVANCED_DAYS:
        what = "cluster" if "DBClusterIdentifier" in document else "DB instance"
        raise invalid_parameter_combination(
            f"To enable the Advanced mode of Database Insights, modify your {what} to enable Performance Insights and "
            f"set the retention period for Performance Insights to at least {ADVANCED_DAYS} days."
        )


def changed_exports(document: Cluster | Instance, change: Mapping[str, Any]) -> list[str]:
    """The exported log types after a CloudwatchLogsExportConfiguration. Raises InvalidParameterCombination."""
    on, off = change.get("EnableLogTypes") or [], change.get("DisableLogTypes") or []
    engine_of(document).check_log_types(document["EngineVersion"], [*on, *off])
    now = dict.fromkeys([*document.get("EnabledCloudwatchLogsExports", []), *on])
    return [name for name in now if name not in off]


# DB cluster snapshots as documents: the one stored for a new snapshot, and what the API shows of it.

OF_THE_CLUSTER = (
    "AvailabilityZones",
    "BackupRetentionPeriod",
    "ClusterCreateTime",
    "DBClusterIdentifier",
    "DbClusterResourceId",
    "Engine",
    "EngineMode",
    "EngineVersion",
    "IAMDatabaseAuthenticationEnabled",
    "KmsKeyId",
    "MasterUsername",
    "Port",
    "PreferredBackupWindow",
    "StorageEncrypted",
    "StorageEncryptionType",
    "StorageType",
)
"""Fields that a snapshot copies from its cluster."""


def new_snapshot(region: RegionState, identifier: str, cluster: Cluster, kind: str) -> ClusterSnapshot:
    """The document of a cluster's new snapshot; `kind` is `manual` or `automated`, its status `creating`."""
    document: ClusterSnapshot = picked(cluster, OF_THE_CLUSTER)
    document.update(
        {
            "AllocatedStorage": cluster["AllocatedStorage"],
            "DBClusterSnapshotIdentifier": identifier,
            "DBClusterSnapshotArn": region.arn("cluster-snapshot", identifier),
            "LicenseModel": engine_of(cluster).license,
            "PercentProgress": 0,
            "SnapshotCreateTime": region.now(),
            "SnapshotType": kind,
            "Status": "creating",
            "VpcId": vpc_of(region, cluster),
            "_lab": {
                # The volume of a cluster that was never opened has neither of the two.
                "master_password": cluster["_lab"]["master_password"],
                "database": cluster.get("DatabaseName"),
                "shared_with": [],
            },
        }
    )
    return document


def new_copy(region: RegionState, identifier: str, source: ClusterSnapshot) -> ClusterSnapshot:
    """The document of a manual copy, `copying`, of a snapshot from this Region or another one."""
    return {
        **source,
        "AvailabilityZones": [f"{region.name}{zone[-1]}" for zone in source["AvailabilityZones"]],
        "DBClusterSnapshotIdentifier": identifier,
        "DBClusterSnapshotArn": region.arn("cluster-snapshot", identifier),
        "SourceDBClusterSnapshotArn": source["DBClusterSnapshotArn"],
        "SnapshotType": "manual",
        "Status": "copying",
        "PercentProgress": 0,
        "_lab": {**source["_lab"], "folder": new_folder(), "shared_with": []},
    }


# The API's view of a cluster's continuous backup.

OF_A_BACKUP = (*OF_THE_CLUSTER, "AllocatedStorage", "DBClusterArn")
BACKUP_FILTERS: dict[str, Callable[[Document], Any]] = {
    "status": lambda item: item["Status"],
    "db-cluster-id": lambda item: [item["DBClusterIdentifier"], item["DBClusterArn"]],
    "db-cluster-resource-id": lambda item: [
        item["DbClusterResourceId"],
        item["DBClusterArn"],
        item["DBClusterAutomatedBackupsArn"],
    ],
}


def automated_backup(region: RegionState, cluster: Cluster) -> dict[str, Any]:
    shown = _shown(region, cluster)
    window = restore_window(region, cluster)
    if window is not None:
        shown["RestoreWindow"] = {"EarliestTime": window[0], "LatestTime": window[1]}
    shown["Status"] = "creating" if cluster["Status"] == "creating" else "active"
    return _with_tags(region, shown)


def retained_backup(region: RegionState, backup: RetainedBackup) -> dict[str, Any]:
    """The backup of a deleted cluster."""
    return _with_tags(region, public(backup))


def new_retained(region: RegionState, cluster: Cluster) -> RetainedBackup:
    """The document of the backup that a deleted cluster leaves; it keeps its restore window."""
    document: RetainedBackup = _shown(region, cluster)
    window = restore_window(region, cluster)
    if window is not None:
        document["RestoreWindow"] = {"EarliestTime": window[0], "LatestTime": window[1]}
    document["Status"] = "retained"
    document["_lab"] = {
        "master_password": cluster["_lab"]["master_password"],
        "database": cluster.get("DatabaseName"),
        "retained_at": timestamp(),
    }
    return document


def _shown(region: RegionState, cluster: Cluster) -> Any:
    shown: dict[str, Any] = picked(cluster, OF_A_BACKUP)
    shown.update(
        {
            "DBClusterAutomatedBackupsArn": backups_arn(region, cluster["DbClusterResourceId"]),
            "LicenseModel": engine_of(cluster).license,
            "Region": region.name,
            "VpcId": vpc_of(region, cluster),
        }
    )
    return shown


def _with_tags(region: RegionState, shown: dict[str, Any]) -> dict[str, Any]:
    return {**shown, "TagList": tags_of(region, shown["DBClusterAutomatedBackupsArn"])}


# Aurora DB instances as documents: the one stored for a new instance, and what the API shows of it.

DEFAULT_CA = "rds-ca-rsa2048-g1"
"""FACTS 3.23."""
FROM_THE_CLUSTER = (
    "BackupRetentionPeriod",
    "DatabaseInsightsMode",
    "EngineLifecycleSupport",
    "EngineVersion",
    "IAMDatabaseAuthenticationEnabled",
    "PreferredBackupWindow",
    "VpcSecurityGroups",
)
"""Fields that an instance always shares with its cluster; they can't be changed for the instance."""


def new_instance(
    region: RegionState, cluster: Cluster, identifier: str, asked: dict[str, Any], siblings: list[Instance]
) -> Instance:
    """The document of a new instance, from checked parameters; its status is `creating`."""
    allowed = cluster["AvailabilityZones"]
    # In an AZ that is down, no instance could start.
    there = [each for each in allowed if each not in outages(region)]
    zone = asked.get("AvailabilityZone") or emptiest_zone(there or allowed, siblings)
    instance: Instance = {
        "DBInstanceIdentifier": identifier,
        "DBInstanceClass": asked["DBInstanceClass"],
        "Engine": cluster["Engine"],
        "EngineVersion": cluster["EngineVersion"],
        "DBInstanceStatus": "creating",
        "MasterUsername": cluster["MasterUsername"],
        "Endpoint": {
            "Address": names.instance_endpoint(identifier, region.dns_id, region.name),
            "Port": cluster["Port"],
        },
        "AllocatedStorage": 1,
        "InstanceCreateTime": region.now(),
        "PreferredBackupWindow": cluster["PreferredBackupWindow"],
        "BackupRetentionPeriod": cluster["BackupRetentionPeriod"],
        "DBSecurityGroups": [],
        "VpcSecurityGroups": cluster["VpcSecurityGroups"],
        "DBParameterGroups": [
            {"DBParameterGroupName": asked["DBParameterGroupName"], "ParameterApplyStatus": "in-sync"}
        ],
        "AvailabilityZone": zone,
        "PreferredMaintenanceWindow": asked["PreferredMaintenanceWindow"],
        "PendingModifiedValues": {},
        "MultiAZ": False,
        "AutoMinorVersionUpgrade": asked.get("AutoMinorVersionUpgrade", True),
        "ReadReplicaDBInstanceIdentifiers": [],
        "LicenseModel": engine_of(cluster).license,
        "PubliclyAccessible": bool(asked.get("PubliclyAccessible")),
        "StorageType": cluster.get("StorageType", "aurora"),
        "StorageEncrypted": cluster["StorageEncrypted"],
        "StorageEncryptionType": cluster["StorageEncryptionType"],
        "DbInstancePort": 0,
        "DBClusterIdentifier": cluster["DBClusterIdentifier"],
        "DbiResourceId": f"db-{random_id(26)}",
        "CACertificateIdentifier": asked.get("CACertificateIdentifier") or DEFAULT_CA,
        "CertificateDetails": {"CAIdentifier": asked.get("CACertificateIdentifier") or DEFAULT_CA},
        "DomainMemberships": [],
        "CopyTagsToSnapshot": bool(asked.get("CopyTagsToSnapshot")),
        "MonitoringInterval": 0,
        "PromotionTier": 1 if asked.get("PromotionTier") is None else asked["PromotionTier"],
        "DBInstanceArn": region.arn("db", identifier),
        "IAMDatabaseAuthenticationEnabled": cluster["IAMDatabaseAuthenticationEnabled"],
        "PerformanceInsightsEnabled": False,
        "DeletionProtection": False,
        "AssociatedRoles": [],
        "NetworkType": "IPV4",
        "ActivityStreamStatus": "stopped",
        "BackupTarget": "region",
        "CustomerOwnedIpEnabled": False,
        "DedicatedLogVolume": False,
        "StorageThroughput": 0,
        "EngineLifecycleSupport": cluster["EngineLifecycleSupport"],
        "_lab": {
            "port": region.free_port(),
            "order": cluster["_lab"]["next_order"],
            # The value that aurora_replica_status() has for a reader: a UUID (FACTS 7.31).
            "session_id": str(uuid.uuid4()),
            "cluster_group_status": "in-sync",
            "parameters": {},
            "restart": False,
        },
    }
    instance.update(picked(cluster, (*INHERITED, "KmsKeyId")))
    if cluster.get("DatabaseName"):
        instance["DBName"] = cluster["DatabaseName"]
    return instance


def show_instance(region: RegionState, instance: Instance) -> dict[str, Any]:
    shown = public(instance) | {"DBInstanceStatus": shown_status(region, instance)}
    if instance["DBInstanceStatus"] == "creating":
        # AWS shows the endpoint as soon as it exists.
        shown.pop("Endpoint", None)
    elif "Endpoint" in shown:
        shown["Endpoint"] = {**shown["Endpoint"], "HostedZoneId": hosted_zone(region)}
    if "Endpoint" in shown and (authority := instance.get("CACertificateIdentifier")):
        # Not stored, since the region renews its certificate. Without a readable one, the instance is still described.
        with suppress(OSError, ValueError):
            shown["CertificateDetails"] = {
                "CAIdentifier": authority,
                "ValidTill": valid_till(region.certificate),
            }
    if is_database(instance):
        shown |= replication(region.store, instance)
    elif (cluster := region.store.get(CLUSTER, instance["DBClusterIdentifier"])) is not None:
        shown |= picked(cluster, FROM_THE_CLUSTER)
        shown["StorageType"] = cluster.get("StorageType", "aurora")
        shown["DBSubnetGroup"] = public(subnet_group(region, cluster["DBSubnetGroup"]))
        shown["OptionGroupMemberships"] = [
            {"OptionGroupName": default_option_group(cluster["EngineVersion"]), "Status": "in-sync"}
        ]
    tags = region.store.get(TAGS, instance["DBInstanceArn"])
    shown["TagList"] = tags["TagList"] if tags else []
    return shown


def emptiest_zone(allowed: list[str], siblings: list[Instance]) -> str:
    """The zone with the fewest instances, to spread them over the Availability Zones (FACTS 4.16)."""
    used = [item["AvailabilityZone"] for item in siblings]
    return min(sorted(allowed), key=used.count)


def get_cluster(region: RegionState, identifier: str) -> Cluster:
    """A cluster by identifier or ARN. Raises DBClusterNotFoundFault."""
    cluster = region.store.get(CLUSTER, own_name(region, "cluster", identifier))
    if cluster is None:
        raise aws_error("DBClusterNotFoundFault", f"DBCluster {identifier} not found.")
    return cluster


def require_available(cluster: Cluster) -> None:
    if cluster["Status"] != "available":
        raise wrong_state(cluster)


def wrong_state(cluster: Cluster) -> AwsError:
    """The error for a cluster that is not `available`."""
    return aws_error(
        "InvalidDBClusterStateFault",
        f"DB cluster {cluster['DBClusterIdentifier']} is in {cluster['Status']} state: it must be available.",
    )
