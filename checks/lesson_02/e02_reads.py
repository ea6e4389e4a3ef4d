from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, read_number, require_cluster
from .common import CLUSTER, PRIMARY, REPLICA, require_instance_available, require_rds_instance

LATER_READER = "aurora-3"
"""The cell after this exercise adds this instance, so a count that leaves it out passes too."""
COUNTING_ADVICE = (
    "Every machine that answered at one of your host names counts, whether it writes or only reads."
)

_CREATE_REPLICA = """
rds.create_db_instance_read_replica(
    DBInstanceIdentifier="rds-copy", SourceDBInstanceIdentifier="rds-shop",
    AvailabilityZone="{zone}")
wait_for("rds-copy")
"""
_CREATE_REPLICA_IN_2C = _CREATE_REPLICA.format(zone="us-west-2c")
_REPLICA_HOST = 'instance("rds-copy")["Endpoint"]["Address"]'
_QUERY_ALL_HOSTS = f"for host in (SHOP, {_REPLICA_HOST}, READERS):\n    print(answers(host))\n"
_REMOVE_REPLICA = 'remove("rds-copy")\n'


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
            "The third machine is missing: create the read replica. If you already tried, read what your cell printed.",
        ),
        "replica-in-other-az": Wrong(
            _CREATE_REPLICA.format(zone="us-west-2b")
            + _QUERY_ALL_HOSTS
            + "rds_machines, aurora_machines = 2, 2\n",
            "rds-shop has a machine in that AZ, and part 4 needs the replica in another AZ. Remove rds-copy, and "
            "create it again.",
            _REMOVE_REPLICA,
        ),
        "not-asked": Wrong(
            _CREATE_REPLICA_IN_2C + "rds_machines, aurora_machines = 2, 2\n",
            "Measure before you count: call `answers` with each host name that you haven't connected to yet.",
            _REMOVE_REPLICA,
        ),
        "counted-the-standby": Wrong(
            _CREATE_REPLICA_IN_2C + _QUERY_ALL_HOSTS + "rds_machines, aurora_machines = 3, 2\n",
            (
                "Yes, there are three machines. But no host name leads to the standby: one leads to the primary, and "
                "the other to the read replica."
            ),
            _REMOVE_REPLICA,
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
def check_readable_instances(region: RegionView, evidence: Evidence) -> Passed:
    """Check that rds-shop has a read replica in us-west-2c, and that both counts are right.

    All three endpoints must have been queried.
    """
    cluster, primary = require_cluster(region, CLUSTER), require_rds_instance(region, PRIMARY)
    replica = region.instance(REPLICA)
    if replica is None:
        raise Mistake("no-replica", f"There is no instance `{REPLICA}`.", f"A read replica of `{PRIMARY}`.")
    require_instance_available(replica)
    if replica.get("ReadReplicaSourceDBInstanceIdentifier") != PRIMARY:
        raise Mistake("no-copy", f"`{REPLICA}` is a standalone database.", f"A read replica of `{PRIMARY}`.")
    if replica["AvailabilityZone"] != "us-west-2c":
        raise Mistake(
            "replica-in-other-az", f"`{REPLICA}` is in {replica['AvailabilityZone']}.", "It is in us-west-2c."
        )
    since = replica["InstanceCreateTime"]
    hosts = {
        PRIMARY: primary["Endpoint"]["Address"],
        REPLICA: replica["Endpoint"]["Address"],
        "Aurora's reader endpoint": cluster["ReaderEndpoint"],
    }
    connection_counts = {name: count_connections(region, host, since).total() for name, host in hosts.items()}
    if unused := [name for name, count in connection_counts.items() if not count]:
        raise Mistake(
            "not-asked",
            f"Connections since `{REPLICA}` was created: "
            + ", ".join(f"{count} × {name}" for name, count in connection_counts.items())
            + ".",
            f"Connections to each. None yet: {', '.join(unused)}.",
        )
    rds_count, aurora_count = read_number(evidence, "rds_machines"), read_number(evidence, "aurora_machines")
    if rds_count != 2:
        raise Mistake(
            "counted-the-standby" if rds_count == 3 else "other-count",
            f"`rds_machines` is {rds_count:g}.",
            "How many of the three (primary, standby, replica) answer.",
            COUNTING_ADVICE,
        )
    members = region.instances(CLUSTER).keys()
    if aurora_count not in (len(members), len(members - {LATER_READER})):
        raise Mistake(
            "aurora-miscounted",
            f"`aurora_machines` is {aurora_count:g}; the cluster has {len(members)} instances.",
            "Every instance in the cluster that answers reads, including the writer.",
            COUNTING_ADVICE,
        )
    return Passed(f"RDS: 2 of 3 machines answer reads. Aurora: {aurora_count:g} of {aurora_count:g}.")
