"""A client that writes while something happens to its database. What must be there then, torture's record says."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

import psycopg

from aurora_lab.cli.torture.history import History
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe
from support.local_region import LocalRegion, eventually

# Without a region there is nobody to ask for its address.
REFUSALS = (AssertionError, OSError, psycopg.Error)


class Referee:
    """Writes one row after the other, whatever happens."""

    def __init__(self, region: LocalRegion, host: str, table: str = "referee") -> None:
        self.history = History()
        self.sessions = 0
        """More than one, if a connection was lost."""
        self._region, self._host, self._table = region, host, table

    @contextmanager
    def at_work(self) -> Iterator[None]:
        """Until the block ends; it begins when some rows are there."""
        self._region.ask(self._host, f"CREATE TABLE IF NOT EXISTS {self._table} (n int PRIMARY KEY)")
        with closing(WriteProbe(self._write, interval=0.001, reconnect_delay=0.02, errors=REFUSALS)):
            self.goes_on()
            yield

    def goes_on(self) -> None:
        """Wait until more is acknowledged."""
        before = len(self.history.acknowledged)
        eventually(lambda: len(self.history.acknowledged) > before + 20, "commits are acknowledged")

    def wrong(self) -> list[str]:
        """What is wrong with the rows, such as acknowledged ones that are missing."""
        rows = self._region.eventually_ask(self._host, f"SELECT n FROM {self._table}")
        now = self.history.current_point()
        return self.history.find_restore_violations([int(str(n)) for (n,) in rows], now, now)

    def _write(self) -> ProbeSession:
        with closing(self._region.connect(self._host, connect_timeout=2)) as connection:
            self.sessions += 1
            while True:
                number, newest = self.history.begin_write()
                connection.execute(f"INSERT INTO {self._table} VALUES (%s)".encode(), (number,))
                self.history.acknowledge(number, "", "", newest)
                yield
