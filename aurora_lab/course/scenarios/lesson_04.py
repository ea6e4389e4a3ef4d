"""Lesson 04's scenario: time commits and repairs on the storage nodes, and test the learner's quorum rules."""

from __future__ import annotations

import copy
import random
import statistics
import time
from collections.abc import Callable
from typing import Any

from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.views import plot_style
from aurora_lab.models.availability import Placement, Rates, lost_within, mean_time_to_loss

RUN_TITLES = {"well": "all six healthy", "one_slow": "b1 slow", "no_spare": "b1 slow, c1 and c2 paused"}
SEGMENT_SIZES_GB = (1, 10, 100, 1000, 10000)
MAX_RISK = 1e-8
AZ_OUTAGE_HOURS, HOURS_PER_YEAR = 6, 8766
TRIAL_COUNT = 20

Trials = list[list[Any]]
"""For each call of a learner's function, its arguments followed by its result."""


class StorageScenario(Scenario):
    """Measures commits and repairs while storage nodes fail."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self._runs: dict[str, list[tuple[float, float]]] = {}

    def time_commits(self, name: str, seconds: float = 3.0) -> None:
        """Commit rows to the table `pace` as fast as possible, and record under `name` how long each one takes."""
        import psycopg  # noqa: PLC0415 - keeps `from aurora_lab import lab` fast

        points = self._runs[name] = []
        with psycopg.connect(host=self.cluster.describe()["Endpoint"], autocommit=True) as session:
            session.execute("delete from pace where series = %s", [name])
            started_at = time.monotonic()
            while (at := time.monotonic() - started_at) < seconds:
                session.execute("insert into pace values (%s)", [name])
                points.append((at, 1000 * (time.monotonic() - started_at - at)))
        print_line(f"{name}: {len(points)} commits in {seconds:g} s")

    def plot_commits(self) -> None:
        """Plot the runs `well`, `one_slow` and `no_spare` side by side."""
        figure, panels = plot_style.subplots(1, len(RUN_TITLES), height=3.4, sharey=True)
        for panel, (name, title) in zip(panels, RUN_TITLES.items(), strict=True):
            panel.set(title=title, xlabel="time (seconds)", yscale="log", ylim=(0.1, 20_000))
            if points := self._runs.get(name):
                times, durations = zip(*points, strict=True)
                panel.scatter(times, durations, s=5, color=plot_style.GOOD, label="one commit")
                panel.axhline(
                    statistics.median(durations), color=plot_style.BAD, linestyle="--", label="median"
                )
            label = f"{len(points)} commits\nslowest: {max(durations):.0f} ms" if points else "not measured"
            panel.text(0.5, 0.97, label, transform=panel.transAxes, ha="center", va="top", fontweight="bold")
        panels[0].set_ylabel("time per commit (ms)")
        plot_style.show(figure)

    def repair_time(self, node: str) -> float | None:
        """Return the seconds from a node's latest destruction until it was rebuilt, or None before that."""
        pages = self.cluster.rds.get_paginator("describe_events").paginate(
            SourceType="db-cluster", SourceIdentifier=self.cluster.name, Duration=24 * 60
        )
        times = {
            event["Message"].partition(" from ")[0].strip("."): event["Date"]
            for page in pages
            for event in page["Events"]
        }
        lost, rebuilt = (
            times.get(f"Storage node {node} has been {step}") for step in ("destroyed", "rebuilt")
        )
        return (rebuilt - lost).total_seconds() if lost and rebuilt and rebuilt > lost else None

    def risk(self, gigabytes: float) -> float:
        """Return the probability that six copies of this size lose their read quorum during a 6-hour AZ outage."""
        return _quorum_loss_risk(gigabytes, read_quorum=3, copies_per_az=2)

    def plot_risk(self) -> None:
        """Plot `risk` against the segment size, for six copies and for three."""
        figure, axes = plot_style.subplots(height=3.6)
        three_copies = [_quorum_loss_risk(size, read_quorum=2, copies_per_az=1) for size in SEGMENT_SIZES_GB]
        axes.plot(SEGMENT_SIZES_GB, list(map(self.risk, SEGMENT_SIZES_GB)), marker="o", label="six copies")
        axes.plot(SEGMENT_SIZES_GB, three_copies, marker="s", label="three copies")
        axes.axhline(MAX_RISK, color=plot_style.NEUTRAL, linestyle=":", label="target: 1 in 100 million")
        axes.set(
            title="The risk of losing the read quorum during an AZ outage",
            xscale="log",
            yscale="log",
            xlabel="segment size (GB)",
            ylabel="probability",
        )
        axes.set_xticks(SEGMENT_SIZES_GB, [f"{size:,}" for size in SEGMENT_SIZES_GB])
        plot_style.annotate(axes, "larger segments take longer to repair", 1000, self.risk(1000), (-24, 30))
        plot_style.show(figure)

    def try_pgcl(self, pgcl: Callable[..., object]) -> Trials:
        """Call the function with random SCLs, for the check."""
        return [_call(pgcl, random.sample(range(1000), 6)) for _ in range(TRIAL_COUNT)]

    def try_vcl(self, vcl: Callable[..., object]) -> Trials:
        """Call the function with random log records and PGCLs, for the check."""
        trials = []
        for first in random.sample(range(1, 1000), TRIAL_COUNT):
            issued = [
                (first + offset, group) for offset, group in enumerate(["A", "B", *random.choices("AB", k=4)])
            ]
            pgcls = {name: random.choice([lsn for lsn, group in issued if group == name]) for name in "AB"}
            trials.append(_call(vcl, issued, pgcls))
        return trials

    def try_vdl(self, vdl: Callable[..., object]) -> Trials:
        """Call the function with random consistency points and VCLs, for the check."""
        return [
            _call(vdl, sorted(random.sample(range(1, 1000), 4)), random.randrange(1000))
            for _ in range(TRIAL_COUNT)
        ]

    def try_quorums(self, good: Callable[..., object]) -> Trials:
        """Call the function with quorums near the smallest valid ones for a random number of copies, for the check."""
        per_az = random.randrange(5, 30)
        return [
            [3 * per_az, write, read, bool(good(3 * per_az, write, read))]
            for write in range(2 * per_az - 1, 2 * per_az + 2)
            for read in range(per_az, per_az + 3)
        ]


def _call(function: Callable[..., object], *arguments: Any) -> list[Any]:
    """Return the arguments and the result. The function gets copies, because it may sort or empty them."""
    return [*arguments, function(*copy.deepcopy(arguments))]


def _quorum_loss_risk(gigabytes: float, *, read_quorum: int, copies_per_az: int) -> float:
    """Each copy fails once a year, and is repaired at 1 GB a second (FACTS 2.3). No second AZ fails."""
    rates = Rates(copy_mttf=HOURS_PER_YEAR, copy_mttr=gigabytes / 3600, az_mttf=1e15, az_mttr=1)
    return lost_within(
        AZ_OUTAGE_HOURS, mean_time_to_loss(read_quorum, Placement((copies_per_az,) * 2), rates)
    )
