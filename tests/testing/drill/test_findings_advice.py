"""Tests the drill's advice, given a program's behavior and output."""

import signal
from typing import Any

import pytest

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL
from aurora_lab.testing.drill.examples import NO_TIMEOUT, detect_driver, example_fix_lines
from aurora_lab.testing.drill.findings import describe_findings, example_lines, record_mistakes, summarize
from aurora_lab.testing.drill.outcome import Limits, Outcome
from aurora_lab.testing.drill.output import (
    find_exit_message,
    has_recurring_errors,
    last_new_error,
    output_excerpt,
)

NODE_CRASH = """\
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

CONNECTION_CLOSED = "OperationalError: the connection is closed"
BASELINE_ERRORS = ["cache error 1: no connection"]
CLOSE_ADVICE, PAUSE_ADVICE, TIMEOUT_ADVICE = "Close its connections", "Does it pause", "set a timeout"
READ_ONLY = "cannot execute INSERT in a read-only transaction"


def report_text(**observations: Any) -> str:
    """Return the summary and code examples for an incident with these observations."""
    outcome = Outcome("failover", "…", **{"downtime": 1.0, "gap": 1.2, "driver": "psycopg", **observations})
    record_mistakes(outcome, Limits())
    return "\n".join([summarize(outcome), *example_lines(outcome)])


@pytest.mark.parametrize(
    ("lines", "advice"),
    [
        pytest.param(NODE_CRASH.splitlines(), "pool.on('error'", id="Node.js pool without error listener"),
        pytest.param(
            NODE_CRASH.replace("BoundPool", "Client").splitlines(),
            "client.on('error'",
            id="Node.js client without error listener",
        ),
        pytest.param(["psycopg.OperationalError: gone"], "Catch the error", id="uncaught Python exception"),
    ],
)
def test_advice_for_exit_depends_on_exit_message(lines: list[str], advice: str) -> None:
    assert advice in report_text(wrote_again=False, exit_code=1, last_line=find_exit_message(lines))


@pytest.mark.parametrize(
    "line",
    [
        "error PoolTimeout: couldn't get a connection after 1.00 sec",
        "sqlalchemy.exc.TimeoutError: QueuePool limit of size 5 overflow 10 reached",
        "SQLTransientConnectionException: HikariPool-1 - Connection is not available, request timed out",
        "Error: timeout exceeded when trying to connect",
    ],
)
def test_empty_pool_gets_advice_to_return_its_connections(line: str) -> None:
    text = report_text(wrote_again=False, errors_continue=True, last_line=last_new_error([line], []))
    assert ("Return every connection" in text, CLOSE_ADVICE in text) == (True, False)


def test_hang_is_blamed_on_a_duplicate_key_only_if_the_program_keeps_printing_that_error() -> None:
    assert "duplicate key" not in report_text(wrote_again=False, gap=25.0, unanswered=1)
    error = last_new_error(['duplicate key value violates unique constraint "orders_pkey"'], [])
    text = report_text(wrote_again=False, errors_continue=True, last_line=error)
    assert ("earlier attempt has succeeded" in text, CLOSE_ADVICE in text) == (True, False)


@pytest.mark.parametrize("symptom", [{"wrote_again": False}, {"silent": ["orders"]}])
def test_open_transaction_is_the_only_cause_that_is_named(symptom: dict[str, Any]) -> None:
    text = report_text(**symptom, uncommitted=["orders"], unanswered=1, refused_writes=2)
    assert "It wrote to orders in a transaction that is still open, and never committed it." in text
    assert not any(cause in text for cause in ("reader", "duplicate key", "?"))


@pytest.mark.parametrize(
    ("lines", "mute", "advice"),
    [
        pytest.param(
            [(1, CONNECTION_CLOSED), (4, CONNECTION_CLOSED)],
            False,
            [CLOSE_ADVICE],
            id="recurring error",
        ),
        pytest.param(
            [(7.9, CONNECTION_CLOSED), (8, CONNECTION_CLOSED)],
            False,
            [CLOSE_ADVICE],
            id="burst of recent errors",
        ),
        pytest.param([(1, CONNECTION_CLOSED)], False, [PAUSE_ADVICE], id="single error"),
        pytest.param(
            [(1, CONNECTION_CLOSED), (1.1, f"Caused by: {CONNECTION_CLOSED}")],
            False,
            [PAUSE_ADVICE],
            id="single error printed on two lines",
        ),
        pytest.param([], False, [PAUSE_ADVICE], id="no output, connections were closed"),
        pytest.param(
            [(1, CONNECTION_CLOSED)],
            True,
            [TIMEOUT_ADVICE],
            id="single error, unresponsive connections",
        ),
        pytest.param(
            [(1, CONNECTION_CLOSED), (4, CONNECTION_CLOSED)],
            True,
            [TIMEOUT_ADVICE],
            id="recurring error, unresponsive connections",
        ),
        pytest.param([(1, "sold 5 cups")], True, [TIMEOUT_ADVICE], id="no error, unresponsive connections"),
        pytest.param(
            [(at, f"cache error {at}: no connection") for at in (2, 7)],
            True,
            [TIMEOUT_ADVICE],
            id="same errors as before the incident",
        ),
        pytest.param(
            [(at, "error: no such customer") for at in (2, 7)],
            True,
            [TIMEOUT_ADVICE],
            id="errors unrelated to the connection",
        ),
    ],
)
def test_advice_for_hang_depends_on_printed_errors(
    lines: list[tuple[float, str]], mute: bool, advice: list[str]
) -> None:
    last_error, is_recurring = (
        last_new_error([line for _, line in lines], BASELINE_ERRORS),
        has_recurring_errors(lines, BASELINE_ERRORS, now=8.0),
    )
    text = report_text(
        gap=8.0, wrote_again=False, hangs_connections=mute, last_line=last_error, errors_continue=is_recurring
    )
    assert [each for each in (TIMEOUT_ADVICE, CLOSE_ADVICE, PAUSE_ADVICE) if each in text] == advice
    assert ("--gap" in text) == (advice == [PAUSE_ADVICE])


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
        {"refused_writes": 40, "refusals_continue": True},
        {"errors_continue": True, "last_line": last_new_error([READ_ONLY], [])},
    ],
)
def test_workers_stuck_on_reader_get_advice_for_read_only_error(
    symptom: dict[str, Any], evidence: dict[str, Any]
) -> None:
    text = report_text(**symptom, **evidence)
    assert "SQLSTATE 25006" in text
    assert "?" not in text
    assert "error 1290 or 1836" in report_text(**symptom, **evidence, engine=MYSQL)


def test_silent_worker_with_one_refusal_gets_both_exit_and_reader_advice() -> None:
    text = report_text(silent=["jobs"], refused_writes=1)
    assert ("worker exit" in text, "SQLSTATE 25006" in text) == (True, True)
    assert "25006" not in report_text(silent=["jobs"])


def test_segfault_is_reported_as_signal_without_advice_to_catch() -> None:
    text = report_text(wrote_again=False, exit_code=-signal.SIGSEGV)
    assert "ended with signal 11 (Segmentation fault" in text
    assert "Catch the error" not in text


def test_late_recovery_is_not_blamed_on_dead_connection() -> None:
    text = report_text(gap=10.0, last_line=CONNECTION_CLOSED)
    assert "Then it resumed writing." in text
    assert "dead connection" not in text


def test_refused_writes_get_reader_advice_if_ongoing_else_pause_advice() -> None:
    assert "target_session_attrs" in report_text(gap=9.0, wrote_again=False, refused_writes=2)
    paused = report_text(gap=9.0, wrote_again=False, refused_writes=2, still_refused=False)
    assert "A reader had refused 2 writes" in paused
    assert PAUSE_ADVICE in paused


@pytest.mark.parametrize(
    ("observations", "mentions_lost", "mentions_duplicates"),
    [
        ({"is_retry_untested": True}, False, False),
        ({"confirmed": 5, "undecided": ["why"]}, True, False),
        ({"confirmed": 5, "unchecked": ["orders"]}, False, True),
    ],
)
def test_summary_rules_out_lost_and_duplicate_rows_only_if_checked(
    observations: dict[str, Any], mentions_lost: bool, mentions_duplicates: bool
) -> None:
    text = report_text(**observations, unanswered=1)
    assert ("is missing" in text, "No duplicate was found" in text) == (mentions_lost, mentions_duplicates)


def test_summary_claims_no_impact_only_without_errors_or_lost_sessions() -> None:
    assert "It kept writing." in report_text(gap=0.2, sessions_before=3, sessions_after=3)
    assert "It kept writing." not in report_text(gap=0.2, last_line=CONNECTION_CLOSED)
    assert "only 1 of its connections" in report_text(gap=0.2, sessions_before=3, sessions_after=1)
    assert "It printed: Worker exited" in report_text(
        sessions_before=3, sessions_after=1, last_line="Worker exited"
    )


def test_excerpt_quotes_error_line_and_skips_hints_and_long_stack() -> None:
    assert (
        last_new_error([CONNECTION_CLOSED, "(Background on this error at: the site of SQLAlchemy)"], [])
        == CONNECTION_CLOSED
    )
    assert last_new_error([CONNECTION_CLOSED, "HINT:  the server has failed over"], []) == CONNECTION_CLOSED
    stack = [f"    at frame{number} (index.js)" for number in range(30)]
    assert output_excerpt(["started", CONNECTION_CLOSED, *stack]) == [CONNECTION_CLOSED, "…", *stack[-10:]]
    assert output_excerpt(["started", CONNECTION_CLOSED]) == ["started", CONNECTION_CLOSED]


@pytest.mark.parametrize(
    ("evidence", "engine", "driver"),
    [
        (["/usr/bin/python3.11"], MYSQL, ""),
        (["pymysql.err.OperationalError: (2013, 'Lost connection')"], MYSQL, "PyMySQL"),
        (["/gems/mysql2/mysql2.so"], MYSQL, "Ruby's mysql2"),
        (["/usr/bin/node"], POSTGRESQL, ""),
        (["/usr/bin/node", "    at end (/app/node_modules/postgres/src/pool.js:4:9)"], POSTGRESQL, ""),
        (["/usr/bin/node", "    at /app/node_modules/pg-pool/index.js:45:11"], POSTGRESQL, "node-postgres"),
        (["/jdk/lib/server/libjvm.so"], POSTGRESQL, ""),
        (["/jdk/lib/server/libjvm.so", "/app/postgresql-42.7.3.jar"], POSTGRESQL, "JDBC"),
        (["/app/r2dbc-postgresql-1.0.7.jar"], POSTGRESQL, ""),
        (["/venv/psycopg_binary/pq.cpython-311.so", "/venv/libs/libpq-0a.so.5"], POSTGRESQL, "psycopg"),
        (["/venv/psycopg2/_psycopg.cpython-311.so", "/usr/lib/libpq.so.5"], POSTGRESQL, "libpq"),
        (["/venv/psycopg_binary/pq.cpython-311.so", "/venv/asyncpg/protocol/protocol.so"], POSTGRESQL, ""),
    ],
)
def test_driver_is_named_only_if_files_or_output_show_exactly_one(
    evidence: list[str], engine: str, driver: str
) -> None:
    assert detect_driver(evidence, engine) == driver
    assert bool(example_fix_lines(NO_TIMEOUT, driver, engine)) == bool(driver)


def test_errors_that_end_by_themselves_point_to_backoff() -> None:
    text = report_text(gap=10.0, errors_continue=True, last_line=CONNECTION_CLOSED)
    assert ("its driver or pool" in text, CLOSE_ADVICE in text) == (True, False)
    assert "With psycopg" not in text


@pytest.mark.parametrize("engine", [POSTGRESQL, MYSQL])
def test_advice_against_duplicates_covers_the_whole_transaction(engine: str) -> None:
    text = report_text(
        duplicate_count=1, engine=engine, repeated=["It wrote cart (id = 7)."], repeated_tables=["cart"]
    )
    assert "skip the rest of the transaction" in text
    assert ("cart (id = 7)" in text, "write to cart" in text) == (True, True)


@pytest.mark.parametrize("drops_packets", [True, False])
def test_advice_for_hang_says_if_tcp_timeouts_could_not_work(drops_packets: bool) -> None:
    text = report_text(wrote_again=False, hangs_connections=True, drops_packets=drops_packets)
    assert ("Not covered: keepalives and tcp_user_timeout" in text) != drops_packets


def test_summary_omits_database_recovery_if_there_was_no_downtime() -> None:
    assert "recovered after" not in report_text(
        downtime=0.1, gap=8.0, wrote_again=False, last_line=CONNECTION_CLOSED, errors_continue=True
    )


@pytest.mark.parametrize(
    ("observations", "claim", "is_made"),
    [
        ({"gap": 0.5, "downtime": 0.5}, "as soon as", True),
        ({"gap": 1.5}, "0.5 s after", True),
        ({"gap": 1.2, "pace": 1.0}, "It kept writing.", True),
        ({"gap": 0.2, "sessions_before": 2, "sessions_after": 1}, "without a pause", True),
        ({"sessions_before": 7, "sessions_after": 3, "transactions": [4] * 12}, "connections", False),
        ({"sessions_before": 7, "sessions_after": 3, "strikes": 2}, "connections", False),
        ({"has_other_writer": True}, "resumed", False),
        ({"waiting": 2}, "2 connections", True),
        ({"reported_closed_connections": True}, "its first error", True),
        ({"reported_closed_connections": True, "last_line": "Error"}, "its first error", False),
        ({"refusals_continue": True}, "stayed on a reader", True),
        ({"note": "It used no reader."}, "recovered. It used no reader.", True),
        ({"gap": 9.0, "downtime": 0.5}, "recovered after 0.5 s", True),
        ({"gap": 9.0, "downtime": 0.4}, "the whole time", True),
        ({"wrote_again": False}, "stopped waiting", True),
        ({"wrote_again": False, "transactions": [1] + [0] * 6}, "only just resumed", False),
        ({"wrote_again": False, "transactions": [0] * 7 + [1]}, "only just resumed", True),
        ({"gap": 9.0, "transactions": [1]}, "only just resumed", False),
        ({"wrote_again": False, "refused_writes": 1}, "refused 1 write.", True),
        ({"wrote_again": False, "refusals_continue": True}, "refused its writes", True),
        ({"exit_code": 0}, "exit code 0", True),
        ({"exit_code": 1, "last_line": "x" * 240}, "x" * 240 + "\n", True),
        ({"exit_code": 1, "last_line": "x" * 241}, " " + "x" * 240 + "…", True),
        ({"exit_code": 1}, "exit code 1.\n", True),
        ({"silent": ["jobs"], "last_line": "Oh!"}, "It printed: Oh!", True),
        ({"unread": ["jobs"], "last_line": "Oh!"}, "It printed: Oh!", True),
        ({"work_left": 0.5}, "Did threads", True),
        ({"held_downtime": 2.0, "downtime": 5.0}, "was held", False),
    ],
)
def test_summary_claims_only_what_was_observed(
    observations: dict[str, Any], claim: str, is_made: bool
) -> None:
    assert (claim in report_text(**observations)) == is_made


def test_advice_for_a_duplicate_begins_with_may_repeat_because_the_tables_may_be_a_librarys():
    outcome = Outcome("cut", "…", duplicate_count=1, repeated=["It wrote events."], mistakes=["stores twice"])
    text = describe_findings(outcome)
    assert text.index("It wrote events.") < text.index("--may-repeat") < text.index("a key before")
    assert "--may-repeat" not in describe_findings(outcome, suggests_options=False)
