"""DeleteDBCluster, and the actions for automated backups, which can outlive their cluster."""

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.backups import (
    BACKUP_FILTERS,
    automated_backup_arn,
    delete_backup_documents,
    format_automated_backup,
    format_retained_backup,
)
from aurora_lab.emulator.controlplane.clusters.documents import (
    edit_cluster,
    format_cluster,
    load_cluster_instances,
    put_instance,
)
from aurora_lab.emulator.controlplane.clusters.instance_actions import require_not_deleting
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.clusters.snapshots import (
    start_cluster_snapshot,
    store_manual_cluster_snapshot,
)
from aurora_lab.emulator.controlplane.controllers.failures import failure_cause
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    RETAINED_BACKUP,
    Cluster,
    ClusterSnapshot,
    RetainedBackup,
)
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import Filters, apply_filters, select_by_fields
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.state.validation import (
    cluster_state_error,
    normalize_identifier,
    require_not_replica,
    validate_final_snapshot_choice,
)
from aurora_lab.emulator.controlplane.store import Document

FINAL_SNAPSHOT_STATUSES = frozenset({"available", "failing-over"})
"""Cluster statuses in which a final snapshot can be taken."""
DELETABLE_STATUSES = (
    FINAL_SNAPSHOT_STATUSES
    | KEY_INACCESSIBLE_STATUSES
    | {"creating", "modifying", "upgrading", "failed", "incompatible-restore"}
)
"""The statuses that allow deletion. A stopped cluster has to be started first (API, Aurora User Guide:
USER_DeleteCluster).
"""


class ClusterDeletionActions(Actions):
    """Deletes clusters, and the backups of deleted clusters."""

    def delete_db_cluster(
        self,
        *,
        DBClusterIdentifier: str,
        SkipFinalSnapshot: bool = False,
        FinalDBSnapshotIdentifier: str | None = None,
        DeleteAutomatedBackups: bool = True,
        DeleteDBInstances: bool = False,
    ) -> Document:
        """Delete a cluster. Without DeleteDBInstances, its instances must be deleted or `deleting` (FACTS 11.5)."""
        region = self.region
        snapshot: ClusterSnapshot | None = None
        with edit_cluster(region, DBClusterIdentifier) as cluster:
            if cluster["DeletionProtection"]:
                raise invalid_parameter_combination(
                    "Cannot delete protected Cluster, please disable deletion protection and try again."
                )
            validate_final_snapshot_choice(SkipFinalSnapshot, FinalDBSnapshotIdentifier)
            if FinalDBSnapshotIdentifier:
                require_not_replica(cluster, "A final snapshot")
            if find_global_database(region, cluster) is not None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "This cluster is a part of a global cluster, please remove it from globalcluster first",
                )
            if DeleteDBInstances:
                _mark_instances_deleting(region, cluster)
            if any(
                item["DBInstanceStatus"] != "deleting" for item in load_cluster_instances(region, cluster)
            ):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "Cluster can't be deleted. It still contains DB instances in a non-deleting state.",
                ).with_advice("Delete the cluster's instances first.")
            if FinalDBSnapshotIdentifier is not None and cluster["Status"] not in FINAL_SNAPSHOT_STATUSES:
                # Terraform matches AWS's exact message to decide that it should retry.
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"Cannot create a snapshot because the database cluster {cluster['DBClusterIdentifier']} is not "
                    f"currently in the available state: it is {cluster['Status']}.",
                )
            # Deleting the instances of a cluster that couldn't start clears the failure before it ends `starting`.
            has_nothing_to_start = cluster["Status"] == "starting" and not DeleteDBInstances
            if not (
                cluster["Status"] in DELETABLE_STATUSES
                or has_nothing_to_start
                or failure_cause(region, cluster)
            ):
                raise cluster_state_error(cluster)
            if FinalDBSnapshotIdentifier is not None:
                name = normalize_identifier(FinalDBSnapshotIdentifier, "FinalDBSnapshotIdentifier", 255)
                snapshot = store_manual_cluster_snapshot(region, name, cluster, None)
                cluster["_lab"]["final_snapshot"] = name
            cluster["_lab"]["keep_backup"] = not DeleteAutomatedBackups
            cluster["Status"] = "deleting"
        if snapshot is not None:
            start_cluster_snapshot(region, snapshot)
        return {"DBCluster": format_cluster(region, cluster)}

    def describe_db_cluster_automated_backups(
        self,
        *,
        DbClusterResourceId: str | None = None,
        DBClusterIdentifier: str | None = None,
        Filters: Filters | None = None,
    ) -> Document:
        """Describe the continuous backups of all clusters, including deleted ones."""
        region = self.region
        backups = [format_automated_backup(region, item) for item in region.store.all(CLUSTER)]
        backups += [format_retained_backup(region, item) for item in region.store.all(RETAINED_BACKUP)]
        name = (
            None
            if DBClusterIdentifier is None
            else resolve_resource_name(region, "cluster", DBClusterIdentifier)
        )
        backups = select_by_fields(
            backups, {"DBClusterIdentifier": name, "DbClusterResourceId": DbClusterResourceId}
        )
        if not backups and (identifier := DbClusterResourceId or DBClusterIdentifier) is not None:
            raise _backup_not_found_error(identifier)
        return {"DBClusterAutomatedBackups": apply_filters(backups, Filters, BACKUP_FILTERS)}

    def delete_db_cluster_automated_backup(self, *, DbClusterResourceId: str) -> Document:
        """Remove a deleted cluster's backup, identified by the cluster's resource id or the backup's ARN."""
        region = self.region
        with region.store.transaction():
            backup = self._get_deletable_backup(DbClusterResourceId)
            resource_id = backup["DbClusterResourceId"]
            if find_restores(region.store, CLUSTER, "resource", resource_id):
                raise aws_error(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    f"The automated backup of {backup['DBClusterIdentifier']} is being restored. This local "
                    "region can delete it only after that.",
                )
            response = format_retained_backup(region, backup)
            delete_backup_documents(region, resource_id)
        region.component(ClusterSnapshotController).retained_archive(resource_id).delete()
        region.publish_changes()
        return {"DBClusterAutomatedBackup": {**response, "Status": "deleting"}}

    def _get_deletable_backup(self, identifier: str) -> RetainedBackup:
        region = self.region
        spellings = (identifier.lower(), identifier)
        for item in region.store.all(RETAINED_BACKUP):
            if (
                item["DbClusterResourceId"].lower() in spellings
                or item["DBClusterAutomatedBackupsArn"] in spellings
            ):
                return item
        for cluster in region.store.all(CLUSTER):
            resource_id = cluster["DbClusterResourceId"]
            if resource_id.lower() in spellings or automated_backup_arn(region, resource_id) in spellings:
                raise aws_error(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    f"The automated backup belongs to DB cluster {cluster['DBClusterIdentifier']}, which is active.",
                )
        raise _backup_not_found_error(identifier)


def _mark_instances_deleting(region: RegionState, cluster: Cluster) -> None:
    """Mark all instances for deletion, or none. Raise InvalidDBInstanceState or InvalidDBClusterStateFault."""
    if cluster["Status"] == "stopping":
        raise cluster_state_error(cluster)
    for instance in load_cluster_instances(region, cluster):
        require_not_deleting(instance)
        instance["DBInstanceStatus"] = "deleting"
        put_instance(region, instance)


def get_retained_backup(region: RegionState, resource_id: str) -> RetainedBackup:
    """Return the backup of a deleted cluster. Raise DBClusterAutomatedBackupNotFoundFault if there is none."""
    if backups := select_by_fields(region.store.all(RETAINED_BACKUP), {"DbClusterResourceId": resource_id}):
        return backups[0]
    raise _backup_not_found_error(resource_id)


def _backup_not_found_error(identifier: str) -> Exception:
    return aws_error(
        "DBClusterAutomatedBackupNotFoundFault", f"There is no automated backup for cluster {identifier}."
    )
