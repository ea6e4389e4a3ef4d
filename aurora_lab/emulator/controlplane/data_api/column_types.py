"""The PostgreSQL types that the Data API can return, and the metadata of their columns.

UG `data-api-operations` lists the types. The metadata matches what PostgreSQL's JDBC driver reports for a column.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from aurora_lab.emulator.controlplane.store import Document

UNLIMITED_PRECISION = 2**31 - 1
# Constants of java.sql.Types.
JDBC_OTHER = 1111
JDBC_ARRAY = 2003

VARHDRSZ = 4
"""PostgreSQL's type modifier is the declared length plus this number."""
SERIAL_TYPE_NAMES = {"int2": "smallserial", "int4": "serial", "int8": "bigserial"}
NUMERIC_TYPES = frozenset({"int2", "int4", "int8", "float4", "float8", "numeric"})
CASE_INSENSITIVE_TYPES = NUMERIC_TYPES | {"bool", "oid", "date", "time", "timestamp", "timestamptz"}
TIME_TYPE_WIDTHS = {"time": 8, "timestamp": 22, "timestamptz": 28}
"""The length of each type's longest value in characters, without fractional seconds."""
CUSTOM_TYPES_QUERY = "select oid, typname, typtype::text from pg_type where oid = any(%s)"
"""Looks up the types that `TYPES_BY_OID` lacks."""


@dataclass(frozen=True, slots=True)
class ColumnType:
    """A PostgreSQL type. An array type has the name of its element type."""

    name: str
    jdbc_type: int = JDBC_OTHER
    precision: int = UNLIMITED_PRECISION
    scale: int = 0
    is_array: bool = False
    is_supported: bool = True
    """Whether a result may contain the type."""


@dataclass(frozen=True, slots=True)
class ResultColumn:
    """A column of a result. `table_oid` and `column_number` are 0 unless it comes from a table."""

    name: str
    oid: int
    modifier: int
    table_oid: int
    column_number: int


_BUILTIN_TYPES = (
    (16, 1000, ColumnType("bool", -7, 1)),
    (17, 0, ColumnType("bytea", -2)),
    (19, 1003, ColumnType("name", 12)),
    (20, 1016, ColumnType("int8", -5, 19)),
    (21, 1005, ColumnType("int2", 5, 5)),
    (23, 1007, ColumnType("int4", 4, 10)),
    (25, 1009, ColumnType("text", 12)),
    (26, 1028, ColumnType("oid", -5, 10)),
    (114, 199, ColumnType("json")),
    (650, 0, ColumnType("cidr")),
    (700, 1021, ColumnType("float4", 7, 8, 8)),
    (701, 1022, ColumnType("float8", 8, 17, 17)),
    (869, 0, ColumnType("inet")),
    (1042, 1014, ColumnType("bpchar", 1)),
    (1043, 1015, ColumnType("varchar", 12)),
    (1082, 1182, ColumnType("date", 91, 13)),
    (1083, 1183, ColumnType("time", 92)),
    (1114, 1115, ColumnType("timestamp", 93)),
    (1184, 1185, ColumnType("timestamptz")),
    (1700, 1231, ColumnType("numeric", 2, 0)),
    (2278, 0, ColumnType("void")),
    (2950, 2951, ColumnType("uuid")),
    (3802, 3807, ColumnType("jsonb")),
)
"""Each entry has the type's OID, its array type's OID (0 if such arrays aren't supported), and the type."""
TYPES_BY_OID: Mapping[int, ColumnType] = {
    **{oid: kind for oid, _, kind in _BUILTIN_TYPES},
    1561: ColumnType("bit", is_array=True),
    **{array: replace(kind, is_array=True) for _, array, kind in _BUILTIN_TYPES if array},
}
"""The built-in types. Enumerations and vectors are missing, because their OIDs differ between databases."""


def build_custom_type(name: str, typtype: str) -> ColumnType:
    """Return the type for a row of `pg_type`. Only enumerations and `vector` are supported."""
    return ColumnType(name, is_supported=typtype == "e" or name == "vector")


def format_type_name(name: str) -> str:
    """Return an unsupported type's name as the error message spells it."""
    element = name.removeprefix("_")
    formatted = '"CHAR"' if element == "char" else element if element.startswith("reg") else element.upper()
    return formatted + "[]" * (element != name)


def build_column_metadata(
    column: ResultColumn, column_type: ColumnType, table: str, *, is_not_null: bool, is_auto_increment: bool
) -> Document:
    """Return the API's ColumnMetadata. `is_auto_increment` means that a sequence provides the values."""
    precision, scale = _precision_and_scale(column_type, column.modifier)
    name = (
        SERIAL_TYPE_NAMES.get(column_type.name, column_type.name) if is_auto_increment else column_type.name
    )
    return {
        "name": column.name,
        "label": column.name,
        "type": JDBC_ARRAY if column_type.is_array else column_type.jdbc_type,
        "typeName": f"_{name}" if column_type.is_array else name,
        "tableName": table,
        "schemaName": "",
        "nullable": 0 if is_not_null else 1,
        "precision": precision,
        "scale": scale,
        "isAutoIncrement": is_auto_increment,
        "isSigned": column_type.name in NUMERIC_TYPES,
        "isCurrency": False,
        "isCaseSensitive": column_type.name not in CASE_INSENSITIVE_TYPES,
        "arrayBaseColumnType": 0,
    }


def _precision_and_scale(column_type: ColumnType, modifier: int) -> tuple[int, int]:
    if column_type.name in TIME_TYPE_WIDTHS:
        digits = 6 if modifier < 0 else modifier
        # The JDBC driver counts at least two digits for a fraction.
        return TIME_TYPE_WIDTHS[column_type.name] + (max(digits, 2) + 1 if digits else 0), digits
    if modifier < VARHDRSZ:
        return column_type.precision, column_type.scale
    declared = modifier - VARHDRSZ
    if column_type.name == "numeric":
        return declared >> 16, ((declared & 0x7FF) ^ 0x400) - 0x400
    return (
        declared if column_type.name in ("varchar", "bpchar") else column_type.precision
    ), column_type.scale
