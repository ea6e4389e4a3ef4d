"""What snapshots of clusters and of RDS DB instances have in common."""

from __future__ import annotations

import logging
from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Final, Generic, TypeVar

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.controllers.troubles import explain
from aurora_lab.emulator.controlplane.controllers.worker import HOLD_SECONDS
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation, tags_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER_SNAPSHOT,
    INSTANCE_SNAPSHOT,
    TAGS,
    ClusterSnapshot,
    InstanceSnapshot,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import QUOTAS, Filters, filtered, own_name, public
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.retries import Retries
from aurora_lab.emulator.controlplane.store import Kind
from aurora_lab.emulator.dataplane.images import BackupError

# The differences between snapshots of clusters and of RDS DB instances.

S = TypeVar("S", ClusterSnapshot, InstanceSnapshot)


@dataclass(frozen=True, slots=True)
class SnapshotKind(Generic[S]):
    """The names and texts of one kind. The texts are AWS's; `{name}` is the snapshot's."""

    store_kind: Kind[S]
    title: str
    """The prefix of the API's names for the snapshot."""
    arn_kind: str
    owner: str
    """The prefix of the API's names for its cluster or instance."""
    owner_arn_kind: str
    owner_resource: str
    encrypted: str
    not_found: str
    exists: str
    plural: str
    not_shared: str
    not_shared_with_key: str

    def name(self, snapshot: Mapping[str, Any]) -> str:
        return str(snapshot[f"{self.title}Identifier"])

    def arn(self, snapshot: Mapping[str, Any]) -> str:
        return str(snapshot[f"{self.title}Arn"])

    def missing(self, name: str) -> AwsError:
        """The error for a snapshot that does not exist."""
        return aws_error(f"{self.title}NotFoundFault", self.not_found.format(name=name))

    def wrong_state(self, message: str) -> AwsError:
        """The error for an operation that the snapshot's status does not allow."""
        return aws_error(f"Invalid{self.title}StateFault", message)


OF_CLUSTERS: Final = SnapshotKind(
    store_kind=CLUSTER_SNAPSHOT,
    title="DBClusterSnapshot",
    arn_kind="cluster-snapshot",
    owner="DBCluster",
    owner_arn_kind="cluster",
    owner_resource="DbClusterResourceId",
    encrypted="StorageEncrypted",
    not_found="DBClusterSnapshot not found: {name}",
    exists="Cannot create the cluster snapshot because one with the identifier {name} already exists.",
    plural="manual cluster snapshots",
    not_shared="The snapshot {name} is an automated one: copy it, and share the copy.",
    not_shared_with_key="The snapshot {name} is encrypted with the AWS managed key and cannot be shared.",
)
OF_INSTANCES: Final = SnapshotKind(
    store_kind=INSTANCE_SNAPSHOT,
    title="DBSnapshot",
    arn_kind="snapshot",
    owner="DBInstance",
    owner_arn_kind="db",
    owner_resource="DbiResourceId",
    encrypted="Encrypted",
    not_found="DBSnapshot {name} not found.",
    exists="Cannot create the snapshot because a snapshot with the identifier {name} already exists.",
    plural="manual snapshots",
    not_shared="An automated snapshot cannot be shared: copy it, and share the copy.",
    not_shared_with_key="A snapshot that is encrypted with the AWS managed key cannot be shared.",
)
# The API's operations on snapshots, as far as they are the same for both kinds.

MOST_ACCOUNTS = 20
"""The number of accounts that a snapshot may be shared with (FACTS 11.6)."""
TYPES = ("automated", "manual", "shared", "public", "awsbackup")
PASSING = ("creating", "copying")


def find_snapshot(region: RegionState, kind: SnapshotKind[S], identifier: str) -> S:
    """A snapshot by identifier or ARN. Raises its kind's not-found error."""
    snapshot = region.store.get(kind.store_kind, own_name(region, kind.arn_kind, identifier))
    if snapshot is None:
        raise kind.missing(identifier)
    return snapshot


def put_new(
    region: RegionState,
    kind: SnapshotKind[S],
    snapshot: S,
    tags: Sequence[Tag] | None,
    like: str | None = None,
) -> None:
    """Store a new manual snapshot, still to be made, with its tags or those of the resource `like`.

    In a transaction. Raises AlreadyExistsFault, SnapshotQuotaExceededFault, InvalidParameterValue.
    """
    name, store = kind.name(snapshot), region.store
    if store.get(kind.store_kind, name):
        raise aws_error(f"{kind.title}AlreadyExistsFault", kind.exists.format(name=name))
    most, known = QUOTAS["ManualSnapshots"], store.view(kind.store_kind).values()
    if sum(item["SnapshotType"] == "manual" for item in known) >= most:
        raise aws_error(
            "SnapshotQuotaExceededFault", f"Cannot create more than {most} {kind.plural}: delete some first."
        )
    store.put(kind.store_kind, name, snapshot)
    if tags is None and like is not None:
        tags = tags_of(region, like)
    tags_at_creation(region, kind.arn(snapshot), tags)


def require_status(kind: SnapshotKind[S], snapshot: S, *statuses: str) -> None:
    if snapshot["Status"] not in statuses:
        raise kind.wrong_state(
            f"The snapshot {kind.name(snapshot)} is in {snapshot['Status']} state: it must be {statuses[0]}."
        )


def show(region: RegionState, kind: SnapshotKind[S], snapshot: S) -> dict[str, Any]:
    return {**public(snapshot), "TagList": tags_of(region, kind.arn(snapshot))}


def describe(
    region: RegionState,
    kind: SnapshotKind[S],
    *,
    identifier: str | None,
    owner: str | None,
    resource: str | None,
    of_type: str | None,
    filters: Filters | None,
    known: Mapping[str, Callable[[S], Any]],
) -> list[S]:
    """All snapshots, those of a cluster or an instance, or one. A waiter's call is held while any is being made."""
    if owner is not None and identifier is not None:
        raise rules.invalid_parameter_combination(
            f"{kind.owner}Identifier cannot be used together with {kind.title}Identifier."
        )
    if of_type not in (None, *TYPES):
        raise rules.invalid_parameter_value(
            f"Invalid snapshot type {of_type}: it must be one of {', '.join(TYPES)}."
        )
    wanted = {
        f"{kind.owner}Identifier": own_name(region, kind.owner_arn_kind, owner)
        if owner is not None
        else None,
        kind.owner_resource: resource,
    }

    def found() -> list[S]:
        items = region.store.all(kind.store_kind)
        if identifier is not None:
            items = [find_snapshot(region, kind, identifier)]
            if of_type is None and items[0]["SnapshotType"] == "automated":
                # An automated snapshot is only found by its name if the type is given, too.
                raise kind.missing(identifier)
        for field, value in wanted.items():
            if value is not None:
                items = [item for item in items if str(item.get(field)).lower() == value.lower()]
        if of_type is not None:
            items = [item for item in items if _is_of_type(item, of_type)]
        return filtered(items, filters, {**_common(kind), **known})

    def settled() -> bool:
        try:
            return all(item["Status"] not in PASSING for item in found())
        except AwsError:
            return True  # The call itself will say so.

    long_poll(settled, region.changed, HOLD_SECONDS)
    return found()


def _common(kind: SnapshotKind[S]) -> dict[str, Callable[[S], Any]]:
    def owner(item: S) -> list[str]:
        name = str(item.get(f"{kind.owner}Identifier"))
        return [name, f"{kind.arn(item).split(f':{kind.arn_kind}:')[0]}:{kind.owner_arn_kind}:{name}"]

    of, own = (
        ("db-cluster", "db-cluster-snapshot") if kind.owner == "DBCluster" else ("db-instance", "db-snapshot")
    )
    return {
        f"{of}-id": owner,
        f"{own}-id": kind.name,
        "snapshot-type": lambda item: item["SnapshotType"],
        "engine": lambda item: item["Engine"],
    }


def _is_of_type(snapshot: S, of_type: str) -> bool:
    """Whether a snapshot is listed under a type; a manual one may be public, too."""
    if of_type == "public":
        return "all" in snapshot["_lab"]["shared_with"]
    return snapshot["SnapshotType"] == of_type


def show_attributes(kind: SnapshotKind[S], snapshot: S) -> dict[str, Any]:
    shared = {"AttributeName": "restore", "AttributeValues": list(snapshot["_lab"]["shared_with"])}
    shown = {f"{kind.title}Identifier": kind.name(snapshot), f"{kind.title}Attributes": [shared]}
    return {f"{kind.title}AttributesResult": shown}


def share(
    region: RegionState,
    kind: SnapshotKind[S],
    identifier: str,
    attribute: str,
    *,
    more: Sequence[str] | None,
    fewer: Sequence[str] | None,
) -> dict[str, Any]:
    """Share a manual snapshot with other accounts (FACTS 11.6); there are none in the lab to use it."""
    if attribute != "restore":
        raise rules.invalid_parameter_value(f"Invalid attribute name {attribute}: it must be restore.")
    for account in (*(more or ()), *(fewer or ())):
        if account != "all" and not (len(account) == 12 and account.isdigit()):
            raise rules.invalid_parameter_value(f"Invalid account {account}: 12 digits, or all.")
    with region.store.transaction():
        snapshot = find_snapshot(region, kind, identifier)
        name = kind.name(snapshot)
        require_status(kind, snapshot, "available")
        if snapshot["SnapshotType"] != "manual":
            raise kind.wrong_state(kind.not_shared.format(name=name))
        if more and str(snapshot.get("KmsKeyId", "")).endswith("alias/aws/rds"):
            raise kind.wrong_state(kind.not_shared_with_key.format(name=name))
        if "all" in (more or ()) and snapshot.get(kind.encrypted):
            raise rules.invalid_parameter_value("An encrypted snapshot cannot be public.")
        shared = (set(snapshot["_lab"]["shared_with"]) | set(more or ())) - set(fewer or ())
        if len(shared) > MOST_ACCOUNTS:
            raise aws_error(
                "SharedSnapshotQuotaExceededFault",
                f"A snapshot can be shared with at most {MOST_ACCOUNTS} accounts.",
            )
        snapshot["_lab"]["shared_with"] = sorted(shared)
        region.store.put(kind.store_kind, name, snapshot)
    return show_attributes(kind, snapshot)


# A thread that makes the manual snapshots of one kind.
#
# As everywhere, a transitional status says what is to be done, so a killed region continues in the middle:
#
#     a snapshot's status      step
#     creating                 an image of the data is made                        → available
#     copying                  the image of the original snapshot is copied        → available
#     deleted while copying    the unfinished copy is removed
#     either, its owner gone   there is no data left to copy                       → failed
#     either, for two minutes  the step keeps failing, and an event says why       → failed
#
# A manual snapshot is an image in a folder of its own, which outlives its cluster or instance. An automated snapshot
# is only a point in time in the continuous backup, and takes no disk space of its own.

log = logging.getLogger(__name__)
RETRY_SECONDS = 1.0
FIRST_SECONDS = 30.0
"""Lab seconds after the creation until the first automated snapshot."""
QUIET_LOOK_SECONDS = 5.0
"""The longest rest while no database is in use. A new one is seen by the time that its first snapshot is due."""
PATIENCE_SECONDS = 120.0
"""The time after which a snapshot that can't be made counts as failed."""


class Keeper(WatchingPart, Generic[S]):
    """The only thread that makes and removes images of its kind."""

    kind: SnapshotKind[S]
    images: ClassVar[str]
    """The folder of the images in the region's bucket."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, self.images, RETRY_SECONDS)
        self._retries = Retries(PATIENCE_SECONDS)

    def folder(self, snapshot: S) -> Path:
        return self.region.home.bucket / self.images / str(snapshot["_lab"].get("folder"))

    def go_on(self) -> bool:
        """Do the next step of each snapshot. Returns whether one has to be retried."""
        waiting = False
        for snapshot in self.region.store.all(self.kind.store_kind):
            if snapshot["Status"] in PASSING and not self._finishing:
                waiting = not self._try(snapshot) or waiting
        return waiting

    def rest(self, *, busy: bool) -> float:
        """The seconds until the next look."""
        first = self.region.clock.real(FIRST_SECONDS)
        return RETRY_SECONDS if busy else min(max(RETRY_SECONDS, first), QUIET_LOOK_SECONDS)

    @abstractmethod
    def make(self, snapshot: S) -> None:
        """Make or copy a snapshot's image. Raises BackupError if that can never succeed."""

    @abstractmethod
    def wake_owner(self, snapshot: S) -> None:
        """Wake the worker of the snapshot's cluster or instance, whose deletion may wait for it."""

    def _try(self, snapshot: S) -> bool:
        name, arn = self.kind.name(snapshot), self.kind.arn(snapshot)
        try:
            self.make(snapshot)
        except Exception as error:
            if not isinstance(error, BackupError) and not self._retries.end(arn):
                # Mostly its cluster or instance is failing over or restarting: try again.
                log.warning("snapshot %s waits: %s", name, error)
                return False
            why = explain(error, "a server")
            log.warning("snapshot %s failed: %s", name, why)
            source = f"db-{self.kind.arn_kind}"
            self.region.add_event(source, name, ["backup"], f"The snapshot could not be made: {why}")
            self.settle(snapshot, "failed")
            self.wake_owner(snapshot)
        self._retries.over(arn)
        return True

    def settle(self, snapshot: S, status: str = "available") -> bool:
        """End a step; False if the snapshot was deleted meanwhile, or replaced by one of the same name."""
        folder = snapshot["_lab"].get("folder")

        def change(item: S) -> None:
            if item["_lab"].get("folder") == folder:
                item["Status"] = status
                item["PercentProgress"] = 100 if status == "available" else item["PercentProgress"]

        found = self.region.update(self.kind.store_kind, self.kind.name(snapshot), change)
        there = found is not None and found["_lab"].get("folder") == folder
        if folder and not there:
            self.region.runtime.remove_tree(self.folder(snapshot))
        return there

    def automated_of(self, resource: str) -> list[S]:
        """The automated snapshots of a cluster or an instance."""
        found = self.region.store.grouped(self.kind.store_kind, self.kind.owner_resource).get(resource, ())
        return [item for item in found if item["SnapshotType"] == "automated"]

    def forget_automated(self, resource: str, before: float = float("inf")) -> None:
        """Remove the automated snapshots of moments before `before`."""
        for item in self.automated_of(resource):
            over = item["Status"] != "creating" or before == float("inf")
            if item["_lab"]["at"] < before and over:
                with self.region.store.transaction():
                    self.region.store.delete(self.kind.store_kind, self.kind.name(item))
                    self.region.store.delete(TAGS, self.kind.arn(item))

    def sweep(self, owned: Mapping[str, Collection[str]]) -> None:
        """Remove folders without an owner, which a killed region had not finished, or not removed."""
        snapshots = {
            str(item["_lab"].get("folder")) for item in self.region.store.view(self.kind.store_kind).values()
        }
        for kind, kept in {self.images: snapshots, **owned}.items():
            for folder in (self.region.home.bucket / kind).glob("*"):
                if folder.name not in kept:
                    log.info("removing %s, which belongs to nobody", folder)
                    self.region.runtime.remove_tree(folder)
