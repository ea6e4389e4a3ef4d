"""The Data API's parameters, values and columns, each kind of them, as AWS documents them or answers."""

from __future__ import annotations

import json
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.column_types import TYPES_BY_OID
from aurora_lab.emulator.controlplane.data_api.records import FieldConverter
from aurora_lab.emulator.controlplane.data_api.statements import Statement
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, expect_aws_error

LONG = {"longValue": 1}
UUID = "6a2f41a3-c54c-fce8-32d2-0324e1c32e22"


def named(*names: str) -> list[dict[str, Any]]:
    return [{"name": name, "value": LONG} for name in names]


@pytest.mark.parametrize(
    ("sql", "names", "text"),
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
def test_names_stand_for_parameters_where_sql_has_no_text(sql: str, names: str, text: str) -> None:
    assert Statement(sql).bind_parameters(named(*names, "unused"))[0] == text


def test_the_body_of_a_function_may_have_several_statements() -> None:
    Statement("create function f() returns int begin atomic; select 1; select 2; end")
    Statement("do $$ begin perform 1; perform 2; end $$")


@pytest.mark.parametrize(
    ("sql", "given", "code", "words"),
    [
        ("", [], "ValidationException", "SQL is empty"),
        (" ; -- nothing", [], "ValidationException", "SQL is empty"),
        ("select 1; select 2", [], "ValidationException", "Multistatements aren't supported."),
        ("select x[1:2]", named("a"), "ValidationException", "Cannot find parameter: 2"),
        ("select :a", named("a", "a"), "ValidationException", "Duplicate parameter a"),
        ("select :a", named(":a"), "ValidationException", "Named parameter syntax is invalid, input: :a"),
        ("select :ä", named("a"), "ValidationException", "Named parameter syntax is invalid, input: ä"),
        (
            "select :a",
            [{"name": "a", "value": {"arrayValue": {"longValues": [1]}}}],
            "ValidationException",
            "Array parameters are not supported.",
        ),
        (
            "select :a",
            [{"name": "a", "value": {"stringValue": "2026-01-02T03:04:05Z"}, "typeHint": "TIMESTAMP"}],
            "DatabaseErrorException",
            'Cannot parse TIMESTAMP parameter: "2026-01-02T03:04:05Z"',
        ),
    ],
)
def test_a_call_that_is_wrong_never_reaches_the_database(
    sql: str, given: list[dict[str, Any]], code: str, words: str
) -> None:
    with pytest.raises(AwsError) as caught:
        Statement(sql).bind_parameters(given)
    assert caught.value.code == code
    assert caught.value.message.startswith(words)


def field(oid: int, text: str, **options: str) -> dict[str, Any]:
    return FieldConverter(options).convert_rows([TYPES_BY_OID[oid]], [[text.encode()]])[0][0]


@pytest.mark.parametrize(
    ("oid", "text", "value"),
    [
        (1083, "18:30:00.5", {"stringValue": "18:30:00.500"}),
        (1114, "2026-01-02 03:04:05.000006", {"stringValue": "2026-01-02 03:04:05.000006"}),
        (1184, "2026-01-02 03:04:05+00", {"stringValue": "2026-01-02 03:04:05"}),
        (1184, "2026-01-02 03:04:05.25+05:30", {"stringValue": "2026-01-01 21:34:05.250"}),
        (114, '{ "a b" : [1,\n 2], "c": "\\" x" }', {"stringValue": '{"a b":[1,2],"c":"\\" x"}'}),
        (1007, "{1,NULL}", {"arrayValue": {"longValues": [1, None]}}),
        (1007, "{}", {"arrayValue": {"longValues": []}}),
        (1000, "{t,f}", {"arrayValue": {"booleanValues": [True, False]}}),
        (1022, "{1.5}", {"arrayValue": {"doubleValues": [1.5]}}),
        (1231, "{1.50}", {"arrayValue": {"stringValues": ["1.50"]}}),
        (1185, '{"2026-01-02 03:04:05.5+01"}', {"arrayValue": {"stringValues": ["2026-01-02 02:04:05.500"]}}),
        (3807, '{"{\\"a\\": 1}"}', {"arrayValue": {"stringValues": ['{"a":1}']}}),
    ],
)
def test_values_are_spelled_as_by_aws(oid: int, text: str, value: dict[str, Any]) -> None:
    assert field(oid, text) == value


def test_options_choose_how_numbers_come() -> None:
    numbers = {"decimalReturnType": "DOUBLE_OR_LONG"}
    assert field(1700, "1.50", **numbers) == {"doubleValue": 1.5}
    assert field(1700, "-15", **numbers) == {"longValue": -15}
    assert field(1700, "1" + "0" * 30, **numbers) == {"doubleValue": 1e30}
    assert field(20, "7", longReturnType="STRING") == {"stringValue": "7"}


@pytest.mark.parametrize(
    ("oid", "text", "words"),
    [
        (700, "NaN", "NaN and Infinity values are not supported"),
        (1022, "{1,-Infinity}", "NaN and Infinity values are not supported"),
        (1007, "{{1},{2}}", "multidimensional array"),
        (1184, "infinity", "infinite timestamp"),
    ],
)
def test_what_json_has_no_place_for_is_refused(oid: int, text: str, words: str) -> None:
    with pytest.raises(AwsError, match=words) as caught:
        field(oid, text)
    assert caught.value.code == "UnsupportedResultException"


COLUMNS = {
    "id serial primary key": (4, "serial", 0, 10, 0, True, False),
    "n int generated always as identity": (4, "serial", 0, 10, 0, True, False),
    "name varchar(20) not null": (12, "varchar", 0, 20, 0, False, True),
    "code char(5)": (1, "bpchar", 1, 5, 0, False, True),
    "price numeric(12,4)": (2, "numeric", 1, 12, 4, True, False),
    "at timestamptz": (1111, "timestamptz", 1, 35, 6, False, False),
    "day date": (91, "date", 1, 13, 0, False, False),
    "hour time(0)": (92, "time", 1, 8, 0, False, False),
    "sizes int[]": (2003, "_int4", 1, 10, 0, True, False),
    "doc jsonb": (1111, "jsonb", 1, 2147483647, 0, False, True),
    "feeling mood": (1111, "mood", 1, 2147483647, 0, False, True),
}
"""type, typeName, nullable, precision, scale, isSigned and isCaseSensitive by declaration."""
REFUSED = {
    "'r'::\"char\"": '"CHAR"',
    "'1 day'::interval": "INTERVAL",
    "12.5::money": "MONEY",
    "'int4'::regtype": "regtype",
    "'<a/>'::xml": "XML",
    "'08:00+01'::timetz": "TIMETZ",
    "B'101'": "BIT",
    "row(1, 2)": "RECORD",
    "array['1 day'::interval]": "INTERVAL[]",
    "'[1,2]'::int4range": "INT4RANGE",
}


def test_columns_and_types_of_a_real_server(fast_clock_region: LocalRegion) -> None:
    name, data = (
        fast_clock_region.create_cluster(EnableHttpEndpoint=True),
        fast_clock_region.boto_client("rds-data"),
    )
    text = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    secret = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"login-{name}", SecretString=text
    )["ARN"]

    def ask(sql: str, **more: Any) -> dict[str, Any]:
        arn = fast_clock_region.describe_cluster(name)["DBClusterArn"]
        return dict(data.execute_statement(resourceArn=arn, secretArn=secret, sql=sql, **more))

    ask("create type mood as enum ('sad', 'ok')")
    ask(f"create table thing ({', '.join(COLUMNS)})")
    found = ask("select * from thing", includeResultMetadata=True)["columnMetadata"]
    members = ["type", "typeName", "nullable", "precision", "scale", "isSigned", "isCaseSensitive"]
    assert [tuple(item[member] for member in members) for item in found] == list(COLUMNS.values())
    assert {item["tableName"] for item in found} == {"thing"}
    assert {len(item) for item in found} == {14}
    (made,) = ask("select price * 2 as twice from thing", includeResultMetadata=True)["columnMetadata"]
    assert (made["name"], made["tableName"], made["nullable"], made["precision"]) == ("twice", "", 1, 0)

    row = "'sad'::mood, '10.0.0.1'::inet, null, 'x'::name, 1::oid, pg_sleep(0)"
    strings = [{"stringValue": "sad"}, {"stringValue": "10.0.0.1"}, {"isNull": True}, {"stringValue": "x"}]
    assert ask(f"select {row}")["records"] == [[*strings, LONG, {"stringValue": ""}]]
    for value, shown in REFUSED.items():
        said = expect_aws_error(lambda value=value: ask(f"select {value}"), "UnsupportedResultException")
        assert f"The result contains the unsupported data type {shown}." in said
    # Without a row there is nothing that can't be sent; and what a refused statement has done stays.
    assert ask("select '1 day'::interval where false")["records"] == []
    expect_aws_error(
        lambda: ask("insert into thing (name) values ('tea') returning interval '1 day'"),
        "UnsupportedResultException",
    )

    as_json = {"formatRecordsAs": "JSON", "includeResultMetadata": True}
    found = ask(
        "with t as (table thing) select name, price, '\\x0102ff'::bytea as raw, array[1, 2] as a from t",
        **as_json,
    )
    assert found["formattedRecords"] == '[{"name":"tea","price":null,"raw":"AQL/","a":[1,2]}]'
    assert {"columnMetadata", "records"}.isdisjoint(found)
    assert "duplicate column" in expect_aws_error(
        lambda: ask("select 1 as a, 2 as a", **as_json), "UnsupportedResultException"
    )
    changed = ask("update thing set name = 'jam' returning name", **as_json)
    assert (changed["numberOfRecordsUpdated"], changed["records"]) == (1, [[{"stringValue": "jam"}]])
