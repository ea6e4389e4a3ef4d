from datetime import datetime

from aurora_lab.common.wording import join_names
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import (
    format_names,
    parse_string,
    read_dict,
    read_number,
    require_available_writer,
    require_cluster,
    zone_recovery_times,
)
from .common import AURORA_FAILOVER_COMPLETED, CLUSTER, az_outages, event_times, require_order_times

DELETED_EVENT = "DB instance deleted."
ORDER_RANGE = (601, 800)
INSTANCE_COUNT = 2
MIN_REPORTS = 10
FAILOVER = "no-failover"
READS = "no-second-server"
"""Each requirement's value is the name of the mistake for a setup that doesn't meet it."""
REQUIREMENTS = {"clinic": {FAILOVER}, "newspaper": {READS}, "bakery": {FAILOVER, READS}}
SETUPS: dict[str, tuple[int, set[str]]] = {
    "rds": (164, set()),
    "aurora": (190, set()),
    "rds+standby": (328, {FAILOVER}),
    "rds+replica": (328, {READS}),
    "aurora+reader": (380, {FAILOVER, READS}),
    "rds+standby+replica": (493, {FAILOVER, READS}),
}
"""The dollars per month (FACTS 8.16, 8.22), and the requirements that a setup meets."""


def _choose_code(*setups: str) -> str:
    return f"setups = {dict(zip(REQUIREMENTS, setups, strict=True))}\n"


@exercise(
    "02.6",
    "Advise three customers",
    hints=[
        "Ask two questions for each customer: must a server take over automatically? Must a second one serve reads?",
        "A standby does the first job, a read replica the second, and an Aurora reader both.",
        'Almost the whole answer:\nsetups = {"clinic": "rds+standby", "newspaper": "rds+...", "bakery": "..."}',
    ],
    wrong={
        "no-failover": Wrong(
            _choose_code("rds+replica", "rds+replica", "aurora+reader"),
            "Only an RDS standby or an Aurora reader takes over automatically, with every commit [4.1] [4.7].",
        ),
        "no-second-server": Wrong(
            _choose_code("rds+standby", "rds+standby", "aurora+reader"),
            "Only an RDS read replica or an Aurora reader is a second server for reads. A standby serves none [4.1].",
        ),
        "too-expensive": Wrong(
            _choose_code("aurora+reader", "aurora+reader", "aurora+reader"),
            "That setup works, but a cheaper one meets this customer's requirements, too.",
        ),
    },
    variables=("setups", "reports", "gap"),
    prediction=Prediction(
        "abc",
        "c",
        "A standby serves no reads [4.1], and someone has to promote a replica. An Aurora reader does both jobs "
        "[4.7].",
        tempting="**b**. A replica serves reads, and you can promote it. The catch is that someone has to do it.",
        ask="Which of the three does your most important database have today?",
    ),
)
def check_two_instance_cluster(region: RegionView, evidence: Evidence) -> Passed:
    """Check the setups, and that Aurora's only reader served the reports and then took over.

    The takeover must follow an outage of the writer's AZ.
    """
    choices = _verify_setups(evidence)
    cluster = require_cluster(region, CLUSTER)
    instances = region.instances(CLUSTER)
    if len(instances) != INSTANCE_COUNT:
        mistake_name = "one-too-many" if len(instances) > INSTANCE_COUNT else "one-too-few"
        raise Mistake(
            mistake_name,
            f"The cluster has {format_names(instances)}.",
            "Two instances.",
            "The owner pays for two servers: the writer and one reader.",
        )
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    order_times = require_order_times(region, writer, *ORDER_RANGE)
    since = min(order_times.values())
    until = max(order_times.values())
    deletion_times = [
        at
        for name in ("aurora-1", "aurora-2", "aurora-3")
        for at in event_times(region, name, DELETED_EVENT, _unix_epoch())
    ]
    outages = [(failed_at, zone) for failed_at, zone in az_outages(region) if failed_at >= since]
    failover_times = event_times(region, CLUSTER, AURORA_FAILOVER_COMPLETED, since, "db-cluster")
    if not outages:
        raise Mistake(
            "no-outage",
            "No AZ has failed since the first order.",
            "The writer's AZ fails halfway through.",
            "`lab.take_orders` needs the writer's AZ in its `fault`. Read what its cell prints.",
        )
    if not failover_times:
        seen = f"{outages[-1][1]} failed, and {writer} kept writing."
        is_zone_empty = outages[-1][1] not in {item["AvailabilityZone"] for item in instances.values()}
        raise Mistake(
            "nobodys-az" if is_zone_empty else "the-writer-stayed",
            seen,
            "The writer's AZ fails halfway through.",
            "Only an outage of the writer's own AZ tests a failover.",
        )
    failed_at, zone = outages[-1]
    if failed_at > until:
        raise Mistake(
            "after-closing-time",
            f"{zone} failed after the last order.",
            "The AZ fails halfway through.",
            "Use the `fault` argument of `lab.take_orders`.",
        )
    if not zone_recovery_times(region.events(CLUSTER), zone, failed_at):
        raise Mistake(
            "still-out",
            f"{zone} is still down.",
            f"{zone} is back.",
            f'End the outage with `lab.fault("az", "{zone}", "undo")`.',
        )
    reports = [
        item.instance
        for item in region.connections(cluster["ReaderEndpoint"])
        if max(deletion_times, default=_unix_epoch()) <= item.at <= failed_at
    ]
    need(evidence, "reports")
    if len(reports) < MIN_REPORTS:
        raise Mistake(
            "skipped-reports",
            f"With two instances left, {len(reports)} reports came through the reader endpoint "
            f"before {zone} failed.",
            f"At least {MIN_REPORTS}.",
            "The reader has to serve the reports too. Call `count_roles(reader_endpoint)` before the orders.",
        )
    return Passed(
        f"{choices}In the test, Aurora's reader served {len(reports)} reports. Then {zone} failed, "
        f"{writer} took over, and none of the {len(order_times)} orders is missing. "
        f"The downtime was {read_number(evidence, 'gap'):g} s."
    )


def _verify_setups(evidence: Evidence) -> str:
    """Return a sentence about the setups, if each is the cheapest that meets its customer's requirements."""
    setups = read_dict(evidence, "setups", *REQUIREMENTS)
    choices = []
    for customer, required in REQUIREMENTS.items():
        name = "".join(parse_string(setups[customer], f'setups["{customer}"]').lower().split())
        expected = f"The cheapest setup that meets the {customer}'s requirements."
        if name not in SETUPS:
            raise Mistake(
                "no-setup",
                f"For the {customer}, `setups` has {name[:40]!r}.",
                expected,
                f"Choose one of {', '.join(SETUPS)}.",
            )
        dollars, met = SETUPS[name]
        seen = f"For the {customer}, you chose `{name}`, for ${dollars} a month."
        if missed := required - met:
            raise Mistake(min(missed), seen, expected)
        if any(price < dollars and required <= other for price, other in SETUPS.values()):
            raise Mistake("too-expensive", seen, expected)
        choices.append(f"`{name}` for the {customer}")
    return f"You chose {join_names(choices)}. "


def _unix_epoch() -> datetime:
    return datetime.fromtimestamp(0).astimezone()
