import time

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.pizzeria_schema import TILLS
from aurora_lab.course.scenarios.pizzeria_workloads import PAID_LATE_MESSAGE

from .looks import (
    LOOK_SECONDS,
    LOOKS,
    TRANSACTION,
    ask,
    complaints,
    named,
    nobody_harmed,
    same_server,
    the_incident,
)

CALM_TILLS = TILLS / 3
"""So many may still wait for a lock, on average: by chance, two want the same row."""


def _sell(*lines: str) -> str:
    body = "\n".join(f"    {line}" for line in lines)
    return f"""
cause_3 = "transactionid", "till"


def sell(session, price, pay):
{body}


pizza.deploy(till=sell)
"""


_ORDER = '    session.execute("insert into orders (price) values (%s)", [price])'
_ADD = '    session.execute("update takings set total = total + %s", [price])'
_LINE = """
def sell(session, price, pay):
    with session.transaction():
        session.execute("update takings set total = total + %s", [price])
        pay()
        session.execute("insert into orders (price) values (%s)", [price])

pizza.incident(3, seed=16, till=sell)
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
            _sell(TRANSACTION, _ORDER, _ADD, "    pay()"),
            "The row with the takings is locked from the `update` until the transaction ends. Is `pay()` still in "
            "between? Then move it out. If you have, did `pizza.deploy` say that the new version is in use?",
        ),
        "books": Wrong(
            _sell("pay()", TRANSACTION, _ORDER),
            "Each sale has to store both, the order and the takings, in one transaction. If yours does by now, an "
            "earlier version may have left the difference: run the cell with `pizza.incident` again, and then your "
            "answer.",
            _LINE,
        ),
        "paid-late": Wrong(
            _sell(TRANSACTION, _ORDER, _ADD, "pay()"),
            "Does `sell` call `pay()` first? If yours does by now, it was an earlier version: errors stay on record. "
            "Once `sell` is right, run the cell with `pizza.incident` again, and then your answer.",
            _LINE,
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
def check_line(region: RegionView, evidence: Evidence) -> Passed:
    """The tills hardly wait for each other anymore, and the takings are still right."""
    now = the_incident(region, 3)
    wait = named(region, now, evidence, "cause_3")
    same_server(region, now)
    waiting = tills_that_wait(region)
    if waiting > CALM_TILLS:
        raise Mistake(
            "still-in-line",
            f"On average, {waiting:.1f} of the {TILLS} tills are waiting for another one.",
            f"Fewer than {CALM_TILLS:g}.",
        )
    if complaints(region).get("till", "").endswith(PAID_LATE_MESSAGE):
        raise Mistake(
            "paid-late",
            f"During this incident, a till has reported: {PAID_LATE_MESSAGE}",
            "Every customer pays before their order is stored.",
        )
    nobody_harmed(region)
    return Passed(
        f"{wait}, because of the tills themselves. On average, {waiting:.1f} of {TILLS} wait now, and the books are "
        "right."
    )


def books_agree(region: RegionView) -> None:
    """Raises Mistake unless the takings are what the orders add up to."""
    ((total, sold),) = ask(
        region, "select (select sum(total) from takings)::float8, (select sum(price) from orders)::float8"
    )
    if total != sold:
        raise Mistake(
            "books",
            f"The takings are {total or 0:,.0f}, and the orders add up to {sold or 0:,.0f}.",
            "The same amount, at any moment.",
        )


def tills_that_wait(region: RegionView) -> float:
    """How many tills wait for a lock, on average over a second or two. Raises Mistake if the books differ meanwhile."""
    query = (
        "select count(*) from pg_stat_activity where application_name = 'till' and wait_event_type = 'Lock'"
    )
    seen = []
    for _ in range(LOOKS):
        books_agree(region)  # with two transactions for a sale, they differ only now and then
        seen.append(int(ask(region, query)[0][0]))
        time.sleep(LOOK_SECONDS)
    return sum(seen) / len(seen)
