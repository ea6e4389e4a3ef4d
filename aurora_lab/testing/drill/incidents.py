"""The incidents of a drill. Each is a generator that injects a fault and then undoes it."""

import random
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass, field

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import MYSQL, POLL_SECONDS, ProgramCluster
from aurora_lab.testing.drill.positions import Point, Target
from aurora_lab.testing.drill.recorder import TRANSACTION_WAIT_SECONDS, Recorder

FAULT_HOLD_SECONDS = 3.0
REFUSAL_SECONDS = 1.0
"""Once a reader has refused a write, how long the program's other workers have to get there."""
CRASH_DOWNTIME_SECONDS = 2.0
"""Long enough for a program's first retry to be refused, however fast the machine recovers."""
VANISH_DOWNTIME_SECONDS = 6.0
"""Long enough for a program with short timeouts to reconnect while the writer endpoint is still silent."""
EVERY_INJECTION = range(sys.maxsize)
EVEN_INJECTIONS = EVERY_INJECTION[0::2]
ODD_INJECTIONS = EVERY_INJECTION[1::2]
SECOND_INJECTION = EVERY_INJECTION[1:2]
UPGRADE_TIMEOUT_SECONDS = 180.0
REPLICA_LAG_MS = 5000
NO_READER_REASON = "the cluster has no reader; add one with create-db-instance"
UNSUPPORTED_INCIDENTS = {
    MYSQL: {
        "lag": "the lab can't slow down the readers of Aurora MySQL",
        "upgrade": "the lab has no newer minor version of Aurora MySQL",
        "switchover": "the lab doesn't support blue/green deployments of Aurora MySQL",
        "token": "the lab supports auth tokens only on PostgreSQL",
    }
}
"""The incidents that each engine doesn't support, with the reasons."""


class UnsupportedIncidentError(Exception):
    """The incident doesn't apply to this cluster or this program. The message says why."""


@dataclass
class IncidentContext:
    """The inputs of one injection of an incident, and the results that it adds to the report."""

    cluster: ProgramCluster
    recorder: Recorder
    rng: random.Random
    loses_acks: bool = False
    """Whether the fault should strike while a commit is stored, but not yet acknowledged."""
    target: Target | None = None
    """The position for `loses_acks` or `loses_commit`, if the program's transactions are known."""
    write_interval: float = 0.0
    """The longest time between two of the program's writes, in seconds."""
    is_repeat: bool = False
    loses_commit: bool = False
    """Whether the fault should strike a transaction before its commit, so that it is never stored."""
    interrupted: Point | None = None
    """The point of `target` at which it did."""
    interrupted_at: float = 0.0
    unacknowledged: set[str] = field(default_factory=set)
    """Transactions that were stored but not acknowledged to the program."""
    lost_rows: list[str] = field(default_factory=list)
    """Rows that the program wrongly believed to be stored, in the form `orders 4711`."""
    repeated_rows: list[str] = field(default_factory=list)
    """A sentence about each row that the incident itself has found twice."""
    note: str = ""
    """A remark for the report, shown if the program made no mistake."""
    started_at: float = field(default_factory=time.time)
    struck_at: float | None = None
    """When the fault itself struck, if the incident first had to wait for a commit."""

    def mark_start(self) -> None:
        """Record that the incident begins now, after its preparation."""
        self.started_at = time.time()

    @contextmanager
    def during_commit(self) -> Iterator[None]:
        """The context in which to inject the fault. It needs `loses_acks` or `loses_commit` to act."""
        if self.loses_commit and self.target:
            self.interrupted, self.interrupted_at = self.recorder.interrupt_transaction(self.target)
        seconds = TRANSACTION_WAIT_SECONDS + self.write_interval
        # Aiming takes time, and the next commit of a program with one kind of transaction is the right one.
        target = self.target if self.target and (self.target.skip or len(self.target.all_kinds) > 1) else None
        with (
            self.recorder.withhold_commit_acks(self.unacknowledged, seconds, target)
            if self.loses_acks
            else nullcontext()
        ):
            self.struck_at = time.time()
            # The wait for a rare transaction isn't a part of the incident.
            self.started_at = max(self.started_at, self.struck_at - 2 * seconds)
            yield

    def has_reader_session(self) -> bool:
        """Return whether the program has a session on a reader."""
        query = "SELECT count(*) FROM pg_stat_activity WHERE usename = %s AND pid <> pg_backend_pid()"
        user = self.cluster.login.user
        readers = self.cluster.writer_and_readers()[1]
        return any(self.cluster.execute_as_admin(reader, query, user) != [[0]] for reader in readers)

    def require_readers(self) -> list[str]:
        """Return the cluster's readers. Raise UnsupportedIncidentError if it has none."""
        if not (readers := self.cluster.writer_and_readers()[1]):
            raise UnsupportedIncidentError(NO_READER_REASON)
        return readers

    def random_reader(self) -> str:
        return self.rng.choice(self.require_readers())


FaultInjector = Callable[[IncidentContext], Iterator[None]]
"""Injects the fault and yields. The code after `yield` runs once the program has recovered or timed out."""


@dataclass(frozen=True)
class Incident:
    name: str
    description: str
    """A clause that completes "When …", such as "the writer failed over"."""
    injector: FaultInjector
    is_permanent: bool = False
    """Whether the incident changes the cluster permanently."""
    is_region_wide: bool = False
    """Whether the incident affects every cluster in the region."""
    hangs_connections: bool = False
    """Whether connections stay open but unresponsive. Other incidents close them."""
    lost_ack_injections: range = range(0)
    """The injections, counted from 0, that strike while a commit is stored, but not yet acknowledged."""
    lost_commit_injections: range = range(0)
    """The injections that strike a transaction before its commit. The rest strike at any moment."""
    covers_positions: bool = False
    """Whether the incident is repeated until it has struck each position of each kind of transaction."""
    default_downtime: float | None = None
    """How long the outage is held without `--downtime`, or None if that option doesn't apply to this incident."""
    affects_only_readers: bool = False
    explain_skip: Callable[[ProgramCluster], str] = lambda _cluster: ""
    """Returns why the incident doesn't apply to a cluster, or an empty string if it does."""

    @contextmanager
    def inject(self, context: IncidentContext) -> Iterator[None]:
        yield from self.injector(context)


def _needs_reader(cluster: ProgramCluster) -> str:
    return "" if cluster.writer_and_readers()[1] else NO_READER_REASON


def _needs_newer_version(cluster: ProgramCluster) -> str:
    if _list_minor_upgrades(cluster):
        return ""
    return f"this machine has no newer minor version than PostgreSQL {cluster.describe()['EngineVersion']}"


def _needs_secret(cluster: ProgramCluster) -> str:
    if cluster.login.secret:
        return ""
    return "a program with a fixed password can't survive a password rotation: start the drill with --sign-in secret"


def _needs_tokens(cluster: ProgramCluster) -> str:
    if cluster.login.uses_tokens:
        return ""
    return "the program signs in with a password: start the drill with --sign-in token"


def _request_failover(context: IncidentContext) -> None:
    cluster = context.cluster
    target = context.random_reader()
    with context.during_commit():
        cluster.rds.failover_db_cluster(DBClusterIdentifier=cluster.name, TargetDBInstanceIdentifier=target)
        if context.loses_acks:
            # The call is asynchronous, so the commits might be acknowledged before the writer shuts down.
            with suppress(client.RegionError):  # it has shut down already
                context.recorder.terminate_sessions()


def _fail_over_writer(context: IncidentContext) -> Iterator[None]:
    cluster = context.cluster
    writer = context.cluster.writer_and_readers()[0]
    _request_failover(context)
    # The API call is asynchronous. Until the failover happens, even a broken program keeps writing.
    cluster.wait_for(lambda: cluster.writer_and_readers()[0] != writer, "another instance is the writer")
    yield


def _crash_writer(context: IncidentContext) -> Iterator[None]:
    writer = context.cluster.writer_and_readers()[0]
    with context.during_commit():
        context.cluster.inject_fault("instance", writer, "kill")
    yield


def _cut_connection(context: IncidentContext) -> Iterator[None]:
    if not (context.loses_acks or context.target):
        raise UnsupportedIncidentError(
            "the program writes so rarely that the drill couldn't interrupt any of its writes"
        )
    with context.during_commit():
        if context.interrupted is None:
            context.recorder.terminate_sessions()
    yield


def _fail_over_with_stale_dns(context: IncidentContext) -> Iterator[None]:
    cluster = context.cluster
    count_refusals = context.recorder.start_refusal_counter()
    cluster.inject_fault("dns", cluster.name, "keep")
    try:
        _request_failover(context)
        cluster.wait_for(cluster.is_healthy, "the old writer is back as a reader")
        # The first fault tests how long the program keeps trying. A repeat only has to get it onto the reader.
        deadline = time.time() + FAULT_HOLD_SECONDS - REFUSAL_SECONDS
        while time.time() < deadline and not (context.is_repeat and count_refusals()[0]):
            time.sleep(POLL_SECONDS)
        time.sleep(REFUSAL_SECONDS)
    finally:
        cluster.inject_fault("dns", cluster.name, "undo")
    yield


def _blackhole_writer(context: IncidentContext) -> Iterator[None]:
    """Simulate the loss of the writer's machine: connections stay open, but get no response."""
    cluster = context.cluster
    writer = context.cluster.writer_and_readers()[0]
    try:
        with context.during_commit():
            cluster.inject_fault("instance", writer, "vanish")
        yield
    finally:
        cluster.inject_fault("instance", writer, "undo")


def _kill_writer_az(context: IncidentContext) -> Iterator[None]:
    cluster = context.cluster
    writer = cluster.writer_and_readers()[0]
    zone = next(instance["az"] for instance in cluster.status()["instances"] if instance["id"] == writer)
    try:
        with context.during_commit():
            cluster.inject_fault("az", zone, "kill")
        yield
    finally:
        cluster.inject_fault("az", zone, "undo")


def _kill_readers(context: IncidentContext) -> Iterator[None]:
    for reader in context.require_readers():
        with suppress(client.RegionError):
            context.cluster.inject_fault("instance", reader, "kill")
    yield


def _delay_readers(context: IncidentContext) -> Iterator[None]:
    if context.has_reader_session():
        context.note = (
            "However, it reads from readers, where its latest writes were missing for a while. Where that "
            "matters, read from the writer."
        )
    with replica_lag(context.cluster.home, REPLICA_LAG_MS):
        time.sleep(FAULT_HOLD_SECONDS)
        yield


@contextmanager
def replica_lag(home: Home, milliseconds: int) -> Iterator[None]:
    """Set the lag of all readers in the region while the block runs."""
    original_lag = client.region_status(home)["replica_lag_ms"]
    try:
        client.call_lab_api(home, "replica-lag", {"milliseconds": milliseconds})
        yield
    finally:
        client.call_lab_api(home, "replica-lag", {"milliseconds": original_lag})


def _list_minor_upgrades(cluster: ProgramCluster) -> list[str]:
    (version_info,) = cluster.rds.describe_db_engine_versions(
        Engine="aurora-postgresql", EngineVersion=cluster.describe()["EngineVersion"]
    )["DBEngineVersions"]
    return [
        target["EngineVersion"]
        for target in version_info["ValidUpgradeTarget"]
        if not target["IsMajorVersionUpgrade"]
    ]


def _upgrade_minor_version(context: IncidentContext) -> Iterator[None]:
    cluster = context.cluster
    targets = _list_minor_upgrades(cluster)
    context.mark_start()
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, EngineVersion=targets[-1], ApplyImmediately=True
    )

    cluster.wait_for(
        lambda: cluster.describe()["EngineVersion"] == targets[-1],
        f"{cluster.name} has version {targets[-1]}",
        UPGRADE_TIMEOUT_SECONDS,
    )
    yield


def _switch_over_blue_green(context: IncidentContext) -> Iterator[None]:
    """Switch over to a green cluster, and afterwards delete the blue cluster's instances."""
    cluster = context.cluster
    rds = context.cluster.rds
    source = cluster.describe()["DBClusterArn"]
    try:
        response = rds.create_blue_green_deployment(
            BlueGreenDeploymentName=f"{cluster.name}-green", Source=source
        )
    except rds.exceptions.ClientError as error:
        raise UnsupportedIncidentError(error.response["Error"]["Message"].rstrip(".")) from error
    deployment = {
        "BlueGreenDeploymentIdentifier": response["BlueGreenDeployment"]["BlueGreenDeploymentIdentifier"]
    }

    def has_status(status: str) -> Callable[[], bool]:
        return lambda: (
            rds.describe_blue_green_deployments(**deployment)["BlueGreenDeployments"][0]["Status"] == status
        )

    cluster.wait_for(has_status("AVAILABLE"), "the green cluster is ready", UPGRADE_TIMEOUT_SECONDS)
    context.mark_start()
    rds.switchover_blue_green_deployment(**deployment)
    cluster.wait_for(has_status("SWITCHOVER_COMPLETED"), "the switchover is over", UPGRADE_TIMEOUT_SECONDS)
    yield
    rds.delete_blue_green_deployment(**deployment)
    for instance in cluster.cluster_status(f"{cluster.name}-old1")["instances"]:
        rds.delete_db_instance(DBInstanceIdentifier=instance["id"])


def _rotate_password(context: IncidentContext) -> Iterator[None]:
    cluster = context.cluster
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, RotateMasterUserPassword=True, ApplyImmediately=True
    )
    cluster.wait_until_healthy()
    _force_reconnect(context)
    yield


def _expire_tokens(context: IncidentContext) -> Iterator[None]:
    client.call_lab_api(context.cluster.home, "expire-tokens", {})
    _force_reconnect(context)
    yield


def _force_reconnect(context: IncidentContext) -> None:
    """Terminate the program's sessions, so that each has to sign in again."""
    context.mark_start()
    with context.during_commit():
        context.recorder.terminate_sessions()


INCIDENTS = (
    Incident(
        "failover",
        "the writer failed over",
        _fail_over_writer,
        lost_ack_injections=EVEN_INJECTIONS,
        lost_commit_injections=ODD_INJECTIONS,
        default_downtime=0.0,
        explain_skip=_needs_reader,
    ),
    Incident(
        "crash",
        "the writer crashed while commits were in flight",
        _crash_writer,
        lost_ack_injections=EVERY_INJECTION,
        lost_commit_injections=SECOND_INJECTION,
        default_downtime=CRASH_DOWNTIME_SECONDS,
    ),
    Incident(
        "cut",
        "a connection broke in the middle of a transaction",
        _cut_connection,
        lost_ack_injections=ODD_INJECTIONS,
        lost_commit_injections=EVEN_INJECTIONS,
        covers_positions=True,
    ),
    Incident(
        "old-names",
        "DNS still pointed to the old writer after a failover",
        _fail_over_with_stale_dns,
        lost_ack_injections=ODD_INJECTIONS,
        explain_skip=_needs_reader,
    ),
    Incident(
        "vanish",
        "the writer stopped responding, but its connections stayed open",
        _blackhole_writer,
        hangs_connections=True,
        lost_ack_injections=ODD_INJECTIONS,
        default_downtime=VANISH_DOWNTIME_SECONDS,
    ),
    Incident(
        "az",
        "the writer's AZ went down",
        _kill_writer_az,
        is_region_wide=True,
        lost_ack_injections=EVEN_INJECTIONS,
        lost_commit_injections=ODD_INJECTIONS,
        default_downtime=0.0,
    ),
    Incident(
        "reader", "the readers crashed", _kill_readers, affects_only_readers=True, explain_skip=_needs_reader
    ),
    Incident(
        "lag",
        "readers fell five seconds behind",
        _delay_readers,
        affects_only_readers=True,
        explain_skip=_needs_reader,
    ),
    Incident(
        "upgrade",
        "the cluster was upgraded to a new minor version",
        _upgrade_minor_version,
        is_permanent=True,
        default_downtime=0.0,
        explain_skip=_needs_newer_version,
    ),
    Incident(
        "switchover", "a blue/green deployment switched over", _switch_over_blue_green, is_permanent=True
    ),
    Incident(
        "password",
        "its password was changed, and its connections were closed",
        _rotate_password,
        is_permanent=True,
        lost_ack_injections=EVERY_INJECTION,
        explain_skip=_needs_secret,
    ),
    Incident(
        "token",
        "its token had expired, and its connections were closed",
        _expire_tokens,
        lost_ack_injections=EVEN_INJECTIONS,
        explain_skip=_needs_tokens,
    ),
)
