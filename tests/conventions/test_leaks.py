"""Tests that a file of tests which leaves something behind fails, and is named."""

import os
import re
import sys

import pytest

from aurora_lab.common.python_path import find_conflicting_folders
from support import TESTS_FOLDER
from support.commands import run_command

pytestmark = pytest.mark.extended

CONFTEST = """
import os, threading
import pytest

read_end, write_end = os.pipe()  # Its readers exit with this process.

def start_thread(stop):
    threading.Thread(target=stop.wait, daemon=True).start()

@pytest.fixture(scope="session")
def stop():
    event = threading.Event()
    yield event
    event.set()
"""
IMPORTS = """
import os, shutil, subprocess, threading
from aurora_lab.common import timeouts
from conftest import read_end, start_thread
"""
LEAKS = {
    "thread": "(): start_thread(threading.Event())",
    "child": '(): subprocess.Popen(["cat"], stdin=read_end, env={})',
    "daemon": '(): subprocess.run(["sh", "-c", "exec 3<&0; (read line <&3) &"], stdin=read_end)',
    "function": "(): shutil.which = print",
    "method": "(): timeouts.StallTimeout.expired = print",
    "distant": '(): __import__("sys").modules["aurora_lab.common.cancellation"].cancellable = print',
    "variable": '(): os.environ["LEFT"] = "1"',
    "thread_beside_the_fixture": "(stop): start_thread(threading.Event())",
}
CLEAN = {
    "thread_of_the_fixture": "(stop): start_thread(stop)",
    "restored": '(monkeypatch): monkeypatch.setattr(shutil, "copy", print); subprocess.run(["true"])',
}


def test_only_the_files_that_leave_something_behind_are_named(tmp_path):
    (tmp_path / "conftest.py").write_text(CONFTEST)
    for name, test in (LEAKS | CLEAN).items():
        (tmp_path / f"test_{name}.py").write_text(f"{IMPORTS}def test_first{test}\ndef test_last(): pass\n")
    result = run_command(
        [sys.executable, "-m", "pytest", "-p", "support.plugins.leaks", "-o", "exit_seconds=0.2"],
        cwd=tmp_path,
        env={
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(TESTS_FOLDER),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        },
    )
    assert set(re.findall(r"in test_(\w+)\.py left ", result.stdout)) == set(LEAKS)
    assert result.returncode == 1


def test_no_folder_of_tests_shadows_an_installed_module():
    """A subprocess of the lab would then drop `support` from its path."""
    assert find_conflicting_folders(str(TESTS_FOLDER)) == []
