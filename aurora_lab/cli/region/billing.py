"""`bill`: what a plan would cost, or what a cluster of the lab would have cost."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from datetime import datetime
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from rich.console import Console
from rich.table import Table
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.course.views.bill_picture import format_io_count
from aurora_lab.models.billing import (
    HOURS_PER_MONTH,
    SECTIONS,
    Bill,
    LineItem,
    bill,
    bill_dsql,
    bill_rds_instance,
)
from aurora_lab.models.break_even import BreakEven, compute_break_even
from aurora_lab.models.money import format_money
from aurora_lab.models.plan import EXAMPLE_PLAN, read_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import PriceBook, PriceBookError, parse_price_book, price_book

if TYPE_CHECKING:
    from aurora_lab.models.billing import Bill

LARGEST_FILE = 1 << 20
NO_TEXT = "{} is not in UTF-8, as TOML is. Save it again with this encoding."


@click.command("bill")
@click.argument("cluster", required=False)
@click.option("--config", type=click.Path(path_type=Path), help="Price the plan in this TOML file instead.")
@click.option("--example", is_flag=True, help="Print a whole plan, to begin with.")
@click.option("--prices", type=click.Path(path_type=Path), help="Another price book (TOML).")
@click.option("--since", help="Only since this time, as 2026-12-01T10:00:00Z; of a CLUSTER.")
@click.option(
    "--last",
    type=click.FloatRange(min=0, min_open=True, max=1e6),
    help="Only the last so many hours of the lab clock; of a CLUSTER.",
)
@click.option("--json", "as_json", is_flag=True, help="Print it as JSON.")
@click.option("--plot", type=click.Path(path_type=Path), help="Draw it into this SVG file, too.")
@home_option
def bill_command(
    *,
    cluster: str | None,
    config: Path | None,
    example: bool,
    prices: Path | None,
    since: str | None,
    last: float | None,
    as_json: bool,
    plot: Path | None,
) -> None:
    """Price what a CLUSTER of the lab has done, or a plan (--config FILE).

    Prices are dated rows of the fact table, of us-east-1. What the region does not measure is listed, and is not on
    the bill. `--example` prints a plan with everything that one may say.
    """
    if sum((cluster is not None, config is not None, example)) != 1:
        raise click.UsageError("Name a CLUSTER, or a plan with --config FILE, or --example.")
    if cluster is None and (since is not None or last is not None):
        raise click.UsageError("--since and --last are for a CLUSTER: a plan says its own hours.")
    if since is not None and last is not None:
        raise click.UsageError("Give --since or --last, not both.")
    if plot is not None and plot.suffix.lower() != ".svg":
        raise click.UsageError("--plot draws SVG: name a file that ends in .svg.")
    if example:
        click.echo(EXAMPLE_PLAN, nl=False)
        return
    try:
        book = parse_price_book(_text(prices), str(prices)) if prices else price_book()
        if config is not None:
            _plan(config, book, as_json, plot)
        else:
            assert cluster is not None
            _cluster(cluster, book, (_moment(since), last), as_json, plot)
    except (PlanError, PriceBookError) as error:
        raise CommandError(str(error)) from error


def _plan(config: Path, book: PriceBook, as_json: bool, plot: Path | None) -> None:
    plan = read_plan(_text(config), str(config))
    bills: list[Bill] = []
    compared: BreakEven | None = None
    if plan.cluster is not None:
        bills.append(bill(book, plan.cluster, 0, plan.hours))
        compared = compute_break_even(book, plan.cluster, 0, plan.hours)
    if plan.database is not None:
        bills.append(bill_rds_instance(book, plan.database, 0, plan.hours))
    if plan.dsql is not None:
        bills.append(bill_dsql(book, plan.dsql, 0, plan.hours))
    _show(bills, compared, as_json, plot, {"plan": plan.name})


def _cluster(
    cluster: str,
    book: PriceBook,
    window: tuple[datetime | None, float | None],
    as_json: bool,
    plot: Path | None,
) -> None:
    home = context.home()
    info = context.info(home)
    # Imported only if there is a region.
    from aurora_lab.course.views.cluster_bill import compute_cluster_bill  # noqa: PLC0415
    from aurora_lab.emulator.client.metering import UnknownClusterError  # noqa: PLC0415

    since, last = window
    hours = None if last is None else Fraction(last)
    try:
        found = compute_cluster_bill(home, cluster, book, since=since, last_hours=hours)
    except UnknownClusterError as error:
        raise CommandError(str(error)) from error
    metered = found.metered
    speed = " and ".join(f"{scale:g}" for scale in metered.scales) or "no"
    said = [
        f"Hours are of the lab clock, which passes {speed} times as fast as yours.",
        f"The cluster is in the lab's {info.region}; on AWS it would cost what is billed here at the prices of "
        f"{book.region}.",
        *metered.assumptions,
    ]
    about = {"cluster": cluster, "scales": list(metered.scales), "assumed": said}
    _show([found.bill], found.break_even, as_json, plot, about)


def _show(
    bills: Sequence[Bill], compared: BreakEven | None, as_json: bool, plot: Path | None, about: dict[str, Any]
) -> None:
    if plot is not None:
        from aurora_lab.course.views.bill_picture import bill_svg  # noqa: PLC0415 - only for a picture

        try:
            plot.write_text(bill_svg(bills, compared), encoding="utf-8")
        except OSError as error:
            why = (error.strerror or "no reason given").lower()
            raise CommandError(f"{plot} cannot be written ({why}). Name another file.") from error
    if as_json:
        document = {**about, "bills": [each.to_json() for each in bills]}
        if compared is not None:
            document["break_even"] = compared.to_json()
        click.echo(json.dumps(document, indent=2))
        return

    console = context.console()
    for each in bills:
        show_bill(each, console)
        console.print()
    if compared is not None:
        show_break_even(compared, console)
        console.print()
    if len(bills) > 1:
        show_comparison(bills, console)
        console.print()
    for sentence in about.get("assumed", []):
        console.print(sentence)
    show_prices(bills, console)
    if plot is not None:
        console.print(f"Drawn: {plot}")


def _text(file: Path) -> str:
    try:
        if file.stat().st_size > LARGEST_FILE:
            raise CommandError(f"{file} is larger than 1 MB: it is not the file that you mean.")
        text = file.read_text(encoding="utf-8-sig")
        if "\0" in text:  # UTF-16 without a byte order mark
            raise CommandError(NO_TEXT.format(file))
        return text
    except FileNotFoundError as error:
        raise CommandError(f"There is no file {file}. Name one that is there.") from error
    except IsADirectoryError as error:
        raise CommandError(f"{file} is a folder. Name a TOML file.") from error
    except UnicodeDecodeError as error:
        raise CommandError(NO_TEXT.format(file)) from error
    except OSError as error:
        why = (error.strerror or "no reason given").lower()
        raise CommandError(f"{file} cannot be read ({why}). Name another file.") from error


def _moment(text: str | None) -> datetime | None:
    if text is None:
        return None
    try:
        moment = datetime.fromisoformat(text)
    except ValueError as error:
        raise CommandError(f"{text!r} is no time: write --since as 2026-12-01T10:00:00Z.") from error
    return moment if moment.tzinfo else moment.astimezone()


# Shows bills in a terminal.

BAR_WIDTH = 30
WIDE = 90
"""The width from which prices and facts are shown, in characters."""
SMALL = Fraction(1)
"""Dollars below which six places are shown."""


def show_bill(bill: Bill, console: Console) -> None:
    """Print a bill: its lines by section, its total, what it lacks."""
    length = float(bill.hours)
    months = (
        f" ({length / HOURS_PER_MONTH:.3g} of a month of 730 h)" if length >= HOURS_PER_MONTH / 10 else ""
    )
    said = f"{length:,.4g} h{months}" if length >= 10 else f"{length * 60:.1f} min"
    console.print(Text.assemble((bill.title, "bold cyan"), f"  {said}"))
    if bill.lines:
        console.print(_lines(bill, console.width >= WIDE))
        console.print(_sections(bill))
    else:
        console.print(Text.assemble("  Nothing is billed. Total ", (format_money(bill.total), "bold")))
    for missing in bill.not_measured:
        console.print(Text.assemble(("  not measured  ", "yellow"), f"{missing}: not on this bill"))
    for note in bill.notes:
        console.print(Text(f"  note  {note}", "dim"))


def show_prices(bills: Iterable[Bill], console: Console) -> None:
    """Print the sources of the prices."""
    prices = {line.price.item: line.price for bill in bills for line in bill.lines}.values()
    dates = ", ".join(sorted({price.date for price in prices}))
    regions = ", ".join(sorted({bill.region for bill in bills}))
    if dates:
        console.print(
            Text(f"Prices of {regions}, on demand, without tax, read {dates}. Check them today.", "dim")
        )


def show_break_even(found: BreakEven, console: Console) -> None:
    console.print(Text("Standard or I/O-Optimized?", "bold"))
    fine = max(found.standard.total, found.io_optimized.total) < SMALL
    rows = Table.grid(padding=(0, 2))
    rows.add_row("  Standard", format_money(found.standard.total, fine))
    rows.add_row("  I/O-Optimized", format_money(found.io_optimized.total, fine))
    console.print(rows)
    if not found.io_spend:
        console.print("  There is nothing whose price differs.")
        return
    terms = " + ".join(f"{format_money(cost, fine)} {name}" for name, cost in found.terms.items())
    console.print(
        f"  I/O-Optimized is dearer by {terms} = {format_money(found.io_spend, fine)}, and has no charge for I/O."
    )
    console.print(
        f"  Both cost the same at {format_io_count(found.ios)} I/Os ({float(found.ios_per_second):,.3g} a "
        "second), when I/O is "
        f"{float(found.share):.1%} of compute, storage and I/O [8.37]. Most of that: {found.driver}."
    )
    for note in found.io_optimized.notes:
        if note not in found.standard.notes:
            console.print(Text(f"  note  {note}", "dim"))
    if found.standard.not_measured:
        console.print("  Which is cheaper here cannot be said: not everything was measured.")
    elif found.savings:
        which = "I/O-Optimized" if found.savings > 0 else "Standard"
        console.print(f"  Here {which} is cheaper, by {format_money(abs(found.savings), fine)}.")
    else:
        console.print("  Here both cost the same.")


def show_comparison(bills: Sequence[Bill], console: Console) -> None:
    console.print(Text("Side by side", "bold"))
    most = max(each.total for each in bills) or Fraction(1)
    rows = Table.grid(padding=(0, 2))
    for each in bills:
        unknown = " and what was not measured" if each.not_measured else ""
        rows.add_row(f"  {each.title}", bar(each.total / most), format_money(each.total) + unknown)
    console.print(rows)


def bar(share: Fraction) -> str:
    """A bar of text. Any share above zero shows at least a sliver."""
    eighths = round(share * BAR_WIDTH * 8)
    full, rest = divmod(max(eighths, 1 if share else 0), 8)
    return "█" * full + ("", "▏", "▎", "▍", "▌", "▋", "▊", "▉")[rest]


def _lines(bill: Bill, wide: bool) -> Table:
    table = Table(box=None, padding=(0, 0, 0, 2), header_style="dim")
    several = len({line.of for line in bill.lines}) > 1
    fine = bill.total < SMALL
    headings = ["what", "for", "quantity", "unit", "price", "amount", "fact"]
    kept = [
        name for name in headings if (wide or name not in ("price", "fact")) and (several or name != "for")
    ]
    for name in kept:
        right = name in ("quantity", "price", "amount")
        table.add_column(name, justify="right" if right else "left", overflow="fold")
    for line in bill.lines:
        cells = _cells(line, fine)
        table.add_row(*(cells[name] for name in kept))
    total = {"what": Text("total", "bold"), "amount": Text(format_money(bill.total, fine), "bold")}
    table.add_row(*(total.get(name, Text()) for name in kept))
    return table


def _cells(line: LineItem, fine: bool) -> dict[str, Text]:
    many = f" ({len(line.names)} instances)" if len(line.names) > 1 else ""
    cells = {
        "what": line.what + many,
        "for": line.of,
        "quantity": _quantity(line.quantity),
        "unit": line.price.unit,
        "price": f"${line.price.price.normalize():f}",
        "amount": format_money(line.cost, fine),
        "fact": f"[{line.price.fact}]" if line.price.fact else "",
    }
    return {name: Text(said) for name, said in cells.items()}


def _quantity(amount: Fraction) -> str:
    if amount >= 10:
        return f"{float(amount):,.2f}"
    return f"{float(amount):.4g}" if amount >= Fraction(1, 1000) else f"{float(amount):.8f}"


def _sections(bill: Bill) -> Table:
    rows = Table.grid(padding=(0, 2))
    for name in SECTIONS:
        if cost := bill.section(name):
            share = cost / bill.total
            rows.add_row(f"  {name}", bar(share), f"{float(share):.1%}")
    return rows
