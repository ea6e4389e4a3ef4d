from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, read_number, require_cluster
from .common import CLUSTER, PRIMARY, REPLICA, require_instance_available, require_rds_instance

LATER_READER = "aurora-3"
"""The cell after this exercise adds this instance, so a count that leaves it out passes too."""
COUNTING_ADVICE = (
    "Count every server that you reached through an endpoint, whether it's writable or read-only."
)

_CREATE_REPLICA = """
rds.create_db_instance_read_replica(
    DBInstanceIdentifier="rds-copy", SourceDBInstanceIdentifier="rds-shop",
    AvailabilityZone="{zone}")
lab.wait_until_available("rds-copy")
"""
_CREATE_REPLICA_IN_2C = _CREATE_REPLICA.format(zone="us-west-2c")
_REPLICA_HOST = 'describe_instance("rds-copy")["Endpoint"]["Address"]'
_QUERY_ALL_HOSTS = (
    f"for host in (rds_endpoint, {_REPLICA_HOST}, reader_endpoint):\n    print(count_roles(host))\n"
)


@exercise(
    "02.2",
    "Add a read replica",
    hints=[
        "The output of 02.1 shows which two AZs are taken. All three values in the call are names in quotes.",
        "Each server that you can reach through an endpoint serves reads. Which RDS server has no endpoint?",
        "Almost the whole answer:\n"
        'rds.create_db_instance_read_replica(DBInstanceIdentifier="rds-copy",\n'
        '    SourceDBInstanceIdentifier=..., AvailabilityZone="us-west-2c")\n'
        "rds_machines, aurora_machines = ..., ...",
    ],
    wrong={
        "no-replica": Wrong(
            "print(count_roles(rds_endpoint), count_roles(reader_endpoint))\nrds_machines, aurora_machines = 1, 2\n",
            "The third server is missing: create the read replica. If you already tried, read what your cell printed.",
        ),
        "replica-in-other-az": Wrong(
            _CREATE_REPLICA.format(zone="us-west-2b")
            + _QUERY_ALL_HOSTS
            + "rds_machines, aurora_machines = 2, 2\n",
            "The replica belongs in an AZ that rds-shop doesn't use. Correct `AvailabilityZone`.",
        ),
        "skipped-queries": Wrong(
            _CREATE_REPLICA_IN_2C + "rds_machines, aurora_machines = 2, 2\n",
            "Measure before you count: call `count_roles` with each endpoint that you haven't connected to yet.",
        ),
        "counted-the-standby": Wrong(
            _CREATE_REPLICA_IN_2C + _QUERY_ALL_HOSTS + "rds_machines, aurora_machines = 3, 2\n",
            (
                "There are three servers, but only the primary and the read replica have an endpoint. You can't "
                "connect to the standby."
            ),
        ),
    },
    variables=("rds_machines", "aurora_machines"),
    prediction=Prediction(
        "abc",
        "b",
        "The primary and the read replica serve reads [4.5], but the standby doesn't [4.1].",
        tempting="**a**. You pay for three servers, so you expect all three to do work.",
        ask="Who has looked at a bill and asked why one of the servers was doing nothing?",
        question="An RDS instance has a standby in another AZ, and you add a read replica. How many of these "
        "three servers serve reads?",
    ),
)
def check_readable_instances(region: RegionView, evidence: Evidence) -> Passed:
    """Check that rds-shop has a read replica in us-west-2c, and that both counts are right.

    All three endpoints must have been queried.
    """
    cluster = require_cluster(region, CLUSTER)
    primary = require_rds_instance(region, PRIMARY)
    replica = region.instance(REPLICA)
    if replica is None:
        raise Mistake("no-replica", f"There is no instance `{REPLICA}`.", f"A read replica of `{PRIMARY}`.")
    require_instance_available(replica)
    if replica.get("ReadReplicaSourceDBInstanceIdentifier") != PRIMARY:
        raise Mistake(
            "no-copy",
            f"`{REPLICA}` is a standalone database.",
            f"A read replica of `{PRIMARY}`.",
            "Create it with `rds.create_db_instance_read_replica` instead.",
        )
    if replica["AvailabilityZone"] != "us-west-2c":
        raise Mistake(
            "replica-in-other-az",
            f"`{REPLICA}` is in {replica['AvailabilityZone']}.",
            "An AZ that has none of the shop's other servers.",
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
            "skipped-queries",
            f"Connections since `{REPLICA}` was created: "
            + ", ".join(f"{count} × {name}" for name, count in connection_counts.items())
            + ".",
            f"Connections to each. None yet: {', '.join(unused)}.",
        )
    rds_count = read_number(evidence, "rds_machines")
    aurora_count = read_number(evidence, "aurora_machines")
    if rds_count != 2:
        raise Mistake(
            "counted-the-standby" if rds_count == 3 else "other-count",
            f"`rds_machines` is {rds_count:g}.",
            "How many of the three (primary, standby, replica) serve reads.",
            COUNTING_ADVICE,
        )
    members = region.instances(CLUSTER).keys()
    if aurora_count not in (len(members), len(members - {LATER_READER})):
        raise Mistake(
            "aurora-miscounted",
            f"`aurora_machines` is {aurora_count:g}; the cluster has {len(members)} instances.",
            "Every instance in the cluster that serves reads, including the writer.",
            COUNTING_ADVICE,
        )
    return Passed(f"RDS: 2 of 3 servers serve reads. Aurora: {aurora_count:g} of {aurora_count:g}.")
