"""Lesson 20's scenario: a shop on RDS for PostgreSQL that keeps selling while it moves to Aurora."""

import os
import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from itertools import cycle, pairwise
from pathlib import Path
from time import monotonic, sleep
from typing import Any

import boto3  # type: ignore[import-untyped]
import psycopg
lazy from psycopg import Connection

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import WithoutTraceback, print_line
from aurora_lab.course.display.rows import Row
from aurora_lab.course.learner_files import is_lab_file, set_learners_file_aside
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.checkout import Checkout
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.helpers import (
    ZONES,
    delete_instance,
    describe_instance,
    wait_until_available,
)
from aurora_lab.course.scenarios.waiting import find_cluster, poll_while_pending, query_with_retry
from aurora_lab.course.views import plot_style

OLD_INSTANCE = "shop-old"
TRIAL_CLUSTER = "shop-trial"
NEW_GROUPS = "shop-aurora"
ALARM = "shop-old-in-use"
VPC_NAME = "shop"
VPC_RANGE = "10.20.0.0/16"
SUBNETS = {
    "net-1": ("10.20.101.0/24", ZONES[0]),
    "net-2": ("10.20.1.0/24", ZONES[0]),
    "net-3": ("10.20.102.0/24", ZONES[1]),
    "net-4": ("10.20.2.0/24", ZONES[1]),
    "net-5": ("10.20.103.0/24", ZONES[2]),
}
PRIVATE_SUBNETS = ("net-2", "net-4")
PAST_ORDERS = 400_000
"""Enough for a dump and restore to take clearly longer than a promotion."""
FIRST_PHONE_ORDER = 9_000_001
"""The forgotten client has its own range of numbers."""
QUERY_SECONDS = 30.0
FIRST_ORDER_SECONDS = 15.0
STEADY_SECONDS = 1.0
"""How long a measurement watches the shop before and after the move."""
ALARM_WAIT_MINUTES = 3
DUMP_FILE = Path("shop.dump")
DUMP_MARK = "The shop of the Aurora lab, lesson 20"
"""A comment on a table. A dump has it as plain text, which tells the lesson's dump from a learner's own."""
SCHEMA_SQL = f"""
    create role agency;
    grant agency to current_user;
    grant create on schema public to agency;
    set local role agency;
    create table products (id int primary key, name text not null, price numeric(6, 2) not null);
    comment on table products is '{DUMP_MARK}';
    insert into products values
        (1, 'tea', 4.5), (2, 'mug', 12), (3, 'teapot', 34), (4, 'kettle', 49), (5, 'tray', 19);
    create table orders (
        id int not null, product_id int not null, customer text not null, price numeric(6, 2) not null
    );
    insert into orders select n, p.id, left(md5((n / 3)::text), 12), p.price
        from generate_series(1, {PAST_ORDERS}) as n join products as p on p.id = 1 + mod(n, 5);
    alter table orders add primary key (id), add foreign key (product_id) references products;
    alter table orders add ordered_at timestamptz, alter ordered_at set default clock_timestamp();
    create index on orders using gin (to_tsvector('english', customer));
"""
"""As in real databases, much of a restore's time goes into rebuilding indexes."""
GIFT_CARDS = 100
_SELL_CARDS_SQL = f"""insert into gift_cards
    select md5(nextval('gift_card_numbers')::text), 25 from generate_series(1, {GIFT_CARDS})"""
REFILL_CARDS_SQL = f"""do $$ begin
    if (select relpersistence from pg_class where oid = to_regclass('gift_cards')) = 'u' then
        {_SELL_CARDS_SQL} where not exists (select from gift_cards);
    end if;
end $$"""
GIFT_CARDS_SQL = f"""
    drop table if exists gift_cards;
    set local role agency;
    create sequence if not exists gift_card_numbers;
    create unlogged table gift_cards (code text primary key, balance numeric(6, 2) not null);
    {_SELL_CARDS_SQL};
"""
SOURCE_METRICS = ("FreeStorageSpace", "OldestReplicationSlotLag", "TransactionLogsDiskUsage")
DROP_APP_ROLE_SQL = """do $$ begin
    if to_regrole('shop_app') is not null then
        revoke all on products, orders from shop_app;
        drop role shop_app;
    end if;
end $$"""
PHONE_ORDER_SQL = f"""
    insert into orders select greatest(max(id) + 1, {FIRST_PHONE_ORDER}), 3, 'phone', 34 from orders returning id
"""

RESUMED_EARLY = (
    "The shop resumed before the promotion had finished, when the replica still refuses orders. On AWS, that lasts "
    "for minutes. Reorder the steps, and run the cell again."
)

_checkout = Checkout()
"""One for the kernel. If a cell that runs twice started a second one, nothing could pause the first."""


class StepOrderError(WithoutTraceback, RuntimeError):
    """The steps of a cutover are in the wrong order. The message says what to do."""

    heading = "Wrong order"


@dataclass(frozen=True, slots=True)
class Move:
    """The times at which orders were confirmed around one move, in seconds."""

    confirmed_at: tuple[float, ...]

    @property
    def downtime_span(self) -> tuple[float, float]:
        return max(pairwise(self.confirmed_at), key=lambda span: span[1] - span[0])

    @property
    def downtime(self) -> float:
        start, end = self.downtime_span
        return end - start


@dataclass(frozen=True, slots=True)
class ShopClients:
    host: str
    login: dict[str, str]
    is_selling: bool
    has_forgotten_client: bool

    def __bool__(self) -> bool:
        return self.is_selling or self.has_forgotten_client


class ShopMoveScenario(Scenario):
    """The shop, its VPC and its RDS instance `shop-old`. `cluster` is the one that it moves to."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self.moves: dict[str, Move] = {}
        """The results of `measure`, by label."""
        self._forgotten_client: Connection[Any] | None = None

    def set_up(self, *, all_tables: bool = False) -> None:
        """Create the VPC, `shop-old` and its tables, unless they exist. Then start selling.

        `all_tables` adds the table that the preflight has to find.
        """
        _checkout.stop()
        if notice := set_learners_file_aside(DUMP_FILE, _is_lessons_dump):
            print_line(notice)
        rds = _silent_client("rds")
        if self._find_old_instance() is None:
            print_line(f"Creating the shop's VPC and {OLD_INSTANCE} ...")
            self._create_old_instance(rds)
        wait_until_available(rds, OLD_INSTANCE)
        if _query(self.old_host, "select to_regclass('orders')") == [(None,)]:
            print_line(f"Loading {PAST_ORDERS:,} past orders ...")
            _query(self.old_host, SCHEMA_SQL)
            _query(self.old_host, "vacuum analyze orders")
        elif not find_cluster(rds, TRIAL_CLUSTER):
            # The lesson starts over. The dump must not grant privileges to a role that the new cluster lacks.
            _query(self.old_host, DROP_APP_ROLE_SQL)
        if all_tables and self._find_new_cluster() is None:
            _query(self.old_host, GIFT_CARDS_SQL)
        _checkout.login = {}
        _checkout.next_order = 0
        self.resume(self._current_host())

    def set_up_subnets(self) -> dict[str, str]:
        """Create the subnets that the shop's VPC lacks. Return the IDs of all, by the names that the lesson uses."""
        vpc_id = self._vpc_ids()[0]
        existing = self._ec2.describe_subnets(Filters=[{"Name": "vpc-id", "Values": [vpc_id]}])["Subnets"]
        ids = {subnet["CidrBlock"]: subnet["SubnetId"] for subnet in existing}
        for block, zone in SUBNETS.values():
            if block not in ids:
                created = self._ec2.create_subnet(VpcId=vpc_id, AvailabilityZone=zone, CidrBlock=block)
                ids[block] = created["Subnet"]["SubnetId"]
        return {name: ids[block] for name, (block, _) in SUBNETS.items()}

    def describe_old_instance(self) -> dict[str, Any]:
        """Return the entry of `shop-old` in DescribeDBInstances."""
        return describe_instance(self.cluster.rds, OLD_INSTANCE)

    @property
    def old_host(self) -> str:
        """The endpoint of `shop-old`."""
        return str(self.describe_old_instance()["Endpoint"]["Address"])

    def pause(self) -> None:
        """Stop taking orders, and close the shop's connection."""
        _checkout.stop()
        print_line("The shop is paused.")

    def resume(self, host: str) -> None:
        """Take orders again, and store them at `host`. Wait for the first one."""
        if not isinstance(host, str) or ".rds." not in host:
            raise ValueError(f"resume needs an endpoint, such as old_host or new_host, but got {host!r}.")
        name = host.partition(".")[0]
        _checkout.stop()
        # The lab's promotion is so quick that the shop's retries would hide this mistake.
        if name == self.cluster.name and self.cluster.describe()["Status"] == "promoting":
            raise StepOrderError(RESUMED_EARLY)
        first_order = self._next_order()
        _checkout.start(host)

        def pending_reason() -> str:
            if _checkout.next_order > first_order or self._is_unpromoted_replica(name):
                return ""
            return f"{name} hasn't confirmed an order yet. {_checkout.last_error}"

        poll_while_pending(pending_reason, FIRST_ORDER_SECONDS)
        if _checkout.next_order > first_order:
            print_line(f"The shop is writing orders to {name}.")
        else:
            print_line(f"The shop can't write to {name}: {_checkout.last_error}")

    def print_source_metrics(self) -> None:
        """Wait for the next values of the metrics that show whether the replica fills the source's disk."""
        since = datetime.now(UTC)
        values: dict[str, float] = {}

        def pending_reason() -> str:
            for name in SOURCE_METRICS:
                for point in self.cluster.cloudwatch.get_metric_statistics(
                    Namespace="AWS/RDS",
                    MetricName=name,
                    Dimensions=[{"Name": "DBInstanceIdentifier", "Value": OLD_INSTANCE}],
                    StartTime=since,
                    EndTime=since + timedelta(hours=1),
                    Period=1,
                    Statistics=["Average"],
                )["Datapoints"]:
                    values[name] = point["Average"]
            return "" if len(values) == len(SOURCE_METRICS) else "CloudWatch has no new values yet."

        poll_while_pending(pending_reason, ALARM_WAIT_MINUTES * max(1.0, self.cluster.lab_minute_seconds))
        for name, value in values.items():
            print_line(f"{name:26} {max(0, value) / 1e6:10,.1f} MB")

    def check_step_order(self) -> None:
        """Raise an error unless this is the point in a cutover at which waiting for the replica protects orders."""
        # The lab's replica catches up so quickly that a wrong order would lose nothing, and look right.
        if self._has_promotion_started():
            raise StepOrderError(
                "The promotion has already started, so it's too late to wait for the replica. "
                "Reorder the steps, and run the cell again."
            )
        if _checkout.is_running:
            raise StepOrderError(
                "The shop is still taking orders, so the replica would fall behind again right after this wait. "
                "Reorder the steps, and run the cell again."
            )

    def check_promotion_started(self) -> None:
        """Raise an error if a wait for the promotion would never end, or comes too late."""
        if not self._has_promotion_started():
            raise StepOrderError(
                "There's no promotion to wait for yet. Reorder the steps, and run the cell again."
            )
        is_on_replica = _checkout.is_running and _checkout.host.partition(".")[0] == self.cluster.name
        if is_on_replica and self.cluster.describe()["Status"] == "promoting":
            _checkout.stop()
            raise StepOrderError(RESUMED_EARLY)

    def _has_promotion_started(self) -> bool:
        cluster = self.cluster.describe()
        return "ReplicationSourceIdentifier" not in cluster or cluster["Status"] == "promoting"

    def log_in_as(self, user: str, password: str) -> None:
        """Make the shop connect as another user."""
        _checkout.login = {"user": user, "password": password}
        self.resume(_checkout.host or self._current_host())

    def confirmed_orders(self) -> set[int]:
        """Return the numbers of the orders that the shop has confirmed to customers in this lesson."""
        return set(range(PAST_ORDERS + 1, self._next_order()))

    @contextmanager
    def measure(self, label: str) -> Iterator[None]:
        """Measure the downtime that the block causes: the longest time without a confirmed order."""
        if not _checkout.is_running:
            self.resume(_checkout.host or self._current_host())
        times = _checkout.confirmed_at = [monotonic()]
        try:
            sleep(STEADY_SECONDS)
            yield
            sleep(STEADY_SECONDS)
        finally:
            _checkout.confirmed_at = None
        if not _checkout.is_running or _checkout.last_error:
            print_line("The shop isn't taking orders, so its downtime hasn't ended.")
            return
        self.moves[label] = move = Move((*times, monotonic()))
        print_line(f"Downtime with {label}: {move.downtime:.1f} s")

    def restore_dump(self, host: str) -> None:
        """Dump the shop's database, and restore it at `host`, replacing its tables. Print both commands."""
        with tempfile.TemporaryDirectory() as folder:
            restore_options = ["--no-owner", "--clean", "--if-exists", "--single-transaction", "shop.dump"]
            for program, target, options in (
                ("pg_dump", self.old_host, ["--format=custom", "--file=shop.dump"]),
                ("pg_restore", host, [f"--dbname={os.environ['PGDATABASE']}", *restore_options]),
            ):
                print_line(f"→ {program} --host={target.partition('.')[0]}... {shlex.join(options)}")
                command = [program, f"--host={target}", *options]
                result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
                if result.returncode:
                    raise RuntimeError(result.stderr.strip())

    def plot_downtime(self) -> None:
        """Plot the confirmed orders around each measured move."""
        if not self.moves:
            print_line("There is nothing to plot yet. Run the cells with `shop.measure` first.")
            return
        figure, _ = plot_style.subplots(
            len(self.moves), height=1.0 + 1.6 * len(self.moves), sharex=True, sharey=True
        )
        styles = cycle([(plot_style.BAD, "--"), (plot_style.GOOD, "-")])
        for axes, (label, move), (color, line) in zip(figure.axes, self.moves.items(), styles, strict=False):
            start, _ = move.downtime_span
            seconds = [at - start for at in move.confirmed_at]
            axes.step(seconds, range(len(seconds)), where="post", color=color, linestyle=line)
            plot_style.mark_span(axes, 0.0, move.downtime, f"downtime: {move.downtime:.1f} s")
            axes.set(title=label.capitalize(), ylabel="orders confirmed")
        figure.axes[-1].set_xlabel("seconds since the shop was paused")
        plot_style.show(figure)

    def start_forgotten_client(self) -> int:
        """Store a phone order on `shop-old`, and stay connected. Return the order's number."""
        ((number,),) = self._connect_forgotten_client().execute(PHONE_ORDER_SQL.encode()).fetchall()
        print_line(f"Phone order {number} is confirmed.")
        return int(number)

    def wait_for_alarm(self, name: str) -> None:
        """Wait up to three lab minutes for an alarm to go off. Print its state and the reason."""
        cloudwatch = self.cluster.cloudwatch
        alarms: list[Document] = []

        def pending_reason() -> str:
            alarms[:] = cloudwatch.describe_alarms(AlarmNames=[name])["MetricAlarms"]
            return (
                f"{name} is {alarms[0]['StateValue']}."
                if alarms and alarms[0]["StateValue"] != "ALARM"
                else ""
            )

        poll_while_pending(pending_reason, ALARM_WAIT_MINUTES * max(1.0, self.cluster.lab_minute_seconds))
        for alarm in alarms:
            print_line(f"{name} is {alarm['StateValue']}. {alarm['StateReason']}")
        if not alarms:
            print_line(f"There is no alarm named {name}.")

    def delete_everything(self) -> None:
        """Stop the shop, and delete the lesson's databases, alarm and network, without final snapshots."""
        _checkout.stop()
        _checkout.host = ""
        _checkout.next_order = 0
        self._close_forgotten_client()
        rds = self.cluster.rds
        self.cluster.cloudwatch.delete_alarms(AlarmNames=[ALARM])
        for name in (TRIAL_CLUSTER, self.cluster.name):
            with suppress(rds.exceptions.DBClusterNotFoundFault):
                if rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]["DeletionProtection"]:
                    rds.modify_db_cluster(
                        DBClusterIdentifier=name, DeletionProtection=False, ApplyImmediately=True
                    )
            LabCluster(name, self.cluster.region, self.cluster.dns_ttl).delete()
        if (old := self._find_old_instance()) is not None:
            if old["DeletionProtection"]:
                rds.modify_db_instance(
                    DBInstanceIdentifier=OLD_INSTANCE, DeletionProtection=False, ApplyImmediately=True
                )
            delete_instance(rds, OLD_INSTANCE, SkipFinalSnapshot=True)
        self._delete_network()
        if is_lab_file(DUMP_FILE, _is_lessons_dump):
            DUMP_FILE.unlink()
        print_line("The databases, the alarm, the VPC and the lesson's dump are deleted.")

    _workload_tables = ("orders",)

    def _describe_clients(self) -> ShopClients:
        is_connected = self._forgotten_client is not None and not self._forgotten_client.closed
        return ShopClients(_checkout.host, _checkout.login, _checkout.is_running, is_connected)

    def _before_rollback(self) -> None:
        _checkout.stop()
        self._close_forgotten_client()

    def _after_rollback(self, clients: ShopClients | None) -> None:
        _checkout.next_order = 0
        if (self._find_old_instance() or {}).get("DBInstanceStatus") == "available":
            # To PostgreSQL, a rollback is a crash, which empties unlogged tables.
            _query(self.old_host, REFILL_CARDS_SQL)
        if clients is None:
            return
        _checkout.host = clients.host
        _checkout.login = clients.login
        if clients.is_selling:
            self.resume(clients.host)
        if clients.has_forgotten_client:
            self._connect_forgotten_client()

    def _connect_forgotten_client(self) -> Connection[Any]:
        self._close_forgotten_client()
        self._forgotten_client = self._connect(self.old_host, application_name="phone orders")
        return self._forgotten_client

    @cached_property
    def _ec2(self) -> Any:
        return _silent_client("ec2")

    def _find_old_instance(self) -> Document | None:
        with suppress(self.cluster.rds.exceptions.DBInstanceNotFoundFault):
            return self.describe_old_instance()
        return None

    def _find_new_cluster(self) -> Document | None:
        return find_cluster(self.cluster.rds, self.cluster.name)

    def _is_unpromoted_replica(self, name: str) -> bool:
        """Return whether the shop has failed on a replica whose promotion nobody has requested."""
        cluster = self._find_new_cluster() if _checkout.last_error and name == self.cluster.name else None
        return (
            cluster is not None
            and "ReplicationSourceIdentifier" in cluster
            and cluster["Status"] == "available"
        )

    def _current_host(self) -> str:
        """Return where the shop belongs after a restart of the kernel: on the cluster, once that is promoted."""
        cluster = self._find_new_cluster()
        if cluster and any(member["IsClusterWriter"] for member in cluster["DBClusterMembers"]):
            # It may be blocked by its security group, or lack the shop's database.
            with suppress(psycopg.OperationalError):
                if _query(cluster["Endpoint"], "select to_regclass('orders')", 0.0) != [(None,)]:
                    return str(cluster["Endpoint"])
        return self.old_host

    def _next_order(self) -> int:
        """Return the number of the next order. A new kernel continues after the highest one stored."""
        if not _checkout.next_order:
            sql = f"select max(id) from orders where id < {FIRST_PHONE_ORDER}"
            _checkout.next_order = 1 + max(
                _query(host, sql)[0][0] for host in {self.old_host, self._current_host()}
            )
        return _checkout.next_order

    def _close_forgotten_client(self) -> None:
        if self._forgotten_client is not None:
            self._forgotten_client.close()

    def _vpc_ids(self) -> list[str]:
        filters = [{"Name": "tag:Name", "Values": [VPC_NAME]}, {"Name": "tag:lesson", "Values": ["20"]}]
        return [vpc["VpcId"] for vpc in self._ec2.describe_vpcs(Filters=filters)["Vpcs"]]

    def _security_group_ids(self, name: str) -> list[str]:
        filters = [{"Name": "group-name", "Values": [name]}, {"Name": "vpc-id", "Values": self._vpc_ids()}]
        return [
            group["GroupId"]
            for group in self._ec2.describe_security_groups(Filters=filters)["SecurityGroups"]
        ]

    def _create_old_instance(self, rds: Any) -> None:
        ec2 = self._ec2
        if not self._vpc_ids():
            tags = [{"Key": "Name", "Value": VPC_NAME}, {"Key": "lesson", "Value": "20"}]
            ec2.create_vpc(CidrBlock=VPC_RANGE, TagSpecifications=[{"ResourceType": "vpc", "Tags": tags}])
        # A setup removes the two groups, but keeps a VPC that isn't the lesson's or is still in use.
        vpc_id = self._vpc_ids()[0]
        subnets = self.set_up_subnets()
        with suppress(rds.exceptions.DBSubnetGroupAlreadyExistsFault):
            rds.create_db_subnet_group(
                DBSubnetGroupName=OLD_INSTANCE,
                DBSubnetGroupDescription="The shop's RDS instance",
                SubnetIds=[subnets[name] for name in PRIVATE_SUBNETS],
            )
        if not self._security_group_ids(OLD_INSTANCE):
            ec2.create_security_group(
                GroupName=OLD_INSTANCE, Description="The shop's RDS instance", VpcId=vpc_id
            )
        (group_id,) = self._security_group_ids(OLD_INSTANCE)
        instance = rds.create_db_instance(
            DBInstanceIdentifier=OLD_INSTANCE,
            Engine="postgres",
            DBInstanceClass="db.t4g.medium",
            AllocatedStorage=20,
            MasterUsername=os.environ["PGUSER"],
            MasterUserPassword=os.environ["PGPASSWORD"],
            DBName=os.environ["PGDATABASE"],
            DBSubnetGroupName=OLD_INSTANCE,
            VpcSecurityGroupIds=[group_id],
        )["DBInstance"]
        wait_until_available(rds, instance["DBInstanceIdentifier"])
        if not ec2.describe_security_groups(GroupIds=[group_id])["SecurityGroups"][0]["IpPermissions"]:
            port = self.describe_old_instance()["Endpoint"]["Port"]
            ec2.authorize_security_group_ingress(
                GroupId=group_id, IpProtocol="tcp", FromPort=port, ToPort=port, CidrIp=VPC_RANGE
            )

    def _delete_network(self) -> None:
        ec2 = self._ec2
        rds = _silent_client("rds")
        for name in (NEW_GROUPS, OLD_INSTANCE):
            with suppress(rds.exceptions.DBSubnetGroupNotFoundFault):
                rds.delete_db_subnet_group(DBSubnetGroupName=name)
        for vpc_id in self._vpc_ids():
            in_vpc = [{"Name": "vpc-id", "Values": [vpc_id]}]
            for group in ec2.describe_security_groups(Filters=in_vpc)["SecurityGroups"]:
                if group["GroupName"] != "default":
                    ec2.delete_security_group(GroupId=group["GroupId"])
            for subnet in ec2.describe_subnets(Filters=in_vpc)["Subnets"]:
                ec2.delete_subnet(SubnetId=subnet["SubnetId"])
            ec2.delete_vpc(VpcId=vpc_id)


def _silent_client(service: str) -> Any:
    """Return a client that doesn't print its calls, because these would give exercises away."""
    return boto3.client(service)


def _is_lessons_dump(content: bytes) -> bool:
    return DUMP_MARK.encode() in content


def _query(host: str, sql: str, retry_seconds: float = QUERY_SECONDS) -> list[Row]:
    return query_with_retry(lambda: {"host": host, "connect_timeout": 3}, sql, (), retry_seconds)
