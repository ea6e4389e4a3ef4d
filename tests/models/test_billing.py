"""Tests bills against the fact table's worked examples, and the invariants of every bill."""

from dataclasses import replace
from datetime import date
from decimal import Decimal
from fractions import Fraction

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.models.billing import (
    COMPUTE,
    HOURS_PER_MONTH,
    IO,
    SUPPORT,
    Bill,
    bill,
    bill_dsql,
    bill_rds_instance,
)
from aurora_lab.models.break_even import compute_break_even
from aurora_lab.models.curves import Curve
from aurora_lab.models.extended_support import SupportTier, support_tier_on
from aurora_lab.models.money import format_money, round_dollars
from aurora_lab.models.price_book import price_book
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

BOOK = price_book()
OPTIMIZED = Curve.constant(1)

AMOUNTS = st.integers(0, 10**8).map(lambda number: Fraction(number, 100))
HOURS = st.integers(0, 60_000).map(lambda number: Fraction(number, 60))
CURVES = st.lists(st.tuples(HOURS, AMOUNTS), max_size=4).map(Curve.steps)
LEVELS = st.lists(st.tuples(HOURS, st.sampled_from([0, 1])), max_size=3).map(Curve.steps)
SPANS = st.builds(
    lambda start, length, size: InstanceSpan(start, None if length is None else start + length, size),
    HOURS,
    st.none() | HOURS,
    st.sampled_from(["db.t4g.medium", "db.r6g.large", "db.r6g.4xlarge"]),
)
CLUSTER_USAGES = st.builds(
    ClusterUsage,
    name=st.just("shop"),
    instances=st.lists(SPANS, max_size=3).map(lambda spans: (InstanceUsage("shop-1", tuple(spans)),)),
    serverless=st.lists(st.builds(ServerlessUsage, st.just("shop-9"), CURVES), max_size=2).map(tuple),
    io_optimized=LEVELS,
    volume=CURVES,
    reads=CURVES,
    writes=CURVES,
    backups=CURVES,
    retention_days=st.sampled_from([1, 7]),
    snapshots=CURVES,
    support=st.lists(st.tuples(HOURS, st.sampled_from(SupportTier)), max_size=2).map(tuple),
    insights=st.booleans() | LEVELS,
    proxy=st.booleans() | LEVELS,
    amounts=st.just(()),
)
GLOBAL_USAGES = st.builds(
    lambda primary, secondary: replace(primary, secondaries=(replace(secondary, name="eu"),)),
    CLUSTER_USAGES,
    CLUSTER_USAGES,
)


def instances(size: str, count: int = 1) -> tuple[InstanceUsage, ...]:
    return tuple(
        InstanceUsage(f"shop-{number}", (InstanceSpan(Fraction(0), None, size),)) for number in range(count)
    )


def serverless(acus: float) -> tuple[ServerlessUsage, ...]:
    return (ServerlessUsage("shop-1", Curve.constant(acus)),)


def monthly_bill(usage: ClusterUsage) -> Bill:
    return bill(BOOK, usage, 0, HOURS_PER_MONTH)


def test_eight_acus_cost_3_7_times_provisioned_instance_with_same_memory() -> None:
    """FACTS 5.24."""
    pinned = bill(BOOK, ClusterUsage("shop", serverless=serverless(8)), 0, 1)
    provisioned = bill(BOOK, ClusterUsage("shop", instances("db.r6g.large")), 0, 1)
    assert (pinned.rounded_total, provisioned.rounded_total) == (Decimal("0.96"), Decimal("0.26"))
    assert round(float(pinned.total / provisioned.total), 1) == 3.7
    cost_ratio = provisioned.total / pinned.total
    assert round(float(cost_ratio), 2) == 0.27
    assert round(float(8 * cost_ratio), 1) == 2.2


def test_io_optimized_break_even_share_matches_fact_table() -> None:
    """FACTS 8.37, for Serverless at $0.16 per ACU-hour, and for storage alone."""
    break_even = compute_break_even(BOOK, ClusterUsage("shop", serverless=serverless(4)), 0, HOURS_PER_MONTH)
    assert break_even.share == Fraction(1, 4)
    only_storage = compute_break_even(
        BOOK, ClusterUsage("shop", volume=Curve.constant(100)), 0, HOURS_PER_MONTH
    )
    assert round(float(only_storage.share), 3) == 0.556


def test_two_r6g_2xlarge_with_150_gb_break_even_at_2_36_billion_ios() -> None:
    """FACTS 8.38."""
    usage = ClusterUsage("shop", instances("db.r6g.2xlarge", 2), volume=Curve.constant(150))
    break_even = compute_break_even(BOOK, usage, 0, HOURS_PER_MONTH)
    assert break_even.standard.rounded_total == Decimal("1530.48")
    assert round_dollars(break_even.io_optimized.section(COMPUTE)) == Decimal("1969.54")
    assert break_even.io_optimized.rounded_total == Decimal("2003.29")
    assert round_dollars(break_even.io_spend) == Decimal("472.81")
    assert round(float(break_even.ios / 10**9), 3) == 2.364
    assert round(float(break_even.ios_per_second), -1) == 900
    assert break_even.largest_term == "provisioned compute"


def test_extended_support_for_16_vcpus_costs_14016_yearly_and_doubles_in_year_3() -> None:
    """FACTS 8.56."""
    old = ClusterUsage("shop", instances("db.r6g.4xlarge"), support=((Fraction(0), SupportTier.YEARS_1_2),))
    year = bill(BOOK, old, 0, 8760)
    assert round_dollars(year.section(SUPPORT)) == Decimal("14016.00")
    older = bill(BOOK, replace(old, support=((Fraction(0), SupportTier.YEAR_3),)), 0, 8760)
    assert older.section(SUPPORT) == 2 * year.section(SUPPORT)


def test_constant_half_acu_costs_43_80_per_month() -> None:
    """FACTS 8.58."""
    assert monthly_bill(ClusterUsage("shop", serverless=serverless(0.5))).rounded_total == Decimal("43.80")


def test_io_optimized_has_higher_instance_rate_and_no_io_charge() -> None:
    """FACTS 8.61: cost tools have wrongly used the I/O-Optimized rate for Standard, and billed I/O on I/O-Optimized."""
    usage = ClusterUsage("shop", instances("db.r6g.large"))
    assert monthly_bill(usage).rounded_total == Decimal("189.80")
    assert monthly_bill(replace(usage, io_optimized=OPTIMIZED)).rounded_total == Decimal("246.74")
    busy = replace(usage, reads=Curve.constant(10**9))
    assert monthly_bill(busy).section(IO) == 730 * 200
    assert monthly_bill(replace(busy, io_optimized=OPTIMIZED)).section(IO) == 0


def test_io_and_snapshot_costs_match_publicly_reported_bills() -> None:
    """FACTS 8.50 and 8.55."""
    io = ClusterUsage("shop", reads=Curve.constant(Fraction(25_520_000_000, HOURS_PER_MONTH)))
    assert monthly_bill(io).rounded_total == Decimal("5104.00")
    snapshots = ClusterUsage("shop", snapshots=Curve.constant(500 * 3 * 365))
    assert monthly_bill(snapshots).rounded_total == Decimal("11497.50")


@pytest.mark.parametrize(("minutes", "billed"), [(1, 10), (10, 10), (25, 25)])
def test_instance_is_billed_for_at_least_ten_minutes(minutes: int, billed: int) -> None:
    span = InstanceSpan(Fraction(1), 1 + Fraction(minutes, 60), "db.r6g.large")
    result = bill(BOOK, ClusterUsage("shop", (InstanceUsage("shop-1", (span,)),)), 0, 5)
    assert result.total == Fraction(billed, 60) * Fraction("0.26")


def test_backups_are_free_up_to_volume_size_or_with_one_day_retention() -> None:
    usage = ClusterUsage(
        "shop", volume=Curve.constant(100), backups=Curve.constant(150), retention_days=7, snapshots=Curve()
    )
    assert round_dollars(monthly_bill(usage).section("backup")) == Decimal("1.05")
    assert monthly_bill(replace(usage, retention_days=1)).section("backup") == 0
    assert monthly_bill(replace(usage, backups=Curve.constant(100))).section("backup") == 0


def test_replicated_writes_are_billed_per_secondary_even_on_io_optimized() -> None:
    secondary = ClusterUsage("eu", instances("db.r6g.large"), volume=Curve.constant(10))
    usage = ClusterUsage(
        "shop",
        writes=Curve.constant(10**6),
        io_optimized=OPTIMIZED,
        secondaries=(secondary, replace(secondary, name="ap", io_optimized=OPTIMIZED)),
    )
    result = monthly_bill(usage)
    assert result.section("global") == 730 * 2 * Fraction("0.20")
    assert [(line.resource, line.cost) for line in result.lines if line.section == IO] == [("eu", 146)]
    assert {line.resource for line in result.lines} == {"shop", "eu", "ap"}


def test_storage_type_change_applies_new_rate_from_that_hour() -> None:
    usage = ClusterUsage("shop", instances("db.r6g.large"), io_optimized=Curve.steps([(10, 1)]))
    assert bill(BOOK, usage, 0, 20).total == 10 * Fraction("0.26") + 10 * Fraction("0.338")


def test_unmeasured_usage_is_listed_but_not_charged() -> None:
    usage = ClusterUsage(
        "shop",
        serverless=(ServerlessUsage("shop-1", None),),
        volume=None,
        reads=None,
        writes=None,
        snapshots=None,
    )
    result = monthly_bill(usage)
    assert result.total == 0
    assert [missing.split(" ")[0] for missing in result.not_measured] == [
        "capacity",
        "size",
        "page",
        "log",
        "size",
    ]
    optimized = monthly_bill(replace(usage, io_optimized=OPTIMIZED)).not_measured
    assert not [missing for missing in optimized if "I/Os" in missing]
    switched = replace(usage, io_optimized=Curve.steps([(0, 0), (100, 1)]))
    assert monthly_bill(switched).not_measured == result.not_measured


def test_rds_multi_az_costs_double_and_dsql_free_tier_is_deducted() -> None:
    """FACTS 8.21 to 8.23."""
    database = RdsInstanceUsage("rds", instances("db.r6g.large")[0].spans, storage=Curve.constant(100))
    single = bill_rds_instance(BOOK, database, 0, HOURS_PER_MONTH)
    assert single.rounded_total == Decimal("175.75")
    assert (
        bill_rds_instance(BOOK, replace(database, multi_az=True), 0, HOURS_PER_MONTH).total
        == 2 * single.total
    )
    dsql = DsqlUsage("dsql", Curve.constant(Fraction(1_100_000, HOURS_PER_MONTH)), Curve.constant(11))
    assert bill_dsql(BOOK, dsql, 0, HOURS_PER_MONTH).rounded_total == Decimal("11.30")
    assert bill_dsql(BOOK, DsqlUsage("idle", Curve.constant(1), Curve.constant(1)), 0, 730).total == 0


def test_dsql_dpus_apply_read_minimum_and_charge_multi_region_writes_twice() -> None:
    """FACTS 10.34."""
    assert transaction_dpus(DsqlTransaction()) == 0
    assert transaction_dpus(DsqlTransaction(read_bytes=Fraction(1))) == 2048 * Fraction("0.00000183105")
    write = DsqlTransaction(Fraction(1, 100), written_bytes=Fraction(2000))
    assert transaction_dpus(write, multi_region=True) - transaction_dpus(write) == 2000 * Fraction(
        "0.00004883"
    )


def test_extended_support_tier_depends_on_version_and_date() -> None:
    """FACTS 8.45."""
    assert support_tier_on(13, date(2026, 2, 28)) is SupportTier.NONE
    assert support_tier_on(13, date(2026, 3, 1)) is SupportTier.YEARS_1_2
    assert support_tier_on(13, date(2028, 3, 1)) is SupportTier.YEAR_3
    assert support_tier_on(17, date(2030, 1, 1)) is SupportTier.NONE
    with pytest.raises(ValueError, match="begins with version 11"):
        support_tier_on(10, date(2026, 1, 1))


@pytest.mark.parametrize(
    ("amount", "text"),
    [("0.005", "$0.01"), ("0.0049", "$0.00"), ("1234.565", "$1,234.57"), ("-0.005", "-$0.01")],
)
def test_format_money_rounds_half_up_to_cents(amount: str, text: str) -> None:
    assert format_money(Fraction(amount)) == text


@pytest.mark.extended
@settings(deadline=None)  # parallel tests compete for the CPU
@given(GLOBAL_USAGES, st.lists(HOURS, min_size=3, max_size=3).map(sorted))
def test_bill_equals_sum_of_bills_of_its_subperiods(usage: ClusterUsage, hours: list[Fraction]) -> None:
    start, middle, end = hours
    parts = bill(BOOK, usage, start, middle).merge(bill(BOOK, usage, middle, end))
    whole = bill(BOOK, usage, start, end)
    assert parts.total == whole.total
    assert quantities(parts) == quantities(whole)


def quantities(result: Bill) -> dict[tuple[str, ...], Fraction]:
    return {(line.resource, line.section, line.what, line.price.item): line.quantity for line in result.lines}


@settings(deadline=None)
@given(AMOUNTS, HOURS, HOURS)
def test_splitting_period_never_increases_free_tier(
    amount: Fraction, first: Fraction, extra: Fraction
) -> None:
    curve = Curve.steps([(0, amount), (first, 0)])
    usage = ClusterUsage("shop", amounts=(ItemUsage("transfer.internet", "internet", curve),))
    end = first + extra
    parts = bill(BOOK, usage, 0, first).total + bill(BOOK, usage, first, end).total
    assert bill(BOOK, usage, 0, end).total <= parts


@pytest.mark.extended
@settings(deadline=None)
@given(
    CLUSTER_USAGES,
    CURVES,
    SPANS,
    st.sampled_from(["volume", "reads", "writes", "backups", "snapshots", "instances"]),
)
def test_additional_usage_never_lowers_bill(
    usage: ClusterUsage, extra: Curve, span: InstanceSpan, field: str
) -> None:
    if field == "instances":
        larger = replace(usage, instances=(*usage.instances, InstanceUsage("more", (span,))))
    else:
        larger = replace(usage, **{field: getattr(usage, field).plus(extra)})
    assert bill(BOOK, larger, 0, 1000).total >= bill(BOOK, usage, 0, 1000).total


@pytest.mark.extended
@settings(deadline=None)
@given(CLUSTER_USAGES, HOURS, HOURS)
def test_longer_period_never_lowers_bill(usage: ClusterUsage, end: Fraction, extra: Fraction) -> None:
    assert bill(BOOK, usage, 0, end + extra).total >= bill(BOOK, usage, 0, end).total


@pytest.mark.extended
@settings(deadline=None)
@given(CLUSTER_USAGES, HOURS)
def test_empty_period_or_empty_cluster_costs_zero(usage: ClusterUsage, hour: Fraction) -> None:
    assert bill(BOOK, usage, hour, hour).total == 0
    empty = bill(BOOK, ClusterUsage("shop"), 0, hour)
    assert (empty.total, empty.lines, empty.not_measured) == (0, (), ())
    assert compute_break_even(BOOK, ClusterUsage("shop"), 0, hour).largest_term == ""


@pytest.mark.extended
@settings(deadline=None)
@given(GLOBAL_USAGES, st.fractions(Fraction(1, 100), 10, max_denominator=100))
def test_standard_and_io_optimized_bills_are_equal_at_break_even(
    usage: ClusterUsage, factor: Fraction
) -> None:
    idle = replace(usage, reads=Curve(), writes=Curve())
    idle_break_even = compute_break_even(BOOK, idle, 0, 1000)
    busy = replace(idle, reads=Curve.constant(factor * idle_break_even.ios / 1000))
    busy_break_even = compute_break_even(BOOK, busy, 0, 1000)
    assert busy_break_even.io_spend == idle_break_even.io_spend
    assert busy_break_even.savings == (factor - 1) * idle_break_even.io_spend
    if factor == 1:
        assert busy_break_even.standard.total == busy_break_even.io_optimized.total


@settings(deadline=None)
@given(CURVES, CURVES, HOURS, HOURS)
def test_curve_integral_is_consistent_with_plus_and_excess_over(
    one: Curve, two: Curve, start: Fraction, length: Fraction
) -> None:
    end = start + length
    both = one.plus(two).integral(start, end)
    assert both == one.integral(start, end) + two.integral(start, end)
    above, below = one.excess_over(two).integral(start, end), two.excess_over(one).integral(start, end)
    assert above - below == one.integral(start, end) - two.integral(start, end)


def test_daily_curve_repeated_for_week_has_seven_times_its_integral() -> None:
    day = Curve.steps([(0, Fraction("0.5")), (8, 4), (18, Fraction("0.5"))])
    week = day.repeated(24, 168)
    assert week.integral(0, 168) == 7 * day.integral(0, 24) == 7 * (14 * Fraction("0.5") + 40)


@pytest.mark.parametrize("points", [[(0, -1)], [(0, float("inf"))], [(float("nan"), 1)]])
def test_curve_rejects_negative_infinite_and_nan_points(points: list[tuple[float, float]]) -> None:
    with pytest.raises(ValueError, match=r"below 0|finite|NaN"):
        Curve.steps(points)
