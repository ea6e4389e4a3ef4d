import re
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from fractions import Fraction
from itertools import pairwise
from typing import Any

from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.controlplane.metadata.instance_classes import SERVERLESS_CLASS, vcpus_and_memory
from aurora_lab.models.billing import bill
from aurora_lab.models.curves import Curve
from aurora_lab.models.plan import read_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import PriceBookError, price_book
from aurora_lab.models.usage import ClusterUsage

from ..looks import cluster_of, moment, rows_of, writer_of

BIKES = "bikes"
MONTH = 730
"""Hours."""
GIB = 1 << 30
RUSH_GIB, QUIET_GIB = 8, 2
RUSH = (7, 8, 16, 17, 18)
"""The hours of the day when the bikes need their memory."""
ACU_GIB = 2
"""FACTS 5.1."""
REPORTS, READS, STORAGE_GB = 105_000_000, 100_000_000, 1000
DAYS, BUDGET = 7, 500
FIRST_DAY, LAST_DAY = 0, 29
ROUNDED = Fraction(98, 100)
"""An average may be rounded: 1.6 for 1.625."""
NEVER = (sys.maxsize, datetime.max.replace(tzinfo=UTC))
"""The next ride's first number, and when it begins."""
CANDIDATES = ("rds", "rds-mysql", "aurora", "aurora-mysql", "global", "global-mysql", "dsql")
"""As the lesson has them, the plainest first."""
OUT = re.compile(r"AZ (\S+) is out")


def the_plan(evidence: Evidence) -> tuple[ClusterUsage, Fraction]:
    """The notebook's plan, and its dollars a month. Raises Mistake `no-plan`."""
    text = need(evidence, "plan")
    try:
        if not isinstance(text, str):
            raise PlanError(f"`plan` holds {str(text)[:100]}, but it has to be text, in TOML.")
        usage = read_plan(text, "`plan`").cluster
        if usage is None:
            raise PlanError("`plan` has no [cluster].")
        return usage, bill(price_book(), usage, 0, MONTH).total
    except (PlanError, PriceBookError) as error:
        raise Mistake(
            "no-plan", str(error), "A plan that can be priced.", "Fix what that message complains about."
        ) from error


def provisioned_fits(size: str) -> bool:
    """Whether an instance class has the memory that the rush needs."""
    found = vcpus_and_memory(size)
    return found is not None and found[1] >= RUSH_GIB * GIB


def planned(usage: ClusterUsage) -> tuple[Counter[str], int]:
    """The instances of a plan by class, and how many of them have enough memory all month."""
    always = [item for item in usage.instances if item.spans[0].end in (None, MONTH)]
    fit = sum(provisioned_fits(item.spans[0].size) for item in always)
    fit += sum(
        enough(item.capacity, FIRST_DAY) and enough(item.capacity, LAST_DAY) for item in usage.serverless
    )
    sizes = Counter(item.spans[0].size for item in usage.instances)
    return sizes + Counter({SERVERLESS_CLASS: len(usage.serverless)}), fit


def enough(capacity: Curve | None, day: int) -> bool:
    """Whether a capacity has the memory of each hour of a day; one figure for all of it is taken as its average."""
    if capacity is None:
        return False
    if len(set(steps(capacity, day).values())) == 1:
        return capacity.at(24 * day) >= sum(map(needed, range(24))) / 24 * ROUNDED
    return not too_low(capacity, day)


def needed(hour: Fraction | int) -> Fraction:
    """The brief's ACUs at a time of day."""
    return Fraction(RUSH_GIB if int(hour) in RUSH else QUIET_GIB, ACU_GIB)


def steps(capacity: Curve, day: int) -> dict[Fraction, Fraction]:
    """A day's ACUs by the time of day: at each full hour, and wherever they change in between."""
    changes = (at % 24 for at, _ in capacity.points if at // 24 == day)
    return {hour: capacity.at(24 * day + hour) for hour in sorted({*map(Fraction, range(24)), *changes})}


def too_low(capacity: Curve, day: int) -> list[tuple[Fraction, Fraction]]:
    """The times of a day at which a capacity is less than the brief asks for, and its ACUs then."""
    return [(hour, acus) for hour, acus in steps(capacity, day).items() if acus < needed(hour)]


def counted(sizes: Counter[str]) -> str:
    """Instances as a sentence has them."""
    return ", ".join(f"{count} × {size}" for size, count in sorted(sizes.items())) or "no instance"


@dataclass(frozen=True, slots=True)
class Report:
    """One report of a bike, as the table has it."""

    number: int
    bike: int
    at: datetime
    taken_by: str


@dataclass(frozen=True, slots=True)
class Ride:
    """A ride: its first number, when it began and when the next one did, its reports in the order of their numbers."""

    first: int
    began: datetime
    ended: datetime
    reports: tuple[Report, ...]

    @property
    def last(self) -> int:
        """The highest number that is there."""
        return self.reports[-1].number

    @property
    def missing(self) -> list[int]:
        """Numbers up to the highest that are not there."""
        there = {report.number for report in self.reports}
        return [number for number in range(self.first, self.last + 1) if number not in there]


def rows(region: RegionView, query: str, *values: Any) -> list[tuple[Any, ...]]:
    """Rows of a query on the writer of the bikes."""
    cluster = cluster_of(region, BIKES, "You build it in 13.4.")
    return rows_of(region, writer_of(cluster), BIKES, query, *values)


def rows_if_any(region: RegionView, query: str) -> list[tuple[Any, ...]]:
    """The same; none without the table: only a later cell makes it, or the notebook is of an earlier version."""
    try:
        return rows(region, query)
    except Mistake as error:
        if error.name != "no-table":
            raise
        return []


def the_ride(region: RegionView, wanted: Callable[[Ride], bool]) -> Ride:
    """The newest ride of this kind, as later exercises have rides of their own; else the newest.

    Raises Mistake `no-ride`, `no-reports`.
    """
    begun = rows(region, "select first, extract(epoch from at)::float8 from ride order by first")
    columns = "select number, bike, extract(epoch from at)::float8, taken_by"
    found = rows_if_any(region, f"{columns} from past") + rows(region, f"{columns} from report")
    reports = sorted(
        (Report(int(n), int(bike), moment(at), str(by)) for n, bike, at, by in found),
        key=lambda report: report.number,
    )
    rides = [
        Ride(first, began, ended, tuple(item for item in reports if first <= item.number < following))
        for (first, began), (following, ended) in pairwise(
            [*((int(first), moment(at)) for first, at in begun), NEVER]
        )
    ]
    if not rides:
        raise Mistake(
            "no-ride",
            "The bikes haven't been out yet.",
            "A ride.",
            "Run this section's cells, and the answer cell to its end.",
        )
    ride = next((ride for ride in reversed(rides) if wanted(ride)), rides[-1])
    if not ride.reports:
        raise Mistake(
            "no-reports",
            "The bikes were out, but not one report of that ride is in the table.",
            "Every report.",
            "What does `report(0)` do, on its own? Does it raise an error, or return without a commit? Or was "
            "the table emptied afterward?",
        )
    return ride


def some(numbers: list[int]) -> str:
    """How many reports, and the first few."""
    told = ", ".join(map(str, numbers[:4])) + (", …" if len(numbers) > 4 else "")
    return f"{len(numbers)} ({told})" if numbers else "none"


@dataclass(frozen=True, slots=True)
class Rule:
    """Who can fulfil a requirement."""

    able: frozenset[str]
    why: str
    """One sentence, with its rows of the fact table."""


def _rule(able: str, why: str) -> Rule:
    return Rule(frozenset(able.split()), why)


RULES = {
    "speaks MySQL": _rule(
        "rds-mysql aurora-mysql global-mysql", "The others speak PostgreSQL [1.20] [10.1]."
    ),
    "PostgreSQL extensions": _rule("rds aurora global", "MySQL can't use them, and DSQL has none [10.21]."),
    "10,000 rows a transaction": _rule(
        "rds rds-mysql aurora aurora-mysql global global-mysql",
        "A DSQL transaction can change at most 3,000 rows [10.11].",
    ),
    "standby answers reads": _rule(
        "aurora aurora-mysql global global-mysql dsql", "An RDS standby doesn't serve reads [4.1]."
    ),
    "writers in 2 Regions": _rule(
        "dsql", "A global database only writes in its primary Region [9.1]. DSQL writes in both [10.32]."
    ),
    "foreign keys": _rule(" ".join(CANDIDATES), "All of them have foreign keys [10.20]."),
    "sleeps by itself": _rule(
        "aurora aurora-mysql dsql",
        "Serverless v2 can pause with either engine [5.2] [5.14], but not in a global database [5.18]. For an idle "
        "DSQL cluster, you only pay for storage [10.34].",
    ),
    "rewind in place": _rule(
        "aurora-mysql", "Only Aurora MySQL has Backtrack [11.10], and not in a global database [9.14]."
    ),
    "outlives a Region": _rule(
        "global global-mysql dsql",
        "A global database has a copy in another Region, with either engine [12.10]. So does DSQL [10.32].",
    ),
}
"""Keyed by the requirement, in a customer's words."""


def listed(line: Any) -> set[str]:
    """The names on a line of the colleague's table, as the lesson's `choose` reads them: text, or a list."""
    return set(re.findall(r"[\w-]+", str(line)))


def typos_in(region: RegionView) -> list[tuple[datetime, int]]:
    """When each was made, and the number of the last report before it."""
    query = "select extract(epoch from at)::float8, last_report from diary order by at"
    return [(moment(at), int(last)) for at, last in rows_if_any(region, query) if last is not None]


def within(typos: list[tuple[datetime, int]], ride: Ride) -> list[tuple[datetime, int]]:
    return [typo for typo in typos if ride.began <= typo[0] < ride.ended]


def outages(region: RegionView, ride: Ride) -> list[str]:
    """The AZs that failed between the beginnings of a ride and the next."""
    events = [event for event in region.events(BIKES) if ride.began <= event["Date"] < ride.ended]
    told = [OUT.match(event["Message"]) for event in events]
    return [match[1] for match in told if match]
