"""Lesson 04's scenario: time commits and repairs on the storage nodes, and test the learner's quorum rules."""

import copy
import random
import statistics
import time
from collections.abc import Callable
from typing import Any

lazy from IPython.display import display

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.lab_events import NodeEvent, parse_fault_event
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.helpers import CHANGE_SECONDS, BackgroundStatement
from aurora_lab.course.scenarios.waiting import poll_while_pending, query_with_retry, wait_while
from aurora_lab.course.views import map_model, plot_style
from aurora_lab.course.views.cluster_map import render_volume
from aurora_lab.course.views.map_model import LiveState
from aurora_lab.emulator.client.client import region_status
from aurora_lab.models.availability import Placement, Rates, lost_within, mean_time_to_loss
from aurora_lab.models.quorum import AURORA_QUORUM

RUN_TITLES = {"well": "all six healthy", "one_slow": "b1 slow", "no_spare": "b1 slow, c1 and c2 paused"}
SEGMENT_SIZES_GB = (1, 10, 100, 1000, 10000)
MAX_RISK = 1e-8
AZ_OUTAGE_HOURS = 6
HOURS_PER_YEAR = 8766
TRIAL_COUNT = 20
WATCH_SECONDS = 2.0
"""How long a commit without a write quorum is watched, and how long a probe's state stays on the live map."""
PROBE_INSERT = "insert into measurements values (99) on conflict (number) do update set at = now()"
PROBE_READ = "select aurora_db_instance_identifier(), count(*) from measurements"

Trials = list[list[Any]]
"""For each call of a learner's function, its arguments followed by its result."""


class StorageScenario(Scenario):
    """Measures commits and repairs while storage nodes fail."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self._runs: dict[str, list[tuple[float, float]]] = {}

    def wait_for_commit(self, commit: BackgroundStatement) -> None:
        """Wait for a commit, and print its state. With fewer than four storage nodes, give up after two seconds."""
        reason = self._watch_commit(commit)
        print_line(f"{commit!r}{reason}")

    def probe(self) -> None:
        """Try a commit and a query, and show the results below a picture of the storage nodes."""
        cluster = self.cluster.describe()
        if writer := self._wait_for_writer():
            self.cluster.query("select 1")  # After a failover, this waits for the endpoint to move.
            commit = BackgroundStatement(cluster["Endpoint"], PROBE_INSERT, ())
            reason = self._watch_commit(commit)
            outcome = f"Commit on {writer}: {commit.state}{reason}"
        else:
            outcome = "No commit: there is no writer"
        rows = query_with_retry(lambda: {"host": cluster["ReaderEndpoint"]}, PROBE_READ, (), CHANGE_SECONDS)
        time.sleep(WATCH_SECONDS)
        # The picture stays on the screen while the lesson asks what the read quorum is for.
        volume = {**self._fetch_status()["volume"], "hides_recovery": True}
        picture = render_volume(volume, outcome, f"Query on {rows[0][0]}: answered")
        display(picture)  # type: ignore[no-untyped-call]

    def _fetch_status(self) -> LiveState:
        self.cluster.describe()  # raises the usual error if the cluster doesn't exist
        clusters: list[LiveState] = region_status(Home(default_home()))["clusters"]
        return next(item for item in clusters if item["id"] == self.cluster.name)

    def _watch_commit(self, commit: BackgroundStatement) -> str:
        """Wait until the commit ends, and return "". If it can't end, return the reason as a suffix for its state."""
        commit.join(WATCH_SECONDS)
        if not commit.is_alive():
            return ""
        nodes_up = map_model.count_nodes_up(self._fetch_status()["volume"])
        if not AURORA_QUORUM.can_write(nodes_up):
            return f" ({nodes_up} of {AURORA_QUORUM.copies} nodes up)"
        poll_while_pending(lambda: "The commit is slow." if commit.is_alive() else "", CHANGE_SECONDS)
        return ""

    def _wait_for_writer(self) -> str:
        """Wait until a writer runs, and return its name. Return "" once the region reports that it can't start one."""
        writer = ""

        def pending_reason() -> str:
            nonlocal writer
            status = self._fetch_status()
            serving = filter(map_model.is_serving, status["instances"])
            writer = next((item["id"] for item in serving if item["role"] == map_model.WRITER), "")
            is_stuck = status["problem"] and not status["volume"]["read_quorum"]
            return "" if writer or is_stuck else f"{self.cluster.name} has no writer yet."

        wait_while(pending_reason, CHANGE_SECONDS)
        return writer

    def time_commits(self, name: str, seconds: float = 3.0) -> None:
        """Commit rows to the table `pace` as fast as possible, and record under `name` how long each one takes."""
        points = self._runs[name] = []
        with self._connect() as session:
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
            panel.set(title=title, xlabel="time (seconds)", yscale="log", ylim=(0.1, 200_000))
            label = "not measured"
            if points := self._runs.get(name):
                times, durations = zip(*points, strict=True)
                panel.scatter(times, durations, s=5, color=plot_style.GOOD, label="one commit")
                median = statistics.median(durations)
                panel.axhline(median, color="black", linestyle="--", label="median")
                label = f"{len(points)} commits\nmedian: {median:.1f} ms\nslowest: {max(durations):.0f} ms"
                if name == "no_spare":
                    at, slowest = max(points, key=lambda point: point[1])
                    offset = (12 if at < times[-1] / 2 else -12, -22)
                    plot_style.annotate(panel, "waited for b1", at, slowest, offset)
            panel.text(0.5, 0.97, label, transform=panel.transAxes, ha="center", va="top", fontweight="bold")
        panels[0].set_yticks([1, 10, 100, 1000], ["1", "10", "100", "1,000"])
        panels[0].set_ylabel("time per commit (ms)")
        plot_style.show(figure)

    def repair_time(self, node: str) -> float | None:
        """Return the seconds from a node's latest destruction until it was rebuilt, or None before that."""
        lost, rebuilt = self._find_repair_events(node)
        if lost and rebuilt and rebuilt["Date"] > lost["Date"]:
            return float((rebuilt["Date"] - lost["Date"]).total_seconds())
        return None

    def wait_for_repair(self, node: str) -> float | None:
        """Wait until a destroyed node is rebuilt, and return `repair_time`. Return None if it was never destroyed."""
        lost, _ = self._find_repair_events(node)
        if not lost:
            print_line(f"There is no repair to wait for: {node} hasn't been destroyed.")
            return None
        wait_while(lambda: "" if self.repair_time(node) else f"{node} isn't rebuilt yet.", CHANGE_SECONDS)
        _, rebuilt = self._find_repair_events(node)
        print_line(rebuilt["Message"])
        return self.repair_time(node)

    def _find_repair_events(self, node: str) -> list[Document]:
        """Return the latest events of a node's destruction and of its rebuild. A missing one is empty."""
        pages = self.cluster.rds.get_paginator("describe_events").paginate(
            SourceType="db-cluster", SourceIdentifier=self.cluster.name, Duration=24 * 60
        )
        latest = {}
        for page in pages:
            for event in page["Events"]:
                fault = parse_fault_event(event)
                if isinstance(fault, NodeEvent) and fault.node == node:
                    latest[fault.change] = event
        return [latest.get("destroyed", {}), latest.get("rebuilt", {})]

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
