"""Reads and validates a plan's TOML tables key by key. Each error is one sentence that names the key."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Any

from aurora_lab.models.toml_errors import KeyPath, format_value, locate_key, spelling_hint

MAX_AMOUNT = 10**15
"""A larger amount is assumed to be a typo."""
_SCHEDULE_HINT = "Write hours_per_day or days_per_week in a row of instances, serverless or requests."
_MISPLACED_KEY_HINTS = {
    **dict.fromkeys(
        ("region", "date", "hours"),
        "It goes at the top of the file, above any [table], and applies to the whole plan.",
    ),
    **dict.fromkeys(("hours_per_day", "days_per_week", "weekdays", "weekdays_only"), _SCHEDULE_HINT),
    "engine": "Plans are for PostgreSQL, and the lab has no prices for other engines. Remove it to price PostgreSQL.",
}
_SYNONYMS = {
    "storage": "storage_gb",
    "reads": "page_reads",
    "writes": "log_writes",
    "servers": "instances",
    "min_capacity": "min_acu",
    "max_capacity": "max_acu",
    "tier": "promotion_tier",
}


class PlanError(Exception):
    """The plan is invalid. The message says what to do, and `path` leads to the key at fault."""

    def __init__(self, message: str, path: KeyPath = ()) -> None:
        super().__init__(message)
        self.path = path


@dataclass(slots=True)
class Findings:
    """What all tables of a plan have recorded while they were read."""

    notes: list[str] = field(default_factory=list)
    defaults: list[str] = field(default_factory=list)
    class_paths: dict[str, KeyPath] = field(default_factory=dict)


class PlanTable:
    """A TOML table with getters that raise PlanError. Call `reject_unknown_keys` after reading all keys."""

    def __init__(
        self, values: Any, where: str, example: str, path: KeyPath = (), findings: Findings | None = None
    ) -> None:
        """`where` is the table's name, or "" for the top level. `example` is shown in error messages."""
        if not isinstance(values, dict):
            raise PlanError(f"{where} must be a table: write it as {example}.", path)
        self._values: dict[str, Any] = values
        self._known_keys: list[str] = []
        self.where = where
        self.path = path
        self.findings = findings or Findings()

    def qualified_key(self, key: str) -> str:
        """Return the key's dotted name, for error messages. Without a key, return the table's."""
        return ".".join(filter(None, (self.where, key)))

    def error(self, predicate: str, key: str = "") -> PlanError:
        """Return an error about a key, or about the whole table, whose line is that of its first key."""
        keys = [key] if key in self._values else list(self._values)[:1]
        return PlanError(f"{self.qualified_key(key)} {predicate}", (*self.path, *keys))

    def note(self, predicate: str, key: str = "") -> None:
        """Record why a key, or the whole table, doesn't cost what its author may expect."""
        self.findings.notes.append(f"{self.qualified_key(key)} {predicate}")

    def record_default(self, key: str, value: str) -> None:
        if not self.has_key(key):
            self.findings.defaults.append(f"{self.qualified_key(key)} = {value}")

    def list_keys(self) -> list[str]:
        return list(self._values)

    def has_key(self, key: str) -> bool:
        self._known_keys.append(key)
        return key in self._values

    def read_number(self, key: str, default: Fraction | int = 0, maximum: int = MAX_AMOUNT) -> Fraction:
        """Return an exact number from 0 to `maximum`."""
        if not self.has_key(key):
            return Fraction(default)
        return parse_number(self._values[key], self.qualified_key(key), maximum, (*self.path, key))

    def read_int(self, key: str, default: int, minimum: int, maximum: int) -> int:
        value = self.read_raw(key, default)
        if not isinstance(value, int) or isinstance(value, bool) or not minimum <= value <= maximum:
            raise self._wrong_value(key, f"a whole number from {minimum} to {maximum}")
        return value

    def read_str(self, key: str, default: str = "", choices: Sequence[str] = ()) -> str:
        """Return a string, which must be one of `choices` if any are given."""
        value = self.read_raw(key, default)
        if not isinstance(value, str):
            raise self._wrong_value(key, "a quoted string")
        if choices and value not in choices:
            raise self._wrong_value(key, f"one of {', '.join(choices)}")
        return value

    def read_bool(self, key: str) -> bool:
        """Return a Boolean. The default is false."""
        value = self.read_raw(key, False)
        if not isinstance(value, bool):
            raise self._wrong_value(key, "true or false")
        return value

    def read_date(self, key: str) -> date | None:
        """Return a TOML date such as 2026-12-01, or None if the key is missing."""
        value = self.read_raw(key)
        if value is not None and type(value) is not date:
            raise self._wrong_value(key, "an unquoted date such as 2026-12-01")
        return value

    def read_raw(self, key: str, default: object = None) -> Any:
        return self._values[key] if self.has_key(key) else default

    def read_table(self, key: str, example: str) -> PlanTable | None:
        if not self.has_key(key):
            return None
        return PlanTable(
            self._values[key], self.qualified_key(key), example, (*self.path, key), self.findings
        )

    def read_tables(self, key: str, example: str) -> list[PlanTable]:
        """Return the elements of an array of tables. Error messages number them from 1."""
        values = self.read_raw(key, [])
        if not isinstance(values, list):
            raise self.error(f"must be a list of tables: write each as {example}, and all inside [ ].", key)
        name = self.qualified_key(key)
        return [
            PlanTable(value, f"{name}[{index + 1}]", example, (*self.path, key, index), self.findings)
            for index, value in enumerate(values)
        ]

    def reject_unknown_keys(self) -> None:
        """Raise PlanError if the table has a key that was never read."""
        for key in self._values:
            if key not in self._known_keys:
                raise self.error(f"is not a known key. {self._suggest_key(key)}", key)

    def _suggest_key(self, key: str) -> str:
        if key in _MISPLACED_KEY_HINTS and "hours_per_day" not in self._known_keys:
            return _MISPLACED_KEY_HINTS[key]
        hint = spelling_hint(_SYNONYMS.get(key, key), self._known_keys)
        return hint or f"The valid keys are {', '.join(sorted(set(self._known_keys)))}."

    def _wrong_value(self, key: str, expected: str) -> PlanError:
        return self.error(f"must be {expected}, not {format_value(self._values[key])}.", key)


def locate_error(text: str, source: str, message: str, path: KeyPath) -> PlanError:
    """Return an error whose message begins with the line of the plan `text` that `path` leads to, if there is one."""
    line = locate_key(text, path)
    return PlanError(f"{source}, {line}: {message}" if line else message, path)


def parse_number(value: Any, name: str, maximum: int = MAX_AMOUNT, path: KeyPath = ()) -> Fraction:
    """Convert a TOML number from 0 to `maximum` to a fraction. Raise PlanError, with `name` in its message."""
    is_finite_number = (
        isinstance(value, int | Decimal) and not isinstance(value, bool) and Decimal(value).is_finite()
    )
    if not is_finite_number or not 0 <= value <= maximum:
        raise PlanError(f"{name} must be a number from 0 to {maximum:,}, not {format_value(value)}.", path)
    return Fraction(value)


def format_amount(amount: Fraction) -> str:
    return f"{float(amount):,.2f}".rstrip("0").rstrip(".")
