"""The exercise "Survive a failover", which lessons 05 and 19 share."""

from aurora_lab.course.exercises import Evidence, Exercise, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .drills import STALE_DNS_CAUSE, StoppedWriting, require_survival, verify_drill

NEVER_RETRIES = """{first_line}
import time

import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table orders (number integer primary key)")
number = 1
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
    except psycopg.OperationalError:
        time.sleep(0.05)
        continue
    try:
        session.execute("insert into orders values (%s)", [number])
    except psycopg.Error:
        session.close()
    number += 1
    time.sleep(0.05)
"""
"""It skips only the orders whose insert has failed."""


def failover_program(
    first_line: str, caught: str = "psycopg.Error", on_error: str = "pass", key: str = "primary key"
) -> str:
    return f"""{first_line}
import time

import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table orders (number integer {key})")
number = 1
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
        session.execute("insert into orders values (%s) on conflict do nothing", [number])
        number += 1
    except {caught}:
        session.close()
        {on_error}
    time.sleep(0.05)
"""


def define_failover_exercise(exercise_id: str, cluster: str = "webshop", needs: str = "") -> Exercise:
    """Return the finale of the first path. `needs` is the exercise that gives the cluster a reader."""
    first_line = f"%%drill {cluster} failover"
    transient = "(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction)"

    @exercise(
        exercise_id,
        "Survive a failover",
        needs=needs.split(),
        cell_seconds=120,  # a drill is slow on a busy machine
        hints=[
            "Which line raised the error in your cell's output? An error in an `except` block isn't caught, so let "
            "that block only close the connection.",
            "Inside one `try`: connect if the session is closed, insert with `on conflict do nothing`, and only then "
            "increase `number`.",
            "Fill in the rest:\n"
            "    failures = 0\n"
            "    while failures < 100:\n"
            "        try:\n"
            "            if session.closed:\n"
            "                session = ...\n"
            '            session.execute("insert into orders values (%s) on conflict ...", [number])\n'
            "            number, failures = number + 1, 0\n"
            "        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction) as error:\n"
            "            print(error)\n"
            "            session.close()\n"
            "            failures += 1\n"
            "        time.sleep(min(0.05 * 2**failures, 1))",
        ],
        wrong={
            "stopped": Wrong(
                failover_program(first_line, caught="ConnectionError"),
                "The program has to get past that error. That line belongs inside the `try`, and `except` has to "
                "catch the error, close the connection, and let the loop try again.",
            ),
            "fails-in-except": Wrong(
                failover_program(first_line, on_error="session = psycopg.connect(autocommit=True)"),
                "That line runs inside `except`, where the `try` no longer catches errors. Let `except` only close "
                "the connection. Connect at the start of the `try`, if `session.closed` is true.",
            ),
            "broken-code": Wrong(
                failover_program(first_line, on_error="reconnect()"),
                "That error comes from Python, and not from the database, so catching it won't help. Correct "
                "that line.",
            ),
            "never-reconnects": Wrong(
                failover_program(first_line).replace("if session.closed:", "if False:"),
                "After an error, the connection is broken, or leads to a reader. So close it in `except`. At the start "
                "of the `try`, connect again if `session.closed` is true. Use `autocommit=True`, because otherwise "
                "nothing is committed.",
            ),
            "read-only": Wrong(
                failover_program(first_line, caught="psycopg.OperationalError"),
                f"{STALE_DNS_CAUSE} Catch `psycopg.errors.ReadOnlySqlTransaction`, too, and close that connection.",
            ),
            "reconnects-only": Wrong(
                failover_program(first_line, transient).replace(" on conflict do nothing", ""),
                "The old writer stored that order, but the connection broke before the confirmation arrived. Change "
                "the insert so that sending it twice does no harm.",
            ),
            "missing": Wrong(
                NEVER_RETRIES.format(first_line=first_line),
                "After an error, the program can't know whether its order was stored, so it has to send the same "
                "number again. Increase `number` only after a successful insert, inside the `try`.",
            ),
            "twice": Wrong(
                failover_program(first_line, key=""),
                "An order that is sent again must not be stored again. That takes both `primary key` and `on "
                "conflict do nothing`.",
            ),
        },
        prediction=Prediction(
            "abc",
            "b",
            "A failover breaks every connection to the old writer [3.19]. psycopg raises an error, and doesn't "
            "reconnect by itself.",
            tempting="**a**. The endpoint moves by itself, so people expect the driver to follow it.",
            ask="What does your own application do when its database connection breaks?",
            question="A program connects to the cluster endpoint with psycopg, and stores one order after another. "
            "It catches no errors. What does it do when the cluster fails over?",
        ),
    )
    def check_program_survived(region: RegionView, _evidence: Evidence) -> Passed:
        try:
            passed = verify_drill(region, first_line, "orders", first_number=1)
        except StoppedWriting as stopped:
            require_survival(region, cluster, had_failover=stopped.had_failover)
            raise
        require_survival(region, cluster, had_failover=True)
        return passed

    return check_program_survived
