"""The pizzeria's programs: threads that each work on their own database connection until they are stopped.

After an error, a program reconnects and records the error in the table `complaints`. Checks read that table to see
which programs a learner has harmed.
"""

import os
import threading
from collections.abc import Callable, Iterable
from threading import Event, Thread
from typing import Any

import psycopg

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.course.scenarios.attempts import summarize_error

Session = Any
"""A psycopg connection. It is typed as Any, so that psycopg can be imported lazily."""
Work = Callable[[Session, Event], object]
"""One unit of work. The event is set when the program should stop."""
RECONNECT_SECONDS = 0.2
MAX_DISCONNECTED_SECONDS = 120.0
"""After this long without a connection, assume that the cluster was deleted while the programs were running."""
STOP_SECONDS = 10.0


class Program(Thread):
    """A thread that calls `work` with its connection repeatedly, with a pause in between."""

    max_disconnected_seconds = MAX_DISCONNECTED_SECONDS

    def __init__(
        self,
        host: str,
        program: str,
        work: Work,
        pause: float = 0.1,
        *,
        user: str = "",
        reconnects: bool = True,
    ) -> None:
        """Connect as `user`, which defaults to the program's name.

        Unless `reconnects` is true, the program ends at its first error, and records no complaint.
        """
        super().__init__(name=f"{program} at {host}", daemon=True)
        self.host = host
        self.program = program
        self.user = user or program
        self.work = work
        self.pause = pause
        self.reconnects = reconnects
        self.calls = 0
        """The number of completed calls of `work`."""
        self.error = ""
        """The most recent error."""
        self.process_ids: list[int] = []
        """Those of its sessions, oldest first."""
        self.stop_event = Event()

    def run(self) -> None:
        """Work until stopped, and reconnect after each error."""
        complaint = ""
        timeout = StallTimeout(self.max_disconnected_seconds)
        while not (self.stop_event.is_set() or timeout.expired(complaint)):
            try:
                with self._connect() as session:
                    self.process_ids.append(session.info.backend_pid)
                    if complaint:
                        self._record_complaint(session, complaint)
                    complaint = ""
                    try:
                        self._work_until_stopped(session)
                    finally:
                        timeout = StallTimeout(self.max_disconnected_seconds)
            except Exception as error:  # `work` may call a learner's function
                complaint = self.error = summarize_error(error)
                if not self.reconnects:
                    return
                self.stop_event.wait(RECONNECT_SECONDS)

    def _work_until_stopped(self, session: Session) -> None:
        while not self.stop_event.is_set():
            self.work(session, self.stop_event)
            self.calls += 1
            self.stop_event.wait(self.pause)

    def _record_complaint(self, session: Session, complaint: str) -> None:
        session.execute("insert into complaints (program, error) values (%s, %s)", [self.program, complaint])

    def _connect(self) -> Session:
        return psycopg.connect(
            host=self.host,
            user=self.user,
            password=os.environ["PGPASSWORD"],
            application_name=self.program,
            autocommit=True,
        )


def running_programs(cluster: str) -> list[Program]:
    """Return the programs that use this cluster, including those from an earlier run of a cell."""
    programs = [thread for thread in threading.enumerate() if isinstance(thread, Program)]
    return [program for program in programs if program.host.startswith(f"{cluster}.")]


def stop_programs(programs: Iterable[Program], terminate_sessions: Callable[[], object]) -> None:
    """Stop the programs, and wait for them. Their sessions are terminated, since some may be waiting for a lock."""
    stopping = list(programs)
    for program in stopping:
        program.stop_event.set()
    if stopping:
        terminate_sessions()

    def count_alive() -> int:
        return sum(program.is_alive() for program in stopping)

    wait_until(lambda: not count_alive(), STOP_SECONDS, progress=count_alive)
