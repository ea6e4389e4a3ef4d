"""Lesson 07's scenario: keep a pool of connections, and watch Application Auto Scaling add and remove readers."""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cached_property
from itertools import cycle, pairwise
from typing import Any

import boto3  # type: ignore[import-untyped]
import psycopg

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.common.wording import pluralize
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.reader_limits import AUTO_SCALED_PREFIX, ScalingState
from aurora_lab.course.scenarios.readers_plot import ReaderSample, plot_readers
from aurora_lab.course.scenarios.waiting import poll_while_pending

AUTO_SCALING_SECONDS = 25.0
"""Stall timeout for the number of readers to change."""
NIGHT_MINIMUM = 3
STABLE_POLLS = 4
POLL_SECONDS = 0.3
MAX_RENEWALS = 200
"""DNS picks readers at random. This many new connections reach each of them almost certainly."""
UNCHANGED_MINUTES = 6.0
"""How long to watch if the reader count can't change: twice the high alarm's delay, so that the plot proves it."""


class AutoScalingScenario(Scenario):
    """An application with a pool of connections to the reader endpoint, whose load drives auto scaling."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self.pool: list[Any] = []
        """The open psycopg connections, oldest first."""
        self._instance_by_connection: dict[Any, str] = {}

    def set_connections(self, count: int) -> None:
        """Open connections to the reader endpoint, or close the newest ones, until the pool has `count`."""
        self.pool[:] = [connection for connection in self.pool if not connection.closed]
        while len(self.pool) > count:
            self.pool.pop().close()
        host = self.cluster.describe()["ReaderEndpoint"]
        while len(self.pool) < count:
            self.pool.append(self._connect(host))
            time.sleep(self.cluster.dns_ttl())  # so that the next connection gets a new DNS answer

    def _after_rollback(self, _clients: None) -> None:
        """Open the pool's connections again, each to the instance that it was on, as far as that is known."""
        # The reader endpoint would take a DNS TTL per connection, and auto scaling would react meanwhile.
        hosts = {name: item["Endpoint"]["Address"] for name, item in self.cluster.instances().items()}
        readers = cycle(self.cluster.readers() or hosts)
        for index, broken in enumerate(self.pool):
            broken.close()
            name = self._instance_by_connection.get(broken, "")
            self.pool[index] = self._connect(hosts.get(name) or hosts[next(readers)])

    def count_connections(self) -> dict[str, int]:
        """Return the number of the pool's connections on each instance."""
        # Query each connection only once, so that the learner is the first to find out when one is broken.
        for connection in self.pool:
            if connection not in self._instance_by_connection:
                with suppress(psycopg.OperationalError):
                    (name,) = connection.execute("select aurora_db_instance_identifier()").fetchone()
                    self._instance_by_connection[connection] = name
        self._instance_by_connection = {
            connection: name
            for connection, name in self._instance_by_connection.items()
            if connection in self.pool and not connection.closed
        }
        return dict(sorted(Counter(self._instance_by_connection.values()).items()))

    def rebalance(self, renew: Callable[[], object]) -> Document:
        """Call `renew` once for each connection, and then until every reader has one.

        Return a record of the last call, for the check. Stop at a call that doesn't replace exactly the oldest
        connection with one to the reader endpoint. The pool then gets its former size back, so that the mistake
        doesn't trigger scaling.
        """
        readers = set(self.cluster.readers())
        size = len(self.pool)
        host = self.cluster.describe()["ReaderEndpoint"]
        for calls in range(1, MAX_RENEWALS + 1):
            before = list(self.pool)
            try:
                renew()
                opened = [item for item in self.pool if item not in before]
                record = {
                    "calls": calls,
                    "closed": [index for index, item in enumerate(before) if item.closed],
                    "removed": [index for index, item in enumerate(before) if item not in self.pool],
                    "hosts": [item.info.host for item in opened],
                    "appended": self.pool[-1:] == opened,
                }
            except Exception:
                self._restore_pool(before, size)
                raise
            if record != {"calls": calls, "closed": [0], "removed": [0], "hosts": [host], "appended": True}:
                self._restore_pool(before, size)
                print_line(
                    "Stopped: renew() didn't replace just the oldest connection. The check has details."
                )
                return record
            if readers <= set(self.count_connections()) and calls >= size:
                break
            time.sleep(self.cluster.dns_ttl())
        print_line(f"Connections renewed: {calls}")
        return record

    def _restore_pool(self, before: list[Any], size: int) -> None:
        for item in self.pool:
            if item not in before and hasattr(item, "close"):
                item.close()
        self.pool[:] = before
        self.set_connections(size)

    def watch(self, readers: int, minutes: float = 40.0) -> None:
        """Wait until there are this many readers, plot the changes, and print when they happened.

        Give up after `minutes` on the lab clock, or earlier if nothing changes for a long time. If auto scaling can't
        reach that number, say why, and wait for the closest number that it can reach.
        """
        self.watch_readers(readers, self.count_connections(), minutes, show_progress=True)

    def watch_scale_in(self) -> None:
        """Wait while auto scaling removes readers, plot the changes, and print the readers that are left."""
        manual = sum(not name.startswith(AUTO_SCALED_PREFIX) for name in self.cluster.readers())
        limit = self._read_scaling_state(self.count_connections()).find_limit(manual)
        if limit and limit.readers == len(self.cluster.readers()):  # Its reason is the exercise's answer.
            print_line("Auto scaling still can't remove a reader.")
            return
        self.watch(manual)
        print_line(f"The readers are {', '.join(sorted(self.cluster.readers()))}.")

    def start_night(self) -> None:
        """Leave one connection on each reader, and make the colleague's change to the scaling settings."""
        # The cluster's own client would print the call, which the learner is about to look for.
        boto3.client("application-autoscaling").register_scalable_target(
            ServiceNamespace="rds",
            ResourceId=f"cluster:{self.cluster.name}",
            ScalableDimension="rds:cluster:ReadReplicaCount",
            MinCapacity=NIGHT_MINIMUM,
        )
        self.set_connections(0)
        self.pool += [self._connect(self._instance_host(name)) for name in self.cluster.readers()]

    def wait_for_blocked_scale_in(self) -> None:
        """Wait until the newest scaling activity is a scale-in that auto scaling decided against."""
        limit = self._read_scaling_state(self.count_connections()).find_limit(0)
        if limit is None or not limit.is_minimum:
            reason = limit.reason if limit else "no reader has to stay"
            print_line(f"Scale-in won't stop at the minimum: {reason}. Run the cells above first.")
            return

        def pending_reason() -> str:
            newest = self.scaling_activities(IncludeNotScaledActivities=True)[:1]
            if any("AlarmLow" in item["Cause"] and "NotScaledReasons" in item for item in newest):
                return ""
            return "Auto scaling hasn't reacted to the low alarm yet."

        print_line("Waiting for the low alarm ...")
        reason = poll_while_pending(pending_reason, 2 * AUTO_SCALING_SECONDS)
        if reason:
            print_line(f"{reason} To keep waiting, run this cell again.")
        else:
            print_line(f"The low alarm is firing, but {len(self.cluster.readers())} readers remain.")

    def scaling_activities(self, **more: Any) -> list[Document]:
        """Return the cluster's Application Auto Scaling activities, newest first (DescribeScalingActivities)."""
        response = self.autoscaling.describe_scaling_activities(
            ServiceNamespace="rds", ResourceId=f"cluster:{self.cluster.name}", **more
        )
        activities: list[Document] = response["ScalingActivities"]
        return activities

    def alarms(self, metric: str = "DatabaseConnections") -> dict[str, Document]:
        """Return the `High` and `Low` CloudWatch alarms of the scaling policy for a metric (DescribeAlarms)."""
        prefix = f"TargetTracking-cluster:{self.cluster.name}-Alarm"
        alarms = self.cluster.cloudwatch.describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
        return {
            "High" if "-AlarmHigh-" in item["AlarmName"] else "Low": item
            for item in alarms
            if item["MetricName"] == metric
        }

    def watch_readers(
        self, number: int, riding: Mapping[str, int], minutes: float = 20.0, *, show_progress: bool = False
    ) -> float:
        """Wait until auto scaling reaches `number` readers, and plot the changes.

        Return the minute of the last change. `riding` maps each instance to its number of connections. After
        `minutes`, the wait ends as soon as no scaling activity is in progress, because adding a reader takes longer
        on a busy machine.
        """
        state = self._read_scaling_state(riding)
        limit = state.find_limit(number)
        if limit:
            print_line(f"Auto scaling won't get to {pluralize(number, 'reader')}:\n  {limit.reason}.")
            if limit.readers == len(state.readers):
                minutes = min(minutes, UNCHANGED_MINUTES)
            else:
                number = limit.readers
        samples = list[ReaderSample]()
        stable_polls = 0
        minute = 0.0
        alarms = dict[str, Document]()
        self.alarms()  # the first call loads CloudWatch, which mustn't count as lab time
        # Alarms are evaluated at most once a second.
        started_at = time.monotonic()
        minute_seconds = max(1.0, self.cluster.lab_minute_seconds)
        timeout = StallTimeout(AUTO_SCALING_SECONDS)
        while True:
            readers = self.cluster.readers()
            codes = [item["StatusCode"] for item in self.scaling_activities()]
            in_progress = {"Pending", "InProgress"}.intersection(codes)
            alarms = self.alarms()
            firing = [side for side, item in alarms.items() if item["StateValue"] == "ALARM"]
            minute = (time.monotonic() - started_at) / minute_seconds
            average = sum(riding.get(name, 0) for name in readers) / len(readers) if readers else float("nan")
            manual = sum(not name.startswith(AUTO_SCALED_PREFIX) for name in readers)
            samples.append(ReaderSample(minute, len(readers), manual, average, firing))
            if show_progress:
                overwrite_line(f"Minute {minute:.0f}, readers: {len(readers)} ")
            stable_polls = stable_polls + 1 if len(readers) == number and not in_progress else 0
            is_overdue = minute >= minutes and not in_progress
            if (
                stable_polls == STABLE_POLLS
                or timeout.expired(f"{[*readers]} {codes} {firing}")
                or is_overdue
            ):
                break
            time.sleep(POLL_SECONDS)
        if show_progress:
            print_line("")
        change_minutes = [
            after.minute for before, after in pairwise(samples) if before.readers != after.readers
        ]
        if change_minutes or not stable_polls:  # otherwise it was all over before the watch began
            plot_readers(samples, alarms["High"]["Threshold"] if "High" in alarms else None)
        count = samples[-1].readers
        when = f" after {pluralize(round(change_minutes[-1]), 'minute')}" if change_minutes else ""
        print_line(f"{pluralize(count, 'reader')}{when}")
        if not stable_polls and not (limit and count == limit.readers):
            print_line(f"After {minute:.0f} minutes, {_explain_unfinished_scaling(count, number)}")
        return round(change_minutes[-1], 1) if change_minutes else 0

    def _read_scaling_state(self, connections: Mapping[str, int]) -> ScalingState:
        resource_id = f"cluster:{self.cluster.name}"
        targets = self.autoscaling.describe_scalable_targets(
            ServiceNamespace="rds", ResourceIds=[resource_id]
        )
        policies = self.autoscaling.describe_scaling_policies(ServiceNamespace="rds", ResourceId=resource_id)
        writer = self.cluster.writer()
        return ScalingState(
            next(iter(targets["ScalableTargets"]), None),
            [policy["TargetTrackingScalingPolicyConfiguration"] for policy in policies["ScalingPolicies"]],
            [
                name
                for name, instance in self.cluster.instances().items()
                if name != writer and instance["DBInstanceStatus"] != "deleting"
            ],
            connections,
        )

    @cached_property
    def autoscaling(self) -> Any:
        """The Application Auto Scaling client of the cluster's Region."""
        return self.cluster.client("application-autoscaling")


def _explain_unfinished_scaling(count: int, expected: int) -> str:
    if count == expected:  # the last activity ends some time after the last reader was added or removed
        return "auto scaling is still busy. Watch again."
    return f"the number of readers isn't {expected}. It may change later, or not at all."
