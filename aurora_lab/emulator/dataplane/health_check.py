"""The readers' health check, replica lag, and the metrics of PostgreSQL instances.

A reader passes the health check while it streams WAL. Its lag is the time since the writer was at the reader's
current LSN, or the time by which it delays each commit, whichever is longer.
"""

from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field, replace
from time import monotonic, time

from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import ClusterError, HealthReadings, Measurement

_MAX_LSN_SAMPLES = 600
HEALTH_CHECK_TIMEOUT_SECONDS = 1.0
"""The query timeout on an open connection. Connecting may take up to two more seconds."""
_HEALTH_CHECK_SQL = """
    SELECT reader,
           (CASE WHEN reader THEN coalesce(pg_last_wal_replay_lsn(), '0/0') ELSE pg_current_wal_flush_lsn() END
            - '0/0')::bigint,
           CASE WHEN NOT reader THEN (
               SELECT string_agg(concat_ws(' ', application_name, state, flush_lsn), ', ' ORDER BY pid)
               FROM pg_stat_replication WHERE usename = 'rdsrepladmin'
           ) END,
           reader AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
           1000 * extract(epoch FROM current_setting('recovery_min_apply_delay')::interval)::float8
    FROM (SELECT pg_is_in_recovery() AS reader) AS r
"""
_METRICS_SQL = """
    SELECT (SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND usename <> 'rdsadmin'),
           (SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND usename <> 'rdsadmin' AND state = 'active'
              AND wait_event IS NULL AND query_start < clock_timestamp() - interval '0.2 s'),
           (SELECT coalesce(sum(blks_read), 0)::bigint FROM pg_stat_database WHERE datname <> 'rdsadmin'),
           {writes}, wal_bytes::bigint
    FROM pg_stat_wal
"""
_HEALTH_READINGS_SQL = """
    SELECT extract(epoch FROM pg_postmaster_start_time())::float8,
           (SELECT coalesce(sum(blks_hit), 0)::bigint FROM pg_stat_database WHERE datname <> 'rdsadmin'),
           (SELECT max(age(datfrozenxid)) FROM pg_database),
           CASE WHEN NOT pg_is_in_recovery() THEN (
               SELECT max(pg_current_wal_lsn() - coalesce(confirmed_flush_lsn, restart_lsn))::bigint
               FROM pg_replication_slots WHERE slot_type = 'logical' OR (is_rds AND slot_name <> 'rds_backup')
           ) END,
           CASE WHEN is_rds OR current_setting('wal_level') = 'logical' THEN (
               SELECT sum(size)::bigint FROM pg_ls_waldir()
           ) END,
           (SELECT coalesce(sum(size), 0)::bigint FROM pg_ls_tmpdir()),
           CASE WHEN is_rds THEN (SELECT sum(pg_database_size(oid))::bigint FROM pg_database) END
    FROM (SELECT current_setting('fsync')::bool AS is_rds) AS r
"""
"""The fields of `HealthReadings`. Only an RDS instance uses fsync. The lab's own replication slots don't count."""
_WAL_WRITES_SQL = "wal_write"
_WAL_WRITES_SINCE_18_SQL = "(SELECT coalesce(sum(writes), 0)::bigint FROM pg_stat_io WHERE object = 'wal')"


@dataclass(frozen=True, slots=True)
class WalSample:
    """The writer's WAL position at one time. If two samples are equal, nothing was written between them."""

    lsn: int
    replication_states: str
    """The name, state and flushed LSN of each server that streams from the writer."""
    measured_at: float = field(compare=False)
    """The time of the measurement, in seconds since the epoch."""


class LagTracker:
    """Records when the writer reached each LSN, to compute replica lag. Thread-safe."""

    def __init__(self) -> None:
        self._lsn_history: deque[tuple[float, int]] = deque(maxlen=_MAX_LSN_SAMPLES)
        self.last_sample: WalSample | None = None
        self.idle_measurements: dict[str, tuple[object, Measurement]] = {}
        """Each idle instance's last measurement, with the activity marker that was read just before it."""

    def record_writer_lsn(self, lsn: int, replication_states: str = "", measured_at: float = 0.0) -> None:
        self._lsn_history.append((monotonic(), lsn))
        self.last_sample = WalSample(lsn, replication_states, measured_at)

    def lag_ms(self, lsn: int) -> float:
        """Return the milliseconds since the writer was first seen beyond `lsn`, or 0 if it never was."""
        for seen_at, writer_lsn in list(self._lsn_history):
            if writer_lsn > lsn:
                return (monotonic() - seen_at) * 1000
        return 0.0

    def reset(self) -> None:
        """Clear the history, after the writer has changed."""
        self._lsn_history.clear()
        self.last_sample = None


def run_health_check(
    servers: PostgreSqlServers, lag_tracker: LagTracker, name: str, brief: bool
) -> Measurement:
    """Return an instance's role, lag and replication state and, unless `brief`, its metrics.

    Raise NotReachableError.
    """
    server = servers.require_running(name)
    lag_tracker.idle_measurements.pop(name, None)
    measured_at = time()
    ((is_reader, lsn, replication_states, is_disconnected, delay_ms),) = servers.sessions.query(
        name, _HEALTH_CHECK_SQL, seconds=HEALTH_CHECK_TIMEOUT_SECONDS
    )
    if not is_reader:
        lag_tracker.record_writer_lsn(lsn, replication_states or "", measured_at)
    lag_ms = lag_tracker.lag_ms(lsn) if is_reader else None
    replication_error = "it receives no WAL" if is_disconnected else ""
    if brief:
        return Measurement(is_reader, lsn, lag_ms, 0, 0, stuck=replication_error, apply_delay_ms=delay_ms)
    # Read the memory first, because the queries below increase it.
    memory = server.memory_bytes()
    cpu = server.cpu_seconds()
    writes_sql = _WAL_WRITES_SQL if servers.template.metadata().major < 18 else _WAL_WRITES_SINCE_18_SQL
    ((connections, cpu_bound_queries, pages, wal_writes, wal_bytes),) = servers.sessions.query(
        name, _METRICS_SQL.format(writes=writes_sql), seconds=HEALTH_CHECK_TIMEOUT_SECONDS
    )
    health = None
    # A slow disk must leave a gap in these metrics, and not fail the health check.
    with suppress(ClusterError):
        health = HealthReadings(
            *servers.sessions.query(name, _HEALTH_READINGS_SQL, seconds=HEALTH_CHECK_TIMEOUT_SECONDS)[0]
        )
    return Measurement(
        is_reader,
        lsn,
        lag_ms,
        connections,
        memory,
        cpu,
        pages,
        wal_writes,
        wal_bytes,
        replication_error,
        health,
        delay_ms,
        cpu_bound_queries,
    )


def run_idle_health_check(servers: PostgreSqlServers, lag_tracker: LagTracker, name: str) -> Measurement:
    """Run the health check, or reuse the last result if the server has been inactive since.

    Reusing the result saves the server the 20 ms that a new session takes.
    """
    server = servers.require_running(name)
    measured_at = time()
    marker = server.activity_marker()
    sample = lag_tracker.last_sample
    previous_marker, measurement = lag_tracker.idle_measurements.get(name, (None, None))
    if measurement is None or marker is None or marker != previous_marker or sample is None:
        measurement = run_health_check(servers, lag_tracker, name, brief=False)
        if measurement.is_idle:
            lag_tracker.idle_measurements[name] = (marker, measurement)
        return measurement
    if not measurement.in_recovery:
        lag_tracker.last_sample = replace(sample, measured_at=measured_at)
    return replace(measurement, cpu_seconds=server.cpu_seconds())
