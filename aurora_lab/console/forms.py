"""A form that is built field by field, so that later fields can depend on the values of earlier ones.

An action builds its form for every request: to show it, to refresh it after a choice, and to submit it.
"""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from werkzeug.datastructures import MultiDict

from aurora_lab.common.json_text import parse_json_object
from aurora_lab.console.errors import ApiError, ConsoleError
from aurora_lab.console.fields import Field, FieldError, RawValue
from aurora_lab.console.steps import Document

DEFAULTS_FIELD = "_defaults"
"""The hidden field with the defaults that the browser was shown. They tell which values the user has changed."""


@dataclass(slots=True)
class BoundField:
    field: Field[Any]
    raw: RawValue
    value: Any
    is_changed: bool = False
    error: str = ""
    previous: str = ""
    """The resource's value, if the default isn't that."""
    kind = "field"

    @property
    def id(self) -> str:
        return "field-" + re.sub(r"\W", "-", self.field.name)


@dataclass(frozen=True, slots=True)
class Note:
    text: str
    is_warning: bool = False
    kind = "note"


@dataclass(frozen=True, slots=True)
class Table:
    columns: Sequence[str]
    rows: Sequence[Sequence[object]]
    total: Sequence[str] = ()
    kind = "table"


@dataclass(slots=True)
class Section:
    title: str
    is_folded: bool = False
    columns: int = 1
    is_in_summary: bool = False
    items: list[BoundField | Note | Table] = field(default_factory=list)


class Form:
    def __init__(self, posted: MultiDict[str, str] | None = None, *, is_refresh: bool = False) -> None:
        """With `is_refresh`, fields that the user hasn't changed follow their defaults, and nothing is an error."""
        self._posted = posted or MultiDict()
        self._is_refresh = is_refresh
        self._shown_defaults = parse_json_object(self._posted.get(DEFAULTS_FIELD, ""))
        self._is_preset = False
        self.title = ""
        self.description = ""
        self.submit_label = ""
        self.is_destructive = False
        self.summary: list[Sequence[object]] | None = None
        """The rows to review before the submission, if the form has such a step. Later sections belong to that step."""
        self.sections: list[Section] = []
        self.fields: dict[str, BoundField] = {}
        self.presets: list[BoundField] = []

    def heading(self, title: str, submit_label: str, description: str = "") -> None:
        self.title = title
        self.submit_label = submit_label
        self.description = description

    def deletion_heading(self, subject: str, consequence: str) -> None:
        self.heading(f"Delete {subject}?", "Delete", consequence)
        self.is_destructive = True

    def section(self, title: str = "", *, is_folded: bool = False, columns: int = 1) -> None:
        self.sections.append(Section(title, is_folded, columns, is_in_summary=self.summary is not None))

    def add[T](self, new_field: Field[T]) -> T:
        """Add a field to the current section, and return its value. If the input is invalid, return the default."""
        bound = self.fields[new_field.name] = self._bind(new_field)
        if self._is_preset:
            self.presets.append(bound)
        else:
            self._append(bound)
        value: T = bound.value
        return value

    def note(self, text: str, *, is_warning: bool = False) -> None:
        if not self._is_preset:
            self._append(Note(text, is_warning))

    def table(
        self, columns: Sequence[str], rows: Sequence[Sequence[object]], total: Sequence[str] = ()
    ) -> None:
        self._append(Table(columns, rows, total))

    @contextmanager
    def preset(self, is_preset: bool = True) -> Iterator[None]:
        """Hide the fields that are added in the block, and give them their defaults. Easy create works this way."""
        previous, self._is_preset = self._is_preset, is_preset
        try:
            yield
        finally:
            self._is_preset = previous

    def reject(self, name: str, message: str) -> None:
        """Mark a field as invalid, for a rule of the console itself, such as a confirmation."""
        if not self._is_refresh:
            self.fields[name].error = message

    def mark_changed(self, name: str, previous: str) -> None:
        """Count a field as changed even with its default, because the resource has another value."""
        self.fields[name].is_changed = True
        self.fields[name].previous = previous

    def is_changed(self, name: str) -> bool:
        return name in self.fields and self.fields[name].is_changed

    def has_input(self, name: str) -> bool:
        """Return whether the browser sent a value for a field, which need not have been added yet."""
        return bool(self._posted.get(name))

    def shown_default(self, name: str) -> str | None:
        """Return the default that a text field had on the user's page, or None if it wasn't there."""
        shown = self._shown_defaults.get(name)
        return str(shown[0]) if isinstance(shown, list) and shown else None

    def value(self, name: str, default: Any = None) -> Any:
        return self.fields[name].value if name in self.fields else default

    def params(self, scope: str, *, only_changed: bool = False) -> Document:
        """Return the API parameters from the fields named `SCOPE.Parameter` or `SCOPE.Structure.Member`.

        Empty values are left out. With `only_changed`, so are the parameters that the user hasn't touched.
        """
        params: Document = {}
        changed = set()
        for name, bound in self.fields.items():
            field_scope, *path = name.split(".")
            if field_scope != scope or not path or bound.value in ("", []):
                continue
            target = params.setdefault(path[0], {}) if len(path) > 1 else params
            target[path[-1]] = bound.value
            if bound.is_changed:
                changed.add(path[0])
        return {name: value for name, value in params.items() if name in changed or not only_changed}

    @property
    def changes(self) -> list[BoundField]:
        return [bound for bound in self.fields.values() if bound.is_changed]

    @property
    def defaults_json(self) -> str:
        """The value of `DEFAULTS_FIELD`. Only a refresh moves the user's view on to new defaults."""
        shown = {} if self._is_refresh else self._shown_defaults
        return json.dumps(
            {name: shown.get(name, bound.field.initial()) for name, bound in self.fields.items()}
        )

    def validate(self) -> None:
        """Raise ConsoleError if a field is invalid."""
        for bound in self.fields.values():
            if bound.error:
                raise ConsoleError(f"{bound.field.label}: {bound.error}")

    def attach(self, error: ApiError) -> None:
        """Also show an API error at the fields whose parameter it names."""
        words = set(re.findall(r"\w+", error.message))
        for name, bound in self.fields.items():
            if "." in name and name.rpartition(".")[2] in words:
                bound.error = error.message

    def _append(self, item: BoundField | Note | Table) -> None:
        if not self.sections:
            self.section()
        self.sections[-1].items.append(item)

    def _bind(self, new_field: Field[Any]) -> BoundField:
        name = new_field.name
        initial = new_field.initial()
        default = BoundField(new_field, initial, new_field.parse(initial))
        # A browser sends nothing for a cleared checkbox, so only the defaults show that the field was on the page.
        if self._is_preset or (name not in self._posted and name not in self._shown_defaults):
            return default
        raw = self._posted.getlist(name)
        is_changed = raw != self._shown_defaults.get(name, initial)
        if self._is_refresh and not is_changed:
            return default
        try:
            return BoundField(new_field, raw, new_field.parse(raw), is_changed)
        except FieldError as error:
            if not self._is_refresh:
                return BoundField(new_field, raw, default.value, is_changed, str(error))
            # An earlier choice has removed the option. Typed text is kept, so that it can be corrected.
            return default if hasattr(new_field, "choices") else BoundField(new_field, raw, default.value)
