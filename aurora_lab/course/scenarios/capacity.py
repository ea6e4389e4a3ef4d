"""What lessons do to a cluster that grows and shrinks: keep it busy, wait until it is calm, paused, or has readers."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from itertools import pairwise
from threading import Event, Thread
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.cluster import Document, LabCluster
from aurora_lab.course.waiting import left_after
from aurora_lab.emulator.runtime.timeouts import StallTimeout

SMALLEST = 0.5
"""ACUs."""
BURN = """do $$ declare ends timestamptz := clock_timestamp() + interval '0.4 s';
  begin while clock_timestamp() < ends loop perform sqrt(2); end loop; end $$"""
GROWN_SECONDS, CALM_SECONDS, WATCH_SECONDS = 30.0, 60.0, 25.0
"""How long nothing may move until an instance has grown, or shrunk, and while readers come and go."""
CALM_LOOKS = 4
LOOK_SECONDS = 0.3
LINES = (("-", 6, "skyblue"), ("--", 2, "black"), (":", 3, "tab:orange"), ("-.", 2, "tab:blue"))
"""Styles that keep both lines visible if two instances have the same capacity."""
ALARM_ROWS = {"High": -1, "Low": -2}
PAUSED = "Successfully paused"


class ScalingCluster(LabCluster):
    """A cluster whose capacity, or whose number of readers, follows its load."""

    def curve(
        self,
        name: str,
        since: datetime,
        statistic: str = "Maximum",
        metric: str = "ServerlessDatabaseCapacity",
    ) -> list[tuple[float, float]]:
        """What CloudWatch has of an instance since a moment: seconds after it, and a value; a point each AWS minute."""
        found = self.cloudwatch.get_metric_statistics(
            Namespace="AWS/RDS",
            MetricName=metric,
            Dimensions=[{"Name": "DBInstanceIdentifier", "Value": name}],
            StartTime=since,
            EndTime=datetime.now(UTC) + timedelta(seconds=2),
            Period=1,  # on AWS 60: a minute is a minute there
            Statistics=[statistic],
        )["Datapoints"]
        return sorted(((point["Timestamp"] - since).total_seconds(), point[statistic]) for point in found)

    def busy(self, host: str = "", seconds: float = 5.0, clients: int = 2) -> datetime:
        """Let clients compute on the writer (or another host) until an instance has grown; returns when that began."""
        host, began, done = host or self.about()["Endpoint"], datetime.now(UTC), Event()
        crowd = [Thread(target=_compute, args=(host, done)) for _ in range(clients)]
        for client in crowd:
            client.start()

        def small() -> str:
            acus = [value for name in self.instances() for _, value in self.curve(name, began)]
            return "" if max(acus, default=0) > SMALLEST else "Nothing has grown yet."

        time.sleep(seconds)
        left_after(small, GROWN_SECONDS)
        done.set()
        for client in crowd:
            client.join()
        return began

    def calm(self, *names: str) -> None:
        """Wait until CloudWatch shows a whole minute in which these instances were as small as they can be."""
        asked = datetime.now(UTC) + timedelta(seconds=1)
        newest: dict[str, list[float]] = {}

        def large() -> str:
            newest.update((name, [acus for _, acus in self.curve(name, asked)[-1:]]) for name in names)
            left = [name for name, acus in newest.items() if not acus or acus[0] > SMALLEST]
            return f"Not back to {SMALLEST} ACUs yet: {', '.join(left)}." if left else ""

        if left := left_after(large, CALM_SECONDS, lambda: str(newest)):
            to_stdout(left)

    def draw(self, began: datetime, *names: str) -> None:
        """Plot the capacity of these instances since a moment, a line for each."""
        import matplotlib.pyplot as plt  # noqa: PLC0415

        _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
        for name, (style, width, color) in zip(names, LINES, strict=False):
            points = self.curve(name, began)
            minutes = [0, *(at / self._minute for at, _ in points)]
            acus = [value for _, value in (*points[:1], *points)]
            axes.step(minutes, acus, style, c=color, lw=width, where="pre", label=name)
        axes.set(xlabel="AWS minutes", ylabel="ACUs", ylim=(0, None))
        axes.legend(loc="upper right")
        plt.show()

    def diary(self, *names: str) -> None:
        """Print what the event log says of these instances' pauses."""
        found = [(at, name, text) for name in names for at, text in self.events(name)]
        for at, name, text in sorted(found):
            if "pause" in text.lower() or "resume" in text.lower():
                to_stdout(f"{at:%H:%M:%S} {name} {text}")

    def events(self, name: str) -> list[tuple[datetime, str]]:
        """The event log of an instance, oldest first."""
        found = self.rds.describe_events(SourceIdentifier=name, SourceType="db-instance", Duration=24 * 60)
        return [(item["Date"], item["Message"]) for item in found["Events"]]

    def until_asleep(self, *names: str, seconds: float = 60.0) -> None:
        """Wait until these instances are paused, or nothing has happened for so many seconds, and say so."""

        def awake() -> str:
            last = {name: self.events(name)[-1][1] for name in names}
            left = [f"{name} is still awake ({text})" for name, text in last.items() if PAUSED not in text]
            return "; ".join(left)

        if left := left_after(awake, seconds):
            to_stdout(f"{left}. One open connection is enough to keep an instance awake.")
        else:
            to_stdout(f"Asleep: {', '.join(names)}")

    def readers(self) -> dict[str, Document]:
        """The readers that are available, by name, as DescribeDBInstances shows them."""
        writer, found = self.writer(), self.instances()
        return {
            name: found[name]
            for name in sorted(found)
            if name != writer and found[name]["DBInstanceStatus"] == "available"
        }

    def activities(self, **more: Any) -> list[Document]:
        """What Application Auto Scaling has done to the readers, newest first (DescribeScalingActivities)."""
        found = self.scaling.describe_scaling_activities(
            ServiceNamespace="rds", ResourceId=f"cluster:{self.name}", **more
        )
        activities: list[Document] = found["ScalingActivities"]
        return activities

    def alarms(self, metric: str = "DatabaseConnections") -> dict[str, Document]:
        """The alarms `High` and `Low` of the policy on a metric, as CloudWatch shows them (DescribeAlarms)."""
        prefix = f"TargetTracking-cluster:{self.name}-Alarm"
        found = self.cloudwatch.describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
        return {
            "High" if "-AlarmHigh-" in item["AlarmName"] else "Low": item
            for item in found
            if item["MetricName"] == metric
        }

    def watch_readers(self, number: int, riding: Mapping[str, int], minutes: float = 20.0) -> float:
        """Wait until auto scaling has made it so many readers, and plot how.

        After `minutes`, it ends as soon as no reader is on its way: on a busy machine, one takes longer. `riding`
        counts the connections on each instance. Returns the minute of the last change.
        """
        seen, calm, minute, alarms = list[Moment](), 0, 0.0, dict[str, Document]()
        begun, length = time.monotonic(), max(1.0, self._minute)  # an alarm looks once a second at most
        patience = StallTimeout(WATCH_SECONDS)
        while True:
            there = self.readers()
            codes = [item["StatusCode"] for item in self.activities()]
            working = {"Pending", "InProgress"}.intersection(codes)
            alarms = self.alarms()
            ringing = [side for side, item in alarms.items() if item["StateValue"] == "ALARM"]
            minute = (time.monotonic() - begun) / length
            average = sum(riding.get(name, 0) for name in there) / len(there) if there else float("nan")
            seen.append(Moment(minute, len(there), average, ringing))
            calm = calm + 1 if len(there) == number and not working else 0
            over = minute >= minutes and not working
            if calm == CALM_LOOKS or patience.expired(f"{[*there]} {codes} {ringing}") or over:
                break
            time.sleep(LOOK_SECONDS)
        _draw_readers(seen, alarms["High"]["Threshold"] if "High" in alarms else None)
        changed = [after.minute for before, after in pairwise(seen) if before.readers != after.readers]
        count = seen[-1].readers
        times = f"; changed after {', '.join(f'{at:.1f}' for at in changed)} minutes" if changed else ""
        to_stdout(f"{count} reader{'' if count == 1 else 's'}{times}")
        if not calm:
            to_stdout(f"After {minute:.0f} minutes, {_unfinished(count, number)}")
        return round(changed[-1], 1) if changed else 0

    @cached_property
    def cloudwatch(self) -> Any:
        """The CloudWatch client of the cluster's Region."""
        return self._client("cloudwatch")

    @cached_property
    def scaling(self) -> Any:
        """The Application Auto Scaling client of the cluster's Region."""
        return self._client("application-autoscaling")


@dataclass(frozen=True, slots=True)
class Moment:
    """What was seen of the readers at once."""

    minute: float
    readers: int
    average: float
    """Connections a reader."""
    ringing: list[str]
    """The sides whose alarms are on."""


def _unfinished(count: int, number: int) -> str:
    """Why `watch_readers` ended without a result."""
    if count == number:  # the last activity ends some time after the last reader has come or gone
        return "auto scaling is still busy. Watch again."
    return f"there aren't {number}: not yet, or never."


def _compute(host: str, done: Event) -> None:
    import psycopg  # noqa: PLC0415

    try:
        with psycopg.connect(host=host, autocommit=True) as session:
            while not done.is_set():
                session.execute(BURN)
    except psycopg.Error as error:
        to_stdout(f"A client got an error: {error}")


def _draw_readers(seen: list[Moment], target: float | None) -> None:
    import matplotlib.pyplot as plt  # noqa: PLC0415

    minutes = [moment.minute for moment in seen]
    _, axes = plt.subplots(figsize=(9, 3), layout="tight")
    axes.step(
        minutes, [moment.readers for moment in seen], where="post", c="tab:blue", lw=3.5, label="readers"
    )
    axes.plot(
        minutes,
        [moment.average for moment in seen],
        "o-",
        c="tab:orange",
        ms=4,
        lw=1,
        label="connections per reader",
    )
    if target is not None:
        axes.axhline(target, c="gray", ls="--", label="target")
    for side, row in ALARM_ROWS.items():
        found = [moment.minute for moment in seen if side in moment.ringing]
        axes.scatter(found, [row] * len(found), c="black", marker="s", s=16)
    rows = {"low alarm": -2, "high alarm": -1} | {str(number): number for number in range(0, 9, 2)}
    axes.set_yticks(list(rows.values()), list(rows))
    axes.set(xlabel="minutes", xlim=(0, max(8, *minutes) + 0.2), ylim=(-2.7, 10.5))
    axes.legend(loc="upper right", ncols=3)
    plt.show()
