"""A Multi-AZ instance of RDS for PostgreSQL under `aurora-lab torture`."""

from __future__ import annotations

import contextlib
from datetime import datetime
from pathlib import Path
from typing import Any

from aurora_lab.cli.torture.clients import Clients
from aurora_lab.cli.torture.nemesis import FAILOVER, REBOOT, STANDBY
from aurora_lab.cli.torture.region import CLASS, CLUSTER, PASSWORD, UNANSWERED, USER
from aurora_lab.cli.torture.restores import GONE, MADE, Restore, already
from aurora_lab.cli.torture.single_primary import RETENTION_DAYS, SinglePrimaryArena
from aurora_lab.emulator.client import client

DAY_MINUTES = 24 * 60


class InstanceArena(SinglePrimaryArena):
    """A primary with a synchronous standby."""

    engine = "postgres"
    faults = (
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

    def make(self) -> None:
        made = self.rds.create_db_instance(
            DBInstanceIdentifier=CLUSTER,
            Engine=self.engine,
            DBInstanceClass=CLASS,
            AllocatedStorage=20,
            MultiAZ=True,
            BackupRetentionPeriod=RETENTION_DAYS,
            MasterUsername=USER,
            MasterUserPassword=PASSWORD,
        )
        self._resources = {CLUSTER: made["DBInstance"]["DbiResourceId"].lower()}
        self.wait()

    @property
    def backup_folder(self) -> Path:
        return self.home.bucket / "db-backups" / self._resources[CLUSTER]

    def status(self) -> dict[str, Any]:
        (shown,) = (item for item in client.region_status(self.home)["databases"] if item["id"] == CLUSTER)
        return {**shown, "instances": [shown], "reader_endpoint": None, "volume": None}

    def roles(self) -> tuple[str, list[str]]:
        return CLUSTER, [STANDBY]

    def is_well(self) -> bool:
        with contextlib.suppress(client.RegionError):
            standby = self.status()["standby"]
            return bool(standby["synchronous"] and standby["server"] == "running" and super().is_well())
        return False

    def server_ports(self) -> dict[str, int]:
        shown = self.status()
        return {CLUSTER: shown["server_port"], STANDBY: shown["standby"]["server_port"]}

    def hit(self, kind: str, name: str, action: str) -> bool:
        if name == STANDBY:
            return self.kill_server(name)
        if action == "undo":
            with contextlib.suppress(client.RegionError):
                self.fault(kind, name, action)
            return False
        return super().hit(kind, name, action)

    def zones(self) -> list[str]:
        shown = self.status()
        return [shown["az"], shown["standby"]["az"]]

    def _in_zone(self, zone: str) -> list[str]:
        return [name for name, its in zip((CLUSTER, STANDBY), self.zones(), strict=True) if its == zone]

    def stop_source(self) -> None:
        self.rds.stop_db_instance(DBInstanceIdentifier=CLUSTER)
        self.until(lambda: self.status()["status"] == "stopped", f"{CLUSTER} stops")

    def start_source(self) -> None:
        self.rds.start_db_instance(DBInstanceIdentifier=CLUSTER)
        self.wait()

    def earliest_restorable(self) -> datetime | None:
        found = self.rds.describe_db_instance_automated_backups(DBInstanceIdentifier=CLUSTER)
        earliest: datetime | None = (
            found["DBInstanceAutomatedBackups"][0].get("RestoreWindow", {}).get("EarliestTime")
        )
        return earliest

    def shrinking_was_reported(self) -> bool:
        with contextlib.suppress(*UNANSWERED):
            if (earliest := self.earliest_restorable()) is not None:
                pages = self.rds.get_paginator("describe_events")
                found = pages.paginate(
                    SourceType="db-instance", SourceIdentifier=CLUSTER, Duration=DAY_MINUTES
                )
                return any(
                    f"{earliest:%Y-%m-%dT%H:%M:%S}" in text for text in found.search("Events[].Message")
                )
        return False


class InstanceClients(Clients):
    """Sessions on the instance's one endpoint, which leads to either of its servers."""

    whoami = f"SELECT '{CLUSTER}'"
    server = "current_setting('cluster_name')"


class InstanceRestore(Restore):
    """A restore to a new RDS instance."""

    def _restore_to(self, moment: datetime | None) -> None:
        when = {"RestoreTime": moment} if moment else {"UseLatestRestorableTime": True}
        with already(MADE):
            self._arena.rds.restore_db_instance_to_point_in_time(
                SourceDBInstanceIdentifier=CLUSTER, TargetDBInstanceIdentifier=self._name, **when
            )

    def _take_snapshot(self) -> None:
        with already(MADE):
            self._arena.rds.create_db_snapshot(DBInstanceIdentifier=CLUSTER, DBSnapshotIdentifier=self._name)

    def _snapshot_status(self) -> str:
        return str(
            self._arena.rds.describe_db_snapshots(DBSnapshotIdentifier=self._name)["DBSnapshots"][0]["Status"]
        )

    def _restore_snapshot(self) -> None:
        with already(MADE):
            self._arena.rds.restore_db_instance_from_db_snapshot(
                DBInstanceIdentifier=self._name, DBSnapshotIdentifier=self._name
            )

    def _add_instance(self) -> None:
        """The copy is one."""

    def _describe(self) -> tuple[str, str]:
        (made,) = self._arena.rds.describe_db_instances(DBInstanceIdentifier=self._name)["DBInstances"]
        return made["DBInstanceStatus"], made.get("Endpoint", {}).get("Address", "")

    def _delete(self) -> None:
        rds = self._arena.rds
        with already(GONE):
            rds.delete_db_snapshot(DBSnapshotIdentifier=self._name)
        with already(GONE):
            if self._describe()[0] != "deleting":
                rds.delete_db_instance(DBInstanceIdentifier=self._name, SkipFinalSnapshot=True)
            raise OSError("it is being deleted")
