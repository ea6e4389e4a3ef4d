"""Lesson 07's scenario: watch Application Auto Scaling add and remove readers."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Any

from aurora_lab.course.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.global_database import Document
from aurora_lab.emulator.runtime.timeouts import StallTimeout

AUTO_SCALING_SECONDS = 25.0
"""Stall timeout for the number of readers to change."""
STABLE_POLLS = 4
POLL_SECONDS = 0.3
ALARM_ROWS = {"High": -1, "Low": -2}


@dataclass(frozen=True, slots=True)
class ReaderSample:
    """One sample of the readers and their alarms."""

    minute: float
    readers: int
    connections_per_reader: float
    firing_alarms: list[str]
    """`High`, `Low`, both or neither."""


class AutoScalingScenario(Scenario):
    """Watches auto scaling change the number of a cluster's readers."""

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

    def watch_readers(self, number: int, riding: Mapping[str, int], minutes: float = 20.0) -> float:
        """Wait until auto scaling reaches `number` readers, and plot the changes.

        Return the minute of the last change. `riding` maps each instance to its number of connections. After
        `minutes`, the wait ends as soon as no scaling activity is in progress, because adding a reader takes longer
        on a busy machine.
        """
        samples, stable_polls, minute, alarms = list[ReaderSample](), 0, 0.0, dict[str, Document]()
        started_at, minute_seconds = (
            time.monotonic(),
            max(1.0, self.cluster.lab_minute_seconds),
        )  # alarms are evaluated at most once a second
        timeout = StallTimeout(AUTO_SCALING_SECONDS)
        while True:
            readers = self.cluster.readers()
            codes = [item["StatusCode"] for item in self.scaling_activities()]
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
    def autoscaling(self) -> Any:
        """The Application Auto Scaling client of the cluster's Region."""
        return self.cluster.client("application-autoscaling")


def _explain_unfinished_scaling(count: int, expected: int) -> str:
    if count == expected:  # the last activity ends some time after the last reader was added or removed
        return "auto scaling is still busy. Watch again."
    return f"the number of readers isn't {expected}. It may get there later, or not at all."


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
