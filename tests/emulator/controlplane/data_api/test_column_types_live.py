"""The Data API's column metadata and unsupported types, on a real server."""

import json
from typing import Any

import pytest

from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, expect_aws_error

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
"""For each column definition, the expected type, typeName, nullable, precision, scale, isSigned and isCaseSensitive."""
UNSUPPORTED_TYPES = {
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


@pytest.mark.extended
def test_column_metadata_matches_aws_and_unsupported_types_are_rejected(
    fast_clock_region: LocalRegion,
) -> None:
    name, data_api = (
        fast_clock_region.create_cluster(EnableHttpEndpoint=True),
        fast_clock_region.boto_client("rds-data"),
    )
    text = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    secret = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"login-{name}", SecretString=text
    )["ARN"]

    def execute(sql: str, **params: Any) -> dict[str, Any]:
        arn = fast_clock_region.describe_cluster(name)["DBClusterArn"]
        return dict(data_api.execute_statement(resourceArn=arn, secretArn=secret, sql=sql, **params))

    execute("create type mood as enum ('sad', 'ok')")
    execute(f"create table thing ({', '.join(COLUMNS)})")
    result = execute("select * from thing", includeResultMetadata=True)["columnMetadata"]
    members = ["type", "typeName", "nullable", "precision", "scale", "isSigned", "isCaseSensitive"]
    assert [tuple(item[member] for member in members) for item in result] == list(COLUMNS.values())
    assert {item["tableName"] for item in result} == {"thing"}
    assert {len(item) for item in result} == {14}
    (computed,) = execute("select price * 2 as twice from thing", includeResultMetadata=True)[
        "columnMetadata"
    ]
    assert (computed["name"], computed["tableName"], computed["nullable"], computed["precision"]) == (
        "twice",
        "",
        1,
        0,
    )

    row = "'sad'::mood, '10.0.0.1'::inet, null, 'x'::name, 1::oid, pg_sleep(0)"
    strings = [{"stringValue": "sad"}, {"stringValue": "10.0.0.1"}, {"isNull": True}, {"stringValue": "x"}]
    assert execute(f"select {row}")["records"] == [[*strings, {"longValue": 1}, {"stringValue": ""}]]
    for value, type_name in UNSUPPORTED_TYPES.items():
        message = expect_aws_error(
            lambda value=value: execute(f"select {value}"), "UnsupportedResultException"
        )
        assert f"The result contains the unsupported data type {type_name}." in message
    # An unsupported type causes no error if the result has no rows. A statement whose result is rejected still takes
    # effect.
    assert execute("select '1 day'::interval where false")["records"] == []
    expect_aws_error(
        lambda: execute("insert into thing (name) values ('tea') returning interval '1 day'"),
        "UnsupportedResultException",
    )

    as_json = {"formatRecordsAs": "JSON", "includeResultMetadata": True}
    result = execute(
        "with t as (table thing) select name, price, '\\x0102ff'::bytea as raw, array[1, 2] as a from t",
        **as_json,
    )
    assert result["formattedRecords"] == '[{"name":"tea","price":null,"raw":"AQL/","a":[1,2]}]'
    assert {"columnMetadata", "records"}.isdisjoint(result)
    assert "duplicate column" in expect_aws_error(
        lambda: execute("select 1 as a, 2 as a", **as_json), "UnsupportedResultException"
    )
    changed = execute("update thing set name = 'jam' returning name", **as_json)
    assert changed["formattedRecords"] == '[{"name":"jam"}]'
