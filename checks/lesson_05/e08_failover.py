from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster, require_writer
from .common import CLUSTER, LOGIN, fetch_book_writers

_WAIT_FOR_INSTANCES = """
for name in ("library-1", "library-2", "library-3"):
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
"""
_INSERT_BOOK = (
    '!sleep "$DNS_TTL"; psql -h "$WRITER" -qc '
    "\"insert into books (title, year) values ('After the failover', 2026)\"\n"
)
_DELETE_BOOK = (
    '!sleep "$DNS_TTL"; psql -h "$WRITER" -qc "delete from books where title = \'After the failover\'"\n'
)


def _failover_code(target: str) -> str:
    return f"""
rds.failover_db_cluster(DBClusterIdentifier="library", TargetDBInstanceIdentifier="{target}")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="library")
"""


_FAIL_BACK = _WAIT_FOR_INSTANCES + _failover_code("library-1") + _WAIT_FOR_INSTANCES + _DELETE_BOOK


@exercise(
    "05.8",
    "Fail over, and write again",
    leaves="""
lab.cluster("library").fail_over("library-2")
""",
    hints=[
        "You can name a target for a failover. If you don't, the promotion tiers decide.",
        "The option is `--target-db-instance-identifier`. After `aws rds wait db-cluster-available`, an old DNS "
        'answer may still lead to the old writer, so `sleep "$DNS_TTL"`.',
        "Nearly all of it:\n"
        "aws rds failover-db-cluster --db-cluster-identifier library --target-db-instance-identifier ...\n"
        "aws rds wait db-cluster-available --db-cluster-identifier library\n"
        'sleep "$DNS_TTL"\n'
        'psql -h "$WRITER" -c "insert into books (title, year) values (\'After the failover\', 2026)"',
    ],
    wrong={
        "no-failover": Wrong(
            'rds.reboot_db_instance(DBInstanceIdentifier="library-1")\n' + _WAIT_FOR_INSTANCES + _INSERT_BOOK,
            "After a reboot, an instance keeps its role. Only a failover turns a reader into the writer: `aws rds "
            "failover-db-cluster`.",
            _DELETE_BOOK,
        ),
        "other-target": Wrong(
            _failover_code("library-3") + _INSERT_BOOK,
            "With no target, or a different one, another reader may be promoted. Name library-2 with "
            "`--target-db-instance-identifier`, and fail over again.",
            _FAIL_BACK,
        ),
        "written-before": Wrong(
            _INSERT_BOOK + _failover_code("library-2"),
            "The old writer wrote this row before the failover. It's still there: nothing was lost. Insert another "
            "book with this title now, and see who writes it.",
            _FAIL_BACK,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The writer endpoint follows the writer [3.1]. But open connections are cut, and DNS never moves them "
        "[3.19].",
        tempting="**c**. The name moves, so why not the connection?",
        ask="What does your program do with a broken connection: retry, give up, or hang?",
    ),
)
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a failover made library-2 the writer, and that library-2 wrote the new row."""
    cluster = require_cluster(region, CLUSTER)
    prefix = "Completed failover to DB instance: "
    targets = [event["Message"].removeprefix(prefix).rstrip(".") for event in region.events(CLUSTER)]
    if cluster["Status"] == "failing-over":
        raise Mistake(
            "not-available",
            "The cluster is failing over.",
            "It's available.",
            "Wait a moment, then check again.",
        )
    writer = require_writer(cluster)
    if writer == "library-1" or (writer == "library-2" and "library-2" not in targets):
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
            "If the insert was refused, the name still led to the old writer, which is a reader now. Insert it again.",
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
