"""DeleteDBCluster, and the automated backups that it keeps or removes."""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import (
    BACKUP_FILTERS,
    automated_backup,
    backups_arn,
    forget_backup,
    get_cluster,
    members,
    retained_backup,
    show_cluster,
    wrong_state,
)
from aurora_lab.emulator.controlplane.clusters.instance_actions import check_not_deleting
from aurora_lab.emulator.controlplane.clusters.snapshots import SnapshotKeeper, begin, put_manual
from aurora_lab.emulator.controlplane.controllers.troubles import problem
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    RETAINED_BACKUP,
    Cluster,
    ClusterSnapshot,
    RetainedBackup,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import filtered, own_name
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import LOST, RegionState

WITH_DATA = frozenset({"available", "failing-over"})
"""The statuses in which a final snapshot can be made."""
DELETABLE = WITH_DATA | LOST | {"creating", "modifying", "upgrading", "failed", "incompatible-restore"}
"""A stopped cluster has to be started first (API, Aurora User Guide: USER_DeleteCluster)."""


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
    ) -> dict[str, Any]:
        """Delete a cluster, with its instances if asked for; otherwise they must be gone, or going (FACTS 11.5)."""
        region = self.region
        snapshot: ClusterSnapshot | None = None
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            if cluster["DeletionProtection"]:
                raise rules.invalid_parameter_combination(
                    "Cannot delete protected Cluster, please disable deletion protection and try again."
                )
            if SkipFinalSnapshot and FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier cannot be specified when SkipFinalSnapshot is true."
                )
            if not SkipFinalSnapshot and not FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified."
                )
            if global_of(region, cluster) is not None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "This cluster is a part of a global cluster, please remove it from globalcluster first",
                )
            if DeleteDBInstances:
                _delete_instances(region, cluster)
            if any(item["DBInstanceStatus"] != "deleting" for item in members(region, cluster)):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "Cluster cannot be deleted, it still contains DB instances in non-deleting state.",
                )
            if FinalDBSnapshotIdentifier is not None and cluster["Status"] not in WITH_DATA:
                # AWS's exact words, by which Terraform knows that it has to try again.
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"Cannot create a snapshot because the database cluster {cluster['DBClusterIdentifier']} is not "
                    f"currently in the available state: it is {cluster['Status']}.",
                )
            if cluster["Status"] not in DELETABLE and not problem(region, cluster):
                raise wrong_state(cluster)
            if FinalDBSnapshotIdentifier is not None:
                name = checked_name(FinalDBSnapshotIdentifier, "FinalDBSnapshotIdentifier", 255)
                snapshot = put_manual(region, name, cluster, None)
                cluster["_lab"]["final_snapshot"] = name
            cluster["_lab"]["keep_backup"] = not DeleteAutomatedBackups
            cluster["Status"] = "deleting"
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        if snapshot is not None:
            begin(region, snapshot)
        region.publish_changes()
        region.wake(cluster["DBClusterIdentifier"])
        return {"DBCluster": show_cluster(region, cluster)}

    def describe_db_cluster_automated_backups(
        self,
        *,
        DbClusterResourceId: str | None = None,
        DBClusterIdentifier: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
    ) -> dict[str, Any]:
        """The continuous backups of all clusters, including those of deleted ones."""
        region = self.region
        found = [automated_backup(region, item) for item in region.store.all(CLUSTER)]
        found += [retained_backup(region, item) for item in region.store.all(RETAINED_BACKUP)]
        if DBClusterIdentifier is not None:
            name = own_name(region, "cluster", DBClusterIdentifier)
            found = [item for item in found if item["DBClusterIdentifier"] == name]
        if DbClusterResourceId is not None:
            wanted = DbClusterResourceId.lower()
            found = [item for item in found if item["DbClusterResourceId"].lower() == wanted]
        if not found and (asked := DbClusterResourceId or DBClusterIdentifier) is not None:
            raise _no_backup(asked)
        return {"DBClusterAutomatedBackups": filtered(found, Filters, BACKUP_FILTERS)}

    def delete_db_cluster_automated_backup(self, *, DbClusterResourceId: str) -> dict[str, Any]:
        """Remove a deleted cluster's backup, by the cluster's resource id or the backup's own ARN."""
        region = self.region
        with region.store.transaction():
            found = self._deletable(DbClusterResourceId)
            resource = found["DbClusterResourceId"]
            if any(item["_lab"].get("restore", {}).get("resource") == resource for item in _clusters(region)):
                raise aws_error(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    f"The automated backup of {found['DBClusterIdentifier']} is being restored.",
                )
            shown = retained_backup(region, found)
            forget_backup(region, resource)
        region.part(SnapshotKeeper).archive(resource).delete()
        region.publish_changes()
        return {"DBClusterAutomatedBackup": {**shown, "Status": "deleting"}}

    def _deletable(self, given: str) -> RetainedBackup:
        region = self.region
        names = (given.lower(), given)
        for item in region.store.all(RETAINED_BACKUP):
            if item["DbClusterResourceId"].lower() in names or item["DBClusterAutomatedBackupsArn"] in names:
                return item
        for cluster in region.store.all(CLUSTER):
            resource = cluster["DbClusterResourceId"]
            if resource.lower() in names or backups_arn(region, resource) in names:
                raise aws_error(
                    "InvalidDBClusterAutomatedBackupStateFault",
                    f"The automated backup belongs to DB cluster {cluster['DBClusterIdentifier']}, which is active.",
                )
        raise _no_backup(given)


def _delete_instances(region: RegionState, cluster: Cluster) -> None:
    """Have all instances deleted, or none. Raises InvalidDBInstanceState, InvalidDBClusterStateFault."""
    if cluster["Status"] == "stopping":
        raise wrong_state(cluster)
    for instance in members(region, cluster):
        check_not_deleting(instance)
        instance["DBInstanceStatus"] = "deleting"
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)


def get_retained(region: RegionState, resource_id: str) -> RetainedBackup:
    """The backup of a deleted cluster. Raises DBClusterAutomatedBackupNotFoundFault."""
    for item in region.store.all(RETAINED_BACKUP):
        if item["DbClusterResourceId"].lower() == resource_id.lower():
            return item
    raise _no_backup(resource_id)


def _clusters(region: RegionState) -> list[Cluster]:
    found = region.store.all(CLUSTER)
    return [item for item in found if item["_lab"].get("restore")]


def _no_backup(cluster: str) -> Exception:
    return aws_error(
        "DBClusterAutomatedBackupNotFoundFault", f"There is no automated backup of a cluster {cluster}."
    )
