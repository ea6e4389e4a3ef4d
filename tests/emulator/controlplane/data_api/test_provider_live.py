"""The Data API on a real cluster: values, transactions, batches and errors."""

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.common.advice import read_advice
from support.live.region import (
    FAST_CLOCK_SCALE,
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    expect_aws_error,
)

pytestmark = pytest.mark.extended

Execute = Callable[..., dict[str, Any]]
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
def execute(fast_clock_region: LocalRegion, login: dict[str, str]) -> Execute:
    data_api = fast_clock_region.boto_client("rds-data")
    return lambda sql, **params: dict(data_api.execute_statement(**login, sql=sql, **params))


def test_typed_parameters_round_trip_as_records_and_json(execute: Execute) -> None:
    execute(
        "create table thing (id uuid, n int, price numeric(6,2), at timestamp, raw bytea, tags text[], yes bool)"
    )
    values = {
        "id": {"value": {"stringValue": "6a2f41a3-c54c-fce8-32d2-0324e1c32e22"}, "typeHint": "UUID"},
        "n": {"value": {"longValue": 7}},
        "price": {"value": {"stringValue": "12.50"}, "typeHint": "DECIMAL"},
        "at": {"value": {"stringValue": "2026-01-02 03:04:05.678"}, "typeHint": "TIMESTAMP"},
        "raw": {"value": {"blobValue": b"\0\xff"}},
        "yes": {"value": {"booleanValue": True}},
    }
    parameters = [{"name": name, **item} for name, item in values.items()]
    insert = "insert into thing values (:id, :n, :price, :at, :raw, '{a,b}', :yes)"
    assert execute(insert, parameters=parameters)["numberOfRecordsUpdated"] == 1
    response = execute("select * from thing, (select null) as nothing", includeResultMetadata=True)
    (row,) = response["records"]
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
    assert [item["typeName"] for item in response["columnMetadata"]][:4] == [
        "uuid",
        "int4",
        "numeric",
        "timestamp",
    ]
    as_json = execute("select n, price, tags from thing", formatRecordsAs="JSON")["formattedRecords"]
    assert json.loads(as_json) == [{"n": 7, "price": "12.50", "tags": ["a", "b"]}]
    empty = execute("select n from thing where n = 0", includeResultMetadata=True)
    assert (empty["records"], empty["columnMetadata"][0]["name"]) == ([], "n")


def test_transaction_rejects_concurrent_calls_and_survives_oversized_result(
    fast_clock_region: LocalRegion, execute: Execute, login: Login
) -> None:
    data_api = fast_clock_region.boto_client("rds-data")
    execute("create table t (n int primary key)")
    transaction_id, holder = (data_api.begin_transaction(**login)["transactionId"] for _ in range(2))
    lock = "select pg_advisory_xact_lock(1)"
    execute(lock, transactionId=holder)
    rolled_back_batch = {
        "sql": "insert into t values (:n)",
        "parameterSets": [[{"name": "n", "value": {"longValue": 9}}]],
    }
    data_api.batch_execute_statement(**login, **rolled_back_batch, transactionId=holder)
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(execute, lock, transactionId=transaction_id)
        waiters_sql = "select count(*) from pg_stat_activity where wait_event = 'advisory'"
        eventually(
            lambda: execute(waiters_sql)["records"] == [[{"longValue": 1}]],
            "the statement waits for the lock",
            30,
        )
        for call in (
            data_api.commit_transaction,
            data_api.rollback_transaction,
            partial(execute, "select 1"),
        ):
            params = {} if call.__class__ is partial else login
            message = expect_aws_error(call, "DatabaseErrorException", **params, transactionId=transaction_id)
            assert "Transaction is still running a query" in message
        data_api.rollback_transaction(**login, transactionId=holder)
        assert waiter.result()["records"] == [[{"stringValue": ""}]]
    # A statement with an oversized result still takes effect, and the transaction stays open.
    large = "insert into t select generate_series(1, 3) returning repeat('x', 400000)"
    assert "size limit" in expect_aws_error(
        lambda: execute(large, transactionId=transaction_id), "UnsupportedResultException"
    )
    assert (
        execute("insert into t values (4)", transactionId=transaction_id, continueAfterTimeout=True)[
            "numberOfRecordsUpdated"
        ]
        == 1
    )
    response = data_api.commit_transaction(**login, transactionId=transaction_id)
    assert response["transactionStatus"] == "Transaction Committed"
    assert execute("select count(*) from t")["records"] == [[{"longValue": 4}]]
    for call in (data_api.commit_transaction, data_api.rollback_transaction):
        message = expect_aws_error(
            call, "TransactionNotFoundException", **login, transactionId=transaction_id
        )
        assert "one previous call resulted in a termination" in message


def test_batch_with_failing_parameter_set_is_rolled_back_entirely(
    fast_clock_region: LocalRegion, execute: Execute, login: Login
) -> None:
    batch = partial(fast_clock_region.boto_client("rds-data").batch_execute_statement, **login)
    execute("create table t (n int primary key)")
    insert = "insert into t values (:n)"

    def parameter_sets(*numbers: int) -> list[list[dict[str, Any]]]:
        return [[{"name": "n", "value": {"longValue": n}}] for n in numbers]

    def stored_numbers() -> list[int]:
        return [row[0]["longValue"] for row in execute("select n from t order by n")["records"]]

    assert (
        batch(sql=insert, parameterSets=parameter_sets(1, 2))["updateResults"]
        == [{"generatedFields": []}] * 2
    )
    assert "SQLState: 23505" in expect_aws_error(
        batch, "DatabaseErrorException", sql=insert, parameterSets=parameter_sets(3, 1, 4)
    )
    assert stored_numbers() == [1, 2]
    assert batch(sql="vacuum t", parameterSets=[[]])["updateResults"] == [{"generatedFields": []}]


def test_invalid_requests_return_aws_error_codes_and_messages(
    fast_clock_region: LocalRegion, cluster: str, login: Login
) -> None:
    data_api = fast_clock_region.boto_client("rds-data")
    arn, secret = login["resourceArn"], login["secretArn"]

    def error_message(code: str, sql: str = "select 1", **overrides: Any) -> str:
        return expect_aws_error(data_api.execute_statement, code, **{**login, "sql": sql, **overrides})

    assert "SQLState: 42P01" in error_message("DatabaseErrorException", "select * from nowhere")
    assert "SQLState: 3D000" in error_message("DatabaseErrorException", database="nowhere")
    assert "Multistatements aren't supported." in error_message("ValidationException", "select 1; select 2")
    assert "Cannot find parameter: id" in error_message("ValidationException", "select :id")
    assert "The schema parameter isn't supported" in error_message("ValidationException", schema="public")
    schema = {**login, "schema": "public"}
    expect_aws_error(data_api.begin_transaction, "ValidationException", **schema)
    expect_aws_error(data_api.batch_execute_statement, "ValidationException", **schema, sql="delete from t")
    large_result_sql = "select repeat('x', 1000) from generate_series(1, 2000000)"
    assert "exceeds the size limit" in error_message("UnsupportedResultException", large_result_sql)
    assert "64 KB" in error_message("UnsupportedResultException", "select repeat('x', 65536)")
    error_message("SecretsErrorException", secretArn=f"{secret}x")
    assert "Invalid cluster arn" in error_message("ValidationException", resourceArn=f"{cluster} of mine")
    # ARNs are case-sensitive. A wrong cluster is reported before a wrong secret.
    for other in (f"{arn}x", arn.replace(cluster, cluster.upper())):
        assert other in error_message(
            "HttpEndpointNotEnabledException", resourceArn=other, secretArn=f"{secret}x"
        )
    wrong = json.dumps({"username": MASTER_USERNAME, "password": "another-one-1"})
    other = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"wrong-{cluster}", SecretString=wrong
    )["ARN"]
    assert "SQLState: 28P01" in error_message("DatabaseErrorException", secretArn=other)


def test_http_endpoint_can_be_toggled_and_must_be_reenabled_after_rename(
    fast_clock_region: LocalRegion, cluster: str, execute: Execute, login: Login
) -> None:
    arn = login["resourceArn"]
    fast_clock_region.rds.disable_http_endpoint(ResourceArn=arn)
    assert not fast_clock_region.describe_cluster(cluster)["HttpEndpointEnabled"]
    expect_aws_error(lambda: execute("select 1"), "HttpEndpointNotEnabledException")
    assert fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)["HttpEndpointEnabled"]
    assert execute("select 1")["records"] == [[{"longValue": 1}]]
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
    with pytest.raises(ClientError, match="HttpEndpointNotEnabledException") as caught:
        execute("select 1")
    assert "old name" in read_advice(caught.value.response)
    fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)
    expect_aws_error(lambda: execute("select 1"), "HttpEndpointNotEnabledException")
    fast_clock_region.rds.disable_http_endpoint(ResourceArn=arn)
    fast_clock_region.rds.enable_http_endpoint(ResourceArn=arn)
    assert execute("select 1")["records"] == [[{"longValue": 1}]]


def test_idle_transaction_is_rolled_back_after_timeout(
    fast_clock_region: LocalRegion, execute: Execute, login: dict[str, str]
) -> None:
    data_api = fast_clock_region.boto_client("rds-data")
    transaction_id = data_api.begin_transaction(**login)["transactionId"]

    def is_gone() -> bool:
        count = "select count(*) from pg_stat_activity where application_name = 'rds-data-api' and xact_start < now()"
        return execute(count)["records"] == [[{"longValue": 0}]]

    eventually(is_gone, "the transaction is rolled back", 180 / FAST_CLOCK_SCALE + 30)
    expect_aws_error(
        data_api.commit_transaction, "TransactionNotFoundException", **login, transactionId=transaction_id
    )


def test_empty_result_with_iam_authentication_returns_metadata_without_hanging(
    fast_clock_region: LocalRegion,
) -> None:
    """With IAM authentication, the region's own process forwards the connection. The Data API must not block that
    forwarding while it waits for the server.
    """
    cluster = fast_clock_region.create_cluster(EnableHttpEndpoint=True, EnableIAMDatabaseAuthentication=True)
    text = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    arn = fast_clock_region.boto_client("secretsmanager").create_secret(
        Name=f"login-{cluster}", SecretString=text
    )["ARN"]
    response = fast_clock_region.boto_client("rds-data").execute_statement(
        resourceArn=fast_clock_region.describe_cluster(cluster)["DBClusterArn"],
        secretArn=arn,
        sql="select 1 as n, 'x' as word where false",
        includeResultMetadata=True,
    )
    assert response["records"] == []
    assert [item["name"] for item in response["columnMetadata"]] == ["n", "word"]
