"""Rounds and formats dollar amounts.

Amounts stay exact fractions until they are displayed, and are then rounded once, half up. The parts of a total are
rounded so that they add up to it.
"""

from collections.abc import Sequence
from decimal import Decimal
from fractions import Fraction
from math import floor

CENT_PLACES = 2
FINE_PLACES = 6
"""Decimal places for amounts in JSON, since a minute in the lab costs less than a cent."""


def round_dollars(amount: Fraction, places: int = CENT_PLACES) -> Decimal:
    """Round an amount to `places` decimal places. Halves are rounded away from zero."""
    scaled = floor(abs(amount) * 10**places + Fraction(1, 2))
    return Decimal(-scaled if amount < 0 else scaled).scaleb(-places)


def round_parts(parts: Sequence[Fraction]) -> list[Fraction]:
    """Round to whole cents by the largest remainder method."""
    cents = [floor(part * 100) for part in parts]
    missing = floor(sum(parts) * 100 + Fraction(1, 2)) - sum(cents)
    for index in sorted(range(len(parts)), key=lambda index: cents[index] - parts[index] * 100)[:missing]:
        cents[index] += 1
    return [Fraction(count, 100) for count in cents]


def format_money(amount: Fraction, fine: bool = False) -> str:
    """Format an amount as `$1,234.50`, or with six decimal places if `fine` is set."""
    rounded = round_dollars(amount, FINE_PLACES if fine else CENT_PLACES)
    return f"-${-rounded:,}" if rounded < 0 else f"${rounded:,}"


def format_price(price: Decimal) -> str:
    """Format a unit price without rounding it, and with at least the cents: `$0.20`, `$0.021`."""
    dollars, _, decimals = f"{price.normalize():f}".partition(".")
    return f"${dollars}.{decimals.ljust(CENT_PLACES, '0')}"
