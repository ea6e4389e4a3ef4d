"""On Windows itself, whoever types a command or imports the lab is told of WSL2; nothing else is imported first."""

from __future__ import annotations

import json
import sys

import pytest

from support import marks
from support.commands import run_command

pytestmark = marks.isolated_cli

WINDOWS = """
import builtins, sys
sys.platform = "win32"
real = builtins.__import__
def no_import(name, *rest, **more):
    # What Windows does not have ends the import of all that needs it; so does what was not installed there.
    if name.partition(".")[0] in {"fcntl", "resource", "termios", "pwd", "grp", "psutil", "psycopg", "click"}:
        raise ModuleNotFoundError(f"No module named {name!r}")
    return real(name, *rest, **more)
builtins.__import__ = no_import
"""
SENTENCE = (
    "aurora-lab does not run in Windows itself but in WSL2, its Linux: type `wsl --install` in PowerShell"
)


@pytest.mark.parametrize("module", ["aurora_lab.cli.main", "aurora_lab.cli"])
def test_a_command_typed_in_windows_says_where_it_runs(module: str) -> None:
    """`aurora-lab` imports the first, `python -m aurora_lab.cli` the second."""
    done = run_command([sys.executable, "-c", f"{WINDOWS}\nimport {module}"])
    assert (done.returncode, done.stdout) == (1, "")
    (line,) = done.stderr.splitlines()
    assert line.startswith(SENTENCE)


def test_a_notebook_in_windows_shows_the_sentence_and_no_traceback() -> None:
    code = """
import json, sys
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output
shell = InteractiveShell.instance()
sys.platform = "win32"
with capture_output() as captured:
    result = shell.run_cell("from aurora_lab import lab")
sys.platform = "linux"
print(json.dumps([type(result.error_in_exec).__name__, captured.stdout]))
"""
    done = run_command([sys.executable, "-W", "ignore", "-c", code], check=True)
    kind, shown = json.loads(done.stdout.splitlines()[-1])
    assert kind == "WrongSystemError"
    assert shown.startswith(SENTENCE)
    assert len(shown.splitlines()) == 1
