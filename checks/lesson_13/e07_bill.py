from dataclasses import replace
from datetime import timedelta

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.billing import bill
from aurora_lab.models.curves import Curve
from aurora_lab.models.price_book import price_book
from aurora_lab.models.usage import ClusterUsage

from ..looks import number
from .looks import BIKES, BUDGET, MONTH, REPORTS, Ride, outages, the_plan, the_ride, typos_in, within

NEAR = 0.05
"""How far off the measured log writes may be, as a share. A whole number is right, too: people round."""
SECOND = timedelta(seconds=1)
CALM_SECONDS = 3.5
"""A ride that `measured` starts takes 5."""
DOLLARS_OFF = 1.0

_MEASURE = "writes, reports = measured()\neach = writes / reports\n"
_PRICE = 'month = total(plan.replace("105_000_000", f"{105_000_000 * each:.0f}"))\n'


@exercise(
    "13.7",
    "Bill",
    hints=[
        "`measured()` returns two numbers for the same period: log writes, and reports. How many writes is that for "
        "one report?",
        "`each` is log writes divided by reports. The month has 105 million reports. Which line of your plan has to "
        "change?",
        "Nearly all of it:\n"
        "writes, reports = measured()\n"
        "each = ...\n"
        'month = total(plan.replace("log_writes = 105_000_000", f"log_writes = {...:.0f}"))',
    ],
    wrong={
        "not-divided": Wrong(
            "each, reports = measured()\nmonth = total(plan)\n",
            "That's the log writes for all reports together. For a single one, divide by the number of reports.",
        ),
        "upside-down": Wrong(
            _MEASURE.replace("writes / reports", "reports / writes") + _PRICE,
            "That's the reports for one log write. You need it the other way around: divide the log writes by the "
            "reports.",
        ),
        "still-a-guess": Wrong(
            "measured()\neach = 1\nmonth = total(plan)\n",
            "One is what your plan guessed. The bill knows better: use the two numbers that `measured()` returns.",
        ),
        "same-plan": Wrong(
            _MEASURE + "month = total(plan)\n",
            "That's the price with the old guess. Put the measured log writes of all 105 million reports into the "
            "plan, and price it again.",
        ),
    },
    variables=("each", "month", "plan"),
    prediction=Prediction(
        "abc",
        "b",
        "Log writes are billed in units of 4 KB [8.31], and this row is 9 KB. The copies in storage "
        "aren't billed [8.32].",
        tempting="**a**. One commit, one write.",
        ask="How large is a typical row in your busiest table?",
        question="Aurora Standard bills log writes. A program inserts a row of 9 KB, and commits. How many log "
        "writes will the bill show for that?",
    ),
)
def check_bill(region: RegionView, evidence: Evidence) -> Passed:
    """The log writes of a report are those that were billed, and the month is priced with them."""
    each, month = number(evidence, "each"), number(evidence, "month")
    writes, reports = _measured(region)
    ratio = writes / reports
    seen = f"`each` is {each:,.2f}."
    expected = f"The log writes for one report: the bill has {writes:,.0f} for {reports:,} reports."
    if abs(each - ratio) > NEAR * ratio and each != round(ratio):
        if abs(each - writes) < NEAR * writes:
            raise Mistake("not-divided", seen, expected)
        if abs(each - 1 / ratio) < NEAR / ratio:
            raise Mistake("upside-down", seen, expected)
        if each == 1:
            raise Mistake("still-a-guess", seen, expected)
        raise Mistake(
            "other-writes",
            seen,
            expected,
            "`measured()` returns both numbers, for the same period. Divide them.",
        )
    usage, _ = the_plan(evidence)
    # Some round the number that they show, and price the other.
    right = min(
        (cost_with(usage, some * REPORTS) for some in (each, ratio)), key=lambda cost: abs(month - cost)
    )
    seen = f"`month` is ${month:,.2f}."
    expected = f"The plan, with {each:.2f} log writes for each of the {REPORTS:,} reports."
    if abs(month - right) > DOLLARS_OFF:
        # By now, `plan` may hold what the learner has put in place of the guess.
        if abs(month - cost_with(usage, REPORTS)) < DOLLARS_OFF:
            raise Mistake("same-plan", seen, expected)
        raise Mistake(
            "other-price",
            seen,
            expected,
            "`log_writes` is for the whole month. Is it `each` times the number of reports? And is `month` what "
            "`total` says for that plan, with nothing else changed?",
        )
    room = "within" if month <= BUDGET else "over"
    planned = float(usage.writes.integral(0, MONTH)) / REPORTS
    return Passed(
        f"{each:.2f} log writes per report, where the plan said {planned:.3g}. "
        f"The month costs ${month:,.2f}: {room} the budget."
    )


def cost_with(usage: ClusterUsage, log_writes: float) -> float:
    """A plan's dollars a month, with so many log writes in place of its own."""
    writes = Curve.constant(log_writes / MONTH)
    return float(bill(price_book(), replace(usage, writes=writes), 0, MONTH).total)


def _measured(region: RegionView) -> tuple[float, int]:
    """Log writes on the bill for the newest calm ride, and its reports. Raises Mistake `not-measured`."""
    typos = typos_in(region)

    def calm(ride: Ride) -> bool:
        long_enough = any((each.at - ride.began).total_seconds() > CALM_SECONDS for each in ride.reports)
        return long_enough and not within(typos, ride) and not outages(region, ride)

    ride = the_ride(region, calm)
    last = ride.reports[-1].at
    # CloudWatch's moments are whole seconds, and the value before the ride is not about it.
    samples = region.metric(BIKES, "VolumeWriteIOPs", ride.began + SECOND)
    until = next((at for at, _ in samples if at >= last), None)
    if not calm(ride) or not samples or samples[-1][0] + SECOND < last:
        raise Mistake(
            "not-measured",
            "CloudWatch has no log writes from a calm ride.",
            "A ride between two of its data points.",
            "Run the answer cell again, with `measured()` in it, and let it finish.",
        )
    return sum(value for at, value in samples if until is None or at <= until), len(ride.reports)
