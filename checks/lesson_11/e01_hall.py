from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import SEATS, query_dsql

INDEXED_COLUMNS_QUERY = """select attname::text
  from pg_index join pg_attribute on attrelid = indrelid and attnum = any (indkey)
  where indrelid = 'seat'::regclass and (not indisprimary or attname = 'buyer')"""

_CREATE_INDEX = 'run("create index async on seat (buyer)")\n'


@exercise(
    "11.1",
    "Create the seats",
    hints=[
        "Each statement needs its own transaction, so call `run` three times. Read the error from the last one.",
        "DSQL builds an index in the background, and you have to say so with the keyword `async`.",
        'Almost the whole answer:\nrun(CREATE_TABLE)\nrun(...)\nrun("create index async on ...")',
    ],
    wrong={
        "no-table": Wrong(
            'run(CREATE_TABLE + "; " + INSERT_SEATS)\n',
            "The table hasn't been committed. If one statement of a transaction fails, all of them are rolled back, "
            "and several statements in one string count as one transaction. Call `run` once for each statement.",
        ),
        "no-index": Wrong(
            "run(CREATE_TABLE)\nrun(INSERT_SEATS)\nrun(CREATE_INDEX)\n",
            "Only the index is missing. In DSQL, the statement starts with `create index async`. Keep the other two "
            "statements in the cell.",
        ),
        "other-column": Wrong(
            "run(CREATE_TABLE)\nrun(INSERT_SEATS)\n" + _CREATE_INDEX.replace("buyer", "number"),
            "Your index is on another column. Create it on `buyer` instead.",
        ),
        "empty-hall": Wrong(
            f"run(CREATE_TABLE)\n{_CREATE_INDEX}",
            "The table exists, but no seats have been committed. Insert them with `run`, which commits for you.",
        ),
        "other-seats": Wrong(
            f'run(CREATE_TABLE)\nrun("insert into seat select generate_series(0, 49)")\n{_CREATE_INDEX}',
            "The seats have to be numbered 1 to 50. Insert them with `INSERT_SEATS`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "DSQL creates the table, but can't add rows in the same transaction. A transaction that changes the schema "
        "can't also change rows [10.12].",
        tempting="**c**. Of three steps, people expect the last one to fail.",
        ask="What do your migration scripts put into one transaction?",
        question="One transaction has three statements. The first creates a table, the second inserts 50 rows, "
        "and the third creates an index. Which one fails on Aurora DSQL?",
    ),
)
def check_seat_table(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the table exists, with all seats and an index on the buyer."""
    query = "select count(distinct number), min(number), max(number) from seat"
    ((seats, lowest, highest),) = query_dsql(region, query, "Create the table first, in its own transaction.")
    columns = {name for (name,) in query_dsql(region, INDEXED_COLUMNS_QUERY)}
    has_index = "buyer" in columns
    expected = f"Seats 1 to {SEATS}, and an index on `buyer`."
    if not seats:
        raise Mistake("empty-hall", "The table `seat` is empty.", expected)
    article = "an" if has_index else "no"
    seen = f"`seat` has {seats} rows, numbered {lowest} to {highest}, and {article} index on `buyer`."
    if (seats, lowest, highest) != (SEATS, 1, SEATS):
        raise Mistake("other-seats", seen, expected)
    if not has_index:
        raise Mistake("other-column" if columns else "no-index", seen, expected)
    return Passed(seen)
