"""Statements that work on Aurora, and that community PostgreSQL refuses or loses at a failover."""

import psycopg
import pytest

from aurora_lab.emulator.runtime import rdsutils
from support.live.region import PASSWORD, unique_name

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None,
        reason="there is no rdsutils for this system",
    ),
]
TABLES = {
    "made": "CREATE UNLOGGED TABLE made (id serial, n int); INSERT INTO made (n) VALUES (1)",
    "selected": "CREATE UNLOGGED TABLE selected AS SELECT 1 AS n",
    "altered": "CREATE TABLE altered AS SELECT 1 AS n; ALTER TABLE altered SET UNLOGGED",
    "in_function": "DO $$ BEGIN CREATE UNLOGGED TABLE in_function AS SELECT 1 AS n; END $$",
    "archived": "CREATE TABLE archived TABLESPACE archive AS SELECT 1 AS n",
}


def test_unlogged_tables_and_tablespaces_survive_a_failover_and_a_restore(region):
    name, copy = region.create_cluster(2), unique_name("copy")
    host, notices = region.describe_cluster(name)["Endpoint"], []
    with region.connect(host) as connection:
        connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        for statement in ("CREATE TABLESPACE archive LOCATION '/archive'", *TABLES.values()):
            connection.execute(statement)
    assert ["ignores UNLOGGED" in notice for notice in notices] == [True] * 4
    region.rds.failover_db_cluster(DBClusterIdentifier=name)
    region.wait_available(name)
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy, SnapshotIdentifier=region.create_snapshot(name), Engine="aurora-postgresql"
    )
    instances = [item["Endpoint"]["Address"] for item in region.describe_instances(name).values()]
    for endpoint in (*instances, region.finish_restore(copy)):
        rows = region.query_with_retry(
            endpoint, " UNION ALL ".join(f"SELECT n FROM {table}" for table in TABLES)
        )
        assert rows == [(1,)] * len(TABLES)


def test_only_rds_superuser_grants_bypassrls_and_creates_tablespaces(region):
    host = region.describe_cluster(region.create_cluster())["Endpoint"]
    with region.connect(host) as connection:
        connection.execute(
            f"CREATE ROLE service BYPASSRLS; CREATE USER clerk CREATEROLE PASSWORD '{PASSWORD}'"
        )
        connection.execute("CREATE ROLE auditor; ALTER ROLE auditor BYPASSRLS")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            connection.execute("CREATE ROLE boss BYPASSRLS SUPERUSER")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            connection.execute("CREATE TABLESPACE gift OWNER rdsadmin LOCATION '/gift'")
        connection.execute("CREATE TABLE hidden AS SELECT 1 AS n")
        connection.execute("ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
        assert connection.execute("TABLE hidden").fetchall() == []
        roles = connection.execute(
            "SELECT rolname FROM pg_roles WHERE rolbypassrls AND NOT rolsuper"
        ).fetchall()
    assert sorted(roles) == [("auditor",), ("service",)]
    for statement in ("CREATE ROLE friend BYPASSRLS", "CREATE TABLESPACE own LOCATION '/own'"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            region.query(host, statement, user="clerk")
