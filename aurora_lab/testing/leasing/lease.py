"""The interface of a database that is leased to a test."""

import math
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from functools import cached_property

from aurora_lab.common.timeouts import wait_or_raise, wait_until
from aurora_lab.common.type_aliases import Environment
from aurora_lab.testing.drill.recorder import Recorder, RefusalCounter
from aurora_lab.testing.write_probe import DrillProbe

FIRST_HEARTBEAT_TIMEOUT_SECONDS = 30.0
CONNECT_TIMEOUT_SECONDS = 10
RESUME_TIMEOUT_SECONDS = 10.0
"""How long a measurement waits for the program to write again after an outage."""


class Lease(ABC):
    """A database that is leased to a test, with the faults that can be injected into its cluster.

    `LocalLease` uses a temporary region. `AwsLease` uses a cluster on AWS, which supports fewer operations. The
    fixtures call the public methods by name, and `fixtures.aurora.Aurora` documents them. An unsupported operation
    raises `UnsupportedIncidentError`.
    """

    endpoint: str
    reader_endpoint: str

    def __init__(self, url: str, database: str, cleanup: ExitStack) -> None:
        """`cleanup` is closed when the lease ends."""
        self.url = url
        self.database = database
        self.cleanup = cleanup

    @abstractmethod
    def reader_url(self) -> str:
        """Wait until the database exists on the reader, and return the reader endpoint's URL."""

    @abstractmethod
    def connection_variables(self) -> Environment:
        """Return only the environment variables that programs need to connect."""

    @abstractmethod
    def environment(self, environ: Environment) -> Environment: ...

    @abstractmethod
    def with_names(self, environ: Environment) -> list[str]: ...

    @abstractmethod
    def rds_client_options(self) -> dict[str, str]:
        """Return the keyword arguments for a boto3 client of the cluster's API."""

    @abstractmethod
    def token_user(self) -> str: ...

    @abstractmethod
    def fail_over(self, downtime: float = 0) -> None: ...

    @abstractmethod
    def crash(self, downtime: float = 0) -> None: ...

    @abstractmethod
    def lag(self, milliseconds: int) -> AbstractContextManager[None]: ...

    @abstractmethod
    def keep_old_names(self) -> AbstractContextManager[None]: ...

    @abstractmethod
    def expire_tokens(self) -> None: ...

    @abstractmethod
    def _create_recorder(self) -> Recorder: ...

    @abstractmethod
    def _start_refusal_counter(self) -> RefusalCounter | None:
        """Start counting refused writes. Return None if the cluster can't count them."""

    @cached_property
    def _recorder(self) -> Recorder:
        """The recorder, started on first use. Its objects are dropped along with the database."""
        recorder = self._create_recorder()
        recorder.start()
        return recorder

    @contextmanager
    def measure(self) -> Iterator[dict[str, float | None]]:
        """Yield a dictionary that has the fields of `fixtures.aurora.Measured` once the block has ended."""
        results: dict[str, float | None] = {}
        count_refusals = self._start_refusal_counter()
        with closing(self._recorder.start_probe()) as probe:
            wait_or_raise(lambda: probe.is_up, "the database accepts writes", FIRST_HEARTBEAT_TIMEOUT_SECONDS)
            begin = time.time()
            yield results
            end = time.time()
            resumed_at = self._wait_for_program(probe, begin, end)
        results["away"] = probe.longest_downtime(begin, end)
        results["gap"] = self._recorder.longest_write_gap(begin, resumed_at) if resumed_at else math.inf
        results["refused"] = count_refusals()[0] if count_refusals else None

    def _wait_for_program(self, probe: DrillProbe, begin: float, end: float) -> float | None:
        """Return a time, from `end` on, by which the program had written again after an outage, or None.

        A block often ends as soon as the database has recovered. Until then, a dead program looks like a live one.
        """
        if (
            not wait_until(lambda: probe.last_success > end, RESUME_TIMEOUT_SECONDS)
            or probe.up_since <= begin
        ):
            return end  # the outage isn't over, or there was none
        up_since = probe.up_since
        during_outage = (max(at for at in list(probe.success_times) if at < up_since) + up_since) / 2
        if self._recorder.transactions_per_session(during_outage, end):
            return end
        has_written = wait_until(
            lambda: self._recorder.transactions_per_session(during_outage, time.time()),
            RESUME_TIMEOUT_SECONDS,
        )
        return time.time() if has_written else None
