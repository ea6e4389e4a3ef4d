"""Finds the owners of the resource names that a lesson needs, and transfers or removes a lesson's resources."""

from collections.abc import Collection, Iterator
from fnmatch import fnmatchcase
from typing import NamedTuple

from aurora_lab.common.changes import Change, Holding, Preview, Verb
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore
from aurora_lab.emulator.controlplane.savepoints.plan import Plan, State, describe, plan_rollback
from aurora_lab.emulator.controlplane.savepoints.resources import Resource, list_resources, read_authors
from aurora_lab.emulator.controlplane.savepoints.rollback import MountFinder, Rollback
from aurora_lab.emulator.controlplane.savepoints.storage import Copy, Mark, Savepoint
from aurora_lab.emulator.controlplane.state.authors import Author, find_owner, hand_over
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_kinds import ATTRIBUTED_KINDS
from aurora_lab.emulator.controlplane.store import USER, Store


class Owned(NamedTuple):
    resource: Resource
    store: Store
    holding: Holding


class LessonOwnership:
    """Manages a lesson's resources. A *name* is a pattern like `cluster shop`, or `cluster shop in eu-west-1`."""

    def __init__(self, first_region: RegionState, lesson: str, names: Collection[str]) -> None:
        self._first_region = first_region
        self._lesson = lesson
        self._names = names

    def adopt(self, names: Collection[str]) -> list[Holding]:
        """Give the lesson the user's resources with these names, and return them."""
        adopted = []
        for item, store, holding in self._list_owned() if names else ():
            if holding.owner == USER and item.parent is None and self._matches(item, names):
                hand_over(store, item.local_id, self._lesson)
                adopted.append(holding)
        return adopted

    def list_holdings(self) -> list[Holding]:
        """Return the lesson's resources, and other owners' resources whose names the lesson needs."""
        return [
            holding
            for item, _, holding in self._list_owned()
            if (item.parent is None if holding.owner == self._lesson else self._matches(item, self._names))
        ]

    def hand_over(self, names: Collection[str]) -> list[Holding]:
        """Transfer the user's resources with these identifiers to the lesson, and return them.

        If resources of several kinds share an identifier and the lesson needs one of them, transfer only that one.
        """
        users = [
            owned
            for owned in self._list_owned()
            if owned.holding.owner in ("", USER)
            and owned.resource.parent is None
            and (owned.holding.name in names or owned.resource.key in names)
        ]
        needed = {holding.name for item, _, holding in users if self._matches(item, self._names)}
        taken = []
        for item, store, holding in users:
            if holding.name not in needed or self._matches(item, self._names):
                hand_over(store, item.local_id, self._lesson)
                taken.append(holding)
        return taken

    def preview_removal(self) -> Preview:
        plan, kept = self._plan_removal()
        roots = [item for item in plan.replaced if item.is_root]
        blocking = [describe(Verb.PROTECTED, item) for item in kept if self._matches(item, self._names)]
        return Preview(
            changes=tuple(describe(Verb.CREATED, item) for item in roots),
            losses=tuple(plan.losses),
            kept=(*plan.kept, *(describe(Verb.PROTECTED, item) for item in kept)),
            obstacles=(*blocking, *plan.obstacles),
        )

    def remove(self, accepted: Collection[Change], find_mount: MountFinder, chunks: ChunkStore) -> bool:
        """Roll back to an empty savepoint, unless that would do more than was `accepted`. Raises OSError."""
        preview = self.preview_removal()
        if preview.obstacles or not set(preview.changes) <= set(accepted):
            return False
        savepoint = Savepoint(iso_timestamp(), {}, Mark({}, {}))
        rollback = Rollback(self._first_region, find_mount, chunks, savepoint, Copy([], {}, [], {}, {}))
        rollback.run(self._plan_removal()[0].replaced, (), self._lesson)
        return True

    def _plan_removal(self) -> tuple[Plan, list[Resource]]:
        """Return the removal plan, and the databases that it keeps because the user has protected or renamed them."""
        resources = list_resources(self._first_region, with_referring=True)
        authors = read_authors(self._first_region, resources)
        kept = [
            item
            for item in resources
            if item.plane_id
            and authors[item.id]["creator"] == self._lesson
            and USER in authors[item.id]["changes"]
            and (_is_protected(item) or not self._matches(item, self._names))
        ]
        authors |= {item.id: Author(creator=USER, changes={}) for item in kept}
        return plan_rollback(self._lesson, State(resources, authors), State([], {}), []), kept

    def _list_owned(self) -> Iterator[Owned]:
        stores = {region.name: region.store for region in self._first_region.regions.all()}
        for item in list_resources(self._first_region, with_referring=True):
            if item.kind in ATTRIBUTED_KINDS:
                store = stores[item.region]
                if (owner := find_owner(store, item.kind, item.key, item.document)) is not None:
                    noun = ATTRIBUTED_KINDS[item.kind].noun
                    yield Owned(
                        item,
                        store,
                        Holding(noun, _visible_name(item), item.region, owner, item.parent is not None),
                    )

    def _matches(self, item: Resource, patterns: Collection[str]) -> bool:
        name = f"{ATTRIBUTED_KINDS[item.kind].noun} {_visible_name(item)}"
        if item.region != self._first_region.name:
            name += f" in {item.region}"
        return any(fnmatchcase(name, pattern) for pattern in patterns)


def _visible_name(item: Resource) -> str:
    """A DSQL cluster has a generated id, so people and lessons find it by its tag."""
    tag = item.document["tags"].get("Name") if item.kind == DSQL_CLUSTER else ""
    return str(tag or ATTRIBUTED_KINDS[item.kind].name(item.key, item.document))


def _is_protected(item: Resource) -> bool:
    return bool(item.document.get("DeletionProtection") or item.document.get("deletionProtectionEnabled"))
