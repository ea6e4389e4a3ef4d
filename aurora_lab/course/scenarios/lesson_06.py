"""Lesson 06's scenario: load a Serverless v2 cluster, wait for it to scale or pause, and plot its capacity."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from threading import Event, Thread

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.waiting import poll_while_pending
from aurora_lab.course.views import plot_style
from aurora_lab.emulator.client import client

MIN_ACUS = 0.5
BURN_CPU_SQL = """do $$ declare ends timestamptz := clock_timestamp() + interval '0.4 s';
  begin while clock_timestamp() < ends loop perform sqrt(2); end loop; end $$"""
SCALE_UP_SECONDS, SCALE_DOWN_SECONDS = 30.0, 60.0
"""Stall timeouts for an instance to scale up and down."""
LINE_WIDTHS = (5.0, 2.0, 2.0)
"""The first line is wider, so that it stays visible if another instance has the same capacity."""
LEAD_MINUTES = 3
"""A plot starts this long before the load, to show the rise from the idle capacity."""
PAUSED_EVENT = "Successfully paused"


def _clip_to_lead(steps: Sequence[tuple[float, float]]) -> list[tuple[float, float]]:
    """Return the steps, as (minutes since the load began, ACUs), from LEAD_MINUTES before the load.

    The region applies a measurement to the whole time since its last one, so it may date the rise before the load.
    """
    before = [step for step in steps if step[0] < 0]
    early_rise: list[tuple[float, float]] = []
    while len(before) > 1 and before[-1][0] > -LEAD_MINUTES and before[-1][1] > before[-2][1] > 0:
        early_rise.insert(0, (0.0, before.pop()[1]))
    first = [(-LEAD_MINUTES, acus) for at, acus in before if at <= -LEAD_MINUTES][-1:]
    lead = [step for step in before if step[0] > -LEAD_MINUTES]
    return [*first, *lead, *early_rise, *(step for step in steps if step[0] >= 0)]


class ServerlessScenario(Scenario):
    """Puts load on a Serverless v2 cluster, and shows how its capacity responds."""

    def metric_points(
        self,
        name: str,
        since: datetime,
        statistic: str = "Maximum",
        metric: str = "ServerlessDatabaseCapacity",
    ) -> list[tuple[float, float]]:
        """Return an instance's CloudWatch metric as (seconds after `since`, value), one point per lab minute."""
        datapoints = self.cluster.cloudwatch.get_metric_statistics(
            Namespace="AWS/RDS",
            MetricName=metric,
            Dimensions=[{"Name": "DBInstanceIdentifier", "Value": name}],
            StartTime=since,
            EndTime=datetime.now(UTC) + timedelta(seconds=2),
            Period=1,  # would be 60 on AWS, but a lab minute is shorter than a real one
            Statistics=[statistic],
        )["Datapoints"]
        return sorted(
            ((point["Timestamp"] - since).total_seconds(), point[statistic]) for point in datapoints
        )

    def generate_load(self, host: str = "", seconds: float = 5.0, clients: int = 2) -> datetime:
        """Run CPU-bound clients on the writer (or on `host`) until an instance scales up. Return the start time."""
        host, started_at, done = host or self.cluster.describe()["Endpoint"], datetime.now(UTC), Event()
        threads = [Thread(target=_burn_cpu, args=(host, done)) for _ in range(clients)]
        for thread in threads:
            thread.start()

        def pending_reason() -> str:
            acus = [
                value
                for name in self.cluster.instances()
                for _, value in self.metric_points(name, started_at)
            ]
            return "" if max(acus, default=0) > MIN_ACUS else "No instance has scaled up yet."

        time.sleep(seconds)
        poll_while_pending(pending_reason, SCALE_UP_SECONDS)
        done.set()
        for thread in threads:
            thread.join()
        return started_at

    def run_load(self, host: str = "", seconds: float = 5.0) -> datetime:
        """Run `generate_load`, and record it in the table `rush` for the checks. Return the start time."""
        host = host or self.cluster.describe()["Endpoint"]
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
        import psycopg  # noqa: PLC0415

        writer, host = self.cluster.writer(), self.cluster.describe()["Endpoint"]
        event_count, started_at = len(self.cluster.events(writer)), datetime.now(UTC)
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
            latest_acus.update(
                (name, [acus for _, acus in self.metric_points(name, since)[-1:]]) for name in names
            )
            current = ", ".join(f"{name} {acus[0]:4.1f}" for name, acus in latest_acus.items() if acus)
            overwrite_line(f"Waiting for the minimum capacity. ACUs: {current}")
            above_minimum = [name for name, acus in latest_acus.items() if not acus or acus[0] > MIN_ACUS]
            return f"Not back to {MIN_ACUS} ACUs yet: {', '.join(above_minimum)}." if above_minimum else ""

        reason = poll_while_pending(pending_reason, SCALE_DOWN_SECONDS, lambda: str(latest_acus))
        print_line(f"\n{reason}" if reason else "")

    def plot_capacity(self, began: datetime, *names: str) -> None:
        """Plot the capacity of these instances (by default, all) since `began`, one line per instance."""
        figure, axes = plot_style.subplots()
        minute_seconds = self.cluster.lab_minute_seconds
        instances, peaks = self.cluster.instances(), []
        # CloudWatch has one point per lab minute, and fewer on a busy machine. The region has every step.
        history = client.call_lab_api(Home(default_home()), f"capacity?cluster={self.cluster.name}")
        curves = {curve["instance"]: curve for curve in history["instances"]}
        for index, name in enumerate(names or sorted(instances)):
            if name not in curves:
                continue
            points = [(point["at"], point["acus"]) for point in curves[name]["points"]]
            points.append((max(time.time(), points[-1][0]), points[-1][1]))
            steps = _clip_to_lead([((at - began.timestamp()) / minute_seconds, acus) for at, acus in points])
            minutes, acus = zip(*steps, strict=True)
            role = "writer" if name == self.cluster.writer() else f"tier {instances[name]['PromotionTier']}"
            width = LINE_WIDTHS[min(index, len(LINE_WIDTHS) - 1)]
            axes.step(minutes, acus, linewidth=width, where="post", label=f"{name} ({role})")
            peaks += [(value, at) for value, at in zip(acus, minutes, strict=True) if at >= 0]
        highest, minute = max(peaks, default=(MIN_ACUS, 0))
        axes.axvline(0, color=plot_style.NEUTRAL, linestyle=":", label="load begins")
        axes.set(
            title="Capacity before, during and after the load",
            xlabel="time since the load began (lab minutes)",
            ylabel="capacity (ACUs)",
            ylim=(0, 1.35 * highest),
        )
        plot_style.annotate(axes, f"peak: {highest:g} ACUs", minute, highest, offset=(24, 20))
        plot_style.show(figure)

    def plot_days(self, days: Mapping[str, Sequence[tuple[float, float]]]) -> dict[str, float]:
        """Plot each workload's capacity over a day, given as (hour, ACUs) steps. Return its ACU-hours."""
        figure, _ = plot_style.subplots(
            rows=-(-len(days) // 3), columns=3, height=4.2, sharex=True, sharey=True
        )
        acu_hours = {}
        for axes, (name, steps) in zip(figure.axes, days.items(), strict=False):
            points = [*steps, (24, steps[-1][1])]
            acu_hours[name] = sum(acus * (end - start) for (start, acus), (end, _) in pairwise(points))
            hours, capacities = zip(*points, strict=True)
            axes.fill_between(
                hours, capacities, step="post", color=plot_style.GOOD, alpha=0.6, label="billed ACU-hours"
            )
            axes.set(title=f"{name}\n{acu_hours[name]:g} ACU-hours", xticks=range(0, 25, 6), xlim=(0, 24))
            axes.set(xlabel="hour of the day", ylabel="capacity (ACUs)")
            axes.label_outer()
        plot_style.show(figure)
        return acu_hours

    def print_pause_events(self, *names: str) -> None:
        """Print the pause and resume events of these instances (by default, all), from DescribeEvents."""
        names = names or tuple(self.cluster.instances())
        events = [(at, name, text) for name in names for at, text in self.cluster.events(name)]
        for at, name, text in sorted(events):
            if "pause" in text.lower() or "resume" in text.lower():
                print_line(f"{at:%H:%M:%S} {name} {text}")

    def wait_until_paused(self, *names: str, seconds: float = 60.0) -> None:
        """Wait until these instances (by default, all) are paused, or for `seconds` without progress."""
        names = names or tuple(self.cluster.instances())
        print_line("Waiting for the pause ...")

        def pending_reason() -> str:
            last_events = {name: self.cluster.events(name)[-1][1] for name in names}
            reasons = [
                f"{name} is still running ({text})"
                for name, text in last_events.items()
                if PAUSED_EVENT not in text
            ]
            return "; ".join(reasons)

        if reason := poll_while_pending(pending_reason, seconds):
            print_line(f"{reason}. Pausing requires a minimum of 0 ACUs, and no open connections.")
        else:
            print_line(f"Paused: {', '.join(names)}")


def _burn_cpu(host: str, done: Event) -> None:
    import psycopg  # noqa: PLC0415

    try:
        with psycopg.connect(host=host, autocommit=True) as session:
            while not done.is_set():
                session.execute(BURN_CPU_SQL)
    except psycopg.Error as error:
        print_line(f"A client got an error: {error}")
