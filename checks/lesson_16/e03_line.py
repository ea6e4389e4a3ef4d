import time

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.pizzeria_schema import TILLS
from aurora_lab.course.scenarios.pizzeria_workloads import PAID_LATE_MESSAGE

from .common import (
    POLL_SECONDS,
    SAMPLE_COUNT,
    WITH_TRANSACTION_CODE,
    errors_by_program,
    query_writer,
    require_incident,
    require_instances_unchanged,
    require_no_program_errors,
    verify_cause,
)

MAX_WAITING_TILLS = TILLS / 3
"""The highest accepted average of tills waiting for a lock. Some waits happen by chance."""

_INSERT_ORDER = '    session.execute("insert into orders (price) values (%s)", [price])'
_UPDATE_TAKINGS = '    session.execute("update takings set total = total + %s", [price])'
_RESTART_INCIDENT = """
def sell(session, price, pay):
    with session.transaction():
        session.execute("update takings set total = total + %s", [price])
        pay()
        session.execute("insert into orders (price) values (%s)", [price])

pizza.incident(3, seed=16, till=sell)
"""


def _deploy_sell_code(*lines: str) -> str:
    body = "\n".join(f"    {line}" for line in lines)
    return f"""
cause_3 = "transactionid", "till"


def sell(session, price, pay):
{body}


pizza.deploy(till=sell)
"""


@exercise(
    "16.3",
    "A line at every till",
    leaves="",
    hints=[
        "How long does a till keep the row with the takings locked, and what is it doing in the meantime?",
        "A lock lasts until the end of its transaction. What doesn't have to be in the transaction?",
        "Nearly all of it:\n"
        "def sell(session, price, pay):\n"
        "    pay()\n"
        "    with session.transaction():\n"
        "        ...  # the order first, the takings last",
    ],
    wrong={
        "still-in-line": Wrong(
            _deploy_sell_code(WITH_TRANSACTION_CODE, _INSERT_ORDER, _UPDATE_TAKINGS, "    pay()"),
            "The row with the takings is locked from the `update` until the transaction ends. Is `pay()` still in "
            "between? Then move it out. If you have, did `pizza.deploy` say that the new version is in use?",
        ),
        "books": Wrong(
            _deploy_sell_code("pay()", WITH_TRANSACTION_CODE, _INSERT_ORDER),
            (
                "Each sale has to store both the order and the takings, in one transaction. If your `sell` already "
                "does, an earlier version may have caused the mismatch: run the cell with `pizza.incident` again, "
                "and then your answer."
            ),
            _RESTART_INCIDENT,
        ),
        "paid-late": Wrong(
            _deploy_sell_code(WITH_TRANSACTION_CODE, _INSERT_ORDER, _UPDATE_TAKINGS, "pay()"),
            (
                "Does `sell` call `pay()` first? If it already does, an earlier version caused this, and errors stay "
                "on record. Once `sell` is right, run the cell with `pizza.incident` again, and then your answer."
            ),
            _RESTART_INCIDENT,
        ),
        "other-wait": Wrong(
            'cause_3 = "tuple", "till"\n',
            "Look at the plot and its list: the largest area counts, and its second word is the wait. (A few "
            "sessions may wait for a `tuple`, because they aren't even next in line for the row. That's not most of "
            "the load.)",
        ),
        "another-instance": Wrong(
            'cause_3 = "transactionid", "till"\npizza.add("pizza-2")\n',
            "A reader can't sell: it refuses every `insert`. And with a second writer, if there were one, the tills "
            "would still need the same row. Delete `pizza-2`, and change `sell`.",
            'pizza.remove("pizza-2")\n',
        ),
    },
    variables=("cause_3",),
    prediction=Prediction(
        "abc",
        "a",
        "Only one till can hold the row, and it keeps it while its customer pays. The others wait, so six sell no "
        "more than one.",
        tempting="**c**. Six tills, six times as much. That's how they were sold.",
        ask="Which row in your database does every request write to?",
        question="Each sale adds its price to one row, the day's takings, and commits once the customer has "
        "paid, a tenth of a second later. With one till, that's almost 10 pizzas a second. How many will it be "
        "with six?",
    ),
)
def check_lock_contention_fixed(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the tills rarely wait for each other, and that the takings still match the orders."""
    incident = require_incident(region, 3)
    wait_event = verify_cause(region, incident, evidence, "cause_3")
    require_instances_unchanged(region, incident)
    waiting = _average_waiting_tills(region)
    if waiting > MAX_WAITING_TILLS:
        raise Mistake(
            "still-in-line",
            f"On average, {waiting:.1f} of the {TILLS} tills are waiting for another one.",
            f"Fewer than {MAX_WAITING_TILLS:g}.",
        )
    if errors_by_program(region).get("till", "").endswith(PAID_LATE_MESSAGE):
        raise Mistake(
            "paid-late",
            f"During this incident, a till has reported: {PAID_LATE_MESSAGE}",
            "Every customer pays before their order is stored.",
        )
    require_no_program_errors(region)
    return Passed(
        f"{wait_event}, because of the tills themselves. On average, {waiting:.1f} of {TILLS} wait now, and the "
        "books are right."
    )


def _require_takings_match_orders(region: RegionView) -> None:
    """Raise Mistake `books` unless the takings equal the sum of the orders."""
    ((total, sold),) = query_writer(
        region, "select (select sum(total) from takings)::float8, (select sum(price) from orders)::float8"
    )
    if total != sold:
        raise Mistake(
            "books",
            f"The takings are {total or 0:,.0f}, and the orders add up to {sold or 0:,.0f}.",
            "The same amount, at any moment.",
        )


def _average_waiting_tills(region: RegionView) -> float:
    """Return the average number of tills that wait for a lock, sampled for a second or two.

    Raise Mistake `books` if the takings and the orders differ in any sample.
    """
    query = (
        "select count(*) from pg_stat_activity where application_name = 'till' and wait_event_type = 'Lock'"
    )
    samples = []
    # Compare the sums in every sample: if a sale uses two transactions, they differ only briefly.
    for _ in range(SAMPLE_COUNT):
        _require_takings_match_orders(region)
        samples.append(int(query_writer(region, query)[0][0]))
        time.sleep(POLL_SECONDS)
    return sum(samples) / len(samples)
