"""Finds the last error and the reason for an exit in the output of the program under test."""

import re
import signal
from collections.abc import Callable, Sequence

OutputLine = tuple[float, str]
"""The Unix time at which the program printed a line, and its text."""

READ_ONLY_PATTERN = re.compile(r"read.only (transaction|option|mode)|ReadOnlySqlTransaction", re.IGNORECASE)
"""Matches the messages of PostgreSQL's SQLSTATE 25006 and of MySQL's errors 1290 and 1836."""
DUPLICATE_KEY_PATTERN = re.compile(r"duplicate (key|entry)|UniqueViolation", re.IGNORECASE)
POOL_TIMEOUT_PATTERN = re.compile(
    r"pool.?(timeout|exhausted)|QueuePool limit|AcquireTimeout|Timeout (acquiring|exceeded when)"
    r"|(get|obtain) a connection|Connection is not available",
    re.IGNORECASE,
)
"""Matches what psycopg, SQLAlchemy, Sequelize, Knex, node-postgres, Rails and HikariCP say if a pool is empty."""
ERROR_PATTERN = re.compile(
    rf"error|exception|fatal|panic|failed|{READ_ONLY_PATTERN.pattern}|{DUPLICATE_KEY_PATTERN.pattern}",
    re.IGNORECASE,
)
CONTINUATION_PREFIXES = (" ", "\t", "(", "HINT:", "DETAIL:", "CONTEXT:", "LINE ")
"""Prefixes of lines that only continue an error message."""
CONNECTION_ERROR_PATTERN = re.compile(
    r"connect|closed|socket|server|pipe|EOF|time(d ?|-)?out|pool|sql|postgres|\bpg|\bpq\b|\b(08|57P)\w{2,3}\b"
    rf"|read.only|\bECONN|{DUPLICATE_KEY_PATTERN.pattern}",
    re.IGNORECASE,
)
CAUSE_PATTERN = re.compile(r"\s*(\[?cause\]?:|Caused by:|--->) \S")
"""Matches the cause that Node.js, Java and .NET print below an error that wraps it."""
MAX_QUOTED_LINES = 10
MAX_QUOTED_ERRORS = 4
RECENT_SECONDS = 0.5
EXIT_WINDOW_SECONDS = 1.0
"""Lines that are printed within this time before the last line count as part of the exit."""

UNCAUGHT_ERROR_PATTERN = re.compile(
    r"panic: |fatal error: |Exception in thread \"main\"|Unhandled exception|(PHP )?Fatal error: +Uncaught"
)
"""Matches the first line of an uncaught error in Go, Java, .NET and PHP."""
RUST_PANIC = re.compile(r"thread 'main'.* panicked at .*:$")
NODE_VERSION = re.compile(r"Node\.js v\d")
NODE_CARET = re.compile(r"\s*\^+\s*$")
TRACEBACK = "Traceback (most recent call last):"
OUTERMOST_FRAME = re.compile(r", in (<module>|_run_module_as_main)$")
NOISE_PATTERN = re.compile(r"exit status \d+$|npm (error|ERR!)|make(\[\d+\])?: \*\*\*|[\]})]+[;,]?$")
"""Matches the lines that `go run`, npm and make add when their child fails, and the end of a printed object."""


def last_error_line(lines: Sequence[str]) -> str:
    """Return the last line that reports an error or its cause, or an empty string."""
    errors = [
        line
        for line in lines
        if CAUSE_PATTERN.match(line)
        or (ERROR_PATTERN.search(line) and not line.startswith(CONTINUATION_PREFIXES))
    ]
    return errors[-1].strip() if errors else ""


def last_new_error(lines: Sequence[str], baseline: Sequence[str]) -> str:
    """Return the last connection error that the program didn't also print in `baseline`, or an empty string."""
    return last_error_line(list(filter(_new_error_filter(baseline), lines)))


def has_recurring_errors(lines: Sequence[OutputLine], baseline: Sequence[str], now: float) -> bool:
    """Return whether new connection errors keep coming. The lines of a single error all arrive at once."""
    is_new = _new_error_filter(baseline)
    timestamps = [at for at, line in lines if is_new(line) and last_error_line([line])]
    # A program that retries without any pause prints so fast that the lines we keep span less than a second. So the
    # errors also count as recurring if the last one is very recent.
    return len(timestamps) > 1 and (
        timestamps[-1] - timestamps[0] > 1 or now - timestamps[-1] < RECENT_SECONDS
    )


def _new_error_filter(baseline: Sequence[str]) -> Callable[[str], bool]:
    baseline_lines = {re.sub(r"\d+", "", line) for line in baseline}
    return lambda line: (
        bool(CONNECTION_ERROR_PATTERN.search(line)) and re.sub(r"\d+", "", line) not in baseline_lines
    )


def output_excerpt(lines: Sequence[str]) -> list[str]:
    """Return the last few lines, preceded by the last error and its causes if a long stack trace hides them."""
    distinct = list(dict.fromkeys(lines))
    last = distinct[-MAX_QUOTED_LINES:]
    errors = [line for line in distinct[:-MAX_QUOTED_LINES] if last_error_line([line])]
    return [*errors[-MAX_QUOTED_ERRORS:], "…", *last] if errors else last


def describe_exit(code: int) -> str:
    """Describe a return code. A negative code is the number of the signal that ended the process."""
    if code < 0:
        return f"ended with signal {-code} ({signal.strsignal(-code)})"
    return f"ended with exit code {code}"


def lines_before_exit(lines: Sequence[OutputLine]) -> list[str]:
    """Return the final burst of output, given (timestamp, line) pairs."""
    return [line for at, line in lines if at >= lines[-1][0] - EXIT_WINDOW_SECONDS]


def find_exit_message(lines: Sequence[str]) -> str:
    """Return the reason why a program exited: its uncaught error, or else its last message.

    Searching for the word "error" isn't enough: the program may have caught that error, and many error messages lack
    the word.
    """
    uncaught = _find_node_error(lines) or _find_other_uncaught_error(lines) or _find_python_error(lines)
    return uncaught or next(reversed(_message_lines(lines)), "")


def _message_lines(lines: Sequence[str]) -> list[str]:
    return [
        line.strip()
        for line in lines
        if line.strip() and not line.startswith(CONTINUATION_PREFIXES) and not NOISE_PATTERN.match(line)
    ]


def _find_node_error(lines: Sequence[str]) -> str:
    """Return Node.js's uncaught error, which it prints between a caret under the source line and its version."""
    end = max((index for index, line in enumerate(lines) if NODE_VERSION.match(line)), default=None)
    if end is None:
        return ""
    start = max((index + 1 for index in range(end) if NODE_CARET.match(lines[index])), default=0)
    report = lines[start:end]
    return last_error_line(report) or next(iter(_message_lines(report)), "")


def _find_other_uncaught_error(lines: Sequence[str]) -> str:
    """Return the root cause of the last uncaught error of Go, Java, .NET, PHP or Rust, or an empty string."""
    for index in reversed(range(len(lines))):
        if UNCAUGHT_ERROR_PATTERN.match(lines[index]):
            return next(filter(CAUSE_PATTERN.match, reversed(lines[index:])), lines[index]).strip()
        if RUST_PANIC.match(lines[index]):
            return next(iter(_message_lines(lines[index + 1 :])), lines[index].strip())
    return ""


def _find_python_error(lines: Sequence[str]) -> str:
    """Return the exception of the last uncaught traceback. Other threads and exit handlers may print after it."""
    starts = [index for index, line in enumerate(lines[:-1]) if line.endswith(TRACEBACK)]
    for start in reversed(starts):
        first_frame = lines[start + 1]
        exception, *later = _message_lines(lines[start + 1 :]) or [""]
        # A traceback starts at the frame that caught the exception. If another traceback starts at the same frame,
        # the program survived an exception there, so that frame has an error handler.
        was_caught = any(lines[other + 1] == first_frame for other in starts if other != start)
        if not later or (OUTERMOST_FRAME.search(first_frame) and not was_caught):
            return exception
    return ""
