from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from .common import list_tables, require_cluster_and_writer, row_ids

ROW_COUNTS = {"students": 4, "grades": 8}
VIEW_DEFINER_QUERY = """select definer, exists (select 1 from mysql.user where concat(user, '@', host) = definer)
  from information_schema.views where table_schema = 'school' and table_name = 'averages'"""
STALE_VIEW_QUERY = """select max(if(table_name = 'averages', create_time, null))
    < min(if(table_name = 'averages', null, create_time)) from information_schema.tables
  where table_schema = 'school' and table_name in ('averages', 'students', 'grades')"""
"""Returns whether the view is older than both tables.

The dump creates the view last, so an older view is left over from an earlier load.
"""

_MYSQL = 'mysql -h "$WRITER" -u teacher school'
_DROP_TABLES = f'!{_MYSQL} -e "drop table if exists students, grades; drop view if exists averages"\n'


def _load_dump_code(*excluded: str) -> str:
    """Return a cell that loads the dump without the lines that match any of the patterns."""
    return f"!grep -v {' '.join(f'-e {pattern}' for pattern in excluded)} school.sql | {_MYSQL}\n"


@exercise(
    "18.2",
    "Bring it in",
    leaves='school.create_dump("school.sql")\n' + _load_dump_code("SQL_LOG_BIN", "GTID_PURGED", "DEFINER="),
    hints=[
        "`mysql` stops at the first error, and names the line. Find that line in the dump, leave it out, and try "
        "again. When there are no more errors, query the view.",
        "The lines with `SQL_LOG_BIN` and `GTID_PURGED` need rights that the master user doesn't have. And a view "
        "runs with the rights of its definer. Without a `DEFINER`, that's whoever creates it.",
        "Nearly all of it:\n"
        "grep -v -e SQL_LOG_BIN -e ... -e ... school.sql |\n"
        '  mysql -h "$WRITER" -u teacher school',
    ],
    wrong={
        "no-rows": Wrong(
            _load_dump_code("GTID_PURGED"),
            "What did `mysql` print? It stops at the first error, and more than one line of this dump is refused. If "
            "it printed nothing, did your filter take out too much, or did the rows go to another database?",
            _DROP_TABLES,
        ),
        "no-view": Wrong(
            _load_dump_code("SQL_LOG_BIN", "GTID_PURGED", "50001", "50013"),
            "The lines in `/*!…*/` only look like comments: MySQL runs them, and they create the view. Did your "
            "filter take them out, or did `mysql` stop there with an error?",
            _DROP_TABLES,
        ),
        "old-view": Wrong(
            _load_dump_code("SQL_LOG_BIN", "GTID_PURGED", "DEFINER=")
            + f'!{_MYSQL} -e "do sleep(1)"\n'  # MySQL records creation times in whole seconds
            + _load_dump_code("SQL_LOG_BIN", "GTID_PURGED", "50001", "50013"),
            (
                "The view is left over from an earlier try. Run `drop view averages`, and then your answer again: "
                "does it create the view? The lines in `/*!…*/` only look like comments."
            ),
            _DROP_TABLES,
        ),
        "no-definer": Wrong(
            _load_dump_code("SQL_LOG_BIN", "GTID_PURGED"),
            "A view runs with its definer's rights, and a dump of one database has no users. So if you query "
            'it, you get "Access denied", although your password is fine. Load the view without its `DEFINER`, or '
            "create that user and let it read `school`.",
            _DROP_TABLES,
        ),
        "view-fails": Wrong(
            _load_dump_code("SQL_LOG_BIN", "GTID_PURGED") + f'!{_MYSQL} -e "create user office@localhost"\n',
            "The view runs with its definer's rights. Is that user allowed to read `grades`? A new one isn't, until "
            "you `grant select on school.*` to it.",
            _DROP_TABLES + f'!{_MYSQL} -e "drop user office@localhost"\n',
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Line 4 turns off the binlog for the session, and line 5 sets a global variable. The master user is allowed to "
        "do neither [12.22], and `mysql` stops at the first error.",
        tempting="**b**. Definers are what everybody has heard about.",
        ask="Which of your own scripts assume that they run as root?",
        question="You feed a dump to Aurora MySQL as the master user. It begins with `SET @@SESSION.SQL_LOG_BIN=0`, "
        "then has tables, and then a view whose `DEFINER` doesn't exist there. How far does it get?",
    ),
)
def check_dump_loaded(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that both tables have the dump's rows, and that the view works."""
    _, writer = require_cluster_and_writer(region)
    existing_tables = list_tables(region, writer)
    for table, count in ROW_COUNTS.items():
        loaded = len(row_ids(region, writer, table) & set(range(1, count + 1)))
        if loaded < count:
            seen = f"`{table}` has {loaded} of the dump's {count} rows."
            raise Mistake(
                "no-rows",
                seen if table in existing_tables else f"The database `school` has no table `{table}`.",
                "`students` and `grades`, with their rows.",
            )
    expected = "`select * from averages` works."
    view = region.mysql(writer, VIEW_DEFINER_QUERY)
    if not view:
        raise Mistake("no-view", "Both tables are there, but there's no view `averages`.", expected)
    if region.mysql(writer, STALE_VIEW_QUERY) == [(1,)]:
        seen = "The view `averages` was created before the tables were last loaded."
        raise Mistake("old-view", seen, "One load that brings in the tables and the view.")
    ((definer, exists),) = view
    try:
        averages = region.mysql(writer, "select * from school.averages")
    except SqlError as error:
        if "definer" not in str(error):
            raise
        if not exists:
            seen = f"`averages` fails. Its definer is {definer}, and there's no such user."
            raise Mistake("no-definer", seen, expected) from error
        raise Mistake(
            "view-fails", f"`averages` fails. Its definer is {definer}. {error}", expected
        ) from error
    return Passed(f"Both tables have their rows, and `averages` returns {len(averages)} rows.")
