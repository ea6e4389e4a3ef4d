from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import COMMITTED, latest_rush_transactions, max_concurrency, query_dsql

MAX_TRIES_PER_SALE = 1.6
"""The most tries per sale that pass. With 8 offices that take any free seat, a sale needs about 1.1."""

_DEFINE_APART = "def apart(session, customer):\n"
_VIEW_FROM_PAYMENTS = 'run("create or replace view lobby as select count(*) as total from payment")\n'
_VIEW_FROM_COUNTER = 'run("create or replace view lobby as select sold as total from counter")\n'


@exercise(
    "11.4",
    "Keep the screen, lose the crowd",
    leaves="",
    hints=[
        "Which row does every sale change? And what does every sale **insert** anyway?",
        "`anywhere` is a sale that takes just a seat and a payment. The number of payments is the number of tickets.",
        "Nearly all of it:\n"
        "def apart(session, customer):\n"
        "    anywhere(session, customer)\n"
        'run("create or replace view lobby as select count(...) as total from ...")',
    ],
    wrong={
        "still-meet": Wrong(
            _DEFINE_APART
            + '    session.execute("update counter set sold = sold + 1")\n'
            + "    anywhere(session, customer)\nprint(rush(apart))\n",
            "The counter is still one row for everyone, and changing it earlier doesn't help. Look for a number that "
            "doesn't need its own row.",
        ),
        "same-seat": Wrong(
            'run("create or replace view lobby as select count(*) as total from payment")\n'
            + _DEFINE_APART
            + "    sale(session, customer)\nprint(rush(apart))\n",
            (
                "Nobody changes `counter` anymore, but the sales still want the same row. If that row is the first "
                "free seat, let each office take any free one, as `anywhere` does."
            ),
            _VIEW_FROM_COUNTER,
        ),
        "screen-stands-still": Wrong(
            _DEFINE_APART + "    anywhere(session, customer)\nprint(rush(apart))\n",
            "Nobody changes the counter anymore, but the screen still reads it. Make the view `lobby` count something "
            "that every sale inserts.",
        ),
        "other-number": Wrong(
            'run("create or replace view lobby as select count(*) as total from seat")\n'
            + _DEFINE_APART
            + "    anywhere(session, customer)\nprint(rush(apart))\n",
            "The screen no longer needs the counter, but what it counts isn't the tickets sold. Free seats are rows in "
            "`seat`, too. What does every sale insert?",
            _VIEW_FROM_COUNTER,
        ),
        "one-office": Wrong(
            _VIEW_FROM_PAYMENTS + "print(rush(counted, 1))\n",
            "With just one office, there's nobody to collide with, whatever the tables look like. Open all eight: "
            "`rush(apart)`.",
            _VIEW_FROM_COUNTER,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Every sale changes the same row, so of all the sales in progress, only one can commit. The more offices, "
        "the more tries.",
        tempting="**c**. One more row, one more try.",
        ask="What's the busiest single row in your database?",
        question="On DSQL, each sale takes a free seat at random, and hardly ever has to try twice. Now each "
        "sale also adds 1 to a counter, which is one row for the whole shop. How many tries does a sale need "
        "now?",
    ),
)
def check_no_hot_row(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the view shows the number of tickets sold, and that the latest rush had few conflicts."""
    rush = latest_rush_transactions(region)
    ((total, sold),) = query_dsql(
        region, "select (select sum(total)::int from lobby), (select count(*)::int from payment)"
    )
    committed = sum(item.outcome == COMMITTED for item in rush)
    tries = len(rush) / max(1, committed)
    seen = f"The screen shows {total}, {sold} tickets are sold, and a sale took {tries:.1f} tries."
    expected = "The right number on the screen, and barely more than one try per sale with 8 offices."
    if tries > MAX_TRIES_PER_SALE:
        # Each rush resets the counter to 0, so a nonzero value means that the sales still update it.
        ((counter_value,),) = query_dsql(region, "select coalesce(sum(sold), 0)::int from counter")
        raise Mistake("still-meet" if counter_value else "same-seat", seen, expected)
    if total != sold:
        raise Mistake("other-number" if total else "screen-stands-still", seen, expected)
    if max_concurrency(rush) < 2:
        raise Mistake("one-office", f"{seen} One office was open.", expected)
    return Passed(f"{seen} Up to {max_concurrency(rush)} sales ran at once.")
