"""Events of RDS instances and their snapshots, with AWS's ids, categories and messages."""

from collections.abc import Mapping
from typing import Any, Final

from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState

MODIFICATION_EVENTS: Final[Mapping[str, tuple[str | None, str]]] = {
    "class": ("RDS-EVENT-0012", "RDS-EVENT-0014"),
    "storage": ("RDS-EVENT-0018", "RDS-EVENT-0017"),
    "multi-az": ("RDS-EVENT-0024", "RDS-EVENT-0025"),
    "single-az": ("RDS-EVENT-0030", "RDS-EVENT-0029"),
    "backups": (None, "RDS-EVENT-0032"),
    "no-backups": (None, "RDS-EVENT-0028"),
}
"""The ids of the start event and the end event, by kind of modification."""


def emit_modification_started(region: RegionState, identifier: str, pending: Mapping[str, Any]) -> str:
    """Emit the start events of a modification. Return the kinds of change, for `emit_modification_finished`."""
    multi_az = pending.get("MultiAZ")
    days = pending.get("BackupRetentionPeriod")
    requested = {
        "class": "DBInstanceClass" in pending,
        "storage": "AllocatedStorage" in pending,
        "multi-az": multi_az is True,
        "single-az": multi_az is False,
        "backups": bool(days),
        "no-backups": days == 0,
    }
    changes = [name for name, is_requested in requested.items() if is_requested]
    for name in changes:
        if event := MODIFICATION_EVENTS[name][0]:
            emit_rds_event(region, event, identifier)
    return " ".join(changes)


def emit_modification_finished(region: RegionState, identifier: str, changes: str) -> None:
    for name in changes.split():
        emit_rds_event(region, MODIFICATION_EVENTS[name][1], identifier)
