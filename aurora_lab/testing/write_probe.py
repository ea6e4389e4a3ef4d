"""Clients that write continuously, reconnect after errors and measure the database's downtime."""

import select
import threading
import time
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from itertools import pairwise
from typing import Any

import psycopg
from psycopg import pq
from psycopg.pq.abc import PGconn

from aurora_lab.common.timeouts import StallTimeout

HEARTBEAT_SQL = b"SELECT lab_drill_beat()"
PROBE_INTERVAL_SECONDS = 0.05
PROBE_TIMEOUT_SECONDS = 0.4
"""The timeout for one heartbeat or connection attempt, on an idle machine."""
JOIN_TIMEOUT_SECONDS = 60.0

ProbeSession = Generator[Any]
"""A generator that connects, and then yields after each successful statement."""


def longest_gap(timestamps: Iterable[float]) -> float:
    """Return the longest interval between consecutive timestamps."""
    return max((later - earlier for earlier, later in pairwise(timestamps)), default=0.0)


class WriteProbe:
    """Runs one session after another in a background thread, until `close` is called.

    Like a well-behaved program, it reconnects to the same host name after each error.
    """

    def __init__(
        self,
        open_session: Callable[[], ProbeSession],
        interval: float = PROBE_INTERVAL_SECONDS,
        reconnect_delay: float = PROBE_INTERVAL_SECONDS,
        errors: tuple[type[Exception], ...] = (OSError, psycopg.Error),
    ) -> None:
        """Start probing. The delays are in seconds. An exception in `errors` ends only the current session."""
        self._open_session = open_session
        self._interval = interval
        self._reconnect_delay = reconnect_delay
        self._errors = errors
        self._stop = threading.Event()
        self.success_times: list[float] = []
        """The Unix time of each successful statement."""
        self.is_up = False
        """Whether the database is responding."""
        self.up_since = 0.0
        """The Unix time of the first success after the latest outage."""
        self._thread = threading.Thread(target=self._run, name="aurora-lab-pulse", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._stop.set()
        self._thread.join(JOIN_TIMEOUT_SECONDS)

    @property
    def last_success(self) -> float:
        """The Unix time of the latest success, or 0 if there is none."""
        return self.success_times[-1] if self.success_times else 0.0

    def longest_downtime(self, begin: float, end: float) -> float:
        """Return the longest time without a success between two Unix times, in seconds."""
        return longest_gap([begin, *(at for at in list(self.success_times) if begin < at < end), end])

    def _run(self) -> None:
        while not self._stop.wait(self._reconnect_delay):
            with suppress(*self._errors), closing(self._open_session()) as session:
                for _ in session:
                    self.success_times.append(time.time())
                    if not self.is_up:
                        self.up_since = self.last_success
                    self.is_up = True
                    if self._stop.wait(self._interval):
                        return
            self.is_up = False


class DrillProbe(WriteProbe):
    """The drill's probe, which has short timeouts and also tracks the writes of the program under test."""

    last_program_write = 0.0
    """The Unix time of the program's latest write."""


class PostgreSqlProbe(DrillProbe):
    """A drill probe whose heartbeat is a write that also returns the time of the program's latest write."""

    def __init__(self, conninfo: Callable[[], str]) -> None:
        """`conninfo` is called for each connection, because an auth token expires."""
        self._conninfo = conninfo
        super().__init__(self._heartbeat_session)

    def _heartbeat_session(self) -> ProbeSession:
        with _connect(self._conninfo()) as connection:
            while True:
                self.last_program_write = max(
                    self.last_program_write, float(_fetch_value(connection, HEARTBEAT_SQL) or 0)
                )
                yield


@contextmanager
def _connect(conninfo: str) -> Iterator[PGconn]:
    """Yield a libpq connection. Raise TimeoutError if connecting takes too long, or psycopg.Error if it fails."""
    connection = pq.PGconn.connect_start(conninfo.encode())
    timeout = StallTimeout(PROBE_TIMEOUT_SECONDS)
    try:
        while (state := connection.connect_poll()) != pq.PollingStatus.OK:
            if state == pq.PollingStatus.FAILED:
                raise psycopg.OperationalError(connection.get_error_message())
            _wait_for_socket(connection, timeout, writing=state == pq.PollingStatus.WRITING)
        yield connection
    finally:
        connection.finish()


def _fetch_value(connection: PGconn, statement: bytes) -> str:
    """Return a statement's only value. Raise TimeoutError if it takes too long, or psycopg.Error if it fails."""
    timeout = StallTimeout(PROBE_TIMEOUT_SECONDS)
    value = ""
    connection.send_query(statement)
    while True:
        while connection.is_busy():
            _wait_for_socket(connection, timeout)
            connection.consume_input()
        result = connection.get_result()
        if result is None:
            return value
        if result.status != pq.ExecStatus.TUPLES_OK:
            raise psycopg.OperationalError(result.get_error_message())
        value = (result.get_value(0, 0) or b"").decode()


def _wait_for_socket(connection: PGconn, timeout: StallTimeout, *, writing: bool = False) -> None:
    """Wait until the socket is readable, or with `writing`, writable. Raise TimeoutError if `timeout` expires."""
    sockets = [connection.socket]
    while not any(
        select.select([] if writing else sockets, sockets if writing else [], [], PROBE_INTERVAL_SECONDS)
    ):
        if timeout.expired():
            raise TimeoutError
