"""Converts numbers, booleans, timestamps and blobs to and from their text and JSON forms."""

import base64
import math
import re
from datetime import UTC, datetime, timedelta
from typing import Any

lazy from botocore.model import Shape

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
INTEGER_BITS = {"integer": 31, "long": 63}
INTEGER_PATTERN = re.compile(r"[+-]?[0-9]{1,19}")
FLOAT_PATTERN = re.compile(r"[+-]?(?:[0-9]{1,40}(?:\.[0-9]{0,40})?|\.[0-9]{1,40})(?:[eE][+-]?[0-9]{1,4})?")
TYPE_DESCRIPTIONS = {
    "integer": "an integer",
    "long": "an integer",
    "float": "a number",
    "double": "a number",
    "boolean": "true or false",
    "timestamp": "a time such as 2030-01-31T12:00:00Z",
    "blob": "Base64-encoded data",
    "string": "a string without NUL characters",
    "character": "a string without NUL characters",
    "structure": "a structure",
    "list": "a list",
    "map": "a map",
}
"""How error messages describe the valid values of each type."""


class TypeMismatchError(ValueError):
    """A value is not of its shape's type."""


def parse_scalar(shape: Shape, text: str) -> Any:
    """Parse a form field, header or path segment as its shape's type. Raise TypeMismatchError."""
    kind = shape.type_name
    if kind in INTEGER_BITS:
        if not INTEGER_PATTERN.fullmatch(text):
            raise TypeMismatchError
        return require_integer_range(kind, int(text))
    if kind in ("float", "double"):
        if not FLOAT_PATTERN.fullmatch(text):
            raise TypeMismatchError
        return require_finite(float(text))
    if kind == "boolean":
        if text.lower() not in ("true", "false"):
            raise TypeMismatchError
        return text.lower() == "true"
    if kind == "timestamp":
        return parse_timestamp(text)
    if kind == "blob":
        return decode_base64(text)
    return require_storable_text(text)


def require_storable_text(text: str) -> str:
    """Return `text`. Raise TypeMismatchError for a NUL or a lone surrogate, which PostgreSQL and XML can't hold."""
    if "\0" in text or (not text.isascii() and any("\ud800" <= c <= "\udfff" for c in text)):
        raise TypeMismatchError
    return text


def require_finite(value: float) -> float:
    """Return `value`. Raise TypeMismatchError for NaN or infinity."""
    if not math.isfinite(value):
        raise TypeMismatchError
    return value


def require_integer_range(kind: str, value: int) -> int:
    """Return `value`. Raise TypeMismatchError if it doesn't fit the type `kind` (integer or long)."""
    if not -(2 ** INTEGER_BITS[kind]) <= value < 2 ** INTEGER_BITS[kind]:
        raise TypeMismatchError
    return value


def decode_base64(text: str) -> bytes:
    """Raise TypeMismatchError if `text` is not valid Base64."""
    try:
        return base64.b64decode(text, validate=True)
    except ValueError as error:
        raise TypeMismatchError from error


def parse_timestamp(value: str | float) -> datetime:
    """Convert ISO 8601 text or seconds since 1970 to a datetime in UTC. Raise TypeMismatchError."""
    try:
        if not isinstance(value, str):
            return EPOCH + timedelta(microseconds=round(float(value) * 1_000_000))
        if len(value) > 64:
            raise TypeMismatchError
        parsed = datetime.fromisoformat(value)
    except (ValueError, OverflowError) as error:
        raise TypeMismatchError from error
    return to_utc_datetime(parsed)


def to_utc_datetime(value: Any) -> datetime:
    """Convert a datetime, ISO 8601 text or seconds since 1970 to a datetime in UTC."""
    if isinstance(value, datetime):
        return value.replace(tzinfo=UTC) if value.tzinfo is None else value.astimezone(UTC)
    return parse_timestamp(value)


def to_epoch_seconds(value: Any) -> float:
    """Format a time for JSON or CBOR, with millisecond precision as on AWS."""
    seconds = (to_utc_datetime(value) - EPOCH) // timedelta(milliseconds=1) / 1000
    return int(seconds) if seconds == int(seconds) else seconds


def format_scalar(shape: Shape, value: Any) -> str:
    """Format an output value as text for XML."""
    if shape.type_name == "timestamp":
        utc = to_utc_datetime(value)
        return f"{utc:%Y-%m-%dT%H:%M:%S}.{utc.microsecond // 1000:03d}Z"
    if isinstance(value, bytes):
        return encode_base64(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else ("Infinity" if value > 0 else "-Infinity")
    return str(value)


def encode_base64(value: bytes | str) -> str:
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode("ascii")
