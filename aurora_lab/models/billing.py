"""From usage to a bill: the quantities, and their prices. Pure.

    instance          its hours, by class; at least 10 minutes              (FACTS 8.34)
    serverless        the area below its capacity                           (FACTS 5.21)
    volume            the area below its size, one copy                     (FACTS 8.1)
    I/O               reads and writes; only while storage is Standard      (FACTS 8.4)
    automated backup  the part above the volume's size; nothing with 1 day  (FACTS 8.36)
    snapshots         each at its full size                                 (FACTS 8.36)
    global database   each write once more for each secondary, always       (FACTS 8.8)
    Extended Support  each vCPU-hour and ACU-hour, readers too              (FACTS 8.12)

A change of the storage type or of the support's price divides the time into pieces with their own prices.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date
from decimal import Decimal
from enum import StrEnum
from fractions import Fraction
from itertools import pairwise
from math import floor
from types import MappingProxyType
from typing import Any, Final

from aurora_lab.models.price_book import Price, PriceBook, PriceBookError

# How dollars are rounded: once, when they are shown, half up.
#
# Until then, an amount is a fraction. So a total may differ by a cent from the sum of rounded lines.

CENTS = 2
FINE = 6
"""Decimal places for small amounts: a lab's minute costs less than a cent."""


def dollars(amount: Fraction, places: int = CENTS) -> Decimal:
    """The amount with so many decimal places; a half is rounded away from 0."""
    scaled = floor(abs(amount) * 10**places + Fraction(1, 2))
    return Decimal(-scaled if amount < 0 else scaled).scaleb(-places)


def shown(amount: Fraction, fine: bool = False) -> str:
    """The amount as `$1,234.50`; `fine`: with six places."""
    rounded = dollars(amount, FINE if fine else CENTS)
    return f"-${-rounded:,}" if rounded < 0 else f"${rounded:,}"


# A bill: exact lines, and a total that is rounded once (`money`).
#
# A month has 730 hours (FACTS section 8). Monthly free amounts are reduced in proportion to the bill's hours.

MONTH_HOURS: Final = 730
COMPUTE, STORAGE, IO, BACKUP = "compute", "storage", "I/O", "backup"
SUPPORT, GLOBAL, EXTRA = "Extended Support", "global", "other"
SECTIONS = (COMPUTE, STORAGE, IO, BACKUP, SUPPORT, GLOBAL, EXTRA)
"""The order of a bill's sections."""
MILLION: Final = 10**6


@dataclass(frozen=True, slots=True)
class Line:
    """One line: a quantity at a price."""

    of: str
    """The cluster, or the RDS instance."""
    section: str
    """One of SECTIONS."""
    what: str
    quantity: Fraction
    """In the price's unit, without the free amount."""
    price: Price
    names: tuple[str, ...] = ()
    """The instances that the line is for, if any."""

    @property
    def cost(self) -> Fraction:
        """Dollars, exact."""
        return self.quantity * Fraction(self.price.price)

    def plus(self, other: Line) -> Line:
        names = tuple(dict.fromkeys(self.names + other.names))
        return replace(self, quantity=self.quantity + other.quantity, names=names)


@dataclass(frozen=True, slots=True)
class Bill:
    """The costs from hour `start` to hour `end`."""

    title: str
    region: str
    start: Fraction
    end: Fraction
    lines: tuple[Line, ...]
    not_measured: tuple[str, ...] = ()
    """Quantities that were not measured, and so are not in the bill."""
    notes: tuple[str, ...] = ()

    @property
    def hours(self) -> Fraction:
        return self.end - self.start

    @property
    def total(self) -> Fraction:
        """Dollars, exact."""
        return sum((line.cost for line in self.lines), Fraction(0))

    @property
    def dollars(self) -> Decimal:
        return dollars(self.total)

    def section(self, name: str) -> Fraction:
        """Dollars of one section, exact."""
        return sum((line.cost for line in self.lines if line.section == name), Fraction(0))

    def sections(self) -> dict[str, Fraction]:
        return {name: cost for name in SECTIONS if (cost := self.section(name))}

    def plus(self, other: Bill) -> Bill:
        """This bill and a later one, as one."""
        return replace(
            self,
            start=min(self.start, other.start),
            end=max(self.end, other.end),
            lines=merged(self.lines + other.lines),
            not_measured=tuple(dict.fromkeys(self.not_measured + other.not_measured)),
            notes=tuple(dict.fromkeys(self.notes + other.notes)),
        )

    def document(self) -> dict[str, Any]:
        """The bill for JSON; amounts are texts, so that they stay exact."""
        return {
            "title": self.title,
            "region": self.region,
            "hours": float(self.hours),
            "currency": "USD",
            "total": str(self.dollars),
            "total_fine": str(dollars(self.total, FINE)),
            "sections": {name: str(dollars(cost, FINE)) for name, cost in self.sections().items()},
            "lines": [_line(line) for line in self.lines],
            "not_measured": list(self.not_measured),
            "notes": list(self.notes),
        }


def merged(lines: Iterable[Line]) -> tuple[Line, ...]:
    """Combine lines for the same item and price, remove those of 0, and sort them by section."""
    found: dict[tuple[str, str, str, str], Line] = {}
    for line in lines:
        key = (line.of, line.section, line.what, line.price.item)
        found[key] = found[key].plus(line) if key in found else line
    kept = [line for line in found.values() if line.quantity]
    return tuple(sorted(kept, key=lambda line: SECTIONS.index(line.section)))


def _line(line: Line) -> dict[str, Any]:
    price = line.price
    return {
        "of": line.of,
        "section": line.section,
        "what": line.what,
        "instances": list(line.names),
        "quantity": float(line.quantity),
        "unit": price.unit,
        "price": str(price.price),
        "amount": str(dollars(line.cost, FINE)),
        "item": price.item,
        "usage_type": price.usage_type,
        "fact": price.fact,
        "date": price.date,
        "confidence": price.confidence,
    }


# Amounts over time as step functions, added up exactly.
#
# A capacity in ACU, a volume's size in GB, a rate of I/Os an hour: each keeps its value until the next step. The area
# below is billed (FACTS 5.21, 8.1): ACU-hours, GB-hours, I/Os. All numbers are fractions, so that a day's bill is
# exactly the sum of its hours' bills.

Number = Fraction | Decimal | int | float


@dataclass(frozen=True, slots=True)
class Curve:
    """Steps `(hour, value)` with rising hours; 0 before the first, and the last value stays.

    Raises ValueError for a negative value, hours that do not rise, and numbers that are not finite.
    """

    points: tuple[tuple[Fraction, Fraction], ...] = ()

    def __post_init__(self) -> None:
        hours = [hour for hour, _ in self.points]
        if any(later <= earlier for earlier, later in pairwise(hours)):
            raise ValueError("the hours of a curve must rise")
        if any(value < 0 for _, value in self.points):
            raise ValueError("a curve cannot be below 0")

    @classmethod
    def steps(cls, points: Iterable[tuple[Number, Number]]) -> Curve:
        """From `(hour, value)` in any order; the last of several at the same hour counts."""
        found = {exact(hour): exact(value) for hour, value in points}
        return cls(tuple(sorted(found.items())))

    @classmethod
    def constant(cls, value: Number, start: Number = 0, end: Number | None = None) -> Curve:
        """`value` from `start` to `end`, or forever."""
        steps: list[tuple[Number, Number]] = [(start, value)]
        if end is not None:
            steps = [*steps, (end, 0)] if exact(start) < exact(end) else []
        return cls.steps(steps)

    def integral(self, start: Number, end: Number) -> Fraction:
        """The area from hour `start` to hour `end`."""
        first, last = exact(start), exact(end)
        total = Fraction(0)
        for number, (hour, value) in enumerate(self.points):
            until = self.points[number + 1][0] if number + 1 < len(self.points) else last
            total += value * max(Fraction(0), min(until, last) - max(hour, first))
        return total

    def at(self, hour: Number) -> Fraction:
        return next((value for start, value in reversed(self.points) if start <= exact(hour)), Fraction(0))

    def times(self, factor: Number) -> Curve:
        """The curve with each value multiplied."""
        return Curve(tuple((hour, value * exact(factor)) for hour, value in self.points))

    def repeated(self, every: Number, until: Number) -> Curve:
        """The part from hour 0 to hour `every`, repeated until hour `until`."""
        length, last, begin = exact(every), exact(until), Fraction(0)
        if length <= 0:
            raise ValueError("a curve cannot be repeated every 0 hours")
        points: dict[Fraction, Fraction] = {}
        while begin < last:
            points[begin] = self.at(0)
            points |= {begin + hour: value for hour, value in self.points if 0 <= hour < length}
            begin += length
        return Curve(tuple(sorted(points.items())))

    def plus(self, other: Curve) -> Curve:
        return self._with(other, lambda one, two: one + two)

    def over(self, other: Curve) -> Curve:
        """The difference to `other` where this curve is above it, otherwise 0."""
        return self._with(other, lambda one, two: max(one - two, Fraction(0)))

    def _with(self, other: Curve, combine: Callable[[Fraction, Fraction], Fraction]) -> Curve:
        hours = sorted({hour for hour, _ in self.points + other.points})
        return Curve(tuple((hour, combine(self.at(hour), other.at(hour))) for hour in hours))


def exact(number: Number) -> Fraction:
    """The number without loss. Raises ValueError if it isn't finite."""
    try:
        return Fraction(number)
    except OverflowError as error:
        raise ValueError("a number must be finite") from error


# A cluster's billed usage: the input of `bill`.
#
# Time is in hours from any 0. Sizes are curves in GB, rates are curves per hour. `None` stands for a quantity that
# wasn't measured: the bill lists it, and never counts it as 0.

MINIMUM_HOURS = Fraction(10, 60)
"""The minimum billed after an instance is created, started, or given another class (FACTS 8.34)."""
NOTHING = Curve()


class Support(StrEnum):
    """The price level of Extended Support (FACTS 8.12)."""

    NONE = "none"
    YEARS_1_2 = "years-1-2"
    YEAR_3 = "year-3"


@dataclass(frozen=True, slots=True)
class Span:
    """An instance's time with one class, from hour `start` to hour `end` (None: it still exists).

    Each span begins with a create, a start or a change of class, so the minimum applies to each (FACTS 8.34).
    Raises ValueError for an end before the start.
    """

    start: Fraction
    end: Fraction | None
    size: str
    """The instance class."""

    def __post_init__(self) -> None:
        if self.end is not None and self.end < self.start:
            raise ValueError("an instance cannot end before it starts")

    def billed(self, start: Fraction, end: Fraction) -> Fraction:
        """The billed hours from `start` to `end`. The rest of the minimum is billed when the span ends."""
        last = end if self.end is None else min(self.end, end)
        hours = max(Fraction(0), last - max(self.start, start))
        if self.end is not None and start < self.end <= end:
            hours += max(Fraction(0), MINIMUM_HOURS - (self.end - self.start))
        return hours


@dataclass(frozen=True, slots=True)
class Instance:
    name: str
    spans: tuple[Span, ...]


@dataclass(frozen=True, slots=True)
class Serverless:
    """A `db.serverless` instance: its capacity in ACU, 0 while it is paused (FACTS 5.16, 5.21)."""

    name: str
    capacity: Curve | None


@dataclass(frozen=True, slots=True)
class Amount:
    """Another priced item, its name on the bill, and its quantity.

    For `GB-month`, `IOPS-month` and `…-hour`, the curve is a level; for other units, it is an hourly rate.
    """

    item: str
    what: str
    curve: Curve


@dataclass(frozen=True, slots=True)
class ClusterUsage:
    name: str
    instances: tuple[Instance, ...] = ()
    serverless: tuple[Serverless, ...] = ()
    io_optimized: Curve = NOTHING
    """1 while the storage type is `aurora-iopt1`, 0 while it is `aurora` (FACTS 8.40)."""
    volume: Curve | None = NOTHING
    """GB used; one copy is billed (FACTS 8.1)."""
    reads: Curve | None = NOTHING
    """Read I/Os an hour of writer and readers together (FACTS 8.30, 8.33)."""
    writes: Curve | None = NOTHING
    """Write I/Os an hour (FACTS 8.31)."""
    backups: Curve | None = NOTHING
    """GB of automated backups, which are free up to the volume's size, and all free with one day (FACTS 8.36)."""
    retention_days: int = 1
    snapshots: Curve | None = NOTHING
    """GB of snapshots outside of the retention period, each at its full size (FACTS 8.36)."""
    support: tuple[tuple[Fraction, Support], ...] = ()
    """The hour from which each Extended Support level applies; before the first, none does."""
    insights: bool = False
    """Database Insights Advanced (FACTS 8.11)."""
    proxy: bool = False
    """RDS Proxy in front of its provisioned instances (FACTS 8.10)."""
    secondaries: tuple[ClusterUsage, ...] = ()
    """A global database's clusters in other Regions; every write is replicated to each (FACTS 8.8)."""
    amounts: tuple[Amount, ...] = ()
    not_measured: tuple[str, ...] = ()
    """Further quantities that were not measured."""


@dataclass(frozen=True, slots=True)
class DsqlUsage:
    """An Aurora DSQL cluster (FACTS 8.21, 10.34)."""

    name: str
    dpus: Curve
    """DPU an hour."""
    storage: Curve
    """GB."""


@dataclass(frozen=True, slots=True)
class DatabaseUsage:
    """An RDS for PostgreSQL instance, for comparison (FACTS 8.22, 8.23)."""

    name: str
    spans: tuple[Span, ...]
    multi_az: bool = False
    storage_type: str = "gp3"
    """`gp3` or `io1` (also for io2)."""
    storage: Curve = NOTHING
    """GB provisioned."""
    iops: Curve = NOTHING
    """gp3: the IOPS beyond the included ones; io1: all."""
    backups: Curve = NOTHING
    """GB over the free amount."""


@dataclass(frozen=True, slots=True)
class Transaction:
    """The work of one DSQL transaction (FACTS 10.34)."""

    seconds: Fraction = Fraction(0)
    """Seconds of processing."""
    read_bytes: Fraction | None = None
    """None if it reads nothing. Count at least 128 bytes for each partition read."""
    written_bytes: Fraction | None = None
    """None if it writes nothing. Count at least 128 bytes for each row, including those of indexes."""


READ_DPU = Fraction("0.00000183105")
"""DPUs for each byte read (FACTS 10.34)."""
WRITE_DPU = Fraction("0.00004883")
"""DPUs for each byte written (FACTS 10.34)."""
LEAST_READ, LEAST_WRITTEN = 2048, 1024
"""The minimum bytes billed for a transaction that reads, or writes (FACTS 10.34)."""


def dpus(transaction: Transaction, multi_region: bool = False) -> Fraction:
    """The DPUs of a transaction (FACTS 10.34). In multi-Region clusters writes count twice."""
    total = transaction.seconds
    if transaction.read_bytes is not None:
        total += max(transaction.read_bytes, Fraction(LEAST_READ)) * READ_DPU
    if transaction.written_bytes is not None:
        written = max(transaction.written_bytes, Fraction(LEAST_WRITTEN)) * WRITE_DPU
        total += written * (2 if multi_region else 1)
    return total


# From usage to a bill.


@dataclass(frozen=True, slots=True)
class _Piece:
    """A period in which prices don't change."""

    start: Fraction
    end: Fraction
    io_optimized: bool
    support: Support

    @property
    def label(self) -> str:
        return ", I/O-Optimized" if self.io_optimized else ""


def bill(book: PriceBook, usage: ClusterUsage, start: Number, end: Number) -> Bill:
    """The cluster's costs from hour `start` to hour `end`. Raises PriceBookError if a price is missing."""
    first, last = exact(start), exact(end)
    lines: list[Line] = []
    pieces = list(_pieces(usage, first, last))
    for piece in pieces:
        lines += _compute(book, usage, piece)
        lines += _volume(book, usage, piece)
    lines += _backups(book, usage, first, last)
    lines += _replicated(book, usage, first, last)
    lines += [_amount(book, usage.name, amount, first, last) for amount in usage.amounts]
    whole = Bill(usage.name, book.region, first, last, merged(lines), tuple(_unknown(usage, pieces)))
    for secondary in usage.secondaries:
        whole = whole.plus(bill(book, secondary, first, last))
    return _with_notes(whole)


def bill_dsql(book: PriceBook, usage: DsqlUsage, start: Number, end: Number) -> Bill:
    """A DSQL cluster's costs. Raises PriceBookError."""
    first, last = exact(start), exact(end)
    amounts = (Amount("dsql.dpu", "DPU", usage.dpus), Amount("dsql.storage", "storage", usage.storage))
    sections = (COMPUTE, STORAGE)
    lines = [
        _amount(book, usage.name, amount, first, last, section=section)
        for amount, section in zip(amounts, sections, strict=True)
    ]
    return _with_notes(Bill(usage.name, book.region, first, last, merged(lines)), lines)


def bill_database(book: PriceBook, usage: DatabaseUsage, start: Number, end: Number) -> Bill:
    """An RDS for PostgreSQL instance's costs, without any per I/O (FACTS 8.23). Raises PriceBookError."""
    first, last = exact(start), exact(end)
    family = "rds-multi-az" if usage.multi_az else "rds"
    kind = " Multi-AZ" if usage.multi_az else ""
    lines = []
    for span in usage.spans:
        price = book.database(span.size, usage.multi_az)
        hours = span.billed(first, last)
        lines.append(Line(usage.name, COMPUTE, f"{span.size}{kind}", hours, price, (usage.name,)))
    amounts = (
        Amount(f"{family}.{usage.storage_type}", f"{usage.storage_type} storage{kind}", usage.storage),
        Amount(f"{family}.{usage.storage_type}-iops", f"{usage.storage_type} IOPS{kind}", usage.iops),
        Amount("rds.backup", "backup over the free amount", usage.backups),
    )
    sections = (STORAGE, IO, BACKUP)
    lines += [
        _amount(book, usage.name, amount, first, last, section=section)
        for amount, section in zip(amounts, sections, strict=True)
        if amount.curve.points
    ]
    return _with_notes(Bill(usage.name, book.region, first, last, merged(lines)))


def quantity(curve: Curve, price: Price, start: Fraction, end: Fraction) -> Fraction:
    """The billed quantity from `start` to `end`, in the price's unit, without the free amount."""
    free = exact(price.free)
    if price.unit.endswith("-month"):
        return curve.over(Curve.constant(free, start)).integral(start, end) / MONTH_HOURS
    total = curve.integral(start, end)
    if price.unit.startswith("million"):
        total /= MILLION
    return max(Fraction(0), total - free * (end - start) / MONTH_HOURS)


def _pieces(usage: ClusterUsage, start: Fraction, end: Fraction) -> Iterator[_Piece]:
    changes = [hour for hour, _ in (*usage.io_optimized.points, *usage.support)]
    cuts = sorted({start, end, *(hour for hour in changes if start < hour < end)})
    for first, last in pairwise(cuts):
        support = [tier for hour, tier in sorted(usage.support) if hour <= first]
        tier = support[-1] if support else Support.NONE
        yield _Piece(first, last, bool(usage.io_optimized.at(first)), tier)


def _compute(book: PriceBook, usage: ClusterUsage, piece: _Piece) -> Iterator[Line]:
    by_vcpu: list[Price] = []
    by_acu: list[Price] = []
    if piece.support is not Support.NONE:
        by_vcpu.append(book.get(f"support.{piece.support}.vcpu"))
        by_acu.append(book.get(f"support.{piece.support}.acu"))
    if usage.insights:
        by_vcpu.append(book.get("insights.vcpu"))
        by_acu.append(book.get("insights.acu"))
    if usage.proxy:
        by_vcpu.append(book.get("proxy"))
    for instance, size, hours in _hours(usage.instances, piece):
        price = book.instance(size, piece.io_optimized)
        yield Line(usage.name, COMPUTE, f"{size}{piece.label}", hours, price, (instance,))
        for extra in by_vcpu:
            yield _beside(usage.name, extra, hours * _vcpu(price), instance)
    for serverless in usage.serverless:
        if serverless.capacity is None:
            continue
        price = book.get("acu.io-optimized" if piece.io_optimized else "acu.standard")
        acus = serverless.capacity.integral(piece.start, piece.end)
        yield Line(usage.name, COMPUTE, f"serverless{piece.label}", acus, price, (serverless.name,))
        for extra in by_acu:
            yield _beside(usage.name, extra, acus, serverless.name)


def _hours(instances: Iterable[Instance], piece: _Piece) -> Iterator[tuple[str, str, Fraction]]:
    for instance in instances:
        for span in instance.spans:
            if hours := span.billed(piece.start, piece.end):
                yield instance.name, span.size, hours


def _vcpu(price: Price) -> int:
    if not price.vcpu:
        raise PriceBookError(
            f"The price book does not say the vCPU of {price.item}: add vcpu = … to its row."
        )
    return price.vcpu


def _beside(of: str, price: Price, amount: Fraction, instance: str) -> Line:
    names = {"support": "Extended Support", "insights": "Database Insights Advanced", "proxy": "RDS Proxy"}
    family, _, tier = price.item.partition(".")
    tier = tier.partition(".")[0].replace("-", " ", 1).replace("-", "–") if family == "support" else ""
    what = f"{names[family]} {tier}".strip()
    section = SUPPORT if family == "support" else EXTRA
    return Line(of, section, what, amount, price, (instance,))


def _volume(book: PriceBook, usage: ClusterUsage, piece: _Piece) -> Iterator[Line]:
    kind = "io-optimized" if piece.io_optimized else "standard"
    if usage.volume is not None and usage.volume.points:
        price = book.get(f"storage.{kind}")
        amount = quantity(usage.volume, price, piece.start, piece.end)
        yield Line(usage.name, STORAGE, f"volume{piece.label}", amount, price)
    if piece.io_optimized:
        return
    for what, rate in (("page reads", usage.reads), ("log writes", usage.writes)):
        if rate is not None and rate.points:
            price = book.get("io.standard")
            yield Line(usage.name, IO, what, quantity(rate, price, piece.start, piece.end), price)


def _backups(book: PriceBook, usage: ClusterUsage, start: Fraction, end: Fraction) -> Iterator[Line]:
    curves = []
    if usage.retention_days > 1 and usage.backups is not None and usage.volume is not None:
        curves.append(("automated backups above the volume's size", usage.backups.over(usage.volume)))
    if usage.snapshots is not None:
        curves.append(("snapshots, each in full", usage.snapshots))
    for what, curve in curves:
        if not curve.points:
            continue
        price = book.get("backup")
        yield Line(usage.name, BACKUP, what, quantity(curve, price, start, end), price)


def _replicated(book: PriceBook, usage: ClusterUsage, start: Fraction, end: Fraction) -> Iterator[Line]:
    if usage.secondaries and usage.writes is not None:
        price = book.get("global.replicated-write-io")
        amount = quantity(usage.writes, price, start, end) * len(usage.secondaries)
        yield Line(usage.name, GLOBAL, "replicated log writes", amount, price)


def _amount(
    book: PriceBook, of: str, amount: Amount, start: Fraction, end: Fraction, *, section: str = EXTRA
) -> Line:
    price = book.get(amount.item)
    return Line(of, section, amount.what, quantity(amount.curve, price, start, end), price)


def _unknown(usage: ClusterUsage, pieces: list[_Piece]) -> Iterator[str]:
    """The quantities that the bill needs, but that were not measured."""
    pays_io = not all(piece.io_optimized for piece in pieces)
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


def _with_notes(found: Bill, lines: Iterable[Line] = ()) -> Bill:
    """Add the prices' notes, including those of `lines` that were dropped as 0."""
    notes = []
    for price in (line.price for line in (*found.lines, *lines)):
        if price.note:
            notes.append(f"[{price.fact}] {price.note}")
        if price.free:
            notes.append(
                f"[{price.fact}] each month {price.free.normalize():f} {price.unit} are free: taken off"
            )
    return replace(found, notes=tuple(dict.fromkeys((*found.notes, *notes))))


# When I/O-Optimized is cheaper than Standard (FACTS 8.37).
#
# With C the compute, S the storage and I the I/O at Standard prices, and C', S' the same at I/O-Optimized ones (whose
# I/O costs nothing), I/O-Optimized wins when
#
#     I  >  (C' - C) + (S' - S)
#
# As I/O-Optimized instances cost 1.30 times as much and storage 2.25 times, that is I > 0.30 C + 1.25 S for
# provisioned instances; for Serverless at 0.16 instead of 0.12 it is I > C/3 + 1.25 S. The price list rounds each
# instance's price, so the real prices are used here, and the factor is only close to 0.30.

SECONDS: Final = 3600


@dataclass(frozen=True, slots=True)
class BreakEven:
    """Both bills of one usage, and where they cross."""

    standard: Bill
    io_optimized: Bill
    terms: Mapping[str, Fraction]
    """The extra costs of I/O-Optimized in dollars: provisioned compute, serverless compute, storage."""
    io_price: Fraction
    """Dollars for one I/O."""
    rest: Fraction
    """Dollars of the cluster's own compute and storage on the Standard bill."""
    spent: Fraction
    """Dollars of its own I/O on the Standard bill."""

    @property
    def io_spend(self) -> Fraction:
        """Dollars of I/O at which both bills are the same."""
        return sum(self.terms.values(), Fraction(0))

    @property
    def ios(self) -> Fraction:
        """The number of I/Os at which both bills are the same."""
        return self.io_spend / self.io_price

    @property
    def ios_a_second(self) -> Fraction:
        """That number of I/Os for each second of the bill."""
        return self.ios / (self.standard.hours * SECONDS) if self.standard.hours else Fraction(0)

    @property
    def driver(self) -> str:
        """The largest term; empty if there is none."""
        return max(self.terms, key=lambda name: self.terms[name]) if self.io_spend else ""

    @property
    def share(self) -> Fraction:
        """I/O's share of the Standard bill's compute, storage and I/O at this point: AWS's "25 %"."""
        whole = self.rest + self.io_spend
        return self.io_spend / whole if whole else Fraction(0)

    @property
    def saved(self) -> Fraction:
        """Dollars that I/O-Optimized saves; negative if it costs more."""
        return self.standard.total - self.io_optimized.total

    def document(self) -> dict[str, Any]:
        return {
            "standard": str(self.standard.dollars),
            "io_optimized": str(self.io_optimized.dollars),
            "io_spend": str(dollars(self.io_spend)),
            "ios": float(self.ios),
            "ios_a_second": float(self.ios_a_second),
            "share_of_standard_bill": float(self.share),
            "terms": {name: str(dollars(cost)) for name, cost in self.terms.items()},
            "driver": self.driver,
            "io_optimized_saves": str(dollars(self.saved)),
            "known": not self.standard.not_measured,
        }


def break_even(book: PriceBook, usage: ClusterUsage, start: Number, end: Number) -> BreakEven:
    """Compare both storage types for the same usage. Raises PriceBookError."""
    standard = bill(book, replace(usage, io_optimized=NOTHING), start, end)
    optimized = bill(book, replace(usage, io_optimized=Curve.constant(1, start)), start, end)
    # Other Regions' clusters keep their own storage type.
    more = {
        "provisioned compute": _of(usage, optimized, COMPUTE, "hour") - _of(usage, standard, COMPUTE, "hour"),
        "serverless compute": _of(usage, optimized, COMPUTE, "ACU-hour")
        - _of(usage, standard, COMPUTE, "ACU-hour"),
        "storage": _of(usage, optimized, STORAGE, "GB-month") - _of(usage, standard, STORAGE, "GB-month"),
    }
    terms = {name: cost for name, cost in more.items() if cost}
    return BreakEven(
        standard,
        optimized,
        terms,
        exact(book.get("io.standard").price) / MILLION,
        rest=_of(usage, standard, COMPUTE) + _of(usage, standard, STORAGE),
        spent=_of(usage, standard, IO),
    )


def threshold(compute: Number, storage: Number, premium: Number = Fraction("0.30")) -> Fraction:
    """The I/O spend of FACTS 8.37, from the costs of compute and storage at Standard prices, in dollars.

    `premium`: the extra cost of I/O-Optimized compute, as a share: 0.30, or 1/3 for Serverless at 0.16.
    """
    return exact(premium) * exact(compute) + Fraction("1.25") * exact(storage)


def share(compute: Number, storage: Number, premium: Number = Fraction("0.30")) -> Fraction:
    """That spend as a share of the Standard bill, like AWS's "25 %" (FACTS 8.37)."""
    spend = threshold(compute, storage, premium)
    whole = exact(compute) + exact(storage) + spend
    return spend / whole if whole else Fraction(0)


def _of(usage: ClusterUsage, found: Bill, section: str, unit: str = "") -> Fraction:
    """Dollars of the cluster's own lines in a section, and with a unit if one is given."""
    lines = (line for line in found.lines if line.of == usage.name and line.section == section)
    return sum((line.cost for line in lines if unit in ("", line.price.unit)), Fraction(0))


# The price level of Extended Support for an Aurora PostgreSQL version on a day (FACTS 8.45).

CALENDAR: Final[Mapping[int, tuple[date, date | None]]] = MappingProxyType(
    {
        11: (date(2024, 4, 1), date(2026, 4, 1)),
        12: (date(2025, 3, 1), date(2027, 3, 1)),
        13: (date(2026, 3, 1), date(2028, 3, 1)),
        14: (date(2027, 3, 1), None),
    }
)
"""By major version: when charges begin, and when the price of year 3 begins (None: unknown)."""


def support_on(major: int, day: date) -> Support:
    """The price level of a version on a day; versions newer than the calendar's are in standard support.

    Raises ValueError for a version that is older than the calendar.
    """
    if major < min(CALENDAR):
        raise ValueError(f"the calendar of Extended Support begins with version {min(CALENDAR)}")
    if major not in CALENDAR:
        return Support.NONE
    first, third = CALENDAR[major]
    if day < first:
        return Support.NONE
    return Support.YEAR_3 if third is not None and day >= third else Support.YEARS_1_2
