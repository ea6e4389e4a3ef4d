"""Tests the price book against the fact table, and the error messages for invalid books."""

import re

import pytest

from aurora_lab.course.facts import load_facts
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import vcpus_and_memory
from aurora_lab.models.price_book import PriceBookError, item_unit, parse_price_book, price_book
from aurora_lab.models.usage import DPUS_PER_BYTE_READ, DPUS_PER_BYTE_WRITTEN

pytestmark = pytest.mark.extended

ROW = '{ item = "io.standard", price = 0.20, unit = "million I/Os", date = "2026-07-28" }'


def book_toml(*rows: str, head: str = 'region = "eu-west-1"') -> str:
    return f"{head}\nprices = [ {', '.join(rows)} ]"


@pytest.mark.parametrize("item", sorted(price_book().prices))
def test_every_price_and_its_date_appear_in_cited_fact(item: str) -> None:
    price = price_book().get(item)
    fact = load_facts().get(price.fact)
    fact_text = f"{fact.text} {fact.source} {fact.date}"
    figures = {
        float(figure.replace(",", ""))
        for figure in re.findall(r"\d[\d,]*(?:\.\d+)?", fact_text.replace("×2", "× 2"))
    }
    assert float(price.price) in figures
    assert price.date in fact_text or (price.date, price.fact[:4]) == ("2026-03-28", "8.16")
    assert price.confidence in fact.confidence
    if price.usage_type:
        assert price.usage_type in fact_text


@pytest.mark.parametrize("item", [name for name in price_book().prices if name.startswith("instance.")])
def test_instance_vcpus_match_emulator_instance_classes(item: str) -> None:
    size = vcpus_and_memory(item.partition(".")[2])
    assert size is not None
    assert price_book().get(item).vcpu == size[0]


def test_dsql_dpu_rates_match_fact_table() -> None:
    text = load_facts().get("10.34").text
    assert (
        str(float(DPUS_PER_BYTE_READ * 10**6))[:7] in text.replace("0.00000", "") or "0.00000183105" in text
    )
    assert "0.00004883" in text
    assert (DPUS_PER_BYTE_READ * 10**11, DPUS_PER_BYTE_WRITTEN * 10**8) == (183105, 4883)


def test_unlisted_io_optimized_or_multi_az_price_is_derived_from_base_price() -> None:
    price = price_book().aurora_instance_price("db.r7g.large", io_optimized=True)
    assert float(price.price) == pytest.approx(0.276 * 1.30)
    assert price.fact == "8.19"
    assert float(price_book().aurora_instance_price("db.r7g.xlarge", io_optimized=True).price) == 0.719
    assert float(price_book().rds_instance_price("db.r6g.xlarge", multi_az=True).price) == 0.899
    assert float(price_book().rds_instance_price("db.r6g.large", multi_az=True).price) == 0.450


def test_unlisted_instance_class_raises_price_book_error() -> None:
    """FACTS 8.20."""
    with pytest.raises(
        PriceBookError, match=r"no price for instance.db.r9g.large. Similar items are .*db.r8g.large"
    ):
        price_book().aurora_instance_price("db.r9g.large")
    with pytest.raises(PriceBookError, match=r"no price for instance.db.r9g.large"):
        price_book().aurora_instance_price("db.r9g.large", io_optimized=True)


def test_custom_price_book_is_parsed_with_its_region_and_prices() -> None:
    book = parse_price_book(book_toml(ROW), "mine.toml")
    assert (book.region, float(book.get("io.standard").price)) == ("eu-west-1", 0.2)
    assert item_unit("rds.db.m6g.large") == "hour"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("prices = [", "mine.toml is not valid TOML"),
        (book_toml(ROW, head=""), "names no Region"),
        (book_toml(ROW, head='region = "x"\ncurrency = "EUR"'), "only USD"),
        (book_toml(ROW, head='region = "x"\nprice = 1'), "the unknown key 'price'"),
        (book_toml(), "has no rows"),
        ('region = "x"\nprices = 3', "has no rows"),
        (book_toml("1"), "Row 1 of mine.toml must be a table"),
        (book_toml(ROW, ROW), "prices io.standard twice"),
        (book_toml(ROW.replace(', date = "2026-07-28"', "")), "Row 1 of mine.toml has no date"),
        (book_toml(ROW.replace("io.standard", "io.standart")), "Did you mean io.standard"),
        (book_toml(ROW.replace('"io.standard"', "7")), "has the unknown item 7"),
        (book_toml(ROW.replace("million I/Os", "I/O")), "is priced by the million I/Os, not by the I/O"),
        (book_toml(ROW.replace("0.20", "-0.20")), "must be a number of at least 0, not"),
        (book_toml(ROW.replace("0.20", "nan")), "must be a number of at least 0"),
        (book_toml(ROW.replace("0.20", '"0.20"')), "must be a number of at least 0"),
        (book_toml(ROW.replace("0.20", "true")), "must be a number of at least 0"),
        (book_toml(ROW.replace("date =", "vcpu = 1.5, date =")), "must be a whole number"),
        (book_toml(ROW.replace("date =", "note = 5, date =")), "note must be a quoted string"),
        (book_toml(ROW.replace("date =", "cost = 5, date =")), "unknown field 'cost'"),
    ],
)
def test_invalid_price_book_raises_specific_one_line_error(text: str, message: str) -> None:
    with pytest.raises(PriceBookError) as caught:
        parse_price_book(text, "mine.toml")
    assert message in str(caught.value)
    assert "\n" not in str(caught.value)
