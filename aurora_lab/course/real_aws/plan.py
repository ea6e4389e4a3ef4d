"""What the optional cells of a lesson make on AWS, and what that costs an hour, said before anything is made.

A cell says it in its first line, and `aurora-lab aws plan` reads it there:

    %%real_aws 02 | 1 RDS Multi-AZ db.t4g.medium 20 GB | 2 Aurora db.t4g.medium

Each price is one of the price book's; its date is that of its row in the fact table (section 8). A line that ends with
`| or express` is of cells that can do with a cluster of express configuration, where the account has no other.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

from aurora_lab.course.facts import Fact, facts
from aurora_lab.course.real_aws.session import REGION, RealAwsError
from aurora_lab.models.billing import MONTH_HOURS
from aurora_lab.models.price_book import PriceBookError, price_book

# The kinds of things that lessons make on AWS: how the RDS API describes and deletes each.

RETAINED: Final[Mapping[str, Any]] = {"Filters": [{"Name": "status", "Values": ["retained"]}]}
MANUAL: Final[Mapping[str, Any]] = {"SnapshotType": "manual"}
ALL: Final[Mapping[str, Any]] = {"SkipFinalSnapshot": True, "DeleteAutomatedBackups": True}


@dataclass(frozen=True, slots=True, eq=False)
class Kind:
    title: str
    describe: str
    key: str
    """The list in the answer."""
    name: str
    """The identifier, in the answer and in the call that deletes one."""
    arn: str
    delete: str
    options: Mapping[str, Any] = field(default_factory=dict)
    """More parameters of the call that deletes one."""
    asked: Mapping[str, Any] = field(default_factory=dict)
    """Parameters of the call that describes them."""
    protected: str = ""
    """The call that takes deletion protection off."""


KINDS: Final = (
    # In the order in which AWS lets them go: an endpoint and an instance before their cluster, what a cluster uses
    # after it. (A read replica may go before or after its source: the source then leaves it a database of its own.)
    Kind(
        "custom endpoint",
        "describe_db_cluster_endpoints",
        "DBClusterEndpoints",
        "DBClusterEndpointIdentifier",
        "DBClusterEndpointArn",
        "delete_db_cluster_endpoint",
    ),
    Kind(
        "DB instance",
        "describe_db_instances",
        "DBInstances",
        "DBInstanceIdentifier",
        "DBInstanceArn",
        "delete_db_instance",
        options=ALL,
        protected="modify_db_instance",
    ),
    Kind(
        "DB cluster",
        "describe_db_clusters",
        "DBClusters",
        "DBClusterIdentifier",
        "DBClusterArn",
        "delete_db_cluster",
        options=ALL,
        protected="modify_db_cluster",
    ),
    Kind(
        "global database",
        "describe_global_clusters",
        "GlobalClusters",
        "GlobalClusterIdentifier",
        "GlobalClusterArn",
        "delete_global_cluster",
        protected="modify_global_cluster",
    ),
    Kind(
        "cluster snapshot",
        "describe_db_cluster_snapshots",
        "DBClusterSnapshots",
        "DBClusterSnapshotIdentifier",
        "DBClusterSnapshotArn",
        "delete_db_cluster_snapshot",
        asked=MANUAL,
    ),
    Kind(
        "DB snapshot",
        "describe_db_snapshots",
        "DBSnapshots",
        "DBSnapshotIdentifier",
        "DBSnapshotArn",
        "delete_db_snapshot",
        asked=MANUAL,
    ),
    Kind(
        "retained cluster backup",
        "describe_db_cluster_automated_backups",
        "DBClusterAutomatedBackups",
        "DbClusterResourceId",
        "DBClusterAutomatedBackupsArn",
        "delete_db_cluster_automated_backup",
        asked=RETAINED,
    ),
    Kind(
        "retained backup",
        "describe_db_instance_automated_backups",
        "DBInstanceAutomatedBackups",
        "DbiResourceId",
        "DBInstanceAutomatedBackupsArn",
        "delete_db_instance_automated_backup",
        asked=RETAINED,
    ),
    Kind(
        "cluster parameter group",
        "describe_db_cluster_parameter_groups",
        "DBClusterParameterGroups",
        "DBClusterParameterGroupName",
        "DBClusterParameterGroupArn",
        "delete_db_cluster_parameter_group",
    ),
    Kind(
        "parameter group",
        "describe_db_parameter_groups",
        "DBParameterGroups",
        "DBParameterGroupName",
        "DBParameterGroupArn",
        "delete_db_parameter_group",
    ),
    Kind(
        "subnet group",
        "describe_db_subnet_groups",
        "DBSubnetGroups",
        "DBSubnetGroupName",
        "DBSubnetGroupArn",
        "delete_db_subnet_group",
    ),
)
ENDPOINT, INSTANCE, CLUSTER, GLOBAL, CLUSTER_SNAPSHOT, SNAPSHOT, CLUSTER_BACKUP, BACKUP = KINDS[:8]
GROUPS: Final = KINDS[8:]


# The prices of things on AWS, by the lessons' price book.

SERVERLESS = "db.serverless"


@dataclass(frozen=True, slots=True)
class Cost:
    hourly: float = 0.0
    """Dollars an hour; the most that it can be where that depends on use."""
    words: str = "free"
    known: bool = True

    def __str__(self) -> str:
        return self.words


def cost(kind: Kind, item: Mapping[str, Any], most_acus: float = 0.0) -> Cost:
    """The price of something that AWS has described; `most_acus` is the maximum of its cluster, if that's known."""
    if kind is INSTANCE:
        return _instance(item, most_acus)
    if kind is CLUSTER:
        return Cost(words="storage and I/O are billed by use")
    rates = {
        CLUSTER_SNAPSHOT: "backup",
        CLUSTER_BACKUP: "backup",
        SNAPSHOT: "rds.backup",
        BACKUP: "rds.backup",
    }
    if kind not in rates:
        return Cost()
    monthly = float(price_book().get(rates[kind]).price) * float(item.get("AllocatedStorage") or 0)
    return Cost(monthly / MONTH_HOURS, f"up to ${monthly:.2f} a month")


def together(costs: Iterable[Cost]) -> str:
    """The price of all of it, as the end of a sentence."""
    costs = list(costs)
    dollars = f"${sum(each.hourly for each in costs):.2f} an hour"
    if all(each.known for each in costs):
        return f"up to {dollars} (prices of {REGION})"
    return f"{dollars} (prices of {REGION}) and more: the lessons don't know every price"


def _instance(item: Mapping[str, Any], most_acus: float) -> Cost:
    size = str(item.get("DBInstanceClass", ""))
    aurora = str(item.get("Engine", "")).startswith("aurora")
    multi_az = bool(item.get("MultiAZ")) and not aurora
    running = item.get("DBInstanceStatus") != "stopped"
    book = price_book()
    try:
        if size == SERVERLESS and most_acus:
            hourly = most_acus * float(book.get("acu.standard").price)
        else:
            hourly = float((book.instance(size) if aurora else book.database(size, multi_az)).price)
        hourly *= running
        if not aurora:
            storage = book.get("rds-multi-az.gp3" if multi_az else "rds.gp3")
            hourly += float(storage.price) * float(item.get("AllocatedStorage") or 0) / MONTH_HOURS
    except PriceBookError:
        return Cost(words=f"the lessons know no price of {size or 'it'}", known=False)
    return Cost(hourly, f"{'up to ' if size == SERVERLESS else ''}${hourly:.3f} an hour")


# The plan.

MAGIC = "%%real_aws"
BUDGET = 3.0
"""Dollars that a lesson may cost until it expires, unless the learner says otherwise."""
HOURS = 2.0
"""After how long what was made counts as forgotten."""
OR_EXPRESS = "or express"
FORM = "`NN | 2 Aurora db.t4g.medium | 1 RDS Multi-AZ db.t4g.medium 20 GB`"


def _hourly(family: str) -> Mapping[str, tuple[float, str]]:
    found = {item.removeprefix(f"{family}."): price for item, price in price_book().prices.items()}
    return MappingProxyType(
        {size: (float(price.price), price.fact) for size, price in found.items() if size.startswith("db.")}
    )


AURORA: Final = _hourly("instance")
"""Dollars an hour of an instance (Aurora Standard, us-east-1), and the row that says so."""
RDS: Final = _hourly("rds")
"""The same for RDS for PostgreSQL, Single-AZ. Multi-AZ is twice that (FACTS 4.17, 8.22)."""
RDS_STORAGE: Final = (float(price_book().get("rds.gp3").price), price_book().get("rds.gp3").fact)
"""Dollars a GB-month of gp3, Single-AZ; Multi-AZ is twice that (FACTS 8.23)."""
ACU: Final = (float(price_book().get("acu.standard").price), price_book().get("acu.standard").fact)
"""Dollars an hour of an Aurora capacity unit, Standard."""
FREE_PLAN_ACUS = 4
"""How far a cluster grows on AWS's free plan (FACTS 8.44)."""
BY_USE = ("8.1", "8.4")
"""Aurora's storage and I/O, which no plan can know."""
MINIMUM = "8.34"
"""How long an instance is billed at least."""

_ITEM = re.compile(r"(\d+) (Aurora|RDS(?: Multi-AZ)?) (db\.\S+)(?: (\d+) GB)?")


@dataclass(frozen=True, slots=True)
class Item:
    """Instances of one kind."""

    count: int
    product: str
    """`Aurora`, `RDS` or `RDS Multi-AZ`."""
    size: str
    """The instance class."""
    gigabytes: int = 0
    """Provisioned storage of each, of RDS only."""

    @property
    def hourly(self) -> float:
        if self.size == SERVERLESS:
            return self.count * FREE_PLAN_ACUS * ACU[0]
        if self.product == "Aurora":
            return self.count * AURORA[self.size][0]
        machines = self.count * (2 if self.product == "RDS Multi-AZ" else 1)
        return machines * (RDS[self.size][0] + self.gigabytes * RDS_STORAGE[0] / MONTH_HOURS)

    @property
    def rows(self) -> list[str]:
        """The facts that the price comes from."""
        if self.size == SERVERLESS:
            return [ACU[1]]
        if self.product == "Aurora":
            return [AURORA[self.size][1]]
        return [RDS[self.size][1], *([RDS_STORAGE[1]] if self.gigabytes else [])]

    def __str__(self) -> str:
        if self.size == SERVERLESS:
            return f"{self.count} x Aurora serverless with express configuration, up to {FREE_PLAN_ACUS} ACUs"
        storage = f" with {self.gigabytes} GB" if self.gigabytes else ""
        return f"{self.count} x {self.product} {self.size}{storage}"


EXPRESS: Final = Item(1, "Aurora", SERVERLESS)
"""What one call with express configuration makes on the free plan: a cluster and its writer."""


@dataclass(frozen=True, slots=True)
class Plan:
    """What a lesson makes."""

    lesson: str
    items: tuple[Item, ...]
    or_express: bool = False
    """Whether its cells can do with a cluster of express configuration."""

    @property
    def hourly(self) -> float:
        """Dollars an hour in REGION, without what is billed by use."""
        return sum(item.hourly for item in self.items)

    @property
    def summary(self) -> str:
        """The price in one line, with its place and dates."""
        dates = sorted({facts().get(number).date for item in self.items for number in item.rows})
        return f"about ${self.hourly:.2f} an hour ({REGION}, prices of {' and '.join(dates)})"

    def rows(self) -> list[Fact]:
        """The rows of the fact table that the prices stand in."""
        numbers = [number for item in self.items for number in item.rows]
        return [facts().get(number) for number in dict.fromkeys([*numbers, *BY_USE, MINIMUM])]

    def sentences(self, region: str, hours: float) -> list[str]:
        """What it makes and costs, a line each."""
        lines = [f"Lesson {self.lesson} makes, in {region}:"]
        for item in self.items:
            dates = "; ".join(f"[{number}], {facts().get(number).date}" for number in item.rows)
            lines.append(f"  {item}: ${item.hourly:.3f} an hour (price of {REGION}: {dates})")
        lines.append(
            f"Together ${self.hourly:.2f} an hour, at most ${self.hourly * hours:.2f} until it expires in {hours:g} h. "
            "An instance is billed for at least 10 minutes [8.34]; Aurora's storage and I/O by use [8.1] [8.4]."
        )
        if EXPRESS in self.items:
            lines.append("AWS's free plan pays for it from your credits [8.46].")
        if region != REGION:
            lines.append(
                f"The lessons know the prices of {REGION} only; those of {region} may be higher [8.25]."
            )
        return lines

    def check_budget(self, hours: float, budget: float) -> None:
        """Raises RealAwsError if it costs more than `budget` dollars in `hours`."""
        if not hours > 0:
            raise RealAwsError(f"What is made must have some time: {hours:g} h is none.")
        if not (cost := self.hourly * hours) <= budget:  # a budget that is no number allows nothing
            raise RealAwsError(
                f"Lesson {self.lesson} would cost up to ${cost:.2f} in {hours:g} h, more than the budget of "
                f"${budget:.2f}, so nothing is made: allow more, or fewer hours."
            )


def read_plan(line: str) -> Plan:
    """The plan in the first line of a cell, without the magic's name. Raises RealAwsError."""
    lesson, *items = (part.strip() for part in line.split("|"))
    if or_express := items[-1:] == [OR_EXPRESS]:
        items.pop()
    if not re.fullmatch(r"\d\d", lesson) or not items:
        raise RealAwsError(f"{line.strip()!r} is no plan: write it as {FORM}.")
    return Plan(lesson, tuple(map(_item, items)), or_express)


def lesson_plan(notebook: Path) -> Plan | None:
    """What the optional cells of a lesson's notebook make; None if it has none. Raises RealAwsError."""
    try:
        cells = json.loads(notebook.read_text(encoding="utf-8"))["cells"]
        lines = [line for cell in cells if (line := magic_line("".join(cell["source"])))]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise RealAwsError(f"{notebook} cannot be read: {error}.") from error
    plans = [read_plan(line) for line in lines]
    if not plans:
        return None
    items = tuple(item for plan in plans for item in plan.items)
    return Plan(plans[0].lesson, items, all(plan.or_express for plan in plans))


def magic_line(source: str) -> str:
    """The rest of a cell's first line after the magic's name; empty if there is none."""
    first = source.partition("\n")[0]
    return first.removeprefix(MAGIC).strip() if first.startswith(MAGIC) else ""


def _item(text: str) -> Item:
    found = _ITEM.fullmatch(text)
    if found is None:
        raise RealAwsError(f"{text!r} is no part of a plan: write it as {FORM}.")
    item = Item(int(found[1]), found[2], found[3], int(found[4] or 0))
    known = AURORA if item.product == "Aurora" else RDS
    if item.size not in known:
        raise RealAwsError(
            f"The lessons know no price of {item.product} {item.size}: they know {', '.join(known)}."
        )
    return item
