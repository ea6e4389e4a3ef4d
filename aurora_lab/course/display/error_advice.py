"""Explains the errors that a beginner's cells end with most often.

It is loaded before `lab` is imported, because a kernel restart loses that too. So it imports very little.
"""

import re
import textwrap
from collections.abc import Callable, Iterable
from subprocess import CalledProcessError
from typing import Any

from aurora_lab.common.advice import read_advice
from aurora_lab.course.display.cards import Card, Status, notice
from aurora_lab.course.display.error_causes import find_option_cause, find_python_cause, find_script_cause

MAX_MESSAGE_LENGTH = 200
INTERRUPTED = "Interrupted before it finished."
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
    code = error_code(error)
    return code in DUPLICATE_SQLSTATES or bool(ALREADY_EXISTS_CODE.fullmatch(code))


def error_code(error: BaseException) -> str:
    """Return PostgreSQL's SQLSTATE or AWS's error code, or "" for any other error."""
    return getattr(error, "sqlstate", None) or _aws_error_code(error)


def _aws_error_code(error: BaseException) -> str:
    response = getattr(error, "response", None)
    return str(response.get("Error", {}).get("Code", "")) if isinstance(response, dict) else ""


def describe_error(
    error: BaseException | None,
    source: str = "",
    notebook_cells: Iterable[str] = (),
    *,
    is_in_view: bool = False,
) -> str:
    """Say how the cell `source` failed, with the cause if it is certain. Return "" if it didn't fail.

    `is_in_view` says that the cell's output is next to the card, which then doesn't repeat the message.
    """
    if error is None:
        return _find_unreported_cause(source)
    if type(error).__name__ == "CellNotRunError":
        return "The lab didn't run it this time, and the card right below that cell says why."
    if isinstance(error, KeyboardInterrupt):
        return INTERRUPTED
    if isinstance(error, CalledProcessError) and is_script_error(error):
        return _describe_script_error(error)
    if isinstance(error, NameError) and _is_defined_elsewhere(error.name, source, notebook_cells):
        cause = f"The cell that defines `{error.name}` hasn't run, stopped early, or was undone."
    else:
        cause = _find_cause(error, source)
    name = _aws_error_code(error) or type(error).__name__
    message = "See the error above." if is_in_view else _shorten_message(error)
    return f"Failed with `{name}`. {cause or message}".strip()


def _find_cause(error: BaseException, source: str) -> str:
    return read_advice(getattr(error, "response", None)) or find_python_cause(error, source)


def _shorten_message(error: BaseException) -> str:
    response = getattr(error, "response", None)
    message = response.get("Error", {}).get("Message") if isinstance(response, dict) else None
    # PostgreSQL goes on with the statement, and a caret that needs a line of its own.
    summary = str(message or getattr(error, "msg", error)).partition("\nLINE ")[0]
    text = textwrap.shorten(summary, MAX_MESSAGE_LENGTH, placeholder=" …")
    return text and f"The error says “{text}”"


def _describe_script_error(error: CalledProcessError) -> str:
    return (
        find_script_cause(error.cmd.decode(errors="replace"), error.returncode)
        or f"The last command failed with exit code {error.returncode}. See its output above."
    )


def _find_unreported_cause(source: str) -> str:
    """Find a mistake in a cell that didn't fail: a script reports only its last status, and Python can catch errors."""
    return find_script_cause(source, 0) if source.lstrip().startswith("%%bash") else find_option_cause(source)


def shorten_script_tracebacks() -> None:
    """Make a failed `%%bash` cell end with one sentence. Its traceback would only show IPython's own code."""

    def get_renderer(error: CalledProcessError) -> Callable[[], list[str]]:
        if not is_script_error(error):
            raise AttributeError("_render_traceback_")  # IPython then shows the usual traceback
        return lambda: [f"\x1b[31mError:\x1b[0m {_describe_script_error(error)}"]

    CalledProcessError._render_traceback_ = property(get_renderer)  # type: ignore[attr-defined]


def advise(
    error: BaseException | None, source: str, notebook_cells: Iterable[str], has_lab: bool
) -> Card | None:
    """Return advice for the error that the cell `source` ended with, or None if there is none to give.

    `has_lab` says whether the kernel has imported `lab`, as the first cell of each lesson does.
    """
    if isinstance(error, NameError) and _is_defined_elsewhere(error.name, source, notebook_cells):
        return _advise_on_missing_name(str(error.name), has_lab)
    if is_script_error(error):
        return None  # Its traceback has the cause.
    cause = _find_cause(error, source) if error else _find_unreported_cause(source)
    return notice(cause) if cause else None


def _is_defined_elsewhere(name: str | None, source: str, notebook_cells: Iterable[str]) -> bool:
    word = re.escape(name or "")
    definition = re.compile(
        rf"^(?:(?:async def|def|class) {word}\b|(?:from \S+ )?import .*\b{word}\b|(?:\w+, )*{word}(?:, \w+)* = )",
        re.MULTILINE,
    )
    return bool(name) and any(
        definition.search(cell) for cell in notebook_cells if cell.strip() != source.strip()
    )


def _advise_on_missing_name(name: str, has_lab: bool) -> Card:
    if has_lab:
        advice = (
            f"Run the cell that defines it. If you restarted the kernel, {RESUME_CALL} restores most names."
        )
        return Card(
            Status.INFO,
            f"The cell that defines `{name}` hasn't run, stopped early, or was undone.",
            (("", advice),),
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
        if not result:
            return
        error = result.error_before_exec or result.error_in_exec
        cells = read_cells() if error else ()
        if card := advise(error, result.info.raw_cell.strip(), cells, "lab" in shell.user_ns):
            shell.display_pub.publish(card.mime_bundle())

    shell.events.register("post_run_cell", after_cell)
