"""SQL over HTTP on Aurora MySQL, as a master user whose password Secrets Manager keeps."""

from __future__ import annotations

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
from support import marks
from support.live.cluster import ClusterFactory
from support.live.region import MASTER_USERNAME, LocalRegion, expect_aws_error, start_local_region
from support.waiting import eventually

Ask = Callable[..., dict[str, Any]]
ERROR = "DatabaseErrorException"

pytestmark = marks.slow("aurora_lab/emulator/controlplane/data_api/")


@pytest.fixture(scope="module")
def region(mysql_cluster_factory: ClusterFactory) -> Iterator[LocalRegion]:  # noqa: ARG001 - it skips where there is no MySQL
    with start_local_region(scale=3.0) as found:
        named = {"DBClusterIdentifier": "shop", "Engine": "aurora-mysql"}
        found.rds.create_db_cluster(
            **named,
            MasterUsername=MASTER_USERNAME,
            ManageMasterUserPassword=True,
            DatabaseName="shop",
            EnableHttpEndpoint=True,
        )
        found.rds.create_db_instance(**named, DBInstanceIdentifier="shop-1", DBInstanceClass="db.r6g.large")
        found.wait_available("shop", 120)
        yield found


@pytest.fixture(scope="module")
def login(region: LocalRegion) -> dict[str, str]:
    shown = region.describe_cluster("shop")
    return {"resourceArn": shown["DBClusterArn"], "secretArn": shown["MasterUserSecret"]["SecretArn"]}


@pytest.fixture(scope="module")
def data(region: LocalRegion) -> Any:
    return region.boto_client("rds-data")


@pytest.fixture(scope="module")
def ask(data: Any, login: dict[str, str]) -> Ask:
    return lambda sql, **more: dict(data.execute_statement(**login, sql=sql, **more))


def named(**values: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"name": name, "value": value} for name, value in values.items()]


def rows(ask: Ask, sql: str, **more: Any) -> list[list[Any]]:
    return [[next(iter(field.values())) for field in record] for record in ask(sql, **more)["records"]]


def session(region: LocalRegion, login: dict[str, str], password: str = "") -> MySqlSession:
    secret = region.boto_client("secretsmanager").get_secret_value(SecretId=login["secretArn"])[
        "SecretString"
    ]
    endpoint = region.describe_cluster("shop")["Endpoint"]
    door, password = (
        endpoint_socket_addresses(region.home)[endpoint],
        password or json.loads(secret)["password"],
    )
    return MySqlSession(ConnectionParams(endpoint, *door, MASTER_USERNAME, password, "shop"), 0)


@pytest.mark.parametrize(
    ("sql", "text"),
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
def test_names_stand_for_parameters_where_sql_has_no_text(sql: str, text: str) -> None:
    assert MySqlStatement(sql).bind_parameters(named(a={"longValue": 1}))[0] == text


def test_values_of_all_kinds(ask: Ask) -> None:
    kinds: dict[str, tuple[str, dict[str, Any]]] = {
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
    columns = ", ".join(f"`{name}` {kind}" for name, (kind, _) in kinds.items())
    ask(f"create table thing (id bigint primary key auto_increment, {columns})")
    values = {name: value for name, (_, value) in kinds.items()}
    made = ask(f"insert into thing values (null, :{', :'.join(kinds)})", parameters=named(**values))
    assert (made["numberOfRecordsUpdated"], made["generatedFields"]) == (1, [{"longValue": 1}])
    found = ask("select * from thing", includeResultMetadata=True)
    assert found["records"] == [[{"longValue": 1}, *values.values()]]
    about = {each["label"]: each for each in found["columnMetadata"]}
    assert ", ".join(each["typeName"] for each in about.values()) == (
        "BIGINT, INT UNSIGNED, BIT, BIT, DOUBLE, DECIMAL, VARCHAR, BLOB, DATETIME, JSON, CHAR, TEXT"
    )
    assert (about["id"]["isAutoIncrement"], about["id"]["nullable"], about["id"]["tableName"]) == (
        True,
        0,
        "thing",
    )
    assert (about["price"]["precision"], about["price"]["scale"], about["line"]["precision"]) == (6, 2, 30)
    options = {"formatRecordsAs": "JSON", "resultSetOptions": {"decimalReturnType": "DOUBLE_OR_LONG"}}
    assert ask("select price p, yes from thing", **options)["formattedRecords"] == '[{"p":12.5,"yes":true}]'
    assert rows(ask, "select id from thing limit :most", parameters=named(most={"longValue": 0})) == []


@pytest.mark.parametrize(
    ("sql", "more", "code", "words"),
    [
        (
            "select * from none",
            {},
            ERROR,
            "Table 'shop.none' doesn't exist; Error code: 1146; SQLState: 42S02",
        ),
        ("select 1", {"database": "none"}, ERROR, "Unknown database 'none'; Error code: 1049"),
        ("select 1; select 2", {}, "ValidationException", "Multistatements aren't supported."),
        ("create procedure two() select 1; select 2", {}, ERROR, "Error code: 1064"),
        ("select :a", {}, "ValidationException", "Cannot find parameter: a"),
        (
            "select :a",
            {"parameters": [{"name": "a", "value": {"stringValue": "1 or 1"}, "typeHint": "DECIMAL"}]},
            ERROR,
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
def test_what_is_refused(ask: Ask, sql: str, more: dict[str, Any], code: str, words: str) -> None:
    assert words in expect_aws_error(ask, code, sql=sql, **more)


def test_a_procedure_is_made_and_called(ask: Ask) -> None:
    ask("create procedure twice(n int) begin select n * 2; select 0; end")
    assert rows(ask, "call twice(:n)", parameters=named(n={"longValue": 4})) == [[8]]


def test_a_batch_is_whole_or_not_at_all(data: Any, login: dict[str, str], ask: Ask) -> None:
    ask("create table batch (id int primary key auto_increment, n int unique)")
    batch = partial(data.batch_execute_statement, **login, sql="insert into batch (n) values (:n)")
    sets = [named(n={"longValue": n}) for n in (5, 6, 7, 5)]
    made = batch(parameterSets=sets[:2])["updateResults"]
    assert made == [{"generatedFields": [{"longValue": each}]} for each in (1, 2)]
    assert "Error code: 1062; SQLState: 23000" in expect_aws_error(batch, ERROR, parameterSets=sets[2:])
    assert rows(ask, "select n from batch") == [[5], [6]]


def test_transactions(data: Any, login: dict[str, str], ask: Ask) -> None:
    for end, kept in ((data.rollback_transaction, []), (data.commit_transaction, [[1]])):
        inside = {"transactionId": data.begin_transaction(**login)["transactionId"]}
        ask("create table if not exists ended (n int)", **inside, continueAfterTimeout=True)
        ask("insert into ended values (1)", **inside)
        assert (rows(ask, "table ended", **inside), rows(ask, "table ended")) == ([[1]], [])
        end(**login, **inside)
        assert rows(ask, "table ended") == kept


def test_the_rest_of_a_deadlocks_victim_is_not_committed(data: Any, login: dict[str, str], ask: Ask) -> None:
    ask("create table pair (id int primary key, n int) select 1 id, 0 n union select 2, 0")
    both = [data.begin_transaction(**login)["transactionId"] for _ in range(2)]
    for row, name in enumerate(both, 1):
        ask(f"update pair set n = n + 1 where id = {row}", transactionId=name)

    def cross(name: str, row: int) -> str:
        try:
            ask(f"update pair set n = n + 1 where id = {row}", transactionId=name)
        except ClientError:
            return expect_aws_error(
                data.commit_transaction, "TransactionNotFoundException", **login, transactionId=name
            )
        return str(data.commit_transaction(**login, transactionId=name)["transactionStatus"])

    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(cross, both, (2, 1))).count("Transaction Committed") == 1
    assert rows(ask, "select n from pair") == [[1], [1]]


def test_a_write_that_takes_too_long_is_ended(region: LocalRegion, login: dict[str, str], ask: Ask) -> None:
    ask("create table slow (n int primary key)")
    with closing(session(region, login)) as holder, closing(session(region, login)) as slow:
        holder.begin()
        holder.execute("insert into slow values (1)", ())
        slow.execute("set innodb_lock_wait_timeout = 3600", ())
        slow.timeout_seconds = 0.5
        with pytest.raises(AwsError, match="timed out"):
            slow.execute("insert into slow values (1)", ())
        running = "select id from information_schema.processlist where info like 'insert into slow%'"
        eventually(lambda: not rows(ask, running), "the statement has ended")
    assert rows(ask, "table slow") == []


def test_the_managed_password_is_rotated(region: LocalRegion, login: dict[str, str], ask: Ask) -> None:
    with closing(session(region, login)) as before:
        old = before.connection_params.password
    region.rds.modify_db_cluster(
        DBClusterIdentifier="shop", RotateMasterUserPassword=True, ApplyImmediately=True
    )
    eventually(
        lambda: region.describe_cluster("shop")["MasterUserSecret"]["SecretStatus"] == "active",
        "it is rotated",
    )
    region.wait_available("shop")
    assert rows(ask, "select current_user()") == [[f"{MASTER_USERNAME}@%"]]
    with pytest.raises(AwsError, match=r"Access denied .* Error code: 1045; SQLState: 28000"):
        session(region, login, password=old)
