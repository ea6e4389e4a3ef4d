"""Converts between the fields of stored records and the values in moto's objects."""

import copy
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.moto.persistence.records import POSITION
from aurora_lab.emulator.controlplane.store import Document

Fields = Mapping[str, str]
"""The attribute of a moto object that corresponds to each field of a record."""

MIN_MILLISECONDS = 1e11
"""A Unix time above this is in milliseconds. In seconds, it would be after the year 5000."""


def read_fields(model: Any, fields: Fields) -> Document:
    return {field: getattr(model, attribute) for field, attribute in fields.items()}


def write_fields(model: Any, record: Document, fields: Fields) -> None:
    """Set the attributes from a record. An attribute whose field it lacks keeps moto's default."""
    for field, attribute in fields.items():
        if field in record:
            setattr(model, attribute, copy.deepcopy(record[field]))


def read_open_fields(model: Any) -> Document:
    """Return the attributes that are JSON scalars or objects, for a model on which clients can set any attribute."""
    fields: Document = {}
    for name, value in vars(model).items():
        if isinstance(value, dict):
            with suppress(TypeError):
                fields[name] = json.loads(json.dumps(value))
        elif value is None or isinstance(value, str | int | float):
            fields[name] = value
    return fields


def write_open_fields(model: Any, record: Document, exclude: Iterable[str] = ()) -> None:
    vars(model).update({name: record[name] for name in record if name not in (POSITION, *exclude)})


def dump_time(value: datetime | float) -> str:
    """Return a time in ISO 8601. Depending on its version, moto uses datetimes, seconds or milliseconds."""
    if not isinstance(value, datetime):
        value = datetime.fromtimestamp(value / 1000 if value > MIN_MILLISECONDS else value, UTC)
    return value.replace(tzinfo=value.tzinfo or UTC).isoformat()


def load_time(text: str, like: datetime | float | None = None) -> Any:
    """Return a stored time in the same representation as `like`. The default is a naive datetime in UTC."""
    value = datetime.fromisoformat(text)
    if isinstance(like, int | float):
        return round(value.timestamp() * 1000) if like > MIN_MILLISECONDS else value.timestamp()
    return value if like is not None and like.tzinfo else value.replace(tzinfo=None)


def dump_tags(tags: Iterable[Mapping[str, str]]) -> dict[str, str]:
    return {tag["Key"]: tag.get("Value", "") for tag in tags}


def load_tags(tags: Mapping[str, str]) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in tags.items()]
