"""Tests that on native Windows the command line and the lab point to WSL2 before any import can fail."""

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
    # Modules that Windows lacks, or that aren't installed there.
    if name.partition(".")[0] in {"fcntl", "resource", "termios", "pwd", "grp", "psutil", "psycopg", "click"}:
        raise ModuleNotFoundError(f"No module named {name!r}")
    return real(name, *rest, **more)
builtins.__import__ = no_import
"""
WSL2_MESSAGE = "aurora-lab needs Linux, so on Windows it runs in WSL2. Type `wsl --install` in PowerShell"


@pytest.mark.parametrize("module", ["aurora_lab.cli.main", "aurora_lab.cli"])
def test_command_on_windows_exits_with_wsl2_hint(module: str) -> None:
    """The `aurora-lab` script imports `aurora_lab.cli.main`, and `python -m aurora_lab.cli` imports the package."""
    result = run_command([sys.executable, "-c", f"{WINDOWS}\nimport {module}"])
    assert (result.returncode, result.stdout) == (1, "")
    (line,) = result.stderr.splitlines()
    assert line.startswith(WSL2_MESSAGE)


@pytest.mark.extended
def test_importing_lab_on_windows_shows_wsl2_hint_without_traceback() -> None:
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
    result = run_command([sys.executable, "-W", "ignore", "-c", code], check=True)
    error_type, output = json.loads(result.stdout.splitlines()[-1])
    assert error_type == "WrongSystemError"
    assert output.startswith(WSL2_MESSAGE)
    assert len(output.splitlines()) == 1
