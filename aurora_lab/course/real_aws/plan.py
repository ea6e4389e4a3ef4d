"""The resources that a lesson's optional cells create on AWS and their hourly cost, shown before any is created.

A cell declares its plan in its first line, where `aurora-lab aws plan` also reads it:

    %%real_aws 02 | 1 RDS Multi-AZ db.t4g.medium 20 GB | 2 Aurora db.t4g.medium

Prices come from the price book, and their dates from the fact table (section 8). A trailing `| or express` means that
the cells also work with an express-configuration cluster, if the account allows no other.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from aurora_lab.course.facts import Fact, load_facts
from aurora_lab.course.real_aws.costs import format_rates
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.session import PRICE_REGION
from aurora_lab.emulator.client.metering import SERVERLESS_CLASS
from aurora_lab.models.billing import HOURS_PER_MONTH
from aurora_lab.models.price_book import Price, price_book

MAGIC = "%%real_aws"
DEFAULT_BUDGET_DOLLARS = 3.0
"""The most that a lesson may cost in its planned hours."""
DEFAULT_EXPIRY_HOURS = 2.0
"""How long a lesson is planned to take. After it, its resources are listed as overdue, but nothing deletes them."""
OR_EXPRESS = "or express"
PLAN_EXAMPLE = "`NN | 2 Aurora db.t4g.medium | 1 RDS Multi-AZ db.t4g.medium 20 GB`"
RDS_STORAGE_PRICE: Final = price_book().get("rds.gp3")
"""Dollars per GB-month of gp3, Single-AZ. Multi-AZ is twice that (FACTS 8.23)."""
ACU_PRICE: Final = price_book().get("acu.standard")
"""Dollars per hour of an Aurora capacity unit, Standard."""
FREE_PLAN_MAX_ACUS = 4
"""A cluster's maximum capacity on AWS's free plan (FACTS 8.44)."""
USAGE_PRICE_FACTS = ("8.1", "8.4")
"""The prices of Aurora's storage and I/O, which a plan can't predict."""
MIN_BILLING_FACT = "8.34"
"""The minimum time that an instance is billed for."""

_ITEM_PATTERN = re.compile(r"(\d+) (Aurora|RDS(?: Multi-AZ)?) (db\.\S+)(?: (\d+) GB)?")


def _hourly_prices(family: str) -> Mapping[str, Price]:
    return {
        item.removeprefix(f"{family}."): price
        for item, price in price_book().prices.items()
        if item.startswith(f"{family}.db.")
    }


AURORA_PRICES: Final = _hourly_prices("instance")
"""The hourly price of each instance class (Aurora Standard, us-east-1)."""
RDS_PRICES: Final = _hourly_prices("rds")
"""The same for RDS for PostgreSQL, Single-AZ. Multi-AZ is twice that (FACTS 4.17, 8.22)."""


@dataclass(frozen=True, slots=True)
class PlanItem:
    """A number of identical instances."""

    count: int
    product: str
    """`Aurora`, `RDS` or `RDS Multi-AZ`."""
    instance_class: str
    gigabytes: int = 0
    """The provisioned storage per instance. Only RDS has it."""

    @property
    def _unit_price(self) -> Price:
        """The hourly price of one instance, or of one ACU."""
        if self.instance_class == SERVERLESS_CLASS:
            return ACU_PRICE
        return (AURORA_PRICES if self.product == "Aurora" else RDS_PRICES)[self.instance_class]

    @property
    def hourly_cost(self) -> float:
        hourly = float(self._unit_price.price)
        if self.instance_class == SERVERLESS_CLASS:
            return self.count * FREE_PLAN_MAX_ACUS * hourly
        if self.product == "Aurora":
            return self.count * hourly
        machines = self.count * (2 if self.product == "RDS Multi-AZ" else 1)
        return machines * (hourly + self.gigabytes * float(RDS_STORAGE_PRICE.price) / HOURS_PER_MONTH)

    @property
    def fact_numbers(self) -> list[str]:
        """The numbers of the facts that the price comes from."""
        if self.gigabytes and self.product != "Aurora":
            return [self._unit_price.fact, RDS_STORAGE_PRICE.fact]
        return [self._unit_price.fact]

    def __str__(self) -> str:
        if self.instance_class == SERVERLESS_CLASS:
            return f"{self.count} x Aurora serverless with express configuration, up to {FREE_PLAN_MAX_ACUS} ACUs"
        storage = f" with {self.gigabytes} GB" if self.gigabytes else ""
        return f"{self.count} x {self.product} {self.instance_class}{storage}"


EXPRESS_ITEM: Final = PlanItem(1, "Aurora", SERVERLESS_CLASS)
"""The cluster and writer that one call with express configuration creates on the free plan."""


@dataclass(frozen=True, slots=True)
class LessonPlan:
    """The resources that a lesson creates on AWS."""

    lesson: str
    items: tuple[PlanItem, ...]
    allows_express: bool = False
    """Whether the cells also work with an express-configuration cluster."""

    @property
    def hourly_cost(self) -> float:
        """Dollars per hour in PRICE_REGION, without usage-based charges."""
        return sum(item.hourly_cost for item in self.items)

    @property
    def price_summary(self) -> str:
        """The price in one line, with its Region and dates."""
        dates = sorted({load_facts().get(number).date for item in self.items for number in item.fact_numbers})
        return f"about {format_rates(self.hourly_cost)} ({PRICE_REGION}, prices of {' and '.join(dates)})"

    def price_facts(self) -> list[Fact]:
        """Return the facts that the prices come from."""
        numbers = [number for item in self.items for number in item.fact_numbers]
        return [
            load_facts().get(number)
            for number in dict.fromkeys([*numbers, *USAGE_PRICE_FACTS, MIN_BILLING_FACT])
        ]

    def format_lines(self, region: str | None, hours: float, teardown: str) -> list[str]:
        """Return lines that list the resources and their prices. `teardown` is the command that deletes them."""
        region = region or "your profile's Region"
        lines = [f"Lesson {self.lesson} creates these resources in {region}:"]
        for item in self.items:
            dates = "; ".join(f"[{number}], {load_facts().get(number).date}" for number in item.fact_numbers)
            lines.append(f"  {item}: ${item.hourly_cost:.3f} an hour (price of {PRICE_REGION}: {dates})")
        lines.append(
            f"In total {format_rates(self.hourly_cost)}, until you delete it with `{teardown}`. AWS deletes nothing "
            f"by itself. The planned {hours:g} h cost ${self.hourly_cost * hours:.2f}. "
            "An instance is billed for at least 10 minutes [8.34]; Aurora's storage and I/O are billed by use "
            "[8.1] [8.4]."
        )
        if EXPRESS_ITEM in self.items:
            lines.append("AWS's free plan pays for it from your credits [8.46].")
        if region != PRICE_REGION:
            lines.append(
                f"The lessons only have prices for {PRICE_REGION}; prices in {region} may be higher [8.25]."
            )
        return lines

    def require_within_budget(self, hours: float, budget: float) -> None:
        """Raise RealAwsError if the plan costs more than `budget` dollars in `hours`."""
        if not hours > 0:
            raise RealAwsError(f"The planned time must be above 0 hours, but is {hours:g} h.")
        if not (cost := self.hourly_cost * hours) <= budget:  # a NaN budget allows nothing
            raise RealAwsError(
                f"Lesson {self.lesson} would cost ${cost:.2f} in {hours:g} h, more than the budget of "
                f"${budget:.2f}, so nothing was created: raise the budget, or choose fewer hours."
            )


def parse_plan(line: str) -> LessonPlan:
    """Parse a cell's first line, without the magic's name. Raise RealAwsError if it is invalid."""
    lesson, *items = (field_text.strip() for field_text in line.split("|"))
    if allows_express := items[-1:] == [OR_EXPRESS]:
        items.pop()
    if not re.fullmatch(r"\d\d", lesson) or not items:
        raise RealAwsError(f"{line.strip()!r} is not a valid plan: write it as {PLAN_EXAMPLE}.")
    return LessonPlan(lesson, tuple(map(_parse_item, items)), allows_express)


def read_notebook_plan(notebook: Path) -> LessonPlan | None:
    """Return the combined plan of a notebook's optional cells, or None if it has none. Raise RealAwsError."""
    try:
        cells = json.loads(notebook.read_text(encoding="utf-8"))["cells"]
        lines = [line for cell in cells if (line := magic_arguments("".join(cell["source"])))]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise RealAwsError(f"{notebook} cannot be read: {error}.") from error
    plans = [parse_plan(line) for line in lines]
    if not plans:
        return None
    items = tuple(item for plan in plans for item in plan.items)
    return LessonPlan(plans[0].lesson, items, all(plan.allows_express for plan in plans))


def magic_arguments(source: str) -> str:
    """Return the text after `%%real_aws` in a cell's first line, or "" for other cells."""
    first_line = source.partition("\n")[0]
    return first_line.removeprefix(MAGIC).strip() if first_line.startswith(MAGIC) else ""


def _parse_item(text: str) -> PlanItem:
    match = _ITEM_PATTERN.fullmatch(text)
    if match is None:
        raise RealAwsError(f"{text!r} is not a valid plan item: write it as {PLAN_EXAMPLE}.")
    item = PlanItem(int(match[1]), match[2], match[3], int(match[4] or 0))
    prices = AURORA_PRICES if item.product == "Aurora" else RDS_PRICES
    if item.instance_class not in prices:
        raise RealAwsError(
            f"The lessons have no price for {item.product} {item.instance_class}, only for {', '.join(prices)}."
        )
    return item
