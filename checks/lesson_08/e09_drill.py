import re
from datetime import UTC

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available_writer, require_cluster, require_logs
from ..drills import DRILL_DATABASE, STALE_DNS_CAUSE, StoppedWriting, require_survival, verify_drill
from .common import CLUSTER, completed_failovers

DRILL_MAGIC_LINE = "%%drill toll cut crash"
DUPLICATE_KEY_ERROR = re.compile(
    r"^(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d).*ERROR: +duplicate key value", re.MULTILINE
)

_PLAIN_COLUMNS = "number int, car text"
_KEYED_COLUMNS = "number int primary key, car text"
_INSERT = "insert into payment values (%s, %s)"
_SLEEP_BEFORE_RETRY = "time.sleep(0.1)"
_RETRY_ONCE = """time.sleep(5)  # by then, there's a writer again
            with psycopg.connect(URL, autocommit=True) as session:
                session.execute("insert into payment values (%s, %s) on conflict do nothing", values)
            return"""


def _drill_program_code(columns: str, insert: str, on_error: str, on_success: str = "return") -> str:
    return f"""{DRILL_MAGIC_LINE}
import itertools
import os
import time

import psycopg

URL = os.environ["DATABASE_URL"]


def pay(number):
    values = [number, "car-" + str(number)]
    while True:
        try:
            with psycopg.connect(URL, autocommit=True) as session:
                session.execute("{insert}", values)
            {on_success}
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
    "Make a program survive a failover",
    needs=("08.1",),
    hints=[
        "Which of the three errors go away once there's a new writer? Which one would come back in every attempt?",
        "A payment can be stored although the client gets an error. The table needs a way to recognize the retry, and "
        "the insert has to skip it.",
        "Fill in the rest:\n"
        'TABLE = "create table if not exists payment (number int primary key, car text)"\n'
        'INSERT = "insert into payment values (%s, %s) on conflict ..."\n'
        "RETRY_ON = (psycopg.errors.OperationalError, ...)",
    ],
    wrong={
        "stopped": Wrong(
            _drill_program_code(_KEYED_COLUMNS, f"{_INSERT} on conflict do nothing", "raise"),
            "The program has to retry after every error that a failover causes, until there's a writer again. Your "
            "cell's output shows its last error.",
        ),
        "one-number": Wrong(
            _drill_program_code(_PLAIN_COLUMNS, _INSERT, _SLEEP_BEFORE_RETRY, on_success="time.sleep(0.02)"),
            "The program never stored a second payment. Check that the retry loop ends after a successful insert, "
            "and that the primary key is `number`.",
        ),
        "twice": Wrong(
            _drill_program_code(_PLAIN_COLUMNS, _INSERT, _SLEEP_BEFORE_RETRY),
            "If a payment is stored but the reply is lost, the retry stores it a second time. "
            "Give the table a primary key, and make the insert skip a key that's already there.",
        ),
        "missing": Wrong(
            _drill_program_code(
                _KEYED_COLUMNS,
                f"{_INSERT} on conflict do nothing",
                f"{_SLEEP_BEFORE_RETRY}\n            return",
            ),
            "After an error, you don't know whether the payment was stored. Retry it before you move on to the next "
            "one.",
        ),
        "refused": Wrong(
            _drill_program_code(_KEYED_COLUMNS, _INSERT, _SLEEP_BEFORE_RETRY),
            "The table correctly rejected a duplicate, but the program got that as an error. Add `on conflict do "
            "nothing` to the `insert`.",
        ),
        "read-only": Wrong(
            _drill_program_code(_KEYED_COLUMNS, f"{_INSERT} on conflict do nothing", _SLEEP_BEFORE_RETRY),
            f"{STALE_DNS_CAUSE} A later attempt reaches the new writer, so retry after this error, too.",
        ),
        "not-each-time": Wrong(
            _drill_program_code(_KEYED_COLUMNS, f"{_INSERT} on conflict do nothing", _RETRY_ONCE),
            "A retry can fail too. Keep retrying the payment until it succeeds.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The broken connection raises an error, and the program doesn't catch it.",
        tempting="**a**. People expect the driver to retry. Most drivers don't, because they can't know whether it's "
        "safe.",
        ask="What happens to your own programs after such an error? What restarts them, and where do they resume?",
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
        passed = verify_drill(region, DRILL_MAGIC_LINE, "payment")
    except Mistake as mistake:
        if mistake.name in ("stopped", "twice") and len(numbers := _stored_numbers(region)) == 1:
            raise Mistake(
                "one-number", f"The only number in `payment` is {numbers[0]}.", "Payments 1, 2, 3, and so on."
            ) from None
        if isinstance(mistake, StoppedWriting) and mistake.had_failover and _has_rejected_duplicate(region):
            raise Mistake("refused", mistake.seen, mistake.expected) from None
        raise
    require_survival(region, CLUSTER, had_failover=False)
    return passed


def _stored_numbers(region: RegionView) -> list[object]:
    """Return up to two different numbers from the drill's table `payment`."""
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    rows = region.sql(writer, "select distinct number from payment limit 2", database=DRILL_DATABASE)
    return [number for (number,) in rows]


def _has_rejected_duplicate(region: RegionView) -> bool:
    """Return whether the writer's server log shows a duplicate key since the latest failover."""
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    times = [
        at for server_log in require_logs(region, writer) for at in DUPLICATE_KEY_ERROR.findall(server_log)
    ]
    return any(
        max(times, default="") >= f"{failover.started_at.astimezone(UTC):%Y-%m-%d %H:%M:%S}"
        for failover in completed_failovers(region)[-1:]
    )
