"""The region's DSQL clusters: each has a document, a PostgreSQL server, and a name that leads to the relay.

    status      what is done
    CREATING    make the server, with the relay's functions        → ACTIVE
    UPDATING    nothing has to be done                             → ACTIVE
    ACTIVE      start the server if it isn't running
    DELETING    end the server and remove its files                → gone

Clusters in several Regions have one server together, and two more statuses: see below.

Each step can be repeated. Without a DSQL cluster there is no thread, no relay, and none of its code loaded.
"""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NotRequired, TypedDict

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.controllers.troubles import explain
from aurora_lab.emulator.controlplane.resources.shapes import GetClusterOutput, RecoveryDetails
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import parse_arn
from aurora_lab.emulator.controlplane.state.part import Part, Watcher
from aurora_lab.emulator.controlplane.state.region_state import RegionState, cuts, down
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.connections import ADMIN_DATABASE, Address
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser, RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.endpoints.dns import Record, Target
from aurora_lab.emulator.runtime.base import ServerStartError

# The documents of DSQL clusters, and where the data of each one is.


class Restore(TypedDict):
    """What a new cluster is made from: another one, as it was at a moment."""

    source: str
    """Its identifier."""
    until: float
    """Seconds since the epoch."""


class DsqlPrivate(TypedDict):
    """The lab's own fields of a DSQL cluster."""

    port: int
    password: str
    client_token: str | None
    restore: NotRequired[Restore]
    """Only until the cluster has its data."""
    failure: NotRequired[str]
    """Why it could not be restored."""
    backed_up_until: NotRequired[float]
    """Where the backup of a deleted cluster ends, if it lacks the last commits; in seconds since the epoch."""


class DsqlCluster(GetClusterOutput):
    _lab: DsqlPrivate


KIND: Final = Kind[DsqlCluster]("DsqlCluster")
USER = "admin"


def server_name(identifier: str) -> str:
    """The resource id of a cluster's server."""
    return f"dsql-{identifier}"


def members(cluster: DsqlCluster) -> list[str]:
    """The ARNs of the clusters that this one is linked with, or is to be linked with, and its own."""
    return cluster.get("multiRegionProperties", {}).get("clusters") or [cluster["arn"]]


def seat(cluster: DsqlCluster) -> str:
    """The ARN of the linked cluster whose server has the rows of all of them."""
    return min(members(cluster))


def has_server(cluster: DsqlCluster) -> bool:
    """Whether a cluster has a server of its own."""
    return cluster["status"] != "PENDING_SETUP" and seat(cluster) == cluster["arn"]


# Clusters in several Regions that are one database (FACTS 10.32, 10.35).
#
# Each Region has a cluster with an endpoint. All endpoints lead to one PostgreSQL server, so a commit in one Region
# is visible in the others at once, and the first of two conflicting commits wins wherever it is made.
#
#     PENDING_SETUP     until the clusters name each other            → CREATING, all together
#     PENDING_DELETE    until each of them has been deleted           → DELETING, all together
#
# When Regions fail, the endpoints of the others go on as long as these are the majority, the witness included.

WITH_WITNESS, WITHOUT_WITNESS = 2, 3
"""How many clusters are linked (FACTS 10.35)."""


def find(region: RegionState, arn: str) -> tuple[RegionState | None, DsqlCluster | None]:
    """A cluster in any Region of the lab, and that Region; None if the Region isn't open (yet)."""
    parsed = parse_arn(arn)
    there = region.regions.get(parsed.region) if parsed is not None else None
    if parsed is None or there is None:
        return None, None
    return there, there.store.get(KIND, parsed.name)


def holder(region: RegionState, cluster: DsqlCluster) -> tuple[RegionState, DsqlCluster] | None:
    """The cluster whose server has this one's rows, and its Region; None while the lab opens its Regions."""
    there, found = find(region, seat(cluster))
    return None if there is None or found is None else (there, found)


def why_silent(region: RegionState, cluster: DsqlCluster) -> str:
    """Why a cluster's endpoint doesn't answer, as a clause for people; empty if it does."""
    first = region.regions.first
    dead, cut = set(down(first)), set(cuts(first))
    if region.name in dead:
        return f"the Region {region.name} is down"
    if len(members(cluster)) > 1:
        if region.name in cut:
            return f"the Region {region.name} is cut off from the cluster's other Regions"
        places = regions_of(cluster)
        if 2 * len(places - dead - cut) <= len(places):
            return "most of the cluster's Regions can't be reached"
    if cluster["status"] not in ("ACTIVE", "UPDATING"):
        return f"cluster {cluster['identifier']} is {cluster['status']}"
    return ""


def regions_of(cluster: DsqlCluster) -> set[str]:
    """The Regions of a cluster and its peers, the witness included."""
    witness = cluster.get("multiRegionProperties", {}).get("witnessRegion")
    found = {parsed.region for arn in members(cluster) if (parsed := parse_arn(arn)) is not None}
    return found | ({witness} if witness else set())


def next_status(region: RegionState, cluster: DsqlCluster) -> str | None:
    """The status that a cluster and its peers get now, if they have waited for each other."""
    there = [find(region, arn) for arn in members(cluster)]
    first = region.regions.first
    if any(place is None for place, _ in there) or regions_of(cluster) & {*down(first), *cuts(first)}:
        return None
    found = [each for _, each in there]
    if cluster["status"] == "PENDING_DELETE":
        gone = all(each is None or each["status"] in ("PENDING_DELETE", "DELETING") for each in found)
        return "DELETING" if gone else None
    if cluster["status"] == "PENDING_SETUP":
        return "CREATING" if _agree(cluster, found) else None
    return None


def _agree(cluster: DsqlCluster, found: list[DsqlCluster | None]) -> bool:
    """Whether all clusters name each other and the same witness."""
    witness = cluster["multiRegionProperties"].get("witnessRegion")
    wanted = set(members(cluster))
    return len(wanted) == (WITH_WITNESS if witness else WITHOUT_WITNESS) and all(
        each is not None
        and each["status"] != "DELETING"
        and set(members(each)) == wanted
        and each["multiRegionProperties"].get("witnessRegion") == witness
        for each in found
    )


# The errors of Aurora DSQL's API.

SERVICE = "dsql"


def invalid(message: str, reason: str = "fieldValidationFailed") -> AwsError:
    return aws_error("ValidationException", message, SERVICE, reason=reason)


def not_found(what: str) -> AwsError:
    return aws_error(
        "ResourceNotFoundException",
        f"Cluster {what} not found.",
        SERVICE,
        resourceId=what,
        resourceType="cluster",
    )


def conflict(identifier: str, message: str) -> AwsError:
    return aws_error("ConflictException", message, SERVICE, resourceId=identifier, resourceType="cluster")


def quota(most: int, kind: str) -> AwsError:
    return aws_error(
        "ServiceQuotaExceededException",
        f"You have {most} {kind} clusters, as many as an account can have in a Region.",
        SERVICE,
        resourceId="cluster",
        resourceType="cluster",
        serviceCode=SERVICE,
        quotaCode="L-clusters",
    )


# Recovery of DSQL clusters to a point in time (FACTS 10.37).
#
# A cluster with a recovery period has a continuous backup, from which a new cluster is made. A deleted cluster stays
# in the state file, as a document of its own kind, until its recovery period is over. Its days pass on the lab clock.

DELETED: Final = Kind[DsqlCluster]("DeletedDsqlCluster")
"""Deleted clusters that can still be recovered."""
DAY_SECONDS = 86_400.0
SHOWN_SECONDS = 0.001
"""The API's times have milliseconds."""
# The clusters.

log = logging.getLogger(__name__)


def period(cluster: DsqlCluster) -> int:
    """The recovery period in days; 0 means that a cluster can't be recovered."""
    return cluster.get("recoveryDetails", {}).get("recoveryPeriodInDays", 0)


def details(region: RegionState, cluster: DsqlCluster) -> RecoveryDetails:
    """The recovery period and window as the API shows them."""
    found: RecoveryDetails = {"recoveryPeriodInDays": period(cluster)}
    if (earliest := _earliest(region, cluster)) is not None:
        shown = datetime.fromtimestamp(earliest + SHOWN_SECONDS, UTC)
        found["earliestRecoverableTime"] = timestamp(shown)
    if (until := recoverable_until(region, cluster)) is not None:
        found["recoverableUntil"] = timestamp(until)
    return found


def recoverable_until(region: RegionState, cluster: DsqlCluster) -> datetime | None:
    """When a deleted cluster's backup is removed; None for any other cluster."""
    if "deletionTime" not in cluster or not period(cluster):
        return None
    return datetime.fromisoformat(cluster["deletionTime"]) + _length(region, cluster)


def source_of(region: RegionState, asked: dict[str, Any]) -> tuple[DsqlCluster, float]:
    """The cluster that a new one is made from, and the moment in seconds since the epoch. Raises AwsError."""
    wanted = asked.get("pointInTime")
    if not wanted:
        raise invalid("source needs pointInTime.")
    named, target = str(wanted["sourceClusterIdentifier"]), wanted["target"]
    for source in [*region.store.all(KIND), *region.store.all(DELETED)]:
        if named in (source["identifier"], source["arn"]):
            break
    else:
        raise not_found(named)
    moment = _moment(target)
    earliest = _earliest(region, source)
    latest = min(_end(source).timestamp(), source["_lab"].get("backed_up_until", math.inf))
    if earliest is None or not earliest <= moment <= latest:
        why = "" if period(source) else " Its recovery period is 0 days."
        raise invalid(f"The point in time is outside the recovery window of cluster {named}.{why}")
    return source, moment


def _moment(target: dict[str, Any]) -> float:
    if (spec := target.get("timespec")) is not None:
        return float(spec["seconds"] + spec.get("nanoseconds", 0) / 1e9)
    given = target.get("timestamp")
    if given is None:
        raise invalid("The target needs a timestamp or a timespec.")
    moment: datetime = datetime.fromisoformat(given) if isinstance(given, str) else given
    return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()


def _length(region: RegionState, cluster: DsqlCluster) -> timedelta:
    return timedelta(seconds=region.clock.real(period(cluster) * DAY_SECONDS))


def _earliest(region: RegionState, cluster: DsqlCluster) -> float | None:
    """The earliest moment that can be recovered, in seconds since the epoch."""
    found = (
        BackupArchive(region.runtime, _folder(region, cluster)).restore_window() if period(cluster) else None
    )
    if found is None:
        return None
    return max(found[0], (_end(cluster) - _length(region, cluster)).timestamp())


def _end(cluster: DsqlCluster) -> datetime:
    """The latest moment that can be recovered."""
    return datetime.fromisoformat(cluster["deletionTime"]) if "deletionTime" in cluster else datetime.now(UTC)


def _folder(region: RegionState, cluster: DsqlCluster) -> Path:
    return region.home.bucket / "dsql-backups" / server_name(cluster["identifier"])


class Recovery:
    """The backups of a Region's clusters. Only the keeper's thread uses them."""

    def __init__(self, region: RegionState, plane_of: Callable[[DsqlCluster], RdsInstancePlane]) -> None:
        self._region, self._plane_of = region, plane_of
        self._backups: dict[str, RdsWalArchiver] = {}

    def tend(self, cluster: DsqlCluster) -> None:
        """Bring the backup of a running cluster up to date, or remove it if there should be none."""
        backup, name = self._backup(cluster), cluster["identifier"]
        if period(cluster):
            earliest = (datetime.now(UTC) - _length(self._region, cluster)).timestamp()
            backup.reconcile(server_name(name), earliest)
            # DSQL's API has no events.
            backup.archive.emit_shrink_event(earliest, partial(log.warning, "DSQL cluster %s: %s", name))
        elif backup.archive.folder.exists():
            backup.delete([server_name(name)])

    def restore(self, cluster: DsqlCluster) -> None:
        """Make the data of a new cluster from another one's backup. Raises BackupError."""
        asked, region, plane = cluster["_lab"]["restore"], self._region, self._plane_of(cluster)
        if plane.has_volume():
            return
        name, until = asked["source"], asked["until"]
        image = region.home.bucket / "dsql-restores" / server_name(cluster["identifier"])
        region.runtime.make_folder(image.parent)
        try:
            if (source := region.store.get(KIND, name)) is not None:
                self._backup(source).export_image(image, server_name(name), until)
            elif (deleted := region.store.get(DELETED, name)) is not None:
                BackupArchive(region.runtime, _folder(region, deleted)).export_image(image, until)
            else:
                raise BackupError(f"The cluster {name} is gone, and its backup with it.")
            plane.restore_volume(RestoreSource(image, until), MasterUser(USER, cluster["_lab"]["password"]))
            # That is a backup of storage nodes, which the cluster doesn't have.
            plane.backup.archive.delete()
        finally:
            region.runtime.remove_tree(image)

    def retire(self, cluster: DsqlCluster) -> None:
        """Keep what is needed to recover a cluster whose server is about to be removed."""
        name = cluster["identifier"]
        backup = self._backup(cluster)
        if not period(cluster):
            backup.archive.delete()
        else:
            try:
                backup.archive_and_flush(server_name(name))
            except Exception:
                # A cluster whose files are damaged can be deleted, too: its recovery window ends earlier.
                log.exception("the backup of DSQL cluster %s lacks its last moments", name)
                cluster["_lab"]["backed_up_until"] = backup.archive.manifest().latest
        del self._backups[name]

    def expire(self) -> None:
        """Remove the deleted clusters whose recovery period is over."""
        for cluster in self._region.store.all(DELETED):
            until = recoverable_until(self._region, cluster)
            over = until is None or until < datetime.now(UTC)
            if over and not self._is_being_restored(cluster["identifier"]):
                BackupArchive(self._region.runtime, _folder(self._region, cluster)).delete()
                self._region.store.delete(DELETED, cluster["identifier"])

    def _backup(self, cluster: DsqlCluster) -> RdsWalArchiver:
        name = cluster["identifier"]
        if name not in self._backups:
            folder = _folder(self._region, cluster)
            self._backups[name] = RdsWalArchiver(self._region.runtime, self._plane_of(cluster), folder)
            self._backups[name].archive.has_pending_restore = partial(self._is_being_restored, name)
        return self._backups[name]

    def _is_being_restored(self, name: str) -> bool:
        """Whether a new cluster is to be made from this one's backup."""
        clusters = self._region.store.view(KIND).values()
        restores = (each["_lab"].get("restore") for each in clusters if each["status"] == "CREATING")
        return any(restore is not None and restore["source"] == name for restore in restores)


if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.dsql.session import Behind, Relay


LOOK_SECONDS = 1.0
"""Real seconds between two checks that the servers live."""
SCRIPTS = ("sys.sql", "limits.sql", "removed.sql")
"""The SQL scripts that the relay needs on a cluster's server."""
PARAMETERS = {
    "default_transaction_isolation": "repeatable read",
    # If two statements write the same rows in a different order, that is a conflict, to be reported soon.
    "deadlock_timeout": "100",
    "max_connections": "200",
    # Only the relay connects, from this machine.
    "rds.force_ssl": "0",
}

_BY_BYTES = (
    "DROP DATABASE IF EXISTS postgres",
    f"CREATE DATABASE postgres OWNER {USER} TEMPLATE template0 LOCALE 'C' {{provider}}",
)
"""Aurora DSQL has the collation C, unlike Aurora."""


class DsqlClusters(Part):
    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._lock = threading.Lock()
        self._keeper: _Keeper | None = None
        self._closed = False
        self._linking = threading.RLock()

    @property
    def linking(self) -> threading.RLock:
        """Held while clusters in several Regions change together. Not to be taken within a transaction."""
        return self.region.regions.first.part(DsqlClusters)._linking

    def open(self) -> None:
        if self.region.store.all(KIND) or self.region.store.all(DELETED):
            self.wake()

    def wake(self) -> None:
        """Make the servers match the documents; the first call starts the relay."""
        with self._lock:
            if self._keeper is None and not self._closed:
                self._keeper = _Keeper(self.region)
                self._keeper.start()
            keeper = self._keeper
        self.region.publish_changes()
        if keeper is not None:
            keeper.wake()

    def advance(self, identifier: str) -> None:
        """Let a cluster and its peers go on together, if they have waited for each other."""
        with self.linking:
            cluster = self.region.store.get(KIND, identifier)
            status = next_status(self.region, cluster) if cluster is not None else None
            if cluster is None or status is None:
                return
            waited = cluster["status"]

            def go_on(item: DsqlCluster) -> None:
                if item["status"] == waited:
                    item["status"] = status

            found = [find(self.region, arn) for arn in members(cluster)]
            for there, each in found:
                if there is not None and each is not None:
                    there.update(KIND, each["identifier"], go_on)
        for there, _ in found:
            if there is not None:
                there.part(DsqlClusters).wake()

    def silence(self) -> None:
        """End the connections to the endpoints that don't answer anymore, because a Region or a link failed."""
        keeper = self._keeper
        if keeper is not None:
            self.region.publish_changes()
            for cluster in self.region.store.all(KIND):
                if why_silent(self.region, cluster):
                    keeper.relay.disconnect_clients(cluster["endpoint"])

    def close(self, stop_servers: bool) -> None:
        with self._lock:
            self._closed, keeper = True, self._keeper
        if keeper is not None:
            keeper.end(stop_servers)

    def servers(self) -> dict[str, int]:
        return {
            server_name(item["identifier"]): int(item["_lab"]["port"]) for item in self.region.store.all(KIND)
        }

    def backends(self) -> list[Address]:
        keeper = self._keeper
        return [keeper.relay.address] if keeper is not None else []

    def outcomes(self, identifier: str) -> list[Document]:
        """How the newest transactions of a cluster ended, oldest first; see `transaction.Outcome`."""
        cluster, keeper = self.region.store.get(KIND, identifier), self._keeper
        if cluster is None or keeper is None:
            return []
        return [asdict(outcome) for outcome in keeper.relay.outcomes(cluster["endpoint"])]

    def status(self) -> list[Document]:
        """Every cluster at a glance, for the lab's own interface."""
        port = self.region.default_port
        return [
            {
                "id": item["identifier"],
                "status": self.shown_status(item),
                "problem": self.problem(item),
                "endpoint": item["endpoint"],
                "port": port,
                "master_username": USER,
                "tags": item["tags"],
            }
            for item in self.region.store.all(KIND)
        ]

    def problem(self, cluster: DsqlCluster) -> str:
        """Why a cluster's server isn't running; empty if no problem is known."""
        if failure := cluster["_lab"].get("failure"):
            return failure
        there, held = holder(self.region, cluster) or (self.region, cluster)
        keeper = there.part(DsqlClusters)._keeper
        return keeper.problem(held["identifier"]) if keeper is not None else ""

    def shown_status(self, cluster: DsqlCluster) -> str:
        """The status for people and clients: `INACTIVE` if the server can't be started."""
        inactive = cluster["status"] == "ACTIVE" and self.problem(cluster)
        return "INACTIVE" if inactive else str(cluster["status"])

    def records(self) -> dict[str, Record]:
        targets = self.backends()
        found = {}
        for item in self.region.store.all(KIND):
            name, silent = item["endpoint"], why_silent(self.region, item)
            behind = tuple(Target(item["identifier"], *address) for address in targets) if not silent else ()
            found[name] = Record(name, behind, silent)
        return found


class _Keeper(Watcher):
    """Only this thread starts, stops and removes the servers."""

    def __init__(self, region: RegionState) -> None:
        # Imported late: a region without DSQL does not need it.
        from aurora_lab.emulator.controlplane.dsql.session import Relay  # noqa: PLC0415

        super().__init__("dsql clusters", LOOK_SECONDS)
        self._region = region
        self._planes: dict[str, RdsInstancePlane] = {}
        self._recovery = Recovery(region, self._plane)
        self._errors: list[Exception] = []
        """The errors of the present look."""
        self._failures: dict[str, list[str]] = {}
        """The errors of each failed start of a server, by identifier."""
        self.relay: Relay = Relay(
            region.certificate, region.key, region.name, self._behind, region.clock.real, relays=self._relays
        )

    def look(self) -> float | None:
        """Do the next step of each cluster that needs one."""
        clusters = self._region.store.all(KIND)
        failures = self._errors = []
        for cluster in clusters:
            if self._finishing:
                break
            try:
                self._step(cluster)
                self._failures.pop(cluster["identifier"], None)
            except Exception as error:
                failures.append(error)
                known = self._failures.setdefault(cluster["identifier"], [])
                known[:] = [*known[-1:], explain(error, "Its server")]
        self._recovery.expire()
        if failures:
            raise failures[0]
        return LOOK_SECONDS if clusters or self._region.store.all(DELETED) else None

    def _step(self, cluster: DsqlCluster) -> None:
        status = cluster["status"]
        if status in ("PENDING_SETUP", "PENDING_DELETE"):
            self._region.part(DsqlClusters).advance(cluster["identifier"])
        if status == "DELETING":
            self._remove(cluster)
        elif has_server(cluster) and status != "FAILED":
            if status in ("CREATING", "UPDATING") or not self._runs(cluster):
                self._start(cluster)
            self._back_up(cluster)
        elif status in ("CREATING", "UPDATING"):
            held = holder(self._region, cluster)
            if held is not None and held[1]["status"] != "CREATING":
                self._region.update(KIND, cluster["identifier"], _finish)

    def problem(self, identifier: str) -> str:
        """Why a server doesn't start, after at least two failures in a row: usually the next try succeeds."""
        known = self._failures.get(identifier, [])
        return known[-1] if len(known) > 1 else ""

    def end(self, stop_servers: bool) -> None:
        """End the thread, the relay and, with `stop_servers`, the servers."""
        self.finish()
        self.relay.close()
        for name, plane in self._planes.items():
            if stop_servers:
                plane.stop(name)
            plane.close()

    def _plane(self, cluster: DsqlCluster) -> RdsInstancePlane:
        name = server_name(cluster["identifier"])
        if name not in self._planes:
            made = self._region.plane(name)
            assert isinstance(made, RdsInstancePlane)
            self._planes[name] = made
        return self._planes[name]

    def _runs(self, cluster: DsqlCluster) -> bool:
        return self._plane(cluster).is_running(server_name(cluster["identifier"]))

    def _start(self, cluster: DsqlCluster) -> None:
        identifier, private = cluster["identifier"], cluster["_lab"]
        plane, name = self._plane(cluster), server_name(identifier)
        if "restore" in private and not self._restored(cluster):
            return
        # Even if a server runs: a killed region may have left the volume unfinished.
        plane.create_volume(MasterUser(USER, private["password"]))
        if not self._runs(cluster):
            plane.set_synchronous_standby(name, None)
        try:
            plane.start_writer(InstanceSpec(identifier, name, private["port"], PARAMETERS))
        except ServerStartError:
            # Another program may have taken its port meanwhile.
            port = self._region.free_port()
            self._region.update(KIND, identifier, lambda item: item["_lab"].update({"port": port}))
            raise
        if cluster["status"] == "CREATING" and "restore" not in private:
            with plane.connect(name, dbname=ADMIN_DATABASE) as administrator:
                known = administrator.info.server_version >= 170000
                provider = "LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'" if known else ""
                for statement in _BY_BYTES:
                    administrator.execute(statement.format(provider=provider).encode())
            plane.drop_aurora_functions(name)
        with plane.connect(name) as connection:
            for script in SCRIPTS:
                connection.execute(Path(__file__).with_name(script).read_bytes())
        # Once it is active, every commit can be recovered.
        self._back_up(cluster)
        self._region.update(KIND, identifier, _finish)
        for arn in members(cluster):
            there, _ = find(self._region, arn)
            if there is not None and there is not self._region:
                # Its cluster has waited for this server.
                there.part(DsqlClusters).wake()

    def _back_up(self, cluster: DsqlCluster) -> None:
        """Bring a cluster's backup up to date. The cluster works without one, too."""
        try:
            self._recovery.tend(cluster)
        except Exception as error:
            self._errors.append(error)

    def _restored(self, cluster: DsqlCluster) -> bool:
        """Give a new cluster the data of another one. If that can't be done, it has failed."""
        try:
            self._recovery.restore(cluster)
        except BackupError as error:
            log.exception("DSQL cluster %s could not be restored", cluster["identifier"])
            self._region.update(KIND, cluster["identifier"], partial(_fail, why=str(error)))
            return False
        return True

    def _remove(self, cluster: DsqlCluster) -> None:
        identifier, store = cluster["identifier"], self._region.store
        self.relay.disconnect_clients(cluster["endpoint"])
        if has_server(cluster):
            self._recovery.retire(cluster)
            self._plane(cluster).delete()
            self._planes.pop(server_name(identifier)).close()
        with store.transaction():
            if period(cluster):
                cluster["status"] = "DELETED"
                store.put(DELETED, identifier, cluster)
            store.delete(KIND, identifier)
        self._region.publish_changes()

    def _behind(self, host: str) -> Behind:
        """The cluster that the relay connects a client to. Raises RefusedError."""
        from aurora_lab.emulator.controlplane.dsql.session import Behind  # noqa: PLC0415
        from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError  # noqa: PLC0415

        for cluster in self._region.store.all(KIND):
            if cluster["endpoint"] == host:
                silent, held = why_silent(self._region, cluster), holder(self._region, cluster)
                if silent or held is None:
                    # A client may know the name's address from before.
                    raise RefusedError("57P03", "the cluster is not accepting connections", silent)
                return Behind(("127.0.0.1", held[1]["_lab"]["port"]), held[1]["_lab"]["password"])
        raise RefusedError("08006", "unable to accept connection, sni was not received")

    def _relays(self) -> list[Relay]:
        """The relays of all Regions: clients of one server may have come through any of them."""
        keepers = (there.part(DsqlClusters)._keeper for there in self._region.regions.all())
        return [keeper.relay for keeper in keepers if keeper is not None]


def _finish(cluster: DsqlCluster) -> None:
    if cluster["status"] in ("CREATING", "UPDATING"):
        cluster["status"] = "ACTIVE"
        cluster["_lab"].pop("restore", None)


def _fail(cluster: DsqlCluster, why: str) -> None:
    if cluster["status"] == "CREATING":
        cluster["status"], cluster["statusReason"] = "FAILED", {"error": "INTERNAL_ERROR"}
        cluster["_lab"]["failure"] = f"It could not be restored: {why}"
