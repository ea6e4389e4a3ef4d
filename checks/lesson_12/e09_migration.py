from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import require_cluster
from .common import BRANCH, LIBRARY, LOGIN, psql_code, query_writer, require_branch

_CREATE_TITLES = "create table titles (title text primary key)"
_INSERT_TITLES = "insert into titles select distinct book from loans"
_DROP_TITLES = psql_code("BRANCH", "drop table if exists titles")


@exercise(
    "12.9",
    "Correct the migration",
    needs=("12.1", "12.8"),
    hints=[
        "What does the error message say about the title that it names?",
        "`titles` takes each title once, but `loans` has one row for each loan. Which word in a `select` removes "
        "duplicates?",
        "Nearly all of it:\n"
        '!psql -h "$BRANCH" -c "create table titles (title text primary key); insert into titles select ... book '
        'from loans"',
    ],
    wrong={
        "on-the-original": Wrong(
            psql_code("WRITER", f"{_CREATE_TITLES}; {_INSERT_TITLES}"),
            "`$WRITER` leads to the library itself, and the pull request isn't merged yet. Drop the table there (`drop "
            "table titles`), and run the migration on `$BRANCH`.",
            psql_code("WRITER", "drop table titles"),
        ),
        "other-data": Wrong(
            psql_code(
                "BRANCH", "delete from loans a using loans b where a.book = b.book and a.number > b.number"
            )
            + '!psql -q -h "$BRANCH" -c "$MIGRATION"\n',
            "The migration works now, but only because you deleted loans on the branch. In production, they'd still be "
            "there. Put them back, drop `titles`, and change the migration instead.",
            psql_code("BRANCH", "drop table titles; truncate loans")
            + '!psql -h "$WRITER" -c "copy loans to stdout" | psql -h "$BRANCH" -c "copy loans from stdin"\n',
        ),
        "missing-titles": Wrong(
            psql_code("BRANCH", f"{_CREATE_TITLES}; insert into titles select min(book) from loans"),
            "It's not enough that the migration runs: the table should have every title. Drop it, and remove only the "
            "duplicates.",
            _DROP_TITLES,
        ),
        "written-out": Wrong(
            psql_code(
                "BRANCH",
                f"{_CREATE_TITLES}; insert into titles select 'Encyclopedia, volume ' || n from "
                "generate_series(1, 40) n",
            ),
            (
                "You've written out the titles yourself, but production will have different ones. Drop the table, "
                "and let the migration read them from `loans`."
            ),
            _DROP_TITLES,
        ),
    },
)
def check_migration_on_branch(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that only the branch has the table of titles, with each title once, and that it lost no loans."""
    library = require_cluster(region, LIBRARY)
    if query_writer(region, library, "select to_regclass('titles') is not null") == [(True,)]:
        raise Mistake(
            "on-the-original", f"`{LIBRARY}` has a table `titles`.", f"The table is only on `{BRANCH}`."
        )
    host, expected = require_branch(region)["Endpoint"], "Each title in `loans`, once."
    ((source_loans,),) = query_writer(region, library, "select count(*) from loans")
    ((branch_loans, loan_titles),) = region.query(
        host, "select count(*), count(distinct book) from loans", LOGIN
    )
    if branch_loans < source_loans:
        raise Mistake(
            "other-data",
            f"`{BRANCH}` has {branch_loans} loans, and `{LIBRARY}` has {source_loans}.",
            "The same loans.",
        )
    try:
        ((title_rows, distinct_titles),) = region.query(
            host, "select count(*), count(distinct title) from titles", LOGIN
        )
    except SqlError as error:
        raise Mistake(
            "no-titles",
            f"`{BRANCH}` says: {error}.",
            expected,
            "The migration hasn't worked on the branch yet. What does psql say? If it can't find the host, "
            "run the cell above once more: it puts the branch's endpoint into `BRANCH`.",
        ) from error
    if title_rows > distinct_titles:
        raise Mistake(
            "twice",
            f"`titles` has {title_rows} rows, but only {distinct_titles} different titles.",
            expected,
            "Drop the table, and leave out the duplicates.",
        )
    if distinct_titles < loan_titles:
        raise Mistake(
            "missing-titles",
            f"`titles` has {distinct_titles} titles, and `loans` has {loan_titles}.",
            expected,
        )
    ((unknown_titles,),) = region.query(
        host, "select count(*) from titles where title not in (select book from loans)", LOGIN
    )
    if unknown_titles:
        raise Mistake(
            "written-out",
            f"{unknown_titles} of the titles in `titles` don't appear in `loans`.",
            "The titles that `loans` has.",
        )
    return Passed(
        f"`titles` has all {loan_titles} titles, from {branch_loans} loans. `{LIBRARY}` never noticed: now the "
        "pull request can be merged."
    )
