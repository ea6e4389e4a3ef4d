from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import format_names, require_cluster
from .common import CLUSTER, LOGIN, require_instance, require_password

MIN_NOTES = 3
TEXT_TYPES = ("text", "character varying")
"""`varchar` is accepted too, because it stores notes just as well as `text`."""
_COLUMN_TYPE_QUERY = """select format_type(atttypid, null) from pg_attribute
  where attrelid = 'notes'::regclass and attname = 'note'"""
_TABLES_QUERY = "select tablename::text from pg_tables where schemaname = 'public'"

_INSERT_THREE_NOTES = "insert into notes values ('one'), ('two'), ('three')"


def _query_code(sql: str) -> str:
    return f'lab.query(cluster_endpoint, "{sql}")\n'


@exercise(
    "00.4",
    "Store three notes",
    hints=[
        "You need two SQL statements between the triple quotes: one creates the table, and one inserts the rows.",
        "The first is `create table notes (note text);`. In the second, put each note in single quotes.",
        "Almost the whole answer:\n"
        'sql = """\n'
        "create table notes (note text);\n"
        "insert into notes values ('one'), (...), (...);\n"
        '"""',
    ],
    wrong={
        "no-table": Wrong(
            _query_code("create table note (note text)"),
            "If your cell ended with an error, read the message: when one statement fails, the others are rolled "
            "back too. SQL needs single quotes around text. Also check how you spelled the table's name.",
        ),
        "other-column": Wrong(
            _query_code(f"create table notes (text text); {_INSERT_THREE_NOTES}"),
            "In `create table`, a column's name comes before its type: `note text`.",
        ),
        "other-type": Wrong(
            _query_code("create table notes (note integer); insert into notes values (1), (2), (3)"),
            "Change the column's type to `text`, and put each note in single quotes.",
        ),
        "empty": Wrong(
            _query_code("create table notes (note text)"),
            "Your SQL also needs an `insert` statement, after the `create table` and a semicolon.",
        ),
        "too-few": Wrong(
            _query_code("create table notes (note text); insert into notes values ('one')"),
            "One `insert` can add several rows: `values ('a'), ('b'), ('c')`. Keep the `create table`, and put all "
            "three notes into the `insert`.",
        ),
    },
)
def check_notes(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the table `notes` has at least three committed rows with text."""
    cluster = require_cluster(region, CLUSTER)
    require_instance(region)
    require_password(region)
    try:
        rows = region.query(cluster["Endpoint"], "select note::text from notes", LOGIN)
        ((column_type,),) = region.query(cluster["Endpoint"], _COLUMN_TYPE_QUERY, LOGIN)
    except SqlError as error:
        if error.sqlstate == "42703":
            raise Mistake(
                "other-column", "`notes` has no column `note`.", "A column named `note`."
            ) from error
        if error.sqlstate != "42P01":
            raise
        tables = [name for (name,) in region.query(cluster["Endpoint"], _TABLES_QUERY, LOGIN)]
        raise Mistake(
            "no-table",
            f"The database {LOGIN.database} has no table `notes`. Its tables: {format_names(tables)}.",
            "A table `notes` in it.",
        ) from error
    if column_type not in TEXT_TYPES:
        raise Mistake("other-type", f"The column `note` has the type {column_type}.", "The type `text`.")
    notes = [row for row in rows if row[0]]
    if len(notes) < min(len(rows), MIN_NOTES):
        raise Mistake(
            "blank",
            f"Rows in `notes`: {len(rows)}. With text in the column `note`: {len(notes)}.",
            f"At least {MIN_NOTES} notes.",
            "Name the column when you add them: `insert into notes (note) values ('...')`.",
        )
    if not notes:
        raise Mistake("empty", "The table `notes` exists, but it's empty.", f"At least {MIN_NOTES} notes.")
    if len(notes) < MIN_NOTES:
        seen = f"The table `notes` has only {'one note' if len(notes) == 1 else 'two notes'}."
        raise Mistake("too-few", seen, f"At least {MIN_NOTES} notes.")
    return Passed(f"A new connection to the cluster endpoint reads {len(notes)} notes.")
