"""Detects how the user invokes `aurora-lab`, so that messages show commands that work in their shell."""

import os
import re
import shlex
import shutil
import sys
import sysconfig
from pathlib import Path

import click

import aurora_lab
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.environment import SAVED_VARIABLE

PROGRAM_NAME = "aurora-lab"
_COMMAND_PATTERN = re.compile(rf"(?<=`){PROGRAM_NAME}(?=[ `])|(?<![\w/-]){PROGRAM_NAME}(?= env\b)")
"""Matches `aurora-lab` used as a command: after a backquote, or before `env` as in `EVAL_COMMANDS`."""


def detect_invocation(environ: Environment, argv0: str) -> str:
    """Return the command that runs `aurora-lab` in a shell with `environ`.

    This is `aurora-lab` if it is on the PATH, `uv run aurora-lab` in a checkout run by uv, and otherwise the
    program's path.
    """
    path = environ.get("PATH", "").split(os.pathsep)
    scripts_dir = sysconfig.get_path("scripts")
    if SAVED_VARIABLE not in environ and "UV" in environ and path[:1] == [scripts_dir]:
        path = path[1:]  # `uv run` adds this entry for its child process only
    executable = shutil.which(PROGRAM_NAME, path=os.pathsep.join(path))
    if executable is not None and Path(executable).resolve() == (Path(scripts_dir) / PROGRAM_NAME).resolve():
        return PROGRAM_NAME
    if "UV" in environ and is_source_checkout():
        return f"{_uv_command(Path(environ['UV']), path)} run {PROGRAM_NAME}"
    if Path(argv0).name == PROGRAM_NAME:
        return shlex.quote(str(Path(argv0).absolute()))
    return f"{shlex.quote(sys.executable)} -m aurora_lab.cli"


def is_source_checkout() -> bool:
    """Return whether the package runs from the repository rather than from an installed copy."""
    return (Path(aurora_lab.__file__).parents[1] / "pyproject.toml").is_file()


def with_user_invocation(message: str) -> str:
    """Return `message` with each `aurora-lab …` command written as this user must type it."""
    context = click.get_current_context(silent=True)
    invocation = context.find_root().info_name if context else None
    return replace_program_name(message, invocation or PROGRAM_NAME)


def replace_program_name(message: str, invocation: str) -> str:
    """Replace `aurora-lab` with `invocation` in each command in `message`."""
    return _COMMAND_PATTERN.sub(lambda _: invocation, message)


def print_message(message: str, *, error: bool = False) -> None:
    """Print a message, with its `aurora-lab` commands written as this user must type them."""
    click.echo(with_user_invocation(message), err=error)


def _uv_command(uv_path: Path, path: list[str]) -> str:
    """Return the command that runs uv. It isn't on the PATH if pipx runs it."""
    if shutil.which("uv", path=os.pathsep.join(path)):
        return "uv"
    return "pipx run uv" if "pipx" in uv_path.parts else shlex.quote(str(uv_path))
