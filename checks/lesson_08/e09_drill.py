from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import DRILL_DATABASE, require_available_writer, require_cluster, verify_drill
from .common import CLUSTER

DRILL_MAGIC_LINE = "%%drill toll cut crash"

_PLAIN_COLUMNS = "number int, cents int"
_KEYED_COLUMNS = "number int primary key, cents int"
_INSERT = "insert into payment values (%s, 250)"
_SLEEP_BEFORE_RETRY = "time.sleep(0.1)"
_RETRY_ONCE = """time.sleep(5)  # by then, there's a writer again
            with psycopg.connect(URL, autocommit=True) as session:
                session.execute("insert into payment values (%s, 250) on conflict do nothing", [number])
            return"""


def _drill_program_code(columns: str, insert: str, on_error: str) -> str:
    return f"""{DRILL_MAGIC_LINE}
import itertools
import os
import time

import psycopg

URL = os.environ["DATABASE_URL"]


def pay(number):
    while True:
        try:
            with psycopg.connect(URL, autocommit=True) as session:
                session.execute("{insert}", [number])
            return
        except psycopg.OperationalError:
            {on_error}


with psycopg.connect(URL, autocommit=True) as session:
    session.execute("create table if not exists payment ({columns})")
for number in itertools.count(1):
    pay(number)
    time.sleep(0.02)
"""


@exercise(
    "08.9",
    "Get it through",
    leaves="",
    hints=[
        "What should `pay` do when it gets an error, and how often? While there's no writer, connecting fails, too.",
        "Put a `try:` into a `while True:`. If the `insert` works, `return`. After an error, wait a moment. That's the "
        "first half. The second half is in the table: it can refuse a payment that it already has.",
        "Nearly all of it:\n"
        'TABLE = "create table if not exists payment (number int primary key, cents int)"\n'
        "def pay(number):\n"
        "    while True:\n"
        "        try:\n"
        "            with psycopg.connect(URL, autocommit=True) as session:\n"
        '                session.execute("insert into payment values (%s, 250) on conflict ...", [number])\n'
        "            return\n"
        "        except psycopg.Error:\n"
        "            time.sleep(0.1)",
    ],
    wrong={
        "stopped": Wrong(
            _drill_program_code(_KEYED_COLUMNS, f"{_INSERT} on conflict do nothing", "raise"),
            "After an error, the program has to connect again and send the same payment again, until there's no error. "
            "Once isn't enough: for a while, there's no writer.",
        ),
        "twice": Wrong(
            _drill_program_code(_PLAIN_COLUMNS, _INSERT, _SLEEP_BEFORE_RETRY),
            "This payment had been stored when the writer crashed, but the answer got lost, so the program sent it "
            "again. Make `number` the primary key, and add `on conflict do nothing` to the `insert`.",
        ),
        "missing": Wrong(
            _drill_program_code(
                _KEYED_COLUMNS,
                f"{_INSERT} on conflict do nothing",
                f"{_SLEEP_BEFORE_RETRY}\n            return",
            ),
            "After an error, the program went on to the next payment. Nobody knows whether this one was stored, so it "
            "has to be sent again.",
        ),
        "refused": Wrong(
            _drill_program_code(_KEYED_COLUMNS, _INSERT, _SLEEP_BEFORE_RETRY),
            "The table refused a payment that it already had, which is right. But to the program, that's an error: "
            "add `on conflict do nothing` to the `insert`.",
        ),
        "not-each-time": Wrong(
            _drill_program_code(_KEYED_COLUMNS, f"{_INSERT} on conflict do nothing", _RETRY_ONCE),
            "After an error, the next try can fail, too. Keep sending the payment until there's no error.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The broken connection raises an error, and nobody catches it.",
        tempting="**a**. Surely the driver tries again. Most don't: they can't know whether that would be right.",
        ask="What happens to your own programs after such an error? Who starts them again, and where do they pick up?",
        question="A program stores the day's payments, one by one:\n"
        "\n"
        "```python\n"
        "with psycopg.connect(host=writer, autocommit=True) as session:\n"
        "    for payment in payments:\n"
        '        session.execute("insert into payments values (%s, %s)", payment)\n'
        "```\n"
        "\n"
        "While it's writing, its connection breaks. What happens to the program?",
    ),
)
def check_drill(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that each payment was stored exactly once, despite a lost reply and broken connections."""
    try:
        return verify_drill(region, DRILL_MAGIC_LINE, "payment")
    except Mistake as mistake:
        # A program that got as far as the failover does retry, so it must have stopped at a duplicate key.
        if mistake.name == "stopped" and "failover" in mistake.seen and _has_unique_key(region):
            raise Mistake("refused", mistake.seen, mistake.expected) from None
        raise


def _has_unique_key(region: RegionView) -> bool:
    query = "select count(*) from pg_index where indrelid = to_regclass('payment') and indisunique"
    return bool(
        region.sql(
            require_available_writer(region, require_cluster(region, CLUSTER)), query, database=DRILL_DATABASE
        )[0][0]
    )
