"""Remove things from AWS, in all Regions side by side, and look again until nothing of them is left.

Nothing is remembered between two rounds. Each round asks AWS what is there and takes the first kind of it (see
KINDS), so a removal that was cut short goes on wherever it is started again. A call that fails for a moment is made
again in a later round, after a longer pause. What AWS refuses for good is left, and does not hold up the rest.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError, HTTPClientError, SSLError
from botocore.exceptions import ConnectionError as ClientConnectionError

from aurora_lab.course.real_aws.plan import CLUSTER, ENDPOINT, GLOBAL, GROUPS, INSTANCE, KINDS, Kind, together
from aurora_lab.course.real_aws.session import CredentialsError, RealAwsError, explained
from aurora_lab.course.real_aws.things import Found, Thing, find_things
from aurora_lab.emulator.runtime.timeouts import StallTimeout

SECONDS = 1800.0
"""How long nothing may move in a removal."""
PAUSE_SECONDS = 15.0
"""Between two looks: AWS takes minutes, and limits how often it may be asked."""
LONGEST_PAUSE = 8
"""How many times longer the pause gets at most, while calls fail."""
GONE = ("NotFound", "NotFoundFault")
BUSY = ("State", "StateFault")
"""The ends of the error codes for things that can't be deleted yet: they are changing, or something needs them."""
SLOW_DOWN = ("Throttl", "RequestLimitExceeded", "TooManyRequests", "SlowDown")
"""Parts of the error codes for too many calls."""
SERVER_ERRORS = 500


def passing(error: BotoCoreError | ClientError) -> bool:
    """Whether the same call may well succeed a moment later."""
    if isinstance(error, ClientError):
        code = error.response["Error"].get("Code", "")
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
        return any(word in code for word in SLOW_DOWN) or status >= SERVER_ERRORS
    return isinstance(error, ClientConnectionError | HTTPClientError) and not isinstance(error, SSLError)


class Removal:
    """Removes things that were agreed on, and nothing else but what has joined their clusters."""

    def __init__(
        self,
        clients: Mapping[str, Any],
        say: Callable[[str], None],
        pause: float = PAUSE_SECONDS,
        on_lab: bool = False,
    ) -> None:
        """`clients` are those for RDS, by Region."""
        self._clients = clients
        self._say = say
        self._pause = pause
        self._on_lab = on_lab
        self._told: set[str] = set()
        self._refused: dict[tuple[str, str, str], str] = {}
        """AWS's last reason for not deleting a thing."""
        self._stuck: dict[tuple[str, str, str], Thing] = {}
        """Things that AWS will never delete."""
        self._guests: set[tuple[str, str]] = set()
        """Clusters that have something of another person in them."""
        self._failures = 0
        """How many rounds in a row had a call that failed for a moment."""

    def remove(self, agreed: Collection[Thing], seconds: float = SECONDS) -> None:
        """Delete them and wait until they are gone, or nothing has moved for so many seconds.

        Raises RealAwsError where something stays, CredentialsError.
        """
        patience = StallTimeout(seconds)
        left = list(agreed)
        while left:
            failed = False
            try:
                left = self._still_there(agreed)
                todo = [thing for thing in left if thing.key not in self._stuck]
                if not todo or patience.expired(frozenset((thing.key, thing.status) for thing in left)):
                    break
                for region in {thing.region: None for thing in todo}:
                    failed |= self._round([thing for thing in todo if thing.region == region])
            except (BotoCoreError, ClientError) as error:
                if not passing(error) or patience.expired():
                    raise self._cut_short(left, error) from error
                self._once(f"{explained(error)} This goes on by itself.")
                failed = True
            self._failures = self._failures + 1 if failed else 0
            time.sleep(self._pause * min(2**self._failures, LONGEST_PAUSE))
        if left:
            raise RealAwsError(self._what_stays(left))

    def _still_there(self, agreed: Collection[Thing]) -> list[Thing]:
        """The agreed things that still exist, and what has joined their clusters since.

        Lessons use the same names for everybody, so a thing with one of these names may now be a colleague's.
        """
        kinds = {thing.kind for thing in agreed} | {ENDPOINT, INSTANCE, CLUSTER}
        people = {thing.key: thing.person for thing in agreed}
        clusters = {(thing.region, thing.name): thing.person for thing in agreed if thing.kind is CLUSTER}
        left = []
        self._guests.clear()
        for region in {thing.region: None for thing in agreed}:
            for thing in self._find(region, [kind for kind in KINDS if kind in kinds]).things:
                if thing.person in (people.get(thing.key), clusters.get((region, thing.cluster))):
                    left.append(thing)
                elif thing.kind is not CLUSTER:
                    self._guests.add((region, thing.cluster))
        return left

    def _find(self, region: str, kinds: list[Kind]) -> Found:
        return find_things(self._clients[region], region, None, self._on_lab, kinds)

    def _round(self, left: list[Thing]) -> bool:
        """Ask for all that can go now, in one Region; whether a call has failed for a moment."""
        rds = self._clients[left[0].region]
        failed = self._unlock(rds, left)
        for thing in left:
            if thing.place == left[0].place and thing.status != "deleting":
                failed |= self._delete(rds, thing)
        return failed

    def _unlock(self, rds: Any, left: Iterable[Thing]) -> bool:
        """Prepare the deletion: AWS deletes nothing that is protected, no stopped cluster, and no part of a global
        database.
        """
        failed = False
        for thing in left:
            if thing.protected and thing.tags:
                self._once(f"taking the deletion protection off {thing}")
                at_once = {} if thing.kind is GLOBAL else {"ApplyImmediately": True}
                off = {thing.kind.name: thing.name, "DeletionProtection": False, **at_once}
                failed |= self._try(thing, getattr(rds, thing.kind.protected), **off)
            if thing.kind is CLUSTER and thing.status == "stopped":
                self._once(f"starting {thing}, because AWS can't delete a stopped cluster")
                failed |= self._try(thing, rds.start_db_cluster, DBClusterIdentifier=thing.name)
            if thing.global_database:
                self._once(f"taking {thing} out of the global database {thing.global_database}")
                where = {"GlobalClusterIdentifier": thing.global_database, "DbClusterIdentifier": thing.arn}
                failed |= self._try(thing, rds.remove_from_global_cluster, **where)
        return failed

    def _delete(self, rds: Any, thing: Thing) -> bool:
        self._once(f"deleting {thing} in {thing.region}")
        options = dict(thing.kind.options)
        if thing.kind is INSTANCE and thing.cluster:
            options = {}  # an instance of a cluster has neither snapshots nor backups of its own
        return self._try(thing, getattr(rds, thing.kind.delete), **{thing.kind.name: thing.name}, **options)

    def _try(self, thing: Thing, action: Callable[..., Any], **what: Any) -> bool:
        """Make a call, and note what AWS says against it; whether it has failed for a moment."""
        try:
            action(**what)
        except (BotoCoreError, ClientError) as error:
            code = error.response["Error"]["Code"] if isinstance(error, ClientError) else ""
            if code.endswith(GONE):
                return False
            why = explained(error)
            if isinstance(why, CredentialsError):
                raise
            self._refused[thing.key] = str(why)
            busy = code.endswith(BUSY) or "deletion protection" in str(error).lower()
            if not (passing(error) or (busy and not self._held(thing))):
                self._stuck[thing.key] = thing
            return passing(error)
        self._refused.pop(thing.key, None)
        return False

    def _held(self, thing: Thing) -> bool:
        """Whether something that stays still needs this thing."""
        stay = [each for each in self._stuck.values() if each.region == thing.region]
        if thing.kind is CLUSTER:
            guest = (thing.region, thing.name) in self._guests
            return guest or any(each.cluster == thing.name for each in stay)
        return thing.kind in GROUPS and any(each.kind in (INSTANCE, CLUSTER) for each in stay)

    def _once(self, sentence: str) -> None:
        if sentence not in self._told:
            self._told.add(sentence)
            self._say(sentence)

    def _cut_short(self, left: Collection[Thing], error: BotoCoreError | ClientError) -> RealAwsError:
        why = explained(error)
        return type(why)(f"{why} {self._billed(left)} Then run the same again.")

    def _what_stays(self, left: Collection[Thing]) -> str:
        said = list(dict.fromkeys(self._refused[thing.key] for thing in left if thing.key in self._refused))
        return " ".join(
            [
                self._billed(left),
                "Run the same again; if that doesn't help, delete it in the AWS console.",
                *said[:3],
            ]
        )

    def _billed(self, left: Collection[Thing]) -> str:
        named = ", ".join(f"{thing} in {thing.region} ({thing.status or 'still there'})" for thing in left)
        return f"Not removed, and still billed at {together(thing.cost for thing in left)}: {named}."
