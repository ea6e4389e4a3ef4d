"""Measures the CPU time and memory of processes."""

import contextlib
import os
import re
import sys
import threading
from collections.abc import Iterable
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime.processes import PROC

_MEMORY_FIELD = re.compile(r"^(Pss|RssAnon|RssFile|RssShmem):\s+(\d+) kB", re.MULTILINE)

PssCache = dict[int, tuple[bytes, int]]
"""Maps a process id to its resident page counts and its PSS at the last measurement."""


class CpuCounter:
    """Accumulates a server's CPU time on systems such as macOS, which don't report the time of exited processes.

    The total must never fall, or it would look like a restart. Time used after a process's last reading is lost.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._seconds_by_pid: dict[int, float] = {}
        self._total = 0.0

    def read(self, pids: Iterable[int]) -> float:
        with self._lock:
            previous = self._seconds_by_pid
            self._seconds_by_pid = {pid: cpu_seconds([pid]) for pid in pids}
            self._total += sum(
                max(0.0, now - previous.get(pid, 0.0)) for pid, now in self._seconds_by_pid.items()
            )
            return self._total


def cpu_seconds(pids: Iterable[int]) -> float:
    """Return the CPU time that the processes have used. On Linux, this includes their exited children."""
    if sys.platform != "linux":
        total = 0.0
        for pid in pids:
            with contextlib.suppress(psutil.Error):
                times = psutil.Process(pid).cpu_times()
                total += times.user + times.system
        return total
    return sum(map(_cpu_ticks, pids)) / os.sysconf("SC_CLK_TCK")


def _cpu_ticks(pid: int) -> int:
    """Return the user and system time of a process and its exited children, or 0 if it has exited."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:  # noqa: PTH123
            return sum(map(int, file.read().rpartition(b")")[2].split()[11:15]))
    except OSError, ValueError:
        return 0


def memory_bytes(pids: Iterable[int], cache: PssCache | None = None) -> int:
    """Return the total memory that the processes use.

    This is the sum of their proportional set sizes (PSS) if those are readable. Otherwise it is each process's
    private memory plus the largest shared part, or on macOS the sum of their resident memory.

    Linux walks all pages to compute a PSS. Frequent callers pass `cache`, which skips processes whose resident memory
    hasn't changed.
    """
    proportional = 0
    private = 0
    shared = 0
    cache = {} if cache is None else cache
    previous = dict(cache)
    cache.clear()
    for pid in pids:
        folder = PROC / str(pid)
        try:
            resident = _read_page_counts(folder)
            entry = previous.get(pid, (b"", 0))
            if not resident or entry[0] != resident:
                entry = resident, _read_memory_fields(folder / "smaps_rollup").get("Pss", 0)
            cache[pid] = entry
            proportional += entry[1]
            continue
        except ProcessLookupError:
            continue
        except OSError:
            pass
        try:
            status = _read_memory_fields(folder / "status")
            private += status.get("RssAnon", 0)
            shared = max(shared, status.get("RssFile", 0) + status.get("RssShmem", 0))
        except OSError:
            with contextlib.suppress(psutil.Error):
                private += psutil.Process(pid).memory_info().rss
    return proportional + private + shared


def _read_page_counts(folder: Path) -> bytes:
    """Return a process's numbers of resident and shared pages."""
    return b" ".join((folder / "statm").read_bytes().split()[1:3])


def _read_memory_fields(path: Path) -> dict[str, int]:
    """Return the memory fields of a file in /proc, in bytes."""
    return {name: int(size) * 1024 for name, size in _MEMORY_FIELD.findall(path.read_text())}
