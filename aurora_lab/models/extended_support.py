"""The Extended Support price tier of an Aurora PostgreSQL version on a given day (FACTS 1.21, 8.45)."""

from collections.abc import Mapping
from datetime import date
from enum import StrEnum
from typing import Final

SUPPORT_CALENDAR: Final[Mapping[int, tuple[date, date | None]]] = frozendict(
    {
        11: (date(2024, 4, 1), date(2026, 4, 1)),
        12: (date(2025, 3, 1), date(2027, 3, 1)),
        13: (date(2026, 3, 1), date(2028, 3, 1)),
        14: (date(2027, 3, 1), None),
        15: (date(2028, 3, 1), None),
        16: (date(2029, 3, 1), None),
        17: (date(2030, 3, 1), None),
        18: (date(2031, 3, 1), None),
    }
)
"""For each major version, the dates on which charges and year-3 pricing begin. None means unknown."""


class SupportTier(StrEnum):
    """The price tier of Extended Support (FACTS 8.12)."""

    NONE = "none"
    YEARS_1_2 = "years-1-2"
    YEAR_3 = "year-3"


def support_tier_on(major: int, day: date) -> SupportTier:
    """Return a major version's tier on a day. Versions newer than the calendar's are in standard support.

    Raise ValueError for a version that is older than the calendar's.
    """
    if major < min(SUPPORT_CALENDAR):
        raise ValueError(f"the calendar of Extended Support begins with version {min(SUPPORT_CALENDAR)}")
    if major not in SUPPORT_CALENDAR:
        return SupportTier.NONE
    charges_begin, year_3_begins = SUPPORT_CALENDAR[major]
    if day < charges_begin:
        return SupportTier.NONE
    return SupportTier.YEAR_3 if year_3_begins is not None and day >= year_3_begins else SupportTier.YEARS_1_2
