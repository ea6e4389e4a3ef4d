"""`lab.cluster("shop")`: general cluster operations that lessons use between experiments."""

import json
import os
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import cached_property, partial
from typing import Any

import psycopg
from psycopg import sql

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.cards import Status
from aurora_lab.course.display.outage_advice import describe_lost_read_quorum
from aurora_lab.course.display.output import print_line
from aurora_lab.course.display.rows import Rows
from aurora_lab.course.scenarios.global_database import leave_global_database, wait_for_global_sync
from aurora_lab.course.scenarios.helpers import CREATE_SECONDS, delete_instance, wait_until_available
from aurora_lab.course.scenarios.shown_calls import create_client
from aurora_lab.course.scenarios.unreachable_hosts import STOPPED_STATUSES, failed_zones
from aurora_lab.course.scenarios.waiting import (
    StillWaitingError,
    cluster_filters,
    cluster_progress_probe,
    find_cluster,
    poll_while_pending,
    query_with_retry,
    wait_while,
)
from aurora_lab.emulator.client.client import region_status
from aurora_lab.emulator.client.metering import SERVERLESS_CLASS
from aurora_lab.testing.temporary_region import ConnectParams

DEFAULT_INSTANCE_CLASS = "db.t4g.medium"
GLOBAL_INSTANCE_CLASS = "db.r6g.large"
"""Replaces the default in a global database, which admits no T class."""

MYSQL_ENGINE = "aurora-mysql"
QUERY_RETRY_SECONDS = 15.0
"""Stall timeout for reaching the writer. It is longer than a failover takes."""
TRANSIENT_ERRORS = (
    "is not accepting connections",
    "no instance is behind",
    "server is in hot standby mode",
    "starting up",
    "closed",
)
"""Substrings of the errors from an endpoint that resolves to a dead instance or a former writer.

libpq reports no SQLSTATE for a failed connection, so the text is all there is.
"""
STOPPED_GRACE_SECONDS = 5.0
"""How long to wait in a stopped status, in case a change has just been requested."""
STATUS_SECONDS = 60.0
"""Stall timeout for a status change. A cell shouldn't stay silent for longer."""
METRIC_WAIT_MINUTES = 15.0
"""Lab minutes to wait for a metric's next value. The slowest metrics appear every five minutes."""


class LabCluster:
    """A DB cluster, identified by name. Each method is a few boto3 and psycopg calls that you could write yourself."""

    def __init__(
        self,
        name: str,
        region: str | None,
        dns_ttl: Callable[[], float],
        fault: Callable[..., object] | None = None,
    ) -> None:
        """`dns_ttl` and `fault` work as `lab.dns_ttl` and `lab.fault` do."""
        self.name = name
        """The cluster's identifier."""
        self.region = region
        """The cluster's AWS Region, or None for the default one."""
        self.dns_ttl = dns_ttl
        """The same function as `lab.dns_ttl`."""
        self._fault = fault

    def __repr__(self) -> str:
        return (
            f"The cluster {self.name}. .add_instance('{self.name}-2', 'us-west-2b') creates an instance, .instances() "
            "lists them, .writer() names the writer, .query('select 1') runs SQL on it, and .delete() deletes the "
            "cluster with its instances. help(...) lists all methods."
        )

    @cached_property
    def rds(self) -> Any:
        """The RDS client of the cluster's Region."""
        return self.client("rds")

    @cached_property
    def cloudwatch(self) -> Any:
        """The CloudWatch client of the cluster's Region."""
        return self.client("cloudwatch")

    def describe(self) -> Document:
        """Return the cluster's entry in DescribeDBClusters."""
        cluster: Document = self.rds.describe_db_clusters(DBClusterIdentifier=self.name)["DBClusters"][0]
        return cluster

    def instances(self) -> dict[str, Document]:
        """Return the DescribeDBInstances entries of the cluster's instances, by name."""
        instances = self.rds.describe_db_instances(Filters=self.filters)["DBInstances"]
        return {item["DBInstanceIdentifier"]: item for item in instances}

    def writer(self) -> str:
        """Return the name of the writer instance."""
        members = self.describe()["DBClusterMembers"]
        return next((item["DBInstanceIdentifier"] for item in members if item["IsClusterWriter"]), "nobody")

    def readers(self) -> dict[str, Document]:
        """Return the DescribeDBInstances entries of the available readers, by name."""
        writer = self.writer()
        instances = self.instances()
        return {
            name: instances[name]
            for name in sorted(instances)
            if name != writer and instances[name]["DBInstanceStatus"] == "available"
        }

    def events(self, name: str) -> list[tuple[datetime, str]]:
        """Return the time and message of each event of an instance, oldest first."""
        response = self.rds.describe_events(SourceIdentifier=name, SourceType="db-instance", Duration=24 * 60)
        return [(item["Date"], item["Message"]) for item in response["Events"]]

    def create(self, **params: Any) -> None:
        """Create the cluster with `$PGUSER`, `$PGPASSWORD` and `$PGDATABASE`, and wait until it is available.

        Keyword arguments are passed to CreateDBCluster. An existing cluster is left unchanged.
        """
        if not self._status():
            login = {
                "MasterUsername": "PGUSER",
                "MasterUserPassword": "PGPASSWORD",
                "DatabaseName": "PGDATABASE",
            }
            if is_express := params.get("WithExpressConfiguration"):
                del login["MasterUserPassword"], login["DatabaseName"]
            self.rds.create_db_cluster(
                DBClusterIdentifier=self.name,
                Engine="aurora-postgresql",
                **{name: os.environ[variable] for name, variable in login.items()},
                **params,
            )
            if is_express:
                self._create_express_database(os.environ["PGDATABASE"])
        self._wait_for_available_status()

    def _create_express_database(self, name: str) -> None:
        """Express configuration refuses DatabaseName (FACTS 13.28), so the database is created afterwards."""
        if name != "postgres":
            self.wait_until_available()
            cluster = self.describe()
            login = {"host": cluster["Endpoint"], **self._token_params(cluster), "dbname": "postgres"}
            statement = sql.as_string(t"CREATE DATABASE {name:i}")
            query_with_retry(lambda: login, statement, (), QUERY_RETRY_SECONDS)

    def add_instance(
        self,
        name: str = "",
        zone: str = "",
        *,
        size: str = DEFAULT_INSTANCE_CLASS,
        tier: int | None = None,
        wait: bool = True,
    ) -> None:
        """Add an instance with CreateDBInstance, and wait until it is available. The default name is CLUSTER-1."""
        name = name or f"{self.name}-1"
        params: Document = {"AvailabilityZone": zone} if zone else {}
        if tier is not None:
            params["PromotionTier"] = tier
        self._wait_for_available_status()
        cluster = self.describe()
        if size == DEFAULT_INSTANCE_CLASS and cluster.get("GlobalClusterIdentifier"):
            size = GLOBAL_INSTANCE_CLASS
        self.rds.create_db_instance(
            DBInstanceIdentifier=name,
            DBClusterIdentifier=self.name,
            DBInstanceClass=size,
            Engine=cluster["Engine"],
            **params,
        )
        if wait:
            wait_until_available(self.rds, name)

    def delete_instances(self, *names: str) -> None:
        """Delete instances one by one with DeleteDBInstance, and wait until they are gone."""
        for name in names:
            wait_until_available(self.rds, name)
            delete_instance(self.rds, name)

    def wait_until_available(self) -> None:
        """Wait until the cluster and its instances are available, and the cluster endpoint resolves to the writer.

        In a global database, also wait until the cluster is synchronized. Don't wait for instances whose AZ is down.
        """
        cluster = self.describe()
        if reason := describe_lost_read_quorum(Home(default_home()), self.name):
            raise StillWaitingError(reason)
        is_global = wait_for_global_sync(self.rds, cluster)
        self._wait_for_available_status()
        if instances := self.instances():
            self._wait_for_instances(instances)
        if is_global or cluster["Engine"] == MYSQL_ENGINE:
            time.sleep(self.dns_ttl())  # its endpoint may just have moved
        elif instances and SERVERLESS_CLASS not in {item["DBInstanceClass"] for item in instances.values()}:
            # This is skipped for serverless instances, because a connection would wake a paused one.
            self._wait_until_writer_reachable()

    def _wait_for_available_status(self) -> None:
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)

    def _wait_for_instances(self, instances: dict[str, Document]) -> None:
        waiter = self.rds.get_waiter("db_instance_available")
        pending = {name: item for name, item in instances.items() if item["DBInstanceStatus"] != "available"}
        if not (pending and (down := failed_zones(self.rds.meta.region_name, min(pending)))):
            waiter.wait(Filters=self.filters)
            return
        for name, instance in pending.items():
            if instance.get("AvailabilityZone") not in down:
                waiter.wait(DBInstanceIdentifier=name)

    def _wait_until_writer_reachable(self) -> None:
        """Connect to the cluster endpoint until that succeeds or fails with a permanent error.

        An instance that has just died is reported as available until the failure is detected, and the endpoint may
        resolve to it until the DNS TTL expires.
        """
        cluster = self.describe()
        role = "any" if cluster.get("ReplicationSourceIdentifier") else "primary"

        def pending_reason() -> str:
            try:
                psycopg.connect(host=cluster["Endpoint"], target_session_attrs=role).close()
            except psycopg.OperationalError as error:
                if any(fragment in str(error) for fragment in TRANSIENT_ERRORS):
                    return f"{self.name} has no reachable writer yet."
            return ""

        poll_while_pending(pending_reason, QUERY_RETRY_SECONDS, cluster_progress_probe(self.rds, self.name))

    def wait_for_status(self, status: str) -> str:
        """Wait until the cluster's status starts with `status`, and return the last status seen.

        Give up after a minute without progress.
        """
        current = self.describe()["Status"]
        print_line(f"{self.name} is {current}. Waiting until it's {status} ...")
        stopped_timeout = StallTimeout(STOPPED_GRACE_SECONDS)

        def pending_reason() -> str:
            nonlocal current
            current = self.describe()["Status"]
            stays_stopped = stopped_timeout.expired(current) and current in STOPPED_STATUSES
            return "" if current.startswith(status) or stays_stopped else f"{self.name} is {current}."

        poll_while_pending(pending_reason, STATUS_SECONDS, cluster_progress_probe(self.rds, self.name))
        if current.startswith(status):
            print_line(f"{self.name} is {current}.")
        elif current in STOPPED_STATUSES:
            print_line(
                f"{self.name} is {current}, and will stay that way until you start it: rds.start_db_cluster(...)"
            )
        else:
            print_line(f"{self.name} is still {current}. To wait longer, repeat this call in a new cell.")
        return str(current)

    def wait_for_metric(self, name: str, since: datetime | None = None) -> list[float]:
        """Wait for the next CloudWatch value of a metric, and return all values since `since` (by default, now).

        Raise StillWaitingError on a timeout.
        """
        self.describe()  # A deleted cluster has no metrics to wait for.
        since = since or datetime.now(UTC)
        initial_count: int | None = None
        points: list[Document] = []

        def pending_reason() -> str:
            nonlocal initial_count, points
            points = self.cloudwatch.get_metric_statistics(
                Namespace="AWS/RDS",
                MetricName=name,
                Dimensions=[{"Name": "DBClusterIdentifier", "Value": self.name}],
                StartTime=since,
                EndTime=datetime.now(UTC) + timedelta(seconds=3),
                Period=1,
                Statistics=["Maximum"],
            )["Datapoints"]
            initial_count = len(points) if initial_count is None else initial_count
            return "" if len(points) > initial_count else f"CloudWatch has no new {name} for {self.name} yet."

        wait_while(pending_reason, METRIC_WAIT_MINUTES * self.lab_minute_seconds)
        return [item["Maximum"] for item in sorted(points, key=lambda item: item["Timestamp"])]

    def fail_over(self, to: str) -> None:
        """Fail over to the instance `to`, unless it is already the writer.

        Call FailoverDBCluster, and wait until all instances are available.
        """
        self.wait_until_available()
        if self.writer() != to:
            self.rds.failover_db_cluster(DBClusterIdentifier=self.name, TargetDBInstanceIdentifier=to)
            self.wait_until_available()

    def kill_writer(self) -> None:
        """Kill the writer, as `lab.fault("instance", NAME)` does."""
        self.inject_fault("instance", self.writer())

    def inject_fault(self, *args: str) -> None:
        """Inject a fault with the arguments of `lab.fault`. Print a message only if that fails."""
        if self._fault is None:
            raise TypeError("Only a cluster from lab.cluster(...) can inject faults.")
        card = self._fault(*args)
        if getattr(card, "status", None) is Status.FAIL:
            print_line(str(card))

    def delete(self, **params: Any) -> None:
        """Delete the cluster and its instances, if it exists. Keyword arguments are passed to DeleteDBCluster.

        The cluster leaves its global database first. If it is the primary, the other members leave too. A running
        upgrade is allowed to finish. Raise StillWaitingError on a timeout; it is safe to call this again.
        """
        cluster = find_cluster(self.rds, self.name)
        if cluster is None:
            return
        if wait_for_global_sync(self.rds, cluster):
            leave_global_database(self.rds, cluster)
            self._wait_for_available_status()
        progress = cluster_progress_probe(self.rds, self.name)
        upgrading = f"{self.name} is being upgraded. It will be deleted as soon as the upgrade finishes."
        wait_while(lambda: upgrading if self._status() == "upgrading" else "", CREATE_SECONDS, progress)
        # A secondary reboots after it has left its global database, as when its primary was just deleted.
        wait_while(self._pending_reboot_reason, CREATE_SECONDS, progress)
        instances = self.instances()
        writer = self.writer()
        # Delete the writer last, to avoid a failover.
        for name in sorted(instances, key=lambda name: name == writer):
            if instances[name]["DBInstanceStatus"] != "deleting":
                self.rds.delete_db_instance(DBInstanceIdentifier=name)
            wait_while(partial(self._pending_deletion_reason, name), CREATE_SECONDS, progress)
        if self._status() not in ("", "deleting"):
            self.rds.delete_db_cluster(
                DBClusterIdentifier=self.name, **(params or {"SkipFinalSnapshot": True})
            )
        wait_while(self._pending_deletion_reason, CREATE_SECONDS, progress)

    def _pending_reboot_reason(self) -> str:
        names = [name for name, item in self.instances().items() if item["DBInstanceStatus"] == "rebooting"]
        return f"{names[0]} is still rebooting." if names else ""

    def _pending_deletion_reason(self, instance: str = "") -> str:
        """Return a message while the instance (by default, the cluster) still exists, and "" afterwards."""
        exists = instance in self.instances() if instance else self._status()
        return f"{instance or self.name} is still being deleted." if exists else ""

    def _status(self) -> str:
        """Return the cluster's status, or "" if it doesn't exist."""
        cluster = find_cluster(self.rds, self.name)
        return str(cluster["Status"]) if cluster else ""

    def query(self, query: str, *values: Any) -> Rows | None:
        """Run SQL on the writer as `$PGUSER`. Return the rows of its last statement, or None if that returns none.

        While the writer is unreachable, retry for up to 15 seconds without progress. The writer of a blue/green
        deployment's green cluster is read-only. If the master user has no password, as with express configuration, the
        query runs as that user, with a token.
        """
        cluster = self.describe()
        writer = {"host": cluster["Endpoint"], "target_session_attrs": "primary"}
        # Retrying is pointless on MySQL, which doesn't speak PostgreSQL's protocol.
        seconds = 0.0 if cluster["Engine"] == MYSQL_ENGINE else QUERY_RETRY_SECONDS
        progress = cluster_progress_probe(self.rds, self.name)
        login_params = self._token_params if self._master_uses_iam(cluster) else self.managed_password_params
        rows = query_with_retry(
            lambda: {**writer, **login_params(cluster)},
            query,
            values,
            seconds,
            progress,
            login_may_change=True,
        )
        return rows if rows.columns else None

    def _master_uses_iam(self, cluster: Document) -> bool:
        if cluster.get("InternetAccessGatewayEnabled"):
            return True
        if not cluster.get("IAMDatabaseAuthenticationEnabled"):
            return False
        # DescribeDBClusters doesn't report the master user's authentication type, so ask the region.
        home = Home(default_home())
        home.region = self.rds.meta.region_name
        return any(
            item["id"] == cluster["DBClusterIdentifier"] and item.get("master_uses_iam")
            for item in region_status(home)["clusters"]
        )

    def _token_params(self, cluster: Document) -> ConnectParams:
        user = cluster["MasterUsername"]
        port = cluster["Port"]
        token = self.rds.generate_db_auth_token(cluster["Endpoint"], port, user)
        params = {"user": user, "password": token, "port": port}
        # If `$PGUSER` is another user, `$PGDATABASE` belongs to another cluster.
        if os.environ.get("PGUSER") != user:
            params["dbname"] = cluster.get("DatabaseName", "postgres")
        return params

    def managed_password_params(self, cluster: Document) -> dict[str, Any]:
        """Return `{"password": …}` if RDS manages the password of `$PGUSER`.

        Otherwise return `{}`, so that `$PGPASSWORD` applies.
        """
        if "MasterUserSecret" not in cluster or cluster["MasterUsername"] != os.environ.get("PGUSER"):
            return {}
        secret = self.client("secretsmanager").get_secret_value(
            SecretId=cluster["MasterUserSecret"]["SecretArn"]
        )
        return {"password": json.loads(secret["SecretString"])["password"]}

    def client(self, service: str) -> Any:
        """Return a new boto3 client for the cluster's Region. In a notebook, it prints the calls that change things."""
        return create_client(service, self.region)

    @property
    def lab_minute_seconds(self) -> float:
        """The length of a lab minute in real seconds, derived from the DNS TTL of five lab seconds."""
        return 12 * self.dns_ttl()

    @property
    def filters(self) -> list[Document]:
        """The `Filters` parameter that limits a Describe call to this cluster."""
        return cluster_filters(self.name)
