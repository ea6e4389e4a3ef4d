"""Tests the pictures of bills, and the table that goes with them."""

from fractions import Fraction

import pytest

from aurora_lab.course.views.bill_picture import bill_svg, format_io_count
from aurora_lab.course.views.storage_type_bills import StorageTypeBills
from aurora_lab.models.break_even import BreakEven, compute_break_even
from aurora_lab.models.plan import read_plan
from aurora_lab.models.price_book import price_book

SMALL = "[cluster]\nstorage_gb = 10\nserverless = [ { acu = 1 } ]"


def compare(text: str) -> BreakEven:
    plan = read_plan(text)
    return compute_break_even(price_book(), plan.cluster, 0, plan.hours)


@pytest.mark.parametrize(
    "plan",
    [
        pytest.param(f'name = "a name of 18 chars"\n{SMALL}\npage_reads = 3e9', id="much I/O"),
        pytest.param(f'name = "name of 17 chars."\nhours = 2\n{SMALL}', id="no I/O"),
        pytest.param("hours = 1.5\n[cluster]", id="free"),
    ],
)
def test_bars_and_break_even_chart(assert_expected, plan: str) -> None:
    comparison = compare(plan)
    assert_expected(
        bill_svg([comparison.standard, comparison.io_optimized], comparison).replace("><", ">\n<")
    )


@pytest.mark.parametrize(
    ("count", "text"),
    [(999_999, "999,999"), (10**6, "1 million"), (2_364_000_000, "2.36 billion"), (10**12, "1 trillion")],
)
def test_io_count_is_rounded_to_a_word(count: int, text: str) -> None:
    assert format_io_count(Fraction(count)) == text


def test_notebook_shows_both_storage_types_as_bars_and_as_a_table() -> None:
    bundle = StorageTypeBills(compare(f"{SMALL}\npage_reads = 1e8"), ("a < b",))._repr_mimebundle_()
    *lines, not_included = bundle["text/plain"].splitlines()
    assert not_included.startswith("note: Not included")
    assert lines == [
        "              Standard  I/O-Optimized",
        "compute         $87.60        $116.80",
        "storage          $1.00          $2.25",
        "I/O             $20.00          $0.00",
        "total          $108.60        $119.05",
        "note: a < b",
    ]
    assert bundle["text/html"].startswith('<img alt="bill of Standard, I/O-Optimized" width="760"')
    assert bundle["text/html"].endswith(f"note: a &lt; b\n{not_included}</pre>")
