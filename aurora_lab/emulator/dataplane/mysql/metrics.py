"""Measures MySQL servers and their volume.

A server's replication position is the number of transactions that it has executed.
"""

from contextlib import suppress
from functools import partial
from time import time

from aurora_lab.emulator.dataplane.health_check import HEALTH_CHECK_TIMEOUT_SECONDS, LagTracker
from aurora_lab.emulator.dataplane.mysql.readers import diagnose_replication
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.plane import VolumeMonitor
from aurora_lab.emulator.dataplane.types import HealthReadings, Measurement

_NON_CLIENT_USERS = ("rdsadmin", "rdsrepladmin", "event_scheduler", "system user")
_COUNTERS = ("Innodb_buffer_pool_reads", "Innodb_log_writes", "Innodb_os_log_written")
_HEALTH_COUNTERS = ("Uptime", "Innodb_buffer_pool_read_requests", "Innodb_row_lock_current_waits")
_HISTORY_LENGTH_SQL = (
    "SELECT `count` FROM information_schema.innodb_metrics WHERE name = 'trx_rseg_history_len'"
)


def measure_instance(servers: MySqlServers, lag_tracker: LagTracker, name: str, brief: bool) -> Measurement:
    """Return an instance's role, lag and replication state and, unless `brief`, its metrics.

    Raise NotReachableError if the server doesn't respond.
    """
    server = servers.require_running(name)
    query = partial(servers.sessions.query, name, seconds=HEALTH_CHECK_TIMEOUT_SECONDS)
    sampled_at = time()
    ((is_reader, executed_gtids),) = query("SELECT @@global.super_read_only, @@global.gtid_executed")
    position = gtid_position(executed_gtids)
    if not is_reader:
        if lag_tracker.last_sample is not None and position < lag_tracker.last_sample.lsn:
            lag_tracker.reset()  # the binlog was reset, so no reader will reach the earlier positions
        lag_tracker.record_writer_lsn(position, executed_gtids, sampled_at)
    lag_ms = lag_tracker.lag_ms(position) if is_reader else None
    problem = diagnose_replication(servers, name, lag_ms or 0.0) if is_reader else ""
    if brief:
        return Measurement(bool(is_reader), position, lag_ms, 0, 0, stuck=problem)
    memory = server.memory_bytes()
    cpu = server.cpu_seconds()
    ((connections,),) = query(
        "SELECT COUNT(*) FROM information_schema.processlist WHERE user NOT IN (%s, %s, %s, %s)",
        *_NON_CLIENT_USERS,
    )
    counters: dict[str, str] = dict(
        query(
            "SHOW GLOBAL STATUS WHERE Variable_name IN (%s, %s, %s, %s, %s, %s)",
            *_COUNTERS,
            *_HEALTH_COUNTERS,
        )
    )
    pages, writes, bytes_written = (int(counters.get(counter, 0)) for counter in _COUNTERS)
    uptime, page_requests, blocked = (int(counters.get(counter, 0)) for counter in _HEALTH_COUNTERS)
    ((history_length,),) = query(_HISTORY_LENGTH_SQL)
    health = HealthReadings(
        time() - uptime,
        page_requests - pages,
        history_length=int(history_length),
        blocked_transactions=blocked,
    )
    return Measurement(
        bool(is_reader),
        position,
        lag_ms,
        connections,
        memory,
        cpu,
        pages,
        writes,
        bytes_written,
        problem,
        health,
    )


def gtid_position(gtid_set: str) -> int:
    """Sum the highest transaction numbers in a GTID set, such as `uuid:1-9,uuid:1-2`.

    The result serves as the number of executed transactions. Adding up the intervals' lengths wouldn't work, because on
    a reader that was reset, the intervals don't start at 1.
    """
    count = 0
    for entry in gtid_set.replace("\n", "").split(","):
        newest = 0
        for interval in entry.split(":")[1:]:
            if interval[0].isdecimal():
                newest = int(interval.rpartition("-")[2])
            else:  # a tag, whose transactions are numbered separately
                count = count + newest
                newest = 0
        count += newest
    return count


class MySqlVolumeMonitor(VolumeMonitor):
    """Measures the size of an Aurora MySQL cluster's volume."""

    def __init__(self, servers: MySqlServers) -> None:
        super().__init__()
        self._servers = servers

    def measure_size(self) -> None:
        used = 0
        for file in self._servers.layout.seed.rglob("*.ibd"):
            with suppress(OSError):  # the table is being dropped
                used += file.stat().st_blocks * 512
        self._used_bytes = used
