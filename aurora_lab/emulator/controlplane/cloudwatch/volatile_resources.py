"""Holds dashboards and Contributor Insights rules in memory."""

from __future__ import annotations

from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


class VolatileResources(Component):
    """Each resource has the API's fields, `arn` and `tags`, and is lost when the region stops."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self.dashboards: dict[str, Document] = {}
        self.insight_rules: dict[str, Document] = {}


def dashboards(region: RegionState) -> dict[str, Document]:
    """Return the account's dashboards by name. They belong to no Region."""
    return region.regions.first.component(VolatileResources).dashboards


def insight_rules(region: RegionState) -> dict[str, Document]:
    return region.component(VolatileResources).insight_rules
