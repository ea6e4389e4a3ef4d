"""The Data API's named parameters, and its conversion of PostgreSQL values to fields."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.column_types import TYPES_BY_OID
from aurora_lab.emulator.controlplane.data_api.records import FieldConverter
from aurora_lab.emulator.controlplane.data_api.statements import Statement

LONG = {"longValue": 1}
UUID = "6a2f41a3-c54c-fce8-32d2-0324e1c32e22"


def long_parameters(*names: str) -> list[dict[str, Any]]:
    return [{"name": name, "value": LONG} for name in names]


@pytest.mark.parametrize(
    ("sql", "names", "expected"),
    [
        ("select :0 || :1, :1::int", "01", "select $1 || $2, $2::int"),
        (
            "select :a, ':a', \"x:a\", E'\\':a', $t$ :a $t$",
            "a",
            "select $1, ':a', \"x:a\", E'\\':a', $t$ :a $t$",
        ),
        ("select :a /* :b /* :b */ :b */ -- :b", "a", "select $1 /* :b /* :b */ :b */ -- :b"),
        ("select x[:i], x[1 : 2], f(y := :i)", "i", "select x[$1], x[1 : 2], f(y := $1)"),
        ("select ';', 1;", "", "select ';', 1;"),
    ],
)
def test_named_parameters_are_bound_only_outside_literals_and_comments(
    sql: str, names: str, expected: str
) -> None:
    assert Statement(sql).bind_parameters(long_parameters(*names, "unused"))[0] == expected


def test_function_body_with_semicolons_counts_as_one_statement() -> None:
    Statement("create function f() returns int begin atomic; select 1; select 2; end")
    Statement("do $$ begin perform 1; perform 2; end $$")


@pytest.mark.parametrize(
    ("sql", "parameters", "code", "message"),
    [
        ("", [], "ValidationException", "SQL is empty"),
        (" ; -- nothing", [], "ValidationException", "SQL is empty"),
        ("select 1; select 2", [], "ValidationException", "Multistatements aren't supported."),
        ("select x[1:2]", long_parameters("a"), "ValidationException", "Cannot find parameter: 2"),
        ("select :a", long_parameters("a", "a"), "ValidationException", "Duplicate parameter a"),
        (
            "select :a",
            long_parameters(":a"),
            "ValidationException",
            "Named parameter syntax is invalid, input: :a",
        ),
        (
            "select :ä",
            long_parameters("a"),
            "ValidationException",
            "Named parameter syntax is invalid, input: ä",
        ),
        (
            "select :a",
            [{"name": "a", "value": {"arrayValue": {"longValues": [1]}}}],
            "ValidationException",
            "Array parameters are not supported.",
        ),
    ],
)
def test_invalid_sql_or_parameters_raise_aws_error(
    sql: str, parameters: list[dict[str, Any]], code: str, message: str
) -> None:
    with pytest.raises(AwsError) as caught:
        Statement(sql).bind_parameters(parameters)
    assert caught.value.code == code
    assert caught.value.message.startswith(message)


def convert_field(oid: int, text: str, **options: str) -> dict[str, Any]:
    return FieldConverter(options).convert_rows([TYPES_BY_OID[oid]], [[text.encode()]])[0][0]


@pytest.mark.parametrize(
    ("oid", "text", "value"),
    [
        (1114, "2026-01-02 03:04:05.000006", {"stringValue": "2026-01-02 03:04:05.000006"}),
        (1184, "2026-01-02 03:04:05+00", {"stringValue": "2026-01-02 03:04:05"}),
        (1184, "2026-01-02 03:04:05.25+05:30", {"stringValue": "2026-01-01 21:34:05.250"}),
        (114, '{ "a b" : [1,\n 2], "c": "\\" x" }', {"stringValue": '{"a b":[1,2],"c":"\\" x"}'}),
        (1007, "{}", {"arrayValue": {"longValues": []}}),
        (1185, '{"2026-01-02 03:04:05.5+01"}', {"arrayValue": {"stringValues": ["2026-01-02 02:04:05.500"]}}),
        (3807, '{"{\\"a\\": 1}"}', {"arrayValue": {"stringValues": ['{"a":1}']}}),
    ],
)
def test_times_json_and_arrays_are_converted_to_aws_format(
    oid: int, text: str, value: dict[str, Any]
) -> None:
    assert convert_field(oid, text) == value


def test_return_type_options_select_representation_of_numbers() -> None:
    options = {"decimalReturnType": "DOUBLE_OR_LONG"}
    assert convert_field(1700, "1.50", **options) == {"doubleValue": 1.5}
    assert convert_field(1700, "-15", **options) == {"longValue": -15}
    assert convert_field(1700, "1" + "0" * 30, **options) == {"doubleValue": 1e30}
    assert convert_field(20, "7", longReturnType="STRING") == {"stringValue": "7"}


@pytest.mark.parametrize(
    ("oid", "text", "message"),
    [
        (700, "NaN", "NaN and Infinity values are not supported"),
        (1022, "{1,-Infinity}", "NaN and Infinity values are not supported"),
        (1007, "{{1},{2}}", "multidimensional array"),
        (1184, "infinity", "infinite timestamp"),
    ],
)
def test_nan_infinity_and_nested_arrays_raise_unsupported_result(oid: int, text: str, message: str) -> None:
    with pytest.raises(AwsError, match=message) as caught:
        convert_field(oid, text)
    assert caught.value.code == "UnsupportedResultException"
