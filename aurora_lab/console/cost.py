"""Estimates the monthly cost of a database that is about to be created, with the lab's price model."""

from fractions import Fraction

from aurora_lab.console.databases import SERVERLESS_CLASS
from aurora_lab.console.forms import Form
from aurora_lab.models.billing import HOURS_PER_MONTH, Bill, LineItem, bill, bill_rds_instance
from aurora_lab.models.curves import Curve
from aurora_lab.models.money import format_money
from aurora_lab.models.price_book import PriceBookError, price_book
from aurora_lab.models.usage import (
    ClusterUsage,
    InstanceSpan,
    InstanceUsage,
    RdsInstanceUsage,
    ServerlessUsage,
)

ASSUMED_VOLUME_GB = 20
"""An Aurora volume has no size to choose: it grows with the data."""


def add_cost_estimate(
    form: Form, instance_class: str, instance_count: int, *, is_aurora: bool = True
) -> None:
    """Add the section with the estimate, for the values of the form's fields."""
    form.section("Estimated monthly costs")
    try:
        if not is_aurora:
            estimates = {"Per month": _bill_rds_instance(form, instance_class)}
        elif instance_class == SERVERLESS_CLASS:
            estimates = {
                f"At {acus:g} ACUs": _bill_cluster(form, instance_class, instance_count, acus)
                for acus in _capacity_range(form)
            }
        else:
            estimates = {"Per month": _bill_cluster(form, instance_class, instance_count)}
    except PriceBookError:
        form.note(f"There is no estimate, because the lab's price book has no price for {instance_class}.")
        return
    costs = [{_label(line): cost for line, cost in estimate.rounded_lines} for estimate in estimates.values()]
    items = [item for item in costs[-1] if costs[-1][item]]
    form.table(
        ("Item", *estimates),
        [(item, *_format(costs, item)) for item in items],
        ("Total", *(format_money(estimate.total) for estimate in estimates.values())),
    )
    assumption = f" for {ASSUMED_VOLUME_GB} GB of data," if is_aurora else ""
    form.note(
        f"What AWS would charge on demand in {price_book().region},{assumption} without I/O, backups and data "
        "transfer. Here it costs nothing."
    )


def _label(line: LineItem) -> str:
    is_instance_class = line.price.unit == "hour"
    label = line.what if is_instance_class else line.what[0].upper() + line.what[1:]
    return f"{label} ({len(line.instances)} instances)" if len(line.instances) > 1 else label


def _format(costs: list[dict[str, Fraction]], item: str) -> list[str]:
    return [format_money(column.get(item, Fraction(0))) for column in costs]


def _capacity_range(form: Form) -> list[float]:
    scaling = form.params("cluster")["ServerlessV2ScalingConfiguration"]
    return sorted({max(0, scaling["MinCapacity"]), max(0, scaling["MaxCapacity"])})


def _bill_cluster(form: Form, instance_class: str, instance_count: int, acus: float | None = None) -> Bill:
    names = [f"instance {number}" for number in range(instance_count)]
    spans = (InstanceSpan(Fraction(0), None, instance_class),)
    capacity = Curve.constant(Fraction(acus or 0))
    usage = ClusterUsage(
        "cluster",
        instances=tuple(InstanceUsage(name, spans) for name in names if acus is None),
        serverless=tuple(ServerlessUsage(name, capacity) for name in names if acus is not None),
        io_optimized=Curve.constant(int(form.value("cluster.StorageType") == "aurora-iopt1")),
        volume=Curve.constant(ASSUMED_VOLUME_GB),
        insights=form.value("cluster.DatabaseInsightsMode") == "advanced",
        proxy=form.value("proxy", False),
    )
    return bill(price_book(), usage, 0, HOURS_PER_MONTH)


def _bill_rds_instance(form: Form, instance_class: str) -> Bill:
    usage = RdsInstanceUsage(
        name="instance",
        spans=(InstanceSpan(Fraction(0), None, instance_class),),
        multi_az=form.value("instance.MultiAZ"),
        storage_type="gp3",
        storage=Curve.constant(max(0, form.value("instance.AllocatedStorage"))),
    )
    return bill_rds_instance(price_book(), usage, 0, HOURS_PER_MONTH)
