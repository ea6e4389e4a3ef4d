from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import Login, RegionView

from ..looks import cluster_of
from .looks import CLUSTER, the_school

DAY = 24 * 3600
AGAIN = "Run `school.delete()` in a new cell. Then correct your answer cell, and run it again."
"""A repair in another cell would turn the card green, but a grader may only get the answer cell."""


def _cluster(more: str) -> str:
    return f"""
rds.create_db_cluster(
    DBClusterIdentifier="school", Engine="aurora-mysql", MasterUsername="teacher",
    MasterUserPassword="chalk-dust-18", {more}
)
school.settle()
"""


@exercise(
    "18.1",
    "Create it",
    hints=[
        "It takes two calls: one for the cluster, with the six arguments in the table, and one for its writer.",
        'Pass each argument by its name, as in `Engine="aurora-mysql"`. `BacktrackWindow` is a number, and the others '
        "are strings.",
        "Nearly all of it:\n"
        'rds.create_db_cluster(DBClusterIdentifier="school", Engine="aurora-mysql",\n'
        '    MasterUsername="teacher", BacktrackWindow=24 * 3600, ...two are missing...)\n'
        'school.add("school-a", "us-west-2a")',
    ],
    wrong={
        "no-database": Wrong(
            _cluster("BacktrackWindow=86400"),
            f"The identifier names the cluster, and `DatabaseName` the first database in it. {AGAIN}",
            "school.delete()",
        ),
        "no-backtrack": Wrong(
            _cluster('DatabaseName="school"'),
            f"Backtrack can't be turned on afterward [12.11], so the call needs `BacktrackWindow`. {AGAIN}",
            "school.delete()",
        ),
        "short-window": Wrong(
            _cluster('DatabaseName="school", BacktrackWindow=24'),
            f"The window is in seconds. {AGAIN}",
            "school.delete()",
        ),
        "no-instance": Wrong(
            _cluster('DatabaseName="school", BacktrackWindow=86400'),
            "A new cluster is only a volume [1.26]. It gets its writer from `school.add`. Keep both calls in your "
            f"answer cell, because a grader starts without a cluster. {AGAIN}",
            "school.delete()",
        ),
    },
)
def check_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """An Aurora MySQL cluster that can be rewound by a day, with a writer."""
    cluster = cluster_of(
        region, CLUSTER, "You create it in the cell above this one. If that failed, its output says why."
    )
    for name, what, key, wanted in (
        ("other-engine", "engine", "Engine", "aurora-mysql"),
        ("other-user", "master user", "MasterUsername", "teacher"),
        ("no-database", "database", "DatabaseName", "school"),
    ):
        if (found := cluster.get(key)) != wanted:
            has = f"the {what} {found}" if found else f"no {what}"
            raise Mistake(name, f"`{CLUSTER}` was created with {has}.", f"The {what} {wanted}.", AGAIN)
    expected = f"A backtrack window of {DAY:,} seconds."
    if "BacktrackWindow" not in cluster:
        raise Mistake("no-backtrack", f"`{CLUSTER}` was created without Backtrack.", expected)
    if (window := cluster["BacktrackWindow"]) < DAY:
        raise Mistake("short-window", f"The backtrack window is {window:,} seconds.", expected)
    _, writer = the_school(region)
    if not region.can_log_in_to_mysql(cluster["Endpoint"], Login("teacher", "chalk-dust-18", "school")):
        raise Mistake(
            "other-password",
            "`teacher` can't sign in with the password `chalk-dust-18`.",
            "That password: the lesson's cells use it.",
            AGAIN,
        )
    return Passed(
        f"`{CLUSTER}` runs Aurora MySQL on {writer}, and can be rewound by up to {window / 3600:g} hours."
    )
