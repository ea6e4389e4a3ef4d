"""The metadata of a result's columns, as PostgreSQL's JDBC driver reports it."""

import pytest
from psycopg.postgres import types

from aurora_lab.emulator.controlplane.data_api.column_types import (
    TYPES_BY_OID,
    ResultColumn,
    build_column_metadata,
    build_custom_type,
    format_type_name,
)

UNLIMITED = 2_147_483_647


def describe(oid: int, modifier: int = -1, *, is_serial: bool = False) -> dict[str, object]:
    column = ResultColumn("total", oid, modifier, 1, 1)
    return build_column_metadata(
        column, TYPES_BY_OID[oid], "orders", is_not_null=is_serial, is_auto_increment=is_serial
    )


@pytest.mark.parametrize(
    ("name", "modifier", "jdbc_type", "precision", "scale", "is_signed", "is_case_sensitive"),
    [
        ("bool", -1, -7, 1, 0, False, False),
        ("name", -1, 12, UNLIMITED, 0, False, True),
        ("int2", -1, 5, 5, 0, True, False),
        ("int4", -1, 4, 10, 0, True, False),
        ("int8", -1, -5, 19, 0, True, False),
        ("oid", -1, -5, 10, 0, False, False),
        ("float4", -1, 7, 8, 8, True, False),
        ("float8", -1, 8, 17, 17, True, False),
        ("numeric", -1, 2, 0, 0, True, False),
        ("numeric", (10 << 16) + 2 + 4, 2, 10, 2, True, False),
        ("numeric", (5 << 16) + (-3 & 0x7FF) + 4, 2, 5, -3, True, False),
        ("text", -1, 12, UNLIMITED, 0, False, True),
        ("varchar", 20 + 4, 12, 20, 0, False, True),
        ("bpchar", 1 + 4, 1, 1, 0, False, True),
        ("date", -1, 91, 13, 0, False, False),
        ("time", -1, 92, 15, 6, False, False),
        ("time", 0, 92, 8, 0, False, False),
        ("timestamp", 1, 93, 25, 1, False, False),
        ("timestamptz", 3, 1111, 32, 3, False, False),
        ("json", -1, 1111, UNLIMITED, 0, False, True),
        ("jsonb", -1, 1111, UNLIMITED, 0, False, True),
        ("uuid", -1, 1111, UNLIMITED, 0, False, True),
    ],
)
def test_column_and_its_array_have_the_declared_precision(
    *, name, modifier, jdbc_type, precision, scale, is_signed, is_case_sensitive
):
    expected = {
        "name": "total",
        "label": "total",
        "type": jdbc_type,
        "typeName": name,
        "tableName": "orders",
        "schemaName": "",
        "nullable": 1,
        "precision": precision,
        "scale": scale,
        "isAutoIncrement": False,
        "isSigned": is_signed,
        "isCurrency": False,
        "isCaseSensitive": is_case_sensitive,
        "arrayBaseColumnType": 0,
    }
    assert describe(types[name].oid, modifier) == expected
    assert describe(types[name].array_oid, modifier) == expected | {"type": 2003, "typeName": f"_{name}"}


@pytest.mark.parametrize(("name", "jdbc_type"), [("bytea", -2), ("cidr", 1111), ("inet", 1111)])
def test_some_types_are_supported_but_their_arrays_are_not(name, jdbc_type):
    metadata = describe(types[name].oid)
    assert (metadata["typeName"], metadata["type"]) == (name, jdbc_type)
    assert types[name].array_oid not in TYPES_BY_OID


@pytest.mark.parametrize(
    ("name", "reported"),
    [("int2", "smallserial"), ("int4", "serial"), ("int8", "bigserial"), ("numeric", "numeric")],
)
def test_integer_column_with_a_sequence_is_a_serial(name, reported):
    metadata = describe(types[name].oid, is_serial=True)
    assert (metadata["typeName"], metadata["nullable"], metadata["isAutoIncrement"]) == (reported, 0, True)


@pytest.mark.parametrize(
    ("name", "typtype", "is_supported", "spelling"),
    [
        ("mood", "e", True, "MOOD"),
        ("vector", "b", True, "VECTOR"),
        ("_point", "b", False, "POINT[]"),
        ("char", "b", False, '"CHAR"'),
        ("_regclass", "b", False, "regclass[]"),
    ],
)
def test_only_enumerations_and_vectors_are_supported_custom_types(name, typtype, is_supported, spelling):
    column_type = build_custom_type(name, typtype)
    assert (column_type.is_supported, format_type_name(column_type.name)) == (is_supported, spelling)
