"""Price books: the dated prices of one Region, each with its number in the fact table (FACTS section 8).

`prices.toml` next to this module is the default book. Other books use the same format.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from decimal import Decimal
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Any

DEFAULT_BOOK_PATH = Path(__file__).with_name("prices.toml")
_INSTANCE_ITEM_PATTERN = re.compile(r"(instance|io-optimized|rds|rds-multi-az)\.db\.[a-z0-9]+\.[a-z0-9]+")
_STRING_FIELDS = ("unit", "fact", "date", "confidence", "usage_type", "note")
_REQUIRED_FIELDS = ("item", "price", "unit", "date")


class PriceBookError(Exception):
    """The book is invalid, or lacks a price. The message says what to do."""


@dataclass(frozen=True, slots=True)
class Price:
    """One row of a price book."""

    item: str
    price: Decimal
    """Dollars per `unit`."""
    unit: str
    date: str
    """The date of its source."""
    fact: str = ""
    """Its row in the fact table, such as `8.1`, or "" in a book without facts."""
    confidence: str = ""
    usage_type: str = ""
    """The usage type in an AWS bill."""
    note: str = ""
    free: Decimal = Decimal(0)
    """The monthly free allowance, in units."""
    vcpu: int = 0
    """The vCPUs of an instance class; 0 if unknown."""


@dataclass(frozen=True, slots=True)
class PriceBook:
    """The prices of one Region, by item."""

    region: str
    prices: Mapping[str, Price]
    source: str = "the price book"
    """The book's name in error messages."""

    def get(self, item: str) -> Price:
        """Return the price of an item. Raise PriceBookError if there is none."""
        if item in self.prices:
            return self.prices[item]
        family = item.split(".", maxsplit=1)[0] + "."
        suggestions = get_close_matches(
            item, [name for name in self.prices if name.startswith(family)], 5, 0.6
        )
        hint = f" Similar items are {', '.join(sorted(suggestions))}." if suggestions else ""
        raise PriceBookError(
            f"{self.source} has no price for {item}.{hint} Choose an item that it lists, "
            "or use --prices to select another book."
        )

    def aurora_instance_price(self, instance_class: str, io_optimized: bool = False) -> Price:
        """Return the hourly price of an Aurora instance. Raise PriceBookError if there is none.

        Without an I/O-Optimized price for the class, multiply the Standard price by the book's factor (FACTS 8.19).
        """
        if io_optimized and f"io-optimized.{instance_class}" not in self.prices:
            return self._derive_price(f"instance.{instance_class}", "io-optimized")
        return self.get(f"{'io-optimized' if io_optimized else 'instance'}.{instance_class}")

    def rds_instance_price(self, instance_class: str, multi_az: bool = False) -> Price:
        """Return the hourly price of an RDS for PostgreSQL instance. Raise PriceBookError if there is none.

        Without a Multi-AZ price for the class, multiply the Single-AZ price by the book's factor (FACTS 4.17, 8.22).
        """
        if multi_az and f"rds-multi-az.{instance_class}" not in self.prices:
            return self._derive_price(f"rds.{instance_class}", "rds-multi-az")
        return self.get(f"{'rds-multi-az' if multi_az else 'rds'}.{instance_class}")

    def _derive_price(self, item: str, family: str) -> Price:
        base = self.get(item)
        factor = self.get(f"{family}.factor")
        note = f"{base.price} × {factor.price}"
        name = f"{family}.{item.partition('.')[2]}"
        return replace(
            base, item=name, price=base.price * factor.price, fact=factor.fact, usage_type="", note=note
        )


@cache
def price_book() -> PriceBook:
    """Return the default price book, which comes with the package."""
    return parse_price_book(DEFAULT_BOOK_PATH.read_text(encoding="utf-8"))


def parse_price_book(text: str, source: str = "The price book") -> PriceBook:
    """Parse a book from TOML. Raise PriceBookError if it is invalid. `source` names it in error messages."""
    try:
        document = tomllib.loads(text, parse_float=Decimal)
    except tomllib.TOMLDecodeError as error:
        raise PriceBookError(f"{source} is not valid TOML: {error}.") from error
    region = document.get("region")
    rows = document.get("prices")
    if not isinstance(region, str) or not region:
        raise PriceBookError(f'{source} names no Region: write region = "us-east-1" above its rows.')
    if document.get("currency", "USD") != "USD":
        raise PriceBookError(f"{source} is in {document['currency']!r}: only USD can be priced.")
    if not isinstance(rows, list) or not rows:
        raise PriceBookError(
            f"{source} has no rows: write them as prices = [ {{ item = …, price = … }}, … ]."
        )
    if unknown := sorted(set(document) - {"region", "currency", "prices"}):
        raise PriceBookError(
            f"{source} has the unknown key {unknown[0]!r}. The valid keys are region, currency and prices."
        )
    prices: dict[str, Price] = {}
    for number, row in enumerate(rows, 1):
        price = _parse_row(row, f"Row {number} of {_lowercase_article(source)}")
        if price.item in prices:
            raise PriceBookError(f"{source} prices {price.item} twice: keep one of the two rows.")
        prices[price.item] = price
    return PriceBook(region, MappingProxyType(prices), source)


@cache
def _units_by_item() -> dict[str, str]:
    """Return the unit of every item except instances. All books use the default book's items and units."""
    rows = tomllib.loads(DEFAULT_BOOK_PATH.read_text(encoding="utf-8"))["prices"]
    return {row["item"]: row["unit"] for row in rows if not _INSTANCE_ITEM_PATTERN.fullmatch(row["item"])}


def item_unit(item: str) -> str | None:
    """Return the unit in which an item is priced, or None for an unknown item.

    Instances are priced by the hour: `instance.CLASS`, `io-optimized.CLASS`, `rds.CLASS`, `rds-multi-az.CLASS`.
    """
    return _units_by_item().get(item) or ("hour" if _INSTANCE_ITEM_PATTERN.fullmatch(item) else None)


def _parse_row(row: Any, location: str) -> Price:
    if not isinstance(row, dict):
        raise PriceBookError(
            f"{location} must be a table such as {{ item = …, price = …, unit = …, date = … }}."
        )
    for name in _REQUIRED_FIELDS:
        if name not in row:
            raise PriceBookError(f"{location} has no {name}: each row has {', '.join(_REQUIRED_FIELDS)}.")
    if unknown := sorted(set(row) - {"item", "price", "free", "vcpu", *_STRING_FIELDS}):
        raise PriceBookError(f"{location} has the unknown field {unknown[0]!r}.")
    item = row["item"]
    unit = item_unit(item) if isinstance(item, str) else None
    if unit is None:
        suggestions = get_close_matches(str(item), _units_by_item(), 1, 0.6)
        hint = (
            f"Did you mean {suggestions[0]}?"
            if suggestions
            else "The lab's default price book lists all valid items."
        )
        raise PriceBookError(f"{location} has the unknown item {item!r}. {hint}")
    for name in _STRING_FIELDS:
        if not isinstance(row.get(name, ""), str):
            raise PriceBookError(f"{location}: {name} must be a quoted string.")
    if row["unit"] != unit:
        raise PriceBookError(f"{location}: {item} is priced by the {unit}, not by the {row['unit']}.")
    return Price(
        price=_parse_decimal(row["price"], f"{location}: the price of {item}"),
        free=_parse_decimal(row.get("free", 0), f"{location}: the free allowance of {item}"),
        vcpu=_parse_count(row.get("vcpu", 0), f"{location}: the vCPU of {item}"),
        item=item,
        **{name: row[name] for name in _STRING_FIELDS if name in row},
    )


def _parse_decimal(value: Any, label: str) -> Decimal:
    number = Decimal(value) if isinstance(value, int) and not isinstance(value, bool) else value
    if not isinstance(number, Decimal) or not number.is_finite() or number < 0:
        raise PriceBookError(f"{label} must be a number of at least 0, not {value!r}.")
    return number


def _parse_count(value: Any, label: str) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or value < 0:
        raise PriceBookError(f"{label} must be a whole number, not {value!r}.")
    return value


def _lowercase_article(source: str) -> str:
    return source[0].lower() + source[1:] if source.startswith("The ") else source
