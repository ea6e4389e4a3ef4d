"""Sends events with AWS's own ids, categories and texts."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from aurora_lab.emulator.controlplane.state.region_state import RegionState


def notify(region: RegionState, event_id: str, identifier: str, /, **values: str) -> None:
    """Add the event `event_id` about the resource `identifier` to the event log.

    If the event's text is not known, none is made up: nothing is logged.
    """
    known = EVENTS.get(event_id) or MULTI_AZ_EVENTS.get(event_id)
    if known is not None:
        message = known.text.format(**values)
        region.add_event(known.source_type, identifier, list(known.categories), message, event_id)


# Aurora's events and those of RDS, with their ids, categories, exact texts and source types: `event_texts.toml`.

CLUSTER: Final = "db-cluster"
SNAPSHOT: Final = "db-cluster-snapshot"
DEPLOYMENT: Final = "blue-green-deployment"
DATABASE_SNAPSHOT: Final = "db-snapshot"
INSTANCE: Final = "db-instance"
PARAMETER_GROUP: Final = "db-parameter-group"


@dataclass(frozen=True, slots=True)
class Event:
    """An event that RDS reports."""

    source_type: str
    categories: tuple[str, ...]
    text: str
    """The text, for `str.format`."""


_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("event_texts.toml").read_text(encoding="utf-8")
)


def _events(table: str) -> Mapping[str, Event]:
    return {
        event_id: Event(source_type, tuple(categories.split(", ")), text)
        for source_type, of_the_source in _TABLES[table].items()
        for categories, texts in of_the_source.items()
        for event_id, text in texts.items()
    }


EVENTS: Final = _events("aurora")
MULTI_AZ_EVENTS: Final = _events("multi-az")
"""Of RDS Multi-AZ instances; none of them is an Aurora event (FACTS 4.19, 7.2)."""
DATABASE_EVENTS: Final = _events("database")
"""Of RDS DB instances and their snapshots, beside those in EVENTS that both have."""
CATEGORIES: Final = {
    source_type: tuple[str, ...](names) for source_type, names in _TABLES["categories"].items()
}
