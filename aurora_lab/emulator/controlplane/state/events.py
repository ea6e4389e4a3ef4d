"""Emits the events of Aurora and RDS with AWS's ids, categories and exact texts, from `event_texts.toml`."""

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from aurora_lab.emulator.controlplane.state.region_state import RegionState

CLUSTER_SOURCE: Final = "db-cluster"
CLUSTER_SNAPSHOT_SOURCE: Final = "db-cluster-snapshot"
DEPLOYMENT_SOURCE: Final = "blue-green-deployment"
INSTANCE_SNAPSHOT_SOURCE: Final = "db-snapshot"
INSTANCE_SOURCE: Final = "db-instance"
PARAMETER_GROUP_SOURCE: Final = "db-parameter-group"

_TABLES: Final[Mapping[str, Any]] = tomllib.loads(
    Path(__file__).with_name("event_texts.toml").read_text(encoding="utf-8")
)
EVENT_CATEGORIES: Final = {
    source_type: tuple[str, ...](names) for source_type, names in _TABLES["categories"].items()
}


def emit_rds_event(region: RegionState, event_id: str, identifier: str, /, **values: str) -> None:
    """Add the event `event_id` about the resource `identifier` to the event log.

    Do nothing if AWS's text for the event is unknown.
    """
    if (
        event := AURORA_EVENTS.get(event_id)
        or MULTI_AZ_EVENTS.get(event_id)
        or RDS_INSTANCE_EVENTS.get(event_id)
    ):
        event.emit(region, identifier, **values)


@dataclass(frozen=True, slots=True)
class EventTemplate:
    """The source type, categories and text of one RDS event id."""

    id: str
    source_type: str
    categories: tuple[str, ...]
    text: str
    """A template for `str.format`."""

    def emit(self, region: RegionState, identifier: str, /, **values: str) -> None:
        region.add_event(
            self.source_type, identifier, list(self.categories), self.text.format(**values), self.id
        )


def _load_events(table: str) -> Mapping[str, EventTemplate]:
    return {
        event_id: EventTemplate(event_id, source_type, tuple(categories.split(", ")), text)
        for source_type, by_category in _TABLES[table].items()
        for categories, texts in by_category.items()
        for event_id, text in texts.items()
    }


AURORA_EVENTS: Final = _load_events("aurora")
MULTI_AZ_EVENTS: Final = _load_events("multi-az")
"""Events of Multi-AZ RDS instances. Aurora has none of them (FACTS 4.19, 7.2)."""
RDS_INSTANCE_EVENTS: Final = _load_events("database")
"""Events of RDS instances and their snapshots. Those shared with Aurora are in AURORA_EVENTS."""
