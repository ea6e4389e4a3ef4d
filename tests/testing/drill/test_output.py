"""Tests how the drill finds the cause of a program's exit in its output."""

import subprocess
import sys

import pytest

from aurora_lab.testing.drill.output import find_exit_message, lines_before_exit, output_excerpt

CAUGHT_ERROR = "error: connection refused, trying again"
LOGS_CAUGHT_ERRORS = """
import atexit, logging, sys
class PoolTimeout(Exception): ...
for _ in range(2):
    try:
        raise ConnectionError("caught")
    except ConnectionError:
        logging.exception("connection error")
"""


@pytest.mark.parametrize(
    ("ending", "cause"),
    [
        ("raise PoolTimeout('no connection')", "PoolTimeout: no connection"),
        ("raise PoolTimeout('no connection\\n- host a: error')", "PoolTimeout: no connection"),
        ("atexit.register(logging.error, 'failed to close'); raise PoolTimeout('none')", "PoolTimeout: none"),
        ("sys.exit('giving up')", "giving up"),
        ("try: 1 / 0\nexcept Exception as error: raise PoolTimeout('none') from error", "PoolTimeout: none"),
    ],
)
def test_python_exit_message_ignores_caught_errors(ending: str, cause: str) -> None:
    result = subprocess.run(
        [sys.executable, "-c", LOGS_CAUGHT_ERRORS + ending], capture_output=True, text=True, check=False
    )
    assert find_exit_message(result.stderr.splitlines()) == cause


@pytest.mark.parametrize(
    ("output", "cause"),
    [
        (
            "panic: no pool\n\ngoroutine 1 [running]:\nmain.fatal()\n\tmain.go:9\nexit status 2",
            "panic: no pool",
        ),
        ("2026/01/01 giving up\nexit status 1", "2026/01/01 giving up"),
        ('Exception in thread "main" Gone\n\tat A.main\nPool - Shutdown', 'Exception in thread "main" Gone'),
        (
            "a.rb:3:in 'run': no server (PG::ConnectionBad)\n\tfrom a.rb:9",
            "a.rb:3:in 'run': no server (PG::Con",
        ),
        ("a.js:3\n  throw 'gone';\n  ^\ngone\n(Use `node --trace-uncaught`)\n\nNode.js v20.20.2", "gone"),
        ("thread 'main' panicked at main.rs:2:5:\nno pool\nnote: run with `RUST_BACKTRACE=1`", "no pool"),
        (
            "PHP Fatal error:  Uncaught Gone\nStack trace:\n#0 {main}\n  thrown in a.php",
            "PHP Fatal error:  Unc",
        ),
    ],
)
def test_exit_message_is_found_for_go_java_ruby_node_rust_and_php(output: str, cause: str) -> None:
    assert find_exit_message([CAUGHT_ERROR, *output.splitlines()]).startswith(cause)


@pytest.mark.parametrize(
    ("error", "cause", "end"),
    [
        ("DrizzleQueryError: Failed query", "  cause: Error: Connect over TLS", "Node.js v20.20.2"),
        ('Exception in thread "main" PoolException', "Caused by: Access denied", "\t... 9 more"),
    ],
)
def test_cause_of_a_wrapped_error_is_quoted(error: str, cause: str, end: str) -> None:
    lines = [error, cause, *(f"    at frame{number}" for number in range(30)), end]
    assert output_excerpt(lines)[:2] == [error, cause]
    assert find_exit_message(lines) == cause.strip()


def test_exit_message_ignores_traceback_printed_long_before_exit() -> None:
    traceback = [
        "Traceback (most recent call last):",
        '  File "a.py", line 3, in <module>',
        "OperationalError: closed",
    ]
    assert (
        find_exit_message(lines_before_exit([*((1.0, line) for line in traceback), (4.0, "queue is empty")]))
        == "queue is empty"
    )
    assert lines_before_exit([]) == []


def test_exit_message_is_last_error_or_last_line_outside_stack_trace() -> None:
    node_output = [
        "started",
        "Error: Connection terminated",
        "    at Socket.onerror (net.js)",
        "",
        "Node.js v20.20.2",
    ]
    assert find_exit_message(node_output) == "Error: Connection terminated"
    assert find_exit_message(["bye", " "]) == "bye"
    assert find_exit_message([]) == ""
    assert find_exit_message(["DBD::Pg::db do failed: closed", " at worker.pm line 28."]).startswith("DBD")
    assert find_exit_message(["no more input", " at worker.pm line 28."]) == "no more input"
