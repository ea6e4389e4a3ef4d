"""Tests of the grading kernel's cell timeout, which allows for the machine's load."""

from queue import Empty
from typing import Any

import pytest

from aurora_lab.grader import kernel as kernel_module
from aurora_lab.grader.kernel import GradingKernel
from support.fakes.clock import FakeClock


class SilentKernel(FakeClock):
    """A kernel that never replies, on a machine with a given load. Time passes only while waiting."""

    def __init__(self, patch: pytest.MonkeyPatch, load_factor: float, cpu_share: float = 0.0) -> None:
        """`cpu_share` is the fraction of one CPU that the cell uses."""
        super().__init__(patch, kernel_module, exact=True)
        self.load_factor = load_factor
        self.cpu_share = cpu_share

    def get_shell_msg(self, timeout: float) -> Any:
        self.sleep(timeout)
        raise Empty

    get_iopub_msg = get_shell_msg

    def cpu_seconds(self) -> float:
        return self.now * self.cpu_share

    def is_alive(self) -> bool:
        return True

    def run_until_timeout(self, seconds: float) -> GradingKernel:
        """Wait for a cell that never finishes, and return the grading kernel."""
        kernel = GradingKernel.__new__(GradingKernel)
        vars(kernel).update(
            kc=self, process=self, _outputs=[], _output_bytes=0, was_cpu_bound=False, was_machine_busy=False
        )
        with pytest.raises(Empty):
            kernel.await_reply("cell", seconds)
        return kernel


@pytest.mark.parametrize(("load_factor", "seconds"), [(1, 30), (4, 120)])
def test_cell_timeout_is_stretched_by_load_factor(monkeypatch, load_factor, seconds) -> None:
    kernel = SilentKernel(monkeypatch, load_factor)
    assert kernel.run_until_timeout(30).was_machine_busy is (load_factor > 1)
    assert kernel.now == pytest.approx(seconds, rel=0.08)


@pytest.mark.parametrize(("load_factor", "cpu_share", "most_seconds"), [(1, 1, 32), (20, 0.5, 90)])
def test_cpu_bound_cell_times_out_by_cpu_time_even_under_load(
    monkeypatch, load_factor, cpu_share, most_seconds
) -> None:
    kernel = SilentKernel(monkeypatch, load_factor, cpu_share)
    assert kernel.run_until_timeout(30).was_cpu_bound
    assert 28 < kernel.now < most_seconds
