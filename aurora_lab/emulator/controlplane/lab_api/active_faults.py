"""Lists the faults that last until someone undoes them, so that errors and cards can say how to end them."""

from collections.abc import Iterator

from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.state.authors import find_owner
from aurora_lab.emulator.controlplane.state.outages import (
    failed_regions,
    is_zone_down_for,
    isolated_regions,
    outage_lessons,
    storage_node_zone,
    zone_outages,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


def list_active_faults(region: RegionState) -> list[Document]:
    """Return the faults of all Regions, each with the "kind" and "name" of the request that undoes it.

    A storage node also has its "cluster", and anything outside the first Region its "region". A fault that is part of
    a larger one is left out, because it ends with that. One that affects only some lessons' databases has "lessons".
    """
    first_region = region.regions.first
    down = failed_regions(first_region)
    faults: list[Document] = [{"kind": "region", "name": name} for name in down]
    faults += [{"kind": "network", "name": name} for name in isolated_regions(first_region)]
    for other in region.regions.all():
        if other.name not in down:
            location = {} if other is first_region else {"region": other.name}
            faults += [fault | location for fault in _faults_within(other)]
    return faults


def _faults_within(region: RegionState) -> Iterator[Document]:
    zones = zone_outages(region)
    lessons = outage_lessons(region)
    for zone in sorted(zones):
        yield {"kind": "az", "name": zone} | ({"lessons": lessons[zone]} if zone in lessons else {})
    for name, cluster in region.store.view(CLUSTER).items():
        owner = find_owner(region.store, CLUSTER, name, cluster) or ""
        scope = {"lessons": [owner]} if owner.isdigit() else {}
        for node, fault in sorted(get_cluster_controller(region, cluster).plane.nodes.faults().items()):
            # The region rebuilds a destroyed node by itself.
            if fault != "destroy" and not is_zone_down_for(region, storage_node_zone(region, node), cluster):
                yield {"kind": "storage-node", "name": node, "cluster": name, **scope}
