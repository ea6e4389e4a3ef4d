"""Tests building a price book from a response of the AWS Price List API."""

import json
from typing import Any

import pytest

from aurora_lab.models.price_book import PriceBookError, parse_price_book, price_book
from aurora_lab.models.price_list import book_from_price_list, book_to_toml

BASE = price_book()


def product(usage_type: str, usd: str, unit: str = "Hrs", **attributes: str) -> str:
    """Return a product in the format of GetProducts."""
    dimension = {"unit": unit, "beginRange": "0", "endRange": "Inf", "pricePerUnit": {"USD": usd}}
    document: dict[str, Any] = {
        "product": {
            "productFamily": "any",
            "attributes": {
                "usagetype": usage_type,
                "databaseEngine": "Aurora PostgreSQL",
                "regionCode": "us-east-1",
                **attributes,
            },
        },
        "terms": {
            "OnDemand": {"SKU.JRTC": {"priceDimensions": {"SKU.JRTC.6YS6": dimension}}},
            "Reserved": {},
        },
        "publicationDate": "2026-12-01T00:00:00Z",
    }
    return json.dumps(document)


def instance_product(
    kind: str, size: str, usd: str, engine: str = "Aurora PostgreSQL", prefix: str = "", **extra: str
) -> str:
    """Return an instance's product. Its class is abbreviated in the usage type, but not in `instanceType`."""
    short = size.replace("xlarge", "xl")
    attributes = {"instanceType": size, "vcpu": "8", "databaseEngine": engine, **extra}
    return product(f"{prefix}{kind}:{short}", usd, **attributes)


PRODUCTS = [
    product("Aurora:StorageUsage", "0.1000000000", "GB-Mo", databaseEngine="Any"),
    product("Aurora:StorageIOUsage", "0.0000002000", "IOs", databaseEngine="Any"),
    product("Aurora:ServerlessV2Usage", "0.1200000000", "ACU-Hr"),
    product("Aurora:ServerlessV2Usage", "0.5000000000", "ACU-Hr", databaseEngine="Aurora MySQL"),
    instance_product("InstanceUsage", "db.r6g.2xlarge", "1.0380000000"),
    instance_product("InstanceUsageIOOptimized", "db.r6g.2xlarge", "1.3490000000"),
    instance_product("InstanceUsage", "db.r9g.2xlarge", "1.9000000000"),
    instance_product("InstanceUsage", "db.r6g.2xlarge", "0.8990000000", engine="PostgreSQL"),
    instance_product("Multi-AZUsage", "db.r6g.2xlarge", "1.7980000000", engine="PostgreSQL"),
    product("Something:Else", "3"),
]


def test_book_from_price_list_takes_listed_prices_and_keeps_base_for_rest() -> None:
    book = book_from_price_list(PRODUCTS, "us-east-1", BASE)
    for item in (
        "storage.standard",
        "io.standard",
        "acu.standard",
        "instance.db.r6g.2xlarge",
        "rds.db.r6g.2xlarge",
    ):
        assert book.get(item).price == BASE.get(item).price
        assert book.get(item).date == "2026-12-01"
    assert float(book.aurora_instance_price("db.r6g.2xlarge", io_optimized=True).price) == 1.349
    assert float(book.rds_instance_price("db.r6g.2xlarge", multi_az=True).price) == 1.798
    assert (
        book.aurora_instance_price("db.r9g.2xlarge").vcpu,
        float(book.aurora_instance_price("db.r9g.2xlarge").price),
    ) == (8, 1.9)
    # Items that the list lacks keep the base book's price.
    assert book.get("dsql.dpu") == BASE.get("dsql.dpu")


def test_book_for_other_region_marks_prices_inherited_from_us_east_1() -> None:
    prices = [
        product("EUW2-Aurora:ServerlessV2Usage", "0.14", "ACU-Hr", regionCode="eu-west-2"),
        instance_product("InstanceUsage", "db.r6g.large", "0.3", prefix="EUW2-", regionCode="eu-west-2"),
        product("Aurora:BackupUsage", "0.021", "GB-Mo"),
    ]
    book = book_from_price_list(prices, "eu-west-2", BASE)
    assert (book.region, float(book.get("acu.standard").price)) == ("eu-west-2", 0.14)
    assert book.get("backup").note == "the price of us-east-1"
    assert float(book.aurora_instance_price("db.r6g.large", io_optimized=True).price) == pytest.approx(0.39)
    with pytest.raises(PriceBookError, match="no price for instance"):
        book.aurora_instance_price("db.r7g.large")


@pytest.mark.parametrize(
    "book", [BASE, book_from_price_list(PRODUCTS, "us-east-1", BASE)], ids=["facts", "list"]
)
def test_price_book_round_trips_through_toml(book: Any) -> None:
    parsed = parse_price_book(book_to_toml(book))
    assert dict(parsed.prices) == dict(book.prices)
    assert parsed.region == book.region


@pytest.mark.parametrize(
    ("products", "message"),
    [
        ([], "has no prices for Aurora PostgreSQL in us-east-1"),
        (["{"], "isn't valid JSON"),
        (["{}"], "has no product"),
        ([product("Aurora:StorageUsage", "free")], "no USD price for storage.standard"),
        ([product("Aurora:StorageUsage", "-1")], "is -1, which is not a valid price"),
        ([product("Aurora:StorageUsage", "NaN")], "is NaN, which is not a valid price"),
        (
            [product("Aurora:StorageUsage", "1"), product("Aurora:StorageUsage", "2")],
            "two prices for storage.standard",
        ),
    ],
)
def test_empty_or_malformed_price_list_raises_price_book_error(products: list[str], message: str) -> None:
    with pytest.raises(PriceBookError, match=message):
        book_from_price_list(products, "us-east-1", BASE)
