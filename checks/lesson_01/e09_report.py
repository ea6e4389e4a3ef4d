from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, led_to, names, running_writer
from .looks import CLUSTER, modify, orders

RANGE = (0.5, 8.0)

_SCALING = modify('ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 8}')
_ASK = """
os.environ["REPORT"] = instances()["bakery-report"]["Endpoint"]["Address"]
!psql -h "$REPORT" -c "select count(*) from orders"
"""
_NO_REPORT = 'remove("bakery-report")\n'


@exercise(
    "01.9",
    "A different kind of reader",
    hints=[
        "Make two calls, as described: the range belongs to the cluster, and the class to the instance.",
        '`rds.modify_db_cluster(..., ServerlessV2ScalingConfiguration={...})`, then `add(..., size="db.serverless")`.',
        "Almost the whole answer:\n"
        "rds.modify_db_cluster(\n"
        '    DBClusterIdentifier="bakery",\n'
        '    ServerlessV2ScalingConfiguration={"MinCapacity": ..., "MaxCapacity": ...})\n'
        'add("bakery-report", "us-west-2a", size=...)\n'
        'os.environ["REPORT"] = instances()["bakery-report"]["Endpoint"]["Address"]\n'
        '!psql -h "$REPORT" -c "select count(*) from orders"',
    ],
    wrong={
        "no-report": Wrong(
            """
try:
    add("bakery-report", "us-west-2a", size="db.serverless")
except rds.exceptions.ClientError as error:
    print(error)
""",
            "Was it rejected because there's no range? A serverless instance scales within its cluster's range, "
            "so set `ServerlessV2ScalingConfiguration` first.",
        ),
        "fixed-size": Wrong(
            _SCALING + 'add("bakery-report", "us-west-2a")\n' + _ASK,
            "By default, `add` creates an instance of a fixed size. Remove it, and add it again with "
            '`size="db.serverless"`.',
            _NO_REPORT,
        ),
        "other-range": Wrong(
            modify('ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 128}')
            + 'add("bakery-report", "us-west-2a", size="db.serverless")\n'
            + _ASK,
            "The top of the range caps the bill for each serverless instance [5.1]. Use `rds.modify_db_cluster` "
            "to set the range that the exercise asks for.",
            _NO_REPORT,
        ),
        "not-asked": Wrong(
            _SCALING + 'add("bakery-report", "us-west-2a", size="db.serverless")\n',
            "The instance is there, but idle. Connect to its own host name, and have it count the orders: `psql "
            '-h "$REPORT" ...`.',
            _NO_REPORT,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Serverless v2 is an instance class, with a range that you set for the cluster [5.1]. Nothing has to "
        "move.",
        tempting='**a**. "Serverless" sounds like a different product that you migrate to.',
        ask="Which job at your company needs a strong machine for one night a month?",
    ),
)
def check_report(region: RegionView, _evidence: Evidence) -> Passed:
    """A db.serverless reader in the same cluster, of the range asked for, that was asked by its own name."""
    cluster = cluster_of(region, CLUSTER)
    found = region.instances(CLUSTER)
    report = found.get("bakery-report")
    range_ = cluster.get("ServerlessV2ScalingConfiguration") or {}
    if report is None:
        raise Mistake(
            "no-report",
            f"The instances: {names(found)}. The range of the cluster: {'none' if not range_ else 'set'}.",
            "An instance named `bakery-report`, too.",
        )
    if report["DBInstanceClass"] != "db.serverless":
        raise Mistake(
            "fixed-size",
            f"`bakery-report` has the class {report['DBInstanceClass']}.",
            "The class db.serverless.",
        )
    lowest, highest = range_.get("MinCapacity"), range_.get("MaxCapacity")
    if (lowest, highest) != RANGE:
        raise Mistake("other-range", f"The range is {lowest:g} to {highest:g} ACUs.", "0.5 to 8 ACUs.")
    if report["DBInstanceStatus"] != "available":
        raise Mistake(
            "not-available",
            f"`bakery-report` is {report['DBInstanceStatus']}.",
            "It is available.",
            "Wait a moment, then check again.",
        )
    if not led_to(region, report["Endpoint"]["Address"], report["InstanceCreateTime"]):
        raise Mistake(
            "not-asked",
            f"Nobody has connected to {report['Endpoint']['Address']}.",
            "A query on bakery-report itself.",
        )
    writer = running_writer(region, cluster)
    here, there = orders(region, "bakery-report", 1, 2000), orders(region, writer, 1, 2000)
    if len(here) != len(there):
        raise Pending("behind", f"`bakery-report` shows {len(here)} of {len(there)} orders.", "All of them.")
    return Passed(
        f"bakery-report (db.serverless) shows all {len(here)} orders, just like {writer} "
        f"({found[writer]['DBInstanceClass']})."
    )
