"""The `aurora-lab` command group: loads subcommands lazily and reports their errors."""

import importlib
import os
import sys
from collections.abc import Sequence
from functools import partial
from typing import Any, NoReturn

import click

from aurora_lab.cli import invocation, small_install
from aurora_lab.cli.commands import COMMANDS, COMMANDS_BY_AUDIENCE
from aurora_lab.cli.encoding import enable_transliteration
from aurora_lab.cli.errors import CommandError, explain_os_error, log_traceback
from aurora_lab.cli.options import home_option
from aurora_lab.common.environment import isolated_environment, use_environment
from aurora_lab.common.signals import handle_signals
lazy from aurora_lab.cli.context import USER_FACING_ERRORS
lazy from aurora_lab.cli.sanitize import escape_controls
lazy from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, find_enclosing_course, find_places
lazy from aurora_lab.emulator.controlplane.release import release_version

ISOLATED_COMMANDS = frozenset({"bench", "bill", "build", "grade", "points", "torture"})
"""Commands that run without the user's AWS and database client settings. They call a region from this process, and
start no user program that would need those settings.
"""

COMPLETION_VARIABLE = "_AURORA_LAB_COMPLETE"
"""The environment variable that a shell sets to request tab completion."""


class AuroraLabGroup(click.Group):
    """The command group. Without a subcommand, it runs `open`."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - `ctx` is required by click's signature
        return [name for name in COMMANDS if not self._is_unavailable(name)]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        if cmd_name not in COMMANDS:
            return None
        if self._is_unavailable(cmd_name):
            raise CommandError(small_install.course_missing_message())
        module = importlib.import_module(COMMANDS[cmd_name].module)
        command = getattr(module, f"{cmd_name}_command")
        assert isinstance(command, click.Command)
        return command

    def format_help_text(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if small_install.is_small_install():
            formatter.write_paragraph()
            with formatter.indentation():
                formatter.write_text(small_install.HELP)
        else:
            super().format_help_text(ctx, formatter)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        available = self.list_commands(ctx)
        width = max(map(len, available))  # one column width for all sections
        for audience, commands in COMMANDS_BY_AUDIENCE.items():
            if rows := [
                (name.ljust(width), commands[name].summary) for name in commands if name in available
            ]:
                with formatter.section(audience):
                    formatter.write_dl(rows)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Treat `aurora-lab`, `aurora-lab --no-browser` and `aurora-lab 05` as `aurora-lab open …`."""
        if not ctx.resilient_parsing and self._defaults_to_open(args):
            args = ["open", *args]
        return super().parse_args(ctx, args)

    def main(  # type: ignore[override]  # it always exits, so it has no `standalone_mode`
        self, args: Sequence[str] | None = None, prog_name: str | None = None, **extra: Any
    ) -> NoReturn:
        """Run the command, and print a failure as a short message instead of a traceback.

        The exit code of a failure is 1, unless the exception has its own.
        """
        enable_transliteration()
        if prog_name is None:  # resolve it now, because a command may change the environment
            prog_name = (
                invocation.PROGRAM_NAME
                if COMPLETION_VARIABLE in os.environ
                else invocation.detect_invocation(os.environ, sys.argv[0])
            )
        fail = partial(_exit_with_error, prog_name)
        try:
            with handle_signals():
                result = super().main(args, prog_name, COMPLETION_VARIABLE, standalone_mode=False, **extra)
        except click.Abort, KeyboardInterrupt:
            sys.exit(130)
        except click.UsageError as error:
            path = error.ctx.command_path if error.ctx else prog_name
            fail(f"{error.format_message()} See `{path} --help`.")
        except click.ClickException as error:
            fail(error.format_message(), error.exit_code)
        except Exception as error:
            fail(_format_error(error))
        sys.exit(result if isinstance(result, int) else 0)

    def _is_unavailable(self, command: str) -> bool:
        return command in small_install.COURSE_COMMANDS and small_install.is_small_install()

    def _defaults_to_open(self, args: list[str]) -> bool:
        """Return whether `args` has no subcommand, only options of `open` or a lesson number."""
        if {"-h", "--help", "--version"}.intersection(args):
            return False
        options_with_value = {"--home", "--runtime", "--scale", "--port", "--workspace"}
        remaining = iter(args)
        for arg in remaining:
            if arg in options_with_value:
                next(remaining, None)
            elif not arg.startswith("-"):
                return arg[0].isdecimal()
        return True


def _format_error(error: Exception) -> str:
    """Return the message for any exception. Log the traceback of an unexpected one."""
    if small_install.is_small_install() and isinstance(error, (CourseError, ModuleNotFoundError)):
        return small_install.course_missing_message()
    if isinstance(error, USER_FACING_ERRORS):
        return str(error)
    if isinstance(error, OSError) and (message := explain_os_error(error)):
        return message
    log_path = log_traceback(error)
    detail = " ".join(str(error).split()) or "no message"
    return (
        f"Unexpected error ({type(error).__name__}: {detail}). The details are in {log_path}. Please report it, "
        "and attach that file."
    )


def _exit_with_error(prog_name: str, message: str, code: int = 1) -> NoReturn:
    click.echo(
        f"aurora-lab: {escape_controls(invocation.replace_program_name(message, prog_name))}", err=True
    )
    sys.exit(code)


def _show_version(ctx: click.Context, _parameter: click.Parameter, is_requested: bool) -> None:
    """Print the version. It includes a hash of the package's source, so compute it only for `--version`.
    `click.version_option` would need it on every run.
    """
    if is_requested and not ctx.resilient_parsing:
        click.echo(f"aurora-lab, version {release_version()}")
        ctx.exit()


@click.command(cls=AuroraLabGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_version,
    help="Show the version and exit.",
)
@home_option
def main() -> None:
    """Learn Amazon Aurora by experiment, on a local Aurora region.

    Without a command, aurora-lab starts the region and opens the lessons in JupyterLab. See `aurora-lab open --help`
    to choose a port or a folder, or to run without a browser.
    """
    context = click.get_current_context()
    if context.invoked_subcommand in {*small_install.COURSE_COMMANDS, "reset"}:
        _choose_course(context)
    if context.invoked_subcommand in ISOLATED_COMMANDS:
        context.with_resource(isolated_environment())


def _choose_course(context: click.Context) -> None:
    """Name the course in the environment, since the processes that a command starts have other working folders."""
    folder = find_places().root if os.environ.get(COURSE_ENV_VAR) else find_enclosing_course()
    if folder is None:
        return
    if context.invoked_subcommand == "grade" and folder != find_places().root:
        raise CommandError(
            f"{folder} has a course file, but it could be a learner's, whose checks would run as you. If the course "
            f"is yours, grade with `uv run` there, or set {COURSE_ENV_VAR} to it. Otherwise, grade from another folder."
        )
    context.with_resource(use_environment({**os.environ, COURSE_ENV_VAR: str(folder)}))
    _ = (
        find_places().course
    )  # An invalid file is reported here, before a command takes it for missing lessons.
