import re

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import SQL_QUOTES_ADVICE, count_connections, require_cluster, require_logs, require_writer
from .common import CLUSTER, INSTANCE_QUERY, bash_cell, fetch_book_writers, psql

TITLE = "Ulysses"
READ_ONLY_ERROR = "cannot execute INSERT in a read-only transaction"
FAILED_INSERT = re.compile(
    r"ERROR: +(.*)\n(?:.*:(?:HINT|DETAIL): .*\n)*.*STATEMENT: +insert\b", re.IGNORECASE
)
"""Matches the server log's entries for an insert that failed, and captures the error."""
LOG_FILES = 3
EXPECTED = "An insert through the reader endpoint, which a reader rejects as read-only."

_INSERT = f"insert into books (title, year) values ('{TITLE}', 1922)"


@exercise(
    "05.5",
    "Try to insert on a reader",
    hints=[
        "This insert is supposed to fail. The check looks for its error in the readers' logs.",
        'The host is `"$READER"`. The statement is in double quotes, so put the title in single quotes.',
        "Fill in the rest:\n"
        'psql -h "$READER" -v VERBOSITY=verbose -c "insert into books (title, year) values (..., 1922)"',
    ],
    wrong={
        "skipped": Wrong(
            bash_cell(psql("READER", INSTANCE_QUERY), f'echo "ERROR:  25006: {READ_ONLY_ERROR}"\n'),
            'Send the insert with `psql -h "$READER"`, including the `$`, and read what your answer cell prints.',
        ),
        "through-the-writer": Wrong(
            bash_cell(psql("WRITER", _INSERT)),
            "The writer stored that row, now or in an earlier exercise. Send the insert to a reader with "
            '`psql -h "$READER"`, including the `$`, and read what psql prints.',
        ),
        # This one comes last, because its error stays in the log.
        "other-error": Wrong(
            bash_cell(psql("READER", _INSERT.replace("'", ""))),
            f"The insert reached a reader, but the statement itself has an error. {SQL_QUOTES_ADVICE}",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A reader's transactions are read-only [7.12], so PostgreSQL rejects the insert with error 25006. A reader "
        "forwards writes only if you turn that on [7.55].",
        tempting="**a**. People expect a managed service to forward it.",
        ask="Would you want that? What would the next `SELECT` on this reader show?",
    ),
)
def check_read_only_error(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a reader, reached through the reader endpoint, has logged an insert that it rejected as read-only."""
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    connections = count_connections(region, cluster["ReaderEndpoint"], cluster["ClusterCreateTime"])
    reached = set(connections) & set(region.instances(CLUSTER))
    logs = {name: "".join(reversed(require_logs(region, name, LOG_FILES))) for name in sorted(reached)}
    for name, log in logs.items():
        if READ_ONLY_ERROR in log:
            return Passed(f"{name} rejected the insert with error 25006: {READ_ONLY_ERROR}.")
    for name, log in logs.items():
        if name != writer and (errors := FAILED_INSERT.findall(log)):
            raise Mistake("other-error", f"{name} logged this error: {errors[-1]}", EXPECTED)
    if fetch_book_writers(region, writer, TITLE):
        raise Mistake(
            "through-the-writer", f"`{TITLE}` is in the table, and no reader has rejected it.", EXPECTED
        )
    raise Mistake("skipped", "No reader has rejected an insert through the reader endpoint.", EXPECTED)
