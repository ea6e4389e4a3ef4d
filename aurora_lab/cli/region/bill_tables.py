"""Prints bills and cost comparisons in a terminal."""

from collections.abc import Iterable, Sequence
from fractions import Fraction

from rich.console import Console
from rich.table import Table
from rich.text import Text

from aurora_lab.course.views.bill_picture import format_io_count
from aurora_lab.models.billing import HOURS_PER_MONTH, SECTIONS, Bill, LineItem
from aurora_lab.models.break_even import BreakEven
from aurora_lab.models.money import format_money, format_price, round_parts

BAR_WIDTH = 30
MIN_WIDTH_FOR_PRICES = 90
"""Narrower terminals don't get the price and fact columns."""


def print_bill(bill: Bill, console: Console) -> None:
    """Print a bill's lines, total and shares by section, and the usage that wasn't measured."""
    hours = float(bill.hours)
    months = f" ({hours / HOURS_PER_MONTH:.1f} months)" if hours >= HOURS_PER_MONTH / 10 else ""
    duration = f"{hours:,.4g} h{months}" if hours >= 10 else f"{hours * 60:.1f} min"
    console.print(Text.assemble((bill.title, "bold cyan"), f"  {duration}"))
    if bill.lines:
        console.print(_lines_table(bill, console.width >= MIN_WIDTH_FOR_PRICES))
        console.print(_sections_table(bill))
    else:
        console.print(Text.assemble("  Nothing is billed. Total ", (format_money(bill.total), "bold")))
    for missing in bill.not_measured:
        console.print(Text.assemble(("  not measured  ", "yellow"), f"{missing}: not on this bill"))
    for note in filter(None, (*bill.notes, bill.not_included_note)):
        console.print(Text(f"  note  {note}", "dim"))


def print_price_sources(bills: Iterable[Bill], console: Console) -> None:
    """Print the Regions and dates of the prices."""
    prices = {line.price.item: line.price for bill in bills for line in bill.lines}.values()
    dates = ", ".join(sorted({price.date for price in prices if not price.is_own}))
    regions = ", ".join(sorted({bill.region for bill in bills}))
    if own := sorted(price.item for price in prices if price.is_own):
        console.print(Text(f"The plan's own prices for {regions}: {', '.join(own)}.", "dim"))
    if dates:
        console.print(
            Text(
                f"On-demand prices for {regions}, without tax, as of {dates}. They may have changed since.",
                "dim",
            )
        )


def print_break_even(comparison: BreakEven, console: Console) -> None:
    console.print(Text("Standard or I/O-Optimized?", "bold"))
    rows = Table.grid(padding=(0, 2))
    rows.add_row("  Standard", format_money(comparison.standard.total))
    rows.add_row("  I/O-Optimized", format_money(comparison.io_optimized.total))
    console.print(rows)
    if comparison.scope:
        console.print(f"  {comparison.scope}")
    if not comparison.io_spend:
        console.print("  Nothing on this bill is priced differently.")
        return
    costs = round_parts(list(comparison.terms.values()))
    terms = " + ".join(
        f"{format_money(cost)} {name}" for name, cost in zip(comparison.terms, costs, strict=True)
    )
    console.print(
        f"  I/O-Optimized costs more by {terms} = {format_money(comparison.io_spend)}, and has no "
        "charge for I/O."
    )
    console.print(
        f"  Both cost the same at {format_io_count(comparison.ios)} I/Os "
        f"({_format_rate(float(comparison.ios_per_second))} a second), when I/O is "
        f"{float(comparison.share):.1%} of compute, storage and I/O [8.37]. Largest extra cost: "
        f"{comparison.largest_term}."
    )
    for note in comparison.io_optimized.notes:
        if note not in comparison.standard.notes:
            console.print(Text(f"  note  {note}", "dim"))
    if not comparison.is_known:
        console.print("  Can't tell which is cheaper here, because compute, storage or I/O wasn't measured.")
    elif not comparison.standard_io_cost:
        console.print("  There is no I/O on this bill. Standard is cheaper only up to that rate.")
    elif comparison.savings:
        cheaper = "I/O-Optimized" if comparison.savings > 0 else "Standard"
        difference = abs(comparison.standard.rounded_total - comparison.io_optimized.rounded_total)
        amount = f"${difference:,}" if difference else "less than a cent"
        console.print(f"  Here {cheaper} is cheaper, by {amount}.")
    else:
        console.print("  Here both cost the same.")


def print_comparison(bills: Sequence[Bill], console: Console) -> None:
    console.print(Text("Side by side", "bold"))
    max_total = max(item.total for item in bills) or Fraction(1)
    rows = Table.grid(padding=(0, 2))
    for item in bills:
        caveat = " plus unmeasured usage" if item.not_measured else ""
        rows.add_row(
            Text(f"  {item.title}"), format_bar(item.total / max_total), format_money(item.total) + caveat
        )
    console.print(rows)


def format_bar(share: Fraction) -> str:
    """Return a bar of block characters. Any share above zero is visible."""
    eighths = round(share * BAR_WIDTH * 8)
    full, remainder = divmod(max(eighths, 1 if share else 0), 8)
    return "█" * full + ("", "▏", "▎", "▍", "▌", "▋", "▊", "▉")[remainder]


def _lines_table(bill: Bill, wide: bool) -> Table:
    table = Table(box=None, padding=(0, 0, 0, 2), header_style="dim")
    has_several_resources = len({line.resource for line in bill.lines}) > 1
    headings = ["what", "for", "quantity", "unit", "price", "amount", "fact"]
    columns = [
        name
        for name in headings
        if (wide or name not in ("price", "fact")) and (has_several_resources or name != "for")
    ]
    for name in columns:
        is_numeric = name in ("quantity", "price", "amount")
        table.add_column(name, justify="right" if is_numeric else "left", overflow="fold")
    for line, cost in bill.rounded_lines:
        cells = _line_cells(line, cost)
        table.add_row(*(cells[name] for name in columns))
    total = {"what": Text("total", "bold"), "amount": Text(format_money(bill.total), "bold")}
    table.add_row(*(total.get(name, Text()) for name in columns))
    return table


def _line_cells(line: LineItem, cost: Fraction) -> dict[str, Text]:
    count_suffix = f" ({len(line.instances)} instances)" if len(line.instances) > 1 else ""
    cells = {
        "what": line.what + count_suffix,
        "for": line.resource,
        "quantity": _format_quantity(line.quantity),
        "unit": line.price.unit,
        "price": format_price(line.price.price),
        "amount": format_money(cost),
        "fact": f"[{line.price.fact}]" if line.price.fact else "",
    }
    return {name: Text(text) for name, text in cells.items()}


def _format_quantity(amount: Fraction) -> str:
    if amount >= 10:
        return f"{float(amount):,.2f}"
    return f"{float(amount):.4g}" if amount >= Fraction(1, 1000) else f"{float(amount):.8f}"


def _sections_table(bill: Bill) -> Table:
    rows = Table.grid(padding=(0, 2))
    for name in SECTIONS:
        if cost := bill.section(name):
            share = cost / bill.total
            rows.add_row(f"  {name}", format_bar(share), f"{float(share):.1%}")
    return rows


def _format_rate(rate: float) -> str:
    return f"{rate:,.0f}" if rate >= 100 else f"{rate:.3g}"
