"""Starts the learner's shell in a JupyterLab terminal, with the region's environment.

A shell's startup files may change the PATH, so the environment is set again after them. It is read from the running
region, whose ports may have changed since JupyterLab started.
"""

import os
import shlex
import shutil
import sys
from pathlib import Path

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.environment import program_folders

GRADING_NOTICE = (
    "Only your notebook is graded. If you solve an exercise here, also paste the commands into its cell, under "
    "%%bash."
)
_FILE_HEADER = "# Written by aurora-lab at each start; changes are lost.\n"
_ECHO_NOTICE = f"echo '{GRADING_NOTICE}'"
"""This syntax works in every supported shell."""
_BASHRC = """\
if [ -f ~/.bashrc ]; then . ~/.bashrc; fi
"""
_ZSHENV = """\
if [ -f "$AURORA_LAB_ZDOTDIR/.zshenv" ]; then . "$AURORA_LAB_ZDOTDIR/.zshenv"; fi
"""
_ZSHRC = """\
ZDOTDIR="$AURORA_LAB_ZDOTDIR"
unset AURORA_LAB_ZDOTDIR
if [ -f "$ZDOTDIR/.zshrc" ]; then . "$ZDOTDIR/.zshrc"; fi
"""


def write_startup_files(folder: Path) -> None:
    """Write the shell startup files that `terminal_command` refers to. Raise OSError on failure."""
    folders = os.pathsep.join(program_folders(None))
    activation = (
        f'export PATH={shlex.quote(folders)}:"$PATH"\neval "$({_env_command("bash")})"\n{_ECHO_NOTICE}\n'
    )
    startup_dir = _startup_dir(folder)
    startup_dir.mkdir(parents=True, exist_ok=True)
    for name, text in (
        ("bashrc", _BASHRC + activation),
        (".zshenv", _ZSHENV),
        (".zshrc", _ZSHRC + activation),
    ):
        (startup_dir / name).write_text(_FILE_HEADER + text, encoding="utf-8")


def terminal_command(folder: Path, environ: Environment) -> list[str]:
    """Return the command that starts the learner's `$SHELL` with the startup files in `folder`."""
    startup_dir = _startup_dir(folder)
    shell = environ.get("SHELL") or shutil.which("bash") or "/bin/sh"
    shell_name = Path(shell).name
    if shell_name == "bash":
        return [shell, "--rcfile", str(startup_dir / "bashrc"), "-i"]
    if shell_name == "zsh":
        user_zdotdir = environ.get("ZDOTDIR") or environ.get("HOME") or "/"
        return ["env", f"ZDOTDIR={startup_dir}", f"AURORA_LAB_ZDOTDIR={user_zdotdir}", shell, "-i"]
    if shell_name == "fish":
        return [shell, "-i", "-C", f"{_env_command('fish')} | source; {_ECHO_NOTICE}"]
    return [shell]


def _env_command(shell: str) -> str:
    """Return the command that prints the region's environment. `-P` ignores modules in the current folder."""
    return shlex.join([sys.executable, "-P", "-m", "aurora_lab.cli", "env", "--shell", shell])


def _startup_dir(folder: Path) -> Path:
    return folder / "shells"
