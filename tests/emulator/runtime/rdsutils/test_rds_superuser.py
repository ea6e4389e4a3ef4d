"""The superuser features that rdsutils grants to `rds_superuser`, as on Aurora, and those that it denies."""

import os
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.runtime import rdsutils
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from support.commands import run_command
from support.live.cluster import MASTER, ClusterFactory, DataPlaneCluster, wait_until

pytestmark = [
    pytest.mark.extended,
    pytest.mark.skipif(
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None,
        reason="there is no rdsutils for this system",
    ),
]
APPLICATION_SCHEMA_SQL = """
    CREATE EXTENSION "uuid-ossp";
    CREATE EXTENSION pgcrypto;
    CREATE SCHEMA shop;
    CREATE TYPE shop.state AS ENUM ('new', 'paid');
    CREATE TABLE shop.customer (
        id uuid PRIMARY KEY DEFAULT uuid_generate_v4(),
        number bigint GENERATED ALWAYS AS IDENTITY,
        key uuid DEFAULT uuid_generate_v1() NOT NULL,
        name text NOT NULL,
        state shop.state DEFAULT 'new',
        changed timestamptz);
    COMMENT ON TABLE shop.customer IS 'Who buys';
    CREATE FUNCTION shop.touch() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN NEW.changed := now(); RETURN NEW; END $$;
    CREATE TRIGGER touched BEFORE INSERT OR UPDATE ON shop.customer
        FOR EACH ROW EXECUTE FUNCTION shop.touch();
    CREATE VIEW shop.paid AS SELECT name FROM shop.customer WHERE state = 'paid';
    CREATE MATERIALIZED VIEW shop.names AS SELECT name FROM shop.customer;
    CREATE ROLE reader;
    GRANT USAGE ON SCHEMA shop TO reader;
    GRANT SELECT ON ALL TABLES IN SCHEMA shop TO reader;
    INSERT INTO shop.customer (name, state) VALUES ('Ada', 'paid'), ('Ben', 'new');
    CREATE PUBLICATION everything FOR ALL TABLES;
    CREATE FUNCTION shop.noted() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN END $$;
    CREATE EVENT TRIGGER noted ON ddl_command_end EXECUTE FUNCTION shop.noted();
"""


@pytest.fixture
def database(shared_cluster: DataPlaneCluster) -> Iterator[str]:
    """The name of a temporary database that the master user owns."""
    shared_cluster.query(shared_cluster.one, "DROP DATABASE IF EXISTS bench")
    shared_cluster.query(shared_cluster.one, "CREATE DATABASE bench")
    yield "bench"
    shared_cluster.query(shared_cluster.one, "DROP DATABASE bench WITH (FORCE)")


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT rolpassword FROM pg_authid",
        "TABLE pg_shadow",
        "COPY pg_authid TO STDOUT",
        "SELECT count(*) FROM pg_roles JOIN pg_authid USING (rolname)",
        "CREATE TEMP VIEW peek AS TABLE pg_authid; TABLE peek",
        "CREATE FUNCTION pg_temp.peek() RETURNS SETOF text LANGUAGE sql SECURITY DEFINER "
        "AS 'SELECT rolpassword FROM pg_authid'; SELECT pg_temp.peek()",
    ],
)
def test_master_user_cannot_read_password_hashes(shared_cluster: DataPlaneCluster, statement: str) -> None:
    with (
        shared_cluster.connect(shared_cluster.one) as master,
        pytest.raises(psycopg.errors.InsufficientPrivilege) as raised,
    ):
        master.execute(statement.encode())
    assert "permission denied for table" in str(raised.value)


def test_role_views_are_readable_and_pg_stats_hides_password_hashes(shared_cluster: DataPlaneCluster) -> None:
    for view in ("pg_roles", "pg_user", "pg_group", "information_schema.enabled_roles"):
        assert shared_cluster.query_value(shared_cluster.one, f"SELECT count(*) > 0 FROM {view}") is True
    statistics_sql = "SELECT count(*) FROM pg_stats WHERE tablename = 'pg_authid' AND attname = 'rolpassword'"
    with shared_cluster.plane.connect(shared_cluster.one.resource_id) as admin:
        admin.execute("ANALYZE pg_authid")
    assert shared_cluster.query_value(shared_cluster.one, statistics_sql) == 0


def test_master_user_owns_event_triggers_and_they_never_run_as_rdsadmin(
    shared_cluster: DataPlaneCluster, database: str
) -> None:
    with shared_cluster.connect(shared_cluster.one, dbname=database) as master:
        master.execute("""
            CREATE TABLE fired (tag text, who name);
            CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql SET search_path = public AS $$
            BEGIN
                IF current_user <> 'teacher' THEN
                    ALTER ROLE teacher SUPERUSER;
                END IF;
                INSERT INTO fired VALUES (tg_tag, current_user);
            END $$;
            CREATE EVENT TRIGGER noted ON ddl_command_end EXECUTE FUNCTION note();
            CREATE TABLE another (i int);
            CREATE EXTENSION citext;
            CREATE PUBLICATION everything FOR ALL TABLES;
        """)
        with shared_cluster.plane.connect(shared_cluster.one.resource_id, dbname=database) as admin:
            admin.execute("CREATE TABLE of_the_administrator (i int)")
        fired = master.execute("SELECT tag, who FROM fired").fetchall()
        assert ("CREATE TABLE", "teacher") in fired
        assert {who for _, who in fired} == {"teacher"}
        owners = "SELECT evtowner::regrole::text FROM pg_event_trigger"
        assert master.execute(owners).fetchall() == [("teacher",)]
        assert master.execute("SELECT rolsuper FROM pg_roles WHERE rolname = 'teacher'").fetchone() == (
            False,
        )
        master.execute("ALTER EVENT TRIGGER noted DISABLE")
        master.execute("DROP EVENT TRIGGER noted")


def test_ordinary_user_cannot_publish_all_tables_or_create_logical_slot(
    shared_cluster: DataPlaneCluster, database: str
) -> None:
    shared_cluster.query(shared_cluster.one, f"CREATE ROLE clerk LOGIN PASSWORD '{MASTER.password}'")
    try:
        shared_cluster.query(
            shared_cluster.one,
            "GRANT CREATE ON DATABASE bench TO clerk; GRANT ALL ON SCHEMA public TO clerk",
            dbname=database,
        )
        for statement in (
            "CREATE PUBLICATION everything FOR ALL TABLES",
            "SELECT pg_create_logical_replication_slot('s', 'pgoutput')",
        ):
            error = shared_cluster.expect_error(shared_cluster.one, statement, dbname=database, user="clerk")
            assert error.sqlstate == "42501", error
    finally:
        shared_cluster.query(
            shared_cluster.one,
            "GRANT clerk TO teacher; DROP OWNED BY clerk; DROP ROLE clerk",
            dbname=database,
        )


def test_master_user_restores_application_dump_without_differences(
    shared_cluster: DataPlaneCluster, database: str
) -> None:
    host, port = shared_cluster.plane.find_server(shared_cluster.one.resource_id).address  # type: ignore[union-attr]
    login = {"PGHOST": host, "PGPORT": str(port), "PGUSER": MASTER.username, "PGPASSWORD": MASTER.password}
    shared_cluster.query(shared_cluster.one, "DROP DATABASE IF EXISTS restored")
    try:
        with shared_cluster.connect(shared_cluster.one, dbname=database) as master:
            master.execute(APPLICATION_SCHEMA_SQL.encode())

        def run(*command: str, text: str = "") -> str:
            result = run_command(
                [client_bin_folder() / command[0], *command[1:]], env={**os.environ, **login}, input=text
            )
            assert result.returncode == 0, result.stderr
            assert "ERROR" not in result.stderr
            return result.stdout

        dump = run("pg_dump", "--restrict-key=same", database)
        for line in ('COMMENT ON EXTENSION "uuid-ossp"', "OWNER TO teacher", "CREATE EVENT TRIGGER noted"):
            assert line in dump
        shared_cluster.query(shared_cluster.one, "CREATE DATABASE restored TEMPLATE template0")
        run("psql", "--quiet", "--set=ON_ERROR_STOP=1", "restored", text=dump)
        assert run("pg_dump", "--restrict-key=same", "restored") == dump
        assert shared_cluster.query(shared_cluster.one, "TABLE shop.paid", dbname="restored") == [("Ada",)]
    finally:
        shared_cluster.query(shared_cluster.one, "DROP DATABASE IF EXISTS restored")
        shared_cluster.query(
            shared_cluster.one,
            "GRANT reader TO teacher; DROP OWNED BY reader; DROP ROLE reader",
            dbname=database,
        )


def test_master_user_sets_up_logical_replication_between_clusters(
    embedded_cluster_factory: ClusterFactory,
) -> None:
    with embedded_cluster_factory.cluster() as source, embedded_cluster_factory.cluster() as target:
        source.one = replace(source.one, parameters={"wal_level": "logical"})
        source.start()
        target.start()
        for cluster in (source, target):
            cluster.query(cluster.one, "CREATE TABLE item (id int PRIMARY KEY, name text)")
        source.query(source.one, "INSERT INTO item VALUES (1, 'there before')")
        source.query(source.one, "CREATE PUBLICATION everything FOR ALL TABLES")
        server = source.plane.find_server(source.one.resource_id)
        assert server is not None
        host, port = server.peer_address
        conninfo = (
            f"host={host} port={port} dbname=shop user=teacher password={MASTER.password} sslmode=require"
        )
        target.query(
            target.one, f"CREATE SUBSCRIPTION all_of_it CONNECTION '{conninfo}' PUBLICATION everything"
        )
        source.query(source.one, "INSERT INTO item VALUES (2, 'written since')")
        names_sql = "SELECT name FROM item ORDER BY id"
        wait_until(
            lambda: target.query(target.one, names_sql) == [("there before",), ("written since",)],
            "the subscriber has both rows",
        )
        target.query(target.one, "DROP SUBSCRIPTION all_of_it")
        assert source.query(source.one, "SELECT slot_name FROM pg_replication_slots") == []


def test_master_user_can_use_logical_slots_but_not_physical_ones(cluster: DataPlaneCluster) -> None:
    cluster.one = cluster.with_parameters(cluster.one, {"wal_level": "logical"})
    cluster.start()
    with cluster.connect(cluster.one) as master:

        def fetch_one(statement: str) -> Any:
            return master.execute(statement.encode()).fetchone()

        assert fetch_one(
            "SELECT slot_name FROM pg_create_logical_replication_slot('s', 'test_decoding')"
        ) == ("s",)
        master.execute("CREATE TABLE item (id int)")
        master.execute("INSERT INTO item VALUES (7)")
        changes_sql = (
            "SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data LIKE '%INSERT%7'"
        )
        assert fetch_one(changes_sql) == (1,)
        # `rds_replication` doesn't grant everything that the REPLICATION attribute does.
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            master.execute("CREATE ROLE another REPLICATION")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            master.execute("SELECT pg_create_physical_replication_slot('x')")
        master.execute("SELECT pg_drop_replication_slot('s')")
