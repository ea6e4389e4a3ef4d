from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import format_names, require_cluster
from .common import CLUSTER, LOGIN, require_instance

MIN_NOTES = 3
TEXT_TYPES = ("text", "character varying")
"""`varchar` is accepted too, because it stores notes just as well as `text`."""
_COLUMN_TYPE_QUERY = """select format_type(atttypid, null) from pg_attribute
  where attrelid = 'notes'::regclass and attname = 'note'"""
_TABLES_QUERY = "select tablename::text from pg_tables where schemaname = 'public'"

_INSERT_THREE_NOTES = "insert into notes values ('one'), ('two'), ('three');"


def _psql_code(sql: str, options: str = "") -> str:
    return f"%%bash\npsql -q -h \"$WRITER\" {options} <<'SQL'\n{sql}\nSQL\n"


@exercise(
    "00.4",
    "Leave a note",
    hints=[
        "You need two SQL statements: one creates the table, and one adds rows. The cell above shows how to pass "
        "them to psql.",
        "`create table notes (note text)`, and `insert into notes values (...), (...), (...)`. No `begin` is needed.",
        "Almost the whole answer:\n"
        "psql -h \"$WRITER\" <<'SQL'\n"
        "create table notes (note text);\n"
        "insert into notes values ('one'), ...;\n"
        "SQL",
    ],
    wrong={
        "no-table": Wrong(
            _psql_code("begin;\ncreate table notes (note text);\n" + _INSERT_THREE_NOTES),
            "Did psql print an error? With several statements in one `-c`, an error in one undoes all of them. Or "
            "did you write `begin` and no `commit`? Then the table disappeared when psql exited, just like `lost?` "
            "above. If it has another name, rename it: `alter table OLD rename to notes`.",
        ),
        "other-column": Wrong(
            _psql_code("create table notes (text text);\n" + _INSERT_THREE_NOTES),
            "Rename it: `alter table notes rename column OLD to note`.",
            _psql_code("drop table notes;"),
        ),
        "other-type": Wrong(
            _psql_code("create table notes (note integer);\ninsert into notes values (1), (2), (3);"),
            "Turn the column into text: `alter table notes alter column note type text`.",
            _psql_code("drop table notes;"),
        ),
        "empty": Wrong(
            _psql_code("create table notes (note text);\nbegin;\n" + _INSERT_THREE_NOTES),
            "Did psql print an error? In SQL, text goes between single quotes. Or did you write `begin` but no "
            "`commit`? Then PostgreSQL rolled the rows back when psql exited, just like `lost?` above.",
            _psql_code("drop table notes;"),
        ),
        "too-few": Wrong(
            _psql_code("create table notes (note text);\ninsert into notes values ('one');"),
            "One `insert` can add several rows: `values ('...'), ('...'), ('...')`.",
            _psql_code("drop table notes;"),
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "psql exited without a commit, so PostgreSQL rolled the row back.",
        tempting="**a**. Many clients commit after each statement without being asked, so people forget that there is "
        "a commit.",
        ask="What does your own client do when you close it in the middle of a transaction?",
    ),
)
def check_notes(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the table `notes` has at least three committed rows with text."""
    cluster = require_cluster(region, CLUSTER)
    require_instance(region)
    try:
        rows = region.query(cluster["Endpoint"], "select note::text from notes", LOGIN)
        ((column_type,),) = region.query(cluster["Endpoint"], _COLUMN_TYPE_QUERY, LOGIN)
    except SqlError as error:
        if "password authentication failed" in str(error):  # a refused connection has no SQLSTATE
            raise Mistake(
                "other-password",
                f"`{CLUSTER}` doesn't let `{LOGIN.user}` in with the password from the first cell.",
                f"The password {LOGIN.password}: the check connects with it.",
                f"Set it with `aws rds modify-db-cluster --db-cluster-identifier {CLUSTER} "
                f"--master-user-password {LOGIN.password} --apply-immediately`.",
            ) from error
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
        raise Mistake("empty", "The table `notes` is there, but it's empty.", f"At least {MIN_NOTES} notes.")
    if len(notes) < MIN_NOTES:
        raise Mistake("too-few", f"Notes in `notes`: {len(notes)}.", f"At least {MIN_NOTES} notes.")
    return Passed(f"A new connection to the writer endpoint reads {len(notes)} notes.")
