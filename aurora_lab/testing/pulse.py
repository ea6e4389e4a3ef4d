"""Clients that write whatever happens to the database, and show for how long they couldn't."""

from __future__ import annotations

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

from aurora_lab.emulator.runtime.timeouts import StallTimeout

BEAT = b"SELECT lab_drill_beat()"
EVERY_SECONDS = 0.05
PATIENCE_SECONDS = 0.4
"""How long one beat may take, or a new connection, on a quiet machine."""
END_SECONDS = 60.0

Session = Generator[Any, None, None]
"""Connects, and yields after each answer."""


def longest_gap(moments: Iterable[float]) -> float:
    """The longest time from one moment to the next."""
    return max((after - at for at, after in pairwise(moments)), default=0.0)


class Pulse:
    """Lets one session follow the other, from its start until `close`.

    Like a good program, it connects anew after each error, and by the same name.
    """

    def __init__(
        self,
        session: Callable[[], Session],
        every: float = EVERY_SECONDS,
        again: float = EVERY_SECONDS,
        errors: tuple[type[Exception], ...] = (OSError, psycopg.Error),
    ) -> None:
        """Seconds pass between two answers (`every`) and two sessions (`again`). `errors` end only a session."""
        self._session, self._every, self._again, self._errors = session, every, again, errors
        self._stop = threading.Event()
        self.answers: list[float] = []
        """When they came, in seconds since the epoch."""
        self.beats = False
        """Whether the database answers now."""
        self.since = 0.0
        """When it last began to answer, in seconds since the epoch."""
        self._thread = threading.Thread(target=self._go_on, name="aurora-lab-pulse", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._stop.set()
        self._thread.join(END_SECONDS)

    @property
    def last(self) -> float:
        """When the newest answer came; 0 if there is none."""
        return self.answers[-1] if self.answers else 0.0

    def away(self, begin: float, end: float) -> float:
        """The longest time without an answer between two moments, in seconds."""
        return longest_gap([begin, *(at for at in list(self.answers) if begin < at < end), end])

    def _go_on(self) -> None:
        while not self._stop.wait(self._again):
            with suppress(*self._errors), closing(self._session()) as session:
                for _ in session:
                    self.answers.append(time.time())
                    self.since = self.since if self.beats else self.last
                    self.beats = True
                    if self._stop.wait(self._every):
                        return
            self.beats = False


class DrillPulse(Pulse):
    """The drill's own client. It never waits long for a database that hangs."""

    program_wrote = 0.0
    """When the program last wrote, in seconds since the epoch."""


class PostgreSqlPulse(DrillPulse):
    def __init__(self, way: str) -> None:
        """`way` is libpq's connection string."""
        self._way = way
        super().__init__(self._beat)

    def _beat(self) -> Session:
        with _connection(self._way) as session:
            while True:
                self.program_wrote = max(self.program_wrote, float(_ask(session, BEAT) or 0))
                yield


@contextmanager
def _connection(way: str) -> Iterator[PGconn]:
    """Raises OSError if it takes too long, psycopg.Error."""
    session, patience = pq.PGconn.connect_start(way.encode()), StallTimeout(PATIENCE_SECONDS)
    try:
        while (state := session.connect_poll()) != pq.PollingStatus.OK:
            if state == pq.PollingStatus.FAILED:
                raise psycopg.OperationalError(session.get_error_message())
            _await(session, patience, writing=state == pq.PollingStatus.WRITING)
        yield session
    finally:
        session.finish()


def _ask(session: PGconn, statement: bytes) -> str:
    """A statement's only value. Raises OSError if the answer takes too long, psycopg.Error."""
    patience, found = StallTimeout(PATIENCE_SECONDS), ""
    session.send_query(statement)
    while True:
        while session.is_busy():
            _await(session, patience)
            session.consume_input()
        result = session.get_result()
        if result is None:
            return found
        if result.status != pq.ExecStatus.TUPLES_OK:
            raise psycopg.OperationalError(result.get_error_message())
        found = (result.get_value(0, 0) or b"").decode()


def _await(session: PGconn, patience: StallTimeout, *, writing: bool = False) -> None:
    """Wait until the server has something for us, or takes something. Raises TimeoutError."""
    sockets = [session.socket]
    while not any(select.select([] if writing else sockets, sockets if writing else [], [], EVERY_SECONDS)):
        if patience.expired():
            raise TimeoutError
