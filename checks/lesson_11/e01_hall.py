from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import SEATS, query_dsql

BUYER_INDEX_QUERY = """select count(*) from pg_index join pg_attribute on attrelid = indrelid and attnum = any (indkey)
  where indrelid = 'seat'::regclass and attname = 'buyer'"""

_DROP_TABLE = 'with connect(autocommit=True) as session:\n    session.execute("drop table seat")\n'


@exercise(
    "11.1",
    "Set up the hall",
    hints=[
        "Three statements, three transactions. Run them, and read what DSQL says about the last one.",
        "`run(*HALL)` runs all three. What's done stays done. Only the index is missing, and here, you create it with "
        "`async`.",
        'Nearly all of it: `run(HALL[0], ..., "create index async on ...")`',
    ],
    wrong={
        "no-table": Wrong(
            "with connect() as session:\n"
            "    session.execute(HALL[0])\n"
            "    session.execute(HALL[1])\n"
            '    session.execute("create index async on seat (buyer)")\n',
            "Nothing has been committed. In one transaction, or in one string, the second statement is refused, and "
            "takes the table down with it. Use `run`, and give it each statement as a string of its own.",
        ),
        "no-index": Wrong(
            "run(*HALL)\n",
            "The table and the seats are there, and they'll stay. Only the index is missing. If it was refused, the "
            "error tells you how to create one here. Run only that.",
            _DROP_TABLE,
        ),
        "empty-hall": Wrong(
            "session = connect()\nsession.execute(HALL[0])\nsession.commit()\nsession.execute(HALL[1])\n",
            "The seats are written, but not committed, so nobody else can see them. Use `session.commit()`, or start "
            "over with `run`.",
            "session.close()\n" + _DROP_TABLE,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "It can create the table, but not add rows in the same transaction: a transaction can make one schema change, "
        "and do nothing else [10.12].",
        tempting="**c**. Three steps, and the last one usually breaks.",
        ask="What do your migration scripts put into one transaction?",
        question="One transaction has three statements. The first creates a table, the second inserts 50 rows, "
        "and the third creates an index. Which one does Aurora DSQL stop at?",
    ),
)
def check_seat_table(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the table exists, with all seats and an index on the buyer."""
    query = "select count(*), count(distinct number) from seat"
    ((seats, _),) = query_dsql(
        region, query, "A refused transaction leaves nothing behind, not even the table."
    )
    ((indexes,),) = query_dsql(region, BUYER_INDEX_QUERY)
    seen = f"`seat` has {seats} rows, and {indexes or 'no'} index on `buyer`."
    expected = f"{SEATS} seats, and an index on `buyer`."
    if seats < SEATS:
        raise Mistake("empty-hall", seen, expected)
    if not indexes:
        raise Mistake("no-index", seen, expected)
    return Passed(seen)
