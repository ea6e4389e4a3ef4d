from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import read_number, require_available_writer, require_cluster
from .common import (
    AURORA_FAILOVER_COMPLETED,
    CLUSTER,
    NIGHT_ORDERS,
    PRIMARY,
    REPLICA,
    az_outages,
    event_times,
    fetch_order_times,
    require_instance_available,
    require_order_times,
    require_rds_instance,
)

REPLICA_ZONE = "us-west-2c"

_FAIL_REPLICA_AZ = 'lab.fault("az", "us-west-2c")\n'
_RESTORE_REPLICA_AZ = 'lab.fault("az", "us-west-2c", "undo")\n'
_FAIL_WRITER_AZ = 'lab.fault("az", zone)\n'
_TAKE_ORDERS = "take_orders(SHOP, 301, 400)\ntake_orders(AURORA, 301, 400)\n"
_PROMOTE = 'rds.promote_read_replica(DBInstanceIdentifier="rds-copy")\nwait_for("rds-copy")\n'
_COUNT_LOST = "rds_lost, aurora_lost = missing(COPY, 301, 400), missing(AURORA, 301, 400)\n"
_RESET_TO_EVENING = """
import time
zone = evening()
while missing(COPY, 201, 300) != missing(SHOP, 201, 300):
    time.sleep(0.1)
"""


@exercise(
    "02.4",
    "The night",
    leaves="""
zone = evening()
lab.fault("az", "us-west-2c")
for host in (SHOP, AURORA):
    ask(host, "insert into orders select generate_series(301, 400)")
lab.fault("az", zone)
lab.fault("az", "us-west-2c", "undo")
rds.promote_read_replica(DBInstanceIdentifier="rds-copy")
wait_for("rds-copy")
""",
    hints=[
        "Six steps, in this order. Each is a line or two, and the order of steps 3 and 4 decides what is lost.",
        "For step 3, you have the variable `zone`. After step 5, wait with `wait_for`, then count with `missing`.",
        "Nearly all of it:\n"
        'lab.fault("az", "us-west-2c")\n'
        "take_orders(SHOP, 301, 400)\n"
        "take_orders(AURORA, 301, 400)\n"
        'lab.fault("az", ...)\n'
        'lab.fault("az", "us-west-2c", ...)\n'
        'rds.promote_read_replica(DBInstanceIdentifier="rds-copy")\n'
        'wait_for("rds-copy")\n'
        "rds_lost, aurora_lost = missing(COPY, 301, 400), missing(...)",
    ],
    wrong={
        "not-promoted": Wrong(
            _FAIL_REPLICA_AZ
            + _TAKE_ORDERS
            + _FAIL_WRITER_AZ
            + _RESTORE_REPLICA_AZ
            + "rds_lost, aurora_lost = 100, missing(AURORA, 301, 400)\n",
            "Aurora already has a new writer. RDS is waiting for you: a read replica doesn't take over on its own. "
            "Promote it.",
            _RESET_TO_EVENING,
        ),
        "copy-was-there": Wrong(
            _TAKE_ORDERS + _FAIL_WRITER_AZ + _PROMOTE + _COUNT_LOST,
            "The replica was up, and a moment behind at most. For a really bad night, its AZ has to fail before the "
            "orders come in. Run `zone = evening()`, then start again at step 1.",
            _RESET_TO_EVENING,
        ),
        "it-caught-up": Wrong(
            _FAIL_REPLICA_AZ
            + _TAKE_ORDERS
            + _RESTORE_REPLICA_AZ
            + """
import time
for _ in range(150):
    if missing(COPY, 301, 400) == 0:
        break
    time.sleep(0.1)
"""
            + _FAIL_WRITER_AZ
            + _PROMOTE
            + _COUNT_LOST,
            "The replica came back while its source was still up, and caught up. Step 3 comes before step 4. Run "
            "`zone = evening()`, then start again at step 1.",
            _RESET_TO_EVENING,
        ),
        "aurora-stayed": Wrong(
            """
import time
other = "aurora-2" if zone == "us-west-2a" else "aurora-1"
rds.failover_db_cluster(DBClusterIdentifier="aurora-shop", TargetDBInstanceIdentifier=other)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="aurora-shop")
time.sleep(lab.dns_ttl())
"""
            + _FAIL_REPLICA_AZ
            + _TAKE_ORDERS
            + _FAIL_WRITER_AZ
            + _RESTORE_REPLICA_AZ
            + _PROMOTE
            + _COUNT_LOST,
            "Aurora's writer was in another AZ and never failed, so this night didn't test it. `zone = evening()` "
            "puts both writers in the same AZ. Run it, then start again at step 1.",
            _RESET_TO_EVENING,
        ),
        "other-count": Wrong(
            _FAIL_REPLICA_AZ
            + _TAKE_ORDERS
            + _FAIL_WRITER_AZ
            + _RESTORE_REPLICA_AZ
            + _PROMOTE
            + "rds_lost, aurora_lost = 100 - missing(COPY, 301, 400), 100 - missing(AURORA, 301, 400)\n",
            "Are the two swapped? Or did you count the orders that are there? `rds_lost` is what `missing` returns "
            "for `COPY`, and `aurora_lost` what it returns for `AURORA`.",
            _RESET_TO_EVENING,
        ),
    },
    variables=("rds_lost", "aurora_lost"),
    prediction=Prediction(
        "abc",
        "b",
        "A read replica is asynchronous [4.5]: nobody waited for it. In Aurora, each write reaches storage nodes "
        "in several AZs first [1.3], and a reader takes over without losing anything [4.7].",
        tempting='**a**. "Confirmed" sounds like a promise that every copy keeps.',
        ask="Which server confirmed those 100 orders, and what did it know about the replica?",
        question="An RDS instance has a read replica in another AZ, and an Aurora cluster has a reader there. "
        "That AZ fails. Then each database confirms 100 more orders, and the writers' AZ fails, too. The first "
        "AZ comes back, and the replica and the reader are promoted. How many of the 100 orders are missing in "
        "RDS, and in Aurora?",
    ),
)
def check_data_loss(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the promoted rds-copy lacks the orders from its AZ's outage, and that Aurora has them.

    The learner's counts of lost orders must match.
    """
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    aurora_orders = require_order_times(region, writer, *NIGHT_ORDERS)
    replica = require_rds_instance(region, REPLICA)
    if "ReadReplicaSourceDBInstanceIdentifier" in replica:
        raise Mistake(
            "not-promoted", f"`{REPLICA}` is still a read replica of `{PRIMARY}`.", "A standalone database."
        )
    require_instance_available(replica)
    outage_times = [
        at for at, zone in az_outages(region) if zone == REPLICA_ZONE and at <= min(aurora_orders.values())
    ]
    recovery_times = (
        event_times(region, CLUSTER, f"AZ {REPLICA_ZONE} is back", outage_times[-1], "db-cluster")
        if outage_times
        else []
    )
    expected = f"{REPLICA_ZONE} is out while both shops take orders 301 to 400."
    if not outage_times or (recovery_times and recovery_times[0] < max(aurora_orders.values())):
        raise Mistake("copy-was-there", f"{REPLICA_ZONE} was up while these orders were taken.", expected)
    if not event_times(region, CLUSTER, AURORA_FAILOVER_COMPLETED, min(aurora_orders.values()), "db-cluster"):
        raise Mistake(
            "aurora-stayed",
            f"Aurora hasn't failed over since order {NIGHT_ORDERS[0]}: its writer, {writer}, was in another AZ.",
            "The AZ that fails is the one with both writers.",
        )
    replica_orders = fetch_order_times(region, REPLICA, *NIGHT_ORDERS)
    if replica_orders:
        raise Mistake(
            "it-caught-up",
            f"`{REPLICA}` has {len(replica_orders)} of these orders: `{PRIMARY}` was up when {REPLICA_ZONE} came back.",
            f"The AZ of `{PRIMARY}` fails before {REPLICA_ZONE} is back.",
        )
    order_count = NIGHT_ORDERS[1] - NIGHT_ORDERS[0] + 1
    rds_lost, aurora_lost = read_number(evidence, "rds_lost"), read_number(evidence, "aurora_lost")
    if (rds_lost, aurora_lost) != (order_count, 0):
        raise Mistake(
            "other-count"
            if (rds_lost, aurora_lost) == (len(replica_orders), len(aurora_orders))
            else "not-counted",
            (
                f"`rds_lost` is {rds_lost:g} and `aurora_lost` is {aurora_lost:g}. Of these orders, `{REPLICA}` has "
                f"{len(replica_orders)}, and Aurora has {len(aurora_orders)}."
            ),
            f"How many of the {order_count} are missing in `{REPLICA}`, and how many in Aurora.",
            "Did you ask `missing` about orders 301 to 400, and store its answers in this order?",
        )
    return Passed(
        f"Of {order_count} confirmed orders, {REPLICA} has {len(replica_orders)}, and Aurora has all "
        f"{len(aurora_orders)}. Its writer is now {writer}."
    )
