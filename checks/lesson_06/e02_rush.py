from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import read_number, require_available, require_cluster
from .common import (
    ABSOLUTE_TOLERANCE,
    CLUSTER,
    CURVE_POINT_EXPLANATION,
    MIN_ACUS,
    WRITER,
    capacity_range,
    latest_rush,
    peak_acus,
    reject_curve_point,
)

_VALUES = 'metric_values("ferry-1", "ServerlessDatabaseCapacity", began)'
_REPEAT_ADVICE = "Use `began` from the latest load, and read the metric after `app.wait_for_min_capacity()`."


@exercise(
    "06.2",
    "Measure the peak",
    cell_seconds=90,  # the load and the scale-down take 30 s on the default clock
    hints=[
        "Print `metric_values(...)` from step 1, and compare its numbers with the plot.",
        "`metric_values(...)` returns a list of numbers. Python's `max(...)` returns the highest one.",
        'peak = max(metric_values("ferry-1", "ServerlessDatabaseCapacity", began))\n'
        "share = ...  # the same, for the other metric",
    ],
    wrong={
        "a-point": Wrong(f"peak, share = {_VALUES}, 9\n", CURVE_POINT_EXPLANATION),
        "not-the-highest": Wrong(
            f"peak = min({_VALUES})\nshare = 100 * peak / 16\n",
            "That's the idle capacity. The peak is the highest value since the load began.",
        ),
        "share-of-itself": Wrong(
            f"peak = max({_VALUES})\nshare = 100\n",
            "`ACUUtilization` doesn't say how busy the instance is. It compares the current capacity with the "
            "maximum of the range.",
        ),
        "not-percent": Wrong(
            f"peak = max({_VALUES})\nshare = peak / 16\n",
            "The ratio is right, but the metric is a percentage. Multiply by 100.",
        ),
    },
    variables=("peak", "share"),
    prediction=Prediction(
        "abc",
        "a",
        "An instance scales while queries are running [5.6], by up to 16 ACUs within a second [5.5].",
        tempting="**b**. Other kinds of scaling start a new server, which takes minutes.",
        ask="What would a user notice during the first second?",
        question="A serverless instance is at its minimum of 0.5 ACUs. Then the load spikes to several "
        "times that capacity. When does the instance scale up?",
    ),
)
def check_peak_capacity(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `peak` is the highest capacity during the latest load, and that `share` is right.

    `share` is the peak as a percentage of the range's maximum.
    """
    _, max_acus = capacity_range(require_available(require_cluster(region, CLUSTER)))
    rush = latest_rush(region)
    if rush is None:
        raise Mistake(
            "skipped-load",
            "No load has been run.",
            "A burst of load, and its metrics from CloudWatch.",
            "Run `began = app.run_load()` first.",
        )
    reject_curve_point("peak", need(evidence, "peak"))
    peak = read_number(evidence, "peak", "ACUs?")
    share = read_number(evidence, "share", "%|percent")
    actual_peak = peak_acus(region, WRITER, rush.started_at)
    if actual_peak <= MIN_ACUS:
        raise Mistake(
            "not-grown",
            f"Since the load began, `{WRITER}` has never had more than {actual_peak:g} ACUs.",
            "Capacity that follows the load.",
            "Check the output of `app.run_load()` for errors.",
        )
    if abs(peak - actual_peak) > ABSOLUTE_TOLERANCE:
        seen = f"`peak` is {peak:g}, but during the latest load, `{WRITER}` reached {actual_peak:g} ACUs."
        if peak == MIN_ACUS:
            raise Mistake("not-the-highest", seen, "The highest capacity.")
        raise Mistake(
            "other-rush",
            seen,
            "The highest capacity since the latest load began.",
            _REPEAT_ADVICE,
        )
    seen = f"At a peak of {peak:g} ACUs, your `share` is {share:g}%."
    if abs(share - 100) < 1 and peak < max_acus:
        raise Mistake("share-of-itself", seen, "The value that `ACUUtilization` shows.")
    if abs(share - peak / max_acus) < ABSOLUTE_TOLERANCE:
        raise Mistake("not-percent", seen, "The value that `ACUUtilization` shows.")
    if abs(share - 100 * peak / max_acus) > 1:
        raise Mistake(
            "other-share",
            seen,
            "The value that `ACUUtilization` shows.",
            f"The metric is the capacity as a percentage of the maximum, which is {max_acus:g} ACUs.",
        )
    return Passed(f"`{WRITER}` grew to {actual_peak:g} ACUs, which is {share:.0f}% of the maximum.")
