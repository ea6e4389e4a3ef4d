"""The part of an upgrade that depends on the engine. `upgrade_steps.py` drives it."""

from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.engines.versions import InstalledVersion
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance, InstancePrivate
from aurora_lab.emulator.controlplane.schema.shapes import DBParameterGroupStatus
from aurora_lab.emulator.controlplane.state.common import major_version
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane import layout, upgrade_checks, upgrading
from aurora_lab.emulator.dataplane.layout import volume_major_version
from aurora_lab.emulator.dataplane.postgresql_plane import as_postgresql_plane
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.upgrade_checks import (
    find_disk_space_problems,
    find_icu_usage,
    find_upgrade_blockers,
    list_logical_slots,
)

FIRST_VERSION_THAT_KEEPS_SLOTS = 17
"""`pg_upgrade` silently discards the logical replication slots of an older server (FACTS 16.16)."""


class UpgradeAbortedError(Exception):
    """The upgrade was abandoned, and the cluster keeps its version. The message gives the reason."""


class EngineUpgrade:
    """The engine-specific part of an upgrade, implemented for PostgreSQL.

    Other engines have a subclass.
    """

    precheck_log_name = "pg_upgrade_precheck.log"

    def __init__(self, controller: ClusterController, record: Document) -> None:
        self.controller = controller
        self.record = record

    @property
    def _target(self) -> InstalledVersion:
        return self.controller.region.engines.get_or_install(self.record["to"])

    @property
    def _servers(self) -> PostgreSqlServers:
        return as_postgresql_plane(self.controller.plane).servers

    def has_upgraded_volume(self) -> bool:
        """Return whether a volume of the new major version exists."""
        return volume_major_version(self.controller.plane.layout.folder) == major_version(self.record["to"])

    def find_blockers(self, cluster: Cluster, writer: Instance) -> list[str]:
        """Return the problems that prevent a major upgrade, each as a message that says how to fix it."""
        region = self.controller.region
        record = self.record
        servers = self._servers
        resource_id = writer["DbiResourceId"].lower()
        blockers = find_upgrade_blockers(servers, resource_id)
        if slots := list_logical_slots(servers, resource_id):
            groups: list[DBParameterGroupStatus] = [{"DBParameterGroupName": record["groups"]["instance"]}]
            # The upgrade restarts the writer, so include the parameters that are pending a reboot.
            private_after_boot: InstancePrivate = {**writer["_lab"], "booted_at": region.now()}
            parameters = effective_parameters(
                region.store,
                self._target.catalogue,
                {**cluster, "DBClusterParameterGroup": record["groups"]["cluster"]},
                {**writer, "DBParameterGroups": groups, "_lab": private_after_boot},
            )
            if int(major_version(record["from"])) < FIRST_VERSION_THAT_KEEPS_SLOTS:
                blockers.append(
                    f"there are logical replication slots ({', '.join(slots)}), which an upgrade from version "
                    f"{record['from']} would lose: let their subscribers catch up, and drop them"
                )
            elif parameters.get("wal_level") != "logical":
                blockers.append(
                    f"there are logical replication slots ({', '.join(slots)}): drop them, or specify a "
                    "DBClusterParameterGroupName of the new version that has rds.logical_replication set to 1"
                )
        if not self._target.template.metadata().has_icu:
            blockers += find_icu_usage(servers, resource_id)
        if upgrade_checks.uses_lab_postgis(servers, upgrade_checks.list_extensions(servers, resource_id)):
            blockers += upgrade_checks.try_fetch_postgis(servers, self._target.runtime)
        return blockers + find_disk_space_problems(servers, servers.layout.data_dir(resource_id))

    def check_minor_upgrade(self, writer: Instance) -> None:
        """Check that the new version has all collations in use. Raise UpgradeAbortedError or NotReachableError."""
        resource_id = writer["DbiResourceId"]
        if self._target.template.metadata().has_icu or not self.controller.plane.is_running(resource_id):
            return
        if blockers := find_icu_usage(self._servers, resource_id.lower()):
            raise UpgradeAbortedError(
                f"{'; '.join(blockers)}, and the lab's PostgreSQL {self.record['to']} has no ICU collations"
            )

    def prepare_data_directory(self) -> Path:
        """Do the work that needs no downtime. Return the new data directory, which is in a separate parent folder."""
        # Read the server settings now, so that this doesn't add to the downtime.
        self._target.template.ensure_data_dir()
        return upgrading.create_target_data_dir(self._servers, self._target.runtime)

    def upgrade_volume(self, cluster: Cluster, resource_id: str, prepared_directory: Path) -> None:
        """Stop the writer, and convert the volume to the new version."""
        runtime = self._target.runtime  # This may install the version, so it comes before the downtime.
        extensions = upgrade_checks.list_extensions(self._servers, resource_id.lower())
        self.stop_writer(cluster, resource_id)
        upgrading.run_pg_upgrade(
            self._servers,
            runtime,
            prepared_directory,
            resource_id.lower(),
            upgrade_log_folder(self.controller, resource_id),
            is_canceled=partial(is_upgrade_canceled, self.controller),
            extensions=extensions,
        )

    def adopt_upgraded_volume(self) -> None:
        """Make the new version's data plane use the upgraded volume, if there is one."""
        plane = as_postgresql_plane(self.controller.plane)
        upgrading.switch_to_upgraded_volume(plane.servers, plane.nodes, plane.backup)

    def stop_writer(self, cluster: Cluster, resource_id: str) -> None:
        # Remove the prepared directory from the upgrade record, so that it is never reused: if the region is killed
        # after this point, the directory may be left half written.
        self.controller.update_cluster(lambda item: item["_lab"]["upgrade"].pop("prepared"))
        stop_writer_for_upgrade(self.controller, cluster, resource_id)

    def new_log_path(self, resource_id: str, name: str) -> Path:
        """Return a timestamped path in the writer's folder for upgrade logs."""
        folder = upgrade_log_folder(self.controller, resource_id)
        self.controller.plane.servers.runtime.make_folder(folder)
        return folder / f"{name}.{int(datetime.now(UTC).timestamp())}"


def stop_writer_for_upgrade(controller: ClusterController, cluster: Cluster, resource_id: str) -> None:
    """Stop the writer and mark all instances as `upgrading`, so that only the upgrade restarts them."""
    controller.background.wait_for_all()
    for instance in controller.instances(cluster):
        controller.set_instance_status(instance, "upgrading")
    controller.set_serving(resource_id, False)
    controller.plane.stop(resource_id)


def is_upgrade_canceled(controller: ClusterController) -> bool:
    cluster = controller.load_cluster()
    writer = controller.writer(cluster) if cluster is not None else None
    return writer is None or writer["DBInstanceStatus"] == "deleting"


def upgrade_log_folder(controller: ClusterController, resource_id: str) -> Path:
    return controller.plane.layout.state_dir(resource_id.lower()) / layout.UPGRADE_LOGS_DIR
