"""`lab.plot_load`: plots an instance's database load second by second, from Performance Insights."""

from datetime import UTC, datetime, timedelta
from itertools import cycle
from typing import Any

import boto3  # type: ignore[import-untyped]

from aurora_lab.common.type_aliases import Document
from aurora_lab.common.wording import one_line
from aurora_lab.course.display.output import print_line
from aurora_lab.course.views import plot_style

MAX_WAIT_EVENTS = 6
MAX_STATEMENTS = 5
MAX_STATEMENT_CHARS = 90
LONG_PLOT_SECONDS = 300.0
"""A plot that covers more than this many seconds is labeled in minutes."""
CPU = "CPU"
STYLES_BY_WAIT_EVENT = {
    CPU: ("#009e73", ""),
    "IO: XactSync": ("#56b4e9", "xxx"),
    "Lock: transactionid": ("#e69f00", "///"),
    "Lock: relation": ("#d55e00", "..."),
}
"""The wait events that lesson 16 teaches have the same color and hatch in every plot."""
COLORS_BY_WAIT_TYPE = {"IO": ("#0072b2", "#b9dcf2"), "Lock": ("#f5d699", "#f0b48a")}
OTHER_COLORS = ("#a3a9b3", "#cfd3d9", "#7d8490", "#e8eaed")
"""Grays for all other wait types, so that CPU, storage waits and lock waits stand out by their color."""
WAIT_HATCHES = ("\\\\\\", "ooo", "---", "|||", "+++", "**")
"""One for each other wait event in a plot, so that it can be read without color."""


def show_database_load(instance: str, minutes: float) -> None:
    """Plot an instance's load by wait event, and print the statements that caused it."""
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
    params: Document = {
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
    print_line("load  top wait event    statement")
    for key in response["Keys"]:
        _, top_wait = max(zip(key["Partitions"], names, strict=True))
        statement = one_line(key["Dimensions"]["db.sql_tokenized.statement"])
        print_line(f"{key['Total']:4.2f}  {top_wait:<16}  {statement[:MAX_STATEMENT_CHARS]}")


def _plot_load(name: str, by_wait: list[Document], end: datetime) -> None:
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
    # A sample is drawn from the previous time to its own, so the first one needs a start.
    times = [second / seconds for second in (offsets[first] - 1, *offsets[first:])]
    colors, hatches = zip(*choose_styles(labels), strict=True)
    figure, axes = plot_style.subplots(height=3.0)
    areas = [[0.0, *series[first:]] for series in values]
    layers = axes.stackplot(
        times, areas, labels=labels, colors=colors, step="pre", edgecolor="#333333", linewidth=0
    )
    for layer, hatch in zip(layers, hatches, strict=True):
        layer.set_hatch(hatch)
    peak = max(map(sum, zip(*areas, strict=True)))
    axes.set(
        title=f"Database load of {name}",
        xlabel=f"{unit} before now",
        ylabel="active sessions",
        xlim=(times[0], 0),
        ylim=(0, 1.3 * max(peak, 1.0)),
    )
    _label_top_wait(axes, times, areas, labels)
    # Put the legend outside the axes so that it hides no data. Reverse it to match the stacking order.
    axes.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False, reverse=True)
    plot_style.show(figure)


def _label_top_wait(axes: Any, times: list[float], areas: list[list[float]], labels: list[str]) -> None:
    """Point at the wait event with the largest share of the load, at its most central peak."""
    totals = [sum(series) for series in areas]
    if not any(totals):
        return
    top = totals.index(max(totals))
    highest = [index for index, load in enumerate(areas[top]) if load == max(areas[top])]
    index = min(highest, key=lambda index: abs(index - len(times) / 2))
    x = (times[index - 1] + times[index]) / 2
    y = sum(series[index] for series in areas[: top + 1])
    # Near an edge, a centered label would cover the axis or the legend.
    position = index / len(times)
    shift = 10 if position < 0.25 else -10 if position > 0.75 else 0
    label = f"{totals[top] / sum(totals):.0%} of the load is {labels[top]}"
    plot_style.annotate(axes, label, x, y, (shift, 20))


def choose_styles(labels: list[str]) -> list[tuple[str, str]]:
    """Return a color and a hatch for each label, such as "Lock: tuple"."""
    palettes = {wait_type: cycle(colors) for wait_type, colors in COLORS_BY_WAIT_TYPE.items()}
    grays = cycle(OTHER_COLORS)
    hatches = cycle(WAIT_HATCHES)
    return [
        STYLES_BY_WAIT_EVENT.get(label) or (next(palettes.get(label.partition(":")[0], grays)), next(hatches))
        for label in labels
    ]
