"""Finds what lessons have left in a whole account: in which Region, and whose it is."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.course.real_aws.plan import CLUSTER, INSTANCE, KINDS, together
from aurora_lab.course.real_aws.removal import passing
from aurora_lab.course.real_aws.session import INVALID, RealAwsError, explained
from aurora_lab.course.real_aws.things import (
    EXPIRES_KEY,
    LESSON_KEY,
    TAG_KEY,
    TAG_VALUE,
    Found,
    Person,
    Thing,
    find_things,
)

AT_ONCE = 16
"""Regions that are looked at side by side."""
TRIES = 4
"""How often one look is tried."""
MOST_NAMES = 4
"""More Regions than that are counted."""


@dataclass(frozen=True, slots=True)
class Looked:
    """What was found, by owner."""

    mine: tuple[Thing, ...] = ()
    others: tuple[Thing, ...] = ()
    """Things with another person's name on them."""
    unnamed: tuple[Thing, ...] = ()
    """Things with nobody's: an earlier release tagged no person, or it is only the name of a role."""
    unseen: tuple[str, ...] = ()
    """A sentence for each thing that the caller isn't allowed to see."""
    blind: bool = False
    """Whether clusters or instances of the account's own Region could not be seen: then nothing is known."""
    regions: tuple[str, ...] = ()
    """The Regions that the caller may look at."""

    def going(self, unnamed: bool) -> tuple[Thing, ...]:
        """What a removal deletes."""
        return (*self.mine, *(self.unnamed if unnamed else ()))

    def hints(self, unnamed: bool, command: str = "aurora-lab aws teardown") -> list[str]:
        """Sentences about what a removal can delete on request; `command` is the one that removes the rest."""
        if unnamed or not self.unnamed:
            return []
        return [
            "What has nobody's name on it stays, unless you ask for it: remove_everything(unnamed=True) in a notebook, "
            f"`{command} --unnamed` in a terminal."
        ]

    def check(self) -> None:
        """Raises RealAwsError where so little could be seen that nothing is known."""
        if self.blind:
            raise RealAwsError(f"Something of yours may be left. {' '.join(self.unseen)}")

    def sentences(self, now: datetime | None = None) -> list[str]:
        """The list that a person reads, with what it costs."""
        now = now or datetime.now(UTC)
        lines = []
        for title, things in (
            ("Yours", self.mine),
            ("Other people's (not touched)", self.others),
            ("Nobody's name on it", self.unnamed),
        ):
            if things:
                lines.append(f"{title}, {together(thing.cost for thing in things)}:")
            for thing in things:
                by = f"; made by {thing.person}" if thing.person and things is not self.mine else ""
                lines.append(f"  {_line(thing, now)}{by}")
        return [*lines, *self.unseen]


def look(
    clients: Mapping[str, Any],
    home: str,
    person: Person,
    lesson: str | None = None,
    *,
    on_lab: bool = False,
    switched_on: Callable[[], Collection[str]] = tuple,
) -> Looked:
    """Look in all Regions at once; `home` is the one that must answer. Raises ClientError, BotoCoreError.

    `switched_on` returns the Regions that the account had to switch on.
    """

    def look_at(region: str) -> Found | BotoCoreError | ClientError:
        tries = 0
        while True:
            tries += 1
            try:
                return find_things(clients[region], region, lesson, on_lab)
            except (BotoCoreError, ClientError) as error:
                # Another Region that cannot be reached is named, and not waited for.
                here = region == home or isinstance(error, ClientError)
                if tries == TRIES or not (here and passing(error)):
                    return error
                time.sleep(2.0**tries)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        answers = dict(zip(clients, pool.map(look_at, clients), strict=True))
    found = {region: answer for region, answer in answers.items() if isinstance(answer, Found)}
    failed = {region: answer for region, answer in answers.items() if not isinstance(answer, Found)}
    if home in failed:
        raise failed[home]
    # A global database is shown in each of its Regions.
    things = {thing.arn or thing.key: thing for answer in found.values() for thing in answer.things}.values()
    hidden = {unseen.kind for unseen in found[home].unseen}
    return Looked(
        mine=tuple(thing for thing in things if thing.person == person.tag),
        others=tuple(
            thing for thing in things if thing.person != person.tag and not person.may_be(thing.person)
        ),
        unnamed=tuple(thing for thing in things if person.may_be(thing.person)),
        unseen=(*_forbidden(found), *_unanswered(failed, switched_on)),
        blind=bool(hidden & {CLUSTER, INSTANCE}),
        regions=tuple(region for region, answer in found.items() if region == home or not _closed(answer)),
    )


def _closed(answer: Found) -> bool:
    """Whether the caller may see nothing there: Organizations close whole Regions."""
    return len(answer.unseen) == len(KINDS)


def _forbidden(found: Mapping[str, Found]) -> Iterator[str]:
    if closed := [region for region, answer in found.items() if _closed(answer)]:
        yield f"You have no access to RDS in {_named(closed)}. If you have ever used it there, ask your administrator."
    rest: dict[str, list[str]] = {}
    for region, answer in found.items():
        for unseen in () if _closed(answer) else answer.unseen:
            rest.setdefault(f"{unseen.kind.title}s ({unseen.why})", []).append(region)
    for what, regions in rest.items():
        yield f"You aren't allowed to list {what} in {_named(regions)}, so there may be some."


def _unanswered(
    failed: Mapping[str, BotoCoreError | ClientError], switched_on: Callable[[], Collection[str]]
) -> Iterator[str]:
    """The keys are good in the account's own Region. A Region that refuses them is off, and so has nothing in it; or it
    was switched on, and the keys are from STS's global endpoint, whose tokens don't work there.
    """
    refused = [
        region
        for region, error in failed.items()
        if isinstance(error, ClientError) and error.response["Error"]["Code"] in (*INVALID, "OptInRequired")
    ]
    if silent := [region for region in failed if region not in refused]:
        yield (
            f"There was no answer from {_named(silent)}, so something may be left there. "
            f"{explained(failed[silent[0]])}"
        )
    if refused and (on := sorted({*refused} & {*switched_on()})):
        yield (
            f"Your keys aren't accepted in {_named(on)}, so something may be left there. Set "
            "AWS_STS_REGIONAL_ENDPOINTS=regional, get new keys, and look again."
        )


def _line(thing: Thing, now: datetime) -> str:
    status = f" ({thing.status})" if thing.status else ""
    return f"{thing} in {thing.region}{status}: {_lesson(thing, now)}; {thing.cost}"


def _lesson(thing: Thing, now: datetime) -> str:
    if not thing.tags:
        return f"of cluster {thing.cluster}"
    lesson = f"lesson {thing.tags[LESSON_KEY]}" if LESSON_KEY in thing.tags else "no lesson named"
    try:
        expires = datetime.fromisoformat(thing.tags[EXPIRES_KEY])
        hours = (expires - now).total_seconds() / 3600
    except (KeyError, ValueError, TypeError):
        return lesson
    return f"{lesson}, expires in {hours:.1f} h" if hours > 0 else f"{lesson}, expired {-hours:.1f} h ago"


def nothing_left(looked: Looked, lesson: str | None, account: str = "") -> str:
    """The last sentence of a removal; `account` names the one that was searched."""
    of = f" and lesson={lesson}" if lesson else ""
    where = f" in {account}" if account else ""
    return (
        f"Looked again{where}: nothing tagged {TAG_KEY}={TAG_VALUE}{of} with your name on it is left in "
        f"{_named(looked.regions)}."
    )


def _named(regions: Sequence[str]) -> str:
    if len(regions) > MOST_NAMES:
        return f"{len(regions)} Regions"
    return " and ".join(filter(None, [", ".join(regions[:-1]), regions[-1]]))


# Tags automated backups, which outlive their cluster or instance. They have only tags that its creation asked for.

OF_CLUSTERS, OF_INSTANCES = "cluster-auto-backup", "auto-backup"
RESOURCES: Final = {
    "CreateDBCluster": OF_CLUSTERS,
    "RestoreDBClusterFromSnapshot": OF_CLUSTERS,
    "RestoreDBClusterToPointInTime": OF_CLUSTERS,
    "CreateDBInstance": OF_INSTANCES,
    "CreateDBInstanceReadReplica": OF_INSTANCES,
    "RestoreDBInstanceFromDBSnapshot": OF_INSTANCES,
    "RestoreDBInstanceToPointInTime": OF_INSTANCES,
}
"""The calls that take tags for the automated backup, and what they call it."""


def tag_backups(rds: Any, on_lab: bool) -> None:
    """Let this client also tag the automated backup of what it creates with a lesson's tags.

    The lab has tags for the backup of a new cluster only.
    """

    def add(params: dict[str, Any], model: Any, **_: Any) -> None:
        ours = {"Key": TAG_KEY, "Value": TAG_VALUE} in params.get("Tags", [])
        # An instance of a cluster has no backup of its own. With express configuration AWS sets what is not asked for.
        without = params.get("DBClusterIdentifier") if model.name == "CreateDBInstance" else None
        without = without or params.get("WithExpressConfiguration")
        if ours and not without and (model.name == "CreateDBCluster" or not on_lab):
            specification = {"ResourceType": RESOURCES[model.name], "Tags": params["Tags"]}
            params.setdefault("TagSpecifications", [specification])

    for operation in RESOURCES:
        rds.meta.events.register(f"provide-client-params.rds.{operation}", add)
