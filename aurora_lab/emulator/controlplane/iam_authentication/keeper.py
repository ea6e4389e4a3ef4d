"""IAM database authentication in a Region: for instances that use it, connections pass through a front door.
MySQL's servers need none: they ask a judge.

If no instance uses it, there is neither, and none of its code is loaded.
"""

from __future__ import annotations

import os
import secrets
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from aurora_lab.emulator.controlplane.controllers.worker import worker_of_instance
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.pgwire.signed_requests import SignedRequest, read_token
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    REGION,
    Instance,
    find_cluster,
    find_instance,
    is_database,
    server_of,
    source_of,
)
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane import servers
from aurora_lab.emulator.dataplane.connections import Address, scram_verifier
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record, Target
from aurora_lab.emulator.runtime.lazy_imports import psycopg, sql
from aurora_lab.emulator.runtime.timeouts import wait_until

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.iam_authentication.door import InstanceDoor
    from aurora_lab.emulator.controlplane.iam_authentication.judge import Judge


REPLAY_SECONDS = 10.0
"""How long a reader may take to catch up with the writer."""
# The creator of a user may manage that user's role, and is no member in any other sense.
IS_MEMBER = """
WITH RECURSIVE above (role) AS (
    SELECT m.roleid FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_authid u ON u.oid = m.member
    WHERE u.rolname = %s AND (m.inherit_option OR m.set_option)
  UNION
    SELECT m.roleid FROM above JOIN pg_catalog.pg_authid r ON r.oid = above.role
    JOIN pg_catalog.pg_auth_members m ON m.member = r.oid
    -- It may grant rds_iam, and its members still sign in with a password.
    WHERE r.rolname <> 'rds_superuser' AND (m.inherit_option OR m.set_option)
)
SELECT EXISTS (
    SELECT FROM above JOIN pg_catalog.pg_authid r ON r.oid = above.role WHERE r.rolname = 'rds_iam'
)
"""


class IamAuthentication(Part):
    """The doors of a Region. Each method may be called from any thread."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._lock = threading.Lock()
        self._doors: dict[str, InstanceDoor] = {}
        self._judges: dict[str, Judge] = {}
        self._lending = Lending(region.store)
        self._closed = False

    def detour(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """The host names, with those of instances that have a door leading to it."""
        instances = self.region.store.all(INSTANCE)
        self._forget_others({item["DbiResourceId"] for item in instances})
        self._keep_judges()
        doors = {
            (item["DBInstanceIdentifier"], item["_lab"]["port"]): self._door(item)
            for item in instances
            if self._is_on(item) and not engine_of(item).greets
        }
        if not doors:
            return records

        def led(target: Target) -> Target:
            door = doors.get((target.instance, target.port))
            if door is None:
                return target
            host, port = door.address
            return replace(target, host=host, port=port)

        return {
            name: replace(record, targets=tuple(map(led, record.targets))) for name, record in records.items()
        }

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - it has none
        """Close the doors, and with them the connections through them."""
        with self._lock:
            self._closed, doors = True, list(self._doors.values())
            judges, self._judges = list(self._judges.values()), {}
        for door in doors:
            door.close()
        for judge in judges:
            judge.close()

    def _keep_judges(self) -> None:
        """Give each cluster of Aurora MySQL that takes tokens a judge, which stays until the cluster is gone."""
        clusters = {item["DbClusterResourceId"]: item for item in self.region.store.view(CLUSTER).values()}
        with self._lock:
            for resource in set(self._judges) - set(clusters):
                self._judges.pop(resource).close()
            for resource, item in clusters.items():
                wanted = item["IAMDatabaseAuthenticationEnabled"] and engine_of(item).greets
                if wanted and resource not in self._judges and not self._closed:
                    from aurora_lab.emulator.controlplane.iam_authentication.judge import Judge  # noqa: PLC0415 - as for doors

                    folder = self.region.home.data / "clusters" / resource.lower()
                    with suppress(OSError):  # without its volume, for example: the next change tries again
                        self._judges[resource] = Judge(folder, partial(self._judge, resource))

    def _judge(self, resource: str, token: str, user: str) -> str:
        cluster = find_cluster(self.region.store, resource)
        if cluster is None or not cluster["IAMDatabaseAuthenticationEnabled"]:
            return "IAM database authentication is not enabled."
        return self._why_not_at(resource, cluster["DBClusterIdentifier"], token, user)

    def _forget_others(self, there: set[str]) -> None:
        """Close the doors of instances that are gone."""
        with self._lock:
            gone = [self._doors.pop(resource) for resource in set(self._doors) - there]
        for door in gone:
            door.close()

    def _is_on(self, instance: Instance) -> bool:
        if is_database(instance):
            return bool(instance["IAMDatabaseAuthenticationEnabled"])
        cluster = self.region.store.get(CLUSTER, instance["DBClusterIdentifier"])
        return cluster is not None and bool(cluster["IAMDatabaseAuthenticationEnabled"])

    def _door(self, instance: Instance) -> InstanceDoor:
        """The door of an instance, which stays for open connections when authentication is switched off."""
        # Late: a region without it has no use for it.
        from aurora_lab.emulator.controlplane.iam_authentication.door import Behind, InstanceDoor  # noqa: PLC0415

        resource = instance["DbiResourceId"]
        with self._lock:
            if resource not in self._doors:
                behind = Behind(
                    lambda: self._address(resource),
                    lambda user: self._needs_token(resource, user),
                    lambda token, user: self._why_not(resource, token, user),
                    lambda user: self._lend(resource, user),
                    lambda *refused: self._log(resource, *refused),
                )
                name = instance["DBInstanceIdentifier"]
                made = InstanceDoor(name, self.region.certificate, self.region.key, behind)
                if self._closed:
                    made.close()
                self._doors[resource] = made
            return self._doors[resource]

    # The functions that a door calls.

    def _instance(self, resource: str) -> Instance:
        """Raises RefusedError."""
        if (found := find_instance(self.region.store, resource)) is None:
            raise _refused("the DB instance was deleted")
        return found

    def _address(self, resource: str) -> Address:
        return "127.0.0.1", self._instance(resource)["_lab"]["port"]

    def _why_not(self, resource: str, token: str, user: str) -> str:
        return self._why_not_at(resource, self._instance(resource).get("DBClusterIdentifier"), token, user)

    def _why_not_at(self, resource: str, cluster: str | None, token: str, user: str) -> str:
        mine = {
            item["DBInstanceIdentifier"]
            for item in self.region.store.all(INSTANCE)
            if item["DbiResourceId"] == resource or (cluster and item.get("DBClusterIdentifier") == cluster)
        }

        def is_ours(host: str) -> bool:
            record = self.region.zone.find(host)
            return record is not None and any(target.instance in mine for target in record.targets)

        return why_not(token, user, place_in(self.region, is_ours))

    def _log(self, resource: str, user: str, database: str, message: str) -> None:
        """Write what PostgreSQL would have written, if it had checked the token itself."""
        instance = self._instance(resource)
        layout = worker_of_instance(self.region, instance).plane.layout
        at = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
        line = f"{at}:127.0.0.1:{user}@{database}:[{os.getpid()}]:FATAL:  {message}\n"
        with (
            suppress(OSError),
            layout.server_log(server_of(instance).lower()).open("a", encoding="utf-8") as file,
        ):
            file.write(" ".join(line.splitlines()) + "\n")

    def _needs_token(self, resource: str, user: str) -> bool:
        instance = self._instance(resource)
        with _understood():
            # Names still lead here for a moment after it is switched off.
            if self._is_on(instance) and self._is_member(instance, user):
                return True
            self._lending.mend(self._family(resource), user, lambda: self._of_writer(resource))
        return False

    def _is_member(self, instance: Instance, user: str) -> bool:
        with self._administrator(instance) as connection:
            found = connection.execute(IS_MEMBER, (user,)).fetchone()
        return found is not None and bool(found[0])

    @contextmanager
    def _lend(self, resource: str, user: str) -> Iterator[str]:
        family = self._family(resource)
        with (
            _understood(),
            self._lending.password(family, user, lambda: self._of_writer(resource)) as password,
        ):
            if self._writer(resource)["DbiResourceId"] != resource:
                self._await_replay(resource)
            yield password

    def _await_replay(self, resource: str) -> None:
        """Wait until a reader has all data that the writer has now. Raises RefusedError."""
        with self._of_writer(resource) as connection:
            (position,) = connection.execute(
                servers.build_end_of_wal_query(connection.info.server_version // 10_000)
            ).fetchone() or ("0/0",)
        reached = "SELECT pg_last_wal_replay_lsn() >= %s::pg_lsn"
        with self._administrator(self._instance(resource)) as connection:
            if not wait_until(
                lambda: connection.execute(reached, (position,)).fetchone() == (True,), REPLAY_SECONDS, 0.01
            ):
                raise _refused("the reader is too far behind its writer")

    def _writer(self, resource: str) -> Instance:
        """The instance where roles can be changed. Raises RefusedError."""
        instance = self._instance(resource)
        if is_database(instance):
            while (source := source_of(instance)) is not None:
                found = self.region.store.get(INSTANCE, source)
                if found is None:
                    break
                instance = found
            return instance
        cluster = self.region.store.get(CLUSTER, instance["DBClusterIdentifier"])
        name = cluster["_lab"]["writer"] if cluster is not None else None
        found = self.region.store.get(INSTANCE, name) if name else None
        if found is None:
            raise _refused("the cluster has no writer in this Region: sign in with a password")
        return found

    def _family(self, resource: str) -> str:
        """The id that instances with the same users share."""
        instance = self._instance(resource)
        if is_database(instance):
            return str(instance["_lab"]["plane"])
        cluster = self.region.store.get(CLUSTER, instance["DBClusterIdentifier"])
        return str(cluster["DbClusterResourceId"]) if cluster is not None else resource

    def _of_writer(self, resource: str) -> psycopg.Connection[Any]:
        return self._administrator(self._writer(resource))

    def _administrator(self, instance: Instance) -> psycopg.Connection[Any]:
        return worker_of_instance(self.region, instance).plane.connect(server_of(instance))


@contextmanager
def _understood() -> Iterator[None]:
    """Turns a server's errors for the administrator into errors for the client."""
    try:
        yield
    except (ClusterError, psycopg.Error) as error:
        raise _refused(str(error).strip().splitlines()[0]) from error


def _refused(why: str) -> RefusedError:
    return RefusedError("57P03", "the DB instance is not accepting connections", why)


# Checks whether an authentication token lets a database user in.

EXPIRED = "expired-tokens"
SERVICE, ACTION = "rds-db", "connect"
ALWAYS = datetime.min.replace(tzinfo=UTC)
LIFE = timedelta(minutes=15)
"""A token's life on the lab clock, whatever the token says: AWS accepts none for longer."""
SHORTEST = timedelta(seconds=10)
"""The real minimum, for a lab with a fast clock: a program needs a moment, and tokens count whole seconds."""
HOW = "Make a new one: generate_db_auth_token of boto3's client, or `aws rds generate-db-auth-token`."


@dataclass(frozen=True, slots=True)
class Place:
    """The server that a user signs in to."""

    region: str
    is_ours: Callable[[str], bool]
    """Whether a host name belongs to it."""
    real: Callable[[float], float]
    """Converts a duration on the lab clock to real seconds."""
    valid_from: datetime = ALWAYS
    """Tokens that were made earlier have expired."""


def place_in(region: RegionState, is_ours: Callable[[str], bool]) -> Place:
    expired = (region.store.get(REGION, EXPIRED) or {}).get("before", 0)
    return Place(region.name, is_ours, region.clock.real, datetime.fromtimestamp(expired, UTC))


def expire_tokens(region: RegionState) -> None:
    """Let all tokens expire that were made until now. Takes up to a second, since tokens count whole ones."""
    end = int(time.time()) + 1
    region.store.put(REGION, EXPIRED, {"before": end})
    time.sleep(max(0.0, end - time.time()))


def why_not(token: str, user: str, place: Place, now: datetime | None = None) -> str:
    """Why `token` does not let `user` in now; empty where it does."""
    found = read_token(token)
    if not found.is_one:
        return f"{user} signs in with an authentication token, not with a password. {HOW}"
    return _for_others(found, user, place) or _over(found, place, now or datetime.now(UTC))


def _for_others(found: SignedRequest, user: str, place: Place) -> str:
    if found.said["Action"] != ACTION or not found.is_for(place.region, SERVICE):
        return f"The token is not for a DB instance in {place.region}. {HOW}"
    if (named := found.said.get("DBUser")) != user:
        return f"The token is for the user {named}, not for {user}. {HOW}"
    if not place.is_ours(found.host):
        return f"The token is for the host {found.host}: name the endpoint that you connect to. {HOW}"
    return ""


def _over(found: SignedRequest, place: Place, now: datetime) -> str:
    try:
        made, life = found.life()
    except ValueError:
        return f"The token does not say until when it is good. {HOW}"
    life = min(life, LIFE)
    over = made + max(timedelta(seconds=place.real(life.total_seconds())), SHORTEST) < now
    if over or made < place.valid_from:
        return f"The token has expired: it was good for {life.total_seconds() / 60:g} minutes. {HOW}"
    if not found.is_genuine(place.region, SERVICE):
        return "The token's signature does not match: it was changed, or signed with another secret."
    return ""


# How the door signs in for a user with a token: the user's password is replaced for that moment.
#
# PostgreSQL asks every user for a password here, and its builds for learners' machines have no other method that
# could ask the lab. Members of `rds_iam` can't sign in with their own password, because the door requires a token. So
# it can be replaced meanwhile. The own password is stored before, and restored afterwards.

KIND: Final = Kind[Document]("LentPassword")
"""The kind of documents that exist only during a login."""
Administrator = Callable[[], "psycopg.Connection[Any]"]
OWN = "SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = %s"


@dataclass
class _Lent:
    lock: threading.Lock = field(default_factory=threading.Lock)
    borrowers: int = 0
    password: str = ""


class Lending:
    """Passwords of the users of a Region. Safe to share between threads."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._lock = threading.Lock()
        self._lent: dict[str, _Lent] = {}

    @contextmanager
    def password(self, plane: str, user: str, administrator: Administrator) -> Iterator[str]:
        """A password that is valid for a user now; logins at the same time share it.

        `plane` names the cluster, `administrator` opens a connection to its writer. Raises psycopg.Error, ClusterError.
        """
        key = f"{plane}/{user}"
        with self._lock:
            lent = self._lent.setdefault(key, _Lent())
        with lent.lock:
            if not lent.borrowers:
                lent.password = secrets.token_hex(24)
                with administrator() as connection:
                    self._lend(connection, key, user, lent.password)
            lent.borrowers += 1
        try:
            yield lent.password
        finally:
            with lent.lock:
                lent.borrowers -= 1
                if not lent.borrowers:
                    # The session continues nevertheless. The next login restores the password first.
                    with suppress(psycopg.Error, ClusterError, RefusedError), administrator() as connection:
                        self._give_back(connection, key, user)

    def mend(self, plane: str, user: str, administrator: Administrator) -> None:
        """Restore a password that a killed region has not. Raises psycopg.Error, ClusterError."""
        key = f"{plane}/{user}"
        if self._store.get(KIND, key) is None:
            return
        with self._lock:
            lent = self._lent.setdefault(key, _Lent())
        with lent.lock:
            if not lent.borrowers:
                with administrator() as connection:
                    self._give_back(connection, key, user)

    def _lend(self, connection: psycopg.Connection[Any], key: str, user: str, password: str) -> None:
        self._give_back(connection, key, user)
        row = connection.execute(OWN, (user,)).fetchone()
        lent = scram_verifier(connection, user, password)
        self._store.put(KIND, key, {"own": row[0] if row else None, "lent": lent})
        _set(connection, user, lent)

    def _give_back(self, connection: psycopg.Connection[Any], key: str, user: str) -> None:
        written = self._store.get(KIND, key)
        if written is None:
            return
        row = connection.execute(OWN, (user,)).fetchone()
        # A password that was set meanwhile stays.
        if row and row[0] == written["lent"]:
            _set(connection, user, written["own"])
        self._store.delete(KIND, key)


def _set(connection: psycopg.Connection[Any], user: str, password: str | None) -> None:
    connection.execute(
        sql.SQL("ALTER ROLE {} PASSWORD {}").format(sql.Identifier(user), sql.Literal(password))
    )
