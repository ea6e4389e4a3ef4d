from collections.abc import Callable
from fractions import Fraction

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.break_even import BreakEven, compute_break_even
from aurora_lab.models.price_book import price_book

from ..common import read_numbers
from .common import (
    MILLION,
    MONTH_HOURS,
    advise_on_format_mistake,
    is_close,
    is_rounded_from,
    parse_cluster_plan,
    unit_price,
)

CLUSTER_PLANS = (
    'storage_gb = 150\ninstances = [ { class = "db.r6g.2xlarge", count = 2 } ]',
    'storage_gb = 10_000\ninstances = [ { class = "db.r6g.large" } ]',
    "serverless = [ { acu = 8 } ]",
)


def _break_even_code(crossing: str, share: str = "spent / (hourly * MONTH + gb * STORAGE + spent)") -> str:
    return f"""
def break_even(hourly, hourly_optimized, gb):
    return {crossing}

def share(hourly, hourly_optimized, gb):
    spent = break_even(hourly, hourly_optimized, gb) * IO
    return {share}

break_even_points = [break_even(*each) for each in CLUSTERS.values()]
shares = [share(*each) for each in CLUSTERS.values()]
"""


@exercise(
    "09.7",
    "Calculate the break-even point",
    needs=(),
    only_computes=True,
    hints=[
        "First calculate how many more dollars I/O-Optimized costs per month. Then find how many I/Os that buys.",
        "The extra cost is the difference in hourly prices × `MONTH`, plus `gb` × the difference in storage prices. "
        "Divide it by `IO`.",
        "In `break_even`:\n"
        "extra = (hourly_optimized - hourly) * MONTH + gb * (STORAGE_OPTIMIZED - ...)\n"
        "return extra / IO\n"
        "In `share`:\n"
        "io_cost = break_even(hourly, hourly_optimized, gb) * IO\n"
        "return io_cost / (hourly * MONTH + gb * STORAGE + ...)",
    ],
    wrong={
        "instances-only": Wrong(
            _break_even_code("(hourly_optimized - hourly) * MONTH / IO"),
            "Storage costs more, too: $0.225 instead of $0.10 per GB-month (2026-07). With 10,000 GB, that's nearly "
            "all of the difference.",
        ),
        "whole-storage": Wrong(
            _break_even_code("((hourly_optimized - hourly) * MONTH + gb * STORAGE_OPTIMIZED) / IO"),
            "You pay for storage on Standard, too. Only the difference between the two storage prices is extra.",
        ),
        "one-hour": Wrong(
            _break_even_code("(hourly_optimized - hourly + gb * (STORAGE_OPTIMIZED - STORAGE)) / IO"),
            "The instance prices are for an hour, and the storage prices for a month. Multiply the difference in "
            "instance prices by `MONTH`.",
        ),
        "a-quarter": Wrong(
            _break_even_code("0.25 * (hourly * MONTH + gb * STORAGE) / IO"),
            "That's still the rule of thumb. Calculate how much more I/O-Optimized costs.",
        ),
        "all-of-it": Wrong(
            _break_even_code("(hourly_optimized * MONTH + gb * STORAGE_OPTIMIZED) / IO"),
            "Instances and storage cost something on Standard, too. I/O only has to make up for the difference.",
        ),
        "constant": Wrong(
            _break_even_code("2_364_000_000"),
            "The break-even point is different for each cluster. Calculate it from the function's arguments.",
        ),
        "share-of-the-rest": Wrong(
            _break_even_code(
                "((hourly_optimized - hourly) * MONTH + gb * (STORAGE_OPTIMIZED - STORAGE)) / IO",
                "spent / (hourly * MONTH + gb * STORAGE)",
            ),
            "The whole bill includes the I/O cost, so add that to the total before you divide.",
        ),
    },
    variables=("break_even_points", "shares"),
    prediction=Prediction(
        "abc",
        "c",
        "I/O-Optimized storage costs 2.25 times as much. With a lot of data and a small instance, that's nearly all "
        "of the difference. With storage alone, the share would be 55.6% [8.37].",
        tempting="**a**. The rule of thumb is easy to remember, and it assumes a typical cluster.",
        ask="Is your cluster typical? Or does it have a lot of data and a small instance, or the other way around?",
    ),
)
def check_break_even(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the break-even points and I/O shares of three clusters match the billing model."""
    with advise_on_format_mistake(
        "The last lines of the answer cell compute one number for each cluster. Leave them as they were."
    ):
        crossings, shares = (
            read_numbers(evidence, name, len(CLUSTER_PLANS)) for name in ("break_even_points", "shares")
        )
    comparisons = [
        compute_break_even(price_book(), parse_cluster_plan(text), 0, MONTH_HOURS) for text in CLUSTER_PLANS
    ]
    seen = f"Your break-even points are {'; '.join(f'{value:,.0f}' for value in crossings)} I/Os a month."
    expected = "For each cluster, the number of I/Os at which both bills are equal."
    if len(set(crossings)) == 1:
        raise Mistake("constant", seen, expected)
    standard_price, optimized_price = (
        Fraction(unit_price(f"storage.{kind}")) for kind in ("standard", "io-optimized")
    )
    known_errors: dict[str, Callable[[BreakEven], Fraction]] = {
        "instances-only": _extra_compute_cost,
        "whole-storage": lambda comparison: (
            _extra_compute_cost(comparison)
            + _extra_storage_cost(comparison) * optimized_price / (optimized_price - standard_price)
        ),
        "one-hour": lambda comparison: (
            _extra_compute_cost(comparison) / MONTH_HOURS + _extra_storage_cost(comparison)
        ),
        "a-quarter": lambda comparison: comparison.rest / 4,
        "all-of-it": lambda comparison: comparison.io_optimized.total,
        "in-millions": lambda comparison: comparison.io_spend / MILLION,
        "in-dollars": lambda comparison: comparison.io_spend * comparison.io_price,
    }
    for name, formula in known_errors.items():
        if all(
            is_close(value, float(formula(comparison) / comparison.io_price))
            for value, comparison in zip(crossings, comparisons, strict=True)
        ):
            raise Mistake(name, seen, expected, "The unit is a single I/O: dollars divided by `IO`.")
    if not all(
        is_close(value, float(comparison.ios))
        for value, comparison in zip(crossings, comparisons, strict=True)
    ):
        raise Mistake(
            "other-crossing",
            seen,
            expected,
            "Work out how many dollars more I/O-Optimized costs a month, for instances and for storage. Then divide "
            "that by `IO`.",
        )
    seen = f"Your I/O shares of the bills are {', '.join(f'{value:.3f}' for value in shares)}."
    expected = "I/O as a share of the whole Standard bill, including the I/O itself."
    if all(
        is_close(value, float(comparison.io_spend / comparison.rest))
        for value, comparison in zip(shares, comparisons, strict=True)
    ):
        raise Mistake("share-of-the-rest", seen, expected)
    correct_shares = [float(comparison.share) for comparison in comparisons]
    if not all(
        is_close(*value) or is_rounded_from(*value) for value in zip(shares, correct_shares, strict=True)
    ):
        raise Mistake(
            "other-share", seen, expected, "A number from 0 to 1: I/O, divided by instances + storage + I/O."
        )
    summary = ", ".join(f"{float(comparison.share):.1%}" for comparison in comparisons)
    return Passed(
        f"The first cluster breaks even at {crossings[0] / 1e9:.2f} billion I/Os. At each cluster's break-even "
        f"point, I/O makes up {summary} of the bill, respectively."
    )


def _extra_storage_cost(comparison: BreakEven) -> Fraction:
    return Fraction(comparison.terms.get("storage", 0))


def _extra_compute_cost(comparison: BreakEven) -> Fraction:
    return comparison.io_spend - _extra_storage_cost(comparison)
