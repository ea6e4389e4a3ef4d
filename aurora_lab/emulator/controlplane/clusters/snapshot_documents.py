"""Builds the documents of new DB cluster snapshots and their copies."""

from typing import Any

from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import Cluster, ClusterSnapshot
from aurora_lab.emulator.controlplane.simple_resources.subnets import resource_vpc_id
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import pick_fields

SNAPSHOT_CLUSTER_FIELDS = (
    "AllocatedStorage",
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
"""Fields that a snapshot or a backup copies from its cluster."""


def copy_cluster_fields(region: RegionState, cluster: Cluster) -> Any:
    """Return what a snapshot or a backup records about its cluster."""
    document = pick_fields(cluster, SNAPSHOT_CLUSTER_FIELDS)
    document["LicenseModel"] = get_engine(cluster).license
    # Stored here because a volume that was never opened contains neither the password nor the database.
    document["_lab"] = {
        "master_password": cluster["_lab"]["master_password"],
        "master_iam": cluster["_lab"].get("master_iam", False),
        "database": cluster.get("DatabaseName"),
    }
    if not cluster.get("InternetAccessGatewayEnabled"):
        document["VpcId"] = resource_vpc_id(region, cluster)
    return document


def build_cluster_snapshot(
    region: RegionState, identifier: str, cluster: Cluster, snapshot_type: str
) -> ClusterSnapshot:
    """Build the document of a `manual` or `automated` cluster snapshot, with the status `creating`."""
    document: ClusterSnapshot = copy_cluster_fields(region, cluster) | {
        "DBClusterSnapshotIdentifier": identifier,
        "DBClusterSnapshotArn": region.arn("cluster-snapshot", identifier),
        "PercentProgress": 0,
        "SnapshotCreateTime": region.now(),
        "SnapshotType": snapshot_type,
        "Status": "creating",
    }
    document["_lab"]["shared_with"] = []
    if snapshot_type == "manual":
        document["_lab"]["folder"] = new_snapshot_folder_name()
    return document


def build_cluster_snapshot_copy(
    region: RegionState, identifier: str, source: ClusterSnapshot
) -> ClusterSnapshot:
    """Build the document of a manual copy, with the status `copying`. The source may be in another Region."""
    return {
        **source,
        "AvailabilityZones": [f"{region.name}{zone[-1]}" for zone in source["AvailabilityZones"]],
        "DBClusterSnapshotIdentifier": identifier,
        "DBClusterSnapshotArn": region.arn("cluster-snapshot", identifier),
        "SourceDBClusterSnapshotArn": source["DBClusterSnapshotArn"],
        "SnapshotType": "manual",
        "Status": "copying",
        "PercentProgress": 0,
        "_lab": {**source["_lab"], "folder": new_snapshot_folder_name(), "shared_with": []},
    }


def new_snapshot_folder_name() -> str:
    """Return a random folder name for a snapshot's image."""
    return f"snapshot-{random_id(26)}".lower()
