from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import numbers
from .looks import MONTH, advising, dollars, io_price, near, price

DESIGNS = (
    (0.26, 1, 0, 0, False),
    (0.26, 2, 100, 500_000_000, False),
    (0.26, 2, 100, 500_000_000, True),
    (0.519, 1, 2_000, 9_000_000_000, True),
)


def _tool(factor: str, ios: str) -> str:
    return f"""
def monthly(hourly, count, gb, ios, optimized):
    compute = hourly * {factor} * count * MONTH
    storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)
    return compute + storage + {ios}

totals = [monthly(*each) for each in DESIGNS]
"""


_RIGHT_FACTOR, _RIGHT_IO = "(1.30 if optimized else 1)", "(0 if optimized else ios * IO)"


@exercise(
    "09.8",
    "Find the mistakes",
    needs=(),
    hints=[
        "Compute the first design by hand: 0.26 × 730. How far off is the tool?",
        "Both mistakes have the same cause: the function checks `optimized` only once.",
        "Nearly all of it:\n"
        "compute = hourly * (1.30 if optimized else ...) * count * MONTH\n"
        "storage = gb * (STORAGE_OPTIMIZED if optimized else STORAGE)\n"
        "return compute + storage + (0 if ... else ios * IO)",
    ],
    wrong={
        "as-it-was": Wrong(
            _tool("1.30", "ios * IO"),
            "These are still the tool's numbers. The first design is Standard, and 0.26 × 730 is $189.80.",
        ),
        "io-always": Wrong(
            _tool(_RIGHT_FACTOR, "ios * IO"),
            "You found one of the two. The third and fourth designs are I/O-Optimized: what do they pay for an I/O?",
        ),
        "always-dearer": Wrong(
            _tool("1.30", _RIGHT_IO),
            "You found one of the two. The factor 1.30 is applied to every cluster, even those on Standard.",
        ),
        "never-dearer": Wrong(
            _tool("1", _RIGHT_IO),
            "Now all instances cost the same. Only I/O-Optimized ones should cost 1.30 times as much.",
        ),
    },
    variables=("totals",),
)
def check_tool(_region: RegionView, evidence: Evidence) -> Passed:
    """The mended function on four designs."""
    with advising("The last lines of the answer cell make one for each design. Leave them as they were."):
        totals = numbers(evidence, "totals", len(DESIGNS))
    seen = f"Totals: {', '.join(dollars(each) for each in totals)}."
    expected = "What each of the four designs costs a month."
    if all(map(near, totals, _totals())):
        return Passed(seen)
    for name, rules in (
        ("as-it-was", {"always": True, "io": True}),
        ("io-always", {"io": True}),
        ("always-dearer", {"always": True}),
        ("never-dearer", {"never": True}),
        ("never-dearer", {"never": True, "io": True}),
    ):
        if all(map(near, totals, _totals(**rules))):
            raise Mistake(name, seen, expected)
    place, right = next(
        (place, right) for place, right in enumerate(_totals(), start=1) if not near(totals[place - 1], right)
    )
    raise Mistake(
        "other-totals",
        seen,
        expected,
        f"Design {place} should cost {dollars(right)}. Compute it by hand, step by step.",
    )


def _totals(*, always: bool = False, never: bool = False, io: bool = False) -> list[float]:
    """What the designs cost; or with a mistake."""
    found = []
    for hourly, count, gb, ios, optimized in DESIGNS:
        factor = 1.30 if (optimized or always) and not never else 1.0
        storage = price("storage.io-optimized" if optimized else "storage.standard")
        spent = ios * io_price() if io or not optimized else 0.0
        found.append(hourly * factor * count * MONTH + gb * storage + spent)
    return found
