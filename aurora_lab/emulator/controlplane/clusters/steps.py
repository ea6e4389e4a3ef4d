"""Reconciles an Aurora cluster: chooses the next step, starts and restarts instances, and applies settings.

`controller.py` has the table of all steps. A step returns True if it made progress, and False if it doesn't apply or
has to wait.
"""

from collections.abc import Callable
from functools import partial

from aurora_lab.emulator.controlplane.clusters.auto_pause import reconcile_auto_pause
from aurora_lab.emulator.controlplane.clusters.backtracks import apply_backtrack
from aurora_lab.emulator.controlplane.clusters.controller import (
    ClusterController,
    ReconcileStep,
    start_aurora_instance,
)
from aurora_lab.emulator.controlplane.clusters.failover import (
    PROMOTABLE_STATUSES,
    begin_failover,
    choose_failover_target,
    promote_replica,
)
from aurora_lab.emulator.controlplane.clusters.failover_recorder import Cause
from aurora_lab.emulator.controlplane.clusters.instance_deletion import (
    abort_obsolete_steps,
    delete_instance,
    delete_next_if_all_deleting,
)
from aurora_lab.emulator.controlplane.clusters.maintenance import apply_due_maintenance
from aurora_lab.emulator.controlplane.clusters.stopping import apply_key_loss_or_timeout, stop_cluster
from aurora_lab.emulator.controlplane.clusters.volume_steps import create_volume, delete_cluster
from aurora_lab.emulator.controlplane.controllers.controller import complete_start, complete_transition
from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.controllers.parameter_sync import sync_instance_parameters
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.state.auto_pause import is_paused, pause_state
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone
from aurora_lab.emulator.controlplane.state.statuses import FAILED_STATUSES, KEY_INACCESSIBLE_STATUSES
lazy from aurora_lab.emulator.controlplane.clusters.upgrade_steps import run_upgrade_step

PASSWORD_RETRY_LIMIT_SECONDS = 60.0
"""How long setting a new master password is retried."""
INSTANCE_RETRY_LIMIT_SECONDS = 300.0
"""How long the creation of an instance is retried before the instance is marked as failed."""
InstanceStep = Callable[[ClusterController, Cluster, Instance], bool]


def reconcile_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    """Run the first step that the cluster's documents and servers require. Return False if there is none."""
    abort_obsolete_steps(controller, cluster)
    if delete_next_if_all_deleting(controller, cluster):
        return True
    steps: dict[str, ReconcileStep] = {
        "creating": partial(create_volume, prepare=_create_express_writer),
        "failing-over": promote_replica,
        "stopping": stop_cluster,
        "starting": _start_cluster,
        "modifying": _apply_master_password,
        "upgrading": _upgrade_cluster,
        "backtracking": apply_backtrack,
        "deleting": delete_cluster,
    }
    step = steps.get(cluster["Status"])
    if step is not None and step(controller, cluster):
        return True
    return (
        apply_key_loss_or_timeout(controller, cluster)
        or reconcile_auto_pause(controller, cluster)
        or _recover_writer(controller, cluster)
        or _apply_deferred_password(controller, cluster)
        or reconcile_instances(controller, cluster)
    )


def reconcile_instances(controller: ClusterController, cluster: Cluster) -> bool:
    """Run the first step that the cluster's instances or their parameters require. Return False if there is none."""
    return (
        apply_due_maintenance(controller, cluster)
        or _run_next_instance_step(controller, cluster)
        or _sync_parameters(controller, cluster)
    )


def _create_express_writer(controller: ClusterController, cluster: Cluster) -> None:
    """Start the writer before the cluster is available. AWS's instructions wait only for the cluster, then connect."""
    writer = controller.writer(cluster) if cluster.get("InternetAccessGatewayEnabled") else None
    if (
        writer
        and writer["DBInstanceStatus"] == "creating"
        and not is_in_failed_zone(controller.region, writer)
    ):
        _create_instance(controller, cluster, writer)


def _upgrade_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    return run_upgrade_step(controller, cluster)


def _start_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    writer = controller.writer(cluster)
    if writer is not None:
        start_aurora_instance(controller, cluster, writer)
    return _finish_start(controller, cluster)


def reconcile_follower_key(controller: ClusterController, cluster: Cluster) -> bool | None:
    """Stop a global secondary or a read replica that has lost its KMS key, and start it again on request.

    Return None if the cluster should be replicating.
    """
    if cluster["Status"] == "stopping":
        return stop_cluster(controller, cluster)
    if cluster["Status"] == "starting":
        return _finish_start(controller, cluster)  # Its instances start once it replicates.
    if apply_key_loss_or_timeout(controller, cluster):
        return True
    return (
        reconcile_instances(controller, cluster) if cluster["Status"] in KEY_INACCESSIBLE_STATUSES else None
    )


def _finish_start(controller: ClusterController, cluster: Cluster) -> bool:
    controller.finish_cluster_step(cluster, "RDS-EVENT-0151", complete_start)
    return True


def _apply_master_password(controller: ClusterController, cluster: Cluster) -> bool:
    """Finish the status `modifying`: set the master user's new password and authentication type, if a writer runs."""
    writer = controller.writer(cluster)
    password = cluster["_lab"].get("new_password")
    uses_iam = cluster["_lab"].get("new_master_iam")
    password_set = iam_set = False
    if _has_master_change(cluster) and writer and controller.plane.is_running(writer["DbiResourceId"]):
        try:
            if uses_iam is not None:
                controller.plane.set_iam_login(writer["DbiResourceId"], cluster["MasterUsername"], uses_iam)
                iam_set = True
            if password is not None:
                controller.plane.set_password(writer["DbiResourceId"], cluster["MasterUsername"], password)
                password_set = True
        except Exception as error:
            if controller.failures.failing_seconds() < PASSWORD_RETRY_LIMIT_SECONDS:
                raise
            subject = "password" if password is not None else "user's authentication type"
            controller.emit_event(
                f"The master {subject} was not changed: {describe_failure(error, 'The writer')}", "failure"
            )
            controller.update_cluster(_discard_new_password)
            return True

    def mark_modified(item: Cluster) -> None:
        if item["Status"] == "modifying":
            complete_transition(item)
        # If no writer is running, the password is set later. A cluster without instances doesn't show it as pending,
        # because Terraform waits for pending values to clear before it creates the first instance.
        is_applied = password_set and item["_lab"].get("new_password") == password
        if is_applied:
            item["_lab"]["master_password"] = item["_lab"].pop("new_password")
        if iam_set and item["_lab"].get("new_master_iam") == uses_iam:
            item["_lab"]["master_iam"] = item["_lab"].pop("new_master_iam")
        if is_applied or writer is None:
            item["PendingModifiedValues"].pop("MasterUserPassword", None)

    controller.update_cluster(mark_modified)
    if password_set:
        controller.emit_rds_event("RDS-EVENT-0016", cluster)
    return True


def _has_master_change(cluster: Cluster) -> bool:
    return "new_password" in cluster["_lab"] or "new_master_iam" in cluster["_lab"]


def _apply_deferred_password(controller: ClusterController, cluster: Cluster) -> bool:
    """Set a master password or authentication type that was requested while no writer was running."""
    if cluster["Status"] != "available" or not _has_master_change(cluster):
        return False
    writer = controller.running_writer(cluster)
    if writer is None or writer["DBInstanceStatus"] != "available":
        return False
    return _apply_master_password(controller, cluster)


def _discard_new_password(cluster: Cluster) -> None:
    cluster["_lab"].pop("new_password", None)
    cluster["_lab"].pop("new_master_iam", None)
    cluster["PendingModifiedValues"].pop("MasterUserPassword", None)
    if cluster["Status"] == "modifying":
        complete_transition(cluster)


def _recover_writer(controller: ClusterController, cluster: Cluster) -> bool:
    """If the writer has died or hangs, fail over. Without a reader, restart it in place."""
    writer = controller.writer(cluster)
    if writer is None or cluster["Status"] != "available" or is_paused(writer):
        return False
    zone_down = is_in_failed_zone(controller.region, writer)
    if zone_down and writer["DBInstanceStatus"] == "creating":
        return _reassign_writer(controller, cluster, writer)
    # While the AZ is down, the step that would end a transitional status such as `rebooting` can't run, so a writer
    # with such a status is also considered for failover.
    checked_statuses = PROMOTABLE_STATUSES if zone_down else {"available"}
    resource_id = writer["DbiResourceId"]
    running = controller.plane.is_running(resource_id)
    was_started = resource_id in controller.started_servers
    healthy = running and was_started and not controller.is_unresponsive(resource_id)
    if healthy or writer["DBInstanceStatus"] not in checked_statuses:
        return False
    # After a restart of the region, a writer counts as dead only once it has been adopted or started. If its AZ is
    # down, it can't be started, so the failover doesn't wait for that.
    target = choose_failover_target(controller, cluster) if zone_down or was_started else None
    folder = controller.region.home.data / "clusters" / controller.resource_id.lower()
    if target is not None and (zone_down or not get_engine(cluster).has_injected_crash(folder)):
        cause: Cause = "az-outage" if zone_down else "unresponsive" if running else "crashed"
        begin_failover(controller.region, cluster, writer, target, cause)
        return True
    if zone_down:
        # Nothing happens automatically: the user has to create an instance in another AZ (FACTS 4.12).
        return False
    if running and controller.is_unresponsive(resource_id):
        controller.plane.kill(resource_id)
    controller.set_serving(resource_id, False)
    if was_started:
        cause = "unresponsive" if running else "crashed"
        controller.failover_recorder.begin_restart(cause, writer["DBInstanceIdentifier"])
    start_aurora_instance(controller, cluster, writer)
    if was_started:
        controller.emit_rds_event("RDS-EVENT-0006", writer)
    return True


def _reassign_writer(controller: ClusterController, cluster: Cluster, writer: Instance) -> bool:
    """Make another instance the writer, because the intended writer can't be created while its AZ is down."""
    replacement = choose_failover_target(controller, cluster)
    if replacement is None:
        return False
    controller.plane.remove(writer["DbiResourceId"], keep_volume=True)
    controller.set_cluster_private(writer=replacement["DBInstanceIdentifier"])
    return True


def _run_next_instance_step(controller: ClusterController, cluster: Cluster) -> bool:
    steps = {
        "deleting": delete_instance,
        "creating": _create_instance,
        "rebooting": _restart_instance,
        "modifying": _modify_instance,
        "starting": _restart_instance,
        "upgrading": _restart_instance,
        "available": _recover_reader,
    }
    # Deletions go first, so that they don't wait for an instance that can't start.
    ordered = sorted(controller.instances(cluster), key=lambda item: item["DBInstanceStatus"] != "deleting")
    for instance in ordered:
        step = steps.get(instance["DBInstanceStatus"])
        if step is None or controller.background.is_running(instance["DbiResourceId"]):
            continue
        if step is delete_instance:
            progressed = step(controller, cluster, instance)
        elif is_in_failed_zone(controller.region, instance) or cluster["Status"] in FAILED_STATUSES:
            continue
        elif is_reader(cluster, instance):
            progressed = _start_reader_step(controller, cluster, instance, step)
        else:
            progressed = step is not _recover_reader and step(controller, cluster, instance)
        if progressed:
            return True
    return False


def _start_reader_step(
    controller: ClusterController, cluster: Cluster, instance: Instance, step: InstanceStep
) -> bool:
    """Start a reader's step in the background, if there is work to do and a running writer to replicate from."""
    resource_id = instance["DbiResourceId"]
    if step is _recover_reader and (controller.is_server_up(resource_id) or is_paused(instance)):
        return False
    if controller.running_writer(cluster) is None:
        return False

    def run() -> None:
        try:
            step(controller, cluster, instance)
        except Exception:
            current = controller.region.store.view(INSTANCE).get(instance["DBInstanceIdentifier"])
            # Deletion aborts the step on purpose.
            if current is None or current["DBInstanceStatus"] != "deleting":
                raise

    return controller.background.start(resource_id, run)


def _create_instance(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    """Create an instance. When the retry limit is reached, mark it as failed and emit an event with the cause."""
    try:
        return _start_new_instance(controller, cluster, instance)
    except Exception as error:
        step_key = instance["DbiResourceId"] if is_reader(cluster, instance) else ""
        if not controller.failures.is_unrecoverable(error, INSTANCE_RETRY_LIMIT_SECONDS, step_key):
            raise
        controller.fail_instance(instance, error)
        return True


def _start_new_instance(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    start_aurora_instance(controller, cluster, instance, "RDS-EVENT-0005", "RDS-EVENT-0385")
    if not is_reader(cluster, instance) and _has_master_change(cluster):
        _apply_master_password(controller, cluster)
    return True


def _modify_instance(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    """A writer whose class changes fails over first, if it has a reader, and restarts as a reader (FACTS 21.14)."""
    if (
        instance["_lab"].get("change") == "class"
        and instance["_lab"].get("restart")
        and not is_reader(cluster, instance)
        and cluster["Status"] == "available"
        # An abandoned failover takes the writer out of this set.
        and instance["DbiResourceId"] in controller.started_servers
        and (target := choose_failover_target(controller, cluster)) is not None
    ):
        begin_failover(controller.region, cluster, instance, target, "resized")
        return True
    return _restart_instance(controller, cluster, instance)


def _restart_instance(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    resource_id = instance["DbiResourceId"]
    if instance["_lab"].get("restart"):
        controller.set_serving(resource_id, False)
        if controller.plane.is_running(resource_id):
            controller.plane.stop(resource_id)
        controller.emit_rds_event("RDS-EVENT-0004", instance)
        controller.set_instance_private(instance, restart=False)
    events = ["RDS-EVENT-0006"] if instance["DBInstanceStatus"] == "rebooting" else []
    events += ["RDS-EVENT-0014"] if instance["_lab"].get("change") == "class" else []
    start_aurora_instance(controller, cluster, instance, *events)
    return True


def _recover_reader(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    resource_id = instance["DbiResourceId"]
    died = resource_id in controller.started_servers
    controller.set_serving(resource_id, False)
    start_aurora_instance(controller, cluster, instance, *(["RDS-EVENT-0006"] if died else []))
    return True


def _sync_parameters(controller: ClusterController, cluster: Cluster) -> bool:
    """Apply the parameter groups' current values where they have changed, and update the groups' apply statuses."""
    store_version = controller.region.store.change_count
    if store_version == controller.parameters_change_count:
        return False
    # The cluster's parameter group may have changed since this pass began.
    cluster = controller.load_cluster() or cluster
    for instance in controller.instances(cluster):
        if instance["DBInstanceStatus"] != "available" or pause_state(instance) is not None:
            continue
        if sync_instance_parameters(
            controller, cluster, instance, controller.instance_spec(cluster, instance)
        ):
            return True
    controller.parameters_change_count = store_version
    return False
