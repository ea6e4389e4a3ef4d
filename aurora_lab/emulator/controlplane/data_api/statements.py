"""Parses Data API statements and binds their parameters. `:name` or `:1` becomes PostgreSQL's `$1`."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.data_api.errors import database_error, validation_error
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token, tokenize_sql

PARAMETER_NAME_PATTERN = re.compile("[A-Za-z0-9_]+")
READ_ONLY_KEYWORDS = frozenset({"select", "values", "table", "show", "explain"})
"""The first words of read-only statements, which may return any number of rows."""
BOOL = 16
BYTEA = 17
INT8 = 20
TEXT = 25
FLOAT8 = 701
UNKNOWN = 0
TYPE_HINT_OIDS = {"DATE": 1082, "DECIMAL": 1700, "JSON": 3802, "TIME": 1083, "TIMESTAMP": 1114, "UUID": 2950}
"""The PostgreSQL type for each typeHint.

A string without a hint is sent as `text`, which PostgreSQL doesn't implicitly cast to types such as `date` or `uuid`.
"""
DATE_REGEX = r"\d{4}-\d\d-\d\d"
TIME_REGEX = r"\d\d:\d\d:\d\d(\.\d{1,9})?"
TYPE_HINT_FORMATS = {
    "DATE": ("YYYY-MM-DD", re.compile(DATE_REGEX)),
    "TIME": ("HH:MM:SS[.FFF]", re.compile(TIME_REGEX)),
    "TIMESTAMP": ("YYYY-MM-DD HH:MM:SS[.FFF]", re.compile(f"{DATE_REGEX} {TIME_REGEX}")),
    "UUID": ("32 hexadecimal digits", re.compile(r"\{?(?:[0-9a-fA-F]{4}-?){8}\}?")),
}
"""The formats that AWS accepts (API `SqlParameter`); PostgreSQL accepts more."""


class ParameterValue(NamedTuple):
    """A parameter's PostgreSQL type OID and its encoded value."""

    oid: int
    data: bytes | None

    @property
    def libpq_format(self) -> int:
        """The format of `data` for libpq: 1 is binary, 0 is text."""
        return int(self.oid == BYTEA)


class Statement:
    """A tokenized PostgreSQL statement. Raises ValidationException unless `sql` has exactly one statement."""

    def __init__(self, sql: str) -> None:
        self.sql = sql
        self._tokens = list(self.tokenize(sql))
        words = [token.value for token in self._tokens if token.value != "("]
        if not words or words == [";"]:
            raise validation_error("SQL is empty")
        self._has_routine_body = self._defines_routine(words)
        if not self._has_routine_body and any(
            _is_symbol(";", token) and not _is_symbol(";", next_token)
            for token, next_token in pairwise(self._tokens)
        ):
            raise validation_error("Multistatements aren't supported.")
        self.is_read_only = words[0] in READ_ONLY_KEYWORDS

    @staticmethod
    def tokenize(sql: str) -> Iterator[Token]:
        return tokenize_sql(sql)

    def _defines_routine(self, words: Sequence[str]) -> bool:
        """Return whether the statement has a function body, BEGIN ATOMIC … END, which may contain semicolons."""
        return ("begin", "atomic") in pairwise(words)

    def bind_parameters(self, parameters: Sequence[Mapping[str, Any]]) -> tuple[str, list[ParameterValue]]:
        """Return the SQL with `$1` placeholders, and their values.

        Raises ValidationException, DatabaseErrorException.
        """
        values = parse_parameters(parameters)
        if any(value.oid != BYTEA and b"\0" in (value.data or b"") for value in values.values()):
            raise database_error('ERROR: invalid byte sequence for encoding "UTF8": 0x00; SQLState: 22021')
        numbers: dict[str, int] = {}
        pieces = []
        end = 0
        for start, name in self._find_placeholders():
            if name not in values:
                previous_char = self.sql[start - 1 : start]
                in_slice = previous_char.isalnum() or previous_char in ("[", "]", ")", "_")
                advice = "In an array slice, put a space after the colon: [1 : 2]" if in_slice else ""
                raise validation_error(f"Cannot find parameter: {name}").with_advice(advice)
            pieces += [self.sql[end:start], f"${numbers.setdefault(name, len(numbers) + 1)}"]
            end = start + 1 + len(name)
        return "".join((*pieces, self.sql[end:])), [values[name] for name in numbers]

    def _find_placeholders(self) -> Iterator[tuple[int, str]]:
        """Yield the position of each parameter's colon, and the parameter's name. Two colons are a cast."""
        after_colon = -1
        for token, next_token in pairwise(self._tokens):
            if not _is_symbol(":", token):
                continue
            is_cast = after_colon == token.start
            after_colon = token.end
            if (
                not is_cast
                and next_token.start == token.end
                and (next_token.kind == "word" or next_token.value[:1].isdigit())
            ):
                # A number token may include more than the name, as in `:1.`.
                name = self.sql[next_token.start : next_token.end].partition(".")[0]
                yield token.start, validate_parameter_name(name)


def _is_symbol(symbol: str, token: Token) -> bool:
    return token.kind == "other" and token.value == symbol


def validate_parameter_name(name: str) -> str:
    if not PARAMETER_NAME_PATTERN.fullmatch(name):
        raise validation_error(f"Named parameter syntax is invalid, input: {name}")
    return name


def parse_parameters(parameters: Sequence[Mapping[str, Any]]) -> dict[str, ParameterValue]:
    """Return the values of a request's parameters by name. Raises AwsError."""
    values: dict[str, ParameterValue] = {}
    for parameter in parameters:
        name = validate_parameter_name(parameter.get("name", ""))
        if name in values:
            raise validation_error(f"Duplicate parameter {name}")
        values[name] = _encode_field(name, parameter.get("value") or {}, parameter.get("typeHint"))
    return values


def _encode_field(name: str, field: Mapping[str, Any], hint: str | None) -> ParameterValue:
    """Encode a Field of the API. `hint` applies only to strings and NULL."""
    value: Any
    kind, value = next(iter(field.items()), ("", None))
    if kind == "isNull" and value:
        return ParameterValue(TYPE_HINT_OIDS.get(hint or "", UNKNOWN), None)
    if kind == "arrayValue":
        raise validation_error("Array parameters are not supported.")
    if kind == "booleanValue":
        return ParameterValue(BOOL, b"t" if value else b"f")
    if kind == "longValue":
        return ParameterValue(INT8, str(value).encode())
    if kind == "doubleValue":
        return ParameterValue(FLOAT8, repr(value).encode())
    if kind == "blobValue":
        return ParameterValue(BYTEA, bytes(value))
    if kind != "stringValue":
        raise validation_error(f"Parameter {name} has no value. To pass NULL, set isNull.")
    format_name, pattern = TYPE_HINT_FORMATS.get(hint or "", ("", None))
    if pattern is not None and not pattern.fullmatch(value):
        cause = "trailing input" if pattern.match(value) else "input contains invalid characters"
        message = (
            f'Cannot parse UUID parameter: "{value}"'
            if hint == "UUID"
            else f"Parse Error for {str(hint).title()}: {cause}"
        )
        raise database_error(message).with_advice(f"With the hint {hint}, the format is {format_name}.")
    if hint == "JSON":
        _validate_json(value)
    return ParameterValue(TYPE_HINT_OIDS.get(hint or "", TEXT), value.encode())


def _validate_json(text: str) -> None:
    try:
        json.loads(text, parse_int=str)
    except json.JSONDecodeError as error:
        cause = "key must be a string" if text[: error.pos].rstrip().endswith("{") else error.msg
        raise database_error(
            f"invalid input syntax for type json: {cause} at line {error.lineno} column {error.colno}"
        ) from None
    except RecursionError:
        raise database_error("invalid input syntax for type json: recursion limit exceeded") from None
