"""Scenarios for Serverless v2 and reader auto scaling: generate load, wait for scaling, and plot it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from itertools import pairwise
from threading import Event, Thread
from typing import Any

from aurora_lab.course.output import print_line
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.global_database import Document
from aurora_lab.course.waiting import poll_while_pending
from aurora_lab.emulator.runtime.timeouts import StallTimeout

MIN_ACUS = 0.5
BURN_CPU_SQL = """do $$ declare ends timestamptz := clock_timestamp() + interval '0.4 s';
  begin while clock_timestamp() < ends loop perform sqrt(2); end loop; end $$"""
SCALE_UP_SECONDS, SCALE_DOWN_SECONDS, AUTO_SCALING_SECONDS = 30.0, 60.0, 25.0
"""Stall timeouts for an instance to scale up, for it to scale down, and for the number of readers to change."""
STABLE_POLLS = 4
POLL_SECONDS = 0.3
LINE_STYLES = (("-", 6, "skyblue"), ("--", 2, "black"), (":", 3, "tab:orange"), ("-.", 2, "tab:blue"))
"""Styles that keep both lines visible if two instances have the same capacity."""
ALARM_ROWS = {"High": -1, "Low": -2}
PAUSED_EVENT = "Successfully paused"


class ScalingCluster(LabCluster):
    """A cluster whose capacity or number of readers scales with its load."""

    def curve(
        self,
        name: str,
        since: datetime,
        statistic: str = "Maximum",
        metric: str = "ServerlessDatabaseCapacity",
    ) -> list[tuple[float, float]]:
        """Return an instance's CloudWatch metric as (seconds after `since`, value), one point per lab minute."""
        datapoints = self.cloudwatch.get_metric_statistics(
            Namespace="AWS/RDS",
            MetricName=metric,
            Dimensions=[{"Name": "DBInstanceIdentifier", "Value": name}],
            StartTime=since,
            EndTime=datetime.now(UTC) + timedelta(seconds=2),
            Period=1,  # would be 60 on AWS, where a minute isn't accelerated
            Statistics=[statistic],
        )["Datapoints"]
        return sorted(
            ((point["Timestamp"] - since).total_seconds(), point[statistic]) for point in datapoints
        )

    def busy(self, host: str = "", seconds: float = 5.0, clients: int = 2) -> datetime:
        """Run CPU-bound clients on the writer (or on `host`) until an instance scales up. Return the start time."""
        host, started_at, done = host or self.about()["Endpoint"], datetime.now(UTC), Event()
        threads = [Thread(target=_burn_cpu, args=(host, done)) for _ in range(clients)]
        for client in threads:
            client.start()

        def pending_reason() -> str:
            acus = [value for name in self.instances() for _, value in self.curve(name, started_at)]
            return "" if max(acus, default=0) > MIN_ACUS else "Nothing has grown yet."

        time.sleep(seconds)
        poll_while_pending(pending_reason, SCALE_UP_SECONDS)
        done.set()
        for client in threads:
            client.join()
        return started_at

    def calm(self, *names: str) -> None:
        """Wait until CloudWatch shows these instances at their minimum capacity for a whole minute."""
        since = datetime.now(UTC) + timedelta(seconds=1)
        latest_acus: dict[str, list[float]] = {}

        def pending_reason() -> str:
            latest_acus.update((name, [acus for _, acus in self.curve(name, since)[-1:]]) for name in names)
            above_minimum = [name for name, acus in latest_acus.items() if not acus or acus[0] > MIN_ACUS]
            return f"Not back to {MIN_ACUS} ACUs yet: {', '.join(above_minimum)}." if above_minimum else ""

        if reason := poll_while_pending(pending_reason, SCALE_DOWN_SECONDS, lambda: str(latest_acus)):
            print_line(reason)

    def draw(self, began: datetime, *names: str) -> None:
        """Plot the capacity of these instances since `began`, one line per instance."""
        import matplotlib.pyplot as plt  # noqa: PLC0415

        _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
        for name, (style, width, color) in zip(names, LINE_STYLES, strict=False):
            points = self.curve(name, began)
            minutes = [0, *(at / self._lab_minute_seconds for at, _ in points)]
            acus = [value for _, value in (*points[:1], *points)]
            axes.step(minutes, acus, style, c=color, lw=width, where="pre", label=name)
        axes.set(xlabel="AWS minutes", ylabel="ACUs", ylim=(0, None))
        axes.legend(loc="upper right")
        plt.show()

    def diary(self, *names: str) -> None:
        """Print the pause and resume events of these instances."""
        events = [(at, name, text) for name in names for at, text in self.events(name)]
        for at, name, text in sorted(events):
            if "pause" in text.lower() or "resume" in text.lower():
                print_line(f"{at:%H:%M:%S} {name} {text}")

    def events(self, name: str) -> list[tuple[datetime, str]]:
        """Return the time and message of each event of an instance, oldest first."""
        response = self.rds.describe_events(SourceIdentifier=name, SourceType="db-instance", Duration=24 * 60)
        return [(item["Date"], item["Message"]) for item in response["Events"]]

    def until_asleep(self, *names: str, seconds: float = 60.0) -> None:
        """Wait until these instances are paused, or for `seconds` without progress, and print the result."""

        def pending_reason() -> str:
            last_events = {name: self.events(name)[-1][1] for name in names}
            reasons = [
                f"{name} is still awake ({text})"
                for name, text in last_events.items()
                if PAUSED_EVENT not in text
            ]
            return "; ".join(reasons)

        if reason := poll_while_pending(pending_reason, seconds):
            print_line(f"{reason}. One open connection is enough to keep an instance awake.")
        else:
            print_line(f"Asleep: {', '.join(names)}")

    def readers(self) -> dict[str, Document]:
        """Return the DescribeDBInstances entries of the available readers, by name."""
        writer, instances = self.writer(), self.instances()
        return {
            name: instances[name]
            for name in sorted(instances)
            if name != writer and instances[name]["DBInstanceStatus"] == "available"
        }

    def activities(self, **more: Any) -> list[Document]:
        """Return the cluster's Application Auto Scaling activities, newest first (DescribeScalingActivities)."""
        response = self.scaling.describe_scaling_activities(
            ServiceNamespace="rds", ResourceId=f"cluster:{self.name}", **more
        )
        activities: list[Document] = response["ScalingActivities"]
        return activities

    def alarms(self, metric: str = "DatabaseConnections") -> dict[str, Document]:
        """Return the `High` and `Low` CloudWatch alarms of the scaling policy for a metric (DescribeAlarms)."""
        prefix = f"TargetTracking-cluster:{self.name}-Alarm"
        alarms = self.cloudwatch.describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
        return {
            "High" if "-AlarmHigh-" in item["AlarmName"] else "Low": item
            for item in alarms
            if item["MetricName"] == metric
        }

    def watch_readers(self, number: int, riding: Mapping[str, int], minutes: float = 20.0) -> float:
        """Wait until auto scaling reaches `number` readers, and plot the changes. Return the minute of the last one.

        `riding` maps each instance to its number of connections. After `minutes`, the wait ends as soon as no scaling
        activity is in progress, because adding a reader takes longer on a busy machine.
        """
        samples, stable_polls, minute, alarms = list[ReaderSample](), 0, 0.0, dict[str, Document]()
        started_at, minute_seconds = (
            time.monotonic(),
            max(1.0, self._lab_minute_seconds),
        )  # alarms are evaluated at most once a second
        timeout = StallTimeout(AUTO_SCALING_SECONDS)
        while True:
            readers = self.readers()
            codes = [item["StatusCode"] for item in self.activities()]
            in_progress = {"Pending", "InProgress"}.intersection(codes)
            alarms = self.alarms()
            firing = [side for side, item in alarms.items() if item["StateValue"] == "ALARM"]
            minute = (time.monotonic() - started_at) / minute_seconds
            average = sum(riding.get(name, 0) for name in readers) / len(readers) if readers else float("nan")
            samples.append(ReaderSample(minute, len(readers), average, firing))
            stable_polls = stable_polls + 1 if len(readers) == number and not in_progress else 0
            is_overdue = minute >= minutes and not in_progress
            if (
                stable_polls == STABLE_POLLS
                or timeout.expired(f"{[*readers]} {codes} {firing}")
                or is_overdue
            ):
                break
            time.sleep(POLL_SECONDS)
        _plot_readers(samples, alarms["High"]["Threshold"] if "High" in alarms else None)
        change_minutes = [
            after.minute for before, after in pairwise(samples) if before.readers != after.readers
        ]
        count = samples[-1].readers
        times = (
            f"; changed after {', '.join(f'{at:.1f}' for at in change_minutes)} minutes"
            if change_minutes
            else ""
        )
        print_line(f"{count} reader{'' if count == 1 else 's'}{times}")
        if not stable_polls:
            print_line(f"After {minute:.0f} minutes, {_explain_unfinished_scaling(count, number)}")
        return round(change_minutes[-1], 1) if change_minutes else 0

    @cached_property
    def cloudwatch(self) -> Any:
        """The CloudWatch client of the cluster's Region."""
        return self._client("cloudwatch")

    @cached_property
    def scaling(self) -> Any:
        """The Application Auto Scaling client of the cluster's Region."""
        return self._client("application-autoscaling")


@dataclass(frozen=True, slots=True)
class ReaderSample:
    """One sample of the readers and their alarms."""

    minute: float
    readers: int
    connections_per_reader: float
    firing_alarms: list[str]
    """`High`, `Low`, both or neither."""


def _explain_unfinished_scaling(count: int, expected: int) -> str:
    if count == expected:  # the last activity ends some time after the last reader was added or removed
        return "auto scaling is still busy. Watch again."
    return f"there aren't {expected}: not yet, or never."


def _burn_cpu(host: str, done: Event) -> None:
    import psycopg  # noqa: PLC0415

    try:
        with psycopg.connect(host=host, autocommit=True) as session:
            while not done.is_set():
                session.execute(BURN_CPU_SQL)
    except psycopg.Error as error:
        print_line(f"A client got an error: {error}")


def _plot_readers(samples: list[ReaderSample], target: float | None) -> None:
    import matplotlib.pyplot as plt  # noqa: PLC0415

    minutes = [sample.minute for sample in samples]
    _, axes = plt.subplots(figsize=(9, 3), layout="tight")
    axes.step(
        minutes, [sample.readers for sample in samples], where="post", c="tab:blue", lw=3.5, label="readers"
    )
    axes.plot(
        minutes,
        [sample.connections_per_reader for sample in samples],
        "o-",
        c="tab:orange",
        ms=4,
        lw=1,
        label="connections per reader",
    )
    if target is not None:
        axes.axhline(target, c="gray", ls="--", label="target")
    for side, row in ALARM_ROWS.items():
        firing_minutes = [sample.minute for sample in samples if side in sample.firing_alarms]
        axes.scatter(firing_minutes, [row] * len(firing_minutes), c="black", marker="s", s=16)
    rows = {"low alarm": -2, "high alarm": -1} | {str(number): number for number in range(0, 9, 2)}
    axes.set_yticks(list(rows.values()), list(rows))
    axes.set(xlabel="minutes", xlim=(0, max(8, *minutes) + 0.2), ylim=(-2.7, 10.5))
    axes.legend(loc="upper right", ncols=3)
    plt.show()
