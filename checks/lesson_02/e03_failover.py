from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import cluster_of, number, running_writer
from .looks import AURORA_DONE, CLUSTER, SHOP, all_orders, available, the_database, told

RDS_BEGAN = "Multi-AZ instance failover started."
RDS_DONE = "Multi-AZ instance failover completed."
AURORA_BEGAN = "Started "
ORDERS = (101, 200)

_TAKE = """
rds_gap = take_orders(SHOP, 101, 200, fail_rds)
aurora_gap = take_orders(AURORA, 101, 200, fail_aurora)
"""
_FAIL_RDS = """
fail_rds = partial(
    rds.reboot_db_instance, DBInstanceIdentifier="rds-shop", ForceFailover={force})
"""
_FAIL_AURORA = 'fail_aurora = partial(rds.failover_db_cluster, DBClusterIdentifier="aurora-shop")\n'
_REFUSED_AURORA = """
fail_aurora = partial(
    rds.reboot_db_instance, DBInstanceIdentifier="aurora-1", ForceFailover=True)
"""
_NO_200 = """
wait_for("rds-shop", "rds-copy", "aurora-1", "aurora-2", "aurora-3")
take_orders(SHOP, 1, 1)
take_orders(AURORA, 1, 1)
ask(SHOP, "delete from orders")
ask(AURORA, "delete from orders")
"""


@exercise(
    "02.3",
    "Find the mistakes",
    hints=[
        "Read the two errors. One call looks for a cluster that doesn't exist; the other isn't for Aurora.",
        "The two calls are swapped. The table shows which call goes with which shop, and what it takes.",
        "Nearly all of it:\n"
        'fail_rds = partial(rds.reboot_db_instance, DBInstanceIdentifier="rds-shop", ForceFailover=...)\n'
        'fail_aurora = partial(rds.failover_db_cluster, DBClusterIdentifier="...")',
    ],
    wrong={
        "both-refused": Wrong(
            'fail_rds = partial(rds.failover_db_cluster, DBClusterIdentifier="rds-shop")\n'
            + _REFUSED_AURORA
            + _TAKE,
            "Read what your cell printed: were the calls refused? In her script, each was meant for the other shop. "
            "A plain reboot isn't refused, but it isn't a failover either.",
            _NO_200,
        ),
        "only-rebooted": Wrong(
            _FAIL_RDS.format(force=False) + _FAIL_AURORA + _TAKE,
            "RDS's call is `reboot_db_instance` with `ForceFailover=True`: without that, the same machine restarts. Is "
            "that your call already? Then read what your cell printed.",
            _NO_200,
        ),
        "only-rds": Wrong(
            _FAIL_RDS.format(force=True) + _REFUSED_AURORA + _TAKE,
            "Aurora's call is `failover_db_cluster`. A reboot won't do: a plain one restarts the same instance, and "
            "`ForceFailover` is refused [7.7]. Is that your call already? Then read what your cell printed.",
            _NO_200,
        ),
        "after-closing-time": Wrong(
            _FAIL_RDS.format(force=True)
            + _FAIL_AURORA
            + "rds_gap = take_orders(SHOP, 101, 200)\naurora_gap = take_orders(AURORA, 101, 200)\n"
            "fail_rds()\nfail_aurora()\n"
            'rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="aurora-shop")\n'
            'wait_for("rds-shop")\n',
            "Nobody was waiting anymore. Pass the functions to `take_orders`, without parentheses: it calls them "
            "halfway through. Empty the tables first, as her script does.",
            _NO_200,
        ),
    },
    variables=("rds_gap", "aurora_gap"),
    prediction=Prediction(
        "abc",
        "b",
        "The standby has every commit [4.1]. A read replica is something else, and RDS doesn't fail over to it "
        "[4.7].",
        tempting="**a**. It's running, it has the data, and it answers. It just isn't asked.",
        ask="What would you have to check before you let a replica take over?",
        question="An RDS instance has a standby that serves nobody, and a read replica that serves reads. The "
        "primary fails. Who takes over?",
    ),
)
def check_failover(region: RegionView, evidence: Evidence) -> Passed:
    """All orders are in both shops, and each has failed over between its first and its last one."""
    available(the_database(region, SHOP))
    spans = {}
    for name in (SHOP, running_writer(region, cluster_of(region, CLUSTER))):
        found = all_orders(region, name, *ORDERS).values()
        spans[name] = min(found), max(found)
    (since, until), (aurora_since, aurora_until) = spans.values()
    in_rds = told(region, SHOP, RDS_DONE, since)
    in_aurora = told(region, "aurora-shop", AURORA_DONE, aurora_since, "db-cluster")
    expected = "A failover of each shop, halfway through its orders."
    if not in_rds and not in_aurora:
        raise Mistake("both-refused", "Neither shop has failed over since its first order.", expected)
    if not in_rds:
        raise Mistake(
            "only-rebooted", f"`{SHOP}` hasn't failed over since its first order; Aurora has.", expected
        )
    if not in_aurora:
        raise Mistake("only-rds", f"`{SHOP}` has failed over; the Aurora cluster hasn't.", expected)
    began = told(region, SHOP, RDS_BEGAN, since)
    aurora_began = told(region, "aurora-shop", AURORA_BEGAN, aurora_since, "db-cluster")
    if began[:1] > [until] or aurora_began[:1] > [aurora_until]:
        raise Mistake("after-closing-time", "A failover started after the last order.", expected)
    aurora = running_writer(region, cluster_of(region, CLUSTER))
    return Passed(
        f"{SHOP} failed over to its standby, and the register waited {number(evidence, 'rds_gap'):g} s. Aurora "
        f"failed over to {aurora}, and the register waited {number(evidence, 'aurora_gap'):g} s. Both have all "
        f"{ORDERS[1] - ORDERS[0] + 1} orders."
    )
