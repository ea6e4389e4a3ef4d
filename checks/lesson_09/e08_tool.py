from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_numbers
from .common import MONTH_HOURS, advise_on_format_mistake, format_dollars, io_price, is_close, unit_price

DESIGNS = (
    (0.26, 1, 0, 0, False),
    (0.26, 2, 100, 500_000_000, False),
    (0.26, 2, 100, 500_000_000, True),
    (0.519, 1, 2_000, 9_000_000_000, True),
)
"""The arguments of the learner's function: hourly price, instances, GB, I/Os, and whether it is I/O-Optimized."""

_CORRECT_FACTOR = "(1.30 if optimized else 1)"
_CORRECT_IO = "(0 if optimized else ios * IO)"


def _calculator_code(factor: str, ios: str) -> str:
    return f"""
def monthly(hourly, count, gb, ios, optimized):
    compute = hourly * {factor} * count * MONTH
    storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)
    return compute + storage + {ios}

totals = [monthly(*each) for each in DESIGNS]
"""


@exercise(
    "09.8",
    "Find the bugs",
    needs=(),
    only_computes=True,
    hints=[
        "The first design should cost 0.26 × 730 dollars. Why does the function return more?",
        "Both bugs have the same cause: the function checks `optimized` only once.",
        "compute = hourly * (1.30 if optimized else ...) * count * MONTH\n"
        "storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)\n"
        "return compute + storage + (0 if ... else ios * IO)",
    ],
    wrong={
        "as-it-was": Wrong(
            _calculator_code("1.30", "ios * IO"),
            "These are still the original results. The first design is Standard, and 0.26 × 730 is $189.80.",
        ),
        "io-always": Wrong(
            _calculator_code(_CORRECT_FACTOR, "ios * IO"),
            "You found one of the two bugs. The last two designs are I/O-Optimized, where I/Os are free.",
        ),
        "always-dearer": Wrong(
            _calculator_code("1.30", _CORRECT_IO),
            "You found one of the two bugs. The factor 1.30 is applied to every cluster, even those on Standard.",
        ),
        "never-dearer": Wrong(
            _calculator_code("1", _CORRECT_IO),
            "Now all instances cost the same. Only I/O-Optimized ones should cost 1.30 times as much.",
        ),
    },
    variables=("totals",),
)
def check_fixed_calculator(_region: RegionView, evidence: Evidence) -> Passed:
    """Check that the corrected function returns the right totals for four designs."""
    with advise_on_format_mistake(
        "The last lines of the answer cell compute one total for each design. Leave them as they were."
    ):
        totals = read_numbers(evidence, "totals", len(DESIGNS))
    seen = f"The totals are {', '.join(format_dollars(total) for total in totals)}."
    expected = "What each of the four designs costs a month."
    if all(map(is_close, totals, _monthly_totals(), strict=True)):
        return Passed(seen)
    for name, bugs in (
        ("as-it-was", {"always_surcharge": True, "always_bill_io": True}),
        ("io-always", {"always_bill_io": True}),
        ("always-dearer", {"always_surcharge": True}),
        ("never-dearer", {"never_surcharge": True}),
        ("never-dearer", {"never_surcharge": True, "always_bill_io": True}),
    ):
        if all(map(is_close, totals, _monthly_totals(**bugs), strict=True)):
            raise Mistake(name, seen, expected)
    position, correct = next(
        (position, correct)
        for position, correct in enumerate(_monthly_totals(), start=1)
        if not is_close(totals[position - 1], correct)
    )
    raise Mistake(
        "other-totals",
        seen,
        expected,
        f"Design {position} should cost {format_dollars(correct)}. Calculate it step by step.",
    )


def _monthly_totals(
    *, always_surcharge: bool = False, never_surcharge: bool = False, always_bill_io: bool = False
) -> list[float]:
    """Return the monthly cost of each design. Each flag reproduces one known bug."""
    totals = []
    for hourly, count, gb, ios, optimized in DESIGNS:
        factor = 1.30 if (optimized or always_surcharge) and not never_surcharge else 1.0
        storage = unit_price("storage.io-optimized" if optimized else "storage.standard")
        io_cost = ios * io_price() if always_bill_io or not optimized else 0.0
        totals.append(hourly * factor * count * MONTH_HOURS + gb * storage + io_cost)
    return totals
