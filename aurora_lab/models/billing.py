"""Computes a bill from usage and a price book. The billed quantities are:

    instance          its hours, by class; at least 10 minutes              (FACTS 8.34)
    serverless        its capacity, integrated over time                    (FACTS 5.21)
    volume            the size of one copy, integrated over time            (FACTS 8.1)
    I/O               reads and writes; only while storage is Standard      (FACTS 8.4)
    automated backup  the part above the volume's size, unless the retention period is 1 day (FACTS 8.36)
    snapshots         each at its full size                                 (FACTS 8.36)
    global database   each write once more for each secondary, with either storage type (FACTS 8.8),
                      and again as the secondary's own I/O                  (FACTS 9.15)
    RDS Proxy         each vCPU-hour, and each ACU-hour but at least 8 ACUs  (FACTS 8.10)
    Extended Support  each vCPU-hour and ACU-hour, readers too              (FACTS 8.12)

A change of the storage type or of a surcharge starts a new period with its own prices. A month has 730
hours (FACTS section 8), and monthly free allowances are prorated to the bill's hours. Lines are exact, and the total
is rounded once (see `money.py`). `charges.toml` lists all of AWS's charges, so that a bill can name those it lacks.
"""

import re
import tomllib
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from aurora_lab.models.curves import ZERO_CURVE, Curve, Number, to_fraction
from aurora_lab.models.extended_support import SupportTier
from aurora_lab.models.money import FINE_PLACES, round_dollars, round_parts
from aurora_lab.models.price_book import Price, PriceBook, PriceBookError
from aurora_lab.models.usage import ClusterUsage, DsqlUsage, InstanceUsage, ItemUsage, RdsInstanceUsage

HOURS_PER_MONTH: Final = 730
COMPUTE = "compute"
STORAGE = "storage"
IO = "I/O"
BACKUP = "backup"
SUPPORT = "Extended Support"
GLOBAL = "global"
EXTRA = "other"
SECTIONS = (COMPUTE, STORAGE, IO, BACKUP, SUPPORT, GLOBAL, EXTRA)
"""The order of a bill's sections."""
MILLION: Final = 10**6
MIN_PROXY_ACUS: Final = 8
CHARGES: Final = tomllib.loads(Path(__file__).with_name("charges.toml").read_text("utf-8"))["charges"]
_SURCHARGES: Final = {
    "support.years-1-2": (SUPPORT, "Extended Support years 1–2"),
    "support.year-3": (SUPPORT, "Extended Support year 3"),
    "insights": (EXTRA, "Database Insights Advanced"),
    "proxy": (EXTRA, "RDS Proxy"),
}
"""The section and the label of each surcharge, by its item without `.vcpu` or `.acu`."""

_SectionItems = Iterable[tuple[str, ItemUsage]]
"""Usages, each with its section of the bill."""


@dataclass(frozen=True, slots=True)
class LineItem:
    """One line of a bill: a quantity at a price."""

    resource: str
    """The name of the cluster or RDS instance."""
    section: str
    """One of SECTIONS."""
    what: str
    quantity: Fraction
    """In the price's unit, after subtracting the free allowance."""
    price: Price
    instances: tuple[str, ...] = ()
    """The instances that the line applies to, if any."""

    @property
    def cost(self) -> Fraction:
        """The exact cost in dollars."""
        return self.quantity * Fraction(self.price.price)

    def merge(self, other: LineItem) -> LineItem:
        names = tuple(dict.fromkeys(self.instances + other.instances))
        return replace(self, quantity=self.quantity + other.quantity, instances=names)


@dataclass(frozen=True, slots=True)
class Bill:
    """The costs from hour `start` to hour `end`."""

    title: str
    region: str
    start: Fraction
    end: Fraction
    lines: tuple[LineItem, ...]
    not_measured: tuple[str, ...] = ()
    """Quantities that are missing from the bill because they weren't measured."""
    notes: tuple[str, ...] = ()
    designs: frozenset[str] = frozenset()
    """Decides which rows of `charges.toml` apply."""
    priced_items: tuple[str, ...] = ()
    """The items that were priced. Those that came to 0, as within a free allowance, have no line."""

    @property
    def not_included(self) -> list[str]:
        """The charges that AWS can make for this design, and that weren't priced."""
        return [
            charge["name"]
            for charge in CHARGES
            if self.designs.intersection(charge["designs"])
            and not any(re.fullmatch(charge.get("items", ""), item) for item in self.priced_items)
        ]

    @property
    def not_included_note(self) -> str:
        names = ", ".join(self.not_included)
        return names and f"Not included, but AWS may charge for them: {names}."

    @property
    def hours(self) -> Fraction:
        return self.end - self.start

    @property
    def total(self) -> Fraction:
        """The exact total in dollars."""
        return sum((line.cost for line in self.lines), Fraction(0))

    @property
    def rounded_total(self) -> Decimal:
        return round_dollars(self.total)

    @property
    def rounded_lines(self) -> list[tuple[LineItem, Fraction]]:
        """Each line with its cost in whole cents. These add up to the rounded total."""
        return list(zip(self.lines, round_parts([line.cost for line in self.lines]), strict=True))

    def section(self, name: str) -> Fraction:
        """Return the exact total of one section, in dollars."""
        return sum((line.cost for line in self.lines if line.section == name), Fraction(0))

    def section_totals(self) -> dict[str, Fraction]:
        return {name: cost for name in SECTIONS if (cost := self.section(name))}

    def merge(self, other: Bill) -> Bill:
        """Return one bill that covers this bill and another."""
        return replace(
            self,
            start=min(self.start, other.start),
            end=max(self.end, other.end),
            lines=merge_lines(self.lines + other.lines),
            not_measured=tuple(dict.fromkeys(self.not_measured + other.not_measured)),
            notes=tuple(dict.fromkeys(self.notes + other.notes)),
            designs=self.designs | other.designs,
            priced_items=self.priced_items + other.priced_items,
        )

    def to_json(self) -> dict[str, Any]:
        """Return the bill as a JSON object. Amounts are strings, so that they stay exact."""
        return {
            "title": self.title,
            "region": self.region,
            "hours": float(self.hours),
            "currency": "USD",
            "total": str(self.rounded_total),
            "total_fine": str(round_dollars(self.total, FINE_PLACES)),
            "sections": {
                name: str(round_dollars(cost, FINE_PLACES)) for name, cost in self.section_totals().items()
            },
            "lines": [_line_to_json(line) for line in self.lines],
            "not_measured": list(self.not_measured),
            "not_included": self.not_included,
            "notes": list(self.notes),
        }


def merge_lines(lines: Iterable[LineItem]) -> tuple[LineItem, ...]:
    """Combine lines with the same item and price, drop those with a quantity of 0, and sort them by section."""
    by_key: dict[tuple[str, str, str, str], LineItem] = {}
    for line in lines:
        key = (line.resource, line.section, line.what, line.price.item)
        by_key[key] = by_key[key].merge(line) if key in by_key else line
    nonzero = [line for line in by_key.values() if line.quantity]
    return tuple(sorted(nonzero, key=lambda line: SECTIONS.index(line.section)))


def _line_to_json(line: LineItem) -> dict[str, Any]:
    price = line.price
    return {
        "of": line.resource,
        "section": line.section,
        "what": line.what,
        "instances": list(line.instances),
        "quantity": float(line.quantity),
        "unit": price.unit,
        "price": str(price.price),
        "amount": str(round_dollars(line.cost, FINE_PLACES)),
        "item": price.item,
        "usage_type": price.usage_type,
        "fact": price.fact,
        "date": price.date,
        "confidence": price.confidence,
    }


@dataclass(frozen=True, slots=True)
class _PricePeriod:
    """A period in which prices don't change."""

    start: Fraction
    end: Fraction
    io_optimized: bool
    support: SupportTier
    insights: bool
    proxies: int

    @property
    def label_suffix(self) -> str:
        return ", I/O-Optimized" if self.io_optimized else ""


def bill(book: PriceBook, usage: ClusterUsage, start: Number, end: Number) -> Bill:
    """Return the cluster's bill from hour `start` to hour `end`. Raise PriceBookError if a price is missing."""
    first = to_fraction(start)
    last = to_fraction(end)
    lines: list[LineItem] = []
    periods = list(_price_periods(usage, first, last))
    for period in periods:
        lines += _compute_lines(book, usage, period)
        lines += _serverless_proxy_lines(book, usage, period)
        lines += _item_lines(book, usage.name, _storage_and_io_items(usage, period), period.start, period.end)
    lines += _item_lines(book, usage.name, _backup_items(usage), first, last)
    lines += _replication_lines(book, usage, first, last)
    lines += _item_lines(book, usage.name, [(EXTRA, amount) for amount in usage.amounts], first, last)
    pays_io = not all(period.io_optimized for period in periods)
    designs = {"aurora": True, "standard": pays_io, "global": usage.secondaries}
    result = replace(
        _create_bill(book, usage.name, first, last, lines, designs=filter(designs.get, designs)),
        not_measured=tuple(_unmeasured_quantities(usage, pays_io)),
    )
    # An I/O-Optimized plan for another Region may lack this price. Its bill then lists these writes as missing.
    writes = usage.writes if "io.standard" in book.prices else None
    for secondary in usage.secondaries:
        result = result.merge(bill(book, replace(secondary, writes=writes), first, last))
    return result


def bill_dsql(book: PriceBook, usage: DsqlUsage, start: Number, end: Number) -> Bill:
    """Return a DSQL cluster's bill. Raise PriceBookError if a price is missing."""
    first = to_fraction(start)
    last = to_fraction(end)
    items = (
        (COMPUTE, ItemUsage("dsql.dpu", "DPU", usage.dpus_per_hour)),
        (STORAGE, ItemUsage("dsql.storage", "storage", usage.storage)),
    )
    lines = _item_lines(book, usage.name, items, first, last)
    return _create_bill(book, usage.name, first, last, lines, designs=["dsql"])


def bill_rds_instance(book: PriceBook, usage: RdsInstanceUsage, start: Number, end: Number) -> Bill:
    """Return the bill of an RDS for PostgreSQL instance, which has no I/O charges (FACTS 8.23).

    Raise PriceBookError if a price is missing.
    """
    first = to_fraction(start)
    last = to_fraction(end)
    family = "rds-multi-az" if usage.multi_az else "rds"
    label_suffix = " Multi-AZ" if usage.multi_az else ""
    lines = []
    for span in usage.spans:
        price = book.rds_instance_price(span.size, usage.multi_az)
        hours = span.billed_hours(first, last)
        lines.append(LineItem(usage.name, COMPUTE, f"{span.size}{label_suffix}", hours, price, (usage.name,)))
    storage = usage.storage_type
    items = (
        (STORAGE, ItemUsage(f"{family}.{storage}", f"{storage} storage{label_suffix}", usage.storage)),
        (IO, ItemUsage(f"{family}.{storage}-iops", f"{storage} IOPS{label_suffix}", usage.iops)),
        (BACKUP, ItemUsage("rds.backup", "backup over the free amount", usage.backups)),
    )
    lines += _item_lines(book, usage.name, items, first, last)
    return _create_bill(book, usage.name, first, last, lines, designs=["rds"])


def billed_quantity(curve: Curve, price: Price, start: Fraction, end: Fraction) -> Fraction:
    """Return the quantity from `start` to `end` in the price's unit, minus the free allowance."""
    free = to_fraction(price.free)
    if price.unit.endswith("-month"):
        return curve.excess_over(Curve.constant(free, start)).integral(start, end) / HOURS_PER_MONTH
    total = curve.integral(start, end)
    if price.unit.startswith("million"):
        total /= MILLION
    return max(Fraction(0), total - free * (end - start) / HOURS_PER_MONTH)


def _price_periods(usage: ClusterUsage, start: Fraction, end: Fraction) -> Iterator[_PricePeriod]:
    insights, proxies = (
        level if isinstance(level, Curve) else Curve.constant(level, start)
        for level in (usage.insights, usage.proxy)
    )
    changes = [
        hour for hour, _ in usage.io_optimized.points + insights.points + proxies.points + usage.support
    ]
    boundaries = sorted({start, end, *(hour for hour in changes if start < hour < end)})
    for first, last in pairwise(boundaries):
        tiers = [tier for hour, tier in sorted(usage.support) if hour <= first]
        tier = tiers[-1] if tiers else SupportTier.NONE
        yield _PricePeriod(
            first,
            last,
            bool(usage.io_optimized.at(first)),
            tier,
            bool(insights.at(first)),
            int(proxies.at(first)),
        )


def _compute_lines(book: PriceBook, usage: ClusterUsage, period: _PricePeriod) -> Iterator[LineItem]:
    surcharges = [] if period.support is SupportTier.NONE else [f"support.{period.support}"]
    if period.insights:
        surcharges.append("insights")
    by_vcpu = [f"{name}.vcpu" for name in surcharges] + ["proxy"] * period.proxies
    for instance, instance_class, hours in _instance_hours(usage.instances, period):
        price = book.aurora_instance_price(instance_class, period.io_optimized)
        yield LineItem(
            usage.name, COMPUTE, f"{instance_class}{period.label_suffix}", hours, price, (instance,)
        )
        for extra in map(book.get, by_vcpu):
            yield _surcharge_line(usage.name, extra, hours * _require_vcpus(price), instance)
    for serverless in usage.serverless:
        if serverless.capacity is None:
            continue
        price = book.get("acu.io-optimized" if period.io_optimized else "acu.standard")
        acus = serverless.capacity.integral(period.start, period.end)
        yield LineItem(
            usage.name, COMPUTE, f"serverless{period.label_suffix}", acus, price, (serverless.name,)
        )
        for name in surcharges:
            yield _surcharge_line(usage.name, book.get(f"{name}.acu"), acus, serverless.name)


def _serverless_proxy_lines(book: PriceBook, usage: ClusterUsage, period: _PricePeriod) -> Iterator[LineItem]:
    if not period.proxies:
        return
    total = ZERO_CURVE
    for capacity, count in Counter(item.capacity for item in usage.serverless if item.capacity).items():
        total = total.plus(capacity.scaled_by(count))
    if total.points:
        # Behind a proxy, instances don't pause. So a later step to 0 means that none is left.
        minimum = Curve.steps(
            (hour, MIN_PROXY_ACUS if acus or not hour else 0) for hour, acus in total.points
        )
        billed = total.plus(minimum.excess_over(total))
        acus = billed.integral(period.start, period.end) * period.proxies
        yield LineItem(usage.name, EXTRA, "RDS Proxy, serverless", acus, book.get("proxy.acu"))


def _instance_hours(
    instances: Iterable[InstanceUsage], period: _PricePeriod
) -> Iterator[tuple[str, str, Fraction]]:
    for instance in instances:
        for span in instance.spans:
            if hours := span.billed_hours(period.start, period.end):
                yield instance.name, span.size, hours


def _require_vcpus(price: Price) -> int:
    if not price.vcpu:
        raise PriceBookError(f"The price book has no vCPU count for {price.item}: add vcpu = … to its row.")
    return price.vcpu


def _surcharge_line(cluster: str, price: Price, amount: Fraction, instance: str) -> LineItem:
    section, label = _SURCHARGES[price.item.rsplit(".", 1)[0]]
    return LineItem(cluster, section, label, amount, price, (instance,))


def _storage_and_io_items(usage: ClusterUsage, period: _PricePeriod) -> _SectionItems:
    storage_type = "io-optimized" if period.io_optimized else "standard"
    if usage.volume:
        yield STORAGE, ItemUsage(f"storage.{storage_type}", f"volume{period.label_suffix}", usage.volume)
    if period.io_optimized:
        return
    for label, rate in (("page reads", usage.reads), ("log writes", usage.writes)):
        if rate:
            yield IO, ItemUsage("io.standard", label, rate)


def _backup_items(usage: ClusterUsage) -> _SectionItems:
    if usage.retention_days > 1 and usage.backups and usage.backups.points and usage.volume:
        excess = usage.backups.excess_over(usage.volume)
        yield BACKUP, ItemUsage("backup", "automated backups above the volume's size", excess)
    if usage.snapshots:
        yield BACKUP, ItemUsage("backup", "snapshots, each in full", usage.snapshots)


def _replication_lines(
    book: PriceBook, usage: ClusterUsage, start: Fraction, end: Fraction
) -> Iterator[LineItem]:
    if usage.secondaries and usage.writes is not None:
        price = book.get("global.replicated-write-io")
        amount = billed_quantity(usage.writes, price, start, end) * len(usage.secondaries)
        if amount:
            yield LineItem(usage.name, GLOBAL, "replicated log writes", amount, price)


def _item_lines(
    book: PriceBook, resource: str, items: _SectionItems, start: Fraction, end: Fraction
) -> list[LineItem]:
    lines = []
    for section, amount in items:
        if not amount.curve.points:
            continue
        price = book.get(amount.item)
        quantity = billed_quantity(amount.curve, price, start, end)
        lines.append(LineItem(resource, section, amount.what, quantity, price))
    return lines


def _unmeasured_quantities(usage: ClusterUsage, pays_io: bool) -> Iterator[str]:
    """Yield the names of quantities that the bill needs, but that weren't measured."""
    for serverless in usage.serverless:
        if serverless.capacity is None:
            yield f"capacity of {serverless.name} (ACU)"
    if usage.volume is None:
        yield f"size of the volume of {usage.name} (GB)"
    if usage.reads is None and pays_io:
        yield f"page reads of {usage.name} (I/Os)"
    if usage.writes is None and (pays_io or usage.secondaries):
        yield f"log writes of {usage.name} (I/Os)"
    if usage.retention_days > 1 and (usage.backups is None or usage.volume is None):
        yield f"size of the automated backups of {usage.name} (GB)"
    if usage.snapshots is None:
        yield f"size of the snapshots of {usage.name} (GB)"
    yield from usage.not_measured


def _create_bill(
    book: PriceBook,
    title: str,
    start: Fraction,
    end: Fraction,
    lines: list[LineItem],
    *,
    designs: Iterable[str],
) -> Bill:
    """Return a bill with its prices' notes, including those of lines that a free allowance covers."""
    notes = []
    for price in (line.price for line in lines if line.quantity or line.price.free):
        fact = f"[{price.fact}] " if price.fact else ""
        if price.note:
            notes.append(fact + price.note)
        if price.free:
            notes.append(
                f"{fact}the monthly free allowance of {price.free.normalize():f} {price.unit} has been deducted"
            )
    return Bill(
        title,
        book.region,
        start,
        end,
        merge_lines(lines),
        notes=tuple(dict.fromkeys(notes)),
        designs=frozenset(designs),
        priced_items=tuple(line.price.item for line in lines),
    )
