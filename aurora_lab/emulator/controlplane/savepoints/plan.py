"""Decides what a rollback replaces, what it leaves, and whose work it would lose. It reads and changes nothing.

    a resource that                                                   a rollback
    is in the savepoint, or is a part of such a one                   replaces it, if it is the lesson's
    the undone cells have made                                        removes it
    the undone cells have made, but that somebody else uses           keeps it, or is refused if it is a database
    somebody else has made, such as a cluster or a manual snapshot    leaves it alone

Another author's change to a replaced or removed resource is a *loss*, which the learner has to accept.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from aurora_lab.common.changes import Change, Verb
from aurora_lab.emulator.controlplane.savepoints.resources import (
    Resource,
    add_parts,
    all_addresses,
    find_uses,
)
from aurora_lab.emulator.controlplane.state.authors import Author

NO_AUTHOR = Author(creator="", changes={})


@dataclass(frozen=True, slots=True)
class State:
    resources: Sequence[Resource]
    authors: Mapping[str, Author]


@dataclass(frozen=True, slots=True)
class Plan:
    replaced: list[Resource]
    """The current resources that the rollback replaces or removes."""
    kept: list[Change]
    losses: list[Change]
    obstacles: list[Change]
    """With any of these, a rollback would leave something broken."""


def plan_rollback(lesson: str, now: State, saved: State, needed: Sequence[Resource]) -> Plan:
    """Plan a rollback. `now` has all of the lab's resources, and `needed` the uncopied dependencies of `saved`."""
    saved_ids = {item.id for item in saved.resources}
    roots = {
        item.id: item
        for item in now.resources
        if item.is_root and (item.id in saved_ids or now.authors[item.id]["creator"] == lesson)
    }
    former = all_addresses(saved.resources) - all_addresses(now.resources)
    own = Author(creator=lesson, changes={})
    kept = []
    while True:
        replaced = add_parts(roots.values(), now.resources, former)
        replaced_ids = {item.id for item in replaced}
        others = [item for item in now.resources if item.id not in replaced_ids]
        new = [item for item in roots.values() if item.id not in saved_ids and not item.plane_id]
        if (use := next(find_uses(others, new), None)) is None:
            break
        user, item = use
        kept.append(describe(Verb.USED_BY, item, user))
        del roots[item.id]
    # A resource may have got another owner since the savepoint.
    foreign = [
        describe(Verb.NAME_TAKEN, item)
        for item in saved.resources
        if item.is_root and now.authors.get(item.id, own)["creator"] != lesson
    ]
    obstacles = [*foreign, *_find_links(replaced, others, saved_ids), *_find_missing(saved, others, needed)]
    return Plan(
        replaced, kept, list(_find_losses(lesson, replaced, now, saved)), list(dict.fromkeys(obstacles))
    )


def describe(verb: Verb, item: Resource, other: Resource | None = None) -> Change:
    noun = item.rules.noun or item.kind
    if other is None:
        return Change(verb, noun, item.name, item.region)
    return Change(verb, noun, item.name, item.region, other.rules.noun or other.kind, other.name)


def _find_losses(lesson: str, replaced: Sequence[Resource], now: State, saved: State) -> Iterator[Change]:
    def count_others(state: State, item: Resource) -> dict[str, int]:
        changes = state.authors.get(item.id, NO_AUTHOR)["changes"]
        return {author: count for author, count in changes.items() if author != lesson}

    replaced_ids = {item.id for item in replaced}
    for item in replaced:
        if item.id in saved.authors:
            if count_others(now, item) != count_others(saved, item):
                yield describe(Verb.CHANGED, item)
        elif now.authors.get(item.id, NO_AUTHOR)["creator"] not in ("", lesson):
            yield describe(Verb.CREATED, item)
        elif count_others(now, item):
            yield describe(Verb.CHANGED, item)
    for item in saved.resources:
        if item.id not in replaced_ids and count_others(now, item) != count_others(saved, item):
            yield describe(Verb.DELETED, item)


def _find_links(
    replaced: Sequence[Resource], others: Sequence[Resource], saved_ids: set[str]
) -> Iterator[Change]:
    by_address = {address: item for item in replaced for address in item.addresses}
    by_peer = {address: item for item in replaced for address in item.peers}
    for other in others:
        linked = [by_address[address] for address in other.peers if address in by_address]
        linked += [by_peer[address] for address in other.addresses if address in by_peer]
        for item in linked:
            yield describe(Verb.LINKED_TO, item, other)
        for address in other.sources & by_address.keys():
            yield describe(Verb.BEING_COPIED_TO, by_address[address], other)
    # A database that was kept would have the undone cells' data, and an Aurora instance goes with its cluster.
    for user, item in find_uses(others, [item for item in replaced if item.id not in saved_ids]):
        yield describe(Verb.USED_BY, item, user)


def _find_missing(saved: State, others: Sequence[Resource], needed: Sequence[Resource]) -> Iterator[Change]:
    taken = {(item.region, item.kind, item.name): item for item in others if item.rules.noun}
    for item in saved.resources:
        # Security groups of different VPCs may share a name.
        if item.rules.service != "ec2" and (other := taken.get((item.region, item.kind, item.name))):
            yield describe(Verb.NAME_TAKEN, other)
    other_ids = {item.id for item in others}
    for item in needed:
        if item.id not in other_ids:
            yield describe(Verb.MISSING, item)
