"""Cooperative cancellation of the work that one thread does, such as a reconcile step."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_conditions: ContextVar[tuple[Callable[[], bool], ...]] = ContextVar("cancellation", default=())


class Cancelled(BaseException):
    """Not an `Exception`, as in asyncio, so that the work doesn't treat it as a failure and try a fallback."""


@contextmanager
def cancellable(should_cancel: Callable[[], bool]) -> Iterator[None]:
    """Once `should_cancel` is true, make the block's next stall timeout, tool or query raise Cancelled."""
    token = _conditions.set((*_conditions.get(), should_cancel))
    try:
        yield
    finally:
        _conditions.reset(token)


def cancellation_check() -> Callable[[], bool]:
    """Return a function with which any thread can ask whether this thread's work is cancelled."""
    conditions = _conditions.get()
    return lambda: any(condition() for condition in conditions)


def raise_if_cancelled() -> None:
    """Raise only once, so that the cleanup on the way out can still wait."""
    if cancellation_check()():
        _conditions.set(())
        raise Cancelled
