"""Parses the times in platforms' file names and exports.

2026-12-01 18:00:00 UTC                GitHub Classroom, Gradescope
2026-12-01-18-00-00                    Blackboard
Dec 1, 2026 600 PM                     Brightspace, also `1 December 2026 1800`
Tuesday, 1 December 2026, 6:00 PM      Moodle, also `2026年 12月 1日(火曜日) 18:00`

The names of months are Unicode CLDR's. dateutil reads neither those nor `600 PM`.
"""

import re
from collections import defaultdict
from contextlib import suppress
from datetime import datetime
from functools import cache
from itertools import product

from babel.dates import get_month_names

from aurora_lab.grader.submissions.column_roles import is_keyword, normalize_text

LANGUAGES = (
    "ar bg ca cs cy da de de_AT el en en_GB es et eu fa fi fr gl he hr hu id it ja ko lt lv nb nl pl pt ro ru sk sl sv "
    "th tr uk ur zh"
)
IN_WORDS_PATTERN = re.compile(
    r"(?!\d{4}-|.{100})(?P<date>.*?\d{4}.*?)\W*?"
    r"(?P<before>[^\W\d]*) ?(?<!\d)(?P<hour>\d\d?)[ :._h]*(?P<minute>\d\d)(?P<after>\D*)"
)
NUMBERED_MONTH_PATTERN = re.compile(r"(\d+)[月월]")


def parse_timestamp(text: str) -> datetime | None:
    """Return the time, or None if it can't be read. Without a time zone, it is this machine's."""
    iso = re.sub(r"^(.{10})-(\d\d)-(\d\d)-(\d\d)$", r"\1T\2:\3:\4", re.sub(r" ?UTC$", "Z", text))
    with suppress(ValueError, OverflowError, OSError):
        match = IN_WORDS_PATTERN.fullmatch(text)
        return (_parse_words(match) if match else datetime.fromisoformat(iso)).astimezone()
    return None


def _parse_words(match: re.Match[str]) -> datetime:
    """Raise ValueError, also for a month's name that languages disagree on, such as `listopada`."""
    months = _load_months()
    date = match["date"] + match["before"]
    # The last name counts, because a weekday such as `mar.` comes first.
    *_, (month,) = [{int(number)} for number in NUMBERED_MONTH_PATTERN.findall(date)] or [
        months[word] for word in map(normalize_text, re.findall(r"[^\d\s,'’]+", date)) if word in months
    ]
    day, year = sorted(map(int, re.findall(r"\d+", NUMBERED_MONTH_PATTERN.sub(" ", date))))
    hour = int(match["hour"])
    half = match["after"].strip() or match["before"]
    if is_keyword(half, "am") or is_keyword(half, "pm"):
        hour = hour % 12 + 12 * is_keyword(half, "pm")
    return datetime(year, month, day, hour, int(match["minute"]))  # noqa: DTZ001 - platforms write local time


@cache
def _load_months() -> dict[str, set[int]]:
    """Return the months that each name may mean."""
    months = defaultdict(set, mrz={3})  # Windows abbreviates März this way
    for style in product(("wide", "abbreviated"), ("format", "stand-alone"), LANGUAGES.split()):
        for number, name in get_month_names(*style).items():  # type: ignore[arg-type]  # product() widens the literals
            months[normalize_text(re.split(r"[\s’]", name)[-1])].add(number)  # Catalan has `de desembre`
    return months
