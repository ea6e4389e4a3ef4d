from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number

MILLION = 1_000_000
DPUS_PER_SALE = 0.005 + 2_048 * 0.00000183105 + 1_024 * 0.00004883
"""The DPUs of a sale that uses 5 ms of compute, reads 600 bytes and writes 300 (FACTS 10.34).

Reads are billed as at least 2,048 bytes, and writes as at least 1,024.
"""
DPUS_WITHOUT_MINIMUMS = 0.005 + 600 * 0.00000183105 + 300 * 0.00004883
DPUS_WITHOUT_READ_MINIMUM = 0.005 + 600 * 0.00000183105 + 1_024 * 0.00004883
DPU_PRICE = 8 / MILLION
INSTANCE_HOUR_PRICE = 0.26
MONTH_HOURS = 730
BREAK_EVEN_SALES = INSTANCE_HOUR_PRICE * MONTH_HOURS / DPU_PRICE / DPUS_PER_SALE


@exercise(
    "11.7",
    "Find the break-even point",
    only_computes=True,
    hints=[
        "A sale reads and writes less than the billing minimum.",
        "`dpus`: 0.005 for the time, 2,048 bytes read, 1,024 bytes written. `sales`: what the instance costs a month, "
        "divided by what one sale costs.",
        "Almost the whole answer:\ndpus = 0.005 + 2048 * 0.00000183 + 1024 * ...\nsales = 0.26 * 730 / (dpus * ...)",
    ],
    wrong={
        "no-minimum": Wrong(
            "dpus = 0.005 + 600 * 0.00000183 + 300 * 0.0000488\nsales = 0.26 * 730 / 0.000008 / dpus\n",
            "You're billed for more than these few bytes: at least 2,048 read and 1,024 written, in every transaction "
            "[10.34].",
        ),
        "no-read-minimum": Wrong(
            "dpus = 0.005 + 600 * 0.00000183 + 1024 * 0.0000488\nsales = 0.26 * 730 / 0.000008 / dpus\n",
            "You counted the minimum for writing. Reading has one, too: 2,048 bytes in every transaction [10.34].",
        ),
        "one-hour": Wrong(
            "dpus = 0.005 + 2048 * 0.00000183 + 1024 * 0.0000488\nsales = 0.26 / 0.000008 / dpus\n",
            "That many sales cost as much as one **hour** of the instance. But it runs all month.",
        ),
        "dear-dpus": Wrong(
            "dpus = 0.005 + 2048 * 0.00000183 + 1024 * 0.0000488\nsales = 0.26 * 730 / 8 / dpus\n",
            "Eight dollars is the price of a **million** DPUs, not of one.",
        ),
    },
    variables=("dpus", "sales"),
    prediction=Prediction(
        "abc",
        "a",
        "A sale takes about 0.06 DPUs, so 50,000 sales take about 3,000 DPUs a month, and 100,000 are free [8.21].",
        tempting="**c**. You're used to paying for an instance, whether it's busy or not.",
        ask="Which of your systems would be free, and would you move it for that?",
        question="DSQL charges for work, in DPUs. A million of them cost 8 dollars, and 100,000 a month are free "
        "(us-east-1, 2026-09). A shop sells 50,000 tickets a month, and each sale is a small transaction. What do "
        "these sales cost?",
    ),
)
def check_dsql_break_even(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that `dpus` is the billed DPUs of one sale, and that `sales` is the break-even point.

    At that point, a month's sales cost as much as an instance.
    """
    dpus = read_number(evidence, "dpus")
    sales = read_number(evidence, "sales")
    seen = f"`dpus` is {dpus:.4g}, and `sales` is {sales:,.0f}."
    expected = "The DPUs for one sale, and the sales in a month."
    if _is_close(dpus, DPUS_WITHOUT_MINIMUMS):
        raise Mistake("no-minimum", seen, expected)
    if abs(dpus - DPUS_WITHOUT_READ_MINIMUM) < min(abs(dpus - DPUS_PER_SALE), DPUS_WITHOUT_READ_MINIMUM / 50):
        raise Mistake("no-read-minimum", seen, expected)
    if _is_close(dpus, DPUS_PER_SALE - 0.005 + 5):
        raise Mistake(
            "milliseconds", seen, expected, "Compute costs 1 DPU per **second**, and 5 ms is 0.005 seconds."
        )
    if not _is_close(dpus, DPUS_PER_SALE):
        raise Mistake(
            "other-dpus",
            seen,
            expected,
            "Add three parts: compute in seconds, bytes read, and bytes written. Apply both minimums.",
        )
    if _is_close(sales, BREAK_EVEN_SALES / MONTH_HOURS):
        raise Mistake("one-hour", seen, expected)
    if _is_close(sales, BREAK_EVEN_SALES / MILLION):
        raise Mistake("dear-dpus", seen, expected)
    if not _is_close(sales, BREAK_EVEN_SALES):
        raise Mistake(
            "other-sales",
            seen,
            expected,
            "Divide the instance's monthly cost by the price of one DPU, and then by the DPUs for one sale.",
        )
    return Passed(f"{seen} That's {sales / MONTH_HOURS / 3600:.0f} sales every second of the month.")


def _is_close(value: float, target: float) -> bool:
    return abs(value - target) < target / 20
