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

_RUN_RUSH = 'began = rush(seconds=3)\ncalm("ferry-1")\n'
_COMPUTE_PEAK = 'peak = max(acus for _, acus in curve("ferry-1", began))\n'
_TRUNCATE_RUSHES = 'with psycopg.connect(host=WRITER) as desk:\n    desk.execute("truncate rush")\n'


@exercise(
    "06.2",
    "Measure it",
    leaves="""
ferry.ask("create table rush (began timestamptz, ended timestamptz, asked text)")
""",
    hints=[
        "`curve` returns pairs: a time and a number of ACUs. The peak is the largest of the second values.",
        "`ACUUtilization` is relative to the maximum of the range, which is 16. At half of that, the metric shows 50.",
        "Nearly all of it:\n"
        "began = rush()\n"
        'calm("ferry-1")\n'
        'peak = max(acus for _, acus in curve("ferry-1", ...))\n'
        "share = 100 * peak / ...",
    ],
    wrong={
        "nobody-came": Wrong(
            "peak, share = 12, 75\n",
            "There's nothing to measure yet. `began = rush()` sends in the passengers.",
        ),
        "a-point": Wrong(
            _RUN_RUSH + 'peak, share = max(curve("ferry-1", began)), 9\n', CURVE_POINT_EXPLANATION
        ),
        "not-the-highest": Wrong(
            _RUN_RUSH + 'peak = min(acus for _, acus in curve("ferry-1", began))\nshare = 100 * peak / 16\n',
            (
                "That's the instance's size when it's idle. Did you take `max` of the (time, ACUs) pairs? That finds "
                "the latest one, so extract the ACUs first: `max(acus for _, acus in curve(...))`. And is `began` "
                "from this rush?"
            ),
        ),
        "share-of-itself": Wrong(
            _COMPUTE_PEAK + "share = 100\n",
            "The instance was busy, but that's not what the metric says. `ACUUtilization` compares what the instance "
            "has with the most it's allowed to have: the maximum of the range.",
        ),
        "not-percent": Wrong(
            _COMPUTE_PEAK + "share = peak / 16\n",
            "The ratio is right, but the metric is in percent: multiply by a hundred.",
            _TRUNCATE_RUSHES,
        ),
    },
    variables=("peak", "share"),
    prediction=Prediction(
        "abc",
        "a",
        "Scaling happens in place, while queries are running [5.6], and it starts with up to 16 ACUs within a "
        "second [5.5].",
        tempting="**b**. Other kinds of scaling start a new machine, and that takes minutes.",
        ask="What would a user notice during the first second?",
        question="A serverless instance has 0.5 ACUs, the minimum. Now a load arrives that needs several times "
        "as much. When does it get the capacity?",
    ),
)
def check_peak_capacity(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `peak` is the highest capacity since the latest rush, and that `share` is right.

    `share` is the peak as a percentage of the range's maximum.
    """
    _, max_acus = capacity_range(require_available(require_cluster(region, CLUSTER)))
    rush = latest_rush(region)
    if rush is None:
        raise Mistake(
            "nobody-came", "There hasn't been a rush.", "A rush, and what CloudWatch says about it."
        )
    reject_curve_point("peak", need(evidence, "peak"))
    peak, share = read_number(evidence, "peak", "ACUs?"), read_number(evidence, "share", "%|percent")
    actual_peak = peak_acus(region, WRITER, rush.started_at)
    if actual_peak <= MIN_ACUS:
        raise Mistake(
            "not-grown",
            f"Since the rush, `{WRITER}` has never had more than {actual_peak:g} ACUs.",
            "Capacity that follows the load.",
            "Did the rush print an error? Send another one, and let it finish: `began = rush()`.",
        )
    if abs(peak - actual_peak) > ABSOLUTE_TOLERANCE:
        seen = (
            f"`peak` is {peak:g}, but since the latest rush, `{WRITER}` has had up to {actual_peak:g} ACUs."
        )
        if peak == MIN_ACUS:
            raise Mistake("not-the-highest", seen, "The highest point of the curve.")
        raise Mistake(
            "other-rush",
            seen,
            "The highest point of the curve since the latest rush began.",
            "Is `began` from the latest rush, and did `calm` run before `curve`? The ACUs are the second value of "
            "each point, and the peak is the highest of those: `max(acus for _, acus in curve(...))`.",
        )
    seen = f"At a peak of {peak:g} ACUs, your `share` is {share:g} %."
    if abs(share - 100) < 1 and peak < max_acus:
        raise Mistake("share-of-itself", seen, "The value that `ACUUtilization` shows.")
    if abs(share - peak / max_acus) < ABSOLUTE_TOLERANCE:
        raise Mistake("not-percent", seen, "The value that `ACUUtilization` shows.")
    if abs(share - 100 * peak / max_acus) > 1:
        raise Mistake(
            "other-share",
            seen,
            "The value that `ACUUtilization` shows.",
            f"How does the peak compare with the maximum, {max_acus:g}?",
        )
    return Passed(f"`{WRITER}` grew to {actual_peak:g} ACUs, which is {share:.0f} % of the maximum.")
