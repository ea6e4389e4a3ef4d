"""Compares a new Aurora MySQL cluster's settings and privileges with AWS's user guide (`aws_guide.toml`)."""

import csv
import re
import time
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, MYSQL_VERSIONS, major_version
from aurora_lab.testing.drill.recorder import RECORDER_USER
from support import ROOT
from support.live.mysql_cluster import MASTER, MySqlCluster, make_mysql_cluster_factory
from support.waiting import eventually

GUIDE = tomllib.loads(Path(__file__).with_name("aws_guide.toml").read_text(encoding="utf-8"))
DIFFERENCES_PAGE = ROOT / "docs/reference/differences/aurora-mysql.md"
VERSION_3 = next(iter(MYSQL_VERSIONS))
pytestmark = [
    pytest.mark.extended,
    pytest.mark.parametrize(
        "default_cluster",
        [DEFAULT_VERSION, pytest.param(VERSION_3, marks=pytest.mark.slow)],
        indirect=True,
        scope="module",
    ),
]


@pytest.fixture(scope="module")
def default_cluster(request: pytest.FixtureRequest) -> Iterator[MySqlCluster]:
    """A cluster of the requested version, with a reader and default parameters."""
    if request.param == DEFAULT_VERSION:
        yield request.getfixturevalue("shared_mysql_cluster")
        return
    with make_mysql_cluster_factory(request.param) as factory, factory.cluster() as cluster:
        yield cluster.start(readers=1)


def cluster_major_version(cluster: MySqlCluster) -> str:
    assert isinstance(cluster.template, MySqlTemplate)
    return major_version(cluster.template.version)


def guide_entries(cluster: MySqlCluster, section: str) -> set[str]:
    return {*GUIDE[section]["both"], *GUIDE[section][cluster_major_version(cluster)]}


def run(cluster: MySqlCluster, *statements: str) -> list[tuple[Any, ...]]:
    """Run the statements in one session on the writer, and return the rows of the last."""
    with cluster.connect(cluster.one) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


def error_code(cluster: MySqlCluster, *statements: str) -> int:
    with pytest.raises(pymysql.MySQLError) as error:
        run(cluster, *statements)
    return int(error.value.args[0])


def test_rds_superuser_role_grants_match_aws_guide(default_cluster: MySqlCluster) -> None:
    granted: set[str] = set()
    for (line,) in run(default_cluster, "SHOW GRANTS FOR rds_superuser_role"):
        match = re.fullmatch(r"GRANT (.+) ON \*\.\* TO `rds_superuser_role`@`%` WITH GRANT OPTION", line)
        assert match, line
        granted |= set(re.split(", ?", match[1]))
    assert granted == guide_entries(default_cluster, "grants")
    assert run(default_cluster, "SELECT CURRENT_ROLE()") == [("`rds_superuser_role`@`%`",)]


def test_global_variables_match_aws_guide(default_cluster: MySqlCluster) -> None:
    expected = GUIDE["variables"][cluster_major_version(default_cluster)]
    for instance in (default_cluster.one, default_cluster.two):
        variables = dict(default_cluster.query(instance, "SHOW GLOBAL VARIABLES"))
        assert {name: variables[name] for name in expected} == expected


def test_stored_procedures_match_aws_guide_and_docs_list_missing_ones(
    default_cluster: MySqlCluster,
) -> None:
    procedures = {row[1] for row in run(default_cluster, "SHOW PROCEDURE STATUS WHERE db = 'mysql'")}
    assert procedures == set(GUIDE["procedures"]["here"])
    page = " ".join(DIFFERENCES_PAGE.read_text(encoding="utf-8").split())
    for name in GUIDE["procedures"]["missing"]:
        assert name in page


def test_master_user_auth_plugin_and_tls_requirement_match_aws_guide(default_cluster: MySqlCluster) -> None:
    expected = [(GUIDE["master_plugin"][cluster_major_version(default_cluster)],)]
    plugin_sql = f"SELECT plugin FROM mysql.user WHERE user = '{MASTER.username}'"
    assert run(default_cluster, plugin_sql) == expected
    run(default_cluster, f"ALTER USER {MASTER.username} IDENTIFIED WITH sha256_password BY 'another'")
    default_cluster.plane.set_password(default_cluster.one.resource_id, MASTER.username, MASTER.password)
    run(default_cluster, f"REVOKE rds_superuser_role FROM {MASTER.username}")  # A new password restores it.
    default_cluster.plane.set_password(default_cluster.one.resource_id, MASTER.username, MASTER.password)
    assert run(default_cluster, plugin_sql) == expected
    # Returns once the reader has the new password.
    default_cluster.plane.start_reader(default_cluster.two, default_cluster.one)
    if GUIDE["variables"][cluster_major_version(default_cluster)]["require_secure_transport"] == "ON":
        with pytest.raises(pymysql.MySQLError, match="3159"):
            default_cluster.connect(default_cluster.one, ssl_disabled=True)
    else:
        default_cluster.connect(default_cluster.one, ssl_disabled=True).close()


def test_replica_host_status_has_aws_columns_and_resolves_like_a_table(default_cluster: MySqlCluster) -> None:
    name = "information_schema.replica_host_status"
    for statement in (f"DESCRIBE {name}", f"SHOW COLUMNS FROM {name}"):
        for instance in (default_cluster.one, default_cluster.two):
            columns = {row[0]: row[1].partition("(")[0] for row in default_cluster.query(instance, statement)}
            assert columns == GUIDE["replica_host_status"]
    assert ("REPLICA_HOST_STATUS",) in run(default_cluster, "SHOW TABLES FROM information_schema")
    unqualified_sql = "SELECT server_id FROM replica_host_status ORDER BY 1"
    create_temporary_sql = "CREATE TEMPORARY TABLE replica_host_status SELECT 'own' AS server_id"
    assert run(default_cluster, create_temporary_sql, unqualified_sql) == [("own",)]
    if cluster_major_version(default_cluster) == "8.4":
        assert run(default_cluster, "USE information_schema", unqualified_sql) == [("one",), ("two",)]
    else:
        assert error_code(default_cluster, "USE information_schema", unqualified_sql) == 1235


def test_default_sql_mode_is_not_strict_and_truncates_long_values(default_cluster: MySqlCluster) -> None:
    """FACTS 12.21."""
    run(default_cluster, "CREATE TABLE people (id int PRIMARY KEY, name varchar(5), team int)")
    assert run(
        default_cluster, "INSERT INTO people VALUES (1, 'Alexandra', 1)", "SELECT name FROM people"
    ) == [("Alexa",)]
    assert (
        error_code(default_cluster, "ALTER TABLE people MODIFY team int NOT NULL, ALGORITHM = INPLACE")
        == 1846
    )


def test_write_on_reader_fails_with_read_only_error_1290(default_cluster: MySqlCluster) -> None:
    with pytest.raises(pymysql.MySQLError) as error:
        default_cluster.query(default_cluster.two, "INSERT INTO acknowledged VALUES (1)")
    message = "The MySQL server is running with the --read-only option so it cannot execute this statement"
    assert error.value.args == (1290, message)


def test_read_committed_transaction_on_reader_sees_later_commits(default_cluster: MySqlCluster) -> None:
    with default_cluster.connect(default_cluster.two) as connection, connection.cursor() as cursor:
        cursor.execute("SET SESSION aurora_read_replica_read_committed = ON")
        cursor.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        cursor.execute("BEGIN")
        before = cursor.execute("SELECT * FROM acknowledged")
        run(default_cluster, "INSERT INTO acknowledged VALUES (1)")
        eventually(
            lambda: cursor.execute("SELECT * FROM acknowledged") > before, "the transaction sees the row"
        )
    assert default_cluster.query(default_cluster.two, "SELECT @@aurora_read_replica_read_committed") == [(0,)]


def statements_with_definer(definer: str) -> list[str]:
    return [
        f"CREATE ALGORITHM=UNDEFINED DEFINER={definer} SQL SECURITY DEFINER VIEW brought AS SELECT 1",
        f"/*!50003 CREATE*/ /*!50017 DEFINER={definer}*/ /*!50003 TRIGGER brought BEFORE DELETE ON acknowledged "
        "FOR EACH ROW SET @a = 1 */",
        f"CREATE DEFINER={definer} PROCEDURE brought() CALL mysql.rds_kill(1)",
        f"CREATE DEFINER={definer} FUNCTION brought() RETURNS int RETURN 1",
        f"CREATE DEFINER={definer} EVENT brought ON SCHEDULE EVERY 1 YEAR DISABLE DO SET @a = 1",
    ]


def test_definer_may_be_any_user_except_system_accounts(default_cluster: MySqlCluster) -> None:
    for account in ("rdsadmin@'127.0.0.1'", "rdsrepladmin@'127.0.0.1'", "'mysql.session'@localhost"):
        for statement in (*statements_with_definer(account), f"GRANT {account} TO {MASTER.username}"):
            assert error_code(default_cluster, statement) == 1227, statement
    run(default_cluster, *statements_with_definer("`app`@`%`"), "DROP TRIGGER brought")
    assert run(
        default_cluster, "SELECT definer FROM information_schema.views WHERE table_name = 'brought'"
    ) == [("app@%",)]


def test_master_user_cannot_alter_rdsadmin_or_access_server_files(default_cluster: MySqlCluster) -> None:
    file = default_cluster.folder / "taken"
    for statement in (
        "ALTER USER rdsadmin@'127.0.0.1' IDENTIFIED BY 'mine'",
        "SET PASSWORD FOR rdsadmin@'127.0.0.1' = 'mine'",
        f"GRANT FILE ON *.* TO {MASTER.username}",
        f"SELECT 1 INTO OUTFILE '{file}'",
        f"SET GLOBAL general_log_file = '{file}'",
        "UNINSTALL PLUGIN aurora",
    ):
        assert error_code(default_cluster, statement) in (1045, 1227, 1396, 1702), statement
    assert not file.exists()
    load_file_sql = f"SELECT LOAD_FILE('{default_cluster.plane.layout.key}')"
    assert (
        run(default_cluster, load_file_sql)
        == default_cluster.plane.query_mysql(default_cluster.one.resource_id, load_file_sql, ())
        == [(None,)]
    )
    assert default_cluster.query(
        default_cluster.two, "SELECT user_password FROM mysql.slave_master_info"
    ) == [("",)]


def test_unsupported_invalid_or_unprivileged_fault_injection_is_rejected(
    default_cluster: MySqlCluster,
) -> None:
    assert error_code(default_cluster, "SHOW VOLUME STATUS") == 1235
    assert (
        error_code(default_cluster, "ALTER SYSTEM SIMULATE 100 PERCENT DISK FAILURE FOR INTERVAL 1 MINUTE")
        == 1235
    )
    assert error_code(default_cluster, "ALTER SYSTEM CRASH everything") == 1064
    run(default_cluster, "CREATE USER guest IDENTIFIED BY 'of-the-guest-7'")
    with pytest.raises(pymysql.MySQLError, match="privileges of the master user"):
        default_cluster.query(
            default_cluster.one, "ALTER SYSTEM CRASH", user="guest", password="of-the-guest-7", database=None
        )
    run(default_cluster, "DROP USER guest")


def test_master_user_cannot_modify_mysql_schema(default_cluster: MySqlCluster) -> None:
    run(
        default_cluster,
        "CREATE VIEW accounts AS SELECT * FROM mysql.user",
        "CREATE PROCEDURE clear_up() DROP TABLE mysql.db",
    )
    for statement in (
        "INSERT INTO mysql.user (user, host) SELECT 'a', user FROM mysql.user",
        "UPDATE accounts SET File_priv = 'Y'",
        "DELETE FROM mysql.db WHERE user IN (SELECT user FROM mysql.user)",
        "TRUNCATE mysql.rds_configuration",
        "CREATE TABLE IF NOT EXISTS `mysql` . foo (i int)",
        "CREATE DEFINER = app@10.0.0.1 PROCEDURE mysql.foo() SELECT 1",
        "CREATE UNIQUE INDEX foo ON mysql.db (user)",
        "/* one */ ALTER TABLE mysql.user ADD foo int",
        "ALTER TABLE acknowledged RENAME TO mysql.foo",
        "RENAME TABLE acknowledged TO a, mysql.user TO b",
        "DROP TABLE IF EXISTS nothing, mysql.db",
        "/*!50003 DROP PROCEDURE mysql.rds_kill */",
        "CALL clear_up",
    ):
        assert error_code(default_cluster, statement) == 1044, statement
    assert error_code(default_cluster, "PREPARE p FROM 'DROP TABLE mysql.db'", "EXECUTE p") == 1044
    if cluster_major_version(default_cluster) == "8.4":
        assert error_code(default_cluster, "USE mysql", "CREATE TABLE foo (i int)") == 1044


def test_master_user_can_read_mysql_schema_and_manage_users(default_cluster: MySqlCluster) -> None:
    run(
        default_cluster,
        "CREATE TABLE names COMMENT 'from mysql.user' SELECT user AS mysql FROM mysql.user",
        "ALTER TABLE names ADD at datetime, RENAME COLUMN mysql TO name",
        "INSERT INTO names VALUES ((SELECT MAX(user) FROM mysql.user), CONVERT_TZ(NOW(), 'UTC', 'Asia/Tokyo'))",
        "DELETE FROM names WHERE name IN (SELECT user FROM mysql.user)",
        "CREATE USER tester IDENTIFIED BY 'rdsadmin' DEFAULT ROLE rds_superuser_role",
        "ALTER USER tester DEFAULT ROLE NONE",
        r"GRANT SELECT ON `sh%`.* TO tester",
    )
    assert (
        default_cluster.query(default_cluster.one, "SELECT * FROM names", user="tester", password="rdsadmin")
        == []
    )


def test_reserved_accounts_cannot_be_created_or_dropped(default_cluster: MySqlCluster) -> None:
    for name in guide_entries(default_cluster, "reserved_users"):
        for statement in (
            f"CREATE USER a, '{name}'@'10.%'",
            f"RENAME USER {MASTER.username} TO {name}@localhost",
        ):
            assert error_code(default_cluster, statement) == 1396, statement
    assert error_code(default_cluster, "DROP ROLE rds_superuser_role") == 1396


def test_rds_kill_procedures_end_user_sessions_but_not_admin_sessions(default_cluster: MySqlCluster) -> None:
    for instance in (default_cluster.one, default_cluster.two):
        with default_cluster.connect(instance) as other:
            default_cluster.query(instance, "CALL mysql.rds_kill_query(%s)", other.thread_id())
            with suppress(pymysql.OperationalError):  # The kill may hit the next statement.
                other.query("DO 1")
            other.query("DO 1")
            default_cluster.query(instance, "CALL mysql.rds_kill(%s)", other.thread_id())
            with pytest.raises(pymysql.OperationalError):
                other.query("DO SLEEP(30)")
    ((admin_session_id,),) = default_cluster.plane.query_mysql(
        default_cluster.one.resource_id, "SELECT CONNECTION_ID()", ()
    )
    for name in ("rds_kill", "rds_kill_query"):
        assert error_code(default_cluster, f"CALL mysql.{name}({admin_session_id})") == 1644


def test_rds_set_configuration_accepts_only_valid_binlog_retention_hours(
    default_cluster: MySqlCluster,
) -> None:
    call = "CALL mysql.rds_set_configuration('binlog retention hours', {})".format
    for value, expected in (("2160", "2160"), ("NULL", None)):
        ((name, stored, _),) = run(default_cluster, call(value), "CALL mysql.rds_show_configuration")
        assert (name, stored) == ("binlog retention hours", expected)
    for statement in (
        *map(call, ("0", "2161", "1.5", "'day'")),
        "CALL mysql.rds_set_configuration('other', 1)",
    ):
        assert error_code(default_cluster, statement) == 1644, statement


@pytest.mark.parametrize(("table", "column"), [("slow_log", "sql_text"), ("general_log", "argument")])
def test_rds_rotate_procedure_moves_log_rows_to_backup_table(
    default_cluster: MySqlCluster, table: str, column: str
) -> None:
    set_logging_sql = (
        "SET GLOBAL log_output = {}, GLOBAL general_log = {on}, GLOBAL slow_query_log = {on}".format
    )
    default_cluster.plane.query_mysql(default_cluster.one.resource_id, set_logging_sql("'TABLE'", on=1), ())
    try:
        run(default_cluster, "SET long_query_time = 0", "SELECT 'logged'", "DO 1")
        run(default_cluster, f"CALL mysql.rds_rotate_{table}")
    finally:
        default_cluster.plane.query_mysql(
            default_cluster.one.resource_id, set_logging_sql("DEFAULT", on=0), ()
        )
    count_sql = f"SELECT COUNT(*) > 0 FROM mysql.{{}} WHERE {column} = 'SELECT ''logged'''".format
    assert run(default_cluster, count_sql(f"{table}_backup")) + run(default_cluster, count_sql(table)) == [
        (1,),
        (0,),
    ]
    default_cluster.plane.start_reader(default_cluster.two, default_cluster.one)
    assert default_cluster.query(default_cluster.two, count_sql(f"{table}_backup")) == [(1,)]


def test_master_user_is_denied_global_read_lock(default_cluster: MySqlCluster) -> None:
    for statement in ("FLUSH TABLES WITH READ LOCK", "flush /*!40101 LOCAL */ table with read lock"):
        assert error_code(default_cluster, statement) == 1045, statement
    assert run(default_cluster, "FLUSH TABLES", "FLUSH TABLES acknowledged WITH READ LOCK", "SELECT 1") == [
        (1,)
    ]


def test_drill_recorder_user_can_take_global_read_lock(default_cluster: MySqlCluster) -> None:
    run(
        default_cluster,
        f"CREATE USER {RECORDER_USER} IDENTIFIED BY 'of-the-drill-7'",
        f"GRANT RELOAD ON *.* TO {RECORDER_USER}",
    )
    login = {"user": RECORDER_USER, "password": "of-the-drill-7", "database": None}
    assert default_cluster.query(default_cluster.one, "FLUSH TABLES WITH READ LOCK", **login) == []
    run(default_cluster, f"DROP USER {RECORDER_USER}")


def test_binlog_format_can_be_set_only_to_row_and_only_for_session(default_cluster: MySqlCluster) -> None:
    for statement in (
        "SET SESSION binlog_format = 'row', @a = 1",
        "SET @a = COALESCE(1, 2), @@session.binlog_format := ROW",
        "/*!50108 SET @@`binlog_format` = DEFAULT, @a = 1 */",
    ):
        assert run(default_cluster, statement, "SELECT @@binlog_format, @a, @@sql_notes") == [
            ("ROW", 1, 1)
        ], statement
    assert run(default_cluster, "SET @binlog_format = 'MIXED'", "SELECT @binlog_format") == [("MIXED",)]
    for statement in ("SET GLOBAL binlog_format = ROW", "SET binlog_format = ROW, sql_log_bin = 0"):
        assert error_code(default_cluster, statement) == 1227, statement
    with pytest.raises(pymysql.MySQLError, match="can only be ROW in the lab"):
        run(default_cluster, "SET SESSION binlog_format = 'STATEMENT'")


def test_audit_log_records_only_configured_events_and_users(default_cluster: MySqlCluster) -> None:
    file = default_cluster.plane.layout.seed / "audit.log.0"

    def audit_entries(parameters: dict[str, str], *statements: str) -> list[list[str]]:
        """Return the user, operation, object and return code of each entry that one master user session causes."""
        default_cluster.plane.apply_parameters(
            replace(default_cluster.one, parameters={"server_audit_logging": "ON", **parameters})
        )
        try:
            with default_cluster.connect(default_cluster.one) as connection, connection.cursor() as cursor:
                session = str(connection.thread_id())
                for statement in statements:
                    with suppress(pymysql.MySQLError):
                        cursor.execute(statement)
            has_ended_sql = f"SELECT COUNT(*) = 0 FROM information_schema.processlist WHERE id = {session}"
            eventually(
                lambda: default_cluster.plane.query_mysql(default_cluster.one.resource_id, has_ended_sql, ())[
                    0
                ][0],
                "the session has ended",
            )
        finally:
            default_cluster.plane.apply_parameters(default_cluster.one)
        lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
        rows = [row for row in csv.reader(lines, quotechar="'", escapechar="\\") if row[4] == session]
        assert all(abs(int(row[0]) / 1e6 - time.time()) < 600 and row[1] == "one" for row in rows)
        return [[row[2], row[6], *row[8:]] for row in rows]

    user, workload = (
        MASTER.username,
        ("CREATE TABLE audited (t text)", "INSERT INTO audited VALUES ('a,b')", "DROP nothing"),
    )
    assert audit_entries({"server_audit_events": "CONNECT,QUERY_DDL"}, *workload) == [
        [user, "CONNECT", "", "0"],
        [user, "QUERY", workload[0], "0"],
        [user, "QUERY", workload[2], "1064"],
        [user, "DISCONNECT", "", "0"],
    ]
    assert audit_entries(
        {"server_audit_events": "QUERY_DML,TABLE", "server_audit_incl_users": f"a,{user}"}, *workload[1:]
    ) == [
        [user, "WRITE", "audited", "0"],
        [user, "QUERY", workload[1], "0"],
    ]
    (created, _) = audit_entries(
        {"server_audit_events": "QUERY_DCL"}, "CREATE USER a IDENTIFIED BY 'hidden-7'", "DROP USER a"
    )
    assert "hidden-7" not in created[2]
    for filter_parameters in (
        {"server_audit_excl_users": user},
        {"server_audit_incl_users": "a"},
        {"server_audit_logging": "OFF"},
    ):
        assert audit_entries({"server_audit_events": "QUERY", **filter_parameters}, *workload) == []
