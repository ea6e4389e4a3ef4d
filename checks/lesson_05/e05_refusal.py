import time

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need_lines
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, require_cluster, require_writer
from .common import CLUSTER, LOGIN, psql_code

STATS_TIMEOUT_SECONDS = 2.0

_INSERT = "insert into books (title, year) values ('Ulysses', 1922)"
_INSTANCE_QUERY = "select aurora_db_instance_identifier()"


@exercise(
    "05.5",
    "Get refused",
    hints=[
        "Two `-c` options in one psql call run in the same session: first ask for the name of the instance, then "
        "insert.",
        'Connect with `-h "$READER"`. Add `-v VERBOSITY=verbose` for the code.',
        "Nearly all of it:\n"
        'refusal = !psql -h "$READER" -At -v VERBOSITY=verbose \\\n'
        '  -c "select aurora_db_instance_identifier()" -c "insert into books ..."',
    ],
    wrong={
        "not-asked": Wrong(
            'refusal = ["library-2", "ERROR:  25006: cannot execute INSERT in a read-only transaction"]',
            (
                "The answer is right, but the insert never reached the reader: its database hasn't counted any "
                "refused transactions. Send the insert with psql."
            ),
        ),
        "through-the-writer": Wrong(
            f'refusal = !psql -h "$WRITER" -At -v VERBOSITY=verbose -c "{_INSTANCE_QUERY}" -c "{_INSERT}"',
            "That's the writer, and it accepts the row. Use `$READER`.",
            psql_code("delete from books where title = 'Ulysses';"),
        ),
        "no-code": Wrong(
            f'refusal = !psql -h "$READER" -At -c "{_INSTANCE_QUERY}" -c "{_INSERT}"',
            "The words of an error change with the server's language, but its code doesn't, so programs look at the "
            "code. `-v VERBOSITY=verbose` shows it.",
        ),
        "which-instance": Wrong(
            f'refusal = !psql -h "$READER" -At -v VERBOSITY=verbose -c "{_INSERT}"',
            "The next connection might lead to the other reader, so only the same session can say where this insert "
            "went. Ask for the name in the same psql call, before the insert.",
        ),
    },
    variables=["refusal"],
    prediction=Prediction(
        "abc",
        "b",
        "A reader's transactions are read-only [7.12]. The error is PostgreSQL's own, 25006, and nothing is "
        "passed on.",
        tempting="**a**. A helpful service would pass it on.",
        ask="Would you want that? What would the next `SELECT` on this reader show?",
    ),
)
def check_read_only_error(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `refusal` holds error 25006 and the name of a reader that rolled back a transaction."""
    output = " ".join(need_lines(evidence, "refusal"))
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    if not output:
        raise Mistake(
            "no-answer", "`refusal` is empty.", "The lines that psql printed.", "Run your answer cell."
        )
    if "25006" not in output:
        if "read-only transaction" in output:
            raise Mistake("no-code", f"psql printed: {output}", "The same output, with the error code.")
        if writer in output.split() or "INSERT 0" in output:
            raise Mistake("through-the-writer", f"psql printed: {output}", "An insert that a reader refuses.")
        raise Mistake(
            "no-refusal",
            f"psql printed: {output}",
            "The error for an insert on a reader.",
            "Something else went wrong before the reader could refuse the insert. Read the error, fix it, and try "
            "again.",
        )
    named_readers = [
        name for name in sorted(set(region.instances(CLUSTER)) - {writer}) if name in output.split()
    ]
    if len(named_readers) != 1:
        raise Mistake(
            "which-instance", f"psql printed: {output}", "The reader's name, from the same psql call."
        )
    if not count_connections(region, cluster["ReaderEndpoint"])[named_readers[0]] or not _has_rolled_back(
        region, named_readers[0]
    ):
        raise Mistake(
            "not-asked",
            f"`refusal` names {named_readers[0]}, but that instance hasn't refused an insert from a connection through "
            "the reader endpoint.",
            "An insert that really went through the reader endpoint.",
        )
    return Passed(f"{named_readers[0]} refused the insert with 25006.")


def _has_rolled_back(region: RegionView, instance: str) -> bool:
    """Return whether the instance has rolled back a transaction, waiting briefly for its statistics.

    PostgreSQL updates them when a session ends, which on a busy machine is shortly after psql exits.
    """
    deadline = time.monotonic() + STATS_TIMEOUT_SECONDS
    query = "select xact_rollback > 0 from pg_stat_database where datname = %s"
    while not region.sql(instance, query, LOGIN.database)[0][0]:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True
