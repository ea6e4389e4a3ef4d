"""The PostgreSQL types and encodings of the Data API's parameters."""

import pytest
from psycopg.postgres import types

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.statements import Statement


def bind(value, hint=None):
    _, (bound,) = Statement("select :a").bind_parameters([{"name": "a", "value": value, "typeHint": hint}])
    return bound


@pytest.mark.parametrize(
    ("value", "type_name", "data"),
    [
        ({"booleanValue": True}, "bool", b"t"),
        ({"booleanValue": False}, "bool", b"f"),
        ({"longValue": -5}, "int8", b"-5"),
        ({"doubleValue": 0.1}, "float8", b"0.1"),
        ({"blobValue": b"\0\xff"}, "bytea", b"\0\xff"),
        ({"stringValue": "é"}, "text", "é".encode()),
    ],
)
def test_field_is_sent_as_its_type_and_only_a_blob_is_binary(value, type_name, data):
    assert (*bind(value), bind(value).libpq_format) == (types[type_name].oid, data, type_name == "bytea")


@pytest.mark.parametrize(
    ("hint", "type_name", "text"),
    [
        ("DATE", "date", "2030-01-31"),
        ("TIME", "time", "12:00:00.123"),
        ("TIMESTAMP", "timestamp", "2030-01-31 12:00:00"),
        ("DECIMAL", "numeric", "1.50"),
        ("JSON", "jsonb", "{}"),
        ("UUID", "uuid", "0" * 32),
    ],
)
def test_hint_gives_the_type_of_a_string_or_null(hint, type_name, text):
    assert bind({"stringValue": text}, hint) == (types[type_name].oid, text.encode())
    assert bind({"isNull": True}, hint) == (types[type_name].oid, None)


def test_server_infers_the_type_of_null_without_a_hint():
    assert bind({"isNull": True}) == (0, None)


@pytest.mark.parametrize(
    ("value", "hint", "error"),
    [
        ({}, None, "^ValidationException: Parameter a has no value"),
        ({"isNull": False}, None, "^ValidationException: Parameter a has no value"),
        ({"stringValue": "a\0"}, None, "^DatabaseErrorException: .*SQLState: 22021"),
        ({"stringValue": "31.1.2030"}, "DATE", "Parse Error for Date: "),
        ({"stringValue": "12:00"}, "TIME", "Parse Error for Time: "),
        ({"stringValue": "2030-01-31T12:00:00"}, "TIMESTAMP", "Parse Error for Timestamp: "),
    ],
)
def test_invalid_value_is_refused(value, hint, error):
    with pytest.raises(AwsError, match=error):
        bind(value, hint)
