"""What a new Aurora MySQL cluster says of itself and allows its master user, beside AWS's guide (`aws_guide.toml`)."""

from __future__ import annotations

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
from support import marks
from support.live.mysql_cluster import MASTER, MySqlCluster, make_mysql_cluster_factory
from support.waiting import eventually

GUIDE = tomllib.loads(Path(__file__).with_name("aws_guide.toml").read_text(encoding="utf-8"))
README = Path(__file__).resolve().parents[3] / "aurora_lab/README.md"
VERSION_3 = next(iter(MYSQL_VERSIONS))
pytestmark = [
    marks.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/"),
    pytest.mark.parametrize(
        "new",
        [DEFAULT_VERSION, pytest.param(VERSION_3, marks=pytest.mark.ci("Aurora MySQL version 3"))],
        indirect=True,
        scope="module",
    ),
]


@pytest.fixture(scope="module")
def new(request: pytest.FixtureRequest) -> Iterator[MySqlCluster]:
    """A cluster of a version, with a reader and without parameters."""
    if request.param == DEFAULT_VERSION:
        yield request.getfixturevalue("shared_mysql_cluster")
        return
    with make_mysql_cluster_factory(request.param) as ground, ground.cluster() as made:
        yield made.start(readers=1)


def family(cluster: MySqlCluster) -> str:
    assert isinstance(cluster.template, MySqlTemplate)
    return major_version(cluster.template.version)


def listed(cluster: MySqlCluster, what: str) -> set[str]:
    return {*GUIDE[what]["both"], *GUIDE[what][family(cluster)]}


def run(cluster: MySqlCluster, *statements: str) -> list[tuple[Any, ...]]:
    """The rows of the last statement of a session on the writer."""
    with cluster.connect(cluster.one) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


def refused(cluster: MySqlCluster, *statements: str) -> int:
    with pytest.raises(pymysql.MySQLError) as error:
        run(cluster, *statements)
    return int(error.value.args[0])


def test_grants(new: MySqlCluster) -> None:
    found: set[str] = set()
    for (line,) in run(new, "SHOW GRANTS FOR rds_superuser_role"):
        rights = re.fullmatch(r"GRANT (.+) ON \*\.\* TO `rds_superuser_role`@`%` WITH GRANT OPTION", line)
        assert rights, line
        found |= set(re.split(", ?", rights[1]))
    assert found == listed(new, "grants")
    assert run(new, "SELECT CURRENT_ROLE()") == [("`rds_superuser_role`@`%`",)]


def test_variables(new: MySqlCluster) -> None:
    wanted = GUIDE["variables"][family(new)]
    for instance in (new.one, new.two):
        found = dict(new.query(instance, "SHOW GLOBAL VARIABLES"))
        assert {name: found[name] for name in wanted} == wanted


def test_procedures(new: MySqlCluster) -> None:
    found = {row[1] for row in run(new, "SHOW PROCEDURE STATUS WHERE db = 'mysql'")}
    assert found == set(GUIDE["procedures"]["here"])
    said = " ".join(README.read_text(encoding="utf-8").split())
    for words in GUIDE["procedures"]["missing"]:
        assert words in said


def test_how_the_master_user_signs_in(new: MySqlCluster) -> None:
    wanted = [(GUIDE["master_plugin"][family(new)],)]
    which = f"SELECT plugin FROM mysql.user WHERE user = '{MASTER.username}'"
    assert run(new, which) == wanted
    run(new, f"ALTER USER {MASTER.username} IDENTIFIED WITH sha256_password BY 'another'")
    new.plane.set_password(new.one.resource_id, MASTER.username, MASTER.password)
    assert run(new, which) == wanted
    new.plane.start_reader(new.two, new.one)  # returns when it has the password, too
    if GUIDE["variables"][family(new)]["require_secure_transport"] == "ON":
        with pytest.raises(pymysql.MySQLError, match="3159"):
            new.connect(new.one, ssl_disabled=True)
    else:
        new.connect(new.one, ssl_disabled=True).close()


def test_the_table_of_instances(new: MySqlCluster) -> None:
    name = "information_schema.replica_host_status"
    for statement in (f"DESCRIBE {name}", f"SHOW COLUMNS FROM {name}"):
        for instance in (new.one, new.two):
            columns = {row[0]: row[1].partition("(")[0] for row in new.query(instance, statement)}
            assert columns == GUIDE["replica_host_status"]
    assert ("REPLICA_HOST_STATUS",) in run(new, "SHOW TABLES FROM information_schema")
    short = "SELECT server_id FROM replica_host_status ORDER BY 1"
    own = "CREATE TEMPORARY TABLE replica_host_status SELECT 'own' AS server_id"
    assert run(new, own, short) == [("own",)]
    if family(new) == "8.4":
        assert run(new, "USE information_schema", short) == [("one",), ("two",)]
    else:
        assert refused(new, "USE information_schema", short) == 1235


def test_values_are_not_checked_strictly(new: MySqlCluster) -> None:
    """FACTS 12.21."""
    run(new, "CREATE TABLE people (id int PRIMARY KEY, name varchar(5), team int)")
    assert run(new, "INSERT INTO people VALUES (1, 'Alexandra', 1)", "SELECT name FROM people") == [
        ("Alexa",)
    ]
    assert refused(new, "ALTER TABLE people MODIFY team int NOT NULL, ALGORITHM = INPLACE") == 1846


def test_a_reader_refuses_a_write_with_the_words_that_drivers_look_for(new: MySqlCluster) -> None:
    with pytest.raises(pymysql.MySQLError) as error:
        new.query(new.two, "INSERT INTO acknowledged VALUES (1)")
    words = "The MySQL server is running with the --read-only option so it cannot execute this statement"
    assert error.value.args == (1290, words)


def test_a_report_on_a_reader_sees_later_commits(new: MySqlCluster) -> None:
    with new.connect(new.two) as connection, connection.cursor() as cursor:
        cursor.execute("SET SESSION aurora_read_replica_read_committed = ON")
        cursor.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        cursor.execute("BEGIN")
        before = cursor.execute("SELECT * FROM acknowledged")
        run(new, "INSERT INTO acknowledged VALUES (1)")
        eventually(lambda: cursor.execute("SELECT * FROM acknowledged") > before, "the report has the row")
    assert new.query(new.two, "SELECT @@aurora_read_replica_read_committed") == [(0,)]


def with_definer(definer: str) -> list[str]:
    return [
        f"CREATE ALGORITHM=UNDEFINED DEFINER={definer} SQL SECURITY DEFINER VIEW brought AS SELECT 1",
        f"/*!50003 CREATE*/ /*!50017 DEFINER={definer}*/ /*!50003 TRIGGER brought BEFORE DELETE ON acknowledged "
        "FOR EACH ROW SET @a = 1 */",
        f"CREATE DEFINER={definer} PROCEDURE brought() CALL mysql.rds_kill(1)",
        f"CREATE DEFINER={definer} FUNCTION brought() RETURNS int RETURN 1",
        f"CREATE DEFINER={definer} EVENT brought ON SCHEDULE EVERY 1 YEAR DISABLE DO SET @a = 1",
    ]


def test_a_dump_may_have_other_definers_but_no_administrator(new: MySqlCluster) -> None:
    for account in ("rdsadmin@'127.0.0.1'", "rdsrepladmin@'127.0.0.1'", "'mysql.session'@localhost"):
        for statement in (*with_definer(account), f"GRANT {account} TO {MASTER.username}"):
            assert refused(new, statement) == 1227, statement
    run(new, *with_definer("`app`@`%`"), "DROP TRIGGER brought")
    assert run(new, "SELECT definer FROM information_schema.views WHERE table_name = 'brought'") == [
        ("app@%",)
    ]


def test_the_master_user_reaches_neither_the_administrator_nor_files(new: MySqlCluster) -> None:
    file = new.folder / "taken"
    for statement in (
        "ALTER USER rdsadmin@'127.0.0.1' IDENTIFIED BY 'mine'",
        "SET PASSWORD FOR rdsadmin@'127.0.0.1' = 'mine'",
        f"GRANT FILE ON *.* TO {MASTER.username}",
        f"SELECT 1 INTO OUTFILE '{file}'",
        f"SET GLOBAL general_log_file = '{file}'",
        "UNINSTALL PLUGIN aurora",
    ):
        assert refused(new, statement) in (1045, 1227, 1396, 1702), statement
    assert not file.exists()
    read = f"SELECT LOAD_FILE('{new.plane.layout.key}')"
    assert run(new, read) == new.plane.query_mysql(new.one.resource_id, read, ()) == [(None,)]
    assert new.query(new.two, "SELECT user_password FROM mysql.slave_master_info") == [("",)]


def test_faults_that_are_refused(new: MySqlCluster) -> None:
    assert refused(new, "SHOW VOLUME STATUS") == 1235
    assert refused(new, "ALTER SYSTEM SIMULATE 100 PERCENT DISK FAILURE FOR INTERVAL 1 MINUTE") == 1235
    assert refused(new, "ALTER SYSTEM CRASH everything") == 1064
    run(new, "CREATE USER guest IDENTIFIED BY 'of-the-guest-7'")
    with pytest.raises(pymysql.MySQLError, match="privileges of the master user"):
        new.query(new.one, "ALTER SYSTEM CRASH", user="guest", password="of-the-guest-7", database=None)
    run(new, "DROP USER guest")


def test_the_database_mysql_cannot_be_changed(new: MySqlCluster) -> None:
    run(
        new,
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
        assert refused(new, statement) == 1044, statement
    assert refused(new, "PREPARE p FROM 'DROP TABLE mysql.db'", "EXECUTE p") == 1044
    if family(new) == "8.4":
        assert refused(new, "USE mysql", "CREATE TABLE foo (i int)") == 1044


def test_it_can_be_read_and_users_are_managed_by_statements(new: MySqlCluster) -> None:
    run(
        new,
        "CREATE TABLE names COMMENT 'from mysql.user' SELECT user AS mysql FROM mysql.user",
        "ALTER TABLE names ADD at datetime, RENAME COLUMN mysql TO name",
        "INSERT INTO names VALUES ((SELECT MAX(user) FROM mysql.user), CONVERT_TZ(NOW(), 'UTC', 'Asia/Tokyo'))",
        "DELETE FROM names WHERE name IN (SELECT user FROM mysql.user)",
        "CREATE USER tester IDENTIFIED BY 'rdsadmin' DEFAULT ROLE rds_superuser_role",
        "ALTER USER tester DEFAULT ROLE NONE",
        r"GRANT SELECT ON `sh%`.* TO tester",
    )
    assert new.query(new.one, "SELECT * FROM names", user="tester", password="rdsadmin") == []


def test_reserved_users(new: MySqlCluster) -> None:
    for name in listed(new, "reserved_users"):
        for statement in (
            f"CREATE USER a, '{name}'@'10.%'",
            f"RENAME USER {MASTER.username} TO {name}@localhost",
        ):
            assert refused(new, statement) == 1396, statement
    assert refused(new, "DROP ROLE rds_superuser_role") == 1396


def test_a_query_and_a_session_are_ended(new: MySqlCluster) -> None:
    for instance in (new.one, new.two):
        with new.connect(instance) as other:
            new.query(instance, "CALL mysql.rds_kill_query(%s)", other.thread_id())
            with suppress(pymysql.OperationalError):  # it may hit the next statement
                other.query("DO 1")
            other.query("DO 1")
            new.query(instance, "CALL mysql.rds_kill(%s)", other.thread_id())
            with pytest.raises(pymysql.OperationalError):
                other.query("DO SLEEP(30)")
    ((own,),) = new.plane.query_mysql(new.one.resource_id, "SELECT CONNECTION_ID()", ())
    for name in ("rds_kill", "rds_kill_query"):
        assert refused(new, f"CALL mysql.{name}({own})") == 1644


def test_the_configuration_takes_only_what_the_guide_allows(new: MySqlCluster) -> None:
    call = "CALL mysql.rds_set_configuration('binlog retention hours', {})".format
    for value, shown in (("2160", "2160"), ("NULL", None)):
        ((name, found, _),) = run(new, call(value), "CALL mysql.rds_show_configuration")
        assert (name, found) == ("binlog retention hours", shown)
    for statement in (
        *map(call, ("0", "2161", "1.5", "'day'")),
        "CALL mysql.rds_set_configuration('other', 1)",
    ):
        assert refused(new, statement) == 1644, statement


@pytest.mark.parametrize(("log", "column"), [("slow_log", "sql_text"), ("general_log", "argument")])
def test_a_log_table_is_rotated(new: MySqlCluster, log: str, column: str) -> None:
    switches = "SET GLOBAL log_output = {}, GLOBAL general_log = {on}, GLOBAL slow_query_log = {on}".format
    new.plane.query_mysql(new.one.resource_id, switches("'TABLE'", on=1), ())
    try:
        run(new, "SET long_query_time = 0", "SELECT 'logged'", "DO 1")
        run(new, f"CALL mysql.rds_rotate_{log}")
    finally:
        new.plane.query_mysql(new.one.resource_id, switches("DEFAULT", on=0), ())
    count = f"SELECT COUNT(*) > 0 FROM mysql.{{}} WHERE {column} = 'SELECT ''logged'''".format
    assert run(new, count(f"{log}_backup")) + run(new, count(log)) == [(1,), (0,)]
    new.plane.start_reader(new.two, new.one)
    assert new.query(new.two, count(f"{log}_backup")) == [(1,)]


def test_the_global_read_lock_is_refused(new: MySqlCluster) -> None:
    for statement in ("FLUSH TABLES WITH READ LOCK", "flush /*!40101 LOCAL */ table with read lock"):
        assert refused(new, statement) == 1045, statement
    assert run(new, "FLUSH TABLES", "FLUSH TABLES acknowledged WITH READ LOCK", "SELECT 1") == [(1,)]


def test_the_drill_gets_the_global_read_lock(new: MySqlCluster) -> None:
    run(
        new,
        f"CREATE USER {RECORDER_USER} IDENTIFIED BY 'of-the-drill-7'",
        f"GRANT RELOAD ON *.* TO {RECORDER_USER}",
    )
    login = {"user": RECORDER_USER, "password": "of-the-drill-7", "database": None}
    assert new.query(new.one, "FLUSH TABLES WITH READ LOCK", **login) == []
    run(new, f"DROP USER {RECORDER_USER}")


def test_a_session_sets_its_binlog_format(new: MySqlCluster) -> None:
    for statement in (
        "SET SESSION binlog_format = 'row', @a = 1",
        "SET @a = COALESCE(1, 2), @@session.binlog_format := ROW",
        "/*!50108 SET @@`binlog_format` = DEFAULT, @a = 1 */",
    ):
        assert run(new, statement, "SELECT @@binlog_format, @a, @@sql_notes") == [("ROW", 1, 1)], statement
    assert run(new, "SET @binlog_format = 'MIXED'", "SELECT @binlog_format") == [("MIXED",)]
    for statement in ("SET GLOBAL binlog_format = ROW", "SET binlog_format = ROW, sql_log_bin = 0"):
        assert refused(new, statement) == 1227, statement
    with pytest.raises(pymysql.MySQLError, match="can only be ROW in the lab"):
        run(new, "SET SESSION binlog_format = 'STATEMENT'")


def test_the_audit_log_has_the_chosen_events_and_users(new: MySqlCluster) -> None:
    file = new.plane.layout.seed / "audit.log.0"

    def audited(parameters: dict[str, str], *statements: str) -> list[list[str]]:
        """User, operation, object and return code of each entry that a session of the master user causes."""
        new.plane.apply_parameters(replace(new.one, parameters={"server_audit_logging": "ON", **parameters}))
        try:
            with new.connect(new.one) as connection, connection.cursor() as cursor:
                session = str(connection.thread_id())
                for statement in statements:
                    with suppress(pymysql.MySQLError):
                        cursor.execute(statement)
            gone = f"SELECT COUNT(*) = 0 FROM information_schema.processlist WHERE id = {session}"
            eventually(
                lambda: new.plane.query_mysql(new.one.resource_id, gone, ())[0][0], "the session has ended"
            )
        finally:
            new.plane.apply_parameters(new.one)
        lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
        rows = [row for row in csv.reader(lines, quotechar="'", escapechar="\\") if row[4] == session]
        assert all(abs(int(row[0]) / 1e6 - time.time()) < 600 and row[1] == "one" for row in rows)
        return [[row[2], row[6], *row[8:]] for row in rows]

    user, work = (
        MASTER.username,
        ("CREATE TABLE audited (t text)", "INSERT INTO audited VALUES ('a,b')", "DROP nothing"),
    )
    assert audited({"server_audit_events": "CONNECT,QUERY_DDL"}, *work) == [
        [user, "CONNECT", "", "0"],
        [user, "QUERY", work[0], "0"],
        [user, "QUERY", work[2], "1064"],
        [user, "DISCONNECT", "", "0"],
    ]
    assert audited(
        {"server_audit_events": "QUERY_DML,TABLE", "server_audit_incl_users": f"a,{user}"}, *work[1:]
    ) == [
        [user, "WRITE", "audited", "0"],
        [user, "QUERY", work[1], "0"],
    ]
    (created, _) = audited(
        {"server_audit_events": "QUERY_DCL"}, "CREATE USER a IDENTIFIED BY 'hidden-7'", "DROP USER a"
    )
    assert "hidden-7" not in created[2]
    for left_out in (
        {"server_audit_excl_users": user},
        {"server_audit_incl_users": "a"},
        {"server_audit_logging": "OFF"},
    ):
        assert audited({"server_audit_events": "QUERY", **left_out}, *work) == []
