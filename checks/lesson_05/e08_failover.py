from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import SQL_QUOTES_ADVICE, format_names, require_cluster, require_writer
from .common import CLUSTER, LOGIN, SLEEP_TTL, bash_cell, fetch_book_writers, psql

_INSERT_BOOK = psql("WRITER", "insert into books (title, year) values ('After the failover', 2026)")


def _fail_over(target: str) -> str:
    option = f" --target-db-instance-identifier {target}" if target else ""
    return (
        f"aws rds failover-db-cluster --db-cluster-identifier library{option}\n"
        f"aws rds wait db-cluster-available --db-cluster-identifier library\n{SLEEP_TTL}"
    )


@exercise(
    "05.8",
    "Fail over, and write again",
    needs=("05.4",),
    hints=[
        "The target is the instance that should become the writer. The insert comes last, after the `sleep`.",
        'The host is `"$WRITER"`. The values are the title in single quotes, a comma, and the year.',
        "Fill in the rest:\n" + _fail_over("...") + _INSERT_BOOK,
    ],
    wrong={
        "no-failover": Wrong(
            bash_cell(_INSERT_BOOK),
            "Only a failover turns a reader into the writer. Read what `aws rds failover-db-cluster` prints: its "
            "target has to be a reader.",
        ),
        "other-target": Wrong(
            bash_cell(_fail_over(""), _INSERT_BOOK),
            "Name library-2 with `--target-db-instance-identifier`. Without that option, Aurora chooses a reader "
            "itself.",
        ),
        "no-row": Wrong(
            bash_cell(_fail_over("library-2"), _INSERT_BOOK.replace("$WRITER", "$READER")),
            'The failover worked. The insert needs `"$WRITER"` and the exact title: read what psql printed. '
            f"{SQL_QUOTES_ADVICE}",
        ),
        "written-before": Wrong(
            bash_cell(_INSERT_BOOK, _fail_over("library-2")),
            "That row is from before the failover. Move the `psql` command below the `sleep`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The cluster endpoint points to the new writer [3.1]. But a failover breaks all connections to the old one "
        "[3.19].",
        tempting="**c**. The name moves, so why not the connection?",
        ask="What does your program do with a broken connection: retry, give up, or hang?",
    ),
)
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a failover made library-2 the writer, and that library-2 wrote the new row."""
    cluster = require_cluster(region, CLUSTER)
    prefix = "Completed failover to DB instance: "
    targets = [
        event["Message"].removeprefix(prefix).rstrip(".")
        for event in region.events(CLUSTER)
        if event["Date"] >= cluster["ClusterCreateTime"]
    ]
    if cluster["Status"] == "failing-over":
        raise Mistake(
            "not-available",
            "The cluster is failing over.",
            "It's available.",
            "Wait a moment, then check again.",
        )
    writer = require_writer(cluster)
    if writer not in targets:
        raise Mistake(
            "no-failover", f"The writer is {writer}, but there was no failover.", "A failover to `library-2`."
        )
    if writer != "library-2":
        raise Mistake("other-target", f"The writer is {writer}.", "The writer is `library-2`.")
    written_by = fetch_book_writers(region, writer, "After the failover")
    if not written_by:
        raise Mistake(
            "no-row",
            "There's no book titled `After the failover`.",
            "One more book, inserted through `$WRITER`.",
        )
    if "library-2" not in written_by:
        raise Mistake(
            "written-before",
            f"`After the failover` was written by {format_names(written_by)}.",
            "A row written by `library-2`.",
        )
    old_writer_rows = region.sql(
        writer, "select count(*) from books where written_by = 'library-1'", database=LOGIN.database
    )
    return Passed(
        f"library-2 is the writer, and it wrote the new row. The {old_writer_rows[0][0]} rows that library-1 wrote are "
        "still there."
    )
