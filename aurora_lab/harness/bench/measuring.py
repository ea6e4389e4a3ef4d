"""Takes samples, and runs the programs that they need."""

import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from statistics import median
from typing import Any

ROUNDS = 3


def time_call(action: Callable[..., object], *arguments: object) -> float:
    """Call `action`, and return how many seconds it took."""
    started = time.perf_counter()
    action(*arguments)
    return time.perf_counter() - started


def median_of(measure: Callable[[], float], rounds: int = ROUNDS) -> float:
    return median(measure() for _ in range(rounds))


def alternate(*measures: Callable[[], float], rounds: int = ROUNDS) -> list[list[float]]:
    """Return the samples of each measure. They take turns, so that changes in the machine's speed affect them all."""
    turns: list[tuple[Callable[[], float], list[float]]] = [(measure, []) for measure in measures]
    for number in range(rounds):
        # A turn leaves work for the next one (dirty pages, a checkpoint), so every other round runs backward.
        for measure, samples in reversed(turns) if number % 2 else turns:
            samples.append(measure())
    return [samples for _, samples in turns]


@contextmanager
def background_process(command: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program during the block, by default without its output. Keyword arguments go to Popen."""
    streams: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
    with subprocess.Popen(command, **streams | options) as process:
        try:
            yield process
        finally:
            process.terminate()
