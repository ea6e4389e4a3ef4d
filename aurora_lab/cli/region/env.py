"""`aurora-lab env`: prints shell commands that point AWS clients and psql at the region.

Values are quoted in each shell's syntax, so that none can run as a command.
"""

import os
import re
import shlex
import sys

import click
lazy import psutil

from aurora_lab.cli import context
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import home_option
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.emulator.client.environment import EnvironmentChange, activation_change, deactivation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients

SHELLS = ("bash", "zsh", "fish", "powershell")

EVAL_COMMANDS = {
    "bash": 'eval "$(aurora-lab env)"',
    "zsh": 'eval "$(aurora-lab env)"',
    "fish": "aurora-lab env | source",
    "powershell": "aurora-lab env | Out-String | Invoke-Expression",
}
"""For each shell, the command that applies the output of `aurora-lab env`."""

_SHELL_BY_PROGRAM = {
    "bash": "bash",
    "sh": "bash",
    "dash": "bash",
    "ksh": "bash",
    "zsh": "zsh",
    "fish": "fish",
    "pwsh": "powershell",
    "powershell": "powershell",
}


@click.command("env")
@click.option(
    "--shell", type=click.Choice(SHELLS), help="The shell syntax to print (default: your current shell)."
)
@click.option("--unset", is_flag=True, help="Print commands that restore your previous AWS settings.")
@home_option
def env_command(shell: str | None, unset: bool) -> None:
    """Print shell commands that point AWS clients and psql at the region.

    Apply them with: eval "$(aurora-lab env)"

    Drivers that don't use libpq (asyncpg, pg8000, node-postgres, JDBC) need more to resolve endpoint names: see
    aurora-lab hosts --help
    """
    home = context.get_home()
    shell = shell or detect_shell()
    if unset:
        change = deactivation_change(home, find_psql_folder(), os.environ)
    else:
        info = context.require_running_region(home)
        context.warn_if_region_outdated(home)
        configure_shell_clients(home, info, os.environ)
        change = activation_change(home, info, find_psql_folder(), os.environ)
    click.echo(format_shell_commands(change, shell), nl=False)
    if sys.stdout.isatty():
        eval_command = EVAL_COMMANDS[shell].replace(
            "aurora-lab env", "aurora-lab env --unset" if unset else "aurora-lab env"
        )
        print_message(f"# Nothing has changed yet. To apply these lines: {eval_command}", error=True)


def format_shell_commands(change: EnvironmentChange, shell: str) -> str:
    """Return the commands that apply `change` in `shell`, which is one of SHELLS.

    Each line ends in a semicolon, so that `eval` works even without quotes.
    """
    lines = [_format_unset(name, shell) for name in change.unset]
    lines += [_format_export(name, value, shell) for name, value in change.values.items()]
    return "".join(f"{line};\n" for line in lines)


def detect_shell() -> str:
    """Return the nearest shell among this process's ancestors."""
    try:
        names = [process.name() for process in psutil.Process().parents()]
    except psutil.Error:
        names = []
    for name in names:
        if shell := _SHELL_BY_PROGRAM.get(name.removesuffix(".exe").lstrip("-").lower()):
            return shell
    return "bash"


def _format_export(name: str, value: str, shell: str) -> str:
    if shell == "fish":
        if name == "PATH":
            return "set -gx PATH " + " ".join(_quote_for_fish(folder) for folder in value.split(os.pathsep))
        return f"set -gx {name} {_quote_for_fish(value)}"
    if shell == "powershell":
        quoted = re.sub("['\u2018-\u201b]", r"\g<0>\g<0>", value)  # typographic quotes end a string, too
        return f"$env:{name} = '{quoted}'"
    return f"export {name}={shlex.quote(value)}"


def _format_unset(name: str, shell: str) -> str:
    if shell == "fish":
        return f"set -e {name}"
    if shell == "powershell":
        return f"Remove-Item -ErrorAction SilentlyContinue Env:{name}"
    return f"unset {name}"


def _quote_for_fish(value: str) -> str:
    escaped = value.replace("\\", "\\\\").replace("'", "\\'")
    return f"'{escaped}'"
