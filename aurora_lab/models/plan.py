"""Parses a TOML plan of databases, so that they can be priced before they are built.

`EXAMPLE_PLAN` is a complete plan, which `aurora-lab bill --example` prints. `[cluster]`, `[rds]` and `[dsql]` are each
optional, and those in one file are compared. Counts are totals for the whole period, except in `requests`.
"""

from __future__ import annotations

import re
import tomllib
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Any, Final

from aurora_lab.models.billing import HOURS_PER_MONTH
from aurora_lab.models.curves import ZERO_CURVE, Curve
from aurora_lab.models.extended_support import SupportTier, support_tier_on
from aurora_lab.models.plan_table import PlanError, PlanTable, parse_number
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
MAX_ACUS = 256
"""The maximum capacity of an instance (FACTS 5.2)."""
MAX_HOURS = 100_000
MAX_INSTANCE_COUNT = 1000
MAX_CURVE_POINTS = 20_000
HOURS_PER_DAY = 24
_VERSION_PATTERN = re.compile(r"(\d{1,2})(\.\d{1,2})?")


@dataclass(frozen=True, slots=True)
class Plan:
    """The usage to be priced, from hour 0 to `hours`."""

    name: str
    hours: Fraction
    cluster: ClusterUsage | None
    database: RdsInstanceUsage | None
    dsql: DsqlUsage | None


@dataclass(frozen=True, slots=True)
class _Period:
    hours: Fraction
    start_date: date | None


def read_plan(text: str, source: str = "The plan") -> Plan:
    """Parse a plan from TOML. Raise PlanError if it is invalid. `source` names the text in error messages."""
    try:
        values = tomllib.loads(text, parse_float=Decimal)
    except tomllib.TOMLDecodeError as error:
        raise PlanError(f"{source} is not valid TOML: {error}.") from error
    root = PlanTable(values, "", "")
    name = root.read_str("name", "plan")
    hours = root.read_number("hours", HOURS_PER_MONTH, MAX_HOURS)
    if not hours:
        raise PlanError("hours must be above 0.")
    period = _Period(hours, root.read_date("date"))
    cluster = root.read_table("cluster", "[cluster]")
    database = root.read_table("rds", "[rds]")
    dsql = root.read_table("dsql", "[dsql]")
    root.reject_unknown_keys()
    if not (cluster or database or dsql):
        raise PlanError(f"{source} has nothing to price: it needs [cluster], [rds] or [dsql].")
    return Plan(
        name,
        hours,
        _parse_cluster(cluster, period, name) if cluster else None,
        _parse_rds_instance(database, period) if database else None,
        _parse_dsql(dsql, period) if dsql else None,
    )


def _parse_cluster(table: PlanTable, period: _Period, name: str, is_primary: bool = True) -> ClusterUsage:
    storage_type = table.read_str("storage_type", "aurora", ("aurora", "aurora-iopt1"))
    retention = table.read_int("backup_retention_days", 1, 1, 35)
    secondaries = (
        table.read_tables("secondaries", "{ name = …, storage_gb = …, instances = [ … ] }")
        if is_primary
        else []
    )
    instances = table.read_tables("instances", '{ class = "db.r6g.large", count = 2 }')
    serverless = table.read_tables("serverless", "{ count = 1, acu = 2.5 }")
    snapshots = table.read_tables("snapshots", "{ gb = 150, count = 10 }")
    reads, writes = _parse_io_rates(table, period, is_primary)
    usage = ClusterUsage(
        name=name,
        instances=tuple(
            item for index, row in enumerate(instances) for item in _parse_instances(row, period, index)
        ),
        serverless=tuple(
            item for index, row in enumerate(serverless) for item in _parse_serverless(row, period, index)
        ),
        io_optimized=Curve.constant(1) if storage_type == "aurora-iopt1" else ZERO_CURVE,
        volume=_parse_level(table, "storage_gb"),
        reads=reads,
        writes=writes,
        backups=_parse_automated_backups(table, retention),
        retention_days=retention,
        snapshots=_parse_snapshots(snapshots),
        support=_parse_support_tiers(table, period),
        insights=table.read_bool("insights_advanced"),
        proxy=table.read_bool("proxy"),
        secondaries=tuple(
            _parse_secondary(row, period, position) for position, row in enumerate(secondaries, 1)
        ),
        amounts=_parse_other_items(table, period),
    )
    table.reject_unknown_keys()
    return usage


def _parse_secondary(table: PlanTable, period: _Period, position: int) -> ClusterUsage:
    return _parse_cluster(table, period, table.read_str("name", f"secondary {position}"), is_primary=False)


def _parse_io_rates(table: PlanTable, period: _Period, is_primary: bool) -> tuple[Curve, Curve]:
    """Return the page reads and log writes per hour: the totals, plus those of `requests`. A secondary only reads."""
    reads = table.read_number("page_reads") / period.hours
    writes = table.read_number("log_writes") / period.hours if is_primary else Fraction(0)
    for row in table.read_tables("requests", "{ per_second = 100, page_reads = 2.5, log_writes = 1 }"):
        if not row.has_key("per_second"):
            raise PlanError(f"{row.where} has no per_second: write it as per_second = 100.")
        share_of_day = row.read_number("hours_per_day", HOURS_PER_DAY, HOURS_PER_DAY) / HOURS_PER_DAY
        per_hour = row.read_number("per_second") * 3600 * share_of_day
        reads += per_hour * row.read_number("page_reads")
        if is_primary:
            writes += per_hour * row.read_number("log_writes")
        row.reject_unknown_keys()
    return _constant_or_zero(reads), _constant_or_zero(writes)


def _parse_automated_backups(table: PlanTable, retention_days: int) -> Curve:
    """Return the size of the automated backups: as given, or the volume plus the retained changes (FACTS 8.36)."""
    if not table.has_key("changed_gb_per_day"):
        return _parse_level(table, "backup_gb")
    if table.has_key("backup_gb"):
        raise PlanError(f"{table.where} has both backup_gb and changed_gb_per_day: remove one of them.")
    volume = table.read_number("storage_gb")
    # AWS never bills more than the volume's size for each retained day.
    daily_gb = min(table.read_number("changed_gb_per_day"), volume)
    return _constant_or_zero(volume + retention_days * daily_gb)


def _parse_instances(table: PlanTable, period: _Period, row_index: int) -> list[InstanceUsage]:
    instance_class = table.read_str("class")
    if not instance_class:
        raise PlanError(f'{table.where} has no class: write it as class = "db.r6g.large".')
    if instance_class == "db.serverless":
        raise PlanError(
            f"{table.where} is db.serverless: list it under serverless, with its acu or capacity."
        )
    count = table.read_int("count", 1, 1, MAX_INSTANCE_COUNT)
    hours = table.read_number("hours", period.hours, MAX_HOURS)
    if not 0 < hours <= period.hours:
        raise PlanError(
            f"{table.where}.hours must be above 0 and at most the plan's {float(period.hours):g}."
        )
    table.reject_unknown_keys()
    span = InstanceSpan(Fraction(0), hours, instance_class)
    return [InstanceUsage(f"{instance_class} {row_index + 1}.{index + 1}", (span,)) for index in range(count)]


def _parse_serverless(table: PlanTable, period: _Period, row_index: int) -> list[ServerlessUsage]:
    count = table.read_int("count", 1, 1, MAX_INSTANCE_COUNT)
    if table.has_key("acu") == table.has_key("capacity"):
        raise PlanError(f"{table.where} needs either acu or capacity: one figure, or a list of [hour, ACU].")
    if table.has_key("acu"):
        curve = Curve.constant(table.read_number("acu", 0, MAX_ACUS))
    else:
        curve = _parse_capacity(table.read_raw("capacity"), table.qualified_key("capacity"))
    repeat_hours = table.read_number("repeat_hours", 0, MAX_HOURS)
    if repeat_hours:
        if period.hours / repeat_hours * max(1, len(curve.points)) > MAX_CURVE_POINTS:
            raise PlanError(f"{table.where}.repeat_hours is too short for so many hours: make it longer.")
        curve = curve.repeated(repeat_hours, period.hours)
    table.reject_unknown_keys()
    return [ServerlessUsage(f"serverless {row_index + 1}.{index + 1}", curve) for index in range(count)]


def _parse_capacity(value: Any, name: str) -> Curve:
    if (
        not isinstance(value, list)
        or not value
        or not all(isinstance(point, list) and len(point) == 2 for point in value)
    ):
        raise PlanError(f"{name} must be a list of [hour, ACU], such as [[0, 0.5], [8, 4]].")
    points = [
        (
            parse_number(hour, f"the hour of point {position} in {name}", MAX_HOURS),
            parse_number(acu, f"the ACU of point {position} in {name}", MAX_ACUS),
        )
        for position, (hour, acu) in enumerate(value, 1)
    ]
    if points[0][0] != 0:
        raise PlanError(f"{name} must begin at hour 0: put [0, ACU] before its other points.")
    try:
        return Curve(tuple(points))
    except ValueError as error:
        raise PlanError(f"{name} must have increasing hours: sort its points.") from error


def _parse_snapshots(tables: list[PlanTable]) -> Curve:
    total = Fraction(0)
    for table in tables:
        total += table.read_number("gb") * table.read_int("count", 1, 1, 100_000)
        table.reject_unknown_keys()
    return _constant_or_zero(total)


def _parse_support_tiers(table: PlanTable, period: _Period) -> tuple[tuple[Fraction, SupportTier], ...]:
    """Return the Extended Support tiers by hour. Each day is looked up, because the tier may change during the plan."""
    version = table.read_str("engine_version", "17")
    match = _VERSION_PATTERN.fullmatch(version)
    if match is None:
        raise PlanError(
            f"{table.qualified_key('engine_version')} must be a version such as 17 or 13.20, not {version!r}."
        )
    if period.start_date is None:
        if int(match[1]) < 15:
            raise PlanError(
                f"{table.qualified_key('engine_version')} may be in Extended Support: write date = 2026-12-01, "
                "or whichever day "
                "the plan begins, at the top of the file."
            )
        return ()
    days = range(int(period.hours // HOURS_PER_DAY) + 1)
    first_day = period.start_date.toordinal()
    try:
        tiers = [support_tier_on(int(match[1]), date.fromordinal(first_day + day)) for day in days]
    except ValueError as error:
        raise PlanError(f"{table.qualified_key('engine_version')} cannot be priced: {error}.") from error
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
    usages = [ItemUsage(item, label, _parse_rate(table, key, period)) for key, (item, label) in keys.items()]
    return tuple(usage for usage in usages if usage.curve.points)


def _parse_rds_instance(table: PlanTable, period: _Period) -> RdsInstanceUsage:
    instance_class = table.read_str("class")
    if not instance_class:
        raise PlanError('rds has no class: write it as class = "db.r6g.large".')
    storage_type = table.read_str("storage_type", "gp3", ("gp3", "io1"))
    multi_az = table.read_bool("multi_az")
    if storage_type == "io1" and multi_az:
        raise PlanError(
            "rds: the price book has io1 prices for Single-AZ only: choose gp3, or multi_az = false."
        )
    usage = RdsInstanceUsage(
        name=table.read_str("name", "rds"),
        spans=(InstanceSpan(Fraction(0), period.hours, instance_class),),
        multi_az=multi_az,
        storage_type=storage_type,
        storage=_parse_level(table, "storage_gb"),
        iops=_parse_level(table, "iops"),
        backups=_parse_level(table, "backup_over_free_gb"),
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
        row.reject_unknown_keys()
    usage = DsqlUsage(
        table.read_str("name", "dsql"),
        Curve.constant(total / period.hours),
        _parse_level(table, "storage_gb"),
    )
    table.reject_unknown_keys()
    return usage


def _parse_level(table: PlanTable, key: str) -> Curve:
    return _constant_or_zero(table.read_number(key))


def _constant_or_zero(amount: Fraction) -> Curve:
    return Curve.constant(amount) if amount else ZERO_CURVE


def _parse_rate(table: PlanTable, key: str, period: _Period) -> Curve:
    """Return the hourly rate that spreads a total evenly over the period."""
    return _parse_level(table, key).scaled_by(1 / period.hours)
