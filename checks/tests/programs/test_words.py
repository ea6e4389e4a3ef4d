"""What the drill advises, given what a program did and said."""

from __future__ import annotations

import signal
import subprocess
import sys
from typing import Any

import pytest

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL
from aurora_lab.testing.drill.examples import NO_TIMEOUT, detect_driver, example_fix_lines
from aurora_lab.testing.drill.findings import (
    Limits,
    Outcome,
    has_recurring_errors,
    last_new_error,
    output_excerpt,
    record_mistakes,
)
from aurora_lab.testing.drill.output import find_exit_message, lines_before_exit

NODE = """\
node:events:502
      throw er; // Unhandled 'error' event
      ^

error: terminating connection due to administrator command
    at Parser.parseErrorMessage (parser.js:285:98)
Emitted 'error' event on BoundPool instance at:
    at Client.idleListener (index.js:57:10) {
  severity: 'FATAL',
}

Node.js v20.20.2"""

GONE = "OperationalError: the connection is closed"
USUAL = ["cache error 1: no connection"]
KEPT, PAUSE, LIMIT = "Have it close", "Does it pause", "limit how long"


def said(**seen: Any) -> str:
    """All that the drill says about an incident."""
    outcome = Outcome("failover", "…", **{"away": 1.0, "gap": 1.2, "driver": "psycopg", **seen})
    record_mistakes(outcome, Limits())
    return "\n".join([outcome.summary, *outcome.examples])


@pytest.mark.parametrize(
    ("lines", "advice"),
    [
        pytest.param(NODE.splitlines(), "pool.on('error'", id="nobody listens"),
        pytest.param(NODE.replace("BoundPool", "Client").splitlines(), "client.on('error'", id="in use"),
        pytest.param(["psycopg.OperationalError: gone"], "Catch the error", id="nobody catches"),
    ],
)
def test_the_advice_follows_from_its_last_words(lines: list[str], advice: str) -> None:
    assert advice in said(wrote_again=False, exit_code=1, last_line=find_exit_message(lines))


@pytest.mark.parametrize(
    ("lines", "mute", "advice"),
    [
        pytest.param([(1, GONE), (4, GONE)], False, [KEPT], id="again and again"),
        pytest.param([(7.9, GONE), (8, GONE)], False, [KEPT], id="a flood"),
        pytest.param([(1, GONE)], False, [PAUSE], id="once"),
        pytest.param([(1, GONE), (1.1, f"Caused by: {GONE}")], False, [PAUSE], id="once, in two lines"),
        pytest.param([], False, [PAUSE], id="closed connections need no limit"),
        pytest.param([(1, GONE)], True, [LIMIT, PAUSE], id="one part may still wait"),
        pytest.param([(1, GONE), (4, GONE)], True, [LIMIT, KEPT], id="its pool may be used up"),
        pytest.param([(1, "sold 5 cups")], True, [LIMIT], id="silence"),
        pytest.param(
            [(at, f"cache error {at}: no connection") for at in (2, 7)], True, [LIMIT], id="as before"
        ),
        pytest.param(
            [(at, "error: no such customer") for at in (2, 7)], True, [LIMIT], id="about something else"
        ),
    ],
)
def test_the_advice_for_a_hang_follows_from_its_errors(
    lines: list[tuple[float, str]], mute: bool, advice: list[str]
) -> None:
    last, again = (
        last_new_error([line for _, line in lines], USUAL),
        has_recurring_errors(lines, USUAL, now=8.0),
    )
    text = said(gap=8.0, wrote_again=False, mute=mute, last_line=last, errors_go_on=again)
    assert [each for each in (LIMIT, KEPT, PAUSE) if each in text] == advice
    assert ("--gap" in text) == (advice == [PAUSE])


CAUGHT = "error: connection refused, trying again"
READ_ONLY = "cannot execute INSERT in a read-only transaction"
RETRIES = """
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
def test_cause_of_a_python_exit_is_not_a_caught_error(ending: str, cause: str) -> None:
    done = subprocess.run(
        [sys.executable, "-c", RETRIES + ending], capture_output=True, text=True, check=False
    )
    assert find_exit_message(done.stderr.splitlines()) == cause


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
def test_cause_of_an_exit_in_other_languages(output: str, cause: str) -> None:
    assert find_exit_message([CAUGHT, *output.splitlines()]).startswith(cause)


def test_traceback_long_before_the_exit_is_not_its_cause() -> None:
    traceback = ["Traceback (most recent call last):", '  File "a.py", line 3, in <module>', GONE]
    assert (
        find_exit_message(lines_before_exit([*((1.0, line) for line in traceback), (4.0, "queue is empty")]))
        == "queue is empty"
    )
    assert lines_before_exit([]) == []


@pytest.mark.parametrize(
    "symptom",
    [
        {"silent": ["jobs"]},
        {"work_left": 0.3},
        {"sessions_before": 3, "sessions_after": 1},
        {"wrote_again": False},
    ],
)
@pytest.mark.parametrize(
    "evidence",
    [
        {"refused_writes": 40, "refusals_go_on": True},
        {"errors_go_on": True, "last_line": last_new_error([READ_ONLY], [])},
    ],
)
def test_live_workers_on_a_reader_get_the_advice_for_25006(
    symptom: dict[str, Any], evidence: dict[str, Any]
) -> None:
    text = said(**symptom, **evidence)
    assert "SQLSTATE 25006" in text
    assert "?" not in text
    assert "error 1290 or 1836" in said(**symptom, **evidence, engine=MYSQL)


def test_worker_that_was_refused_once_may_have_ended() -> None:
    text = said(silent=["jobs"], refused_writes=1)
    assert ("worker end" in text, "SQLSTATE 25006" in text) == (True, True)
    assert "25006" not in said(silent=["jobs"])


def test_a_crash_has_no_exit_code_and_cannot_be_caught() -> None:
    text = said(wrote_again=False, exit_code=-signal.SIGSEGV)
    assert "ended with signal 11 (Segmentation fault" in text
    assert "Catch the error" not in text


def test_a_program_that_came_back_late_is_not_taken_for_dead() -> None:
    text = said(gap=10.0, last_line=GONE)
    assert "Then it wrote again." in text
    assert "dead connection" not in text


def test_only_a_program_that_stays_with_a_reader_is_told_to_leave_it() -> None:
    assert "target_session_attrs" in said(gap=9.0, wrote_again=False, refused_writes=2)
    paused = said(gap=9.0, wrote_again=False, refused_writes=2, still_refused=False)
    assert "A reader had refused 2 writes" in paused
    assert PAUSE in paused


@pytest.mark.parametrize(
    ("seen", "missing", "twice"),
    [
        ({}, False, False),
        ({"confirmed": 5}, True, False),
        ({"confirmed": 5, "unchecked": ["orders"]}, False, False),
        ({"unanswered": 1}, False, True),
    ],
)
def test_it_only_rules_out_what_it_has_looked_for(seen: dict[str, Any], missing: bool, twice: bool) -> None:
    text = said(**seen)
    assert ("is missing" in text, "twice" in text) == (missing, twice)


def test_a_program_that_noticed_did_not_write_on_as_if_nothing_had_happened() -> None:
    assert "as if nothing" in said(gap=0.2, sessions_before=3, sessions_after=3)
    assert "as if nothing" not in said(gap=0.2, last_line=GONE)
    assert "only 2 of its connections" in said(gap=0.2, sessions_before=3, sessions_after=2)
    assert "It said: Worker exited" in said(sessions_before=3, sessions_after=2, last_line="Worker exited")


def test_the_error_is_quoted_and_not_what_follows_it() -> None:
    assert last_new_error([GONE, "(Background on this error at: the site of SQLAlchemy)"], []) == GONE
    assert last_new_error([GONE, "HINT:  the server has failed over"], []) == GONE
    stack = [f"    at frame{number} (index.js)" for number in range(30)]
    assert output_excerpt(["started", GONE, *stack]) == [GONE, "…", *stack[-10:]]
    assert output_excerpt(["started", GONE]) == ["started", GONE]


@pytest.mark.parametrize(
    ("loaded", "engine", "option"),
    [
        ("/usr/bin/python3.11", MYSQL, "PyMySQL"),
        ("/gems/mysql2/mysql2.so", MYSQL, "Mysql2::Client"),
        ("/usr/bin/node", MYSQL, ""),
        ("/usr/bin/node", POSTGRESQL, "query_timeout"),
    ],
)
def test_no_program_gets_the_code_of_another_language(loaded: str, engine: str, option: str) -> None:
    code = "\n".join(example_fix_lines(NO_TIMEOUT, detect_driver([loaded], engine), engine))
    assert option in code if option else not code


def test_a_database_that_was_never_away_is_not_said_to_be_back() -> None:
    assert "was back" not in said(away=0.1, gap=8.0, wrote_again=False, last_line=GONE, errors_go_on=True)
