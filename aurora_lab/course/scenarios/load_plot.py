"""`lab.plot_load`: plots an instance's database load second by second, from Performance Insights."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.course.output import print_line

MAX_WAIT_EVENTS, MAX_STATEMENTS = 6, 5
MAX_STATEMENT_CHARS = 90
LONG_PLOT_SECONDS = 300.0
"""A plot that covers more than this many seconds is labeled in minutes."""
CPU = "CPU"
COLORS_BY_WAIT_TYPE = {
    CPU: ("#2f7d32",),
    "IO": ("#3866b6", "#7f9fd4", "#b9c9e8"),
    "Lock": ("#c4622d", "#e39a6f", "#7d3d1b", "#f0c4a8"),
}
OTHER_COLORS = ("#6b7280", "#a3a9b3", "#3f4550", "#cfd3d9")
"""Grays for all other wait types, so that CPU, storage waits and lock waits stand out by their color."""


def show_database_load(instance: str, minutes: float) -> None:
    """Plot an instance's load by wait event, and print the statements that caused it."""
    import boto3  # type: ignore[import-untyped]  # noqa: PLC0415

    rds = boto3.client("rds")
    instances = {item["DBInstanceIdentifier"]: item for item in rds.describe_db_instances()["DBInstances"]}
    monitored = [name for name, item in instances.items() if item.get("PerformanceInsightsEnabled")]
    name = instance or next(iter(monitored), next(iter(instances), ""))
    if name not in instances:
        print_line(f"There is no instance {name}." if name else "There are no instances.")
        return
    if name not in monitored:
        print_line(
            f"Performance Insights is off for {name}. Turn it on, and try again in a few seconds:\n"
            f'rds.modify_db_instance(DBInstanceIdentifier="{name}", EnablePerformanceInsights=True)'
        )
        return
    end = datetime.now(UTC)
    params: dict[str, Any] = {
        "ServiceType": "RDS",
        "Identifier": instances[name]["DbiResourceId"],
        "StartTime": end - timedelta(minutes=minutes),
        "EndTime": end,
    }
    pi = boto3.client("pi")
    waits = {"Metric": "db.load.avg", "GroupBy": {"Group": "db.wait_event", "Limit": MAX_WAIT_EVENTS}}
    _, *by_wait = pi.get_resource_metrics(**params, MetricQueries=[waits], PeriodInSeconds=1)["MetricList"]
    if not by_wait:
        print_line(f"{name} had no load in the last {minutes * 60:.0f} seconds.")
        return
    _plot_load(name, by_wait, end)
    response = pi.describe_dimension_keys(
        **params,
        Metric="db.load.avg",
        GroupBy={
            "Group": "db.sql_tokenized",
            "Dimensions": ["db.sql_tokenized.statement"],
            "Limit": MAX_STATEMENTS,
        },
        PartitionBy={
            "Group": "db.wait_event",
            "Dimensions": ["db.wait_event.name"],
            "Limit": MAX_WAIT_EVENTS,
        },
    )
    names = [key["Dimensions"]["db.wait_event.name"] for key in response["PartitionKeys"]]
    print_line("load  mostly            statement")
    for key in response["Keys"]:
        _, top_wait = max(zip(key["Partitions"], names, strict=True))
        statement = " ".join(key["Dimensions"]["db.sql_tokenized.statement"].split())
        print_line(f"{key['Total']:4.2f}  {top_wait:<16}  {statement[:MAX_STATEMENT_CHARS]}")


def _plot_load(name: str, by_wait: list[dict[str, Any]], end: datetime) -> None:
    import matplotlib.pyplot as plt  # noqa: PLC0415

    # Stack the CPU at the bottom, and the waits above it.
    by_wait = sorted(by_wait, key=lambda item: item["Key"]["Dimensions"]["db.wait_event.name"] != CPU)
    offsets = [(point["Timestamp"] - end).total_seconds() for point in by_wait[0]["DataPoints"]]
    labels = [
        CPU
        if dimensions["db.wait_event.name"] == CPU
        else f"{dimensions['db.wait_event.type']}: {dimensions['db.wait_event.name']}"
        for dimensions in (item["Key"]["Dimensions"] for item in by_wait)
    ]
    values = [[point.get("Value", 0.0) for point in item["DataPoints"]] for item in by_wait]
    # Skip the time before the first load, when the instance may not have existed.
    first = next((index for index, load in enumerate(zip(*values, strict=True)) if any(load)), 0)
    unit, seconds = ("minutes", 60) if offsets[first] < -LONG_PLOT_SECONDS else ("seconds", 1)
    times = [second / seconds for second in offsets[first:]]
    wait_types = [item["Key"]["Dimensions"]["db.wait_event.type"] for item in by_wait]
    colors = [
        _wait_color(wait_type, wait_types[:index].count(wait_type))
        for index, wait_type in enumerate(wait_types)
    ]
    _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
    areas = [series[first:] for series in values]
    axes.stackplot(times, areas, labels=labels, colors=colors, step="pre")
    axes.set(title=name, xlabel=unit, ylabel="active sessions", xlim=(times[0], 0), ylim=(0, None))
    # Put the legend outside the axes so that it hides no data. Reverse it to match the stacking order.
    axes.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False, reverse=True)
    plt.show()


def _wait_color(wait_type: str, index: int) -> str:
    """Return the color of a wait event, given its index among the events of its type."""
    palette = COLORS_BY_WAIT_TYPE.get(wait_type, OTHER_COLORS)
    return palette[index % len(palette)]
