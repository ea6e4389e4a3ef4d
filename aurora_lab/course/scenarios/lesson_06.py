"""Lesson 06's scenario: load a Serverless v2 cluster, wait for it to scale or pause, and plot its capacity."""

import asyncio
import math
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import psycopg

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.waiting import LastingCauseError, poll_while_pending
from aurora_lab.course.views import plot_style
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.metering import SERVERLESS_CLASS
from aurora_lab.models.serverless import MIN_ACUS, TIERS_SCALED_WITH_WRITER

Step = tuple[float, float]
"""A time, and the ACUs from then on."""

BURN_CPU_SQL = """do $$ declare ends timestamptz := clock_timestamp() + interval '{seconds:f} s';
  begin while clock_timestamp() < ends loop perform sqrt(2); end loop; end $$"""
CLIENTS_SQL = """select distinct coalesce(nullif(application_name, ''), 'a client without a name') from pg_stat_activity
  where datname is not null and usename <> 'rdsadmin' and pid <> pg_backend_pid() order by 1"""
# Stall timeouts for an instance to scale up, scale down and resume.
SCALE_UP_SECONDS = 30.0
SCALE_DOWN_SECONDS = 60.0
RESUME_SECONDS = 30.0

DISCONNECT_SECONDS = 1.0
"""The stall timeout for a server to notice that a client has disconnected."""
LINE_WIDTHS = (5.0, 2.0, 2.0)
"""The first line is wider, so that it stays visible if another instance has the same capacity."""
LEAD_MINUTES = 0.5
"""A plot starts this long before the load, to show the rise from the idle capacity."""
MAX_MEASUREMENT_INTERVAL_SECONDS = 5.0
"""The region measures each server once a second, and less often on a busy machine."""
POLL_SECONDS = 0.5
"""Longer than in other waits, because each poll makes several calls to the region."""


def _clip_to_lead(steps: Sequence[Step], interval_minutes: float) -> list[Step]:
    """Return the steps, as (minutes since the load began, ACUs), from LEAD_MINUTES before the load.

    The region backdates each measurement to the previous one. A rise that seems to precede the load is moved to 0.
    """
    before = [step for step in steps if step[0] < 0]
    early_rise: list[Step] = []
    while len(before) > 1 and before[-1][0] > -interval_minutes and before[-1][1] > before[-2][1] > 0:
        early_rise.insert(0, (0.0, before.pop()[1]))
    earlier = [acus for at, acus in before if at <= -LEAD_MINUTES]
    first = [(-LEAD_MINUTES, earlier[-1])] if earlier else []
    lead = [step for step in before if step[0] > -LEAD_MINUTES]
    return [*first, *lead, *early_rise, *(step for step in steps if step[0] >= 0)]


class ServerlessScenario(Scenario):
    """Puts load on a Serverless v2 cluster, and shows how its capacity responds."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self._load_ends: dict[datetime, datetime] = {}
        """When each load ended, by its start time."""

    def metric_points(
        self,
        name: str,
        since: datetime,
    ) -> list[tuple[float, float]]:
        """Return an instance's capacity in CloudWatch as (seconds after `since`, ACUs), one point per lab minute."""
        datapoints = self.cluster.cloudwatch.get_metric_statistics(
            Namespace="AWS/RDS",
            MetricName="ServerlessDatabaseCapacity",
            Dimensions=[{"Name": "DBInstanceIdentifier", "Value": name}],
            StartTime=since,
            EndTime=datetime.now(UTC) + timedelta(seconds=2),
            Period=1,  # would be 60 on AWS, but a lab minute is shorter than a real one
            Statistics=["Maximum"],
        )["Datapoints"]
        return sorted(
            ((point["Timestamp"] - since).total_seconds(), point["Maximum"]) for point in datapoints
        )

    def generate_load(self, host: str = "", seconds: float = 5.0, clients: int = 2) -> datetime:
        """Run CPU-bound queries on the writer (or on `host`), and return the start time.

        The queries take `seconds`, and are repeated until an instance has scaled up.
        """
        host = host or self._host
        query = BURN_CPU_SQL.format(seconds=seconds).encode()
        started_at = datetime.now(UTC)

        def run_queries() -> str:
            list(executor.map(lambda session: session.execute(query), sessions))
            self._load_ends[started_at] = datetime.now(UTC)
            minimum, maximum = self._capacity_range()
            if minimum == maximum:
                raise LastingCauseError("No instance can scale, because the minimum equals the maximum.")
            has_scaled = any(points[-1]["acus"] > minimum for points in self._capacity_history().values())
            return "" if has_scaled else "No instance has scaled up yet."

        try:
            with ExitStack() as stack:
                sessions = [stack.enter_context(self._connect(host)) for _ in range(clients)]
                executor = stack.enter_context(ThreadPoolExecutor(clients))
                started_at = datetime.now(UTC)  # connecting can take seconds, and isn't part of the load
                reason = poll_while_pending(run_queries, SCALE_UP_SECONDS)
        except psycopg.Error as error:
            reason = f"A client got an error: {error}"
        if reason:
            print_line(reason)
        return started_at

    def run_load(self, host: str = "", seconds: float = 8.0) -> datetime:
        """Run `generate_load`, and record it in the table `rush` for the checks. Return the start time."""
        host = host or self._host
        self.cluster.query(
            "create table if not exists rush (began timestamptz, ended timestamptz, asked text)"
        )
        print_line("Running queries from two clients ...")
        began = self.generate_load(host, seconds)
        self.cluster.query("insert into rush values (%s, clock_timestamp(), %s)", began, host)
        return began

    def connect_and_give_up(self) -> str:
        """Connect to the cluster endpoint, and give up as soon as the writer starts to resume.

        Return the time of the attempt, in ISO format.
        """
        with ThreadPoolExecutor(1) as executor:  # a notebook's own event loop is already running
            return executor.submit(asyncio.run, self._connect_and_give_up()).result()

    async def _connect_and_give_up(self) -> str:
        writer = self.cluster.writer()
        host = self._host
        event_count = len(self.cluster.events(writer))
        started_at = datetime.now(UTC)
        attempt = asyncio.create_task(psycopg.AsyncConnection.connect(host=host))
        while not attempt.done() and len(self.cluster.events(writer)) == event_count:
            await asyncio.wait([attempt], timeout=0.02)
        if attempt.cancel():
            print_line("The client gave up while the instance was resuming.")
        else:
            await attempt.result().close()
            print_line("The client connected before it could give up.")
        return started_at.isoformat()

    def wait_for_min_capacity(self, *names: str) -> None:
        """Wait until CloudWatch shows these instances (by default, all) at their minimum capacity for a minute."""
        names = names or tuple(self.cluster.instances())
        since = datetime.now(UTC) + timedelta(seconds=1)
        latest_acus: dict[str, list[float]] = {}

        def pending_reason() -> str:
            self._require_serverless(names)
            minimum, _ = self._capacity_range()
            latest_acus.update(
                (name, [acus for _, acus in self.metric_points(name, since)[-1:]]) for name in names
            )
            if current := ", ".join(f"{name} {acus[0]:4.1f}" for name, acus in latest_acus.items() if acus):
                overwrite_line(f"Waiting for the minimum capacity. ACUs: {current}")
            above_minimum = [name for name, acus in latest_acus.items() if not acus or acus[0] > minimum]
            return f"Not back to {minimum:g} ACUs yet: {', '.join(above_minimum)}." if above_minimum else ""

        # The line above shows the progress, so the reason is printed only if the wait fails.
        reason = poll_while_pending(
            pending_reason,
            SCALE_DOWN_SECONDS,
            lambda: str(latest_acus),
            report_after=math.inf,
            interval=POLL_SECONDS,
        )
        print_line(f"\n{reason}" if reason else "")

    def plot_capacity(self, began: datetime, *names: str) -> None:
        """Plot the capacity of these instances (by default, all) since `began`, one line per instance."""
        figure, axes = plot_style.subplots()
        minute_seconds = self.cluster.lab_minute_seconds
        instances = self.cluster.instances()
        peaks = []
        # CloudWatch has one point per lab minute, and fewer on a busy machine. The region has every step.
        history = self._capacity_history()
        for index, name in enumerate(names or sorted(instances)):
            if name not in history:
                continue
            points = [(point["at"], point["acus"]) for point in history[name]]
            points.append((max(time.time(), points[-1][0]), points[-1][1]))
            steps = _clip_to_lead(
                [((at - began.timestamp()) / minute_seconds, acus) for at, acus in points],
                MAX_MEASUREMENT_INTERVAL_SECONDS / minute_seconds,
            )
            minutes, acus = zip(*steps, strict=True)
            role = "writer" if name == self.cluster.writer() else f"tier {instances[name]['PromotionTier']}"
            width = LINE_WIDTHS[min(index, len(LINE_WIDTHS) - 1)]
            axes.step(minutes, acus, linewidth=width, where="post", label=f"{name} ({role})")
            peaks += [(at, value) for at, value in steps if at >= 0]
        minute, highest = max(peaks, key=lambda step: step[1], default=(0, MIN_ACUS))
        axes.axvline(0, color=plot_style.NEUTRAL, linestyle=":", label="load begins")
        if ended := self._load_ends.get(began):
            end_minute = (ended - began).total_seconds() / minute_seconds
            axes.axvline(end_minute, color=plot_style.NEUTRAL, linestyle="-.", label="load ends")
            plot_style.mark_span(axes, 0, end_minute, "load")
        axes.set(
            title="Capacity before, during and after the load",
            xlabel="time since the load began (lab minutes)",
            ylabel="capacity (ACUs)",
            ylim=(0, 1.25 * highest),
        )
        plot_style.annotate(axes, "peak", minute, highest, offset=(24, -28))
        plot_style.show(figure)

    def plot_range(self, needed: Sequence[float]) -> None:
        """Plot the ACUs that a day's load needs in each hour, and what is billed with the cluster's range."""
        scaling = self.cluster.describe()["ServerlessV2ScalingConfiguration"]
        minimum = scaling["MinCapacity"]
        maximum = scaling["MaxCapacity"]
        billed = [min(max(acus, minimum), maximum) for acus in needed]
        figure, axes = plot_style.subplots()
        axes.stairs(billed, fill=True, color=plot_style.GOOD, alpha=0.35, label="billed ACU-hours")
        axes.stairs(needed, baseline=None, color="black", linewidth=2, label="needed by the load")
        for name, acus in (("minimum", minimum), ("maximum", maximum)):
            axes.axhline(acus, color=plot_style.NEUTRAL, linestyle="--")
            axes.text(
                24.2, acus, f"{name}: {acus:g}", verticalalignment="center", fontweight="bold", fontsize=9
            )
        axes.set(
            title=f"One instance's day, with a range of {minimum:g} to {maximum:g} ACUs",
            xlabel="hour of the day",
            ylabel="capacity (ACUs)",
            xticks=range(0, 25, 3),
            xlim=(0, 24),
            ylim=(0, 1.15 * max(maximum, *needed)),
        )
        plot_style.show(figure)

    def plot_days(self, days: Mapping[str, Sequence[tuple[float, float]]]) -> dict[str, float]:
        """Plot each workload's capacity over a day, given as (hour, ACUs) steps. Return its ACU-hours."""
        rows = math.ceil(len(days) / 3)
        figure, _ = plot_style.subplots(
            rows=rows, columns=3, height=1.4 * (rows + 1), sharex=True, sharey=True
        )
        acu_hours = {}
        for axes, (name, steps) in zip(figure.axes, days.items(), strict=False):
            points = [*steps, (24, steps[-1][1])]
            acu_hours[name] = sum(acus * (end - start) for (start, acus), (end, _) in pairwise(points))
            hours, capacities = zip(*points, strict=True)
            axes.fill_between(
                hours, capacities, step="post", color=plot_style.GOOD, alpha=0.35, label="billed ACU-hours"
            )
            axes.set(title=name, xticks=range(0, 25, 6), xlim=(0, 24))
            axes.set(xlabel="hour of the day", ylabel="capacity (ACUs)")
            axes.label_outer()
        plot_style.show(figure)
        return acu_hours

    def print_pause_events(self, *names: str) -> None:
        """Print the pause and resume events of these instances (by default, all), and whether each is paused now.

        If one is resuming, wait for that first.
        """
        names = names or tuple(self.cluster.instances())
        states: dict[str, str] = {}

        def pending_reason() -> str:
            self._require_serverless(names)
            statuses = self._instance_statuses()
            states.update((name, statuses[name]["serverless"]["pause"] or "running") for name in names)
            return "An instance is still resuming." if "resuming" in states.values() else ""

        reason = poll_while_pending(pending_reason, RESUME_SECONDS, interval=POLL_SECONDS)
        events = [(at, name, text) for name in names for at, text in self.cluster.events(name)]
        for at, name, text in sorted(events):
            if "pause" in text.lower() or "resume" in text.lower():
                print_line(f"{at:%H:%M:%S} {name} {text}")
        print_line(reason or "Now: " + ", ".join(f"{name} is {state}" for name, state in states.items()))

    def wait_until_paused(self, *names: str, seconds: float = 60.0) -> None:
        """Wait until these instances (by default, all) are paused, or for `seconds` without progress.

        If they can't pause, print the cause and return at once.
        """
        names = names or tuple(self.cluster.instances())
        print_line("Waiting for the pause ...")

        def pending_reason() -> str:
            self._require_serverless(names)
            statuses = self._instance_statuses()
            running = [name for name in names if statuses[name]["serverless"]["pause"] != "paused"]
            if not running:
                return ""
            self._require_able_to_pause(running, statuses, seconds)
            causes = {
                cause for name in running for cause in statuses[name]["serverless"]["not_paused_because"]
            }
            cause = "; ".join(sorted(causes)) or "each connection restarts the idle time"
            return f"Still running: {', '.join(running)} ({cause})."

        reason = poll_while_pending(pending_reason, seconds, interval=POLL_SECONDS)
        print_line(reason or f"Paused: {', '.join(names)}")

    def _require_serverless(self, names: Sequence[str]) -> None:
        """Raise LastingCauseError unless these are serverless instances that run, or soon will."""
        instances = self.cluster.instances()
        if not names:
            raise LastingCauseError(f"{self.cluster.name} has no instances.")
        for name in names:
            if name not in instances:
                raise LastingCauseError(f"{self.cluster.name} has no instance {name}.")
            instance = instances[name]
            if instance["DBInstanceClass"] != SERVERLESS_CLASS:
                raise LastingCauseError(f"{name} is provisioned, so it neither scales nor pauses.")
            if instance["DBInstanceStatus"] == "stopped":
                raise LastingCauseError(f"{name} is stopped. Start it with rds.start_db_cluster(...).")

    def _require_able_to_pause(self, names: Sequence[str], statuses: Document, seconds: float) -> None:
        """Raise LastingCauseError if one of these instances can't pause within `seconds`."""
        scaling = self.cluster.describe()["ServerlessV2ScalingConfiguration"]
        if scaling["MinCapacity"] > 0:
            raise LastingCauseError(
                f"It can't pause, because the minimum is {scaling['MinCapacity']:g} ACUs. Set the minimum to 0."
            )
        idle_seconds = min(statuses[name]["serverless"]["idle_lab_seconds"] for name in names)
        remaining = (scaling["SecondsUntilAutoPause"] - idle_seconds) / 60 * self.cluster.lab_minute_seconds
        instances = self.cluster.instances()
        writer = self.cluster.writer()
        # The writer, and the readers that pause with it, wait for all other instances (FACTS 5.18, 5.19).
        if any(
            name == writer or instances[name]["PromotionTier"] in TIERS_SCALED_WITH_WRITER for name in names
        ):
            names = list(instances)
            self._require_serverless(names)
        for name in names:
            if statuses[name]["connections"] and (clients := self._list_lasting_clients(instances[name])):
                raise LastingCauseError(
                    f"It can't pause, because {name} has an open connection from {clients}. Close it, and wait again."
                )
        if remaining > seconds:
            raise LastingCauseError(
                f"It can't pause for another {remaining:.0f} real seconds, because SecondsUntilAutoPause is "
                f"{scaling['SecondsUntilAutoPause']}. Lower that, or speed up the clock with lab.clock(50)."
            )

    def _list_lasting_clients(self, instance: Document) -> str:
        """Return the names of the programs that stay connected to an instance, or "" if there are none."""
        try:
            with self._connect(instance["Endpoint"]["Address"]) as session:
                return poll_while_pending(
                    lambda: ", ".join(name for (name,) in session.execute(CLIENTS_SQL)),
                    DISCONNECT_SECONDS,
                    report_after=math.inf,
                )
        except psycopg.OperationalError:
            return "an unknown client"

    def _capacity_range(self) -> tuple[float, float]:
        """Return the lowest and the highest capacity of a running instance."""
        scaling = self.cluster.describe().get("ServerlessV2ScalingConfiguration")
        if scaling is None:
            raise LastingCauseError(f"{self.cluster.name} has no capacity range.")
        return max(scaling["MinCapacity"], MIN_ACUS), scaling["MaxCapacity"]

    def _capacity_history(self) -> dict[str, list[dict[str, float]]]:
        history = client.call_lab_api(Home(default_home()), f"capacity?cluster={self.cluster.name}")
        curves = sorted(history["instances"], key=lambda curve: curve["until"])  # a name may have been reused
        return {curve["instance"]: curve["points"] for curve in curves}

    def _instance_statuses(self) -> Document:
        clusters = client.region_status(Home(default_home()))["clusters"]
        return {instance["id"]: instance for cluster in clusters for instance in cluster["instances"]}
