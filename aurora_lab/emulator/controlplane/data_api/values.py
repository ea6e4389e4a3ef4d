"""Converts named parameters of a statement, `:name` or `:1`, to PostgreSQL's form, `$1`."""

from __future__ import annotations

import json
import re
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from itertools import pairwise
from math import isfinite
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql
from aurora_lab.emulator.runtime.lazy_imports import psycopg

NAME = re.compile("[A-Za-z0-9_]+")
READS = frozenset({"select", "values", "table", "show", "explain"})
"""The first words of statements that change nothing, and may have any number of rows."""
BOOL, BYTEA, INT8, TEXT, FLOAT8, UNKNOWN = 16, 17, 20, 25, 701, 0
HINTS = {"DATE": 1082, "DECIMAL": 1700, "JSON": 3802, "TIME": 1083, "TIMESTAMP": 1114, "UUID": 2950}
"""PostgreSQL's type for each typeHint. Without a hint, it is text, which other columns refuse."""
DATE, TIME = r"\d{4}-\d\d-\d\d", r"\d\d:\d\d:\d\d(\.\d{1,9})?"
FORMATS = {
    "DATE": ("YYYY-MM-DD", re.compile(DATE)),
    "TIME": ("HH:MM:SS[.FFF]", re.compile(TIME)),
    "TIMESTAMP": ("YYYY-MM-DD HH:MM:SS[.FFF]", re.compile(f"{DATE} {TIME}")),
}
"""The formats that AWS accepts (API `SqlParameter`); PostgreSQL accepts more."""


class Value(NamedTuple):
    """A parameter's value: the OID of its type in PostgreSQL, and its bytes."""

    oid: int
    data: bytes | None

    @property
    def is_binary(self) -> int:
        """The format of `data` for libpq: 1 is binary, 0 is text."""
        return int(self.oid == BYTEA)


class Statement:
    """A parsed statement of PostgreSQL's. Raises ValidationException if there is none, or several."""

    def __init__(self, sql: str) -> None:
        self.sql = sql
        self._tokens = list(self._scan())
        words = [token.value for token in self._tokens if token.value != "("]
        if not words or words == [";"]:
            raise invalid("SQL is empty")
        self._has_body = self._is_routine(words)
        if not self._has_body and any(
            _is(";", one) and not _is(";", two) for one, two in pairwise(self._tokens)
        ):
            raise invalid("Multistatements aren't supported.")
        self.only_reads = words[0] in READS

    def _scan(self) -> Iterator[Token]:
        return tokenize_sql(self.sql)

    def _is_routine(self, words: Sequence[str]) -> bool:
        """A function's body may have several statements, between BEGIN ATOMIC and END."""
        return ("begin", "atomic") in pairwise(words)

    def bind(self, parameters: Sequence[Mapping[str, Any]]) -> tuple[str, list[Value]]:
        """The text with `$1` for a parameter, and the values. Raises ValidationException, DatabaseErrorException."""
        given = by_name(parameters)
        if any(value.oid != BYTEA and b"\0" in (value.data or b"") for value in given.values()):
            raise database_error('ERROR: invalid byte sequence for encoding "UTF8": 0x00; SQLState: 22021')
        places: dict[str, int] = {}
        text, end = [], 0
        for start, name in self._named():
            if name not in given:
                before = self.sql[start - 1 : start]
                in_slice = before.isalnum() or before in ("[", "]", ")", "_")
                hint = ". In a slice of an array, write a space after the colon: [1 : 2]" if in_slice else ""
                raise invalid(f"Cannot find parameter: {name}{hint}")
            text += [self.sql[end:start], f"${places.setdefault(name, len(places) + 1)}"]
            end = start + 1 + len(name)
        return "".join((*text, self.sql[end:])), [given[name] for name in places]

    def _named(self) -> Iterator[tuple[int, str]]:
        """The position of each parameter's colon, and the parameter's name. Two colons are a cast."""
        after_colon = -1
        for sign, word in pairwise(self._tokens):
            if not _is(":", sign):
                continue
            is_cast, after_colon = after_colon == sign.start, sign.end
            if not is_cast and word.start == sign.end and (word.kind == "word" or word.value[0].isdigit()):
                # A number's token may go on, as in `:1.`.
                name = self.sql[word.start : word.end].partition(".")[0]
                yield sign.start, checked_name(name)


def _is(sign: str, token: Token) -> bool:
    return token.kind == "other" and token.value == sign


def checked_name(name: str) -> str:
    if not NAME.fullmatch(name):
        raise invalid(f"Named parameter syntax is invalid, input: {name}")
    return name


def by_name(parameters: Sequence[Mapping[str, Any]]) -> dict[str, Value]:
    found: dict[str, Value] = {}
    for item in parameters:
        name = checked_name(item.get("name", ""))
        if name in found:
            raise invalid(f"Duplicate parameter {name}")
        found[name] = _value(name, item.get("value") or {}, item.get("typeHint"))
    return found


def _value(name: str, field: Mapping[str, Any], hint: str | None) -> Value:
    """The value of a Field; `hint` applies to strings only."""
    value: Any
    kind, value = next(iter(field.items()), ("", None))
    if kind == "isNull" and value:
        return Value(HINTS.get(hint or "", UNKNOWN), None)
    if kind == "arrayValue":
        raise invalid("Array parameters are not supported.")
    if kind == "booleanValue":
        return Value(BOOL, b"t" if value else b"f")
    if kind == "longValue":
        return Value(INT8, str(value).encode())
    if kind == "doubleValue":
        return Value(FLOAT8, repr(value).encode())
    if kind == "blobValue":
        return Value(BYTEA, bytes(value))
    if kind != "stringValue":
        raise invalid(f"Parameter {name} has no value; for NULL it is isNull.")
    form, pattern = FORMATS.get(hint or "", ("", None))
    if pattern is not None and not pattern.fullmatch(value):
        raise database_error(f'Cannot parse {hint} parameter: "{value}". The accepted format is {form}.')
    return Value(HINTS.get(hint or "", TEXT), value.encode())


# Errors of the Data API, with AWS's names and texts.

SERVICE = "rds-data"
TOO_LARGE = (
    "The result exceeds the size limit 1 MB: the database returned more than the allowed response size limit."
)
"""The text of Serverless v2, then that of v1, which some clients look for."""


def invalid(message: str) -> AwsError:
    """The call itself is wrong: none of it has run."""
    return AwsError("ValidationException", message)


def bad_request(message: str) -> AwsError:
    """The same, where AWS still uses the older name."""
    return aws_error("BadRequestException", message, SERVICE)


def database_error(message: str) -> AwsError:
    return aws_error("DatabaseErrorException", message, SERVICE)


def unsupported(message: str) -> AwsError:
    """The statement has run, and its result can't be sent."""
    return aws_error("UnsupportedResultException", message, SERVICE)


def too_slow() -> AwsError:
    return aws_error("StatementTimeoutException", "Request timed out", SERVICE)


def told_by(error: psycopg.Error) -> AwsError:
    """PostgreSQL's error, with the hint, position and SQLSTATE that programs look for."""
    if isinstance(error, psycopg.errors.QueryCanceled):
        return too_slow()
    found = error.diag
    parts = [f"{found.severity}: {found.message_primary}" if found.message_primary else str(error).strip()]
    parts += [f"Hint: {found.message_hint}"] if found.message_hint else []
    parts += [f"Position: {found.statement_position}"] if found.statement_position else []
    parts += [f"SQLState: {error.sqlstate}"] if error.sqlstate else []
    return database_error("; ".join(parts))


# PostgreSQL's types in the Data API: which of them it can return, and the metadata of their columns.
#
# UG `data-api-operations` lists the types. The metadata is what PostgreSQL's JDBC driver reports for a column.

ANY_LENGTH = 2**31 - 1
OTHER, ARRAY = 1111, 2003
"""Constants of `java.sql.Types`."""
MODIFIED = 4
"""PostgreSQL stores a declared length plus this number."""
SERIALS = {"int2": "smallserial", "int4": "serial", "int8": "bigserial"}
NUMBERS = frozenset({"int2", "int4", "int8", "float4", "float8", "numeric"})
OF_ONE_CASE = NUMBERS | {"bool", "oid", "date", "time", "timestamp", "timestamptz"}
SECONDS = {"time": 8, "timestamp": 22, "timestamptz": 28}
"""Characters of the longest value, without a fraction of a second."""


@dataclass(frozen=True, slots=True)
class Type:
    """A type of PostgreSQL's; an array's has the name of its elements' type."""

    name: str
    java: int = OTHER
    precision: int = ANY_LENGTH
    scale: int = 0
    is_array: bool = False
    is_sent: bool = True
    """Whether a result may contain the type."""


@dataclass(frozen=True, slots=True)
class Column:
    """A result's column. `table` is the OID of its table, and `place` its number there; 0 for none."""

    name: str
    oid: int
    modifier: int
    table: int
    place: int


_TYPES = (
    (16, 1000, Type("bool", -7, 1)),
    (17, 0, Type("bytea", -2)),
    (19, 1003, Type("name", 12)),
    (20, 1016, Type("int8", -5, 19)),
    (21, 1005, Type("int2", 5, 5)),
    (23, 1007, Type("int4", 4, 10)),
    (25, 1009, Type("text", 12)),
    (26, 1028, Type("oid", -5, 10)),
    (114, 199, Type("json")),
    (650, 0, Type("cidr")),
    (700, 1021, Type("float4", 7, 8, 8)),
    (701, 1022, Type("float8", 8, 17, 17)),
    (869, 0, Type("inet")),
    (1042, 1014, Type("bpchar", 1)),
    (1043, 1015, Type("varchar", 12)),
    (1082, 1182, Type("date", 91, 13)),
    (1083, 1183, Type("time", 92)),
    (1114, 1115, Type("timestamp", 93)),
    (1184, 1185, Type("timestamptz")),
    (1700, 1231, Type("numeric", 2, 0)),
    (2278, 0, Type("void")),
    (2950, 2951, Type("uuid")),
    (3802, 3807, Type("jsonb")),
)
"""Each type with its OID and that of its arrays; 0 if a result can't have such an array."""
TYPES: Mapping[int, Type] = {
    **{oid: kind for oid, _, kind in _TYPES},
    1561: Type("bit", is_array=True),
    **{array: replace(kind, is_array=True) for _, array, kind in _TYPES if array},
}
"""Types by OID. Enumerations and vectors are missing: their OIDs differ between databases."""
OWN = "select oid, typname, typtype::text from pg_type where oid = any(%s)"
"""The query for types that `TYPES` lacks."""


def own_type(name: str, kind: str) -> Type:
    """A type by its name and `pg_type.typtype`."""
    return Type(name, is_sent=kind == "e" or name == "vector")


def shown_name(name: str) -> str:
    """The name of an unsupported type in the error message."""
    element = name.removeprefix("_")
    shown = '"CHAR"' if element == "char" else element if element.startswith("reg") else element.upper()
    return shown + "[]" * (element != name)


def metadata(column: Column, kind: Type, table: str, *, is_required: bool, counts: bool) -> dict[str, Any]:
    """The metadata of a column. `counts`: a sequence provides its values."""
    precision, scale = _sizes(kind, column.modifier)
    name = SERIALS.get(kind.name, kind.name) if counts else kind.name
    return {
        "name": column.name,
        "label": column.name,
        "type": ARRAY if kind.is_array else kind.java,
        "typeName": f"_{name}" if kind.is_array else name,
        "tableName": table,
        "schemaName": "",
        "nullable": 0 if is_required else 1,
        "precision": precision,
        "scale": scale,
        "isAutoIncrement": counts,
        "isSigned": kind.name in NUMBERS,
        "isCurrency": False,
        "isCaseSensitive": kind.name not in OF_ONE_CASE,
        "arrayBaseColumnType": 0,
    }


def _sizes(kind: Type, modifier: int) -> tuple[int, int]:
    """A column's precision and scale, from its declaration."""
    if kind.name in SECONDS:
        digits = 6 if modifier < 0 else modifier
        # The driver shows no fraction with fewer than two digits.
        return SECONDS[kind.name] + (max(digits, 2) + 1 if digits else 0), digits
    if modifier < MODIFIED:
        return kind.precision, kind.scale
    declared = modifier - MODIFIED
    if kind.name == "numeric":
        return declared >> 16, ((declared & 0x7FF) ^ 0x400) - 0x400
    return (declared if kind.name in ("varchar", "bpchar") else kind.precision), kind.scale


# Converts PostgreSQL's values, which arrive as text, to the Data API's (UG `data-api-operations`).

LARGEST_JSON = 10 << 20
LONGS = range(-(2**63), 2**63)
TEXT_ARRAY = 1009
IN_JSON = re.compile(r'("(?:[^"\\]|\\.)*")|\s+')
FRACTION = re.compile(r"\.(\d+)")
OFFSET = re.compile(r"[+-]\d\d(:\d\d){0,2}(?= BC|$)")
Field = dict[str, Any]
Row = list[Field]
Converter = Callable[[str], Field]


class Fields:
    """Converts values to the API's fields."""

    def __init__(self, options: Mapping[str, str]) -> None:
        """`options` are the request's resultSetOptions."""
        longs = _text if options.get("longReturnType") == "STRING" else _long
        self._converters: dict[str, Converter] = {
            **dict.fromkeys(("int2", "int4", "int8", "oid"), longs),
            **dict.fromkeys(("float4", "float8"), _double),
            **dict.fromkeys(("json", "jsonb"), _json),
            **dict.fromkeys(("date", "time", "timestamp"), _time),
            "timestamptz": _moment,
            "bool": _truth,
            "bytea": lambda text: {"blobValue": bytes.fromhex(text[2:])},
            "numeric": _number if options.get("decimalReturnType") == "DOUBLE_OR_LONG" else _text,
        }

    def records(self, types: Sequence[Type], rows: Sequence[Sequence[bytes | None]]) -> list[Row]:
        """Rows in the API's format. Raises UnsupportedResultException, but not for an empty result."""
        makers = [self._converter(kind) for kind in types if rows]
        return [[_field(make, raw) for make, raw in zip(makers, row, strict=True)] for row in rows]

    def _converter(self, kind: Type) -> Converter:
        if not kind.is_sent:
            raise unsupported(f"The result contains the unsupported data type {shown_name(kind.name)}.")
        return partial(self._array, kind.name) if kind.is_array else self._converters.get(kind.name, _text)

    def _array(self, element: str, text: str) -> Field:
        items = psycopg.adapt.Transformer().get_loader(TEXT_ARRAY, psycopg.pq.Format.TEXT).load(text.encode())
        if any(isinstance(item, list) for item in items):
            raise unsupported("The result contains a multidimensional array.")
        name, convert = OF_ARRAYS.get(element, ("stringValue", self._converters.get(element, _text)))
        return {"arrayValue": {f"{name}s": [None if item is None else convert(item)[name] for item in items]}}


def _field(make: Converter, raw: bytes | None) -> Field:
    return {"isNull": True} if raw is None else make(raw.decode("utf-8", "replace"))


def _text(text: str) -> Field:
    return {"stringValue": text}


def _truth(text: str) -> Field:
    return {"booleanValue": text == "t"}


def _long(text: str) -> Field:
    return {"longValue": int(text)}


def _double(text: str) -> Field:
    value = float(text)
    if not isfinite(value):
        raise unsupported("NaN and Infinity values are not supported")
    return {"doubleValue": value}


def _number(text: str) -> Field:
    """A number without a fraction is a long if it fits."""
    return _long(text) if text.lstrip("-").isdigit() and int(text) in LONGS else _double(text)


def _json(text: str) -> Field:
    """Remove white space between JSON's tokens."""
    return {"stringValue": IN_JSON.sub(lambda found: found[1] or "", text)}


def _time(text: str) -> Field:
    """Give a fraction of a second three or six digits, or none."""
    if text.endswith("infinity"):
        raise unsupported("The result contains an infinite timestamp: cast it to TEXT.")
    return {"stringValue": FRACTION.sub(_fraction, text)}


def _fraction(found: re.Match[str]) -> str:
    digits = found[1].ljust(6, "0")
    return f".{digits.removesuffix('000')}"


def _moment(text: str) -> Field:
    """Convert a time to UTC, and leave out the offset."""
    if not text.endswith(("+00", "infinity")):
        with suppress(ValueError, OverflowError):  # before the year 1, or after 9999
            text = datetime.fromisoformat(text).astimezone(UTC).isoformat(" ")
    return _time(OFFSET.sub("", text))


def _bit(text: str) -> Field:
    if len(text) != 1:
        raise unsupported("The result contains the unsupported data type BIT[].")
    return {"booleanValue": text == "1"}


OF_ARRAYS: Mapping[str, tuple[str, Converter]] = {
    **dict.fromkeys(("int2", "int4", "int8", "oid"), ("longValue", _long)),
    **dict.fromkeys(("float4", "float8"), ("doubleValue", _double)),
    "bool": ("booleanValue", _truth),
    "bit": ("booleanValue", _bit),
    "numeric": ("stringValue", _text),
}
"""The member of a Field for an array's element (with an `s`, for the list), and the element's converter."""


def as_json(names: Sequence[str], records: Sequence[Row]) -> str:
    """Rows as JSON text, for `formatRecordsAs`. Raises UnsupportedResultException."""
    if len(set(names)) < len(names):
        raise unsupported(
            "The result can't be converted to JSON because it has a duplicate column. Give one an alias."
        )
    rows = [{name: _plain(field) for name, field in zip(names, record, strict=True)} for record in records]
    text = json.dumps(rows, ensure_ascii=False, separators=(",", ":"))
    if len(text.encode()) > LARGEST_JSON:
        raise unsupported("The formatted records exceed the size limit 10 MB.")
    return text


def _plain(field: Field) -> Any:
    ((kind, value),) = field.items()
    if kind == "isNull":
        return None
    if kind == "arrayValue":
        return next(iter(value.values()))
    return b64encode(value).decode() if kind == "blobValue" else value
