from datetime import UTC, datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import CLUSTER, list_tables, require_cluster_and_writer, row_ids

EXPECTED_GRADE_IDS = set(range(1, 10))
GRADE_9_ENTRY = "grade 9 is entered"
LAST_ENTRY_QUERY = "select at, did from school.diary order by at desc limit 1"
"""A backtrack also rewinds the diary, so its last entry shows how far back the cluster went."""


def _backtrack_code(target_time: str) -> str:
    return f'rds.backtrack_db_cluster(DBClusterIdentifier="school", BacktrackTo={target_time})\nschool.settle()\n'


@exercise(
    "18.6",
    "Backtrack",
    needs=("18.1", "18.2"),
    hints=[
        "The cell above the prediction printed three times. You want a moment between the first two.",
        "The call takes `DBClusterIdentifier` and `BacktrackTo`. One second before the `delete` is "
        "`mistake - timedelta(seconds=1)`.",
        'Nearly all of it:\nrds.backtrack_db_cluster(DBClusterIdentifier="school", BacktrackTo=mistake - ...)',
    ],
    wrong={
        "not-rewound": Wrong(
            '!grep -v -e SQL_LOG_BIN -e GTID_PURGED -e DEFINER= school.sql | mysql -h "$WRITER" -u teacher school',
            (
                "The dump is too old: only a backtrack brings back all nine grades. Call `rds.backtrack_db_cluster`. "
                "If it ends with an error, read the message."
            ),
        ),
        "too-late": Wrong(
            _backtrack_code("mistake + timedelta(seconds=1.5)"),
            "`BacktrackTo` is the moment you want to go back to. Choose one between grade 9 and the `delete` that "
            "follows it, and backtrack again.",
        ),
        "too-early": Wrong(
            "with school.connect() as mine, mine.cursor() as cursor:\n"
            '    cursor.execute("select min(at) from diary")\n'
            "    graded = cursor.fetchone()[0].replace(tzinfo=mistake.tzinfo)\n"
            + _backtrack_code("graded - timedelta(seconds=0.1)"),
            "Everything after that moment is undone, the good with the bad. Nothing is lost yet: backtrack again, to a "
            "moment between grade 9 and the `delete`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Backtrack doesn't undo one statement. It takes the whole cluster back to that moment [12.11], when grade 10 "
        "didn't exist yet.",
        tempting="**a**. That's what undo means everywhere else.",
        ask="Which of your databases could you rewind in the middle of the day?",
        question="Somebody deletes grades 1 to 9, of which the last dump has 1 to 8. Then grade 10 comes in. You "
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
        for item in region.backtracks(CLUSTER)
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
            "Has something changed the table since? Backtrack to the same moment again.",
        )
    return Passed(f"{seen} Grades 1 to 9 are back.")
