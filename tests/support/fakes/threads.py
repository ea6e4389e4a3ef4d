"""Stand-ins for threads and executors, which run their work in the calling thread."""

from collections.abc import Callable
from concurrent.futures import Executor, Future
from types import SimpleNamespace
from typing import Any


class InlineExecutor(Executor):
    def __init__(self, workers: int) -> None:
        assert workers > 0

    def submit(self, function: Callable[..., Any], /, *args: Any) -> Future:
        future = Future()
        try:
            future.set_result(function(*args))
        except Exception as error:
            future.set_exception(error)
        return future


class DeferredExecutor(InlineExecutor):
    """Runs a task when its result is needed, which is after the code that it would otherwise race with."""

    def submit(self, function: Callable[..., Any], /, *args: Any) -> Any:
        return SimpleNamespace(result=lambda: function(*args))


class InlineThread:
    def __init__(self, target: Callable[..., object], args: Any = (), **_: object) -> None:
        self.start = lambda: target(*args)

    def join(self) -> None:
        """It has ended already."""

    def is_alive(self) -> bool:
        return False
