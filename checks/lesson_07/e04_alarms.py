import math

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.target_tracking import HIGH_ALARM_POINTS, LOW_ALARM_POINTS, LOW_THRESHOLD_RATIO

from ..common import read_number, read_numbers
from .common import CONNECTIONS_METRIC, require_tracking_config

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
    """Check that each alarm's threshold and minutes are right, as is the low threshold for a target of 70."""
    target = require_tracking_config(region, CONNECTIONS_METRIC)["TargetValue"]
    expected = {"high": (target, HIGH_ALARM_POINTS), "low": (target * LOW_THRESHOLD_RATIO, LOW_ALARM_POINTS)}
    answers = {name: _read_threshold_and_minutes(evidence, name) for name in expected}
    seen = "; ".join(f"`{name}` is {pair[0]:g}, {pair[1]:g}" for name, pair in answers.items()) + "."
    if _is_close(answers["high"], expected["low"]) and _is_close(answers["low"], expected["high"]):
        raise Mistake("swapped", seen, "The high alarm in `high`, the low one in `low`.")
    if any(_is_close(answers[name], (pair[1], pair[0])) for name, pair in expected.items()):
        raise Mistake(
            "minutes-first",
            seen,
            "The threshold, then the minutes.",
            "The numbers are right. Swap them within each pair.",
        )
    if any(_is_close(answers[name], (pair[0], pair[1] * 60)) for name, pair in expected.items()):
        raise Mistake("in-seconds", seen, "Minutes.")
    mismatched = [name for name, pair in expected.items() if not _is_close(answers[name], pair)]
    if mismatched:
        raise Mistake(
            "other-pair",
            seen,
            f"The threshold, then the minutes, of the {mismatched[0]} alarm.",
            "The alarm looks at `EvaluationPeriods` periods of `Period` seconds each.",
        )
    low_threshold = read_number(evidence, "low_of_70")
    if not math.isclose(low_threshold, CPU_TARGET * LOW_THRESHOLD_RATIO, rel_tol=1e-3):
        raise Mistake(
            "other-share",
            f"`low_of_70` is {low_threshold:g}.",
            "The low threshold's share of the target here, applied to 70.",
        )
    return Passed(f"{seen} With a target of 70, the low alarm's threshold is {low_threshold:g}.")


def _read_threshold_and_minutes(evidence: Evidence, name: str) -> tuple[float, float]:
    threshold, minutes = read_numbers(evidence, name, 2)
    return threshold, minutes


def _is_close(answer: tuple[float, float], expected: tuple[float, float]) -> bool:
    return all(math.isclose(a, b, rel_tol=1e-3) for a, b in zip(answer, expected, strict=True))
