"""What processes take, and whether they live, as /proc says it."""

from __future__ import annotations

import subprocess
import sys

import psutil
import pytest

from aurora_lab.emulator.runtime import processes, resource_usage
from support.live.region import eventually

WORK = """
import sys
held = bytearray(50 << 20)
sum(range(5_000_000))
print(flush=True)
sys.stdin.readline()
more = bytearray(b"x" * (100 << 20))
print(flush=True)
sys.stdin.readline()
"""


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere psutil says it")
def test_a_process_is_measured_until_it_ends() -> None:
    with subprocess.Popen([sys.executable, "-c", WORK], stdin=-1, stdout=-1, text=True) as program:
        assert program.stdin is not None
        assert program.stdout is not None
        program.stdout.readline()
        process = psutil.Process(program.pid)
        used = process.cpu_times()
        assert resource_usage.cpu_seconds([program.pid]) == pytest.approx(used.user + used.system, abs=0.05)
        known: resource_usage.PssCache = {}
        before = resource_usage.memory_bytes([program.pid], known)
        # It has just begun to wait, for which it may take a page.
        assert resource_usage.memory_bytes([program.pid], known) == pytest.approx(before, abs=1 << 20)
        program.stdin.write("\n")
        program.stdin.flush()
        program.stdout.readline()
        assert resource_usage.memory_bytes([program.pid], known) > before + (90 << 20)
        assert processes.is_alive(process)
        assert processes.is_alive(process)
        program.kill()
        eventually(lambda: not processes.is_alive(process), "it has ended, and nobody has waited for it")
    assert not processes.is_alive(process)
    assert resource_usage.cpu_seconds([program.pid]) == 0
    assert resource_usage.memory_bytes([program.pid], known) == 0
