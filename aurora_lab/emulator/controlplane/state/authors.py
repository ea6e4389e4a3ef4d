"""Records who has created and changed each resource: a lesson's cells, or the user in any other way.

That is the lab's only proof that it may remove a resource. One without a record, as in the home of an earlier release,
is the user's. A record outlives its resource, because a rename stores the resource anew.
"""

from __future__ import annotations

import re
from functools import partial
from typing import Final, TypedDict

from aurora_lab.emulator.controlplane.schema.documents import BRANCH
from aurora_lab.emulator.controlplane.state.resource_kinds import COVERED_KINDS
from aurora_lab.emulator.controlplane.store import CURRENT_AUTHOR, Document, Kind, Store


class Author(TypedDict):
    creator: str
    """A lesson's number, `store.USER`, or "" if the region created it by itself or its creator is unknown."""
    changes: dict[str, int]
    """The number of changes by each author, the latest author last."""


AUTHOR: Final = Kind[Author]("Author")
"""Stored by `resource_kinds.identity`."""
SHARED_NAME = re.compile(r"default($|[.:])")
"""The region creates such a resource at its first use, for everybody. So it does AWS's own keys."""


def track_authors(store: Store) -> None:
    store.before_change = partial(_record_change, store)


def find_author(store: Store, resource_identity: str) -> Author:
    return store.get_uncached(AUTHOR, resource_identity) or Author(creator="", changes={})


def _record_change(store: Store, kind: str, key: str, new: Document | None) -> None:
    author = CURRENT_AUTHOR.get()
    if kind not in COVERED_KINDS or not COVERED_KINDS[kind].noun:
        return
    if not author and key in store.view(Kind[Document](kind)):
        return
    old = store.get_uncached(Kind[Document](kind), key)
    if (document := new or old) is None or new == old:
        return
    unique_id = COVERED_KINDS[kind].unique_id(key, document)
    name = f"{kind} {unique_id or key}"
    record = store.get_uncached(AUTHOR, name)
    is_renamed = record is not None and unique_id
    is_shared = SHARED_NAME.match(key) or document.get("KeyManager") == "AWS"
    if old is None and not is_renamed and not is_shared:
        record = Author(creator=author or _find_requester(store, kind, key, document), changes={})
    record = record or Author(creator="", changes={})
    if author:
        record["changes"][author] = record["changes"].pop(author, 0) + 1
    store.put(AUTHOR, name, record)


def _find_requester(store: Store, kind: str, key: str, document: Document) -> str:
    """Return whose request a controller is carrying out by creating a final snapshot, a green cluster or a branch."""
    if document.get("SnapshotType") == "manual":
        source = f"DBCluster {document.get('DbClusterResourceId')}"
        if kind == "DBSnapshot":
            source = f"DBInstance {document.get('DbiResourceId')}"
        return next(reversed(find_author(store, source)["changes"]), "")
    if kind == "DBCluster":
        for name, deployment in store.view(Kind[Document]("BlueGreenDeployment")).items():
            if key.endswith(deployment["_lab"]["suffix"]):
                return find_author(store, f"BlueGreenDeployment {name}")["creator"]
        for name, branch in store.view(BRANCH).items():
            if key == branch["_lab"]["cluster"]:
                return find_author(store, f"Branch {name}")["creator"]
    return ""
