"""The torture target and workload for Aurora MySQL, which has no storage nodes and needs another driver."""

from typing import Any, ClassVar

import pymysql

from aurora_lab.emulator.client import client
from aurora_lab.harness.torture.clients import LARGE_WRITE_BYTES, LARGE_WRITE_EVERY, Workload
from aurora_lab.harness.torture.nemesis import SLOW_REBOOT
from aurora_lab.harness.torture.target import TortureTarget
from aurora_lab.testing.cluster import MySqlCluster
from aurora_lab.testing.write_probe import ProbeSession

DATABASE = "torture"


class MySqlTarget(TortureTarget, MySqlCluster):
    """An Aurora MySQL cluster."""

    recovery_factor = 4.0
    table_prefix = f"{DATABASE}."
    backtrack_window = 259_200
    client_errors = (pymysql.Error, OSError, client.RegionError)
    fault_kinds = (*["writer"] * 4, "frozen writer", SLOW_REBOOT, "reader", "az", "region", "machine")

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect to the endpoint's address, verifying TLS. May raise one of `client_errors`."""
        timeouts = {"connect_timeout": 3, "read_timeout": 10, "write_timeout": 10}
        return MySqlCluster.connect(self, host, **{"database": None, **timeouts, **options})

    def create_table(self, table: str) -> None:
        with self.connect(self.status()["endpoint"]) as connection, connection.cursor() as cursor:
            # Free the space of earlier rounds, which have been checked. The region may be in memory.
            cursor.execute(f"DROP DATABASE IF EXISTS {DATABASE}")
            cursor.execute(f"CREATE DATABASE {DATABASE}")
            cursor.execute(f"CREATE TABLE {DATABASE}.{table} (n bigint, ballast longtext)")


class MySqlWorkload(Workload):
    instance_name_query = "SELECT @@aurora_server_id"
    connect_options: ClassVar[dict[str, str]] = {"database": DATABASE}

    def _write_session(self, host: str) -> ProbeSession:
        with self._connect(host) as connection, connection.cursor() as cursor:
            writer, started = _identify_server(cursor)
            while True:
                number, newest_timeline = self.history.begin_write()
                padding = "x" * LARGE_WRITE_BYTES if number % LARGE_WRITE_EVERY == 0 else None
                cursor.execute(f"INSERT INTO {self._table} VALUES (%s, %s)", (number, padding))
                self.history.acknowledge(number, writer, started, newest_timeline)
                yield


def _identify_server(cursor: Any) -> tuple[str, str]:
    """Return the instance's name and its server's start time. MySQL has no WAL timelines, so the history uses the start
    time as the timeline.
    """
    start_times = []
    for _ in range(3):  # each estimate is at most a second late
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Uptime'")
        uptime = int(cursor.fetchone()[1])
        cursor.execute("SELECT @@aurora_server_id, UNIX_TIMESTAMP()")
        name, now = cursor.fetchone()
        start_times.append(now - uptime)
    return name, f"{min(start_times):012}"
