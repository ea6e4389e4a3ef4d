"""Records who created and changed each resource, and lets a lesson's cells change only that lesson's resources.

The record is the lab's only proof that a resource belongs to a lesson. A resource without one belongs to the user.
Records are kept after a deletion, because a rename deletes the old document.
"""

import re
import time
from functools import partial
from typing import Final, NotRequired, TypedDict

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.schema.documents import BRANCH
from aurora_lab.emulator.controlplane.state.resource_kinds import ATTRIBUTED_KINDS, COVERED_KINDS, identity
from aurora_lab.emulator.controlplane.store import CURRENT_AUTHOR, USER, Document, DocumentView, Kind, Store


class Author(TypedDict):
    creator: str
    """A lesson's number, `store.USER`, or "" if the region created the resource or the creator is unknown."""
    changes: dict[str, int]
    """The number of changes by each author. The most recent author comes last."""
    revision: NotRequired[str]
    """Updated by each fault and each request that modifies the resource, but not by the region's background work."""


AUTHOR: Final = Kind[Author]("Author")
"""Keyed by `resource_kinds.identity`."""
SHARED_RESOURCE = re.compile(
    r"(DBSubnetGroup|OptionGroup|DB(Cluster)?ParameterGroup|EventBus) default($|[.:])"
)
"""Matches the kind and key of a default resource, which all authors share. AWS-managed KMS keys are shared, too."""
SERVICE_NAME = re.compile(r"rds!|TargetTracking-")
"""Matches RDS's secrets and auto scaling's alarms. A service manages these, so they have no owner."""


def track_authors(store: Store) -> None:
    store.before_change = partial(_record_change, store)


def find_author(store: Store, resource_identity: str) -> Author:
    return store.get_uncached(AUTHOR, resource_identity) or Author(creator="", changes={})


def find_owner(store: Store, kind: str, key: str, document: DocumentView) -> str | None:
    """Return the resource's creator, or None if it is shared. A child, such as an instance, has its parent's owner."""
    root = _find_root(store, kind, key, document)
    return find_author(store, identity(*root))["creator"] if root else None


def _find_root(
    store: Store, kind: str, key: str, document: DocumentView
) -> tuple[str, str, DocumentView] | None:
    """Return the resource, or its topmost parent. Return None if it is shared."""
    rules = ATTRIBUTED_KINDS[kind]
    if _is_shared(kind, key, document) or SERVICE_NAME.match(rules.name(key, document)):
        return None
    if not (parent := rules.parent(key, document)):
        return kind, key, document
    for other_kind, other_rules in ATTRIBUTED_KINDS.items():
        for other_key, other in store.view(Kind[Document](other_kind)).items():
            if other_kind in COVERED_KINDS and parent in other_rules.handles(other_kind, other_key, other):
                return _find_root(store, other_kind, other_key, other)
    return None  # The parent is being created or deleted, and has its own check.


def hand_over(store: Store, resource_identity: str, lesson: str) -> None:
    changes = find_author(store, resource_identity)["changes"]
    store.put(AUTHOR, resource_identity, Author(creator=lesson, changes=changes))
    advance_revision(store, resource_identity)


def advance_revision(store: Store, resource_identity: str) -> None:
    with store.transaction():
        record = find_author(store, resource_identity)
        record["revision"] = str(time.time_ns())
        store.put(AUTHOR, resource_identity, record)


def _record_change(store: Store, kind: str, key: str, new: Document | None) -> None:
    author = CURRENT_AUTHOR.get()
    if (rules := ATTRIBUTED_KINDS.get(kind)) is None:
        return
    if not author and key in store.view(Kind[Document](kind)):
        return
    old = store.get_uncached(Kind[Document](kind), key)
    if (document := new or old) is None or new == old:
        return
    if author not in ("", USER) and (old or rules.parent(key, document)):
        refuse_unless_owner(store, author, kind, key, old or document)
    unique_id = rules.unique_id(key, document)
    name = f"{kind} {unique_id or key}"
    record = store.get_uncached(AUTHOR, name)
    # If a database's or snapshot's unique id already has a record, this is a rename and not a creation.
    if old is None and (record is None if unique_id else not _is_shared(kind, key, document)):
        record = Author(creator=author or _find_requester(store, kind, key, document), changes={})
    record = record or Author(creator="", changes={})
    if author:
        record["changes"][author] = record["changes"].pop(author, 0) + 1
        record["revision"] = str(time.time_ns())
    store.put(AUTHOR, name, record)


def _is_shared(kind: str, key: str, document: DocumentView) -> bool:
    is_default_network = (kind == "ec2:Vpc" and document.get("IsDefault")) or document.get("DefaultForAz")
    return bool(
        SHARED_RESOURCE.match(f"{kind} {key}") or document.get("KeyManager") == "AWS" or is_default_network
    )


def refuse_unless_owner(store: Store, lesson: str, kind: str, key: str, document: DocumentView) -> None:
    """Raise AwsError if the resource has another owner. That rolls back the request's transaction."""
    root = _find_root(store, kind, key, document)
    if root is None or (owner := find_owner(store, *root)) == lesson:
        return
    kind, key, document = root
    rules = ATTRIBUTED_KINDS[kind]
    name = rules.name(key, document)
    advice = "Use a terminal, the console or a cell of your own."
    if owner in ("", USER):
        advice += f' If you made it for this lesson, first run lab.hand_over("{lesson}", "{name}").'
    problem = (
        f"The {rules.noun} {name} isn't lesson {lesson}'s, so the lab doesn't let that lesson change it."
    )
    raise AwsError("AccessDenied", f"{problem} {advice}", 403)


def _find_requester(store: Store, kind: str, key: str, document: DocumentView) -> str:
    """Return the author who requested a final snapshot, green cluster or branch that a controller is creating."""
    if document.get("SnapshotType") == "manual":
        source = f"DBCluster {document.get('DbClusterResourceId')}"
        if kind == "DBSnapshot":
            source = f"DBInstance {document.get('DbiResourceId')}"
        author = find_author(store, source)
        # A green cluster may have no recorded changes.
        return next(reversed(author["changes"]), author["creator"])
    if kind == "DBCluster":
        for name, deployment in store.view(Kind[Document]("BlueGreenDeployment")).items():
            if key.endswith(deployment["_lab"]["suffix"]):
                return find_author(store, f"BlueGreenDeployment {name}")["creator"]
        for name, branch in store.view(BRANCH).items():
            if key == branch["_lab"]["cluster"]:
                return find_author(store, f"Branch {name}")["creator"]
    return ""
