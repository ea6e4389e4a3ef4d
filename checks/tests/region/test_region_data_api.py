"""SQL over HTTP: values come and go as AWS's clients expect them, and forgotten transactions end."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest

from support.live.region import (
    FAST_CLOCK_SCALE,
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    expect_aws_error,
)

Ask = Callable[..., dict[str, Any]]
Login = dict[str, str]


@pytest.fixture
def cluster(fast_clock_region: LocalRegion) -> str:
    return fast_clock_region.create_cluster(EnableHttpEndpoint=True)


@pytest.fixture
def login(fast_clock_region: LocalRegion, cluster: str) -> Iterator[dict[str, str]]:
    secrets = fast_clock_region.boto_client("secretsmanager")
    text = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    arn = secrets.create_secret(Name=f"login-{cluster}", SecretString=text)["ARN"]
    yield {"resourceArn": fast_clock_region.describe_cluster(cluster)["DBClusterArn"], "secretArn": arn}
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)


@pytest.fixture
def ask(fast_clock_region: LocalRegion, login: dict[str, str]) -> Ask:
    data = fast_clock_region.boto_client("rds-data")
    return lambda sql, **more: dict(data.execute_statement(**login, sql=sql, **more))


def test_values_of_all_kinds(ask: Ask) -> None:
    ask(
        "create table thing (id uuid, n int, price numeric(6,2), at timestamp, raw bytea, tags text[], yes bool)"
    )
    value = {
        "id": {"value": {"stringValue": "6a2f41a3-c54c-fce8-32d2-0324e1c32e22"}, "typeHint": "UUID"},
        "n": {"value": {"longValue": 7}},
        "price": {"value": {"stringValue": "12.50"}, "typeHint": "DECIMAL"},
        "at": {"value": {"stringValue": "2026-01-02 03:04:05.678"}, "typeHint": "TIMESTAMP"},
        "raw": {"value": {"blobValue": b"\0\xff"}},
        "yes": {"value": {"booleanValue": True}},
    }
    parameters = [{"name": name, **item} for name, item in value.items()]
    insert = "insert into thing values (:id, :n, :price, :at, :raw, '{a,b}', :yes)"
    assert ask(insert, parameters=parameters)["numberOfRecordsUpdated"] == 1
    found = ask("select * from thing, (select null) as nothing", includeResultMetadata=True)
    (row,) = found["records"]
    assert row == [
        {"stringValue": "6a2f41a3-c54c-fce8-32d2-0324e1c32e22"},
        {"longValue": 7},
        {"stringValue": "12.50"},
        {"stringValue": "2026-01-02 03:04:05.678"},
        {"blobValue": b"\0\xff"},
        {"arrayValue": {"stringValues": ["a", "b"]}},
        {"booleanValue": True},
        {"isNull": True},
    ]
    assert [item["typeName"] for item in found["columnMetadata"]][:4] == [
        "uuid",
        "int4",
        "numeric",
        "timestamp",
    ]
    as_json = ask("select n, price, tags from thing", formatRecordsAs="JSON")["formattedRecords"]
    assert json.loads(as_json) == [{"n": 7, "price": "12.50", "tags": ["a", "b"]}]
    empty = ask("select n from thing where n = 0", includeResultMetadata=True)
    assert (empty["records"], empty["columnMetadata"][0]["name"]) == ([], "n")


def test_an_open_transaction_takes_one_statement_at_a_time(
    fast_clock_region: LocalRegion, ask: Ask, login: Login
) -> None:
    data = fast_clock_region.boto_client("rds-data")
    ask("create table t (n int primary key)")
    name, holder = (data.begin_transaction(**login)["transactionId"] for _ in range(2))
    lock = "select pg_advisory_xact_lock(1)"
    ask(lock, transactionId=holder)
    undone = {
        "sql": "insert into t values (:n)",
        "parameterSets": [[{"name": "n", "value": {"longValue": 9}}]],
    }
    data.batch_execute_statement(**login, **undone, transactionId=holder)
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(ask, lock, transactionId=name)
        busy = "select count(*) from pg_stat_activity where wait_event = 'advisory'"
        eventually(lambda: ask(busy)["records"] == [[{"longValue": 1}]], "it waits", 30)
        for call in (data.commit_transaction, data.rollback_transaction, partial(ask, "select 1")):
            more = {} if call.__class__ is partial else login
            said = expect_aws_error(call, "DatabaseErrorException", **more, transactionId=name)
            assert "Transaction is still running a query" in said
        data.rollback_transaction(**login, transactionId=holder)
        assert waiter.result()["records"] == [[{"stringValue": ""}]]
    # What has too large a result is done, and the transaction goes on.
    large = "insert into t select generate_series(1, 3) returning repeat('x', 400000)"
    assert "size limit" in expect_aws_error(
        lambda: ask(large, transactionId=name), "UnsupportedResultException"
    )
    assert (
        ask("insert into t values (4)", transactionId=name, continueAfterTimeout=True)[
            "numberOfRecordsUpdated"
        ]
        == 1
    )
    done = data.commit_transaction(**login, transactionId=name)
    assert done["transactionStatus"] == "Transaction Committed"
    assert ask("select count(*) from t")["records"] == [[{"longValue": 4}]]
    for call in (data.commit_transaction, data.rollback_transaction):
        said = expect_aws_error(call, "TransactionNotFoundException", **login, transactionId=name)
        assert "One previous call resulted in a termination" in said


def test_a_batch_is_all_or_nothing(fast_clock_region: LocalRegion, ask: Ask, login: Login) -> None:
    batch = partial(fast_clock_region.boto_client("rds-data").batch_execute_statement, **login)
    ask("create table t (n int primary key)")
    insert = "insert into t values (:n)"

    def sets(*numbers: int) -> list[list[dict[str, Any]]]:
        return [[{"name": "n", "value": {"longValue": n}}] for n in numbers]

    def there() -> list[int]:
        return [row[0]["longValue"] for row in ask("select n from t order by n")["records"]]

    assert batch(sql=insert, parameterSets=sets(1, 2))["updateResults"] == [{"generatedFields": []}] * 2
    assert "SQLState: 23505" in expect_aws_error(
        batch, "DatabaseErrorException", sql=insert, parameterSets=sets(3, 1, 4)
    )
    assert there() == [1, 2]
    # Without a set it does not run, and with an empty one it does.
    assert batch(sql="delete from t")["updateResults"] == []
    assert there() == [1, 2]
    assert batch(sql="vacuum t", parameterSets=[[]])["updateResults"] == [{"generatedFields": []}]


def test_mistakes_have_the_names_of_aws(fast_clock_region: LocalRegion, cluster: str, login: Login) -> None:
    data = fast_clock_region.boto_client("rds-data")
    arn, secret = login["resourceArn"], login["secretArn"]

    def said(code: str, sql: str = "select 1", **changed: Any) -> str:
        return expect_aws_error(data.execute_statement, code, **{**login, "sql": sql, **changed})

    assert "SQLState: 42P01" in said("DatabaseErrorException", "select * from nowhere")
    assert "SQLState: 3D000" in said("DatabaseErrorException", database="nowhere")
    assert "Multistatements aren't supported." in said("ValidationException", "select 1; select 2")
    assert "Cannot find parameter: id" in said("ValidationException", "select :id")
    assert "The schema parameter isn't supported" in said("ValidationException", schema="public")
    schema = {**login, "schema": "public"}
    expect_aws_error(data.begin_transaction, "ValidationException", **schema)
    expect_aws_error(data.batch_execute_statement, "ValidationException", **schema, sql="delete from t")
    many = "select repeat('x', 1000) from generate_series(1, 2000000)"
    assert "response size limit" in said("UnsupportedResultException", many)
    assert "64 KB" in said("UnsupportedResultException", "select repeat('x', 65536)")
    said("SecretsErrorException", secretArn=f"{secret}x")
    assert "Invalid cluster arn" in said("ValidationException", resourceArn=f"{cluster} of mine")
    # An ARN has its letters as they are; and of two mistakes, the cluster's comes first.
    for other in (f"{arn}x", arn.replace(cluster, cluster.upper())):
        assert other in said("HttpEndpointNotEnabledException", resourceArn=other, secretArn=f"{secret}x")
    wrong = json.dumps({"username": MASTER_USERNAME, "password": "another-one-1"})
    other = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"wrong-{cluster}", SecretString=wrong
    )["ARN"]
    assert "SQLState: 28P01" in said("DatabaseErrorException", secretArn=other)


def test_the_endpoint_goes_off_and_on(
    fast_clock_region: LocalRegion, cluster: str, ask: Ask, login: Login
) -> None:
    arn = login["resourceArn"]
    fast_clock_region.rds.disable_http_endpoint(ResourceArn=arn)
    assert not fast_clock_region.describe_cluster(cluster)["HttpEndpointEnabled"]
    expect_aws_error(lambda: ask("select 1"), "HttpEndpointNotEnabledException")
    assert fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)["HttpEndpointEnabled"]
    assert ask("select 1")["records"] == [[{"longValue": 1}]]
    for unknown in (f"{arn}x", cluster):
        expect_aws_error(
            lambda arn=unknown: fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn),
            "ResourceNotFoundFault",
        )
    new = f"{cluster}-new"
    fast_clock_region.rds.modify_db_cluster(
        DBClusterIdentifier=cluster, NewDBClusterIdentifier=new, ApplyImmediately=True
    )
    login["resourceArn"] = arn = fast_clock_region.describe_cluster(new)["DBClusterArn"]
    assert "old name" in expect_aws_error(lambda: ask("select 1"), "HttpEndpointNotEnabledException")
    fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)
    expect_aws_error(lambda: ask("select 1"), "HttpEndpointNotEnabledException")
    fast_clock_region.rds.disable_http_endpoint(ResourceArn=arn)
    fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)
    assert ask("select 1")["records"] == [[{"longValue": 1}]]


def test_a_forgotten_transaction_is_rolled_back(
    fast_clock_region: LocalRegion, ask: Ask, login: dict[str, str]
) -> None:
    data = fast_clock_region.boto_client("rds-data")
    forgotten = data.begin_transaction(**login)["transactionId"]

    def is_gone() -> bool:
        count = "select count(*) from pg_stat_activity where application_name = 'rds-data-api' and xact_start < now()"
        return ask(count)["records"] == [[{"longValue": 0}]]

    eventually(is_gone, "the transaction is given up", 180 / FAST_CLOCK_SCALE + 30)
    expect_aws_error(
        data.commit_transaction, "TransactionNotFoundException", **login, transactionId=forgotten
    )


def test_an_answer_without_rows_where_the_way_leads_through_the_region(
    fast_clock_region: LocalRegion,
) -> None:
    """With IAM authentication it does: whoever waits for the server there must not hold up the whole region."""
    cluster = fast_clock_region.create_cluster(EnableHttpEndpoint=True, EnableIAMDatabaseAuthentication=True)
    text = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    arn = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"login-{cluster}", SecretString=text
    )["ARN"]
    answer = fast_clock_region.boto_client("rds-data").execute_statement(
        resourceArn=fast_clock_region.describe_cluster(cluster)["DBClusterArn"],
        secretArn=arn,
        sql="select 1 as n, 'x' as word where false",
        includeResultMetadata=True,
    )
    assert answer["records"] == []
    assert [item["name"] for item in answer["columnMetadata"]] == ["n", "word"]
