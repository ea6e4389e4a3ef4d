"""The torture workload: sessions that keep writing and reading through the endpoints during faults.

Writers use the cluster endpoint. One session on each instance endpoint reads for as long as its connection lasts, to
check that rows never disappear. Further sessions reconnect through the reader endpoint for every read, to check that
it never resolves to a stale instance.
"""

from contextlib import closing, nullcontext
from functools import partial
from typing import Any, ClassVar

from aurora_lab.harness.torture.history import History, VisibleRows
from aurora_lab.harness.torture.target import TortureTarget, fetch_all
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe

WRITER_SESSIONS = 3
READER_ENDPOINT_SESSIONS = 2
LARGE_WRITE_EVERY = 20
"""One in this many writes adds `LARGE_WRITE_BYTES` of WAL, to span several flushes and segment boundaries."""
LARGE_WRITE_BYTES = 300_000
WRITE_INTERVAL_SECONDS = 0.002
"""The pause between a session's writes, so that the machine spends its time on faults rather than rows."""
READ_INTERVAL_SECONDS = 0.4
_BOUNDARIES_SQL = """
    SELECT previous, n FROM (
        SELECT n, LAG(n, 1, 0) OVER (ORDER BY n) AS previous, LEAD(n) OVER (ORDER BY n) AS later FROM {table}
    ) AS numbered WHERE n > previous + 1 OR later IS NULL
"""
"""Selects the input of `VisibleRows.from_boundaries`, which is a few rows however large the table is."""


class Workload:
    """Client sessions that write to and read from an existing `table` until `stop` is called."""

    instance_name_query = "SELECT aurora_db_instance_identifier()"
    writer_name_expression = "aurora_db_instance_identifier()"
    """SQL for the name of the server that acknowledges a write."""
    connect_options: ClassVar[dict[str, str]] = {"options": "-c statement_timeout=10s"}

    def __init__(self, target: TortureTarget, table: str) -> None:
        self.history = History()
        self._target = target
        self._table = table
        status = target.status()
        sessions = [(self._write_session, status["endpoint"], WRITE_INTERVAL_SECONDS)] * WRITER_SESSIONS
        for instance in status["instances"]:
            sessions.append((self._instance_read_session, instance["endpoint"], READ_INTERVAL_SECONDS))
        if host := status["reader_endpoint"]:
            sessions += [
                (self._reader_endpoint_session, host, READ_INTERVAL_SECONDS)
            ] * READER_ENDPOINT_SESSIONS
        self._probes = [
            WriteProbe(partial(session, host), interval, errors=target.client_errors)
            for session, host, interval in sessions
        ]

    def stop(self) -> History:
        """Stop the sessions and return their history."""
        self.history.mark_end()
        for probe in self._probes:
            probe.close()
        return self.history

    def _connect(self, host: str) -> Any:
        """Return a context manager for a new connection."""
        self.history.advance_clock()
        return closing(self._target.connect(host, **self.connect_options))

    def _write_session(self, host: str) -> ProbeSession:
        insert = f"""
            INSERT INTO {self._table} (n) VALUES (%s)
            RETURNING {self.writer_name_expression},
                      current_setting('server_version_num') || left(pg_walfile_name(pg_current_wal_lsn()), 8)
        """
        with self._connect(host) as connection:
            while True:
                number, newest_timeline = self.history.begin_write()
                with connection.transaction() if number % LARGE_WRITE_EVERY == 0 else nullcontext():
                    if number % LARGE_WRITE_EVERY == 0:
                        connection.execute(
                            "SELECT pg_logical_emit_message(true, 'bulk', repeat('x', %s))",
                            (LARGE_WRITE_BYTES,),
                        )
                    ((writer, timeline),) = connection.execute(insert, (number,)).fetchall()
                self.history.acknowledge(number, writer, timeline, newest_timeline)
                yield

    def _instance_read_session(self, host: str) -> ProbeSession:
        with self._connect(host) as connection:
            ((server,),) = fetch_all(connection, self.instance_name_query)
            visible = VisibleRows()
            while True:
                visible, _staleness, _missing = self._read_and_record(connection, server, visible)
                yield

    def _reader_endpoint_session(self, host: str) -> ProbeSession:
        with self._connect(host) as connection:
            ((server,),) = fetch_all(connection, self.instance_name_query)
            visible, staleness, _ = self._read_and_record(connection, server, VisibleRows())
            # An instance is allowed to lag while it is unavailable or has only just recovered. So report it as stale
            # only if it is available now and a second read is stale, too.
            if staleness and self._target.is_instance_available(server):
                visible, staleness, missing = self._read_and_record(connection, server, visible)
                if staleness:
                    self.history.record_stale_reader(server, staleness, missing)
            yield

    def _read_and_record(
        self, connection: Any, server: str, previous: VisibleRows
    ) -> tuple[VisibleRows, float, int]:
        """Read the table. Return the visible rows, their staleness in seconds and the number of missing writes."""
        started_at = self.history.advance_clock()
        visible = VisibleRows.from_boundaries(
            fetch_all(connection, _BOUNDARIES_SQL.format(table=self._table))
        )
        return visible, *self.history.record_read(server, started_at, visible, previous)
