"""Background threads, which don't keep the process from exiting."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event, Thread


def start_daemon[*Args](target: Callable[[*Args], object], *args: *Args, name: str | None = None) -> Thread:
    thread = Thread(target=target, args=args, name=name, daemon=True)
    thread.start()
    return thread


@contextmanager
def background_loop(loop: Callable[[Event], None], name: str) -> Iterator[None]:
    """Call `loop` in a thread, with an event that is set when the block ends. Then wait until it has returned."""
    finished = Event()
    thread = start_daemon(loop, finished, name=name)
    try:
        yield
    finally:
        finished.set()
        thread.join()
