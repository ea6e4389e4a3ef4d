"""Tests the drill on Aurora MySQL: the binlog recorder, and the mistakes that are reported."""

import io
import os
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from aurora_lab.cli.drill import CLUSTER_PARAMETERS
from aurora_lab.testing.cluster import MYSQL, MySqlCluster, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import lost_writes
from aurora_lab.testing.drill.binlog import BinlogRecorder, parse_column_value
from aurora_lab.testing.drill.findings import example_lines, summarize
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import Limits
from aurora_lab.testing.drill.program import ConfirmedWrite, ProgramUnderTest
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.name_resolution import resolvable_endpoints
from support.live.mysql_cluster import require_mysql_runtime

CREATE_ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, item text)"
INSERT_ORDERS = "INSERT INTO orders (id, item) VALUES (11, 'it''s\\n###   @1=14'), (12, NULL), (13, 'é')"
PROGRAM_TEMPLATE = """
import os, threading, time, pymysql

def connect(host="DB_HOST"):
    login = {"user": os.environ["DB_USER"], "password": os.environ["DB_PASSWORD"], "database": os.environ["DB_NAME"]}
    limits = {"connect_timeout": 2, "read_timeout": 3, "write_timeout": 3}
    return pymysql.connect(host=os.environ[host], port=int(os.environ["DB_PORT"]), **login, **limits)

def store(session, number):
    session.cursor().execute("insert ignore into orders (id, customer) values (%s, %s)", (number, number))
    session.commit()
    print("confirmed orders", number)

def keeps(error):
    return False

{changes}

session = connect()
session.cursor().execute("create table if not exists orders (id bigint auto_increment primary key, customer bigint)")
number = int(time.time()) * 1000
while True:
    try:
        session = session or connect()
        store(session, number)
        number += 1
    except pymysql.Error as error:
        print(repr(error))
        session = session if keeps(error) else None
        number += globals().get("GIVES_UP", 0)
    time.sleep(0.02)
"""
NO_KEY = """
def store(session, number):
    session.cursor().execute("insert into orders (customer) values (%s)", (number,))
    session.commit()
"""
CONFIRMS_EARLY = """
GIVES_UP = 1
def store(session, number):
    session.cursor().execute("insert into orders (id, customer) values (%s, %s)", (number, number))
    print("confirmed orders", number)
    time.sleep(0.1)
    session.commit()
"""
KEEPS_READER = "def keeps(error): return error.args[0] in (1290, 1836)"
STOPS_READING = """
def serve():
    time.sleep(0.3)
    reader = connect("DB_READER_HOST")
    reader.autocommit(True)
    while True:
        try:
            reader.cursor().execute("select count(*) from orders")
        except pymysql.Error:
            pass
        time.sleep(0.05)
threading.Thread(target=serve, daemon=True).start()
"""

needs_server = pytest.mark.slow


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[Any]:
    require_mysql_runtime()
    with temporary_cluster(
        "drill", 1, engine=MYSQL, database="app", parameters=CLUSTER_PARAMETERS[MYSQL]
    ) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster: MySqlCluster) -> MySqlCluster:
    """The cluster, with a fresh database."""
    shared_cluster.wait_until_healthy()
    for statement in ("DROP DATABASE app", "CREATE DATABASE app"):
        shared_cluster.execute_as_admin(shared_cluster.writer_and_readers()[0], statement)
    return shared_cluster


@pytest.mark.parametrize(
    ("printed", "value"),
    [
        ("12", 12),
        ("-1 (255)", -1),
        ("2.50", 2.5),
        ("NULL", None),
        (r"'it\x27s\x0a12'", "it's\n12"),
        ("'7'", "7"),
    ],
)
def test_parse_column_value_decodes_mysqlbinlog_output(printed: str, value: object) -> None:
    assert parse_column_value(printed) == value


@needs_server
@pytest.mark.parametrize(
    "later_statements",
    [
        [],
        ["DELETE FROM orders"],
        ["TRUNCATE orders"],
        ["UPDATE orders SET id = id + 100"],
        ["ALTER TABLE orders ADD cups int FIRST", "TRUNCATE orders"],
        ["ALTER TABLE orders MODIFY item text FIRST", "TRUNCATE orders"],
        ["FLUSH BINARY LOGS", "DROP TABLE orders", CREATE_ORDERS],
    ],
    ids=lambda statements: statements[0] if statements else "nothing",
)
def test_only_rolled_back_row_is_lost_despite_later_table_changes(
    cluster: MySqlCluster, later_statements: list[str]
) -> None:
    recorder = BinlogRecorder(cluster)
    recorder.start()
    with closing(cluster.connect()) as program, program.cursor() as cursor:
        for statement in (
            CREATE_ORDERS,
            INSERT_ORDERS,
            "BEGIN",
            "INSERT INTO orders (id) VALUES (14)",
            "ROLLBACK",
            *later_statements,
        ):
            cursor.execute(statement)
    confirmed = [ConfirmedWrite(time.time(), "orders", key) for key in ("11", "12", "13", "14")]
    assert lost_writes.LostWriteDetector(recorder).find_lost_rows(confirmed) == (["orders 14"], [])


@needs_server
@pytest.mark.parametrize(
    ("changes", "incident", "mistakes"),
    [
        *(
            pytest.param("", name, [], id=name)
            for name in ("failover", "crash", "cut", "old-names", "vanish", "az")
        ),
        pytest.param(NO_KEY, "crash", ["stores twice"], id="no key"),
        pytest.param(CONFIRMS_EARLY, "cut", ["confirms too early"], id="confirms before commit"),
        pytest.param(KEEPS_READER, "old-names", ["writes to a reader"], id="keeps connection to a reader"),
        pytest.param(STOPS_READING, "reader", ["stopped reading"], id="reading thread never reconnects"),
    ],
)
def test_mysql_drill_reports_expected_mistakes_for_each_program(
    cluster: MySqlCluster, changes: str, incident: str, mistakes: list[str]
) -> None:
    variables, output = build_program_environment(cluster, os.environ), io.StringIO()
    with resolvable_endpoints(cluster.endpoint_addresses(), variables) as strategy:
        program = ProgramUnderTest(
            [sys.executable, "-c", PROGRAM_TEMPLATE.replace("{changes}", changes)],
            variables,
            strategy,
            output,
        )
        drill = Drill(
            cluster, program, DrillOptions(Limits(), 1, repeats=5 if mistakes else 1, check_reads=True)
        )
        (outcome,) = drill.run([each for each in INCIDENTS if each.name == incident])
    assert (outcome.skipped, outcome.mistakes) == ("", mistakes), (
        summarize(outcome) + output.getvalue()[-1000:]
    )
    assert "pg_" not in " ".join([summarize(outcome), *example_lines(outcome)])
