"""Lesson 15's scenario: measures the downtime that an upgrade causes for clients.

A parcel depot scans parcels all night, while its cluster is upgraded in place or by a blue/green deployment.
"""

import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from threading import Event

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios import attempts_plot
from aurora_lab.course.scenarios.attempts import (
    ATTEMPT_PAUSE_SECONDS,
    INCIDENT_DELAY_SECONDS,
    RECOVERED_ATTEMPTS,
    Attempts,
    ReconnectingClient,
)
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.waiting import wait_while

CHANGE_SECONDS = 110.0
"""Stall timeout for a change to the cluster or to its blue/green deployment."""
SHORT_STALL_SECONDS = 20.0
"""Stall timeout while no change is in progress. It only allows for a change that was just requested."""
TRANSITIONAL_STATUSES = ("PROVISIONING", "SWITCHOVER_IN_PROGRESS", "DELETING")
"""The statuses of a blue/green deployment during a change."""
FINAL_STATUSES = ("INVALID_CONFIGURATION", "SWITCHOVER_COMPLETED", GONE := "gone")
"""The statuses that a blue/green deployment never leaves."""
KNOWN_STATUSES = (
    "AVAILABLE",
    "INVALID_CONFIGURATION",
    "SWITCHOVER_COMPLETED",
    "SWITCHOVER_FAILED",
    *TRANSITIONAL_STATUSES,
)
DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
WINDOW_LENGTH = timedelta(minutes=30)
MAINTENANCE_HOUR_UTC = 8
"""Midnight in Oregon, or one in the morning in summer (FACTS 16.17)."""
INSERT_SCAN_SQL = "insert into scans (belt) values (%s)"
PARCELS = 60_000
PARCEL_PERCENT_BY_HOUR = (11, 12, 12, 10, 8, 4, 3, 3, 2, 0, 0, 0, 0, 0, 0, 0, 0, 1, 3, 5, 6, 6, 7, 7)
"""The share of parcels in each hour of the day in Portland. In addition, one parcel in 400 is moved to the daytime
hours whose share is 0.
"""
DEPOT_SCHEMA_SQL = (
    """create table scans (id bigint generated always as identity primary key, belt text,
  at timestamptz default clock_timestamp(), version text default current_setting('server_version'))""",
    "create extension citext",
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
"""The table `nightly` has a `regproc` column, which blocks a major upgrade (FACTS 16.7). The extension `citext` has a
newer version in PostgreSQL 18, which the upgrade doesn't install (FACTS 16.9).
"""
CUSTOMS_SCHEMA_SQL = (
    "create table declarations (parcel int primary key, country text, cents int)",
    "insert into declarations select n, 'country ' || mod(n, 20), n from generate_series(1, 5000) n",
    "analyze",
)
"""The schema of a second database, which is easy to overlook during an upgrade."""


class ParcelDepotScenario(Scenario):
    """A parcel depot that keeps working while its cluster is upgraded."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self._outages: dict[str, Attempts] = {}

    def set_up(self) -> None:
        """Create and fill the depot's two databases, unless they exist."""
        if self.cluster.query("select to_regclass('nightly')") != [(None,)]:
            return
        # The maintenance window must not open during the lesson, and the backup must not run during the day.
        night = datetime.now(UTC).replace(hour=MAINTENANCE_HOUR_UTC, minute=0) + timedelta(days=3)
        self._set_windows(night, backup=night - timedelta(hours=3))
        hours = [hour for hour, percent in enumerate(PARCEL_PERCENT_BY_HOUR) for _ in range(percent)]
        for statement in DEPOT_SCHEMA_SQL:
            self.cluster.query(statement, *((hours, PARCELS) if "%s" in statement else ()))
        self.cluster.query("create database customs")
        for statement in CUSTOMS_SCHEMA_SQL:
            with self._connect(dbname="customs") as session:
                session.execute(statement.encode())

    @contextmanager
    def measure(self, label: str, cluster: LabCluster | None = None) -> Iterator[Attempts]:
        """Keep a client writing during a `with` block, and until everything is available again. Print its downtime.

        The client writes to `cluster`, by default the depot's, and reconnects after each error.
        """
        scenario = self if cluster is None else ParcelDepotScenario(cluster)
        with scenario._scan_parcels(label) as attempts:
            yield attempts
        failed = sum(bool(error) for _, error in attempts)
        if failed:
            # A second run of an upgrade changes nothing, and must not replace the first one in the plot.
            self._outages[label] = attempts
            print_line(
                f"Downtime: {attempts.downtime:.1f} s. {failed} of {len(attempts)} attempts to write failed."
            )
        else:
            print_line(f"No downtime: all {len(attempts)} attempts to write succeeded.")

    def plot_downtime(self) -> None:
        """Plot a timeline for each label of `measure` that had downtime."""
        if self._outages:
            attempts_plot.plot_attempts(self._outages, event="the request")
        else:
            print_line("No downtime has been measured yet, so there is nothing to plot.")

    def run_maintenance_window(self) -> None:
        """Move the maintenance window to now, wait until pending changes are applied, and move it back."""
        cluster = self.cluster.describe()
        original_windows = {
            name: cluster[name] for name in ("PreferredMaintenanceWindow", "PreferredBackupWindow")
        }
        now = datetime.now(UTC)
        self._set_windows(now - timedelta(minutes=1), backup=now + timedelta(hours=12))
        pending = f"{self.cluster.name} is still waiting for its maintenance window."
        self._wait_while(lambda: pending if self.cluster.describe().get("PendingModifiedValues") else "")
        self._wait_until_stable()
        self.cluster.rds.modify_db_cluster(DBClusterIdentifier=self.cluster.name, **original_windows)

    def wait_for_deployment(self, status: str) -> Document:
        """Poll DescribeBlueGreenDeployments until the cluster's deployment has this status, and return the deployment.

        The status "deleted" waits until there is no deployment. Raise ValueError for a status that doesn't exist.
        """
        if status not in (*KNOWN_STATUSES, "deleted", GONE):
            raise ValueError(
                f"A deployment has no status {status!r}. Use {', '.join(KNOWN_STATUSES)} or deleted."
            )
        return self.describe_deployment(GONE if status == "deleted" else status)

    def describe_deployment(self, until: str = "") -> Document:
        """Return the cluster's entry in DescribeBlueGreenDeployments, or `{}` if it has no deployment.

        With `until`, wait for that status (such as AVAILABLE) and print the progress. `gone` waits for the deletion.
        """
        reported = ""
        timeout = StallTimeout(CHANGE_SECONDS)
        while True:
            deployment = self._find_deployment()
            status = deployment.get("Status", GONE)
            if not until:
                return deployment
            if (activity := _current_task(deployment) or status) != reported and (
                activity != "PROVISIONING" or not reported
            ):
                reported = activity
                print_line(f"Deployment: {'deleted' if activity == GONE else activity}")
            if status == until:
                return deployment
            timeout.seconds = (
                CHANGE_SECONDS
                if status in TRANSITIONAL_STATUSES
                else min(SHORT_STALL_SECONDS, CHANGE_SECONDS)
            )
            if timeout.expired(f"{status} {deployment.get('Tasks')}") or status in FINAL_STATUSES:
                advice = f'To wait longer: deployment = scanners.wait_for_deployment("{until}")'
                details = deployment.get("StatusDetails") or advice
                print_line(f"The deployment isn't {until}. {details[0].upper()}{details[1:]}")
                return deployment
            time.sleep(0.2)

    def tear_down(self) -> None:
        """Delete the blue/green deployment, the cluster, and everything that upgrades have left behind."""
        if deployment := self._find_deployment():
            has_green_cluster = deployment["Status"] != "SWITCHOVER_COMPLETED" and "Target" in deployment
            self.cluster.rds.delete_blue_green_deployment(
                BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"],
                DeleteTarget=has_green_cluster,
            )
            self.describe_deployment(GONE)
        clusters = [
            item["DBClusterIdentifier"] for item in self.cluster.rds.describe_db_clusters()["DBClusters"]
        ]
        # Match only the names that a deployment generates. The learner's own clusters may have the same prefix.
        lessons_name = re.compile(rf"{self.cluster.name}(-old\d+|-green-[a-z0-9]{{6}})?")
        for name in clusters:
            if name != self.cluster.name and lessons_name.fullmatch(name):
                LabCluster(name, self.cluster.region, self.cluster.dns_ttl).delete()
        self.cluster.delete()
        snapshots = self.cluster.rds.describe_db_cluster_snapshots(SnapshotType="manual")
        for item in snapshots["DBClusterSnapshots"]:
            is_preupgrade = item["DBClusterSnapshotIdentifier"].startswith("preupgrade-")
            if is_preupgrade and lessons_name.fullmatch(item["DBClusterIdentifier"]):
                self.cluster.rds.delete_db_cluster_snapshot(
                    DBClusterSnapshotIdentifier=item["DBClusterSnapshotIdentifier"]
                )
        for name in self._list_parameter_groups():
            self.cluster.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=name)

    @property
    def _parameter_group_name(self) -> str:
        return f"{self.cluster.name}-logical"

    def _list_parameter_groups(self) -> list[str]:
        """Return the names of the cluster parameter groups that the lesson creates for this cluster."""
        groups = self.cluster.rds.describe_db_cluster_parameter_groups()["DBClusterParameterGroups"]
        names = (item["DBClusterParameterGroupName"] for item in groups)
        return [name for name in names if re.fullmatch(rf"{self._parameter_group_name}(-\d+)?", name)]

    @contextmanager
    def _scan_parcels(self, belt: str) -> Iterator[Attempts]:
        """Insert scans in a thread, from shortly before the block until the cluster has recovered from its change."""
        self.cluster.wait_until_available()
        client = ReconnectingClient(
            partial(self._connect, self._host, connect_timeout=5), INSERT_SCAN_SQL, belt
        )
        client.attempt_query()
        client.raise_if_misconfigured()
        attempts = Attempts()
        changed = Event()
        aborted = Event()
        change_at = time.monotonic() + INCIDENT_DELAY_SECONDS
        if client.last_error is None:
            attempts.append((-INCIDENT_DELAY_SECONDS, ""))

        def scan() -> None:
            successes = 0
            timeout = StallTimeout(SHORT_STALL_SECONDS)
            while successes < RECOVERED_ATTEMPTS and not aborted.wait(ATTEMPT_PAUSE_SECONDS):
                error = client.attempt_query()
                attempts.append((time.monotonic() - change_at, error))
                successes = successes + 1 if changed.is_set() and not error else 0
                # The change has its own timeout. This one limits how long the scanner may keep failing afterwards.
                if timeout.expired((changed.is_set(), error, successes)) and changed.is_set():
                    break

        with ThreadPoolExecutor(1) as executor:
            scanner = executor.submit(scan)
            try:
                time.sleep(INCIDENT_DELAY_SECONDS)
                yield attempts
                self._wait_until_stable()
                changed.set()
                scanner.result()
            finally:
                aborted.set()
                executor.shutdown()
                client.close()

    def _wait_until_stable(self) -> None:
        """Wait until no change to the cluster is in progress, printing each one. Raise StillWaitingError."""
        self._wait_while(self._describe_running_change, report_after=0.0)

    def _describe_running_change(self) -> str:
        """Describe the change in progress on the cluster, an instance or the deployment. Return "" if there is none."""
        statuses = {self.cluster.name: self.cluster.describe()["Status"]}
        statuses |= {name: item["DBInstanceStatus"] for name, item in self.cluster.instances().items()}
        if self._find_deployment().get("Status") == "SWITCHOVER_IN_PROGRESS":
            return "The blue/green deployment is switching over."
        return next(
            (f"{name} is {status}." for name, status in statuses.items() if status != "available"), ""
        )

    def _wait_while(self, pending_reason: Callable[[], str], **options: float) -> None:
        """Wait while `pending_reason()` returns a message. Raise StillWaitingError on a timeout."""
        advice = "Once `lab.map()` shows that the cluster is available, run this cell again."
        wait_while(
            pending_reason,
            CHANGE_SECONDS,
            self._progress_probe(),
            advice,
            **options,
        )

    def _find_deployment(self) -> Document:
        arn_suffix = f":cluster:{self.cluster.name}"
        deployments = self.cluster.rds.describe_blue_green_deployments()["BlueGreenDeployments"]
        matches = [
            item
            for item in deployments
            if any(item.get(side, "").endswith(arn_suffix) for side in ("Source", "Target"))
        ]
        return dict(matches[0]) if matches else {}

    def _set_windows(self, maintenance: datetime, backup: datetime) -> None:
        """Start the weekly maintenance window and the daily backup window at these times. They must not overlap."""
        end = maintenance + WINDOW_LENGTH
        self.cluster.rds.modify_db_cluster(
            DBClusterIdentifier=self.cluster.name,
            PreferredMaintenanceWindow=f"{_weekday_name(maintenance)}:{maintenance:%H:%M}-{_weekday_name(end)}:{end:%H:%M}",
            PreferredBackupWindow=f"{backup:%H:%M}-{backup + WINDOW_LENGTH:%H:%M}",
        )


def _current_task(deployment: Document) -> str:
    """Return AWS's name of the provisioning task in progress, or ""."""
    tasks = deployment.get("Tasks", ()) if deployment.get("Status") == "PROVISIONING" else ()
    return next((str(item["Name"]) for item in tasks if item["Status"] == "IN_PROGRESS"), "")


def _weekday_name(at: datetime) -> str:
    return DAYS[at.weekday()]
