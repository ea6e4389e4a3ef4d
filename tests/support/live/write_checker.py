"""A client that writes during a fault, and then checks the rows with the torture test's `History` class."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

import psycopg

from aurora_lab.harness.torture.history import History
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe
from support.live.region import LocalRegion, eventually

# AssertionError is raised when the region isn't running, so that its address is unknown.
RETRYABLE_ERRORS = (AssertionError, OSError, psycopg.Error)


class WriteChecker:
    """Inserts rows continuously, and reconnects after errors."""

    def __init__(self, region: LocalRegion, host: str, table: str = "referee") -> None:
        self.history = History()
        self.session_count = 0
        """The number of connections opened. It is more than one if a connection was lost."""
        self._region, self._host, self._table = region, host, table

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Write in the background until the block ends. The block starts after the first commits."""
        self._region.query(self._host, f"CREATE TABLE IF NOT EXISTS {self._table} (n int PRIMARY KEY)")
        with closing(
            WriteProbe(self._write_session, interval=0.001, reconnect_delay=0.02, errors=RETRYABLE_ERRORS)
        ):
            self.wait_for_commits()
            yield

    def wait_for_commits(self) -> None:
        """Wait until more commits are acknowledged."""
        before = len(self.history.acknowledged)
        eventually(lambda: len(self.history.acknowledged) > before + 20, "commits are acknowledged")

    def find_violations(self) -> list[str]:
        """Return the problems with the table's rows, such as acknowledged rows that are missing."""
        before = self.history.current_point()  # The writer may still be running.
        rows = self._region.query_with_retry(self._host, f"SELECT n FROM {self._table}")
        after = self.history.current_point()
        return self.history.find_restore_violations([int(str(n)) for (n,) in rows], before, after)

    def _write_session(self) -> ProbeSession:
        with closing(self._region.connect(self._host, connect_timeout=2)) as connection:
            self.session_count += 1
            while True:
                number, newest = self.history.begin_write()
                connection.execute(f"INSERT INTO {self._table} VALUES (%s)".encode(), (number,))
                self.history.acknowledge(number, "", "", newest)
                yield
