"""Prices a plan, with its own prices where it has any."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from decimal import Decimal

from aurora_lab.models.billing import Bill, bill, bill_dsql, bill_rds_instance
from aurora_lab.models.break_even import BreakEven, compute_break_even
from aurora_lab.models.plan import Plan, read_plan
from aurora_lab.models.plan_table import locate_error
from aurora_lab.models.price_book import MissingPriceError, PriceBook, item_unit, own_price


@dataclass(frozen=True, slots=True)
class PlanBills:
    plan: Plan
    bills: tuple[Bill, ...]
    """A bill for each of `[cluster]`, `[rds]` and `[dsql]` that the plan has."""
    comparison: BreakEven | None
    """None without `[cluster]`, or without the prices of both storage types."""
    notes: tuple[str, ...]


def bill_plan(text: str, book: PriceBook, source: str = "The plan") -> PlanBills:
    """Price a plan in TOML. Raise PlanError, also for a missing price, or PriceBookError."""
    plan = read_plan(text, source)
    own_book = book.with_own_prices(plan.region or book.region, plan.prices)
    bills, missing = _collect_missing_prices(own_book, lambda prices: _compute_bills(plan, prices))
    if missing:
        classes = [item.partition(".")[2] for item in missing]
        paths = [plan.class_paths[name] for name in classes if name in plan.class_paths]
        path = ("region",) if own_book.region != book.region else next(iter(paths), ())
        raise locate_error(text, source, _describe_missing(missing, own_book, book), path)
    notes = list(plan.notes)
    comparison = None
    if (cluster := plan.cluster) is not None:
        comparison, missing = _collect_missing_prices(
            own_book, lambda prices: compute_break_even(prices, cluster, 0, plan.hours)
        )
        if missing:
            comparison = None
            notes.append(
                "Standard and I/O-Optimized aren't compared, because the prices of one don't imply the other's. "
                f"Add these under [prices]: {_format_price_lines(missing)}."
            )
    compared = (comparison.standard, comparison.io_optimized) if comparison else ()
    used = {line.price.item for item in (*bills, *compared) for line in item.lines}
    notes += [
        f"The price of {price.item} isn't used: nothing in the plan is billed at that price."
        for price in plan.prices
        if price.item not in used and price.unit != "times"
    ]
    return PlanBills(plan, bills, comparison, tuple(notes))


def _compute_bills(plan: Plan, book: PriceBook) -> tuple[Bill, ...]:
    bills = []
    if plan.cluster is not None:
        bills.append(bill(book, plan.cluster, 0, plan.hours))
    if plan.database is not None:
        bills.append(bill_rds_instance(book, plan.database, 0, plan.hours))
    if plan.dsql is not None:
        bills.append(bill_dsql(book, plan.dsql, 0, plan.hours))
    return tuple(bills)


def _collect_missing_prices[Result](
    book: PriceBook, compute: Callable[[PriceBook], Result]
) -> tuple[Result, list[str]]:
    """Return the result, which is valid only if no price is missing, and all items that have none."""
    missing: list[str] = []
    while True:
        try:
            return compute(book), missing
        except MissingPriceError as error:
            missing.append(error.item)
            book = replace(book, prices={**book.prices, error.item: own_price(error.item, Decimal(1))})


def _describe_missing(items: list[str], book: PriceBook, base: PriceBook) -> str:
    is_base = book.region == base.region
    hint = base.suggest_items(items[0]) if is_base and items[0] not in base.prices else ""
    return (
        f"{base.source if is_base else book.region} has no price for {', '.join(items)}.{hint} "
        "To use your own from AWS's pricing page, end the plan with a line [prices], and one for each of these: "
        f"{_format_price_lines(items)}."
    )


def _format_price_lines(items: list[str]) -> str:
    return ", ".join(f'"{item}" = … (dollars per {item_unit(item)})' for item in items)
