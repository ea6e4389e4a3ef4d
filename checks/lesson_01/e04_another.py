from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_available_writer, require_cluster
from .common import (
    CLUSTER,
    DELETED_EVENT,
    FIRST_ORDER,
    LAST_ORDER,
    event_times,
    fetch_orders,
    require_all_orders,
)

CREATED_EVENT = "DB instance created."

_ADD_BAKERY_1 = 'add("bakery-1", "us-west-2a")\n'


@exercise(
    "01.4",
    "Another computer",
    leaves="""
import time

remove("bakery-1")
add("bakery-2", "us-west-2b")
while bakery.ask("select count(*) from aurora_lab_storage_nodes()") != [(6,)]:
    time.sleep(0.1)  # the next exercise counts them
""",
    hints=[
        "First remove the only instance, and only then add another one.",
        '`remove("bakery-1")` waits until it\'s gone. Look at `lab.map()` before you go on.',
        "Almost the whole answer:\n"
        'remove("bakery-1")\n'
        'add("bakery-2", "us-west-...")\n'
        '!psql -h "$WRITER" -c "select count(*) from orders"',
    ],
    wrong={
        "still-there": Wrong(
            'add("bakery-2", "us-west-2b")\n',
            "As long as bakery-1 is there, the new instance is just a reader, and nothing has been taken away. "
            "Remove both, and then add bakery-2.",
            'remove("bakery-2")\n',
        ),
        "never-empty": Wrong(
            'add("bakery-2", "us-west-2b")\nremove("bakery-1")\n',
            (
                "The volume was never without an instance. Take the last one away: remove bakery-2, look at the map, "
                "and add it again."
            ),
            _ADD_BAKERY_1 + 'remove("bakery-2")\n',
        ),
        "no-instance": Wrong(
            'remove("bakery-1")\n',
            "Take a moment to look at this: a cluster that holds 200 orders, and nothing that can read them. Now "
            "add bakery-2.",
            _ADD_BAKERY_1,
        ),
        "other-az": Wrong(
            'remove("bakery-1")\nadd("bakery-2", "us-west-2c")\n',
            "Any AZ would work, because the volume is in all three. But the readers in 01.5 use the other two, "
            "so remove bakery-2 and add it in us-west-2b.",
            'remove("bakery-2")\n' + _ADD_BAKERY_1,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The data is in the cluster volume, which belongs to the cluster, not to an instance [1.1].",
        tempting="**a**. With one server and one disk, that's how it ends.",
        ask="Where's the data, if it isn't on the computer that took the orders?",
        question="A cluster has 200 orders and a single instance. You delete that instance. Where are the "
        "orders now?",
    ),
)
def check_replacement_instance(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that bakery-2 is the writer and has the orders that bakery-1 took.

    bakery-2 must have been created after bakery-1 was deleted.
    """
    cluster = require_cluster(region, CLUSTER)
    instances = region.instances(CLUSTER)
    if "bakery-1" in instances:
        status = instances["bakery-1"]["DBInstanceStatus"]
        raise Mistake("still-there", f"`bakery-1` is still there ({status}).", "`bakery-2` alone.")
    deletion_times, creation_times = (
        event_times(region, "bakery-1", DELETED_EVENT),
        event_times(region, "bakery-2", CREATED_EVENT),
    )
    if not instances:
        raise Mistake(
            "no-instance",
            "The cluster has no instance. Its volume is there, but nothing can read it.",
            "`bakery-2`, in us-west-2b.",
        )
    if "bakery-2" not in instances:
        raise Mistake(
            "other-name", f"The instances: {format_names(instances)}.", "`bakery-2`, in us-west-2b."
        )
    zone = instances["bakery-2"]["AvailabilityZone"]
    if zone != "us-west-2b":
        raise Mistake("other-az", f"`bakery-2` is in {zone}.", "It is in us-west-2b.")
    writer = require_available_writer(region, cluster)
    if deletion_times and creation_times and creation_times[-1] < deletion_times[-1]:
        raise Mistake(
            "never-empty",
            "`bakery-2` was there before `bakery-1` was gone, so it took over.",
            "A cluster that had no instances at all for a moment.",
        )
    orders = require_all_orders(
        fetch_orders(region, writer, FIRST_ORDER, LAST_ORDER), FIRST_ORDER, LAST_ORDER
    )
    taken_by = sorted({order.taken_by for order in orders.values()})
    return Passed(
        f"{writer} in {zone} shows {len(orders)} orders. They were taken by {format_names(taken_by)}, which is gone."
    )
