from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import OLD_INSTANCE

from ..common import require_available, require_available_writer
from .common import NEW_CLUSTER, read_orders, require_new_cluster, require_old_instance, was_promoted

_PAUSE = "shop.pause()\nwait_for_replica()\n"
_PROMOTE = """
rds.promote_read_replica_db_cluster(DBClusterIdentifier="shop-new")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop-new")
"""
_START_OVER = "shop.restore_replica()"


@exercise(
    "20.6",
    "Cut over",
    hints=[
        "Which steps must come before the promotion, so that no order is stored only on `shop-old`?",
        "While the shop is writing, the replica can fall behind again. So waiting for it only helps after a pause.",
        "Pause first, and resume last. In between: wait for the replica, promote it, and wait for the promotion.",
    ],
    wrong={
        "not-promoted": Wrong(
            f"{_PAUSE}shop.resume(new_host)\n",
            "A replica is read-only, so the shop can't write to it. Promote it before you resume.",
            "shop.resume(old_host)",
        ),
        "not-switched": Wrong(
            f"{_PAUSE}{_PROMOTE}",
            "A promotion doesn't redirect clients. Run `shop.resume(new_host)`, and check again.",
            _START_OVER,
        ),
        "orders-lost": Wrong(
            f"{_PROMOTE}shop.resume(old_host)\nshop.pause()\nshop.resume(new_host)\n",
            "The shop wrote to `shop-old` after replication stopped. It must be paused from before the promotion "
            "until it resumes on `shop-new`. To try again, run `shop.restore_replica()` first.",
            _START_OVER,
        ),
    },
    prediction=Prediction(
        "abc",
        "a",
        "Changes flow only from the source to the replica. It accepts writes once you promote it [19.3].",
        tempting="**b**. It would allow a zero-downtime migration.",
        ask="What could you already test on the replica before the cutover?",
        question="Can an application write to an Aurora read replica of its RDS instance?",
    ),
)
def check_cutover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the promoted cluster has every order of the old instance, and newer ones."""
    require_old_instance(region)
    cluster = require_available(require_new_cluster(region))
    if not was_promoted(region, cluster):
        raise Mistake("not-promoted", f"`{NEW_CLUSTER}` hasn't been promoted.", "A promoted cluster.")
    writer = require_available_writer(region, cluster)
    old_orders, new_orders = read_orders(region, OLD_INSTANCE), read_orders(region, writer)
    if lost := old_orders - new_orders:
        raise Mistake(
            "orders-lost",
            f"Confirmed orders that are only on `{OLD_INSTANCE}`: {len(lost):,}, starting with number {min(lost)}.",
            f"`{NEW_CLUSTER}` has every order of `{OLD_INSTANCE}`.",
        )
    if new_orders == old_orders:
        raise Mistake(
            "not-switched",
            f"The shop hasn't stored an order on `{NEW_CLUSTER}`.",
            f"The shop writes to `{NEW_CLUSTER}`.",
        )
    first_order = min(new_orders - old_orders)
    return Passed(
        f"`{NEW_CLUSTER}` is promoted, and the shop has been writing to it since order {first_order}."
    )
