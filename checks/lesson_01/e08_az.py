from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available_writer, require_cluster
from .common import (
    CLUSTER,
    DELETED_EVENT,
    QUERY_WRITER_CODE,
    READER_ZONES,
    Order,
    completed_failovers,
    event_times,
    fetch_orders,
    psql_code,
    read_psql_number,
    require_all_orders,
)

ORDER_RANGE = (801, 1000)

_FIND_ZONES = (
    QUERY_WRITER_CODE + 'zones = {name: item["AvailabilityZone"] for name, item in instances().items()}\n'
)
_FIND_READERS = "others = [name for name in zones if name != who[0]]\n"
_FAIL_WRITER_AZ = 'gap = take_orders(801, 1000, fault=f"az {zones[who[0]]}")\n'
_RESTORE_WRITER_AZ = 'lab.fault("az", zones[who[0]], "undo")\n'
_RESET_CLUSTER = """
for name in zones:
    if name not in instances():
        add(name, zones[name])
for name in zones:
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
take_orders(1001, 1001)
""" + psql_code("delete from orders where id > 800")


@exercise(
    "01.8",
    "Prove it",
    hints=[
        "She wants two things: the shop keeps selling, and it's cheap. What's the least you need so that "
        "something can take over?",
        "Remove one of the two readers. It doesn't matter which, because they're in different AZs. Then check "
        "`lab.map()` to see which AZ the writer is in.",
        "Almost the whole answer, if bakery-4 is a reader and the writer is in us-west-2c:\n"
        'remove("bakery-4")\n'
        'gap = take_orders(801, 1000, fault="az ...")\n'
        'lab.fault("az", ..., "undo")',
    ],
    wrong={
        "one-too-many": Wrong(
            _FIND_ZONES + _FAIL_WRITER_AZ + _RESTORE_WRITER_AZ,
            "The shop kept selling, but she's paying for three instances. Would one reader be enough to take "
            "over? Bring the AZ back, run `delete from orders where id > 800`, remove one reader, and try again.",
            _RESET_CLUSTER,
        ),
        "too-cheap": Wrong(
            _FIND_ZONES
            + _FIND_READERS
            + "remove(others[0])\nremove(others[1])\n"
            + _FAIL_WRITER_AZ.replace(")\n", ", patience=3)\n")
            + _RESTORE_WRITER_AZ,
            "Your only instance went down with its AZ. Nothing was left to take over, and Aurora doesn't start a "
            "new instance elsewhere [4.12]. Add a reader in another AZ, and try again.",
            _RESET_CLUSTER,
        ),
        "the-readers-az": Wrong(
            _FIND_ZONES
            + _FIND_READERS
            + "remove(others[0])\n"
            + 'gap = take_orders(801, 1000, fault=f"az {zones[others[1]]}")\n'
            + 'lab.fault("az", zones[others[1]], "undo")\n',
            "It's no surprise that the shop keeps selling without its reader. Delete these orders (`delete from "
            "orders where id > 800`), and make the other AZ fail.",
            _RESET_CLUSTER,
        ),
        "nobodys-az": Wrong(
            _FIND_ZONES
            + _FIND_READERS
            + "remove(others[0])\n"
            + 'gap = take_orders(801, 1000, fault=f"az {zones[others[0]]}")\n'
            + 'lab.fault("az", zones[others[0]], "undo")\n',
            (
                "None of her instances was in that AZ, so nothing had to take over. Delete these orders (`delete "
                "from orders where id > 800`), and make the writer's own AZ fail."
            ),
            _RESET_CLUSTER,
        ),
        "still-out": Wrong(
            _FIND_ZONES + _FIND_READERS + "remove(others[0])\n" + _FAIL_WRITER_AZ,
            (
                "The shop is running on one instance, and no reader could take over if it failed. Bring the AZ back: "
                '`lab.fault("az", "us-west-2a", "undo")`, with the name of the AZ that failed.'
            ),
            _RESTORE_WRITER_AZ + _RESET_CLUSTER,
        ),
    },
    variables=("gap",),
    prediction=Prediction(
        "abc",
        "b",
        "Without a reader, Aurora recreates the instance in the same AZ. If that AZ is out, nothing happens until you "
        "act [4.12]. One reader in another AZ is enough [4.16].",
        tempting="**a**. Many cloud services do restart somewhere else on their own.",
        ask="What would you rather pay for: a reader in another AZ, or someone who wakes up at night?",
    ),
)
def check_az_outage(region: RegionView, evidence: Evidence) -> Passed:
    """Check that two instances are left, in two AZs, and that one took over when the writer's AZ failed."""
    cluster = require_cluster(region, CLUSTER)
    instances = region.instances(CLUSTER)
    zones = {name: instance["AvailabilityZone"] for name, instance in instances.items()}
    seen = ", ".join(f"{name} in {zone}" for name, zone in sorted(zones.items()))
    if len(instances) > 2:
        raise Mistake("one-too-many", f"Instances she pays for: {seen}.", "As few as possible.")
    if len(instances) < 2:
        raise Mistake(
            "too-cheap",
            f"Instances: {seen or 'none'}.",
            "The fewest that keep the shop selling when an AZ fails.",
        )
    if len(set(zones.values())) < 2:
        raise Mistake("in-one-az", f"{seen}.", "Instances in different AZs.")
    writer = require_available_writer(region, cluster)
    deletion_times = [
        at for name in ("bakery-2", *READER_ZONES) for at in event_times(region, name, DELETED_EVENT)
    ]
    since = max(deletion_times, default=cluster["ClusterCreateTime"])
    zone, failed_at, restored_at = _last_outage(region, since)
    orders = require_all_orders(fetch_orders(region, writer, *ORDER_RANGE), *ORDER_RANGE)
    outage_orders = {
        number: order for number, order in orders.items() if failed_at <= order.taken_at <= restored_at
    }
    if not completed_failovers(region, failed_at) and zone not in zones.values():
        raise Mistake(
            "nobodys-az",
            f"{zone} failed, but no instance is in that AZ. {writer}, the writer, is in {zones[writer]}.",
            "The writer's AZ fails.",
        )
    if not completed_failovers(region, failed_at):
        raise Mistake(
            "the-readers-az", f"{zone} failed, and {writer} kept writing.", "The writer's AZ fails."
        )
    if not _orders_taken_by(outage_orders, writer):
        raise Mistake(
            "nobody-sold", f"No order was taken while {zone} was out.", "Orders while the AZ is out."
        )
    return Passed(
        f"{seen}. {zone} failed, {writer} took over, and stored {len(_orders_taken_by(outage_orders, writer))} "
        f"orders before {zone} was back. One customer waited {read_psql_number(evidence, 'gap'):g} s."
    )


def _last_outage(region: RegionView, since: datetime) -> tuple[str, datetime, datetime]:
    """Return (AZ, start, end) of the latest AZ outage. Raise Mistake if there was none, or if it hasn't ended."""
    events = [
        (event["Date"], event["Message"])
        for event in region.events(CLUSTER)
        if event["Message"].startswith("AZ ") and event["Date"] >= since
    ]
    outages = [(at, message.split()[1]) for at, message in events if " is out" in message]
    if not outages:
        raise Mistake(
            "not-tried",
            "No AZ has failed since you last removed an instance.",
            "An AZ that fails while orders are coming in.",
        )
    failed_at, zone = outages[-1]
    recovery_times = [at for at, message in events if message == f"AZ {zone} is back." and at >= failed_at]
    if not recovery_times:
        raise Mistake("still-out", f"{zone} is still out.", f"{zone} is back.")
    return zone, failed_at, recovery_times[-1]


def _orders_taken_by(orders: dict[int, Order], writer: str) -> dict[int, Order]:
    return {number: order for number, order in orders.items() if order.taken_by == writer}
