"""Tests of how the query editor splits a script, and which scripts it refuses."""

import pytest

from aurora_lab.console.errors import ConsoleError
from aurora_lab.console.sql_scripts import split_statements, validate_statements

PG, MYSQL = "aurora-postgresql", "aurora-mysql"
CONTROL = "begins or ends a transaction"


def validate(script, engine, is_transaction):
    validate_statements(split_statements(script, engine), engine, is_transaction=is_transaction)


@pytest.mark.parametrize(
    ("engine", "statements"),
    [
        (PG, ["SELECT ';'", 'SELECT 1 AS "a;b"', "DO $$ BEGIN PERFORM 1; END $$", "SELECT /* ; */ '\\'"]),
        (MYSQL, ["SELECT 'it\\'s;'", "SELECT 1 AS `a;b`", "# ;\nSELECT 2"]),
    ],
)
def test_semicolons_in_strings_and_comments_do_not_split(engine, statements) -> None:
    assert split_statements(";\n".join(statements) + ";; -- the end", engine) == statements


@pytest.mark.parametrize("engine", [PG, MYSQL])
def test_script_of_comments_has_no_statement(engine) -> None:
    assert split_statements("/* a */ ; -- b", engine) == []


@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize(
    ("engine", "script", "message"),
    [
        (PG, "BEGIN; DELETE FROM t; ROLLBACK;", f"Statement 1 {CONTROL}"),
        (PG, "DELETE FROM t; COMMIT; select 1/0;", f"Statement 2 {CONTROL}"),
        (PG, "/* first */ Start\nTransaction", CONTROL),
        (PG, "DELETE FROM t; ABORT", CONTROL),
        (PG, "DELETE FROM t; END", CONTROL),
        (PG, "ROLLBACK AND CHAIN", CONTROL),
        (PG, "PREPARE TRANSACTION 'a'", CONTROL),
        (PG, "SET search_path TO s", "end with the script"),
        (PG, "SELECT 1; \\c other\n; DELETE FROM t", "command of the client. Use psql"),
        (PG, "SELECT 'a; DELETE FROM t", "isn't closed"),
        (PG, "DO $$ BEGIN; DELETE FROM t", "isn't closed"),
        (PG, "DELETE FROM t; /* a\nINSERT INTO t TABLE u", "Statement 2 has a quote or a comment"),
        (PG, "SELECT (1; DELETE FROM t", "inside parentheses"),
        (PG, "CREATE FUNCTION f() RETURNS void BEGIN ATOMIC SELECT 1; DELETE FROM t; END", "body"),
        (PG, "DELETE FROM t; COPY t FROM stdin", "client's input"),
        (PG, "DELETE FROM t; SELECT a[1:2] FROM u", "space after the colon"),
        (PG, "SET standard_conforming_strings = off; SELECT 1", "how strings are written"),
        (MYSQL, "SET @@session.autocommit = 0; DELETE FROM t", CONTROL),
        (MYSQL, "/*!40101 SET AUTOCOMMIT = 0 */; DELETE FROM t", CONTROL),
        (MYSQL, "DELETE FROM t; /*!COMMIT*/", CONTROL),
        (MYSQL, "XA START 'a'", CONTROL),
        (MYSQL, "USE other", "Change database"),
        (MYSQL, "DELIMITER //\nSELECT 1; DELETE FROM t//", "Use mysql"),
        (MYSQL, "SELECT 1 /* a; DELETE FROM t", "isn't closed"),
        (MYSQL, "CREATE PROCEDURE p() BEGIN SELECT 1; DELETE FROM t; END", "body"),
        (MYSQL, "SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SELECT 1", "how strings are written"),
    ],
)
def test_script_that_would_change_its_meaning_is_refused(engine, script, message, is_transaction) -> None:
    with pytest.raises(ConsoleError, match=f"^Nothing was run.*{message}"):
        validate(script, engine, is_transaction)


@pytest.mark.parametrize(
    "sql", ["TRUNCATE t", "CREATE TABLE u (n int)", "CALL p()", "LOCK TABLES t WRITE", "SET PASSWORD = 'a'"]
)
def test_mysql_statement_that_commits_is_refused_only_in_a_transaction(sql) -> None:
    validate(f"DELETE FROM t; {sql}", MYSQL, False)
    with pytest.raises(ConsoleError, match="Statement 2 could make MySQL commit"):
        validate(f"DELETE FROM t; {sql}", MYSQL, True)


@pytest.mark.parametrize(
    ("engine", "script"),
    [
        (PG, "SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; ROLLBACK WORK TO SAVEPOINT a"),
        (PG, "SET standard_conforming_strings = 'on'; SELECT '(', '\\', 'commit', count(*) / 2, 1::text"),
        (PG, "CREATE FUNCTION f() RETURNS int AS $$ BEGIN RETURN 1; END $$ LANGUAGE plpgsql"),
        (PG, "CREATE TABLE event (begin date)"),
        (MYSQL, "SET @a := ')'; CREATE TEMPORARY TABLE u (n int); (SELECT `begin` FROM t)"),
        (MYSQL, "/*!40101 SET NAMES utf8mb4 */; SELECT 'it\\'s'"),
    ],
)
def test_script_that_only_resembles_a_refused_one_is_accepted(engine, script) -> None:
    assert validate(script, engine, True) is None
