"""`lab.cluster("shop")`: what lessons do to a cluster between two experiments, so that nobody has to read it there."""

from __future__ import annotations

import json
import os
import time
from collections import defaultdict
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import cached_property, partial
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.errands import CREATE_SECONDS, wait_until_available
from aurora_lab.course.waiting import insist, left_after, signs_of, wait_while
from aurora_lab.emulator.runtime.timeouts import StallTimeout

# What `lab.cluster(...)` does for a cluster in a global database: wait until it follows, and take it out again.

Document = dict[str, Any]

SECONDS = 60.0
"""How long nothing may move in a switchover, or while an old primary is rebuilt: that takes seconds as a rule."""


def settle(rds: Any, cluster: Document) -> bool:
    """Wait until the cluster follows its global database, and no writer is being moved. False where it is in none.

    Raises StillWaitingError.
    """
    if _world(rds, cluster) is None:
        return False
    name = cluster["DBClusterIdentifier"]

    def unsettled() -> str:
        world = _world(rds, cluster)
        if world is None:
            return ""
        if world["Status"] != "available":
            doing = world["Status"].replace("-", " ")
            return f"The global database {world['GlobalClusterIdentifier']} is still {doing}."
        mine = next(item for item in world["GlobalClusterMembers"] if _is(item, cluster))
        following = mine["SynchronizationStatus"] == "connected"
        return "" if following else f"{name} isn't following its global database yet."

    then = "If the writer's Region is down, waiting won't help: fail over first. If not, run this again."
    wait_while(unsettled, SECONDS, signs_of(rds, name), then)
    return True


def leave(rds: Any, cluster: Document) -> None:
    """Take the cluster out of its global database, which goes with its last member.

    The one that writes can only leave last, so it sends the others away first. Raises StillWaitingError.
    """
    world = _world(rds, cluster)
    if world is None:
        return
    members = sorted(world["GlobalClusterMembers"], key=lambda item: item["IsWriter"])
    name = {"GlobalClusterIdentifier": world["GlobalClusterIdentifier"]}
    leaving = members if _is(members[-1], cluster) else [item for item in members if _is(item, cluster)]
    for item in leaving:
        rds.remove_from_global_cluster(**name, DbClusterIdentifier=item["DBClusterArn"])
        wait_while(partial(_leaving, rds, item), SECONDS)
    if leaving == members:
        rds.delete_global_cluster(**name)


def let_writers_arrive(region: str) -> None:
    """Wait until no global database is being changed: if a Region goes down in the middle, no other can take over."""
    states: list[str] = []

    def changing() -> str:
        for world in _shown(region, "describe_global_clusters")["GlobalClusters"]:
            states[:] = [world["Status"]]
            for member in world["GlobalClusterMembers"]:
                *_, there, _, _, name = member["DBClusterArn"].split(":")
                own = [{"Name": "db-cluster-id", "Values": [name]}]
                found = _shown(there, "describe_db_instances", Filters=own)["DBInstances"]
                states.extend(item["DBInstanceStatus"] for item in found)
            if set(states) != {"available"}:
                name = world["GlobalClusterIdentifier"]
                return f"The global database {name} is still being changed. After that, {region} goes down."
        return ""

    left_after(changing, SECONDS, lambda: str(states))


def _shown(region: str, call: str, **what: Any) -> Document:
    """What a Region answers. One that doesn't, since it's down already, has nothing to show."""
    import boto3  # type: ignore[import-untyped]  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it
    from botocore.exceptions import BotoCoreError, ClientError  # noqa: PLC0415

    try:
        return dict(getattr(boto3.client("rds", region_name=region), call)(**what))
    except (BotoCoreError, ClientError):
        return defaultdict(list)


def _is(member: Document, cluster: Document) -> bool:
    return bool(member["DBClusterArn"] == cluster["DBClusterArn"])


def _leaving(rds: Any, cluster: Document) -> str:
    return f"{cluster['DBClusterArn']} is still leaving its global database." if _world(rds, cluster) else ""


def _world(rds: Any, cluster: Document) -> Document | None:
    """The global database that a cluster is in."""
    found: list[Document] = rds.describe_global_clusters()["GlobalClusters"]
    return next(
        (world for world in found if any(_is(item, cluster) for item in world["GlobalClusterMembers"])), None
    )


SIZE, SERVERLESS, MYSQL = "db.t4g.medium", "db.serverless", "aurora-mysql"
ASK_SECONDS = 15.0
"""How long `ask` tries to reach a writer while nothing moves: longer than a failover takes."""
NOT_NOW = (
    "is not accepting connections",
    "no instance is behind",
    "session is read-only",
    "starting up",
    "closed",
)
"""Errors from an endpoint that leads to a dead instance, or to a former writer."""
RESTING = ("stopped", "inaccessible-encryption-credentials-recoverable")
"""Statuses in which a cluster stays until somebody starts it."""
REST_SECONDS = 5.0
"""How long `becomes` waits in such a status, for a change that has just begun."""
STATUS_SECONDS = 60.0
"""How long `becomes` waits while nothing moves: nobody should sit before a silent cell for longer."""
VALUE_MINUTES = 15.0
"""Lab minutes in which CloudWatch has surely got another value of a metric: the slowest come every five."""


class LabCluster:
    """A DB cluster by its name. Each method is a few calls of boto3 and psycopg, as you would write them yourself."""

    def __init__(self, name: str, region: str | None, dns_ttl: Callable[[], float]) -> None:
        self.name = name
        self._region = region
        self._dns_ttl = dns_ttl

    def __repr__(self) -> str:
        return (
            f"The cluster {self.name}. .add('{self.name}-2', 'us-west-2b') makes an instance, .remove('{self.name}-2') "
            "deletes one, .settle() waits until all are available, .instances() lists them by name, .writer() is the "
            "name of the one that writes, .ask('select 1') asks it, .becomes('stopped') waits for a status, "
            ".metric('VolumeBytesUsed') waits for CloudWatch, .delete() deletes the cluster with its instances."
        )

    @cached_property
    def rds(self) -> Any:
        """The RDS client of the cluster's Region."""
        return self._client("rds")

    def about(self) -> Document:
        """The cluster, as DescribeDBClusters shows it."""
        found: Document = self.rds.describe_db_clusters(DBClusterIdentifier=self.name)["DBClusters"][0]
        return found

    def instances(self) -> dict[str, Document]:
        """Its instances by name, as DescribeDBInstances shows them."""
        found = self.rds.describe_db_instances(Filters=self._own)["DBInstances"]
        return {item["DBInstanceIdentifier"]: item for item in found}

    def writer(self) -> str:
        """The name of the instance that writes."""
        members = self.about()["DBClusterMembers"]
        return next((item["DBInstanceIdentifier"] for item in members if item["IsClusterWriter"]), "nobody")

    def create(self, **more: Any) -> None:
        """Make the cluster with CreateDBCluster for `$PGUSER`, `$PGPASSWORD` and `$PGDATABASE`, and wait.

        `more` goes to the call. One that is there already stays as it is.
        """
        if not self.rds.describe_db_clusters(Filters=self._own)["DBClusters"]:
            login = {
                "MasterUsername": "PGUSER",
                "MasterUserPassword": "PGPASSWORD",
                "DatabaseName": "PGDATABASE",
            }
            self.rds.create_db_cluster(
                DBClusterIdentifier=self.name,
                Engine="aurora-postgresql",
                **{name: os.environ[variable] for name, variable in login.items()},
                **more,
            )
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)

    def add(
        self, name: str = "", zone: str = "", *, size: str = SIZE, tier: int | None = None, wait: bool = True
    ) -> None:
        """Make an instance with CreateDBInstance, and wait until it is available. Without a name: NAME-1."""
        more: Document = {"AvailabilityZone": zone} if zone else {}
        if tier is not None:
            more["PromotionTier"] = tier
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        self.rds.create_db_instance(
            DBInstanceIdentifier=name or f"{self.name}-1",
            DBClusterIdentifier=self.name,
            DBInstanceClass=size,
            Engine=self.about()["Engine"],
            **more,
        )
        if wait:
            wait_until_available(self.rds, name or f"{self.name}-1")

    def remove(self, *names: str) -> None:
        """Delete instances with DeleteDBInstance, one after the other, and wait until they are gone."""
        for name in names:
            wait_until_available(self.rds, name)
            self.rds.delete_db_instance(DBInstanceIdentifier=name)
            self.rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)

    def settle(self) -> None:
        """Wait until the cluster and all its instances are available, and its endpoint leads to the writer.

        In a global database, also until the cluster follows.
        """
        cluster = self.about()
        in_a_global_database = settle(self.rds, cluster)
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        if instances := self.instances():
            self.rds.get_waiter("db_instance_available").wait(Filters=self._own)
        if in_a_global_database or cluster["Engine"] == MYSQL:
            time.sleep(self._dns_ttl())  # its endpoint may just have moved
        elif instances and SERVERLESS not in {item["DBInstanceClass"] for item in instances.values()}:
            self._reach_writer()  # A connection would wake a serverless instance.

    def _reach_writer(self) -> None:
        """Connect to the cluster endpoint until it works, or is refused for a reason that will stay.

        An instance that has just died is shown as available until somebody notices, and the name may lead to it for as
        long as DNS keeps the answer.
        """
        import psycopg  # noqa: PLC0415

        host = self.about()["Endpoint"]

        def unreached() -> str:
            try:
                psycopg.connect(host=host, target_session_attrs="primary").close()
            except psycopg.OperationalError as error:
                if any(words in str(error) for words in NOT_NOW):
                    return f"{self.name} has no writer yet that can be reached."
            return ""

        left_after(unreached, ASK_SECONDS, signs_of(self.rds, self.name))

    def becomes(self, status: str) -> str:
        """Wait until the cluster's status begins with this, or nothing moves for a minute. Returns the status."""
        now = self.about()["Status"]
        to_stdout(f"{self.name} is {now}. Waiting until it's {status} ...")
        resting = StallTimeout(REST_SECONDS)

        def still() -> str:
            nonlocal now
            now = self.about()["Status"]
            stays = resting.expired(now) and now in RESTING
            return "" if now.startswith(status) or stays else f"{self.name} is {now}."

        left_after(still, STATUS_SECONDS, signs_of(self.rds, self.name))
        if now.startswith(status):
            to_stdout(f"{self.name} is {now}.")
        elif now in RESTING:
            to_stdout(f"{self.name} is {now}, and stays so until you start it: rds.start_db_cluster(...)")
        else:
            to_stdout(f"{self.name} is still {now}. To wait longer, run this again.")
        return str(now)

    def metric(self, name: str, since: datetime | None = None) -> list[float]:
        """Wait until CloudWatch gets the next value of a metric; all its values since a moment, or since now.

        Raises StillWaitingError.
        """
        cloudwatch = self._client("cloudwatch")
        since = since or datetime.now(UTC)
        known: int | None = None
        points: list[Document] = []

        def none_new() -> str:
            nonlocal known, points
            points = cloudwatch.get_metric_statistics(
                Namespace="AWS/RDS",
                MetricName=name,
                Dimensions=[{"Name": "DBClusterIdentifier", "Value": self.name}],
                StartTime=since,
                EndTime=datetime.now(UTC) + timedelta(seconds=3),
                Period=1,
                Statistics=["Maximum"],
            )["Datapoints"]
            known = len(points) if known is None else known
            return "" if len(points) > known else f"CloudWatch has no new {name} for {self.name} yet."

        wait_while(none_new, VALUE_MINUTES * self._minute)
        return [item["Maximum"] for item in sorted(points, key=lambda item: item["Timestamp"])]

    def fail_over(self, to: str) -> None:
        """Make this instance the writer with FailoverDBCluster, unless it is, and wait until all are available."""
        self.settle()
        if self.writer() != to:
            self.rds.failover_db_cluster(DBClusterIdentifier=self.name, TargetDBInstanceIdentifier=to)
            self.settle()

    def delete(self, **how: Any) -> None:
        """Delete the cluster with its instances, if it is there. `how` goes to DeleteDBCluster.

        In a global database, it leaves that first; if it is the one that writes, the others leave, too. An upgrade is
        waited for. Raises StillWaitingError; then it can be called again.
        """
        found = self.rds.describe_db_clusters(Filters=self._own)["DBClusters"]
        if not found:
            return
        if settle(self.rds, found[0]):
            leave(self.rds, found[0])
            self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        signs = signs_of(self.rds, self.name)
        upgrading = f"{self.name} is being upgraded. It's deleted as soon as that's done."
        wait_while(lambda: upgrading if self._status() == "upgrading" else "", CREATE_SECONDS, signs)
        instances, writer = self.instances(), self.writer()
        # The writer last: nobody has to take over from it.
        for name in sorted(instances, key=lambda name: name == writer):
            if instances[name]["DBInstanceStatus"] != "deleting":
                self.rds.delete_db_instance(DBInstanceIdentifier=name)
            wait_while(partial(self._being_deleted, name), CREATE_SECONDS, signs)
        if self._status() not in ("", "deleting"):
            self.rds.delete_db_cluster(DBClusterIdentifier=self.name, **(how or {"SkipFinalSnapshot": True}))
        wait_while(self._being_deleted, CREATE_SECONDS, signs)

    def _being_deleted(self, instance: str = "") -> str:
        """What there is to say while an instance is, or the cluster."""
        there = instance in self.instances() if instance else self._status()
        return f"{instance or self.name} is still being deleted." if there else ""

    def _status(self) -> str:
        """The cluster's status; empty if it's gone."""
        found = self.rds.describe_db_clusters(Filters=self._own)["DBClusters"]
        return str(found[0]["Status"]) if found else ""

    def ask(self, query: str, *values: Any) -> list[tuple[Any, ...]] | None:
        """The rows of a query to the writer, as `$PGUSER`; None where it has none.

        While no writer answers, it tries again, until nothing has moved for 15 seconds. (In a green cluster, the writer
        takes no writes.)
        """
        cluster = self.about()
        writer = {"host": cluster["Endpoint"], "target_session_attrs": "primary"}
        # Without an instance, nobody will ever answer; nor does MySQL answer a driver for PostgreSQL.
        will_answer = cluster["DBClusterMembers"] and cluster["Engine"] != MYSQL
        seconds = ASK_SECONDS if will_answer else 0.0
        signs = signs_of(self.rds, self.name)
        return insist(lambda: {**writer, **self._managed(cluster)}, query, values, seconds, signs)

    def _managed(self, cluster: Document) -> dict[str, Any]:
        """The current password, if RDS manages that of `$PGUSER`; otherwise nothing, since `$PGPASSWORD` is right."""
        if "MasterUserSecret" not in cluster or cluster["MasterUsername"] != os.environ.get("PGUSER"):
            return {}
        found = self._client("secretsmanager").get_secret_value(
            SecretId=cluster["MasterUserSecret"]["SecretArn"]
        )
        return {"password": json.loads(found["SecretString"])["password"]}

    def _client(self, service: str) -> Any:
        import boto3  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        return boto3.client(service, region_name=self._region)

    @property
    def _minute(self) -> float:
        """Real seconds of a minute on AWS: a DNS answer is good for five seconds there."""
        return 12 * self._dns_ttl()

    @property
    def _own(self) -> list[Document]:
        return [{"Name": "db-cluster-id", "Values": [self.name]}]
