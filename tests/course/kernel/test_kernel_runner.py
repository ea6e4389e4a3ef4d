"""Tests how long `KernelRunner` waits for an interrupted cell."""

from __future__ import annotations

from pathlib import Path
from queue import Empty
from typing import Any

import pytest

from aurora_lab.course.kernel.kernel_runner import INTERRUPT_TIMEOUT_SECONDS, KernelRunner
from support.fakes.clock import FakeClock


class UninterruptibleKernel:
    """Prints a line each second, and never ends."""

    def __init__(self, clock: FakeClock) -> None:
        self.clock = clock
        self.interrupted = False

    def execute(self, _source: str, **_options: bool) -> str:
        return "request"

    def is_alive(self) -> bool:
        return True

    def interrupt_kernel(self) -> None:
        self.interrupted = True

    def get_iopub_msg(self, timeout: float) -> dict[str, Any]:
        if not self.interrupted:
            raise KeyboardInterrupt
        self.clock.sleep(timeout)
        if self.clock.now % 2:
            raise Empty
        return {
            "parent_header": {"msg_id": "request"},
            "msg_type": "stream",
            "content": {"text": "still here\n"},
        }


@pytest.mark.parametrize("load_factor", [1.0, 3.0])
def test_cell_ignoring_interrupt_is_abandoned_after_load_scaled_timeout(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, load_factor: float
) -> None:
    clock, output = FakeClock(monkeypatch), list[str]()
    clock.load_factor = load_factor
    runner = KernelRunner(tmp_path, {}, "05", output.append)
    runner._kernel = runner._client = UninterruptibleKernel(clock)
    assert not runner.run("while True: print('still here')")
    assert clock.now == INTERRUPT_TIMEOUT_SECONDS * load_factor
    assert output[-1] == "\nInterrupted.\n"
