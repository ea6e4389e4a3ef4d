"""Tests waiting for the kernel of a standalone exercise."""

import pytest

from aurora_lab.cli.learning import single_exercise
from support import marks

pytestmark = marks.isolated_cli


class SlowKernel:
    """A kernel client that reports a dead kernel `misses` times before it is ready."""

    def __init__(self, misses: float) -> None:
        self.misses = misses

    def wait_for_ready(self, timeout: float) -> None:
        assert timeout > 0
        if self.misses > 0:
            self.misses -= 1
            raise RuntimeError("Kernel died before replying to kernel_info")


def test_wait_until_ready_retries_slow_kernel() -> None:
    kernel = SlowKernel(3)
    single_exercise._wait_until_ready(kernel)
    assert kernel.misses == 0


def test_wait_until_ready_raises_if_kernel_never_answers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(single_exercise, "KERNEL_READY_SECONDS", 0.01)
    with pytest.raises(RuntimeError, match="died"):
        single_exercise._wait_until_ready(SlowKernel(float("inf")))
