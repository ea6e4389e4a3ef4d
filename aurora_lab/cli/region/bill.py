"""`aurora-lab bill`: prices a plan, or the metered usage of a lab cluster."""

import json
import os
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple

import click
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.cli.region.bill_tables import (
    print_bill,
    print_break_even,
    print_comparison,
    print_price_sources,
)
from aurora_lab.models.billing import Bill
from aurora_lab.models.break_even import BreakEven
from aurora_lab.models.plan import EXAMPLE_PLAN
from aurora_lab.models.plan_bills import bill_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import PriceBook, PriceBookError, parse_price_book, price_book
lazy from aurora_lab.course.views.bill_picture import bill_svg
lazy from aurora_lab.course.views.cluster_bill import compute_cluster_bill
lazy from aurora_lab.emulator.client.metering import UnknownClusterError

MAX_FILE_BYTES = 1 << 20
NOT_UTF8_MESSAGE = "{} is not in UTF-8, which TOML requires. Save it as UTF-8."


class Report(NamedTuple):
    """The result for one plan or cluster."""

    bills: Sequence[Bill]
    comparison: BreakEven | None
    metadata: dict[str, Any]


@click.command("bill")
@click.argument("cluster", required=False)
@click.option(
    "--config",
    type=click.Path(path_type=Path),
    multiple=True,
    help="Price the plan in this TOML file instead. Repeat it to compare plans.",
)
@click.option("--example", is_flag=True, help="Print a complete example plan.")
@click.option("--prices", type=click.Path(path_type=Path), help="Use this price book (TOML).")
@click.option("--since", help="For a CLUSTER: bill only since this time, such as 2026-12-01T10:00:00Z.")
@click.option(
    "--last",
    type=click.FloatRange(min=0, min_open=True, max=1e6),
    help="For a CLUSTER: bill only this many recent hours of the lab clock.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the bill as JSON.")
@click.option("--plot", type=click.Path(path_type=Path), help="Also draw the bill to this SVG file.")
@home_option
def bill_command(
    *,
    cluster: str | None,
    config: tuple[Path, ...],
    example: bool,
    prices: Path | None,
    since: str | None,
    last: float | None,
    as_json: bool,
    plot: Path | None,
) -> None:
    """Price the usage of a lab CLUSTER, or a plan (--config FILE).

    Prices are for us-east-1, and come from dated rows of the fact table. A plan can have its own, for any Region.
    Usage that the region doesn't measure is listed but not billed.
    `--example` prints a plan with every available setting.
    """
    if cluster is not None and cluster.lower().endswith(".toml"):  # A cluster's name has no dot.
        raise click.UsageError(f"To price a plan, use --config {cluster}.")
    if sum((cluster is not None, bool(config), example)) != 1:
        raise click.UsageError("Specify exactly one of CLUSTER, --config FILE and --example.")
    if cluster is None and (since is not None or last is not None):
        raise click.UsageError("--since and --last are for a CLUSTER. A plan specifies its own hours.")
    if since is not None and last is not None:
        raise click.UsageError("Give --since or --last, not both.")
    if plot is not None and plot.suffix.lower() != ".svg":
        raise click.UsageError("--plot writes SVG, so the file name must end in .svg.")
    if example:
        click.echo(EXAMPLE_PLAN, nl=False)
        return
    try:
        book = parse_price_book(_read_toml_text(prices), str(prices)) if prices else price_book()
        if cluster is None:
            reports = [_bill_plan(file, book, is_one_of_several=len(config) > 1) for file in config]
        else:
            reports = [_bill_cluster(cluster, book, _parse_since(since), last)]
    except (PlanError, PriceBookError) as error:
        raise CommandError(str(error)) from error
    if len({report.bills[0].hours for report in reports}) > 1:
        raise CommandError(
            "The plans cover different periods, so they can't be compared. Give each the same hours."
        )
    _output_reports(reports, as_json, plot)


def _bill_plan(file: Path, book: PriceBook, *, is_one_of_several: bool) -> Report:
    result = bill_plan(_read_toml_text(file), book, str(file))
    defaults = ", ".join(result.plan.defaults)
    assumed = [f"Assumed: {defaults}."] if defaults else []
    prefix = f"{os.path.relpath(file)}: " * is_one_of_several
    bills = [replace(item, title=prefix + item.title) for item in result.bills]
    return Report(
        bills, result.comparison, {"plan": result.plan.name, "notes": result.notes, "assumed": assumed}
    )


def _bill_cluster(cluster: str, book: PriceBook, since: datetime | None, last: float | None) -> Report:
    home = context.get_home()
    info = context.require_running_region(home)
    hours = None if last is None else Fraction(last)
    try:
        result = compute_cluster_bill(home, cluster, book, since=since, last_hours=hours)
    except UnknownClusterError as error:
        raise CommandError(str(error)) from error
    metered = result.metered
    speed = " and ".join(f"{scale:g}" for scale in metered.scales) or "no"
    assumptions = [
        f"Hours are measured on the lab clock, which runs {speed} times as fast as real time.",
        f"The cluster is in the lab's {info.region}. This bill shows what it would cost on AWS, at the prices for "
        f"{book.region}.",
        *metered.assumptions,
    ]
    metadata = {"cluster": cluster, "scales": list(metered.scales), "assumed": assumptions}
    return Report([result.bill], result.break_even, metadata)


def _output_reports(reports: Sequence[Report], as_json: bool, plot: Path | None) -> None:
    bills = [item for report in reports for item in report.bills]
    if plot is not None:
        try:
            plot.write_text(bill_svg(bills, None if reports[1:] else reports[0].comparison), encoding="utf-8")
        except OSError as error:
            reason = (error.strerror or "no reason given").lower()
            raise CommandError(f"{plot} cannot be written ({reason}). Choose another file.") from error
    if as_json:
        documents = list(map(_to_json, reports))
        click.echo(json.dumps({"plans": documents} if reports[1:] else documents[0], indent=2))
        return

    console = context.make_console()
    for report in reports:
        for item in report.bills:
            print_bill(item, console)
            console.print()
        if report.comparison is not None:
            print_break_even(report.comparison, console)
            console.print()
        for note in report.metadata.get("notes", []):
            console.print(Text.assemble(("  note  ", "yellow"), note))
        console.print(*map(Text, report.metadata["assumed"]), "", sep="\n")
    if len(bills) > 1:
        print_comparison(bills, console)
        console.print()
    print_price_sources(bills, console)
    if plot is not None:
        console.print(f"Saved the plot to {plot}")


def _to_json(report: Report) -> dict[str, Any]:
    document = {**report.metadata, "bills": [item.to_json() for item in report.bills]}
    if report.comparison is not None:
        document["break_even"] = report.comparison.to_json()
    return document


def _read_toml_text(file: Path) -> str:
    try:
        if file.stat().st_size > MAX_FILE_BYTES:
            raise CommandError(f"{file} is larger than 1 MB, which is too large for a plan or a price book.")
        text = file.read_text(encoding="utf-8-sig")
        if "\0" in text:  # UTF-16 without a byte order mark
            raise CommandError(NOT_UTF8_MESSAGE.format(file))
        return text
    except FileNotFoundError as error:
        raise CommandError(f"There is no file {file}. Check the path.") from error
    except IsADirectoryError as error:
        raise CommandError(f"{file} is a folder. Specify a TOML file.") from error
    except UnicodeDecodeError as error:
        raise CommandError(NOT_UTF8_MESSAGE.format(file)) from error
    except OSError as error:
        reason = (error.strerror or "no reason given").lower()
        raise CommandError(f"{file} cannot be read ({reason}). Choose another file.") from error


def _parse_since(text: str | None) -> datetime | None:
    if text is None:
        return None
    try:
        since = datetime.fromisoformat(text)
    except ValueError as error:
        raise CommandError(f"{text!r} is not a valid time: write --since as 2026-12-01T10:00:00Z.") from error
    return since if since.tzinfo else since.astimezone()
