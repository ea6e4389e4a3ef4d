"""RestoreDBClusterFromSnapshot and RestoreDBClusterToPointInTime: each creates a new cluster (FACTS 11.3)."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.actions import put_new_cluster
from aurora_lab.emulator.controlplane.clusters.auto_pause import rouse
from aurora_lab.emulator.controlplane.clusters.deletion import get_retained
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_cluster,
    members,
    name_insights_key,
    show_cluster,
    window,
)
from aurora_lab.emulator.controlplane.clusters.requests import (
    FROM_SNAPSHOT,
    TO_POINT_IN_TIME,
    check_creation,
    unusual,
)
from aurora_lab.emulator.controlplane.clusters.snapshots import SnapshotKeeper, get_snapshot
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.engines import check_engine
from aurora_lab.emulator.controlplane.metadata.tags import tags_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    Cluster,
    ClusterSource,
    RetainedBackup,
    is_cluster,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.common import major
from aurora_lab.emulator.controlplane.state.keys import name_key, require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import LOST, RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

FULL_COPY, CLONE = "full-copy", "copy-on-write"
MOST_CLONES = 15
"""The number of copy-on-write clones of one volume; the next one is a full copy (FACTS 11.8)."""
RESTORABLE = frozenset({"available", "stopped", "failing-over", "modifying", "starting", "stopping"})


class RestoreActions(Actions):
    """Creates clusters from backups and clones, without instances until CreateDBInstance is called."""

    def restore_db_cluster_from_snapshot(
        self, *, DBClusterIdentifier: str, SnapshotIdentifier: str, Engine: str, **asked: Any
    ) -> dict[str, Any]:
        """Create a cluster with the data of a snapshot, manual or automated."""
        region = self.region
        FROM_SNAPSHOT.reject_unsupported(unusual(asked))
        identifier = checked_name(DBClusterIdentifier, "DBClusterIdentifier")
        check_engine(Engine)
        snapshot = get_snapshot(region, SnapshotIdentifier)
        if Engine != snapshot["Engine"]:
            raise rules.invalid_parameter_combination(
                f"A snapshot of {snapshot['Engine']} cannot be restored as {Engine}."
            )
        if snapshot["Status"] != "available":
            raise aws_error(
                "InvalidDBClusterSnapshotStateFault",
                f"The snapshot {snapshot['DBClusterSnapshotIdentifier']} is in {snapshot['Status']} "
                "state: it must be available.",
            )
        restore: Document = {"snapshot": snapshot["DBClusterSnapshotIdentifier"]}
        if snapshot["SnapshotType"] == "automated":
            restore.update(resource=snapshot["DbClusterResourceId"], until=snapshot["_lab"]["at"])
        database = snapshot["_lab"]["database"]
        if asked.pop("DatabaseName", None) not in (None, database):
            raise rules.not_offered("A DatabaseName other than the snapshot's")
        wanted = merged(region, snapshot, {"Port": snapshot["Port"], **asked}, database)
        cluster = put_new_cluster(region, identifier, wanted, restore)
        return {"DBCluster": show_cluster(region, cluster)}

    def restore_db_cluster_to_point_in_time(
        self,
        *,
        DBClusterIdentifier: str,
        RestoreType: str | None = None,
        SourceDBClusterIdentifier: str | None = None,
        SourceDbClusterResourceId: str | None = None,
        RestoreToTime: datetime | str | None = None,
        UseLatestRestorableTime: bool = False,
        **asked: Any,
    ) -> dict[str, Any]:
        """Create a cluster with another one's past data, or a clone of it (FACTS 11.2, 11.4, 11.8)."""
        region = self.region
        TO_POINT_IN_TIME.reject_unsupported(unusual(asked))
        identifier = checked_name(DBClusterIdentifier, "DBClusterIdentifier")
        kind = RestoreType or FULL_COPY
        if kind not in (FULL_COPY, CLONE):
            raise rules.invalid_parameter_value(
                f"Invalid restore type {kind}: it must be {FULL_COPY} or {CLONE}."
            )
        if RestoreToTime is not None and (UseLatestRestorableTime or kind == CLONE):
            other = "UseLatestRestorableTime" if UseLatestRestorableTime else f"RestoreType {CLONE}"
            raise rules.invalid_parameter_combination(
                f"RestoreToTime cannot be specified together with {other}."
            )
        if RestoreToTime is None and not UseLatestRestorableTime and kind == FULL_COPY:
            raise rules.invalid_parameter_combination(
                "Either RestoreToTime or UseLatestRestorableTime must be specified."
            )
        if bool(SourceDBClusterIdentifier) == bool(SourceDbClusterResourceId):
            raise rules.invalid_parameter_combination(
                "Either SourceDBClusterIdentifier or SourceDbClusterResourceId must be specified."
            )
        source = self._source(SourceDBClusterIdentifier, SourceDbClusterResourceId)
        living = source if is_cluster(source) else None
        # A cluster without its key has only its backup.
        possible = RESTORABLE if kind == CLONE else RESTORABLE | LOST
        if living and living["Status"] not in possible:
            raise aws_error(
                "InvalidDBClusterStateFault",
                f"DB cluster {source['DBClusterIdentifier']} is in {living['Status']} state: "
                "it must be available.",
            )
        if living:
            rules.require_volume(living, "A restore")
        if asked.get("KmsKeyId") and not source["StorageEncrypted"]:
            raise rules.invalid_parameter_combination(
                "KmsKeyId cannot be specified when the source DB cluster is not encrypted: restore a snapshot of it."
            )
        restore: Document = {"resource": source["DbClusterResourceId"], "until": None}
        group = self._clone_group(source, living) if kind == CLONE else None
        if group is not None:
            restore["clone"] = group
        elif RestoreToTime is not None:
            restore["until"] = self._moment(source, RestoreToTime, living)
        private: Mapping[str, Any] = source["_lab"]
        database = (living.get("DatabaseName") if living else None) or private.get("database")
        if not asked.get("Tags"):
            # UG `aurora-pitr`; the backup of a deleted cluster doesn't have them.
            asked["Tags"] = tags_of(region, source["DBClusterArn"])
        wanted = merged(region, source, asked, database)
        cluster = put_new_cluster(region, identifier, wanted, restore)
        if group is not None:

            def clone(item: Cluster) -> None:
                item["CloneGroupId"] = group
                item["_lab"]["clone_of"] = source["DbClusterResourceId"]

            cluster = region.update(CLUSTER, cluster["DBClusterIdentifier"], clone) or cluster
            with region.store.transaction():
                current = get_cluster(region, source["DBClusterIdentifier"])
                rouse(region, current)
                current["CloneGroupId"] = group
                region.store.put(CLUSTER, current["DBClusterIdentifier"], current)
        region.wake(source["DBClusterIdentifier"])
        return {"DBCluster": show_cluster(region, cluster)}

    def _source(self, identifier: str | None, resource: str | None) -> Cluster | RetainedBackup:
        """The source cluster, or the backup of a deleted one."""
        if identifier is not None:
            return get_cluster(self.region, identifier)
        assert resource is not None
        for cluster in self.region.store.all(CLUSTER):
            if cluster["DbClusterResourceId"].lower() == resource.lower():
                return cluster
        return get_retained(self.region, resource)

    def _clone_group(self, source: ClusterSource, living: Cluster | None) -> str | None:
        """The group that a clone joins; None for a full copy. Raises InvalidDBClusterStateFault."""
        region = self.region
        if living is None or not members(region, living):
            raise aws_error(
                "InvalidDBClusterStateFault",
                f"DB cluster {source['DBClusterIdentifier']} has no DB instance: it cannot be cloned.",
            )
        resource = source["DbClusterResourceId"]
        clones = [item for item in region.store.all(CLUSTER) if item["_lab"].get("clone_of") == resource]
        group = str(living.get("CloneGroupId") or resource.removeprefix("cluster-"))
        return group if len(clones) < MOST_CLONES else None

    def _moment(self, source: ClusterSource, wanted: datetime | str, living: Cluster | None) -> float:
        """RestoreToTime in seconds since the epoch. Raises InvalidRestoreFault outside the window."""
        region = self.region
        moment = datetime.fromisoformat(wanted) if isinstance(wanted, str) else wanted
        until = (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()
        if living:
            found = window(region, living)
            # A past moment is in the backup within a second or two; the restore waits for that.
            latest = datetime.now(UTC).timestamp()
        else:
            found = region.part(SnapshotKeeper).archive(source["DbClusterResourceId"]).restore_window()
            latest = found[1] if found else 0.0
        if found is None or not found[0] <= until <= latest:
            raise aws_error(
                "InvalidRestoreFault",
                f"RestoreToTime {moment.isoformat()} is not between EarliestRestorableTime and "
                f"LatestRestorableTime of {source['DBClusterIdentifier']}.",
            )
        return until


def merged(
    region: RegionState, source: ClusterSource, asked: dict[str, Any], database: str | None
) -> dict[str, Any]:
    """The parameters of the new cluster: those of the request, and those that a restore keeps.

    Parameter group, subnet group and security groups are the defaults (FACTS 11.3), for a point in time also
    the port. The encryption stays, with the same key unless another is named (FACTS 11.13, 11.16).
    """
    wanted = {
        "BackupRetentionPeriod": source["BackupRetentionPeriod"],
        "PreferredBackupWindow": source.get("PreferredBackupWindow"),
        "StorageEncrypted": source["StorageEncrypted"],
        **asked,
        "MasterUsername": source["MasterUsername"],
        "MasterUserPassword": source["_lab"]["master_password"],
        "DatabaseName": database,
        "EngineVersion": _version(region, source["EngineVersion"], asked.get("EngineVersion")),
    }
    require_key(region, source)
    name_key(region, wanted)
    name_insights_key(region, wanted)
    if not wanted.get("KmsKeyId") and source.get("KmsKeyId"):
        wanted["KmsKeyId"] = source["KmsKeyId"]
    check_creation(wanted)
    return wanted


def _version(region: RegionState, has: str, asked: str | None) -> str:
    """The new cluster's version: its source's, or a later minor one. Raises InvalidParameterCombination."""
    engine = engine_of(has)
    if asked in (None, has, major(has)):
        return engine.present(region.engines, has)
    engine.require("another version", f"Another engine version than {has}, which the data has,")
    if major(asked) != major(has) or parse_version(asked) <= parse_version(has):
        raise rules.invalid_parameter_combination(
            f"What is restored has engine version {has}. The new cluster can have that or a later {major(has)}; "
            "to another major version, upgrade it afterwards."
        )
    return engine.installed(region.engines, asked)
