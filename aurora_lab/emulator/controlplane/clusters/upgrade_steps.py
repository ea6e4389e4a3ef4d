"""Reconcile steps that upgrade a cluster's engine version.

    case                        step
    minor version               stop the writer, and start it with the new binaries
    major version               run the precheck, take a snapshot, stop the writer, and convert the volume
    after either                start the writer, then restart each reader
    the upgrade isn't possible  restart the writer on the old version, and emit an event with the reason
    the writer is deleted       cancel the upgrade, unless the new volume already exists

Until it is restarted, each PostgreSQL reader keeps serving the data that the writer had when it stopped.
"""

import logging
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, start_aurora_instance
from aurora_lab.emulator.controlplane.clusters.engine_upgrade import (
    EngineUpgrade,
    UpgradeAbortedError,
    is_upgrade_canceled,
    stop_writer_for_upgrade,
)
from aurora_lab.emulator.controlplane.clusters.snapshots import (
    start_cluster_snapshot,
    store_manual_cluster_snapshot,
)
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_SNAPSHOT,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.state.common import major_version
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone
from aurora_lab.emulator.controlplane.state.resource_engine import record_substitute
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane import upgrading
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_archive import format_shrink_message
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
lazy from aurora_lab.emulator.controlplane.clusters.mysql_upgrade import MySqlUpgrade

log = logging.getLogger(__name__)


CANCEL_REASON = "its writer is being deleted"
PREPARE_STEP_KEY = "upgrade"
"""The key of the background step that creates the new version's data directory."""
UPGRADE_RETRY_LIMIT_SECONDS = 30.0
"""How long a failing step is retried while the writer is still running."""


def run_upgrade_step(controller: ClusterController, cluster: Cluster) -> bool:
    """Run the next step of an upgrade. Return False if it has to wait, or if the instances' steps come next."""
    record = cluster["_lab"]["upgrade"]
    writer = controller.writer(cluster)
    writer_deleted = writer is None or writer["DBInstanceStatus"] == "deleting"
    # Once the new volume exists, the upgrade must go ahead, because no server replicates from the old one anymore.
    has_new_volume = controller.plane.layout.upgraded.is_dir()
    if "failed" not in record and (has_new_volume or cluster["EngineVersion"] != record["to"]):
        if writer is not None and writer["DBInstanceStatus"] == "upgrading" and not has_new_volume:
            # The region was killed in the middle of the upgrade. If a server is still running, `pg_upgrade` started
            # it, and clients can't reach it.
            controller.plane.kill(writer["DbiResourceId"])
        try:
            if writer_deleted and not has_new_volume:
                raise UpgradeAbortedError(CANCEL_REASON)
            return _change_version(controller, cluster, record, writer)
        except (UpgradeAbortedError, upgrading.UpgradeError, RuntimeUnavailableError) as error:
            _abort_upgrade(controller, cluster, str(error))
            return True
        except Exception as error:
            if (
                controller.plane.layout.upgraded.is_dir()
                or controller.failures.failing_seconds() < UPGRADE_RETRY_LIMIT_SECONDS
            ):
                raise
            _abort_upgrade(controller, cluster, describe_failure(error, "a server"))
            return True
    if writer is not None and writer["DBInstanceStatus"] not in ("available", "deleting"):
        return False
    _finish_upgrade(controller, cluster, record)
    return True


def _change_version(
    controller: ClusterController, cluster: Cluster, record: Document, writer: Instance | None
) -> bool:
    """Switch the cluster to the new version, and mark all its instances for a restart."""
    engine_upgrade = _load_engine_upgrade(controller, record)
    if _is_major_upgrade(record) and not engine_upgrade.has_upgraded_volume():
        assert writer is not None, "deleting the writer cancels the upgrade"
        resource_id = writer["DbiResourceId"]
        if is_in_failed_zone(controller.region, writer):
            raise UpgradeAbortedError("the Availability Zone of its writer is down")
        if controller.is_unresponsive(resource_id):
            controller.plane.kill(resource_id)
        if not controller.plane.is_running(resource_id):
            # The writer or the region has died. Restart the writer, because `pg_upgrade` needs a clean shutdown.
            start_aurora_instance(controller, cluster, writer)
            return True
        if controller.missed_last_measurement(resource_id):
            return False  # The writer will soon either respond or count as unresponsive.
        if "snapshot" not in record:
            _run_precheck(engine_upgrade, cluster, writer)
            _start_preupgrade_snapshot(controller, cluster, record)
            return True
        prepared_directory = _poll_prepared_directory(controller, record)
        snapshot = controller.region.store.get(CLUSTER_SNAPSHOT, record["snapshot"])
        if prepared_directory is None or (snapshot is not None and snapshot["Status"] == "creating"):
            return False
        if snapshot is None or snapshot["Status"] != "available":
            raise UpgradeAbortedError(f"the snapshot {record['snapshot']} could not be created")
        _upgrade_volume(engine_upgrade, cluster, resource_id, prepared_directory)
    elif writer is not None:
        engine_upgrade.check_minor_upgrade(writer)
        stop_writer_for_upgrade(controller, cluster, writer["DbiResourceId"])
    _record_new_version(controller, cluster, record)
    controller.rebuild_data_plane()
    engine_upgrade.adopt_upgraded_volume()
    if _is_major_upgrade(record) and (window := controller.plane.backup.archive.restore_window()):
        controller.emit_event(
            format_shrink_message(window[0], "the backup starts over with a new major version")
        )
    return True


def _is_major_upgrade(record: Document) -> bool:
    return major_version(record["to"]) != major_version(record["from"])


def _load_engine_upgrade(controller: ClusterController, record: Document) -> EngineUpgrade:
    is_mysql = get_engine(record["to"]).name == "aurora-mysql"
    return (MySqlUpgrade if is_mysql else EngineUpgrade)(controller, record)


def _run_precheck(engine_upgrade: EngineUpgrade, cluster: Cluster, writer: Instance) -> None:
    blockers = engine_upgrade.find_blockers(cluster, writer)
    text = "\n".join([*(blockers or ["The cluster can be upgraded."]), ""])
    engine_upgrade.controller.plane.servers.runtime.write(
        engine_upgrade.new_log_path(writer["DbiResourceId"], engine_upgrade.precheck_log_name), text
    )
    if blockers:
        raise UpgradeAbortedError("; ".join(blockers))


def _start_preupgrade_snapshot(controller: ClusterController, cluster: Cluster, record: Document) -> None:
    """Start the pre-upgrade snapshot, named as on AWS (FACTS 16.6). Raise UpgradeAbortedError if that fails."""
    region = controller.region
    versions = [record[name].replace(".", "-").replace("_", "-") for name in ("from", "to")]
    now = datetime.now(UTC).strftime("%Y-%m-%d-%H-%M")
    name = f"preupgrade-{cluster['DBClusterIdentifier']}-{versions[0]}-to-{versions[1]}-{now}"
    try:
        with region.store.transaction():
            current = controller.load_cluster() or cluster
            snapshot = region.store.get(CLUSTER_SNAPSHOT, name) or store_manual_cluster_snapshot(
                region, name, current, None
            )
            controller.update_cluster(lambda item: item["_lab"]["upgrade"].update(snapshot=name))
    except AwsError as error:
        raise UpgradeAbortedError(error.message) from error
    start_cluster_snapshot(region, snapshot)


def _poll_prepared_directory(controller: ClusterController, record: Document) -> Path | None:
    """Return the new version's empty data directory, or None while a background step creates it.

    Raise UpgradeAbortedError if that step reaches the retry limit.
    """
    if (directory := record.get("prepared")) and Path(directory).is_dir():
        return Path(directory)
    if controller.failures.failing_seconds(PREPARE_STEP_KEY) > UPGRADE_RETRY_LIMIT_SECONDS:
        raise UpgradeAbortedError(controller.failures.last_cause(PREPARE_STEP_KEY))
    controller.background.start(PREPARE_STEP_KEY, partial(_prepare_directory, controller, record["to"]))
    return None


def _prepare_directory(controller: ClusterController, version: str) -> None:
    cluster = controller.current_target()
    existing = cluster["_lab"].get("upgrade", {}).get("prepared") if cluster else None
    if existing and Path(existing).is_dir():
        return  # Another step has just created the directory. Preparing again would delete it.
    directory = _load_engine_upgrade(controller, {"to": version}).prepare_data_directory()

    def record_directory(item: Cluster) -> None:
        upgrade = item["_lab"].get("upgrade")
        if upgrade is not None and "failed" not in upgrade:
            upgrade["prepared"] = str(directory)

    controller.update_cluster(record_directory)
    cluster = controller.load_cluster()
    if cluster is None or cluster["_lab"].get("upgrade", {}).get("prepared") != str(directory):
        controller.plane.servers.runtime.remove_tree(directory.parent)  # The upgrade was canceled meanwhile.


def _upgrade_volume(
    engine_upgrade: EngineUpgrade, cluster: Cluster, resource_id: str, prepared_directory: Path
) -> None:
    """Convert the volume. Raise UpgradeAbortedError if that fails after the writer has stopped."""
    try:
        engine_upgrade.upgrade_volume(cluster, resource_id, prepared_directory)
    except (ClusterError, ServerStartError, ToolError, OSError) as error:
        if "prepared" in (engine_upgrade.controller.load_cluster() or cluster)["_lab"].get("upgrade", {}):
            raise  # The writer hasn't stopped yet.
        if is_upgrade_canceled(engine_upgrade.controller):
            raise UpgradeAbortedError(CANCEL_REASON) from error
        # Don't retry, because the cluster is down for clients meanwhile.
        raise UpgradeAbortedError(describe_failure(error, "a server of the new version")) from error


def _record_new_version(controller: ClusterController, cluster: Cluster, record: Document) -> None:
    """Store the new version and its parameter groups, and mark each instance for a restart."""
    groups = record["groups"]

    def set_cluster_version(item: Cluster) -> None:
        item["EngineVersion"] = record["to"]
        item["DBClusterParameterGroup"] = groups.get("cluster", item["DBClusterParameterGroup"])
        record_substitute(controller.region, item)

    def set_instance_version(item: Instance) -> None:
        item["EngineVersion"] = record["to"]
        item["_lab"]["restart"] = True
        if groups:
            item["DBParameterGroups"] = [
                {"DBParameterGroupName": groups["instance"], "ParameterApplyStatus": "in-sync"}
            ]

    with controller.region.store.transaction():
        for instance in controller.instances(cluster):
            controller.update_instance(instance, set_instance_version)
        controller.update_cluster(set_cluster_version)


def _abort_upgrade(controller: ClusterController, cluster: Cluster, reason: str) -> None:
    """Record that the upgrade has failed. The cluster keeps its version, and its writer continues or restarts."""
    log.warning("%s was not upgraded: %s", controller.resource_id, reason)
    controller.emit_rds_event("RDS-EVENT-0174", cluster)
    controller.emit_event(f"The cluster was not upgraded, because {reason}.", "failure")
    controller.update_cluster(lambda item: item["_lab"]["upgrade"].update(failed=reason))


def _finish_upgrade(controller: ClusterController, cluster: Cluster, record: Document) -> None:
    def mark_finished(item: Cluster) -> None:
        complete_transition(item)
        item["_lab"].pop("upgrade", None)

    controller.update_cluster(mark_finished)
    if "failed" not in record:
        event = "RDS-EVENT-0176" if _is_major_upgrade(record) else "RDS-EVENT-0173"
        controller.emit_rds_event(event, cluster)
