"""The API logic that cluster snapshots and RDS instance snapshots share."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from operator import itemgetter
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.controllers.scheduling import hold_waiter
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_SNAPSHOT,
    INSTANCE_SNAPSHOT,
    TAGS,
    ClusterSnapshot,
    InstanceSnapshot,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    FilterGetters,
    Filters,
    apply_filters,
    public_fields,
    select_by_fields,
)
from aurora_lab.emulator.controlplane.state.kms_keys import is_aws_managed_key
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import validate_choice
from aurora_lab.emulator.controlplane.store import Document, Kind

MAX_SHARED_ACCOUNTS = 20
"""The number of accounts that a snapshot may be shared with (FACTS 11.6)."""
SNAPSHOT_TYPES = ("automated", "manual", "shared", "public", "awsbackup")
IN_PROGRESS_STATUSES = ("creating", "copying")


@dataclass(frozen=True, slots=True)
class SnapshotKind[S: (ClusterSnapshot, InstanceSnapshot)]:
    """The names and messages that differ between cluster snapshots and RDS instance snapshots.

    The messages are AWS's, with `{name}` for the snapshot's identifier.
    """

    store_kind: Kind[S]
    api_prefix: str
    """The prefix of the API's names for the snapshot."""
    arn_kind: str
    owner_api_prefix: str
    """The prefix of the API's names for its cluster or instance."""
    owner_arn_kind: str
    owner_id_field: str
    owner_filter: str
    encrypted_field: str
    not_found_message: str
    exists_message: str
    plural: str
    automated_share_message: str
    managed_key_share_message: str

    def name(self, snapshot: Mapping[str, Any]) -> str:
        return str(snapshot[f"{self.api_prefix}Identifier"])

    def arn(self, snapshot: Mapping[str, Any]) -> str:
        return str(snapshot[f"{self.api_prefix}Arn"])

    def not_found_error(self, name: str) -> AwsError:
        return aws_error(f"{self.api_prefix}NotFoundFault", self.not_found_message.format(name=name))

    def invalid_state_error(self, message: str) -> AwsError:
        """Return the error for an action that the snapshot's status doesn't allow."""
        return aws_error(f"Invalid{self.api_prefix}StateFault", message)


CLUSTER_SNAPSHOT_KIND: Final = SnapshotKind(
    store_kind=CLUSTER_SNAPSHOT,
    api_prefix="DBClusterSnapshot",
    arn_kind="cluster-snapshot",
    owner_api_prefix="DBCluster",
    owner_arn_kind="cluster",
    owner_id_field="DbClusterResourceId",
    owner_filter="db-cluster-id",
    encrypted_field="StorageEncrypted",
    not_found_message="DBClusterSnapshot not found: {name}",
    exists_message="Cannot create the cluster snapshot because one with the identifier {name} already exists.",
    plural="manual cluster snapshots",
    automated_share_message=(
        "The snapshot {name} is an automated snapshot and cannot be shared: copy it, and share the copy."
    ),
    managed_key_share_message="The snapshot {name} is encrypted with the AWS managed key and cannot be shared.",
)
INSTANCE_SNAPSHOT_KIND: Final = SnapshotKind(
    store_kind=INSTANCE_SNAPSHOT,
    api_prefix="DBSnapshot",
    arn_kind="snapshot",
    owner_api_prefix="DBInstance",
    owner_arn_kind="db",
    owner_id_field="DbiResourceId",
    owner_filter="db-instance-id",
    encrypted_field="Encrypted",
    not_found_message="DBSnapshot not found: {name}",
    exists_message="Cannot create the snapshot because a snapshot with the identifier {name} already exists.",
    plural="manual snapshots",
    automated_share_message="An automated snapshot cannot be shared: copy it, and share the copy.",
    managed_key_share_message="A snapshot that is encrypted with the AWS managed key cannot be shared.",
)


def require_snapshot[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState, kind: SnapshotKind[S], identifier: str
) -> S:
    """Return the snapshot with this identifier or ARN, or raise its kind's not-found error."""
    snapshot = region.store.get(kind.store_kind, resolve_resource_name(region, kind.arn_kind, identifier))
    if snapshot is None:
        raise kind.not_found_error(identifier)
    return snapshot


def store_new_snapshot[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState,
    kind: SnapshotKind[S],
    snapshot: S,
    tags: Sequence[Tag] | None,
    copy_tags_from: str | None = None,
) -> None:
    """Store the document of a new manual snapshot, with `tags` or else those of the ARN `copy_tags_from`.

    Call this in a transaction. Raises AlreadyExistsFault, SnapshotQuotaExceededFault or InvalidParameterValue.
    """
    name = kind.name(snapshot)
    store = region.store
    if store.get(kind.store_kind, name):
        raise aws_error(f"{kind.api_prefix}AlreadyExistsFault", kind.exists_message.format(name=name))
    quota = QUOTAS["ManualSnapshots"]
    existing = store.view(kind.store_kind).values()
    if sum(item["SnapshotType"] == "manual" for item in existing) >= quota:
        raise aws_error(
            "SnapshotQuotaExceededFault", f"Cannot create more than {quota} {kind.plural}: delete some first."
        )
    store.put(kind.store_kind, name, snapshot)
    if tags is None and copy_tags_from is not None:
        tags = list_tags(region, copy_tags_from)
    store_initial_tags(region, kind.arn(snapshot), tags)


def require_snapshot_status[S: (ClusterSnapshot, InstanceSnapshot)](
    kind: SnapshotKind[S], snapshot: S, *statuses: str
) -> None:
    if snapshot["Status"] not in statuses:
        raise kind.invalid_state_error(
            f"The snapshot {kind.name(snapshot)} is in {snapshot['Status']} state: it must be {statuses[0]}."
        )


def require_available_snapshot[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState, kind: SnapshotKind[S], identifier: str
) -> S:
    snapshot = require_snapshot(region, kind, identifier)
    require_snapshot_status(kind, snapshot, "available")
    return snapshot


def delete_snapshot_document[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState, kind: SnapshotKind[S], snapshot: S
) -> None:
    with region.store.transaction():
        region.store.delete(kind.store_kind, kind.name(snapshot))
        region.store.delete(TAGS, kind.arn(snapshot))


def format_snapshot[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState, kind: SnapshotKind[S], snapshot: S
) -> Document:
    return {**public_fields(snapshot), "TagList": list_tags(region, kind.arn(snapshot))}


def describe_snapshots[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState,
    kind: SnapshotKind[S],
    *,
    identifier: str | None,
    owner: str | None,
    owner_resource_id: str | None,
    snapshot_type: str | None,
    filters: Filters | None,
    extra_filters: FilterGetters[S],
) -> list[S]:
    """Return one snapshot, those of a cluster or an instance, or all.

    A call from an AWS waiter is long-polled: the response is delayed while any of them is being created or copied.
    """
    # The API reference has this rule only for DescribeDBClusterSnapshots.
    if kind.store_kind == CLUSTER_SNAPSHOT and owner is not None and identifier is not None:
        raise invalid_parameter_combination(
            "DBClusterIdentifier cannot be used together with DBClusterSnapshotIdentifier."
        )
    validate_choice("snapshot type", snapshot_type, SNAPSHOT_TYPES)
    criteria = {
        f"{kind.owner_api_prefix}Identifier": resolve_resource_name(region, kind.owner_arn_kind, owner)
        if owner is not None
        else None,
        kind.owner_id_field: owner_resource_id,
    }

    def find_matches() -> list[S]:
        items = region.store.all(kind.store_kind)
        if identifier is not None:
            items = [require_snapshot(region, kind, identifier)]
            if snapshot_type is None and items[0]["SnapshotType"] == "automated":
                # An automated snapshot is found by name only if the type is given too.
                raise kind.not_found_error(identifier)
        items = select_by_fields(items, criteria)
        if snapshot_type is not None:
            items = [item for item in items if _has_snapshot_type(item, snapshot_type)]
        return apply_filters(items, filters, {**_common_filters(kind), **extra_filters})

    return hold_waiter(region, find_matches, lambda item: item["Status"] not in IN_PROGRESS_STATUSES)


def _common_filters[S: (ClusterSnapshot, InstanceSnapshot)](kind: SnapshotKind[S]) -> FilterGetters[S]:
    def owner(item: S) -> list[str]:
        name = str(item.get(f"{kind.owner_api_prefix}Identifier"))
        return [name, f"{kind.arn(item).split(f':{kind.arn_kind}:')[0]}:{kind.owner_arn_kind}:{name}"]

    return {
        kind.owner_filter: owner,
        f"db-{kind.arn_kind}-id": kind.name,
        "snapshot-type": itemgetter("SnapshotType"),
        "engine": itemgetter("Engine"),
    }


def _has_snapshot_type[S: (ClusterSnapshot, InstanceSnapshot)](snapshot: S, snapshot_type: str) -> bool:
    """Return whether a snapshot is listed under this type. A manual snapshot may also be public."""
    if snapshot_type == "public":
        return "all" in snapshot["_lab"]["shared_with"]
    return snapshot["SnapshotType"] == snapshot_type


def format_snapshot_attributes[S: (ClusterSnapshot, InstanceSnapshot)](
    kind: SnapshotKind[S], snapshot: S
) -> Document:
    shared = {"AttributeName": "restore", "AttributeValues": list(snapshot["_lab"]["shared_with"])}
    result = {f"{kind.api_prefix}Identifier": kind.name(snapshot), f"{kind.api_prefix}Attributes": [shared]}
    return {f"{kind.api_prefix}AttributesResult": result}


def modify_snapshot_sharing[S: (ClusterSnapshot, InstanceSnapshot)](
    region: RegionState,
    kind: SnapshotKind[S],
    identifier: str,
    attribute: str,
    *,
    to_add: Sequence[str] | None,
    to_remove: Sequence[str] | None,
) -> Document:
    """Change the accounts that a manual snapshot is shared with (FACTS 11.6). The lab has no other accounts."""
    if attribute != "restore":
        raise invalid_parameter_value(f"Invalid attribute name {attribute}: it must be restore.")
    for account in (*(to_add or ()), *(to_remove or ())):
        if account != "all" and not (len(account) == 12 and account.isdigit()):
            raise invalid_parameter_value(f"Invalid account {account}: it must be 12 digits, or all.")
    with region.store.transaction():
        snapshot = require_available_snapshot(region, kind, identifier)
        name = kind.name(snapshot)
        if snapshot["SnapshotType"] != "manual":
            raise kind.invalid_state_error(kind.automated_share_message.format(name=name))
        if to_add and is_aws_managed_key(str(snapshot.get("KmsKeyId", ""))):
            raise kind.invalid_state_error(kind.managed_key_share_message.format(name=name))
        if "all" in (to_add or ()) and snapshot.get(kind.encrypted_field):
            raise invalid_parameter_value("An encrypted snapshot cannot be public.")
        shared = (set(snapshot["_lab"]["shared_with"]) | set(to_add or ())) - {
            *(to_remove or ()),
            region.identity.account,
        }
        if len(shared) > MAX_SHARED_ACCOUNTS:
            raise aws_error(
                "SharedSnapshotQuotaExceededFault",
                f"A snapshot cannot be shared with more than {MAX_SHARED_ACCOUNTS} customers.",
            )
        snapshot["_lab"]["shared_with"] = sorted(shared)
        region.store.put(kind.store_kind, name, snapshot)
    return format_snapshot_attributes(kind, snapshot)
