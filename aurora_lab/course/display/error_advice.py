"""Explains the errors that a beginner's cells end with most often.

It is loaded before `lab` is imported, because a kernel restart loses that too. So it imports very little.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from subprocess import CalledProcessError
from typing import Any

from aurora_lab.course.display.cards import Card, Status

PYTHON_LINE = re.compile(
    r"^(?:import \w+$|from [\w.]+ import \w|print\(|[a-z_]\w*(?:\.\w+)+\(|[a-z_]\w* = \S)", re.MULTILINE
)
SHELL_LINE = re.compile(
    r"\s*(?:\w+ = )?(aws|psql|pg_dump|pg_restore|mysql|tofu|terraform|aurora-lab) [-a-z\"$]"
)
BASH_SYNTAX_EXIT_CODES = (2, 127)
"""A syntax error, and a command that wasn't found."""
RESUME_CALL = "`lab.resume()`"
OUTAGE_ERROR_TYPES = frozenset(
    {
        "OperationalError",
        "WaiterError",
        "CalledProcessError",
        "TimeoutError",
        "ConnectionError",
        "KeyboardInterrupt",
    }
)
"""By name, because each database driver has its own OperationalError. A learner interrupts a cell that hangs."""
OUTAGE_ERROR_CODE = re.compile(r"ServiceUnavailable|Invalid\w+State(Fault)?")
ALREADY_EXISTS_CODE = re.compile(r".*(AlreadyExists?(Fault|Exception)?|ExistsException|\.Duplicate)")
DUPLICATE_SQLSTATES = ("42P04", "42P07", "42710")


def is_script_error(error: BaseException | None) -> bool:
    """Return whether a cell such as `%%bash` raised this error. IPython gives it the cell's bytes as its command."""
    return isinstance(error, CalledProcessError) and isinstance(error.cmd, bytes)


def may_be_outage(error: BaseException) -> bool:
    """Return whether an outage can cause this kind of error."""
    types = {kind.__name__ for kind in type(error).__mro__}
    return bool(types & OUTAGE_ERROR_TYPES or OUTAGE_ERROR_CODE.fullmatch(_aws_error_code(error)))


def is_already_exists_error(error: BaseException) -> bool:
    """Return whether AWS or PostgreSQL refused to create something that exists, such as a cluster or a table."""
    sqlstate = getattr(error, "sqlstate", None)
    return sqlstate in DUPLICATE_SQLSTATES or bool(ALREADY_EXISTS_CODE.fullmatch(_aws_error_code(error)))


def _aws_error_code(error: BaseException) -> str:
    response = getattr(error, "response", None)
    return str(response.get("Error", {}).get("Code", "")) if isinstance(response, dict) else ""


def describe_error(error: BaseException) -> str:
    """Return a sentence about how a cell ended, with the cause if it is certain."""
    if not (isinstance(error, CalledProcessError) and is_script_error(error)):
        return f"It stopped with `{_aws_error_code(error) or type(error).__name__}`, so the rest of it didn't run."
    python = PYTHON_LINE.search(script := error.cmd.decode(errors="replace"))
    if python and error.returncode in BASH_SYNTAX_EXIT_CODES:
        line = script[python.start() :].partition("\n")[0]
        return (
            f"`{line}` is Python, but the cell starts with `%%bash`, so the shell ran it. To use Python, delete the "
            "line `%%bash` and any shell commands."
        )
    return f"Its last command failed, with exit code {error.returncode}. The cell's output has the command's message."


def shorten_script_tracebacks() -> None:
    """Make a failed `%%bash` cell end with one sentence. Its traceback would only show IPython's own code."""

    def get_renderer(error: CalledProcessError) -> Callable[[], list[str]]:
        if not is_script_error(error):
            raise AttributeError("_render_traceback_")  # IPython then shows the usual traceback
        return lambda: [f"\x1b[31mThe shell cell failed.\x1b[0m {describe_error(error)}"]

    CalledProcessError._render_traceback_ = property(get_renderer)  # type: ignore[attr-defined]


def advise(
    error: BaseException | None, source: str, notebook_cells: Iterable[str], has_lab: bool
) -> Card | None:
    """Return advice for the error that the cell `source` ended with, or None if there is none to give.

    `has_lab` says whether the kernel has imported `lab`, as the first cell of each lesson does.
    """
    if isinstance(error, NameError) and error.name:
        return _advise_on_missing_name(
            error.name, [cell for cell in notebook_cells if cell != source], has_lab
        )
    is_unparsed = isinstance(error, SyntaxError) or type(error).__name__ == "UsageError"
    if is_unparsed and re.search(r"\S.*\n%%bash\b", source, re.DOTALL):
        return Card(
            Status.INFO, "`%%bash` only works as the first line of a cell.", (("", "Move it to the top."),)
        )
    if isinstance(error, SyntaxError) and (command := SHELL_LINE.match(error.text or "")):
        advice = f"Write `!{command[1]}` to run one command, or make `%%bash` the cell's first line."
        return Card(
            Status.INFO, f"`{command[1]}` is a shell command, but this cell is Python.", (("", advice),)
        )
    return None


def _advise_on_missing_name(name: str, other_cells: list[str], has_lab: bool) -> Card | None:
    word = re.escape(name)
    definition = re.compile(
        rf"^(?:(?:async def|def|class) {word}\b|(?:from \S+ )?import .*\b{word}\b|(?:\w+, )*{word}(?:, \w+)* = )",
        re.MULTILINE,
    )
    if not any(map(definition.search, other_cells)):
        return None  # a typo, which Python's own message describes
    if has_lab:
        advice = (
            f"Run the cell that defines it. If you restarted the kernel, {RESUME_CALL} restores most names."
        )
        return Card(
            Status.INFO, f"The cell that defines `{name}` hasn't run, or it stopped early.", (("", advice),)
        )
    rows = (
        ("Just starting?", "Run the lesson's cells in order, from the top."),
        (
            "Coming back?",
            "A new kernel has no variables, but your clusters are still there. To continue, run "
            f"`from aurora_lab import lab` and {RESUME_CALL}, and then this cell again.",
        ),
    )
    return Card(Status.INFO, f"This kernel doesn't know `{name}` yet.", rows)


def show_advice_after_errors(shell: Any, read_cells: Callable[[], list[str]]) -> None:
    """Show a card below each error that there is advice for. `read_cells` returns the notebook's code cells."""

    def after_cell(result: Any) -> None:
        error = result and (result.error_before_exec or result.error_in_exec)
        if error and (
            card := advise(error, result.info.raw_cell.strip(), read_cells(), "lab" in shell.user_ns)
        ):
            shell.display_pub.publish(card.mime_bundle())

    shell.events.register("post_run_cell", after_cell)
