"""The subcommands of `aurora-lab`, grouped by audience as `--help` lists them."""

from typing import NamedTuple


class Subcommand(NamedTuple):
    module: str
    """The module with the function `NAME_command`. It is imported only when the command runs."""
    summary: str


COMMANDS_BY_AUDIENCE = {
    "Learning": {
        "open": Subcommand(
            "aurora_lab.cli.learning.open",
            "Start the region and open the lessons in JupyterLab (the default).",
        ),
        "watch": Subcommand(
            "aurora_lab.cli.learning.watch",
            "Check a lesson whenever you save it, with keys for hints and solutions.",
        ),
        "progress": Subcommand("aurora_lab.cli.learning.progress", "Show your progress in each lesson."),
        "points": Subcommand(
            "aurora_lab.cli.learning.points", "Grade your notebook the way a teacher's grader would."
        ),
        "review": Subcommand(
            "aurora_lab.cli.learning.review", "Answer the review questions that are due. Takes two minutes."
        ),
        "shift": Subcommand(
            "aurora_lab.cli.learning.shift", "Spend a night on call: five random incidents, and no hints."
        ),
        "facts": Subcommand(
            "aurora_lab.cli.learning.facts", "Search the fact table, or show a fact with its source."
        ),
        "checkpoint": Subcommand(
            "aurora_lab.cli.learning.checkpoint",
            "Bring the region and your notebook to the start of a lesson.",
        ),
        "reset": Subcommand(
            "aurora_lab.cli.learning.reset", "Reset the region or one lesson. The old files are kept."
        ),
        "aws": Subcommand(
            "aurora_lab.cli.region.aws",
            "Inspect, price and clean up a real AWS account for the optional cells.",
        ),
    },
    "The region": {
        "start": Subcommand("aurora_lab.cli.region.control", "Start the region."),
        "stop": Subcommand(
            "aurora_lab.cli.region.control", "Stop the region. Its clusters and their data are kept."
        ),
        "status": Subcommand(
            "aurora_lab.cli.region.control",
            "Show clusters, instances, roles, lag, endpoints, memory and the lab clock.",
        ),
        "console": Subcommand(
            "aurora_lab.cli.region.console",
            "Open the web console: manage databases by clicking, and see each click as code.",
        ),
        "map": Subcommand(
            "aurora_lab.cli.region.map",
            "Show the live map of instances, endpoints, storage nodes and events.",
        ),
        "events": Subcommand(
            "aurora_lab.cli.region.control", "List recent events of clusters and instances."
        ),
        "logs": Subcommand(
            "aurora_lab.cli.region.logs", "Show the log of the region, or of an instance's server."
        ),
        "psql": Subcommand("aurora_lab.cli.region.connect", "Connect to a cluster with psql."),
        "mysql": Subcommand(
            "aurora_lab.cli.region.connect", "Connect to an Aurora MySQL cluster with mysql."
        ),
        "fault": Subcommand(
            "aurora_lab.cli.region.faults",
            "Inject or undo a fault in a storage node, AZ, instance or network.",
        ),
        "lag": Subcommand("aurora_lab.cli.region.faults", "Show or set the readers' replica lag."),
        "bill": Subcommand(
            "aurora_lab.cli.region.bill",
            "Price a cluster's usage or a plan: Standard, I/O-Optimized, RDS and DSQL.",
        ),
        "api": Subcommand(
            "aurora_lab.cli.region.api",
            "List the unsupported AWS actions, or how an action's parameters are handled.",
        ),
        "doctor": Subcommand(
            "aurora_lab.cli.region.doctor", "Check this machine, and say how to fix what is missing."
        ),
        "uninstall": Subcommand(
            "aurora_lab.cli.region.uninstall",
            "List what the lab has stored, and remove it. Notebooks are kept.",
        ),
    },
    "Your application": {
        "drill": Subcommand(
            "aurora_lab.cli.drill",
            "Inject faults while your program writes to a cluster, and report how it coped.",
        ),
        "env": Subcommand(
            "aurora_lab.cli.region.env", "Print shell commands that point AWS clients and psql to the region."
        ),
        "hosts": Subcommand(
            "aurora_lab.cli.region.hosts",
            "Print or install hosts file entries for the endpoints. Some drivers need them.",
        ),
    },
    "Teaching": {
        "class": Subcommand(
            "aurora_lab.cli.teaching.classroom",
            "Show each learner's progress in a workshop, and who is stuck.",
        ),
        "grade": Subcommand(
            "aurora_lab.cli.teaching.grade", "Grade notebooks, each in a sandbox with a fresh region."
        ),
        "handout": Subcommand(
            "aurora_lab.cli.teaching.build", "Copy the course without its solutions, for a graded class."
        ),
        "kit": Subcommand(
            "aurora_lab.cli.teaching.build", "Write slides and printable notes for a workshop."
        ),
        "new": Subcommand("aurora_lab.cli.teaching.build", "Start your own course, or add a lesson to it."),
        "build": Subcommand(
            "aurora_lab.cli.teaching.build", "Build the lessons' notebooks from their sources."
        ),
        "notes": Subcommand(
            "aurora_lab.cli.teaching.build",
            "Print a lesson's instructor notes: timing, answers and known mistakes.",
        ),
        "serve": Subcommand(
            "aurora_lab.cli.teaching.serve",
            "Run one learner's region and JupyterLab, for a container or JupyterHub.",
        ),
    },
    "Contributing": {
        "bench": Subcommand(
            "aurora_lab.cli.contributing.bench",
            "Benchmark the lab on this machine, most figures against a baseline.",
        ),
        "torture": Subcommand(
            "aurora_lab.cli.contributing.torture",
            "Inject faults under load, and verify that no acknowledged write is lost.",
        ),
    },
}
COMMANDS = {name: command for group in COMMANDS_BY_AUDIENCE.values() for name, command in group.items()}
