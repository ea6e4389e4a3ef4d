"""Clones MySQL readers from the writer, starts their replication, and checks its health."""

import logging
import math
import re
from contextlib import suppress
from typing import Any

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.mysql import binlog_generations
from aurora_lab.emulator.dataplane.mysql.servers import REPLICATION_USER, MySqlServers
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import ServerStartError

CATCH_UP_STALL_SECONDS = 5.0
"""A lagging reader that makes no progress for this long is cloned again."""
MAX_SERVING_LAG_MS = 10_000.0
"""The maximum lag at which a reader serves clients.

It is generous because a long transaction takes as long to apply on a reader as it took on the writer.
"""
MAX_IDLE_LAG_MS = 2000.0
"""A reader that has applied its whole relay log but lags by more than this will never get the missing commits."""
_RELAY_LOG_DONE = "has read all relay log"
ReplicaStatus = dict[str, Any]
ERROR_COLUMNS = ("Last_IO_Errno", "Last_SQL_Errno")

log = logging.getLogger(__name__)


def start_reader(servers: MySqlServers, spec: InstanceSpec, writer: str) -> EventMessages:
    """Start `spec` as a replica of the running `writer`, and clone it again if its data is unusable.

    Raise ServerStartError, NotReachableError or ClusterError.
    """
    name = spec.name
    servers.require_running(writer)
    messages: EventMessages = ()
    for reclone in (False, True):
        data = servers.layout.data_dir(name)
        if reclone:
            log.info("cloning %s from the writer again", name)
            servers.kill_and_remove_data(name)
        if not data.exists():
            clone_reader_data(servers, writer, name)
        try:
            if servers.find(name) is None:
                messages = servers.start(spec, reader=True)
            if _replicate_and_catch_up(servers, name, writer):
                return messages
            servers.require_running(writer)  # if the writer is down, the reader's data isn't at fault
        except ServerStartError, ClusterError:
            if reclone or servers.find(writer) is None:
                raise
    raise NotReachableError(f"{spec.identifier} can't replicate from its writer.")


def clone_reader_data(servers: MySqlServers, writer: str, name: str) -> None:
    """Create the data directory of reader `name` by cloning the running writer."""
    target = servers.layout.data_dir(name)
    generation = binlog_generations.current_generation(servers)
    temp_dir = servers.begin_attempt(target)
    servers.clone_writer(writer, temp_dir)
    binlog_generations.write_reader_generation(servers, temp_dir, generation)
    temp_dir.rename(target)


def _replicate_and_catch_up(servers: MySqlServers, name: str, writer: str) -> bool:
    """Make a reader replicate from the writer, and wait until it has all earlier commits.

    Return False if the reader can't catch up from its current data.
    """
    query = servers.sessions.query
    password = servers.password
    port = servers.require_running(writer).address[1]
    status = read_replica_status(servers, name)
    is_replicating = (
        status.get("Source_Port") == port
        and not status["Source_Retry_Count"]
        and status["Replica_IO_Running"] != "No"
        and status["Replica_SQL_Running"] == "Yes"
    )
    generation = binlog_generations.current_generation(servers)
    data = servers.layout.data_dir(name)
    if binlog_generations.read_reader_generation(data) != generation.number:
        if not _has_applied_previous_generation(
            status, binlog_generations.read_reader_generation(data), generation
        ):
            log.info("%s is missing transactions from before the binlog was reset", name)
            return False
        query(name, "STOP REPLICA")
        query(name, "RESET REPLICA")
        query(name, servers.reset_binlog_sql)
        binlog_generations.write_reader_generation(servers, data, generation)
        is_replicating = False
    if not is_replicating:
        with suppress(ClusterError):
            query(name, "STOP REPLICA")
        # A password in this statement would be stored in `mysql.slave_master_info`, which a master user can read.
        source = (
            f"SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, SOURCE_USER = '{REPLICATION_USER}', "
            "SOURCE_PASSWORD = '', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1, SOURCE_RETRY_COUNT = 0, "
            "SOURCE_CONNECT_RETRY = 1, SOURCE_HEARTBEAT_PERIOD = 1"
        )
        query(name, f"CHANGE REPLICATION SOURCE TO {source}")
        query(name, "START REPLICA USER = %s PASSWORD = %s", REPLICATION_USER, password)

    ((writer_gtids,),) = query(writer, "SELECT @@global.gtid_executed")

    def is_caught_up_or_failed() -> bool:
        return _has_executed(servers, name, writer_gtids) or bool(
            _replication_error(read_replica_status(servers, name))
        )

    def progress() -> str:
        status = read_replica_status(servers, name)
        # One transaction may take minutes, so InnoDB's writes count as progress.
        written = query(name, "SHOW GLOBAL STATUS LIKE 'Innodb_data_written'")
        return f"{status.get('Read_Source_Log_Pos')} {status.get('Exec_Source_Log_Pos')} {written}"

    wait_until(is_caught_up_or_failed, CATCH_UP_STALL_SECONDS, 0.02, progress)
    if _has_executed(servers, name, writer_gtids):
        ((executed,),) = query(name, "SELECT @@global.gtid_executed")
        # False if the reader has transactions that this writer never executed.
        return _has_executed(servers, writer, executed)
    status = read_replica_status(servers, name)
    log.warning(
        "%s can't replicate: %s", name, _replication_error(status) or status["Replica_SQL_Running_State"]
    )
    return False


def _replication_error(status: ReplicaStatus, lag_ms: float = math.inf) -> str:
    """Return the error or lock that blocks replication until someone intervenes, or an empty string."""
    for column in ERROR_COLUMNS:
        if status.get(column):
            return str(status[column.replace("Errno", "Error")])
    # Aurora also restarts a reader whose clients block replication.
    locked = re.match("Waiting for .* lock", str(status.get("Replica_SQL_Running_State")))
    return (
        f"a client session holds a lock that blocks replication ({locked[0]})"
        if locked and lag_ms > MAX_SERVING_LAG_MS
        else ""
    )


def _has_executed(servers: MySqlServers, name: str, gtid_set: str) -> bool:
    return bool(
        servers.sessions.query_value(name, "SELECT GTID_SUBSET(%s, @@global.gtid_executed)", gtid_set)
    )


def _has_applied_previous_generation(
    status: ReplicaStatus, reader_generation: int, generation: binlog_generations.BinlogGeneration
) -> bool:
    reached = (status.get("Relay_Source_Log_File"), status.get("Exec_Source_Log_Pos"))
    return reader_generation == generation.number - 1 and reached == generation.ended


def read_replica_status(servers: MySqlServers, name: str) -> ReplicaStatus:
    """Return the row of SHOW REPLICA STATUS by column. It is empty if the server isn't a replica."""
    with servers.sessions.cached_cursor(name) as cursor:
        cursor.execute("SHOW REPLICA STATUS")
        row = cursor.fetchone()
        return dict(zip((column[0] for column in cursor.description or ()), row or (), strict=False))


def diagnose_replication(servers: MySqlServers, name: str, lag_ms: float) -> str:
    """Return why a reader with this lag isn't replicating, or an empty string if it is healthy."""
    status = read_replica_status(servers, name)
    data = servers.layout.data_dir(name)
    if (
        binlog_generations.read_reader_generation(data)
        != binlog_generations.current_generation(servers).number
    ):
        return "the writer's binary log was reset"
    if status.get("Replica_IO_Running") != "Yes" or status["Replica_SQL_Running"] != "Yes":
        return _replication_error(status) or "it isn't receiving the binlog"
    if lag_ms > MAX_IDLE_LAG_MS and _RELAY_LOG_DONE in str(status["Replica_SQL_Running_State"]):
        return "it is missing commits that the writer won't send"
    return _replication_error(status, lag_ms)
