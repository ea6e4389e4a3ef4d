"""Parses a TOML plan of databases, so that they can be priced before they are built.

`EXAMPLE_PLAN` is a complete plan, which `aurora-lab bill --example` prints. `[cluster]`, `[rds]` and `[dsql]` are each
optional, and those in one file are compared. Counts are totals for the whole period, except in `requests`.

Every key changes the bill, or gets an error or a note. So does every missing key that AWS always charges for.
"""

import re
import tomllib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Final

from aurora_lab.models.billing import HOURS_PER_MONTH
from aurora_lab.models.curves import ZERO_CURVE, Curve
from aurora_lab.models.extended_support import SupportTier, support_tier_on
from aurora_lab.models.plan_schedule import (
    HOURS_PER_DAY,
    MAX_HOURS,
    read_running_hours,
    read_schedule,
)
from aurora_lab.models.plan_serverless import ServerlessRows
from aurora_lab.models.plan_table import PlanError, PlanTable, format_amount, locate_error
from aurora_lab.models.price_book import INSTANCE_CLASS_PATTERN, Price, item_unit, own_price, price_book
from aurora_lab.models.toml_errors import KeyPath, describe_syntax_error
from aurora_lab.models.usage import (
    ClusterUsage,
    DsqlTransaction,
    DsqlUsage,
    InstanceSpan,
    InstanceUsage,
    ItemUsage,
    RdsInstanceUsage,
    ServerlessUsage,
    transaction_dpus,
)

EXAMPLE_PLAN: Final = Path(__file__).with_name("plan.toml").read_text(encoding="utf-8")
MAX_INSTANCE_COUNT = 1000
MAX_CLUSTER_INSTANCES = 16
"""A writer and 15 readers (FACTS 1.24)."""
FEW_IOS = 100_000
"""A count below this costs less than two cents, so the plan's author probably meant millions."""
DEFAULT_VERSION = "17"
OLDEST_VERSION_WITHOUT_DATE = 15
_ONE_REGION = (
    "a plan has one Region's prices, also for its secondaries. To see the difference, price this one as the "
    "[cluster] of a second plan, with its own region and [prices]"
)
_PRIMARY_ONLY_KEYS = {
    "region": _ONE_REGION,
    "prices": _ONE_REGION,
    "log_writes": "a secondary is billed for as many as the primary",
}
_VERSION_PATTERN = re.compile(r"(\d{1,2})(\.\d{1,2})?")


@dataclass(frozen=True, slots=True)
class Plan:
    """The usage to be priced, from hour 0 to `hours`."""

    name: str
    hours: Fraction
    cluster: ClusterUsage | None
    database: RdsInstanceUsage | None
    dsql: DsqlUsage | None
    region: str = ""
    """Empty for the price book's Region."""
    prices: tuple[Price, ...] = ()
    notes: tuple[str, ...] = ()
    defaults: tuple[str, ...] = ()
    """The settings that were assumed, each as `key = value`."""
    class_paths: Mapping[str, KeyPath] = field(default_factory=dict)
    """Where each instance class is first named."""


@dataclass(frozen=True, slots=True)
class _Period:
    hours: Fraction
    start_date: date | None


def read_plan(text: str, source: str = "The plan") -> Plan:
    """Parse a plan from TOML. Raise PlanError if it is invalid. `source` names the text in error messages."""
    try:
        plan = _parse_plan(PlanTable(tomllib.loads(text, parse_float=Decimal), "", ""))
    except tomllib.TOMLDecodeError as error:
        raise PlanError(describe_syntax_error(text, source, error)) from error
    except PlanError as error:
        raise locate_error(text, source, str(error), error.path) from error
    if not (plan.cluster or plan.database or plan.dsql):
        raise PlanError(f"{source} has nothing to price: it needs [cluster], [rds] or [dsql].")
    return plan


def _parse_plan(root: PlanTable) -> Plan:
    name = root.read_str("name", "plan")
    hours = root.read_number("hours", HOURS_PER_MONTH, MAX_HOURS)
    if not hours:
        raise root.error("must be above 0.", "hours")
    if hours < HOURS_PER_MONTH:
        root.note(
            "is the whole period, with its nights and weekends. Storage and backups are billed for only "
            f"{format_amount(hours)} hours, too, and not for a month.",
            "hours",
        )
    elif hours > HOURS_PER_MONTH:
        root.note(
            "is more than a month. Counts such as page_reads are for all of it, not for each month.", "hours"
        )
    period = _Period(hours, root.read_date("date"))
    region = root.read_str("region")
    cluster = root.read_table("cluster", "[cluster]")
    database = root.read_table("rds", "[rds]")
    dsql = root.read_table("dsql", "[dsql]")
    prices = root.read_table("prices", "[prices]")
    root.reject_unknown_keys()
    usage = _parse_primary(cluster, period, name) if cluster else None
    if period.start_date and not (usage and usage.support):
        root.note("only decides the price of Aurora's Extended Support, and this plan has none.", "date")
    return Plan(
        name,
        hours,
        usage,
        _parse_rds_instance(database, period) if database else None,
        _parse_dsql(dsql, period) if dsql else None,
        region,
        tuple(_parse_prices(prices)) if prices else (),
        tuple(root.findings.notes),
        tuple(root.findings.defaults),
        root.findings.class_paths,
    )


def _parse_prices(table: PlanTable) -> Iterator[Price]:
    for key in table.list_keys():
        # TOML reads a dotted key without quotes as nested tables.
        if isinstance(table.read_raw(key), dict) and (nested := table.read_table(key, "")):
            yield from _parse_prices(nested)
            continue
        name = table.qualified_key(key).partition(".")[2]
        item = f"instance.{name}" if INSTANCE_CLASS_PATTERN.fullmatch(name) else name
        if item_unit(item) is None:
            hint = price_book().suggest_items(item) or " Put [prices] last, and only prices below it."
            raise table.error(
                f'is not an item, such as "storage.standard" or "instance.db.r6g.large".{hint}', key
            )
        table.read_number(key)
        yield own_price(item, Decimal(table.read_raw(key)))


def _parse_primary(table: PlanTable, period: _Period, name: str) -> ClusterUsage:
    rows = table.read_tables("secondaries", "{ name = …, instances = [ … ] }")
    primary = _parse_cluster(table, period, name, None, is_global=bool(rows))
    if not rows:
        return primary
    for row in rows:
        for key in row.list_keys():
            if reason := _PRIMARY_ONLY_KEYS.get(key):
                raise row.error(f"is not a known key. Remove it: {reason}.", key)
    table.note(
        "are priced like the primary's Region, though prices differ between Regions. To include data transfer to "
        "them, add it to other_region_gb [9.15].",
        "secondaries",
    )
    table.note(
        "have no replicated writes on this bill. AWS charges for them on either storage type: add log_writes to "
        "[cluster] [8.8]."
        if primary.writes == ZERO_CURVE
        else "on Standard pay for their own log writes, besides the replicated ones. We assume as many as the "
        "primary's, which no source confirms [9.15].",
        "secondaries",
    )
    if primary.proxy or primary.insights or primary.serverless:
        table.note(
            "don't inherit proxy, insights_advanced, min_acu or max_acu. Set those for each.", "secondaries"
        )
    names = [row.read_str("name", f"secondary {position}") for position, row in enumerate(rows, 1)]
    secondaries = (
        _parse_cluster(row, period, f"{own} (secondary)" if own == name else own, primary, is_global=True)
        for row, own in zip(rows, names, strict=True)
    )
    return replace(primary, secondaries=tuple(secondaries))


def _parse_cluster(
    table: PlanTable,
    period: _Period,
    name: str,
    primary: ClusterUsage | None,
    *,
    is_global: bool,
) -> ClusterUsage:
    """`primary` is given for a secondary cluster."""
    io_optimized = table.read_str("storage_type", "aurora", ("aurora", "aurora-iopt1")) == "aurora-iopt1"
    retention = table.read_int("backup_retention_days", 1, 1, 35)
    table.record_default("storage_type", '"aurora" (Standard)')
    table.record_default("backup_retention_days", "1")
    volume = _parse_volume(table, primary)
    reads, writes = _parse_io_rates(table, period, is_primary=primary is None)
    if io_optimized and (reads.points or writes.points):
        table.note("is I/O-Optimized, so its own I/Os are free.")
    elif not io_optimized:
        rates = {"page_reads": reads} if primary else {"page_reads": reads, "log_writes": writes}
        if missing := [key for key, rate in rates.items() if not rate.points]:
            table.note(f"has no {' or '.join(missing)}, so none are billed. Standard charges for each.")
    proxy = table.read_bool("proxy")
    pause_blocker = "behind RDS Proxy" if proxy else "in a global database" if is_global else ""
    rows = table.read_tables("instances", '{ class = "db.r6g.large", count = 2 }')
    instances = tuple(_parse_instances(rows, period))
    serverless = ServerlessRows(table, period.hours, pause_blocker, spares_readers=not (proxy or primary))
    if serverless.curves and primary is None:  # a secondary has no writer
        serverless.follow_writer(instances[0].spans[0] if instances else None)
    serverless.note_limits(table)
    usage = ClusterUsage(
        name=name,
        instances=instances,
        serverless=tuple(_parse_serverless(serverless)),
        io_optimized=Curve.constant(1) if io_optimized else ZERO_CURVE,
        volume=_constant_or_zero(volume),
        reads=reads,
        writes=writes,
        backups=_parse_automated_backups(table, retention, volume),
        retention_days=retention,
        snapshots=_parse_snapshots(table, volume),
        support=_parse_support_tiers(table, period, primary),
        insights=table.read_bool("insights_advanced"),
        proxy=proxy,
        amounts=_parse_other_items(table, period),
    )
    table.reject_unknown_keys()
    count = len(usage.instances) + len(usage.serverless)
    if not count:
        table.note("has no instances or serverless, so nothing can query it, and no compute is billed.")
    elif count > MAX_CLUSTER_INSTANCES:
        table.note(f"has {count} instances, but AWS allows {MAX_CLUSTER_INSTANCES} in a cluster.")
    return usage


def _parse_volume(table: PlanTable, primary: ClusterUsage | None) -> Fraction:
    """Return the size of the volume in GB. A secondary holds all of the primary's (FACTS 9.15)."""
    size = table.read_number("storage_gb")
    primary_size = primary.volume.at(0) if primary and primary.volume else Fraction(0)
    if size < primary_size:
        table.note(f"holds the primary's whole volume, so it is billed for {format_amount(primary_size)} GB.")
    elif not size:
        table.note("has no storage_gb, so no storage is billed.")
    return max(size, primary_size)


def _parse_io_rates(table: PlanTable, period: _Period, is_primary: bool) -> tuple[Curve, Curve]:
    """Return the page reads and log writes per hour: the totals, plus those of `requests`. A secondary only reads."""
    reads = table.read_number("page_reads") / period.hours
    writes = table.read_number("log_writes") / period.hours if is_primary else Fraction(0)
    for key, rate in (("page_reads", reads), ("log_writes", writes)):
        if 0 < rate * period.hours < FEW_IOS:
            table.note("counts single I/Os, not millions. Write 200 million as 200e6.", key)
    for row in table.read_tables("requests", "{ per_second = 100, page_reads = 2.5, log_writes = 1 }"):
        if not row.has_key("per_second"):
            raise row.error("has no per_second: write it as per_second = 100.")
        per_hour = row.read_number("per_second") * 3600 * read_schedule(row).share
        row_reads = row.read_number("page_reads")
        row_writes = row.read_number("log_writes") if is_primary else 0
        row.reject_unknown_keys()
        if not (row_reads or row_writes):
            row.note("has no page_reads or log_writes, so its requests cost nothing.")
        reads += per_hour * row_reads
        writes += per_hour * row_writes
    return _constant_or_zero(reads), _constant_or_zero(writes)


def _parse_automated_backups(table: PlanTable, retention_days: int, volume: Fraction) -> Curve:
    """Return the size of the automated backups: as given, or the volume plus the retained changes (FACTS 8.36)."""
    keys = [key for key in ("backup_gb", "changed_gb_per_day") if table.has_key(key)]
    if len(keys) > 1:
        raise table.error("can't be combined with changed_gb_per_day: remove one of them.", "backup_gb")
    if not keys:
        if retention_days > 1:
            table.note(f"has no changed_gb_per_day, so its {retention_days} days of backups aren't billed.")
        return ZERO_CURVE
    (key,) = keys
    amount = table.read_number(key)
    if retention_days == 1:
        table.note("costs nothing, because one day of backups is free. Set backup_retention_days.", key)
    elif key == "backup_gb" and amount <= volume:
        table.note("costs nothing, because backups are free up to storage_gb.", key)
    elif key == "changed_gb_per_day" and amount > volume:
        table.note("counts only up to storage_gb, the most that AWS bills for a day.", key)
    return _constant_or_zero(amount if key == "backup_gb" else volume + retention_days * min(amount, volume))


def _parse_class(table: PlanTable) -> str:
    instance_class = table.read_str("class")
    if not instance_class:
        raise table.error('has no class: write it as class = "db.r6g.large".')
    if instance_class == "db.serverless":
        raise table.error("is db.serverless: list it under serverless, with its acu or capacity.", "class")
    if not INSTANCE_CLASS_PATTERN.fullmatch(instance_class):
        raise table.error(f'must be a name such as "db.r6g.large", not {instance_class!r}.', "class")
    if instance_class.startswith("db.t"):
        table.note(
            "is burstable. CPU credits beyond its baseline cost extra, and aren't billed here.", "class"
        )
    table.findings.class_paths.setdefault(instance_class, (*table.path, "class"))
    return instance_class


def _parse_instances(rows: list[PlanTable], period: _Period) -> Iterator[InstanceUsage]:
    for position, row in enumerate(rows, 1):
        instance_class = _parse_class(row)
        names = _parse_instance_names(row, f"{instance_class} {position}")
        span = InstanceSpan(Fraction(0), read_running_hours(row, period.hours), instance_class)
        row.reject_unknown_keys()
        yield from (InstanceUsage(name, (span,)) for name in names)


def _parse_serverless(rows: ServerlessRows) -> Iterator[ServerlessUsage]:
    for position, (row, curve) in enumerate(rows.curves.items(), 1):
        names = _parse_instance_names(row, f"serverless {position}")
        row.reject_unknown_keys()
        yield from (ServerlessUsage(name, curve) for name in names)


def _parse_instance_names(row: PlanTable, prefix: str) -> list[str]:
    """Return a name for each of the row's `count` instances."""
    count = row.read_int("count", 1, 1, MAX_INSTANCE_COUNT)
    row.record_default("count", "1")
    return [f"{prefix}.{index + 1}" for index in range(count)]


def _parse_snapshots(table: PlanTable, volume: Fraction) -> Curve:
    total = Fraction(0)
    for row in table.read_tables("snapshots", "{ gb = 150, count = 10 }"):
        total += row.read_number("gb", volume) * row.read_int("count", 1, 1, 100_000)
        row.record_default("gb", format_amount(volume))
        row.reject_unknown_keys()
    return _constant_or_zero(total)


def _parse_support_tiers(
    table: PlanTable, period: _Period, primary: ClusterUsage | None
) -> tuple[tuple[Fraction, SupportTier], ...]:
    """Return the Extended Support tiers by hour, or none if it is never charged. The tier may change on any day."""
    key = "engine_version"
    if primary is None:
        table.record_default(key, f'"{DEFAULT_VERSION}"')
    elif not table.has_key(key):
        return primary.support
    version = table.read_str(key, DEFAULT_VERSION)
    match = _VERSION_PATTERN.fullmatch(version)
    if match is None:
        raise table.error(
            f"must be a version such as 17 or 13.20, not {version!r}. Plans are for PostgreSQL.", key
        )
    if period.start_date is None:
        if int(match[1]) < OLDEST_VERSION_WITHOUT_DATE:
            raise table.error(
                "may be in Extended Support: write date = 2026-12-01, or whichever day the plan begins, at the top "
                "of the file.",
                key,
            )
        tiers = []
    else:
        days = range(int(period.hours // HOURS_PER_DAY) + 1)
        first_day = period.start_date.toordinal()
        try:
            tiers = [support_tier_on(int(match[1]), date.fromordinal(first_day + day)) for day in days]
        except ValueError as error:
            raise table.error(f"cannot be priced: {error}.", key) from error
    if all(tier is SupportTier.NONE for tier in tiers):
        if table.has_key(key):
            table.note("is taken to be in standard support, which costs nothing extra.", key)
        return ()
    changes = [(day, tier) for day, tier in enumerate(tiers) if day == 0 or tier != tiers[day - 1]]
    return tuple((Fraction(HOURS_PER_DAY * day), tier) for day, tier in changes)


def _parse_other_items(table: PlanTable, period: _Period) -> tuple[ItemUsage, ...]:
    keys = {
        "cross_az_gb": ("transfer.cross-az", "transfer between AZs"),
        "other_region_gb": ("transfer.other-region", "transfer to another Region"),
        "internet_gb": ("transfer.internet", "transfer to the internet"),
        "data_api_requests": ("data-api", "Data API"),
        "snapshot_export_gb": ("snapshot-export", "snapshot export"),
    }
    return tuple(
        ItemUsage(item, label, Curve.constant(total / period.hours))
        for key, (item, label) in keys.items()
        if (total := table.read_number(key))
    )


def _parse_rds_instance(table: PlanTable, period: _Period) -> RdsInstanceUsage:
    instance_class = _parse_class(table)
    storage_type = table.read_str("storage_type", "gp3", ("gp3", "io1"))
    multi_az = table.read_bool("multi_az")
    table.record_default("storage_type", '"gp3"')
    table.record_default("multi_az", "false")
    if storage_type == "io1" and multi_az:
        raise table.error(
            "can't be priced: the price book has io1 prices for Single-AZ only. Choose gp3, or multi_az = false.",
            "storage_type",
        )
    if storage_type == "io1" and not table.read_number("iops"):
        table.note("has no iops, so none are billed. io1 charges for each.")
    usage = RdsInstanceUsage(
        name=table.read_str("name", "rds"),
        spans=(InstanceSpan(Fraction(0), period.hours, instance_class),),
        multi_az=multi_az,
        storage_type=storage_type,
        storage=_constant_or_zero(_parse_volume(table, None)),
        iops=_constant_or_zero(table.read_number("iops")),
        backups=_constant_or_zero(table.read_number("backup_over_free_gb")),
    )
    table.reject_unknown_keys()
    return usage


def _parse_dsql(table: PlanTable, period: _Period) -> DsqlUsage:
    multi_region = table.read_bool("multi_region")
    total = table.read_number("dpu")
    for row in table.read_tables(
        "transactions", "{ count = …, seconds = …, read_bytes = …, written_bytes = … }"
    ):
        transaction = DsqlTransaction(
            row.read_number("seconds"),
            row.read_number("read_bytes") if row.has_key("read_bytes") else None,
            row.read_number("written_bytes") if row.has_key("written_bytes") else None,
        )
        total += row.read_number("count", 1) * transaction_dpus(transaction, multi_region)
        row.record_default("count", "1")
        row.reject_unknown_keys()
    if not total:
        table.note("has no dpu or transactions, so no work is billed.")
    if multi_region:
        table.note(
            "only doubles the written_bytes of transactions. The other Region's storage and reads aren't billed here.",
            "multi_region",
        )
    usage = DsqlUsage(
        table.read_str("name", "dsql"),
        _constant_or_zero(total / period.hours),
        _constant_or_zero(_parse_volume(table, None)),
    )
    table.reject_unknown_keys()
    return usage


def _constant_or_zero(amount: Fraction) -> Curve:
    return Curve.constant(amount) if amount else ZERO_CURVE
