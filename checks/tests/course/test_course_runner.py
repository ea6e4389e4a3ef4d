"""A text file's cell that was interrupted may take its time to end, but not forever."""

from __future__ import annotations

from pathlib import Path
from queue import Empty
from typing import Any

import pytest

from aurora_lab.course.kernel_runner import INTERRUPT_TIMEOUT_SECONDS, KernelRunner
from support.fakes.clock import FakeClock


class DeafKernel:
    """Prints a line each second, and never ends."""

    def __init__(self, clock: FakeClock) -> None:
        self.clock = clock
        self.interrupted = False

    def execute(self, _source: str, **_how: bool) -> str:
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


@pytest.mark.parametrize("wanting", [1.0, 3.0])
def test_an_interrupted_cell_is_left_after_a_while(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, wanting: float
) -> None:
    clock, said = FakeClock(monkeypatch), list[str]()
    clock.load_factor = wanting
    runner = KernelRunner(tmp_path, {}, "05", said.append)
    runner._kernel = runner._client = DeafKernel(clock)
    assert not runner.run("while True: print('still here')")
    assert clock.now == INTERRUPT_TIMEOUT_SECONDS * wanting
    assert said[-1] == "\nInterrupted.\n"
