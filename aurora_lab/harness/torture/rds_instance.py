"""The torture target, workload and restore check for a Multi-AZ instance of RDS for PostgreSQL."""

import contextlib
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

from aurora_lab.emulator.client import client
from aurora_lab.harness.torture.clients import Workload
from aurora_lab.harness.torture.nemesis import FAILOVER, REBOOT, STANDBY
from aurora_lab.harness.torture.restores import ALREADY_EXISTS, NOT_FOUND, RestoreCheck, ignore_error_code
from aurora_lab.harness.torture.single_primary import RETENTION_DAYS, SinglePrimaryTarget
from aurora_lab.harness.torture.target import (
    CLUSTER_NAME,
    INSTANCE_CLASS,
    PASSWORD,
    TRANSIENT_ERRORS,
    USER,
    snapshot_choice,
)
from aurora_lab.testing.cluster import POSTGRESQL

READ_REPLICA = "read-replica"
AURORA_REPLICA = "aurora-replica"


class RdsInstanceTarget(SinglePrimaryTarget):
    """A primary with a synchronous standby."""

    engine = "postgres"
    fault_kinds = (
        *["writer"] * 3,
        "frozen writer",
        STANDBY,
        FAILOVER,
        REBOOT,
        "az",
        "region",
        "region",
        "machine",
        "power",
    )

    def provision(self) -> None:
        response = self.rds.create_db_instance(
            DBInstanceIdentifier=CLUSTER_NAME,
            Engine=self.engine,
            DBInstanceClass=INSTANCE_CLASS,
            AllocatedStorage=20,
            MultiAZ=True,
            BackupRetentionPeriod=RETENTION_DAYS,
            MasterUsername=USER,
            MasterUserPassword=PASSWORD,
        )
        self._folder_names = {CLUSTER_NAME: response["DBInstance"]["DbiResourceId"].lower()}
        self.wait_until_healthy()

    @property
    def backup_folder(self) -> Path:
        return self.home.bucket / "db-backups" / self._folder_names[CLUSTER_NAME]

    def status(self) -> dict[str, Any]:
        (entry,) = (
            item for item in client.region_status(self.home)["databases"] if item["id"] == CLUSTER_NAME
        )
        return {**entry, "instances": [entry], "reader_endpoint": None, "volume": None}

    def writer_and_readers(self) -> tuple[str, list[str]]:
        return CLUSTER_NAME, [STANDBY]

    def is_healthy(self) -> bool:
        with contextlib.suppress(client.RegionError):
            standby = self.status()["standby"]
            return bool(standby["synchronous"] and standby["server"] == "running" and super().is_healthy())
        return False

    def server_ports(self) -> dict[str, int]:
        entry = self.status()
        return {CLUSTER_NAME: entry["server_port"], STANDBY: entry["standby"]["server_port"]}

    def apply_fault(self, kind: str, name: str, action: str) -> bool:
        if name == STANDBY:
            return self.kill_server(name)
        if action == "undo":
            with contextlib.suppress(client.RegionError):
                self.inject_fault(kind, name, action)
            return False
        return super().apply_fault(kind, name, action)

    def availability_zones(self) -> list[str]:
        entry = self.status()
        return [entry["az"], entry["standby"]["az"]]

    def _servers_in_zone(self, zone: str) -> list[str]:
        return [
            name
            for name, server_zone in zip((CLUSTER_NAME, STANDBY), self.availability_zones(), strict=True)
            if server_zone == zone
        ]

    def stop_source(self) -> None:
        self.rds.stop_db_instance(DBInstanceIdentifier=CLUSTER_NAME)
        self.wait_for(lambda: self.status()["status"] == "stopped", f"{CLUSTER_NAME} stops")

    def start_source(self) -> None:
        self.rds.start_db_instance(DBInstanceIdentifier=CLUSTER_NAME)
        self.wait_until_healthy()

    def request_deletion(self, final_snapshot: str | None = None) -> None:
        self.rds.delete_db_instance(DBInstanceIdentifier=CLUSTER_NAME, **snapshot_choice(final_snapshot))

    @contextlib.contextmanager
    def replicas(self) -> Iterator[dict[str, str]]:
        rds = self.rds
        instance = rds.create_db_instance_read_replica(
            DBInstanceIdentifier=READ_REPLICA, SourceDBInstanceIdentifier=CLUSTER_NAME
        )["DBInstance"]
        source_arn = instance["DBInstanceArn"].removesuffix(READ_REPLICA) + CLUSTER_NAME
        cluster = {"DBClusterIdentifier": AURORA_REPLICA, "Engine": POSTGRESQL}
        endpoint = rds.create_db_cluster(**cluster, ReplicationSourceIdentifier=source_arn)["DBCluster"][
            "Endpoint"
        ]
        rds.create_db_instance(**cluster, DBInstanceIdentifier=AURORA_REPLICA, DBInstanceClass=INSTANCE_CLASS)

        def describe(name: str) -> Any:
            return self.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]

        def are_available() -> bool:
            return all(
                describe(name)["DBInstanceStatus"] == "available" for name in (READ_REPLICA, AURORA_REPLICA)
            )

        self.wait_for(are_available, "the replicas are available")
        yield {"read replica": describe(READ_REPLICA)["Endpoint"]["Address"], "Aurora replica": endpoint}
        self.wait_for(are_available, "the promoted replicas are available")
        self.rds.delete_db_instance(DBInstanceIdentifier=READ_REPLICA, SkipFinalSnapshot=True)
        self.rds.delete_db_cluster(
            DBClusterIdentifier=AURORA_REPLICA, SkipFinalSnapshot=True, DeleteDBInstances=True
        )
        self.wait_for(
            lambda: all(map(self.is_deleted, (READ_REPLICA, AURORA_REPLICA))), "the replicas are deleted"
        )

    def earliest_restorable_time(self) -> datetime | None:
        response = self.rds.describe_db_instance_automated_backups(DBInstanceIdentifier=CLUSTER_NAME)
        earliest: datetime | None = (
            response["DBInstanceAutomatedBackups"][0].get("RestoreWindow", {}).get("EarliestTime")
        )
        return earliest

    def has_window_shrink_event(self) -> bool:
        with contextlib.suppress(*TRANSIENT_ERRORS):
            if (earliest := self.earliest_restorable_time()) is not None:
                time = f"{earliest:%Y-%m-%dT%H:%M:%S}"
                return any(time in message for message in self.event_messages("db-instance"))
        return False


class RdsInstanceWorkload(Workload):
    """Sessions on the instance's only endpoint, which resolves to either of its servers."""

    instance_name_query = f"SELECT '{CLUSTER_NAME}'"
    writer_name_expression = "current_setting('cluster_name')"


class RdsInstanceRestoreCheck(RestoreCheck):
    """A restore to a new RDS instance."""

    def _request_restore(self, restore_time: datetime | None) -> None:
        params = {"RestoreTime": restore_time} if restore_time else {"UseLatestRestorableTime": True}
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.restore_db_instance_to_point_in_time(
                SourceDBInstanceIdentifier=CLUSTER_NAME, TargetDBInstanceIdentifier=self._name, **params
            )

    def _take_snapshot(self) -> None:
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.create_db_snapshot(
                DBInstanceIdentifier=CLUSTER_NAME, DBSnapshotIdentifier=self._name
            )

    def _snapshot_status(self) -> str:
        return str(
            self._target.rds.describe_db_snapshots(DBSnapshotIdentifier=self._name)["DBSnapshots"][0][
                "Status"
            ]
        )

    def _restore_snapshot(self) -> None:
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.restore_db_instance_from_db_snapshot(
                DBInstanceIdentifier=self._name, DBSnapshotIdentifier=self._name
            )

    def _add_instance(self) -> None:
        """Do nothing, because the copy is already an instance."""

    def _describe_copy(self) -> tuple[str, str]:
        (description,) = self._target.rds.describe_db_instances(DBInstanceIdentifier=self._name)[
            "DBInstances"
        ]
        return description["DBInstanceStatus"], description.get("Endpoint", {}).get("Address", "")

    def _delete_copy(self) -> None:
        rds = self._target.rds
        with ignore_error_code(NOT_FOUND):
            rds.delete_db_snapshot(DBSnapshotIdentifier=self._name)
        with ignore_error_code(NOT_FOUND):
            if self._describe_copy()[0] != "deleting":
                rds.delete_db_instance(DBInstanceIdentifier=self._name, SkipFinalSnapshot=True)
            raise OSError("the copy is being deleted")
