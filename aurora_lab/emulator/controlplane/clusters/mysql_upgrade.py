"""The Aurora MySQL part of an engine upgrade. The steps are in `upgrade_steps.py`."""

from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.engine_upgrade import EngineUpgrade
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.strict_mode import STRICT_MODE_ADVICE, overrides_sql_mode
from aurora_lab.emulator.dataplane.mysql import major_upgrade
from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
from aurora_lab.emulator.dataplane.upgrade_checks import find_disk_space_problems
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import STRICT_VERSION


class MySqlUpgrade(EngineUpgrade):
    precheck_log_name = "upgrade-prechecks.log"

    @property
    def _plane(self) -> MySqlPlane:
        assert isinstance(self.controller.plane, MySqlPlane), "only Aurora MySQL uses this class"
        return self.controller.plane

    def has_upgraded_volume(self) -> bool:
        """Return whether the upgraded folder exists. It becomes the volume only after the new version is stored."""
        return self._plane.layout.upgraded.is_dir()

    def find_blockers(self, cluster: Cluster, writer: Instance) -> list[str]:  # noqa: ARG002 - unused: no cluster setting blocks a MySQL upgrade
        servers = self._plane.servers
        name = writer["DbiResourceId"].lower()
        return [
            *major_upgrade.run_upgrade_prechecks(servers, name),
            *find_disk_space_problems(servers, servers.data_directory(name)),
        ]

    def check_minor_upgrade(self, writer: Instance) -> None:  # noqa: ARG002 - unused: nothing blocks a minor MySQL upgrade
        """Emit a warning when upgrading from the only version that has a strict SQL mode by default."""
        cluster = self.controller.current_target()
        if (
            cluster
            and cluster["EngineVersion"] == STRICT_VERSION
            and not overrides_sql_mode(self.controller.region, cluster)
        ):
            self.controller.emit_event(
                f"Unlike {STRICT_VERSION}, the new version doesn't use strict SQL mode: {STRICT_MODE_ADVICE}"
            )

    def prepare_data_directory(self) -> Path:
        MySqlRuntime(self.record["to"]).plugin_folder  # noqa: B018 - downloads the binaries before the downtime
        return major_upgrade.prepare_upgrade_folder(self._plane.servers)

    def upgrade_volume(self, cluster: Cluster, resource_id: str, prepared_directory: Path) -> None:
        # As on AWS, the whole cluster is offline.
        for instance in self.controller.instances(cluster):
            self.controller.set_serving(instance["DbiResourceId"], False)
        self.stop_writer(cluster, resource_id)
        log_path = self.new_log_path(resource_id, "upgrade-server.log")
        major_upgrade.create_upgraded_copy(
            self._plane.servers, MySqlRuntime(self.record["to"]), prepared_directory, log_path
        )

    def adopt_upgraded_volume(self) -> None:
        major_upgrade.activate_upgraded_copy(self._plane.servers, self._plane.backup)
