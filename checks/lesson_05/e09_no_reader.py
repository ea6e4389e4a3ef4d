from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, format_names, last_deleted_at, require_cluster, require_writer
from .common import CLUSTER, create_instances_code, delete_instances_code, fetch_book_writers

_INSERT_BOOK = "insert into books (title, year) values ('Through the reader endpoint', 2026)"
_RECREATE_READERS = create_instances_code(("library-1", "us-west-2a"), ("library-3", "us-west-2c"))


@exercise(
    "05.9",
    "Write through the reader endpoint",
    hints=[
        "`rds.delete_db_instance` deletes one instance; the waiter is `db_instance_deleted`.",
        "Look at `lab.map()` first: after the failover, the readers are library-1 and library-3. Once they're "
        "deleted, an old DNS answer may still lead to one of them.",
        "Nearly all of it:\n"
        'for name in ("library-1", "library-3"):\n'
        "    rds.delete_db_instance(DBInstanceIdentifier=name)\n"
        "...wait for both, sleep $DNS_TTL...\n"
        '!psql -h "$READER" -c "insert into books ..."',
    ],
    wrong={
        "readers-left": Wrong(
            f'!psql -h "$READER" -c "{_INSERT_BOOK}"',
            "As long as there's a reader, the reader endpoint leads to it, and the insert is refused. Delete the "
            "readers first.",
        ),
        "one-reader-left": Wrong(
            delete_instances_code("library-1") + f'!sleep "$DNS_TTL"; psql -h "$READER" -c "{_INSERT_BOOK}"',
            "As long as there's one reader, the reader endpoint stays away from the writer. Delete library-3 as well.",
            create_instances_code(("library-1", "us-west-2a")),
        ),
        "through-the-writer": Wrong(
            delete_instances_code("library-1", "library-3") + f'!psql -h "$WRITER" -c "{_INSERT_BOOK}"',
            "Of course the writer writes. The question is what the name with `-ro` in it does: use `$READER`.",
            _RECREATE_READERS
            + '!psql -h "$WRITER" -qc "delete from books where title = \'Through the reader endpoint\'"\n',
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Without a reader, the reader endpoint leads to the writer, and writes succeed [3.11].",
        tempting="**b**. It was refused ten minutes ago, through the same name.",
        ask="Which safety net have you just lost, without any error to tell you?",
    ),
)
def check_write_through_reader_endpoint(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the readers were deleted, and that a row was then inserted through the reader endpoint."""
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    instances = region.instances(CLUSTER)
    readers = set(instances) - {writer}
    if readers and {instances[name]["DBInstanceStatus"] for name in readers} == {"deleting"}:
        raise Pending(
            "not-gone-yet",
            f"{format_names(readers)}: being deleted.",
            "Only the writer.",
            "Wait until they're gone, then insert the book. (If you already have, look at what psql said: as long as "
            "there's a reader, the insert is refused.)",
        )
    if readers:
        mistake_name = "readers-left" if readers >= {"library-1", "library-3"} else "one-reader-left"
        raise Mistake(mistake_name, f"Readers still there: {format_names(readers)}.", "Only the writer.")
    written_by = fetch_book_writers(region, writer, "Through the reader endpoint")
    if not written_by:
        raise Mistake(
            "no-row",
            "There's no book titled `Through the reader endpoint`.",
            "One more book, inserted through `$READER`.",
            (
                "If the book was refused, the name still led to a reader. Now that the readers are gone, insert it "
                "again."
            ),
        )
    since = last_deleted_at(region, "library-1", "library-3")
    if not count_connections(region, cluster["ReaderEndpoint"], since)[writer]:
        raise Mistake(
            "through-the-writer",
            "The row is there, but nobody has connected to the reader endpoint since the readers were deleted.",
            "A row that came through the reader endpoint.",
        )
    return Passed(f"Only {writer} is left. The reader endpoint led to it, and it accepted the row.")
