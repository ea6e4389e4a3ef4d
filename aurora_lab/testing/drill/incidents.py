"""The incidents of a drill: what each does to the cluster, and how it's undone."""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import MYSQL, ProgramCluster
from aurora_lab.testing.drill.evidence import Recorder
from aurora_lab.testing.drill.sockets import keepalives

OLD_NAMES_SECONDS = 3.0
KEEPALIVE_SECONDS = 3.0
"""A connection that is checked more often than that would notice a server that has vanished."""
UPGRADE_SECONDS = 180.0
LAG_MS = 5000


class NotHereError(Exception):
    """The incident can't happen to this cluster, or to this program. The message says why."""


@dataclass
class Scene:
    """Where an incident happens, and what it leaves for the report."""

    cluster: ProgramCluster
    recorder: Recorder
    chance: random.Random
    untold: set[str] = field(default_factory=set)
    """Transactions that were stored without the program being told."""
    lost: list[str] = field(default_factory=list)
    """Rows that the program took for stored, as `orders 4711`."""
    note: str = ""
    """What else is to be said if the program made no mistake."""
    began: float = field(default_factory=time.time)

    def starts(self) -> None:
        """Say that the incident begins now: what was done before was only preparation."""
        self.began = time.time()

    def reads(self) -> bool:
        """Whether the program has a session on a reader."""
        count = "SELECT count(*) FROM pg_stat_activity WHERE usename = %s"
        user, readers = self.cluster.login.user, self.cluster.roles()[1]
        return any(self.cluster.administrate(reader, count, user) != [[0]] for reader in readers)

    def other(self) -> str:
        """Any reader."""
        return self.chance.choice(self.cluster.roles()[1])


Strike = Callable[[Scene], Iterator[None]]
"""Causes the incident until its `yield`. What follows is done once the program writes again, or won't."""


@dataclass(frozen=True)
class Incident:
    name: str
    what: str
    """As a sentence says it: "When the writer failed over, …"."""
    strike: Strike
    stays: bool = False
    """It changes the cluster for good."""
    spreads: bool = False
    """It hits every cluster of the region."""
    mute: bool = False
    """Connections stay open, and get no answer. Other incidents close them."""

    @contextmanager
    def on(self, scene: Scene) -> Iterator[None]:
        yield from self.strike(scene)


def _fail_over(scene: Scene) -> None:
    scene.cluster.rds.failover_db_cluster(
        DBClusterIdentifier=scene.cluster.name, TargetDBInstanceIdentifier=scene.other()
    )


def _failover(scene: Scene) -> Iterator[None]:
    cluster, writer = scene.cluster, scene.cluster.roles()[0]
    _fail_over(scene)
    # The call only asks for it. Until it happens, any program writes on.
    cluster.until(lambda: cluster.roles()[0] != writer, "another instance writes")
    yield


def _crash(scene: Scene) -> Iterator[None]:
    writer = scene.cluster.roles()[0]
    with scene.recorder.commits_on_their_way(scene.untold):
        scene.cluster.fault("instance", writer, "kill")
    yield


def _cut(scene: Scene) -> Iterator[None]:
    if not scene.recorder.cut():
        raise NotHereError("the program writes so seldom that none of its writes could be caught")
    yield


def _old_names(scene: Scene) -> Iterator[None]:
    cluster = scene.cluster
    cluster.fault("dns", cluster.name, "keep")
    try:
        _fail_over(scene)
        cluster.until(lambda: cluster.status()["status"] == "available", "the failover is over")
        time.sleep(OLD_NAMES_SECONDS)
    finally:
        cluster.fault("dns", cluster.name, "undo")
    yield


def _vanish(scene: Scene) -> Iterator[None]:
    """The writer's machine is gone without a word: connections stay open, and nobody answers."""
    cluster, writer = scene.cluster, scene.cluster.roles()[0]
    cluster.fault("instance", writer, "vanish")
    found = threading.Thread(target=_notice, args=(cluster, writer), daemon=True)
    found.start()
    try:
        yield
    finally:
        found.join()
        cluster.fault("instance", writer, "undo")


def _notice(cluster: ProgramCluster, vanished: str) -> None:
    """End the connections whose keepalives would find out by now that nobody is there."""
    time.sleep(KEEPALIVE_SECONDS)
    address = cluster.addresses()[cluster.endpoint]
    if any(left <= KEEPALIVE_SECONDS for left in keepalives(address, cluster.port)):
        cluster.fault("instance", vanished, "undo")


def _zone(scene: Scene) -> Iterator[None]:
    cluster = scene.cluster
    writer = cluster.roles()[0]
    zone = next(item["az"] for item in cluster.status()["instances"] if item["id"] == writer)
    try:
        cluster.fault("az", zone, "kill")
        yield
    finally:
        cluster.fault("az", zone, "undo")


def _reader(scene: Scene) -> Iterator[None]:
    for reader in scene.cluster.roles()[1]:
        with suppress(client.RegionError):
            scene.cluster.fault("instance", reader, "kill")
    yield


def _lag(scene: Scene) -> Iterator[None]:
    home = scene.cluster.home
    usual = client.region_status(home)["replica_lag_ms"]
    if scene.reads():
        scene.note = (
            "It reads from readers, though, and what it had just written was missing there for a while. "
            "Where that matters, read from the writer."
        )
    try:
        client.call_lab_api(home, "replica-lag", {"milliseconds": LAG_MS})
        time.sleep(OLD_NAMES_SECONDS)
        yield
    finally:
        client.call_lab_api(home, "replica-lag", {"milliseconds": usual})


def _upgrade(scene: Scene) -> Iterator[None]:
    cluster = scene.cluster
    running = cluster.rds.describe_db_clusters(DBClusterIdentifier=cluster.name)["DBClusters"][0][
        "EngineVersion"
    ]
    (known,) = cluster.rds.describe_db_engine_versions(Engine="aurora-postgresql", EngineVersion=running)[
        "DBEngineVersions"
    ]
    targets = [
        each["EngineVersion"] for each in known["ValidUpgradeTarget"] if not each["IsMajorVersionUpgrade"]
    ]
    if not targets:
        raise NotHereError(f"this machine has no newer minor version than PostgreSQL {running}")
    scene.starts()
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, EngineVersion=targets[-1], ApplyImmediately=True
    )

    def upgraded() -> bool:
        shown = cluster.rds.describe_db_clusters(DBClusterIdentifier=cluster.name)["DBClusters"][0]
        return bool(shown["EngineVersion"] == targets[-1])

    cluster.until(upgraded, f"{cluster.name} has version {targets[-1]}", UPGRADE_SECONDS)
    yield


def _switchover(scene: Scene) -> Iterator[None]:
    """Switch over to a green cluster, and delete the blue one."""
    cluster, rds = scene.cluster, scene.cluster.rds
    source = rds.describe_db_clusters(DBClusterIdentifier=cluster.name)["DBClusters"][0]["DBClusterArn"]
    try:
        made = rds.create_blue_green_deployment(
            BlueGreenDeploymentName=f"{cluster.name}-green", Source=source
        )
    except rds.exceptions.ClientError as error:
        raise NotHereError(error.response["Error"]["Message"].rstrip(".")) from error
    name = {"BlueGreenDeploymentIdentifier": made["BlueGreenDeployment"]["BlueGreenDeploymentIdentifier"]}

    def has(status: str) -> Callable[[], bool]:
        return lambda: (
            rds.describe_blue_green_deployments(**name)["BlueGreenDeployments"][0]["Status"] == status
        )

    cluster.until(has("AVAILABLE"), "the green cluster is ready", UPGRADE_SECONDS)
    scene.starts()
    rds.switchover_blue_green_deployment(**name)
    cluster.until(has("SWITCHOVER_COMPLETED"), "the switchover is over", UPGRADE_SECONDS)
    yield
    rds.delete_blue_green_deployment(**name)
    for old in cluster.status_of(f"{cluster.name}-old1")["instances"]:
        rds.delete_db_instance(DBInstanceIdentifier=old["id"])


def _password(scene: Scene) -> Iterator[None]:
    cluster = scene.cluster
    if not cluster.login.secret:
        raise NotHereError(
            "a program with a fixed password can't survive it: start the drill with --sign-in secret"
        )
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, RotateMasterUserPassword=True, ApplyImmediately=True
    )
    cluster.wait()
    _end_sessions(scene)
    yield


def _token(scene: Scene) -> Iterator[None]:
    cluster = scene.cluster
    if cluster.login.password or cluster.login.secret:
        raise NotHereError("the program signs in with a password: start the drill with --sign-in token")
    client.call_lab_api(cluster.home, "expire-tokens", {})
    _end_sessions(scene)
    yield


def _end_sessions(scene: Scene) -> None:
    """End the program's sessions: each needs its login again."""
    scene.starts()
    scene.recorder.end_sessions()


INCIDENTS = (
    Incident("failover", "the writer failed over", _failover),
    Incident("crash", "the writer crashed while commits were on their way", _crash),
    Incident("cut", "a connection broke in the middle of a transaction", _cut),
    Incident("old-names", "DNS kept its old answers after a failover", _old_names),
    Incident("vanish", "the writer vanished, and its connections stayed open", _vanish, mute=True),
    Incident("az", "the writer's AZ went down", _zone, spreads=True),
    Incident("reader", "the readers went away", _reader),
    Incident("lag", "readers fell five seconds behind", _lag),
    Incident("upgrade", "the cluster got a new minor version", _upgrade, stays=True),
    Incident("switchover", "a blue/green deployment switched over", _switchover, stays=True),
    Incident("password", "its password was changed, and its connections were closed", _password, stays=True),
    Incident("token", "its token had expired, and its connections were closed", _token),
)
LACKING = {
    MYSQL: {
        "lag": "the lab can't slow down the readers of Aurora MySQL",
        "upgrade": "the lab has no newer minor version of Aurora MySQL",
        "switchover": "the lab makes no blue/green deployments of Aurora MySQL",
        "token": "the lab makes a user with a token only on PostgreSQL",
    }
}
"""Incidents that can't happen to an engine, with the reasons."""
