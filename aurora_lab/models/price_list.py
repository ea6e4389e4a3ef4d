"""Builds a price book from a response of the AWS Price List API, and writes a book as TOML.

Each product of `GetProducts` (service `AmazonRDS`) is a JSON string with attributes and priced terms. An on-demand
product becomes a row with the list's publication date if the base book has its usage type (FACTS 8.1 to 8.6), or if
it is an instance (FACTS 8.19, 8.22). The base book's other rows are kept, with a note that names their Region.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from decimal import Decimal, InvalidOperation
from typing import Any, Final

from aurora_lab.models.billing import MILLION
from aurora_lab.models.price_book import INSTANCE_CLASS_PATTERN, Price, PriceBook, PriceBookError, item_unit

AURORA_ENGINE = "Aurora PostgreSQL"
RDS_ENGINE = "PostgreSQL"
STORAGE_ENGINES = frozenset({"", "Any", AURORA_ENGINE})
"""The `databaseEngine` values of storage and I/O products, except MySQL's."""
_INSTANCE_FAMILIES: Final[Mapping[tuple[str, str], str]] = frozendict(
    {
        (AURORA_ENGINE, "InstanceUsage"): "instance",
        (AURORA_ENGINE, "InstanceUsageIOOptimized"): "io-optimized",
        (RDS_ENGINE, "InstanceUsage"): "rds",
        (RDS_ENGINE, "Multi-AZUsage"): "rds-multi-az",
    }
)
_REGION_PREFIX = re.compile(r"^[A-Z]{2,4}\d?-(?=[A-Z])")
"""The prefix of usage types in Regions other than us-east-1."""


def book_from_price_list(products: Iterable[str], region: str, base: PriceBook) -> PriceBook:
    """Return `base`, updated with the current prices of `region`. Raise PriceBookError if there are none."""
    items = {price.usage_type: price.item for price in base.prices.values() if price.usage_type}
    current: dict[str, Price] = {}
    for text in products:
        price = _product_price(_parse_product(text), items, region)
        if price is None:
            continue
        duplicate = current.get(price.item)
        if duplicate is not None and duplicate.price != price.price:
            raise PriceBookError(
                f"The price list of {region} has two prices for {price.item}, {duplicate.price} and {price.price}: "
                "put the correct one into a book of your own."
            )
        current[price.item] = price
    if not current:
        raise PriceBookError(
            f"The price list has no prices for Aurora PostgreSQL in {region}: check the Region's name."
        )
    inherited = {
        item: price
        if region == base.region or price.unit == "times"
        else _with_region_note(price, base.region)
        for item, price in base.prices.items()
        # Drop the instance prices that only the base book has, if that book is for another Region.
        if item in current or item_unit(item) != "hour" or region == base.region
    }
    rows = {item: _fill_from_base(price, base) for item, price in current.items()}
    return PriceBook(region, frozendict({**inherited, **rows}), "The price list")


def book_to_toml(book: PriceBook) -> str:
    """Return the book in the file format of `--prices FILE`."""
    lines = [f"region = {json.dumps(book.region)}", 'currency = "USD"', "", "prices = ["]
    lines += [f"    {{ {', '.join(_toml_fields(price))} }}," for price in book.prices.values()]
    return "\n".join([*lines, "]", ""])


def _parse_product(text: str) -> Mapping[str, Any]:
    try:
        document = json.loads(text, parse_float=Decimal)
    except ValueError as error:
        raise PriceBookError("The price list's response isn't valid JSON: try again.") from error
    if not isinstance(document, dict) or not isinstance(document.get("product"), dict):
        raise PriceBookError("The price list's response has no product: its format has changed.")
    return document


def _product_price(document: Mapping[str, Any], items: Mapping[str, str], region: str) -> Price | None:
    """Return a product's price, or None if price books have no such item."""
    attributes = document["product"].get("attributes") or {}
    if attributes.get("regionCode", region) != region:
        return None
    usage_type = _REGION_PREFIX.sub("", str(attributes.get("usagetype", "")))
    engine = str(attributes.get("databaseEngine", ""))
    if usage_type in items and engine in STORAGE_ENGINES:
        item = items[usage_type]
    else:
        instance_class = str(attributes.get("instanceType", ""))
        family = _INSTANCE_FAMILIES.get((engine, usage_type.partition(":")[0]))
        if family is None or not INSTANCE_CLASS_PATTERN.fullmatch(instance_class):
            return None
        item = f"{family}.{instance_class}"
    unit = item_unit(item)
    dimension = _on_demand_dimension(document, item)
    if unit is None or dimension is None:
        return None
    amount = _usd_price(dimension, item)
    # The Price List quotes one I/O, whereas the book quotes a million.
    if unit.startswith("million") and "million" not in str(dimension.get("unit", "")).lower():
        amount *= MILLION
    cpus = str(attributes.get("vcpu", ""))
    return Price(
        item=item,
        price=amount.normalize(),
        unit=unit,
        date=str(document.get("publicationDate", "today"))[:10],
        usage_type=str(attributes.get("usagetype", "")),
        vcpu=int(cpus) if cpus.isdecimal() else 0,
    )


def _on_demand_dimension(document: Mapping[str, Any], item: str) -> Mapping[str, Any] | None:
    """Return the on-demand price dimension that applies from the first unit, or None."""
    dimensions = [
        dimension
        for term in ((document.get("terms") or {}).get("OnDemand") or {}).values()
        for dimension in (term.get("priceDimensions") or {}).values()
        if str(dimension.get("beginRange", "0")) == "0"
    ]
    if len(dimensions) > 1:
        raise PriceBookError(
            f"The price list has {len(dimensions)} on-demand prices for {item}: its format has changed."
        )
    return dimensions[0] if dimensions else None


def _usd_price(dimension: Mapping[str, Any], item: str) -> Decimal:
    try:
        amount = Decimal(str(dimension["pricePerUnit"]["USD"]))
    except (KeyError, TypeError, InvalidOperation) as error:
        raise PriceBookError(f"The price list has no USD price for {item}.") from error
    if not amount.is_finite() or amount < 0:
        raise PriceBookError(f"The price list's price of {item} is {amount}, which is not a valid price.")
    return amount


def _fill_from_base(price: Price, base: PriceBook) -> Price:
    """Add the fields that the Price List lacks, from the base book's price for the same item."""
    base_price = base.prices.get(price.item)
    if base_price is None:
        return price
    return replace(price, free=base_price.free, vcpu=price.vcpu or base_price.vcpu)


def _with_region_note(price: Price, region: str) -> Price:
    note = f"the price of {region}"
    return replace(price, note=f"{note}; {price.note}" if price.note else note)


def _toml_fields(price: Price) -> Iterator[str]:
    yield f"item = {json.dumps(price.item)}"
    yield f"price = {price.price:f}"
    yield f"unit = {json.dumps(price.unit)}"
    if price.free:
        yield f"free = {price.free:f}"
    if price.vcpu:
        yield f"vcpu = {price.vcpu}"
    for name in ("fact", "date", "confidence", "usage_type", "note"):
        if value := getattr(price, name):
            yield f"{name} = {json.dumps(value, ensure_ascii=False)}"
