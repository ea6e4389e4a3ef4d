"""An exercise alone: its notebook's kernel may take its time."""

from __future__ import annotations

import pytest

from aurora_lab.cli.learning import single_exercise
from support import marks

pytestmark = marks.isolated_cli


class SlowKernel:
    """A kernel's client, which is told a few times that the kernel is dead."""

    def __init__(self, misses: float) -> None:
        self.misses = misses

    def wait_for_ready(self, timeout: float) -> None:
        assert timeout > 0
        if self.misses > 0:
            self.misses -= 1
            raise RuntimeError("Kernel died before replying to kernel_info")


def test_a_kernel_that_loads_slowly_is_not_taken_for_dead() -> None:
    kernel = SlowKernel(3)
    single_exercise._wait_until_ready(kernel)
    assert kernel.misses == 0


def test_a_kernel_that_never_answers_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(single_exercise, "KERNEL_READY_SECONDS", 0.01)
    with pytest.raises(RuntimeError, match="died"):
        single_exercise._wait_until_ready(SlowKernel(float("inf")))
