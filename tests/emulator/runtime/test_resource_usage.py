"""Tests reading a process's CPU time, memory and liveness from /proc."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.emulator.runtime import processes, resource_usage
from support.fakes.script import patch_everywhere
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


@pytest.mark.extended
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


def test_cpu_counter_keeps_the_time_of_exited_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    counter = resource_usage.CpuCounter()
    totals = []
    for reading in ({1: 1.0, 2: 5.0}, {1: 2.0}, {1: 2.0, 2: 0.5}):
        patch_everywhere(
            monkeypatch, resource_usage, cpu_seconds=lambda pids, reading=reading: reading[pids[0]]
        )
        totals.append(counter.read(reading))
    assert totals == [6.0, 7.0, 7.5]


def test_memory_without_pss_counts_shared_pages_once(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    statuses = {
        1: "RssAnon: 1 kB\nRssFile: 20 kB\nRssShmem: 300 kB\n",
        2: "RssAnon: 4000 kB\nRssFile: 50 kB\n",
        3: "",
    }
    for pid, status in statuses.items():
        (tmp_path / str(pid)).mkdir()
        (tmp_path / f"{pid}/status").write_text(status)
    monkeypatch.setattr(resource_usage, "PROC", tmp_path)
    assert resource_usage.memory_bytes(statuses) == 4321 * 1024


def test_cpu_time_without_proc_sums_the_processes_that_still_exist(monkeypatch: pytest.MonkeyPatch) -> None:
    def process(pid: int) -> SimpleNamespace:
        if pid == 2:
            raise psutil.NoSuchProcess(pid)
        return SimpleNamespace(cpu_times=lambda: SimpleNamespace(user=pid, system=0.25))

    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        patch_everywhere(patch, psutil, Process=process)
        seconds = resource_usage.cpu_seconds([1, 2, 3])
    assert seconds == 4.5
