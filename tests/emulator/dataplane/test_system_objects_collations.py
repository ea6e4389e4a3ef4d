"""Features of the PostgreSQL build: ICU collations, reindexing after the ICU version changes, and LZ4."""

import pytest

from support.live.cluster import DATABASE, DataPlaneCluster, shared_on_each_runtime, wait_until

pytestmark = pytest.mark.extended

COMPRESSION_SQL = "SELECT DISTINCT pg_column_compression(x) FROM long"
INDEXES = ("person_pkey", "plain", "expression", "libc")
COLLATIONS_CURRENT_SQL = """
    SELECT bool_and(collversion = pg_collation_actual_version(oid)) FROM pg_collation WHERE collprovider = 'i'
"""


@shared_on_each_runtime
def test_nondeterministic_icu_collation_compares_case_insensitively(shared_cluster: DataPlaneCluster) -> None:
    options = "provider = icu, locale = 'und-u-ks-level2', deterministic = false"
    shared_cluster.query(shared_cluster.one, f"CREATE COLLATION no_case ({options})")
    assert shared_cluster.query_value(shared_cluster.one, "SELECT 'Anna' = 'anna' COLLATE no_case") is True
    assert shared_cluster.query_value(shared_cluster.one, "SELECT 'b' > 'A' COLLATE \"und-x-icu\"") is True


def test_default_toast_compression_lz4_compresses_values_that_reader_can_read(
    cluster: DataPlaneCluster,
) -> None:
    cluster.start(readers=1)
    cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, {"default_toast_compression": "lz4"}))
    cluster.query(cluster.one, "CREATE TABLE long AS SELECT repeat('x', 100000) AS x")
    assert cluster.query_value(cluster.one, COMPRESSION_SQL) == "lz4"
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT length(x) FROM long") == 100000,
        "the reader returns the value",
    )


def index_filenodes(cluster: DataPlaneCluster) -> dict[str, int]:
    """Return each index's filenode, which changes when the index is rebuilt."""
    return {
        name: cluster.query_value(cluster.one, f"SELECT pg_relation_filenode('{name}')") for name in INDEXES
    }


@pytest.mark.slow
def test_changed_icu_version_rebuilds_only_icu_indexes_once(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, 'CREATE TABLE person (id int, name text COLLATE "de-x-icu" PRIMARY KEY)')
    cluster.query(cluster.one, "CREATE INDEX plain ON person (id)")
    cluster.query(cluster.one, 'CREATE INDEX expression ON person ((lower(name) COLLATE "sv-x-icu"))')
    cluster.query(cluster.one, 'CREATE INDEX libc ON person ((id::text COLLATE "C"))')
    cluster.query(cluster.one, "INSERT INTO person VALUES (1, 'Ann')")
    before = index_filenodes(cluster)
    # Simulate data that was sorted by another ICU version, and data from a server without ICU.
    for database in (DATABASE, "template1", "rdsadmin"):
        with cluster.plane.connect(cluster.one.resource_id, dbname=database) as connection:
            connection.execute("UPDATE pg_collation SET collversion = '1' WHERE collprovider = 'i'")
    with cluster.plane.connect(cluster.one.resource_id, dbname="postgres") as connection:
        connection.execute("DELETE FROM pg_collation WHERE collprovider = 'i'")
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    after = index_filenodes(cluster)
    assert {name for name in INDEXES if after[name] != before[name]} == {"person_pkey", "expression"}
    cluster.query(cluster.one, "CREATE DATABASE later")
    for database in (DATABASE, "later", "postgres"):
        assert cluster.query_value(cluster.one, COLLATIONS_CURRENT_SQL, dbname=database) is True
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    assert index_filenodes(cluster) == after
