"""How a reader gets its copy of the volume, and follows the writer."""

from __future__ import annotations

import logging
import math
import re
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.dataplane.cluster_servers import Notes
from aurora_lab.emulator.dataplane.mysql import backup
from aurora_lab.emulator.dataplane.mysql.servers import REPLICATION_USER, MySqlServers
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import ServerStartError
from aurora_lab.emulator.runtime.patience import wait_until

FOLLOW_SECONDS = 5.0
"""How long a reader that lacks commits may do nothing before it is copied again."""
STALE_MS = 10_000.0
"""How far behind a reader may be and still serve clients. A long transaction takes it as long as the writer."""
LACKS_MS = 2000.0
"""Who has applied all that it received, and is behind for longer, won't receive the rest."""
_IDLE = "has read all relay log"
Status = dict[str, Any]
ERRORS = ("Last_IO_Errno", "Last_SQL_Errno")

log = logging.getLogger(__name__)


def start_reader(servers: MySqlServers, spec: InstanceSpec, writer: str) -> Notes:
    """Make `spec` a reader that follows the running `writer`. Its data are copied again if it can't go on with them.

    Raises ServerStartError, NotReachableError, ClusterError.
    """
    name = spec.name
    servers.need(writer)
    notes: Notes = ()
    for fresh in (False, True):
        data = servers.layout.data(name)
        if fresh:
            log.info("%s is copied from the writer again", name)
            servers.kill(name)
            servers.discard(data)
        if not data.exists():
            copy_writer(servers, writer, name)
        try:
            if servers.find(name) is None:
                notes = servers.start(spec, reader=True)
            if _follows(servers, name, writer):
                return notes
            servers.need(writer)  # its data are fine if only the writer has gone
        except (ServerStartError, ClusterError):
            if fresh or servers.find(writer) is None:
                raise
    raise NotReachableError(f"{spec.identifier} does not follow its writer.")


def copy_writer(servers: MySqlServers, writer: str, name: str) -> None:
    """Make a reader's data directory, a copy of the running writer's."""
    target, era = servers.layout.data(name), backup.present(servers)
    servers.sweep(*servers.layout.rubbish(target))
    making = servers.layout.new(target)
    servers.clone(writer, making)
    backup.follow(servers, making, era)
    making.rename(target)


def _follows(servers: MySqlServers, name: str, writer: str) -> bool:
    """Have a reader follow the writer; returns when it has all earlier commits. False if its data don't allow that."""
    rows, password, port = servers.sessions.rows, servers.password, servers.need(writer).address[1]
    status = replication(servers, name)
    goes_on = (
        status.get("Source_Port") == port
        and not status["Source_Retry_Count"]
        and status["Replica_IO_Running"] != "No"
        and status["Replica_SQL_Running"] == "Yes"
    )
    era, data = backup.present(servers), servers.layout.data(name)
    if backup.followed(data) != era.number:
        if not _has_all_before(status, backup.followed(data), era):
            log.info("%s lacks log that was reset", name)
            return False
        rows(name, "STOP REPLICA")
        rows(name, "RESET REPLICA")
        rows(name, servers.reset_log)
        backup.follow(servers, data, era)
        goes_on = False
    if not goes_on:
        with suppress(ClusterError):
            rows(name, "STOP REPLICA")
        # A password that is named here would be stored in `mysql.slave_master_info`, which a master user can read.
        source = (
            f"SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, SOURCE_USER = '{REPLICATION_USER}', "
            "SOURCE_PASSWORD = '', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1, SOURCE_RETRY_COUNT = 0, "
            "SOURCE_CONNECT_RETRY = 1, SOURCE_HEARTBEAT_PERIOD = 1"
        )
        rows(name, f"CHANGE REPLICATION SOURCE TO {source}")
        rows(name, "START REPLICA USER = %s PASSWORD = %s", REPLICATION_USER, password)

    ((wanted,),) = rows(writer, "SELECT @@global.gtid_executed")

    def settled() -> bool:
        return _has(servers, name, wanted) or bool(_failure(replication(servers, name)))

    def progress() -> str:
        status = replication(servers, name)
        # One transaction may take minutes: the bytes that InnoDB writes meanwhile are a sign of it.
        written = rows(name, "SHOW GLOBAL STATUS LIKE 'Innodb_data_written'")
        return f"{status.get('Read_Source_Log_Pos')} {status.get('Exec_Source_Log_Pos')} {written}"

    wait_until(settled, FOLLOW_SECONDS, 0.02, progress)
    if _has(servers, name, wanted):
        ((executed,),) = rows(name, "SELECT @@global.gtid_executed")
        return _has(servers, writer, executed)  # otherwise it once followed another log
    status = replication(servers, name)
    log.warning("%s can't follow: %s", name, _failure(status) or status["Replica_SQL_Running_State"])
    return False


def _failure(status: Status, behind_ms: float = math.inf) -> str:
    """What keeps a reader from applying its writer's transactions until somebody helps it; empty if nothing does."""
    for each in ERRORS:
        if status.get(each):
            return str(status[each.replace("Errno", "Error")])
    # On Aurora, too, a reader is restarted if its clients keep it from following.
    locked = re.match("Waiting for .* lock", str(status.get("Replica_SQL_Running_State")))
    return f"a session on it holds a lock ({locked[0]})" if locked and behind_ms > STALE_MS else ""


def _has(servers: MySqlServers, name: str, transactions: str) -> bool:
    ((has,),) = servers.sessions.rows(name, "SELECT GTID_SUBSET(%s, @@global.gtid_executed)", transactions)
    return bool(has)


def _has_all_before(status: Status, followed: int, era: backup.Era) -> bool:
    """Whether a reader has executed the whole log of the era before the present one."""
    reached = (status.get("Relay_Source_Log_File"), status.get("Exec_Source_Log_Pos"))
    return followed == era.number - 1 and reached == era.ended


def replication(servers: MySqlServers, name: str) -> Status:
    """The row of SHOW REPLICA STATUS by column; empty if the server follows none."""
    with servers.sessions.use(name) as connection, connection.cursor() as cursor:
        cursor.execute("SHOW REPLICA STATUS")
        row = cursor.fetchone()
        return dict(zip((column[0] for column in cursor.description or ()), row or (), strict=False))


def why_behind(servers: MySqlServers, name: str, behind_ms: float) -> str:
    """Why a reader that is so far behind doesn't follow its writer; empty if it does."""
    status, data = replication(servers, name), servers.layout.data(name)
    if backup.followed(data) != backup.present(servers).number:
        return "the writer's binary log was reset"
    if status.get("Replica_IO_Running") != "Yes" or status["Replica_SQL_Running"] != "Yes":
        return _failure(status) or "it receives no log"
    if behind_ms > LACKS_MS and _IDLE in str(status["Replica_SQL_Running_State"]):
        return "it lacks commits that it won't receive"
    return _failure(status, behind_ms)
