"""The API actions on DB snapshots of RDS instances: create, describe, copy, share and delete."""

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import new_snapshot_folder_name
from aurora_lab.emulator.controlplane.rds_instances.persistence import require_instance_status
from aurora_lab.emulator.controlplane.rds_instances.request_rules import COPY_SNAPSHOT_RULES
from aurora_lab.emulator.controlplane.rds_instances.snapshots import (
    RdsSnapshotController,
    format_db_snapshot,
    start_db_snapshot,
    store_manual_db_snapshot,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    INSTANCE_SNAPSHOT,
    InstanceSnapshot,
    is_rds_instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.option_groups import resolve_option_group_name
from aurora_lab.emulator.controlplane.snapshots import (
    INSTANCE_SNAPSHOT_KIND,
    delete_snapshot_document,
    describe_snapshots,
    format_snapshot_attributes,
    modify_snapshot_sharing,
    require_available_snapshot,
    require_snapshot,
    require_snapshot_status,
    store_new_snapshot,
)
from aurora_lab.emulator.controlplane.state.common import Filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import IDENTIFIER_PATTERN, normalize_identifier
from aurora_lab.emulator.controlplane.store import Document

MAX_NAME_LENGTH = 255

CANNOT_SNAPSHOT = (
    "Cannot create a snapshot because the database instance {name} is not currently in the available state."
)


class RdsSnapshotActions(Actions):
    """Actions on snapshots of RDS instances. Aurora has snapshots of whole clusters only."""

    def create_db_snapshot(
        self, *, DBSnapshotIdentifier: str, DBInstanceIdentifier: str, Tags: Sequence[Tag] | None = None
    ) -> Document:
        """Start a snapshot that contains every transaction committed before the call."""
        region = self.region
        identifier = normalize_identifier(DBSnapshotIdentifier, "DBSnapshotIdentifier", MAX_NAME_LENGTH)
        with region.store.transaction():
            instance = get_instance(region, DBInstanceIdentifier)
            if not is_rds_instance(instance):
                raise invalid_parameter_value(
                    "The specified instance is a member of a cluster and a snapshot cannot be created directly. "
                    "Please use the CreateDBClusterSnapshot API instead."
                )
            require_instance_status(region, instance, "available", message=CANNOT_SNAPSHOT)
            snapshot = store_manual_db_snapshot(region, identifier, instance, Tags)
        start_db_snapshot(region, snapshot)
        region.publish_changes()
        return {"DBSnapshot": format_db_snapshot(region, snapshot)}

    def describe_db_snapshots(
        self,
        *,
        DBInstanceIdentifier: str | None = None,
        DBSnapshotIdentifier: str | None = None,
        SnapshotType: str | None = None,
        Filters: Filters | None = None,
        DbiResourceId: str | None = None,
        **_: object,
    ) -> Document:
        """List all snapshots, those of an instance, or a single one. No other account shares snapshots here."""
        region = self.region
        snapshots = describe_snapshots(
            region,
            INSTANCE_SNAPSHOT_KIND,
            identifier=DBSnapshotIdentifier,
            owner=DBInstanceIdentifier,
            owner_resource_id=DbiResourceId,
            snapshot_type=SnapshotType,
            filters=Filters,
            extra_filters={"dbi-resource-id": itemgetter("DbiResourceId")},
        )
        return {"DBSnapshots": [format_db_snapshot(region, item) for item in snapshots]}

    def copy_db_snapshot(
        self,
        *,
        SourceDBSnapshotIdentifier: str,
        TargetDBSnapshotIdentifier: str,
        KmsKeyId: str | None = None,
        CopyTags: bool = False,
        Tags: Sequence[Tag] | None = None,
        **params: Any,
    ) -> Document:
        """Copy a snapshot, optionally encrypting it with another KMS key."""
        region = self.region
        COPY_SNAPSHOT_RULES.reject_unsupported(params)
        identifier = normalize_identifier(
            TargetDBSnapshotIdentifier, "TargetDBSnapshotIdentifier", MAX_NAME_LENGTH
        )
        if not IDENTIFIER_PATTERN.fullmatch(SourceDBSnapshotIdentifier.rpartition(":")[2]):
            raise invalid_parameter_value(f"Invalid snapshot identifier:  {SourceDBSnapshotIdentifier}")
        option_group = resolve_option_group_name(region, params.get("OptionGroupName"))
        with region.store.transaction():
            source = get_usable_db_snapshot(region, SourceDBSnapshotIdentifier)
            name = source["DBSnapshotIdentifier"]
            private = source["_lab"]
            copy: InstanceSnapshot = {
                **source,
                "DBSnapshotIdentifier": identifier,
                "DBSnapshotArn": region.arn("snapshot", identifier),
                "OptionGroupName": option_group or source["OptionGroupName"],
                "SnapshotCreateTime": region.now(),
                "SnapshotType": "manual",
                "SourceDBSnapshotIdentifier": source["DBSnapshotArn"],
                "SourceRegion": region.name,
                "Status": "copying",
                "PercentProgress": 0,
                "_lab": {**private, "copy_of": name, "folder": new_snapshot_folder_name(), "shared_with": []},
            }
            if KmsKeyId:
                # Unlike Aurora, RDS can encrypt a copy of an unencrypted snapshot.
                copy.update({"KmsKeyId": KmsKeyId, "Encrypted": True, "StorageEncryptionType": "sse-kms"})
                resolve_kms_key_param(region, copy)
            store_new_snapshot(
                region,
                INSTANCE_SNAPSHOT_KIND,
                copy,
                Tags or None,
                source["DBSnapshotArn"] if CopyTags else None,
            )
        emit_rds_event(region, "RDS-EVENT-0196", identifier, name=name, region=region.name)
        region.component(RdsSnapshotController).wake()
        return {"DBSnapshot": format_db_snapshot(region, copy)}

    def delete_db_snapshot(self, *, DBSnapshotIdentifier: str) -> Document:
        """Delete a snapshot, or cancel a copy in progress. Instances restored from it are not affected."""
        region = self.region
        with region.store.transaction():
            snapshot = get_db_snapshot(region, DBSnapshotIdentifier)
            identifier = snapshot["DBSnapshotIdentifier"]
            if snapshot["SnapshotType"] == "automated":
                raise INSTANCE_SNAPSHOT_KIND.invalid_state_error("automated snapshots cannot be deleted.")
            require_snapshot_status(INSTANCE_SNAPSHOT_KIND, snapshot, "available", "failed", "copying")
            if _is_being_restored_or_copied(region, identifier):
                raise INSTANCE_SNAPSHOT_KIND.invalid_state_error(
                    f"The snapshot {identifier} is being restored or copied. This local region can delete it "
                    "only after that."
                )
            response = format_db_snapshot(region, snapshot) | {"Status": "deleted"}
            delete_snapshot_document(region, INSTANCE_SNAPSHOT_KIND, snapshot)
        if snapshot["Status"] == "copying":
            source = str(snapshot["_lab"]["copy_of"])
            emit_rds_event(region, "RDS-EVENT-0190", identifier, name=source, region=region.name)
        else:
            # Remove the image of a finished snapshot here. The image of an unfinished copy is left to the controller.
            # If the region is killed before that, the controller removes it at the next start.
            region.runtime.remove_tree(region.component(RdsSnapshotController).image_folder(snapshot))
        emit_rds_event(region, "RDS-EVENT-0041", identifier)
        region.publish_changes()
        return {"DBSnapshot": response}

    def describe_db_snapshot_attributes(self, *, DBSnapshotIdentifier: str) -> Document:
        return format_snapshot_attributes(
            INSTANCE_SNAPSHOT_KIND, get_db_snapshot(self.region, DBSnapshotIdentifier)
        )

    def modify_db_snapshot_attribute(
        self,
        *,
        DBSnapshotIdentifier: str,
        AttributeName: str,
        ValuesToAdd: list[str] | None = None,
        ValuesToRemove: list[str] | None = None,
    ) -> Document:
        return modify_snapshot_sharing(
            self.region,
            INSTANCE_SNAPSHOT_KIND,
            DBSnapshotIdentifier,
            AttributeName,
            to_add=ValuesToAdd,
            to_remove=ValuesToRemove,
        )


def get_db_snapshot(region: RegionState, identifier: str) -> InstanceSnapshot:
    """Return a DB snapshot by identifier or ARN. Raises DBSnapshotNotFoundFault."""
    return require_snapshot(region, INSTANCE_SNAPSHOT_KIND, identifier)


def get_usable_db_snapshot(region: RegionState, identifier: str) -> InstanceSnapshot:
    """Return a DB snapshot to restore or copy. Raise AwsError unless it is available, and so is its KMS key."""
    snapshot = require_available_snapshot(region, INSTANCE_SNAPSHOT_KIND, identifier)
    require_accessible_key(region, snapshot)
    return snapshot


def _is_being_restored_or_copied(region: RegionState, identifier: str) -> bool:
    return bool(find_restores(region.store, INSTANCE, "snapshot", identifier)) or any(
        item["Status"] == "copying" and item["_lab"].get("copy_of") == identifier
        for item in region.store.all(INSTANCE_SNAPSHOT)
    )
