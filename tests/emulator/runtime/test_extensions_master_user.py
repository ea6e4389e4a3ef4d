"""The master user can create and use Aurora's extensions, and gains no other privileges through them."""

from collections.abc import Iterator

import psycopg
import pytest

from aurora_lab.emulator.runtime.extensions import TRUSTED_EXTENSIONS
from support import marks
from support.live.cluster import MASTER, DataPlaneCluster, shared_on_each_runtime

pytestmark = pytest.mark.extended

ALWAYS_OFFERED = ("btree_gin", "citext", "cube", "fuzzystrmatch", "hstore", "intarray", "ltree", "pg_trgm")
ALWAYS_OFFERED += ("pgcrypto", "tablefunc", "unaccent")


@pytest.fixture
def master(shared_cluster: DataPlaneCluster) -> Iterator[psycopg.Connection[tuple[object, ...]]]:
    """The master user's connection to a temporary database."""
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
def test_master_user_can_create_every_trusted_extension(
    master: psycopg.Connection[tuple[object, ...]],
) -> None:
    offered = master.execute("SELECT setting FROM pg_settings WHERE name = 'rds.extensions'").fetchone()
    assert offered is not None
    names = {*TRUSTED_EXTENSIONS, *ALWAYS_OFFERED}
    assert names <= set(str(offered[0]).split(", "))
    errors = {}
    for name in sorted(names):
        try:
            master.execute(f"CREATE EXTENSION {name} CASCADE".encode())
            master.execute(f"DROP EXTENSION {name} CASCADE".encode())
        except psycopg.Error as error:
            errors[name] = str(error)
    assert not errors


@pytest.mark.parametrize("name", ["file_fdw", "pg_surgery", "pageinspect"])
def test_extension_that_aurora_does_not_offer_is_rejected(
    master: psycopg.Connection[tuple[object, ...]], name: str
) -> None:
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        master.execute(f"CREATE EXTENSION {name}".encode())


@shared_on_each_runtime
def test_master_user_can_call_statistics_extensions_and_postgres_fdw(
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
    statements = master.execute(
        "SELECT count(*) FROM pg_stat_statements WHERE query LIKE 'INSERT INTO measured%'"
    )
    assert statements.fetchone() == (1,)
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
def test_dblink_cannot_log_in_as_rdsadmin_with_server_passfile(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    # The servers can read a password file whose path is known. Users must not be able to log in with it.
    master.execute("CREATE EXTENSION dblink")
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    host, port = server.peer_address
    passfile = shared_cluster.plane.layout.passfile
    conninfo = f"host={host} port={port} user=rdsadmin dbname=rdsadmin sslmode=disable passfile={passfile}"
    for function in ("dblink_connect", "dblink_connect_u"):
        with pytest.raises(psycopg.Error) as raised:
            master.execute(f"SELECT {function}(%s)".encode(), (conninfo,))
        assert raised.value.sqlstate in {"42501", "2F003"}, raised.value
    with pytest.raises(psycopg.Error):
        master.execute("SELECT dblink_connect(%s)", (f"{conninfo} password=guessed",))


def test_subscription_cannot_use_server_passfile(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    host, port = server.peer_address
    passfile = shared_cluster.plane.layout.passfile
    conninfo = (
        f"host={host} port={port} user=rdsrepladmin dbname=postgres sslmode=disable passfile={passfile}"
    )
    with pytest.raises(psycopg.errors.ProhibitedSqlStatementAttempted):
        master.execute(f"CREATE SUBSCRIPTION s CONNECTION '{conninfo}' PUBLICATION p".encode())


def test_uuid_ossp_functions_return_correct_uuids(
    master: psycopg.Connection[tuple[object, ...]],
) -> None:
    master.execute('CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public')
    expected_by_call = {  # the results of the real uuid-ossp library
        "uuid_generate_v3(uuid_ns_url(), 'http://www.postgresql.org')": "cf16fe52-3365-3a1f-8572-288d8d2aaa46",
        "uuid_generate_v5(uuid_ns_url(), 'http://www.postgresql.org')": "e1ee1ad4-cd4e-5889-962a-4f605a68d94e",
        "uuid_generate_v5(uuid_ns_dns(), 'www.example.com')": "2ed6657d-e927-568b-95e1-2665a8aea6a2",
        "uuid_ns_x500()": "6ba7b814-9dad-11d1-80b4-00c04fd430c8",
        "uuid_nil()": "00000000-0000-0000-0000-000000000000",
    }
    for call, expected in expected_by_call.items():
        assert master.execute(f"SELECT {call}::text".encode()).fetchone() == (expected,)
    for name, version in (("v1", "1"), ("v1mc", "1"), ("v4", "4")):
        uuids = [
            str(row[0])
            for row in master.execute(f"SELECT uuid_generate_{name}() FROM generate_series(1, 5000)".encode())
        ]
        assert len(set(uuids)) == 5000
        assert {each[14] for each in uuids} == {version}
        assert {each[19] for each in uuids} <= set("89ab")
    is_recent = master.execute(
        "SELECT abs(extract(epoch FROM uuid_extract_timestamp(uuid_generate_v1()) - clock_timestamp())) < 1"
    )
    assert is_recent.fetchone() == (True,)


def test_pg_available_extensions_matches_rds_extensions_setting(
    shared_cluster: DataPlaneCluster, master: psycopg.Connection[tuple[object, ...]]
) -> None:
    available = {str(name) for (name,) in master.execute("SELECT name FROM pg_available_extensions")}
    setting = shared_cluster.query_value(
        shared_cluster.one, "SELECT setting FROM pg_settings WHERE name = 'rds.extensions'"
    )
    assert set(str(setting).split(", ")) - {"aurora_stat_utils"} == available
    assert "uuid-ossp" in available


@pytest.mark.parametrize("name", ["aurora_stat_utils", "pg_cron", "pgaudit", "pg_partman"])
@marks.needs_rdsutils
def test_aurora_extension_missing_in_lab_is_rejected_with_explanation(
    master: psycopg.Connection[tuple[object, ...]], name: str
) -> None:
    with pytest.raises(psycopg.errors.FeatureNotSupported, match=f'"{name}": on Aurora, yes; here, no'):
        master.execute(f"CREATE EXTENSION IF NOT EXISTS {name}".encode())
