"""The daily backup window and the weekly maintenance window of an RDS instance, which must not overlap."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.clusters.documents import (
    DEFAULT_BACKUP_WINDOW,
    DEFAULT_MAINTENANCE_WINDOW,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state import validation

MINUTES_PER_DAY = 1440
MINUTES_PER_WEEK = 10_080
WEEKDAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
WINDOW_FIELDS = ("PreferredBackupWindow", "PreferredMaintenanceWindow")
CANDIDATE_WINDOWS = {
    WINDOW_FIELDS[0]: (DEFAULT_BACKUP_WINDOW, "13:00-13:30", "05:00-05:30"),
    WINDOW_FIELDS[1]: (DEFAULT_MAINTENANCE_WINDOW, "sun:14:00-sun:14:30", "sat:06:00-sat:06:30"),
}
"""Default windows, in order of preference.

If a request sets only one window, AWS picks the other at random so that they don't overlap. The lab picks the first
candidate that doesn't overlap.
"""


def resolve_windows(params: Mapping[str, Any], current: Mapping[str, Any] | None = None) -> Any:
    """Return an instance's backup window and maintenance window, by field name.

    Each window comes from `params` or `current`. A missing one is chosen so that the two don't overlap. Raises
    InvalidParameterValue.
    """
    if (backup := params.get(WINDOW_FIELDS[0])) is not None:
        validation.parse_backup_window(backup)
    if (maintenance := params.get(WINDOW_FIELDS[1])) is not None:
        validation.parse_maintenance_window(maintenance)
    previous = current or {}
    windows = {
        name: str(value).lower()
        for name in WINDOW_FIELDS
        if (value := params.get(name) or previous.get(name))
    }
    if len(windows) == len(WINDOW_FIELDS):
        if (backup or maintenance) and windows_overlap(*(windows[name] for name in WINDOW_FIELDS)):
            raise rules.invalid_parameter_value("The backup window and maintenance window must not overlap.")
        return windows
    for name in WINDOW_FIELDS:
        if name not in windows:
            choices = [{**windows, name: choice} for choice in CANDIDATE_WINDOWS[name]]
            compatible = (
                candidate
                for candidate in choices
                if len(candidate) < len(WINDOW_FIELDS)
                or not windows_overlap(*(candidate[key] for key in WINDOW_FIELDS))
            )
            windows = next(compatible, choices[0])
    return windows


def windows_overlap(backup: str, maintenance: str) -> bool:
    """Return whether the daily backup window ever overlaps the weekly maintenance window."""
    backup_start, backup_end = (_minute_of_day(boundary) for boundary in backup.split("-"))
    begin, end = (
        WEEKDAYS.index(boundary[:3]) * MINUTES_PER_DAY + _minute_of_day(boundary[4:])
        for boundary in maintenance.split("-")
    )
    backup_minutes = (backup_end - backup_start) % MINUTES_PER_DAY
    maintenance_minutes = (end - begin) % MINUTES_PER_WEEK
    starts = [day * MINUTES_PER_DAY + backup_start for day in range(len(WEEKDAYS))]
    return any(
        (start - begin) % MINUTES_PER_WEEK < maintenance_minutes
        or (begin - start) % MINUTES_PER_WEEK < backup_minutes
        for start in starts
    )


def _minute_of_day(time_of_day: str) -> int:
    hours, minutes = time_of_day.split(":")
    return int(hours) * 60 + int(minutes)
