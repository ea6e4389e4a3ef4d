"""Extensions: the master user creates Aurora's, uses them, and gains nothing else by them."""

from __future__ import annotations

from collections.abc import Iterator

import psycopg
import pytest

from aurora_lab.emulator.runtime.extensions import TRUSTED_EXTENSIONS
from support.live.cluster import MASTER, DataPlaneCluster, shared_on_each_runtime

ALWAYS_OFFERED = ("btree_gin", "citext", "cube", "fuzzystrmatch", "hstore", "intarray", "ltree", "pg_trgm")
ALWAYS_OFFERED += ("pgcrypto", "tablefunc", "unaccent")


@pytest.fixture
def master(shared_cluster: DataPlaneCluster) -> Iterator[psycopg.Connection[tuple[object, ...]]]:
    """The master user in a database that is not there afterwards."""
    trusted = "SELECT bool_or(trusted) FROM pg_available_extension_versions WHERE name = 'amcheck'"
    if not shared_cluster.query_value(shared_cluster.one, trusted):
        pytest.skip(
            "this PostgreSQL is not the lab's own copy, in which the master user may create extensions"
        )
    shared_cluster.query(shared_cluster.one, "DROP DATABASE IF EXISTS workbench")
    shared_cluster.query(shared_cluster.one, "CREATE DATABASE workbench")
    with shared_cluster.connect(shared_cluster.one, dbname="workbench") as connection:
        yield connection
    shared_cluster.query(shared_cluster.one, "DROP DATABASE workbench WITH (FORCE)")


@shared_on_each_runtime
def test_the_master_user_creates_them(master: psycopg.Connection[tuple[object, ...]]) -> None:
    offered = master.execute("SELECT setting FROM pg_settings WHERE name = 'rds.extensions'").fetchone()
    assert offered is not None
    names = {*TRUSTED_EXTENSIONS, *ALWAYS_OFFERED}
    assert names <= set(str(offered[0]).split(", "))
    refused = {}
    for name in sorted(names):
        try:
            master.execute(f"CREATE EXTENSION {name} CASCADE".encode())
            master.execute(f"DROP EXTENSION {name} CASCADE".encode())
        except psycopg.Error as error:
            refused[name] = str(error)
    assert not refused


@pytest.mark.parametrize("name", ["file_fdw", "pg_surgery", "pageinspect"])
def test_what_aurora_does_not_offer_is_refused(
    master: psycopg.Connection[tuple[object, ...]], name: str
) -> None:
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        master.execute(f"CREATE EXTENSION {name}".encode())


@shared_on_each_runtime
def test_they_can_be_used(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    for name in (
        "pg_stat_statements",
        "postgres_fdw",
        "pgstattuple",
        "pg_prewarm",
        "pg_buffercache",
        "amcheck",
    ):
        master.execute(f"CREATE EXTENSION {name}".encode())
    master.execute("CREATE TABLE measured (i int PRIMARY KEY)")
    master.execute("SELECT pg_stat_statements_reset()")
    master.execute("INSERT INTO measured SELECT generate_series(1, 100)")
    seen = master.execute("SELECT count(*) FROM pg_stat_statements WHERE query LIKE 'INSERT INTO measured%'")
    assert seen.fetchone() == (1,)
    assert master.execute("SELECT tuple_count FROM pgstattuple('measured')").fetchone() == (100,)
    assert master.execute("SELECT pg_prewarm('measured') > 0").fetchone() == (True,)
    assert master.execute("SELECT count(*) > 0 FROM pg_buffercache").fetchone() == (True,)
    master.execute("SELECT bt_index_check('measured_pkey')")
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    host, port = server.peer_address
    master.execute(
        f"CREATE SERVER itself FOREIGN DATA WRAPPER postgres_fdw "
        f"OPTIONS (host '{host}', port '{port}', dbname 'workbench', sslmode 'require')".encode()
    )
    master.execute(
        f"CREATE USER MAPPING FOR CURRENT_USER SERVER itself "
        f"OPTIONS (user '{MASTER.username}', password '{MASTER.password}')".encode()
    )
    master.execute("CREATE FOREIGN TABLE far (i int) SERVER itself OPTIONS (table_name 'measured')")
    assert master.execute("SELECT count(*) FROM far").fetchone() == (100,)


@shared_on_each_runtime
def test_no_extension_leads_to_the_administrator(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    # The servers can read a file with passwords, whose name is no secret. Nobody may log in by it.
    master.execute("CREATE EXTENSION dblink")
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    host, port = server.peer_address
    passfile = shared_cluster.plane.layout.passfile
    way = f"host={host} port={port} user=rdsadmin dbname=rdsadmin sslmode=disable passfile={passfile}"
    for function in ("dblink_connect", "dblink_connect_u"):
        with pytest.raises(psycopg.Error) as refused:
            master.execute(f"SELECT {function}(%s)".encode(), (way,))
        assert refused.value.sqlstate in {"42501", "2F003"}, refused.value
    with pytest.raises(psycopg.Error):
        master.execute("SELECT dblink_connect(%s)", (f"{way} password=guessed",))


def test_nobody_subscribes_by_the_servers_passwords(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    host, port = server.peer_address
    passfile = shared_cluster.plane.layout.passfile
    way = f"host={host} port={port} user=rdsrepladmin dbname=postgres sslmode=disable passfile={passfile}"
    with pytest.raises(psycopg.errors.ProhibitedSqlStatementAttempted):
        master.execute(f"CREATE SUBSCRIPTION s CONNECTION '{way}' PUBLICATION p".encode())


def test_uuid_ossp_has_its_functions_and_their_results(
    master: psycopg.Connection[tuple[object, ...]],
) -> None:
    master.execute('CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public')
    known = {  # as the library of uuid-ossp answers
        "uuid_generate_v3(uuid_ns_url(), 'http://www.postgresql.org')": "cf16fe52-3365-3a1f-8572-288d8d2aaa46",
        "uuid_generate_v5(uuid_ns_url(), 'http://www.postgresql.org')": "e1ee1ad4-cd4e-5889-962a-4f605a68d94e",
        "uuid_generate_v5(uuid_ns_dns(), 'www.example.com')": "2ed6657d-e927-568b-95e1-2665a8aea6a2",
        "uuid_ns_x500()": "6ba7b814-9dad-11d1-80b4-00c04fd430c8",
        "uuid_nil()": "00000000-0000-0000-0000-000000000000",
    }
    for call, answer in known.items():
        assert master.execute(f"SELECT {call}::text".encode()).fetchone() == (answer,)
    for name, version in (("v1", "1"), ("v1mc", "1"), ("v4", "4")):
        made = [
            str(row[0])
            for row in master.execute(f"SELECT uuid_generate_{name}() FROM generate_series(1, 5000)".encode())
        ]
        assert len(set(made)) == 5000
        assert {each[14] for each in made} == {version}
        assert {each[19] for each in made} <= set("89ab")
    times = master.execute(
        "SELECT abs(extract(epoch FROM uuid_extract_timestamp(uuid_generate_v1()) - clock_timestamp())) < 1"
    )
    assert times.fetchone() == (True,)


def test_what_is_available_is_what_may_be_created(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    available = {str(name) for (name,) in master.execute("SELECT name FROM pg_available_extensions")}
    shown = shared_cluster.query_value(
        shared_cluster.one, "SELECT setting FROM pg_settings WHERE name = 'rds.extensions'"
    )
    assert set(str(shown).split(", ")) - {"aurora_stat_utils"} == available
    assert "uuid-ossp" in available


@pytest.mark.parametrize("name", ["pg_cron", "pgaudit", "pg_partman"])
def test_an_extension_that_only_aurora_has_is_refused_in_a_sentence(
    master: psycopg.Connection[tuple[object, ...]], name: str
) -> None:
    with pytest.raises(psycopg.errors.FeatureNotSupported, match=f'"{name}": on Aurora, yes; here, no'):
        master.execute(f"CREATE EXTENSION IF NOT EXISTS {name}".encode())
