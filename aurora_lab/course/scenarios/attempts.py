"""A client that keeps running a query through an incident, and the record of its attempts."""

from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from typing import Any

import psycopg

from aurora_lab.course.scenarios.waiting import is_permanent_error

INCIDENT_DELAY_SECONDS = 0.5
"""How long the client runs undisturbed before the incident."""
RECOVERED_ATTEMPTS = 40
"""The client counts as recovered, and stops, after this many consecutive successful attempts."""
ATTEMPT_PAUSE_SECONDS = 0.02
FAULT_PREFIX = "fault: "
HUNG_LINE = "hung until the lab closed its connection"


class Attempts(list[tuple[float, str]]):
    """A client's attempts, each as (seconds since the incident, error). The error is "" after a success."""

    faults: tuple[str, ...] = ()
    """The faults that were injected during the attempts."""
    has_hung = False
    """Whether the client didn't notice that its server had vanished."""

    @property
    def story(self) -> str:
        """The faults and the errors as text, for a check to read."""
        faults = [f"{FAULT_PREFIX}{fault}" for fault in self.faults]
        return "\n".join([*faults, *([HUNG_LINE] if self.has_hung else []), str(self)])

    @property
    def downtime(self) -> float:
        """The longest time without a successful attempt, in seconds."""
        start, end = self.downtime_span
        return round(end - start, 2)

    @property
    def gap(self) -> float:
        """The same as `downtime`."""
        return self.downtime

    @property
    def downtime_span(self) -> tuple[float, float]:
        """When the downtime began and ended, in seconds since the incident."""
        # The downtime may have begun before the first attempt, and may be ongoing.
        times = [at for index, (at, error) in enumerate(self) if not error or index in (0, len(self) - 1)]
        return max(pairwise(times), key=lambda span: span[1] - span[0], default=(0.0, 0.0))

    def __str__(self) -> str:
        counts = Counter(error for _, error in self if error)
        return "\n".join(f"{count:4} × {error}" for error, count in counts.items()) or "no errors"


class ReconnectingClient:
    """A client that keeps the connection from `connect()`, and opens a new one after an error."""

    def __init__(self, connect: Callable[[], Any], query: str, *values: Any) -> None:
        self._connect = connect
        self._query = query
        self._values = values
        self._session: Any = None
        self.last_error: Exception | None = None

    def attempt_query(self, values: Any = None) -> str:
        """Run the query once, with `values` instead of its own if given. Return the error message, or "" on success."""
        try:
            self._session = self._session or self._connect()
            self._session.execute(self._query, values or self._values)
        except psycopg.Error as error:
            self.close()
            self.last_error = error
            return summarize_error(error)
        return ""

    def raise_if_misconfigured(self) -> None:
        """Raise the last error if it was caused by the client's settings or its SQL, so that a retry can't help."""
        if self.last_error and is_permanent_error(self.last_error):
            raise self.last_error

    def close(self) -> None:
        if self._session:
            self._session.close()
            self._session = None


def summarize_error(error: BaseException) -> str:
    """Return the first line of an error message, without the server's address."""
    return str(error).splitlines()[0].split("failed: ")[-1] if str(error) else type(error).__name__
