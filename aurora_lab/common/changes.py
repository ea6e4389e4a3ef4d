"""The types in which the region reports a lesson's resources, and changes to them, to a notebook."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any, NamedTuple

UNREADABLE = "unreadable"
"""The `other_noun` of writes that are possible, but can't be confirmed, as when the database is down."""
ONE_WAY_CHANGES = ("a promotion", "an upgrade", "a switchover")
"""The `other_noun` of a change that AWS can't undo."""


class Verb(StrEnum):
    # What has happened to a resource:
    CREATED = "created"
    DELETED = "deleted"
    RENAMED = "renamed"
    CHANGED = "changed"
    WRITTEN = "written"
    STORAGE_FAULT = "storage-fault"
    SETTING = "setting"
    """The noun is the kind of fault, or another setting of the whole lab."""
    # Why a rollback keeps a resource, or isn't possible:
    USED_BY = "used-by"
    LINKED_TO = "linked-to"
    BEING_COPIED_TO = "being-copied-to"
    NAME_TAKEN = "name-taken"
    PROTECTED = "protected"
    """The user has changed one of the lesson's databases, and it is now protected or has another name."""
    MISSING = "missing"
    NO_DISK_SPACE = "no-disk-space"


class Change(NamedTuple):
    verb: Verb
    noun: str = ""
    name: str = ""
    region: str = ""
    other_noun: str = ""
    other_name: str = ""
    """The new name, the object that was written to, or the other resource."""


class Holding(NamedTuple):
    noun: str
    name: str
    region: str
    owner: str
    """A lesson's number, "user", or "" if there is no record."""
    is_part: bool
    """Whether the resource has a parent, as an instance has its cluster."""


class Preview(NamedTuple):
    """What a rollback to a savepoint would do."""

    has_copy: bool = True
    has_databases: bool = True
    """Whether the lesson currently has any databases."""
    changes: tuple[Change, ...] = ()
    """The changes that the rollback would undo."""
    losses: tuple[Change, ...] = ()
    """The changes made outside the lesson's cells that the rollback would undo."""
    kept: tuple[Change, ...] = ()
    obstacles: tuple[Change, ...] = ()

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> Preview:
        lists = (read_changes(fields[name]) for name in ("changes", "losses", "kept", "obstacles"))
        return cls(fields["has_copy"], fields["has_databases"], *lists)


def read_changes(rows: Any) -> tuple[Change, ...]:
    return tuple(Change(Verb(verb), *rest) for verb, *rest in rows)
