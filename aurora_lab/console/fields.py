"""The kinds of form fields. A field is data: a label, a default, and the API parameter that it sets.

Fields convert text to the type that the API takes. Whether a value is allowed is left to the API.
"""

import math
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import UTC, datetime
from typing import Any, ClassVar

RawValue = list[str]
"""What the browser sends under one name."""


class FieldError(ValueError):
    """The input can't be converted. The message says what is expected."""


@dataclass(frozen=True, slots=True)
class Choice:
    value: Any
    label: str
    description: str = ""
    group: str = ""

    @property
    def key(self) -> str:
        return str(self.value)


def choices(*values: Any) -> list[Choice]:
    """Return choices that are labeled with their own values."""
    return [Choice(value, str(value)) for value in values]


@dataclass(frozen=True)
class Field[T](ABC):
    name: str
    """`SCOPE.Parameter` for a field that sets an API parameter (see `Form.params`); otherwise a name without a dot."""
    label: str
    _: KW_ONLY
    help: str = ""
    is_editable_later: bool = True

    widget: ClassVar[str]
    """The macro in `fields.html` that renders it."""

    @abstractmethod
    def initial(self) -> RawValue: ...

    @abstractmethod
    def parse(self, raw: RawValue) -> T:
        """Raise FieldError."""

    def describe(self, raw: RawValue) -> str:
        """Return the value as a summary shows it."""
        return _first(raw) or "–"


@dataclass(frozen=True)
class Text(Field[str]):
    default: str = ""
    refreshes: bool = False
    """Whether other fields depend on it. That is assumed for all choices and numbers."""
    widget = "text"

    def initial(self) -> RawValue:
        return [self.default]

    def parse(self, raw: RawValue) -> str:
        return _first(raw)


@dataclass(frozen=True)
class Secret(Text):
    """A password. It is never sent back to the browser."""

    widget = "password"

    def describe(self, raw: RawValue) -> str:
        return "********" if _first(raw) else "–"


@dataclass(frozen=True)
class Number(Field[float]):
    default: float = 0
    step: float = 1
    widget = "number"

    def initial(self) -> RawValue:
        return [f"{self.default:g}"]

    def parse(self, raw: RawValue) -> float:
        try:
            number = float(_first(raw))
        except ValueError:
            number = math.nan
        if not math.isfinite(number):
            raise FieldError("Enter a number.")
        if self.step == 1 and not number.is_integer():
            raise FieldError("Enter a whole number.")
        return int(number) if number.is_integer() else number


@dataclass(frozen=True)
class Checkbox(Field[bool]):
    default: bool = False
    widget = "checkbox"

    def initial(self) -> RawValue:
        return ["on"] if self.default else []

    def parse(self, raw: RawValue) -> bool:
        return any(raw)

    def describe(self, raw: RawValue) -> str:
        return "On" if any(raw) else "Off"


@dataclass(frozen=True)
class Select(Field[Any]):
    choices: Sequence[Choice]
    default: Any = None
    """The first choice, if this is not among them."""
    widget = "select"

    def initial(self) -> RawValue:
        keys = [choice.key for choice in self.choices]
        return [str(self.default)] if str(self.default) in keys else keys[:1]

    def parse(self, raw: RawValue) -> Any:
        return _find_choice(self.choices, _first(raw)).value

    def describe(self, raw: RawValue) -> str:
        return _describe_choices(self.choices, raw)


@dataclass(frozen=True)
class Radio(Select):
    widget = "radio"


@dataclass(frozen=True)
class Checkboxes(Field[list[str]]):
    choices: Sequence[Choice]
    default: Sequence[str] = ()
    widget = "checkboxes"

    def initial(self) -> RawValue:
        return [choice.key for choice in self.choices if choice.key in self.default]

    def parse(self, raw: RawValue) -> list[str]:
        return [_find_choice(self.choices, key).key for key in raw if key]

    def describe(self, raw: RawValue) -> str:
        return _describe_choices(self.choices, raw)


@dataclass(frozen=True)
class LocalTime(Field[datetime]):
    """A time in the browser's time zone. The browser sends the time, and then its offset, such as `+01:00`."""

    default: datetime
    widget = "local_time"

    def initial(self) -> RawValue:
        return [f"{self.default.astimezone(UTC):%Y-%m-%dT%H:%M:%S}", "+00:00"]

    def parse(self, raw: RawValue) -> datetime:
        try:
            time = datetime.fromisoformat("".join(raw))
            if time.tzinfo is not None:
                return time.astimezone(UTC)
        except ValueError, OverflowError:
            pass
        raise FieldError("Enter a date and a time.")


def _first(raw: RawValue) -> str:
    return raw[0] if raw else ""


def _find_choice(options: Sequence[Choice], key: str) -> Choice:
    for choice in options:
        if choice.key == key:
            return choice
    raise FieldError("That option is not available. Choose another one.")


def _describe_choices(options: Sequence[Choice], raw: RawValue) -> str:
    return ", ".join(choice.label for choice in options if choice.key in raw) or "None"
