"""Finds what a request to the lab API names, or tells the user what there is instead."""

from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Instance
from aurora_lab.emulator.controlplane.state.region_state import RegionState


class LabError(Exception):
    """A request can't be carried out. The message is for the user who sent it."""


def unknown_region_error(region: RegionState, name: str) -> LabError:
    names = ", ".join(other_region.name for other_region in region.regions.all())
    return LabError(f"The lab has no Region {name!r}. Available Regions: {names}.")


def require_instance(region: RegionState, name: object) -> Instance:
    """Return the instance with this identifier, ignoring case. Raises LabError."""
    instance = region.store.get(INSTANCE, str(name or "").lower())
    if instance is None:
        names = ", ".join(item["DBInstanceIdentifier"] for item in region.store.all(INSTANCE))
        raise LabError(f"There is no instance {name!r}. Available instances: {names or 'none'}.")
    return instance
