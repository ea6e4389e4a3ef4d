"""Finds what lessons have made on AWS by its tags: whose it is, what it costs, and what the caller may not see."""

from __future__ import annotations

import getpass
import hashlib
import platform
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from botocore.exceptions import ClientError

from aurora_lab.course.real_aws.plan import (
    BACKUP,
    CLUSTER,
    CLUSTER_BACKUP,
    ENDPOINT,
    GLOBAL,
    GROUPS,
    INSTANCE,
    KINDS,
    Cost,
    Kind,
    cost,
)
from aurora_lab.course.real_aws.session import DENIED

TAG_KEY, TAG_VALUE = "made-by", "aurora-lab"
LESSON_KEY, EXPIRES_KEY, PERSON_KEY = "lesson", "expires", "learner"
WITHOUT_TAGS: Final = (ENDPOINT, *GROUPS)
"""Kinds that are described without their tags: for each of them there is a call of its own."""

_OF_A_LESSON = re.compile(r"aurora-lab-(\d\d)(-.*)?")
"""What the cells call what they make."""


@dataclass(frozen=True, slots=True)
class Thing:
    kind: Kind
    name: str
    tags: Mapping[str, str]
    """Its own tags; empty if it belongs to a lesson only through its cluster."""
    status: str
    cluster: str
    """The cluster that it belongs to, or is; empty for other things."""
    protected: bool
    region: str = ""
    person: str = ""
    """Whose it is, as the tag says; empty if no tag does."""
    arn: str = ""
    global_database: str = ""
    """The one that a cluster belongs to."""
    cost: Cost = field(default_factory=Cost)

    def __str__(self) -> str:
        return f"{self.kind.title} {self.name}"

    @property
    def key(self) -> tuple[str, str, str]:
        """What tells it from all others."""
        return self.region, self.kind.title, self.name

    @property
    def place(self) -> int:
        """Its turn: the things of one turn are deleted together."""
        return KINDS.index(self.kind)


@dataclass(frozen=True, slots=True)
class Unseen:
    """A kind of thing that the caller may not see."""

    region: str
    kind: Kind
    why: str
    """The operation, and what AWS answered."""


@dataclass(frozen=True, slots=True)
class Found:
    """What there is, and what could not be seen."""

    things: tuple[Thing, ...] = ()
    unseen: tuple[Unseen, ...] = ()


def find_things(
    rds: Any, region: str, lesson: str | None, skip_unknown: bool = False, kinds: Sequence[Kind] = KINDS
) -> Found:
    """What lessons (or one of them) have made, in the order in which it can be deleted.

    This includes the instances and custom endpoints of such a cluster, which have to go first. `skip_unknown` ignores
    kinds that the lab's region doesn't have. Raises ClientError, BotoCoreError.
    """
    search = _Search(rds, region, lesson, skip_unknown)
    return search.run(kinds)


class _Search:
    """One look at one Region."""

    def __init__(self, rds: Any, region: str, lesson: str | None, skip_unknown: bool) -> None:
        self._rds = rds
        self._region = region
        self._lesson = lesson
        self._skip_unknown = skip_unknown
        self._unseen: dict[Kind, Unseen] = {}

    def run(self, kinds: Sequence[Kind]) -> Found:
        described = {kind: list(self._described(kind)) for kind in kinds}
        clusters = {item[CLUSTER.name]: item for item in described.get(CLUSTER, [])}
        if INSTANCE in self._unseen:
            # A cluster names its instances, too, and does not go before them.
            described[INSTANCE] = [
                {INSTANCE.name: member[INSTANCE.name], CLUSTER.name: name}
                for name, item in clusters.items()
                for member in item.get("DBClusterMembers", [])
            ]
        writers = {
            member["DBInstanceIdentifier"]
            for item in clusters.values()
            for member in item.get("DBClusterMembers", [])
            if member["IsClusterWriter"]
        }
        # Deleting a writer before its readers causes a failover.
        described.get(INSTANCE, []).sort(key=lambda item: item[INSTANCE.name] in writers)
        member_of = {
            member["DBClusterArn"]: str(item[GLOBAL.name])
            for item in described.get(GLOBAL, [])
            for member in item.get("GlobalClusterMembers", [])
        }
        things = (
            self._thing(kind, item, clusters, member_of)
            for kind, items in described.items()
            for item in items
        )
        return Found(tuple(thing for thing in things if thing), tuple(self._unseen.values()))

    def _thing(
        self,
        kind: Kind,
        item: dict[str, Any],
        clusters: Mapping[str, dict[str, Any]],
        member_of: Mapping[str, str],
    ) -> Thing | None:
        name = str(item.get("DBClusterIdentifier") or "") if kind in (ENDPOINT, INSTANCE, CLUSTER) else ""
        cluster = clusters.get(name, {})
        of_cluster = _tags(cluster.get("TagList", []))
        tags = _named_by_a_lesson(kind, item) | _tags(self._tag_list(kind, item))
        ours = _ours(tags, self._lesson)
        if not ours and not _ours(of_cluster, self._lesson):
            return None
        arn = str(item.get(kind.arn) or "")
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {}
        return Thing(
            kind,
            str(item[kind.name]),
            tags if ours else {},
            str(item.get("Status") or item.get("DBInstanceStatus") or ""),
            name,
            bool(item.get("DeletionProtection")),
            self._region,
            tags.get(PERSON_KEY) or of_cluster.get(PERSON_KEY, ""),
            arn,
            str(member_of.get(arn) or item.get(GLOBAL.name) or "") if kind is CLUSTER else "",
            cost(kind, item, float(scaling.get("MaxCapacity") or 0)),
        )

    def _described(self, kind: Kind) -> Iterator[dict[str, Any]]:
        try:
            for page in self._rds.get_paginator(kind.describe).paginate(**kind.asked):
                for item in page[kind.key]:
                    # A cluster's own endpoints and AWS's default groups can't be deleted.
                    if item.get("EndpointType", "CUSTOM") == "CUSTOM" and not _is_default(item, kind):
                        yield item
        except ClientError as error:
            if not (self._skip_unknown and error.response["Error"]["Code"] == "NotImplemented"):
                self._note(kind, error)

    def _tag_list(self, kind: Kind, item: Mapping[str, Any]) -> list[dict[str, str]]:
        if "TagList" in item:
            return list(item["TagList"])
        if kind not in WITHOUT_TAGS or kind.arn not in item or kind in self._unseen:
            return []
        try:
            return list(self._rds.list_tags_for_resource(ResourceName=item[kind.arn])["TagList"])
        except ClientError as error:
            if not error.response["Error"]["Code"].endswith(("NotFound", "NotFoundFault")):
                self._note(kind, error)
            return []  # gone since it was listed, or not to be seen

    def _note(self, kind: Kind, error: ClientError) -> None:
        """A permission that is missing hides one kind of thing, and no other. Raises all other errors."""
        code = error.response["Error"]["Code"]
        if code not in DENIED:
            raise error
        self._unseen[kind] = Unseen(self._region, kind, f"{error.operation_name}: {code}")


def _is_default(item: Mapping[str, Any], kind: Kind) -> bool:
    return kind in GROUPS and str(item[kind.name]).startswith("default")


def _named_by_a_lesson(kind: Kind, item: Mapping[str, Any]) -> dict[str, str]:
    """Tags from the name of a retained backup, which has none of its own unless its cluster was created with them."""
    name = {CLUSTER_BACKUP: "DBClusterIdentifier", BACKUP: "DBInstanceIdentifier"}.get(kind, "")
    found = _OF_A_LESSON.fullmatch(str(item.get(name) or ""))
    return {TAG_KEY: TAG_VALUE, LESSON_KEY: found[1]} if found else {}


def _tags(tag_list: list[dict[str, str]]) -> dict[str, str]:
    return {tag["Key"]: tag.get("Value", "") for tag in tag_list}


def _ours(tags: Mapping[str, str], lesson: str | None) -> bool:
    return tags.get(TAG_KEY) == TAG_VALUE and lesson in (None, tags.get(LESSON_KEY))


# Tags that say whose a thing on AWS is, from the caller's ARN.

LONGEST: Final = 256
"""Characters of a tag's value (RDS API, Tag)."""
NOT_IN_TAGS: Final = re.compile(r"[^A-Za-z0-9_.:/=+\-@ ]")
"""A tag takes fewer characters than a user's name and path: a comma, for one."""
IDENTITY_CENTER: Final = "AWSReservedSSO_"
"""How the roles of IAM Identity Center begin. The names of their sessions are those of its users."""

_ASSUMED = re.compile(r"(?P<role>arn:[^:]+:sts::\d+:assumed-role/(?P<name>[^/]+))/(?P<session>.+)")


@dataclass(frozen=True, slots=True)
class Person:
    """Somebody who uses an account."""

    tag: str
    """The tag's value: it stays the same, and is different for everybody else."""
    role: str = ""
    """What the tags of all who use the same role begin with; empty if the ARN names a person."""

    @property
    def short(self) -> str:
        """A few characters for the names of what this person makes."""
        return _mark(self.tag)

    def may_be(self, tag: str) -> bool:
        """Whether a tag names nobody, or only the role that this person shares: then nothing tells whose it is."""
        return not tag or bool(self.role and tag.startswith(self.role) and tag != self.tag)


def person(arn: str, computer: str = "") -> Person:
    """Who this caller is.

    Of an assumed role only the role stays, since programs make up a new session name each time. A session's name
    counts where it is a person's: IAM Identity Center puts the user's there, and companies' sign-ins an e-mail address.
    Otherwise colleagues who share the role are told apart by the computer that they sit at.
    """
    found = _ASSUMED.fullmatch(arn)
    if found and not (found["name"].startswith(IDENTITY_CENTER) or "@" in found["session"]):
        role = f"{_fitting(found['role'])}="
        return Person(f"{role}{_mark(computer or this_computer())}", role)
    return Person(_fitting(arn))


def this_computer() -> str:
    """The user and the computer, as far as they stay the same in another network."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):  # a container may run as a user that it does not know
        user = ""
    return f"{user}@{platform.node().partition('.')[0]}"


def _fitting(arn: str) -> str:
    """The ARN as a tag's value. If characters don't fit, a hash keeps apart people who differ only in these."""
    plain = NOT_IN_TAGS.sub("_", arn)
    return arn if plain == arn and len(arn) <= LONGEST else f"{plain[: LONGEST - 7]}={_mark(arn)}"


def _mark(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:6]
