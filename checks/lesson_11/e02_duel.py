from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import COMMITTED, CONFLICT, query_dsql, recent_transactions

CONTESTED_SEAT = 7

_RESERVE_SEAT = """run("update seat set buyer = null where number = 7")
ann, ben = connect(), connect()
reserve_seat("Ann", ann)
reserve_seat("Ben", ben)
"""


@exercise(
    "11.2",
    "Ben gets the seat",
    hints=[
        "It doesn't matter who wrote first. What does?",
        "`commit(name, session)` ends a transaction and prints the result. You need it twice.",
        'Almost the whole answer: `commit("Ben", ...)`, then the same for Ann.',
    ],
    wrong={
        "ann-won": Wrong(
            _RESERVE_SEAT + 'commit("Ann", ann)\ncommit("Ben", ben)\n',
            "Ann committed first, so the seat is hers. Swap the two commits.",
        ),
        "one-after-another": Wrong(
            _RESERVE_SEAT
            + 'commit("Ann", ann)\nben.rollback()\n'
            + 'ben.execute("update seat set buyer = \'Ben\' where number = 7")\ncommit("Ben", ben)\n',
            "A conflict needs two transactions that are open at the same time, and both have to commit. Let both "
            "sessions update the seat, and then commit each of them.",
        ),
        "nobody-committed": Wrong(
            _RESERVE_SEAT + 'commit("Ann", ann)\ncommit("Ben", ben)\n' + _RESERVE_SEAT + "commit(ben)\n",
            "Neither update has been committed. `commit` takes a name and a session, as in "
            '`commit("Ann", ann)`. Call it for both of them.',
        ),
        "ann-gave-up": Wrong(
            _RESERVE_SEAT + 'ann.rollback()\ncommit("Ben", ben)\n',
            "DSQL only checks for conflicts at `commit`, so a rollback never gets the error. Let Ann commit, too.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "DSQL has no locks. It only checks for conflicts at `commit` [10.5].",
        tempting="**a**. It's what PostgreSQL does.",
        ask="Which is easier for an application to handle: a wait, or an error at the end?",
        question="Ann and Ben want to change the same row, each in a transaction. On Aurora, Ben waits for "
        "Ann. What happens on DSQL, while Ann hasn't committed yet?",
    ),
)
def check_first_commit_wins(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that Ben has seat 7, and that a transaction that overlapped with his failed with a conflict."""
    ((buyer,),) = query_dsql(region, f"select max(buyer) from seat where number = {CONTESTED_SEAT}")
    seen = f"Seat {CONTESTED_SEAT} belongs to {buyer or 'nobody'}."
    expected = "Ben has it, and Ann got `OC000`."
    # A free seat says something about the latest attempt only until the sales of later exercises begin.
    if buyer is None and query_dsql(region, "select to_regclass('payment')::text") == [(None,)]:
        raise Mistake("nobody-committed", seen, expected)
    if buyer not in ("Ann", "Ben") and _has_past_conflict(region):
        return Passed("Ben had the seat, and Ann got `OC000`. A later exercise has reset the seats.")
    if buyer != "Ben":
        mistake_name = "ann-won" if buyer == "Ann" else "no-duel"
        raise Mistake(
            mistake_name,
            seen,
            expected,
            "In your answer, both sessions have to write, and then both have to commit.",
        )
    transactions = recent_transactions(region)
    ben = next((item for item in reversed(transactions) if item.outcome == COMMITTED), None)
    overlapping = [item for item in transactions if ben and item.overlaps(ben) and item.changed_rows]
    conflicts = [item for item in overlapping if item.outcome == CONFLICT]
    if ben is None or not overlapping:
        raise Mistake(
            "one-after-another", f"{seen} No concurrent transaction has committed or rolled back.", expected
        )
    if not conflicts:
        raise Mistake("ann-gave-up", f"{seen} The other transaction was {overlapping[-1].outcome}.", expected)
    return Passed(f"{seen} The transaction that overlapped with his got `OC000`.")


def _has_past_conflict(region: RegionView) -> bool:
    """Return whether a one-row transaction (Ann's) lost a conflict to one that began later (Ben's).

    The transactions of other exercises can't be mistaken for these two: a sale changes more than one row, and
    in 11.5 the later transaction loses.
    """
    try:
        single_row = [item for item in recent_transactions(region) if item.changed_rows == 1]
    except Mistake:
        return False  # the region has restarted, or there was no transaction
    committed = [item for item in single_row if item.outcome == COMMITTED]
    conflicts = [item for item in single_row if item.outcome == CONFLICT]
    return any(
        ann.overlaps(ben) and ann.started_at < ben.started_at for ann in conflicts for ben in committed
    )
