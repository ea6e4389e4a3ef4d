from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, number, running_writer
from .looks import (
    AURORA_DONE,
    CLUSTER,
    COPY,
    NIGHT,
    SHOP,
    all_orders,
    available,
    orders,
    outages,
    the_database,
    told,
)

COPYS_ZONE = "us-west-2c"

_C_OUT = 'lab.fault("az", "us-west-2c")\n'
_C_BACK = 'lab.fault("az", "us-west-2c", "undo")\n'
_ZONE_OUT = 'lab.fault("az", zone)\n'
_SELL = "take_orders(SHOP, 301, 400)\ntake_orders(AURORA, 301, 400)\n"
_PROMOTE = 'rds.promote_read_replica(DBInstanceIdentifier="rds-copy")\nwait_for("rds-copy")\n'
_COUNT = "rds_lost, aurora_lost = missing(COPY, 301, 400), missing(AURORA, 301, 400)\n"
_DAY_BEFORE = """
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
            _C_OUT + _SELL + _ZONE_OUT + _C_BACK + "rds_lost, aurora_lost = 100, missing(AURORA, 301, 400)\n",
            "Aurora already has a new writer. RDS is waiting for you: a read replica doesn't take over on its own. "
            "Promote it.",
            _DAY_BEFORE,
        ),
        "copy-was-there": Wrong(
            _SELL + _ZONE_OUT + _PROMOTE + _COUNT,
            "The replica was up, and a moment behind at most. For a really bad night, its AZ has to fail before the "
            "orders come in. Run `zone = evening()`, then start again at step 1.",
            _DAY_BEFORE,
        ),
        "it-caught-up": Wrong(
            _C_OUT
            + _SELL
            + _C_BACK
            + """
import time
for _ in range(150):
    if missing(COPY, 301, 400) == 0:
        break
    time.sleep(0.1)
"""
            + _ZONE_OUT
            + _PROMOTE
            + _COUNT,
            "The replica came back while its source was still up, and caught up. Step 3 comes before step 4. Run "
            "`zone = evening()`, then start again at step 1.",
            _DAY_BEFORE,
        ),
        "aurora-stayed": Wrong(
            """
import time
other = "aurora-2" if zone == "us-west-2a" else "aurora-1"
rds.failover_db_cluster(DBClusterIdentifier="aurora-shop", TargetDBInstanceIdentifier=other)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="aurora-shop")
time.sleep(lab.dns_ttl())
"""
            + _C_OUT
            + _SELL
            + _ZONE_OUT
            + _C_BACK
            + _PROMOTE
            + _COUNT,
            "Aurora's writer was in another AZ and never failed, so this night didn't test it. `zone = evening()` "
            "puts both writers in the same AZ. Run it, then start again at step 1.",
            _DAY_BEFORE,
        ),
        "other-count": Wrong(
            _C_OUT
            + _SELL
            + _ZONE_OUT
            + _C_BACK
            + _PROMOTE
            + "rds_lost, aurora_lost = 100 - missing(COPY, 301, 400), 100 - missing(AURORA, 301, 400)\n",
            "Are the two swapped? Or did you count the orders that are there? `rds_lost` is what `missing` returns "
            "for `COPY`, and `aurora_lost` what it returns for `AURORA`.",
            _DAY_BEFORE,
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
def check_loss(region: RegionView, evidence: Evidence) -> Passed:
    """rds-copy is promoted without what was sold while its AZ was out; Aurora has all; both are counted."""
    writer = running_writer(region, cluster_of(region, CLUSTER))
    stored = all_orders(region, writer, *NIGHT)
    copy = the_database(region, COPY)
    if "ReadReplicaSourceDBInstanceIdentifier" in copy:
        raise Mistake(
            "not-promoted", f"`{COPY}` is still a read replica of `{SHOP}`.", "A standalone database."
        )
    available(copy)
    outs = [
        moment for moment, zone in outages(region) if zone == COPYS_ZONE and moment <= min(stored.values())
    ]
    backs = told(region, CLUSTER, f"AZ {COPYS_ZONE} is back", outs[-1], "db-cluster") if outs else []
    expected = f"{COPYS_ZONE} is out while both shops take orders 301 to 400."
    if not outs or (backs and backs[0] < max(stored.values())):
        raise Mistake("copy-was-there", f"{COPYS_ZONE} was up while these orders were taken.", expected)
    if not told(region, CLUSTER, AURORA_DONE, min(stored.values()), "db-cluster"):
        raise Mistake(
            "aurora-stayed",
            f"Aurora hasn't failed over since order {NIGHT[0]}: its writer, {writer}, was in another AZ.",
            "The AZ that fails is the one with both writers.",
        )
    there = orders(region, COPY, *NIGHT)
    if there:
        raise Mistake(
            "it-caught-up",
            f"`{COPY}` has {len(there)} of these orders: `{SHOP}` was up when {COPYS_ZONE} came back.",
            f"The AZ of `{SHOP}` fails before {COPYS_ZONE} is back.",
        )
    wanted = NIGHT[1] - NIGHT[0] + 1
    lost, kept = number(evidence, "rds_lost"), number(evidence, "aurora_lost")
    if (lost, kept) != (wanted, 0):
        raise Mistake(
            "other-count" if (lost, kept) == (len(there), len(stored)) else "not-counted",
            f"`rds_lost` is {lost:g} and `aurora_lost` is {kept:g}. Of these orders, `{COPY}` has {len(there)}, and "
            f"Aurora has {len(stored)}.",
            f"How many of the {wanted} are missing in `{COPY}`, and how many in Aurora.",
            "Did you ask `missing` about orders 301 to 400, and store its answers in this order?",
        )
    return Passed(
        f"Of {wanted} confirmed orders, {COPY} has {len(there)}, and Aurora has all {len(stored)}. Its writer is "
        f"now {writer}."
    )
