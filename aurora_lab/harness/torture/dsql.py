"""The torture target, workload and restore check for Aurora DSQL.

A DSQL cluster can't be stopped, so it is deleted and then restored.
"""

import contextlib
from datetime import datetime
from pathlib import Path
from typing import Any, ClassVar

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.dsql.documents import MASTER_USER, server_resource_id
from aurora_lab.emulator.runtime import processes
from aurora_lab.harness.torture.clients import Workload
from aurora_lab.harness.torture.restores import NOT_FOUND, RestoreCheck, ignore_error_code
from aurora_lab.harness.torture.single_primary import RETENTION_DAYS, SinglePrimaryTarget
from aurora_lab.harness.torture.target import CLUSTER_NAME, TRANSIENT_ERRORS
from aurora_lab.testing.temporary_region import aws_client
from aurora_lab.testing.write_probe import ProbeSession


class DsqlTarget(SinglePrimaryTarget):
    """A DSQL cluster, which is one server behind the region's relay."""

    engine = "dsql"
    fault_kinds = ("writer", "writer", "region", "machine", "power")
    stopped_label = "deleted"
    identifier = ""

    @property
    def dsql(self) -> Any:
        return aws_client(self.home, "dsql")

    def provision(self) -> None:
        response = self.dsql.create_cluster(
            deletionProtectionEnabled=False, recoveryPeriodInDays=RETENTION_DAYS
        )
        self.identifier = response["identifier"]
        self.wait_until_healthy()

    @property
    def backup_folder(self) -> Path:
        return self.home.bucket / "dsql-backups" / server_resource_id(self.identifier)

    def status(self) -> dict[str, Any]:
        (entry,) = (item for item in client.region_status(self.home)["dsql"] if item["id"] == self.identifier)
        return {
            **entry,
            "instances": [{**entry, "id": CLUSTER_NAME}],
            "reader_endpoint": None,
            "volume": None,
        }

    def writer_and_readers(self) -> tuple[str, list[str]]:
        return CLUSTER_NAME, []

    def is_healthy(self) -> bool:
        with contextlib.suppress(client.RegionError):
            return self.status()["status"] == "ACTIVE" and bool(self.server_processes(CLUSTER_NAME))
        return False

    def server_ports(self) -> dict[str, int]:
        for _, data in list(processes.find_postmasters(self.home.data.resolve())):
            if data.name == server_resource_id(self.identifier) and (
                pid_file := processes.read_pid_file(data)
            ):
                return {CLUSTER_NAME: pid_file.port}
        return {}

    def apply_fault(self, kind: str, name: str, action: str) -> bool:  # noqa: ARG002 - every DSQL server fault is a kill
        return self.kill_server(name)

    def connect(self, host: str = "", **options: Any) -> Any:
        token = self.dsql.generate_db_connect_admin_auth_token(host, self.region_info.region)
        return super().connect(host, user=MASTER_USER, password=token, **options)

    def stop_source(self) -> None:
        self.dsql.delete_cluster(identifier=self.identifier)

        def is_deleted() -> bool:
            with contextlib.suppress(*TRANSIENT_ERRORS):
                return bool(self.describe_cluster()["status"] == "DELETED")
            return False

        self.wait_for(is_deleted, "the cluster is deleted")

    def start_source(self) -> None:
        self.provision()

    def describe_cluster(self) -> dict[str, Any]:
        return dict(self.dsql.get_cluster(identifier=self.identifier, includeDeleted=True))

    def earliest_restorable_time(self) -> datetime | None:
        earliest: datetime | None = self.describe_cluster()["recoveryDetails"].get("earliestRecoverableTime")
        return earliest

    def stopped_recovery_target(self) -> datetime:
        deletion_time: datetime = self.describe_cluster()["deletionTime"]
        return deletion_time


class DsqlWorkload(Workload):
    """Sessions through the relay, which offers neither PostgreSQL's settings nor its WAL functions."""

    instance_name_query = f"SELECT '{CLUSTER_NAME}'"
    connect_options: ClassVar[dict[str, str]] = {}

    def _write_session(self, host: str) -> ProbeSession:
        with self._connect(host) as connection:
            while True:
                number, newest_timeline = self.history.begin_write()
                connection.execute(t"INSERT INTO {self._table:i} VALUES ({number:l})")
                self.history.acknowledge(number, CLUSTER_NAME, "1", newest_timeline)
                yield


class DsqlRestoreCheck(RestoreCheck):
    """A restore to a new DSQL cluster."""

    supports_snapshots = False
    _target: DsqlTarget
    _identifier = ""

    def _request_restore(self, restore_time: datetime | None) -> None:
        assert restore_time is not None, "DSQL has no restore to the latest restorable time"
        # A timestamp parameter would lose its fractional seconds.
        target = {
            "timespec": {
                "seconds": int(restore_time.timestamp()),
                "nanoseconds": restore_time.microsecond * 1000,
            }
        }
        response = self._target.dsql.create_cluster(
            deletionProtectionEnabled=False,
            recoveryPeriodInDays=0,
            clientToken=self._name,
            source={"pointInTime": {"sourceClusterIdentifier": self._target.identifier, "target": target}},
        )
        self._identifier = response["identifier"]

    def _add_instance(self) -> None:
        """Do nothing, because DSQL has no instances."""

    def _describe_copy(self) -> tuple[str, str]:
        response = self._target.dsql.get_cluster(identifier=self._identifier)
        return response["status"].lower(), response["endpoint"]

    def _delete_copy(self) -> None:
        with ignore_error_code(NOT_FOUND):
            if self._describe_copy()[0] != "deleting":
                self._target.dsql.delete_cluster(identifier=self._identifier)
            raise OSError("the copy is being deleted")
