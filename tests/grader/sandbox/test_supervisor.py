"""Tests of how the sandbox's supervisor finds and measures processes without /proc, as on macOS."""

import os
import shutil
import subprocess
import sys

import psutil
import pytest

from aurora_lab.grader.sandbox import supervisor
from support.live.region import eventually

pytestmark = pytest.mark.skipif(not shutil.which("ps", path="/bin"), reason="there is no ps here")


def test_descendants_are_found_and_killed_without_proc_filesystem(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(supervisor, "other_pids", list)
    script = "import subprocess, sys; subprocess.run([sys.executable, '-c', 'import time; time.sleep(60)'])"
    before = set(supervisor._descendant_pids(os.getpid()))
    with subprocess.Popen([sys.executable, "-c", script], start_new_session=True) as child:
        eventually(lambda: len(supervisor._descendant_pids(child.pid)) == 1, "the grandchild has started", 30)
        (grandchild,) = supervisor._descendant_pids(child.pid)
        assert set(supervisor._descendant_pids(os.getpid())) - before == {child.pid, grandchild}
        for pid in (grandchild, child.pid):
            supervisor._send_signal(pid, 9)
    assert set(supervisor._descendant_pids(os.getpid())) <= before


def test_memory_reported_by_ps_matches_process_rss() -> None:
    ((pid, kilobytes),) = supervisor._query_ps("rss", "-p", str(os.getpid()))
    assert pid == os.getpid()
    assert kilobytes * 1024 == pytest.approx(psutil.Process().memory_info().rss, rel=0.2)
