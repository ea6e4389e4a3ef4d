"""Tests that a test which leaves something behind fails, and is named."""

from __future__ import annotations

import os
import re
import sys

import pytest

from support import TESTS_FOLDER
from support.commands import run_command

pytestmark = pytest.mark.slow(ci=True, on_edit=True, covers="tests/support/plugins/leaks.py")

TESTS = """
import os, shutil, subprocess, threading
import pytest
from aurora_lab.common import timeouts

read_end, write_end = os.pipe()  # Its readers exit with this process.

def start_thread(stop):
    threading.Thread(target=stop.wait, daemon=True).start()

@pytest.fixture(scope="module")
def stop():
    event = threading.Event()
    yield event
    event.set()

def test_thread(): start_thread(threading.Event())
def test_child(): subprocess.Popen(["cat"], stdin=read_end, env={})
def test_daemon(): subprocess.run(["sh", "-c", "exec 3<&0; (read line <&3) &"], stdin=read_end)
def test_function(): shutil.which = print
def test_method(): timeouts.StallTimeout.expired = print
def test_distant(): __import__("sys").modules["aurora_lab.compat.hook"].install = print
def test_variable(): os.environ["LEFT"] = "1"
def test_thread_of_the_fixture(stop): start_thread(stop)
def test_thread_beside_the_fixture(stop): start_thread(threading.Event())
def test_clean(monkeypatch):
    monkeypatch.setattr(shutil, "copy", print)
    subprocess.run(["true"])
"""


def test_only_the_tests_that_leave_something_behind_are_named(tmp_path):
    (tmp_path / "test_a.py").write_text(TESTS)
    result = run_command(
        [sys.executable, "-m", "pytest", "-p", "support.plugins.leaks", "-o", "exit_seconds=0.2"],
        cwd=tmp_path,
        env={
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(TESTS_FOLDER),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        },
    )
    named = set(re.findall(r"::test_(\w+) left ", result.stdout))
    assert named == {
        "thread",
        "child",
        "daemon",
        "function",
        "method",
        "variable",
        "thread_beside_the_fixture",
    }
    assert "in its file left a patch of aurora_lab.compat.hook.install" in result.stdout
    assert result.returncode == 1
