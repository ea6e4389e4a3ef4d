"""`lab.replay(7)`: repeats one of the latest trials by its seed, and prints its steps."""

from collections.abc import Callable, Sequence
from itertools import groupby

from aurora_lab.course.display.output import print_line

_latest_replay: list[Callable[[int], None]] = []
"""Holds at most one function, which replays a seed of this kernel's latest trials."""


def register_replay(replay_seed: Callable[[int], None]) -> None:
    """Set the function that `lab.replay` calls. It repeats the trial for a seed, and prints the steps."""
    _latest_replay[:] = [replay_seed]


def replay_trial(seed: int) -> None:
    """Repeat the trial with this seed, and print its steps."""
    if _latest_replay:
        _latest_replay[0](seed)
    else:
        print_line("There's nothing to replay yet. Run the answer cell first.")


def format_steps(steps: Sequence[str]) -> str:
    """Return one line per step, with consecutive repeats collapsed into a count."""
    lines = []
    for step, repeats in groupby(steps):
        times = len(list(repeats))
        lines.append(step + (f" ({times} times)" if times > 1 else ""))
    return "\n".join(lines)
