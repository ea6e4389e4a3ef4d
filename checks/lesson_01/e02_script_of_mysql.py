from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..looks import cluster_of, names, running_writer
from .looks import CLUSTER, LOGIN, psql

CUSTOMERS = {"Ada", "Grace"}

_TABLE = "create table customers (id integer generated always as identity primary key, name varchar(40));"
_ROWS = "insert into customers (name) values ('Ada'), ('Grace');"
_NO_CUSTOMERS = psql("drop table customers")


def _script(text: str) -> str:
    return f'os.environ["SCRIPT"] = """{text}"""\n!psql -h "$WRITER" -c "$SCRIPT"\n'


@exercise(
    "01.2",
    "Find the mistakes",
    hints=[
        "psql points at the first thing it doesn't understand. Two things in this script exist only in MySQL.",
        "Remove the backticks around the names, in both statements. Where MySQL has `auto_increment`, PostgreSQL "
        "has `generated always as identity`.",
        "Almost the whole answer:\n"
        "create table customers (id integer generated ... primary key, name varchar(40));\n"
        "insert into customers (name) values ...;",
    ],
    wrong={
        "no-table": Wrong(
            _script(_TABLE + _ROWS.replace("customers", "`customers`")),
            "Did one of the two statements still fail? `psql -c` sends both as one transaction, so if one fails, "
            "the other is rolled back, too.",
        ),
        "no-number-by-itself": Wrong(
            _script(
                "create table customers (id integer primary key, name varchar(40));"
                "insert into customers values (1, 'Ada'), (2, 'Grace');"
            ),
            "You've entered the numbers by hand. MySQL's `auto_increment` did that automatically; in PostgreSQL, "
            "it's `generated always as identity`. Drop the table and create it again.",
            _NO_CUSTOMERS,
        ),
        "no-rows": Wrong(
            _script(_TABLE),
            "The table is right, but it's empty. The script's second statement is missing; remove its backticks, "
            "too.",
            _NO_CUSTOMERS,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "There are two engines, `aurora-mysql` and `aurora-postgresql` [1.20]. Each cluster has one of them.",
        tempting='**a**. "MySQL and PostgreSQL compatible" sounds like both at once. It\'s two engines, and a cluster '
        "has one.",
        ask="Which SQL in your own programs would only run on one of the two?",
        question="Aurora is compatible with MySQL and with PostgreSQL. Your cluster's engine is "
        "`aurora-postgresql`, and a colleague has a script for MySQL that creates a table. What does your "
        "cluster do with it?",
    ),
)
def check_script_of_mysql(region: RegionView, _evidence: Evidence) -> Passed:
    """The table customers: its id comes by itself, and both rows are in it."""
    writer = running_writer(region, cluster_of(region, CLUSTER))
    query = (
        "select column_name, is_identity = 'YES' or column_default like 'nextval%%' from information_schema.columns "
        "where table_schema = 'public' and table_name = %s"
    )
    columns = dict(region.sql(writer, query, "customers", database=LOGIN.database))
    if not columns:
        raise Mistake(
            "no-table",
            f"The database {LOGIN.database} has no table `customers`.",
            "A table `customers` in it.",
        )
    if not {"id", "name"} <= set(columns):
        raise Mistake("other-columns", f"`customers` has {names(columns)}.", "The columns id and name.")
    if not columns["id"]:
        raise Mistake(
            "no-number-by-itself",
            "The column `id` is a plain column.",
            "A column that PostgreSQL numbers automatically.",
        )
    try:
        rows = region.query(cluster_of(region, CLUSTER)["Endpoint"], "select name from customers", LOGIN)
    except SqlError as error:
        raise Mistake(
            "not-readable", f"A new connection as {LOGIN.user} was refused: {error}.", "It can read."
        ) from error
    there = {str(row[0]).strip() for row in rows}
    if not there >= CUSTOMERS:
        raise Mistake("no-rows", f"`customers` has: {names(there)}.", f"{names(CUSTOMERS)}.")
    return Passed(f"`customers` numbers its rows automatically, and has {names(there)}.")
