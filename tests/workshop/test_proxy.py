"""The proxy's pid file, as a crash leaves it."""

import os
import subprocess
import sys

import pytest

from aurora_lab.workshop.proxy import remove_stale_pid_file


@pytest.mark.parametrize("content", [str(os.getpid()), "", "99999999"], ids=["reused", "empty", "gone"])
def test_pid_that_is_no_proxy_is_forgotten(tmp_path, content):
    (path := tmp_path / "proxy.pid").write_text(content)
    remove_stale_pid_file(path)
    assert not path.exists()


def test_proxy_that_outlived_its_hub_stays_known(tmp_path):
    command = [sys.executable, "-c", "print(flush=True); input()", "--error-target", "/hub/error"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as proxy:
        proxy.stdout.readline()
        (path := tmp_path / "proxy.pid").write_text(str(proxy.pid))
        remove_stale_pid_file(path)
        proxy.communicate(b"\n")
    assert path.exists()
