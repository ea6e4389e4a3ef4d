"""RestoreDBClusterFromSnapshot with the ARN of a DB snapshot: an RDS database becomes an Aurora cluster.

Both kinds of snapshots have the same format. Only Aurora's functions are missing in the volume:
`dataplane/system_objects.py` adds them when its first writer starts.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.actions import put_new_cluster
from aurora_lab.emulator.controlplane.clusters.documents import new_folder, show_cluster
from aurora_lab.emulator.controlplane.clusters.requests import FROM_SNAPSHOT, unusual
from aurora_lab.emulator.controlplane.clusters.restores import merged
from aurora_lab.emulator.controlplane.metadata.engines import check_engine
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import get_snapshot
from aurora_lab.emulator.controlplane.rds_instances.snapshots import (
    MIGRATIONS,
    DatabaseSnapshots,
    sweep_migrations,
)
from aurora_lab.emulator.controlplane.rds_instances.worker import export_moment
from aurora_lab.emulator.controlplane.resources.documents import ClusterSnapshot, InstanceSnapshot
from aurora_lab.emulator.controlplane.state.common import ENGINE as AURORA
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.common import invalid_parameter_combination
from aurora_lab.emulator.controlplane.state.keys import require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.dataplane.images import copy_image


class MigrationActions(Actions):
    def restore_db_cluster_from_snapshot(
        self, *, DBClusterIdentifier: str, SnapshotIdentifier: str, Engine: str, **asked: Any
    ) -> dict[str, Any]:
        """Create a cluster with the data of an RDS DB instance."""
        region = self.region
        FROM_SNAPSHOT.reject_unsupported(unusual(asked))
        identifier = checked_name(DBClusterIdentifier, "DBClusterIdentifier")
        if Engine != AURORA:
            check_engine(Engine)
            raise invalid_parameter_combination(
                f"A DB snapshot of PostgreSQL cannot be restored as {Engine}."
            )
        snapshot = get_snapshot(region, SnapshotIdentifier)
        if snapshot["Status"] != "available":
            raise aws_error(
                "InvalidDBSnapshotStateFault",
                f"The snapshot {snapshot['DBSnapshotIdentifier']} is in {snapshot['Status']} state: "
                "it must be available.",
            )
        require_key(region, snapshot)
        source = _as_of_a_cluster(snapshot)
        database = snapshot["_lab"]["database"]
        wanted = merged(region, source, {"Port": snapshot["Port"], **asked}, database)
        sweep_migrations(region)
        folder = f"{MIGRATIONS}/{new_folder()}"
        _prepare(region, snapshot, region.home.bucket / folder)
        restore = {"folder": folder, "until": snapshot["_lab"].get("at")}
        cluster = put_new_cluster(region, identifier, wanted, restore)
        return {"DBCluster": show_cluster(region, cluster)}


def _as_of_a_cluster(snapshot: InstanceSnapshot) -> ClusterSnapshot:
    """A DB snapshot in the form of a cluster snapshot, as far as a restore needs it."""
    found: ClusterSnapshot = {
        "BackupRetentionPeriod": snapshot["_lab"].get("retention") or 1,
        "EngineVersion": snapshot["EngineVersion"],
        "MasterUsername": snapshot["MasterUsername"],
        "StorageEncrypted": snapshot["Encrypted"],
        "_lab": snapshot["_lab"],
    }
    found.update(picked(snapshot, ("KmsKeyId",)))
    return found


def _prepare(region: RegionState, snapshot: InstanceSnapshot, target: Path) -> None:
    """Make an image of a DB snapshot that an Aurora cluster can start from."""
    region.runtime.make_folder(target.parent)
    private = snapshot["_lab"]
    if snapshot["SnapshotType"] == "automated":
        # For an automated snapshot, which is a point in time in the instance's backup.
        export_moment(region, private["plane"], snapshot["DBInstanceIdentifier"], target, private["at"])
    else:
        copy_image(region.runtime, region.part(DatabaseSnapshots).folder(snapshot), target)
    # It says which servers commits wait for, and PostgreSQL reads it last. The snapshot's own file stays.
    region.runtime.write(target / "base" / "postgresql.auto.conf", "", flush=True)
