import math

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.target_tracking import HIGH_ALARM_POINTS, LOW_ALARM_POINTS, LOW_THRESHOLD_RATIO

from ..looks import number, numbers
from .looks import CONNECTIONS, the_tracking

CPU_TARGET = 70.0


@exercise(
    "07.4",
    "Read them",
    hints=[
        "It's all printed above: the `Threshold`, and how many periods of how many seconds.",
        "A period is 60 seconds, so `EvaluationPeriods` is the number of minutes. To get the share, divide the low "
        "threshold by the target.",
        "Nearly all of it:\n"
        'high = (alarms()["High"]["Threshold"], alarms()["High"]["EvaluationPeriods"])\n'
        "low = (..., ...)\n"
        "low_of_70 = 70 * low[0] / ...",
    ],
    wrong={
        "swapped": Wrong(
            "high, low, low_of_70 = (1.8, 15), (2, 3), 63\n",
            "It's the other way around: the high alarm goes off above its threshold, and quickly; the low one goes "
            "off below, and slowly.",
        ),
        "in-seconds": Wrong(
            "high, low, low_of_70 = (2, 180), (1.8, 900), 63\n",
            "Those are seconds. One period is 60 seconds, so the number of periods is the number of minutes.",
        ),
        "other-share": Wrong(
            "high, low, low_of_70 = (2, 3), (1.8, 15), 70 - 0.2\n",
            "It isn't always 0.2 less; it's a share. The low threshold is a tenth below the target, which is 0.2 "
            "when the target is 2. Take the same share of 70.",
        ),
    },
    variables=("high", "low", "low_of_70"),
    prediction=Prediction(
        "abc",
        "c",
        "From what people have observed, the low alarm's threshold is about 90 % of the target [6.10], here 1.8. "
        "Above that, nothing happens.",
        tempting="**b**. It's below the target, and you've read that removing takes longer.",
        ask="Why is it better to wait a little too long before you take something away?",
        question="Auto scaling adds and removes readers, with a target of 2 connections per reader. Some "
        "passengers leave, and the average stays at 1.9, below the target. What happens?",
    ),
)
def check_alarms(region: RegionView, evidence: Evidence) -> Passed:
    """Threshold and minutes of both alarms, and the low threshold of another target."""
    target = the_tracking(region, CONNECTIONS)["TargetValue"]
    wanted = {"high": (target, HIGH_ALARM_POINTS), "low": (target * LOW_THRESHOLD_RATIO, LOW_ALARM_POINTS)}
    told = {name: _pair(evidence, name) for name in wanted}
    seen = "; ".join(f"`{name}` is {pair[0]:g}, {pair[1]:g}" for name, pair in told.items()) + "."
    if _close(told["high"], wanted["low"]) and _close(told["low"], wanted["high"]):
        raise Mistake("swapped", seen, "The high alarm in `high`, the low one in `low`.")
    if any(_close(told[name], (pair[1], pair[0])) for name, pair in wanted.items()):
        raise Mistake(
            "minutes-first",
            seen,
            "The threshold, then the minutes.",
            "The numbers are right. Swap them within each pair.",
        )
    if any(_close(told[name], (pair[0], pair[1] * 60)) for name, pair in wanted.items()):
        raise Mistake("in-seconds", seen, "Minutes.")
    other = [name for name, pair in wanted.items() if not _close(told[name], pair)]
    if other:
        raise Mistake(
            "other-pair",
            seen,
            f"The threshold, then the minutes, of the {other[0]} alarm.",
            "The alarm looks at `EvaluationPeriods` periods of `Period` seconds each.",
        )
    share = number(evidence, "low_of_70")
    if not math.isclose(share, CPU_TARGET * LOW_THRESHOLD_RATIO, rel_tol=1e-3):
        raise Mistake(
            "other-share",
            f"`low_of_70` is {share:g}.",
            "The low threshold's share of the target here, applied to 70.",
        )
    return Passed(f"{seen} With a target of 70, the low alarm's threshold is {share:g}.")


def _pair(evidence: Evidence, name: str) -> tuple[float, float]:
    threshold, minutes = numbers(evidence, name, 2)
    return threshold, minutes


def _close(told: tuple[float, float], wanted: tuple[float, float]) -> bool:
    return all(math.isclose(one, other, rel_tol=1e-3) for one, other in zip(told, wanted, strict=True))
