"""Tests the shell commands that `aurora-lab env` prints, and how it detects the shell."""

import os
import shutil
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.cli.region.env import SHELLS, detect_shell, format_shell_commands
from aurora_lab.emulator.client.environment import EnvironmentChange
from support import marks
from support.commands import run_command

pytestmark = marks.isolated_cli

SPECIAL_VALUES = {
    "A_QUOTES": """it's "so" `quoted` $HOME $(id) \\ \\' !x""",
    "A_APOSTROPHE": "Zoë\u2019s \u2018files\u2019",
    "A_NEWLINE": "one\ntwo",
    "A_SPACES": "  two  spaces ; and & more | * ? ~ # %PATH% ",
    "A_EMPTY": "",
    "A_LETTERS": "Zürich – 東京",
}
PROGRAMS = {"bash": "bash", "zsh": "zsh", "fish": "fish", "powershell": "pwsh"}


def environment_after(shell: str, lines: str, environ: dict[str, str]) -> dict[str, str]:
    """Return the environment of a real shell after it has evaluated `lines`."""
    program = shutil.which(PROGRAMS[shell])
    if program is None:
        pytest.skip(f"{PROGRAMS[shell]} is not installed here")
    call = {
        "bash": [program, "--norc", "-c", 'eval "$1"; env -0', "-"],
        "zsh": [program, "-f", "-c", 'eval "$1"; env -0', "-"],
        "fish": [program, "-N", "-c", 'echo "$argv[1]" | source; env -0'],
        "powershell": [program, "-NoProfile", "-Command", "$env:SCRIPT | Invoke-Expression; env -0"],
    }[shell]
    if shell == "powershell":  # It would append an argument to the command.
        environ = {**environ, "SCRIPT": lines}
    else:
        call.append(lines)
    result = subprocess.run(call, env=environ, capture_output=True, check=True, timeout=60)
    pairs = (item.partition("=") for item in result.stdout.decode().split("\0") if item)
    return {name: value for name, _, value in pairs}


@pytest.mark.parametrize("shell", SHELLS)
def test_special_characters_survive_evaluation_in_each_shell(shell: str, tmp_path: Path) -> None:
    path = os.pathsep.join([str(tmp_path / "a 'b' $c"), "/usr/bin", "/bin"])
    change = EnvironmentChange({**SPECIAL_VALUES, "PATH": path}, ("GONE", "NEVER_THERE"))
    before = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GONE": "x", "STAYS": "y"}
    after = environment_after(shell, format_shell_commands(change, shell), before)
    assert {name: after.get(name) for name in SPECIAL_VALUES} == SPECIAL_VALUES
    assert after["PATH"] == path
    assert after["STAYS"] == "y"
    assert "GONE" not in after


def test_unquoted_bash_eval_works_for_plain_values() -> None:
    lines = format_shell_commands(EnvironmentChange({"ONE": "1", "TWO": "two"}, ("GONE",)), "bash")
    result = run_command(
        ["bash", "--norc", "-c", 'eval $1; echo "$ONE $TWO ${GONE-gone}"', "-", lines],
        env={"PATH": os.environ["PATH"], "GONE": "x"},
        check=True,
    )
    assert result.stdout == "1 two gone\n"


@pytest.mark.parametrize(
    ("ancestors", "shell"),
    [
        (["uv", "zsh", "tmux", "bash"], "zsh"),
        (["-bash"], "bash"),
        (["python3.12", "pwsh.exe"], "powershell"),
        (["fish"], "fish"),
        (["sh", "make"], "bash"),
    ],
)
def test_detect_shell_picks_nearest_shell_among_parent_processes(
    ancestors: list[str], shell: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    parents = [Mock(**{"name.return_value": name}) for name in ancestors]
    monkeypatch.setattr("psutil.Process.parents", lambda _process: parents)
    assert detect_shell() == shell
