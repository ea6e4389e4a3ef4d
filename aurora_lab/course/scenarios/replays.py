"""`lab.replay(7)`: does one of the newest trials once more, and says step by step what happened."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import groupby

from aurora_lab.course.real_aws.cells import to_stdout

_replay: list[Callable[[int], None]] = []
"""Does a trial of this kernel's newest ones once more."""


def keep_for_replay(again: Callable[[int], None]) -> None:
    """`again` does the trial with a seed once more, and says what happened."""
    _replay[:] = [again]


def replay(seed: int) -> None:
    """Do the trial with this seed once more, and say step by step what happened."""
    if _replay:
        _replay[0](seed)
    else:
        to_stdout("There's nothing to replay yet. Run the answer cell first.")


def steps(told: Sequence[str]) -> str:
    """What happened to the connections, a line for each step."""
    lines = []
    for step, same in groupby(told):
        times = len(list(same))
        lines.append(step + (f" ({times} times)" if times > 1 else ""))
    return "\n".join(lines)
