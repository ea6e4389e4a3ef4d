from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import format_names, require_available_writer, require_cluster
from .common import CLUSTER, LOGIN, psql_code

CUSTOMERS = {"Ada", "Grace"}

_CREATE_CUSTOMERS = (
    "create table customers (id integer generated always as identity primary key, name varchar(40));"
)
_INSERT_CUSTOMERS = "insert into customers (name) values ('Ada'), ('Grace');"
_DROP_CUSTOMERS = psql_code("drop table customers")


def _run_script_code(script: str) -> str:
    return f'os.environ["SCRIPT"] = """{script}"""\n!psql -h "$WRITER" -c "$SCRIPT"\n'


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
            _run_script_code(_CREATE_CUSTOMERS + _INSERT_CUSTOMERS.replace("customers", "`customers`")),
            "Did one of the two statements still fail? `psql -c` sends both as one transaction, so if one fails, "
            "the other is rolled back, too.",
        ),
        "no-number-by-itself": Wrong(
            _run_script_code(
                "create table customers (id integer primary key, name varchar(40));"
                "insert into customers values (1, 'Ada'), (2, 'Grace');"
            ),
            "You've entered the numbers by hand. MySQL's `auto_increment` did that automatically; in PostgreSQL, "
            "it's `generated always as identity`. Drop the table and create it again.",
            _DROP_CUSTOMERS,
        ),
        "no-rows": Wrong(
            _run_script_code(_CREATE_CUSTOMERS),
            "The table is right, but it's empty. The script's second statement is missing; remove its backticks, "
            "too.",
            _DROP_CUSTOMERS,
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
def check_ported_mysql_script(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the table `customers` generates its ids and has both rows."""
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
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
        raise Mistake(
            "other-columns", f"`customers` has {format_names(columns)}.", "The columns id and name."
        )
    if not columns["id"]:
        raise Mistake(
            "no-number-by-itself",
            "The column `id` is a plain column.",
            "A column that PostgreSQL numbers automatically.",
        )
    try:
        rows = region.query(require_cluster(region, CLUSTER)["Endpoint"], "select name from customers", LOGIN)
    except SqlError as error:
        raise Mistake(
            "not-readable",
            f"A new connection as {LOGIN.user} was refused: {error}.",
            "The user can read `customers`.",
        ) from error
    customers = {str(row[0]).strip() for row in rows}
    if not customers >= CUSTOMERS:
        raise Mistake(
            "no-rows", f"`customers` has: {format_names(customers)}.", f"{format_names(CUSTOMERS)}."
        )
    return Passed(f"`customers` numbers its rows automatically, and has {format_names(customers)}.")
