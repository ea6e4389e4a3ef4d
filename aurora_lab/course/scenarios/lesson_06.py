"""Lesson 06's scenario: load a Serverless v2 cluster, wait for it to scale or pause, and plot its capacity."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta
from threading import Event, Thread

from aurora_lab.course.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.waiting import poll_while_pending

MIN_ACUS = 0.5
BURN_CPU_SQL = """do $$ declare ends timestamptz := clock_timestamp() + interval '0.4 s';
  begin while clock_timestamp() < ends loop perform sqrt(2); end loop; end $$"""
SCALE_UP_SECONDS, SCALE_DOWN_SECONDS = 30.0, 60.0
"""Stall timeouts for an instance to scale up and down."""
LINE_STYLES = (("-", 6, "skyblue"), ("--", 2, "black"), (":", 3, "tab:orange"), ("-.", 2, "tab:blue"))
"""Styles that keep both lines visible if two instances have the same capacity."""
PAUSED_EVENT = "Successfully paused"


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
        for client in threads:
            client.start()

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
        for client in threads:
            client.join()
        return started_at

    def wait_for_min_capacity(self, *names: str) -> None:
        """Wait until CloudWatch shows these instances at their minimum capacity for a whole minute."""
        since = datetime.now(UTC) + timedelta(seconds=1)
        latest_acus: dict[str, list[float]] = {}

        def pending_reason() -> str:
            latest_acus.update(
                (name, [acus for _, acus in self.metric_points(name, since)[-1:]]) for name in names
            )
            above_minimum = [name for name, acus in latest_acus.items() if not acus or acus[0] > MIN_ACUS]
            return f"Not back to {MIN_ACUS} ACUs yet: {', '.join(above_minimum)}." if above_minimum else ""

        if reason := poll_while_pending(pending_reason, SCALE_DOWN_SECONDS, lambda: str(latest_acus)):
            print_line(reason)

    def plot_capacity(self, began: datetime, *names: str) -> None:
        """Plot the capacity of these instances since `began`, one line per instance."""
        import matplotlib.pyplot as plt  # noqa: PLC0415

        _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
        for name, (style, width, color) in zip(names, LINE_STYLES, strict=False):
            points = self.metric_points(name, began)
            minutes = [0, *(at / self.cluster.lab_minute_seconds for at, _ in points)]
            acus = [value for _, value in (*points[:1], *points)]
            axes.step(minutes, acus, style, c=color, lw=width, where="pre", label=name)
        axes.set(xlabel="AWS minutes", ylabel="ACUs", ylim=(0, None))
        axes.legend(loc="upper right")
        plt.show()

    def print_pause_events(self, *names: str) -> None:
        """Print the pause and resume events of these instances."""
        events = [(at, name, text) for name in names for at, text in self.cluster.events(name)]
        for at, name, text in sorted(events):
            if "pause" in text.lower() or "resume" in text.lower():
                print_line(f"{at:%H:%M:%S} {name} {text}")

    def wait_until_paused(self, *names: str, seconds: float = 60.0) -> None:
        """Wait until these instances are paused, or for `seconds` without progress, and print the result."""

        def pending_reason() -> str:
            last_events = {name: self.cluster.events(name)[-1][1] for name in names}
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


def _burn_cpu(host: str, done: Event) -> None:
    import psycopg  # noqa: PLC0415

    try:
        with psycopg.connect(host=host, autocommit=True) as session:
            while not done.is_set():
                session.execute(BURN_CPU_SQL)
    except psycopg.Error as error:
        print_line(f"A client got an error: {error}")
