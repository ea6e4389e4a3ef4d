from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import parse_number, read_dict, read_number
from .common import CONFLICT, CUSTOMERS, latest_rush_transactions, max_concurrency, query_dsql

_RUN_RUSH = "happy, tries = rush(sale)\n"


def _retry_sale_code(exception: str, *handler_lines: str) -> str:
    """Return a cell whose `sell` retries on `exception` until it commits."""
    handler = "".join(f"            {line}\n" for line in ("session.rollback()", *handler_lines))
    return (
        "def sell(session, sale, customer):\n    while True:\n        try:\n"
        "            sale(session, customer)\n            return session.commit()\n"
        f"        except {exception}:\n{handler}{_RUN_RUSH}"
    )


@exercise(
    "11.3",
    "Everyone gets a ticket",
    leaves='''
run("""create table payment (id uuid primary key default gen_random_uuid(),
    customer text, seat int, at timestamptz default now())""")
''',
    hints=[
        "After `OC000`, nothing is left of the transaction. So what has to be done again?",
        "Put a loop around **both** lines, `sale(...)` and `session.commit()`. It ends when both succeed. Catch "
        "`OC000`, and nothing else.",
        "Nearly all of it:\n"
        "while True:\n"
        "    try:\n"
        "        ...                       # the sale, and its commit\n"
        "        return\n"
        "    except OC000:\n"
        "        session.rollback()\n"
        "        time.sleep(...)           # a short pause",
    ],
    wrong={
        "empty-handed": Wrong(
            "def sell(session, sale, customer):\n"
            "    sale(session, customer)\n"
            "    while True:\n"
            "        try:\n"
            "            session.commit()\n"
            "            return\n"
            "        except OC000:\n"
            "            time.sleep(0.01)\n" + _RUN_RUSH,
            (
                "`sell` returned without an error, but these customers have no seat. Does it return after a few "
                "failed tries? Does it use `commit` from 11.2, which only prints the error? Or does it retry only "
                "the `commit`? After `OC000`, the whole transaction is gone, so a second `commit` has nothing to "
                "commit, and always succeeds. Repeat the sale itself, and don't return until its `session.commit()` "
                "succeeds."
            ),
        ),
        "went-away": Wrong(
            "def sell(session, sale, customer):\n"
            "    for _ in range(2):\n"
            "        try:\n"
            "            sale(session, customer)\n"
            "            return session.commit()\n"
            "        except OC000 as error:\n"
            "            session.rollback()\n"
            "            says = error\n"
            "    raise says\n" + _RUN_RUSH,
            "There were seats for everyone, and some customers were turned away. With 8 offices, one or two tries "
            "aren't enough: keep going until the `commit` succeeds.",
        ),
        "sold-twice": Wrong(
            "def sell(session, sale, customer):\n"
            '    (seat,) = session.execute("select min(number) from seat where buyer is null").fetchone()\n'
            "    while True:\n"
            "        try:\n"
            "            take(session, customer, seat)\n"
            "            return session.commit()\n"
            "        except OC000:\n"
            "            session.rollback()\n" + _RUN_RUSH,
            "You chose the seat once, and then wrote it again and again. By the second try, it already belonged to "
            "someone else. Read again on every try: redo all of `sale`.",
        ),
        "one-at-a-time": Wrong(
            "from threading import Lock\n\ntill = Lock()\n\n\n"
            "def sell(session, sale, customer):\n"
            "    with till:\n"
            "        sale(session, customer)\n"
            "        session.commit()\n" + _RUN_RUSH,
            "A Python lock makes them wait for each other. That works within one program, but an office in Boston "
            "doesn't have this lock. Leave it out, and try again after `OC000`.",
        ),
        "catches-everything": Wrong(
            _retry_sale_code("Exception", "time.sleep(random.random() / 50)"),
            "Your `sell` also tries again after errors that will never go away. With a real typo, it would retry "
            "forever, and nobody would know why. Catch `OC000`, and nothing else.",
        ),
    },
    variables=("happy", "trial"),
    prediction=Prediction(
        "abc",
        "c",
        "Eight offices want the same seat. One of them commits, and the other seven have collided with it.",
        tempting="**a**. There are plenty of seats. But everyone wants the best one.",
        ask="Where do your users all reach for the same thing at the same time?",
        question="Eight offices sell seats on DSQL, and each takes the first free one. There are 24 customers "
        "and twice as many seats. If there's a conflict, the office doesn't try again. How many of the 24 go "
        "home with a ticket?",
    ),
)
def check_retry_on_conflict(region: RegionView, evidence: Evidence) -> Passed:
    """Check that each customer paid once for a different seat, while several offices sold concurrently."""
    rush = latest_rush_transactions(region)
    payment_rows = query_dsql(region, "select customer, seat from payment")
    taken_seats = query_dsql(region, "select buyer, number from seat where buyer is not null")
    payments, seats = Counter(name for name, _ in payment_rows), Counter(seat for _, seat in payment_rows)
    seen = f"{len(payments)} customers have paid, for {len(seats)} seats, and {len(taken_seats)} seats are taken."
    expected = f"{CUSTOMERS} customers, {CUSTOMERS} payments, {CUSTOMERS} seats."
    if max(seats.values()) > 1:
        seat, sale_count = seats.most_common(1)[0]
        raise Mistake("sold-twice", f"{seen} Seat {seat} was sold {sale_count} times.", expected)
    if len(payments) < CUSTOMERS:
        happy = read_number(evidence, "happy")
        name = "empty-handed" if happy > len(payments) else "went-away"
        raise Mistake(name, f"`rush` counted {happy:g} happy customers. {seen}", expected)
    if len(payment_rows) > CUSTOMERS or set(payment_rows) != set(taken_seats):
        raise Mistake(
            "other-books",
            f"{seen} There are {len(payment_rows)} payments.",
            expected,
            "The payment and the seat belong in one transaction, and each customer buys once.",
        )
    if max_concurrency(rush) < 2:
        raise Mistake("one-at-a-time", f"{seen} No two sales ran at the same time.", expected)
    trial = read_dict(evidence, "trial") if evidence.get("trial") else {}
    if trial.get("hidden"):
        raise Mistake(
            "catches-everything",
            f"{seen} But one sale had a typo in its SQL, and nobody saw the error.",
            "`sell` tries again after `OC000`. Any other error is passed on.",
        )
    trial_summary = _verify_rival_trials(region, int(parse_number(trial.get("sales", 0), 'trial["sales"]')))
    conflicts = sum(item.outcome == CONFLICT for item in rush)
    return Passed(
        f"{seen} {conflicts} tries ended in `OC000`, and no customer noticed. {trial_summary}".rstrip()
    )


def _verify_rival_trials(region: RegionView, trial_count: int) -> str:
    """Verify the trials in which a rival bought the seat first, and return a sentence about them.

    Return '' for a notebook of an earlier release, which has no trials. Raise Mistake `not-each-time` if a trial
    failed.
    """
    if not trial_count:
        return ""
    rows = query_dsql(region, "select customer, seat, buyer from trial")
    payment_counts = Counter(str(customer) for customer, _, _ in rows)
    seated_customers = {str(customer) for customer, _, buyer in rows if customer == buyer}
    for seed in range(1, trial_count + 1):
        customer = f"trial {seed}"
        if payment_counts[customer] != 1 or customer not in seated_customers:
            raise Mistake(
                "not-each-time",
                f"The rush went well. But before that, a rival bought the seat first, and {customer} paid "
                f"{payment_counts[customer]} times: see `lab.replay({seed})`.",
                "Each customer pays once, for a seat of their own, no matter how often a rival is faster.",
                "After `OC000`, do all of it again: the sale, and its `commit`.",
            )
    return f"Before that, a rival was faster up to five times in a row, and each of {trial_count} customers got a seat."
