"""Reads and validates a plan's TOML tables key by key. Each error is one sentence that names the key."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from decimal import Decimal
from difflib import get_close_matches
from fractions import Fraction
from typing import Any

MAX_AMOUNT = 10**15
"""A larger amount is assumed to be a typo."""


class PlanError(Exception):
    """The plan is invalid. The message says what to do."""


class PlanTable:
    """A TOML table with getters that raise PlanError. Call `reject_unknown_keys` after reading all keys."""

    def __init__(self, values: Any, where: str, example: str) -> None:
        """`where` is the table's name, or "" for the top level. `example` is shown in error messages."""
        if not isinstance(values, dict):
            raise PlanError(f"{where} must be a table: write it as {example}.")
        self._values: dict[str, Any] = values
        self._known_keys: list[str] = []
        self.where = where

    def qualified_key(self, key: str) -> str:
        """Return the key's dotted name, for error messages."""
        return f"{self.where}.{key}" if self.where else key

    def has_key(self, key: str) -> bool:
        self._known_keys.append(key)
        return key in self._values

    def read_number(self, key: str, default: Fraction | int = 0, maximum: int = MAX_AMOUNT) -> Fraction:
        """Return an exact number from 0 to `maximum`."""
        if not self.has_key(key):
            return Fraction(default)
        return parse_number(self._values[key], self.qualified_key(key), maximum)

    def read_int(self, key: str, default: int, minimum: int, maximum: int) -> int:
        value = self._values.get(key, default) if self.has_key(key) else default
        if not isinstance(value, int) or isinstance(value, bool) or not minimum <= value <= maximum:
            raise PlanError(
                f"{self.qualified_key(key)} must be a whole number from {minimum} to {maximum}, not {value!r}."
            )
        return value

    def read_str(self, key: str, default: str = "", choices: Sequence[str] = ()) -> str:
        """Return a string, which must be one of `choices` if any are given."""
        value = self._values.get(key, default) if self.has_key(key) else default
        if not isinstance(value, str):
            raise PlanError(f"{self.qualified_key(key)} must be a quoted string, not {value!r}.")
        if choices and value not in choices:
            raise PlanError(f"{self.qualified_key(key)} must be one of {', '.join(choices)}, not {value!r}.")
        return value

    def read_bool(self, key: str) -> bool:
        """Return a Boolean. The default is false."""
        value = self._values.get(key, False) if self.has_key(key) else False
        if not isinstance(value, bool):
            raise PlanError(f"{self.qualified_key(key)} must be true or false, not {value!r}.")
        return value

    def read_date(self, key: str) -> date | None:
        """Return a TOML date such as 2026-12-01, or None if the key is missing."""
        value = self._values.get(key) if self.has_key(key) else None
        if value is not None and type(value) is not date:
            raise PlanError(
                f"{self.qualified_key(key)} must be an unquoted date such as 2026-12-01, not {value!r}."
            )
        return value

    def read_raw(self, key: str) -> Any:
        return self._values[key] if self.has_key(key) else None

    def read_table(self, key: str, example: str) -> PlanTable | None:
        return PlanTable(self._values[key], self.qualified_key(key), example) if self.has_key(key) else None

    def read_tables(self, key: str, example: str) -> list[PlanTable]:
        """Return the elements of an array of tables. Error messages number them from 1."""
        if not self.has_key(key):
            return []
        values = self._values[key]
        if not isinstance(values, list):
            raise PlanError(f"{self.qualified_key(key)} must be a list of tables: write each as {example}.")
        return [
            PlanTable(value, f"{self.qualified_key(key)}[{position}]", example)
            for position, value in enumerate(values, 1)
        ]

    def reject_unknown_keys(self) -> None:
        """Raise PlanError if the table has a key that was never read."""
        for key in self._values:
            if key not in self._known_keys:
                suggestions = get_close_matches(key, self._known_keys, 1, 0.6)
                hint = (
                    f"Did you mean {suggestions[0]}?"
                    if suggestions
                    else f"The valid keys are {', '.join(sorted(set(self._known_keys)))}."
                )
                raise PlanError(f"{self.qualified_key(key)} is not a known key. {hint}")


def parse_number(value: Any, name: str, maximum: int = MAX_AMOUNT) -> Fraction:
    """Convert a TOML number from 0 to `maximum` to a fraction. Raise PlanError, with `name` in its message."""
    is_finite_number = (
        isinstance(value, int | Decimal) and not isinstance(value, bool) and Decimal(value).is_finite()
    )
    if not is_finite_number or not 0 <= value <= maximum:
        raise PlanError(f"{name} must be a number from 0 to {maximum:,}, not {_format_value(value)}.")
    return Fraction(value)


def _format_value(value: Any) -> str:
    return str(value) if isinstance(value, int | Decimal) and not isinstance(value, bool) else repr(value)
