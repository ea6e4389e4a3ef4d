from collections import Counter
from functools import partial

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import from_epoch
from ..drills import verify_trials
from .common import completed_failovers, query_writer

EXPECTED_PAYMENTS = Counter(f"customer-{number}" for number in range(1, 29) if number not in (11, 21))
REPEAT_CUSTOMERS = ("customer-10", "customer-20")
EXPECTED_PAYMENTS.update(REPEAT_CUSTOMERS)
PRICE_CENTS = 250
TRIAL_PREFIX = "trial "
"""The name prefix of the customers in the extra trials, which break a payment's connection at a random moment."""

_KEYED_COLUMNS = "key uuid primary key, customer text, cents integer"
_RETRY_WITH_SAME_KEY = (
    "key = uuid.uuid4()\n    while not attempt(INSERT, [key, customer, cents]):\n        time.sleep(0.05)"
)


def _run_day_code(columns: str, take_body: str) -> str:
    return f"""
TABLE = "create table ledger ({columns})"
INSERT = "insert into ledger values (%s, %s, %s) on conflict do nothing"

def take(customer, cents):
    {take_body}

bridge.run_day(TABLE, take, PAYMENTS)
"""


@exercise(
    "08.7",
    "Give each payment a key",
    needs=("08.1",),
    hints=[
        "How could the table know that the second row is the same payment, and not the customer's second crossing?",
        "With a column `key uuid primary key`. `take` creates the key on its first line, outside the loop, and sends "
        "the same one in every attempt.",
        "Fill in the rest:\n"
        'TABLE = "create table ledger (key uuid primary key, customer text, cents integer)"\n'
        "def take(customer, cents):\n"
        "    key = ...\n"
        '    while not attempt("insert into ledger values (%s, %s, %s) on conflict ...", [key, customer, cents]):\n'
        "        time.sleep(0.05)",
    ],
    wrong={
        "no-constraint": Wrong(
            _run_day_code("key uuid, customer text, cents integer", _RETRY_WITH_SAME_KEY),
            "The table can't tell one payment from another: unless the key is a `primary key` or `unique`, there's "
            "never a conflict.",
        ),
        "another-key": Wrong(
            _run_day_code(
                _KEYED_COLUMNS,
                "while not attempt(INSERT, [uuid.uuid4(), customer, cents]):\n        time.sleep(0.05)",
            ),
            "A retry must have the same key as the first attempt, or the table treats it as a new payment. Create the "
            "key once, before the loop, and store it in the unique column.",
        ),
        "same-key": Wrong(
            "key = uuid.uuid4()"
            + _run_day_code(
                _KEYED_COLUMNS, "while not attempt(INSERT, [key, customer, cents]):\n        time.sleep(0.05)"
            ),
            "If all payments have the same key, the table keeps only the first. Create the key inside `take`, so that "
            "each payment gets a new one.",
        ),
        "not-sent-again": Wrong(
            _run_day_code(_KEYED_COLUMNS, "attempt(INSERT, [uuid.uuid4(), customer, cents])"),
            "If you give up after an error, you never charge twice, but sometimes you don't charge at all. With a key, "
            "it's safe to send the payment again.",
        ),
        "unique-on-the-purchase": Wrong(
            _run_day_code(
                "customer text, cents integer, unique (customer, cents)",
                'insert = "insert into ledger values (%s, %s) on conflict do nothing"\n'
                "    while not attempt(insert, [customer, cents]):\n        time.sleep(0.05)",
            ),
            "Two customers crossed twice, and the table rejected their second payment. Customer and price don't "
            "identify a payment. Give each payment its own key.",
        ),
        "not-each-time": Wrong(
            _run_day_code(
                _KEYED_COLUMNS,
                "key = uuid.uuid4()\n    if not attempt(INSERT, [key, customer, cents]):\n"
                "        toll.wait_until_available()\n        attempt(INSERT, [key, customer, cents])",
            ),
            "The second attempt can fail too, even after the cluster has recovered. Retry until the payment is "
            "confirmed.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "One payment was committed, but the reply was lost. The retry stored it a second time.",
        tempting="**b**. 28 payments went in, so 28 should come out.",
        ask="What would you look for in your own tables, to find payments that were stored twice?",
        question="A script retries each of 28 payments until it's confirmed. One of them is committed, but "
        "the reply is lost. How many rows are there at the end?",
    ),
)
def check_idempotent_retry(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that each payment is stored once despite two failovers, and that the table has a unique key."""
    ((opened_at,),) = query_writer(region, "select extract(epoch from at)::float8 from opened") or [(0.0,)]
    since = from_epoch(opened_at)
    failovers = [failover for failover in completed_failovers(region) if failover.completed_at > since]
    customers = [
        str(name)
        for (name,) in query_writer(region, "select customer from ledger where cents = %s", PRICE_CENTS)
    ]
    payments = Counter(name for name in customers if not name.startswith(TRIAL_PREFIX))
    duplicates = payments - EXPECTED_PAYMENTS
    missing = EXPECTED_PAYMENTS - payments
    unique_keys = _ledger_unique_keys(region)
    seen = f"`ledger` has {payments.total()} rows for {EXPECTED_PAYMENTS.total()} payments."
    if len(failovers) < 2:
        raise Mistake(
            "not-broken",
            "The cluster hasn't failed over twice since the day started.",
            "A run with two failovers.",
            "Run the whole answer cell, including its last line.",
        )
    if payments.total() == 1 and unique_keys:
        raise Mistake(
            "same-key",
            f"Only 1 of {EXPECTED_PAYMENTS.total()} payments is stored.",
            "Each payment, exactly once.",
        )
    if missing and (
        set(missing) <= set(REPEAT_CUSTOMERS)
        or any(columns <= {"customer", "cents"} for columns in unique_keys)
    ):
        raise Mistake(
            "unique-on-the-purchase",
            f"{seen} A payment by {min(missing)} is missing.",
            "Each payment, exactly once.",
        )
    if missing:
        raise Mistake(
            "not-sent-again", f"{seen} A payment by {min(missing)} is missing.", "Each payment, exactly once."
        )
    if not unique_keys:
        raise Mistake(
            "no-constraint",
            f"{seen} It has no primary key and no unique column.",
            "A table that rejects a second row with the same key.",
        )
    if duplicates:
        raise Mistake("another-key", f"{seen} {min(duplicates)} paid twice.", "Each payment, exactly once.")
    trial_summary = verify_trials(
        partial(query_writer, region),
        f"select count(*) from ledger where customer = '{TRIAL_PREFIX}' || t.number",
    )
    return Passed(f"{seen} None is missing or stored twice. {trial_summary}".rstrip())


def _ledger_unique_keys(region: RegionView) -> list[set[str]]:
    """Return the columns of each unique index on `ledger`."""
    rows = query_writer(
        region,
        """select i.indexrelid::text, a.attname::text from pg_index i
           join pg_attribute a on a.attrelid = i.indrelid and a.attnum = any (i.indkey)
           where i.indrelid = 'ledger'::regclass and i.indisunique""",
    )
    indexes: dict[str, set[str]] = {}
    for index, column in rows:
        indexes.setdefault(str(index), set()).add(str(column))
    return list(indexes.values())
