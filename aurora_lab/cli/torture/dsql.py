"""An Aurora DSQL cluster under `aurora-lab torture`. It can't be stopped, so it is restored after its deletion."""

from __future__ import annotations

import contextlib
from datetime import datetime
from pathlib import Path
from typing import Any

from aurora_lab.cli.torture.clients import Clients
from aurora_lab.cli.torture.region import CLUSTER, UNANSWERED
from aurora_lab.cli.torture.restores import GONE, Restore, already
from aurora_lab.cli.torture.single_primary import RETENTION_DAYS, SinglePrimaryArena
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.dsql.documents import MASTER_USER, server_resource_id
from aurora_lab.emulator.runtime import processes
from aurora_lab.testing.own_region import aws
from aurora_lab.testing.pulse import Session


class DsqlArena(SinglePrimaryArena):
    """One server behind the region's relay."""

    engine = "dsql"
    faults = ("writer", "writer", "region", "machine", "power")
    stopped = "deleted"
    identifier = ""

    @property
    def dsql(self) -> Any:
        return aws(self.home, "dsql")

    def make(self) -> None:
        made = self.dsql.create_cluster(deletionProtectionEnabled=False, recoveryPeriodInDays=RETENTION_DAYS)
        self.identifier = made["identifier"]
        self.wait()

    @property
    def backup_folder(self) -> Path:
        return self.home.bucket / "dsql-backups" / server_resource_id(self.identifier)

    def status(self) -> dict[str, Any]:
        (shown,) = (item for item in client.region_status(self.home)["dsql"] if item["id"] == self.identifier)
        return {**shown, "instances": [{**shown, "id": CLUSTER}], "reader_endpoint": None, "volume": None}

    def roles(self) -> tuple[str, list[str]]:
        return CLUSTER, []

    def is_well(self) -> bool:
        with contextlib.suppress(client.RegionError):
            return self.status()["status"] == "ACTIVE" and bool(self.processes(CLUSTER))
        return False

    def server_ports(self) -> dict[str, int]:
        for _, data in list(processes.find_postmasters(self.home.data.resolve())):
            if data.name == server_resource_id(self.identifier) and (found := processes.read_pid_file(data)):
                return {CLUSTER: found.port}
        return {}

    def hit(self, kind: str, name: str, action: str) -> bool:  # noqa: ARG002 - its only fault of a server
        return self.kill_server(name)

    def connect(self, host: str = "", **options: Any) -> Any:
        token = self.dsql.generate_db_connect_admin_auth_token(host, self.info.region)
        return super().connect(host, user=MASTER_USER, password=token, **options)

    def stop_source(self) -> None:
        self.dsql.delete_cluster(identifier=self.identifier)

        def deleted() -> bool:
            with contextlib.suppress(*UNANSWERED):
                return bool(self.describe()["status"] == "DELETED")
            return False

        self.until(deleted, "the cluster is deleted")

    def start_source(self) -> None:
        self.make()

    def describe(self) -> dict[str, Any]:
        return dict(self.dsql.get_cluster(identifier=self.identifier, includeDeleted=True))

    def earliest_restorable(self) -> datetime | None:
        earliest: datetime | None = self.describe()["recoveryDetails"].get("earliestRecoverableTime")
        return earliest

    def latest_of_stopped(self) -> datetime:
        deleted: datetime = self.describe()["deletionTime"]
        return deleted


class DsqlClients(Clients):
    """Sessions through the relay, which offers neither PostgreSQL's settings nor its WAL functions."""

    whoami = f"SELECT '{CLUSTER}'"

    def _connect(self, host: str) -> Any:
        self.history.now()
        return contextlib.closing(self._arena.connect(host))

    def _write(self, host: str) -> Session:
        with self._connect(host) as connection:
            while True:
                number, newest = self.history.send()
                connection.execute(f"INSERT INTO {self._table} VALUES ({number})")
                self.history.acknowledge(number, CLUSTER, "1", newest)
                yield


class DsqlRestore(Restore):
    """A restore to a new DSQL cluster."""

    snapshots = False
    _arena: DsqlArena
    _identifier = ""

    def _restore_to(self, moment: datetime | None) -> None:
        assert moment is not None, "DSQL has no restore to the latest moment"
        # A timestamp would lose its fraction of a second on the way.
        target = {"timespec": {"seconds": int(moment.timestamp()), "nanoseconds": moment.microsecond * 1000}}
        made = self._arena.dsql.create_cluster(
            deletionProtectionEnabled=False,
            recoveryPeriodInDays=0,
            clientToken=self._name,
            source={"pointInTime": {"sourceClusterIdentifier": self._arena.identifier, "target": target}},
        )
        self._identifier = made["identifier"]

    def _add_instance(self) -> None:
        """DSQL has none."""

    def _describe(self) -> tuple[str, str]:
        made = self._arena.dsql.get_cluster(identifier=self._identifier)
        return made["status"].lower(), made["endpoint"]

    def _delete(self) -> None:
        with already(GONE):
            if self._describe()[0] != "deleting":
                self._arena.dsql.delete_cluster(identifier=self._identifier)
            raise OSError("it is being deleted")
