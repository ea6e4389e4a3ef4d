"""Aurora MySQL under `aurora-lab torture`: its volume has no storage nodes, and its clients use another driver."""

from __future__ import annotations

from contextlib import closing
from typing import Any

import pymysql

from aurora_lab.cli.torture.clients import BULK, BULKY, Clients
from aurora_lab.cli.torture.nemesis import SLOW_REBOOT
from aurora_lab.cli.torture.region import Arena
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import MySqlCluster
from aurora_lab.testing.pulse import Session

DATABASE = "torture"


class MySqlArena(Arena, MySqlCluster):
    """A cluster of MySQL servers."""

    pace = 4.0
    backtrack_window = 259_200
    refusals = (pymysql.Error, OSError, client.RegionError)
    faults = (*["writer"] * 4, "frozen writer", SLOW_REBOOT, "reader", "az", "region", "machine")

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect to an endpoint's own address, with TLS checked. Raises one of `refusals`."""
        patience = {"connect_timeout": 3, "read_timeout": 10, "write_timeout": 10}
        return MySqlCluster.connect(self, host, **{"database": None, **patience, **options})

    def make_table(self, table: str) -> None:
        with self.connect(self.status()["endpoint"]) as connection, connection.cursor() as cursor:
            # The region may lie in memory, and earlier rounds have been judged.
            cursor.execute(f"DROP DATABASE IF EXISTS {DATABASE}")
            cursor.execute(f"CREATE DATABASE {DATABASE}")
            cursor.execute(f"CREATE TABLE {DATABASE}.{table} (n bigint, ballast longtext)")

    def rows(self, endpoint: str, table: str) -> list[int]:
        with self.connect(endpoint) as connection, connection.cursor() as cursor:
            cursor.execute(f"SELECT n FROM {DATABASE}.{table}")
            return [n for (n,) in cursor.fetchall()]


class MySqlClients(Clients):
    """Sessions that write and read through the endpoints."""

    whoami = "SELECT @@aurora_server_id"

    def _connect(self, host: str) -> Any:
        self.history.now()
        return closing(self._arena.connect(host, database=DATABASE))

    def _ask(self, connection: Any, question: str) -> list[tuple[Any, ...]]:
        with connection.cursor() as cursor:
            cursor.execute(question)
            return list(cursor.fetchall())

    def _write(self, host: str) -> Session:
        with self._connect(host) as connection, connection.cursor() as cursor:
            writer, started = _server(cursor)
            while True:
                number, newest = self.history.send()
                ballast = "x" * BULK if number % BULKY == 0 else None
                cursor.execute(f"INSERT INTO {self._table} VALUES (%s, %s)", (number, ballast))
                self.history.acknowledge(number, writer, started, newest)
                yield


def _server(cursor: Any) -> tuple[str, str]:
    """The instance, and when its server started: MySQL's log has no timelines by which writers could be told apart."""
    started = []
    for _ in range(3):  # each is too late by a second at most
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Uptime'")
        uptime = int(cursor.fetchone()[1])
        cursor.execute("SELECT @@aurora_server_id, UNIX_TIMESTAMP()")
        name, now = cursor.fetchone()
        started.append(now - uptime)
    return name, f"{min(started):012}"
