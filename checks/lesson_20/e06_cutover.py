from datetime import datetime

from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.course.scenarios.lesson_20 import FIRST_PHONE_ORDER, OLD_INSTANCE

from ..common import from_epoch, query_instance, require_available, require_available_writer
from .common import (
    DATABASE,
    NEW_CLUSTER,
    promotion_time,
    read_orders,
    require_gift_cards,
    require_new_cluster,
    require_old_instance,
)

_PAUSE = "shop.pause()\nwait_for_replica()\n"
_PROMOTE = """
rds.promote_read_replica_db_cluster(DBClusterIdentifier="shop-new")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop-new")
"""
_LAST_ORDER_QUERY = (
    f"select extract(epoch from max(ordered_at))::float8 from orders where id < {FIRST_PHONE_ORDER}"
)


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
            "If your cell ended with an error, follow its advice. Otherwise, add the promotion: until then, the "
            "replica is read-only.",
        ),
        "skipped-wait": Wrong(
            f"shop.pause()\n{_PROMOTE}shop.resume(new_host)\n",
            "No order was lost, but only because the lab's replica is fast. Call `wait_for_replica()` between the "
            "pause and the promotion.",
        ),
        "not-switched": Wrong(
            f"{_PAUSE}{_PROMOTE}",
            "A promotion doesn't redirect clients. End with `shop.resume(new_host)`.",
        ),
        "orders-lost": Wrong(
            f"{_PROMOTE}shop.resume(old_host)\nshop.pause()\nshop.resume(new_host)\n",
            "The shop wrote to `shop-old` after replication stopped. It must be paused from before the promotion "
            "until it resumes on `shop-new`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "a",
        "The replica is read-only until you promote it, and from then on it gets no more changes [19.3]. The source "
        "goes on taking orders, whatever the lag was a moment ago.",
        tempting="**b**. It would allow a zero-downtime migration.",
        ask="What could you already test on the replica before the cutover?",
        question="An Aurora read replica of your RDS instance reports a lag of 0. Is it safe to promote it while the "
        "application is writing?",
    ),
)
def check_cutover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the promoted cluster has every order of the old instance, and newer ones.

    Before the promotion, the learner must have verified that the replica had caught up.
    """
    old_host = require_old_instance(region)["Endpoint"]["Address"]
    cluster = require_available(require_new_cluster(region))
    promoted_at = promotion_time(region, cluster)
    if promoted_at is None:
        raise Mistake("not-promoted", f"`{NEW_CLUSTER}` hasn't been promoted.", "A promoted cluster.")
    writer = require_available_writer(region, cluster)
    old_orders = read_orders(region, OLD_INSTANCE)
    new_orders = read_orders(region, writer)
    if lost := old_orders - new_orders:
        raise Mistake(
            "orders-lost",
            f"`{NEW_CLUSTER}` is missing {pluralize(len(lost), 'confirmed order')}, starting with number {min(lost)}.",
            f"`{NEW_CLUSTER}` has every order of `{OLD_INSTANCE}`.",
        )
    require_gift_cards(region, writer)
    if _skipped_wait(region, old_host, cluster, promoted_at):
        raise Mistake(
            "skipped-wait",
            f"Between the last order on `{OLD_INSTANCE}` and the promotion, nothing queried the databases.",
            "A comparison of their LSNs before the promotion.",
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


def _skipped_wait(region: RegionView, old_host: str, cluster: Document, promoted_at: datetime) -> bool:
    """Return whether the connection log proves that nobody queried the databases between the pause and the promotion.

    Any connection counts, because there are several valid ways to compare the two. So does any request to CloudWatch,
    which has the replica's lag.
    """
    ((last_order_epoch,),) = query_instance(region, OLD_INSTANCE, DATABASE, _LAST_ORDER_QUERY)
    if last_order_epoch is None:
        return False
    paused_at = from_epoch(last_order_epoch)
    hosts = [old_host, cluster["Endpoint"], cluster["ReaderEndpoint"]]
    hosts += [
        item["Endpoint"]["Address"] for item in region.instances(NEW_CLUSTER).values() if "Endpoint" in item
    ]
    times = [connection.at for host in hosts for connection in region.connections(host)]
    # A restart of the region empties the log.
    is_logged = any(at < paused_at for at in times)
    if not is_logged or any(paused_at <= at <= promoted_at for at in times):
        return False
    return not any(paused_at <= at <= promoted_at for at in region.cloudwatch_requests())
