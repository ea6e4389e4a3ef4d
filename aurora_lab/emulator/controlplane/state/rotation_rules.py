"""Parses the schedule of a secret's rotation (Secrets Manager API `RotationRulesType`)."""

import re
from collections.abc import Mapping
from typing import Any

MIN_HOURS = 4
MAX_DAYS = 1000
RATE_PATTERN = re.compile(r"rate\(([0-9]{1,6}) (hour|day)s?\)")
DURATION_PATTERN = re.compile(r"([0-9]{1,2})h")


def days_between_rotations(rules: Mapping[str, Any]) -> float:
    """Return the interval of a schedule. Raises ValueError, with a message for the user."""
    days = rules.get("AutomaticallyAfterDays")
    expression = rules.get("ScheduleExpression")
    if (days is None) == (expression is None):
        raise ValueError(
            "RotationRules must have either AutomaticallyAfterDays or ScheduleExpression, but not both."
        )
    if expression is not None:
        hours = _parse_rate(str(expression))
    elif isinstance(days, int) and 1 <= days <= MAX_DAYS:
        hours = days * 24
    else:
        raise ValueError(f"RotationRules.AutomaticallyAfterDays must be within 1-{MAX_DAYS}.")
    # The lab rotates at the start of the window, so a valid duration changes nothing.
    window = DURATION_PATTERN.fullmatch(str(rules.get("Duration", "1h")))
    if window is None or not 1 <= int(window[1]) <= min(hours, 24):
        raise ValueError(f"RotationRules.Duration must be from 1h to {min(hours, 24)}h for this schedule.")
    return hours / 24


def _parse_rate(expression: str) -> int:
    """Return the hours of a rate expression."""
    if expression.startswith("cron("):
        raise ValueError(
            "A cron expression is not offered by this local region: use one such as rate(15 days)."
        )
    match = RATE_PATTERN.fullmatch(expression)
    hours = int(match[1]) * (24 if match[2] == "day" else 1) if match else 0
    if not MIN_HOURS <= hours <= MAX_DAYS * 24:
        raise ValueError(
            f"RotationRules.ScheduleExpression must be from rate({MIN_HOURS} hours) to rate({MAX_DAYS} days)."
        )
    return hours
