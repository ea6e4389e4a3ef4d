"""Tests reading a process's CPU time, memory and liveness from /proc."""

from __future__ import annotations

import io
import os
import subprocess
import sys

import psutil
import pytest

from aurora_lab.emulator.runtime import processes, resource_usage
from support.live.region import eventually

WORKLOAD_SCRIPT = """
import sys
held = bytearray(50 << 20)
sum(range(5_000_000))
print(flush=True)
sys.stdin.readline()
more = bytearray(b"x" * (100 << 20))
print(flush=True)
sys.stdin.readline()
"""


@pytest.mark.skipif(sys.platform != "linux", reason="other systems use psutil")
def test_cpu_and_memory_track_live_process_and_are_zero_after_exit() -> None:
    with subprocess.Popen([sys.executable, "-c", WORKLOAD_SCRIPT], stdin=-1, stdout=-1, text=True) as program:
        assert program.stdin is not None
        assert program.stdout is not None
        program.stdout.readline()
        process = psutil.Process(program.pid)
        used = process.cpu_times()
        assert resource_usage.cpu_seconds([program.pid]) == pytest.approx(used.user + used.system, abs=0.05)
        cache: resource_usage.PssCache = {}
        before = resource_usage.memory_bytes([program.pid], cache)
        # The process may still allocate a page as it starts to wait.
        assert resource_usage.memory_bytes([program.pid], cache) == pytest.approx(before, abs=1 << 20)
        program.stdin.write("\n")
        program.stdin.flush()
        program.stdout.readline()
        assert resource_usage.memory_bytes([program.pid], cache) > before + (90 << 20)
        assert processes.is_alive(process)
        assert processes.is_alive(process)
        program.kill()
        eventually(lambda: not processes.is_alive(process), "the unreaped process counts as dead")
    assert not processes.is_alive(process)
    assert resource_usage.cpu_seconds([program.pid]) == 0
    assert resource_usage.memory_bytes([program.pid], cache) == 0


@pytest.mark.skipif(sys.platform != "linux", reason="other systems use psutil")
def test_cpu_seconds_is_the_sum_of_own_and_exited_childrens_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each field of /proc/PID/stat is another power of two, so the sum shows which were added."""
    fields = " ".join(str(1 << number) for number in range(3, 53))
    stat = f"7 (postgres: a) b) {fields}".encode()
    monkeypatch.setattr(resource_usage, "open", lambda *_: io.BytesIO(stat), raising=False)
    ticks = sum(1 << number for number in (14, 15, 16, 17))  # utime, stime, cutime and cstime in proc(5)
    assert resource_usage.cpu_seconds([7, 8]) == 2 * ticks / os.sysconf("SC_CLK_TCK")


def test_cpu_counter_keeps_the_time_of_exited_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    counter = resource_usage.CpuCounter()
    totals = []
    for reading in ({1: 1.0, 2: 5.0}, {1: 2.0}, {1: 2.0, 2: 0.5}):
        monkeypatch.setattr(resource_usage, "cpu_seconds", lambda pids, reading=reading: reading[pids[0]])
        totals.append(counter.read(reading))
    assert totals == [6.0, 7.0, 7.5]
