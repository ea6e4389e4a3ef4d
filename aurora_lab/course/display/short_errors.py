"""Shortens tracebacks of AWS and database errors to the message and the notebook's lines.

The full tracebacks are forty lines of library code. The hook is an exception's `_render_traceback_` method, which
IPython calls in every front end.
"""

import re
import sys
import traceback
from types import TracebackType

import psycopg
from botocore.exceptions import BotoCoreError, ClientError

NOTEBOOK_MODULE = "__main__"
"""The module in which a notebook's cells run."""
UNKNOWN_HOST = re.compile(r"""(?:does not match host name|failed to resolve host) ["'](\w+)["']""")


def shorten_tracebacks(*error_types: type[Exception]) -> None:
    """Shorten the tracebacks of these exception types in this process. The default is botocore's and psycopg's."""
    for error_type in error_types or (ClientError, BotoCoreError, psycopg.Error):
        error_type._render_traceback_ = _render_short_traceback  # type: ignore[attr-defined]


def _render_short_traceback(error: BaseException) -> list[str]:
    """Return the error's name and message, and the notebook lines in its traceback."""
    lines = [f"\x1b[31m{_error_name(error)}\x1b[0m: {_error_message(error)}"]
    notebook_lines = _notebook_lines(error.__traceback__)
    lines += [f"    line {number}: {source}" for number, source in notebook_lines]
    if (host := UNKNOWN_HOST.search(str(error))) and hasattr(sys.modules[NOTEBOOK_MODULE], host[1]):
        lines.append(f"`{host[1]}` is the name of a variable. To use its value, write it without quotes.")
    return lines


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
