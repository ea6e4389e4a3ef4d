"""Rounds and formats dollar amounts.

Amounts stay exact fractions until they are displayed, and are then rounded once, half up. A total may therefore
differ by a cent from the sum of its rounded lines.
"""

from __future__ import annotations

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


def format_money(amount: Fraction, fine: bool = False) -> str:
    """Format an amount as `$1,234.50`, or with six decimal places if `fine` is set."""
    rounded = round_dollars(amount, FINE_PLACES if fine else CENT_PLACES)
    return f"-${-rounded:,}" if rounded < 0 else f"${rounded:,}"


def format_price(price: Decimal) -> str:
    """Format a unit price without rounding it, and with at least the cents: `$0.20`, `$0.021`."""
    dollars, _, decimals = f"{price.normalize():f}".partition(".")
    return f"${dollars}.{decimals.ljust(CENT_PLACES, '0')}"
