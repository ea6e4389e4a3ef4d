"""Shortens tracebacks of AWS and database errors to the message and the notebook's lines.

The full tracebacks are forty lines of library code. The hook is an exception's `_render_traceback_` method, which
IPython calls in every front end.
"""

from __future__ import annotations

import sys
import traceback
from types import TracebackType

import psycopg
from botocore.exceptions import BotoCoreError, ClientError

NOTEBOOK_MODULE = "__main__"
"""The module in which a notebook's cells run."""
RAN_BEFORE_ADVICE = (
    "The resource already exists, and this line has run before. The rest of the cell was not run. To run it, put `#` "
    "in front of the call that creates the resource, and run the cell again. Then remove the `#`, because a grader "
    "needs that call."
)
DELETED_BEFORE_ADVICE = (
    "This line has run before. If it deleted the resource then, put `#` in front of it, and run the cell again. Then "
    "remove the `#`, because a grader needs that call. Otherwise, check the name."
)
EXISTED_BEFORE_ADVICE = (
    "The resource already exists, and the rest of the cell was not run. If you are continuing after a kernel restart, "
    "run `lab.resume()` instead of this cell. Otherwise, leave out the call that creates it."
)


def shorten_tracebacks(*error_types: type[Exception]) -> None:
    """Shorten the tracebacks of these exception types in this process. The default is botocore's and psycopg's."""
    for error_type in error_types or (ClientError, BotoCoreError, psycopg.Error):
        error_type._render_traceback_ = _render_short_traceback  # type: ignore[attr-defined]


def _render_short_traceback(error: BaseException) -> list[str]:
    """Return the error's name and message, and the notebook lines in its traceback."""
    lines = [f"\x1b[31m{_error_name(error)}\x1b[0m: {_error_message(error)}"]
    notebook_lines = _notebook_lines(error.__traceback__)
    lines += [f"    line {number}: {source}" for number, source in notebook_lines]
    if _error_name(error).endswith(("AlreadyExists", "AlreadyExistsFault")):
        ran_before = notebook_lines and _has_run_before(notebook_lines[0][1])
        lines.append(RAN_BEFORE_ADVICE if ran_before else EXISTED_BEFORE_ADVICE)
    elif _error_name(error).endswith(("NotFound", "NotFoundFault")) and notebook_lines:
        line = notebook_lines[0][1]
        lines += [DELETED_BEFORE_ADVICE] if ".delete_" in line and _has_run_before(line) else []
    return lines


def _has_run_before(line: str) -> bool:
    """Return whether a line of the running cell was also in an earlier cell that this kernel ran."""
    history = getattr(sys.modules[NOTEBOOK_MODULE], "In", [])
    return bool(line) and any(line in cell for cell in history[:-1])


def _error_name(error: BaseException) -> str:
    """Return AWS's error code, or else the name of the exception's class."""
    if isinstance(error, ClientError):
        return str(error.response["Error"].get("Code", type(error).__name__))
    return type(error).__name__


def _error_message(error: BaseException) -> str:
    if isinstance(error, ClientError):
        return str(error.response["Error"].get("Message", error))
    if type(error).__module__.startswith("pymysql") and len(error.args) == 2:
        number, message = error.args
        return f"{message} ({number})"
    return str(error)


def _notebook_lines(trace: TracebackType | None) -> list[tuple[int, str]]:
    """Return (line number, source) for each traceback frame in a notebook cell, outermost first."""
    frames = [frame for frame, _ in traceback.walk_tb(trace)]
    entries = zip(frames, traceback.extract_tb(trace), strict=True)
    return [
        (line.lineno or 0, line.line or "")
        for frame, line in entries
        if frame.f_globals.get("__name__") == NOTEBOOK_MODULE
    ]
