from collections.abc import Sequence

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import COMMITTED, CONFLICT, Transaction, query_dsql, recent_transactions

_DEFINE_MAY_LEAVE = "def may_leave(session, me, other):\n"
_READ_OTHER_GUARD = (
    '    (stays,) = session.execute("select on_duty from guard where name = %s", [other]).fetchone()\n'
)
_RUN_EVENING = "    return stays\nevening()\n"


@exercise(
    "11.5",
    "Hold the door",
    leaves="",
    hints=[
        "Which row must not change between your check and your `commit`? It isn't your own.",
        "Look up whether the other guard is on duty, `where name = %s`, with `[other]`. Two words at the end make DSQL "
        "compare that row at `commit`.",
        "Nearly all of it:\n"
        "def may_leave(session, me, other):\n"
        '    look = "select on_duty from guard where name = %s for ..."\n'
        "    (stays,) = session.execute(look, [...]).fetchone()\n"
        "    return stays",
    ],
    wrong={
        "own-row": Wrong(
            _DEFINE_MAY_LEAVE
            + '    session.execute("select from guard where name = %s for update", [me])\n'
            + _READ_OTHER_GUARD
            + _RUN_EVENING,
            "You protected your own row, which you're changing anyway. The row that must not change is the other "
            "guard's.",
        ),
        "both-left": Wrong(
            _DEFINE_MAY_LEAVE + _READ_OTHER_GUARD + _RUN_EVENING,
            (
                "Whatever query you use, each guard sees the table as it was at their `begin`. DSQL has to compare "
                "the row that you rely on at `commit`: read it `for update`."
            ),
        ),
        "last-one-left": Wrong(
            _DEFINE_MAY_LEAVE
            + '    session.execute("select from guard where name = %s for update", [other])\n'
            + "    return True\nevening()\n",
            "At first, one of them had to stay. An hour later, the same one asked again and was allowed to leave, "
            "though the other was at home by then. Look up whether the other guard is on duty, and let that be your "
            "answer.",
        ),
        "both-stay": Wrong(
            _DEFINE_MAY_LEAVE
            + '    session.execute("set transaction isolation level serializable")\n'
            + _READ_OTHER_GUARD
            + _RUN_EVENING,
            "Nobody could leave: `may_leave` was never true. Did you ask for `serializable`? That would've worked in "
            "PostgreSQL, but DSQL has only one isolation level [10.7]. Did you use `for update` on a count? It has "
            "to read the rows themselves. Read the other guard's row.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Each wrote their own row. Rows that were only read aren't compared at COMMIT [10.7].",
        tempting="**a**. They disagree, so one of them has to lose. The database never saw the disagreement.",
        ask="Which rule in your system depends on rows that someone only reads?",
        question="Two guards are on duty, and one of them has to stay. On DSQL, Ann and Ben each begin a "
        "transaction, see that the other one is there, and sign off, each in their own row. Both commit. What "
        "happens?",
    ),
)
def check_no_write_skew(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that one guard is still on duty, because FOR UPDATE made the two transactions conflict."""
    guards = query_dsql(region, "select name, on_duty from guard")
    on_duty = [name for name, stays in guards if stays]
    transactions = recent_transactions(region)
    latest = transactions[-3:]
    seen = f"On duty: {format_names(on_duty) if on_duty else 'nobody'}."
    expected = "One of the two."
    if not guards:
        raise Mistake("no-guards", "There are no guards yet.", expected, "Run the cell with `evening()`.")
    if len(on_duty) > 1:
        raise Mistake("both-stay", seen, expected)
    if not on_duty:
        # The latest transactions include no conflict if both guards left at once. There was then no third transaction
        # an hour later, so only the last two belong to this attempt.
        locked = any(item.has_locked_rows for item in transactions[-2:])
        raise Mistake(
            "last-one-left" if _has_conflict(latest) else "own-row" if locked else "both-left", seen, expected
        )
    # Updating the other guard's row instead of reading it FOR UPDATE is correct too. Such a transaction doesn't have
    # `has_locked_rows` set, so include the latest transactions as well.
    if not _has_conflict([item for item in transactions if item.has_locked_rows] + latest):
        raise Mistake(
            "by-hand",
            f"{seen} But nobody got `OC000`.",
            "Both want to leave, and the database refuses one of them.",
            "The right number stayed, but the database didn't decide that. Leave `evening()` as it is, and have "
            "`may_leave` ask the table whether the other guard is on duty.",
        )
    return Passed(f"{seen} The other guard left first, and this guard's `commit` got `OC000`.")


def _has_conflict(transactions: Sequence[Transaction]) -> bool:
    """Return whether one of the transactions failed with a conflict and overlaps one that committed."""
    return any(
        item.outcome == CONFLICT and item.overlaps(other)
        for item in transactions
        for other in transactions
        if other.outcome == COMMITTED
    )
