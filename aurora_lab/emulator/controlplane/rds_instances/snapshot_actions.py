"""The DBSnapshot actions of RDS DB instances: create, describe, copy, share, delete."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.clusters.documents import new_folder
from aurora_lab.emulator.controlplane.clusters.instance_actions import get_instance
from aurora_lab.emulator.controlplane.metadata.option_groups import option_group_for
from aurora_lab.emulator.controlplane.rds_instances.changes import require
from aurora_lab.emulator.controlplane.rds_instances.notices import notify
from aurora_lab.emulator.controlplane.rds_instances.request_rules import COPY_SNAPSHOT
from aurora_lab.emulator.controlplane.rds_instances.snapshots import (
    DatabaseSnapshots,
    begin,
    put_manual,
    show_snapshot,
)
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    INSTANCE_SNAPSHOT,
    TAGS,
    InstanceSnapshot,
    is_database,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.snapshots import (
    OF_INSTANCES,
    describe,
    find_snapshot,
    put_new,
    require_status,
    share,
    show_attributes,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.keys import name_key, require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState

LONGEST_NAME = 255


class DatabaseSnapshotActions(Actions):
    """Snapshots of RDS DB instances; in Aurora, snapshots are of whole clusters."""

    def create_db_snapshot(
        self, *, DBSnapshotIdentifier: str, DBInstanceIdentifier: str, Tags: Sequence[Tag] | None = None
    ) -> dict[str, Any]:
        """Start a snapshot, with every commit before the call."""
        region = self.region
        identifier = checked_name(DBSnapshotIdentifier, "DBSnapshotIdentifier", LONGEST_NAME)
        with region.store.transaction():
            instance = get_instance(region, DBInstanceIdentifier)
            if not is_database(instance):
                raise rules.invalid_parameter_value(
                    "The specified instance is a member of a cluster and a snapshot cannot be created directly. "
                    "Please use the CreateDBClusterSnapshot API instead."
                )
            require(region, instance, "available")
            snapshot = put_manual(region, identifier, instance, Tags)
        begin(region, snapshot)
        region.publish_changes()
        return {"DBSnapshot": show_snapshot(region, snapshot)}

    def describe_db_snapshots(
        self,
        *,
        DBInstanceIdentifier: str | None = None,
        DBSnapshotIdentifier: str | None = None,
        SnapshotType: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
        DbiResourceId: str | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """All snapshots, those of an instance, or one. No other account shares any with this one."""
        region = self.region
        found = describe(
            region,
            OF_INSTANCES,
            identifier=DBSnapshotIdentifier,
            owner=DBInstanceIdentifier,
            resource=DbiResourceId,
            of_type=SnapshotType,
            filters=Filters,
            known={"dbi-resource-id": lambda item: item["DbiResourceId"]},
        )
        return {"DBSnapshots": [show_snapshot(region, item) for item in found]}

    def copy_db_snapshot(
        self,
        *,
        SourceDBSnapshotIdentifier: str,
        TargetDBSnapshotIdentifier: str,
        KmsKeyId: str | None = None,
        CopyTags: bool = False,
        Tags: Sequence[Tag] | None = None,
        **more: Any,
    ) -> dict[str, Any]:
        """Copy a snapshot, maybe with another key."""
        region = self.region
        COPY_SNAPSHOT.reject_unsupported(more)
        identifier = checked_name(TargetDBSnapshotIdentifier, "TargetDBSnapshotIdentifier", LONGEST_NAME)
        options = option_group_for(region, more.get("OptionGroupName"))
        with region.store.transaction():
            source = get_snapshot(region, SourceDBSnapshotIdentifier)
            require_status(OF_INSTANCES, source, "available")
            require_key(region, source)
            name, private = source["DBSnapshotIdentifier"], source["_lab"]
            copy: InstanceSnapshot = {
                **source,
                "DBSnapshotIdentifier": identifier,
                "DBSnapshotArn": region.arn("snapshot", identifier),
                "OptionGroupName": options or source["OptionGroupName"],
                "SnapshotCreateTime": region.now(),
                "SnapshotType": "manual",
                "SourceDBSnapshotIdentifier": source["DBSnapshotArn"],
                "SourceRegion": region.name,
                "Status": "copying",
                "PercentProgress": 0,
                "_lab": {**private, "copy_of": name, "folder": new_folder(), "shared_with": []},
            }
            if KmsKeyId:
                # RDS can encrypt the copy of an unencrypted snapshot, Aurora can't.
                copy.update({"KmsKeyId": KmsKeyId, "Encrypted": True, "StorageEncryptionType": "sse-kms"})
                name_key(region, copy)
            put_new(region, OF_INSTANCES, copy, Tags or None, source["DBSnapshotArn"] if CopyTags else None)
        notify(region, "RDS-EVENT-0196", identifier, name=name, region=region.name)
        region.part(DatabaseSnapshots).wake()
        return {"DBSnapshot": show_snapshot(region, copy)}

    def delete_db_snapshot(self, *, DBSnapshotIdentifier: str) -> dict[str, Any]:
        """Remove a snapshot, or cancel its copying; instances that were restored from it stay as they are."""
        region = self.region
        with region.store.transaction():
            snapshot = get_snapshot(region, DBSnapshotIdentifier)
            identifier = snapshot["DBSnapshotIdentifier"]
            if snapshot["SnapshotType"] == "automated":
                raise OF_INSTANCES.wrong_state("automated snapshots cannot be deleted.")
            require_status(OF_INSTANCES, snapshot, "available", "failed", "copying")
            if _in_use(region, identifier):
                raise OF_INSTANCES.wrong_state(
                    f"The snapshot {identifier} is being restored or copied: it cannot be deleted now."
                )
            shown = show_snapshot(region, snapshot) | {"Status": "deleted"}
            region.store.delete(INSTANCE_SNAPSHOT, identifier)
            region.store.delete(TAGS, snapshot["DBSnapshotArn"])
        if snapshot["Status"] == "copying":
            source = str(snapshot["_lab"]["copy_of"])
            notify(region, "RDS-EVENT-0190", identifier, name=source, region=region.name)
        else:
            # The keeper removes an unfinished copy, after a kill when the region starts again.
            region.runtime.remove_tree(region.part(DatabaseSnapshots).folder(snapshot))
        notify(region, "RDS-EVENT-0041", identifier)
        region.publish_changes()
        return {"DBSnapshot": shown}

    def describe_db_snapshot_attributes(self, *, DBSnapshotIdentifier: str) -> dict[str, Any]:
        return show_attributes(OF_INSTANCES, get_snapshot(self.region, DBSnapshotIdentifier))

    def modify_db_snapshot_attribute(
        self,
        *,
        DBSnapshotIdentifier: str,
        AttributeName: str,
        ValuesToAdd: list[str] | None = None,
        ValuesToRemove: list[str] | None = None,
    ) -> dict[str, Any]:
        return share(
            self.region,
            OF_INSTANCES,
            DBSnapshotIdentifier,
            AttributeName,
            more=ValuesToAdd,
            fewer=ValuesToRemove,
        )


def get_snapshot(region: RegionState, identifier: str) -> InstanceSnapshot:
    """A snapshot by identifier or ARN. Raises DBSnapshotNotFoundFault."""
    return find_snapshot(region, OF_INSTANCES, identifier)


def _in_use(region: RegionState, identifier: str) -> bool:
    restores = [item["_lab"].get("restore") or {} for item in region.store.all(INSTANCE)]
    copies = [item for item in region.store.all(INSTANCE_SNAPSHOT) if item["Status"] == "copying"]
    return any(restore.get("snapshot") == identifier for restore in restores) or any(
        copy["_lab"].get("copy_of") == identifier for copy in copies
    )
