"""The steps of a cluster's worker; the table is in `worker.py`."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from pkgutil import resolve_name

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.auto_pause import auto_pause
from aurora_lab.emulator.controlplane.clusters.backtracks import BACKTRACK, backtrack, backtracks
from aurora_lab.emulator.controlplane.clusters.documents import forget_backup, new_retained
from aurora_lab.emulator.controlplane.clusters.failover import COMING, begin_failover, best_target, fail_over
from aurora_lab.emulator.controlplane.clusters.maintenance import maintain
from aurora_lab.emulator.controlplane.clusters.snapshots import SnapshotKeeper, begin, put_manual
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, stand_still, start_instance, stop
from aurora_lab.emulator.controlplane.controllers.capacity import forget_curves
from aurora_lab.emulator.controlplane.controllers.meters import BILLED_IO
from aurora_lab.emulator.controlplane.controllers.troubles import explain
from aurora_lab.emulator.controlplane.controllers.worker import end_step
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.parameters.actions import effective_parameters
from aurora_lab.emulator.controlplane.parameters.effects import group_values, serverless_connections
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    INSTANCE,
    INSTANCE_PARAMETERS,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSnapshot,
    Instance,
    InstancePrivate,
    endpoints_of,
    find_cluster,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBParameterGroupStatus
from aurora_lab.emulator.controlplane.state.common import major
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.pauses import asleep, pause_state
from aurora_lab.emulator.controlplane.state.region_state import LOST, is_out, nodes_of, outages
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane import upgrade_checks, upgrading
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import volume_major_version
from aurora_lab.emulator.dataplane.postgresql_plane import as_postgresql_plane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    MasterUser,
    NotReachableError,
    ParameterError,
    RestoreSource,
)
from aurora_lab.emulator.dataplane.upgrade_checks import (
    check_disk_space,
    find_icu_usage,
    find_upgrade_blockers,
    list_logical_slots,
)
from aurora_lab.emulator.dataplane.volume import reset_bootstrap_record
from aurora_lab.emulator.dataplane.wal_archive import format_shrink_message
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.cancellation import cancel_when

log = logging.getLogger(__name__)
GIVEN_UP = ("failed", "incompatible-restore")
"""Statuses of clusters that have no volume, and never get one."""
PASSWORD_SECONDS = 60.0
"""How long a new master password may wait for a writer that doesn't accept it."""
InstanceStep = Callable[[ClusterWorker, Cluster, Instance], bool]


def next_step(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the first step that the cluster's documents and servers require."""
    _end_unwanted(worker, cluster)
    if empty(worker, cluster):
        return True
    step = {
        "creating": create_volume,
        "failing-over": fail_over,
        "stopping": stop,
        "starting": _start,
        "modifying": _modify_cluster,
        "upgrading": upgrade,
        "backtracking": backtrack,
        "deleting": delete_cluster,
    }.get(cluster["Status"])
    if step is not None and step(worker, cluster):
        return True
    return (
        stand_still(worker, cluster)
        or auto_pause(worker, cluster)
        or _revive_writer(worker, cluster)
        or _late_password(worker, cluster)
        or of_instances(worker, cluster)
    )


def of_instances(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the first step that the cluster's instances and their parameters require."""
    return maintain(worker, cluster) or _next_instance_step(worker, cluster) or _parameters(worker, cluster)


# The cluster.


def _start(worker: ClusterWorker, cluster: Cluster) -> bool:
    writer = worker.writer(cluster)
    if writer is not None:
        start_instance(worker, cluster, writer)

    def started(item: Cluster) -> None:
        end_step(item)
        item.pop("AutomaticRestartTime", None)
        item["_lab"].pop("recoverable_until", None)

    with worker.region.store.transaction():
        worker.change_cluster(started)
        notify(worker.region, "RDS-EVENT-0151", cluster["DBClusterIdentifier"])
    return True


def _modify_cluster(worker: ClusterWorker, cluster: Cluster) -> bool:
    writer = worker.writer(cluster)
    password = cluster["_lab"].get("new_password")
    set_now = False
    if password is not None and writer is not None and worker.plane.is_running(writer["DbiResourceId"]):
        set_now = True
        try:
            worker.plane.set_password(writer["DbiResourceId"], cluster["MasterUsername"], password)
        except Exception as error:
            if worker.troubles.lasting() < PASSWORD_SECONDS:
                raise
            worker.tell(f"The master password stays as it was: {explain(error, 'The writer')}", "failure")
            worker.change_cluster(_keep_password)
            return True

    def modified(item: Cluster) -> None:
        if item["Status"] == "modifying":
            end_step(item)
        # Without a running writer, it is set when there is one (`_create_instance`). Without any instance it
        # isn't shown as pending, because Terraform waits for that before it creates the first one.
        done = set_now and item["_lab"].get("new_password") == password
        if done:
            item["_lab"]["master_password"] = item["_lab"].pop("new_password")
        if done or writer is None:
            item["PendingModifiedValues"].pop("MasterUserPassword", None)

    worker.change_cluster(modified)
    if set_now:
        notify(worker.region, "RDS-EVENT-0016", cluster["DBClusterIdentifier"])
    return True


def _late_password(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Set a master password that was requested while no writer ran."""
    if cluster["Status"] != "available" or not cluster["_lab"].get("new_password"):
        return False
    writer = worker.writer(cluster)
    if writer is None or writer["DBInstanceStatus"] != "available":
        return False
    if not worker.plane.is_running(writer["DbiResourceId"]):
        return False
    return _modify_cluster(worker, cluster)


def _keep_password(item: Cluster) -> None:
    item["_lab"].pop("new_password", None)
    item["PendingModifiedValues"].pop("MasterUserPassword", None)
    if item["Status"] == "modifying":
        end_step(item)


# Its instances.


def _revive_writer(worker: ClusterWorker, cluster: Cluster) -> bool:
    """If the writer's server has died or hangs, fail over or, without a reader, restart it in place."""
    writer = worker.writer(cluster)
    if writer is None or cluster["Status"] != "available" or asleep(writer):
        return False
    out = is_out(worker.region, writer)
    if out and writer["DBInstanceStatus"] == "creating":
        return _give_to_another(worker, cluster, writer)
    # Other steps for an instance in an AZ that is down have to wait until the AZ is back.
    judged = COMING if out else {"available"}
    resource = writer["DbiResourceId"]
    running = worker.plane.is_running(resource)
    well = running and resource in worker.started and not worker.unresponsive(writer["DbiResourceId"])
    if well or writer["DBInstanceStatus"] not in judged:
        return False
    # A region that has just started finds or starts its servers before it treats any as dead. But in an AZ
    # that is down it starts nothing, and would wait forever.
    target = best_target(worker, cluster) if out or resource in worker.started else None
    folder = worker.region.home.data / "clusters" / worker.resource_id.lower()
    if target is not None and (out or not engine_of(cluster).crashed_on_request(folder)):
        begin_failover(worker.region, cluster, writer, target, planned=False)
        return True
    if out:
        # Nothing happens automatically: the user has to create an instance in another AZ (FACTS 4.12).
        return False
    if running and worker.unresponsive(writer["DbiResourceId"]):
        worker.plane.kill(resource)
    restarted = resource in worker.started
    worker.set_serving(resource, False)
    start_instance(worker, cluster, writer)
    if restarted:
        notify(worker.region, "RDS-EVENT-0006", writer["DBInstanceIdentifier"])
    return True


def _give_to_another(worker: ClusterWorker, cluster: Cluster, writer: Instance) -> bool:
    """If the first instance can't be created because its AZ is down, another one gets the volume."""
    other = best_target(worker, cluster)
    if other is None:
        return False
    worker.plane.remove(writer["DbiResourceId"], keep_volume=True)
    worker.change_cluster(lambda item: item["_lab"].update({"writer": other["DBInstanceIdentifier"]}))
    return True


def _next_instance_step(worker: ClusterWorker, cluster: Cluster) -> bool:
    steps = {
        "deleting": delete_instance,
        "creating": _create_instance,
        "rebooting": _restart_instance,
        "modifying": _restart_instance,
        "starting": _restart_instance,
        "upgrading": _restart_instance,
        "available": _revive_reader,
    }
    # The deletion of an instance must not wait for another one that can't start.
    ordered = sorted(worker.instances(cluster), key=lambda item: item["DBInstanceStatus"] != "deleting")
    for instance in ordered:
        step = steps.get(instance["DBInstanceStatus"])
        if step is None or worker.background.busy(instance["DbiResourceId"]):
            continue
        if step is not delete_instance and (is_out(worker.region, instance) or cluster["Status"] in GIVEN_UP):
            continue
        if step is not delete_instance and _is_reader(cluster, instance):
            if _begin_reader_step(worker, cluster, instance, step):
                return True
        elif step is not _revive_reader and step(worker, cluster, instance):
            return True
    return False


def _is_reader(cluster: Cluster, instance: Instance) -> bool:
    return bool(cluster["_lab"]["writer"] != instance["DBInstanceIdentifier"])


def _begin_reader_step(
    worker: ClusterWorker, cluster: Cluster, instance: Instance, step: InstanceStep
) -> bool:
    """Run a reader's step beside the others, if there is a writer to follow and something to do."""
    resource = instance["DbiResourceId"]
    there = worker.plane.is_running(resource) and resource in worker.started
    if step is _revive_reader and (there or asleep(instance)):
        return False
    writer = worker.writer(cluster)
    if writer is None or not worker.plane.is_running(writer["DbiResourceId"]):
        return False

    def run() -> None:
        try:
            step(worker, cluster, instance)
        except Exception:
            now = worker.region.store.view(INSTANCE).get(instance["DBInstanceIdentifier"])
            if now is None or now["DBInstanceStatus"] != "deleting":  # Otherwise it was made to fail.
                raise

    return worker.background.start(resource, run)


def _create_instance(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> bool:
    """Create an instance. If that keeps failing, it is given up, and an event says why."""
    try:
        return _create(worker, cluster, instance)
    except Exception as error:
        step = instance["DbiResourceId"] if _is_reader(cluster, instance) else ""
        if not worker.troubles.is_hopeless(error, PATIENCE_SECONDS, step):
            raise
        name = instance["DBInstanceIdentifier"]
        notify(
            worker.region,
            "RDS-EVENT-0035",
            name,
            state="failed",
            message=explain(error, "Its server").rstrip("."),
        )
        worker.region.update(INSTANCE, name, partial(end_step, status="failed"))
        return True


def _create(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> bool:
    try:
        start_instance(worker, cluster, instance, "RDS-EVENT-0005", "RDS-EVENT-0385")
    except NotReachableError as error:
        if WRONG_PASSWORD in str(error) and not _is_reader(cluster, instance):
            master = MasterUser(cluster["MasterUsername"], cluster["_lab"]["master_password"])
            reset_bootstrap_record(
                as_postgresql_plane(worker.plane).servers, master, cluster.get("DatabaseName")
            )
        raise
    if not _is_reader(cluster, instance) and "new_password" in cluster["_lab"]:
        _modify_cluster(worker, cluster)
    return True


def _restart_instance(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> bool:
    resource = instance["DbiResourceId"]
    if instance["_lab"].get("restart"):
        worker.set_serving(resource, False)
        if worker.plane.is_running(resource):
            worker.plane.stop(resource)
        notify(worker.region, "RDS-EVENT-0004", instance["DBInstanceIdentifier"])
        worker.region.update(
            INSTANCE,
            instance["DBInstanceIdentifier"],
            lambda item: item["_lab"].update({"restart": False}),
        )
    told = ["RDS-EVENT-0006"] if instance["DBInstanceStatus"] == "rebooting" else []
    told += ["RDS-EVENT-0014"] if instance["_lab"].get("change") == "class" else []
    start_instance(worker, cluster, instance, *told)
    return True


def _revive_reader(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> bool:
    resource = instance["DbiResourceId"]
    died = resource in worker.started
    worker.set_serving(resource, False)
    start_instance(worker, cluster, instance, *(["RDS-EVENT-0006"] if died else []))
    return True


# Parameters.


def _parameters(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Write the parameter groups' present values, if they differ from those written last."""
    changes = worker.region.store.changes
    if changes == worker.parameters_written_at:
        return False
    cluster = worker.cluster() or cluster  # it may have got another group since this look began
    for instance in worker.instances(cluster):
        if instance["DBInstanceStatus"] != "available" or pause_state(instance) is not None:
            continue
        spec = worker.spec(cluster, instance)
        parameters, private = dict(spec.parameters), instance["_lab"]
        waiting, failed = private.get("waiting_for_restart", False), private.get("parameters_failed", False)
        if parameters != private.get("parameters"):
            try:
                waiting, failed = bool(worker.plane.apply_parameters(spec)), False
            except ParameterError:
                log.exception("parameters of %s were not applied", instance["DBInstanceIdentifier"])
                failed = True
        state: InstancePrivate = {
            "parameters": parameters,
            "waiting_for_restart": waiting,
            "parameters_failed": failed,
        }
        waiting = waiting or _waits_for_connections(cluster, instance)
        cluster_status, instance_status = _group_statuses(worker, cluster, instance, waiting, failed)
        state["cluster_group_status"] = cluster_status
        groups = [
            {**group, "ParameterApplyStatus": instance_status} for group in instance["DBParameterGroups"]
        ]
        if groups != instance["DBParameterGroups"] or {**private, **state} != private:
            worker.region.update(
                INSTANCE,
                instance["DBInstanceIdentifier"],
                partial(_note_parameters, state=state, status=instance_status),
            )
            return True
    worker.parameters_written_at = changes
    return False


def _waits_for_connections(cluster: Cluster, instance: Instance) -> bool:
    """Whether a reboot would change `max_connections`, which depends on the capacity range (FACTS 5.11)."""
    booted = instance["_lab"].get("booted_range")
    if not booted or not is_serverless(instance):
        return False
    before: Cluster = {**cluster, "ServerlessV2ScalingConfiguration": booted}
    return serverless_connections(before) != serverless_connections(cluster)


def _note_parameters(item: Instance, state: InstancePrivate, status: str) -> None:
    item["_lab"].update(state)
    for group in item["DBParameterGroups"]:
        group["ParameterApplyStatus"] = status


def _group_statuses(
    worker: ClusterWorker, cluster: Cluster, instance: Instance, waiting: bool, failed: bool
) -> tuple[str, str]:
    """The statuses of the cluster's and the instance's parameter group for an instance."""
    if failed:
        return "failed-to-apply", "failed-to-apply"
    store, private = worker.region.store, instance["_lab"]
    booted_at, booted = private.get("booted_at"), private.get("booted_groups") or {}
    now = {
        "cluster": (CLUSTER_PARAMETERS, cluster["DBClusterParameterGroup"]),
        "instance": (INSTANCE_PARAMETERS, instance["DBParameterGroups"][0]["DBParameterGroupName"]),
    }
    statuses = []
    for which, (kind, name) in now.items():
        pending = (
            waiting
            or booted.get(which, name) != name
            or group_values(store, kind, name, None) != group_values(store, kind, name, booted_at)
        )
        statuses.append("pending-reboot" if pending else "in-sync")
    return statuses[0], statuses[1]


# How instances are removed.
#
# Part of the table in `worker.py`:
#
#     status `deleting`        what is done
#     all instances            they are removed at once, whatever else was requested of the cluster
#     a reader                 it is removed
#     the writer, not all      a reader takes over first


def _end_unwanted(worker: ClusterWorker, cluster: Cluster) -> None:
    """End the steps beside the worker's that make what is to be deleted: a reader, a base of the backup."""
    for item in worker.instances(cluster):
        if item["DBInstanceStatus"] == "deleting" and _is_reader(cluster, item):
            worker.end_beside(item["DbiResourceId"], item["DbiResourceId"])
    kept = cluster["_lab"].get("keep_backup") or cluster["_lab"].get("final_snapshot")
    if cluster["Status"] == "deleting" and not kept:
        worker.end_beside("backup", None)


def empty(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Remove all instances of a cluster if all are to be deleted, whatever else was requested of it.

    Other steps of the cluster may keep failing.
    """
    there = worker.instances(cluster)
    if not there or any(item["DBInstanceStatus"] != "deleting" for item in there):
        return False
    if any(worker.background.busy(item["DbiResourceId"]) for item in there):
        return False
    # If a failover was not finished, the promoted instance has the volume.
    promoted = worker.plane.promoted_successor()
    names = [item["DBInstanceIdentifier"] for item in there if item["DbiResourceId"].lower() == promoted]
    if names and names[0] != cluster["_lab"]["writer"]:
        worker.change_cluster(lambda item: item["_lab"].update({"writer": names[0]}))
        return True
    return delete_instance(worker, cluster, there[0])


def delete_instance(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> bool:
    identifier, resource = instance["DBInstanceIdentifier"], instance["DbiResourceId"]
    others = [item for item in worker.instances(cluster) if item["DBInstanceIdentifier"] != identifier]
    is_writer = cluster["_lab"]["writer"] == identifier
    # Without its key a cluster can't fail over: the next writer opens the volume as it is.
    stays = cluster["Status"] not in LOST
    # If an instance is deleted before it was created, it never opened the volume, and readers would wait for
    # it: the next instance opens the volume.
    opened = "booted_at" in instance["_lab"] or worker.plane.is_running(resource)
    if stays and opened and is_writer and any(item["DBInstanceStatus"] != "deleting" for item in others):
        target = best_target(worker, cluster)
        if cluster["Status"] != "available":
            return False
        if target is None:
            # Its readers may wait for it, because an upgrade was canceled or it died.
            if worker.plane.is_running(resource) or is_out(worker.region, instance):
                return False
            start_instance(worker, cluster, instance)
        else:
            begin_failover(worker.region, cluster, instance, target, planned=True)
        return True
    worker.set_serving(resource, False)
    # Only the compute goes with the last instance: the data belongs to the cluster (FACTS 1.1).
    worker.plane.remove(resource, keep_volume=is_writer)
    worker.started.discard(resource)
    store = worker.region.store
    with store.transaction():
        store.delete(INSTANCE, identifier)
        store.delete(TAGS, instance["DBInstanceArn"])
        if is_writer:
            # Read again, because an instance may have been added meanwhile.
            heirs = [item["DBInstanceIdentifier"] for item in worker.instances(cluster)]
            heir = next((name for name in heirs if name != identifier), None)
            worker.change_cluster(lambda item: item["_lab"].update({"writer": heir}))
    worker.region.publish_changes()
    notify(worker.region, "RDS-EVENT-0003", identifier)
    notify(worker.region, "RDS-EVENT-0385", instance["DBInstanceIdentifier"])
    remaining = worker.cluster()
    if remaining is not None:
        worker.publish(remaining)
    return True


# The worker's steps for an engine upgrade.
#
# Part of the table in `worker.py`:
#
#     upgrade to                      what is done
#     a minor version                 the writer stops, and starts with the new version's programs
#     a major version                 after a check and a snapshot, the writer stops, and the volume is upgraded
#     either, when that is done       the writer starts, then each reader restarts
#     a version that isn't possible   the writer starts again as it was, and an event says why
#     either, the writer deleted      the same, unless the new volume has been made
#
# Each of PostgreSQL's readers keeps answering until its own turn comes, from the data that the writer had when it
# stopped.

CALLED_OFF = "its writer is being deleted"
PREPARING = "upgrade"
"""The name of the background step that makes the new version's data directory."""
UPGRADE_PATIENCE_SECONDS = 30.0
"""How long a failing step is retried while the writer still works."""


class NotUpgradedError(Exception):
    """The cluster stays with its version. The message says why."""


def upgrade(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the next step of an upgrade; False if it has to wait, or if the instances' own steps are next."""
    asked = cluster["_lab"]["upgrade"]
    writer = worker.writer(cluster)
    goes = writer is None or writer["DBInstanceStatus"] == "deleting"
    # Once the new volume exists, it is used, whatever happens: no server follows the old one anymore.
    made = worker.plane.layout.upgraded.is_dir()
    if "failed" not in asked and (made or cluster["EngineVersion"] != asked["to"]):
        if writer is not None and writer["DBInstanceStatus"] == "upgrading" and not made:
            # The region was killed. The running server is `pg_upgrade`'s own, and no client can reach it.
            worker.plane.kill(writer["DbiResourceId"])
        try:
            if goes and not made:
                raise NotUpgradedError(CALLED_OFF)
            return _change_version(worker, cluster, asked, writer)
        except (NotUpgradedError, upgrading.UpgradeError, RuntimeUnavailableError) as error:
            _stay(worker, cluster, str(error))
            return True
        except Exception as error:
            if worker.plane.layout.upgraded.is_dir() or worker.troubles.lasting() < UPGRADE_PATIENCE_SECONDS:
                raise
            _stay(worker, cluster, explain(error, "a server"))
            return True
    if writer is not None and writer["DBInstanceStatus"] not in ("available", "deleting"):
        return False
    _end(worker, cluster, asked)
    return True


def _change_version(
    worker: ClusterWorker, cluster: Cluster, asked: Document, writer: Instance | None
) -> bool:
    """Give the cluster its new version, and make all of its instances restart with it."""
    way = _way(worker, asked)
    if major(asked["to"]) != major(asked["from"]) and not way.is_made():
        assert writer is not None, "who deletes the writer calls it off"
        if is_out(worker.region, writer):
            raise NotUpgradedError("the Availability Zone of its writer is out")
        if worker.unresponsive(writer["DbiResourceId"]):
            worker.plane.kill(writer["DbiResourceId"])
        if not worker.plane.is_running(writer["DbiResourceId"]):
            # The writer or the region has died: `pg_upgrade` needs a server that was stopped cleanly.
            start_instance(worker, cluster, writer)
            return True
        if worker.silent(writer["DbiResourceId"]):
            return False  # Soon it answers, or counts as unresponsive.
        if "snapshot" not in asked:
            _check(way, cluster, writer)
            _begin_snapshot(worker, cluster, asked)
            return True
        prepared = _prepared(worker, asked)
        snapshot = worker.region.store.get(CLUSTER_SNAPSHOT, asked["snapshot"])
        if prepared is None or (snapshot is not None and snapshot["Status"] == "creating"):
            return False
        if snapshot is None or snapshot["Status"] != "available":
            raise NotUpgradedError(f"the snapshot {asked['snapshot']} could not be made")
        _upgrade_volume(way, cluster, writer["DbiResourceId"], prepared)
    elif writer is not None:
        way.check_minor(writer)
        _stop_writer(worker, cluster, writer["DbiResourceId"])
    _note_version(worker, cluster, asked)
    worker.renew_plane()
    way.take_over()
    if major(asked["to"]) != major(asked["from"]) and (
        window := worker.plane.backup.archive.restore_window()
    ):
        worker.tell(format_shrink_message(window[0], "the backup starts over with a new major version"))
    return True


class Upgrade:
    """What the steps do with PostgreSQL's servers. Another engine names its own class (`Engine.upgrade_kind`)."""

    precheck_log = "pg_upgrade_precheck.log"

    def __init__(self, worker: ClusterWorker, asked: Document) -> None:
        self.worker, self.asked = worker, asked

    def is_made(self) -> bool:
        """Whether there is a volume of the new major version."""
        return volume_major_version(self.worker.plane.layout.folder) == major(self.asked["to"])

    def obstacles(self, cluster: Cluster, writer: Instance) -> list[str]:
        """What is in the way of a major upgrade, in sentences that say what to do."""
        worker, asked = self.worker, self.asked
        servers, resource = as_postgresql_plane(worker.plane).servers, writer["DbiResourceId"].lower()
        found = find_upgrade_blockers(servers, resource)
        if slots := list_logical_slots(servers, resource):
            groups: list[DBParameterGroupStatus] = [{"DBParameterGroupName": asked["groups"]["instance"]}]
            # Parameters that wait for a reboot take effect, too.
            starting: InstancePrivate = {**writer["_lab"], "booted_at": worker.region.now()}
            parameters = effective_parameters(
                worker.region.store,
                worker.region.engines.of(asked["to"]).catalogue,
                {**cluster, "DBClusterParameterGroup": asked["groups"]["cluster"]},
                {**writer, "DBParameterGroups": groups, "_lab": starting},
            )
            if parameters.get("wal_level") != "logical":
                found.append(
                    f"there are logical replication slots ({', '.join(slots)}): drop them, or name a "
                    "DBClusterParameterGroupName of the new version that has rds.logical_replication set to 1"
                )
        if not worker.region.engines.of(asked["to"]).template.metadata().has_icu:
            found += find_icu_usage(servers, resource)
        if upgrade_checks.uses_lab_postgis(servers, upgrade_checks.list_extensions(servers, resource)):
            found += upgrade_checks.try_fetch_postgis(servers, worker.region.engines.of(asked["to"]).runtime)
        return found + check_disk_space(servers, servers.layout.data_dir(resource))

    def check_minor(self, writer: Instance) -> None:
        """Check that the new version has all collations. Raises NotUpgradedError, NotReachableError."""
        worker, version, resource = self.worker, self.asked["to"], writer["DbiResourceId"]
        if worker.region.engines.of(version).template.metadata().has_icu or not worker.plane.is_running(
            resource
        ):
            return
        if found := find_icu_usage(as_postgresql_plane(worker.plane).servers, resource.lower()):
            raise NotUpgradedError(f"{'; '.join(found)}, and the lab's PostgreSQL {version} has none")

    def prepare(self) -> Path:
        """Do what needs no downtime. Returns the new data directory, in a folder of its own."""
        engine = self.worker.region.engines.of(self.asked["to"])
        engine.template.ensure_data_dir()  # It has the server settings, which should not be looked up during the downtime.
        return upgrading.create_target_data_dir(
            as_postgresql_plane(self.worker.plane).servers, engine.runtime
        )

    def convert(self, cluster: Cluster, resource: str, prepared: Path) -> None:
        """Make the new version's volume; only for that, the writer stops."""
        worker = self.worker
        servers, runtime = (
            as_postgresql_plane(worker.plane).servers,
            worker.region.engines.of(self.asked["to"]).runtime,
        )
        logs, called_off = _logs(worker, resource), partial(_called_off, worker)
        extensions = upgrade_checks.list_extensions(servers, resource.lower())
        self.stop_writer(cluster, resource)
        upgrading.run_pg_upgrade(
            servers, runtime, prepared, resource.lower(), logs, is_canceled=called_off, extensions=extensions
        )

    def take_over(self) -> None:
        """Let the new version's plane use that volume, if there is one."""
        plane = as_postgresql_plane(self.worker.plane)
        upgrading.switch_to_upgraded_volume(plane.servers, plane.nodes, plane.backup)

    def stop_writer(self, cluster: Cluster, resource: str) -> None:
        # If the region is killed from now on, the prepared folder is found half full.
        self.worker.change_cluster(lambda item: item["_lab"]["upgrade"].pop("prepared"))
        _stop_writer(self.worker, cluster, resource)

    def log(self, resource: str, name: str) -> Path:
        """The path of a new file among the writer's logs."""
        folder = _logs(self.worker, resource)
        self.worker.plane.servers.runtime.make_folder(folder)
        return folder / f"{name}.{int(datetime.now(UTC).timestamp())}"


def _way(worker: ClusterWorker, asked: Document) -> Upgrade:
    way: Upgrade = resolve_name(engine_of(asked["to"]).upgrade_kind)(worker, asked)
    return way


def _check(way: Upgrade, cluster: Cluster, writer: Instance) -> None:
    found = way.obstacles(cluster, writer)
    text = "\n".join([*(found or ["The cluster can be upgraded."]), ""])
    way.worker.plane.servers.runtime.write(way.log(writer["DbiResourceId"], way.precheck_log), text)
    if found:
        raise NotUpgradedError("; ".join(found))


def _begin_snapshot(worker: ClusterWorker, cluster: Cluster, asked: Document) -> None:
    """Start the snapshot that AWS makes, with AWS's name for it (FACTS 16.6). Raises NotUpgradedError."""
    region, numbers = (
        worker.region,
        [asked[name].replace(".", "-").replace("_", "-") for name in ("from", "to")],
    )
    moment = datetime.now(UTC).strftime("%Y-%m-%d-%H-%M")
    name = f"preupgrade-{cluster['DBClusterIdentifier']}-{numbers[0]}-to-{numbers[1]}-{moment}"
    try:
        with region.store.transaction():
            current = worker.cluster() or cluster
            snapshot = region.store.get(CLUSTER_SNAPSHOT, name) or put_manual(region, name, current, None)
            worker.change_cluster(lambda item: item["_lab"]["upgrade"].update(snapshot=name))
    except AwsError as error:
        raise NotUpgradedError(error.message) from error
    begin(region, snapshot)


def _stop_writer(worker: ClusterWorker, cluster: Cluster, resource: str) -> None:
    """Stop the writer. From now on, the instances wait for the step that starts them."""
    worker.background.wait()
    for instance in worker.instances(cluster):
        worker.region.update(
            INSTANCE, instance["DBInstanceIdentifier"], partial(end_step, status="upgrading")
        )
    worker.set_serving(resource, False)
    worker.plane.stop(resource)


def _prepared(worker: ClusterWorker, asked: Document) -> Path | None:
    """The new version's empty data directory; None while it is being made in the background.

    Raises NotUpgradedError.
    """
    if (made := asked.get("prepared")) and Path(made).is_dir():
        return Path(made)
    if worker.troubles.lasting(PREPARING) > UPGRADE_PATIENCE_SECONDS:
        raise NotUpgradedError(worker.troubles.cause(PREPARING))
    worker.background.start(PREPARING, partial(_prepare, worker, asked["to"]))
    return None


def _prepare(worker: ClusterWorker, version: str) -> None:
    cluster = worker.current()
    made = cluster["_lab"].get("upgrade", {}).get("prepared") if cluster else None
    if made and Path(made).is_dir():
        return  # It was made after the worker had read the document: another one would sweep it away.
    data = _way(worker, {"to": version}).prepare()

    def note(item: Cluster) -> None:
        upgrade = item["_lab"].get("upgrade")
        if upgrade is not None and "failed" not in upgrade:
            upgrade["prepared"] = str(data)

    worker.change_cluster(note)
    cluster = worker.cluster()
    if cluster is None or cluster["_lab"].get("upgrade", {}).get("prepared") != str(data):
        worker.plane.servers.runtime.remove_tree(data.parent)  # The upgrade was canceled meanwhile.


def _upgrade_volume(way: Upgrade, cluster: Cluster, resource: str, prepared: Path) -> None:
    """Raises NotUpgradedError."""
    try:
        way.convert(cluster, resource, prepared)
    except (ClusterError, ServerStartError, ToolError, OSError) as error:
        if "prepared" in (way.worker.cluster() or cluster)["_lab"].get("upgrade", {}):
            raise  # The writer hasn't stopped yet.
        if _called_off(way.worker):
            raise NotUpgradedError(CALLED_OFF) from error
        # No client can reach the cluster meanwhile, so there is no second try.
        raise NotUpgradedError(explain(error, "a server of the new version")) from error


def _called_off(worker: ClusterWorker) -> bool:
    cluster = worker.cluster()
    writer = worker.writer(cluster) if cluster is not None else None
    return writer is None or writer["DBInstanceStatus"] == "deleting"


def _note_version(worker: ClusterWorker, cluster: Cluster, asked: Document) -> None:
    """Store the new version and its parameter groups; each instance restarts with them."""
    groups = asked["groups"]

    def upgraded(item: Cluster) -> None:
        item["EngineVersion"] = asked["to"]
        item["DBClusterParameterGroup"] = groups.get("cluster", item["DBClusterParameterGroup"])

    def of_instance(item: Instance) -> None:
        item["EngineVersion"] = asked["to"]
        item["_lab"].update({"restart": True})
        if groups:
            item["DBParameterGroups"] = [
                {"DBParameterGroupName": groups["instance"], "ParameterApplyStatus": "in-sync"}
            ]

    with worker.region.store.transaction():
        for instance in worker.instances(cluster):
            worker.region.update(INSTANCE, instance["DBInstanceIdentifier"], of_instance)
        worker.change_cluster(upgraded)


def _stay(worker: ClusterWorker, cluster: Cluster, why: str) -> None:
    """Give up: the cluster keeps its version, and its writer runs on, or starts again."""
    log.warning("%s stays with its version: %s", worker.resource_id, why)
    notify(worker.region, "RDS-EVENT-0174", cluster["DBClusterIdentifier"])
    worker.tell(f"The cluster was not upgraded, because {why}.", "failure")
    worker.change_cluster(lambda item: item["_lab"]["upgrade"].update(failed=why))


def _end(worker: ClusterWorker, cluster: Cluster, asked: Document) -> None:
    def ended(item: Cluster) -> None:
        end_step(item)
        item["_lab"].pop("upgrade", None)

    worker.change_cluster(ended)
    if "failed" not in asked:
        event = "RDS-EVENT-0173" if major(asked["to"]) == major(asked["from"]) else "RDS-EVENT-0176"
        notify(worker.region, event, cluster["DBClusterIdentifier"])


def _logs(worker: ClusterWorker, resource: str) -> Path:
    return worker.plane.layout.state_dir(resource.lower()) / upgrading.UPGRADE_LOGS_DIR


# The creation of a cluster's volume, empty or from a backup, and its removal.
#
# Part of the table in `worker.py`: the steps for the statuses `creating` and `deleting`.

PATIENCE_SECONDS = 300.0
"""The time after which a cluster that can't be created is given up."""


def create_volume(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Make a new cluster's volume. If that keeps failing, it is given up, and an event says why."""
    restore = cluster["_lab"].get("restore")
    try:
        _fill(worker, cluster, restore)
    except Exception as error:
        if _is_deleting(worker):
            worker.change_cluster(_restored)
            return True
        if not isinstance(error, BackupError) and not worker.troubles.is_hopeless(error, PATIENCE_SECONDS):
            raise
        what, status = ("created", "failed") if restore is None else ("restored", "incompatible-restore")
        worker.tell(f"The cluster could not be {what}: {explain(error, 'a server')}", "failure")
        for instance in worker.instances(cluster):
            worker.region.update(INSTANCE, instance["DBInstanceIdentifier"], partial(end_step, status=status))
        worker.change_cluster(lambda item: _restored(item, status))
        return True
    _apply_outages(worker)
    worker.change_cluster(_restored)
    if restore is not None:
        worker.region.runtime.remove_tree(_restores(worker))
    notify(worker.region, "RDS-EVENT-0170", cluster["DBClusterIdentifier"])
    return True


def _fill(worker: ClusterWorker, cluster: Cluster, restore: Document | None) -> None:
    master = MasterUser(cluster["MasterUsername"], cluster["_lab"]["master_password"])
    if restore is None:
        worker.plane.create_volume(master, cluster.get("DatabaseName"))
    else:
        image, until = _image(worker, cluster, restore)
        source = RestoreSource(image, until, clone=bool(restore.get("clone")))
        with cancel_when(partial(_is_deleting, worker), worker.plane.abort_operation):
            worker.plane.restore_volume(source, master, cluster.get("DatabaseName"))


def _is_deleting(worker: ClusterWorker) -> bool:
    cluster = worker.current()
    return cluster is None or cluster["Status"] == "deleting"


def delete_cluster(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Remove a cluster once its instances are gone, its final snapshot is made, and no restore needs it."""
    region, store = worker.region, worker.region.store
    resource = cluster["DbClusterResourceId"]
    if worker.instances(cluster) or worker.background.busy("backup"):
        return False
    final = store.get(CLUSTER_SNAPSHOT, cluster["_lab"].get("final_snapshot") or "")
    if final is not None and final["Status"] == "creating":
        return False
    if final is not None and final["Status"] == "failed":
        _keep(worker, final)
        return True
    for other in store.all(CLUSTER):
        # A restore that has its image no longer needs the backup.
        uses = (other["_lab"].get("restore") or {}).get("resource") == resource
        if uses and not _restores(worker).with_name(other["DbClusterResourceId"].lower()).exists():
            return False
    # A cluster whose restore was ended has no backup yet.
    keep = (
        bool(cluster["_lab"].get("keep_backup")) and worker.plane.backup.archive.restore_window() is not None
    )
    retained = None
    if keep:
        # Back up the commits since the last check; without a read quorum, the backup ends there.
        with suppress(ClusterError, OSError):
            worker.plane.backup.archive_commits(None)
        retained = new_retained(region, cluster)
    worker.plane.delete(keep_backup=keep)
    region.runtime.remove_tree(_restores(worker))
    identifier = cluster["DBClusterIdentifier"]
    with store.transaction():
        for endpoint in endpoints_of(store, identifier):
            store.delete(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"])
            store.delete(TAGS, endpoint["DBClusterEndpointArn"])
        store.delete(CLUSTER, identifier)
        store.delete(TAGS, cluster["DBClusterArn"])
        store.delete(BILLED_IO, resource)
        for item in backtracks(worker, cluster):
            store.delete(BACKTRACK, item["BacktrackIdentifier"])
        forget_curves(store, resource)
        if retained is None:
            forget_backup(region, resource)
        else:
            store.put(RETAINED_BACKUP, resource, retained)
    region.publish_changes()
    notify(region, "RDS-EVENT-0171", identifier)
    return True


def _keep(worker: ClusterWorker, final: ClusterSnapshot) -> None:
    """Keep a cluster whose final snapshot could not be made."""
    worker.tell(
        f"The cluster was not deleted, because its final snapshot {final['DBClusterSnapshotIdentifier']} could not be "
        "made: its events say why. Delete it without one, or with a snapshot of another name.",
        "failure",
    )

    def keep(item: Cluster) -> None:
        item["Status"] = "available"
        item["_lab"].pop("final_snapshot", None)

    worker.change_cluster(keep)


def _restored(item: Cluster, status: str = "available") -> None:
    end_step(item, status)
    item["_lab"].pop("restore", None)


def _restores(worker: ClusterWorker) -> Path:
    return worker.region.home.bucket / "restores" / worker.resource_id.lower()


def _image(worker: ClusterWorker, cluster: Cluster, restore: Document) -> tuple[Path, float | None]:
    """The image that a cluster is restored from, and up to when. Raises BackupError, NoReadQuorumError."""
    if "folder" in restore:
        # From a DB snapshot of RDS, which is being migrated to Aurora.
        return worker.region.home.bucket / restore["folder"], restore.get("until")
    region, until = worker.region, restore.get("until")
    if "resource" not in restore:
        snapshot = region.store.get(CLUSTER_SNAPSHOT, restore["snapshot"])
        if snapshot is None:
            raise BackupError(f"The snapshot {restore['snapshot']} is gone.")
        # The copy of an automated snapshot has log after its moment, too.
        return region.part(SnapshotKeeper).folder(snapshot), snapshot["_lab"].get("at")
    target = _restores(worker)
    region.runtime.make_folder(target.parent)
    if (source := find_cluster(region.store, restore["resource"])) is not None:
        region.plane_of(source).export_image(target, until)
        return target, until
    region.part(SnapshotKeeper).archive(restore["resource"]).export_image(target, until)
    log.info("%s is restored from the backup of a deleted cluster", cluster["DBClusterIdentifier"])
    return target, until


def _apply_outages(worker: ClusterWorker) -> None:
    """Apply AZ outages to a new cluster's storage nodes."""
    for zone, action in outages(worker.region).items():
        for node in nodes_of(zone):
            worker.plane.nodes.inject_fault(node, action)
