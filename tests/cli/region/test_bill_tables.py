"""Tests the text of bills and comparisons in a terminal."""

import io
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction

import pytest
from rich.console import Console

from aurora_lab.cli.region import bill_tables
from aurora_lab.models.billing import Bill, LineItem
from aurora_lab.models.break_even import BreakEven
from aurora_lab.models.price_book import Price

HOURLY = Price("instance", Decimal(2), "hour", "2026-03-01", "8.16")
OWN = Price("storage.own", Decimal(1), "GB-month", "today", is_own=True)


def bill(quantity=10, hours=10, **fields):
    line = LineItem("shop", "compute", "large", Fraction(quantity), HOURLY, ("shop-1",))
    return replace(Bill("shop", "eu-west-1", Fraction(0), Fraction(hours), (line,)), **fields)


def render(function, value, width=200):
    console = Console(file=io.StringIO(), width=width, color_system=None)
    function(value, console)
    return [" ".join(line.split()) for line in console.file.getvalue().splitlines()]


def test_bill_of_several_resources_names_them_and_what_was_not_measured():
    lines = (
        LineItem("shop", "compute", "large", Fraction(15), HOURLY, ("shop-1", "shop-2")),
        LineItem("crm", "storage", "volume", Fraction(10), OWN),
    )
    assert render(
        bill_tables.print_bill, bill(lines=lines, not_measured=("reads",), notes=("[a note]",))
    ) == [
        "shop 10 h",
        "what for quantity unit price amount fact",
        "large (2 instances) shop 15.00 hour $2.00 $30.00 [8.16]",
        "volume crm 10.00 GB-month $1.00 $10.00",
        "total $40.00",
        f"compute {'█' * 22}▌ 75.0%",
        f"storage {'█' * 7}▌ 25.0%",
        "not measured reads: not on this bill",
        "note [a note]",
    ]
    assert render(bill_tables.print_price_sources, [bill(lines=lines), bill(region="ap-south-1")]) == [
        "The plan's own prices for ap-south-1, eu-west-1: storage.own.",
        "On-demand prices for ap-south-1, eu-west-1, without tax, as of 2026-03-01. They may have changed since.",
    ]


@pytest.mark.parametrize(
    ("hours", "duration"),
    [("9.5", "570.0 min"), (72, "72 h"), (73, "73 h (0.1 months)"), (730, "730 h (1.0 months)")],
)
def test_empty_bill_has_its_duration_in_a_fitting_unit(hours, duration):
    assert render(bill_tables.print_bill, bill(hours=hours, lines=())) == [
        f"shop {duration}",
        "Nothing is billed. Total $0.00",
    ]


@pytest.mark.parametrize(("width", "heading"), [(90, "price amount fact"), (89, "amount")])
@pytest.mark.parametrize(
    ("quantity", "shown"), [("9.87654", "9.877"), ("0.001", "0.001"), ("0.0009995", "0.00099950")]
)
def test_columns_fit_the_terminal_and_small_quantities_keep_their_digits(width, heading, quantity, shown):
    lines = render(bill_tables.print_bill, bill(quantity), width)
    assert lines[1] == f"what quantity unit {heading}"
    assert lines[2].startswith(f"large {shown} hour ")


def test_bar_grows_by_eighths_and_any_share_is_visible():
    assert [bill_tables.format_bar(Fraction(eighths, 240)) for eighths in range(10)] == [
        "",
        *"▏▎▍▌▋▊▉█",
        "█▏",
    ]
    assert bill_tables.format_bar(Fraction(1, 10**6)) == "▏"


def test_comparison_is_scaled_to_the_largest_bill():
    assert render(
        bill_tables.print_comparison, [bill(1, not_measured=("reads",)), bill(10, title="big")]
    ) == [
        "Side by side",
        "shop ███ $2.00 plus unmeasured usage",
        f"big {'█' * 30} $20.00",
    ]
    assert render(bill_tables.print_comparison, [bill(0)])[1:] == ["shop $0.00"]


COMPARISON = BreakEven(
    bill(10, notes=("both",)),
    bill(12, notes=("both", "only here")),
    {"compute": Fraction(6), "storage": Fraction(3)},
    Fraction(1, 10**6),
    Fraction(27),
    Fraction(5),
    "Without secondaries.",
)


def test_break_even_explains_its_terms_and_only_its_own_notes():
    assert render(bill_tables.print_break_even, COMPARISON) == [
        "Standard or I/O-Optimized?",
        "Standard $20.00",
        "I/O-Optimized $24.00",
        "Without secondaries.",
        "I/O-Optimized costs more by $6.00 compute + $3.00 storage = $9.00, and has no charge for I/O.",
        "Both cost the same at 9 million I/Os (250 a second), when I/O is 25.0% of compute, storage and I/O "
        "[8.37]. Largest extra cost: compute.",
        "note only here",
        "Here Standard is cheaper, by $4.00.",
    ]


@pytest.mark.parametrize(
    ("changes", "verdict"),
    [
        ({"terms": {}}, "Nothing on this bill is priced differently."),
        ({"is_known": False}, "Can't tell which is cheaper here"),
        ({"standard": bill(not_measured=("transfer",))}, "Here Standard is cheaper, by $4.00."),
        ({"standard": bill("11.999")}, "Here Standard is cheaper, by less than a cent."),
        ({"standard_io_cost": Fraction(0)}, "There is no I/O on this bill."),
        ({"standard": bill("12.25")}, "Here I/O-Optimized is cheaper, by $0.50."),
        ({"standard": bill(12)}, "Here both cost the same."),
    ],
)
def test_break_even_names_a_winner_only_if_it_can(changes, verdict):
    assert render(bill_tables.print_break_even, replace(COMPARISON, **changes))[-1].startswith(verdict)


def test_lines_add_up_to_the_total():
    lines = tuple(
        LineItem("shop", "compute", "large", Fraction(hours), HOURLY)
        for hours in ("0.502", "1", "0.5024", "0.502")
    )
    rows = render(bill_tables.print_bill, bill(lines=lines), 80)[2:7]
    assert [row.split()[-1] for row in rows] == ["$1.00", "$2.00", "$1.01", "$1.00", "$5.01"]
