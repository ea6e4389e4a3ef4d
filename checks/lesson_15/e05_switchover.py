from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster
from .common import (
    BOTH_DATABASES_CODE,
    CLUSTER,
    GREEN_HOST_CODE,
    REHEARSAL,
    analyze_databases_code,
    green_cluster_name,
    has_switched_over,
    require_deployment,
    tables_without_statistics,
    upgrade_downtime_seconds,
)


@exercise(
    "15.5",
    "Switch over",
    needs=("15.1", "15.4"),
    hints=[
        "The green cluster has been through a major upgrade. What did the rehearsal need after that?",
        'It\'s the loop from 15.3, with another host: `green.about()["Endpoint"]`. Then scan while you switch.',
        "Nearly all of it:\n"
        'for database in ("depot", "customs"):\n'
        '    with psycopg.connect(host=green.about()["Endpoint"], dbname=database, autocommit=True) as session:\n'
        '        session.execute("analyze")\n'
        'switched = depot.scan("switchover", ...)',
    ],
    wrong={
        "not-analyzed": Wrong(
            analyze_databases_code('depot.about()["Endpoint"]', BOTH_DATABASES_CODE),
            "Run `analyze` in the green cluster, before anybody uses it. That's `green`, not `depot`.",
        ),
        "one-database": Wrong(
            'with psycopg.connect(host=green.about()["Endpoint"], autocommit=True) as session:\n'
            '    session.execute("analyze")\n',
            "One database is done. As in the rehearsal, there's a second one: `customs`.",
        ),
        "not-switched": Wrong(
            analyze_databases_code(GREEN_HOST_CODE, BOTH_DATABASES_CODE),
            "The green cluster is ready, and `depot` is still the old one. Now switch over, with `depot.scan`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The upgrade is done already. Now Aurora stops the writes, waits for the last rows, and swaps the names, and "
        "that ends all connections [16.14].",
        tempting="**a**. It's sold as an upgrade without downtime.",
        ask="What do your programs do when every connection breaks at once?",
        question="A blue/green deployment is ready: the copy has the next major version. In a rehearsal, the "
        "same upgrade in place took a long time. You switch over while scanners are writing. What do they "
        "notice?",
    ),
)
def check_blue_green_switchover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the green cluster has taken over, and that its tables have optimizer statistics."""
    switched = has_switched_over(region)
    deployment = {} if switched else require_deployment(region, CLUSTER)
    if deployment.get("Status") == "INVALID_CONFIGURATION":
        raise Mistake(
            "spoilt",
            "The deployment is INVALID_CONFIGURATION.",
            "A deployment that's AVAILABLE.",
            "Has a table changed again? Start over, as in 15.4.",
        )
    green_name = CLUSTER if switched else green_cluster_name(deployment)
    if missing := tables_without_statistics(region, green_name):
        seen = "; ".join(f"in `{database}`: {format_names(tables)}" for database, tables in missing.items())
        raise Mistake(
            "too-late" if switched else "not-analyzed" if CLUSTER in missing else "one-database",
            f"`{green_name}` has no statistics for these tables: {seen}.",
            "Statistics for every table.",
            f"The green cluster has taken over without statistics. It's called `{CLUSTER}` now, and its queries "
            "are slow "
            f'until you run `analyze` there, in both databases. The host is `{CLUSTER}.about()["Endpoint"]`.',
        )
    if not switched:
        raise (Pending if deployment["Status"] == "SWITCHOVER_IN_PROGRESS" else Mistake)(
            "not-switched",
            f"`{CLUSTER}` still has version {require_cluster(region, CLUSTER)['EngineVersion']}. "
            f"{deployment.get('StatusDetails', '')}".strip(),
            "The green cluster has taken its place.",
        )
    downtime = upgrade_downtime_seconds(region, CLUSTER, "switchover")
    rehearsal_downtime = (
        upgrade_downtime_seconds(region, REHEARSAL, "rehearsal") if region.cluster(REHEARSAL) else None
    )
    version = require_cluster(region, CLUSTER)["EngineVersion"]
    summary = (
        f"The belts stopped for {downtime:g} s."
        if downtime
        else "No belt was running, so there's no downtime to compare."
    )
    if downtime and rehearsal_downtime:
        summary += f" In the rehearsal, it was {rehearsal_downtime:g} s."
    return Passed(f"`{CLUSTER}` has version {version}. {summary}")
