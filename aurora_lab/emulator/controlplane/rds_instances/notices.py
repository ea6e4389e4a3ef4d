"""Events of RDS DB instances and their snapshots, with AWS's own ids, categories and texts."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from aurora_lab.emulator.controlplane.state import events
from aurora_lab.emulator.controlplane.state.events import DATABASE_EVENTS
from aurora_lab.emulator.controlplane.state.region_state import RegionState

CHANGES: Final[Mapping[str, tuple[str | None, str]]] = {
    "class": ("RDS-EVENT-0012", "RDS-EVENT-0014"),
    "storage": ("RDS-EVENT-0018", "RDS-EVENT-0017"),
    "multi-az": ("RDS-EVENT-0024", "RDS-EVENT-0025"),
    "single-az": ("RDS-EVENT-0030", "RDS-EVENT-0029"),
    "backups": (None, "RDS-EVENT-0032"),
    "no-backups": (None, "RDS-EVENT-0028"),
}
"""The events at the beginning and the end of a modification."""


def notify(region: RegionState, event_id: str, identifier: str, /, **values: str) -> None:
    """Like `state/events.py`, with the events that RDS words differently from Aurora."""
    known = DATABASE_EVENTS.get(event_id)
    if known is None:
        events.notify(region, event_id, identifier, **values)
        return
    message = known.text.format(**values)
    region.add_event(known.source_type, identifier, list(known.categories), message, event_id)


def begin_changes(region: RegionState, identifier: str, wanted: Mapping[str, Any]) -> str:
    """Add the events for the start of a modification. Returns the changes, for `end_changes`."""
    multi_az, days = wanted.get("MultiAZ"), wanted.get("BackupRetentionPeriod")
    begun = {
        "class": "DBInstanceClass" in wanted,
        "storage": "AllocatedStorage" in wanted,
        "multi-az": multi_az is True,
        "single-az": multi_az is False,
        "backups": bool(days),
        "no-backups": days == 0,
    }
    changes = [name for name, is_one in begun.items() if is_one]
    for name in changes:
        if event := CHANGES[name][0]:
            notify(region, event, identifier)
    return " ".join(changes)


def end_changes(region: RegionState, identifier: str, changes: str) -> None:
    for name in changes.split():
        notify(region, CHANGES[name][1], identifier)
