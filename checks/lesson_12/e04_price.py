from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number

SNAPSHOT_GB = 200
GB_MONTH_PRICE = 0.021
NIGHTS = 365
MONTHS = 12


@exercise(
    "12.4",
    "Price two snapshot schedules",
    needs=(),
    only_computes=True,
    hints=[
        "How many snapshots are there after a year, and what size is each one billed at?",
        "Snapshots × GB × dollars per GB-month. That's the price for one month, once they're all there.",
        "Almost the whole answer: `nightly = 365 * ... * 0.021`, and the same with 12.",
    ],
    wrong={
        "increments": Wrong(
            "nightly = (200 + 365 * 1) * 0.021\nmonthly = (200 + 12 * 30) * 0.021\n",
            "That would be right if snapshots were billed by what changed. But they're billed at their full size "
            "[8.36].",
        ),
        "a-year": Wrong(
            "nightly = 365 * 200 * 0.021 * 12\nmonthly = 12 * 200 * 0.021 * 12\n",
            "That's what they cost in a whole year. The question is about one month, and the price is already per "
            "GB-month.",
        ),
        "one-snapshot": Wrong(
            "nightly = 200 * 0.021\nmonthly = 200 * 0.021\n",
            "One of the two is the price of a single snapshot. Each one is kept for a year: how many are there at the "
            "end?",
        ),
    },
    variables=("nightly", "monthly"),
    prediction=Prediction(
        "abc",
        "c",
        "Outside the retention period, every snapshot is billed at its full size [8.36]: 365 times 200 GB.",
        tempting="**a**. That's how disk snapshots are usually billed.",
        ask="How many snapshots do you have, and who needs the oldest one?",
    ),
)
def check_snapshot_price(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the monthly prices of 365 and of 12 full snapshots are right.

    One snapshot more or less is accepted too: the newest may be free, and the oldest may still exist.
    """
    nightly = read_number(evidence, "nightly")
    monthly = read_number(evidence, "monthly")
    snapshot_cost = SNAPSHOT_GB * GB_MONTH_PRICE
    seen = f"`nightly` is {nightly:,.2f}, and `monthly` is {monthly:,.2f}."
    expected = "Dollars a month, once there's a year's worth of snapshots."
    if abs(nightly - (SNAPSHOT_GB + NIGHTS) * GB_MONTH_PRICE) < snapshot_cost / 2:
        raise Mistake("increments", seen, expected)
    if (
        abs(nightly - 12 * NIGHTS * snapshot_cost) < 12 * snapshot_cost
        or abs(monthly - 12 * MONTHS * snapshot_cost) < 2 * snapshot_cost
    ):
        raise Mistake("a-year", seen, expected)
    if abs(nightly - snapshot_cost) < snapshot_cost / 2 or abs(monthly - snapshot_cost) < snapshot_cost / 2:
        raise Mistake("one-snapshot", seen, expected)
    if not (NIGHTS - 1.5) * snapshot_cost < nightly < (NIGHTS + 1.5) * snapshot_cost:
        raise Mistake("other-price", seen, expected, "`nightly` is the number of snapshots × GB × price.")
    if not (MONTHS - 1.5) * snapshot_cost < monthly < (MONTHS + 1.5) * snapshot_cost:
        raise Mistake("other-price", seen, expected, "`monthly` is 12 snapshots × GB × price.")
    return Passed(
        f"{seen} Monthly snapshots cost a thirtieth as much, but give you far fewer restore points."
    )
