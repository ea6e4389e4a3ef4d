"""A kernel's own server of the AWS CLI."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.kernel.quick_aws import QuickAws
from aurora_lab.emulator.client.environment import UNREACHABLE_REGION, activation_change, offline_change
from aurora_lab.emulator.client.launchers import lab_bin_folders
from support.waiting import eventually

pytestmark = [
    pytest.mark.extended,
    pytest.mark.skipif(sys.platform != "linux", reason="the server needs Linux"),
]

CELL = SimpleNamespace(raw_cell="%%bash\naws --version")
LAB_CLI = f"{lab_bin_folders()[0]}/aws"


@pytest.fixture
def hook(monkeypatch, tmp_path):
    connected = activation_change(Home(tmp_path), UNREACHABLE_REGION, None, {"PATH": "/usr/bin:/bin"})
    monkeypatch.setattr(os, "environ", connected.apply({"HOME": str(tmp_path)}))
    hook = QuickAws()
    yield hook
    if hook._server:
        hook._server.kill()
        hook._server.wait()
    if hook._folder:
        hook._folder.cleanup()


def run_aws():
    return subprocess.run(
        ["aws", "rds", "wait"], env=os.environ, input="", capture_output=True, text=True, check=False
    )


def test_calls_go_to_a_private_server_which_is_restarted_and_gives_the_same_output(hook):
    hook.pre_run_cell(SimpleNamespace(raw_cell="1 + 1"))
    assert (shutil.which("aws"), hook._server) == (LAB_CLI, None)
    expected = run_aws()
    for _ in range(2):
        hook.pre_run_cell(CELL)
        result = run_aws()
        assert (result.returncode, result.stdout, result.stderr) == (expected.returncode, "", expected.stderr)
        assert psutil.Process(hook._server.pid).cpu_times().children_user > 0
        hook._server.kill()
        hook._server.wait()
        assert run_aws().stderr == expected.stderr
    folder = Path(shutil.which("aws")).parent
    assert folder.stat().st_mode & 0o077 == 0
    assert str(folder) not in offline_change(os.environ).values["PATH"]


def test_learners_own_aws_cli_is_left_alone(hook, tmp_path):
    own = Home(tmp_path).programs_folder / "aws"
    own.parent.mkdir()
    own.touch(0o755)
    hook.pre_run_cell(CELL)
    assert (shutil.which("aws"), hook._server) == (str(own), None)


def test_nothing_changes_where_the_client_cannot_be_installed(hook, monkeypatch):
    path = os.environ["PATH"]
    monkeypatch.setattr(sys, "executable", f"{Path(sys.executable).parent}/my python")
    hook.pre_run_cell(CELL)
    assert (os.environ["PATH"], hook._server) == (path, None)


def test_server_exits_after_its_kernel_is_killed(tmp_path):
    kernel = """
import os, types
from aurora_lab.course.kernel.quick_aws import QuickAws
hook = QuickAws()
hook.pre_run_cell(types.SimpleNamespace(raw_cell="aws"))
print(hook._server.pid, flush=True)
os.system("aws --version > /dev/null")
os.kill(os.getpid(), 9)
"""
    environment = {"PATH": lab_bin_folders()[0], "HOME": str(tmp_path)}
    result = subprocess.run([sys.executable, "-c", kernel], env=environment, capture_output=True, check=False)
    folder = Path(f"/proc/{int(result.stdout)}/cwd")  # which a zombie lacks, too
    eventually(lambda: not folder.exists(), "the server has exited")
