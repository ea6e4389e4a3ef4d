from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..looks import cluster_of
from .looks import BRANCH, LIBRARY, LOGIN, branch_of, psql, rows

_TITLES = "create table titles (title text primary key)"
_ALL = "insert into titles select distinct book from loans"
_NO_TITLES = psql("BRANCH", "drop table if exists titles")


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
            psql("WRITER", f"{_TITLES}; {_ALL}"),
            "`$WRITER` leads to the library itself, and the pull request isn't merged yet. Drop the table there (`drop "
            "table titles`), and run the migration on `$BRANCH`.",
            psql("WRITER", "drop table titles"),
        ),
        "other-data": Wrong(
            psql("BRANCH", "delete from loans a using loans b where a.book = b.book and a.number > b.number")
            + '!psql -q -h "$BRANCH" -c "$MIGRATION"\n',
            "The migration works now, but only because you deleted loans on the branch. In production, they'd still be "
            "there. Put them back, drop `titles`, and change the migration instead.",
            psql("BRANCH", "drop table titles; truncate loans")
            + '!psql -h "$WRITER" -c "copy loans to stdout" | psql -h "$BRANCH" -c "copy loans from stdin"\n',
        ),
        "missing-titles": Wrong(
            psql("BRANCH", f"{_TITLES}; insert into titles select min(book) from loans"),
            "It's not enough that the migration runs: the table should have every title. Drop it, and remove only the "
            "duplicates.",
            _NO_TITLES,
        ),
        "written-out": Wrong(
            psql(
                "BRANCH",
                f"{_TITLES}; insert into titles select 'Encyclopedia, volume ' || n from generate_series(1, 40) n",
            ),
            "You've written the titles yourself, and production's loans will be others. Drop the table, and let the "
            "migration read them from `loans`.",
            _NO_TITLES,
        ),
    },
)
def check_migration(region: RegionView, _evidence: Evidence) -> Passed:
    """On the branch, there is a table of all titles, and its loans are the library's."""
    library = cluster_of(region, LIBRARY)
    if rows(region, library, "select to_regclass('titles') is not null") == [(True,)]:
        raise Mistake(
            "on-the-original", f"`{LIBRARY}` has a table `titles`.", f"The table is only on `{BRANCH}`."
        )
    host, expected = branch_of(region)["Endpoint"], "Each title in `loans`, once."
    ((here,),) = rows(region, library, "select count(*) from loans")
    ((there, titles),) = region.query(host, "select count(*), count(distinct book) from loans", LOGIN)
    if there < here:
        raise Mistake(
            "other-data", f"`{BRANCH}` has {there} loans, and `{LIBRARY}` has {here}.", "The same loans."
        )
    try:
        ((kept, different),) = region.query(host, "select count(*), count(distinct title) from titles", LOGIN)
    except SqlError as error:
        raise Mistake(
            "no-titles",
            f"`{BRANCH}` says: {error}.",
            expected,
            "The migration hasn't worked on the branch yet. What does psql say? If it can't find the host, "
            "run the cell above once more: it puts the branch's endpoint into `BRANCH`.",
        ) from error
    if kept > different:
        raise Mistake(
            "twice",
            f"`titles` has {kept} rows, but only {different} different titles.",
            expected,
            "Drop the table, and leave out the duplicates.",
        )
    if different < titles:
        raise Mistake(
            "missing-titles", f"`titles` has {different} titles, and `loans` has {titles}.", expected
        )
    ((other,),) = region.query(
        host, "select count(*) from titles where title not in (select book from loans)", LOGIN
    )
    if other:
        raise Mistake(
            "written-out",
            f"{other} of the titles in `titles` are in no loan.",
            "The titles that `loans` has.",
        )
    return Passed(
        f"`titles` has all {titles} titles, from {there} loans. `{LIBRARY}` never noticed: now the pull request can be "
        "merged."
    )
