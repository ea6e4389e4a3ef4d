"""Computes when I/O-Optimized is cheaper than Standard (FACTS 8.37).

Let C, S and I be the costs of compute, storage and I/O at Standard prices, and C' and S' the costs at I/O-Optimized
prices, where I/O is free. I/O-Optimized is cheaper when

    I  >  (C' - C) + (S' - S)

I/O-Optimized instances cost 1.30 times as much, and storage 2.25 times. That gives I > 0.30 C + 1.25 S for
provisioned instances, and I > C/3 + 1.25 S for Serverless, where an ACU-hour costs $0.16 instead of $0.12. The price
list rounds each instance's price, so the factor is only close to 0.30, and this module uses the actual prices.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Any, Final

from aurora_lab.models.billing import COMPUTE, IO, MILLION, STORAGE, Bill, bill
from aurora_lab.models.curves import ZERO_CURVE, Curve, Number, to_fraction
from aurora_lab.models.money import round_dollars
from aurora_lab.models.price_book import PriceBook
from aurora_lab.models.usage import ClusterUsage

SECONDS_PER_HOUR: Final = 3600
GLOBAL_SCOPE: Final = (
    "Only the primary cluster's storage type is compared. Both totals include the secondaries as they are planned, "
    "and the replicated writes."
)
_TERMS: Final = {
    "provisioned compute": (COMPUTE, "hour"),
    "serverless compute": (COMPUTE, "ACU-hour"),
    "storage": (STORAGE, "GB-month"),
}
"""The section and the unit of the lines that cost more with I/O-Optimized."""


@dataclass(frozen=True, slots=True)
class BreakEven:
    """The Standard and I/O-Optimized bills for the same usage, and the I/O volume at which they are equal."""

    standard: Bill
    io_optimized: Bill
    terms: Mapping[str, Fraction]
    """The extra costs of I/O-Optimized in dollars, for provisioned compute, serverless compute and storage."""
    io_price: Fraction
    """Dollars per I/O."""
    rest: Fraction
    """The cost of compute and storage on the Standard bill, without secondary clusters."""
    standard_io_cost: Fraction
    """The cost of I/O on the Standard bill, without secondary clusters."""
    scope: str = ""
    """What is compared, if that isn't the whole bill."""
    is_known: bool = True
    """Whether all usage was measured whose price depends on the storage type."""

    @property
    def io_spend(self) -> Fraction:
        """The I/O cost in dollars at which both bills are equal."""
        return sum(self.terms.values(), Fraction(0))

    @property
    def ios(self) -> Fraction:
        """The number of I/Os at which both bills are equal."""
        return self.io_spend / self.io_price if self.io_price else Fraction(0)

    @property
    def ios_per_second(self) -> Fraction:
        """The average I/O rate at which both bills are equal."""
        return self.ios / (self.standard.hours * SECONDS_PER_HOUR) if self.standard.hours else Fraction(0)

    @property
    def largest_term(self) -> str:
        """The name of the largest term, or "" if there is none."""
        return max(self.terms, key=lambda name: self.terms[name]) if self.io_spend else ""

    @property
    def share(self) -> Fraction:
        """I/O's share of the Standard cost of compute, storage and I/O at the break-even point.

        This is the figure for which AWS's rule of thumb gives 25 %."""
        total = self.rest + self.io_spend
        return self.io_spend / total if total else Fraction(0)

    @property
    def savings(self) -> Fraction:
        """The dollars that I/O-Optimized saves, negative if it costs more."""
        return self.standard.total - self.io_optimized.total

    def to_json(self) -> dict[str, Any]:
        return {
            "standard": str(self.standard.rounded_total),
            "io_optimized": str(self.io_optimized.rounded_total),
            "io_spend": str(round_dollars(self.io_spend)),
            "ios": float(self.ios),
            "ios_a_second": float(self.ios_per_second),
            "share_of_standard_bill": float(self.share),
            "terms": {name: str(round_dollars(cost)) for name, cost in self.terms.items()},
            "driver": self.largest_term,
            "io_optimized_saves": str(round_dollars(self.savings)),
            "scope": self.scope,
            "known": self.is_known,
        }


def compute_break_even(book: PriceBook, usage: ClusterUsage, start: Number, end: Number) -> BreakEven:
    """Compare both storage types for the same usage. Raise PriceBookError if a price is missing."""
    standard = bill(book, replace(usage, io_optimized=ZERO_CURVE), start, end)
    optimized = bill(book, replace(usage, io_optimized=Curve.constant(1, start)), start, end)
    # Clusters in other Regions keep their own storage type.
    extra_costs = {
        name: _section_cost(usage, optimized, section, unit) - _section_cost(usage, standard, section, unit)
        for name, (section, unit) in _TERMS.items()
    }
    terms = {name: cost for name, cost in extra_costs.items() if cost}
    return BreakEven(
        standard,
        optimized,
        terms,
        to_fraction(book.get("io.standard").price) / MILLION,
        rest=_section_cost(usage, standard, COMPUTE) + _section_cost(usage, standard, STORAGE),
        standard_io_cost=_section_cost(usage, standard, IO),
        scope=GLOBAL_SCOPE if usage.secondaries else "",
        is_known=not usage.has_gaps
        and all([usage.volume, usage.reads, usage.writes, *(item.capacity for item in usage.serverless)]),
    )


def _section_cost(usage: ClusterUsage, cluster_bill: Bill, section: str, unit: str = "") -> Fraction:
    """Return the cost of a section's lines, without secondary clusters. With `unit`, count only lines in that unit."""
    lines = (line for line in cluster_bill.lines if line.resource == usage.name and line.section == section)
    return sum((line.cost for line in lines if unit in ("", line.price.unit)), Fraction(0))
