from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import Login, RegionView

from ..common import require_cluster
from .common import CLUSTER, require_cluster_and_writer

DAY_SECONDS = 24 * 3600
RETRY_ADVICE = "Run `school.delete()` in a new cell. Then correct your answer cell, and run it again."
"""Advice that tells the learner to fix the answer cell itself, because a grader may run only that cell."""


def _create_cluster_code(extra_arguments: str) -> str:
    return f"""
rds.create_db_cluster(
    DBClusterIdentifier="school", Engine="aurora-mysql", MasterUsername="teacher",
    MasterUserPassword="chalk-dust-18", {extra_arguments}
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
            _create_cluster_code("BacktrackWindow=86400"),
            f"The identifier names the cluster, and `DatabaseName` the first database in it. {RETRY_ADVICE}",
            "school.delete()",
        ),
        "no-backtrack": Wrong(
            _create_cluster_code('DatabaseName="school"'),
            f"Backtrack can't be turned on afterward [12.11], so the call needs `BacktrackWindow`. {RETRY_ADVICE}",
            "school.delete()",
        ),
        "short-window": Wrong(
            _create_cluster_code('DatabaseName="school", BacktrackWindow=24'),
            f"The window is in seconds. {RETRY_ADVICE}",
            "school.delete()",
        ),
        "no-instance": Wrong(
            _create_cluster_code('DatabaseName="school", BacktrackWindow=86400'),
            "A new cluster is only a volume [1.26]. It gets its writer from `school.add`. Keep both calls in your "
            f"answer cell, because a grader starts without a cluster. {RETRY_ADVICE}",
            "school.delete()",
        ),
    },
)
def check_mysql_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that an Aurora MySQL cluster exists, with a backtrack window of a day and a writer."""
    cluster = require_cluster(
        region, CLUSTER, "You create it in the cell above this one. If that failed, its output says why."
    )
    for name, label, key, required in (
        ("other-engine", "engine", "Engine", "aurora-mysql"),
        ("other-user", "master user", "MasterUsername", "teacher"),
        ("no-database", "database", "DatabaseName", "school"),
    ):
        if (actual := cluster.get(key)) != required:
            description = f"the {label} {actual}" if actual else f"no {label}"
            raise Mistake(
                name, f"`{CLUSTER}` was created with {description}.", f"The {label} {required}.", RETRY_ADVICE
            )
    expected = f"A backtrack window of {DAY_SECONDS:,} seconds."
    if "BacktrackWindow" not in cluster:
        raise Mistake("no-backtrack", f"`{CLUSTER}` was created without Backtrack.", expected)
    if (window := cluster["BacktrackWindow"]) < DAY_SECONDS:
        raise Mistake("short-window", f"The backtrack window is {window:,} seconds.", expected)
    _, writer = require_cluster_and_writer(region)
    if not region.can_log_in_to_mysql(cluster["Endpoint"], Login("teacher", "chalk-dust-18", "school")):
        raise Mistake(
            "other-password",
            "`teacher` can't sign in with the password `chalk-dust-18`.",
            "That password: the lesson's cells use it.",
            RETRY_ADVICE,
        )
    return Passed(
        f"`{CLUSTER}` runs Aurora MySQL on {writer}, and can be rewound by up to {window / 3600:g} hours."
    )
