"""Cancels work that is no longer needed, such as the restore of a cluster that is being deleted.

A step can be interrupted at any point, and leaves only stale files behind. So this module kills the servers and
tools that the step waits for, which makes it fail. `common/cancellation.py` keeps it from trying a fallback.
"""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from aurora_lab.common.threads import background_loop
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import Runtime

POLL_SECONDS = 0.05


def kill_processes_on_path(runtime: Runtime, path_prefix: Path) -> None:
    """Kill the servers, and this process's tools, that use a path starting with `path_prefix`.

    A tool in a container isn't killed, and runs to completion.
    """
    prefixes = (str(path_prefix), str(path_prefix.resolve()))
    for server in runtime.find_orphans(path_prefix.parent, ()):
        if str(server.spec.data).startswith(prefixes):
            server.kill()
    for tool in psutil.Process().children(recursive=True):
        if any(argument.startswith(prefixes) for argument in processes.read_command_line(tool)):
            with suppress(psutil.Error):
                tool.kill()


@contextmanager
def cancel_when(
    should_cancel: Callable[[], bool], cancel: Callable[[], None], poll_seconds: float = POLL_SECONDS
) -> Iterator[None]:
    """Call `cancel` whenever `should_cancel` is true during the block.

    It is called repeatedly, because the block may start more work.
    """

    def watch(finished: threading.Event) -> None:
        while not finished.wait(poll_seconds):
            if should_cancel():
                cancel()

    with background_loop(watch, "cancellation"):
        yield
