"""Reports which Availability Zones, Regions and inter-Region links are down.

`lab_api/faults.py` starts and ends these outages. One that a lesson's cell starts affects only that lesson's databases.
"""

from collections.abc import Collection

from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, REGION, Instance
from aurora_lab.emulator.controlplane.state.authors import find_owner
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import DocumentView
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES


def zone_outages(region: RegionState) -> dict[str, str]:
    """Map each Availability Zone that is down to the way in which it failed."""
    return dict(region.store.view(REGION).get("outages", {}).get("zones", {}))


def outage_lessons(region: RegionState) -> dict[str, list[str]]:
    """Map each Availability Zone that is down only for some lessons to those lessons."""
    return dict(region.store.view(REGION).get("outages", {}).get("lessons", {}))


def is_affected(region: RegionState, database: DocumentView, lessons: Collection[str] | None) -> bool:
    """Return whether an outage for these lessons, or for everybody if None, affects a cluster or an instance."""
    if lessons is None:
        return True
    kind = "DBInstance" if "DBInstanceIdentifier" in database else "DBCluster"
    return find_owner(region.store, kind, database[f"{kind}Identifier"], database) in lessons


def is_zone_down_for(region: RegionState, zone: str, database: DocumentView) -> bool:
    return zone in zone_outages(region) and is_affected(region, database, outage_lessons(region).get(zone))


def is_in_failed_zone(region: RegionState, instance: Instance) -> bool:
    return is_zone_down_for(region, instance["AvailabilityZone"], instance)


def is_region_down(region: RegionState) -> bool:
    return region.name in failed_regions(region.regions.first)


def storage_nodes_in_zone(zone: str) -> list[str]:
    """Return the names of the storage nodes in an Availability Zone such as `us-west-2a`."""
    return [node for node in NODE_NAMES if node[0] == zone[-1:]]


def storage_node_zone(region: RegionState, node: str) -> str:
    return f"{region.name}{node[0]}"


def failed_regions(first_region: RegionState) -> list[str]:
    return list(first_region.store.view(REGION).get("down", {}).get("regions", []))


def isolated_regions(first_region: RegionState) -> list[str]:
    """Return the Regions that no other Region can reach."""
    return list(first_region.store.view(REGION).get("cut-off", {}).get("regions", []))


def list_spared_instances(region: RegionState) -> list[str]:
    """Return the instances that the current AZ outages spare, because each is limited to a lesson's databases."""
    zones = zone_outages(region)
    return [
        name
        for name, instance in region.store.view(INSTANCE).items()
        if zones and not any(is_zone_down_for(region, zone, instance) for zone in zones)
    ]
