"""The errors and value types that the control plane and the data plane share."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path


class ClusterError(Exception):
    """A data plane operation failed. The message is one sentence."""


class VersionMismatchError(ClusterError):
    """A data directory's major version differs from that of the runtime's PostgreSQL."""


class NotReachableError(ClusterError):
    """An instance does not answer: it is stopped, dead, frozen or still starting."""


def not_responding_error(name: str, cause: str) -> NotReachableError:
    return NotReachableError(f"The server for {name} is not responding ({cause}).")


class NotTheWriterError(ClusterError):
    """The instance can't start as the writer, because another instance is the writer and commits would be lost."""


class ParameterError(ClusterError):
    """The server doesn't accept a parameter's value. Nothing was changed."""


@dataclass(frozen=True, slots=True)
class InstanceSpec:
    """The desired state of one instance."""

    identifier: str
    """The DB instance identifier, which `aurora_db_instance_identifier()` returns. May change."""
    resource_id: str
    """`db-ABC…`. In lower case, it names the instance's folder and server. Never changes."""
    port: int
    """The loopback port of its server."""
    parameters: Mapping[str, str] = field(default_factory=dict)
    """The instance's effective parameters. Names that PostgreSQL does not know are left out."""

    @property
    def name(self) -> str:
        """The resource id in lower case: folder, server name and `application_name`."""
        return self.resource_id.lower()


@dataclass(frozen=True, slots=True)
class MasterUser:
    """The master user of a cluster: a login that is not a superuser, as on Aurora."""

    username: str
    password: str = field(repr=False)
    uses_iam: bool = False
    """Whether it signs in with IAM auth tokens, and therefore doesn't get the password."""


@dataclass(frozen=True, slots=True)
class RestoreSource:
    """The image that a volume is restored from, and the recovery target."""

    image: Path
    """The folder of the image (see `images.py`)."""
    until: float | None = None
    """The recovery target, in seconds since the epoch; None for everything in the image."""
    clone: bool = False
    """Whether the new volume is a clone, whose size counts only the pages that differ from its source."""


@dataclass(frozen=True, slots=True)
class HealthReadings:
    """The inputs of the metrics of memory, storage and vacuum. A field is None if the server has no such value."""

    started_at: float
    """The server's start, in seconds since the epoch."""
    cache_hits: int
    """Pages that were found in the buffer cache."""
    transaction_id_age: int | None = None
    slot_lag_bytes: int | None = None
    wal_bytes: int | None = None
    temp_file_bytes: int | None = None
    data_bytes: int | None = None
    history_length: int | None = None
    """InnoDB's committed transactions whose undo logs aren't purged yet."""
    blocked_transactions: int | None = None


@dataclass(frozen=True, slots=True)
class Measurement:
    """The state and counters that an instance's server reports."""

    in_recovery: bool
    """True on a reader."""
    lsn: int
    """The LSN up to which the writer has written, or a reader has replayed."""
    lag_ms: float | None
    """The time since the writer was seen to pass this reader's LSN; 0 if caught up, and None on the writer."""
    connections: int
    """The number of client connections, excluding the region's own."""
    memory: int
    """Bytes of memory that its processes use (proportional set size)."""
    cpu_seconds: float = 0.0
    """CPU time that its processes have used since it started."""
    pages_read: int = 0
    """Pages of 8 KB that were read from outside its buffer cache, in the learner's databases."""
    log_writes: int = 0
    """The number of writes to the WAL or, on MySQL, to the redo log."""
    log_bytes: int = 0
    """Bytes of WAL, including full-page images, or of MySQL's redo log.

    `pages_read`, `log_writes` and `log_bytes` are reset by a crash, but not by a clean restart.
    """
    stuck: str = ""
    """The result of the health check: why a reader isn't replicating right now, or empty if it is."""
    health: HealthReadings | None = None
    """Only a full measurement has them."""
    apply_delay_ms: float = 0.0
    """The time by which a reader delays each commit."""
    cpu_bound_queries: int = 0
    """The clients' queries that have run for 0.2 s or more, and wait for nothing but a CPU. Always 0 on MySQL."""

    @property
    def replica_lag_ms(self) -> float | None:
        """The lag that a reader's clients see. `lag_ms` underestimates a delay shorter than the sampling interval."""
        return None if self.lag_ms is None else max(self.lag_ms, self.apply_delay_ms)

    @property
    def is_idle(self) -> bool:
        """Whether the instance has no clients and no WAL left to replay."""
        return not (self.connections or self.lag_ms or self.stuck)


@dataclass(frozen=True, slots=True)
class TopologyRow:
    """One instance in `topology.json`, which `aurora_replica_status()` reads on every instance."""

    server_id: str
    """The DB instance identifier."""
    resource_id: str
    role: str
    """`writer` or `reader`."""
    session_id: str = ""
    """A fixed UUID, by default derived from the resource id. The writer's row shows MASTER_SESSION_ID."""
    lag_ms: float | None = None
    """The last measured lag. It is published because other instances can't measure it themselves."""
