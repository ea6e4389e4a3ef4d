"""The changes that wait for a maintenance window: made once that of the cluster, or of the instance, is open.

Part of the table in `worker.py`:

    open window of        waiting change                               → status
    the cluster           its new identifier                           → available, under that name
    the cluster           its new engine version                       → upgrading
    an instance           its class, identifier or certificate         → modifying, or unchanged

Windows are times of the day, so they are on the real clock.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.actions import rename
from aurora_lab.emulator.controlplane.clusters.auto_pause import rouse
from aurora_lab.emulator.controlplane.clusters.documents import require_available
from aurora_lab.emulator.controlplane.clusters.instance_actions import begin_pending
from aurora_lab.emulator.controlplane.clusters.upgrades import begin as begin_upgrade
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker
from aurora_lab.emulator.controlplane.metadata.tags import resource_exists
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import (
    MINUTES_A_DAY,
    MINUTES_A_WEEK,
    Filters,
    check_maintenance_window,
    filtered,
    invalid_parameter_value,
    major,
    own_name,
    parse_arn,
)
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version


def is_open(window: str, now: datetime) -> bool:
    """Whether a maintenance window (`sun:10:00-sun:10:30`, UTC) is open at `now`."""
    begin, minutes = check_maintenance_window(window)
    minute = now.weekday() * MINUTES_A_DAY + now.hour * 60 + now.minute
    return (minute - begin) % MINUTES_A_WEEK < minutes


def maintain(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Make the first change whose window is open; False if there is none."""
    now = datetime.now(UTC)
    if cluster["Status"] != "available":
        return False
    if "DBClusterIdentifier" in cluster["PendingModifiedValues"] and _due(cluster, now):
        _rename(worker)
        return True
    if "EngineVersion" in cluster["PendingModifiedValues"] and _due(cluster, now):
        _upgrade(worker)
        return True
    for instance in worker.instances(cluster):
        waits = instance["PendingModifiedValues"] and instance["DBInstanceStatus"] == "available"
        if waits and _due(instance, now):
            _begin(worker, instance["DBInstanceIdentifier"])
            return True
    return False


def _due(document: Cluster | Instance, now: datetime) -> bool:
    return is_open(document["PreferredMaintenanceWindow"], now)


def _rename(worker: ClusterWorker) -> None:
    """Give the cluster its new name, unless another one has taken it meanwhile."""
    region = worker.region
    with region.store.transaction():
        cluster = worker.cluster()
        new = cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None) if cluster else None
        if cluster is None or new is None:
            return
        region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        try:
            rename(region, cluster, new)
        except AwsError as error:
            worker.tell(f"The cluster could not be renamed to {new}: {error.message}", "failure")
    region.publish_changes()


def _upgrade(worker: ClusterWorker) -> None:
    region = worker.region
    with region.store.transaction():
        cluster = worker.cluster()
        later = cluster["_lab"].get("upgrade_later") if cluster else None
        if cluster is not None and later is not None:
            rouse(region, cluster)
            begin_upgrade(region, cluster, later)
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
    region.publish_changes()


def _begin(worker: ClusterWorker, identifier: str) -> None:
    region = worker.region
    with region.store.transaction():
        cluster = worker.cluster()
        if cluster is not None:
            rouse(region, cluster)
        instance = region.store.get(INSTANCE, identifier)
        if instance is None or instance["DBInstanceStatus"] != "available":
            return
        instance = begin_pending(region, instance)
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
    region.publish_changes()


# Pending maintenance: a later minor version for a cluster. The lab never patches servers unasked.

UPGRADE = "db-upgrade"
ACTIONS = ("ca-certificate-rotation", UPGRADE, "hardware-maintenance", "os-upgrade", "system-update")
AT_ONCE, LATER, UNDO = OPT_IN_TYPES = ("immediate", "next-maintenance", "undo-opt-in")


class MaintenanceActions(Actions):
    """DescribePendingMaintenanceActions and ApplyPendingMaintenanceAction."""

    def describe_pending_maintenance_actions(
        self, *, ResourceIdentifier: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """The clusters with pending maintenance. Raises ResourceNotFoundFault, InvalidParameterValue."""
        region = self.region
        if ResourceIdentifier is not None:
            self._check_exists(ResourceIdentifier)
        names = {
            "db-cluster-id": lambda item: [item["DBClusterIdentifier"], item["DBClusterArn"]],
            "db-instance-id": lambda _item: [],
        }
        found = [
            {"ResourceIdentifier": cluster["DBClusterArn"], "PendingMaintenanceActionDetails": [action]}
            for cluster in filtered(region.store.all(CLUSTER), Filters, names)
            if ResourceIdentifier in (None, cluster["DBClusterArn"])
            and (action := _pending(region, cluster)) is not None
        ]
        return {"PendingMaintenanceActions": found}

    def apply_pending_maintenance_action(
        self, *, ResourceIdentifier: str, ApplyAction: str, OptInType: str
    ) -> Document:
        """Upgrade a cluster to its next minor version: now, in its maintenance window, or cancel that.

        Raises InvalidParameterValue, ResourceNotFoundFault, InvalidDBClusterStateFault.
        """
        region = self.region
        if ApplyAction not in ACTIONS:
            raise invalid_parameter_value(
                f"Invalid value {ApplyAction} for parameter ApplyAction: {' | '.join(ACTIONS)}"
            )
        if OptInType not in OPT_IN_TYPES:
            raise invalid_parameter_value(
                f"Invalid value {OptInType} for parameter OptInType: {' | '.join(OPT_IN_TYPES)}"
            )
        self._check_exists(ResourceIdentifier)
        cluster = _cluster(region, ResourceIdentifier)
        target = _next_minor(region, cluster) if cluster is not None else None
        if cluster is None or target is None or ApplyAction != UPGRADE:
            raise aws_error(
                "ResourceNotFoundFault",
                f"No {ApplyAction} maintenance action is pending for {ResourceIdentifier}.",
            )
        wanted = (
            None if OptInType == UNDO else upgrades.wanted_version(region, cluster, {"EngineVersion": target})
        )
        with region.store.transaction():
            cluster = _cluster(region, ResourceIdentifier) or cluster
            require_available(cluster)
            rouse(region, cluster)
            asked = {"ApplyImmediately": OptInType == AT_ONCE, "EngineVersion": target}
            upgrade = upgrades.check(region, cluster, wanted, asked) if wanted else None
            upgrades.plan(region, cluster, upgrade, asked)
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        region.publish_changes()
        region.wake(cluster["DBClusterIdentifier"])
        action = _pending(region, cluster)
        details = [] if action is None else [action]
        return {
            "ResourcePendingMaintenanceActions": {
                "ResourceIdentifier": cluster["DBClusterArn"],
                "PendingMaintenanceActionDetails": details,
            }
        }

    def _check_exists(self, arn: str) -> None:
        if not resource_exists(self.region, arn):
            raise aws_error("ResourceNotFoundFault", f"The resource {arn} was not found.")


def _cluster(region: RegionState, arn: str) -> Cluster | None:
    found = parse_arn(arn)
    if found is None or found.kind != "cluster":
        return None
    return region.store.get(CLUSTER, own_name(region, "cluster", arn))


def _next_minor(region: RegionState, cluster: Cluster) -> str | None:
    """The newest version that needs no major upgrade; None if the cluster has it."""
    has = cluster["EngineVersion"]
    later = [
        each
        for each in region.engines.versions()
        if major(each) == major(has) and parse_version(each) > parse_version(has)
    ]
    return later[-1] if later and global_of(region, cluster) is None else None


def _pending(region: RegionState, cluster: Cluster) -> Document | None:
    target = _next_minor(region, cluster)
    if target is None:
        return None
    action: Document = {
        "Action": UPGRADE,
        "Description": f"Upgrade to Aurora PostgreSQL {target}",
    }
    if cluster["Status"] == "upgrading":
        action["OptInStatus"] = AT_ONCE
    elif cluster["PendingModifiedValues"].get("EngineVersion") == target:
        action |= {"OptInStatus": LATER, "CurrentApplyDate": _next_window(cluster)}
    return action


def _next_window(cluster: Cluster) -> str:
    now = datetime.now(UTC).replace(second=0, microsecond=0)
    begin, _ = check_maintenance_window(cluster["PreferredMaintenanceWindow"])
    minute = now.weekday() * MINUTES_A_DAY + now.hour * 60 + now.minute
    return timestamp(now + timedelta(minutes=(begin - minute) % MINUTES_A_WEEK))
