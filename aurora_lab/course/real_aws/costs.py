"""Estimates the cost of existing AWS resources from the lessons' price book."""

from collections.abc import Iterable
from dataclasses import dataclass

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.real_aws.resource_kinds import (
    BACKUP,
    CLUSTER,
    CLUSTER_BACKUP,
    CLUSTER_SNAPSHOT,
    INSTANCE,
    SNAPSHOT,
    ResourceKind,
)
from aurora_lab.course.real_aws.session import PRICE_REGION
from aurora_lab.emulator.client.metering import SERVERLESS_CLASS
from aurora_lab.models.billing import HOURS_PER_MONTH
from aurora_lab.models.price_book import PriceBookError, price_book


@dataclass(frozen=True, slots=True)
class Cost:
    hourly: float = 0.0
    """Dollars per hour. For usage-based prices, this is the maximum."""
    description: str = "free"
    is_known: bool = True

    def __str__(self) -> str:
        return self.description


def estimate_cost(kind: ResourceKind, item: Document, max_acus: float = 0.0) -> Cost:
    """Return the cost of a resource from its description. `max_acus` is its cluster's maximum capacity, if known."""
    if kind is INSTANCE:
        return _instance_cost(item, max_acus)
    if kind is CLUSTER:
        return Cost(description="storage and I/O are billed by use")
    price_items = {
        CLUSTER_SNAPSHOT: "backup",
        CLUSTER_BACKUP: "backup",
        SNAPSHOT: "rds.backup",
        BACKUP: "rds.backup",
    }
    if kind not in price_items:
        return Cost()
    monthly = float(price_book().get(price_items[kind]).price) * float(item.get("AllocatedStorage") or 0)
    return Cost(monthly / HOURS_PER_MONTH, f"up to ${monthly:.2f} a month")


def format_rates(hourly: float) -> str:
    return f"${hourly:.2f} an hour, or ${hourly * HOURS_PER_MONTH:,.0f} a month"


def format_total_cost(costs: Iterable[Cost]) -> str:
    """Return the sum of the costs, phrased as the end of a sentence."""
    costs = list(costs)
    dollars = format_rates(sum(item.hourly for item in costs))
    if all(item.is_known for item in costs):
        return f"up to {dollars} (prices of {PRICE_REGION})"
    return f"{dollars} (prices of {PRICE_REGION}) plus resources whose prices are unknown"


def _instance_cost(item: Document, max_acus: float) -> Cost:
    instance_class = str(item.get("DBInstanceClass", ""))
    is_aurora = str(item.get("Engine", "")).startswith("aurora")
    multi_az = bool(item.get("MultiAZ")) and not is_aurora
    io_optimized = item.get("StorageType") == "aurora-iopt1"
    is_running = item.get("DBInstanceStatus") != "stopped"
    book = price_book()
    try:
        if instance_class == SERVERLESS_CLASS and max_acus:
            hourly = max_acus * float(book.get("acu.io-optimized" if io_optimized else "acu.standard").price)
        else:
            hourly = float(
                (
                    book.aurora_instance_price(instance_class, io_optimized)
                    if is_aurora
                    else book.rds_instance_price(instance_class, multi_az)
                ).price
            )
        hourly *= is_running
        if not is_aurora:
            storage = book.get("rds-multi-az.gp3" if multi_az else "rds.gp3")
            hourly += float(storage.price) * float(item.get("AllocatedStorage") or 0) / HOURS_PER_MONTH
    except PriceBookError:
        return Cost(description=f"the price book has no price for {instance_class or 'it'}", is_known=False)
    if item.get("StorageType") in ("io1", "io2"):
        return Cost(hourly, f"at least ${hourly:.3f} an hour, plus its provisioned IOPS", is_known=False)
    return Cost(hourly, f"{'up to ' if instance_class == SERVERLESS_CLASS else ''}${hourly:.3f} an hour")
