"""Servers reach the region's endpoints by name, and say which plugins and extensions only the lab lacks."""

import psycopg
import pytest

from aurora_lab.emulator.runtime import shims
from support.live.rds_instances import create_rds_instance, instance_host
from support.live.region import MASTER_USERNAME, PASSWORD, eventually

pytestmark = [
    pytest.mark.slow,
    pytest.mark.user,
    pytest.mark.skipif(not shims.compiled_libraries(), reason="there are no shims for this system"),
]


def test_subscription_dblink_and_foreign_table_follow_another_clusters_endpoint(region):
    group = region.create_parameter_group(rds__logical_replication="1")
    source = region.create_cluster(2, DBClusterParameterGroupName=group)
    cluster = region.describe_cluster(source)
    host, port = cluster["Endpoint"], cluster["Port"]
    conninfo = f"host={host} port={port} dbname=postgres user={MASTER_USERNAME} password={PASSWORD}"
    with region.connect(host, dbname="postgres") as publisher:
        publisher.execute("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        publisher.execute("CREATE PUBLICATION items FOR TABLE item")
    with region.connect(instance_host(region, create_rds_instance(region))) as session:
        session.execute(f"""
            CREATE EXTENSION dblink; CREATE EXTENSION postgres_fdw; CREATE TABLE item (id int PRIMARY KEY);
            CREATE SERVER shop FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '{cluster["ReaderEndpoint"]}', port '{port}', dbname 'postgres');
            CREATE USER MAPPING FOR CURRENT_USER SERVER shop OPTIONS (user '{MASTER_USERNAME}', password '{PASSWORD}');
            CREATE FOREIGN TABLE remote (id int) SERVER shop OPTIONS (table_name 'item')
        """)
        session.execute(f"CREATE SUBSCRIPTION items CONNECTION '{conninfo}' PUBLICATION items")
        eventually(lambda: session.execute("TABLE item").fetchall() == [(1,)], "the row is copied")
        assert session.execute("TABLE remote").fetchall() == [(1,)]
        region.rds.failover_db_cluster(DBClusterIdentifier=source)
        region.wait_available(source)

        def insert_on_new_writer():
            try:
                return session.execute("SELECT dblink_exec(%s, 'INSERT INTO item VALUES (2)')", [conninfo])
            except psycopg.errors.ReadOnlySqlTransaction:  # The old DNS answer is still cached.
                return None

        eventually(insert_on_new_writer, "dblink reaches the new writer")
        eventually(lambda: len(session.execute("TABLE item").fetchall()) == 2, "the subscription goes on")
        session.execute("DROP SUBSCRIPTION items")


@pytest.mark.parametrize(("version", "extension"), [("16", "vector"), ("16", "pg_cron"), ("17", "pg_cron")])
def test_missing_extension_names_the_lab_and_is_not_listed(region, version, extension):
    host = region.describe_cluster(region.create_cluster(EngineVersion=version))["Endpoint"]
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="on Aurora, yes; here, no"):
        region.query(host, f"CREATE EXTENSION {extension}")
    for view in ("pg_available_extensions", "pg_available_extension_versions"):
        names = {name for (name,) in region.query(host, f"SELECT name FROM {view}")}
        assert "hstore" in names
        assert extension not in names


def test_wal2json_names_the_lab_and_leaves_no_slot(region):
    group = region.create_parameter_group(rds__logical_replication="1")
    host = region.describe_cluster(region.create_cluster(DBClusterParameterGroupName=group))["Endpoint"]
    with region.connect(host) as session:
        for _ in range(2):
            with pytest.raises(psycopg.errors.FeatureNotSupported, match="this local region doesn't"):
                session.execute("SELECT pg_create_logical_replication_slot('changes', 'wal2json')")
        assert session.execute("SELECT FROM pg_replication_slots WHERE plugin IS NOT NULL").fetchall() == []
