"""What PostgreSQL's build decides: ICU's collations, also when an update brings another ICU, and LZ4."""

from __future__ import annotations

from pathlib import Path

from aurora_lab.emulator.dataplane.layout import volume_major_version
from support.live.cluster import DATABASE, DataPlaneCluster, shared_on_each_runtime, wait_until

COMPRESSED = "SELECT DISTINCT pg_column_compression(x) FROM long"
INDEXES = ("person_pkey", "plain", "expression", "libc")
SAME_ICU = """
    SELECT bool_and(collversion = pg_collation_actual_version(oid)) FROM pg_collation WHERE collprovider = 'i'
"""


@shared_on_each_runtime
def test_names_are_compared_without_regard_to_case(shared_cluster: DataPlaneCluster) -> None:
    options = "provider = icu, locale = 'und-u-ks-level2', deterministic = false"
    shared_cluster.query(shared_cluster.one, f"CREATE COLLATION no_case ({options})")
    assert shared_cluster.query_value(shared_cluster.one, "SELECT 'Anna' = 'anna' COLLATE no_case") is True
    assert shared_cluster.query_value(shared_cluster.one, "SELECT 'b' > 'A' COLLATE \"und-x-icu\"") is True


def test_lz4_compresses_where_a_parameter_asks_for_it(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, {"default_toast_compression": "lz4"}))
    cluster.query(cluster.one, "CREATE TABLE long AS SELECT repeat('x', 100000) AS x")
    assert cluster.query_value(cluster.one, COMPRESSED) == "lz4"
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT length(x) FROM long") == 100000,
        "the reader reads it",
    )


def files(cluster: DataPlaneCluster) -> dict[str, int]:
    """The file of each index: another one when it was built again."""
    return {
        name: cluster.query_value(cluster.one, f"SELECT pg_relation_filenode('{name}')") for name in INDEXES
    }


def test_another_icu_finds_indexes_in_its_own_order(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, 'CREATE TABLE person (id int, name text COLLATE "de-x-icu" PRIMARY KEY)')
    cluster.query(cluster.one, "CREATE INDEX plain ON person (id)")
    cluster.query(cluster.one, 'CREATE INDEX expression ON person ((lower(name) COLLATE "sv-x-icu"))')
    cluster.query(cluster.one, 'CREATE INDEX libc ON person ((id::text COLLATE "C"))')
    cluster.query(cluster.one, "INSERT INTO person VALUES (1, 'Ann')")
    before = files(cluster)
    # As data look that another ICU has sorted, and those of a server without ICU.
    for database in (DATABASE, "template1", "rdsadmin"):
        with cluster.plane.connect(cluster.one.resource_id, dbname=database) as connection:
            connection.execute("UPDATE pg_collation SET collversion = '1' WHERE collprovider = 'i'")
    with cluster.plane.connect(cluster.one.resource_id, dbname="postgres") as connection:
        connection.execute("DELETE FROM pg_collation WHERE collprovider = 'i'")
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    after = files(cluster)
    assert {name for name in INDEXES if after[name] != before[name]} == {"person_pkey", "expression"}
    cluster.query(cluster.one, "CREATE DATABASE later")
    for database in (DATABASE, "later", "postgres"):
        assert cluster.query_value(cluster.one, SAME_ICU, dbname=database) is True
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    assert files(cluster) == after


def test_a_torn_version_file_says_nothing(tmp_path: Path) -> None:
    """As a power cut leaves it in an instance's files; the cluster's document decides then."""
    for name, text in (("db-1", ""), ("db-2", "\0\0\0"), ("db-3", "1"), ("db-4", "18\n")):
        assert volume_major_version(tmp_path) is None
        data = tmp_path / "instances" / name
        data.mkdir(parents=True)
        (data / "PG_VERSION").write_text(text)
    assert volume_major_version(tmp_path) == "18"
