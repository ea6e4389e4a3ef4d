"""What the steps of an upgrade (`steps.py`) do with Aurora MySQL's servers."""

from __future__ import annotations

from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.steps import Upgrade
from aurora_lab.emulator.controlplane.resources.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.strict_mode import ADVICE, sets_sql_mode
from aurora_lab.emulator.dataplane.mysql import major_upgrade
from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
from aurora_lab.emulator.dataplane.upgrade_checks import check_disk_space
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import LEGACY_VERSION


class MySqlUpgrade(Upgrade):
    precheck_log = "upgrade-prechecks.log"

    @property
    def _plane(self) -> MySqlPlane:
        assert isinstance(self.worker.plane, MySqlPlane), "its engine has named this class"
        return self.worker.plane

    def is_made(self) -> bool:
        """The version is stored before that folder becomes the volume."""
        return self._plane.layout.upgraded.is_dir()

    def obstacles(self, cluster: Cluster, writer: Instance) -> list[str]:  # noqa: ARG002 - no parameter is in the way
        servers, name = self._plane.servers, writer["DbiResourceId"].lower()
        return [
            *major_upgrade.run_upgrade_prechecks(servers, name),
            *check_disk_space(servers, servers.data_directory(name)),
        ]

    def check_minor(self, writer: Instance) -> None:  # noqa: ARG002 - nothing is in the way
        """Warn a cluster of the one version that is strict by default."""
        cluster = self.worker.current()
        if (
            cluster
            and cluster["EngineVersion"] == LEGACY_VERSION
            and not sets_sql_mode(self.worker.region, cluster)
        ):
            self.worker.tell(f"Unlike {LEGACY_VERSION}, the new version isn't strict: {ADVICE}")

    def prepare(self) -> Path:
        MySqlRuntime(self.asked["to"]).plugin_folder  # noqa: B018 - fetches the programs, before the downtime
        return major_upgrade.prepare_upgrade_folder(self._plane.servers)

    def convert(self, cluster: Cluster, resource: str, prepared: Path) -> None:
        # As on AWS, the whole cluster is offline.
        for instance in self.worker.instances(cluster):
            self.worker.set_serving(instance["DbiResourceId"], False)
        self.stop_writer(cluster, resource)
        log = self.log(resource, "upgrade-server.log")
        major_upgrade.create_upgraded_copy(self._plane.servers, MySqlRuntime(self.asked["to"]), prepared, log)

    def take_over(self) -> None:
        major_upgrade.activate_upgraded_copy(self._plane.servers, self._plane.backup)
