from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, names, number, running_writer
from .looks import AURORA_DONE, CLUSTER, all_orders, outages, told

ENDED = "DB instance deleted."
LAST = (601, 800)
MACHINES = 2
REPORTS = 10

_WHO = """
writer = ask(AURORA, "select aurora_db_instance_identifier()")[0][0]
zones = {name: instance(name)["AvailabilityZone"] for name in ("aurora-1", "aurora-2", "aurora-3")}
others = [name for name in zones if name != writer]
"""
_REMOVE = "remove(others[0])\n"
_REPORTS = "reports = answers(READERS)\n"
_WRITERS_AZ = 'gap = take_orders(AURORA, 601, 800, partial(lab.fault, "az", zones[writer]))\n'
_WRITERS_BACK = 'lab.fault("az", zones[writer], "undo")\n'
_THREE_AGAIN = """
there = [item["DBInstanceIdentifier"] for item in rds.describe_db_instances()["DBInstances"]]
for name in zones:
    if name not in there:
        add(name, zones[name])
wait_for(*zones)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="aurora-shop")
missing(AURORA, 601, 800)
ask(AURORA, "delete from orders where id > 600")
"""


@exercise(
    "02.6",
    "Prove it",
    hints=[
        "First find out which instance is the writer: that one stays. Its AZ is also the one that has to fail.",
        'An Aurora instance tells you its name: `ask(AURORA, "select aurora_db_instance_identifier()")`. Its AZ is '
        'in `instance(name)["AvailabilityZone"]`. As in part 3, the last argument of `take_orders` is what to do '
        "halfway through.",
        "Nearly all of it, if aurora-1 is the writer and is in us-west-2a:\n"
        'remove("aurora-2")\n'
        "reports = answers(...)\n"
        'gap = take_orders(AURORA, 601, 800, partial(lab.fault, "az", ...))\n'
        'lab.fault("az", "us-west-2a", "undo")',
    ],
    wrong={
        "one-too-many": Wrong(
            _WHO + _REPORTS + _WRITERS_AZ + _WRITERS_BACK,
            "It works, but with three machines. She's paying for two. Remove a reader, and try again.",
            _THREE_AGAIN,
        ),
        "no-reports": Wrong(
            _WHO + _REMOVE + 'reports = "none"\n' + _WRITERS_AZ + _WRITERS_BACK,
            "It took over, but did it do its day job, too? Call `answers(READERS)` before the orders, and try again.",
            _THREE_AGAIN,
        ),
        "the-writer-stayed": Wrong(
            _WHO
            + _REMOVE
            + _REPORTS
            + 'gap = take_orders(AURORA, 601, 800, partial(lab.fault, "az", zones[others[1]]))\n'
            + 'lab.fault("az", zones[others[1]], "undo")\n',
            "The shop keeps selling without its reader? That doesn't prove much. Make the writer's AZ fail.",
            _THREE_AGAIN,
        ),
        "nobodys-az": Wrong(
            _WHO
            + _REMOVE
            + _REPORTS
            + 'gap = take_orders(AURORA, 601, 800, partial(lab.fault, "az", zones[others[0]]))\n'
            + 'lab.fault("az", zones[others[0]], "undo")\n',
            "None of your instances was in that AZ, so nothing had to take over. Make the writer's own AZ fail.",
            _THREE_AGAIN,
        ),
        "still-out": Wrong(
            _WHO + _REMOVE + _REPORTS + _WRITERS_AZ,
            'The shop is standing on one leg until you bring the AZ back: `lab.fault("az", ..., "undo")`.',
            _WRITERS_BACK + _THREE_AGAIN,
        ),
    },
    variables=("reports", "gap"),
    prediction=Prediction(
        "abc",
        "c",
        "A standby serves no reads [4.1], and someone has to promote a replica. An Aurora reader does both jobs "
        "[4.7].",
        tempting="**b**. A replica reads, and you can promote it. The catch is that someone has to do it.",
        ask="Which of the three does your most important database have today?",
    ),
)
def check_choice(region: RegionView, evidence: Evidence) -> Passed:
    """Two instances; one served the reports, and took over when the writer's AZ failed."""
    cluster = cluster_of(region, CLUSTER)
    found = region.instances(CLUSTER)
    if len(found) != MACHINES:
        kind = "one-too-many" if len(found) > MACHINES else "one-too-few"
        raise Mistake(
            kind,
            f"Instances to pay for: {names(found)}.",
            "Two.",
            'Did a second run of your cell remove one more? Add a reader in another AZ than the writer\'s: `add("...", '
            '"us-west-2...")`.',
        )
    writer = running_writer(region, cluster_of(region, CLUSTER))
    stored = all_orders(region, writer, *LAST)
    since, until = min(stored.values()), max(stored.values())
    gone = [at for name in ("aurora-1", "aurora-2", "aurora-3") for at in told(region, name, ENDED, _ever())]
    outs = [(moment, zone) for moment, zone in outages(region) if moment >= since]
    done = told(region, CLUSTER, AURORA_DONE, since, "db-cluster")
    if not outs:
        raise Mistake(
            "no-outage",
            "No AZ has failed since the first order.",
            "The writer's AZ fails halfway through.",
            'Is the fault the fourth argument of `take_orders`: `partial(lab.fault, "az", ...)`? Then read what your '
            "cell printed.",
        )
    if not done:
        seen = f"{outs[-1][1]} failed, and {writer} kept writing."
        empty = outs[-1][1] not in {item["AvailabilityZone"] for item in found.values()}
        raise Mistake(
            "nobodys-az" if empty else "the-writer-stayed", seen, "The writer's AZ fails halfway through."
        )
    moment, zone = outs[-1]
    if moment > until:
        raise Mistake(
            "after-closing-time",
            f"{zone} failed after the last order.",
            "It fails halfway through.",
            'Is the fault the fourth argument of `take_orders`: `partial(lab.fault, "az", ...)`? If so, are these the '
            "orders of an earlier try? Then delete orders 601 and up in Aurora first.",
        )
    if not told(region, CLUSTER, f"AZ {zone} is back", moment, "db-cluster"):
        raise Mistake("still-out", f"{zone} is still out.", f"{zone} is back.")
    reports = [
        item.instance
        for item in region.connections(cluster["ReaderEndpoint"])
        if max(gone, default=_ever()) <= item.at <= moment
    ]
    need(evidence, "reports")
    if len(reports) < REPORTS:
        raise Mistake(
            "no-reports",
            f"After you got down to two instances, {len(reports)} reports came through the reader endpoint "
            f"before {zone} failed.",
            f"At least {REPORTS}.",
        )
    return Passed(
        f"{names(found)}: {len(reports)} reports on {names(set(reports))}. Then {zone} failed, {writer} took "
        f"over, and none of the {len(stored)} orders is missing. One customer waited {number(evidence, 'gap'):g} "
        "s."
    )


def _ever() -> datetime:
    return datetime.fromtimestamp(0).astimezone()
