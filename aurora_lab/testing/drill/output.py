"""Reads the output of the program under the drill: its last error, and what it said when it exited."""

from __future__ import annotations

import re
from collections.abc import Sequence

READ_ONLY = re.compile(r"read.only (transaction|option|mode)|ReadOnlySqlTransaction", re.IGNORECASE)
"""How PostgreSQL's SQLSTATE 25006 and MySQL's errors 1290 and 1836 are worded."""
ERROR = re.compile(rf"error|exception|fatal|panic|failed|{READ_ONLY.pattern}", re.IGNORECASE)
CONTINUED = (" ", "\t", "(", "HINT:", "DETAIL:", "CONTEXT:", "LINE ")
"""How the lines begin that only add to an error."""
EXIT_SECONDS = 1.0
"""What a program prints for this long before its last line belongs to its exit."""

UNCAUGHT = re.compile(
    r"panic: |fatal error: |Exception in thread \"main\"|Unhandled exception|(PHP )?Fatal error: +Uncaught"
)
"""How Go, Java, .NET and PHP begin the report of an uncaught error."""
RUST_PANIC = re.compile(r"thread 'main'.* panicked at .*:$")
NODE_VERSION = re.compile(r"Node\.js v\d")
NODE_CARET = re.compile(r"\s*\^+\s*$")
TRACEBACK = "Traceback (most recent call last):"
OUTERMOST_FRAME = re.compile(r", in (<module>|_run_module_as_main)$")
NO_MESSAGE = re.compile(r"exit status \d+$|npm (error|ERR!)|make(\[\d+\])?: \*\*\*|[\]})]+[;,]?$")
"""What `go run`, npm and make add when their child fails, and the end of a printed object."""


def last_error(lines: Sequence[str]) -> str:
    """The last line with an error; empty if there is none."""
    errors = [line for line in lines if ERROR.search(line) and not line.startswith(CONTINUED)]
    return errors[-1].strip() if errors else ""


def at_exit(lines: Sequence[tuple[float, str]]) -> list[str]:
    """The lines of a program's last moment, out of all with their times."""
    return [line for at, line in lines if at >= lines[-1][0] - EXIT_SECONDS]


def last_words(lines: Sequence[str]) -> str:
    """Why a program ended: its uncaught error, or else its last message.

    Not its last line with the word "error": it may have caught that one, and many errors have other names.
    """
    uncaught = _node_error(lines) or _other_runtime_error(lines) or _python_error(lines)
    return uncaught or next(reversed(_messages(lines)), "")


def _messages(lines: Sequence[str]) -> list[str]:
    return [
        line.strip()
        for line in lines
        if line.strip() and not line.startswith(CONTINUED) and not NO_MESSAGE.match(line)
    ]


def _node_error(lines: Sequence[str]) -> str:
    """Node.js prints the source line with a caret, the error, and then its own version."""
    end = max((number for number, line in enumerate(lines) if NODE_VERSION.match(line)), default=None)
    if end is None:
        return ""
    start = max((number + 1 for number in range(end) if NODE_CARET.match(lines[number])), default=0)
    report = lines[start:end]
    return last_error(report) or next(iter(_messages(report)), "")


def _other_runtime_error(lines: Sequence[str]) -> str:
    for number in reversed(range(len(lines))):
        if UNCAUGHT.match(lines[number]):
            return lines[number].strip()
        if RUST_PANIC.match(lines[number]):
            return next(iter(_messages(lines[number + 1 :])), lines[number].strip())
    return ""


def _python_error(lines: Sequence[str]) -> str:
    """The exception of the last uncaught traceback. Other threads and exit handlers may print after it."""
    starts = [number for number, line in enumerate(lines[:-1]) if line.endswith(TRACEBACK)]
    for start in reversed(starts):
        first_frame = lines[start + 1]
        exception, *later = _messages(lines[start + 1 :]) or [""]
        # A traceback begins where its exception was caught. If two begin alike, that place catches.
        survived = any(lines[other + 1] == first_frame for other in starts if other != start)
        if not later or (OUTERMOST_FRAME.search(first_frame) and not survived):
            return exception
    return ""
