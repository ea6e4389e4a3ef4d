"""The daily backup window and the weekly maintenance window of an RDS instance, which must not overlap."""

from collections.abc import Mapping
from itertools import product
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_value
from aurora_lab.emulator.controlplane.state.validation import validate_windows, windows_overlap
from aurora_lab.emulator.controlplane.store import pick_fields

WINDOW_FIELDS = ("PreferredBackupWindow", "PreferredMaintenanceWindow")
BACKUP_WINDOWS = ("09:00-09:30", "13:00-13:30", "05:00-05:30")
MAINTENANCE_WINDOWS = ("sun:10:00-sun:10:30", "sun:14:00-sun:14:30", "sat:06:00-sat:06:30")
"""Default windows, in order of preference.

If a request sets only one window, AWS picks the other at random so that they don't overlap. The lab picks the first
candidate that doesn't overlap.
"""


def resolve_windows(params: Mapping[str, Any], current: Mapping[str, Any] | None = None) -> Any:
    """Return an instance's backup window and maintenance window, by field name.

    Each window comes from `params` or `current`. A missing one is chosen so that the two don't overlap. Raises
    InvalidParameterValue.
    """
    validate_windows(params)
    previous = current or {}
    backup, maintenance = ((params.get(name) or previous.get(name, "")).lower() for name in WINDOW_FIELDS)
    if not backup or not maintenance:
        choices = list(
            product(
                [backup] if backup else BACKUP_WINDOWS, [maintenance] if maintenance else MAINTENANCE_WINDOWS
            )
        )
        backup, maintenance = next((pair for pair in choices if not windows_overlap(*pair)), choices[0])
    elif pick_fields(params, WINDOW_FIELDS) and windows_overlap(backup, maintenance):
        raise invalid_parameter_value("The backup window and maintenance window must not overlap.")
    return {"PreferredBackupWindow": backup, "PreferredMaintenanceWindow": maintenance}
