"""Price books: the dated prices of one Region, each with its number in the fact table (FACTS section 8).

`prices.toml` next to this module is the default book. Other books use the same format.
"""

import re
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from typing import Any

from aurora_lab.models.toml_errors import describe_syntax_error, format_value, spelling_hint

DEFAULT_BOOK_PATH = Path(__file__).with_name("prices.toml")
INSTANCE_CLASS_PATTERN = re.compile(r"db\.[a-z0-9]+\.[a-z0-9]+")
MAX_PLAUSIBLE_RATIO = 5
"""A price that differs more than this from the default book's is probably in another unit."""
_INSTANCE_ITEM_PATTERN = re.compile(
    rf"(instance|io-optimized|rds|rds-multi-az)\.{INSTANCE_CLASS_PATTERN.pattern}"
)
_ALTERNATIVES = (
    ("instance.db.", "io-optimized.db."),
    ("rds.db.", "rds-multi-az.db."),
    ("acu.standard", "acu.io-optimized"),
    ("storage.standard", "storage.io-optimized"),
)
"""Pairs of item prefixes that are alternative prices for the same thing."""
_STRING_FIELDS = ("unit", "fact", "date", "confidence", "usage_type", "note")
_REQUIRED_FIELDS = ("item", "price", "unit", "date")


class PriceBookError(Exception):
    """The book is invalid, or lacks a price. The message says what to do."""


class MissingPriceError(PriceBookError):
    def __init__(self, message: str, item: str) -> None:
        super().__init__(message)
        self.item = item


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
    is_own: bool = False
    """Whether a plan states it."""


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
        raise MissingPriceError(
            f"{self.source} has no price for {item}.{self.suggest_items(item)} Choose an item that it lists, "
            "or use --prices to select another book.",
            item,
        )

    def suggest_items(self, item: str) -> str:
        """Return a sentence to append that names similar items, or ""."""
        family = item.split(".", maxsplit=1)[0] + "."
        suggestions = get_close_matches(
            item, [name for name in self.prices if name.startswith(family)], 5, 0.6
        )
        return f" Similar items are {', '.join(sorted(suggestions))}." if suggestions else ""

    def with_own_prices(self, region: str, own: Sequence[Price]) -> PriceBook:
        """Return a book with a plan's prices. Drop their `_ALTERNATIVES`, or all other prices if the Region differs."""
        outdated = {
            price.item.replace(stated, other, 1)
            for price in own
            for pair in _ALTERNATIVES
            for stated, other in (pair, pair[::-1])
            if price.item.startswith(stated)
        }
        kept = {
            item: price
            for item, price in self.prices.items()
            if region == self.region and item not in outdated
        }
        return replace(self, region=region, prices=kept | {price.item: price for price in own})

    def aurora_instance_price(self, instance_class: str, io_optimized: bool = False) -> Price:
        """Return the hourly price of an Aurora instance. Raise PriceBookError if there is none.

        Without an I/O-Optimized price for the class, multiply the Standard price by the book's factor (FACTS 8.19).
        """
        item = f"instance.{instance_class}"
        return self._derive_price(item, "io-optimized") if io_optimized else self.get(item)

    def rds_instance_price(self, instance_class: str, multi_az: bool = False) -> Price:
        """Return the hourly price of an RDS for PostgreSQL instance. Raise PriceBookError if there is none.

        Without a Multi-AZ price for the class, multiply the Single-AZ price by the book's factor (FACTS 4.17, 8.22).
        """
        item = f"rds.{instance_class}"
        return self._derive_price(item, "rds-multi-az") if multi_az else self.get(item)

    def _derive_price(self, item: str, family: str) -> Price:
        """Return the price of an instance item's class in another family: as listed, or else by the factor."""
        name = f"{family}.{item.partition('.')[2]}"
        base = self.prices.get(item)
        factor = self.prices.get(f"{family}.factor")
        # The book's factor is known to hold only for the book's prices.
        if name in self.prices or factor is None or (base and base.is_own and not factor.is_own):
            return self.get(name)
        base = self.get(item)
        note = "; ".join(filter(None, (f"{base.price} × {factor.price}", base.note)))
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
        raise PriceBookError(describe_syntax_error(text, source, error)) from error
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
        price = _parse_row(row, f"Row {number} of {source}")
        if price.item in prices:
            raise PriceBookError(f"{source} prices {price.item} twice: keep one of the two rows.")
        prices[price.item] = _with_unit_note(price)
    return PriceBook(region, frozendict(prices), source)


@cache
def _default_rows() -> dict[str, dict[str, Any]]:
    rows = tomllib.loads(DEFAULT_BOOK_PATH.read_text(encoding="utf-8"), parse_float=Decimal)["prices"]
    return {row["item"]: row for row in rows}


@cache
def _units_by_item() -> dict[str, str]:
    """Return the unit of every item except instances. All books use the default book's items and units."""
    rows = _default_rows().items()
    return {item: row["unit"] for item, row in rows if not _INSTANCE_ITEM_PATTERN.fullmatch(item)}


def item_unit(item: str) -> str | None:
    """Return the unit in which an item is priced, or None for an unknown item.

    Instances are priced by the hour: `instance.CLASS`, `io-optimized.CLASS`, `rds.CLASS`, `rds-multi-az.CLASS`.
    """
    return _units_by_item().get(item) or ("hour" if _INSTANCE_ITEM_PATTERN.fullmatch(item) else None)


def own_price(item: str, dollars: Decimal) -> Price:
    """Return a price that a plan states. `item` must be known to `item_unit`."""
    listed = price_book().prices.get(item)
    unit = item_unit(item) or ""
    return _with_unit_note(
        Price(
            item,
            dollars,
            unit,
            date="",
            free=listed.free if listed else Decimal(0),
            vcpu=vcpus_of_size(item) if unit == "hour" else 0,
            is_own=True,
        )
    )


def vcpus_of_size(item: str) -> int:
    """Return the vCPUs of an instance item. All families have the same for a size (FACTS 5.27)."""
    match = re.search(r"\.(\d*)xlarge$", item)
    return 4 * int(match[1] or 1) if match else 2


def _with_unit_note(price: Price) -> Price:
    """Add a note if the price is so far from the default book's that it may be in another unit."""
    rows = _default_rows()
    if price.item in rows:
        usual = rows[price.item]["price"]
    else:
        two_vcpus = "instance.db.t4g.medium" if ".db.t" in price.item else "instance.db.r6g.large"
        usual = rows[two_vcpus]["price"] * vcpus_of_size(price.item) / 2
    if usual <= price.price * MAX_PLAUSIBLE_RATIO and price.price <= usual * MAX_PLAUSIBLE_RATIO:
        return price
    note = f"{price.item} = {price.price:f} is far from the usual {usual}: is it in dollars per {price.unit}?"
    return replace(
        price, note=price.note if note in price.note else "; ".join(filter(None, (note, price.note)))
    )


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
        hint = (
            spelling_hint(str(item), _units_by_item())
            or "The lab's default price book lists all valid items."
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
        raise PriceBookError(f"{label} must be a number of at least 0, not {format_value(value)}.")
    return number


def _parse_count(value: Any, label: str) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or value < 0:
        raise PriceBookError(f"{label} must be a whole number, not {format_value(value)}.")
    return value
