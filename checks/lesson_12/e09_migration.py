from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import require_cluster
from .common import BRANCH, LIBRARY, LOGIN, query_code, query_writer, require_branch

_CREATE_TITLES = "create table titles (title text primary key)"
_INSERT_TITLES = "insert into titles select distinct book from loans"


def _branch_code(statement: str) -> str:
    return f'lab.query(BRANCH, "{statement}")\n'


@exercise(
    "12.9",
    "Fix the migration",
    needs=("12.1", "12.8"),
    hints=[
        "What does the error say about the title that it names?",
        "`titles` allows each title once, but `loans` has one row for each loan. Which keyword removes duplicates "
        "from a `select`?",
        "Almost the whole answer: `insert into titles select ... book from loans`",
    ],
    wrong={
        "on-the-original": Wrong(
            query_code("library", f"{_CREATE_TITLES}; {_INSERT_TITLES}"),
            "The migration ran in production, before the pull request was merged. Run it with `lab.query(BRANCH, "
            "...)`.",
        ),
        "other-data": Wrong(
            _branch_code(
                "create table saved as table loans; "
                "delete from loans a using loans b where a.book = b.book and a.number > b.number"
            ),
            "The branch no longer has production's loans, so a test there proves nothing. Change the migration "
            "instead of the data.",
        ),
        "missing-titles": Wrong(
            _branch_code(f"{_CREATE_TITLES}; insert into titles select min(book) from loans"),
            "The migration runs, but the table has to have every title. Leave out only the duplicates.",
        ),
        "written-out": Wrong(
            _branch_code(
                f"{_CREATE_TITLES}; insert into titles select 'Encyclopedia, volume ' || n from "
                "generate_series(0, 40) n"
            ),
            "Production will have different titles by the time the migration runs, so it has to read them from "
            "`loans`.",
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
    host = require_branch(region)["Endpoint"]
    expected = "Each title in `loans`, once."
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
            "The migration hasn't succeeded on the branch yet. Read the error in your answer cell. The cell above it "
            "sets `BRANCH`, so run that first.",
        ) from error
    if title_rows > distinct_titles:
        raise Mistake(
            "twice",
            f"`titles` has {title_rows} rows, but only {distinct_titles} different titles.",
            expected,
            "Leave out the duplicates.",
        )
    if distinct_titles < loan_titles:
        raise Mistake(
            "missing-titles",
            f"`titles` has {pluralize(distinct_titles, 'title')}, and `loans` has {loan_titles}.",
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
        f"`titles` has all {loan_titles} titles, from {branch_loans} loans. `{LIBRARY}` is unchanged, and the "
        "pull request is ready to merge."
    )
