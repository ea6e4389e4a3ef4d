"""The Data API on Aurora MySQL, as a master user whose password is in Secrets Manager."""

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.mysql import MySqlSession, MySqlStatement
from aurora_lab.emulator.controlplane.data_api.session import ConnectionParams
from support.live.cluster import ClusterFactory
from support.live.region import MASTER_USERNAME, LocalRegion, expect_aws_error, start_local_region
from support.waiting import eventually

Execute = Callable[..., dict[str, Any]]
DATABASE_ERROR = "DatabaseErrorException"

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def region(mysql_cluster_factory: ClusterFactory) -> Iterator[LocalRegion]:  # noqa: ARG001 - it skips where there is no MySQL
    with start_local_region(scale=3.0) as local_region:
        cluster_params = {"DBClusterIdentifier": "shop", "Engine": "aurora-mysql"}
        local_region.rds.create_db_cluster(
            **cluster_params,
            MasterUsername=MASTER_USERNAME,
            ManageMasterUserPassword=True,
            DatabaseName="shop",
            EnableHttpEndpoint=True,
        )
        local_region.rds.create_db_instance(
            **cluster_params, DBInstanceIdentifier="shop-1", DBInstanceClass="db.r6g.large"
        )
        local_region.wait_available("shop", 120)
        yield local_region


@pytest.fixture(scope="module")
def login(region: LocalRegion) -> dict[str, str]:
    cluster = region.describe_cluster("shop")
    return {"resourceArn": cluster["DBClusterArn"], "secretArn": cluster["MasterUserSecret"]["SecretArn"]}


@pytest.fixture(scope="module")
def data_api(region: LocalRegion) -> Any:
    return region.boto_client("rds-data")


@pytest.fixture(scope="module")
def execute(data_api: Any, login: dict[str, str]) -> Execute:
    return lambda sql, **options: dict(data_api.execute_statement(**login, sql=sql, **options))


def sql_parameters(**values: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"name": name, "value": value} for name, value in values.items()]


def query_rows(execute: Execute, sql: str, **options: Any) -> list[list[Any]]:
    return [[next(iter(field.values())) for field in record] for record in execute(sql, **options)["records"]]


def open_session(region: LocalRegion, login: dict[str, str], password: str = "") -> MySqlSession:
    secret = region.boto_client("secretsmanager").get_secret_value(SecretId=login["secretArn"])[
        "SecretString"
    ]
    endpoint = region.describe_cluster("shop")["Endpoint"]
    address, password = (
        endpoint_socket_addresses(region.home)[endpoint],
        password or json.loads(secret)["password"],
    )
    return MySqlSession(ConnectionParams(endpoint, *address, MASTER_USERNAME, password, "shop"), 0)


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        (
            "select :a, :a, '\\':a', \":a\", `:a`, 5 % 2 # :a;",
            "select  %s,  %s, '\\':a', \":a\", `:a`, 5 %% 2 # :a;",
        ),
        ("select @x := 1--:a /* :b */ -- :b", "select @x := 1-- %s /* :b */ -- :b"),
        ("/*!40101 SET NAMES utf8mb4 */;", "/*!40101 SET NAMES utf8mb4 */;"),
        ("create procedure p() l:begin leave l; end", "create procedure p() l:begin leave l; end"),
    ],
)
def test_named_parameters_are_bound_except_in_strings_and_comments(sql: str, expected: str) -> None:
    assert MySqlStatement(sql).bind_parameters(sql_parameters(a={"longValue": 1}))[0] == expected


def test_values_of_each_column_type_round_trip_with_metadata(execute: Execute) -> None:
    types: dict[str, tuple[str, dict[str, Any]]] = {
        "n": ("int unsigned", {"longValue": 7}),
        "yes": ("boolean", {"booleanValue": True}),
        "no": ("bit", {"booleanValue": False}),
        "share": ("double", {"doubleValue": 0.1}),
        "price": ("decimal(6,2)", {"stringValue": "12.50"}),
        "line": ("varchar(30)", {"stringValue": "é'🍕\\ %s :n"}),
        "raw": ("blob", {"blobValue": b"\0\xff'"}),
        "at": ("datetime(3)", {"stringValue": "2026-01-02 03:04:05.678"}),
        "doc": ("json", {"stringValue": '{"a": "é"}'}),
        "size": ("enum('s','m')", {"stringValue": "m"}),
        "none": ("text", {"isNull": True}),
    }
    columns = ", ".join(f"`{name}` {kind}" for name, (kind, _) in types.items())
    execute(f"create table thing (id bigint primary key auto_increment, {columns})")
    values = {name: value for name, (_, value) in types.items()}
    inserted = execute(
        f"insert into thing values (null, :{', :'.join(types)})", parameters=sql_parameters(**values)
    )
    assert (inserted["numberOfRecordsUpdated"], inserted["generatedFields"]) == (1, [{"longValue": 1}])
    selected = execute("select * from thing", includeResultMetadata=True)
    assert selected["records"] == [[{"longValue": 1}, *values.values()]]
    metadata = {each["label"]: each for each in selected["columnMetadata"]}
    assert ", ".join(each["typeName"] for each in metadata.values()) == (
        "BIGINT, INT UNSIGNED, BIT, BIT, DOUBLE, DECIMAL, VARCHAR, BLOB, DATETIME, JSON, CHAR, TEXT"
    )
    assert (metadata["id"]["isAutoIncrement"], metadata["id"]["nullable"], metadata["id"]["tableName"]) == (
        True,
        0,
        "thing",
    )
    assert (metadata["price"]["precision"], metadata["price"]["scale"], metadata["line"]["precision"]) == (
        6,
        2,
        30,
    )
    options = {"formatRecordsAs": "JSON", "resultSetOptions": {"decimalReturnType": "DOUBLE_OR_LONG"}}
    assert (
        execute("select price p, yes from thing", **options)["formattedRecords"] == '[{"p":12.5,"yes":true}]'
    )
    assert (
        query_rows(
            execute, "select id from thing limit :most", parameters=sql_parameters(most={"longValue": 0})
        )
        == []
    )


@pytest.mark.parametrize(
    ("sql", "options", "code", "message"),
    [
        (
            "select * from none",
            {},
            DATABASE_ERROR,
            "Table 'shop.none' doesn't exist; Error code: 1146; SQLState: 42S02",
        ),
        ("select 1", {"database": "none"}, DATABASE_ERROR, "Unknown database 'none'; Error code: 1049"),
        ("select 1; select 2", {}, "ValidationException", "Multistatements aren't supported."),
        ("create procedure two() select 1; select 2", {}, DATABASE_ERROR, "Error code: 1064"),
        ("select :a", {}, "ValidationException", "Cannot find parameter: a"),
        (
            "select :a",
            {"parameters": [{"name": "a", "value": {"stringValue": "1 or 1"}, "typeHint": "DECIMAL"}]},
            DATABASE_ERROR,
            "Cannot parse DECIMAL",
        ),
        ("select point(1, 2)", {}, "UnsupportedResultException", "unsupported data type GEOMETRY"),
        ("select ~0", {}, "UnsupportedResultException", "longReturnType STRING"),
        ("select repeat('x', 70000)", {}, "UnsupportedResultException", "64 KB"),
        (
            "select * from mysql.user a, information_schema.columns b",
            {},
            "UnsupportedResultException",
            "1 MB",
        ),
    ],
)
def test_invalid_statement_or_unsupported_result_returns_aws_error(
    execute: Execute, sql: str, options: dict[str, Any], code: str, message: str
) -> None:
    assert message in expect_aws_error(execute, code, sql=sql, **options)


def test_procedure_call_returns_first_result_set(execute: Execute) -> None:
    execute("create procedure twice(n int) begin select n * 2; select 0; end")
    assert query_rows(execute, "call twice(:n)", parameters=sql_parameters(n={"longValue": 4})) == [[8]]


def test_batch_execute_statement_is_atomic(data_api: Any, login: dict[str, str], execute: Execute) -> None:
    execute("create table batch (id int primary key auto_increment, n int unique)")
    batch = partial(data_api.batch_execute_statement, **login, sql="insert into batch (n) values (:n)")
    parameter_sets = [sql_parameters(n={"longValue": n}) for n in (5, 6, 7, 5)]
    results = batch(parameterSets=parameter_sets[:2])["updateResults"]
    assert results == [{"generatedFields": [{"longValue": each}]} for each in (1, 2)]
    assert "Error code: 1062; SQLState: 23000" in expect_aws_error(
        batch, DATABASE_ERROR, parameterSets=parameter_sets[2:]
    )
    assert query_rows(execute, "select n from batch") == [[5], [6]]


def test_transaction_is_isolated_until_commit_and_undone_by_rollback(
    data_api: Any, login: dict[str, str], execute: Execute
) -> None:
    for end, expected in ((data_api.rollback_transaction, []), (data_api.commit_transaction, [[1]])):
        transaction = {"transactionId": data_api.begin_transaction(**login)["transactionId"]}
        execute("create table if not exists ended (n int)", **transaction, continueAfterTimeout=True)
        execute("insert into ended values (1)", **transaction)
        assert (query_rows(execute, "table ended", **transaction), query_rows(execute, "table ended")) == (
            [[1]],
            [],
        )
        end(**login, **transaction)
        assert query_rows(execute, "table ended") == expected


def test_deadlock_victim_transaction_cannot_be_committed(
    data_api: Any, login: dict[str, str], execute: Execute
) -> None:
    execute("create table pair (id int primary key, n int) select 1 id, 0 n union select 2, 0")
    transaction_ids = [data_api.begin_transaction(**login)["transactionId"] for _ in range(2)]
    for row, name in enumerate(transaction_ids, 1):
        execute(f"update pair set n = n + 1 where id = {row}", transactionId=name)

    def update_and_commit(name: str, row: int) -> str:
        try:
            execute(f"update pair set n = n + 1 where id = {row}", transactionId=name)
        except ClientError:
            return expect_aws_error(
                data_api.commit_transaction, "TransactionNotFoundException", **login, transactionId=name
            )
        return str(data_api.commit_transaction(**login, transactionId=name)["transactionStatus"])

    with ThreadPoolExecutor(2) as threads:
        assert (
            list(threads.map(update_and_commit, transaction_ids, (2, 1))).count("Transaction Committed") == 1
        )
    assert query_rows(execute, "select n from pair") == [[1], [1]]


def test_timed_out_write_is_killed_and_not_committed(
    region: LocalRegion, login: dict[str, str], execute: Execute
) -> None:
    execute("create table slow (n int primary key)")
    with closing(open_session(region, login)) as holder, closing(open_session(region, login)) as slow:
        holder.begin()
        holder.execute("insert into slow values (1)", ())
        slow.execute("set innodb_lock_wait_timeout = 3600", ())
        slow.timeout_seconds = 0.5
        with pytest.raises(AwsError, match="timed out"):
            slow.execute("insert into slow values (1)", ())
        running_sql = "select id from information_schema.processlist where info like 'insert into slow%'"
        eventually(lambda: not query_rows(execute, running_sql), "the statement has ended")
    assert query_rows(execute, "table slow") == []


def test_rotated_master_password_works_and_old_one_is_denied(
    region: LocalRegion, login: dict[str, str], execute: Execute
) -> None:
    with closing(open_session(region, login)) as first_session:
        old_password = first_session.connection_params.password
    region.rds.modify_db_cluster(
        DBClusterIdentifier="shop", RotateMasterUserPassword=True, ApplyImmediately=True
    )
    eventually(
        lambda: region.describe_cluster("shop")["MasterUserSecret"]["SecretStatus"] == "active",
        "the secret is rotated",
    )
    region.wait_available("shop")
    assert query_rows(execute, "select current_user()") == [[f"{MASTER_USERNAME}@%"]]
    with pytest.raises(AwsError, match=r"Access denied .* Error code: 1045; SQLState: 28000"):
        open_session(region, login, password=old_password)
