"""Copies a lesson's documents and files as they are at one moment.

The copy is what `kill -9` of the region and its servers would leave behind. Every reconcile step is restartable, so no
step has to finish first, and no client is disconnected.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any

from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore, Manifest
from aurora_lab.emulator.controlplane.savepoints.resources import Resource, find_folders, find_plane
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.runtime.base import Server

MAX_PASSES = 12
STATUS_FILE = re.compile(r".*(\.log(\.\d+)?|/(storage|topology|global)\.json|/pg_stat_tmp/.*)")
"""These change all the time, and no other file depends on them."""


class StillChangingError(Exception):
    """The files didn't stop changing, as while a server is being copied."""


def copy_resources(
    first_region: RegionState, select: Callable[[], list[Resource]], chunks: ChunkStore
) -> tuple[list[Resource], Manifest]:
    """Copy until two consecutive passes match. Suspend the servers that keep writing.

    Raises OSError, NoRoomError and StillChangingError.
    """
    previous: tuple[list[Resource], Manifest] | None = None
    with ExitStack() as thaw:
        frozen: set[str] = set()
        for controller in find_controllers(first_region, select()):
            thaw.enter_context(controller.ignore_failed_health_checks())
        for _ in range(MAX_PASSES):
            resources = select()
            databases = [item for item in resources if item.kind in (CLUSTER, INSTANCE)]
            files = chunks.capture(find_folders(first_region, resources))
            if previous is not None:
                changed = _changed_paths(previous[1], files)
                if not changed and previous[0] == databases:
                    return resources, files
                # A server that a fault has suspended changes nothing, so it isn't resumed here.
                for name, server in _running_servers(first_region, resources).items():
                    folder = f"/{server.spec.data.parent.name}/{server.spec.data.name}/"
                    if name not in frozen and any(folder in path for path in changed):
                        frozen.add(name)
                        thaw.callback(server.thaw)
                        server.freeze()
            previous = databases, files
    raise StillChangingError(", ".join(changed[:3]))


def find_controllers(first_region: RegionState, resources: Sequence[Resource]) -> list[Any]:
    controllers = (
        region.component(ControllerRegistry).find(name)
        for region in first_region.regions.all()
        for name in {item.plane_id for item in resources if item.region == region.name} - {""}
    )
    return [controller for controller in controllers if controller is not None]


def _changed_paths(before: Manifest, after: Manifest) -> list[str]:
    paths = {path for path, _ in before.items() ^ after.items()}
    return sorted(path for path in paths if not STATUS_FILE.fullmatch(path))


def _running_servers(first_region: RegionState, resources: Sequence[Resource]) -> dict[str, Server]:
    planes = [plane for item in resources if (plane := find_plane(first_region, item)) is not None]
    return {
        name: server
        for plane in planes
        for name in plane.layout.instance_names()
        if (server := plane.find_server(name)) is not None
    }
