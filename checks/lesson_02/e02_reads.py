from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, led_to, number
from .looks import CLUSTER, COPY, SHOP, available, the_database

ADDED_NEXT = "aurora-3"
"""The cell after this exercise adds it; a count from before then stays right."""
EACH_COUNTS = "Every machine that answered at one of your host names counts, whether it writes or only reads."

_REPLICA = """
rds.create_db_instance_read_replica(
    DBInstanceIdentifier="rds-copy", SourceDBInstanceIdentifier="rds-shop",
    AvailabilityZone="{zone}")
wait_for("rds-copy")
"""
_COPY_IN_C = _REPLICA.format(zone="us-west-2c")
_COPYS_NAME = 'instance("rds-copy")["Endpoint"]["Address"]'
_ASK_ALL = f"for host in (SHOP, {_COPYS_NAME}, READERS):\n    print(answers(host))\n"
_NO_COPY = 'remove("rds-copy")\n'


@exercise(
    "02.2",
    "Measure it",
    hints=[
        "First the replica, then three calls to `answers`. Which RDS machine has no name to connect to?",
        "To get an instance's host name, take `instance(name)`, then `Endpoint`, then `Address`. For Aurora, ask "
        "`READERS`; the writer answers reads, too.",
        "Nearly all of it:\n"
        'rds.create_db_instance_read_replica(DBInstanceIdentifier="rds-copy",\n'
        '    SourceDBInstanceIdentifier=..., AvailabilityZone="us-west-2c")\n'
        'wait_for("rds-copy")\n'
        'for host in (SHOP, instance("rds-copy")["Endpoint"]["Address"], READERS):\n'
        "    print(answers(host))\n"
        "rds_machines, aurora_machines = ..., 2",
    ],
    wrong={
        "no-replica": Wrong(
            "print(answers(SHOP), answers(READERS))\nrds_machines, aurora_machines = 1, 2\n",
            "The third machine is missing: create the read replica. Did you try? Then read what your cell printed.",
        ),
        "replica-in-other-az": Wrong(
            _REPLICA.format(zone="us-west-2b") + _ASK_ALL + "rds_machines, aurora_machines = 2, 2\n",
            "rds-shop has a machine in that AZ, and part 4 needs the replica in another one. Remove it, and "
            "create it again.",
            _NO_COPY,
        ),
        "not-asked": Wrong(
            _COPY_IN_C + "rds_machines, aurora_machines = 2, 2\n",
            "Measure before you count: call `answers` with each name that has had no connection.",
            _NO_COPY,
        ),
        "counted-the-standby": Wrong(
            _COPY_IN_C + _ASK_ALL + "rds_machines, aurora_machines = 3, 2\n",
            "Yes, there are three machines. But no name leads to the standby: both of the names you asked lead "
            "somewhere else.",
            _NO_COPY,
        ),
    },
    variables=("rds_machines", "aurora_machines"),
    prediction=Prediction(
        "abc",
        "b",
        "The primary and the read replica [4.5] answer. The standby serves no reads [4.1].",
        tempting="**a**. You pay for three machines, so you expect three to answer.",
        ask="Who has looked at a bill and asked why one of the machines was doing nothing?",
        question="An RDS instance has a standby in another AZ, and you add a read replica. How many of these "
        "three machines answer reads?",
    ),
)
def check_reads(region: RegionView, evidence: Evidence) -> Passed:
    """A replica of rds-shop in us-west-2c, three names that were asked, and the machines behind them counted."""
    cluster, shop = cluster_of(region, CLUSTER), the_database(region, SHOP)
    copy = region.instance(COPY)
    if copy is None:
        raise Mistake("no-replica", f"There is no instance `{COPY}`.", f"A read replica of `{SHOP}`.")
    available(copy)
    if copy.get("ReadReplicaSourceDBInstanceIdentifier") != SHOP:
        raise Mistake("no-copy", f"`{COPY}` is a standalone database.", f"A read replica of `{SHOP}`.")
    if copy["AvailabilityZone"] != "us-west-2c":
        raise Mistake("replica-in-other-az", f"It is in {copy['AvailabilityZone']}.", "It is in us-west-2c.")
    since = copy["InstanceCreateTime"]
    hosts = {
        SHOP: shop["Endpoint"]["Address"],
        COPY: copy["Endpoint"]["Address"],
        "Aurora's reader endpoint": cluster["ReaderEndpoint"],
    }
    asked = {name: led_to(region, host, since).total() for name, host in hosts.items()}
    if unasked := [name for name, many in asked.items() if not many]:
        raise Mistake(
            "not-asked",
            f"Connections since `{COPY}` was created: "
            + ", ".join(f"{many} × {name}" for name, many in asked.items())
            + ".",
            f"Connections to each. None yet: {', '.join(unasked)}.",
        )
    machines, readers = number(evidence, "rds_machines"), number(evidence, "aurora_machines")
    if machines != 2:
        raise Mistake(
            "counted-the-standby" if machines == 3 else "other-count",
            f"`rds_machines` is {machines:g}.",
            "How many of the three (primary, standby, replica) answer.",
            EACH_COUNTS,
        )
    members = region.instances(CLUSTER).keys()
    if readers not in (len(members), len(members - {ADDED_NEXT})):
        raise Mistake(
            "aurora-miscounted",
            f"`aurora_machines` is {readers:g}; the cluster has {len(members)} instances.",
            "Every instance in the cluster that answers reads, including the writer.",
            EACH_COUNTS,
        )
    return Passed(f"RDS: 2 of 3 machines answer reads. Aurora: {readers:g} of {readers:g}.")
