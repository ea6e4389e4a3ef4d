"""Long polling for SDK waiters: holds a response until the awaited change has happened.

A waiter polls every 30 s, but what takes minutes on AWS takes a second here. If the response is held until the
change, a learner waits for that second instead of 30.
"""

import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

RECHECK_SECONDS = 0.25
"""How long a change without a notification can go unnoticed."""
USER_AGENT_FEATURES = re.compile(r"(?:^|\s)m/([A-Za-z0-9,+/-]+)")
WAITER_FEATURE = "B"
"""The code for a waiter in the User-Agent of AWS SDKs (botocore's `useragent` module has the list)."""
PARTNER_TOOL_PREFIX = "APN/"
"""The beginning of the User-Agent of Ansible, Terraform and other tools of AWS's partners."""


class LongPollSlots:
    """Limits how many responses are held at once, because each occupies a thread of the HTTP server."""

    def __init__(self, limit: int = 32) -> None:
        self._semaphore = threading.BoundedSemaphore(limit)
        self._closed = threading.Event()

    @contextmanager
    def try_acquire(self) -> Iterator[bool]:
        """Occupy a slot for the block, without waiting. Yield whether one was free."""
        acquired = self._semaphore.acquire(blocking=False)
        try:
            yield acquired
        finally:
            if acquired:
                self._semaphore.release()

    @property
    def closed(self) -> bool:
        """Whether the region is stopping, so that no response may be held any longer."""
        return self._closed.is_set()

    def close(self) -> None:
        """Release all held responses, within `RECHECK_SECONDS`."""
        self._closed.set()


WAITER_SLOTS: ContextVar[LongPollSlots | None] = ContextVar("waited_for", default=None)
"""The slots for the current request if a waiter sent it, otherwise None."""


@contextmanager
def long_poll_context(user_agent: str, slots: LongPollSlots) -> Iterator[None]:
    """Let `long_poll` hold the response inside the block, if `user_agent` is a waiter's."""
    token = WAITER_SLOTS.set(slots if is_waiter(user_agent) else None)
    try:
        yield
    finally:
        WAITER_SLOTS.reset(token)


def is_waiter(user_agent: str) -> bool:
    """Return whether a User-Agent is a waiter's. SDKs list the features in use as `m/B,E,b`.

    Tools such as Ansible send only their name. They count as waiters, because they also poll (once a minute), and
    no person sees the intermediate responses.
    """
    if user_agent.startswith(PARTNER_TOOL_PREFIX):
        return True
    match = USER_AGENT_FEATURES.search(user_agent)
    return match is not None and WAITER_FEATURE in match[1].split(",")


def long_poll(is_done: Callable[[], bool], changed: threading.Condition, seconds: float = 20.0) -> bool:
    """If a waiter sent the request, block until `is_done()`, for at most `seconds` of real time.

    Return `is_done()`. Other clients aren't held. If all slots are taken, a waiter isn't held either, and polls again
    as it would on AWS.

    Code that changes what `is_done` reads must notify `changed`. Neither the caller nor `is_done` may hold its lock.
    The default timeout is below the clients' read timeout of 60 s.
    """
    done = is_done()
    slots = WAITER_SLOTS.get()
    if done or slots is None:
        return done
    deadline = time.monotonic() + seconds
    with slots.try_acquire() as granted:
        if not granted:
            return False
        while not slots.closed and (remaining := deadline - time.monotonic()) > 0:
            # `is_done` reads the state file, whose lock the notifying thread may hold, so it is called without the
            # condition's lock. A notification lost in between costs RECHECK_SECONDS.
            with changed:
                changed.wait(min(remaining, RECHECK_SECONDS))
            if is_done():
                return True
    return False
