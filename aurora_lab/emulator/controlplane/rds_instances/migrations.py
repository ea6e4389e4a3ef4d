"""Migrates an RDS instance to Aurora: RestoreDBClusterFromSnapshot with the ARN of a DB snapshot.

DB snapshots and cluster snapshots have the same format. The volume only lacks Aurora's SQL functions, which
`dataplane/system_objects.py` adds when the first writer starts.
"""

from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.actions import store_new_cluster
from aurora_lab.emulator.controlplane.clusters.documents import format_cluster
from aurora_lab.emulator.controlplane.clusters.request_rules import (
    NO_OP_VALUES,
    RESTORE_FROM_SNAPSHOT,
)
from aurora_lab.emulator.controlplane.clusters.restores import build_restore_params
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import new_snapshot_folder_name
from aurora_lab.emulator.controlplane.rds_instances.controller import export_image_at_time
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import (
    get_usable_db_snapshot,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshots import (
    MIGRATIONS_FOLDER,
    RdsSnapshotController,
    remove_stale_migration_images,
)
from aurora_lab.emulator.controlplane.schema.documents import ClusterSnapshot, InstanceSnapshot
from aurora_lab.emulator.controlplane.simple_resources.engines import require_aurora_engine
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document, pick_fields
from aurora_lab.emulator.dataplane.images import copy_image


class MigrationActions(Actions):
    def restore_db_cluster_from_snapshot(
        self, *, DBClusterIdentifier: str, SnapshotIdentifier: str, Engine: str, **params: Any
    ) -> Document:
        """Create a cluster with the data of an RDS DB instance."""
        region = self.region
        RESTORE_FROM_SNAPSHOT.reject_unsupported(params, NO_OP_VALUES)
        identifier = normalize_identifier(DBClusterIdentifier, "DBClusterIdentifier")
        if Engine != AURORA_POSTGRESQL:
            require_aurora_engine(Engine)
            raise invalid_parameter_combination(
                f"A DB snapshot of PostgreSQL cannot be restored as {Engine}."
            )
        snapshot = get_usable_db_snapshot(region, SnapshotIdentifier)
        source = _as_cluster_snapshot(snapshot)
        database = snapshot["_lab"]["database"]
        if not params.get("EnableInternetAccessGateway"):
            params.setdefault("Port", snapshot["Port"])
        cluster_params = build_restore_params(region, source, params, database)
        remove_stale_migration_images(region)
        folder = f"{MIGRATIONS_FOLDER}/{new_snapshot_folder_name()}"
        _prepare_cluster_image(region, snapshot, region.home.bucket / folder)
        restore = {"folder": folder, "until": snapshot["_lab"].get("at")}
        cluster = store_new_cluster(region, identifier, cluster_params, restore)
        return {"DBCluster": format_cluster(region, cluster)}


def _as_cluster_snapshot(snapshot: InstanceSnapshot) -> ClusterSnapshot:
    """Convert the fields of a DB snapshot that a cluster restore needs."""
    converted: ClusterSnapshot = {
        "BackupRetentionPeriod": snapshot["_lab"]["retention"] or 1,
        "Engine": AURORA_POSTGRESQL,
        "EngineVersion": snapshot["EngineVersion"],
        "MasterUsername": snapshot["MasterUsername"],
        "StorageEncrypted": snapshot["Encrypted"],
        "_lab": snapshot["_lab"],
    }
    converted.update(pick_fields(snapshot, ("KmsKeyId",)))
    return converted


def _prepare_cluster_image(region: RegionState, snapshot: InstanceSnapshot, target: Path) -> None:
    """Copy a DB snapshot to `target` as an image that an Aurora cluster can start from."""
    region.runtime.make_folder(target.parent)
    private = snapshot["_lab"]
    if snapshot["SnapshotType"] == "automated":
        # An automated snapshot is only a point in time in the instance's continuous backup.
        export_image_at_time(
            region, private["plane"], snapshot["DBInstanceIdentifier"], target, private["at"]
        )
    else:
        copy_image(region.runtime, region.component(RdsSnapshotController).image_folder(snapshot), target)
    # Empty this file in the copy, because it names the RDS instance's synchronous standby and would override the
    # cluster's settings (PostgreSQL reads it last). The snapshot's own file is unchanged.
    region.runtime.write(target / "base" / "postgresql.auto.conf", "", flush=True)
