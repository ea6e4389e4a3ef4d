"""What lesson 15 does to a cluster to see what an upgrade costs its clients.

A parcel depot scans parcels all night, while its cluster gets another engine version in one way or another.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.cluster import Document
from aurora_lab.course.scenarios.incidents import (
    CALM_TRIES,
    HEAD_START,
    PAUSE,
    PlainClient,
    Tries,
    WatchedCluster,
)
from aurora_lab.course.waiting import signs_of, wait_while
from aurora_lab.emulator.runtime.timeouts import StallTimeout

CHANGE_SECONDS = 110.0
"""How long nothing may move while the cluster is changed, and while `deployment` waits."""
REST_SECONDS = 20.0
"""The same for `deployment` in a status that only a recent change can end."""
PASSING = ("PROVISIONING", "SWITCHOVER_IN_PROGRESS", "DELETING")
"""The statuses of a blue/green deployment during a change."""
ENDS = ("INVALID_CONFIGURATION", "SWITCHOVER_COMPLETED", GONE := "gone")
"""The statuses in which it stays."""
DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
HALF_AN_HOUR = timedelta(minutes=30)
NIGHT = 8
"""The hour (UTC) of the maintenance window: midnight in Oregon, and in summer one in the morning (FACTS 16.17)."""
SCAN = "insert into scans (belt) values (%s)"
PARCELS = 60_000
BUSY = (11, 12, 12, 10, 8, 4, 3, 3, 2, 0, 0, 0, 0, 0, 0, 0, 0, 1, 3, 5, 6, 6, 7, 7)
"""Of a hundred parcels, how many come in each hour of Portland's day. One in 400 comes by day."""
TABLES = (
    """create table scans (id bigint generated always as identity primary key, belt text,
  at timestamptz default clock_timestamp(), version text default current_setting('server_version'))""",
    "create table routes (code text, city text)",
    "insert into routes select 'R' || n, 'city ' || mod(n, 30) from generate_series(1, 1500) n",
    "create table parcels (id int primary key, route text, size text, state text, at timestamptz)",
    """insert into parcels select n, 'R' || 1 + mod(n, 1500), (array['S', 'M', 'L'])[1 + mod(n / 7, 3)],
    case when mod(n, 50) = 0 then 'lost' else 'delivered' end,
    (date_trunc('day', now() at time zone 'America/Los_Angeles') - make_interval(days => 1 + mod(n / 100, 14),
      hours => - case when mod(n, 400) = 0 then 9 + mod(n / 400, 8) else (%s::int[])[1 + mod(n, 100)] end,
      secs => - mod(n * 37, 3600))) at time zone 'America/Los_Angeles'
  from generate_series(1, %s) n""",
    "create function count_parcels() returns bigint language sql as 'select count(*) from parcels'",
    "create function forget_scans() returns void language sql as 'truncate scans'",
    "create table nightly (job text primary key, call regproc)",
    "insert into nightly values ('count', 'count_parcels'), ('tidy up', 'forget_scans')",
    "analyze",
)
"""The depot's. `nightly` names functions by a type that keeps a cluster from a major upgrade (FACTS 16.7)."""
CUSTOMS = (
    "create table declarations (parcel int primary key, country text, cents int)",
    "insert into declarations select n, 'country ' || mod(n, 20), n from generate_series(1, 5000) n",
    "analyze",
)
"""For a second database, which is easily forgotten."""
LOGICAL = "rds.logical_replication"


class UpgradedCluster(WatchedCluster):
    """A cluster with a parcel depot on it, which is upgraded while the belts run."""

    def open_depot(self) -> None:
        """Create the depot's two databases with their parcels, unless they are there."""
        if self.ask("select to_regclass('nightly')") != [(None,)]:
            return
        # A maintenance window that doesn't open during the lesson, and a backup that disturbs nobody by day.
        night = datetime.now(UTC).replace(hour=NIGHT, minute=0) + timedelta(days=3)
        self._set_windows(night, backup=night - timedelta(hours=3))
        hours = [hour for hour, many in enumerate(BUSY) for _ in range(many)]
        for statement in TABLES:
            self.ask(statement, *((hours, PARCELS) if "%s" in statement else ()))
        self.ask("create database customs")
        for statement in CUSTOMS:
            self._execute("customs", statement)

    def scan(self, belt: str, change: Callable[[], object] | object) -> Tries:
        """Scan parcels on a belt, one after the other, while `change()` is made, and until all is available again.

        The scanner is a plain client: after an error it opens a new connection, and goes on with the next parcel.
        """
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        tries = Tries()
        if not callable(change):
            to_stdout(
                "The change must be a function. Leave out its parentheses, or write lambda: before the call."
            )
            return tries
        self.settle()
        host = self.about()["Endpoint"]
        client = PlainClient(
            lambda: psycopg.connect(host=host, autocommit=True, connect_timeout=5), SCAN, belt
        )
        begun, calm, patience = time.monotonic() + HEAD_START, 0, StallTimeout(REST_SECONDS)
        with ThreadPoolExecutor(1) as background:
            changing = background.submit(self._through, change)
            while calm < CALM_TRIES:
                error = client.try_once()
                tries.append((time.monotonic() - begun, error))
                calm = calm + 1 if changing.done() and not error else 0
                # The change gives up by itself. After that, the belt has to run again.
                if patience.expired((changing.done(), error, calm)) and changing.done():
                    break
                time.sleep(PAUSE)
        client.close()
        changing.result()  # an error of the change is the learner's to read
        return tries

    def open_window(self) -> None:
        """Have the maintenance window open now, wait until what has waited for it is done, and put it back."""
        cluster = self.about()
        was = {name: cluster[name] for name in ("PreferredMaintenanceWindow", "PreferredBackupWindow")}
        now = datetime.now(UTC)
        self._set_windows(now - timedelta(minutes=1), backup=now + timedelta(hours=12))
        pending = f"{self.name} is still waiting for its maintenance window."
        self._wait_while(lambda: pending if self.about().get("PendingModifiedValues") else "")
        self._rest()
        self.rds.modify_db_cluster(DBClusterIdentifier=self.name, **was)

    def allow_logical_replication(self) -> None:
        """Give the cluster a parameter group of its own with `rds.logical_replication` = 1, and reboot the writer."""
        major = self.about()["EngineVersion"].partition(".")[0]
        if not self._has_group():
            self.rds.create_db_cluster_parameter_group(
                DBClusterParameterGroupName=self._group,
                DBParameterGroupFamily=f"aurora-postgresql{major}",
                Description="For blue/green deployments",
            )
        wanted = {"ParameterName": LOGICAL, "ParameterValue": "1", "ApplyMethod": "pending-reboot"}
        self.rds.modify_db_cluster_parameter_group(
            DBClusterParameterGroupName=self._group, Parameters=[wanted]
        )
        self.rds.modify_db_cluster(DBClusterIdentifier=self.name, DBClusterParameterGroupName=self._group)
        self._rest()
        self.rds.reboot_db_instance(DBInstanceIdentifier=self.writer())

    def deployment(self, until: str = "") -> Document:
        """The cluster's blue/green deployment, as DescribeBlueGreenDeployments shows it; empty where there is none.

        With a status, as AVAILABLE, it waits for that; with `gone`, until there is none. Says what is being done.
        """
        said, patience = "", StallTimeout(CHANGE_SECONDS)
        while True:
            found = self._deployment()
            status = found.get("Status", GONE)
            if not until:
                return found
            if (says := _doing(found) or status) != said and (says != "PROVISIONING" or not said):
                said = says
                to_stdout(f"The deployment: {says}")
            if status == until:
                return found
            patience.seconds = CHANGE_SECONDS if status in PASSING else min(REST_SECONDS, CHANGE_SECONDS)
            if patience.expired(f"{status} {found.get('Tasks')}") or status in ENDS:
                longer = f'To wait longer: deployment = {self.name}.deployment("{until}")'
                to_stdout(f"It isn't {until}. {found.get('StatusDetails') or longer}")
                return found
            time.sleep(0.2)

    def close_depot(self) -> None:
        """End the blue/green deployment, and delete the cluster with all that upgrades have left behind."""
        if found := self._deployment():
            green = found["Status"] != "SWITCHOVER_COMPLETED" and "Target" in found
            self.rds.delete_blue_green_deployment(
                BlueGreenDeploymentIdentifier=found["BlueGreenDeploymentIdentifier"], DeleteTarget=green
            )
            self.deployment(GONE)
        clusters = [item["DBClusterIdentifier"] for item in self.rds.describe_db_clusters()["DBClusters"]]
        for name in clusters:
            if name.startswith((f"{self.name}-old", f"{self.name}-green")):
                type(self)(name, self._region, self._dns_ttl, self._fault).delete()
        self.delete()
        for item in self.rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]:
            if item["DBClusterSnapshotIdentifier"].startswith(f"preupgrade-{self.name}-"):
                self.rds.delete_db_cluster_snapshot(
                    DBClusterSnapshotIdentifier=item["DBClusterSnapshotIdentifier"]
                )
        if self._has_group():
            self.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=self._group)

    @property
    def _group(self) -> str:
        return f"{self.name}-logical"

    def _has_group(self) -> bool:
        there = self.rds.describe_db_cluster_parameter_groups()["DBClusterParameterGroups"]
        return self._group in {item["DBClusterParameterGroupName"] for item in there}

    def _through(self, change: Callable[[], object]) -> None:
        time.sleep(HEAD_START)
        change()
        self._rest()

    def _rest(self) -> None:
        """Wait until nothing is being done to the cluster, and say what is. Raises StillWaitingError."""
        self._wait_while(self._busy, said_after=0.0)

    def _busy(self) -> str:
        """What is being done to the cluster, one of its instances or its deployment, or ''."""
        states = {self.name: self.about()["Status"]}
        states |= {name: item["DBInstanceStatus"] for name, item in self.instances().items()}
        if self._deployment().get("Status") == "SWITCHOVER_IN_PROGRESS":
            return "The blue/green deployment is switching over."
        return next((f"{name} is {status}." for name, status in states.items() if status != "available"), "")

    def _wait_while(self, still: Callable[[], str], **how: float) -> None:
        """Raises StillWaitingError."""
        then = "Once `lab.map()` shows that the cluster is available, run this cell again."
        wait_while(still, CHANGE_SECONDS, signs_of(self.rds, self.name), then, **how)

    def _deployment(self) -> Document:
        mark = f":cluster:{self.name}"
        found = self.rds.describe_blue_green_deployments()["BlueGreenDeployments"]
        own = [
            item for item in found if any(item.get(side, "").endswith(mark) for side in ("Source", "Target"))
        ]
        return dict(own[0]) if own else {}

    def _set_windows(self, maintenance: datetime, backup: datetime) -> None:
        """Have the weekly and the daily window begin at these moments, for half an hour. They must not overlap."""
        end = maintenance + HALF_AN_HOUR
        self.rds.modify_db_cluster(
            DBClusterIdentifier=self.name,
            PreferredMaintenanceWindow=f"{_day(maintenance)}:{maintenance:%H:%M}-{_day(end)}:{end:%H:%M}",
            PreferredBackupWindow=f"{backup:%H:%M}-{backup + HALF_AN_HOUR:%H:%M}",
        )

    def _execute(self, database: str, statement: str) -> None:
        import psycopg  # noqa: PLC0415

        with psycopg.connect(host=self.about()["Endpoint"], dbname=database, autocommit=True) as session:
            session.execute(statement.encode())


def _doing(deployment: Document) -> str:
    """The task that is under way, by AWS's name, or ''."""
    tasks = deployment.get("Tasks", ()) if deployment.get("Status") == "PROVISIONING" else ()
    return next((str(item["Name"]) for item in tasks if item["Status"] == "IN_PROGRESS"), "")


def _day(moment: datetime) -> str:
    return DAYS[moment.weekday()]
