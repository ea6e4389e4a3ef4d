"""Parses the times in platforms' file names and exports.

2026-12-01 18:00:00 UTC                GitHub Classroom, Gradescope
2026-12-01-18-00-00                    Blackboard
Dec 1, 2026 600 PM                     Brightspace, also `1 December 2026 1800`
Tuesday, 1 December 2026, 6:00 PM      Moodle

dateutil reads neither `600 PM` nor months in other languages.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime

from aurora_lab.grader.submissions.column_roles import KEYWORDS, normalize_text

IN_WORDS_PATTERN = re.compile(
    r"(?P<date>\D*(?P<day>\d\d?)\D+)(?P<year>\d{4})\D+"
    r"(?P<hour>\d\d?)[ :._h]*(?P<minute>\d\d)\s*(?:(?P<half>[ap])\.?\s?m)?\D*",
    re.IGNORECASE,
)


def parse_timestamp(text: str) -> datetime | None:
    """Return the time, or None if it can't be read. Without a time zone, it is this machine's."""
    iso = re.sub(r"^(.{10})-(\d\d)-(\d\d)-(\d\d)$", r"\1T\2:\3:\4", re.sub(r" ?UTC$", "Z", text))
    with suppress(ValueError, OverflowError, OSError):
        if not (match := IN_WORDS_PATTERN.fullmatch(text)):
            return datetime.fromisoformat(iso).astimezone()
        hour = int(match["hour"])
        if match["half"]:
            hour = hour % 12 + (12 if match["half"].lower() == "p" else 0)
        day = (int(match["year"]), _find_month(match["date"]), int(match["day"]))
        return datetime(*day, hour, int(match["minute"])).astimezone()
    return None


def _find_month(date: str) -> int:
    """Return the month's number, or 0. The last word counts, because a weekday such as `mardi` comes first."""
    months = [
        number
        for word in re.findall(r"[^\W\d_]+", date)
        for number, prefixes in enumerate(KEYWORDS["dates"]["months"], 1)
        if normalize_text(word).startswith(tuple(prefixes.split()))
    ]
    return months[-1] if months else 0
