"""The statements that DSQL refuses, and their nearest accepted relatives."""

import pytest

from aurora_lab.emulator.controlplane.dsql.restrictions import validate_statement
from aurora_lab.emulator.controlplane.dsql.statements import split_statements
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

FUNCTION = "create function f() returns int"


def refusal(sql: str) -> RefusedError | None:
    (statement,) = split_statements(sql)
    try:
        validate_statement(statement)
    except RefusedError as error:
        return error
    return None


@pytest.mark.extended
@pytest.mark.parametrize(
    ("sql", "message", "hint"),
    [
        ("truncate t", "statement: Truncate", "DELETE FROM"),
        ("rollback work to s", "SAVEPOINT is not implemented", "retry"),
        ("commit prepared 'x'", "statement: PREPARE", ""),
        ("commit and chain", "AND CHAIN", ""),
        ("create local temp table t (a int)", "TEMPORARY or TEMP", ""),
        ("create unlogged table t (a int)", "UNLOGGED table", ""),
        ("alter extension x update", "CreateExtension", ""),
        ("create event trigger t", "CREATE TRIGGER is not implemented", ""),
        ("create or replace procedure p()", "CREATE PROCEDURE is not implemented", ""),
        ("create rule r", "CREATE RULE", ""),
        ("do $$ $$", "DO with language", ""),
        ("alter type t add value 'a'", "CREATE TYPE", "CHECK"),
        ("select 1 into t", "CreateTableAs", "CREATE TABLE first"),
        ("create tablespace t", "CREATE DATABASE", "one database"),
        ("drop database d", "DROP DATABASE", "one database"),
        ("alter table t enable row level security", "CreatePolicy", ""),
        ("create table t (a int) partition by range (a)", "PARTITION BY", ""),
        ("create table t (a int) with (fillfactor = 70)", "WITH clause", ""),
        ("create table t of pair", "OF clause", ""),
        ('create table t (a text collate "C")', "COLLATE clause", ""),
        ("create table t (a int, exclude using btree (a with =))", "EXCLUDE clause", ""),
        ("alter table t add b int, add column c int default 7", "ADD COLUMN with constraint", "SET DEFAULT"),
        (
            'alter table if exists only s."T" add "a b" numeric(9, 2) not null',
            "with constraint",
            "SET DEFAULT",
        ),
        ("alter table t add a bigint generated always as identity", "with constraint", "SET DEFAULT"),
        ("alter table t add constraint u unique (a)", "ADD CONSTRAINT statement", "INDEX ASYNC"),
        ("alter table t add primary key (a)", "ADD CONSTRAINT statement", "NOT VALID"),
        ("alter table t add check (not valid)", "ADD CONSTRAINT statement", "NOT VALID"),
        ("alter table t add foreign key (a) references u", "ADD CONSTRAINT statement", "NOT VALID"),
        ("alter table t alter a type text", "... SET DATA TYPE statement", "new type"),
        ("alter table t alter column a set not null", "... SET NOT NULL statement", ""),
        ("alter table t alter a set statistics 9", "... SET STATISTICS statement", ""),
        ("alter table t validate constraint c", "VALIDATE CONSTRAINT statement", "ASYNC"),
        ("alter table t replica identity full", "ALTER TABLE REPLICA IDENTITY statement", ""),
        ("alter table t set (fillfactor = 70)", "ALTER TABLE SET statement", ""),
        ("create index concurrently i on t (a)", "CONCURRENTLY", ""),
        ("create index async i on t (a desc)", "sort order", ""),
        ("create index async i on t (a text_pattern_ops)", "opclass", ""),
        ("drop type if exists t", "DROP statement", ""),
        ("merge into t using u on true when matched then delete", "MERGE", "ON CONFLICT"),
        ("select * from t tablesample system (1)", "TABLESAMPLE", ""),
        ("select pg_catalog.pg_try_advisory_xact_lock(1)", "function pg_try_advisory_xact_lock not", ""),
        ("select circle('<(1,1),2>')", "datatype circle", ""),
        ("select 1::money", "datatype money", ""),
        ("set transaction read only", '"TRANSACTION" not supported', "BEGIN READ ONLY"),
        ("set session characteristics as transaction read only", '"SESSION CHARACTERISTICS"', "BEGIN"),
        ("create table t (a int) inherits (u)", "INHERITS", ""),
        ("create index async i on t using gin (a)", "USING not", ""),
        ("create unique index i on t (a)", "use CREATE INDEX ASYNC", "job_id"),
        ("set local role r", "SetRole", ""),
        ("notify news", "Listen", ""),
        ("reindex table t", "VACUUM", "doesn't need"),
        ("lock t", "statement: Lock", "no locks"),
        ("alter system reset all", "ALTER SYSTEM", ""),
        ("drop statistics s", "CREATE STATISTICS", ""),
        ("reassign owned by a to b", "unsupported statement", ""),
        ("select * from t for share", "locking clauses", ""),
        ("select * from t for no key update", "locking clauses", ""),
        ("begin isolation level serializable", "level: SERIALIZABLE", "snapshot"),
        (
            "set default_transaction_isolation = 'read committed'",
            "default_transaction_isolation",
            "REPEATABLE",
        ),
        ("prepare p as delete from t", "PREPARE of a statement that writes", "driver"),
        ("prepare p as select * from t for update", "PREPARE of a statement that writes", "driver"),
        ("create or replace aggregate a (int)", "CREATE AGGREGATE not supported", ""),
        ("create sequence s", "CREATE SEQUENCE is not supported without", "CACHE 1"),
        ("create table t (a bigint generated always as identity)", "IDENTITY is not supported", "CACHE 1"),
        (f"{FUNCTION} language 'PLpgSQL' as ''", "plpgsql is not implemented", "in SQL"),
        (f"{FUNCTION} as 'f' language c", "language c not supported", ""),
        (f"{FUNCTION} as 'f' language", "language  not supported", ""),
        (f"{FUNCTION} begin atomic select 1; end", "BEGIN ATOMIC", "as a string"),
        (f"{FUNCTION} language sql as $x$delete from t$x$", "A function that writes", "directly"),
        (f"{FUNCTION} language sql as 'select a from t for update'", "A function that writes", "directly"),
    ],
)
def test_unsupported_feature_is_named_with_any_alternative(sql, message, hint):
    error = refusal(sql)
    assert (error.sqlstate, bool(error.hint)) == ("0A000", bool(hint))
    assert message in error.message
    assert hint in error.hint


@pytest.mark.parametrize("name", ["serial", "bigserial", "smallserial", "serial2", "serial4", "serial8"])
def test_serial_types_do_not_exist(name):
    error = refusal(f"create table t (a {name})")
    assert (error.sqlstate, error.message) == ("42704", f'type "{name}" does not exist')
    assert "IDENTITY" in error.hint
    assert refusal(f"alter table t add column a {name}").sqlstate == "42704"


def test_text_search_has_no_configuration():
    error = refusal("select to_tsvector('simple', a) from t")
    assert (error.sqlstate, error.message) == ("42704", 'text search configuration "simple" does not exist')


@pytest.mark.parametrize("schema", ["sys", "pg_catalog", "information_schema"])
def test_system_schemas_are_read_only(schema):
    error = refusal(f"delete from {schema}.t")
    assert (error.sqlstate, error.message) == ("42501", f"permission denied for schema {schema}")


@pytest.mark.parametrize("size", [0, 2, 65535])
def test_sequence_cache_must_be_one_or_large(size):
    error = refusal(f"create sequence s cache {size}")
    assert (error.sqlstate, error.message) == (
        "22023",
        f"CACHE ({size}) must be greater than or equal to 65536 or equal to 1",
    )


@pytest.mark.parametrize(
    "sql",
    [
        "create sequence s cache 1",
        "create sequence s cache 65536",
        "begin isolation level repeatable read, read only",
        "set transaction_timeout = 0",
        "create table line (serial int, point text check (point = any (array['a'])), exclude bool)",
        "insert into line (serial) values (1)",
        "create index async on t (id, no_ops)",
        "alter table t add column serial int, add compression text storage default, drop column if exists b",
        "alter table t alter a set default 1, alter column type drop not null, drop constraint c",
        "alter table t alter a add generated always as identity (cache 1)",
        "alter table t add constraint c check (a in (1, 2)) not valid",
        "alter table t add foreign key (a) references u (b) on delete set null not valid",
        "alter table t add constraint c unique using index i",
        "alter table async t validate constraint c",
        "alter table t rename column a to b",
        "alter table t set schema s",
        "prepare p as select 1",
        "delete from public.t",
        "delete from sys",
        "select * from t for key share",
        "create unique index async i on t using btree (a)",
        "create or replace view serial as select 1",
        "drop sequence s",
        f"{FUNCTION} language sql as 'select 1'",
    ],
)
def test_supported_statement_is_accepted(sql):
    assert refusal(sql) is None
