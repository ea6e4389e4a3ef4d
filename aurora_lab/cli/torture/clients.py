"""The clients of `aurora-lab torture`: sessions that write and read through the endpoints, whatever happens.

Writers use the cluster endpoint. A session on each instance's own endpoint reads as long as its connection holds, so
rows must not disappear there. Others open a new connection through the reader endpoint each time: whatever instance
that leads to must not be stale.
"""

from __future__ import annotations

from contextlib import closing, nullcontext
from functools import partial
from typing import Any

from psycopg import sql

from aurora_lab.cli.torture.history import History, Sight
from aurora_lab.cli.torture.region import Arena
from aurora_lab.testing.pulse import Pulse, Session

WRITERS, VISITORS = 3, 2
BULKY = 20
"""One in this many writes has BULK more bytes of log: longer than one flush, and across the ends of segments."""
BULK = 300_000
PACE_SECONDS = 0.002
"""Between a session's writes, so that the machine is busy with faults, not with rows."""
LOOK_SECONDS = 0.4
_ENDS = """
    SELECT previous, n FROM (
        SELECT n, LAG(n, 1, 0) OVER (ORDER BY n) AS previous, LEAD(n) OVER (ORDER BY n) AS later FROM {table}
    ) AS numbered WHERE n > previous + 1 OR later IS NULL
"""
"""What `Sight.of` needs: a few rows, however long the table is."""


class Clients:
    """Sessions that run until `stop`. `table` must exist."""

    whoami = "SELECT aurora_db_instance_identifier()"
    server = "aurora_db_instance_identifier()"
    """SQL for the name of the server that acknowledges a write."""

    def __init__(self, arena: Arena, table: str) -> None:
        self.history = History()
        self._arena = arena
        self._table = table
        shown = arena.status()
        work = [
            *[(self._write, shown["endpoint"], PACE_SECONDS)] * WRITERS,
            *[(self._read, item["endpoint"], LOOK_SECONDS) for item in shown["instances"]],
            *[(self._visit, shown["reader_endpoint"], LOOK_SECONDS)]
            * (VISITORS if shown["reader_endpoint"] else 0),
        ]
        self._pulses = [
            Pulse(partial(session, host), pace, errors=arena.refusals) for session, host, pace in work
        ]

    def stop(self) -> History:
        """End the sessions; returns their history."""
        self.history.end()
        for pulse in self._pulses:
            pulse.close()
        return self.history

    def _connect(self, host: str) -> Any:
        """A new connection, which the caller closes."""
        self.history.now()
        return closing(self._arena.connect(host, options="-c statement_timeout=10s"))

    def _ask(self, connection: Any, question: str) -> list[tuple[Any, ...]]:
        found: list[tuple[Any, ...]] = connection.execute(question).fetchall()
        return found

    def _write(self, host: str) -> Session:
        insert = sql.SQL("""
            INSERT INTO {} (n) VALUES (%s)
            RETURNING {},
                      current_setting('server_version_num') || left(pg_walfile_name(pg_current_wal_lsn()), 8)
        """).format(sql.Identifier(self._table), sql.SQL(self.server))
        with self._connect(host) as connection:
            while True:
                number, newest = self.history.send()
                with connection.transaction() if number % BULKY == 0 else nullcontext():
                    if number % BULKY == 0:
                        connection.execute(
                            "SELECT pg_logical_emit_message(true, 'bulk', repeat('x', %s))", (BULK,)
                        )
                    ((writer, timeline),) = connection.execute(insert, (number,)).fetchall()
                self.history.acknowledge(number, writer, timeline, newest)
                yield

    def _read(self, host: str) -> Session:
        with self._connect(host) as connection:
            ((server,),) = self._ask(connection, self.whoami)
            seen = Sight()
            while True:
                seen, _late, _lacks = self._look(connection, server, seen)
                yield

    def _visit(self, host: str) -> Session:
        with self._connect(host) as connection:
            ((server,),) = self._ask(connection, self.whoami)
            seen, late, _ = self._look(connection, server, Sight())
            # One that isn't available any more, or only now, may be behind.
            if late and self._arena.available(server):
                seen, late, lacks = self._look(connection, server, seen)
                if late:
                    self.history.blame(server, late, lacks)
            yield

    def _look(self, connection: Any, server: str, before: Sight) -> tuple[Sight, float, int]:
        """Read the table; also returns by how many seconds the answer is too old, and how many writes it lacks."""
        asked = self.history.now()
        seen = Sight.of(self._ask(connection, _ENDS.format(table=self._table)))
        return seen, *self.history.show(server, asked, seen, before)
