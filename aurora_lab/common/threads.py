"""Runs a loop in another thread for the duration of a block."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event, Thread


@contextmanager
def background_loop(loop: Callable[[Event], None], name: str) -> Iterator[None]:
    """Call `loop` in a thread, with an event that is set when the block ends. Then wait until it has returned."""
    finished = Event()
    thread = Thread(target=loop, args=(finished,), name=name, daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()
