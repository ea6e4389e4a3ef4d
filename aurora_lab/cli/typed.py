"""Finds out how the user runs `aurora-lab`, so that messages show commands that work there."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import sys
import sysconfig
from collections.abc import Mapping
from pathlib import Path

import click

import aurora_lab
from aurora_lab.emulator.client.environment import SAVED_VARIABLE

NAME = "aurora-lab"
_COMMAND = re.compile(rf"(?<=`){NAME}(?=[ `])|(?<![\w/-]){NAME}(?= env\b)")
"""`aurora-lab …` as a command to type: after a backquote, or in what a shell is to carry out (`USE` in `shells`)."""


def program(environ: Mapping[str, str], started: str) -> str:
    """The command for `aurora-lab` in a shell with `environ`; `started` is the program's own path.

    That is `aurora-lab` if the shell finds it, `uv run aurora-lab` in a checkout that uv runs, and otherwise the
    program's path.
    """
    path = environ.get("PATH", "").split(os.pathsep)
    ours = sysconfig.get_path("scripts")
    if SAVED_VARIABLE not in environ and "UV" in environ and path[:1] == [ours]:
        path = path[1:]  # put there by `uv run`, for its child only
    found = shutil.which(NAME, path=os.pathsep.join(path))
    if found is not None and Path(found).resolve() == (Path(ours) / NAME).resolve():
        return NAME
    if "UV" in environ and in_checkout():
        return f"{_uv(Path(environ['UV']), path)} run {NAME}"
    if Path(started).name == NAME:
        return shlex.quote(str(Path(started).absolute()))
    return f"{shlex.quote(sys.executable)} -m aurora_lab.cli"


def in_checkout() -> bool:
    """Whether the package is used from the project's own folder, not from an installed copy."""
    return (Path(aurora_lab.__file__).parents[1] / "pyproject.toml").is_file()


def as_typed(sentence: str) -> str:
    """The sentence with each `aurora-lab …` command as this user has to type it."""
    context = click.get_current_context(silent=True)
    typed = context.find_root().info_name if context else None
    return with_program(sentence, typed or NAME)


def with_program(sentence: str, typed: str) -> str:
    """The sentence with `typed` in place of `aurora-lab` in each command."""
    return _COMMAND.sub(lambda _: typed, sentence)


def say(sentence: str, *, error: bool = False) -> None:
    """Print a sentence that may name commands."""
    click.echo(as_typed(sentence), err=error)


def _uv(program: Path, path: list[str]) -> str:
    """The command for uv, which isn't on the PATH if pipx runs it."""
    if shutil.which("uv", path=os.pathsep.join(path)):
        return "uv"
    return "pipx run uv" if "pipx" in program.parts else shlex.quote(str(program))
