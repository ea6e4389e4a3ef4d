"""Converts PostgreSQL's text values to the Data API's records (UG `data-api-operations`)."""

import json
import re
from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from math import isfinite
from typing import Any

lazy import psycopg

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.data_api.column_types import ColumnType, format_type_name
from aurora_lab.emulator.controlplane.data_api.errors import unsupported_result_error

MAX_JSON_BYTES = 10 << 20
LONG_RANGE = range(-(2**63), 2**63)
TEXT_ARRAY_OID = 1009
JSON_STRING_OR_SPACE = re.compile(r'("(?:[^"\\]|\\.)*")|\s+')
FRACTION_PATTERN = re.compile(r"\.(\d+)")
UTC_OFFSET_PATTERN = re.compile(r"[+-]\d\d(:\d\d){0,2}(?= BC|$)")
Field = Document
Row = list[Field]
Converter = Callable[[str], Field]


class FieldConverter:
    """Converts PostgreSQL's text values to the API's Field objects."""

    def __init__(self, options: Mapping[str, str]) -> None:
        """`options` are the request's resultSetOptions, and its formatRecordsAs."""
        convert_float = _convert_json_double if options.get("formatRecordsAs") == "JSON" else _convert_double
        convert_integer = _convert_text if options.get("longReturnType") == "STRING" else _convert_long
        self._converters: dict[str, Converter] = {
            **dict.fromkeys(("int2", "int4", "int8", "oid"), convert_integer),
            **dict.fromkeys(("float4", "float8"), convert_float),
            **dict.fromkeys(("json", "jsonb"), _convert_json),
            **dict.fromkeys(("date", "time", "timestamp"), _convert_time),
            "timestamptz": _convert_timestamptz,
            "bool": _convert_boolean,
            "bytea": lambda text: {"blobValue": bytes.fromhex(text[2:])},
            "numeric": _convert_numeric
            if options.get("decimalReturnType") == "DOUBLE_OR_LONG"
            else _convert_text,
        }

    def convert_rows(self, types: Sequence[ColumnType], rows: Sequence[Sequence[bytes | None]]) -> list[Row]:
        """Return rows in the API's format. Raises UnsupportedResultException, but never for an empty result."""
        converters = [self._get_converter(column_type) for column_type in types if rows]
        return [
            [_convert_value(convert, raw) for convert, raw in zip(converters, row, strict=True)]
            for row in rows
        ]

    def _get_converter(self, column_type: ColumnType) -> Converter:
        if not column_type.is_supported:
            raise unsupported_result_error(
                f"The result contains the unsupported data type {format_type_name(column_type.name)}."
            )
        return (
            partial(self._convert_array, column_type.name)
            if column_type.is_array
            else self._converters.get(column_type.name, _convert_text)
        )

    def _convert_array(self, element: str, text: str) -> Field:
        items = (
            psycopg.adapt.Transformer().get_loader(TEXT_ARRAY_OID, psycopg.pq.Format.TEXT).load(text.encode())
        )
        if any(isinstance(item, list) for item in items):
            raise unsupported_result_error("The result contains a multidimensional array.")
        name, convert = ARRAY_ELEMENT_CONVERTERS.get(
            element, ("stringValue", self._converters.get(element, _convert_text))
        )
        return {"arrayValue": {f"{name}s": [None if item is None else convert(item)[name] for item in items]}}


def _convert_value(convert: Converter, raw: bytes | None) -> Field:
    return {"isNull": True} if raw is None else convert(raw.decode("utf-8", "replace"))


def _convert_text(text: str) -> Field:
    return {"stringValue": text}


def _convert_boolean(text: str) -> Field:
    return {"booleanValue": text == "t"}


def _convert_long(text: str) -> Field:
    return {"longValue": int(text)}


def _convert_double(text: str) -> Field:
    value = float(text)
    if not isfinite(value):
        raise unsupported_result_error("NaN and Infinity values are not supported")
    return {"doubleValue": value}


def _convert_json_double(text: str) -> Field:
    return _convert_double(text) if isfinite(float(text)) else _convert_text(text)


def _convert_numeric(text: str) -> Field:
    """Convert to a long if the number has no fraction and fits, and otherwise to a double."""
    return (
        _convert_long(text)
        if text.lstrip("-").isdigit() and int(text) in LONG_RANGE
        else _convert_double(text)
    )


def _convert_json(text: str) -> Field:
    """Remove white space between JSON's tokens."""
    return {"stringValue": JSON_STRING_OR_SPACE.sub(lambda match: match[1] or "", text)}


def _convert_time(text: str) -> Field:
    """Format fractional seconds, if any, with three or six digits."""
    if text.endswith("infinity"):
        raise unsupported_result_error("The result contains an infinite timestamp: cast it to TEXT.")
    return {"stringValue": FRACTION_PATTERN.sub(_format_fraction, text)}


def _format_fraction(match: re.Match[str]) -> str:
    digits = match[1].ljust(6, "0")
    return f".{digits.removesuffix('000')}"


def _convert_timestamptz(text: str) -> Field:
    """Convert a time to UTC, and leave out the offset."""
    if not text.endswith(("+00", "infinity")):
        with suppress(ValueError, OverflowError):  # before the year 1, or after 9999
            text = datetime.fromisoformat(text).astimezone(UTC).isoformat(" ")
    return _convert_time(UTC_OFFSET_PATTERN.sub("", text))


def _convert_bit(text: str) -> Field:
    if len(text) != 1:
        raise unsupported_result_error("The result contains the unsupported data type BIT[].")
    return {"booleanValue": text == "1"}


ARRAY_ELEMENT_CONVERTERS: Mapping[str, tuple[str, Converter]] = {
    **dict.fromkeys(("int2", "int4", "int8", "oid"), ("longValue", _convert_long)),
    **dict.fromkeys(("float4", "float8"), ("doubleValue", _convert_double)),
    "bool": ("booleanValue", _convert_boolean),
    "bit": ("booleanValue", _convert_bit),
    "numeric": ("stringValue", _convert_text),
}
"""For each element type, the Field member and the converter. The array's member is that name plus `s`."""


def format_records_as_json(names: Sequence[str], records: Sequence[Row]) -> str:
    """Return rows as JSON text, for `formatRecordsAs`. Raises UnsupportedResultException."""
    if len(set(names)) < len(names):
        raise unsupported_result_error(
            "The result can't be converted to JSON because it has a duplicate column."
        ).with_advice("Give one of the columns an alias.")
    rows = [
        {name: _field_to_json(field) for name, field in zip(names, record, strict=True)} for record in records
    ]
    text = json.dumps(rows, ensure_ascii=False, separators=(",", ":"))
    if len(text.encode()) > MAX_JSON_BYTES:
        raise unsupported_result_error("The formatted records exceed the size limit 10 MB.")
    return text


def _field_to_json(field: Field) -> Any:
    ((kind, value),) = field.items()
    if kind == "isNull":
        return None
    if kind == "arrayValue":
        return next(iter(value.values()))
    return b64encode(value).decode() if kind == "blobValue" else value
