"""Lists the lab's resources, and finds those that belong together."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.moto.persistence.requests import iter_strings
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.state.authors import Author, find_author
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_kinds import (
    COVERED_KINDS,
    REFERRING_KINDS,
    ResourceKind,
    identity,
)
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.plane import ClusterPlane

DATABASE_KINDS = (CLUSTER, INSTANCE, DSQL_CLUSTER)
_PLAIN_KIND = ResourceKind()

Address = tuple[str, str]
"""A Region and a handle in it. The Region is empty if the handle is unique in the lab."""


class Resource(NamedTuple):
    region: str
    kind: str
    key: str
    document: Document

    @property
    def rules(self) -> ResourceKind:
        return COVERED_KINDS.get(self.kind, _PLAIN_KIND)

    @property
    def id(self) -> str:
        """An id that is unique in the lab, and survives a rename."""
        return f"{self.region} {self.local_id}"

    @property
    def local_id(self) -> str:
        """An id that is unique in the resource's Region, and survives a rename."""
        return identity(self.kind, self.key, self.document)

    @property
    def is_root(self) -> bool:
        """Whether the resource has an author and no parent."""
        return bool(self.rules.noun) and self.parent is None

    @property
    def name(self) -> str:
        return self.rules.name(self.key, self.document)

    @property
    def plane_id(self) -> str:
        """The id of its data plane, or "" if it isn't a cluster, an RDS instance or a DSQL cluster."""
        if self.kind == INSTANCE:
            return str(self.document["_lab"].get("plane", ""))
        return self.rules.unique_id(self.key, self.document) if self.kind in DATABASE_KINDS else ""

    @property
    def addresses(self) -> set[Address]:
        return self._to_addresses([*self.rules.handles(self.kind, self.key, self.document), self.plane_id])

    @property
    def parent(self) -> Address | None:
        return next(iter(self._to_addresses([self.rules.parent(self.key, self.document)])), None)

    @property
    def peers(self) -> set[Address]:
        return self._to_addresses(self.rules.peers(self.document))

    @property
    def sources(self) -> set[Address]:
        return self._to_addresses(self.rules.sources(self.document))

    def _to_addresses(self, handles: Iterable[str]) -> set[Address]:
        return {
            (self.region if ":" in handle and not handle.startswith("arn:") else "", handle)
            for handle in handles
            if handle
        }


def list_resources(first_region: RegionState, *, with_referring: bool = False) -> list[Resource]:
    resources = []
    for region in first_region.regions.all():
        with region.store.transaction():
            for kind in (*COVERED_KINDS, *(REFERRING_KINDS if with_referring else ())):
                view = region.store.view(Kind[Document](kind))
                resources += [Resource(region.name, kind, key, item) for key, item in view.items()]
    return resources


def read_authors(first_region: RegionState, resources: Iterable[Resource]) -> dict[str, Author]:
    """Return the authors of the resources, by id. The resources needn't exist anymore."""
    stores = {region.name: region.store for region in first_region.regions.all()}
    return {
        item.id: find_author(stores[item.region], item.local_id)
        for item in resources
        if item.rules.noun and item.region in stores
    }


def select_for_lesson(
    resources: Sequence[Resource], authors: Mapping[str, Author], lesson: str
) -> list[Resource]:
    """Return what a savepoint copies: the lesson's own resources, with their parts."""
    roots = [item for item in resources if item.is_root and authors[item.id]["creator"] == lesson]
    return add_parts(roots, resources)


def all_addresses(resources: Iterable[Resource]) -> set[Address]:
    return {address for item in resources for address in item.addresses}


def add_parts(
    roots: Iterable[Resource], resources: Iterable[Resource], former: Iterable[Address] = ()
) -> list[Resource]:
    """Return the roots and their descendants, plus the remaining descendants of the `former` resources."""
    parts: dict[Address | None, list[Resource]] = {}
    for item in resources:
        parts.setdefault(item.parent, []).append(item)
    selected = [*roots, *(part for address in former for part in parts.pop(address, ()))]
    for item in selected:  # The loop continues with the parts.
        selected += [part for address in item.addresses for part in parts.pop(address, ())]
    return selected


def find_uses(users: Iterable[Resource], used: Iterable[Resource]) -> Iterator[tuple[Resource, Resource]]:
    """Yield each pair of a resource and one that it needs, such as a cluster and its parameter group."""
    by_handle: dict[str, list[Resource]] = {}
    for item in used:
        if item.rules.used_in:
            for handle in {item.key, *(handle for _, handle in item.addresses)}:
                by_handle.setdefault(handle, []).append(item)
    if by_handle:
        for user in users:
            for field, text in set(iter_strings(user.document)):
                for item in by_handle.get(text, ()):
                    is_in_reach = item.region == user.region or text.startswith("arn:")
                    if is_in_reach and item.id != user.id and re.fullmatch(item.rules.used_in, field):
                        yield user, item


def find_plane(first_region: RegionState, resource: Resource) -> ClusterPlane | None:
    if not resource.plane_id or (region := first_region.regions.get(resource.region)) is None:
        return None
    if resource.kind == DSQL_CLUSTER:
        return region.component(DsqlComponent).find_plane(resource.key)
    controller = region.component(ControllerRegistry).find(resource.plane_id)
    return controller.plane if controller else None


def find_folders(first_region: RegionState, resources: Sequence[Resource]) -> list[Path]:
    """Return the existing folders of the resources' servers, backups and snapshots."""
    folders = []
    for region in first_region.regions.all():
        names = {
            handle.lower()
            for item in resources
            if item.region == region.name
            for handle in _folder_names(item)
        }
        candidates = (*region.home.data.glob("clusters/*"), *region.home.bucket.glob("*/*"))
        folders += [folder for folder in candidates if folder.name in names]
    return sorted(folders)


def _folder_names(resource: Resource) -> list[str]:
    if resource.kind in ("DBClusterAutomatedBackup", "DeletedDsqlCluster"):
        return [resource.rules.parent(resource.key, resource.document)]
    return [resource.plane_id, resource.document.get("_lab", {}).get("folder", "")]
