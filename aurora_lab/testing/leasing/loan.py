"""A database that is lent to a test, and everything that can happen to its cluster.

It's a `LocalLoan` in a region of the test run's own, or an `AwsLoan` in a cluster on AWS, which can do less. Its public
methods are those of `fixtures.aurora.Aurora`, which says what they are for. What can't be done raises NotHereError.
"""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from functools import cached_property

from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.drill.evidence import Recorder, Refusals

FIRST_BEAT_SECONDS = 30.0
CONNECT_SECONDS = 10


class Loan(ABC):
    endpoint: str
    reader_endpoint: str

    def __init__(self, url: str, database: str, undo: ExitStack) -> None:
        """`undo` is closed when the loan ends."""
        self.url, self.database, self.undo = url, database, undo

    @abstractmethod
    def reader_url(self) -> str:
        """Returns once the reader has the database, too."""

    @abstractmethod
    def variables(self) -> dict[str, str]:
        """Those with which programs connect, and no others."""

    @abstractmethod
    def environment(self, environ: Mapping[str, str]) -> dict[str, str]: ...

    @abstractmethod
    def with_names(self, environ: Mapping[str, str]) -> list[str]: ...

    @abstractmethod
    def rds(self) -> dict[str, str]:
        """The options of a client for the cluster's API."""

    @abstractmethod
    def token_user(self) -> str: ...

    @abstractmethod
    def fail_over(self) -> None: ...

    @abstractmethod
    def crash(self) -> None: ...

    @abstractmethod
    def lag(self, milliseconds: int) -> AbstractContextManager[None]: ...

    @abstractmethod
    def keep_old_names(self) -> AbstractContextManager[None]: ...

    @abstractmethod
    def expire_tokens(self) -> None: ...

    @abstractmethod
    def _new_recorder(self) -> Recorder: ...

    @abstractmethod
    def _refusals(self) -> Refusals | None:
        """Counts the writes that are refused from now on, if that's possible."""

    @cached_property
    def _recorder(self) -> Recorder:
        """What it adds to a database goes with that."""
        recorder = self._new_recorder()
        recorder.start()
        return recorder

    @contextmanager
    def measure(self) -> Iterator[dict[str, float | None]]:
        """After the block, it has the fields of `fixtures.aurora.Measured`."""
        found: dict[str, float | None] = {}
        refusals = self._refusals()
        with closing(self._recorder.pulse()) as pulse:
            wait_or_raise(lambda: pulse.beats, "the database takes writes", FIRST_BEAT_SECONDS)
            begin = time.time()
            yield found
            end = time.time()
        found["away"], found["gap"] = pulse.away(begin, end), self._recorder.longest_gap(begin, end)
        found["refused"] = refusals()[0] if refusals else None
