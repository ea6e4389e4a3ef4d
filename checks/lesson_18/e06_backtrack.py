from datetime import UTC, datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_existing
from .common import (
    CLUSTER,
    MYSQL_COMMAND,
    WAIT_COMMANDS,
    bash_cell,
    list_tables,
    require_cluster_and_writer,
    row_ids,
)

EXPECTED_GRADE_IDS = set(range(1, 10))
GRADE_9_ENTRY = "grade 9 is entered"
LAST_ENTRY_QUERY = "select at, did from school.diary order by at desc limit 1"
"""A backtrack also rewinds the diary, so its last entry shows how far back the cluster went."""
DELETE_TIME_QUERY = "select at from school.diary where did = 'delete from grades' order by at desc limit 1"


def _backtrack_code(target_time: str) -> str:
    return bash_cell(
        f"aws rds backtrack-db-cluster --db-cluster-identifier school --backtrack-to {target_time}",
        *WAIT_COMMANDS,
    )


def _delete_time(region: RegionView) -> datetime:
    """Return when the grades were last deleted. Raise Mistake, SqlError or ValueError if the diary doesn't say."""
    _, writer = require_cluster_and_writer(region)
    ((at,),) = region.mysql(writer, DELETE_TIME_QUERY)
    return datetime.fromisoformat(at).replace(tzinfo=UTC)


@exercise(
    "18.6",
    "Rewind the cluster",
    needs=("18.1", "18.2"),
    hints=[
        "The cell above the prediction printed three timestamps. You want a moment between the first two.",
        "Grade 9 was entered two seconds before the `delete`, so go back only one second.",
        "Almost the whole answer:\n"
        "aws rds backtrack-db-cluster --db-cluster-identifier school --backtrack-to $((DELETED_AT - ...))",
    ],
    wrong={
        "not-rewound": Wrong(
            bash_cell(f"grep -v -e SQL_LOG_BIN -e GTID_PURGED -e DEFINER= school.sql | {MYSQL_COMMAND}"),
            "Only a backtrack brings back all nine grades, because the dump is older than grade 9. Run "
            "`aws rds backtrack-db-cluster`. If it fails, read its error message.",
        ),
        "too-late": Wrong(
            _backtrack_code("$((DELETED_AT + 2))"),
            "`--backtrack-to` is the moment that you want to return to. Choose one between grade 9 and the `delete`.",
        ),
        "too-early": Wrong(
            _backtrack_code(
                f'"$({MYSQL_COMMAND} -N -e "select min(at) - interval 100000 microsecond from diary")Z"'
            ),
            "Everything after that moment is undone, including the changes that you wanted. Backtrack to a moment "
            "between grade 9 and the `delete`.",
        ),
    },
    copied=_delete_time,
    prediction=Prediction(
        "abc",
        "b",
        "Backtrack doesn't undo one statement. It takes the whole cluster back to that moment [12.11], when grade 10 "
        "didn't exist yet.",
        tempting="**a**. That's what undo means everywhere else.",
        ask="Which of your databases could you rewind in the middle of the day?",
        question="Somebody deletes grades 1 to 9. The last dump only has 1 to 8. Then grade 10 is entered. You "
        "backtrack the cluster to just before the `delete`. Which grades does it have?",
    ),
)
def check_backtrack(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster was backtracked to a time between grade 9 and the `delete`."""
    _, writer = require_cluster_and_writer(region)
    expected = "The cluster as it was just before the `delete`, with grades 1 to 9."
    last_entry = region.mysql(writer, LAST_ENTRY_QUERY) if "diary" in list_tables(region, writer) else []
    entry_times = [datetime.fromisoformat(at).replace(tzinfo=UTC) for at, _ in last_entry]
    backtracks = [
        item
        for item in require_existing(region.backtracks(CLUSTER), f"cluster `{CLUSTER}`")
        if item["Status"] == "completed"
        and all(item["BacktrackRequestCreationTime"] > at for at in entry_times)
    ]
    if not backtracks:
        since = " since the `delete`" if last_entry else ""
        raise Mistake("not-rewound", f"The cluster hasn't been backtracked{since}.", expected)
    seen = f"The cluster was backtracked to {backtracks[0]['BacktrackTo'].astimezone(UTC):%H:%M:%S} UTC."
    if not last_entry:
        raise Mistake("too-early", f"{seen} Grade 9 hadn't been entered yet.", expected)
    if last_entry[0][1] != GRADE_9_ENTRY:
        raise Mistake("too-late", f"{seen} By then, the grades had been deleted.", expected)
    if missing := sorted(EXPECTED_GRADE_IDS - row_ids(region, writer, "grades")):
        raise Mistake(
            "changed-since",
            f"{seen} That's the right moment, but grade {missing[0]} isn't there now.",
            expected,
            "The table has changed since the backtrack. Change nothing in it after the backtrack.",
        )
    return Passed(f"{seen} Grades 1 to 9 are back.")
