from dataclasses import replace

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView
from aurora_lab.models.billing import bill
from aurora_lab.models.break_even import compute_break_even
from aurora_lab.models.curves import ZERO_CURVE, Curve
from aurora_lab.models.plan import read_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import PriceBookError, price_book
from aurora_lab.models.usage import ClusterUsage

from ..looks import number
from .looks import MONTH, cluster, dollars, near

GIB = {
    "t3.medium": 4,
    "t4g.medium": 4,
    "t4g.large": 8,
    "large": 16,
    "xlarge": 32,
    "2xlarge": 64,
    "4xlarge": 128,
}
"""The memory of each class in the price book."""
NEEDED_GIB = 16
DAY, NIGHT = range(8, 18), (*range(8), *range(18, 24))

_REST = """
better_storage, better_instances = 248.62, 416.6
"""
_PAIR = 'instances = [ { class = "db.r6g.large", count = 2 } ]'
_FOLLOWS = "serverless = [ { count = 2, capacity = [[0, 1], [8, 8], [18, 1]], repeat_hours = 24 } ]"


def _plan(
    storage: str = "aurora-iopt1", instances: str = _PAIR, snapshots: int = 12, rest: str = _REST
) -> str:
    return f'''
plan = """
name = "parcels"
hours = 730

[cluster]
storage_type = "{storage}"
storage_gb = 300
page_reads = 1_500_000_000
log_writes = 500_000_000
backup_retention_days = 7
backup_gb = 300
snapshots = [ {{ gb = 300, count = {snapshots} }} ]
{instances}
"""
{rest}'''


@exercise(
    "09.10",
    "Choose, and say how much it saves",
    needs=(),
    points=2,
    hints=[
        "There are four combinations. Price them all, and compare the totals.",
        "`total(text)` prices a plan. If you keep one part in a variable, the other plan is just one `replace` away: "
        "`plan.replace(PAIR, FOLLOWS)`.",
        "Nearly all of it:\n"
        'storage_type = "aurora-iopt1"\n'
        "storage_gb = 300\n"
        "page_reads = 1_500_000_000\n"
        "log_writes = ...\n"
        "backup_retention_days = 7\n"
        "backup_gb = 300\n"
        "snapshots = [ { gb = 300, count = ... } ]\n"
        'instances = [ { class = "db.r6g.large", count = ... } ]\n'
        "Then the same with one thing changed, for each of the two differences.",
    ],
    wrong={
        "standard-storage": Wrong(
            _plan(storage="aurora"),
            "Two billion I/Os cost $400 on Standard (2026-07). Price the same plan with `aurora-iopt1`.",
        ),
        "serverless": Wrong(
            _plan(instances=_FOLLOWS),
            "Even if it follows the day, serverless costs more here: ACUs are expensive, and this day averages 49% of "
            "the 8. Price the provisioned pair.",
        ),
        "one-instance": Wrong(
            _plan(instances='instances = [ { class = "db.r6g.large" } ]'),
            "You need two instances, each with at least 16 GiB during the day. With one, there's nobody to take over "
            "when the writer is lost. With two smaller ones, there isn't enough memory.",
        ),
        "left-out": Wrong(
            _plan(snapshots=1),
            "Plans can only be compared if they do the same job. Go through the list of requirements, line by line.",
        ),
        "a-total": Wrong(
            _plan(rest="better_storage, better_instances = 885.20, 1053.18\n"),
            "That's what the other plan costs. The question was how much more that is than yours, so subtract.",
        ),
    },
    variables=("plan", "better_storage", "better_instances"),
)
def check_plan(_region: RegionView, evidence: Evidence) -> Passed:
    """The plan does what was asked for, nothing does it for less, and both differences are right."""
    text = need(evidence, "plan")
    try:
        if not isinstance(text, str):
            raise PlanError(f"`plan` holds {str(text)[:100]}, but it has to be text, in TOML.")
        usage = read_plan(text, "`plan`").cluster
        if usage is None:
            raise PlanError("`plan` has no [cluster].")
        cost = bill(price_book(), usage, 0, MONTH).total
    except (PlanError, PriceBookError) as error:
        raise Mistake(
            "no-plan", str(error), "A plan that can be priced.", "Fix what that message complains about."
        ) from error
    _does_it(usage)
    best = compute_break_even(price_book(), _wanted(), 0, MONTH).io_optimized.total
    seen = f"The plan costs {dollars(float(cost))} a month."
    if float(cost - best) > 1:
        expected = "The cheapest of the four combinations that do the job."
        if usage.serverless:
            raise Mistake("serverless", seen, expected)
        if not usage.io_optimized.at(0):
            raise Mistake("standard-storage", seen, expected)
        raise Mistake(
            "dearer", seen, expected, "Is there more in it than two `db.r6g.large` and what's on the list?"
        )
    standard = bill(price_book(), replace(usage, io_optimized=ZERO_CURVE), 0, MONTH).total
    followed = bill(
        price_book(), replace(_wanted(serverless=True), io_optimized=Curve.constant(1)), 0, MONTH
    ).total
    for name, other in (("better_storage", standard), ("better_instances", followed)):
        told, right = number(evidence, name), float(other - cost)
        if near(told, float(other)):
            raise Mistake("a-total", f"`{name}` is {dollars(told)}.", "The difference between two totals.")
        if not near(told, right, 0.03):
            raise Mistake(
                "other-difference",
                f"`{name}` is {dollars(told)}.",
                "The other plan's total, minus yours.",
                "Change just this one thing in your plan, and subtract.",
            )
    return Passed(
        f"{seen} Standard: {dollars(float(standard - cost))} more. Serverless: {dollars(float(followed - cost))} more."
    )


def _wanted(serverless: bool = False) -> ClusterUsage:
    """What was asked for, with either kind of instances."""
    return cluster(
        f"storage_gb = 300\npage_reads = 1_500_000_000\nlog_writes = 500_000_000\nbackup_retention_days = 7\n"
        f"backup_gb = 300\nsnapshots = [ {{ gb = 300, count = 12 }} ]\n{_FOLLOWS if serverless else _PAIR}"
    )


def _does_it(usage: ClusterUsage) -> None:
    """Raises Mistake where something that was asked for is not in the plan."""
    wanted = _wanted()
    parts = {
        "storage_gb": (usage.volume, wanted.volume),
        "page_reads": (usage.reads, wanted.reads),
        "log_writes": (usage.writes, wanted.writes),
        "backup_gb": (usage.backups, wanted.backups),
        "snapshots": (usage.snapshots, wanted.snapshots),
    }
    missing = [
        name for name, (found, asked) in parts.items() if found is None or asked is None or found != asked
    ]
    if usage.retention_days != wanted.retention_days:
        missing.append(f"backup_retention_days (asked: {wanted.retention_days})")
    if missing:
        raise Mistake(
            "left-out",
            f"Not as requested: {', '.join(missing)}.",
            "Everything the parcel service needs.",
        )
    always = [item for item in usage.instances if item.spans[0].end in (None, MONTH)]
    if len(always) < len(usage.instances):
        raise Mistake(
            "not-all-month",
            f"{len(usage.instances) - len(always)} instances are only there for part of the month.",
            f"The same two all the time, {MONTH} hours: you're choosing between two pairs.",
            "Leave `hours` out of `instances`.",
        )
    large = [item for item in always if _gib(item.spans[0].size) >= NEEDED_GIB]
    follow = [
        item
        for item in usage.serverless
        if item.capacity is not None
        and all(item.capacity.at(hour) >= NEEDED_GIB / 2 for hour in DAY)
        and all(item.capacity.at(hour) >= 1 for hour in NIGHT)
    ]
    if len(large) + len(follow) < 2:
        raise Mistake(
            "one-instance",
            f"Instances with at least 16 GiB during the day: {len(large) + len(follow)}.",
            "A writer and a reader, each with 16 GiB. With only one, nobody could take over.",
        )


def _gib(size: str) -> int:
    """The memory of an instance class."""
    kind = size.removeprefix("db.")
    return GIB.get(kind, GIB.get(kind.partition(".")[2], 0))
