"""Pastes text into a shell whose only programs are stubs, and records their calls."""

import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

import pytest

SCRIPT = ("bash", "--norc", "-s")
"""A noninteractive shell, which runs a command as its author intended: with comments, and no history expansion."""
PROMPTS = {"bash": ("bash", "--norc", "--noediting", "-i"), "zsh": ("zsh", "-f", "-i")}
REQUIRE_SUCCESS = "\n[ $? = 0 ]\n"
"""Follows each block of a script, because `bash -e` ignores a failure before `&&`."""
STUB = """#!/bin/sh
IFS='|'
printf '%s\\0' "${0##*/}|$*" >> "$HOME/calls"
case ${0##*/} in
    aws) printf '17.1\\t17.2\\n' ;;
    date | wc) echo 3 ;;
esac
"""
"""`aws` prints two words, because zsh doesn't split a variable's value."""


def write_stubs(folder: Path, names: Iterable[str]) -> None:
    (folder / "stub").write_text(STUB)
    (folder / "stub").chmod(0o755)
    for name in names:
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).symlink_to(folder / "stub")


def paste(text: str, shell: tuple[str, ...], folder: Path) -> tuple[list[str], str]:
    """Return the stubs' calls, and the shell's errors. Calls are sorted, because a pipeline's are concurrent."""
    program = shutil.which(shell[0]) or pytest.skip(f"{shell[0]} is not installed")
    (folder / "calls").write_text("")
    result = subprocess.run(
        [program, *shell[1:]],
        input=f"{text}\n",
        env={"PATH": str(folder), "HOME": str(folder)},
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        start_new_session=True,  # an interactive shell would take over the tests' terminal
    )
    return sorted((folder / "calls").read_text().split("\0")[:-1]), result.stderr
