from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_available, require_cluster
from .common import (
    BOTH_DATABASES_CODE,
    CLUSTER,
    REHEARSAL,
    REHEARSAL_HOST_CODE,
    analyze_databases_code,
    latest_major_version,
    major_version,
    query_writer,
    tables_without_statistics,
)


@exercise(
    "15.3",
    "Fast again",
    hints=[
        "The optimizer has to look at the tables again. Which command makes it do that?",
        "`analyze` without a table's name does a whole database, but only the one you're connected to.",
        "Nearly all of it:\n"
        'for database in ("depot", ...):\n'
        "    with psycopg.connect(host=host, dbname=database, autocommit=True) as session:\n"
        '        session.execute("...")',
    ],
    wrong={
        "only-vacuumed": Wrong(
            analyze_databases_code(REHEARSAL_HOST_CODE, BOTH_DATABASES_CODE, "vacuum"),
            "`vacuum` cleans up, but it doesn't look at what's in the columns. `analyze` does.",
        ),
        "some-tables": Wrong(
            'rehearsal.ask("analyze parcels")\n',
            "That's enough for `parcels`, but a report on other tables will still be slow. Without a name, `analyze` "
            "does all tables.",
        ),
        "one-database": Wrong(
            'rehearsal.ask("analyze")\n',
            "`analyze` only does the database that you're connected to, and the cluster has two. Connect with "
            "`dbname=...` for the other one.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The data came along, but not what the optimizer knew about it [16.9]. It has to guess, and it guesses badly.",
        tempting="**b**. Every release note promises it.",
        ask="Which of your tables hardly ever change, and so would wait longest for autovacuum?",
        question="A clone of `depot` has just been upgraded to the next major version. A report reads the same "
        "rows there as in `depot`. How long does it take?",
    ),
)
def check_tables_analyzed(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that every table in every database of the upgraded clone has optimizer statistics."""
    version = require_available(require_cluster(region, REHEARSAL))["EngineVersion"]
    if major_version(version) < latest_major_version(region):
        raise Mistake(
            "not-upgraded",
            f"`{REHEARSAL}` still has version {version}, and all of its statistics.",
            "The next major version, with statistics.",
            "Solve 15.2 first.",
        )
    if missing := tables_without_statistics(region, REHEARSAL):
        _raise_missing_statistics(region, missing)
    return Passed("The optimizer has statistics for every table again, in all databases.")


def _raise_missing_statistics(region: RegionView, missing: dict[str, list[str]]) -> None:
    """Raise the Mistake that best explains why these tables have no statistics."""
    seen = "; ".join(f"in `{database}`: {format_names(tables)}" for database, tables in missing.items())
    seen, expected = f"There are no statistics for these tables: {seen}.", "Statistics for every table."
    if CLUSTER not in missing:
        raise Mistake("one-database", seen, expected)
    if "parcels" not in missing[CLUSTER]:
        raise Mistake("some-tables", seen, expected)
    vacuumed_query = "select pg_stat_get_last_vacuum_time('parcels'::regclass) is not null"
    raise Mistake(
        "only-vacuumed" if query_writer(region, REHEARSAL, vacuumed_query)[0][0] else "no-statistics",
        seen,
        expected,
        "`analyze` creates the statistics. Did you run it on `rehearsal`?",
    )
