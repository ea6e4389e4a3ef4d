"""The libraries that MySQL servers load, which rewrite statements to emulate Aurora's variables and tables."""

import pymysql
import pytest

from aurora_lab.emulator.runtime.mysql.build import TARGETS, source_digest
from aurora_lab.emulator.runtime.mysql.libraries import COMPILED_FOLDER
from support.live.mysql_cluster import MySqlCluster

pytestmark = pytest.mark.extended

WRITER_ROWS = [("one",)]


@pytest.mark.parametrize("system", TARGETS)
def test_compiled_library_matches_current_source(system: str) -> None:
    assert source_digest("aurora").encode() in (COMPILED_FOLDER / f"aurora-{system}.so").read_bytes()


@pytest.mark.parametrize(
    ("statement", "rows"),
    [
        ("SELECT @@aurora_server_id", [("two",)]),
        ("SELECT AURORA_VERSION(), @@aurora_version", [("8.4.7", "8.4.7")]),
        ("SHOW VARIABLES LIKE 'aurora_version'", [("aurora_version", "8.4.7")]),
        ("SELECT @@innodb_read_only, @@GLOBAL.innodb_read_only", [(1, 1)]),
        ("SHOW GLOBAL VARIABLES LIKE 'innodb_read_only'", [("innodb_read_only", "ON")]),
        (
            "SELECT SERVER_ID FROM information_schema.replica_host_status WHERE SESSION_ID = 'MASTER_SESSION_ID'",
            WRITER_ROWS,
        ),
        (
            "select s.server_id from `information_schema`.`REPLICA_HOST_STATUS` s "
            "where time_to_sec(timediff(now(), s.last_update_timestamp)) <= 300 order by 1",
            [("one",), ("two",)],
        ),
        (
            "SELECT COUNT(*) FROM information_schema.replica_host_status a "
            "JOIN information_schema.replica_host_status AS b USING (SERVER_ID)",
            [(2,)],
        ),
        # Strings and comments aren't rewritten.
        (
            "SELECT 'information_schema.replica_host_status', \"it''s aurora_version()\" -- aurora_version()\n",
            [("information_schema.replica_host_status", "it''s aurora_version()")],
        ),
        ("SELECT 'a\\'@@innodb_read_only' /* @@innodb_read_only */", [("a'@@innodb_read_only",)]),
        ("SELECT COUNT(*) > 50 FROM information_schema.tables", [(1,)]),
    ],
)
def test_reader_returns_aurora_variables_and_replica_host_status(
    shared_mysql_cluster: MySqlCluster, statement: str, rows: list[tuple[object, ...]]
) -> None:
    assert shared_mysql_cluster.query(shared_mysql_cluster.two, statement) == rows


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT IF(@@global.`innodb_read_only`, 'ON', 'OFF')",
        "SHOW VARIABLES WHERE variable_name = 'innodb_read_only'",
        "SHOW SESSION VARIABLES WHERE variable_name IN ('innodb_read_only', 'nothing')",
        "SHOW GLOBAL VARIABLES LIKE 'innodb_read%only'",
        r"/* a driver */ SHOW VARIABLES LIKE 'innodb\_read\_only'",
        "SELECT variable_value FROM performance_schema.global_variables WHERE variable_name = 'innodb_read_only'",
        "SELECT variable_value FROM performance_schema.session_variables WHERE variable_name = 'innodb_read_only'",
        pytest.param(f"SELECT IF(@@innodb_read_only, 'ON', 'OFF') /* {'x' * 20_000} */", id="long statement"),
    ],
)
def test_innodb_read_only_is_on_only_for_reader_in_every_query_form(
    shared_mysql_cluster: MySqlCluster, statement: str
) -> None:
    values = [
        row[-1]
        for instance in (shared_mysql_cluster.one, shared_mysql_cluster.two)
        for row in shared_mysql_cluster.query(instance, statement)
    ]
    assert values == ["OFF", "ON"]


def test_show_variables_lists_aurora_variables(shared_mysql_cluster: MySqlCluster) -> None:
    variables = dict(shared_mysql_cluster.query(shared_mysql_cluster.two, "SHOW VARIABLES"))
    names = ("innodb_read_only", "aurora_server_id", "aurora_version", "aurora_read_replica_read_committed")
    assert [variables[name] for name in names] == ["ON", "two", "8.4.7", "OFF"]


def test_rewritten_expression_keeps_its_column_name(shared_mysql_cluster: MySqlCluster) -> None:
    with (
        shared_mysql_cluster.connect(shared_mysql_cluster.one) as connection,
        connection.cursor(pymysql.cursors.DictCursor) as cursor,
    ):
        cursor.execute("SELECT @@innodb_read_only, AURORA_VERSION()")
        assert cursor.fetchone() == {"@@innodb_read_only": 0, "AURORA_VERSION()": "8.4.7"}


@pytest.mark.parametrize("sql_notes", ["ON", "OFF"])
def test_rewrite_adds_no_note_and_hides_no_other_condition(shared_mysql_cluster, sql_notes):
    with shared_mysql_cluster.connect(shared_mysql_cluster.one) as connection, connection.cursor() as cursor:
        cursor.execute(f"SET sql_notes = {sql_notes}")
        for _ in range(2):
            cursor.execute("SELECT aurora_version()")
            assert cursor.warning_count == 0
            cursor.execute("SELECT aurora_version(), 1 + 'x'")
            assert [code for _, code, _ in connection.show_warnings()] == [1292]
            with pytest.raises(pymysql.ProgrammingError):
                cursor.execute("SELECT aurora_version() FROM")


def test_string_literals_in_long_statement_are_not_rewritten(shared_mysql_cluster: MySqlCluster) -> None:
    text = "aurora_version() " * 2000
    assert shared_mysql_cluster.query(shared_mysql_cluster.one, f"SELECT LENGTH('{text}')") == [(len(text),)]


def test_aurora_names_in_long_statement_are_rewritten(shared_mysql_cluster: MySqlCluster) -> None:
    statement = (
        f"SELECT aurora_version(), COUNT(*) FROM information_schema.replica_host_status /* {'x' * 20_000} */"
    )
    assert shared_mysql_cluster.query(shared_mysql_cluster.two, statement) == [("8.4.7", 2)]
