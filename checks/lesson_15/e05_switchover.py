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
        "The green cluster has been through a major upgrade. What did the clone need after its upgrade?",
        'Use the loop from 15.3 with another host, `green.describe()["Endpoint"]`. Then switch over.',
        "Fill in the blanks:\n"
        'for database in ("depot", "customs"):\n'
        '    with psycopg.connect(host=green.describe()["Endpoint"], dbname=database, autocommit=True) as session:\n'
        '        session.execute("analyze")\n'
        'with scanners.measure("switchover"):\n'
        "    rds.switchover_blue_green_deployment(BlueGreenDeploymentIdentifier=...)",
    ],
    wrong={
        "not-analyzed": Wrong(
            analyze_databases_code('depot.describe()["Endpoint"]', BOTH_DATABASES_CODE),
            'Run `analyze` on the green cluster before you switch over. Its host is `green.describe()["Endpoint"]`.',
        ),
        "one-database": Wrong(
            'green.query("analyze")\n',
            "The database `depot` is done. As in the rehearsal, `customs` needs its statistics, too. Connect to "
            "it with `autocommit=True`.",
        ),
        "not-switched": Wrong(
            analyze_databases_code(GREEN_HOST_CODE, BOTH_DATABASES_CODE),
            "The green cluster has been analyzed. After that, call `rds.switchover_blue_green_deployment`, and wait "
            "for it to finish.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The slow part is already done. Aurora only stops writes, drops all connections, waits for green to catch up, "
        "and swaps the names [16.14].",
        tempting="**a**. Blue/green is often described as an upgrade without downtime.",
        ask="What do your applications do when all of their connections drop at once?",
        question="A blue/green deployment is ready, and the green cluster has the next major version. In a rehearsal, "
        "the same upgrade in place caused a long outage. You switch over while clients are writing. What do they "
        "notice?",
    ),
)
def check_blue_green_switchover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the green cluster has taken over, and that its tables have optimizer statistics."""
    switched = has_switched_over(region)
    deployment = {} if switched else require_deployment(region, CLUSTER)
    if deployment.get("Status") == "INVALID_CONFIGURATION":
        raise Mistake(
            "degraded",
            "The deployment is INVALID_CONFIGURATION.",
            "A deployment that's AVAILABLE.",
            f"Recreate it, as in 15.4. {deployment.get('StatusDetails', '')}".strip(),
        )
    green_name = CLUSTER if switched else green_cluster_name(deployment)
    if missing := tables_without_statistics(region, green_name):
        seen = "; ".join(f"in `{database}`: {format_names(tables)}" for database, tables in missing.items())
        raise Mistake(
            "too-late" if switched else "not-analyzed" if CLUSTER in missing else "one-database",
            f"`{green_name}` has no statistics for these tables: {seen}.",
            "Statistics for every table.",
            "The green cluster took over with statistics missing. Its queries may be slow until somebody runs "
            "`analyze` in each database. Analyze `green` before the switchover.",
        )
    if not switched:
        raise (Pending if deployment["Status"] == "SWITCHOVER_IN_PROGRESS" else Mistake)(
            "not-switched",
            f"`{CLUSTER}` still has version {require_cluster(region, CLUSTER)['EngineVersion']}. "
            f"{deployment.get('StatusDetails', '')}".strip(),
            "A completed switchover.",
        )
    downtime = upgrade_downtime_seconds(region, CLUSTER, "switchover")
    rehearsal_downtime = (
        upgrade_downtime_seconds(region, REHEARSAL, "rehearsal") if region.cluster(REHEARSAL) else None
    )
    version = require_cluster(region, CLUSTER)["EngineVersion"]
    summary = f"The downtime was {downtime:g} s." if downtime else "The downtime wasn't measured."
    if downtime and rehearsal_downtime:
        summary += f" In the rehearsal, it was {rehearsal_downtime:g} s."
    return Passed(f"`{CLUSTER}` has version {version}. {summary}")
