"""A reentrant readers-writer lock. A plane holds it exclusively to change roles, and shared to start readers."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager


class ReadWriteLock:
    """Held exclusively by one thread (`with lock:`), or by several at once (`with lock.shared():`).

    The exclusive owner may acquire it again in either mode. Exclusive waiters take priority over new shared ones, so a
    failover doesn't wait for readers that have yet to be started.
    """

    def __init__(self) -> None:
        self._condition = threading.Condition()
        self._owner: int | None = None
        self._depth = 0
        self._shared_count = 0
        self._exclusive_waiters = 0

    def __enter__(self) -> None:
        thread_id = threading.get_ident()
        with self._condition:
            if self._owner != thread_id:
                self._exclusive_waiters += 1
                try:
                    self._condition.wait_for(lambda: self._owner is None and not self._shared_count)
                finally:
                    self._exclusive_waiters -= 1
                self._owner = thread_id
            self._depth += 1

    def __exit__(self, *_: object) -> None:
        with self._condition:
            self._depth -= 1
            if not self._depth:
                self._owner = None
                self._condition.notify_all()

    @contextmanager
    def shared(self) -> Iterator[None]:
        with self._condition:
            is_owner = self._owner == threading.get_ident()
            if not is_owner:
                self._condition.wait_for(lambda: self._owner is None and not self._exclusive_waiters)
                self._shared_count += 1
        try:
            yield
        finally:
            if not is_owner:
                with self._condition:
                    self._shared_count -= 1
                    self._condition.notify_all()
