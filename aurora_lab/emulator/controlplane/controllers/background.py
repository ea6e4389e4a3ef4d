"""Runs a controller's slow steps in the background, so that a base backup, for example, can't delay a failover."""

import logging
import threading
from collections.abc import Callable
from time import monotonic

from aurora_lab.common.cancellation import Cancelled, cancellable
from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.controlplane.controllers.failures import FailureTracker
from aurora_lab.emulator.dataplane.types import NotReachableError

log = logging.getLogger(__name__)

RETRY_DELAY_SECONDS = 1.0
"""Real seconds before a failed step is retried."""


class BackgroundSteps:
    """Runs each step in its own thread, at most one per key, and calls `on_done` with the key afterwards."""

    def __init__(self, on_done: Callable[[str], None], failures: FailureTracker) -> None:
        self._on_done = on_done
        self._failures = failures
        self._lock = threading.Condition()
        self._running: dict[str, threading.Event] = {}
        """The event that cancels each running step."""
        self._retry_at: dict[str, float] = {}

    def start(self, key: str, step: Callable[[], object]) -> bool:
        """Start `step`. Return False instead if a step with this key is running or has just failed."""
        with self._lock:
            if key in self._running or monotonic() < self._retry_at.get(key, 0.0):
                return False
            self._running[key] = threading.Event()
        start_daemon(self._run_step, key, step, name=f"step {key}")
        return True

    def is_running(self, key: str) -> bool:
        with self._lock:
            return key in self._running

    def is_any_running(self) -> bool:
        with self._lock:
            return bool(self._running)

    def cancel(self, *keys: str) -> None:
        """Cancel the running steps with these keys, or all of them if there is no key. Don't wait."""
        with self._lock:
            for key, cancelled in self._running.items():
                if key in keys or not keys:
                    cancelled.set()

    def wait_for_all(self, timeout: float = 60.0) -> bool:
        """Wait until no step is running. Return False on timeout."""
        with self._lock:
            return self._lock.wait_for(lambda: not self._running, timeout)

    def _run_step(self, key: str, step: Callable[[], object]) -> None:
        delay = 0.0
        try:
            with cancellable(self._running[key].is_set):
                step()
            self._failures.record_success(key)
        except Cancelled:
            log.info("background step %s was cancelled", key)
        except Exception as error:
            if self._failures.record_failure(key, error):
                # A server that is being stopped or deleted is no bug, and needs no traceback.
                is_expected = isinstance(error, NotReachableError)
                log.warning("background step %s failed, retrying: %s", key, error, exc_info=not is_expected)
            delay = RETRY_DELAY_SECONDS
        with self._lock:
            self._retry_at[key] = monotonic() + delay
            del self._running[key]
            self._lock.notify_all()
        self._on_done(key)
