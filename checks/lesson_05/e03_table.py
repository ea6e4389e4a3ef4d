from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster, require_writer
from .common import CLUSTER, LOGIN, psql_code, query_value

MIN_BOOKS = 3
NUMERIC_TYPES = ("smallint", "integer", "bigint", "numeric")
"""The accepted types of the column `year`."""

_CREATE_BOOKS = """create table books (
  id integer generated always as identity primary key, title text not null, year integer,
  written_by text default aurora_db_instance_identifier());"""
_INSERT_THREE_BOOKS = (
    "insert into books (title, year) values ('Momo', 1973), ('Dune', 1965), ('Ficciones', 1944);"
)
_INSERT_WITH_WRITTEN_BY = """insert into books (title, year, written_by)
  values ('Momo', 1973, 'me'), ('Dune', 1965, 'me'), ('Ficciones', 1944, 'me');"""


@exercise(
    "05.3",
    "Create a table and insert rows",
    hints=[
        "Copy the whole block, including the last line, `SQL`. Only the values of the `insert` are missing.",
        "Each book is a title in single quotes and a year, in parentheses. Separate the books with commas.",
        "Fill in the rest:\ninsert into books (title, year) values ('Momo', 1973), ('Dune', 1965), ...;",
    ],
    wrong={
        "id-by-hand": Wrong(
            psql_code(
                _CREATE_BOOKS.replace(" generated always as identity", "")
                + "\ninsert into books values (1, 'Momo', 1973), (2, 'Dune', 1965), (3, 'Ficciones', 1944);"
            ),
            "With this table, every `insert` has to supply an unused `id`, and the inserts later in this lesson "
            "don't. Define the column as `id integer generated always as identity primary key`.",
        ),
        "other-database": Wrong(
            psql_code(_CREATE_BOOKS + "\n" + _INSERT_THREE_BOOKS, "-d postgres"),
            "A cluster can have several databases, and a table is in one of them. psql uses the one in `$PGDATABASE` "
            "unless you name another with `-d`.",
        ),
        "no-default": Wrong(
            psql_code(
                _CREATE_BOOKS.replace(" default aurora_db_instance_identifier()", "")
                + "\n"
                + _INSERT_THREE_BOOKS
            ),
            "Without the default, you can't tell later which instance wrote a row. Define the column as `written_by "
            "text default aurora_db_instance_identifier()`.",
        ),
        "no-primary-key": Wrong(
            psql_code(_CREATE_BOOKS.replace(" primary key", "") + "\n" + _INSERT_THREE_BOOKS),
            "The ids are generated, but two books could still get the same one, and there's no index to find a book "
            "by its id quickly. `primary key` after the column's definition fixes both.",
        ),
        "year-as-text": Wrong(
            psql_code(_CREATE_BOOKS.replace("year integer", "year text") + "\n" + _INSERT_THREE_BOOKS),
            "Text sorts 980 after 1973. Define the column as `year integer`.",
        ),
        "too-few-rows": Wrong(
            psql_code(_CREATE_BOOKS + "\ninsert into books (title, year) values ('Momo', 1973);"),
            "List three books in your `insert`, with commas between them: `values ('Momo', 1973), ('Dune', 1965), "
            "...`. Also read what psql printed.",
        ),
        "no-rows": Wrong(
            psql_code(_CREATE_BOOKS + "\n" + _INSERT_THREE_BOOKS.replace("'", '"')),
            "If psql printed `ERROR`, your `insert` stored nothing. Put each title in single quotes, and each book in "
            "its own parentheses: `values ('Momo', 1973), ('Dune', 1965), ...`. Inside a title, write an apostrophe "
            "twice: `'Charlotte''s Web'`.",
        ),
        "written-by-hand": Wrong(
            psql_code(_CREATE_BOOKS + "\n" + _INSERT_WITH_WRITTEN_BY),
            "`written_by` must come from its default: leave the column out of the `insert`, and write the function "
            "without quotes.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "With `verify-full`, psql refuses a server that it can't verify [3.28]. Since "
        "version 17, Aurora PostgreSQL by default rejects a client that doesn't encrypt [3.27].",
        tempting="**c**. But an impostor could send a file, too.",
        ask="Does your own program say which `sslmode` it wants? What does it get if it doesn't?",
    ),
)
def check_table(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that `books` has the required columns and rows, and that a verify-full login works."""
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    columns = _books_column_defaults(region, writer, LOGIN.database)
    if not columns:
        if _books_column_defaults(region, writer, "postgres"):
            raise Mistake(
                "other-database",
                "The table `books` is in the database postgres.",
                f"The table in the database {LOGIN.database}.",
            )
        raise Mistake(
            "no-table",
            f"The database {LOGIN.database} has no table `books`.",
            "A table named `books`.",
            "Run your answer cell, and read what psql prints. A line with `ERROR` says what went wrong.",
        )
    missing = {"id", "title", "year", "written_by"} - set(columns)
    if missing:
        raise Mistake(
            "other-columns",
            f"`books` has {format_names(columns)}.",
            "id, title, year, written_by.",
            "Copy the `create table` from the task.",
        )
    if columns["id"] is None:
        raise Mistake(
            "id-by-hand",
            "Nothing generates the values of `id`.",
            "An `id` that's generated automatically.",
        )
    if _books_primary_key(region, writer) != ["id"]:
        raise Mistake("no-primary-key", "`id` isn't the primary key of `books`.", "The primary key `id`.")
    if (year_type := _books_column_types(region, writer)["year"]) not in NUMERIC_TYPES:
        raise Mistake("year-as-text", f"`year` has the type {year_type}.", "An integer.")
    if "aurora_db_instance_identifier" not in (columns["written_by"] or ""):
        raise Mistake(
            "no-default",
            f"The default of `written_by` is {columns['written_by'] or 'not set'}.",
            "The function aurora_db_instance_identifier().",
        )
    rows = region.sql(writer, "select title, written_by from books", database=LOGIN.database)
    if len(rows) < MIN_BOOKS:
        name = "too-few-rows" if rows else "no-rows"
        raise Mistake(
            name,
            f"`books` has {len(rows)} row{'' if len(rows) == 1 else 's'}.",
            f"At least {MIN_BOOKS} books.",
        )
    unknown_writers = sorted(
        {str(written_by) for _title, written_by in rows} - set(region.instances(CLUSTER))
    )
    if unknown_writers:
        raise Mistake(
            "written-by-hand",
            f"`written_by` holds {', '.join(unknown_writers)}.",
            "The name of the instance that wrote the row, filled in by the default.",
        )
    book_count = query_value(region, cluster["Endpoint"], "select count(*) from books")
    return Passed(
        f"Over an encrypted connection, the cluster endpoint shows {book_count} books, written by {writer}."
    )


def _books_column_defaults(region: RegionView, instance: str, database: str) -> dict[str, str | None]:
    """Return each column's default: an expression, `ALWAYS` for an identity column, or None."""
    query = (
        "select column_name, coalesce(column_default, identity_generation) from information_schema.columns "
        "where table_schema = 'public' and table_name = 'books'"
    )
    return {str(name): default for name, default in region.sql(instance, query, database=database)}


def _books_column_types(region: RegionView, instance: str) -> dict[str, str]:
    query = (
        "select column_name, data_type from information_schema.columns "
        "where table_schema = 'public' and table_name = 'books'"
    )
    return {
        str(name): str(data_type) for name, data_type in region.sql(instance, query, database=LOGIN.database)
    }


def _books_primary_key(region: RegionView, instance: str) -> list[str]:
    query = (
        "select a.attname from pg_index i join pg_attribute a on a.attrelid = i.indrelid and a.attnum = any(i.indkey) "
        "where i.indisprimary and i.indrelid = 'public.books'::regclass"
    )
    return [str(name) for (name,) in region.sql(instance, query, database=LOGIN.database)]
