from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import Login, RegionView

from ..common import require_cluster, require_existing
from .common import CLUSTER, WAIT_COMMANDS, bash_cell, require_cluster_and_writer

DAY_SECONDS = 24 * 3600
OPTION_ADVICE = "Correct that option of `aws rds create-db-cluster`."
"""Advice that tells the learner to fix the answer cell itself, because a grader may run only that cell."""


def _create_cluster_code(options: str) -> str:
    return bash_cell(
        "aws rds create-db-cluster --db-cluster-identifier school --engine aurora-mysql --master-username teacher "
        f'--master-user-password "$MYSQL_PWD" {options}',
        WAIT_COMMANDS[0],
    )


@exercise(
    "18.1",
    "Create the cluster and its writer",
    hints=[
        "Copy all three commands into the answer cell, below `%%bash`. Then replace each `...`.",
        "An hour has 3,600 seconds. The instance belongs to the cluster that the first command creates.",
        "The blanks are `aurora-mysql`, the result of 24 × 3600, and the cluster's identifier.",
    ],
    wrong={
        "no-database": Wrong(
            _create_cluster_code("--backtrack-window 86400"),
            "The identifier names the cluster, and `--database-name` names the first database in it. Both are "
            "`school`.",
        ),
        "no-backtrack": Wrong(
            _create_cluster_code("--database-name school"),
            "You can't turn Backtrack on later [12.11], so the command needs `--backtrack-window`.",
        ),
        "short-window": Wrong(
            _create_cluster_code("--database-name school --backtrack-window 24"),
            "The window is in seconds, and an hour has 3,600 of them.",
        ),
        "no-instance": Wrong(
            _create_cluster_code("--database-name school --backtrack-window 86400"),
            "A new cluster has no instances [1.26]. It gets its writer from `aws rds create-db-instance`. Keep all "
            "three commands in your answer cell.",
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
                name,
                f"`{CLUSTER}` was created with {description}.",
                f"The {label} {required}.",
                OPTION_ADVICE,
            )
    expected = f"A backtrack window of {DAY_SECONDS:,} seconds."
    if "BacktrackWindow" not in cluster:
        raise Mistake("no-backtrack", f"`{CLUSTER}` was created without Backtrack.", expected)
    if (window := cluster["BacktrackWindow"]) < DAY_SECONDS:
        raise Mistake("short-window", f"The backtrack window is {window:,} seconds.", expected)
    _, writer = require_cluster_and_writer(region)
    can_log_in = region.can_log_in_to_mysql(cluster["Endpoint"], Login("teacher", "chalk-dust-18", "school"))
    if not require_existing(can_log_in, f"endpoint of `{CLUSTER}`"):
        raise Mistake(
            "other-password",
            "`teacher` can't log in with the password `chalk-dust-18`.",
            "The password that the lesson's cells use.",
            OPTION_ADVICE,
        )
    return Passed(
        f"`{CLUSTER}` runs Aurora MySQL on {writer}, and can be rewound by up to {window / 3600:g} hours."
    )
