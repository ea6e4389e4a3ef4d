"""The source side of an Aurora read replica: the RDS instance's replication slot and WAL position.

The replica cluster streams through a storage server, as a global database's secondary does (`global_plane.py`). The
slot makes the source keep all WAL that the storage server hasn't received.
"""

from functools import partial

from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.global_plane import ReplicationSource
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.upgrade_checks import find_icu_usage

SLOT_NAME = "rds_aurora_replica"
"""An instance has at most one Aurora read replica, so one name is enough."""
QUERY_TIMEOUT_SECONDS = 3.0
_FROM_SLOT_SQL = f"FROM pg_replication_slots WHERE slot_name = '{SLOT_NAME}'"
_CREATE_SLOT_SQL = (
    f"SELECT pg_create_physical_replication_slot('{SLOT_NAME}', true) "
    f"WHERE NOT EXISTS (SELECT {_FROM_SLOT_SQL})"
)
_END_SENDER_SQL = f"SELECT pg_terminate_backend(active_pid, 2000) {_FROM_SLOT_SQL} AND active"
_DROP_SLOT_SQL = f"SELECT pg_drop_replication_slot(slot_name) {_FROM_SLOT_SQL}"
_FLUSH_LSN_SQL = "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"
_RECEIVED_LSN_SQL = """
    SELECT coalesce(max(flush_lsn) - '0/0', 0)::bigint FROM pg_stat_replication WHERE application_name = %s
"""


class RdsSource:
    """The primary server of an RDS instance. All methods raise NotReachableError if it doesn't respond."""

    def __init__(self, plane: PostgreSqlPlane, server_id: str) -> None:
        self._plane = plane
        self._name = server_id.lower()
        self._query = partial(plane.servers.sessions.query, self._name, seconds=QUERY_TIMEOUT_SECONDS)

    def address(self) -> Address:
        """Return the address at which other servers reach the source. It changes in a Multi-AZ failover."""
        return self._plane.servers.require_running(self._name).peer_address

    def describe(self) -> ReplicationSource:
        layout = self._plane.layout
        address = self.address()
        passfile = layout.passfile.read_text(encoding="utf-8")
        return ReplicationSource(address, address, passfile, layout.writer_limits().highest, SLOT_NAME)

    def ensure_slot(self) -> None:
        """Create the slot if it is missing. A standby doesn't inherit it, and the master user may drop it."""
        self._query(_CREATE_SLOT_SQL)

    def drop_slot(self) -> None:
        """Drop the slot if it exists. The WAL sender of a storage server that has just stopped may still hold it."""
        for statement in (_END_SENDER_SQL, _DROP_SLOT_SQL):
            self._query(statement)

    def flushed_lsn(self) -> int:
        """Return the end of the flushed WAL, without writing any."""
        ((lsn,),) = self._query(_FLUSH_LSN_SQL)
        return int(lsn)

    def received_lsn(self, storage_server: str) -> int:
        """Return the LSN that the storage server has confirmed, or 0 if it isn't connected.

        The storage server's own LSN wouldn't do: after a failover of the source, it may be on an abandoned timeline.
        """
        ((lsn,),) = self._query(_RECEIVED_LSN_SQL, storage_server.lower())
        return int(lsn)

    def end_of_wal(self) -> int:
        """Flush the WAL, and return an LSN that is past every acknowledged commit, even an asynchronous one."""
        sql = f"SELECT (({self._plane.servers.end_of_wal_query()})::pg_lsn - '0/0')::bigint"
        ((lsn,),) = self._query(sql)
        return int(lsn)

    def icu_usage(self) -> list[str]:
        """Return a message for each database that uses ICU collations."""
        return find_icu_usage(self._plane.servers, self._name)
